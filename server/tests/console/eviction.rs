//! The answers of the Kubernetes admission webhook. The pods are named like the simulated members.

use quorate_model::AccessRole;
use quorate_simulated::Fault;
use quorate_test_base::wait;
use quorate_test_console::console::{Running, json};
use serde_json::{Value, json};

use crate::ctl::Ctl;

/// What the API server sends for an eviction.
pub fn review(pod: &str) -> Value {
    json!({
        "apiVersion": "admission.k8s.io/v1",
        "kind": "AdmissionReview",
        "request": {
            "uid": "a-request", "namespace": "raft", "name": pod, "dryRun": false,
            "operation": "CREATE", "subResource": "eviction", "oldObject": null,
            "object": { "apiVersion": "policy/v1", "kind": "Eviction", "deleteOptions": {} },
        },
    })
}

async fn in_namespace(namespace: &str) -> Running {
    Running::with(|settings| {
        settings.clusters[0].registration.hosts.namespace = Some(namespace.to_owned())
    })
    .await
}

/// The message of the denial; `None` if the eviction is allowed.
async fn denial(console: &Running, ctl: &Ctl, review: &Value, timeout: &str) -> Option<String> {
    let path = format!("/api/v1/kubernetes/eviction?timeout={timeout}");
    let call = console.call("POST", &path).bearer_auth(&ctl.token);
    let answer = json(call.json(review).send().await.unwrap()).await;
    assert_eq!(answer["apiVersion"], "admission.k8s.io/v1", "{answer}");
    assert_eq!(answer["kind"], "AdmissionReview");
    let response = &answer["response"];
    assert_eq!(response["uid"], "a-request");
    (response["allowed"] != true).then(|| {
        assert_eq!(response["status"]["code"], 429, "{answer}");
        response["status"]["message"].as_str().unwrap().to_owned()
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn eviction_waits_while_another_voter_is_away() {
    let console = in_namespace("raft").await;
    let ctl = Ctl::new(&console, AccessRole::Maintainer).await;
    let ask = async |review: &Value| denial(&console, &ctl, review, "10s").await;
    let dry_runs = |pod: &str| {
        let mut by_request = review(pod);
        let mut by_option = review(pod);
        by_request["request"]["dryRun"] = json!(true);
        by_option["request"]["object"]["deleteOptions"]["dryRun"] = json!(["All"]);
        [by_request, by_option]
    };
    assert_eq!(ask(&review("web-0")).await, None);
    for review in dry_runs("n2") {
        assert_eq!(ask(&review).await, None);
    }
    let viewer = Ctl::new(&console, AccessRole::Viewer).await;
    let refusal = denial(&console, &viewer, &review("n2"), "10s").await;
    assert!(refusal.unwrap().contains("maintainer"));
    assert!(ctl.open_maintenance().await.is_empty());

    for _ in 0..2 {
        assert_eq!(ask(&review("n2")).await, None);
        let open = ctl.open_maintenance().await;
        assert_eq!(open.len(), 1);
        assert_eq!(open[0]["state"], "ending");
        assert_eq!(open[0]["holder"], "raft/n2");
        assert_eq!(open[0]["expect"], "restart");
    }
    for review in dry_runs("n3").into_iter().chain([review("n3")]) {
        let message = ask(&review).await.unwrap();
        assert!(message.contains("n2 is in maintenance"), "{message}");
    }
}

/// The eviction of the leader n1 is granted only after its requests have timed out.
async fn with_kept_grant() -> (Running, Ctl) {
    let console = in_namespace("raft").await;
    let ctl = Ctl::new(&console, AccessRole::Maintainer).await;
    let leader = review("n1");
    console.cluster.next_change(Fault::Held);
    for _ in 0..2 {
        let message = denial(&console, &ctl, &leader, "1s").await;
        assert!(message.unwrap().contains("still checking"));
    }
    wait::until("the transfer", wait::DEFAULT, async || {
        !console.cluster.sent().is_empty()
    })
    .await;
    console.cluster.carry_out();
    wait::until("the grant", wait::DEFAULT, async || {
        let open = ctl.open_maintenance().await;
        open.iter()
            .any(|maintenance| maintenance["state"] == "ending")
    })
    .await;
    (console, ctl)
}

#[tokio::test(flavor = "multi_thread")]
async fn kept_grant_is_withheld_from_a_member_that_leads_again() {
    let (console, ctl) = with_kept_grant().await;
    console.cluster.elect("n1");
    wait::until("n1 leads", wait::DEFAULT, async || {
        ctl.json("show sim").await["leader"]["member"] == "n1"
    })
    .await;
    let message = denial(&console, &ctl, &review("n1"), "10s").await.unwrap();
    assert!(message.contains("has changed"), "{message}");
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_grant_is_delivered_to_a_retry() {
    let (console, ctl) = with_kept_grant().await;
    assert_eq!(denial(&console, &ctl, &review("n1"), "10s").await, None);
    assert_eq!(console.cluster.sent().len(), 1);
    let all = ctl.json("maintenance list --all").await;
    assert_eq!(all["items"].as_array().unwrap().len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn pod_of_a_tenant_reserves_no_member() {
    for (console, is_denied) in [
        (Running::start().await, true),
        (in_namespace("other").await, false),
    ] {
        let ctl = Ctl::new(&console, AccessRole::Maintainer).await;
        let message = denial(&console, &ctl, &review("n2"), "10s").await;
        assert_eq!(
            message
                .as_ref()
                .map(|text| text.contains("Set `namespace`")),
            is_denied.then_some(true),
            "{message:?}"
        );
        assert_eq!(denial(&console, &ctl, &review("web-0"), "10s").await, None);
        assert!(ctl.open_maintenance().await.is_empty());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn unchecked_eviction_has_a_warning() {
    let console = in_namespace("raft").await;
    let ctl = Ctl::new(&console, AccessRole::Maintainer).await;
    for (pod, has_warning) in [("web-0", true), ("n2", false)] {
        let call = console.call("POST", "/api/v1/kubernetes/eviction");
        let call = call.bearer_auth(&ctl.token).json(&review(pod));
        let answer = json(call.send().await.unwrap()).await;
        let response = &answer["response"];
        assert_eq!(response["allowed"], true, "{answer}");
        assert_eq!(response["warnings"][0].is_string(), has_warning, "{answer}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn maintenance_ends_if_the_pod_stays() {
    let console = in_namespace("raft").await;
    let ctl = Ctl::new(&console, AccessRole::Maintainer).await;
    assert_eq!(denial(&console, &ctl, &review("n2"), "10s").await, None);
    wait::until("it ends", wait::seconds(60).every_ms(500), async || {
        ctl.open_maintenance().await.is_empty()
    })
    .await;
    let all = ctl.json("maintenance list --all").await.to_string();
    assert!(all.contains("not seen to restart"), "{all}");
    assert_eq!(denial(&console, &ctl, &review("n3"), "10s").await, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn denial_names_the_dead_member() {
    let console = in_namespace("raft").await;
    let ctl = Ctl::new(&console, AccessRole::Maintainer).await;
    console.cluster.kill("n3");
    wait::until("n3 is missed", wait::DEFAULT, async || {
        ctl.json("show sim").await["quorum"]["tolerates"] == 0
    })
    .await;
    let message = denial(&console, &ctl, &review("n2"), "10s").await.unwrap();
    assert!(message.contains("n3"), "{message}");
}
