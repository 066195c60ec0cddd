//! Measures the processor time of each list that grows with time, with a year of hourly snapshots of
//! 20 clusters. Fails if one needs more than 20 ms. `cargo xtask bench lists` runs it as released.
#![allow(clippy::print_stdout, clippy::unwrap_used)]

mod year;

use std::{
    collections::BTreeMap,
    path::Path,
    process::ExitCode,
    time::{Duration, Instant},
};

use quorate_control::{
    ApprovalPolicy, ChangeParameters, ClusterSetup, Control, ControlError, Operator, PollIntervals,
    Result, Schedule, Settings, SnapshotSchedule, StorageSettings,
};
use quorate_model::{
    AccessRole, Action, ActivityQuery, ClusterHosts, ClusterSelector, Grant, KeepRule, Kind,
    LeaderStatus, Registration, Thresholds,
    audit::{EntryKind, Filter},
};
use quorate_simulated::SimulatedCluster;
use quorate_test_base::wait;
use serde::Serialize;
use year::{CLUSTERS, SNAPSHOTS, Year};

const LIMIT_MS: f64 = 20.0;
const REPEAT_FOR: Duration = Duration::from_millis(400);
const PAGE: u32 = 100;
/// The cluster of the viewer.
const CLUSTER: &str = "cluster-0";
/// Where a deep page begins: far from both ends.
const MIDDLE: u32 = SNAPSHOTS / 2;

fn settings(directory: &Path, clusters: &[SimulatedCluster]) -> Settings {
    let setups = clusters
        .iter()
        .enumerate()
        .map(|(number, cluster)| ClusterSetup {
            registration: Registration {
                config_file: None,
                cluster_file: None,
                policy: None,
                name: format!("cluster-{number}").into(),
                kind: Kind::Simulated,
                tags: Vec::new(),
                zones: BTreeMap::new(),
                thresholds: Thresholds::default(),
                read_only: false,
                ca_file: None,
                tls_server_name: None,
                hosts: ClusterHosts::default(),
            },
            driver: cluster.driver(),
            seeds: Vec::new(),
            join_allowed: Vec::new(),
            polling: PollIntervals::default(),
        });
    Settings {
        data_dir: directory.join("data"),
        read_only: false,
        clusters: setups.collect(),
        version: "0.0.0-bench".to_owned(),
        session_idle: Duration::from_secs(60),
        session_absolute: Duration::from_secs(60),
        approvals: ApprovalPolicy::default(),
        storage: Vec::new(),
        schedules: Vec::new(),
        defragmentation: Vec::new(),
        role_mapping: None,
        resolver: None,
        configuration: None,
        lock: None,
    }
}

/// Adds the schedule that keeps the whole year. It is not due during the measurement.
fn with_schedule(directory: &Path, mut settings: Settings) -> Settings {
    // It does not exist: an empty one would make all copies missing.
    let folder = directory.join("backups");
    settings.storage = vec![StorageSettings {
        name: "backups".to_owned(),
        url: format!("file://{}", folder.display()).parse().unwrap(),
        selector: ClusterSelector::all(),
        endpoint: None,
        region: None,
        access_key_file: None,
        secret_key_file: None,
        ca_file: None,
    }];
    settings.schedules = vec![SnapshotSchedule {
        name: "hourly".to_owned(),
        selector: ClusterSelector::all(),
        timing: Schedule::new("0 0 1 1 *", "UTC", 0).unwrap(),
        storage: vec!["backups".to_owned()],
        keep: Some(KeepRule {
            last: 10_000,
            ..KeepRule::default()
        }),
        encrypt_to: Vec::new(),
        allow_unencrypted: true,
        alert_after_ms: None,
        restore_test_within_ms: None,
    }];
    settings
}

async fn take_snapshot(control: &Control) {
    let operator = control.access.command_line_operator();
    let action = Action::Snapshot;
    let leader = || async {
        control
            .monitor
            .view(&operator, CLUSTER)
            .await
            .unwrap()
            .leader
            .status
    };
    wait::for_value("a leader", 60, leader, |status| {
        *status == LeaderStatus::Agreed
    })
    .await;
    let changes = &control.changes;
    let preview = changes.preview(&operator, CLUSTER, &action).await.unwrap();
    let parameters = ChangeParameters {
        fingerprint: Some(preview.fingerprint),
        reason: "hourly backup".to_owned(),
        ..ChangeParameters::default()
    };
    changes
        .submit(&operator, CLUSTER, &action, &parameters)
        .await
        .unwrap();
    let running = || async { changes.running(&operator) };
    wait::for_value("the snapshot", 60, running, |count| *count == 0).await;
}

async fn start_with_year(directory: &Path, clusters: &[SimulatedCluster]) -> (Control, Year) {
    let control = Control::start(settings(directory, clusters)).await.unwrap();
    let year = Year { end: control.now() };
    take_snapshot(&control).await;
    control.stop().await;
    drop(control);
    year.fill_store(&directory.join("data")).await;
    let began = Instant::now();
    let control = loop {
        let settings = with_schedule(directory, settings(directory, clusters));
        match Control::start(settings).await {
            // The last tasks of the first run still have the lock.
            Err(ControlError::AlreadyRunning { .. }) => tokio::time::sleep(REPEAT_FOR).await,
            started => break started.unwrap(),
        }
    };
    println!("Started in {:.1} s.\n", began.elapsed().as_secs_f64());
    // It ends after the same work of the start, which must not count for a list.
    for _ in 0..2 {
        control.snapshots.take_inventory_for_tests().await;
    }
    // Quorate would report the added entries as tampering, so it checks and signs the log before.
    let operator = control.access.command_line_operator();
    let log = &control.audit_log;
    let checked_at = || async { log.status(&operator).await.unwrap().checked_at };
    wait::for_value("the check of the log", 60, checked_at, Option::is_some).await;
    log.sign(&operator).await.unwrap();
    year.fill_audit_log(&directory.join("data")).await;
    (control, year)
}

/// User and system time of all threads. Linux counts them in units of 10 ms.
fn processor_ms() -> f64 {
    let stat = std::fs::read_to_string("/proc/self/stat").unwrap();
    let fields = stat.rsplit_once(')').unwrap().1.split_whitespace();
    let ticks = fields
        .skip(11)
        .take(2)
        .map(|field| field.parse::<f64>().unwrap());
    ticks.sum::<f64>() * 10.0
}

struct Table {
    /// An administrator, a viewer of one cluster, and a viewer of none.
    operators: Vec<Operator>,
    too_slow: Vec<String>,
}

impl Table {
    fn new(control: &Control) -> Self {
        let viewer_of = |cluster: &str| {
            let grants = [AccessRole::Viewer, AccessRole::Auditor].map(|role| Grant {
                selector: ClusterSelector::new(&[cluster], &[]),
                ..Grant::everywhere(role)
            });
            Operator {
                grants: grants.into(),
                ..control.access.command_line_operator()
            }
        };
        println!("| list | administrator | viewer of one cluster | viewer of none |");
        println!("| --- | --- | --- | --- |");
        let administrator = control.access.command_line_operator();
        Self {
            operators: vec![administrator, viewer_of(CLUSTER), viewer_of("other")],
            too_slow: Vec::new(),
        }
    }

    /// Prints the mean time to read a list and write it as JSON. Returns the longest.
    async fn measure<T: Serialize>(
        &self,
        name: &str,
        read: impl AsyncFn(&Operator) -> Result<T>,
    ) -> f64 {
        let mut line = format!("| {name} |");
        let mut longest = 0.0_f64;
        for operator in &self.operators {
            let began = Instant::now();
            let before = processor_ms();
            let mut calls = 0_u32;
            while began.elapsed() < REPEAT_FOR {
                let result = read(operator).await;
                if !matches!(result, Err(ControlError::NotFound { .. })) {
                    std::hint::black_box(serde_json::to_vec(&result.unwrap()).unwrap());
                }
                calls += 1;
            }
            let ms = (processor_ms() - before) / f64::from(calls);
            line = format!("{line} {ms:.1} ms |");
            longest = longest.max(ms);
        }
        println!("{line}");
        longest
    }

    async fn check<T: Serialize>(
        &mut self,
        name: &str,
        read: impl AsyncFn(&Operator) -> Result<T>,
    ) {
        if self.measure(name, read).await > LIMIT_MS {
            self.too_slow.push(name.to_owned());
        }
    }
}

async fn store_lists(table: &mut Table, control: &Control, year: &Year) {
    let snapshots = &control.snapshots;
    let changes = &control.changes;
    let monitor = &control.monitor;
    let middle = Year::id(MIDDLE);
    for (page, after) in [("first page", None), ("deep page", Some(middle.as_str()))] {
        let read = async |operator: &Operator| snapshots.list(operator, None, after, PAGE).await;
        table.check(&format!("snapshots, {page}"), read).await;
        let read = async |operator: &Operator| changes.list(operator, None, after, PAGE).await;
        table.check(&format!("changes, {page}"), read).await;
    }
    let read = async |operator: &Operator| Ok(snapshots.newest_of_each_cluster(operator));
    table.check("last snapshots of each cluster", read).await;
    let read = async |operator: &Operator| control.schedules.list(operator).await;
    table.check("schedules", read).await;
    let read = async |operator: &Operator| monitor.events(operator, None, PAGE).await;
    table.check("activity", read).await;
    for (page, from, after) in [
        ("first page", None, None),
        ("deep page", None, Some(u64::from(MIDDLE))),
        ("last day", Some(year.end.minus_ms(86_400_000)), None),
    ] {
        let query = ActivityQuery {
            cluster: Some(CLUSTER.to_owned()),
            from,
            after,
            limit: PAGE,
            ..ActivityQuery::default()
        };
        let read = async |operator: &Operator| monitor.activity(operator, &query).await;
        table
            .check(&format!("activity of a cluster, {page}"), read)
            .await;
    }
}

/// Users who may not read the whole log have to name their cluster.
fn for_cluster_of(operator: &Operator, filter: &Filter) -> Filter {
    let cluster = operator.grants[0].selector.clusters[0].clone();
    Filter {
        cluster: (cluster != "*").then_some(cluster),
        ..filter.clone()
    }
}

async fn audit_lists(table: &mut Table, control: &Control, year: &Year) {
    // The viewer of no cluster is refused before anything is read.
    table.operators.pop();
    let log = &control.audit_log;
    let all = Filter::default();
    let day = Filter {
        from: Some(year.time(MIDDLE)),
        to: Some(year.time(MIDDLE + 24 * CLUSTERS)),
        ..all.clone()
    };
    let refusals = Filter {
        kinds: vec![EntryKind::Refusal],
        ..all.clone()
    };
    for (page, filter, cursor) in [
        ("first page", &all, None),
        ("deep page", &all, Some(2 * u64::from(MIDDLE))),
        ("one day", &day, None),
        ("a rare kind", &refusals, None),
    ] {
        let after = cursor.unwrap_or(0);
        let read = async |operator: &Operator| {
            log.entries(operator, &for_cluster_of(operator, filter), after, PAGE)
                .await
        };
        table.check(&format!("audit entries, {page}"), read).await;
        let read = async |operator: &Operator| {
            log.rows(operator, &for_cluster_of(operator, filter), cursor, PAGE)
                .await
        };
        table.check(&format!("audit page, {page}"), read).await;
    }
    let text = Filter {
        text: Some("nowhere".to_owned()),
        ..all
    };
    let read = async |operator: &Operator| {
        log.rows(operator, &for_cluster_of(operator, &text), None, PAGE)
            .await
    };
    table
        .measure("audit search without a match (no limit)", read)
        .await;
}

#[tokio::main]
async fn main() -> ExitCode {
    let directory = tempfile::tempdir().unwrap();
    let clusters: Vec<SimulatedCluster> = (0..CLUSTERS)
        .map(|_| SimulatedCluster::healthy(3, 0))
        .collect();
    let (control, year) = start_with_year(directory.path(), &clusters).await;
    let mut table = Table::new(&control);
    store_lists(&mut table, &control, &year).await;
    audit_lists(&mut table, &control, &year).await;
    if table.too_slow.is_empty() {
        return ExitCode::SUCCESS;
    }
    println!("\nAbove {LIMIT_MS} ms: {}.", table.too_slow.join("; "));
    ExitCode::FAILURE
}
