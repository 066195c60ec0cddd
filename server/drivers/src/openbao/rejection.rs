//! Nodes that report their own status and reject requests with the token: what that means for them
//! and for the cluster. No I/O.

use std::time::{Duration, Instant};

use quorate_model::{Answer, Note, ResponseStatus, Timestamp};
use url::Url;

use super::{
    Openbao,
    login::session::TokenSource,
    permissions::Permissions,
    probe::NodeResponse,
    replies::{is_invalid_token, is_unexpected},
};
use crate::{
    common::{
        backend::{Poll, State},
        recent::Recent,
    },
    http::RequestError,
};

/// During an election nodes reject requests for a moment. Only after this time is it a fault.
const MOMENT: Duration = Duration::from_secs(2);
/// Under load, a leader answers late. Only after this time is it a fault.
const DELAY: Duration = Duration::from_secs(10);

/// What earlier polls showed.
#[derive(Debug, Default)]
pub(super) struct Rejections {
    /// Nodes that have accepted the token.
    accepted: Recent<Url, ()>,
    /// Since when nodes reject all requests.
    since: Recent<Url, Instant>,
}

pub(super) fn rejects_token(node: &NodeResponse) -> bool {
    node.reported
        .rejection
        .as_ref()
        .is_some_and(is_invalid_token)
}

/// Completes the responses of nodes that rejected a request, or that forwarded it.
pub(super) fn classify(
    state: &mut State<Openbao>,
    responses: &mut [NodeResponse],
    token: &TokenSource,
) {
    let session = token.session();
    let has_login_failed =
        session.is_some_and(|session| session.failure_note(responses.iter()).is_some());
    let rejections = &mut state.memory.rejections;
    let forwarding = &mut state.memory.forwarding;
    let accepting = responses
        .iter()
        .filter(|node| node.reported.servers.is_some());
    let is_accepted = accepting.clone().next().is_some();
    for node in accepting {
        rejections.accepted.insert(node.url.clone(), ());
    }
    let has_worked = rejections.accepted.iter().next().is_some();
    // A slow node is missing in the first responses of a poll.
    let has_recovered = |url: &Url| {
        responses
            .iter()
            .any(|node| node.url == *url && !is_failing(node))
    };
    rejections.since.retain(|url, _| !has_recovered(url));
    let mut leaders = responses.iter().filter(|node| node.claims_leadership());
    let is_leader_failing = leaders.any(is_failing);
    for node in responses {
        let leads = node.claims_leadership();
        node.reported.is_forwarded |= !leads && forwarding.forwards(&node.url);
        let Some(why) = node.reported.rejection.clone() else {
            if node.reported.is_forwarded || node.response.status == Some(ResponseStatus::Forwards)
            {
                forwarding.detect(&node.url);
            }
            continue;
        };
        node.response.status = Some(match &why {
            // The next login ends this, or the node's lag does. Its own status still counts.
            _ if session.is_some() && is_invalid_token(&why) => {
                node.answer = if has_login_failed && state.membership.is_none() {
                    why.answer()
                } else {
                    Answer::Answered
                };
                ResponseStatus::Unauthorized
            }
            RequestError::Denied { .. } => {
                let is_invalid = is_invalid_token(&why);
                let accepted_before = rejections.accepted.get(&node.url).is_some();
                // A node that alone rejects the token may hold old data. It proves nothing then.
                let concerns_all = !is_accepted || (is_invalid && accepted_before);
                node.answer = if concerns_all && state.membership.is_some() {
                    Answer::Answered
                } else {
                    why.answer()
                };
                if concerns_all && is_invalid && has_worked {
                    ResponseStatus::CredentialEnded
                } else {
                    ResponseStatus::Unauthorized
                }
            }
            // A standby only passes on the response of the leader, or waits for it.
            _ if !leads && (is_leader_failing || !is_status(&why)) => {
                forwarding.detect(&node.url);
                ResponseStatus::Forwards
            }
            // `unexpected` quotes it.
            _ if is_unexpected(&why) => ResponseStatus::NotServing,
            _ => {
                let known = rejections.since.get(&node.url).copied();
                let since = known.unwrap_or_else(Instant::now);
                rejections.since.insert(node.url.clone(), since);
                let tolerated = if is_status(&why) { MOMENT } else { DELAY };
                let lasts = since.elapsed() >= tolerated;
                node.response.restriction = lasts.then(|| restriction(&why));
                ResponseStatus::NotServing
            }
        });
    }
}

/// It rejects requests for another reason than the token.
fn is_failing(node: &NodeResponse) -> bool {
    let why = node.reported.rejection.as_ref();
    why.is_some_and(|why| !matches!(why, RequestError::Denied { .. }))
}

const fn is_status(why: &RequestError) -> bool {
    matches!(why, RequestError::Status { .. })
}

/// OpenBao executes no request that it cannot write to an audit device, and reports only an internal
/// error. If the device blocks, the request does.
fn restriction(why: &RequestError) -> String {
    match why {
        RequestError::Status { text, .. } if text.contains("internal error") => {
            "it cannot write to its audit device, usually because the disk is full".to_owned()
        }
        RequestError::TimedOut(_) => {
            "requests with a token get no response, usually because its audit device blocks"
                .to_owned()
        }
        other => other.to_string(),
    }
}

/// The issue about the token, which explains what all nodes reject.
pub(super) fn note(
    poll: &Poll<'_, Openbao>,
    permissions: Option<&Permissions>,
    token: &TokenSource,
) -> Option<Note> {
    let has_login = token.session().is_some();
    let has = |status| {
        // A login has its own notes about an invalid token.
        let own = poll.own.iter();
        let mut own = own.filter(|node| !(has_login && rejects_token(node)));
        own.any(|node| node.answered() && node.response.status == Some(status))
    };
    if has(ResponseStatus::CredentialEnded) {
        let why = end_of_token(permissions, poll.now).to_owned();
        return Some(Note::CredentialEnded { why });
    }
    let is_known = |permissions: &Permissions| {
        permissions
            .notes
            .iter()
            .any(|note| matches!(note, Note::MissingPermission { .. }))
    };
    let is_new = has(ResponseStatus::Unauthorized) && !permissions.is_some_and(is_known);
    is_new.then(|| Note::MissingPermission {
        what: "read on sys/storage/raft/configuration".to_owned(),
    })
}

/// Why the token is no longer valid, by what the server reported about it before.
fn end_of_token(permissions: Option<&Permissions>, now: Timestamp) -> &'static str {
    match permissions {
        Some(token) if token.uses_left.is_some() => {
            "it had a limited number of uses, and all are used"
        }
        Some(token) if token.expires.is_some_and(|at| at <= now) => "it has expired",
        _ => "it has expired or was revoked",
    }
}
