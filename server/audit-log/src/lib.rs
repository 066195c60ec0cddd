//! The audit log: append-only, gapless, intent and outcome as separate records.
//!
//! The log stores and returns the exact bytes of each entry. A single task writes; it commits
//! queued entries together and replies only once they are on disk. At short intervals it signs a
//! hash tree over the entries. Only this module can create an [`Intent`], and the cluster client
//! requires one: nothing is sent before its intent is durable.

use std::{
    path::{Path, PathBuf},
    sync::{Arc, OnceLock},
    time::Duration,
};

use quorate_database::{Pool, Reserve, SharedDatabase, StateFiles};
use quorate_model::{Timestamp, audit::Entry};
use tokio::{
    sync::{mpsc, oneshot, watch},
    time::Instant,
};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use crate::wal_checkpoint::file_identity;

mod beginning;
mod check;
pub mod copies;
mod deletion;
mod documents;
mod draft;
pub mod erasure;
mod error;
pub mod escape;
pub mod export;
pub mod holds;
mod intents;
mod keys;
mod latch;
mod late;
mod opening;
pub mod proofs;
pub mod reading;
pub mod reports;
pub mod retention;
mod sealing;
mod shared;
pub mod signing_keys;
mod status;
mod tables;
#[cfg(test)]
mod test_log;
mod tree;
mod verification;
mod wal_checkpoint;
mod witness;
mod writer;

pub use beginning::{PreviousRun, Signatures};
use deletion::ClockCheck;
pub use deletion::{ClockDoubt, DeletionPermit};
pub use draft::{ActionName, Draft, console, nobody};
pub use error::{LogError, describe};
pub use intents::Intent;
pub use keys::KEY_FILE;
use keys::KeyFile;
pub use latch::{FILE as LATCH_FILE, mark_restored, pending_acknowledgement};
pub use opening::check_audit_files;
use opening::{open_file, open_in_postgres};
use quorate_clock::Clock;
use sealing::IdentityKeys;
use shared::Shared;
pub use status::LogIssue;
pub use tables::SCHEMA;
use tables::{
    acknowledgements,
    checkpoints::{self, StoredCheckpoint},
};
pub use verification::{people, verify_connected_log, verify_log};
use witness::Witness;
pub use witness::{check_signing_key, follow_as_standby};
pub use writer::Signing;
use writer::{IntentClock, LogFiles, Order, Reply, Writer};

/// The log in the data directory, with SQLite.
pub const AUDIT_FILE: &str = "quorate-audit.db";
/// Prefix of folders with the files of logs that were tampered with.
pub const EVIDENCE_PREFIX: &str = "audit-aside-";
/// The files in the data directory that are rows with PostgreSQL.
pub const STATE_FILES: [&str; 2] = [deletion::FILE, reports::state::FILE];
/// Entries that can wait to be written; when the queue is full, callers wait.
const QUEUE: usize = 256;
/// How long a use case waits for its entry, so that a hanging disk does not hang Quorate.
const APPEND_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum number of entries on one page.
pub const MAX_PAGE_SIZE: u32 = 1_000;

/// Background tasks: copies, reports and retention.
#[derive(Clone, Default)]
struct Tasks {
    /// Cancelled when Quorate starts to stop.
    stopping: CancellationToken,
    loops: TaskTracker,
    copies: TaskTracker,
    /// Cancelled once the last entry is signed: copies end after it.
    last_copies: CancellationToken,
}

/// Handle to the log. Cheap to clone.
#[derive(Clone)]
pub struct Log {
    orders: mpsc::Sender<Order>,
    read: Pool,
    /// `None` with SQLite.
    database: Option<SharedDatabase>,
    files: StateFiles,
    keys: KeyFile,
    shared: Arc<Shared>,
    clock_check: Arc<ClockCheck>,
    /// Size of the checkpoint in `quorate.db`, if the log contradicted it at the start.
    lost_checkpoint: Arc<OnceLock<u64>>,
    /// Status of scheduled reports.
    reports: reports::ReportStatuses,
    /// Status of deliveries to recipients.
    deliveries: reports::DeliveryStatuses,
    data_dir: PathBuf,
    reserve: Arc<Reserve>,
    tasks: Tasks,
}

impl Log {
    /// Opens the log in `directory` or in `database` (creates and migrates it if needed) and starts its writer.
    /// Background tasks end when `stopping` is cancelled.
    ///
    /// # Errors
    /// `Unavailable`.
    pub async fn open(
        directory: &Path,
        database: Option<SharedDatabase>,
        clock: Arc<Clock>,
        reserve: Arc<Reserve>,
        stopping: CancellationToken,
        signing: Signing,
    ) -> Result<Self, LogError> {
        let file = directory.join(AUDIT_FILE);
        let opening = LogError::unavailable;
        let shared = Arc::new(Shared::of(directory, Arc::clone(&clock)));
        let keys = KeyFile::of(directory);
        let opened = match &database {
            Some(database) => open_in_postgres(directory, database, &shared).await,
            None => open_file(&file, &keys, signing, &shared).await,
        };
        let (write, read) = opened.map_err(opening)?;
        let (orders, waiting) = mpsc::channel(QUEUE);
        // An interrupted run may have left destroyed keys in the write-ahead log.
        shared.mark_wal_dirty();
        if let Some(newest) = checkpoints::newest(&read).await.map_err(opening)? {
            shared.signed(&newest);
        }
        for (name, size, at) in checkpoints::copies(&read).await.map_err(opening)? {
            shared.copied_before(&name, size, at);
        }
        let files = StateFiles::new(directory, database.clone());
        let clock_check = ClockCheck::open(files.clone(), Arc::clone(&clock), &read).await;
        let clock_check = Arc::new(clock_check.map_err(opening)?);
        shared.set_file(file_identity(&file));
        let (grown, growing) = watch::channel(0);
        if signing == Signing::EverySecond && database.is_none() {
            let move_wal = wal_checkpoint::run(file.clone(), growing, Arc::clone(&shared));
            tokio::spawn(move_wal);
        }
        let writer = Writer {
            file,
            log_files: LogFiles::default(),
            reserve: Arc::clone(&reserve),
            database: database.clone(),
            witness: database.is_some().then(|| Witness::of(directory)),
            connection: write,
            tree: None,
            identity_keys: IdentityKeys::default(),
            keys: keys.clone(),
            signing,
            sign_at: None,
            signed_at: None,
            pages: None,
            intent_clock: IntentClock::default(),
            clock,
            shared: Arc::clone(&shared),
            grown,
        };
        tokio::spawn(writer.run(waiting));
        let log = Self {
            orders,
            read,
            database,
            files,
            keys,
            shared,
            clock_check,
            lost_checkpoint: Arc::default(),
            reports: reports::ReportStatuses::default(),
            deliveries: reports::DeliveryStatuses::default(),
            data_dir: directory.to_owned(),
            reserve,
            tasks: Tasks {
                stopping,
                ..Tasks::default()
            },
        };
        log.share_latch().await.map_err(opening)?;
        Ok(log)
    }

    /// False in a server that may have lost its lock in PostgreSQL to another instance.
    #[must_use]
    pub fn is_active(&self) -> bool {
        self.database.as_ref().is_none_or(SharedDatabase::is_active)
    }

    fn now(&self) -> Timestamp {
        self.shared.now()
    }

    /// Copies the last signed entries, then waits for all background tasks.
    pub async fn end_tasks(&self) {
        self.tasks.last_copies.cancel();
        self.tasks.copies.close();
        // Each copy has its own timeout.
        self.tasks.copies.wait().await;
        self.tasks.loops.close();
        self.tasks.loops.wait().await;
    }

    /// Moves everything into the log's file at the end of a run, so that a copy of that file alone
    /// is complete.
    ///
    /// # Errors
    /// `Unavailable`.
    pub async fn move_into_file(&self) -> Result<(), LogError> {
        if self.database.is_some() {
            return Ok(());
        }
        let moved = wal_checkpoint::finish(&self.data_dir).await;
        moved.map_err(LogError::unavailable)
    }

    /// Appends an entry. It is durable when this returns; on failure the caller must not go on.
    ///
    /// # Errors
    /// `Unavailable`.
    pub async fn append(&self, draft: Draft) -> Result<Entry, LogError> {
        let append = |reply| Order::Append {
            draft: Box::new(draft.escaped()),
            asked: Instant::now(),
            reply,
        };
        let written = self.order(append).await;
        if let Err(LogError::Unavailable { source }) = &written {
            metrics::counter!("quorate_audit_errors_total").increment(1);
            tracing::error!(error = %source, "cannot write to the audit log");
        }
        written
    }

    /// Appends an entry about a background task if possible; a failure is only logged.
    async fn append_or_warn(&self, draft: Draft) {
        let action = draft.action.clone();
        if let Err(error) = self.append(draft).await {
            tracing::error!(%error, action = action.as_str(), "cannot record the status of a background task");
        }
    }

    /// Signs the log now and returns the checkpoint as a note; `None` for an empty log.
    ///
    /// # Errors
    /// `Unavailable`.
    pub async fn sign(&self) -> Result<Option<String>, LogError> {
        Ok(self.checkpoint().await?.map(|stored| stored.note))
    }

    /// Signs a checkpoint over all entries; `None` for an empty log.
    async fn checkpoint(&self) -> Result<Option<StoredCheckpoint>, LogError> {
        self.order(|reply| Order::Sign { reply }).await
    }

    /// Checks that an entry can be written.
    ///
    /// # Errors
    /// `Unavailable`.
    pub async fn probe(&self) -> Result<(), LogError> {
        self.order(|reply| Order::Probe { reply }).await
    }

    /// Notices entries that commands have written, and a file that was deleted or replaced. Without
    /// this, the server notices them only when it writes.
    ///
    /// # Errors
    /// `Unavailable`, which is also an issue.
    pub async fn follow(&self) -> Result<(), LogError> {
        self.order(|reply| Order::Follow { reply }).await?;
        self.clock_check.follow().await;
        self.share_latch().await.map_err(LogError::unavailable)
    }

    /// Test hook: limits the log's file to `pages` pages of 4 KiB, to simulate a full disk until
    /// the process ends.
    ///
    /// # Errors
    /// `Unavailable`.
    #[doc(hidden)]
    pub async fn limit_pages(&self, pages: u32) -> Result<(), LogError> {
        self.order(|reply| Order::LimitPages { pages, reply }).await
    }

    /// The suspected tampering that an administrator has to acknowledge, as a sentence.
    #[must_use]
    pub fn suspicion(&self) -> Option<String> {
        self.shared.latch().map(|latch| format!("{latch}."))
    }

    /// Whether `quorate.db` is from an earlier time, and nobody has acknowledged that yet.
    pub async fn has_unconfirmed_restore(&self) -> bool {
        let Some(latch) = self.shared.latch().filter(|latch| latch.is_restore) else {
            return false;
        };
        let all = acknowledgements::all(&self.read).await.unwrap_or_default();
        if !all
            .iter()
            .any(|acknowledgement| acknowledgement.since == latch.since)
        {
            return true;
        }
        // A command has acknowledged it. The writer releases the latch when it next uses the log.
        let _shown_in_status = self.probe().await;
        false
    }

    /// Whether suspected tampering was acknowledged after entry `seq`.
    ///
    /// # Errors
    /// `Read`.
    pub async fn has_acknowledgement_after(&self, seq: u64) -> Result<bool, LogError> {
        let all = acknowledgements::all(&self.read).await?;
        Ok(all
            .iter()
            .any(|acknowledgement| acknowledgement.entry > seq))
    }

    /// Acknowledges [`Log::suspicion`]. `draft` is the first entry that is signed
    /// again. `None` if there is nothing to acknowledge. `has_lock`: no other process serves this log,
    /// so a new one may replace it.
    ///
    /// # Errors
    /// `Unavailable`.
    pub async fn acknowledge(
        &self,
        draft: Draft,
        has_lock: bool,
    ) -> Result<Option<Entry>, LogError> {
        let draft = Box::new(draft);
        self.order(|reply| Order::Acknowledge {
            draft,
            has_lock,
            reply,
        })
        .await
    }

    /// Sets the version of the role mapping (the start of its digest) that entries record.
    pub fn set_role_mapping(&self, version: String) {
        self.shared.set_mapping(version);
    }

    /// Sends an order to the writer and waits for its reply.
    ///
    /// # Errors
    /// `Unavailable`.
    async fn order<T>(&self, order: impl FnOnce(Reply<T>) -> Order) -> Result<T, LogError> {
        let (reply, answer) = oneshot::channel();
        let order = order(reply);
        let replied = async {
            let sent = self.orders.send(order).await;
            sent.map_err(|_| sqlx::Error::WorkerCrashed)?;
            answer.await.map_err(|_| sqlx::Error::WorkerCrashed)?
        };
        let replied = tokio::time::timeout(APPEND_TIMEOUT, replied).await;
        let replied = replied.unwrap_or_else(|_late| {
            let error = sqlx::Error::PoolTimedOut;
            self.shared.set_last_result(Some(&error));
            Err(error)
        });
        replied.map_err(LogError::unavailable)
    }
}
