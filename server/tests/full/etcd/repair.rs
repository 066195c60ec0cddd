//! Adds and replaces etcd members by following only Quorate's advice. Test names begin with the row in the
//! list of reports.

use quorate_model::Kind;
use quorate_test_console::console::watching::{Console, act, driver, issue, member, rules};
use quorate_test_support::etcd::{self, Shape, Version};
use serde_json::{Value, json};

use crate::etcd::{console, leader, note};

fn by_default() -> Shape {
    Shape {
        has_peer_proxies: false,
        by_default: true,
        ..Shape::default()
    }
}

/// The first step of the most severe issue that an operator can take now: an action or a command.
fn next_step(view: &Value) -> Option<Value> {
    let steps = view["issues"][0]["next_steps"].as_array()?;
    let mut possible = steps
        .iter()
        .filter(|step| !step["action"].is_null() || !step["command"].is_null());
    possible.next().cloned()
}

async fn next_steps_replace_a_dead_member(version: Version) {
    let shape = Shape {
        version,
        has_peer_proxies: false,
        ..Shape::default()
    };
    let mut cluster = etcd::start(shape).await;
    let console = console(&cluster).await;
    let dead = leader(&cluster).await;
    cluster.node_mut(&dead).process.kill();
    let address = cluster.new_member("n4").await;

    let mut taken = Vec::new();
    let mut printed = String::new();
    while taken.last().is_none_or(|last| last != "promote") {
        let view = console
            .wait_for_view("another next step", 60, |view| {
                next_step(view).is_some_and(|step| {
                    let verb = step["action"]["action"].as_str().unwrap_or("command");
                    taken.last().is_none_or(|last| last != verb)
                })
            })
            .await;
        let step = next_step(&view).unwrap();
        let Some(verb) = step["action"]["action"].as_str() else {
            assert_eq!(step["command"], printed.as_str());
            cluster.start_manually("n4", &printed);
            let answers = async |cluster: &etcd::Cluster| cluster.status("n4").await.is_some();
            cluster.until("n4 answers", 30, answers).await;
            taken.push("command".to_owned());
            continue;
        };
        let mut action = step["action"].clone();
        if verb == "add_learner" {
            action["address"] = json!(address);
            printed = note(&console.preview(&action).await, "etcd --name ");
        }
        console.done(&action).await;
        taken.push(verb.to_owned());
    }
    assert_eq!(taken, ["remove", "add_learner", "command", "promote"]);
    let view = console
        .wait_for_view("it tolerates a failure", 30, |view| {
            view["quorum"]["tolerates"] == 1
        })
        .await;
    assert_eq!(view["issues"], json!([]), "{view}");
    let leader_id = leader(&cluster).await;
    let members = cluster.members(&leader_id).await;
    assert_eq!(members.len(), 3);
    assert!(
        members
            .iter()
            .all(|member| !member.is_learner && member.id != cluster.id(&dead))
    );
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn c1_next_steps_replace_dead_etcd_member() {
    next_steps_replace_a_dead_member(Version::V3_6).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn c1_next_steps_replace_dead_member_of_newer_etcd() {
    next_steps_replace_a_dead_member(Version::V3_7).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn c1_next_steps_replace_dead_member_of_older_etcd() {
    next_steps_replace_a_dead_member(Version::V3_4).await;
    next_steps_replace_a_dead_member(Version::V3_5).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn c1_preview_rejects_new_etcd_member_while_one_is_dead() {
    let mut cluster = etcd::start(Shape::default()).await;
    let console = console(&cluster).await;
    let dead = cluster.follower().await;
    cluster.node_mut(&dead).process.kill();
    let id = cluster.id(&dead);
    console
        .wait_for_view("it is missed", 60, |view| {
            member(view, &id)["answering"] == false
        })
        .await;
    let add = json!({ "action": "add_learner", "address": cluster.new_member("n4").await });
    let refused = console.refused(&add).await;
    assert!(
        refused.contains(&"cluster-unhealthy".to_owned()),
        "{refused:?}"
    );
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn c2_printed_command_joins_cluster_of_unnamed_members() {
    let mut cluster = etcd::start(by_default()).await;
    let names = cluster.members("n1").await;
    assert!(names.iter().all(|member| member.name == "default"));
    let console = console(&cluster).await;
    let shown = console.view().await["members"].clone();
    for member in shown.as_array().unwrap() {
        assert_eq!(member["name"], member["id"]);
    }
    let address = cluster.new_member("n4").await;
    let add = json!({ "action": "add_learner", "address": address });
    let command = note(&console.preview(&add).await, "etcd --name ");
    console.done(&add).await;
    cluster.start_manually("n4", &command);
    let view = console
        .wait_for_view("the fourth member is in sync", 60, |view| {
            let members = view["members"].as_array().unwrap();
            members.len() == 4 && members.iter().all(|member| member["state"] == "in_step")
        })
        .await;
    let members = view["members"].as_array().unwrap();
    let added = members.iter().find(|member| member["role"] == "learner");
    console
        .done(&act("promote", added.unwrap()["id"].as_str().unwrap()))
        .await;
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn c4_client_port_as_peer_address_warns_and_is_fixable() {
    let mut cluster = etcd::start(by_default()).await;
    let console = console(&cluster).await;
    let right = cluster.new_member("n4").await;
    let wrong = right.replace(":2380", ":2379");
    let add = |address: &str| json!({ "action": "add_learner", "address": address });
    let preview = console.preview(&add(&wrong)).await;
    let checks = preview["checks"].as_array().unwrap();
    let warning = checks
        .iter()
        .find(|check| check["code"] == "unusual-peer-port");
    assert_eq!(
        warning.unwrap()["text"],
        "The other members use peer port 2380; 2379 is etcd's client port."
    );
    let preview = console.preview(&add(&right)).await;
    assert_eq!(rules(&preview["checks"], "warn"), [""; 0]);

    // Once added, it occupies the only learner slot until it is removed as its issue advises.
    console.done(&add(&wrong)).await;
    let view = console
        .wait_for_view("it has not started", 60, |view| {
            view["issues"][0]["code"] == "member-not-started"
        })
        .await;
    let blocked = view["issues"][0]["member"].as_str().unwrap();
    let hint = issue(&view, "member-not-started", blocked).unwrap()["hint"].clone();
    assert!(hint.as_str().unwrap().contains(&wrong), "{hint}");
    console.done(&act("remove", blocked)).await;
    console.done(&add(&right)).await;
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn single_etcd_voter_gets_second_voter() {
    let shape = Shape {
        voters: 1,
        learner: true,
        ..Shape::default()
    };
    let cluster = etcd::start(shape).await;
    let seeds = cluster.nodes.iter().map(|node| node.client.clone());
    let driver = driver(Kind::Etcd, seeds.collect(), "");
    let console = Console::start(Kind::Etcd, driver).await;
    console.done(&act("promote", &cluster.id("n2"))).await;
    let last = cluster.members("n1").await.pop().unwrap();
    assert!(!last.is_learner);
    console.running.stop().await;
}
