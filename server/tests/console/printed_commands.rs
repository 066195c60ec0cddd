//! The command that each preview prints makes the previewed change.

use std::process::{Command, Stdio};

use quorate_model::{AccessRole, Action};
use quorate_test_console::console::{CLUSTER, Running};

#[tokio::test(flavor = "multi_thread")]
async fn printed_command_makes_the_previewed_change() {
    let console = Running::start().await;
    let actor = console.control.access.command_line_operator();
    let token = console.token(AccessRole::Admin).await;
    let member = || "n4".into();
    let address = console.cluster.spare("n5");
    for action in [
        Action::Promote { member: member() },
        Action::Transfer {
            member: Some(member()),
        },
        Action::Transfer {
            member: Some("n1".into()),
        },
        Action::Demote { member: member() },
        Action::Remove { member: member() },
        Action::Snapshot,
        Action::AddLearner {
            address: address.clone(),
            member: Some("n5".into()),
        },
    ] {
        let preview = console
            .control
            .changes
            .preview(&actor, CLUSTER, &action)
            .await;
        let command = preview.unwrap().command;
        // The operator replaces the dots.
        let line = command.replace("'…'", "'a new disk'") + " --yes --wait";
        let program = std::path::Path::new(env!("CARGO_BIN_EXE_quorate"));
        let run = Command::new("/bin/sh")
            .args(["-c", &line])
            .env("PATH", program.parent().unwrap())
            .env("QUORATE_URL", &console.address)
            .env("QUORATE_TOKEN", &token)
            .stdin(Stdio::null())
            .output();
        let output = run.unwrap();
        assert!(output.status.success(), "{line}: {output:?}");
    }
    let sent = console.cluster.sent();
    assert_eq!(sent.len(), 7, "{sent:?}");
    let members = console.cluster.members();
    assert_eq!(members.last().unwrap(), &("n5".to_owned(), false));
    assert!(members.iter().all(|(id, _)| id != "n4"), "{members:?}");
}
