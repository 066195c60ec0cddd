//! Issues that only OpenZiti has. No I/O.

use std::collections::BTreeMap;

use quorate_model::{MemberId, Membership, Note};

use super::{
    Openziti,
    membership_status::{CurrentMembers, current_members},
    probe::NodeResponse,
    report::identity,
};
use crate::common::observation::Poll;

/// Adds these issues to those that all backends have. Invalid responses count only at addresses
/// that belong to no known member.
pub(super) fn complete(poll: &Poll<'_, Openziti>, notes: &mut Vec<Note>) {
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
        notes.extend(apart(poll.own, &current.membership));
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
fn apart(own: &[&NodeResponse], membership: &Membership) -> Option<Note> {
    let voters = |node: &NodeResponse| -> Vec<MemberId> {
        let rows = node.reported.rows.iter().flatten().filter(|row| row.voter);
        rows.map(|row| MemberId::from(row.id.as_str())).collect()
    };
    let elsewhere = |node: &&&NodeResponse| {
        let voters = voters(node);
        !voters.is_empty() && voters.iter().all(|id| membership.member(id).is_none())
    };
    let addresses: Vec<String> = own
        .iter()
        .filter(elsewhere)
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
    let non_members = current.non_members.iter();
    non_members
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
