//! What the audit log and the activity log record about a change.

use quorate_model::{Action, Change, Check, ClusterView, EventCause, EventKind};
use serde_json::{Value, json};

/// The state that the decision was based on, for the audit log.
pub(crate) fn audited_state(view: &ClusterView, checks: &[Check]) -> Value {
    let members: Vec<Value> = view
        .members
        .iter()
        .map(|member| {
            json!({
                "id": member.id, "name": member.name, "role": member.role, "wanted_role": member.wanted_role,
                "state": member.state, "address": member.address, "lag": member.lag,
            })
        })
        .collect();
    json!({
        "revision": view.revision, "leader": view.leader.member, "leader_status": view.leader.status,
        "term": view.leader.term, "verdict": view.verdict, "sentence": view.sentence,
        "observed_at": view.observed_at, "age_ms": view.age_ms,
        "quorum": view.quorum, "members": members, "checks": checks,
    })
}

/// The event for the start or end of a change.
pub(crate) fn change_event(change: &Change) -> EventKind {
    EventKind::Change {
        id: change.id.clone(),
        state: change.state,
        title: change.title.clone(),
        outcome: change.outcome.clone(),
        cause: EventCause {
            actor: change.requested_by.name.clone(),
            reason: change.reason.clone(),
            ticket: change.ticket.clone(),
        },
        is_snapshot: matches!(change.action, Action::Snapshot),
        is_step: change.part_of.is_some(),
    }
}
