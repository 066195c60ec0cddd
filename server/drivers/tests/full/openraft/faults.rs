//! Dead members, accidents, wrong tokens and other clusters.

use std::time::Duration;

use quorate_driver_api::{Applied, PollContext, SnapshotTarget};
use quorate_drivers::connect;
use quorate_model::{Action, Answer, MemberId, Note, Secret, Step};
use quorate_test_base::wait;
use quorate_test_support::{
    contract::{
        checks,
        checks::{DEADLINE, apply_until_accepted, claims, observe_until, report, role},
    },
    openraft::{
        Cluster,
        driving::{address, connection, driver, id, settled},
    },
};

fn accepted(applied: Applied) -> quorate_driver_api::Receipt {
    let Applied::Accepted(receipt) = applied else {
        panic!("{applied:?}")
    };
    receipt
}

#[tokio::test(flavor = "multi_thread")]
async fn keeps_membership_when_members_die() {
    let mut cluster = Cluster::start(3, 0).await;
    let driver = driver(&cluster);
    driver.observe(DEADLINE).await;
    let victim = cluster.follower().await;
    cluster.stop(victim).await;
    checks::assert_only_failed_member_is_silent(&driver, &format!("node-{victim}")).await;
    for id in (1..=3).filter(|id| *id != victim) {
        cluster.stop(id).await;
    }
    let observation = driver.observe(DEADLINE).await;
    assert!(observation.membership_remembered);
    assert_eq!(observation.nodes.len(), 3);
    assert!(
        observation
            .nodes
            .iter()
            .all(|node| matches!(node.answer, Answer::Silent(_)))
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn accident_33_zombie_leader_is_faulty() {
    let mut cluster = Cluster::start(3, 0).await;
    let driver = driver(&cluster);
    driver.observe(DEADLINE).await;
    let leader = cluster.leader().await;
    let wiped = cluster.follower().await;
    let mut options = cluster.first_start_options(wiped);
    options.listen = cluster.nodes[&wiped].address;
    cluster.write("before", "the accident").await;
    cluster.stop(wiped).await;
    std::fs::remove_dir_all(cluster.node_dir(wiped)).unwrap();
    let empty = wait::for_some("its old address is free", wait::DEFAULT, async || {
        quorate_demo::node::Node::start(&options).await.ok()
    })
    .await;
    cluster.nodes.insert(wiped, empty);
    let zombie = format!("node-{leader}");
    let observation = observe_until(&driver, "the fault is reported", 30, |observation| {
        report(observation, &zombie)
            .says
            .as_ref()
            .is_some_and(|says| says.fault.is_some())
    })
    .await;
    assert!(!claims(&observation).contains(&zombie.as_str()));
    observe_until(
        &driver,
        "another leads",
        30,
        |observation| matches!(claims(observation)[..], [leader] if leader != zombie),
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn accident_40_rejects_change_on_old_membership() {
    let cluster = Cluster::start(3, 1).await;
    let driver = driver(&cluster);
    let dir = tempfile::tempdir().unwrap();
    let observation = settled(&driver).await;
    let step = |member| Step {
        action: Action::Promote { member },
        revision: observation.membership.clone().unwrap().revision,
        leader: claims(&observation).first().map(|id| MemberId::from(*id)),
        address: None,
    };
    let place = SnapshotTarget::new(dir.path().join("none"));
    accepted(driver.apply(&step(id(4)), &place).await);
    let again = driver.apply(&step(id(4)), &place).await;
    let Applied::Refused { code, exchange, .. } = again else {
        panic!("{again:?}")
    };
    assert_eq!(code, "revision-moved");
    assert_eq!(exchange.received["status"], 409);
}

#[tokio::test(flavor = "multi_thread")]
async fn follower_redirects_change_to_leader() {
    let cluster = Cluster::start(3, 1).await;
    let driver = driver(&cluster);
    let dir = tempfile::tempdir().unwrap();
    let observation = settled(&driver).await;
    let step = Step {
        action: Action::Promote { member: id(4) },
        revision: observation.membership.unwrap().revision,
        leader: Some(id(cluster.follower().await)),
        address: None,
    };
    accepted(
        driver
            .apply(&step, &SnapshotTarget::new(dir.path().join("none")))
            .await,
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn pushes_election_event() {
    let mut cluster = Cluster::start(3, 0).await;
    let driver = driver(&cluster);
    driver.observe(DEADLINE).await;
    let mut pushes = driver.pushes().unwrap();
    let came = tokio::time::timeout(Duration::from_secs(5), pushes.changed()).await;
    assert!(came.is_ok(), "the streams begin with an event");
    let leader = cluster.leader().await;
    observe_until(&driver, "all streams are open", 10, |_| {
        *pushes.borrow() >= 3
    })
    .await;
    pushes.mark_unchanged();
    cluster.stop(leader).await;
    let came = tokio::time::timeout(Duration::from_secs(5), pushes.changed()).await;
    assert!(came.is_ok(), "nothing was pushed");
}

#[tokio::test(flavor = "multi_thread")]
async fn reports_wrong_token_in_poll_and_check() {
    let cluster = Cluster::start(1, 0).await;
    let mut invalid = connection(vec![address(&cluster, 1)]);
    invalid.token = Some(Secret::new("something-else"));
    let driver = connect(invalid).unwrap();
    let observation = driver.observe(DEADLINE).await;
    assert!(
        matches!(observation.nodes[0].answer, Answer::Denied(_)),
        "{observation:?}"
    );
    let lines = driver.diagnose(&PollContext::default()).await;
    assert!(
        lines.iter().any(|line| line.code == "denied" && !line.ok),
        "{lines:?}"
    );
    assert!(!format!("{lines:?}{observation:?}").contains("something-else"));
}

#[tokio::test(flavor = "multi_thread")]
async fn never_merges_two_clusters_with_one_name() {
    let ours = Cluster::start(1, 0).await;
    let theirs = Cluster::start_as("c2", 1, 0).await;
    let seeds = vec![address(&ours, 1), address(&theirs, 1)];
    let driver = connect(connection(seeds)).unwrap();
    for _ in 0..2 {
        let observation = driver.observe(DEADLINE).await;
        let note = Note::TwoClusters {
            addresses: vec![address(&theirs, 1)],
        };
        assert!(observation.notes.contains(&note), "{:?}", observation.notes);
        assert_eq!(observation.nodes.len(), 1);
        assert_eq!(observation.nodes[0].asked, Some(address(&ours, 1)));
        assert_eq!(claims(&observation), ["node-1"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn reports_removed_node_that_still_runs() {
    let cluster = Cluster::start(3, 1).await;
    let seeds = vec![address(&cluster, 1), address(&cluster, 4)];
    let driver = connect(connection(seeds)).unwrap();
    let dir = tempfile::tempdir().unwrap();
    apply_until_accepted(&driver, Action::Remove { member: id(4) }, dir.path()).await;
    let observation = observe_until(&driver, "it is gone", 10, |observation| {
        role(observation, "node-4").is_none()
    })
    .await;
    let note = Note::RemovedStillRunning {
        member: id(4),
        address: address(&cluster, 4),
    };
    assert!(observation.notes.contains(&note), "{:?}", observation.notes);
}
