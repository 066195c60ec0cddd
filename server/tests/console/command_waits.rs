//! `quorate ctl` waits while the server is away, but not longer than its timeout.

use std::{
    net::Ipv4Addr,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use axum::{
    Json, Router,
    http::StatusCode,
    routing::{MethodRouter, get, post},
};
use quorate::configuration::Listen;
use quorate_api::{AcceptedChange, ChangeResponse, MaintenanceResponse, PlanResponse};
use quorate_model::{AccessRole, ChangeState, MaintenanceState, PlanState, Preview, Problem};
use quorate_test_base::{ports, wait};
use quorate_test_console::console::Running;
use serde::{Serialize, de::DeserializeOwned};
use serde_json::json;
use tokio::io::{AsyncBufRead, AsyncBufReadExt as _, AsyncReadExt as _, BufReader};

use crate::ctl::{Ctl, exits_with};

const PROMOTE: &str = "promote sim n4 --reason x --yes --wait";
const AWAY: &str = "waiting for the server";

/// Reads lines until one contains `part`, and returns them all.
async fn read_until(output: &mut (impl AsyncBufRead + Unpin), part: &str) -> String {
    let mut text = String::new();
    while !text.contains(part) {
        let length = output.read_line(&mut text).await.unwrap();
        assert!(length > 0, "no `{part}` in: {text}");
    }
    text
}

/// The response of a real server to a command, for a stand-in to repeat.
async fn recorded<T: DeserializeOwned>(line: &str) -> T {
    let console = Running::start().await;
    let ctl = Ctl::new(&console, AccessRole::Admin).await;
    serde_json::from_value(ctl.json(line).await).unwrap()
}

async fn succeeded_plan() -> PlanResponse {
    PlanResponse {
        id: "1".to_owned(),
        state: PlanState::Succeeded,
        ..recorded("restart sim --dry-run").await
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn change_and_watch_survive_a_restart() {
    let port = ports::reserve();
    let listen = || Listen::Tcp((Ipv4Addr::LOCALHOST, port).into());
    let console = Running::with(|settings| settings.listen = listen()).await;
    let ctl = Ctl::new(&console, AccessRole::Admin).await;
    let mut watch = ctl.spawn("watch sim");
    let mut watched = BufReader::new(watch.stdout.take().unwrap());
    read_until(&mut watched, "n1").await;
    console.cluster.apply_after(Duration::from_secs(3_600));
    let mut promote = ctl.spawn(PROMOTE);
    let mut printed = BufReader::new(promote.stdout.take().unwrap());
    let mut notes = BufReader::new(promote.stderr.take().unwrap());
    let mut output = read_until(&mut printed, "  Running").await;
    wait::until("the change is sent", wait::DEFAULT, async || {
        console.cluster.sent().len() == 1
    })
    .await;

    let parts = console.stopped().await;
    read_until(&mut notes, AWAY).await;
    let console = Running::on(parts, |settings| settings.listen = listen()).await;
    console.cluster.carry_out();
    let mut later_notes = String::new();
    notes.read_to_string(&mut later_notes).await.unwrap();
    printed.read_to_string(&mut output).await.unwrap();
    assert!(
        promote.wait().await.unwrap().success(),
        "{output}{later_notes}"
    );
    assert_eq!(later_notes, "quorate: the server is back\n");
    let changes = ctl.json("changes").await;
    let id = changes["items"][0]["id"].as_str().unwrap();
    assert_eq!(output.matches(id).count(), 1, "{output}");
    assert_eq!(console.cluster.sent().len(), 1);

    console.cluster.elect("n3");
    read_until(&mut watched, "  n3  ").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn timeout_ends_the_wait_for_a_running_change() {
    let console = Running::start().await;
    let ctl = Ctl::new(&console, AccessRole::Admin).await;
    console.cluster.apply_after(Duration::from_secs(3_600));
    let printed = ctl.expect(5, &format!("{PROMOTE} --timeout 1s")).await;
    assert!(printed.contains("it still runs"), "{printed}");
}

#[tokio::test(flavor = "multi_thread")]
async fn errors_of_a_proxy_are_one_outage_within_the_timeout() {
    let requests = Arc::new(AtomicUsize::new(0));
    let plan = succeeded_plan().await;
    let answer = move || {
        let status = match requests.fetch_add(1, Ordering::Relaxed) {
            1 => StatusCode::SERVICE_UNAVAILABLE,
            3 => StatusCode::OK,
            _ => StatusCode::BAD_GATEWAY,
        };
        std::future::ready((status, Json(plan.clone())))
    };
    let ctl = Ctl::of_stand_in(Router::new().fallback(answer)).await;

    let printed = ctl.expect(0, "plan show 1 --wait").await;
    assert_eq!(printed.matches(AWAY).count(), 1, "{printed}");
    for line in ["plan show 1 --wait", "maintenance end 1 --wait", "wait sim"] {
        let printed = exits_with(6, ctl.spawn(&format!("{line} --timeout 1s"))).await;
        assert_eq!(printed.matches(AWAY).count(), 1, "{line}: {printed}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn request_that_may_have_worked_is_not_reported_as_failed() {
    let accept = Json(ChangeResponse {
        state: ChangeState::Running,
        ..recorded(PROMOTE).await
    });
    let lose = || std::future::ready(StatusCode::BAD_GATEWAY);
    // All other requests get 404, as from a proxy that has dropped its route.
    let proxy = Router::new()
        .route("/api/v1/changes/1/approve", post(accept))
        .route("/api/v1/changes/2/approve", post(lose))
        .route("/api/v1/plans/2/approve", post(lose));
    let ctl = Ctl::of_stand_in(proxy).await;
    for line in ["approve 1 --wait", "approve 2", "plan approve 2"] {
        ctl.expect(5, line).await;
    }
}

/// Responds with these statuses in turn, and counts its calls. 503 is that of a standby.
fn in_turn(
    statuses: &'static [u16],
    response: &impl Serialize,
    calls: &Arc<AtomicUsize>,
) -> MethodRouter {
    let response = json!(response);
    let calls = Arc::clone(calls);
    post(move || {
        let status = statuses[calls.fetch_add(1, Ordering::Relaxed)];
        let body = match status {
            503 => json!(Problem::new(
                503,
                "standby",
                "standby".to_owned(),
                String::new()
            )),
            _ => response.clone(),
        };
        std::future::ready((StatusCode::from_u16(status).unwrap(), Json(body)))
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn failover_repeats_previews_changes_and_plans() {
    let preview: Preview = recorded("promote sim n4 --dry-run").await;
    let change: ChangeResponse = recorded(PROMOTE).await;
    let accepted = AcceptedChange {
        id: change.id.clone(),
        state: ChangeState::Queued,
    };
    let plan = succeeded_plan().await;
    let [previews, changes, plans] = [(); 3].map(|()| Arc::new(AtomicUsize::new(0)));
    let proxy = Router::new()
        .route(
            "/api/v1/clusters/sim/preview",
            in_turn(&[502, 503, 200], &preview, &previews),
        )
        .route(
            "/api/v1/clusters/sim/changes",
            in_turn(&[502, 503, 200], &accepted, &changes),
        )
        // The first is the preview.
        .route(
            "/api/v1/clusters/sim/plans",
            in_turn(&[200, 503, 502, 200], &plan, &plans),
        )
        .route("/api/v1/changes/{id}", get(Json(change)))
        .route("/api/v1/plans/1", get(Json(plan)));
    let ctl = Ctl::of_stand_in(proxy).await;
    ctl.expect(0, PROMOTE).await;
    ctl.expect(0, "restart sim --reason x --yes --wait").await;
    let calls = [previews, changes, plans].map(|count| count.load(Ordering::Relaxed));
    assert_eq!(calls, [3, 3, 4]);
}

#[tokio::test(flavor = "multi_thread")]
async fn request_that_cannot_be_withdrawn_names_its_end() {
    let queue = Json(MaintenanceResponse {
        id: "1".to_owned(),
        state: MaintenanceState::Waiting,
        ..recorded("maintenance start sim n2 --reason x").await
    });
    let proxy = Router::new()
        .route("/api/v1/maintenance", post(queue))
        .fallback(|| std::future::ready(StatusCode::BAD_GATEWAY));
    let ctl = Ctl::of_stand_in(proxy).await;
    let start = "maintenance start sim n2 --reason x --wait --timeout 1s";
    let printed = ctl.expect(6, start).await;
    assert!(printed.contains("maintenance end 1 --confirm"), "{printed}");
}

#[tokio::test(flavor = "multi_thread")]
async fn wrong_token_or_url_ends_at_once_and_is_not_repeated() {
    let mut two_lines = Ctl::at("http://127.0.0.1:1");
    two_lines.token = "API token:\nqt_hunter2".to_owned();
    for ctl in [two_lines, Ctl::at("http://anna:hunter2@127.0.0.1:1")] {
        let printed = ctl.expect(2, "wait sim --timeout 1s").await;
        let help = ctl.expect(0, "--help").await;
        assert!(!(printed + &help).contains("hunter2"));
    }
}
