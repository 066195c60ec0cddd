//! A cluster whose clients use the v2 API, like Patroni on etcd 3.4.

use quorate_test_support::etcd::{Cluster, Shape, Version};
use serde_json::{Value, json};

use super::start;
use crate::{
    plans::machines::Etcd,
    recovery::follow::{Administrator, recovery},
};

const KEY: &str = "service/db/leader";

async fn assert_refused(admin: &Administrator<Etcd>, options: Value) {
    let checks = admin.refusal(recovery(options)).await["checks"].to_string();
    assert!(checks.contains("etcd: keep the v2 store"), "{checks}");
}

#[tokio::test(flavor = "multi_thread")]
async fn v2_store_refuses_recovery_and_survives_the_manual_one() {
    let shape = Shape {
        version: Version::V3_4,
        options: vec!["--enable-v2=true".to_owned()],
        ..Etcd::shape()
    };
    let mut admin = start(shape).await;
    let has_issue = |view: &Value| view["issues"].to_string().contains("\"v2-store\"");
    let snapshot = admin.store_snapshot().await;
    assert!(!has_issue(&admin.site.get("/clusters/real").await));

    admin.etcd().put_v2("n1", KEY).await;
    let program = &admin.site.program;
    let view = program.wait_for_view("real", "the issue", has_issue).await;
    assert_eq!(view["verdict"], "ok", "{view:#}");
    let readiness = admin.site.get("/clusters/real/readiness").await;
    let mut items = readiness["items"].as_array().unwrap().iter();
    let restore = items.find(|item| item["code"] == "restore").unwrap();
    assert_eq!(restore["state"], "missing", "{restore:#}");
    assert!(restore.to_string().contains("v2 store"), "{restore:#}");
    let from_snapshot = json!({ "from_snapshot": snapshot["id"] });
    assert_refused(&admin, from_snapshot.clone()).await;

    let survivor = admin.lose_majority().await;
    assert_refused(&admin, json!({})).await;

    // Now only Quorate's saved state knows of the data.
    admin.etcd().node_mut(&survivor).process.stop().await;
    admin.kill_console().await;
    assert_refused(&admin, json!({ "from": survivor })).await;
    assert_refused(&admin, from_snapshot).await;

    // The steps of the runbook: one start with the option, and one without.
    let cluster = admin.etcd();
    cluster.shape.options.push("--force-new-cluster".to_owned());
    for _ in 0..2 {
        cluster.node_mut(&survivor).process.stop().await;
        cluster.restart(&survivor);
        let serves = async |cluster: &Cluster| {
            cluster.put(&survivor, "afterwards", 1).await.0 == 200
                && cluster.has_v2_key(&survivor, KEY).await
        };
        cluster.until("it serves both stores", 60, serves).await;
        cluster.shape.options.truncate(1);
    }
    assert_eq!(cluster.members(&survivor).await.len(), 1);
}
