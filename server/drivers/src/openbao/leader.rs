//! What only the leader reports, and what the driver remembers of the nodes.

use std::time::{Duration, Instant};

use quorate_model::Membership;
use url::Url;

use super::{
    Openbao,
    answers::{Autopilot, HaNode, HaStatus, SysLeader, raft_address},
    permissions::{self, Failure, PERMISSIONS_TTL, RETRY_AFTER},
    probe::NodeResponse,
    relayed::shared_addresses,
};
use crate::{
    common::{
        backend::State,
        node::{NodeResponse as Response, find_leader},
    },
    http,
    http::RequestError,
};

/// Data that only the leader has.
#[derive(Clone)]
pub(crate) struct LeaderDetails {
    /// Only in complete polls.
    pub(super) sys_leader: Option<SysLeader>,
    pub(super) autopilot: Option<Autopilot>,
    pub(super) autopilot_error: Option<RequestError>,
    pub(super) autopilot_read: Instant,
    pub(super) ha_nodes: Vec<HaNode>,
    pub(super) ha_nodes_error: Option<RequestError>,
    pub(super) ha_nodes_read: Instant,
}

impl LeaderDetails {
    /// Why some of the data could not be read.
    pub(super) fn errors(&self) -> impl Iterator<Item = &RequestError> {
        self.autopilot_error.iter().chain(&self.ha_nodes_error)
    }

    /// The age of autopilot's data.
    pub(super) fn age(&self) -> Duration {
        self.autopilot_read.elapsed()
    }
}

impl Openbao {
    pub(super) async fn query_leader(&self, url: &Url, wait: Duration) -> LeaderDetails {
        let node = self.node(url, wait);
        let (sys_leader, autopilot, ha_status) = tokio::join!(
            node.sys_leader(),
            node.get_data::<Autopilot>("sys/storage/raft/autopilot/state"),
            node.get_data::<HaStatus>("sys/ha-status")
        );
        LeaderDetails {
            sys_leader: sys_leader.ok(),
            autopilot_error: autopilot.as_ref().err().cloned(),
            autopilot: autopilot.ok(),
            autopilot_read: Instant::now(),
            ha_nodes_error: ha_status.as_ref().err().cloned(),
            ha_nodes: ha_status.unwrap_or_default().nodes,
            ha_nodes_read: Instant::now(),
        }
    }

    pub(super) async fn refresh_permissions(&self, url: &Url, wait: Duration) {
        let end = {
            let state = self.cluster.state();
            let memory = &state.memory;
            let ttl = match memory.permissions_failure {
                Some(_) => RETRY_AFTER,
                None => PERMISSIONS_TTL,
            };
            if memory.permissions_at.is_some_and(|at| at.elapsed() <= ttl) {
                return;
            }
            memory.permissions.as_ref().map(|known| known.end)
        };
        let found = permissions::query_permissions(
            self.node(url, wait),
            end.unwrap_or_default(),
            &self.token_extension,
        )
        .await;
        let mut state = self.cluster.state();
        let memory = &mut state.memory;
        let error = match found {
            Ok((permissions, error)) => {
                memory.permissions = Some(permissions);
                error
            }
            Err(why) => Some(why),
        };
        let now = Instant::now();
        memory.permissions_at = Some(now);
        let earlier = memory.permissions_failure.take();
        if let Some(why) = error {
            tracing::debug!(cluster = %self.name, %why, "cannot read token permissions");
            let since = earlier.map_or(now, |earlier| earlier.since);
            memory.permissions_failure = Some(Failure { why, since });
        }
    }

    /// Whether the token cannot wait for the next complete poll, which may be minutes away: its last check has
    /// failed, or it must be renewed at half of its lifetime.
    pub(super) fn is_token_check_due(&self) -> bool {
        let state = self.cluster.state();
        let Some(checked) = state.memory.permissions_at else {
            return false;
        };
        if let Some(failure) = &state.memory.permissions_failure {
            return checked.elapsed() > failure.backoff(checked);
        }
        let permissions = state.memory.permissions.as_ref();
        let Some(expires) = permissions.and_then(|permissions| permissions.expires) else {
            return false;
        };
        let left = Duration::from_millis(expires.since(quorate_clock::now()));
        checked.elapsed() > PERMISSIONS_TTL.max(left / 3)
    }

    /// Whether the cluster itself reported this address. A load balancer's address would lead to a
    /// different member each time.
    pub(super) fn is_reported_address(&self, url: &Url) -> bool {
        let state = self.cluster.state();
        state.membership.is_some()
            && !state.address_book.is_shared(url)
            && state.memory.addresses.raft_address_of(url).is_some()
    }
}

/// Updates the addresses and the memory from the responses of the cluster's own nodes.
pub(super) fn learn(
    state: &mut State<Openbao>,
    own: &[&NodeResponse],
    current: Option<&Membership>,
    details: Option<&LeaderDetails>,
) {
    let ha_nodes = details.map_or(&[][..], |details| &details.ha_nodes);
    let leader = find_leader(own);
    let addresses = &mut state.memory.addresses;
    if let Some(leader) = leader {
        addresses.learn_ha_status(ha_nodes, &leader.url, &state.address_book);
    }
    // A node that has left must not lead the token elsewhere. One without an ID may be a standby behind a load balancer.
    let has_left = |node: &&&NodeResponse| {
        node.withheld.is_some()
            && node
                .id()
                .is_some_and(|id| current.is_some_and(|current| current.member(id).is_none()))
    };
    for node in own.iter().filter(|node| !has_left(node)) {
        if let Some(sys_leader) = &node.reported.sys_leader {
            addresses.learn_leader(sys_leader, &node.url, &state.address_book);
        }
    }
    if let Some(current) = current {
        addresses.learn_members(current);
        if leader.is_some() && !ha_nodes.is_empty() {
            addresses.forget(|address| {
                let is_member = current.members.iter().any(|each| each.address == address);
                let is_listed = |row: &HaNode| raft_address(&row.cluster_address) == address;
                is_member || ha_nodes.iter().any(is_listed)
            });
        }
    }
    if let Some(current) = current.filter(|_| !ha_nodes.is_empty()) {
        let shared = shared_addresses(ha_nodes, &current.members, state.address_book.shared());
        state.address_book.set_shared(shared);
    }
    learn_api_addresses(state, current);
    if let Some(sys_leader) = leader.and_then(|node| node.reported.sys_leader.as_ref()) {
        // A listener may hide the address in `sys/leader`, but not in `sys/ha-status`.
        let member = leader.and_then(|node| current?.member(node.id()?));
        let listed = member.and_then(|member| state.memory.addresses.url_of(member).cloned());
        // The certificate of a pod is not valid for its IP address.
        let is_pod =
            member.is_some_and(|member| state.address_book.pod_at(&member.address).is_some());
        let reported = http::origin(&sys_leader.leader_address).ok();
        state.memory.leader_address = reported.filter(|_| !is_pod).or(listed);
    }
    let leader = leader.and_then(Response::id);
    if leader.is_some() && leader != state.leader.as_ref() {
        state.memory.leader_since = Instant::now();
        state.memory.has_seen_election = state.leader.is_some();
    }
}

/// Passes the reported addresses to the address book, which needs them by ID. A member without one
/// has the name of its pod, else the address where it answered, else that of the only seed on its host.
fn learn_api_addresses(state: &mut State<Openbao>, current: Option<&Membership>) {
    let members = current.or(state.membership.as_ref());
    let members = members.map_or(&[][..], |membership| &membership.members);
    let address_book = &state.address_book;
    let addresses = &state.memory.addresses;
    let reported = members.iter().filter_map(|member| {
        let pod = address_book.pod_at(&member.address);
        let by_name = pod.and_then(|(pod, seed)| pod.in_url(seed));
        let url = addresses
            .url_of(member)
            .or(by_name.as_ref())
            .or_else(|| address_book.confirmed(&member.id))
            .or_else(|| addresses.seed_on_host(member, address_book.seeds()))?;
        Some((member.id.clone(), vec![url.clone()]))
    });
    let reported: Vec<_> = reported.collect();
    let all = addresses.urls();
    state.address_book.set_reported(reported);
    state.address_book.set_other_nodes(all);
}
