//! Rows of monitored clusters: their state at the last poll, and events.

use std::{path::Path, sync::Arc};

use quorate_audit_log::DeletionPermit;
use quorate_database::{
    FromRow, SqlRow, TextList, query, query_as, query_scalar, signed, unsigned,
};
use quorate_domain::activity::RETENTION_MS;
use quorate_model::{ActivityKind, ActivityQuery, ClusterName, Event, Installation, Membership};

use super::{known_addresses::SavedAddresses, poll_summary::PollSummary};
use crate::{
    ControlError, Database, Json, Result,
    base::database::{optional_json, read_only_connection},
};

const SELECT_STATE: &str =
    "SELECT membership, summary, addresses, installations FROM clusters WHERE cluster = ?";
const READING_STATE: &str = "reading the saved state of a cluster";

/// State of a cluster at the last poll.
#[derive(Clone, Default)]
pub(crate) struct SavedClusterState {
    pub(crate) membership: Option<Membership>,
    pub(crate) summary: Option<PollSummary>,
    pub(crate) addresses: Option<SavedAddresses>,
    /// Polls do not save these.
    pub(crate) installations: Vec<Installation>,
}

impl FromRow for SavedClusterState {
    fn from_row(row: &SqlRow) -> sqlx::Result<Self> {
        Ok(Self {
            membership: optional_json(row, "membership")?,
            summary: optional_json(row, "summary")?,
            addresses: optional_json(row, "addresses")?,
            installations: optional_json(row, "installations")?.unwrap_or_default(),
        })
    }
}

/// The states of these clusters in their order, whether or not the server runs. Empty if `data_dir`
/// has no store.
pub(crate) async fn read_states(
    data_dir: &Path,
    clusters: &[&ClusterName],
) -> Result<Vec<SavedClusterState>> {
    let mut states = Vec::new();
    if let Some(mut connection) = read_only_connection(data_dir).await? {
        for cluster in clusters {
            let state: Option<SavedClusterState> = query_as(SELECT_STATE)
                .bind(cluster.as_str())
                .fetch_optional(&mut connection)
                .await
                .map_err(ControlError::store(READING_STATE))?;
            states.push(state.unwrap_or_default());
        }
        let _closed_anyway = connection.close().await;
    }
    Ok(states)
}

#[derive(Clone)]
pub(crate) struct ClusterTable {
    database: Database,
    /// When many clusters fail, their states wait here, and not in front of the writes of a change.
    saving: Arc<tokio::sync::Mutex<()>>,
}

impl ClusterTable {
    pub(crate) fn new(database: Database) -> Self {
        let saving = Arc::default();
        Self { database, saving }
    }

    /// Whether a change or a maintenance of this installation has the ID.
    pub(crate) async fn has_work(&self, id: &str) -> Result<bool> {
        let found = query_scalar::<String>(
            "SELECT id FROM changes WHERE id = ? UNION SELECT id FROM maintenance WHERE id = ?",
        );
        let found = found
            .bind(id)
            .bind(id)
            .fetch_optional(&self.database.read)
            .await;
        Ok(found
            .map_err(ControlError::store("finding the holder of a lock"))?
            .is_some())
    }

    pub(crate) async fn state(&self, cluster: &ClusterName) -> Result<SavedClusterState> {
        let state = query_as(SELECT_STATE).bind(cluster.as_str());
        Ok(self
            .database
            .row(READING_STATE, state)
            .await?
            .unwrap_or_default())
    }

    pub(crate) async fn save_installations(
        &self,
        cluster: &ClusterName,
        installations: &Vec<Installation>,
    ) -> Result<()> {
        let upsert = query(
            "INSERT INTO clusters (cluster, installations) VALUES (?, ?)
             ON CONFLICT (cluster) DO UPDATE SET installations = excluded.installations",
        )
        .bind(cluster.as_str())
        .bind(Json(installations));
        self.database.execute("saving installations", upsert).await
    }

    /// Keeps the saved value of each part that is `None`.
    pub(crate) async fn save_state(
        &self,
        cluster: &ClusterName,
        state: &SavedClusterState,
    ) -> Result<()> {
        let upsert = query(
            "INSERT INTO clusters (cluster, membership, summary, addresses) VALUES (?, ?, ?, ?)
             ON CONFLICT (cluster) DO UPDATE SET
                 membership = COALESCE(excluded.membership, clusters.membership),
                 summary = COALESCE(excluded.summary, clusters.summary),
                 addresses = COALESCE(excluded.addresses, clusters.addresses)",
        )
        .bind(cluster.as_str())
        .bind(state.membership.as_ref().map(Json))
        .bind(state.summary.as_ref().map(Json))
        .bind(state.addresses.as_ref().map(Json));
        let doing = "saving the state of a cluster";
        let _turn = self.saving.lock().await;
        self.database.execute(doing, upsert).await
    }
}

#[derive(Clone)]
pub(crate) struct EventTable(pub(crate) Database);

impl EventTable {
    /// Fails on a full disk: its last space is for more important rows.
    pub(crate) async fn insert(&self, events: &[Event]) -> Result<()> {
        let write = async {
            if self.0.reserve.is_in_use() {
                return Err(sqlx::Error::Protocol("the disk is full".to_owned()));
            }
            let mut transaction = self.0.begin().await?;
            for event in events {
                query(
                    "INSERT INTO events (id, cluster, kind, document, at) VALUES (?, ?, ?, ?, ?)",
                )
                .bind(signed(event.id))
                .bind(event.cluster.as_str())
                .bind(event.what.activity_kind().as_str())
                .bind(Json(event))
                .bind(event.at.to_string())
                .execute(&mut *transaction)
                .await?;
            }
            transaction.commit().await
        };
        write.await.map_err(ControlError::store("adding events"))
    }

    /// Keeps the newest `keep` events of a cluster.
    pub(crate) async fn prune(&self, cluster: &ClusterName, keep: u32) -> Result<()> {
        let delete = query(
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
        let delete = query(
            "DELETE FROM events WHERE cluster > ?1 || '/' AND cluster < ?1 || '0' AND id <= COALESCE(
                 (SELECT id FROM events WHERE cluster > ?1 || '/' AND cluster < ?1 || '0'
                  ORDER BY id DESC LIMIT 1 OFFSET ?2), 0)",
        )
        .bind(program)
        .bind(keep);
        let doing = "deleting old events of groups";
        self.0.execute(doing, delete).await
    }

    /// Deletes the events that are too old, and the oldest of those above `keep`. The last one stays,
    /// because the IDs continue from it after a restart.
    pub(crate) async fn delete_old(&self, permit: &DeletionPermit, keep: u64) -> Result<()> {
        // With `id IN (…) OR …`, PostgreSQL would read a long list again for each row.
        let delete = query(
            "DELETE FROM events WHERE id < (SELECT MAX(id) FROM events) AND id IN (
                 SELECT id FROM events WHERE at < ?1
                 OR id <= COALESCE((SELECT id FROM events ORDER BY id DESC LIMIT 1 OFFSET ?2), 0))",
        )
        .bind(permit.now().minus_ms(RETENTION_MS).to_string())
        .bind(signed(keep));
        self.0.execute("deleting old events", delete).await
    }

    /// Newest first.
    pub(crate) async fn newest(&self, cluster: &ClusterName, limit: u32) -> Result<Vec<Event>> {
        let newest =
            query_as("SELECT document FROM events WHERE cluster = ? ORDER BY id DESC LIMIT ?")
                .bind(cluster.as_str())
                .bind(limit);
        self.0.documents("reading events", newest).await
    }

    /// At most `limit` events of `clusters` that match `query`, newest first.
    pub(crate) async fn matching(
        &self,
        clusters: &[ClusterName],
        query: &ActivityQuery,
        limit: u32,
    ) -> Result<Vec<Event>> {
        let kinds: &[ActivityKind] = match query.kinds.as_slice() {
            [] => &ActivityKind::ALL,
            some => some,
        };
        let before = query.after.and_then(|id| i64::try_from(id).ok());
        // Stored times have a fixed number of digits, so they sort as text.
        let events = query_as(
            "SELECT document FROM events WHERE id IN (
                 SELECT id FROM events INDEXED BY events_by_cluster
                 WHERE cluster IN (SELECT value FROM json_each(?1)) AND id < ?2
                     AND (at >= ?3 OR ?3 IS NULL)
                     AND (at <= ?4 OR ?4 IS NULL)
                     AND kind IN (SELECT value FROM json_each(?5))
                 ORDER BY id DESC LIMIT ?6
             ) ORDER BY id DESC",
        )
        .bind(TextList(clusters))
        .bind(before.unwrap_or(i64::MAX))
        .bind(query.from.map(|at| at.to_string()))
        .bind(query.to.map(|at| at.to_string()))
        .bind(TextList(kinds))
        .bind(limit);
        self.0.documents("reading events", events).await
    }

    pub(crate) async fn last(&self) -> Result<Option<Event>> {
        let last = query_as("SELECT document FROM events ORDER BY id DESC LIMIT 1");
        let events: Vec<Event> = self.0.documents("reading events", last).await?;
        Ok(events.into_iter().next())
    }

    pub(crate) async fn last_id(&self) -> Result<u64> {
        query_scalar::<i64>("SELECT COALESCE(MAX(id), 0) FROM events")
            .fetch_one(&self.0.read)
            .await
            .map(unsigned)
            .map_err(ControlError::store("reading events"))
    }
}
