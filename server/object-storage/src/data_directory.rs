//! The snapshots in Quorate's data directory, as a storage: `CLUSTER-ID.snap` (`.snap.age` if encrypted), and
//! `CLUSTER-ID.json`, the manifest. The server writes and deletes the snapshots themselves as ordinary files.

use std::{collections::BTreeMap, path::Path, sync::Arc};

use crate::{
    SnapshotManifest, SnapshotName, Storage, StorageError,
    folder::Folder,
    snapshots::{ENCRYPTED, MANIFEST, PLAIN},
};

/// IDs are UUIDs.
const ID_LENGTH: usize = 36;

impl SnapshotName {
    /// The name of its files in the data directory, without the ending. Cluster names are not safe paths.
    #[must_use]
    pub fn file_stem(&self) -> String {
        let plain = |character: char| {
            if character.is_ascii_alphanumeric() || matches!(character, '-' | '_') {
                character
            } else {
                '_'
            }
        };
        let cluster: String = self.cluster.chars().take(64).map(plain).collect();
        format!("{cluster}-{}", self.id)
    }
}

impl Storage {
    /// `folder`: that with the snapshots. Reading it needs no permission to write.
    ///
    /// # Errors
    /// `File`.
    pub fn in_data_directory(folder: &Path) -> Result<Self, StorageError> {
        let store = Folder::open(folder).map_err(StorageError::file(folder))?;
        let mut storage = Self::new(Arc::new(store), "".into());
        storage.is_data_directory = true;
        Ok(storage)
    }

    #[must_use]
    pub const fn is_data_directory(&self) -> bool {
        self.is_data_directory
    }

    /// Writes the manifest of a file that is already there, unless it is up to date.
    ///
    /// # Errors
    /// `Settings` if `sign` fails, or errors of the folder.
    pub async fn save_manifest(
        &self,
        manifest: &SnapshotManifest,
        sign: impl FnOnce(&str) -> Result<String, String>,
    ) -> Result<(), StorageError> {
        let path = self.path(&SnapshotName::of(manifest), MANIFEST);
        let document = manifest.signed(sign)?;
        match self.get(&path).await {
            Ok(found) if found == document => Ok(()),
            _ => self.put(&path, document).await,
        }
    }

    /// The files with a manifest, each with the version of that.
    pub(crate) async fn snapshots_in_data_directory(
        &self,
        cluster: Option<&str>,
    ) -> Result<BTreeMap<SnapshotName, String>, StorageError> {
        let (versions, mut found) = (self.versions("").await?, BTreeMap::new());
        for (path, version) in &versions {
            let Some(mut name) = name_of_manifest(path) else {
                continue;
            };
            // The name of the file may lack characters of the cluster's name.
            let manifest = self.manifest(&name, &[]).await;
            let exact = manifest
                .ok()
                .map(|signed| SnapshotName::of(&signed.manifest));
            if let Some(exact) = exact.filter(|exact| exact.file_stem() == name.file_stem()) {
                name = exact;
            }
            let objects = [PLAIN, ENCRYPTED].map(|ending| self.path(&name, ending));
            let has_file = objects.iter().any(|path| versions.contains_key(path));
            if has_file && cluster.is_none_or(|cluster| cluster == name.cluster) {
                found.insert(name, version.clone());
            }
        }
        Ok(found)
    }
}

fn name_of_manifest(path: &str) -> Option<SnapshotName> {
    let stem = path.strip_suffix(".json")?;
    let (cluster, id) = stem.split_at_checked(stem.len().checked_sub(ID_LENGTH)?)?;
    Some(SnapshotName {
        id: id.to_owned(),
        cluster: cluster.strip_suffix('-')?.to_owned(),
    })
}
