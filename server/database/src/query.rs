//! Statements with their values, for either database. The names are those of sqlx.

use futures::future::BoxFuture;
use sqlx::{AssertSqlSafe, SqlSafeStr, SqlStr, error::BoxDynError};

use crate::{FromRow, FromValue, SqlRow, ToValue, Value};

/// SQL with the placeholders `?` or `?N`, and their values.
pub struct BoundStatement {
    pub(crate) sql: SqlStr,
    pub(crate) values: Vec<Value>,
}

/// Takes the rows of a statement one by one.
pub(crate) type RowSink<'a> = &'a mut (dyn FnMut(SqlRow) -> sqlx::Result<()> + Send);

/// A pool or a connection.
pub trait Executor<'c>: Send + Sized {
    /// Returns the number of changed rows.
    fn run<'e>(
        self,
        statement: BoundStatement,
        sink: RowSink<'e>,
    ) -> BoxFuture<'e, sqlx::Result<u64>>
    where
        'c: 'e;
}

/// A statement that returns rows of type `T`.
#[must_use = "a query does nothing until it is executed"]
pub struct Query<T = ()> {
    /// The error of a value that could not be bound.
    pub(crate) statement: sqlx::Result<BoundStatement>,
    pub(crate) read: fn(&SqlRow) -> sqlx::Result<T>,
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
    fn new(sql: impl SqlSafeStr, read: fn(&SqlRow) -> sqlx::Result<T>) -> Self {
        let statement = Ok(BoundStatement {
            sql: sql.into_sql_str(),
            values: Vec::new(),
        });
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
        let mut sink = |row: SqlRow| read(&row).map(&mut take);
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

/// A statement whose text depends on its values: filters, lists, and many rows at once. Takes only constant
/// text, so no value can become SQL.
pub struct QueryBuilder {
    sql: String,
    values: Vec<Result<Value, BoxDynError>>,
}

impl QueryBuilder {
    #[must_use]
    pub fn new(sql: &'static str) -> Self {
        Self {
            sql: sql.to_owned(),
            values: Vec::new(),
        }
    }

    pub fn push(&mut self, sql: &'static str) -> &mut Self {
        self.sql.push_str(sql);
        self
    }

    pub fn push_bind(&mut self, value: impl ToValue) -> &mut Self {
        self.values.push(value.to_value());
        self.push("?")
    }

    /// Adds `(?, ?, …)`. There must be at least one value.
    pub fn push_list(&mut self, values: impl IntoIterator<Item = impl ToValue>) -> &mut Self {
        let mut separator = "(";
        for value in values {
            self.push(separator).push_bind(value);
            separator = ", ";
        }
        self.push(")")
    }

    /// Adds `VALUES (…), (…)`. There must be at least one row.
    pub fn push_rows(
        &mut self,
        rows: impl IntoIterator<Item = impl IntoIterator<Item = Value>>,
    ) -> &mut Self {
        let mut separator = " VALUES ";
        for row in rows {
            self.push(separator).push_list(row);
            separator = ", ";
        }
        self
    }

    pub fn build(self) -> Query {
        self.finish(query)
    }

    pub fn build_query_as<T: FromRow>(self) -> Query<T> {
        self.finish(query_as)
    }

    pub fn build_query_scalar<T: FromValue>(self) -> Query<T> {
        self.finish(query_scalar)
    }

    fn finish<T>(self, new: fn(AssertSqlSafe<String>) -> Query<T>) -> Query<T> {
        let mut query = new(AssertSqlSafe(self.sql));
        let values: Result<Vec<Value>, _> = self.values.into_iter().collect();
        query.statement = query.statement.and_then(|mut statement| {
            statement.values = values.map_err(sqlx::Error::Encode)?;
            Ok(statement)
        });
        query
    }
}
