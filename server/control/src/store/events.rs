//! Rows of cluster events.

use std::sync::Arc;

use quorate_database::{Reserve, signed, unsigned};
use quorate_domain::{cluster::ClusterName, event::Event, timestamp::Timestamp};

use super::database::{Database, Json};
use crate::{ControlError, Result};

#[derive(Clone)]
pub(crate) struct EventTable(pub(super) Database, pub(super) Arc<Reserve>);

impl EventTable {
    /// Fails on a full disk: its last space is for more important rows.
    pub(crate) async fn insert(&self, events: &[Event]) -> Result<()> {
        let write = async {
            if self.1.is_in_use() {
                return Err(sqlx::Error::Protocol("the disk is full".to_owned()));
            }
            let mut transaction = self.0.begin().await?;
            for event in events {
                sqlx::query("INSERT INTO events (id, cluster, document) VALUES (?, ?, ?)")
                    .bind(signed(event.id))
                    .bind(event.cluster.as_str())
                    .bind(Json(event))
                    .execute(&mut *transaction)
                    .await?;
            }
            transaction.commit().await
        };
        write.await.map_err(ControlError::store("adding events"))
    }

    /// Keeps the newest `keep` events of a cluster.
    pub(crate) async fn prune(&self, cluster: &ClusterName, keep: u32) -> Result<()> {
        let delete = sqlx::query(
            "DELETE FROM events WHERE cluster = ?1 AND id <= COALESCE(
                 (SELECT id FROM events WHERE cluster = ?1 ORDER BY id DESC LIMIT 1 OFFSET ?2), 0)",
        )
        .bind(cluster.as_str())
        .bind(keep);
        self.0.execute("deleting old events", delete).await
    }

    /// Keeps the newest `keep` events of all groups of a program together.
    pub(crate) async fn prune_groups(&self, program: &str, keep: u32) -> Result<()> {
        // The range from `program/` to the end of all names `program/…`: `0` follows `/`.
        let delete = sqlx::query(
            "DELETE FROM events WHERE cluster > ?1 || '/' AND cluster < ?1 || '0' AND id <= COALESCE(
                 (SELECT id FROM events WHERE cluster > ?1 || '/' AND cluster < ?1 || '0'
                  ORDER BY id DESC LIMIT 1 OFFSET ?2), 0)",
        )
        .bind(program)
        .bind(keep);
        let doing = "deleting old events of groups";
        self.0.execute(doing, delete).await
    }

    /// Newest first.
    pub(crate) async fn newest(&self, cluster: &ClusterName, limit: u32) -> Result<Vec<Event>> {
        let newest = sqlx::query_as(
            "SELECT document FROM events WHERE cluster = ? ORDER BY id DESC LIMIT ?",
        )
        .bind(cluster.as_str())
        .bind(limit);
        self.0.documents("reading events", newest).await
    }

    /// Events after the event `after`, between two times (both included), oldest first.
    pub(crate) async fn between(
        &self,
        cluster: &ClusterName,
        (from, to): (Option<Timestamp>, Option<Timestamp>),
        after: u64,
        limit: u32,
    ) -> Result<Vec<Event>> {
        // Stored times have a fixed number of digits, so they sort as text.
        let events = sqlx::query_as(
            "SELECT document FROM events WHERE cluster = ?1 AND id > ?2
                 AND (?3 IS NULL OR json_extract(document, '$.at') >= ?3)
                 AND (?4 IS NULL OR json_extract(document, '$.at') <= ?4)
             ORDER BY id LIMIT ?5",
        )
        .bind(cluster.as_str())
        .bind(signed(after))
        .bind(from.map(|at| at.to_string()))
        .bind(to.map(|at| at.to_string()))
        .bind(limit);
        self.0.documents("reading events", events).await
    }

    pub(crate) async fn last_id(&self) -> Result<u64> {
        sqlx::query_scalar::<_, i64>("SELECT COALESCE(MAX(id), 0) FROM events")
            .fetch_one(&self.0.read)
            .await
            .map(unsigned)
            .map_err(ControlError::store("reading events"))
    }
}
