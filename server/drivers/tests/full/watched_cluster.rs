//! Polls a real cluster as Quorate does and keeps the history, so that tests see the same issues as
//! users.

use std::{
    cell::Cell,
    sync::Arc,
    time::{Duration, Instant},
};

use quorate_domain::{
    health::{ClusterState, Memory, remember},
    view::render,
};
use quorate_driver_api::{Depth, Driver, PollContext};
use quorate_model::{
    ClusterHosts, ClusterName, ClusterView, Issue, IssueCode, Kind, OpenWork, Registration,
    Thresholds, Verdict,
};
use quorate_test_base::wait;

const POLL_TIMEOUT: Duration = Duration::from_millis(1_200);
const POLL_EVERY: Duration = Duration::from_millis(500);
const COMPLETE_EVERY: u32 = 10;

pub struct WatchedCluster {
    driver: Arc<dyn Driver>,
    polls: u32,
    state: ClusterState,
}

impl WatchedCluster {
    pub fn new(driver: Arc<dyn Driver>) -> Self {
        Self::with_thresholds(driver, Thresholds::default())
    }

    pub fn with_thresholds(driver: Arc<dyn Driver>, thresholds: Thresholds) -> Self {
        let registration = Registration {
            config_file: None,
            cluster_file: None,
            policy: None,
            name: ClusterName::from("real"),
            // Each poll sets it.
            kind: Kind::Agent,
            tags: Vec::new(),
            zones: Default::default(),
            thresholds,
            read_only: false,
            ca_file: None,
            tls_server_name: None,
            hosts: ClusterHosts::default(),
        };
        let state = ClusterState {
            registration,
            observation: None,
            memory: Memory::default(),
            work: OpenWork::default(),
            running_change: None,
        };
        Self {
            driver,
            polls: 0,
            state,
        }
    }

    /// Continues with another driver, as Quorate does after a change of the configuration or of a
    /// credential's file.
    pub fn connect(&mut self, driver: Arc<dyn Driver>) {
        self.driver = driver;
    }

    /// Polls once and returns what the page shows.
    pub async fn poll(&mut self) -> ClusterView {
        // Complete polls are rare, as while a user views the cluster.
        let depth = match self.polls % COMPLETE_EVERY {
            0 => Depth::Complete,
            _ => Depth::Evidence,
        };
        self.polls += 1;
        let observation = self
            .driver
            .poll(depth, &PollContext::default(), POLL_TIMEOUT)
            .await;
        self.state.registration.kind = observation.kind;
        let now = observation.taken_at;
        let memory = std::mem::take(&mut self.state.memory);
        let registration = &self.state.registration;
        self.state.memory = remember(
            memory,
            registration,
            &observation,
            &OpenWork::default(),
            now,
        );
        self.state.observation = Some(observation);
        render(&self.state, now)
    }

    /// Polls until `holds`, and fails the test after `seconds`.
    pub async fn until(
        &mut self,
        what: &str,
        seconds: u64,
        holds: impl Fn(&ClusterView) -> bool,
    ) -> ClusterView {
        wait::for_ok(what, wait::seconds(seconds).every(POLL_EVERY), async || {
            let view = self.poll().await;
            if holds(&view) {
                return Ok(view);
            }
            Err(summary(&view))
        })
        .await
    }

    /// Waits until `code` is the first issue, and returns it.
    pub async fn until_first_issue(&mut self, code: IssueCode, seconds: u64) -> Issue {
        let is_first = |view: &ClusterView| {
            let first = view.issues.first();
            first.is_some_and(|issue| issue.code == code)
        };
        let view = self.until(code.as_str(), seconds, is_first).await;
        view.issues.into_iter().next().unwrap()
    }

    /// Waits until the cluster is healthy, then checks that it stays so without an issue.
    pub async fn assert_no_issues(&mut self) {
        self.until("healthy without issues", 60, is_healthy).await;
        let end = Instant::now() + watching_time();
        while Instant::now() < end {
            let view = self.poll().await;
            assert!(is_healthy(&view), "{}", summary(&view));
            tokio::time::sleep(POLL_EVERY).await;
        }
    }
}

fn is_healthy(view: &ClusterView) -> bool {
    let voters = view.quorum.voters;
    view.issues.is_empty()
        && view.verdict == Verdict::Ok
        && voters > 0
        && view.quorum.participating == voters
}

fn summary(view: &ClusterView) -> String {
    let issues = view.issues.iter();
    let issues: Vec<String> = issues
        .map(|issue| format!("{}: {}", issue.code.as_str(), issue.text))
        .collect();
    let members = view.members.iter();
    let members: Vec<String> = members
        .map(|member| {
            format!(
                "{} {:?} {:?} {:?}",
                member.id, member.state, member.response, member.state_text
            )
        })
        .collect();
    format!(
        "{} {}\n{}\n{}",
        view.sentence,
        view.leader_sentence,
        issues.join("\n"),
        members.join("\n")
    )
}

thread_local! {
    /// Local to the thread of one test, so that a soak test does not prolong the others.
    static WATCHING_TIME: Cell<Duration> = const { Cell::new(Duration::from_secs(8)) };
}

/// How long a healthy cluster must show no issue.
pub fn watching_time() -> Duration {
    WATCHING_TIME.get()
}

/// Runs a test that watches each healthy cluster for ten minutes.
pub fn with_long_watch(test: fn()) {
    WATCHING_TIME.set(Duration::from_secs(600));
    test();
}

/// For each `soak_test: test`, defines a soak test that runs `test` with a long watch.
macro_rules! soak_tests {
    ($($soak_test:ident: $test:ident,)+) => {
        $(
            #[test]
            #[ignore = "soak"]
            fn $soak_test() {
                $crate::watched_cluster::with_long_watch($test);
            }
        )+
    };
}
pub(crate) use soak_tests;
