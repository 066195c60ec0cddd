//! A staged night on etcd: the activity alone reports what the test did, in order and in time.

use std::time::Duration;

use quorate_clock::Clock;
use quorate_domain::activity::rows;
use quorate_model::{ActivityItem, ActivityKind, Timestamp};
use quorate_test_base::wait;
use quorate_test_support::etcd::Version;
use serde_json::Value;

use crate::plans::{
    machines::{Etcd, Machines},
    site::{Restart, Site},
};

/// Two polls of an open page, each with its timeout.
const POLLS_MS: u64 = 3_500;
/// etcd elects within 2 s; a split vote takes another round.
const ELECTION_MS: u64 = 4_000;
/// How long voters still count after their leader is gone.
const GRACE_MS: u64 = 5_000;

#[tokio::test(flavor = "multi_thread")]
async fn activity_reconstructs_a_staged_night() {
    let mut site = Site::start(Etcd::new(Version::V3_6).await).await;
    let clock = Clock::new();
    // The start of each title, and the earliest and latest time that it may have.
    let mut expected: Vec<(String, Timestamp, Timestamp)> = Vec::new();

    let first = site.state().await.leader;
    let killed = clock.now();
    site.hooks.machines.kill(&first);
    let has_successor = |view: &Value| leader_name(view).is_some_and(|leader| leader != first);
    let view = site
        .program
        .wait_for_view("real", "an election", has_successor)
        .await;
    let second = leader_name(&view).unwrap().to_owned();
    let elected = format!("{second} became leader of real");
    expected.push((elected, killed, killed.plus_ms(ELECTION_MS + POLLS_MS)));

    let killed = clock.now();
    site.hooks.machines.kill(&second);
    let has_none = |view: &Value| view["verdict"] == "no_quorum";
    site.program
        .wait_for_view("real", "no quorum", has_none)
        .await;
    let lost = "real lost its quorum".to_owned();
    expected.push((lost, killed, killed.plus_ms(GRACE_MS + POLLS_MS)));

    let starting = clock.now();
    site.hooks.machines.start(&second).await;
    let latest = clock.now().plus_ms(ELECTION_MS + POLLS_MS);
    expected.push(("real has its quorum again".to_owned(), starting, latest));
    let is_back = |view: &Value| view["verdict"] == "at_risk";
    site.program
        .wait_for_view("real", "a quorum", is_back)
        .await;
    site.hooks.machines.start(&first).await;
    site.wait_until_healthy().await;
    let writes = site.client.count();
    wait::for_some("a write", 60, async || {
        (site.client.count() > writes).then_some(())
    })
    .await;

    let plan = site.restart(Restart::Commands, None).await;
    let created = Timestamp::parse(plan["created_at"].as_str().unwrap()).unwrap();
    let finished = "Plan “Restart all members” of real finished in".to_owned();
    expected.push((finished, created, created.plus_ms(POLLS_MS)));

    let stopping = clock.now();
    site.program.stop().await;
    let stopped = clock.now();
    expected.push(("Quorate stopped".to_owned(), stopping, stopped));
    tokio::time::sleep(Duration::from_secs(2)).await;
    let starting = clock.now();
    site.program.restart().await;
    expected.push(("Quorate started".to_owned(), starting, clock.now()));
    site.wait_until_healthy().await;
    // The first poll adds the chart a moment after the verdict.
    let has_chart = |view: &Value| !view["tolerance_history"][0].is_null();
    let view = site
        .program
        .wait_for_view("real", "the chart", has_chart)
        .await;

    let page = site.get("/activity?limit=1000").await;
    let items: Vec<ActivityItem> = serde_json::from_value(page["items"].clone()).unwrap();
    let rows = rows(items);
    let mut oldest_first = rows.iter().rev();
    for (title, earliest, latest) in expected {
        let row = oldest_first.find(|row| row.item.title.starts_with(&title));
        let at = row.unwrap_or_else(|| panic!("{title}: {rows:#?}")).item.at;
        // Each process rounds its own clock.
        let allowed = earliest.minus_ms(100)..=latest.plus_ms(100);
        assert!(
            allowed.contains(&at),
            "{title}: {at} is not in {earliest} to {latest}"
        );
    }
    let restart = rows.iter().find(|row| !row.parts.is_empty()).unwrap();
    let stops = restart
        .parts
        .iter()
        .filter(|part| part.kind == ActivityKind::Maintenance);
    assert_eq!(
        stops.count(),
        6,
        "a start and an end for each member: {restart:#?}"
    );

    let chart = view["tolerance_history"].as_array().unwrap();
    let has_outage = chart
        .iter()
        .any(|point| point[1].as_i64().is_some_and(|tolerates| tolerates < 0));
    assert!(
        has_outage && chart.iter().any(|point| point[1].is_null()),
        "{chart:?}"
    );
}

fn leader_name(view: &Value) -> Option<&str> {
    view["members"]
        .as_array()?
        .iter()
        .find(|member| member["id"] == view["leader"]["member"])?["name"]
        .as_str()
}
