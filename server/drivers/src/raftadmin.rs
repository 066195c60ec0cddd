//! Driver for programs with hashicorp/raft that expose github.com/Jille/raftadmin over gRPC. Meant
//! for programs that have it already; the agent in `agents/hashicorp-raft` reports more and is
//! safer.
//!
//! The driver polls each member at its Raft address, or at the one that a pattern derives from it,
//! and sends changes only to the leader. raftadmin has no authentication and checks nothing, so the
//! driver itself checks whatever the library would silently accept. raftadmin also offers
//! `ApplyLog` and `Shutdown` to everyone; this driver does not even define them.

mod answers;
mod change;
mod check;
mod error_codes;
mod grpc;
mod member_address;
mod messages;
mod poll_result;
mod poll_state;
mod probe;
pub(crate) mod recognition;

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock},
    time::{Duration, Instant},
};

use async_trait::async_trait;
use member_address::AddressRule;
use poll_state::PollState;
use probe::{NodeResponse, probe_node, stats};
use quorate_domain::groups::GroupTable;
use quorate_driver_api::{
    Applied, Depth, Diagnosis, Driver, LockError, LockReading, PollContext, RestartTest,
    SnapshotTarget, Writes,
};
use quorate_model::{
    LockRecord, MemberId, NodeProbe, Observation, PortState, Step, Timestamp, TrafficReport,
};
use tokio::sync::watch;
use url::Url;

use crate::{
    ConnectError, ConnectionSettings,
    common::{
        adaptive_timeout::AdaptiveTimeout,
        lineage::former_urls,
        notes::{DifferingViews, client_certificate},
        polling::poll_nodes,
        recovery::complete_probe,
        replication::storing,
    },
    http::{Http2, origin},
};

/// A connection to one cluster.
pub struct Raftadmin {
    clients: Http2,
    status_timeout: Duration,
    change_timeout: Duration,
    state: Mutex<PollState>,
    timeouts: AdaptiveTimeout,
}

impl Raftadmin {
    /// # Errors
    /// If a seed is not an address, or the certificates cannot be used.
    pub fn new(connection: ConnectionSettings) -> Result<Self, ConnectError> {
        let clients = Http2::new(&connection)?;
        let seeds: Vec<Url> = connection
            .seeds
            .iter()
            .map(|seed| origin(seed))
            .collect::<Result<_, _>>()?;
        let remembered: Vec<Url> = connection
            .remembered
            .iter()
            .filter_map(|seed| origin(seed).ok())
            .collect();
        let sources = if seeds.is_empty() {
            &remembered
        } else {
            &seeds
        };
        Ok(Self {
            clients,
            status_timeout: connection.status_timeout,
            change_timeout: connection.change_timeout,
            state: Mutex::new(PollState {
                address_rule: AddressRule::new(connection.api_address_pattern, sources),
                seeds,
                remembered,
                saved: BTreeMap::new(),
                membership: None,
                former: BTreeMap::new(),
                former_voters: Vec::new(),
                differing: DifferingViews::default(),
            }),

            timeouts: AdaptiveTimeout::default(),
        })
    }

    /// Never hold the lock across an await.
    fn state(&self) -> MutexGuard<'_, PollState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn update_from(&self, context: &PollContext) {
        let mut state = self.state();
        if let Some(seeds) = context
            .seeds
            .as_ref()
            .filter(|seeds| **seeds != state.seeds)
        {
            state.address_rule.set_seeds(seeds);
            state.seeds.clone_from(seeds);
        }
        if let Some(fallback) = &context.fallback {
            state.set_fallback_addresses(fallback);
            // Discovered seeds follow the members by themselves.
            if context.seeds.is_none() && !state.seeds.is_empty() {
                state.saved = context.addresses.by_member();
            }
        }
        state.former_voters = former_urls(&context.lineage);
    }

    /// Polls all known members, then once more those that the responses name.
    async fn poll_members(&self, depth: Depth, deadline: Duration) -> Observation {
        let until = Instant::now() + deadline;
        let responses = poll_nodes(
            || self.state().targets(),
            |url, expected| self.probe(url, expected, depth, until),
            |responses| self.state().learn(responses),
        )
        .await;
        let mut observation = poll_result::build_observation(&mut self.state(), &responses);
        let notes = &mut observation.notes;
        notes.extend(client_certificate(&self.clients.reads));
        observation
    }

    async fn probe(
        &self,
        url: Url,
        expected: Option<String>,
        depth: Depth,
        until: Instant,
    ) -> NodeResponse {
        let left = until.saturating_duration_since(Instant::now());
        let most = self.status_timeout.min(left).max(Duration::from_millis(10));
        let probing = |wait| probe_node(&self.clients.reads, url.clone(), expected, wait);
        let mut response = self.timeouts.limit(&url, None, depth, most, probing).await;
        response.add_server_facts(self.clients.reads.server_facts(&url));
        response
    }
}

#[async_trait]
impl Driver for Raftadmin {
    async fn poll(&self, depth: Depth, context: &PollContext, deadline: Duration) -> Observation {
        self.update_from(context);
        self.poll_members(depth, deadline).await
    }

    async fn apply(&self, step: &Step, _target: &SnapshotTarget) -> Applied {
        self.apply_step(step).await
    }

    async fn confirm_replication(
        &self,
        members: &[MemberId],
        _writes: Writes,
        deadline: Duration,
    ) -> Option<Vec<MemberId>> {
        Some(Self::confirm_replication(self, members, deadline).await)
    }

    async fn is_listening(&self, address: &str, deadline: Duration) -> bool {
        self.clients.reads.is_listening(address, deadline).await
    }

    async fn port_state(&self, address: &str, deadline: Duration) -> Option<PortState> {
        self.clients.reads.port_state(address, deadline).await
    }

    async fn probe(&self, api_address: &str, deadline: Duration) -> NodeProbe {
        complete_probe(self, api_address, None, deadline).await
    }

    async fn test_restart(&self, _test: RestartTest) -> bool {
        false
    }

    async fn instance(&self, _member: &MemberId, _deadline: Duration) -> Option<String> {
        None
    }

    async fn traffic(&self, _deadline: Duration) -> Vec<(MemberId, TrafficReport)> {
        Vec::new()
    }

    fn admit(&self, _nodes: &quorate_driver_api::RecoveryNodes) {}

    async fn read_lock(&self) -> Result<LockReading, LockError> {
        Err(LockError::Unavailable)
    }

    async fn write_lock(
        &self,
        _last: &LockReading,
        _record: Option<&LockRecord>,
    ) -> Result<(), LockError> {
        Err(LockError::Unavailable)
    }

    async fn log_in_at(&self, _api_address: &str, _deadline: Duration) {}

    fn credential_created_at(&self) -> Option<Timestamp> {
        None
    }

    fn cluster_id(&self) -> Option<String> {
        None
    }

    fn pushes(&self) -> Option<watch::Receiver<u64>> {
        None
    }

    fn groups(&self) -> Option<Arc<RwLock<GroupTable>>> {
        None
    }

    fn group(&self, _group: &str) -> Option<Arc<dyn Driver>> {
        None
    }

    async fn diagnose(&self, context: &PollContext) -> Vec<Diagnosis> {
        self.update_from(context);
        self.check().await
    }
}

impl Raftadmin {
    /// The members of `wanted` that heard from their leader after this call began, and have stored what
    /// it had committed then.
    async fn confirm_replication(&self, wanted: &[MemberId], deadline: Duration) -> Vec<MemberId> {
        let began = Instant::now();
        let observation = self
            .poll_members(Depth::Complete, self.status_timeout * 2)
            .await;
        let last_index_at = move |_, url| self.last_index_after_contact(url, began);
        storing(&observation, wanted, began + deadline, last_index_at).await
    }

    /// `None` unless the node at `url` has heard from its leader after `began`.
    async fn last_index_after_contact(&self, url: Url, began: Instant) -> Option<u64> {
        let passed = began.elapsed().as_millis();
        let stats = stats(&self.clients.reads, &url, self.status_timeout).await;
        let stats = stats.ok()?;
        (u128::from(stats.last_contact_ms?) < passed).then_some(stats.last_index)
    }
}
