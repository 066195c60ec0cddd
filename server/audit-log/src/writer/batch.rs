//! Batches: numbers, encrypts and stores queued entries together, and replies to their callers.

use std::collections::BTreeMap;

use quorate_database::{Connection, Transaction};
use quorate_model::{
    Timestamp,
    audit::{Entry, EntryKind},
};
use tokio::time::Instant;

use super::{Reply, Signing, Writer, took};
use crate::{
    Draft,
    error::{Trouble, is_damage},
    late::answered,
    tables::entries,
    tree::Tree,
};

/// Maximum number of remembered intents; outcomes of older ones have no duration.
const MAX_INTENTS: usize = 4_096;

/// Start times of this run's intents, by the monotonic clock.
#[derive(Default)]
pub(crate) struct IntentClock {
    recorded: BTreeMap<u64, u64>,
    /// Intents of the current transaction. If it fails, their numbers go to other entries.
    writing: Vec<(u64, u64)>,
}

impl IntentClock {
    /// Starts a new transaction and drops the intents of one that was not committed.
    fn start(&mut self) {
        self.writing.clear();
    }

    /// The transaction is on disk.
    pub(super) fn committed(&mut self) {
        for (intent, running_ms) in self.writing.drain(..) {
            if self.recorded.len() >= MAX_INTENTS {
                self.recorded.pop_first();
            }
            self.recorded.insert(intent, running_ms);
        }
    }

    /// Milliseconds since an intent was written; `None` if another run wrote it.
    fn took(&self, intent: u64, running_ms: u64) -> Option<u64> {
        let began = self.recorded.get(&intent)?;
        Some(running_ms.saturating_sub(*began))
    }

    /// Fills in what only the writer knows about a numbered entry.
    fn fill_in(&mut self, entry: &mut Entry, running_ms: u64) {
        match (entry.kind, entry.intent_seq) {
            (EntryKind::Intent, _) => self.writing.push((entry.seq, running_ms)),
            (EntryKind::Outcome, Some(intent)) => entry.took_ms = self.took(intent, running_ms),
            _ => {}
        }
    }
}

/// An ID that starts with the entry's time, so that IDs sort chronologically.
fn id_of(time: Timestamp) -> String {
    let millis = u64::try_from(time.unix_ms()).unwrap_or(0);
    let nanos = u32::try_from(millis % 1_000 * 1_000_000).unwrap_or(0);
    let at = uuid::Timestamp::from_unix(uuid::NoContext, millis / 1_000, nanos);
    uuid::Uuid::new_v7(at).to_string()
}

/// Appends that are executed together.
pub(super) type Batch = Vec<(Box<Draft>, Reply<Entry>)>;

impl Writer {
    /// Writes the entries together, or one by one if that fails, so that one oversized entry does
    /// not make the others fail.
    pub(super) async fn append_all(&mut self, mut batch: Batch) {
        // Callers that timed out were informed that nothing was written, so do not write.
        batch.retain(|(_, reply)| !reply.is_closed());
        if let [_, _, ..] = batch.as_slice() {
            let drafts: Vec<&Draft> = batch.iter().map(|(draft, _)| &**draft).collect();
            if let Ok(written) = self.append(&drafts).await {
                let late = batch.into_iter().zip(written);
                let late = late.filter_map(|((_, reply), entry)| answered(reply, Ok(entry)));
                let late: Vec<Draft> = late.collect();
                return self.take_back(&late).await;
            }
        }
        for (draft, reply) in batch {
            let written = self.append(&[&draft]).await;
            let entry =
                written.and_then(|mut entries| entries.pop().ok_or(sqlx::Error::RowNotFound));
            let late: Vec<Draft> = answered(reply, entry).into_iter().collect();
            self.take_back(&late).await;
        }
    }

    /// Records that nobody acted on these entries: they reached the disk after their caller had
    /// timed out.
    async fn take_back(&mut self, late: &[Draft]) {
        let late: Vec<&Draft> = late.iter().collect();
        if late.is_empty() {
            return;
        }
        if let Err(error) = self.append(&late).await {
            tracing::error!(%error, "cannot record that an audit entry was written too late");
        }
    }

    async fn append(&mut self, drafts: &[&Draft]) -> sqlx::Result<Vec<Entry>> {
        let mut appended = self.try_append(drafts).await;
        if let Err(error) = &appended
            && self.detects_tampering(error).await
        {
            appended = self.try_append(drafts).await;
        }
        self.shared.set_last_result(appended.as_ref().err());
        if let Ok(written) = &appended {
            let count = u64::try_from(written.len()).unwrap_or(0);
            metrics::counter!("quorate_audit_entries_total").increment(count);
        }
        appended
    }

    async fn try_append(&mut self, drafts: &[&Draft]) -> sqlx::Result<Vec<Entry>> {
        let mut connection = self.connected().await?;
        let appended = self.append_on(&mut connection, drafts).await;
        self.put_back(connection, appended.is_ok()).await;
        appended
    }

    /// Whether this error is newly found evidence of tampering. Entries that do not start a change
    /// are recorded anyway.
    async fn detects_tampering(&mut self, error: &sqlx::Error) -> bool {
        if Trouble::of(error).is_some_and(|trouble| trouble.tampering_location().is_some()) {
            return true;
        }
        if !is_damage(error) || self.signing == Signing::AtOnce {
            return false;
        }
        self.shared.report_tampering(&Trouble::Damaged, None);
        self.start_new_log().await.is_ok()
    }

    async fn append_on(
        &mut self,
        connection: &mut Connection,
        drafts: &[&Draft],
    ) -> sqlx::Result<Vec<Entry>> {
        let began = Instant::now();
        // The write lock comes first: a command may write at the same time, and numbers must not
        // clash.
        let mut transaction = connection.begin().await?;
        if let Err(error) = self.require_trust(&mut transaction).await {
            return self.append_unsigned(transaction, drafts, error).await;
        }
        let mut tree = self.tree(&mut transaction).await?;
        let written = self
            .write(&mut transaction, Some(&mut tree), drafts)
            .await?;
        took("statements", began);
        self.commit(transaction, tree, began).await?;
        Ok(written)
    }

    /// While tampering is suspected, everything but changes is recorded in the existing file. The
    /// acknowledgement is the first entry that is signed after it.
    async fn append_unsigned(
        &mut self,
        mut transaction: Transaction<'_>,
        drafts: &[&Draft],
        error: sqlx::Error,
    ) -> sqlx::Result<Vec<Entry>> {
        let latched = matches!(Trouble::of(&error), Some(Trouble::Latched(_)));
        if !latched || drafts.iter().any(|draft| draft.kind == EntryKind::Intent) {
            return Err(error);
        }
        let written = self.write(&mut transaction, None, drafts).await?;
        transaction.commit().await?;
        self.wrote(written.last().map_or(0, |entry| entry.seq));
        Ok(written)
    }

    /// Numbers, encrypts and inserts entries; returns them in readable form. Without a tree they
    /// are not to be signed yet.
    pub(super) async fn write(
        &mut self,
        transaction: &mut Connection,
        mut tree: Option<&mut Tree>,
        drafts: &[&Draft],
    ) -> sqlx::Result<Vec<Entry>> {
        if self.reserve.is_in_use() && !drafts.iter().all(|draft| draft.is_essential()) {
            return Err(Trouble::DiskFull.into());
        }
        self.intent_clock.start();
        let last = entries::size(&mut *transaction).await?;
        let (mapping, synced) = (self.shared.mapping(), self.clock.synced());
        let mut rows = Vec::with_capacity(drafts.len());
        let mut written = Vec::with_capacity(drafts.len());
        for (number, draft) in (last + 1..).zip(drafts) {
            let running = self.clock.running_ms();
            let mut entry = (*draft).clone().finish(number, self.clock.now(), running);
            entry.mapping_version.clone_from(&mapping);
            entry.id = Some(id_of(entry.time));
            entry.clock_synced = synced;
            self.intent_clock.fill_in(&mut entry, running);
            let about = draft.about.as_deref();
            let stored = self
                .identity_keys
                .sealed(transaction, entry.clone(), about)
                .await?;
            let bytes = serde_json::to_vec(&stored)
                .map_err(|error| sqlx::Error::Encode(Box::new(error)))?;
            if let Some(tree) = &mut tree {
                tree.add(&bytes);
            }
            rows.push((stored, bytes));
            written.push(entry);
        }
        entries::insert(transaction, &rows).await?;
        if let Some(tree) = tree {
            tree.store_blocks(transaction).await?;
        }
        Ok(written)
    }
}

#[cfg(test)]
mod tests {
    use quorate_model::{Source, audit::AuditAction};

    use super::*;
    use crate::console;

    /// An entry with the fields that the writer fills in at this time of its clock.
    fn numbered(
        intent_clock: &mut IntentClock,
        at: u64,
        kind: EntryKind,
        seq: u64,
        intent: Option<u64>,
    ) -> Entry {
        let mut draft = Draft::new(kind, AuditAction::Promote, console(), Source::default(), "");
        draft.intent_seq = intent;
        let mut entry = draft.finish(seq, Timestamp::default(), at);
        intent_clock.fill_in(&mut entry, at);
        entry
    }

    #[test]
    fn logs_slow_writes_only_for_committed_intents() {
        let mut intent_clock = IntentClock::default();
        intent_clock.start();
        numbered(&mut intent_clock, 100, EntryKind::Intent, 7, None);
        // That transaction failed; its number now belongs to another entry.
        intent_clock.start();
        numbered(&mut intent_clock, 200, EntryKind::Refusal, 7, None);
        intent_clock.committed();
        let outcome = numbered(&mut intent_clock, 900, EntryKind::Outcome, 8, Some(7));
        assert_eq!(outcome.took_ms, None);

        intent_clock.start();
        numbered(&mut intent_clock, 1_000, EntryKind::Intent, 9, None);
        intent_clock.committed();
        let outcome = numbered(&mut intent_clock, 1_250, EntryKind::Outcome, 10, Some(9));
        assert_eq!(outcome.took_ms, Some(250));
    }
}
