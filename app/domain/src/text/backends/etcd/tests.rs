#![allow(clippy::panic)]

use super::*;
use crate::test_cluster::TestCluster;

fn view(client: &str) -> ClusterView {
    let mut view = TestCluster::voters(3).view();
    for (at, member) in view.members.iter_mut().enumerate() {
        member.name = format!("m{at}");
        member.address = format!("http://10.0.0.{at}:2380");
        member.api_address = Some(client.replace('N', &at.to_string()));
    }
    view
}

fn command(view: &ClusterView, address: &str) -> String {
    let peers: Vec<Peer<'_>> = view.members.iter().map(Peer::from).collect();
    etcd_options(&join_task("", &peers, address, None))
}

#[test]
fn start_command_lists_all_members_and_own_addresses() {
    let printed = command(&view("http://10.0.0.N:2379"), "http://10.0.0.4:2380");
    assert_eq!(
        printed,
        "etcd --name etcd-10-0-0-4 --initial-cluster-state existing \
         --initial-cluster m0=http://10.0.0.0:2380,m1=http://10.0.0.1:2380,m2=http://10.0.0.2:2380,etcd-10-0-0-4=http://10.0.0.4:2380 \
         --initial-advertise-peer-urls http://10.0.0.4:2380 --listen-peer-urls http://10.0.0.4:2380 \
         --advertise-client-urls http://10.0.0.4:2379"
    );
}

#[test]
fn start_command_is_the_same_before_and_after_adding() {
    let address = "http://10.0.0.4:2380";
    let mut view = view("http://10.0.0.N:2379");
    let before = command(&view, address);
    let mut added = view.members[0].clone();
    added.name = "8e9e05c52164694d".to_owned();
    added.address = address.to_owned();
    added.api_address = None;
    view.members.insert(1, added);
    assert_eq!(command(&view, address), before);
}

#[test]
fn member_with_two_peer_urls_lists_and_binds_both() {
    let printed = command(
        &view("http://10.0.0.N:2379"),
        "http://10.0.0.4:2380,http://m4.example:2380",
    );
    for part in [
        ",etcd-10-0-0-4=http://10.0.0.4:2380,etcd-10-0-0-4=http://m4.example:2380 ",
        " --initial-advertise-peer-urls http://10.0.0.4:2380,http://m4.example:2380 ",
        " --listen-peer-urls http://10.0.0.4:2380,http://0.0.0.0:2380 ",
    ] {
        assert!(printed.contains(part), "{printed}");
    }
}

#[test]
fn host_name_is_advertised_and_all_interfaces_listen() {
    let view = view("https://10.0.0.N:4001");
    let notes = new_member(&view, "https://m1.example:2380/");
    let commands: Vec<&String> = notes.iter().filter(|note| is_command(note)).collect();
    let [line] = commands[..] else {
        panic!("{notes:?}")
    };
    for part in [
        "--name m1-2380 ",
        "--listen-peer-urls https://0.0.0.0:2380",
        "--advertise-client-urls https://m1.example:4001",
    ] {
        assert!(line.contains(part), "{line}");
    }
    for part in ["Keep all other options", " is https://0.0.0.0:4001;"] {
        assert!(notes[0].contains(part), "{notes:?}");
    }
}

#[test]
fn shell_characters_in_address_give_a_placeholder() {
    let printed = command(&view("http://10.0.0.N:2379"), "http://x'; rm -rf /:1");
    assert!(!printed.contains([';', '\'']), "{printed}");
    assert!(printed.contains("-urls REPLACE_WITH_ADDRESS "), "{printed}");
}

#[test]
fn client_port_follows_a_pattern_but_not_a_moved_member() {
    for (others, peer, expected) in [
        (vec![(2379, 2390)], 2380, 2379),
        (vec![(2379, 2390)], 2390, 2379),
        (vec![(30_000, 12_143)], 22_380, 22_379),
        (vec![(4001, 7001)], 7002, 4002),
        (vec![(9002, 9000)], 9100, 9102),
        (vec![(4000, 9999), (4100, 7100), (4200, 7200)], 7300, 4300),
    ] {
        let mut view = view("");
        view.members.truncate(others.len());
        for (member, (client, peer)) in view.members.iter_mut().zip(&others) {
            member.api_address = Some(format!("http://10.0.0.1:{client}"));
            member.address = format!("http://10.0.0.1:{peer}");
        }
        let printed = command(&view, &format!("http://10.0.0.4:{peer}"));
        assert!(
            printed.ends_with(&format!(":{expected}")),
            "{others:?}: {printed}"
        );
    }
}
