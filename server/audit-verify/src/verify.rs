//! Verifies a log, entry by entry or as a bundle.
//!
//! It needs no database, network or clock. Every problem becomes a fault in the report. A report without
//! faults proves the log up to the named entry, by the named keys.

use std::{borrow::Cow, collections::HashSet};

use quorate_model::audit::{AuditAction, EntryKind};
use serde::Deserialize;

use crate::{
    checkpoint::{Checkpoint, Signed},
    external_copies::ExternalCopies,
    note::VerifierKey,
    personal::{self, People},
    report::{EXTERNAL_COPY, Gap, Removed, Report},
    tree::{BLOCK, Frontier, Hash},
    trust::Trust,
};

mod bundled;

pub use bundled::{VerifyError, bundle, own_keys, read};

/// Trusted data supplied by the verifier.
#[derive(Debug, Default)]
pub struct TrustedInputs<'a> {
    /// Trusted public keys. Without any, the log vouches only for itself.
    pub keys: &'a [VerifierKey],
    /// What was stored outside of Quorate.
    pub outside: ExternalCopies<'a>,
}

impl<'a> TrustedInputs<'a> {
    /// Without external copies.
    #[must_use]
    pub fn of_keys(keys: &'a [VerifierKey]) -> Self {
        let outside = ExternalCopies::default();
        Self { keys, outside }
    }
}

/// A size with its expected root, and the source of that root.
struct Mark {
    size: u64,
    root: Hash,
    by: &'static str,
}

/// Processes entries and gaps in order, and compares the tree with expected roots.
pub struct LogVerifier {
    frontier: Frontier,
    /// Sorted largest first when the first entry arrives.
    marks: Vec<Mark>,
    marks_sorted: bool,
    /// The sizes and roots of the accepted external copies.
    copied: HashSet<(u64, Hash)>,
    blocks: Vec<Hash>,
    broken_block: bool,
    /// One bit per entry: whether it is an intent.
    intents: Vec<u64>,
    last_time: String,
    /// Keys that open personal data.
    people: People,
    /// The position of the first available entry, and the root over the entries before it.
    beginning: Option<(u64, Hash)>,
    /// Recorded removals with their roots.
    removals: Vec<(Removed, Option<Hash>)>,
    /// Expected roots for sizes within missing entries, with their sources.
    unchecked: Vec<(u64, &'static str)>,
    /// The entries are an export, so the log itself may have grown since.
    is_export: bool,
    pub report: Report,
}

impl LogVerifier {
    #[must_use]
    pub fn new(report: Report) -> Self {
        Self {
            frontier: Frontier::default(),
            marks: Vec::new(),
            marks_sorted: false,
            copied: HashSet::new(),
            blocks: Vec::new(),
            broken_block: false,
            intents: Vec::new(),
            last_time: String::new(),
            people: People::default(),
            beginning: None,
            removals: Vec::new(),
            unchecked: Vec::new(),
            is_export: false,
            report,
        }
    }

    /// Sets the existing person keys. Data sealed under one of them must open.
    pub fn with_people(&mut self, people: People) {
        self.people = people;
    }

    /// Expects the root of `checkpoint` at its size; `by` names the source. Call it for all checkpoints
    /// before the first entry.
    pub fn expect(&mut self, checkpoint: &Checkpoint, by: &'static str) {
        self.marks.push(Mark {
            size: checkpoint.size,
            root: checkpoint.root,
            by,
        });
        self.marks_sorted = false;
    }

    /// An external copy must be signed by a trusted key, and be a prefix of this log. A rejected one is not kept.
    pub fn expect_copy(&mut self, trust: &Trust, signed: &Signed) {
        let Checkpoint { origin, size, root } = &signed.checkpoint;
        if *origin != trust.origin {
            self.report.reject_copy(format!(
                "the external copy for entry {size} belongs to another log: {origin}"
            ));
        } else if !self.copied.contains(&(*size, *root)) {
            if let Some(why) = trust.reason_against_copy(&signed.note) {
                return self.report.reject_copy(format!(
                    "the external copy for entry {size} is not trusted: {why}"
                ));
            }
            self.copied.insert((*size, *root));
            self.expect(&signed.checkpoint, EXTERNAL_COPY);
        }
    }

    /// Expects hashes of each 256 entries, to locate a changed entry more precisely.
    pub fn expect_blocks(&mut self, blocks: Vec<Hash>) {
        self.blocks = blocks;
    }

    /// Number of entries processed.
    #[must_use]
    pub const fn size(&self) -> u64 {
        self.frontier.size()
    }

    /// Processes the exact bytes of the next entry, which must contain the next sequence number.
    pub fn entry(&mut self, bytes: &[u8]) {
        self.reached();
        let seq = self.frontier.size() + 1;
        self.beginning
            .get_or_insert_with(|| (self.frontier.size(), self.frontier.root()));
        self.report.shown += 1;
        match serde_json::from_slice::<Head<'_>>(bytes) {
            Ok(head) => {
                self.check_head(seq, &head);
                self.opened(seq, &head);
                if head.action == AuditAction::AuditEntriesRemoved.as_str() {
                    self.removed(seq, head.time, bytes);
                }
                // A rejected attempt has the same action.
                let is_done = |action: AuditAction| {
                    head.action == action.as_str() && head.kind == EntryKind::Access
                };
                if is_done(AuditAction::AuditAcknowledged) {
                    self.acknowledged(seq, bytes);
                }
                if is_done(AuditAction::AuditKeyAdded) {
                    self.key_added(seq, bytes);
                }
            }
            Err(_) => self.report.fault(format!("entry {seq} cannot be read")),
        }
        let block = self.frontier.append(crate::tree::leaf(bytes));
        if let Some(block) = block {
            self.block(block);
        }
    }

    fn check_head(&mut self, seq: u64, head: &Head<'_>) {
        if head.seq != seq {
            self.report
                .fault(format!("entry {} is in the place of entry {seq}", head.seq));
        }
        if self.report.first_time.is_none() {
            self.report.first_time = Some(head.time.to_owned());
        }
        if head.time < self.last_time.as_str() {
            self.report.note(format!(
                "the clock went back at entry {seq} ({}), the entry before has {}",
                head.time, self.last_time
            ));
        }
        head.time.clone_into(&mut self.last_time);
        match (head.kind, head.intent_seq) {
            (EntryKind::Intent, _) => self.mark_intent(seq),
            (EntryKind::Outcome, Some(intent)) => self.answered(seq, intent),
            (EntryKind::Outcome, None) => self
                .report
                .fault(format!("entry {seq} is an outcome without an intent")),
            _ => {}
        }
    }

    /// Opens personal data with the existing keys. Without its key, the person was erased.
    fn opened(&mut self, seq: u64, head: &Head<'_>) {
        let mut erased = false;
        let binding = personal::Binding::new(head.seq, &head.id);
        for part in &head.sealed {
            let Some((id, sealed)) = personal::split(part) else {
                self.report
                    .fault(format!("the encryption of entry {seq} is unknown"));
                continue;
            };
            match self.people.key(id) {
                None => erased = true,
                Some(key) if key.open(sealed, &binding).is_some() => {}
                Some(_) => self.report.fault(format!(
                    "the personal data of entry {seq} cannot be decrypted with its key"
                )),
            }
        }
        self.report.erased += u64::from(erased);
    }

    fn acknowledged(&mut self, seq: u64, bytes: &[u8]) {
        match serde_json::from_slice::<Acknowledged>(bytes) {
            Ok(Acknowledged { sent }) => self.report.gaps.extend(sent.gap.map(|gap| Gap {
                entry: seq,
                signed: gap.signed,
                found: gap.found,
            })),
            Err(_) => self.report.fault(format!(
                "entry {seq} acknowledges a problem but does not name it"
            )),
        }
    }

    /// The entry for the first key of a log names none.
    fn key_added(&mut self, seq: u64, bytes: &[u8]) {
        if let Ok(KeyAdded { sent }) = serde_json::from_slice(bytes)
            && let Some(added_at) = self.report.added_at.get_mut(&sent.key)
        {
            added_at.get_or_insert(seq);
        }
    }

    fn removed(&mut self, seq: u64, time: &str, bytes: &[u8]) {
        match serde_json::from_slice::<Removal<'_>>(bytes) {
            Ok(Removal { sent }) if sent.upto < seq => {
                let removed = Removed {
                    upto: sent.upto,
                    entry: seq,
                    time: time.to_owned(),
                };
                self.removals.push((removed, Hash::parse(sent.root)));
            }
            _ => self.report.fault(format!(
                "entry {seq} records a deletion but not which entries were deleted"
            )),
        }
    }

    /// Checks that all missing entries were removed, as an entry records. An interrupted removal may leave
    /// more entries than recorded.
    fn check_removals(&mut self) {
        let (size, root) = self.beginning.unwrap_or_default();
        if size == 0 || self.report.hidden != size {
            return;
        }
        let Some((removed, expected)) = self
            .removals
            .iter()
            .find(|(removal, _)| removal.upto >= size)
        else {
            return;
        };
        if removed.upto == size && *expected != Some(root) {
            let fault = format!(
                "entry {} records another hash for the deleted entries than they have",
                removed.entry
            );
            self.report.fault(fault);
            return;
        }
        self.report.removed = Some(Removed {
            upto: size,
            ..removed.clone()
        });
    }

    /// Roots for sizes within missing entries do not matter if those were removed and a later copy, which
    /// covers them too, matches.
    fn check_unverified_roots(&mut self) {
        let upto = self
            .report
            .removed
            .as_ref()
            .map_or(0, |removal| removal.upto);
        let later = self.report.has_external_match_from(upto);
        for (size, by) in std::mem::take(&mut self.unchecked) {
            let text = format!(
                "{by} for entry {size} cannot be checked, because the entries around it are"
            );
            if size < upto && later {
                self.report.note(format!("{text} deleted"));
            } else {
                self.report.fault(format!("{text} not shown"));
            }
        }
    }

    fn mark_intent(&mut self, seq: u64) {
        let Ok(index) = usize::try_from(seq / 64) else {
            return;
        };
        if self.intents.len() <= index {
            self.intents.resize(index + 1, 0);
        }
        if let Some(bits) = self.intents.get_mut(index) {
            *bits |= 1 << (seq % 64);
        }
    }

    fn answered(&mut self, seq: u64, intent: u64) {
        let index = usize::try_from(intent / 64).unwrap_or(usize::MAX);
        let is_intent = self
            .intents
            .get(index)
            .is_some_and(|bits| bits >> (intent % 64) & 1 == 1);
        // In a partial log the intent may be among the hidden entries.
        let is_known = is_intent || (self.report.hidden > 0 && intent < seq);
        if !is_known {
            self.report.fault(format!(
                "entry {seq} is the outcome of entry {intent}, which is not an earlier intent"
            ));
        }
    }

    fn block(&mut self, found: Hash) {
        let end = self.frontier.size();
        let number = usize::try_from(end / BLOCK).unwrap_or(usize::MAX);
        let expected = self.blocks.get(number.saturating_sub(1)).copied();
        if expected.is_some_and(|expected| expected != found) && !self.broken_block {
            self.broken_block = true;
            self.report.fault(format!(
                "the first changed entry is between {} and {end}",
                end + 1 - BLOCK
            ));
        }
    }

    /// Processes a subtree of hidden entries.
    pub fn gap(&mut self, level: u32, index: u64, hash: Hash) {
        self.reached();
        let at = self.frontier.size();
        let is_aligned = index.checked_mul(1_u64.checked_shl(level).unwrap_or(0)) == Some(at);
        if !is_aligned || self.frontier.append_subtree(level, hash).is_err() {
            self.report.fault(format!(
                "the gap after entry {at} does not fit into the hash tree"
            ));
            return;
        }
        self.report.hidden += self.frontier.size() - at;
    }

    /// Compares the root with the expected one for the current size.
    fn reached(&mut self) {
        if !self.marks_sorted {
            self.marks.sort_by_key(|mark| std::cmp::Reverse(mark.size));
            self.marks_sorted = true;
        }
        let size = self.frontier.size();
        while let Some(mark) = self.marks.last().filter(|mark| mark.size <= size) {
            let (is_exact, right) = (mark.size == size, mark.root == self.frontier.root());
            let by = mark.by;
            if !is_exact {
                self.unchecked.push((mark.size, by));
            } else if !right {
                self.report.fault(format!(
                    "{by} for entry {size} does not match: one of the first {size} entries was changed, deleted, added or moved"
                ));
            } else {
                self.report.record_match(size, by);
            }
            self.marks.pop();
        }
    }

    /// Finishes after the last entry.
    #[must_use]
    pub fn finish(mut self) -> Report {
        self.reached();
        let size = self.frontier.size();
        while let Some(mark) = self.marks.pop() {
            if self.is_export && mark.by == EXTERNAL_COPY {
                self.report.continued_to = self.report.continued_to.max(Some(mark.size));
                continue;
            }
            self.report.fault(format!(
                "{} reaches entry {}, but these entries end at {size}: the newest {} are missing",
                mark.by,
                mark.size,
                mark.size - size
            ));
        }
        self.check_removals();
        self.check_unverified_roots();
        self.report.size = size;
        self.report.root = Some(self.frontier.root());
        self.report.last_time = Some(self.last_time).filter(|time| !time.is_empty());
        self.report
    }
}

/// The fields that identify an entry's position.
#[derive(Deserialize)]
struct Head<'a> {
    seq: u64,
    time: &'a str,
    kind: EntryKind,
    #[serde(default)]
    intent_seq: Option<u64>,
    #[serde(borrow, default)]
    action: Cow<'a, str>,
    #[serde(borrow, default)]
    id: Cow<'a, str>,
    #[serde(borrow, default)]
    sealed: Vec<Cow<'a, str>>,
}

/// Data of `audit_entries_removed`: the last removed entry, and the tree's root up to it.
#[derive(Deserialize)]
struct Removal<'a> {
    #[serde(borrow)]
    sent: Range<'a>,
}

#[derive(Deserialize)]
struct Range<'a> {
    upto: u64,
    root: &'a str,
}

/// Data of `audit_key_added`.
#[derive(Deserialize)]
struct KeyAdded {
    sent: PublicKey,
}

#[derive(Deserialize)]
struct PublicKey {
    key: String,
}

/// Data of `audit_acknowledged`; without a gap if the log itself matched its signatures.
#[derive(Deserialize)]
struct Acknowledged {
    sent: Acknowledging,
}

#[derive(Deserialize)]
struct Acknowledging {
    gap: Option<Missing>,
}

#[derive(Deserialize)]
struct Missing {
    signed: u64,
    found: u64,
}
