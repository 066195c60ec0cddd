//! Policies through the command line, on a simulated cluster with the voters n1 to n3 and the learner n4.

use quorate::console::ConsoleSettings;
use quorate_domain::approval::Rule;
use quorate_model::{AccessRole, ClusterSelector, Policy, PolicyMode, Verb};
use quorate_test_base::wait;
use quorate_test_console::console::Running;
use serde_json::Value;
use tokio::process::Command;

use crate::{
    ctl::{Ctl, printed_command},
    notifications::{Received, configured, receiver},
    plans::{newest, until_state, with_admin},
    program::Site,
};

/// Gives the cluster a policy that replaces a failed voter after one second.
pub fn with_policy(mode: PolicyMode) -> impl Fn(&mut ConsoleSettings) {
    move |settings| {
        settings.clusters[0].registration.policy = Some(Policy {
            replace_after_ms: 1_000,
            ..Policy::new(mode)
        });
    }
}

/// Polls as often as for a cluster that is open on a screen.
fn with_fast_policy(mode: PolicyMode) -> impl Fn(&mut ConsoleSettings) {
    move |settings| {
        with_policy(mode)(settings);
        let polling = &mut settings.clusters[0].polling;
        polling.idle = polling.active;
    }
}

async fn start(mode: PolicyMode) -> (Running, Ctl) {
    with_admin(Running::with(with_fast_policy(mode)).await).await
}

fn voters(console: &Running) -> Vec<String> {
    let members = console.cluster.members().into_iter();
    members
        .filter(|member| member.1)
        .map(|member| member.0)
        .collect()
}

async fn until_policy(ctl: &Ctl, state: &str) {
    let has_state = async || ctl.json("policy show sim").await["state"] == state;
    wait::until(state, wait::DEFAULT, has_state).await;
}

/// The command that begins with these words, once `policy-waits` advises it.
async fn advised(ctl: &Ctl, words: &str) -> String {
    let mut found = None;
    wait::until(words, wait::DEFAULT, async || {
        let issue = ctl.issue("policy-waits").await.unwrap_or_default();
        let steps = issue["next_steps"].as_array().into_iter().flatten();
        let mut commands = steps.filter_map(|step| step["command"].as_str());
        found = commands
            .find(|command| command.contains(words))
            .map(str::to_owned);
        found.is_some()
    })
    .await;
    found.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn policy_commands_need_a_policy_and_one_target() {
    let (console, ctl) = with_admin(Running::start().await).await;
    let viewer = Ctl::new(&console, AccessRole::Viewer).await;
    assert_eq!(ctl.json("show sim").await["policy"], Value::Null);
    viewer.expect(7, "policy pause --all").await;
    for (code, line) in [
        (0, "policy show --all"),
        (1, "policy show sim"),
        (1, "policy pause sim"),
        (2, "policy pause"),
        (2, "policy pause sim --all"),
    ] {
        ctl.expect(code, line).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn printed_command_resumes_paused_policy() {
    let (_console, ctl) = start(PolicyMode::Propose).await;
    until_policy(&ctl, "satisfied").await;
    let shown = ctl.expect(0, "policy pause sim --dry-run").await;
    assert!(shown.contains("replace_after = \"1s\""), "{shown}");
    let policy = ctl.json("policy show sim").await;
    assert_eq!(policy["state"], "satisfied");
    let shown = ctl.expect(0, "show sim").await;
    let sentence = policy["sentence"].as_str().unwrap();
    assert!(shown.contains(sentence), "{shown}");

    let pause = "policy pause sim --reason x --yes --wait";
    let printed = ctl.expect(0, pause).await;
    until_policy(&ctl, "paused").await;
    ctl.expect(0, printed_command(&printed, "policy resume"))
        .await;
    until_policy(&ctl, "satisfied").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn printed_command_starts_proposed_plan() {
    let (console, ctl) = start(PolicyMode::Propose).await;
    console.cluster.kill("n3");
    let id = until_state(&ctl, "proposed").await;
    let confirm = advised(&ctl, "plan confirm").await;
    for (code, option) in [(0, ""), (8, "--wait")] {
        let shown = ctl.expect(code, &format!("plan show {id} {option}")).await;
        assert!(shown.contains(&confirm), "{shown}");
    }
    // There is no terminal for the question.
    ctl.expect(2, &confirm).await;
    assert!(console.cluster.sent().is_empty());

    ctl.expect(0, &format!("{confirm} --yes --wait")).await;
    let plan = ctl.json(&format!("plan show {id}")).await;
    assert_eq!(plan["state"], "succeeded");
    assert_eq!(plan["goal"], "reshape");
    assert_eq!(voters(&console), ["n1", "n2", "n4"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn printed_command_resumes_policy_after_cancelled_plan() {
    let (console, ctl) = start(PolicyMode::Propose).await;
    console.cluster.kill("n3");
    let id = until_state(&ctl, "proposed").await;
    ctl.expect(0, &format!("plan cancel {id}")).await;
    let resume = advised(&ctl, "policy resume").await;
    assert_eq!(newest(&ctl).await["state"], "cancelled");
    ctl.expect(0, &resume).await;
    assert_ne!(until_state(&ctl, "proposed").await, id);
}

#[tokio::test(flavor = "multi_thread")]
async fn started_proposal_waits_for_approval() {
    let console = Running::with(|settings| {
        with_fast_policy(PolicyMode::Propose)(settings);
        settings.approvals.rules = vec![Rule {
            selector: ClusterSelector::all(),
            actions: vec![Verb::Promote],
            approvals: 1,
            expires_after_ms: 3_600_000,
            execute_within_ms: 3_600_000,
        }];
    });
    let (console, ctl) = with_admin(console.await).await;
    let approver = Ctl::new(&console, AccessRole::Approver).await;
    console.cluster.kill("n3");
    let id = until_state(&ctl, "proposed").await;
    ctl.expect(8, &format!("plan confirm {id} --yes")).await;
    assert!(console.cluster.sent().is_empty());
    let approve = format!("plan approve {id} --wait");
    approver.expect(0, &approve).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn automatic_repair_is_notified_and_audited() {
    let received = Received::default();
    let url = receiver(&received).await;
    let hook = configured(&format!("name = \"hook\"\nto = \"webhook\"\nurl = {url:?}"));
    let console = Running::with(|settings| {
        with_fast_policy(PolicyMode::Automatic)(settings);
        settings.notify = vec![hook];
    });
    let (console, ctl) = with_admin(console.await).await;
    console.cluster.kill("n3");
    until_state(&ctl, "succeeded").await;
    assert_eq!(voters(&console), ["n1", "n2", "n4"]);

    let log = ctl.json("audit --cluster sim").await;
    let entries = log["items"].as_array().unwrap();
    for action in ["plan_requested", "promote", "demote"] {
        let first = entries.iter().find(|entry| entry["action"] == action);
        assert_eq!(first.unwrap()["actor"]["means"], "policy", "{action}");
    }
    wait::until("the receiver is notified", wait::DEFAULT, async || {
        let received = received.lock().unwrap();
        let mut issues = received
            .iter()
            .flat_map(|(_, body)| body["issues"].as_array().unwrap());
        issues.any(|issue| issue["code"] == "policy-acts")
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn switch_blocks_repairs_across_a_restart() {
    let (console, ctl) = start(PolicyMode::Automatic).await;
    ctl.expect(0, "policy pause --all --reason x").await;
    let automatic = with_fast_policy(PolicyMode::Automatic);
    let console = Running::on(console.stopped().await, automatic).await;
    // Another role, because the name of a token is unique.
    let ctl = Ctl::new(&console, AccessRole::Operator).await;
    console.cluster.kill("n3");
    wait::until("the leader has lost n3", wait::DEFAULT, async || {
        let view = ctl.json("show sim").await;
        view["members"]
            .as_array()
            .unwrap()
            .iter()
            .any(|member| member["is_lost"] == true)
    })
    .await;
    let polls = console.cluster.poll_count();
    wait::until("a repair is overdue", wait::DEFAULT, async || {
        console.cluster.poll_count() > polls + 4
    })
    .await;
    ctl.expect(1, "policy resume sim").await;
    assert_eq!(ctl.json("policy show sim").await["state"], "paused");
    assert_eq!(newest(&ctl).await, Value::Null);

    ctl.expect(0, "policy resume --all").await;
    until_state(&ctl, "succeeded").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn check_names_conflict_until_it_is_fixed() {
    let check = async |zones: &str| {
        let policy = "policy.mode = \"propose\"\npolicy.spread = true\n";
        let site = Site::new(&format!("zones = {zones}\n{policy}"));
        let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
        command.args(["check", "--config"]);
        let output = command.arg(site.configuration()).output().await.unwrap();
        String::from_utf8(output.stdout).unwrap()
    };
    let zones = r#"{ n1 = "a", n2 = "b", "n*" = "c" }"#;
    let (without, with) = tokio::join!(check("{}"), check(zones));
    assert!(without.contains("sim  policy-conflict: "), "{without}");
    assert!(with.contains("sim  member-reached: "), "{with}");
    assert!(!with.contains("policy-conflict"), "{with}");
}
