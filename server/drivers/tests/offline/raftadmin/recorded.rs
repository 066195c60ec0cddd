//! The contract on recorded responses, and the outcome of each recorded response to a change.

use std::{sync::Arc, time::Duration};

use prost::Message;
use quorate_driver_api::{Applied, Driver, Writes};
use quorate_drivers::connect;
use quorate_model::{Action, Answer as NodeAnswer, Kind, Note};
use quorate_test_support::{
    contract::{
        actions::{remove, transfer},
        checks::{self, ExpectedCluster, apply, report},
        raftadmin::{POLL_TIMEOUT, connection},
    },
    raftadmin::stand_in::{Answer, RecordedCluster, Stats, Token, message},
};
use tempfile::TempDir;

use super::{driver, id};

fn expected_cluster() -> ExpectedCluster {
    ExpectedCluster {
        voters: vec!["a", "b", "c"],
        learners: vec!["d"],
        leader: "a".to_owned(),
    }
}

#[tokio::test]
async fn raftadmin_recordings_keep_contract_from_any_member() {
    let recorded = RecordedCluster::start().await;
    for seed in ["a", "b", "c", "d"] {
        let driver = driver(recorded.seeds(&[seed]));
        checks::assert_reports_healthy_cluster(&driver, &expected_cluster()).await;
        let observation = driver.observe(POLL_TIMEOUT).await;
        assert_eq!(observation.kind, Kind::Raftadmin);
        assert_eq!((&observation.program, &observation.version), (&None, &None));
        assert_eq!(observation.notes, [Note::NoAuthentication]);
        for (id, node) in &recorded.nodes {
            let member = observation
                .membership
                .as_ref()
                .unwrap()
                .member(&super::id(id));
            assert_eq!(member.unwrap().api_address, Some(node.seed()));
            let status = report(&observation, id).says.as_ref().unwrap();
            assert_eq!(status.term.unwrap().0, 2);
            let eight = (Some(8), Some(8), Some(8));
            assert_eq!(
                (status.last_index, status.commit_index, status.applied_index),
                eight
            );
            let calls = observation.progress.get(&super::id(id));
            assert_eq!(calls.is_some(), id != "a", "{id}");
        }
    }
}

#[tokio::test]
async fn silent_node_affects_only_itself() {
    let recorded = RecordedCluster::start().await;
    let driver = connect(connection(recorded.seeds(&["a"]))).unwrap();
    driver.observe(POLL_TIMEOUT).await;
    recorded.nodes["c"].answer("Leader", Answer::Never);
    checks::assert_only_failed_member_is_silent(&driver, "c").await;
}

#[tokio::test]
async fn reports_nodes_outside_and_without_quorum() {
    let recorded = RecordedCluster::start().await;
    let driver = driver(recorded.seeds(&["a"]));
    driver.observe(POLL_TIMEOUT).await;
    let a = &recorded.nodes["a"];
    let d = &recorded.nodes["d"];
    a.answer("Stats", Answer::Message(message("stats-no-quorum")));
    a.answer("Leader", Answer::Message(Vec::new()));
    d.answer("Stats", Answer::Message(message("stats-outside")));
    d.answer("Leader", Answer::Message(Vec::new()));
    d.answer("GetConfiguration", Answer::Message(message("outside")));
    let observation = driver.observe(POLL_TIMEOUT).await;
    let status = report(&observation, "a").says.as_ref().unwrap();
    assert!(!status.claims_leadership && status.names_leader.is_none());
    assert_eq!(report(&observation, "d").answer, NodeAnswer::NotStarted);
    // Without a leader no new membership is accepted. The last known one stays.
    assert_eq!(observation.membership.unwrap().members.len(), 4);
}

#[tokio::test]
async fn reports_unknown_applied_index_of_lagging_node() {
    let recorded = RecordedCluster::start().await;
    let mut stats = Stats::decode(&message("stats-b")[..]).unwrap();
    stats.stats.insert("fsm_pending".to_owned(), "3".to_owned());
    recorded.nodes["b"].answer("Stats", Answer::Message(stats.encode_to_vec()));
    let observation = driver(recorded.seeds(&["a"])).observe(POLL_TIMEOUT).await;
    assert_eq!(
        report(&observation, "b")
            .says
            .as_ref()
            .unwrap()
            .applied_index,
        None
    );
}

#[tokio::test]
async fn voter_that_lacks_committed_entries_is_not_proven() {
    let recorded = RecordedCluster::start().await;
    // Both hear from the leader, which has committed entry 8.
    for (member, last_index) in [("b", "8"), ("c", "7")] {
        let mut stats = Stats::decode(&message("stats-b")[..]).unwrap();
        for (key, value) in [("last_contact", "1ms"), ("last_log_index", last_index)] {
            stats.stats.insert(key.to_owned(), value.to_owned());
        }
        recorded.nodes[member].answer("Stats", Answer::Message(stats.encode_to_vec()));
    }
    let driver = driver(recorded.seeds(&["a"]));
    let voters = [id("b"), id("c")];
    let deadline = Duration::from_secs(3);
    let proven = driver
        .confirm_replication(&voters, Writes::Allowed, deadline)
        .await;
    assert_eq!(proven, Some(vec![id("b")]));

    recorded.nodes["a"].answer("Stats", Answer::Message(message("stats-no-quorum")));
    let proven = driver
        .confirm_replication(&voters, Writes::Allowed, deadline)
        .await;
    assert_eq!(proven, Some(Vec::new()), "there is no leader");
}

async fn outcome(recorded: &RecordedCluster, driver: &Arc<dyn Driver>, action: Action) -> Applied {
    // Every membership change first requests the configuration index.
    recorded.operation("a", "DemoteVoter", "wrong-index");
    let dir = TempDir::new().unwrap();
    apply(driver, action, dir.path()).await
}

fn add(member: Option<&str>, address: &str) -> Action {
    Action::AddLearner {
        address: address.to_owned(),
        member: member.map(id),
    }
}

#[tokio::test]
async fn maps_recorded_raftadmin_responses_to_outcomes() {
    let recorded = RecordedCluster::start().await;
    let driver = driver(recorded.seeds(&["a"]));
    let fresh = || add(Some("e"), "127.0.0.1:1");
    let table = [
        (
            "RemoveServer",
            "not-leader",
            remove("d"),
            Some("not-leader"),
        ),
        (
            "RemoveServer",
            "wrong-index",
            remove("d"),
            Some("membership-changed"),
        ),
        (
            "AddNonvoter",
            "address-taken",
            fresh(),
            Some("address-taken"),
        ),
        ("AddNonvoter", "no-quorum", fresh(), None),
        (
            "LeadershipTransferToServer",
            "transfer-unknown",
            transfer("b"),
            Some("member-unknown"),
        ),
        (
            "LeadershipTransferToServer",
            "transfer-itself",
            transfer("b"),
            Some("is-leader"),
        ),
        (
            "Snapshot",
            "snapshot-not-now",
            Action::Snapshot,
            Some("snapshot-not-now"),
        ),
    ];
    for (method, answer, action, expected) in table {
        recorded.operation("a", "Barrier", "barrier");
        recorded.operation("a", method, answer);
        match (outcome(&recorded, &driver, action).await, expected) {
            (
                Applied::Refused {
                    code,
                    text,
                    exchange,
                },
                Some(expected),
            ) => {
                assert_eq!(code, expected, "{answer}");
                assert!(!format!("{text}{exchange:?}").contains("0x"), "{text}");
            }
            (Applied::Unknown { .. }, None) => {}
            (other, _) => panic!("{answer}: {other:?}"),
        }
    }
    for (method, answer, action) in [
        ("AddNonvoter", "add-learner", fresh()),
        ("AddVoter", "promote", Action::Promote { member: id("d") }),
        ("RemoveServer", "remove-unknown", remove("d")),
        ("Snapshot", "snapshot", Action::Snapshot),
    ] {
        recorded.operation("a", method, answer);
        let done = outcome(&recorded, &driver, action).await;
        assert!(matches!(done, Applied::Accepted(_)), "{answer}: {done:?}");
    }
    let a = &recorded.nodes["a"];
    assert_eq!(
        a.called("Forget"),
        a.called("Await"),
        "every token is forgotten"
    );
    for other in ["b", "c", "d"] {
        let calls = recorded.nodes[other].received_calls();
        let reads = ["Stats", "Leader", "GetConfiguration"];
        assert!(
            calls
                .iter()
                .all(|(method, _)| reads.contains(&method.as_str()))
        );
    }
}

#[tokio::test]
async fn never_sends_changes_the_library_ignores() {
    let recorded = RecordedCluster::start().await;
    let driver = driver(recorded.seeds(&["a"]));
    let taken = recorded.nodes["b"].address.clone();
    for (action, expected) in [
        (remove("nobody"), "member-unknown"),
        (remove("a"), "is-leader"),
        (Action::Demote { member: id("a") }, "is-leader"),
        (Action::Demote { member: id("d") }, "already-learner"),
        (Action::Demote { member: id("x") }, "member-unknown"),
        (Action::Promote { member: id("b") }, "already-voter"),
        (Action::Promote { member: id("x") }, "member-unknown"),
        (transfer("d"), "target-not-voter"),
        (transfer("a"), "is-leader"),
        (transfer("x"), "member-unknown"),
        (add(None, "127.0.0.1:1"), "id-not-given"),
        (add(Some("b"), "127.0.0.1:1"), "already-member"),
        (add(Some("e"), &taken), "address-taken"),
        (add(Some("e"), "http://127.0.0.1:1"), "address-malformed"),
        (add(Some("e"), "127.0.0.1"), "address-malformed"),
        (Action::Defragment { member: id("b") }, "not-supported"),
    ] {
        match outcome(&recorded, &driver, action.clone()).await {
            Applied::Refused { code, .. } => assert_eq!(code, expected, "{action:?}"),
            other => panic!("{action:?}: {other:?}"),
        }
    }
    assert_eq!(recorded.nodes["a"].called("Await"), 0);
}

#[tokio::test]
async fn sends_change_with_configuration_index_only() {
    #[derive(Clone, PartialEq, Message)]
    struct ChangeMessage {
        #[prost(string, tag = "1")]
        id: String,
        #[prost(uint64, tag = "2")]
        previous_index: u64,
    }
    let recorded = RecordedCluster::start().await;
    let driver = driver(recorded.seeds(&["a"]));
    recorded.operation("a", "RemoveServer", "remove-unknown");
    let done = outcome(&recorded, &driver, remove("d")).await;
    let Applied::Accepted(receipt) = done else {
        panic!("{done:?}")
    };
    assert_eq!(receipt.exchange.sent["previous_index"], 7);
    assert_eq!(receipt.exchange.sent["call"], "/RaftAdmin/RemoveServer");
    let calls = recorded.nodes["a"].received_calls();
    let of = |method: &str| {
        let found = calls.iter().find(|(name, _)| name == method).unwrap();
        ChangeMessage::decode(found.1.clone()).unwrap()
    };
    let lookup = of("DemoteVoter");
    assert_eq!((lookup.id.as_str(), lookup.previous_index), ("", u64::MAX));
    let sent = of("RemoveServer");
    assert_eq!((sent.id.as_str(), sent.previous_index), ("d", 7));

    // A step based on another membership is not sent.
    let observation = driver.observe(POLL_TIMEOUT).await;
    let step = quorate_model::Step {
        action: remove("d"),
        revision: quorate_model::Revision("of another day".to_owned()),
        leader: Some(id("a")),
        address: None,
    };
    assert_ne!(observation.membership.unwrap().revision, step.revision);
    let before = recorded.nodes["a"].called("Await");
    let place = quorate_driver_api::SnapshotTarget::new("unused".into());
    match driver.apply(&step, &place).await {
        Applied::Refused { code, .. } => assert_eq!(code, "membership-changed"),
        other => panic!("{other:?}"),
    }
    assert_eq!(
        recorded.nodes["a"].called("Await"),
        before,
        "nothing was sent"
    );
}

#[tokio::test]
async fn forgets_token_when_await_fails() {
    let recorded = RecordedCluster::start().await;
    let driver = driver(recorded.seeds(&["a"]));
    recorded.operation("a", "LeadershipTransferToServer", "promote");
    let lost = "token \"LeadershipTransferToServer\" unknown".to_owned();
    let a = &recorded.nodes["a"];
    a.answer("Await LeadershipTransferToServer", Answer::Failed(2, lost));
    let result = outcome(&recorded, &driver, transfer("b")).await;
    assert!(matches!(result, Applied::Unknown { .. }), "{result:?}");
    let forgotten = a
        .received_calls()
        .into_iter()
        .filter(|(method, _)| method == "Forget");
    let tokens: Vec<String> = forgotten
        .map(|(_, message)| Token::decode(message).unwrap().token)
        .collect();
    assert_eq!(tokens, ["LeadershipTransferToServer"]);
}
