//! `sudo quorate check` finds what the service cannot do, and its advice works.

use crate::hosts::lab::Lab;

const CHECK: &str = "sudo quorate check";

fn append(lab: &Lab, file: &str, text: &str) {
    lab.run("ops", &format!("sudo tee -a {file} <<'END'\n{text}\nEND"))
        .success();
}

fn edit_unit(lab: &Lab, settings: &str) {
    append(
        lab,
        "/etc/systemd/system/quorate.service.d/override.conf",
        settings,
    );
    lab.run("ops", "sudo systemctl daemon-reload").success();
}

/// Expects that the check fails with this text, and passes after the commands that it prints.
fn follow_advice(lab: &Lab, expected: &str) {
    let failed = lab.run("ops", CHECK);
    assert_eq!(failed.code, Some(1), "{failed:?}");
    assert!(failed.stdout.contains(expected), "{failed:?}");
    for command in failed
        .stdout
        .lines()
        .filter(|line| line.starts_with("        "))
    {
        lab.run("ops", command).success();
    }
    let passed = lab.run("ops", CHECK).success();
    assert!(
        passed.contains("as the user quorate, with the sandbox"),
        "{passed}"
    );
}

#[test]
fn check_runs_as_service_and_its_advice_works() {
    let lab = Lab::start(&["etcd-debian"]);
    let run = |line: &str| lab.run("ops", line).success();

    // Only the sandbox keeps the service from this folder.
    run("sudo install -d -o quorate '/srv/raft snapshots'");
    append(
        &lab,
        "/etc/quorate/quorate.toml",
        "[[storage]]\nname = 'disk'\nurl = 'file:///srv/raft%20snapshots'\n\
         [[snapshots.schedules]]\nname = 'yearly'\nclusters = ['*']\ncron = '0 0 1 7 *'\nstorage = ['disk']\nallow_unencrypted = true",
    );
    run("sudo quorate reload");
    let snapshot = "schedule run yearly --reason test --wait";
    assert_eq!(lab.ctl(snapshot).code, Some(1));
    let shown = lab.ctl("show etcd --json").stdout;
    assert!(
        shown.contains("ReadWritePaths") && shown.contains(CHECK),
        "{shown}"
    );
    follow_advice(&lab, "ReadWritePaths");
    lab.ctl(snapshot).success();

    append(
        &lab,
        "/etc/quorate/quorate.toml",
        "[audit.retention]\nkeep = '400d'\narchive_dir = '/srv/audit/old'",
    );
    follow_advice(&lab, "Cannot write to /srv/audit/old");
    // The check has not removed the running server's folder.
    run("test -d /run/quorate");

    // Only the unit names these files, and only systemd can read the certificate.
    run("sudo install -m 600 /etc/quorate/etcd-client.pem /etc/lab/tls.pem");
    run("sudo install -m 600 /etc/quorate/etcd-client.key /etc/quorate/tls.key");
    edit_unit(
        &lab,
        "LoadCredential=cert:/etc/lab/tls.pem\n\
         Environment=QUORATE_SERVER__TLS__CERT_FILE=/run/credentials/quorate.service/cert\n\
         Environment=QUORATE_SERVER__TLS__KEY_FILE=%E/%N/tls.key",
    );
    run("! sudo systemctl restart quorate && sudo systemctl stop quorate");
    follow_advice(
        &lab,
        "server.tls.key_file  Cannot read /etc/quorate/tls.key",
    );
    run("sudo systemctl restart quorate");

    edit_unit(&lab, "ReadWritePaths=/srv/missing");
    let failed = lab.run("ops", CHECK);
    assert_eq!(failed.code, Some(1), "{failed:?}");
    assert!(failed.stderr.contains("/srv/missing"), "{failed:?}");
    assert_eq!(run("sudo find /run/systemd -name 'quorate-check-*'"), "");
}
