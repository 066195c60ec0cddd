//! Renders an observation as Quorate shows it.

use quorate_domain::{
    action::Action,
    cluster::{ClusterName, Thresholds},
    health::{ClusterState, Registration},
    observation::Observation,
    preflight::{self, Check, Level, ReasonCode},
    view::{self, ClusterView},
};

pub fn view_of(observation: &Observation) -> ClusterView {
    let registration = Registration {
        name: ClusterName::from("real"),
        kind: observation.kind,
        tags: Vec::new(),
        zones: Default::default(),
        thresholds: Thresholds::default(),
        read_only: false,
    };
    let state = ClusterState {
        registration,
        observation: Some(observation.clone()),
        memory: Default::default(),
        overrides: Vec::new(),
        running_change: None,
    };
    view::render(&state, observation.taken_at)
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
