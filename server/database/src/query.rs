//! Statements with their values, for either database. The names are those of sqlx.

use futures::future::BoxFuture;
use sqlx::{SqlSafeStr, SqlStr};

use crate::{FromRow, FromValue, Row, ToValue, Value};

/// SQL with the placeholders `?` or `?N`, and their values.
pub struct Statement {
    pub(crate) sql: SqlStr,
    pub(crate) values: Vec<Value>,
}

/// Takes the rows of a statement one by one.
pub(crate) type RowSink<'a> = &'a mut (dyn FnMut(Row) -> sqlx::Result<()> + Send);

/// A pool or a connection.
pub trait Executor<'c>: Send + Sized {
    /// Returns the number of changed rows.
    fn run<'e>(self, statement: Statement, sink: RowSink<'e>) -> BoxFuture<'e, sqlx::Result<u64>>
    where
        'c: 'e;
}

/// A statement that returns rows of type `T`.
#[must_use = "a query does nothing until it is executed"]
pub struct Query<T = ()> {
    /// The error of a value that could not be bound.
    pub(crate) statement: sqlx::Result<Statement>,
    pub(crate) read: fn(&Row) -> sqlx::Result<T>,
}

/// A statement whose rows are ignored.
pub fn query(sql: impl SqlSafeStr) -> Query {
    Query::new(sql, |_| Ok(()))
}

pub fn query_as<T: FromRow>(sql: impl SqlSafeStr) -> Query<T> {
    Query::new(sql, T::from_row)
}

/// Reads the first column.
pub fn query_scalar<T: FromValue>(sql: impl SqlSafeStr) -> Query<T> {
    Query::new(sql, |row| row.at(0))
}

impl<T> Query<T> {
    fn new(sql: impl SqlSafeStr, read: fn(&Row) -> sqlx::Result<T>) -> Self {
        let (sql, values) = (sql.into_sql_str(), Vec::new());
        let statement = Ok(Statement { sql, values });
        Self { statement, read }
    }

    /// Sets the next placeholder.
    pub fn bind(mut self, value: impl ToValue) -> Self {
        self.statement = self.statement.and_then(|mut statement| {
            let value = value.to_value().map_err(sqlx::Error::Encode)?;
            statement.values.push(value);
            Ok(statement)
        });
        self
    }

    /// Returns the number of changed rows.
    ///
    /// # Errors
    /// An error of the database.
    pub async fn execute<'c>(self, executor: impl Executor<'c>) -> sqlx::Result<u64> {
        executor.run(self.statement?, &mut |_| Ok(())).await
    }

    /// For results that may be too large for memory.
    ///
    /// # Errors
    /// An error of the database, or of decoding a row.
    pub async fn for_each<'c>(
        self,
        executor: impl Executor<'c>,
        mut take: impl FnMut(T) + Send,
    ) -> sqlx::Result<()> {
        let read = self.read;
        let mut sink = |row: Row| read(&row).map(&mut take);
        executor.run(self.statement?, &mut sink).await.map(|_| ())
    }
}

impl<T: Send> Query<T> {
    /// # Errors
    /// An error of the database, or of decoding a row.
    pub async fn fetch_all<'c>(self, executor: impl Executor<'c>) -> sqlx::Result<Vec<T>> {
        let mut rows = Vec::new();
        self.for_each(executor, |row| rows.push(row)).await?;
        Ok(rows)
    }

    /// The first row. It reads all of them, so that the statement has ended when this returns.
    ///
    /// # Errors
    /// An error of the database, or of decoding a row.
    pub async fn fetch_optional<'c>(self, executor: impl Executor<'c>) -> sqlx::Result<Option<T>> {
        Ok(self.fetch_all(executor).await?.into_iter().next())
    }

    /// # Errors
    /// `RowNotFound`, an error of the database, or of decoding a row.
    pub async fn fetch_one<'c>(self, executor: impl Executor<'c>) -> sqlx::Result<T> {
        let row = self.fetch_optional(executor).await?;
        row.ok_or(sqlx::Error::RowNotFound)
    }
}
