//! A schedule returns the unused space of all members.

use quorate_control::{DefragmentSchedule, Schedule};
use quorate_model::{Kind, PlanState, Task};
use quorate_test_base::wait;
use quorate_test_console::console::watching::{Console, driver};
use quorate_test_support::{
    etcd,
    etcd::{Cluster, Shape},
};
use serde_json::json;

use super::leader;

const UNUSED_BYTES: u64 = 1_000_000;

/// The size of each member's store.
async fn sizes(cluster: &Cluster) -> Vec<u64> {
    let mut sizes = Vec::new();
    for node in &cluster.nodes {
        let status = cluster.status(&node.name).await.unwrap();
        sizes.push(status["dbSize"].as_str().unwrap().parse().unwrap());
    }
    sizes
}

#[tokio::test(flavor = "multi_thread")]
async fn schedule_defragments_all_members_leader_last() {
    let cluster = etcd::start(Shape::default()).await;
    let leader = leader(&cluster).await;
    for _ in 0..100 {
        assert_eq!(cluster.put(&leader, "same", 30_000).await.0, 200);
    }
    let (_, last) = cluster.put(&leader, "same", 10).await;
    let compaction = json!({ "revision": last["header"]["revision"], "physical": true });
    assert_eq!(
        cluster.call(&leader, "kv/compaction", compaction).await.0,
        200
    );
    // Freed pages count as unused only after later writes.
    let is_freed = async |cluster: &Cluster| {
        cluster.put(&leader, "same", 10).await;
        let status = cluster.status(&leader).await.unwrap_or_default();
        let in_use = status["dbSizeInUse"]
            .as_str()
            .and_then(|text| text.parse::<u64>().ok());
        in_use.is_some_and(|bytes| bytes < UNUSED_BYTES)
    };
    cluster.until("the space is unused", 30, is_freed).await;
    let before = sizes(&cluster).await;
    assert!(
        before.iter().all(|bytes| *bytes > 2 * UNUSED_BYTES),
        "{before:?}"
    );

    let seeds = vec![cluster.node("n1").client.clone()];
    let console = Console::start_with(Kind::Etcd, driver(Kind::Etcd, seeds, ""), |settings| {
        settings.defragmentation.push(DefragmentSchedule {
            cluster: "real".into(),
            timing: Schedule::new("* * * * *", "UTC", 0).unwrap(),
            min_unused_percent: 45,
            min_unused_bytes: UNUSED_BYTES,
        });
    })
    .await;
    let control = &console.running.control;
    let operator = control.access.command_line_operator();
    let plan = wait::for_some("a plan has ended", 150, async || {
        let plans = control.plans.list(&operator, Some("real"), None, 10).await;
        plans
            .unwrap()
            .items
            .pop()
            .filter(|plan| plan.state.is_final())
    })
    .await;

    assert_eq!(plan.state, PlanState::Succeeded, "{plan:#?}");
    let steps = plan
        .steps
        .iter()
        .filter(|step| step.task == Task::Defragment);
    let order: Vec<String> = steps
        .map(|step| step.member_id.clone().unwrap().0)
        .collect();
    assert_eq!(order.len(), 3, "{order:?}");
    assert_eq!(order[2], cluster.id(&leader), "{order:?}");
    let after = sizes(&cluster).await;
    assert!(after.iter().all(|bytes| *bytes < UNUSED_BYTES), "{after:?}");
    console.running.stop().await;
}
