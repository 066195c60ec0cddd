//! What every action needs.

use super::*;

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
fn refuses_changes_without_reliable_status() {
    use ReasonCode::{NoAgreedLeader, NoQuorum, NotSupported, PollTooOld, ReadOnly};
    let unsupported = {
        let mut view = roomy().view();
        for capability in &mut view.capabilities {
            capability.supported = false;
        }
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
fn unreported_capabilities_are_no_lack_of_support() {
    let first_refusal = |cluster: TestCluster| {
        let mut view = cluster.view();
        view.capabilities.clear();
        let checks = check(&view, &Action::Snapshot);
        assert!(
            checks
                .iter()
                .all(|check| check.code != ReasonCode::NotSupported)
        );
        refused(&view, &Action::Snapshot, ReasonCode::NotPolledYet);
        checks.into_iter().next().map(|check| check.text)
    };
    let cluster = || TestCluster::voters(2).openbao();
    assert_eq!(
        first_refusal(cluster().silent("n1").silent("n2")).as_deref(),
        Some("No member responds.")
    );
    assert_eq!(
        first_refusal(cluster()).as_deref(),
        Some("OpenBao has not reported which changes it allows.")
    );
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
