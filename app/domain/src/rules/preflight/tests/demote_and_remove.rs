//! Changes that take a vote away.

use super::*;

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
fn leader_is_neither_demoted_nor_removed() {
    let view = roomy().view();
    refused(&view, &demote("n1"), ReasonCode::IsLeader);
    refused(&view, &remove("n1"), ReasonCode::IsLeader);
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
        (5, "n4 n5", demote("n5"), ReasonCode::EvenVoters),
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
fn advised_removal_has_no_warnings_against_it() {
    let zoned = TestCluster::voters(3).zone("n1", "a").zone("n3", "c");
    let warnings =
        |cluster: TestCluster| codes(&check(&cluster.view(), &remove("n3")), Level::Warn);
    let in_maintenance = warnings(zoned.clone().silent("n3").in_maintenance("n3"));
    let healthy = warnings(zoned.clone());
    let dead = warnings(zoned.silent("n3"));
    for code in [
        ReasonCode::EvenVoters,
        ReasonCode::NoSpare,
        ReasonCode::LastVoterOfZone,
    ] {
        assert!(healthy.contains(&code) && !dead.contains(&code), "{code:?}");
        assert!(in_maintenance.contains(&code), "{code:?}");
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
fn unsafe_voter_leaves_a_way_out() {
    let alarm = Note::Alarm {
        member: Some("n2".into()),
        alarm: "CORRUPT".to_owned(),
    };
    let damaged = || TestCluster::voters(3).note(alarm.clone());
    refused(
        &damaged().view(),
        &remove("n3"),
        ReasonCode::QuorumWouldBeLost,
    );
    warned(
        &damaged().silent("n3").view(),
        &remove("n3"),
        ReasonCode::NoTolerance,
    );
    let local = TestCluster::voters(1).learner("n2");
    let local = local.member("n1", |member| member.address = "127.0.0.1:8201".to_owned());
    warned(&local.view(), &promote("n2"), ReasonCode::NoTolerance);
}

#[test]
fn majority_is_not_left_to_a_weak_voter() {
    let voters = TestCluster::voters;
    for weaken in [TestCluster::flapping, TestCluster::slow_disk] {
        let three = weaken(voters(3), "n3").view();
        for action in [remove("n2"), demote("n2")] {
            refused(&three, &action, ReasonCode::OpenIssue);
        }
        warned(&three, &remove("n3"), ReasonCode::NoTolerance);
        let four = weaken(voters(4), "n3").view();
        assert_ne!(worst(&check(&four, &remove("n2"))), Level::Refuse);
    }
}

#[test]
fn weak_voter_holds_back_no_repair() {
    let flapping = || TestCluster::voters(3).flapping("n3");
    for cluster in [flapping().silent("n2"), flapping().flapping("n2")] {
        warned(&cluster.view(), &remove("n2"), ReasonCode::NoTolerance);
    }
}
