//! Intents and their outcomes. Only this module can create an [`Intent`].

use std::time::Duration;

use quorate_database::Lease;
use quorate_model::audit::{Entry, EntryKind};
use tokio::time::Instant;

use super::{Draft, Log};
use crate::{LogError, error::Trouble};

/// First delay between retries of an outcome: the change has happened, so it must be recorded.
const RETRY_FIRST: Duration = Duration::from_millis(100);
const RETRY_MAX: Duration = Duration::from_secs(5);

/// Proof that an intent is on disk. It cannot be copied: one intent allows at most one request.
pub struct Intent {
    seq: u64,
    lease: Option<Lease>,
}

impl Intent {
    #[must_use]
    pub const fn seq(&self) -> u64 {
        self.seq
    }

    /// Runs the work that sends the request. `None` if it was dropped at one of its waits, or before its
    /// start, because another instance may have taken over.
    pub async fn send<T>(self, work: impl Future<Output = T>) -> Option<T> {
        match &self.lease {
            Some(lease) => lease.while_valid(work).await,
            None => Some(work.await),
        }
    }
}

impl Log {
    /// Requires [`Log::is_active`].
    ///
    /// # Errors
    /// `Unavailable`.
    pub fn require_active(&self) -> Result<(), LogError> {
        if self.is_active() {
            Ok(())
        } else {
            Err(Trouble::NotActive.into())
        }
    }

    /// Records an intent. This is the only way to get an [`Intent`].
    ///
    /// # Errors
    /// `Unavailable`.
    pub async fn begin(&self, mut draft: Draft) -> Result<Intent, LogError> {
        self.require_active()?;
        draft.kind = EntryKind::Intent;
        let entry = self.append(draft).await?;
        let lease = self
            .database
            .as_ref()
            .and_then(|database| database.lease.clone());
        Ok(Intent {
            seq: entry.seq,
            lease,
        })
    }

    /// Records an outcome, with retries until `timeout` has passed.
    ///
    /// # Errors
    /// `Unavailable`.
    pub async fn complete(&self, draft: &Draft, timeout: Duration) -> Result<Entry, LogError> {
        let until = Instant::now() + timeout;
        let mut pause = RETRY_FIRST;
        loop {
            match self.append(draft.clone()).await {
                Err(_) if Instant::now() + pause < until => {
                    tokio::time::sleep(pause).await;
                    pause = (pause * 2).min(RETRY_MAX);
                }
                ended => return ended,
            }
        }
    }
}
