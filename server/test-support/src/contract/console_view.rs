//! Renders an observation as Quorate shows it.

use quorate_domain::{
    health::{ClusterState, remember},
    preflight, view,
};
use quorate_model::{
    Action, Check, ClusterHosts, ClusterName, ClusterView, Level, Observation, OpenWork,
    ReasonCode, Registration, Thresholds,
};

pub fn view_of(observation: &Observation) -> ClusterView {
    view::render(&state_of(observation), observation.taken_at)
}

/// The view after this was the first poll, so that members that do not follow the leader do not count.
pub fn first_view_of(observation: &Observation) -> ClusterView {
    let mut state = state_of(observation);
    let now = observation.taken_at;
    state.memory = remember(
        Default::default(),
        &state.registration,
        observation,
        &OpenWork::default(),
        now,
    );
    view::render(&state, now)
}

fn state_of(observation: &Observation) -> ClusterState {
    let registration = Registration {
        name: ClusterName::from("real"),
        kind: observation.kind,
        tags: Vec::new(),
        zones: Default::default(),
        thresholds: Thresholds::default(),
        read_only: false,
        ca_file: None,
        tls_server_name: None,
        config_file: None,
        cluster_file: None,
        policy: None,
        hosts: ClusterHosts::default(),
    };
    ClusterState {
        registration,
        observation: Some(observation.clone()),
        memory: Default::default(),
        work: OpenWork::default(),
        running_change: None,
    }
}

/// The rules that refuse `action`.
pub fn refusals(observation: &Observation, action: &Action) -> Vec<ReasonCode> {
    let checks: Vec<Check> = preflight::check(&view_of(observation), action);
    checks
        .iter()
        .filter(|check| check.level == Level::Refuse)
        .map(|check| check.code)
        .collect()
}
