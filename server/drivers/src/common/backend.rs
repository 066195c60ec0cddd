//! The interface between a backend and the common code.

use std::time::Duration;

use async_trait::async_trait;
use quorate_driver_api::{
    Applied, Depth, Diagnosis, LockError, LockReading, RestartTest, SnapshotTarget, Writes,
};
use quorate_model::{
    Answer, Kind, LockRecord, Member, MemberId, Membership, NodeProbe, Note, Observation,
    SelfReport, Step, Timestamp, TrafficReport,
};
use tokio::sync::watch;
use url::Url;

use super::{
    cluster::{Cluster, PolledState},
    node::{NodeResponse, NodeStatus, membership_source},
};
use crate::http::{Connections, CredentialPolicy, NodeIdentity, RequestError};

/// The response of one node of backend `B`.
pub(crate) type Node<B> = NodeResponse<<B as Backend>::Status>;

/// The state kept between polls of backend `B`.
pub(crate) type State<B> = PolledState<<B as Backend>::Memory>;

/// What a backend implements. Every fact that a safety check uses is a required method, so a backend without
/// it says so. The methods with a default are optional steps of a poll, for peculiarities.
///
/// [`Backend::learn`] and the methods with a [`Poll`] are called while the state is locked, and must
/// use the state that they receive.
#[async_trait]
pub(crate) trait Backend: Sized + Send + Sync {
    /// What one node reports.
    type Status: NodeStatus;
    /// What only the leader reports.
    type LeaderDetails: Clone + Send + Sync;
    /// What only this backend remembers between polls.
    type Memory: Send;

    /// What texts call a node: "another member answers at its address".
    const NODE: &'static str = "member";
    /// What texts call a cluster.
    const CLUSTER: &'static str = "cluster";

    /// Whether the backend has cheaper calls than those of a complete poll. Only then are
    /// [`Backend::pulse`] and [`Backend::renew_details`] called.
    const HAS_PULSE: bool;

    fn kind(&self) -> Kind;

    fn cluster(&self) -> &Cluster<Self::Memory>;

    /// The connections that it reads with.
    fn connections(&self) -> &Connections;

    /// As [`CredentialPolicy::read_identity`].
    async fn read_identity(
        &self,
        url: &Url,
        certificate: Option<&[u8]>,
        wait: Duration,
    ) -> Result<NodeIdentity, RequestError>;

    /// Polls the node at `url`. Must send only reads.
    async fn probe(&self, url: Url, expected: Option<MemberId>, wait: Duration) -> Node<Self>;

    /// Reads what only the leader reports; `None` if it does not answer.
    async fn leader_details(&self, leader: &Url, wait: Duration) -> Option<Self::LeaderDetails>;

    /// Polls a node with calls that the backend does not log, and takes the rest from `last`, its
    /// response to the previous poll.
    async fn pulse(&self, last: &Node<Self>, wait: Duration) -> Node<Self>;

    /// The leader's data for a poll that is not complete: `last`, without what is too old to be valid.
    /// For [`Depth::Evidence`], reads again what proves that the leader replicates to members. `None`
    /// if only a complete poll can explain the response.
    async fn renew_details(
        &self,
        leader: &Url,
        last: &Self::LeaderDetails,
        depth: Depth,
        wait: Duration,
    ) -> Option<Self::LeaderDetails>;

    /// What remains valid of the leader's data if it could not be read again.
    fn still_valid(last: &Self::LeaderDetails) -> Self::LeaderDetails;

    /// The status of the member `id`, as the node reports it.
    fn self_report(
        &self,
        poll: &Poll<'_, Self>,
        node: &Node<Self>,
        id: &MemberId,
    ) -> Option<SelfReport>;

    /// Adds one capability for each verb of `Verb::USUAL`, what the leader reports about the others
    /// (`progress`), and what else only this backend reports.
    fn complete(&self, poll: &Poll<'_, Self>, observation: &mut Observation);

    /// Applies one step, as `Driver::apply`.
    async fn apply(&self, step: &Step, target: &SnapshotTarget) -> Applied;

    /// The `members` to which the leader replicates, as `Driver::confirm_replication`. Earlier
    /// polls prove nothing; see `replication` for two kinds of proof.
    async fn confirm_replication(
        &self,
        members: &[MemberId],
        writes: Writes,
        deadline: Duration,
    ) -> Vec<MemberId>;

    /// As `Driver::read_lock`.
    async fn read_lock(&self) -> Result<LockReading, LockError>;

    /// As `Driver::write_lock`.
    async fn write_lock(
        &self,
        last: &LockReading,
        record: Option<&LockRecord>,
    ) -> Result<(), LockError>;

    /// The results of `quorate check`, as `Driver::diagnose`.
    async fn check(&self) -> Vec<Diagnosis>;

    /// Starts what is due and too slow for a poll. Called after each poll that is more than a pulse.
    fn start_slow_readings(&self) {}

    /// As `Driver::test_restart`.
    async fn test_restart(&self, test: RestartTest) -> bool;

    /// When the process of `member` at `url` began, from its metrics. For `Driver::instance`.
    async fn process_start(&self, member: &MemberId, url: &Url, wait: Duration) -> Option<String>;

    /// What the metrics of `member` at `url` report, for `Driver::traffic`.
    async fn traffic(&self, member: &MemberId, url: &Url, wait: Duration) -> Option<TrafficReport>;

    /// What the node at `url` reports, for `Driver::probe`; `None` if it reports no status.
    async fn inspect(&self, url: &Url, wait: Duration) -> Option<NodeProbe>;

    /// Whether the node has data of this cluster, if it tells that without credentials.
    async fn has_data_at(&self, _url: &Url, _wait: Duration) -> Option<bool> {
        None
    }

    /// As `Driver::log_in_at`.
    async fn log_in_at(&self, url: &Url, wait: Duration);

    /// As `Driver::credential_created_at`.
    fn credential_created_at(&self) -> Option<Timestamp>;

    /// Forgets its memory and its session, to continue with another cluster.
    fn forget(&self);

    /// What other requests show about the members that are missing in `observation`.
    async fn explain_absences(&self, _observation: &Observation, _wait: Duration) -> Vec<Note> {
        Vec::new()
    }

    /// Finds the ID of a node that answered without one.
    async fn identify(&self, _url: &Url, _wait: Duration) -> Option<MemberId> {
        None
    }

    /// Renews the credentials if needed. Returns the addresses to poll again with them.
    async fn renew_access(&self, _responses: &[Node<Self>], _wait: Duration) -> Vec<Url> {
        Vec::new()
    }

    /// Reads data that any node has and that is cached for several polls, from the one at `url`.
    async fn refresh(&self, _url: &Url, _wait: Duration) {}

    /// Polls members without a known address through the node at `url`.
    async fn probe_through(
        &self,
        _url: &Url,
        _members: &[MemberId],
        _wait: Duration,
    ) -> Vec<Node<Self>> {
        Vec::new()
    }

    /// Completes responses that only mean something next to the others. Called several times in one
    /// poll, each time before anything else reads them.
    fn classify(&self, _state: &mut State<Self>, _responses: &mut [Node<Self>]) {}

    /// Replaces the leader's status by the newest, so that no member seems to be ahead of it.
    fn update_leader(_leader: &mut Node<Self>, _details: &Self::LeaderDetails) {}

    /// Updates addresses and memory from the responses of the cluster's own nodes. If they report the
    /// API addresses of members, store these in `state.address_book`; otherwise only seeds and
    /// `api_address_pattern` lead to members. `state` still has the previous membership and leader; `current` is the membership that the nodes report now.
    /// Called several times in one poll, with more responses each time.
    fn learn(
        &self,
        state: &mut State<Self>,
        own: &[&Node<Self>],
        current: Option<&Membership>,
        details: Option<&Self::LeaderDetails>,
    );

    /// The membership that the cluster's own nodes report, and its members that may not belong to
    /// it.
    fn current_membership(
        &self,
        _state: &State<Self>,
        own: &[&Node<Self>],
    ) -> Option<(Membership, Vec<MemberId>)> {
        let membership = Self::Status::membership(membership_source(own)?)?;
        Some((membership, Vec::new()))
    }

    /// The ID under which a response is reported; `None` if it says nothing about the cluster, for
    /// example at the address of a former member.
    fn identity(&self, poll: &Poll<'_, Self>, node: &Node<Self>) -> Option<MemberId> {
        poll.known_identity(node)
    }

    /// Changes whenever the backend has sent an event, as `Driver::pushes`.
    fn pushes(&self) -> Option<watch::Receiver<u64>> {
        None
    }
}

#[async_trait]
impl<B: Backend> CredentialPolicy for B {
    async fn read_identity(
        &self,
        url: &Url,
        certificate: Option<&[u8]>,
        wait: Duration,
    ) -> Result<NodeIdentity, RequestError> {
        Backend::read_identity(self, url, certificate, wait).await
    }

    fn allows(&self, url: &Url, identity: &NodeIdentity) -> bool {
        let state = self.cluster().state();
        state
            .recipients
            .allows(&state.known_cluster(), url, identity)
    }
}

/// Everything that one poll has collected.
pub(crate) struct Poll<'a, B: Backend> {
    pub responses: &'a [Node<B>],
    /// The responses without those of other clusters.
    pub own: &'a [&'a Node<B>],
    pub leader: Option<&'a Node<B>>,
    pub details: Option<&'a B::LeaderDetails>,
    pub state: &'a State<B>,
    /// The reported membership, else the remembered one, with API addresses.
    pub membership: Option<&'a Membership>,
    pub now: Timestamp,
}

impl<B: Backend> Poll<'_, B> {
    /// The ID of the leader.
    pub(crate) fn leader_id(&self) -> Option<&MemberId> {
        self.leader.and_then(NodeResponse::id)
    }

    /// The members of the current membership.
    pub(crate) fn members(&self) -> &[Member] {
        self.membership.map_or(&[], |found| &found.members)
    }

    /// The member whose API address the node has.
    pub(crate) fn member_at_address(&self, node: &Node<B>) -> Option<&MemberId> {
        let address_book = &self.state.address_book;
        let mut members = self.members().iter();
        let at = members.find(|member| address_book.url_of(member).as_ref() == Some(&node.url));
        at.map(|member| &member.id)
    }

    /// The confirmed ID of a node, else that of the member at its address. `None` if nothing answers
    /// there and no member should.
    pub(crate) fn known_identity(&self, node: &Node<B>) -> Option<MemberId> {
        let Some(membership) = self.membership else {
            let address = || MemberId(node.address());
            return Some(node.id().cloned().unwrap_or_else(address));
        };
        let at_address = || self.member_at_address(node);
        let id = node
            .confirmed_id
            .as_ref()
            .or_else(|| at_address().filter(|_| !B::Status::is_forwarded(node)))
            .or(node.expected.as_ref())?;
        let silent = matches!(node.answer, Answer::Silent(_));
        (!silent || membership.member(id).is_some()).then(|| id.clone())
    }

    /// If exactly one member has no known address and exactly one node is unidentified, they belong
    /// together. Returns the member if that node is `node`.
    pub(crate) fn last_unknown(
        &self,
        node: &Node<B>,
        is_unidentified: impl Fn(&Node<B>) -> bool,
    ) -> Option<MemberId> {
        let answers = |id: &MemberId| self.own.iter().any(|other| other.id() == Some(id));
        let mut members = self.members().iter().filter(|member| {
            self.state.address_book.url_of(member).is_none() && !answers(&member.id)
        });
        let mut nodes = self.own.iter().filter(|other| is_unidentified(other));
        let member = members.next().filter(|_| members.next().is_none())?;
        let only = nodes.next().filter(|_| nodes.next().is_none())?;
        (only.url == node.url).then(|| member.id.clone())
    }
}
