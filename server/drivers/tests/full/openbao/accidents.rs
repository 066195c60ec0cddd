//! The accidents that OpenBao allows, reproduced on a real cluster, as far as the driver decides
//! what to report. The numbers in test names are those of the list of accidents.

use std::time::{Duration, Instant};

use quorate_driver_api::{Applied, SnapshotTarget};
use quorate_drivers::connect;
use quorate_model::{Action, Answer, Note, Observation, Role, Step};
use quorate_test_support::{
    contract::{
        actions::promote,
        checks::{DEADLINE, apply, claims, observe_until, report, role},
    },
    lossy_proxy::{Dropped, LossyProxy},
    openbao::{
        Cluster, Seal, Shape,
        driving::{connection, driver},
    },
};

fn pending_role(observation: &Observation, id: &str) -> Option<Role> {
    observation
        .membership
        .as_ref()?
        .member(&id.into())?
        .wanted_role
}

fn names(observation: &Observation, id: &str) -> Option<String> {
    report(observation, id)
        .says
        .as_ref()?
        .names_leader
        .as_ref()
        .map(|leader| leader.0.clone())
}

fn assert_accepted(outcome: &Applied) {
    assert!(matches!(outcome, Applied::Accepted(_)), "{outcome:?}");
}

#[tokio::test]
async fn accident_15_demoted_leader_stays_voter_until_transfer() {
    let cluster = Cluster::start(Shape::default()).await;
    let driver = driver(&cluster);
    let dir = tempfile::tempdir().unwrap();
    let leader = cluster.leader().await.unwrap();
    let outcome = apply(
        &driver,
        Action::Demote {
            member: leader.as_str().into(),
        },
        dir.path(),
    )
    .await;
    let Applied::Accepted(receipt) = outcome else {
        panic!("{outcome:?}")
    };
    assert!(
        receipt.deferred,
        "an accepted demotion has not happened yet"
    );
    let observation = observe_until(&driver, "the pending role is reported", 20, |observation| {
        pending_role(observation, &leader) == Some(Role::Learner)
    })
    .await;
    assert_eq!(role(&observation, &leader), Some(Role::Voter));
    assert_eq!(claims(&observation), [leader.as_str()]);
    // After a leadership transfer, OpenBao applies the pending demotion by itself.
    assert_accepted(&apply(&driver, Action::Transfer { member: None }, dir.path()).await);
    let observation = observe_until(&driver, "it is a learner", 30, |observation| {
        role(observation, &leader) == Some(Role::Learner) && claims(observation).len() == 1
    })
    .await;
    assert_eq!(pending_role(&observation, &leader), None);
}

#[tokio::test]
async fn accident_16_ignores_removed_leader() {
    let cluster = Cluster::start(Shape::default()).await;
    let driver = driver(&cluster);
    let dir = tempfile::tempdir().unwrap();
    let leader = cluster.leader().await.unwrap();
    assert_accepted(
        &apply(
            &driver,
            Action::Remove {
                member: leader.as_str().into(),
            },
            dir.path(),
        )
        .await,
    );
    let start = Instant::now();
    let observation = observe_until(&driver, "another leads", 30, |observation| {
        assert!(
            role(observation, &leader).is_some() || !claims(observation).contains(&leader.as_str()),
            "a node outside the membership is reported as leader: {observation:#?}"
        );
        role(observation, &leader).is_none() && claims(observation).len() == 1
    })
    .await;
    assert_ne!(claims(&observation), [leader.as_str()]);
    // The removed node still runs: it responds, claims leadership or hangs. It must never be
    // reported as a member.
    while start.elapsed() < Duration::from_secs(8) {
        let observation = driver.observe(DEADLINE).await;
        assert_eq!(role(&observation, &leader), None);
        assert!(
            !claims(&observation).contains(&leader.as_str()),
            "{observation:#?}"
        );
        let node = observation
            .nodes
            .iter()
            .find(|node| node.id.as_str() == leader);
        let is_reported = observation.notes.iter().any(|note| {
            matches!(note, Note::RemovedStillRunning { member, .. } if member.as_str() == leader)
        });
        let answers = node.is_some_and(|node| node.answered());
        assert_eq!(
            is_reported, answers,
            "a removed node that responds is reported: {observation:#?}"
        );
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
}

#[tokio::test]
async fn accident_17_reports_pending_promotion() {
    // With the default intervals a promotion takes seconds even without load, and the write rate
    // makes autopilot see a lag on every node.
    let cluster = Cluster::start(Shape {
        default_timing: true,
        ..Shape::default()
    })
    .await;
    let driver = driver(&cluster);
    let dir = tempfile::tempdir().unwrap();
    let load = cluster.load(4).await;
    let outcome = apply(&driver, promote("n4"), dir.path()).await;
    let Applied::Accepted(receipt) = outcome else {
        panic!("{outcome:?}")
    };
    assert!(receipt.deferred);
    observe_until(&driver, "the pending role is reported", 20, |observation| {
        pending_role(observation, "n4") == Some(Role::Voter)
            || role(observation, "n4") == Some(Role::Voter)
    })
    .await;
    let start = Instant::now();
    while start.elapsed() < Duration::from_secs(10) {
        let observation = driver.observe(DEADLINE).await;
        let lag = lag(&observation, "n4");
        assert!(
            lag.is_none_or(|lag| lag < 1000),
            "by its own index it is level: {lag:?}"
        );
        if role(&observation, "n4") == Some(Role::Learner) && claims(&observation).len() == 1 {
            assert_ne!(pending_role(&observation, "n4"), Some(Role::Learner));
        }
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    drop(load);
    let observation = observe_until(&driver, "it votes once the load ends", 60, |observation| {
        role(observation, "n4") == Some(Role::Voter)
    })
    .await;
    assert_eq!(pending_role(&observation, "n4"), None);
}

/// The lag in entries, as both nodes report it in one poll.
fn lag(observation: &Observation, id: &str) -> Option<u64> {
    let leader = *claims(observation).first()?;
    let index = |id: &str| report(observation, id).says.clone();
    let ahead = index(leader)?.last_index?;
    Some(ahead.saturating_sub(index(id)?.applied_index?))
}

#[tokio::test]
async fn accident_18_and_20_reports_no_change_for_noop() {
    let mut cluster = Cluster::start(Shape::default()).await;
    let driver = driver(&cluster);
    let dir = tempfile::tempdir().unwrap();
    let before = driver.observe(DEADLINE).await.membership.unwrap().revision;
    // 18: OpenBao responds with 204. Only the membership shows that nothing changed.
    assert_accepted(
        &apply(
            &driver,
            Action::Remove {
                member: "nobody".into(),
            },
            dir.path(),
        )
        .await,
    );
    assert_eq!(
        driver.observe(DEADLINE).await.membership.unwrap().revision,
        before
    );
    // 20: a node with existing data would respond `joined: true` and do nothing.
    let add = |address: &str| Action::AddLearner {
        address: address.to_owned(),
        member: None,
    };
    let member = cluster.node("n3").api.clone();
    let outcome = apply(&driver, add(&member), dir.path()).await;
    let Applied::Refused { code, .. } = outcome else {
        panic!("{outcome:?}")
    };
    assert_eq!(code, "newcomer-not-fresh");
    assert_accepted(
        &apply(
            &driver,
            Action::Remove {
                member: "n4".into(),
            },
            dir.path(),
        )
        .await,
    );
    let observation = observe_until(&driver, "n4 is gone", 20, |observation| {
        role(observation, "n4").is_none()
    })
    .await;
    assert!(
        observation.notes.iter().any(
            |note| matches!(note, Note::RemovedStillRunning { member, .. }
            if member.as_str() == "n4")
        ),
        "{:?}",
        observation.notes
    );
    let removed = cluster.node("n4").api.clone();
    cluster.node_mut("n4").stop().await;
    cluster.node_mut("n4").start();
    cluster
        .until("n4 is up again", 60, async |cluster| {
            cluster.health("n4").await.is_some()
        })
        .await;
    let outcome = apply(&driver, add(&removed), dir.path()).await;
    let Applied::Refused { code, .. } = outcome else {
        panic!("{outcome:?}")
    };
    assert_eq!(code, "newcomer-not-fresh");
}

#[tokio::test]
async fn accident_19_sealed_new_member_stays_nonvoter() {
    let shape = Shape {
        learners: 0,
        seal: Seal::Shamir,
        ..Shape::default()
    };
    let mut cluster = Cluster::start(shape).await;
    let driver = driver(&cluster);
    let dir = tempfile::tempdir().unwrap();
    let address = cluster.fresh_without_retry_join("n4").await;
    let outcome = apply(
        &driver,
        Action::AddLearner {
            address,
            member: None,
        },
        dir.path(),
    )
    .await;
    let Applied::Accepted(receipt) = outcome else {
        panic!("{outcome:?}")
    };
    assert!(receipt.deferred, "it joins when somebody unseals it");
    assert_eq!(receipt.exchange.sent["body"]["retry"], true);
    cluster.unseal("n4").await;
    observe_until(&driver, "n4 is a member", 30, |observation| {
        role(observation, "n4").is_some() && report(observation, "n4").answered()
    })
    .await;
    // Longer than the stabilization time, after which a plain join would give it a vote.
    let start = Instant::now();
    while start.elapsed() < Duration::from_secs(4) {
        let observation = driver.observe(DEADLINE).await;
        assert_eq!(role(&observation, "n4"), Some(Role::Learner));
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    // The driver reports a different seal type before it sends anything.
    let other = cluster.fresh_with("n5", Seal::Static).await;
    let add = Action::AddLearner {
        address: other,
        member: None,
    };
    let outcome = apply(&driver, add, dir.path()).await;
    let Applied::Refused { code, .. } = outcome else {
        panic!("{outcome:?}")
    };
    assert_eq!(code, "newcomer-seal-differs");
}

#[tokio::test]
async fn accident_21_killed_leader_is_named_but_not_claimed() {
    let mut cluster = Cluster::start(Shape::default()).await;
    let driver = driver(&cluster);
    driver.observe(DEADLINE).await;
    let leader = cluster.leader().await.unwrap();
    cluster.node_mut(&leader).kill();
    let start = Instant::now();
    let mut named_when_dead = false;
    loop {
        let observation = driver.observe(DEADLINE).await;
        assert!(
            !claims(&observation).contains(&leader.as_str()),
            "{observation:#?}"
        );
        assert!(
            matches!(report(&observation, &leader).answer, Answer::Silent(_)),
            "{observation:#?}"
        );
        if let [new] = claims(&observation)[..] {
            assert_ne!(new, leader);
            break;
        }
        let others = ["n1", "n2", "n3"].into_iter().filter(|id| *id != leader);
        named_when_dead |= others
            .into_iter()
            .any(|id| names(&observation, id).as_ref() == Some(&leader));
        assert!(
            start.elapsed() < Duration::from_secs(20),
            "nobody was elected"
        );
    }
    assert!(
        named_when_dead,
        "the accident did not happen: nobody named the dead leader"
    );
    // A new driver whose only seed is dead finds the others through the last known addresses.
    let mut restarted = connection(&cluster);
    restarted.seeds = vec![cluster.node(&leader).api.clone()];
    restarted.remembered = cluster.nodes.iter().map(|node| node.api.clone()).collect();
    let restarted = connect(restarted).unwrap();
    let observation = restarted.observe(DEADLINE).await;
    assert_eq!(claims(&observation).len(), 1, "{observation:#?}");
    // The new leader reports the addresses of the others after they contacted it.
    observe_until(&restarted, "the dead member is named", 30, |observation| {
        matches!(report(observation, &leader).answer, Answer::Silent(_))
    })
    .await;
}

#[tokio::test]
async fn accident_39_lost_response_is_unknown_until_poll() {
    let shape = Shape {
        voters: 1,
        learners: 1,
        ..Shape::default()
    };
    let mut cluster = Cluster::start(shape).await;
    let proxy = LossyProxy::in_front_of(&cluster.node("n1").api).await;
    let leader = cluster.node_mut("n1");
    leader.stop().await;
    leader.advertise(&proxy.address);
    leader.start();
    let mut connection = connection(&cluster);
    connection.seeds = vec![proxy.address.clone()];
    connection.change_timeout = Duration::from_secs(3);
    let driver = connect(connection).unwrap();
    let has_role = |wanted| move |seen: &Observation| role(seen, "n2") == Some(wanted);
    observe_until(&driver, "it leads again", 90, |observation| {
        claims(observation).len() == 1 && has_role(Role::Learner)(observation)
    })
    .await;

    proxy.drop_next("POST /v1/sys/storage/raft/promote", Dropped::Response);
    let dir = tempfile::tempdir().unwrap();
    let outcome = apply(&driver, promote("n2"), dir.path()).await;
    let Applied::Unknown { exchange, text } = outcome else {
        panic!("{outcome:?}")
    };
    assert!(text.contains("The result is unknown"), "{text}");
    assert_eq!(exchange.sent["body"]["server_id"], "n2");
    // A poll shows the outcome. The driver does not send the change again.
    observe_until(&driver, "it votes", 90, has_role(Role::Voter)).await;
    assert_eq!(proxy.request_count(), 1);
}

#[tokio::test]
async fn frozen_or_dead_leader_gets_no_change() {
    let cluster = Cluster::start(Shape::default()).await;
    let mut connection = connection(&cluster);
    connection.change_timeout = Duration::from_millis(1500);
    let driver = connect(connection).unwrap();
    let dir = tempfile::tempdir().unwrap();
    let observation = driver.observe(DEADLINE).await;
    let leader = cluster.leader().await.unwrap();
    let step = Step {
        action: promote("n4"),
        revision: observation.membership.unwrap().revision,
        leader: Some(leader.as_str().into()),
        address: None,
    };
    // It accepts the connection, and does not show who it is.
    cluster.node(&leader).freeze();
    let place = SnapshotTarget::new(dir.path().join("x"));
    let outcome = driver.apply(&step, &place).await;
    let Applied::Refused { code, .. } = outcome else {
        panic!("{outcome:?}")
    };
    assert_eq!(code, "timed-out");
    cluster.node(&leader).thaw();
    observe_until(&driver, "all members respond again", 90, |observation| {
        claims(observation).len() == 1 && observation.nodes.iter().all(|node| node.answered())
    })
    .await;
    let mut cluster = cluster;
    let leader = cluster.leader().await.unwrap();
    let step = Step {
        leader: Some(leader.as_str().into()),
        ..step
    };
    driver.observe(DEADLINE).await;
    cluster.node_mut(&leader).kill();
    let outcome = driver.apply(&step, &place).await;
    let Applied::Refused { code, .. } = outcome else {
        panic!("{outcome:?}")
    };
    assert_eq!(code, "connection-refused");
}
