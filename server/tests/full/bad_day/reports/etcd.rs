//! Membership changes and settings of etcd that went wrong outside Quorate.

use std::fs;

use quorate_model::Kind;
use quorate_test_console::console::watching::{Console, act, driver};
use quorate_test_support::etcd::{self, Cluster, Shape, Version};
use serde_json::{Value, json};

use super::{Expected, explanation, list, offered_changes, wait_until_ok};

pub(super) fn shape(voters: usize) -> Shape {
    Shape {
        voters,
        has_peer_proxies: false,
        ..Shape::default()
    }
}

/// Quorate with all nodes as seeds, including those that do not run yet.
pub(super) async fn watch(cluster: &Cluster) -> Console {
    let seeds = cluster.nodes.iter().map(|node| node.client.clone());
    Console::start(Kind::Etcd, driver(Kind::Etcd, seeds.collect(), "")).await
}

/// Like `etcdctl member add`.
async fn add_voter(cluster: &Cluster, peer: &str) {
    let body = json!({ "peerURLs": [peer] });
    let (status, response) = cluster.call("n1", "cluster/member/add", body).await;
    assert_eq!(status, 200, "{response}");
}

/// The first command to start etcd in the next steps of all issues.
pub(super) async fn printed_start_command(console: &Console) -> String {
    let view = console.view().await;
    let issues = list(&view["issues"]).iter();
    let steps = issues.flat_map(|issue| list(&issue["next_steps"]));
    let mut commands = steps.filter_map(|step| step["command"].as_str());
    let command = commands.find(|command| command.starts_with("etcd "));
    command.expect("a command to start etcd").to_owned()
}

async fn wait_until_writable(cluster: &Cluster) {
    let is_writable = async |cluster: &Cluster| cluster.put("n1", "probe", 1).await.0 == 200;
    cluster.until("a write succeeds", 60, is_writable).await;
}

/// Restarts a member with its data and these options, and waits until it responds.
async fn restart_with(cluster: &mut Cluster, name: &str, options: &[&str]) {
    cluster.node_mut(name).process.stop().await;
    cluster.shape.options = options.iter().copied().map(str::to_owned).collect();
    cluster.restart(name);
    let responds = async |cluster: &Cluster| cluster.status(name).await.is_some();
    cluster.until("the member responds", 60, responds).await;
}

/// The new member stays "unstarted" although its process runs: it has formed a cluster of its own.
///
/// <https://github.com/etcd-io/etcd/issues/15787>
#[tokio::test(flavor = "multi_thread")]
async fn new_member_with_own_cluster_is_named() {
    let mut cluster = etcd::start(shape(2)).await;
    let peer = cluster.new_member("n3").await;
    let console = watch(&cluster).await;
    add_voter(&cluster, &peer).await;
    let client = &cluster.node("n3").client;
    let alone = format!(
        "etcd --name n3 --initial-cluster n3={peer} --initial-advertise-peer-urls {peer} \
         --listen-peer-urls {peer} --advertise-client-urls {client}"
    );
    cluster.start_manually("n3", &alone);
    let is_writable = async |cluster: &Cluster| cluster.put("n3", "lost", 1).await.0 == 200;
    cluster.until("n3 takes writes", 60, is_writable).await;
    assert_eq!(cluster.members("n3").await.len(), 1);
    assert_eq!(cluster.members("n1").await.len(), 3);

    let expected = Expected {
        verdict: "at_risk",
        code: "member-not-started|two-clusters|cluster-split",
        words: &[
            "own cluster|cluster of its own|another cluster|different cluster|separate cluster",
            "stop",
            "data directory",
        ],
        wrong_words: &["has not started yet", "[[clusters]]"],
    };
    explanation(&console, expected).await;

    let command = printed_start_command(&console).await;
    cluster.node_mut("n3").process.stop().await;
    fs::remove_dir_all(cluster.dir().join("n3")).unwrap();
    cluster.start_manually("n3", &command);
    wait_until_ok(&console).await;
    assert_eq!(cluster.members("n3").await.len(), 3);
    console.running.stop().await;
}

/// A second voter that was added and never started ends the quorum, so nobody can remove it.
///
/// <https://github.com/etcd-io/etcd/issues/3505>
#[tokio::test(flavor = "multi_thread")]
async fn unstarted_second_voter_gets_possible_steps() {
    let mut cluster = etcd::start(shape(1)).await;
    let console = watch(&cluster).await;
    let peer = cluster.new_member("n2").await;
    add_voter(&cluster, &peer).await;
    assert_ne!(cluster.put("n1", "probe", 1).await.0, 200);
    assert_eq!(cluster.members("n1").await.len(), 2);

    let expected = Expected {
        verdict: "no_quorum",
        code: "no-quorum",
        words: &["not started|never started|never run", "recover the cluster"],
        wrong_words: &["remove it", "has no data"],
    };
    explanation(&console, expected).await;

    let command = printed_start_command(&console).await;
    cluster.start_manually("n2", &command);
    wait_until_writable(&cluster).await;
    console.running.stop().await;
}

/// One member lacks the larger quota of the others, and its alarm stops all writes. The data is in use,
/// so compacting and defragmenting free nothing.
///
/// <https://github.com/kubernetes-retired/etcdadm/issues/383>
#[tokio::test(flavor = "multi_thread")]
async fn smaller_quota_of_one_member_is_named() {
    let mut cluster = etcd::start(shape(3)).await;
    let console = watch(&cluster).await;
    cluster.fill(20, 200_000).await;
    let small = cluster.follower().await;
    restart_with(&mut cluster, &small, &["--quota-backend-bytes=2000000"]).await;
    let leader = cluster.settled_leader().await;
    let is_full = async |cluster: &Cluster| {
        let (_, response) = cluster.put(&leader, "probe", 1).await;
        response.to_string().contains("database space exceeded")
    };
    cluster.until("all writes fail", 60, is_full).await;

    let expected = Expected {
        verdict: "at_risk",
        code: "backend-alarm",
        words: &[
            small.as_str(),
            "--quota-backend-bytes",
            "other members|the others",
        ],
        wrong_words: &["Compact old revisions"],
    };
    let issue = explanation(&console, expected).await;
    let disarm = json!({ "action": "disarm" });
    assert!(offered_changes(&issue).is_empty(), "{issue}");

    restart_with(&mut cluster, &small, &[]).await;
    let only_alarm_remains = |view: &Value| {
        view["quorum"]["participating"] == 3
            && !list(&view["issues"])
                .iter()
                .any(|issue| issue.to_string().contains("--quota-backend-bytes"))
    };
    console
        .wait_for_view("the quota is raised", 60, only_alarm_remains)
        .await;
    console.done(&disarm).await;
    wait_until_writable(&cluster).await;
    wait_until_ok(&console).await;
    console.running.stop().await;
}

/// After `etcdctl member update`, etcd lists a learner as a voter, but its Raft still has it as a learner.
/// Versions from before May 2026 have this defect.
///
/// <https://github.com/etcd-io/etcd/issues/21694>
#[tokio::test(flavor = "multi_thread")]
async fn learner_listed_as_voter_does_not_count() {
    let shape = Shape {
        version: Version::V3_4,
        learner: true,
        ..shape(2)
    };
    let cluster = etcd::start(shape).await;
    let console = watch(&cluster).await;
    let leader = cluster.settled_leader().await;
    let follower = cluster.follower().await;
    let id = cluster.id("n3");
    let decimal = u64::from_str_radix(&id, 16).unwrap().to_string();
    let update = json!({ "ID": decimal, "peerURLs": [cluster.node("n3").peer] });
    let (status, response) = cluster.call(&leader, "cluster/member/update", update).await;
    assert_eq!(status, 200, "{response}");
    let members = cluster.members(&leader).await;
    let voters = members.iter().filter(|member| !member.is_learner);
    assert_eq!(voters.count(), 3, "{members:?}");
    // Three real voters would tolerate this.
    cluster.node(&follower).process.freeze();
    assert_ne!(cluster.put(&leader, "probe", 1).await.0, 200);
    cluster.node(&follower).process.thaw();
    wait_until_writable(&cluster).await;

    let expected = Expected {
        verdict: "at_risk",
        code: "views-differ|backend-error|member-not-replicating",
        words: &["n3", "learner"],
        wrong_words: &[],
    };
    let issue = explanation(&console, expected).await;
    let view = console.view().await;
    assert_eq!(view["quorum"]["tolerates"], 0, "{view}");
    // etcd refuses to promote a member that it lists as a voter.
    assert_eq!(offered_changes(&issue), [&act("remove", &id)]);
    console.running.stop().await;
}
