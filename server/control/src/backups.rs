//! Backups of an installation with SQLite, while its server runs. The modules below also restore an
//! installation, upgrade it, move it to PostgreSQL, and let a standby take it over.
//!
//! Each database is copied in one transaction, the store before the audit log. The log is written first and
//! only grows, so its copy has every entry and checkpoint that the copy of the store refers to. That is the
//! state after a crash, which every start handles.

use std::{
    fs,
    fs::{File, TryLockError},
    io,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use quorate_audit_log::{AUDIT_FILE, Draft, signing_keys};
use quorate_database::{
    Postgres, Reserve, free_bytes, private_directory, private_file, query, replace_file, sqlite,
};
use quorate_domain::text;
use quorate_model::{
    Timestamp,
    audit::{AuditAction, EntryKind, Outcome},
};
use quorate_object_storage::{BackupName, Digest, Recipients, StorageSettings};
use serde_json::json;

use crate::{
    Access, ControlError, Core, Current, Database, Monitor, Operator, Result,
    base::{database::STORE_FILE, secrets_key::SECRETS_KEY_FILE},
};

pub(crate) mod archive;
pub(crate) mod database_move;
pub(crate) mod instances;
pub(crate) mod own_copies;
pub(crate) mod restore;
pub(crate) mod schedule;
pub(crate) mod upgrade;

use archive::{BackupManifest, DATABASES, SMALL_FILES};
use schedule::BackupSchedule;

const SAVED: &str = "Saved a backup of Quorate in";
const CHECK_DISK: &str = "Check the disk with the data directory.";

/// Where a backup goes.
#[derive(Clone, Copy)]
pub enum BackupTarget<'a> {
    Storage(&'a StorageSettings),
    /// The function saves the content under that path: only the caller may have the right to.
    File(&'a Path, &'a (dyn Fn(File) -> io::Result<()> + Sync)),
}

/// Backups of Quorate itself.
#[derive(Clone)]
pub struct Backups {
    core: Arc<Core>,
    access: Access,
    monitor: Monitor,
    database: Database,
    schedule: Arc<Current<Option<BackupSchedule>>>,
}

impl Backups {
    pub(crate) fn new(monitor: &Monitor, database: &Database) -> Self {
        Self {
            core: Arc::clone(&monitor.core),
            access: monitor.access.clone(),
            monitor: monitor.clone(),
            database: database.clone(),
            schedule: Arc::default(),
        }
    }

    /// Replaces the schedule. A backup that has failed is tried again at once.
    pub fn set_schedule(&self, schedule: Option<BackupSchedule>) {
        self.schedule.set(schedule);
    }

    /// Creates a backup, encrypted if there are `recipients`. Waits for one that is running.
    ///
    /// # Errors
    /// `NotAllowed` without the administrator role, `Invalid` with PostgreSQL or if the target fails,
    /// `AuditUnavailable`, `Store`, `StoreDamaged`, `File`.
    pub async fn create(
        &self,
        operator: &Operator,
        target: BackupTarget<'_>,
        recipients: Option<&Recipients>,
    ) -> Result<BackupName> {
        self.access
            .require_admin(operator, AuditAction::BackupStarted)
            .await?;
        if matches!(target, BackupTarget::Storage(_))
            && self.core.log.has_unconfirmed_restore().await
        {
            let what = "a restore is not confirmed yet, so its old state must not become the latest backup";
            return Err(ControlError::invalid(what, text::CONFIRM_RESTORE));
        }
        let entry = Draft::by(operator, EntryKind::Console, AuditAction::BackupStarted, "");
        self.create_as(entry, target, recipients).await
    }

    /// `entry` names the actor.
    async fn create_as(
        &self,
        mut entry: Draft,
        target: BackupTarget<'_>,
        recipients: Option<&Recipients>,
    ) -> Result<BackupName> {
        require_sqlite(&self.core.data_dir, None)?;
        let work = WorkFolder::acquire(&self.core.data_dir).await?;
        let place = match target {
            BackupTarget::Storage(storage) => format!("the storage {}", storage.name),
            BackupTarget::File(path, _) => format!("the file {}", path.display()),
        };
        entry.text = format!("Started a backup of Quorate to {place}.");
        entry.outcome = Some(Outcome::Succeeded);
        entry.sent = json!({ "encrypted": recipients.is_some() });
        let seq = self.core.log.append(entry.clone()).await?.seq;
        match self.write(&work, target, recipients).await {
            Ok((name, digest)) => {
                entry.action = AuditAction::BackupCreated.into();
                entry.text = format!("{SAVED} {place}.");
                entry.received = json!({ "name": name.to_string(), "content": digest });
                self.core.log.append(entry).await?;
                Ok(name)
            }
            Err(error) => {
                self.core.record_not_done(entry, seq, &error).await;
                Err(error)
            }
        }
    }

    async fn write(
        &self,
        work: &WorkFolder,
        target: BackupTarget<'_>,
        recipients: Option<&Recipients>,
    ) -> Result<(BackupName, Digest)> {
        let name = BackupName {
            at: self.core.now(),
            installation: self.installation().await?,
            is_encrypted: recipients.is_some(),
        };
        // A good backup must not be displaced by one of a damaged or replaced store.
        self.core.files.check(&self.database).await?;
        // Only here: whoever has this key and the store has the credentials in it.
        if recipients.is_some() {
            copy_if_present(&self.core.data_dir, work.path(), SECRETS_KEY_FILE)?;
        }
        let (mut file, mut digest) = create_archive(&self.core.data_dir, work, name.at).await?;
        if let Some(recipients) = recipients {
            let encrypted = file.with_extension("age");
            let done = recipients.encrypt(&file, &digest, &encrypted).await;
            digest = done.map_err(|error| {
                ControlError::invalid(format!("cannot encrypt the backup: {error}"), CHECK_DISK)
            })?;
            file = encrypted;
        }
        match target {
            BackupTarget::Storage(storage) => {
                let saved = async { storage.connect()?.save_backup(&name, &file).await };
                saved.await.map_err(|error| {
                    let what = format!("cannot store the backup in {}: {error}", storage.name);
                    ControlError::invalid(what, "Check the storage and its [[storage]] block.")
                })?;
            }
            BackupTarget::File(path, save) => {
                File::open(&file).and_then(save).map_err(|error| {
                    let what = format!("cannot write {}: {error}", path.display());
                    ControlError::invalid(
                        what,
                        "Name a new file in a folder that you can write to.",
                    )
                })?
            }
        }
        Ok((name, digest))
    }

    /// The same as long as the audit log is, also after a restore and with new keys.
    async fn installation(&self) -> Result<String> {
        // Also creates the first key. It fails while tampering is suspected, when a backup is needed most.
        if let Err(error) = self.core.log.sign().await {
            tracing::warn!(%error, "the newest entries of the backup are not signed");
        }
        let keys = signing_keys::trusted(&self.core.log).await?;
        let log = keys.first().map_or("", |key| key.key().name.as_str());
        Ok(format!("{:.12}", Digest::of(log.as_bytes()).sha256))
    }
}

/// Copies the installation in `directory` into a signed archive in `work`. Needs no open store or log.
async fn create_archive(
    directory: &Path,
    work: &WorkFolder,
    at: Timestamp,
) -> Result<(PathBuf, Digest)> {
    copy_files(directory, work.path()).await?;
    let directory = directory.to_owned();
    let folder = work.path().to_owned();
    blocking(move || {
        let manifest = BackupManifest::of(&folder, at).map_err(ControlError::file(&folder))?;
        let note = signing_keys::sign_in_directory(&directory, &manifest.text())?;
        let file = folder.join("archive");
        let digest = archive::pack(&folder, &manifest, &note, &file);
        let digest = digest.map_err(ControlError::file(&file))?;
        Ok((file, digest))
    })
    .await
}

/// Moves `archive` to `backup` in `directory`, atomically and durably.
fn install_archive(archive: &Path, directory: &Path, backup: &Path) -> Result<()> {
    let install = || -> io::Result<()> {
        File::open(archive)?.sync_all()?;
        fs::rename(archive, backup)?;
        File::open(directory)?.sync_all()
    };
    install().map_err(ControlError::file(backup))
}

async fn copy_files(directory: &Path, folder: &Path) -> Result<()> {
    let files = DATABASES.map(|name| [name.to_owned(), format!("{name}-wal")]);
    let sizes = files.into_iter().flatten();
    let size: u64 = sizes
        .map(|name| {
            directory
                .join(name)
                .metadata()
                .map_or(0, |metadata| metadata.len())
        })
        .sum();
    require_room(directory, size.saturating_mul(2))?;
    for (name, doing) in [
        (STORE_FILE, "copying quorate.db"),
        (AUDIT_FILE, "copying the audit log"),
    ] {
        let copied = copy_database(&directory.join(name), &folder.join(name)).await;
        copied.map_err(|source| ControlError::Store { doing, source })?;
    }
    // After the log, so that the key of its newest checkpoint is among them.
    for name in SMALL_FILES {
        copy_if_present(directory, folder, name)?;
    }
    Ok(())
}

fn copy_if_present(directory: &Path, folder: &Path, name: &str) -> Result<()> {
    let file = directory.join(name);
    match File::open(&file).and_then(|content| replace_file(&folder.join(name), content)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        copied => copied.map_err(ControlError::file(&file)),
    }
}

/// Blocks no writer. The copy has no free pages, and so nothing that was erased.
async fn copy_database(file: &Path, copy: &Path) -> sqlx::Result<()> {
    private_file(copy)?;
    // Otherwise a page of the copy keeps the rows that it had before it was split, out of reach of an erasure.
    let options = sqlite::read_only(file).pragma("secure_delete", "ON");
    let mut connection = sqlite::connect(&options).await?;
    let vacuum = query("VACUUM INTO ?").bind(copy.display().to_string());
    vacuum.execute(&mut connection).await?;
    connection.close().await
}

/// A full disk would stop all changes.
pub(crate) fn require_room(directory: &Path, bytes: u64) -> Result<()> {
    let free = free_bytes(directory).map_err(ControlError::file(directory))?;
    match bytes.saturating_add(Reserve::wanted()).saturating_sub(free) {
        0 => Ok(()),
        missing => Err(ControlError::invalid(
            format!(
                "the disk with the data directory needs {} MB more free space for the backup",
                missing.div_ceil(1024 * 1024)
            ),
            "Free that space, or enlarge the disk.",
        )),
    }
}

/// # Errors
/// `Invalid` if the installation in `directory` or its configuration has PostgreSQL.
pub fn require_sqlite(directory: &Path, configured: Option<&Postgres>) -> Result<()> {
    if configured.is_some() || Postgres::pointer(directory).exists() {
        Err(ControlError::invalid(
            "Quorate backs up and restores only SQLite, and this installation uses PostgreSQL",
            text::USE_PG_DUMP,
        ))
    } else {
        Ok(())
    }
}

/// Opening a directory creates what is missing, and a backup of that would be empty.
///
/// # Errors
/// `Invalid` unless `directory` has both databases, `File`.
pub fn require_installation(directory: &Path) -> Result<()> {
    for name in DATABASES {
        let file = directory.join(name);
        if !file.try_exists().map_err(ControlError::file(&file))? {
            return Err(ControlError::invalid(
                format!("there is nothing to back up: {} is missing", file.display()),
                "Name the configuration or the data directory of a Quorate that has run.",
            ));
        }
    }
    Ok(())
}

pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T> + Send + 'static,
) -> Result<T> {
    let done = tokio::task::spawn_blocking(work).await;
    done.unwrap_or(Err(ControlError::Internal {
        doing: "working on a backup",
    }))
}

const FOLDER: &str = "backup-work";
const RETRY_AFTER: Duration = Duration::from_millis(100);

/// The private folder in the data directory in which a backup is packed or unpacked.
/// One process has it at a time. Emptied when dropped, and by the next one after a crash.
pub(crate) struct WorkFolder {
    path: PathBuf,
    _lock: File,
}

impl WorkFolder {
    pub(crate) async fn acquire(directory: &Path) -> Result<Self> {
        let acquire = async {
            let path = std::path::absolute(directory.join(FOLDER))?;
            private_directory(&path)?;
            // A user who could read the file could hold its lock, and so block all backups.
            let lock_file = path.with_extension("lock");
            private_file(&lock_file)?;
            let lock = File::options().write(true).open(lock_file)?;
            loop {
                match lock.try_lock() {
                    Ok(()) => break,
                    Err(TryLockError::WouldBlock) => tokio::time::sleep(RETRY_AFTER).await,
                    Err(TryLockError::Error(error)) => return Err(error),
                }
            }
            empty(&path)?;
            Ok(Self { path, _lock: lock })
        };
        let acquired = acquire.await;
        acquired.map_err(ControlError::file(&directory.join(FOLDER)))
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for WorkFolder {
    fn drop(&mut self) {
        if let Err(error) = empty(&self.path) {
            tracing::warn!(%error, "cannot empty {}", self.path.display());
        }
    }
}

fn empty(folder: &Path) -> io::Result<()> {
    fs::read_dir(folder)?.try_for_each(|entry| fs::remove_file(entry?.path()))
}
