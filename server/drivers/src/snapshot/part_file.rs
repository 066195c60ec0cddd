//! Receives a snapshot in a `.part` file with a maximum size. The file is deleted if anything goes
//! wrong, or if the caller stops waiting.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use bytes::Bytes;
use quorate_driver_api::{Applied, Exchange, SnapshotTarget};
use quorate_limits::{SNAPSHOT_BYTES, SNAPSHOT_SILENCE};
use serde_json::{Value, json};
use tokio::{fs::File, io::AsyncWriteExt as _};

use super::{SnapshotError, Verified, verify};
use crate::http::{RequestError, Stream};

/// Why no snapshot was saved: a code, and a sentence without its full stop.
pub type SnapshotFailure = (&'static str, String);

/// Bytes that must stay free on the disk, for databases and everything else.
const MIN_FREE: u64 = 512 * 1024 * 1024;
/// Check the free space after this many bytes.
const CHECK_SPACE_EVERY: u64 = 16 * 1024 * 1024;

pub struct PartFile {
    path: PathBuf,
    file: File,
    target: SnapshotTarget,
    written: u64,
    /// The value of `written` at the last check of the free space.
    checked_at: u64,
}

impl PartFile {
    /// # Errors
    /// `disk-full`, `file-not-written`.
    pub async fn create(target: &SnapshotTarget) -> Result<Self, SnapshotFailure> {
        let mut path = target.file.as_os_str().to_owned();
        path.push(".part");
        let path = PathBuf::from(path);
        has_room(target)?;
        let mut options = File::options();
        options.write(true).create(true).truncate(true).mode(0o600);
        let file = options.open(&path).await.map_err(disk)?;
        Ok(Self {
            path,
            file,
            target: target.clone(),
            written: 0,
            checked_at: 0,
        })
    }

    /// # Errors
    /// `snapshot-too-large`, `disk-full`, `file-not-written`.
    pub async fn write(&mut self, bytes: &[u8]) -> Result<(), SnapshotFailure> {
        let length = u64::try_from(bytes.len()).unwrap_or(u64::MAX);
        self.written = self.written.saturating_add(length);
        if self.written > self.target.most_bytes {
            SNAPSHOT_BYTES.count_reached();
            let most = self.target.most_bytes / (1024 * 1024);
            let text =
                format!("it is larger than {most} MB. To allow this, set `snapshots.max_mb`");
            return Err(("snapshot-too-large", text));
        }
        if self.written - self.checked_at >= CHECK_SPACE_EVERY {
            self.checked_at = self.written;
            has_room(&self.target)?;
        }
        self.file.write_all(bytes).await.map_err(disk)
    }

    /// Verifies the snapshot, then gives the file its final name.
    ///
    /// # Errors
    /// `snapshot-too-large`, `snapshot-not-whole`, `snapshot-not-verified`, `file-not-written`.
    pub async fn keep(mut self) -> Result<Verified, SnapshotFailure> {
        self.file.flush().await.map_err(disk)?;
        self.file.sync_all().await.map_err(disk)?;
        let path = self.path.clone();
        let verified = match tokio::task::spawn_blocking(move || verify(&path)).await {
            Ok(Ok(verified)) => verified,
            Ok(Err(large @ SnapshotError::TooLarge(_))) => {
                return Err(("snapshot-too-large", large.to_string()));
            }
            Ok(Err(broken)) => return Err(("snapshot-not-whole", broken.to_string())),
            Err(_) => {
                let text = "the verification was interrupted".to_owned();
                return Err(("snapshot-not-verified", text));
            }
        };
        rename_durably(&self.path, &self.target.file)
            .await
            .map_err(disk)?;
        Ok(verified)
    }
}

impl Drop for PartFile {
    fn drop(&mut self) {
        // After the rename there is nothing to delete, and this fails.
        let _ = std::fs::remove_file(&self.path);
    }
}

fn has_room(target: &SnapshotTarget) -> Result<(), SnapshotFailure> {
    let folder = target.file.parent().unwrap_or(Path::new("."));
    let free = (target.free_bytes)(folder).map_err(disk)?;
    if free >= MIN_FREE {
        return Ok(());
    }
    SNAPSHOT_BYTES.count_reached();
    let free = free / (1024 * 1024);
    let min_free = MIN_FREE / (1024 * 1024);
    let text = format!(
        "the disk of the data directory has only {free} MB free, but {min_free} MB must stay free"
    );
    Err(("disk-full", text))
}

fn disk(error: std::io::Error) -> SnapshotFailure {
    ("file-not-written", error.to_string())
}

/// Renames the file and syncs the directory, so that the rename survives a crash.
async fn rename_durably(part: &Path, file: &Path) -> std::io::Result<()> {
    tokio::fs::rename(part, file).await?;
    match file.parent() {
        Some(directory) if !directory.as_os_str().is_empty() => {
            File::open(directory).await?.sync_all().await
        }
        _ => Ok(()),
    }
}

/// The next bytes of a snapshot; `None` at its end.
///
/// # Errors
/// If the member sends nothing for too long, or the connection breaks.
pub async fn next_chunk(stream: &mut Stream) -> Result<Option<Bytes>, RequestError> {
    let silence = Duration::from_secs(SNAPSHOT_SILENCE.most);
    let chunk = stream.chunk(silence).await;
    if matches!(chunk, Err(RequestError::TimedOut(_))) {
        SNAPSHOT_SILENCE.count_reached();
    }
    chunk
}

/// The result for a failed snapshot.
pub fn failed_snapshot(sent: Value, code: &str, text: &str) -> Applied {
    Applied::Refused {
        exchange: Exchange {
            sent,
            received: json!({ "problem": text }),
        },
        code: code.to_owned(),
        text: format!("No snapshot was saved: {text}"),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    fn entries(folder: &tempfile::TempDir) -> usize {
        std::fs::read_dir(folder.path()).unwrap().count()
    }

    #[tokio::test]
    async fn discards_snapshot_that_is_too_long() {
        let folder = tempfile::tempdir().unwrap();
        let mut target = SnapshotTarget::new(folder.path().join("a.snap"));
        target.most_bytes = 10;
        let mut part = PartFile::create(&target).await.unwrap();
        part.write(&[0; 10]).await.unwrap();
        assert_eq!(part.write(&[0]).await.unwrap_err().0, "snapshot-too-large");
        assert_eq!(entries(&folder), 1);
        drop(part);
        assert_eq!(entries(&folder), 0);
    }

    #[tokio::test]
    async fn stops_before_disk_is_full() {
        let folder = tempfile::tempdir().unwrap();
        let mut target = SnapshotTarget::new(folder.path().join("a.snap"));
        let mut part = PartFile::create(&target).await.unwrap();
        part.target.free_bytes = |_| Ok(MIN_FREE - 1);
        let chunk = vec![0; usize::try_from(CHECK_SPACE_EVERY / 2).unwrap()];
        part.write(&chunk).await.unwrap();
        assert_eq!(part.write(&chunk).await.unwrap_err().0, "disk-full");
        target.free_bytes = |_| Ok(0);
        let refused = PartFile::create(&target).await.err().unwrap();
        assert_eq!(refused.0, "disk-full");
        drop(part);
        assert_eq!(entries(&folder), 0);
    }

    #[tokio::test]
    async fn deletes_incomplete_snapshot() {
        let folder = tempfile::tempdir().unwrap();
        let target = SnapshotTarget::new(folder.path().join("a.snap"));
        let mut part = PartFile::create(&target).await.unwrap();
        part.write(b"half a snapshot").await.unwrap();
        assert_eq!(part.keep().await.unwrap_err().0, "snapshot-not-whole");
        assert_eq!(entries(&folder), 0);
    }
}
