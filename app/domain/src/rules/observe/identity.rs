//! Notices one cluster under several names. Each name has a slot of its own, so their changes could
//! run at the same time.
//!
//! A clone, or an etcd cluster with the same token and URLs, has the same ID and may have the same
//! members. Only its log shows that it is another cluster: in one cluster, a later poll never finds
//! fewer committed entries.

use std::collections::{BTreeMap, BTreeSet};

use quorate_model::{ClusterName, MemberId, Membership, Observation, Timestamp};

use super::leader::{active_report, leader};
use crate::state::ClusterState;

/// A new leader may report an old index for this long, in milliseconds.
const INDEX_SETTLES_MS: u64 = 3_000;

/// What one poll shows of the identity of a cluster.
#[derive(Clone, Debug)]
pub struct ClusterIdentity {
    cluster_id: Option<String>,
    /// With their Raft addresses, which do not depend on how Quorate reaches them.
    members: Vec<(MemberId, String)>,
    /// What the leader has committed.
    index: Option<u64>,
    began: Timestamp,
    ended: Timestamp,
}

impl ClusterIdentity {
    /// `state` is that before the poll. `None` if no member reported the membership, or if nothing
    /// real can be changed under this name.
    #[must_use]
    pub fn of(
        state: &ClusterState,
        observation: &Observation,
        cluster_id: Option<String>,
        began: Timestamp,
        ended: Timestamp,
    ) -> Option<Self> {
        let registration = &state.registration;
        let memory = &state.memory;
        if registration.read_only
            || registration.kind.is_simulated()
            || observation.membership_remembered
        {
            return None;
        }
        let membership = observation.membership.as_ref()?;
        let leader = leader(observation, ended);
        let terms = memory.leader_term.zip(leader.term);
        let is_settled = (memory.leader.is_none() || memory.leader == leader.member)
            && terms.is_none_or(|(was, is)| was == is)
            && memory
                .leader_since
                .is_none_or(|since| began.since(since) > INDEX_SETTLES_MS);
        let node = observation
            .nodes
            .iter()
            .find(|node| is_settled && Some(&node.id) == leader.member.as_ref());
        Some(Self {
            index: node
                .and_then(active_report)
                .and_then(|report| report.commit_index),
            began,
            ended,
            ..Self::of_membership(cluster_id, membership)
        })
    }

    /// Without a position in the log, so that a clone cannot be distinguished.
    #[must_use]
    pub fn of_membership(cluster_id: Option<String>, membership: &Membership) -> Self {
        let members = membership.members.iter();
        Self {
            cluster_id,
            members: members
                .map(|member| (member.id.clone(), member.address.clone()))
                .collect(),
            index: None,
            began: Timestamp::from_unix_ms(0),
            ended: Timestamp::from_unix_ms(0),
        }
    }

    /// One common member is enough, because the membership may change between two polls.
    #[must_use]
    pub fn resembles(&self, other: &Self) -> bool {
        self.cluster_id == other.cluster_id
            && self
                .members
                .iter()
                .any(|member| other.members.contains(member))
    }

    /// Whether this poll is the later one, and has found fewer entries.
    fn is_behind(&self, other: &Self) -> bool {
        let indexes = self.index.zip(other.index);
        other.ended < self.began && indexes.is_some_and(|(own, earlier)| own < earlier)
    }
}

/// The newest identity of each name.
#[derive(Debug, Default)]
pub struct KnownIdentities {
    newest: BTreeMap<ClusterName, ClusterIdentity>,
    /// The names by the Raft addresses of their members, so that a poll is not compared with all clusters.
    by_address: BTreeMap<String, BTreeSet<ClusterName>>,
    /// Pairs that resemble each other and have different logs, in both orders.
    different: BTreeSet<(ClusterName, ClusterName)>,
}

impl KnownIdentities {
    pub fn record(&mut self, name: &ClusterName, mut identity: ClusterIdentity) {
        let previous = self.remove(name);
        // After a restore, the polls from before it prove no difference.
        if previous
            .as_ref()
            .is_some_and(|previous| identity.is_behind(previous))
        {
            self.different
                .retain(|(one, other)| one != name && other != name);
        }
        let mut clones = self.resembling(&identity);
        clones.retain(|_, known| identity.is_behind(known));
        let clones: Vec<ClusterName> = clones.into_keys().cloned().collect();
        for other in clones {
            self.different.insert((name.clone(), other.clone()));
            self.different.insert((other, name.clone()));
        }
        for (_, address) in &identity.members {
            let names = self.by_address.entry(address.clone()).or_default();
            names.insert(name.clone());
        }
        identity.index = identity
            .index
            .or(previous.and_then(|previous| previous.index));
        self.newest.insert(name.clone(), identity);
    }

    pub fn forget(&mut self, name: &ClusterName) {
        self.remove(name);
        self.different
            .retain(|(one, other)| one != name && other != name);
    }

    fn remove(&mut self, name: &ClusterName) -> Option<ClusterIdentity> {
        let identity = self.newest.remove(name)?;
        for (_, address) in &identity.members {
            if let Some(names) = self.by_address.get_mut(address)
                && names.remove(name)
                && names.is_empty()
            {
                self.by_address.remove(address);
            }
        }
        Some(identity)
    }

    fn resembling(&self, identity: &ClusterIdentity) -> BTreeMap<&ClusterName, &ClusterIdentity> {
        let addresses = identity.members.iter().map(|(_, address)| address);
        let names = addresses.filter_map(|address| self.by_address.get(address));
        names
            .flatten()
            .filter_map(|name| self.newest.get_key_value(name))
            .filter(|(_, known)| identity.resembles(known))
            .collect()
    }

    /// The other names of the cluster with this name.
    #[must_use]
    pub fn other_names(&self, name: &ClusterName) -> Vec<ClusterName> {
        let Some(own) = self.newest.get(name) else {
            return Vec::new();
        };
        let others = self.resembling(own).into_keys().cloned();
        others
            .filter(|other| {
                other != name && !self.different.contains(&(name.clone(), other.clone()))
            })
            .collect()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;
    use crate::test_cluster::TestCluster;

    fn identity(cluster: &TestCluster, id: &str) -> Option<ClusterIdentity> {
        let id = Some(id.to_owned());
        ClusterIdentity::of(
            &cluster.state(),
            &cluster.observation(),
            id,
            cluster.at,
            cluster.at,
        )
    }

    /// A poll in this second that finds this index.
    fn polled(second: u64, index: u64) -> ClusterIdentity {
        let cluster = TestCluster::voters(3).indexes("n1", index, index);
        identity(&cluster.later(second * 1_000), "c1").unwrap()
    }

    /// Whether `a` and `b` are one cluster after these polls.
    fn is_one(polls: Vec<(&str, ClusterIdentity)>) -> bool {
        let mut known = KnownIdentities::default();
        for (name, identity) in polls {
            known.record(&name.into(), identity);
        }
        let [a, b] = ["a", "b"].map(|name| known.other_names(&name.into()));
        assert_eq!(a.len(), b.len());
        !a.is_empty()
    }

    #[test]
    fn same_id_and_members_are_one_cluster() {
        assert!(is_one(vec![("a", polled(0, 100)), ("b", polled(1, 105))]));
        let grown = identity(&TestCluster::voters(4), "c1").unwrap();
        assert!(is_one(vec![("a", polled(0, 100)), ("b", grown)]));
    }

    #[test]
    fn id_or_members_alone_prove_nothing() {
        let other_id = identity(&TestCluster::voters(3), "c2").unwrap();
        assert!(!is_one(vec![("a", polled(0, 100)), ("b", other_id)]));
        let clone =
            TestCluster::voters(1).member("n1", |member| member.address = "10.9.0.1:1".to_owned());
        let clone = identity(&clone, "c1").unwrap();
        assert!(!is_one(vec![("a", polled(0, 100)), ("b", clone)]));
    }

    #[test]
    fn different_logs_stay_different_clusters() {
        let polls = [("a", 0, 900), ("b", 1, 100), ("a", 2, 901)];
        let polls = polls.map(|(name, second, index)| (name, polled(second, index)));
        assert!(!is_one(polls.into()));
    }

    #[test]
    fn overlapping_polls_prove_no_difference() {
        assert!(is_one(vec![("a", polled(0, 101)), ("b", polled(0, 100))]));
    }

    #[test]
    fn restored_cluster_is_still_one_cluster() {
        let polls = [("a", 0, 900), ("b", 1, 900), ("b", 2, 100), ("a", 3, 100)];
        let polls = polls.map(|(name, second, index)| (name, polled(second, index)));
        assert!(is_one(polls.into()));
    }

    #[test]
    fn index_of_new_leader_is_ignored() {
        let mut cluster = TestCluster::voters(3);
        cluster.memory.leader = Some("n2".into());
        assert_eq!(identity(&cluster, "c1").unwrap().index, None);
    }

    #[test]
    fn read_only_name_does_not_count() {
        assert!(identity(&TestCluster::voters(3).read_only(), "c1").is_none());
    }
}
