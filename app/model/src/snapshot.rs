//! Snapshots: their schedules, how long they are kept, their restore tests, and what their issues depend on.

use serde::{Deserialize, Serialize};

use crate::{ChangeId, ClusterName, Kind, Member, MemberId, Timestamp};

/// In place of the name of a storage, for a file on Quorate's machine that is missing or damaged. No storage can
/// have this name.
pub const DATA_DIRECTORY_COPY: &str = "the data directory";

/// How many snapshots to keep: the last ones, and the newest of each of the last days, weeks and months
/// (in UTC) that have one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct KeepRule {
    pub last: u64,
    pub daily: u64,
    pub weekly: u64,
    pub monthly: u64,
}

/// The cluster that a snapshot was taken of. A value is `None` if the backend does not report it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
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
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Schedule))]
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
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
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
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct SnapshotStatus {
    /// Snapshots are late if there was no good one for this long.
    pub alert_after_ms: Option<u64>,
    /// When the newest good snapshot was taken; if there was none since then, when its schedule was added. Like
    /// `alert_after_ms`, it is of the schedule that is late first.
    pub good_at: Option<Timestamp>,
    /// Like `good_at` and `alert_after_ms`, for the schedules without `alert_after`. Only the rules need this.
    #[serde(skip)]
    pub default_limit: Option<(Timestamp, u64)>,
    /// The storages that get no copies, because they would be in plain text. Only the rules need this.
    #[serde(skip)]
    pub refused_storages: Vec<String>,
    /// Why the newest scheduled run, or the newest copy to a storage, failed.
    pub failure: Option<String>,
    /// `failure` is that of a copy, and Quorate still has the file. Only the rules need this.
    #[serde(skip)]
    pub is_copy_retried: bool,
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

/// What a restore test has proved.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum RestoreLevel {
    /// The program accepts the snapshot. That does not prove that anybody has its keys.
    Loads,
    /// The program has also decrypted the data with the given keys.
    Decrypts,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum RestoreFailure {
    /// It cannot be read from where it is stored.
    NotFetched,
    /// Its content, its manifest or its signature has changed.
    Damaged,
    /// The identity, the seal key or the unseal keys do not fit.
    WrongKey,
    /// It was taken of another cluster.
    OtherCluster,
    /// The program rejects it, or does not start with it.
    NotLoaded,
    /// Keys were given, but this machine cannot isolate the program.
    NotIsolated,
}

/// What `quorate snapshot test --json` prints, and reports to the server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct RestoreTest {
    pub cluster: ClusterName,
    /// The ID of the snapshot, and when it was taken. `None` if none was found.
    pub snapshot: Option<String>,
    pub snapshot_at: Option<Timestamp>,
    /// When the test ended. The server sets its own time.
    pub at: Timestamp,
    pub passed: bool,
    /// The most that was proved, also by a test that then failed.
    pub level: Option<RestoreLevel>,
    pub failure: Option<RestoreFailure>,
    /// Full sentences: what was proved and what was not, or why it failed and what to do.
    pub text: String,
    /// "etcd 3.6.14"
    pub program: Option<String>,
    /// The number of keys or entries.
    pub keys: Option<u64>,
    pub revision: Option<u64>,
    /// The program had no access to the network and to the files of this machine.
    pub is_isolated: bool,
    /// Of the whole test. The command prints it as `seconds` too.
    pub duration_ms: u64,
}

/// What the issues and metrics about restore tests depend on. It is not part of a view.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoreTestStatus {
    pub newest: Option<RestoreTest>,
    pub newest_passed: Option<RestoreTest>,
    /// Tests are overdue if none has passed for this long.
    pub within_ms: Option<u64>,
    /// When the last test passed that counts; if there is none, when its schedule began to require tests. Like
    /// `within_ms`, it is of the schedule that is overdue first.
    pub good_at: Option<Timestamp>,
}

/// Only a copy that is `stored` is complete. `missing`, `damaged`: somebody else has deleted or changed it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum CopyState {
    /// Not complete yet. Quorate tries again while it has the file.
    Pending,
    /// Complete: it was read back after the upload.
    Stored,
    /// No longer complete, but the storage may still have parts of it.
    Deleting,
    Deleted,
    /// The storage no longer has it, although Quorate has not deleted it.
    Missing,
    /// The storage has something else under its name.
    Damaged,
}

impl CopyState {
    #[must_use]
    pub const fn is_lost(self) -> bool {
        matches!(self, Self::Missing | Self::Damaged)
    }
}

/// The snapshots of an earlier history, which stay until an administrator releases them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct HeldSnapshots {
    pub cluster: ClusterName,
    pub history: String,
    pub count: u64,
    /// The ID and the time of the newest one.
    pub newest: String,
    pub newest_at: Timestamp,
}

/// A snapshot that a user started through a schedule.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct StartedRun {
    pub cluster: ClusterName,
    pub change: Option<ChangeId>,
    /// Why it was not started.
    pub error: Option<String>,
}
