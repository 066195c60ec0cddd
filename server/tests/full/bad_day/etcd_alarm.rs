//! An alarm of etcd that names no member.

use std::collections::BTreeSet;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use quorate_model::Kind;
use quorate_test_console::{
    console::watching::{Console, act, driver, rules},
    program::Program,
};
use quorate_test_support::etcd::{self, Cluster, Shape};
use serde_json::{Value, json};

const VALUE: &[u8] = b"the value in store 1";

fn alarm(view: &Value) -> Option<&Value> {
    view["issues"]
        .as_array()
        .unwrap()
        .iter()
        .find(|issue| issue["code"] == "backend-alarm")
}

/// Gives each store another value for one key, so that etcd cannot determine which members are damaged.
async fn raise_alarm(cluster: &mut Cluster) {
    let put = json!({ "key": STANDARD.encode("key"), "value": STANDARD.encode(VALUE) });
    let (status, written) = cluster.call("n1", "kv/put", put).await;
    assert_eq!(status, 200, "{written}");
    for (name, value) in [
        ("n2", b"the value in store 2"),
        ("n3", b"the value in store 3"),
    ] {
        cluster.replace_in_store(name, VALUE, value).await;
        let is_back = async |cluster: &Cluster| cluster.put(name, "other", 1).await.0 == 200;
        cluster.until("the member is back", 60, is_back).await;
    }
    let compaction = json!({ "revision": written["header"]["revision"], "physical": true });
    let (status, response) = cluster.call("n1", "kv/compaction", compaction).await;
    assert_eq!(status, 200, "{response}");
    let is_raised = async |cluster: &Cluster| {
        let status = cluster.status("n1").await.unwrap_or_default();
        status["errors"][0].as_str().map(str::trim) == Some("alarm:CORRUPT")
    };
    cluster.until("etcd raises the alarm", 60, is_raised).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn etcd_alarm_without_member_is_critical() {
    let options = [
        "--feature-gates=CompactHashCheck=true",
        "--compact-hash-check-time=1s",
    ];
    let shape = Shape {
        has_peer_proxies: false,
        options: options.map(str::to_owned).to_vec(),
        ..Shape::default()
    };
    let mut cluster = etcd::start(shape).await;
    let driver = driver(Kind::Etcd, vec![cluster.node("n1").client.clone()], "");
    let console = Console::start(Kind::Etcd, driver).await;
    raise_alarm(&mut cluster).await;
    assert_ne!(cluster.put("n1", "refused", 1).await.0, 200);

    let view = console
        .wait_for_view("the alarm is an issue", 60, |view| alarm(view).is_some())
        .await;
    assert_ne!(view["verdict"], "ok");
    let issue = alarm(&view).unwrap();
    assert_eq!(issue["severity"], "critical", "{issue}");
    let steps = issue["next_steps"].as_array().unwrap();
    let (last, earlier) = steps.split_last().unwrap();
    let text = |step: &Value| step["text"].as_str().unwrap().to_lowercase();
    assert!(text(&earlier[0]).contains("compare"), "{issue}");
    assert!(text(last).contains("disarm"), "{issue}");
    let disarms = |step: &Value| step["action"]["action"] == "disarm";
    assert!(!earlier.iter().any(disarms), "{issue}");

    let preview = console.preview(&json!({ "action": "snapshot" })).await;
    assert_eq!(rules(&preview["checks"], "refuse"), ["data-differs"]);
    let configuration = format!(
        "[[clusters]]\nname = \"kv\"\nkind = \"etcd\"\nseeds = [\"{}\"]\n",
        cluster.node("n1").client
    );
    let (code, output) = Program::start(&configuration, &[]).await.check().await;
    assert!(code == 1 && output.contains("backend-alarm"), "{output}");

    let hashes = cluster.etcdctl(&["endpoint", "hashkv", "--cluster"]).await;
    let hashes = hashes.as_array().unwrap().iter();
    let hashes: BTreeSet<String> = hashes
        .map(|endpoint| endpoint["HashKV"]["hash"].to_string())
        .collect();
    assert_eq!(hashes.len(), 3, "{hashes:?}");
    // Only n1 has the value that was written.
    if cluster.settled_leader().await != "n1" {
        console.done(&act("transfer", "n1")).await;
    }
    for name in ["n2", "n3"] {
        console.done(&act("remove", name)).await;
    }
    console.done(&last["action"]).await;
    assert_eq!(cluster.put("n1", "accepted", 1).await.0, 200);
    console.running.stop().await;
}
