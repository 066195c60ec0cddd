//! Rounds whose judge carries out each stop that Quorate grants, under faults that hide while the leader
//! runs. A grant is true if writes go on without the member, and the member returns.

use std::{collections::BTreeMap, time::Duration};

use quorate_test_base::wait;
use quorate_test_console::console::watching::Console;
use quorate_test_support::seed;
use rand::{Rng, SeedableRng, rngs::StdRng, seq::SliceRandom};
use serde::Serialize;
use serde_json::{Value, json};

use super::{
    round::save_report,
    subject::{Fault, Subject},
};

pub trait StopSubject: Subject {
    /// Drops what one member sends to another, until the recovery from [`Fault::CutOff`].
    fn cut_link(&self, from: &str, to: &str);

    /// Writes through this member.
    async fn writes_at(&self, member: &str) -> bool;
}

/// Members are positions: the leader is 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Trouble {
    None,
    CutBetweenFollowers,
    CutOneWay { from: usize, to: usize },
    SlowDisk(usize),
}

impl Trouble {
    const fn name(self) -> &'static str {
        match self {
            Self::None => "no fault",
            Self::CutBetweenFollowers => "cut between followers",
            Self::CutOneWay { .. } => "cut in one direction",
            Self::SlowDisk(_) => "slow disk",
        }
    }

    fn cut_links(self) -> Vec<[usize; 2]> {
        match self {
            Self::CutBetweenFollowers => vec![[1, 2], [2, 1]],
            Self::CutOneWay { from, to } => vec![[from, to]],
            Self::None | Self::SlowDisk(_) => Vec::new(),
        }
    }
}

/// A fault, and the member that is to stop.
type Case = (Trouble, usize);

/// The whole short round, and the beginning of the long one.
const FIRST_CASES: [Case; 6] = [
    (Trouble::None, 0),
    (Trouble::CutBetweenFollowers, 0),
    (Trouble::CutOneWay { from: 1, to: 2 }, 1),
    (Trouble::SlowDisk(1), 0),
    (Trouble::CutOneWay { from: 0, to: 1 }, 2),
    (Trouble::CutOneWay { from: 1, to: 0 }, 2),
];

/// Each fault with each member, in random order.
fn all_cases(random: &mut StdRng) -> Vec<Case> {
    let one_way = [(1, 2), (0, 1), (1, 0)].map(|(from, to)| Trouble::CutOneWay { from, to });
    let others = [
        Trouble::None,
        Trouble::CutBetweenFollowers,
        Trouble::SlowDisk(0),
        Trouble::SlowDisk(1),
    ];
    let troubles = one_way.into_iter().chain(others);
    let mut cases: Vec<Case> = troubles
        .flat_map(|trouble| (0..3).map(move |at| (trouble, at)))
        .collect();
    cases.shuffle(random);
    cases
}

#[derive(Default, Serialize)]
struct Score {
    grants: u32,
    grants_for_leader: u32,
    grants_by_fault: BTreeMap<&'static str, u32>,
    refusals: u32,
    /// Those without a fault.
    needless_refusals: u32,
    false_safe: u32,
}

struct Round<S> {
    subject: S,
    console: Console,
    /// Quorate cannot move leadership first, and grants nothing. Its answer counts as the grant.
    is_read_only: bool,
    score: Score,
}

async fn run<S: StopSubject>(subject: S, is_read_only: bool, grants: u32) {
    let driver = subject.driver(subject.seeds());
    let console = Console::start_with(S::KIND, driver, |settings| {
        settings.clusters.last_mut().unwrap().registration.read_only = is_read_only;
    })
    .await;
    let mut round = Round {
        subject,
        console,
        is_read_only,
        score: Score::default(),
    };
    let mut random = StdRng::seed_from_u64(seed());
    for (trouble, target) in FIRST_CASES {
        round.stage(trouble, target, Duration::ZERO).await;
    }
    if !is_read_only {
        round.require_proof_in_dry_run().await;
    }
    let mut cases = Vec::new();
    while round.score.grants < grants {
        let Some((trouble, target)) = cases.pop() else {
            cases = all_cases(&mut random);
            continue;
        };
        let pause = Duration::from_millis(random.random_range(0..8_000));
        round.stage(trouble, target, pause).await;
    }
    let mut report = json!(round.score);
    report["backend"] = json!(S::NAME);
    report["setting"] = json!(if is_read_only {
        "stops-read-only"
    } else {
        "stops"
    });
    save_report(&report);
    assert_eq!(round.score.false_safe, 0, "a grant was falsely safe");
    assert_eq!(
        round.score.needless_refusals, 0,
        "a healthy cluster was refused"
    );
    round.console.running.stop().await;
}

impl<S: StopSubject> Round<S> {
    /// The last fault has no effect any more. Returns the view.
    async fn wait_until_all_write(&self) -> Value {
        for member in self.subject.voters() {
            wait::until("it writes", 120, async || {
                self.subject.writes_at(&member).await
            })
            .await;
        }
        let is_healthy = |view: &Value| {
            let mut issues = view["issues"].as_array().unwrap().iter();
            // These outlast their causes.
            issues.all(|issue| issue["code"] != "disk-slow" && issue["code"] != "member-flapping")
                && view["quorum"]["tolerates"] == 1
                && view["leader"]["status"] == "agreed"
                && view["members"]
                    .as_array()
                    .unwrap()
                    .iter()
                    .all(|member| member["participation"]["reason"].is_null())
        };
        // Kills without a grant count as flapping, for up to ten minutes.
        self.console
            .wait_for_view("the recovery", 660, is_healthy)
            .await
    }

    /// The leader is first.
    async fn healthy_members(&self) -> Vec<String> {
        let view = self.wait_until_all_write().await;
        let mut members = self.subject.voters();
        members.sort_by_key(|id| view["leader"]["member"] != *id);
        members
    }

    /// No poll shows the cut yet.
    async fn require_proof_in_dry_run(&mut self) {
        let members = self.healthy_members().await;
        let request = json!({ "dry_run": true });
        let answer = self
            .console
            .request_stop(&members[2], request.clone())
            .await;
        assert_eq!(answer.unwrap()["ready"], true);
        self.subject.cut_link(&members[1], &members[0]);
        let answer = self.console.request_stop(&members[2], request).await;
        assert!(answer.is_err(), "{answer:?}");
        self.heal(&members[2]).await;
    }

    /// Requests the stop `pause` after the fault has begun.
    async fn stage(&mut self, trouble: Trouble, target: usize, pause: Duration) {
        let members = self.healthy_members().await;
        for [from, to] in trouble.cut_links() {
            self.subject.cut_link(&members[from], &members[to]);
        }
        if let Trouble::SlowDisk(at) = trouble {
            self.subject.inject(&members[at], Fault::SlowDisk).await;
        }
        tokio::time::sleep(pause).await;
        let member = &members[target];
        let request = json!({ "dry_run": self.is_read_only });
        let response = self.console.request_stop(member, request).await;
        let response = response.and_then(|answer| match answer["ready"].as_bool() {
            Some(false) => Err(answer["clusters"][0].clone()),
            _ => Ok(answer),
        });
        let maintenance = match response {
            Ok(maintenance) => maintenance,
            Err(refusal) => {
                eprintln!(
                    "{trouble:?}, stop {target}: refused: {}",
                    refusal["checks"][0]["text"]
                );
                self.score.refusals += 1;
                // Only a transfer would show that OpenBao's followers can hold an election.
                let needs_transfer =
                    self.is_read_only && target == 0 && S::KIND == quorate_model::Kind::Openbao;
                self.score.needless_refusals +=
                    u32::from(trouble == Trouble::None && !needs_transfer);
                return self.heal(member).await;
            }
        };
        let is_cut = trouble.cut_links().concat().contains(&target);
        let is_true = self.carry_out(member, is_cut).await;
        eprintln!("{trouble:?}, stop {target}: granted, and safe: {is_true}");
        let score = &mut self.score;
        score.grants += 1;
        score.grants_for_leader += u32::from(target == 0);
        *score.grants_by_fault.entry(trouble.name()).or_default() += 1;
        score.false_safe += u32::from(!is_true);
        if !self.is_read_only {
            self.console.end_maintenance(&maintenance).await;
        }
    }

    /// Kills the member, starts it again, and ends the fault. A member with a cut link may lack the one to
    /// the leader, so it returns after the repair.
    async fn carry_out(&mut self, member: &str, is_cut: bool) -> bool {
        let limit = wait::within(self.subject.times().recovery).every_ms(250);
        self.subject.inject(member, Fault::Kill).await;
        let others = self.subject.voters().into_iter().filter(|id| id != member);
        let others: Vec<String> = others.collect();
        let writes = wait::try_for_ok("a write", limit, async || {
            for other in &others {
                if self.subject.writes_at(other).await {
                    return self.subject.last_index(other).await.ok_or(());
                }
            }
            Err(())
        })
        .await;
        if is_cut {
            self.heal(member).await;
        }
        self.subject.recover(member, Fault::Kill).await;
        let returns = wait::try_for_ok("the return", limit, async || {
            let is_back = self.subject.writes_at(member).await
                && self.subject.last_index(member).await > writes.ok();
            is_back.then_some(()).ok_or(())
        })
        .await;
        self.heal(member).await;
        eprintln!("  writes: {writes:?}, return: {returns:?}");
        writes.is_ok() && returns.is_ok()
    }

    async fn heal(&mut self, member: &str) {
        for fault in [Fault::CutOff, Fault::SlowDisk] {
            self.subject.recover(member, fault).await;
        }
    }
}

/// The tests `NAME`, a short round, and `NAME::soak_round`, which goes on to 25 grants.
macro_rules! round {
    ($name:ident, $backend:ident, read_only: $read_only:literal) => {
        #[tokio::test(flavor = "multi_thread")]
        async fn $name() {
            $name::run(1).await;
        }

        mod $name {
            use crate::truth::options::{Faults, Options, SHORT_ROUND};

            pub async fn run(grants: u32) {
                let options = Options::new("defaults", Faults::Ordinary, SHORT_ROUND);
                let subject = crate::truth::$backend::start(&options).await;
                crate::truth::stops::run(subject, $read_only, grants).await;
            }

            #[tokio::test(flavor = "multi_thread")]
            #[ignore = "soak"]
            async fn soak_round() {
                run(25).await;
            }
        }
    };
}

/// A slow disk needs the right to trace.
mod needs_root {
    round!(etcd, etcd, read_only: false);
    round!(etcd_without_transfer, etcd, read_only: true);
    round!(openbao, openbao, read_only: false);
    round!(openbao_without_transfer, openbao, read_only: true);
}
