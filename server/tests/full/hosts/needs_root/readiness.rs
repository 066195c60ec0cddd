//! Takes away each precondition in turn, and follows the step of its line. Then the emergency happens.

use quorate_domain::text::quoted;
use serde_json::Value;

use crate::hosts::{lab::Lab, readiness::await_line, site::Site};

const PUBLIC_KEY: &str = "age1zvkyg2lqzraa2lnjvqej32nkuu0ues2s82hzrye869xeexvn73equnujwj";

/// Does what the only step of `line` says, as a person on `ops` would.
fn follow(site: &Site<'_>, line: &Value) {
    let [step] = &line["next_steps"].as_array().unwrap()[..] else {
        panic!("{line}")
    };
    let text = step["text"].as_str().unwrap();
    let mut given = step["command"].as_str().unwrap_or_default().to_owned();
    eprintln!("{}\n{text}\n{given}\n", line["text"]);
    let Some(file) = text
        .split(' ')
        .find(|word| word.starts_with("/etc/quorate/"))
    else {
        site.paste(
            "ops",
            &format!("WEBHOOK_URL=http://127.0.0.1:9000/ AGE_PUBLIC_KEY={PUBLIC_KEY}\n{given}"),
        );
        return;
    };
    for zone in ["rack-1", "rack-2", "rack-3"] {
        given = given.replacen("REPLACE_WITH_ZONE", zone, 1);
    }
    let file = file.trim_end_matches([',', '.']);
    let literals: Vec<&str> = text.split('`').skip(1).step_by(2).collect();
    let before = site.paste("ops", &format!("sudo cat {file}"));
    let after = if text.contains("this below") {
        before.replace(literals[0], &format!("{}\n{given}", literals[0]))
    } else if text.contains("after the block") {
        format!("{before}\n{given}\n")
    } else {
        assert!(text.contains("remove `"), "{text}");
        before.replace(literals[0], "")
    };
    site.paste(
        "ops",
        &format!("printf %s {} | sudo tee {file}", quoted(&after)),
    );
    for command in literals
        .iter()
        .filter(|literal| literal.contains("quorate "))
    {
        site.paste("ops", command);
    }
}

#[track_caller]
fn complete(site: &Site<'_>, cluster: &str, code: &str, state: &str, cause: &str) {
    follow(site, &await_line(site, cluster, code, state, cause));
    await_line(site, cluster, code, "ready", "");
}

fn edit(site: &Site<'_>, file: &str, sed: &str) {
    site.paste(
        "ops",
        &format!("sudo sed -i '{sed}' /etc/quorate/{file}.toml && sudo quorate reload"),
    );
}

/// The real command agrees with a line that is missing.
#[track_caller]
fn assert_refuses(site: &Site<'_>, job: &str, cause: &str) {
    let ended = site.lab.ctl(&format!("{job} --reason drill --yes 2>&1"));
    assert!(
        ended.code != Some(0) && ended.stdout.contains(cause),
        "{ended:?}"
    );
}

fn complete_settings(site: &Site<'_>, cluster: &str, unit: &str) {
    let file = &format!("quorate.d/{cluster}");
    let replace = &format!("replace {cluster} h2.lab.test --with h4.lab.test");
    complete(site, cluster, "restart", "unknown", "no inspection");
    complete(site, cluster, "zone-loss", "unknown", "zones");
    await_line(site, cluster, "restore", "missing", "no snapshot");
    complete(site, cluster, "snapshot", "missing", "no snapshot");
    if cluster == "etcd" {
        // The lab does not have the secret key. Another test restores encrypted snapshots.
        let plain = "s/^encrypt_to.*/allow_unencrypted = true/";
        edit(site, "quorate.d/etcd.snapshots", plain);
        let take = "snapshot etcd --reason drill --yes --wait";
        site.lab.ctl(take).success();
    }

    edit(site, file, "/^join_allowed/d");
    assert_refuses(site, replace, "join_allowed");
    assert_eq!(site.lab.ctl("readiness").code, Some(1));
    complete(site, cluster, "replace", "missing", "join_allowed");

    edit(site, file, r"/^\[clusters.hosts/,$d");
    for code in ["restart", "restore"] {
        await_line(site, cluster, code, "missing", "stop and start");
    }
    complete(site, cluster, "replace", "missing", "stop and start");

    edit(site, file, "/^name =/a read_only = true");
    await_line(site, cluster, "replace", "missing", "Read-only");
    assert_refuses(site, replace, "ead-only");
    complete(site, cluster, "restore", "missing", "Read-only");

    site.paste("h3", &format!("sudo systemctl disable {unit}"));
    site.lab.ctl(&format!("inspect {cluster}")).success();
    complete(site, cluster, "restart", "missing", "at boot on h3");
}

fn complete_permissions(site: &Site<'_>) {
    site.paste(
        "ops",
        r#"export VAULT_ADDR=$(lab-client address bao)
        bao policy read quorate | sed '/remove-peer/d; s/"read", "update"/"read"/' | bao policy write quorate -"#,
    );
    let replace = await_line(site, "bao", "replace", "missing", "not allowed to remove");
    let restore = await_line(site, "bao", "restore", "missing", "not allowed to restore");
    assert_refuses(
        site,
        "replace bao h2.lab.test --with h4.lab.test",
        "remove-peer",
    );
    assert_refuses(site, "recover bao --from-snapshot latest", "`update`");
    follow(site, &replace);
    follow(site, &restore);
    for code in ["replace", "restore"] {
        await_line(site, "bao", code, "ready", "");
    }
}

fn complete_tool(site: &Site<'_>) {
    site.paste("h1", "sudo mv /usr/bin/etcdctl .");
    site.lab.ctl("inspect etcd").success();
    let line = await_line(site, "etcd", "restore", "missing", "missing on h1");
    assert!(line.to_string().contains("Install etcdctl 3.4"), "{line}");
    site.paste("h1", "sudo install etcdctl /usr/bin/");
    follow(site, &line);
    await_line(site, "etcd", "restore", "ready", "");
}

fn complete_receiver(site: &Site<'_>) {
    site.paste(
        "ops",
        "sudo systemctl stop receiver && ! sudo quorate notify test on-call",
    );
    let line = await_line(site, "etcd", "notify", "missing", "did not accept");
    site.paste(
        "ops",
        "sudo systemctl start receiver && until (: </dev/tcp/127.0.0.1/9000); do sleep 0.2; done",
    );
    follow(site, &line);
    await_line(site, "etcd", "notify", "ready", "on-call");

    edit(site, "quorate", r"/^\[\[notify/,$d");
    complete(site, "etcd", "notify", "missing", "No receiver");
}

#[test]
fn each_step_repairs_and_ready_clusters_recover() {
    let lab = Lab::start(&["etcd-debian", "openbao-shamir"]);
    let mut site = Site::new(&lab, "bao");
    site.stop_writers();
    complete_settings(&site, "etcd", "etcd");
    complete_settings(&site, "bao", "openbao");
    complete_permissions(&site);
    complete_tool(&site);
    complete_receiver(&site);
    for cluster in site.clusters {
        let printed = lab.ctl(&format!("readiness {cluster}")).success();
        eprintln!("{printed}");
        assert!(printed.contains("7 of 7 ready"));
        lab.put(cluster, "late", "written");
    }

    // The snapshots are those that `complete_settings` has taken.
    site.run_for_each("recover CLUSTER --from-snapshot latest");
    site.assert_restored(&["h1", "h2", "h3"]);
    site.assert_members(&["h1", "h2", "h3"]);

    lab.new_host("h4");
    site.lose(&["h2"]);
    for cluster in site.clusters {
        await_line(&site, cluster, "member-loss", "missing", "No failure");
        await_line(&site, cluster, "zone-loss", "missing", "rack-");
        await_line(&site, cluster, "replace", "ready", "");
    }
    site.run_for_each("replace CLUSTER h2.lab.test --with h4.lab.test --gone h2.lab.test");
    site.assert_lasts(&["h1", "h3", "h4"]);
    for cluster in site.clusters {
        await_line(&site, cluster, "member-loss", "ready", "");
        complete(&site, cluster, "restart", "unknown", "no inspection");
    }
}
