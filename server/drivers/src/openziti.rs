//! Driver for a cluster of OpenZiti controllers, 1.4 to 2.x.
//!
//! It handles four peculiarities of their management and fabric APIs: the member list includes
//! controllers that are only connected, a change of role removes the member before it adds it
//! again, a follower forwards changes but gives up early, and removing an unknown ID succeeds. The
//! driver decides nothing: it reports what each controller says, applies one step, and reports
//! unknown results as unknown.

mod answers;
mod change;
mod check;
mod events;
mod identity;
mod integrity;
mod membership_status;
mod memory;
mod probe;
pub(crate) mod recognition;
mod report;
mod sessions;
mod sign_in;
mod version;

#[cfg(test)]
mod needs_openziti_description;

use std::time::Duration;

use async_trait::async_trait;
use events::ControllerEvents;
use membership_status::current_members;
use memory::Memory;
use probe::{ControllerClient, ControllerStatus, NodeResponse};
use quorate_driver_api::{
    Applied, Depth, Diagnosis, LockError, LockReading, RestartTest, SnapshotTarget, Writes,
    following,
};
use quorate_model::{
    Kind, LockRecord, MemberId, Membership, NodeProbe, Observation, SelfReport, Step, Timestamp,
    TrafficReport,
};
use sessions::Sessions;
use sign_in::Credentials;
use tokio::sync::watch;
use url::Url;

use crate::{
    ConnectError, ConnectionSettings,
    common::{
        address_book::Preference,
        backend::{Backend, Poll, State},
        cluster::Cluster,
        events::Followers,
        notes::quote_member_errors,
        polling,
    },
    http::{Client, Connections, NodeIdentity, RequestError},
};

/// A controller that still has its leader after this time has received data from it in the meantime:
/// three times the default heartbeat timeout of 3 s.
const LEADER_LOST_AFTER: Duration = Duration::from_secs(9);

/// A connection to one cluster of controllers.
pub struct Openziti {
    controllers: ControllerClient,
    followers: Followers<ControllerEvents>,
    cluster: Cluster<Memory>,
}

impl Openziti {
    /// # Errors
    /// If a seed is not an address, or the certificates cannot be used.
    pub fn new(connection: ConnectionSettings) -> Result<Self, ConnectError> {
        let client = Client::new(&connection)?;
        let cluster = Cluster::new(&connection, Preference::Reported, Memory::default())?;
        let credentials = match (connection.login, &connection.client_pem) {
            (Some(login), _) => Credentials::Password(login),
            (None, Some(_)) => Credentials::Certificate,
            (None, None) => Credentials::Missing,
        };
        let sessions = Sessions::new(client.clone(), credentials);
        let controllers = ControllerClient { client, sessions };
        Ok(Self {
            followers: Followers::new(ControllerEvents::new(controllers.clone())),
            controllers,
            cluster,
        })
    }
}

#[async_trait]
impl Backend for Openziti {
    type Status = ControllerStatus;
    /// The leader reports nothing that others do not.
    type LeaderDetails = ();
    type Memory = Memory;

    const NODE: &'static str = "controller";
    const CLUSTER: &'static str = "network";
    const HAS_PULSE: bool = false;

    fn kind(&self) -> Kind {
        Kind::Openziti
    }

    fn cluster(&self) -> &Cluster<Memory> {
        &self.cluster
    }

    fn connections(&self) -> &Connections {
        self.controllers.client.connections()
    }

    /// A controller shows its identity only in its certificate, and not on every listener.
    async fn read_identity(
        &self,
        _url: &Url,
        certificate: Option<&[u8]>,
        _wait: Duration,
    ) -> Result<NodeIdentity, RequestError> {
        let identity = certificate.and_then(identity::Identity::of);
        Ok(
            identity.map_or_else(NodeIdentity::default, |identity| NodeIdentity {
                cluster_id: Some(identity.domain),
                member: Some(identity.id),
                is_active: true,
            }),
        )
    }

    async fn probe(&self, url: Url, expected: Option<MemberId>, wait: Duration) -> NodeResponse {
        self.controllers.probe(url, expected, wait).await
    }

    async fn leader_details(&self, _leader: &Url, _wait: Duration) -> Option<()> {
        Some(())
    }

    async fn refresh(&self, url: &Url, wait: Duration) {
        if let Some(members) = self.followers.source.take_members() {
            let mut state = self.cluster.state();
            state.memory.evidence.learn_all(members);
        }
        tokio::join!(
            self.refresh_addresses(url, wait),
            self.refresh_integrity(url, wait)
        );
    }

    async fn probe_through(
        &self,
        url: &Url,
        members: &[MemberId],
        wait: Duration,
    ) -> Vec<NodeResponse> {
        self.controllers.probe_through(url, members, wait).await
    }

    fn learn(
        &self,
        state: &mut State<Self>,
        own: &[&NodeResponse],
        current: Option<&Membership>,
        _details: Option<&()>,
    ) {
        memory::learn(state, own, current);
    }

    fn current_membership(
        &self,
        state: &State<Self>,
        own: &[&NodeResponse],
    ) -> Option<(Membership, Vec<MemberId>)> {
        let current = current_members(own, &state.memory.evidence)?;
        Some((current.membership, current.unconfirmed))
    }

    fn identity(&self, poll: &Poll<'_, Self>, node: &NodeResponse) -> Option<MemberId> {
        report::identity(poll, node)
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
        observation.progress = report::progress(poll);
        observation.capabilities = report::capabilities(poll.leader);
        report::complete_notes(poll, &mut observation.notes);
        quote_member_errors(observation);
        let answering = observation.nodes.iter();
        let answering = answering.filter(|node| node.answered() && node.asked.is_some());
        let urls = answering.filter_map(|node| poll.state.url_of(&node.id));
        self.followers.follow(urls.collect());
    }

    async fn apply(&self, step: &Step, _target: &SnapshotTarget) -> Applied {
        self.apply_step(step).await
    }

    async fn confirm_replication(
        &self,
        _members: &[MemberId],
        _writes: Writes,
        deadline: Duration,
    ) -> Vec<MemberId> {
        tokio::time::sleep(LEADER_LOST_AFTER.min(deadline)).await;
        following(&polling::poll(self, self.cluster.status_timeout * 2).await)
    }

    async fn test_restart(&self, _test: RestartTest) -> bool {
        false
    }

    async fn process_start(
        &self,
        _member: &MemberId,
        _url: &Url,
        _wait: Duration,
    ) -> Option<String> {
        None
    }

    async fn traffic(
        &self,
        _member: &MemberId,
        _url: &Url,
        _wait: Duration,
    ) -> Option<TrafficReport> {
        None
    }

    async fn inspect(&self, _url: &Url, _wait: Duration) -> Option<NodeProbe> {
        None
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

    async fn log_in_at(&self, _url: &Url, _wait: Duration) {}

    fn credential_created_at(&self) -> Option<Timestamp> {
        None
    }

    fn forget(&self) {}

    fn still_valid(_last: &()) {}

    async fn pulse(&self, last: &NodeResponse, _wait: Duration) -> NodeResponse {
        last.clone()
    }

    async fn renew_details(
        &self,
        _leader: &Url,
        _last: &(),
        _depth: Depth,
        _wait: Duration,
    ) -> Option<()> {
        Some(())
    }

    async fn check(&self) -> Vec<Diagnosis> {
        self.diagnose().await
    }

    fn pushes(&self) -> Option<watch::Receiver<u64>> {
        Some(self.followers.pushes())
    }
}
