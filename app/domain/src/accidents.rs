//! Accidents that running systems permit: how far the rules prevent or report them. The numbers are
//! part of the test names.
#![allow(clippy::expect_used)]

use quorate_model::{
    Action, ClusterView, Expectation, IssueCode, Level, Note, ReasonCode, Role, Severity, Term,
    Verdict,
};

use crate::{
    rules::{
        planning::change::{PreviewBasis, met, preview},
        preflight,
    },
    test_cluster::TestCluster,
};

mod leadership;

fn refusals(view: &ClusterView, action: &Action) -> Vec<ReasonCode> {
    preflight::check(view, action)
        .iter()
        .filter(|check| check.level == Level::Refuse)
        .map(|check| check.code)
        .collect()
}

fn demote(id: &str) -> Action {
    Action::Demote { member: id.into() }
}

fn promote(id: &str) -> Action {
    Action::Promote { member: id.into() }
}

fn becomes(id: &str, role: Role) -> Expectation {
    Expectation::MemberHasRole {
        member: Some(id.into()),
        address: None,
        role,
    }
}

fn issue(view: &ClusterView, code: IssueCode) -> &quorate_model::Issue {
    view.issues
        .iter()
        .find(|issue| issue.code == code)
        .expect("an issue")
}

#[test]
fn accident_07_fourth_voter_must_answer_and_be_in_sync() {
    let cluster = || TestCluster::voters(3).learner("n4");
    let shown = preview(&cluster().view(), &promote("n4"));
    let of = |picture: &quorate_model::Picture| {
        let quorum = &picture.quorum;
        (quorum.voters, quorum.majority, quorum.tolerates)
    };
    assert_eq!(of(&shown.before), (3, 2, Some(1)));
    assert_eq!(of(&shown.after), (4, 3, Some(1)));
    let warned = shown
        .checks
        .iter()
        .any(|check| check.level == Level::Warn && check.code == ReasonCode::EvenVoters);
    assert!(warned, "{:?}", shown.checks);
    // A silent member would use up the only failure that the cluster tolerates.
    let silent = cluster().silent("n4").view();
    assert!(refusals(&silent, &promote("n4")).contains(&ReasonCode::MemberNotSeen));
    let mut behind = cluster();
    for id in ["n1", "n2", "n3"] {
        behind = behind.indexes(id, 1_000_000, 1_000_000);
    }
    assert!(!refusals(&behind.view(), &promote("n4")).is_empty());
}

#[test]
fn accident_14_demotions_stop_before_the_last_two_voters() {
    let role =
        |cluster: TestCluster, id: &str| cluster.member(id, |member| member.role = Role::Learner);
    let mut cluster = TestCluster::voters(4).openbao();
    assert!(refusals(&cluster.clone().view(), &demote("n4")).is_empty());
    cluster = role(cluster, "n4");
    let checks = preflight::check(&cluster.clone().view(), &demote("n3"));
    assert_eq!(
        preflight::worst(&checks),
        Level::Warn,
        "tolerance ends here, and that is said"
    );
    cluster = role(cluster, "n3");
    assert_eq!(
        refusals(&cluster.view(), &demote("n2")),
        [ReasonCode::LastVoter]
    );
}

#[test]
fn accident_15_leader_is_not_demoted_while_change_is_pending() {
    let cluster = TestCluster::voters(4).openbao();
    assert_eq!(
        refusals(&cluster.clone().view(), &demote("n1")),
        [ReasonCode::IsLeader]
    );
    let view = cluster.with_pending_role("n1", Role::Learner).view();
    let pending_issue = issue(&view, IssueCode::RoleChangePending);
    assert_eq!(pending_issue.severity, Severity::Warning);
    assert!(
        pending_issue.text.contains("as soon as leadership moves"),
        "{}",
        pending_issue.text
    );
    let waits = met(&becomes("n1", Role::Learner), &view).expect_err("not done");
    assert!(waits.contains("not applied it yet"), "{waits}");
    assert!(waits.contains("n1 is the leader"), "{waits}");
}

#[test]
fn accident_17_pending_promotion_reports_its_reason() {
    let cluster = TestCluster::voters(3)
        .learner("n4")
        .openbao()
        .poll()
        .later(6_000);
    let view = cluster
        .with_pending_role("n4", Role::Voter)
        .note(Note::BackendUnhealthy {
            text: "autopilot holds n2 unhealthy.".to_owned(),
        })
        .view();
    let waits = met(&becomes("n4", Role::Voter), &view).expect_err("not done yet");
    assert!(waits.contains("accepted"), "{waits}");
    assert!(waits.contains("autopilot holds n2 unhealthy"), "{waits}");
    assert_eq!(
        issue(&view, IssueCode::BackendUnhealthy).severity,
        Severity::Info
    );
    assert_eq!(view.verdict, Verdict::Ok, "an opinion alone is no risk");
}

#[test]
fn accident_18_removal_needs_member_present_then_gone() {
    let view = TestCluster::voters(4).view();
    let unknown = Action::Remove {
        member: "zz".into(),
    };
    assert_eq!(refusals(&view, &unknown), [ReasonCode::MemberUnknown]);
    let gone = Expectation::MemberGone {
        member: "n4".into(),
    };
    assert!(met(&gone, &view).is_err());
    assert_eq!(met(&gone, &TestCluster::voters(3).view()), Ok(()));
}

#[test]
fn accident_19_join_as_voter_instead_of_learner_fails() {
    let joined = Expectation::MemberHasRole {
        member: None,
        address: Some("https://n4.example:8200/".to_owned()),
        role: Role::Learner,
    };
    let waits = met(&joined, &TestCluster::voters(4).openbao().view()).expect_err("wrong role");
    assert_eq!(waits, "n4 joined as a voter instead of a learner.");
    assert_eq!(
        met(
            &joined,
            &TestCluster::voters(3).learner("n4").openbao().view()
        ),
        Ok(())
    );
}

#[test]
fn accident_20_join_without_effect_fails() {
    let again = Action::AddLearner {
        address: "https://n3.example:8200".to_owned(),
        member: None,
    };
    let view = TestCluster::voters(3).openbao().view();
    assert_eq!(refusals(&view, &again), [ReasonCode::AlreadyMember]);
    let joined = Expectation::MemberHasRole {
        member: None,
        address: Some("https://n9.example:8200".to_owned()),
        role: Role::Learner,
    };
    assert!(
        met(&joined, &view)
            .expect_err("not there")
            .contains("is not in the Raft configuration yet.")
    );
}

#[test]
fn accident_22_snapshot_needs_receipt_and_agreed_leader() {
    let view = TestCluster::voters(3).openbao().silent("n1").view();
    assert_eq!(
        refusals(&view, &Action::Snapshot),
        [ReasonCode::NoAgreedLeader]
    );
    let preview = preview(&TestCluster::voters(3).openbao().view(), &Action::Snapshot);
    let check = preview.steps.last().expect("a check");
    assert_eq!(check.rest, "the complete file against its own checksums");
}

#[test]
fn accident_30_rejects_promotion_of_dead_learner() {
    let view = TestCluster::voters(4)
        .learner("n5")
        .progress("n5", 100)
        .silent("n5")
        .view();
    assert!(refusals(&view, &promote("n5")).contains(&ReasonCode::MemberNotSeen));
}

#[test]
fn accident_31_one_voter_change_at_a_time() {
    let learners = TestCluster::voters(3).learner("n9").learner("n10");
    let view = learners.clone().with_pending_role("n9", Role::Voter).view();
    assert!(refusals(&view, &promote("n10")).contains(&ReasonCode::RoleChangePending));
    let joint = learners.joint(&["n1 n2 n3", "n1 n2 n3 n9"]).view();
    assert!(refusals(&joint, &promote("n10")).contains(&ReasonCode::JointConfiguration));
    assert_eq!(
        issue(&joint, IssueCode::JointConfiguration).severity,
        Severity::Warning
    );
}

#[test]
fn accident_34_changes_without_effect_are_refused() {
    let view = TestCluster::voters(4).learner("n5").view();
    assert_eq!(refusals(&view, &demote("n5")), [ReasonCode::AlreadyLearner]);
    let moved = Action::AddLearner {
        address: "http://elsewhere:1".to_owned(),
        member: Some("n5".into()),
    };
    assert_eq!(refusals(&view, &moved), [ReasonCode::AlreadyMember]);
}

#[test]
fn accident_39_unknown_outcome_needs_new_poll() {
    let becomes = becomes("n4", Role::Voter);
    let done = TestCluster::voters(4);
    assert_eq!(met(&becomes, &done.clone().view()), Ok(()));
    let old = met(&becomes, &done.clone().view_after(2_500)).expect_err("too old");
    assert!(old.contains("A newer one is needed"), "{old}");
    let leaderless = met(&becomes, &done.silent("n1").view()).expect_err("no leader");
    assert!(leaderless.contains("No confirmed leader"), "{leaderless}");
}

#[test]
fn accident_40_cluster_change_invalidates_preview() {
    let action = promote("n5");
    let basis = |cluster: TestCluster| {
        let view = cluster.view();
        let checks = preflight::check(&view, &action);
        PreviewBasis::of(&view, &action, &checks)
    };
    let healthy = || TestCluster::voters(4).learner("n5").learner("n6");
    let basis_before = basis(healthy());
    assert!(basis_before.moved(&basis(healthy())).is_empty());
    let table = [
        (
            "another membership",
            healthy().learner("n7"),
            "The membership has changed",
        ),
        (
            "another leader",
            elected(healthy()),
            "The leader has changed",
        ),
        ("a voter lost", healthy().silent("n4"), "has become worse"),
        (
            "another change",
            healthy().running(),
            "another change is running",
        ),
    ];
    for (name, cluster, words) in table {
        let moved = basis_before.moved(&basis(cluster)).join(" ");
        assert!(moved.contains(words), "{name}: {moved}");
    }
}

/// n2 leads in a later term.
fn elected(cluster: TestCluster) -> TestCluster {
    let cluster = cluster
        .says("n1", |says| says.claims_leadership = false)
        .claims("n2", 5);
    ["n1", "n3", "n4", "n5", "n6"]
        .into_iter()
        .fold(cluster, |cluster, id| {
            cluster.says(id, |says| {
                says.names_leader = Some("n2".into());
                says.term = Some(Term(5));
            })
        })
}
