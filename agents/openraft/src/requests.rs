//! Counts the client requests that the host serves.

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

use crate::wire::Requests;

/// Count what this node itself serves: no Raft messages, no calls of the agent, and no requests that it
/// redirects. Clones share their counts.
#[derive(Clone, Debug, Default)]
pub struct RequestCounter {
    reads: Arc<AtomicU64>,
    writes: Arc<AtomicU64>,
}

impl RequestCounter {
    pub fn count_read(&self) {
        self.reads.fetch_add(1, Ordering::Relaxed);
    }

    pub fn count_write(&self) {
        self.writes.fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn requests(&self) -> Requests {
        let reads = self.reads.load(Ordering::Relaxed);
        let total = reads.saturating_add(self.writes.load(Ordering::Relaxed));
        Requests { total, reads }
    }
}
