//! Writes a report into the outbox of each recipient. It is queued only once it is audited.

use std::{
    io::{Seek as _, SeekFrom, Write as _},
    path::{Path, PathBuf},
};

use quorate_audit_verify::manifest::hex;
use quorate_model::Timestamp;

use super::{
    DeliveryManifest, FileEntry, MANIFEST_FILE, OUTBOX, blocking, delete_folder, digest, outbox_of,
};
use crate::{
    LogError,
    export::{Export, Format},
};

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
    (report, due): (String, Timestamp),
    (name, media): (String, &'static str),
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
type Source = (String, &'static str, std::io::Result<std::fs::File>);

fn clone_error(error: &std::io::Error) -> std::io::Error {
    std::io::Error::new(error.kind(), error.to_string())
}

pub(super) fn file_entry(folder: &Path, name: &str, media: &str) -> std::io::Result<FileEntry> {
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
        sources: &[Source],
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
        write_synced(&part.join(MANIFEST_FILE), &serde_json::to_vec(&delivery)?)?;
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
