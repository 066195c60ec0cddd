//! OpenBao with the settings that users have.

use std::{
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};

use quorate_domain::{
    cluster::Kind,
    health::{FindingCode, Verdict},
    observation::ResponseStatus,
    view::{ClusterView, LeaderStatus, MemberView},
};
use quorate_drivers::{Connection, Depth, Driver, Secret, connect};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair};
use serde_json::json;

use crate::{
    load_balancer::LoadBalancer,
    openbao_cluster::{Certificate, Cluster, Node, Shape},
    watched_cluster::WatchedCluster,
};

fn three_voters() -> Shape {
    Shape {
        learners: 0,
        ..Shape::default()
    }
}

fn with_options(options: &str) -> Shape {
    Shape {
        options: options.to_owned(),
        ..three_voters()
    }
}

fn connection(cluster: &Cluster) -> Connection {
    let seeds = cluster.nodes.iter().map(|node| node.api.clone());
    Connection {
        token: Some(Secret::new(cluster.operator.clone())),
        ..Connection::new("real", Kind::Openbao, seeds.collect())
    }
}

fn driver(cluster: &Cluster) -> Arc<dyn Driver> {
    connect(connection(cluster)).unwrap()
}

fn driver_with_token(cluster: &Cluster, token: &str) -> Arc<dyn Driver> {
    let connection = Connection {
        token: Some(Secret::new(token)),
        ..connection(cluster)
    };
    connect(connection).unwrap()
}

fn driver_at(cluster: &Cluster, seed: &str) -> Arc<dyn Driver> {
    let connection = Connection {
        seeds: vec![seed.to_owned()],
        ..connection(cluster)
    };
    connect(connection).unwrap()
}

fn member<'a>(view: &'a ClusterView, id: &str) -> &'a MemberView {
    view.member(&id.into()).unwrap()
}

fn responses(view: &ClusterView) -> Vec<Option<ResponseStatus>> {
    view.members.iter().map(|member| member.response).collect()
}

/// Some voters take part and agree on a leader.
fn is_led(view: &ClusterView, participating: u32) -> bool {
    view.leader.status == LeaderStatus::Agreed && view.quorum.participating() == participating
}

#[tokio::test]
async fn setting_openbao_defaults() {
    let Some(cluster) = Cluster::start(three_voters()).await else {
        return;
    };
    let mut watched = WatchedCluster::new(driver(&cluster));
    watched.assert_no_findings().await;
    let view = watched.poll().await;
    assert_eq!(responses(&view), [Some(ResponseStatus::Ok); 3]);
}

#[tokio::test]
async fn setting_openbao_node_id_header() {
    let shape = Shape {
        node_id_header: true,
        ..three_voters()
    };
    let Some(cluster) = Cluster::start(shape).await else {
        return;
    };
    let mut watched = WatchedCluster::new(driver(&cluster));
    watched.assert_no_findings().await;
}

/// Only the status of a standby itself proves anything: its leader answers all other requests.
#[tokio::test]
async fn b1_setting_openbao_disable_standby_reads() {
    let Some(mut cluster) = Cluster::start(with_options("disable_standby_reads = true\n")).await
    else {
        return;
    };
    let mut watched = WatchedCluster::new(driver(&cluster));
    watched.assert_no_findings().await;
    let first = cluster.leader().await.unwrap();
    cluster.node(&first).freeze();
    let view = watched
        .until("two of three, with a new leader", 30, |view| {
            assert!(view.quorum.answering >= 2, "{}", view.sentence);
            is_led(view, 2)
        })
        .await;
    assert_eq!(view.members.len(), 3);
    let second = view.leader.member.unwrap();
    let last = ["n1", "n2", "n3"].into_iter();
    let last = last
        .into_iter()
        .find(|id| *id != first && *id != second.as_str());
    let last = last.unwrap();
    assert_eq!(
        member(&watched.poll().await, last).response,
        Some(ResponseStatus::Forwards)
    );
    cluster.node_mut(second.as_str()).kill();
    let view = watched
        .until("one of three", 30, |view| {
            assert!(view.quorum.answering >= 1, "{}", view.sentence);
            view.verdict == Verdict::NoQuorum
        })
        .await;
    assert_eq!(view.quorum.answering, 1);
    cluster.node(&first).thaw();
    watched
        .until("two of three again", 30, |view| is_led(view, 2))
        .await;
}

/// The leader accepts calls of the moved member from any address, and forwards its requests.
#[tokio::test]
async fn cause_openbao_moved_member_that_forwards_requests() {
    let Some(mut cluster) = Cluster::start(with_options("disable_standby_reads = true\n")).await
    else {
        return;
    };
    let mut watched = WatchedCluster::new(driver(&cluster));
    watched.assert_no_findings().await;
    let leader = cluster.leader().await.unwrap();
    let moved = if leader == "n3" { "n2" } else { "n3" };
    cluster.node_mut(moved).stop().await;
    cluster.node_mut(moved).relocate().await;
    cluster.node_mut(moved).start();
    let view = watched
        .until("it does not count", 60, |view| {
            let codes = view.findings.iter().map(|finding| finding.code);
            codes
                .into_iter()
                .any(|it| it == FindingCode::MemberNotReplicating)
        })
        .await;
    assert_eq!(view.members.len(), 3);
    assert!(!member(&view, moved).participation.counts);
    assert_eq!(view.quorum.tolerates, Some(0));
    cluster.node_mut(moved).stop().await;
    cluster.node_mut(moved).move_back();
    cluster.node_mut(moved).start();
    watched.assert_no_findings().await;
}

#[tokio::test]
async fn b2_cause_openbao_token_is_used_up() {
    let Some(cluster) = Cluster::start(three_voters()).await else {
        return;
    };
    let token = cluster
        .create_token(json!({ "policies": ["quorate"], "num_uses": 60 }))
        .await;
    let driver = driver_with_token(&cluster, &token);
    let mut watched = WatchedCluster::new(driver);
    watched
        .until("all take part", 30, |view| is_led(view, 3))
        .await;
    let ended = |view: &ClusterView| {
        assert_eq!(view.quorum.participating(), 3, "{}", view.sentence);
        responses(view) == [Some(ResponseStatus::CredentialEnded); 3]
    };
    let view = watched.until("the token is used up", 60, ended).await;
    let found: Vec<FindingCode> = view.findings.iter().map(|it| it.code).collect();
    assert_eq!(found, [FindingCode::CredentialEnded], "{:?}", view.findings);
    assert!(view.findings[0].text.contains("limited number of uses"));
    assert!(is_led(&view, 3), "{}", view.leader_sentence);
    watched.connect(driver_with_token(&cluster, &cluster.operator));
    watched.assert_no_findings().await;
}

#[tokio::test]
async fn cause_openbao_token_is_revoked_or_expired() {
    let Some(cluster) = Cluster::start(with_options("disable_standby_reads = true\n")).await else {
        return;
    };
    let leader = cluster.leader().await.unwrap();
    for expires in [false, true] {
        let ttl = if expires { "20s" } else { "1h" };
        let token = json!({ "policies": ["quorate"], "ttl": ttl, "renewable": false });
        let token = cluster.create_token(token).await;
        let mut watched = WatchedCluster::new(driver_with_token(&cluster, &token));
        watched
            .until("all take part", 30, |view| is_led(view, 3))
            .await;
        if !expires {
            let revoke = json!({ "token": token });
            let (status, _) = cluster.put(&leader, "auth/token/revoke", revoke).await;
            assert_eq!(status, 204);
        }
        watched
            .until_first_finding(FindingCode::CredentialEnded, 60)
            .await;
        let view = watched.poll().await;
        assert_eq!(view.findings.len(), 1, "{:?}", view.findings);
        assert!(is_led(&view, 3), "{}", view.leader_sentence);
        assert_eq!(
            member(&view, &leader).response,
            Some(ResponseStatus::CredentialEnded)
        );
        watched.connect(driver(&cluster));
        watched.assert_no_findings().await;
    }
}

#[tokio::test]
async fn cause_openbao_token_never_worked() {
    let Some(cluster) = Cluster::start(three_voters()).await else {
        return;
    };
    let mut watched = WatchedCluster::new(driver_with_token(&cluster, "s.wrong"));
    let view = watched.poll().await;
    let found: Vec<FindingCode> = view.findings.iter().map(|it| it.code).collect();
    assert_eq!(found, [FindingCode::MemberDenied], "{:?}", view.findings);
    watched.connect(driver(&cluster));
    watched.assert_no_findings().await;
}

const AUDIT: &str = "audit \"file\" \"all\" {\n  path = \"all/\"\n  options {\n    \
                     file_path = \"audit.log\"\n  }\n}\n";

#[tokio::test]
async fn setting_openbao_audit_device() {
    let Some(cluster) = Cluster::start(with_options(AUDIT)).await else {
        return;
    };
    let mut watched = WatchedCluster::new(driver(&cluster));
    watched.assert_no_findings().await;
}

/// The lines that a member's audit device gets while `driver` polls like this for some seconds.
async fn audit_lines(cluster: &Cluster, driver: &Arc<dyn Driver>, depth: Depth) -> usize {
    let lines = || -> usize { cluster.nodes.iter().map(Node::audit_lines).sum() };
    let (began, before) = (Instant::now(), lines());
    while began.elapsed() < Duration::from_secs(POLLED_SECONDS) {
        driver.poll(depth, Duration::from_secs(2)).await;
        tokio::time::sleep(Duration::from_millis(450)).await;
    }
    lines() - before
}

const POLLED_SECONDS: u64 = 12;

/// `accidents/polling_cost.rs` of the server measures whole minutes.
#[tokio::test]
async fn polls_write_few_audit_lines() {
    let Some(cluster) = Cluster::start(with_options(AUDIT)).await else {
        return;
    };
    let driver = driver(&cluster);
    WatchedCluster::new(Arc::clone(&driver))
        .assert_no_findings()
        .await;
    // At most three reads of autopilot's state and one of the addresses, each with its response.
    for (depth, most) in [(Depth::Pulse, 0), (Depth::Evidence, 8)] {
        // On a busy machine, a late response looks like a change, but not every time.
        let mut written = Vec::new();
        while written.iter().all(|lines| *lines > most) {
            assert!(written.len() < 5, "{depth:?}: {written:?}");
            written.push(audit_lines(&cluster, &driver, depth).await);
        }
    }
}

/// OpenBao executes no request that it cannot log.
#[tokio::test]
async fn cause_openbao_audit_disk_is_full() {
    let Some(mut cluster) = Cluster::start(with_options(AUDIT)).await else {
        return;
    };
    let mut watched = WatchedCluster::new(driver(&cluster));
    watched.assert_no_findings().await;
    let leader = cluster.leader().await.unwrap();
    cluster.node(&leader).fill_audit_disk();
    let found = watched
        .until_first_finding(FindingCode::MemberNotServing, 30)
        .await;
    assert!(found.text.contains("audit"), "{}", found.text);
    let view = watched.poll().await;
    assert_eq!(
        member(&view, &leader).response,
        Some(ResponseStatus::NotServing)
    );
    assert!(is_led(&view, 3), "{}", view.leader_sentence);
    // "Fix the cause at the leader"
    cluster.node(&leader).free_audit_disk();
    watched.assert_no_findings().await;
    // "or stop its process so that another member takes over"
    cluster.node(&leader).fill_audit_disk();
    watched
        .until_first_finding(FindingCode::MemberNotServing, 30)
        .await;
    cluster.node_mut(&leader).stop().await;
    watched
        .until("another member leads", 30, |view| is_led(view, 2))
        .await;
}

/// With a full pipe or a stuck log server, requests wait instead of failing.
#[tokio::test]
async fn cause_openbao_audit_device_blocks() {
    let Some(mut cluster) = Cluster::start(with_options(AUDIT)).await else {
        return;
    };
    let mut watched = WatchedCluster::new(driver(&cluster));
    watched.assert_no_findings().await;
    let leader = cluster.leader().await.unwrap();
    let _blocked = cluster.node(&leader).block_audit_device();
    let found = watched
        .until_first_finding(FindingCode::MemberNotServing, 60)
        .await;
    assert!(found.text.contains("audit device blocks"), "{}", found.text);
    assert!(is_led(&watched.poll().await, 3));
    // "stop its process so that another member takes over"
    cluster.node_mut(&leader).kill();
    watched
        .until("another member leads", 30, |view| is_led(view, 2))
        .await;
}

#[tokio::test]
async fn setting_openbao_load_balancer_as_only_seed() {
    for node_id_header in [false, true] {
        let shape = Shape {
            node_id_header,
            ..three_voters()
        };
        let Some(cluster) = Cluster::start(shape).await else {
            return;
        };
        let balancer = LoadBalancer::start(cluster.nodes.iter().map(|it| it.api.clone())).await;
        let mut watched = WatchedCluster::new(driver_at(&cluster, &balancer.address));
        watched.assert_no_findings().await;
    }
}

/// No member can be distinguished at its address, so its state comes from the leader.
#[tokio::test]
async fn setting_openbao_shared_api_address() {
    let Some(mut cluster) = Cluster::start(three_voters()).await else {
        return;
    };
    let balancer = LoadBalancer::start(cluster.nodes.iter().map(|it| it.api.clone())).await;
    cluster.advertise(&balancer.address).await;
    let mut watched = WatchedCluster::new(driver_at(&cluster, &balancer.address));
    watched.assert_no_findings().await;
    let view = watched.poll().await;
    assert_eq!(responses(&view), [Some(ResponseStatus::OtherNode); 3]);
    let leader = cluster.leader().await.unwrap();
    let follower = if leader == "n3" { "n2" } else { "n3" };
    cluster.node_mut(follower).stop().await;
    let found = watched
        .until_first_finding(FindingCode::MemberUnreachable, 60)
        .await;
    assert_eq!(found.member, Some(follower.into()));
    assert!(is_led(&watched.poll().await, 2));
    cluster.node_mut(follower).start();
    watched.assert_no_findings().await;
}

#[tokio::test]
async fn setting_openbao_namespaces() {
    let Some(cluster) = Cluster::start(three_voters()).await else {
        return;
    };
    let leader = cluster.leader().await.unwrap();
    for path in ["team", "team/part"] {
        let (parent, name) = path.rsplit_once('/').unwrap_or(("", path));
        let create = format!("{parent}/sys/namespaces/{name}");
        let create = create.trim_start_matches('/');
        let (status, text) = cluster.put(&leader, create, json!({})).await;
        assert_eq!(status, 200, "{text}");
    }
    let mut watched = WatchedCluster::new(driver(&cluster));
    watched.assert_no_findings().await;
}

/// Autopilot removes a member by itself. It is announced, and afterwards it is known who did it.
#[tokio::test]
async fn d3_cause_openbao_autopilot_removes_silent_member() {
    let Some(mut cluster) = Cluster::start(Shape::default()).await else {
        return;
    };
    let leader = cluster.leader().await.unwrap();
    let clean_up = json!({
        "cleanup_dead_servers": true,
        "dead_server_last_contact_threshold": "1m",
        "min_quorum": 3,
    });
    let path = "sys/storage/raft/autopilot/configuration";
    assert_eq!(cluster.put(&leader, path, clean_up).await.0, 204);
    let mut watched = WatchedCluster::new(driver(&cluster));
    watched.assert_no_findings().await;
    let has = |view: &ClusterView, code| view.findings.iter().any(|it| it.code == code);

    // "Start n4 before that"
    cluster.node_mut("n4").stop().await;
    let scheduled = |view: &ClusterView| has(view, FindingCode::RemovalScheduled);
    let view = watched
        .until("the removal is announced", 40, scheduled)
        .await;
    let found = view.findings.iter();
    let found = found
        .into_iter()
        .find(|it| it.code == FindingCode::RemovalScheduled);
    assert!(found.unwrap().text.contains("n4 in "), "{found:?}");
    cluster.node_mut("n4").start();
    watched.assert_no_findings().await;

    // "empty its data directory and let it join again"
    cluster.node_mut("n4").stop().await;
    watched
        .until_first_finding(FindingCode::RemovedAutomatically, 120)
        .await;
    cluster.node_mut("n4").delete_data();
    cluster.node_mut("n4").start();
    watched.assert_no_findings().await;
    assert_eq!(watched.poll().await.members.len(), 4);
}

/// Writes an authority and a certificate for 127.0.0.1 into `dir`.
fn certificate(dir: &Path) -> Certificate {
    let mut root = CertificateParams::new(Vec::<String>::new()).unwrap();
    root.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let issuer = CertifiedIssuer::self_signed(root, KeyPair::generate().unwrap()).unwrap();
    let params = CertificateParams::new(vec!["127.0.0.1".to_owned()]).unwrap();
    let key = KeyPair::generate().unwrap();
    let signed = params.signed_by(&key, &issuer).unwrap();
    let write = |name: &str, pem: String| {
        let path = dir.join(name);
        std::fs::write(&path, pem).unwrap();
        path
    };
    Certificate {
        certificate: write("certificate.pem", signed.pem()),
        key: write("key.pem", key.serialize_pem()),
        authority: write("authority.pem", issuer.pem()),
    }
}

#[tokio::test]
async fn setting_openbao_tls() {
    let dir = tempfile::tempdir().unwrap();
    let files = certificate(dir.path());
    let shape = Shape {
        certificate: Some(files.clone()),
        ..three_voters()
    };
    let Some(cluster) = Cluster::start(shape).await else {
        return;
    };
    // Without `ca_file`, the reason is in the first finding.
    let mut watched = WatchedCluster::new(driver(&cluster));
    let view = watched.poll().await;
    let first = serde_json::to_string(&view.findings[0]).unwrap();
    assert!(first.contains("signed by an unknown authority"), "{first}");
    let trusting = Connection {
        ca_pem: Some(std::fs::read(&files.authority).unwrap()),
        ..connection(&cluster)
    };
    watched.connect(connect(trusting).unwrap());
    watched.assert_no_findings().await;
}
