//! The store holds everything except the audit log, in `quorate.db` or in PostgreSQL. The SQL is in the
//! `store` module of each subject, and a service holds only the tables it uses.
//!
//! One connection writes, a few read. Every commit is synced to disk, and only the owner can access the files.
//!
//! `doing` completes the message of an error: "database error while `doing`".

use std::{
    fs::{File, OpenOptions},
    path::Path,
    sync::Arc,
};

use quorate_database::{
    Connection, Document, FromValue, Lease, Pool, Postgres, Query, Reserve, SharedDatabase, SqlRow,
    ToValue, Transaction, Value, private_directory, private_file, query_scalar, sqlite,
};
use quorate_model::Timestamp;
use sqlx::error::BoxDynError;

use super::schema::SCHEMA;
use crate::{ControlError, Result};

pub(crate) const STORE_FILE: &str = "quorate.db";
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
pub(crate) const CONNECTING: &str = "connecting to PostgreSQL";
const OPENING: &str = "opening quorate.db";
const CHECKING: &str = "checking quorate.db";
const CHECK_ALL_PAGES: &str = "PRAGMA quick_check(1)";

#[derive(Clone)]
pub(crate) struct Database {
    /// A single connection.
    pub(crate) write: Pool,
    pub(crate) read: Pool,
    /// `None` with SQLite.
    pub(crate) shared: Option<Arc<SharedDatabase>>,
    pub(crate) reserve: Arc<Reserve>,
}

impl Database {
    /// Opens the store of the installation in `directory` (creates and migrates it if needed). A server with
    /// PostgreSQL has a `lease`. Check the [`DataVersion`](super::data_version::DataVersion) first.
    pub(crate) async fn open(directory: &Path, lease: Option<Lease>) -> Result<Self> {
        private_directory(directory).map_err(ControlError::file(directory))?;
        let reserve = Arc::new(Reserve::of(directory));
        let (write, read, shared) = match postgres_of(directory)? {
            Some(postgres) => {
                let shared = SharedDatabase::open(&postgres, lease).await;
                let shared = shared.map_err(ControlError::store(CONNECTING))?;
                migrate(&shared.write, "migrating the database").await?;
                (
                    shared.write.clone(),
                    shared.read.clone(),
                    Some(Arc::new(shared)),
                )
            }
            None => {
                let file = directory.join(STORE_FILE);
                private_file(&file).map_err(ControlError::file(&file))?;
                let write = sqlite::writer(&file, Arc::clone(&reserve)).await;
                let write = write.map_err(ControlError::store(OPENING))?;
                migrate(&write, "migrating quorate.db").await?;
                let read = sqlite::readers(&file, |_| true).await;
                (write, read.map_err(ControlError::store(OPENING))?, None)
            }
        };
        Ok(Self {
            write,
            read,
            shared,
            reserve,
        })
    }

    /// The lock in PostgreSQL, if this is a server that uses it.
    pub(crate) fn lease(&self) -> Option<&Lease> {
        self.shared.as_ref()?.lease.as_ref()
    }

    /// Call it after a failed write. If PostgreSQL was lost, waits until it is back and returns true: the server
    /// then has a moment to save what it has.
    pub(crate) async fn wait_out_loss(&self) -> bool {
        match self.lease() {
            Some(lease) if lease.renew().await.is_err() => {
                lease.ended().await;
                true
            }
            _ => false,
        }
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
        if self.shared.is_some() {
            return Ok(());
        }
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
        let shrunk = connection.script("PRAGMA shrink_memory").await;
        shrunk.map_err(ControlError::store(CHECKING))?;
        require_intact_sign_in_tables(&mut connection).await
    }

    pub(crate) async fn close(&self) {
        self.read.close().await;
        self.write.close().await;
    }

    pub(crate) async fn execute(&self, doing: &'static str, statement: Query) -> Result<()> {
        self.changes_row(doing, statement).await.map(|_| ())
    }

    /// Executes a statement that changes at most one row. Returns whether it changed one.
    pub(crate) async fn changes_row(&self, doing: &'static str, statement: Query) -> Result<bool> {
        let done = statement.execute(&self.write).await;
        done.map(|done| done == 1)
            .map_err(ControlError::store(doing))
    }

    pub(crate) async fn row<T: Send>(
        &self,
        doing: &'static str,
        selection: Query<T>,
    ) -> Result<Option<T>> {
        let row = selection.fetch_optional(&self.read).await;
        row.map_err(ControlError::store(doing))
    }

    pub(crate) async fn rows<T: Send>(
        &self,
        doing: &'static str,
        selection: Query<T>,
    ) -> Result<Vec<T>> {
        let rows = selection.fetch_all(&self.read).await;
        rows.map_err(ControlError::store(doing))
    }

    /// Rows of a single column that contains JSON.
    pub(crate) async fn documents<T>(
        &self,
        doing: &'static str,
        selection: Query<(Json<T>,)>,
    ) -> Result<Vec<T>>
    where
        T: Document<Self> + Send,
    {
        let rows = self.rows(doing, selection).await?;
        Ok(rows.into_iter().map(|(Json(document),)| document).collect())
    }

    /// Begins a transaction that can write.
    pub(crate) async fn begin(&self) -> sqlx::Result<Transaction<'static>> {
        self.write.begin().await
    }
}

/// `None` if the installation in `directory` uses SQLite.
pub(crate) fn postgres_of(directory: &Path) -> Result<Option<Postgres>> {
    Postgres::of(directory).map_err(ControlError::store("finding the database"))
}

async fn migrate(write: &Pool, doing: &'static str) -> Result<()> {
    let migrated = async { SCHEMA.migrate(&mut write.acquire().await?).await };
    migrated.await.map_err(ControlError::store(doing))
}

/// Runs one of SQLite's integrity checks.
async fn require_intact(connection: &mut Connection, check: String) -> Result<()> {
    let found = query_scalar::<String>(sqlx::AssertSqlSafe(check))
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
async fn require_intact_sign_in_tables(connection: &mut Connection) -> Result<()> {
    for table in SIGN_IN_TABLES {
        require_intact(connection, format!("PRAGMA integrity_check({table})")).await?;
    }
    Ok(())
}

/// A connection for a short read that neither creates nor migrates the store; `None` if there is none.
pub(crate) async fn read_only_connection(directory: &Path) -> Result<Option<Connection>> {
    if let Some(postgres) = postgres_of(directory)? {
        let connect = async {
            let mut connection = postgres.connect().await?;
            let has_tables = SCHEMA.state(&mut connection).await?.has_tables;
            Ok(has_tables.then_some(connection))
        };
        return connect.await.map_err(ControlError::store(CONNECTING));
    }
    let file = directory.join(STORE_FILE);
    if !file.try_exists().map_err(ControlError::file(&file))? {
        return Ok(None);
    }
    let connection = sqlite::connect(&sqlite::without_traces(&file)).await;
    let mut connection = connection.map_err(ControlError::store(OPENING))?;
    require_intact(&mut connection, CHECK_ALL_PAGES.to_owned()).await?;
    // Refuses a newer schema, whose tables the next check could take for damaged.
    SCHEMA
        .state(&mut connection)
        .await
        .map_err(ControlError::store(OPENING))?;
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

/// Reads a column with a time in milliseconds since 1970.
pub(crate) fn time(row: &SqlRow, column: &str) -> sqlx::Result<Timestamp> {
    row.get(column).map(Timestamp::from_unix_ms)
}

/// Like [`time`], for a column that can be NULL.
pub(crate) fn optional_time(row: &SqlRow, column: &str) -> sqlx::Result<Option<Timestamp>> {
    let time: Option<i64> = row.get(column)?;
    Ok(time.map(Timestamp::from_unix_ms))
}

/// The value of a column with JSON. `documents.rs` lists the types that can be stored.
pub(crate) struct Json<T>(pub(crate) T);

impl<T: Document<Database>> ToValue for Json<&T> {
    const NULL: Value = Value::Text(None);

    fn to_value(&self) -> Result<Value, BoxDynError> {
        Ok(Value::Text(Some(self.0.encode()?)))
    }
}

impl<T: Document<Database>> FromValue for Json<T> {
    fn from_value(value: &Value) -> Result<Self, BoxDynError> {
        match value {
            Value::Text(Some(text)) => Ok(Self(T::decode(text)?)),
            _ => Err("expected a JSON text".into()),
        }
    }
}

/// Reads a column with JSON.
pub(crate) fn json<T>(row: &SqlRow, column: &str) -> sqlx::Result<T>
where
    T: Document<Database>,
{
    row.get(column).map(|Json(value)| value)
}

/// Like [`json`], for a column that can be NULL.
pub(crate) fn optional_json<T>(row: &SqlRow, column: &str) -> sqlx::Result<Option<T>>
where
    T: Document<Database>,
{
    let value: Option<Json<T>> = row.get(column)?;
    Ok(value.map(|Json(value)| value))
}
