//! Three healthy agents, one of which changes a response.

use quorate_domain::groups::with_groups;
use quorate_model::{Observation, Verdict};
use quorate_test_support::contract::groups::TIMEOUT;
use serde_json::{Value, json};

use super::stand_in::{FakeAgent, driver};
use crate::evidence::{
    UNKNOWN_ERROR, assert_quoted, is_ok, lasting_view, mutations, names_missing_evidence,
};

/// The first one leads.
const IDS: [&str; 3] = ["n1", "n2", "n3"];
const VIEW: &str = "groups/default";

struct Agents(Vec<FakeAgent>);

impl Agents {
    /// They serve these paths.
    async fn start(paths: &[&str]) -> Self {
        let mut agents = Self(Vec::new());
        for id in IDS {
            agents.0.push(FakeAgent::start(id).await);
        }
        for (number, agent) in agents.0.iter().enumerate() {
            for path in paths {
                agent.set_response(path, agents.healthy(number, path));
            }
        }
        agents
    }

    fn healthy(&self, number: usize, path: &str) -> Value {
        let id = IDS[number];
        let leads = number == 0;
        let state = if leads { "leader" } else { "follower" };
        let member = |(id, agent): (&&str, &FakeAgent)| json!({ "id": id, "address": id, "agent_address": agent.address, "role": "voter" });
        let members: Vec<Value> = IDS.iter().zip(&self.0).map(member).collect();
        let heard = json!({ "matched_index": 9, "last_contact_ms": 5 });
        let progress = if leads {
            json!({ "n2": heard, "n3": heard })
        } else {
            json!({})
        };
        match path {
            "identity" => json!({
                "protocol": 1, "implementation": "openraft", "library_version": "1", "program": "p",
                "cluster_id": "c1", "member": id, "rights": ["read"],
                "capabilities": [{ "action": "remove", "supported": true, "target": true, "note": null }],
            }),
            "groups" => json!({
                "revision": "1", "complete": true, "gone": [],
                "groups": [{
                    "group": "orders", "member": id, "state": state, "term": 3, "leader": "n1",
                    "claims_leadership": leads, "voters": 3, "learners": 0, "last_index": 9, "fault": null,
                }],
            }),
            _ => json!({
                "member": id, "instance": "1", "state": state, "term": 3, "leader": "n1",
                "claims_leadership": leads, "quorum_evidence_ms": leads.then_some(5),
                "election_timeout_ms": 1_000, "last_index": 9, "commit_index": 9, "applied_index": 9,
                "voter": true, "fault": null, "progress": progress,
                "membership": { "revision": "r1", "members": members, "configs": [IDS] },
            }),
        }
    }

    /// Polls with a new driver while one agent sends this response. Also returns whether the cluster is `ok`.
    async fn poll_with(
        &self,
        number: usize,
        path: &str,
        status: u16,
        body: Value,
    ) -> (Observation, bool) {
        self.0[number].set_status_and_response(path, status, body);
        let driver = driver(&self.0.iter().collect::<Vec<_>>());
        let observation = driver.observe(TIMEOUT).await;
        self.0[number].set_response(path, self.healthy(number, path));
        let Some(fleet) = driver.groups() else {
            let is_ok = is_ok(&observation);
            return (observation, is_ok);
        };
        let mut view = lasting_view(&observation);
        with_groups(&mut view, &fleet.read().unwrap(), observation.taken_at);
        (observation, view.verdict == Verdict::Ok)
    }

    /// Mutates each field of a response. Without one of the fields `evidence`, the cluster is not `ok`.
    async fn assert_needs(&self, number: usize, path: &str, evidence: &[&str]) {
        let mut healthy = self.healthy(number, path);
        let all = mutations(&healthy);
        for needed in evidence {
            assert!(all.iter().any(|(field, _)| field == needed), "{needed}");
        }
        healthy["of_a_later_version"] = json!(true);
        let (observation, is_ok) = self.poll_with(number, path, 200, healthy).await;
        assert!(is_ok, "{observation:#?}");
        for (field, body) in all {
            let (_, is_ok) = self.poll_with(number, path, 200, body.clone()).await;
            let is_evidence = evidence.contains(&field.as_str());
            assert!(!(is_ok && is_evidence), "ok without {field}: {body}");
        }
    }
}

const OF_EACH_VIEW: [&str; 7] = [
    "/member",
    "/state",
    "/term",
    "/membership",
    "/membership/revision",
    "/membership/members/2/id",
    "/membership/members/2/role",
];

#[tokio::test]
async fn agent_leader_is_not_ok_without_evidence() {
    let agents = Agents::start(&["identity", VIEW]).await;
    let claim = [
        "/claims_leadership",
        "/quorum_evidence_ms",
        "/election_timeout_ms",
    ];
    let evidence = [&OF_EACH_VIEW[..], &claim[..]].concat();
    agents.assert_needs(0, VIEW, &evidence).await;
}

#[tokio::test]
async fn agent_follower_is_not_ok_without_evidence() {
    let agents = Agents::start(&["identity", VIEW]).await;
    let evidence = [&OF_EACH_VIEW[..], &["/leader"][..]].concat();
    agents.assert_needs(1, VIEW, &evidence).await;
    let identity = ["/protocol", "/member"];
    agents.assert_needs(1, "identity", &identity).await;
}

#[tokio::test]
async fn names_missing_index_of_agent() {
    let agents = Agents::start(&["identity", VIEW]).await;
    for (number, field, is_needed) in [
        (0, "commit_index", true),
        (1, "last_index", true),
        (1, "commit_index", false),
    ] {
        let mut view = agents.healthy(number, VIEW);
        view[field] = Value::Null;
        let (observation, is_ok) = agents.poll_with(number, VIEW, 200, view).await;
        assert!(is_ok, "{observation:#?}");
        assert_eq!(names_missing_evidence(&observation), is_needed, "{field}");
    }
}

#[tokio::test]
async fn quotes_unknown_state_or_error_of_agent() {
    let agents = Agents::start(&["identity", VIEW]).await;
    let mut view = agents.healthy(1, VIEW);
    view["state"] = json!("hibernating");
    let (observation, _) = agents.poll_with(1, VIEW, 200, view).await;
    assert_quoted(&observation, "hibernating");
    let problem = json!({ "code": "new", "detail": UNKNOWN_ERROR });
    for path in ["identity", VIEW] {
        for status in [409, 500, 503] {
            let (observation, _) = agents.poll_with(1, path, status, problem.clone()).await;
            assert_quoted(&observation, UNKNOWN_ERROR);
        }
    }
    let (observation, _) = agents.poll_with(1, VIEW, 429, problem).await;
    let view = crate::evidence::lasting_view(&observation);
    assert_eq!(view.issues[0].code.as_str(), "rate-limited");
}

#[tokio::test]
async fn stopped_agent_without_fault_is_not_ok() {
    let agents = Agents::start(&["identity", VIEW]).await;
    let mut view = agents.healthy(1, VIEW);
    view["state"] = json!("stopped");
    let (observation, is_ok) = agents.poll_with(1, VIEW, 200, view).await;
    assert!(!is_ok, "{observation:#?}");
}

#[tokio::test]
async fn groups_are_not_ok_without_evidence() {
    let agents = Agents::start(&["identity", "groups"]).await;
    let mut evidence = vec![
        "/complete",
        "/groups",
        "/groups/0/group",
        "/groups/0/member",
        "/groups/0/state",
        "/groups/0/term",
    ];
    agents.assert_needs(1, "groups", &evidence).await;
    evidence.push("/groups/0/claims_leadership");
    agents.assert_needs(0, "groups", &evidence).await;
    let problem = json!({ "code": "new", "detail": UNKNOWN_ERROR });
    let (observation, is_ok) = agents.poll_with(1, "groups", 500, problem).await;
    assert!(!is_ok && format!("{observation:?}").contains(UNKNOWN_ERROR));
}

/// The number of voters does not show that a learner is missing.
#[tokio::test]
async fn unknown_state_of_learner_replica_is_not_ok() {
    let mut agents = Agents::start(&["identity", "groups"]).await;
    let mut list = agents.healthy(1, "groups");
    list["groups"][0]["member"] = json!("n4");
    agents.0.push(FakeAgent::start("n4").await);
    for (state, expected) in [
        ("learner", true),
        ("hibernating", false),
        ("stopped", false),
    ] {
        list["groups"][0]["state"] = json!(state);
        agents.0[3].set_response("groups", list.clone());
        let healthy = agents.healthy(0, "groups");
        let (_, is_ok) = agents.poll_with(0, "groups", 200, healthy).await;
        assert_eq!(is_ok, expected, "{state}");
    }
}
