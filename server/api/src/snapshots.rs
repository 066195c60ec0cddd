//! Snapshots, their schedules and their restore tests.

use quorate_model::{
    ChangeId, ClusterName, CopyState, RestoreFailure, RestoreLevel, RestoreTest, SnapshotOrigin,
    Timestamp,
};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::input::whole_number;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Snapshot)]
pub struct SnapshotResponse {
    pub id: String,
    pub cluster: ClusterName,
    pub change: ChangeId,
    /// The schedule that took it; `None` if a user did.
    pub schedule: Option<String>,
    /// The plan that took it as a safety copy, before a recovery or an upgrade.
    pub plan: Option<String>,
    pub at: Timestamp,
    /// Before encryption, like `sha256`.
    pub bytes: Option<u64>,
    pub sha256: Option<String>,
    pub index: Option<u64>,
    pub term: Option<u64>,
    /// `None` if the cluster keeps the snapshot itself, or if it is foreign.
    pub origin: Option<SnapshotOrigin>,
    /// The file that can be downloaded, if that is encrypted with age.
    pub encrypted: Option<EncryptedFile>,
    /// Whether the file can be downloaded. Old files are deleted, but their entries stay.
    pub here: bool,
    /// No key of this installation has signed it. Quorate neither relies on it nor deletes it.
    pub foreign: bool,
    /// It is of an earlier history, so newer snapshots do not displace it.
    pub held: bool,
    /// An administrator has released its history.
    pub released: bool,
    /// In object storage. Also has the file on the server while that is missing or damaged.
    pub copies: Vec<SnapshotCopyResponse>,
    /// Its newest restore test.
    pub restore_test: Option<RestoreTest>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct EncryptedFile {
    pub bytes: u64,
    pub sha256: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = SnapshotCopy)]
pub struct SnapshotCopyResponse {
    /// The name of the storage, or `the data directory` for the file on the server.
    pub storage: String,
    pub state: CopyState,
    pub encrypted: bool,
    /// Quorate has found it there, and has checked only its signature and size so far.
    pub unread: bool,
    /// Why the newest attempt to store, check or delete it failed.
    pub error: Option<String>,
    pub failed_at: Option<Timestamp>,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ReleaseSnapshotsRequest {
    /// From `/held-snapshots`.
    pub history: String,
    /// Saved in the audit log.
    #[serde(default)]
    #[schema(required, min_length = 1, max_length = 500)]
    pub reason: String,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RunScheduleRequest {
    /// Checked for each cluster, like the reason of a change. Without a valid one, each item has an `error`.
    pub reason: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SchedulePause {
    pub paused: bool,
}

/// What `quorate snapshot test --json` prints.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RestoreTestReport {
    /// If it is given, it must be the cluster in the path.
    pub cluster: Option<ClusterName>,
    /// The ID of the snapshot; `None` if none was found.
    #[schema(max_length = 200)]
    pub snapshot: Option<String>,
    /// When the snapshot was taken. If Quorate knows the snapshot, it uses its own record.
    pub snapshot_at: Option<Timestamp>,
    /// Ignored: Quorate uses its own clock.
    pub at: Option<Timestamp>,
    /// If true, `level` and `snapshot` are required, and otherwise `failure`.
    #[serde(default)]
    pub passed: bool,
    /// The most that was proved. `loads` does not prove that anybody has the keys.
    pub level: Option<RestoreLevel>,
    pub failure: Option<RestoreFailure>,
    /// One line: what was proved, or why the test failed.
    #[schema(min_length = 1, max_length = 2000)]
    pub text: String,
    /// Its name and version.
    #[schema(max_length = 200)]
    pub program: Option<String>,
    /// The number of keys or entries.
    #[serde(default, deserialize_with = "whole_number")]
    pub keys: Option<u64>,
    #[serde(default, deserialize_with = "whole_number")]
    pub revision: Option<u64>,
    /// The program had no access to the network and to the files of its machine.
    #[serde(default)]
    pub is_isolated: bool,
    #[serde(default, deserialize_with = "whole_number")]
    pub duration_ms: Option<u64>,
    /// Ignored: the same as `duration_ms`.
    pub seconds: Option<f64>,
}

impl RestoreTestReport {
    /// `cluster` is the one in the path.
    pub fn into_test(self, cluster: &str) -> RestoreTest {
        RestoreTest {
            cluster: self.cluster.unwrap_or_else(|| cluster.into()),
            snapshot: self.snapshot,
            snapshot_at: self.snapshot_at,
            at: self.at.unwrap_or_default(),
            passed: self.passed,
            level: self.level,
            failure: self.failure,
            text: self.text,
            program: self.program,
            keys: self.keys,
            revision: self.revision,
            is_isolated: self.is_isolated,
            duration_ms: self.duration_ms.unwrap_or_default(),
        }
    }
}

impl From<RestoreTest> for RestoreTestReport {
    fn from(test: RestoreTest) -> Self {
        Self {
            cluster: Some(test.cluster),
            snapshot: test.snapshot,
            snapshot_at: test.snapshot_at,
            at: Some(test.at),
            passed: test.passed,
            level: test.level,
            failure: test.failure,
            text: test.text,
            program: test.program,
            keys: test.keys,
            revision: test.revision,
            is_isolated: test.is_isolated,
            duration_ms: Some(test.duration_ms),
            seconds: Some(std::time::Duration::from_millis(test.duration_ms).as_secs_f64()),
        }
    }
}
