//! Leadership transfer.

use super::*;

#[test]
fn transfer_needs_proof_of_its_target_only() {
    let view = TestCluster::voters(5).view();
    let proven = ["n2".into()];
    assert_eq!(check_proven(&view, &transfer("n2"), &proven), None);
    assert!(check_proven(&view, &transfer("n3"), &proven).is_some());
    assert!(check_proven(&view, &remove("n3"), &proven).is_some());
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
fn leadership_never_goes_to_an_older_version() {
    let versions = [("n1", "3.10.1"), ("n2", "3.9.12"), ("n3", "v3.10.1+ent")];
    let cluster = versions
        .iter()
        .fold(TestCluster::voters(3), |cluster, (id, version)| {
            cluster.says(id, |says| says.version = Some((*version).to_owned()))
        });
    refused(
        &cluster.clone().view(),
        &transfer("n2"),
        ReasonCode::TargetOlder,
    );
    allowed(&cluster.clone().view(), &transfer("n3"));
    refused(&cluster.openbao().view(), &AWAY, ReasonCode::TargetOlder);
}

#[test]
fn slow_disk_leads_only_without_a_faster_follower() {
    let slow = |cluster: TestCluster, id| cluster.says(id, |says| says.slow_disk_ms = Some(300));
    let to = |id: &str| Action::Transfer {
        member: Some(id.into()),
    };
    let one = slow(TestCluster::voters(3), "n2");
    assert_eq!(transfer_away(&one.clone().view()), to("n3"));
    assert_eq!(worst(&check(&one.clone().view(), &to("n2"))), Level::Refuse);
    assert_eq!(
        worst(&check(&slow(one, "n3").view(), &to("n2"))),
        Level::Warn
    );
}
