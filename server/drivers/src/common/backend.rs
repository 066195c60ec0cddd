//! The interface between a backend and the common code.

use std::{
    sync::{Mutex, PoisonError},
    time::Duration,
};

use async_trait::async_trait;
use quorate_domain::health::Lineage;
use quorate_model::{
    Kind, MemberId, Membership, NodeProbe, Note, Observation, PortState, SelfReport, Step,
    Timestamp, TrafficReport,
};
use tokio::sync::watch;
use url::Url;

use super::{
    cluster::{Cluster, ClusterState},
    history::{former_urls, listening_former_voters, retired_urls},
    metrics_page::is_same_start,
    node::{NodeResponse, NodeStatus, membership_source},
    observation::Poll,
    peer_ports::PeerPorts,
    pulse::Pulse,
    recent::Recent,
    recovery::{self, complete_probe, status_wait},
    replacement::Decision,
    traffic,
};
use crate::{
    Applied, Depth, Diagnosis, Driver, RestartTest, SnapshotTarget, discovery::MemberAddresses,
    http::Connections,
};

/// How long a poll waits for a connection to a former voter, whose machine is usually off.
const CONNECTS_WITHIN: Duration = Duration::from_millis(250);

/// The time that a poll has left after a request has timed out.
const EXPLAINS_WITHIN: Duration = Duration::from_millis(200);

/// The response of one node of backend `B`.
pub(crate) type Node<B> = NodeResponse<<B as Backend>::Status>;

/// The state kept between polls of backend `B`.
pub(crate) type State<B> = ClusterState<<B as Backend>::Memory>;

/// What a backend implements. The methods without a default are the minimum; the others handle
/// peculiarities.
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

    /// Whether the backend has cheaper calls than those of a complete poll, and implements
    /// [`Backend::pulse`] and [`Backend::renew_details`].
    const HAS_PULSE: bool = false;

    fn kind(&self) -> Kind;

    fn cluster(&self) -> &Cluster<Self::Memory>;

    /// The connections that it reads with.
    fn connections(&self) -> &Connections;

    /// Polls the node at `url`. Must send only reads.
    async fn probe(&self, url: Url, expected: Option<MemberId>, wait: Duration) -> Node<Self>;

    /// Reads what only the leader reports; `None` if it does not answer.
    async fn leader_details(&self, leader: &Url, wait: Duration) -> Option<Self::LeaderDetails>;

    /// Polls a node with calls that the backend does not log, and takes the rest from `last`, its
    /// response to the previous poll.
    async fn pulse(&self, last: &Node<Self>, _wait: Duration) -> Node<Self> {
        last.clone()
    }

    /// The leader's data for a poll that is not complete: `last`, without what is too old to be valid.
    /// For [`Depth::Evidence`], reads again what proves that the leader replicates to members. `None`
    /// if only a complete poll can explain the response.
    async fn renew_details(
        &self,
        _leader: &Url,
        last: &Self::LeaderDetails,
        _depth: Depth,
        _wait: Duration,
    ) -> Option<Self::LeaderDetails> {
        Some(last.clone())
    }

    /// What remains valid of the leader's data if it could not be read again.
    fn still_valid(last: &Self::LeaderDetails) -> Self::LeaderDetails {
        last.clone()
    }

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

    /// Applies one step, as [`Driver::apply`].
    async fn apply(&self, step: &Step, target: &SnapshotTarget) -> Applied;

    /// The `members` to which the leader replicates, as [`Driver::confirm_replication`]. Earlier
    /// polls prove nothing; see `replication` for two kinds of proof.
    async fn confirm_replication(&self, members: &[MemberId], deadline: Duration) -> Vec<MemberId>;

    /// The results of `quorate check`, as [`Driver::diagnose`].
    async fn check(&self) -> Vec<Diagnosis>;

    /// Starts what is due and too slow for a poll. Called after each poll that is more than a pulse.
    fn start_slow_readings(&self) {}

    /// As [`Driver::test_restart`].
    async fn test_restart(&self, _test: RestartTest) -> bool {
        false
    }

    /// When the process of `member` at `url` began, from its metrics. For [`Driver::instance`].
    async fn process_start(
        &self,
        _member: &MemberId,
        _url: &Url,
        _wait: Duration,
    ) -> Option<String> {
        None
    }

    /// What the metrics of `member` at `url` report, for [`Driver::traffic`].
    async fn traffic(
        &self,
        _member: &MemberId,
        _url: &Url,
        _wait: Duration,
    ) -> Option<TrafficReport> {
        None
    }

    /// What the node at `url` reports, for [`Driver::probe`]; `None` if it reports no status.
    async fn inspect(&self, _url: &Url, _wait: Duration) -> Option<NodeProbe> {
        None
    }

    /// As [`Driver::log_in_at`].
    async fn log_in_at(&self, _url: &Url, _wait: Duration) {}

    /// As [`Driver::credential_created_at`].
    fn credential_created_at(&self) -> Option<Timestamp> {
        None
    }

    /// Forgets its memory and its session, to continue with another cluster.
    fn forget(&self) {}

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
        _state: &mut State<Self>,
        _own: &[&Node<Self>],
        _current: Option<&Membership>,
        _details: Option<&Self::LeaderDetails>,
    ) {
    }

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

    /// Changes whenever the backend has sent an event, as [`Driver::pushes`].
    fn pushes(&self) -> Option<watch::Receiver<u64>> {
        None
    }
}

/// The driver for a backend.
pub(crate) struct PolledDriver<B: Backend> {
    backend: B,
    pulse: Pulse<B>,
    peer_ports: Mutex<PeerPorts>,
    /// The first start time that was read of each member's process.
    starts: Mutex<Recent<MemberId, String>>,
}

impl<B: Backend> PolledDriver<B> {
    pub(crate) fn new(backend: B) -> Self {
        Self {
            backend,
            pulse: Pulse::default(),
            peer_ports: Mutex::default(),
            starts: Mutex::default(),
        }
    }
}

#[async_trait]
impl<B: Backend> Driver for PolledDriver<B> {
    fn kind(&self) -> Kind {
        self.backend.kind()
    }

    async fn poll(&self, depth: Depth, deadline: Duration) -> Observation {
        let foreign = self
            .backend
            .cluster()
            .state()
            .address_book
            .foreign()
            .to_vec();
        let connections = self.backend.connections();
        let (mut observation, listening) = tokio::join!(
            self.pulse.poll(&self.backend, depth, deadline),
            listening_former_voters(connections, &foreign, CONNECTS_WITHIN.min(deadline))
        );
        if depth > Depth::Pulse {
            self.backend.start_slow_readings();
        }
        let notes = self
            .backend
            .explain_absences(&observation, EXPLAINS_WITHIN)
            .await;
        observation.notes.extend(notes);
        for address in listening {
            let is_it =
                |it: &Note| matches!(it, Note::FormerVoter { address: at, .. } if *at == address);
            if !observation.notes.iter().any(is_it) {
                let has_data = None;
                observation
                    .notes
                    .push(Note::FormerVoter { address, has_data });
            }
        }
        let mut ports = self
            .peer_ports
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        ports.update(connections, &mut observation);
        observation
    }

    async fn apply(&self, step: &Step, target: &SnapshotTarget) -> Applied {
        let cluster = self.backend.cluster();
        let decision = recovery::decide(self, step, cluster.status_timeout).await;
        let decision = decision.unwrap_or_else(|| cluster.state().replacement.decide(step));
        match decision {
            Decision::Send => self.backend.apply(step, target).await,
            Decision::Refuse(refused) => refused,
            Decision::Accept(successor, accepted) => {
                cluster.state().continue_with(successor);
                self.backend.forget();
                self.pulse.reset();
                accepted
            }
        }
    }

    async fn confirm_replication(
        &self,
        members: &[MemberId],
        deadline: Duration,
    ) -> Option<Vec<MemberId>> {
        Some(self.backend.confirm_replication(members, deadline).await)
    }

    async fn test_restart(&self, test: RestartTest) -> bool {
        self.backend.test_restart(test).await
    }

    async fn instance(&self, member: &MemberId, deadline: Duration) -> Option<String> {
        let url = self.backend.cluster().state().url_of(member)?;
        let start = self.backend.process_start(member, &url, deadline).await?;
        let mut starts = self.starts.lock().unwrap_or_else(PoisonError::into_inner);
        if !starts
            .get(member)
            .is_some_and(|known| is_same_start(known, &start))
        {
            starts.insert(member.clone(), start);
        }
        starts.get(member).cloned()
    }

    async fn traffic(&self, deadline: Duration) -> Vec<(MemberId, TrafficReport)> {
        let members = self.backend.cluster().state().answering_members();
        let read =
            |id: MemberId, url: Url| async move { self.backend.traffic(&id, &url, deadline).await };
        traffic::read_all(members, read).await
    }

    async fn is_listening(&self, address: &str, deadline: Duration) -> bool {
        self.backend
            .connections()
            .is_listening(address, deadline)
            .await
    }

    async fn port_state(&self, address: &str, deadline: Duration) -> Option<PortState> {
        self.backend
            .connections()
            .port_state(address, deadline)
            .await
    }

    async fn probe(&self, api_address: &str, deadline: Duration) -> NodeProbe {
        let url = self.backend.cluster().state().allowed(api_address);
        let reported = match url {
            Some(url) => self.backend.inspect(&url, status_wait(deadline)).await,
            None => None,
        };
        complete_probe(self, api_address, reported, deadline).await
    }

    async fn log_in_at(&self, api_address: &str, deadline: Duration) {
        let url = self.backend.cluster().state().allowed(api_address);
        if let Some(url) = url {
            self.backend.log_in_at(&url, status_wait(deadline)).await;
        }
    }

    fn credential_created_at(&self) -> Option<Timestamp> {
        self.backend.credential_created_at()
    }

    fn cluster_id(&self) -> Option<String> {
        self.backend.cluster().state().cluster_id.clone()
    }

    fn recall(&self, history: &Lineage, addresses: &MemberAddresses) {
        let mut state = self.backend.cluster().state();
        state.cluster_id = state.cluster_id.take().or(history.cluster_id.clone());
        state.address_book.recall(addresses);
        state.retired = retired_urls(history);
        if state
            .address_book
            .set_former(former_urls(history), history.former_cluster_id())
        {
            self.pulse.reset();
        }
    }

    fn set_seeds(&self, seeds: &[Url]) {
        let mut state = self.backend.cluster().state();
        state.address_book.set_seeds(seeds);
        self.pulse.reset();
    }

    fn set_fallback_addresses(&self, addresses: &[Url]) {
        let mut state = self.backend.cluster().state();
        state.address_book.set_remembered(addresses);
        self.pulse.reset();
    }

    fn pushes(&self) -> Option<watch::Receiver<u64>> {
        self.backend.pushes()
    }

    async fn diagnose(&self) -> Vec<Diagnosis> {
        self.backend.check().await
    }
}
