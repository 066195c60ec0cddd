//! What `quorate ctl` prints, in a pipe and on a terminal. The simulated cluster has the voters n1 to n3
//! and the learner n4.

use std::time::Duration;

use quorate_model::AccessRole;
use quorate_test_base::wait;
use quorate_test_console::console::Running;

use crate::ctl::{Ctl, exits_with};

const ESCAPE: char = '\u{1b}';

async fn start() -> (Running, Ctl) {
    let console = Running::start().await;
    let ctl = Ctl::new(&console, AccessRole::Admin).await;
    (console, ctl)
}

async fn screen(ctl: &Ctl, code: i32, variables: &str, line: &str) -> String {
    let mut terminal = ctl.spawn_in_terminal_with(variables, line);
    let _keyboard = terminal.stdin.take();
    exits_with(code, terminal).await
}

/// The first word in the row of `member` under `heading`.
fn cell<'a>(shown: &'a str, member: &str, heading: &str) -> Option<&'a str> {
    let headings = shown.lines().find(|line| line.starts_with("MEMBER "))?;
    let row = shown
        .lines()
        .find(|line| line.starts_with(&format!("{member}  ")))?;
    row.get(headings.find(heading)?..)?.split(' ').next()
}

#[tokio::test(flavor = "multi_thread")]
async fn show_has_versions_and_no_lag_of_dead_member() {
    let (console, ctl) = start().await;
    console.cluster.set_version("n3", "9.9.9");
    wait::until(
        "n2 is in sync, and n3 has its version",
        wait::DEFAULT,
        async || {
            let shown = ctl.expect(0, "show sim").await;
            cell(&shown, "n2", "LAG") == Some("0") && cell(&shown, "n3", "VERSION") == Some("9.9.9")
        },
    )
    .await;
    console.cluster.kill("n2");
    ctl.advised_commands("member-unreachable").await;
    let shown = ctl.expect(0, "show sim").await;
    assert_eq!(cell(&shown, "n2", "LAG"), Some("-"), "{shown}");
}

#[tokio::test(flavor = "multi_thread")]
async fn transfer_without_name_chooses_a_working_successor() {
    let (console, ctl) = start().await;
    console.cluster.kill("n2");
    ctl.advised_commands("member-unreachable").await;
    let printed = ctl.expect(0, "transfer sim --reason x --yes --wait").await;
    assert!(printed.lines().next().unwrap().contains("n3"), "{printed}");
    assert_eq!(console.cluster.leader(), Some("n3".into()));
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_terminal_gets_colour() {
    let (_console, ctl) = start().await;
    let piped = ctl.expect(0, "clusters").await;
    assert!(piped.starts_with("CLUSTER  STATUS"), "{piped}");
    assert!(!piped.contains(ESCAPE), "{piped}");
    let coloured = screen(&ctl, 0, "", "clusters").await;
    assert!(coloured.contains("\u{1b}[1mCLUSTER"), "{coloured}");
    let plain = screen(&ctl, 0, "NO_COLOR=1", "clusters").await;
    assert!(
        plain.contains("CLUSTER") && !plain.contains(ESCAPE),
        "{plain}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_terminal_gets_a_spinner() {
    let (console, ctl) = start().await;
    console.cluster.kill("n2");
    ctl.advised_commands("member-unreachable").await;
    let wait = "wait sim --timeout 1s";
    let (shown, piped) = tokio::join!(screen(&ctl, 1, "", wait), ctl.expect(1, wait));
    assert!(shown.contains("Waiting 00:00:0"), "{shown}");
    assert!(
        !piped.contains("Waiting 00") && !piped.contains(ESCAPE),
        "{piped}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn watch_ends_when_its_reader_leaves() {
    let (console, ctl) = start().await;
    let mut watch = ctl.spawn("watch sim");
    drop(watch.stdout.take());
    console.cluster.kill("n2");
    let ended = tokio::time::timeout(Duration::from_secs(30), exits_with(0, watch));
    assert_eq!(ended.await.unwrap(), "");
}

#[tokio::test(flavor = "multi_thread")]
async fn lost_output_is_a_failure() {
    let (_console, ctl) = start().await;
    for line in ["audit --json > /dev/full", "watch sim > /dev/full"] {
        let printed = ctl.expect(1, line).await;
        assert!(printed.contains("the output is incomplete"), "{printed}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn refusal_with_json_gives_its_reason_on_stderr() {
    let (_console, ctl) = start().await;
    let preview = ctl
        .expect(3, "remove sim n1 --dry-run --json 2>/dev/null")
        .await;
    let preview: serde_json::Value = serde_json::from_str(&preview).unwrap();
    let refusal = preview["checks"]
        .as_array()
        .unwrap()
        .iter()
        .find(|check| check["level"] == "refuse")
        .unwrap();
    let reason = refusal["text"].as_str().unwrap();
    let printed = ctl
        .expect(3, "remove sim n1 --reason x --yes --json >/dev/null")
        .await;
    assert!(printed.contains(reason), "{printed}");
}
