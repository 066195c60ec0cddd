#![allow(clippy::unwrap_used)]

use std::sync::Arc;

use quorate_model::HostAliases;

use super::*;
use crate::test_cluster::TestCluster;

/// Each member is `NAME RAFT_ADDRESS [API_ADDRESS]`.
fn cluster(name: &str, members: &[&str]) -> ClusterPlacements {
    let member = |line: &&str| {
        let words: Vec<&str> = line.split(' ').collect();
        Placement {
            cluster: name.into(),
            id: words[0].into(),
            name: words[0].to_owned(),
            address: words[1].to_owned(),
            api_address: words.get(2).map(|address| (*address).to_owned()),
        }
    };
    let mut registration = TestCluster::voters(1).registration();
    registration.name = name.into();
    ClusterPlacements {
        registration: Arc::new(registration),
        seeds: Vec::new(),
        members: members.iter().map(member).collect(),
    }
}

/// `dns` has `NAME=ADDRESS` pairs, and `aliases` the names of one machine.
fn map(clusters: &[ClusterPlacements], dns: &str, aliases: &str) -> HostMap {
    let records = dns.split(' ').filter_map(|record| record.split_once('='));
    let records = records.map(|(name, address)| (name.to_owned(), vec![address.parse().unwrap()]));
    let aliases = HostAliases::new([aliases.split_whitespace().map(str::to_owned).collect()]);
    HostMap::new(clusters.to_vec(), &aliases, records.collect())
}

fn on_host(map: &HostMap, host: &str) -> Coverage {
    coverage(
        map,
        &MaintenanceTarget::Host {
            host: host.to_owned(),
        },
        &[],
        Expect::Nothing,
    )
}

fn names(coverage: &Coverage) -> String {
    let mut names: Vec<&str> = coverage
        .members
        .iter()
        .map(|member| member.name.as_str())
        .collect();
    names.sort_unstable();
    names.join(" ")
}

fn by_name_and_by_address() -> [ClusterPlacements; 2] {
    [
        cluster("etcd", &["e1 h1.lab:2380", "e2 h2.lab:2380"]),
        cluster("bao", &["b1 10.0.0.1:8201", "b2 10.0.0.2:8201"]),
    ]
}

#[test]
fn every_name_of_a_machine_covers_all_members() {
    for (dns, aliases) in [
        ("h1.lab=10.0.0.1 h2.lab=10.0.0.2 db=10.0.0.1", ""),
        ("", "db h1.lab 10.0.0.1"),
        ("h1.lab=10.9.0.1 db=10.0.0.1", "db 10.9.0.1"),
    ] {
        let map = map(&by_name_and_by_address(), dns, aliases);
        for host in ["h1", "H1.lab.", "10.0.0.1", "::ffff:10.0.0.1", "db"] {
            let found = on_host(&map, host);
            assert_eq!(names(&found), "b1 e1", "{host} with {dns} {aliases}");
            assert!(found.warnings.is_empty(), "{found:?}");
        }
        assert_eq!(names(&on_host(&map, "10.0.0")), "");
    }
}

#[test]
fn unresolved_names_are_a_warning() {
    let map = map(&by_name_and_by_address(), "", "");
    for host in ["h1", "10.0.0.1"] {
        assert_eq!(
            on_host(&map, host).warnings,
            [text::host_names_unresolved()]
        );
    }
}

#[test]
fn name_with_only_a_loopback_address_is_unresolved() {
    let dns = "h1.lab=127.0.1.1 h2.lab=10.0.0.2";
    let split = map(&by_name_and_by_address(), dns, "");
    let joined = map(&by_name_and_by_address(), dns, "h1.lab 10.0.0.1");
    for host in ["h1.lab", "10.0.0.1"] {
        assert_eq!(
            on_host(&split, host).warnings,
            [text::host_names_unresolved()]
        );
        let found = on_host(&joined, host);
        assert_eq!(names(&found), "b1 e1");
        assert!(found.warnings.is_empty(), "{found:?}");
    }
    assert!(on_host(&split, "h2.lab").warnings.is_empty());
}

#[test]
fn wrong_record_only_widens() {
    let map = map(
        &by_name_and_by_address(),
        "h1.lab=10.0.0.2 h2.lab=10.0.0.3",
        "h1 10.0.0.1",
    );
    assert_eq!(names(&on_host(&map, "10.0.0.1")), "b1 b2 e1");
}

#[test]
fn second_network_of_a_member_joins_hosts() {
    let clusters = [
        cluster("a", &["a1 10.1.0.1:2380 10.0.0.1:2379"]),
        cluster("b", &["b1 10.0.0.1:8201"]),
    ];
    for host in ["10.1.0.1", "a1", "b1"] {
        assert_eq!(names(&on_host(&map(&clusters, "", ""), host)), "a1 b1");
    }
}

#[test]
fn load_balancers_and_loopback_join_nothing() {
    for (members, dns) in [
        (["n1 h1:1 lb:443", "n2 h2:1 lb:443"], "lb=10.0.0.9"),
        (["n1 h1:1 lb:8201", "n2 h2:1 lb:8202"], ""),
        (["n1 h1:1 h1:443", "n2 h2:1 h1:443"], ""),
        (
            ["n1 h1:1 api1:443", "n2 h2:1 api2:443"],
            "api1=10.0.0.9 api2=10.0.0.9",
        ),
        (["n1 h1:443", "n2 h2:443"], "h1=10.0.0.9 h2=10.0.0.9"),
        (["n1 h1:1", "n2 h2:2"], "h1=127.0.1.1 h2=127.0.1.1"),
        (["n1 h1:1,localhost:1", "n2 h2:1,localhost:1"], ""),
    ] {
        let map = map(&[cluster("a", &members)], dns, "");
        assert_eq!(names(&on_host(&map, "h1")), "n1", "{members:?}");
    }
}

#[test]
fn configured_host_overrides_the_name_of_a_member() {
    let clusters = [
        cluster("prod", &["p1 db-1:1"]),
        cluster("test", &["db-1 10.5.0.1:1"]),
    ];
    assert_eq!(names(&on_host(&map(&clusters, "", ""), "db-1")), "db-1 p1");
    assert_eq!(
        names(&on_host(&map(&clusters, "", "lab-1 10.5.0.1"), "db-1")),
        "p1"
    );
}

#[test]
fn name_of_two_machines_has_a_candidate_for_each() {
    let both = "db-1=10.0.0.1 db-1.prod=10.0.0.1 db-1.test=10.5.0.1";
    for (one, other, dns, expected) in [
        (
            "p1 db-1.prod:1",
            "t1 db-1.test:1",
            both,
            "db-1.prod db-1.test",
        ),
        ("p1 db-1:1", "t1 db-1.test:1", both, "10.0.0.1 10.5.0.1"),
        (
            "p1 db-1.prod:1",
            "db-1 10.5.0.1:1",
            both,
            "10.5.0.1 db-1.prod",
        ),
        ("p1 db-1.prod:1", "db-1 10.0.0.1:2", both, ""),
        ("p1 db-1.prod:1", "db-1 10.0.0.1:2", "", ""),
    ] {
        let map = map(
            &[cluster("prod", &[one]), cluster("test", &[other])],
            dns,
            "",
        );
        let candidates = map.candidates("db-1");
        assert_eq!(candidates.join(" "), expected, "{one}, {other}");
        for candidate in candidates {
            assert_eq!(on_host(&map, &candidate).members.len(), 1, "{candidate}");
        }
    }
}

#[test]
fn reboot_of_a_member_covers_its_machine() {
    let map = map(&by_name_and_by_address(), "h1.lab=10.0.0.1", "");
    let target = MaintenanceTarget::Members {
        cluster: "etcd".into(),
        members: Vec::new(),
    };
    for (expect, covered, warnings) in [
        (Expect::Reboot, "b1 e1", 0),
        (Expect::Restart, "e1", 0),
        (Expect::Nothing, "e1", 1),
    ] {
        let found = coverage(&map, &target, &["e1".into()], expect);
        assert_eq!(
            (names(&found).as_str(), found.warnings.len()),
            (covered, warnings)
        );
    }
}

#[test]
fn zone_covers_its_machines_unless_only_members_restart() {
    let map = map(&by_name_and_by_address(), "h1.lab=10.0.0.1", "");
    let target = MaintenanceTarget::Zone {
        cluster: "etcd".into(),
        zone: "a".to_owned(),
    };
    for (expect, covered) in [
        (Expect::Nothing, "b1 e1"),
        (Expect::Restart, "e1"),
        (Expect::Reboot, "b1 e1"),
    ] {
        let found = coverage(&map, &target, &["e1".into()], expect);
        assert_eq!(names(&found), covered, "{expect:?}");
    }
}

#[test]
fn unread_cluster_refuses_its_seeds_and_warns_elsewhere() {
    let [_, known] = by_name_and_by_address();
    let mut unread = cluster("unread", &[]);
    unread.seeds = vec!["https://h1.lab:8200".to_owned()];
    let map = map(&[known, unread], "h1.lab=10.0.0.1", "");
    assert!(on_host(&map, "10.0.0.1").obstacle.is_some());
    let other = on_host(&map, "10.0.0.2");
    assert_eq!(
        (other.obstacle, other.warnings),
        (None, vec![text::members_may_be_on_host()])
    );
}

#[test]
fn pod_is_a_member_only_in_a_known_namespace() {
    let short = ["n1 bao-1.bao-internal:8201"];
    let full = ["n1 bao-1.bao-internal.own.svc:8201"];
    for (members, configured, asked, covered, obstacle) in [
        (&short[..], Some("own"), "own", "n1", None),
        (&short, Some("own"), "tenant", "", None),
        (&full, None, "own", "n1", None),
        (&full, None, "tenant", "", None),
        (
            &short,
            None,
            "tenant",
            "",
            Some(Uncounted::NamespaceUnknown),
        ),
        (&[], Some("own"), "own", "", Some(Uncounted::MembersUnknown)),
        (&[], Some("own"), "tenant", "", None),
    ] {
        let mut bao = cluster("bao", members);
        Arc::make_mut(&mut bao.registration).hosts.namespace = configured.map(str::to_owned);
        let found = pod_coverage(&map(&[bao], "", ""), asked, "bao-1");
        assert_eq!(names(&found), covered, "{members:?} {asked}");
        assert_eq!(
            found.obstacle.map(|(_, why)| why),
            obstacle,
            "{members:?} {asked}"
        );
    }
}

#[test]
fn generated_id_is_evicted_by_its_raft_address() {
    let members = [
        "3f1a7c8e9b10 openbao-1.openbao-internal:8201 10.0.0.1:8200",
        "3f1a7c8e9b11 openbao-10.openbao-internal:8201 10.0.0.2:8200",
    ];
    let mut bao = cluster("bao", &members);
    Arc::make_mut(&mut bao.registration).hosts.namespace = Some("own".to_owned());
    let map = map(&[bao], "", "");
    for (pod, count) in [("openbao-1", 1), ("openbao-agent-injector-x", 0)] {
        let found = pod_coverage(&map, "own", pod);
        assert_eq!((found.members.len(), found.obstacle), (count, None));
    }
}

#[test]
fn nameless_member_may_be_in_any_pod_of_its_namespace() {
    let unknown = Some(Uncounted::PodsUnknown);
    for (members, obstacle) in [
        (
            ["3f1a7c8e9b10 10.0.0.1:1", "3f1a7c8e9b11 10.0.0.2:1"],
            unknown,
        ),
        (
            [
                "3f1a7c8e9b10 10.0.0.1:1 lb:2",
                "3f1a7c8e9b11 10.0.0.2:1 lb:2",
            ],
            unknown,
        ),
        (["3f1a7c8e9b10 10.0.0.1:1", "bao-1 10.0.0.2:1"], None),
        (
            ["3f1a7c8e9b10 10.0.0.1:1 bao-2.bao:2", "bao-3 10.0.0.2:1"],
            None,
        ),
    ] {
        let mut bao = cluster("bao", &members);
        Arc::make_mut(&mut bao.registration).hosts.namespace = Some("own".to_owned());
        let map = map(&[bao], "", "");
        let found = pod_coverage(&map, "own", "bao-1");
        assert_eq!(found.obstacle.map(|(_, why)| why), obstacle, "{members:?}");
        assert_eq!(pod_coverage(&map, "tenant", "bao-1").obstacle, None);
    }
}

#[test]
fn seed_shows_the_namespace_of_an_unread_cluster() {
    for host in ["bao.own", "bao-0.bao.own", "bao.own.svc.cluster.local"] {
        let mut unread = cluster("bao", &[]);
        unread.seeds = vec![format!("https://{host}:8200")];
        let map = map(&[unread], "", "");
        assert!(
            pod_coverage(&map, "own", "bao-1").obstacle.is_some(),
            "{host}"
        );
        assert_eq!(pod_coverage(&map, "tenant", "bao-1").obstacle, None);
    }
}

#[test]
fn member_is_found_and_shown_by_host_or_pod() {
    const ID: &str = "0b5c4f0e-6f0a-4c59-9d2e-3f1a7c8e9b10";
    for (address, label, text) in [
        ("h4.lab:8201", "h4.lab", "h4"),
        ("bao-3.bao-internal:8201", "bao-3", "bao-3"),
        ("10.0.3.14:8201", "db-14", "db-14.mgmt"),
    ] {
        let cluster = TestCluster::voters(3).learner(ID);
        let mut state = cluster
            .member(ID, |member| address.clone_into(&mut member.address))
            .state();
        state.registration.hosts.aliases =
            HostAliases::new([["db-14", "10.0.3.14"].map(str::to_owned).to_vec()]);
        let view = crate::view::render(&state, crate::test_cluster::FIRST_POLL);
        let found: Vec<&str> = view
            .members_matching(text)
            .iter()
            .map(|member| member.label())
            .collect();
        assert_eq!(found, [label]);
        assert_eq!(view.members_matching("10.0.0.1").len(), 3);
    }
}
