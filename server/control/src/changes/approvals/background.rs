//! Background task for waiting changes: expires old ones, retries approved ones that could not
//! start, and restores all of them after a restart.

use std::time::Duration;

use quorate_audit_log::{Draft, MAX_PAGE_SIZE, reading};
use quorate_domain::{
    approval::{self, Stage},
    audit::{Entry, Filter, Outcome},
    job::{Change, ChangeState},
    timestamp::Timestamp,
};
use quorate_schedule::was_clock_wrong;

use super::is_waiting_for_approval;
use crate::{Changes, Result, changes::jobs};

/// How often to check for changes that expired or can start.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Runs until Quorate stops.
pub(crate) async fn run(changes: Changes) {
    while changes.core.wait_unless_stopping(CHECK_INTERVAL).await {
        if changes.core.log.has_unconfirmed_restore().await {
            continue;
        }
        for change in changes.cache.open(|_| true) {
            if is_waiting_for_approval(&change)
                && let Err(error) = changes.check_waiting(&change).await
            {
                tracing::warn!(%error, change = %change.id, "cannot process a change that waits for approval");
            }
        }
    }
}

/// Restores a waiting change after a restart, unless the log records its end.
///
/// # Errors
/// `Store`.
pub(crate) async fn restore(changes: &Changes, mut change: Change) -> Result<()> {
    let ended = changes.ended_by_record(&change).await?;
    if let Some((state, entry)) = ended {
        jobs::steps::end_as_recorded(&mut change, state, &entry);
        changes.save_ended(&change).await;
    } else {
        // It may still have the slot that it took just before the crash.
        changes.change_table.leave_slot(&change).await?;
    }
    changes.cache.put(&change);
    Ok(())
}

/// A change that was requested while the clock was ahead would outlast its deadline.
fn is_late(change: &Change, now: Timestamp) -> bool {
    let until = change.approvals.as_ref().map(|it| it.until);
    until.is_some_and(|until| until <= now || was_clock_wrong(change.created_at, now))
}

impl Changes {
    /// Takes the lock, because somebody may be deciding on the change.
    async fn check_waiting(&self, change: &Change) -> Result<()> {
        if change.approvals.is_none() {
            return Ok(());
        }
        let late = is_late(change, self.core.now());
        if !late && Stage::of(change.state) != Stage::Approved {
            return Ok(());
        }
        let Some(monitor) = self
            .monitor
            .monitor_of(&change.cluster, change.group.as_deref())
        else {
            return self.expire_without_cluster(change, late).await;
        };
        let _deciding = monitor.decision_lock.lock().await;
        let change = self.find(&change.id).await?;
        if !is_waiting_for_approval(&change) {
            return Ok(());
        }
        if is_late(&change, self.core.now()) {
            self.end_expired(&monitor, change).await.map(|_| ())
        } else if Stage::of(change.state) == Stage::Approved {
            self.begin_approved(&monitor, change).await.map(|_| ())
        } else {
            Ok(())
        }
    }

    /// The cluster is no longer configured: the change can only expire.
    async fn expire_without_cluster(&self, change: &Change, late: bool) -> Result<()> {
        if !late {
            return Ok(());
        }
        let mut change = change.clone();
        let text = "Expired: the cluster is no longer configured. Nothing was sent.";
        let mut draft = Draft::console("approval_expired", format!("{}: {text}", change.title));
        draft.change = Some(change.id.clone());
        draft.cluster = Some(change.cluster.clone());
        let entry = self.core.log.append(draft).await?;
        change.state = ChangeState::Expired;
        change.outcome = Some(text.to_owned());
        change.outcome_seq = Some(entry.seq);
        change.waiting_for = None;
        change.ended_at = Some(self.core.now());
        self.cache.put(&change);
        self.save_ended(&change).await;
        Ok(())
    }

    /// The audit entry that ended the change, if its row was not updated.
    async fn ended_by_record(&self, change: &Change) -> Result<Option<(ChangeState, Entry)>> {
        let filter = Filter {
            change: Some(change.id.0.clone()),
            ..Filter::default()
        };
        let mut entries: Vec<Entry> = Vec::new();
        loop {
            let after = entries.last().map_or(0, |entry| entry.seq);
            let page = reading::entries(&self.core.log, &filter, after, MAX_PAGE_SIZE).await?;
            if page.is_empty() {
                break;
            }
            entries.extend(page);
        }
        // An entry that was written too late is followed by a failure and does not count.
        let failed = |entry: &Entry| entry.outcome == Some(Outcome::Failed);
        let revoked = entries.iter().filter(|entry| failed(entry));
        let revoked: Vec<u64> = revoked.filter_map(|entry| entry.intent_seq).collect();
        let ended = entries.into_iter().find_map(|entry| {
            if failed(&entry) || revoked.contains(&entry.seq) {
                return None;
            }
            Some((approval::ended_by(&entry.action)?, entry))
        });
        Ok(ended)
    }
}
