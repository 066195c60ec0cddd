//! Builds the observation of one poll of the simulated cluster.

use std::collections::BTreeMap;

use quorate_model::{
    Action, Answer, Capability, Kind, Member, MemberId, Membership, NodeProbe, NodeReport,
    NodeState, Note, Observation, PortState, Progress, ResponseDetails, ResponseStatus, Role,
    SelfReport, Term, Verb,
};
use tokio::time::Instant;

use crate::{
    node::{Node, Running},
    raft::World,
};

pub(super) fn build_observation(world: &World) -> Observation {
    let nodes: Vec<NodeReport> = world
        .nodes
        .iter()
        .filter_map(|(id, node)| report(world, id, node))
        .collect();
    let witness = nodes
        .iter()
        .filter(|report| report.answered())
        .max_by_key(|report| priority(report))
        .map(|report| report.id.clone());
    let witness = witness.and_then(|id| world.nodes.get(&id));
    let membership = witness.map(|node| {
        let members = node.members.iter().cloned();
        Membership::simple(
            members
                .map(|member| with_pending_role(world, member))
                .collect(),
        )
    });
    let notes = notes(world, &nodes, membership.as_ref());
    Observation {
        kind: Kind::Simulated,
        program: None,
        version: witness.map(|node| node.version.clone()),
        taken_at: quorate_clock::now(),
        membership,
        membership_remembered: false,
        progress: progress(world, &nodes),
        nodes,
        notes,
        capabilities: capabilities(world),
    }
}

/// The instance that the member reports, if it answers.
pub(super) fn instance(world: &World, id: &MemberId) -> Option<String> {
    report(world, id, world.nodes.get(id)?)?.says?.instance
}

pub(super) fn port_state(world: &World, address: &str) -> Option<PortState> {
    let address = address.strip_prefix("http://").unwrap_or(address);
    let node = world.nodes.values().find(|node| node.address == address)?;
    Some(match node.running {
        _ if node.hidden => PortState::HostAway,
        Running::Killed => PortState::Closed,
        _ => PortState::Open,
    })
}

/// What the node at `address` reports, with or without `http://`.
pub(super) fn probe(world: &World, address: &str) -> NodeProbe {
    let mut probe = NodeProbe {
        address: address.to_owned(),
        ..NodeProbe::default()
    };
    let address = address.strip_prefix("http://").unwrap_or(address);
    let listens = |node: &Node| node.running != Running::Killed && !node.hidden;
    let mut nodes = world.nodes.iter();
    let Some((id, node)) = nodes.find(|(_, node)| node.address == address && listens(node)) else {
        return probe;
    };
    probe.state = match answer(node) {
        Answer::Answered => NodeState::Running,
        Answer::Sealed => NodeState::Sealed,
        Answer::NotStarted => NodeState::Empty,
        Answer::Denied(_) => NodeState::Denied,
        Answer::Silent(_) | Answer::InvalidResponse(_) | Answer::NotAsked => NodeState::Listening,
    };
    if probe.state == NodeState::Running {
        probe.id = Some(id.clone());
        probe.leader = self_report(world, id, node).names_leader;
        probe.members.clone_from(&node.members);
        probe.index = Some(node.last_index);
    }
    probe
}

/// Prefers the leader, then the most advanced node.
fn priority(report: &NodeReport) -> (bool, Option<Term>, Option<u64>) {
    let says = report.says.as_ref();
    let term = says.and_then(|says| says.term);
    (
        says.is_some_and(|says| says.claims_leadership && says.voter_by_own_account == Some(true)),
        term,
        says.and_then(|says| says.last_index),
    )
}

/// `None` for a spare, which no node knows.
fn report(world: &World, id: &MemberId, node: &Node) -> Option<NodeReport> {
    let known = world
        .nodes
        .values()
        .any(|other| other.members.iter().any(|each| each.id == *id));
    if !known && node.members.is_empty() {
        return None;
    }
    let answer = answer(node);
    let says = (answer == Answer::Answered).then(|| self_report(world, id, node));
    Some(NodeReport {
        id: id.clone(),
        asked: Some(format!("http://{}", node.address)),
        response: ResponseDetails {
            status: match node.running {
                _ if node.hidden => Some(ResponseStatus::Timeout),
                Running::Frozen => Some(ResponseStatus::Timeout),
                Running::Killed => Some(ResponseStatus::Refused),
                Running::Up | Running::Sealed => answer.response_status(),
            },
            ..ResponseDetails::default()
        },
        answer,
        at: quorate_clock::now(),
        says,
    })
}

fn answer(node: &Node) -> Answer {
    if node.hidden || node.running == Running::Frozen {
        return Answer::Silent("timed out".to_owned());
    }
    if node.running == Running::Killed {
        return Answer::Silent("connection refused".to_owned());
    }
    if let Some(why) = &node.misread {
        return Answer::InvalidResponse(why.clone());
    }
    if let Some(why) = &node.denied {
        return Answer::Denied(why.clone());
    }
    if node.running == Running::Sealed {
        return Answer::Sealed;
    }
    if node.members.is_empty() {
        Answer::NotStarted
    } else {
        Answer::Answered
    }
}

fn self_report(world: &World, id: &MemberId, node: &Node) -> SelfReport {
    let claims = node.leads || node.lie.is_some();
    let heard = Instant::now().saturating_duration_since(node.heard);
    let evidence = if node.lie.is_some() {
        0
    } else {
        milliseconds(heard)
    };
    let named = if claims {
        Some(id.clone())
    } else {
        node.names_leader.clone()
    };
    SelfReport {
        claims_leadership: claims,
        quorum_evidence_ms: claims.then_some(evidence),
        election_timeout_ms: Some(milliseconds(world.election_timeout)),
        names_leader: named,
        term: Some(Term(node.lie.unwrap_or(node.term))),
        last_index: Some(node.last_index),
        commit_index: Some(node.last_index),
        applied_index: Some(node.applied_index),
        voter_by_own_account: Some(
            node.members
                .iter()
                .any(|member| member.id == *id && member.role.votes()),
        ),
        revision: Some(Membership::hash(&node.members)),
        instance: Some(format!("{id}-{}", node.instance)),
        fault: node.fault.clone(),
        version: Some(node.version.clone()),
        raft_address: None,
        ..SelfReport::default()
    }
}

fn with_pending_role(world: &World, mut member: Member) -> Member {
    for pending in &world.pending {
        match &pending.action {
            Action::Promote { member: id } if *id == member.id => {
                member.wanted_role = Some(Role::Voter);
            }
            Action::Demote { member: id } if *id == member.id => {
                member.wanted_role = Some(Role::Learner);
            }
            _ => {}
        }
    }
    member
}

const LOST_AFTER_MS: u64 = 3_000;

fn progress(world: &World, nodes: &[NodeReport]) -> BTreeMap<MemberId, Progress> {
    let leader = nodes.iter().find(|report| {
        report
            .says
            .as_ref()
            .is_some_and(|says| says.claims_leadership)
    });
    let Some(leader) = leader.and_then(|report| world.nodes.get(&report.id)) else {
        return BTreeMap::new();
    };
    let now = Instant::now();
    leader
        .members
        .iter()
        .filter_map(|member| Some((member.id.clone(), world.nodes.get(&member.id)?)))
        .map(|(id, node)| {
            let reached = node.running == Running::Up && node.side == leader.side;
            let contact = milliseconds(now.saturating_duration_since(node.heard));
            let progress = Progress {
                last_index: Some(node.last_index),
                last_contact_ms: Some(contact),
                healthy: Some(reached),
                is_lost: !reached && contact > LOST_AFTER_MS,
            };
            (id, progress)
        })
        .collect()
}

fn notes(world: &World, nodes: &[NodeReport], membership: Option<&Membership>) -> Vec<Note> {
    let Some(membership) = membership else {
        return Vec::new();
    };
    let mut notes = Vec::new();
    let mut differing = Vec::new();
    for report in nodes.iter().filter(|report| report.answered()) {
        let revision = report.says.as_ref().and_then(|says| says.revision.clone());
        if membership.member(&report.id).is_none() {
            let address = world.nodes.get(&report.id).map(|node| node.address.clone());
            notes.push(Note::RemovedStillRunning {
                member: report.id.clone(),
                address: address.unwrap_or_default(),
            });
        } else if revision.as_ref() != Some(&membership.revision) {
            differing.push(report.id.clone());
        }
    }
    if !differing.is_empty() {
        notes.push(Note::ViewsDiffer { members: differing });
    }
    notes
}

fn capabilities(world: &World) -> Vec<Capability> {
    let capability = |action| Capability {
        action,
        supported: true,
        note: None,
        target: action != Verb::Transfer || !world.chooses_leader,
        adds_download: false,
    };
    let verbs = Verb::USUAL.into_iter().chain([Verb::Recover]);
    verbs.map(capability).collect()
}

fn milliseconds(duration: std::time::Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
