//! Facts that no response of a poll contains, and what that means for the verdict. No I/O.

use quorate_domain::text::listed;
use quorate_model::{Answer, MemberId, Note, Observation};

use super::{
    Openbao, answers::go_duration_ms, leader::LeaderDetails, probe::NodeResponse,
    report::is_leader_settled, unexpected::is_unexpected,
};
use crate::{common::observation::Poll, http::HttpError};

/// A voter that reports its own status.
type Voter<'a> = (&'a MemberId, &'a NodeResponse);

pub(super) fn notes(poll: &Poll<'_, Openbao>, observation: &Observation) -> Vec<Note> {
    // A leader that is missing or rejects requests has its own issue. A new one needs some seconds.
    let leader = poll.leader.filter(|it| it.reported.rejection.is_none());
    let is_new = poll.state.memory.has_seen_election && !is_leader_settled(poll);
    let Some(details) = poll.details.filter(|_| leader.is_some() && !is_new) else {
        return Vec::new();
    };
    if details.sys_leader.as_ref().is_some_and(|it| !it.is_self) {
        // It stepped down during this poll.
        return Vec::new();
    }
    let voters = poll.members().iter().filter(|it| it.role.votes());
    let voters = voters.filter_map(|member| {
        let mut nodes = poll.own.iter().copied();
        let node = nodes.find(|node| node.id() == Some(&member.id) && node.answered())?;
        node.reported
            .relayed
            .is_none()
            .then_some((&member.id, node))
    });
    let voters: Vec<Voter<'_>> = voters.collect();
    let has_no_index = |id: &MemberId, node: &NodeResponse| {
        let own = node.reported.sys_leader.as_ref();
        let progress = observation.progress.get(id);
        own.and_then(|it| it.raft_committed_index).is_none()
            && progress.and_then(|it| it.last_index).is_none()
    };
    let unreported = |what: &str, names: Option<String>| {
        names.map(|names| Note::EvidenceMissing {
            what: format!("{what} of {names}"),
            why: "no response contains it".to_owned(),
        })
    };
    let addresses = details.ha_nodes_error.as_ref();
    let addresses = addresses.filter(|why| !is_reported_otherwise(poll, why, "sys/ha-status"));
    let notes = [
        contact(poll, details, &voters),
        unreported("the log index", names(&voters, has_no_index)),
        unreported(
            "the cluster ID",
            names(&voters, |_, node| node.cluster_id.is_none()),
        ),
        addresses.map(|why| Note::EvidenceMissing {
            what: "the addresses at which the members run".to_owned(),
            why: format!("sys/ha-status: {why}"),
        }),
    ];
    notes.into_iter().flatten().collect()
}

/// Members behind a load balancer show that they replicate only while somebody writes.
pub(super) fn of_heartbeat(poll: &Poll<'_, Openbao>) -> Option<Note> {
    let is_needed = !poll.state.address_book.shared().is_empty();
    let obstacle = poll.state.memory.heartbeat.obstacle?;
    is_needed.then(|| Note::EvidenceMissing {
        what: "whether the members replicate while no client writes".to_owned(),
        why: format!("they share one address, and {obstacle}"),
    })
}

/// Voters for which autopilot reports no contact with the leader. A voter's own Raft configuration shows
/// whether it follows. A standby that forwards requests names the last leader even after it was cut off,
/// so without autopilot nothing proves that it takes part.
fn contact(
    poll: &Poll<'_, Openbao>,
    details: &LeaderDetails,
    voters: &[Voter<'_>],
) -> Option<Note> {
    const PATH: &str = "sys/storage/raft/autopilot/state";
    let leader = poll.leader_id()?;
    let autopilot = details.autopilot.as_ref();
    let autopilot = autopilot.filter(|state| state.leader == leader.as_str());
    let is_unknown = |id: &MemberId| {
        let server = autopilot.and_then(|state| state.servers.get(id.as_str()));
        id != leader && server.is_none_or(|it| go_duration_ms(&it.last_contact).is_none())
    };
    let unknown = names(voters, |id, _| is_unknown(id))?;
    let error = details.autopilot_error.as_ref();
    let why = match error {
        Some(why) if is_unexpected(why) => return None,
        Some(why) => format!("{PATH}: {why}"),
        None => format!("{PATH} does not contain the last contact"),
    };
    let is_unproven =
        |id: &MemberId, node: &NodeResponse| is_unknown(id) && node.own_servers().is_none();
    if let Some(unproven) = names(voters, is_unproven) {
        let text = format!("nothing proves that the leader reaches {unproven}; {why}");
        return Some(Note::BackendError { member: None, text });
    }
    let is_reported = error.is_some_and(|why| is_reported_otherwise(poll, why, PATH));
    (!is_reported).then(|| Note::EvidenceMissing {
        what: format!("when the leader last had contact with {unknown}"),
        why,
    })
}

/// Whether the error has its own issue, or is a late response that the next poll repeats.
fn is_reported_otherwise(poll: &Poll<'_, Openbao>, why: &HttpError, path: &str) -> bool {
    let permissions = poll.state.memory.permissions.iter();
    let mut missing = permissions.flat_map(|permissions| &permissions.missing);
    match why.answer() {
        Answer::Silent(_) => true,
        Answer::Denied(_) => missing.any(|lacking| *lacking == path),
        _ => is_unexpected(why),
    }
}

/// The voters that lack a fact, as part of a sentence.
fn names(voters: &[Voter<'_>], lacks: impl Fn(&MemberId, &NodeResponse) -> bool) -> Option<String> {
    let lacking = voters.iter().filter(|(id, node)| lacks(id, node));
    let ids: Vec<&str> = lacking.map(|(id, _)| id.as_str()).collect();
    (!ids.is_empty()).then(|| listed(&ids))
}
