//! What a server does when it starts with data of an earlier version. It holds the lock, so no other one uses
//! the data meanwhile.

use std::{error::Error as _, fs, io, path::Path};

use quorate_database::{Lease, Postgres, replace_file};

use super::{WorkFolder, create_archive, install_archive};
use crate::{
    ControlError, Result,
    base::{data_version::UPGRADE_BACKUP, database::postgres_of, schema::SCHEMA},
};

/// Exists from the backup until any version has opened both of SQLite's files. Meanwhile, only one of them may be
/// converted, and the earlier version could not restore a new backup.
const UNFINISHED_FILE: &str = "upgrade-unfinished";

/// Converts PostgreSQL. With SQLite, saves a backup: each file is then converted when it is opened.
pub(crate) async fn begin(directory: &Path, lease: Option<&Lease>) -> Result<()> {
    if let Some(postgres) = postgres_of(directory)? {
        tracing::warn!(
            "converting the data of an earlier version. To go back, you need your own backup of the database"
        );
        let converted = convert_postgres(&postgres, lease).await;
        return converted.map_err(ControlError::store("converting the data"));
    }
    let backup = directory.join(UPGRADE_BACKUP);
    let unfinished = directory.join(UNFINISHED_FILE);
    if !(unfinished.exists() && backup.exists()) {
        save_backup(directory, &backup)
            .await
            .map_err(without_backup)?;
        replace_file(&unfinished, io::empty()).map_err(ControlError::file(&unfinished))?;
    }
    tracing::warn!(
        "converting the data of an earlier version. To go back, install that version, stop Quorate, and run `quorate restore {}`",
        backup.display()
    );
    Ok(())
}

/// Call this once the store and the audit log are open: the data may now change, so the next upgrade needs a new backup.
pub(crate) fn end(directory: &Path) -> Result<()> {
    let unfinished = directory.join(UNFINISHED_FILE);
    if unfinished.exists() {
        fs::remove_file(&unfinished).map_err(ControlError::file(&unfinished))?;
    }
    Ok(())
}

/// Replaces `backup` atomically and durably.
async fn save_backup(directory: &Path, backup: &Path) -> Result<()> {
    let work = WorkFolder::acquire(directory).await?;
    let (archive, _digest) = create_archive(directory, &work, quorate_clock::now()).await?;
    install_archive(&archive, directory, backup)
}

fn without_backup(error: ControlError) -> ControlError {
    let cause = error.source().map(|source| format!(": {source}"));
    ControlError::invalid(
        format!(
            "cannot back up the data of the earlier version: {error}{}",
            cause.unwrap_or_default()
        ),
        "Nothing was converted. Fix the cause and start Quorate again, or install the earlier version.",
    )
}

/// Both schemas in one transaction. It has a connection of its own, because that of the lock must stay free for
/// renewals, and ends every statement after a few seconds.
async fn convert_postgres(postgres: &Postgres, lease: Option<&Lease>) -> sqlx::Result<()> {
    let mut connection = postgres.connect().await?;
    let mut transaction = connection.begin().await?;
    // From here on, a successor has to wait for this transaction, and then sees its result.
    if !lease.is_some_and(Lease::is_valid) {
        return Err(io::Error::other("this instance has lost its lock").into());
    }
    SCHEMA.migrate_in(&mut transaction).await?;
    quorate_audit_log::SCHEMA
        .migrate_in(&mut transaction)
        .await?;
    transaction.commit().await?;
    connection.close().await
}
