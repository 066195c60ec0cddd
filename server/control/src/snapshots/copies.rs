//! Copies of snapshots in object storage. A copy that fails is repeated in the background while Quorate has
//! the file.

use std::{path::Path, time::Duration};

use quorate_audit_log::Draft;
use quorate_domain::{audit::Outcome, text::listed};
use quorate_object_storage::{Digest, Manifest};
use serde_json::json;

use crate::{CopyState, Result, Snapshot, SnapshotCopy, Snapshots};

/// How often to repeat failed copies.
const RETRY_EVERY: Duration = Duration::from_secs(60);

impl Snapshots {
    /// Stores the copies of a snapshot that are not complete, and records the result of each.
    pub(crate) async fn store_copies(&self, snapshot: &mut Snapshot, file: &Path) -> Result<()> {
        let copies = snapshot.copies.clone().into_iter();
        for mut copy in copies.filter(|copy| copy.state == CopyState::Pending) {
            match self.store(snapshot, file, &copy.storage).await {
                Ok(manifest) => {
                    copy = SnapshotCopy {
                        state: CopyState::Stored,
                        encrypted: manifest.encrypted,
                        ..SnapshotCopy::pending(copy.storage)
                    };
                }
                Err(error) => {
                    tracing::warn!(%error, storage = copy.storage, "cannot store a snapshot");
                    copy.error = Some(error);
                    copy.failed_at = Some(self.core.now());
                }
            }
            let table = &self.snapshot_table;
            table.update_copy(&snapshot.id, &copy).await?;
            snapshot.set_copy(copy);
        }
        Ok(())
    }

    async fn store(
        &self,
        snapshot: &Snapshot,
        file: &Path,
        storage: &str,
    ) -> Result<Manifest, String> {
        let settings = self.plan.storage(storage);
        let settings = settings.ok_or("the storage is no longer configured")?;
        let recipients = self
            .plan
            .recipients(self.monitor.scope(&snapshot.cluster), storage)?;
        let (Some(bytes), Some(sha256)) = (snapshot.bytes, snapshot.sha256.clone()) else {
            return Err("the size and the SHA-256 of the snapshot are unknown".to_owned());
        };
        let content = Digest { bytes, sha256 };
        let known = Manifest {
            id: snapshot.id.clone(),
            cluster: snapshot.cluster.to_string(),
            at: snapshot.at,
            index: snapshot.index,
            term: snapshot.term,
            object: content.clone(),
            content,
            encrypted: false,
        };
        let connected = settings.connect().map_err(|error| error.to_string())?;
        let saved = connected.save_snapshot(file, known, recipients.as_ref());
        saved.await.map_err(|error| error.to_string())
    }

    /// Repeats failed copies until Quorate stops.
    pub(crate) async fn repeat_copies(self) {
        while self.core.wait_unless_stopping(RETRY_EVERY).await {
            tokio::select! {
                () = self.core.stopping.cancelled() => return,
                repeated = self.repeat_pending() => if let Err(error) = repeated {
                    tracing::warn!(%error, "cannot repeat the copies of snapshots");
                }
            }
        }
    }

    pub(crate) async fn repeat_pending(&self) -> Result<()> {
        for (mut snapshot, file) in self.snapshot_table.pending().await? {
            let Some(monitor) = self.monitor.clusters.get(&snapshot.cluster) else {
                continue;
            };
            // The change itself is still storing them.
            let is_running = monitor.running_snapshot.lock().as_ref() == Some(&snapshot.change);
            let Some(file) = file.filter(|file| file.is_file() && !is_running) else {
                continue;
            };
            let before = snapshot.copies.clone();
            self.store_copies(&mut snapshot, &file).await?;
            let newly = before.iter().zip(&snapshot.copies).filter(|(before, now)| {
                before.state != CopyState::Stored && now.state == CopyState::Stored
            });
            let newly: Vec<&str> = newly.map(|(_, now)| now.storage.as_str()).collect();
            if !newly.is_empty() {
                self.record_late_copies(&snapshot, &newly).await?;
                self.update_status(monitor).await?;
            }
        }
        Ok(())
    }

    async fn record_late_copies(&self, snapshot: &Snapshot, storages: &[&str]) -> Result<()> {
        let text = format!(
            "Stored the snapshot of {} taken at {} in {}, after earlier attempts had failed.",
            snapshot.cluster,
            snapshot.at.in_words(),
            listed(storages)
        );
        let mut draft = Draft::console("snapshot_stored", text).with_outcome(Outcome::Succeeded);
        draft.sent = json!({ "storage": storages, "sha256": snapshot.sha256 });
        draft.cluster = Some(snapshot.cluster.clone());
        draft.change = Some(snapshot.change.clone());
        self.core.log.append(draft).await?;
        Ok(())
    }
}

/// ` Stored in backups. Could not be stored in local yet: …`
pub(super) fn describe_copies(copies: &[SnapshotCopy]) -> String {
    let of = |state: CopyState| copies.iter().filter(move |copy| copy.state == state);
    let names = |copy: &SnapshotCopy| match copy.encrypted {
        true => format!("{} (encrypted)", copy.storage),
        false => copy.storage.clone(),
    };
    let stored: Vec<String> = of(CopyState::Stored).map(names).collect();
    let mut text = match stored.is_empty() {
        true => String::new(),
        false => format!(" Stored in {}.", listed(&stored)),
    };
    for copy in of(CopyState::Pending) {
        let error = copy
            .error
            .as_deref()
            .unwrap_or("the attempt was interrupted");
        let more = format!(
            " Not stored in {} yet, Quorate tries again: {}.",
            copy.storage,
            crate::wording::clause(error)
        );
        text.push_str(&more);
    }
    text
}
