//! `quorate audit erase`, `hold` and `read`: people named in the log, retention, and the names in a
//! bundle.

use std::path::PathBuf;

use anyhow::Context as _;
use clap::{Args, Subcommand};
use quorate_audit_verify::{
    personal::People,
    verify::{self, VerifyError},
};
use quorate_control::{Control, ControlError, RetentionHold, audit_people};
use quorate_ctl::{Exit, output};
use quorate_model::Timestamp;
use serde_json::json;

use crate::cli::{privileges, wait_for};

#[derive(Debug, Args)]
#[group(required = true, multiple = false)]
pub struct PersonArgs {
    /// Stable ID of the user, from an audit entry
    #[arg(long, value_name = "ID")]
    subject: Option<String>,
    /// Name of the user; erases everybody with this name
    #[arg(long, value_name = "NAME")]
    name: Option<String>,
}

#[derive(Debug, Args)]
pub struct EraseArgs {
    #[command(flatten)]
    whom: PersonArgs,
    /// Who requested the erasure and why, without the name of the erased user
    #[arg(long, value_name = "TEXT")]
    reason: String,
    /// Confirm the erasure; without this option, the command only explains the consequences
    #[arg(long)]
    yes: bool,
}

impl EraseArgs {
    pub async fn execute(self, control: &Control) -> anyhow::Result<Exit> {
        if !self.yes {
            output::print_error_lines(
                "This permanently destroys the encryption keys of this person's data in the log.\nThe entries stay and show (erased) instead of the name. Earlier exports, your backups,\nand entries of schema 1 (not encrypted) still contain the name.\nTo continue, add --yes.",
            );
            return Ok(Exit::Failed);
        }
        let operator = control.access.command_line_operator();
        let subject = self.whom.subject.as_deref();
        let name = self.whom.name.as_deref();
        let erased = control
            .audit_administration
            .erase(&operator, subject, name, &self.reason)
            .await?;
        let is_complete = erased.remaining_copies.is_empty();
        let result = if is_complete {
            "The data that they encrypted can no longer be read."
        } else {
            "The erasure is not complete until you delete these copies of the log:"
        };
        output::print(format!("Destroyed {} keys. {result}", erased.keys));
        for copy in &erased.remaining_copies {
            output::print(format!("  {}", copy.display()));
        }
        if erased.is_in_postgres {
            output::print_error_lines(quorate_app::words::erasure::IN_POSTGRES);
        } else if !erased.settled {
            output::print_error(
                "The log is being read at the moment, so quorate-audit.db-wal still contains the keys. Quorate removes them with its next write, or when the log is closed.",
            );
        }
        Ok(if is_complete {
            Exit::Done
        } else {
            Exit::Failed
        })
    }
}

#[derive(Debug, Subcommand)]
pub enum HoldCommand {
    /// Exempt entries from retention, whatever their age
    Add {
        /// Hold entries from this time on [default: from the first entry]
        #[arg(long, value_name = "TIME", value_parser = super::time)]
        from: Option<Timestamp>,
        /// Hold entries before this time [default: no end]
        #[arg(long, value_name = "TIME", value_parser = super::time)]
        to: Option<Timestamp>,
        /// Reason for the audit log
        #[arg(long, value_name = "TEXT")]
        reason: String,
    },
    /// List all holds with their reasons
    List {
        /// Print the holds as JSON
        #[arg(long)]
        json: bool,
    },
    /// Release a hold
    Release {
        /// ID of the hold, from `list`
        id: String,
        /// Reason for the audit log
        #[arg(long, value_name = "TEXT", default_value = "")]
        reason: String,
    },
}

impl HoldCommand {
    pub async fn execute(self, control: &Control) -> anyhow::Result<()> {
        let operator = control.access.command_line_operator();
        let administration = &control.audit_administration;
        match self {
            Self::Add { from, to, reason } => {
                let added = administration.add_hold(&operator, from, to, &reason);
                output::print(added.await?.id);
            }
            Self::List { json } => list(&administration.holds(&operator).await?, json),
            Self::Release { id, reason } => {
                administration.release_hold(&operator, &id, &reason).await?;
                output::print(format!("Released {id}"));
            }
        }
        Ok(())
    }
}

fn list(holds: &[RetentionHold], is_json: bool) {
    if is_json {
        let item = |hold: &RetentionHold| json!({ "id": hold.id, "from": hold.from, "to": hold.to, "since": hold.since, "reason": hold.reason });
        return output::json(&holds.iter().map(item).collect::<Vec<_>>());
    }
    let time =
        |time: Option<Timestamp>| time.map_or_else(|| "-".to_owned(), |time| time.to_string());
    let row = |hold: &RetentionHold| {
        vec![
            hold.id.clone(),
            time(hold.from),
            time(hold.to),
            hold.since.to_string(),
            hold.reason.clone(),
        ]
    };
    let heading = ["id", "from", "to", "since", "reason"];
    output::table_of(heading, holds.iter().map(row));
}

#[derive(Debug, Args)]
pub struct ReadAuditArgs {
    /// A bundle
    bundle: PathBuf,
    /// Data directory of the server, for keys that are not in the bundle
    #[arg(long = "people", value_name = "DIR")]
    people: Option<PathBuf>,
}

impl ReadAuditArgs {
    pub fn run(self) -> Exit {
        match &self.people {
            Some(data_dir) => {
                privileges::run_as_owner(data_dir, privileges::Root::Kept, self.execute())
            }
            None => wait_for(self.execute()),
        }
    }

    async fn execute(&self) -> anyhow::Result<Exit> {
        let more = match &self.people {
            Some(directory) => audit_people(directory).await.map_err(ControlError::from)?,
            None => People::default(),
        };
        let file = privileges::as_caller(|| std::fs::File::open(&self.bundle))
            .with_context(|| format!("cannot open {}", self.bundle.display()))?;
        match verify::read(file, &more, std::io::stdout().lock()) {
            Ok(()) => Ok(Exit::Done),
            // The reader has closed the pipe.
            Err(VerifyError::Read(error)) if error.kind() == std::io::ErrorKind::BrokenPipe => {
                Ok(Exit::Done)
            }
            Err(error) => Err(error.into()),
        }
    }
}
