//! Many callers ask for maintenance of members and hosts and really restart them, while members also fail.

use std::{
    cell::RefCell,
    time::{Duration, Instant},
};

use futures::future::join_all;
use quorate_test_base::{process::succeed, wait};
use quorate_test_console::program::Program;
use quorate_test_support::seed;
use rand::{Rng, SeedableRng, rngs::StdRng, seq::IndexedRandom};
use serde_json::{Value, json};

use super::{
    ASK_FOR_RESTART, Caller, QUORATE,
    fleet::{GroupTable, Member, cluster_name, host_address},
    sleep_ms,
};

/// The hosts of each cluster's voters. Host 4 has two voters of the third cluster.
const LAYOUT: [&[u8]; 4] = [&[0, 1, 2], &[2, 3, 4], &[4, 4, 5, 6, 7], &[0, 3, 7, 8, 9]];
/// In the last cluster, only the quorum limits a second caller.
const TWO_AT_ONCE: &str = "[clusters.thresholds]\nvoters_in_maintenance = 2\n";
/// A request that waits longer has not got its turn.
const LONGEST_WAIT: Duration = Duration::from_secs(1_200);

#[derive(Debug, Default)]
struct Figures {
    hosts: u32,
    by_ctl: u32,
    released_before_stop: u32,
    failures: u32,
    longest_turn: Duration,
}

struct Target {
    members: Vec<Member>,
    is_host: bool,
}

struct Round {
    fleet: GroupTable,
    program: Program,
    figures: RefCell<Figures>,
    /// No requests are made after it, except the first of each caller.
    end: Instant,
}

impl Round {
    async fn call_repeatedly(&self, number: usize, caller: &Caller, mut random: StdRng) {
        for turn in 0.. {
            let member = *self.fleet.members.choose(&mut random).unwrap();
            let is_host = (number + turn) % 3 == 2;
            let members = if is_host {
                self.fleet.on_host(member.host)
            } else {
                vec![member]
            };
            let target = Target { members, is_host };
            let down_ms = random.random_range(0..3_000);
            // Only a stop more than 10 s after the release shows that Quorate waits for proof of the restart.
            let late_ms = random.random_range(if turn == 0 { 12_000 } else { 0 }..15_000);
            let began = Instant::now();
            match number % 4 {
                0 => self.use_rest(caller, &target, down_ms, Some(late_ms)).await,
                1 => self.use_ctl(caller, &target, down_ms, number).await,
                _ => self.use_rest(caller, &target, down_ms, None).await,
            }
            let mut figures = self.figures.borrow_mut();
            figures.hosts += u32::from(is_host);
            figures.longest_turn = figures.longest_turn.max(began.elapsed());
            if Instant::now() >= self.end {
                return;
            }
        }
    }

    /// With `late_ms`, the caller releases first and the members stop later, as with `ssh HOST reboot`.
    async fn use_rest(&self, caller: &Caller, target: &Target, down_ms: u64, late_ms: Option<u64>) {
        let (members, first) = (&target.members, target.members[0]);
        let mut request = if target.is_host {
            json!({ "host": host_address(first.host) })
        } else {
            json!({ "cluster": cluster_name(first.cluster), "members": [first.name()] })
        };
        request["reason"] = json!("patch night");
        request["wait"] = json!(true);
        request["expect"] = json!(late_ms.map(|_| "restart"));
        let (status, requested) = caller.post("/maintenance", &request).await;
        assert_eq!(status, 201, "{request}: {requested}");
        let path = format!("/maintenance/{}", requested["id"].as_str().unwrap());
        let granted = wait_while(caller, &path, "waiting").await;
        assert_eq!(granted["state"], "active", "{granted}");
        self.fleet.judge_grant(members);

        let is_unclear = members
            .iter()
            .any(|member| self.fleet.has_just_recovered(*member));
        if let Some(late_ms) = late_ms.filter(|_| !is_unclear) {
            release(caller, &path).await;
            sleep_ms(late_ms).await;
            let released = caller.get(&path).await;
            assert_eq!(released["state"], "ending", "not restarted yet: {released}");
            self.fleet.restart(members, down_ms).await;
            self.figures.borrow_mut().released_before_stop += 1;
        } else {
            self.fleet.restart(members, down_ms).await;
            release(caller, &path).await;
        }
        let ended = wait_while(caller, &path, "ending").await;
        assert_eq!(ended["state"], "ended", "{ended}");
    }

    async fn use_ctl(&self, caller: &Caller, target: &Target, down_ms: u64, number: usize) {
        let file = self.program.dir.path().join(format!("restart-{number}"));
        let first = target.members[0];
        let mut ctl = caller.command(QUORATE);
        ctl.args([
            "ctl",
            "maintenance",
            "run",
            "--expect",
            "restart",
            "--reason",
            "patch night",
        ]);
        ctl.args(if target.is_host {
            ["--host".to_owned(), host_address(first.host)]
        } else {
            [cluster_name(first.cluster), first.name()]
        });
        ctl.args(["--", "sh", "-c", ASK_FOR_RESTART]).arg(&file);
        let restart = self
            .fleet
            .restart_on_request(&file, &target.members, down_ms);
        tokio::join!(succeed(ctl), restart);
        self.figures.borrow_mut().by_ctl += 1;
    }

    /// Never returns.
    async fn inject_failures(&self, mut random: StdRng) {
        loop {
            sleep_ms(random.random_range(0..8_000)).await;
            let member = *self.fleet.members.choose(&mut random).unwrap();
            let freezes = random.random_bool(0.3);
            let down_ms = random.random_range(4_000..15_000);
            let has_failed = self.fleet.fail(member, freezes, down_ms).await;
            self.figures.borrow_mut().failures += u32::from(has_failed);
        }
    }
}

async fn release(caller: &Caller, path: &str) {
    let (status, response) = caller.post(&format!("{path}/end"), &json!({})).await;
    assert_eq!(status, 200, "{response}");
}

/// Polls slowly, because all callers do it at once.
async fn wait_while(caller: &Caller, path: &str, state: &str) -> Value {
    let limit = wait::within(LONGEST_WAIT).every_ms(250);
    wait::for_ok("the next state", limit, async || {
        let maintenance = caller.get(path).await;
        if maintenance["state"] != state {
            return Ok(maintenance);
        }
        Err(maintenance.to_string())
    })
    .await
}

/// Up to `failures_at_once` members are down by failure at any time.
async fn run_round(callers: usize, failures_at_once: usize, length: Duration) {
    let mut random = StdRng::seed_from_u64(seed());
    let mut next_random = || StdRng::seed_from_u64(random.random());
    let fleet = GroupTable::start(&LAYOUT).await;
    let program = fleet.start_quorate(TWO_AT_ONCE).await;
    let mut crowd = Vec::new();
    for number in 0..callers {
        crowd.push(Caller::maintainer(&program, &format!("caller-{number}")).await);
    }
    let began = Instant::now();
    let round = Round {
        fleet,
        program,
        figures: RefCell::default(),
        end: began + length,
    };
    let calls = crowd.iter().enumerate();
    let calls = calls.map(|(number, caller)| round.call_repeatedly(number, caller, next_random()));
    let calls = join_all(calls);
    let failures = join_all((0..failures_at_once).map(|_| round.inject_failures(next_random())));
    tokio::select! {
        _ = calls => {}
        _ = failures => unreachable!(),
    }
    eprintln!(
        "{callers} callers for {:.0?}: {} grants, {} of them while another member was out; {:?}",
        began.elapsed(),
        round.fleet.grants.get(),
        round.fleet.grants_with_others_out.get(),
        round.figures.borrow(),
    );
    let open = Caller::admin(&round.program).open_maintenance().await;
    assert!(open.is_empty(), "{open:#?}");
}

/// Each caller has one turn.
#[tokio::test(flavor = "multi_thread")]
async fn callers_take_turns_and_keep_every_quorum() {
    run_round(6, 1, Duration::ZERO).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "soak"]
async fn soak_callers_take_turns_and_keep_every_quorum() {
    run_round(20, 2, Duration::from_secs(600)).await;
}
