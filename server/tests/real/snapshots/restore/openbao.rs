//! OpenBao from a snapshot: into the running cluster, and after the loss of all machines.

use quorate_test_support::{
    console::watching::until,
    openbao::{Cluster, Seal, Shape},
};
use serde_json::{Value, json};

use super::{Shell, blocks};

const SECRET: &str = "kept/city";

async fn leader(cluster: &Cluster) -> String {
    until("OpenBao has a leader", 60, async || cluster.leader().await).await
}

async fn write(cluster: &Cluster, value: &str) {
    let leader = leader(cluster).await;
    let body = json!({ "value": value });
    let (status, response) = cluster.put(&leader, SECRET, body).await;
    assert_eq!(status, 204, "{response}");
}

/// Waits until the node returns this value to the root token of the original cluster.
async fn wait_for_value(cluster: &Cluster, id: &str, value: &str) {
    let has_it = async |it: &Cluster| it.get(id, SECRET).await.1["data"]["value"] == value;
    let what = format!("{id} has the value {value}");
    cluster.until(&what, 60, has_it).await;
}

/// The variables for the node `id`, with the root token of the original cluster.
fn as_root<'a>(cluster: &'a Cluster, id: &str) -> [(&'static str, &'a str); 2] {
    [
        ("BAO_ADDR", cluster.node(id).api.as_str()),
        ("BAO_TOKEN", cluster.root.as_str()),
    ]
}

/// Three voters whose secret is `later`, and a shell with a snapshot in which it is `earlier`.
async fn cluster_with_snapshot(seal: Seal) -> (Cluster, Shell) {
    let shape = Shape {
        learners: 0,
        seal,
        ..Shape::default()
    };
    let cluster = Cluster::start(shape).await;
    let leader = leader(&cluster).await;
    let mount = cluster.put(&leader, "sys/mounts/kept", json!({ "type": "kv" }));
    assert_eq!(mount.await.0, 204);
    write(&cluster, "earlier").await;
    let shell = Shell::with_programs(&["bao"]);
    let save = "bao operator raft snapshot save vault-eu.snap";
    shell.run(save, &as_root(&cluster, &leader));
    write(&cluster, "later").await;
    (cluster, shell)
}

#[tokio::test(flavor = "multi_thread")]
async fn documented_restore_runs_only_on_openbao_leader() {
    let [restore] = blocks("OpenBao and Vault: the cluster is running");
    // A standby that seals itself stays sealed with this seal, so the end of the test shows it.
    let (cluster, shell) = cluster_with_snapshot(Seal::Shamir).await;
    let leader = leader(&cluster).await;
    let standby = cluster.nodes.iter().find(|node| node.id != leader).unwrap();

    let output = shell.try_run(restore, &as_root(&cluster, &standby.id));
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success(), "{output:?}");
    assert!(errors.contains("Nothing was restored"), "{errors}");
    wait_for_value(&cluster, &leader, "later").await;

    shell.run(restore, &as_root(&cluster, &leader));
    for node in &cluster.nodes {
        wait_for_value(&cluster, &node.id, "earlier").await;
        let (_, status) = cluster.get(&node.id, "sys/seal-status").await;
        assert_eq!(status["sealed"], false, "{}: {status}", node.id);
    }
    assert_eq!(cluster.members(&leader).await.len(), 3);
    write(&cluster, "afterwards").await;
}

/// Step 2. Returns the temporary root token.
async fn initialize(cluster: &Cluster, shell: &Shell, id: &str) -> String {
    let address = [("BAO_ADDR", cluster.node(id).api.as_str())];
    let printed = shell.run("bao operator init -format=json", &address);
    let printed: Value = serde_json::from_str(&printed).unwrap();
    if cluster.shape.seal == Seal::Shamir {
        let threshold = usize::try_from(printed["unseal_threshold"].as_u64().unwrap()).unwrap();
        for key in &printed["unseal_keys_hex"].as_array().unwrap()[..threshold] {
            shell.run(&format!("bao operator unseal {key}"), &address);
        }
    }
    let leads = async |it: &Cluster| it.health(id).await == Some(200);
    cluster.until("the new node leads", 90, leads).await;
    printed["root_token"].as_str().unwrap().to_owned()
}

async fn restore_after_loss_of_all_machines(seal: Seal) {
    let [restore] = blocks("OpenBao and Vault: all machines are lost");
    let (mut cluster, shell) = cluster_with_snapshot(seal).await;
    for node in &mut cluster.nodes {
        node.kill();
    }

    // Steps 1 to 3.
    let first = cluster.fresh("r1").await;
    let token = initialize(&cluster, &shell, "r1").await;
    let temporary = [("BAO_ADDR", first.as_str()), ("BAO_TOKEN", token.as_str())];
    shell.run(restore, &temporary);

    // Steps 4 and 5.
    let is_restored = async |it: &Cluster| it.node("r1").log().contains("restored user snapshot");
    cluster.until("the log has the line", 60, is_restored).await;
    cluster.node_mut("r1").stop().await;
    cluster.node_mut("r1").start();
    if seal == Seal::Shamir {
        cluster.unseal("r1").await;
    }
    wait_for_value(&cluster, "r1", "earlier").await;
    let denied = shell.try_run("bao token lookup", &temporary);
    let errors = String::from_utf8_lossy(&denied.stderr);
    assert!(errors.contains("403"), "{denied:?}");

    // Step 6.
    for id in ["r2", "r3"] {
        cluster.fresh(id).await;
        let join = format!("bao operator raft join {first}");
        shell.run(&join, &as_root(&cluster, id));
        if seal == Seal::Shamir {
            cluster.unseal(id).await;
        }
        wait_for_value(&cluster, id, "earlier").await;
    }
    let voters = ["r1", "r2", "r3"].map(|id| (id.to_owned(), true));
    cluster
        .until("only the new nodes vote", 60, async |it| {
            let mut members = it.members("r1").await;
            members.sort();
            members == voters
        })
        .await;
    write(&cluster, "afterwards").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn documented_steps_rebuild_openbao_with_shamir_seal() {
    restore_after_loss_of_all_machines(Seal::Shamir).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn documented_steps_rebuild_openbao_with_static_seal() {
    restore_after_loss_of_all_machines(Seal::Static).await;
}
