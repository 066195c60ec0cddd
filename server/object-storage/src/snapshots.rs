//! Snapshots in a storage: `snapshots/CLUSTER/ID.snap` (`.snap.age` if encrypted), and `ID.json`, the
//! manifest.
//!
//! The manifest is written after the snapshot has been read back, and deleted before it. So a snapshot
//! with a manifest is complete, whenever Quorate or the storage stopped.

use std::path::Path;

use quorate_domain::timestamp::Timestamp;
use serde::{Deserialize, Serialize};
use tokio::fs::File;

use crate::{Recipients, Storage, StorageError, digest::Digest, encryption, source::Source};

const FOLDER: &str = "snapshots";

/// What is known about a snapshot that is stored, or will be.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    pub id: String,
    pub cluster: String,
    pub at: Timestamp,
    pub index: Option<u64>,
    pub term: Option<u64>,
    /// Of the snapshot itself.
    pub content: Digest,
    /// Of the stored object; the same as `content` unless the snapshot is encrypted.
    pub object: Digest,
    pub encrypted: bool,
}

/// A complete snapshot in a listing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredSnapshot {
    pub cluster: String,
    pub id: String,
}

impl StoredSnapshot {
    fn manifest(&self) -> String {
        format!("{FOLDER}/{}/{}.json", self.cluster, self.id)
    }

    fn object(&self, encrypted: bool) -> String {
        let ending = if encrypted { "snap.age" } else { "snap" };
        format!("{FOLDER}/{}/{}.{ending}", self.cluster, self.id)
    }
}

impl Storage {
    /// Stores the snapshot in `file`, encrypted if there are recipients. `known` describes it; the digest
    /// of the object is computed here.
    ///
    /// # Errors
    /// `Changed` if the file no longer has the recorded content, or errors of the storage.
    pub async fn save_snapshot(
        &self,
        file: &Path,
        known: Manifest,
        recipients: Option<&Recipients>,
    ) -> Result<Manifest, StorageError> {
        let stored = StoredSnapshot {
            cluster: known.cluster.clone(),
            id: known.id.clone(),
        };
        // An interrupted change stores its snapshot again. Replacing a complete one could leave it damaged.
        match self.manifest(&stored).await {
            Ok(complete) if complete.content == known.content => return Ok(complete),
            Ok(_) | Err(StorageError::Changed(_)) => self.delete_snapshot(&stored).await?,
            Err(StorageError::NotFound(_)) => {}
            Err(error) => return Err(error),
        }
        let what = "the file of the snapshot";
        let is_known = |content: &Digest| check(&known.content, content, what);
        let name = stored.object(recipients.is_some());
        let source = Source::open(file, recipients);
        let object = self.store(&name, source, is_known).await?;
        let manifest = Manifest {
            object,
            encrypted: recipients.is_some(),
            ..known
        };
        let text = serde_json::to_vec_pretty(&manifest);
        let text = text.map_err(|error| StorageError::Storage(error.to_string()))?;
        self.put(&stored.manifest(), text).await?;
        Ok(manifest)
    }

    /// All complete snapshots, oldest first.
    ///
    /// # Errors
    /// Errors of the storage.
    pub async fn snapshots(&self) -> Result<Vec<StoredSnapshot>, StorageError> {
        let names = self.names(FOLDER).await?;
        let complete = names.iter().filter_map(|name| {
            let name = name.strip_prefix(FOLDER)?.strip_prefix('/')?;
            let (cluster, id) = name.strip_suffix(".json")?.split_once('/')?;
            Some(StoredSnapshot {
                cluster: cluster.to_owned(),
                id: id.to_owned(),
            })
        });
        let mut complete: Vec<_> = complete.collect();
        // IDs begin with the time.
        complete.sort_by(|a, b| a.id.cmp(&b.id));
        Ok(complete)
    }

    /// # Errors
    /// `NotFound` if the snapshot is not complete, `Changed` if the manifest is damaged or that of another
    /// snapshot, or errors of the storage.
    pub async fn manifest(&self, snapshot: &StoredSnapshot) -> Result<Manifest, StorageError> {
        let text = self.get(&snapshot.manifest()).await?;
        let manifest = serde_json::from_slice(&text).ok();
        let is_own = |it: &Manifest| (&it.cluster, &it.id) == (&snapshot.cluster, &snapshot.id);
        let problem = "the manifest of the snapshot is damaged";
        manifest
            .filter(is_own)
            .ok_or_else(|| StorageError::Changed(problem.to_owned()))
    }

    /// Downloads a snapshot to the new file `out`, decrypted if `identities` are given. The file appears
    /// only after its content was compared with the manifest.
    ///
    /// # Errors
    /// `Changed`, `Encryption`, `File` (also if `out` exists), or errors of the storage.
    pub async fn fetch_snapshot(
        &self,
        manifest: &Manifest,
        identities: Option<&Path>,
        out: &Path,
    ) -> Result<(), StorageError> {
        let stored = StoredSnapshot {
            cluster: manifest.cluster.clone(),
            id: manifest.id.clone(),
        };
        let mut received = temporary_file(out)?;
        let file = received.reopen().map_err(StorageError::file(out))?;
        let mut file = File::from_std(file);
        let name = stored.object(manifest.encrypted);
        let object = self.download(&name, &mut file).await?;
        check(&manifest.object, &object, "the stored snapshot")?;
        file.sync_all().await.map_err(StorageError::file(out))?;
        if let Some(identities) = identities.filter(|_| manifest.encrypted) {
            let decrypted = temporary_file(out)?;
            let target = decrypted.reopen().map_err(StorageError::file(out))?;
            let (source, identities) = (received.path().to_owned(), identities.to_owned());
            let decrypt = move || encryption::decrypt(&source, &identities, target);
            let content = blocking(decrypt).await?;
            check(&manifest.content, &content, "the decrypted snapshot")?;
            received = decrypted;
        }
        let kept = received.persist_noclobber(out);
        kept.map_err(|error| StorageError::file(out)(error.error))?;
        Ok(())
    }

    /// Deletes a snapshot.
    ///
    /// # Errors
    /// `Refused` while it is locked; then it stays complete. Or errors of the storage.
    pub async fn delete_snapshot(&self, snapshot: &StoredSnapshot) -> Result<(), StorageError> {
        self.delete(&snapshot.manifest()).await?;
        self.delete(&snapshot.object(true)).await?;
        self.delete(&snapshot.object(false)).await
    }
}

fn check(expected: &Digest, found: &Digest, what: &str) -> Result<(), StorageError> {
    if expected == found {
        return Ok(());
    }
    Err(StorageError::Changed(format!(
        "{what} has changed: expected {} bytes with SHA-256 {}, found {} bytes with SHA-256 {}",
        expected.bytes, expected.sha256, found.bytes, found.sha256
    )))
}

/// A private file next to `file`, deleted when dropped.
fn temporary_file(file: &Path) -> Result<tempfile::NamedTempFile, StorageError> {
    let folder = file.parent().filter(|folder| folder.as_os_str() != "");
    let folder = folder.unwrap_or(Path::new("."));
    let created = tempfile::NamedTempFile::new_in(folder);
    created.map_err(StorageError::file(folder))
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, StorageError> + Send + 'static,
) -> Result<T, StorageError> {
    let done = tokio::task::spawn_blocking(work).await;
    done.unwrap_or_else(|error| Err(StorageError::Encryption(error.to_string())))
}

#[cfg(test)]
mod tests;
