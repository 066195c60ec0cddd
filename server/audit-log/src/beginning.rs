//! The first and last entry of each run. The first entry reports how the previous run ended: after
//! a crash or a machine failure there is a gap in which nothing was monitored or recorded.

use std::collections::BTreeSet;

use quorate_model::{
    Timestamp,
    audit::{AuditAction, Entry, EntryKind, Filter, Outcome},
};
use serde_json::{Value, json};
use tokio::sync::watch;

use super::{Draft, Log, MAX_PAGE_SIZE, reading};
use crate::{
    LogError,
    error::Trouble,
    tables::{checkpoints::StoredCheckpoint, entries},
};

/// Field of the startup entry with the configuration digest.
const CONFIGURATION: &str = "configuration";

/// Field of startup and shutdown entries with the store's generation.
const GENERATION: &str = "store_generation";

fn of_generation(generation: Option<u64>) -> Value {
    generation.map_or(Value::Null, |number| json!({ GENERATION: number }))
}

/// State of the log when this run started.
pub struct PreviousRun {
    last: Option<Entry>,
    /// Configuration digest of the previous run, if recorded.
    configuration: Option<String>,
    stopped: bool,
    /// Store generation of the newest startup or shutdown entry that has one.
    pub generation: Option<u64>,
    /// Number of entries that the newest checkpoint covers.
    signed: Option<u64>,
}

impl PreviousRun {
    /// The version of the role mapping in the previous run, if it had one.
    #[must_use]
    pub fn role_mapping(&self) -> Option<&str> {
        self.last.as_ref()?.mapping_version.as_deref()
    }
}

/// Notifies whenever the log was signed.
pub struct Signatures(watch::Receiver<Option<StoredCheckpoint>>);

impl Signatures {
    /// Waits for the next signature; `false` if there will be none.
    pub async fn next(&mut self) -> bool {
        self.0.changed().await.is_ok()
    }
}

impl Log {
    /// Reads how the previous run left the log. Call it before this run writes anything.
    ///
    /// # Errors
    /// `Read`.
    pub async fn before(&self) -> Result<PreviousRun, LogError> {
        let last = match entries::size(&self.read).await? {
            0 => None,
            last => entries::one(&self.read, last).await?,
        };
        let last = last.as_deref().map(entries::read_back).transpose()?;
        let run = entries::last_run(&self.read, u64::MAX).await?;
        let run = run
            .map(|(_, bytes)| entries::read_back(&bytes))
            .transpose()?;
        let generation = entries::last_of_runs(&self.read, &format!("/sent/{GENERATION}")).await?;
        let started = entries::last_started(&self.read).await?;
        // Unreadable entries are reported by the checks of the whole log.
        let started = started.and_then(|bytes| entries::read_back(&bytes).ok());
        let field = started
            .as_ref()
            .and_then(|entry| entry.seen.get(CONFIGURATION));
        let configuration = field.and_then(Value::as_str).map(str::to_owned);
        let signed = self
            .shared
            .newest
            .borrow()
            .as_ref()
            .map(|checkpoint| checkpoint.size);
        Ok(PreviousRun {
            last,
            configuration,
            stopped: run
                .as_ref()
                .is_none_or(|entry| entry.has_action(AuditAction::Stopped)),
            generation,
            signed,
        })
    }

    /// Records that this run starts, and its configuration, which is only read at startup.
    ///
    /// # Errors
    /// `Unavailable`.
    pub async fn started(
        &self,
        version: &str,
        configuration: Option<&str>,
        generation: Option<u64>,
        before: &PreviousRun,
        now: Timestamp,
    ) -> Result<Entry, LogError> {
        let mut text = format!("Quorate {version} started.");
        let mut draft = Draft::console(AuditAction::Started, "");
        draft.sent = of_generation(generation);
        if let Some(last) = &before.last {
            draft.seen = json!({
                "last_entry": last.seq,
                "last_time": last.time,
                "stopped": before.stopped,
                "signed": before.signed,
                "gap_ms": now.since(last.time),
            });
            if now < last.time {
                text.push_str(
                    " The clock is earlier than the time of the last entry: times before and after this entry cannot be compared.",
                );
            }
            if !before.stopped {
                text.push_str(
                    " It was not stopped properly before: nothing is recorded between entry ",
                );
                text.push_str(&format!(
                    "{} of {} and now.",
                    last.seq,
                    last.time.in_words()
                ));
            }
        }
        if let Some(now) = configuration {
            let field = [(CONFIGURATION.to_owned(), json!(now))];
            match &mut draft.seen {
                Value::Object(seen) => seen.extend(field),
                seen => *seen = Value::Object(field.into_iter().collect()),
            }
            if before
                .configuration
                .as_deref()
                .is_some_and(|previous| previous != now)
            {
                text.push_str(" Its configuration has changed since the last start.");
            }
        }
        draft.text = text;
        self.append(draft).await
    }

    /// Records that this run ends and how many cluster events were lost: those are not audit
    /// entries.
    ///
    /// # Errors
    /// `Unavailable`.
    pub async fn stopped(
        &self,
        version: &str,
        generation: Option<u64>,
        events_not_kept: u64,
    ) -> Result<Entry, LogError> {
        let mut draft = Draft::console(AuditAction::Stopped, format!("Quorate {version} stopped."));
        draft.sent = of_generation(generation);
        if events_not_kept > 0 {
            draft.seen = json!({ "events_not_kept": events_not_kept });
            draft.text.push_str(&format!(
                " {events_not_kept} events of clusters could not be saved."
            ));
        }
        self.append(draft).await
    }

    /// Changes to accounts, tokens and passkeys after entry `after`, oldest first.
    ///
    /// # Errors
    /// `Read`.
    pub async fn access_since(&self, after: u64) -> Result<Vec<Entry>, LogError> {
        let filter = Filter {
            kinds: vec![EntryKind::Access],
            ..Filter::default()
        };
        let (mut after, mut found) = (after, Vec::new());
        loop {
            let page = reading::entries(self, &filter, after, MAX_PAGE_SIZE).await?;
            let Some(last) = page.last() else {
                return Ok(without_failed(found));
            };
            after = last.seq;
            let lasting = |entry: &Entry| entry.category.as_deref() != Some("sign_in");
            found.extend(page.into_iter().filter(lasting));
        }
    }

    /// Reports that `quorate.db` is older than the log.
    pub fn report_outdated_store(&self) {
        self.shared.report_tampering(&Trouble::OlderStore, None);
    }

    /// Notifies whenever the log was signed from now on.
    #[must_use]
    pub fn signatures(&self) -> Signatures {
        Signatures(self.shared.newest.subscribe())
    }

    /// The newest checkpoint, unless tampering is suspected.
    #[must_use]
    pub fn trusted_checkpoint(&self) -> Option<String> {
        let newest = self.shared.newest.borrow().clone();
        newest
            .filter(|_| self.shared.latch().is_none())
            .map(|stored| stored.note)
    }
}

/// The entries that succeeded, without those that a later entry reports as failed.
fn without_failed(entries: Vec<Entry>) -> Vec<Entry> {
    let failed = |entry: &&Entry| entry.outcome == Some(Outcome::Failed);
    let undone = entries.iter().filter(failed);
    let undone: BTreeSet<u64> = undone.filter_map(|entry| entry.intent_seq).collect();
    let done =
        |entry: &Entry| entry.outcome == Some(Outcome::Succeeded) && !undone.contains(&entry.seq);
    entries.into_iter().filter(done).collect()
}
