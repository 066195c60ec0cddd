//! The snapshots of all clusters, and their schedules.

use leptos::prelude::*;
use quorate_domain::{cluster::ClusterName, snapshots::ScheduleStatus, timestamp::Timestamp};
use serde::{Deserialize, Serialize};
use server_fn::codec::Json;

#[cfg(feature = "ssr")]
use super::Caller;
use super::Failure;

/// A snapshot that still exists.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotRow {
    pub id: String,
    pub cluster: ClusterName,
    pub at: Timestamp,
    pub bytes: Option<u64>,
    /// Quorate has the file.
    pub is_file: bool,
    /// Quorate has verified it. Otherwise the cluster keeps the snapshot.
    pub is_verified: bool,
    /// The storages that have a copy.
    pub stored_in: Vec<String>,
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
}

/// Snapshots of each cluster in its trend.
#[cfg(feature = "ssr")]
const TREND: u32 = 14;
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
) -> Result<SnapshotOverview, Failure> {
    let Caller { control, operator } = Caller::from_context()?;
    let snapshots = &control.snapshots;
    let newest = snapshots.newest_of_each_cluster(&operator, TREND).await?;
    let (cluster, after) = (cluster.as_deref(), after.as_deref());
    let page = snapshots.list(&operator, cluster, after, ROWS).await?;
    Ok(SnapshotOverview {
        snapshots: rows(newest),
        page: rows(page.items),
        next: page.next,
        schedules: control.schedules.list(&operator).await?,
    })
}

#[cfg(feature = "ssr")]
fn rows(snapshots: Vec<quorate_control::Snapshot>) -> Vec<SnapshotRow> {
    use quorate_control::CopyState;

    let rows = snapshots.into_iter().map(|snapshot| {
        let copies = snapshot.copies.into_iter();
        let stored = copies.filter(|copy| copy.state == CopyState::Stored);
        SnapshotRow {
            id: snapshot.id,
            cluster: snapshot.cluster,
            at: snapshot.at,
            bytes: snapshot.bytes,
            is_file: snapshot.here,
            is_verified: snapshot.sha256.is_some(),
            stored_in: stored.map(|copy| copy.storage).collect(),
        }
    });
    // A verified snapshot that is nowhere was deleted to save space.
    let is_left = |row: &SnapshotRow| row.is_file || !row.is_verified || !row.stored_in.is_empty();
    rows.filter(is_left).collect()
}
