//! Determines the trusted keys: supplied ones, and their successors.
//!
//! Anybody can add a signature to a genuine checkpoint. So a new key is trusted only if an entry names it, and a
//! trusted key has signed a checkpoint that covers this entry.

use crate::{
    checkpoint::Signed,
    note::{NoteError, SignedNote, VerifierKey},
    report::Report,
};

/// The trusted keys.
pub struct Trust {
    keys: Vec<VerifierKey>,
    /// Also the keys that have signed together with those. That is enough for external copies, which the caller
    /// has supplied, and which the log must match in addition.
    co_signers: Vec<VerifierKey>,
    pub(crate) origin: String,
}

impl Trust {
    /// Trusts the `supplied` keys. Without any, the log's `own` keys vouch for themselves, and the report notes
    /// it. The report holds only after [`Self::conclude`].
    #[must_use]
    pub fn establish(
        supplied: &[VerifierKey],
        own: &[VerifierKey],
        notes: &[Signed],
        report: &mut Report,
    ) -> Self {
        report.pinned = !supplied.is_empty();
        let origin = notes
            .last()
            .map(|newest| newest.checkpoint.origin.clone())
            .unwrap_or_default();
        let keys: Vec<VerifierKey> = match supplied {
            [] => own.to_vec(),
            supplied => supplied.to_vec(),
        };
        let mut co_signers = keys.clone();
        for signed in notes {
            if signed.checkpoint.origin != origin {
                report.fault("the checkpoints belong to different logs");
            }
            if signed.note.signers(&co_signers).is_err() {
                continue;
            }
            for next in signed.note.signers(own).unwrap_or_default() {
                if !co_signers.contains(next) && next.key().name == origin {
                    report.added_at.insert(next.to_string(), None);
                    co_signers.push(next.clone());
                }
            }
        }
        Self {
            keys,
            co_signers,
            origin,
        }
    }

    /// Trusts the successors, and requires a trusted signature of the newest of `notes`. Call it when the entries
    /// have been checked against all of them.
    pub fn conclude(&mut self, notes: &[Signed], report: &mut Report) {
        for signed in notes {
            if signed.note.signers(&self.keys).is_err() {
                continue;
            }
            let size = signed.checkpoint.size;
            for next in &self.co_signers {
                let added_at = report.added_at.get(&next.to_string()).copied().flatten();
                if let Some(seq) = added_at
                    && seq <= size
                    && !self.keys.contains(next)
                {
                    report.record_succession(next.key().to_string(), seq);
                    self.keys.push(next.clone());
                }
            }
        }
        if let Some(newest) = notes.last() {
            self.require_signature(&newest.note, "the newest checkpoint", report);
            let signers = newest.note.signers(&self.keys).unwrap_or_default();
            report.signers = signers.iter().map(|key| key.key().to_string()).collect();
        }
    }

    /// Adds a fault unless a trusted key with the log's name signed `note`.
    pub fn require_signature(&self, note: &SignedNote, what: &str, report: &mut Report) {
        if let Some(why) = self.reason_against(note, &self.keys) {
            report.fault(format!("{what} is not trusted: {why}"));
        }
    }

    /// Why the checkpoint of an external copy does not count.
    pub(crate) fn reason_against_copy(&self, note: &SignedNote) -> Option<String> {
        self.reason_against(note, &self.co_signers)
    }

    fn reason_against(&self, note: &SignedNote, keys: &[VerifierKey]) -> Option<String> {
        let named = || {
            note.named()
                .map(ToString::to_string)
                .collect::<Vec<_>>()
                .join(", ")
        };
        match note.signers(keys) {
            Ok(signers) if signers.iter().any(|key| key.key().name == self.origin) => None,
            Ok(_) => Some(format!(
                "its key does not belong to the log {}",
                self.origin
            )),
            Err(NoteError::NotSigned) => Some(format!(
                "it is signed by {}, which is none of the given keys",
                named()
            )),
            Err(error) => Some(error.to_string()),
        }
    }
}
