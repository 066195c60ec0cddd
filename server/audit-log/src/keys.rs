//! The keys that sign the log, in a separate file that only Quorate's user can read.
//!
//! Every key in the file signs every checkpoint. A changed file is reloaded before the next
//! signature, so that a key added or retired on the command line takes effect at once.
//!
//! The file also has the public keys of retired ones. The log lists them too, but whoever can write to its database
//! can add a key there, a signature to a checkpoint, or an entry that the server then signs.

use std::{
    fs::{File, OpenOptions},
    io::Write as _,
    os::unix::fs::{MetadataExt as _, OpenOptionsExt as _},
    path::{Path, PathBuf},
    sync::Arc,
};

use parking_lot::Mutex;
use quorate_audit_verify::note::{SigningKey, VerifierKey};
use quorate_model::Secret;

use crate::error::Trouble;

pub const KEY_FILE: &str = "audit.key";
const HEAD: &str = "# Private keys that sign Quorate's audit log. Keep a copy in a safe place.\n";
/// The start of a line with a retired public key. Earlier versions skip it as a comment.
const RETIRED: &str = "# retired ";

/// Path of the key file and its content when last read.
#[derive(Clone, Debug)]
pub(crate) struct KeyFile(PathBuf, Arc<Mutex<Option<(Version, Secret)>>>);

/// Device, inode, and time of the last change of a file.
type Version = (u64, u64, i64, i64);

impl KeyFile {
    pub(crate) fn of(directory: &Path) -> Self {
        Self(directory.join(KEY_FILE), Arc::default())
    }

    /// The keys; empty if the file does not exist.
    pub(crate) fn read(&self) -> Result<Vec<SigningKey>, Trouble> {
        match self.text() {
            Ok(text) => {
                SigningKey::all(text.reveal()).map_err(|_| self.unreadable("it contains no key"))
            }
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(Vec::new()),
            Err(error) => Err(self.unreadable(&error.to_string())),
        }
    }

    /// The public keys of those that sign now, then the retired ones; empty if the file does not exist.
    pub(crate) fn public_keys(&self) -> Result<Vec<VerifierKey>, Trouble> {
        let mut keys: Vec<VerifierKey> = self
            .read()?
            .iter()
            .map(|key| key.public().clone())
            .collect();
        if let Ok(text) = self.text() {
            let retired = text
                .reveal()
                .lines()
                .filter_map(|line| line.strip_prefix(RETIRED));
            keys.extend(retired.filter_map(|key| VerifierKey::parse(key.trim()).ok()));
        }
        Ok(keys)
    }

    /// Opens the file only when it has changed: signing must still work when the process has no
    /// free file descriptors.
    fn text(&self) -> std::io::Result<Secret> {
        let found = std::fs::metadata(&self.0)?;
        let version = (found.dev(), found.ino(), found.ctime(), found.ctime_nsec());
        let mut cached = self.1.lock();
        if let Some((read, text)) = &*cached
            && *read == version
        {
            return Ok(text.clone());
        }
        let text = Secret::new(quorate_limits::read_text(&self.0)?);
        *cached = Some((version, text.clone()));
        Ok(text)
    }

    /// Creates a key for the log of this name.
    pub(crate) fn generate(origin: &str) -> Result<SigningKey, Trouble> {
        SigningKey::of_seed(origin, rand::random()).map_err(|_| Trouble::Origin(origin.to_owned()))
    }

    /// Creates a key with a new name for its log.
    pub(crate) fn generate_first() -> Result<SigningKey, Trouble> {
        let name = rand::random::<u64>() >> 16;
        Self::generate(&format!("quorate-audit/{name:012x}"))
    }

    /// The content of a file with these keys.
    pub(crate) fn content(keys: &[SigningKey], retired: &[VerifierKey]) -> Secret {
        let mut text = HEAD.to_owned();
        for key in keys {
            text.push_str(&key.reveal());
            text.push('\n');
        }
        for key in retired {
            text.push_str(RETIRED);
            text.push_str(&key.to_string());
            text.push('\n');
        }
        Secret::new(text)
    }

    /// Creates the first key of a log. If another process has created one in the meantime, that one
    /// is used.
    pub(crate) fn create(&self) -> Result<Vec<SigningKey>, Trouble> {
        let made = self.write_part(&[Self::generate_first()?], &[])?;
        match std::fs::hard_link(&made, &self.0) {
            Err(error) if error.kind() != std::io::ErrorKind::AlreadyExists => {
                return Err(self.unreadable(&error.to_string()));
            }
            _ => {}
        }
        let _ = std::fs::remove_file(&made);
        self.read()
    }

    /// Replaces the file with one that contains these keys. Its other keys become retired.
    pub(crate) fn write(&self, keys: &[SigningKey]) -> Result<(), Trouble> {
        let mut retired = self.public_keys()?;
        retired.retain(|old| keys.iter().all(|key| key.public() != old));
        let made = self.write_part(keys, &retired)?;
        std::fs::rename(&made, &self.0)
            .and_then(|()| {
                self.0
                    .parent()
                    .map_or(Ok(()), |parent| File::open(parent)?.sync_all())
            })
            .map_err(|error| self.unreadable(&error.to_string()))
    }

    fn write_part(&self, keys: &[SigningKey], retired: &[VerifierKey]) -> Result<PathBuf, Trouble> {
        let path = self.0.with_extension(format!("key.{}", std::process::id()));
        let _ = std::fs::remove_file(&path);
        OpenOptions::new()
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(&path)
            .and_then(|mut file| {
                file.write_all(Self::content(keys, retired).reveal().as_bytes())?;
                file.sync_all()
            })
            .map_err(|error| self.unreadable(&error.to_string()))?;
        Ok(path)
    }

    fn unreadable(&self, why: &str) -> Trouble {
        Trouble::KeyFile {
            path: self.0.display().to_string(),
            why: why.to_owned(),
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn first_key_is_created_once_and_owner_only() {
        let directory = tempfile::tempdir().unwrap();
        let file = KeyFile::of(directory.path());
        assert!(file.read().unwrap().is_empty());
        let made = file.create().unwrap();
        let again = file.create().unwrap();
        assert_eq!(made[0].reveal(), again[0].reveal());
        let mode = std::fs::metadata(&file.0).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
        assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 1);
    }

    #[test]
    fn reloads_changed_key_file() {
        let directory = tempfile::tempdir().unwrap();
        let file = KeyFile::of(directory.path());
        let first = file.create().unwrap().remove(0);
        let second = KeyFile::generate("quorate-audit/next").unwrap();
        // From another process, like `quorate audit key`.
        let other = KeyFile::of(directory.path());
        other.write(&[first, second]).unwrap();
        assert_eq!(file.read().unwrap().len(), 2);
        std::fs::remove_file(&file.0).unwrap();
        assert!(file.read().unwrap().is_empty());
    }

    #[test]
    fn key_file_without_key_is_an_error() {
        let directory = tempfile::tempdir().unwrap();
        let file = KeyFile::of(directory.path());
        std::fs::write(&file.0, "PRIVATE+KEY+cut+off").unwrap();
        assert!(file.read().is_err());
    }
}
