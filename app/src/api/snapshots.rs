//! The snapshots of all clusters, and their schedules.

use leptos::prelude::*;
use quorate_model::{ClusterName, NextStep, ScheduleStatus, Timestamp};
#[cfg(feature = "ssr")]
use quorate_model::{ClusterSummary, IssueCode, RestoreLevel, RestoreTest};
use serde::{Deserialize, Serialize};
use server_fn::codec::Json;

#[cfg(feature = "ssr")]
use super::Caller;
use super::RequestFailure;

/// A snapshot that exists, or should.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotRow {
    pub id: String,
    pub cluster: ClusterName,
    pub at: Timestamp,
    pub bytes: Option<u64>,
    /// Quorate has the file.
    pub is_file: bool,
    /// A plan took it before a recovery or an upgrade.
    pub is_safety_copy: bool,
    pub check: SnapshotCheck,
    /// The storages that have a copy.
    pub stored_in: Vec<String>,
    /// The result of its newest restore test.
    pub restore_state: RestoreState,
}

/// What restore tests have shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RestoreState {
    Untested,
    Failed,
    Overdue,
    /// It loads, but it is not proved that anybody can decrypt it.
    WithoutKeys,
    Passed,
}

/// The newest restore test of a cluster. The server writes its texts, which keeps the browser program small.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoreTestRow {
    pub cluster: ClusterName,
    /// The ID of the tested snapshot.
    pub snapshot: Option<String>,
    pub state: RestoreState,
    pub at: Option<Timestamp>,
    /// Labels and values.
    pub facts: Vec<(String, String)>,
}

/// What Quorate knows about the content of a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SnapshotCheck {
    Verified,
    /// The cluster keeps the snapshot, so Quorate cannot read it.
    InCluster,
    /// Found in a storage with a valid signature; its content was not read yet.
    Unread,
    /// Of an earlier history.
    Held,
    /// No key of this installation has signed it.
    Foreign,
    /// Its file on the server is missing or damaged, and no copy in a storage is.
    FileLost,
    /// A copy in a storage is missing or damaged.
    Lost,
}

/// What the snapshots page shows.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotOverview {
    /// The last snapshots of each cluster, newest first.
    pub snapshots: Vec<SnapshotRow>,
    /// One page of all snapshots, newest first.
    pub page: Vec<SnapshotRow>,
    /// The cursor of the next, older page.
    pub next: Option<String>,
    pub schedules: Vec<ScheduleStatus>,
    /// A cluster that needs a schedule, and how to add it.
    pub unscheduled: Option<(ClusterName, NextStep)>,
    /// For each earlier history, a sentence and the command that releases its snapshots.
    pub held: Vec<(String, String)>,
    /// Of the clusters that have a test or can have one.
    pub restore_tests: Vec<RestoreTestRow>,
}

#[cfg(feature = "ssr")]
const ROWS: u32 = 100;

/// Snapshots and schedules of the clusters that the caller may see. `cluster` and `after` choose the
/// page.
///
/// # Errors
/// If nobody is signed in, if the caller may not see `cluster`, or if the store cannot be read.
#[server(name = ReadSnapshots, prefix = "/api/ui", endpoint = "snapshots", input = Json)]
pub async fn list(
    cluster: Option<String>,
    after: Option<String>,
) -> Result<SnapshotOverview, RequestFailure> {
    use quorate_domain::text;

    let Caller { control, operator } = Caller::from_context()?;
    let snapshots = &control.snapshots;
    let cluster = cluster.as_deref();
    let after = after.as_deref();
    // First, because it checks the files that have changed.
    let page = snapshots.list(&operator, cluster, after, ROWS).await?;
    let newest = snapshots.newest_of_each_cluster(&operator);
    let held = snapshots.held(&operator).into_iter().map(|held| {
        let cluster = held.cluster.as_str();
        let at = held.newest_at.in_words();
        let sentence = text::snapshots_held(cluster, held.count, &at);
        (sentence, text::release_command(cluster, &held.history))
    });
    let tests = snapshots.newest_restore_tests(&operator);
    let clusters = control.monitor.rows(&operator);
    let restore_tests = clusters.iter().filter_map(|cluster| {
        let test = tests.iter().find(|test| test.cluster == cluster.name);
        RestoreTestRow::of(cluster, test)
    });
    let restore_tests = restore_tests.collect();
    Ok(SnapshotOverview {
        restore_tests,
        snapshots: rows(newest),
        page: rows(page.items),
        next: page.next,
        held: held.collect(),
        unscheduled: snapshots.first_unscheduled(&operator, cluster),
        schedules: control.schedules.list(&operator).await?,
    })
}

#[cfg(feature = "ssr")]
impl RestoreState {
    /// `best`: the most that a test of this backend can prove.
    fn of(test: Option<&RestoreTest>, best: Option<RestoreLevel>) -> Self {
        match test {
            None => Self::Untested,
            Some(test) if !test.passed => Self::Failed,
            Some(test) if test.level < best => Self::WithoutKeys,
            Some(_) => Self::Passed,
        }
    }
}

#[cfg(feature = "ssr")]
impl RestoreTestRow {
    pub(crate) fn of(cluster: &ClusterSummary, test: Option<&RestoreTest>) -> Option<Self> {
        let best = cluster.kind.profile().best_restore_level;
        let mut codes = cluster.issues.iter().map(|issue| issue.code);
        let is_overdue = codes.any(|code| code == IssueCode::RestoreTestOverdue);
        let state = match RestoreState::of(test, best) {
            state if is_overdue && state != RestoreState::Failed => RestoreState::Overdue,
            state => state,
        };
        let facts = test.map(|test| crate::words::snapshots::restore_test_facts(test, best));
        (best.is_some() || test.is_some()).then(|| Self {
            cluster: cluster.name.clone(),
            snapshot: test.and_then(|test| test.snapshot.clone()),
            state,
            at: test.map(|test| test.at),
            facts: facts.unwrap_or_default(),
        })
    }
}

#[cfg(feature = "ssr")]
fn rows(snapshots: Vec<quorate_control::Snapshot>) -> Vec<SnapshotRow> {
    use quorate_model::{CopyState, DATA_DIRECTORY_COPY};

    let rows = snapshots.into_iter().filter_map(|snapshot| {
        let lost = || snapshot.copies.iter().filter(|copy| copy.state.is_lost());
        let check = if snapshot.foreign {
            SnapshotCheck::Foreign
        } else if lost().any(|copy| copy.storage != DATA_DIRECTORY_COPY) {
            SnapshotCheck::Lost
        } else if lost().next().is_some() {
            SnapshotCheck::FileLost
        } else if !snapshot.exists() {
            // Retention has deleted it.
            return None;
        } else if snapshot.held {
            SnapshotCheck::Held
        } else if snapshot.is_unread() {
            SnapshotCheck::Unread
        } else if snapshot.sha256.is_some() {
            SnapshotCheck::Verified
        } else {
            SnapshotCheck::InCluster
        };
        let kind = snapshot.origin.as_ref().and_then(|origin| origin.kind);
        let best = kind.and_then(|kind| kind.profile().best_restore_level);
        let restore_state = RestoreState::of(snapshot.restore_test.as_ref(), best);
        let stored = snapshot
            .copies
            .into_iter()
            .filter(|copy| copy.state == CopyState::Stored);
        Some(SnapshotRow {
            id: snapshot.id,
            cluster: snapshot.cluster,
            at: snapshot.at,
            bytes: snapshot.bytes,
            is_file: snapshot.here,
            is_safety_copy: snapshot.plan.is_some(),
            check,
            stored_in: stored.map(|copy| copy.storage).collect(),
            restore_state,
        })
    });
    rows.collect()
}
