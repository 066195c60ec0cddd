//! How a driver reads and writes the lock in its cluster.

use std::time::{Duration, Instant};

use quorate_model::LockRecord;

/// A lock that is no grant ends this long after it was last written.
pub const LOCK_TTL: Duration = Duration::from_secs(30);

/// The lock at one moment. A write succeeds only if it has stayed so.
#[derive(Clone, Debug)]
pub struct LockReading {
    /// `None` if nobody holds it.
    pub record: Option<LockRecord>,
    /// The backend's number for this state, if it has one.
    pub revision: u64,
    /// When the read was sent.
    pub began: Instant,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LockError {
    /// The backend has no place for a lock, or an alarm forbids all writes. Changes go on without it.
    Unavailable,
    /// The credential lacks the permission.
    Denied,
    /// The reason, as the end of a sentence. A write may have been made.
    Failed(String),
}

impl LockError {
    #[must_use]
    pub fn no_leader() -> Self {
        Self::Failed("the leader is unknown".to_owned())
    }

    /// Somebody else has written the lock since it was read.
    #[must_use]
    pub fn conflict() -> Self {
        Self::Failed("another Quorate wants it too".to_owned())
    }
}
