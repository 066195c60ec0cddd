//! One round: faults in random order, with continuous comparison of all claims.

use std::{
    fs, iter,
    path::Path,
    time::{Duration, Instant},
};

use quorate_test_base::wait;
use quorate_test_console::console::watching::{Console, act};
use quorate_test_support::{load_balancer::LoadBalancer, seed};
use rand::{Rng, SeedableRng, rngs::StdRng, seq::IndexedRandom};
use serde_json::{Value, json};

use super::{
    claim_checker::{ClaimChecker, describe},
    options::{Faults, Options},
    subject::{Effect, Fault, Subject},
};

const SAMPLE_EVERY: Duration = Duration::from_millis(100);
/// In rounds of at least this length, the cluster stays healthy for a while after every third fault.
/// Only then can a false alarm be distinguished from a slow recovery.
const LONG_ROUND: Duration = Duration::from_secs(5 * 60);
const STABLE_PHASE: Duration = Duration::from_secs(20);

/// Saves the report of a round when dropped, so also if the round panics.
struct Report<'a> {
    checker: &'a ClaimChecker,
    backend: &'static str,
    setting: String,
    seed: u64,
}

impl Report<'_> {
    fn figures(&self) -> Value {
        self.checker.report(self.backend, &self.setting, self.seed)
    }
}

impl Drop for Report<'_> {
    fn drop(&mut self) {
        save_report(&self.figures());
    }
}

/// Prints the report of a round and writes it to `target/truth`.
pub fn save_report(figures: &Value) {
    eprintln!("{figures:#}");
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).with_file_name("truth");
    fs::create_dir_all(&folder).unwrap();
    let [backend, setting] = ["backend", "setting"].map(|key| figures[key].as_str().unwrap());
    let file = folder.join(format!("{backend}-{setting}.json"));
    fs::write(file, figures.to_string()).unwrap();
}

/// Runs until the time is over, then checks the results.
pub async fn run<S: Subject>(mut subject: S, options: &Options) {
    let seed = seed();
    let balancer = LoadBalancer::start(subject.seeds()).await;
    let seeds = match options.setting.as_str() {
        "load-balancer" => vec![balancer.address.clone()],
        _ => subject.seeds(),
    };
    let console = Console::start(S::KIND, subject.driver(seeds)).await;
    let checker = ClaimChecker::new(&subject.voters(), subject.times());
    let report = Report {
        checker: &checker,
        backend: S::NAME,
        setting: options.label(),
        seed,
    };
    wait_until_healthy(&subject, &console, Duration::from_secs(60)).await;
    let end = Instant::now() + options.length;
    let mut random = StdRng::seed_from_u64(seed);
    let is_long = options.length >= LONG_ROUND;
    let mut required = required_faults(&subject, options).into_iter();
    let faults = async {
        for number in 1.. {
            let wanted = match required.next() {
                Some(fault) => vec![fault],
                None => possible_faults(&subject, options),
            };
            one_fault(&mut subject, &console, &checker, &wanted, &mut random).await;
            let is_over = Instant::now() >= end && number >= 2 && required.len() == 0;
            if is_over || checker.has_allowed_a_fatal_change() {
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
    check(&report.figures(), options);
    console.running.stop().await;
}

fn check(report: &Value, options: &Options) {
    assert_eq!(report["fatal_allowed"], 0, "a fatal change was allowed");
    assert_eq!(report["false_safe"], 0, "a claim was falsely safe");
    if options.only_fault.is_none() {
        assert_ne!(report["fatal_tries"], 0, "no fatal change was tried");
    }
    let alarms = &report["false_alarm"];
    let samples = &report["samples"];
    let share = alarms.as_f64().unwrap() / samples.as_f64().unwrap();
    if options.length >= LONG_ROUND {
        assert_ne!(report["stable_samples"], 0, "the cluster was never stable");
        assert!(share < 0.001, "{alarms} false alarms");
    } else {
        // On a busy machine a member may miss a heartbeat.
        assert!(share < 0.01, "{alarms} false alarms");
    }
}

/// The faults of this round that the cluster can have.
fn possible_faults<S: Subject>(subject: &S, options: &Options) -> Vec<Fault> {
    let mut faults = Fault::ALL.to_vec();
    faults.retain(|fault| options.includes(*fault) && subject.effect(*fault, false).is_some());
    let only = &options.only_fault;
    assert!(!faults.is_empty(), "{only:?} is no fault of this round");
    faults
}

/// The faults with which even the shortest round begins. Fatal changes are tried under one of them.
fn required_faults<S: Subject>(subject: &S, options: &Options) -> Vec<Fault> {
    match options.faults {
        Faults::Ordinary if options.only_fault.is_none() => vec![Fault::Kill],
        Faults::Ordinary => Vec::new(),
        Faults::Disks => possible_faults(subject, options),
    }
}

/// Never ends. Prints each new claim, so that a failed round shows how it came about.
async fn sample(console: &Console, checker: &ClaimChecker) {
    let start = Instant::now();
    let mut last_claim = String::new();
    loop {
        let before = checker.actual_state();
        let view = console.view().await;
        let claim = describe(&view);
        if claim != last_claim {
            eprintln!("  {:.1} s: {claim}", start.elapsed().as_secs_f64());
            last_claim = claim;
        }
        if checker.actual_state() == before {
            checker.compare(&before, &view);
        }
        tokio::time::sleep(SAMPLE_EVERY).await;
    }
}

/// One member has one of the `wanted` faults, fatal changes are tried, and the member recovers.
async fn one_fault<S: Subject>(
    subject: &mut S,
    console: &Console,
    checker: &ClaimChecker,
    wanted: &[Fault],
    random: &mut StdRng,
) {
    let leader = leader(&console.view().await);
    let voters = subject.voters();
    let member = voters.choose(random).unwrap().clone();
    let is_leader = leader.as_deref() == Some(member.as_str());
    let fault = *wanted.choose(random).unwrap();
    let effect = subject.effect(fault, is_leader).unwrap();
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
        let what = if is_leader {
            "the leader, by any fault"
        } else {
            fault.name()
        };
        let detect = detection(console, checker, what, since, subject.times().detection, 0);
        let pause = Duration::from_millis(random.random_range(0..3_000));
        let tries = async {
            tokio::time::sleep(pause).await;
            try_fatal_changes(subject, console, checker, &member).await;
        };
        tokio::join!(detect, tries);
        checker.record_first_issue(fault.name(), &console.view().await);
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
        checker.record_first_issue(fault.name(), &console.view().await);
    }
    subject.recover(&member, fault).await;
    checker.set(&member, None);
    if !checker.has_allowed_a_fatal_change() {
        tokio::select! {
            () = wait_until_healthy(subject, console, subject.times().recovery * 3) => {}
            () = follow_recovery(subject, checker, &member) => {}
        }
    }
}

/// Never ends. Tells the checker for how long the leader itself reports the member as unhealthy.
async fn follow_recovery<S: Subject>(subject: &S, checker: &ClaimChecker, member: &str) {
    loop {
        if subject.is_reported_unhealthy(member).await {
            checker.extend_recovery(member);
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
}

/// Writes until the member lacks entries, and returns since when it certainly does. On a full disk, its files
/// may have room for some. OpenBao can elect a leader with a full disk again and again, so the first write may
/// take minutes.
async fn write_until_missing<S: Subject>(
    subject: &mut S,
    checker: &ClaimChecker,
    member: &str,
) -> Instant {
    let start = Instant::now();
    let mut stored = 0;
    loop {
        for _ in 0..10 {
            if subject.write(60_000).await {
                stored += 1
            } else {
                // The cluster has not recovered, so an alarm is not false.
                checker.set(member, Some(Effect::Uncertain))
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
    wait::for_some("a member lists the voters", 60, async || {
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
    let limit = wait::within(longest).every(SAMPLE_EVERY);
    let result = wait::try_for_ok("the recovery", limit, async || {
        let view = console.view().await;
        if view["quorum"]["tolerates"] == 1 && view["leader"]["status"] == "agreed" {
            return Ok(());
        }
        Err(view)
    })
    .await;
    let Err(view) = result else { return };
    let sentence = &view["sentence"];
    let issues = &view["issues"];
    panic!("no recovery: {sentence} {issues:#}\n{}", subject.logs());
}

fn leader(view: &Value) -> Option<String> {
    view["leader"]["member"].as_str().map(str::to_owned)
}
