//! OpenBao with the settings that users have.

mod causes;

use std::{path::Path, sync::Arc};

use quorate_driver_api::{Driver, Writes};
use quorate_drivers::{ConnectionSettings, connect};
use quorate_model::{
    ClusterView, IssueCode, Kind, LeaderStatus, MemberView, ResponseStatus, Secret, Verdict,
};
use quorate_test_support::{
    contract::checks::assert_proves,
    load_balancer::LoadBalancer,
    openbao::{Certificate, Cluster, Shape},
};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair};
use serde_json::json;

use crate::watched_cluster::{WatchedCluster, soak_tests};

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

fn connection(cluster: &Cluster) -> ConnectionSettings {
    let seeds = cluster.nodes.iter().map(|node| node.api.clone());
    ConnectionSettings {
        token: Some(Secret::new(cluster.operator.clone())),
        ..ConnectionSettings::new("real", Kind::Openbao, seeds.collect())
    }
}

fn driver(cluster: &Cluster) -> Arc<dyn Driver> {
    connect(connection(cluster)).unwrap()
}

fn driver_at(cluster: &Cluster, seed: &str) -> Arc<dyn Driver> {
    let connection = ConnectionSettings {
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
    view.leader.status == LeaderStatus::Agreed && view.quorum.participating == participating
}

#[tokio::test]
async fn setting_openbao_defaults() {
    let cluster = Cluster::start(three_voters()).await;
    let mut watched = WatchedCluster::new(driver(&cluster));
    watched.assert_no_issues().await;
    let view = watched.poll().await;
    assert_eq!(responses(&view), [Some(ResponseStatus::Ok); 3]);
}

#[tokio::test]
async fn setting_openbao_node_id_header() {
    let shape = Shape {
        node_id_header: true,
        ..three_voters()
    };
    let cluster = Cluster::start(shape).await;
    let mut watched = WatchedCluster::new(driver(&cluster));
    watched.assert_no_issues().await;
}

/// Only the status of a standby itself proves anything: its leader answers all other requests.
#[tokio::test]
async fn b1_setting_openbao_disable_standby_reads() {
    let mut cluster = Cluster::start(with_options("disable_standby_reads = true\n")).await;
    let mut watched = WatchedCluster::new(driver(&cluster));
    watched.assert_no_issues().await;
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

const AUDIT: &str = "audit \"file\" \"all\" {\n  path = \"all/\"\n  options {\n    \
                     file_path = \"audit.log\"\n  }\n}\n";

#[tokio::test]
async fn setting_openbao_audit_device() {
    let cluster = Cluster::start(with_options(AUDIT)).await;
    let mut watched = WatchedCluster::new(driver(&cluster));
    watched.assert_no_issues().await;
}

#[tokio::test]
async fn setting_openbao_load_balancer_as_only_seed() {
    for node_id_header in [false, true] {
        let shape = Shape {
            node_id_header,
            ..three_voters()
        };
        let cluster = Cluster::start(shape).await;
        let balancer = LoadBalancer::start(cluster.nodes.iter().map(|node| node.api.clone())).await;
        let mut watched = WatchedCluster::new(driver_at(&cluster, &balancer.address));
        watched.assert_no_issues().await;
    }
}

/// No member can be distinguished at its address, so its state comes from the leader.
#[tokio::test]
async fn setting_openbao_shared_api_address() {
    let mut cluster = Cluster::start(three_voters()).await;
    let balancer = LoadBalancer::start(cluster.nodes.iter().map(|node| node.api.clone())).await;
    cluster.advertise(&balancer.address).await;
    let mut watched = WatchedCluster::new(driver_at(&cluster, &balancer.address));
    watched.assert_no_issues().await;
    let view = watched.poll().await;
    assert_eq!(responses(&view), [Some(ResponseStatus::OtherNode); 3]);
    let leader = cluster.leader().await.unwrap();
    let follower = if leader == "n3" { "n2" } else { "n3" };
    cluster.node_mut(follower).stop().await;
    let found = watched
        .until_first_issue(IssueCode::MemberUnreachable, 60)
        .await;
    assert_eq!(found.member, Some(follower.into()));
    assert!(is_led(&watched.poll().await, 2));
    cluster.node_mut(follower).start();
    watched.assert_no_issues().await;
}

#[tokio::test]
async fn proves_replication_without_a_write_behind_a_load_balancer() {
    let mut cluster = Cluster::start(three_voters()).await;
    let balancer = LoadBalancer::start(cluster.nodes.iter().map(|node| node.api.clone())).await;
    cluster.advertise(&balancer.address).await;
    let driver = driver_at(&cluster, &balancer.address);
    let mut watched = WatchedCluster::new(Arc::clone(&driver));
    watched.assert_no_issues().await;
    assert_proves(&driver, Writes::Forbidden, 3).await;
    let leader = cluster.leader().await.unwrap();
    let follower = if leader == "n3" { "n2" } else { "n3" };
    cluster.node_mut(follower).stop().await;
    assert_proves(&driver, Writes::Forbidden, 2).await;
}

#[tokio::test]
async fn proves_replication_without_a_cubbyhole() {
    let mut cluster = Cluster::start(three_voters()).await;
    let token = cluster.token_without_default_policy(&["quorate"]).await;
    let connection = ConnectionSettings {
        token: Some(Secret::new(token)),
        ..connection(&cluster)
    };
    let driver = connect(connection).unwrap();
    assert_proves(&driver, Writes::Allowed, 3).await;
    let leader = cluster.leader().await.unwrap();
    let follower = if leader == "n3" { "n2" } else { "n3" };
    cluster.node_mut(follower).stop().await;
    assert_proves(&driver, Writes::Allowed, 2).await;
}

#[tokio::test]
async fn shared_address_without_cubbyhole_lacks_evidence() {
    let mut cluster = Cluster::start(three_voters()).await;
    cluster.operator = cluster.token_without_default_policy(&["quorate"]).await;
    let balancer = LoadBalancer::start(cluster.nodes.iter().map(|node| node.api.clone())).await;
    cluster.advertise(&balancer.address).await;
    let mut watched = WatchedCluster::new(driver_at(&cluster, &balancer.address));
    let found = watched
        .until_first_issue(IssueCode::EvidenceMissing, 60)
        .await;
    assert!(found.text.contains("cubbyhole"), "{found:?}");
}

#[tokio::test]
async fn read_only_polls_of_shared_address_write_nothing() {
    let mut cluster = Cluster::start(three_voters()).await;
    let balancer = LoadBalancer::start(cluster.nodes.iter().map(|node| node.api.clone())).await;
    cluster.advertise(&balancer.address).await;
    let leader = cluster.leader().await.unwrap();
    let url = format!(
        "{}/v1/cubbyhole/quorate-heartbeat",
        cluster.node(&leader).api
    );
    let client = quorate_test_support::http_client().build().unwrap();
    let read_heartbeat = async || {
        let request = client.get(&url).header("X-Vault-Token", &cluster.operator);
        request.send().await.unwrap().status()
    };
    let read_only = ConnectionSettings {
        seeds: vec![balancer.address.clone()],
        read_only: true,
        ..connection(&cluster)
    };
    let mut watched = WatchedCluster::new(connect(read_only).unwrap());
    let found = watched
        .until_first_issue(IssueCode::EvidenceMissing, 60)
        .await;
    assert!(found.text.contains("read_only"), "{found:?}");
    assert_eq!(read_heartbeat().await, 404);

    let mut watched = WatchedCluster::new(driver_at(&cluster, &balancer.address));
    watched.assert_no_issues().await;
    assert_eq!(read_heartbeat().await, 200);
}

#[tokio::test]
async fn setting_openbao_namespaces() {
    let cluster = Cluster::start(three_voters()).await;
    let leader = cluster.leader().await.unwrap();
    for path in ["team", "team/part"] {
        let (parent, name) = path.rsplit_once('/').unwrap_or(("", path));
        let create = format!("{parent}/sys/namespaces/{name}");
        let create = create.trim_start_matches('/');
        let (status, text) = cluster.put(&leader, create, json!({})).await;
        assert_eq!(status, 200, "{text}");
    }
    let mut watched = WatchedCluster::new(driver(&cluster));
    watched.assert_no_issues().await;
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
    let cluster = Cluster::start(shape).await;
    // Without `ca_file`, the reason is in the first issue.
    let mut watched = WatchedCluster::new(driver(&cluster));
    let view = watched.poll().await;
    let first = serde_json::to_string(&view.issues[0]).unwrap();
    assert!(first.contains("signed by an unknown authority"), "{first}");
    let trusting = ConnectionSettings {
        ca_pem: Some(std::fs::read(&files.authority).unwrap().into()),
        ..connection(&cluster)
    };
    watched.connect(connect(trusting).unwrap());
    watched.assert_no_issues().await;
}

soak_tests! {
    soak_setting_openbao_defaults: setting_openbao_defaults,
    soak_setting_openbao_node_id_header: setting_openbao_node_id_header,
    soak_b1_setting_openbao_disable_standby_reads: b1_setting_openbao_disable_standby_reads,
    soak_setting_openbao_audit_device: setting_openbao_audit_device,
    soak_setting_openbao_load_balancer_as_only_seed: setting_openbao_load_balancer_as_only_seed,
    soak_setting_openbao_shared_api_address: setting_openbao_shared_api_address,
    soak_setting_openbao_namespaces: setting_openbao_namespaces,
    soak_setting_openbao_tls: setting_openbao_tls,
}
