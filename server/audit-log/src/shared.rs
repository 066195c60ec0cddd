//! State that the log's writer shares: how far the log is signed, and what is wrong with it.

use std::{
    collections::BTreeMap,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicI64, Ordering},
    },
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use quorate_clock::Clock;
use quorate_model::{Timestamp, audit::CopyStatus};
use tokio::sync::watch;

use super::{
    copies::AuditSink,
    latch::{Latch, LatchFile},
};
use crate::{error, error::Trouble, tables::checkpoints::StoredCheckpoint};

/// WAL pages beyond which the writer moves them itself: 64 MB.
const MAX_WAL_PAGES: i64 = 16 * 1_024;

/// One instance per log and process.
pub(super) struct Shared {
    pub(super) latch: LatchFile,
    clock: Arc<Clock>,
    /// The newest checkpoint.
    pub(super) newest: watch::Sender<Option<StoredCheckpoint>>,
    state: Mutex<State>,
    /// Pages in the write-ahead log at the last check.
    written_ahead: AtomicI64,
    /// Whether the write-ahead log may still contain destroyed identity keys.
    is_wal_dirty: AtomicBool,
}

#[derive(Default)]
struct State {
    entries: u64,
    /// Why the last entry could not be written.
    last_error: Option<String>,
    /// Device and inode of the log's file.
    file: Option<(u64, u64)>,
    /// When another file at the log's path was last opened.
    reopened: Option<Instant>,
    copies: BTreeMap<String, CopyProgress>,
    /// Recent readers of the log, and when their reading was recorded.
    readers: BTreeMap<String, Timestamp>,
    /// When all entries were last compared with their hashes, without a difference.
    checked_at: Option<Timestamp>,
    /// Version of the role mapping in this run.
    mapping: Option<String>,
}

/// Lag of a copy.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Lag {
    pub(super) entries: u64,
    /// For how long the copy has been lagging, in milliseconds.
    pub(super) for_ms: u64,
}

#[derive(Clone, Default)]
struct CopyProgress {
    /// Label without confidential data.
    label: String,
    reaches: u64,
    at: Option<Timestamp>,
    error: Option<String>,
    /// Maximum lag time; `None`: not configured in this run.
    alarm_after_ms: Option<u64>,
    acknowledges: bool,
    /// The log size that the copy has to reach, and since when. A copy that follows with a constant
    /// delay is not late, because this moves on with it.
    behind_since: Option<(u64, Timestamp)>,
}

impl CopyProgress {
    /// Lag compared with a log that is signed over `signed` entries.
    fn lag(&mut self, signed: u64, now: Timestamp) -> Lag {
        self.behind_since = match self.behind_since {
            _ if self.reaches >= signed => None,
            Some((size, at)) if self.reaches < size => Some((size, at.min(now))),
            _ => Some((signed, now)),
        };
        Lag {
            entries: signed.saturating_sub(self.reaches),
            for_ms: self.behind_since.map_or(0, |(_, at)| now.since(at)),
        }
    }
}

/// A copy that reports an error, or has lagged for too long.
pub(super) struct FailingCopy {
    pub(super) label: String,
    pub(super) is_late: bool,
    pub(super) error: Option<String>,
}

impl Shared {
    /// For the log in `directory`.
    pub(super) fn of(directory: &Path, clock: Arc<Clock>) -> Self {
        Self {
            latch: LatchFile::of(directory),
            clock,
            newest: watch::Sender::default(),
            state: Mutex::default(),
            written_ahead: AtomicI64::default(),
            is_wal_dirty: AtomicBool::default(),
        }
    }

    fn state<T>(&self, with: impl FnOnce(&mut State) -> T) -> T {
        with(&mut self.state.lock())
    }

    pub(super) fn now(&self) -> Timestamp {
        self.clock.now()
    }

    pub(super) fn mapping(&self) -> Option<String> {
        self.state(|state| state.mapping.clone())
    }

    pub(super) fn set_mapping(&self, version: String) {
        self.state(|state| state.mapping = Some(version));
    }

    /// The last entry that every copy of this run has; `None` if there are no copies.
    pub(super) fn copied_everywhere(&self) -> Option<u64> {
        self.state(|state| {
            let copies = state.copies.values();
            let configured = copies.filter(|copy| copy.alarm_after_ms.is_some());
            configured.map(|copy| copy.reaches).min()
        })
    }

    pub(super) fn set_entries(&self, entries: u64) {
        self.state(|state| state.entries = entries);
    }

    pub(super) fn set_wal_pages(&self, written: i64) {
        self.written_ahead.store(written, Ordering::Relaxed);
    }

    /// Whether the write-ahead log may contain destroyed data until it is truncated.
    pub(super) fn is_wal_dirty(&self) -> bool {
        self.is_wal_dirty.load(Ordering::Acquire)
    }

    pub(super) fn mark_wal_dirty(&self) {
        self.is_wal_dirty.store(true, Ordering::Release);
    }

    /// Like [`Shared::is_wal_dirty`], and resets it.
    pub(super) fn clear_wal_dirty(&self) -> bool {
        self.is_wal_dirty.swap(false, Ordering::AcqRel)
    }

    /// Whether the write-ahead log is so long that the writer has to checkpoint it itself. Returns
    /// `true` once.
    pub(super) fn is_long(&self) -> bool {
        self.written_ahead.load(Ordering::Relaxed) > MAX_WAL_PAGES
            && self.written_ahead.swap(0, Ordering::Relaxed) > MAX_WAL_PAGES
    }

    pub(super) fn signed(&self, stored: &StoredCheckpoint) {
        self.newest.send_replace(Some(stored.clone()));
    }

    /// Stores the result of the last write. A rejected entry is not a fault of the log.
    pub(super) fn set_last_result(&self, error: Option<&sqlx::Error>) {
        let refused = |error: &&sqlx::Error| {
            matches!(
                Trouble::of(error),
                Some(Trouble::Latched(_) | Trouble::DiskFull)
            )
        };
        let fault = error.filter(|error| !refused(error));
        self.state(|state| state.last_error = fault.map(error::describe));
    }

    /// Number of entries on disk after this process's last write.
    pub(super) fn entries(&self) -> u64 {
        self.state(|state| state.entries)
    }

    /// What an administrator has to acknowledge before the log is signed again.
    pub(super) fn latch(&self) -> Option<Latch> {
        self.latch.get()
    }

    /// If `trouble` is a sign of tampering, blocks signing until that is acknowledged. `evidence`
    /// is a checkpoint or a block that the log contradicts.
    pub(super) fn report_tampering(&self, trouble: &Trouble, evidence: Option<String>) {
        let newest = self
            .newest
            .borrow()
            .as_ref()
            .map(|checkpoint| checkpoint.note.clone());
        let evidence = evidence.into_iter().chain(newest);
        self.latch.add(trouble, evidence, self.clock.now());
    }

    /// Call this once the acknowledgement is in the log. `found` entries of the log were signed
    /// before.
    pub(super) fn acknowledged(&self, newest: Option<StoredCheckpoint>, found: u64) {
        self.latch.end();
        self.state(|state| {
            state.entries = 0;
            for copy in state.copies.values_mut() {
                copy.reaches = copy.reaches.min(found);
                copy.behind_since = None;
            }
        });
        self.newest.send_replace(newest);
    }

    pub(super) fn checked_at(&self) -> Option<Timestamp> {
        self.state(|state| state.checked_at)
    }

    pub(super) fn set_checked(&self) {
        let now = self.now();
        self.state(|state| state.checked_at = Some(now));
    }

    /// Device and inode of the log's current file.
    pub(super) fn file(&self) -> Option<(u64, u64)> {
        self.state(|state| state.file)
    }

    /// Sets the log's current file. Readers of another file have to reopen it.
    pub(super) fn set_file(&self, file: Option<(u64, u64)>) {
        self.state(|state| {
            state.reopened = state.file.map(|_| Instant::now());
            state.file = file;
        });
    }

    /// All connections but the writer's are opened again before their next use.
    pub(super) fn reopen_others(&self) {
        self.state(|state| state.reopened = Some(Instant::now()));
    }

    /// Whether a connection of this age reads the log's current files.
    pub(super) fn is_current(&self, age: Duration) -> bool {
        self.state(|state| state.reopened.is_none_or(|at| age < at.elapsed()))
    }

    pub(super) fn unavailable_reason(&self) -> Option<String> {
        match self.latch() {
            Some(latch) => Some(error::describe(&Trouble::Latched(latch.to_string()).into())),
            None => self.state(|state| state.last_error.clone()),
        }
    }

    /// Whether to record that `reader` reads the log: once per `again_ms`.
    pub(super) fn is_new_reader(&self, reader: String, now: Timestamp, again_ms: u64) -> bool {
        self.state(|state| {
            state
                .readers
                .retain(|_, at| at.unix_ms().abs_diff(now.unix_ms()) < again_ms);
            let is_known = state.readers.contains_key(&reader);
            if !is_known {
                state.readers.insert(reader, now);
            }
            !is_known
        })
    }

    /// Sets the configured copies; others are not reported.
    pub(super) fn set_copies(&self, destinations: &[Arc<dyn AuditSink>]) {
        self.state(|state| {
            for destination in destinations {
                let settings = destination.settings();
                let copy = state.copies.entry(settings.name.clone()).or_default();
                copy.label.clone_from(&settings.label);
                let millis = u64::try_from(settings.alarm_after.as_millis());
                copy.alarm_after_ms = Some(millis.unwrap_or(u64::MAX));
                copy.acknowledges = settings.acknowledges;
            }
        });
    }

    /// Stores the result of a delivery: the copy has everything up to `size`, or failed.
    pub(super) fn copied(&self, name: &str, result: Result<u64, String>, now: Timestamp) {
        self.state(|state| {
            let entries = state.entries;
            let copy = state.copies.entry(name.to_owned()).or_default();
            match result {
                Ok(size) => {
                    copy.reaches = copy.reaches.max(size);
                    copy.at = Some(now);
                    copy.error = None;
                }
                Err(error) => copy.error = Some(error),
            }
            copy.lag(entries, now);
        });
    }

    /// Like [`Shared::copied`], with the saved state of an earlier run.
    pub(super) fn copied_before(&self, name: &str, size: u64, at: Timestamp) {
        self.state(|state| {
            let copy = state.copies.entry(name.to_owned()).or_default();
            copy.reaches = size;
            copy.at = Some(at);
        });
    }

    /// The last entry that a copy has.
    pub(super) fn reaches(&self, name: &str) -> u64 {
        self.state(|state| state.copies.get(name).map_or(0, |copy| copy.reaches))
    }

    /// Lag of a copy, for a log signed over `signed` entries.
    pub(super) fn lag(&self, name: &str, signed: u64, now: Timestamp) -> Lag {
        self.state(|state| {
            let copy = state.copies.get_mut(name);
            copy.map_or_else(Lag::default, |copy| copy.lag(signed, now))
        })
    }

    /// Copies that are late or fail.
    pub(super) fn failing_copies(&self, signed: u64, now: Timestamp) -> Vec<FailingCopy> {
        self.state(|state| {
            let failing = |copy: &mut CopyProgress| {
                let alarm_after = copy.alarm_after_ms?;
                let lag = copy.lag(signed, now);
                let is_late = lag.entries > 0 && lag.for_ms >= alarm_after;
                let fails = is_late || copy.error.is_some();
                fails.then(|| FailingCopy {
                    label: copy.label.clone(),
                    is_late,
                    error: copy.error.clone(),
                })
            };
            state.copies.values_mut().filter_map(failing).collect()
        })
    }

    /// Status of all copies, for a log signed over `signed` entries.
    pub(super) fn copies(&self, signed: u64, now: Timestamp) -> Vec<CopyStatus> {
        self.state(|state| {
            let status = |(name, copy): (&String, &mut CopyProgress)| {
                let lag = copy.lag(signed, now);
                let alarm_after = copy.alarm_after_ms?;
                Some(CopyStatus {
                    name: name.clone(),
                    reaches: copy.reaches,
                    at: copy.at,
                    behind: lag.entries,
                    alarm: lag.entries > 0 && lag.for_ms >= alarm_after,
                    error: copy.error.clone(),
                    handed_over: !copy.acknowledges,
                })
            };
            state.copies.iter_mut().filter_map(status).collect()
        })
    }
}
