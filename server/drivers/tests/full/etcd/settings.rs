//! etcd with the settings that users have. This file: healthy clusters.

mod causes;
mod certificates;
mod operator;
mod stores;

use certificates::{ClientCertificates, Signed};
use operator::Operator;
use quorate_drivers::{ConnectionSettings, Login};
use quorate_model::{IssueCode, Kind, ResponseStatus, Secret};
use quorate_test_support::{
    etcd::{self, Cluster, Shape, Version},
    load_balancer::LoadBalancer,
};

use crate::watched_cluster::soak_tests;

const PASSWORD: &str = "a password";

fn connection(cluster: &Cluster) -> ConnectionSettings {
    let seeds = ["n1", "n2"].map(|name| cluster.node(name).client.clone());
    ConnectionSettings::new("real", Kind::Etcd, seeds.to_vec())
}

fn with_password(
    connection: ConnectionSettings,
    username: &str,
    password: &str,
) -> ConnectionSettings {
    ConnectionSettings {
        login: Some(Login {
            username: username.to_owned(),
            password: Secret::new(password),
        }),
        ..connection
    }
}

/// Members without `--name`, and with the default ports.
fn by_default() -> Shape {
    Shape {
        has_peer_proxies: false,
        by_default: true,
        ..Shape::default()
    }
}

async fn assert_healthy(shape: Shape) {
    let cluster = etcd::start(shape).await;
    Operator::new(connection(&cluster))
        .cluster
        .assert_no_issues()
        .await;
}

#[tokio::test]
async fn setting_etcd_members_without_name() {
    assert_healthy(by_default()).await;
}

#[tokio::test]
async fn setting_etcd_learner() {
    let shape = Shape {
        learner: true,
        ..Shape::default()
    };
    assert_healthy(shape).await;
}

async fn assert_healthy_with_password(version: Version) {
    let shape = Shape {
        version,
        ..Shape::default()
    };
    let mut cluster = etcd::start(shape).await;
    cluster.enable_authentication(PASSWORD, PASSWORD).await;
    let connection = with_password(connection(&cluster), "root", PASSWORD);
    Operator::new(connection).cluster.assert_no_issues().await;
}

#[tokio::test]
async fn setting_etcd_authentication() {
    assert_healthy_with_password(Version::V3_6).await;
}

#[tokio::test]
async fn setting_newer_etcd_authentication() {
    assert_healthy_with_password(Version::V3_7).await;
}

#[tokio::test]
async fn setting_etcd_tls() {
    let signed = Signed::new();
    let cluster = etcd::start(signed.shape(ClientCertificates::Ignored)).await;
    let connection = ConnectionSettings {
        ca_pem: Some(signed.authority.clone().into_bytes().into()),
        ..connection(&cluster)
    };
    Operator::new(connection).cluster.assert_no_issues().await;
}

#[tokio::test]
async fn setting_etcd_client_certificates() {
    let signed = Signed::new();
    let cluster = etcd::start(signed.shape(ClientCertificates::Required)).await;
    let connection = ConnectionSettings {
        ca_pem: Some(signed.authority.clone().into_bytes().into()),
        client_pem: Some(Secret::new(signed.identity())),
        ..connection(&cluster)
    };
    Operator::new(connection).cluster.assert_no_issues().await;
}

#[tokio::test]
async fn setting_etcd_mixed_versions() {
    let shape = Shape {
        version: Version::V3_5,
        ..Shape::default()
    };
    let mut cluster = etcd::start(shape).await;
    cluster.upgrade("n3", Version::V3_6).await;
    let mut operator = Operator::new(connection(&cluster));
    operator.cluster.assert_no_issues().await;
}

#[tokio::test]
async fn setting_etcd_client_url_on_all_interfaces() {
    let options = ["--advertise-client-urls", "http://0.0.0.0:2379"];
    let shape = Shape {
        options: options.map(str::to_owned).to_vec(),
        ..by_default()
    };
    let cluster = etcd::start(shape).await;
    let one_seed = vec![cluster.node("n1").client.clone()];
    let connection = ConnectionSettings::new("real", Kind::Etcd, one_seed);
    Operator::new(connection).cluster.assert_no_issues().await;
}

async fn balancer(cluster: &Cluster) -> (LoadBalancer, ConnectionSettings) {
    let balancer = LoadBalancer::start(cluster.nodes.iter().map(|node| node.client.clone())).await;
    let connection = ConnectionSettings::new("real", Kind::Etcd, vec![balancer.address.clone()]);
    (balancer, connection)
}

#[tokio::test]
async fn setting_etcd_load_balancer_as_only_seed() {
    let cluster = etcd::start(Shape::default()).await;
    let (_balancer, connection) = balancer(&cluster).await;
    Operator::new(connection).cluster.assert_no_issues().await;
}

/// No member has an address of its own.
#[tokio::test]
async fn setting_etcd_shared_client_url() {
    let mut cluster = etcd::start(Shape::default()).await;
    let (balancer, connection) = balancer(&cluster).await;
    cluster.advertise(&balancer.address).await;
    let mut operator = Operator::new(connection);
    operator.cluster.assert_no_issues().await;
    let view = operator.cluster.poll().await;
    let responses: Vec<_> = view.members.iter().map(|member| member.response).collect();
    assert_eq!(responses, [Some(ResponseStatus::OtherNode); 3]);
    let name = cluster.follower().await;
    cluster.node_mut(&name).process.kill();
    let gone = operator.first_issue(IssueCode::MemberUnreachable).await;
    assert_eq!(gone.member, Some(cluster.id(&name).into()));
    cluster.restart(&name);
    operator.cluster.assert_no_issues().await;
}

#[tokio::test]
async fn data_of_healthy_etcd_members_never_differs() {
    let cluster = etcd::start(Shape::default()).await;
    let mut operator = Operator::new(connection(&cluster));
    operator.cluster.assert_no_issues().await;
    let _load = cluster.load("n1", 2);
    // More polls than Quorate makes, because each compares the members.
    for _ in 0..300 {
        let view = operator.cluster.poll().await;
        let differs = view
            .issues
            .iter()
            .find(|issue| issue.code == IssueCode::DataDiffers);
        assert_eq!(differs, None);
    }
}

#[tokio::test]
async fn setting_etcd_3_4_authentication() {
    assert_healthy_with_password(Version::V3_4).await;
}

soak_tests! {
    soak_setting_etcd_members_without_name: setting_etcd_members_without_name,
    soak_setting_etcd_learner: setting_etcd_learner,
    soak_setting_etcd_authentication: setting_etcd_authentication,
    soak_setting_newer_etcd_authentication: setting_newer_etcd_authentication,
    soak_setting_etcd_tls: setting_etcd_tls,
    soak_setting_etcd_client_certificates: setting_etcd_client_certificates,
    soak_setting_etcd_mixed_versions: setting_etcd_mixed_versions,
    soak_setting_etcd_client_url_on_all_interfaces: setting_etcd_client_url_on_all_interfaces,
    soak_setting_etcd_load_balancer_as_only_seed: setting_etcd_load_balancer_as_only_seed,
    soak_setting_etcd_shared_client_url: setting_etcd_shared_client_url,
    soak_setting_etcd_3_4_authentication: setting_etcd_3_4_authentication,
}
