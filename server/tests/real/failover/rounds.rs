//! Two instances behind nginx. In each round, one fault hits at a random moment of a change, a maintenance or
//! a plan.

use std::time::{Duration, Instant};

use quorate_model::audit::{Entry, EntryKind};
use quorate_test_base::{postgres::PostgresServer, process::Process, wait};
use serde_json::json;
use tokio::{sync::oneshot, task::JoinSet};

use super::{
    TIMEOUT,
    api::Api,
    nginx,
    pair::Pair,
    sleep_ms,
    work::{Work, Workload},
};

const LONGEST_FAILOVER: Duration = Duration::from_secs(15);
const OPEN_WORK: &str = "SELECT id FROM changes WHERE final = 0
    UNION ALL SELECT id FROM maintenance WHERE open = 1 UNION ALL SELECT id FROM plans WHERE open = 1";

#[derive(Clone, Copy, Debug)]
enum Fault {
    Kill,
    Freeze,
    /// The active instance loses its network to the database. nginx and the cluster still reach it.
    CutOff,
    /// With this mode of `pg_ctl stop`.
    RestartDatabase(&'static str),
    PromoteReplica,
}

/// The machines that fail, and a person who is signed in.
struct Installation {
    _nginx: Process,
    pair: Pair,
    replica: Option<PostgresServer>,
    session: String,
}

impl Installation {
    /// Injects the fault and repairs it. Returns the time until nginx served the session again: from the fault
    /// of an instance, or from the return of the database.
    async fn fail(&mut self, fault: Fault, active: usize) -> Duration {
        let mut began = Instant::now();
        let pair = &mut self.pair;
        match fault {
            Fault::Kill => pair.instances[active].process.kill(),
            Fault::Freeze => pair.instances[active].process.freeze(),
            Fault::CutOff => pair.instances[active].relay.cut(),
            Fault::RestartDatabase(mode) => {
                pair.postgres.stop(mode);
                pair.wait_until_not_ready(active).await;
                pair.postgres.start();
                began = Instant::now();
            }
            Fault::PromoteReplica => {
                let replica = self.replica.take().unwrap();
                pair.postgres.stop("immediate");
                pair.connect_to(&replica);
                for at in 0..2 {
                    let refusal = "the server is a replica";
                    pair.instances[at].wait_for_log(refusal).await;
                    pair.wait_until_not_ready(at).await;
                }
                replica.promote();
                pair.postgres = replica;
                began = Instant::now();
            }
        }
        let successor = match fault {
            Fault::RestartDatabase(_) | Fault::PromoteReplica => pair.active().await,
            Fault::Kill | Fault::Freeze | Fault::CutOff => 1 - active,
        };
        pair.wait_until_ready(successor).await;
        wait_until_served(&pair.proxy_api(), &self.session).await;
        let took = began.elapsed();

        let other = 1 - successor;
        match fault {
            Fault::Kill => pair.instances[other].start(),
            Fault::Freeze => pair.instances[other].process.thaw(),
            Fault::CutOff | Fault::RestartDatabase(_) | Fault::PromoteReplica => {}
        }
        // A caller who bypasses nginx.
        let stop = json!({ "cluster": "real", "members": ["n1"], "reason": "a second stop" });
        let (status, response) = pair.api(other).post_once("/maintenance", &stop).await;
        assert!(matches!(status, 0 | 503), "{status} {response}");
        pair.connect_to(&pair.postgres);
        pair.wait_until_standby(other).await;
        took
    }

    async fn add_synchronous_replica(&mut self) {
        let primary = &self.pair.postgres;
        self.replica = Some(primary.replica());
        primary.sql(
            "postgres",
            "ALTER SYSTEM SET synchronous_standby_names = '*'",
        );
        primary.sql("postgres", "SELECT pg_reload_conf()");
        wait::for_some("the replica is synchronous", TIMEOUT, async || {
            let state = primary.sql("postgres", "SELECT sync_state FROM pg_stat_replication");
            (state == "sync").then_some(())
        })
        .await;
    }
}

/// The requests overlap like those of several people, because some wait for a frozen instance.
async fn wait_until_served(api: &Api, session: &str) {
    let mut requests = JoinSet::new();
    wait::for_some("nginx serves a page", TIMEOUT, async || {
        let api = api.clone();
        let session = session.to_owned();
        requests.spawn(async move { api.open_page(&session).await });
        let status = requests.try_join_next()?.unwrap();
        assert_ne!(status, 303, "the session has ended");
        (status == 200).then_some(())
    })
    .await;
}

/// Never returns. No instance loses the lock and gets it back between two probes.
async fn forbid_two_ready_instances(first: Api, second: Api) {
    loop {
        let are_ready = first.is_ready().await && second.is_ready().await && first.is_ready().await;
        assert!(!are_ready, "both instances are ready");
        sleep_ms(100).await;
    }
}

/// Writes audit entries with unique reasons. The request changes nothing else, because there is no policy.
#[derive(Default)]
struct EntryWriter {
    /// Each reason, and whether Quorate has acknowledged it.
    sent: Vec<(String, bool)>,
}

impl EntryWriter {
    /// Returns whether the entry was acknowledged.
    async fn write(&mut self, api: &Api) -> bool {
        let at = self.sent.len();
        let reason = format!("entry {at}");
        let body = json!({ "reason": reason });
        self.sent.push((reason, false));
        let (status, _) = api.post_once("/policies/pause", &body).await;
        self.sent[at].1 = status == 200;
        status == 200
    }

    /// Never returns.
    async fn keep_writing(&mut self, api: &Api) {
        loop {
            self.write(api).await;
            sleep_ms(200).await;
        }
    }

    /// None is lost, and nginx has repeated no request.
    fn check(&self, entries: &[Entry]) {
        for (reason, is_acknowledged) in &self.sent {
            let has_reason = |entry: &&Entry| entry.reason.as_ref() == Some(reason);
            let found = entries.iter().filter(has_reason).count();
            assert!(found <= 1, "{reason} was processed twice");
            assert!(found == 1 || !is_acknowledged, "{reason} is lost");
        }
    }
}

struct Rounds {
    installation: Installation,
    workload: Workload,
    /// Through nginx.
    api: Api,
    writer: EntryWriter,
    /// The audit log after the last round.
    entries: Vec<Entry>,
}

impl Rounds {
    async fn start() -> Self {
        let workload = Workload::start().await;
        let pair = Pair::start(&workload.configuration()).await;
        let api = pair.proxy_api();
        let installation = Installation {
            _nginx: nginx::start(&pair),
            session: pair.sign_in(0, &api, "operator-1").await,
            pair,
            replica: None,
        };
        Self {
            installation,
            workload,
            api,
            writer: EntryWriter::default(),
            entries: Vec::new(),
        }
    }

    async fn run(&mut self, fault: Fault, work: Work) -> Duration {
        let installation = &mut self.installation;
        let api = &self.api;
        let pair = &installation.pair;
        let active = pair.active().await;
        let watching = forbid_two_ready_instances(pair.api(0), pair.api(1));
        let writer = &mut self.writer;
        let is_written = async || writer.write(api).await.then_some(());
        wait::for_some("an entry is acknowledged", TIMEOUT, is_written).await;
        let (trigger, delay) = oneshot::channel();
        let failing = Box::pin(async {
            sleep_ms(delay.await.unwrap()).await;
            installation.fail(fault, active).await
        });
        let working = Box::pin(self.workload.run(api, work, trigger));
        let (took, ()) = tokio::select! {
            done = futures::future::join(failing, working) => done,
            () = self.writer.keep_writing(api) => unreachable!(),
            () = watching => unreachable!(),
        };
        let seconds = took.as_secs_f64();
        eprintln!("{fault:?} during {work:?}: served again after {seconds:.1} s");
        self.workload.end_maintenance(api).await;
        self.check().await;
        took
    }

    async fn check(&mut self) {
        let pair = &self.installation.pair;
        let api = &self.api;
        wait::for_some(
            "no change, maintenance or plan is open",
            TIMEOUT,
            async || {
                sleep_ms(250).await;
                let open = pair.postgres.sql(&pair.database, OPEN_WORK);
                open.is_empty().then_some(())
            },
        )
        .await;
        let entries = wait::for_some("every intent has an outcome", TIMEOUT, async || {
            let entries = api.audit_entries().await;
            let has_outcome = |seq: u64| entries.iter().any(|entry| entry.intent_seq == Some(seq));
            let mut intents = entries
                .iter()
                .filter(|entry| entry.kind == EntryKind::Intent);
            let is_complete = intents.all(|intent| has_outcome(intent.seq));
            is_complete.then_some(entries)
        })
        .await;
        assert!(entries.starts_with(&self.entries), "earlier entries differ");
        self.writer.check(&entries);
        let of_round = &entries[self.entries.len()..];
        self.workload.require_intents(of_round).await;
        pair.instances[pair.active().await].verify_audit_log().await;
        self.entries = entries;
    }

    /// The instance that failed last can take over again.
    async fn finish(mut self) {
        let pair = &mut self.installation.pair;
        let active = pair.active().await;
        pair.instances[active].process.stop().await;
        wait_until_served(&self.api, &self.installation.session).await;
    }
}

/// Returns the longest time without service.
async fn run_rounds(rounds: impl IntoIterator<Item = (Fault, Work)>) -> Duration {
    let mut test = Rounds::start().await;
    let mut longest = Duration::ZERO;
    for (fault, work) in rounds {
        if matches!(fault, Fault::PromoteReplica) {
            test.installation.add_synchronous_replica().await;
        }
        longest = longest.max(test.run(fault, work).await);
    }
    test.finish().await;
    longest
}

async fn soak(fault: Fault, rounds: usize) {
    let works = [Work::Change, Work::Maintenance, Work::Plan].into_iter();
    let longest = run_rounds(works.cycle().take(rounds).map(|work| (fault, work))).await;
    eprintln!("{fault:?}, {rounds} rounds: at most {longest:.1?} without service");
    assert!(longest < LONGEST_FAILOVER);
}

#[tokio::test(flavor = "multi_thread")]
async fn standby_finishes_plan_of_killed_instance() {
    run_rounds([(Fault::Kill, Work::Plan)]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn standby_keeps_maintenance_of_frozen_instance() {
    run_rounds([(Fault::Freeze, Work::Maintenance)]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn standby_ends_change_of_cut_off_instance() {
    run_rounds([(Fault::CutOff, Work::Change)]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn restarted_database_loses_and_repeats_nothing() {
    run_rounds([
        (Fault::RestartDatabase("fast"), Work::Maintenance),
        (Fault::RestartDatabase("immediate"), Work::Change),
    ])
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn promoted_replica_loses_and_repeats_nothing() {
    run_rounds([(Fault::PromoteReplica, Work::Plan)]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "soak"]
async fn soak_standby_replaces_killed_instance() {
    soak(Fault::Kill, 18).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "soak"]
async fn soak_standby_replaces_frozen_instance() {
    soak(Fault::Freeze, 16).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "soak"]
async fn soak_standby_replaces_cut_off_instance() {
    soak(Fault::CutOff, 16).await;
}
