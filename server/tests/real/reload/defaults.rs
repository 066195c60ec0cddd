use std::fs;

use quorate_test_base::wait;
use quorate_test_console::program::Program;
use quorate_test_support::hashicorp_raft::{Nodes, TOKEN};
use serde_json::Value;

const KEPT: &str = "the previous configuration stays in use";

fn simulated(name: &str) -> String {
    format!("[[clusters]]\nname = \"{name}\"\nkind = \"simulated\"\n")
}

fn is_led(view: &Value) -> bool {
    view["leader"]["status"] == "agreed"
}

/// The next step of the issue with this code, if it exists.
async fn advice(program: &Program, code: &str) -> Option<String> {
    let issues: Value = serde_json::from_str(&program.get("/api/v1/issues").await).unwrap();
    let found = issues["items"]
        .as_array()
        .unwrap()
        .iter()
        .find(|issue| issue["code"] == code)?;
    Some(found["hint"].as_str().unwrap().to_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn added_file_applies_on_sighup_and_removal_ends_metrics() {
    let program = Program::start(&simulated("blue"), &[]).await;
    fs::create_dir(program.path("quorate.d")).unwrap();
    let file = program.path("quorate.d/green.toml");
    fs::write(&file, simulated("green")).unwrap();
    fs::write(program.path("quorate.d/green.toml~"), "no TOML").unwrap();
    program.hang_up();
    program.wait_for_view("green", "a leader", is_led).await;
    assert!(program.get("/metrics").await.contains("cluster=\"green\""));

    fs::remove_file(file).unwrap();
    let removed = "Reloaded the configuration. Removed cluster green.\n";
    assert_eq!(program.reload().await, (0, removed.to_owned()));
    let metrics = program.get("/metrics").await;
    assert!(metrics.contains("cluster=\"blue\"") && !metrics.contains("green"));
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_file_is_an_issue_until_corrected() {
    let program = Program::start(&simulated("blue"), &[]).await;
    fs::create_dir(program.path("quorate.d")).unwrap();
    let file = program.path("quorate.d/green.toml");
    for (text, problem) in [
        (
            simulated("green") + "tag = []",
            "clusters[0].tag: unknown key",
        ),
        (
            simulated("blue"),
            "clusters[0].name: \"blue\" is listed twice, also in clusters[0] of the main file",
        ),
        (simulated("green") + "tags = [", "line 4: not valid TOML"),
        (
            "server.listen = \"[::1]:1\"".to_owned(),
            "server.listen: is also set",
        ),
    ] {
        fs::write(&file, text).unwrap();
        let (code, output) = program.reload().await;
        let expected = format!("{file}: {problem}");
        assert!(code == 2 && output.contains(&expected), "{output}");
        assert!(output.contains(KEPT), "{output}");
        let advice = advice(&program, "configuration-rejected").await.unwrap();
        assert!(advice.contains("`sudo quorate reload`") && advice.contains(&expected));
        program.wait_for_view("blue", "a leader", is_led).await;
    }
    fs::write(&file, simulated("green")).unwrap();
    let second = program.path("quorate.d/second.toml");
    fs::write(&second, simulated("green")).unwrap();
    let both = format!(
        "{second}: clusters[0].name: \"green\" is listed twice, also in {file}: clusters[0]"
    );
    let (_, output) = program.reload().await;
    assert!(output.contains(&both), "{output}");
    fs::remove_file(second).unwrap();

    program.write(&(simulated("blue") + "tags = ["));
    assert_eq!(program.reload().await.0, 2);
    let found = advice(&program, "configuration-rejected").await.unwrap();
    assert!(found.contains("line 7: not valid TOML"), "{found}");

    program.write(&simulated("blue"));
    assert_eq!(program.reload().await.0, 0);
    assert_eq!(advice(&program, "configuration-rejected").await, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn keys_that_need_a_restart_are_named_until_then() {
    let mut program = Program::start(&simulated("blue"), &[]).await;
    program.write(&(simulated("blue") + "tags = [\"a\"]\n[identity]\nsession_idle = \"1h\"\n"));
    let restart = "Restart Quorate to apply identity.session_idle.";
    for changed in [" Changed cluster blue.", ""] {
        let expected = format!("Reloaded the configuration.{changed} {restart}\n");
        assert_eq!(program.reload().await, (0, expected));
    }
    assert_eq!(advice(&program, "restart-needed").await.unwrap(), restart);
    program.restart().await;
    assert_eq!(advice(&program, "restart-needed").await, None);

    program.stop().await;
    let (code, output) = program.reload().await;
    assert!(code == 1 && output.contains("no server runs"), "{output}");
    program.write(&(simulated("blue") + "tags = ["));
    let (code, output) = program.reload().await;
    assert!(code == 2 && !output.contains(KEPT), "{output}");
}

#[tokio::test(flavor = "multi_thread")]
async fn missing_credential_is_the_issue_of_its_cluster() {
    let nodes = Nodes::start();
    let agents = |file: &str| {
        let seeds = nodes.origins();
        let cluster = format!("name = \"a\"\nkind = \"agent\"\nseeds = {seeds:?}");
        format!(
            "{}[[clusters]]\n{cluster}\ntoken_file = \"DIR/{file}\"\n",
            simulated("blue")
        )
    };
    let mut program = Program::start(&agents("token"), &[]).await;
    // The second start knows the members, and must not blame them.
    for _ in 0..2 {
        program.wait_for_view("blue", "a leader", is_led).await;
        let has_issue = |view: &Value| view["issues"][0]["code"] == "credential-unreadable";
        let view = program.wait_for_view("a", "the issue", has_issue).await;
        let issues = view["issues"].as_array().unwrap();
        assert_eq!(
            (issues.len(), &view["verdict"]),
            (1, &"unknown".into()),
            "{view:#}"
        );
        assert!(issues[0]["text"].to_string().contains("token_file"));

        fs::write(program.path("token"), TOKEN).unwrap();
        let is_fine = |view: &Value| is_led(view) && !has_issue(view);
        program.wait_for_view("a", "a leader", is_fine).await;
        program.stop().await;
        fs::remove_file(program.path("token")).unwrap();
        program.restart().await;
    }

    fs::write(program.path("other"), TOKEN).unwrap();
    program.write(&agents("other"));
    assert_eq!(program.reload().await.0, 0);
    program.wait_for_view("a", "a leader", is_led).await;
    // The credential in use stays.
    program.write(&agents("gone"));
    assert_eq!(program.reload().await.0, 0);
    let issue = async || advice(&program, "credential-unreadable").await;
    wait::for_some("the missing file is an issue", 30, issue).await;
    program.wait_for_view("a", "a leader", is_led).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn server_with_earlier_data_dir_gets_sighup() {
    let program = Program::start(&simulated("blue"), &[]).await;
    let file = program.path("quorate.toml");
    let data = program.path("data");
    let text = fs::read_to_string(&file).unwrap();
    fs::write(&file, text.replace(&data, &program.path("moved"))).unwrap();
    let (code, output) = program.reload().await;
    assert!(code == 1 && output.contains("SIGHUP"), "{output}");

    let pid = program.pid().to_string();
    let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_quorate"));
    let output = command
        .args(["reload", "--config", &file, "--pid", &pid])
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    let issue = async || advice(&program, "restart-needed").await;
    let found = wait::for_some("the server has reloaded", 30, issue).await;
    assert!(found.contains("server.data_dir"), "{found}");
}
