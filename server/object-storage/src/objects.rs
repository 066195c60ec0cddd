//! Objects of any kind: upload, verify, download, list, delete.

use std::{collections::BTreeMap, sync::Arc};

use bytes::Bytes;
use futures::TryStreamExt as _;
use object_store::{ObjectStore, ObjectStoreExt as _, WriteMultipart, path::Path};
use quorate_limits::STORAGE_LIST_BYTES;
use tokio::io::{AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

use crate::{
    StorageError,
    digest::{Digest, Digester},
};

/// Size of the parts in which objects are sent and read. S3 allows 10,000 of them, so the largest object
/// has 80 GB.
const PART_BYTES: usize = 8 * 1024 * 1024;
/// Size of the pieces in which files are read.
const PIECE_BYTES: usize = 256 * 1024;
/// Parts that are sent at the same time.
const PARALLEL_PARTS: usize = 3;
/// The memory that a listed object takes in addition to its texts.
const LISTED_OBJECT_BYTES: usize = 128;

/// A connected storage.
pub struct Storage {
    store: Arc<dyn ObjectStore>,
    /// Prefix of all objects.
    root: Path,
    /// Snapshots have other names there.
    pub(crate) is_data_directory: bool,
}

impl Storage {
    pub(crate) fn new(store: Arc<dyn ObjectStore>, root: Path) -> Self {
        Self {
            store,
            root,
            is_data_directory: false,
        }
    }

    /// Uploads a file and reads it back.
    ///
    /// # Errors
    /// `File`, `Changed` if the storage returns other content, or errors of the storage.
    pub async fn upload(&self, name: &str, file: &std::path::Path) -> Result<Digest, StorageError> {
        self.store(name, file, |_| Ok(())).await
    }

    /// Uploads `file` and reads it back. The object becomes visible only if `check` accepts the content.
    pub(crate) async fn store(
        &self,
        name: &str,
        file: &std::path::Path,
        check: impl FnOnce(&Digest) -> Result<(), StorageError>,
    ) -> Result<Digest, StorageError> {
        let object = self.object(name);
        let upload = self.store.put_multipart(&object).await?;
        let mut upload = WriteMultipart::new_with_chunk_size(upload, PART_BYTES);
        let sent = match send(file, &mut upload, check).await {
            Ok(sent) => sent,
            Err(error) => {
                // The upload leaves nothing visible, even if this fails too.
                let _ = upload.abort().await;
                return Err(error);
            }
        };
        upload.finish().await?;
        match self.digest(name, sent.bytes).await {
            Ok(found) if found == sent => return Ok(sent),
            Ok(_) | Err(StorageError::Changed(_)) => {}
            Err(error) => return Err(error),
        }
        self.delete(name).await?;
        let why = "the storage returned other content than was uploaded";
        Err(StorageError::Changed(why.to_owned()))
    }

    /// Size and SHA-256 of an object, read completely.
    ///
    /// # Errors
    /// `Changed` if it has more than `expected_bytes`, `NotFound`, or errors of the storage.
    pub async fn digest(&self, name: &str, expected_bytes: u64) -> Result<Digest, StorageError> {
        self.download(name, expected_bytes, &mut tokio::io::sink(), |_| {})
            .await
    }

    /// Writes an object to `target`, and never more than `expected_bytes`. `on_progress` gets the number of bytes
    /// written so far.
    ///
    /// # Errors
    /// `Changed` if it is larger, `NotFound`, `File`, or errors of the storage.
    pub async fn download(
        &self,
        name: &str,
        expected_bytes: u64,
        target: &mut (impl AsyncWrite + Unpin),
        on_progress: impl Fn(u64),
    ) -> Result<Digest, StorageError> {
        let object = self.object(name);
        let size = self.store.head(&object).await?.size;
        let too_large = || {
            StorageError::Changed(format!(
                "{name} has changed: it has more than the expected {expected_bytes} bytes"
            ))
        };
        if size > expected_bytes {
            return Err(too_large());
        }
        let part = u64::try_from(PART_BYTES).unwrap_or(u64::MAX);
        let (mut digester, mut start) = (Digester::default(), 0);
        while start < size {
            let end = size.min(start + part);
            let content = self.store.get_range(&object, start..end).await?;
            if u64::try_from(content.len()).unwrap_or(u64::MAX) > end - start {
                return Err(too_large());
            }
            digester.update(&content);
            let written = target.write_all(&content).await;
            written.map_err(StorageError::file(std::path::Path::new(name)))?;
            on_progress(end);
            start = end;
        }
        Ok(digester.finish())
    }

    pub(crate) async fn put(&self, name: &str, content: Vec<u8>) -> Result<(), StorageError> {
        let content = Bytes::from(content);
        self.store.put(&self.object(name), content.into()).await?;
        Ok(())
    }

    /// The content of a small object.
    pub(crate) async fn get(&self, name: &str) -> Result<Bytes, StorageError> {
        let found = self.store.get(&self.object(name)).await?;
        if found.meta.size > quorate_limits::SERVICE_RESPONSE_BYTES.most {
            return Err(StorageError::Changed(format!("{name} is too large")));
        }
        Ok(found.bytes().await?)
    }

    /// Deletes an object; it may be missing.
    ///
    /// # Errors
    /// `Refused`, or errors of the storage.
    pub async fn delete(&self, name: &str) -> Result<(), StorageError> {
        match self.store.delete(&self.object(name)).await {
            Ok(()) | Err(object_store::Error::NotFound { .. }) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    /// Checks that the storage answers and accepts the credentials. Writes nothing.
    ///
    /// # Errors
    /// Errors of the storage.
    pub async fn check(&self) -> Result<(), StorageError> {
        // The first page is enough, and further ones may never end.
        let mut objects = self
            .store
            .list(Some(&self.object(crate::snapshots::FOLDER)));
        objects.try_next().await?;
        Ok(())
    }

    pub(crate) async fn size(&self, name: &str) -> Result<u64, StorageError> {
        Ok(self.store.head(&self.object(name)).await?.size)
    }

    /// The names of all objects below a folder, each with a text that changes when the object does.
    pub(crate) async fn versions(
        &self,
        folder: &str,
    ) -> Result<BTreeMap<String, String>, StorageError> {
        let mut objects = self.store.list(Some(&self.object(folder)));
        let (mut versions, mut bytes) = (BTreeMap::new(), 0);
        while let Some(object) = objects.try_next().await? {
            let tag = object.e_tag.as_deref().unwrap_or_default();
            let version = format!("{} {} {tag}", object.size, object.last_modified);
            let location: &str = object.location.as_ref();
            bytes += LISTED_OBJECT_BYTES + location.len() + version.len();
            if bytes > STORAGE_LIST_BYTES.most_usize() {
                let limit = STORAGE_LIST_BYTES.exceeded();
                let why = format!("the list of {folder} is too long: {limit}");
                return Err(StorageError::Storage(why));
            }
            if let Some(parts) = object.location.prefix_match(&self.root) {
                let parts: Vec<_> = parts.map(|part| part.as_ref().to_owned()).collect();
                versions.insert(parts.join("/"), version);
            }
        }
        Ok(versions)
    }

    fn object(&self, name: &str) -> Path {
        let parts = name.split('/').map(Into::into);
        self.root.parts().chain(parts).collect()
    }
}

/// Sends everything. The object is not visible yet.
async fn send(
    file: &std::path::Path,
    upload: &mut WriteMultipart,
    check: impl FnOnce(&Digest) -> Result<(), StorageError>,
) -> Result<Digest, StorageError> {
    let source = tokio::fs::File::open(file).await;
    let mut source = source.map_err(StorageError::file(file))?;
    let (mut sent, mut buffer) = (Digester::default(), Vec::with_capacity(PIECE_BYTES));
    while source
        .read_buf(&mut buffer)
        .await
        .map_err(StorageError::file(file))?
        > 0
    {
        upload.wait_for_capacity(PARALLEL_PARTS).await?;
        sent.update(&buffer);
        upload.write(&buffer);
        buffer.clear();
    }
    let sent = sent.finish();
    check(&sent)?;
    Ok(sent)
}
