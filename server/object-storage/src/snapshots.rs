//! Snapshots in a storage: `snapshots/CLUSTER/ID.snap` (`.snap.age` if encrypted), and `ID.json`, the
//! manifest.
//!
//! The manifest is written after the snapshot has been read back, and deleted before it. So a snapshot
//! with a manifest is complete, whenever Quorate or the storage stopped.

use std::{collections::BTreeMap, os::unix::fs::MetadataExt as _, path::Path};

use quorate_audit_verify::note::VerifierKey;
use tokio::fs::File;

use crate::{
    Digest, Signature, SnapshotManifest, Storage, StorageError, digest::check, encryption,
    encryption::blocking,
};

pub(crate) const FOLDER: &str = "snapshots";
pub(crate) const MANIFEST: &str = "json";
pub(crate) const PLAIN: &str = "snap";
pub(crate) const ENCRYPTED: &str = "snap.age";

/// Where a snapshot is in a storage.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SnapshotName {
    /// IDs begin with the time.
    pub id: String,
    pub cluster: String,
}

/// A snapshot whose manifest was read from a storage and checked.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct StoredSnapshot {
    pub manifest: SnapshotManifest,
    pub signature: Signature,
}

impl SnapshotName {
    #[must_use]
    pub fn of(manifest: &SnapshotManifest) -> Self {
        Self {
            id: manifest.id.clone(),
            cluster: manifest.cluster.clone(),
        }
    }
}

impl Storage {
    pub(crate) fn path(&self, name: &SnapshotName, ending: &str) -> String {
        if self.is_data_directory {
            format!("{}.{ending}", name.file_stem())
        } else {
            format!("{FOLDER}/{}/{}.{ending}", name.cluster, name.id)
        }
    }

    fn object_of(&self, manifest: &SnapshotManifest) -> String {
        let ending = manifest.encrypted.as_ref().map_or(PLAIN, |_| ENCRYPTED);
        self.path(&SnapshotName::of(manifest), ending)
    }

    /// Stores `file`, which `manifest` describes. `sign` turns a text into a signed note.
    ///
    /// # Errors
    /// `Changed` if the file no longer has the recorded content, `Settings` if `sign` fails, or errors of the
    /// storage.
    pub async fn save_snapshot(
        &self,
        file: &Path,
        manifest: &SnapshotManifest,
        sign: impl FnOnce(&str) -> Result<String, String>,
    ) -> Result<(), StorageError> {
        let (name, document) = (SnapshotName::of(manifest), manifest.signed(sign)?);
        // An interrupted change stores its snapshot again. Replacing a complete one could leave it damaged.
        match self.get(&self.path(&name, MANIFEST)).await {
            Ok(found) if found == document && self.verify_object(manifest).await.is_ok() => {
                return Ok(());
            }
            Ok(_) | Err(StorageError::Changed(_)) => self.delete_snapshot(&name).await?,
            Err(StorageError::NotFound(_)) => {}
            Err(error) => return Err(error),
        }
        let is_known = |sent: &Digest| check(manifest.object(), sent, "the file of the snapshot");
        self.store(&self.object_of(manifest), file, is_known)
            .await?;
        self.put(&self.path(&name, MANIFEST), document).await
    }

    /// The snapshots with a manifest, of one cluster or of all, oldest first. Each has a fingerprint, which
    /// changes whenever one of its objects is written or deleted.
    ///
    /// # Errors
    /// Errors of the storage.
    pub async fn snapshots(
        &self,
        cluster: Option<&str>,
    ) -> Result<BTreeMap<SnapshotName, String>, StorageError> {
        if self.is_data_directory {
            return self.snapshots_in_data_directory(cluster).await;
        }
        let folder = cluster.map_or(FOLDER.to_owned(), |name| format!("{FOLDER}/{name}"));
        let versions = self.versions(&folder).await?;
        let complete = versions.keys().filter_map(|path| {
            let path = path.strip_prefix(FOLDER)?.strip_prefix('/')?;
            let (cluster, id) = path.strip_suffix(".json")?.split_once('/')?;
            let name = SnapshotName {
                id: id.to_owned(),
                cluster: cluster.to_owned(),
            };
            let parts =
                [MANIFEST, PLAIN, ENCRYPTED].map(|part| versions.get(&self.path(&name, part)));
            let mut fingerprint = Digest::of(format!("{parts:?}").as_bytes()).sha256;
            fingerprint.truncate(16);
            Some((name, fingerprint))
        });
        Ok(complete.collect())
    }

    /// Reads the manifest of a snapshot, checks its signature with `keys`, and the size of its object.
    ///
    /// # Errors
    /// `NotFound` if the manifest or the object is missing. `Changed` if the manifest is damaged, has a wrong
    /// signature or is that of another snapshot, or if the size differs. Or errors of the storage.
    pub async fn snapshot(
        &self,
        name: &SnapshotName,
        keys: &[VerifierKey],
    ) -> Result<StoredSnapshot, StorageError> {
        let stored = self.manifest(name, keys).await?;
        let manifest = &stored.manifest;
        let why = if SnapshotName::of(manifest) != *name {
            "its manifest is that of another snapshot"
        } else if self.size(&self.object_of(manifest)).await? != manifest.object().bytes {
            "its size differs from that in its manifest"
        } else {
            return Ok(stored);
        };
        Err(StorageError::Changed(why.to_owned()))
    }

    /// The first half of [`Self::snapshot`]: the manifest may be that of another snapshot.
    ///
    /// # Errors
    /// `NotFound`, `Changed`, or errors of the storage.
    pub async fn manifest(
        &self,
        name: &SnapshotName,
        keys: &[VerifierKey],
    ) -> Result<StoredSnapshot, StorageError> {
        let document = self.get(&self.path(name, MANIFEST)).await?;
        let (manifest, signature) = SnapshotManifest::open(&document, keys)?;
        Ok(StoredSnapshot {
            manifest,
            signature,
        })
    }

    /// Reads the object of a snapshot completely, and compares it with its manifest.
    ///
    /// # Errors
    /// `Changed`, `NotFound`, or errors of the storage.
    pub async fn verify_object(&self, manifest: &SnapshotManifest) -> Result<(), StorageError> {
        let name = self.object_of(manifest);
        let found = self.digest(&name, manifest.object().bytes).await?;
        check(manifest.object(), &found, "the stored snapshot")
    }

    /// Downloads a snapshot to the private file `out`, decrypted if `identities` are given. The file appears
    /// only after its content was compared with the manifest.
    ///
    /// # Errors
    /// `Changed`, also if an unknown key has signed it. `Encryption`, also for `identities` with a snapshot that
    /// is not encrypted. `File`, also if `out` exists with other content. Or errors of the storage.
    pub async fn fetch_snapshot(
        &self,
        snapshot: &StoredSnapshot,
        identities: Option<&Path>,
        out: &Path,
    ) -> Result<(), StorageError> {
        self.fetch_snapshot_with_progress(snapshot, identities, out, |_| {})
            .await
    }

    /// Like [`Self::fetch_snapshot`]. `on_progress` gets the number of bytes received so far.
    ///
    /// # Errors
    /// Those of [`Self::fetch_snapshot`].
    pub async fn fetch_snapshot_with_progress(
        &self,
        snapshot: &StoredSnapshot,
        identities: Option<&Path>,
        out: &Path,
        on_progress: impl Fn(u64),
    ) -> Result<(), StorageError> {
        let manifest = &snapshot.manifest;
        if snapshot.signature == Signature::UnknownKey {
            let why = "its manifest is not signed by a trusted key. If another installation took \
                           this snapshot, give its public key with --key";
            return Err(StorageError::Changed(why.to_owned()));
        }
        if identities.is_some() && manifest.encrypted.is_none() {
            let why = "the snapshot is not encrypted, so it may have been replaced. If its schedule \
                           had no encrypt_to, leave out --identity";
            return Err(StorageError::Encryption(why.to_owned()));
        }
        let expected = identities.map_or(manifest.object(), |_| &manifest.content);
        if has_content(out, expected).await {
            return Ok(());
        }
        let mut received = temporary_file(out)?;
        let file = received.reopen().map_err(StorageError::file(out))?;
        let mut file = File::from_std(file);
        let name = self.object_of(manifest);
        let bytes = manifest.object().bytes;
        let object = self.download(&name, bytes, &mut file, on_progress).await?;
        check(manifest.object(), &object, "the stored snapshot")?;
        file.sync_all().await.map_err(StorageError::file(out))?;
        if let Some(identities) = identities {
            let decrypted = temporary_file(out)?;
            let target = decrypted.reopen().map_err(StorageError::file(out))?;
            let source = received.reopen().map_err(StorageError::file(out))?;
            let identities = identities.to_owned();
            let decrypt = move || encryption::decrypt(source, &identities, target);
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
    pub async fn delete_snapshot(&self, name: &SnapshotName) -> Result<(), StorageError> {
        for ending in [MANIFEST, ENCRYPTED, PLAIN] {
            self.delete(&self.path(name, ending)).await?;
        }
        Ok(())
    }
}

/// Whether an earlier download has left this file. Another user could still change a file of their own.
async fn has_content(file: &Path, expected: &Digest) -> bool {
    let user = rustix::process::geteuid().as_raw();
    let found = file.symlink_metadata();
    if !found.is_ok_and(|found| found.is_file() && found.uid() == user) {
        return false;
    }
    let file = file.to_owned();
    let found = blocking(move || Digest::of_file(&file).map_err(StorageError::file(&file)));
    found.await.is_ok_and(|found| found == *expected)
}

/// A private file next to `file`, deleted when dropped.
fn temporary_file(file: &Path) -> Result<tempfile::NamedTempFile, StorageError> {
    let folder = file.parent().filter(|folder| folder.as_os_str() != "");
    let folder = folder.unwrap_or(Path::new("."));
    let created = tempfile::NamedTempFile::new_in(folder);
    created.map_err(StorageError::file(folder))
}

#[cfg(test)]
mod tests;
