//! A stand-in cluster with a driver, and the views and rules that Quorate derives from it.

use std::{collections::BTreeMap, path::Path, sync::Arc, time::Duration};

use quorate_domain::{
    change::prepare,
    health::{ClusterState, Memory, remember},
    preflight,
    view::render,
};
use quorate_driver_api::{Applied, Driver, SnapshotTarget};
use quorate_drivers::{ConnectionSettings, connect};
use quorate_model::{
    Action, Check, ClusterHosts, ClusterName, ClusterView, Kind, Level, Observation, OpenWork,
    ReasonCode, Registration, Thresholds,
};
use quorate_test_base::wait;
use quorate_test_support::openziti::{Shape, StandIn};

pub const DEADLINE: Duration = Duration::from_millis(1_500);

pub struct Fixture {
    pub cluster: StandIn,
    pub driver: Arc<dyn Driver>,
}

impl Fixture {
    pub async fn start(shape: Shape) -> Self {
        Self::start_with(shape, |_| {}).await
    }

    /// Like `start`, with a connection that `change` modifies.
    pub async fn start_with(shape: Shape, change: impl FnOnce(&mut ConnectionSettings)) -> Self {
        let cluster = StandIn::start(shape).await;
        let mut connection = cluster.connection(&["n1"]);
        change(&mut connection);
        let driver = connect(connection).unwrap();
        let fixture = Self { cluster, driver };
        fixture.driver.observe(DEADLINE).await;
        fixture
    }

    pub async fn poll(&self) -> Observation {
        self.driver.observe(DEADLINE).await
    }

    /// Polls until `holds` is true.
    pub async fn observe_until(
        &self,
        what: &str,
        holds: impl Fn(&Observation) -> bool,
    ) -> Observation {
        wait::for_value(what, wait::seconds(20).every_ms(20), || self.poll(), holds).await
    }

    /// The view after a new poll.
    pub async fn view(&self) -> ClusterView {
        view_of(self.poll().await)
    }

    /// The results of the rules for `action` after a new poll.
    pub async fn checks(&self, action: &Action) -> Vec<Check> {
        preflight::check(&self.view().await, action)
    }

    /// Sends the step for `action` after a new poll, without checking the rules.
    pub async fn apply(&self, action: Action) -> Applied {
        let step = prepare(&self.view().await, &action).step;
        let place = SnapshotTarget::new(Path::new("/nonexistent/snapshot").to_owned());
        self.driver.apply(&step, &place).await
    }
}

pub fn view_of(observation: Observation) -> ClusterView {
    let registration = Registration {
        config_file: None,
        cluster_file: None,
        policy: None,
        name: ClusterName::from("ziti"),
        kind: Kind::Openziti,
        tags: Vec::new(),
        zones: BTreeMap::new(),
        thresholds: Thresholds::default(),
        read_only: false,
        ca_file: None,
        tls_server_name: None,
        hosts: ClusterHosts::default(),
    };
    let at = observation.taken_at;
    let memory = remember(
        Memory::default(),
        &registration,
        &observation,
        &OpenWork::default(),
        at,
    );
    let state = ClusterState {
        registration,
        observation: Some(observation),
        memory,
        work: OpenWork::default(),
        running_change: None,
    };
    render(&state, at)
}

pub fn refused_by(checks: &[Check], code: ReasonCode) -> bool {
    checks
        .iter()
        .any(|check| check.level == Level::Refuse && check.code == code)
}

pub fn allowed(checks: &[Check]) -> bool {
    preflight::worst(checks) < Level::Refuse
}

pub fn add(address: String) -> Action {
    Action::AddLearner {
        address,
        member: None,
    }
}
