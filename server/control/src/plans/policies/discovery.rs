//! Finds out which discovered nodes are empty. A node with data is never added: it may be a member
//! under another name, a removed one, or part of another cluster.

use std::time::Duration;

use futures::future::join_all;
use quorate_domain::policy::NewNode;
use quorate_model::{ClusterView, DiscoveredNode, NodeProbe, NodeState, Note};
use tokio::time::Instant;

use crate::monitor::ClusterMonitor;

const PROBE_EVERY: Duration = Duration::from_secs(15);
const PROBE_WITHIN: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct NewNodes {
    last_round: Option<ProbeRound>,
    empty: Vec<NewNode>,
}

/// What a round of probes was based on.
struct ProbeRound {
    addresses: Vec<String>,
    members: usize,
    at: Instant,
}

impl NewNodes {
    pub(super) fn empty(&self) -> &[NewNode] {
        &self.empty
    }

    pub(super) async fn update(&mut self, monitor: &ClusterMonitor, view: &ClusterView) {
        let registration = monitor.registration();
        let policy = registration.policy.as_ref();
        if !policy.is_some_and(|policy| policy.join_discovered) || view.members.is_empty() {
            return;
        }
        let mut addresses: Vec<String> = discovered(monitor)
            .into_iter()
            .map(|node| node.address)
            .collect();
        addresses.retain(|address| !view.members.iter().any(|member| member.is_at(address)));
        addresses.retain(|address| monitor.may_join_at(address).is_ok());
        let members = view.members.len();
        if let Some(last) = &self.last_round
            && last.addresses == addresses
            && last.members == members
            && last.at.elapsed() < PROBE_EVERY
        {
            return;
        }
        let probes = join_all(
            addresses
                .iter()
                .map(|address| monitor.client.probe(address, PROBE_WITHIN)),
        )
        .await;
        let is_new = |probe: &&NodeProbe| {
            probe.state == NodeState::Empty
                && probe.id.as_ref().is_none_or(|id| view.member(id).is_none())
        };
        let node = |address: &String| NewNode {
            address: address.clone(),
        };
        self.empty = probes
            .iter()
            .filter(is_new)
            .map(|probe| node(&probe.address))
            .collect();
        self.last_round = Some(ProbeRound {
            addresses,
            members,
            at: Instant::now(),
        });
    }
}

fn discovered(monitor: &ClusterMonitor) -> Vec<DiscoveredNode> {
    let state = monitor.state.read();
    let nodes = state
        .observation
        .iter()
        .flat_map(|poll| &poll.notes)
        .find_map(|note| match note {
            Note::Discovered { nodes } => Some(nodes.clone()),
            _ => None,
        });
    nodes.unwrap_or_default()
}
