//! A service's user, another local user and the server try to turn a job against the host.

use crate::hosts::{
    lab::{FIRST_HOSTS, Lab},
    site::{Site, one_command},
};

const SETTINGS: &str = "/etc/etcd/etcd.conf.yml";
/// Valid settings of etcd, so that a job would have something to edit.
const VICTIM: &str = "/etc/victim/file";

/// Creates root's file, and returns [`state_of`] the host.
fn add_victim(lab: &Lab, host: &str) -> String {
    lab.run(host, &format!("sudo install -D -m 644 {SETTINGS} {VICTIM}"))
        .success();
    state_of(lab, host)
}

/// Of root's file, its directory, and sshd.
fn state_of(lab: &Lab, host: &str) -> String {
    let files = format!("stat -c '%n %i %U %a %z' /etc/victim {VICTIM} && sha256sum {VICTIM}");
    let sshd = "systemctl show -p InvocationID,ActiveState,UnitFileState,DropInPaths ssh";
    lab.run(host, &format!("{files} && {sshd}")).success()
}

#[track_caller]
fn assert_refused(lab: &Lab, arguments: &str, cause: &str) {
    let ended = lab.run("ops", &one_command(arguments));
    assert!(
        matches!(ended.code, Some(1 | 3)) && ended.stdout.contains(cause),
        "{ended:?}"
    );
}

#[test]
fn planted_links_do_not_reach_a_file_of_root() {
    let lab = Lab::start(&["etcd-yaml", "openbao-shamir"]);
    let mut site = Site::new(&lab, "bao");
    site.stop_writers();
    lab.new_host("h4");
    let before = ["h1", "h4"].map(|host| add_victim(&lab, host));
    let as_etcd = |line: &str| {
        lab.run("h4", &format!("sudo -u etcd sh -c '{line}'"))
            .success()
    };
    lab.run("h4", "sudo chown -R etcd /etc/etcd").success();
    let replace = "replace etcd h3 --with h4.lab.test";

    as_etcd("ln -s /etc/victim /srv/etcd/.quorate");
    assert_refused(&lab, replace, "link");
    as_etcd("rm /srv/etcd/.quorate");

    as_etcd(&format!(
        "mv {SETTINGS} {SETTINGS}.own && ln -s {VICTIM} {SETTINGS}"
    ));
    assert_refused(&lab, replace, "link");
    as_etcd(&format!("mv {SETTINGS}.own {SETTINGS}"));

    // The job's folder gives its name away. The backup's link dangles, so that the backup is written.
    let plant = format!(
        "until job=$(cat /srv/etcd/.quorate/latest 2>/dev/null); do sleep 0.01; done; \
         ln -s /etc/victim/new {SETTINGS}.before-$job && ln -s {VICTIM} {SETTINGS}.new-$job"
    );
    let attacker = lab.spawn("h4", &format!("sudo -u etcd sh -c '{plant}'"));
    site.run(replace);
    attacker.wait().success();
    lab.assert_healthy("etcd", &["h1", "h2", "h4"], &[]);

    lab.power_off("h2");
    lab.power_off("h3");
    site.await_view("bao", |view| {
        view["quorum"]["answering"] == 1 && view["leader"]["status"] != "agreed"
    });
    lab.run(
        "h1",
        &format!("sudo -u openbao ln -s {VICTIM} /opt/openbao/data/raft/peers.json"),
    )
    .success();
    site.run("recover bao --gone h2.lab.test h3.lab.test");
    lab.assert_healthy("bao", &["h1"], &[]);
    assert_eq!(["h1", "h4"].map(|host| state_of(&lab, host)), before);
}

#[test]
fn foreign_folder_and_foreign_unit_are_refused() {
    let lab = Lab::start(&["etcd-yaml", "openbao-shamir"]);
    let site = Site::new(&lab, "bao");
    let before = FIRST_HOSTS.map(|host| add_victim(&lab, host));
    let processes = || FIRST_HOSTS.map(|host| lab.run(host, "pidof etcd bao").success());
    let running = processes();

    site.take_snapshots();
    let restore = "recover etcd --from-snapshot latest";
    let preview = site.json(&format!("{restore} --dry-run"));
    let mut steps = preview["steps"].as_array().unwrap().iter();
    let job = steps.find_map(|step| step["machine_task"]["job"].as_str());
    let folder = format!("/var/tmp/quorate-{}", job.unwrap());
    let plant = format!("mkdir -m 777 {folder} && ln -s {VICTIM} {folder}/h1.snap");
    lab.run("h1", &format!("sudo -u nobody sh -c '{plant}'"))
        .success();
    assert_refused(&lab, restore, "not your private folder");
    assert_eq!(
        lab.run("h1", &format!("find {folder} -type f")).success(),
        ""
    );

    let configure = r#"echo 'unit = "ssh"' | sudo tee -a /etc/quorate/quorate.d/bao.toml"#;
    lab.run("ops", &format!("{configure} && sudo quorate reload"))
        .success();
    site.await_view("bao", |view| view["verdict"] == "ok");
    assert_refused(&lab, "restart bao", "does not start a server of bao");
    assert_refused(
        &lab,
        "replace bao h3 --with h3.lab.test",
        "does not start a server of bao",
    );

    assert_eq!(processes(), running);
    assert_eq!(FIRST_HOSTS.map(|host| state_of(&lab, host)), before);
}
