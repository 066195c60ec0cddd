//! The content of each `ca_file`, once for all clusters that name it. Every cluster checks its files every few
//! seconds, and a bundle of authorities can have hundreds of kilobytes.

use std::{
    collections::BTreeMap,
    os::unix::fs::MetadataExt as _,
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::Mutex;

/// Two writes in quick succession can leave the same metadata.
const READ_EVERY: Duration = Duration::from_secs(1);

struct KnownFile {
    /// Its inode, size and time of change.
    version: Option<(u64, u64, i64, i64)>,
    read_at: Instant,
    content: Arc<[u8]>,
}

/// What `read` returns for `path`, unless it has just done so and the file is unchanged.
pub(super) fn shared(
    path: &str,
    read: impl FnOnce() -> Result<Vec<u8>, String>,
) -> Result<Arc<[u8]>, String> {
    static FILES: Mutex<BTreeMap<String, KnownFile>> = Mutex::new(BTreeMap::new());
    let metadata = std::fs::metadata(path).ok();
    let version = metadata.map(|file| (file.ino(), file.size(), file.ctime(), file.ctime_nsec()));
    let mut files = FILES.lock();
    let known = files.get(path);
    if let Some(known) = known
        && known.version == version
        && known.read_at.elapsed() < READ_EVERY
    {
        return Ok(Arc::clone(&known.content));
    }
    let new = read()?;
    let content = match known {
        Some(known) if *known.content == *new => Arc::clone(&known.content),
        _ => new.into(),
    };
    let file = KnownFile {
        version,
        read_at: Instant::now(),
        content: Arc::clone(&content),
    };
    files.insert(path.to_owned(), file);
    Ok(content)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn shares_the_content_until_the_file_changes() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("ca.pem");
        let read = || {
            shared(path.to_str().unwrap(), || {
                std::fs::read(&path).map_err(|error| error.to_string())
            })
        };
        std::fs::write(&path, "first").unwrap();
        assert!(Arc::ptr_eq(&read().unwrap(), &read().unwrap()));
        std::fs::write(&path, "the second").unwrap();
        assert_eq!(*read().unwrap(), *b"the second");
        std::fs::remove_file(&path).unwrap();
        assert!(read().is_err());
    }
}
