//! Three etcd members from one snapshot.

use std::collections::BTreeSet;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use quorate_test_support::{
    console::watching::until,
    etcd::{self, Cluster, Shape},
};
use serde_json::{Value, json};

use super::{Shell, blocks};

const NAMES: [&str; 3] = ["n1", "n2", "n3"];

async fn write(cluster: &Cluster, key: &str) {
    let is_stored = async |it: &Cluster| it.put("n1", key, 10).await.0 == 200;
    cluster.until("a write is accepted", 30, is_stored).await;
}

/// The response of a member to a linearizable read.
async fn read(cluster: &Cluster, name: &str, key: &str) -> Value {
    until("a member serves reads", 30, async || {
        let range = json!({ "key": STANDARD.encode(key) });
        let (status, response) = cluster.call(name, "kv/range", range).await;
        (status == 200).then_some(response)
    })
    .await
}

fn revision(response: &Value) -> u64 {
    let revision = response["header"]["revision"].as_str().unwrap();
    revision.parse().unwrap()
}

/// Steps 2 and 3 on one member. Only the values of the variables differ from the document.
fn restore(shell: &Shell, cluster: &Cluster, name: &str) {
    let [example, commands] = blocks("etcd");
    let members = NAMES.map(|name| format!("{name}={}", cluster.node(name).peer));
    let data = cluster.dir().join(name);
    let variables = [
        ("NAME", name.to_owned()),
        ("PEER_URL", cluster.node(name).peer.clone()),
        ("MEMBERS", members.join(",")),
        ("TOKEN", "restore-1".to_owned()),
        ("DATA_DIR", data.display().to_string()),
    ];
    let assignments = example.lines().filter_map(|it| it.trim().split_once('='));
    let documented: Vec<&str> = assignments.map(|(variable, _)| variable).collect();
    assert_eq!(documented, variables.each_ref().map(|it| it.0));
    let assignments = variables.map(|(variable, value)| format!("{variable}={value}\n"));
    shell.run(&(assignments.concat() + commands), &[]);
    let old_data = cluster.dir().join(format!("{name}.before-restore-1"));
    assert!(old_data.join("member").is_dir(), "the old data is lost");
}

#[tokio::test(flavor = "multi_thread")]
async fn documented_restore_gives_one_etcd_cluster() {
    let shape = Shape {
        has_peer_proxies: false,
        ..Shape::default()
    };
    let mut cluster = etcd::start(shape).await;
    let shell = Shell::with_programs(&["etcdctl", "etcdutl"]);
    write(&cluster, "earlier").await;
    let endpoint = [("ETCDCTL_ENDPOINTS", cluster.node("n1").client.as_str())];
    shell.run("etcdctl snapshot save k8s-prod.snap", &endpoint);
    write(&cluster, "later").await;
    let before = read(&cluster, "n1", "later").await;
    assert_eq!(before["count"], "1", "{before}");

    for name in NAMES {
        cluster.node_mut(name).process.kill();
    }
    for name in NAMES {
        restore(&shell, &cluster, name);
    }
    for name in NAMES {
        cluster.restart(name);
    }

    let mut cluster_ids = BTreeSet::new();
    for name in NAMES {
        let earlier = read(&cluster, name, "earlier").await;
        assert_eq!(earlier["count"], "1", "{name}: {earlier}");
        let later = read(&cluster, name, "later").await;
        assert!(later["kvs"].is_null(), "{name}: {later}");
        assert!(revision(&later) > revision(&before), "{name}: {later}");
        assert_eq!(cluster.members(name).await.len(), 3, "{name}");
        cluster_ids.insert(later["header"]["cluster_id"].to_string());
    }
    assert_eq!(cluster_ids.len(), 1, "{cluster_ids:?}");
    assert!(!cluster_ids.contains(&before["header"]["cluster_id"].to_string()));
    write(&cluster, "afterwards").await;
    for name in NAMES {
        let afterwards = read(&cluster, name, "afterwards").await;
        assert_eq!(afterwards["count"], "1", "{name}: {afterwards}");
    }
}
