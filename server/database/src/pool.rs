//! Connections that many tasks share.

use std::sync::Arc;

use futures::future::BoxFuture;
use sqlx::{Executor as _, PgPool, SqlitePool, postgres::PgPoolOptions};

use crate::{
    Connection, Executor, Lease, Postgres, Transaction,
    connection::Link,
    query::{BoundStatement, RowSink},
};

/// In each of the two pools that read from PostgreSQL.
const READERS: u32 = 4;
/// After five runs of a statement, PostgreSQL may keep one plan for all values, which reads the whole audit log
/// for a rare one.
const POOL_SETTINGS: &str = "SET plan_cache_mode = force_custom_plan";

/// Cheap to clone.
#[derive(Clone)]
pub struct Pool(Arc<PoolSource>);

pub(crate) enum PoolSource {
    Sqlite(SqlitePool),
    PostgresReaders(PgPool, Postgres),
    /// That of a command.
    PostgresWriter(PgPool, Postgres),
    Lock(Lease),
}

impl Pool {
    pub(crate) fn new(source: PoolSource) -> Self {
        Self(Arc::new(source))
    }

    fn of_postgres(
        postgres: &Postgres,
        size: u32,
        source: fn(PgPool, Postgres) -> PoolSource,
    ) -> sqlx::Result<Self> {
        let pool = PgPoolOptions::new()
            .max_connections(size)
            .acquire_timeout(crate::BUSY_TIMEOUT)
            .after_connect(|connection, _| {
                Box::pin(async move { connection.execute(POOL_SETTINGS).await.map(|_| ()) })
            })
            .connect_lazy_with(postgres.options()?);
        Ok(Self::new(source(pool, postgres.clone())))
    }

    /// # Errors
    /// If the database cannot be reached, or no connection becomes free in time.
    pub fn acquire(&self) -> BoxFuture<'_, sqlx::Result<Connection>> {
        // The futures of both drivers are large, and would be part of every caller's.
        Box::pin(self.acquire_unboxed())
    }

    async fn acquire_unboxed(&self) -> sqlx::Result<Connection> {
        let link = match &*self.0 {
            PoolSource::Sqlite(pool) => Link::PooledSqlite(pool.acquire().await?),
            PoolSource::PostgresReaders(pool, postgres)
            | PoolSource::PostgresWriter(pool, postgres) => {
                Link::PooledPostgres(match pool.acquire().await {
                    // The password may have been rotated.
                    Err(sqlx::Error::Database(_)) => {
                        pool.set_connect_options(postgres.options()?);
                        pool.acquire().await?
                    }
                    acquired => acquired?,
                })
            }
            PoolSource::Lock(lease) => return Ok(lease.connection().await),
        };
        Ok(Connection::new(link))
    }

    /// See [`Connection::begin`].
    ///
    /// # Errors
    /// An error of the database.
    pub async fn begin(&self) -> sqlx::Result<Transaction<'static>> {
        self.acquire().await?.into_transaction().await
    }

    /// Waits until SQLite has closed its files. Connections to PostgreSQL end with the pool: closing them
    /// could wait for a server that is gone.
    pub async fn close(&self) {
        if let PoolSource::Sqlite(pool) = &*self.0 {
            pool.close().await;
        }
    }
}

impl<'c> Executor<'c> for &'c Pool {
    fn run<'e>(
        self,
        statement: BoundStatement,
        sink: RowSink<'e>,
    ) -> BoxFuture<'e, sqlx::Result<u64>>
    where
        'c: 'e,
    {
        Box::pin(async move {
            if matches!(
                *self.0,
                PoolSource::Sqlite(_) | PoolSource::PostgresReaders(..)
            ) {
                return (&mut self.acquire().await?).run(statement, sink).await;
            }
            self.acquire()
                .await?
                .run_in_transaction(statement, sink)
                .await
        })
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
            Some(lease) => Pool::new(PoolSource::Lock(lease.clone())),
            None => {
                // A pool would try until its timeout, and then hide the cause.
                postgres.connect().await?.close().await?;
                Pool::of_postgres(postgres, 1, PoolSource::PostgresWriter)?
            }
        };
        Ok(Self {
            read: Pool::of_postgres(postgres, READERS, PoolSource::PostgresReaders)?,
            read_log: Pool::of_postgres(postgres, READERS, PoolSource::PostgresReaders)?,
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
