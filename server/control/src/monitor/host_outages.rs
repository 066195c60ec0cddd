//! Gathers the evidence about hosts with silent members. `quorate_domain::host_outage` judges it.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use futures::{StreamExt as _, stream};
use parking_lot::Mutex;
use quorate_domain::{
    host_jobs::{HostStatus, HostedClusters},
    host_outage::{MemberKey, keys_of, members_of, silent_member},
    hosts::{KnownHost, Placement},
};
use quorate_model::{Answer, Issue, PortState, Timestamp};
use tokio::time::Instant;

use super::ClusterMonitor;
use crate::{Core, Monitor, Operator};

const CHECK_EVERY: Duration = Duration::from_secs(1);
const CONNECT_WITHIN: Duration = Duration::from_millis(1_500);
const CONNECTIONS_AT_ONCE: usize = 64;
/// A machine that shuts down refuses connections first, so a new outage is tested in every round.
const NEW_OUTAGE_MS: u64 = 15_000;
const ROUNDS_PER_LATER_TEST: u64 = 15;
/// The longest that a notification about a member waits for the polls of its neighbors.
const NEIGHBORS_WITHIN_MS: u64 = 5_000;

/// The members whose address has neither accepted nor refused the last connection.
#[derive(Default)]
pub(crate) struct AwayMembers(pub(crate) Mutex<BTreeSet<MemberKey>>);

impl Monitor {
    /// The hosts on which no member responds, if `operator` may see all their clusters.
    #[must_use]
    pub fn host_outages(&self, operator: &Operator) -> Vec<Issue> {
        let mut outages = self.all_host_outages();
        outages.retain(|outage| {
            members_of(outage)
                .iter()
                .all(|member| self.sees(operator, &member.cluster))
        });
        outages
    }

    pub(crate) fn all_host_outages(&self) -> Vec<Issue> {
        let silent = self.silent_members();
        if silent.is_empty() {
            return Vec::new();
        }
        let map = self.shared_host_map(CHECK_EVERY);
        let mut hosts = map.hosts_of(silent.iter().map(|((cluster, id), _)| (cluster, id)));
        hosts.retain(|host| !host.is_local());
        let clusters = self.clusters_on(&hosts);
        let now = self.core.now();
        let away = self.away_members.0.lock().clone();
        let mut outages = Vec::new();
        for host in hosts {
            let outage =
                HostStatus::new(host, &clusters).and_then(|status| status.outage(&away, now));
            outages.extend(outage.map(|(_, issue)| issue));
        }
        outages
    }

    pub(crate) fn clusters_on(&self, hosts: &[&KnownHost]) -> HostedClusters {
        let now = self.core.now();
        let members = hosts.iter().flat_map(|host| &host.members);
        let names: BTreeSet<_> = members.map(|member| &member.cluster).collect();
        names
            .into_iter()
            .filter_map(|name| self.clusters.get(name))
            .map(|monitor| {
                (
                    monitor.name().clone(),
                    (monitor.row(now), monitor.registration()),
                )
            })
            .collect()
    }

    /// With the start of their issue. Renders no healthy cluster.
    fn silent_members(&self) -> Vec<(MemberKey, Timestamp)> {
        let now = self.core.now();
        let mut silent = Vec::new();
        for monitor in self
            .clusters
            .values()
            .filter(|monitor| may_have_silent_member(monitor))
        {
            let row = monitor.row(now);
            for issue in &row.issues {
                silent.extend(
                    silent_member(issue).map(|id| ((row.name.clone(), id.clone()), issue.since)),
                );
            }
        }
        silent
    }

    /// Each member that has just become silent, with each other cluster on its host that was not
    /// polled since. Whether the whole host is affected is still open.
    pub(crate) fn unpolled_neighbors(&self) -> Vec<(MemberKey, Arc<ClusterMonitor>)> {
        let now = self.core.now();
        let mut unpolled = Vec::new();
        for ((cluster, id), since) in self.silent_members() {
            let silent_ms = now.since(since);
            if silent_ms >= NEIGHBORS_WITHIN_MS {
                continue;
            }
            let map = self.shared_host_map(CHECK_EVERY);
            let hosts = map.hosts_of([(&cluster, &id)]);
            for neighbor in hosts
                .iter()
                .filter(|host| !host.is_local())
                .flat_map(|host| &host.members)
            {
                if neighbor.cluster != cluster
                    && let Some(monitor) = self.clusters.get(&neighbor.cluster)
                    && monitor.age(now).is_none_or(|age| age > silent_ms)
                {
                    unpolled.push(((cluster.clone(), id.clone()), monitor));
                }
            }
        }
        unpolled
    }

    pub(crate) async fn watch_host_outages(self) {
        futures::join!(self.poll_neighbors(), self.test_connections());
    }

    /// An idle cluster would notice the outage only many seconds later.
    async fn poll_neighbors(&self) {
        let mut pause = CHECK_EVERY;
        while self.core.wait_unless_stopping(pause).await {
            let began = Instant::now();
            for (_, monitor) in self.unpolled_neighbors() {
                monitor.open();
            }
            pause = Core::pause_after(began.elapsed(), CHECK_EVERY);
        }
    }

    async fn test_connections(&self) {
        let mut round = 0_u64;
        let mut pause = CHECK_EVERY;
        while self.core.wait_unless_stopping(pause).await {
            let began = Instant::now();
            round += 1;
            let mut tests = Vec::new();
            for member in self.members_to_test(round) {
                tests.push(self.test_connection(member));
            }
            pause = Core::pause_after(began.elapsed(), CHECK_EVERY);
            let all = stream::iter(tests)
                .buffer_unordered(CONNECTIONS_AT_ONCE)
                .count();
            self.core.stopping.run_until_cancelled(all).await;
        }
    }

    /// Also forgets the results of outages that have ended.
    fn members_to_test(&self, round: u64) -> Vec<Placement> {
        let mut outages = self.all_host_outages();
        let silent: BTreeSet<MemberKey> = outages.iter().flat_map(keys_of).collect();
        self.away_members
            .0
            .lock()
            .retain(|key| silent.contains(key));
        let now = self.core.now();
        outages.retain(|outage| {
            now.since(outage.since) < NEW_OUTAGE_MS || round.is_multiple_of(ROUNDS_PER_LATER_TEST)
        });
        if outages.is_empty() {
            return Vec::new();
        }
        let map = self.shared_host_map(CHECK_EVERY);
        let members = outages.iter().flat_map(members_of);
        let hosts = map.hosts_of(members.map(|member| (&member.cluster, &member.id)));
        hosts
            .into_iter()
            .flat_map(|host| host.members.clone())
            .collect()
    }

    async fn test_connection(&self, member: Placement) {
        let Some(monitor) = self.clusters.get(&member.cluster) else {
            return;
        };
        let raft_address = member.address.split(',').next().unwrap_or_default();
        let address = member.api_address.as_deref().unwrap_or(raft_address);
        let port = monitor.client.port_state(address, CONNECT_WITHIN).await;
        let key = (member.cluster, member.id);
        let mut away = self.away_members.0.lock();
        if port == Some(PortState::HostAway) {
            away.insert(key);
        } else {
            away.remove(&key);
        }
    }
}

fn may_have_silent_member(monitor: &ClusterMonitor) -> bool {
    if monitor.client.groups().is_some() {
        return true;
    }
    let state = monitor.state.read();
    let mut nodes = state.observation.iter().flat_map(|poll| &poll.nodes);
    nodes.any(|node| matches!(node.answer, Answer::Silent(_)))
}
