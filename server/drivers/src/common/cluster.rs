//! What a driver remembers of its cluster between polls.

use std::{
    collections::BTreeSet,
    sync::{Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use quorate_model::{Member, MemberId, Membership, Step};
use url::Url;

use super::{
    adaptive_timeout::AdaptiveTimeout,
    address_book::{AddressBook, Preference},
    node::{NodeResponse, cluster_id},
    recipients::{KnownCluster, Recipients},
    replacement::{Replacement, Successor},
};
use crate::{ConnectError, ConnectionSettings};

/// The cluster of one driver. `M` is what only this backend remembers.
pub(crate) struct Cluster<M> {
    /// Timeout for a status call.
    pub status_timeout: Duration,
    /// Timeout for a change.
    pub change_timeout: Duration,
    pub timeouts: AdaptiveTimeout,
    state: Mutex<PolledState<M>>,
}

/// State kept between polls.
pub(crate) struct PolledState<M> {
    pub address_book: AddressBook,
    /// The last reported membership.
    pub membership: Option<Membership>,
    /// The polled cluster, once a node has reported its ID.
    pub cluster_id: Option<String>,
    /// Another cluster that answers in place of the polled one.
    pub replacement: Replacement,
    pub recipients: Recipients,
    /// The voters that a forced recovery has dropped.
    pub former_voters: Vec<Member>,
    /// The IDs that recoveries have replaced.
    pub earlier_ids: Vec<String>,
    /// The last leader.
    pub leader: Option<MemberId>,
    /// Addresses that answered the last poll.
    pub answered: BTreeSet<Url>,
    pub memory: M,
}

impl<M> Cluster<M> {
    /// # Errors
    /// If a seed is not an address.
    pub(crate) fn new(
        connection: &ConnectionSettings,
        preference: Preference,
        memory: M,
    ) -> Result<Self, ConnectError> {
        let state = PolledState {
            address_book: AddressBook::new(connection, preference)?,
            membership: None,
            cluster_id: connection.cluster_id.clone(),
            replacement: Replacement::default(),
            recipients: Recipients::default(),
            former_voters: Vec::new(),
            earlier_ids: Vec::new(),
            leader: None,
            answered: BTreeSet::new(),
            memory,
        };
        Ok(Self {
            status_timeout: connection.status_timeout,
            change_timeout: connection.change_timeout,
            timeouts: AdaptiveTimeout::default(),
            state: Mutex::new(state),
        })
    }

    /// Never hold the lock across an await.
    pub(crate) fn state(&self) -> MutexGuard<'_, PolledState<M>> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The timeout for a status call that starts now, in a poll that ends at `until`.
    pub(crate) fn wait(&self, until: Instant) -> Duration {
        let left = until.saturating_duration_since(Instant::now());
        self.status_timeout.min(left).max(Duration::from_millis(10))
    }
}

impl<M> PolledState<M> {
    /// Forgets the members, to continue with another cluster.
    pub(crate) fn continue_with(&mut self, successor: Successor) {
        self.cluster_id = successor.cluster_id;
        self.replacement = Replacement::default();
        self.membership = None;
        self.leader = None;
        self.address_book.forget_members(successor.addresses);
        self.recipients.forget_members();
    }

    /// See [`cluster_id`].
    pub(crate) fn cluster_id_among<S>(&self, responses: &[NodeResponse<S>]) -> Option<String> {
        let (known, seeds) = (self.cluster_id.as_deref(), self.address_book.seeds());
        cluster_id(responses, known, seeds)
    }

    pub(crate) fn known_cluster(&self) -> KnownCluster {
        self.address_book
            .known_cluster(self.cluster_id.as_deref(), self.membership.as_ref())
    }

    /// See [`AddressBook::allowed`].
    pub(crate) fn allowed(&self, address: &str) -> Option<Url> {
        self.address_book.allowed(address, self.membership.as_ref())
    }

    /// The API address of a member.
    pub(crate) fn url_of(&self, member: &MemberId) -> Option<Url> {
        self.address_book
            .url_of(self.membership.as_ref()?.member(member)?)
    }

    /// The member with this Raft address, and its API address.
    pub(crate) fn member_with_raft_address(&self, address: &str) -> Option<(MemberId, Url)> {
        let mut members = self.membership.as_ref()?.members.iter();
        let member = members.find(|member| member.address == address)?;
        Some((member.id.clone(), self.address_book.url_of(member)?))
    }

    /// The API address of the last leader.
    pub(crate) fn leader_url(&self) -> Option<Url> {
        self.url_of(self.leader.as_ref()?)
    }

    /// Those of `members` that have a known API address.
    pub(crate) fn addresses(&self, members: &[MemberId]) -> Vec<(MemberId, Url)> {
        let with_url = |id: &MemberId| Some((id.clone(), self.url_of(id)?));
        members.iter().filter_map(with_url).collect()
    }

    /// The members whose API address answered the last poll.
    pub(crate) fn answering_members(&self) -> Vec<(MemberId, Url)> {
        let members = self
            .membership
            .iter()
            .flat_map(|membership| &membership.members);
        members
            .filter_map(|member| Some((member.id.clone(), self.address_book.url_of(member)?)))
            .filter(|(_, url)| self.answered.contains(url))
            .collect()
    }

    /// The leader that `step` was decided on, else the last one, and its API address.
    pub(crate) fn leader_of(&self, step: &Step) -> Option<(MemberId, Url)> {
        let id = step.leader.as_ref().or(self.leader.as_ref())?;
        Some((id.clone(), self.url_of(id)?))
    }
}
