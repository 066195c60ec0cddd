//! The configuration of the demo's console: its cluster with zones and a policy, and a snapshot
//! schedule with a storage.

use std::{collections::BTreeMap, path::Path, time::Duration};

use anyhow::{Context as _, anyhow, bail};
use quorate_control::{
    ClusterSetup, Control, PollIntervals, Schedule, SnapshotSchedule, StorageSettings,
};
use quorate_demo::supervisor::{self, ANY_SPARE, Request};
use quorate_domain::text::quoted;
use quorate_drivers::ConnectionSettings;
use quorate_model::{
    ClusterHosts, ClusterName, ClusterSelector, CommandTemplates, Deployment, KeepRule, Kind,
    Policy, PolicyMode, Registration, Secret, Thresholds,
};
use tokio::time::{sleep, timeout};
use url::Url;

use super::CLUSTER;
use crate::console::ConsoleSettings;

/// Longer than a killed node stays down by default: only a node that is stopped on request gets a
/// proposal.
pub const REPLACE_AFTER: Duration = Duration::from_secs(20);
const STORAGE: &str = "backups";
const SCHEDULE: &str = "hourly";
const FIRST_SNAPSHOT_WITHIN: Duration = Duration::from_secs(15);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Each zone with the last digits of its nodes, so that later spares have a zone too.
const ZONES: [(&str, &str); 3] = [("zone-a", "147"), ("zone-b", "258"), ("zone-c", "3690")];

pub fn zone_of(node: &str) -> &'static str {
    let found = ZONES
        .into_iter()
        .find(|(_, digits)| node.ends_with(|last: char| digits.contains(last)));
    found.map_or("", |(zone, _)| zone)
}

/// The shell command that asks the supervisor, which watches `folder`, to stop or start a node.
pub fn request_command(folder: &Path, request: Request, member: &str) -> String {
    let folder = quoted(&folder.to_string_lossy());
    format!("touch {folder}/{}", request.file_name(member))
}

fn zone_patterns() -> BTreeMap<String, String> {
    let patterns = (0..10).map(|digit| format!("node-*{digit}"));
    let with_zone = |pattern: String| {
        let zone = zone_of(&pattern).to_owned();
        (pattern, zone)
    };
    patterns.map(with_zone).collect()
}

pub fn configure(
    settings: &mut ConsoleSettings,
    cluster: &supervisor::Demo,
    requests: &Path,
) -> anyhow::Result<()> {
    settings.clusters = vec![cluster_setup(cluster, requests)?];
    settings.storage = vec![storage(&settings.data_dir.join(STORAGE))?];
    settings.schedules = vec![schedule()?];
    Ok(())
}

fn cluster_setup(cluster: &supervisor::Demo, requests: &Path) -> anyhow::Result<ClusterSetup> {
    let connection = ConnectionSettings {
        token: Some(Secret::new(cluster.token())),
        ..ConnectionSettings::new(CLUSTER, Kind::Agent, cluster.seeds())
    };
    Ok(ClusterSetup {
        registration: Registration {
            name: ClusterName::from(CLUSTER),
            kind: Kind::Agent,
            tags: vec!["demo".to_owned()],
            zones: zone_patterns(),
            thresholds: Thresholds::default(),
            read_only: false,
            ca_file: None,
            tls_server_name: None,
            config_file: None,
            cluster_file: None,
            // It only replaces failed voters, so it never disagrees with a manual change.
            policy: Some(Policy {
                replace_after_ms: REPLACE_AFTER.as_secs() * 1_000,
                pause_after_repair_ms: 0,
                ..Policy::new(PolicyMode::Propose)
            }),
            hosts: ClusterHosts {
                deployment: Deployment::Custom(CommandTemplates {
                    stop: Some(request_command(requests, Request::Stop, "{name}")),
                    start: Some(request_command(requests, Request::Start, "{name}")),
                    join: Some(request_command(requests, Request::Start, ANY_SPARE)),
                    data_dir: Some(format!("{}/{{name}}", cluster.folder().display())),
                    recover: None,
                }),
                ..ClusterHosts::default()
            },
        },
        driver: quorate_drivers::connect(connection)?,
        seeds: Vec::new(),
        join_allowed: vec!["http://127.0.0.0/8:*".to_owned()],
        polling: PollIntervals::default(),
    })
}

fn storage(folder: &Path) -> anyhow::Result<StorageSettings> {
    let cannot_use = || format!("cannot use {}", folder.display());
    std::fs::create_dir_all(folder).with_context(cannot_use)?;
    let url = Url::from_directory_path(folder).ok();
    Ok(StorageSettings {
        name: STORAGE.to_owned(),
        url: url.with_context(cannot_use)?,
        selector: ClusterSelector::all(),
        endpoint: None,
        region: None,
        access_key_file: None,
        secret_key_file: None,
        ca_file: None,
    })
}

fn schedule() -> anyhow::Result<SnapshotSchedule> {
    let timing = Schedule::new("0 * * * *", "UTC", 0);
    Ok(SnapshotSchedule {
        name: SCHEDULE.to_owned(),
        selector: ClusterSelector::all(),
        timing: timing.map_err(|(key, error)| anyhow!("{key}: {error}"))?,
        storage: vec![STORAGE.to_owned()],
        keep: Some(KeepRule {
            last: 6,
            daily: 7,
            ..KeepRule::default()
        }),
        encrypt_to: Vec::new(),
        allow_unencrypted: true,
        alert_after_ms: None,
        restore_test_within_ms: None,
    })
}

/// Runs the schedule if there is no snapshot yet: nobody waits for the full hour. Returns only after
/// the change has ended, because it would block the user's first one.
pub async fn take_first_snapshot(control: &Control) -> anyhow::Result<()> {
    let taken = timeout(FIRST_SNAPSHOT_WITHIN, run_schedule_once(control)).await;
    taken.context("it takes too long")?
}

async fn run_schedule_once(control: &Control) -> anyhow::Result<()> {
    let operator = control.access.command_line_operator();
    let earlier = control.snapshots.list(&operator, None, None, 1).await?;
    if !earlier.items.is_empty() {
        return Ok(());
    }
    while control
        .monitor
        .view(&operator, CLUSTER)
        .await?
        .leader
        .member
        .is_none()
    {
        sleep(POLL_INTERVAL).await;
    }
    let reason = "First snapshot of the demo";
    for run in control.schedules.start(&operator, SCHEDULE, reason).await? {
        let Some(id) = run.change else {
            bail!("{}", run.error.unwrap_or_default());
        };
        while !control
            .changes
            .get(&operator, &id.0)
            .await?
            .state
            .is_final()
        {
            sleep(POLL_INTERVAL).await;
        }
    }
    Ok(())
}
