//! Only current members get a credential. A recording relay shows what any other address receives.

use quorate_test_base::{process, wait};
use quorate_test_console::program::Program;
use quorate_test_support::{etcd, openbao, relay::RecordingRelay};
use serde_json::{Value, json};

const PASSWORD: &str = "the password of root";

fn entry(kind: &str, seeds: &str, credential: &str) -> String {
    format!("[[clusters]]\nname = \"real\"\nkind = \"{kind}\"\n{seeds}\n{credential}\n")
}

fn seeds(addresses: &[&str]) -> String {
    format!("seeds = {}", json!(addresses))
}

fn issue<'a>(view: &'a Value, code: &str) -> Option<&'a Value> {
    view["issues"]
        .as_array()
        .unwrap()
        .iter()
        .find(|issue| issue["code"] == code)
}

fn has_voters(count: u64) -> impl Fn(&Value) -> bool {
    move |view| view["quorum"]["voters"] == count && view["leader"]["status"] == "agreed"
}

/// Each preview makes a complete poll, with all requests that have a credential.
async fn poll_completely(program: &Program) {
    for _ in 0..3 {
        program
            .ctl(&["snapshot", "real", "--reason", "x", "--dry-run"])
            .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn other_etcd_at_the_port_of_a_member_gets_no_password_or_token() {
    let shape = |voters| etcd::Shape {
        voters,
        has_peer_proxies: false,
        ..etcd::Shape::default()
    };
    let (mut own, mut other) = tokio::join!(etcd::start(shape(3)), etcd::start(shape(1)));
    own.enable_authentication(PASSWORD, "unused").await;
    other
        .enable_authentication("another password", "unused")
        .await;
    let addresses: Vec<&str> = own.nodes.iter().map(|node| node.client.as_str()).collect();
    let login = "username = \"root\"\npassword_file = \"DIR/password\"";
    let configuration = entry("etcd", &seeds(&addresses), login);
    let mut program = Program::start(&configuration, &[("password", PASSWORD)]).await;
    program
        .wait_for_view("real", "ok", |view| view["verdict"] == "ok")
        .await;

    // Quorate signs in at the first member that asks for it.
    let first = own
        .nodes
        .iter_mut()
        .min_by_key(|node| node.id.clone())
        .unwrap();
    first.process.kill();
    let relay = RecordingRelay::start(&first.client, &other.nodes[0].client).await;
    for is_restarted in [false, true] {
        if is_restarted {
            program.restart().await;
        }
        program
            .wait_for_view("real", "two of three respond", |view| {
                has_voters(3)(view) && view["quorum"]["tolerates"] == 0
            })
            .await;
        poll_completely(&program).await;
        assert!(relay.count("PRI * HTTP/2.0") > 0, "it is polled");
        assert_eq!(relay.count(PASSWORD), 0, "the password was sent");
        // Headers are compressed, so only the receiver can tell.
        let has_got_token = other.nodes[0].process.log().contains("invalid auth token");
        assert!(!has_got_token, "a token was sent");
        let view = program
            .wait_for_view("real", "the cause", |view| {
                issue(view, "two-clusters").is_some()
            })
            .await;
        assert!(issue(&view, "credential-ended").is_none(), "{view}");
        assert!(issue(&view, "missing-permission").is_none(), "{view}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn removed_openbao_node_at_the_seed_gets_no_token() {
    let shape = openbao::Shape {
        voters: 4,
        learners: 0,
        ..openbao::Shape::default()
    };
    let mut cluster = openbao::Cluster::start(shape).await;
    let (token, leader) = (cluster.operator.clone(), cluster.leader().await.unwrap());
    let removed = ["n1", "n2"].into_iter().find(|id| *id != leader).unwrap();
    let seed = cluster.node(removed).api.clone();
    let credential = "token_file = \"DIR/token\"";
    let configuration = entry("openbao", &seeds(&[&seed]), credential);
    let mut program = Program::start(&configuration, &[("token", &token)]).await;
    program
        .wait_for_view("real", "all vote", |view| {
            has_voters(4)(view) && view["verdict"] == "ok"
        })
        .await;

    let body = json!({ "server_id": removed });
    cluster
        .put(&leader, "sys/storage/raft/remove-peer", body)
        .await;
    program
        .wait_for_view("real", "it is removed", has_voters(3))
        .await;
    // The next program there shows the ID of the cluster, and even claims to be its leader.
    cluster.node_mut(removed).kill();
    let relay = RecordingRelay::start(&seed, &cluster.node(&leader).api).await;
    for is_restarted in [false, true] {
        if is_restarted {
            program.restart().await;
            program
                .wait_for_view("real", "it polls again", has_voters(3))
                .await;
        }
        poll_completely(&program).await;
        assert!(relay.count("sys/health") > 0, "it is polled");
        assert_eq!(relay.count(&token), 0, "the token was sent");
        relay.clear();
    }

    drop(relay);
    let view = program
        .wait_for_view("real", "the issue", |view| {
            issue(view, "seeds-outdated").is_some()
        })
        .await;
    let hint = issue(&view, "seeds-outdated").unwrap()["hint"]
        .as_str()
        .unwrap();
    let advised = &hint[hint.find("seeds = [").unwrap()..=hint.find(']').unwrap()];
    program
        .reconfigure(&entry("openbao", advised, credential))
        .await;
    program
        .wait_for_view("real", "no issue", |view| {
            has_voters(3)(view) && issue(view, "seeds-outdated").is_none()
        })
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn openbao_with_the_certificate_of_openssl_req_is_trusted_through_ca_file() {
    let folder = tempfile::tempdir().unwrap();
    let (certificate, key) = (folder.path().join("tls.crt"), folder.path().join("tls.key"));
    let mut openssl = process::command("openssl");
    openssl.args([
        "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "90", "-subj", "/CN=bao",
    ]);
    openssl.args(["-addext", "subjectAltName=IP:127.0.0.1"]);
    openssl
        .arg("-out")
        .arg(&certificate)
        .arg("-keyout")
        .arg(&key);
    process::succeed(openssl).await;
    let shape = openbao::Shape {
        voters: 1,
        learners: 0,
        retry_join: false,
        certificate: Some(openbao::Certificate {
            certificate: certificate.clone(),
            key,
            authority: certificate.clone(),
        }),
        ..openbao::Shape::default()
    };
    let cluster = openbao::Cluster::start(shape).await;
    let credential = format!(
        "token_file = \"DIR/token\"\nca_file = {}",
        json!(certificate)
    );
    let configuration = entry("openbao", &seeds(&[&cluster.nodes[0].api]), &credential);
    let program = Program::start(&configuration, &[("token", &cluster.operator)]).await;
    wait::until("it leads", 30, async || {
        has_voters(1)(&program.wait_for_view("real", "a view", |_| true).await)
    })
    .await;
}
