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
    /// What the last probes were based on, and when.
    probed: Option<(Vec<String>, usize, Instant)>,
    empty: Vec<NewNode>,
}

impl NewNodes {
    pub(super) fn empty(&self) -> &[NewNode] {
        &self.empty
    }

    pub(super) async fn update(&mut self, monitor: &ClusterMonitor, view: &ClusterView) {
        let registration = monitor.registration();
        let policy = registration.policy.as_ref();
        if !policy.is_some_and(|it| it.join_discovered) || view.members.is_empty() {
            return;
        }
        let mut addresses: Vec<String> = discovered(monitor)
            .into_iter()
            .map(|it| it.address)
            .collect();
        addresses.retain(|address| !view.members.iter().any(|it| it.is_at(address)));
        addresses.retain(|address| monitor.may_join_at(address).is_ok());
        let members = view.members.len();
        let mut last = self.probed.iter();
        if last.any(|it| it.0 == addresses && it.1 == members && it.2.elapsed() < PROBE_EVERY) {
            return;
        }
        let probes = join_all(
            addresses
                .iter()
                .map(|it| monitor.client.probe(it, PROBE_WITHIN)),
        )
        .await;
        let is_new = |it: &&NodeProbe| {
            it.state == NodeState::Empty
                && it.id.as_ref().is_none_or(|id| view.member(id).is_none())
        };
        let node = |address: &String| NewNode {
            address: address.clone(),
        };
        self.empty = probes
            .iter()
            .filter(is_new)
            .map(|it| node(&it.address))
            .collect();
        self.probed = Some((addresses, members, Instant::now()));
    }
}

fn discovered(monitor: &ClusterMonitor) -> Vec<DiscoveredNode> {
    let state = monitor.state.read();
    let mut notes = state.observation.iter().flat_map(|it| &it.notes);
    let nodes = notes.find_map(|note| match note {
        Note::Discovered { nodes } => Some(nodes.clone()),
        _ => None,
    });
    nodes.unwrap_or_default()
}
