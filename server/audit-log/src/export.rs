//! Exports of the log or a part of it: a verifiable bundle, a report, JSON lines, or a table.
//!
//! An export is first written to an unnamed file, in bounded memory, so that its digests are known
//! and audited before the first byte leaves Quorate. The same log, checkpoint and filter always
//! produce the same bytes.

use std::fs::File;

use quorate_audit_report::{CheckpointCopy, Language};
use quorate_audit_verify::{
    checkpoint::Signed, manifest::hex, note::verifier_keys, personal::People, tree::Hash,
};
use quorate_database::Pool;
use quorate_model::{
    Operator,
    audit::{AuditAction, Filter},
};
use serde_json::{Map, Value, json};
use sha2::{Digest as _, Sha256};
use tokio::sync::{Semaphore, mpsc};

pub use self::format::Format;
use self::writing::ExportPlan;
use super::{Draft, Log};
use crate::{
    LogError,
    error::Trouble,
    tables::{
        checkpoints::{self, StoredCheckpoint},
        entries, people, removals,
    },
};

mod format;
mod writing;

/// Entries per read.
const RUN: u32 = 1_000;
/// Batches of entries that can wait to be written.
const RUNS_WAITING: usize = 2;
/// How often an export restarts because entries were removed in the meantime.
const MAX_RESTARTS: u32 = 3;
/// Limits concurrent exports; others wait.
static AT_ONCE: Semaphore = Semaphore::const_new(2);

/// How to write an export.
#[derive(Clone, Debug)]
pub struct ExportOptions {
    pub format: Format,
    /// The language of a report.
    pub language: Language,
    /// Who asked for it, as a report names them.
    pub made_by: String,
}

impl From<Format> for ExportOptions {
    fn from(format: Format) -> Self {
        Self {
            format,
            language: Language::default(),
            made_by: String::new(),
        }
    }
}

/// A finished export.
#[derive(Debug)]
pub struct Export {
    /// A safe file name.
    pub name: String,
    /// The file, positioned at its start. It has no name and disappears when closed.
    pub content: File,
    pub bytes: u64,
    /// SHA-256 of the whole file.
    pub sha256: [u8; 32],
    /// Number of entries in it.
    pub entries: u64,
    /// Number of log entries that were read.
    pub size: u64,
    /// The signed list of contents and digests, as a note.
    pub manifest: String,
    /// The signed checkpoint that the export ends at, as a note.
    pub checkpoint: String,
    /// The bundle that belongs to a report.
    pub bundle: Option<Box<Self>>,
}

/// Exports the entries that match `filter`, up to the checkpoint of size `upto`, or up to now.
///
/// # Errors
/// `NotFound` if there is no checkpoint of that size, `Invalid` for an empty log, `Unavailable` if
/// the log was tampered with or the disk is full.
pub async fn create(
    log: &Log,
    options: &ExportOptions,
    filter: &Filter,
    upto: Option<u64>,
) -> Result<Export, LogError> {
    let stored = log.checkpoint_for(upto).await?;
    log.export_with(options, filter, &stored, None).await
}

/// The audit entry of an export that `operator` asked for.
#[must_use]
pub fn draft(operator: &Operator, format: Format, filter: &Filter, export: &Export) -> Draft {
    let text = exported(format, filter, export);
    let mut draft = Draft::access(operator, AuditAction::AuditExported, text).of_filter(filter);
    draft.sent = sent(format, filter, export);
    draft
}

impl Log {
    pub(super) async fn checkpoint_for(
        &self,
        upto: Option<u64>,
    ) -> Result<StoredCheckpoint, LogError> {
        let Some(size) = upto else {
            let signed = match self.checkpoint().await {
                Ok(signed) => signed,
                // If the log can no longer be signed, export up to the newest checkpoint.
                Err(_) => checkpoints::newest(&self.read).await?,
            };
            return signed.ok_or_else(|| {
                LogError::invalid("the audit log is empty", "Try again after the first entry.")
            });
        };
        let found = checkpoints::of_size(&self.read, size).await?;
        found.ok_or_else(|| LogError::not_found("checkpoint", &size.to_string()))
    }

    /// Creates an export with these identity keys; `None`: with all existing ones.
    pub(super) async fn export_with(
        &self,
        options: &ExportOptions,
        filter: &Filter,
        stored: &StoredCheckpoint,
        people: Option<People>,
    ) -> Result<Export, LogError> {
        if let Some(latch) = self.shared.latch() {
            return Err(Trouble::Latched(latch.to_string()).into());
        }
        if self.reserve.is_in_use() {
            return Err(Trouble::DiskFull.into());
        }
        let _place = AT_ONCE.acquire().await.map_err(|_| LogError::Internal {
            doing: "writing an export",
        })?;
        let removed = removed(&self.read, stored.size).await?;
        self.export_after(removed, options, filter, stored, people)
            .await
    }

    /// Like `export_with`, when the first `removed` entries are known to be gone. Restarts if
    /// entries are removed while it writes.
    async fn export_after(
        &self,
        mut removed: Vec<Hash>,
        options: &ExportOptions,
        filter: &Filter,
        stored: &StoredCheckpoint,
        people: Option<People>,
    ) -> Result<Export, LogError> {
        for _ in 0..MAX_RESTARTS {
            let gone = removed.len();
            let made = self
                .export_once(removed, options, filter, stored, people.clone())
                .await;
            removed = self::removed(&self.read, stored.size).await?;
            if made.is_ok() || removed.len() == gone {
                return made;
            }
        }
        self.export_once(removed, options, filter, stored, people)
            .await
    }

    async fn export_once(
        &self,
        removed: Vec<Hash>,
        options: &ExportOptions,
        filter: &Filter,
        stored: &StoredCheckpoint,
        people: Option<People>,
    ) -> Result<Export, LogError> {
        let read = &self.read;
        let failed = |_| LogError::from(Trouble::Changed { size: stored.size });
        let signed = Signed::parse(&stored.note).map_err(failed)?;
        let own = checkpoints::keys(read).await?.join("\n");
        let conditions = filter_value(filter).to_string();
        let copies = checkpoints::copies(read).await?.into_iter();
        let copy = |(name, entries, at)| CheckpointCopy { name, entries, at };
        let plan = ExportPlan {
            options: options.clone(),
            stem: stem(stored.size, &conditions),
            filter: filter.clone(),
            conditions,
            signed,
            signed_at: stored.time,
            copies: copies.map(copy).collect(),
            note: stored.note.clone(),
            earlier: checkpoints::successions(read, stored.size).await?,
            own: verifier_keys(&own).map_err(failed)?,
            keys: self.keys.read()?,
            people: match people {
                Some(people) => people,
                None => people::all(read).await?,
            },
            removed,
        };
        let directory = self.data_dir.clone();
        let (runs, waiting) = mpsc::channel(RUNS_WAITING);
        let size = stored.size;
        let writing = tokio::task::spawn_blocking(move || plan.write(&directory, waiting));
        let only = !options.format.needs_all_entries();
        let mut after = 0;
        loop {
            let run = entries::run_matched(read, filter, only, after, size, RUN).await?;
            let Some((last, _, _)) = run.last() else {
                break;
            };
            after = *last;
            // The writing thread ends early only if it failed; its result below has the reason.
            if runs.send(run).await.is_err() {
                break;
            }
        }
        drop(runs);
        match writing.await {
            Ok(written) => written,
            Err(_) => Err(LogError::Internal {
                doing: "writing an export",
            }),
        }
    }
}

/// Leaf hashes of removed entries that belong to the tree of `size` entries.
async fn removed(read: &Pool, size: u64) -> Result<Vec<Hash>, LogError> {
    let mut all = Vec::new();
    for block in 0..removals::blocks(read).await? {
        let leaves = removals::leaves(read, block).await?;
        all.extend(leaves.unwrap_or_default());
    }
    all.truncate(usize::try_from(size).unwrap_or(usize::MAX));
    Ok(all)
}

fn exported(format: Format, filter: &Filter, export: &Export) -> String {
    let part = if *filter == Filter::default() {
        "the whole log"
    } else {
        "a part of the log"
    };
    format!(
        "Exported {part} up to entry {} as {}: {} entries.",
        export.size,
        format.as_str(),
        export.entries
    )
}

/// The conditions that are set, in a fixed order.
#[must_use]
pub fn filter_value(filter: &Filter) -> Value {
    let mut set = Map::new();
    let mut add = |name: &str, value: Option<Value>| {
        if let Some(value) = value {
            set.insert(name.to_owned(), value);
        }
    };
    add("actor", filter.actor.clone().map(Value::from));
    add("change", filter.change.clone().map(Value::from));
    add("cluster", filter.cluster.clone().map(Value::from));
    add("from", filter.from.map(|time| json!(time)));
    add(
        "kinds",
        (!filter.kinds.is_empty()).then(|| json!(filter.kinds)),
    );
    add("outcome", filter.outcome.map(|outcome| json!(outcome)));
    add("text", filter.text.clone().map(Value::from));
    add("to", filter.to.map(|time| json!(time)));
    Value::Object(set)
}

/// What the audit entry records about an export.
pub(super) fn sent(format: Format, filter: &Filter, export: &Export) -> Value {
    let mut sent = json!({
        "format": format.as_str(),
        "filter": filter_value(filter),
        "size": export.size,
        "entries": export.entries,
        "bytes": export.bytes,
        "sha256": hex(&export.sha256),
    });
    if let (Some(bundle), Some(fields)) = (&export.bundle, sent.as_object_mut()) {
        fields.insert("bundle_sha256".to_owned(), json!(hex(&bundle.sha256)));
    }
    sent
}

/// The file name without extension. Partial exports include the start of a digest of their
/// conditions, so that several of them can be in one folder.
fn stem(size: u64, conditions: &str) -> String {
    if conditions == "{}" {
        return format!("quorate-audit-{size}");
    }
    let digest = Sha256::digest(conditions);
    format!("quorate-audit-{size}-part-{digest:.6x}")
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use quorate_audit_verify::verify::{self, TrustedInputs};

    use super::*;
    use crate::{
        ActionName,
        retention::{self, Retention},
        test_log,
    };

    /// A log of three blocks, with the first one removed, and what an export read before that.
    async fn shortened(directory: &std::path::Path) -> (Log, Vec<Hash>, StoredCheckpoint) {
        let log = test_log::open(directory).await;
        test_log::fill(&log, 600).await;
        let stored = log.checkpoint_for(None).await.unwrap();
        let before = removed(&log.read, stored.size).await.unwrap();
        let retention = Retention {
            keep_days: 400,
            archive_dir: None,
        };
        let permit = test_log::after_retention(&log).await;
        let gone = retention::remove_old(&log, &retention, &permit);
        assert_eq!(gone.await.unwrap(), Some(512));
        (log, before, stored)
    }

    #[tokio::test]
    async fn export_restarts_when_entries_are_removed() {
        let directory = tempfile::tempdir().unwrap();
        let (log, before, stored) = shortened(directory.path()).await;
        assert!(before.is_empty());
        let options = Format::Bundle.into();
        let everything = Filter::default();
        let once = log
            .export_once(before.clone(), &options, &everything, &stored, None)
            .await;
        assert!(once.is_err(), "what it knew is no more so");
        let export = log.export_after(before, &options, &everything, &stored, None);
        let export = export.await.unwrap();
        let report = verify::bundle(export.content, TrustedInputs::default()).unwrap();
        assert!(report.holds(), "{report}");
        assert_eq!((report.size, report.hidden), (600, 512));
        assert_eq!(report.shown, 88);
    }

    #[tokio::test]
    async fn unknown_action_is_read_verified_and_exported() {
        let directory = tempfile::tempdir().unwrap();
        let log = test_log::open(directory.path()).await;
        let mut newer = log
            .append(Draft::console(AuditAction::Started, "Started."))
            .await
            .unwrap();
        newer.action = "of_a_newer_version".to_owned();
        let draft = Draft::refusal(&test_log::operator(), ActionName::of(&newer), "No.");
        assert_eq!(log.append(draft).await.unwrap().known_action(), None);
        log.check().await.unwrap();
        assert!(log.shared.latch().is_none());

        for format in Format::ALL {
            let export = create(&log, &format.into(), &Filter::default(), None)
                .await
                .unwrap();
            assert_eq!(export.entries, 2, "{format:?}");
            match format {
                Format::Bundle => {
                    let report = verify::bundle(export.content, TrustedInputs::default()).unwrap();
                    assert!(report.holds(), "{report}");
                }
                Format::Jsonl | Format::Csv | Format::Ocsf => {
                    let text = std::io::read_to_string(export.content).unwrap();
                    assert!(text.contains(&newer.action), "{text}");
                }
                Format::Pdf | Format::Zip => {}
            }
        }
    }

    #[tokio::test]
    async fn export_of_tampered_log_fails_immediately() {
        let directory = tempfile::tempdir().unwrap();
        let (log, _, mut stored) = shortened(directory.path()).await;
        let all = removed(&log.read, stored.size).await.unwrap();
        // One entry fewer than its checkpoint covers.
        stored.size -= 1;
        let options = Format::Bundle.into();
        let everything = Filter::default();
        let made = log
            .export_after(all, &options, &everything, &stored, None)
            .await;
        assert!(matches!(made, Err(LogError::Unavailable { .. })));
    }
}
