//! Driver for programs that embed a Quorate admin agent; all agents speak one protocol.
//!
//! Each member reports its own view, which is kept apart from what the leader reports about the
//! others. Changes go to the leader together with the membership revision they were decided on.

mod access;
mod answers;
mod change;
mod check;
mod download;
mod events;
#[doc(hidden)]
pub mod fuzzing;
mod group_list;
mod memory;
mod multi_group;
mod poll_result;
mod probe;
pub(crate) mod recognition;
mod recovery;
mod traffic;

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock},
    time::Duration,
};

use access::AgentAccess;
use async_trait::async_trait;
use events::AgentEvents;
use memory::ClusterMemory;
use multi_group::MultiGroup;
use probe::{GROUP, NodeResponse};
use quorate_domain::groups::GroupTable;
use quorate_driver_api::{
    Applied, Depth, Diagnosis, Driver, LockError, LockReading, PollContext, RecoveryNodes,
    RestartTest, SnapshotTarget, Writes,
};
use quorate_model::{
    Action, Kind, LockRecord, MemberId, NodeProbe, Observation, PortState, RecoveryOperation, Step,
    Thresholds, Timestamp, TrafficReport, capability,
};
use tokio::{sync::watch, time::Instant};
use url::Url;

use crate::{
    ConnectError, ConnectionSettings,
    common::{
        adaptive_timeout::AdaptiveTimeout,
        address_book::{AddressBook, Preference},
        events::Followers,
        lineage::former_urls,
        notes::client_certificate,
        polling::poll_nodes,
        pulse::has_time,
        recovery::{complete_probe, decide, status_wait},
        replacement::{Decision, Replacement},
        replication::storing,
        traffic::read_all,
    },
    http::{Client, may_follow},
};

/// The driver for one cluster of agents.
pub struct Agent {
    connection: ConnectionSettings,
    client: Client,
    memory: Arc<Mutex<ClusterMemory>>,
    /// That of the whole program, also in the driver of a single group.
    access: Arc<AgentAccess>,
    timeouts: AdaptiveTimeout,
    followers: Followers<AgentEvents>,
    /// The Raft group to poll. In a program with many groups, each group has its own driver.
    group: String,
    /// `None` in the driver of a single group.
    multi_group: Option<Arc<MultiGroup>>,
}

impl Agent {
    /// # Errors
    /// If a seed is no address or the certificates cannot be used.
    pub fn connect(connection: ConnectionSettings) -> Result<Arc<dyn Driver>, ConnectError> {
        // Agents report their addresses themselves.
        let connection = ConnectionSettings {
            api_address_pattern: None,
            ..connection
        };
        let address_book = AddressBook::new(&connection, Preference::Reported)?;
        let client = Client::new(&connection)?;
        let mut memory = ClusterMemory::new(address_book);
        memory.cluster_id.clone_from(&connection.cluster_id);
        let access = Arc::new(AgentAccess {
            client: client.clone(),
            memory: Arc::new(Mutex::new(memory)),
            multi_group: Arc::new(MultiGroup::new(Thresholds::default().lag_warn)),
        });
        let policy = Arc::downgrade(&access);
        client.connections().set_credential_policy(policy);
        Ok(Arc::new(Self {
            memory: Arc::clone(&access.memory),
            timeouts: AdaptiveTimeout::default(),
            followers: Followers::new(AgentEvents {
                client: client.clone(),
                token: connection.token.clone(),
                wait: connection.status_timeout,
            }),
            client,
            connection,
            group: GROUP.to_owned(),
            multi_group: Some(Arc::clone(&access.multi_group)),
            access,
        }))
    }

    /// Never hold the lock across an await.
    fn memory(&self) -> MutexGuard<'_, ClusterMemory> {
        self.memory.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn update_from(&self, context: &PollContext) {
        let lineage = &context.lineage;
        let mut memory = self.memory();
        memory.cluster_id = memory.cluster_id.take().or(lineage.cluster_id.clone());
        let has_reached_member = !context.addresses.urls().is_empty();
        memory.recipients.recall(lineage, has_reached_member);
        let address_book = &mut memory.address_book;
        address_book.update_from(context);
        // The lineage has the addresses as agents reported them, unchecked.
        let mut former = former_urls(lineage);
        former.retain(|url| address_book.configured().any(|seed| may_follow(seed, url)));
        address_book.set_former(former, lineage.former_cluster_id());
    }

    async fn poll_members(
        &self,
        depth: Depth,
        context: &PollContext,
        deadline: Duration,
    ) -> Observation {
        let responses = match &self.multi_group {
            None => self.probe_all(depth, deadline).await,
            Some(multi_group) if multi_group.has_many_groups() => {
                return multi_group.observe(self, context, deadline).await;
            }
            Some(multi_group) => {
                let wait = self.connection.status_timeout.min(deadline);
                let (responses, found) = tokio::join!(
                    self.probe_all(depth, deadline),
                    multi_group.probe(self, wait)
                );
                if found {
                    return multi_group.observe(self, context, deadline).await;
                }
                responses
            }
        };
        let (observation, follow) = {
            let mut memory = self.memory();
            // Only the program's driver does this, not that of one of its groups.
            if self.multi_group.is_some() {
                let known = memory.cluster_id.as_deref();
                memory.replacement = Replacement::detect(known, responses.values());
            }
            let mut observation = poll_result::build_observation(&mut memory, &responses);
            if self.multi_group.is_none() {
                // Only the snapshot of the whole program is downloaded and stored.
                observation
                    .capabilities
                    .iter_mut()
                    .for_each(|capability| capability.adds_download = false);
            }
            let notes = &mut observation.notes;
            notes.extend(client_certificate(self.client.connections()));
            (observation, memory.to_follow())
        };
        // A group's own driver is short-lived; the program's driver follows the events of all
        // groups.
        if self.multi_group.is_some() {
            self.followers.follow(follow);
        }
        observation
    }

    /// Polls all known members, then once more those that the responses name.
    async fn probe_all(&self, depth: Depth, deadline: Duration) -> BTreeMap<Url, NodeResponse> {
        let end = Instant::now() + deadline;
        let targets = || {
            self.memory()
                .addresses()
                .into_iter()
                .map(|url| (url, ()))
                .collect()
        };
        let probe = |url, ()| {
            let left = end.saturating_duration_since(Instant::now());
            self.poll_node(url, depth, self.connection.status_timeout.min(left))
        };
        let poll = || poll_nodes(targets, probe, |responses| self.memory().learn(responses));
        let mut responses = poll().await;
        if self.memory().learn_recipients(&responses) && has_time(end.into_std()) {
            responses = poll().await;
            self.memory().learn_recipients(&responses);
        }
        responses
            .into_iter()
            .map(|response| (response.url.clone(), response))
            .collect()
    }

    async fn poll_node(&self, url: Url, depth: Depth, most: Duration) -> NodeResponse {
        let token = self.connection.token.as_ref();
        let url = &url;
        let probing = |wait| probe::probe_node(&self.client, token, url.clone(), &self.group, wait);
        let mut response = self.timeouts.limit(url, None, depth, most, probing).await;
        response.add_server_facts(self.client.connections().server_facts(url));
        response
    }

    async fn send(&self, step: &Step, target: &SnapshotTarget) -> Applied {
        match &step.action {
            Action::Snapshot if self.has_download() => {
                download::of_program(self, step, target).await
            }
            Action::Recover {
                operation: RecoveryOperation::Save { member, address },
            } => download::of_member(self, member, address, target).await,
            _ => change::apply(self, step).await,
        }
    }

    /// Never for one group of many: its file would count as a snapshot of the program.
    fn has_download(&self) -> bool {
        let capabilities = match &self.multi_group {
            None => return false,
            Some(multi_group) if multi_group.has_many_groups() => multi_group.capabilities(),
            Some(_) => self.memory().capabilities.clone(),
        };
        !capability::keeps_snapshots(Kind::Agent, &capabilities)
    }

    /// The last index in the log of `member`; `None` unless it responds at `url` and its Raft runs.
    async fn last_index(&self, member: MemberId, url: Url) -> Option<u64> {
        let wait = self.connection.status_timeout;
        let response = self.poll_node(url, Depth::Complete, wait).await;
        let is_member = response.id() == Some(&member) && self.memory().is_own(&response);
        let status = response.self_report()?;
        let runs = response.answered() && status.fault.is_none();
        status.last_index.filter(|_| is_member && runs)
    }
}

#[async_trait]
impl Driver for Agent {
    async fn poll(&self, depth: Depth, context: &PollContext, deadline: Duration) -> Observation {
        self.update_from(context);
        self.poll_members(depth, context, deadline).await
    }

    async fn apply(&self, step: &Step, target: &SnapshotTarget) -> Applied {
        let decision = decide(self, step, self.connection.status_timeout).await;
        let decision = decision.unwrap_or_else(|| self.memory().replacement.decide(step));
        match decision {
            Decision::Send => self.send(step, target).await,
            Decision::Refuse(refused) => refused,
            Decision::Accept(successor, accepted) => {
                self.memory().continue_with(successor);
                if let Some(multi_group) = &self.multi_group {
                    multi_group.forget();
                }
                accepted
            }
        }
    }

    async fn instance(&self, member: &MemberId, deadline: Duration) -> Option<String> {
        let url = match &self.multi_group {
            Some(multi_group) if multi_group.has_many_groups() => multi_group.url_of(member),
            _ => self.memory().url_of(member),
        }?;
        let token = self.connection.token.as_ref();
        let identity = probe::identity(&self.client, token, &url, deadline)
            .await
            .ok()?;
        let is_member = identity.member == member.as_str();
        identity.instance.filter(|_| is_member)
    }

    async fn traffic(&self, deadline: Duration) -> Vec<(MemberId, TrafficReport)> {
        let read =
            |id: MemberId, url: Url| async move { self.read_traffic(&id, &url, deadline).await };
        read_all(self.traffic_sources(), read).await
    }

    async fn is_listening(&self, address: &str, deadline: Duration) -> bool {
        self.client
            .connections()
            .is_listening(address, deadline)
            .await
    }

    async fn port_state(&self, address: &str, deadline: Duration) -> Option<PortState> {
        self.client
            .connections()
            .port_state(address, deadline)
            .await
    }

    async fn probe(&self, api_address: &str, deadline: Duration) -> NodeProbe {
        let url = {
            let memory = self.memory();
            memory
                .address_book
                .allowed(api_address, memory.membership.as_ref())
        };
        let reported = match url {
            Some(url) => self.inspect(&url, status_wait(deadline)).await,
            None => None,
        };
        complete_probe(self, api_address, reported, deadline).await
    }

    fn cluster_id(&self) -> Option<String> {
        self.memory().cluster_id.clone()
    }

    fn pushes(&self) -> Option<watch::Receiver<u64>> {
        self.multi_group.as_ref().map(|_| self.followers.pushes())
    }

    fn groups(&self) -> Option<Arc<RwLock<GroupTable>>> {
        self.multi_group.as_ref()?.table()
    }

    fn group(&self, group: &str) -> Option<Arc<dyn Driver>> {
        let multi_group = self.multi_group.as_ref()?;
        let mut seeds = self.memory().addresses();
        seeds.extend(multi_group.host_addresses());
        let seeds = seeds.into_iter().collect();
        let mut memory = ClusterMemory::new(AddressBook::of_seeds(seeds, Preference::Reported));
        // The program's driver has already decided which cluster this is.
        memory.cluster_id = self.cluster_id();
        Some(Arc::new(Self {
            connection: self.connection.clone(),
            client: self.client.clone(),
            memory: Arc::new(Mutex::new(memory)),
            access: Arc::clone(&self.access),
            timeouts: AdaptiveTimeout::default(),
            followers: Followers::new(self.followers.source.clone()),
            group: group.to_owned(),
            multi_group: None,
        }))
    }

    /// Agents themselves refuse a change after which too few voters would have answered the leader
    /// recently, so only the stored entries are left to prove.
    async fn confirm_replication(
        &self,
        members: &[MemberId],
        _writes: Writes,
        deadline: Duration,
    ) -> Option<Vec<MemberId>> {
        let until = (Instant::now() + deadline).into_std();
        let observation = self
            .poll_members(
                Depth::Complete,
                &PollContext::default(),
                self.connection.status_timeout * 2,
            )
            .await;
        let last_index_at = move |id, url| self.last_index(id, url);
        Some(storing(&observation, members, until, last_index_at).await)
    }

    async fn test_restart(&self, _test: RestartTest) -> bool {
        false
    }

    fn admit(&self, nodes: &RecoveryNodes) {
        let memory = self.access.memory.lock();
        memory
            .unwrap_or_else(PoisonError::into_inner)
            .recipients
            .admit(nodes);
    }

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

    async fn diagnose(&self, context: &PollContext) -> Vec<Diagnosis> {
        self.update_from(context);
        check::check(self).await
    }
}
