//! The states of clusters over time: the last day in memory for charts, 30 days in the store.
//!
//! Only changes are written. A state lasts until the next one, or until the last heartbeat of a Quorate
//! that has crashed. So calm clusters cost no writes, however many there are.

use std::{collections::BTreeMap, time::Duration};

use parking_lot::Mutex;
use quorate_audit_log::DeletionPermit;
use quorate_database::{TextList, query, query_as, signed};
use quorate_domain::activity::{RETENTION_MS, add_sample, tolerance_history};
use quorate_model::{ClusterName, LaneState, StateSample, Timestamp};

use super::events::is_group;
use crate::{ControlError, Database, Result, base::list::List, milliseconds};

const DAY_MS: u64 = 24 * 3_600_000;
/// Samples that wait for a store that fails. The oldest are dropped.
const MAX_UNSAVED: usize = 20_000;
/// If a poll is later than this, Quorate has not watched: its machine was suspended, for example.
const OVERDUE_MS: u64 = 30_000;
const READING: &str = "reading the states of clusters";

/// Only for the names of its clusters.
pub(super) const STATES: List = List {
    table: "cluster_states",
    columns: "at",
    condition: "TRUE",
    doing: READING,
};

/// When Quorate was last known to run.
#[derive(Clone, Copy)]
pub(super) struct Heartbeat {
    pub(super) at: Timestamp,
    /// Whether it stopped in order then.
    pub(super) has_stopped: bool,
}

impl Heartbeat {
    pub(super) const fn running(at: Timestamp) -> Self {
        Self {
            at,
            has_stopped: false,
        }
    }
}

/// When [`StateLog::save`] writes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum SaveWhen {
    Always,
    Changed,
}

pub(crate) struct StateLog {
    pub(super) database: Database,
    recent: Mutex<RecentStates>,
    /// Held while saving, so that samples are written in order and readers find them.
    saving: tokio::sync::Mutex<()>,
}

#[derive(Default)]
struct RecentStates {
    /// Oldest first.
    days: BTreeMap<ClusterName, Vec<StateSample>>,
    unsaved: Vec<(ClusterName, StateSample)>,
    /// When the next poll is due, unless a gap has begun.
    due: BTreeMap<ClusterName, Timestamp>,
    /// False for commands next to the server, which must not write its heartbeat.
    is_watching: bool,
}

impl RecentStates {
    fn add(&mut self, key: &ClusterName, sample: StateSample) -> &[StateSample] {
        if let Some(due) = self.due.remove(key)
            && sample.at > due.plus_ms(OVERDUE_MS)
        {
            self.add(key, StateSample::gap(due));
        }
        let day = self.days.entry(key.clone()).or_default();
        // A group is watched only while somebody views it.
        if add_sample(day, sample) && !is_group(key) {
            self.unsaved.push((key.clone(), sample));
        }
        day
    }
}

impl StateLog {
    pub(crate) fn new(database: Database) -> Self {
        Self {
            database,
            recent: Mutex::default(),
            saving: tokio::sync::Mutex::new(()),
        }
    }

    /// Reads the last day of every cluster that has one, configured or not.
    pub(super) async fn load(&self, now: Timestamp) -> Result<()> {
        let names = STATES.clusters(&self.database, |_| true).await?;
        let days = self.between(&names, now.minus_ms(DAY_MS), now).await?;
        let mut recent = self.recent.lock();
        recent.days = days;
        recent.is_watching = true;
        Ok(())
    }

    pub(super) fn is_watching(&self) -> bool {
        self.recent.lock().is_watching
    }

    /// Takes the result of a poll. Returns the tolerated failures of the last day.
    pub(super) fn record(
        &self,
        key: &ClusterName,
        sample: StateSample,
        next_within: Duration,
    ) -> Vec<(Timestamp, Option<i64>)> {
        let mut recent = self.recent.lock();
        let history = tolerance_history(recent.add(key, sample));
        let due = sample.at.plus_ms(milliseconds(next_within));
        recent.due.insert(key.clone(), due);
        history
    }

    /// Begins a gap, because a poll has no result.
    pub(super) fn record_failure(&self, key: &ClusterName, at: Timestamp) {
        self.recent.lock().add(key, StateSample::gap(at));
    }

    /// Begins a gap, because the polling of this cluster or group has ended.
    pub(super) fn close(&self, key: &ClusterName, at: Timestamp) {
        let mut recent = self.recent.lock();
        if is_group(key) {
            recent.days.remove(key);
            recent.due.remove(key);
        } else {
            recent.add(key, StateSample::gap(at));
        }
    }

    /// Begins a gap for each cluster that has no later state.
    pub(super) fn close_all(&self, at: Timestamp) {
        let mut recent = self.recent.lock();
        let open: Vec<ClusterName> = recent
            .days
            .iter()
            .filter(|(_, day)| day.last().is_some_and(|sample| sample.at <= at))
            .map(|(key, _)| key.clone())
            .collect();
        for key in &open {
            recent.add(key, StateSample::gap(at));
        }
    }

    /// Writes the new samples with the heartbeat.
    pub(super) async fn save(&self, heartbeat: Heartbeat, when: SaveWhen) -> Result<()> {
        let _in_order = self.saving.lock().await;
        // They stay until they are written, because the caller may be cancelled.
        let unsaved = {
            let mut recent = self.recent.lock();
            let surplus = recent.unsaved.len().saturating_sub(MAX_UNSAVED);
            recent.unsaved.drain(..surplus);
            recent.unsaved.clone()
        };
        // The last space of a full disk is for more important rows.
        if (unsaved.is_empty() && when == SaveWhen::Changed) || self.database.reserve.is_in_use() {
            return Ok(());
        }
        let written = self.write(&unsaved, heartbeat).await;
        written.map_err(ControlError::store("saving the states of clusters"))?;
        self.recent.lock().unsaved.drain(..unsaved.len());
        Ok(())
    }

    async fn write(
        &self,
        samples: &[(ClusterName, StateSample)],
        heartbeat: Heartbeat,
    ) -> sqlx::Result<()> {
        let mut transaction = self.database.begin().await?;
        for (cluster, sample) in samples {
            // The clock may have been set back. One that is years behind must not delete all states.
            query("DELETE FROM cluster_states WHERE cluster = ? AND at > ? AND at <= ?")
                .bind(cluster.as_str())
                .bind(sample.at.unix_ms())
                .bind(sample.at.plus_ms(RETENTION_MS).unix_ms())
                .execute(&mut *transaction)
                .await?;
            query(
                "INSERT INTO cluster_states (id, cluster, at, state, tolerates)
                 VALUES ((SELECT COALESCE(MAX(id), 0) + 1 FROM cluster_states), ?, ?, ?, ?)",
            )
            .bind(cluster.as_str())
            .bind(sample.at.unix_ms())
            .bind(sample.state.as_str())
            .bind(sample.tolerates)
            .execute(&mut *transaction)
            .await?;
        }
        // A poll may have ended after the caller read the clock.
        let at = samples
            .iter()
            .fold(heartbeat.at, |at, (_, sample)| at.max(sample.at));
        query(
            "INSERT INTO heartbeat (id, at, has_stopped) VALUES (1, ?, ?)
             ON CONFLICT (id) DO UPDATE SET at = excluded.at, has_stopped = excluded.has_stopped",
        )
        .bind(at.unix_ms())
        .bind(heartbeat.has_stopped)
        .execute(&mut *transaction)
        .await?;
        transaction.commit().await
    }

    /// `None` before the first start.
    pub(super) async fn heartbeat(&self) -> Result<Option<Heartbeat>> {
        let row = query_as("SELECT at, has_stopped FROM heartbeat");
        let row: Option<(i64, bool)> = self.database.row(READING, row).await?;
        Ok(row.map(|(at, has_stopped)| Heartbeat {
            at: Timestamp::from_unix_ms(at),
            has_stopped,
        }))
    }

    /// The saved samples of a period, oldest first, beginning with the one that was current at `from`.
    pub(super) async fn between(
        &self,
        clusters: &[ClusterName],
        from: Timestamp,
        to: Timestamp,
    ) -> Result<BTreeMap<ClusterName, Vec<StateSample>>> {
        let rows = query_as(
            "SELECT cluster, at, state, tolerates FROM cluster_states WHERE id IN (
                 SELECT (SELECT earlier.id FROM cluster_states AS earlier
                         WHERE earlier.cluster = names.value AND earlier.at <= ?2
                         ORDER BY earlier.at DESC, earlier.id DESC LIMIT 1)
                 FROM json_each(?1) AS names
                 UNION ALL
                 SELECT id FROM cluster_states
                 WHERE cluster IN (SELECT value FROM json_each(?1)) AND at > ?2 AND at <= ?3
             ) ORDER BY at, id",
        )
        .bind(TextList(clusters))
        .bind(from.unix_ms())
        .bind(to.unix_ms());
        let rows: Vec<(String, i64, String, Option<i64>)> =
            self.database.rows(READING, rows).await?;
        let mut samples: BTreeMap<ClusterName, Vec<StateSample>> = BTreeMap::new();
        for (cluster, at, name, tolerates) in rows {
            let state = LaneState::ALL
                .into_iter()
                .find(|state| state.as_str() == name);
            samples
                .entry(ClusterName(cluster))
                .or_default()
                .push(StateSample {
                    at: Timestamp::from_unix_ms(at),
                    state: state.unwrap_or(LaneState::NotWatched),
                    tolerates,
                });
        }
        Ok(samples)
    }

    /// Deletes the states that have ended too long ago, and the oldest above `keep` of each cluster.
    pub(super) async fn delete_old(&self, permit: &DeletionPermit, keep: u64) -> Result<()> {
        let delete = query(
            "DELETE FROM cluster_states WHERE id IN (
                 SELECT id FROM (
                     SELECT id, at, state, LAG(at) OVER newest_first AS ended,
                         ROW_NUMBER() OVER newest_first AS place
                     FROM cluster_states
                     WINDOW newest_first AS (PARTITION BY cluster ORDER BY at DESC, id DESC)
                 ) AS ranked WHERE place > ?2 OR ended < ?1 OR (at < ?1 AND state = ?3))",
        )
        .bind(permit.now().minus_ms(RETENTION_MS).unix_ms())
        .bind(signed(keep))
        .bind(LaneState::NotWatched.as_str());
        self.database.execute("deleting old states", delete).await
    }
}
