//! Event streams: a snapshot, then patches that produce the same document, while access lasts.

use std::sync::Arc;

use quorate_control::{ClusterSetup, PollIntervals};
use quorate_driver_api::Driver;
use quorate_model::{AccessRole, ClusterSelector, Grant, Registration, Verdict};
use quorate_simulated::SimulatedCluster;
use quorate_test_base::wait;
use quorate_test_console::console::{Events, Running, cookie, json};
use serde_json::Value;

#[tokio::test(flavor = "multi_thread")]
async fn dead_member_is_streamed_as_a_patch() {
    let console = Running::start().await;
    let token = console.token(AccessRole::Viewer).await;
    let request = console
        .get("/api/v1/clusters/sim/events")
        .bearer_auth(&token);
    let mut events = Events::of(request.send().await.unwrap());
    let first = events.next().await.unwrap();
    assert_eq!(first.name, "snapshot");
    let mut view = first.data;
    let mut id = first.id;
    assert_eq!(view["leader"]["member"], "n1");
    console.cluster.kill("n1");
    while view["leader"]["member"] != "n2" && view["leader"]["member"] != "n3" {
        let event = events.next().await.unwrap();
        assert_eq!(event.name, "delta");
        assert!(event.id > id);
        id = event.id;
        json_patch::merge(&mut view, &event.data);
    }
    assert_eq!(view["leader"]["status"], "agreed");
    assert_eq!(view["name"], "sim");
}

#[tokio::test(flavor = "multi_thread")]
async fn reconnected_stream_starts_with_newer_snapshot() {
    let console = Running::start().await;
    let token = console.token(AccessRole::Viewer).await;
    let ask = || {
        console
            .get("/api/v1/clusters/sim/events")
            .bearer_auth(&token)
    };
    let again = ask().header("last-event-id", "41").send().await.unwrap();
    let event = Events::of(again).next().await.unwrap();
    assert_eq!((event.name.as_str(), event.id), ("snapshot", 42));
    let nonsense = ask()
        .header("last-event-id", "nonsense")
        .send()
        .await
        .unwrap();
    assert_eq!(Events::of(nonsense).next().await.unwrap().name, "snapshot");
}

#[tokio::test(flavor = "multi_thread")]
async fn revoking_token_ends_its_stream() {
    let console = Running::start().await;
    let token = console.token(AccessRole::Viewer).await;
    let request = console
        .get("/api/v1/clusters/sim/events")
        .bearer_auth(&token);
    let mut events = Events::of(request.send().await.unwrap());
    assert_eq!(events.next().await.unwrap().name, "snapshot");
    let actor = console.control.access.command_line_operator();
    console
        .control
        .accounts
        .revoke_token(&actor, "viewer-token")
        .await
        .unwrap();
    let mut last = String::new();
    while let Some(event) = events.next().await {
        last = event.name;
    }
    assert_eq!(last, "signed-out");
}

#[tokio::test(flavor = "multi_thread")]
async fn page_stream_contains_only_shown_data() {
    let console = Running::start().await;
    let cookie = console.session(AccessRole::Viewer).await;
    let first = async |query: &str| {
        let request = console
            .get(&format!("/events?{query}"))
            .header("cookie", &cookie);
        Events::of(request.send().await.unwrap())
            .next()
            .await
            .unwrap()
            .data
    };
    let fleet = first("page=fleet").await;
    assert_eq!(fleet["fleet"][0]["name"], "sim");
    assert_eq!(fleet["cluster"], Value::Null);
    let cluster = first("page=cluster&name=sim").await;
    assert_eq!(cluster["cluster"]["members"].as_array().unwrap().len(), 4);
}

/// Reads events until there have been `polls` more polls; returns those with content.
async fn events_during(console: &Running, events: &mut Events, polls: u64) -> Vec<Value> {
    let until = console.cluster.poll_count() + polls;
    let mut content = Vec::new();
    while console.cluster.poll_count() < until {
        let event = events.next().await.unwrap();
        // The server's time, as a sign of life.
        if event.data.get("now").is_none() {
            content.push(event.data);
        }
    }
    content
}

#[tokio::test(flavor = "multi_thread")]
async fn polls_without_visible_change_are_not_streamed() {
    let console = Running::start().await;
    let cookie = console.session(AccessRole::Viewer).await;
    let open = async |query: &str| {
        let request = console.get(&format!("/events?{query}"));
        Events::of(request.header("cookie", &cookie).send().await.unwrap())
    };
    let mut events = open("page=cluster&name=sim&page=fleet&page=rail").await;
    let mut versions = Vec::new();
    for _ in 0..3 {
        let first = events.next().await.unwrap();
        assert_eq!(first.name, "snapshot");
        versions.push(first.id);
    }
    // The first polls after a start may still change something.
    let mut quiet = false;
    for _ in 0..6 {
        quiet |= events_during(&console, &mut events, 6).await.is_empty();
    }
    assert!(quiet);
    // A client that reconnects does not receive again what it has.
    drop(events);
    let mut again = open(&format!("page=rail&known={}", versions[2])).await;
    assert_eq!(again.next().await.unwrap().name, "delta");
}

/// A console that also monitors these clusters.
async fn console_with(more: Vec<(String, Arc<dyn Driver>)>) -> Running {
    Running::with(move |settings| {
        let like = settings.clusters[0].registration.clone();
        for (name, driver) in more {
            settings.clusters.push(ClusterSetup {
                registration: Registration {
                    name: name.as_str().into(),
                    ..like.clone()
                },
                driver,
                seeds: Vec::new(),
                join_allowed: Vec::new(),
                polling: PollIntervals::default(),
            });
        }
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn fleet_page_receives_only_rows_that_change() {
    const CLUSTERS: usize = 50;
    let clusters: Vec<SimulatedCluster> = (0..CLUSTERS)
        .map(|_| SimulatedCluster::healthy(3, 0))
        .collect();
    let named = clusters.iter().enumerate();
    let named = named.map(|(number, cluster)| (format!("c{number:02}"), cluster.driver()));
    let console = console_with(named.collect()).await;
    let everyone = console.control.access.command_line_operator();
    wait::until("all clusters are healthy", wait::DEFAULT, async || {
        let fleet: Vec<_> = console.control.monitor.fleet(&everyone, None).collect();
        fleet.iter().all(|row| row.verdict == Verdict::Ok)
    })
    .await;
    let cookie = console.session(AccessRole::Viewer).await;
    let request = console.get("/events?page=fleet&rows=c07");
    let mut events = Events::of(request.header("cookie", &cookie).send().await.unwrap());
    let whole = events.next().await.unwrap().data;
    assert_eq!(whole["fleet"].as_array().unwrap().len(), CLUSTERS + 1);
    clusters[7].kill("n2");
    let mut bytes = 0;
    let mut verdict = Value::Null;
    while verdict != "at_risk" {
        let data = events.next().await.unwrap().data;
        bytes += data.to_string().len();
        assert!(!data["fleet"].is_array(), "{data}");
        verdict = data["fleet"]["7"]["verdict"].clone();
    }
    let whole = whole.to_string().len();
    assert!(bytes * 3 < whole, "{bytes} of {whole} bytes");
}

#[tokio::test(flavor = "multi_thread")]
async fn pages_above_the_limit_are_not_live() {
    let console = Running::start().await;
    let cookie = console.session(AccessRole::Viewer).await;
    let share = quorate_limits::STREAM_PAGES.share.unwrap().most;
    let pages = "&page=rail".repeat(usize::try_from(share).unwrap() + 1);
    let request = console.get(&format!("/events?{}", pages.trim_start_matches('&')));
    let mut events = Events::of(request.header("cookie", &cookie).send().await.unwrap());
    let first = events.next().await.unwrap();
    assert_eq!(first.name, "problem");
    assert_eq!(first.data["code"], "too-many-streams");
    assert_eq!(events.next().await.unwrap().name, "snapshot");
}

#[tokio::test(flavor = "multi_thread")]
async fn viewer_receives_only_clusters_of_their_role() {
    let hidden = SimulatedCluster::healthy(3, 0);
    let console = console_with(vec![("green".to_owned(), hidden.driver())]).await;
    let actor = console.control.access.command_line_operator();
    let grant = Grant {
        selector: ClusterSelector::new(&["sim"], &[]),
        ..Grant::everywhere(AccessRole::Viewer)
    };
    let accounts = &console.control.accounts;
    let made = accounts.create(&actor, "viewer-1", vec![grant]).await;
    let cookie = cookie(&console.enter(made.unwrap().1.reveal()).await);
    // Somebody who sees both clusters has the same pages open.
    let admin = console.session(AccessRole::Admin).await;
    let pages = "page=cluster&name=green&page=fleet&page=issues&page=rail&page=changes";
    let open = async |cookie: &str| {
        let request = console.get(&format!("/events?{pages}"));
        Events::of(request.header("cookie", cookie).send().await.unwrap())
    };
    let _all = open(&admin).await;
    let mut events = open(&cookie).await;
    let problem = events.next().await.unwrap();
    assert_eq!(
        (problem.name.as_str(), &problem.data["status"]),
        ("problem", &404.into())
    );
    hidden.kill("n3");
    wait::until(
        "the other cluster has an issue",
        wait::DEFAULT,
        async || {
            let fleet: Vec<_> = console.control.monitor.fleet(&actor, None).collect();
            let found = fleet.iter().find(|row| row.name.as_str() == "green");
            found.is_some_and(|row| row.verdict == Verdict::AtRisk)
        },
    )
    .await;
    // The next change that the viewer may see comes after it.
    console.cluster.kill("n2");
    loop {
        let data = events.next().await.unwrap().data.to_string();
        assert!(!data.contains("green") && !data.contains("n3 "), "{data}");
        if data.contains("n2 ") {
            break;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rejects_stream_of_unknown_resource() {
    let console = Running::start().await;
    let cookie = console.session(AccessRole::Viewer).await;
    for (query, status) in [
        ("page=cluster&name=nowhere", 404),
        ("page=change&id=nothing", 404),
        ("page=everything", 400),
        ("", 400),
    ] {
        let request = console
            .get(&format!("/events?{query}"))
            .header("cookie", &cookie);
        assert_eq!(request.send().await.unwrap().status(), status, "{query}");
    }
    assert_eq!(
        console
            .get("/events?page=fleet")
            .send()
            .await
            .unwrap()
            .status(),
        401
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn one_viewer_cannot_take_all_streams() {
    let console = Running::start().await;
    let share = quorate_limits::STREAMS.share.unwrap().most;
    let token = console.token(AccessRole::Viewer).await;
    let cookie = console.session(AccessRole::Viewer).await;
    let ask = || {
        console
            .get("/api/v1/clusters/sim/events")
            .bearer_auth(&token)
    };
    let mut open = Vec::new();
    for _ in 0..share {
        open.push(Events::of(ask().send().await.unwrap()));
    }
    let refused = ask().send().await.unwrap();
    assert_eq!(refused.status(), 503);
    assert_eq!(json(refused).await["code"], "too-many-streams");
    // Other users are not blocked, and closing a page frees its slot.
    let page = console.get("/events?page=fleet").header("cookie", &cookie);
    Events::of(page.send().await.unwrap());
    open.pop();
    wait::until("a stream is free", wait::DEFAULT, async || {
        ask().send().await.unwrap().status() == 200
    })
    .await;
}
