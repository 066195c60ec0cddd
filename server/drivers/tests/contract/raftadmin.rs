//! One cluster, formed by the driver, goes through every verb under load, with frozen and dead members.

use quorate_driver_api::Applied;
use quorate_model::{Action, MemberId, Note, Observation, Role};
use quorate_test_support::{
    contract::checks::{self, apply, claims, observe_until, role},
    raftadmin::{
        Nodes,
        driving::{
            TIMEOUT_SECONDS, add, apply_until_done, assert_report_matches, id, number, promote,
            settled, start_three_voters,
        },
    },
};
use rustix::process::Signal;
use serde_json::Value;

/// A voter that is neither the leader nor in `but`.
fn other(observation: &Observation, but: &[&str]) -> String {
    let members = &observation.membership.as_ref().unwrap().members;
    let mut voters = members.iter().filter(|member| member.role == Role::Voter);
    let free =
        |id: &MemberId| !but.contains(&id.as_str()) && !claims(observation).contains(&id.as_str());
    voters
        .find(|voter| free(&voter.id))
        .expect("another voter")
        .id
        .0
        .clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn reports_cluster_correctly_through_failures() {
    let (mut nodes, driver) = start_three_voters().await;
    nodes.load(300).await;
    add(&driver, &mut nodes, "d").await;
    assert_report_matches(&driver, &nodes).await;
    promote(&driver, &nodes, "d").await;

    // With a frozen follower, only its own response is missing, and changes still work.
    let frozen = other(&settled(&driver).await, &["d"]);
    nodes.running[&frozen].signal(Signal::STOP);
    observe_until(
        &driver,
        "only the frozen member is silent",
        TIMEOUT_SECONDS,
        |observation| {
            observation
                .nodes
                .iter()
                .all(|node| node.answered() == (node.id.as_str() != frozen))
        },
    )
    .await;
    let transfer = Action::Transfer {
        member: Some(id("d")),
    };
    apply_until_done(&driver, &nodes, &transfer, |observation| {
        claims(observation) == ["d"]
    })
    .await;
    nodes.running[&frozen].signal(Signal::CONT);
    settled(&driver).await;
    nodes.load(0).await;

    let observation = settled(&driver).await;
    let victim = other(&observation, &[&frozen]);
    let demote = Action::Demote {
        member: id(&victim),
    };
    apply_until_done(&driver, &nodes, &demote, |observation| {
        role(observation, &victim) == Some(Role::Learner)
    })
    .await;

    // A dead member restarts and is removed. The driver reports it until it stops.
    let address = nodes.kill(&victim);
    let remove = Action::Remove {
        member: id(&victim),
    };
    nodes.restart(&victim, &address);
    let observation = apply_until_done(&driver, &nodes, &remove, |observation| {
        role(observation, &victim).is_none()
    })
    .await;
    drop(observation);
    let running = |observation: &Observation| {
        observation.notes.iter().any(|note| {
            matches!(note, Note::RemovedStillRunning { member, .. } if member.as_str() == victim)
        })
    };
    observe_until(
        &driver,
        "the removed one still runs",
        TIMEOUT_SECONDS,
        running,
    )
    .await;
    nodes.kill(&victim);
    observe_until(&driver, "it is gone", TIMEOUT_SECONDS, |observation| {
        !running(observation)
    })
    .await;

    // The latest entry is a configuration change. Without another entry the library writes no
    // snapshot.
    settled(&driver).await;
    let taken = apply(&driver, Action::Snapshot, nodes.dir.path()).await;
    let Applied::Accepted(receipt) = taken else {
        panic!("{taken:?}")
    };
    let snapshot = receipt.snapshot.unwrap();
    let member = snapshot.member.unwrap();
    let raft_status = nodes.raft_status(&member).await;
    assert_eq!(
        snapshot.index,
        Some(number(&raft_status, "last_snapshot_index"))
    );
    assert_eq!(
        snapshot.term,
        Some(number(&raft_status, "last_snapshot_term"))
    );
    assert!(snapshot.index > Some(0));

    settled(&driver).await;
    assert_report_matches(&driver, &nodes).await;
    checks::rejects_unknown_member(&driver, nodes.dir.path()).await;
    assert_nothing_left_behind(&nodes).await;
}

/// All operation tokens are released, and the driver called no harmful method.
async fn assert_nothing_left_behind(nodes: &Nodes) {
    for member in nodes.running.keys() {
        let raft_status = nodes.raft_status(member).await;
        assert_eq!(raft_status["open_operations"], 0, "{member}: {raft_status}");
        for harmful in ["ApplyLog", "Shutdown"] {
            let path = format!("/RaftAdmin/{harmful}");
            assert_eq!(raft_status["called"][path], Value::Null, "{member}");
        }
    }
}
