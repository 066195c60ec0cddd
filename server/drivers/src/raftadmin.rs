//! Driver for programs with hashicorp/raft that expose github.com/Jille/raftadmin over gRPC. Meant
//! for programs that have it already; the agent in `agents/hashicorp-raft` reports more and is
//! safer.
//!
//! The driver polls each member at its Raft address, or at the one that a pattern derives from it,
//! and sends changes only to the leader. raftadmin has no authentication and checks nothing, so the
//! driver itself checks whatever the library would silently accept. raftadmin also offers
//! `ApplyLog` and `Shutdown` to everyone; this driver does not even define them.

mod answers;
mod capability;
mod change;
mod check;
mod error_codes;
mod grpc;
mod member_address;
mod messages;
mod operation;
mod poll_result;
mod poll_state;
mod probe;
pub(crate) mod recognition;
mod replication;

use std::{
    collections::BTreeMap,
    sync::{Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use async_trait::async_trait;
use futures::future::join_all;
use member_address::AddressRule;
use poll_state::PollState;
use probe::{NodeResponse, probe_node};
use quorate_domain::health::Lineage;
use quorate_model::{Kind, MemberId, Observation, PortState, Step};
use url::Url;

use crate::{
    Applied, ConnectError, Connection, Depth, Diagnosis, Driver, SnapshotTarget,
    common::{
        adaptive_timeout::AdaptiveTimeout,
        history::former_urls,
        notes::{DifferingViews, client_certificate},
    },
    discovery::MemberAddresses,
    http::{Http2, origin},
};

/// A connection to one cluster.
pub struct Raftadmin {
    clients: Http2,
    seeds: Vec<String>,
    status_timeout: Duration,
    change_timeout: Duration,
    state: Mutex<PollState>,
    timeouts: AdaptiveTimeout,
}

impl Raftadmin {
    /// # Errors
    /// If a seed is not an address, or the certificates cannot be used.
    pub fn new(connection: Connection) -> Result<Self, ConnectError> {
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
                membership: None,
                former: BTreeMap::new(),
                former_voters: Vec::new(),
                differing: DifferingViews::default(),
            }),
            seeds: connection.seeds,
            timeouts: AdaptiveTimeout::default(),
        })
    }

    /// Never hold the lock across an await.
    fn state(&self) -> MutexGuard<'_, PollState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Polls all known members, then once more those that the responses name.
    async fn poll_members(&self, depth: Depth, deadline: Duration) -> Observation {
        let until = Instant::now() + deadline;
        let mut responses: Vec<NodeResponse> = Vec::new();
        for _ in 0..2 {
            let mut targets = self.state().targets();
            targets.retain(|(url, _)| responses.iter().all(|response| response.url != *url));
            if targets.is_empty() {
                break;
            }
            let asking = targets
                .into_iter()
                .map(|(url, expected)| self.probe(url, expected, depth, until));
            responses.extend(join_all(asking).await);
            self.state().learn(&responses);
        }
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
        let client = if self.clients.reads.may_stay_open(&url) {
            &self.clients.reads
        } else {
            &self.clients.changes
        };
        let probing = |wait| probe_node(client, url.clone(), expected, wait);
        let mut response = self.timeouts.limit(&url, None, depth, most, probing).await;
        response.add_server_facts(self.clients.reads.server_facts(&url));
        response
    }
}

#[async_trait]
impl Driver for Raftadmin {
    fn kind(&self) -> Kind {
        Kind::Raftadmin
    }

    fn seeds(&self) -> Vec<String> {
        self.seeds.clone()
    }

    fn set_seeds(&self, seeds: &[Url]) {
        let mut state = self.state();
        state.address_rule.set_seeds(seeds);
        state.seeds = seeds.to_vec();
    }

    /// The API address of a member follows from its Raft address, so saved ones are not needed.
    fn recall(&self, history: &Lineage, _addresses: &MemberAddresses) {
        self.state().former_voters = former_urls(history);
    }

    fn set_fallback_addresses(&self, addresses: &[Url]) {
        self.state().set_fallback_addresses(addresses);
    }

    async fn poll(&self, depth: Depth, deadline: Duration) -> Observation {
        self.poll_members(depth, deadline).await
    }

    async fn apply(&self, step: &Step, _target: &SnapshotTarget) -> Applied {
        self.apply_step(step).await
    }

    async fn confirm_replication(
        &self,
        members: &[MemberId],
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

    async fn diagnose(&self) -> Vec<Diagnosis> {
        self.check().await
    }
}
