//! `quorate audit`: the log on this machine, exported, proved and verified without a server.

use std::{
    io::Write as _,
    os::unix::fs::OpenOptionsExt as _,
    path::{Path, PathBuf},
};

use anyhow::Context as _;
use clap::{Args, Subcommand};
use quorate_audit_verify::{
    manifest::{Digesting, hex},
    note::VerifierKey,
};
use quorate_control::{Control, Export, Format, Language, generate_signing_key};
use quorate_ctl::{
    Exit,
    audit_verify::{VerifyAuditArgs, entry_of},
    output,
};
use quorate_model::{
    Timestamp,
    audit::{EntryKind, Filter, Outcome},
};

use super::{
    errors,
    instance::{Instance, InstanceArgs},
    parser, privileges,
};

mod acknowledge;
mod privacy;
mod verify;

#[derive(Debug, Args)]
pub struct AuditArgs {
    #[command(subcommand)]
    command: AuditCommand,
    #[command(flatten)]
    instance_args: InstanceArgs,
}

#[derive(Debug, Subcommand)]
enum AuditCommand {
    /// Export the log, or a part of it, to a file
    Export(ExportArgs),
    /// Verify a bundle, a ZIP file with a report, a proof, an export with its manifest, or a data directory
    Verify(VerifyAuditArgs),
    /// Create a proof that an entry is in the log
    Prove {
        /// Number of the entry
        seq: u64,
        /// File for the proof; the entry is written to the same path with the extension .json
        #[arg(long, value_name = "FILE")]
        out: PathBuf,
    },
    /// Sign the current state of the log, and print the checkpoint
    Checkpoint,
    /// Manage the keys that sign the log
    #[command(subcommand)]
    Key(KeyCommand),
    /// Print the entries of a bundle with decrypted names, without verifying them
    Read(privacy::ReadAuditArgs),
    /// Permanently erase the personal data of a user from the log
    Erase(privacy::EraseArgs),
    /// Manage holds, which exempt entries from retention
    #[command(subcommand)]
    Hold(privacy::HoldCommand),
    /// Acknowledge a restore, a changed audit log, or the clock after a jump
    Acknowledge(acknowledge::AcknowledgeArgs),
}

#[derive(Debug, Args)]
struct ExportArgs {
    /// Output file; all formats except bundle get a signed manifest next to it
    #[arg(long, value_name = "FILE")]
    out: PathBuf,
    /// zip (a report and the bundle that proves it in one file), bundle, pdf (the report, with the bundle
    /// next to it), jsonl, csv or ocsf
    #[arg(long, default_value = "bundle", value_parser = parser(Format::parse, "expected zip, bundle, jsonl, csv, pdf or ocsf"))]
    format: Format,
    /// Language of the report: en or zh
    #[arg(long, default_value = "en", value_parser = parser(Language::parse, "expected en or zh"))]
    language: Language,
    /// Only entries from this time on, such as 2026-11-21T14:00:00Z
    #[arg(long, value_name = "TIME", value_parser = time)]
    from: Option<Timestamp>,
    /// Only entries before this time
    #[arg(long, value_name = "TIME", value_parser = time)]
    to: Option<Timestamp>,
    /// Only entries about this cluster
    #[arg(long, value_name = "NAME")]
    cluster: Option<String>,
    /// Only entries of this user or token
    #[arg(long, value_name = "NAME")]
    actor: Option<String>,
    /// intent, outcome, refusal, access or console; repeatable
    #[arg(long = "kind", value_name = "KIND", value_parser = parser(EntryKind::parse, "expected intent, outcome, refusal, access or console"))]
    kinds: Vec<EntryKind>,
    /// succeeded, failed, refused or unknown
    #[arg(long, value_parser = parser(Outcome::parse, "expected succeeded, failed, refused or unknown"))]
    outcome: Option<Outcome>,
    /// Only entries of this change
    #[arg(long, value_name = "ID")]
    change: Option<String>,
    /// Only entries with this text in a name, the ticket or the summary
    #[arg(long)]
    text: Option<String>,
    /// Export only up to the checkpoint of this size, to reproduce an earlier export
    #[arg(long, value_name = "ENTRIES")]
    size: Option<u64>,
}

#[derive(Debug, Subcommand)]
enum KeyCommand {
    /// Print the current public keys, which auditors need to verify the log
    List {
        /// Print the keys as JSON
        #[arg(long)]
        json: bool,
    },
    /// Create the key of a new installation with PostgreSQL, and print its public key. Needs no data directory
    Generate {
        /// New file for the private key; each instance needs it as audit.key in its data directory
        #[arg(long, value_name = "FILE")]
        out: PathBuf,
    },
    /// Add a signing key; the existing keys continue to sign
    Add,
    /// Retire a key; ID is its line from `list`, or the 8 hexadecimal digits in that line
    Retire {
        /// ID of the key
        id: String,
    },
    /// Replace lost keys with a new one. Give it to all auditors: no earlier key confirms it
    Renew,
}

impl AuditArgs {
    pub fn run(self) -> Exit {
        if let AuditCommand::Verify(arguments) = self.command {
            return verify::run(arguments, &self.instance_args);
        }
        if let AuditCommand::Read(read) = self.command {
            return read.run();
        }
        if let AuditCommand::Key(KeyCommand::Generate { out }) = &self.command {
            return generate_key(out).unwrap_or_else(|error| errors::failed(&error));
        }
        self.instance_args
            .run(|instance| self.command.execute(instance))
    }
}

impl AuditCommand {
    async fn execute(self, instance: Instance) -> anyhow::Result<Exit> {
        let control = &instance.control;
        let operator = &instance.operator;
        match self {
            AuditCommand::Export(export) => return export.write(control).await,
            AuditCommand::Erase(erase) => return erase.execute(control).await,
            AuditCommand::Hold(hold) => hold.execute(control).await?,
            AuditCommand::Verify(_) | AuditCommand::Read(_) => {}
            AuditCommand::Acknowledge(acknowledge) => acknowledge.execute(&instance).await?,
            AuditCommand::Prove { seq, out } => {
                let (proof, entry) = control.audit_log.proof(operator, seq).await?;
                write_new(&out, proof.as_bytes())?;
                write_new(&entry_of(&out), &entry)?;
                output::print_lines(format!("{}\n{}", out.display(), entry_of(&out).display()));
            }
            AuditCommand::Checkpoint => match control.audit_log.sign(operator).await? {
                Some(note) => output::print_lines(note.trim_end()),
                None => output::print_error("the log is empty, so there is nothing to sign"),
            },
            AuditCommand::Key(key) => key.execute(control).await?,
        }
        Ok(Exit::Done)
    }
}

impl KeyCommand {
    async fn execute(self, control: &Control) -> anyhow::Result<()> {
        let operator = control.access.command_line_operator();
        let administration = &control.audit_administration;
        match self {
            Self::List { json } => {
                let keys = administration.signing_keys(&operator).await?;
                if json {
                    output::json(&keys)
                } else {
                    keys.iter().for_each(output::print)
                }
            }
            Self::Generate { .. } => {}
            Self::Add => output::print_lines(administration.add_key(&operator).await?),
            Self::Renew => output::print_lines(administration.renew_key(&operator).await?),
            Self::Retire { id } => {
                let id = VerifierKey::parse(&id).map_or(id, |key| key.key().to_string());
                let public = administration.retire_key(&operator, &id).await?;
                output::print_lines(format!(
                    "Retired this key:\n{public}\n\
                     Keep that line with your saved public keys, to verify the backups, snapshots and exports that it has signed.\n\
                     If the key has leaked, remove the line there and from audit.key instead."
                ));
            }
        }
        Ok(())
    }
}

fn generate_key(out: &Path) -> anyhow::Result<Exit> {
    let (content, public) = generate_signing_key()?;
    write_new(out, content.reveal().as_bytes())?;
    output::print(public);
    Ok(Exit::Done)
}

impl ExportArgs {
    async fn write(self, control: &Control) -> anyhow::Result<Exit> {
        let filter = Filter {
            from: self.from,
            to: self.to,
            cluster: self.cluster,
            actor: self.actor,
            kinds: self.kinds,
            outcome: self.outcome,
            change: self.change,
            text: self.text,
        };
        let operator = control.access.command_line_operator();
        let mut export = control
            .audit_log
            .export_in(&operator, self.language, self.format, &filter, self.size)
            .await?;
        let bundle = export.bundle.take();
        write_export(&self.out, &mut export)?;
        if self.format != Format::Bundle {
            write_new(
                &self.out.with_added_extension("manifest"),
                export.manifest.as_bytes(),
            )?;
        }
        if let Some(mut bundle) = bundle {
            // The report refers to it by this name.
            let path = self.out.with_file_name(&bundle.name);
            if has_content(&path, &bundle) {
                output::print(format!("{} already exists", path.display()));
            } else {
                write_export(&path, &mut bundle)?;
            }
        }
        Ok(Exit::Done)
    }
}

fn write_export(path: &Path, export: &mut Export) -> anyhow::Result<()> {
    let mut out = new_file(path)?;
    std::io::copy(&mut export.content, &mut out)
        .and_then(|_| out.sync_all())
        .with_context(|| format!("cannot write {}", path.display()))?;
    output::print(format!(
        "{}: {} of {} entries, sha256 {}",
        path.display(),
        export.entries,
        export.size,
        hex(&export.sha256)
    ));
    Ok(())
}

/// Whether the file already exists with this content: two reports may refer to the same bundle.
fn has_content(path: &Path, export: &Export) -> bool {
    let digest = || {
        let mut file = privileges::as_caller(|| std::fs::File::open(path))?;
        let mut digest = Digesting::new(std::io::sink());
        std::io::copy(&mut file, &mut digest)?;
        std::io::Result::Ok(digest.take("").sha256)
    };
    digest().is_ok_and(|found| found == export.sha256)
}

/// Creates a file. Never overwrites an existing one, because it may be evidence.
fn new_file(path: &Path) -> anyhow::Result<std::fs::File> {
    let mut options = std::fs::OpenOptions::new();
    options.write(true).create_new(true).mode(0o600);
    privileges::as_caller(|| options.open(path))
        .with_context(|| format!("cannot create {}", path.display()))
}

fn write_new(path: &Path, bytes: &[u8]) -> anyhow::Result<()> {
    let mut file = new_file(path)?;
    file.write_all(bytes)?;
    Ok(file.sync_all()?)
}

/// Times on the command line.
fn time(text: &str) -> Result<Timestamp, String> {
    Timestamp::parse(text).ok_or_else(|| "expected a time like 2026-11-21T14:00:00Z".to_owned())
}
