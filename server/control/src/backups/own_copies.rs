//! The copies of the audit log that an upgrade, a restore, tampering and a move to PostgreSQL leave in the data
//! directory. They have the keys of people's names, and copies of the store have the names of external users.
//! So an erasure has to reach both.

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
};

use quorate_audit_log::{
    AUDIT_FILE, EVIDENCE_PREFIX,
    erasure::{PendingErasure, erase_in_copy},
    signing_keys,
};
use quorate_database::{Connection, query_scalar, sqlite};

use super::{
    WorkFolder,
    archive::{self, BackupManifest},
    blocking, install_archive, require_room,
};
use crate::{
    ControlError, Core, Result,
    auth::store::erase_user_names,
    base::{
        data_version::UPGRADE_BACKUP,
        database::{Database, STORE_FILE},
    },
};

/// The folder that keeps the files of SQLite after a move.
pub(crate) const MOVED_FOLDER: &str = "moved-to-postgresql";
/// With a time after it, the folder that keeps the files that a restore has replaced.
pub(crate) const BEFORE_RESTORE: &str = "before-restore-";
const ERASING: &str = "erasing the names of a user";

/// Searches the log and all copies for a person. Changes nothing.
pub(crate) async fn search(
    core: &Core,
    subject: Option<&str>,
    name: Option<&str>,
) -> Result<PendingErasure> {
    let mut pending = PendingErasure::search_log(&core.log, subject, name).await?;
    for copy in list(&core.data_dir).map_err(ControlError::file(&core.data_dir))? {
        let searched = Box::pin(search_copy(core, &copy, &mut pending)).await;
        if let Err(error) = searched {
            report_remaining(&mut pending, copy, &error);
        }
    }
    Ok(pending)
}

/// Destroys a person's keys and names in all copies that [`search`] could read.
pub(crate) async fn erase(core: &Core, pending: &mut PendingErasure) -> Result<()> {
    let mut copies = list(&core.data_dir).map_err(ControlError::file(&core.data_dir))?;
    copies.retain(|copy| !pending.remaining_copies.contains(copy));
    for copy in copies {
        let erased = if copy.ends_with(UPGRADE_BACKUP) {
            Box::pin(erase_in_backup(core, &copy, pending)).await
        } else if copy.ends_with(STORE_FILE) {
            erase_in_store(&copy, pending).await.map(|_| Vec::new())
        } else {
            erase_in_log(core, &copy, pending).await
        };
        match erased {
            Ok(ids) => pending.destroyed_in_copies.extend(ids),
            Err(error) => report_remaining(pending, copy, &error),
        }
    }
    Ok(())
}

fn report_remaining(pending: &mut PendingErasure, copy: PathBuf, error: &ControlError) {
    tracing::warn!(?error, "cannot erase a person in {}", copy.display());
    pending.remaining_copies.push(copy);
}

fn list(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let mut folders = vec![directory.join(MOVED_FOLDER)];
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if name.starts_with(BEFORE_RESTORE) || name.starts_with(EVIDENCE_PREFIX) {
            folders.push(entry.path());
        }
    }
    let mut copies = vec![directory.join(UPGRADE_BACKUP)];
    for folder in &folders {
        copies.extend(archive::DATABASES.map(|name| database_or_wal(folder, name)));
    }
    copies.retain(|copy| may_have_content(copy));
    Ok(copies)
}

/// SQLite reaches a write-ahead log only through its database. One that is alone is a copy of its own.
fn database_or_wal(folder: &Path, name: &str) -> PathBuf {
    let database = folder.join(name);
    if may_have_content(&database) {
        database
    } else {
        folder.join(format!("{name}-wal"))
    }
}

fn may_have_content(file: &Path) -> bool {
    match file.metadata() {
        Ok(found) => found.len() > 0,
        Err(error) => error.kind() != io::ErrorKind::NotFound,
    }
}

async fn search_copy(core: &Core, copy: &Path, pending: &mut PendingErasure) -> Result<()> {
    if copy.ends_with(UPGRADE_BACKUP) {
        let (work, _) = unpack_backup(core, copy).await?;
        pending.search_copy(&work.path().join(AUDIT_FILE)).await?;
    } else if copy.ends_with(AUDIT_FILE) {
        pending.search_copy(copy).await?;
    } else if !copy.ends_with(STORE_FILE) {
        return Err(ControlError::invalid(
            "a write-ahead log cannot be read without its database",
            "Delete it.",
        ));
    }
    Ok(())
}

/// Returns the IDs of the destroyed keys.
async fn erase_in_log(core: &Core, file: &Path, pending: &PendingErasure) -> Result<Vec<String>> {
    // SQLite writes the whole file again, through its write-ahead log.
    let size = file.metadata().map_err(ControlError::file(file))?.len();
    require_room(&core.data_dir, size)?;
    Ok(Box::pin(erase_in_copy(pending, file)).await?)
}

/// Returns whether the store had names of the person.
async fn erase_in_store(file: &Path, pending: &PendingErasure) -> Result<bool> {
    let erase = async {
        let options = sqlite::options(file).create_if_missing(false);
        let mut copy = sqlite::connect(&options.pragma("secure_delete", "ON")).await?;
        let erased = async {
            let had_names = erase_user_names(&mut copy, pending).await?;
            Ok::<_, sqlx::Error>((had_names, rewrite(&mut copy).await?))
        }
        .await;
        copy.close().await?;
        erased
    };
    let erased = Box::pin(erase).await;
    let (had_names, is_rewritten) = erased.map_err(ControlError::store(ERASING))?;
    is_rewritten.then_some(had_names).ok_or_else(store_in_use)
}

/// Removes deleted names from the files of the store itself. They may be there even if no row had any: those of
/// an inactive user, or of an interrupted erasure.
pub(crate) async fn purge_store(core: &Core, store: &Database) -> Result<()> {
    if store.shared.is_some() {
        return Ok(());
    }
    let file = core.data_dir.join(STORE_FILE);
    let size = file.metadata().map_err(ControlError::file(&file))?.len();
    require_room(&core.data_dir, size)?;
    let connection = store.write.acquire().await;
    let mut connection = connection.map_err(ControlError::store(ERASING))?;
    let rewritten = rewrite(&mut connection).await;
    let is_rewritten = rewritten.map_err(ControlError::store(ERASING))?;
    is_rewritten.then_some(()).ok_or_else(store_in_use)
}

/// The store is written without `secure_delete`, so earlier versions of a row stay in the unused parts of its
/// pages, and in its write-ahead log. Returns false if a reader keeps that log from being truncated.
async fn rewrite(store: &mut Connection) -> sqlx::Result<bool> {
    store.script("VACUUM").await?;
    let truncate = query_scalar::<i64>("PRAGMA wal_checkpoint(TRUNCATE)");
    Ok(truncate.fetch_one(&mut *store).await? == 0)
}

fn store_in_use() -> ControlError {
    ControlError::invalid(
        "the erasure is not complete, because a backup or another program is using quorate.db",
        "Repeat the erasure when that has ended.",
    )
}

async fn unpack_backup(core: &Core, backup: &Path) -> Result<(WorkFolder, BackupManifest)> {
    let work = WorkFolder::acquire(&core.data_dir).await?;
    let keys = signing_keys::trusted(&core.log).await?;
    let source = File::open(backup).map_err(ControlError::file(backup))?;
    let folder = work.path().to_owned();
    let unpacked =
        blocking(move || archive::unpack(source, &folder, Some(keys.as_slice()))).await?;
    let manifest =
        unpacked.ok_or_else(|| archive::damaged("this installation has not signed it"))?;
    Ok((work, manifest))
}

/// Packs the backup again with its time, its version and its schema, so that the earlier version still restores it.
async fn erase_in_backup(
    core: &Core,
    backup: &Path,
    pending: &PendingErasure,
) -> Result<Vec<String>> {
    let (work, old) = unpack_backup(core, backup).await?;
    let ids = erase_in_log(core, &work.path().join(AUDIT_FILE), pending).await?;
    let had_names = erase_in_store(&work.path().join(STORE_FILE), pending).await?;
    if ids.is_empty() && !had_names {
        return Ok(ids);
    }
    let directory = core.data_dir.clone();
    let backup = backup.to_owned();
    blocking(move || {
        let folder = work.path();
        let manifest = BackupManifest {
            version: old.version,
            ..BackupManifest::of(folder, old.at).map_err(ControlError::file(folder))?
        };
        // The keys in the backup are those that signed it, so the same public keys verify it.
        let note = signing_keys::sign_in_directory(folder, &manifest.text())?;
        let file = folder.join("archive");
        archive::pack(folder, &manifest, &note, &file).map_err(ControlError::file(&file))?;
        install_archive(&file, &directory, &backup)?;
        Ok(ids)
    })
    .await
}
