//! A learner that has all entries and is partitioned or frozen while nothing is written. etcd
//! itself would promote it.

use quorate_driver_api::Applied;
use quorate_model::{ReasonCode, Role};
use quorate_test_support::{
    contract::{
        actions::promote,
        checks::{apply, observe_until, report, role},
        console_view::refusals,
    },
    etcd::{self, Cluster, Shape, Version, driving::driver},
};
use serde_json::json;

async fn assert_unreachable_learner_is_not_promoted(version: Version) {
    let shape = Shape {
        version,
        learner: true,
        ..Shape::default()
    };
    let cluster = etcd::start(shape).await;
    let driver = driver(&cluster);
    let dir = tempfile::tempdir().unwrap();
    let n4 = cluster.id("n4");
    let contact = |observation: &quorate_model::Observation| {
        let progress = observation.progress.get(&n4.as_str().into());
        progress.and_then(|progress| progress.last_contact_ms)
    };
    let can_be_promoted = |observation: &quorate_model::Observation| {
        role(observation, &n4) == Some(Role::Learner)
            && refusals(observation, &promote(&n4)).is_empty()
    };
    observe_until(&driver, "it is heard and may rise", 60, |observation| {
        contact(observation).is_some_and(|age| age < 5_000) && can_be_promoted(observation)
    })
    .await;

    cluster.partition("n4");
    let refused = apply(&driver, promote(&n4), dir.path()).await;
    assert_refused(&refused);
    let observation = observe_until(&driver, "it may not rise", 60, |observation| {
        refusals(observation, &promote(&n4)).contains(&ReasonCode::MemberNotSeen)
    })
    .await;
    // It still responds, has all entries and names the leader.
    let leader = cluster.settled_leader().await;
    let status = report(&observation, &n4).says.as_ref().unwrap();
    assert_eq!(
        status.names_leader,
        Some(cluster.id(&leader).as_str().into())
    );
    assert_eq!(
        report(&observation, &cluster.id(&leader))
            .says
            .as_ref()
            .unwrap()
            .commit_index,
        status.commit_index
    );
    assert!(
        contact(&observation).is_some_and(|age| age > 10_000),
        "{observation:#?}"
    );

    cluster.network.repair();
    observe_until(&driver, "it is heard again", 60, can_be_promoted).await;
    cluster.node("n4").process.freeze();
    assert_refused(&apply(&driver, promote(&n4), dir.path()).await);
    cluster.node("n4").process.thaw();
    observe_until(&driver, "it is heard once more", 60, can_be_promoted).await;
    assert_still_learner(&cluster, &n4).await;

    // Without the driver, etcd promotes a partitioned learner.
    cluster.partition("n4");
    let id = u64::from_str_radix(&n4, 16).unwrap().to_string();
    let leader = cluster.settled_leader().await;
    let body = json!({ "ID": id });
    let (status, response) = cluster.call(&leader, "cluster/member/promote", body).await;
    assert_eq!(status, 200, "{response}");
}

async fn assert_still_learner(cluster: &Cluster, id: &str) {
    let leader = cluster.settled_leader().await;
    let members = cluster.members(&leader).await;
    let learner = members.iter().find(|member| member.id == *id).unwrap();
    assert!(learner.is_learner, "{members:?}");
}

fn assert_refused(outcome: &Applied) {
    let Applied::Refused { code, .. } = outcome else {
        panic!("{outcome:?}")
    };
    assert_eq!(code, "learner-not-heard");
}

#[tokio::test]
async fn rejects_promotion_of_unreachable_learner() {
    assert_unreachable_learner_is_not_promoted(Version::V3_6).await;
}

#[tokio::test]
async fn rejects_promotion_of_unreachable_learner_on_etcd_3_4() {
    assert_unreachable_learner_is_not_promoted(Version::V3_4).await;
}

#[tokio::test]
async fn rejects_promotion_of_unreachable_learner_on_etcd_3_5() {
    assert_unreachable_learner_is_not_promoted(Version::V3_5).await;
}
