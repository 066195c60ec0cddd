//! A table per rule: what it refuses, warns of and allows.

use super::*;
use crate::test_cluster::TestCluster;
use crate::types::Kind;
use crate::types::{Answer, Note, Role, Term};

mod etcd;
mod openziti;

fn promote(id: &str) -> Action {
    Action::Promote { member: id.into() }
}
fn demote(id: &str) -> Action {
    Action::Demote { member: id.into() }
}
fn remove(id: &str) -> Action {
    Action::Remove { member: id.into() }
}
fn transfer(id: &str) -> Action {
    Action::Transfer {
        member: Some(id.into()),
    }
}
const AWAY: Action = Action::Transfer { member: None };
fn add(address: &str, id: Option<&str>) -> Action {
    Action::AddLearner {
        address: address.to_owned(),
        member: id.map(MemberId::from),
    }
}
fn fresh() -> Action {
    add("https://n9.example:8200", None)
}

fn codes(checks: &[Check], level: super::Level) -> Vec<ReasonCode> {
    checks
        .iter()
        .filter(|check| check.level == level)
        .map(|check| check.code)
        .collect()
}

#[track_caller]
fn refused(view: &ClusterView, action: &Action, code: ReasonCode) {
    let checks = check(view, action);
    assert!(
        codes(&checks, super::Level::Refuse).contains(&code),
        "{action:?}: {checks:#?}"
    );
    assert_eq!(
        checks.first().map(|check| check.level),
        Some(super::Level::Refuse)
    );
}

#[track_caller]
fn warned(view: &ClusterView, action: &Action, code: ReasonCode) {
    let checks = check(view, action);
    assert!(
        codes(&checks, super::Level::Warn).contains(&code),
        "{action:?}: {checks:#?}"
    );
    assert_ne!(
        worst(&checks),
        super::Level::Refuse,
        "{action:?}: {checks:#?}"
    );
}

#[track_caller]
fn allowed(view: &ClusterView, action: &Action) {
    let checks = check(view, action);
    assert_eq!(
        worst(&checks),
        super::Level::Allow,
        "{action:?}: {checks:#?}"
    );
}

/// Four voters and two learners: no action is short of members.
fn roomy() -> TestCluster {
    TestCluster::voters(4).learner("n5").learner("n6")
}

fn every_action() -> Vec<Action> {
    vec![
        fresh(),
        promote("n5"),
        demote("n3"),
        remove("n3"),
        remove("n5"),
        transfer("n2"),
        Action::Snapshot,
    ]
}

#[test]
fn harmless_changes_are_allowed() {
    let view = roomy().view();
    for action in every_action() {
        allowed(&view, &action);
    }
    let view = TestCluster::voters(2).learner("n3").view();
    warned(&view, &remove("n2"), ReasonCode::NoTolerance);
}

#[test]
fn voter_that_does_not_replicate_counts_for_no_majority() {
    let cut_off = TestCluster::voters(3)
        .learner("n4")
        .names("n3", None)
        .view();
    for action in [remove("n2"), demote("n2")] {
        refused(&cut_off, &action, ReasonCode::QuorumWouldBeLost);
        refused(&cut_off, &action, ReasonCode::MemberNotReplicating);
    }
    warned(&cut_off, &remove("n3"), ReasonCode::NoTolerance);
    warned(&cut_off, &promote("n4"), ReasonCode::MemberNotReplicating);
    let named = TestCluster::voters(5).names("n4", Some("n2")).view();
    warned(&named, &remove("n2"), ReasonCode::MemberNotReplicating);
    let spoken = check(&named, &remove("n2"));
    assert!(spoken.iter().any(|check| check.text
        == "n4 runs but does not replicate: it follows n2, not the confirmed leader."));
}

#[test]
fn transfer_needs_proof_of_its_target_only() {
    let view = TestCluster::voters(5).view();
    let proven = ["n2".into()];
    assert_eq!(check_proven(&view, &transfer("n2"), &proven), None);
    assert!(check_proven(&view, &transfer("n3"), &proven).is_some());
    assert!(check_proven(&view, &remove("n3"), &proven).is_some());
}

#[test]
fn promotion_needs_proof_of_the_promoted_member() {
    let view = TestCluster::voters(3).learner("n4").view();
    let voters = ["n2".into(), "n3".into()];
    assert!(check_proven(&view, &promote("n4"), &voters).is_some());
    let all = ["n2".into(), "n3".into(), "n4".into()];
    assert_eq!(check_proven(&view, &promote("n4"), &all), None);
    // Promoting the leader cancels its pending demotion.
    let leader = TestCluster::voters(3)
        .with_pending_role("n1", Role::Learner)
        .view();
    assert_eq!(check_proven(&leader, &promote("n1"), &voters), None);
}

#[test]
fn step_down_of_a_demoted_leader_needs_the_other_voters() {
    let cluster = TestCluster::voters(3)
        .openbao()
        .with_pending_role("n1", Role::Learner);
    let view = cluster.view();
    assert_eq!(required_voters(&view, &AWAY), ["n2".into(), "n3".into()]);
    assert!(check_proven(&view, &AWAY, &["n2".into()]).is_some());
    assert_eq!(
        check_proven(&view, &AWAY, &["n2".into(), "n3".into()]),
        None
    );
    assert!(required_voters(&TestCluster::voters(3).view(), &AWAY).is_empty());
}

#[test]
fn refuses_changes_without_reliable_status() {
    use ReasonCode::{NoAgreedLeader, NoQuorum, NotSupported, PollTooOld, ReadOnly};
    let unsupported = {
        let mut view = roomy().view();
        view.capabilities.clear();
        view
    };
    let two_silent = roomy().silent("n2").silent("n3").view();
    let table = [
        (roomy().read_only().view(), ReadOnly),
        (unsupported, NotSupported),
        (roomy().view_after(2_001), PollTooOld),
        (roomy().silent("n1").view(), NoAgreedLeader),
        (roomy().claims("n2", 4).view(), NoAgreedLeader),
        (two_silent, NoQuorum),
    ];
    for (view, code) in &table {
        for action in every_action() {
            refused(view, &action, *code);
        }
    }
}

#[test]
fn refuses_all_changes_before_first_poll() {
    let mut state = roomy().state();
    state.observation = None;
    let view = crate::rules::view::render(&state, crate::test_cluster::FIRST_POLL);
    for action in every_action() {
        assert_eq!(check(&view, &action).len(), 1);
        refused(&view, &action, ReasonCode::NotPolledYet);
    }
}

#[test]
fn running_change_blocks_all_but_snapshots() {
    let view = roomy().running().view();
    for action in every_action().into_iter().filter(Action::is_exclusive) {
        refused(&view, &action, ReasonCode::ChangeRunning);
    }
    allowed(&view, &Action::Snapshot);
}

#[test]
fn joint_configuration_blocks_all_but_snapshots() {
    let view = roomy().joint(&["n1 n2 n3", "n1 n2 n3 n4"]).view();
    for action in every_action().into_iter().filter(Action::is_exclusive) {
        refused(&view, &action, ReasonCode::JointConfiguration);
    }
    allowed(&view, &Action::Snapshot);
}

#[test]
fn differing_membership_of_voter_blocks_other_changes() {
    let differs = |id: &str| {
        roomy()
            .note(Note::ViewsDiffer {
                members: vec![id.into()],
            })
            .view()
    };
    refused(&differs("n3"), &promote("n5"), ReasonCode::ViewsDiffer);
    warned(&differs("n3"), &remove("n3"), ReasonCode::ViewsDiffer);
    warned(&differs("n6"), &promote("n5"), ReasonCode::ViewsDiffer);
}

#[test]
fn promotion_needs_answering_learner_in_sync() {
    use ReasonCode::{
        AlreadyVoter, LagUnknown, MemberNotSeen, MemberUnconfirmed, MemberUnknown, TooFarBehind,
    };
    let silent = |text: &str| text.to_owned();
    let table = [
        (roomy(), "zz", MemberUnknown),
        (roomy(), "n2", AlreadyVoter),
        (roomy().silent("n5"), "n5", MemberNotSeen),
        (
            roomy().silent("n5").progress("n5", 100),
            "n5",
            MemberNotSeen,
        ),
        (roomy().answer("n5", Answer::Sealed), "n5", MemberNotSeen),
        (
            roomy().answer("n5", Answer::NotStarted),
            "n5",
            MemberNotSeen,
        ),
        (
            roomy().answer("n5", Answer::Denied(silent("403"))),
            "n5",
            MemberNotSeen,
        ),
        (
            roomy().answer("n5", Answer::InvalidResponse(silent("not JSON"))),
            "n5",
            MemberNotSeen,
        ),
        (
            roomy().answer("n5", Answer::NotAsked),
            "n5",
            MemberUnconfirmed,
        ),
        (roomy().contact("n5", 10_001), "n5", MemberNotSeen),
        (roomy().names("n5", Some("n2")), "n5", MemberNotSeen),
        (
            roomy().says("n5", |s| s.fault = Some("stopped".to_owned())),
            "n5",
            MemberNotSeen,
        ),
        (roomy().silent("n5"), "n5", LagUnknown),
        (
            roomy().says("n5", |s| {
                s.last_index = None;
                s.applied_index = None;
            }),
            "n5",
            LagUnknown,
        ),
        (
            roomy()
                .indexes("n1", 1_101, 1_101)
                .indexes("n5", 1_000, 1_000),
            "n5",
            TooFarBehind,
        ),
    ];
    for (cluster, id, code) in table {
        refused(&cluster.view(), &promote(id), code);
    }
    let at_the_limit = roomy()
        .indexes("n1", 1_100, 1_100)
        .indexes("n5", 1_000, 1_000);
    allowed(&at_the_limit.view(), &promote("n5"));
    // OpenBao's followers call the leader only every five seconds.
    let rare = roomy().openbao().contact("n5", 5_000).view();
    allowed(&rare, &promote("n5"));
}

#[test]
fn leader_is_neither_demoted_nor_removed() {
    let view = roomy().view();
    refused(&view, &demote("n1"), ReasonCode::IsLeader);
    refused(&view, &remove("n1"), ReasonCode::IsLeader);
}

#[test]
fn refuses_changes_without_effect() {
    let view = roomy().view();
    refused(&view, &demote("n5"), ReasonCode::AlreadyLearner);
    refused(&view, &demote("zz"), ReasonCode::MemberUnknown);
    refused(&view, &remove("zz"), ReasonCode::MemberUnknown);
    refused(
        &view,
        &add("https://n9.example", Some("n5")),
        ReasonCode::AlreadyMember,
    );
    refused(
        &view,
        &add("https://N5.example:8200/", None),
        ReasonCode::AlreadyMember,
    );
    refused(
        &view,
        &add("10.0.0.1:n5", Some("n9")),
        ReasonCode::AlreadyMember,
    );
}

#[test]
fn refuses_changes_that_lose_the_majority() {
    // Voters, silent voters, the action, the expected reason.
    let lost = [
        (3, "n3", demote("n2")),
        (3, "n3", remove("n2")),
        (5, "n4 n5", demote("n2")),
        (5, "n4 n5", remove("n3")),
    ];
    for (voters, silent, action) in lost {
        let cluster = silent
            .split(' ')
            .fold(TestCluster::voters(voters), TestCluster::silent);
        refused(&cluster.view(), &action, ReasonCode::QuorumWouldBeLost);
    }
    let kept = [
        (3, "n3", remove("n3"), ReasonCode::RemovesSilentMember),
        (3, "n3", demote("n3"), ReasonCode::NoTolerance),
        (5, "n4 n5", remove("n5"), ReasonCode::EvenVoters),
        (5, "n5", demote("n4"), ReasonCode::ToleranceFalls),
    ];
    for (voters, silent, action, code) in kept {
        let cluster = silent
            .split(' ')
            .fold(TestCluster::voters(voters), TestCluster::silent);
        warned(&cluster.view(), &action, code);
    }
}

#[test]
fn last_two_voters_are_kept() {
    let single = TestCluster::voters(1).learner("n2").view();
    refused(&single, &demote("n1"), ReasonCode::LastVoter);
    refused(&single, &remove("n1"), ReasonCode::LastVoter);
    let two = TestCluster::voters(2).learner("n3").view();
    refused(&two, &demote("n2"), ReasonCode::LastVoter);
}

#[test]
fn warns_of_reduced_tolerance() {
    let three = || TestCluster::voters(3).learner("n4").learner("n5");
    warned(&three().view(), &promote("n4"), ReasonCode::EvenVoters);
    warned(&three().view(), &demote("n3"), ReasonCode::ToleranceFalls);
    warned(&three().view(), &demote("n3"), ReasonCode::NoTolerance);
    warned(
        &TestCluster::voters(5).learner("n6").view(),
        &remove("n6"),
        ReasonCode::NoSpare,
    );
    let zones = roomy()
        .zone("n1", "eu1")
        .zone("n2", "eu1")
        .zone("n3", "eu2")
        .zone("n4", "eu1");
    warned(
        &zones.clone().view(),
        &demote("n3"),
        ReasonCode::LastVoterOfZone,
    );
    allowed(&zones.view(), &demote("n4"));
    let one_zone = roomy().zone("n3", "eu1");
    allowed(&one_zone.view(), &demote("n3"));
}

#[test]
fn growing_lag_only_warns() {
    let mut cluster = roomy();
    for (index, seconds) in [(160, 0), (150, 10), (140, 20)] {
        for voter in ["n1", "n2", "n3", "n4"] {
            cluster = cluster.indexes(voter, 200, 200);
        }
        let behind = cluster.indexes("n5", index, index);
        cluster = behind.later(seconds * 1_000).poll();
    }
    warned(
        &cluster.later(1_000).view(),
        &promote("n5"),
        ReasonCode::LagGrowing,
    );
}

#[test]
fn unhealthy_backend_warns_after_settling() {
    let note = Note::BackendUnhealthy {
        text: "n2 is unhealthy.".to_owned(),
    };
    let cluster = roomy().openbao().poll().later(6_000).note(note);
    warned(
        &cluster.view(),
        &promote("n5"),
        ReasonCode::BackendUnhealthy,
    );
}

#[test]
fn pending_role_changes_restrict_other_changes() {
    use ReasonCode::RoleChangePending;
    let view = roomy().with_pending_role("n5", Role::Voter).view();
    refused(&view, &promote("n5"), RoleChangePending);
    refused(&view, &promote("n6"), RoleChangePending);
    refused(&view, &demote("n3"), RoleChangePending);
    refused(&view, &remove("n3"), RoleChangePending);
    warned(&view, &demote("n5"), RoleChangePending);
    allowed(&view, &remove("n5"));
    let view = roomy().with_pending_role("n3", Role::Learner).view();
    refused(&view, &demote("n3"), RoleChangePending);
    warned(&view, &promote("n3"), RoleChangePending);
    allowed(&view, &remove("n3"));
    let leader = roomy().with_pending_role("n1", Role::Learner).view();
    warned(&leader, &promote("n1"), RoleChangePending);
    warned(&leader, &transfer("n2"), RoleChangePending);
    let tight = TestCluster::voters(3)
        .silent("n3")
        .with_pending_role("n1", Role::Learner)
        .view();
    refused(&tight, &transfer("n2"), ReasonCode::QuorumWouldBeLost);
}

#[test]
fn transfer_needs_voter_that_can_take_over() {
    use ReasonCode::{
        LagUnknown, MemberUnknown, NoOtherVoter, TargetIsLeader, TargetLagging, TargetNotNamed,
        TargetNotSeen, TargetNotVoter,
    };
    let three = || TestCluster::voters(3).learner("n4");
    let table = [
        (three(), transfer("zz"), MemberUnknown),
        (three(), transfer("n1"), TargetIsLeader),
        (three(), transfer("n4"), TargetNotVoter),
        (
            three().with("n5", Role::Witness),
            transfer("n5"),
            TargetNotVoter,
        ),
        (three().silent("n2"), transfer("n2"), TargetNotSeen),
        (
            three().answer("n2", Answer::Sealed),
            transfer("n2"),
            TargetNotSeen,
        ),
        (
            three().names("n2", Some("n3")),
            transfer("n2"),
            TargetNotSeen,
        ),
        // Cut off from the leader: it answers, has no lag, and has started to search for another
        // leader.
        (three().names("n2", None), transfer("n2"), TargetNotSeen),
        (
            three().names("n2", None).says("n2", |s| s.term = None),
            transfer("n2"),
            TargetNotSeen,
        ),
        (
            three().says("n2", |s| s.term = Some(Term(3))),
            transfer("n2"),
            TargetNotSeen,
        ),
        (
            three().indexes("n1", 999, 999),
            transfer("n2"),
            TargetLagging,
        ),
        (three().contact("n2", 2_001), transfer("n2"), TargetLagging),
        (
            three().says("n2", |s| {
                s.last_index = None;
                s.applied_index = None;
            }),
            transfer("n2"),
            LagUnknown,
        ),
        (three(), AWAY, TargetNotNamed),
        (
            TestCluster::voters(1).learner("n2"),
            transfer("n2"),
            NoOtherVoter,
        ),
    ];
    for (cluster, action, code) in table {
        refused(&cluster.view(), &action, code);
    }
    allowed(&three().view(), &transfer("n2"));
    // A backend that reports no terms is not asked for them.
    let termless = ["n1", "n2", "n3"]
        .iter()
        .fold(three(), |cluster, id| cluster.says(id, |s| s.term = None));
    allowed(&termless.view(), &transfer("n2"));
    let only_leaders = three().says("n2", |s| s.term = None);
    allowed(&only_leaders.view(), &transfer("n2"));
}

#[test]
fn restarted_voter_is_no_target_for_ten_seconds() {
    let instance = |cluster: TestCluster, name: &str| {
        let name = name.to_owned();
        cluster.says("n2", |says| says.instance = Some(name))
    };
    let restarted = instance(
        instance(TestCluster::voters(3), "a").poll().later(1_000),
        "b",
    )
    .poll();
    refused(
        &restarted.clone().later(9_000).view(),
        &transfer("n2"),
        ReasonCode::TargetJustRestarted,
    );
    allowed(&restarted.later(10_000).view(), &transfer("n2"));
}

#[test]
fn transfer_target_is_refused_if_backend_chooses() {
    let view = TestCluster::voters(3).openbao().view();
    refused(&view, &transfer("n2"), ReasonCode::TargetCannotBeChosen);
    warned(&view, &AWAY, ReasonCode::TargetChosenByBackend);
    let alone = TestCluster::voters(1).openbao().view();
    refused(&alone, &AWAY, ReasonCode::NoOtherVoter);
}

#[test]
fn passed_checks_come_last() {
    let checks = check(&roomy().indexes("n5", 86, 86).view(), &promote("n5"));
    let texts: Vec<&str> = checks.iter().map(|check| check.text.as_str()).collect();
    assert_eq!(
        texts,
        [
            "In sync (lag 14, limit 100).",
            "The majority holds after the change: 5 of 5 voters replicating, 3 needed.",
            "Leader confirmed by 4 of 4 voters, 0 s ago.",
            "No other change is running.",
        ]
    );
}

#[test]
fn integrity_check_needs_only_common_preconditions() {
    use crate::types::{Capability, Verb};

    let offered = |cluster: TestCluster| {
        let mut view = cluster.view();
        view.capabilities.push(Capability {
            action: Verb::CheckIntegrity,
            supported: true,
            note: None,
            target: true,
        });
        view
    };
    let three = || TestCluster::voters(3);
    allowed(&offered(three()), &Action::CheckIntegrity);
    for (view, code) in [
        (three().view(), ReasonCode::NotSupported),
        (offered(three().running()), ReasonCode::ChangeRunning),
        (offered(three().silent("n1")), ReasonCode::NoAgreedLeader),
        (offered(three().read_only()), ReasonCode::ReadOnly),
    ] {
        refused(&view, &Action::CheckIntegrity, code);
    }
}

#[test]
fn defragmentation_needs_majority_without_the_member() {
    use crate::types::{Capability, Verb};
    let defragment = |id: &str| Action::Defragment { member: id.into() };
    let offered = |cluster: TestCluster| {
        let mut view = cluster.view();
        view.capabilities.push(Capability {
            action: Verb::Defragment,
            supported: true,
            note: None,
            target: true,
        });
        view
    };
    let three = || TestCluster::voters(3).learner("n4");
    allowed(&offered(three()), &defragment("n2"));
    allowed(&offered(three()), &defragment("n4"));
    warned(&offered(three()), &defragment("n1"), ReasonCode::LeaderLast);
    let table = [
        (three().silent("n2"), "n3", ReasonCode::QuorumWouldBeLost),
        (three().silent("n2"), "n2", ReasonCode::MemberNotSeen),
        (three(), "zz", ReasonCode::MemberUnknown),
        (three().running(), "n2", ReasonCode::ChangeRunning),
        (TestCluster::voters(1), "n1", ReasonCode::QuorumWouldBeLost),
    ];
    for (cluster, id, code) in table {
        refused(&offered(cluster), &defragment(id), code);
    }
    allowed(&offered(three().silent("n2")), &defragment("n4"));
    refused(&three().view(), &defragment("n2"), ReasonCode::NotSupported);
    let full = |voters| {
        offered(TestCluster::voters(voters).note(crate::types::Note::Alarm {
            member: "n1".into(),
            alarm: "NOSPACE".to_owned(),
        }))
    };
    for voters in [1, 2] {
        warned(
            &full(voters),
            &defragment("n1"),
            ReasonCode::QuorumWouldBeLost,
        );
    }
}

#[test]
fn alarm_is_disarmed_only_when_stores_have_space() {
    use crate::types::{Capability, Note, StoreSize, Verb};
    let offered = |cluster: TestCluster| {
        let mut view = cluster.view();
        view.capabilities
            .extend([Verb::Compact, Verb::Disarm].map(|action| Capability {
                action,
                supported: true,
                note: None,
                target: true,
            }));
        view
    };
    let alarm = |bytes| {
        let cluster = TestCluster::voters(3).note(Note::Alarm {
            member: "n2".into(),
            alarm: "NOSPACE".to_owned(),
        });
        cluster.says("n3", |says| {
            says.store = Some(StoreSize {
                bytes,
                bytes_in_use: 1,
                quota_bytes: 2_000_000_000,
            });
        })
    };
    allowed(&offered(alarm(1_900_000_000)), &Action::Disarm);
    for bytes in [1_999_000_000, 2_100_000_000] {
        refused(
            &offered(alarm(bytes)),
            &Action::Disarm,
            ReasonCode::StoreFull,
        );
    }
    let three = || TestCluster::voters(3);
    refused(&offered(three()), &Action::Disarm, ReasonCode::NoAlarm);
    warned(
        &offered(three()),
        &Action::Compact,
        ReasonCode::OldRevisionsLost,
    );
    refused(&three().view(), &Action::Compact, ReasonCode::NotSupported);
}

#[test]
fn raftadmin_needs_id_of_new_member() {
    let view = {
        let mut view = roomy().view();
        view.kind = Kind::Raftadmin;
        view
    };
    refused(&view, &add("10.0.0.9:7000", None), ReasonCode::IdNotGiven);
    allowed(&view, &add("10.0.0.9:7000", Some("n9")));
    // Without any input the action is offered: otherwise nobody could enter the ID.
    allowed(&view, &add("", None));
    allowed(&roomy().view(), &add("10.0.0.9:7000", None));
}

#[test]
fn only_a_replaced_cluster_is_accepted() {
    let action = Action::AcceptCluster;
    refused(
        &TestCluster::voters(3).view(),
        &action,
        ReasonCode::NotReplaced,
    );
    let note = Note::ClusterReplaced {
        cluster_id: "new".to_owned(),
        addresses: Vec::new(),
    };
    let cluster = TestCluster::voters(3)
        .silent("n1")
        .silent("n2")
        .silent("n3");
    let mut view = cluster.note(note).view();
    view.read_only = true;
    let codes: Vec<_> = check(&view, &action)
        .iter()
        .map(|it| (it.code, it.level))
        .collect();
    assert_eq!(codes, [(ReasonCode::OtherCluster, Level::Warn)]);
    // So a preview for one cluster does not accept another.
    assert_eq!(view.revision.map(|it| it.0).as_deref(), Some("new"));
}
