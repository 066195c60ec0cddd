//! Stops that the last poll would allow, although writes would end.

use quorate_model::Kind;
use quorate_test_base::wait;
use serde_json::{Value, json};

use super::servers::{
    Real, followers, healthy, issue, read, request_stop, serve_openbao, start_openbao,
};

#[tokio::test(flavor = "multi_thread")]
async fn standby_that_keeps_restarting_holds_back_other_stops() {
    let mut cluster = start_openbao(3).await;
    let mut program = serve_openbao(&cluster, &cluster.operator, "").await;
    let members = followers(&healthy(&program).await);
    let is_complete = |view: &Value| view["quorum"]["tolerates"] == 1;
    for _ in 0..3 {
        cluster.node_mut(&members[0]).kill();
        program
            .wait_for_view("real", "it is down", |view| !is_complete(view))
            .await;
        tokio::time::sleep(std::time::Duration::from_secs(8)).await;
        cluster.node_mut(&members[0]).start();
        program
            .wait_for_view("real", "it is back", is_complete)
            .await;
    }
    let flaps = |view: &Value| is_complete(view) && issue(view, "member-flapping").is_some();
    let view = program.wait_for_view("real", "the issue", flaps).await;
    assert_ne!(view["verdict"], "ok");
    program.stop().await;
    program.restart().await;
    program
        .wait_for_view("real", "it is remembered", flaps)
        .await;
    let refusal = request_stop(&program, &members[1], json!({}))
        .await
        .unwrap_err();
    assert!(refusal.contains("keeps restarting"), "{refusal}");

    // The probe is repaired, so the restarts end.
    healthy(&program).await;
    request_stop(&program, &members[1], json!({}))
        .await
        .unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn maintenance_of_the_leader_requests_a_transfer_that_needs_approval() {
    let cluster = start_openbao(3).await;
    let policy = "[[approvals]]\nactions = [\"transfer\"]";
    let mut program = serve_openbao(&cluster, &cluster.operator, policy).await;
    let leader = cluster.leader().await.unwrap();
    let (_, checked) = program.check().await;
    assert!(checked.contains("waits for an approver"), "{checked}");
    program.token = program.create_token("patches", "maintainer").await;
    let refusal = request_stop(&program, &leader, json!({}))
        .await
        .unwrap_err();
    assert!(refusal.contains("waits for approval"), "{refusal}");
    let queued = request_stop(&program, &leader, json!({ "wait": true })).await;
    let path = format!("/maintenance/{}", queued.unwrap()["id"].as_str().unwrap());
    let names_change = |stop: &Value| {
        stop["waiting_for"]
            .to_string()
            .contains("waits for approval")
    };
    let waiting = wait::for_value("it waits", 30, || read(&program, &path), names_change).await;
    let changes = read(&program, "/changes").await;
    let [change] = changes["items"].as_array().unwrap().as_slice() else {
        panic!("one transfer for both requests: {changes}")
    };
    let id = change["id"].as_str().unwrap();
    assert!(waiting["waiting_for"].as_str().unwrap().contains(id));

    program.token = program.create_token("second", "approver").await;
    let (code, output) = program.ctl(&["approve", id, "--yes"]).await;
    assert_eq!(code, 0, "{output}");
    let is_granted = |stop: &Value| stop["state"] == "active";
    wait::for_value("the grant", 90, || read(&program, &path), is_granted).await;
    assert_ne!(cluster.leader().await.unwrap(), leader);
}

#[tokio::test(flavor = "multi_thread")]
async fn read_only_server_says_that_the_leader_of_openbao_may_not_stop() {
    let cluster = start_openbao(3).await;
    let program = serve_openbao(&cluster, &cluster.operator, "read_only = true").await;
    let leader = cluster.leader().await.unwrap();
    let preview = request_stop(&program, &leader, json!({ "dry_run": true })).await;
    let preview = format!("{preview:?}");
    assert!(preview.contains("transfer leadership first"), "{preview}");
}

#[tokio::test(flavor = "multi_thread")]
async fn read_only_server_answers_without_a_write() {
    let answer = async |real: &Real| {
        let program = real.serve("read_only = true").await;
        let members = followers(&healthy(&program).await);
        let answer = request_stop(&program, &members[0], json!({ "dry_run": true })).await;
        let answer = answer.unwrap();
        let command = answer["command"].as_str().unwrap();
        let arguments: Vec<&str> = command.split(' ').skip(2).collect();
        let (code, printed) = program.ctl(&arguments).await;
        assert_eq!(code, 0, "{command}: {printed}");
        assert!(printed.contains("It is safe to stop"), "{printed}");
        assert!(printed.contains("cannot reserve"), "{printed}");
    };
    let real = Real::start(Kind::Etcd, 3).await;
    let Real::Etcd(cluster) = &real else { panic!() };
    let leader = cluster.settled_leader().await;
    let index = async || cluster.status(&leader).await.unwrap()["raftIndex"].clone();
    let before = index().await;
    answer(&real).await;
    assert!(before.is_string());
    assert_eq!(index().await, before);

    let real = Real::start(Kind::Openbao, 3).await;
    let Real::Openbao(cluster) = &real else {
        panic!()
    };
    let leader = cluster.leader().await.unwrap();
    let index = async || cluster.get(&leader, "sys/leader").await.1["raft_committed_index"].clone();
    let before = index().await;
    answer(&real).await;
    assert!(before.is_u64());
    assert_eq!(index().await, before);
}
