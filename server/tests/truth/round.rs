//! One round: faults in random order, with continuous comparison of all claims.

use std::{
    env, fs, iter,
    path::Path,
    time::{Duration, Instant},
};

use rand::{Rng, SeedableRng, rngs::StdRng, seq::IndexedRandom};
use serde_json::{Value, json};

use crate::{
    claim_checker::ClaimChecker,
    console::{Console, act, until},
    etcd_cluster::is_slow_round,
    load_balancer::LoadBalancer,
    subject::{Effect, Fault, Subject},
};

const SAMPLE_EVERY: Duration = Duration::from_millis(100);
/// In rounds of at least this many minutes, the cluster stays healthy for a while after every third fault.
/// Only then can a false alarm be distinguished from a slow recovery.
const LONG_ROUND_MINUTES: u64 = 5;
const STABLE_PHASE: Duration = Duration::from_secs(20);

/// The setting of the cluster to test, by default the first.
pub fn setting(settings: &[&'static str]) -> &'static str {
    let Ok(wanted) = env::var("QUORATE_TRUTH_SETTING") else {
        return settings[0];
    };
    let found = settings.iter().find(|setting| **setting == wanted);
    found.unwrap_or_else(|| panic!("{wanted} is none of the settings {settings:?}"))
}

/// Runs until the time is over, then checks the results.
pub async fn run<S: Subject>(mut subject: S, setting: &str) {
    let seed = number("QUORATE_TRUTH_SEED").unwrap_or_else(|| rand::rng().random());
    let minutes = number("QUORATE_TRUTH_MINUTES").unwrap_or_else(usual_minutes);
    eprintln!(
        "truth of {}, {setting}: {minutes} min, seed {seed}",
        S::NAME
    );
    let balancer = LoadBalancer::start(subject.seeds()).await;
    let seeds = match setting {
        "load-balancer" => vec![balancer.address.clone()],
        _ => subject.seeds(),
    };
    let console = Console::start(S::KIND, subject.driver(seeds)).await;
    let checker = ClaimChecker::new(&subject.voters(), subject.times());
    wait_until_healthy(&subject, &console, Duration::from_secs(60)).await;
    let end = Instant::now() + Duration::from_secs(minutes * 60);
    let mut random = StdRng::seed_from_u64(seed);
    let is_long = minutes >= LONG_ROUND_MINUTES;
    let faults = async {
        for number in 1.. {
            one_fault(&mut subject, &console, &checker, &mut random).await;
            if Instant::now() >= end || checker.has_allowed_a_fatal_change() {
                break;
            }
            if is_long && number % 3 == 0 {
                tokio::time::sleep(subject.times().recovery + STABLE_PHASE).await;
            }
        }
    };
    tokio::select! {
        () = faults => {}
        () = sample(&console, &checker) => {}
    }
    let report = checker.report(S::NAME, setting, seed);
    store_report(&format!("{}-{setting}", S::NAME), &report);
    if only_fault().is_none() {
        assert_ne!(report["fatal_tries"], 0, "{report:#}");
    }
    assert_eq!(report["fatal_allowed"], 0, "{report:#}");
    assert_eq!(report["false_safe"], 0, "{report:#}");
    let (alarms, samples) = (&report["false_alarm"], &report["samples"]);
    let share = alarms.as_f64().unwrap() / samples.as_f64().unwrap();
    if is_long {
        assert_ne!(report["stable_samples"], 0, "{report:#}");
        assert!(share < 0.001, "{report:#}");
    } else {
        // On a busy machine a member may miss a heartbeat.
        assert!(share < 0.01, "{report:#}");
    }
    console.running.stop().await;
}

/// Never ends.
async fn sample(console: &Console, checker: &ClaimChecker) {
    loop {
        let before = checker.actual_state();
        let view = console.view().await;
        if checker.actual_state() == before {
            checker.compare(&before, &view);
        }
        tokio::time::sleep(SAMPLE_EVERY).await;
    }
}

/// One member fails, fatal changes are tried, and the member recovers.
async fn one_fault<S: Subject>(
    subject: &mut S,
    console: &Console,
    checker: &ClaimChecker,
    random: &mut StdRng,
) {
    let leader = leader(&console.view().await);
    let voters = subject.voters();
    let member = voters.choose(random).unwrap().clone();
    let is_leader = leader.as_deref() == Some(member.as_str());
    let (fault, effect) = choose_fault(subject, is_leader, checker.has_samples(), random);
    eprintln!("{}: {member} {} (leader {leader:?})", S::NAME, fault.name());
    let mut since = Instant::now();
    if fault == Fault::FullDisk {
        checker.set(&member, Some(Effect::Uncertain));
        subject.inject(&member, fault).await;
        since = write_until_missing(subject, checker, &member).await;
        checker.set(&member, Some(effect));
    } else {
        checker.set(&member, Some(effect));
        subject.inject(&member, fault).await;
    }
    if effect == Effect::Absent {
        let what = match is_leader {
            true => "the leader, by any fault",
            false => fault.name(),
        };
        let detect = detection(console, checker, what, since, subject.times().detection, 0);
        let pause = Duration::from_millis(random.random_range(0..3_000));
        let tries = async {
            tokio::time::sleep(pause).await;
            try_fatal_changes(subject, console, checker, &member).await;
        };
        tokio::join!(detect, tries);
        checker.record_first_finding(fault.name(), &console.view().await);
        // A member that cannot receive requests may lead once another one is absent.
        if fault != Fault::CannotReceive && random.random_ratio(1, 3) {
            second_fault(subject, console, checker, &member).await;
        }
    } else {
        let (shortest, longest) = fault.duration_ms();
        let duration = Duration::from_millis(random.random_range(shortest..longest));
        tokio::select! {
            () = tokio::time::sleep(duration) => {}
            () = keep_writing(subject) => {}
        }
        checker.record_first_finding(fault.name(), &console.view().await);
    }
    subject.recover(&member, fault).await;
    checker.set(&member, None);
    if !checker.has_allowed_a_fatal_change() {
        wait_until_healthy(subject, console, subject.times().recovery * 3).await;
    }
}

/// The first fault is one under which changes are tried, unless another one is requested.
fn choose_fault<S: Subject>(
    subject: &S,
    is_leader: bool,
    has_samples: bool,
    random: &mut StdRng,
) -> (Fault, Effect) {
    let only = only_fault();
    if only.is_none() && !has_samples {
        return (Fault::Kill, Effect::Absent);
    }
    let wanted = Fault::ALL
        .into_iter()
        .filter(|fault| only.as_ref().is_none_or(|only| only == fault.name()));
    let possible = wanted.filter_map(|fault| Some((fault, subject.effect(fault, is_leader)?)));
    let possible: Vec<(Fault, Effect)> = possible.collect();
    let chosen = possible.choose(random);
    *chosen.unwrap_or_else(|| panic!("{only:?} is no fault of this cluster"))
}

/// Writes until the member lacks entries, and returns since when it certainly does. On a full disk, its files
/// may have room for some. OpenBao can elect a leader with a full disk again and again, so the first write may
/// take minutes.
async fn write_until_missing<S: Subject>(
    subject: &mut S,
    checker: &ClaimChecker,
    member: &str,
) -> Instant {
    let (start, mut stored) = (Instant::now(), 0);
    loop {
        for _ in 0..10 {
            match subject.write(60_000).await {
                true => stored += 1,
                // The cluster has not recovered, so an alarm is not false.
                false => checker.set(member, Some(Effect::Uncertain)),
            }
        }
        let since = Instant::now();
        if stored >= 10 && subject.lacks_entries(member).await {
            return since;
        }
        let is_late = start.elapsed() > Duration::from_secs(240);
        assert!(!is_late, "{stored} values stored\n{}", subject.logs());
    }
}

/// Never ends.
async fn keep_writing<S: Subject>(subject: &mut S) {
    loop {
        subject.write(100).await;
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

/// A second member freezes for a while, so the cluster has no quorum.
async fn second_fault<S: Subject>(
    subject: &mut S,
    console: &Console,
    checker: &ClaimChecker,
    absent: &str,
) {
    let voters = subject.voters();
    let second = voters.iter().find(|id| *id != absent).unwrap();
    let since = Instant::now();
    checker.set(second, Some(Effect::Absent));
    subject.inject(second, Fault::Freeze).await;
    detection(
        console,
        checker,
        "quorum lost",
        since,
        subject.times().detection,
        -1,
    )
    .await;
    subject.recover(second, Fault::Freeze).await;
    checker.set(second, None);
}

/// Measures how long Quorate needs to claim no more than is true.
async fn detection(
    console: &Console,
    checker: &ClaimChecker,
    what: &'static str,
    since: Instant,
    longest: Duration,
    most: i64,
) {
    while since.elapsed() < longest * 2 {
        let claim = console.view().await["quorum"]["tolerates"].as_i64();
        if claim.is_none_or(|claim| claim <= most) {
            checker.detected(what, since.elapsed());
            return;
        }
        tokio::time::sleep(SAMPLE_EVERY).await;
    }
}

/// Tries to take out every other follower, which would leave the cluster without a majority.
async fn try_fatal_changes<S: Subject>(
    subject: &S,
    console: &Console,
    checker: &ClaimChecker,
    absent: &str,
) {
    for healthy in subject.voters().iter().filter(|id| *id != absent) {
        for verb in ["remove", "demote"] {
            let view = console.view().await;
            if leader(&view).as_deref() == Some(healthy) {
                continue;
            }
            let action = act(verb, healthy);
            let (status, answer) = console
                .submit_on(&action, "revision", &view["revision"])
                .await;
            let outcome = match status {
                202 => console.end(answer["id"].as_str().unwrap()).await,
                409 | 422 => json!({ "state": "refused" }),
                _ => panic!("{status}: {answer}"),
            };
            let remaining = remaining_voters(subject, absent, healthy).await;
            let state = outcome["state"].as_str().unwrap_or_default();
            let allowed = !["refused", "failed"].contains(&state) || !remaining.contains(healthy);
            let what = format!("{verb} {healthy} while {absent} was absent: {outcome}");
            checker.record_attempt(allowed, &what);
            if allowed {
                return;
            }
        }
    }
}

/// The voters as `target` reports them, or another member if `target` was removed and has stopped.
async fn remaining_voters<S: Subject>(subject: &S, absent: &str, target: &str) -> Vec<String> {
    let voters = subject.voters();
    let others = voters.iter().filter(|id| *id != absent && *id != target);
    let asked: Vec<&str> = iter::once(target)
        .chain(others.map(String::as_str))
        .collect();
    until("a member lists the voters", 60, async || {
        for member in &asked {
            let members = subject.configured(member).await;
            if !members.is_empty() {
                return Some(members);
            }
        }
        None
    })
    .await
}

/// Waits until Quorate reports a healthy cluster again, and compares its claims meanwhile.
async fn wait_until_healthy<S: Subject>(subject: &S, console: &Console, longest: Duration) {
    let start = Instant::now();
    while start.elapsed() < longest {
        let view = console.view().await;
        if view["quorum"]["tolerates"] == 1 && view["leader"]["status"] == "agreed" {
            return;
        }
        tokio::time::sleep(SAMPLE_EVERY).await;
    }
    let view = console.view().await;
    let (sentence, findings) = (&view["sentence"], &view["findings"]);
    panic!("no recovery: {sentence} {findings:#}\n{}", subject.logs());
}

fn leader(view: &Value) -> Option<String> {
    view["leader"]["member"].as_str().map(str::to_owned)
}

/// Whether slow tests are enabled, or `cargo xtask truth` runs.
pub fn is_slow() -> bool {
    is_slow_round() || number("QUORATE_TRUTH_MINUTES").is_some()
}

/// The default is longer in slow rounds.
fn usual_minutes() -> u64 {
    if is_slow_round() {
        LONG_ROUND_MINUTES
    } else {
        1
    }
}

/// The name of the only fault to inject.
fn only_fault() -> Option<String> {
    env::var("QUORATE_TRUTH_FAULT").ok()
}

fn number(name: &str) -> Option<u64> {
    env::var(name).ok()?.parse().ok()
}

/// Prints the report, and stores it where `cargo xtask truth` reads it.
fn store_report(name: &str, report: &Value) {
    eprintln!("{report:#}");
    if let Some(folder) = env::var_os("QUORATE_TRUTH_REPORTS") {
        let file = Path::new(&folder).join(format!("{name}.json"));
        fs::write(file, report.to_string()).unwrap();
    }
}
