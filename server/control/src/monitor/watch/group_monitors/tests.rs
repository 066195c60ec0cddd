#![allow(clippy::unwrap_used, clippy::panic)]

use std::collections::BTreeMap;

use quorate_model::{Action, ChangeId, Kind, Registration, Thresholds};
use quorate_simulated::SimulatedCluster;

use super::*;
use crate::{PollIntervals, monitor::cluster_client::ClusterClient};

fn watch(group: &str) -> Arc<ClusterMonitor> {
    let registration = Registration {
        config_file: None,
        cluster_file: None,
        policy: None,
        name: ClusterName::from("many"),
        kind: Kind::Agent,
        tags: Vec::new(),
        zones: BTreeMap::new(),
        thresholds: Thresholds::default(),
        read_only: false,
        ca_file: None,
        tls_server_name: None,
        hosts: Default::default(),
    };
    let client = || ClusterClient::new(SimulatedCluster::healthy(1, 0).driver());
    let known = crate::monitor::store::SavedClusterState::default();
    let intervals = PollIntervals::default();
    let program = ClusterMonitor::new(registration, client(), Vec::new(), intervals, known);
    let monitor = Arc::new(ClusterMonitor::of_group(&program, group, client()));
    monitor.mark_viewed();
    monitor
}

/// Fills the list and returns the references that the poll loops would hold.
fn fill(groups: &GroupMonitors) -> Vec<Arc<ClusterMonitor>> {
    let loops: Vec<_> = (0..MAX_MONITORED)
        .map(|n| watch(&format!("g{n:02}")))
        .collect();
    for monitor in &loops {
        let name = monitor.group.clone().unwrap();
        groups.monitors.lock().insert(name, Arc::clone(monitor));
    }
    loops
}

fn ask(groups: &GroupMonitors, needed_by: NeededBy) -> Result<()> {
    let result = groups.monitor("one-more", needed_by, |_, _| {}, || Some(watch("one-more")));
    result.map(|_| ())
}

#[tokio::test]
async fn new_group_replaces_longest_unviewed_group() {
    let groups = GroupMonitors::default();
    let loops = fill(&groups);
    loops[0].set_running(&Action::Compact, Some(ChangeId("c-1".to_owned())));
    let in_use = Arc::clone(&loops[1]);
    loops[2].mark_viewed();
    ask(&groups, NeededBy::User).unwrap();
    assert!(["g00", "g01", "g02"].iter().all(|group| groups.has(group)));
    assert!(!groups.has("g03") && groups.has("one-more"));
    assert!(loops[3].evicted.is_cancelled(), "its loop ends");
    assert!(
        groups.remove_unused("g03", &loops[3], |_, _| panic!("twice")),
        "and finds nothing to take out"
    );
    assert_eq!(groups.monitors.lock().len(), MAX_MONITORED);
    drop(in_use);
}

#[tokio::test]
async fn full_group_list_rejects_users_but_not_quorate() {
    let groups = GroupMonitors::default();
    let loops = fill(&groups);
    for monitor in &loops {
        monitor.set_running(&Action::Compact, Some(ChangeId("c-1".to_owned())));
    }
    let refused = ask(&groups, NeededBy::User).unwrap_err();
    assert_eq!(refused.problem().status, 429);
    assert_eq!(refused.problem().code, "too-many-watched");
    ask(&groups, NeededBy::System).unwrap();
    assert!(groups.has("one-more"));
}
