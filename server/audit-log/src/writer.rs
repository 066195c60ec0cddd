//! The single task that writes to the log. It writes queued entries together, with one fsync, and
//! replies only once they are on disk.
//!
//! The same transaction extends the hash tree. A checkpoint is signed after the replies, at most
//! once a second, so that callers do not wait for signatures. Two exceptions are signed in the same
//! commit: the first entries of a log, and every entry of a command that runs next to the server.

use std::{path::PathBuf, sync::Arc, time::Duration};

use quorate_audit_verify::note::VerifierKey;
use quorate_clock::Clock;
use quorate_database::{Connection, Reserve, SharedDatabase, Transaction};
use tokio::{
    sync::{mpsc, watch},
    time::Instant,
};

use super::{
    keys::KeyFile, sealing::IdentityKeys, shared::Shared, tree::Tree, wal_checkpoint,
    witness::Witness,
};
use crate::{
    error::Trouble,
    tables::{acknowledgements, checkpoints, checkpoints::StoredCheckpoint},
};

/// Maximum number of entries in one transaction.
const MAX_BATCH: usize = 256;
/// Maximum time that an entry stays unsigned while the server runs.
const SIGN_AFTER: Duration = Duration::from_secs(1);
/// Pause after a checkpoint that could not be signed or stored.
const SIGN_RETRY_PAUSE: Duration = Duration::from_secs(5);

mod batch;
mod connection;
mod orders;
mod special;

pub(super) use batch::IntentClock;
pub(super) use connection::{LogFiles, open_first};
pub use orders::Erasure;
pub(super) use orders::{ErasureResult, HoldChange, Order, Reply};

/// When checkpoints are signed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Signing {
    /// At most once a second, after the commit: the server.
    EverySecond,
    /// In the same commit as every entry: commands, which may end at any time.
    AtOnce,
}

/// The only connection that writes to the log.
pub(super) struct Writer {
    pub(super) file: PathBuf,
    pub(super) log_files: LogFiles,
    /// PostgreSQL instead of the file.
    pub(super) database: Option<SharedDatabase>,
    /// Only with PostgreSQL.
    pub(super) witness: Option<Witness>,
    pub(super) reserve: Arc<Reserve>,
    /// `None` after a failure: a full disk can end a transaction without the connection noticing.
    pub(super) connection: Option<Connection>,
    /// `None` before the first entry and after a failure.
    pub(super) tree: Option<Tree>,
    /// Cache of the keys that encrypt identities.
    pub(super) identity_keys: IdentityKeys,
    pub(super) keys: KeyFile,
    pub(super) signing: Signing,
    /// When to sign the unsigned entries, and when the last signature was made.
    pub(super) sign_at: Option<Instant>,
    pub(super) signed_at: Option<Instant>,
    /// Limit on the file's size, for tests.
    pub(super) pages: Option<u32>,
    /// Start times of this run's intents.
    pub(super) intent_clock: IntentClock,
    pub(super) clock: Arc<Clock>,
    pub(super) shared: Arc<Shared>,
    /// Publishes the log's size; closed when the writer ends.
    pub(super) grown: watch::Sender<u64>,
}

impl Writer {
    pub(super) async fn run(mut self, mut orders: mpsc::Receiver<Order>) {
        while let Some(order) = self.next(&mut orders).await {
            let mut left = Some(order);
            while let Some(order) = left.take() {
                left = self.carry_out(order, &mut orders).await;
            }
        }
        if let Some(connection) = self.connection
            && let Err(error) = connection.close().await
        {
            tracing::warn!(%error, "cannot close the audit log");
        }
    }

    /// Waits for the next order, and signs when it is due.
    async fn next(&mut self, orders: &mut mpsc::Receiver<Order>) -> Option<Order> {
        loop {
            if self.sign_at.is_some() && self.shared.latch().is_some() {
                self.sign_at = None;
            }
            let Some(at) = self.sign_at else {
                return orders.recv().await;
            };
            if Instant::now() < at {
                tokio::select! {
                    order = orders.recv() => return order,
                    () = tokio::time::sleep_until(at) => {}
                }
            }
            if let Err(error) = self.sign().await {
                tracing::error!(%error, "cannot sign the audit log");
                self.shared.set_last_result(Some(&error));
                self.sign_at = Some(Instant::now() + SIGN_RETRY_PAUSE);
            }
        }
    }

    /// Executes an order. Returns an order of another kind that it took from the queue.
    async fn carry_out(
        &mut self,
        order: Order,
        orders: &mut mpsc::Receiver<Order>,
    ) -> Option<Order> {
        match order {
            Order::Append {
                draft,
                asked,
                reply,
            } => {
                waited(asked);
                let mut batch = vec![(draft, reply)];
                let mut other = None;
                while batch.len() < MAX_BATCH && other.is_none() {
                    match orders.try_recv() {
                        Ok(Order::Append {
                            draft,
                            asked,
                            reply,
                        }) => {
                            waited(asked);
                            batch.push((draft, reply));
                        }
                        Ok(order) => other = Some(order),
                        Err(_) => break,
                    }
                }
                self.append_all(batch).await;
                self.move_wal_if_long().await;
                return other;
            }
            Order::Probe { reply } => {
                let _gone = reply.send(self.probe().await);
            }
            Order::Follow { reply } => {
                let _gone = reply.send(self.follow().await);
            }
            Order::LimitPages { pages, reply } => {
                self.pages = Some(pages);
                self.connection = None;
                let limited = match self.connected().await {
                    Ok(connection) => {
                        self.put_back(connection, true).await;
                        Ok(())
                    }
                    Err(error) => Err(error),
                };
                let _gone = reply.send(limited);
            }
            Order::Sign { reply } => {
                let _gone = reply.send(self.sign().await);
            }
            Order::Register { key, reply } => {
                let _gone = reply.send(self.register(&key).await);
            }
            Order::Erase {
                target,
                destroyed_in_copies,
                draft,
                reply,
            } => {
                let _gone = reply.send(self.erase(&target, destroyed_in_copies, *draft).await);
            }
            Order::Remove { upto, draft, reply } => {
                let _gone = reply.send(self.declare_removed(upto, *draft).await);
            }
            Order::RemoveBlock { reply } => {
                let _gone = reply.send(self.remove_block().await);
            }
            Order::Hold {
                change,
                draft,
                reply,
            } => {
                let _gone = reply.send(self.hold(&change, *draft).await);
            }
            Order::Acknowledge {
                draft,
                has_lock,
                reply,
            } => {
                let _gone = reply.send(self.acknowledge(&draft, has_lock).await);
            }
            Order::Copied { name, size, reply } => {
                let _gone = reply.send(self.copied(&name, size).await);
            }
        }
        None
    }

    /// Signs if this commit needs a signature, and commits.
    async fn commit(
        &mut self,
        mut transaction: Transaction<'_>,
        mut tree: Tree,
        began: Instant,
    ) -> sqlx::Result<()> {
        let signed = if self.signing == Signing::AtOnce || tree.signed == 0 {
            Some(
                tree.sign(&mut transaction, &self.keys, self.clock.now())
                    .await?,
            )
        } else {
            None
        };
        let committing = Instant::now();
        transaction.commit().await?;
        took("commit", committing);
        self.committed(tree, signed.as_ref(), began);
        Ok(())
    }

    /// Call this once entries up to `size` are on disk.
    fn wrote(&mut self, size: u64) {
        self.remember_wal();
        self.intent_clock.committed();
        self.shared.set_entries(size);
        self.grown.send_replace(size);
    }

    /// Updates the writer's state after a commit.
    fn committed(&mut self, tree: Tree, signed: Option<&StoredCheckpoint>, began: Instant) {
        self.wrote(tree.size());
        self.tree = Some(tree);
        match signed {
            Some(stored) => self.signed(stored),
            None => {
                let due = self.signed_at.map_or(began, |at| at + SIGN_AFTER);
                self.sign_at = self.sign_at.or(Some(due));
            }
        }
    }

    fn signed(&mut self, stored: &StoredCheckpoint) {
        self.signed_at = Some(Instant::now());
        self.sign_at = None;
        self.shared.signed(stored);
        if let Some(witness) = &self.witness {
            witness.remember(stored);
        }
    }

    /// The tree of the file's current content. Reports tampering, which blocks signing.
    async fn tree(&mut self, connection: &mut Connection) -> sqlx::Result<Tree> {
        self.require_trust(connection).await?;
        let tree = self.taken_up(connection).await;
        if let Some(trouble) = tree.as_ref().err().and_then(Trouble::of) {
            self.shared.report_tampering(trouble, None);
            if let Some(witness) = &self.witness {
                witness
                    .report_restore(connection, &self.shared.latch, self.clock.now())
                    .await?;
            }
        }
        tree
    }

    /// Fails while an administrator has to acknowledge tampering first. Another process may have
    /// recorded the acknowledgement, or this one just before a crash.
    async fn require_trust(&mut self, connection: &mut Connection) -> sqlx::Result<()> {
        let Some(latch) = self.shared.latch() else {
            return Ok(());
        };
        let all = acknowledgements::all(&mut *connection).await?;
        let Some(ended) = all
            .iter()
            .find(|acknowledgement| acknowledgement.since == latch.since)
        else {
            return Err(Trouble::Latched(latch.to_string()).into());
        };
        self.tree = None;
        self.identity_keys.forget();
        let newest = checkpoints::newest(connection).await?;
        self.shared.acknowledged(newest, ended.found);
        Ok(())
    }

    async fn taken_up(&mut self, connection: &mut Connection) -> sqlx::Result<Tree> {
        let mut tree = match self.tree.take() {
            Some(tree) => tree,
            None => Tree::load(connection, &self.keys).await?,
        };
        let known = tree.size();
        tree.catch_up(connection).await?;
        if tree.size() != known {
            // Another process has written in the meantime. It may have erased a person and left
            // traces of that in the WAL, because this process was reading.
            self.identity_keys.forget();
            self.shared.mark_wal_dirty();
        }
        self.check_known_checkpoints(connection, &tree).await?;
        Ok(tree)
    }

    /// A log without contradictions can still be an older copy that replaced the real one.
    async fn check_known_checkpoints(
        &self,
        connection: &mut Connection,
        tree: &Tree,
    ) -> sqlx::Result<()> {
        let (have, written) = (tree.size(), self.shared.entries());
        let newest = self.shared.newest.borrow().clone();
        let signed = newest.as_ref().map_or(0, |checkpoint| checkpoint.size);
        if have < written.max(signed) {
            let signed = written.max(signed);
            return Err(Trouble::Truncated { have, signed }.into());
        }
        let Some(newest) = newest else { return Ok(()) };
        let stored = checkpoints::of_size(connection, signed).await?;
        if stored.is_some_and(|stored| stored.covers_same_entries(&newest.note)) {
            Ok(())
        } else {
            Err(Trouble::Changed { size: signed }.into())
        }
    }

    /// Signs a checkpoint over all entries, or returns the newest one if it covers them already.
    async fn sign(&mut self) -> sqlx::Result<Option<StoredCheckpoint>> {
        let began = Instant::now();
        let mut connection = self.connected().await?;
        let signed = self.sign_on(&mut connection).await;
        self.put_back(connection, signed.is_ok()).await;
        let signed = signed?;
        metrics::histogram!("quorate_audit_sign_seconds").record(began.elapsed().as_secs_f64());
        match &signed {
            Some(stored) => self.signed(stored),
            None => self.sign_at = None,
        }
        Ok(signed)
    }

    async fn sign_on(
        &mut self,
        connection: &mut Connection,
    ) -> sqlx::Result<Option<StoredCheckpoint>> {
        let mut transaction = connection.begin().await?;
        let mut tree = self.tree(&mut transaction).await?;
        let stored = match tree.size() {
            0 => None,
            size if size == tree.signed => checkpoints::of_size(&mut *transaction, size).await?,
            _ => {
                tree.store_blocks(&mut transaction).await?;
                Some(
                    tree.sign(&mut transaction, &self.keys, self.clock.now())
                        .await?,
                )
            }
        };
        transaction.commit().await?;
        self.tree = Some(tree);
        Ok(stored)
    }

    /// Moves the WAL here if the separate task falls behind.
    async fn move_wal_if_long(&mut self) {
        if !self.shared.is_long() {
            return;
        }
        let Ok(mut connection) = self.connected().await else {
            return;
        };
        let moved = wal_checkpoint::move_wal(&mut connection).await;
        self.put_back(connection, moved.is_ok()).await;
        match moved {
            Ok(progress) => self.shared.set_wal_pages(progress.written),
            Err(error) => {
                tracing::warn!(%error, "cannot checkpoint the audit log's WAL");
            }
        }
    }

    async fn register(&mut self, key: &VerifierKey) -> sqlx::Result<()> {
        let mut connection = self.connected().await?;
        let id = key.key().to_string();
        let done = checkpoints::insert_key(&mut connection, &id, &key.to_string()).await;
        self.put_back(connection, done.is_ok()).await;
        done
    }

    async fn copied(&mut self, name: &str, size: u64) -> sqlx::Result<()> {
        let mut connection = self.connected().await?;
        let done = checkpoints::copied(&mut connection, name, size, self.clock.now()).await;
        self.put_back(connection, done.is_ok()).await;
        done
    }
}

/// Records how long an entry waited for the writer.
fn waited(asked: Instant) {
    took("wait", asked);
}

fn took(phase: &'static str, since: Instant) {
    metrics::histogram!("quorate_audit_append_seconds", "phase" => phase)
        .record(since.elapsed().as_secs_f64());
}
