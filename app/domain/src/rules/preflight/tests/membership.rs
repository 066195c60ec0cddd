//! Rules that several changes of the membership share.

use super::*;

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
