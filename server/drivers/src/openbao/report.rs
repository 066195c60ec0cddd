//! What OpenBao adds to an observation. No I/O.

use std::{collections::BTreeMap, time::Duration};

use quorate_domain::text::listed;
use quorate_model::{
    Answer, Kind, Member, MemberId, Note, Observation, Progress, SelfReport, Term,
};
use url::Url;

use super::{
    Openbao,
    answers::{
        Autopilot, AutopilotServer, AutopilotSettings, HaNode, Server, go_duration_ms, membership,
        raft_address,
    },
    evidence,
    evidence::contact_ms,
    identity::identity,
    leader::LeaderDetails,
    login::{Session, session::TokenSource},
    probe::NodeResponse,
    rejection, relayed,
    replies::is_unexpected,
};
use crate::{common::backend::Poll, http, http::RequestError};

/// After an election, autopilot considers followers unhealthy for up to this long, until they have
/// answered the new leader.
const SETTLING: Duration = Duration::from_secs(6);

pub(super) fn self_report(
    poll: &Poll<'_, Openbao>,
    node: &NodeResponse,
    id: &MemberId,
) -> Option<SelfReport> {
    if let Some(status) = &node.reported.relayed {
        return Some(relayed::self_report(poll, status, id));
    }
    let sys_leader = node.reported.sys_leader.as_ref()?;
    let own = node.own_servers().map(|servers| {
        let entry = servers.iter().find(|server| server.node_id == id.as_str());
        (
            entry.is_some_and(|entry| entry.voter),
            entry.is_some_and(|entry| entry.leader),
        )
    });
    let leads = own.map_or(node.reported.rejection.is_some(), |(_, leads)| leads);
    let claims = sys_leader.is_self && leads;
    let named = || {
        let address = raft_address(&sys_leader.leader_cluster_address);
        let hidden = node.reported.hidden_leader.as_deref();
        let api_address = hidden.unwrap_or(sys_leader.leader_address.as_str());
        // A redirect has the reported address, which Quorate may not use.
        let mut ha_nodes = poll.details.iter().flat_map(|details| &details.ha_nodes);
        let listed = ha_nodes.find(|row| Some(row.api_address.as_str()) == hidden);
        let address = listed.map_or(address, |row| raft_address(&row.cluster_address));
        let is_named = |member: &&Member| {
            member.address == address || member.api_address.as_deref() == Some(api_address)
        };
        let mut members = poll.members().iter();
        members.find(is_named).map(|member| member.id.clone())
    };
    let running = running_address(poll, &node.url);
    let configured = poll.members().iter().find(|member| member.id == *id);
    let has_moved = configured
        .zip(running)
        .is_some_and(|(member, running)| member.address != running);
    // After an election, a standby needs a moment to connect to the new leader.
    let is_cut_off =
        node.reported.health_status == STANDBY_WITHOUT_LEADER && is_leader_settled(poll);
    // Autopilot's data is seconds old, so only the leader's index is taken from it.
    let listed_index = server_of(poll, id).map(|server| server.last_index);
    let listed_index = listed_index.filter(|index| claims && *index > 0);
    let index = sys_leader.raft_committed_index.or(listed_index);
    let version = node
        .reported
        .health
        .as_ref()
        .and_then(|health| health.version.clone());
    Some(SelfReport {
        claims_leadership: claims,
        // A node's own Raft notices when the leader no longer reaches it. `sys/leader` only reads
        // the last leader from the store. If the node's own Raft had no leader in an earlier poll, it
        // has none until a later one shows otherwise.
        names_leader: match node.own_servers() {
            _ if sys_leader.is_self => Some(id.clone()),
            Some(servers) => {
                let own = servers.iter().find(|server| server.leader).map(member_id);
                if node.reported.is_configuration_old {
                    own.and_then(|_| named().filter(|_| !has_moved))
                } else {
                    own
                }
            }
            // A standby without its own copy reads the last leader from its store, even if no leader
            // reaches it.
            None => named().filter(|_| !has_moved && !is_cut_off),
        },
        term: (poll.leader_id() == Some(id))
            .then(|| term(poll, id))
            .flatten(),
        last_index: index,
        commit_index: index,
        applied_index: sys_leader.raft_applied_index,
        voter_by_own_account: own.map(|(votes, _)| votes),
        revision: node
            .own_servers()
            .map(|servers| membership(servers).revision),
        version: version.or_else(|| server_of(poll, id)?.version.clone()),
        product: node
            .reported
            .health
            .as_ref()
            .and_then(|health| health.product()),
        raft_address: running.map(str::to_owned),
        ..SelfReport::default()
    })
}

/// The present Raft address of the node at `url`, as the leader lists it.
fn running_address<'a>(poll: &'a Poll<'_, Openbao>, url: &Url) -> Option<&'a str> {
    let has_url = |row: &&HaNode| {
        let address = raft_address(&row.cluster_address);
        let reported = http::origin(&row.api_address);
        reported.is_ok_and(|api| poll.state.address_book.stable_url(address, api) == *url)
    };
    let ha_nodes = poll.details.map_or(&[][..], |details| &details.ha_nodes);
    let listed = ha_nodes.iter().find(has_url);
    let listed = listed.map(|row| raft_address(&row.cluster_address));
    let listed = listed.filter(|address| !address.is_empty());
    listed.or_else(|| poll.state.memory.addresses.raft_address_of(url))
}

/// What autopilot reports about a member. It has facts that a listener may hide in other responses.
fn server_of<'a>(poll: &'a Poll<'_, Openbao>, id: &MemberId) -> Option<&'a AutopilotServer> {
    poll.details?.autopilot.as_ref()?.servers.get(id.as_str())
}

fn member_id(server: &Server) -> MemberId {
    MemberId::from(server.node_id.as_str())
}

/// Only autopilot reports terms, and only for the leader itself are they current.
fn term(poll: &Poll<'_, Openbao>, leader: &MemberId) -> Option<Term> {
    let state = poll.details?.autopilot.as_ref()?;
    let server = state.servers.get(leader.as_str());
    let term = server
        .filter(|_| state.leader == leader.as_str())?
        .last_term;
    (term > 0).then_some(Term(term))
}

/// Adds the program's kind, pending role changes, and what autopilot and the token's permissions
/// say.
pub(super) fn complete(
    poll: &Poll<'_, Openbao>,
    observation: &mut Observation,
    token: &TokenSource,
) {
    let permissions = poll.state.memory.permissions.as_ref();
    let mut health = poll
        .own
        .iter()
        .filter_map(|node| node.reported.health.as_ref());
    if let Some(kind) = permissions.and_then(|permissions| permissions.kind) {
        observation.kind = kind;
    } else if health.any(|health| health.enterprise.is_some()) {
        observation.kind = Kind::Vault;
    }
    let autopilot = poll.details.and_then(|details| details.autopilot.as_ref());
    let members = observation.membership.iter_mut();
    for member in members.flat_map(|membership| &mut membership.members) {
        let server = autopilot.and_then(|state| state.servers.get(member.id.as_str()));
        member.wanted_role = server.and_then(|server| server.pending_role(member.role));
        member.zone = server.and_then(|server| server.redundancy_zone.clone());
    }
    observation.progress = progress(poll);
    if observation.version.is_none() {
        let leader = poll.leader_id().and_then(|id| server_of(poll, id));
        observation.version = leader.and_then(|server| server.version.clone());
    }
    let missing = missing_evidence_notes(poll, observation);
    observation.notes.extend(missing);
    observation.notes.extend(missing_heartbeat_note(poll));
    observation.notes.extend(unexpected_notes(poll));
    observation.notes.extend(unhealthy(poll));
    let rejected = rejection::note(poll, permissions, token);
    let has_ended = matches!(rejected, Some(Note::CredentialEnded { .. }));
    observation.notes.extend(rejected);
    if let Some(session) = token.session() {
        let failed = session.failure_note(poll.own.iter().copied());
        let note = failed.or_else(|| Session::pending_note(poll.own));
        observation.notes.extend(note);
    }
    if let Some(permissions) = permissions {
        if let Some(settings) = &permissions.autopilot {
            observation.notes.extend(scheduled_removals(poll, settings));
        }
        let notes = permissions.notes.iter().filter(|_| !has_ended);
        observation.notes.extend(notes.cloned());
        observation
            .capabilities
            .clone_from(&permissions.capabilities);
    } else if let Some(failure) = &poll.state.memory.permissions_failure
        && let Some(checked) = poll.state.memory.permissions_at
        && poll.leader.is_some()
    {
        observation.notes.extend(failure.note(checked));
    }
}

pub(super) fn is_leader_settled(poll: &Poll<'_, Openbao>) -> bool {
    poll.state.memory.leader_since.elapsed() > SETTLING
}

fn progress(poll: &Poll<'_, Openbao>) -> BTreeMap<MemberId, Progress> {
    let autopilot = poll.details.and_then(|details| details.autopilot.as_ref());
    let leader = poll.leader_id().map(MemberId::as_str);
    let Some(state) = autopilot.filter(|state| leader == Some(state.leader.as_str())) else {
        return BTreeMap::new();
    };
    let is_settled = is_leader_settled(poll);
    let age = poll.details.map_or(Duration::ZERO, LeaderDetails::age);
    let of = |server| member_progress(server, age, is_settled);
    state
        .servers
        .iter()
        .map(|(id, server)| (MemberId::from(id.as_str()), of(server)))
        .collect()
}

/// `age`: of autopilot's data.
fn member_progress(server: &AutopilotServer, age: Duration, is_settled: bool) -> Progress {
    // Counted from the election until the member has called the new leader.
    let last_contact_ms =
        evidence::contact_ms(server, age).filter(|_| server.last_index > 0 || is_settled);
    Progress {
        // 0 until the member has answered the present leader.
        last_index: (server.last_index > 0).then_some(server.last_index),
        last_contact_ms,
        healthy: Some(server.healthy),
        is_lost: last_contact_ms.is_some_and(|ms| ms > evidence::CONTACT_HOLDS_MS),
    }
}

/// Reports the nodes that autopilot considers unhealthy. Its data is seconds old, so under load it
/// considers healthy followers unhealthy.
fn unhealthy(poll: &Poll<'_, Openbao>) -> Option<Note> {
    let state = poll.details?.autopilot.as_ref()?;
    let is_answering = |member: &Member| {
        poll.own
            .iter()
            .any(|node| node.id() == Some(&member.id) && node.answered())
    };
    let all_answer = poll.membership?.members.iter().all(is_answering);
    let is_explained = has_new_member(state) || !is_leader_settled(poll) || !all_answer;
    if state.healthy || is_explained || poll.leader.is_none() {
        return None;
    }
    let mut members = Vec::new();
    let mut trailing = Vec::new();
    for (id, server) in state.servers.iter().filter(|(_, server)| !server.healthy) {
        members.push(MemberId::from(id.as_str()));
        if is_only_trailing(state, server) {
            trailing.push(MemberId::from(id.as_str()));
        }
    }
    Some(if members.is_empty() {
        Note::BackendUnhealthy {
            text: "Autopilot reports the cluster as unhealthy.".to_owned(),
        }
    } else {
        Note::UnhealthyMembers { members, trailing }
    })
}

/// Autopilot judges the last contact, the term and the index, and does not report which one failed.
fn is_only_trailing(state: &Autopilot, server: &AutopilotServer) -> bool {
    let contact_ms = go_duration_ms(&server.last_contact);
    contact_ms.is_some_and(|ms| ms <= evidence::CONTACT_HOLDS_MS)
        && state.servers.get(&state.leader).is_some_and(|leader| {
            server.last_term == leader.last_term && server.last_index < leader.last_index
        })
}

/// A new member is unhealthy until it has reported its index to the leader for the first time.
fn has_new_member(state: &Autopilot) -> bool {
    state
        .servers
        .values()
        .any(|server| !server.healthy && server.last_index == 0)
}

/// A voter that reports its own status.
type Voter<'a> = (&'a MemberId, &'a NodeResponse);

pub(super) fn missing_evidence_notes(
    poll: &Poll<'_, Openbao>,
    observation: &Observation,
) -> Vec<Note> {
    // A leader that is missing or rejects requests has its own issue. A new one needs some seconds.
    let leader = poll
        .leader
        .filter(|leader| leader.reported.rejection.is_none());
    let is_new = poll.state.memory.has_seen_election && !is_leader_settled(poll);
    let Some(details) = poll.details.filter(|_| leader.is_some() && !is_new) else {
        return Vec::new();
    };
    if details
        .sys_leader
        .as_ref()
        .is_some_and(|status| !status.is_self)
    {
        // It stepped down during this poll.
        return Vec::new();
    }
    let voters = poll.members().iter().filter(|member| member.role.votes());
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
        own.and_then(|status| status.raft_committed_index).is_none()
            && progress.and_then(|progress| progress.last_index).is_none()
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
pub(super) fn missing_heartbeat_note(poll: &Poll<'_, Openbao>) -> Option<Note> {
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
        id != leader && server.is_none_or(|server| go_duration_ms(&server.last_contact).is_none())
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
fn is_reported_otherwise(poll: &Poll<'_, Openbao>, why: &RequestError, path: &str) -> bool {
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

/// Vault's status for a standby that has no connection to the leader.
pub(super) const STANDBY_WITHOUT_LEADER: u16 = 474;

/// The statuses of `sys/health` at an unsealed node: the leader, and the kinds of standbys.
const UNSEALED_STATUSES: [u16; 5] = [200, 429, 472, 473, STANDBY_WITHOUT_LEADER];

/// The states of a server in autopilot.
const SERVER_STATUSES: [&str; 6] = ["leader", "voter", "non-voter", "staging", "none", ""];

pub(super) fn unexpected_notes(poll: &Poll<'_, Openbao>) -> Vec<Note> {
    let mut notes = Vec::new();
    for node in poll.own {
        let member = identity(poll, node);
        // A removed node has its own issue.
        let is_outside = member.as_ref().zip(poll.membership);
        if is_outside.is_some_and(|(id, membership)| membership.member(id).is_none()) {
            continue;
        }
        notes.extend(unexpected_at(node).map(|text| Note::BackendError { member, text }));
    }
    let failure = poll.state.memory.permissions_failure.as_ref();
    let permissions = failure
        .filter(|_| poll.leader.is_some())
        .map(|failure| &failure.why);
    let errors = poll
        .details
        .into_iter()
        .flat_map(|details| details.errors());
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

fn unexpected_at(node: &NodeResponse) -> Option<String> {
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

/// Members call their leader every 5 s. Autopilot calls a server unhealthy after this time, in
/// milliseconds.
const SILENT_MS: u64 = 10_000;

/// Whether autopilot may remove any member, and the removals that it has scheduled.
pub(super) fn scheduled_removals(
    poll: &Poll<'_, Openbao>,
    settings: &AutopilotSettings,
) -> Vec<Note> {
    let limit = go_duration_ms(&settings.dead_server_last_contact_threshold);
    let Some(limit) = limit.filter(|_| settings.cleanup_dead_servers) else {
        return Vec::new();
    };
    let silence = |member: &Member| {
        let autopilot = poll.details?.autopilot.as_ref()?;
        let server = autopilot.servers.get(member.id.as_str())?;
        contact_ms(server, poll.details?.age()).filter(|silent| *silent > SILENT_MS)
    };
    let silent = poll.members().iter();
    let mut silent: Vec<(&Member, u64)> = silent
        .filter_map(|member| Some((member, silence(member)?)))
        .collect();
    silent.sort_by_key(|(_, silent_ms)| std::cmp::Reverse(*silent_ms));
    let voters = poll
        .members()
        .iter()
        .filter(|member| member.role.votes())
        .count();
    let mut removable = removable_voters(voters, settings.min_quorum);
    let mut notes = Vec::new();
    // `min_quorum` does not protect learners.
    if removable > 0 || poll.members().len() > voters {
        notes.push(Note::RemovesSilentMembers { after_ms: limit });
    }
    for (member, silent_ms) in silent {
        if member.role.votes() {
            if removable == 0 {
                continue;
            }
            removable -= 1;
        }
        notes.push(Note::RemovalScheduled {
            member: member.id.clone(),
            at: poll.now.plus_ms(limit.saturating_sub(silent_ms)),
        });
    }
    notes
}

/// Autopilot keeps `min_quorum` voters, and never removes a majority.
fn removable_voters(voters: usize, min_quorum: u64) -> usize {
    let kept = usize::try_from(min_quorum).unwrap_or(usize::MAX);
    let minority = voters.saturating_sub(1) / 2;
    voters.saturating_sub(kept).min(minority)
}

#[cfg(test)]
mod tests {
    use super::{removable_voters, *};

    #[test]
    fn log_is_the_reason_only_with_contact_and_same_term() {
        let server = |contact: &str, last_term, last_index| AutopilotServer {
            last_contact: contact.to_owned(),
            last_term,
            last_index,
            ..AutopilotServer::default()
        };
        let state = Autopilot {
            leader: "n1".to_owned(),
            servers: BTreeMap::from([("n1".to_owned(), server("0s", 4, 5_000))]),
            ..Autopilot::default()
        };
        assert!(is_only_trailing(&state, &server("2s", 4, 100)));
        assert!(!is_only_trailing(&state, &server("11s", 4, 100)));
        assert!(!is_only_trailing(&state, &server("2s", 3, 100)));
        assert!(!is_only_trailing(&state, &server("2s", 4, 5_000)));
    }

    #[test]
    fn member_is_lost_only_by_reported_silence() {
        for (contact, last_index, age, expected) in [
            ("11s", 7, 0, true),
            ("11s", 7, 50, true),
            // The new leader has never heard from it.
            ("11s", 0, 0, true),
            // Only the cached report is old.
            ("4s", 7, 50, false),
            ("", 7, 0, false),
        ] {
            let server = AutopilotServer {
                last_contact: contact.to_owned(),
                last_index,
                ..AutopilotServer::default()
            };
            let progress = member_progress(&server, Duration::from_secs(age), true);
            assert_eq!(progress.is_lost, expected, "{contact} after {age} s");
        }
    }

    #[test]
    fn member_without_index_is_new() {
        let with = |last_index| {
            let server = AutopilotServer {
                last_index,
                ..AutopilotServer::default()
            };
            has_new_member(&Autopilot {
                servers: BTreeMap::from([("bao-4".to_owned(), server)]),
                ..Autopilot::default()
            })
        };
        assert!(with(0));
        assert!(!with(51));
    }

    #[test]
    fn autopilot_keeps_minimum_and_majority() {
        for (voters, min_quorum, expected) in [
            (3, 3, 0),
            (4, 3, 1),
            (5, 3, 2),
            (7, 3, 3),
            (7, 5, 2),
            (3, 9, 0),
        ] {
            let found = removable_voters(voters, min_quorum);
            assert_eq!(found, expected, "{voters} voters, {min_quorum} kept");
        }
    }
}
