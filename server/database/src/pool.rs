//! Connections that many tasks share.

use std::sync::Arc;

use futures::future::BoxFuture;
use sqlx::{PgPool, SqlitePool};

use crate::{
    Connection, Executor, Lease, Postgres, Transaction,
    connection::Link,
    query::{RowSink, Statement},
};

/// Cheap to clone.
#[derive(Clone)]
pub struct Pool(Arc<Source>);

pub(crate) enum Source {
    Sqlite(SqlitePool),
    PostgresReaders(PgPool, Postgres),
    /// That of a command.
    PostgresWriter(PgPool, Postgres),
    Lock(Lease),
}

impl Pool {
    pub(crate) fn new(source: Source) -> Self {
        Self(Arc::new(source))
    }

    /// # Errors
    /// If the database cannot be reached, or no connection becomes free in time.
    pub fn acquire(&self) -> BoxFuture<'_, sqlx::Result<Connection>> {
        // The futures of both drivers are large, and would be part of every caller's.
        Box::pin(self.acquire_unboxed())
    }

    async fn acquire_unboxed(&self) -> sqlx::Result<Connection> {
        Ok(Connection::new(match &*self.0 {
            Source::Sqlite(pool) => Link::PooledSqlite(pool.acquire().await?),
            Source::PostgresReaders(pool, postgres) | Source::PostgresWriter(pool, postgres) => {
                Link::PooledPostgres(match pool.acquire().await {
                    // The password may have been rotated.
                    Err(sqlx::Error::Database(_)) => {
                        pool.set_connect_options(postgres.options()?);
                        pool.acquire().await?
                    }
                    acquired => acquired?,
                })
            }
            Source::Lock(lease) => Link::Lock(lease.session().await),
        }))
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
        if let Source::Sqlite(pool) = &*self.0 {
            pool.close().await;
        }
    }
}

impl<'c> Executor<'c> for &'c Pool {
    fn run<'e>(self, statement: Statement, sink: RowSink<'e>) -> BoxFuture<'e, sqlx::Result<u64>>
    where
        'c: 'e,
    {
        Box::pin(async move {
            if matches!(*self.0, Source::Sqlite(_) | Source::PostgresReaders(..)) {
                return (&mut self.acquire().await?).run(statement, sink).await;
            }
            // A transaction, so that it cannot run in the middle of another process's. SQLite does that itself.
            let mut transaction = self.begin().await?;
            match (&mut *transaction).run(statement, sink).await {
                Ok(changed) => transaction.commit().await.map(|()| changed),
                Err(error) => {
                    let _ends_anyway = transaction.rollback().await;
                    Err(error)
                }
            }
        })
    }
}
