//! One connection to either database, and its transactions.

use std::{
    ops::{Deref, DerefMut},
    time::Duration,
};

use futures::future::BoxFuture;
use sqlx::{AssertSqlSafe, Connection as _, PgConnection, SqliteConnection, pool::PoolConnection};
use tokio::sync::OwnedMutexGuard;

use crate::{
    Executor,
    postgres::{self, lease::LockSession},
    query::{RowSink, Statement},
    sqlite,
};

/// How long a statement may keep the connection that holds the lock, which nothing else can use meanwhile.
const LOCK_SESSION_TIMEOUT: Duration = Duration::from_secs(10);
/// A search reads the whole audit log.
const STATEMENT_TIMEOUT: Duration = Duration::from_secs(120);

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

enum Driver<'a> {
    Sqlite(&'a mut SqliteConnection),
    Postgres(&'a mut PgConnection, Duration),
}

enum Work<'a> {
    Statement(Statement, RowSink<'a>),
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
        Ok(match self.link.as_mut().ok_or_else(postgres::closed)? {
            Link::Sqlite(it) => Driver::Sqlite(it),
            Link::PooledSqlite(it) => Driver::Sqlite(it),
            Link::Postgres(it) => Driver::Postgres(it, STATEMENT_TIMEOUT),
            Link::PooledPostgres(it) => Driver::Postgres(it, STATEMENT_TIMEOUT),
            Link::Lock(it) => {
                let connection = it.connection.as_mut().ok_or_else(postgres::closed)?;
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
            .take_if(|it| matches!(it, Link::Sqlite(_) | Link::Postgres(_)))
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
            (Driver::Sqlite(it), Work::Statement(statement, sink)) => {
                return sqlite::run(it, statement, sink).await;
            }
            (Driver::Sqlite(it), Work::Script(sql)) => {
                return sqlx::Executor::execute(it, script(sql)).await.map(|_| 0);
            }
            (Driver::Postgres(it, timeout), Work::Statement(statement, sink)) => {
                postgres::within(timeout, postgres::run(it, statement, sink)).await
            }
            (Driver::Postgres(it, timeout), Work::Script(sql)) => {
                let done = postgres::within(timeout, sqlx::Executor::execute(it, script(sql)));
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
    fn run<'e>(self, statement: Statement, sink: RowSink<'e>) -> BoxFuture<'e, sqlx::Result<u64>>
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
            postgres::BEGIN_WRITING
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
