//! The result of a verification as text.

use std::collections::BTreeMap;

use crate::tree::Hash;

/// Maximum number of listed faults and notes; the rest is only counted.
const MAX_LINES: usize = 20;
/// One is enough to fail a verification, and a hostile file has millions.
const MAX_REJECTED_COPIES: usize = 10;

/// As wide as the first column.
pub const PROVED: &str = "proved    ";

/// What a checkpoint from outside of the log is called in faults.
pub(crate) const EXTERNAL_COPY: &str = "the external copy";

/// Entries at the start of the log that retention removed; their hashes remain.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Removed {
    /// Number of the last removed entry.
    pub upto: u64,
    /// The entry that records the removal, and its time.
    pub entry: u64,
    pub time: String,
}

/// An acknowledgement of missing or replaced entries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Gap {
    /// The entry with the acknowledgement.
    pub entry: u64,
    /// The number of entries that had been signed, and how many of them were found.
    pub signed: u64,
    pub found: u64,
}

/// What was proved, and all faults.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// `bundle` or `database`.
    pub what: &'static str,
    /// The log's name.
    pub origin: String,
    /// Number of entries for which the tree was computed.
    pub size: u64,
    pub root: Option<Hash>,
    /// Entries whose content was read.
    pub shown: u64,
    /// Entries that are present only as hashes.
    pub hidden: u64,
    /// Entries that retention removed; then they are all of `hidden`.
    pub removed: Option<Removed>,
    /// Acknowledgements that the log is incomplete.
    pub gaps: Vec<Gap>,
    /// Entries with personal data whose key is missing.
    pub erased: u64,
    /// The filter of a partial bundle, as JSON.
    pub filter: Option<String>,
    /// Trusted keys that signed the newest checkpoint.
    pub signers: Vec<String>,
    /// Whether the caller supplied trusted keys.
    pub pinned: bool,
    /// Entries after the newest checkpoint.
    pub unsigned: u64,
    /// The size of the newest external checkpoint that is later than an export. Its root covers entries
    /// that the export lacks, so it can neither confirm nor contradict the export.
    pub continued_to: Option<u64>,
    pub first_time: Option<String>,
    pub last_time: Option<String>,
    /// For each public key that may be a successor, the entry that has added it.
    pub(crate) added_at: BTreeMap<String, Option<u64>>,
    successions: Vec<(String, u64)>,
    outside: Vec<u64>,
    rejected_copies: usize,
    /// Lines of external copies that are cut off.
    pub truncated_copies: u64,
    faults: Vec<String>,
    faults_more: u64,
    notes: Vec<String>,
}

impl Report {
    #[must_use]
    pub fn new(what: &'static str, origin: &str) -> Self {
        Self {
            what,
            origin: origin.to_owned(),
            ..Self::default()
        }
    }

    /// Whether there are no faults.
    #[must_use]
    pub fn holds(&self) -> bool {
        self.faults.is_empty() && !self.signers.is_empty()
    }

    /// Whether there are no faults and no known missing entries.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.holds() && self.gaps.is_empty()
    }

    /// The first column of a line that has passed. Only a trusted key proves anything.
    #[must_use]
    pub const fn verdict(&self) -> &'static str {
        if self.pinned { PROVED } else { "consistent" }
    }

    #[must_use]
    pub fn faults(&self) -> &[String] {
        &self.faults
    }

    pub fn fault(&mut self, fault: impl Into<String>) {
        if self.faults.len() < MAX_LINES {
            self.faults.push(fault.into())
        } else {
            self.faults_more += 1
        }
    }

    /// Adds a fault about an external copy.
    pub fn reject_copy(&mut self, fault: String) {
        self.fault(fault);
        self.rejected_copies += 1;
        if !self.wants_copies() {
            self.fault("further external copies were not checked");
        }
    }

    /// Whether the next external copy is worth reading.
    #[must_use]
    pub const fn wants_copies(&self) -> bool {
        self.rejected_copies < MAX_REJECTED_COPIES
    }

    pub fn note(&mut self, note: impl Into<String>) {
        if self.notes.len() < MAX_LINES {
            self.notes.push(note.into());
        }
    }

    /// Whether an external root matches at this size or a larger one.
    pub(crate) fn has_external_match_from(&self, size: u64) -> bool {
        self.outside.iter().any(|covered| *covered >= size)
    }

    pub(crate) fn record_succession(&mut self, key: String, added_at: u64) {
        self.successions.push((key, added_at));
    }

    pub(crate) fn record_match(&mut self, size: u64, by: &str) {
        if by == EXTERNAL_COPY {
            self.outside.push(size);
        }
    }
}

impl std::fmt::Display for Report {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        writeln!(f, "log        {}", self.origin)?;
        if let Some(root) = self.root {
            writeln!(f, "root       {root} over {} entries", self.size)?;
        }
        if let (Some(first), Some(last)) = (&self.first_time, &self.last_time) {
            writeln!(f, "time       {first} to {last}")?;
        }
        for key in &self.signers {
            writeln!(f, "signed by  {key}")?;
        }
        for (key, added_at) in &self.successions {
            writeln!(
                f,
                "new key    {key} was confirmed by the previous key, at entry {added_at}"
            )?;
        }
        if let Some(newest) = self.outside.iter().max() {
            let count = self.outside.len();
            writeln!(
                f,
                "copies     {count} external checkpoints match, the newest at entry {newest}"
            )?;
        }
        if self.truncated_copies > 0 {
            let count = self.truncated_copies;
            writeln!(
                f,
                "note       {count} lines of the external copies are truncated"
            )?;
        }
        if let Some(newest) = self.continued_to {
            writeln!(
                f,
                "note       the log has continued: an external checkpoint is at entry {newest}, and this export ends at {}. A later checkpoint cannot confirm an export. Verify a new export: it must reach entry {newest}",
                self.size
            )?;
        }
        if let Some(filter) = &self.filter {
            writeln!(f, "filter     {} entries that match {filter}", self.shown)?;
        }
        if let Some(removed) = &self.removed {
            writeln!(
                f,
                "removed    entries 1 to {} were deleted by retention on {} (entry {}); their hashes remain",
                removed.upto, removed.time, removed.entry
            )?;
        }
        if self.erased > 0 {
            writeln!(
                f,
                "erased     {} entries name a person whose key is missing: erased on purpose, or left out",
                self.erased
            )?;
        }
        for note in &self.notes {
            writeln!(f, "note       {note}")?;
        }
        if !self.pinned && self.holds() {
            writeln!(
                f,
                "note       no trusted key was given, so the {} was checked with its own key, and may be forged. Give the key that you know with --key",
                self.what
            )?;
        }
        if self.unsigned > 0 {
            writeln!(
                f,
                "note       the newest {} entries are not signed yet",
                self.unsigned
            )?;
        }
        for fault in &self.faults {
            writeln!(f, "ERROR      {fault}")?;
        }
        if self.faults_more > 0 {
            writeln!(f, "ERROR      and {} more", self.faults_more)?;
        }
        for gap in &self.gaps {
            writeln!(
                f,
                "gap        entry {} acknowledges missing or replaced entries: {} were signed, {} of these were found",
                gap.entry, gap.signed, gap.found
            )?;
        }
        let complete = if self.gaps.is_empty() {
            "complete, in order, unchanged"
        } else {
            "in order, unchanged, but NOT COMPLETE"
        };
        let verdict = self.verdict();
        match (self.holds(), self.hidden) {
            (false, _) => return write!(f, "NOT PROVED"),
            (true, 0) => write!(
                f,
                "{verdict} entries 1 to {}: {complete}",
                self.size.saturating_sub(self.unsigned)
            ),
            (true, _) if self.removed.is_some() => write!(
                f,
                "{verdict} entries {} to {}: {complete}; only the hashes of earlier entries",
                self.hidden + 1,
                self.size.saturating_sub(self.unsigned)
            ),
            (true, hidden) => write!(
                f,
                "{verdict} {} entries are unchanged and at their places in the log of {}; {hidden} others are not shown, and whether they match the filter is not verified",
                self.shown, self.size
            ),
        }?;
        match self.continued_to {
            Some(newest) => write!(f, "; not the later entries up to {newest}"),
            None => Ok(()),
        }
    }
}
