//! Pods keep their names, and their IP addresses go to others.

use quorate_driver_api::{Applied, Depth, PollContext, Writes};
use quorate_drivers::connect;
use quorate_model::{Action, Answer, Kind};
use quorate_test_support::{
    contract::{
        checks::{DEADLINE, apply, report},
        replay::{Replay, connection, recording},
    },
    dns::Dns,
};
use serde_json::json;

use super::{driver, four_nodes, leader_lines};

const HEALTH: &str = "GET /v1/sys/health";
const LEADER: &str = "GET /v1/sys/leader";

#[tokio::test]
async fn stranger_at_a_members_address_gets_no_token() {
    let mut other_cluster = recording("health-leader")["response"].clone();
    other_cluster["body"]["cluster_id"] = json!("another-cluster");
    let other_program = json!({ "status": 404, "body_text": "not found" });
    let sealed = recording("health-sealed")["response"].clone();
    for health in [other_program, other_cluster, sealed] {
        for id in ["n1", "n2"] {
            let replay = four_nodes().await;
            let driver = driver(&replay, "n3");
            driver.observe(DEADLINE).await;
            driver.observe(DEADLINE).await;
            replay.set_response(id, HEALTH, health.clone());
            let skipped = replay.requests().len();

            driver.traffic(DEADLINE).await;
            driver.instance(&id.into(), DEADLINE).await;
            driver.probe(&replay.address(id), DEADLINE).await;
            driver
                .confirm_replication(&[id.into()], Writes::Allowed, DEADLINE / 4)
                .await;
            for depth in [Depth::Evidence, Depth::Complete] {
                driver.poll(depth, &PollContext::default(), DEADLINE).await;
            }
            let dir = tempfile::tempdir().unwrap();
            apply(&driver, Action::Snapshot, dir.path()).await;

            for request in replay.requests().into_iter().skip(skipped) {
                assert!(
                    request.node != id || request.token.is_none(),
                    "{request:?} after {health}"
                );
            }
        }
    }
}

#[tokio::test]
async fn pod_is_called_only_by_its_name() {
    let dns = Dns::start().await;
    dns.host("bao.prod.svc.");
    dns.host("bao-0.bao-internal.prod.svc.");
    for has_pattern in [false, true] {
        let replay = Replay::start(vec![("n1", 9200, leader_lines())]).await;
        let at = |host: &str| replay.address("n1").replace("127.0.0.1", host);
        let raft = "bao-0.bao-internal:8201";
        let mut leader = replay.response("n1", LEADER);
        leader["body"]["leader_address"] = json!(at("192.0.2.7"));
        leader["body"]["leader_cluster_address"] = json!(format!("https://{raft}"));
        replay.set_response("n1", LEADER, leader);
        let node = json!({ "api_address": at("192.0.2.7"), "cluster_address": raft });
        let server = json!({ "node_id": "n1", "address": raft, "leader": true, "voter": true });
        for (path, data) in [
            ("ha-status", json!({ "nodes": [node] })),
            (
                "storage/raft/configuration",
                json!({ "config": { "servers": [server] } }),
            ),
        ] {
            let body = json!({ "data": data }).to_string();
            replay.set_body("n1", &format!("GET /v1/sys/{path}"), &body);
        }
        let mut settings = connection(Kind::Openbao, vec![at("bao.prod.svc")]);
        settings.lookups.resolver = Some(dns.address);
        settings.api_address_pattern = has_pattern.then(|| at("{host}.prod.svc"));
        let driver = connect(settings).unwrap();
        driver.observe(DEADLINE).await;

        // Each polled address has a note about plain HTTP.
        let observation = format!("{:#?}", driver.observe(DEADLINE).await);
        assert!(!observation.contains("192.0.2.7"), "{observation}");
        let name = at("bao-0.bao-internal.prod.svc");
        let dir = tempfile::tempdir().unwrap();
        let outcome = apply(&driver, Action::Transfer { member: None }, dir.path()).await;
        let Applied::Accepted(receipt) = &outcome else {
            panic!("{outcome:?}")
        };
        assert_eq!(
            receipt.exchange.sent["url"],
            format!("{name}/v1/sys/step-down")
        );

        replay.change("n1", HEALTH, "health-sealed");
        let observation = driver.observe(DEADLINE).await;
        assert_eq!(report(&observation, "n1").answer, Answer::Sealed);
        assert_eq!(report(&observation, "n1").asked, Some(name));
    }
}
