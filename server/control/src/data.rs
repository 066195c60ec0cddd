//! What use cases take and return.

use std::collections::BTreeMap;

use quorate_domain::{
    cluster::ClusterName, job::ChangeId, permission::Grant, timestamp::Timestamp,
};
use serde::{Deserialize, Serialize};

/// What a change request contains in addition to the action.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangeParameters {
    /// Either this or `fingerprint` is required.
    pub revision: Option<String>,
    pub fingerprint: Option<String>,
    pub reason: String,
    pub ticket: Option<String>,
    pub idempotency_key: Option<String>,
    /// The group to change, in a multi-group program.
    pub group: Option<String>,
    /// For snapshots: the storages that receive a copy. `None`: those of the cluster's schedules.
    #[serde(default)]
    pub storage: Option<Vec<String>>,
}

/// A local account.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Account {
    pub id: String,
    pub name: String,
    pub grants: Vec<Grant>,
    pub disabled: bool,
    pub has_password: bool,
    pub created_at: Timestamp,
    pub last_sign_in: Option<Timestamp>,
}

/// An API token, without its secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Token {
    pub id: String,
    pub name: String,
    /// The grants at creation; in the list of tokens, the effective ones.
    pub grants: Vec<Grant>,
    pub created_at: Timestamp,
    pub expires_at: Timestamp,
    pub last_used: Option<Timestamp>,
    pub revoked: bool,
    /// Whether `grants` are fewer than at creation, because the creator has lost grants since.
    #[serde(default)]
    pub cut: bool,
}

/// A session in the list of sessions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Session {
    /// SHA-256 of the session id: enough to end the session, useless to use it.
    pub hash: String,
    pub account: String,
    pub created_at: Timestamp,
    pub last_seen: Timestamp,
    pub expires_at: Timestamp,
    pub peer: Option<String>,
    pub user_agent: Option<String>,
    pub current: bool,
}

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
    #[serde(default)]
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

/// One page of a list.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Page<T> {
    pub items: Vec<T>,
    pub next: Option<String>,
}

impl<T> Page<T> {
    /// The first `limit` of `items`. If there are more, the number of the last one is the cursor.
    pub(crate) fn of(mut items: Vec<T>, limit: u32, number: impl Fn(&T) -> u64) -> Self {
        let limit = usize::try_from(limit).unwrap_or(usize::MAX);
        let more = items.len() > limit;
        items.truncate(limit);
        let last = items.last().filter(|_| more);
        let next = last.map(|item| number(item).to_string());
        Self { items, next }
    }
}

/// A stored session.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SessionRecord {
    /// `None` before sign-in.
    pub account: Option<String>,
    pub data: BTreeMap<String, serde_json::Value>,
    pub expires_at: Timestamp,
    pub peer: Option<String>,
    pub user_agent: Option<String>,
}
