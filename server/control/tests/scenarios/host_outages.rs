//! A host fails that has a member of `blue` and one of `green`.

use std::time::Duration;

use quorate_control::{ControlError, Operator, Settings};
use quorate_model::{ActivityQuery, HostAnswer, HostOutageCause, IssueCode, Severity};
use quorate_simulated::SimulatedCluster;
use quorate_test_base::wait;

use crate::{
    fixture::{CLUSTER, Fixture, WAIT_LIMIT, settings},
    hosts::{admin_of, shared_hosts},
    notifications::{N2_SILENT, N4_SILENT, Receiver, Subject, notify},
};

const HOST: &str = "10.0.0.2";
const HOST_DOWN: Subject = (IssueCode::HostDown, None);

fn power_off(clusters: [&SimulatedCluster; 2]) {
    for cluster in clusters {
        cluster.kill("n2");
        cluster.hide("n2");
    }
}

fn start(cluster: &SimulatedCluster) {
    cluster.show("n2");
    cluster.revive("n2");
}

async fn wait_for_warnings(fixture: &Fixture, operator: &Operator, expected: &[IssueCode]) {
    let warnings = async || {
        let mut issues = fixture.control.monitor.issues(operator);
        issues.retain(|(_, issue)| issue.severity >= Severity::Warning);
        Vec::from_iter(issues.iter().map(|(_, issue)| issue.code))
    };
    wait::for_value(
        "the issues",
        WAIT_LIMIT,
        warnings,
        |codes: &Vec<IssueCode>| codes == expected,
    )
    .await;
}

fn add_green(all: &mut Settings, green: &SimulatedCluster, interval: Duration) {
    let mut other = settings(&all.data_dir, green).clusters.remove(0);
    other.registration.name = "green".into();
    other.polling.idle = interval;
    other.polling.active = interval;
    all.clusters.push(other);
}

#[tokio::test]
async fn dead_host_is_one_issue_and_one_notification() {
    let (fixture, green) = shared_hosts().await;
    let receiver = Receiver::new();
    notify(&fixture, &receiver).await;
    power_off([&fixture.cluster, &green]);
    receiver.wait_for_reports(HOST_DOWN, 1, 0).await;
    wait_for_warnings(&fixture, &fixture.ada, &[IssueCode::HostDown]).await;
    let list = fixture.control.maintenance.host_list(&fixture.ada, "");
    assert_eq!((list.up, list.total), (3, 4));
    assert_eq!(
        list.rows[0].answer,
        HostAnswer::Outage(HostOutageCause::Unreachable)
    );
    assert_eq!(list.rows[1].note, "blue and green need it");
    let query = ActivityQuery {
        limit: 100,
        ..ActivityQuery::default()
    };
    let seen = fixture
        .control
        .monitor
        .activity(&admin_of(CLUSTER), &query)
        .await;
    let seen = format!("{:?}", seen.unwrap().items);
    assert!(
        seen.contains("Notification") && !seen.contains("green"),
        "{seen}"
    );

    let (directory, cluster) = fixture.stop().await;
    let fixture = Fixture::again_with(directory, cluster, |all| {
        add_green(all, &green, Duration::from_millis(500))
    })
    .await;
    notify(&fixture, &receiver).await;
    wait_for_warnings(&fixture, &fixture.ada, &[IssueCode::HostDown]).await;
    start(&fixture.cluster);
    wait_for_warnings(&fixture, &fixture.ada, &[IssueCode::MemberUnreachable]).await;
    // Whatever the restart or the first return causes would arrive before this.
    green.kill("n4");
    receiver.wait_for_reports(N4_SILENT, 1, 0).await;
    assert_eq!(receiver.reports_about(HOST_DOWN), (1, 0));
    start(&green);
    receiver.wait_for_reports(HOST_DOWN, 1, 1).await;
    assert_eq!(receiver.reports_about(N2_SILENT), (0, 0));
}

#[tokio::test]
async fn rarely_polled_neighbor_is_polled_at_once() {
    let green = SimulatedCluster::healthy(3, 0);
    let fixture = Fixture::with(SimulatedCluster::healthy(3, 0), |all| {
        add_green(all, &green, Duration::from_secs(600))
    })
    .await;
    fixture.control.monitor.refresh(&fixture.ada, None).await;
    let receiver = Receiver::new();
    notify(&fixture, &receiver).await;
    power_off([&fixture.cluster, &green]);
    receiver.wait_for_reports(HOST_DOWN, 1, 0).await;
    assert_eq!(receiver.reports_about(N2_SILENT), (0, 0));
}

#[tokio::test]
async fn readers_of_one_cluster_keep_its_issue() {
    let (fixture, green) = shared_hosts().await;
    let mia = admin_of(CLUSTER);
    let service = &fixture.control.maintenance;
    let row = service.host(&mia, HOST).unwrap();
    assert_eq!(row.answer, HostAnswer::Unknown);
    assert!(row.verdicts.is_empty() && row.reboot.is_err() && row.replace.is_err());
    assert_eq!(service.host_list(&mia, "green").matching, 0);
    assert!(matches!(
        service.host(&mia, "10.0.0.4"),
        Err(ControlError::NotFound { .. })
    ));

    let receiver = Receiver::of_warnings_in(CLUSTER);
    notify(&fixture, &receiver).await;
    power_off([&fixture.cluster, &green]);
    receiver.wait_for_reports(N2_SILENT, 1, 0).await;
    assert_eq!(receiver.reports_about(HOST_DOWN), (0, 0));
    wait_for_warnings(&fixture, &mia, &[IssueCode::MemberUnreachable]).await;
    let seen = format!(
        "{:?} {:?}",
        service.host_list(&mia, ""),
        fixture.control.monitor.host_outages(&mia)
    );
    assert!(!seen.contains("green"), "{seen}");
}

#[tokio::test]
async fn reported_member_stays_open_when_its_host_fails() {
    let (fixture, green) = shared_hosts().await;
    let receiver = Receiver::new();
    notify(&fixture, &receiver).await;
    fixture.cluster.kill("n2");
    receiver.wait_for_reports(N2_SILENT, 1, 0).await;
    assert_eq!(receiver.reports_about(HOST_DOWN), (0, 0));
    power_off([&fixture.cluster, &green]);
    green.kill("n3");
    receiver.wait_for_reports(HOST_DOWN, 1, 0).await;
    receiver
        .wait_for_reports((IssueCode::NoQuorum, None), 1, 0)
        .await;
    assert_eq!(receiver.reports_about(N2_SILENT), (1, 0));
}

#[tokio::test]
async fn long_list_is_cut_and_the_filter_finds_the_rest() {
    let fixture = Fixture::of(SimulatedCluster::healthy(3, 100)).await;
    let list = |filter: &str| fixture.control.maintenance.host_list(&fixture.ada, filter);
    let all = list("");
    assert_eq!((all.rows.len(), all.matching), (100, 103));
    assert_eq!(list("BLUE 0.99").rows[0].summary.name, "10.0.0.99");
}
