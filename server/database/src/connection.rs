//! One connection to either database, and its transactions.

use std::{
    io,
    ops::{Deref, DerefMut},
    time::Duration,
};

use futures::{TryStreamExt as _, future::BoxFuture};
use sqlx::{
    AssertSqlSafe, Column as _, Connection as _, Either, Executor as _, PgConnection, Row as _,
    SqlSafeStr as _, SqliteConnection, Statement as _, TypeInfo as _, ValueRef as _,
    pool::PoolConnection, postgres::PgRow, sqlite::SqliteRow,
};
use tokio::sync::OwnedMutexGuard;

use crate::{
    Executor, SqlRow, Value, dialect,
    query::{BoundStatement, RowSink},
};

/// How long a statement may keep the connection that holds the lock, which nothing else can use meanwhile.
const LOCK_SESSION_TIMEOUT: Duration = Duration::from_secs(10);
/// A search reads the whole audit log.
const STATEMENT_TIMEOUT: Duration = Duration::from_secs(120);

/// One process writes at a time, as with SQLite. One that freezes meanwhile loses its connection, and a
/// commit waits for the disk whatever the server's default is.
const BEGIN_WRITING: &str = "BEGIN ISOLATION LEVEL READ COMMITTED;
    SET LOCAL lock_timeout = '8s';
    SET LOCAL idle_in_transaction_session_timeout = '6s';
    SELECT set_config('synchronous_commit', 'on', TRUE) WHERE current_setting('synchronous_commit') = 'off';
    SELECT pg_advisory_xact_lock(1903521650, 2)";

pub struct Connection {
    /// `None` once it is closed.
    link: Option<Link>,
    /// A transaction was neither committed nor rolled back.
    is_abandoned: bool,
}

pub(crate) enum Link {
    Sqlite(SqliteConnection),
    PooledSqlite(PoolConnection<sqlx::Sqlite>),
    Postgres(PgConnection),
    PooledPostgres(PoolConnection<sqlx::Postgres>),
    Lock(OwnedMutexGuard<LockSession>),
}

/// The connection that holds the lock.
#[derive(Default)]
pub(crate) struct LockSession {
    pub(crate) connection: Option<PgConnection>,
    pub(crate) is_abandoned: bool,
}

enum Driver<'a> {
    Sqlite(&'a mut SqliteConnection),
    Postgres(&'a mut PgConnection, Duration),
}

enum Work<'a> {
    Statement(BoundStatement, RowSink<'a>),
    Script(String),
}

impl Connection {
    pub(crate) fn new(link: Link) -> Self {
        Self {
            is_abandoned: matches!(&link, Link::Lock(session) if session.is_abandoned),
            link: Some(link),
        }
    }

    pub(crate) const fn is_postgres(&self) -> bool {
        !matches!(self.link, Some(Link::Sqlite(_) | Link::PooledSqlite(_)))
    }

    /// SQLite's own connection, for tests of its query plans.
    pub fn as_sqlite(&mut self) -> Option<&mut SqliteConnection> {
        match self.driver() {
            Ok(Driver::Sqlite(connection)) => Some(connection),
            _ => None,
        }
    }

    pub(crate) fn into_postgres(mut self) -> Option<PgConnection> {
        match self.link.take() {
            Some(Link::Postgres(connection)) => Some(connection),
            _ => None,
        }
    }

    fn driver(&mut self) -> sqlx::Result<Driver<'_>> {
        Ok(match self.link.as_mut().ok_or_else(closed)? {
            Link::Sqlite(connection) => Driver::Sqlite(connection),
            Link::PooledSqlite(connection) => Driver::Sqlite(connection),
            Link::Postgres(connection) => Driver::Postgres(connection, STATEMENT_TIMEOUT),
            Link::PooledPostgres(connection) => Driver::Postgres(connection, STATEMENT_TIMEOUT),
            Link::Lock(session) => {
                let connection = session.connection.as_mut().ok_or_else(closed)?;
                Driver::Postgres(connection, LOCK_SESSION_TIMEOUT)
            }
        })
    }

    /// Runs statements without placeholders, as they are written.
    ///
    /// # Errors
    /// An error of the database.
    pub async fn script(&mut self, sql: &str) -> sqlx::Result<()> {
        self.end_abandoned().await;
        self.send(Work::Script(sql.to_owned())).await.map(|_| ())
    }

    /// Makes the database check a statement without running it.
    ///
    /// # Errors
    /// An error of the database, or `Protocol` if no [`Value`] fits a placeholder or a column.
    pub async fn prepare(&mut self, sql: &str) -> sqlx::Result<()> {
        match self.driver()? {
            Driver::Sqlite(connection) => {
                let sql = AssertSqlSafe(sql).into_sql_str();
                connection.prepare(sql).await.map(|_| ())
            }
            Driver::Postgres(connection, _) => prepare_on_postgres(connection, sql).await,
        }
    }

    /// Begins a transaction that can write. Only one process at a time has one.
    ///
    /// # Errors
    /// An error of the database.
    pub async fn begin(&mut self) -> sqlx::Result<Transaction<'_>> {
        Transaction::write(Held::Borrowed(self)).await
    }

    pub(crate) async fn into_transaction(self) -> sqlx::Result<Transaction<'static>> {
        Transaction::write(Held::Owned(self)).await
    }

    /// Keeps a statement from running in the middle of another process's transaction. SQLite does that itself.
    pub(crate) async fn run_in_transaction(
        self,
        statement: BoundStatement,
        sink: RowSink<'_>,
    ) -> sqlx::Result<u64> {
        let mut transaction = self.into_transaction().await?;
        match (&mut *transaction).run(statement, sink).await {
            Ok(changed) => transaction.commit().await.map(|()| changed),
            Err(error) => {
                let _ends_anyway = transaction.rollback().await;
                Err(error)
            }
        }
    }

    /// Begins a transaction that sees one state of the database in all its reads.
    ///
    /// # Errors
    /// An error of the database.
    pub async fn begin_reading(&mut self) -> sqlx::Result<Transaction<'_>> {
        let begin = if self.is_postgres() {
            "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY"
        } else {
            "BEGIN"
        };
        Transaction::start(Held::Borrowed(self), begin).await
    }

    /// Rolls back a transaction that was dropped. The next statement does that too.
    pub async fn end_abandoned(&mut self) {
        if self.is_abandoned {
            let rollback = "ROLLBACK";
            // After some errors, SQLite has rolled it back itself. With PostgreSQL, the error is that of a
            // cancelled statement, and nothing was sent.
            if self.send(Work::Script(rollback.to_owned())).await.is_err() && self.is_postgres() {
                let _has_ended = self.send(Work::Script(rollback.to_owned())).await;
            }
            self.is_abandoned = false;
        }
    }

    /// Closes a connection that belongs to no pool, and waits for that.
    ///
    /// # Errors
    /// An error of the database.
    pub async fn close(mut self) -> sqlx::Result<()> {
        match self
            .link
            .take_if(|link| matches!(link, Link::Sqlite(_) | Link::Postgres(_)))
        {
            Some(Link::Sqlite(connection)) => connection.close().await,
            Some(Link::Postgres(connection)) => connection.close().await,
            _ => Ok(()),
        }
    }

    /// Closes it for good, wherever it came from.
    pub(crate) fn discard(&mut self) {
        match self.link.take() {
            Some(Link::PooledSqlite(mut connection)) => connection.close_on_drop(),
            Some(Link::PooledPostgres(mut connection)) => connection.close_on_drop(),
            Some(Link::Lock(mut session)) => *session = LockSession::default(),
            Some(Link::Sqlite(_) | Link::Postgres(_)) | None => {}
        }
    }

    /// Boxed, because the futures of both drivers are large, and would be part of every caller's.
    fn send<'a>(&'a mut self, work: Work<'a>) -> BoxFuture<'a, sqlx::Result<u64>> {
        Box::pin(self.send_unboxed(work))
    }

    async fn send_unboxed(&mut self, work: Work<'_>) -> sqlx::Result<u64> {
        let script = |sql| sqlx::raw_sql(AssertSqlSafe(sql));
        let done = match (self.driver()?, work) {
            (Driver::Sqlite(connection), Work::Statement(statement, sink)) => {
                return run_on_sqlite(connection, statement, sink).await;
            }
            (Driver::Sqlite(connection), Work::Script(sql)) => {
                return connection.execute(script(sql)).await.map(|_| 0);
            }
            (Driver::Postgres(connection, timeout), Work::Statement(statement, sink)) => {
                within(timeout, run_on_postgres(connection, statement, sink)).await
            }
            (Driver::Postgres(connection, timeout), Work::Script(sql)) => {
                let done = within(timeout, connection.execute(script(sql)));
                done.await.map(|_| 0)
            }
        };
        if matches!(done, Err(sqlx::Error::Io(_) | sqlx::Error::Protocol(_))) {
            self.discard();
        }
        done
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        match &mut self.link {
            Some(Link::Lock(session)) => session.is_abandoned = self.is_abandoned,
            _ if self.is_abandoned => self.discard(),
            _ => {}
        }
    }
}

impl<'c> Executor<'c> for &'c mut Connection {
    fn run<'e>(
        self,
        statement: BoundStatement,
        sink: RowSink<'e>,
    ) -> BoxFuture<'e, sqlx::Result<u64>>
    where
        'c: 'e,
    {
        Box::pin(async move {
            self.end_abandoned().await;
            self.send_unboxed(Work::Statement(statement, sink)).await
        })
    }
}

/// Nothing of it is saved unless it is committed. After a statement has failed, drop it: PostgreSQL
/// accepts no further one.
pub struct Transaction<'c> {
    connection: Held<'c>,
    is_open: bool,
}

enum Held<'c> {
    Owned(Connection),
    Borrowed(&'c mut Connection),
}

impl<'c> Transaction<'c> {
    async fn start(connection: Held<'c>, begin: &str) -> sqlx::Result<Self> {
        // Open already, in case the caller is cancelled while the database begins it.
        let mut transaction = Self {
            connection,
            is_open: true,
        };
        transaction.script(begin).await?;
        Ok(transaction)
    }

    async fn write(connection: Held<'c>) -> sqlx::Result<Self> {
        let begin = if connection.get().is_postgres() {
            BEGIN_WRITING
        } else {
            "BEGIN IMMEDIATE"
        };
        Self::start(connection, begin).await
    }

    /// # Errors
    /// An error of the database. If the connection was lost, it may have been committed.
    pub async fn commit(mut self) -> sqlx::Result<()> {
        self.script("COMMIT").await?;
        self.is_open = false;
        Ok(())
    }

    /// # Errors
    /// An error of the database.
    pub async fn rollback(mut self) -> sqlx::Result<()> {
        self.script("ROLLBACK").await?;
        self.is_open = false;
        Ok(())
    }
}

impl Held<'_> {
    const fn get(&self) -> &Connection {
        match self {
            Self::Owned(connection) => connection,
            Self::Borrowed(connection) => connection,
        }
    }
}

impl Deref for Transaction<'_> {
    type Target = Connection;

    fn deref(&self) -> &Connection {
        self.connection.get()
    }
}

impl DerefMut for Transaction<'_> {
    fn deref_mut(&mut self) -> &mut Connection {
        match &mut self.connection {
            Held::Owned(connection) => connection,
            Held::Borrowed(connection) => connection,
        }
    }
}

impl Drop for Transaction<'_> {
    fn drop(&mut self) {
        self.is_abandoned |= self.is_open;
    }
}

fn closed() -> sqlx::Error {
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

async fn prepare_on_postgres(connection: &mut PgConnection, sql: &str) -> sqlx::Result<()> {
    let sql = AssertSqlSafe(dialect::statement(sql)).into_sql_str();
    let prepared = connection.prepare(sql).await?;
    let placeholders = prepared
        .parameters()
        .and_then(Either::left)
        .unwrap_or_default();
    // A boolean can be read, but it is bound as an integer.
    let unsupported = prepared
        .columns()
        .iter()
        .map(|column| column.type_info().name())
        .filter(|name| *name != "BOOL")
        .chain(placeholders.iter().map(|placeholder| placeholder.name()))
        .find(|name| !matches!(*name, "INT8" | "INT4" | "TEXT" | "BYTEA"));
    match unsupported {
        Some(name) => Err(sqlx::Error::Protocol(format!("unsupported type {name}"))),
        None => Ok(()),
    }
}

async fn run_on_postgres(
    connection: &mut PgConnection,
    statement: BoundStatement,
    sink: RowSink<'_>,
) -> sqlx::Result<u64> {
    let mut query = sqlx::query(AssertSqlSafe(dialect::statement(statement.sql.as_str())));
    for value in statement.values {
        query = match value {
            Value::Integer(number) => query.bind(number),
            // No text in PostgreSQL has this character, and a search for it must not be an error.
            Value::Text(text) => query.bind(text.map(|text| text.replace('\0', "\u{fffd}"))),
            Value::Bytes(bytes) => query.bind(bytes),
        };
    }
    let mut results = connection.fetch_many(query);
    let mut names = None;
    let mut changed = 0;
    while let Some(result) = results.try_next().await? {
        match result {
            Either::Left(done) => changed += done.rows_affected(),
            Either::Right(row) => sink(SqlRow::of(&row, &mut names, postgres_value)?)?,
        }
    }
    Ok(changed)
}

fn postgres_value(row: &PgRow, index: usize) -> sqlx::Result<Value> {
    Ok(match row.try_column(index)?.type_info().name() {
        "INT8" => Value::Integer(row.try_get(index)?),
        "INT4" => Value::Integer(row.try_get::<Option<i32>, _>(index)?.map(i64::from)),
        "BOOL" => Value::Integer(row.try_get::<Option<bool>, _>(index)?.map(i64::from)),
        "BYTEA" => Value::Bytes(row.try_get(index)?),
        _ => Value::Text(row.try_get(index)?),
    })
}

async fn run_on_sqlite(
    connection: &mut SqliteConnection,
    statement: BoundStatement,
    sink: RowSink<'_>,
) -> sqlx::Result<u64> {
    let mut query = sqlx::query(statement.sql);
    for value in statement.values {
        query = match value {
            Value::Integer(number) => query.bind(number),
            Value::Text(text) => query.bind(text),
            Value::Bytes(bytes) => query.bind(bytes),
        };
    }
    let mut results = connection.fetch_many(query);
    let mut names = None;
    let mut changed = 0;
    while let Some(result) = results.try_next().await? {
        match result {
            Either::Left(done) => changed += done.rows_affected(),
            Either::Right(row) => sink(SqlRow::of(&row, &mut names, sqlite_value)?)?,
        }
    }
    Ok(changed)
}

fn sqlite_value(row: &SqliteRow, index: usize) -> sqlx::Result<Value> {
    let raw = row.try_get_raw(index)?;
    let kind = if raw.is_null() {
        row.try_column(index)?.type_info().clone()
    } else {
        raw.type_info().into_owned()
    };
    let bytes = || row.try_get_unchecked(index).map(Value::Bytes);
    match kind.name() {
        "BLOB" => bytes(),
        // SQLite does not check that a text is UTF-8.
        "TEXT" => row.try_get(index).map(Value::Text).or_else(|_| bytes()),
        _ => row.try_get(index).map(Value::Integer),
    }
}
