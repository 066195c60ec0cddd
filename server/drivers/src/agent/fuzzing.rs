//! Entry point for fuzzing the agent protocol: parses the two responses of one node and evaluates
//! them as Quorate would.

use std::collections::BTreeMap;

use quorate_domain::{
    change,
    health::{ClusterState, Memory, remember},
    view::render,
};
use quorate_model::{
    Action, ClusterHosts, ClusterName, Kind, MemberId, Observation, OpenWork, Registration,
    Thresholds,
};
use url::Url;

use super::{
    answers::{Identity, View},
    memory::ClusterMemory,
    poll_result::build_observation,
    probe::{self, NodeResponse},
};
use crate::common::address_book::{AddressBook, Preference};

/// Returns whether both responses could be parsed, after making all decisions that depend on them.
#[must_use]
pub fn evaluate(identity: &[u8], view: &[u8]) -> bool {
    let Some(observation) = observe(identity, view) else {
        return false;
    };
    let members: Vec<MemberId> = observation
        .nodes
        .iter()
        .map(|node| node.id.clone())
        .collect();
    let registration = Registration {
        config_file: None,
        cluster_file: None,
        policy: None,
        name: ClusterName::from("fuzzed"),
        kind: Kind::Agent,
        tags: Vec::new(),
        zones: BTreeMap::new(),
        thresholds: Thresholds::default(),
        read_only: false,
        ca_file: None,
        tls_server_name: None,
        hosts: ClusterHosts::default(),
    };
    let now = quorate_clock::now();
    let memory = remember(
        Memory::default(),
        &registration,
        &observation,
        &OpenWork::default(),
        now,
    );
    let state = ClusterState {
        registration,
        observation: Some(observation),
        memory,
        work: OpenWork::default(),
        running_change: None,
    };
    let view = render(&state, now);
    for member in members.into_iter().take(8) {
        for action in [
            Action::Promote {
                member: member.clone(),
            },
            Action::Demote {
                member: member.clone(),
            },
            Action::Remove {
                member: member.clone(),
            },
            Action::Transfer {
                member: Some(member),
            },
        ] {
            let _checked = change::preview(&view, &action);
        }
    }
    true
}

fn observe(identity: &[u8], view: &[u8]) -> Option<Observation> {
    let url = Url::parse("http://10.0.0.1:7000").ok()?;
    let identity: Identity = serde_json::from_slice(identity).ok()?;
    let view: View = serde_json::from_slice(view).ok()?;
    let answer = probe::read(url.clone(), quorate_clock::now(), identity, view);
    let address_book = AddressBook::of_seeds(vec![url.clone()], Preference::Reported);
    let mut memory = ClusterMemory::new(address_book);
    let answers: Vec<NodeResponse> = vec![answer];
    memory.learn(&answers);
    let response = answers
        .into_iter()
        .map(|response| (url.clone(), response))
        .collect();
    Some(build_observation(&mut memory, &response))
}
