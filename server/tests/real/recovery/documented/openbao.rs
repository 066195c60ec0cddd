//! OpenBao and Vault: from a survivor, from one side of a split, and from a snapshot.

use std::{fs, process::Output};

use quorate_test_base::{tools, wait};
use quorate_test_support::openbao::{Cluster, Seal, Shape};
use serde_json::{Value, json};

use super::{
    OPENBAO_ALL_LOST, OPENBAO_JOIN, OPENBAO_LEARNER, OPENBAO_RUNNING, OPENBAO_SURVIVOR, SPLIT,
    Shell, with_values,
};

const IDS: [&str; 3] = ["n1", "n2", "n3"];
const SECRET: &str = "kept/city";

fn shape(seal: Seal) -> Shape {
    Shape {
        learners: 0,
        seal,
        ..Shape::default()
    }
}

fn vault() -> Shape {
    Shape {
        program: Some(tools::path("vault")),
        options: "disable_mlock = true\n".to_owned(),
        ..shape(Seal::Shamir)
    }
}

/// Three voters whose secret is `earlier`, and a shell in which `bao` is their program.
async fn start(shape: Shape) -> (Cluster, Shell) {
    let cluster = Cluster::start(shape).await;
    let leader = leader(&cluster).await;
    let mount = cluster.put(&leader, "sys/mounts/kept", json!({ "type": "kv" }));
    assert_eq!(mount.await.0, 204);
    write(&cluster, "earlier").await;
    let shell = Shell::with_programs(&[("bao", cluster.nodes[0].program.as_path())]);
    (cluster, shell)
}

/// Like `start`, but the secret is `later`, and the shell has a snapshot in which it is `earlier`.
async fn start_with_snapshot(shape: Shape) -> (Cluster, Shell) {
    let (cluster, shell) = start(shape).await;
    let file = shell.0.path().join("vault-eu.snap");
    fs::write(file, cluster.save_snapshot().await).unwrap();
    write(&cluster, "later").await;
    (cluster, shell)
}

async fn leader(cluster: &Cluster) -> String {
    wait::for_some("there is a leader", 60, async || cluster.leader().await).await
}

async fn write(cluster: &Cluster, value: &str) {
    let leader = leader(cluster).await;
    let body = json!({ "value": value });
    let (status, response) = cluster.put(&leader, SECRET, body).await;
    assert_eq!(status, 204, "{response}");
}

/// Waits until the node returns this value to the root token of the original cluster.
async fn wait_for_value(cluster: &Cluster, id: &str, value: &str) {
    let has_value =
        async |cluster: &Cluster| cluster.get(id, SECRET).await.1["data"]["value"] == value;
    let what = format!("{id} has the value {value}");
    cluster.until(&what, 60, has_value).await;
}

/// Exactly these nodes vote, all have this value, and they replicate a new one.
async fn assert_recovered<const N: usize>(cluster: &Cluster, ids: [&str; N], value: &str) {
    let voters = ids.map(|id| (id.to_owned(), true));
    let all_vote = async |cluster: &Cluster| {
        let mut members = cluster.members(&leader(cluster).await).await;
        members.sort();
        members == voters
    };
    cluster.until("all three vote", 60, all_vote).await;
    for id in ids {
        wait_for_value(cluster, id, value).await;
    }
    write(cluster, "afterwards").await;
    for id in ids {
        wait_for_value(cluster, id, "afterwards").await;
    }
}

/// The variables for the node `id`, with the root token of the original cluster.
fn as_root<'a>(cluster: &'a Cluster, id: &str) -> Vec<(&'static str, &'a str)> {
    vec![
        ("BAO_ADDR", cluster.node(id).api.as_str()),
        ("BAO_TOKEN", cluster.root.as_str()),
    ]
}

fn errors(output: &Output) -> String {
    assert!(!output.status.success(), "the command succeeded");
    String::from_utf8_lossy(&output.stderr).into_owned()
}

/// Steps 2 and 3 of "add the other nodes".
async fn join(cluster: &Cluster, shell: &Shell, id: &str, leader: &str) {
    let retry_join = &cluster.node(id).retry_join;
    let members = cluster.members(leader).await;
    let joins_by_itself = members
        .iter()
        .any(|(member, _)| retry_join.contains(&cluster.node(member).api));
    if !joins_by_itself {
        let [join] = OPENBAO_JOIN.blocks();
        let mut variables = as_root(cluster, id);
        variables.push(("LEADER_ADDR", cluster.node(leader).api.as_str()));
        shell.run(join, &variables);
    }
    if cluster.shape.seal == Seal::Shamir {
        cluster.unseal(id).await;
    }
    let votes = async |cluster: &Cluster| {
        cluster
            .members(leader)
            .await
            .contains(&(id.to_owned(), true))
    };
    cluster.until("the node votes", 60, votes).await;
}

/// Step 1 of "recover a survivor".
fn index(cluster: &Cluster, shell: &Shell, id: &str) -> u64 {
    let [read_index, ..] = OPENBAO_SURVIVOR.blocks();
    let printed = shell.run(read_index, &as_root(cluster, id));
    printed.trim().parse().expect(&printed)
}

/// Steps 2 to 8 of "recover a survivor". The other nodes are stopped.
async fn recover(cluster: &mut Cluster, shell: &Shell, survivor: &str) {
    let [_, example, commands, list] = OPENBAO_SURVIVOR.blocks();
    cluster.node_mut(survivor).stop().await;
    let node = cluster.node(survivor);
    let address = node.cluster.clone();
    let data = node.data_dir().to_owned();
    let values = [
        ("NODE_ID", survivor),
        ("CLUSTER_ADDRESS", address.as_str()),
        ("DATA_DIR", data.to_str().unwrap()),
    ];
    shell.run(&(with_values(example, &values) + commands), &[]);
    let find_copy = format!("test -s {}.before-*/raft/raft.db", data.display());
    shell.run(&find_copy, &[]);

    cluster.start_unsealed(survivor).await;
    assert_eq!(leader(cluster).await, survivor);
    let printed = shell.run(list, &as_root(cluster, survivor));
    let rows: Vec<&str> = printed.trim().lines().skip(2).collect();
    assert_eq!(rows.len(), 1, "{printed}");
    let row: Vec<&str> = rows[0].split_whitespace().collect();
    assert_eq!(row, [survivor, address.as_str(), "leader", "true"]);

    let was_learner = !IDS.contains(&survivor);
    if was_learner {
        let [promote] = OPENBAO_LEARNER.blocks();
        let mut variables = as_root(cluster, survivor);
        variables.push(("NODE_ID", survivor));
        shell.run(promote, &variables);
    }

    for id in IDS.into_iter().filter(|id| *id != survivor) {
        cluster.node(id).lose_disk();
        cluster.node_mut(id).start();
        cluster.wait_for_response(id).await;
        join(cluster, shell, id, survivor).await;
    }
}

async fn recover_after_loss_of_quorum(shape: Shape) {
    let (mut cluster, shell) = start(shape).await;
    let leader = leader(&cluster).await;
    let survivor = IDS.into_iter().find(|id| *id != leader).unwrap();
    let written = index(&cluster, &shell, &leader);
    assert!(written > 0);
    let is_in_sync = async |cluster: &Cluster| index(cluster, &shell, survivor) >= written;
    cluster.until("it has the secret", 30, is_in_sync).await;
    for id in IDS.into_iter().filter(|id| *id != survivor) {
        cluster.node_mut(id).kill();
    }

    assert!(index(&cluster, &shell, survivor) >= written);
    recover(&mut cluster, &shell, survivor).await;
    assert_recovered(&cluster, IDS, "earlier").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn documented_steps_recover_openbao_survivor() {
    recover_after_loss_of_quorum(shape(Seal::Shamir)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn documented_steps_recover_vault_survivor() {
    recover_after_loss_of_quorum(vault()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn documented_steps_recover_openbao_learner() {
    let with_learner = Shape {
        learners: 1,
        ..shape(Seal::Shamir)
    };
    let (mut cluster, shell) = start(with_learner).await;
    let written = index(&cluster, &shell, &leader(&cluster).await);
    let is_in_sync = async |cluster: &Cluster| index(cluster, &shell, "n4") >= written;
    cluster.until("it has the secret", 30, is_in_sync).await;
    for id in IDS {
        cluster.node_mut(id).kill();
    }

    recover(&mut cluster, &shell, "n4").await;
    assert_recovered(&cluster, ["n1", "n2", "n3", "n4"], "earlier").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn documented_steps_reunite_split_openbao() {
    let [save, _] = SPLIT.blocks();
    let (mut cluster, shell) = start(shape(Seal::Shamir)).await;
    let recovered = leader(&cluster).await;
    let old_voters: Vec<&str> = IDS.into_iter().filter(|id| *id != recovered).collect();
    for id in &old_voters {
        cluster.node_mut(id).kill();
    }
    cluster.recover_alone(&recovered).await;
    write(&cluster, "recovered side").await;
    // Stopped, so that the test does not depend on when the old voters reach it.
    cluster.node_mut(&recovered).stop().await;
    for id in &old_voters {
        cluster.start_unsealed(id).await;
    }
    let old_leader = leader(&cluster).await;
    wait_for_value(&cluster, &old_leader, "earlier").await;
    write(&cluster, "old side").await;

    shell.run(save, &as_root(&cluster, &old_leader));
    shell.run("gzip --test < side-1.snap", &[]);
    for id in &old_voters {
        cluster.node_mut(id).kill();
    }
    recover(&mut cluster, &shell, &recovered).await;
    assert_recovered(&cluster, IDS, "recovered side").await;
}

/// With a Shamir seal, a standby that seals itself stays sealed, so the end of the test shows it.
async fn restore_into_running_cluster(shape: Shape) {
    let [restore] = OPENBAO_RUNNING.blocks();
    let (cluster, shell) = start_with_snapshot(shape).await;
    let leader = leader(&cluster).await;
    let standby = IDS.into_iter().find(|id| *id != leader).unwrap();

    let errors = errors(&shell.try_run(restore, &as_root(&cluster, standby)));
    assert!(errors.contains("Nothing was restored"), "{errors}");
    wait_for_value(&cluster, &leader, "later").await;

    let cluster_id = cluster.get(&leader, "sys/health").await.1["cluster_id"].clone();
    assert!(cluster_id.is_string());
    let index_before = index(&cluster, &shell, &leader);
    shell.run(restore, &as_root(&cluster, &leader));
    for id in IDS {
        wait_for_value(&cluster, id, "earlier").await;
        let (_, status) = cluster.get(id, "sys/seal-status").await;
        assert_eq!(status["sealed"], false, "{id}: {status}");
    }
    assert_recovered(&cluster, IDS, "earlier").await;
    // The page says that this restore leaves no trace.
    let (_, health) = cluster.get(&leader, "sys/health").await;
    assert_eq!(health["cluster_id"], cluster_id);
    assert!(index(&cluster, &shell, &leader) > index_before);
}

#[tokio::test(flavor = "multi_thread")]
async fn documented_restore_runs_only_on_openbao_leader() {
    restore_into_running_cluster(shape(Seal::Shamir)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn documented_restore_runs_only_on_vault_leader() {
    restore_into_running_cluster(vault()).await;
}

/// Step 2 of "all machines are lost". Returns the temporary root token.
async fn initialize(cluster: &Cluster, shell: &Shell, id: &str) -> String {
    let [init, _] = OPENBAO_ALL_LOST.blocks();
    let address = ("BAO_ADDR", cluster.node(id).api.as_str());
    let printed = shell.run(init, &[address, ("BAO_FORMAT", "json")]);
    let printed: Value = serde_json::from_str(&printed).unwrap();
    if cluster.shape.seal == Seal::Shamir {
        let threshold = usize::try_from(printed["unseal_threshold"].as_u64().unwrap()).unwrap();
        for key in &printed["unseal_keys_hex"].as_array().unwrap()[..threshold] {
            let key = ("KEY", key.as_str().unwrap());
            shell.run("bao operator unseal \"$KEY\"", &[address, key]);
        }
    }
    let leads = async |cluster: &Cluster| cluster.health(id).await == Some(200);
    cluster.until("the new node leads", 90, leads).await;
    printed["root_token"].as_str().unwrap().to_owned()
}

async fn restore_after_loss_of_all_machines(shape: Shape) {
    let [_, restore] = OPENBAO_ALL_LOST.blocks();
    let (mut cluster, shell) = start_with_snapshot(shape).await;
    for node in &mut cluster.nodes {
        node.kill();
    }

    // Steps 1 to 3.
    let first = cluster.fresh("r1").await;
    let token = initialize(&cluster, &shell, "r1").await;
    let temporary = [("BAO_ADDR", first.as_str()), ("BAO_TOKEN", token.as_str())];
    shell.run(restore, &temporary);

    // Steps 4 and 5.
    let is_restored =
        async |cluster: &Cluster| cluster.node("r1").log().contains("restored user snapshot");
    cluster.until("the log has the line", 60, is_restored).await;
    cluster.node_mut("r1").stop().await;
    cluster.start_unsealed("r1").await;
    wait_for_value(&cluster, "r1", "earlier").await;
    let errors = errors(&shell.try_run("bao token lookup", &temporary));
    assert!(errors.contains("403"), "{errors}");

    // Step 6: one node needs the command, and the other joins by itself.
    cluster.fresh_without_retry_join("r2").await;
    join(&cluster, &shell, "r2", "r1").await;
    cluster.fresh("r3").await;
    join(&cluster, &shell, "r3", "r1").await;
    assert_recovered(&cluster, ["r1", "r2", "r3"], "earlier").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn documented_steps_rebuild_openbao_with_shamir_seal() {
    restore_after_loss_of_all_machines(shape(Seal::Shamir)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn documented_steps_rebuild_openbao_with_static_seal() {
    restore_after_loss_of_all_machines(shape(Seal::Static)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn documented_steps_rebuild_vault() {
    restore_after_loss_of_all_machines(vault()).await;
}
