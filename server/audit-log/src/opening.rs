//! Opens the log's file, or its tables in PostgreSQL. Both return the writer's own connection, if it has one,
//! and the readers.

use std::{path::Path, sync::Arc};

use quorate_database::{Connection, Pool, SharedDatabase, sqlite};

use crate::{
    AUDIT_FILE, LogError, SCHEMA,
    error::{Trouble, is_damage},
    keys::KeyFile,
    shared::Shared,
    witness::{Witness, check_signing_key},
    writer,
    writer::Signing,
};

type Opened = (Option<Connection>, Pool);

pub(crate) async fn open_file(
    file: &Path,
    keys: &KeyFile,
    signing: Signing,
    shared: &Arc<Shared>,
) -> sqlx::Result<Opened> {
    if is_lost(file, keys) {
        shared.report_tampering(&Trouble::LogMissing, None);
    }

    let write = writer::open_first(file, signing, shared).await?;
    let current = Arc::clone(shared);
    let read = sqlite::readers(file, move |age| current.is_current(age)).await?;
    Ok((Some(write), read))
}

/// The log's file is created before its first key, also by another process.
fn is_lost(file: &Path, keys: &KeyFile) -> bool {
    let has_key = keys.read().is_ok_and(|keys| !keys.is_empty());
    let is_missing = match std::fs::metadata(file) {
        Ok(found) => found.len() == 0,
        Err(error) => error.kind() == std::io::ErrorKind::NotFound,
    };
    has_key && is_missing
}

/// With SQLite: checks that the end of the log in `directory` is readable, and that its key is there. It verifies
/// no entries, and changes nothing.
///
/// # Errors
/// `Invalid` if the log or its key is missing or damaged, `Read`.
pub async fn check_audit_files(directory: &Path) -> Result<(), LogError> {
    let file = directory.join(AUDIT_FILE);
    let lost = |trouble: Trouble| {
        LogError::invalid(
            trouble.to_string(),
            "Stop Quorate, and restore a backup with `quorate restore FILE`. Without a backup, restart Quorate and run `quorate audit acknowledge --reason TEXT`: that starts a new log.",
        )
    };
    if is_lost(&file, &KeyFile::of(directory)) {
        return Err(lost(Trouble::LogMissing));
    }
    let check = async {
        let mut connection = sqlite::connect(&sqlite::without_traces(&file)).await?;
        let checked = check_signing_key(directory, &mut connection).await;
        let _closed_anyway = connection.close().await;
        checked
    };
    match check.await {
        Err(LogError::Read { source }) if is_damage(&source) => Err(lost(Trouble::Damaged)),
        checked => checked,
    }
}

/// A key without a log is no sign of tampering here: the instances get it before the first one starts.
pub(crate) async fn open_in_postgres(
    directory: &Path,
    database: &SharedDatabase,
    shared: &Shared,
) -> sqlx::Result<Opened> {
    let mut connection = database.write.acquire().await?;
    SCHEMA.migrate(&mut connection).await?;
    Witness::of(directory)
        .report_restore(&mut connection, &shared.latch, shared.now())
        .await?;
    Ok((None, database.read_log.clone()))
}
