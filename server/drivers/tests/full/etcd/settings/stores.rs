//! Causes in the members' stores: no space, and data that differs.

use quorate_drivers::ConnectionSettings;
use quorate_model::{Action, ClusterView, IssueCode, Kind, MemberId, NextStep, ReasonCode};
use quorate_test_support::etcd::{self, Cluster, Shape, Version};
use serde_json::json;

use super::{connection, operator::Operator};

fn changes(steps: &[NextStep]) -> Vec<Action> {
    let changes = steps.iter().map(|step| step.action.clone());
    changes.collect::<Option<_>>().unwrap()
}

fn with_small_quota(version: Version) -> Shape {
    Shape {
        version,
        options: vec!["--quota-backend-bytes".to_owned(), "8000000".to_owned()],
        ..Shape::default()
    }
}

/// Writes one key again and again until `is_enough`.
async fn fill(cluster: &Cluster, is_enough: impl AsyncFn(&Cluster, u16) -> bool) {
    let leader = cluster.settled_leader().await;
    cluster
        .until("the store is full enough", 60, async |cluster| {
            let (status, _) = cluster.put(&leader, "same", 100_000).await;
            is_enough(cluster, status).await
        })
        .await;
}

async fn assert_full_store_is_repaired(version: Version) {
    let cluster = etcd::start(with_small_quota(version)).await;
    let mut operator = Operator::new(connection(&cluster));
    operator.until_healthy().await;
    // The stores differ by up to 1 MB. One must cause the warning, and all must be nearly as full.
    fill(&cluster, async |cluster, _| {
        let mut sizes: Vec<u64> = Vec::new();
        for name in ["n1", "n2", "n3"] {
            let status = cluster.status(name).await.unwrap();
            sizes.push(status["dbSize"].as_str().unwrap().parse().unwrap());
        }
        sizes.iter().any(|size| *size >= 6_500_000) && sizes.iter().all(|size| *size >= 6_000_000)
    })
    .await;
    let warned = operator.first_issue(IssueCode::StoreNearlyFull).await;

    fill(&cluster, async |_, status| status != 200).await;
    let full = operator.first_issue(IssueCode::BackendAlarm).await;
    let steps = changes(&full.next_steps);
    let leader = cluster.id(&cluster.settled_leader().await).into();
    let (last, before) = steps.split_last().unwrap();
    assert_eq!(*last, Action::Disarm);
    assert_eq!(before, changes(&warned.next_steps));
    assert_eq!(before[0], Action::Compact);
    assert_eq!(before.len(), 5);
    assert!(matches!(before[3], Action::Transfer { member: Some(_) }));
    assert_eq!(before[4], Action::Defragment { member: leader });
    let refusals = operator.refusals(&Action::Disarm).await;
    assert_eq!(refusals, [ReasonCode::StoreFull]);

    for step in &steps {
        operator.change(step).await;
    }
    operator.until_healthy().await;
    let leader = cluster.settled_leader().await;
    assert_eq!(cluster.put(&leader, "same", 100_000).await.0, 200);
}

#[tokio::test]
async fn d4_cause_full_etcd_store() {
    assert_full_store_is_repaired(Version::V3_6).await;
}

#[tokio::test]
async fn d4_cause_full_store_of_newer_etcd() {
    assert_full_store_is_repaired(Version::V3_7).await;
}

#[tokio::test]
async fn d4_cause_full_store_of_etcd_3_4() {
    assert_full_store_is_repaired(Version::V3_4).await;
}

#[tokio::test]
async fn d4_cause_full_store_of_etcd_3_5() {
    assert_full_store_is_repaired(Version::V3_5).await;
}

/// It has to stop for a moment, because no other member can take over.
#[tokio::test]
async fn cause_full_store_of_single_etcd_member() {
    let shape = Shape {
        voters: 1,
        ..with_small_quota(Version::V3_6)
    };
    let cluster = etcd::start(shape).await;
    let seeds = vec![cluster.node("n1").client.clone()];
    let mut operator = Operator::new(ConnectionSettings::new("real", Kind::Etcd, seeds));
    fill(&cluster, async |_, status| status != 200).await;
    let full = operator.first_issue(IssueCode::BackendAlarm).await;
    for step in changes(&full.next_steps) {
        operator.change(&step).await;
    }
    assert_eq!(cluster.put("n1", "same", 100_000).await.0, 200);
}

#[tokio::test]
async fn cause_differing_etcd_data() {
    let mut cluster = etcd::start(Shape::default()).await;
    let mut operator = Operator::new(connection(&cluster));
    cluster.fill(3, 10).await;
    operator.until_healthy().await;
    cluster.damage_data("n3").await;
    let damaged: MemberId = cluster.id("n3").into();
    let differs = operator.first_issue(IssueCode::DataDiffers).await;
    assert_eq!(differs.member.as_ref(), Some(&damaged));
    // It may win an election. A leader has to hand over before it is removed.
    let leader = cluster.settled_leader().await;
    let target = u64::from_str_radix(damaged.as_str(), 16)
        .unwrap()
        .to_string();
    let path = "maintenance/transfer-leadership";
    assert_eq!(
        cluster
            .call(&leader, path, json!({ "targetID": target }))
            .await
            .0,
        200
    );
    let leads = |view: &ClusterView| view.is_led_by(&damaged);
    let view = operator.cluster.until("it leads", 30, leads).await;
    let differs = view.issue(IssueCode::DataDiffers).unwrap().clone();
    let first = differs.next_steps[0].action.as_ref();
    assert!(
        matches!(first, Some(Action::Transfer { .. })),
        "{differs:#?}"
    );
    operator.replace(&mut cluster, &differs, "n3").await;
    operator.until_healthy().await;
}

#[tokio::test]
async fn cause_corrupt_alarm_of_etcd() {
    let mut cluster = etcd::start(Shape::default()).await;
    let mut operator = Operator::new(connection(&cluster));
    operator.until_healthy().await;
    let id = u64::from_str_radix(&cluster.id("n3"), 16).unwrap();
    let raise = json!({ "action": "ACTIVATE", "memberID": id.to_string(), "alarm": "CORRUPT" });
    let (status, response) = cluster.call("n1", "maintenance/alarm", raise).await;
    assert_eq!(status, 200, "{response}");
    let corrupt = operator.first_issue(IssueCode::BackendAlarm).await;
    operator.replace(&mut cluster, &corrupt, "n3").await;
    // Only this step remains.
    let corrupt = operator.first_issue(IssueCode::BackendAlarm).await;
    assert_eq!(changes(&corrupt.next_steps), [Action::Disarm]);
    operator.change(&Action::Disarm).await;
    operator.until_healthy().await;
}
