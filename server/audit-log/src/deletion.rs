//! The one rule for deleting by age or retention: it needs a [`DeletionPermit`]. There is none while the
//! clock is implausible, or while the history of the log is in doubt.
//!
//! The checked time is a state file next to the log. The times of entries cannot replace it: an idle console
//! writes none, and a start on a wrong clock would vouch for the next start.

use std::sync::Arc;

use parking_lot::Mutex;
use quorate_clock::Clock;
use quorate_database::{Document as _, Pool, StateFiles};
use quorate_model::{Timestamp, audit::Entry};
use serde_json::json;

use crate::{Draft, Log, LogError, tables::entries};

mod checked_time;

use checked_time::CheckedTime;

pub(crate) const FILE: &str = "checked-time.json";

/// Allows deleting by age or retention. Ask for a new one for each run.
#[derive(Debug)]
pub struct DeletionPermit {
    now: Timestamp,
}

impl DeletionPermit {
    /// The time that retention must use. After downtime or a jump it lags behind the clock for a
    /// while, so records may be newer.
    #[must_use]
    pub const fn now(&self) -> Timestamp {
        self.now
    }

    /// The same permit at another time, for tests of long retention periods.
    #[cfg(any(test, feature = "test-hooks"))]
    #[must_use]
    pub const fn moved_to(mut self, now: Timestamp) -> Self {
        self.now = now;
        self
    }
}

/// The clock is implausibly far from the checked time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClockDoubt {
    pub expected: Timestamp,
    pub now: Timestamp,
}

/// Compares the clock with the checked time.
pub(crate) struct ClockCheck {
    files: StateFiles,
    clock: Arc<Clock>,
    /// The checked time, and [`Clock::running_ms`] at that time.
    state: Mutex<(CheckedTime, u64)>,
}

impl ClockCheck {
    /// Call it before anything is written. Without a saved time, the earliest entry has the checked
    /// time: later ones may be from a wrong clock.
    pub(crate) async fn open(
        files: StateFiles,
        clock: Arc<Clock>,
        read: &Pool,
    ) -> sqlx::Result<Self> {
        let checked = match read_saved(&files).await {
            Some(saved) => saved,
            None => {
                let earliest = entries::earliest_time(read).await?;
                let checked = CheckedTime(earliest.unwrap_or_else(|| clock.now()));
                save_or_warn(&files, checked).await;
                checked
            }
        };
        let state = Mutex::new((checked, clock.running_ms()));
        Ok(Self {
            files,
            clock,
            state,
        })
    }

    /// The checked time and the time of the clock.
    fn check(&self) -> (CheckedTime, Timestamp) {
        let mut state = self.state.lock();
        let (now, running_ms) = (self.clock.now(), self.clock.running_ms());
        let checked = state.0.after(running_ms.saturating_sub(state.1), now);
        *state = (checked, running_ms);
        (checked, now)
    }

    /// A command next to the server may have confirmed the clock.
    pub(crate) async fn follow(&self) {
        if self.doubt().is_some()
            && let Some(saved) = read_saved(&self.files).await
            && saved.is_plausible(self.clock.now())
        {
            *self.state.lock() = (saved, self.clock.running_ms());
        }
    }

    /// The expected time and the time of the clock, if that is implausible.
    pub(crate) fn doubt(&self) -> Option<ClockDoubt> {
        let (checked, now) = self.check();
        (!checked.is_plausible(now)).then_some(ClockDoubt {
            expected: checked.0,
            now,
        })
    }

    /// Whether the clock is implausibly early.
    pub(crate) fn is_behind(&self) -> bool {
        self.doubt().is_some_and(|doubt| doubt.now < doubt.expected)
    }
}

async fn read_saved(files: &StateFiles) -> Option<CheckedTime> {
    let saved = Timestamp::decode(files.read(FILE).await.ok()??);
    saved
        .inspect_err(|error| tracing::warn!(%error, "cannot read {FILE}"))
        .ok()
        .map(CheckedTime)
}

async fn save(files: &StateFiles, checked: CheckedTime) -> std::io::Result<()> {
    files.write(FILE, checked.0.encode()?.into_bytes()).await
}

/// If this fails, the next start finds an older time, which deletes less.
async fn save_or_warn(files: &StateFiles, checked: CheckedTime) {
    if let Err(error) = save(files, checked).await {
        tracing::error!(%error, "cannot save the checked time");
    }
}

impl Log {
    /// `None` while the clock is implausible, while tampering or a restore is not acknowledged, or while
    /// another instance may be active.
    pub async fn deletion_permit(&self) -> Option<DeletionPermit> {
        self.clock_check.follow().await;
        let (checked, now) = self.clock_check.check();
        let now = checked.for_deleting(now)?;
        let is_trusted = self.shared.latch().is_none() && self.is_active();
        is_trusted.then_some(DeletionPermit { now })
    }

    /// Saves the checked time for the next start. The server calls this regularly, and when it stops.
    pub async fn save_checked_time(&self) {
        self.clock_check.follow().await;
        save_or_warn(&self.files, self.clock_check.check().0).await;
    }

    /// `None` if the clock is plausible.
    #[must_use]
    pub fn clock_doubt(&self) -> Option<ClockDoubt> {
        self.clock_check.doubt()
    }

    /// Records `draft`, and accepts the time of its entry as correct. `None` if the clock is plausible.
    ///
    /// # Errors
    /// `Unavailable`, `File`.
    pub async fn confirm_clock(&self, mut draft: Draft) -> Result<Option<Entry>, LogError> {
        let check = &self.clock_check;
        let Some(ClockDoubt { expected, .. }) = check.doubt() else {
            return Ok(None);
        };
        draft.sent = json!({ "expected_time": expected });
        let entry = self.append(draft).await?;
        let saved = save(&self.files, CheckedTime(entry.time)).await;
        saved.map_err(LogError::file(&self.data_dir.join(FILE)))?;
        *check.state.lock() = (CheckedTime(entry.time), check.clock.running_ms());
        Ok(Some(entry))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use quorate_model::audit::AuditAction;

    use crate::test_log::{fill, open};

    #[tokio::test]
    async fn restored_state_gets_no_permit_until_acknowledged() {
        let directory = tempfile::tempdir().unwrap();
        let log = open(directory.path()).await;
        fill(&log, 1).await;
        assert!(log.deletion_permit().await.is_some());
        log.report_outdated_store();
        assert!(log.deletion_permit().await.is_none());
        let draft = crate::Draft::console(AuditAction::AuditAcknowledged, "Restored.");
        log.acknowledge(draft, true).await.unwrap().unwrap();
        assert!(log.deletion_permit().await.is_some());
    }
}
