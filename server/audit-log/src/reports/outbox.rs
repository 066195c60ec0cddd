//! Outbox for reports to external recipients: one folder per report in the data directory. It is
//! complete before the report is audited, and is deleted after delivery. Queued reports survive
//! restarts.

use std::{
    io::{Seek as _, SeekFrom, Write as _},
    path::{Path, PathBuf},
};

use quorate_audit_verify::manifest::{Digesting, hex};
use quorate_database::Document as _;
use quorate_model::Timestamp;
use serde::{Deserialize, Serialize};

use crate::{
    LogError,
    export::{Export, Format},
};

const OUTBOX: &str = "audit-outbox";
/// The manifest of a folder; written last.
const MANIFEST_FILE: &str = "delivery.json";
/// Quarantine folder in a recipient's outbox.
const QUARANTINE: &str = ".aside";
/// Suffix of folders that are being deleted.
const DELETING: &str = ".gone";

/// One file of a report, as it is delivered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReportFile {
    /// Name of the report plan.
    pub report: String,
    /// A safe file name with the plan and the day.
    pub name: String,
    pub media: String,
    pub bytes: u64,
    pub sha256: [u8; 32],
    /// Path until it is delivered.
    pub path: PathBuf,
}

/// One report for one recipient.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct DeliveryManifest {
    pub(super) report: String,
    pub(super) due: Timestamp,
    files: Vec<FileEntry>,
    #[serde(skip)]
    folder: PathBuf,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct FileEntry {
    name: String,
    media: String,
    bytes: u64,
    sha256: String,
}

fn outbox_of(data: &Path, recipient: &str) -> PathBuf {
    data.join(OUTBOX).join(recipient)
}

async fn blocking<T: Send + 'static>(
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

fn digest(file: &mut std::fs::File) -> std::io::Result<(u64, [u8; 32])> {
    let mut digesting = Digesting::new(std::io::sink());
    std::io::copy(file, &mut digesting)?;
    let digest = digesting.take("");
    Ok((digest.bytes, digest.sha256))
}

/// Content of a recipient's outbox.
#[derive(Default)]
pub(super) struct Outbox {
    /// Queued reports, oldest first.
    pub(super) waiting: Vec<DeliveryManifest>,
    /// Folders with an unreadable manifest, and the reason.
    pub(super) broken: Vec<(PathBuf, String)>,
    /// Number of quarantined reports.
    pub(super) quarantined: u64,
}

/// Reads the outbox of a recipient.
///
/// # Errors
/// `File`.
pub(super) async fn read(data: &Path, recipient: &str) -> Result<Outbox, LogError> {
    let outbox = outbox_of(data, recipient);
    blocking(outbox.clone(), move || {
        let mut found = Outbox::default();
        for folder in folders(&outbox)? {
            match read_manifest(&folder) {
                Ok(delivery) => found.waiting.push(delivery),
                Err(error) if is_broken(&error) => found.broken.push((folder, error.to_string())),
                Err(error) => return Err(error),
            }
        }
        found
            .waiting
            .sort_by(|one, other| one.folder.cmp(&other.folder));
        let quarantined = folders(&outbox.join(QUARANTINE))?.len();
        found.quarantined = u64::try_from(quarantined).unwrap_or(u64::MAX);
        Ok(found)
    })
    .await
}

/// All completely written folders; none if `place` does not exist.
fn folders(place: &Path) -> std::io::Result<Vec<PathBuf>> {
    let listed = match std::fs::read_dir(place) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(Vec::new()),
        listed => listed?,
    };
    let mut folders = Vec::new();
    for entry in listed {
        let entry = entry?;
        if !entry.file_name().to_string_lossy().starts_with('.') {
            folders.push(entry.path());
        }
    }
    Ok(folders)
}

fn read_manifest(folder: &Path) -> std::io::Result<DeliveryManifest> {
    let manifest = quorate_limits::read_file(folder.join(MANIFEST_FILE))?;
    let mut delivery = DeliveryManifest::decode(manifest)?;
    delivery.folder = folder.to_path_buf();
    Ok(delivery)
}

/// Whether the file is lost or was modified. A failing disk, in contrast, may work again.
fn is_broken(error: &std::io::Error) -> bool {
    use std::io::ErrorKind as Kind;
    matches!(
        error.kind(),
        Kind::NotFound
            | Kind::NotADirectory
            | Kind::IsADirectory
            | Kind::InvalidData
            | Kind::UnexpectedEof
    )
}

/// Checks again whether a report is undeliverable: it may have been recreated since it was read,
/// and be intact.
///
/// # Errors
/// A readable reason.
pub(super) async fn is_undeliverable(place: &Path) -> Result<bool, String> {
    let place = place.to_path_buf();
    let read = blocking(place.clone(), move || match read_manifest(&place) {
        Err(error) if is_broken(&error) => Ok(Err(place.exists())),
        read => read.map(Ok),
    });
    let delivery = match read.await.map_err(|error| super::error_chain(&error))? {
        Ok(delivery) => delivery,
        Err(is_there) => return Ok(is_there),
    };
    match delivery.files().await {
        Ok(_) => Ok(false),
        Err(OutboxError::Broken(_)) => Ok(true),
        Err(OutboxError::Unreadable(why)) => Err(why),
    }
}

/// Renames the folder first: a partly deleted one would look damaged.
fn delete_folder(folder: &Path) -> std::io::Result<()> {
    let gone = folder.with_file_name(DELETING);
    if gone.exists() {
        std::fs::remove_dir_all(&gone)?;
    }
    std::fs::rename(folder, &gone)?;
    std::fs::remove_dir_all(gone)
}

/// Moves a folder to the quarantine. It is kept there for inspection.
///
/// # Errors
/// A readable reason.
pub(super) async fn quarantine(folder: PathBuf) -> Result<(), String> {
    let moved = blocking(folder.clone(), move || {
        let (Some(outbox), Some(name)) = (folder.parent(), folder.file_name()) else {
            return Err(std::io::ErrorKind::NotFound.into());
        };
        let quarantine = outbox.join(QUARANTINE);
        std::fs::create_dir_all(&quarantine)?;
        let mut path = quarantine.join(name);
        // The same report was recreated after a crash and quarantined before.
        if path.exists() {
            path = quarantine.join(format!("{}-again", name.to_string_lossy()));
            if path.exists() {
                std::fs::remove_dir_all(&path)?;
            }
        }
        std::fs::rename(&folder, &path)?;
        std::fs::File::open(&quarantine)?.sync_all()
    });
    moved.await.map_err(|error| super::error_chain(&error))
}

/// Why the files of a report cannot be delivered.
pub(super) enum OutboxError {
    /// They are missing or were modified.
    Broken(String),
    /// They cannot be read at the moment.
    Unreadable(String),
}

impl DeliveryManifest {
    /// The report file comes first.
    pub(super) fn name(&self) -> &str {
        self.files.first().map_or("", |file| file.name.as_str())
    }

    /// Names and digests for the audit entry.
    pub(super) fn digests(&self) -> serde_json::Value {
        let file =
            |file: &FileEntry| serde_json::json!({ "name": file.name, "sha256": file.sha256 });
        self.files.iter().map(file).collect()
    }

    /// The report's folder in the outbox.
    pub(super) fn folder(&self) -> &Path {
        &self.folder
    }

    /// Reads the files and verifies their digests; modified files are not delivered.
    ///
    /// # Errors
    /// A readable reason.
    pub(super) async fn files(&self) -> Result<Vec<ReportFile>, OutboxError> {
        let delivery = self.clone();
        let read = blocking(self.folder.clone(), move || {
            let mut files = Vec::new();
            // The report comes last: once it appears, the other files are there.
            for entry in delivery.files.iter().rev() {
                let path = delivery.folder.join(&entry.name);
                let found = std::fs::File::open(&path).and_then(|mut file| digest(&mut file));
                let (bytes, sha256) = match found {
                    Err(error) if is_broken(&error) => {
                        let why = format!("{} was lost before delivery: {error}", entry.name);
                        return Ok(Err(OutboxError::Broken(why)));
                    }
                    found => found?,
                };
                if hex(&sha256) != entry.sha256 {
                    let why = format!("{} was changed before delivery", entry.name);
                    return Ok(Err(OutboxError::Broken(why)));
                }
                files.push(ReportFile {
                    report: delivery.report.clone(),
                    name: entry.name.clone(),
                    media: entry.media.clone(),
                    bytes,
                    sha256,
                    path,
                });
            }
            Ok(Ok(files))
        });
        let read = read.await;
        read.map_err(|error| OutboxError::Unreadable(super::error_chain(&error)))?
    }

    /// Deletes the report after it was delivered or given up. A report that was recreated in the
    /// meantime stays queued.
    pub(super) async fn remove(self) {
        let removed = blocking(self.folder.clone(), move || {
            if read_manifest(&self.folder)?.files == self.files {
                delete_folder(&self.folder)
            } else {
                Ok(())
            }
        });
        if let Err(error) = removed.await {
            tracing::warn!(%error, "cannot remove a delivered report");
        }
    }
}

/// A written report that is not queued yet.
pub(in crate::reports) struct PendingReport {
    /// Temporary and final path of each folder.
    folders: Vec<(PathBuf, PathBuf)>,
}

/// Writes a report for all recipients.
///
/// # Errors
/// `File`.
pub(in crate::reports) async fn write(
    data: PathBuf,
    recipients: Vec<String>,
    report: String,
    due: Timestamp,
    name: String,
    media: &'static str,
    export: &Export,
) -> Result<PendingReport, LogError> {
    let mut sources = vec![(name, media, export.content.try_clone())];
    if let Some(bundle) = &export.bundle {
        let media = Format::Bundle.media();
        sources.push((bundle.name.clone(), media, bundle.content.try_clone()));
    }
    let manifest = export.manifest.clone();
    let delivery = DeliveryManifest {
        report,
        due,
        files: Vec::new(),
        folder: PathBuf::new(),
    };
    blocking(data.join(OUTBOX), move || {
        let mut pending = PendingReport {
            folders: Vec::new(),
        };
        for recipient in &recipients {
            let outbox = outbox_of(&data, recipient);
            let written = pending.add(&outbox, delivery.clone(), &sources, &manifest);
            if let Err(error) = written {
                pending.remove();
                return Err(error);
            }
        }
        Ok(pending)
    })
    .await
}

/// File name, media type, and content.
type SourceFile = (String, &'static str, std::io::Result<std::fs::File>);

fn clone_error(error: &std::io::Error) -> std::io::Error {
    std::io::Error::new(error.kind(), error.to_string())
}

fn file_entry(folder: &Path, name: &str, media: &str) -> std::io::Result<FileEntry> {
    let mut file = std::fs::File::open(folder.join(name))?;
    let (bytes, sha256) = digest(&mut file)?;
    Ok(FileEntry {
        name: name.to_owned(),
        media: media.to_owned(),
        bytes,
        sha256: hex(&sha256),
    })
}

/// Writes durably: a report that the log records must exist after a power failure.
fn write_synced(path: &Path, bytes: &[u8]) -> std::io::Result<()> {
    let mut file = std::fs::File::create(path)?;
    file.write_all(bytes)?;
    file.sync_all()
}

impl PendingReport {
    /// Adds a folder with its own copies of the files.
    fn add(
        &mut self,
        outbox: &Path,
        mut delivery: DeliveryManifest,
        sources: &[SourceFile],
        manifest: &str,
    ) -> std::io::Result<()> {
        let own = outbox.join(format!(
            "{:014}-{}",
            delivery.due.unix_ms(),
            delivery.report
        ));
        let part = outbox.join(format!(".{}.part", delivery.report));
        if part.exists() {
            std::fs::remove_dir_all(&part)?;
        }
        std::fs::create_dir_all(&part)?;
        self.folders.push((part.clone(), own));
        for (name, media, content) in sources {
            let mut content = content.as_ref().map_err(clone_error)?;
            content.seek(SeekFrom::Start(0))?;
            let mut file = std::fs::File::create(part.join(name))?;
            std::io::copy(&mut content, &mut file)?;
            file.sync_all()?;
            delivery.files.push(file_entry(&part, name, media)?);
        }
        let signed = format!("{}.manifest", delivery.name());
        write_synced(&part.join(&signed), manifest.as_bytes())?;
        let media = "text/plain; charset=utf-8";
        delivery.files.push(file_entry(&part, &signed, media)?);
        write_synced(&part.join(MANIFEST_FILE), delivery.encode()?.as_bytes())?;
        std::fs::File::open(&part)?.sync_all()
    }

    /// Queues the report for delivery.
    ///
    /// If an older version of the report is queued, a crash between the two steps can lose both.
    /// That is harmless: the end time of a report is saved only after this, so the next start
    /// creates it again for the same period. For the same reason, a report that was delivered just
    /// before its end time was saved is delivered twice, under the same name, with two audit
    /// entries.
    pub(in crate::reports) async fn post(self, data: PathBuf) -> Result<(), LogError> {
        blocking(data.join(OUTBOX), move || {
            for (part, own) in &self.folders {
                // The same report, created again after a crash.
                if own.exists() {
                    delete_folder(own)?;
                }
                std::fs::rename(part, own)?;
                if let Some(outbox) = own.parent() {
                    std::fs::File::open(outbox)?.sync_all()?;
                }
            }
            Ok(())
        })
        .await
    }

    pub(in crate::reports) async fn discard(self) {
        if tokio::task::spawn_blocking(move || self.remove())
            .await
            .is_err()
        {
            tracing::warn!("cannot delete the files of an unrecorded report");
        }
    }

    fn remove(&self) {
        for (part, _) in &self.folders {
            if let Err(error) = std::fs::remove_dir_all(part) {
                tracing::warn!(%error, "cannot delete the files of a report that was not queued");
            }
        }
    }
}

#[cfg(test)]
mod tests;
