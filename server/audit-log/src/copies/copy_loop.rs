//! The copy loop of one destination: delivers what is missing and retries with growing pauses;
//! tries once more at shutdown. An entry may be delivered twice, but is never skipped.

use std::{sync::Arc, time::Duration};

use quorate_model::audit::AuditAction;

use super::{
    AuditSink, COPY_TIMEOUT, Comparison, CopyDelivery, CopyKind, DeliveryContent, Log, MAX_ENTRIES,
};
use crate::{
    Draft, LogError,
    tables::{checkpoints::StoredCheckpoint, entries},
    writer::Order,
};

/// How long the copies of the last checkpoint may take when Quorate stops.
const COPY_WAIT: Duration = Duration::from_secs(3);
/// First pause after a failed copy; it doubles up to the maximum.
const RETRY_FIRST: Duration = Duration::from_secs(1);
const RETRY_MAX: Duration = Duration::from_secs(30);
/// Maximum size of the entries of one delivery.
const MAX_BYTES: usize = 512 * 1024;

/// Copies everything that is newly signed, until shortly after Quorate stops.
pub(super) async fn run(audit: Log, destination: Arc<dyn AuditSink>, comparison: Comparison) {
    let overdue = async {
        audit.tasks.last_copies.cancelled().await;
        tokio::time::sleep(COPY_WAIT).await;
    };
    tokio::select! {
        () = copy(&audit, &*destination, comparison) => {}
        () = overdue => {
            let name = &destination.settings().name;
            tracing::warn!(copy = name, "the newest entries were not copied before shutdown");
        }
    }
}

async fn copy(audit: &Log, destination: &dyn AuditSink, comparison: Comparison) {
    let mut newest = audit.shared.newest.subscribe();
    let mut progress = CopyProgress::start(audit, destination, comparison);
    loop {
        if progress.comparison == Comparison::Never {
            return;
        }
        let stopping = audit.tasks.last_copies.is_cancelled();
        let mut stored = newest.borrow_and_update().clone();
        if audit.shared.latch().is_some() {
            // While tampering is suspected, no destination receives anything.
            let comparison = progress.comparison.clone();
            (progress, stored) = (CopyProgress::start(audit, destination, comparison), None);
        }
        // After an acknowledgement, the log may continue at an earlier entry.
        let reaches = audit.shared.reaches(&destination.settings().name);
        progress.upto = progress.upto.min(reaches);
        let lacks = stored.filter(|stored| stored.size > progress.upto);
        if let Some(stored) = lacks {
            progress.deliver(audit, destination, &stored).await;
            // Continue a long stream immediately; whatever does not fit in the time limit follows
            // after the next start.
            if progress.pause.is_none() && progress.upto < stored.size {
                continue;
            }
        }
        if stopping {
            return;
        }
        let pause = progress.pause;
        tokio::select! {
            () = audit.tasks.last_copies.cancelled() => {}
            changed = newest.changed(), if pause.is_none() => if changed.is_err() { return },
            () = tokio::time::sleep(pause.unwrap_or(RETRY_MAX)), if pause.is_some() => {}
        }
    }
}

/// Progress of one destination.
struct CopyProgress {
    comparison: Comparison,
    upto: u64,
    failing: bool,
    /// Pause before the next try; set after a failure.
    pause: Option<Duration>,
}

impl CopyProgress {
    /// A stream continues after its last entry. A checkpoint is sent again, because that costs
    /// nothing.
    fn start(audit: &Log, destination: &dyn AuditSink, comparison: Comparison) -> Self {
        let upto = match destination.settings().kind {
            CopyKind::Checkpoints => 0,
            CopyKind::Entries => audit.shared.reaches(&destination.settings().name),
        };
        Self {
            comparison,
            upto,
            failing: false,
            pause: None,
        }
    }

    async fn deliver(
        &mut self,
        audit: &Log,
        destination: &dyn AuditSink,
        stored: &StoredCheckpoint,
    ) {
        let name = &destination.settings().name;
        if self.comparison != Comparison::Agrees {
            self.comparison = audit.compare(destination).await.unwrap_or_else(unreadable);
        }
        let delivery = next_delivery(audit, destination.settings().kind, self.upto, stored).await;
        let result = match (&self.comparison, delivery) {
            (Comparison::Never, _) => return,
            (Comparison::Unknown(why), _) => Err(why.clone()),
            (_, Ok(delivery)) => {
                let stored_copy =
                    tokio::time::timeout(COPY_TIMEOUT, destination.store(&delivery)).await;
                let stored_copy =
                    stored_copy.unwrap_or_else(|_| Err("no response in time".to_owned()));
                stored_copy.map(|()| delivery.size)
            }
            (_, Err(error)) => Err(format!("the log cannot be read: {error}")),
        };
        audit.shared.copied(name, result.clone(), audit.now());
        self.record_transition(
            audit,
            name,
            destination.settings().kind,
            result.as_ref().err(),
        )
        .await;
        match result {
            Ok(size) => {
                if self.comparison == (Comparison::Unchecked { has_lost: true }) {
                    record_loss(audit, name).await;
                }
                (self.comparison, self.upto, self.pause) = (Comparison::Agrees, size, None);
                save_progress(audit, name, size).await;
            }
            Err(_) => {
                metrics::counter!(
                    "quorate_audit_copy_failures_total", "copy" => destination.settings().label.clone()
                )
                .increment(1);
                let pause = self.pause.map_or(RETRY_FIRST, |pause| pause * 2);
                self.pause = Some(pause.min(RETRY_MAX));
            }
        }
    }

    /// Records when a copy starts to fail, and when it works again.
    async fn record_transition(
        &mut self,
        audit: &Log,
        name: &str,
        kind: CopyKind,
        error: Option<&String>,
    ) {
        let of = match kind {
            CopyKind::Checkpoints => "checkpoints",
            CopyKind::Entries => "entries",
        };
        let draft = match (error, self.failing) {
            (Some(error), false) => {
                let text = format!("Copying {of} to {name} fails: {error}.");
                Draft::console(AuditAction::AuditCopyFailed, text)
            }
            (None, true) => {
                let text = format!("Copying {of} to {name} works again.");
                Draft::console(AuditAction::AuditCopyRestored, text)
            }
            _ => return,
        };
        self.failing = error.is_some();
        audit.append_or_warn(draft).await;
    }
}

/// Not an alarm, because log rotation and lifecycle rules empty copies too.
async fn record_loss(audit: &Log, name: &str) {
    let text = format!(
        "The copy to {name} has lost what it received earlier, so Quorate could not check whether the data directory was restored."
    );
    tracing::warn!("{text}");
    let draft = Draft::console(AuditAction::AuditCopyFailed, text);
    audit.append_or_warn(draft).await;
}

fn unreadable(error: LogError) -> Comparison {
    Comparison::Unknown(format!("the log cannot be read: {error}"))
}

/// The next delivery for a destination that has everything up to `upto`.
async fn next_delivery(
    audit: &Log,
    kind: CopyKind,
    upto: u64,
    stored: &StoredCheckpoint,
) -> sqlx::Result<CopyDelivery> {
    let log = stored.note.lines().next().unwrap_or_default().to_owned();
    if kind == CopyKind::Checkpoints {
        let (note, time) = (stored.note.clone(), stored.time);
        return Ok(CopyDelivery {
            log,
            size: stored.size,
            content: DeliveryContent::Checkpoint { note, time },
        });
    }
    let mut run = entries::run(&audit.read, upto, stored.size, MAX_ENTRIES).await?;
    let mut bytes = 0;
    let mut fits = |(_, entry): &(u64, Vec<u8>)| {
        bytes += entry.len();
        bytes <= MAX_BYTES
    };
    let some = run.iter().take_while(|entry| fits(entry)).count();
    run.truncate(some.max(1));
    let last = run.last().map(|(seq, _)| *seq);
    Ok(CopyDelivery {
        log,
        size: last.ok_or(sqlx::Error::RowNotFound)?,
        content: DeliveryContent::Entries(run),
    })
}

/// Saves the copy's progress in the log's own file.
async fn save_progress(audit: &Log, name: &str, size: u64) {
    let name = name.to_owned();
    let copied = audit.order(|reply| Order::Copied { name, size, reply });
    if let Err(LogError::Unavailable { source: error }) = copied.await {
        tracing::warn!(%error, "cannot save the progress of an audit log copy");
    }
}
