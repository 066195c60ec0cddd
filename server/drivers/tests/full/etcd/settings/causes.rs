//! Causes of trouble in the members' processes, and in how Quorate reaches them.

use std::time::Duration;

use quorate_drivers::{ConnectionSettings, connect};
use quorate_model::{ClusterView, IssueCode, Kind, Thresholds};
use quorate_test_support::etcd::{self, Shape, Version};
use serde_json::json;

use super::{
    PASSWORD,
    certificates::{ClientCertificates, Signed},
    connection,
    operator::Operator,
    with_password,
};
use crate::watched_cluster::WatchedCluster;

#[tokio::test]
async fn cause_dead_etcd_member() {
    let mut cluster = etcd::start(Shape::default()).await;
    let mut operator = Operator::new(connection(&cluster));
    operator.until_healthy().await;
    let name = cluster.follower().await;
    cluster.node_mut(&name).process.kill();
    let gone = operator.first_issue(IssueCode::MemberUnreachable).await;
    assert!(gone.text.starts_with(&format!("{name} ")), "{}", gone.text);
    operator.replace(&mut cluster, &gone, &name).await;
    operator.until_healthy().await;
}

#[tokio::test]
async fn d2_cause_unstable_etcd_leadership() {
    let cluster = etcd::start(Shape::default()).await;
    let mut operator = Operator::new(connection(&cluster));
    operator.until_healthy().await;
    for _ in 0..5 {
        let leader = cluster.settled_leader().await;
        cluster.node(&leader).process.freeze();
        let end = tokio::time::Instant::now() + Duration::from_secs(3);
        while tokio::time::Instant::now() < end {
            operator.cluster.poll().await;
        }
        cluster.node(&leader).process.thaw();
        let others = |view: &ClusterView| view.quorum.participating == 3;
        operator
            .cluster
            .until("all take part again", 30, others)
            .await;
    }
    let unstable = operator.first_issue(IssueCode::LeadershipUnstable).await;
    let text = unstable.text;
    assert!(text.starts_with("Leadership is unstable: "), "{text}");
}

#[tokio::test]
async fn cause_unfinished_etcd_upgrade() {
    let shape = Shape {
        version: Version::V3_5,
        ..Shape::default()
    };
    let mut cluster = etcd::start(shape).await;
    cluster.upgrade("n3", Version::V3_6).await;
    let thresholds = Thresholds {
        versions_warn_ms: 0,
        ..Thresholds::default()
    };
    let driver = connect(connection(&cluster)).unwrap();
    let mut watched = WatchedCluster::with_thresholds(driver, thresholds);
    let code = IssueCode::VersionsDiffer;
    let differ = watched.until_first_issue(code, 60).await;
    assert!(differ.text.contains("n3 runs 3.6.14"), "{}", differ.text);
    // "Finish the upgrade."
    for name in ["n1", "n2"] {
        cluster.upgrade(name, Version::V3_6).await;
        cluster.settled_leader().await;
    }
    let is_healthy = |view: &ClusterView| view.issues.is_empty();
    watched.until("no issue", 60, is_healthy).await;
}

async fn assert_wrong_password_is_one_issue(version: Version, code: IssueCode) {
    let shape = Shape {
        version,
        ..Shape::default()
    };
    let mut cluster = etcd::start(shape).await;
    cluster.enable_authentication(PASSWORD, PASSWORD).await;
    let mut wrong = Operator::new(with_password(connection(&cluster), "root", "x"));
    let names_cause = |view: &ClusterView| {
        let first = view.issues.first();
        first.is_some_and(|issue| issue.text.contains("wrong name or password"))
    };
    let what = "the first issue names the password";
    let view = wrong.cluster.until(what, 60, names_cause).await;
    let codes: Vec<IssueCode> = view.issues.iter().map(|issue| issue.code).collect();
    assert_eq!(codes, [code]);
    let correct = with_password(connection(&cluster), "root", PASSWORD);
    Operator::new(correct).until_healthy().await;
}

#[tokio::test]
async fn cause_wrong_etcd_password() {
    assert_wrong_password_is_one_issue(Version::V3_6, IssueCode::MemberDenied).await;
}

/// This version reports its status to everyone, so only changes are impossible.
#[tokio::test]
async fn cause_wrong_password_of_etcd_3_4() {
    assert_wrong_password_is_one_issue(Version::V3_4, IssueCode::MissingPermission).await;
}

/// Since patch releases of etcd 3.5 and 3.6, members without a valid token report only their Raft status.
async fn assert_changed_password_is_reported(version: Version) {
    let shape = Shape {
        version,
        ..Shape::default()
    };
    let mut cluster = etcd::start(shape).await;
    cluster.enable_authentication(PASSWORD, PASSWORD).await;
    let mut operator = Operator::new(with_password(connection(&cluster), "root", PASSWORD));
    operator.until_healthy().await;
    let change = json!({ "name": "root", "password": "another" });
    let (status, response) = cluster.call("n1", "auth/user/changepw", change).await;
    assert_eq!(status, 200, "{response}");
    let ended = operator.first_issue(IssueCode::CredentialEnded).await;
    let text = ended.text;
    assert!(text.contains("wrong name or password"), "{text}");
    let view = operator.cluster.poll().await;
    assert_eq!(view.quorum.participating, 3);
    assert_eq!(view.issues.len(), 1, "{:?}", view.issues);
    let correct = with_password(connection(&cluster), "root", "another");
    Operator::new(correct).until_healthy().await;
}

#[tokio::test]
async fn cause_changed_etcd_password() {
    assert_changed_password_is_reported(Version::V3_6).await;
}

#[tokio::test]
async fn cause_changed_password_of_etcd_3_5() {
    assert_changed_password_is_reported(Version::V3_5).await;
}

#[tokio::test]
async fn cause_etcd_user_without_role_root() {
    let mut cluster = etcd::start(Shape::default()).await;
    cluster.enable_authentication(PASSWORD, PASSWORD).await;
    let mut operator = Operator::new(with_password(connection(&cluster), "op", PASSWORD));
    let lacks = operator.first_issue(IssueCode::MissingPermission).await;
    let text = lacks.text;
    assert!(
        text.contains("the user op does not have the role root"),
        "{text}"
    );
    let grant = json!({ "user": "op", "role": "root" });
    let (status, response) = cluster.call("n1", "auth/user/grant", grant).await;
    assert_eq!(status, 200, "{response}");
    operator.until_healthy().await;
}

/// The first issue names the cause.
async fn assert_wrong_seed(connection: ConnectionSettings, cause: &str) {
    let mut operator = Operator::new(connection);
    let issue = operator.first_issue(IssueCode::NobodyAnswers).await;
    let text = issue.text;
    assert!(text.contains(cause), "{text}");
}

#[tokio::test]
async fn cause_etcd_peer_port_as_seed() {
    let cluster = etcd::start(Shape::default()).await;
    let seed = vec![cluster.node("n1").peer.clone()];
    let wrong = ConnectionSettings::new("real", Kind::Etcd, seed);
    assert_wrong_seed(wrong, "is the peer port; use the client port").await;
    let mut operator = Operator::new(connection(&cluster));
    operator.until_healthy().await;
}

#[tokio::test]
async fn cause_http_seed_of_etcd_with_tls() {
    let signed = Signed::new();
    let cluster = etcd::start(signed.shape(ClientCertificates::Ignored)).await;
    let seeds = |scheme: &str| ConnectionSettings {
        seeds: vec![cluster.node("n1").client.replace("https", scheme)],
        ca_pem: Some(signed.authority.clone().into_bytes().into()),
        ..connection(&cluster)
    };
    assert_wrong_seed(seeds("http"), "use https://").await;
    let mut operator = Operator::new(seeds("https"));
    operator.until_healthy().await;
}

#[tokio::test]
async fn d1_cause_expired_etcd_certificate() {
    let mut signed = Signed::new();
    signed.renew(Some(Duration::from_secs(2 * 24 * 3_600 + 600)));
    let cluster = etcd::start(signed.shape(ClientCertificates::Ignored)).await;
    let mut operator = Operator::new(ConnectionSettings {
        ca_pem: Some(signed.authority.clone().into_bytes().into()),
        ..connection(&cluster)
    });
    let ends = operator.first_issue(IssueCode::CertificateExpires).await;
    assert!(ends.text.ends_with("expire in 2 days."), "{}", ends.text);
    signed.renew(Some(Duration::from_secs(5)));
    let has_expired = |view: &ClusterView| {
        let first = view.issues.first();
        first.is_some_and(|issue| issue.text.contains("have expired. New connections fail"))
    };
    let what = "the first issue names the expired certificates";
    operator.cluster.until(what, 60, has_expired).await;
    // "Install a new certificate". etcd reads it for each new connection.
    signed.renew(None);
    operator.until_healthy().await;
}
