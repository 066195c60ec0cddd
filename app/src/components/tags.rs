//! Small tags for roles and states. Their texts and outlines differ, so colour is not needed to read them.

use leptos::prelude::*;
use quorate_domain::{
    text::{change_state_label, member_state_label},
    urgency::{cluster_severity, quorum_severity},
};
use quorate_model::{
    ActivityTone, ChangeState, ClusterSummary, ClusterView, MaintenanceState, MemberState,
    PlanState, Quorum, Role, Severity,
};

use crate::words;

/// The background colour of a tag or notice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tone {
    Plain,
    Ok,
    Warn,
    Bad,
}

impl Tone {
    #[must_use]
    pub const fn class(self) -> &'static str {
        match self {
            Self::Plain => "tone-plain",
            Self::Ok => "tone-ok",
            Self::Warn => "tone-warn",
            Self::Bad => "tone-bad",
        }
    }

    #[must_use]
    pub const fn of_state(state: MemberState) -> Self {
        match state {
            MemberState::InStep => Self::Ok,
            MemberState::CatchingUp
            | MemberState::Unconfirmed
            | MemberState::Starting
            | MemberState::NoLeader => Self::Warn,
            MemberState::Unreachable | MemberState::Sealed | MemberState::NotReplicating => {
                Self::Bad
            }
            MemberState::NotStarted | MemberState::Removed | MemberState::Unknown => Self::Plain,
        }
    }

    /// A member in maintenance is expected to fail.
    #[must_use]
    pub const fn of_member(state: MemberState, in_maintenance: bool) -> Self {
        if in_maintenance {
            Self::Plain
        } else {
            Self::of_state(state)
        }
    }

    #[must_use]
    pub const fn of_plan(state: PlanState) -> Self {
        match state {
            PlanState::Proposed
            | PlanState::AwaitingApproval
            | PlanState::Cancelled
            | PlanState::Denied => Self::Plain,
            PlanState::Running | PlanState::Waiting | PlanState::Paused => Self::Warn,
            PlanState::Succeeded => Self::Ok,
            PlanState::Stopped => Self::Bad,
        }
    }

    #[must_use]
    pub const fn of_maintenance(state: MaintenanceState) -> Self {
        match state {
            MaintenanceState::Waiting | MaintenanceState::Overdue => Self::Warn,
            MaintenanceState::Active | MaintenanceState::Ending | MaintenanceState::Ended => {
                Self::Plain
            }
        }
    }

    #[must_use]
    pub const fn of_severity(severity: Severity) -> Self {
        match severity {
            Severity::Critical => Self::Bad,
            Severity::Warning => Self::Warn,
            Severity::Info => Self::Plain,
        }
    }

    /// The ring, the sentence and the tags of a cluster all have this tone.
    #[must_use]
    pub fn of_view(view: &ClusterView) -> Self {
        cluster_severity(view.verdict, &view.quorum, &view.issues)
            .map_or(Self::Ok, Self::of_severity)
    }

    /// The same for its row in a list.
    #[must_use]
    pub fn of_summary(row: &ClusterSummary) -> Self {
        cluster_severity(row.verdict, &row.quorum, &row.issues).map_or(Self::Ok, Self::of_severity)
    }

    /// For a predicted or recorded membership, which has no issues.
    #[must_use]
    pub fn of_quorum(quorum: &Quorum) -> Self {
        quorum_severity(quorum).map_or(Self::Ok, Self::of_severity)
    }

    #[must_use]
    pub const fn of_activity(tone: ActivityTone) -> Self {
        match tone {
            ActivityTone::Neutral | ActivityTone::Planned => Self::Plain,
            ActivityTone::Ok => Self::Ok,
            ActivityTone::Warning => Self::Warn,
            ActivityTone::Critical => Self::Bad,
        }
    }

    #[must_use]
    pub const fn of_change(state: ChangeState) -> Self {
        match state {
            ChangeState::Queued
            | ChangeState::Cancelled
            | ChangeState::AwaitingApproval
            | ChangeState::Expired => Self::Plain,
            ChangeState::Running | ChangeState::Unknown => Self::Warn,
            ChangeState::Succeeded => Self::Ok,
            ChangeState::Failed | ChangeState::Denied => Self::Bad,
        }
    }
}

/// A word on a coloured background.
#[component]
pub fn Tag(tone: Tone, #[prop(into)] text: String) -> impl IntoView {
    view! { <span class=format!("tag {}", tone.class())>{text}</span> }
}

/// The role of a member, or "leader".
#[component]
pub fn RoleTag(role: Role, leads: bool) -> impl IntoView {
    let (class, word) = match (leads, role) {
        (true, _) => ("tag role role-leader", words::LEADER),
        (false, Role::Voter) => ("tag role role-voter", words::role(role)),
        (false, Role::Learner) => ("tag role role-learner", words::role(role)),
        (false, Role::Witness) => ("tag role role-witness", words::role(role)),
    };
    view! { <span class=class>{word}</span> }
}

/// The state of a member, with a second tag during its maintenance.
#[component]
pub fn StateTag(state: MemberState, #[prop(optional)] in_maintenance: bool) -> impl IntoView {
    let tone = Tone::of_member(state, in_maintenance);
    let class = format!("tag {} state-{}", tone.class(), slug(state));
    view! {
        <span class=class>{member_state_label(state)}</span>
        {in_maintenance.then(|| view! { " " <span class="tag role role-voter">{words::IN_MAINTENANCE}</span> })}
    }
}

/// The name of the state in CSS classes.
#[must_use]
pub const fn slug(state: MemberState) -> &'static str {
    match state {
        MemberState::InStep => "in-step",
        MemberState::CatchingUp => "catching-up",
        MemberState::Unreachable => "unreachable",
        MemberState::NotReplicating => "not-replicating",
        MemberState::Starting => "starting",
        MemberState::NoLeader => "no-leader",
        MemberState::NotStarted => "not-started",
        MemberState::Sealed => "sealed",
        MemberState::Unconfirmed => "unconfirmed",
        MemberState::Removed => "removed",
        MemberState::Unknown => "unknown",
    }
}

/// The state of a change.
#[component]
pub fn ChangeTag(state: ChangeState) -> impl IntoView {
    view! { <Tag tone=Tone::of_change(state) text=change_state_label(state)/> }
}
