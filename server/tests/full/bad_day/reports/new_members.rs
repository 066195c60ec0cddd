//! New members that do not arrive.

use std::fs;

use quorate_model::Kind;
use quorate_test_base::{ports, wait};
use quorate_test_console::console::watching::{Console, act};
use quorate_test_support::{
    certificates::Certificates,
    etcd,
    etcd::{Cluster, Shape},
    openbao,
};
use serde_json::{Value, json};

use super::{
    Expected,
    etcd::{printed_start_command, shape, watch},
    explanation, list, shell, start_plan,
};
use crate::{
    advice::next_steps,
    bad_day::{self, text},
};

fn cannot_join<'a>(words: &'a [&'a str]) -> Expected<'a> {
    Expected {
        verdict: "ok|at_risk",
        code: "member-cannot-join",
        words,
        wrong_words: &["has not started", "unreachable", "api_address_pattern"],
    }
}

/// Quorate knows neither the authority of the peer ports, nor has it a certificate for them.
fn with_peer_tls(certificates: &Certificates) -> Shape {
    let folder = certificates.path().display();
    Shape {
        peer_scheme: "https",
        options: vec![
            format!("--peer-cert-file={folder}/{{name}}.pem"),
            format!("--peer-key-file={folder}/{{name}}.key"),
            format!("--peer-trusted-ca-file={folder}/authority.pem"),
            "--peer-client-cert-auth".to_owned(),
        ],
        ..shape(1)
    }
}

/// Adds n2, and returns the printed command that starts it.
async fn add_learner(console: &Console, cluster: &mut Cluster) -> String {
    let body = json!({ "peerURLs": [cluster.new_member("n2").await], "isLearner": true });
    assert_eq!(cluster.call("n1", "cluster/member/add", body).await.0, 200);
    next_steps(console, "member-not-started", None, "Start etcd").await;
    printed_start_command(console).await
}

async fn start_empty(cluster: &mut Cluster, name: &str, command: &str) {
    cluster.node_mut(name).process.stop().await;
    fs::remove_dir_all(cluster.dir().join(name)).unwrap();
    cluster.start_manually(name, command);
}

async fn wait_until_joined(console: &Console, cluster: &Cluster) {
    let own = cluster.status("n1").await.unwrap();
    let has_joined = async |cluster: &Cluster| {
        cluster
            .status("n2")
            .await
            .is_some_and(|status| status["leader"] == own["leader"])
    };
    cluster.until("n2 follows n1", 60, has_joined).await;
    crate::advice::wait_until_resolved(console, "member-cannot-join", None).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn plan_names_learner_started_as_new_cluster() {
    let mut cluster = etcd::start(shape(3)).await;
    let console = watch(&cluster).await;
    let peer = cluster.new_member("n4").await;
    let old = cluster.follower().await;
    let path = start_plan(
        &console,
        json!({ "goal": "replace", "member": old, "with": [peer] }),
    )
    .await;
    next_steps(&console, "member-not-started", None, "Start etcd").await;
    let command = printed_start_command(&console).await;
    cluster.start_manually("n4", &command.replace("existing", "new"));
    let issue = explanation(
        &console,
        cannot_join(&["another cluster", "data directory"]),
    )
    .await;
    let names_cause = |plan: &Value| plan["waiting_for"].to_string().contains("another cluster");
    wait::for_value("the cause", 30, || console.get(&path), names_cause).await;

    start_empty(&mut cluster, "n4", text(&issue["next_steps"][1]["command"])).await;
    wait::for_value(
        "the end",
        90,
        || console.get(&path),
        |plan| plan["state"] == "succeeded",
    )
    .await;
    assert_eq!(cluster.members("n4").await.len(), 3);
    console.running.stop().await;
}

/// Installing a package starts a cluster of one member.
#[tokio::test(flavor = "multi_thread")]
async fn freshly_installed_member_is_another_cluster() {
    let certificates = Certificates::new(&["n1", "n2"]);
    let mut cluster = etcd::start(with_peer_tls(&certificates)).await;
    let console = watch(&cluster).await;
    let command = add_learner(&console, &mut cluster).await;
    let peer = cluster.node("n2").peer.clone();
    cluster.start_manually(
        "n2",
        &format!("{command} --name n2 --initial-cluster n2={peer} --initial-cluster-state new"),
    );
    explanation(&console, cannot_join(&["another cluster"])).await;

    start_empty(&mut cluster, "n2", &printed_start_command(&console).await).await;
    wait_until_joined(&console, &cluster).await;
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn peer_certificate_of_another_node_is_named() {
    let certificates = Certificates::new(&["n1"]);
    // The leader accepts it from this machine, but not at the new member's address.
    certificates.issue("n2", None);
    let hosts = ["127.0.0.1", "127.0.0.2"].map(str::to_owned).to_vec();
    let mut cluster = etcd::start(Shape {
        hosts,
        ..with_peer_tls(&certificates)
    })
    .await;
    let console = watch(&cluster).await;
    let command = add_learner(&console, &mut cluster).await;
    cluster.start_manually("n2", &command);
    explanation(
        &console,
        Expected {
            // It depends on timing whether it replicates through its own connections.
            code: "member-cannot-join|raft-address-unreachable",
            ..cannot_join(&["not valid for 127.0.0.2, only for 127.0.0.1"])
        },
    )
    .await;

    // On loopback, its connections come from 127.0.0.1.
    certificates.issue_for("n2", &["127.0.0.2", "127.0.0.1"], None);
    cluster.node_mut("n2").process.kill();
    cluster.start_manually("n2", &command);
    wait_until_joined(&console, &cluster).await;
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn closed_raft_port_of_learner_is_named() {
    let mut cluster = openbao::Cluster::start(openbao::Shape {
        learners: 0,
        seal: openbao::Seal::Shamir,
        ..Default::default()
    })
    .await;
    let console = bad_day::watch(Kind::Openbao, &cluster).await;
    let closed = format!("127.0.0.1:{}", ports::reserve());
    let node = cluster.spare("n4").await;
    let open = std::mem::replace(&mut node.cluster, closed.clone());
    node.joins_as_learner = true;
    cluster.start_spare("n4").await;
    let key = json!({ "key": cluster.unseal_key });
    let accepts_key = async |cluster: &openbao::Cluster| {
        cluster.put("n4", "sys/unseal", key.clone()).await.0 == 200
    };
    cluster.until("n4 accepts the key", 60, accepts_key).await;
    explanation(
        &console,
        cannot_join(&["cannot reach the Raft address", &closed, "remove it"]),
    )
    .await;

    console.done(&act("remove", "n4")).await;
    let node = cluster.node_mut("n4");
    node.kill();
    node.delete_data();
    node.cluster = open;
    cluster.start_spare("n4").await;
    cluster.unseal("n4").await;
    let has_joined = |view: &Value| view["members"][3]["state"] == "in_step";
    console.wait_for_view("n4 is in sync", 60, has_joined).await;
    console.running.stop().await;
}

mod needs_namespaces {
    use quorate_test_console::console::watching::driver;
    use quorate_test_support::own_network::{Machine, in_own_network};

    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn only_member_on_localhost_is_repaired_first() {
        Box::pin(in_own_network(
            module_path!(),
            "only_member_on_localhost_is_repaired_first",
            grow(),
        ))
        .await;
    }

    async fn grow() {
        let dir = tempfile::tempdir().unwrap();
        let first = Machine::create(1).await;
        let second = Machine::create(2).await;
        let start = |machine: &Machine, options: &str| {
            let program = etcd::Version::V3_6.program();
            let host = &machine.host;
            let data = dir.path().join(host);
            let command = format!(
                "exec {program:?} --data-dir {data:?} --listen-client-urls http://{host}:2379 --advertise-client-urls http://{host}:2379 {options}"
            );
            machine.start(&command, &dir.path().join(format!("{host}.log")))
        };
        let mut process = start(&first, "");
        let seed = format!("http://{}:2379", first.host);
        let console = Console::start_with(
            Kind::Etcd,
            driver(Kind::Etcd, vec![seed.clone()], ""),
            |settings| {
                settings.clusters.last_mut().unwrap().join_allowed =
                    vec!["http://10.98.0.0/24:2380".to_owned()];
            },
        )
        .await;
        let add =
            json!({ "action": "add_learner", "address": format!("http://{}:2380", second.host) });
        assert_eq!(console.refused(&add).await, ["local-raft-address"]);

        let preview = console.preview(&add).await;
        let repair: Vec<&str> = text(&list(&preview["checks"])[0]["text"])
            .split('`')
            .collect();
        process.stop().await;
        let _first = start(&first, repair[1]);
        let update = format!("ETCDCTL_ENDPOINTS={seed} {}", repair[3]);
        wait::until("the update", 30, async || shell(&update).await.0).await;
        console
            .wait_for_view("the new address", 30, |view| {
                text(&view["members"][0]["address"]).contains(&first.host)
            })
            .await;
        console.done(&add).await;
        let _second = start(
            &second,
            printed_start_command(&console)
                .await
                .trim_start_matches("etcd "),
        );
        let has_joined = |view: &Value| {
            list(&view["members"])
                .iter()
                .all(|member| member["state"] == "in_step")
        };
        console
            .wait_for_view("the learner is in sync", 60, has_joined)
            .await;
        console.running.stop().await;
    }
}
