//! The rows of a report's tables: their limit, and single entries such as rejections.

use quorate_model::{
    AuthMethod, Timestamp,
    audit::{AuditAction, Entry, EntryKind, Outcome},
};

use crate::{names::Name, recorded_state::RecordedState, words::Words};

/// Maximum length of a text in a row, in characters.
const MAX_TEXT: usize = 700;

/// The first `MAX_ROWS` rows of a table, and how many there are in total.
#[derive(Clone, Debug)]
pub struct Rows<T, const MAX_ROWS: usize> {
    pub rows: Vec<T>,
    pub total: u64,
}

impl<T, const MAX_ROWS: usize> Default for Rows<T, MAX_ROWS> {
    fn default() -> Self {
        Self {
            rows: Vec::new(),
            total: 0,
        }
    }
}

impl<T, const MAX_ROWS: usize> Rows<T, MAX_ROWS> {
    /// Counts a row, and adds it if the table has room.
    pub fn add(&mut self, row: impl FnOnce() -> T) {
        self.total += 1;
        if self.rows.len() < MAX_ROWS {
            self.rows.push(row());
        }
    }

    /// For rows that do not arrive in the order of the table.
    pub fn insert<K: Ord>(&mut self, row: T, order: impl Fn(&T) -> K) {
        self.total += 1;
        let at = self
            .rows
            .partition_point(|other| order(other) < order(&row));
        self.rows.insert(at, row);
        self.rows.truncate(MAX_ROWS);
    }

    /// The notice that the table with this title does not have all rows.
    pub fn notice(&self, words: Words, title: &str) -> Option<String> {
        let shown = u64::try_from(self.rows.len()).unwrap_or(u64::MAX);
        (shown < self.total).then(|| words.capped(title, shown, self.total))
    }
}

/// Why something is on the first page, most important first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Exception {
    Recovery,
    /// A person has overridden a safeguard.
    Forced,
    Emergency,
}

impl Exception {
    pub fn of(entry: &Entry) -> impl Iterator<Item = Self> + use<> {
        let of_action = match entry.known_action() {
            Some(AuditAction::Recover | AuditAction::BackupRestored | AuditAction::StoreOlder) => {
                Some(Self::Recovery)
            }
            Some(
                AuditAction::MaintenanceForced
                | AuditAction::AcceptCluster
                | AuditAction::ClusterUnblocked
                | AuditAction::AuditAcknowledged,
            ) => Some(Self::Forced),
            _ => None,
        };
        let is_emergency = entry.actor.means == AuthMethod::BreakGlass
            || entry.has_action(AuditAction::BreakGlassLink);
        let of_action = of_action.filter(|_| entry.kind != EntryKind::Refusal);
        of_action
            .into_iter()
            .chain(is_emergency.then_some(Self::Emergency))
    }
}

/// A single entry that is no part of a job: a change to access, a rejection, a failed sign-in.
#[derive(Clone, Debug)]
pub struct OtherRow {
    pub seq: u64,
    pub time: Timestamp,
    pub actor: Name,
    pub means: AuthMethod,
    pub from: Option<String>,
    pub action: String,
    pub cluster: Option<String>,
    pub member: Option<String>,
    pub text: String,
    pub reason: Option<String>,
    pub outcome: Option<Outcome>,
    pub exception: Option<Exception>,
}

impl<const MAX_ROWS: usize> Rows<OtherRow, MAX_ROWS> {
    /// Marks the row of entry `seq` as failed, as the later entry `failure` reports. Returns whether the
    /// table has this row.
    pub fn fail(&mut self, seq: u64, failure: &Entry) -> bool {
        let found = self.rows.binary_search_by_key(&seq, |row| row.seq);
        let Some(row) = found.ok().and_then(|index| self.rows.get_mut(index)) else {
            return false;
        };
        row.outcome = failure.outcome;
        row.text = format!("{} {}", row.text, failure.text);
        true
    }
}

impl OtherRow {
    pub fn new(entry: &Entry, cut: &mut u64) -> Self {
        Self {
            seq: entry.seq,
            time: entry.time,
            actor: Name::of(&entry.actor),
            means: entry.actor.means,
            from: Some(entry.source.address().to_owned()).filter(|address| !address.is_empty()),
            action: entry.action.clone(),
            cluster: cluster_and_group(entry),
            member: member_name(entry),
            text: shortened(Some(&entry.text), cut).unwrap_or_default(),
            reason: shortened(entry.reason.as_deref(), cut),
            outcome: entry.outcome,
            exception: Exception::of(entry).next(),
        }
    }
}

/// `cut` counts the texts that were shortened.
pub fn shortened(text: Option<&str>, cut: &mut u64) -> Option<String> {
    let text = text.filter(|text| !text.is_empty())?;
    Some(match text.char_indices().nth(MAX_TEXT) {
        Some((at, _)) => {
            *cut += 1;
            format!("{}…", text.get(..at).unwrap_or_default())
        }
        None => text.to_owned(),
    })
}

/// The cluster and, in a multi-group program, the group.
pub fn cluster_and_group(entry: &Entry) -> Option<String> {
    let cluster = entry.cluster.as_ref()?;
    Some(match &entry.group {
        Some(group) => format!("{cluster}/{group}"),
        None => cluster.to_string(),
    })
}

/// The name of the entry's member, as the cluster was when the entry was written.
pub fn member_name(entry: &Entry) -> Option<String> {
    let id = entry.member.as_ref()?;
    let state = RecordedState::of(&entry.seen);
    let name = state.as_ref().and_then(|state| state.name_of(id.as_str()));
    let name = name.unwrap_or(id.as_str());
    (!id.is_generated(name)).then(|| name.to_owned())
}
