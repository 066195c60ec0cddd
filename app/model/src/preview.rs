//! One change: its preview, its step and the expected result.

use serde::{Deserialize, Serialize};

use crate::{Action, Check, MemberId, Needed, Picture, Revision, Role};

/// The predicted effect of a change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Preview {
    pub action: Action,
    /// "Promote n4 to voter in vault-eu"
    pub title: String,
    pub before: Picture,
    pub after: Picture,
    /// Worst first.
    pub checks: Vec<Check>,
    /// The steps, in words: a short lead, then the rest.
    pub steps: Vec<StepText>,
    /// For example what to do with the removed process.
    pub notes: Vec<String>,
    /// The equivalent command line.
    pub command: String,
    pub revision: Revision,
    pub fingerprint: String,
    /// Age of the state that the preview is based on, in milliseconds.
    pub age_ms: u64,
    /// The required approvals; also described in `steps` and `notes`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub approvals: Option<Needed>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepText {
    /// "Ask OpenBao", "Wait", "Check".
    pub lead: String,
    pub rest: String,
}

/// An action that is ready to run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PreparedChange {
    pub step: Step,
    pub expectation: Expectation,
    /// How long to poll for the expected result, in milliseconds.
    pub timeout_ms: u64,
}

/// One request to a backend.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Step {
    pub action: Action,
    /// The membership that the decision was based on, for backends with compare-and-set.
    pub revision: Revision,
    /// The leader that the decision was based on.
    pub leader: Option<MemberId>,
    /// The Raft address of the target, or of the member to read a snapshot from. It is from the
    /// configuration, never from the operator.
    pub address: Option<String>,
}

/// What must be observed before a step counts as done.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "expect")]
pub enum Expectation {
    /// A member with this ID (or with this address, if the ID is not known in advance) has this
    /// role.
    MemberHasRole {
        member: Option<MemberId>,
        address: Option<String>,
        role: Role,
    },
    MemberGone {
        member: MemberId,
    },
    /// Another member than `from` leads: `to`, if the target could be chosen.
    LeaderMoved {
        from: Option<MemberId>,
        to: Option<MemberId>,
    },
    /// The driver's own receipt is the proof (a verified snapshot).
    Receipt,
    /// The backend reports completion, and the member answers again.
    MemberAnswers {
        member: MemberId,
    },
    /// The program reports no alarm.
    NoAlarm,
    /// The cluster that responds has the history that Quorate knows.
    NotReplaced,
    /// The driver has checked the result itself.
    Response,
}

impl Expectation {
    /// Whether the cluster shows that the step was done, so that a poll can settle a lost answer.
    #[must_use]
    pub const fn is_observable(&self) -> bool {
        !matches!(
            self,
            Self::Receipt | Self::MemberAnswers { .. } | Self::NotReplaced | Self::Response
        )
    }
}
