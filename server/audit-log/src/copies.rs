//! External copies of the audit log. They reveal if an attacker who has both the disk and the key
//! deletes the newest entries.
//!
//! A destination receives either signed checkpoints or all entries. Each destination has its own
//! position in the log and its own timeout, so a slow one delays neither the log nor the others.

use std::{sync::Arc, time::Duration};

use futures::future::BoxFuture;
use quorate_model::{Timestamp, audit::AuditAction};

use super::Log;
use crate::{Draft, LogError};

mod comparison;
mod copy_loop;
mod file;

use comparison::Comparison;
pub use comparison::NewestCopy;
pub(crate) use comparison::entry_of_evidence;
pub use file::FileSink;

/// Timeout of one delivery.
const COPY_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum number of entries in one delivery.
const MAX_ENTRIES: u32 = 500;
/// Default lag time after which Quorate raises an alarm for a copy.
pub(super) const ALARM_AFTER: Duration = Duration::from_secs(60);

/// What a destination receives.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum CopyKind {
    /// The newest signed checkpoint, whenever there is a new one.
    #[default]
    Checkpoints,
    /// Every signed entry in order, starting with the first.
    Entries,
}

/// The settings of a destination.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SinkSettings {
    /// Its display name; must be unique.
    pub name: String,
    /// Its label in metrics; must not contain confidential data.
    pub label: String,
    pub kind: CopyKind,
    /// Maximum lag time before an alarm.
    pub alarm_after: Duration,
    /// Whether the destination confirms what it stored. Syslog does not.
    pub acknowledges: bool,
}

impl SinkSettings {
    /// Settings for acknowledged checkpoints, with an alarm after one minute and `name` as label.
    #[must_use]
    pub fn new(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            label: name.to_owned(),
            kind: CopyKind::Checkpoints,
            alarm_after: ALARM_AFTER,
            acknowledges: true,
        }
    }
}

/// One delivery to a destination. The same delivery may arrive twice; `size` and the entry numbers
/// identify it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CopyDelivery {
    /// The log's name.
    pub log: String,
    /// Number of entries the checkpoint covers, or the number of the last entry.
    pub size: u64,
    pub content: DeliveryContent,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DeliveryContent {
    /// The signed note, verbatim, and when it was signed.
    Checkpoint { note: String, time: Timestamp },
    /// Entry numbers and exact bytes, none empty, in order and without gaps.
    Entries(Vec<(u64, Vec<u8>)>),
}

impl CopyDelivery {
    /// Number of the first entry; for a checkpoint, its size.
    #[must_use]
    pub fn first(&self) -> u64 {
        match &self.content {
            DeliveryContent::Checkpoint { .. } => self.size,
            DeliveryContent::Entries(entries) => entries.first().map_or(self.size, |(seq, _)| *seq),
        }
    }

    /// The content as one text: the note, or the exact entries, one per line.
    #[must_use]
    pub fn body(&self) -> Vec<u8> {
        match &self.content {
            DeliveryContent::Checkpoint { note, .. } => note.clone().into_bytes(),
            DeliveryContent::Entries(entries) => entries
                .iter()
                .flat_map(|(_, bytes)| bytes.iter().copied().chain([b'\n']))
                .collect(),
        }
    }
}

/// A destination for external copies.
pub trait AuditSink: Send + Sync {
    fn settings(&self) -> &SinkSettings;

    /// Stores the delivery. Returns `Ok` only once it is stored, or sent if the destination does
    /// not acknowledge. The error is a readable reason without secrets.
    fn store<'a>(&'a self, delivery: &'a CopyDelivery) -> BoxFuture<'a, Result<(), String>>;

    /// What the destination received last. `log` is the log's name (empty before the first
    /// signature). Deliveries that start before entry `from` need not be searched.
    fn newest<'a>(
        &'a self,
        _log: &'a str,
        _from: u64,
    ) -> BoxFuture<'a, Result<NewestCopy, String>> {
        Box::pin(async { Ok(NewestCopy::WriteOnly) })
    }
}

/// Starts copying the log to these destinations, each independently.
///
/// If a destination has more entries than the log, or different ones, the log was tampered with.
/// Then nothing is signed or copied until an administrator acknowledges that. A destination with
/// checkpoints of another log receives nothing, and its status shows the reason.
///
/// # Errors
/// `Read`. A failed copy is not an error: the status shows it.
pub async fn start(audit: &Log, destinations: Vec<Arc<dyn AuditSink>>) -> Result<(), LogError> {
    audit.shared.set_copies(&destinations);
    // In parallel: startup waits only for the slowest destination or its timeout.
    let compared = destinations
        .iter()
        .map(|destination| audit.compare(&**destination));
    let compared = futures::future::join_all(compared).await;
    for (destination, comparison) in destinations.into_iter().zip(compared) {
        let comparison = comparison?;
        let settings = destination.settings().clone();
        let name = destination.settings().name.clone();
        let lag_watch = watch_lag(audit.clone(), name, settings);
        audit.tasks.loops.spawn(lag_watch);
        if comparison != Comparison::Never {
            let copying = copy_loop::run(audit.clone(), destination, comparison);
            audit.tasks.copies.spawn(copying);
        }
    }
    Ok(())
}

/// Bounds of the check interval, which is a fraction of the maximum lag time.
const CHECK_INTERVAL_MIN: Duration = Duration::from_millis(200);
const CHECK_INTERVAL_MAX: Duration = Duration::from_secs(5);

/// Runs until Quorate stops.
/// Raises an alarm if a copy lags for too long, and records when the lag starts and ends. It runs
/// separately from the copy loop, which may hang.
async fn watch_lag(audit: Log, name: String, settings: SinkSettings) {
    let every = (settings.alarm_after / 4).clamp(CHECK_INTERVAL_MIN, CHECK_INTERVAL_MAX);
    let mut alarm = false;
    loop {
        tokio::select! {
            () = audit.tasks.stopping.cancelled() => return,
            () = tokio::time::sleep(every) => {}
        }
        let signed = audit
            .shared
            .newest
            .borrow()
            .as_ref()
            .map(|checkpoint| checkpoint.size);
        let lag = audit.shared.lag(&name, signed.unwrap_or(0), audit.now());
        let is_late = lag.for_ms >= millis(settings.alarm_after) && lag.entries > 0;
        update_metrics(&settings, lag.entries, lag.for_ms, is_late);
        if is_late != alarm {
            alarm = is_late;
            audit
                .append_or_warn(lag_draft(&name, alarm, lag.for_ms))
                .await;
        }
    }
}

fn lag_draft(name: &str, alarm: bool, for_ms: u64) -> Draft {
    if alarm {
        let text = format!(
            "The copy to {name} has been out of date for {} s. Until it has caught up, Quorate cannot detect if the newest entries are deleted.",
            for_ms / 1_000
        );
        return Draft::console(AuditAction::AuditCopyBehind, text);
    }
    let text = format!("The copy to {name} is up to date again.");
    Draft::console(AuditAction::AuditCopyCaughtUp, text)
}

fn update_metrics(settings: &SinkSettings, entries: u64, for_ms: u64, alarm: bool) {
    let gauge = |name: &'static str, value: f64| {
        metrics::gauge!(name, "copy" => settings.label.clone()).set(value);
    };
    let seconds = Duration::from_millis(for_ms).as_secs_f64();
    let entries = f64::from(u32::try_from(entries).unwrap_or(u32::MAX));
    gauge("quorate_audit_copy_lag_entries", entries);
    gauge("quorate_audit_copy_lag_seconds", seconds);
    gauge("quorate_audit_copy_alarm", f64::from(u8::from(alarm)));
}

fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
