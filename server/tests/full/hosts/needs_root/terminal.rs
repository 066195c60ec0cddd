//! What a person does at a terminal: answer prompts, and paste scripts.

use quorate_test_base::wait;
use serde_json::Value;

use crate::hosts::{
    lab::{FIRST_HOSTS, Lab},
    site::one_command,
};

/// With the key `early`, and without anybody who unseals.
fn healthy_lab(row: &str, cluster: &str) -> Lab {
    let lab = Lab::start(&[row]);
    lab.put(cluster, "early", "written");
    wait::blocking_until(
        "a healthy cluster",
        wait::seconds(150).every_ms(1_000),
        || {
            let shown = lab.ctl(&format!("show {cluster} --json")).stdout;
            shown
                .parse::<Value>()
                .is_ok_and(|view| view["verdict"] == "ok")
        },
    );
    lab
}

#[test]
fn restart_asks_for_the_sudo_password_and_unseal_keys() {
    let lab = healthy_lab("openbao-shamir", "bao");
    lab.run(
        "ops",
        "umask 077; head -c 18 /dev/urandom | base64 >password",
    )
    .success();
    for host in FIRST_HOSTS {
        lab.run(
            "ops",
            &format!("sed s/^/admin:/ password | ssh {host}.lab.test sudo chpasswd"),
        )
        .success();
        lab.run(
            host,
            "sudo sed -i s/NOPASSWD:// /etc/sudoers.d/admin && ! sudo -n true",
        )
        .success();
    }
    let output = lab.on_terminal(&one_command("restart bao")).success();
    for host in FIRST_HOSTS {
        let password = format!("[sudo] password on {host}.lab.test");
        assert_eq!(output.matches(&password).count(), 1, "{output}");
        assert!(
            output.contains(&format!("Enter an unseal key for https://{host}.lab.test")),
            "{output}"
        );
    }
    lab.assert_healthy("bao", &FIRST_HOSTS, &["early".to_owned()]);
}

#[test]
fn pasted_scripts_restore_etcd_without_the_server() {
    let lab = healthy_lab("etcd-debian", "etcd");
    lab.add_schedule("clusters = [\"etcd\"]\nallow_unencrypted = true");
    lab.ctl("schedule run yearly --reason drill --wait")
        .success();
    lab.put("etcd", "late", "written");
    lab.run("ops", "sudo systemctl stop quorate").success();

    let printed = lab.run(
        "ops",
        "sudo quorate recover etcd --from-snapshot latest --json",
    );
    let plan: Value = printed.success().parse().unwrap();
    for step in plan["steps"].as_array().unwrap() {
        let command = step["command"].as_str().unwrap();
        // The members themselves show the result below.
        if !command.contains("quorate check") {
            let host = step["host"].as_str().unwrap_or("ops");
            lab.run(host.trim_end_matches(".lab.test"), command)
                .success();
        }
    }
    lab.reboot_all();
    lab.assert_healthy("etcd", &FIRST_HOSTS, &["early".to_owned()]);
    assert_eq!(lab.get("etcd", "late"), None);
}
