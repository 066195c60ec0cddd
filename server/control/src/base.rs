//! What all services share: errors, the database, the clock, the audit log, and the signal that
//! something changed. Depends on no other folder.

use std::{path::PathBuf, sync::Arc, time::Duration};

use quorate_audit_log::{Draft, Log};
use quorate_clock::Clock;
use quorate_model::{Timestamp, audit::Outcome};
use tokio::sync::watch::Sender;
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use crate::{ControlError, Result};

pub(crate) mod anchor;
pub(crate) mod current;
pub(crate) mod data;
pub(crate) mod data_files;
pub(crate) mod data_version;
pub(crate) mod database;
pub(crate) mod error;
pub(crate) mod issue;
pub(crate) mod list;
pub(crate) mod refusals;
pub(crate) mod schema;
pub(crate) mod secrets;
pub(crate) mod secrets_key;
pub(crate) mod wording;

use anchor::AnchorTable;
use refusals::Refusals;

pub(crate) struct Core {
    pub(crate) clock: Arc<Clock>,
    pub(crate) log: Log,
    /// What the store knows about the log.
    pub(crate) anchor: AnchorTable,
    pub(crate) data_dir: PathBuf,
    pub(crate) refusals: Refusals,
    /// Changes when anything about any cluster or change may have changed.
    pub(crate) tick: Sender<u64>,
    /// Cancelled when Quorate stops.
    pub(crate) stopping: CancellationToken,
    /// Poll loops and housekeeping; they end as soon as Quorate stops.
    pub(crate) loops: TaskTracker,
    pub(crate) files: data_files::DataFiles,
}

impl Core {
    /// The time of the machine. It goes back when the clock is set back.
    pub(crate) fn now(&self) -> Timestamp {
        self.clock.now()
    }

    /// See [`Log::is_active`].
    pub(crate) fn is_active(&self) -> bool {
        self.log.is_active()
    }

    pub(crate) fn tick(&self) {
        self.tick
            .send_modify(|count| *count = count.wrapping_add(1));
    }

    /// Waits; returns false if Quorate stops first.
    pub(crate) async fn wait_unless_stopping(&self, time: Duration) -> bool {
        tokio::select! {
            () = tokio::time::sleep(time) => true,
            () = self.stopping.cancelled() => false,
        }
    }

    /// The pause of a loop whose work grows with the fleet and its issues: `usual`, or longer if the work of this round
    /// `took` so long that the loop would need more than a twentieth of a core.
    pub(crate) fn pause_after(took: Duration, usual: Duration) -> Duration {
        (took * 20).clamp(usual, usual * 10)
    }

    /// Writes the audit entry, then runs `act`. If `act` fails, adds a second entry about the failure.
    /// Runs to its end even if the caller disconnects.
    pub(crate) async fn recorded<T: Send + 'static>(
        self: &Arc<Self>,
        draft: Draft,
        act: impl Future<Output = Result<T>> + Send + 'static,
    ) -> Result<T> {
        let core = Arc::clone(self);
        let both = async move {
            let entry = core.log.append(draft.clone()).await?;
            let done = act.await;
            if let Err(error) = &done {
                core.record_not_done(draft, entry.seq, error).await;
            }
            done
        };
        detached("saving a change to the database", both).await
    }

    /// Adds to entry `seq`, which was written from `draft`, that its action failed.
    pub(crate) async fn record_not_done(&self, mut draft: Draft, seq: u64, error: &ControlError) {
        draft.intent_seq = Some(seq);
        draft.outcome = Some(Outcome::Failed);
        draft.text = format!("Not done: {error}.");
        self.refused(draft).await;
    }
}

/// Runs `work` in a task of its own, so that a caller who disconnects does not leave it half done.
pub(crate) async fn detached<T: Send + 'static>(
    doing: &'static str,
    work: impl Future<Output = Result<T>> + Send + 'static,
) -> Result<T> {
    let done = tokio::spawn(work).await;
    done.unwrap_or(Err(ControlError::Internal { doing }))
}

/// Lists sort by it. `Uuid::now_v7` would stay ahead after the clock has returned from a jump.
pub(crate) fn new_id() -> String {
    let context = uuid::ContextV7::new().with_additional_precision();
    uuid::Uuid::new_v7(uuid::Timestamp::now(context)).to_string()
}

/// The duration in milliseconds, as times and entries count them.
pub(crate) fn milliseconds(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
