//! Outgoing connections: which of them use the proxy of the environment, and where their clients are built.

use std::process::Command;

use quorate_model::AccessRole;
use quorate_test_base::{process, tools};
use quorate_test_console::console::Running;
use quorate_test_support::relay::RecordingRelay;

/// Runs the program with a proxy in each variable.
async fn with_proxy(
    proxy: &RecordingRelay,
    arguments: &[&str],
    environment: &[(&str, &str)],
) -> (bool, String) {
    let program = std::env::var_os("QUORATE_TEST_PROGRAM");
    let mut command = Command::new(program.unwrap_or_else(|| env!("CARGO_BIN_EXE_quorate").into()));
    for name in ["http_proxy", "https_proxy", "all_proxy"] {
        command
            .env(name, &proxy.address)
            .env(name.to_uppercase(), &proxy.address);
    }
    command.env_remove("no_proxy").env_remove("NO_PROXY");
    command.args(arguments).envs(environment.iter().copied());
    process::run(command).await
}

#[tokio::test(flavor = "multi_thread")]
async fn proxy_gets_no_request_for_this_machine() {
    let console = Running::start().await;
    let token = console.token(AccessRole::Viewer).await;
    let proxy = RecordingRelay::start("http://127.0.0.1:0", &console.origin).await;
    for host in ["127.0.0.1", "localhost"] {
        let url = console.origin.replace("127.0.0.1", host);
        let environment = [("QUORATE_URL", url.as_str()), ("QUORATE_TOKEN", &token)];
        let (has_succeeded, output) = with_proxy(&proxy, &["ctl", "clusters"], &environment).await;
        assert!(has_succeeded, "{output}");
        assert_eq!(proxy.count("HTTP/1.1"), 0, "{host}");
    }

    let folder = tempfile::tempdir().unwrap();
    let receiver = RecordingRelay::start("http://127.0.0.1:0", &console.origin).await;
    let configuration = folder.path().join("quorate.toml");
    let text = format!(
        "[server]\ndata_dir = {:?}\n[[notify]]\nname = \"hook\"\nto = \"webhook\"\nurl = \"{}/hook\"\n",
        folder.path(),
        receiver.address
    );
    std::fs::write(&configuration, text).unwrap();
    let arguments = [
        "notify",
        "test",
        "hook",
        "--config",
        configuration.to_str().unwrap(),
    ];
    let (_, output) = with_proxy(&proxy, &arguments, &[]).await;
    assert_eq!(
        (proxy.count("HTTP/1.1"), receiver.count("POST /hook")),
        (0, 1),
        "{output}"
    );

    let environment = [
        ("QUORATE_URL", "http://raft.invalid/"),
        ("QUORATE_TOKEN", "none"),
    ];
    with_proxy(&proxy, &["ctl", "clusters"], &environment).await;
    assert!(proxy.count("GET http://raft.invalid/") > 0);
    console.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn proxy_gets_no_request_for_an_identity_provider_on_this_machine() {
    let console = Running::start().await;
    let proxy = RecordingRelay::start("http://127.0.0.1:0", &console.origin).await;
    let provider = RecordingRelay::start("http://127.0.0.1:0", &console.origin).await;
    let folder = tempfile::tempdir().unwrap();
    let (secret, file) = (folder.path().join("secret"), folder.path().join("toml"));
    std::fs::write(&secret, "the secret of the client").unwrap();
    let text = format!(
        "[server]\ndata_dir = {:?}\nexternal_url = \"http://127.0.0.1:7800\"\n\
         [identity]\nmode = \"oidc\"\nissuer = {:?}\nclient_id = \"quorate\"\nclient_secret_file = {secret:?}\n\
         [[identity.grants]]\ngroup = \"ops\"\nrole = \"viewer\"\nclusters = [\"*\"]\n",
        folder.path(),
        provider.address
    );
    std::fs::write(&file, text).unwrap();
    let (_, output) = with_proxy(&proxy, &["check", "--config", file.to_str().unwrap()], &[]).await;
    assert_eq!(proxy.count("HTTP/1.1"), 0, "{output}");
    assert!(provider.count("GET /.well-known/") > 0, "{output}");
    console.stop().await;
}

#[test]
fn only_the_crate_net_builds_clients_and_trusts_certificates() {
    let builders = "Client::builder\\(|reqwest::(get|Client::new)\\(|ClientConfig::(builder|with_)|ServerCertVerified::assertion";
    let output = Command::new("grep")
        .args([
            "-rlE",
            builders,
            "--include=*.rs",
            "--exclude=tests.rs",
            "--exclude-dir=tests",
            "--exclude-dir=test-*",
            "server",
            "app",
        ])
        .current_dir(tools::root())
        .output();
    let found = String::from_utf8(output.unwrap().stdout).unwrap();
    let mut elsewhere: Vec<&str> = found.lines().collect();
    elsewhere.retain(|path| !path.starts_with("server/net/"));
    // It reads the certificate of a peer port, and accepts none.
    assert_eq!(elsewhere, ["server/drivers/src/http/handshake.rs"]);
}
