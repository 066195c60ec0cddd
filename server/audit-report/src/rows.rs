//! The rows of a report's tables: changes with their outcomes, and single entries such as rejections.

use quorate_model::{
    Approval, AuthMethod, Timestamp,
    audit::{Entry, Outcome},
};

use crate::{
    names::Name,
    recorded_state::{RecordedState, StateChange},
    words::Words,
};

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
    /// Counts a row, and adds it if the table has room. Returns its index then.
    pub fn add(&mut self, row: impl FnOnce() -> T) -> Option<usize> {
        self.total += 1;
        let index = self.rows.len();
        (index < MAX_ROWS).then(|| {
            self.rows.push(row());
            index
        })
    }

    /// The notice that the table with this title does not have all rows.
    pub fn notice(&self, words: Words, title: &str) -> Option<String> {
        let shown = u64::try_from(self.rows.len()).unwrap_or(u64::MAX);
        (shown < self.total).then(|| words.capped(title, shown, self.total))
    }
}

/// A change and its outcome.
#[derive(Clone, Debug)]
pub struct ChangeRow {
    pub seq: u64,
    pub time: Timestamp,
    /// The intent of an outcome whose intent is outside of these entries.
    pub without_intent: Option<u64>,
    pub actor: Name,
    pub means: AuthMethod,
    pub action: String,
    pub cluster: String,
    /// The member's name, or its ID if it has no name.
    pub member: Option<String>,
    pub reason: Option<String>,
    pub ticket: Option<String>,
    pub approvals: Vec<Name>,
    pub outcome: Option<ChangeOutcome>,
    pub before: Option<RecordedState>,
    pub difference: Difference,
}

/// Before and after.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Difference {
    /// One of the two states is unknown.
    Unseen,
    Same,
    Changes(Vec<StateChange>),
}

#[derive(Clone, Debug)]
pub struct ChangeOutcome {
    pub seq: u64,
    pub outcome: Option<Outcome>,
    pub text: String,
    /// The entry does not match the filter itself, but is shown with its intent.
    pub outside: bool,
}

/// A single entry: a change to access, a rejection, a failed sign-in, or an approval.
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

impl ChangeRow {
    /// `cut` counts the texts that were shortened.
    pub fn new(entry: &Entry, cut: &mut u64) -> Self {
        Self {
            seq: entry.seq,
            time: entry.time,
            without_intent: None,
            actor: Name::of(&entry.actor),
            means: entry.actor.means,
            action: entry.action.clone(),
            cluster: cluster_and_group(entry).unwrap_or_default(),
            member: member_name(entry),
            reason: shortened(entry.reason.as_deref(), cut),
            ticket: shortened(entry.ticket.as_deref(), cut),
            approvals: approvers(entry),
            outcome: None,
            before: RecordedState::of(&entry.seen),
            difference: Difference::Unseen,
        }
    }

    /// Sets the outcome, and returns the earlier one that it replaces.
    pub fn complete(&mut self, entry: &Entry, outcome: ChangeOutcome) -> Option<Outcome> {
        self.difference = match (&self.before, RecordedState::of(&entry.seen)) {
            (Some(before), Some(after)) => match before.difference(&after) {
                changes if changes.is_empty() => Difference::Same,
                changes => Difference::Changes(changes),
            },
            _ => Difference::Unseen,
        };
        self.approvals.extend(approvers(entry));
        // A new member may have got its name only now; a removed one has lost it.
        let id = entry.member.as_ref().map(|member| member.0.clone());
        if let Some(name) = member_name(entry).filter(|name| Some(name) != id.as_ref()) {
            self.member = Some(name);
        }
        self.outcome
            .replace(outcome)
            .and_then(|previous| previous.outcome)
    }
}

impl ChangeOutcome {
    pub fn new(entry: &Entry, cut: &mut u64) -> Self {
        Self {
            seq: entry.seq,
            outcome: entry.outcome,
            text: shortened(Some(&entry.text), cut).unwrap_or_default(),
            outside: false,
        }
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
        }
    }

    /// An approval of the change whose intent is `entry`: approver, time and reason.
    pub fn of_approval(entry: &Entry, approval: &Approval, cut: &mut u64) -> Self {
        Self {
            seq: approval.seq,
            time: approval.at,
            actor: Name::of(&approval.by),
            means: approval.by.means,
            from: None,
            reason: shortened(Some(&approval.reason), cut),
            ..Self::new(entry, cut)
        }
    }
}

fn shortened(text: Option<&str>, cut: &mut u64) -> Option<String> {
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
fn cluster_and_group(entry: &Entry) -> Option<String> {
    let cluster = entry.cluster.as_ref()?;
    Some(match &entry.group {
        Some(group) => format!("{cluster}/{group}"),
        None => cluster.to_string(),
    })
}

/// The name of the entry's member, as the cluster was when the entry was written.
fn member_name(entry: &Entry) -> Option<String> {
    let id = entry.member.as_ref()?.as_str();
    let state = RecordedState::of(&entry.seen);
    Some(state.map_or_else(|| id.to_owned(), |state| state.name_of(id)))
}

/// The approvers named in the entry.
fn approvers(entry: &Entry) -> Vec<Name> {
    let approvals = entry.approvals.iter();
    approvals.map(|approval| Name::of(&approval.by)).collect()
}
