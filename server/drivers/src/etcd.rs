//! Driver for etcd 3.4 and later, through its gRPC API. Pages that etcd serves by HTTP add evidence where
//! they are available.
//!
//! It handles three peculiarities: the code of an error differs between versions, a call without quorum
//! may never be answered, and the leader considers a frozen member healthy. The driver decides nothing: it
//! reports what each member says, applies one step, and reports unknown results as unknown.

mod answers;
mod api;
mod change;
mod check;
mod contact;
mod disk;
mod etcd_error;
mod heartbeats;
mod identity;
mod late_status;
mod leader;
mod lock;
mod new_members;
mod pages;
mod probe;
mod quota;
pub(crate) mod recognition;
mod recovery;
mod replication;
mod report;
mod session;
mod setup;
mod silence;
mod snapshot;
mod survey;
mod traffic;
mod wrong_address;

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use api::Api;
use async_trait::async_trait;
use leader::{LeaderDetails, Memory};
use pages::Pages;
use probe::{MemberStatus, NodeResponse};
use quorate_driver_api::{
    Applied, Depth, Diagnosis, LockError, LockReading, RestartTest, SnapshotTarget, Writes,
};
use quorate_model::{
    Answer, Kind, LockRecord, MemberId, Membership, NodeProbe, Note, Observation, SelfReport, Step,
    Timestamp, TrafficReport,
};
use session::Session;
use url::Url;

use crate::{
    ConnectError, ConnectionSettings,
    common::{
        address_book::Preference,
        backend::{Backend, Poll, State},
        background::Background,
        cluster::Cluster,
        metrics_page,
    },
    http::{Connections, Http2, NodeIdentity, RequestError},
};

/// A connection to one etcd cluster.
pub struct Etcd {
    api: Arc<Api>,
    pages: Pages,
    survey: Background<survey::Survey>,
    setups: setup::Setups,
    new_members: Background<Vec<Note>>,
    last_statuses: late_status::LastStatuses,
    session: Arc<Session>,
    cluster: Cluster<Memory>,
}

impl Etcd {
    /// # Errors
    /// If a seed is not an address, or the certificates cannot be used.
    pub fn new(connection: ConnectionSettings) -> Result<Self, ConnectError> {
        let (http2, client) = Http2::with_http1(&connection)?;
        Ok(Self {
            api: Arc::new(Api::new(http2)),
            pages: Pages::new(client),
            new_members: Background::default(),
            last_statuses: late_status::LastStatuses::default(),
            survey: Background::default(),
            setups: setup::Setups::default(),
            cluster: Cluster::new(&connection, Preference::Confirmed, Memory::default())?,
            session: Arc::new(Session::new(&connection)),
        })
    }
}

#[async_trait]
impl Backend for Etcd {
    type Status = MemberStatus;
    type LeaderDetails = LeaderDetails;
    type Memory = Memory;

    const HAS_PULSE: bool = true;

    fn kind(&self) -> Kind {
        Kind::Etcd
    }

    fn cluster(&self) -> &Cluster<Memory> {
        &self.cluster
    }

    fn connections(&self) -> &Connections {
        self.pages.client.connections()
    }

    async fn read_identity(
        &self,
        url: &Url,
        _certificate: Option<&[u8]>,
        wait: Duration,
    ) -> Result<NodeIdentity, RequestError> {
        self.read_own_identity(url, wait).await
    }

    async fn probe(&self, url: Url, expected: Option<MemberId>, wait: Duration) -> NodeResponse {
        let until = Instant::now() + wait;
        let mut attempts = self.attempts(&url);
        loop {
            let url = url.clone();
            let expected = expected.clone();
            let left = until.saturating_duration_since(Instant::now());
            let response = self.probe_node(url, expected, left).await;
            attempts -= 1;
            if attempts == 0 || left.is_zero() || !matches!(response.answer, Answer::Silent(_)) {
                return response;
            }
        }
    }

    async fn pulse(&self, last: &NodeResponse, wait: Duration) -> NodeResponse {
        // The status alone does not show what is wrong with an address.
        if matches!(last.answer, Answer::InvalidResponse(_)) || last.withheld.is_some() {
            return self
                .probe_node(last.url.clone(), last.expected.clone(), wait)
                .await;
        }
        let status = self.poll_status(&last.url, wait).await;
        probe::renew(last, status)
    }

    async fn renew_details(
        &self,
        leader: &Url,
        _last: &LeaderDetails,
        depth: Depth,
        wait: Duration,
    ) -> Option<LeaderDetails> {
        match depth {
            Depth::Pulse => self.renew_progress(leader, wait).await,
            _ => self.renew_evidence(leader, wait).await,
        }
    }

    /// Old indexes would look as if members lacked entries.
    fn still_valid(last: &LeaderDetails) -> LeaderDetails {
        LeaderDetails::without_progress(last.http_error.clone())
    }

    async fn renew_access(&self, responses: &[NodeResponse], wait: Duration) -> Vec<Url> {
        self.renew_token_if_needed(responses, wait).await
    }

    async fn leader_details(&self, leader: &Url, wait: Duration) -> Option<LeaderDetails> {
        self.query_leader(leader, wait).await
    }

    async fn refresh(&self, _url: &Url, wait: Duration) {
        self.refresh_quotas(wait).await;
    }

    async fn probe_through(
        &self,
        _url: &Url,
        members: &[MemberId],
        wait: Duration,
    ) -> Vec<NodeResponse> {
        self.probe_shared(members, wait).await
    }

    async fn inspect(&self, url: &Url, wait: Duration) -> Option<NodeProbe> {
        self.inspect_member(url, wait).await
    }

    fn forget(&self) {
        self.cluster.state().memory = Memory::default();
        self.session.forget();
    }

    /// Former voters refuse a caller without a token, and then report no cluster ID.
    fn classify(&self, state: &mut State<Self>, responses: &mut [NodeResponse]) {
        let address_book = &state.address_book;
        for node in responses
            .iter_mut()
            .filter(|node| node.reported.needs_token || node.withheld.is_some())
        {
            if node.cluster_id.is_none() && address_book.foreign().contains(&node.url) {
                node.cluster_id = address_book.former_cluster_id().map(str::to_owned);
            }
        }
    }

    fn update_leader(leader: &mut NodeResponse, details: &LeaderDetails) {
        leader::update(leader, details);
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

    fn self_report(
        &self,
        poll: &Poll<'_, Self>,
        node: &NodeResponse,
        id: &MemberId,
    ) -> Option<SelfReport> {
        let quotas = &poll.state.memory.quotas;
        let mut report = report::self_report(node, quotas.bytes(id))?;
        if quotas.is_learner(id) {
            report.voter_by_own_account = Some(false);
        }
        Some(report)
    }

    fn complete(&self, poll: &Poll<'_, Self>, observation: &mut Observation) {
        report::complete(poll, observation);
        survey::report(&self.survey.value(), observation);
        self.setups.report(observation);
        leader::mark_shared(poll, observation);
        observation.capabilities = self.session.capabilities();
        let note = self.session.notes();
        report::explain_denied_access(observation, &self.session.status(), note.as_ref());
        observation.notes.extend(note);
    }

    async fn explain_absences(&self, observation: &Observation, wait: Duration) -> Vec<Note> {
        let mut notes = self.inspect_new_members(observation);
        notes.extend(self.confirm_quorum(observation, wait).await);
        notes
    }

    async fn apply(&self, step: &Step, target: &SnapshotTarget) -> Applied {
        self.apply_step(step, target).await
    }

    async fn read_lock(&self) -> Result<LockReading, LockError> {
        self.read_lock_key().await
    }

    async fn write_lock(
        &self,
        last: &LockReading,
        record: Option<&LockRecord>,
    ) -> Result<(), LockError> {
        self.write_lock_key(last, record).await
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
        self.renew_survey(survey::READ_EVERY);
        self.renew_v2_stores(survey::READ_EVERY);
    }

    async fn test_restart(&self, test: RestartTest) -> bool {
        if matches!(test, RestartTest::Preview { .. }) {
            self.read_setups().await;
        }
        self.survey.finish().await;
        let leader = self.cluster.state().leader.clone();
        match test {
            RestartTest::Grant { members }
                if leader.as_ref().is_some_and(|id| members.contains(id)) =>
            {
                while !self.watch_links() {
                    self.survey.finish().await;
                }
            }
            RestartTest::Grant { .. } => self.renew_survey(Duration::ZERO),
            RestartTest::Overview => self.renew_survey(Duration::from_secs(1)),
            RestartTest::Preview { max_age } => {
                self.renew_survey(max_age.min(Duration::from_secs(1)))
            }
        }
        self.survey.finish().await;
        true
    }

    async fn process_start(&self, member: &MemberId, url: &Url, wait: Duration) -> Option<String> {
        let page = self.read_metrics(url, wait).await?;
        let id = metrics_page::label(&page, "etcd_server_id", "server_id")?;
        metrics_page::process_start(&page).filter(|_| id == member.as_str())
    }

    async fn traffic(&self, member: &MemberId, url: &Url, wait: Duration) -> Option<TrafficReport> {
        traffic::parse(&self.read_metrics(url, wait).await?, member)
    }

    async fn log_in_at(&self, _url: &Url, _wait: Duration) {}

    fn credential_created_at(&self) -> Option<Timestamp> {
        None
    }

    async fn check(&self) -> Vec<Diagnosis> {
        self.diagnose().await
    }
}
