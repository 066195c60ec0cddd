//! Turns a [`Backend`] into a [`Driver`].

use std::{
    sync::{Arc, Mutex, PoisonError, RwLock},
    time::Duration,
};

use async_trait::async_trait;
use futures::future::join_all;
use quorate_domain::groups::GroupTable;
use quorate_driver_api::{
    Applied, Depth, Diagnosis, Driver, LockError, LockReading, PollContext, RecoveryNodes,
    RestartTest, SnapshotTarget, Writes,
};
use quorate_model::{
    LockRecord, MemberId, NodeProbe, Note, Observation, PortState, Step, Timestamp, TrafficReport,
};
use tokio::sync::watch;
use url::Url;

use super::{
    backend::Backend,
    lineage::{former_urls, listening_former_voters},
    metrics_page::is_same_start,
    peer_ports::PeerPorts,
    pulse::Pulse,
    recent::Recent,
    recovery,
    recovery::{complete_probe, status_wait},
    replacement::Decision,
    traffic,
};
use crate::http::origin;

/// How long a poll waits for a connection to a former voter, whose machine is usually off.
const CONNECTS_WITHIN: Duration = Duration::from_millis(250);

/// The time that a poll has left after a request has timed out.
const EXPLAINS_WITHIN: Duration = Duration::from_millis(200);

/// The driver for a backend.
pub(crate) struct PolledDriver<B: Backend> {
    backend: Arc<B>,
    pulse: Pulse<B>,
    peer_ports: Mutex<PeerPorts>,
    /// The first start time that was read of each member's process.
    starts: Mutex<Recent<MemberId, String>>,
}

impl<B: Backend + 'static> PolledDriver<B> {
    pub(crate) fn new(backend: B) -> Self {
        let backend = Arc::new(backend);
        let policy = Arc::downgrade(&backend);
        backend.connections().set_credential_policy(policy);
        Self {
            backend,
            pulse: Pulse::default(),
            peer_ports: Mutex::default(),
            starts: Mutex::default(),
        }
    }

    /// What runs where a plan has kept a member off. The machine may have another owner, so it gets no token or password.
    async fn returned_members(&self, context: &PollContext, deadline: Duration) -> Vec<Note> {
        let checks = context.lineage.kept_off.iter().map(|node| async move {
            let address = node.member.api_address.clone()?;
            let url = origin(&address).ok()?;
            let wait = CONNECTS_WITHIN.min(deadline);
            if !self
                .backend
                .connections()
                .is_listening(&address, wait)
                .await
            {
                return None;
            }
            let has_data = self.backend.has_data_at(&url, deadline / 2).await;
            Some(Note::FormerVoter { address, has_data })
        });
        join_all(checks).await.into_iter().flatten().collect()
    }

    fn update_from(&self, context: &PollContext) {
        let lineage = &context.lineage;
        let mut state = self.backend.cluster().state();
        state.cluster_id = state.cluster_id.take().or(lineage.cluster_id.clone());
        let has_reached_member = !context.addresses.urls().is_empty();
        state.recipients.recall(lineage, has_reached_member);
        let recovery = lineage.recovery.iter();
        state.former_voters = recovery
            .flat_map(|recovery| recovery.former_voters.clone())
            .collect();
        state.earlier_ids.clone_from(&lineage.earlier_ids);
        let address_book = &mut state.address_book;
        let has_new_seeds = address_book.update_from(context);
        let has_new_former =
            address_book.set_former(former_urls(lineage), lineage.former_cluster_id());
        if has_new_seeds || has_new_former {
            self.pulse.reset();
        }
    }
}

#[async_trait]
impl<B: Backend + 'static> Driver for PolledDriver<B> {
    async fn poll(&self, depth: Depth, context: &PollContext, deadline: Duration) -> Observation {
        self.update_from(context);
        let foreign = self
            .backend
            .cluster()
            .state()
            .address_book
            .foreign()
            .to_vec();
        let connections = self.backend.connections();
        let (mut observation, returned, listening) = tokio::join!(
            self.pulse.poll(&*self.backend, depth, deadline),
            self.returned_members(context, deadline),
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
        observation.notes.extend(returned);
        for address in listening {
            let is_noted = |note: &Note| matches!(note, Note::FormerVoter { address: at, .. } if *at == address);
            if !observation.notes.iter().any(is_noted) {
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
        writes: Writes,
        deadline: Duration,
    ) -> Option<Vec<MemberId>> {
        Some(
            self.backend
                .confirm_replication(members, writes, deadline)
                .await,
        )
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

    fn admit(&self, nodes: &RecoveryNodes) {
        self.backend.cluster().state().recipients.admit(nodes);
    }

    async fn read_lock(&self) -> Result<LockReading, LockError> {
        self.backend.read_lock().await
    }

    async fn write_lock(
        &self,
        last: &LockReading,
        record: Option<&LockRecord>,
    ) -> Result<(), LockError> {
        self.backend.write_lock(last, record).await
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

    fn pushes(&self) -> Option<watch::Receiver<u64>> {
        self.backend.pushes()
    }

    fn groups(&self) -> Option<Arc<RwLock<GroupTable>>> {
        None
    }

    fn group(&self, _group: &str) -> Option<Arc<dyn Driver>> {
        None
    }

    async fn diagnose(&self, context: &PollContext) -> Vec<Diagnosis> {
        self.update_from(context);
        self.backend.check().await
    }
}
