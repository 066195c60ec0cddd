//! Compares the rows of a cluster's snapshots with what a storage really has. The storage wins: snapshots that
//! only it has get a row, and copies that are gone or were changed there are marked and reported.

use std::collections::{BTreeMap, BTreeSet};

use futures::StreamExt as _;
use quorate_audit_log::{Draft, signing_keys};
use quorate_audit_verify::note::VerifierKey;
use quorate_model::{
    ClusterName, CopyState, Timestamp,
    audit::{AuditAction, Outcome},
};
use quorate_object_storage::{
    Digest, Signature, SnapshotName, Storage, StorageError, StorageSettings, StoredSnapshot,
};
use serde_json::json;
use uuid::Uuid;

use super::Rules;
use crate::{Result, Snapshot, SnapshotCopy, Snapshots};

/// Manifests that are read at the same time.
const PARALLEL_READS: usize = 8;
/// IDs that one audit entry names.
const NAMED_IDS: usize = 20;

/// Which objects a comparison reads completely.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Reading {
    /// A new machine must not download the snapshots of a year just to list them.
    Changed,
    AlsoUnread,
}

/// One comparison.
struct Inventory<'a> {
    name: &'a str,
    storage: Storage,
    keys: Vec<VerifierKey>,
    now: Timestamp,
    reading: Reading,
    /// The IDs of the snapshots that are lost in another place. Their objects are read in any case.
    suspects: BTreeSet<String>,
}

/// What has to change in the rows.
#[derive(Default)]
struct Differences<'a> {
    found: Vec<Snapshot>,
    /// By the ID of the snapshot.
    copies: Vec<(&'a str, SnapshotCopy)>,
    /// Foreign snapshots that are gone.
    gone: Vec<&'a str>,
    /// Why a snapshot could not be read, for a reason that may pass.
    error: Option<String>,
}

impl Snapshots {
    /// Returns the storage if the rows now show all that it has of the cluster.
    pub(super) async fn take_inventory(
        &self,
        rules: &Rules,
        settings: &StorageSettings,
        reading: Reading,
    ) -> Result<Option<Storage>> {
        let (cluster, _) = rules.scope.get();
        // Before the listing: a copy that is stored in between must not seem to be missing.
        let rows = self.snapshot_table.of_cluster(cluster).await?;
        let listing = async {
            let storage = settings.connect()?;
            let listed = storage.snapshots(Some(cluster.as_str())).await?;
            Ok::<_, StorageError>((storage, listed))
        };
        let listing = listing.await;
        let key = (cluster.clone(), settings.name.clone());
        let (storage, listed) = match listing {
            Ok(listing) => listing,
            Err(error) => {
                tracing::warn!(%error, storage = settings.name, "cannot list snapshots");
                self.unlisted.lock().insert(key, error.to_string());
                return Ok(None);
            }
        };
        let inventory = Inventory {
            name: &settings.name,
            storage,
            keys: signing_keys::trusted(&self.core.log).await?,
            now: self.core.now(),
            reading,
            suspects: self.file_checks.suspects(&rows, &settings.name),
        };
        let mut differences = inventory.compare(&rows, &listed).await;
        let keep = rules.settings.keep_rules(rules.scope.get(), inventory.name);
        inventory.add_missing(&rows, &listed, keep.is_empty(), &mut differences);
        let table = &self.snapshot_table;
        for found in std::mem::take(&mut differences.found) {
            // A planted manifest may have the ID of another cluster's snapshot.
            let other = table.by_id(&found.id).await?;
            if other.is_none_or(|other| other.foreign && !found.foreign) {
                differences.found.push(found);
            }
        }
        self.record(cluster, inventory.name, &differences).await;
        table.delete(&differences.gone).await?;
        table.insert(&differences.found).await?;
        table.update_copies(&differences.copies).await?;
        for (id, copy) in &differences.copies {
            if copy.state.is_lost()
                && let Some(row) = rows.iter().find(|row| row.id == *id)
                && row.has_copy(inventory.name, CopyState::Stored)
            {
                self.check_other_places(row, inventory.name);
            }
        }
        let Some(error) = differences.error else {
            self.file_checks
                .clear_suspects(&inventory.suspects, inventory.name);
            self.unlisted.lock().remove(&key);
            return Ok(Some(inventory.storage));
        };
        self.unlisted.lock().insert(key, error);
        Ok(None)
    }

    /// The rows show the truth even while the audit log cannot be written.
    async fn record(&self, cluster: &ClusterName, storage: &str, differences: &Differences<'_>) {
        let lost = differences
            .copies
            .iter()
            .filter(|(_, copy)| copy.state != CopyState::Stored);
        let lost: Vec<&str> = lost.map(|(id, _)| *id).collect();
        let found: Vec<&str> = differences
            .found
            .iter()
            .map(|snapshot| snapshot.id.as_str())
            .collect();
        for (action, ids, what, outcome) in [
            (
                AuditAction::SnapshotsLost,
                lost,
                "missing or damaged",
                Outcome::Failed,
            ),
            (
                AuditAction::SnapshotsFound,
                found,
                "newly found",
                Outcome::Succeeded,
            ),
        ] {
            if ids.is_empty() {
                continue;
            }
            let text = format!("Snapshots of {cluster} {what} in {storage}: {}.", ids.len());
            let mut draft = Draft::console(action, text).with_outcome(outcome);
            draft.seen = json!({ "storage": storage, "ids": ids.get(..NAMED_IDS).unwrap_or(&ids) });
            draft.cluster = Some(cluster.clone());
            if let Err(error) = self.core.log.append(draft).await {
                tracing::error!(%error, "cannot record what a storage has");
            }
        }
    }
}

impl Inventory<'_> {
    /// Reads the listed snapshots that are new or have changed.
    async fn compare<'a>(
        &self,
        rows: &'a [Snapshot],
        listed: &BTreeMap<SnapshotName, String>,
    ) -> Differences<'a> {
        let rows: BTreeMap<&str, &Snapshot> =
            rows.iter().map(|row| (row.id.as_str(), row)).collect();
        let mut reads = Vec::new();
        for (name, fingerprint) in listed {
            let row = rows.get(name.id.as_str()).copied();
            let copy = row.and_then(|row| row.copy(self.name));
            let is_foreign = row.is_some_and(|row| row.foreign);
            let fingerprint = self.with_keys(fingerprint, is_foreign);
            let is_unchanged =
                copy.is_some_and(|copy| copy.fingerprint.as_ref() == Some(&fingerprint));
            let is_due = self.reading == Reading::AlsoUnread
                && !is_foreign
                && copy.is_some_and(|copy| copy.unread);
            let is_suspect = self.suspects.contains(&name.id);
            if (is_due || is_suspect || !is_unchanged) && Uuid::try_parse(&name.id).is_ok() {
                reads.push(async move { (name, row, self.read(name, row).await) });
            }
        }
        let mut reads = futures::stream::iter(reads).buffered(PARALLEL_READS);
        let mut differences = Differences::default();
        while let Some((name, row, read)) = reads.next().await {
            let fingerprint = listed.get(name).map_or("", String::as_str);
            self.judge(row, read, fingerprint, &mut differences);
        }
        differences
    }

    /// A foreign snapshot is read again when the keys change.
    fn with_keys(&self, fingerprint: &str, is_foreign: bool) -> String {
        if is_foreign {
            Digest::of(format!("{fingerprint}{:?}", self.keys).as_bytes()).sha256
        } else {
            fingerprint.to_owned()
        }
    }

    /// Also returns whether the content is unread.
    async fn read(
        &self,
        name: &SnapshotName,
        row: Option<&Snapshot>,
    ) -> Result<(StoredSnapshot, bool), StorageError> {
        let stored = self.storage.snapshot(name, &self.keys).await?;
        let Some(row) = row.filter(|row| !row.foreign) else {
            return Ok((stored, true));
        };
        let is_same = row.content().as_ref() == Some(&stored.manifest.content);
        if stored.signature != Signature::Valid || !is_same {
            let problem = "its manifest is not the one that Quorate has signed";
            return Err(StorageError::Changed(problem.to_owned()));
        }
        let Some(copy) = row.copy(self.name) else {
            return Ok((stored, true));
        };
        // An upload has read it back a moment ago.
        let is_uploaded = matches!(copy.state, CopyState::Pending | CopyState::Stored);
        if !is_uploaded || copy.fingerprint.is_some() || self.suspects.contains(&row.id) {
            self.storage.verify_object(&stored.manifest).await?;
        }
        Ok((stored, false))
    }

    fn judge<'a>(
        &self,
        row: Option<&'a Snapshot>,
        read: Result<(StoredSnapshot, bool), StorageError>,
        fingerprint: &str,
        differences: &mut Differences<'a>,
    ) {
        let (state, problem) = match read {
            Ok((stored, unread)) => {
                let is_foreign = stored.signature != Signature::Valid;
                let copy = SnapshotCopy {
                    state: CopyState::Stored,
                    encrypted: stored.manifest.encrypted.is_some(),
                    unread,
                    fingerprint: Some(self.with_keys(fingerprint, is_foreign)),
                    ..SnapshotCopy::pending(self.name.to_owned())
                };
                return match row.filter(|row| row.foreign == is_foreign) {
                    Some(row) => differences.copies.push((&row.id, copy)),
                    None => differences.found.push(Snapshot {
                        copies: vec![copy],
                        ..Snapshot::found(stored)
                    }),
                };
            }
            Err(StorageError::Changed(problem)) => (CopyState::Damaged, Some(problem)),
            Err(StorageError::NotFound(_)) => (CopyState::Missing, None),
            Err(error) => {
                tracing::warn!(%error, storage = self.name, "cannot read a snapshot");
                differences.error = Some(error.to_string());
                return;
            }
        };
        let Some((row, copy)) = row.and_then(|row| Some((row, row.copy(self.name)?))) else {
            return;
        };
        if row.foreign {
            differences.gone.push(&row.id);
        } else if copy.state == CopyState::Stored || copy.state.is_lost() {
            let lost = SnapshotCopy {
                fingerprint: Some(fingerprint.to_owned()),
                error: problem,
                ..self.changed(copy, state)
            };
            differences.copies.push((&row.id, lost));
        }
    }

    /// `expires_itself`: Quorate deletes nothing here, so a lifecycle rule may delete the oldest snapshots.
    fn add_missing<'a>(
        &self,
        rows: &'a [Snapshot],
        listed: &BTreeMap<SnapshotName, String>,
        expires_itself: bool,
        differences: &mut Differences<'a>,
    ) {
        let listed: BTreeSet<&str> = listed.keys().map(|name| name.id.as_str()).collect();
        let copies = rows
            .iter()
            .filter_map(|row| Some((row, row.copy(self.name)?)));
        let copies =
            copies.filter(|(_, copy)| matches!(copy.state, CopyState::Stored | CopyState::Damaged));
        let (present, absent): (Vec<_>, Vec<_>) =
            copies.partition(|(row, _)| listed.contains(row.id.as_str()));
        // One that was stored a moment ago does not show that the storage has kept anything.
        let kept = present
            .iter()
            .filter(|(row, copy)| !row.foreign && copy.fingerprint.is_some());
        let oldest_kept = kept.map(|(row, _)| &row.id).min();
        for (row, copy) in absent {
            let is_expired = expires_itself && oldest_kept.is_some_and(|oldest| row.id < *oldest);
            if row.foreign {
                differences.gone.push(&row.id);
            } else if is_expired {
                let deleted = self.changed(copy, CopyState::Deleted);
                differences.copies.push((&row.id, deleted));
            } else {
                let missing = self.changed(copy, CopyState::Missing);
                differences.copies.push((&row.id, missing));
            }
        }
    }

    fn changed(&self, copy: &SnapshotCopy, state: CopyState) -> SnapshotCopy {
        SnapshotCopy {
            state,
            encrypted: copy.encrypted,
            failed_at: state.is_lost().then_some(self.now),
            ..SnapshotCopy::pending(self.name.to_owned())
        }
    }
}
