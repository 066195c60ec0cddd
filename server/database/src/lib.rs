//! SQLite as Quorate uses it: durable writes, separate readers, numbered migrations, and files that
//! only their owner can access. Each crate owns its tables.

use std::{path::Path, time::Duration};

use sqlx::{
    Connection as _, SqliteConnection, SqlitePool,
    sqlite::{SqliteConnectOptions, SqliteJournalMode, SqlitePoolOptions, SqliteSynchronous},
};

mod disk;
mod files;
mod links;
mod reserve;

pub use disk::free_bytes;
pub use files::{make_group_readable, private_directory, private_file, replace_file};
pub use links::{FileAccess, open_without_foreign_links};
pub use reserve::Reserve;

/// Another process (a command next to the running server) may hold the write lock for a short time.
pub const BUSY_TIMEOUT: Duration = Duration::from_secs(5);
const READERS: u32 = 4;

/// Migrates the file to the current version in one transaction. SQLite's `user_version` is the number
/// of migrations that the file has.
///
/// # Errors
/// `Configuration` for a file of a newer version, or an error of the database.
pub async fn migrate(
    connection: &mut SqliteConnection,
    migrations: &'static [&'static str],
) -> sqlx::Result<()> {
    let mut transaction = connection.begin_with("BEGIN IMMEDIATE").await?;
    let done: i64 = sqlx::query_scalar("PRAGMA user_version")
        .fetch_one(&mut *transaction)
        .await?;
    let done = usize::try_from(done).unwrap_or(usize::MAX);
    if done > migrations.len() {
        return Err(sqlx::Error::Configuration(
            "the file was created by a newer version of Quorate".into(),
        ));
    }
    for (number, migration) in migrations.iter().enumerate().skip(done) {
        sqlx::raw_sql(*migration).execute(&mut *transaction).await?;
        let stamp = format!("PRAGMA user_version = {}", number + 1);
        sqlx::raw_sql(sqlx::AssertSqlSafe(stamp))
            .execute(&mut *transaction)
            .await?;
    }
    transaction.commit().await
}

/// Writes and removes a row as large as a page: fails if the disk or the file is full.
///
/// # Errors
/// An error of the database.
pub async fn probe(connection: &mut SqliteConnection) -> sqlx::Result<()> {
    let mut transaction = connection.begin_with("BEGIN IMMEDIATE").await?;
    sqlx::query("INSERT OR REPLACE INTO probe (id, filling) VALUES (1, zeroblob(4096))")
        .execute(&mut *transaction)
        .await?;
    sqlx::query("DELETE FROM probe")
        .execute(&mut *transaction)
        .await?;
    transaction.commit().await
}

/// Whether SQLite has found that the file is damaged or not a database.
#[must_use]
pub fn is_damage(error: &sqlx::Error) -> bool {
    const CORRUPT: u32 = 11;
    const NOT_A_DATABASE: u32 = 26;
    let code = error.as_database_error().and_then(|error| error.code());
    let code = code.and_then(|code| code.parse::<u32>().ok());
    code.is_some_and(|code| matches!(code & 0xff, CORRUPT | NOT_A_DATABASE))
}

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

/// Read-only connections. A connection is reopened when `is_current` reports that its file has been
/// replaced since it was opened.
///
/// # Errors
/// An error of the database.
pub async fn readers(
    file: &Path,
    is_current: impl Fn(Duration) -> bool + Send + Sync + 'static,
) -> sqlx::Result<SqlitePool> {
    SqlitePoolOptions::new()
        .max_connections(READERS)
        .before_acquire(move |_, connection| {
            let current = is_current(connection.age);
            Box::pin(async move { Ok(current) })
        })
        .connect_with(
            SqliteConnectOptions::new()
                .filename(file)
                .read_only(true)
                .busy_timeout(BUSY_TIMEOUT),
        )
        .await
}

/// Parses stored JSON; an invalid document is a decoding error of the store.
///
/// # Errors
/// `Decode`.
pub fn from_json<T: serde::de::DeserializeOwned>(text: &str) -> sqlx::Result<T> {
    serde_json::from_str(text).map_err(|error| sqlx::Error::Decode(Box::new(error)))
}

/// Formats a value as JSON for the store.
///
/// # Errors
/// `Encode`.
pub fn to_json<T: serde::Serialize>(value: &T) -> sqlx::Result<String> {
    serde_json::to_string(value).map_err(|error| sqlx::Error::Encode(Box::new(error)))
}

/// SQLite's integers are signed.
#[must_use]
pub fn signed(value: u64) -> i64 {
    i64::try_from(value).unwrap_or(i64::MAX)
}

/// See [`signed`].
#[must_use]
pub fn unsigned(value: i64) -> u64 {
    u64::try_from(value).unwrap_or(0)
}
