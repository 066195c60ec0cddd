//! The signed description of a snapshot: `{"manifest": {…}, "signatures": […]}`.
//!
//! The signatures are the lines of a signed note (c2sp.org/signed-note). Its text is [`CONTEXT`] and the exact
//! bytes of the value of `manifest`, each followed by a newline.

use quorate_audit_verify::note::{NoteError, SignedNote, VerifierKey};
use quorate_model::{SnapshotOrigin, Timestamp};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use crate::{Digest, StorageError};

/// Separates manifests from everything else that the same keys sign.
const CONTEXT: &str = "quorate snapshot manifest v1";

/// What is known about a snapshot that is stored, or will be.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotManifest {
    pub id: String,
    /// Its name in Quorate.
    pub cluster: String,
    pub origin: SnapshotOrigin,
    /// The schedule that took it; `None` if a user did.
    pub schedule: Option<String>,
    pub at: Timestamp,
    pub index: Option<u64>,
    pub term: Option<u64>,
    /// Of the snapshot itself.
    pub content: Digest,
    /// Of the stored object, if the snapshot is encrypted.
    pub encrypted: Option<Digest>,
}

/// Who wrote a manifest. One with a wrong signature is an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Signature {
    Valid,
    /// None of the trusted keys has signed it.
    UnknownKey,
    /// The reader trusts no keys.
    Unchecked,
}

#[derive(Serialize, Deserialize)]
struct Document {
    manifest: Box<RawValue>,
    signatures: Vec<String>,
}

impl SnapshotManifest {
    /// Of the stored object.
    #[must_use]
    pub fn object(&self) -> &Digest {
        self.encrypted.as_ref().unwrap_or(&self.content)
    }

    /// The document for the storage. `sign` turns a text into a signed note.
    pub(crate) fn signed(
        &self,
        sign: impl FnOnce(&str) -> Result<String, String>,
    ) -> Result<Vec<u8>, StorageError> {
        let failed = |error: serde_json::Error| StorageError::Settings(error.to_string());
        let manifest = serde_json::to_string_pretty(self).and_then(RawValue::from_string);
        let manifest = manifest.map_err(failed)?;
        let text = signed_text(&manifest);
        let note = sign(&text).map_err(StorageError::Settings)?;
        let lines = note.strip_prefix(&text).unwrap_or_default().trim().lines();
        let document = Document {
            manifest,
            signatures: lines.map(str::to_owned).collect(),
        };
        serde_json::to_vec_pretty(&document).map_err(failed)
    }

    /// Reads a document, and checks its signatures with `keys`.
    pub(crate) fn open(
        document: &[u8],
        keys: &[VerifierKey],
    ) -> Result<(Self, Signature), StorageError> {
        let changed = |why: &str| StorageError::Changed(format!("its manifest {why}"));
        let damaged = || changed("is damaged or not signed");
        let document: Document = serde_json::from_slice(document).map_err(|_| damaged())?;
        let text = signed_text(&document.manifest);
        let note = SignedNote::parse(&format!("{text}\n{}\n", document.signatures.join("\n")));
        // Otherwise, the lines of signatures could add to the text.
        let note = note.ok().filter(|note| note.text() == text);
        let signature = match note.ok_or_else(damaged)?.signers(keys) {
            Ok(_) => Signature::Valid,
            Err(NoteError::NotSigned) if keys.is_empty() => Signature::Unchecked,
            Err(NoteError::NotSigned) => Signature::UnknownKey,
            Err(_) => return Err(changed("was changed after it was signed")),
        };
        let manifest = serde_json::from_str(document.manifest.get()).map_err(|_| damaged())?;
        Ok((manifest, signature))
    }
}

fn signed_text(manifest: &RawValue) -> String {
    format!("{CONTEXT}\n{}\n", manifest.get())
}
