//! `quorate backup`, and how it and `quorate restore` find their installation.

use std::{
    fs::File,
    io,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, ensure};
use clap::Args;
use quorate_control::{
    BackupTarget, Control, Recipients, StorageSettings, require_installation, require_sqlite,
};
use quorate_ctl::{Exit, output};

use super::{INSTALLED_CONFIGURATION, errors, privileges};
use crate::configuration::Configuration;

#[derive(Debug, Args)]
pub struct SqliteArgs {
    /// Configuration file of the server [default: /etc/quorate/quorate.toml]
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Data directory of the server, instead of its configuration
    #[arg(long, value_name = "DIR", conflicts_with_all = ["config", "storage"])]
    data: Option<PathBuf>,
}

/// An installation with SQLite, which may have no data yet.
pub struct SqliteInstallation {
    pub data_dir: PathBuf,
    pub configuration: Option<Configuration>,
}

impl SqliteArgs {
    /// Runs `command` with the rights of the data directory's owner.
    pub fn run<F>(&self, command: impl FnOnce(SqliteInstallation) -> F) -> Exit
    where
        F: Future<Output = anyhow::Result<Exit>>,
    {
        let file = self.config.as_deref();
        let (data_dir, configuration) = match &self.data {
            Some(data_dir) => (data_dir.clone(), None),
            None => match Configuration::read(file.unwrap_or(Path::new(INSTALLED_CONFIGURATION))) {
                Ok(configuration) => (configuration.data_dir.clone(), Some(configuration)),
                Err(error) => return errors::misconfigured(&error),
            },
        };
        let work = async {
            let database = configuration
                .as_ref()
                .and_then(|configuration| configuration.database.as_ref());
            require_sqlite(&data_dir, database)?;
            let data_dir = data_dir.clone();
            command(SqliteInstallation {
                data_dir,
                configuration,
            })
            .await
        };
        privileges::run_as_owner(&data_dir, privileges::Root::Kept, work)
    }
}

impl SqliteInstallation {
    pub fn storage(&self, name: &str) -> anyhow::Result<&StorageSettings> {
        let found = self
            .configuration
            .iter()
            .flat_map(|configuration| &configuration.storage)
            .find(|storage| storage.name == name);
        found.with_context(|| format!("the configuration has no [[storage]] block named {name}"))
    }
}

#[derive(Debug, Args)]
pub struct BackupArgs {
    /// Write the backup to this new file
    #[arg(long, value_name = "FILE", required_unless_present = "storage")]
    out: Option<PathBuf>,
    /// Upload the backup to this storage of the configuration
    #[arg(long, value_name = "NAME", conflicts_with = "out")]
    storage: Option<String>,
    /// Public key of age; repeatable. Default: backup.encrypt_to of the configuration
    #[arg(long, value_name = "KEY")]
    encrypt_to: Vec<String>,
    /// Upload the backup even if there is no key to encrypt it
    #[arg(long)]
    allow_unencrypted: bool,
    #[command(flatten)]
    installation: SqliteArgs,
}

impl BackupArgs {
    pub fn run(self) -> Exit {
        self.installation
            .run(|installation| self.execute(installation))
    }

    async fn execute(&self, installation: SqliteInstallation) -> anyhow::Result<Exit> {
        let configuration = installation.configuration.as_ref();
        let schedule = configuration.and_then(|configuration| configuration.backup.as_ref());
        let recipients = match Recipients::parse(self.encrypt_to.clone()) {
            Ok(given) => given.or_else(|| schedule?.recipients.clone()),
            Err(error) => return Ok(output::misused(&format!("--encrypt-to: {error}"))),
        };
        if self.out.as_deref() == Some(Path::new("-")) {
            return Ok(output::misused(
                "--out: a backup cannot go to standard output; name a file",
            ));
        }
        let out = self.out.clone().unwrap_or_default();
        let save = |content: File| privileges::as_caller(|| save_new(content, &out));
        let target = match &self.storage {
            Some(name) => {
                let storage = installation.storage(name)?;
                let is_scheduled = schedule.is_some_and(|schedule| schedule.storage.name == *name);
                ensure!(
                    recipients.is_some() || self.allow_unencrypted || is_scheduled,
                    "the backup has the signing key and password hashes, and would leave this machine unencrypted. Add --encrypt-to KEY, or --allow-unencrypted"
                );
                BackupTarget::Storage(storage)
            }
            None => {
                let exists = privileges::as_caller(|| out.symlink_metadata()).is_ok();
                ensure!(!exists, "{} exists already. Name a new file", out.display());
                BackupTarget::File(&out, &save)
            }
        };
        require_installation(&installation.data_dir)?;
        let control = Control::offline(installation.data_dir.clone()).await?;
        let backups = &control.backups;
        let operator = control.access.command_line_operator();
        let name = backups
            .create(&operator, target, recipients.as_ref())
            .await?;
        let location = match &self.storage {
            Some(storage) => format!("{name} in {storage}"),
            None => out.display().to_string(),
        };
        let state = recipients.map_or("not encrypted", |_| "encrypted");
        output::print(format!("saved {location} ({state})"));
        Ok(Exit::Done)
    }
}

/// The file is private, appears only when it is complete and durable, and replaces nothing.
fn save_new(mut content: File, out: &Path) -> io::Result<()> {
    let out = std::path::absolute(out)?;
    let folder = out.parent().ok_or(io::ErrorKind::InvalidInput)?;
    let mut part = tempfile::NamedTempFile::with_suffix_in(".part", folder)?;
    io::copy(&mut content, part.as_file_mut())?;
    part.as_file().sync_all()?;
    part.persist_noclobber(&out)?;
    File::open(folder)?.sync_all()
}
