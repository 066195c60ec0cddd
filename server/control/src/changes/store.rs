//! Rows of changes, the slots of each cluster, and Idempotency-Keys.

use quorate_database::{Query, query, query_as, signed};
use quorate_domain::change::PreviewBasis;
use quorate_model::{Change, ChangeId, ChangeState, ClusterName};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::running::StepResponse;
use crate::{
    ChangeParameters, ControlError, Database, Json, Result,
    approvals::{Requester, Subject, idempotency::IdempotencyKey},
    base::list::List,
};

pub(crate) const ENDED: List = List {
    table: "changes",
    columns: "document",
    condition: "final = 1",
    doing: "listing changes",
};

/// What the store keeps to run the change later.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ApprovalRequest {
    pub(crate) requester: Requester,
    pub(crate) request: ChangeParameters,
    /// The cluster state that the request was based on.
    pub(crate) basis: PreviewBasis,
}

/// Result of an attempt to take a slot for a change.
pub(crate) enum SlotResult {
    Done,
    /// Another open change has the cluster's slot, or another request has just used the key.
    Busy,
}

/// The slot that a change needs. One open change can use each slot of a cluster: 1 for changes to
/// the cluster, 0 for a snapshot. In a program with many groups each group has two slots of its
/// own, derived from the digest of its name.
fn slot(change: &Change) -> i64 {
    let kind = i64::from(change.action.is_exclusive());
    match &change.group {
        Some(group) => (slot_number(group) << 1) | kind,
        None => kind,
    }
}

/// The separate slot of a change that waits for approval. It never conflicts with another change.
fn waiting_slot(id: &ChangeId) -> i64 {
    -slot_number(&id.0)
}

/// The first 56 bits of the digest of `name`.
fn slot_number(name: &str) -> i64 {
    Sha256::digest(name.as_bytes())
        .iter()
        .take(7)
        .fold(1_i64, |sum, byte| (sum << 8) | i64::from(*byte))
}

#[derive(Clone)]
pub(crate) struct ChangeTable(pub(crate) Database);

impl ChangeTable {
    /// Inserts the change and its key in one transaction.
    pub(crate) async fn insert(
        &self,
        change: &Change,
        key: Option<&IdempotencyKey>,
    ) -> Result<SlotResult> {
        self.try_insert(change, key).await.or_else(busy)
    }

    async fn try_insert(
        &self,
        change: &Change,
        key: Option<&IdempotencyKey>,
    ) -> sqlx::Result<SlotResult> {
        let mut transaction = self.0.begin().await?;
        let insert = query(
            "INSERT INTO changes (document, state, intent_seq, id, cluster, final, slot)
             VALUES (?, ?, ?, ?, ?, 0, ?)",
        );
        with_document(insert, change)
            .bind(&change.id.0)
            .bind(change.cluster.as_str())
            .bind(match change.state {
                ChangeState::AwaitingApproval => waiting_slot(&change.id),
                _ => slot(change),
            })
            .execute(&mut *transaction)
            .await?;
        if let Some(key) = key {
            key.insert(Subject::Change(change))
                .execute(&mut *transaction)
                .await?;
        }
        transaction.commit().await?;
        Ok(SlotResult::Done)
    }

    /// Moves a change that waited for approval to its cluster's slot, if that is free.
    pub(crate) async fn take_slot(&self, change: &Change) -> Result<SlotResult> {
        let taken = query("UPDATE changes SET slot = ? WHERE id = ? AND final = 0")
            .bind(slot(change))
            .bind(&change.id.0)
            .execute(&self.0.write)
            .await;
        match taken {
            Ok(1) => Ok(SlotResult::Done),
            Ok(_) => Err(ControlError::Internal {
                doing: "saving a change",
            }),
            Err(error) => busy(error),
        }
    }

    /// Moves a change that could not start back to its separate slot.
    pub(crate) async fn leave_slot(&self, change: &Change) -> Result<()> {
        let update = query("UPDATE changes SET slot = ? WHERE id = ? AND final = 0")
            .bind(waiting_slot(&change.id))
            .bind(&change.id.0);
        let doing = "releasing the slot of a change";
        self.0.execute(doing, update).await
    }

    /// Deletes a change whose intent could not be recorded: it never started.
    pub(crate) async fn delete(&self, id: &ChangeId) -> Result<()> {
        let delete = query("DELETE FROM changes WHERE id = ? AND final = 0").bind(&id.0);
        self.0.execute("deleting a change", delete).await
    }

    pub(crate) async fn update(&self, change: &Change) -> Result<()> {
        let update = query(
            "UPDATE changes SET document = ?, state = ?, intent_seq = ?, final = ? WHERE id = ?",
        );
        let update = with_document(update, change)
            .bind(change.state.is_final())
            .bind(&change.id.0);
        self.0.execute("saving a change", update).await
    }

    /// Saves the backend's response, in case Quorate crashes before it records the outcome.
    pub(crate) async fn save_response(&self, id: &ChangeId, response: &StepResponse) -> Result<()> {
        let update = query("UPDATE changes SET response = ? WHERE id = ?")
            .bind(Json(response))
            .bind(&id.0);
        self.0
            .execute("saving the response to a change", update)
            .await
    }

    pub(crate) async fn by_id(&self, id: &str) -> Result<Option<Change>> {
        let change = query_as("SELECT document FROM changes WHERE id = ?").bind(id);
        let found = self.0.row("reading a change", change).await?;
        Ok(found.map(|(Json(change),)| change))
    }

    /// Open changes with the response of their backend, oldest first.
    pub(crate) async fn open(&self) -> Result<Vec<(Change, Option<String>)>> {
        let open = query_as(
            "SELECT document, response FROM changes INDEXED BY one_open_change_per_slot
             WHERE final = 0 ORDER BY id",
        );
        let rows = self.0.rows("reading open changes", open).await?;
        let row = |(Json(change), response)| (change, response);
        Ok(rows.into_iter().map(row).collect())
    }

    /// The newest finished changes of all clusters, newest first.
    pub(crate) async fn newest(&self, limit: u32) -> Result<Vec<Change>> {
        let newest =
            query_as("SELECT document FROM changes WHERE final = 1 ORDER BY id DESC LIMIT ?")
                .bind(limit);
        self.0.documents("listing changes", newest).await
    }

    /// Finished changes whose outcome is unknown.
    pub(crate) async fn unknown(&self) -> Result<Vec<Change>> {
        let unknown = query_as(
            "SELECT document FROM changes
             WHERE final = 1 AND state = 'unknown'",
        );
        self.0.documents("listing changes", unknown).await
    }

    /// The changes of a cluster whose intent is later than the entry `intent`.
    pub(crate) async fn begun_after(
        &self,
        cluster: &ClusterName,
        intent: u64,
    ) -> Result<Vec<Change>> {
        let later = query_as(
            "SELECT document FROM changes
             WHERE cluster = ? AND intent_seq > ?",
        )
        .bind(cluster.as_str())
        .bind(i64::try_from(intent).unwrap_or(i64::MAX));
        self.0.documents("listing changes", later).await
    }

    /// Writes a change that waits for approval, and the data that running it later needs.
    pub(crate) async fn save_approval_request(
        &self,
        change: &Change,
        approval_request: &ApprovalRequest,
    ) -> Result<()> {
        let update = query(
            "UPDATE changes SET document = ?, state = ?, intent_seq = ?, approval_request = ?
             WHERE id = ? AND final = 0",
        );
        let update = with_document(update, change)
            .bind(Json(approval_request))
            .bind(&change.id.0);
        if self.0.changes_row("saving an approval", update).await? {
            return Ok(());
        }
        Err(ControlError::Internal {
            doing: "saving an approval of a change that has ended",
        })
    }

    /// `None` for a change that never needed approval.
    pub(crate) async fn approval_request(&self, id: &ChangeId) -> Result<Option<ApprovalRequest>> {
        let request = query_as("SELECT approval_request FROM changes WHERE id = ?").bind(&id.0);
        let found: Option<(Option<Json<_>>,)> = self.0.row("reading an approval", request).await?;
        Ok(found
            .and_then(|(request,)| request)
            .map(|Json(request)| request))
    }
}

/// Binds `document`, `state` and `intent_seq`.
fn with_document(statement: Query, change: &Change) -> Query {
    let state = serde_json::json!(change.state);
    let statement = statement.bind(Json(change)).bind(state.as_str());
    statement.bind(change.intent_seq.map(signed))
}

/// The database keeps one open change per slot.
fn busy(error: sqlx::Error) -> Result<SlotResult> {
    match error {
        sqlx::Error::Database(error) if error.is_unique_violation() => Ok(SlotResult::Busy),
        // The row is the first part of the record: without it nothing is sent.
        source => Err(ControlError::AuditUnavailable { source }),
    }
}
