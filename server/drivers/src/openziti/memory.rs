//! What the driver remembers of the controllers between polls.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use quorate_model::{MemberId, Membership, Note, Revision, Role};
use url::Url;

use super::{
    Openziti,
    answers::{Announced, DataEnvelope},
    membership_status::MembershipEvidence,
    probe::{NodeResponse, api_url, checked},
};
use crate::{
    common::{backend::State, node::find_leader},
    http,
};

/// How long the announced addresses are cached.
const ADDRESSES_LAST: Duration = Duration::from_secs(10);
/// The maximum number of controllers in one response.
const ANNOUNCED: &str = "limit=500";
/// How long a member may be missing after a change of role before it counts as left outside. The
/// lists may need a moment to include it again.
const SETTLING: Duration = Duration::from_secs(2);
/// A change of role without a response counts as ended after this time. Controllers give up at 10
/// s.
const CUT_OFF: Duration = Duration::from_secs(40);

/// What only this driver remembers between polls.
#[derive(Default)]
pub(crate) struct Memory {
    /// When the announced addresses were last read, and for which membership.
    addresses: Option<(Instant, Option<Revision>)>,
    /// Why they could not be read the last time.
    pub(super) addresses_error: Option<Note>,
    pub(super) evidence: MembershipEvidence,
    /// Changes of role that were sent, until the member appears with its new role.
    pub(super) role_changes: BTreeMap<MemberId, RoleChange>,
    /// The result of the last integrity check, as text.
    pub(super) integrity: Option<String>,
    pub(super) integrity_at: Option<Instant>,
    /// Why that result could not be read the last time.
    pub(super) integrity_error: Option<Note>,
    /// Selects the name of the next snapshot; `None` before the first one.
    pub(super) snapshot_turn: Option<u64>,
    /// The controllers that have reported a separate cluster. They are no members, so they get no further sign-in.
    pub(super) apart: std::collections::BTreeSet<url::Url>,
}

/// OpenZiti changes a role by removing the member and adding it again. In between it does not
/// belong to the cluster.
#[derive(Clone, Debug)]
pub(super) struct RoleChange {
    pub address: String,
    pub role: Role,
    pub begun: Instant,
    /// When the response arrived, or the call failed.
    pub ended: Option<Instant>,
}

impl RoleChange {
    fn is_settled(&self) -> bool {
        let answered = self.ended.is_some_and(|ended| ended.elapsed() > SETTLING);
        answered || self.begun.elapsed() > CUT_OFF
    }
}

impl Memory {
    /// Removes changes of role that have completed according to the leader's list, or that were
    /// repaired since.
    fn learn_roles(&mut self, membership: &Membership) {
        self.role_changes.retain(|id, change| {
            let listed = membership.member(id);
            let settled = change.is_settled();
            match listed {
                Some(member) => member.role != change.role && !settled,
                None => true,
            }
        });
    }

    /// Members that a change of role has left outside the cluster, with the address at which to add
    /// them again.
    pub fn outside(&self) -> impl Iterator<Item = (&MemberId, &str)> {
        let settled = self
            .role_changes
            .iter()
            .filter(|(_, change)| change.is_settled());
        settled.map(|(id, change)| (id, change.address.as_str()))
    }
}

impl Openziti {
    /// The leader writes these entries whenever a controller connects to it, whether it is a member
    /// or not. Entries without an address are normal, and remove nothing.
    pub(super) async fn refresh_addresses(&self, url: &Url, wait: Duration) {
        if !needs_addresses(&self.cluster.state(), self.cluster.status_timeout) {
            return;
        }
        let mut endpoint = api_url(url, "/edge/management/v1/controllers");
        endpoint.set_query(Some(ANNOUNCED));
        let call = || self.controllers.client.get(&endpoint);
        let Ok(reply) = self.controllers.read(url, wait, call).await else {
            return;
        };
        let lines: Result<DataEnvelope<Vec<Announced>>, _> = checked(&reply);
        let mut state = self.cluster.state();
        let error = lines.as_ref().err();
        state.memory.addresses_error =
            error.and_then(|why| why.note(None, "the API addresses of the controllers"));
        if let Ok(lines) = lines {
            for line in &lines.data {
                if let Some(address) = line
                    .origin()
                    .filter(|address| http::may_follow(url, address))
                {
                    let id = MemberId::from(line.id.as_str());
                    state.address_book.add_reported(id, address);
                }
            }
            let revision = state
                .membership
                .as_ref()
                .map(|membership| membership.revision.clone());
            state.memory.addresses = Some((Instant::now(), revision));
        }
    }
}

/// Whether to read the announced addresses again: after a change of the membership, regularly, and
/// more often while an address is missing.
fn needs_addresses(state: &State<Openziti>, soon: Duration) -> bool {
    let Some((at, revision)) = &state.memory.addresses else {
        return true;
    };
    let mut members = state
        .membership
        .iter()
        .flat_map(|membership| &membership.members);
    let without_address = members.any(|member| state.address_book.url_of(member).is_none());
    let lasts = if without_address {
        soon
    } else {
        ADDRESSES_LAST
    };
    let present = state
        .membership
        .as_ref()
        .map(|membership| &membership.revision);
    at.elapsed() > lasts || revision.as_ref() != present
}

/// Updates the memory once the leader has reported the membership. Members that it no longer lists
/// have been removed.
pub(super) fn learn(
    state: &mut State<Openziti>,
    own: &[&NodeResponse],
    current: Option<&Membership>,
) {
    let Some(current) = current.filter(|_| find_leader(own).is_some()) else {
        return;
    };
    let memory = &mut state.memory;
    for node in own.iter().filter(|node| node.is_trusted()) {
        let rows = node.reported.rows.iter().flatten();
        let voters: Vec<MemberId> = rows
            .filter(|row| row.voter)
            .map(|row| row.id.as_str().into())
            .collect();
        if !voters.is_empty() && voters.iter().all(|id| current.member(id).is_none()) {
            memory.apart.insert(node.url.clone());
        } else {
            memory.apart.remove(&node.url);
        }
    }
    for before in state
        .membership
        .iter()
        .flat_map(|membership| &membership.members)
    {
        if current.member(&before.id).is_none() {
            memory.evidence.learn_removed(before.id.as_str());
        }
    }
    let is_member = |id: &str| current.member(&MemberId::from(id)).is_some();
    memory.evidence.removed.retain(|id| !is_member(id));
    memory.learn_roles(current);
    let is_member = |id: &MemberId| current.member(id).is_some();
    state.address_book.retain_reported(is_member);
}
