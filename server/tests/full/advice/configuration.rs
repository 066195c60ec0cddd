//! Follows advice about Quorate's own configuration: writes it and reloads it.

use std::{net::TcpListener, path::PathBuf, time::Duration};

use quorate_demo::supervisor::{Demo, Options};
use quorate_test_console::program::Program;
use quorate_test_support::{
    hashicorp_raft::{Nodes, TOKEN},
    openziti::{ADMINISTRATOR, Shape, StandIn, UserPassword},
    raftadmin,
};
use serde_json::Value;
use tempfile::TempDir;

use super::issue;

fn agents(name: &str, seeds: &[String], more: &str) -> String {
    format!(
        "[[clusters]]\nname = \"{name}\"\nkind = \"agent\"\nseeds = {seeds:?}\n\
         token_file = \"DIR/token\"\n{more}\n"
    )
}

fn is_led(view: &Value) -> bool {
    view["leader"]["status"] == "agreed"
}

/// The part of `text` between the two markers.
fn between<'a>(text: &'a str, begins: &str, ends: &str) -> &'a str {
    let (_, rest) = text.split_once(begins).expect(text);
    rest.split_once(ends).expect(text).0
}

#[tokio::test(flavor = "multi_thread")]
async fn c5_join_allowed_advice_lets_member_join() {
    let mut nodes = Nodes::start();
    let seeds = nodes.origins();
    let rule = |rule: &str| agents("a", &seeds, &format!("join_allowed = [\"{rule}\"]"));
    let without_port = rule("http://127.0.0.0/8");
    let program = Program::start(&without_port, &[("token", TOKEN)]).await;
    program.wait_for_view("a", "a leader", is_led).await;
    let (code, lines) = program.check().await;
    assert_eq!(code, 1, "{lines}");
    let unusual = "http://127.0.0.0/8 allows only port 80, which no member uses";
    assert!(lines.contains(unusual), "{lines}");

    let address = nodes.new_member("b");
    let add = async |program: &Program, address: &str| {
        let line = [
            "add-learner",
            "a",
            address,
            "--reason",
            "x",
            "--yes",
            "--wait",
        ];
        program.ctl(&line).await
    };
    // The address lacks its scheme, the rule its port.
    let (code, output) = add(&program, address.trim_start_matches("http://")).await;
    assert_eq!(code, 3, "{output}");
    assert_eq!(between(&output, "Add the scheme: ", ". "), address);
    let corrected = between(&output, "allows only port 80. Change it to ", ". ").to_owned();
    program.reconfigure(&rule(&corrected)).await;
    program.wait_for_view("a", "a leader", is_led).await;
    let (code, output) = add(&program, &address).await;
    assert_eq!(code, 0, "{output}");
}

/// An openraft cluster of one voter that accepts [`TOKEN`].
async fn single() -> (Demo, TempDir) {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("token"), TOKEN).unwrap();
    let options = Options {
        data: dir.path().to_owned(),
        voters: 1,
        learners: 0,
        spares: 0,
        restart_after: Duration::ZERO,
        node_program: PathBuf::from(env!("CARGO_BIN_EXE_quorate")),
    };
    (Demo::start(options).await.unwrap(), dir)
}

#[tokio::test(flavor = "multi_thread")]
async fn seeds_of_two_clusters_are_registered_separately() {
    let one = single().await;
    let other = single().await;
    let both = [one.0.seeds(), other.0.seeds()].concat();
    let program = Program::start(&agents("a", &both, ""), &[("token", TOKEN)]).await;
    program
        .wait_for_view("a", "two clusters", |view| {
            let found = issue(view, "two-clusters", None);
            found.is_some_and(|issue| issue["hint"].to_string().contains("one [[clusters]] entry"))
        })
        .await;
    let entries = [("a", &one), ("b", &other)];
    let entries = entries.map(|(name, cluster)| agents(name, &cluster.0.seeds(), ""));
    program.reconfigure(&entries.concat()).await;
    for name in ["a", "b"] {
        program
            .wait_for_view(name, "one cluster", |view| {
                is_led(view) && issue(view, "two-clusters", None).is_none()
            })
            .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn corrected_api_address_pattern_reaches_every_member() {
    let mut nodes = raftadmin::Nodes::with_stable_leader();
    let address = nodes.new_member("b");
    let cluster = |pattern: &str| {
        let seed = &nodes.seeds()[0];
        format!(
            "[[clusters]]\nname = \"q\"\nkind = \"raftadmin\"\nseeds = [\"{seed}\"]\n\
             join_allowed = [\"{address}\"]\napi_address_pattern = \"{pattern}\"\n"
        )
    };
    let unused = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = unused.local_addr().unwrap().port();
    let program = Program::start(&cluster("http://{host}:{port}"), &[]).await;
    program.wait_for_view("q", "a leader", is_led).await;
    let line = [
        "add-learner",
        "q",
        &address,
        "--id",
        "b",
        "--reason",
        "x",
        "--yes",
        "--wait",
    ];
    let (code, output) = program.ctl(&line).await;
    assert_eq!(code, 0, "{output}");

    // Both members get the same address.
    program
        .reconfigure(&cluster(&format!("http://{{host}}:{port}")))
        .await;
    program
        .wait_for_view("q", "the response of b is invalid", |view| {
            let found = issue(view, "member-misread", Some("b"));
            found.is_some_and(|issue| issue["text"].to_string().contains("api_address_pattern"))
        })
        .await;
    program.reconfigure(&cluster("http://{host}:{port}")).await;
    program
        .wait_for_view("q", "b answers", |view| {
            is_led(view) && issue(view, "member-misread", None).is_none()
        })
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn api_address_pattern_reaches_unannounced_controller() {
    let shape = Shape {
        voters: 1,
        spares: 0,
        ..Shape::of_2_1()
    };
    let stand_in = StandIn::start(shape).await;
    stand_in.simulation.state().node_mut("n2").has_api_addresses = false;
    // Otherwise its leader forwards requests.
    stand_in.cut_off(&["n2"]);
    let UserPassword { username, password } = ADMINISTRATOR;
    let cluster = |pattern: &str| {
        let seed = stand_in.url("n1");
        format!(
            "[[clusters]]\nname = \"z\"\nkind = \"openziti\"\nseeds = [\"{seed}\"]\n\
             username = \"{username}\"\npassword_file = \"DIR/password\"\n\
             ca_file = \"DIR/ca.pem\"\n{pattern}"
        )
    };
    let authority = stand_in.authority.pem();
    let files = [("password", password), ("ca.pem", &authority)];
    let program = Program::start(&cluster(""), &files).await;
    program
        .wait_for_view("z", "n2 is unconfirmed", |view| {
            let found = issue(view, "member-unconfirmed", Some("n2"));
            found.is_some_and(|issue| {
                issue["hint"]
                    .to_string()
                    .contains("Set api_address_pattern")
            })
        })
        .await;
    let port = stand_in.url("n2").rsplit(':').next().unwrap().to_owned();
    let pattern = format!("api_address_pattern = \"https://{{host}}:{port}\"\n");
    program.reconfigure(&cluster(&pattern)).await;
    program
        .wait_for_view("z", "n2 is polled", |view| {
            is_led(view) && issue(view, "member-unconfirmed", None).is_none()
        })
        .await;
}
