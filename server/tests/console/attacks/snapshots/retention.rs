//! Ways to make Quorate delete snapshots without the right to do so.

use std::time::Duration;

use quorate_model::{AccessRole, Grant};
use quorate_test_base::wait;
use quorate_test_console::console::{client, json as body_of};
use quorate_test_support::fake_clock::{DAY_SECONDS, FakeClock};
use serde_json::json;

use super::{CLUSTER, Machine, create_token, run, scheduled_storage};

/// Keeps `count` snapshots in the data directory and in the storage.
fn keeping(count: u32) -> String {
    let schedule = scheduled_storage("backups", &format!("keep = {{ last = {count} }}"));
    format!("[snapshots]\nkeep = {count}\n{schedule}")
}

#[tokio::test(flavor = "multi_thread")]
async fn requested_snapshots_displace_no_scheduled_ones() {
    let machine = Machine::new();
    let server = machine.start(&keeping(2)).await;
    let scheduled = [server.take_scheduled().await, server.take_scheduled().await];
    let grant = Grant::everywhere(AccessRole::Operator);
    let operator = create_token(&server.console.running, grant).await;
    let mut requested = Vec::new();
    for _ in 0..3 {
        requested.push(server.take_as(&operator, CLUSTER, None).await);
    }
    // A run that a user starts is a request too.
    for _ in 0..3 {
        let reason = json!({ "reason": "a test" });
        let runs = server.post(&operator, "/schedules/backups/run", &reason);
        let runs = body_of(runs.await).await;
        let id = runs["items"][0]["change"].as_str();
        let id = id.unwrap_or_else(|| panic!("{runs}"));
        server.wait_for_retention(id).await;
        requested.push(id.to_owned());
    }
    let expected = [&scheduled[..], &requested[4..]].concat();
    assert_eq!(machine.stored(), expected);
    assert_eq!(machine.local(), expected);
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn start_years_ahead_deletes_no_snapshot_until_confirmed() {
    let machine = Machine::new();
    let server = machine.start(&keeping(2)).await;
    let earlier = [server.take().await, server.take().await];
    server.stop().await;

    // On a trusted clock, this rule deletes the older one.
    machine.configure(&keeping(1));
    let clock = FakeClock::ahead_by(730 * DAY_SECONDS);
    let run_ahead = |arguments: &[&str]| run(machine.command(arguments).envs(clock.environment()));
    let token = run_ahead(&["token", "create", "ahead", "--role", "admin"]);
    let token = token.lines().last().unwrap();
    let program = machine.site.start(&clock.export_command()).await;
    wait::until("the missed run is stored", wait::DEFAULT, async || {
        let stored = machine.stored();
        let mut new = stored.iter().filter(|id| !earlier.contains(id));
        new.any(|id| machine.object(id, "json").exists())
    })
    .await;
    // Retention follows each new snapshot at once.
    tokio::time::sleep(Duration::from_millis(1_500)).await;
    assert_eq!(machine.stored()[..2], earlier);
    assert_eq!(machine.local()[..2], earlier);

    run_ahead(&[
        "audit",
        "acknowledge",
        "--clock",
        "--reason",
        "the clock is right",
    ]);
    let http = client();
    let snapshot = json!({ "action": "snapshot" });
    wait::until("another snapshot starts", wait::DEFAULT, async || {
        program.change(&http, token, &snapshot).await.status() == 202
    })
    .await;
    wait::until("retention continues", wait::DEFAULT, async || {
        !machine.stored().contains(&earlier[0]) && !machine.local().contains(&earlier[0])
    })
    .await;
}
