//! A folder that receives reports. Files appear there complete or not at all. When there are too
//! many, the oldest ones that Quorate delivered are deleted.

use std::{
    fs::{File, OpenOptions},
    io::{Seek as _, Write as _},
    os::unix::fs::OpenOptionsExt as _,
    path::{Path, PathBuf},
};

use quorate_domain::timestamp::Timestamp;
use serde::{Deserialize, Serialize};

use super::Keeping;
use crate::{LogError, export::Export};

const DAY_MS: u64 = 86_400_000;

/// The files of one report, all in one folder.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Delivered {
    pub(super) due: Timestamp,
    /// The report comes first.
    pub(super) names: Vec<String>,
    bytes: u64,
}

/// Files that are written but do not have their final names yet.
pub(super) struct PendingFiles {
    folder: PathBuf,
    /// Temporary and final name.
    files: Vec<(String, String)>,
    bytes: u64,
}

/// Writes a report, its signed manifest and its bundle under temporary names in the destination
/// folder.
///
/// # Errors
/// `File`.
pub(super) async fn write(
    folder: PathBuf,
    name: String,
    mut export: Export,
) -> Result<PendingFiles, LogError> {
    let directory = folder.clone();
    blocking(folder, move || {
        let mut waiting = PendingFiles {
            folder: directory,
            files: Vec::new(),
            bytes: 0,
        };
        let written = waiting.write_files(&name, &mut export);
        if written.is_err() {
            waiting.remove();
        }
        written.map(|()| waiting)
    })
    .await
}

impl Delivered {
    /// A report that is not delivered to a local folder.
    pub(super) fn external(due: Timestamp, name: String) -> Self {
        Self {
            due,
            names: vec![name],
            bytes: 0,
        }
    }
}

impl PendingFiles {
    fn write_files(&mut self, name: &str, export: &mut Export) -> std::io::Result<()> {
        // Another destination may have read the file before.
        export.content.rewind()?;
        self.write_file(name, |out| std::io::copy(&mut export.content, out))?;
        let manifest = export.manifest.as_bytes();
        self.write_file(&format!("{name}.manifest"), |out| {
            out.write_all(manifest)?;
            Ok(u64::try_from(manifest.len()).unwrap_or(u64::MAX))
        })?;
        if let Some(bundle) = &mut export.bundle {
            // The report refers to the bundle by this name.
            let name = bundle.name.clone();
            bundle.content.rewind()?;
            self.write_file(&name, |out| std::io::copy(&mut bundle.content, out))?;
        }
        Ok(())
    }

    fn write_file(
        &mut self,
        name: &str,
        write: impl FnOnce(&mut File) -> std::io::Result<u64>,
    ) -> std::io::Result<()> {
        let part = format!(".{name}.part");
        self.files.push((part.clone(), name.to_owned()));
        // Overwrite what a crash left behind.
        let mut file = OpenOptions::new()
            .write(true)
            .create(true)
            .truncate(true)
            .mode(0o640)
            .open(self.folder.join(part))?;
        // The umask may have removed the group's read permission.
        quorate_database::make_group_readable(&file);
        self.bytes += write(&mut file)?;
        file.sync_all()
    }

    /// Gives the files their final names.
    ///
    /// # Errors
    /// `File`.
    pub(super) async fn deliver(self, due: Timestamp) -> Result<Delivered, LogError> {
        blocking(self.folder.clone(), move || {
            // The report comes last: once it appears, the other files are there.
            for (part, name) in self.files.iter().rev() {
                std::fs::rename(self.folder.join(part), self.folder.join(name))?;
            }
            // The files have their final names; a failed fsync of the folder does not change that.
            if let Err(error) = File::open(&self.folder).and_then(|folder| folder.sync_all()) {
                tracing::warn!(%error, "cannot sync the report folder");
            }
            Ok(Delivered {
                due,
                names: self.files.into_iter().map(|(_, name)| name).collect(),
                bytes: self.bytes,
            })
        })
        .await
    }

    pub(super) async fn discard(self) {
        discard(move || self.remove()).await;
    }

    fn remove(&self) {
        for (part, _) in &self.files {
            delete_file(&self.folder.join(part));
        }
    }
}

/// Deletes the oldest reports until the rest is within the age and size limits. Always keeps the
/// newest. Returns the remaining ones.
pub(super) async fn prune(
    folder: Option<&Path>,
    mut files: Vec<Delivered>,
    keeping: Keeping,
    now: Timestamp,
) -> Vec<Delivered> {
    let oldest = now.minus_ms(keeping.days.saturating_mul(DAY_MS));
    let mut removed = Vec::new();
    while let [first, _, ..] = files.as_slice() {
        let bytes: u64 = files.iter().map(|it| it.bytes).sum();
        if first.due >= oldest && bytes <= keeping.bytes {
            break;
        }
        removed.push(files.remove(0));
    }
    let Some(folder) = folder.map(Path::to_path_buf) else {
        return files;
    };
    let kept_names: Vec<String> = files.iter().flat_map(|it| it.names.clone()).collect();
    let removal = tokio::task::spawn_blocking(move || {
        let names = removed.iter().flat_map(|it| &it.names);
        for name in names.filter(|name| !kept_names.contains(name)) {
            tracing::info!(%name, "removing an old report");
            delete_file(&folder.join(name));
        }
    });
    if removal.await.is_err() {
        tracing::warn!("cannot remove old reports");
    }
    files
}

fn delete_file(path: &Path) {
    match std::fs::remove_file(path) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            tracing::warn!(path = %path.display(), %error, "cannot remove a report file");
        }
        _ => {}
    }
}

/// Deletes the files of a report that was not recorded.
pub(super) async fn discard(remove: impl FnOnce() + Send + 'static) {
    if tokio::task::spawn_blocking(remove).await.is_err() {
        tracing::warn!("cannot delete the files of an unrecorded report");
    }
}

pub(super) async fn blocking<T: Send + 'static>(
    folder: PathBuf,
    work: impl FnOnce() -> std::io::Result<T> + Send + 'static,
) -> Result<T, LogError> {
    match tokio::task::spawn_blocking(work).await {
        Ok(done) => done.map_err(LogError::file(&folder)),
        Err(_) => Err(LogError::Internal {
            doing: "delivering a report",
        }),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[tokio::test]
    async fn removes_oldest_by_age_and_size_but_keeps_newest() {
        let folder = tempfile::tempdir().unwrap();
        let files: Vec<Delivered> = (0..5)
            .map(|day| {
                let name = format!("r-{day}.pdf");
                std::fs::write(folder.path().join(&name), "x").unwrap();
                Delivered {
                    due: Timestamp::from_unix_ms(0).plus_ms(day * DAY_MS),
                    names: vec![name],
                    bytes: 100,
                }
            })
            .collect();
        let now = Timestamp::from_unix_ms(0).plus_ms(5 * DAY_MS);
        let left = |files: &[Delivered]| {
            let names: Vec<&str> = files.iter().map(|it| it.names[0].as_str()).collect();
            let existing = std::fs::read_dir(folder.path()).unwrap().count();
            assert_eq!(existing, names.len());
            names.join(" ")
        };
        let keeping = Keeping {
            days: 4,
            bytes: 1_000,
        };
        let files = prune(Some(folder.path()), files, keeping, now).await;
        assert_eq!(left(&files), "r-1.pdf r-2.pdf r-3.pdf r-4.pdf");
        let keeping = Keeping {
            days: 4,
            bytes: 250,
        };
        let files = prune(Some(folder.path()), files, keeping, now).await;
        assert_eq!(left(&files), "r-3.pdf r-4.pdf");
        let keeping = Keeping { days: 0, bytes: 0 };
        let files = prune(Some(folder.path()), files, keeping, now).await;
        assert_eq!(left(&files), "r-4.pdf");
    }
}
