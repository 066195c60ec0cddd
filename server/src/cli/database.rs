//! `quorate database move`: copies an installation from SQLite to PostgreSQL.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use clap::{Args, Subcommand};
use quorate_control::{Postgres, move_to_postgres, preview_move};
use quorate_ctl::{Exit, output};
use serde_json::json;

use super::{INSTALLED_CONFIGURATION, errors, privileges};
use crate::configuration::Configuration;

#[derive(Debug, Args)]
pub struct DatabaseArgs {
    #[command(subcommand)]
    command: DatabaseCommand,
}

#[derive(Debug, Subcommand)]
enum DatabaseCommand {
    /// Move all data and the audit log from SQLite to the configured PostgreSQL database, while Quorate is stopped
    Move(MoveArgs),
}

#[derive(Debug, Args)]
struct MoveArgs {
    /// Configuration file
    #[arg(long, value_name = "FILE", default_value = INSTALLED_CONFIGURATION)]
    config: PathBuf,
    /// Only check that the move can start, and verify the audit log
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation
    #[arg(long)]
    yes: bool,
    /// Print the result as JSON
    #[arg(long)]
    json: bool,
}

impl DatabaseArgs {
    pub fn run(self) -> Exit {
        let DatabaseCommand::Move(args) = self.command;
        let configuration = match Configuration::read(&args.config) {
            Ok(configuration) => configuration,
            Err(error) => return errors::misconfigured(&error),
        };
        let Some(postgres) = &configuration.database else {
            return output::misused(&format!(
                "{} has no [database] table. Add one whose url_file has the URL of an empty PostgreSQL database",
                args.config.display()
            ));
        };
        let data_dir = configuration.data_dir.as_path();
        let work = args.execute(data_dir, postgres);
        privileges::run_as_owner(data_dir, privileges::Root::Kept, work)
    }
}

impl MoveArgs {
    async fn execute(&self, data_dir: &Path, postgres: &Postgres) -> anyhow::Result<Exit> {
        let log = preview_move(data_dir, postgres).await?;
        // The faults of a log stay for good, so they must not tie an installation to SQLite.
        output::print_error_lines(if log.is_complete() {
            format!("quorate: verified the audit log ({} entries)", log.size)
        } else {
            format!("{log}\nwarning: the audit log does not verify. The move copies it as it is")
        });
        let mut tables = BTreeMap::new();
        let mut old_files = None;
        if !self.dry_run {
            if let Some(exit) = self.declined(data_dir) {
                return Ok(exit);
            }
            let report = |table: &str, rows: u64| {
                output::print_error(format!("quorate: copied {table} ({rows} rows)"));
                tables.insert(table.to_owned(), rows);
            };
            old_files = Some(move_to_postgres(data_dir, postgres, report).await?);
        }
        match &old_files {
            _ if self.json => output::json(&json!({
                "moved": old_files.is_some(),
                "audit_entries": log.size,
                "audit_verified": log.is_complete(),
                "tables": tables,
                "old_files": old_files.as_ref().map(|folder| folder.display().to_string()),
            })),
            Some(folder) => output::print_lines(next_steps(data_dir, folder)),
            None => output::print("The move can start. Nothing was changed."),
        }
        Ok(Exit::Done)
    }

    /// The exit code, unless the user confirms.
    fn declined(&self, data_dir: &Path) -> Option<Exit> {
        if self.yes {
            return None;
        }
        output::print_error(format!(
            "This moves the installation in {} to PostgreSQL. No command moves it back.",
            data_dir.display()
        ));
        match quorate_ctl::confirmed() {
            Ok(true) => None,
            Ok(false) => {
                output::print_error("quorate: nothing was changed");
                Some(Exit::Failed)
            }
            Err(failure) => Some(failure.print()),
        }
    }
}

fn next_steps(data_dir: &Path, old_files: &Path) -> String {
    format!(
        "Quorate now uses PostgreSQL. The audit log there matches the original. Next:
1. Start Quorate, and add the database to your backups.
2. For a standby, copy {} into its data directory.
3. Once everything works, delete {}.",
        data_dir.join("audit.key").display(),
        old_files.display()
    )
}
