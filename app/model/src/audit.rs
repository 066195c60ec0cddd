//! The audit log as the server shares it with the browser. Entries are written once and
//! never change.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{Actor, Approval, ChangeId, ClusterName, Grant, MemberId, Origin, Source, Timestamp};

mod action;

pub use action::{AuditAction, RequestEnd};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum EntryKind {
    /// Written durably before anything is sent.
    Intent,
    /// The result of an intent.
    Outcome,
    /// A request that was not permitted or not valid; nothing was sent.
    Refusal,
    /// Sign-ins, sign-outs, accounts, tokens, sessions.
    Access,
    /// Quorate itself: start, stop, configuration, an intent left open by a crash.
    Console,
}

impl EntryKind {
    pub const ALL: [Self; 5] = [
        Self::Intent,
        Self::Outcome,
        Self::Refusal,
        Self::Access,
        Self::Console,
    ];

    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Intent => "intent",
            Self::Outcome => "outcome",
            Self::Refusal => "refusal",
            Self::Access => "access",
            Self::Console => "console",
        }
    }

    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.as_str() == text)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum Outcome {
    Succeeded,
    Failed,
    Refused,
    Unknown,
}

impl Outcome {
    pub const ALL: [Self; 4] = [Self::Succeeded, Self::Failed, Self::Refused, Self::Unknown];

    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Succeeded => "succeeded",
            Self::Failed => "failed",
            Self::Refused => "refused",
            Self::Unknown => "unknown",
        }
    }

    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        Self::ALL
            .into_iter()
            .find(|outcome| outcome.as_str() == text)
    }
}

/// One entry. Its exact bytes are stored; `seq` is gapless from 1.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Entry {
    pub seq: u64,
    pub time: Timestamp,
    pub kind: EntryKind,
    /// As in REST: `promote`, …; also `sign_in`, `sign_out`, `account_created`, `token_created`, …
    // A string, because other versions write actions that `AuditAction` does not have.
    pub action: String,
    pub actor: Actor,
    #[serde(default)]
    pub source: Source,
    #[serde(default)]
    pub cluster: Option<ClusterName>,
    /// The group, if the cluster is a program with many groups.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    #[serde(default)]
    pub member: Option<MemberId>,
    #[serde(default)]
    pub change: Option<ChangeId>,
    /// For an outcome: the sequence number of its intent.
    #[serde(default)]
    pub intent_seq: Option<u64>,
    #[serde(default)]
    pub outcome: Option<Outcome>,
    #[serde(default)]
    pub reason: Option<String>,
    #[serde(default)]
    pub ticket: Option<String>,
    /// One sentence for the list.
    pub text: String,
    /// The state that the decision was based on: revision, leader, term, membership, checks.
    #[serde(default)]
    pub seen: Value,
    /// What was sent to the backend, without secrets.
    #[serde(default)]
    pub sent: Value,
    /// The response of the backend.
    #[serde(default)]
    pub received: Value,
    /// What caused the entry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<Origin>,
    /// The actor's grants when the entry was written.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub grants: Vec<Grant>,
    /// For an intent that needed approval: who approved it, when and why.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub approvals: Vec<Approval>,
    /// Milliseconds since Quorate started, by the monotonic clock.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub running_ms: Option<u64>,
    /// The schema version of the entry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub schema: Option<u16>,
    /// The program version that wrote the entry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub writer: Option<String>,
    /// A digest prefix of the rules that mapped the actor to roles.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mapping_version: Option<String>,
    /// `info` or `warning`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub severity: Option<String>,
    /// One of `change`, `sign_in`, `accounts`, `log`, `console`, `access`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub category: Option<String>,
    /// Globally unique, also outside this log: a UUID of version 7 (RFC 9562).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// For an outcome: milliseconds since its intent was recorded, by the monotonic clock. Absent
    /// if an earlier run of Quorate wrote the intent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub took_ms: Option<u64>,
    /// Whether the machine's clock was recently synchronized with a time server, if the machine
    /// reports it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock_synced: Option<bool>,
    /// Personal data, each part encrypted with a key of that person: `KEY.BOX`. Without the key,
    /// the rest of the entry does not identify the person. After decryption only the parts remain
    /// whose key was destroyed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sealed: Vec<String>,
}

/// The schema version of new entries.
pub const SCHEMA: u16 = 1;

/// Replaces the name of a person whose key was destroyed.
pub const ERASED: &str = "(erased)";

impl Entry {
    /// `None` if another version wrote an action that this one does not know.
    #[must_use]
    pub fn known_action(&self) -> Option<AuditAction> {
        self.action.parse().ok()
    }

    #[must_use]
    pub fn has_action(&self, action: AuditAction) -> bool {
        self.action == action.as_str()
    }
}

/// The values of [`Entry::severity`] that this version writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::Display)]
#[strum(serialize_all = "snake_case")]
pub enum EntrySeverity {
    Info,
    Warning,
}

impl EntrySeverity {
    #[must_use]
    pub fn of(outcome: Option<Outcome>, action: Option<AuditAction>) -> Self {
        match outcome {
            Some(Outcome::Failed | Outcome::Refused | Outcome::Unknown) => Self::Warning,
            Some(Outcome::Succeeded) | None => {
                action.map_or(Self::Info, |action| action.classification().1)
            }
        }
    }
}

/// The values of [`Entry::category`] that this version writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::Display)]
#[strum(serialize_all = "snake_case")]
pub enum EntryCategory {
    Change,
    SignIn,
    Accounts,
    Log,
    Console,
    Access,
}

impl EntryCategory {
    #[must_use]
    pub fn of(kind: EntryKind, action: Option<AuditAction>) -> Self {
        let of_action = action.and_then(|action| action.classification().0);
        match kind {
            EntryKind::Intent | EntryKind::Outcome => Self::Change,
            EntryKind::Console => of_action.unwrap_or(Self::Console),
            EntryKind::Refusal | EntryKind::Access => of_action.unwrap_or(Self::Access),
        }
    }
}

/// One row of the audit page: an intent (or a single event) with its latest outcome.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Row {
    pub entry: Entry,
    pub outcome: Option<Entry>,
}

/// Where a search from new to old entries has paused.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SearchPosition {
    /// The oldest entry that was searched. The search continues before it.
    pub before: u64,
    /// The day of that entry, in UTC. Not its time, because the user may not be allowed to read it.
    pub day: String,
    /// The number of entries that are not searched yet.
    pub remaining: u64,
}

/// What to list. An entry must match all conditions that are set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Filter {
    pub from: Option<Timestamp>,
    pub to: Option<Timestamp>,
    pub cluster: Option<String>,
    pub actor: Option<String>,
    /// Entry kinds as in REST; empty means all.
    pub kinds: Vec<EntryKind>,
    pub outcome: Option<Outcome>,
    pub change: Option<String>,
    /// Contained in the name of the person, cluster, group or member, in the ticket, or in the
    /// entry's sentence. Upper and lower case are the same.
    pub text: Option<String>,
}

/// The protection status of the log: how far it is signed and copied.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct LogStatus {
    /// The sequence number of the newest entry.
    pub entries: u64,
    /// The number of entries that retention removed from the beginning of the log. Only their
    /// hashes remain.
    pub removed: u64,
    /// The log's name, once something was signed.
    pub log: Option<String>,
    /// The number of entries that the newest checkpoint covers.
    pub signed: u64,
    pub signed_at: Option<Timestamp>,
    /// When all entries were last compared with their signed hashes.
    pub checked_at: Option<Timestamp>,
    /// IDs of the keys that signed it.
    pub keys: Vec<String>,
    /// Copies of checkpoints outside Quorate.
    pub copies: Vec<CopyStatus>,
    /// Scheduled reports.
    pub reports: Vec<ReportStatus>,
    /// Status of the report deliveries, by recipient.
    pub deliveries: Vec<DeliveryStatus>,
    /// Why the log rejects writes. While it does, Quorate sends nothing to any cluster.
    pub trouble: Option<String>,
    /// Whether an administrator must acknowledge `trouble` before signing resumes.
    pub to_acknowledge: bool,
    /// The newest entry that acknowledges missing entries before it.
    pub incomplete_before: Option<u64>,
}

/// The status of one scheduled report.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ReportStatus {
    pub name: String,
    /// When the next report is due.
    pub next: Timestamp,
    /// When the newest report was due, if there is one.
    pub last: Option<Timestamp>,
    /// The file of the newest report.
    pub file: Option<String>,
    /// Why a due report could not be created. Quorate retries.
    pub error: Option<String>,
}

/// The status of report deliveries to one destination.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct DeliveryStatus {
    /// The name of the destination.
    pub to: String,
    /// The number of reports not yet delivered.
    pub waiting: u64,
    /// The number of reports that cannot be delivered because their files were lost or changed.
    pub set_aside: u64,
    /// The file of the newest report delivered since Quorate started, and when.
    pub last: Option<String>,
    pub at: Option<Timestamp>,
    /// Why the oldest report could not be delivered. Quorate retries.
    pub error: Option<String>,
}

/// How far one external copy is up to date.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct CopyStatus {
    pub name: String,
    /// The number of entries that its newest checkpoint covers.
    pub reaches: u64,
    /// When it last acknowledged a checkpoint.
    pub at: Option<Timestamp>,
    /// The number of signed entries that it does not cover.
    pub behind: u64,
    /// It has lagged for too long.
    pub alarm: bool,
    pub error: Option<String>,
    /// The destination sends no acknowledgement: a checkpoint was sent, but delivery is
    /// unconfirmed.
    pub handed_over: bool,
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use strum::VariantArray as _;

    use super::*;

    #[test]
    fn absent_fields_are_not_written_back() {
        let stored = r#"{"seq":7,"time":"2026-11-21T14:00:00.000Z","kind":"intent","action":"promote","actor":{"issuer":"local","subject":"0193","name":"ada","means":"password"},"source":{"peer":"10.0.0.7","user_agent":null,"request_id":null,"session":null},"cluster":"demo","member":"node-4","change":"0193-a","intent_seq":null,"outcome":null,"reason":"capacity","ticket":null,"text":"Promote node-4","seen":{},"sent":{},"received":null}"#;
        let entry: Entry = serde_json::from_str(stored).unwrap();
        assert_eq!((entry.origin, entry.running_ms), (None, None));
        assert_eq!(serde_json::to_string(&entry).unwrap(), stored);
    }

    /// Signed entries and the filters of other systems have these names.
    #[test]
    fn actions_keep_their_stored_names() {
        let actual: Vec<String> = AuditAction::VARIANTS
            .iter()
            .map(|&action| {
                let category = EntryCategory::of(EntryKind::Console, Some(action));
                let severity = EntrySeverity::of(None, Some(action));
                format!("{action} {category} {severity}")
            })
            .collect();
        let stored: Vec<&str> = include_str!("audit/actions.txt").lines().collect();
        assert_eq!(actual, stored);
    }

    #[test]
    fn entry_origin_survives_serialization() {
        let stored = r#"{"seq":7,"time":"2026-11-21T14:00:00.000Z","kind":"intent","action":"promote","actor":{"issuer":"local","subject":"0193","name":"ci","means":"token"},"text":"Promote node-4"}"#;
        let mut entry: Entry = serde_json::from_str(stored).unwrap();
        entry.origin = Some(entry.actor.means.origin());
        entry.grants = vec![Grant::everywhere(crate::AccessRole::Operator)];
        entry.running_ms = Some(12);
        entry.schema = Some(SCHEMA);
        entry.category = Some(EntryCategory::of(entry.kind, entry.known_action()).to_string());
        entry.sealed = vec!["key.box".to_owned()];
        let written = serde_json::to_string(&entry).unwrap();
        assert!(written.contains(r#""origin":"token""#), "{written}");
        assert_eq!(serde_json::from_str::<Entry>(&written).unwrap(), entry);
    }
}
