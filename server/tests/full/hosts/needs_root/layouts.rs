//! Replaces a host and restores a snapshot in each installation.

use crate::hosts::{lab::Lab, site::Site};

const HOSTS: [&str; 3] = ["h1", "h3", "h4"];
const RESTORE: &str = "recover CLUSTER --from-snapshot latest";

/// `settings` is the file of etcd.
fn replace_and_restore(
    rows: [&str; 2],
    second: &'static str,
    settings: &str,
    run: fn(&Site<'_>, &str),
) {
    let lab = Lab::start(&rows);
    let mut site = Site::new(&lab, second);
    lab.new_host("h4");
    let read = |command: &str| lab.run("h4", &command.replace("FILE", settings)).success();
    let kept = "grep -o '#.*' FILE; grep -vi initial.cluster FILE; stat -c %U:%G:%a FILE";
    let before = [read(kept), read("cat FILE")];
    run(&site, "replace CLUSTER h2.lab.test --with h4.lab.test");
    assert_eq!([read(kept), read("cat FILE.before-*")], before);
    assert!(read("cat FILE").contains("h4=https://h4.lab.test:2380"));
    site.assert_lasts(&HOSTS);
    site.assert_off("h2");

    site.losing_writes(|site| {
        site.take_snapshots();
        run(site, RESTORE);
        site.assert_restored(&HOSTS);
    });
    site.assert_lasts(&HOSTS);
    site.assert_restored(&HOSTS);
}

fn with_runner(site: &Site<'_>, job: &str) {
    site.run_for_each(job);
}

#[test]
fn packages_with_shamir_and_retry_join() {
    replace_and_restore(
        ["etcd-debian", "openbao-shamir"],
        "bao",
        "/etc/default/etcd",
        with_runner,
    );
}

#[test]
fn flags_with_log_directory_and_auto_unseal() {
    replace_and_restore(
        ["etcd-flags", "openbao-auto"],
        "bao",
        "/etc/systemd/system/etcd.service",
        with_runner,
    );
}

#[test]
fn yaml_on_a_mount_point_and_vault() {
    replace_and_restore(
        ["etcd-yaml", "vault"],
        "vault",
        "/etc/etcd/etcd.conf.yml",
        with_runner,
    );
}

/// Debian's etcd has the default layout, and this OpenBao needs an inspection.
#[test]
fn pasted_scripts_do_the_same() {
    replace_and_restore(
        ["etcd-debian", "openbao-auto"],
        "bao",
        "/etc/default/etcd",
        |site, job| {
            if job != RESTORE {
                let preview = site.json(&format!("{} --dry-run", job.replace("CLUSTER", "bao")));
                let check = preview["steps"][0]["command"].as_str().unwrap();
                for (host, error) in [
                    ("h1", "This script is for h4"),
                    ("h4", "quorate ctl inspect"),
                ] {
                    let failed = site.lab.run(host, check);
                    assert!(
                        failed.code == Some(1) && failed.stderr.contains(error),
                        "{failed:?}"
                    );
                }
                site.lab.ctl("inspect bao --host h4.lab.test").success();
            }
            for cluster in site.clusters {
                site.run_by_pasting(&job.replace("CLUSTER", cluster));
            }
        },
    );
}
