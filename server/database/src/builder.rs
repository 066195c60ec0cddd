//! Statements whose text depends on their values: filters, lists, and many rows at once.

use sqlx::{AssertSqlSafe, error::BoxDynError};

use crate::{FromRow, FromValue, Query, ToValue, Value, query, query_as, query_scalar};

/// Takes only constant text, so no value can become SQL.
pub struct QueryBuilder {
    sql: String,
    values: Vec<Result<Value, BoxDynError>>,
}

impl QueryBuilder {
    #[must_use]
    pub fn new(sql: &'static str) -> Self {
        let (sql, values) = (sql.to_owned(), Vec::new());
        Self { sql, values }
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
