//! Converts the responses of controllers into the domain's types. No I/O.

use std::collections::BTreeMap;

use quorate_model::{Capability, MemberId, Membership, Note, Progress, SelfReport, Verb};

use super::{
    Openziti,
    answers::MemberRow,
    membership_status::{CurrentMembers, current_members},
    probe::{NodeResponse, own_membership},
    version::Version,
};
use crate::common::backend::Poll;

/// The ID of the controller that sent a response; `None` if the response is irrelevant for the cluster, for
/// example because the controller is not a member.
pub(super) fn identity(poll: &Poll<'_, Openziti>, node: &NodeResponse) -> Option<MemberId> {
    let id = poll
        .known_identity(node)
        .or_else(|| poll.last_unknown(node, |other| other.id().is_none()))?;
    let is_listed = poll
        .membership
        .is_none_or(|found| found.member(&id).is_some());
    is_listed.then_some(id)
}

pub(super) fn self_report(
    poll: &Poll<'_, Openziti>,
    node: &NodeResponse,
    id: &MemberId,
) -> Option<SelfReport> {
    node.reported.rows.as_ref()?;
    let row = node.row(id);
    let leader = poll
        .leader
        .and_then(|leader| leader.reported.index.as_ref());
    let timeline = leader.and_then(|index| index.timeline.as_ref());
    let index = node.reported.index.as_ref();
    let comparable =
        index.filter(|index| timeline.is_none() || index.timeline.as_ref() == timeline);
    let known = |name: &str| {
        let found = poll.membership?.member(&MemberId::from(name))?;
        Some(found.id.clone())
    };
    let own_membership = poll
        .membership
        .and_then(|membership| own_membership(node, membership));
    Some(SelfReport {
        claims_leadership: row.is_some_and(|row| row.leader),
        names_leader: node.names().and_then(known),
        applied_index: comparable.map(|index| index.index),
        voter_by_own_account: Some(row.is_some_and(|row| row.voter)),
        revision: own_membership.map(|own_membership| own_membership.revision),
        version: row
            .map(|row| row.version.clone())
            .filter(|version| !version.is_empty()),
        ..SelfReport::default()
    })
}

/// Whether the leader is connected to each of the others. Reports of followers are ignored: up to version 2.0
/// they show healthy followers as disconnected.
pub(super) fn progress(poll: &Poll<'_, Openziti>) -> BTreeMap<MemberId, Progress> {
    let of = |row: &MemberRow| Progress {
        healthy: Some(row.connected),
        is_lost: !row.connected && !row.leader,
        ..Progress::default()
    };
    let rows = poll.leader.iter().flat_map(|leader| &leader.reported.rows);
    rows.flatten()
        .map(|row| (MemberId::from(row.id.as_str()), of(row)))
        .collect()
}

/// Adds these issues to those that all backends have. Invalid responses count only at addresses
/// that belong to no known member.
pub(super) fn complete_notes(poll: &Poll<'_, Openziti>, notes: &mut Vec<Note>) {
    let members = poll
        .own
        .iter()
        .filter(|node| poll.membership.is_some() && identity(poll, node).is_some());
    let members: Vec<String> = members.map(|node| node.address()).collect();
    notes.retain(
        |note| !matches!(note, Note::InvalidResponse { address, .. } if members.contains(address)),
    );
    if let Some(current) = current_members(poll.own, &poll.state.memory.evidence) {
        let unconfirmed = current.unconfirmed.iter().cloned();
        notes.extend(unconfirmed.map(|member| Note::MaybeNoMember { member }));
        notes.extend(apart(poll));
        notes.extend(still_running(poll, &current));
        notes.extend(left_outside(poll, &current.membership));
    }
    notes.extend(builds(poll.own));
    let members = poll
        .own
        .iter()
        .filter(|node| identity(poll, node).is_some());
    let inspections = members.filter_map(|node| node.reported.note.as_ref());
    let memory = &poll.state.memory;
    let failed_reads = memory.addresses_error.iter().chain(&memory.integrity_error);
    for note in inspections.chain(failed_reads) {
        if !notes.contains(note) {
            notes.push(note.clone());
        }
    }
    let integrity = memory.integrity.clone();
    notes.extend(integrity.map(|text| Note::BackendUnhealthy { text }));
}

/// Controllers of the same network that form a separate cluster.
fn apart(poll: &Poll<'_, Openziti>) -> Option<Note> {
    let nodes = poll.own.iter();
    let addresses: Vec<String> = nodes
        .filter(|node| node.answered() && poll.state.memory.apart.contains(&node.url))
        .map(|node| node.address())
        .collect();
    (!addresses.is_empty()).then_some(Note::TwoClusters { addresses })
}

/// Former members that are still connected.
fn still_running(poll: &Poll<'_, Openziti>, current: &CurrentMembers) -> Vec<Note> {
    let former = |id: &str| {
        let memory = &poll.state.memory;
        let waits = memory.outside().any(|(outside, _)| outside.as_str() == id);
        memory.evidence.removed.contains(id) && !waits
    };
    current
        .non_members
        .iter()
        .filter(|(id, _)| former(id))
        .map(|(id, address)| Note::RemovedStillRunning {
            member: MemberId::from(id.as_str()),
            address: address.clone(),
        })
        .collect()
}

fn left_outside(poll: &Poll<'_, Openziti>, membership: &Membership) -> Vec<Note> {
    let outside = poll.state.memory.outside();
    outside
        .filter(|(id, _)| membership.member(id).is_none())
        .map(|(member, address)| Note::LeftOutside {
            member: member.clone(),
            address: address.to_owned(),
        })
        .collect()
}

/// While members run different builds, the whole cluster refuses to change its model.
fn builds(own: &[&NodeResponse]) -> Option<Note> {
    let mut builds: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for row in own.iter().filter_map(|node| node.own_row()) {
        if !row.version.is_empty() {
            builds.entry(&row.version).or_default().push(&row.id);
        }
    }
    let listed: Vec<String> = builds
        .iter()
        .map(|(version, ids)| format!("{version} on {}", ids.join(", ")))
        .collect();
    let read_only = own
        .iter()
        .filter_map(|node| node.own_row())
        .any(|row| row.read_only);
    let text = match (builds.len() > 1, read_only) {
        (true, _) => format!(
            "The members run different builds ({}). Until all run the same, OpenZiti's data model is read-only.",
            listed.join("; ")
        ),
        (false, true) => "OpenZiti's data model is read-only at the moment.".to_owned(),
        (false, false) => return None,
    };
    Some(Note::BackendUnhealthy { text })
}

pub(super) fn capabilities(leader: Option<&NodeResponse>) -> Vec<Capability> {
    Verb::USUAL
        .into_iter()
        .chain([Verb::CheckIntegrity])
        .map(|action| Capability {
            action,
            supported: true,
            note: note(action, leader),
            target: true,
            adds_download: false,
        })
        .collect()
}

/// What users should know about an action on this cluster.
fn note(verb: Verb, leader: Option<&NodeResponse>) -> Option<String> {
    match verb {
        Verb::AddLearner => Some(
            "Enter the control address that the new controller advertises, tls:host:port. It must be running, be reachable from Quorate, trust the same root certificate, and belong to no other cluster."
                .to_owned(),
        ),
        Verb::Promote | Verb::Transfer => {
            let coarse = leader.is_some_and(|leader| {
                !leader.version().is_some_and(Version::reports_applied_index)
            });
            let coarse = coarse.then_some(
                "Before version 2.1, OpenZiti reports only the index of router data. This makes \"in sync\" less reliable.",
            );
            let preferred = preferred(leader).filter(|_| verb == Verb::Transfer);
            let sentences: Vec<String> = preferred
                .into_iter()
                .chain(coarse.map(str::to_owned))
                .collect();
            (!sentences.is_empty()).then(|| sentences.join(" "))
        }
        Verb::Snapshot => Some(
            "The snapshot stays on the leader's disk, next to its database. Three files take turns, so it replaces an earlier one. Only one per minute is possible."
                .to_owned(),
        ),
        _ => None,
    }
}

/// Preferred leaders take leadership back automatically.
fn preferred(leader: Option<&NodeResponse>) -> Option<String> {
    let rows = leader?.reported.rows.iter().flatten();
    let names: Vec<&str> = rows
        .filter(|row| row.preferred_leader && row.voter && row.connected)
        .map(|row| row.id.as_str())
        .collect();
    (!names.is_empty()).then(|| {
        format!(
            "{} is a preferred leader: any other leader transfers leadership back to it after about ten seconds.",
            names.join(" or ")
        )
    })
}
