//! Approval by other people: which changes need it, what an approval is bound to, who may approve,
//! and which transitions are allowed.
//!
//! Pure: no clock, no store. The caller resolves accounts and tokens to people: a person is a text
//! that is the same for the same person and different for everybody else.

use quorate_model::{
    Action, ApprovalRequirement, Approvals, ChangeState, ClusterName, ClusterSelector, Plan,
    PlanState, Timestamp, Verb,
    audit::{AuditAction, RequestEnd},
};
use serde::Serialize;

use crate::{rules::planning::change::PreviewBasis, text};

/// A configured rule: which changes need approval, by how many people, and for how long.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rule {
    pub selector: ClusterSelector,
    pub actions: Vec<Verb>,
    /// The number of other people who must approve.
    pub approvals: u32,
    /// How long a request waits for approval, in milliseconds.
    pub expires_after_ms: u64,
    /// How long after the last approval the change may start, in milliseconds.
    pub execute_within_ms: u64,
}

impl Rule {
    fn covers(&self, cluster: &ClusterName, tags: &[String], verb: Verb) -> bool {
        self.selector.covers(cluster, tags) && self.actions.contains(&verb)
    }
}

/// What `verb` requires on this cluster: the strictest part of each matching rule. `None` if no
/// approval is needed.
#[must_use]
pub fn demand(
    rules: &[Rule],
    cluster: &ClusterName,
    tags: &[String],
    verb: Verb,
) -> Option<ApprovalRequirement> {
    let requirements = rules
        .iter()
        .filter(|rule| rule.approvals > 0 && rule.covers(cluster, tags, verb))
        .map(|rule| ApprovalRequirement {
            approvals: rule.approvals,
            expires_after_ms: rule.expires_after_ms,
            execute_within_ms: rule.execute_within_ms,
        });
    requirements.reduce(ApprovalRequirement::strictest)
}

/// Everything an approval is bound to. If any of it changes, the approval is no longer valid.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct Bound<'a> {
    pub change: &'a str,
    pub cluster: &'a ClusterName,
    pub group: Option<&'a str>,
    pub action: &'a Action,
    pub issuer: &'a str,
    pub subject: &'a str,
    pub reason: &'a str,
    pub ticket: Option<&'a str>,
    /// Membership, leader, term, verdict and warnings at the time of the request.
    pub basis: &'a PreviewBasis,
    pub needed: u32,
}

impl Bound<'_> {
    /// The text that is hashed: a line that names the format, then the fields in the order above,
    /// as JSON.
    #[must_use]
    pub fn canonical(&self) -> String {
        let fields = serde_json::to_string(self).unwrap_or_default();
        format!("quorate change for approval, version 1\n{fields}")
    }
}

/// What changed since the request, one sentence each. Any difference voids all approvals. In
/// addition to what invalidates a preview, a new term does.
#[must_use]
pub fn moved(then: &PreviewBasis, now: &PreviewBasis) -> Vec<String> {
    let mut moved = then.moved(now);
    if let (Some(was), Some(is)) = (then.term, now.term)
        && was != is
        && then.leader == now.leader
    {
        moved.push(text::moved_term(was.0, is.0));
    }
    moved
}

/// The state of a change that needs approval.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Stage {
    /// Too few people have approved.
    Waiting,
    /// Fully approved, not started yet.
    Approved,
    /// Started: the approvals are used up.
    Begun,
    Denied,
    Expired,
    /// The cluster changed, or a rule now refuses the change: the approvals are void.
    Void,
    /// Cancelled by the requester.
    Withdrawn,
}

/// A transition of a change that needs approval.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Act {
    /// One person approves, and more approvals are needed.
    Approve,
    /// The last missing approval.
    ApproveLast,
    Deny,
    Withdraw,
    Expire,
    MakeVoid,
    Begin,
    /// An approval lapses because its author may no longer approve.
    Lapse,
}

impl Stage {
    pub const ALL: [Self; 7] = [
        Self::Waiting,
        Self::Approved,
        Self::Begun,
        Self::Denied,
        Self::Expired,
        Self::Void,
        Self::Withdrawn,
    ];

    /// The state after `act`; `None` if the transition is not allowed.
    #[must_use]
    pub const fn after(self, act: Act) -> Option<Self> {
        match (self, act) {
            (Self::Waiting, Act::Approve) => Some(Self::Waiting),
            (Self::Waiting, Act::ApproveLast) => Some(Self::Approved),
            (Self::Waiting, Act::Deny) => Some(Self::Denied),
            (Self::Waiting | Self::Approved, Act::Lapse) => Some(Self::Waiting),
            (Self::Waiting | Self::Approved, Act::Withdraw) => Some(Self::Withdrawn),
            (Self::Waiting | Self::Approved, Act::Expire) => Some(Self::Expired),
            (Self::Waiting | Self::Approved, Act::MakeVoid) => Some(Self::Void),
            (Self::Approved, Act::Begin) => Some(Self::Begun),
            _ => None,
        }
    }

    /// The state of a change that needs approval. A change that ran and ended maps to
    /// [`Self::Begun`].
    #[must_use]
    pub const fn of(state: ChangeState) -> Self {
        match state {
            ChangeState::AwaitingApproval => Self::Waiting,
            ChangeState::Queued => Self::Approved,
            ChangeState::Denied => Self::Denied,
            ChangeState::Expired => Self::Expired,
            ChangeState::Cancelled => Self::Void,
            ChangeState::Running
            | ChangeState::Succeeded
            | ChangeState::Failed
            | ChangeState::Unknown => Self::Begun,
        }
    }

    /// A plan that does not wait for approval maps to [`Self::Begun`].
    #[must_use]
    pub fn of_plan(plan: &Plan) -> Self {
        match (plan.state, &plan.approvals) {
            (PlanState::AwaitingApproval, Some(approvals)) => Self::of_open(approvals),
            _ => Self::Begun,
        }
    }

    /// Of a request that has neither started nor ended.
    #[must_use]
    pub fn of_open(approvals: &Approvals) -> Self {
        if approvals.is_complete() {
            Self::Approved
        } else {
            Self::Waiting
        }
    }

    /// The change state that is displayed.
    #[must_use]
    pub const fn shown(self) -> ChangeState {
        match self {
            Self::Waiting => ChangeState::AwaitingApproval,
            Self::Approved => ChangeState::Queued,
            Self::Begun => ChangeState::Running,
            Self::Denied => ChangeState::Denied,
            Self::Expired => ChangeState::Expired,
            Self::Void | Self::Withdrawn => ChangeState::Cancelled,
        }
    }
}

/// Why somebody with the permission to approve may not approve or deny this change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Objection {
    /// The change does not wait for approval, or no longer.
    NotWaiting,
    TooLate,
    /// They requested the change, through any account or token.
    OwnRequest,
    /// Each person counts once.
    AlreadyApproved,
}

/// The facts that decide whether somebody may approve or deny.
#[derive(Clone, Copy, Debug)]
pub struct ApprovalContext<'a> {
    pub stage: Stage,
    pub until: Timestamp,
    /// The person who requested the change.
    pub requester: &'a str,
    /// The people who approved.
    pub approved: &'a [String],
}

impl ApprovalContext<'_> {
    /// Why `person` may not approve the change at `now`.
    #[must_use]
    pub fn approval_objection(&self, person: &str, now: Timestamp) -> Option<Objection> {
        self.decision_objection(person, now).or_else(|| {
            let again = self.approved.iter().any(|approved| approved == person);
            again.then_some(Objection::AlreadyApproved)
        })
    }

    /// Why `person` may not deny the change at `now`. Somebody who approved may still deny.
    #[must_use]
    pub fn decision_objection(&self, person: &str, now: Timestamp) -> Option<Objection> {
        if self.stage.after(Act::Deny).is_none() {
            return Some(Objection::NotWaiting);
        }
        if self.until <= now {
            return Some(Objection::TooLate);
        }
        (self.requester == person).then_some(Objection::OwnRequest)
    }
}

/// How an audit entry with this action ends a request; `None` if it does not.
#[must_use]
pub fn ended_by(action: AuditAction) -> Option<Stage> {
    Some(match action.request_end()? {
        RequestEnd::Denied => Stage::Denied,
        RequestEnd::Expired => Stage::Expired,
        RequestEnd::Void => Stage::Void,
        RequestEnd::Withdrawn => Stage::Withdrawn,
    })
}

#[cfg(test)]
mod tests;
