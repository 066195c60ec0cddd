//! Issues while a member is in maintenance.

use quorate_model::{IssueCode, LockRecord, LockState, Severity};

use super::*;

#[test]
fn maintenance_mutes_member_until_it_is_overdue() {
    let cluster = TestCluster::voters(5)
        .poll()
        .later(60_000)
        .silent("n5")
        .in_maintenance("n5");
    let view = cluster.clone().view();
    assert_eq!(
        found(&view),
        [
            about(IssueCode::MemberUnreachable, "n5", Severity::Info),
            about(IssueCode::InMaintenance, "n5", Severity::Info),
        ]
    );
    assert!(view.issues.iter().all(|issue| issue.muted));
    let overdue = cluster.later(600_000).view();
    let advises_removal = [&view, &overdue].map(|view| {
        let mut steps = view.issues[0].next_steps.iter();
        steps.any(|step| step.action.is_some())
    });
    assert_eq!(advises_removal, [false, true]);
    assert_eq!(
        found(&overdue),
        [
            about(IssueCode::MemberUnreachable, "n5", Severity::Warning),
            about(IssueCode::MaintenanceOverdue, "n5", Severity::Warning),
        ]
    );
}

#[test]
fn running_member_in_maintenance_adds_no_tolerance() {
    let view = TestCluster::voters(3).in_maintenance("n3").view();
    assert_eq!(
        (view.quorum.participating, view.quorum.tolerates),
        (3, Some(0))
    );
}

#[test]
fn other_failure_during_maintenance_is_critical() {
    let cluster = TestCluster::voters(7).poll().later(6_000).silent("n4");
    let severity = |cluster: TestCluster| cluster.view().issues[0].severity;
    assert_eq!(severity(cluster.clone()), Severity::Warning);
    assert_eq!(severity(cluster.in_maintenance("n5")), Severity::Critical);
}

#[test]
fn grants_of_two_quorates_are_a_warning_that_advises_to_end_one() {
    let mut cluster = TestCluster::voters(3);
    cluster.work.lock = LockState::HeldByOther(LockRecord {
        members: "n2".to_owned(),
        is_grant: true,
        ..LockRecord::default()
    });
    for (cluster, severity, command) in [
        (cluster.clone(), Severity::Info, "ctl unblock"),
        (
            cluster.in_maintenance("n3"),
            Severity::Warning,
            "ctl maintenance end",
        ),
    ] {
        let view = cluster.view();
        let mut issues = view.issues.iter();
        let issue = issues
            .find(|issue| issue.code == IssueCode::ReservedByOther)
            .expect("the issue");
        assert_eq!(issue.severity, severity);
        let steps = format!("{:?}", issue.next_steps);
        assert!(steps.contains(command), "{steps}");
        assert_eq!(steps.contains("unblock"), severity == Severity::Info);
    }
}
