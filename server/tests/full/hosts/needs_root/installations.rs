//! The lab itself: each installation works, and the lab's clients notice an outage.

use quorate_test_base::wait;
use serde_json::Value;

use crate::hosts::lab::{FIRST_HOSTS, Lab};

fn assert_survives_reboot(lab: &Lab, clusters: [&str; 2]) {
    let writers = clusters.map(|cluster| {
        lab.put(cluster, "before", "kept");
        (cluster, lab.start_writer(cluster))
    });
    let _person = lab.keep_unsealing();
    lab.reboot_all();
    for (cluster, writer) in writers {
        let written = writer.stop();
        assert!(written.longest_gap.as_secs() >= 5, "no outage of {cluster}");
        lab.assert_healthy(cluster, &FIRST_HOSTS, &written.keys);
        assert_eq!(lab.get(cluster, "before").as_deref(), Some("kept"));
        assert_eq!(lab.get(cluster, "never"), None);
    }
    wait::blocking_until("both are ok", wait::seconds(120).every_ms(2_000), || {
        let list: Value = lab.ctl("clusters --json").success().parse().unwrap();
        (0..2).all(|index| list["items"][index]["verdict"] == "ok")
    });
}

#[test]
fn debian_etcd_and_shamir_survive_a_reboot() {
    let lab = Lab::start(&["etcd-debian", "openbao-shamir"]);
    lab.new_host("h4");
    lab.run("h4", "sudo test -d /var/lib/etcd/default/member")
        .success();
    lab.power_off("h4");
    assert_survives_reboot(&lab, ["etcd", "bao"]);
}

#[test]
fn flags_and_auto_unseal_survive_a_reboot() {
    let lab = Lab::start(&["etcd-flags", "openbao-auto"]);
    lab.slow_shutdown("h1", 5);
    assert_survives_reboot(&lab, ["etcd", "bao"]);
}

#[test]
fn yaml_and_vault_survive_power_cut_and_reboot() {
    let lab = Lab::start(&["etcd-yaml", "vault"]);
    lab.power_off("h2");
    wait::blocking_until("a notification", wait::seconds(120).every_ms(2_000), || {
        lab.notifications()
            .iter()
            .any(|body| body.to_string().contains("h2"))
    });
    lab.power_on("h2");
    lab.unseal(&["h2"]);
    assert_survives_reboot(&lab, ["etcd", "vault"]);
    lab.run(
        "h2",
        "mountpoint /srv/etcd && sudo test -d /srv/etcd/lost+found",
    )
    .success();
}
