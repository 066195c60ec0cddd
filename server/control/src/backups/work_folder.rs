//! The private folder in the data directory in which a backup is packed or unpacked.

use std::{
    fs::{self, File, TryLockError},
    io,
    path::{Path, PathBuf},
    time::Duration,
};

use quorate_database::{private_directory, private_file};

use crate::{ControlError, Result};

const FOLDER: &str = "backup-work";
const RETRY_AFTER: Duration = Duration::from_millis(100);

/// One process has it at a time. Emptied when dropped, and by the next one after a crash.
pub(crate) struct WorkFolder {
    path: PathBuf,
    _lock: File,
}

impl WorkFolder {
    pub(crate) async fn acquire(directory: &Path) -> Result<Self> {
        let acquire = async {
            let path = std::path::absolute(directory.join(FOLDER))?;
            private_directory(&path)?;
            // A user who could read the file could hold its lock, and so block all backups.
            let lock_file = path.with_extension("lock");
            private_file(&lock_file)?;
            let lock = File::options().write(true).open(lock_file)?;
            loop {
                match lock.try_lock() {
                    Ok(()) => break,
                    Err(TryLockError::WouldBlock) => tokio::time::sleep(RETRY_AFTER).await,
                    Err(TryLockError::Error(error)) => return Err(error),
                }
            }
            empty(&path)?;
            Ok(Self { path, _lock: lock })
        };
        let acquired = acquire.await;
        acquired.map_err(ControlError::file(&directory.join(FOLDER)))
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for WorkFolder {
    fn drop(&mut self) {
        if let Err(error) = empty(&self.path) {
            tracing::warn!(%error, "cannot empty {}", self.path.display());
        }
    }
}

fn empty(folder: &Path) -> io::Result<()> {
    fs::read_dir(folder)?.try_for_each(|entry| fs::remove_file(entry?.path()))
}
