//! The accidents that etcd allows, reproduced on a real cluster. The numbers in test names are
//! those of the list of accidents.

use std::time::{Duration, Instant};

use quorate_domain::lag;
use quorate_driver_api::{Applied, Driver, SnapshotTarget};
use quorate_drivers::{ConnectionSettings, connect};
use quorate_model::{
    Action, Answer, Kind, LagSource, MemberState, NodeReport, Observation, ReasonCode, Role, Step,
};
use quorate_test_support::{
    contract::{
        actions::{promote, remove, transfer},
        checks::{DEADLINE, apply, claims, observe_until, report, role},
        console_view::{refusals, view_of},
    },
    etcd::{
        self, Cluster, Shape, Version,
        driving::{connection, driver},
    },
    holding_proxy::Proxy,
};
use serde_json::json;

/// Sends an action without checking the rules, with a short timeout.
async fn apply_without_rules(
    cluster: &Cluster,
    leader: &str,
    action: Action,
) -> (Applied, Duration) {
    let seeds = vec![cluster.node(leader).client.clone()];
    let driver = connect(ConnectionSettings {
        change_timeout: Duration::from_secs(2),
        ..connection(seeds)
    })
    .unwrap();
    let observation = driver.observe(DEADLINE).await;
    let step = Step {
        action,
        revision: observation.membership.unwrap().revision,
        leader: Some(cluster.id(leader).into()),
        address: None,
    };
    let place = SnapshotTarget::new(cluster.dir().join("forced.snap"));
    let start = Instant::now();
    let outcome = driver.apply(&step, &place).await;
    (outcome, start.elapsed())
}

async fn add_learner_while_member_is_frozen(version: Version) {
    let shape = Shape {
        version,
        ..Shape::default()
    };
    let mut cluster = etcd::start(shape).await;
    let driver = driver(&cluster);
    let dir = tempfile::tempdir().unwrap();
    driver.observe(DEADLINE).await;
    let follower = cluster.follower().await;
    let frozen = cluster.id(&follower);
    cluster.node(&follower).process.freeze();
    let silent = |observation: &Observation| {
        matches!(report(observation, &frozen).answer, Answer::Silent(_))
    };
    let observation = observe_until(&driver, "it is reported as silent", 10, |observation| {
        silent(observation)
    })
    .await;
    let member = view_of(&observation)
        .member(&frozen.as_str().into())
        .unwrap()
        .state;
    assert_eq!(member, MemberState::Unreachable);
    // etcd 3.6 accepts the new member, as a learner; etcd 3.4 refuses it.
    let address = cluster.new_member("n4").await;
    let add = Action::AddLearner {
        address,
        member: None,
    };
    match apply(&driver, add, dir.path()).await {
        Applied::Accepted(receipt) => {
            let n4 = receipt.member.unwrap();
            let observation = driver.observe(DEADLINE).await;
            assert_eq!(role(&observation, n4.as_str()), Some(Role::Learner));
            assert!(
                refusals(&observation, &promote(n4.as_str())).contains(&ReasonCode::MemberNotSeen)
            );
        }
        Applied::Refused { code, .. } => assert_eq!(code, "cluster-unhealthy"),
        other => panic!("{other:?}"),
    }
    // The cluster still works: two of three voters respond.
    let leader = cluster.leader_of_responding_members().await;
    assert_eq!(cluster.put(&leader, "still", 10).await.0, 200);
    let observation = driver.observe(DEADLINE).await;
    assert_eq!(
        (
            view_of(&observation).quorum.voters,
            view_of(&observation).quorum.majority
        ),
        (3, 2)
    );
}

#[tokio::test]
async fn accident_01_adds_no_voter_with_frozen_member_on_etcd_3_4() {
    add_learner_while_member_is_frozen(Version::V3_4).await;
}

#[tokio::test]
async fn accident_01_adds_no_voter_with_frozen_member_on_etcd_3_5() {
    add_learner_while_member_is_frozen(Version::V3_5).await;
}

#[tokio::test]
async fn accident_01_adds_no_voter_with_frozen_member_on_etcd_3_6() {
    add_learner_while_member_is_frozen(Version::V3_6).await;
}

#[tokio::test]
async fn accident_02_rejects_removal_without_quorum() {
    let mut cluster = etcd::start(Shape::default()).await;
    let driver = driver(&cluster);
    driver.observe(DEADLINE).await;
    let leader = cluster.settled_leader().await;
    let dead: Vec<String> = ["n1", "n2", "n3"]
        .into_iter()
        .filter(|name| *name != leader)
        .map(str::to_owned)
        .collect();
    for name in &dead {
        cluster.node_mut(name).process.kill();
    }
    let observation = observe_until(&driver, "there is no leader", 20, |observation| {
        claims(observation).is_empty()
    })
    .await;
    let victim = cluster.id(&dead[0]);
    assert!(refusals(&observation, &remove(&victim)).contains(&ReasonCode::NoQuorum));
    let (outcome, took) = apply_without_rules(&cluster, &leader, remove(&victim)).await;
    assert!(matches!(outcome, Applied::Unknown { .. }), "{outcome:?}");
    assert!(took < Duration::from_secs(6), "{took:?}");
    // Polling still works and reports the members.
    let observation = driver.observe(DEADLINE).await;
    assert_eq!(observation.membership.as_ref().unwrap().members.len(), 3);
    assert!(!observation.membership_remembered);
}

#[tokio::test]
async fn accident_03_rejects_transfer_to_dead_member() {
    let mut cluster = etcd::start(Shape::default()).await;
    let driver = driver(&cluster);
    driver.observe(DEADLINE).await;
    let leader = cluster.settled_leader().await;
    let dead = cluster.follower().await;
    let dead_id = cluster.id(&dead);
    cluster.node_mut(&dead).process.kill();
    let observation = observe_until(&driver, "it is not heard", 10, |observation| {
        matches!(report(observation, &dead_id).answer, Answer::Silent(_))
    })
    .await;
    assert!(refusals(&observation, &transfer(&dead_id)).contains(&ReasonCode::TargetNotSeen));
    let (outcome, took) = apply_without_rules(&cluster, &leader, transfer(&dead_id)).await;
    assert!(!matches!(outcome, Applied::Accepted(_)), "{outcome:?}");
    assert!(took < Duration::from_secs(6), "{took:?}");
    cluster
        .until("writes go on", 60, async |cluster| {
            cluster.put(&leader, "after", 10).await.0 == 200
        })
        .await;
}

#[tokio::test]
async fn accident_04_rejects_promotion_of_lagging_learner() {
    let shape = Shape {
        learner: true,
        ..Shape::default()
    };
    let cluster = etcd::start(shape).await;
    let driver = driver(&cluster);
    let n4 = cluster.id("n4");
    let leader = cluster.settled_leader().await;
    let index = async |cluster: &Cluster, name: &str| {
        let response = cluster.status(name).await.unwrap_or_default();
        response["raftAppliedIndex"]
            .as_str()
            .and_then(|text| text.parse::<u64>().ok())
            .unwrap_or(0)
    };
    let load = cluster.load(&leader, 8);
    cluster
        .until("the log is long", 60, async |cluster| {
            index(cluster, "n4").await > 2_500
        })
        .await;
    // The learner still responds but gets no entries from the leader.
    cluster.partition("n4");
    let reached = index(&cluster, &leader).await;
    cluster
        .until("it falls behind", 30, async |cluster| {
            index(cluster, &leader).await > reached + 130
        })
        .await;
    drop(load);
    let observation = observe_until(&driver, "its lag is reported", 10, |observation| {
        let own = lag::lag(observation, &n4.as_str().into());
        own.is_some_and(|(lag, source)| lag > 100 && source == LagSource::Own)
    })
    .await;
    assert!(refusals(&observation, &promote(&n4)).contains(&ReasonCode::TooFarBehind));
    // The driver does not send the promotion, because the leader has no contact with the learner.
    let (outcome, _) = apply_without_rules(&cluster, &leader, promote(&n4)).await;
    assert!(
        matches!(&outcome, Applied::Refused { code, .. } if code == "learner-not-heard"),
        "{outcome:?}"
    );
    // etcd itself accepts the promotion.
    let id = u64::from_str_radix(&n4, 16).unwrap().to_string();
    let (status, response) = cluster
        .call(&leader, "cluster/member/promote", json!({ "ID": id }))
        .await;
    assert_eq!(status, 200, "{response}");
}

#[tokio::test]
async fn accident_05_frozen_member_is_not_healthy() {
    let cluster = etcd::start(Shape::default()).await;
    let driver = driver(&cluster);
    driver.observe(DEADLINE).await;
    let leader = cluster.settled_leader().await;
    let follower = cluster.follower().await;
    let frozen = cluster.id(&follower);
    cluster.node(&follower).process.freeze();
    for number in 0..30 {
        cluster.put(&leader, &format!("more-{number}"), 10).await;
    }
    let raft = cluster.variables(&leader).await["raft.status"].clone();
    assert_eq!(
        raft["progress"][&frozen]["state"], "StateReplicate",
        "{raft}"
    );
    let observation = observe_until(&driver, "it is silent and behind", 10, |observation| {
        let lag = lag::lag(observation, &frozen.as_str().into());
        matches!(report(observation, &frozen).answer, Answer::Silent(_))
            && lag.is_some_and(|(lag, source)| lag >= 30 && source == LagSource::Leader)
    })
    .await;
    let shown = view_of(&observation);
    let member = shown.member(&frozen.as_str().into()).unwrap();
    assert_eq!(member.state, MemberState::Unreachable);
    assert!(!member.answering);
    assert_eq!(shown.quorum.answering, 2);
    cluster.node(&follower).process.thaw();
    observe_until(&driver, "it is level again", 20, |observation| {
        lag::lag(observation, &frozen.as_str().into())
            .is_some_and(|(lag, source)| lag == 0 && source == LagSource::Own)
    })
    .await;
}

#[tokio::test]
async fn accident_39_poll_resolves_lost_response() {
    let shape = Shape {
        voters: 1,
        ..Shape::default()
    };
    let mut cluster = etcd::start(shape).await;
    let proxy = Proxy::start(&cluster.node("n1").client).await;
    // The pattern points to the proxy, independent of the advertised address.
    let port = proxy.address.rsplit(':').next().unwrap();
    let driver: std::sync::Arc<dyn Driver> = connect(ConnectionSettings {
        kind: Kind::Etcd,
        api_address_pattern: Some(format!("http://{{host}}:{port}")),
        change_timeout: Duration::from_secs(2),
        ..connection(vec![proxy.address.clone()])
    })
    .unwrap();
    let dir = tempfile::tempdir().unwrap();
    driver.observe(DEADLINE).await;
    let address = cluster.new_member("n2").await;
    let add = Action::AddLearner {
        address: address.clone(),
        member: None,
    };
    let step = Step {
        action: add,
        revision: driver.observe(DEADLINE).await.membership.unwrap().revision,
        leader: Some(cluster.id("n1").into()),
        address: None,
    };
    proxy.hold_after(10);
    let place = SnapshotTarget::new(dir.path().join("none.snap"));
    let outcome = driver.apply(&step, &place).await;
    assert!(matches!(outcome, Applied::Unknown { .. }), "{outcome:?}");
    proxy.hold_after(usize::MAX);
    proxy.release();
    let observation = observe_until(
        &driver,
        "a poll shows that it was done",
        10,
        |observation| {
            let mut members = observation
                .membership
                .iter()
                .flat_map(|found| &found.members);
            members.any(|member| member.address == address)
        },
    )
    .await;
    assert_eq!(observation.membership.unwrap().members.len(), 2);
    let not_started: Vec<&NodeReport> = observation
        .nodes
        .iter()
        .filter(|node| node.answer == Answer::NotStarted)
        .collect();
    assert_eq!(not_started.len(), 1);
}
