//! Patches and reboots all hosts while clients write. The package restarts etcd, and each shutdown is slow.

use std::time::Instant;

use quorate_test_base::wait;
use serde_json::Value;

use crate::hosts::lab::{FIRST_HOSTS, Lab, OUTAGE};

const PATCH: &str = "dpkg -i /opt/lab/etcd-server.deb && echo patched >>/var/log/patches";

fn start_lab() -> Lab {
    let lab = Lab::start(&["etcd-debian", "openbao-shamir"]);
    lab.run(
        "ops",
        "sudo quorate token create patching --role maintainer | tail -n 1 >token",
    )
    .success();
    lab
}

fn as_maintainer(line: &str) -> String {
    format!("QUORATE_TOKEN=$(cat token) {line}")
}

fn boot_ids(lab: &Lab) -> [String; 3] {
    FIRST_HOSTS.map(|host| {
        lab.run(host, "cat /proc/sys/kernel/random/boot_id")
            .success()
    })
}

/// `job` must patch each host once and reboot it, unnoticed by clients and by the people on call.
fn assert_patches_unnoticed(lab: &Lab, job: impl FnOnce()) {
    // Longer than members need to count as back after the restart by the package.
    FIRST_HOSTS
        .iter()
        .for_each(|host| lab.slow_shutdown(host, 20));
    let _person = lab.keep_unsealing();
    let writers = ["etcd", "bao"].map(|cluster| (cluster, lab.start_writer(cluster)));
    let (before, notifications, began) = (boot_ids(lab), lab.notifications(), Instant::now());
    job();
    eprintln!("patched and rebooted in {:.0?}", began.elapsed());

    assert!(boot_ids(lab).iter().all(|id| !before.contains(id)));
    for host in FIRST_HOSTS {
        assert_eq!(
            lab.run(host, "cat /var/log/patches").success(),
            "patched\n",
            "{host}"
        );
    }
    for (cluster, writer) in writers {
        let written = writer.stop();
        eprintln!(
            "{cluster}: writes paused for at most {:.1?}",
            written.longest_gap
        );
        assert!(written.longest_gap < OUTAGE, "{cluster}");
        lab.assert_healthy(cluster, &FIRST_HOSTS, &written.keys);
    }
    assert_eq!(lab.notifications(), notifications);
    let all: Value = lab
        .ctl("maintenance list --all --json")
        .success()
        .parse()
        .unwrap();
    let all = all["items"].as_array().unwrap();
    assert_eq!(all.len(), 3, "{all:#?}");
    assert!(
        all.iter().all(|maintenance| maintenance["is_back"] == true),
        "{all:#?}"
    );
    let audit = lab.ctl("audit --cluster etcd --actor patching").success();
    assert_eq!(audit.matches("has rebooted").count(), 3, "{audit}");
}

#[test]
fn one_command_patches_and_reboots_all_hosts() {
    let lab = start_lab();
    let reboot = as_maintainer(&format!(
        "quorate ctl reboot --all --before '{PATCH}' --reason patches --yes"
    ));
    lab.run("h3", "sudo systemctl disable openbao").success();
    let refused = lab.run("ops", &reboot);
    assert_eq!(refused.code, Some(3), "{refused:?}");
    let (_, advice) = refused.stderr.split_once("Run there: ").unwrap();
    lab.run("h3", advice.lines().next().unwrap()).success();

    assert_patches_unnoticed(&lab, || {
        let printed = lab.run("ops", &reboot).success();
        let (preview, _) = printed.split_once("[1/3]").unwrap();
        assert!(preview.contains("unseal keys"), "{printed}");
    });
}

#[test]
fn playbook_patches_and_reboots_all_hosts() {
    let lab = start_lab();
    let playbook = as_maintainer(&format!(
        "ansible-playbook -i inventory /usr/share/doc/quorate/examples/rolling-reboot.yml -e quorate_hosts=members -e \"quorate_before='{PATCH}'\""
    ));
    assert_patches_unnoticed(&lab, || {
        let printed = lab.run("ops", &playbook).success();
        assert_eq!(
            printed.matches("Unseal the sealed members on").count(),
            3,
            "{printed}"
        );
    });
}

#[test]
fn repeated_command_finishes_an_interrupted_reboot() {
    let lab = start_lab();
    let before =
        format!("mv /run/hold /run/held; while [ -e /run/held ]; do sleep 1; done; {PATCH}");
    let reboot = as_maintainer(&format!(
        "quorate ctl reboot --all --before '{before}' --reason patches --yes"
    ));
    for host in FIRST_HOSTS {
        lab.run(host, "sudo touch /run/hold").success();
    }
    let held_host = || {
        let mut found = None;
        wait::blocking_until("a host patches", wait::seconds(300).every_ms(2_000), || {
            found = FIRST_HOSTS
                .into_iter()
                .find(|host| lab.run(host, "test -e /run/held").code == Some(0));
            found.is_some()
        });
        found.unwrap()
    };
    assert_patches_unnoticed(&lab, || {
        // The connection is cut, and the patch goes on.
        let runner = lab.spawn("ops", &reboot);
        let host = held_host();
        lab.run(host, "sudo ss -Htnp state established sport = :22 | grep -o 'pid=[0-9]*' | cut -d = -f 2 >sessions").success();
        // The session that has made the list is gone.
        let _ = lab.run(host, "sudo xargs kill <sessions");
        assert_eq!(runner.wait().code, Some(5));
        lab.run(host, "sudo rm /run/held").success();

        // The new boot ID after a power cut does not prove the patch.
        let runner = lab.spawn("ops", &reboot);
        let host = held_host();
        lab.power_off(host);
        assert_eq!(runner.wait().code, Some(5));
        lab.power_on(host);

        // The runner dies, and starts again during the shutdown.
        let mut runner = lab.spawn("ops", &reboot);
        let host = held_host();
        lab.run(host, "sudo rm /run/held").success();
        wait::blocking_until("the shutdown", wait::seconds(120).every_ms(1_000), || {
            lab.run(host, "true").code != Some(0)
        });
        runner.kill();
        lab.run("ops", &reboot).success();
    });
}
