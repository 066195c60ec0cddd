//! Snapshots and integrity checks.

use quorate_driver_api::Applied;
use quorate_model::{Action, Note};
use quorate_test_support::openziti::{OneTimeFault, Shape};

use super::fixture::{Fixture, allowed};

#[tokio::test]
async fn snapshots_stay_on_controller_and_are_rate_limited() {
    let fixture = Fixture::start(Shape::default()).await;
    let action = quorate_model::Action::Snapshot;
    let taken = fixture.apply(action.clone()).await;
    let Applied::Accepted(receipt) = taken else {
        panic!("{taken:?}")
    };
    let snapshot = receipt.snapshot.unwrap();
    assert_eq!(snapshot.member.as_deref(), Some("n1"));
    assert!(
        receipt
            .exchange
            .received
            .to_string()
            .contains("/var/lib/ziti/")
    );
    let again = fixture.apply(action).await;
    let Applied::Refused { code, .. } = again else {
        panic!("{again:?}")
    };
    assert_eq!(code, "too-soon");
}

#[tokio::test]
async fn snapshots_take_turns_in_three_files() {
    let mut shape = Shape::default();
    shape.timings.snapshots = std::time::Duration::from_secs(600);
    let fixture = Fixture::start(shape).await;
    let mut paths = Vec::new();
    for _ in 0..6 {
        let taken = fixture.apply(Action::Snapshot).await;
        let Applied::Accepted(receipt) = taken else {
            panic!("{taken:?}")
        };
        let path = receipt.exchange.sent["body"]["path"].as_str().unwrap();
        paths.push(path.replace("__DB_DIR__/__DB_FILE__", "ctrl.db"));
        // A refused snapshot takes no turn.
        let again = fixture.apply(Action::Snapshot).await;
        assert!(matches!(again, Applied::Refused { .. }), "{again:?}");
        let mut state = fixture.cluster.simulation.state();
        state.node_mut("n1").snapshot_at = None;
    }
    let mut later = paths.split_off(3);
    assert_eq!(paths, later);
    later.sort();
    assert_eq!(
        later,
        [
            "ctrl.db-quorate-1",
            "ctrl.db-quorate-2",
            "ctrl.db-quorate-3"
        ]
    );
}

#[tokio::test]
async fn uses_older_snapshot_call_on_old_controller() {
    let fixture = Fixture::start(Shape::default()).await;
    fixture
        .cluster
        .simulation
        .state()
        .node_mut("n1")
        .older_snapshots = true;
    let taken = fixture.apply(Action::Snapshot).await;
    let Applied::Accepted(receipt) = taken else {
        panic!("{taken:?}")
    };
    assert_eq!(receipt.snapshot.unwrap().index, None);
    assert_eq!(fixture.cluster.calls("n1", "/fabric/v1/database"), 1);
}

#[tokio::test]
async fn reports_integrity_errors_until_next_clean_check() {
    let fixture = Fixture::start(Shape::default()).await;
    assert_eq!(fixture.poll().await.notes, []);
    assert!(allowed(&fixture.checks(&Action::CheckIntegrity).await));
    let set_flaws = |flaws: &[&str]| {
        let flaws = flaws.iter().map(ToString::to_string).collect();
        fixture.cluster.simulation.state().node_mut("n1").flaws = flaws;
    };
    let check_integrity = async || match fixture.apply(Action::CheckIntegrity).await {
        Applied::Accepted(receipt) => receipt,
        other => panic!("{other:?}"),
    };
    // A snapshot does not start an integrity check.
    fixture.apply(Action::Snapshot).await;
    let start_path = "/fabric/v1/database/check-data-integrity";
    assert_eq!(fixture.cluster.calls("n1", start_path), 0);

    set_flaws(&["service s1 has no such config", "link l7 leads nowhere"]);
    let receipt = check_integrity().await;
    let note = receipt.note.unwrap();
    assert!(
        note.contains("found 2 problems, the first: service s1"),
        "{note}"
    );
    assert_eq!(receipt.exchange.received["found"], 2);
    let reported = |note: &Note| matches!(note, Note::BackendUnhealthy { text } if text.contains("service s1"));
    let observation = fixture.poll().await;
    assert!(
        observation.notes.iter().any(reported),
        "{:?}",
        observation.notes
    );

    set_flaws(&[]);
    let note = check_integrity().await.note.unwrap();
    assert_eq!(note, "The integrity check found no problems.");
    assert_eq!(fixture.poll().await.notes, []);
    assert_eq!(fixture.cluster.calls("n1", start_path), 2);
    for other in ["n2", "n3"] {
        assert_eq!(fixture.cluster.calls(other, start_path), 0, "{other}");
    }
}

#[tokio::test]
async fn does_not_restart_running_integrity_check() {
    let fixture = Fixture::start(Shape::default()).await;
    fixture.poll().await;
    // Another user's check, which takes long.
    fixture
        .cluster
        .simulation
        .state()
        .node_mut("n1")
        .integrity_runs = 1_000;
    let Applied::Refused { code, text, .. } = fixture.apply(Action::CheckIntegrity).await else {
        panic!("it was begun")
    };
    assert_eq!(code, "too-soon");
    assert!(text.contains("already running"), "{text}");
}

#[tokio::test]
async fn lost_integrity_check_response_is_unknown() {
    let fixture = Fixture::start(Shape::default()).await;
    fixture.poll().await;
    fixture
        .cluster
        .inject_fault("n1", OneTimeFault::TimesOutAfterwards);
    let Applied::Unknown { .. } = fixture.apply(Action::CheckIntegrity).await else {
        panic!("the outcome must be unknown")
    };
}
