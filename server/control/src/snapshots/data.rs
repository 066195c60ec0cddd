//! Snapshots and their copies, as they are stored and listed.

use quorate_domain::{cluster::ClusterName, job::ChangeId, timestamp::Timestamp};
use serde::{Deserialize, Serialize};

/// A snapshot taken through Quorate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Snapshot {
    pub id: String,
    pub cluster: ClusterName,
    pub change: ChangeId,
    /// The schedule that took it; `None` if a user did.
    pub schedule: Option<String>,
    pub at: Timestamp,
    pub bytes: Option<u64>,
    pub sha256: Option<String>,
    pub index: Option<u64>,
    pub term: Option<u64>,
    /// Whether this machine has the content for download.
    pub here: bool,
    /// In object storage.
    pub copies: Vec<SnapshotCopy>,
}

/// A copy of a snapshot in object storage.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotCopy {
    /// Name of the storage.
    pub storage: String,
    pub state: CopyState,
    pub encrypted: bool,
    /// Why the newest attempt to store or delete it failed, and when.
    pub error: Option<String>,
    pub failed_at: Option<Timestamp>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CopyState {
    /// Not complete yet. Quorate tries again while it has the file.
    Pending,
    /// Complete: it was read back after the upload.
    Stored,
    /// No longer complete, but the storage may still have parts of it.
    Deleting,
    Deleted,
}

impl SnapshotCopy {
    pub(crate) fn pending(storage: String) -> Self {
        Self {
            storage,
            state: CopyState::Pending,
            encrypted: false,
            error: None,
            failed_at: None,
        }
    }
}

impl Snapshot {
    pub(crate) fn has_copy(&self, storage: &str, state: CopyState) -> bool {
        let mut copies = self.copies.iter();
        copies.any(|copy| copy.storage == storage && copy.state == state)
    }

    /// Replaces the copy in the same storage.
    pub(crate) fn set_copy(&mut self, copy: SnapshotCopy) {
        let mut copies = self.copies.iter_mut();
        if let Some(present) = copies.find(|present| present.storage == copy.storage) {
            *present = copy;
        }
    }
}
