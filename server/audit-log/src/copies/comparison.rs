//! Compares the log with what is known about it elsewhere: the newest checkpoint or entry of each
//! copy, and the checkpoint in `quorate.db`. Only a copy can reveal that the whole data directory
//! was restored.

use quorate_audit_verify::{
    checkpoint::{Checkpoint, Signed},
    tree::{BLOCK, BLOCK_LEVEL, Frontier, Hash, leaf},
};
use quorate_model::{Timestamp, audit::AuditAction};
use serde::Deserialize;

use super::{AuditSink, COPY_TIMEOUT, CopyKind, MAX_ENTRIES};
use crate::{
    Draft, Log, LogError,
    error::Trouble,
    tables::{acknowledgements, checkpoints, entries, removals},
};

/// Why nothing is copied while tampering is suspected.
const NOT_ACKNOWLEDGED: &str = "an administrator must first acknowledge the suspected tampering";
/// The start of the evidence for a copied entry; its number and its hash follow.
const COPIED_ENTRY: &str = "copied entry ";

/// What a destination received last.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NewestCopy {
    /// The destination cannot be read, so it cannot reveal a restore.
    WriteOnly,
    Empty,
    /// A signed note.
    Checkpoint(String),
    /// The number, the leaf hash and the time of an entry.
    WholeEntry(u64, Hash, Timestamp),
    /// The number and the leaf hash of a line that lacks other fields of an entry.
    Entry(u64, Hash),
}

impl NewestCopy {
    /// The last whole entry in a text with one entry per line; without one, the last numbered line.
    #[must_use]
    pub fn last_entry(lines: &str) -> Option<Self> {
        #[derive(Deserialize)]
        struct Numbered {
            seq: u64,
        }
        let newest_first = || lines.lines().rev().map(str::as_bytes);
        let whole = newest_first().find_map(|line| {
            let entry = entries::read_back(line).ok()?;
            Some(Self::WholeEntry(entry.seq, leaf(line), entry.time))
        });
        whole.or_else(|| {
            newest_first().find_map(|line| {
                let Numbered { seq } = serde_json::from_slice(line).ok()?;
                Some(Self::Entry(seq, leaf(line)))
            })
        })
    }
}

/// What a contradicting record reveals about the log that wrote it.
#[derive(Clone, Copy)]
enum Author {
    /// A checkpoint names its log.
    ThisLog,
    /// An entry does not.
    AnyLogAt(Timestamp),
    /// The record is malformed.
    NoLog,
}

/// The number of the copied entry that this evidence names; `None` for other evidence.
pub(crate) fn entry_of_evidence(evidence: &str) -> Option<u64> {
    let (seq, _hash) = evidence.strip_prefix(COPIED_ENTRY)?.split_once(' ')?;
    seq.parse().ok()
}

/// Result of comparing the log with a destination.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Comparison {
    /// The log contains what the destination received last, or the difference is acknowledged.
    Agrees,
    /// There was nothing to compare. The comparison is repeated until a delivery succeeds: a share
    /// may not be mounted yet. `has_lost`: the destination is empty, but received something before.
    Unchecked { has_lost: bool },
    /// The comparison is not possible yet, with the reason. It is repeated before the destination
    /// receives anything.
    Unknown(String),
    /// The destination belongs to another log and must not receive anything.
    Never,
}

impl Log {
    /// Compares the log with what the destination already has, and decides whether to copy to it.
    pub(super) async fn compare(
        &self,
        destination: &dyn AuditSink,
    ) -> Result<Comparison, LogError> {
        let settings = destination.settings();
        let name = settings.name.as_str();
        let (have, copied) = (entries::size(&self.read).await?, self.shared.reaches(name));
        if copied > have {
            let why = format!("it has already received entry {copied}, but the log ends at {have}");
            return self
                .report_mismatch(name, copied, Author::ThisLog, why, None)
                .await;
        }
        // Not from the end of the log: a restored log may have grown past its copy by now.
        let from = match settings.kind {
            CopyKind::Checkpoints => copied,
            CopyKind::Entries => copied.saturating_sub(MAX_ENTRIES.into()),
        };
        let log = self.name().unwrap_or_default();
        let newest = tokio::time::timeout(COPY_TIMEOUT, destination.newest(&log, from)).await;
        match newest.unwrap_or_else(|_| Err("no response in time".to_owned())) {
            Ok(NewestCopy::WriteOnly) => Ok(Comparison::Unchecked { has_lost: false }),
            Ok(NewestCopy::Empty) => Ok(Comparison::Unchecked {
                has_lost: copied > 0,
            }),
            Ok(NewestCopy::Checkpoint(note)) => self.compare_checkpoint(name, note).await,
            Ok(NewestCopy::WholeEntry(seq, hash, time)) => {
                self.compare_entry(name, seq, hash, Author::AnyLogAt(time))
                    .await
            }
            Ok(NewestCopy::Entry(seq, hash)) => {
                self.compare_entry(name, seq, hash, Author::NoLog).await
            }
            Err(error) => {
                self.shared.copied(name, Err(error.clone()), self.now());
                Ok(Comparison::Unknown(error))
            }
        }
    }

    async fn compare_checkpoint(&self, name: &str, note: String) -> Result<Comparison, LogError> {
        let Ok(Signed { checkpoint, .. }) = Signed::parse(&note) else {
            let why = "it contains something else than checkpoints".to_owned();
            return Ok(self.stop_copying(name, why).await);
        };
        if self.name().is_none_or(|origin| origin != checkpoint.origin) {
            let origin = &checkpoint.origin;
            let why = format!("it contains checkpoints of another log, {origin}");
            return Ok(self.stop_copying(name, why).await);
        }
        if self.contradiction(&checkpoint).await?.is_some() {
            return self
                .differs(name, checkpoint.size, Author::ThisLog, note)
                .await;
        }
        self.shared.copied(name, Ok(checkpoint.size), self.now());
        Ok(Comparison::Agrees)
    }

    async fn compare_entry(
        &self,
        name: &str,
        seq: u64,
        hash: Hash,
        author: Author,
    ) -> Result<Comparison, LogError> {
        // The hashes of a block remain after retention has removed its entries.
        let block_start = seq.saturating_sub(1) / BLOCK * BLOCK;
        let leaves = removals::leaves_of(&self.read, block_start, seq).await?;
        if leaves.last() == Some(&hash) {
            return Ok(Comparison::Agrees);
        }
        let evidence = format!("{COPIED_ENTRY}{seq} {hash}");
        self.differs(name, seq, author, evidence).await
    }

    /// The copy reaches entry `size`, and `evidence` from it contradicts the log.
    async fn differs(
        &self,
        name: &str,
        size: u64,
        author: Author,
        evidence: String,
    ) -> Result<Comparison, LogError> {
        if self.is_acknowledged(&evidence).await? {
            return Ok(Comparison::Agrees);
        }
        let have = entries::size(&self.read).await?;
        let why = if size > have {
            format!("it reaches entry {size}, but the log ends at {have}")
        } else {
            format!("it has other content for the first {size} entries")
        };
        self.report_mismatch(name, size, author, why, Some(evidence))
            .await
    }

    /// The destination is evidence of the tampering, so nothing is added to it.
    async fn report_mismatch(
        &self,
        name: &str,
        size: u64,
        author: Author,
        why: String,
        evidence: Option<String>,
    ) -> Result<Comparison, LogError> {
        let is_restore = self.shows_restore(name, size, author).await?;
        let name = name.to_owned();
        let trouble = if is_restore {
            Trouble::Restored { name, why }
        } else {
            Trouble::CopyDiffers { name, why }
        };
        self.shared.report_tampering(&trouble, evidence);
        Ok(Comparison::Unknown(NOT_ACKNOWLEDGED.to_owned()))
    }

    /// Whether a contradicting copy that reaches entry `size` shows a restore: this installation wrote
    /// the record, and `quorate.db` does not know it either.
    async fn shows_restore(&self, name: &str, size: u64, author: Author) -> sqlx::Result<bool> {
        Ok(match (author, self.lost_checkpoint.get()) {
            (Author::NoLog, _) => false,
            (_, Some(known_to_store)) => *known_to_store < size,
            (Author::ThisLog, None) => true,
            // A copy that ends before this log begins, and got nothing from it, is of another log.
            (Author::AnyLogAt(time), None) => {
                let began = entries::earliest_time(&self.read).await?;
                self.shared.reaches(name) > 0 || began.is_some_and(|began| began <= time)
            }
        })
    }

    async fn stop_copying(&self, name: &str, why: String) -> Comparison {
        let text = format!("Copying to {name} has stopped: {why}.");
        self.shared.copied(name, Err(why), self.now());
        self.append_or_warn(Draft::console(AuditAction::AuditCopyFailed, text))
            .await;
        Comparison::Never
    }

    /// Compares the log with the checkpoint saved in `quorate.db`.
    ///
    /// # Errors
    /// `Read`.
    pub async fn verify_saved_checkpoint(&self, remembered: &str) -> Result<(), LogError> {
        let Ok(signed) = Signed::parse(remembered) else {
            return Ok(());
        };
        if let Some(trouble) = self.contradiction(&signed.checkpoint).await?
            && !self.is_acknowledged(remembered).await?
        {
            self.lost_checkpoint.get_or_init(|| signed.checkpoint.size);
            self.shared
                .report_tampering(&trouble, Some(remembered.to_owned()));
        }
        Ok(())
    }

    /// How the log contradicts one of its own signed checkpoints; `None` if it does not.
    async fn contradiction(&self, checkpoint: &Checkpoint) -> sqlx::Result<Option<Trouble>> {
        let (have, signed) = (entries::size(&self.read).await?, checkpoint.size);
        if signed > have {
            return Ok(Some(Trouble::Truncated { have, signed }));
        }
        let same = self.root_at(signed).await? == Some(checkpoint.root);
        Ok((!same).then_some(Trouble::Changed { size: signed }))
    }

    /// Whether an administrator has acknowledged that this evidence contradicts the log.
    async fn is_acknowledged(&self, evidence: &str) -> sqlx::Result<bool> {
        let all = acknowledgements::all(&self.read).await?;
        Ok(all
            .iter()
            .any(|acknowledgement| acknowledgement.covers(evidence)))
    }

    /// The root hash of the tree over the first `size` entries.
    async fn root_at(&self, size: u64) -> sqlx::Result<Option<Hash>> {
        let mut frontier = Frontier::default();
        for block in checkpoints::blocks(&self.read, size / BLOCK).await? {
            if frontier.append_subtree(BLOCK_LEVEL, block).is_err() {
                return Ok(None);
            }
        }
        for leaf in removals::leaves_of(&self.read, frontier.size(), size).await? {
            frontier.append(leaf);
        }
        Ok((frontier.size() == size).then(|| frontier.root()))
    }

    /// The log's name, once it has a signing key.
    fn name(&self) -> Option<String> {
        let newest = self.shared.newest.borrow().clone();
        let signed = newest.and_then(|stored| stored.note.lines().next().map(str::to_owned));
        signed.or_else(|| {
            let keys = self.keys.read().ok()?;
            keys.first().map(|key| key.public().key().name.clone())
        })
    }
}
