//! The writer's other orders, each in one transaction with its audit entry: destroying identity
//! keys, removing entries, adding and releasing holds, acknowledging suspected tampering.

use std::time::Duration;

use quorate_audit_verify::{
    checkpoint::Signed,
    tree::{BLOCK, Frontier, leaf},
};
use quorate_database::Connection;
use quorate_model::audit::Entry;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::{Erasure, ErasureResult, HoldChange, Writer};
use crate::{
    Draft,
    check::changed_block,
    copies::entry_of_evidence,
    error::Trouble,
    latch::Latch,
    tables::{
        acknowledgements,
        acknowledgements::{Acknowledgement, EVIDENCE, evidence_digest},
        checkpoints, entries, people,
        people::ErasureTarget,
        removals,
    },
    tree::Tree,
    wal_checkpoint,
};

/// How often the writer tries to truncate the WAL while other entries wait, and the pause in between.
const TRUNCATE_TRIES: u32 = 10;
const TRUNCATE_PAUSE: Duration = Duration::from_millis(100);

impl Writer {
    pub(super) async fn erase(
        &mut self,
        target: &ErasureTarget,
        destroyed_in_copies: Vec<String>,
        draft: Draft,
    ) -> sqlx::Result<ErasureResult> {
        let mut connection = self.connected().await?;
        let mut erased = self
            .erase_on(&mut connection, target, destroyed_in_copies, draft)
            .await;
        // The WAL still contains the keys until it is moved and truncated.
        if let Ok(ErasureResult::Done(erasure)) = &mut erased {
            erasure.settled = self.truncate_wal(&mut connection).await;
        }
        self.put_back(connection, erased.is_ok()).await;
        self.identity_keys.forget();
        erased
    }

    /// Tries to truncate the WAL for a limited time. If that fails, the server's separate task continues.
    async fn truncate_wal(&mut self, connection: &mut Connection) -> bool {
        if self.database.is_some() {
            return false;
        }
        self.shared.mark_wal_dirty();
        for _ in 0..TRUNCATE_TRIES {
            match wal_checkpoint::truncate_wal(connection).await {
                Ok(true) => {
                    self.shared.clear_wal_dirty();
                    return true;
                }
                Ok(false) => tokio::time::sleep(TRUNCATE_PAUSE).await,
                Err(error) => {
                    tracing::warn!(%error, "cannot truncate the audit log's WAL");
                    break;
                }
            }
        }
        tracing::warn!(
            "the audit log's WAL still contains destroyed keys; retrying in the background"
        );
        false
    }

    async fn erase_on(
        &mut self,
        connection: &mut Connection,
        target: &ErasureTarget,
        mut destroyed: Vec<String>,
        mut draft: Draft,
    ) -> sqlx::Result<ErasureResult> {
        let began = Instant::now();
        let mut transaction = connection.begin().await?;
        let mut tree = self.tree(&mut transaction).await?;
        let ids = people::ids(&people::find(&mut *transaction, target).await?);
        let set_aside = people::ids(&people::find_set_aside(&mut transaction, target).await?);
        destroyed.extend_from_slice(&ids);
        destroyed.extend_from_slice(&set_aside);
        destroyed.sort_unstable();
        destroyed.dedup();
        if destroyed.is_empty() {
            self.tree = Some(tree);
            return Ok(ErasureResult::Nobody);
        }
        // A hold that was added since the check takes precedence.
        if people::held_under(&mut transaction, &ids).await?.is_some() {
            self.tree = Some(tree);
            return Ok(ErasureResult::OnHold);
        }
        people::forget(&mut transaction, &ids).await?;
        people::forget_set_aside(&mut transaction, &set_aside).await?;
        self.identity_keys.forget();
        draft.sent = json!({ "keys": &destroyed });
        let drafts = [&draft.escaped()];
        self.write(&mut transaction, Some(&mut tree), &drafts)
            .await?;
        self.commit(transaction, tree, began).await?;
        Ok(ErasureResult::Done(Erasure {
            keys: destroyed.len(),
            settled: false,
            is_in_postgres: self.database.is_some(),
            remaining_copies: Vec::new(),
        }))
    }

    /// Records the removal first; the entries are deleted block by block afterwards.
    pub(super) async fn declare_removed(&mut self, upto: u64, draft: Draft) -> sqlx::Result<Entry> {
        let mut connection = self.connected().await?;
        let declared = self.declare_removed_on(&mut connection, upto, draft).await;
        self.put_back(connection, declared.is_ok()).await;
        declared
    }

    async fn declare_removed_on(
        &mut self,
        connection: &mut Connection,
        upto: u64,
        mut draft: Draft,
    ) -> sqlx::Result<Entry> {
        let began = Instant::now();
        let mut transaction = connection.begin().await?;
        let mut tree = self.tree(&mut transaction).await?;
        let before = removals::upto(&mut *transaction).await?;
        let blocks = checkpoints::blocks(&mut *transaction, upto / BLOCK).await?;
        let complete = u64::try_from(blocks.len()).is_ok_and(|count| count == upto / BLOCK);
        // A hold may have been added since the check.
        let held = removals::held(&mut transaction, before, upto).await?;
        let complete = complete && held.is_none();
        let sound = upto.is_multiple_of(BLOCK) && upto > before && upto <= tree.signed && complete;
        if !sound {
            self.tree = Some(tree);
            return Err(sqlx::Error::Protocol(
                "only complete signed blocks without a hold can be deleted".to_owned(),
            ));
        }
        let mut frontier = Frontier::default();
        for block in &blocks {
            let changed = |_| Trouble::Changed { size: upto };
            frontier
                .append_subtree(quorate_audit_verify::tree::BLOCK_LEVEL, *block)
                .map_err(changed)?;
        }
        if let Some(sent) = draft.sent.as_object_mut() {
            sent.insert("from".to_owned(), json!(before + 1));
            sent.insert("upto".to_owned(), json!(upto));
            sent.insert("count".to_owned(), json!(upto - before));
            sent.insert("root".to_owned(), json!(frontier.root().to_string()));
        }
        let drafts = [&draft.escaped()];
        let mut written = self
            .write(&mut transaction, Some(&mut tree), &drafts)
            .await?;
        let entry = written.pop().ok_or(sqlx::Error::RowNotFound)?;
        removals::declare(&mut transaction, upto, entry.seq).await?;
        self.commit(transaction, tree, began).await?;
        Ok(entry)
    }

    /// Deletes only entries that still match their hashes: changed ones are evidence and stay.
    pub(super) async fn remove_block(&mut self) -> sqlx::Result<bool> {
        let mut connection = self.connected().await?;
        let removed = self.remove_block_on(&mut connection).await;
        self.put_back(connection, removed.is_ok()).await;
        removed
    }

    async fn remove_block_on(&mut self, connection: &mut Connection) -> sqlx::Result<bool> {
        let mut transaction = connection.begin().await?;
        self.require_trust(&mut transaction).await?;
        let block = removals::blocks(&mut *transaction).await?;
        let (start, end) = (block * BLOCK, (block + 1) * BLOCK);
        if end > removals::upto(&mut *transaction).await? {
            return Ok(false);
        }
        // A hold added after the declaration takes precedence: the block stays until it is
        // released.
        if removals::held(&mut transaction, start, end)
            .await?
            .is_some()
        {
            return Ok(false);
        }
        let run = entries::run(&mut *transaction, start, end, u32::MAX).await?;
        let leaves: Vec<_> = run.iter().map(|(_, bytes)| leaf(bytes)).collect();
        let mut frontier = Frontier::default();
        for leaf in &leaves {
            frontier.append(*leaf);
        }
        let blocks = checkpoints::blocks(&mut *transaction, block + 1).await?;
        if frontier.size() != BLOCK || blocks.last() != Some(&frontier.root()) {
            let evidence = changed_block(end);
            let all = acknowledgements::all(&mut *transaction).await?;
            if all
                .iter()
                .any(|acknowledgement| acknowledgement.covers(&evidence))
            {
                return Ok(false);
            }
            let trouble = Trouble::Changed { size: end };
            self.shared.report_tampering(&trouble, Some(evidence));
            return Err(trouble.into());
        }
        removals::remove(&mut transaction, block, &leaves).await?;
        transaction.commit().await?;
        Ok(true)
    }

    pub(super) async fn hold(&mut self, change: &HoldChange, draft: Draft) -> sqlx::Result<Entry> {
        let mut connection = self.connected().await?;
        let held = self.hold_on(&mut connection, change, draft).await;
        self.put_back(connection, held.is_ok()).await;
        held
    }

    async fn hold_on(
        &mut self,
        connection: &mut Connection,
        change: &HoldChange,
        draft: Draft,
    ) -> sqlx::Result<Entry> {
        let began = Instant::now();
        let mut transaction = connection.begin().await?;
        let mut tree = self.tree(&mut transaction).await?;
        match change {
            HoldChange::Add(hold) => removals::hold(&mut transaction, hold).await?,
            HoldChange::Release(id) => removals::release(&mut transaction, id).await?,
        }
        let drafts = [&draft.escaped()];
        let mut written = self
            .write(&mut transaction, Some(&mut tree), &drafts)
            .await?;
        self.commit(transaction, tree, began).await?;
        written.pop().ok_or(sqlx::Error::RowNotFound)
    }

    /// Returns `None` if no tampering is suspected. A file that contradicts itself is kept as
    /// evidence and a new log starts. That needs the lock of the data directory, because a server
    /// may have the file open.
    pub(super) async fn acknowledge(
        &mut self,
        draft: &Draft,
        has_lock: bool,
    ) -> sqlx::Result<Option<Entry>> {
        let Some(latch) = self.shared.latch() else {
            return Ok(None);
        };
        let mut done = self.try_acknowledge(&latch, draft).await;
        let contradicts = done.as_ref().err().and_then(Trouble::of);
        let contradicts = contradicts.is_some_and(|trouble| trouble.tampering_location().is_some());
        if contradicts {
            if !has_lock && self.database.is_none() {
                return Err(Trouble::NeedsNewLog.into());
            }
            self.start_new_log().await?;
            done = self.try_acknowledge(&latch, draft).await;
        }
        done.map(Some)
    }

    async fn try_acknowledge(&mut self, latch: &Latch, draft: &Draft) -> sqlx::Result<Entry> {
        let mut connection = self.connected().await?;
        let done = self
            .acknowledge_on(&mut connection, latch, draft.clone())
            .await;
        self.put_back(connection, done.is_ok()).await;
        done
    }

    async fn acknowledge_on(
        &mut self,
        connection: &mut Connection,
        latch: &Latch,
        mut draft: Draft,
    ) -> sqlx::Result<Entry> {
        let began = Instant::now();
        let mut transaction = connection.begin().await?;
        let mut tree = Tree::load(&mut transaction, &self.keys).await?;
        let found = tree.signed;
        tree.catch_up(&mut transaction).await?;
        let lost = lost(&mut transaction, latch).await?;
        draft.sent = json!({
            "since": latch.since,
            "found": latch.found.values().collect::<Vec<_>>(),
            (EVIDENCE): evidence_digest(&latch.evidence)?,
            "gap": lost.as_ref().map_or(Value::Null, |(size, root)| json!({
                "signed": size,
                "root": root,
                "found": found,
            })),
        });
        let drafts = [&draft.escaped()];
        let mut written = self
            .write(&mut transaction, Some(&mut tree), &drafts)
            .await?;
        let entry = written.pop().ok_or(sqlx::Error::RowNotFound)?;
        let row = Acknowledgement {
            entry: entry.seq,
            since: latch.since,
            found,
            evidence: latch.evidence.clone(),
            incomplete: lost.is_some(),
        };
        acknowledgements::insert(&mut transaction, &row).await?;
        acknowledgements::limit_copy_progress(&mut transaction, found).await?;
        let now = self.clock.now();
        let stored = tree.sign(&mut transaction, &self.keys, now).await?;
        transaction.commit().await?;
        self.shared.acknowledged(Some(stored.clone()), found);
        self.committed(tree, Some(&stored), began);
        Ok(entry)
    }
}

/// The newest checkpoint or copied entry from before that does not belong to the current log: its
/// size, and the root hash of a checkpoint.
async fn lost(
    connection: &mut Connection,
    latch: &Latch,
) -> sqlx::Result<Option<(u64, Option<String>)>> {
    let mut lost = Vec::new();
    for evidence in &latch.evidence {
        let Ok(Signed { checkpoint, .. }) = Signed::parse(evidence) else {
            lost.extend(entry_of_evidence(evidence).map(|seq| (seq, None)));
            continue;
        };
        let stored = checkpoints::of_size(&mut *connection, checkpoint.size).await?;
        if !stored.is_some_and(|stored| stored.covers_same_entries(evidence)) {
            lost.push((checkpoint.size, Some(checkpoint.root.to_string())));
        }
    }
    Ok(lost.into_iter().max())
}
