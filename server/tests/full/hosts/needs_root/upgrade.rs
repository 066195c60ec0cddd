//! Upgrades Quorate's package to a version with a trial migration, in the middle of a plan.

use quorate_test_base::{
    trial::{self, AUDIT_MIGRATION, ENDLESS_MIGRATION, STORE_MIGRATION, WAL_BYTES_IN_MIGRATION},
    wait,
};

use crate::hosts::{
    lab::{FIRST_HOSTS, Lab, Running},
    site::{Site, one_command},
};

const DATA: &str = "/var/lib/quorate";
/// Runs before each restart, and waits for the test.
const HOLD: &str = "touch /run/held; while test -e /run/held; do sleep 0.2; done";

/// Builds `NAME.deb` on `ops`: the lab's package with a higher version, and a program with more migrations.
fn build_package(lab: &Lab, name: &str, store_migration: &str) {
    lab.upload(&Lab::package(), "installed.deb");
    let appendix = trial::appendix(store_migration, AUDIT_MIGRATION);
    let build = format!(
        "sudo dpkg-deb --raw-extract installed.deb {name} &&
        printf %s '{appendix}' | sudo tee -a {name}/usr/bin/quorate &&
        sudo sed -i '/^Version:/s/$/+{name}/' {name}/DEBIAN/control &&
        sudo dpkg-deb -Znone --build {name} {name}.deb && sudo rm -r {name} installed.deb"
    );
    lab.run("ops", &build).success();
}

/// It ends when the service has started, or has failed to.
fn install<'a>(lab: &'a Lab, name: &str) -> Running<'a> {
    let dpkg = format!("sudo dpkg --force-confold --force-unsafe-io --install {name}.deb");
    lab.spawn("ops", &dpkg)
}

/// Restarts etcd with one command, and calls `upgrade` in the turn of the second member. That must end with the
/// package `trial`.
fn upgrade_during_a_plan(lab: &Lab, upgrade: impl Fn()) {
    let mut site = Site::of(lab, ["etcd"]);
    let restart = one_command(&format!("restart etcd --before '{HOLD}'"));
    let mut runner = lab.spawn("ops", &restart);
    let is_held = |host: &&str| lab.run(host, "test -e /run/held").code == Some(0);
    for turn in 1..=FIRST_HOSTS.len() {
        let mut held = None;
        wait::blocking_until("the next turn", wait::seconds(300).every_ms(500), || {
            assert!(!runner.has_ended(), "the runner has ended in turn {turn}");
            held = FIRST_HOSTS.into_iter().find(is_held);
            held.is_some()
        });
        if turn == 2 {
            upgrade();
        }
        lab.run(held.unwrap(), "sudo rm /run/held").success();
    }
    runner.wait().success();

    let plans = site.json("plans");
    assert_eq!(plans["items"].as_array().unwrap().len(), 1, "{plans}");
    assert_eq!(plans["items"][0]["state"], "succeeded", "{plans}");
    site.assert_members(&FIRST_HOSTS);
    let converted = format!(
        "import sqlite3; print(*sqlite3.connect('{DATA}/quorate.db').execute('SELECT trial FROM plans').fetchone())"
    );
    let converted = lab.run(
        "ops",
        &format!("sudo -u quorate python3 -I -c \"{converted}\""),
    );
    assert_eq!(converted.success().trim(), "1");
    let log = lab.run("ops", "sudo journalctl --unit quorate").success();
    let way_back = format!("quorate restore {DATA}/before-upgrade.tar.gz");
    assert!(log.contains(&way_back), "{log}");
    lab.run("ops", &format!("sudo quorate audit verify {DATA}"))
        .success();
}

#[test]
fn plan_succeeds_across_an_upgrade() {
    let lab = Lab::start(&["etcd-debian"]);
    build_package(&lab, "trial", STORE_MIGRATION);
    upgrade_during_a_plan(&lab, || {
        install(&lab, "trial").wait().success();
    });
}

#[test]
fn kill_during_the_migration_loses_nothing() {
    let lab = Lab::start(&["etcd-debian"]);
    build_package(&lab, "endless", ENDLESS_MIGRATION);
    build_package(&lab, "trial", STORE_MIGRATION);
    upgrade_during_a_plan(&lab, || {
        let installing = install(&lab, "endless");
        let has_written = format!(
            "test \"$(sudo stat --format %s {DATA}/quorate.db-wal)\" -gt {WAL_BYTES_IN_MIGRATION}"
        );
        wait::blocking_until("the migration has written", wait::seconds(300), || {
            lab.run("ops", &has_written).code == Some(0)
        });
        // Otherwise systemd would start the endless migration again.
        let kill = "sudo kill -KILL $(systemctl show --property MainPID --value quorate) &&
            sudo systemctl stop quorate";
        lab.run("ops", kill).success();
        installing.wait().success();
        install(&lab, "trial").wait().success();
    });
}
