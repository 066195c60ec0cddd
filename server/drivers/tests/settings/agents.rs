//! Programs with agents: hashicorp/raft, openraft and Dragonboat, and hashicorp/raft with raftadmin.

use std::{
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};

use quorate_domain::{
    action::Action,
    cluster::{Kind, MemberId},
    groups::{Class, with_groups},
    health::{FindingCode, Severity, Verdict},
    view::ClusterView,
};
use quorate_drivers::{Connection, Driver, Secret, connect};
use rustix::process::Signal;

use super::{
    cluster::Cluster,
    load_balancer::LoadBalancer,
    watched_cluster::{WatchedCluster, watching_time},
};
use checks::{apply_until_accepted, observe_until};
use hosts::Hosts;
use named_nodes::NamedNodes;
use nodes::Nodes;
use processes::Processes;

// The clusters of etcd share it.
#[allow(clippy::duplicate_mod)]
#[path = "../built/mod.rs"]
mod built;
#[allow(dead_code)]
#[path = "../contract/checks.rs"]
mod checks;
#[allow(dead_code)]
#[path = "../discovery/dns.rs"]
mod dns;
#[path = "agents/faketime.rs"]
mod faketime;
#[allow(dead_code)]
#[path = "../dragonboat/hosts.rs"]
mod hosts;
#[path = "agents/named_nodes.rs"]
mod named_nodes;
#[allow(dead_code)]
#[path = "../hashicorp_raft/nodes.rs"]
mod nodes;
#[allow(dead_code)]
#[path = "../agent_cluster/processes.rs"]
mod processes;
#[allow(dead_code)]
#[path = "../raftadmin/nodes.rs"]
mod raftadmin_nodes;

const TOKEN: &str = "a-token-for-tests";
const DAY: Duration = Duration::from_secs(24 * 3_600);

fn connection(token: &str, seeds: Vec<String>) -> Connection {
    Connection {
        token: Some(Secret::new(token)),
        change_timeout: Duration::from_secs(10),
        ..Connection::new("agents", Kind::Agent, seeds)
    }
}

fn driver(seeds: Vec<String>) -> Arc<dyn Driver> {
    connect(connection(TOKEN, seeds)).unwrap()
}

/// Adds a node as a learner, then promotes it.
async fn add_voter(driver: &Arc<dyn Driver>, id: &str, address: String, dir: &Path) {
    let member = Some(MemberId::from(id)).filter(|_| driver.kind() == Kind::Raftadmin);
    let add = Action::AddLearner { address, member };
    apply_until_accepted(driver, add, dir).await;
    observe_until(driver, "it answers as a learner", 60, |observation| {
        let mut nodes = observation.nodes.iter();
        nodes.any(|node| node.id.as_str() == id && node.answered())
    })
    .await;
    let promote = Action::Promote {
        member: MemberId::from(id),
    };
    apply_until_accepted(driver, promote, dir).await;
}

/// hashicorp/raft with the voters a, b and c.
async fn hashicorp_raft() -> Nodes {
    let mut nodes = Nodes::start();
    let driver = driver(nodes.origins());
    for id in ["b", "c"] {
        let origin = nodes.new_member(id);
        add_voter(&driver, id, origin, nodes.dir.path()).await;
    }
    nodes
}

/// hashicorp/raft with agents that use TLS and host names, with the voters a, b and c.
async fn named_nodes(certificate_lifetime: Duration) -> Option<NamedNodes> {
    let nodes = NamedNodes::start(certificate_lifetime).await?;
    let driver = connect(nodes.connection()).unwrap();
    for id in &named_nodes::NAMES[1..] {
        add_voter(&driver, id, NamedNodes::origin(id), nodes.dir.path()).await;
    }
    Some(nodes)
}

#[tokio::test(flavor = "multi_thread")]
async fn setting_hashicorp_raft_by_default() {
    let nodes = hashicorp_raft().await;
    let driver = driver(vec![nodes.running["b"].origin()]);
    WatchedCluster::new(driver).assert_no_findings().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn setting_openraft_by_default() {
    let cluster = Cluster::start(3, 0).await;
    let seed = format!("http://{}", cluster.nodes[&1].address);
    let mut watched = WatchedCluster::new(driver(vec![seed]));
    watched.assert_no_findings().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn setting_dragonboat_by_default() {
    let hosts = Hosts::start(1);
    let mut watched = WatchedCluster::new(driver(vec![hosts.origin("host-1")]));
    watched.assert_no_findings().await;
}

/// The card of a program with many groups.
async fn card(watched: &mut WatchedCluster, driver: &Arc<dyn Driver>) -> ClusterView {
    let mut view = watched.poll().await;
    if let Some(groups) = driver.groups() {
        with_groups(
            &mut view,
            &groups.read().unwrap(),
            quorate_drivers::clock::now(),
        );
    }
    view
}

/// The card of 60 groups has no finding.
async fn assert_sound_card(driver: Arc<dyn Driver>) {
    let mut watched = WatchedCluster::new(Arc::clone(&driver));
    let is_sound = |view: &ClusterView| {
        let groups = view.groups.as_ref();
        let sound = groups.is_some_and(|it| it.classes[&Class::Ok] == 60 && it.hosts.len() == 3);
        sound && view.verdict == Verdict::Ok && view.findings.is_empty()
    };
    let start = Instant::now();
    loop {
        let view = card(&mut watched, &driver).await;
        if is_sound(&view) {
            break;
        }
        assert!(start.elapsed().as_secs() < 90, "{view:#?}");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    let end = Instant::now() + watching_time();
    while Instant::now() < end {
        let view = card(&mut watched, &driver).await;
        assert!(is_sound(&view), "{:#?}", view.findings);
        tokio::time::sleep(Duration::from_millis(400)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn setting_dragonboat_with_many_groups() {
    let hosts = Hosts::start(60);
    assert_sound_card(driver(vec![hosts.origin("host-1")])).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn setting_many_groups_behind_a_load_balancer() {
    let hosts = Hosts::start(60);
    let origins = ["host-1", "host-2", "host-3"].map(|name| hosts.origin(name));
    let balancer = LoadBalancer::start(origins).await;
    let driver = driver(vec![balancer.address.clone()]);
    assert_sound_card(Arc::clone(&driver)).await;
    // The next connection through the load balancer would lead to another host.
    let (mut watched, start) = (WatchedCluster::new(Arc::clone(&driver)), Instant::now());
    loop {
        let hosts = card(&mut watched, &driver).await.groups.unwrap().hosts;
        if hosts.iter().all(|host| host.address != balancer.address) {
            break;
        }
        assert!(start.elapsed().as_secs() < 15, "{hosts:#?}");
        tokio::time::sleep(Duration::from_millis(400)).await;
    }
}

fn raftadmin_driver(seeds: Vec<String>) -> Arc<dyn Driver> {
    connect(Connection::new("raftadmin", Kind::Raftadmin, seeds)).unwrap()
}

/// hashicorp/raft with raftadmin, with the voters a, b and c.
async fn raftadmin() -> raftadmin_nodes::Nodes {
    let mut nodes = raftadmin_nodes::Nodes::start(&[]);
    let driver = raftadmin_driver(nodes.seeds());
    for id in ["b", "c"] {
        let address = nodes.new_member(id);
        add_voter(&driver, id, address, nodes.dir.path()).await;
    }
    nodes
}

/// raftadmin authenticates nobody, which is the only finding.
async fn assert_sound_raftadmin(seeds: Vec<String>) {
    let mut watched = WatchedCluster::new(raftadmin_driver(seeds));
    let is_sound = |view: &ClusterView| {
        let codes: Vec<FindingCode> = view.findings.iter().map(|it| it.code).collect();
        codes == [FindingCode::NoAuthentication] && view.quorum.participating() == 3
    };
    watched
        .until("only without authentication", 60, is_sound)
        .await;
    let end = Instant::now() + watching_time();
    while Instant::now() < end {
        let view = watched.poll().await;
        assert!(is_sound(&view), "{:#?}", view.findings);
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn setting_raftadmin_by_default() {
    let nodes = raftadmin().await;
    assert_sound_raftadmin(nodes.seeds()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn setting_raftadmin_behind_a_load_balancer() {
    let nodes = raftadmin().await;
    let balancer = LoadBalancer::start(nodes.seeds()).await;
    assert_sound_raftadmin(vec![balancer.address.clone()]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn setting_agents_behind_a_load_balancer() {
    let nodes = hashicorp_raft().await;
    let balancer = LoadBalancer::start(nodes.origins()).await;
    WatchedCluster::new(driver(vec![balancer.address.clone()]))
        .assert_no_findings()
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn setting_agents_with_tls_at_changing_addresses() {
    let Some(mut nodes) = named_nodes(365 * DAY).await else {
        return;
    };
    let driver = connect(nodes.connection()).unwrap();
    let lines = driver.diagnose().await;
    assert!(lines.iter().all(|line| line.ok), "{lines:#?}");
    let mut watched = WatchedCluster::new(driver);
    watched.assert_no_findings().await;
    for id in named_nodes::NAMES {
        nodes.move_to_new_address(id);
        watched.assert_no_findings().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn cause_agents_reject_the_token() {
    let nodes = hashicorp_raft().await;
    let wrong = connect(connection("another-token", nodes.origins())).unwrap();
    let mut watched = WatchedCluster::new(wrong);
    let first = watched
        .until_first_finding(FindingCode::MemberDenied, 20)
        .await;
    assert_eq!(first.severity, Severity::Bad);
    let step = first.next_steps[0].text.as_str();
    assert!(
        step.starts_with("Give Quorate a credential that is valid"),
        "{step}"
    );
    WatchedCluster::new(driver(nodes.origins()))
        .assert_no_findings()
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn cause_token_was_replaced_at_the_agents() {
    let mut nodes = hashicorp_raft().await;
    let mut watched = WatchedCluster::new(driver(nodes.origins()));
    watched.assert_no_findings().await;
    std::fs::write(nodes.dir.path().join("token"), "a-new-token").unwrap();
    for id in ["a", "b", "c"] {
        let port = nodes.kill(id);
        nodes.restart(id, port);
    }
    let first = watched
        .until_first_finding(FindingCode::CredentialEnded, 30)
        .await;
    let step = first.next_steps[0].text.as_str();
    assert!(
        step.starts_with("Write a new credential to its file"),
        "{step}"
    );
    // Quorate connects again with the new content of the file.
    let renewed = connect(connection("a-new-token", nodes.origins())).unwrap();
    WatchedCluster::new(renewed).assert_no_findings().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn cause_agent_was_stopped() {
    let mut nodes = hashicorp_raft().await;
    let client = driver(nodes.origins());
    let mut watched = WatchedCluster::new(Arc::clone(&client));
    watched.assert_no_findings().await;
    nodes.kill("c");
    let first = watched
        .until_first_finding(FindingCode::MemberUnreachable, 30)
        .await;
    assert!(first.text.starts_with("c is unreachable"), "{first:#?}");
    assert_eq!(first.next_steps[0].text, "Start c again.");
    let remove = first.next_steps[1].action.clone().expect("a change");
    let dir = nodes.dir.path().to_owned();
    apply_until_accepted(&client, remove, &dir).await;
    let last = first.next_steps[2].text.as_str();
    assert_eq!(last, "Then add a replacement as a learner and promote it.");
    let origin = nodes.new_member("d");
    add_voter(&client, "d", origin, &dir).await;
    watched.assert_no_findings().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn cause_agent_is_frozen() {
    let nodes = hashicorp_raft().await;
    let mut watched = WatchedCluster::new(driver(nodes.origins()));
    watched.assert_no_findings().await;
    nodes.running["c"].signal(Signal::STOP);
    let first = watched
        .until_first_finding(FindingCode::MemberUnreachable, 30)
        .await;
    assert!(first.text.starts_with("c is unreachable"), "{first:#?}");
    nodes.running["c"].signal(Signal::CONT);
    watched.assert_no_findings().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn cause_certificates_of_agents_expire() {
    let Some(nodes) = named_nodes(Duration::from_secs(60)).await else {
        return;
    };
    let mut watched = WatchedCluster::new(connect(nodes.connection()).unwrap());
    let code = FindingCode::CertificateExpires;
    let first = watched.until_first_finding(code, 20).await;
    assert!(first.text.contains("a, b and c expire in"), "{first:#?}");
    // Polls keep their connections, while new ones fail.
    let expired = |view: &ClusterView| {
        let first = view.findings.first();
        first.is_some_and(|first| first.code == code && first.text.contains("have expired"))
    };
    let view = watched
        .until("the certificates have expired", 90, expired)
        .await;
    assert_eq!(view.quorum.participating(), 3);

    // Without earlier connections, only the certificates are known.
    let client = connect(nodes.connection()).unwrap();
    let lines = client.diagnose().await;
    assert!(
        lines
            .iter()
            .any(|line| line.code == "certificate-expires" && !line.ok)
    );
    let view = WatchedCluster::new(client).poll().await;
    let codes: Vec<FindingCode> = view.findings.iter().map(|it| it.code).collect();
    assert_eq!(codes, [code], "{:#?}", view.findings);

    assert!(
        first.next_steps[0]
            .text
            .starts_with("Install a new certificate")
    );
    nodes.install_certificate(365 * DAY);
    watched.assert_no_findings().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn cause_client_certificate_ends_soon() {
    let Some(nodes) = named_nodes(365 * DAY).await else {
        return;
    };
    let with_lifetime = |lifetime| {
        connect(Connection {
            client_pem: Some(nodes.client_certificate(lifetime)),
            ..nodes.connection()
        })
        .unwrap()
    };
    let mut watched = WatchedCluster::new(with_lifetime(2 * DAY + DAY / 2));
    let code = FindingCode::CertificateExpires;
    let first = watched.until_first_finding(code, 20).await;
    assert_eq!(
        first.text,
        "Quorate's client certificate expires in 2 days."
    );
    let step = first.next_steps[0].text.as_str();
    assert!(
        step.starts_with("Write a new certificate and key"),
        "{step}"
    );
    let mut watched = WatchedCluster::new(with_lifetime(365 * DAY));
    watched.assert_no_findings().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn cause_only_quorate_cannot_reach_one_agent() {
    let Some(nodes) = named_nodes(365 * DAY).await else {
        return;
    };
    nodes.set_reachable("c", false);
    let mut watched = WatchedCluster::new(connect(nodes.connection()).unwrap());
    let has_contact = |view: &ClusterView| {
        let first = view.findings.first();
        first.is_some_and(|first| first.text.contains("The leader can still reach it"))
    };
    let view = watched
        .until("only Quorate misses it", 30, has_contact)
        .await;
    let step = view.findings[0].next_steps[0].text.as_str();
    assert!(step.contains("https://c.quorate.test:27001"), "{step}");
    nodes.set_reachable("c", true);
    watched.assert_no_findings().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn cause_clock_of_one_member_is_wrong() {
    let library = match faketime::library().await {
        Ok(library) => library,
        Err(why) => {
            eprintln!("\n!!! SKIPPED: no libfaketime: {why}\n");
            return;
        }
    };
    let mut cluster = Processes::start(3).await;
    let seeds = cluster.ids().map(|id| cluster.url(id)).collect();
    let mut watched = WatchedCluster::new(driver(seeds));
    watched.assert_no_findings().await;
    cluster.kill(2);
    cluster.environment = vec![
        ("LD_PRELOAD", library.to_str().unwrap().to_owned()),
        ("FAKETIME", "+90s".to_owned()),
        ("FAKETIME_DONT_FAKE_MONOTONIC", "1".to_owned()),
    ];
    cluster.revive().await;
    let first = watched
        .until_first_finding(FindingCode::ClockSkew, 60)
        .await;
    assert!(
        first.text.starts_with("The clock of node-2 is 1 min"),
        "{first:#?}"
    );
    assert!(
        first.next_steps[0]
            .text
            .starts_with("Synchronize its clock")
    );
    cluster.kill(2);
    cluster.environment.clear();
    cluster.revive().await;
    watched.assert_no_findings().await;
}
