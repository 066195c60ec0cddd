//! Joint configurations, which only openraft has, on the demo cluster.

use std::{path::PathBuf, process::Command, time::Duration};

use quorate_demo::supervisor::{Demo, NodeLine, Options};
use quorate_model::Kind;
use quorate_test_base::wait;
use quorate_test_console::console::{
    self,
    watching::{Console, act, driver},
};
use serde_json::{Value, json};

use super::{next_steps, wait_until_resolved};

fn line(demo: &Demo, id: &str) -> NodeLine {
    demo.lines().into_iter().find(|line| line.id == id).unwrap()
}

/// The leader dies after its followers received the joint configuration and before anyone could end it.
#[tokio::test(flavor = "multi_thread")]
async fn next_leader_ends_joint_configuration() {
    let dir = tempfile::tempdir().unwrap();
    let options = Options {
        data: dir.path().join("nodes"),
        voters: 3,
        learners: 1,
        spares: 0,
        restart_after: Duration::ZERO,
        node_program: PathBuf::from(env!("CARGO_BIN_EXE_quorate")),
    };
    let demo = Demo::start(options).await.unwrap();
    let driver = driver(Kind::Agent, demo.seeds(), demo.token());
    let console = Console::start(Kind::Agent, driver).await;
    let leader = console.view().await["leader"]["member"].clone();
    let leader = leader.as_str().unwrap().to_owned();
    let http = console::client();
    let post = async |id: &str, path: &str, body: Value| {
        let url = format!("{}/demo/{path}", line(&demo, id).url);
        let request = http.post(url).bearer_auth(demo.token()).json(&body);
        assert!(request.send().await.unwrap().status().is_success());
    };
    post(&leader, "load", json!({ "per_second": 0 })).await;
    for id in ["node-1", "node-2", "node-3"] {
        if id != leader {
            post(id, "fault", json!({ "slow_appends_ms": 500 })).await;
        }
    }
    console.accepted(&act("promote", "node-4")).await;
    let group = format!(
        "{}/quorate/agent/v1/groups/default",
        line(&demo, &leader).url
    );
    wait::for_some("the leader has a joint configuration", 30, async || {
        let request = http.get(&group).bearer_auth(demo.token());
        let view: Value = request.send().await.ok()?.json().await.ok()?;
        (view["membership"]["configs"].as_array()?.len() == 2).then_some(())
    })
    .await;
    let pid = line(&demo, &leader).pid.to_string();
    assert!(
        Command::new("kill")
            .args(["-KILL", &pid])
            .status()
            .unwrap()
            .success()
    );

    next_steps(
        &console,
        "joint-configuration",
        None,
        "Wait a few seconds. No other change",
    )
    .await;
    let view = wait_until_resolved(&console, "joint-configuration", None).await;
    assert_eq!(view["quorum"]["voters"], 4, "{view}");
    console.running.stop().await;
    demo.stop().await;
}
