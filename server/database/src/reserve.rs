//! Disk space reserved for a full disk: users can still sign in, and actions that free space can
//! still be recorded.
//!
//! The reserve is a file in the data directory. While the file is missing, the reserve is in use:
//! the server and commands agree on that without any communication.
//!
//! A program that goes on writing takes that space as soon as it is released. So each SQLite database also
//! has space that is never released: see [`Reserve::hold_for`].

use std::{
    fs::{File, OpenOptions},
    io::Write as _,
    os::unix::fs::{MetadataExt as _, OpenOptionsExt as _},
    path::{Path, PathBuf},
};

use quorate_limits::DISK_RESERVE;
use rustix::fs::{FallocateFlags, fallocate};

use crate::free_bytes;

const FILE: &str = "disk-reserve";
/// Below this many free bytes the next write could fail.
const NEEDED: u64 = 1024 * 1024;
/// Additional free space that a new reserve needs, so that it is not released again immediately.
const MARGIN: u64 = 8 * 1024 * 1024;
/// For each database. SQLite checkpoints a WAL at 4 MB. Above 16 MB, its index would need new space.
const WAL_BYTES: u64 = 8 * 1024 * 1024;

/// The reserve of one data directory.
pub struct Reserve {
    directory: PathBuf,
    file: PathBuf,
}

impl Reserve {
    /// The reserve of a data directory; created now if there is room.
    #[must_use]
    pub fn of(directory: &Path) -> Self {
        let reserve = Self {
            directory: directory.to_owned(),
            file: directory.join(FILE),
        };
        reserve.restore();
        reserve.release_if_full();
        reserve
    }

    #[must_use]
    pub fn is_in_use(&self) -> bool {
        !self.file.exists()
    }

    /// Bytes that must be free before changes are accepted again.
    #[must_use]
    pub const fn wanted() -> u64 {
        DISK_RESERVE.most + MARGIN
    }

    /// Call this before writing: it releases the reserve if the disk is full.
    pub fn release_if_full(&self) {
        let full = free_bytes(&self.directory).is_ok_and(|free| free < NEEDED);
        if full && std::fs::remove_file(&self.file).is_ok() {
            tracing::error!("the disk is full: the reserve is in use, and changes are refused");
            DISK_RESERVE.count_reached();
        }
    }

    /// Allocates space behind the end of the write-ahead log (WAL) of an open SQLite database. No other program
    /// can take it, and a commit needs nothing else: while the database cannot grow, its pages stay in the WAL.
    ///
    /// Call this regularly, because SQLite frees the space when it truncates or deletes the WAL.
    ///
    /// This does not outlast a restart. Keeping the files would not help: the first connection of a process
    /// truncates the index of the WAL, and then needs that space again.
    pub fn hold_for(database: &Path) {
        let mut wal = database.as_os_str().to_owned();
        wal.push("-wal");
        let wal = PathBuf::from(wal);
        let is_small = std::fs::symlink_metadata(&wal)
            .is_ok_and(|file| file.is_file() && file.blocks().saturating_mul(512) < WAL_BYTES);
        if is_small && let Err(error) = allocate_behind_end(&wal) {
            tracing::debug!(%error, "cannot reserve space for a write-ahead log");
        }
    }

    /// Creates the reserve again once there is room.
    pub fn restore(&self) {
        let roomy = free_bytes(&self.directory).is_ok_and(|free| free >= Self::wanted());
        if !self.is_in_use() || !roomy {
            return;
        }
        if let Err(error) = self.allocate() {
            tracing::warn!(%error, "cannot reserve space on the disk");
        }
    }

    /// Renames a complete file into place, because another process may check at the same moment.
    fn allocate(&self) -> std::io::Result<()> {
        let part = self
            .directory
            .join(format!("{FILE}.{}", std::process::id()));
        let mut file = OpenOptions::new()
            .write(true)
            .create(true)
            .truncate(true)
            .mode(0o600)
            .open(&part)?;
        let filled = fallocate(&file, FallocateFlags::empty(), 0, DISK_RESERVE.most)
            .or_else(|_| fill(&mut file))
            .and_then(|()| std::fs::rename(&part, &self.file));
        if filled.is_err() {
            let _already_gone = std::fs::remove_file(&part);
        }
        filled
    }
}

/// Closing a file releases the locks of this process on it, but SQLite locks only the database and its index.
#[cfg(target_os = "linux")]
fn allocate_behind_end(wal: &Path) -> std::io::Result<()> {
    let file = OpenOptions::new().write(true).open(wal)?;
    Ok(fallocate(&file, FallocateFlags::KEEP_SIZE, 0, WAL_BYTES)?)
}

#[cfg(not(target_os = "linux"))]
fn allocate_behind_end(_wal: &Path) -> std::io::Result<()> {
    Err(std::io::ErrorKind::Unsupported.into())
}

/// For file systems that cannot allocate without writing.
fn fill(file: &mut File) -> std::io::Result<()> {
    let block = [0xa5_u8; 64 * 1024];
    let mut left = DISK_RESERVE.most_usize();
    while left > 0 {
        let some = left.min(block.len());
        file.write_all(block.get(..some).unwrap_or_default())?;
        left -= some;
    }
    file.sync_all()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn reserve_is_allocated_and_missing_while_in_use() {
        let directory = tempfile::tempdir().unwrap();
        let reserve = Reserve::of(directory.path());
        assert!(!reserve.is_in_use());
        let file = std::fs::metadata(&reserve.file).unwrap();
        assert_eq!(file.len(), DISK_RESERVE.most);
        // There is room on this disk.
        reserve.release_if_full();
        assert!(!reserve.is_in_use());
        std::fs::remove_file(&reserve.file).unwrap();
        assert!(reserve.is_in_use());
        reserve.restore();
        assert!(!reserve.is_in_use());
        assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 1);
    }
}
