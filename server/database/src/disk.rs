//! Free space on the disk of a path.

use std::path::Path;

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

    #[test]
    fn reports_free_space_of_existing_paths_only() {
        let directory = tempfile::tempdir().unwrap();
        assert!(free_bytes(directory.path()).unwrap() > 0);
        assert!(free_bytes(&directory.path().join("missing")).is_err());
    }
}
