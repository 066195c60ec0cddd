//! Drafts: entries without number and time, as use cases create them.

use quorate_model::{
    Actor, Approval, AuthMethod, Change, ChangeId, ClusterName, Grant, MemberId, Operator, Source,
    Timestamp, Verb,
    audit::{AuditAction, Entry, EntryCategory, EntryKind, EntrySeverity, Filter, Outcome, SCHEMA},
};
use serde_json::Value;

use crate::escape::{self, MAX_NAME, MAX_TEXT};

/// The action of a draft: an [`AuditAction`], or that of an earlier entry.
#[derive(Clone, Debug)]
pub struct ActionName(String);

impl ActionName {
    /// For the outcome of `entry`, which another version may have written.
    #[must_use]
    pub fn of(entry: &Entry) -> Self {
        Self(escape::text(&entry.action, MAX_TEXT))
    }

    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    fn known(&self) -> Option<AuditAction> {
        self.0.parse().ok()
    }
}

impl From<AuditAction> for ActionName {
    fn from(action: AuditAction) -> Self {
        Self(action.to_string())
    }
}

impl From<Verb> for ActionName {
    fn from(verb: Verb) -> Self {
        AuditAction::from(verb).into()
    }
}

/// An entry before it is written.
#[derive(Clone)]
pub struct Draft {
    pub kind: EntryKind,
    pub action: ActionName,
    pub actor: Actor,
    pub source: Source,
    pub cluster: Option<ClusterName>,
    pub group: Option<String>,
    pub member: Option<MemberId>,
    pub change: Option<ChangeId>,
    pub intent_seq: Option<u64>,
    pub outcome: Option<Outcome>,
    pub reason: Option<String>,
    pub ticket: Option<String>,
    pub text: String,
    pub seen: Value,
    pub sent: Value,
    pub received: Value,
    /// The actor's permissions.
    pub grants: Vec<Grant>,
    /// Name of the account that the entry is about.
    pub about: Option<String>,
    /// Approvals of the change.
    pub approvals: Vec<Approval>,
}

impl Draft {
    #[must_use]
    pub fn new(
        kind: EntryKind,
        action: impl Into<ActionName>,
        actor: Actor,
        source: Source,
        text: impl Into<String>,
    ) -> Self {
        Self {
            kind,
            action: action.into(),
            actor,
            source,
            cluster: None,
            group: None,
            member: None,
            change: None,
            intent_seq: None,
            outcome: None,
            reason: None,
            ticket: None,
            text: text.into(),
            seen: Value::Null,
            sent: Value::Null,
            received: Value::Null,
            grants: Vec::new(),
            about: None,
            approvals: Vec::new(),
        }
    }

    /// An entry about what `operator` did, with their permissions.
    #[must_use]
    pub fn by(
        operator: &Operator,
        kind: EntryKind,
        action: impl Into<ActionName>,
        text: impl Into<String>,
    ) -> Self {
        Self {
            grants: operator.grants.clone(),
            ..Self::new(
                kind,
                action,
                operator.actor.clone(),
                operator.source(),
                text,
            )
        }
    }

    /// An action of `operator` on accounts, tokens or sessions.
    #[must_use]
    pub fn access(
        operator: &Operator,
        action: impl Into<ActionName>,
        text: impl Into<String>,
    ) -> Self {
        Self::by(operator, EntryKind::Access, action, text).with_outcome(Outcome::Succeeded)
    }

    #[must_use]
    pub const fn with_outcome(mut self, outcome: Outcome) -> Self {
        self.outcome = Some(outcome);
        self
    }

    /// Another person, in addition to the actor, whom the text names.
    #[must_use]
    pub fn naming(mut self, name: &str) -> Self {
        self.about = Some(name.to_owned());
        self
    }

    /// Sets the account that the entry is about.
    #[must_use]
    pub fn of_account(mut self, name: &str) -> Self {
        self.sent = serde_json::json!({ "account": name });
        self.about = Some(name.to_owned());
        self
    }

    /// Sets the change that the entry is about, with its cluster, group and member.
    #[must_use]
    pub fn of_change(mut self, change: &Change) -> Self {
        self.cluster = Some(change.cluster.clone());
        self.group.clone_from(&change.group);
        self.member = change.action.member().cloned();
        self.change = Some(change.id.clone());
        self
    }

    /// Adds the person whom a filter of a read or an export names. A text may be a name, too.
    #[must_use]
    pub fn of_filter(mut self, filter: &Filter) -> Self {
        self.about = filter.actor.clone().or_else(|| filter.text.clone());
        self
    }

    /// A request of `operator` that was rejected.
    #[must_use]
    pub fn refusal(
        operator: &Operator,
        action: impl Into<ActionName>,
        text: impl Into<String>,
    ) -> Self {
        Self::by(operator, EntryKind::Refusal, action, text).with_outcome(Outcome::Refused)
    }

    /// An action of Quorate itself.
    #[must_use]
    pub fn console(action: impl Into<ActionName>, text: impl Into<String>) -> Self {
        Self::new(
            EntryKind::Console,
            action,
            console(),
            Source::default(),
            text,
        )
    }

    #[must_use]
    pub fn has_action(&self, action: AuditAction) -> bool {
        self.action.as_str() == action.as_str()
    }

    /// Whether the entry records a refusal or a failure. Such entries are limited per person and
    /// minute.
    #[must_use]
    pub fn is_refusal(&self) -> bool {
        matches!(self.outcome, Some(Outcome::Refused | Outcome::Failed))
            && self.intent_seq.is_none()
            && !matches!(
                self.actor.means,
                AuthMethod::Console | AuthMethod::CommandLine
            )
    }

    /// Whether the entry is recorded even on a full disk: sign-ins, revocations, outcomes of
    /// running changes, everything that frees space, and stopping what would go on once there is space.
    pub(super) fn is_essential(&self) -> bool {
        const ACTIONS: &[AuditAction] = &[
            AuditAction::SignIn,
            AuditAction::SignOut,
            AuditAction::SessionEnded,
            AuditAction::SessionRenewed,
            AuditAction::IdentityChanged,
            AuditAction::BreakGlassLink,
            AuditAction::BreakGlassSignIn,
            AuditAction::LinkCreated,
            AuditAction::PasswordSet,
            AuditAction::StepUp,
            AuditAction::AccountDisabled,
            AuditAction::TokenRevoked,
            AuditAction::PasskeyRemoved,
            AuditAction::AuditAcknowledged,
            AuditAction::AuditKeyRenewed,
            AuditAction::ChangeCancelled,
            AuditAction::ChangeWaitCancelled,
            AuditAction::PlanCancelled,
            AuditAction::PlanPaused,
            AuditAction::PlanWithdrawn,
            AuditAction::PolicyPaused,
        ];
        let action = self.action.known();
        let by_console = self.kind != EntryKind::Intent && self.actor.means == AuthMethod::Console;
        self.kind == EntryKind::Outcome
            || self.intent_seq.is_some()
            || matches!(action, Some(AuditAction::Denied | AuditAction::PlanDenied))
            || (!self.is_refusal()
                && (by_console || action.is_some_and(|action| ACTIONS.contains(&action))))
    }

    /// Approximate size in the log, indexes included.
    #[must_use]
    pub fn stored_bytes(&self) -> u64 {
        const INDEXED: usize = 500;
        let entry = self.clone().escaped().finish(0, Timestamp::default(), 0);
        let bytes = serde_json::to_vec(&entry).map_or(0, |bytes| bytes.len());
        u64::try_from(bytes + INDEXED).unwrap_or(u64::MAX)
    }

    /// Truncates all texts and escapes control characters, as they are stored.
    pub(super) fn escaped(mut self) -> Self {
        self.actor = escape::actor(self.actor);
        self.source = escape::source(self.source);
        // It is in an index, and PostgreSQL refuses index rows of more than 2,704 bytes.
        self.cluster = self
            .cluster
            .map(|name| escape::text(&name.0, MAX_NAME).into());
        self.group = self.group.map(|name| escape::text(&name, MAX_TEXT));
        self.member = self.member.map(|id| escape::text(&id.0, MAX_TEXT).into());
        self.reason = self.reason.map(|text| escape::text(&text, MAX_TEXT));
        self.ticket = self.ticket.map(|text| escape::text(&text, MAX_TEXT));
        self.text = escape::text(&self.text, MAX_TEXT);
        self.about = self.about.map(|name| escape::text(&name, MAX_TEXT));
        self.seen = escape::value(self.seen);
        self.sent = escape::value(self.sent);
        self.received = escape::value(self.received);
        for approval in &mut self.approvals {
            approval.by = escape::actor(approval.by.clone());
            approval.reason = escape::text(&approval.reason, MAX_TEXT);
        }
        for grant in &mut self.grants {
            for name in grant
                .selector
                .clusters
                .iter_mut()
                .chain(&mut grant.selector.tags)
            {
                *name = escape::text(name, MAX_TEXT);
            }
        }
        self
    }

    /// Builds the stored entry from an escaped draft, without the fields that only the writer
    /// knows.
    pub(super) fn finish(self, seq: u64, time: Timestamp, running_ms: u64) -> Entry {
        Entry {
            origin: Some(self.actor.means.origin()),
            grants: self.grants,
            approvals: self.approvals,
            running_ms: Some(running_ms),
            schema: Some(SCHEMA),
            writer: Some(env!("CARGO_PKG_VERSION").to_owned()),
            mapping_version: None,
            severity: Some(EntrySeverity::of(self.outcome, self.action.known()).to_string()),
            category: Some(EntryCategory::of(self.kind, self.action.known()).to_string()),
            id: None,
            took_ms: None,
            clock_synced: None,
            sealed: Vec::new(),
            seq,
            time,
            kind: self.kind,
            action: self.action.0,
            actor: self.actor,
            source: self.source,
            cluster: self.cluster,
            group: self.group,
            member: self.member,
            change: self.change,
            intent_seq: self.intent_seq,
            outcome: self.outcome,
            reason: self.reason,
            ticket: self.ticket,
            text: self.text,
            seen: self.seen,
            sent: self.sent,
            received: self.received,
        }
    }
}

/// Quorate itself as the actor.
#[must_use]
pub fn console() -> Actor {
    Actor {
        issuer: "console".to_owned(),
        subject: "console".to_owned(),
        name: "Quorate".to_owned(),
        means: AuthMethod::Console,
    }
}

/// Actor of a request without a verified identity.
#[must_use]
pub fn nobody(name: &str) -> Actor {
    Actor {
        issuer: "none".to_owned(),
        subject: "unauthenticated".to_owned(),
        name: name.to_owned(),
        means: AuthMethod::Nobody,
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::test_log;

    #[tokio::test]
    async fn long_names_from_a_request_are_recorded() {
        let directory = tempfile::tempdir().unwrap();
        let log = test_log::open(directory.path()).await;
        // PostgreSQL would compress a text that repeats itself.
        let letter = |number: u32| char::from_u32(0x4e00 + number * 7_919 % 20_000).unwrap();
        let long: String = (0..2_000).map(letter).collect();
        let mut draft =
            Draft::refusal(&test_log::operator(), AuditAction::ReadAudit, "No.").naming(&long);
        draft.cluster = Some(long.into());
        log.append(draft).await.unwrap();
    }
}
