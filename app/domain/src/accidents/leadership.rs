//! Leaders that are not trusted, and transfers that are refused.

use quorate_model::{
    Action, Expectation, IssueCode, LeaderStatus, Note, ReasonCode, SelfReport, Severity, Term,
};

use super::{issue, refusals};
use crate::{rules::planning::change::met, test_cluster::TestCluster};

fn transfer(id: &str) -> Action {
    Action::Transfer {
        member: Some(id.into()),
    }
}

#[test]
fn accident_16_removed_leader_is_not_trusted() {
    let remove = Action::Remove {
        member: "n1".into(),
    };
    assert_eq!(
        refusals(&TestCluster::voters(4).view(), &remove),
        [ReasonCode::IsLeader]
    );
    // n9 was removed while it led. It still runs and claims to lead; its own member list is without
    // it.
    let mut cluster = TestCluster::voters(3).note(Note::RemovedStillRunning {
        member: "n9".into(),
        address: "https://n9".to_owned(),
    });
    let mut stuck = cluster.nodes.get(&"n1".into()).expect("staged").clone();
    stuck.id = "n9".into();
    stuck.says = Some(SelfReport {
        claims_leadership: true,
        names_leader: Some("n9".into()),
        voter_by_own_account: Some(false),
        ..SelfReport::default()
    });
    cluster.nodes.insert("n9".into(), stuck);
    let view = cluster.view();
    assert!(view.is_led_by(&"n1".into()));
    assert!(
        issue(&view, IssueCode::RemovedStillRunning)
            .text
            .contains("still running")
    );
    assert_eq!(
        met(
            &Expectation::MemberGone {
                member: "n9".into()
            },
            &view
        ),
        Ok(())
    );
}

#[test]
fn accident_21_standbys_naming_dead_leader_are_not_trusted() {
    let dead = TestCluster::voters(3)
        .openbao()
        .poll()
        .later(500)
        .silent("n1");
    let view = dead.view();
    assert_eq!(view.leader.status, LeaderStatus::None);
    assert_eq!(view.leader.member, None);
    assert_eq!(
        view.leader_sentence,
        "No confirmed leader. n2 and n3 report n1."
    );
    assert_eq!(
        issue(&view, IssueCode::NoLeader).severity,
        Severity::Critical
    );
    let frozen = TestCluster::voters(3).openbao().view_after(2_001);
    assert_ne!(
        frozen.leader.status,
        LeaderStatus::Agreed,
        "an old poll is no proof"
    );
    assert_eq!(frozen.age_ms, Some(2_001));
}

#[test]
fn accident_32_transfer_needs_capable_target() {
    let view = TestCluster::voters(3)
        .learner("n4")
        .silent("n2")
        .indexes("n1", 900, 900)
        .contact("n3", 3_000)
        .view();
    let table = [
        ("n1", ReasonCode::TargetIsLeader),
        ("n4", ReasonCode::TargetNotVoter),
        ("zz", ReasonCode::MemberUnknown),
        ("n2", ReasonCode::TargetNotSeen),
        ("n3", ReasonCode::TargetLagging),
    ];
    for (target, code) in table {
        assert!(
            refusals(&view, &transfer(target)).contains(&code),
            "{target}"
        );
    }
}

#[test]
fn accident_33_leader_with_panicked_raft_is_not_trusted() {
    let dead_core = TestCluster::voters(3)
        .says("n1", |says| says.fault = Some("panicked".to_owned()))
        .claims("n2", 5)
        .says("n3", |says| {
            says.names_leader = Some("n2".into());
            says.term = Some(Term(5));
        });
    let view = dead_core.view();
    assert!(view.is_led_by(&"n2".into()));
    assert_eq!(view.quorum.answering, 2);
    assert!(
        issue(&view, IssueCode::MemberFault)
            .text
            .contains("panicked")
    );
}
