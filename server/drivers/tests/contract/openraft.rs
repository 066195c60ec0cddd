//! Polls a healthy cluster and carries out every verb.

use quorate_drivers::connect;
use quorate_model::{Action, Role};
use quorate_test_support::{
    contract::{
        checks::{
            self, ExpectedCluster, apply_until_accepted, claims, observe_until, report, role,
        },
        conformance::AgentUnderTest,
    },
    openraft::{
        Cluster, TOKEN,
        driving::{address, connection, driver, id, settled},
    },
};

#[tokio::test(flavor = "multi_thread")]
async fn reports_healthy_cluster_from_any_seed() {
    let cluster = Cluster::start(3, 1).await;
    let expected = ExpectedCluster {
        voters: vec!["node-1", "node-2", "node-3"],
        learners: vec!["node-4"],
        leader: format!("node-{}", cluster.leader().await),
    };
    for seed in [1, 2, 4] {
        let driver = connect(connection(vec![address(&cluster, seed)])).unwrap();
        checks::assert_reports_healthy_cluster(&driver, &expected).await;
        let observation = settled(&driver).await;
        assert_eq!(observation.program.as_deref(), Some("openraft"));
        assert!(observation.notes.is_empty(), "{:?}", observation.notes);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn runs_every_verb() {
    let mut cluster = Cluster::start(3, 0).await;
    cluster.first_start(4).await.unwrap();
    let driver = driver(&cluster);
    let dir = tempfile::tempdir().unwrap();
    let add = Action::AddLearner {
        address: address(&cluster, 4),
        member: None,
    };
    let receipt = apply_until_accepted(&driver, add, dir.path()).await;
    assert_eq!(receipt.member, Some(id(4)));
    assert!(!format!("{receipt:?}").contains(TOKEN));
    observe_until(&driver, "it answers as a learner", 30, |observation| {
        role(observation, "node-4") == Some(Role::Learner)
            && report(observation, "node-4").answered()
    })
    .await;

    apply_until_accepted(&driver, Action::Promote { member: id(4) }, dir.path()).await;
    observe_until(&driver, "it votes", 30, |observation| {
        role(observation, "node-4") == Some(Role::Voter)
    })
    .await;

    let transfer = Action::Transfer {
        member: Some(id(4)),
    };
    apply_until_accepted(&driver, transfer, dir.path()).await;
    observe_until(&driver, "it leads", 30, |observation| {
        claims(observation) == ["node-4"]
    })
    .await;

    apply_until_accepted(&driver, Action::Demote { member: id(2) }, dir.path()).await;
    observe_until(&driver, "it no longer votes", 30, |observation| {
        role(observation, "node-2") == Some(Role::Learner)
    })
    .await;

    apply_until_accepted(&driver, Action::Remove { member: id(2) }, dir.path()).await;
    let observation = observe_until(&driver, "it is gone", 30, |observation| {
        role(observation, "node-2").is_none()
    })
    .await;
    assert!(observation.membership.is_some());

    let snapshot = apply_until_accepted(&driver, Action::Snapshot, dir.path())
        .await
        .snapshot
        .unwrap();
    assert!(snapshot.index.is_some() && snapshot.sha256.is_some());
    let written = std::fs::metadata(snapshot.file.unwrap()).unwrap().len();
    assert_eq!(snapshot.bytes, Some(written));
    checks::rejects_unknown_member(&driver, dir.path()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn openraft_agent_conforms_in_every_role() {
    let mut cluster = Cluster::start(3, 1).await;
    cluster.first_start(5).await.unwrap();
    for node in cluster.nodes.values() {
        let subject = AgentUnderTest::new(&format!("http://{}", node.address), TOKEN);
        subject.conforms().await.unwrap();
    }
}
