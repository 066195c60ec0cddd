//! Mutates responses, and shows what Quorate concludes from a poll that stays the same.

use std::collections::BTreeMap;

use quorate_domain::{
    health::{ClusterState, Memory, remember},
    view::render,
};
use quorate_model::{
    ClusterHosts, ClusterName, ClusterView, Note, Observation, OpenWork, Registration, Thresholds,
    Verdict,
};
use serde_json::{Value, json};

/// An error that no driver knows.
pub const UNKNOWN_ERROR: &str = "the flux capacitor is empty";

/// Copies of `body` in which one field is missing, null or blank, each with the JSON pointer of the field.
pub fn mutations(body: &Value) -> Vec<(String, Value)> {
    let mut found = Vec::new();
    let mut open = vec![String::new()];
    while let Some(parent) = open.pop() {
        let value = body.pointer(&parent).unwrap();
        let length = value.as_array().map_or(0, Vec::len);
        open.extend((0..length).map(|index| format!("{parent}/{index}")));
        for (key, field) in value.as_object().into_iter().flatten() {
            let pointer = format!("{parent}/{key}");
            let blank = match field {
                Value::String(_) => Some(Some(json!(""))),
                Value::Array(_) => Some(Some(json!([]))),
                Value::Object(_) => Some(Some(json!({}))),
                _ => None,
            };
            for replacement in [None, Some(Value::Null)].into_iter().chain(blank) {
                let mut copy = body.clone();
                let fields = copy.pointer_mut(&parent).unwrap().as_object_mut().unwrap();
                match replacement {
                    Some(replacement) => fields.insert(key.clone(), replacement),
                    None => fields.remove(key),
                };
                found.push((pointer.clone(), copy));
            }
            open.push(pointer);
        }
    }
    found
}

/// The view after 30 s of polls with this result, which is longer than any election is tolerated.
pub fn lasting_view(observation: &Observation) -> ClusterView {
    let registration = Registration {
        config_file: None,
        cluster_file: None,
        policy: None,
        name: ClusterName::from("mutated"),
        kind: observation.kind,
        tags: Vec::new(),
        zones: BTreeMap::new(),
        thresholds: Thresholds::default(),
        read_only: false,
        ca_file: None,
        tls_server_name: None,
        hosts: ClusterHosts::default(),
    };
    let mut observation = observation.clone();
    let mut memory = Memory::default();
    for _ in 0..30 {
        let now = observation.taken_at.plus_ms(1_000);
        observation.taken_at = now;
        for node in &mut observation.nodes {
            node.at = now;
        }
        memory = remember(
            memory,
            &registration,
            &observation,
            &OpenWork::default(),
            now,
        );
    }
    let now = observation.taken_at;
    let state = ClusterState {
        registration,
        observation: Some(observation),
        memory,
        work: OpenWork::default(),
        running_change: None,
    };
    render(&state, now)
}

pub fn is_ok(observation: &Observation) -> bool {
    lasting_view(observation).verdict == Verdict::Ok
}

pub fn names_missing_evidence(observation: &Observation) -> bool {
    observation
        .notes
        .iter()
        .any(|note| matches!(note, Note::EvidenceMissing { .. }))
}

/// Expects that the cluster is not `ok`, and that exactly one issue quotes `words`.
pub fn assert_quoted(observation: &Observation, words: &str) {
    let view = lasting_view(observation);
    assert_ne!(view.verdict, Verdict::Ok, "{observation:#?}");
    let quoting = view
        .issues
        .iter()
        .filter(|issue| issue.text.contains(words));
    let codes: Vec<&str> = quoting.map(|issue| issue.code.as_str()).collect();
    assert_eq!(codes, ["backend-error"], "{:#?}", view.issues);
}
