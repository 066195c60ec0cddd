//! Acknowledging suspected tampering: records it and signs the log again, starting with that entry.

use quorate_audit_verify::checkpoint::Signed;
use quorate_domain::audit::Entry;
use serde_json::{Value, json};
use sqlx::{Connection as _, SqliteConnection};
use tokio::time::Instant;

use super::{Signing, Writer};
use crate::{
    Draft,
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
    /// evidence and a new log starts. A command leaves this to the server, which may have the file
    /// open.
    pub(super) async fn acknowledge(&mut self, draft: &Draft) -> sqlx::Result<Option<Entry>> {
        let Some(latch) = self.shared.latch() else {
            return Ok(None);
        };
        let mut done = self.try_acknowledge(&latch, draft).await;
        let contradicts = done.as_ref().err().and_then(Trouble::of);
        let contradicts = contradicts.is_some_and(|trouble| trouble.tampering_location().is_some());
        if contradicts && self.signing == Signing::EverySecond {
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
        connection: &mut SqliteConnection,
        latch: &Latch,
        mut draft: Draft,
    ) -> sqlx::Result<Entry> {
        let began = Instant::now();
        let mut transaction = connection.begin_with("BEGIN IMMEDIATE").await?;
        let mut tree = Tree::load(&mut transaction, &self.keys).await?;
        let found = tree.signed;
        tree.catch_up(&mut transaction).await?;
        let lost = lost(&mut transaction, latch).await?;
        draft.sent = json!({
            "since": latch.since,
            "found": latch.found.values().collect::<Vec<_>>(),
            (EVIDENCE): evidence_digest(&latch.evidence)?,
            "gap": lost.as_ref().map_or(Value::Null, |lost| json!({
                "signed": lost.checkpoint.size,
                "root": lost.checkpoint.root.to_string(),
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

/// The newest checkpoint from before, local or external, that does not belong to the current log.
async fn lost(connection: &mut SqliteConnection, latch: &Latch) -> sqlx::Result<Option<Signed>> {
    let mut lost: Option<Signed> = None;
    for note in &latch.evidence {
        let Ok(signed) = Signed::parse(note) else {
            continue;
        };
        let size = signed.checkpoint.size;
        let stored = checkpoints::of_size(&mut *connection, size).await?;
        let is_local = stored.is_some_and(|stored| stored.covers_same_entries(note));
        if !is_local && lost.as_ref().is_none_or(|it| it.checkpoint.size < size) {
            lost = Some(signed);
        }
    }
    Ok(lost)
}
