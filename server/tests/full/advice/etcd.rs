//! etcd's NOSPACE alarm.

use quorate_test_support::etcd;
use serde_json::{Value, json};

use super::{issue, next_steps, offered, run_printed_command, wait_until_resolved};
use crate::etcd::{console, full_cluster, leader};

#[tokio::test(flavor = "multi_thread")]
async fn full_etcd_store_accepts_writes_after_repair() {
    let cluster = full_cluster(&etcd::Shape::default()).await;
    let console = console(&cluster).await;
    let leader = leader(&cluster).await;
    let names_all = |view: &Value| {
        let steps = issue(view, "backend-alarm", None).map(|issue| &issue["next_steps"]);
        steps
            .and_then(Value::as_array)
            .is_some_and(|steps| steps.len() == 6)
    };
    console
        .wait_for_view("all stores are full", 60, names_all)
        .await;
    let steps = next_steps(&console, "backend-alarm", None, "Disarm the alarm").await;
    let changes: Vec<Value> = steps
        .iter()
        .filter_map(|step| offered(step, String::new))
        .collect();
    let verbs: Vec<&Value> = changes.iter().map(|change| &change["action"]).collect();
    assert_eq!(
        verbs,
        [
            "compact",
            "defragment",
            "defragment",
            "transfer",
            "defragment",
            "disarm"
        ]
    );
    assert_eq!(changes[4]["member"], json!(cluster.id(&leader)));
    let refused = console.refused(&json!({ "action": "disarm" })).await;
    assert!(refused.contains(&"store-full".to_owned()), "{refused:?}");
    for change in &changes {
        let preview = console.preview(change).await;
        assert!(
            !preview["checks"].to_string().contains("leader-last"),
            "{preview}"
        );
        run_printed_command(&console, change).await;
    }
    wait_until_resolved(&console, "backend-alarm", None).await;
    assert_eq!(cluster.put(&leader, "same", 10).await.0, 200);
    console.running.stop().await;
}
