//! Healthy clusters with an address, a certificate or a token that needs an explanation.

use quorate_driver_api::PollContext;
use quorate_model::{Kind, Timestamp};
use quorate_test_base::{ports, process::Process, wait};
use quorate_test_console::{
    console::watching::{Console, driver},
    program::Program,
};
use quorate_test_support::{
    certificates::Certificates,
    etcd,
    openbao::{Certificate, Cluster, Shape},
};
use serde_json::{Value, json};

use super::{
    Expected,
    etcd::{shape, watch},
    explanation, shell,
};
use crate::{
    advice::{issue, next_steps, wait_until_resolved},
    bad_day::{text, usual_shape},
};

#[tokio::test(flavor = "multi_thread")]
async fn proxy_and_http_port_are_named_as_seeds() {
    let pages = format!("127.0.0.1:{}", ports::reserve());
    let proxy = format!("127.0.0.1:{}", ports::reserve());
    let mut cluster = etcd::start(shape(1)).await;
    let client = cluster.node("n1").client.clone();
    cluster.node_mut("n1").process.stop().await;
    cluster.shape.options = vec![format!("--listen-client-http-urls=http://{pages}")];
    cluster.restart("n1");
    // The address that both issues advise.
    watch(&cluster).await.running.stop().await;
    let mut process = Process::new(
        &cluster.shape.version.program(),
        cluster.dir().join("proxy.log"),
    );
    let options = format!(
        "grpc-proxy start --endpoints={client} --listen-addr={proxy} --advertise-client-url={proxy}"
    );
    process.start_with(|command| command.args(options.split(' ')).current_dir(cluster.dir()));

    for (seed, cause) in [(pages, "not its gRPC API"), (proxy, "gRPC proxy")] {
        let driver = driver(Kind::Etcd, vec![format!("http://{seed}")], "");
        let console = Console::start_without_waiting(Kind::Etcd, driver.clone(), |_| {}).await;
        let expected = Expected {
            verdict: "unknown",
            code: "nobody-answers",
            words: &[cause],
            wrong_words: &["recover"],
        };
        explanation(&console, expected).await;
        // The cheaper polls must not lose the cause.
        for _ in 0..16 {
            tokio::time::sleep(std::time::Duration::from_millis(250)).await;
            let view = console.view().await;
            assert!(expected.find(&view).is_ok(), "{view}");
        }
        let lines = driver.diagnose(&PollContext::default()).await;
        assert!(!lines[0].ok && lines[0].text.contains(cause), "{lines:?}");
        console.running.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn enabled_downgrade_is_shown_until_cancelled() {
    let cluster = etcd::start(shape(1)).await;
    let console = watch(&cluster).await;
    let run = async |command: &str| {
        let line = format!("ETCDCTL_ENDPOINTS={} {command}", cluster.node("n1").client);
        wait::until(command, 30, async || shell(&line).await.0).await;
    };
    run("etcdctl downgrade enable 3.5").await;
    let steps = next_steps(
        &console,
        "downgrade-enabled",
        None,
        "restart each member with 3.5",
    )
    .await;
    run(text(&steps[1]["command"])).await;
    wait_until_resolved(&console, "downgrade-enabled", None).await;
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn final_end_of_renewable_token_is_named() {
    let cluster = Cluster::start(Shape {
        voters: 1,
        learners: 0,
        ..Shape::default()
    })
    .await;
    cluster
        .put("n1", "sys/auth/approle", json!({ "type": "approle" }))
        .await;
    let log_in = async |name: &str, mut role: Value| {
        role["role_id"] = json!(name);
        role["token_policies"] = json!("quorate");
        let path = format!("auth/approle/role/{name}");
        cluster.put("n1", &path, role).await;
        let (_, secret) = cluster
            .put("n1", &format!("{path}/secret-id"), json!({}))
            .await;
        let login = json!({ "role_id": name, "secret_id": secret["data"]["secret_id"] });
        text(&cluster.put("n1", "auth/approle/login", login).await.1["auth"]["client_token"])
            .to_owned()
    };
    let connect = |token: &str| driver(Kind::Openbao, vec![cluster.node("n1").api.clone()], token);
    let check = async |token: &str| {
        format!(
            "{:?}",
            connect(token).diagnose(&PollContext::default()).await
        )
    };

    let began = quorate_clock::now();
    let token = log_in("usual", json!({ "token_ttl": "1h" })).await;
    let lines = check(&token).await;
    let end: Timestamp = began.plus_ms(32 * 24 * 3_600_000 - 2_000);
    assert!(
        (0..20).any(|seconds| lines.contains(&end.plus_ms(seconds * 1_000).in_words())),
        "{lines}"
    );
    assert!(!lines.contains("Quorate renews it"), "{lines}");
    let (_, found) = cluster
        .put("n1", "auth/token/lookup", json!({ "token": token }))
        .await;
    assert!((3_500..=3_600).contains(&found["data"]["ttl"].as_u64().unwrap()));

    let lines = check(&log_in("periodic", json!({ "token_period": "1h" })).await).await;
    assert!(lines.contains("Quorate renews it"), "{lines}");

    let token = log_in(
        "short",
        json!({ "token_ttl": "1h", "token_max_ttl": "73h" }),
    )
    .await;
    let console = Console::start(Kind::Openbao, connect(&token)).await;
    let expected = Expected {
        verdict: "at_risk",
        code: "credential-expires",
        words: &["in 3 d"],
        wrong_words: &["Renew it"],
    };
    explanation(&console, expected).await;
    console.running.stop().await;
}

/// One member and an empty node at IP addresses, with a certificate for one DNS name. Follows the advice
/// until Quorate reaches the member.
async fn with_shared_name(kind: Kind, certificates: &Certificates) -> (Cluster, Program) {
    certificates.issue_for("all", &["vault.example"], None);
    let file = |name: &str| certificates.path().join(name);
    let authority = file("authority.pem");
    let certificate = Some(Certificate {
        certificate: file("all.pem"),
        key: file("all.key"),
        authority: authority.clone(),
    });
    // The requests to join are the subject here.
    let mut cluster = Cluster::start(Shape {
        voters: 1,
        certificate,
        retry_join: false,
        default_timing: false,
        ..usual_shape(kind)
    })
    .await;
    cluster.fresh("n2").await;
    let api = &cluster.node("n1").api;
    let block = format!(
        "[[clusters]]\nname = \"real\"\nkind = \"{}\"\nseeds = [{api:?}]\ntoken_file = \"DIR/token\"\nca_file = {authority:?}\njoin_allowed = [\"https://127.0.0.0/8:*\"]\n",
        kind.as_str()
    );
    let program = Program::start(&block, &[("token", &cluster.operator)]).await;
    let setting = "tls_server_name = \"vault.example\"";
    let advises_it = |view: &Value| {
        view["issues"][0]["text"]
            .as_str()
            .is_some_and(|text| text.contains(setting))
    };
    program
        .wait_for_view("real", "the advice", advises_it)
        .await;

    let connect = format!(
        "{} connect {api} --ca-file {authority:?} --token-file {}",
        env!("CARGO_BIN_EXE_quorate"),
        program.path("token")
    );
    for wrong in ["", "--tls-server-name other.example"] {
        let (has_succeeded, output) = shell(&format!("{connect} {wrong}")).await;
        assert!(
            !has_succeeded && output.contains("--tls-server-name vault.example"),
            "{output}"
        );
    }
    let (_, output) = shell(&format!("{connect} --tls-server-name vault.example")).await;
    assert!(output.contains(setting), "{output}");

    program.reconfigure(&format!("{block}{setting}\n")).await;
    program
        .wait_for_view("real", "a leader", |view| {
            view["leader"]["status"] == "agreed"
        })
        .await;
    (cluster, program)
}

#[tokio::test(flavor = "multi_thread")]
async fn server_name_is_in_printed_vault_commands() {
    let certificates = Certificates::new(&[]);
    let (mut cluster, program) = with_shared_name(Kind::Vault, &certificates).await;
    let printed = async |code: &str| {
        let view = program
            .wait_for_view("real", code, |view| {
                issue(view, code, None)
                    .is_some_and(|issue| issue["next_steps"][0]["command"].is_string())
            })
            .await;
        text(&issue(&view, code, None).unwrap()["next_steps"][0]["command"]).to_owned()
    };
    cluster.node_mut("n1").stop().await;
    cluster.node_mut("n1").start();
    let (has_succeeded, output) = shell(&format!(
        "{} {}",
        printed("no-quorum").await,
        cluster.unseal_keys()[0]
    ))
    .await;
    assert!(has_succeeded, "{output}");

    let (has_succeeded, output) = shell(&format!(
        "VAULT_ADDR={} {}",
        cluster.node("n2").api,
        printed("tolerance-none").await
    ))
    .await;
    assert!(has_succeeded, "{output}");
    cluster.unseal("n2").await;
    assert_eq!(cluster.members("n1").await.len(), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn server_name_is_in_the_join_request() {
    let certificates = Certificates::new(&[]);
    let (cluster, program) = with_shared_name(Kind::Openbao, &certificates).await;
    let add = [
        "add-learner",
        "real",
        &cluster.node("n2").api,
        "--reason",
        "grow",
        "--yes",
        "--wait",
    ];
    let added = async {
        let (code, output) = program.ctl(&add).await;
        assert_eq!(code, 0, "{output}");
    };
    tokio::join!(added, cluster.unseal("n2"));
    assert_eq!(cluster.members("n1").await.len(), 2);
}
