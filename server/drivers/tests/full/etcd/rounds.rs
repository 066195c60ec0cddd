//! Runs every verb while a voter is dead or frozen and compares the result with the members' own
//! list. `life.rs` covers partitioned members.

use std::{path::Path, sync::Arc};

use quorate_domain::lag;
use quorate_driver_api::{Applied, Driver};
use quorate_model::{Action, Answer, ReasonCode, Role};
use quorate_test_base::wait;
use quorate_test_support::{
    contract::{
        actions::{promote, remove, transfer},
        checks::{DEADLINE, apply, claims, observe_until, report, role},
        console_view::refusals,
    },
    etcd,
    etcd::{Cluster, Shape, Version, driving::driver},
};

#[derive(Clone, Copy, Debug)]
enum Fault {
    Killed,
    Frozen,
}

impl Fault {
    fn apply_to(self, cluster: &mut Cluster, name: &str) {
        match self {
            Self::Killed => cluster.node_mut(name).process.kill(),
            Self::Frozen => cluster.node(name).process.freeze(),
        }
    }
}

/// (id, is a learner) as the leader lists them.
async fn member_roles(cluster: &Cluster) -> Vec<(String, bool)> {
    let leader = cluster.leader_of_responding_members().await;
    let members = cluster.members(&leader).await;
    members
        .into_iter()
        .map(|member| (member.id, member.is_learner))
        .collect()
}

/// Retries a change until etcd applied it. etcd refuses changes while a member is missing; a
/// refusal changes nothing. After an unknown outcome this checks the members.
async fn apply_until_done(
    cluster: &Cluster,
    driver: &Arc<dyn Driver>,
    action: Action,
    dir: &Path,
    done: impl Fn(&[(String, bool)]) -> bool,
) {
    let limit = wait::seconds(120).every_ms(200);
    wait::for_ok("the change is done", limit, async || {
        let before = member_roles(cluster).await;
        let outcome = apply(driver, action.clone(), dir).await;
        match &outcome {
            Applied::Accepted(_) | Applied::Unknown { .. } => {}
            Applied::Refused { code, .. } => {
                assert_eq!(member_roles(cluster).await, before, "{outcome:?}");
                let transient = ["cluster-unhealthy", "not-leader", "learner-behind"];
                assert!(transient.contains(&code.as_str()), "{outcome:?}");
            }
        }
        if done(&member_roles(cluster).await) {
            return Ok(());
        }
        driver.observe(DEADLINE).await;
        Err(format!("{action:?}: {outcome:?}"))
    })
    .await;
}

async fn run_verbs_with_failing_voter(version: Version, fault: Fault) {
    let shape = Shape {
        version,
        learner: true,
        ..Shape::default()
    };
    let mut cluster = etcd::start(shape).await;
    let driver = driver(&cluster);
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let n4 = cluster.id("n4");
    observe_until(&driver, "the learner is level", 60, |observation| {
        role(observation, &n4) == Some(Role::Learner)
            && report(observation, &n4).answered()
            && lag::lag(observation, &n4.as_str().into()).is_some_and(|(lag, _)| lag < 10)
    })
    .await;
    let leader = cluster.settled_leader().await;
    let follower = cluster.follower().await;
    let failed = cluster.id(&follower);
    fault.apply_to(&mut cluster, &follower);

    let observation = observe_until(&driver, "the others continue", 60, |observation| {
        let alone = matches!(report(observation, &failed).answer, Answer::Silent(_));
        alone && claims(observation) == [cluster.id(&leader)]
    })
    .await;
    let reasons = refusals(&observation, &transfer(&failed));
    assert!(
        !reasons.is_empty(),
        "{fault:?}: it would be handed the leadership"
    );
    let spare = ["n1", "n2", "n3"]
        .into_iter()
        .find(|name| *name != leader && *name != follower)
        .unwrap();
    let reasons = refusals(&observation, &remove(&cluster.id(spare)));
    assert!(
        reasons.contains(&ReasonCode::QuorumWouldBeLost),
        "{fault:?}: {reasons:?}"
    );

    apply_until_done(&cluster, &driver, promote(&n4), dir, |members| {
        members.contains(&(n4.clone(), false))
    })
    .await;
    observe_until(&driver, "it votes", 60, |observation| {
        role(observation, &n4) == Some(Role::Voter) && claims(observation).len() == 1
    })
    .await;
    let moved = apply(&driver, transfer(&n4), dir).await;
    assert!(!matches!(moved, Applied::Refused { .. }), "{moved:?}");
    observe_until(
        &driver,
        "somebody leads, and says so itself",
        60,
        |observation| matches!(claims(observation)[..], [leader] if leader != failed),
    )
    .await;
    let taken = apply(&driver, Action::Snapshot, dir).await;
    assert!(matches!(taken, Applied::Accepted(_)), "{taken:?}");
    apply_until_done(&cluster, &driver, remove(&failed), dir, |members| {
        members.iter().all(|(id, _)| *id != failed)
    })
    .await;
    observe_until(&driver, "it is gone", 60, |observation| {
        observation.membership.is_some() && role(observation, &failed).is_none()
    })
    .await;
}

#[tokio::test]
async fn etcd_verbs_survive_dead_voter() {
    run_verbs_with_failing_voter(Version::V3_6, Fault::Killed).await;
}

#[tokio::test]
async fn etcd_verbs_survive_dead_voter_on_etcd_3_4() {
    run_verbs_with_failing_voter(Version::V3_4, Fault::Killed).await;
}

#[tokio::test]
async fn etcd_verbs_survive_dead_voter_on_etcd_3_5() {
    run_verbs_with_failing_voter(Version::V3_5, Fault::Killed).await;
}

#[tokio::test]
async fn etcd_verbs_survive_frozen_voter() {
    run_verbs_with_failing_voter(Version::V3_6, Fault::Frozen).await;
}

#[tokio::test]
async fn etcd_verbs_survive_frozen_voter_on_etcd_3_4() {
    run_verbs_with_failing_voter(Version::V3_4, Fault::Frozen).await;
}

#[tokio::test]
async fn etcd_verbs_survive_frozen_voter_on_etcd_3_5() {
    run_verbs_with_failing_voter(Version::V3_5, Fault::Frozen).await;
}
