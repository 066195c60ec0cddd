//! Connections that many tasks share.

use futures::future::BoxFuture;
use sqlx::{PgPool, SqlitePool};

use crate::{
    Connection, Executor, Lease, Postgres, Transaction,
    connection::Link,
    query::{RowSink, Statement},
};

/// Cheap to clone.
#[derive(Clone)]
pub struct Pool {
    pub(crate) source: Source,
    /// Each statement is a transaction, so that it cannot run in the middle of another process's. SQLite does
    /// that itself.
    pub(crate) serializes_writes: bool,
}

#[derive(Clone)]
pub(crate) enum Source {
    Sqlite(SqlitePool),
    Postgres(PgPool, Postgres),
    Lock(Lease),
}

impl Pool {
    /// # Errors
    /// If the database cannot be reached, or no connection becomes free in time.
    pub fn acquire(&self) -> BoxFuture<'_, sqlx::Result<Connection>> {
        // The futures of both drivers are large, and would be part of every caller's.
        Box::pin(self.acquire_unboxed())
    }

    async fn acquire_unboxed(&self) -> sqlx::Result<Connection> {
        Ok(Connection::new(match &self.source {
            Source::Sqlite(pool) => Link::PooledSqlite(pool.acquire().await?),
            Source::Postgres(pool, postgres) => Link::PooledPostgres(match pool.acquire().await {
                // The password may have been rotated.
                Err(sqlx::Error::Database(_)) => {
                    pool.set_connect_options(postgres.options()?);
                    pool.acquire().await?
                }
                acquired => acquired?,
            }),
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
        if let Source::Sqlite(pool) = &self.source {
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
            if !self.serializes_writes {
                return (&mut self.acquire().await?).run(statement, sink).await;
            }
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
