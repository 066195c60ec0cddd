//! A simulated year of policies on five clusters that share three zones. Machines fail, flap and die,
//! zones are lost, and Quorate is cut off from members and from whole clusters. The model's own
//! arithmetic checks that:
//! - no change of a policy loses a majority;
//! - a voter is replaced only after it has really been down for `replace_after`;
//! - at most three clusters are repaired at once, each with a pause in between, none in maintenance;
//! - traffic never swaps a member's role twice in a week;
//! - whenever a cluster has been calm for some hours, it has the best shape that its members permit.

use std::{cmp::Reverse, collections::BinaryHeap};

use quorate_model::{Kind, Timestamp};
use rand::{Rng as _, SeedableRng as _, rngs::StdRng};

mod console;
mod site;

use console::Console;
use site::{Event, MACHINES, Site};

const SECOND: u64 = 1_000;
const MINUTE: u64 = 60 * SECOND;
const HOUR: u64 = 60 * MINUTE;
const DAY: u64 = 24 * HOUR;
const START: Timestamp = Timestamp::from_unix_ms(1_800_000_000_000);
const CLUSTERS: [(Kind, u32); 5] = [
    (Kind::Agent, 3),
    (Kind::Agent, 5),
    (Kind::Openbao, 3),
    (Kind::Openbao, 5),
    (Kind::Etcd, 3),
];

/// What has happened in a run. It shows that the checks had something to check.
#[derive(Debug, Default)]
struct Tally {
    events: u64,
    polls: u64,
    changes: u64,
    plans: std::collections::BTreeMap<String, u64>,
    shapes_checked: u64,
    most_repairs: usize,
    waits_for_limit: u64,
}

/// Events by time, with their cluster.
type Queue = BinaryHeap<Reverse<(Timestamp, usize, Event)>>;

fn faults(random: &mut StdRng, days: u64) -> Queue {
    let mut queue = Queue::new();
    let mut at = START;
    while at.since(START) < days * DAY {
        let longest_gap = [20 * MINUTE, 2 * DAY][usize::from(random.random_bool(0.6))];
        at = at.plus_ms(random.random_range(0..longest_gap));
        let cluster = random.random_range(0..CLUSTERS.len());
        let node = random.random_range(0..MACHINES);
        let longest = [2 * MINUTE, 30 * MINUTE, 8 * HOUR][random.random_range(0..3)];
        let until = at.plus_ms(random.random_range(20 * SECOND..longest));
        let mut add = |cluster, from, until, (begin, end)| {
            queue.extend([
                Reverse((from, cluster, begin)),
                Reverse((until, cluster, end)),
            ]);
        };
        let outage = |node| (Event::Stops(node), Event::Starts(node));
        match random.random_range(0..12) {
            0..=2 => add(cluster, at, until, outage(node)),
            3 => add(
                cluster,
                at,
                until,
                (Event::IsCutOff(node), Event::Starts(node)),
            ),
            4 => add(
                cluster,
                at,
                at.plus_ms(DAY),
                (Event::Dies(node), Event::IsRenewed(node)),
            ),
            5 => {
                let mut from = at;
                for _ in 0..random.random_range(3..15) {
                    let until = from.plus_ms(random.random_range(5 * SECOND..12 * MINUTE));
                    add(cluster, from, until, outage(node));
                    from = until.plus_ms(random.random_range(70 * SECOND..5 * MINUTE));
                }
            }
            6 | 7 => add(
                cluster,
                at,
                until,
                (Event::IsHidden(node), Event::IsVisible(node)),
            ),
            8 => (0..MACHINES).for_each(|machine| {
                add(
                    cluster,
                    at,
                    until,
                    (Event::IsHidden(machine), Event::IsVisible(machine)),
                )
            }),
            9 => {
                let zone = (0..MACHINES).filter(|machine| machine % 3 == node % 3);
                zone.for_each(|machine| {
                    (0..CLUSTERS.len()).for_each(|cluster| add(cluster, at, until, outage(machine)))
                });
            }
            10 => {
                let maintenance = (Event::Maintenance(Some(node)), Event::Maintenance(None));
                add(cluster, at, until, maintenance);
                add(cluster, at.plus_ms(10 * SECOND), until, outage(node));
            }
            _ => add(
                cluster,
                at,
                until,
                (Event::Load(Some(node)), Event::Load(None)),
            ),
        }
    }
    queue
}

fn simulate(seed: u64, days: u64, tally: &mut Tally) {
    let mut random = StdRng::seed_from_u64(seed);
    let mut queue = faults(&mut random, days);
    let mut consoles = CLUSTERS.map(|(kind, voters)| Console::new(Site::new(kind, voters), seed));
    loop {
        let (next_poll, polled) = (0..)
            .zip(&consoles)
            .map(|(at, console)| (console.next_poll, at))
            .min()
            .unwrap();
        if let Some(&Reverse((now, cluster, event))) =
            queue.peek().filter(|entry| entry.0.0 <= next_poll)
        {
            queue.pop();
            tally.events += 1;
            consoles[cluster].site.apply(event, now);
            consoles[cluster].wake(now);
        } else if next_poll.since(START) > (days + 3) * DAY {
            return;
        } else {
            let repairing = consoles
                .iter()
                .filter(|console| console.is_repairing())
                .count();
            let others = repairing - usize::from(consoles[polled].is_repairing());
            let checked = consoles[polled].poll(others, &mut random, tally);
            let repairing = consoles
                .iter()
                .filter(|console| console.changes_voters())
                .count();
            tally.most_repairs = tally.most_repairs.max(repairing);
            assert!(repairing <= 3, "seed {seed}: {repairing} repairs at once");
            if let Err(violation) = checked {
                panic!(
                    "seed {seed}, {}: {violation}\n{}",
                    next_poll.in_words(),
                    consoles[polled].describe()
                );
            }
        }
    }
}

fn check(seeds: std::ops::Range<u64>, days: u64) {
    let mut tally = Tally::default();
    seeds
        .clone()
        .for_each(|seed| simulate(seed, days, &mut tally));
    println!("seeds {seeds:?}, {days} days each: {tally:#?}");
    assert!(
        tally.shapes_checked > 0 && tally.waits_for_limit > 0,
        "{tally:#?}"
    );
    for purpose in ["Replace", "Balance", "Join", "Lead", "CleanUp"] {
        assert!(
            tally.plans.contains_key(&format!("{purpose} Succeeded")),
            "{tally:#?}"
        );
    }
}

#[test]
fn policies_keep_their_promises_for_two_months() {
    check(0..1, 60);
}

mod full {
    #[test]
    fn policies_keep_their_promises_for_a_year() {
        super::check(1..2, 365);
    }

    #[test]
    fn policies_keep_their_promises_for_another_year() {
        super::check(2..3, 365);
    }
}

#[test]
#[ignore = "soak"]
fn soak_policies_keep_their_promises_for_many_years() {
    let seed = std::env::var("QUORATE_TEST_SEED").map_or(3, |text| text.parse().unwrap());
    check(seed..seed.saturating_add(20), 365);
}
