//! Combines the responses of one poll into an observation. No I/O; only the state changes.
//!
//! Raftadmin does not report the following, so it stays unknown:
//! - The version of any program: there is no method for it.
//! - The ID of the node that answers. Only its address identifies it. So two names for one node, or
//!   a load balancer in front of several, are noticed only at the leader, which reports its own
//!   address.
//! - The index of the configuration: read when a change needs it (see `change.rs`), not in polls.
//! - The log index of a member that does not answer: the leader's data on its followers is not
//!   available.
//! - How much the state machine has applied while entries are in its queue.
//! - The content of a snapshot: it stays with the leader, which reports only its index and term.

use std::collections::BTreeMap;

use quorate_model::{
    Answer, Capability, Kind, Member, MemberId, Membership, NodeReport, Note, Observation,
    Progress, ResponseDetails, ResponseStatus, Revision, SelfReport, Term, Verb,
};

use super::{
    answers::State,
    member_address::MemberAddress,
    poll_state::{PollState, membership_source},
    probe::{NodeResponse, RaftStatus},
};
use crate::{
    common::{
        lineage::{former_voters, leading_node, several_leaders},
        notes::{about_addresses, quote_member_errors},
    },
    http::address_of,
};

pub(super) fn build_observation(state: &mut PollState, responses: &[NodeResponse]) -> Observation {
    let reported = membership_source(state, responses).is_some();
    let membership = state
        .membership
        .clone()
        .map(|found| with_addresses(found, state));
    let nodes = match &membership {
        Some(membership) => reports(state, membership, responses),
        None => responses.iter().map(report_by_address).collect(),
    };
    let mut notes = notes(state, responses);
    if let Some(membership) = &membership {
        notes.extend(removed(membership, &nodes));
        notes.extend(differing(state, membership, responses, &nodes));
    }
    let mut observation = Observation {
        kind: Kind::Raftadmin,
        // raftadmin reports neither.
        program: None,
        version: None,
        taken_at: quorate_clock::now(),
        membership_remembered: !reported && membership.is_some(),
        progress: progress(responses, &nodes),
        membership,
        nodes,
        notes,
        capabilities: capabilities(),
    };
    quote_member_errors(&mut observation);
    observation
}

/// Adds the raftadmin addresses to the membership.
fn with_addresses(mut membership: Membership, state: &PollState) -> Membership {
    let addresses = state.address_rule.of_members(&membership);
    for member in &mut membership.members {
        let url = addresses.get(&member.id).and_then(MemberAddress::url);
        member.api_address = url.map(address_of);
    }
    membership
}

/// One report for each member, then one for each former member that still runs.
fn reports(
    state: &PollState,
    membership: &Membership,
    responses: &[NodeResponse],
) -> Vec<NodeReport> {
    let addresses = state.address_rule.of_members(membership);
    let mut reports: Vec<NodeReport> = membership
        .members
        .iter()
        .map(|member| {
            report(
                state,
                member,
                addresses.get(&member.id),
                membership,
                responses,
            )
        })
        .collect();
    for (id, url) in &state.former {
        let found = responses.iter().find(|response| response.url == *url);
        if let Some((response, status)) =
            found.and_then(|response| Some((response, response.cluster_status()?)))
        {
            reports.push(report_of(id.clone(), response, Some(status), membership));
        }
    }
    reports
}

fn report(
    state: &PollState,
    member: &Member,
    member_address: Option<&MemberAddress>,
    membership: &Membership,
    responses: &[NodeResponse],
) -> NodeReport {
    let without_response = |address: Option<String>, answer: Answer| NodeReport {
        id: member.id.clone(),
        response: ResponseDetails {
            status: address.is_some().then_some(ResponseStatus::OtherNode),
            ..ResponseDetails::default()
        },
        asked: address,
        answer,
        at: quorate_clock::now(),
        says: None,
    };
    let found = member_address
        .and_then(MemberAddress::url)
        .and_then(|url| responses.iter().find(|response| response.url == *url))
        // A leader reports its own Raft address, so it is recognized at any address.
        .filter(|response| response.reported.is_some())
        .or_else(|| responses.iter().find(|response| leads_as(response, member)))
        .or_else(|| {
            let url = member_address.and_then(MemberAddress::url)?;
            responses.iter().find(|response| response.url == *url)
        });
    match (found, member_address) {
        (Some(response), _) => match &response.reported {
            Some(status) if !state.is_own(status) => {
                let why = "a member of another cluster responds at this address";
                without_response(
                    Some(response.address()),
                    Answer::InvalidResponse(why.to_owned()),
                )
            }
            status => report_of(member.id.clone(), response, status.as_ref(), membership),
        },
        (None, Some(MemberAddress::Shared(url))) => {
            let why = "api_address_pattern results in the same address for several members";
            without_response(
                Some(address_of(url)),
                Answer::InvalidResponse(why.to_owned()),
            )
        }
        (None, _) => without_response(None, Answer::NotAsked),
    }
}

fn leads_as(response: &NodeResponse, member: &Member) -> bool {
    let from = response.cluster_status().and_then(RaftStatus::leads_from);
    from == Some(member.address.as_str())
}

fn report_of(
    id: MemberId,
    response: &NodeResponse,
    status: Option<&RaftStatus>,
    membership: &Membership,
) -> NodeReport {
    NodeReport {
        asked: Some(response.address()),
        answer: response.answer.clone(),
        response: response.response_details(),
        at: response.at,
        says: status.map(|status| self_report(&id, status, membership)),
        id,
    }
}

/// Used while no membership is known: identifies nodes by address.
fn report_by_address(response: &NodeResponse) -> NodeReport {
    NodeReport {
        id: MemberId(response.address()),
        asked: Some(response.address()),
        answer: response.answer.clone(),
        response: response.response_details(),
        at: response.at,
        says: None,
    }
}

fn self_report(id: &MemberId, status: &RaftStatus, membership: &Membership) -> SelfReport {
    let own = &status.configuration;
    let stats = &status.stats;
    let stopped = "Raft has been shut down; restart the process";
    let belongs = !own.members.is_empty();
    SelfReport {
        claims_leadership: status.leads_from().is_some(),
        names_leader: status.leader.as_ref().map(|address| {
            let named = |of: &Membership| {
                of.members
                    .iter()
                    .find(|member| member.address == *address)
                    .map(|member| member.id.clone())
            };
            named(own)
                .or_else(|| named(membership))
                .unwrap_or_else(|| MemberId(address.clone()))
        }),
        term: (stats.term > 0).then_some(Term(stats.term)),
        last_index: Some(stats.last_index),
        commit_index: stats.commit_index,
        applied_index: stats.applied_index,
        voter_by_own_account: belongs
            .then(|| own.member(id).is_some_and(|member| member.role.votes())),
        revision: belongs.then(|| own.revision.clone()),
        fault: (stats.state == State::Shutdown).then(|| stopped.to_owned()),
        ..SelfReport::default()
    }
}

/// When each follower last heard from the leader, as the follower reports it. raftadmin's leader
/// reports nothing about the others.
fn progress(responses: &[NodeResponse], nodes: &[NodeReport]) -> BTreeMap<MemberId, Progress> {
    let contacts = nodes.iter().filter_map(|node| {
        let says = node.says.as_ref().filter(|_| node.answered())?;
        says.names_leader.as_ref()?;
        let response = responses
            .iter()
            .find(|response| node.asked.as_ref() == Some(&response.address()))?;
        let progress = Progress {
            last_contact_ms: Some(response.reported.as_ref()?.stats.last_contact_ms?),
            ..Progress::default()
        };
        Some((node.id.clone(), progress))
    });
    contacts.collect()
}

fn notes(state: &PollState, responses: &[NodeResponse]) -> Vec<Note> {
    let mut notes = about_addresses(responses);
    let is_foreign = |response: &NodeResponse| {
        response
            .reported
            .as_ref()
            .is_some_and(|status| !state.is_own(status))
    };
    if responses.iter().any(is_foreign) {
        let answering = responses
            .iter()
            .filter(|response| response.cluster_status().is_some());
        notes.push(Note::TwoClusters {
            addresses: answering.map(NodeResponse::address).collect(),
        });
    }
    notes.extend(former_voters(responses, &state.former_voters, None));
    let related = responses
        .iter()
        .filter(|response| !is_foreign(response) || state.former_voters.contains(&response.url));
    notes.extend(several_leaders(related.filter_map(|node| {
        let status = node.cluster_status()?;
        let from = status.leads_from()?;
        let own = &status.configuration;
        let entry = own.voters().find(|voter| voter.address == from)?;
        leading_node(node, &entry.id, own, Some(status.stats.last_index))
    })));
    if responses.iter().any(|response| response.reported.is_some()) {
        notes.push(Note::NoAuthentication);
    }
    notes
}

fn removed(membership: &Membership, nodes: &[NodeReport]) -> Vec<Note> {
    let outside = nodes
        .iter()
        .filter(|node| node.answered() && membership.member(&node.id).is_none());
    outside
        .filter_map(|node| {
            Some(Note::RemovedStillRunning {
                member: node.id.clone(),
                address: node.asked.clone()?,
            })
        })
        .collect()
}

/// Members with another membership than the leader.
fn differing(
    state: &mut PollState,
    membership: &Membership,
    responses: &[NodeResponse],
    nodes: &[NodeReport],
) -> Option<Note> {
    let led =
        membership_source(state, responses).is_some_and(|status| status.leads_from().is_some());
    let different = nodes.iter().filter_map(|node| {
        let revision = node.says.as_ref()?.revision.clone()?;
        let differs = revision != membership.revision && membership.member(&node.id).is_some();
        (differs && led).then(|| (node.id.clone(), revision))
    });
    let different: BTreeMap<MemberId, Revision> = different.collect();
    state.differing.replace(different)
}

const ID_NOTE: &str =
    "Also enter the ID of the new member from its own configuration. raftadmin does not check it.";
const SNAPSHOT_NOTE: &str = "The snapshot stays at the leader. raftadmin cannot download it.";
const TRANSFER_NOTE: &str =
    "raftadmin does not report the new leader. Quorate finds it with the next poll.";

pub(super) fn capabilities() -> Vec<Capability> {
    let capability = |action: Verb| Capability {
        action,
        supported: true,
        note: match action {
            Verb::AddLearner => Some(ID_NOTE.to_owned()),
            Verb::Snapshot => Some(SNAPSHOT_NOTE.to_owned()),
            Verb::Transfer => Some(TRANSFER_NOTE.to_owned()),
            _ => None,
        },
        target: true,
        adds_download: false,
    };
    Verb::USUAL.into_iter().map(capability).collect()
}
