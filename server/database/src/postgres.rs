//! PostgreSQL: which installation uses it, and connections to it.

use std::{
    io,
    os::unix::ffi::{OsStrExt as _, OsStringExt as _},
    path::{Path, PathBuf},
    time::Duration,
};

use futures::{TryStreamExt as _, future::BoxFuture};
use sqlx::{
    AssertSqlSafe, Column as _, ConnectOptions as _, Either, Executor as _, PgConnection, PgPool,
    Row as _, TypeInfo as _,
    postgres::{PgConnectOptions, PgPoolOptions, PgRow},
};
use url::Url;

use crate::{
    Connection, Lease, Pool, Row, Value,
    connection::Link,
    misconfigured,
    pool::Source,
    query::{RowSink, Statement},
    query_as, replace_file,
};

pub(crate) mod dialect;
pub(crate) mod import;
pub(crate) mod inspection;
pub(crate) mod lease;
mod tunnel;

use tunnel::Tunnel;

/// In the data directory. It has the path of the file with the URL, so that commands find the database.
const POINTER_FILE: &str = "postgresql";
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// In each of the two pools.
const READERS: u32 = 4;
/// After five runs of a statement, PostgreSQL may keep one plan for all values, which reads the whole audit log
/// for a rare one.
const POOL_SETTINGS: &str = "SET plan_cache_mode = force_custom_plan";
/// The first version with `idle_session_timeout`.
const MIN_VERSION: i64 = 14;
/// sqlx would ignore others, and log their values.
const URL_PARAMETERS: [&str; 11] = [
    "application_name",
    "dbname",
    "host",
    "options",
    "password",
    "port",
    "sslcert",
    "sslkey",
    "sslmode",
    "sslrootcert",
    "user",
];

/// One process writes at a time, as with SQLite. One that freezes meanwhile loses its connection, and a
/// commit waits for the disk whatever the server's default is.
pub(crate) const BEGIN_WRITING: &str = "BEGIN ISOLATION LEVEL READ COMMITTED;
    SET LOCAL lock_timeout = '8s';
    SET LOCAL idle_in_transaction_session_timeout = '6s';
    SELECT set_config('synchronous_commit', 'on', TRUE) WHERE current_setting('synchronous_commit') = 'off';
    SELECT pg_advisory_xact_lock(1903521650, 2)";

/// A PostgreSQL database. Its URL is a secret, and is read from the file for each new connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Postgres {
    url_file: PathBuf,
}

impl Postgres {
    #[must_use]
    pub fn new(url_file: &Path) -> Self {
        let url_file = std::path::absolute(url_file).unwrap_or_else(|_| url_file.to_owned());
        Self { url_file }
    }

    /// The database of the installation in `directory`; `None` if it uses SQLite.
    ///
    /// # Errors
    /// `Configuration` if the directory cannot be read.
    pub fn of(directory: &Path) -> sqlx::Result<Option<Self>> {
        let pointer = Self::pointer(directory);
        match std::fs::read(&pointer) {
            Ok(path) => {
                let url_file = std::ffi::OsString::from_vec(path.trim_ascii_end().to_vec()).into();
                Ok(Some(Self { url_file }))
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(misconfigured(format!(
                "cannot read {}: {error}",
                pointer.display()
            ))),
        }
    }

    /// The file that marks `directory` as that of an installation with PostgreSQL.
    #[must_use]
    pub fn pointer(directory: &Path) -> PathBuf {
        directory.join(POINTER_FILE)
    }

    /// Makes this the database of the installation in `directory`.
    ///
    /// # Errors
    /// An error of the file system.
    pub fn attach(&self, directory: &Path) -> io::Result<()> {
        if Self::of(directory).is_ok_and(|known| known.as_ref() == Some(self)) {
            return Ok(());
        }
        let line = [self.url_file.as_os_str().as_bytes(), b"\n"].concat();
        replace_file(&Self::pointer(directory), line.as_slice())
    }

    /// Checks the file with the URL, without connecting.
    ///
    /// # Errors
    /// What is wrong with it.
    pub fn check_url(&self) -> Result<(), String> {
        self.read_url()
            .map(|_| ())
            .map_err(|error| crate::cause(&error))
    }

    pub(crate) fn options(&self) -> sqlx::Result<PgConnectOptions> {
        match self.read_url()? {
            (options, Some(tunnel)) => Ok(tunnel.redirect(options)?),
            (options, None) => Ok(options),
        }
    }

    /// No error quotes the URL.
    fn read_url(&self) -> sqlx::Result<(PgConnectOptions, Option<Tunnel>)> {
        let file = self.url_file.display();
        let text = std::fs::read_to_string(&self.url_file);
        let text = text.map_err(|error| misconfigured(format!("cannot read {file}: {error}")))?;
        let invalid = || {
            misconfigured(format!(
                "{file} must contain one URL with one host, like postgres://USER:PASSWORD@HOST/DATABASE?sslmode=verify-full. Percent-encode special characters of the password"
            ))
        };
        let url = Url::parse(text.trim()).map_err(|_| invalid())?;
        if !matches!(url.scheme(), "postgres" | "postgresql") || url.fragment().is_some() {
            return Err(invalid());
        }
        if url
            .query_pairs()
            .any(|(key, _)| !URL_PARAMETERS.contains(&&*key))
        {
            let known = URL_PARAMETERS.join(", ");
            return Err(misconfigured(format!(
                "the URL in {file} has an unknown parameter. Use only {known}"
            )));
        }
        let options = PgConnectOptions::from_url(&url).map_err(|_| invalid())?;
        let name = options
            .get_application_name()
            .unwrap_or("quorate")
            .to_owned();
        let tunnel = Tunnel::of(&url, &options);
        // PgBouncer refuses that setting, and no column has floats.
        Ok((
            options.application_name(&name).extra_float_digits(None),
            tunnel,
        ))
    }

    /// A connection to a server that Quorate can use.
    ///
    /// # Errors
    /// An error of the database, or `Configuration` if the server is too old, a replica, or not UTF-8.
    pub fn connect(&self) -> BoxFuture<'_, sqlx::Result<Connection>> {
        Box::pin(within(CONNECT_TIMEOUT, async {
            let mut connection = Connection::new(Link::Postgres(self.options()?.connect().await?));
            let facts = query_as(
                "SELECT current_setting('server_version_num')::BIGINT / 10000, pg_is_in_recovery(),
                     current_setting('server_encoding')",
            );
            let facts: (i64, bool, String) = facts.fetch_one(&mut connection).await?;
            Err(misconfigured(match facts {
                (version @ ..MIN_VERSION, ..) => {
                    format!(
                        "the server is PostgreSQL {version}. Use version {MIN_VERSION} or later"
                    )
                }
                // It would grant a lock of its own.
                (_, true, _) => {
                    "the server is a replica. Use the address of the primary".to_owned()
                }
                (.., encoding) if encoding != "UTF8" => {
                    format!(
                        "the database has the encoding {encoding}. Create it with the encoding UTF8"
                    )
                }
                _ => return Ok(connection),
            }))
        }))
    }

    fn pool(&self, size: u32, source: fn(PgPool, Self) -> Source) -> sqlx::Result<Pool> {
        let pool = PgPoolOptions::new().max_connections(size);
        let pool = pool.acquire_timeout(crate::BUSY_TIMEOUT);
        let pool = pool.after_connect(|connection, _| {
            Box::pin(async move { connection.execute(POOL_SETTINGS).await.map(|_| ()) })
        });
        Ok(Pool::new(source(
            pool.connect_lazy_with(self.options()?),
            self.clone(),
        )))
    }
}

/// The connections of one process to the database that all instances share. Cheap to clone.
#[derive(Clone)]
pub struct SharedDatabase {
    pub read: Pool,
    /// For the audit log: its searches take long, and must leave connections for checking sessions.
    pub read_log: Pool,
    /// In a server, it is the connection that holds the lock: an instance that lost it writes nothing.
    pub write: Pool,
    /// `None` in a command.
    pub lease: Option<Lease>,
}

impl SharedDatabase {
    /// # Errors
    /// Those of [`Postgres::connect`].
    pub async fn open(postgres: &Postgres, lease: Option<Lease>) -> sqlx::Result<Self> {
        let write = match &lease {
            Some(lease) => lease.pool(),
            None => {
                // A pool would try until its timeout, and then hide the cause.
                postgres.connect().await?.close().await?;
                postgres.pool(1, Source::PostgresWriter)?
            }
        };
        Ok(Self {
            read: postgres.pool(READERS, Source::PostgresReaders)?,
            read_log: postgres.pool(READERS, Source::PostgresReaders)?,
            write,
            lease,
        })
    }

    /// False in a server that may have lost the lock.
    #[must_use]
    pub fn is_active(&self) -> bool {
        self.lease.as_ref().is_none_or(Lease::is_valid)
    }
}

pub(crate) fn closed() -> sqlx::Error {
    io::Error::new(
        io::ErrorKind::NotConnected,
        "the connection to the database was lost",
    )
    .into()
}

/// A connection that was cut off reports no error by itself.
pub(crate) async fn within<T>(
    timeout: Duration,
    work: impl Future<Output = sqlx::Result<T>>,
) -> sqlx::Result<T> {
    let done = tokio::time::timeout(timeout, work).await;
    done.unwrap_or_else(|_late| {
        let text = format!(
            "no response from the database within {} s",
            timeout.as_secs()
        );
        Err(io::Error::new(io::ErrorKind::TimedOut, text).into())
    })
}

pub(crate) async fn run(
    connection: &mut PgConnection,
    statement: Statement,
    sink: RowSink<'_>,
) -> sqlx::Result<u64> {
    let mut query = sqlx::query(AssertSqlSafe(dialect::statement(statement.sql.as_str())));
    for value in statement.values {
        query = match value {
            Value::Integer(it) => query.bind(it),
            // No text in PostgreSQL has this character, and a search for it must not be an error.
            Value::Text(it) => query.bind(it.map(|text| text.replace('\0', "\u{fffd}"))),
            Value::Bytes(it) => query.bind(it),
        };
    }
    let (mut results, mut names, mut changed) = (connection.fetch_many(query), None, 0);
    while let Some(result) = results.try_next().await? {
        match result {
            Either::Left(done) => changed += done.rows_affected(),
            Either::Right(row) => sink(Row::of(&row, &mut names, value)?)?,
        }
    }
    Ok(changed)
}

fn value(row: &PgRow, index: usize) -> sqlx::Result<Value> {
    Ok(match row.try_column(index)?.type_info().name() {
        "INT8" => Value::Integer(row.try_get(index)?),
        "INT4" => Value::Integer(row.try_get::<Option<i32>, _>(index)?.map(i64::from)),
        "BOOL" => Value::Integer(row.try_get::<Option<bool>, _>(index)?.map(i64::from)),
        "BYTEA" => Value::Bytes(row.try_get(index)?),
        _ => Value::Text(row.try_get(index)?),
    })
}
