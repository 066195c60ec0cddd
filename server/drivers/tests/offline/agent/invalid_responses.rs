//! Stand-in agents with a few fixed responses, some of them invalid.

use std::{sync::Arc, time::Duration};

use quorate_driver_api::{Applied, Driver, SnapshotTarget, Writes};
use quorate_model::{Action, Answer, MemberId, Note, Revision, Step};
use quorate_test_support::contract::checks::{DEADLINE, report};
use serde_json::{Value, json};

use super::stand_in::{FakeAgent, driver};

fn view(member: &str, members: &[(&str, &str)]) -> Value {
    let lines: Vec<Value> = members
        .iter()
        .map(|(id, address)| {
            json!({ "id": id, "address": "raft", "agent_address": address, "role": "voter" })
        })
        .collect();
    let ids: Vec<&str> = members.iter().map(|(id, _)| *id).collect();
    json!({
        "member": member, "state": "follower", "term": 3, "leader": "n1",
        "membership": { "revision": "r1", "members": lines, "configs": [ids] },
    })
}

async fn promote(driver: &Arc<dyn Driver>, leader: &str) -> Applied {
    let step = Step {
        action: Action::Promote {
            member: MemberId::from("n9"),
        },
        revision: Revision::from("r1"),
        leader: Some(MemberId::from(leader)),
        address: None,
    };
    driver
        .apply(&step, &SnapshotTarget::new("none".into()))
        .await
}

#[tokio::test]
async fn proof_needs_a_leader_and_its_committed_entries() {
    let first = FakeAgent::start("n1").await;
    let second = FakeAgent::start("n2").await;
    let members = [("n1", first.address.as_str()), ("n2", &second.address)];
    let voters = [MemberId::from("n1"), MemberId::from("n2")];
    let driver = driver(&[&first, &second]);
    for (leads, stored, proven) in [
        (true, Some(8), 2),
        (true, Some(7), 1),
        (true, None, 1),
        (false, Some(8), 0),
    ] {
        let mut leader = view("n1", &members);
        let mut follower = view("n2", &members);
        leader["claims_leadership"] = json!(leads);
        leader["quorum_evidence_ms"] = json!(5);
        leader["election_timeout_ms"] = json!(1_000);
        leader["commit_index"] = json!(8);
        leader["last_index"] = json!(8);
        follower["last_index"] = json!(stored);
        first.set_response("groups/default", leader);
        second.set_response("groups/default", follower);
        let found = driver
            .confirm_replication(&voters, Writes::Allowed, Duration::ZERO)
            .await;
        assert_eq!(
            found.as_deref(),
            Some(&voters[..proven]),
            "{leads} {stored:?}"
        );
    }
}

#[tokio::test]
async fn reports_only_valid_zones() {
    let agent = FakeAgent::start("n1").await;
    for (zone, expected) in [("eu1", Some("eu1")), ("", None), ("a\u{1b}b", None)] {
        let mut zoned = view("n1", &[("n1", &agent.address)]);
        zoned["zone"] = json!(zone);
        agent.set_response("groups/default", zoned);
        let observation = driver(&[&agent]).observe(DEADLINE).await;
        let membership = observation.membership.unwrap();
        assert_eq!(membership.members[0].zone.as_deref(), expected);
        assert_eq!(membership.revision, Revision::from("r1"));
    }
}

#[tokio::test]
async fn rejects_wrong_types_and_absurd_numbers() {
    let agent = FakeAgent::start("n1").await;
    for (key, value) in [
        ("term", json!(-3)),
        ("term", json!("three")),
        ("last_index", json!(1.5)),
        ("last_index", json!(18_446_744_073_709_551_616.0)),
        ("membership", json!([])),
        ("member", json!("")),
        ("member", json!("somebody-else")),
        ("claims_leadership", json!("yes")),
    ] {
        let mut invalid = view("n1", &[("n1", &agent.address)]);
        invalid[key] = value.clone();
        agent.set_response("groups/default", invalid);
        let observation = driver(&[&agent]).observe(DEADLINE).await;
        assert!(
            matches!(observation.nodes[0].answer, Answer::InvalidResponse(_)),
            "{key}: {value}"
        );
        assert!(
            observation
                .notes
                .iter()
                .any(|note| matches!(note, Note::InvalidResponse { .. }))
        );
        assert!(observation.membership.is_none());
    }
}

#[tokio::test]
async fn rejects_truncated_agent_responses() {
    let whole = FakeAgent::start("n1").await;
    let truncated = FakeAgent::start("n2").await;
    let members = [("n1", whole.address.as_str()), ("n2", &truncated.address)];
    for (agent, member) in [(&whole, "n1"), (&truncated, "n2")] {
        agent.set_response("groups/default", view(member, &members));
    }
    for path in ["identity", "groups/default"] {
        for bytes in [0, 1, 20, 60] {
            truncated
                .script
                .truncate_after
                .lock()
                .unwrap()
                .insert(path.to_owned(), bytes);
            let observation = driver(&[&whole]).observe(DEADLINE).await;
            let reported = &report(&observation, "n2").answer;
            assert!(
                matches!(reported, Answer::InvalidResponse(_)),
                "{path} {bytes}: {reported:?}"
            );
            assert!(report(&observation, "n1").answered(), "{path} {bytes}");
            assert_eq!(
                observation.membership.unwrap().members.len(),
                2,
                "{path} {bytes}"
            );
        }
        truncated.script.truncate_after.lock().unwrap().clear();
    }
}

#[tokio::test]
async fn rejects_other_protocol_version() {
    let agent = FakeAgent::start("n1").await;
    agent.set_response("groups/default", view("n1", &[("n1", &agent.address)]));
    agent.set_response(
        "identity",
        json!({ "protocol": 2, "implementation": "x", "member": "n1" }),
    );
    let observation = driver(&[&agent]).observe(DEADLINE).await;
    assert!(
        matches!(&observation.nodes[0].answer, Answer::InvalidResponse(why) if why.contains("version 2"))
    );
}

#[tokio::test]
async fn rejects_response_of_another_member() {
    let one = FakeAgent::start("n1").await;
    let two = FakeAgent::start("n7").await;
    let members = [("n1", one.address.as_str()), ("n2", two.address.as_str())];
    one.set_response("groups/default", view("n1", &members));
    two.set_response("groups/default", view("n7", &members));
    let observation = driver(&[&one]).observe(DEADLINE).await;
    assert_eq!(
        report(&observation, "n2").answer,
        Answer::InvalidResponse("n7 responds at this address".to_owned())
    );
    assert!(report(&observation, "n2").says.is_none());
}

#[tokio::test]
async fn ignores_stale_leadership_claim() {
    let old = FakeAgent::start("n1").await;
    let new = FakeAgent::start("n2").await;
    let members = [("n1", old.address.as_str()), ("n2", new.address.as_str())];
    let mut claims = view("n1", &members[..1]);
    claims["claims_leadership"] = json!(true);
    claims["quorum_evidence_ms"] = json!(60_000);
    claims["election_timeout_ms"] = json!(1_000);
    old.set_response("groups/default", claims);
    let mut follows = view("n2", &members);
    follows["term"] = json!(4);
    follows["voter"] = json!(true);
    new.set_response("groups/default", follows);
    let observation = driver(&[&old, &new]).observe(DEADLINE).await;
    assert_eq!(observation.membership.unwrap().members.len(), 2);
    assert!(observation.progress.is_empty());
}

#[tokio::test]
async fn never_repeats_change_without_response() {
    let agent = FakeAgent::start("n1").await;
    agent.set_response("groups/default", view("n1", &[("n1", &agent.address)]));
    let driver = driver(&[&agent]);
    driver.observe(DEADLINE).await;
    let applied = promote(&driver, "n1").await;
    assert!(matches!(applied, Applied::Unknown { .. }), "{applied:?}");
    assert_eq!(agent.change_count(), 1);
}

#[tokio::test]
async fn maps_change_response_to_outcome() {
    let agent = FakeAgent::start("n1").await;
    agent.set_response("groups/default", view("n1", &[("n1", &agent.address)]));
    let driver = driver(&[&agent]);
    driver.observe(DEADLINE).await;
    let problem = |code: &str| json!({ "code": code, "detail": "why" });
    for (status, body, expected) in [
        (409, problem("revision-moved"), Some("revision-moved")),
        (422, problem("not-level"), Some("not-level")),
        (503, problem("no-quorum"), Some("no-quorum")),
        (500, problem("core-stopped"), Some("core-stopped")),
        (403, problem("not-allowed"), Some("not-allowed")),
        (500, problem("agent-fault"), None),
        (504, problem("unknown"), None),
        (502, json!("bad gateway"), None),
        (503, problem("of-a-later-version"), None),
        (202, json!({}), None),
        (200, json!("yes"), None),
        (200, json!({}), None),
        (200, json!({ "outcome": "queued" }), None),
    ] {
        agent.set_change_response(status, body);
        match (promote(&driver, "n1").await, expected) {
            (Applied::Refused { code, .. }, Some(expected)) => assert_eq!(code, expected),
            (Applied::Unknown { .. }, None) => {}
            (other, _) => panic!("{status}: {other:?}"),
        }
    }
}

#[tokio::test]
async fn sends_credentials_to_known_members_only() {
    let agent = FakeAgent::start("n1").await;
    let trap = FakeAgent::start("n2").await;
    agent.set_response("groups/default", view("n1", &[("n1", &agent.address)]));
    let driver = driver(&[&agent]);
    driver.observe(DEADLINE).await;
    let leader = json!({ "member": "n2", "agent_address": trap.address });
    agent.set_change_response(
        421,
        json!({ "code": "not-leader", "detail": "n2", "leader": leader }),
    );
    let applied = promote(&driver, "n1").await;
    assert!(
        matches!(&applied, Applied::Refused { code, .. } if code == "no-address"),
        "{applied:?}"
    );
    assert_eq!(trap.change_count(), 0);
}

#[tokio::test]
async fn gives_up_on_redirect_loop() {
    let one = FakeAgent::start("n1").await;
    let two = FakeAgent::start("n2").await;
    let members = [("n1", one.address.as_str()), ("n2", two.address.as_str())];
    one.set_response("groups/default", view("n1", &members));
    two.set_response("groups/default", view("n2", &members));
    let driver = driver(&[&one]);
    driver.observe(DEADLINE).await;
    let to = |member: &str| json!({ "code": "not-leader", "detail": "", "leader": { "member": member, "agent_address": null } });
    one.set_change_response(421, to("n2"));
    two.set_change_response(421, to("n1"));
    let applied = promote(&driver, "n1").await;
    assert!(matches!(&applied, Applied::Refused { code, .. } if code == "not-leader"));
    assert_eq!(one.change_count() + two.change_count(), 3);
}
