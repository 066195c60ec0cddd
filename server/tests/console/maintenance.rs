//! Maintenance through the command line, on a simulated cluster with the voters n1 to n3 and the
//! learner n4.

use std::{net::Ipv4Addr, time::Duration};

use quorate::configuration::Listen;
use quorate_model::{AccessRole, HostAliases};
use quorate_simulated::SimulatedCluster;
use quorate_test_base::{ports, wait};
use quorate_test_console::console::{ConsoleParts, Running};
use rustix::process::{Pid, Signal, kill_process};

use crate::ctl::{Ctl, exits_with, printed_command};

async fn with_users(console: Running) -> (Running, Ctl, Ctl) {
    let maintainer = Ctl::new(&console, AccessRole::Maintainer).await;
    let admin = Ctl::new(&console, AccessRole::Admin).await;
    (console, maintainer, admin)
}

async fn until_open(ctl: &Ctl, count: usize) {
    wait::until(&format!("{count} are open"), wait::DEFAULT, async || {
        ctl.open_maintenance().await.len() == count
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn maintenance_exit_code_is_the_answer() {
    let (_console, ctl, admin) = with_users(Running::start().await).await;
    ctl.expect(0, "maintenance start sim n2 --dry-run").await;
    assert!(ctl.open_maintenance().await.is_empty());
    for (code, arguments) in [
        (2, "start sim --reason x"),
        (2, "start sim n2"),
        (2, "run sim n2 --reason x -- true"),
        (2, "start sim n2 --reason x --boot-id 1"),
        (2, "start sim n2 --host 10.0.0.2 --reason x"),
        (1, "start sim n9 --reason x"),
        (1, "start nowhere n2 --reason x"),
        (1, "start --host nowhere --reason x"),
        (1, "start sim --zone nowhere --reason x"),
        (1, "end sim n9"),
        (1, "end no-such-id"),
        (0, "end sim n2"),
        (0, "start --host 10.0.0.2 --for 2h --reason 'new disk'"),
        (3, "start sim n3 --dry-run"),
        (3, "start sim n3 --reason x"),
        (3, "start sim n3 --reason x --wait --timeout 1s"),
        (0, "end sim n2 --holder another"),
    ] {
        ctl.expect(code, &format!("maintenance {arguments}")).await;
    }
    let open = ctl.open_maintenance().await;
    let states: Vec<_> = open
        .iter()
        .map(|maintenance| maintenance["state"].as_str())
        .collect();
    assert_eq!(states, [Some("active")]);
    let shown = ctl.expect(0, "show sim").await;
    let id = open[0]["id"].as_str().unwrap();
    assert!(shown.contains(&format!("maintenance {id}: n2")), "{shown}");
    assert_eq!(ctl.issue("in-maintenance").await.unwrap()["muted"], true);

    let ended = ctl.json("maintenance end --host 10.0.0.2").await;
    assert_eq!(ended["items"][0]["state"], "ending");
    let ended = admin.json(&format!("maintenance end {id} --force")).await;
    assert_eq!(ended["state"], "ended");
    assert_eq!(ctl.issue("in-maintenance").await, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn maintainer_can_change_nothing_else() {
    let (console, ctl, _) = with_users(Running::start().await).await;
    let viewer = Ctl::new(&console, AccessRole::Viewer).await;
    viewer.expect(0, "maintenance start sim n2 --dry-run").await;
    let start = "maintenance start sim n4 --reason x";
    viewer.expect(7, start).await;
    for line in [
        "promote sim n4 --reason x --yes",
        "transfer sim n2 --reason x --yes",
        "snapshot sim --reason x --yes",
        "restart sim --reason x --yes",
        "replace sim n3 --with n4 --reason x --yes",
        "maintenance start sim n2 --reason x --force",
        "audit",
    ] {
        ctl.expect(7, line).await;
    }
    ctl.expect(0, start).await;
    ctl.expect(7, "maintenance end sim n4 --force").await;
    let id = ctl.open_maintenance().await[0]["id"].clone();
    viewer
        .expect(7, &format!("maintenance end {}", id.as_str().unwrap()))
        .await;
    assert!(console.cluster.sent().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn small_cluster_refuses_at_once_and_names_force() {
    for voters in [1, 2] {
        let parts = ConsoleParts {
            data: tempfile::tempdir().unwrap(),
            cluster: SimulatedCluster::healthy(voters, 0),
        };
        let (_console, ctl, admin) = with_users(Running::on(parts, |_| {}).await).await;
        let start = format!("maintenance start sim n{voters} --reason x");
        let refusal = ctl.expect(3, &format!("{start} --wait")).await;
        assert!(refusal.contains("--force"), "{refusal}");
        admin.expect(0, &format!("{start} --force")).await;
        let audit = admin.expect(0, "audit").await;
        assert!(audit.contains("maintenance_forced"), "{audit}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn waiting_request_ends_on_signal_and_survives_restart() {
    let port = ports::reserve();
    let listen = || Listen::Tcp((Ipv4Addr::LOCALHOST, port).into());
    let console = Running::with(|settings| settings.listen = listen()).await;
    let (console, ctl, admin) = with_users(console).await;
    admin.expect(0, "maintenance start sim n2 --reason x").await;
    let wait = "maintenance start sim n3 --reason x --wait";
    for signal in [Signal::INT, Signal::TERM] {
        let waiting = ctl.spawn(wait);
        until_open(&ctl, 2).await;
        let pid = Pid::from_raw(waiting.id().unwrap().try_into().unwrap());
        kill_process(pid.unwrap(), signal).unwrap();
        exits_with(3, waiting).await;
        assert_eq!(ctl.open_maintenance().await.len(), 1);
    }

    let waiting = ctl.spawn(wait);
    until_open(&ctl, 2).await;
    let parts = console.stopped().await;
    // Longer than the pause between two polls of the command.
    tokio::time::sleep(Duration::from_secs(1)).await;
    let _console = Running::on(parts, |settings| settings.listen = listen()).await;
    admin.expect(0, "maintenance end sim n2 --force").await;
    let printed = exits_with(0, waiting).await;
    assert!(printed.contains("waiting for the server"), "{printed}");
}

#[tokio::test(flavor = "multi_thread")]
async fn run_succeeds_if_restart_follows_lost_connection() {
    let (console, ctl, _) = with_users(Running::start().await).await;
    let script = "echo \"ran $MEMBER_NAME $MEMBER_HOST ${QUORATE_TOKEN-no token}\"; exit 255";
    let run = ctl.spawn(&format!(
        "maintenance run sim n2 --reason x --expect restart -- sh -c '{script}'"
    ));
    wait::until("the command has ended", wait::DEFAULT, async || {
        let open = ctl.open_maintenance().await;
        open.iter()
            .any(|maintenance| maintenance["state"] == "ending")
    })
    .await;
    console.cluster.restart("n2");
    let stable = ctl.spawn("wait sim --timeout 1m");
    let printed = exits_with(0, run).await;
    assert!(printed.contains("ran n2 10.0.0.2 no token"), "{printed}");
    assert!(ctl.open_maintenance().await.is_empty());
    exits_with(0, stable).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_command_is_a_failure_despite_a_restart() {
    for (command, member, outcome) in [
        (
            "maintenance run sim n2 --reason x --expect restart -- sh -c",
            "n2",
            "the members are back",
        ),
        (
            "restart sim --reason x --yes --expect restart --exec",
            "n4",
            "plan resume",
        ),
    ] {
        let (console, _, admin) = with_users(Running::start().await).await;
        let file = console.data.path().join("running");
        let script = format!(
            "touch {0}; while [ -e {0} ]; do sleep 0.1; done; exit 1",
            file.display()
        );
        let run = admin.spawn(&format!("{command} '{script}'"));
        wait::until("the command runs", wait::DEFAULT, async || file.exists()).await;
        console.cluster.restart(member);
        wait::until("the proof of the restart", wait::DEFAULT, async || {
            let open = admin.open_maintenance().await;
            open.iter()
                .any(|open| open["members"][0]["restart"].is_string())
        })
        .await;
        std::fs::remove_file(&file).unwrap();
        let printed = exits_with(1, run).await;
        assert!(printed.contains(outcome), "{printed}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_run_keeps_reservation_until_confirmed() {
    let (_console, ctl, _) = with_users(Running::start().await).await;
    let run = "maintenance run sim n2 --reason x --expect restart -- false";
    let printed = ctl.expect(1, run).await;
    ctl.expect(3, "maintenance start sim n3 --dry-run").await;
    let confirmed = ctl.json(printed_command(&printed, "maintenance end")).await;
    assert_eq!(confirmed["members"][0]["restart"], "confirmation");
}

#[tokio::test(flavor = "multi_thread")]
async fn wait_names_the_missing_voter_and_fails() {
    let (console, ctl, _) = with_users(Running::start().await).await;
    console.cluster.kill("n3");
    console.cluster.kill("n4");
    ctl.advised_commands("member-unreachable").await;
    let printed = ctl.expect(1, "wait sim --timeout 1s").await;
    assert!(printed.contains("waiting for n3\n"), "{printed}");
}

#[tokio::test(flavor = "multi_thread")]
async fn host_is_accepted_by_each_of_its_names() {
    // The learner n4 has the name of this host, and runs elsewhere.
    let aliases = HostAliases::new([["db-2", "10.0.0.2", "n4"].map(str::to_owned).to_vec()]);
    let console =
        Running::with(|settings| settings.clusters[0].registration.hosts.aliases = aliases).await;
    let (_console, ctl, admin) = with_users(console).await;
    let preview = admin.expect(0, "demote sim db-2 --dry-run").await;
    assert!(preview.contains("n2"), "{preview}");
    let started = ctl.json("maintenance start sim db-2 --reason x").await;
    let hosts = ctl.json("hosts").await;
    let host = &hosts["items"][3];
    assert!(
        host["name"] == "db-2"
            && host["members"][0]["id"] == "n2"
            && host["maintenance"] == started["id"],
        "{hosts:#}"
    );
    assert!(ctl.expect(0, "hosts").await.contains("sim/n2"));
    ctl.expect(0, "maintenance end sim db-2 --wait").await;
    assert!(ctl.open_maintenance().await.is_empty());

    let reboot = "maintenance run --host n4 --expect reboot --reason x -- true";
    let refusal = ctl.expect(2, reboot).await;
    assert!(
        refusal.contains("several hosts: 10.0.0.4, db-2"),
        "{refusal}"
    );

    let run = "maintenance run --host n4 --expect nothing --reason x -- sh -c 'echo \"on [$MEMBER_HOST]\"'";
    let printed = ctl.expect(0, run).await;
    assert!(printed.contains("on [n4]"), "{printed}");
}

#[tokio::test(flavor = "multi_thread")]
async fn run_fails_if_its_maintenance_is_ended_by_force() {
    let (_console, ctl, admin) = with_users(Running::start().await).await;
    let run = ctl.spawn("maintenance run sim n2 --expect reboot --reason x -- true");
    let id = wait::for_some("the command has ended", wait::DEFAULT, async || {
        let open = ctl
            .open_maintenance()
            .await
            .pop()
            .filter(|open| open["state"] == "ending")?;
        open["id"].as_str().map(str::to_owned)
    })
    .await;
    admin
        .expect(0, &format!("maintenance end {id} --force"))
        .await;
    assert!(exits_with(1, run).await.contains("may not be back"));
}

mod full {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn printed_command_ends_overdue_maintenance() {
        let (_console, ctl, _) = with_users(Running::start().await).await;
        let start = "maintenance start sim n2 --for 1m --expect restart --reason x";
        ctl.expect(0, start).await;
        tokio::time::sleep(Duration::from_secs(60)).await;
        let commands = ctl.advised_commands("maintenance-overdue").await;
        ctl.expect(3, "maintenance start sim n3 --dry-run").await;
        ctl.expect(0, &format!("{} --wait", commands[0])).await;
        assert_eq!(ctl.issue("maintenance-overdue").await, None);
        ctl.expect(0, "maintenance start sim n3 --dry-run").await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn run_without_restart_needs_no_proof() {
        let (_console, ctl, _) = with_users(Running::start().await).await;
        let run = "maintenance run sim n2 --reason x --expect nothing --timeout 1m -- true";
        ctl.expect(0, run).await;
        assert!(ctl.open_maintenance().await.is_empty());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn refused_caller_does_not_end_the_maintenance_of_another() {
    let console = Running::start().await;
    let first = Ctl::new(&console, AccessRole::Maintainer).await;
    let second = Ctl::new(&console, AccessRole::Operator).await;
    first.expect(0, "maintenance start sim n2 --reason x").await;
    second
        .expect(3, "maintenance start sim n2 --reason x")
        .await;
    second.expect(0, "maintenance end sim n2").await;
    assert_eq!(first.open_maintenance().await[0]["state"], "active");
}
