//! Promotion of a learner.

use super::*;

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
