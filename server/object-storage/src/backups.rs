//! Backups of Quorate itself in a storage: `backups/INSTALLATION-TIME.tar.gz` (`.tar.gz.age` if encrypted).
//! Several installations may share a storage.

use std::path::Path;

use quorate_model::Timestamp;
use tokio::{fs::File, io::AsyncWriteExt as _};

use crate::{Storage, StorageError};

const FOLDER: &str = "backups";
const PLAIN: &str = "Z.tar.gz";
const ENCRYPTED: &str = "Z.tar.gz.age";

/// Sorts by time. Anybody who can write to the storage can choose a name, so it proves nothing.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct BackupName {
    pub at: Timestamp,
    /// Letters and digits.
    pub installation: String,
    pub is_encrypted: bool,
}

impl BackupName {
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let (installation, rest) = text.split_once('-')?;
        let (day, clock) = rest.split_once('Z')?.0.split_once('T')?;
        let name = Self {
            at: Timestamp::parse(&format!("{day}T{}Z", clock.replace('-', ":")))?,
            installation: installation.to_owned(),
            is_encrypted: text.ends_with(ENCRYPTED),
        };
        let is_plain = installation
            .chars()
            .all(|character| character.is_ascii_alphanumeric());
        (is_plain && name.to_string() == text).then_some(name)
    }

    fn path(&self) -> String {
        format!("{FOLDER}/{self}")
    }
}

impl std::fmt::Display for BackupName {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (day, clock) = (self.at.day(), self.at.clock().replace(':', "-"));
        let millis = self.at.unix_ms().rem_euclid(1_000);
        let ending = if self.is_encrypted { ENCRYPTED } else { PLAIN };
        write!(f, "{}-{day}T{clock}.{millis:03}{ending}", self.installation)
    }
}

impl Storage {
    /// The backups of all installations, oldest first.
    ///
    /// # Errors
    /// Errors of the storage.
    pub async fn backups(&self) -> Result<Vec<BackupName>, StorageError> {
        let paths = self.versions(FOLDER).await?.into_keys();
        let names = paths.filter_map(|path| BackupName::parse(path.split_once('/')?.1));
        let mut names: Vec<_> = names.collect();
        names.sort();
        Ok(names)
    }

    /// # Errors
    /// Those of [`Self::upload`].
    pub async fn save_backup(&self, name: &BackupName, file: &Path) -> Result<(), StorageError> {
        self.upload(&name.path(), file).await.map(|_| ())
    }

    /// # Errors
    /// `File` if the backup does not fit on the disk of `target`, or those of [`Self::download`].
    pub async fn fetch_backup(
        &self,
        name: &BackupName,
        target: std::fs::File,
    ) -> Result<(), StorageError> {
        let path = name.path();
        // A backup has no manifest outside itself, so only the disk limits its size.
        let bytes = self.size(&path).await?;
        let disk = rustix::fs::fstatvfs(&target);
        if disk.is_ok_and(|disk| disk.f_bfree.saturating_mul(disk.f_frsize) < bytes) {
            let why = format!("its {bytes} bytes do not fit on the disk");
            let full = std::io::Error::new(std::io::ErrorKind::StorageFull, why);
            return Err(StorageError::file(Path::new(&path))(full));
        }
        let mut target = File::from_std(target);
        self.download(&path, bytes, &mut target, |_| {}).await?;
        let flushed = target.flush().await;
        flushed.map_err(StorageError::file(Path::new(&path)))
    }

    /// # Errors
    /// Those of [`Self::delete`].
    pub async fn delete_backup(&self, name: &BackupName) -> Result<(), StorageError> {
        self.delete(&name.path()).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_exact_backup_names_are_read() {
        let plain = "0a1b-2026-11-21T14-02-52.012Z.tar.gz";
        for text in [plain.to_owned(), format!("{plain}.age")] {
            let name = BackupName::parse(&text);
            assert_eq!(name.map(|name| name.to_string()), Some(text));
        }
        for text in [
            format!("../{plain}"),
            format!("{plain}.old"),
            "latest".into(),
        ] {
            assert_eq!(BackupName::parse(&text), None, "{text}");
        }
    }
}
