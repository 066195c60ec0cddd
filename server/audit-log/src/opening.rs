//! Opens the log's file, or its tables in PostgreSQL. Both return the writer's own connection, if it has one,
//! and the readers.

use std::{path::Path, sync::Arc};

use quorate_database::{Connection, Pool, SharedDatabase, sqlite};

use crate::{
    SCHEMA, error::Trouble, keys::KeyFile, shared::Shared, witness::Witness, writer,
    writer::Signing,
};

type Opened = (Option<Connection>, Pool);

pub(crate) async fn open_file(
    file: &Path,
    keys: &KeyFile,
    signing: Signing,
    shared: &Arc<Shared>,
) -> sqlx::Result<Opened> {
    // The log's file is created before its first key, also by another process.
    let has_key = keys.read().is_ok_and(|keys| !keys.is_empty());
    let is_missing = match std::fs::metadata(file) {
        Ok(found) => found.len() == 0,
        Err(error) => error.kind() == std::io::ErrorKind::NotFound,
    };
    if has_key && is_missing {
        shared.report_tampering(&Trouble::LogMissing, None);
    }

    let write = writer::open_first(file, signing, shared).await?;
    let current = Arc::clone(shared);
    let read = sqlite::readers(file, move |age| current.is_current(age)).await?;
    Ok((Some(write), read))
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
