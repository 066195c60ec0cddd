//! At a Unix socket, the operating system identifies the proxy by its process.

use quorate::configuration::{Configuration, Listen};
use quorate_model::Assurance;
use quorate_test_console::console::{Running, client_builder};
use reqwest::Client;
use tempfile::TempDir;

use super::{headers, recorded};

async fn listening(more: &str) -> (Running, Client, TempDir) {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("console.sock");
    let listen = format!("listen = \"unix:{}\"", path.display());
    let identity = headers(&listen, &format!("trusted_proxies = [\"unix\"]\n{more}"));
    let at = path.clone();
    let console = Running::with(move |settings| {
        settings.identity = identity;
        settings.listen = Listen::Unix(at);
    })
    .await;
    let client = client_builder().unix_socket(path).build().unwrap();
    (console, client, folder)
}

async fn status(client: &Client) -> u16 {
    let request = client
        .get("http://localhost/access")
        .header("accept", "text/html")
        .header("remote-user", "anna")
        .header("remote-groups", "ops");
    request.send().await.unwrap().status().as_u16()
}

#[tokio::test(flavor = "multi_thread")]
async fn socket_identifies_proxy_by_unix_user() {
    let own = rustix::process::geteuid().as_raw().to_string();
    for users in [String::new(), format!("proxy_users = [\"4242\", {own:?}]")] {
        let (console, client, _folder) = listening(&users).await;
        assert_eq!(status(&client).await, 200);
        let sign_ins = recorded(&console.control, "sign_in").await;
        assert_eq!(sign_ins[0].source.peer.as_deref(), Some("unix"));
        assert_eq!(sign_ins[0].source.assurance, Some(Assurance::Socket));
    }
}

/// Tailscale serve (ipn/ipnlocal/serve.go): any local process reaches a backend that does not check its peer.
#[tokio::test(flavor = "multi_thread")]
async fn socket_rejects_other_unix_users() {
    let (console, client, _folder) = listening("proxy_users = [\"4242\"]").await;
    assert_eq!(status(&client).await, 403);
    let refused = recorded(&console.control, "identity_refused").await;
    assert!(refused[0].text.contains("process"), "{}", refused[0].text);
    assert!(recorded(&console.control, "sign_in").await.is_empty());
}

#[test]
fn proxy_users_require_a_unix_socket() {
    let text = "[identity]\nmode = \"trusted-header\"\nuser_header = \"Remote-User\"\n\
                trusted_proxies = [\"10.0.0.1\"]\nproxy_users = [\"www-data\"]";
    let error = Configuration::parse(text, []).unwrap_err().to_string();
    assert!(error.starts_with("identity.proxy_users: "), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn socket_mode_allows_owner_and_group() {
    use std::os::unix::fs::PermissionsExt as _;
    let (_console, _client, folder) = listening("").await;
    let found = std::fs::metadata(folder.path().join("console.sock")).unwrap();
    assert_eq!(found.permissions().mode() & 0o777, 0o660);
}
