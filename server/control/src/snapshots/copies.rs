//! Copies of snapshots in object storage. A copy that fails is repeated in the background while Quorate has
//! the file.

use quorate_audit_log::Draft;
use quorate_domain::text::listed;
use quorate_model::audit::Outcome;
use serde_json::json;

use super::Occasion;
use crate::{CopyState, Result, Snapshot, SnapshotCopy, Snapshots};

impl Snapshots {
    /// Stores the copies of a snapshot that are not complete, and records the result of each.
    pub(crate) async fn store_copies(&self, snapshot: &mut Snapshot) -> Result<()> {
        let copies = snapshot.copies.clone().into_iter();
        for mut copy in copies.filter(|copy| copy.state == CopyState::Pending) {
            match self.store(snapshot, &copy.storage).await {
                Ok(()) => {
                    copy = SnapshotCopy {
                        state: CopyState::Stored,
                        encrypted: snapshot.encrypted.is_some(),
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
            table.update_copies(&[(&snapshot.id, copy.clone())]).await?;
            snapshot.set_copy(copy);
        }
        Ok(())
    }

    async fn store(&self, snapshot: &Snapshot, storage: &str) -> Result<(), String> {
        let (plan, scope) = (self.plan.get(), self.monitor.scope(&snapshot.cluster));
        let mut storages = plan.storages_for(scope.get());
        let settings = storages.find(|settings| settings.name == storage);
        let settings = settings.ok_or("the storage is no longer configured for this cluster")?;
        let source = self.file_to_hand_out(snapshot).zip(snapshot.manifest());
        let (file, manifest) = source.ok_or("the file of the snapshot is not available")?;
        let sign = |text: &str| self.sign(text);
        let connected = settings.connect().map_err(|error| error.to_string())?;
        let saved = connected.save_snapshot(file, &manifest, sign);
        saved.await.map_err(|error| error.to_string())
    }

    /// Completes what failed or was interrupted: the encryption of files, their manifests, and their copies.
    pub(crate) async fn repeat_pending(&self) -> Result<()> {
        for mut snapshot in self.snapshot_table.with_files().await? {
            let Some(monitor) = self.monitor.clusters.get(&snapshot.cluster) else {
                continue;
            };
            // The change itself is still storing them.
            let is_running = monitor.running_snapshot.lock().as_ref() == Some(&snapshot.change);
            if is_running {
                continue;
            }
            if !snapshot.here {
                if self.fail_unattempted_copies(&snapshot).await? {
                    self.update_status(&monitor).await?;
                }
                continue;
            }
            // Retention must not delete a file while it is replaced.
            let replacing = match self.file_to_hand_out(&snapshot) {
                Some(_) => None,
                None => Some(self.lock(monitor.name()).await),
            };
            let encrypted = self.encrypt_file(&mut snapshot, &[]).await;
            drop(replacing);
            if let Err(error) = encrypted {
                tracing::warn!(%error, id = snapshot.id, "cannot encrypt a snapshot");
                continue;
            }
            self.write_manifest(&snapshot).await;
            let before = snapshot.copies.clone();
            self.store_copies(&mut snapshot).await?;
            let newly = before.iter().zip(&snapshot.copies).filter(|(before, now)| {
                before.state != CopyState::Stored && now.state == CopyState::Stored
            });
            let newly: Vec<&str> = newly.map(|(_, now)| now.storage.as_str()).collect();
            if !newly.is_empty() {
                self.record_late_copies(&snapshot, &newly).await?;
                self.tidy(&monitor, Occasion::Routine).await;
            }
        }
        self.encrypt_unlisted_files().await
    }

    /// Without an error, a copy seems to be in progress for good, and is no issue. Returns whether there was one.
    async fn fail_unattempted_copies(&self, snapshot: &Snapshot) -> Result<bool> {
        let mut failed = Vec::new();
        for copy in &snapshot.copies {
            if copy.state == CopyState::Pending && copy.error.is_none() {
                let copy = SnapshotCopy {
                    error: Some("its file is gone, or on another instance of Quorate".to_owned()),
                    failed_at: Some(self.core.now()),
                    ..copy.clone()
                };
                failed.push((snapshot.id.as_str(), copy));
            }
        }
        self.snapshot_table.update_copies(&failed).await?;
        Ok(!failed.is_empty())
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
    let names = |copy: &SnapshotCopy| {
        if copy.encrypted {
            format!("{} (encrypted)", copy.storage)
        } else {
            copy.storage.clone()
        }
    };
    let stored: Vec<String> = of(CopyState::Stored).map(names).collect();
    let mut text = if stored.is_empty() {
        String::new()
    } else {
        format!(" Stored in {}.", listed(&stored))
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
