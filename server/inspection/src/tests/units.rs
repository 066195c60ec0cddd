use super::*;

#[test]
fn refuses_units_that_it_cannot_follow() {
    for (properties, words) in [
        ("LoadState=masked", "systemctl unmask db.service"),
        ("LoadState=bad-setting", "systemctl status"),
        ("Id=real.service", "to real.service"),
        ("NeedDaemonReload=yes", "daemon-reload"),
        ("Transient=yes", "transient"),
        ("DynamicUser=yes", "DynamicUser="),
        ("RootDirectory=/jail", "RootDirectory="),
        ("BindPaths=/a:/b:rbind", "BindPaths="),
        (
            "ExecStartEx={ path=/etcd ; argv[]=/etcd ; flags=privileged ; pid=0 }",
            "a prefix",
        ),
        (
            "EnvironmentFiles=/etc/*.env (ignore_errors=yes)",
            "a pattern",
        ),
        (
            "EnvironmentFiles=ROOT/env (ignore_errors=no)",
            "environment file ROOT/env",
        ),
        ("User=no-such-user", "does not exist"),
    ] {
        Machine::new(Kind::Etcd, "etcd", properties).assert_refused(words);
    }
}

#[test]
fn reads_and_runs_nothing_of_another_service() {
    for (kind, command) in [
        (Kind::Etcd, "sshd -D"),
        (Kind::Etcd, "etcd"),
        (Kind::Etcd, "etcdctl"),
        (Kind::Etcd, "etcd grpc-proxy start"),
        (Kind::Etcd, "bash -c etcd"),
        (Kind::Vault, "docker run -e TOKEN=hunter2 vault server"),
        (Kind::Vault, "vault agent -config=env"),
        (Kind::Vault, "bao server -config=env"),
    ] {
        let machine = Machine::new(
            kind,
            command,
            "EnvironmentFiles=ROOT/env (ignore_errors=no)",
        )
        .with("env", SECRET)
        .with(command.split(' ').next().unwrap(), "#!/bin/sh\n");
        machine.assert_refused(if command == "etcd" {
            "is a script"
        } else {
            "does not start a server"
        });
        for output in machine.outputs.borrow().iter() {
            let report = Report::parse(output).unwrap();
            assert_eq!(
                ["content", "variables", "version"].map(|key| report.find(key)),
                [None; 3]
            );
        }
    }
}

#[test]
fn unknown_unit_names_those_of_the_backend() {
    let units = [("secrets", "bao", "server"), ("agent", "bao", "agent"), ("ssh", "sshd", "-D")].map(|(unit, program, mode)| {
        format!("ExecStart={{ path=/bin/{program} ; argv[]=/bin/{program} {mode} -config=/c ; pid=0 }}\nId={unit}.service\n")
    });
    Machine::new(Kind::Openbao, "none", "LoadState=not-found")
        .with("units", &units.join("\n"))
        .assert_refused("set `unit` in [clusters.hosts]. These units run bao there: secrets.");
}

#[test]
fn disabled_or_kept_off_unit_stays_off() {
    for properties in [
        "UnitFileState=disabled",
        "UnitFileState=enabled-runtime",
        "DropInPaths=/etc/systemd/system/db.service.d/quorate-keep-off.conf",
    ] {
        assert!(
            !Machine::new(Kind::Etcd, "etcd", properties)
                .inspect()
                .unwrap()
                .starts_at_boot
        );
    }
}

#[test]
fn data_volume_must_be_mounted() {
    let machine = |findmnt: &str| {
        Machine::new(Kind::Etcd, "etcd --data-dir disk/etcd", "").with(
            "bin/findmnt",
            &format!("#!/bin/sh\necho \"$*\" | grep -e '{findmnt} ROOT/disk$'"),
        )
    };
    machine("--mountpoint").inspect().unwrap();
    machine("--fstab --mountpoint").assert_refused("ROOT/disk is in /etc/fstab");
}

#[test]
fn reads_environment_files_as_systemd_does() {
    for (text, expected) in [
        ("  A = b c \r\n", Some("b c")),
        ("A=b # c", Some("b # c")),
        ("A=b\\\nc", Some("bc")),
        ("A='b\\'\"\\\"$c\\n\"", Some("b\\\"$c\\n")),
        ("B=it's\nA=1\nword\nA=2", Some("2")),
        ("B=\"\nA=1\n\"", None),
        ("export A=1\n;A=1\n#A=1", None),
    ] {
        assert_eq!(
            words::environment_file(text).get("A").map(String::as_str),
            expected,
            "{text}"
        );
    }
}

#[test]
fn finds_the_version_in_the_first_line() {
    for (output, expected) in [
        ("etcd Version: 3.4.23\nGo Version: go1.19", Some("3.4.23")),
        ("Vault v2.0.1+ent (abc), built 2026-01-01", Some("2.0.1")),
        ("OpenBao v2.7.2-beta1", Some("2.7.2")),
        ("1.\u{1b}\n1.2", None),
    ] {
        assert_eq!(version(output).as_deref(), expected);
    }
}

#[test]
fn refuses_cut_or_damaged_output() {
    for output in [
        "",
        "quorate file YQ==\n",
        "quorate file !\nquorate end eWVz\n",
    ] {
        assert!(Report::parse(output).is_err());
    }
}

mod needs_root {
    use super::*;

    #[test]
    fn settings_cannot_lead_to_files_of_root() {
        let machine = Machine::new(Kind::Etcd, "etcd --config-file c.yml", "User=nobody")
            .with("c.yml", "data-dir: /etc");
        let permit = |name: &str, mode| {
            fs::set_permissions(machine.path(name), fs::Permissions::from_mode(mode)).unwrap()
        };
        permit("", 0o755);
        machine.assert_refused("/etc is not a directory of the user nobody");
        permit("c.yml", 0o640);
        machine.assert_refused("nobody cannot read");
    }
}
