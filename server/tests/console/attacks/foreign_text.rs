//! Storages, receivers and members respond with secrets and markup, and Quorate does not pass them on.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use axum::{Router, http::StatusCode};
use quorate::{configuration::Configuration, console::notifications::receivers};
use quorate_model::{AccessRole, ClusterSelector, Grant};
use quorate_test_base::wait;
use quorate_test_console::console::{CLUSTER, Running, client};
use reqwest::RequestBuilder;
use serde_json::{Value, json};

use crate::program::Site;

const MARKER: &str = "FwoGZXIvYXdzSessionMarker";
const RECEIVER: &str = "team-blue-pager";

/// The bodies of all requests.
type Received = Arc<Mutex<Vec<String>>>;

/// Starts a server that responds to everything with `status`, an error code and the marker.
async fn server(status: StatusCode) -> (String, Received) {
    let received = Received::default();
    let bodies = Arc::clone(&received);
    let router = Router::new().fallback(move |body: String| {
        bodies.lock().unwrap().push(body);
        let text = format!("<Error><Code>ExpiredToken</Code><Token-0>{MARKER}</Token-0></Error>");
        std::future::ready((status, text))
    });
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async move { axum::serve(listener, router).await });
    (url, received)
}

async fn text(request: RequestBuilder) -> String {
    let response = request.send().await.unwrap();
    assert_eq!(response.status(), 200, "{}", response.url());
    response.text().await.unwrap()
}

async fn notifying(format: &str, url: &str) -> Running {
    let table = format!(
        "[[notify]]\nname = {RECEIVER:?}\nto = {format:?}\nurl = {url:?}\nseverity = \"info\""
    );
    let notify = receivers(&Configuration::parse(&table, []).unwrap().notify).unwrap();
    Running::with(|settings| {
        settings.notify = notify;
        settings.clusters[0].polling.idle = Duration::from_secs(1);
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn storage_response_is_reduced_to_status_and_code() {
    let (url, _) = server(StatusCode::BAD_REQUEST).await;
    let site = Site::new(&format!(
        "[[storage]]\nname = \"s3\"\nurl = \"s3://backups\"\nendpoint = {url:?}\n\
         [[snapshots.schedules]]\nname = \"yearly\"\nclusters = [\"*\"]\ncron = \"0 0 1 1 *\"\n\
         storage = [\"s3\"]\nallow_unencrypted = true\n"
    ));
    let token = site.account("admin-1", AccessRole::Admin).await;
    let keys = "export AWS_ACCESS_KEY_ID=id AWS_SECRET_ACCESS_KEY=key";
    let program = site.start(keys).await;
    let api = |path: &str| format!("{}/api/v1/{path}", program.address);
    let read = async |path: &str| text(client().get(api(path)).bearer_auth(&token)).await;
    wait::until("the cluster has a leader", wait::DEFAULT, async || {
        read("clusters/sim").await.contains("\"verdict\":\"ok\"")
    })
    .await;
    let run = client().post(api("schedules/yearly/run"));
    let run = run.bearer_auth(&token).json(&json!({ "reason": "a test" }));
    assert!(run.send().await.unwrap().status().is_success());
    let mut shown = String::new();
    wait::until("the failure is reported", wait::DEFAULT, async || {
        shown = read("issues").await;
        shown.contains("status 400, ExpiredToken: check the credentials")
    })
    .await;
    for path in ["snapshots", "schedules", "changes", "audit"] {
        shown += &read(path).await;
    }
    assert!(!shown.contains(MARKER));
    assert!(!site.log().contains(MARKER));
}

#[tokio::test(flavor = "multi_thread")]
async fn receiver_response_is_reduced_to_status_and_code() {
    let (url, _) = server(StatusCode::FORBIDDEN).await;
    let console = notifying("webhook", &url).await;
    // Viewers do not get the reason at all.
    let token = console.token(AccessRole::Admin).await;
    console.cluster.kill("n2");
    let mut shown = String::new();
    wait::until("the failure is reported", wait::DEFAULT, async || {
        shown = text(console.get("/api/v1/issues").bearer_auth(&token)).await;
        shown.contains("status 403, ExpiredToken")
    })
    .await;
    assert!(!shown.contains(MARKER));
    console.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn metrics_name_receivers_only_to_viewers_of_everything() {
    let (url, _) = server(StatusCode::OK).await;
    let console = notifying("webhook", &url).await;
    let token = console.token(AccessRole::Viewer).await;
    console.cluster.kill("n2");
    wait::until("the notification is counted", wait::DEFAULT, async || {
        let metrics = text(console.get("/metrics").bearer_auth(&token)).await;
        metrics.contains(RECEIVER)
    })
    .await;
    let grants = vec![Grant {
        role: AccessRole::Viewer,
        selector: ClusterSelector::new(&[CLUSTER], &[]),
    }];
    let actor = console.control.access.command_line_operator();
    let life = Duration::from_secs(3_600);
    let accounts = &console.control.accounts;
    let created = accounts.create_token(&actor, "one-cluster", grants, life);
    let narrow = created.await.unwrap().1.reveal().to_owned();
    for request in [
        console.get("/metrics"),
        console.get("/metrics").bearer_auth(narrow),
    ] {
        let metrics = text(request).await;
        assert!(metrics.contains("quorate_requests_total"), "{metrics}");
        assert!(!metrics.contains(RECEIVER), "{metrics}");
    }
    console.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn member_cannot_put_links_or_mentions_into_chat() {
    let (url, received) = server(StatusCode::OK).await;
    let console = notifying("slack", &url).await;
    let markup = "` [lure](https://lure.example) <https://lure.example|lure> @channel *lure*";
    console.cluster.fault("n2", markup);
    let mut message = None;
    wait::until("the chat is notified", wait::DEFAULT, async || {
        let received = received.lock().unwrap();
        message = received.iter().find(|body| body.contains("lure")).cloned();
        message.is_some()
    })
    .await;
    let message: Value = serde_json::from_str(&message.unwrap()).unwrap();
    let message = message["text"].as_str().unwrap();
    let outside_code: String = message.split('`').step_by(2).collect();
    assert!(!outside_code.contains("lure"), "{message}");
    for active in ["lure.example", "@channel"] {
        assert!(!message.contains(active), "{message}");
    }
    console.stop().await;
}
