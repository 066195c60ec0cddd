//! Changes that wait for people, or for a new member that the leader cannot reach.

use std::time::Duration;

use quorate_model::{AccessRole, Kind};
use quorate_test_base::{ports, wait};
use quorate_test_console::{
    console::{
        Form as _,
        watching::{Console, act, driver},
    },
    program::Program,
};
use quorate_test_support::openbao::{Cluster, Seal, Shape};
use serde_json::{Value, json};

/// One voter with a Shamir seal, and the API address of n2, which belongs to no cluster.
pub(super) async fn with_fresh_node() -> (Cluster, String) {
    let shape = Shape {
        voters: 1,
        learners: 0,
        seal: Seal::Shamir,
        default_timing: true,
        ..Shape::default()
    };
    let mut cluster = Cluster::start(shape).await;
    cluster.spare("n2").await.joins_as_learner = true;
    let address = cluster.start_spare("n2").await;
    (cluster, address)
}

/// Adds the node at `address`, and waits until the change asks to unseal it. Returns the change's ID.
pub(super) async fn add(cluster: &Cluster, address: &str) -> (Console, String) {
    let seeds = vec![cluster.node("n1").api.clone()];
    let driver = driver(Kind::Openbao, seeds, &cluster.operator);
    let console = Console::start(Kind::Openbao, driver).await;
    let add = json!({ "action": "add_learner", "address": address });
    let id = console.accepted(&add).await;
    until_waiting_for(&console, &id, "Unseal it now").await;
    (console, id)
}

pub(super) async fn until_waiting_for(console: &Console, id: &str, words: &str) {
    wait::for_some(words, 30, async || {
        let change = console.change(id).await;
        assert_eq!(change["state"], "running", "{change}");
        let text = change["waiting_for"].as_str()?;
        text.contains(words).then_some(())
    })
    .await;
}

/// Returns the ended change.
pub(super) async fn stop_waiting(console: &Console, id: &str) -> Value {
    let cancel = format!("/api/v1/changes/{id}/cancel");
    let request = console.running.call("POST", &cancel).json(&json!({}));
    let response = request.bearer_auth(&console.admin).send().await.unwrap();
    assert_eq!(response.status(), 200);
    let change = console.end(id).await;
    assert_eq!(change["state"], "unknown", "{change}");
    change
}

#[tokio::test(flavor = "multi_thread")]
async fn join_waits_for_slow_key_holders() {
    let (cluster, address) = with_fresh_node().await;
    let (console, id) = add(&cluster, &address).await;
    // Longer than any change of members waits for a machine.
    tokio::time::sleep(Duration::from_secs(65)).await;
    until_waiting_for(&console, &id, "Unseal it now").await;
    cluster.unseal("n2").await;
    let change = console.end(&id).await;
    assert_eq!(change["state"], "succeeded", "{change}");
    let members = cluster.members("n1").await;
    assert!(members.contains(&("n2".to_owned(), false)), "{members:?}");
    console.running.stop().await;
}

/// The names and values that a browser sends for the form of this button; `None` without the button.
fn form_fields<'a>(page: &'a str, button: &str) -> Option<Vec<(&'a str, &'a str)>> {
    let (_, form) = page.split_once(button)?.0.rsplit_once("<form")?;
    let attribute = |tag: &'a str, name| Some(tag.split_once(name)?.1.split_once('"')?.0);
    let field = |tag| {
        let value = attribute(tag, " value=\"").unwrap_or_default();
        Some((attribute(tag, " name=\"")?, value))
    };
    Some(form.split('<').filter_map(field).collect())
}

#[tokio::test(flavor = "multi_thread")]
async fn button_stops_waiting_for_new_member() {
    let (cluster, address) = with_fresh_node().await;
    let (console, id) = add(&cluster, &address).await;
    let running = &console.running;
    let path = format!("/changes/{id}");
    let page = async |cookie: &str| {
        let page = running.get(&path).header("cookie", cookie).send();
        page.await.unwrap().text().await.unwrap()
    };
    let press = async |cookie: &str, fields: &[(&str, &str)]| {
        let form = running.post(&format!("{path}/decision")).form(fields);
        let response = form.header("cookie", cookie).send().await.unwrap();
        response.headers()["location"].to_str().unwrap().to_owned()
    };
    let admin = running.session(AccessRole::Admin).await;
    let other = running.session(AccessRole::Operator).await;
    let shown = page(&admin).await;
    let fields = form_fields(&shown, ">Stop waiting<").unwrap();

    assert_eq!(form_fields(&page(&other).await, ">Stop waiting<"), None);
    let refused = press(&other, &fields).await;
    assert_eq!(refused, format!("{path}?problem=not-allowed"));
    assert_eq!(console.change(&id).await["state"], "running");

    assert_eq!(press(&admin, &fields).await, path);
    assert_eq!(console.end(&id).await["state"], "unknown");
    // The slot is free again.
    console.done(&json!({ "action": "snapshot" })).await;
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn late_join_is_settled_after_restart() {
    let (cluster, address) = with_fresh_node().await;
    let seed = &cluster.node("n1").api;
    let clusters = format!(
        "[[clusters]]\nname = \"bao\"\nkind = \"openbao\"\nseeds = [\"{seed}\"]\n\
         token_file = \"DIR/token\"\njoin_allowed = [\"{address}\"]\n\
         thresholds = {{ manual_step_timeout = \"2s\" }}\n"
    );
    let mut program = Program::start(&clusters, &[("token", &cluster.operator)]).await;
    let is_led = |view: &Value| view["leader"]["status"] == "agreed";
    program.wait_for_view("bao", "a leader", is_led).await;
    let add = [
        "add-learner",
        "bao",
        &address,
        "--reason",
        "x",
        "--yes",
        "--wait",
    ];
    let (code, output) = program.ctl(&add).await;
    assert_eq!(code, 5, "{output}");

    program.configure(&clusters).await;
    cluster.unseal("n2").await;
    let settled = "was observed later: n2 is now a learner";
    wait::for_some("the change is settled", 60, async || {
        program.wait_for_view("bao", "a leader", is_led).await;
        let (_, changes) = program.ctl(&["changes", "--json"]).await;
        changes.contains(settled).then_some(())
    })
    .await;
    let (_, entries) = program.ctl(&["audit", "--json"]).await;
    assert!(entries.contains(settled), "{entries}");
}

#[tokio::test(flavor = "multi_thread")]
async fn join_with_closed_raft_port_names_address() {
    let (mut cluster, address) = with_fresh_node().await;
    let closed = format!("127.0.0.1:{}", ports::reserve());
    let node = cluster.node_mut("n2");
    node.stop().await;
    node.cluster.clone_from(&closed);
    node.start();
    cluster.wait_for_response("n2").await;
    let (console, id) = add(&cluster, &address).await;
    let has_joined = async |cluster: &Cluster| {
        let key = json!({ "key": cluster.unseal_key });
        cluster.put("n2", "sys/unseal", key).await;
        cluster.members("n1").await.len() == 2
    };
    cluster.until("n2 has joined", 60, has_joined).await;
    let unreached = format!("n2 has joined, and waits for the leader to reach it at {closed}.");
    until_waiting_for(&console, &id, &unreached).await;

    // The address is wrong, so end the wait and remove the member.
    let change = stop_waiting(&console, &id).await;
    let outcome = change["outcome"].as_str().unwrap();
    assert!(outcome.contains(&unreached), "{outcome}");
    console.done(&act("remove", "n2")).await;
    assert_eq!(cluster.members("n1").await.len(), 1);
    console.running.stop().await;
}
