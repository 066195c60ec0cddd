//! Determines the trusted keys: supplied ones, and their successors.

use crate::{
    checkpoint::Signed,
    note::{NoteError, SignedNote, VerifierKey},
    report::Report,
};

/// The trusted keys.
pub struct Trust {
    keys: Vec<VerifierKey>,
    pub(crate) origin: String,
}

impl Trust {
    /// Trusts the `supplied` keys. Without any, the log's `own` keys vouch for themselves, and the report notes
    /// it. A new key is trusted if it signed a checkpoint together with an already trusted key. The newest of
    /// `notes` must be signed by a trusted key.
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
        let mut keys: Vec<VerifierKey> = match supplied {
            [] => own.to_vec(),
            supplied => supplied.to_vec(),
        };
        for signed in notes {
            if signed.checkpoint.origin != origin {
                report.fault("the checkpoints belong to different logs");
            }
            if signed.note.signers(&keys).is_err() {
                continue;
            }
            for next in signed.note.signers(own).unwrap_or_default() {
                if !keys.contains(next) && next.key().name == origin {
                    report.record_succession(next.key().to_string(), signed.checkpoint.size);
                    keys.push(next.clone());
                }
            }
        }
        let trust = Self { keys, origin };
        if let Some(newest) = notes.last() {
            trust.require_signature(&newest.note, "the newest checkpoint", report);
            let signers = newest.note.signers(&trust.keys).unwrap_or_default();
            report.signers = signers.iter().map(|key| key.key().to_string()).collect();
        }
        trust
    }

    /// Adds a fault unless a trusted key with the log's name signed `note`.
    pub fn require_signature(&self, note: &SignedNote, what: &str, report: &mut Report) {
        if let Some(why) = self.untrusted_reason(note) {
            report.fault(format!("{what} is not trusted: {why}"));
        }
    }

    pub(crate) fn untrusted_reason(&self, note: &SignedNote) -> Option<String> {
        let named = || {
            note.named()
                .map(ToString::to_string)
                .collect::<Vec<_>>()
                .join(", ")
        };
        match note.signers(&self.keys) {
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
