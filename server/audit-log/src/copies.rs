//! External copies of the audit log. They reveal if an attacker who has both the disk and the key
//! deletes the newest entries.
//!
//! A destination receives either signed checkpoints or all entries. Each destination has its own
//! position in the log and its own timeout, so a slow one delays neither the log nor the others.

use std::{sync::Arc, time::Duration};

use futures::future::BoxFuture;
use quorate_audit_verify::{
    checkpoint::{Checkpoint, Signed},
    tree::{BLOCK, BLOCK_LEVEL, Frontier, Hash},
};
use quorate_domain::timestamp::Timestamp;

use super::{Draft, Log, trouble::Trouble};
use crate::{
    LogError,
    tables::{acknowledgements, checkpoints, entries, removals},
};

mod copy_loop;
mod file;
mod lag;

pub use file::FileSink;

/// Timeout of one delivery.
const COPY_TIMEOUT: Duration = Duration::from_secs(10);
/// Default lag time after which Quorate raises an alarm for a copy.
pub(super) const ALARM_AFTER: Duration = Duration::from_secs(60);

/// What a destination receives.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum CopyKind {
    /// The newest signed checkpoint, whenever there is a new one.
    #[default]
    Checkpoints,
    /// Every signed entry in order, starting with the first.
    Entries,
}

/// The settings of a destination.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SinkSettings {
    /// Its display name; must be unique.
    pub name: String,
    /// Its label in metrics; must not contain confidential data.
    pub label: String,
    pub kind: CopyKind,
    /// Maximum lag time before an alarm.
    pub alarm_after: Duration,
    /// Whether the destination confirms what it stored. Syslog does not.
    pub acknowledges: bool,
}

impl SinkSettings {
    /// Settings for acknowledged checkpoints, with an alarm after one minute and `name` as label.
    #[must_use]
    pub fn new(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            label: name.to_owned(),
            kind: CopyKind::Checkpoints,
            alarm_after: ALARM_AFTER,
            acknowledges: true,
        }
    }
}

/// One delivery to a destination. The same delivery may arrive twice; `size` and the entry numbers
/// identify it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CopyDelivery {
    /// The log's name.
    pub log: String,
    /// Number of entries the checkpoint covers, or the number of the last entry.
    pub size: u64,
    pub content: DeliveryContent,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DeliveryContent {
    /// The signed note, verbatim, and when it was signed.
    Checkpoint { note: String, time: Timestamp },
    /// Entry numbers and exact bytes, none empty, in order and without gaps.
    Entries(Vec<(u64, Vec<u8>)>),
}

impl CopyDelivery {
    /// Number of the first entry; for a checkpoint, its size.
    #[must_use]
    pub fn first(&self) -> u64 {
        match &self.content {
            DeliveryContent::Checkpoint { .. } => self.size,
            DeliveryContent::Entries(entries) => entries.first().map_or(self.size, |(seq, _)| *seq),
        }
    }

    /// The content as one text: the note, or the exact entries, one per line.
    #[must_use]
    pub fn body(&self) -> Vec<u8> {
        match &self.content {
            DeliveryContent::Checkpoint { note, .. } => note.clone().into_bytes(),
            DeliveryContent::Entries(entries) => entries
                .iter()
                .flat_map(|(_, bytes)| bytes.iter().copied().chain([b'\n']))
                .collect(),
        }
    }
}

/// A destination for external copies.
pub trait AuditSink: Send + Sync {
    fn settings(&self) -> &SinkSettings;

    /// Stores the delivery. Returns `Ok` only once it is stored, or sent if the destination does
    /// not acknowledge. The error is a readable reason without secrets.
    fn store<'a>(&'a self, delivery: &'a CopyDelivery) -> BoxFuture<'a, Result<(), String>>;

    /// The newest checkpoint that the destination has, if it can report it. `log` is the log's name
    /// (empty before the first signature) and `size` the number of entries in it.
    fn newest_checkpoint<'a>(
        &'a self,
        _log: &'a str,
        _size: u64,
    ) -> BoxFuture<'a, Result<Option<String>, String>> {
        Box::pin(async { Ok(None) })
    }
}

/// Starts copying the log to these destinations, each independently.
///
/// If a destination has more entries than the log, or different ones, the log was tampered with.
/// Then nothing is signed or copied until an administrator acknowledges that. A destination with
/// checkpoints of another log receives nothing, and its status shows the reason.
///
/// # Errors
/// `Read`. A failed copy is not an error: the status shows it.
pub async fn start(audit: &Log, destinations: Vec<Arc<dyn AuditSink>>) -> Result<(), LogError> {
    audit.shared.set_copies(&destinations);
    // In parallel: startup waits only for the slowest destination or its timeout.
    let compared = destinations
        .iter()
        .map(|destination| audit.compare(&**destination));
    let compared = futures::future::join_all(compared).await;
    for (destination, comparison) in destinations.into_iter().zip(compared) {
        let comparison = comparison?;
        let settings = destination.settings().clone();
        let name = destination.settings().name.clone();
        let lag_watch = lag::watch(audit.clone(), name, settings);
        audit.tasks.loops.spawn(lag_watch);
        if comparison != Comparison::Never {
            let copying = copy_loop::run(audit.clone(), destination, comparison);
            audit.tasks.copies.spawn(copying);
        }
    }
    Ok(())
}

impl Log {
    /// Compares the log with what the destination already has, and decides whether to copy to it.
    async fn compare(&self, destination: &dyn AuditSink) -> Result<Comparison, LogError> {
        let (audit, now, settings) = (self, self.now(), destination.settings());
        let have = entries::size(&audit.read).await?;
        let copied = audit.shared.reaches(&settings.name);
        if copied > have {
            let why = format!("it has already received entry {copied}, but the log ends at {have}");
            audit.report_mismatch(destination, why, None);
            return Ok(Comparison::Unknown(NOT_ACKNOWLEDGED.to_owned()));
        }
        let log = audit.name();
        let note = destination.newest_checkpoint(log.as_deref().unwrap_or_default(), have);
        let note = tokio::time::timeout(COPY_TIMEOUT, note).await;
        let note = match note.unwrap_or_else(|_| Err("no response in time".to_owned())) {
            Ok(Some(note)) => note,
            Ok(None) => return Ok(Comparison::Agrees),
            Err(error) => {
                let failed = Err(error.clone());
                audit.shared.copied(&settings.name, failed, now);
                return Ok(Comparison::Unknown(error));
            }
        };
        match audit.check_note(&note).await? {
            Verdict::Agrees(size) => {
                if settings.kind == CopyKind::Checkpoints {
                    audit.shared.copied(&settings.name, Ok(size), now);
                }
            }
            Verdict::Foreign(why) => {
                let failed = Err(why.clone());
                audit.shared.copied(&settings.name, failed, now);
                let text = format!("Copying to {} has stopped: {why}.", settings.name);
                let draft = Draft::console("audit_copy_failed", text);
                audit.append_or_warn(draft).await;
                return Ok(Comparison::Never);
            }
            // The destination is evidence of the tampering, so nothing is added to it.
            Verdict::Disagrees(why) => {
                audit.report_mismatch(destination, why, Some(note));
                return Ok(Comparison::Unknown(NOT_ACKNOWLEDGED.to_owned()));
            }
            Verdict::Acknowledged => {}
        }
        Ok(Comparison::Agrees)
    }
}

/// Result of comparing the log with a destination.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Comparison {
    /// No contradiction, or nothing to compare.
    Agrees,
    /// The comparison is not possible yet, with the reason. It is repeated before the destination
    /// receives anything.
    Unknown(String),
    /// The destination belongs to another log and must not receive anything.
    Never,
}

/// Why nothing is copied while tampering is suspected.
const NOT_ACKNOWLEDGED: &str = "an administrator must first acknowledge the suspected tampering";

enum Verdict {
    Agrees(u64),
    /// It contradicts the log, but an administrator has acknowledged that.
    Acknowledged,
    /// Not a checkpoint of this log.
    Foreign(String),
    Disagrees(String),
}

impl Log {
    fn report_mismatch(&self, destination: &dyn AuditSink, why: String, note: Option<String>) {
        let name = destination.settings().name.clone();
        self.shared
            .report_tampering(&Trouble::CopyDiffers { name, why }, note);
    }

    /// Compares the log with the checkpoint saved in `quorate.db`.
    ///
    /// # Errors
    /// `Read`.
    pub async fn verify_saved_checkpoint(&self, remembered: &str) -> Result<(), LogError> {
        let Ok(signed) = Signed::parse(remembered) else {
            return Ok(());
        };
        if let Some(trouble) = self.contradiction(&signed.checkpoint).await?
            && !self.is_acknowledged(remembered).await?
        {
            self.shared
                .report_tampering(&trouble, Some(remembered.to_owned()));
        }
        Ok(())
    }

    /// How the log contradicts one of its own signed checkpoints; `None` if it does not.
    async fn contradiction(&self, checkpoint: &Checkpoint) -> sqlx::Result<Option<Trouble>> {
        let (have, signed) = (entries::size(&self.read).await?, checkpoint.size);
        if signed > have {
            return Ok(Some(Trouble::Truncated { have, signed }));
        }
        let same = self.root_at(signed).await? == Some(checkpoint.root);
        Ok((!same).then_some(Trouble::Changed { size: signed }))
    }

    /// Whether an administrator has acknowledged that this checkpoint contradicts the log.
    async fn is_acknowledged(&self, evidence: &str) -> sqlx::Result<bool> {
        let all = acknowledgements::all(&self.read).await?;
        Ok(all.iter().any(|it| it.covers(evidence)))
    }

    /// The root hash of the tree over the first `size` entries.
    async fn root_at(&self, size: u64) -> sqlx::Result<Option<Hash>> {
        let mut frontier = Frontier::default();
        for block in checkpoints::blocks(&self.read, size / BLOCK).await? {
            if frontier.append_subtree(BLOCK_LEVEL, block).is_err() {
                return Ok(None);
            }
        }
        for leaf in removals::leaves_of(&self.read, frontier.size(), size).await? {
            frontier.append(leaf);
        }
        Ok((frontier.size() == size).then(|| frontier.root()))
    }

    /// The log's name, once it has a signing key.
    fn name(&self) -> Option<String> {
        let newest = self.shared.newest.borrow().clone();
        let signed = newest.and_then(|stored| stored.note.lines().next().map(str::to_owned));
        signed.or_else(|| {
            let keys = self.keys.read().ok()?;
            keys.first().map(|key| key.public().key().name.clone())
        })
    }

    async fn check_note(&self, note: &str) -> Result<Verdict, LogError> {
        let Ok(signed) = Signed::parse(note) else {
            return Ok(Verdict::Foreign(
                "it contains something else than checkpoints".to_owned(),
            ));
        };
        let checkpoint = signed.checkpoint;
        if self.name().is_none_or(|origin| origin != checkpoint.origin) {
            let why = format!(
                "it contains checkpoints of another log, {}",
                checkpoint.origin
            );
            return Ok(Verdict::Foreign(why));
        }
        let Some(trouble) = self.contradiction(&checkpoint).await? else {
            return Ok(Verdict::Agrees(checkpoint.size));
        };
        if self.is_acknowledged(note).await? {
            return Ok(Verdict::Acknowledged);
        }
        let size = checkpoint.size;
        Ok(Verdict::Disagrees(match trouble {
            Trouble::Truncated { have, .. } => {
                format!("it reaches entry {size}, but the log ends at {have}")
            }
            _ => format!("it has other content for the first {size} entries"),
        }))
    }
}
