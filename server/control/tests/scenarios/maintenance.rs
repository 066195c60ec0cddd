//! Who is granted maintenance, and what it changes while it lasts.

use futures::future::join_all;
use quorate_control::ControlError;
use quorate_model::{
    AccessRole, Action, ClusterSelector, ClusterView, Expect, Grant, IssueCode, Level, Maintenance,
    MaintenanceEnd, MaintenanceRequest, MaintenanceState, MaintenanceTarget, ReasonCode, Severity,
    StopPreview,
};
use quorate_simulated::SimulatedCluster;
use quorate_test_base::wait;

use crate::{
    approvals::HOUR_MS,
    fixture::{CLUSTER, Fixture, WAIT_LIMIT, granted, person, remove, settings},
    notifications::{N2_SILENT, N4_SILENT, Receiver, notify},
};

const OTHER_CLUSTER: &str = "green";

pub fn request(member: &str) -> MaintenanceRequest {
    request_in(CLUSTER, member)
}

fn request_in(cluster: &str, member: &str) -> MaintenanceRequest {
    request_for(MaintenanceTarget::Members {
        cluster: cluster.into(),
        members: vec![member.to_owned()],
    })
}

/// The host of `n3` in both clusters.
pub fn host_request(wait_ms: Option<u64>) -> MaintenanceRequest {
    let host = "10.0.0.3".to_owned();
    MaintenanceRequest {
        wait_ms,
        ..request_for(MaintenanceTarget::Host { host })
    }
}

fn request_for(target: MaintenanceTarget) -> MaintenanceRequest {
    MaintenanceRequest {
        target,
        duration_ms: HOUR_MS,
        reason: "kernel update".to_owned(),
        ticket: None,
        holder: None,
        wait_ms: None,
        force: false,
        expect: Expect::Nothing,
        boot_id: None,
    }
}

async fn start(
    fixture: &Fixture,
    request: &MaintenanceRequest,
) -> Result<Maintenance, ControlError> {
    fixture
        .control
        .maintenance
        .start(&fixture.ada, request)
        .await
}

pub async fn grant(fixture: &Fixture, request: &MaintenanceRequest) -> Maintenance {
    let maintenance = start(fixture, request).await.unwrap();
    assert_eq!(maintenance.state, MaintenanceState::Active);
    maintenance
}

/// Expects a refusal.
pub async fn blocked(fixture: &Fixture, request: &MaintenanceRequest) -> StopPreview {
    match start(fixture, request).await {
        Err(ControlError::Blocked { preview }) => *preview,
        other => panic!("{other:?}"),
    }
}

#[track_caller]
pub fn assert_refused_for(preview: &StopPreview, code: ReasonCode) {
    let mut refusals = preview
        .clusters
        .iter()
        .flat_map(|verdict| verdict.checks_of(Level::Refuse));
    assert!(refusals.any(|check| check.code == code), "{preview:#?}");
}

pub async fn end(fixture: &Fixture, maintenance: &Maintenance, how: MaintenanceEnd) -> Maintenance {
    fixture
        .control
        .maintenance
        .end(&fixture.ada, &maintenance.id, how)
        .await
        .unwrap()
}

/// Saves the wait of an ordinary end.
pub async fn end_at_once(fixture: &Fixture, maintenance: &Maintenance) {
    let how = MaintenanceEnd::FORCE;
    assert_eq!(
        end(fixture, maintenance, how).await.state,
        MaintenanceState::Ended
    );
}

pub async fn current(fixture: &Fixture, maintenance: &Maintenance) -> Maintenance {
    fixture
        .control
        .maintenance
        .get(&fixture.ada, &maintenance.id)
        .await
        .unwrap()
}

pub async fn wait_for_state(
    fixture: &Fixture,
    maintenance: &Maintenance,
    state: MaintenanceState,
) -> Maintenance {
    wait::for_some(
        &format!("the maintenance is {state:?}"),
        WAIT_LIMIT,
        async || {
            Some(current(fixture, maintenance).await)
                .filter(|maintenance| maintenance.state == state)
        },
    )
    .await
}

/// Kills a member, and waits until Quorate reports it.
pub async fn kill(fixture: &Fixture, member: &str) -> ClusterView {
    fixture.cluster.kill(member);
    let is_reported = |view: &ClusterView| {
        view.issues.iter().any(|issue| {
            issue.code == IssueCode::MemberUnreachable && issue.member == Some(member.into())
        })
    };
    fixture.wait_for_view(is_reported).await
}

/// Two clusters of three voters on the same three hosts.
async fn two_clusters() -> Fixture {
    Fixture::with(SimulatedCluster::healthy(3, 0), |first| {
        let mut other = settings(&first.data_dir, &SimulatedCluster::healthy(3, 0)).clusters;
        other[0].registration.name = OTHER_CLUSTER.into();
        first.clusters.append(&mut other);
    })
    .await
}

fn reserved_in(fixture: &Fixture, cluster: &str) -> Vec<String> {
    let view = fixture.control.monitor.view_now(&fixture.ada, cluster);
    view.unwrap()
        .maintenance
        .into_iter()
        .map(|reservation| reservation.member.0)
        .collect()
}

#[tokio::test]
async fn second_voter_waits_although_quorum_would_hold() {
    let fixture = Fixture::of(SimulatedCluster::healthy(5, 1)).await;
    let first = grant(&fixture, &request("n2")).await;
    let preview = blocked(&fixture, &request("n3")).await;
    assert_refused_for(&preview, ReasonCode::InMaintenance);
    assert_eq!(preview.clusters[0].blocking, ["n2".into()]);
    // A learner has no vote.
    grant(&fixture, &request("n6")).await;
    end_at_once(&fixture, &first).await;
    grant(&fixture, &request("n3")).await;
}

#[tokio::test]
async fn exactly_one_concurrent_request_is_granted() {
    let fixture = Fixture::of(SimulatedCluster::healthy(5, 0)).await;
    let requests = ["n1", "n2", "n3", "n4", "n5"].map(request);
    let results = join_all(requests.iter().map(|request| start(&fixture, request))).await;
    let is_blocked = |result: &&Result<_, _>| matches!(result, Err(ControlError::Blocked { .. }));
    assert_eq!(results.iter().filter(is_blocked).count(), 4, "{results:?}");
    assert_eq!(reserved_in(&fixture, CLUSTER).len(), 1);
}

#[tokio::test]
async fn host_is_granted_in_all_clusters_or_none() {
    let fixture = two_clusters().await;
    let other = grant(&fixture, &request_in(OTHER_CLUSTER, "n2")).await;
    let preview = blocked(&fixture, &host_request(None)).await;
    let blocking: Vec<_> = preview
        .clusters
        .iter()
        .filter(|verdict| !verdict.ready)
        .map(|verdict| verdict.cluster.as_str())
        .collect();
    assert_eq!(blocking, [OTHER_CLUSTER]);
    assert!(reserved_in(&fixture, CLUSTER).is_empty());

    end_at_once(&fixture, &other).await;
    grant(&fixture, &host_request(None)).await;
    assert_eq!(reserved_in(&fixture, CLUSTER), ["n3"]);
    assert_eq!(reserved_in(&fixture, OTHER_CLUSTER), ["n3"]);
}

#[tokio::test]
async fn host_needs_permission_in_all_its_clusters() {
    let fixture = two_clusters().await;
    // The second caller cannot even see the other cluster, which still needs the host.
    for other_grant in [Some(Grant::everywhere(AccessRole::Viewer)), None] {
        let own = Grant {
            role: AccessRole::Maintainer,
            selector: ClusterSelector::new(&[CLUSTER], &[]),
        };
        let caller = granted("mia", [own].into_iter().chain(other_grant).collect());
        let request = host_request(None);
        let refused = fixture.control.maintenance.start(&caller, &request).await;
        assert!(
            matches!(refused, Err(ControlError::NotAllowed { .. })),
            "{refused:?}"
        );
        assert!(fixture.control.maintenance.open(&fixture.ada).is_empty());
    }
}

#[tokio::test]
async fn blocked_request_holds_up_nobody() {
    let fixture = two_clusters().await;
    kill(&fixture, "n2").await;
    let host = start(&fixture, &host_request(Some(HOUR_MS))).await.unwrap();
    assert_eq!(host.state, MaintenanceState::Waiting);
    grant(&fixture, &request_in(OTHER_CLUSTER, "n2")).await;
    assert_eq!(
        current(&fixture, &host).await.state,
        MaintenanceState::Waiting
    );
}

#[tokio::test]
async fn overtaken_host_request_gets_its_turn() {
    let fixture = two_clusters().await;
    let first = grant(&fixture, &request("n2")).await;
    let host = start(&fixture, &host_request(Some(HOUR_MS))).await.unwrap();
    let overtaking = grant(&fixture, &request_in(OTHER_CLUSTER, "n2")).await;
    end_at_once(&fixture, &first).await;
    // Otherwise the two clusters could take turns for ever.
    let preview = blocked(&fixture, &request("n2")).await;
    assert_refused_for(&preview, ReasonCode::EarlierRequest);
    end_at_once(&fixture, &overtaking).await;
    wait_for_state(&fixture, &host, MaintenanceState::Active).await;
}

#[tokio::test]
async fn leadership_moves_before_the_grant() {
    let fixture = Fixture::small().await;
    grant(&fixture, &request("n1")).await;
    assert_ne!(fixture.cluster.leader().unwrap().as_str(), "n1");
    let sent = fixture.cluster.sent();
    assert!(matches!(&sent[..], [step] if matches!(step.action, Action::Transfer { .. })));
}

#[tokio::test]
async fn running_member_in_maintenance_counts_as_stopped() {
    let fixture = Fixture::small().await;
    let refusals = async |action: Action| -> Vec<ReasonCode> {
        fixture
            .control
            .changes
            .preview(&fixture.ada, CLUSTER, &action)
            .await
            .unwrap()
            .checks
            .into_iter()
            .filter(|check| check.level == Level::Refuse)
            .map(|check| check.code)
            .collect()
    };
    assert!(refusals(remove("n2")).await.is_empty());
    grant(&fixture, &request("n3")).await;
    assert_eq!(fixture.settled().await.quorum.tolerates, Some(0));
    assert!(
        refusals(remove("n2"))
            .await
            .contains(&ReasonCode::QuorumWouldBeLost)
    );
    assert!(!refusals(crate::fixture::transfer("n3")).await.is_empty());
}

#[tokio::test]
async fn own_failure_is_muted_and_another_is_critical() {
    let fixture = Fixture::of(SimulatedCluster::healthy(5, 0)).await;
    let receiver = Receiver::new();
    notify(&fixture, &receiver).await;
    grant(&fixture, &request("n2")).await;
    let view = kill(&fixture, "n2").await;
    let own = view.issue(IssueCode::MemberUnreachable).unwrap();
    assert_eq!((own.muted, own.severity), (true, Severity::Info));
    assert!(view.issue(IssueCode::InMaintenance).unwrap().muted);

    kill(&fixture, "n4").await;
    let is_critical = |view: &ClusterView| {
        view.issues
            .iter()
            .any(|issue| issue.member == Some("n4".into()) && issue.severity == Severity::Critical)
    };
    fixture.wait_for_view(is_critical).await;
    receiver.wait_for_reports(N4_SILENT, 1, 0).await;
    assert_eq!(receiver.reports_about(N2_SILENT), (0, 0));
    assert_eq!(
        receiver.reports_about((IssueCode::InMaintenance, Some("n2"))),
        (0, 0)
    );
}

#[tokio::test]
async fn only_the_down_voter_may_stop() {
    let fixture = Fixture::small().await;
    kill(&fixture, "n3").await;
    let preview = blocked(&fixture, &request("n2")).await;
    assert_refused_for(&preview, ReasonCode::QuorumWouldBeLost);
    assert!(!preview.clusters[0].is_final);
    grant(&fixture, &request("n3")).await;
}

#[tokio::test]
async fn one_or_two_voters_are_refused_at_once() {
    for voters in [1, 2] {
        let fixture = Fixture::of(SimulatedCluster::healthy(voters, 0)).await;
        let waiting = MaintenanceRequest {
            wait_ms: Some(HOUR_MS),
            ..request("n1")
        };
        let preview = blocked(&fixture, &waiting).await;
        assert_refused_for(&preview, ReasonCode::TooFewVoters);
        let verdict = &preview.clusters[0];
        assert!(
            verdict.is_final && verdict.text.contains("--force"),
            "{verdict:?}"
        );
    }
}

#[tokio::test]
async fn only_administrators_force_and_it_is_audited() {
    let fixture = Fixture::of(SimulatedCluster::healthy(2, 0)).await;
    let forced = MaintenanceRequest {
        force: true,
        ..request("n2")
    };
    let olga = person("olga", AccessRole::Operator);
    let refused = fixture.control.maintenance.start(&olga, &forced).await;
    assert!(matches!(refused, Err(ControlError::NotAllowed { .. })));
    let maintenance = grant(&fixture, &forced).await;
    let entries = fixture.entries().await;
    assert!(
        entries
            .iter()
            .any(|entry| entry.action == "maintenance_forced")
    );

    let how = MaintenanceEnd::FORCE;
    let refused = fixture
        .control
        .maintenance
        .end(&olga, &maintenance.id, how)
        .await;
    assert!(matches!(refused, Err(ControlError::NotAllowed { .. })));
}

#[tokio::test]
async fn request_needs_reason_duration_and_known_member() {
    let fixture = Fixture::small().await;
    for (reason, duration_ms) in [
        (" ", HOUR_MS),
        ("two\nlines", HOUR_MS),
        ("because", 0),
        ("because", 8 * 24 * HOUR_MS),
    ] {
        let reason = reason.to_owned();
        let invalid = MaintenanceRequest {
            reason,
            duration_ms,
            ..request("n2")
        };
        let refused = start(&fixture, &invalid).await;
        assert!(
            matches!(refused, Err(ControlError::Invalid { .. })),
            "{invalid:?}: {refused:?}"
        );
    }
    let refused = start(&fixture, &request("n9")).await;
    assert!(matches!(refused, Err(ControlError::NotFound { .. })));
}
