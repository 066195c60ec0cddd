//! Retention: removes old entries from the start of the log, in whole signed blocks, once they are
//! copied elsewhere. Their hashes stay, so that all proofs remain valid. The removal is recorded
//! before the first entry is deleted.
//!
//! Regardless of age, these entries stay: a range on hold, a change without a known outcome, and
//! everything that an external copy has not received yet.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use quorate_audit_verify::{manifest::hex, personal::People, tree::BLOCK};
use quorate_model::{
    Timestamp,
    audit::{AuditAction, Filter, Outcome},
};
use serde_json::{Value, json};

use super::{Draft, Log, writer::Order};
use crate::{
    DeletionPermit, LogError,
    export::{Export, Format},
    tables::{checkpoints, removals},
};

/// How often to check whether entries are old enough.
const CHECK_INTERVAL: Duration = Duration::from_secs(60 * 60);
/// How often to ask for a permit while there is none.
const PERMIT_INTERVAL: Duration = Duration::from_secs(1);
/// Pause between two blocks, in which others can write.
const PAUSE: Duration = Duration::from_millis(20);
const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

/// Retention settings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Retention {
    pub keep_days: u64,
    /// Folder that receives a bundle of the entries before they are removed.
    pub archive_dir: Option<PathBuf>,
}

/// Starts removing old entries according to `retention`.
pub fn start(log: &Log, retention: Retention) {
    log.tasks.loops.spawn(run(log.clone(), retention));
}

/// Removes entries that are too old by `permit`: completes an interrupted removal, then records and
/// runs a new one. Returns the last removed entry.
///
/// # Errors
/// `Unavailable` if it cannot be recorded or the log was tampered with, `File` if the archive cannot
/// be written, `Read`.
pub async fn remove_old(
    log: &Log,
    retention: &Retention,
    permit: &DeletionPermit,
) -> Result<Option<u64>, LogError> {
    log.remove_blocks().await?;
    let Some(upto) = log.removable(retention, permit.now()).await? else {
        return Ok(None);
    };
    let mut sent = json!({ "keep_days": retention.keep_days });
    if let Some(folder) = &retention.archive_dir {
        sent = log.archived(folder, upto, sent).await?;
    }
    let text = format!("Deleted all entries up to {upto}, as the retention rules require.");
    let mut draft = Draft::console(AuditAction::AuditEntriesRemoved, text);
    draft.sent = sent;
    draft.outcome = Some(Outcome::Succeeded);
    let draft = Box::new(draft);
    log.order(|reply| Order::Remove { upto, draft, reply })
        .await?;
    log.remove_blocks().await?;
    Ok(Some(upto))
}

impl Log {
    /// The last entry that can be removed; `None` if there is none.
    async fn removable(
        &self,
        retention: &Retention,
        now: Timestamp,
    ) -> Result<Option<u64>, LogError> {
        let read = &self.read;
        let old = retention.keep_days.saturating_mul(DAY_MS);
        let old = i64::try_from(old).unwrap_or(i64::MAX);
        let cutoff = Timestamp::from_unix_ms(now.unix_ms().saturating_sub(old));
        let newest = checkpoints::newest(read).await?;
        let mut upto = newest.map_or(0, |stored| stored.size);
        if let Some(copied) = self.shared.copied_everywhere() {
            upto = upto.min(copied);
        }
        let young = removals::first_between(read, Some(cutoff), None).await?;
        let mut first_to_stay = vec![young, removals::first_open(read).await?];
        for hold in removals::holds(read).await? {
            first_to_stay.push(removals::first_between(read, hold.from, hold.to).await?);
        }
        for first in first_to_stay.into_iter().flatten() {
            upto = upto.min(first.saturating_sub(1));
        }
        upto -= upto % BLOCK;
        // An intent is removed only together with its outcome.
        while let Some(first) = removals::first_with_later_outcome(read, upto).await? {
            upto = first.saturating_sub(1);
            upto -= upto % BLOCK;
        }
        let before = removals::upto(read).await?;
        Ok((upto > before).then_some(upto))
    }

    async fn remove_blocks(&self) -> Result<(), LogError> {
        while !self.tasks.stopping.is_cancelled()
            && self.order(|reply| Order::RemoveBlock { reply }).await?
        {
            tokio::time::sleep(PAUSE).await;
        }
        Ok(())
    }

    /// Writes a bundle of the entries to be removed. It contains no identity keys, so that a later
    /// erasure covers it too.
    async fn archived(&self, folder: &Path, upto: u64, mut sent: Value) -> Result<Value, LogError> {
        let read = &self.read;
        let size = removals::checkpoint_over(read, upto).await?;
        let stored = self.checkpoint_for(size).await?;
        let everything = Filter::default();
        let export = self
            .export_with(
                &Format::Bundle.into(),
                &everything,
                &stored,
                Some(People::default()),
            )
            .await?;
        let before = removals::upto(read).await?;
        let name = format!("quorate-audit-archive-{}-{}.tar", before + 1, export.size);
        if let Some(fields) = sent.as_object_mut() {
            fields.insert("archive".to_owned(), json!(name));
            fields.insert("archive_sha256".to_owned(), json!(hex(&export.sha256)));
        }
        let path = folder.join(name);
        let written = path.clone();
        let writing = tokio::task::spawn_blocking(move || deliver(&written, export));
        match writing.await {
            Ok(delivered) => delivered.map_err(LogError::file(&path))?,
            Err(_) => {
                return Err(LogError::Internal {
                    doing: "writing an archive",
                });
            }
        }
        Ok(sent)
    }
}

/// Writes the file atomically and durably. Replaces an existing file of this name: the same log and
/// checkpoint produce the same bytes.
fn deliver(path: &Path, mut export: Export) -> std::io::Result<()> {
    quorate_database::replace_file(path, &mut export.content)
}

async fn run(log: Log, retention: Retention) {
    let (mut failing, mut pause) = (false, Duration::ZERO);
    loop {
        tokio::select! {
            () = log.tasks.stopping.cancelled() => return,
            () = tokio::time::sleep(pause) => {}
        }
        let Some(permit) = log.deletion_permit().await else {
            pause = PERMIT_INTERVAL;
            continue;
        };
        let removed = remove_old(&log, &retention, &permit).await;
        if let Err(error) = &removed {
            tracing::error!(%error, "cannot remove old entries of the audit log");
            if !failing {
                let text = format!("Cannot delete old entries: {error}.");
                let draft = Draft::console(AuditAction::AuditRemovalFailed, text);
                log.append_or_warn(draft.with_outcome(Outcome::Failed))
                    .await;
            }
        }
        failing = removed.is_err();
        pause = CHECK_INTERVAL;
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use quorate_audit_verify::{external_copies::ExternalCopies, verify::TrustedInputs};
    use quorate_model::audit::{Entry, EntryKind};

    use super::*;
    use crate::{
        holds,
        test_log::{after_retention, fill, open, operator},
        verify_log,
    };

    const RETENTION: Retention = Retention {
        keep_days: 400,
        archive_dir: None,
    };

    #[tokio::test]
    async fn intent_is_removed_only_with_its_outcome() {
        let directory = tempfile::tempdir().unwrap();
        let log = open(directory.path()).await;
        fill(&log, 300).await;
        let intent = log.begin(Draft::console(AuditAction::Promote, "Promote."));
        let intent = intent.await.unwrap();
        assert_eq!(intent.seq(), 301);
        fill(&log, 400).await;
        let upto = log
            .removable(&RETENTION, after_retention(&log).await.now())
            .await;
        assert_eq!(upto.unwrap(), Some(256));
        let mut outcome = Draft::console(AuditAction::Promote, "Done.");
        outcome.kind = EntryKind::Outcome;
        outcome.intent_seq = Some(301);
        outcome.outcome = Some(Outcome::Succeeded);
        log.append(outcome).await.unwrap();
        fill(&log, 10).await;
        // Its outcome is entry 702, in an incomplete block.
        let upto = log
            .removable(&RETENTION, after_retention(&log).await.now())
            .await;
        assert_eq!(upto.unwrap(), Some(256));
        fill(&log, 80).await;
        let upto = log
            .removable(&RETENTION, after_retention(&log).await.now())
            .await;
        assert_eq!(upto.unwrap(), Some(768));
    }

    /// Records a removal that was decided a moment ago.
    async fn declared(log: &Log, upto: u64) -> Result<Entry, LogError> {
        let mut draft = Draft::console(AuditAction::AuditEntriesRemoved, "Removed.");
        draft.sent = json!({});
        let draft = Box::new(draft);
        log.order(|reply| Order::Remove { upto, draft, reply })
            .await
    }

    async fn block_removed(log: &Log) -> bool {
        let removed = log.order(|reply| Order::RemoveBlock { reply });
        removed.await.unwrap()
    }

    #[tokio::test]
    async fn hold_during_removal_keeps_remaining_entries() {
        let directory = tempfile::tempdir().unwrap();
        let log = open(directory.path()).await;
        let operator = operator();
        fill(&log, 600).await;
        let hold = holds::add(&log, &operator, None, None, "case 12").await;
        assert!(declared(&log, 512).await.is_err(), "it is held by now");
        let id = hold.unwrap().id;
        holds::release(&log, &operator, &id, "").await.unwrap();
        declared(&log, 512).await.unwrap();
        assert!(block_removed(&log).await);
        let hold = holds::add(&log, &operator, None, None, "case 13").await;
        assert!(!block_removed(&log).await);
        let id = hold.unwrap().id;
        let report = verify_log(directory.path(), TrustedInputs::default()).await;
        let report = report.unwrap();
        assert!(report.holds(), "{report}");
        assert_eq!(report.removed.map(|removal| removal.upto), Some(256));
        holds::release(&log, &operator, &id, "").await.unwrap();
        assert!(block_removed(&log).await);
        assert!(!block_removed(&log).await, "no more was declared");
    }

    #[tokio::test]
    async fn copies_of_removed_entries_are_still_compared() {
        let directory = tempfile::tempdir().unwrap();
        let log = open(directory.path()).await;
        fill(&log, 600).await;
        let run = crate::tables::entries::run(&log.read, 0, 600, 600).await;
        let lines: Vec<Vec<u8>> = run.unwrap().into_iter().map(|(_, line)| line).collect();
        let genuine = lines.join(&b'\n');
        declared(&log, 512).await.unwrap();
        assert!(block_removed(&log).await);
        let verified = async |copy: &[u8]| {
            let outside = ExternalCopies::of_reader(String::new(), copy);
            let known = TrustedInputs { keys: &[], outside };
            verify_log(directory.path(), known).await.unwrap()
        };
        let report = verified(&genuine).await;
        assert!(report.holds(), "{report}");
        let counted = "600 external copies of entries match";
        assert!(report.to_string().contains(counted), "{report}");
        let report = verified(b"{\"seq\":256}\n").await;
        assert_eq!(
            report.faults(),
            ["entry 256 differs from its external copy"]
        );
        let report = verified(&b"{\"seq\":1}\n".repeat(100)).await;
        assert_eq!(report.faults().len(), 11, "{report}");
    }

    #[tokio::test]
    async fn interrupted_removal_is_completed_later() {
        let directory = tempfile::tempdir().unwrap();
        let log = open(directory.path()).await;
        fill(&log, 600).await;
        declared(&log, 512).await.unwrap();
        assert!(block_removed(&log).await);
        drop(log);

        let report = verify_log(directory.path(), TrustedInputs::default())
            .await
            .unwrap();
        assert!(report.holds(), "{report}");
        assert_eq!(report.removed.map(|removal| removal.upto), Some(256));
        let log = open(directory.path()).await;
        fill(&log, 1).await;
        let none = remove_old(&log, &RETENTION, &log.deletion_permit().await.unwrap()).await;
        assert_eq!(none.unwrap(), None, "nothing more than was declared");
        let report = verify_log(directory.path(), TrustedInputs::default())
            .await
            .unwrap();
        assert!(report.holds(), "{report}");
        assert_eq!(report.removed.map(|removal| removal.upto), Some(512));
        log.check().await.unwrap();
        assert!(log.shared.latch().is_none());
    }
}
