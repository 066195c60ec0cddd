//! Decides which nodes may get the credential of a cluster, for all backends. No I/O: `http/gate.rs` asks before each
//! request that has a credential.
//!
//! The credential goes to current members, at their own addresses. Any other address, such as a load balancer or a seed
//! whose member was removed, gets it only if Quorate has no better way to the member that responds there.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

use quorate_domain::health::Lineage;
use quorate_driver_api::RecoveryNodes;
use quorate_model::{Answer, MemberId, Note};
use url::Url;

use super::{lineage::retired_urls, node::NodeResponse, recent::Recent};
use crate::http::{NodeIdentity, address_of, origin};

/// A running recovery names its nodes again before each probe.
const ADMITTED_FOR: Duration = Duration::from_secs(60);

/// The cluster as a driver knows it now.
#[derive(Debug, Default)]
pub(crate) struct KnownCluster {
    pub cluster_id: Option<String>,
    /// The own addresses of each member. Empty before the first contact.
    pub members: BTreeMap<MemberId, BTreeSet<Url>>,
    /// Addresses of members whose IDs are unknown, and those that several members advertise.
    pub shared: BTreeSet<Url>,
    /// Nodes that the cluster lists, and that are at no member's address.
    pub listed: BTreeSet<Url>,
}

impl KnownCluster {
    fn is_member_address(&self, url: &Url) -> bool {
        self.shared.contains(url) || self.members.values().any(|urls| urls.contains(url))
    }

    /// Whether a node that shows `cluster_id` may be one of this cluster.
    pub(crate) fn is_own(&self, cluster_id: Option<&String>) -> bool {
        cluster_id.is_none() || self.cluster_id.is_none() || cluster_id == self.cluster_id.as_ref()
    }
}

/// What earlier polls and the history of the cluster add to [`KnownCluster`].
#[derive(Debug, Default)]
pub(crate) struct Recipients {
    /// The members that did not respond at their own addresses in the last complete poll.
    missing: BTreeSet<MemberId>,
    /// No address of a member responded then.
    is_cut_off: bool,
    /// No member led then.
    is_leaderless: bool,
    /// An address of a member has responded before, so the seeds are not the only way to the cluster.
    has_reached_member: bool,
    /// Voters that have left, and their addresses.
    left: BTreeSet<MemberId>,
    left_addresses: BTreeSet<Url>,
    /// The addresses of those that a recovery has dropped.
    dropped_addresses: BTreeSet<Url>,
    /// Addresses that count as members' for a while, with the other cluster IDs that they may show.
    admitted: Recent<Url, (Vec<String>, Instant)>,
}

impl Recipients {
    /// Whether the node that shows `identity` at `url` may get the credential.
    pub(crate) fn allows(&self, known: &KnownCluster, url: &Url, identity: &NodeIdentity) -> bool {
        let cluster_id = identity.cluster_id.as_ref();
        if let Some((other_ids, since)) = self.admitted.get(url)
            && since.elapsed() < ADMITTED_FOR
        {
            return known.is_own(cluster_id) || cluster_id.is_some_and(|id| other_ids.contains(id));
        }
        if !known.is_own(cluster_id) {
            return false;
        }
        // Voters that a recovery has dropped can take the cluster over, and only their configuration shows that.
        if self.is_leaderless && identity.is_active && self.dropped_addresses.contains(url) {
            return true;
        }
        let member = identity.member.as_ref();
        let is_member = member.is_some_and(|id| known.members.contains_key(id));
        let names_cluster = identity.cluster_id == known.cluster_id || known.cluster_id.is_none();
        // A member that has joined since the last poll is unknown too, but then shows the ID of the cluster.
        let is_stranger = member.is_some_and(|id| {
            self.left.contains(id) || !(names_cluster || known.members.is_empty())
        });
        if is_stranger && !is_member {
            return false;
        }
        if known.is_member_address(url) {
            return true;
        }
        if self.left_addresses.contains(url) && !is_member {
            return false;
        }
        if known.members.is_empty() || !self.has_reached_member {
            return true;
        }
        // All members may have been replaced while Quorate did not poll.
        let is_only_way = self.is_cut_off && identity.is_active;
        match member {
            Some(id) if is_member => self.missing.contains(id),
            Some(_) => is_only_way,
            // It may be a member that has moved, and reports its ID only to a caller with the credential.
            None => is_only_way || (known.listed.contains(url) && !self.missing.is_empty()),
        }
    }

    /// What creates new tokens goes to no voter that a recovery has dropped, even if it leads a membership again.
    pub(crate) fn allows_login(&self, url: &Url) -> bool {
        !self.dropped_addresses.contains(url)
    }

    /// Takes the voters that have left. `has_reached_member` also counts earlier runs of Quorate.
    pub(crate) fn recall(&mut self, lineage: &Lineage, has_reached_member: bool) {
        let addresses = lineage.retired.iter();
        let addresses = addresses.filter_map(|node| origin(node.api_address.as_deref()?).ok());
        self.dropped_addresses = retired_urls(lineage).into_iter().collect();
        self.left_addresses = addresses.chain(self.dropped_addresses.clone()).collect();
        self.left = lineage.retired.iter().map(|node| node.id.clone()).collect();
        self.has_reached_member |= has_reached_member;
    }

    /// Takes the responses of a complete poll.
    pub(crate) fn learn<S>(&mut self, known: &KnownCluster, responses: &[NodeResponse<S>]) {
        let responding = responses.iter().filter(|node| {
            let is_own = known.is_own(node.cluster_id.as_ref()) && node.withheld.is_none();
            is_own && matches!(node.answer, Answer::Answered | Answer::Denied(_))
        });
        let responding: BTreeSet<&Url> = responding.map(|node| &node.url).collect();
        let members = known.members.iter();
        let missing = members.filter(|(_, urls)| !urls.iter().any(|url| responding.contains(url)));
        self.missing = missing.map(|(id, _)| id.clone()).collect();
        self.is_cut_off = !responding.iter().any(|url| known.is_member_address(url));
        self.has_reached_member |= !self.is_cut_off;
    }

    pub(crate) const fn set_leaderless(&mut self, is_leaderless: bool) {
        self.is_leaderless = is_leaderless;
    }

    /// Lets the nodes of a running recovery get the credential, although they may be no members yet.
    pub(crate) fn admit(&mut self, nodes: &RecoveryNodes) {
        for url in nodes
            .addresses
            .iter()
            .filter_map(|address| origin(address).ok())
        {
            self.admitted
                .insert(url, (nodes.cluster_ids.clone(), Instant::now()));
        }
    }

    /// Forgets the members, to continue with another cluster.
    pub(crate) fn forget_members(&mut self) {
        *self = Self {
            admitted: std::mem::take(&mut self.admitted),
            ..Self::default()
        };
    }

    /// Whether a node that got no credential for its response would get it now.
    pub(crate) fn allows_any_withheld<S>(
        &self,
        known: &KnownCluster,
        responses: &[NodeResponse<S>],
    ) -> bool {
        responses.iter().any(|node| {
            let identity = node.withheld.as_ref();
            identity.is_some_and(|identity| self.allows(known, &node.url, identity))
        })
    }

    /// The note if all members respond, and none of them at a seed. Quorate then depends on the addresses that it has
    /// saved.
    pub(crate) fn outdated_seeds<'a, S: 'a>(
        &self,
        known: &KnownCluster,
        seeds: &[Url],
        responses: impl IntoIterator<Item = &'a NodeResponse<S>>,
    ) -> Option<Note> {
        let leads_to_member = |node: &NodeResponse<S>| {
            let is_member = match node.id() {
                Some(id) => known.members.contains_key(id),
                None => !self.left_addresses.contains(&node.url),
            };
            let responds = matches!(node.answer, Answer::Answered | Answer::Denied(_));
            responds && is_member && known.is_own(node.cluster_id.as_ref())
        };
        let responses: Vec<&NodeResponse<S>> = responses.into_iter().collect();
        // Between complete polls, a second address of a member has no response, for example a load balancer.
        let leads_elsewhere = |seed: &Url| {
            let mut at_seed = responses.iter().filter(|node| node.url == *seed).peekable();
            at_seed.peek().is_some() && !at_seed.any(|node| leads_to_member(node))
        };
        let is_outdated = !seeds.is_empty()
            && !known.members.is_empty()
            && self.has_reached_member
            && self.missing.is_empty()
            && !seeds.iter().any(|seed| known.is_member_address(seed))
            && seeds.iter().all(leads_elsewhere);
        let addresses = known.members.values().filter_map(BTreeSet::first);
        is_outdated.then(|| Note::SeedsOutdated {
            addresses: addresses.map(address_of).collect(),
        })
    }
}

#[cfg(test)]
mod tests;
