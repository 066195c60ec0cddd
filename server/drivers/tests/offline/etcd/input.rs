//! Invalid responses: truncated, of wrong types, with absurd numbers, or false.

use std::{sync::Arc, time::Instant};

use quorate_driver_api::Driver;
use quorate_drivers::connect;
use quorate_model::{Answer, LeaderStatus, Observation, ReasonCode};
use quorate_test_support::contract::{
    actions::transfer,
    checks::{DEADLINE, claims, report},
    console_view::{refusals, view_of},
    replay::{RecordedResponses, Replay, recording},
};
use serde_json::{Value, json};

use super::{LIST, STATUS, VARIABLES, open};

fn recorded(name: &str) -> Value {
    recording(&format!("etcd-3.4.23/{name}"))
}

fn id(name: &str) -> String {
    recorded("members")[name]["id"].as_str().unwrap().to_owned()
}

async fn three_voters_and_a_learner() -> (Replay, Arc<dyn Driver>) {
    let node = |name: &'static str| {
        let port = u16::try_from(recorded("members")[name]["port"].as_u64().unwrap()).unwrap();
        let mut lines = RecordedResponses::new();
        for (line, file) in [(STATUS, "status"), (LIST, "list"), (VARIABLES, "variables")] {
            lines.insert(line.to_owned(), format!("etcd-3.4.23/{file}-{name}").leak());
        }
        (name, port, lines)
    };
    let replay = Replay::start(["n1", "n2", "n3", "n4"].map(node).to_vec()).await;
    let driver = connect(open(vec![replay.address("n1"), replay.address("n2")])).unwrap();
    (replay, driver)
}

async fn poll(driver: &Arc<dyn Driver>) -> Observation {
    let start = Instant::now();
    let observation = driver.observe(DEADLINE).await;
    // Much longer than the deadline, for busy machines.
    assert!(start.elapsed().as_secs() < 30, "{:?}", start.elapsed());
    observation
}

#[tokio::test]
async fn etcd_invalid_response_affects_one_member() {
    let (replay, driver) = three_voters_and_a_learner().await;
    let good = recorded("status-n3")["response"]["body"].clone();
    let changed = |key: &str, value: Value| {
        let mut body = good.clone();
        body[key] = value;
        body.to_string()
    };
    let whole = good.to_string();
    let bad = [
        String::new(),
        "null".to_owned(),
        "[]".to_owned(),
        "{}".to_owned(),
        "<html>".to_owned(),
        whole[..whole.len() / 2].to_owned(),
        changed("header", json!({ "member_id": "0", "cluster_id": "1" })),
        changed("header", json!([])),
        changed("raftIndex", json!("-1")),
        changed("raftIndex", json!("18446744073709551616")),
        changed("raftTerm", json!("1e400")),
        changed("leader", json!({ "id": 7 })),
        changed("isLearner", json!("perhaps")),
        changed("version", json!("3.4\u{202e}32")),
        changed("version", json!("v".repeat(100_000))),
        changed("errors", json!([7])),
        " ".repeat(3 * 1024 * 1024),
    ];
    for body in bad {
        replay.set_body("n3", STATUS, &body);
        let observation = poll(&driver).await;
        let excerpt = &body[..body.len().min(80)];
        assert!(
            matches!(
                report(&observation, &id("n3")).answer,
                Answer::InvalidResponse(_)
            ),
            "{excerpt}: {observation:#?}"
        );
        assert_eq!(claims(&observation), [id("n1")], "{excerpt}");
        assert_eq!(
            observation.membership.as_ref().unwrap().members.len(),
            4,
            "{excerpt}"
        );
        assert_eq!(
            view_of(&observation).leader.status,
            LeaderStatus::Agreed,
            "{excerpt}"
        );
    }
}

#[tokio::test]
async fn rejects_invalid_member_list_of_leader() {
    let (replay, driver) = three_voters_and_a_learner().await;
    poll(&driver).await;
    let mut doubled = recorded("list-n1")["response"]["body"].clone();
    doubled["members"][0]["ID"] = json!("x");
    for body in [
        "{}",
        r#"{"members":[]}"#,
        r#"{"members":7}"#,
        &doubled.to_string(),
    ] {
        replay.set_body("n1", LIST, body);
        let observation = poll(&driver).await;
        assert!(
            matches!(
                report(&observation, &id("n1")).answer,
                Answer::InvalidResponse(_)
            ),
            "{body}"
        );
        assert_eq!(
            observation.membership.as_ref().unwrap().members.len(),
            4,
            "{body}"
        );
    }
}

#[tokio::test]
async fn accepts_absurd_numbers() {
    let (replay, driver) = three_voters_and_a_learner().await;
    let mut far = recorded("status-n3")["response"]["body"].clone();
    far["raftIndex"] = json!(u64::MAX.to_string());
    far["raftAppliedIndex"] = json!(u64::MAX.to_string());
    replay.set_body("n3", STATUS, &far.to_string());
    let mut lagging = recorded("status-n4")["response"]["body"].clone();
    lagging["raftAppliedIndex"] = json!("0");
    replay.set_body("n4", STATUS, &lagging.to_string());
    for variables in [
        "{}",
        r#"{"raft.status":{"id":"zz","progress":{"":{"match":-1}}}}"#,
        "[",
        "0",
    ] {
        replay.set_body("n1", VARIABLES, variables);
        let observation = poll(&driver).await;
        let shown = view_of(&observation);
        assert_eq!(shown.leader.status, LeaderStatus::Agreed);
        let learner = shown.member(&id("n4").as_str().into()).unwrap();
        assert!(learner.lag.is_some_and(|lag| lag > 10));
        assert_eq!(observation.progress.len(), 0, "{variables}");
    }
}

#[tokio::test]
async fn disputed_leader_blocks_changes() {
    let (replay, driver) = three_voters_and_a_learner().await;
    let mut lie = recorded("status-n3")["response"]["body"].clone();
    lie["leader"] = lie["header"]["member_id"].clone();
    for term in ["2", "3", "18446744073709551615"] {
        lie["raftTerm"] = json!(term);
        replay.set_body("n3", STATUS, &lie.to_string());
        let observation = poll(&driver).await;
        let shown = view_of(&observation);
        let honest = shown.leader.status == LeaderStatus::Agreed
            && shown.leader.member.as_ref().map(|id| id.as_str()) == Some(&id("n1"));
        assert!(
            honest || shown.leader.status == LeaderStatus::Disputed,
            "{term}: {:?}",
            shown.leader
        );
        assert!(!shown.is_led_by(&id("n3").as_str().into()), "{term}");
        if !honest {
            let refused = refusals(&observation, &transfer(&id("n2")));
            assert!(
                refused.contains(&ReasonCode::NoAgreedLeader),
                "{term}: {refused:?}"
            );
        }
        assert_eq!(observation.membership.as_ref().unwrap().members.len(), 4);
    }
}

#[tokio::test]
async fn rejects_member_with_another_id() {
    let (replay, driver) = three_voters_and_a_learner().await;
    poll(&driver).await;
    let other = recorded("status-n2")["response"]["body"].to_string();
    replay.set_body("n3", STATUS, &other);
    let observation = poll(&driver).await;
    let Answer::InvalidResponse(why) = &report(&observation, &id("n3")).answer else {
        panic!("{observation:#?}")
    };
    assert!(why.contains("another member"), "{why}");
    assert!(report(&observation, &id("n2")).answered());
    assert_eq!(view_of(&observation).quorum.answering, 2);
}
