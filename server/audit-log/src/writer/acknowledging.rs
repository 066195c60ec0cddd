//! Acknowledging suspected tampering: records it and signs the log again, starting with that entry.

use quorate_audit_verify::checkpoint::Signed;
use quorate_database::Connection;
use quorate_model::audit::Entry;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::Writer;
use crate::{
    Draft,
    copies::entry_of_evidence,
    latch::Latch,
    tables::{
        acknowledgements::{self, Acknowledgement, EVIDENCE, evidence_digest},
        checkpoints,
    },
    tree::Tree,
    trouble::Trouble,
};

impl Writer {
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
