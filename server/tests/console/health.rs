//! Liveness, readiness, metrics and shutdown.

use std::time::{Duration, Instant};

use quorate_model::AccessRole;
use quorate_test_base::wait;
use quorate_test_console::console::{CLUSTER, Events, Running};

#[tokio::test(flavor = "multi_thread")]
async fn unauthenticated_health_hides_cluster_details() {
    let console = Running::start().await;
    for path in ["/healthz", "/readyz", "/metrics"] {
        let response = console.get(path).send().await.unwrap();
        assert_eq!(response.status(), 200, "{path}");
        let text = response.text().await.unwrap();
        assert!(
            !text.contains("sim") && !text.contains("n1"),
            "{path}: {text}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn metrics_count_requests_by_status() {
    let console = Running::start().await;
    console.get("/healthz").send().await.unwrap();
    let text = console
        .get("/metrics")
        .send()
        .await
        .unwrap()
        .text()
        .await
        .unwrap();
    assert!(
        text.contains("quorate_requests_total{status=\"200\"}"),
        "{text}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn e3_metrics_with_token_include_visible_clusters() {
    let console = Running::start().await;
    let token = console.token(AccessRole::Viewer).await;
    let metrics = async || {
        let request = console.get("/metrics").bearer_auth(&token).send();
        request.await.unwrap().text().await.unwrap()
    };
    let mut text = String::new();
    wait::until("the first poll is counted", wait::DEFAULT, async || {
        text = metrics().await;
        text.contains("quorate_cluster_verdict{")
    })
    .await;
    for name in ["verdict", "issues", "voters_participating"] {
        let sample = format!("quorate_cluster_{name}{{cluster=\"{CLUSTER}\"}}");
        assert!(text.contains(&sample), "{text}");
    }
    let response = console.get("/metrics").bearer_auth("qt_wrong").send().await;
    assert_eq!(response.unwrap().status(), 401);
}

/// A description without a sample would look like a broken metric.
#[tokio::test(flavor = "multi_thread")]
async fn e3_every_described_metric_has_a_sample() {
    let console = Running::start().await;
    let text = console.get("/metrics").send().await.unwrap().text().await;
    let text = text.unwrap();
    let described = text.lines().filter_map(|line| line.strip_prefix("# TYPE "));
    for name in described.filter_map(|line| line.split(' ').next()) {
        let is_sample = |line: &str| line.starts_with(name);
        assert!(text.lines().any(is_sample), "{name}: {text}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn shutdown_closes_streams_and_exits() {
    let console = Running::start().await;
    let cookie = console.session(AccessRole::Viewer).await;
    let request = console.get("/events?page=fleet").header("cookie", &cookie);
    let mut events = Events::of(request.send().await.unwrap());
    assert_eq!(events.next().await.unwrap().name, "snapshot");
    let began = Instant::now();
    let address = console.address.clone();
    console.stop().await;
    while events.next().await.is_some() {}
    assert!(began.elapsed() < Duration::from_secs(10));
    assert!(reqwest::get(format!("{address}/healthz")).await.is_err());
}

/// Each probe writes to the disk.
#[tokio::test(flavor = "multi_thread")]
async fn readiness_probe_runs_once_a_second() {
    let console = Running::start().await;
    let wal = console.data.path().join("data/quorate.db-wal");
    let changed = || std::fs::metadata(&wal).unwrap().modified().unwrap();
    let began = Instant::now();
    let mut times = std::collections::BTreeSet::new();
    for _ in 0..200 {
        assert_eq!(console.get("/readyz").send().await.unwrap().status(), 200);
        times.insert(changed());
    }
    // Quorate also writes on its own, but rarely.
    let most = 3 + 2 * usize::try_from(began.elapsed().as_secs()).unwrap();
    assert!(
        times.len() <= most,
        "{} writes in {:?}",
        times.len(),
        began.elapsed()
    );
}
