//! Clusters that work, and would not after a stop. Where Quorate refuses, a test follows its advice.
//! Healthy clusters pay nothing for this caution.

use std::{fs, process::Command, time::Duration};

use quorate_model::Kind;
use quorate_test_base::{process, tools, wait};
use quorate_test_console::console::watching::{Console, act, driver};
use quorate_test_support::{certificates::Certificates, etcd, openbao, openbao::Seal};
use serde_json::{Value, json};

use super::{
    Expected, explanation, list,
    openbao::{KeyService, shape, start, start_key_service, wait_for_log, write},
    wait_until_ok,
};
use crate::advice::{next_steps, wait_until_resolved};

async fn watch_etcd(cluster: &etcd::Cluster) -> Console {
    let seeds = cluster.nodes.iter().map(|node| node.client.clone());
    Console::start(Kind::Etcd, driver(Kind::Etcd, seeds.collect(), "")).await
}

/// The names of the members, with the leader first.
async fn roles(cluster: &etcd::Cluster) -> [&'static str; 3] {
    let leader = cluster.settled_leader().await;
    let mut names = ["n1", "n2", "n3"];
    names.sort_by_key(|name| *name != leader);
    names
}

/// The request and its preview must both be refused with these words.
async fn assert_refused(console: &Console, member: &str, words: &str) {
    for dry_run in [false, true] {
        let refusal = console
            .request_stop(member, json!({ "dry_run": dry_run }))
            .await;
        let refusal = refusal.unwrap_err().to_string();
        assert!(
            refusal.contains(words) && !refusal.contains("with --force."),
            "{refusal}"
        );
    }
}

async fn wait_for_write(cluster: &etcd::Cluster, name: &str) {
    let writes = async |cluster: &etcd::Cluster| cluster.put(name, "key", 1).await.0 == 200;
    cluster.until("a write succeeds", 60, writes).await;
}

/// Gets a grant, and judges it by writes during the stop and after it.
async fn restart_with_grant(
    cluster: &mut etcd::Cluster,
    console: &Console,
    name: &str,
    other: &str,
) {
    console.request_stop(name, json!({})).await.unwrap();
    cluster.node_mut(name).process.kill();
    wait_for_write(cluster, other).await;
    cluster.restart(name);
    wait_for_write(cluster, name).await;
}

/// Two followers get new addresses without `member update`. They reach the leader, but not each other.
#[tokio::test(flavor = "multi_thread")]
async fn moved_followers_keep_the_leader_running() {
    let shape = etcd::Shape {
        has_peer_proxies: false,
        ..etcd::Shape::default()
    };
    let mut cluster = etcd::start(shape).await;
    let console = watch_etcd(&cluster).await;
    let [leader, first, second] = roles(&cluster).await;
    let maintenance = console.request_stop(first, json!({})).await.unwrap();
    cluster.move_peer(first);
    let path = console.release(&maintenance).await;
    let code = "raft-address-unreachable";
    let expected = Expected {
        verdict: "at_risk",
        code,
        words: &[first, "member update"],
        wrong_words: &[],
    };
    assert_eq!(explanation(&console, expected).await["severity"], "warning");

    // Longer than a member must replicate to be back.
    tokio::time::sleep(Duration::from_secs(12)).await;
    let open = console.get(&path).await;
    assert!(
        open["state"] == "ending" && open.to_string().contains("peer URL"),
        "{open}"
    );
    let end = console
        .running
        .call("POST", &format!("/api/v1{path}/end"))
        .bearer_auth(&console.admin);
    end.json(&json!({ "force": true }))
        .send()
        .await
        .unwrap()
        .error_for_status()
        .unwrap();
    cluster.move_peer(second);
    next_steps(&console, code, Some(&cluster.id(second)), "new address").await;
    assert_eq!(console.view().await["quorum"]["tolerates"], 0);
    assert_refused(&console, leader, "elect a leader").await;

    for name in [first, second] {
        let steps = next_steps(&console, code, Some(&cluster.id(name)), "new address").await;
        let command = steps[0]["command"].as_str().unwrap();
        let mut shell = Command::new("/bin/sh");
        shell.env("PATH", tools::path("etcdctl").parent().unwrap());
        shell.args([
            "-c",
            &command.replace("NEW_PEER_URL", cluster.listening_peer_url(name)),
        ]);
        process::succeed(shell).await;
    }
    wait_until_ok(&console).await;
    restart_with_grant(&mut cluster, &console, leader, first).await;
    console.running.stop().await;
}

/// The link drops packets, and no connection is closed. Versions differ in how that shows.
#[tokio::test(flavor = "multi_thread")]
async fn cut_between_followers_lowers_the_tolerance() {
    use etcd::Version::{V3_4, V3_5, V3_6, V3_7};
    for version in [V3_6, V3_4, V3_5, V3_7] {
        eprintln!("{version:?}");
        cut_and_repair(version).await;
    }
}

async fn cut_and_repair(version: etcd::Version) {
    let mut cluster = etcd::start(etcd::Shape {
        version,
        ..etcd::Shape::default()
    })
    .await;
    let console = watch_etcd(&cluster).await;
    let [leader, first, second] = roles(&cluster).await;
    cluster
        .network
        .cut_link(&cluster.id(first), &cluster.id(second));
    assert_refused(&console, leader, "elect a leader").await;
    let expected = Expected {
        verdict: "at_risk",
        code: "link-down",
        words: &[first, second, "firewall"],
        wrong_words: &[],
    };
    explanation(&console, expected).await;
    assert_eq!(console.view().await["quorum"]["tolerates"], 0);
    assert_eq!(
        console.refused(&act("transfer", &cluster.id(first))).await,
        ["link-down"]
    );
    assert_eq!(cluster.settled_leader().await, leader);

    cluster.network.repair();
    wait_until_ok(&console).await;
    restart_with_grant(&mut cluster, &console, leader, first).await;
    console.running.stop().await;
}

/// The connections between members outlive their certificates.
///
/// <https://github.com/etcd-io/etcd/issues/15740>
#[tokio::test(flavor = "multi_thread")]
async fn expired_peer_certificates_refuse_stops() {
    let names = ["n1", "n2", "n3"];
    let certificates = Certificates::new(&names);
    let folder = certificates.path().display();
    let mut cluster = etcd::start(etcd::Shape {
        has_peer_proxies: false,
        peer_scheme: "https",
        options: vec![
            format!("--peer-cert-file={folder}/{{name}}.pem"),
            format!("--peer-key-file={folder}/{{name}}.key"),
            format!("--peer-trusted-ca-file={folder}/authority.pem"),
            "--peer-client-cert-auth".to_owned(),
        ],
        ..etcd::Shape::default()
    })
    .await;
    for name in names {
        certificates.issue(name, Some(Duration::from_secs(1)));
    }
    let console = watch_etcd(&cluster).await;
    let [leader, follower, _] = roles(&cluster).await;
    next_steps(&console, "certificate-expires", None, "before you restart").await;
    wait_for_write(&cluster, follower).await;
    assert_refused(&console, follower, "expired").await;

    for name in names {
        certificates.issue(name, None);
    }
    wait_until_ok(&console).await;
    restart_with_grant(&mut cluster, &console, follower, leader).await;
    console.running.stop().await;
}

/// A cluster was recovered by hand and has grown again. Its first member still has the option.
#[tokio::test(flavor = "multi_thread")]
async fn forgotten_force_option_refuses_the_restart() {
    let options = vec!["--force-new-cluster".to_owned()];
    let mut cluster = etcd::start(etcd::Shape {
        voters: 1,
        options,
        ..etcd::Shape::default()
    })
    .await;
    cluster.shape.options.clear();
    for name in ["n2", "n3"] {
        cluster.accepts_changes().await;
        let id = u64::from_str_radix(&cluster.add_learner(name).await, 16).unwrap();
        let is_promoted = async |cluster: &etcd::Cluster| {
            let member = json!({ "ID": id.to_string() });
            cluster.call("n1", "cluster/member/promote", member).await.0 == 200
        };
        cluster.until("the promotion", 60, is_promoted).await;
    }
    let console = watch_etcd(&cluster).await;
    next_steps(&console, "cannot-restart", None, "Remove the option").await;
    assert_refused(&console, "n1", "--force-new-cluster").await;

    let maintenance = console
        .request_stop("n1", json!({ "force": true }))
        .await
        .unwrap();
    cluster.node_mut("n1").process.stop().await;
    cluster.restart("n1");
    console.end_maintenance(&maintenance).await;
    wait_until_ok(&console).await;
    assert_eq!(cluster.members("n1").await.len(), 3);
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn sealed_key_service_refuses_stops() {
    let KeyService {
        node: mut service,
        seal: options,
        ..
    } = start_key_service().await;
    let shape = openbao::Shape {
        options,
        ..shape(3, Seal::Static)
    };
    let (mut cluster, console) = start(Kind::Openbao, shape).await;
    wait_until_ok(&console).await;
    console
        .request_stop("n3", json!({ "dry_run": true }))
        .await
        .unwrap();
    write(&service, "n1", "sys/seal", json!({})).await;
    assert_refused(&console, "n3", "transit seal").await;
    let expected = Expected {
        verdict: "at_risk",
        code: "cannot-restart",
        words: &["key service"],
        wrong_words: &[],
    };
    assert_eq!(
        explanation(&console, expected).await["severity"],
        "critical"
    );

    service.node_mut("n1").stop().await;
    service.node_mut("n1").start();
    wait_until_resolved(&console, "cannot-restart", None).await;
    let maintenance = console.request_stop("n3", json!({})).await.unwrap();
    cluster.node_mut("n3").stop().await;
    cluster.node_mut("n3").start();
    console.end_maintenance(&maintenance).await;
    assert_eq!(cluster.health("n3").await, Some(429));
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn untested_and_hanging_seals_are_named() {
    let KeyService {
        node: service,
        seal: options,
        ..
    } = start_key_service().await;
    let shape = openbao::Shape {
        options,
        ..shape(3, Seal::Static)
    };
    let (cluster, console) = start(Kind::Openbao, shape).await;
    wait_until_ok(&console).await;
    let set_policy = async |policy: &str| {
        write(
            &cluster,
            "n1",
            "sys/policies/acl/quorate",
            json!({ "policy": policy }),
        )
        .await;
    };
    set_policy(&openbao::POLICY.replace("raft/snapshot", "raft/other")).await;
    let preview = console
        .request_stop("n3", json!({ "dry_run": true }))
        .await
        .unwrap()
        .to_string();
    assert!(preview.contains("whether the seal works"), "{preview}");

    set_policy(openbao::POLICY).await;
    service.node("n1").freeze();
    console.request_stop("n3", json!({})).await.unwrap_err();
    next_steps(&console, "cannot-restart", None, "Check the key service").await;
    console.running.stop().await;
}

fn vault() -> openbao::Shape {
    crate::bad_day::usual_shape(Kind::Vault)
}

#[tokio::test(flavor = "multi_thread")]
async fn mixed_products_keep_their_leader() {
    let (mut cluster, console) = start(Kind::Vault, vault()).await;
    let node = cluster.node_mut("n3");
    node.stop().await;
    node.options.clear();
    node.set_program(&tools::path("bao"));
    cluster.start_unsealed("n3").await;
    let expected = Expected {
        verdict: "at_risk",
        code: "products-differ",
        words: &["n3 runs OpenBao", "Vault"],
        wrong_words: &[],
    };
    explanation(&console, expected).await;
    assert_eq!(console.view().await["quorum"]["tolerates"], 0);
    let rules = console.refused(&json!({ "action": "transfer" })).await;
    assert!(rules.contains(&"products-differ".to_owned()), "{rules:?}");
    assert_refused(&console, "n1", "OpenBao").await;
    assert_eq!(cluster.leader().await.unwrap(), "n1");

    console.done(&act("remove", "n3")).await;
    cluster.node_mut("n3").kill();
    cluster.fresh("n4").await;
    cluster.unseal("n4").await;
    wait_until_ok(&console).await;
    assert_eq!(cluster.members("n1").await.len(), 3);
    console.running.stop().await;
}

/// Only the leader can open the audit file. No API shows that, but the transfer before its stop does.
///
/// <https://github.com/hashicorp/vault/issues/2083>
#[tokio::test(flavor = "multi_thread")]
async fn leader_without_working_successor_may_not_stop() {
    let (cluster, console) = start(Kind::Vault, vault()).await;
    for id in ["n2", "n3"] {
        fs::create_dir(cluster.node(id).data_dir().join("audit.log")).unwrap();
    }
    let device = json!({ "type": "file", "options": { "file_path": "audit.log" } });
    write(&cluster, "n1", "sys/audit/file", device).await;
    wait_until_ok(&console).await;
    let refusal = console
        .request_stop("n1", json!({}))
        .await
        .unwrap_err()
        .to_string();
    eprintln!("{refusal}");
    assert!(!refusal.contains("--force"), "{refusal}");
    wait_for_log(&cluster, "post-unseal setup failed").await;
    console.running.stop().await;
}

/// Restarts each member with a grant at the first request. No issue may begin meanwhile.
async fn restart_all_without_issues(console: &Console, mut restart: impl AsyncFnMut(usize)) {
    wait_until_ok(console).await;
    let before = console.view().await;
    let is_new = |issue: &&Value| {
        issue["severity"] != "info"
            && list(&before["issues"])
                .iter()
                .all(|old| old["code"] != issue["code"])
    };
    let restarts = async {
        for (at, name) in ["n1", "n2", "n3"].into_iter().enumerate() {
            let preview = console
                .request_stop(name, json!({ "dry_run": true }))
                .await
                .unwrap();
            let checks = list(&preview["clusters"][0]["checks"]);
            assert!(
                checks.len() == 1 && checks[0]["code"] == "not-checked",
                "{preview}"
            );
            let asked = std::time::Instant::now();
            let maintenance = console.request_stop(name, json!({})).await.unwrap();
            eprintln!(
                "{name}: granted after {:.1?}. {}",
                asked.elapsed(),
                checks[0]["text"]
            );
            restart(at).await;
            console.end_maintenance(&maintenance).await;
        }
    };
    let new_issue = wait::for_some(
        "the restarts",
        wait::seconds(300).every_ms(200),
        async || {
            list(&console.view().await["issues"])
                .iter()
                .find(is_new)
                .cloned()
        },
    );
    tokio::select! {
        () = restarts => {}
        issue = new_issue => panic!("{issue}"),
    }
}

/// The proxies in front of the Raft ports admit only members.
#[tokio::test(flavor = "multi_thread")]
async fn healthy_openbao_gets_no_issue_or_refusal() {
    let KeyService {
        node: _service,
        seal: options,
        ..
    } = start_key_service().await;
    let shape = openbao::Shape {
        options,
        ..shape(3, Seal::Static)
    };
    let mut cluster = openbao::Cluster::start_partitionable(shape).await;
    let console = crate::bad_day::watch(Kind::Openbao, &cluster).await;
    restart_all_without_issues(&console, async |at| {
        cluster.nodes[at].stop().await;
        cluster.nodes[at].start();
    })
    .await;
    console.running.stop().await;
}

mod needs_namespaces {
    use quorate_test_support::own_network::{Machine, in_own_network};

    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn healthy_etcd_behind_firewall_gets_no_refusal() {
        let name = "healthy_etcd_behind_firewall_gets_no_refusal";
        in_own_network(module_path!(), name, restart_behind_firewall()).await;
    }

    async fn restart_behind_firewall() {
        let folder = tempfile::tempdir().unwrap();
        let mut machines = Vec::new();
        for number in 1..=3 {
            machines.push(Machine::create(number).await);
        }
        let mut firewall = Command::new("ip");
        firewall.args(["rule", "add", "dport", "2380", "prohibit"]);
        process::succeed(firewall).await;
        let peers = [0, 1, 2].map(|at| format!("n{}=https://{}:2380", at + 1, machines[at].host));
        let start = |at: usize| {
            let host = &machines[at].host;
            let data = folder.path().join(at.to_string());
            let command = format!(
                "exec {} --name n{} --data-dir {} --initial-cluster {} --peer-auto-tls \
                 --listen-peer-urls https://{host}:2380 --initial-advertise-peer-urls https://{host}:2380 \
                 --listen-client-urls http://{host}:2379 --advertise-client-urls http://{host}:2379",
                tools::path("etcd-3.6").display(),
                at + 1,
                data.display(),
                peers.join(","),
            );
            machines[at].start(&command, &data.with_extension("log"))
        };
        let mut processes = [0, 1, 2].map(start);
        let seeds = machines
            .iter()
            .map(|machine| format!("http://{}:2379", machine.host));
        let console = Console::start(Kind::Etcd, driver(Kind::Etcd, seeds.collect(), "")).await;
        assert!(std::net::TcpStream::connect((machines[0].host.as_str(), 2380)).is_err());
        restart_all_without_issues(&console, async |at| {
            processes[at].stop().await;
            processes[at] = start(at);
        })
        .await;
        console.running.stop().await;
    }
}
