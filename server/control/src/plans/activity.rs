//! The events of plans and maintenance.

use std::collections::{BTreeMap, BTreeSet};

use quorate_model::{ClusterName, EventCause, EventKind, Maintenance, Plan, PlanState};

use crate::Monitor;

/// Records a new state of `plan`. `before` is `None` for a new plan.
pub(super) fn record_plan(monitor: &Monitor, before: Option<PlanState>, plan: &Plan) {
    // Running and waiting alternate with each manual step.
    let goes_on = before.is_some_and(PlanState::is_active) && plan.state.is_active();
    if goes_on || before == Some(plan.state) {
        return;
    }
    let now = monitor.core.now();
    let began = plan.steps.iter().find_map(|step| step.started_at);
    let why_paused = plan.waiting_for.clone();
    let why_paused = why_paused.filter(|_| plan.state == PlanState::Paused);
    let actor = plan.actor().map(|actor| actor.name.clone());
    let members: BTreeSet<_> = plan
        .steps
        .iter()
        .filter_map(|step| step.member_id.clone())
        .collect();
    // The outcome of a plain success says no more than the state.
    let has_news =
        plan.state != PlanState::Succeeded || plan.steps.iter().any(|step| step.is_skipped);
    let what = EventKind::Plan {
        member_ids: members.into_iter().collect(),
        title: plan.title.clone(),
        state: plan.state,
        was_paused: before == Some(PlanState::Paused),
        outcome: plan.outcome.clone().filter(|_| has_news).or(why_paused),
        cause: EventCause {
            actor: actor.unwrap_or_default(),
            reason: plan.reason.clone(),
            ticket: plan.ticket.clone(),
        },
        lasted_ms: began
            .or(plan.created_at)
            .map_or(0, |start| now.since(start)),
    };
    let id = Some(plan.id.as_str());
    monitor.events.add_of_plan(&plan.cluster, now, what, id);
}

/// Records the grant or the end of a maintenance. Each cluster learns only of its own members.
pub(super) fn record_maintenance(
    monitor: &Monitor,
    before: &Maintenance,
    maintenance: &Maintenance,
) {
    if before.is_granted() == maintenance.is_granted() {
        return;
    }
    let mut by_cluster: BTreeMap<&ClusterName, Vec<String>> = BTreeMap::new();
    for member in &maintenance.members {
        let names = by_cluster.entry(&member.cluster).or_default();
        names.push(member.name.clone());
    }
    let now = monitor.core.now();
    for (cluster, members) in by_cluster {
        let what = if maintenance.is_granted() {
            EventKind::MaintenanceStarted {
                members,
                expected_ms: maintenance.request.duration_ms,
                cause: EventCause {
                    actor: maintenance.requested_by.name.clone(),
                    reason: maintenance.request.reason.clone(),
                    ticket: maintenance.request.ticket.clone(),
                },
            }
        } else {
            EventKind::MaintenanceEnded {
                members,
                lasted_ms: maintenance.granted_at.map_or(0, |at| now.since(at)),
                outcome: maintenance.outcome.clone(),
            }
        };
        monitor
            .events
            .add_of_plan(cluster, now, what, maintenance.plan.as_deref());
    }
}
