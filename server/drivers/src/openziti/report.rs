//! Converts the responses of controllers into the domain's types. No I/O.

use std::collections::BTreeMap;

use quorate_model::{MemberId, Membership, Progress, SelfReport};

use super::{
    Openziti,
    answers::{Row, membership},
    probe::NodeResponse,
};
use crate::common::observation::Poll;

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

/// The membership according to one controller. Its list also contains controllers that are only connected to
/// it; these are left out.
pub(super) fn own_membership(node: &NodeResponse, current: &Membership) -> Option<Membership> {
    let rows = node.reported.rows.as_ref()?;
    let is_member = |row: &&Row| {
        let id = MemberId::from(row.id.as_str());
        row.voter || !row.connected || current.member(&id).is_some()
    };
    Some(membership(rows.iter().filter(is_member)))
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
    let comparable = index.filter(|it| timeline.is_none() || it.timeline.as_ref() == timeline);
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
    let of = |row: &Row| Progress {
        healthy: Some(row.connected),
        is_lost: !row.connected && !row.leader,
        ..Progress::default()
    };
    let rows = poll.leader.iter().flat_map(|leader| &leader.reported.rows);
    rows.flatten()
        .map(|row| (MemberId::from(row.id.as_str()), of(row)))
        .collect()
}
