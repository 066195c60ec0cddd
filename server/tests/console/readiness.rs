//! From a bare configuration to a cluster that is ready, by the steps as they are printed.

use std::{fs, path::Path};

use quorate_test_base::{postgres::PostgresServer, wait};
use quorate_test_console::{object_storage::new_identity, program::Program};
use serde_json::Value;
use tokio::process::Command;

use crate::notifications::{Received, receiver};

const CLUSTER: &str = "[[clusters]]\nname = \"sim.eu\"\nkind = \"simulated\"\n";

async fn await_line(server: &Program, code: &str, state: &str) -> Value {
    let read = async || {
        let all: Value = server
            .get("/api/v1/clusters/sim.eu/readiness")
            .await
            .parse()
            .unwrap();
        let items = all["items"].as_array().unwrap();
        items
            .iter()
            .find(|item| item["code"] == code)
            .unwrap()
            .clone()
    };
    wait::for_value(state, 30, read, |line: &Value| line["state"] == state).await
}

async fn shell(server: &Program, script: &str, webhook: &str) -> bool {
    let folder = Path::new(env!("CARGO_BIN_EXE_quorate")).parent().unwrap();
    let mut shell = Command::new("/bin/sh");
    shell
        .args(["-c", script])
        .env("PATH", format!("{}:/usr/bin:/bin", folder.display()))
        .env("QUORATE_URL", &server.address)
        .env("QUORATE_TOKEN", &server.token)
        .env("WEBHOOK_URL", webhook);
    shell.status().await.unwrap().success()
}

fn command(line: &Value) -> &str {
    line["next_steps"][0]["command"].as_str().unwrap()
}

/// Adds `key` where the step says, and runs the command at the end of its text.
async fn edit(server: &Program, line: &Value, key: &str) {
    let parts: Vec<&str> = line["next_steps"][0]["text"]
        .as_str()
        .unwrap()
        .split('`')
        .collect();
    let [_, above, place, reload, _] = parts[..] else {
        panic!("{line}")
    };
    let file = place.trim_start_matches(" in ").split(',').next().unwrap();
    let text = fs::read_to_string(file).unwrap();
    fs::write(file, text.replace(above, &format!("{above}\n{key}"))).unwrap();
    assert!(shell(server, reload, "").await);
}

#[tokio::test(flavor = "multi_thread")]
async fn each_step_completes_its_line() {
    let received = Received::default();
    let webhook = receiver(&received).await;
    let server = Program::start("", &[]).await;
    fs::create_dir(server.path("quorate.d")).unwrap();
    fs::write(server.path("quorate.d/own.toml"), CLUSTER).unwrap();
    assert_eq!(server.reload().await.0, 0);

    let (code, printed) = server.check().await;
    assert!(
        code == 0 && printed.contains("readiness: No new address"),
        "{printed}"
    );

    // The metric needs no reader of the lines.
    let await_metric = async |value: u8| {
        let sample =
            format!("quorate_cluster_readiness{{cluster=\"sim.eu\",code=\"notify\"}} {value}\n");
        wait::until(&sample, wait::DEFAULT, async || {
            server.get("/metrics").await.contains(&sample)
        })
        .await;
    };
    await_metric(0).await;
    let line = await_line(&server, "notify", "missing").await;
    assert!(!shell(&server, command(&line), "").await);
    assert!(shell(&server, command(&line), &webhook).await);
    await_metric(1).await;

    let line = await_line(&server, "replace", "missing").await;
    let (code, printed) = server.ctl(&["readiness"]).await;
    assert!(code == 1 && printed.contains(command(&line)), "{printed}");
    edit(&server, &line, command(&line)).await;
    await_line(&server, "replace", "ready").await;

    let line = await_line(&server, "zone-loss", "unknown").await;
    let zones = (1..9).fold(command(&line).to_owned(), |zones, number| {
        zones.replacen("REPLACE_WITH_ZONE", &format!("rack-{number}"), 1)
    });
    edit(&server, &line, &zones).await;
    await_line(&server, "zone-loss", "ready").await;

    let line = await_line(&server, "snapshot", "missing").await;
    assert!(shell(&server, command(&line), "").await);
    await_line(&server, "snapshot", "ready").await;
    for file in fs::read_dir(server.path("data/snapshots")).unwrap() {
        fs::write(file.unwrap().path(), "").unwrap();
    }
    let line = await_line(&server, "snapshot", "missing").await;
    assert!(shell(&server, command(&line), "").await);
    await_line(&server, "snapshot", "ready").await;

    let (code, printed) = server.ctl(&["readiness", "sim.eu"]).await;
    assert!(code == 0 && printed.contains("6 of 6 ready"), "{printed}");
    let all: Value = server
        .ctl(&["readiness", "--json"])
        .await
        .1
        .parse()
        .unwrap();
    assert_eq!(all["items"][0]["cluster"], "sim.eu");
    assert_eq!(all["items"][0]["items"][5]["state"], "not_applicable");
    let mut messages = received.lock().unwrap().clone();
    // The emptied file is an issue.
    messages.retain(|(_, message)| !message.to_string().contains("missing or damaged"));
    assert_eq!(messages.len(), 1, "only the test: {messages:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn accepted_message_proves_only_its_own_address() {
    let webhook = receiver(&Received::default()).await;
    let configuration = |path: &str| {
        format!("{CLUSTER}[[notify]]\nname = 'hook'\nto = 'webhook'\nurl = '{webhook}/{path}'\n")
    };
    let mut server = Program::start(&configuration("accepts"), &[]).await;
    let line = await_line(&server, "notify", "unknown").await;
    assert!(shell(&server, command(&line), "").await);
    server.restart().await;
    await_line(&server, "notify", "ready").await;

    server.reconfigure(&configuration("refuses")).await;
    let line = await_line(&server, "notify", "unknown").await;
    assert!(!shell(&server, command(&line), "").await);
    await_line(&server, "notify", "missing").await;

    // Its receiver is now for another cluster.
    let other = CLUSTER.replace("sim.eu", "other");
    server
        .reconfigure(&format!(
            "{}clusters = ['other']\n{other}",
            configuration("accepts")
        ))
        .await;
    let line = await_line(&server, "notify", "missing").await;
    assert!(shell(&server, command(&line), &webhook).await);
    await_line(&server, "notify", "ready").await;
}

/// n4 is a learner.
const CROWDED: &str = "zones = { n1 = 'a', n2 = 'a', n3 = 'b', n4 = 'c' }\n";

#[tokio::test(flavor = "multi_thread")]
async fn printed_resize_restores_the_tolerance() {
    let server = Program::start(CLUSTER, &[]).await;
    await_line(&server, "restart", "ready").await;
    let remove = "quorate ctl remove sim.eu n2 --reason test --yes --wait";
    assert!(shell(&server, remove, "").await);
    let line = await_line(&server, "member-loss", "missing").await;
    assert!(shell(&server, &format!("{} --yes", command(&line)), "").await);
    await_line(&server, "member-loss", "ready").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn printed_replacement_spreads_the_voters() {
    let server = Program::start(&format!("{CLUSTER}{CROWDED}"), &[]).await;
    await_line(&server, "restart", "ready").await;
    let line = await_line(&server, "zone-loss", "missing").await;
    // At its end, the plan waits for a person who stops the old member.
    assert!(shell(&server, &command(&line).replace("--wait", "--yes"), "").await);
    await_line(&server, "zone-loss", "ready").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn read_only_server_names_its_file_and_a_restart() {
    let mut server = Program::start(
        &format!("{CLUSTER}join_allowed = ['10.0.0.0/24:7000']\n"),
        &[],
    )
    .await;
    let file = server.path("quorate.toml");
    let writable = fs::read_to_string(&file).unwrap();
    fs::write(&file, format!("read_only = true\n{writable}")).unwrap();
    server.restart().await;
    let line = await_line(&server, "replace", "missing").await;
    let step = format!("remove `read_only = true` from the top of {file}. Restart");
    assert!(line.to_string().contains(&step), "{line}");
    let (code, printed) = server.check().await;
    assert_eq!(code, 0, "{printed}");
    assert_eq!(printed.matches("grants no stops").count(), 1, "{printed}");
    fs::write(&file, writable).unwrap();
    server.restart().await;
    await_line(&server, "replace", "ready").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn with_postgresql_a_storage_comes_before_the_schedule() {
    let postgres = PostgresServer::shared();
    let database = postgres.create_database();
    let configuration = format!("[database]\nurl_file = {:?}\n{CLUSTER}", database.url_file);
    let server = Program::start(&configuration, &[]).await;
    await_line(&server, "restart", "ready").await;
    let line = await_line(&server, "snapshot", "missing").await;
    let bucket = server.path("bucket");
    fs::create_dir_all(format!("{bucket}/quorate")).unwrap();
    let storage = command(&line).replace("s3://REPLACE_WITH_BUCKET", &format!("file://{bucket}"));
    server
        .reconfigure(&format!("{configuration}{storage}\n"))
        .await;
    let line = await_line(&server, "snapshot", "missing").await;
    assert!(!shell(&server, command(&line), "").await);
    let key = new_identity(Path::new(&server.path("snapshots.key")));
    let script = format!("AGE_PUBLIC_KEY={key}\n{}", command(&line));
    assert!(shell(&server, &script, "").await);
    let line = await_line(&server, "snapshot", "ready").await;
    assert!(line.to_string().contains("in snapshots"), "{line}");
}

#[tokio::test(flavor = "multi_thread")]
async fn check_names_a_step_up_that_holds_back_the_stop_of_the_leader() {
    let server = Program::start(CLUSTER, &[]).await;
    for (action, is_warned) in [("remove", false), ("transfer", true)] {
        server.write(&format!(
            "{CLUSTER}[identity.step_up]\nactions = ['{action}']\n"
        ));
        let (code, printed) = server.check().await;
        assert_eq!(code, 0, "{printed}");
        let has_warning = printed.contains("warn  sim.eu  step-up: ");
        assert_eq!(has_warning, is_warned, "{printed}");
    }
}
