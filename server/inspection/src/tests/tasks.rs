use quorate_model::{MachineAction, MachineTask, TaskMember, TaskSnapshot};

use super::*;

fn installed(raft: &str) -> Installation {
    Installation {
        host: "h1".to_owned(),
        hostname: "machine".to_owned(),
        member_name: Some("one".to_owned()),
        raft_addresses: vec![raft.to_owned()],
        api_addresses: [
            "https://api.example",
            "https://10.0.0.1:8200",
            "http://127.0.0.1:8100",
        ]
        .map(str::to_owned)
        .to_vec(),
        certificate_file: Some("/tls.crt".to_owned()),
        seal: Some("shamir".to_owned()),
        ..Installation::default()
    }
}

fn task(action: MachineAction, api: &str) -> MachineTask {
    let member = TaskMember {
        name: "member".to_owned(),
        host: "h1".to_owned(),
        raft_address: Some("https://h1:2380".to_owned()),
        api_address: Some(api.to_owned()),
        ..TaskMember::default()
    };
    MachineTask::new("job", member, action)
}

fn join() -> MachineAction {
    MachineAction::Join {
        peers: Vec::new(),
        is_name_chosen: false,
    }
}

fn load(has_shamir_seal: bool) -> MachineAction {
    let snapshot = TaskSnapshot {
        id: String::new(),
        sha256: String::new(),
        size_bytes: 1,
    };
    MachineAction::Load {
        snapshot,
        has_shamir_seal,
        cluster_id: None,
    }
}

#[test]
fn only_joining_needs_the_exact_peer_url() {
    for (advertised, expected) in [
        ("https://H1:2380", [true, true]),
        ("http://h1:2380", [true, false]),
        ("https://h1.example:2380", [true, false]),
        ("https://10.0.0.1:2380", [true, false]),
        ("https://machine.example:2380", [true, false]),
        ("https://h1:2382", [false, false]),
        ("https://h2:2380", [false, false]),
        ("https://127.0.0.1:2380", [false, false]),
    ] {
        let fits = |action| {
            verify(
                Kind::Etcd,
                &installed(advertised),
                &task(action, "https://api.example"),
            )
            .is_ok()
        };
        assert_eq!(
            [MachineAction::Restart, join()].map(fits),
            expected,
            "{advertised}"
        );
    }
}

#[test]
fn name_and_api_identify_a_moved_member() {
    for (api, is_accepted) in [
        ("https://10.0.0.1:8200", true),
        ("https://10.0.0.1:8202", false),
    ] {
        let mut task = task(MachineAction::Restart, api);
        task.member.name = "one".to_owned();
        assert_eq!(
            verify(Kind::Etcd, &installed("https://old:2380"), &task).is_ok(),
            is_accepted
        );
    }
}

#[test]
fn keys_go_only_to_the_node_itself() {
    for (api, is_accepted) in [
        ("https://h1:8200", true),
        ("https://10.0.0.1:8200/", true),
        ("https://api.example:443", true),
        ("http://h1:8200", false),
        ("http://127.0.0.1:8100", false),
        ("h1:8200", false),
        ("https://h1:9999", false),
        ("https://h2:8200", false),
        ("https://h1.evil.example:8200", false),
        ("https://h1:8200@evil.example", false),
        ("https://h1:8200\\@evil.example", false),
        ("https://h1:8200,https://evil.example", false),
        ("https://h1:8200/v1/cubbyhole", false),
        ("", false),
    ] {
        let leader = "https://h2:8200".to_owned();
        for action in [
            MachineAction::Unseal { migrates: false },
            MachineAction::RequestJoin { leader },
            load(true),
        ] {
            let result = verify(
                Kind::Vault,
                &installed("https://h1:2380"),
                &task(action, api),
            );
            assert_eq!(result.is_ok(), is_accepted, "{api}");
        }
    }
}

#[test]
fn refuses_tasks_that_the_settings_would_break() {
    let usual = || installed("https://h1:2380");
    for (kind, installation, action, words) in [
        (Kind::Openbao, usual(), load(false), "needs auto-unseal"),
        (
            Kind::Openbao,
            Installation {
                seal: Some("static".to_owned()),
                ..usual()
            },
            load(true),
            "needs unseal keys",
        ),
        (
            Kind::Openbao,
            usual(),
            MachineAction::WritePeers {
                id: "two".to_owned(),
            },
            "node_id one",
        ),
        (Kind::Etcd, usual(), load(true), "no task load"),
        (
            Kind::Etcd,
            Installation {
                host: "h2".to_owned(),
                ..usual()
            },
            MachineAction::Start,
            "another machine",
        ),
    ] {
        let refusal = verify(kind, &installation, &task(action, "https://h1:8200")).unwrap_err();
        assert!(refusal.contains(words), "{refusal}");
    }
}
