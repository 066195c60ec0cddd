//! The shipped playbook with the real Ansible. All hosts start at once, and only Quorate makes them take turns.

use std::{fs, os::unix::fs::PermissionsExt as _, process::Command};

use futures::future::join_all;
use quorate_test_base::{
    process::{run, succeed},
    tools,
};
use quorate_test_console::program::Program;
use serde_json::json;

use super::{
    ASK_FOR_RESTART, Caller, QUORATE,
    fleet::{GroupTable, host_address},
};

const HOSTS: [u8; 3] = [0, 1, 2];

fn write_script(path: &str, script: &str) {
    fs::write(path, format!("#!/bin/sh\n{script}\n")).unwrap();
    fs::set_permissions(path, fs::Permissions::from_mode(0o700)).unwrap();
}

/// Runs the playbook for `hosts`, with a shell script in place of the reboot. `$0` is a file for each host.
fn playbook(program: &Program, caller: &Caller, hosts: &str, script: &str) -> Command {
    let file = program.path("restart-{{ inventory_hostname }}");
    let script = format!("set -e; {script}; echo after > \"$0.boot\"");
    let tasks = json!([{ "ansible.builtin.command": { "argv": ["sh", "-c", script, file] } }]);
    fs::write(program.path("reboot.yml"), tasks.to_string()).unwrap();
    // A host with the ID `queued` reboots once before its real reboot.
    let early = json!([{ "ansible.builtin.shell": "sed -i s/queued/before/ \"$BOOT_ID\"" }]);
    fs::write(program.path("before.yml"), early.to_string()).unwrap();
    // All hosts are this machine, which does not reboot. So each reads its boot ID from a file of its own.
    let cat = r#"case $1 in
        */boot_id) /bin/cat "$BOOT_ID";;
        *) exec /bin/cat "$@";;
    esac"#;
    write_script(&program.path("cat"), cat);
    let inventory = HOSTS.map(|host| {
        let boot_id = program.path(&format!("restart-host{host}.boot"));
        fs::write(&boot_id, "before").unwrap();
        let python = program.path(&format!("python-host{host}"));
        write_script(
            &python,
            &format!("export BOOT_ID='{boot_id}'; exec python3 \"$@\""),
        );
        let address = host_address(host);
        format!("host{host} ansible_host={address} ansible_python_interpreter={python}\n")
    });
    fs::write(program.path("inventory"), inventory.concat()).unwrap();
    let variables = json!({
        "quorate_hosts": hosts,
        "quorate_program": QUORATE,
        "quorate_reboot_tasks": program.path("reboot.yml"),
        "quorate_before_tasks": program.path("before.yml"),
        "ansible_connection": "local",
    });
    let installed = tools::path("ansible");
    let mut command = caller.command("python3");
    command
        .arg(installed.join("bin/ansible-playbook"))
        .arg(tools::root().join("packaging/ansible/rolling-reboot.yml"))
        .args(["--inventory", &program.path("inventory")])
        .args(["--extra-vars", &variables.to_string()])
        .current_dir(program.dir.path())
        .env(
            "PATH",
            format!("{}:{}", program.path(""), std::env::var("PATH").unwrap()),
        )
        .env("PYTHONPATH", &installed)
        .env("PYTHONDONTWRITEBYTECODE", "1")
        .env("LC_ALL", "C.UTF-8")
        .env("ANSIBLE_HOME", program.path("ansible"))
        .env("ANSIBLE_REMOTE_TMP", program.path("ansible/remote"));
    command
}

#[tokio::test(flavor = "multi_thread")]
async fn playbook_restarts_hosts_in_turn_after_a_failure() {
    let fleet = GroupTable::start(&[&HOSTS]).await;
    let program = fleet.start_quorate("").await;
    let caller = Caller::maintainer(&program, "ansible").await;

    let failing = playbook(&program, &caller, "host0", "false");
    fs::write(program.path("restart-host0.boot"), "queued").unwrap();
    let (has_succeeded, output) = run(failing).await;
    assert!(!has_succeeded, "{output}");
    let open = caller.open_maintenance().await;
    assert_eq!(open.len(), 1, "{output}");
    assert_eq!(open[0]["state"], "active", "{:#}", open[0]);
    assert_eq!(open[0]["boot_id"], "before", "{output}");
    assert!(output.contains(open[0]["id"].as_str().unwrap()), "{output}");

    // The second run continues the maintenance that the first has left.
    let fleet = &fleet;
    let program = &program;
    let restarts = HOSTS.map(|host| async move {
        let file = program.dir.path().join(format!("restart-host{host}"));
        let members = fleet.on_host(host);
        fleet.restart_on_request(&file, &members, 2_000).await;
    });
    let all = playbook(program, &caller, "all", ASK_FOR_RESTART);
    tokio::join!(succeed(all), join_all(restarts));
    let open = caller.open_maintenance().await;
    assert!(open.is_empty(), "{open:#?}");
    let ended = caller.get("/maintenance").await;
    assert_eq!(
        ended["items"][0]["members"][0]["reboot"], "boot_id",
        "{ended:#}"
    );
}
