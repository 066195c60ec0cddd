//! Snapshots: their schedules, how long they are kept, and what their issues depend on.

use serde::{Deserialize, Serialize};

use crate::{ClusterName, Kind, Member, MemberId, Timestamp};

/// How many snapshots to keep: the last ones, and the newest of each of the last days, weeks and months
/// (in UTC) that have one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct KeepRule {
    pub last: u64,
    pub daily: u64,
    pub weekly: u64,
    pub monthly: u64,
}

/// The cluster that a snapshot was taken of. A value is `None` if the backend does not report it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotOrigin {
    pub kind: Option<Kind>,
    pub cluster_id: Option<String>,
    /// The ID of the first snapshot since the cluster was built, restored or recovered.
    pub history: String,
    /// Orders the snapshots of the cluster: the time in milliseconds since 1970, but always above that of the
    /// previous one, even if the clock went back.
    pub sequence: u64,
    /// When Quorate last noticed that the history of the cluster had changed.
    pub history_changed_at: Option<Timestamp>,
    /// Of the member that created the snapshot.
    pub version: Option<String>,
    /// The type of the seal that encrypts its secrets, such as `shamir` or `transit`.
    pub seal: Option<String>,
    /// How many keys unseal it, or with an automatic seal how many recovery keys there must be.
    #[serde(default)]
    pub seal_threshold: Option<u64>,
    /// The revision of its keys, at which a restored cluster begins.
    #[serde(default)]
    pub revision: Option<u64>,
    /// The members at that time, for a recovery when none is left to report them.
    #[serde(default)]
    pub members: Vec<Member>,
    /// The member that created it, and its command for offline recovery, if an agent publishes one.
    #[serde(default)]
    pub recovery_command: Option<(MemberId, Vec<String>)>,
}

/// A schedule with what a user may see of it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScheduleStatus {
    pub name: String,
    pub cron: String,
    pub time_zone: String,
    pub jitter_ms: u64,
    pub tags: Vec<String>,
    pub clusters: Vec<ScheduledCluster>,
    pub storage: Vec<String>,
    pub encrypted: bool,
    /// `None`: nothing is deleted.
    pub keep: Option<KeepRule>,
    pub alert_after_ms: Option<u64>,
    pub restore_test_within_ms: Option<u64>,
    pub paused: bool,
    /// The next planned time, without jitter; `None` while it is paused.
    pub next: Option<Timestamp>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScheduledCluster {
    pub name: ClusterName,
    /// Why the newest run failed.
    pub error: Option<String>,
    /// IDs of the snapshots that the next run deletes.
    pub to_delete: Vec<String>,
}

/// What the issues about snapshots depend on. Empty for clusters without a schedule, except for the
/// newest snapshot and the sizes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotStatus {
    /// Snapshots are late if there was no good one for this long.
    pub alert_after_ms: Option<u64>,
    /// When the newest good snapshot was taken; if there was none since then, when its schedule was added. Like
    /// `alert_after_ms`, it is of the schedule that is late first.
    pub good_at: Option<Timestamp>,
    /// Why the newest scheduled run, or the newest copy to a storage, failed.
    pub failure: Option<String>,
    /// How many copies have recently disappeared from storages or were damaged, and from which.
    pub lost: u64,
    pub lost_in: Vec<String>,
    /// A storage with snapshots that cannot be listed, and why.
    pub unlisted: Option<(String, String)>,
    /// Sizes of the newest files in bytes, newest first.
    pub sizes: Vec<u64>,
    /// The storages that have the newest snapshot.
    pub stored_in: Vec<String>,
    /// The next planned time of all schedules.
    pub next: Option<Timestamp>,
}
