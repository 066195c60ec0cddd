//! Writes a bundle: one file with records, their positions in the hash tree, and the signatures.
//!
//! The writer receives all entries up to the checkpoint's size in order. Entries that do not match the filter
//! become hashes of the largest subtrees they fill. A filtered bundle therefore proves the position of each
//! record and reveals nothing else about the others.

use std::{
    borrow::Cow,
    collections::BTreeSet,
    io::{self, Read, Seek, SeekFrom, Write},
};

use serde::Deserialize;

use crate::{
    archive::{Archive, Started},
    checkpoint::Checkpoint,
    manifest::{Digesting, File, Manifest},
    note::{NoteError, SigningKey, VerifierKey},
    personal::{self, People},
    tree::{self, Frontier, Hash},
};

pub const README: &str = "README.txt";
pub const RECORDS: &str = "records.jsonl";
pub const GAPS: &str = "gaps";
pub const BLOCKS: &str = "blocks";
pub const KEYS: &str = "keys";
pub const PEOPLE: &str = "people";
pub const CHECKPOINTS: &str = "checkpoints";
pub const MANIFEST: &str = "manifest";
/// The members in order.
pub const MEMBERS: [&str; 8] = [
    README,
    RECORDS,
    GAPS,
    BLOCKS,
    KEYS,
    PEOPLE,
    CHECKPOINTS,
    MANIFEST,
];

/// Explains the bundle to a person who unpacks it.
pub const README_TEXT: &str = include_str!("bundle_readme.txt");

#[derive(Debug, thiserror::Error)]
pub enum BundleError {
    #[error("writing the bundle")]
    Write(#[from] io::Error),
    #[error("signing the bundle")]
    Sign(#[from] NoteError),
    #[error("the log does not match its newest checkpoint, so nothing is signed")]
    Inconsistent,
}

/// A run of hidden entries: hashes of the largest subtrees they fill, in order.
#[derive(Default)]
struct PendingGap {
    nodes: Vec<Subtree>,
    /// Sizes at which a root is known. No subtree may cross them.
    cuts: Vec<u64>,
}

/// The hash of the `2^level` entries that begin at `index * 2^level`.
#[derive(Clone, Copy)]
pub(crate) struct Subtree {
    pub(crate) level: u32,
    pub(crate) index: u64,
    pub(crate) hash: Hash,
}

impl PendingGap {
    fn add(&mut self, index: u64, leaf: Hash) {
        let (mut level, mut index, mut hash) = (0, index, leaf);
        while let Some(Subtree {
            level: before,
            index: left,
            hash: left_hash,
        }) = self.nodes.last().copied()
        {
            let neighbours = before == level && left.is_multiple_of(2) && left + 1 == index;
            if !neighbours || self.is_cut(level, left) {
                break;
            }
            self.nodes.pop();
            hash = tree::node(left_hash, hash);
            level += 1;
            index = left / 2;
        }
        self.nodes.push(Subtree { level, index, hash });
    }

    /// Whether a cut is inside the parent of node `left` and its right neighbour.
    fn is_cut(&self, level: u32, left: u64) -> bool {
        let (start, end) = (left << level, (left + 2) << level);
        self.cuts.iter().any(|cut| start < *cut && *cut < end)
    }

    fn write(&mut self, out: &mut impl Write) -> io::Result<()> {
        for Subtree { level, index, hash } in self.nodes.drain(..) {
            writeln!(out, "{level} {index} {hash}")?;
        }
        Ok(())
    }
}

/// A bundle under construction. Records go to `out`; gaps and smaller members are collected in `side_file`.
pub struct Bundle<W: Write + Seek, S: Write> {
    archive: Archive<Digesting<W>>,
    records: Started,
    side_file: io::BufWriter<S>,
    frontier: Frontier,
    gap: PendingGap,
    blocks: Vec<Hash>,
    entries: u64,
    /// Entries whose bytes were removed from the log.
    removed: u64,
    /// Ids of the keys that seal parts of the shown entries.
    named: BTreeSet<String>,
    files: Vec<File>,
}

/// The sealed parts of an entry.
#[derive(Deserialize)]
struct Sealed<'a> {
    #[serde(borrow, default)]
    sealed: Vec<Cow<'a, str>>,
}

/// Passes seeks through. Only headers are rewritten, and they are not part of any digest.
impl<W: Write + Seek> Seek for Digesting<W> {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.inner().seek(to)
    }
}

impl<W: Write + Seek, S: Read + Write + Seek> Bundle<W, S> {
    /// # Errors
    /// If writing fails.
    pub fn begin(out: W, side_file: S) -> io::Result<Self> {
        let mut archive = Archive::new(Digesting::new(out));
        let mut files = Vec::new();
        member(&mut archive, README, README_TEXT.as_bytes(), &mut files)?;
        let records = archive.start(RECORDS)?;
        archive.out().take("");
        Ok(Self {
            archive,
            records,
            side_file: io::BufWriter::new(side_file),
            frontier: Frontier::default(),
            gap: PendingGap::default(),
            blocks: Vec::new(),
            entries: 0,
            removed: 0,
            named: BTreeSet::new(),
            files,
        })
    }

    /// Sets the sizes of the checkpoints that [`BundleTrailer::earlier`] will contain, so that their roots can be
    /// computed. Call it before the first entry.
    #[must_use]
    pub fn with_cuts(mut self, sizes: Vec<u64>) -> Self {
        self.gap.cuts = sizes;
        self
    }

    /// Adds the next entry, which retention has removed from the log; only its leaf hash remains.
    pub fn removed(&mut self, leaf: Hash) {
        self.removed += 1;
        self.gap.add(self.frontier.size(), leaf);
        self.blocks.extend(self.frontier.append(leaf));
    }

    /// Adds the next entry of the log; `shown` is whether it matches the filter.
    ///
    /// # Errors
    /// If writing fails.
    pub fn entry(&mut self, bytes: &[u8], shown: bool) -> io::Result<()> {
        let leaf = tree::leaf(bytes);
        if shown {
            self.gap.write(&mut self.side_file)?;
            self.entries += 1;
            self.names(bytes);
            self.archive.out().write_all(bytes)?;
            self.archive.out().write_all(b"\n")?;
        } else {
            self.gap.add(self.frontier.size(), leaf);
        }
        self.blocks.extend(self.frontier.append(leaf));
        Ok(())
    }

    fn names(&mut self, bytes: &[u8]) {
        let parts =
            serde_json::from_slice::<Sealed<'_>>(bytes).map_or(Vec::new(), |entry| entry.sealed);
        for (id, _) in parts.iter().filter_map(|part| personal::split(part)) {
            if !self.named.contains(id) {
                self.named.insert(id.to_owned());
            }
        }
    }

    /// Finishes the bundle. `checkpoint` is the signed note for exactly these entries; `earlier` are notes
    /// that link its keys to older ones.
    ///
    /// # Errors
    /// `Inconsistent` if the entries do not produce the checkpoint's root; also if writing or signing fails.
    pub fn finish(mut self, ending: &BundleTrailer<'_>) -> Result<(W, Manifest), BundleError> {
        let BundleTrailer { checkpoint, .. } = ending;
        if self.frontier.size() != checkpoint.size || self.frontier.root() != checkpoint.root {
            return Err(BundleError::Inconsistent);
        }
        self.gap.write(&mut self.side_file)?;
        self.files.push(self.archive.out().take(RECORDS));
        self.archive.end(&self.records)?;
        let mut side_file = self
            .side_file
            .into_inner()
            .map_err(io::IntoInnerError::into_error)?;
        side_file.seek(SeekFrom::Start(0))?;
        let started = self.archive.start(GAPS)?;
        self.archive.out().take("");
        io::copy(&mut side_file, self.archive.out())?;
        self.files.push(self.archive.out().take(GAPS));
        self.archive.end(&started)?;
        // Only for the whole log: for a part, blocks would reveal more than they help.
        let whole = self.entries + self.removed == checkpoint.size;
        let blocks: String = self
            .blocks
            .iter()
            .filter(|_| whole)
            .map(|hash| format!("{hash}\n"))
            .collect();
        let keys: String = ending.keys.iter().map(|key| format!("{key}\n")).collect();
        let notes = [ending.earlier, &[ending.note.to_owned()]]
            .concat()
            .concat();
        let people = ending.people.text(|id| self.named.contains(id));
        for (name, content) in [
            (BLOCKS, &blocks),
            (KEYS, &keys),
            (PEOPLE, &people),
            (CHECKPOINTS, &notes),
        ] {
            member(&mut self.archive, name, content.as_bytes(), &mut self.files)?;
        }
        let manifest = Manifest {
            origin: checkpoint.origin.clone(),
            filter: ending.filter.to_owned(),
            size: checkpoint.size,
            root: checkpoint.root,
            entries: self.entries,
            files: self.files,
        };
        let signed = manifest.sign(ending.signing)?;
        self.archive.member(MANIFEST, signed.as_bytes())?;
        Ok((self.archive.finish()?.into_inner(), manifest))
    }
}

/// The final members of a bundle.
pub struct BundleTrailer<'a> {
    pub checkpoint: &'a Checkpoint,
    /// The checkpoint's signed note, verbatim.
    pub note: &'a str,
    /// Older checkpoints, oldest first, that prove the succession of keys.
    pub earlier: &'a [String],
    /// Every public key that signed one of them.
    pub keys: &'a [VerifierKey],
    /// The existing person keys. The bundle includes those that seal shown entries.
    pub people: &'a People,
    /// The filter as JSON on one line.
    pub filter: &'a str,
    pub signing: &'a [SigningKey],
}

fn member<W: Write + Seek>(
    archive: &mut Archive<Digesting<W>>,
    name: &str,
    content: &[u8],
    files: &mut Vec<File>,
) -> io::Result<()> {
    let started = archive.start(name)?;
    archive.out().take("");
    archive.out().write_all(content)?;
    files.push(archive.out().take(name));
    archive.end(&started)
}
