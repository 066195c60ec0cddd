//! The result of starting the real program from a stored snapshot.

use serde::{Deserialize, Serialize};

use crate::{ClusterName, Timestamp};

/// What a restore test has proved.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RestoreLevel {
    /// The program accepts the snapshot. That does not prove that anybody has its keys.
    Loads,
    /// The program has also decrypted the data with the given keys.
    Decrypts,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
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
