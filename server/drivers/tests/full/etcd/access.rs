//! Authentication to etcd. If it or the address is wrong, `quorate check` names the cause in one
//! line.

use std::{sync::Arc, time::Duration};

use quorate_driver_api::{Applied, Diagnosis, Driver, PollContext, Writes};
use quorate_drivers::{ConnectionSettings, Login, connect};
use quorate_model::{Action, ClusterView, Note, Secret, Severity};
use quorate_test_support::{
    contract::{
        actions::remove,
        checks::{DEADLINE, apply, assert_proves, observe_until, role},
        replay::Replay,
    },
    etcd::{self, Cluster, Shape, Version, driving::connection},
};
use rcgen::{BasicConstraints, CertificateParams, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair};

use crate::watched_cluster::WatchedCluster;

const ROOT: &str = "a password of root";
const OP: &str = "a password of op";
/// On a busy machine, etcd needs more than the usual timeout to hash a password.
const SIGN_IN_TIMEOUT: Duration = Duration::from_secs(5);

fn signing_in(cluster: &Cluster, name: &str, password: &str) -> ConnectionSettings {
    let seeds = ["n1", "n2"].map(|node| cluster.node(node).client.clone());
    ConnectionSettings {
        login: Some(Login {
            username: name.to_owned(),
            password: Secret::new(password),
        }),
        status_timeout: SIGN_IN_TIMEOUT,
        ..connection(seeds.to_vec())
    }
}

async fn check(connection: ConnectionSettings) -> Vec<Diagnosis> {
    let lines = connect(connection)
        .unwrap()
        .diagnose(&PollContext::default())
        .await;
    let text = format!("{lines:?}");
    assert!(!text.contains(ROOT) && !text.contains(OP), "{text}");
    lines
}

/// Expects exactly one problem, with a hint.
pub fn assert_only(lines: &[Diagnosis], code: &str) {
    let bad: Vec<&Diagnosis> = lines.iter().filter(|line| !line.ok).collect();
    let [only] = bad[..] else {
        panic!("not one problem: {lines:#?}")
    };
    assert_eq!(only.code, code, "{lines:#?}");
    assert!(only.hint.as_ref().is_some_and(|hint| !hint.is_empty()));
}

#[tokio::test]
async fn check_names_wrong_addresses() {
    let shape = Shape {
        voters: 1,
        ..Shape::default()
    };
    let cluster = etcd::start(shape).await;
    let node = cluster.node("n1");
    assert_only(
        &check(connection(vec![node.peer.clone()])).await,
        "peer-port",
    );
    let tls = node.client.replace("http://", "https://");
    assert_only(&check(connection(vec![tls])).await, "not-tls");
    assert_only(
        &check(connection(vec!["http://127.0.0.1:1".to_owned()])).await,
        "connection-refused",
    );
    let other = Replay::start(vec![("n1", 1, Default::default())]).await;
    assert_only(
        &check(connection(vec![other.address("n1")])).await,
        "not-etcd",
    );
    let lines = check(connection(vec![node.client.clone()])).await;
    assert!(lines.iter().all(|line| line.ok), "{lines:#?}");
}

async fn passwords(version: Version) {
    let shape = Shape {
        version,
        ..Shape::default()
    };
    let mut cluster = etcd::start(shape).await;
    cluster.enable_authentication(ROOT, OP).await;
    let seeds = vec![cluster.node("n2").client.clone()];
    let garbage = ConnectionSettings {
        token: Some(Secret::new("garbage")),
        ..connection(seeds.clone())
    };
    for (wrong, cause) in [
        (connection(seeds), "password"),
        (signing_in(&cluster, "root", "x"), "wrong name or password"),
        (garbage, "token"),
        (signing_in(&cluster, "op", OP), "role root"),
    ] {
        let mut watched = WatchedCluster::new(connect(wrong).unwrap());
        let names_it = |view: &ClusterView| {
            view.issues
                .iter()
                .any(|issue| issue.severity > Severity::Info && issue.text.contains(cause))
        };
        let view = watched.until(cause, 20, names_it).await;
        assert!(!format!("{view:?}").contains(OP));
    }
    let valid = check(signing_in(&cluster, "root", ROOT)).await;
    assert!(valid.iter().all(|line| line.ok), "{valid:#?}");
    assert!(valid.iter().any(|line| line.code == "permissions"));
    assert_session_survives_restarts(&mut cluster).await;
}

async fn assert_session_survives_restarts(cluster: &mut Cluster) {
    let driver: Arc<dyn Driver> = connect(signing_in(cluster, "root", ROOT)).unwrap();
    let dir = tempfile::tempdir().unwrap();
    let observation = driver.observe(SIGN_IN_TIMEOUT + DEADLINE).await;
    assert!(
        observation.nodes.iter().all(|node| node.answered()),
        "{observation:#?}"
    );
    let lacking = |note: &Note| matches!(note, Note::MissingPermission { .. });
    assert!(!observation.notes.iter().any(lacking));
    let taken = apply(&driver, Action::Snapshot, dir.path()).await;
    assert!(matches!(taken, Applied::Accepted(_)), "{taken:?}");
    // Members keep tokens in memory only, so a restart invalidates them.
    for name in ["n1", "n2", "n3"] {
        cluster.node_mut(name).process.kill();
        cluster.restart(name);
    }
    observe_until(
        &driver,
        "all answer again, by a new token",
        30,
        |observation| {
            let leads = |node: &quorate_model::NodeReport| {
                node.says
                    .as_ref()
                    .is_some_and(|status| status.claims_leadership)
            };
            observation.nodes.len() == 3
                && observation.nodes.iter().all(|node| node.answered())
                && observation.nodes.iter().any(leads)
        },
    )
    .await;
    assert_proves(&driver, Writes::Forbidden, 3).await;
    // etcd adds no member until the others have been connected for five seconds.
    cluster.accepts_changes().await;
    let address = cluster.new_member("n4").await;
    let add = Action::AddLearner {
        address,
        member: None,
    };
    let added = apply(&driver, add, dir.path()).await;
    let Applied::Accepted(receipt) = added else {
        panic!("{added:?}")
    };
    let n4 = receipt.member.unwrap();
    let removed = apply(&driver, remove(n4.as_str()), dir.path()).await;
    assert!(matches!(removed, Applied::Accepted(_)), "{removed:?}");
    observe_until(&driver, "it is gone", 10, |observation| {
        role(observation, n4.as_str()).is_none()
    })
    .await;
}

#[tokio::test]
async fn etcd_3_4_password_sign_in() {
    passwords(Version::V3_4).await;
}

#[tokio::test]
async fn etcd_3_5_password_sign_in() {
    passwords(Version::V3_5).await;
}

#[tokio::test]
async fn etcd_3_6_password_sign_in() {
    passwords(Version::V3_6).await;
}

#[tokio::test]
async fn etcd_3_7_password_sign_in() {
    passwords(Version::V3_7).await;
}

/// A certificate and key in PEM form, signed by their own authority.
pub struct Signed {
    pub authority: String,
    pub certificate: String,
    pub key: String,
}

pub fn signed(usages: &[ExtendedKeyUsagePurpose], host: &str) -> Signed {
    let mut params = CertificateParams::new(Vec::<String>::new()).unwrap();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let key = KeyPair::generate().unwrap();
    let authority = params.self_signed(&key).unwrap().pem();
    let issuer = Issuer::new(params, key);
    let key = KeyPair::generate().unwrap();
    let mut params = CertificateParams::new(vec![host.to_owned()]).unwrap();
    params.extended_key_usages = usages.to_vec();
    let certificate = params.signed_by(&key, &issuer).unwrap().pem();
    Signed {
        authority,
        certificate,
        key: key.serialize_pem(),
    }
}

#[tokio::test]
async fn uses_certificates_and_names_wrong_ones() {
    use ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth};
    let files = tempfile::tempdir().unwrap();
    let pair = signed(&[ServerAuth, ClientAuth], "127.0.0.1");
    let put = |name: &str, text: &str| {
        let path = files.path().join(name);
        std::fs::write(&path, text).unwrap();
        path.to_str().unwrap().to_owned()
    };
    let options = [
        "--cert-file".to_owned(),
        put("server.pem", &pair.certificate),
        "--key-file".to_owned(),
        put("server.key", &pair.key),
        "--trusted-ca-file".to_owned(),
        put("ca.pem", &pair.authority),
        "--client-cert-auth".to_owned(),
    ];
    let shape = Shape {
        voters: 1,
        options: options.to_vec(),
        scheme: "https",
        identity: Some(format!("{}\n{}", pair.certificate, pair.key)),
        ..Shape::default()
    };
    let cluster = etcd::start(shape).await;
    let trusting = ConnectionSettings {
        ca_pem: Some(pair.authority.clone().into_bytes().into()),
        ..connection(vec![cluster.node("n1").client.clone()])
    };
    let valid = ConnectionSettings {
        client_pem: Some(Secret::new(format!("{}\n{}", pair.certificate, pair.key))),
        ..trusting.clone()
    };
    let lines = check(valid.clone()).await;
    assert!(lines.iter().all(|line| line.ok), "{lines:#?}");
    assert!(lines.iter().any(|line| line.code == "client-certificate"));
    assert_only(&check(trusting).await, "tls-failed");
    let without_authority = ConnectionSettings {
        ca_pem: None,
        ..valid.clone()
    };
    assert_only(&check(without_authority).await, "certificate-not-trusted");
    let other = signed(&[ServerAuth, ClientAuth], "127.0.0.1");
    let unknown = ConnectionSettings {
        client_pem: Some(Secret::new(format!("{}\n{}", other.certificate, other.key))),
        ..valid
    };
    assert_only(&check(unknown).await, "tls-failed");
}
