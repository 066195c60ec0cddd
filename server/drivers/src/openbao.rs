//! Driver for OpenBao, and for Vault, which has the same API with fewer features.
//!
//! It handles three peculiarities: OpenBao accepts a promotion long before it happens, a standby
//! still names a dead leader, and a removed node answers as before. The driver decides nothing: it
//! reports what each node says, applies one step, and reports unknown results as unknown.

mod addresses;
mod answers;
mod change;
mod check;
mod evidence;
mod forwarding;
mod identity;
mod join;
mod leader;
mod lock;
mod login;
mod permissions;
mod probe;
pub(crate) mod recognition;
mod recovery;
mod rejection;
mod relayed;
mod replication;
mod replies;
mod report;
mod restore;
mod seal;
mod traffic;

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use addresses::ReportedAddresses;
use async_trait::async_trait;
use forwarding::Forwarding;
use leader::LeaderDetails;
use login::session::TokenSource;
pub use login::{TokenLogin, TokenLoginMethod};
use permissions::Permissions;
use probe::{NodeClient, NodeResponse, Responder, ServerStatus};
use quorate_driver_api::{
    Applied, Depth, Diagnosis, LockError, LockReading, RestartTest, SnapshotTarget, Writes,
};
use quorate_model::{
    Answer, Kind, LockRecord, MemberId, Membership, NodeProbe, Note, Observation, SelfReport, Step,
    Timestamp, TrafficReport,
};
use rejection::Rejections;
use relayed::{Heartbeat, LastReport};
use url::Url;

use crate::{
    ConnectError, ConnectionSettings,
    common::{
        address_book::Preference,
        backend::{Backend, Poll, State},
        background::Background,
        cluster::Cluster,
    },
    http::{Client, Connections, NodeIdentity, RequestError},
};

/// A connection to one OpenBao or Vault cluster.
pub struct Openbao {
    kind: Kind,
    name: String,
    client: Client,
    token: TokenSource,
    ca_pem: Option<Arc<[u8]>>,
    tls_server_name: Option<String>,
    read_only: bool,
    token_extension: permissions::Extension,
    seal_test: Background<Option<Note>>,
    cluster: Cluster<Memory>,
}

/// What only this driver remembers between polls.
pub(crate) struct Memory {
    addresses: ReportedAddresses,
    /// The API address that the leader reports for itself.
    leader_address: Option<Url>,
    leader_since: Instant,
    /// Whether Quorate has seen another leader before the present one.
    has_seen_election: bool,
    permissions: Option<Permissions>,
    permissions_at: Option<Instant>,
    permissions_failure: Option<permissions::Failure>,
    rejections: Rejections,
    /// The number of logins before the last complete poll.
    logins: u64,
    forwarding: Forwarding,
    last_report: LastReport,
    heartbeat: Heartbeat,
}

impl Memory {
    fn new() -> Self {
        Self {
            addresses: ReportedAddresses::default(),
            leader_address: None,
            leader_since: Instant::now(),
            has_seen_election: false,
            permissions: None,
            permissions_at: None,
            permissions_failure: None,
            rejections: Rejections::default(),
            logins: 0,
            forwarding: Forwarding::default(),
            last_report: LastReport::default(),
            heartbeat: Heartbeat::default(),
        }
    }
}

impl Openbao {
    /// # Errors
    /// If a seed is not an address, or the certificates cannot be used.
    pub fn new(connection: ConnectionSettings) -> Result<Self, ConnectError> {
        let client = Client::new(&connection)?;
        Ok(Self {
            token: TokenSource::new(&connection, &client),
            client,
            cluster: Cluster::new(&connection, Preference::Reported, Memory::new())?,
            kind: connection.kind,
            name: connection.name,
            ca_pem: connection.ca_pem,
            tls_server_name: connection.tls_server_name,
            read_only: connection.read_only,
            token_extension: permissions::Extension::new(!connection.read_only),
            seal_test: Background::default(),
        })
    }

    fn node<'a>(&'a self, url: &'a Url, wait: Duration) -> NodeClient<'a> {
        NodeClient {
            client: &self.client,
            token: &self.token,
            cluster: &self.cluster,
            url,
            wait,
        }
    }
}

#[async_trait]
impl Backend for Openbao {
    type Status = ServerStatus;
    type LeaderDetails = LeaderDetails;
    type Memory = Memory;

    const NODE: &'static str = "node";
    const HAS_PULSE: bool = true;

    fn kind(&self) -> Kind {
        self.kind
    }

    fn cluster(&self) -> &Cluster<Memory> {
        &self.cluster
    }

    fn connections(&self) -> &Connections {
        self.client.connections()
    }

    async fn read_identity(
        &self,
        url: &Url,
        _certificate: Option<&[u8]>,
        wait: Duration,
    ) -> Result<NodeIdentity, RequestError> {
        self.node(url, wait).read_identity().await
    }

    async fn probe(&self, url: Url, expected: Option<MemberId>, wait: Duration) -> NodeResponse {
        let only_itself = self.forwards_requests(&url);
        let attempts = if self.cluster.state().address_book.is_shared(&url) {
            relayed::ATTEMPTS
        } else {
            1
        };
        let mut attempt = 1;
        loop {
            let node = self.node(&url, wait);
            let responder = if only_itself {
                Responder::OnlyNode
            } else {
                Responder::NodeOrLeader
            };
            let response = probe::probe_node(node, expected.clone(), responder).await;
            if only_itself && response.own_servers().is_some() && !response.claims_leadership() {
                self.cluster.state().memory.forwarding.forget(&url);
            }
            if attempt == attempts || !matches!(response.answer, Answer::Silent(_)) {
                return response;
            }
            attempt += 1;
        }
    }

    async fn pulse(&self, last: &NodeResponse, wait: Duration) -> NodeResponse {
        probe::pulse_node(self.node(&last.url, wait), last).await
    }

    async fn renew_details(
        &self,
        leader: &Url,
        last: &LeaderDetails,
        depth: Depth,
        wait: Duration,
    ) -> Option<LeaderDetails> {
        self.renew_evidence(leader, last, depth, wait).await
    }

    async fn inspect(&self, url: &Url, wait: Duration) -> Option<NodeProbe> {
        self.inspect_node(url, wait).await
    }

    async fn has_data_at(&self, url: &Url, wait: Duration) -> Option<bool> {
        let cluster_id = self.cluster.state().cluster_id.clone();
        self.node(url, wait)
            .has_data_of(cluster_id.as_deref())
            .await
    }

    async fn log_in_at(&self, url: &Url, wait: Duration) {
        self.log_in_at_recovered(url, wait).await;
    }

    fn credential_created_at(&self) -> Option<Timestamp> {
        self.cluster.state().memory.permissions.as_ref()?.created
    }

    fn forget(&self) {
        self.cluster.state().memory = Memory::new();
        if let Some(session) = self.token.session() {
            session.forget_failures();
        }
    }

    async fn renew_access(&self, responses: &[NodeResponse], wait: Duration) -> Vec<Url> {
        self.maintain_token_in_poll(responses, wait).await
    }

    async fn identify(&self, url: &Url, wait: Duration) -> Option<MemberId> {
        if !self.is_reported_address(url) {
            return None;
        }
        let id = self.read_own_id(url, wait).await?;
        self.is_own_id(url, &id).then_some(id)
    }

    async fn leader_details(&self, leader: &Url, wait: Duration) -> Option<LeaderDetails> {
        Some(self.query_leader(leader, wait).await)
    }

    async fn refresh(&self, url: &Url, wait: Duration) {
        tokio::join!(
            self.refresh_permissions(url, wait),
            self.refresh_forwarding(wait)
        );
    }

    async fn probe_through(
        &self,
        url: &Url,
        _members: &[MemberId],
        wait: Duration,
    ) -> Vec<NodeResponse> {
        self.read_relayed(url, wait).await
    }

    fn classify(&self, state: &mut State<Self>, responses: &mut [NodeResponse]) {
        rejection::classify(state, responses, &self.token);
    }

    fn update_leader(leader: &mut NodeResponse, details: &LeaderDetails) {
        let newest = details.sys_leader.as_ref();
        if let Some(sys_leader) = newest.filter(|sys_leader| sys_leader.is_self) {
            leader.reported.sys_leader = Some(sys_leader.clone());
        }
        // Without the leader's data, its status alone is not enough evidence.
        if let Some(why) = details.errors().find(|why| why.is_rate_limit()) {
            leader.fail(why.clone());
        }
    }

    fn learn(
        &self,
        state: &mut State<Self>,
        own: &[&NodeResponse],
        current: Option<&Membership>,
        details: Option<&LeaderDetails>,
    ) {
        leader::learn(state, own, current, details);
    }

    fn identity(&self, poll: &Poll<'_, Self>, node: &NodeResponse) -> Option<MemberId> {
        identity::identity(poll, node)
    }

    fn self_report(
        &self,
        poll: &Poll<'_, Self>,
        node: &NodeResponse,
        id: &MemberId,
    ) -> Option<SelfReport> {
        report::self_report(poll, node, id)
    }

    fn complete(&self, poll: &Poll<'_, Self>, observation: &mut Observation) {
        report::complete(poll, observation, &self.token);
        observation.notes.extend(self.seal_test.value());
    }

    async fn apply(&self, step: &Step, target: &SnapshotTarget) -> Applied {
        self.apply_step(step, target).await
    }

    async fn read_lock(&self) -> Result<LockReading, LockError> {
        self.read_lock_entity().await
    }

    async fn write_lock(
        &self,
        last: &LockReading,
        record: Option<&LockRecord>,
    ) -> Result<(), LockError> {
        self.write_lock_entity(last, record).await
    }

    async fn confirm_replication(
        &self,
        members: &[MemberId],
        writes: Writes,
        deadline: Duration,
    ) -> Vec<MemberId> {
        self.confirm_replicated(members, writes, deadline).await
    }

    fn start_slow_readings(&self) {
        if matches!(self.seal_test.value(), Some(Note::SealUnusable { .. })) {
            self.renew_seal_test(seal::RETRY_EVERY);
        }
    }

    async fn test_restart(&self, test: RestartTest) -> bool {
        if matches!(test, RestartTest::Overview) && !self.is_seal_test_cheap().await {
            return false;
        }
        let before = self.seal_test.value();
        self.seal_test.finish().await;
        self.renew_seal_test(match test {
            RestartTest::Preview { max_age } => max_age,
            RestartTest::Overview | RestartTest::Grant { .. } => Duration::ZERO,
        });
        self.seal_test.finish().await;
        matches!(before, Some(Note::SealUnusable { .. })) || self.seal_test.value() != before
    }

    async fn process_start(&self, member: &MemberId, url: &Url, wait: Duration) -> Option<String> {
        self.node(url, wait).confirm_identity().await?;
        self.read_process_start(member, url, wait).await
    }

    async fn traffic(&self, member: &MemberId, url: &Url, wait: Duration) -> Option<TrafficReport> {
        self.node(url, wait).confirm_identity().await?;
        self.read_traffic(member, url, wait).await
    }

    fn still_valid(last: &Self::LeaderDetails) -> Self::LeaderDetails {
        last.clone()
    }

    async fn check(&self) -> Vec<Diagnosis> {
        self.diagnose().await
    }
}
