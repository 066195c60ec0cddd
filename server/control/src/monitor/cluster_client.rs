//! The client of one cluster. Sending consumes an [`Intent`]: nothing is sent without an audit
//! entry, and nothing is sent twice.

use std::{panic::AssertUnwindSafe, sync::Arc, time::Duration};

use futures::FutureExt as _;
use quorate_audit_log::Intent;
use quorate_domain::groups::GroupTable;
use quorate_driver_api::{
    Applied, Depth, Driver, Exchange, LockError, LockReading, PollContext, RestartTest,
    SnapshotTarget, Writes,
};
use quorate_model::{
    LockRecord, MemberId, NodeProbe, Observation, PortState, Step, Timestamp, TrafficReport,
};
use serde_json::Value;
use tokio::sync::watch;

/// Extra time for a driver that waits for its backend's timeouts, and then polls.
const CONFIRM_GRACE: Duration = Duration::from_secs(20);

pub(crate) struct ClusterClient {
    driver: Arc<dyn Driver>,
    seeds: Vec<String>,
}

impl ClusterClient {
    pub(crate) fn new(driver: Arc<dyn Driver>) -> Self {
        Self {
            driver,
            seeds: Vec::new(),
        }
    }

    /// A group has the seeds of its program.
    pub(crate) fn with_seeds(self, seeds: Vec<String>) -> Self {
        Self { seeds, ..self }
    }

    pub(crate) fn uses(&self, driver: &Arc<dyn Driver>) -> bool {
        Arc::ptr_eq(&self.driver, driver)
    }

    /// Polls the cluster once; `None` if the driver panicked or did not finish in time.
    pub(crate) async fn poll(
        &self,
        depth: Depth,
        context: &PollContext,
        deadline: Duration,
        grace: Duration,
    ) -> Option<Observation> {
        let polled = AssertUnwindSafe(self.driver.poll(depth, context, deadline)).catch_unwind();
        match tokio::time::timeout(deadline + grace, polled).await {
            Ok(Ok(observation)) => Some(observation),
            Ok(Err(_panic)) => {
                tracing::error!("polling a cluster panicked");
                None
            }
            Err(_late) => {
                tracing::error!("polling a cluster timed out");
                None
            }
        }
    }

    pub(crate) fn cluster_id(&self) -> Option<String> {
        self.driver.cluster_id()
    }

    /// The seeds as configured.
    pub(crate) fn seeds(&self) -> Vec<String> {
        self.seeds.clone()
    }

    /// The groups of a multi-group program.
    pub(crate) fn groups(&self) -> Option<Arc<std::sync::RwLock<GroupTable>>> {
        self.driver.groups()
    }

    /// A driver for one of its groups.
    pub(crate) fn group(&self, group: &str) -> Option<Arc<dyn Driver>> {
        self.driver.group(group)
    }

    pub(crate) fn pushes(&self) -> Option<watch::Receiver<u64>> {
        self.driver.pushes()
    }

    /// Like [`Driver::confirm_replication`]; a driver that fails confirms no member.
    pub(crate) async fn confirm_replication(
        &self,
        members: &[MemberId],
        writes: Writes,
        deadline: Duration,
    ) -> Option<Vec<MemberId>> {
        let confirming = self.driver.confirm_replication(members, writes, deadline);
        let confirming = AssertUnwindSafe(confirming).catch_unwind();
        match tokio::time::timeout(deadline + CONFIRM_GRACE, confirming).await {
            Ok(Ok(proven)) => proven,
            Ok(Err(_)) | Err(_) => Some(Vec::new()),
        }
    }

    pub(super) async fn read_lock(&self) -> Result<LockReading, LockError> {
        self.driver.read_lock().await
    }

    pub(super) async fn write_lock(
        &self,
        last: &LockReading,
        record: Option<&LockRecord>,
    ) -> Result<(), LockError> {
        self.driver.write_lock(last, record).await
    }

    /// See [`Driver::test_restart`].
    pub(crate) async fn test_restart(&self, test: RestartTest) -> bool {
        self.driver.test_restart(test).await
    }

    pub(crate) async fn instance(&self, member: &MemberId, deadline: Duration) -> Option<String> {
        let reading = self.driver.instance(member, deadline);
        tokio::time::timeout(deadline + CONFIRM_GRACE, reading)
            .await
            .ok()?
    }

    /// Empty if the driver panicked, which must not end the polls.
    pub(crate) async fn traffic(&self, deadline: Duration) -> Vec<(MemberId, TrafficReport)> {
        AssertUnwindSafe(self.driver.traffic(deadline))
            .catch_unwind()
            .await
            .unwrap_or_default()
    }

    pub(crate) async fn is_listening(&self, address: &str, deadline: Duration) -> bool {
        self.driver.is_listening(address, deadline).await
    }

    pub(crate) async fn port_state(&self, address: &str, deadline: Duration) -> Option<PortState> {
        self.driver.port_state(address, deadline).await
    }

    pub(crate) async fn probe(&self, api_address: &str, deadline: Duration) -> NodeProbe {
        self.driver.probe(api_address, deadline).await
    }

    /// See [`Driver::admit`].
    pub(crate) fn admit(&self, nodes: &quorate_driver_api::RecoveryNodes) {
        self.driver.admit(nodes);
    }

    /// See [`Driver::log_in_at`].
    pub(crate) async fn log_in_at(&self, api_address: &str, deadline: Duration) {
        self.driver.log_in_at(api_address, deadline).await;
    }

    pub(crate) fn credential_created_at(&self) -> Option<Timestamp> {
        self.driver.credential_created_at()
    }

    /// Sends one changing request and waits at most `longest`.
    pub(crate) async fn send(
        &self,
        intent: Intent,
        step: &Step,
        target: &SnapshotTarget,
        longest: Duration,
    ) -> Applied {
        tracing::info!(
            intent = intent.seq(),
            action = step.action.verb().as_str(),
            "sending"
        );
        let sending = intent.send(async { self.driver.apply(step, target).await });
        let text = match tokio::time::timeout(longest, sending).await {
            Ok(Some(applied)) => return applied,
            Ok(None) => "this instance has lost its lock in the database".to_owned(),
            Err(_late) => format!("no response within {} s", longest.as_secs()),
        };
        let exchange = Exchange {
            sent: serde_json::to_value(step).unwrap_or(Value::Null),
            received: Value::Null,
        };
        Applied::Unknown { exchange, text }
    }
}
