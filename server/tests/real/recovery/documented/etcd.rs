//! Three etcd members from one snapshot: a backup, that of a survivor, or that of one side of a split.

use std::{collections::BTreeSet, fs};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use quorate_test_base::{tools, wait};
use quorate_test_support::{
    etcd,
    etcd::{Cluster, Restore, Shape},
};
use serde_json::{Value, json};

use super::{
    ETCD_ALARM, ETCD_RESTORE, ETCD_STOPPED_SURVIVOR, ETCD_SURVIVOR, SPLIT, Shell, with_values,
};

const NAMES: [&str; 3] = ["n1", "n2", "n3"];

/// Three voters with the key `earlier`.
async fn start() -> (Cluster, Shell) {
    let shape = Shape {
        has_peer_proxies: false,
        ..Shape::default()
    };
    let cluster = etcd::start(shape).await;
    write(&cluster, "n1", "earlier").await;
    cluster.wait_until_applied("n1").await;
    let shell = Shell::with_programs(&[
        ("etcdctl", tools::path("etcdctl").as_path()),
        ("etcdutl", tools::path("etcdutl").as_path()),
    ]);
    (cluster, shell)
}

fn endpoint<'a>(cluster: &'a Cluster, name: &str) -> [(&'static str, &'a str); 1] {
    [("ETCDCTL_ENDPOINTS", cluster.node(name).client.as_str())]
}

async fn write(cluster: &Cluster, name: &str, key: &str) {
    let is_stored = async |cluster: &Cluster| cluster.put(name, key, 10).await.0 == 200;
    cluster.until("a write is accepted", 30, is_stored).await;
}

/// The response of a member to a linearizable read of all keys.
async fn read_all(cluster: &Cluster, name: &str) -> Value {
    wait::for_some("a member serves reads", 30, async || {
        let all = json!({ "key": "AA==", "range_end": "AA==" });
        let (status, response) = cluster.call(name, "kv/range", all).await;
        (status == 200).then_some(response)
    })
    .await
}

fn keys(response: &Value) -> Vec<String> {
    let rows = response["kvs"].as_array().into_iter().flatten();
    let keys = rows.map(|row| STANDARD.decode(row["key"].as_str().unwrap()).unwrap());
    keys.map(|key| String::from_utf8(key).unwrap()).collect()
}

fn revision(response: &Value) -> u64 {
    let revision = response["header"]["revision"].as_str().unwrap();
    revision.parse().unwrap()
}

/// The hash and revision of each member that `n1` lists.
fn compare(cluster: &Cluster, shell: &Shell) -> Vec<String> {
    let [_, _, compare] = ETCD_RESTORE.blocks();
    let output = shell.try_run(compare, &endpoint(cluster, "n1"));
    let printed = String::from_utf8(output.stdout).unwrap();
    let rows = printed.lines().filter_map(|line| line.split_once(", "));
    rows.map(|(_, hash)| hash.to_owned()).collect()
}

/// Follows "restore all members". `option` is added to the end of the restore command.
async fn restore(cluster: &mut Cluster, shell: &Shell, snapshot: &str, option: &str) {
    let [example, commands, _] = ETCD_RESTORE.blocks();
    for name in NAMES {
        cluster.node_mut(name).process.kill();
    }
    let members = NAMES.map(|name| format!("{name}={}", cluster.node(name).peer));
    let members = members.join(",");
    for name in NAMES {
        let data = cluster.dir().join(name);
        let had_data = data.exists();
        let values = [
            ("NAME", name),
            ("PEER_URL", cluster.node(name).peer.as_str()),
            ("MEMBERS", members.as_str()),
            ("TOKEN", "restore-1"),
            ("DATA_DIR", data.to_str().unwrap()),
            ("SNAPSHOT", snapshot),
        ];
        let variables = with_values(example, &values);
        shell.run(&format!("{variables}{commands} {option}"), &[]);
        let old_data = data.with_extension("before-restore-1").join("member");
        assert_eq!(old_data.is_dir(), had_data, "the old data of {name}");
    }
    for name in NAMES {
        cluster.restart(name);
    }
    let agree = async |cluster: &Cluster| {
        let hashes = compare(cluster, shell);
        hashes.len() == 3 && hashes.iter().all(|hash| *hash == hashes[0])
    };
    cluster.until("three hashes are equal", 60, agree).await;
}

/// The members form one new cluster that has exactly these keys and replicates writes. `before` is a
/// response from before the restore.
async fn assert_restored(cluster: &Cluster, before: &Value, expected: &[&str]) {
    write(cluster, "n1", "afterwards").await;
    let expected = [&["afterwards"][..], expected].concat();
    let mut cluster_ids = BTreeSet::new();
    for name in NAMES {
        let all = read_all(cluster, name).await;
        assert_eq!(keys(&all), expected, "{name}");
        assert!(revision(&all) > revision(before) + 1_000, "{name}: {all}");
        assert_eq!(cluster.members(name).await.len(), 3, "{name}");
        cluster_ids.insert(all["header"]["cluster_id"].to_string());
    }
    assert_eq!(cluster_ids.len(), 1, "{cluster_ids:?}");
    assert!(!cluster_ids.contains(&before["header"]["cluster_id"].to_string()));
}

/// Destroys all members but a follower, and waits until it has lost its leader. Returns its name and its
/// last read.
async fn lose_quorum(cluster: &mut Cluster) -> (String, Value) {
    let survivor = cluster.follower().await;
    let before = read_all(cluster, &survivor).await;
    for name in NAMES.into_iter().filter(|name| *name != survivor) {
        cluster.node_mut(name).process.kill();
        fs::remove_dir_all(cluster.dir().join(name)).unwrap();
    }
    let is_alone = async |cluster: &Cluster| {
        let status = cluster.status(&survivor).await;
        status.is_some_and(|status| status["leader"].is_null())
    };
    cluster.until("it has no leader", 30, is_alone).await;
    (survivor, before)
}

#[tokio::test(flavor = "multi_thread")]
async fn documented_restore_gives_one_etcd_cluster() {
    let (mut cluster, shell) = start().await;
    let snapshot = cluster.save_snapshot("n1");
    write(&cluster, "n1", "later").await;
    let before = read_all(&cluster, "n1").await;
    assert_eq!(keys(&before), ["earlier", "later"]);

    restore(&mut cluster, &shell, snapshot.to_str().unwrap(), "").await;
    assert_restored(&cluster, &before, &["earlier"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn documented_steps_recover_running_etcd_survivor() {
    let [status, save] = ETCD_SURVIVOR.blocks();
    let (mut cluster, shell) = start().await;
    let (survivor, before) = lose_quorum(&mut cluster).await;

    let printed = shell.run(status, &endpoint(&cluster, &survivor));
    assert!(printed.contains("RAFT APPLIED INDEX"), "{printed}");
    assert!(printed.contains(&cluster.id(&survivor)), "{printed}");
    shell.run(save, &endpoint(&cluster, &survivor));
    restore(&mut cluster, &shell, "survivor.snap", "").await;
    assert_restored(&cluster, &before, &["earlier"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn documented_steps_recover_stopped_etcd_survivor() {
    let [copy] = ETCD_STOPPED_SURVIVOR.blocks();
    let (mut cluster, shell) = start().await;
    let (survivor, before) = lose_quorum(&mut cluster).await;

    cluster.node_mut(&survivor).process.stop().await;
    let data = cluster.dir().join(&survivor);
    shell.run(copy, &[("DATA_DIR", data.to_str().unwrap())]);
    restore(&mut cluster, &shell, "survivor.snap", "--skip-hash-check").await;
    assert_restored(&cluster, &before, &["earlier"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn documented_steps_recover_etcd_learner() {
    let [status, _] = ETCD_SURVIVOR.blocks();
    let [copy] = ETCD_STOPPED_SURVIVOR.blocks();
    let (mut cluster, shell) = start().await;
    let id = cluster.add_learner("n4").await;
    let before = read_all(&cluster, "n1").await;
    let is_in_sync = async |cluster: &Cluster| {
        let status = cluster.status("n4").await;
        status.is_some_and(|status| revision(&status) == revision(&before))
    };
    cluster.until("it has the key", 30, is_in_sync).await;
    for name in NAMES {
        cluster.node_mut(name).process.kill();
        fs::remove_dir_all(cluster.dir().join(name)).unwrap();
    }

    let printed = shell.run(status, &endpoint(&cluster, "n4"));
    assert!(printed.contains(&id), "{printed}");
    cluster.node_mut("n4").process.stop().await;
    let data = cluster.dir().join("n4");
    shell.run(copy, &[("DATA_DIR", data.to_str().unwrap())]);
    restore(&mut cluster, &shell, "survivor.snap", "--skip-hash-check").await;
    assert_restored(&cluster, &before, &["earlier"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn documented_command_clears_restored_etcd_alarm() {
    let [disarm] = ETCD_ALARM.blocks();
    let (mut cluster, shell) = start().await;
    let before = read_all(&cluster, "n1").await;
    cluster.raise_space_alarm("n1").await;
    let snapshot = cluster.save_snapshot("n1");
    restore(&mut cluster, &shell, snapshot.to_str().unwrap(), "").await;
    read_all(&cluster, "n1").await;
    let (_, refusal) = cluster.put("n1", "refused", 1).await;
    assert!(refusal.to_string().contains("space exceeded"), "{refusal}");

    shell.run(disarm, &endpoint(&cluster, "n1"));
    assert_restored(&cluster, &before, &["earlier"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn documented_steps_reunite_split_etcd() {
    let [_, save] = SPLIT.blocks();
    let (mut cluster, shell) = start().await;
    let snapshot = cluster.save_snapshot("n1");
    cluster.restore_all(&snapshot, Restore::EachAlone).await;
    for name in NAMES {
        write(&cluster, name, &format!("only-{name}")).await;
        assert_eq!(cluster.members(name).await.len(), 1, "{name}");
    }
    // The check after a restore reveals this mistake.
    assert_eq!(compare(&cluster, &shell).len(), 1);
    let before = read_all(&cluster, "n2").await;

    for name in NAMES {
        shell.run(&save.replace("side-1", name), &endpoint(&cluster, name));
    }
    restore(&mut cluster, &shell, "n2.snap", "").await;
    assert_restored(&cluster, &before, &["earlier", "only-n2"]).await;
}
