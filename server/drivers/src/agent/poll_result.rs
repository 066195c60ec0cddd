//! Combines the responses of one poll into an observation. No I/O; only the memory changes.

use std::collections::BTreeMap;

use quorate_model::{
    Answer, Kind, Member, MemberId, Membership, NodeReport, Note, Observation, ResponseDetails,
    ResponseStatus, Revision,
};
use url::Url;

use super::{
    memory::{ClusterMemory, membership_source},
    probe::NodeResponse,
};
use crate::common::{
    lineage::{former_voters, leading_node, several_leaders},
    notes::{about_addresses, quote_member_errors},
};

pub(super) fn build_observation(
    memory: &mut ClusterMemory,
    responses: &BTreeMap<Url, NodeResponse>,
) -> Observation {
    let (ours, foreign): (Vec<&NodeResponse>, Vec<&NodeResponse>) = responses
        .values()
        .partition(|response| memory.is_own(response));
    let membership_source = membership_source(&ours);
    let reported =
        membership_source.and_then(|response| response.reported.view.as_ref()?.membership());
    if let (Some(membership), Some(membership_source)) = (&reported, membership_source) {
        memory.learn_membership(membership.clone(), &membership_source.url);
    }
    let mut membership = memory.membership.clone();
    for member in membership
        .iter_mut()
        .flat_map(|membership| &mut membership.members)
    {
        let response = response_of(memory, &member.id, responses);
        member.zone = response.and_then(|response| response.reported.view.as_ref()?.zone.clone());
    }
    let leader = membership_source.filter(|response| {
        response
            .reported
            .view
            .as_ref()
            .is_some_and(super::answers::View::is_leader)
    });
    let mut notes = about_addresses(responses.values());
    notes.extend(memory.replacement.note().or_else(|| two_clusters(&foreign)));
    notes.extend(differing(memory, &ours, leader));
    let former = memory.address_book.former();
    let cluster_id = memory.address_book.former_cluster_id();
    let cluster_id = cluster_id.or(memory.cluster_id.as_deref());
    let with_evidence = responses
        .values()
        .filter(|response| !is_stopped_without_members(response));
    notes.extend(former_voters(with_evidence, former, cluster_id));
    notes.extend(several_leaders(responses.values().filter_map(|node| {
        let view = node
            .reported
            .view
            .as_ref()
            .filter(|view| view.is_leader())?;
        leading_node(node, node.id()?, &view.membership()?, view.last_index)
    })));
    notes.extend(missing_indexes(&ours));
    let (known, seeds) = (memory.known_cluster(), memory.address_book.seeds());
    notes.extend(
        memory
            .recipients
            .outdated_seeds(&known, seeds, responses.values()),
    );
    let mut nodes: Vec<NodeReport> = match &membership {
        Some(membership) => {
            notes.extend(removed(membership, &ours));
            reports(memory, membership, responses)
        }
        None => responses.values().map(report_by_address).collect(),
    };
    if let Some(ended) = credential_ended(&mut memory.has_been_accepted, &nodes) {
        notes.push(ended);
        let denied = nodes.iter_mut().filter(|node| is_denied(node));
        denied.for_each(|node| node.response.status = Some(ResponseStatus::CredentialEnded));
    }
    let mut observation = Observation {
        kind: Kind::Agent,
        program: memory.program.clone(),
        version: memory.version.clone(),
        taken_at: quorate_clock::now(),
        membership_remembered: reported.is_none() && membership.is_some(),
        membership,
        nodes,
        progress: leader
            .and_then(|response| response.reported.view.as_ref())
            .map(super::answers::View::progress)
            .unwrap_or_default(),
        notes,
        capabilities: memory.capabilities.clone(),
    };
    quote_member_errors(&mut observation);
    observation
}

/// An emptied Dragonboat host reports its removed replica like this. That is no evidence of data, and must
/// not keep the host from joining again.
fn is_stopped_without_members(response: &NodeResponse) -> bool {
    let view = response.reported.view.as_ref();
    view.is_some_and(|view| view.state == "stopped" && view.membership.members.is_empty())
}

/// The protocol allows indexes to be `null`.
fn missing_indexes(ours: &[&NodeResponse]) -> Option<Note> {
    let mut views = ours
        .iter()
        .filter_map(|response| response.reported.view.as_ref());
    let is_missing = views.any(super::answers::View::lacks_index);
    is_missing.then(|| Note::EvidenceMissing {
        what: "whether each voter stores new entries".to_owned(),
        why: "an agent does not report its log indexes".to_owned(),
    })
}

/// Whether the credential was valid and now no node accepts it. If only some deny it, they have
/// different credentials.
fn credential_ended(has_been_accepted: &mut bool, nodes: &[NodeReport]) -> Option<Note> {
    if nodes.iter().any(NodeReport::answered) {
        *has_been_accepted = true;
        return None;
    }
    let why = nodes.iter().find_map(|node| match &node.answer {
        Answer::Denied(why) => Some(why.clone()),
        _ => None,
    })?;
    has_been_accepted.then_some(Note::CredentialEnded { why })
}

const fn is_denied(node: &NodeReport) -> bool {
    matches!(node.answer, Answer::Denied(_))
}

/// One report for each member, then one for each other node of this cluster that answered.
fn reports(
    memory: &ClusterMemory,
    membership: &Membership,
    responses: &BTreeMap<Url, NodeResponse>,
) -> Vec<NodeReport> {
    let mut reports: Vec<NodeReport> = membership
        .members
        .iter()
        .map(|member| report(memory, member, responses))
        .collect();
    for other in responses.values().filter(|other| memory.is_own(other)) {
        let Some(id) = other.confirmed_id.clone() else {
            continue;
        };
        if reports.iter().all(|report| report.id != id) {
            reports.push(report_of(id, other));
        }
    }
    reports
}

fn response_of<'a>(
    memory: &ClusterMemory,
    id: &MemberId,
    responses: &'a BTreeMap<Url, NodeResponse>,
) -> Option<&'a NodeResponse> {
    let is_member = |response: &&NodeResponse| {
        response.id() == Some(id) && memory.is_own(response) && response.withheld.is_none()
    };
    let at_own_address = memory.url_of(id).and_then(|url| responses.get(&url));
    // The member's own address takes priority: two processes may claim the same ID.
    at_own_address
        .filter(is_member)
        .or_else(|| responses.values().find(is_member))
}

fn report(
    memory: &ClusterMemory,
    member: &Member,
    responses: &BTreeMap<Url, NodeResponse>,
) -> NodeReport {
    let at_own_address = memory
        .url_of(&member.id)
        .and_then(|url| responses.get(&url));
    match (response_of(memory, &member.id, responses), at_own_address) {
        (Some(found), _) => {
            let mut report = report_of(member.id.clone(), found);
            if let Some(status) = &mut report.says {
                let running = || running_address(memory, member, found);
                status.raft_address = status.raft_address.take().or_else(running);
            }
            report
        }
        (None, Some(other)) => NodeReport {
            id: member.id.clone(),
            asked: Some(other.address()),
            answer: why_not_member(memory, other),
            response: match other.id() {
                Some(_) => ResponseDetails::new(ResponseStatus::OtherNode),
                None => other.response_details(),
            },
            at: other.at,
            says: None,
        },
        (None, None) => NodeReport {
            id: member.id.clone(),
            asked: None,
            answer: Answer::NotAsked,
            response: ResponseDetails::default(),
            at: quorate_clock::now(),
            says: None,
        },
    }
}

/// The Raft address of a member that answers at another address than configured. Known only if Raft
/// and agent share their address.
fn running_address(
    memory: &ClusterMemory,
    member: &Member,
    found: &NodeResponse,
) -> Option<String> {
    let host_and_port = |url: &Url| {
        Some(format!(
            "{}:{}",
            url.host_str()?,
            url.port_or_known_default()?
        ))
    };
    let url = memory.url_of(&member.id).filter(|url| *url != found.url)?;
    let shared = host_and_port(&url).as_ref() == Some(&member.address);
    host_and_port(&found.url).filter(|_| shared)
}

fn report_of(id: MemberId, response: &NodeResponse) -> NodeReport {
    NodeReport {
        id,
        asked: Some(response.address()),
        answer: response.answer.clone(),
        response: response.response_details(),
        at: response.at,
        says: response.self_report(),
    }
}

/// Why the response from a member's address does not count as that member's.
fn why_not_member(memory: &ClusterMemory, other: &NodeResponse) -> Answer {
    match other.id() {
        Some(_) if !memory.is_own(other) => Answer::InvalidResponse(
            "a member of another cluster responds at this address".to_owned(),
        ),
        Some(id) => Answer::InvalidResponse(format!("{id} responds at this address")),
        None => other.answer.clone(),
    }
}

/// Used while no membership is known: identifies nodes by address.
fn report_by_address(response: &NodeResponse) -> NodeReport {
    let id = response.id().cloned();
    let id = id.unwrap_or_else(|| MemberId(response.address()));
    report_of(id, response)
}

fn two_clusters(foreign: &[&NodeResponse]) -> Option<Note> {
    let addresses = foreign.iter().map(|response| response.address()).collect();
    (!foreign.is_empty()).then_some(Note::TwoClusters { addresses })
}

/// Nodes that are not members but have data of this cluster.
fn removed(membership: &Membership, ours: &[&NodeResponse]) -> Vec<Note> {
    let running = |response: &&NodeResponse| {
        let id = response.id()?;
        let note = Note::RemovedStillRunning {
            member: id.clone(),
            address: response.address(),
        };
        (response.answered() && membership.member(id).is_none()).then_some(note)
    };
    ours.iter().filter_map(running).collect()
}

/// Members with another membership than the leader.
fn differing(
    memory: &mut ClusterMemory,
    ours: &[&NodeResponse],
    leader: Option<&NodeResponse>,
) -> Option<Note> {
    let revision = |response: &NodeResponse| {
        Some(Revision(
            response.reported.view.as_ref()?.membership.revision.clone(),
        ))
    };
    let right = revision(leader?)?;
    let members = memory.membership.as_ref()?;
    // A member without data has no membership, and an issue of its own.
    let started = ours.iter().filter(|response| response.answered());
    let differ = started.filter_map(|response| {
        let id = response.id()?.clone();
        let own_revision = revision(response)?;
        (own_revision != right && members.member(&id).is_some()).then_some((id, own_revision))
    });
    let differ: BTreeMap<MemberId, Revision> = differ.collect();
    memory.differing.replace(differ)
}
