//! The usual outages: voters are down or sealed. The advice fits the state and the installation.

use std::{process::Command, time::Duration};

use quorate_model::Kind;
use quorate_test_base::tools;
use quorate_test_console::{
    console::watching::{Console, act, member},
    program::Program,
};
use quorate_test_support::{
    certificates::Certificates,
    etcd,
    openbao::{Certificate, Cluster, Shape},
};
use serde_json::{Value, json};

use super::{codes, first_is, is_ok, text, usual_shape, watch};
use crate::advice::next_steps;

/// Runs a printed command of OpenBao or Vault on the machine of the node at `address`.
async fn run(command: &str, address: &str) {
    let (program, arguments) = command.split_once(' ').unwrap();
    let line = format!("{} {arguments}", tools::path(program).display());
    let mut shell = Command::new("sh");
    shell
        .args(["-c", &line])
        .env("VAULT_ADDR", address)
        .env("HOME", "/nonexistent");
    let output = tokio::task::spawn_blocking(move || shell.output().unwrap());
    let output = output.await.unwrap();
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
}

/// Runs the command of a step that unseals. An administrator types the key at its prompt.
async fn unseal(cluster: &Cluster, step: &Value) {
    let key = cluster.unseal_key.as_ref().unwrap();
    run(&format!("{} {key}", text(&step["command"])), "").await;
}

/// Waits until the survivor has given up its leadership, and checks the page.
async fn assert_one_start_suffices(console: &Console, survivor: &str, dead: &str) {
    let waits = |view: &Value| {
        member(view, survivor)["state"] == "no_leader" && view["quorum"]["participating"] == 0
    };
    let view = console.wait_for_view("the survivor waits", 60, waits).await;
    assert_eq!(view["verdict"], "no_quorum");
    assert_eq!(
        view["sentence"],
        "No quorum. 1 of 3 voters is running; 2 are needed."
    );
    assert_eq!(member(&view, dead)["state"], "unreachable");
    let hint = text(&view["issues"][0]["hint"]);
    let start = "Start n2 or n3. Leave n1 running. Only if";
    assert!(hint.starts_with(start), "{hint}");
}

fn holds_quorum(view: &Value) -> bool {
    view["leader"]["status"] == "agreed" && view["quorum"]["tolerates"] == 0
}

#[tokio::test(flavor = "multi_thread")]
async fn one_start_ends_outage_of_etcd() {
    let mut cluster = etcd::start(etcd::Shape::default()).await;
    let console = crate::etcd::console(&cluster).await;
    for name in ["n2", "n3"] {
        cluster.node_mut(name).process.kill();
    }
    assert_one_start_suffices(&console, &cluster.id("n1"), &cluster.id("n2")).await;
    cluster.restart("n3");
    console.wait_for_view("a quorum", 60, holds_quorum).await;
    assert_eq!(cluster.put("n1", "again", 1).await.0, 200);
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_start_ends_outage_of_openbao() {
    let mut cluster = Cluster::start(usual_shape(Kind::Openbao)).await;
    let console = watch(Kind::Openbao, &cluster).await;
    for id in ["n2", "n3"] {
        cluster.node_mut(id).kill();
    }
    assert_one_start_suffices(&console, "n1", "n2").await;
    cluster.node_mut("n3").start();
    let steps = next_steps(&console, "no-quorum", None, "Unseal n3").await;
    assert_eq!(steps[2]["text"], "Leave n1 running.");
    unseal(&cluster, &steps[0]).await;
    console.wait_for_view("a quorum", 90, holds_quorum).await;
    cluster.fill(1, 1).await;
    console.running.stop().await;
}

/// n2 returns without its data and begins to join, and n3 stops. Follows the advice until n2 is seen to be empty.
async fn outage_with_emptied_node(kind: Kind) -> (Cluster, Console) {
    let mut cluster = Cluster::start(usual_shape(kind)).await;
    let console = watch(kind, &cluster).await;
    cluster.fill(1, 1).await;
    cluster.node_mut("n2").kill();
    cluster.node_mut("n2").lose_disk();
    cluster.node_mut("n2").start();
    next_steps(&console, "member-sealed", Some("n2"), "Unseal n2").await;
    cluster.node_mut("n3").kill();
    let has_no_leader = |view: &Value| member(view, "n1")["state"] == "no_leader";
    console.wait_for_view("no leader", 60, has_no_leader).await;

    let steps = next_steps(&console, "no-quorum", None, "Unseal n2").await;
    let key = json!({ "key": cluster.unseal_key });
    let (status, _) = cluster.put("n2", "sys/unseal", key).await;
    assert_eq!(status, 0, "unsealing does not hang");
    assert!(text(&steps[1]["text"]).starts_with("If unsealing hangs, restart that node"));
    cluster.node_mut("n2").stop().await;
    cluster.node_mut("n2").start();

    let words = "n2 counts only if you start it with its existing data";
    let steps = next_steps(&console, "no-quorum", None, words).await;
    assert_eq!(steps[0]["text"], "Start n2 or n3.");
    (cluster, console)
}

/// Unseals the voter that was started, and reads what was written before the outage.
async fn assert_outage_ends(cluster: &Cluster, console: &Console, started: &str) {
    let steps = next_steps(console, "no-quorum", None, &format!("Unseal {started}")).await;
    unseal(cluster, &steps[0]).await;
    console.wait_for_view("a quorum", 90, holds_quorum).await;
    let is_read = async |cluster: &Cluster| cluster.get("n1", "filled/value-0").await.0 == 200;
    cluster.until("the value is read", 30, is_read).await;
    cluster.fill(1, 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn stopped_voter_ends_outage_with_emptied_node() {
    let (mut cluster, console) = outage_with_emptied_node(Kind::Vault).await;
    cluster.node_mut("n3").start();
    assert_outage_ends(&cluster, &console, "n3").await;
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn former_data_ends_outage_with_emptied_node() {
    let (mut cluster, console) = outage_with_emptied_node(Kind::Openbao).await;
    cluster.node_mut("n2").stop().await;
    cluster.node_mut("n2").restore_disk();
    cluster.node_mut("n2").start();
    assert_outage_ends(&cluster, &console, "n2").await;
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn sealed_vault_nodes_are_one_issue() {
    let mut cluster = Cluster::start(usual_shape(Kind::Vault)).await;
    let console = watch(Kind::Vault, &cluster).await;
    for (restarted, sealed) in [(&["n2", "n3"][..], "n2 and n3"), (&["n1"], "n1, n2 and n3")] {
        for id in restarted {
            cluster.node_mut(id).stop().await;
            cluster.node_mut(id).start();
        }
        let start = format!("No quorum: {sealed} are sealed.");
        let names_them = |view: &Value| {
            let sentence = view["issues"][0]["text"].as_str();
            sentence.is_some_and(|sentence| sentence.starts_with(&start))
        };
        let view = console.wait_for_view(&start, 60, names_them).await;
        assert_eq!(
            (codes(&view), &view["verdict"]),
            (vec!["no-quorum"], &json!("no_quorum"))
        );
        assert!(text(&view["issues"][0]["hint"]).starts_with("Unseal n"));
    }
    let steps = next_steps(&console, "no-quorum", None, "(0 of 1 keys entered)").await;
    for step in &steps[..3] {
        unseal(&cluster, step).await;
    }
    console.wait_for_view("ok", 90, is_ok).await;
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn printed_commands_replace_vault_voter_with_private_authority() {
    let certificates = Certificates::new(&["n1", "n2", "n3", "n4"]);
    let authority = certificates.path().join("authority.pem");
    let shape = Shape {
        certificate: Some(Certificate {
            certificate: certificates.path().join("{id}.pem"),
            key: certificates.path().join("{id}.key"),
            authority: authority.clone(),
        }),
        ..usual_shape(Kind::Vault)
    };
    let mut cluster = Cluster::start(shape).await;
    let configuration = crate::advice::openbao::configured(&cluster).replace("openbao", "vault")
        + &format!("ca_file = \"{}\"\n", authority.display());
    let program = Program::start(&configuration, &[("token", &cluster.operator)]).await;
    program.wait_for_view("bao", "ok", is_ok).await;

    cluster.node_mut("n2").stop().await;
    cluster.node_mut("n2").start();
    let view = program
        .wait_for_view("bao", "sealed", first_is("member-sealed"))
        .await;
    unseal(&cluster, &view["issues"][0]["next_steps"][0]).await;
    program.wait_for_view("bao", "ok", is_ok).await;

    cluster.node_mut("n3").kill();
    let view = program
        .wait_for_view("bao", "dead", first_is("member-unreachable"))
        .await;
    let steps = &view["issues"][0]["next_steps"];
    assert!(!steps.to_string().contains("learner"), "{steps}");
    assert_eq!(steps[1]["action"], act("remove", "n3"));
    let remove = ["remove", "bao", "n3", "--reason", "dead", "--yes", "--wait"];
    let (code, output) = program.ctl(&remove).await;
    assert_eq!(code, 0, "{output}");
    let address = cluster.fresh("n4").await;
    run(text(&steps[2]["command"]), &address).await;
    cluster.unseal("n4").await;
    let has_three = |view: &Value| is_ok(view) && view["quorum"]["voters"] == 3;
    program
        .wait_for_view("bao", "three voters", has_three)
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn returning_member_changes_the_verdict_once() {
    let mut cluster = Cluster::start(usual_shape(Kind::Openbao)).await;
    let console = watch(Kind::Openbao, &cluster).await;
    cluster.node_mut("n3").stop().await;
    cluster.node_mut("n3").start();
    console
        .wait_for_view("sealed", 30, first_is("member-sealed"))
        .await;
    // Until the leader's last contact is no evidence any more.
    tokio::time::sleep(Duration::from_secs(12)).await;
    cluster.unseal("n3").await;
    let is_unsealed = |view: &Value| member(view, "n3")["state"] != "sealed";
    let mut view = console.wait_for_view("unsealed", 30, is_unsealed).await;
    let mut states: Vec<(String, String)> = Vec::new();
    for _ in 0..80 {
        let issues = view["issues"].as_array().unwrap();
        assert!(
            issues.iter().all(|issue| issue["severity"] == "info"),
            "{view:#}"
        );
        let state = text(&member(&view, "n3")["state"]).to_owned();
        states.push((state, text(&view["verdict"]).to_owned()));
        tokio::time::sleep(Duration::from_millis(250)).await;
        view = console.view().await;
    }
    states.dedup();
    let expected = [("starting", "at_risk"), ("in_step", "ok")];
    let expected = expected.map(|(state, verdict)| (state.to_owned(), verdict.to_owned()));
    assert!(expected.ends_with(&states), "{states:?}");
    console.running.stop().await;
}
