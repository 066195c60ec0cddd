//! etcd without its JSON gateway, with users by certificate name, and after a restore with authentication.

use std::{path::Path, process::Command};

use quorate_driver_api::{Applied, PollContext};
use quorate_drivers::{ConnectionSettings, Login, connect};
use quorate_model::{Action, Kind, Secret};
use quorate_test_base::{ports, tools};
use quorate_test_console::console::watching::{Console, act, connection, member, rules};
use quorate_test_support::{
    contract::checks::apply,
    etcd,
    etcd::{Cluster, Shape, Version},
};
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa,
    Issuer, KeyPair,
};
use serde_json::{Value, json};

const PASSWORD: &str = "a password";

fn connection_to(cluster: &Cluster) -> ConnectionSettings {
    let seeds = ["n1", "n2"].map(|name| cluster.node(name).client.clone());
    connection(Kind::Etcd, seeds.to_vec())
}

fn with_learner(version: Version) -> Shape {
    Shape {
        version,
        learner: true,
        has_peer_proxies: false,
        ..Shape::default()
    }
}

/// Restarts all members, each with one more option. Afterwards only `etcdctl` can query them.
fn restart_with(cluster: &mut Cluster, option: impl Fn() -> String) {
    let names: Vec<String> = cluster.nodes.iter().map(|node| node.name.clone()).collect();
    for name in &names {
        cluster.node_mut(name).process.kill();
    }
    for name in &names {
        cluster.shape.options = vec![option()];
        cluster.restart(name);
    }
}

fn issue_codes(view: &Value) -> Vec<&str> {
    let issues = view["issues"].as_array().unwrap().iter();
    issues
        .map(|issue| issue["code"].as_str().unwrap())
        .collect()
}

/// The cluster is `ok` with only these issues, passes `quorate check`, and can be changed. `arguments`
/// let `etcdctl` connect.
async fn assert_works(
    cluster: &Cluster,
    connection: ConnectionSettings,
    issues: &[&str],
    arguments: &[&str],
) {
    let driver = connect(connection).unwrap();
    let console = Console::start(Kind::Etcd, driver.clone()).await;
    let n4 = cluster.id("n4");
    console
        .wait_for_view("the cluster is ok", 60, |view| {
            view["verdict"] == "ok"
                && issue_codes(view) == issues
                && member(view, &n4)["state"] == "in_step"
        })
        .await;
    let lines = driver.diagnose(&PollContext::default()).await;
    assert!(lines.iter().all(|line| line.ok), "{lines:#?}");
    let is_open = lines.iter().any(|line| line.code == "authentication-off");
    assert_eq!(is_open, cluster.root.is_none(), "{lines:#?}");

    let promote = act("promote", &n4);
    let warnings = rules(&console.preview(&promote).await["checks"], "warn");
    assert_eq!(
        warnings.iter().any(|code| code == "evidence-missing"),
        issues.contains(&"evidence-missing"),
        "{warnings:?}"
    );
    console.done(&promote).await;
    console.done(&act("transfer", &n4)).await;
    console.done(&json!({ "action": "snapshot" })).await;

    let query = [arguments, ["endpoint", "status"].as_slice()].concat();
    let is_leader = async |cluster: &Cluster| {
        let statuses = cluster.etcdctl(&query).await;
        let leader = statuses[0]["Status"]["leader"].as_u64();
        leader.is_some_and(|id| format!("{id:x}") == n4)
    };
    cluster
        .until("the former learner leads", 30, is_leader)
        .await;
    console.running.stop().await;
}

/// As k3s and RKE2 start it.
async fn assert_works_without_http(version: Version) {
    let mut cluster = etcd::start(with_learner(version)).await;
    restart_with(&mut cluster, || {
        let port = ports::reserve();
        format!("--listen-client-http-urls=http://127.0.0.1:{port}")
    });
    assert_works(
        &cluster,
        connection_to(&cluster),
        &["evidence-missing"],
        &[],
    )
    .await;

    let (_, http) = cluster.shape.options[0].split_once('=').unwrap();
    let driver = connect(connection(Kind::Etcd, vec![http.to_owned()])).unwrap();
    let lines = driver.diagnose(&PollContext::default()).await;
    assert_eq!(lines[0].code, "not-grpc", "{lines:#?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn etcd_with_only_grpc_names_missing_evidence() {
    assert_works_without_http(Version::V3_6).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn etcd_3_5_with_only_grpc_names_missing_evidence() {
    assert_works_without_http(Version::V3_5).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn etcd_without_gateway_has_no_issue() {
    let mut cluster = etcd::start(with_learner(Version::V3_6)).await;
    restart_with(&mut cluster, || "--enable-grpc-gateway=false".to_owned());
    assert_works(&cluster, connection_to(&cluster), &[], &[]).await;
}

/// Writes a certificate for 127.0.0.1 and its key to `file`, and returns both.
fn issue(issuer: &Issuer<'_, KeyPair>, common_name: Option<&str>, file: &Path) -> String {
    use ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth};
    let mut params = CertificateParams::new(vec!["127.0.0.1".to_owned()]).unwrap();
    params.extended_key_usages = vec![ServerAuth, ClientAuth];
    let mut subject = DistinguishedName::new();
    subject.push(DnType::OrganizationName, "tests");
    if let Some(name) = common_name {
        subject.push(DnType::CommonName, name);
    }
    params.distinguished_name = subject;
    let key = KeyPair::generate().unwrap();
    let pem = params.signed_by(&key, issuer).unwrap().pem() + &key.serialize_pem();
    std::fs::write(file, &pem).unwrap();
    pem
}

#[tokio::test(flavor = "multi_thread")]
async fn etcd_user_by_certificate_name_needs_no_password() {
    let files = tempfile::tempdir().unwrap();
    let file = |name: &str| files.path().join(name);
    let option = |name: &str, of: &str| format!("--{name}={}", file(of).display());
    let mut params = CertificateParams::new(Vec::<String>::new()).unwrap();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let key = KeyPair::generate().unwrap();
    let authority = params.self_signed(&key).unwrap().pem();
    std::fs::write(file("ca"), &authority).unwrap();
    let issuer = Issuer::new(params, key);
    // The fixture uses the gateway, which refuses a common name.
    let shape = Shape {
        scheme: "https",
        identity: Some(issue(&issuer, None, &file("server"))),
        options: vec![
            option("cert-file", "server"),
            option("key-file", "server"),
            option("trusted-ca-file", "ca"),
            "--client-cert-auth".to_owned(),
        ],
        ..with_learner(Version::V3_6)
    };
    let mut cluster = etcd::start(shape).await;
    cluster.enable_authentication(PASSWORD, PASSWORD).await;
    let as_user = |name: &str| ConnectionSettings {
        ca_pem: Some(authority.clone().into_bytes().into()),
        client_pem: Some(Secret::new(issue(&issuer, Some(name), &file(name)))),
        ..connection_to(&cluster)
    };

    let console =
        Console::start_without_waiting(Kind::Etcd, connect(as_user("op")).unwrap(), |_| {}).await;
    let lacks_role = |view: &Value| {
        let issues = view["issues"].to_string();
        issues.contains("missing-permission") && issues.contains("role root")
    };
    console
        .wait_for_view("op lacks the role", 30, lacks_role)
        .await;
    console.running.stop().await;

    let arguments = [
        option("cacert", "ca"),
        option("cert", "root"),
        option("key", "root"),
    ];
    let arguments = arguments.each_ref().map(String::as_str);
    assert_works(&cluster, as_user("root"), &[], &arguments).await;
}

/// Replaces the data of a stopped member. With the original token, all IDs stay the same.
fn restore(cluster: &Cluster, name: &str, snapshot: &Path) {
    let data = cluster.dir().join(name);
    std::fs::remove_dir_all(&data).unwrap();
    let nodes = cluster.nodes.iter();
    let members: Vec<String> = nodes
        .map(|node| format!("{}={}", node.name, node.peer))
        .collect();
    let output = Command::new(tools::path("etcdutl"))
        .args(["snapshot", "restore"])
        .arg(snapshot)
        .args(["--name", name, "--initial-cluster-token", "quorate"])
        .arg(format!("--initial-cluster={}", members.join(",")))
        .arg(format!(
            "--initial-advertise-peer-urls={}",
            cluster.node(name).peer
        ))
        .arg(format!("--data-dir={}", data.display()))
        .output()
        .unwrap();
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn signs_in_again_after_etcd_is_restored() {
    let shape = Shape {
        has_peer_proxies: false,
        ..Shape::default()
    };
    let mut cluster = etcd::start(shape).await;
    // A token contains the Raft index of its sign-in, and a restore resets the index.
    cluster.fill(100, 1).await;
    cluster.enable_authentication(PASSWORD, PASSWORD).await;
    let connection = ConnectionSettings {
        login: Some(Login {
            username: "root".to_owned(),
            password: Secret::new(PASSWORD),
        }),
        ..connection_to(&cluster)
    };
    let driver = connect(connection).unwrap();
    let dir = tempfile::tempdir().unwrap();
    let console = Console::start(Kind::Etcd, driver.clone()).await;
    let taken = apply(&driver, Action::Snapshot, dir.path()).await;
    let Applied::Accepted(receipt) = taken else {
        panic!("{taken:?}")
    };
    let snapshot = receipt.snapshot.unwrap().file.unwrap();
    let answering = |view: &Value| {
        let members = view["members"].as_array().unwrap().iter();
        members.filter(|member| member["answering"] == true).count()
    };

    let names = ["n1", "n2", "n3"];
    for name in names {
        cluster.node_mut(name).process.kill();
    }
    console
        .wait_for_view("no member responds", 60, |view| answering(view) == 0)
        .await;
    for name in names {
        restore(&cluster, name, &snapshot);
        cluster.restart(name);
    }
    // The regular renewal of the token takes four minutes.
    console
        .wait_for_view("all members respond", 60, |view| answering(view) == 3)
        .await;
    assert_eq!(cluster.status("n1").await, None, "an old token must hang");
    console.running.stop().await;
}
