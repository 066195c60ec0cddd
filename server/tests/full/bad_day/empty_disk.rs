//! Voters with an agent return without their data.

use std::{fs, path::Path};

use quorate_model::Kind;
use quorate_test_base::{process::Process, tools, wait};
use quorate_test_console::{
    console::{
        self,
        watching::{Console, act, driver, issue, member},
    },
    program::Program,
};
use quorate_test_support::{dragonboat, etcd::free_host, hashicorp_raft, hashicorp_raft::Nodes};
use serde_json::{Value, json};

use super::{codes, first_is, is_ok};

async fn wait_until_healthy(console: &Console) {
    let is_healthy = |view: &Value| {
        view["verdict"] == "ok"
            && view["quorum"]["tolerates"] == 1
            && view["members"]
                .as_array()
                .unwrap()
                .iter()
                .all(|member| member["state"] == "in_step")
    };
    console.wait_for_view("it is healthy", 60, is_healthy).await;
}

async fn add_and_promote(console: &Console, id: &str, address: &str) {
    let add = json!({ "action": "add_learner", "address": address });
    console.done(&add).await;
    let is_in_sync = |view: &Value| {
        let member = member(view, id);
        member["state"] == "in_step" && member["participation"]["reason"].is_null()
    };
    console.wait_for_view("it is in sync", 60, is_in_sync).await;
    console.done(&act("promote", id)).await;
}

/// Waits for the issue, makes the removal that it offers, and returns the text of the step after it.
async fn remove_as_advised(console: &Console, id: &str) -> String {
    let steps = |view: &Value| {
        let found = issue(view, "member-not-started", id)?;
        let steps = found["next_steps"].as_array()?;
        let removal = steps.iter().position(|step| step["action"].is_object())?;
        Some(steps[removal..].to_vec())
    };
    let offers_removal = |view: &Value| steps(view).is_some();
    let view = console.wait_for_view("the advice", 60, offers_removal);
    let view = view.await;
    assert_eq!(
        issue(&view, "member-not-started", id).unwrap()["text"],
        format!("{id} lost its data.")
    );
    assert!(issue(&view, "member-fault", id).is_none(), "{view:#}");
    assert_ne!(view["verdict"], "ok");
    let steps = steps(&view).unwrap();
    console.done(&steps[0]["action"]).await;
    steps[1]["text"].as_str().unwrap().to_owned()
}

/// A host of the Dragonboat example without a registry.
struct Host {
    name: String,
    origin: String,
    arguments: Vec<String>,
    process: Process,
}

fn start_hosts(dir: &Path, groups: u32) -> Vec<Host> {
    let addresses = [1, 2, 3].map(|number| (format!("host-{number}"), free_host()));
    let mut known = Vec::new();
    let mut initial = Vec::new();
    for (name, address) in &addresses {
        known.push(format!("{name}={address}:2380@http://{address}:2379"));
        initial.push(format!("{address}:2380"));
    }
    let mut hosts = Vec::new();
    for (name, address) in addresses {
        let arguments = vec![
            "host".to_owned(),
            "--switches".to_owned(),
            "--rtt=100".to_owned(),
            format!("--groups={groups}"),
            format!("--name={name}"),
            format!("--dir={}", dir.join(&name).display()),
            format!("--raft={address}:2380"),
            format!("--listen={address}:2379"),
            format!("--hosts={}", known.join(",")),
            format!("--initial={}", initial.join(",")),
        ];
        let log = dir.join(format!("{name}.log"));
        let mut process = Process::new(&tools::path("dragonboat-node"), log);
        process.start(&arguments);
        hosts.push(Host {
            name,
            origin: format!("http://{address}:2379"),
            arguments,
            process,
        });
    }
    hosts
}

impl Host {
    async fn get(&self, path: &str) -> Option<Value> {
        let request = console::client().get(format!("{}/{path}", self.origin));
        let response = request.bearer_auth(dragonboat::TOKEN).send().await.ok()?;
        response.json().await.ok()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn wiped_dragonboat_host_is_removed_and_added_again() {
    let dir = tempfile::tempdir().unwrap();
    let mut hosts = start_hosts(dir.path(), 1);
    let seeds = hosts.iter().map(|host| host.origin.clone()).collect();
    let console = Console::start(Kind::Agent, driver(Kind::Agent, seeds, dragonboat::TOKEN)).await;
    // First its whole disk, then only Dragonboat's folder of the replica that was added again.
    for (folder, replicas) in [("host-3", 3), ("host-3/data", 4)] {
        wait_until_healthy(&console).await;
        wait::for_some("host-1 knows that all replicas have run", 30, async || {
            let path = "quorate/agent/v1/dragonboat/reports?cluster=c1";
            let reported = hosts[0].get(path).await?;
            (reported["reports"][0]["started"].as_array()?.len() == replicas).then_some(())
        })
        .await;
        let wiped = &mut hosts[2];
        wiped.process.kill();
        fs::remove_dir_all(dir.path().join(folder)).unwrap();
        wiped.process.start(&wiped.arguments);
        let wiped = &hosts[2];
        let state = wait::for_some("the host responds", 30, async || {
            wiped.get("switches/truth?shard=1").await
        })
        .await;
        assert!(state["Info"].is_null(), "the replica runs: {state}");

        let next = remove_as_advised(&console, &wiped.name).await;
        assert!(next.contains("add it again as a learner"), "{next}");
        add_and_promote(&console, &wiped.name, &wiped.origin).await;
    }
    wait_until_healthy(&console).await;
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn restart_notices_rebuilt_program_with_many_groups() {
    let dir = tempfile::tempdir().unwrap();
    let mut hosts = start_hosts(dir.path(), 3);
    let configuration = format!(
        "[[clusters]]\nname = \"many\"\nkind = \"agent\"\nseeds = [\"{}\"]\n\
         token_file = \"DIR/token\"\n",
        hosts[0].origin
    );
    let mut program = Program::start(&configuration, &[("token", dragonboat::TOKEN)]).await;
    let has_groups = |view: &Value| is_ok(view) && view["groups"] == 3;
    program.wait_for_view("many", "ok", has_groups).await;
    program.stop().await;
    for host in &mut hosts {
        host.process.kill();
    }
    for host in &mut hosts {
        fs::remove_dir_all(dir.path().join(&host.name)).unwrap();
        host.arguments.push("--cluster=c2".to_owned());
        host.process.start(&host.arguments);
    }

    program.configure(&configuration).await;
    let view = program
        .wait_for_view("many", "replaced", first_is("cluster-replaced"))
        .await;
    assert_eq!(view["verdict"], "unknown");
    // The other cluster gets no token, so it does not even show that it has groups.
    assert_eq!(view["groups"], Value::Null);
    let offered = &view["issues"][0]["next_steps"][0]["action"];
    assert_eq!(offered["action"], "accept_cluster", "{view:#}");

    let accept = [
        "accept-cluster",
        "many",
        "--reason",
        "rebuilt",
        "--yes",
        "--wait",
    ];
    let (code, output) = program.ctl(&accept).await;
    assert_eq!(code, 0, "{output}");
    let view = program.wait_for_view("many", "ok again", has_groups).await;
    assert!(!codes(&view).contains(&"two-clusters"), "{view:#}");
}

/// The voters a, b and c of the hashicorp/raft example, and one of them that does not lead.
async fn start_three_voters() -> (Nodes, Console, &'static str) {
    let mut nodes = Nodes::with_timeout("1s");
    let driver = driver(Kind::Agent, nodes.origins(), hashicorp_raft::TOKEN);
    let console = Console::start(Kind::Agent, driver).await;
    for id in ["b", "c"] {
        add_and_promote(&console, id, &nodes.new_member(id)).await;
    }
    wait_until_healthy(&console).await;
    let view = console.view().await;
    let follower = if view["leader"]["member"] == "c" {
        "b"
    } else {
        "c"
    };
    (nodes, console, follower)
}

fn restart_without_data(nodes: &mut Nodes, id: &str) {
    let port = nodes.kill(id);
    fs::remove_dir_all(nodes.data(id)).unwrap();
    nodes.restart(id, port);
}

#[tokio::test(flavor = "multi_thread")]
async fn wiped_hashicorp_raft_voter_gets_log_again() {
    let (mut nodes, console, wiped) = start_three_voters().await;
    restart_without_data(&mut nodes, wiped);
    let url = format!(
        "{}/quorate/agent/v1/groups/default",
        nodes.running[wiped].origin()
    );
    wait::for_some("it is a voter in its own log again", 60, async || {
        let request = nodes.http.get(&url).bearer_auth(hashicorp_raft::TOKEN);
        let view: Value = request.send().await.ok()?.json().await.ok()?;
        (view["voter"] == true).then_some(())
    })
    .await;
    wait_until_healthy(&console).await;
    console.running.stop().await;
}

/// It stays empty only while the leader does not reach it.
#[tokio::test(flavor = "multi_thread")]
async fn wiped_hashicorp_raft_voter_returns_with_new_id() {
    let (mut nodes, console, wiped) = start_three_voters().await;
    for id in ["a", "b", "c"].into_iter().filter(|id| *id != wiped) {
        nodes.fault(id, json!({ "cut": [wiped] })).await;
    }
    restart_without_data(&mut nodes, wiped);

    let next = remove_as_advised(&console, wiped).await;
    assert!(next.contains("start it with a new ID"), "{next}");
    nodes.kill(wiped);
    add_and_promote(&console, "d", &nodes.new_member("d")).await;
    wait_until_healthy(&console).await;
    console.running.stop().await;
}
