//! Reads external copies in any format: checkpoint files, lines of a syslog receiver, objects. They are streamed,
//! because the log of a syslog server can have any size. Signatures are left to the verification.

use std::{
    fmt,
    fs::File,
    io::{self, BufRead, BufReader, Read as _},
    path::{Path, PathBuf},
};

use quorate_limits::AUDIT_LINE_BYTES;
use serde::Deserialize;

use crate::{
    checkpoint::{CheckpointReader, Signed},
    note::NoteError,
    tree::{Hash, leaf},
};

/// The start of a checkpoint within a syslog line, and of an entry within any line.
const CHECKPOINT: &str = "{\"quorate_checkpoint\":";
const ENTRY: &str = "{\"seq\":";
/// The start of a part of an entry that is too long for one syslog message.
const ENTRY_PART: &str = "{\"quorate_entry\":";

/// One thing in a copy. Delivery is at least once, so it may come again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Copied {
    Checkpoint(Signed),
    Entry {
        seq: u64,
        leaf: Hash,
    },
    /// A line that a receiver's limit or the end of a file has cut off.
    Truncated,
}

#[derive(Debug, thiserror::Error)]
#[error("cannot use {path}: {cause}")]
pub struct CopyError {
    pub path: String,
    pub cause: io::Error,
}

/// A file with copies. What is appended to it later may be newer than the log that is verified, so it is not read.
#[derive(Debug)]
pub struct CopyFile {
    path: PathBuf,
    length: u64,
}

impl CopyFile {
    /// The file with its present length.
    ///
    /// # Errors
    /// If it cannot be found.
    pub fn at(path: &Path) -> io::Result<Self> {
        let found = path.metadata()?;
        // A pipe has no length.
        let length = if found.is_file() {
            found.len()
        } else {
            u64::MAX
        };
        Ok(Self {
            path: path.to_owned(),
            length,
        })
    }
}

/// The content of all copies, in the order of their files.
pub struct ExternalCopies<'a>(Box<dyn Iterator<Item = Result<Copied, CopyError>> + Send + 'a>);

impl<'a> ExternalCopies<'a> {
    /// Calls `open` when it gets to a file. A file fails if it has neither a checkpoint nor an entry.
    pub fn of_files(files: Vec<CopyFile>, open: fn(&Path) -> io::Result<File>) -> Self {
        Self(Box::new(files.into_iter().flat_map(
            move |CopyFile { path, length }| {
                let name = path.display().to_string();
                match open(&path) {
                    Ok(file) => Self::of_reader(name, BufReader::new(file.take(length))),
                    Err(cause) => {
                        Self(Box::new([Err(CopyError { path: name, cause })].into_iter()))
                    }
                }
            },
        )))
    }

    /// One file, which errors call `path`.
    pub fn of_reader(path: String, lines: impl BufRead + Send + 'a) -> Self {
        let mut file = CopyReader {
            lines,
            notes: Some(CheckpointReader::default()),
            has_note: false,
            is_empty: true,
        };
        Self(Box::new(std::iter::from_fn(move || {
            let failed = |cause| CopyError {
                path: path.clone(),
                cause,
            };
            file.read().map_err(failed).transpose()
        })))
    }

    #[must_use]
    pub fn of_checkpoints(checkpoints: &'a [Signed]) -> Self {
        let copied = checkpoints.iter().cloned().map(Copied::Checkpoint);
        Self(Box::new(copied.map(Ok)))
    }
}

impl Default for ExternalCopies<'_> {
    fn default() -> Self {
        Self::of_checkpoints(&[])
    }
}

impl fmt::Debug for ExternalCopies<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ExternalCopies").finish_non_exhaustive()
    }
}

impl Iterator for ExternalCopies<'_> {
    type Item = Result<Copied, CopyError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.0.next()
    }
}

struct CopyReader<R> {
    lines: R,
    /// `None` once the file has ended, or turned out not to be a file of checkpoints.
    notes: Option<CheckpointReader>,
    has_note: bool,
    /// Nothing complete was found yet. Such a file would pass without being compared.
    is_empty: bool,
}

impl<R: BufRead> CopyReader<R> {
    fn read(&mut self) -> io::Result<Option<Copied>> {
        let copied = self.find()?;
        match copied {
            Some(Copied::Truncated) => {}
            Some(_) => self.is_empty = false,
            None if std::mem::take(&mut self.is_empty) => {
                return Err(invalid("it has no complete checkpoint or entry"));
            }
            None => {}
        }
        Ok(copied)
    }

    fn find(&mut self) -> io::Result<Option<Copied>> {
        while let Some(line) = AUDIT_LINE_BYTES.read_line(&mut self.lines)? {
            let line = String::from_utf8_lossy(&line);
            if let Some(copied) = in_line(line.lines().next().unwrap_or_default()) {
                return Ok(Some(copied));
            }
            let note = self.notes.as_mut().map(|notes| notes.add_line(&line));
            if let Some(copied) = self.checkpoint(note.unwrap_or(Ok(None)))? {
                return Ok(Some(copied));
            }
        }
        let last = self.notes.take().and_then(CheckpointReader::finish);
        self.checkpoint(Ok(last))
    }

    /// The first note decides whether this is a file of checkpoints, or a log with lines of other programs.
    fn checkpoint(
        &mut self,
        note: Result<Option<String>, NoteError>,
    ) -> io::Result<Option<Copied>> {
        match note.and_then(|note| note.as_deref().map(Signed::parse).transpose()) {
            Ok(signed) => {
                self.has_note |= signed.is_some();
                Ok(signed.map(Copied::Checkpoint))
            }
            Err(_) if self.has_note => Err(invalid("one of its checkpoints is damaged")),
            Err(_) => {
                self.notes = None;
                Ok(None)
            }
        }
    }
}

fn invalid(reason: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, reason)
}

#[derive(Deserialize)]
struct CheckpointLine {
    quorate_checkpoint: String,
}

#[derive(Deserialize)]
struct EntryPartLine {
    quorate_entry: u64,
    leaf: String,
}

#[derive(Deserialize)]
struct CopiedHead {
    seq: u64,
}

/// The checkpoint or entry that ends a line.
fn in_line(line: &str) -> Option<Copied> {
    let from = |mark: &str| line.find(mark).and_then(|at| line.get(at..));
    let whole = (from(CHECKPOINT).map(parse_checkpoint))
        .or_else(|| from(ENTRY).map(parse_entry))
        .or_else(|| from(ENTRY_PART).map(parse_entry_part))?;
    Some(whole.unwrap_or(Copied::Truncated))
}

fn parse_checkpoint(json: &str) -> Option<Copied> {
    let line: CheckpointLine = serde_json::from_str(json).ok()?;
    let signed = Signed::parse(&line.quorate_checkpoint).ok()?;
    Some(Copied::Checkpoint(signed))
}

fn parse_entry(json: &str) -> Option<Copied> {
    let CopiedHead { seq } = serde_json::from_str(json).ok()?;
    let leaf = leaf(json.as_bytes());
    Some(Copied::Entry { seq, leaf })
}

fn parse_entry_part(json: &str) -> Option<Copied> {
    let part: EntryPartLine = serde_json::from_str(json).ok()?;
    Some(Copied::Entry {
        seq: part.quorate_entry,
        leaf: Hash::parse(&part.leaf)?,
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::io::Read as _;

    use super::*;
    use crate::{checkpoint::Checkpoint, note::SigningKey};

    fn note(size: u64) -> String {
        let key = SigningKey::of_seed("example.com/log", [3; 32]).unwrap();
        let checkpoint = Checkpoint {
            origin: "example.com/log".to_owned(),
            size,
            root: leaf(&size.to_be_bytes()),
        };
        checkpoint.sign(&[key]).unwrap()
    }

    fn checkpoint(size: u64) -> Copied {
        Copied::Checkpoint(Signed::parse(&note(size)).unwrap())
    }

    fn read(text: &str) -> Result<Vec<Copied>, String> {
        let copies = ExternalCopies::of_reader("copy".to_owned(), text.as_bytes());
        copies
            .collect::<Result<_, _>>()
            .map_err(|error| error.to_string())
    }

    #[test]
    fn finds_checkpoints_and_entries_in_receiver_lines() {
        let line = serde_json::json!({ "quorate_checkpoint": note(7) });
        let entry = r#"{"seq":3,"text":"Größe [\"x\"]"}"#;
        let text = format!(
            "Nov 21 14:00:00 raft-1 quorate[7] {line}\n\
             <110>1 - raft-1 quorate 7 intent [a@1 b=\"{{\\\"seq\\\":9\"] \u{feff}{entry}\n\
             Nov 21 14:00:00 raft-1 other: nothing of ours\n\
             \u{2014} nor this\n\
             Nov 21 14:00:00 raft-1 quorate: {{\"seq\":4,\"te\n"
        );
        let leaf = leaf(entry.as_bytes());
        let entry = Copied::Entry { seq: 3, leaf };
        assert_eq!(
            read(&text).unwrap(),
            [checkpoint(7), entry, Copied::Truncated]
        );
    }

    #[test]
    fn reads_files_of_checkpoints_also_when_joined_with_entries() {
        let notes = note(8) + "\n" + &note(9);
        assert_eq!(read(&notes).unwrap(), [checkpoint(8), checkpoint(9)]);
        let joined = read(&(notes + "{\"seq\":3}\n")).unwrap();
        assert_eq!(joined.len(), 3);
        assert!(joined.contains(&checkpoint(8)) && joined.contains(&checkpoint(9)));
    }

    #[test]
    fn leaves_out_what_a_running_server_appends() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, note(8)).unwrap();
        let listed = vec![CopyFile::at(file.path()).unwrap()];
        std::fs::write(&file, note(8) + "\n" + &note(9)).unwrap();
        let copies = ExternalCopies::of_files(listed, |path| File::open(path));
        assert_eq!(
            copies.map(Result::unwrap).collect::<Vec<_>>(),
            [checkpoint(8)]
        );
    }

    #[test]
    fn refuses_files_without_copies_or_with_a_damaged_checkpoint() {
        for text in ["", "nothing\n", "{\"seq\":4,\"te\n"] {
            let reason = "cannot use copy: it has no complete checkpoint or entry";
            assert_eq!(read(text).unwrap_err(), reason);
        }
        let torn = &note(2)[..30];
        for text in [note(1) + torn, note(1) + torn + &note(3)] {
            assert!(read(&text).unwrap_err().ends_with("is damaged"));
        }
    }

    #[test]
    fn reads_no_further_than_it_is_asked() {
        let notes = note(1) + &note(2);
        let endless = BufReader::new(notes.as_bytes().chain(io::repeat(b'\n')));
        let mut copies = ExternalCopies::of_reader(String::new(), endless);
        assert_eq!(copies.next().unwrap().unwrap(), checkpoint(1));
        assert_eq!(copies.next().unwrap().unwrap(), checkpoint(2));
    }
}
