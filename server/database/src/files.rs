//! Private files and directories, and the free space of their disk.

use std::{
    fs::{DirBuilder, File, OpenOptions, Permissions},
    io,
    os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _, PermissionsExt as _},
    path::Path,
};

/// Creates the directory with access for its owner only. An existing one keeps its mode.
///
/// # Errors
/// An error of the file system.
pub fn private_directory(directory: &Path) -> io::Result<()> {
    if directory.is_dir() {
        return Ok(());
    }
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(directory)
}

/// Creates the file with mode 0600 before SQLite does; its WAL inherits the mode.
///
/// # Errors
/// An error of the file system.
pub fn private_file(file: &Path) -> io::Result<()> {
    if file.is_file() {
        // Closing a file releases all POSIX locks of this process on it, also those of SQLite.
        // See section 2.2 of https://sqlite.org/howtocorrupt.html.
        rustix::fs::access(file, rustix::fs::Access::WRITE_OK)?;
    } else {
        OpenOptions::new()
            .create(true)
            .append(true)
            .mode(0o600)
            .open(file)?;
    }
    std::fs::set_permissions(file, Permissions::from_mode(0o600))
}

/// Replaces a private file atomically and durably. Writes through no link in its folder.
///
/// # Errors
/// An error of the file system or of `content`.
pub fn replace_file(file: &Path, mut content: impl io::Read) -> io::Result<()> {
    let file = std::path::absolute(file)?;
    let folder = file.parent().ok_or(io::ErrorKind::InvalidInput)?;
    let mut part = tempfile::NamedTempFile::with_suffix_in(".part", folder)?;
    io::copy(&mut content, part.as_file_mut())?;
    part.as_file().sync_all()?;
    part.persist(&file)?;
    File::open(folder)?.sync_all()
}

/// For files that other programs of the group read: reports, and copies of the audit log. Some
/// network shares do not support modes; the file keeps its mode there.
pub fn make_group_readable(file: &File) {
    if let Err(error) = file.set_permissions(Permissions::from_mode(0o640)) {
        tracing::warn!("cannot make a file readable by the group: {error}");
    }
}

/// Bytes that Quorate may still write to the disk of `path`, without the blocks reserved for root.
///
/// # Errors
/// The error of the system call, for example if `path` does not exist.
pub fn free_bytes(path: &Path) -> std::io::Result<u64> {
    let disk = rustix::fs::statvfs(path)?;
    Ok(disk.f_bavail.saturating_mul(disk.f_frsize))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::free_bytes;

    #[cfg(target_os = "linux")]
    #[test]
    fn private_file_keeps_the_locks_of_this_process() {
        use std::os::fd::AsRawFd as _;

        let file = tempfile::NamedTempFile::new().unwrap();
        let is_locked = || {
            let about = format!("/proc/self/fdinfo/{}", file.as_raw_fd());
            std::fs::read_to_string(about).unwrap().contains("POSIX")
        };
        rustix::fs::fcntl_lock(&file, rustix::fs::FlockOperation::LockShared).unwrap();
        super::private_file(file.path()).unwrap();
        assert!(is_locked());
        std::fs::read(file.path()).unwrap();
        assert!(!is_locked());
    }

    #[test]
    fn reports_free_space_of_existing_paths_only() {
        let directory = tempfile::tempdir().unwrap();
        assert!(free_bytes(directory.path()).unwrap() > 0);
        assert!(free_bytes(&directory.path().join("missing")).is_err());
    }
}
