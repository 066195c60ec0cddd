//! What the audit log and the activity log record about a change.

use quorate_domain::{event::EventKind, job::Change, preflight::Check, view::ClusterView};
use serde_json::{Value, json};

use crate::wording;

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
    let text = match &change.outcome {
        Some(outcome) => format!("{}: {}", change.title, wording::clause(outcome)),
        None => change.title.clone(),
    };
    EventKind::Change {
        id: change.id.clone(),
        state: change.state,
        text,
        actor: change.requested_by.name.clone(),
        ticket: change.ticket.clone(),
    }
}
