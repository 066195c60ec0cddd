//! Puts a backup into a data directory. Nothing there changes until the backup is checked, and nothing there is
//! deleted.

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
};

use quorate_audit_log::{AUDIT_FILE, Draft, mark_restored, verify_log};
use quorate_audit_verify::{
    note::{KeyId, VerifierKey},
    report::Report,
    verify::TrustedInputs,
};
use quorate_database::{IncompatibleData, Schema, private_directory, query_scalar, sqlite};
use quorate_domain::text::Platform;
use quorate_model::{
    Timestamp,
    audit::{AuditAction, EntryKind, Outcome},
};
use serde_json::json;

use crate::{
    Control, ControlError, Decision, Result,
    backups::{
        WorkFolder, archive,
        archive::{BackupManifest, DATABASES},
        blocking,
        own_copies::BEFORE_RESTORE,
        require_sqlite,
        schedule::PROGRESS_FILE,
    },
    base::{database, database::STORE_FILE, schema::SCHEMA, secrets_key::SECRETS_KEY_FILE},
};

const REASON: &str = "Quorate was restored from a backup.";
const CHECK_EVERY: std::time::Duration = std::time::Duration::from_secs(1);

/// A data directory that is locked for a restore.
pub struct Restore {
    directory: PathBuf,
    work: WorkFolder,
    _lock: File,
}

pub struct RestoreOptions {
    /// One of them must have signed the backup. `None`: its origin is not checked.
    pub keys: Option<Vec<VerifierKey>>,
    /// Whether an audit log that fails its verification is restored too.
    pub accepts_log_faults: bool,
    /// Whether the configuration may have policies.
    pub has_policies: bool,
    /// The time in its name in a storage, where anybody who can write may have renamed an old backup.
    pub named_time: Option<Timestamp>,
}

pub struct RestoredBackup {
    pub at: Timestamp,
    /// The verification of its audit log.
    pub report: Report,
    /// The folder with the files of the previous installation, if there was one.
    pub set_aside: Option<PathBuf>,
    pub paused_plans: usize,
}

impl Restore {
    /// # Errors
    /// `Invalid` with PostgreSQL or while a server runs, `File`.
    pub async fn begin(directory: &Path) -> Result<Self> {
        require_sqlite(directory, None)?;
        let lock = database::lock(directory).map_err(|error| match error {
            ControlError::AlreadyRunning { .. } => ControlError::invalid(
                error.to_string(),
                format!("Stop Quorate first: {}", Platform::current().stop()),
            ),
            other => other,
        })?;
        Ok(Self {
            directory: directory.to_owned(),
            work: WorkFolder::acquire(directory).await?,
            _lock: lock,
        })
    }

    /// A private file without a name, for a download or a decrypted backup.
    ///
    /// # Errors
    /// An error of the file system.
    pub fn temporary_file(&self) -> io::Result<File> {
        let path = self.work.path().join("temporary");
        let file = archive::create_private(&path)?;
        fs::remove_file(path).map(|()| file)
    }

    /// The keys that the backup in `source` names as its signers, only to explain a refusal: anybody can name any.
    #[must_use]
    pub fn named_signers(source: File) -> Vec<KeyId> {
        archive::named_signers(source).unwrap_or_default()
    }

    /// Checks the backup in `source`, which is not encrypted, and installs it with all access suspended.
    /// Returns `None`, and changes nothing, if none of the keys has signed it.
    ///
    /// # Errors
    /// `Invalid` for a backup that cannot be used, `File`, `Store`, `AuditUnavailable`.
    pub async fn finish(
        self,
        source: File,
        options: RestoreOptions,
    ) -> Result<Option<RestoredBackup>> {
        let folder = self.work.path().to_owned();
        let keys = options.keys.clone();
        let unpacked = blocking(move || archive::unpack(source, &folder, keys.as_deref()));
        let Some(manifest) = unpacked.await? else {
            return Ok(None);
        };
        if options.named_time.is_some_and(|named| named != manifest.at) {
            let what = format!(
                "the backup has another time in its name, but is of {}",
                manifest.at.in_words()
            );
            return Err(ControlError::invalid(
                what,
                "Nothing was restored. Find out who has renamed it, and name another backup.",
            ));
        }
        let folder = self.work.path();
        check_database(&folder.join(STORE_FILE), &SCHEMA).await?;
        check_database(&folder.join(AUDIT_FILE), &quorate_audit_log::SCHEMA).await?;
        let trusted = TrustedInputs::of_keys(options.keys.as_deref().unwrap_or_default());
        let report = verify_log(folder, trusted).await?;
        if !report.holds() && !options.accepts_log_faults {
            let faults = report.faults().join("; ");
            return Err(ControlError::invalid(
                format!("the audit log in the backup fails its verification: {faults}"),
                "Nothing was restored. Use an earlier backup, or add --accept-log-faults.",
            ));
        }
        let now = quorate_clock::now();
        mark_restored(folder, manifest.at, now).map_err(ControlError::file(folder))?;
        let installed = self.install(now);
        let set_aside = installed.map_err(ControlError::file(&self.directory))?;
        let unfinished = |error: ControlError| {
            ControlError::invalid(
                format!("the backup is installed, but the restore is not finished: {error}"),
                "Fix the cause, and repeat the restore. The previous data, if any, is in a folder before-restore-… in the data directory.",
            )
        };
        let control = Control::offline(self.directory.clone()).await;
        let control = control.map_err(unfinished)?;
        let settling = settle(&control, &manifest, &report, options.has_policies);
        let paused_plans = settling.await.map_err(unfinished)?;
        Ok(Some(RestoredBackup {
            at: manifest.at,
            report,
            set_aside,
            paused_plans,
        }))
    }

    fn install(&self, now: Timestamp) -> io::Result<Option<PathBuf>> {
        let directory = &self.directory;
        let aside = directory.join(format!("{BEFORE_RESTORE}{}", now.unix_ms()));
        // SQLite would apply a write-ahead file that stays to the restored database.
        let journals = DATABASES.map(|name| [format!("{name}-wal"), format!("{name}-shm")]);
        let names = archive::file_names().chain([PROGRESS_FILE]);
        // A backup without encryption lacks this key. The present one may fit its secrets.
        let names = names
            .filter(|name| *name != SECRETS_KEY_FILE || self.work.path().join(name).exists())
            .map(str::to_owned)
            .chain(journals.into_iter().flatten());
        let mut old: Vec<String> = names.filter(|name| directory.join(name).exists()).collect();
        // The old latch leaves last.
        old.reverse();
        for name in &old {
            private_directory(&aside)?;
            fs::rename(directory.join(name), aside.join(name))?;
        }
        for name in archive::file_names().filter(|name| self.work.path().join(name).exists()) {
            fs::rename(self.work.path().join(name), directory.join(name))?;
            File::open(directory)?.sync_all()?;
        }
        Ok((!old.is_empty()).then_some(aside))
    }
}

/// Also converts the data of an earlier version.
async fn check_database(file: &Path, schema: &Schema) -> Result<()> {
    let unusable = |error: sqlx::Error| archive::damaged(&quorate_database::cause(&error));
    let mut connection = sqlite::connect(&sqlite::options(file))
        .await
        .map_err(unusable)?;
    let check = query_scalar::<String>("PRAGMA quick_check(1)");
    if check.fetch_one(&mut connection).await.map_err(unusable)? != "ok" {
        return Err(archive::damaged("a database in it is damaged"));
    }
    if let Err(error) = schema.migrate(&mut connection).await {
        return Err(match IncompatibleData::of(&error) {
            Some(IncompatibleData::NewerSchema { .. }) => archive::too_new(),
            _ => unusable(error),
        });
    }
    connection.close().await.map_err(unusable)
}

/// Records the restore, and stops what people may have stopped since the backup. Returns the number of plans that
/// it paused.
async fn settle(
    control: &Control,
    manifest: &BackupManifest,
    report: &Report,
    has_policies: bool,
) -> Result<usize> {
    let core = &control.core;
    let operator = control.access.command_line_operator();
    // The log was copied after the store. An acknowledgement before the first start would skip this.
    let generation = core.log.before().await?.generation;
    control.accounts.compare_store_with_log(generation).await?;
    core.anchor.end_sessions_and_links().await?;
    let text = format!(
        "Restored the backup of {}. What was recorded after that is not in this log.",
        manifest.at.in_words()
    );
    let mut entry = Draft::by(
        &operator,
        EntryKind::Console,
        AuditAction::BackupRestored,
        text,
    );
    entry.outcome = Some(Outcome::Succeeded);
    entry.seen = json!({
        "backup": manifest,
        "entries": report.size,
        "unsigned": report.unsigned,
        "faults": report.faults(),
    });
    core.log.append(entry).await?;
    crate::unreadable::set_aside(&control.database, &core.data_dir).await?;
    control.snapshots.forget_unrestored_files().await?;
    control.plans.load().await?;
    control.policies.load().await?;
    pause_work(control, has_policies).await
}

/// Pauses plans and policies: they may have ended, gone on or been paused since. Returns the number of plans.
async fn pause_work(control: &Control, has_policies: bool) -> Result<usize> {
    let operator = control.access.command_line_operator();
    let paused = control.plans.pause_all(&operator, REASON).await?;
    if has_policies {
        let decision = Decision {
            reason: REASON.to_owned(),
            digest: None,
        };
        control.policies.pause(&operator, None, &decision).await?;
    }
    Ok(paused)
}

/// Does the same in a server that notices a restore by other means, such as a dump of PostgreSQL. Until that is
/// confirmed, no change can start anyway.
pub(crate) async fn pause_work_after_restores(control: Control) {
    let mut has_paused = false;
    loop {
        if !control.core.log.has_unconfirmed_restore().await {
            has_paused = false;
        } else if !has_paused {
            let paused = Box::pin(pause_work(&control, control.policies.has_unpaused())).await;
            has_paused = paused
                .inspect_err(|error| tracing::warn!(%error, "cannot pause plans and policies"))
                .is_ok();
        }
        if !control.core.wait_unless_stopping(CHECK_EVERY).await {
            return;
        }
    }
}
