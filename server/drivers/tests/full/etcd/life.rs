//! One cluster under load: a learner joins, becomes a voter and leads, while members are frozen,
//! partitioned and killed in turn.

use std::time::Instant;

use quorate_domain::lag;
use quorate_driver_api::Applied;
use quorate_drivers::snapshot;
use quorate_model::{Action, Answer, LeaderStatus, MemberId, Note, Observation, Role};
use quorate_test_base::tools;
use quorate_test_support::{
    contract::{
        actions::{promote, remove, transfer},
        checks::{DEADLINE, apply, claims, observe_until, report, role},
        console_view::view_of,
    },
    etcd,
    etcd::{Cluster, ListedEtcdMember, Shape, Version, driving::driver},
};
use serde_json::{Value, json};
use tokio::process::Command;

fn assert_accepted(outcome: &Applied) {
    assert!(matches!(outcome, Applied::Accepted(_)), "{outcome:?}");
}

/// Compares the observation with the members' own list, as (id, name, is a learner), and with
/// `etcdctl`.
async fn assert_report_matches(cluster: &Cluster, observation: &Observation) {
    let membership = observation.membership.as_ref().unwrap();
    let leader = cluster.settled_leader().await;
    let mut theirs = cluster.members(&leader).await;
    theirs.sort();
    let ours: Vec<ListedEtcdMember> = membership
        .members
        .iter()
        .map(|member| ListedEtcdMember {
            id: member.id.0.clone(),
            name: member.name.clone(),
            is_learner: member.role == Role::Learner,
        })
        .collect();
    assert_eq!(ours, theirs);
    let reported = cluster.etcdctl(&["member", "list"]).await;
    let rows = reported["members"].as_array().unwrap();
    assert_eq!(rows.len(), ours.len());
    for row in rows {
        let id = format!("{:x}", row["ID"].as_u64().unwrap());
        let member = membership.member(&id.as_str().into()).unwrap();
        assert_eq!(row["name"], member.name);
        assert_eq!(row["peerURLs"][0], member.address);
        assert_eq!(row["clientURLs"][0], member.api_address.as_deref().unwrap());
    }
    assert_eq!(claims(observation), [cluster.id(&leader)]);
}

/// Under load, each reported index is between the values of the member before and after the poll.
/// Retries polls during an election or with a missing response.
async fn assert_indexes_match(
    cluster: &Cluster,
    driver: &std::sync::Arc<dyn quorate_driver_api::Driver>,
) {
    let start = Instant::now();
    loop {
        let before = positions(cluster).await;
        let observation = driver.observe(DEADLINE).await;
        let after = positions(cluster).await;
        let whole =
            claims(&observation).len() == 1 && observation.nodes.iter().all(|node| node.answered());
        if let (true, Some(before), Some(after)) = (whole, before, after) {
            return assert_within(&observation, &before, &after);
        }
        assert!(
            start.elapsed().as_secs() < 60,
            "never whole: {observation:#?}"
        );
    }
}

/// (id, index, applied index, term)
type Position = (String, u64, u64, u64);

/// The positions that the members report.
async fn positions(cluster: &Cluster) -> Option<Vec<Position>> {
    let mut found = Vec::new();
    for node in &cluster.nodes {
        let reported = cluster.status(&node.name).await?;
        let number = |key: &str| reported[key].as_str().unwrap().parse::<u64>().unwrap();
        found.push((
            node.id.clone(),
            number("raftIndex"),
            number("raftAppliedIndex"),
            number("raftTerm"),
        ));
    }
    Some(found)
}

fn assert_within(observation: &Observation, before: &[Position], after: &[Position]) {
    // The index of the leader. Its followers may not have it yet.
    let leader_index = after.iter().map(|(_, index, _, _)| *index).max().unwrap();
    for ((id, index, applied, term), (_, index_then, applied_then, term_then)) in
        before.iter().zip(after)
    {
        let status = report(observation, id).says.as_ref().unwrap();
        let commit = status.commit_index.unwrap();
        let done = status.applied_index.unwrap();
        assert!(
            (*index..=*index_then).contains(&commit),
            "{id}: {commit} of {index}..{index_then}"
        );
        assert!(
            (*applied..=*applied_then).contains(&done),
            "{id}: {done} of {applied}..{applied_then}"
        );
        let reported = status.term.map_or(*term, |term| term.0);
        assert!((*term..=*term_then).contains(&reported));
        let (lag, _) = lag::lag(observation, &id.as_str().into()).unwrap();
        assert!(lag <= leader_index - applied, "{id}: {lag} behind");
    }
}

fn is_level(observation: &Observation, id: &str) -> bool {
    report(observation, id).answered()
        && lag::lag(observation, &id.into()).is_some_and(|(lag, _)| lag <= 100)
}

async fn run_cluster_through_failures(version: Version) {
    let shape = Shape {
        version,
        ..Shape::default()
    };
    let mut cluster = etcd::start(shape).await;
    let driver = driver(&cluster);
    let dir = tempfile::tempdir().unwrap();
    driver.observe(DEADLINE).await;
    cluster.fill(20, 30_000).await;
    let leader = cluster.settled_leader().await;
    let follower = cluster.follower().await;
    let load = cluster.load(&leader, 2);
    let index = async |cluster: &Cluster| {
        cluster
            .status("n1")
            .await
            .map(|reported| reported["raftIndex"].clone())
    };
    for _ in 0..3 {
        let before = index(&cluster).await;
        cluster
            .until("there is load", 60, async |cluster| {
                index(cluster).await != before
            })
            .await;
        assert_indexes_match(&cluster, &driver).await;
    }
    assert_report_matches(&cluster, &driver.observe(DEADLINE).await).await;

    // A learner joins, and a voter is frozen while the learner catches up.
    let address = cluster.new_member("n4").await;
    let add = Action::AddLearner {
        address,
        member: None,
    };
    let Applied::Accepted(receipt) = apply(&driver, add, dir.path()).await else {
        panic!("not added")
    };
    let n4 = receipt.member.unwrap().0;
    let observation = driver.observe(DEADLINE).await;
    assert_eq!(report(&observation, &n4).answer, Answer::NotStarted);
    // A new member contacts the others one by one with a timeout of 10 s each, so no member is
    // frozen before this.
    assert_eq!(cluster.start_new_member("n4").await, n4);
    let frozen = cluster.id(&follower);
    let start = Instant::now();
    loop {
        cluster.node(&follower).process.freeze();
        let observation = observe_until(
            &driver,
            "the learner is level, the frozen voter is not heard",
            30,
            |observation| {
                is_level(observation, &n4)
                    && matches!(report(observation, &frozen).answer, Answer::Silent(_))
            },
        )
        .await;
        assert_eq!(view_of(&observation).leader.status, LeaderStatus::Agreed);
        assert_eq!(
            (
                view_of(&observation).quorum.voters,
                view_of(&observation).quorum.answering
            ),
            (3, 2)
        );
        let outcome = apply(&driver, promote(&n4), dir.path()).await;
        // Some seconds after it lost a voter, etcd refuses changes. A busy machine may be that
        // slow.
        let is_recovering =
            matches!(&outcome, Applied::Refused { code, .. } if code == "cluster-unhealthy");
        if !is_recovering || start.elapsed().as_secs() > 90 {
            assert_accepted(&outcome);
            break;
        }
        cluster.node(&follower).process.thaw();
        cluster.accepts_changes().await;
    }
    observe_until(&driver, "it votes", 60, |observation| {
        role(observation, &n4) == Some(Role::Voter)
    })
    .await;
    cluster.node(&follower).process.thaw();
    observe_until(&driver, "all are level again", 30, |observation| {
        [&frozen, &n4].iter().all(|id| is_level(observation, id))
    })
    .await;
    assert_report_matches(&cluster, &driver.observe(DEADLINE).await).await;

    // A partitioned voter still responds to clients and campaigns. The leader of the others stays
    // and can transfer leadership.
    cluster.partition(&follower);
    let observation = observe_until(&driver, "it knows no leader", 20, |observation| {
        let status = report(observation, &frozen).says.as_ref();
        status.is_some_and(|status| status.names_leader.is_none())
    })
    .await;
    assert_eq!(
        view_of(&observation).leader.status,
        LeaderStatus::Agreed,
        "{observation:#?}"
    );
    assert!(report(&observation, &frozen).answered());
    assert_accepted(&apply(&driver, transfer(&n4), dir.path()).await);
    let observation = observe_until(&driver, "the new member leads", 20, |observation| {
        claims(observation) == [n4.as_str()]
    })
    .await;
    assert_eq!(
        view_of(&observation).leader.member,
        Some(MemberId(n4.clone()))
    );
    cluster.network.repair();
    observe_until(&driver, "one leads and all name it", 30, |observation| {
        let [leader] = claims(observation)[..] else {
            return false;
        };
        let naming = |id: &MemberId| {
            report(observation, id.as_str())
                .says
                .as_ref()?
                .names_leader
                .clone()
        };
        let members = &observation.membership.as_ref().unwrap().members;
        members
            .iter()
            .all(|member| naming(&member.id).is_some_and(|named| named.as_str() == leader))
    })
    .await;
    drop(load);

    // A voter is killed and removed.
    let leader = cluster.settled_leader().await;
    let others = ["n1", "n2", "n3"];
    let dead = others.into_iter().find(|name| *name != leader).unwrap();
    let dead_id = cluster.id(dead);
    cluster.node_mut(dead).process.kill();
    observe_until(&driver, "it is not heard", 20, |observation| {
        matches!(report(observation, &dead_id).answer, Answer::Silent(_))
            && claims(observation).len() == 1
    })
    .await;
    assert_accepted(&apply(&driver, remove(&dead_id), dir.path()).await);
    let observation = observe_until(&driver, "it is gone", 20, |observation| {
        observation.membership.is_some()
            && role(observation, &dead_id).is_none()
            && claims(observation).len() == 1
    })
    .await;
    assert!(
        observation
            .nodes
            .iter()
            .all(|node| node.id.as_str() != dead_id)
    );
    cluster.nodes.retain(|node| node.name != dead);
    assert_report_matches(&cluster, &observation).await;

    // `etcdutl` can read the snapshot.
    let Applied::Accepted(receipt) = apply(&driver, Action::Snapshot, dir.path()).await else {
        panic!("no snapshot")
    };
    let file = receipt.snapshot.unwrap().file.unwrap();
    let found = snapshot::verify(&file).unwrap();
    assert_eq!(found.members.len(), 3);
    let mut etcdutl = Command::new(tools::path("etcdutl"));
    etcdutl.args(["snapshot", "status", "--write-out=json"]);
    let output = etcdutl.arg(&file).output().await.unwrap();
    assert!(output.status.success(), "{output:?}");
    let reported: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert!(
        reported["totalKey"].as_u64().is_some_and(|keys| keys >= 20),
        "{reported}"
    );
}

#[tokio::test]
async fn etcd_3_4_reported_correctly_through_failures() {
    run_cluster_through_failures(Version::V3_4).await;
}

#[tokio::test]
async fn etcd_3_5_reported_correctly_through_failures() {
    run_cluster_through_failures(Version::V3_5).await;
}

#[tokio::test]
async fn etcd_3_6_reported_correctly_through_failures() {
    run_cluster_through_failures(Version::V3_6).await;
}

#[tokio::test]
async fn finds_member_restarted_at_another_address() {
    let mut cluster = etcd::start(Shape::default()).await;
    let driver = driver(&cluster);
    driver.observe(DEADLINE).await;
    let n3 = cluster.id("n3");
    cluster.node_mut("n3").process.kill();
    let client = cluster.move_client("n3");
    cluster.restart("n3");
    let observation = observe_until(
        &driver,
        "it answers at its new address",
        20,
        |observation| {
            let report = report(observation, &n3);
            report.answered() && report.asked.as_deref() == Some(&client)
        },
    )
    .await;
    assert_eq!(observation.nodes.len(), 3);
}

#[tokio::test]
async fn defragmentation_shrinks_store() {
    let shape = Shape {
        options: vec!["--quota-backend-bytes".to_owned(), "3000000".to_owned()],
        ..Shape::default()
    };
    let cluster = etcd::start(shape).await;
    let driver = driver(&cluster);
    let dir = tempfile::tempdir().unwrap();
    let leader = cluster.settled_leader().await;
    // Writes the same key until the store is full.
    cluster
        .until("the store is full", 30, async |cluster| {
            cluster.put(&leader, "same", 200_000).await.0 != 200
        })
        .await;
    let observation = driver.observe(DEADLINE).await;
    let full = |note: &Note| matches!(note, Note::Alarm { alarm, .. } if alarm == "NOSPACE");
    assert!(
        observation.notes.iter().any(full),
        "{:?}",
        observation.notes
    );
    let reported = cluster.status("n1").await.unwrap();
    let revision = reported["header"]["revision"].clone();
    let (status, reported) = cluster
        .call(
            &leader,
            "kv/compaction",
            json!({ "revision": revision, "physical": true }),
        )
        .await;
    assert_eq!(status, 200, "{reported}");
    let size = async |name: &str| {
        let reported = cluster.status(name).await.unwrap();
        reported["dbSize"].as_str().unwrap().parse::<u64>().unwrap()
    };
    // One member at a time, the leader last.
    let mut order = vec!["n1", "n2", "n3"];
    order.sort_by_key(|name| *name == leader);
    for name in order {
        let before = size(name).await;
        let member = cluster.id(name).into();
        assert_accepted(&apply(&driver, Action::Defragment { member }, dir.path()).await);
        assert!(size(name).await * 2 < before, "{name}");
    }
    let missing = Action::Defragment {
        member: "77".into(),
    };
    let outcome = apply(&driver, missing, dir.path()).await;
    assert!(matches!(outcome, Applied::Refused { .. }), "{outcome:?}");
}
