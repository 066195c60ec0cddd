//! The clock of the machine is wrong at a start, or jumps while Quorate runs.

use std::{
    process::{Command, Output},
    time::Duration,
};

use quorate_control::Control;
use quorate_model::{AccessRole, Source, Timestamp};
use quorate_test_base::wait;
use quorate_test_console::console::{Form as _, Running, client, json as body_of};
use quorate_test_support::fake_clock::{DAY_SECONDS, FakeClock};
use serde_json::{Value, json};

use crate::program::{ADMIN, Program, Site};

const ISSUE: &str = "clock-unconfirmed";
const TWO_YEARS: i64 = 730 * DAY_SECONDS;

/// A site that deletes entries after `keep`, with more than one block of entries of today.
async fn site_with_entries(keep: &str) -> Site {
    let site = Site::new(&format!(
        "[audit.retention]\nkeep = {keep:?}\nallow_short = true\n"
    ));
    let control = Control::offline(site.data()).await.unwrap();
    let log = &control.audit_log;
    let entries = (0..300).map(|_| log.append_benchmark_entry("Today.", Source::default()));
    futures::future::try_join_all(entries).await.unwrap();
    site
}

fn try_run(site: &Site, clock: &FakeClock, arguments: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    command.args(arguments).arg("--config");
    command.arg(site.configuration()).envs(clock.environment());
    command.output().unwrap()
}

/// Runs a command on Quorate's machine, and returns its output.
fn run(site: &Site, clock: &FakeClock, arguments: &[&str]) -> String {
    let output = try_run(site, clock, arguments);
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{errors}");
    String::from_utf8(output.stdout).unwrap()
}

/// A token that is valid by `clock`.
fn token(site: &Site, clock: &FakeClock, name: &str) -> String {
    let created = run(site, clock, &["token", "create", name, "--role", "admin"]);
    created.lines().last().unwrap().to_owned()
}

async fn get(program: &Program, token: &str, path: &str) -> reqwest::Response {
    let request = client().get(format!("{}/api/v1/{path}", program.address));
    request.bearer_auth(token).send().await.unwrap()
}

async fn items(program: &Program, token: &str, path: &str) -> Vec<Value> {
    let page = body_of(get(program, token, path).await).await;
    page["items"].as_array().unwrap().clone()
}

async fn issue(program: &Program, token: &str) -> Option<Value> {
    let issues = items(program, token, "issues").await;
    issues.into_iter().find(|issue| issue["code"] == ISSUE)
}

async fn removed(program: &Program, token: &str) -> u64 {
    let status = body_of(get(program, token, "audit/standing").await).await;
    status["removed"].as_u64().unwrap()
}

/// Retention runs at the start. Without a permit, it asks again every second.
async fn assert_nothing_is_removed(program: &Program, token: &str) {
    tokio::time::sleep(Duration::from_millis(1_500)).await;
    assert_eq!(removed(program, token).await, 0);
}

/// The recorded jumps, rounded to days.
async fn jumps(program: &Program, token: &str) -> Vec<i64> {
    let entries = items(program, token, "audit?limit=200").await;
    let jumps = entries
        .iter()
        .filter(|entry| entry["action"] == "clock_set");
    let seconds = jumps.map(|jump| jump["seen"]["by_ms"].as_i64().unwrap() / 1_000);
    let days = seconds.map(|seconds| (seconds + DAY_SECONDS / 2).div_euclid(DAY_SECONDS));
    days.collect()
}

/// Creates an account, and returns the path of its sign-in link.
fn link_path(site: &Site, clock: &FakeClock, name: &str) -> String {
    let printed = run(site, clock, &["user", "add", name, "--role", "viewer"]);
    let link = &printed[printed.find("/sign-in/link/").unwrap()..];
    link.split_whitespace().next().unwrap().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn clock_that_returns_revives_tokens_and_sessions() {
    let site = Site::new("");
    let clock = FakeClock::ahead_by(0);
    let http = client();
    let valid = site.account(ADMIN, AccessRole::Admin).await;
    let program = site.start(&clock.export_command()).await;
    let session = program.sign_in(&http, ADMIN).await.unwrap();
    let first_page = async |session: &str| {
        let page = http.get(&program.address).header("cookie", session);
        page.send().await.unwrap().status().as_u16()
    };

    clock.set_ahead_by(100 * DAY_SECONDS);
    assert_eq!(get(&program, &valid, "clusters").await.status(), 401);
    assert_eq!(first_page(&session).await, 303);
    let future_session = program.sign_in(&http, ADMIN).await.unwrap();
    let future_link = link_path(&site, &clock, "ahead");
    let future_token = token(&site, &clock, "ahead");
    assert!(issue(&program, &future_token).await.is_some());
    // Enough wrong passwords for a wait, which must not last for 100 days.
    let post = |path: &str| {
        let request = http.post(format!("{}{path}", program.address));
        request.header("sec-fetch-site", "same-origin")
    };
    wait::until("the sign-in is throttled", wait::DEFAULT, async || {
        let request = post("/sign-in").form(&[("name", ADMIN), ("password", "wrong")]);
        request.send().await.unwrap().status() == 429
    })
    .await;

    clock.set_ahead_by(0);
    assert_eq!(get(&program, &valid, "clusters").await.status(), 200);
    assert_eq!(first_page(&session).await, 200);
    assert_eq!(first_page(&future_session).await, 303);
    assert_eq!(issue(&program, &valid).await, None);
    wait::until("both jumps are recorded", wait::DEFAULT, async || {
        jumps(&program, &valid).await == [100, -100]
    })
    .await;
    wait::until("the owner signs in", wait::DEFAULT, async || {
        program.sign_in(&http, ADMIN).await.is_ok()
    })
    .await;
    let link = link_path(&site, &clock, "new");
    let entered = post(&link).form(&[]).send().await.unwrap();
    assert_eq!(entered.headers()["location"], "/access?signed-in=link");
    let refused = post(&future_link).form(&[]).send().await.unwrap();
    let to = refused.headers()["location"].to_str().unwrap();
    assert!(to.contains("link-used-up"), "{to}");
    drop(program);
    run(&site, &clock, &["audit", "checkpoint"]);
    let report = quorate_control::verify_log(&site.data(), Default::default()).await;
    let report = report.unwrap();
    assert!(report.holds(), "{report}");
}

#[tokio::test(flavor = "multi_thread")]
async fn start_years_ahead_deletes_nothing_until_confirmed() {
    let site = site_with_entries("400d").await;
    let clock = FakeClock::ahead_by(TWO_YEARS);
    let token = token(&site, &clock, "ahead");
    // Neither the entries of a command nor those of a start vouch for the next start.
    drop(site.start(&clock.export_command()).await);
    let program = site.start(&clock.export_command()).await;
    assert_nothing_is_removed(&program, &token).await;
    let found = issue(&program, &token).await.unwrap();
    let step = found["next_steps"][0]["text"].as_str().unwrap();
    assert!(
        step.contains("`quorate audit acknowledge --clock"),
        "{step}"
    );

    let reason = "the machine was in storage";
    run(
        &site,
        &clock,
        &["audit", "acknowledge", "--clock", "--reason", reason],
    );
    wait::until(
        "the server follows the command",
        wait::DEFAULT,
        async || issue(&program, &token).await.is_none(),
    )
    .await;
    wait::until("retention continues", wait::DEFAULT, async || {
        removed(&program, &token).await == 256
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn start_with_right_clock_ends_doubt() {
    let site = site_with_entries("400d").await;
    let clock = FakeClock::ahead_by(0);
    for (name, seconds) in [("ahead", TWO_YEARS), ("behind", -TWO_YEARS), ("right", 0)] {
        clock.set_ahead_by(seconds);
        let token = token(&site, &clock, name);
        let program = site.start(&clock.export_command()).await;
        let found = issue(&program, &token).await;
        assert_eq!(found.is_some(), seconds != 0, "{name}");
        assert_nothing_is_removed(&program, &token).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn small_jumps_delete_nothing_and_add_up() {
    let site = site_with_entries("1d").await;
    let clock = FakeClock::ahead_by(0);
    let token = token(&site, &clock, "today");
    for (days, is_doubted) in [(3, false), (6, false), (9, true)] {
        clock.set_ahead_by(days * DAY_SECONDS);
        let program = site.start(&clock.export_command()).await;
        let found = issue(&program, &token).await;
        assert_eq!(found.is_some(), is_doubted, "{days} days");
        assert_nothing_is_removed(&program, &token).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_explicit_confirmation_accepts_clock() {
    let site = site_with_entries("400d").await;
    let clock = FakeClock::ahead_by(TWO_YEARS);
    for (options, expected) in [
        (&["--reason", "restored a backup"][..], "--clock"),
        (&["--clock", "--reason", "ok"][..], "too short"),
    ] {
        let arguments = [&["audit", "acknowledge"][..], options].concat();
        let output = try_run(&site, &clock, &arguments);
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(
            !output.status.success() && errors.contains(expected),
            "{errors}"
        );
    }
    let token = token(&site, &clock, "ahead");
    let program = site.start(&clock.export_command()).await;
    let acknowledge = async |body: Value| {
        let request = client().post(format!("{}/api/v1/audit/acknowledge", program.address));
        let response = request.bearer_auth(&token).json(&body).send().await;
        response.unwrap().status().as_u16()
    };
    assert_eq!(acknowledge(json!({ "reason": "restored" })).await, 400);
    assert_nothing_is_removed(&program, &token).await;
    assert_eq!(
        acknowledge(json!({ "reason": "it is right", "clock": true })).await,
        200
    );
    assert_eq!(issue(&program, &token).await, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn lost_checked_time_does_not_confirm_clock() {
    let site = site_with_entries("400d").await;
    let clock = FakeClock::ahead_by(TWO_YEARS);
    let token = token(&site, &clock, "ahead");
    let file = site.data().join("checked-time.json");
    for is_deleted in [false, true] {
        if is_deleted {
            std::fs::remove_file(&file).unwrap()
        } else {
            std::fs::write(&file, "").unwrap()
        }
        let program = site.start(&clock.export_command()).await;
        assert!(issue(&program, &token).await.is_some());
        assert_nothing_is_removed(&program, &token).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn stop_saves_checked_time() {
    let console = Running::start().await;
    let file = console.data.path().join("data/checked-time.json");
    let saved = || {
        let stored: serde_json::Value =
            serde_json::from_slice(&std::fs::read(&file).unwrap()).unwrap();
        Timestamp::parse(stored["data"].as_str().unwrap()).unwrap()
    };
    let at_start = saved();
    let _stopped = console.stopped().await;
    assert!(saved() > at_start);
}

#[tokio::test(flavor = "multi_thread")]
async fn links_last_as_long_as_printed() {
    let site = Site::new("");
    let clock = FakeClock::ahead_by(0);
    site.account(ADMIN, AccessRole::Admin).await;
    let program = site.start(&clock.export_command()).await;
    for (command, life, seconds) in [
        (
            &["user", "add", "new", "--role", "viewer"][..],
            "7 days",
            7 * DAY_SECONDS,
        ),
        (&["user", "link", "new"], "7 days", 7 * DAY_SECONDS),
        (&["user", "link", ADMIN], "15 minutes", 900),
    ] {
        clock.set_ahead_by(0);
        let printed = run(&site, &clock, command);
        assert!(printed.contains(life), "{command:?}");
        let path = printed[printed.find("/sign-in/link/").unwrap()..].trim();
        for (ahead, status) in [(seconds - 120, 200), (seconds + 2, 303)] {
            clock.set_ahead_by(ahead);
            let page = client().get(format!("{}{path}", program.address));
            assert_eq!(page.send().await.unwrap().status(), status, "{command:?}");
        }
    }
}
