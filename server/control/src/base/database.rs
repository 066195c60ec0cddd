//! The store: `quorate.db` holds everything except the audit log. The SQL is in the `store` module
//! of each subject, and a service holds only the tables it uses.
//!
//! One connection writes, a few read. Every commit is synced to disk (`synchronous = FULL`), and
//! only the owner can access the files.
//!
//! `doing` completes the message of an error: "database error while `doing`".

use std::{
    fs::{File, OpenOptions},
    path::Path,
    sync::Arc,
};

use quorate_database::{
    BUSY_TIMEOUT, Reserve, migrate, options, private_directory, private_file, readers,
};
use quorate_domain::timestamp::Timestamp;
use serde::{Serialize, de::DeserializeOwned};
use sqlx::{
    Connection as _, Decode, Encode, FromRow, Row as _, Sqlite, SqliteConnection, SqlitePool,
    Transaction, Type,
    encode::IsNull,
    error::BoxDynError,
    query::{Query, QueryAs},
    sqlite::{
        SqliteArguments, SqliteArgumentsBuffer, SqliteConnectOptions, SqlitePoolOptions, SqliteRow,
        SqliteTypeInfo, SqliteValueRef,
    },
};

use super::schema::MIGRATIONS;
use crate::{ControlError, Result};

pub(super) const STORE_FILE: &str = "quorate.db";
const WRITE_AHEAD_FILE: &str = "quorate.db-wal";
pub(super) const LOCK_FILE: &str = "quorate.lock";
/// Small enough to be checked often.
const SIGN_IN_TABLES: [&str; 7] = [
    "accounts",
    "links",
    "sessions",
    "tokens",
    "passkeys",
    "break_glass",
    "external_users",
];
const CHECKING: &str = "checking quorate.db";
const CHECK_ALL_PAGES: &str = "PRAGMA quick_check(1)";

/// A statement with its values that returns no rows.
pub(crate) type Statement = Query<'static, Sqlite, SqliteArguments>;
/// A statement with its values that returns rows of type `T`.
type Selection<'q, T> = QueryAs<'q, Sqlite, T, SqliteArguments>;

#[derive(Clone)]
pub(crate) struct Database {
    /// A single connection.
    pub(crate) write: SqlitePool,
    pub(crate) read: SqlitePool,
    pub(crate) reserve: Arc<Reserve>,
}

impl Database {
    /// Opens the store in `directory` (creates and migrates it if needed). Makes sure before each
    /// write that there is disk space, if necessary by releasing the reserve.
    pub(crate) async fn open(directory: &Path) -> Result<Self> {
        private_directory(directory).map_err(ControlError::file(directory))?;
        let reserve = Arc::new(Reserve::of(directory));
        let before_write = Arc::clone(&reserve);
        let file = directory.join(STORE_FILE);
        private_file(&file).map_err(ControlError::file(&file))?;
        let opening = "opening quorate.db";
        let write = SqlitePoolOptions::new()
            .max_connections(1)
            // A full disk can end a transaction without the connection noticing; such a connection
            // can never start another one.
            .before_acquire(move |connection, _| {
                before_write.release_if_full();
                let sound = !connection.is_in_transaction();
                Box::pin(async move { Ok(sound) })
            })
            .connect_with(options(&file))
            .await
            .map_err(ControlError::store(opening))?;
        let mut connection = write
            .acquire()
            .await
            .map_err(ControlError::store(opening))?;
        migrate(&mut connection, MIGRATIONS)
            .await
            .map_err(ControlError::store("migrating quorate.db"))?;
        drop(connection);
        let read = readers(&file, |_| true).await;
        let read = read.map_err(ControlError::store(opening))?;
        Ok(Self {
            write,
            read,
            reserve,
        })
    }

    /// Checks that a row can be written durably.
    pub(crate) async fn probe(&self) -> Result<()> {
        let write = async {
            let mut connection = self.write.acquire().await?;
            quorate_database::probe(&mut connection).await
        };
        write
            .await
            .map_err(ControlError::store("writing a probe row"))
    }

    /// Reads the whole file.
    pub(crate) async fn check(&self) -> Result<()> {
        let connection = self.read.acquire().await;
        let mut connection = connection.map_err(ControlError::store(CHECKING))?;
        require_intact(&mut connection, CHECK_ALL_PAGES.to_owned()).await?;
        drop(connection);
        self.check_sign_in_tables().await
    }

    /// Reads the tables that sign-in needs from the disk, and compares them with their indexes.
    pub(crate) async fn check_sign_in_tables(&self) -> Result<()> {
        let connection = self.read.acquire().await;
        let mut connection = connection.map_err(ControlError::store(CHECKING))?;
        // Cached pages would hide the damage.
        sqlx::query("PRAGMA shrink_memory")
            .execute(&mut *connection)
            .await
            .map_err(ControlError::store(CHECKING))?;
        require_intact_sign_in_tables(&mut connection).await
    }

    pub(crate) async fn close(&self) {
        self.read.close().await;
        self.write.close().await;
    }

    pub(crate) async fn execute(&self, doing: &'static str, statement: Statement) -> Result<()> {
        self.changes_row(doing, statement).await.map(|_| ())
    }

    /// Executes a statement that changes at most one row. Returns whether it changed one.
    pub(crate) async fn changes_row(
        &self,
        doing: &'static str,
        statement: Statement,
    ) -> Result<bool> {
        let done = statement.execute(&self.write).await;
        done.map(|done| done.rows_affected() == 1)
            .map_err(ControlError::store(doing))
    }

    pub(crate) async fn row<T>(
        &self,
        doing: &'static str,
        selection: Selection<'_, T>,
    ) -> Result<Option<T>>
    where
        T: for<'r> FromRow<'r, SqliteRow> + Send + Unpin,
    {
        let row = selection.fetch_optional(&self.read).await;
        row.map_err(ControlError::store(doing))
    }

    pub(crate) async fn rows<T>(
        &self,
        doing: &'static str,
        selection: Selection<'_, T>,
    ) -> Result<Vec<T>>
    where
        T: for<'r> FromRow<'r, SqliteRow> + Send + Unpin,
    {
        let rows = selection.fetch_all(&self.read).await;
        rows.map_err(ControlError::store(doing))
    }

    /// Rows of a single column that contains JSON.
    pub(crate) async fn documents<T>(
        &self,
        doing: &'static str,
        selection: Selection<'_, (Json<T>,)>,
    ) -> Result<Vec<T>>
    where
        T: DeserializeOwned + Send + Unpin,
    {
        let rows = self.rows(doing, selection).await?;
        Ok(rows.into_iter().map(|(Json(document),)| document).collect())
    }

    /// Begins a transaction that can write.
    pub(crate) async fn begin(&self) -> sqlx::Result<Transaction<'static, Sqlite>> {
        self.write.begin_with("BEGIN IMMEDIATE").await
    }
}

/// Runs one of SQLite's integrity checks.
async fn require_intact(connection: &mut SqliteConnection, check: String) -> Result<()> {
    let found = sqlx::query_scalar::<_, String>(sqlx::AssertSqlSafe(check))
        .fetch_one(connection)
        .await
        .map_err(ControlError::store(CHECKING))?;
    if found == "ok" {
        return Ok(());
    }
    let found = found.lines().last().unwrap_or_default().to_owned();
    Err(ControlError::StoreDamaged { found })
}

/// Also compares the tables with their indexes, which the check of all pages does not.
async fn require_intact_sign_in_tables(connection: &mut SqliteConnection) -> Result<()> {
    for table in SIGN_IN_TABLES {
        require_intact(connection, format!("PRAGMA integrity_check({table})")).await?;
    }
    Ok(())
}

/// A connection for a short read that neither creates nor migrates the store; `None` if there is none.
pub(crate) async fn read_only_connection(directory: &Path) -> Result<Option<SqliteConnection>> {
    let exists = |file: &Path| file.try_exists().map_err(ControlError::file(file));
    let file = directory.join(STORE_FILE);
    if !exists(&file)? {
        return Ok(None);
    }
    // Without a write-ahead file, no process has the store open. Even a reader would create that file
    // and leave it behind, unless it treats the store as immutable.
    let is_closed = !exists(&directory.join(WRITE_AHEAD_FILE))?;
    let options = SqliteConnectOptions::new()
        .filename(&file)
        .read_only(true)
        .immutable(is_closed)
        .busy_timeout(BUSY_TIMEOUT);
    let connection = SqliteConnection::connect_with(&options).await;
    let mut connection = connection.map_err(ControlError::store("opening quorate.db"))?;
    require_intact(&mut connection, CHECK_ALL_PAGES.to_owned()).await?;
    require_intact_sign_in_tables(&mut connection).await?;
    Ok(Some(connection))
}

/// Locks the directory while the server runs: two servers in one directory would apply changes
/// twice.
pub(crate) fn lock(directory: &Path) -> Result<File> {
    private_directory(directory).map_err(ControlError::file(directory))?;
    let path = directory.join(LOCK_FILE);
    private_file(&path).map_err(ControlError::file(&path))?;
    let file = OpenOptions::new()
        .write(true)
        .open(&path)
        .map_err(ControlError::file(&path))?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(std::fs::TryLockError::WouldBlock) => Err(ControlError::AlreadyRunning {
            path: directory.display().to_string(),
        }),
        Err(std::fs::TryLockError::Error(source)) => Err(ControlError::file(&path)(source)),
    }
}

/// Whether a server runs in this data directory.
///
/// # Errors
/// If its lock cannot be read.
pub fn is_running(directory: &Path) -> std::io::Result<bool> {
    match File::open(directory.join(LOCK_FILE)).map(|file| file.try_lock_shared()) {
        Ok(Ok(())) => Ok(false),
        Ok(Err(std::fs::TryLockError::WouldBlock)) => Ok(true),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(false),
        Ok(Err(std::fs::TryLockError::Error(error))) | Err(error) => Err(error),
    }
}

/// A value that is stored as JSON. sqlx has the same type, but its feature `json` adds the drivers of
/// other databases to `Cargo.lock`.
pub(crate) struct Json<T>(pub(crate) T);

impl<T> Type<Sqlite> for Json<T> {
    fn type_info() -> SqliteTypeInfo {
        <str as Type<Sqlite>>::type_info()
    }
}

impl<T: Serialize> Encode<'_, Sqlite> for Json<T> {
    fn encode_by_ref(&self, buffer: &mut SqliteArgumentsBuffer) -> Result<IsNull, BoxDynError> {
        Encode::<Sqlite>::encode(serde_json::to_string(&self.0)?, buffer)
    }
}

impl<T: DeserializeOwned> Decode<'_, Sqlite> for Json<T> {
    fn decode(value: SqliteValueRef<'_>) -> Result<Self, BoxDynError> {
        let text = <&str as Decode<Sqlite>>::decode(value)?;
        Ok(Self(serde_json::from_str(text)?))
    }
}

/// Reads a column with a time in milliseconds since 1970.
pub(crate) fn time(row: &SqliteRow, column: &str) -> sqlx::Result<Timestamp> {
    row.try_get(column).map(Timestamp::from_unix_ms)
}

/// Like [`time`], for a column that can be NULL.
pub(crate) fn optional_time(row: &SqliteRow, column: &str) -> sqlx::Result<Option<Timestamp>> {
    let time: Option<i64> = row.try_get(column)?;
    Ok(time.map(Timestamp::from_unix_ms))
}

/// Reads a column with JSON.
pub(crate) fn json<T>(row: &SqliteRow, column: &str) -> sqlx::Result<T>
where
    T: DeserializeOwned,
{
    row.try_get(column).map(|Json(value)| value)
}

/// Like [`json`], for a column that can be NULL.
pub(crate) fn optional_json<T>(row: &SqliteRow, column: &str) -> sqlx::Result<Option<T>>
where
    T: DeserializeOwned,
{
    let value: Option<Json<T>> = row.try_get(column)?;
    Ok(value.map(|Json(value)| value))
}
