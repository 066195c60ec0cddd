//! Lost hosts, and restores that go wrong.

use quorate_test_console::object_storage::new_identity;

use crate::hosts::{
    lab::{FIRST_HOSTS, Lab},
    readiness::{await_line, step_command},
    site::{Site, advice_for, one_command},
};

/// The arguments of the guide's `--run` command with this option, for the hosts of the lab.
fn documented(option: &str, cluster: &str) -> String {
    let guide = include_str!("../../../../../docs/recovery.md");
    let mut commands = guide.lines().filter_map(|line| {
        Some(
            line.split_once("quorate ctl ")?
                .1
                .split_once(" --reason")?
                .0,
        )
    });
    let command = commands.find(|command| command.contains(" --run") && command.contains(option));
    command
        .unwrap()
        .replace(" --run", "")
        .replace("etcd-eu", cluster)
        .replace(".example", ".lab.test")
}

#[test]
fn returns_to_three_voters_after_losing_two_hosts() {
    let lab = Lab::start(&["etcd-debian", "openbao-shamir"]);
    let mut site = Site::new(&lab, "bao");
    lab.new_host("h4");
    lab.new_host("h5");
    site.losing_writes(|site| {
        site.lose(&["h2", "h3"]);
        let refused = lab.run("ops", &one_command("recover etcd --refill h4.other.test"));
        assert!(refused.stdout.contains("join_allowed"), "{refused:?}");
        assert_eq!(site.json("plans")["items"].as_array().unwrap().len(), 0);
        site.run_for_each(&documented("--gone", "CLUSTER"));
    });
    site.assert_lasts(&["h1", "h4", "h5"]);

    lab.run("ops", "sudo systemctl restart quorate").success();
    lab.power_on("h2");
    for cluster in site.clusters {
        let view = site.await_view(cluster, |view| advice_for(view, "h2").is_some());
        site.paste("h2", advice_for(&view, "h2").unwrap());
    }
    site.assert_lasts(&["h1", "h4", "h5"]);
    site.assert_off("h2");
}

#[test]
fn rebuilds_from_snapshots_after_losing_all_hosts() {
    let lab = Lab::start(&["etcd-yaml", "openbao-auto"]);
    let mut site = Site::new(&lab, "bao");
    let hosts = ["h4", "h5", "h6"];
    hosts.iter().for_each(|host| lab.new_host(host));
    site.losing_writes(|site| {
        site.take_snapshots();
        FIRST_HOSTS.iter().for_each(|host| lab.power_off(host));
        site.await_verdict(|verdict| verdict == "unknown");
        let refused = lab.ctl("recover etcd --from-snapshot latest --with h4.other.test --dry-run 2>&1");
        assert!(refused.code != Some(0) && refused.stdout.contains("https://h4.other.test:2380"), "{refused:?}");
        site.run_for_each(
            "recover CLUSTER --from-snapshot latest --refill h4.lab.test h5.lab.test h6.lab.test --gone h1.lab.test h2.lab.test h3.lab.test",
        );
    });
    site.assert_lasts(&hosts);
    site.assert_restored(&hosts);
}

#[test]
fn restores_encrypted_snapshots_with_a_dead_host() {
    let lab = Lab::start(&["etcd-debian", "vault"]);
    let mut site = Site::new(&lab, "vault");
    lab.new_host("h4");
    let folder = tempfile::tempdir().unwrap();
    let [_, recipient] = ["wrong", "right"].map(|name| {
        let file = folder.path().join(name);
        let recipient = new_identity(&file);
        lab.upload(&file, name);
        recipient
    });
    lab.add_schedule(&format!(
        "clusters = {:?}\nencrypt_to = [{recipient:?}]",
        site.clusters
    ));
    site.losing_writes(|site| {
        site.take_snapshots();
        site.assert_ready_after_inspection("vault", &["restart", "replace"]);
        let line = await_line(site, "vault", "restore", "unknown", "encrypted");
        let test = step_command(&line)
            .replace("REPLACE_WITH_PROGRAM", "/opt/lab/programs/vault")
            .replace("REPLACE_WITH_KEY_FILE", "right");
        site.paste("ops", &test);
        await_line(site, "vault", "restore", "ready", "without unsealing");

        site.lose(&["h2"]);
        let restore = "recover etcd --from-snapshot latest --identity";
        for (key, advice) in [("wrong", "another key"), ("right", "--gone h2.lab.test")] {
            let refused = lab.run("ops", &one_command(&format!("{restore} {key}")));
            assert!(refused.stdout.contains(advice), "{refused:?}");
        }
        assert_eq!(site.json("plans")["items"].as_array().unwrap().len(), 0);
        site.run(&format!("{restore} right --gone h2 --refill h4.lab.test"));
        site.run("recover vault --from-snapshot latest --identity right");
        site.run("replace vault h2 --with h4.lab.test --gone h2");
    });
    site.assert_lasts(&["h1", "h3", "h4"]);
    site.assert_restored(&["h1", "h3", "h4"]);
}

#[test]
fn failed_restore_has_a_cause_and_a_way_back() {
    let lab = Lab::start(&["etcd-flags", "openbao-auto"]);
    let mut site = Site::new(&lab, "bao");
    site.take_snapshots();
    let restore = one_command(&documented("--from-snapshot", "etcd"));

    // What can be known before stops nothing.
    let processes = || FIRST_HOSTS.map(|host| lab.run(host, "pidof etcd").success());
    let before = processes();
    for (fault, repair, advice) in [
        (
            "chmod -x /usr/local/bin/etcdutl",
            "chmod +x /usr/local/bin/etcdutl",
            "Install etcdutl",
        ),
        (
            "mount -t tmpfs -o size=4k full /var/tmp",
            "umount /var/tmp",
            "Free some space",
        ),
        (
            "chmod u-w /var/lib/etcd-log",
            "chmod u+w /var/lib/etcd-log",
            "wal-dir",
        ),
    ] {
        lab.run("h3", &format!("sudo {fault}")).success();
        let refused = lab.run("ops", &restore);
        assert!(
            refused.code == Some(3) && refused.stdout.contains(advice),
            "{refused:?}"
        );
        lab.run("h3", &format!("sudo {repair}")).success();
    }
    assert_eq!(processes(), before);

    // The second member cannot start, so the restored cluster never acknowledges a write.
    let preview = site.json("recover etcd --from-snapshot latest --dry-run");
    let second = preview["recovery"]["members"][1]["name"].as_str().unwrap();
    lab.run(second, "sudo sed -i s/BEGIN/BROKEN/ /etc/etcd/tls/tls.key")
        .success();
    let failed = lab.run("ops", &restore);
    assert!(
        failed.code == Some(1) && failed.stdout.contains("PEM data"),
        "{failed:?}"
    );
    let id = site.json("plans")["items"][0]["id"].clone();
    let cancelled = site.json(&format!("plan cancel {id}"));
    let steps = cancelled["next_steps"].as_array().unwrap().iter();
    let undo = steps
        .filter_map(|step| step["command"].as_str())
        .find(|line| line.contains("--undo"));
    let (undo, _) = undo.unwrap().split_once(" --run --reason").unwrap();

    lab.run(
        second,
        "sudo systemctl stop etcd && sudo sed -i s/BROKEN/BEGIN/ /etc/etcd/tls/tls.key",
    )
    .success();
    let arguments = documented("--undo", "etcd").replace("PLAN", id.as_str().unwrap());
    assert_eq!(undo, format!("quorate ctl {arguments}"));
    site.run(&arguments);
    site.assert_lasts(&FIRST_HOSTS);
    assert_eq!(lab.get("etcd", "late").as_deref(), Some("written"));
}
