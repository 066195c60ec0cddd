//! Snapshots and their copies, as they are stored and listed.

use std::path::PathBuf;

use quorate_domain::snapshots::PastSnapshot;
use quorate_model::{
    ChangeId, ClusterName, CopyState, DATA_DIRECTORY_COPY, RestoreTest, SnapshotOrigin, Timestamp,
};
use quorate_object_storage::{Digest, Signature, SnapshotManifest, StoredSnapshot};
use serde::{Deserialize, Serialize};

/// A snapshot that Quorate took, or found in a storage.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "independent fields of the REST API"
)]
pub struct Snapshot {
    pub id: String,
    pub cluster: ClusterName,
    pub change: ChangeId,
    /// The schedule that took it; `None` if a user did.
    pub schedule: Option<String>,
    /// The plan that took it as a safety copy, before a recovery or an upgrade.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plan: Option<String>,
    pub at: Timestamp,
    /// Size and SHA-256 before encryption.
    pub bytes: Option<u64>,
    pub sha256: Option<String>,
    pub index: Option<u64>,
    pub term: Option<u64>,
    /// `None` if the cluster keeps the snapshot itself, or if it is foreign.
    pub origin: Option<SnapshotOrigin>,
    /// Of the file on this machine, if it is encrypted.
    pub encrypted: Option<Digest>,
    /// `None` unless this installation has taken it with `encrypt_to`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) keys: Option<SnapshotKeys>,
    /// Whether this machine has the content for download. False for a damaged file.
    pub here: bool,
    /// No key of this installation has signed it. Quorate neither relies on it nor deletes it.
    pub foreign: bool,
    /// It is of an earlier history, so newer snapshots do not displace it.
    pub held: bool,
    /// An administrator has ended that.
    pub released: bool,
    /// In object storage. Also has the file on this machine while that is lost, as [`DATA_DIRECTORY_COPY`].
    pub copies: Vec<SnapshotCopy>,
    /// Its newest restore test. It has a row of its own, and is added when snapshots are listed.
    pub restore_test: Option<RestoreTest>,
    /// The file on this machine.
    #[serde(skip)]
    pub(crate) file: Option<PathBuf>,
}

/// The public keys that a snapshot is encrypted to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SnapshotKeys {
    pub(crate) digest: String,
    /// All snapshots of the cluster from this time on have had them. So a restore test still counts after its
    /// snapshot is deleted.
    pub(crate) since: Timestamp,
}

/// A copy of a snapshot in object storage.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotCopy {
    /// Name of the storage.
    pub storage: String,
    pub state: CopyState,
    pub encrypted: bool,
    /// Quorate has found it there, and has checked only its signature and size so far.
    #[serde(default)]
    pub unread: bool,
    /// Of its objects, when they were last checked.
    pub fingerprint: Option<String>,
    /// Why the newest attempt to store, check or delete it failed, and when.
    pub error: Option<String>,
    pub failed_at: Option<Timestamp>,
}

impl SnapshotCopy {
    pub(crate) fn pending(storage: String) -> Self {
        Self {
            storage,
            state: CopyState::Pending,
            encrypted: false,
            unread: false,
            fingerprint: None,
            error: None,
            failed_at: None,
        }
    }
}

impl Snapshot {
    /// A snapshot that only a storage has. Anybody may have written the texts of a foreign one.
    pub(crate) fn found(
        StoredSnapshot {
            manifest,
            signature,
            ..
        }: StoredSnapshot,
    ) -> Self {
        let foreign = signature != Signature::Valid;
        Self {
            change: ChangeId(manifest.id.clone()),
            id: manifest.id,
            cluster: manifest.cluster.as_str().into(),
            schedule: manifest.schedule.filter(|_| !foreign),
            at: manifest.at,
            bytes: Some(manifest.content.bytes),
            sha256: (!foreign).then_some(manifest.content.sha256),
            index: manifest.index,
            term: manifest.term,
            origin: (!foreign).then_some(manifest.origin),
            foreign,
            ..Self::default()
        }
    }

    pub(crate) fn content(&self) -> Option<Digest> {
        let (bytes, sha256) = self.bytes.zip(self.sha256.clone())?;
        Some(Digest { bytes, sha256 })
    }

    /// What the file on this machine must have.
    pub(crate) fn file_digest(&self) -> Option<Digest> {
        self.encrypted.clone().or_else(|| self.content())
    }

    /// `None` unless the file on this machine is missing or damaged.
    pub(crate) fn lost_file(&self) -> Option<&SnapshotCopy> {
        self.copy(DATA_DIRECTORY_COPY)
    }

    /// Describes the file on this machine.
    pub(crate) fn manifest(&self) -> Option<SnapshotManifest> {
        Some(SnapshotManifest {
            id: self.id.clone(),
            cluster: self.cluster.to_string(),
            origin: self.origin.clone()?,
            schedule: self.schedule.clone(),
            at: self.at,
            index: self.index,
            term: self.term,
            content: self.content()?,
            encrypted: self.encrypted.clone(),
        })
    }

    pub(crate) fn history(&self) -> Option<&str> {
        self.origin.as_ref().map(|origin| origin.history.as_str())
    }

    /// For retention in a storage, or with `None` on this machine. Retention concerns only snapshots with an
    /// origin.
    pub(crate) fn past(&self, storage: Option<&str>) -> Option<PastSnapshot<'_>> {
        Some(PastSnapshot {
            id: &self.id,
            at: self.at,
            bytes: self.bytes,
            index: self.index,
            history: self.history()?,
            is_released: self.released,
            schedule: self.schedule.as_deref(),
            is_stored: storage.map_or(self.here, |name| self.has_copy(name, CopyState::Stored)),
        })
    }

    /// Whether it can still be restored from somewhere. Without a size, the cluster keeps it.
    #[must_use]
    pub fn exists(&self) -> bool {
        let mut copies = self.copies.iter();
        self.here || self.bytes.is_none() || copies.any(|copy| copy.state == CopyState::Stored)
    }

    /// Whether it exists only as copies whose content Quorate has not read.
    #[must_use]
    pub fn is_unread(&self) -> bool {
        let mut stored = self
            .copies
            .iter()
            .filter(|copy| copy.state == CopyState::Stored)
            .peekable();
        !self.here && stored.peek().is_some() && stored.all(|copy| copy.unread)
    }

    pub(crate) fn copy(&self, storage: &str) -> Option<&SnapshotCopy> {
        self.copies.iter().find(|copy| copy.storage == storage)
    }

    pub(crate) fn has_copy(&self, storage: &str, state: CopyState) -> bool {
        self.copy(storage).is_some_and(|copy| copy.state == state)
    }

    /// Replaces the copy in the same storage.
    pub(crate) fn set_copy(&mut self, copy: SnapshotCopy) {
        let mut copies = self.copies.iter_mut();
        if let Some(present) = copies.find(|present| present.storage == copy.storage) {
            *present = copy;
        }
    }
}
