#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use std::time::Duration;

use quorate_driver_api::{Applied, SnapshotTarget};
use quorate_model::{
    Action, Answer, Membership, NodeState, Note, Observation, RecoveryOperation, Role, Step,
};

use super::{Fault, SimulatedCluster, seeds};

const DEADLINE: Duration = Duration::from_secs(2);

async fn poll(cluster: &SimulatedCluster) -> Observation {
    cluster.driver().observe(DEADLINE).await
}

async fn apply(cluster: &SimulatedCluster, action: Action) -> Applied {
    let revision = poll(cluster).await.membership.unwrap().revision;
    let step = Step {
        action,
        revision,
        leader: None,
        address: None,
    };
    let target = SnapshotTarget::new(std::env::temp_dir().join("never-written"));
    cluster.driver().apply(&step, &target).await
}

fn claims(observation: &Observation) -> Vec<&str> {
    let leading = |says: &quorate_model::SelfReport| says.claims_leadership;
    let reports = observation
        .nodes
        .iter()
        .filter(|node| node.says.as_ref().is_some_and(leading));
    reports.map(|node| node.id.as_str()).collect()
}

fn names(observation: &Observation, id: &str) -> Option<String> {
    let report = observation
        .nodes
        .iter()
        .find(|node| node.id.as_str() == id)?;
    report
        .says
        .as_ref()?
        .names_leader
        .clone()
        .map(|leader| leader.0)
}

fn promote(id: &str) -> Action {
    Action::Promote { member: id.into() }
}

#[tokio::test(start_paused = true)]
async fn healthy_cluster_has_one_leader() {
    let observation = poll(&SimulatedCluster::healthy(3, 1)).await;
    assert_eq!(claims(&observation), ["n1"]);
    assert!(
        ["n1", "n2", "n3", "n4"]
            .iter()
            .all(|id| names(&observation, id).as_deref() == Some("n1"))
    );
    assert_eq!(observation.membership.unwrap().voters().count(), 3);
    assert_eq!(observation.notes, []);
}

#[tokio::test(start_paused = true)]
async fn followers_name_dead_leader_until_next_election() {
    let cluster = SimulatedCluster::healthy(3, 0);
    cluster.kill("n1");
    let observation = poll(&cluster).await;
    assert_eq!(claims(&observation), [""; 0]);
    assert_eq!(names(&observation, "n2").as_deref(), Some("n1"));
    tokio::time::advance(Duration::from_millis(1100)).await;
    let observation = poll(&cluster).await;
    assert_eq!(claims(&observation), ["n2"]);
    assert_eq!(cluster.leader().unwrap().as_str(), "n2");
    cluster.revive("n1");
    assert_eq!(names(&poll(&cluster).await, "n1").as_deref(), Some("n2"));
}

#[tokio::test(start_paused = true)]
async fn isolated_leader_steps_down_after_election_timeout() {
    let cluster = SimulatedCluster::healthy(3, 0);
    cluster.partition(&["n1"]);
    assert_eq!(claims(&poll(&cluster).await), ["n1"]);
    tokio::time::advance(Duration::from_millis(1100)).await;
    assert_eq!(claims(&poll(&cluster).await), ["n2"]);
    cluster.heal();
    let observation = poll(&cluster).await;
    assert_eq!(claims(&observation), ["n2"]);
    assert_eq!(names(&observation, "n1").as_deref(), Some("n2"));
}

#[tokio::test(start_paused = true)]
async fn no_leader_without_a_majority() {
    let cluster = SimulatedCluster::healthy(3, 0);
    cluster.kill("n2");
    cluster.kill("n3");
    tokio::time::advance(Duration::from_secs(5)).await;
    assert_eq!(claims(&poll(&cluster).await), [""; 0]);
    let Applied::Refused { code, .. } = apply(&cluster, promote("n2")).await else {
        panic!()
    };
    assert_eq!(code, "no-leader");
}

#[tokio::test(start_paused = true)]
async fn frozen_member_delays_poll_by_status_timeout() {
    let cluster = SimulatedCluster::healthy(3, 0);
    cluster.freeze("n3");
    let before = tokio::time::Instant::now();
    let observation = poll(&cluster).await;
    assert_eq!(before.elapsed(), Duration::from_secs(1));
    assert!(matches!(observation.nodes[2].answer, Answer::Silent(_)));
}

#[tokio::test(start_paused = true)]
async fn adds_promotes_demotes_and_removes_a_learner() {
    let cluster = SimulatedCluster::healthy(3, 0);
    let address = cluster.spare("n4");
    let added = apply(
        &cluster,
        Action::AddLearner {
            address,
            member: None,
        },
    )
    .await;
    let Applied::Accepted(receipt) = added else {
        panic!("{added:?}")
    };
    assert_eq!(receipt.member.unwrap().as_str(), "n4");
    let role = |membership: &Membership| membership.member(&"n4".into()).map(|each| each.role);
    assert_eq!(
        role(&poll(&cluster).await.membership.unwrap()),
        Some(Role::Learner)
    );
    apply(&cluster, promote("n4")).await;
    assert_eq!(
        role(&poll(&cluster).await.membership.unwrap()),
        Some(Role::Voter)
    );
    apply(
        &cluster,
        Action::Demote {
            member: "n4".into(),
        },
    )
    .await;
    assert_eq!(
        role(&poll(&cluster).await.membership.unwrap()),
        Some(Role::Learner)
    );
    apply(
        &cluster,
        Action::Remove {
            member: "n4".into(),
        },
    )
    .await;
    let observation = poll(&cluster).await;
    assert_eq!(role(&observation.membership.unwrap()), None);
    assert!(matches!(
        &observation.notes[..],
        [Note::RemovedStillRunning { .. }]
    ));
}

#[tokio::test(start_paused = true)]
async fn delayed_promotion_is_a_pending_change() {
    let cluster = SimulatedCluster::healthy(3, 1);
    cluster.apply_after(Duration::from_secs(3));
    let Applied::Accepted(receipt) = apply(&cluster, promote("n4")).await else {
        panic!()
    };
    assert!(receipt.deferred);
    let member = |observation: Observation| {
        observation
            .membership
            .unwrap()
            .member(&"n4".into())
            .cloned()
    };
    let pending = member(poll(&cluster).await).unwrap();
    assert_eq!(
        (pending.role, pending.wanted_role),
        (Role::Learner, Some(Role::Voter))
    );
    tokio::time::advance(Duration::from_secs(3)).await;
    let done = member(poll(&cluster).await).unwrap();
    assert_eq!((done.role, done.wanted_role), (Role::Voter, None));
}

#[tokio::test(start_paused = true)]
async fn lost_request_and_lost_response_are_unknown() {
    let cluster = SimulatedCluster::healthy(3, 1);
    cluster.next_change(Fault::LoseRequest);
    assert!(matches!(
        apply(&cluster, promote("n4")).await,
        Applied::Unknown { .. }
    ));
    assert_eq!(poll(&cluster).await.membership.unwrap().voters().count(), 3);
    cluster.next_change(Fault::LoseAnswer);
    assert!(matches!(
        apply(&cluster, promote("n4")).await,
        Applied::Unknown { .. }
    ));
    assert_eq!(poll(&cluster).await.membership.unwrap().voters().count(), 4);
    assert_eq!(cluster.sent().len(), 2);
}

#[tokio::test(start_paused = true)]
async fn refuses_step_for_another_revision() {
    let cluster = SimulatedCluster::healthy(3, 1);
    let step = Step {
        action: promote("n4"),
        revision: "old".into(),
        leader: None,
        address: None,
    };
    let target = SnapshotTarget::new(std::env::temp_dir().join("never-written"));
    let outcome = cluster.driver().apply(&step, &target).await;
    assert!(matches!(outcome, Applied::Refused { code, .. } if code == "revision-moved"));
}

#[tokio::test(start_paused = true)]
async fn transfers_leadership_to_target_or_chosen_member() {
    let cluster = SimulatedCluster::healthy(3, 0);
    apply(
        &cluster,
        Action::Transfer {
            member: Some("n3".into()),
        },
    )
    .await;
    assert_eq!(claims(&poll(&cluster).await), ["n3"]);
    cluster.backend_chooses_leader();
    apply(&cluster, Action::Transfer { member: None }).await;
    assert_eq!(claims(&poll(&cluster).await), ["n1"]);
}

#[tokio::test(start_paused = true)]
async fn observation_contains_scripted_faults() {
    let cluster = SimulatedCluster::healthy(3, 1);
    cluster.lie("n2", 7);
    cluster.write(500);
    cluster.lag("n4", 500);
    cluster.misread("n3", "the response is not JSON");
    let observation = poll(&cluster).await;
    assert_eq!(claims(&observation), ["n1", "n2"]);
    assert!(matches!(
        observation.nodes[2].answer,
        Answer::InvalidResponse(_)
    ));
    let applied = |at: usize| {
        observation.nodes[at]
            .says
            .as_ref()
            .unwrap()
            .applied_index
            .unwrap()
    };
    assert_eq!(applied(0) - applied(3), 500);
    cluster.behave("n2");
    assert_eq!(claims(&poll(&cluster).await), ["n1"]);
}

#[tokio::test(start_paused = true)]
async fn removing_the_leader_causes_an_election() {
    let cluster = SimulatedCluster::healthy(5, 0);
    apply(
        &cluster,
        Action::Remove {
            member: "n1".into(),
        },
    )
    .await;
    tokio::time::advance(Duration::from_millis(1100)).await;
    assert_eq!(cluster.leader().unwrap().as_str(), "n2");
    apply(
        &cluster,
        Action::Demote {
            member: "n2".into(),
        },
    )
    .await;
    tokio::time::advance(Duration::from_millis(1100)).await;
    assert_eq!(cluster.leader().unwrap().as_str(), "n3");
    assert_eq!(
        cluster.members().iter().filter(|(_, votes)| *votes).count(),
        3
    );
}

#[tokio::test(start_paused = true)]
async fn seeds_describe_members_and_their_faults() {
    let seeds = [
        "member:bao-1",
        "member:bao-2?lag=1870",
        "member:bao-3?dies",
        "member:bao-4?learner&lag=5",
    ];
    let cluster = seeds::cluster(&seeds.map(str::to_owned));
    assert_eq!(cluster.leader().unwrap().as_str(), "bao-1");
    let votes = cluster.members().into_iter().map(|(_, votes)| votes);
    assert!(votes.eq([true, true, true, false]));
    assert!(
        poll(&cluster)
            .await
            .nodes
            .iter()
            .all(|node| node.answered())
    );
    tokio::time::sleep(Duration::from_secs(4)).await;
    let observation = poll(&cluster).await;
    let applied = |at: usize| observation.nodes[at].says.as_ref()?.applied_index;
    assert_eq!(applied(0).unwrap() - applied(1).unwrap(), 1870);
    assert_eq!(applied(2), None);
    assert_eq!(applied(0).unwrap() - applied(3).unwrap(), 5);
}

#[tokio::test(start_paused = true)]
async fn upgraded_member_has_new_instance_and_version() {
    let cluster = SimulatedCluster::healthy(3, 0);
    let driver = cluster.driver();
    let id = "n2".into();
    let before = driver.instance(&id, DEADLINE).await.unwrap();
    assert_eq!(driver.instance(&id, DEADLINE).await.unwrap(), before);
    cluster.set_version("n2", "2");
    cluster.restart("n2");
    assert_ne!(driver.instance(&id, DEADLINE).await.unwrap(), before);
    let nodes = poll(&cluster).await.nodes.into_iter();
    let versions: Vec<_> = nodes.filter_map(|node| node.says?.version).collect();
    assert_eq!(versions, ["1.0", "2", "1.0"]);

    assert!(driver.is_listening("10.0.0.2:7000", DEADLINE).await);
    cluster.kill("n2");
    assert_eq!(driver.instance(&id, DEADLINE).await, None);
    assert!(!driver.is_listening("10.0.0.2:7000", DEADLINE).await);
}

#[tokio::test(start_paused = true)]
async fn survivor_takes_writes_after_a_recovery() {
    let cluster = SimulatedCluster::healthy(3, 0);
    cluster.kill("n1");
    cluster.kill("n2");
    let verify = || Action::Recover {
        operation: RecoveryOperation::Verify,
    };
    assert!(matches!(
        apply(&cluster, verify()).await,
        Applied::Refused { .. }
    ));
    cluster.recover_alone("n3");
    assert!(matches!(
        apply(&cluster, verify()).await,
        Applied::Accepted(_)
    ));
    let driver = cluster.driver();
    let lost = driver.probe("http://10.0.0.1:7000", DEADLINE).await;
    assert_eq!(lost.state, NodeState::Stopped);
    let survivor = driver.probe("http://10.0.0.3:7000", DEADLINE).await;
    assert_eq!(
        (survivor.leader, survivor.members.len()),
        (Some("n3".into()), 1)
    );
}
