//! Seed discovery with a real Consul and real openraft nodes.

use quorate_driver_api::PollContext;
use quorate_drivers::Lookups;
use quorate_test_support::{
    consul::{
        Agent,
        calls::{self, CALLS, TokenKind, UNKNOWN, shape},
    },
    contract::discovery::{
        answering, codes, driver, failing, observe_until, port, recorded, with_token,
    },
    openraft::Cluster,
};
use serde_json::json;

#[tokio::test(flavor = "multi_thread")]
async fn real_consul_matches_recording() {
    let agent = Agent::start().await;
    agent.register("raft", "raft-1", "", 8200, "api").await;
    agent
        .register("raft", "raft-2", "10.0.0.2", 8201, "other")
        .await;
    let reader = agent.reader("raft").await;
    let token_without_access = agent.token_without_access().await;
    for call in &CALLS {
        let token = match call.token {
            TokenKind::Reader => &reader,
            TokenKind::Stranger => &token_without_access,
            TokenKind::Unknown => UNKNOWN,
        };
        let reported = calls::ask(&agent.address, call, token).await;
        let mut expected = shape(&recorded(call.name));
        // Consul reports only since 1.11 that it has hidden results.
        expected["filtered"] = json!(null);
        assert_eq!(shape(&reported), expected, "{}", call.name);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn follows_real_consul_and_survives_its_loss() {
    let mut consul = Agent::start().await;
    let mut cluster = Cluster::start(3, 0).await;
    let first = port(&cluster, 1);
    consul
        .register("raft", "raft-1", "127.0.0.1", first, "api")
        .await;
    consul.register("raft", "away", "", 1, "another").await;
    let reader = consul.reader("raft").await;
    let seed = format!("consul:http://{}/raft?tag=api&scheme=http", consul.address);
    let followed = driver(&[&seed], with_token(&reader));
    let all = ["node-1", "node-2", "node-3"];
    let observation = observe_until(&followed, "all answer", |observation| {
        answering(observation) == all
    })
    .await;
    assert_eq!(failing(&observation), None);
    let lines = followed.diagnose(&PollContext::default()).await;
    let address = format!("http://127.0.0.1:{first} ");
    assert!(lines[0].ok && lines[0].text.contains(&address), "{lines:?}");
    assert_check_names_token_problem(&consul).await;

    // One instance is added and another removed. The source follows, the configured seeds stay the
    // same.
    let second = port(&cluster, 2);
    consul
        .register("raft", "raft-2", "127.0.0.1", second, "api")
        .await;
    consul.deregister("raft-1").await;
    let lines = followed.diagnose(&PollContext::default()).await;
    let address = format!("returns http://127.0.0.1:{second} ");
    assert!(lines[0].ok && lines[0].text.contains(&address), "{lines:?}");
    cluster.stop(1).await;
    let rest = ["node-2", "node-3"];
    observe_until(&followed, "the others are read", |observation| {
        answering(observation) == rest
    })
    .await;

    // The last instance is removed. An empty response removes no known address.
    consul.deregister("raft-2").await;
    assert_eq!(
        followed.diagnose(&PollContext::default()).await[0].code,
        "consul-no-instance"
    );
    let observation = observe_until(&followed, "the others are read on", |observation| {
        answering(observation) == rest && failing(observation).is_some()
    })
    .await;
    assert_eq!(failing(&observation).unwrap().1, 1);

    // Consul stops and restarts with its data.
    consul
        .register("raft", "raft-2", "127.0.0.1", second, "api")
        .await;
    assert_eq!(
        followed.diagnose(&PollContext::default()).await[0].code,
        "source-answers"
    );
    consul.kill();
    assert_eq!(
        followed.diagnose(&PollContext::default()).await[0].code,
        "connection-refused"
    );
    let observation = observe_until(
        &followed,
        "the members are read without Consul",
        |observation| answering(observation) == rest && failing(observation).is_some(),
    )
    .await;
    assert_eq!(failing(&observation).unwrap().1, 1);
    consul.restart().await;
    observe_until(&followed, "Consul is followed again", |observation| {
        answering(observation) == rest && failing(observation).is_none()
    })
    .await;
}

async fn assert_check_names_token_problem(consul: &Agent) {
    let token_without_access = consul.token_without_access().await;
    let seed = format!("consul:http://{}/raft?scheme=http", consul.address);
    for (lookups, code) in [
        (with_token(UNKNOWN), "consul-denied"),
        // This version hides instances silently. The stand-in covers `consul-hides` of later ones.
        (with_token(&token_without_access), "consul-no-instance"),
        (Lookups::default(), "consul-no-instance"),
    ] {
        let lines = driver(&[&seed], lookups)
            .diagnose(&PollContext::default())
            .await;
        assert_eq!(codes(&lines), [code], "{lines:?}");
        let reported = json!(lines).to_string();
        assert!(
            !reported.contains(UNKNOWN) && !reported.contains(&token_without_access),
            "{reported}"
        );
    }
}
