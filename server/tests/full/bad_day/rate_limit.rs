//! A quota of OpenBao that Quorate's own polls use up.

use std::{cell::Cell, process::Command};

use quorate_model::Kind;
use quorate_test_base::wait;
use quorate_test_console::console::{
    Events,
    watching::{Console, driver},
};
use quorate_test_support::openbao::{Cluster, Shape};
use serde_json::{Value, json};

fn codes(view: &Value) -> Vec<&str> {
    let issues = view["issues"].as_array().unwrap().iter();
    issues
        .map(|issue| issue["code"].as_str().unwrap())
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn rate_limit_is_one_issue_with_a_remedy() {
    let shape = Shape {
        learners: 0,
        default_timing: true,
        ..Shape::default()
    };
    let cluster = Cluster::start(shape).await;
    let seeds = cluster.nodes.iter().map(|node| node.api.clone());
    let driver = driver(Kind::Openbao, seeds.collect(), &cluster.operator);
    let console = Console::start(Kind::Openbao, driver).await;
    // The page is open.
    let request = console.running.get("/api/v1/clusters/real/events");
    let mut events = Events::of(request.bearer_auth(&console.admin).send().await.unwrap());
    let page = tokio::spawn(async move { while events.next().await.is_some() {} });
    let is_healthy = |view: &Value| view["verdict"] == "ok" && codes(view).is_empty();
    console.wait_for_view("it is healthy", 60, is_healthy).await;

    let leader = cluster.leader().await.unwrap();
    let quota = json!({ "rate": 60, "interval": "60s" });
    let (status, text) = cluster
        .put(&leader, "sys/quotas/rate-limit/all", quota)
        .await;
    assert_eq!(status, 204, "{text}");
    let limited_views = Cell::new(0);
    let is_limited_for_long = |view: &Value| {
        assert_ne!(view["verdict"], "no_quorum", "{view}");
        if codes(view).contains(&"rate-limited") {
            assert_eq!(codes(view), ["rate-limited"], "{view}");
            limited_views.set(limited_views.get() + 1);
        }
        limited_views.get() == 200
    };
    let view = console
        .wait_for_view("the limit is reported", 120, is_limited_for_long)
        .await;

    // The test has Quorate's IP address, so it has to wait for the next quota.
    let command = view["issues"][0]["next_steps"][0]["command"]
        .as_str()
        .unwrap();
    wait::for_some("the printed command works", 120, async || {
        let output = Command::new("/bin/sh")
            .args(["-c", command])
            .env("PATH", cluster.nodes[0].program.parent().unwrap())
            .env("HOME", "/nonexistent")
            .env("BAO_TOKEN", &cluster.root)
            .output()
            .unwrap();
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(
            output.status.success() || error.contains("rate limit"),
            "{error}"
        );
        output.status.success().then_some(())
    })
    .await;
    console
        .wait_for_view("the issue ends", 150, is_healthy)
        .await;
    page.abort();
    console.running.stop().await;
}
