//! `quorate restore`: fetches and decrypts a backup, and hands it to `control`.

use std::{
    collections::BTreeMap,
    fs::File,
    io::Seek as _,
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, bail};
use clap::Args;
use quorate_audit_verify::note::{KeyId, VerifierKey};
use quorate_control::{Restore, RestoreOptions, StorageSettings, installation_keys};
use quorate_ctl::{
    Exit,
    audit_verify::{public_keys, refuse_without_key},
    output,
};
use quorate_domain::text::CONFIRM_RESTORE;
use quorate_model::Timestamp;
use quorate_object_storage::{BackupName, decrypt};

use super::{
    backup::{SqliteArgs, SqliteInstallation},
    privileges,
};

const LATEST: &str = "latest";
const NOT_RESTORED: &str = "the backup was not restored";
const AGE_HEADER: [u8; 18] = *b"age-encryption.org";
/// How far the clock of the lost machine may have been ahead of this one.
const CLOCK_TOLERANCE_MS: u64 = 60 * 60 * 1_000;

#[derive(Debug, Args)]
pub struct RestoreArgs {
    /// The file of the backup. With --storage: its name there, or `latest`
    #[arg(value_name = "FILE")]
    backup: PathBuf,
    /// Download the backup from this storage of the configuration
    #[arg(long, value_name = "NAME")]
    storage: Option<String>,
    /// File with the secret key of age that decrypts the backup
    #[arg(long, value_name = "FILE")]
    identity: Option<PathBuf>,
    /// Public key of the audit log that must have signed the backup, or a file of such keys. Default: those
    /// of this installation
    #[arg(long = "key", value_name = "KEYS")]
    keys: Vec<String>,
    /// Do not check who has signed the backup
    #[arg(long, conflicts_with = "keys")]
    no_key: bool,
    /// Restore the backup even if its audit log fails the verification
    #[arg(long)]
    accept_log_faults: bool,
    #[command(flatten)]
    installation: SqliteArgs,
}

impl RestoreArgs {
    pub fn run(self) -> Exit {
        self.installation
            .run(|installation| self.execute(installation))
    }

    async fn execute(&self, installation: SqliteInstallation) -> anyhow::Result<Exit> {
        let configuration = installation.configuration.as_ref();
        let has_policies = configuration.is_none_or(|configuration| {
            configuration
                .clusters
                .iter()
                .any(|cluster| cluster.registration.policy.is_some())
        });
        let keys = self.trusted_keys(&installation.data_dir)?;
        if keys.as_ref().is_some_and(Vec::is_empty) {
            return Ok(refuse_without_key(NOT_RESTORED));
        }
        let mut options = RestoreOptions {
            named_time: None,
            keys,
            accepts_log_faults: self.accept_log_faults,
            has_policies,
        };
        let restore = Restore::begin(&installation.data_dir).await?;
        let source = match &self.storage {
            Some(name) => {
                let download = self.download(installation.storage(name)?, &restore).await;
                let (file, at) =
                    download.with_context(|| format!("cannot download a backup from {name}"))?;
                options.named_time = Some(at);
                file
            }
            None => privileges::as_caller(|| File::open(&self.backup))
                .with_context(|| format!("cannot read {}", self.backup.display()))?,
        };
        let source = decrypted(source, self.identity.as_deref(), &restore)?;
        let mut refused = source.try_clone()?;
        let given = options.keys.clone().unwrap_or_default();
        let Some(restored) = restore.finish(source, options).await? else {
            if self.keys.is_empty() {
                return Ok(refuse_without_key(NOT_RESTORED));
            }
            let signers = refused.rewind().map(|()| Restore::named_signers(refused));
            let cause = unknown_signer_cause(&signers.unwrap_or_default(), &given);
            bail!("none of the given keys has signed the backup. {cause}");
        };
        output::print(format!("restored the backup of {}", restored.at.in_words()));
        output::print_lines(restored.report.to_string().trim_end());
        if let Some(folder) = restored.set_aside {
            output::print(format!("The previous data is in {}.", folder.display()));
        }
        if restored.paused_plans > 0 {
            let count = restored.paused_plans;
            output::print(format!(
                "Paused plans: {count}. Check each before you resume it."
            ));
        }
        if has_policies {
            output::print("All policies are paused until `quorate ctl policy resume --all`.");
        }
        output::print_lines(format!(
            "\nAll access is suspended. Start Quorate. {CONFIRM_RESTORE}"
        ));
        Ok(Exit::Done)
    }

    /// `None` if the user does without a key.
    fn trusted_keys(&self, data_dir: &Path) -> anyhow::Result<Option<Vec<VerifierKey>>> {
        if self.no_key {
            return Ok(None);
        }
        if !self.keys.is_empty() {
            let keys = privileges::as_caller(|| Ok(public_keys(&self.keys)))??;
            return Ok(Some(keys));
        }
        Ok(Some(installation_keys(data_dir).unwrap_or_default()))
    }

    async fn download(
        &self,
        storage: &StorageSettings,
        restore: &Restore,
    ) -> anyhow::Result<(File, Timestamp)> {
        let storage = storage.connect()?;
        let wanted = self.backup.to_string_lossy();
        let name = if wanted == LATEST {
            latest(storage.backups().await?, quorate_clock::now())?
        } else {
            BackupName::parse(&wanted)
                .context("expected `latest`, or the name of an object in its folder backups")?
        };
        let mut file = restore.temporary_file()?;
        storage.fetch_backup(&name, file.try_clone()?).await?;
        file.rewind()?;
        Ok((file, name.at))
    }
}

/// All keys of a log have its name.
fn unknown_signer_cause(signers: &[KeyId], given: &[VerifierKey]) -> String {
    let is_of_same_log = |signer: &&KeyId| given.iter().any(|key| key.key().name == signer.name);
    match signers.iter().find(is_of_same_log) {
        Some(signer) => format!(
            "It names {signer}, another key of the same audit log: probably a retired key, or one that you added later. Add its public key with --key, unless it has leaked. If you never had that key, somebody has changed the backup: use another one"
        ),
        None => "It is from another installation, a retired key has signed it, or somebody has changed it. Use another backup, or the key that signed the audit log at that time".to_owned(),
    }
}

/// `all` is sorted by time. The new machine may have stored a backup of its own, empty installation, so this
/// never chooses between installations.
fn latest(all: Vec<BackupName>, now: Timestamp) -> anyhow::Result<BackupName> {
    let mut newest = BTreeMap::new();
    for name in all {
        let is_past = name.at <= now.plus_ms(CLOCK_TOLERANCE_MS);
        if is_past || !newest.contains_key(&name.installation) {
            newest.insert(name.installation.clone(), name);
        }
    }
    if newest.len() > 1 {
        let names: Vec<String> = newest.values().map(ToString::to_string).collect();
        bail!(
            "it has backups of several installations. Name one in place of `latest`. The newest of each:\n{}",
            names.join("\n")
        );
    }
    newest.into_values().next().context("it has no backups")
}

fn decrypted(source: File, identity: Option<&Path>, restore: &Restore) -> anyhow::Result<File> {
    let mut header = [0; AGE_HEADER.len()];
    let is_encrypted = source.read_exact_at(&mut header, 0).is_ok() && header == AGE_HEADER;
    match (is_encrypted, identity) {
        (false, None) => Ok(source),
        (true, None) => bail!("the backup is encrypted. Give its secret key with --identity FILE"),
        (false, Some(_)) => bail!(
            "the backup is not encrypted, so it may have been replaced. If it never was, leave out --identity"
        ),
        (true, Some(identity)) => {
            let mut file = restore.temporary_file()?;
            let target = file.try_clone()?;
            privileges::as_caller(|| Ok(decrypt(source, identity, target)))?.with_context(
                || format!("cannot decrypt the backup with {}", identity.display()),
            )?;
            file.rewind()?;
            Ok(file)
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn latest_backup_skips_future_and_never_guesses_installation() {
        let name = |(installation, day): (&str, i64)| BackupName {
            at: Timestamp::from_unix_ms(day * 86_400_000),
            installation: installation.to_owned(),
            is_encrypted: true,
        };
        let now = name(("", 5)).at;
        let own = [("a", 1), ("a", 2), ("a", 9)].map(name);
        assert_eq!(latest(own.to_vec(), now).unwrap(), own[1]);
        let mixed = [("a", 1), ("b", 2)].map(name);
        let error = latest(mixed.to_vec(), now).unwrap_err().to_string();
        assert!(mixed.iter().all(|part| error.contains(&part.to_string())));
        assert!(latest(Vec::new(), now).is_err());
    }
}
