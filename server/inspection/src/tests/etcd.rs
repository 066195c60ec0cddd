use super::*;

#[test]
fn debian_file_overrides_variables_of_the_unit() {
    let properties = "Environment=DAEMON_ARGS= ETCD_NAME=host \"NOTE=a ETCD_WAL_DIR=/b\" ETCD_DATA_DIR=ROOT/default\n\
        EnvironmentFiles=ROOT/missing (ignore_errors=yes)\nEnvironmentFiles=ROOT/env (ignore_errors=yes)\n\
        DropInPaths=/etc/systemd/system/db.service.d/limits.conf";
    let found = Machine::new(Kind::Etcd, "etcd $DAEMON_ARGS", properties)
        .with("env", "## The member's name\n# ETCD_DATA_DIR=\"/old\"\nETCD_NAME=\"one\"\nPASSWORD=hunter2\n\
            DAEMON_ARGS=\"--initial-advertise-peer-urls 'https://h1:2380,https://[fd00::1]:2380' \\\n --debug\"\n")
        .with("default/member/snap/db", "data")
        .inspect().unwrap();
    assert_eq!(found.member_name.unwrap(), "one");
    assert_eq!(
        (found.data_dir.as_str(), found.log_dir),
        ("ROOT/default", None)
    );
    assert_eq!(
        found.raft_addresses,
        ["https://h1:2380", "https://[fd00::1]:2380"]
    );
    assert_eq!(
        found.unit_files,
        [
            "/lib/systemd/system/db.service",
            "/etc/systemd/system/db.service.d/limits.conf",
            "ROOT/env"
        ]
    );
    assert!(found.has_data && found.starts_at_boot && !found.is_running);
}

#[test]
fn finds_directories_in_each_spelling() {
    let files = "EnvironmentFiles=ROOT/a.env (ignore_errors=no)\nEnvironmentFiles=ROOT/b.env (ignore_errors=no)";
    for (command, properties, data, log) in [
        ("etcd", "", "ROOT/default.etcd", None),
        ("etcd-v3.5.9 -name n1", "", "ROOT/n1.etcd", None),
        (
            "etcd --client-cert-auth --data-dir ROOT/d/ -wal-dir=./w",
            "",
            "ROOT/d",
            Some("ROOT/w"),
        ),
        (
            "etcd --data-dir=a --wal-dir  --data-dir=b",
            "",
            "ROOT/b",
            None,
        ),
        (
            "etcd --data-dir=d --wal-dir=d/member/wal",
            "",
            "ROOT/d",
            None,
        ),
        (
            "etcd --data-dir=${BASE}/${N} $NONE",
            "Environment=BASE=ROOT N=7",
            "ROOT/7",
            None,
        ),
        ("etcd --data-dir=link/d", "", "ROOT/disk/d", None),
        ("etcd", files, "ROOT/second", Some("ROOT/w")),
        (
            "etcd",
            &format!("{files}\nUnsetEnvironment=ETCD_WAL_DIR"),
            "ROOT/second",
            None,
        ),
        (
            "etcd --config-file c.yml --wal-dir=ignored",
            files,
            "ROOT/yaml",
            None,
        ),
        (
            "etcd --data-dir=ignored",
            "Environment=ETCD_CONFIG_FILE=ROOT/c.yml",
            "ROOT/yaml",
            None,
        ),
    ] {
        let machine = Machine::new(Kind::Etcd, command, properties)
            .with("a.env", "ETCD_DATA_DIR=first\nETCD_WAL_DIR=w\nETCD_PROXY=off\nETCD_FORCE_NEW_CLUSTER=false")
            .with("b.env", "ETCD_DATA_DIR=second")
            .with("c.yml", "---\nname: 1\ndata-dir: 'yaml' # a disk\nwal-dir:\ndiscovery:\nforce-new-cluster: false\n\
                log-outputs: [stderr]\npeer-transport-security:\n  data-dir: nested\n");
        symlink("disk", machine.path("link")).unwrap();
        let found = machine.inspect().unwrap();
        assert_eq!(
            (found.data_dir.as_str(), found.log_dir.as_deref()),
            (data, log),
            "{command}"
        );
        assert!(!found.has_data);
    }
}

#[test]
fn refuses_unsafe_settings_without_quoting_them() {
    for (command, properties, words) in [
        (
            "etcd --force-new-cluster --name a",
            "",
            "force-new-cluster is on",
        ),
        (
            "etcd",
            "Environment=ETCD_FORCE_NEW_CLUSTER=1",
            "force-new-cluster is on",
        ),
        (
            "etcd --config-file=forced.yml",
            "",
            "force-new-cluster is on",
        ),
        (
            "etcd --name a",
            "Environment=ETCD_NAME=a",
            "ETCD_NAME is also set",
        ),
        ("etcd --data-dir /my hunter2", "", "a value with a space"),
        ("etcd --data-dir ${STATE_DIRECTORY}/d", "", "data_dir"),
        ("etcd --data-dir /", "", "data_dir"),
        ("etcd --data-dir a/../b", "", "data_dir"),
        ("etcd --data-dir broken.yml", "", "not a directory"),
        ("etcd --name a;hunter2 --data-dir d", "", "member_name"),
        (
            "etcd --advertise-client-urls http://\u{1b}hunter2",
            "",
            "advertise-client-urls",
        ),
        ("etcd", "WorkingDirectory=~", "Make it absolute"),
        (
            "etcd --config-file=broken.yml",
            "",
            "ROOT/broken.yml as YAML",
        ),
        (
            "etcd --config-file=large.yml",
            "",
            "ROOT/large.yml is too large",
        ),
        (
            "etcd --config-file=missing.yml",
            "",
            "cannot read ROOT/missing.yml",
        ),
        ("etcd --config-file=/dev/zero", "", "cannot read /dev/zero"),
        ("etcd --config-file=bin", "", "not a file"),
        (
            "etcd --config-file=';exit;'\u{1b}",
            "",
            "unusual characters",
        ),
    ] {
        Machine::new(Kind::Etcd, command, properties)
            .with("forced.yml", "force-new-cluster: True")
            .with("broken.yml", "token: [hunter2")
            .with("large.yml", &"# comment\n".repeat(7_000))
            .assert_refused(words);
    }
}

#[test]
fn running_process_must_use_the_configured_directories() {
    let log = "0000000000000000-0000000000000000.wal";
    for (open, is_accepted) in [
        ("d/member/snap/db", true),
        ("old/member/snap/db", false),
        (&format!("w/{log}"), true),
        (&format!("d/member/wal/{log}"), false),
    ] {
        let machine =
            Machine::new(Kind::Etcd, "etcd --data-dir d --wal-dir w", "").with(open, "data");
        let file = fs::File::open(machine.path(open)).unwrap();
        let mut process = Command::new("sleep").arg("60").stdin(file).spawn().unwrap();
        let properties = fs::read_to_string(machine.path("properties")).unwrap();
        let result = machine
            .with(
                "properties",
                &format!("MainPID={}\n{properties}", process.id()),
            )
            .inspect();
        process.kill().unwrap();
        process.wait().unwrap();
        match result {
            Ok(found) => assert!(is_accepted && found.is_running, "{open}"),
            Err(text) => assert!(!is_accepted && text.contains(open), "{text}"),
        }
    }
}

#[test]
fn restore_tool_must_restore_and_have_the_version() {
    // The stand-in for etcd is /bin/true.
    for (version, help, is_missing) in [
        ("/bin/true --version", "--skip-hash-check", false),
        ("/bin/true --version", "unknown command", true),
        ("echo etcdutl version: 3.5.1", "--skip-hash-check", true),
    ] {
        let tool = format!("#!/bin/sh\nif [ $1 = version ]; then {version}; else echo {help}; fi");
        let machine =
            Machine::new(Kind::Etcd, "etcd --data-dir ROOT/data", "").with("bin/etcdutl", &tool);
        let found = machine.inspect().unwrap();
        assert_eq!(
            found.missing_tool.is_some(),
            is_missing,
            "{tool}: {found:?}"
        );
    }
}
