//! Merges the responses of one poll into an observation. No I/O.

use std::collections::BTreeMap;

use quorate_model::{
    Answer, LeadingNode, Member, MemberId, Membership, NodeReport, Note, Observation,
    ResponseDetails, ResponseStatus,
};

use super::{
    backend::{Backend, Node, Poll, State},
    lineage::{former_voters, leading_node, several_leaders},
    node::{NodeResponse, NodeStatus, differing_members, find_leader, own},
    notes::{about_addresses, client_certificate, views_differ},
};
use crate::http::address_of;

pub(super) fn build<B: Backend>(
    backend: &B,
    state: &State<B>,
    responses: &[Node<B>],
    details: Option<&B::LeaderDetails>,
) -> Observation {
    let own = own(responses, state.cluster_id.as_deref());
    let reported = backend.current_membership(state, &own);
    let reported = reported.map(|(membership, _)| membership);
    let membership_remembered = reported.is_none() && state.membership.is_some();
    let membership = reported
        .or_else(|| state.membership.clone())
        .map(|found| with_addresses::<B>(found, &own, state));
    let poll = Poll {
        responses,
        own: &own,
        leader: find_leader(&own),
        details,
        state,
        membership: membership.as_ref(),
        now: quorate_clock::now(),
    };
    let mut observation = Observation {
        kind: backend.kind(),
        program: None,
        version: version(&poll),
        taken_at: poll.now,
        membership_remembered,
        nodes: reports(backend, &poll),
        progress: BTreeMap::new(),
        notes: notes(backend, &poll),
        capabilities: Vec::new(),
        membership: membership.clone(),
    };
    backend.complete(&poll, &mut observation);
    observation
}

/// The leader's version, else that of any node.
fn version<B: Backend>(poll: &Poll<'_, B>) -> Option<String> {
    let any = || poll.own.iter().find_map(|node| B::Status::version(node));
    poll.leader.and_then(B::Status::version).or_else(any)
}

/// Adds the API addresses. If a member does not answer at its own address but at another one, that one is
/// used.
fn with_addresses<B: Backend>(
    mut membership: Membership,
    own: &[&Node<B>],
    state: &State<B>,
) -> Membership {
    let answering = || own.iter().filter(|node| node.is_trusted());
    for member in &mut membership.members {
        let url = state.address_book.url_of(member);
        let elsewhere = if answering().any(|node| Some(&node.url) == url.as_ref()) {
            None
        } else {
            answering().find(|node| node.confirmed_id.as_ref() == Some(&member.id))
        };
        let url = elsewhere.map(|node| node.url.clone()).or(url);
        member.api_address = url.as_ref().map(address_of);
    }
    membership
}

fn reports<B: Backend>(backend: &B, poll: &Poll<'_, B>) -> Vec<NodeReport> {
    let mut reports: BTreeMap<MemberId, NodeReport> = BTreeMap::new();
    // At another address, each call may lead to a different member.
    let is_at_own_address =
        |node: &&&Node<B>| node.id().is_some() && poll.member_at_address(node) == node.id();
    let first = poll.own.iter().filter(is_at_own_address);
    let others = poll.own.iter().filter(|node| !is_at_own_address(node));
    for node in first.chain(others) {
        let Some(id) = backend.identity(poll, node) else {
            continue;
        };
        // What it says counts for no member.
        if node.withheld.is_some() && poll.members().iter().any(|member| member.id == id) {
            continue;
        }
        let report = NodeReport {
            asked: (!B::Status::is_forwarded(node)).then(|| node.address()),
            answer: node.answer.clone(),
            response: node.response_details(),
            at: node.at,
            says: backend.self_report(poll, node, &id),
            id: id.clone(),
        };
        // If a node answers at several addresses, a successful response counts.
        match reports.get(&id) {
            Some(other) if other.answered() || !report.answered() => {}
            _ => {
                reports.insert(id, report);
            }
        }
    }
    for member in poll.members() {
        reports
            .entry(member.id.clone())
            .or_insert_with(|| unanswered_report(poll, member));
    }
    reports.into_values().collect()
}

/// The report for a member without a response of its own.
fn unanswered_report<B: Backend>(poll: &Poll<'_, B>, member: &Member) -> NodeReport {
    let url = poll.state.address_book.url_of(member);
    let is_at_address = |node: &&Node<B>| Some(&node.url) == url.as_ref();
    let mut own = poll.own.iter().copied();
    let other = own.find(is_at_address).and_then(NodeResponse::id);
    let is_shared = |node: &&Node<B>| poll.state.address_book.is_shared(&node.url);
    let is_answered = poll.responses.iter().any(|node| is_at_address(&node));
    let answer = match (other, poll.responses.iter().find(is_at_address)) {
        (Some(other), _) => Answer::InvalidResponse(format!(
            "another {}, {other}, responds at its address",
            B::NODE
        )),
        (None, Some(_)) => {
            Answer::InvalidResponse(format!("another {} responds at its address", B::CLUSTER))
        }
        // Behind a load balancer that does not answer.
        (None, None) => match poll.responses.iter().find(is_shared) {
            Some(balancer) if !balancer.answered() => balancer.answer.clone(),
            _ => Answer::NotAsked,
        },
    };
    let balancer = poll
        .responses
        .iter()
        .find(is_shared)
        .filter(|_| url.is_none());
    let limited = balancer.and_then(|balancer| balancer.response.status);
    let limited = limited.filter(|status| *status == ResponseStatus::RateLimited);
    NodeReport {
        id: member.id.clone(),
        asked: url.as_ref().map(address_of),
        answer,
        response: ResponseDetails {
            status: is_answered.then_some(ResponseStatus::OtherNode).or(limited),
            ..ResponseDetails::default()
        },
        at: poll.now,
        says: None,
    }
}

/// Issues that all backends have.
fn notes<B: Backend>(backend: &B, poll: &Poll<'_, B>) -> Vec<Note> {
    let mut notes = about_addresses(poll.responses);
    notes.extend(client_certificate(backend.connections()));
    notes.extend(poll.state.replacement.note().or_else(|| two_clusters(poll)));
    let former = poll.state.address_book.former();
    let cluster_id = poll.state.address_book.former_cluster_id();
    let cluster_id = cluster_id.or(poll.state.cluster_id.as_deref());
    for node in poll.responses {
        // It may be from an earlier recovery. An emptied etcd member also founds a cluster with the first ID.
        let earlier = node
            .cluster_id
            .as_ref()
            .filter(|id| poll.state.earlier_ids.contains(id));
        notes.extend(former_voters(
            [node],
            former,
            earlier.map(String::as_str).or(cluster_id),
        ));
    }
    notes.extend(several_leaders(
        poll.responses.iter().filter_map(|node| claim(poll, node)),
    ));
    let (known, seeds) = (poll.state.known_cluster(), poll.state.address_book.seeds());
    notes.extend(
        poll.state
            .recipients
            .outdated_seeds(&known, seeds, poll.responses),
    );
    if let Some(membership) = poll.membership {
        notes.extend(removed(backend, poll, membership));
        notes.extend(views_differ(differing_members(poll.own, membership)));
    }
    notes
}

/// The claim of a node to lead, under its ID or its Raft address.
fn claim<B: Backend>(poll: &Poll<'_, B>, node: &Node<B>) -> Option<LeadingNode> {
    let name = B::Status::leads_as(node)?;
    let is_named = |member: &&Member| member.id.as_str() == name || member.address == name;
    let index = B::Status::position(node).and_then(|position| position.index);
    if let Some(own) = B::Status::membership(node).filter(|_| node.answered()) {
        return leading_node(node, &own.voters().find(is_named)?.id, &own, index);
    }
    // Without the credential, it reports no configuration: it is a former voter, or of a cluster that was initialized again.
    let is_foreign = node.cluster_id.is_some() && node.cluster_id != poll.state.cluster_id;
    let former_voters = &poll.state.former_voters;
    let former = former_voters
        .iter()
        .find(is_named)
        .filter(|_| node.withheld.is_some());
    let member = poll.members().iter().find(is_named).filter(|_| is_foreign);
    Some(LeadingNode {
        address: node.address(),
        cluster_id: node.cluster_id.clone(),
        member: former.or(member)?.clone(),
        voters: former.map_or_else(Vec::new, |_| {
            former_voters.iter().map(|voter| voter.id.clone()).collect()
        }),
        index,
    })
}

fn two_clusters<B: Backend>(poll: &Poll<'_, B>) -> Option<Note> {
    let with_id = || {
        poll.responses
            .iter()
            .filter(|node| node.cluster_id.is_some())
    };
    let polled = poll.state.cluster_id.as_ref();
    let strange = with_id().any(|node| node.cluster_id.as_ref() != polled);
    strange.then(|| Note::TwoClusters {
        addresses: with_id().map(NodeResponse::address).collect(),
    })
}

/// Nodes that still run and consider themselves members, but are no longer in the membership.
fn removed<B: Backend>(backend: &B, poll: &Poll<'_, B>, membership: &Membership) -> Vec<Note> {
    let answering = poll.own.iter().filter(|node| node.answered());
    let outside = answering.filter_map(|node| {
        let member = backend.identity(poll, node)?;
        let gone = membership.member(&member).is_none();
        gone.then(|| Note::RemovedStillRunning {
            member,
            address: node.address(),
        })
    });
    outside.collect()
}
