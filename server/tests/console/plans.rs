//! Plans through the command line, on a simulated cluster with the voters n1 to n3 and the learner n4.

use std::path::Path;

use quorate_domain::approval::Rule;
use quorate_model::{AccessRole, ClusterSelector, Verb};
use quorate_test_base::wait;
use quorate_test_console::console::Running;
use serde_json::Value;
use tokio::io::{AsyncBufReadExt as _, BufReader};

use crate::ctl::{Ctl, exits_with, printed_command};

/// Its first step waits for a person to start n5.
const REPLACE: &str = "replace sim n3 --with n5=10.0.0.5:7000";

pub async fn with_admin(console: Running) -> (Running, Ctl) {
    let admin = Ctl::new(&console, AccessRole::Admin).await;
    (console, admin)
}

pub async fn newest(ctl: &Ctl) -> Value {
    ctl.json("plans").await["items"][0].clone()
}

/// Returns the ID of the newest plan once it has this state.
pub async fn until_state(ctl: &Ctl, state: &str) -> String {
    wait::until(state, wait::DEFAULT, async || {
        newest(ctl).await["state"] == state
    })
    .await;
    newest(ctl).await["id"].as_str().unwrap().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn plan_preview_changes_nothing() {
    let (console, ctl) = with_admin(Running::start().await).await;
    let preview = ctl.json(&format!("{REPLACE} --dry-run")).await;
    let printed = ctl.expect(0, &format!("{REPLACE} --dry-run")).await;
    for step in preview["steps"].as_array().unwrap() {
        let text = step["text"].as_str().unwrap();
        assert!(printed.contains(text), "{text}: {printed}");
    }
    assert!(printed.contains("at its weakest: tolerates"), "{printed}");
    for (code, line) in [
        (0, "restart sim --dry-run"),
        (0, "restart sim --version 2.0 --dry-run"),
        (
            0,
            "resize sim --voters 5 --with n4 --with 10.0.0.5:7000 --dry-run",
        ),
        (0, "resize sim --voters 3 --reason x --yes"),
        (3, "replace sim n9 --with n4 --reason x --yes"),
        (3, "evacuate sim --zone nowhere --reason x --yes"),
        (3, "defragment sim --all --reason x --yes"),
        (2, "defragment sim n2 --all --dry-run"),
        (2, "replace sim n3 --with n4 --reason x"),
        (2, "plan deny no-such-id"),
        (1, "restart nowhere --dry-run"),
        (1, "plan show no-such-id"),
    ] {
        ctl.expect(code, line).await;
    }
    assert_eq!(newest(&ctl).await, Value::Null);
    assert!(console.cluster.sent().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn printed_command_replaces_dead_voter() {
    let (console, ctl) = with_admin(Running::start().await).await;
    console.cluster.kill("n3");
    ctl.advised_commands("member-unreachable").await;
    let preview = ctl.json(&format!("{REPLACE} --dry-run")).await;
    let command = preview["command"].as_str().unwrap().replace("'…'", "x");
    let replace = ctl.spawn(&format!("{command} --yes --wait"));
    let id = until_state(&ctl, "waiting").await;
    let shown = ctl.expect(0, "show sim").await;
    assert!(shown.contains(&format!("plan {id}: ")), "{shown}");
    console.cluster.spare("n5");
    let printed = exits_with(0, replace).await;
    let total = preview["steps"].as_array().unwrap().len();
    for number in 1..=total {
        let line = format!("step {number} of {total}: ");
        assert_eq!(printed.matches(&line).count(), 1, "{printed}");
    }
    let members = console.cluster.members().into_iter();
    let voters: Vec<String> = members
        .filter(|member| member.1)
        .map(|member| member.0)
        .collect();
    assert_eq!(voters, ["n1", "n2", "n5"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn printed_commands_resume_or_cancel_paused_plan() {
    let (_console, ctl) = with_admin(Running::start().await).await;
    ctl.expect(0, &format!("{REPLACE} --reason x --yes")).await;
    let id = until_state(&ctl, "waiting").await;
    for (position, state) in ["waiting", "cancelled"].into_iter().enumerate() {
        ctl.expect(0, &format!("plan pause {id}")).await;
        ctl.expect(2, &format!("plan resume {id} --digest 00"))
            .await;
        let commands = ctl.advised_commands("plan-paused").await;
        ctl.expect(0, &commands[position]).await;
        until_state(&ctl, state).await;
        assert_eq!(ctl.issue("plan-paused").await, None);
    }
    ctl.expect(1, &format!("plan resume {id}")).await;
    ctl.expect(1, &format!("plan show {id} --wait")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn plan_starts_only_after_approval() {
    let console = Running::with(|settings| {
        settings.approvals.rules = vec![Rule {
            selector: ClusterSelector::all(),
            actions: vec![Verb::Remove],
            approvals: 1,
            expires_after_ms: 3_600_000,
            execute_within_ms: 3_600_000,
        }];
    });
    let (console, ctl) = with_admin(console.await).await;
    let approver = Ctl::new(&console, AccessRole::Approver).await;
    for (verb, state) in [("deny", "denied"), ("approve", "waiting")] {
        ctl.expect(8, &format!("{REPLACE} --reason x --yes")).await;
        let id = until_state(&ctl, "awaiting_approval").await;
        let decide = format!("plan {verb} {id} --reason x");
        ctl.expect(7, &decide).await;
        approver.expect(0, &decide).await;
        until_state(&ctl, state).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn removal_has_advice_only_once_it_has_succeeded() {
    let console = Running::with(|settings| {
        settings.approvals.rules = vec![Rule {
            selector: ClusterSelector::all(),
            actions: vec![Verb::Remove],
            approvals: 1,
            expires_after_ms: 3_600_000,
            execute_within_ms: 3_600_000,
        }];
    });
    let (console, ctl) = with_admin(console.await).await;
    let approver = Ctl::new(&console, AccessRole::Approver).await;
    let newest_change = async || ctl.json("changes").await["items"][0].clone();
    let has_advice = |change: &Value| change["notes"].to_string().contains("delete its data");
    let refused = ctl.expect(3, "remove sim n1 --dry-run").await;
    assert!(!refused.contains("delete its data"), "{refused}");
    for (decision, state) in [("deny", "denied"), ("approve --wait", "succeeded")] {
        ctl.expect(8, "remove sim n4 --reason x --yes").await;
        let waiting = newest_change().await;
        assert!(!has_advice(&waiting), "{waiting:#}");
        let id = waiting["id"].as_str().unwrap();
        approver
            .expect(0, &format!("{decision} {id} --reason x"))
            .await;
        let ended = newest_change().await;
        assert_eq!(ended["state"], state);
        assert_eq!(has_advice(&ended), state == "succeeded", "{ended:#}");
    }
}

/// The members for which the command of `--exec` has run.
fn executed(log: &Path) -> Vec<String> {
    let text = std::fs::read_to_string(log).unwrap_or_default();
    text.lines().map(str::to_owned).collect()
}

mod full {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn printed_confirmation_and_skip_count_only_for_their_own_step() {
        let (_console, ctl) = with_admin(Running::start().await).await;
        let mut restart = ctl.spawn("restart sim --reason x --yes --expect restart --exec true");
        let mut lines = BufReader::new(restart.stderr.take().unwrap()).lines();
        let mut next = async |words: &str| loop {
            let line = lines.next_line().await.unwrap().unwrap();
            if line.contains(words) {
                return printed_command(&line, words).to_owned();
            }
        };
        let confirm = next("plan confirm").await;
        let refusal = ctl.expect(1, &confirm).await;
        assert!(refusal.contains("has not restarted"), "{refusal}");
        let first = next("plan skip").await;
        ctl.expect(0, &first).await;
        let second = next("plan skip").await;
        for (late, words) in [
            (confirm, "Nothing was confirmed"),
            (first, "Nothing was skipped"),
        ] {
            let refusal = ctl.expect(1, &late).await;
            assert!(refusal.contains(words), "{refusal}");
        }
        ctl.expect(0, &second).await;
        let id = newest(&ctl).await["id"].as_str().unwrap().to_owned();
        let shown = ctl.expect(0, &format!("plan show {id}")).await;
        assert_eq!(shown.matches("[skipped]").count(), 2, "{shown}");
        let listed = ctl.expect(0, "plans").await;
        assert!(listed.contains("(2 steps skipped)"), "{listed}");
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn exec_pauses_on_failure_and_restarts_each_member_once() {
        let (console, ctl) = with_admin(Running::start().await).await;
        let failed = "restart sim --reason x --yes --expect restart --exec false";
        let printed = ctl.expect(1, failed).await;
        until_state(&ctl, "paused").await;

        let log = console.data.path().join("executed");
        let script = format!("'echo $MEMBER_NAME >> {}'", log.display());
        let resume = printed_command(&printed, "plan resume").replace("COMMAND", &script);
        ctl.expect(2, &resume.replace("--expect restart", "--expect reboot"))
            .await;
        let resumed = ctl.spawn(&resume);
        // A second client must not run any command again.
        until_state(&ctl, "waiting").await;
        let second = ctl.spawn(&resume);
        for done in 0..4 {
            wait::until("the next command", wait::DEFAULT, async || {
                executed(&log).len() > done
            })
            .await;
            console.cluster.restart(&executed(&log)[done]);
        }
        exits_with(0, resumed).await;
        exits_with(0, second).await;
        let mut order = executed(&log);
        order[1..3].sort();
        assert_eq!(order, ["n4", "n2", "n3", "n1"]);
    }
}
