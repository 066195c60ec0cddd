//! Orders for the writer, executed one at a time.

use quorate_audit_verify::note::VerifierKey;
use quorate_model::audit::Entry;
use tokio::{sync::oneshot, time::Instant};

use crate::{
    Draft,
    tables::{checkpoints::StoredCheckpoint, people::ErasureTarget, removals::RetentionHold},
};

pub(crate) type Reply<T> = oneshot::Sender<sqlx::Result<T>>;

pub(crate) enum Order {
    /// A draft whose texts are escaped.
    Append {
        draft: Box<Draft>,
        asked: Instant,
        reply: Reply<Entry>,
    },
    Probe {
        reply: Reply<()>,
    },
    LimitPages {
        pages: u32,
        reply: Reply<()>,
    },
    /// Notices what other processes did to the file.
    Follow {
        reply: Reply<()>,
    },
    /// Signs a checkpoint over all entries.
    Sign {
        reply: Reply<Option<StoredCheckpoint>>,
    },
    /// Adds a signing key that no earlier key vouches for.
    Register {
        key: VerifierKey,
        reply: Reply<()>,
    },
    /// Destroys a person's keys and records it in the same transaction.
    Erase {
        target: ErasureTarget,
        destroyed_in_copies: Vec<String>,
        draft: Box<Draft>,
        reply: Reply<ErasureResult>,
    },
    /// Declares all entries up to `upto` removed.
    Remove {
        upto: u64,
        draft: Box<Draft>,
        reply: Reply<Entry>,
    },
    /// Deletes the entries of the next block that was declared removed; replies whether there was
    /// one.
    RemoveBlock {
        reply: Reply<bool>,
    },
    /// Adds or releases a hold and records it in the same transaction.
    Hold {
        change: HoldChange,
        draft: Box<Draft>,
        reply: Reply<Entry>,
    },
    /// Records that an administrator acknowledges suspected tampering, and signs the log again.
    /// Replies `None` if there is nothing to acknowledge.
    Acknowledge {
        has_lock: bool,
        draft: Box<Draft>,
        reply: Reply<Option<Entry>>,
    },
    /// An external copy has acknowledged the checkpoint of this size.
    Copied {
        name: String,
        size: u64,
        reply: Reply<()>,
    },
}

/// Destroyed keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Erasure {
    pub keys: usize,
    /// Whether the keys were removed from the WAL too. A reader of the log can prevent that. Then the server
    /// retries, and at the latest they are removed when the last process closes the log.
    pub settled: bool,
    /// PostgreSQL keeps deleted rows until a vacuum, and in its WAL. Quorate cannot end either.
    pub is_in_postgres: bool,
    /// Copies of the log in the data directory that may still have the keys.
    pub remaining_copies: Vec<std::path::PathBuf>,
}

/// Result of an erasure.
pub(crate) enum ErasureResult {
    Done(Erasure),
    /// There is no key for this person, and none was destroyed in a copy.
    Nobody,
    /// A hold covers an entry that names them: nothing was destroyed.
    OnHold,
}

/// A change to the holds.
pub(crate) enum HoldChange {
    Add(RetentionHold),
    Release(String),
}
