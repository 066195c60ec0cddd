//! SQLite: files that are written durably, and that only their owner can access.

use std::{path::Path, sync::Arc, time::Duration};

use sqlx::{
    ConnectOptions as _,
    sqlite::{
        SqliteConnectOptions, SqliteError, SqliteJournalMode, SqlitePoolOptions, SqliteSynchronous,
    },
};

use crate::{BUSY_TIMEOUT, Connection, Pool, Reserve, connection::Link, pool::PoolSource};

const READERS: u32 = 4;

/// Options of a connection that writes durably; creates the file if needed.
#[must_use]
pub fn options(file: &Path) -> SqliteConnectOptions {
    SqliteConnectOptions::new()
        .filename(file)
        .create_if_missing(true)
        .journal_mode(SqliteJournalMode::Wal)
        .synchronous(SqliteSynchronous::Full)
        .foreign_keys(true)
        .busy_timeout(BUSY_TIMEOUT)
}

/// Options of a connection that only reads.
#[must_use]
pub fn read_only(file: &Path) -> SqliteConnectOptions {
    SqliteConnectOptions::new()
        .filename(file)
        .read_only(true)
        .busy_timeout(BUSY_TIMEOUT)
}

/// Like [`read_only`], for a short read that leaves no file behind, and works in a read-only directory.
#[must_use]
pub fn without_traces(file: &Path) -> SqliteConnectOptions {
    let mut write_ahead = file.as_os_str().to_owned();
    write_ahead.push("-wal");
    // Without that file, no process has the database open. Even a reader would create it, unless it treats
    // the database as immutable.
    read_only(file).immutable(!Path::new(&write_ahead).exists())
}

/// # Errors
/// An error of the database.
pub async fn connect(options: &SqliteConnectOptions) -> sqlx::Result<Connection> {
    Ok(Connection::new(Link::Sqlite(options.connect().await?)))
}

/// One connection that writes. Before each write, it releases `reserve` if the disk is full, and holds space
/// for later writes.
///
/// # Errors
/// An error of the database.
pub async fn writer(file: &Path, reserve: Arc<Reserve>) -> sqlx::Result<Pool> {
    let one = SqlitePoolOptions::new().max_connections(1);
    let database = file.to_owned();
    let one = one.before_acquire(move |_, _| {
        reserve.release_if_full();
        Reserve::hold_for(&database);
        Box::pin(async { Ok(true) })
    });
    pool(one, options(file)).await
}

/// Read-only connections. A connection is reopened when `is_current` reports that its file has been
/// replaced since it was opened.
///
/// # Errors
/// An error of the database.
pub async fn readers(
    file: &Path,
    is_current: impl Fn(Duration) -> bool + Send + Sync + 'static,
) -> sqlx::Result<Pool> {
    let some = SqlitePoolOptions::new().max_connections(READERS);
    let some = some.before_acquire(move |_, connection| {
        let current = is_current(connection.age);
        Box::pin(async move { Ok(current) })
    });
    pool(some, read_only(file)).await
}

async fn pool(pool: SqlitePoolOptions, options: SqliteConnectOptions) -> sqlx::Result<Pool> {
    // The last connection that closes deletes the WAL and its index. On a full disk, they could not return.
    let pool = pool.idle_timeout(None).max_lifetime(None);
    Ok(Pool::new(PoolSource::Sqlite(
        pool.connect_with(options).await?,
    )))
}

/// SQLite's primary result code; `None` for other errors.
#[must_use]
pub fn result_code(error: &sqlx::Error) -> Option<u32> {
    let error = error.as_database_error()?;
    error.try_downcast_ref::<SqliteError>()?;
    error.code()?.parse::<u32>().ok().map(|code| code & 0xff)
}

/// Whether SQLite has found that the file is damaged or not a database.
#[must_use]
pub fn is_damage(error: &sqlx::Error) -> bool {
    const CORRUPT: u32 = 11;
    const NOT_A_DATABASE: u32 = 26;
    matches!(result_code(error), Some(CORRUPT | NOT_A_DATABASE))
}
