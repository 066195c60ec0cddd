//! A policy as a pure function: from the state of a cluster, what has been observed over time, and
//! earlier plans, to one goal for the planner or the reason why there is none.

use quorate_model::{
    ClusterView, Delay, Goal, GroupRow, Hazard, Hold, IssueCode, Plan, PlanState, Policy,
    PolicyMode, PolicyState, PolicyStatus, Purpose, Registration, Reshape, Timestamp,
};

use crate::{
    rules::{
        observe::groups::GroupTable,
        planning::{plan, plan::Subject},
        preflight,
    },
    text,
};

mod needs;
mod restraint;
mod voters;
mod watch;

use needs::{Need, Needs};
pub use restraint::{PastPlan, REMEMBERED_MS, Restraint};
pub use watch::Watch;

pub use crate::rules::issues::policy::add_conflict_of_program;

/// How many clusters policies repair at the same time. More failures than that have a common cause.
pub const MAX_REPAIRS: usize = 3;

/// All that a decision is based on.
#[derive(Clone, Copy, Debug)]
pub struct PolicySituation<'a> {
    pub policy: &'a Policy,
    pub registration: &'a Registration,
    /// The cluster, or the program with many groups.
    pub cluster: &'a ClusterView,
    pub group_table: Option<&'a GroupTable>,
    /// The cluster again, or some of its [`groups_to_examine`].
    pub views: &'a [ClusterView],
    pub watch: &'a Watch,
    pub restraint: &'a Restraint,
    pub new_nodes: &'a [NewNode],
    /// The open plan with the goal [`Goal::Reshape`], or else one that [`is_chore`].
    pub own_plan: Option<&'a Plan>,
    /// The number of other clusters with a plan that [`is_repairing`].
    pub other_repairs: usize,
}

/// A discovered node that runs at an address in `join_allowed`, and belongs to no cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewNode {
    pub address: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PolicyDecision {
    pub status: PolicyStatus,
    pub order: Option<Order>,
    /// It comes and goes all the time, so it is not worth an event.
    pub is_routine: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Order {
    /// Start or propose this preview, which has its reason.
    Submit(Box<Plan>),
    /// Cancel this plan.
    Withdraw(Box<Plan>),
}

#[must_use]
pub fn decide(situation: &PolicySituation<'_>, now: Timestamp) -> PolicyDecision {
    let Some((plan, shape)) = situation
        .own_plan
        .and_then(|plan| Some((plan, shape_of(plan)?)))
    else {
        return match hold(situation) {
            Some(Hold::Maintenance) => held_by_maintenance(situation, now),
            Some(hold) => PolicyDecision {
                order: displaced_chore(situation, now),
                ..held(&hold)
            },
            None => choose(situation, now),
        };
    };
    // Its own plan is no reason to hold back.
    let without_work = |view: &ClusterView| ClusterView {
        plan: view.plan.clone().filter(|other| other.id != plan.id),
        running_change: view
            .running_change
            .clone()
            .filter(|_| !plan.state.is_active()),
        ..view.clone()
    };
    let views: Vec<ClusterView> = situation.views.iter().map(without_work).collect();
    let situation = PolicySituation {
        cluster: &without_work(situation.cluster),
        views: &views,
        ..*situation
    };
    let state = match plan.state {
        PlanState::Proposed | PlanState::AwaitingApproval => PolicyState::Proposed,
        PlanState::Paused => PolicyState::Waiting,
        _ => PolicyState::Acting,
    };
    let aim = text::policy_aim(shape, situation.cluster);
    let mut decision = match hold(&situation) {
        Some(paused @ Hold::Paused(_)) => held(&paused),
        _ => PolicyDecision::new(state, text::policy_plan(&aim, plan.state)),
    };
    decision.status.plan = Some(plan.id.clone());
    decision.order =
        is_obsolete(&situation, plan, shape, now).then(|| Order::Withdraw(Box::new(plan.clone())));
    decision
}

/// Whether the plan can end after any step without harm. It then holds up no repair.
#[must_use]
pub const fn is_chore(plan: &Plan) -> bool {
    matches!(plan.goal, Goal::Defragment)
}

/// Cancels a chore if nothing else keeps the policy from replacing a failed voter.
fn displaced_chore(situation: &PolicySituation<'_>, now: Timestamp) -> Option<Order> {
    let chore = situation.own_plan.filter(|plan| is_chore(plan))?;
    let cluster = ClusterView {
        plan: None,
        ..situation.cluster.clone()
    };
    let without = PolicySituation {
        cluster: &cluster,
        views: std::slice::from_ref(&cluster),
        ..*situation
    };
    let is_due = |need: &Need| {
        need.shape.purpose == Purpose::Replace && prepare(&without, need, now).is_ok()
    };
    (hold(&without).is_none() && Needs::new(&without, None, now).all().iter().any(is_due))
        .then(|| Order::Withdraw(Box::new(chore.clone())))
}

/// The groups of a program that may need a repair, and have the members for one.
#[must_use]
pub fn groups_to_examine(policy: &Policy, group_table: &GroupTable, limit: usize) -> Vec<String> {
    let needs_repair = |row: &&GroupRow| {
        let voters = row.voters.unwrap_or(0);
        let wanted = policy.voters.unwrap_or(voters);
        let has_learner = row.learners.is_some_and(|learners| learners > 0);
        row.leader.is_some()
            && row.answering < voters.max(wanted)
            && (has_learner || voters > wanted)
    };
    let rows = group_table.rows().filter(needs_repair).take(limit);
    rows.map(|row| row.group.clone()).collect()
}

/// Whether the plan counts towards [`MAX_REPAIRS`]. One that is paused or waits for approval does: it
/// may go on at any moment, and a common cause must not free one place after the other.
#[must_use]
pub fn is_repairing(plan: &Plan) -> bool {
    let is_started = !plan.state.is_final() && plan.state != PlanState::Proposed;
    is_started && shape_of(plan).is_some_and(|shape| shape.purpose.is_repair())
}

#[must_use]
pub const fn shape_of(plan: &Plan) -> Option<&Reshape> {
    match &plan.goal {
        Goal::Reshape { shape } => Some(shape),
        _ => None,
    }
}

impl PolicyDecision {
    /// The decision after the request for `plan` was refused for this reason.
    #[must_use]
    pub fn refused(plan: &Plan, why: &str) -> Self {
        Self::new(PolicyState::Blocked, text::policy_refused(&plan.title, why))
    }

    const fn new(state: PolicyState, sentence: String) -> Self {
        Self {
            status: PolicyStatus {
                state,
                sentence,
                until: None,
                plan: None,
                can_resume: false,
            },
            order: None,
            is_routine: false,
        }
    }
}

fn hold(situation: &PolicySituation<'_>) -> Option<Hold> {
    let cluster = situation.cluster;
    let views = situation.views;
    let all = || std::iter::once(cluster).chain(views);
    let is_in_doubt = all().flat_map(|view| &view.issues).any(|issue| {
        let mut hazard = issue
            .restriction
            .iter()
            .map(|restriction| restriction.hazard);
        issue.code == IssueCode::TwoClusters
            || hazard.any(|hazard| hazard.concerns_data() || hazard == Hazard::SeveralNames)
    });
    let is_unknown = match situation.group_table {
        Some(group_table) => !group_table.rows().any(|row| row.leader.is_some()),
        None => !preflight::check_state(cluster).is_empty(),
    };
    let is_changing = |view: &ClusterView| {
        view.running_change.is_some()
            || view
                .members
                .iter()
                .any(|member| member.wanted_role.is_some())
    };
    if let Some(pause) = &situation.restraint.pause {
        Some(Hold::Paused(pause.clone()))
    } else if cluster.read_only {
        Some(Hold::ReadOnly)
    } else if let Some(plan) = cluster.plan.as_ref().filter(|plan| plan.has_started) {
        Some(Hold::OtherPlan(plan.title.clone()))
    } else if !cluster.maintenance.is_empty() {
        Some(Hold::Maintenance)
    } else if cluster.issue(IssueCode::WorkUnreadable).is_some() {
        Some(Hold::UnreadableWork)
    } else if is_in_doubt {
        Some(Hold::DoubtfulData)
    } else if is_unknown {
        Some(Hold::UnknownState)
    } else {
        all().any(is_changing).then_some(Hold::ChangeRunning)
    }
}

fn held(hold: &Hold) -> PolicyDecision {
    let state = match hold {
        Hold::Paused(_) => PolicyState::Paused,
        _ => PolicyState::Waiting,
    };
    let mut decision = PolicyDecision::new(state, text::policy_hold(hold));
    decision.status.can_resume = matches!(hold, Hold::Paused(pause) if !pause.is_for_all);
    decision.is_routine = matches!(hold, Hold::UnknownState | Hold::ChangeRunning);
    decision
}

/// Nobody may be there to end an overdue maintenance, so people must learn that it keeps the policy off.
fn held_by_maintenance(situation: &PolicySituation<'_>, now: Timestamp) -> PolicyDecision {
    let mut ends = situation
        .cluster
        .maintenance
        .iter()
        .filter_map(|reservation| reservation.until);
    if ends.any(|until| until <= now) {
        PolicyDecision::new(
            PolicyState::Blocked,
            text::policy_held_by_overdue_maintenance(),
        )
    } else {
        held(&Hold::Maintenance)
    }
}

/// The first need that can be met now; otherwise, why the most urgent one cannot.
fn choose(situation: &PolicySituation<'_>, now: Timestamp) -> PolicyDecision {
    let mut waiting = None;
    for need in Needs::new(situation, None, now).all() {
        let aim = match (
            &need.delay,
            need.shape.members(|change| &change.demote).first(),
        ) {
            (Some(Delay::MayReturn(_) | Delay::NoLearner), Some(failed)) => {
                text::policy_replacement(failed, situation.cluster)
            }
            _ => text::policy_aim(&need.shape, situation.cluster),
        };
        match prepare(situation, &need, now) {
            Ok(plan) => {
                let sentence = text::policy_plan(&aim, PlanState::Running);
                return PolicyDecision {
                    order: Some(Order::Submit(Box::new(plan))),
                    ..PolicyDecision::new(PolicyState::Acting, sentence)
                };
            }
            Err(delay) => {
                let decision = PolicyDecision {
                    // Load comes and goes.
                    is_routine: need.shape.purpose == Purpose::Unload && need.delay.is_some(),
                    ..delayed(&aim, &delay)
                };
                waiting.get_or_insert(decision);
            }
        }
    }
    waiting.unwrap_or_else(|| {
        let sentence = text::policy_satisfied(situation.policy, situation.cluster);
        PolicyDecision::new(PolicyState::Satisfied, sentence)
    })
}

fn prepare(situation: &PolicySituation<'_>, need: &Need, now: Timestamp) -> Result<Plan, Delay> {
    let policy = situation.policy;
    let shape = &need.shape;
    let is_limited = shape.purpose.is_repair()
        && policy.mode == PolicyMode::Automatic
        && situation.other_repairs >= MAX_REPAIRS;
    let delay = need.delay.clone();
    let delay = delay.or_else(|| situation.restraint.delay(policy, shape, now));
    if let Some(delay) = delay.or(is_limited.then_some(Delay::OtherRepairs)) {
        return Err(delay);
    }
    let subject = Subject {
        view: situation.cluster,
        registration: situation.registration,
        group_table: situation.group_table,
        groups: situation.views,
    };
    let goal = Goal::Reshape {
        shape: shape.clone(),
    };
    match plan::plan(&goal, &subject) {
        Ok(plan) => Ok(Plan {
            reason: text::policy_reason(shape, policy, situation.cluster),
            ..plan
        }),
        Err(checks) => {
            let first = checks.into_iter().next().map(|check| check.text);
            Err(Delay::Refused(first.unwrap_or_default()))
        }
    }
}

fn delayed(aim: &str, delay: &Delay) -> PolicyDecision {
    let state = match delay {
        Delay::Unconfirmed(_) | Delay::MayReturn(_) | Delay::Settling(_) | Delay::Moved(_) => {
            PolicyState::Waiting
        }
        Delay::OtherRepairs
        | Delay::NoLearner
        | Delay::CannotDemote
        | Delay::NoVoterInZone
        | Delay::Refused(_)
        | Delay::AfterRepair(_)
        | Delay::AfterStop(_) => PolicyState::Blocked,
    };
    let mut decision = PolicyDecision::new(state, text::policy_delay(aim, delay));
    decision.status.until = delay.until();
    decision.status.can_resume = matches!(delay, Delay::AfterRepair(_) | Delay::AfterStop(_));
    decision
}

/// A plan that has not begun lasts while the policy would make it again. One that is no repair and
/// waits for a person gives way to a repair.
fn is_obsolete(
    situation: &PolicySituation<'_>,
    plan: &Plan,
    shape: &Reshape,
    now: Timestamp,
) -> bool {
    let has_begun = !matches!(
        plan.state,
        PlanState::Proposed | PlanState::AwaitingApproval
    );
    let is_idle = matches!(plan.state, PlanState::Waiting | PlanState::Paused);
    if has_begun && (shape.purpose.is_repair() || !is_idle) {
        return false;
    }
    if plan.state == PlanState::Proposed && situation.policy.mode == PolicyMode::Automatic {
        return true;
    }
    if let Some(hold) = hold(situation) {
        return !has_begun && !matches!(hold, Hold::UnknownState | Hold::ChangeRunning);
    }
    let is_repair_due = |need: &Need| {
        need.shape.purpose == Purpose::Replace
            && shape.purpose != Purpose::Replace
            && prepare(situation, need, now).is_ok()
    };
    // Of a program, only some groups are examined.
    let is_same = |need: &Need| {
        let mut changes = need.shape.changes.iter();
        let lasts = match need.delay {
            None => changes.all(|(group, change)| shape.changes.get(group) == Some(change)),
            // A new leader needs some seconds to report the failure again.
            Some(Delay::Unconfirmed(_)) => true,
            Some(_) => false,
        };
        need.shape.purpose == shape.purpose && lasts
    };
    let needs = Needs::new(situation, Some(shape), now).all();
    needs.iter().any(is_repair_due)
        || !has_begun
            && (!needs.iter().any(is_same)
                || situation
                    .views
                    .iter()
                    .any(|view| plan::has_other_members(plan, view)))
}

#[cfg(test)]
mod tests;
