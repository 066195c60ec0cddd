//! Zones, joins of discovered nodes, the removal of dead learners, and the zone of the leader.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use quorate_test_base::wait;
use quorate_test_console::console::watching::act;
use quorate_test_support::{dns::Dns, etcd::Version};
use serde_json::{Value, json};

use super::{TIMEOUT_SECONDS, contains, fast_openbao, site_with_learner};
use crate::plans::{
    machines::{Etcd, HashicorpRaft, Machines, Openbao},
    site::Site,
};

const SERVICE: &str = "_raft._tcp.raft.test.";
const SEED: &str = "srv:_raft._tcp.raft.test?scheme=http&targets=localhost";
/// The members must resolve it too, and they do not use the test's DNS server.
const TARGET: &str = "localhost.";

/// Machines whose learners are known too.
trait ListsMembers: Machines {
    async fn member_names(&self, leader: &str) -> Vec<String>;
}

impl ListsMembers for HashicorpRaft {
    async fn member_names(&self, leader: &str) -> Vec<String> {
        let status = self.nodes.raft_status(leader).await;
        let servers = status["servers"].as_array().unwrap().iter();
        servers
            .map(|server| server["ID"].as_str().unwrap().to_owned())
            .collect()
    }
}

impl ListsMembers for Openbao {
    async fn member_names(&self, leader: &str) -> Vec<String> {
        let members = self.cluster.members(leader).await;
        members.into_iter().map(|(name, _)| name).collect()
    }
}

/// Waits until the members are exactly these, which must be sorted.
async fn wait_for_members(site: &Site<impl ListsMembers>, wanted: &[String]) {
    let read = async || {
        let leader = site.state().await.leader;
        let mut names = site.hooks.machines.member_names(&leader).await;
        names.sort();
        (names, site.get("/clusters/real/policy").await)
    };
    let what = format!("the members {wanted:?}");
    let are_wanted = |state: &(Vec<String>, Value)| state.0 == wanted;
    wait::for_value(&what, TIMEOUT_SECONDS, read, are_wanted).await;
}

fn names(machines: &impl Machines) -> Vec<String> {
    let machines = machines.setup().machines;
    machines.into_iter().map(|machine| machine.name).collect()
}

async fn eight_hashicorp_raft_machines() -> HashicorpRaft {
    HashicorpRaft::with_spares(&["d", "e", "f", "g", "h"]).await
}

async fn eight_openbao_machines() -> Openbao {
    let mut machines = fast_openbao().await;
    for name in ["n6", "n7", "n8"] {
        machines.cluster.spare(name).await;
    }
    machines
}

async fn lose_and_regain_zone(machines: impl Machines) {
    // Five voters, then three learners.
    let zones = [
        "west", "east", "north", "west", "east", "west", "east", "north",
    ];
    let names = names(&machines);
    let zones: BTreeMap<String, &str> = names.iter().cloned().zip(zones).collect();
    let is_spread = |voters: &[String]| {
        let count = |zone: &str| voters.iter().filter(|voter| zones[*voter] == zone).count();
        let mut counts = ["west", "east", "north"].map(count);
        counts.sort_unstable();
        counts == [1, 2, 2]
    };
    let mut site = Site::start(machines).await;
    for at in 3..names.len() {
        site.add_spare_as_learner(at).await;
    }
    for name in &names[3..5] {
        site.change_manually(&act("promote", name)).await;
    }
    let policy = json!({ "voters": 5, "spread": true, "pause_after_repair": "5s" });
    site.enable_policy(json!({ "zones": zones, "policy": policy }))
        .await;
    site.wait_for_policy("satisfied").await;
    assert!(is_spread(&site.state().await.voters));

    let lost: Vec<&String> = names.iter().filter(|name| zones[*name] == "west").collect();
    for name in &lost {
        site.hooks.machines.kill(name);
    }
    let start = Instant::now();
    site.wait_for_roles("five live voters", |_, voters| {
        voters.len() == 5 && voters.iter().all(|voter| !lost.contains(&voter))
    })
    .await;
    let backend = site.backend;
    let seconds = start.elapsed().as_secs_f64();
    eprintln!("{backend}, zone lost: five live voters after {seconds:.1} s");
    assert_eq!(site.policy_purposes().await, ["replace"]);
    site.wait_for_more_writes().await;

    let start = Instant::now();
    for name in &lost {
        site.hooks.machines.start(name).await;
    }
    site.wait_for_roles("voters in all zones", |_, voters| is_spread(voters))
        .await;
    let seconds = start.elapsed().as_secs_f64();
    eprintln!("{backend}, zone returned: voters are spread after {seconds:.1} s");
    assert_eq!(site.policy_purposes().await, ["balance", "replace"]);
    let survives = |view: &Value| {
        let zones = view["zones"].as_array().unwrap();
        zones.len() == 3 && zones.iter().all(|zone| zone["survives_loss"] == true)
    };
    site.program
        .wait_for_view("real", "any zone may fail", survives)
        .await;
    site.wait_for_policy("satisfied").await;
    site.wait_for_more_writes().await;
    site.check_writes().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn hashicorp_raft_keeps_shape_through_zone_loss() {
    lose_and_regain_zone(eight_hashicorp_raft_machines().await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn openbao_keeps_shape_through_zone_loss() {
    lose_and_regain_zone(eight_openbao_machines().await).await;
}

fn records(machines: &impl Machines) -> Vec<(u16, &'static str)> {
    let port = |origin: &str| origin.rsplit_once(':').unwrap().1.parse::<u16>().unwrap();
    let all = machines.setup().machines;
    all.iter()
        .map(|machine| (port(&machine.origin), TARGET))
        .collect()
}

/// Three empty nodes appear in DNS. `join_allowed` permits the first two.
async fn join_from_dns(machines: impl ListsMembers) {
    let names = names(&machines);
    let records = records(&machines);
    let allowed = records[..5]
        .iter()
        .map(|(port, _)| format!("http://localhost:{port}"));
    let allowed: Vec<String> = allowed.collect();
    let dns = Dns::start().await;
    dns.host(TARGET);
    dns.service(SERVICE, &records[..3]);

    let mut site = Site::start(machines).await;
    for name in &names[3..6] {
        site.hooks.machines.start(name).await;
    }
    let resolver = json!(dns.address.to_string());
    site.edit_configuration(|configuration| configuration["server"]["resolver"] = resolver)
        .await;
    let policy = json!({ "voters": 3, "join_discovered": true });
    let keys = json!({ "seeds": [SEED], "join_allowed": allowed, "policy": policy });
    site.enable_policy(keys).await;
    site.wait_for_policy("satisfied").await;

    dns.service(SERVICE, &records[..6]);
    let start = Instant::now();
    wait_for_members(&site, &names[..5]).await;
    let seconds = start.elapsed().as_secs_f64();
    eprintln!(
        "{}: two nodes from DNS joined after {seconds:.1} s",
        site.backend
    );
    let purposes = site.policy_purposes().await;
    assert!(
        purposes.iter().all(|purpose| purpose == "join"),
        "{purposes:?}"
    );
    site.assert_roles_stay(Duration::from_secs(20)).await;
    assert_eq!(site.leader_and_voters().await.1, names[..3]);

    site.enable_policy(json!({ "policy": { "voters": 5, "join_discovered": true } }))
        .await;
    site.wait_for_roles("five voters", |_, voters| voters == &names[..5])
        .await;
    assert_eq!(site.policy_purposes().await[0], "replace");
    let leader = site.state().await.leader;
    let members = site.hooks.machines.member_names(&leader).await;
    assert!(!contains(&members, &names[5]), "{members:?}");
    site.check_writes().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_allowed_hashicorp_raft_nodes_join_from_dns() {
    join_from_dns(eight_hashicorp_raft_machines().await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_allowed_openbao_nodes_join_from_dns() {
    // The policy is for nodes that do not join by themselves.
    let mut machines = eight_openbao_machines().await;
    for spare in &mut machines.cluster.nodes[3..] {
        spare.retry_join.clear();
    }
    join_from_dns(machines).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn discovered_openbao_nodes_may_join_by_themselves() {
    let machines = fast_openbao().await;
    let names = names(&machines);
    let records = records(&machines);
    let allowed: Vec<String> = records
        .iter()
        .map(|(port, _)| format!("http://localhost:{port}"))
        .collect();
    let dns = Dns::start().await;
    dns.host(TARGET);
    dns.service(SERVICE, &records[..3]);
    let mut site = Site::start(machines).await;
    let resolver = json!(dns.address.to_string());
    site.edit_configuration(|file| file["server"]["resolver"] = resolver)
        .await;
    let policy = json!({ "voters": 5, "join_discovered": true });
    site.enable_policy(json!({ "seeds": [SEED], "join_allowed": allowed, "policy": policy }))
        .await;

    for name in &names[3..5] {
        site.hooks.machines.start(name).await;
    }
    dns.service(SERVICE, &records[..5]);
    site.wait_for_roles("five voters", |_, voters| voters == &names[..5])
        .await;
    site.wait_for_policy("satisfied").await;
    site.assert_roles_stay(Duration::from_secs(20)).await;
    site.check_writes().await;
}

async fn remove_dead_learner(machines: impl ListsMembers) {
    let names = names(&machines);
    let mut site = site_with_learner(machines).await;
    site.enable_policy(json!({ "policy": { "remove_after": "15s" } }))
        .await;
    site.wait_for_policy("satisfied").await;
    site.hooks.machines.kill(&names[3]);
    let start = Instant::now();
    wait_for_members(&site, &names[..3]).await;
    let seconds = start.elapsed().as_secs_f64();
    eprintln!(
        "{}: dead learner removed after {seconds:.1} s",
        site.backend
    );
    assert_eq!(site.policy_purposes().await, ["clean_up"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn dead_hashicorp_raft_learner_is_removed() {
    remove_dead_learner(HashicorpRaft::new().await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn dead_openbao_learner_is_removed() {
    remove_dead_learner(fast_openbao().await).await;
}

/// The preferred zone has `count` of the two followers.
async fn move_leader(machines: impl Machines, count: usize) {
    let mut site = Site::start(machines).await;
    let (leader, voters) = site.leader_and_voters().await;
    let followers = voters.iter().filter(|voter| **voter != leader);
    let near: Vec<String> = followers.take(count).cloned().collect();
    let zone = |name: &str| if contains(&near, name) { "near" } else { "far" };
    let zones: BTreeMap<&String, &str> = voters.iter().map(|voter| (voter, zone(voter))).collect();
    let policy = json!({ "leader_zones": ["near"] });
    site.enable_policy(json!({ "zones": zones, "policy": policy }))
        .await;
    let start = Instant::now();
    site.wait_for_roles("a leader in the zone", |leader, _| contains(&near, leader))
        .await;
    let seconds = start.elapsed().as_secs_f64();
    eprintln!(
        "{}: leader in the preferred zone after {seconds:.1} s",
        site.backend
    );
    site.wait_for_policy("satisfied").await;
    site.assert_roles_stay(Duration::from_secs(20)).await;
    assert_eq!(site.policy_purposes().await, ["lead"]);
    site.check_writes().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn etcd_leader_moves_to_preferred_zone() {
    move_leader(Etcd::new(Version::V3_6).await, 1).await;
}

/// OpenBao chooses the next leader itself, so only a zone with both followers is certain to be reached.
#[tokio::test(flavor = "multi_thread")]
async fn openbao_leader_moves_to_preferred_zone() {
    move_leader(fast_openbao().await, 2).await;
}
