//! SQLite and PostgreSQL as Quorate uses them: durable writes, one writer at a time, separate readers and
//! numbered migrations. Each crate owns its tables, and writes its SQL once, as SQLite reads it.
//! `dialect.rs` lists what may be used beyond the standard.
//!
//! sqlx's own `Any` driver does not serve: it neither translates placeholders nor reads SQLite's booleans,
//! and its connections cannot be tied to a lock.

mod connection;
mod dialect;
mod document;
mod files;
mod links;
mod pool;
mod postgres;
mod query;
mod reserve;
mod schema;
pub mod sqlite;
mod state_files;
mod value;

pub use connection::{Connection, Transaction};
pub use document::Document;
pub use files::{free_bytes, make_group_readable, private_directory, private_file, replace_file};
pub use links::{FileAccess, open_without_foreign_links};
pub use pool::{Pool, SharedDatabase};
pub use postgres::{
    Postgres,
    import::import,
    inspection::PostgresFacts,
    lease::{Candidate, Lease, LeaseState},
};
pub use query::{Executor, Query, QueryBuilder, query, query_as, query_scalar};
pub use reserve::Reserve;
pub use schema::{Guard, Migration, Schema, SchemaState, postgres_tables_matching};
pub use state_files::StateFiles;
pub use value::{FromRow, FromValue, SqlRow, TextList, ToValue, Value};

/// The version of Quorate, which each applied migration records.
pub const PROGRAM_VERSION: &str = env!("CARGO_PKG_VERSION");

/// Another process (a command next to the running server) may hold the write lock for a short time.
pub const BUSY_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(5);

/// Writes and removes a row as large as a page: fails if the disk or the file is full.
///
/// # Errors
/// An error of the database.
pub async fn probe(connection: &mut Connection) -> sqlx::Result<()> {
    let mut transaction = connection.begin().await?;
    let insert = query("INSERT INTO probe (filling) VALUES (?)").bind(vec![0_u8; 4096]);
    insert.execute(&mut *transaction).await?;
    let delete = query("DELETE FROM probe");
    delete.execute(&mut *transaction).await?;
    transaction.commit().await
}

/// The integers of both databases are signed.
#[must_use]
pub fn signed(value: u64) -> i64 {
    i64::try_from(value).unwrap_or(i64::MAX)
}

/// See [`signed`].
#[must_use]
pub fn unsigned(value: i64) -> u64 {
    u64::try_from(value).unwrap_or(0)
}

/// Stored data that this program must not use.
#[derive(Clone, Debug, thiserror::Error)]
pub enum IncompatibleData {
    #[error(
        "a newer version of Quorate saved this data ({name}, version {found}). This one reads up to version {known}"
    )]
    NewerDocument {
        name: &'static str,
        found: u64,
        known: u64,
    },
    #[error(
        "a newer version of Quorate ({program}) has converted this data ({name}, version {found}). This one ({}) reads up to version {known}",
        PROGRAM_VERSION
    )]
    NewerSchema {
        name: &'static str,
        found: u64,
        known: u64,
        program: String,
    },
    /// A migration was edited after it had been applied.
    #[error(
        "a development build of Quorate created this data: the tables of its {name} differ from those of this version ({})",
        PROGRAM_VERSION
    )]
    OtherSchema { name: &'static str },
}

impl IncompatibleData {
    /// `None` if `error` has another cause.
    #[must_use]
    pub fn of(error: &sqlx::Error) -> Option<&Self> {
        match error {
            sqlx::Error::Configuration(cause) => cause.downcast_ref(),
            _ => None,
        }
    }
}

impl From<IncompatibleData> for sqlx::Error {
    fn from(error: IncompatibleData) -> Self {
        Self::Configuration(Box::new(error))
    }
}

/// An error that the operator has to fix. `text` must contain no secret.
fn misconfigured(text: impl Into<String>) -> sqlx::Error {
    sqlx::Error::Configuration(text.into().into())
}

const OLD_CERTIFICATE: &str = "the server's certificate is of X.509 version 1, which Quorate cannot use. Issue it \
    again with a subjectAltName for the host, for example with `openssl x509 -req -extfile`";

/// The cause of an error as a clause, without the words that sqlx puts before it.
#[must_use]
pub fn cause(error: &sqlx::Error) -> String {
    match error {
        sqlx::Error::Configuration(cause) | sqlx::Error::Tls(cause) => cause.to_string(),
        sqlx::Error::Database(cause) => match cause.code().as_deref() {
            // A prepared statement exists twice, or not at all.
            Some("42P05" | "26000") => {
                format!("{}: connect without transaction pooling", cause.message())
            }
            _ => cause.message().to_owned(),
        },
        sqlx::Error::Io(cause) if cause.kind() == std::io::ErrorKind::UnexpectedEof => {
            "the database closed the connection".to_owned()
        }
        // Also with an `sslmode` that verifies nothing.
        sqlx::Error::Io(cause) if quorate_net::is_version_1_certificate(cause) => {
            OLD_CERTIFICATE.to_owned()
        }
        sqlx::Error::Io(cause) => cause.to_string(),
        sqlx::Error::PoolTimedOut => "no connection to the database in time".to_owned(),
        other => other.to_string(),
    }
}
