//! What happened, as it is stored. `text::activity_item` puts it into words.

use serde::{Deserialize, Serialize};

use crate::{
    ActivityKind, ChangeId, ChangeState, ClusterName, IssueCode, MemberId, PlanState, Severity,
    Term, Timestamp,
};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Event {
    pub id: u64,
    pub at: Timestamp,
    /// Empty for Quorate itself; `cluster/group` for a group.
    pub cluster: ClusterName,
    #[serde(flatten)]
    pub context: EventContext,
    #[serde(flatten)]
    pub what: EventKind,
}

/// What is known only at the time of an event.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EventContext {
    /// The name of its member, if that was a member then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub member_name: Option<String>,
    /// The plan that it belongs to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plan: Option<String>,
}

/// Who asked for a change, a plan or a maintenance, and why.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EventCause {
    pub actor: String,
    pub reason: String,
    pub ticket: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "event")]
pub enum EventKind {
    LeaderAgreed {
        member: MemberId,
        term: Option<Term>,
    },
    /// It led already when Quorate first saw the cluster.
    LeaderFound {
        member: MemberId,
        term: Option<Term>,
    },
    LeaderLost {
        member: MemberId,
    },
    QuorumLost {
        text: String,
    },
    QuorumRegained {
        lasted_ms: u64,
    },
    IssueRaised {
        code: IssueCode,
        member: Option<MemberId>,
        severity: Severity,
        /// A maintenance or a plan explains it.
        #[serde(default)]
        is_planned: bool,
        text: String,
    },
    IssueCleared {
        code: IssueCode,
        member: Option<MemberId>,
        severity: Severity,
        /// A maintenance or a plan explains it.
        #[serde(default)]
        is_planned: bool,
        text: String,
        lasted_ms: u64,
    },
    MembershipChanged {
        text: String,
        /// The members that it is about.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        member_ids: Vec<MemberId>,
    },
    /// A decision of the cluster's policy, or its pause.
    Policy {
        text: String,
    },
    Change {
        /// In the store, `id` is the ID of the event itself.
        #[serde(rename = "change")]
        id: ChangeId,
        state: ChangeState,
        #[serde(rename = "text")]
        title: String,
        outcome: Option<String>,
        #[serde(flatten)]
        cause: EventCause,
        is_snapshot: bool,
        /// It is part of a plan or a maintenance.
        is_step: bool,
        /// The members that it is about.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        member_ids: Vec<MemberId>,
    },
    Plan {
        #[serde(rename = "text")]
        title: String,
        state: PlanState,
        was_paused: bool,
        /// How it ended, or why it is paused.
        outcome: Option<String>,
        #[serde(flatten)]
        cause: EventCause,
        /// Since its first step began.
        lasted_ms: u64,
        /// The members that it is about.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        member_ids: Vec<MemberId>,
    },
    MaintenanceStarted {
        members: Vec<String>,
        expected_ms: u64,
        #[serde(flatten)]
        cause: EventCause,
    },
    MaintenanceEnded {
        members: Vec<String>,
        lasted_ms: u64,
        outcome: Option<String>,
    },
    Notified {
        receiver: String,
        /// The texts of the first issues that started.
        started: Vec<String>,
        /// The number of further issues that started.
        more: u64,
        ended: u64,
    },
    Started {
        version: String,
        /// Since the previous run; `None` at the first start.
        gap_ms: Option<u64>,
    },
    Stopped {
        /// False for a crash, which the next start records.
        is_orderly: bool,
    },
}

impl EventKind {
    #[must_use]
    pub const fn activity_kind(&self) -> ActivityKind {
        match self {
            Self::LeaderAgreed { .. } | Self::LeaderFound { .. } | Self::LeaderLost { .. } => {
                ActivityKind::Leader
            }
            Self::QuorumLost { .. }
            | Self::QuorumRegained { .. }
            | Self::IssueRaised { .. }
            | Self::IssueCleared { .. } => ActivityKind::Issue,
            Self::Change {
                is_snapshot: true, ..
            } => ActivityKind::Snapshot,
            Self::Change { .. } | Self::MembershipChanged { .. } => ActivityKind::Change,
            Self::Plan { .. } | Self::Policy { .. } => ActivityKind::Plan,
            Self::MaintenanceStarted { .. } | Self::MaintenanceEnded { .. } => {
                ActivityKind::Maintenance
            }
            Self::Notified { .. } => ActivityKind::Notification,
            Self::Started { .. } | Self::Stopped { .. } => ActivityKind::Quorate,
        }
    }

    /// The member that it is about.
    #[must_use]
    pub const fn member(&self) -> Option<&MemberId> {
        match self {
            Self::LeaderAgreed { member, .. }
            | Self::LeaderFound { member, .. }
            | Self::LeaderLost { member } => Some(member),
            Self::IssueRaised { member, .. } | Self::IssueCleared { member, .. } => member.as_ref(),
            _ => None,
        }
    }

    /// Whether it is the start or the end of an issue that a maintenance or a plan explains.
    #[must_use]
    pub const fn is_planned_issue(&self) -> bool {
        match self {
            Self::IssueRaised { is_planned, .. } | Self::IssueCleared { is_planned, .. } => {
                *is_planned
            }
            _ => false,
        }
    }

    /// Whether it counts as an effect of a running plan. Trouble never does: a row must not hide it.
    #[must_use]
    pub const fn is_usual_in_plan(&self) -> bool {
        match self {
            Self::LeaderAgreed { .. }
            | Self::LeaderLost { .. }
            | Self::MembershipChanged { .. } => true,
            Self::IssueRaised { severity, .. } | Self::IssueCleared { severity, .. } => {
                matches!(severity, Severity::Info)
            }
            Self::Change { is_step, .. } => *is_step,
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn event_kinds_survive_serialization() {
        let member = MemberId::from("n1");
        let kinds = [
            EventKind::LeaderAgreed {
                member: member.clone(),
                term: Some(Term(4)),
            },
            EventKind::LeaderLost {
                member: member.clone(),
            },
            EventKind::IssueRaised {
                code: IssueCode::MemberUnreachable,
                member: Some(member.clone()),
                severity: Severity::Warning,
                is_planned: false,
                text: "n1 does not respond.".to_owned(),
            },
            EventKind::IssueCleared {
                code: IssueCode::MemberUnreachable,
                member: Some(member),
                severity: Severity::Warning,
                is_planned: false,
                text: "n1 does not respond.".to_owned(),
                lasted_ms: 4_000,
            },
            EventKind::MembershipChanged {
                text: "n2 is now a voter.".to_owned(),
                member_ids: vec!["n2".into()],
            },
            EventKind::Change {
                id: ChangeId("c-1".to_owned()),
                state: ChangeState::Running,
                title: "Promote n2".to_owned(),
                outcome: None,
                cause: EventCause::default(),
                is_snapshot: false,
                is_step: true,
                member_ids: vec!["n2".into()],
            },
            EventKind::Stopped { is_orderly: false },
        ];
        for what in kinds {
            let event = Event {
                id: 7,
                at: Timestamp::from_unix_ms(1_795_270_972_412),
                cluster: ClusterName("demo".to_owned()),
                context: EventContext {
                    member_name: Some("bao-1".to_owned()),
                    plan: Some("p-1".to_owned()),
                },
                what,
            };
            let json = serde_json::to_string(&event).unwrap();
            assert_eq!(serde_json::from_str::<Event>(&json).unwrap(), event);
            let json = serde_json::to_string(&event.what).unwrap();
            assert_eq!(
                serde_json::from_str::<EventKind>(&json).unwrap(),
                event.what
            );
        }
    }

    #[test]
    fn event_without_required_field_is_refused() {
        let error = serde_json::from_str::<EventKind>(r#"{"event":"leader_lost"}"#).unwrap_err();
        assert!(
            error.to_string().starts_with("missing field `member`"),
            "{error}"
        );
    }
}
