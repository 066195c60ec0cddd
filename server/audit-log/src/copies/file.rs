//! A file to which checkpoints or entries are appended, on another disk or a network share. It is
//! the only kind of destination that can report its content without a network request.

use std::{
    io::{Read as _, Seek as _, SeekFrom, Write as _},
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
};

use futures::future::BoxFuture;
use quorate_database::{FileAccess, open_without_foreign_links};

use super::{AuditSink, CopyDelivery, CopyKind, DeliveryContent, NewestCopy, SinkSettings};

/// A file on another disk or a network share.
pub struct FileSink {
    path: PathBuf,
    settings: SinkSettings,
}

impl FileSink {
    /// Receives checkpoints; its name is the path.
    #[must_use]
    pub fn new(path: PathBuf) -> Self {
        let settings = SinkSettings::new(&format!("file {}", path.display()));
        Self { path, settings }
    }

    #[must_use]
    pub const fn with(path: PathBuf, settings: SinkSettings) -> Self {
        Self { path, settings }
    }

    /// Checks that the file can be read and appended to. Does not create a missing file.
    ///
    /// # Errors
    /// A readable reason.
    pub fn diagnose(&self) -> Result<(), String> {
        match open_without_foreign_links(&self.path, FileAccess::Append) {
            Ok(_) => Ok(()),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
                let folder = folder_of(&self.path);
                let folder = folder.map_err(|error| format!("its folder: {error}"))?;
                if folder.permissions().readonly() {
                    Err("its folder is read-only".to_owned())
                } else {
                    Ok(())
                }
            }
            Err(error) => Err(error.to_string()),
        }
    }
}

fn folder_of(path: &Path) -> std::io::Result<std::fs::Metadata> {
    let folder = path.parent().filter(|folder| folder.as_os_str() != "");
    std::fs::metadata(folder.unwrap_or(Path::new(".")))
}

impl AuditSink for FileSink {
    fn settings(&self) -> &SinkSettings {
        &self.settings
    }

    fn store<'a>(&'a self, delivery: &'a CopyDelivery) -> BoxFuture<'a, Result<(), String>> {
        let path = self.path.clone();
        let bytes = match &delivery.content {
            // An empty line ends the note.
            DeliveryContent::Checkpoint { note, .. } => format!("{note}\n").into_bytes(),
            DeliveryContent::Entries(_) => delivery.body(),
        };
        Box::pin(blocking(move || append(&path, &bytes)))
    }

    fn newest<'a>(
        &'a self,
        _log: &'a str,
        _from: u64,
    ) -> BoxFuture<'a, Result<NewestCopy, String>> {
        let (path, kind) = (self.path.clone(), self.settings.kind);
        Box::pin(blocking(move || {
            let newest = match kind {
                CopyKind::Checkpoints => last_record(&path, last_of)?.map(NewestCopy::Checkpoint),
                CopyKind::Entries => last_record(&path, |text, _| NewestCopy::last_entry(text))?,
            };
            Ok(newest.unwrap_or(NewestCopy::Empty))
        }))
    }
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> std::io::Result<T> + Send + 'static,
) -> Result<T, String> {
    match tokio::task::spawn_blocking(work).await {
        Ok(done) => done.map_err(|error| error.to_string()),
        Err(_) => Err("it was cancelled".to_owned()),
    }
}

fn append(path: &Path, bytes: &[u8]) -> std::io::Result<()> {
    let is_new = !path.exists();
    let mut file = open_without_foreign_links(path, FileAccess::CreateOrAppend)?;
    if is_new {
        quorate_database::make_group_readable(&file);
    }
    let mut last = *b"\n";
    if let Some(offset) = file.metadata()?.len().checked_sub(1) {
        file.read_exact_at(&mut last, offset)?;
    }
    // A partial line that a crash left must not swallow the next one.
    let separator = if last == *b"\n" { "" } else { "\n" };
    // A single write, so that concurrent readers see whole records.
    file.write_all(&[separator.as_bytes(), bytes].concat())?;
    file.sync_all()
}

/// How much of a file's end is read first; a note is much shorter.
const TAIL: u64 = 64 * 1024;

/// The last complete record in the file. `find` searches its end, like [`last_of`], and ignores a
/// partial record that a crash left.
fn last_record<T>(path: &Path, find: fn(&str, bool) -> Option<T>) -> std::io::Result<Option<T>> {
    let mut file = match open_without_foreign_links(path, FileAccess::Read) {
        Ok(file) => file,
        // Without its folder, the file may be on a share that is not mounted yet.
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
            return folder_of(path).map(|_| None);
        }
        Err(error) => return Err(error),
    };
    let length = file.metadata()?.len();
    let mut tail = TAIL;
    loop {
        let from = length.saturating_sub(tail);
        file.seek(SeekFrom::Start(from))?;
        let bytes = quorate_limits::STATE_FILE_BYTES.read((&mut file).take(tail))?;
        let text = String::from_utf8_lossy(&bytes);
        let found = find(&text, from > 0);
        if found.is_some() || from == 0 {
            return Ok(found);
        }
        tail = tail.saturating_mul(8);
    }
}

/// The last complete note of a text. `cut`: the text starts in the middle of the file, so its first
/// note may be incomplete.
fn last_of(text: &str, cut: bool) -> Option<String> {
    let text = match (cut, text.find("\n\n\u{2014}")) {
        (false, _) => text,
        // Start after the first signatures.
        (true, Some(at)) => {
            let rest = text.get(at + 2..)?;
            rest.get(rest.find("\n\n")? + 2..)?
        }
        (true, None) => return None,
    };
    let mut notes = String::new();
    let mut newest = None;
    for line in text.split_inclusive('\n') {
        notes.push_str(line);
        if line == "\n" && notes.contains('\u{2014}') {
            newest = Some(notes.trim_start_matches('\n').trim_end().to_owned() + "\n");
            notes.clear();
        }
    }
    newest
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    fn last_note(path: &Path) -> std::io::Result<Option<String>> {
        last_record(path, last_of)
    }

    #[test]
    fn finds_long_last_entry_before_partial_one() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("entries");
        let long = format!("{{\"seq\":2,\"text\":\"{}\"}}", "x".repeat(200_000));
        std::fs::write(&path, format!("{{\"seq\":1}}\n{long}\n{{\"seq\":3,\"te")).unwrap();
        let found = last_record(&path, |text, _| NewestCopy::last_entry(text));
        let hash = quorate_audit_verify::tree::leaf(long.as_bytes());
        assert_eq!(found.unwrap(), Some(NewestCopy::Entry(2, hash)));
    }

    fn note(size: u32) -> String {
        format!("example.com/log\n{size}\nroot{size}\n\n\u{2014} example.com/log key{size}\n")
    }

    #[test]
    fn finds_last_complete_checkpoint_in_long_file() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("checkpoints");
        assert_eq!(last_note(&path).unwrap(), None);
        let all: String = (0..5_000).map(|size| note(size) + "\n").collect();
        assert!(all.len() > 4 * usize::try_from(TAIL).unwrap());
        // Wherever the tail starts, and whatever a crash left at the end.
        for (more, cut) in [
            (0, ""),
            (1, "example.com/log\n77\nro"),
            (37, "exam"),
            (41, "\n"),
        ] {
            let text = "x".repeat(more) + "\n" + &all + cut;
            std::fs::write(&path, text).unwrap();
            assert_eq!(last_note(&path).unwrap(), Some(note(4_999)));
        }
        std::fs::write(&path, note(1) + "\n").unwrap();
        assert_eq!(last_note(&path).unwrap(), Some(note(1)));
        for text in ["", "example.com/log\n1\n", &"y".repeat(300_000)] {
            std::fs::write(&path, text).unwrap();
            assert_eq!(last_note(&path).unwrap(), None);
        }
    }
}
