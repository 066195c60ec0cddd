//! Lists that grow with time: filtered by cluster and paged in the database, newest first.
//!
//! The work for one page depends on its length and on the number of clusters, never on the number
//! of rows. So a user who sees no cluster, or only a quiet one, costs no more than any other.

use quorate_audit_log::MAX_PAGE_SIZE;
use quorate_database::{FromRow, SqlRow, TextList, query_as};
use quorate_model::ClusterName;
use sqlx::AssertSqlSafe;

use crate::{ControlError, Database, Page, Result};

#[cfg(test)]
mod tests;

/// The cursor before the first item: it sorts after every ID.
pub(crate) const START: &str = "~";

/// A table with the columns `id` (text that sorts by time) and `cluster`, and the index
/// `<table>_by_cluster` on `(cluster, id)`.
pub(crate) struct List {
    pub(crate) table: &'static str,
    /// What an item is read from.
    pub(crate) columns: &'static str,
    /// Which rows are items. It must be true for all rows but a few: no index helps to skip them.
    pub(crate) condition: &'static str,
    /// Completes the message of an error.
    pub(crate) doing: &'static str,
}

impl List {
    /// The clusters that have rows, configured or not, and for which `is_visible` is true.
    pub(crate) async fn clusters(
        &self,
        database: &Database,
        is_visible: impl Fn(&ClusterName) -> bool,
    ) -> Result<Vec<ClusterName>> {
        let names = query_as(AssertSqlSafe(self.clusters_sql()));
        let names: Vec<(String,)> = database.rows(self.doing, names).await?;
        let names = names.iter().map(|(name,)| ClusterName::from(name.as_str()));
        Ok(names.filter(is_visible).collect())
    }

    /// At most `limit` items of `clusters` that follow the item with the ID `after`.
    pub(crate) async fn page<T>(
        &self,
        database: &Database,
        clusters: &[ClusterName],
        after: Option<&str>,
        limit: u32,
    ) -> Result<Page<T>>
    where
        T: FromRow,
    {
        let limit = limit.clamp(1, MAX_PAGE_SIZE);
        let read = async {
            let rows = query_as::<SqlRow>(AssertSqlSafe(self.page_sql()))
                .bind(TextList(clusters))
                .bind(after.unwrap_or(START))
                .bind(limit + 1)
                .fetch_all(&database.read)
                .await?;
            let rows = Page::of(rows, limit, |row| {
                row.get::<String>("id").unwrap_or_default()
            });
            let items: sqlx::Result<Vec<T>> = rows.items.iter().map(T::from_row).collect();
            let next = rows.next;
            items.map(|items| Page { items, next })
        };
        read.await.map_err(ControlError::store(self.doing))
    }

    /// Jumps from one name to the next in the index. `SELECT DISTINCT` would read all of it.
    fn clusters_sql(&self) -> String {
        let table = self.table;
        format!(
            "WITH RECURSIVE names (name) AS (
                 SELECT MIN(cluster) FROM {table}
                 UNION ALL
                 SELECT (SELECT MIN(cluster) FROM {table} WHERE cluster > name)
                 FROM names WHERE name IS NOT NULL
             ) SELECT name FROM names WHERE name IS NOT NULL"
        )
    }

    /// On this index, SQLite leaves each cluster at the first row that is too old for the page.
    fn page_sql(&self) -> String {
        let table = self.table;
        let columns = self.columns;
        let condition = self.condition;
        format!(
            "SELECT {columns}, id FROM {table} WHERE id IN (
                 SELECT id FROM {table} INDEXED BY {table}_by_cluster
                 WHERE cluster IN (SELECT value FROM json_each(?1)) AND id < ?2 AND {condition}
                 ORDER BY id DESC LIMIT ?3
             ) ORDER BY id DESC"
        )
    }
}
