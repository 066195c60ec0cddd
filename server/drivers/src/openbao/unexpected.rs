//! Errors and statuses that the driver cannot classify, quoted as notes. No I/O.

use quorate_model::Note;

use super::{Openbao, identity::identity, probe::NodeResponse};
use crate::{common::observation::Poll, http::HttpError};

/// Parts of the errors of an election, a seal or an audit device. If they last, they have other issues.
const KNOWN_ERRORS: [&str; 8] = [
    "forward to the active node",
    "node not active",
    "is sealed",
    "internal error",
    "context canceled",
    "leadership lost",
    "not the leader",
    "standby mode",
];

/// Vault's status for a standby that has no connection to the leader.
pub(super) const STANDBY_WITHOUT_LEADER: u16 = 474;

/// The statuses of `sys/health` at an unsealed node: the leader, and the kinds of standbys.
const UNSEALED_STATUSES: [u16; 5] = [200, 429, 472, 473, STANDBY_WITHOUT_LEADER];

/// The states of a server in autopilot.
const SERVER_STATUSES: [&str; 6] = ["leader", "voter", "non-voter", "staging", "none", ""];

/// Whether it is an error response without a known meaning. 404 means that a feature is absent.
pub(super) fn is_unexpected(why: &HttpError) -> bool {
    let HttpError::Status { status, text } = why else {
        return false;
    };
    !matches!(status, 404 | 429) && !KNOWN_ERRORS.iter().any(|known| text.contains(known))
}

pub(super) fn notes(poll: &Poll<'_, Openbao>) -> Vec<Note> {
    let mut notes = Vec::new();
    for node in poll.own {
        let member = identity(poll, node);
        // A removed node has its own issue.
        let is_outside = member.as_ref().zip(poll.membership);
        if is_outside.is_some_and(|(id, membership)| membership.member(id).is_none()) {
            continue;
        }
        notes.extend(of_node(node).map(|text| Note::BackendError { member, text }));
    }
    let permissions = poll.state.memory.permissions_error.iter();
    let permissions = permissions.filter(|_| poll.leader.is_some());
    let errors = poll.details.into_iter().flat_map(|it| it.errors());
    let errors = errors.chain(permissions).filter(|why| is_unexpected(why));
    notes.extend(errors.map(|why| Note::BackendError {
        member: None,
        text: why.to_string(),
    }));
    let autopilot = poll.details.and_then(|details| details.autopilot.as_ref());
    for (id, server) in autopilot.iter().flat_map(|state| &state.servers) {
        if !SERVER_STATUSES.contains(&server.status.as_str()) {
            notes.push(Note::BackendError {
                member: Some(id.as_str().into()),
                text: format!("autopilot reports the status \"{}\"", server.status),
            });
        }
    }
    notes
}

fn of_node(node: &NodeResponse) -> Option<String> {
    let reported = &node.reported;
    if reported.health_error.is_some() {
        return reported.health_error.clone();
    }
    // Without a health report, something else than OpenBao may have responded.
    let is_openbao = reported.health.is_some() || reported.relayed.is_some();
    let mut errors = reported.error.iter().chain(&reported.rejection);
    if let Some(why) = errors.find(|why| is_openbao && is_unexpected(why)) {
        return Some(why.to_string());
    }
    let status = reported.health_status;
    let is_unsealed = node.answered() && reported.health.is_some();
    (is_unsealed && !UNSEALED_STATUSES.contains(&status))
        .then(|| format!("sys/health has the status {status}"))
}
