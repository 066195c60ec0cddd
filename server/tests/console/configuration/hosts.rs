//! The keys for maintenance and plans.

use quorate_model::Deployment;

use super::*;

fn cluster(kind: &str, lines: &str) -> String {
    format!("[[clusters]]\nname = \"a\"\nkind = \"{kind}\"\nseeds = [\"http://a:1\"]\n{lines}\n")
}

#[test]
fn templates_keep_the_braces_of_the_shell() {
    let start = "start-etcd {name} ${HOME} '{{.ID}}' && { true; }";
    let lines = format!("[clusters.hosts]\nstart = \"{start}\"");
    let configuration = Configuration::parse(&cluster("etcd", &lines), []).unwrap();
    let Deployment::Custom(hosts) = &configuration.clusters[0].registration.hosts.deployment else {
        panic!("custom is the default")
    };
    assert_eq!(hosts.start.as_deref(), Some(start));
}

#[test]
fn systemd_defaults_to_the_unit_of_the_package() {
    for (kind, line, unit) in [
        ("etcd", "", "etcd"),
        ("openbao", "", "openbao"),
        ("vault", "", "vault"),
        (
            "etcd",
            "hosts.unit = \"etcd@events.service\"",
            "etcd@events",
        ),
    ] {
        let text = cluster(kind, &format!("hosts.deployment = \"systemd\"\n{line}"));
        let configuration = Configuration::parse(&text, []).unwrap();
        let unit = unit.to_owned();
        assert_eq!(
            configuration.clusters[0].registration.hosts.deployment,
            Deployment::Systemd { unit }
        );
    }
    let found = errors(&cluster("raftadmin", "hosts.deployment = \"systemd\""));
    assert!(found.concat().contains("cannot inspect"), "{found:?}");
}

#[test]
fn defragmentation_needs_only_a_valid_schedule() {
    let text = cluster("etcd", "defragment.schedule = \"0 3 * * *\"");
    let configuration = Configuration::parse(&text, []).unwrap();
    let schedule = configuration.clusters[0].defragment.as_ref().unwrap();
    assert_eq!(schedule.min_unused_percent, 45);
    assert_eq!(schedule.min_unused_bytes, 100 * 1024 * 1024);
    let found = errors(&cluster("etcd", "defragment.schedule = \"nightly\""));
    let expected = "clusters[0].defragment.schedule: expected five fields";
    assert!(found[0].starts_with(expected), "{found:?}");
}

#[test]
fn invalid_keys_name_the_expected_value() {
    for (line, expected) in [
        (
            "hosts.deployment = \"kubeadm\"",
            "hosts.deployment: kubeadm does not run openbao; set stop and start instead",
        ),
        (
            "hosts.deployment = \"helm\"",
            "hosts.deployment: expected \"systemd\", \"kubeadm\", \"statefulset\" or \"custom\"; found \"helm\"",
        ),
        (
            "hosts.unit = \"bao\"",
            "hosts.unit: needs deployment = \"systemd\"",
        ),
        (
            "hosts = { deployment = \"systemd\", unit = \"bao*\" }",
            "hosts.unit: expected the name of a service: letters, digits and -_.@",
        ),
        (
            "hosts = { deployment = \"systemd\", stop = \"true\" }",
            "hosts.stop: not used with deployment = \"systemd\"; remove it",
        ),
        (
            "hosts.start = \"bao server {options}\"",
            "hosts.start: unknown placeholder {options}; expected {name} or {host}",
        ),
        (
            "hosts.namespace = \"{name}\"",
            "hosts.namespace: expected a name of Kubernetes: small letters, digits and -",
        ),
        (
            "hosts.stop = \"true\\rfalse\"",
            "hosts.stop: expected one line of text without control characters",
        ),
        (
            "defragment.schedule = \"0 3 * * *\"",
            "defragment.schedule: openbao has no defragmentation",
        ),
        (
            "defragment.min_unused_percent = 100",
            "defragment.min_unused_percent: expected 0 to 99, found 100",
        ),
        (
            "thresholds.voters_in_maintenance = 0",
            "thresholds.voters_in_maintenance: expected 1 to 10, found 0",
        ),
    ] {
        let found = errors(&cluster("openbao", line));
        assert_eq!(found, [format!("clusters[0].{expected}")]);
    }
}

#[test]
fn each_host_name_belongs_to_one_machine() {
    let first = "[[hosts]]\nname = \"DB-1\"\naliases = [\"fd00::1\"]\n";
    let configuration = Configuration::parse(&cluster("etcd", first), []).unwrap();
    let aliases = &configuration.clusters[0].registration.hosts.aliases;
    assert_eq!(aliases.hosts().next().unwrap(), &["db-1", "fd00::1"]);
    let second = "[[hosts]]\nname = \"db-2:22\"\naliases = [\"db-1\"]\n";
    assert_eq!(
        errors(&format!("{first}{second}")),
        [
            "hosts[1].name: expected a host name or an IP address, without a scheme or a port",
            "hosts[1].aliases: \"db-1\" is listed twice, also in hosts[0]",
        ]
    );
}
