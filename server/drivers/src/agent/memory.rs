//! What the driver remembers of a cluster between polls. No I/O.

use std::collections::BTreeSet;

use quorate_model::{Capability, MemberId, Membership};
use url::Url;

use super::probe::NodeResponse;
use crate::{
    common::{
        address_book::AddressBook,
        node::{cluster_id, own},
        notes::DifferingViews,
        recipients::{KnownCluster, Recipients},
        replacement::{Replacement, Successor},
    },
    http::{may_follow, origin},
};

#[derive(Debug)]
pub(super) struct ClusterMemory {
    pub address_book: AddressBook,
    /// `None` until a node has reported one.
    pub cluster_id: Option<String>,
    pub replacement: Replacement,
    pub recipients: Recipients,
    /// The last reported membership.
    pub membership: Option<Membership>,
    pub capabilities: Vec<Capability>,
    pub program: Option<String>,
    pub version: Option<String>,
    pub differing: DifferingViews,
    /// An agent has accepted the credential.
    pub has_been_accepted: bool,
}

impl ClusterMemory {
    pub fn new(address_book: AddressBook) -> Self {
        Self {
            address_book,
            cluster_id: None,
            replacement: Replacement::default(),
            recipients: Recipients::default(),
            membership: None,
            capabilities: Vec::new(),
            program: None,
            version: None,
            differing: DifferingViews::default(),
            has_been_accepted: false,
        }
    }

    /// Forgets the members, to continue with another cluster.
    pub fn continue_with(&mut self, successor: Successor) {
        self.cluster_id = successor.cluster_id;
        self.replacement = Replacement::default();
        self.membership = None;
        self.address_book.forget_members(successor.addresses);
        self.recipients.forget_members();
    }

    pub fn known_cluster(&self) -> KnownCluster {
        self.address_book
            .known_cluster(self.cluster_id.as_deref(), self.membership.as_ref())
    }

    /// Returns whether an agent that got no token in this poll would get it now.
    pub fn learn_recipients(&mut self, responses: &[NodeResponse]) -> bool {
        let known = self.known_cluster();
        self.recipients.learn(&known, responses);
        self.recipients.allows_any_withheld(&known, responses)
    }

    /// All addresses to poll.
    pub fn addresses(&self) -> BTreeSet<Url> {
        let targets = self.address_book.targets(self.membership.as_ref());
        targets.into_iter().map(|(url, _)| url).collect()
    }

    /// The addresses whose event streams to follow.
    pub fn to_follow(&self) -> BTreeSet<Url> {
        let members = self
            .membership
            .iter()
            .flat_map(|membership| &membership.members);
        members
            .filter_map(|member| self.address_book.url_of(member))
            .collect()
    }

    pub fn url_of(&self, member: &MemberId) -> Option<Url> {
        self.address_book
            .url_of(self.membership.as_ref()?.member(member)?)
    }

    /// Whether the response is from this cluster.
    pub fn is_own(&self, response: &NodeResponse) -> bool {
        match (&self.cluster_id, &response.cluster_id) {
            (Some(ours), Some(theirs)) => ours == theirs,
            _ => true,
        }
    }

    pub fn learn(&mut self, answers: &[NodeResponse]) {
        let seeds = self.address_book.seeds();
        self.cluster_id = cluster_id(answers, self.cluster_id.as_deref(), seeds);
        let ours = own(answers, self.cluster_id.as_deref());
        if let Some(source) = membership_source(&ours)
            && let Some(membership) = membership_of(source)
        {
            self.learn_membership(membership, &source.url);
        }
        let identity = ours
            .iter()
            .find_map(|response| response.reported.identity.as_ref());
        if let Some(identity) = identity {
            self.capabilities = identity.capabilities();
            self.program = Some(identity.implementation.clone());
            self.version = identity.library_version.clone();
        }
    }

    /// Stores the membership that the node at `source` reported.
    pub fn learn_membership(&mut self, membership: Membership, source: &Url) {
        let addresses = membership.members.iter().filter_map(|member| {
            let url = origin(member.api_address.as_deref()?).ok()?;
            may_follow(source, &url).then(|| (member.id.clone(), vec![url]))
        });
        self.address_book.set_reported(addresses);
        self.membership = Some(membership);
    }
}

fn membership_of(response: &NodeResponse) -> Option<Membership> {
    response.reported.view.as_ref()?.membership()
}

/// The response whose membership counts: that of the leader with fresh evidence in the highest
/// term, else of the voter with the highest term and index, else of any node that holds a
/// membership.
pub(super) fn membership_source<'a>(answers: &[&'a NodeResponse]) -> Option<&'a NodeResponse> {
    let rank = |response: &NodeResponse| {
        let view = response.reported.view.as_ref()?;
        if view.membership.members.is_empty() {
            return None;
        }
        let voter = view.voter.unwrap_or(false);
        Some((
            view.is_leader(),
            voter && view.fault.is_none(),
            view.term,
            view.last_index,
        ))
    };
    let holders = answers.iter().copied();
    holders
        .filter(|response| rank(response).is_some())
        .max_by_key(|response| rank(response))
}
