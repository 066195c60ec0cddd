//! Removes the file of a Unix socket, but never one that another process listens on.

use std::{
    io,
    os::unix::fs::{FileTypeExt as _, MetadataExt as _},
    path::{Path, PathBuf},
};

use anyhow::Context as _;
use tokio::net::UnixStream;

/// The file of a socket that this process has bound.
pub struct SocketFile {
    path: PathBuf,
    /// Identifies the file: another process may have replaced the one at this path.
    device_and_inode: (u64, u64),
}

impl SocketFile {
    /// # Errors
    /// If the file no longer exists.
    pub fn bound(path: &Path) -> anyhow::Result<Self> {
        let found = std::fs::symlink_metadata(path)
            .with_context(|| format!("cannot read the socket file {}", path.display()))?;
        Ok(Self {
            path: path.to_owned(),
            device_and_inode: (found.dev(), found.ino()),
        })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Removes the file, unless another process has replaced it with its own socket.
    pub fn remove(self) {
        let still = std::fs::symlink_metadata(&self.path);
        if still.is_ok_and(|found| (found.dev(), found.ino()) == self.device_and_inode) {
            let _ = std::fs::remove_file(&self.path);
        }
    }
}

/// Removes the socket of a process that was killed. Keeps sockets with a listener, and files that are
/// not sockets.
///
/// # Errors
/// If it is stale and cannot be removed.
pub async fn remove_stale(path: &Path) -> anyhow::Result<()> {
    let is_socket = std::fs::metadata(path).is_ok_and(|found| found.file_type().is_socket());
    // Any error but a refused connection may mean a busy process or a socket of another user.
    let dead = |error: &io::Error| error.kind() == io::ErrorKind::ConnectionRefused;
    if is_socket
        && UnixStream::connect(path)
            .await
            .is_err_and(|error| dead(&error))
    {
        std::fs::remove_file(path)
            .with_context(|| format!("cannot remove the stale socket {}", path.display()))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::os::unix::net::UnixListener;

    use super::*;

    #[test]
    fn removes_own_socket_but_not_its_replacement() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("q.sock");
        let _own = UnixListener::bind(&path).unwrap();
        let file = SocketFile::bound(&path).unwrap();
        assert_eq!(file.path(), path);
        file.remove();
        assert!(!path.exists());

        let _own = UnixListener::bind(&path).unwrap();
        let file = SocketFile::bound(&path).unwrap();
        // Renamed instead of deleted, so that its inode is not reused.
        std::fs::rename(&path, folder.path().join("old.sock")).unwrap();
        let _others = UnixListener::bind(&path).unwrap();
        file.remove();
        assert!(path.exists(), "it belongs to another process");
        std::fs::remove_file(&path).unwrap();
        assert!(SocketFile::bound(&path).is_err());
    }
}
