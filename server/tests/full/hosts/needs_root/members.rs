//! Replaces, adds, removes and upgrades members, each with one command.

use crate::hosts::{
    lab::{FIRST_HOSTS, Lab},
    site::{Site, advice_for, one_command},
};

#[test]
fn replaces_a_dead_host_and_a_member_on_its_own_machine() {
    let lab = Lab::start(&["etcd-debian", "openbao-shamir"]);
    let mut site = Site::new(&lab, "bao");
    lab.new_host("h4");
    site.lose(&["h2"]);
    let replace = "replace --host h2.lab.test --with h4.lab.test";
    let refused = lab.run("ops", &one_command(replace));
    assert!(refused.stdout.contains("--gone h2.lab.test"), "{refused:?}");
    assert_eq!(site.json("plans")["items"].as_array().unwrap().len(), 0);

    let output = site.run(&format!("{replace} --gone h2.lab.test"));
    assert!(output.contains("configuration management"), "{output}");
    site.assert_lasts(&["h1", "h3", "h4"]);
    // The tests of reboots rely on this receiver.
    let names_host = |body: &serde_json::Value| body.to_string().contains("h2");
    assert!(lab.notifications().iter().any(names_host));
    let audit = lab.ctl("audit --cluster etcd --actor admin").success();
    assert!(
        audit
            .lines()
            .any(|line| ["Start etcd", "h4.lab.test", "succeeded"]
                .iter()
                .all(|word| line.contains(word))),
        "{audit}"
    );

    // A removed etcd exits by itself.
    lab.run("ops", "sudo systemctl restart quorate").success();
    lab.power_on("h2");
    let view = site.await_view("bao", |view| advice_for(view, "h2").is_some());
    site.paste("h2", advice_for(&view, "h2").unwrap());
    site.await_view("bao", |view| advice_for(view, "h2").is_none());
    lab.run("h2", "! sudo systemctl start openbao && ! pidof bao")
        .success();
    lab.power_off("h2");

    site.run_for_each("replace CLUSTER h3 --with h3.lab.test");
    lab.run("h3", "sudo sh -c 'ls /var/lib/etcd/default/.quorate/*/former/member /opt/openbao/data/.quorate/*/former/vault.db'").success();
    site.assert_lasts(&["h1", "h3", "h4"]);
}

#[test]
fn grows_to_five_and_shrinks() {
    let lab = Lab::start(&["etcd-debian", "openbao-shamir"]);
    let mut site = Site::new(&lab, "bao");
    lab.new_host("h4");
    lab.new_host("h5");
    site.run_for_each("resize CLUSTER --voters 5 --with h4.lab.test h5.lab.test");
    site.assert_lasts(&["h1", "h2", "h3", "h4", "h5"]);

    site.run_for_each("resize CLUSTER --voters 3 --remove h1 h2");
    lab.run("h1", "sudo dpkg -i /opt/lab/etcd-server.deb")
        .success();
    site.assert_lasts(&["h3", "h4", "h5"]);
    site.assert_off("h1");
    site.assert_off("h2");
}

#[test]
fn upgrades_both_clusters() {
    let lab = Lab::start(&["etcd-flags", "openbao-shamir@bao-2.6"]);
    let mut site = Site::new(&lab, "bao");
    let upgrades = [
        ("etcd", "3.7", "etcd-3.7", "/usr/local/bin"),
        ("bao", "2.7", "bao", "/usr/bin"),
    ];
    for (cluster, version, program, folder) in upgrades {
        let install = format!("install /opt/lab/programs/{program} {folder}/{cluster}");
        site.run(&format!(
            "restart {cluster} --version {version} --before '{install}'"
        ));
        for host in FIRST_HOSTS {
            let running = lab.run(
                host,
                &format!("sudo /proc/$(pidof {cluster})/exe --version"),
            );
            assert!(running.success().contains(&format!("{version}.")), "{host}");
        }
    }
    site.assert_lasts(&FIRST_HOSTS);
}
