//! Break-glass access: a link created on the machine works only at the local socket.

use std::{
    os::unix::fs::{FileTypeExt as _, PermissionsExt as _},
    path::{Path, PathBuf},
    process::{Command, Output},
};

use quorate::{
    configuration::{Configuration, Listen},
    console::{Application, ConsoleSettings},
    http::listening::break_glass::BreakGlassSocket,
};
use quorate_model::{AccessRole, Assurance, AuthMethod, audit::Outcome};
use quorate_test_base::wait;
use quorate_test_console::console::{Events, Form as _, Running, cookie, json as body_of};
use reqwest::{Client, RequestBuilder, Response};
use serde_json::json;

use super::recorded;
use crate::login::{Attempt, status};

const REASON: &str = "the provider is away";
/// The browser's end of a tunnel (`ssh -L 8443:…`).
pub const TUNNEL: &str = "http://localhost:8443";

pub struct BreakGlassSetup {
    pub console: Running,
    pub socket: PathBuf,
    client: Client,
}

impl BreakGlassSetup {
    pub async fn start() -> Self {
        Self::with(|_| {}).await
    }

    async fn with(change: impl FnOnce(&mut ConsoleSettings)) -> Self {
        let mut socket = PathBuf::new();
        let console = Running::with(|settings| {
            socket = settings.data_dir.with_file_name("break-glass.sock");
            settings.break_glass = Some(socket_settings(&socket, &[]));
            change(settings);
        })
        .await;
        let client = at(&socket);
        Self {
            console,
            socket,
            client,
        }
    }

    pub async fn link(&self) -> String {
        let actor = self.console.control.access.command_line_operator();
        let made = self
            .console
            .control
            .sign_in
            .break_glass_link(&actor, REASON)
            .await;
        format!("/sign-in/break-glass/{}", made.unwrap().reveal())
    }

    /// Signs in by a link. Returns the session cookie.
    pub async fn sign_in(&self) -> String {
        let link = self.link().await;
        let response = self.press(&link).await;
        assert_eq!(response.status(), 303);
        let to = response.headers()["location"].to_str().unwrap();
        assert!(to == "/" || to == "/quorate/", "{to}");
        cookie(&response)
    }

    /// A request like that of a browser behind the tunnel.
    pub fn get(&self, path: &str) -> RequestBuilder {
        self.client.get(format!("{TUNNEL}{path}"))
    }

    pub fn post(&self, path: &str) -> RequestBuilder {
        self.client.post(format!("{TUNNEL}{path}"))
    }

    /// Presses the button of a link's page, like a browser behind the tunnel.
    async fn press(&self, link: &str) -> Response {
        let button = self.post(link).header("origin", TUNNEL).form(&[]);
        button.send().await.unwrap()
    }

    async fn html(&self, path: &str, session: &str) -> String {
        let page = self.console.get(path).header("cookie", session);
        page.send().await.unwrap().text().await.unwrap()
    }
}

fn socket_settings(socket: &Path, users: &[&str]) -> BreakGlassSocket {
    BreakGlassSocket {
        socket: socket.to_owned(),
        users: users.iter().map(|user| (*user).to_owned()).collect(),
    }
}

fn at(socket: &Path) -> Client {
    let client = quorate_test_console::console::client_builder().unix_socket(socket);
    client.build().unwrap()
}

async fn code(response: Response, status: u16) -> String {
    assert_eq!(response.status(), status);
    body_of(response).await["code"].as_str().unwrap().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn emergency_sign_in_by_socket_is_announced() {
    let setup = BreakGlassSetup::start().await;
    let vera = setup.console.session(AccessRole::Viewer).await;
    assert!(
        !setup
            .html("/changes", &vera)
            .await
            .contains("Emergency access")
    );
    let nobody = setup.get("/").send().await.unwrap();
    assert_eq!(code(nobody, 401).await, "break-glass-link-needed");

    let session = setup.sign_in().await;
    assert!(session.starts_with("quorate-break-glass="), "{session}");
    let page = setup.get("/access").header("cookie", &session);
    let html = page.send().await.unwrap().text().await.unwrap();
    assert!(html.contains("Emergency access (local socket)") && html.contains("admin"));
    // Permitted, but too late.
    let change_body = json!({ "change": {
        "cluster": "sim", "action": { "action": "remove", "member": "n3" },
        "fingerprint": "stale", "reason": "test", "ticket": null, "key": "k",
    } });
    let ask = setup
        .post("/api/ui/submit")
        .header("cookie", &session)
        .header("origin", TUNNEL);
    let response = ask.json(&change_body).send().await.unwrap();
    assert_eq!(response.status(), 400, "{}", response.text().await.unwrap());

    let entry = recorded(&setup.console.control, "break_glass_sign_in")
        .await
        .remove(0);
    let own = rustix::process::geteuid().as_raw();
    assert_eq!(entry.actor.means, AuthMethod::BreakGlass);
    assert_eq!(entry.actor.issuer, "local");
    assert_eq!(entry.outcome, Some(Outcome::Succeeded));
    assert_eq!(entry.reason.as_deref(), Some(REASON));
    assert_eq!(entry.source.peer, Some(format!("unix:{own}")));
    assert_eq!(entry.source.assurance, Some(Assurance::Socket));

    for path in ["/", "/changes", "/clusters/sim", "/issues", "/access"] {
        wait::until("the banner", wait::DEFAULT, async || {
            let html = setup.html(path, &vera).await;
            html.contains("Emergency access is open") && html.contains(REASON)
        })
        .await;
    }
    let out = setup
        .post("/sign-out")
        .header("cookie", &session)
        .header("sec-fetch-site", "same-origin");
    assert_eq!(out.form(&[]).send().await.unwrap().status(), 303);
    let after = setup.get("/").header("cookie", &session).send().await;
    assert_eq!(after.unwrap().status(), 401);
    wait::until("the issue afterwards", wait::DEFAULT, async || {
        let html = setup.html("/issues", &vera).await;
        html.contains("Emergency access was used") && !html.contains("Emergency access is open")
    })
    .await;
    let out = recorded(&setup.console.control, "sign_out").await;
    assert_eq!(out[0].actor.means, AuthMethod::BreakGlass);
}

#[tokio::test(flavor = "multi_thread")]
async fn emergency_link_works_only_once() {
    let setup = BreakGlassSetup::start().await;
    let link = setup.link().await;
    // Opening the page does not use up the link.
    for _ in 0..2 {
        let page = setup.get(&link).send().await.unwrap();
        assert_eq!(page.status(), 200);
        assert!(page.headers().get("set-cookie").is_none());
        let html = page.text().await.unwrap();
        assert!(html.contains("Sign in as administrator"), "{html}");
    }
    assert_eq!(setup.press(&link).await.status(), 303);
    for wrong in [link.as_str(), "/sign-in/break-glass/made-up"] {
        let again = setup.press(wrong).await;
        assert!(again.headers().get("set-cookie").is_none());
        assert_eq!(code(again, 401).await, "break-glass-link-needed");
    }
    let entries = recorded(&setup.console.control, "break_glass_sign_in").await;
    let outcomes: Vec<_> = entries.iter().map(|entry| entry.outcome).collect();
    let failed = Some(Outcome::Failed);
    assert_eq!(outcomes, [Some(Outcome::Succeeded), failed, failed]);
    let account = setup.console.account("anna", AccessRole::Admin).await;
    let other = setup.press(&format!("/sign-in/link/{account}")).await;
    assert_eq!(code(other, 404).await, "not-in-this-mode");
}

/// The link, the session created at the socket and its bearer token are all rejected over TCP.
#[tokio::test(flavor = "multi_thread")]
async fn emergency_link_and_session_fail_over_tcp() {
    let setup = BreakGlassSetup::start().await;
    let console = &setup.console;
    let link = setup.link().await;
    let refused = console.post(&link).form(&[]).send().await.unwrap();
    assert_eq!(code(refused, 404).await, "not-in-this-mode");
    // That attempt did not use up the link.
    let response = setup.press(&link).await;
    let session = cookie(&response);
    let (_, id) = session.split_once('=').unwrap();
    for carried in [session.clone(), format!("quorate={id}")] {
        let page = console.get("/").header("cookie", &carried);
        let page = page.send().await.unwrap();
        assert_eq!(page.headers()["location"], "/sign-in", "{carried}");
        let stream = console.get("/events?page=fleet").header("cookie", &carried);
        assert_eq!(stream.send().await.unwrap().status(), 401);
    }
    let bearer = format!("qg_{id}");
    let rest = console.get("/api/v1/clusters").bearer_auth(&bearer);
    assert_eq!(rest.send().await.unwrap().status(), 401);
    // A TCP session is not valid at the socket.
    let admin = console.session(AccessRole::Admin).await;
    let (_, id) = admin.split_once('=').unwrap();
    for carried in [admin.clone(), format!("quorate-break-glass={id}")] {
        let page = setup.get("/").header("cookie", &carried).send().await;
        assert_eq!(page.unwrap().status(), 401, "{carried}");
    }
    let forged = setup.get("/").header("remote-user", "root");
    assert_eq!(forged.send().await.unwrap().status(), 401);
}

#[tokio::test(flavor = "multi_thread")]
async fn socket_accepts_session_as_bearer_token() {
    let setup = BreakGlassSetup::start().await;
    let session = setup.sign_in().await;
    let (_, id) = session.split_once('=').unwrap();
    let ask = async |token: String| {
        let request = setup.get("/api/v1/clusters").bearer_auth(token);
        request.send().await.unwrap().status().as_u16()
    };
    assert_eq!(ask(format!("qg_{id}")).await, 200);
    let change = json!({
        "action": "remove", "member": "n3", "revision": "stale", "reason": "test",
    });
    let change = setup
        .post("/api/v1/clusters/sim/changes")
        .bearer_auth(format!("qg_{id}"))
        .json(&change);
    assert_eq!(change.send().await.unwrap().status(), 409);
    // Users who are named in the log by another method must sign in by that method.
    let token = setup.console.token(AccessRole::Admin).await;
    for wrong in [token, format!("qt_{id}"), id.to_owned(), "qg_".to_owned()] {
        assert_eq!(ask(wrong).await, 401);
    }
    // A cookie is not a bearer token.
    let carried = setup.get("/api/v1/clusters").header("cookie", &session);
    assert_eq!(carried.send().await.unwrap().status(), 401);
}

/// The configured address differs from that of a tunnel. DNS rebinding would use other host names.
#[tokio::test(flavor = "multi_thread")]
async fn socket_accepts_tunnel_origin_and_rejects_others() {
    let setup = BreakGlassSetup::with(|settings| {
        settings.external_url = Some("https://raft.example/quorate/".parse().unwrap());
    })
    .await;
    let session = setup.sign_in().await;
    let page = setup.get("/quorate/access").header("cookie", &session);
    let page = page.send().await.unwrap();
    assert_eq!(page.status(), 200);
    assert!(page.headers().get("strict-transport-security").is_none());
    let ask = async |headers: &[(&str, &str)]| {
        let mut request = setup.post("/api/ui/access").header("cookie", &session);
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        let response = request.json(&json!({})).send().await.unwrap();
        response.status().as_u16()
    };
    assert_eq!(ask(&[("sec-fetch-site", "same-origin")]).await, 200);
    assert_eq!(ask(&[("origin", TUNNEL)]).await, 200);
    for site in ["same-site", "cross-site", "none"] {
        assert_eq!(ask(&[("sec-fetch-site", site)]).await, 403, "{site}");
    }
    for origin in [
        "https://raft.example",
        "http://localhost:3000",
        "http://127.0.0.1:8443",
        "https://localhost:8443",
        "null",
    ] {
        assert_eq!(ask(&[("origin", origin)]).await, 403, "{origin}");
    }
    assert_eq!(ask(&[]).await, 403);
    for host in ["evil.example", "evil.example:8443", "raft.example"] {
        let page = setup
            .client
            .get(format!("http://{host}/"))
            .header("cookie", &session)
            .header("sec-fetch-site", "same-origin");
        assert_eq!(code(page.send().await.unwrap(), 421).await, "other-host");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn ending_emergency_session_closes_its_stream() {
    let setup = BreakGlassSetup::start().await;
    let session = setup.sign_in().await;
    let open = setup
        .get("/events?page=fleet")
        .header("cookie", &session)
        .header("sec-fetch-site", "same-origin");
    let mut events = Events::of(open.send().await.unwrap());
    assert_eq!(events.next().await.unwrap().name, "snapshot");
    let control = &setup.console.control;
    let actor = control.access.command_line_operator();
    let sessions = control.access.sessions(&actor).await.unwrap();
    let found = sessions
        .iter()
        .find(|session| session.account == "break-glass");
    let hash = &found.expect("the session in the list").hash;
    control.access.session_end(&actor, hash).await.unwrap();
    let mut last = String::new();
    while let Some(event) = events.next().await {
        last = event.name;
    }
    assert_eq!(last, "signed-out");
    let page = setup.get("/").header("cookie", &session).send().await;
    assert_eq!(page.unwrap().status(), 401);
}

#[tokio::test(flavor = "multi_thread")]
async fn rejects_and_audits_unlisted_socket_users() {
    let mut socket = PathBuf::new();
    let console = Running::with(|settings| {
        socket = settings.data_dir.with_file_name("break-glass.sock");
        settings.break_glass = Some(socket_settings(&socket, &["4242"]));
    })
    .await;
    assert!(at(&socket).get(TUNNEL).send().await.is_err());
    wait::until("the record", wait::DEFAULT, async || {
        let found = recorded(&console.control, "break_glass_refused").await;
        let own = rustix::process::geteuid().as_raw();
        found
            .first()
            .is_some_and(|entry| entry.source.peer == Some(format!("unix:{own}")))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn emergency_socket_is_private_and_removed_on_stop() {
    let setup = BreakGlassSetup::start().await;
    let socket = setup.socket.clone();
    let found = std::fs::symlink_metadata(&socket).unwrap();
    assert!(found.file_type().is_socket());
    assert_eq!(found.permissions().mode() & 0o777, 0o600);
    let mut console = setup.console;
    console.stop.cancel();
    console.running.take().unwrap().await.unwrap().unwrap();
    assert!(!socket.exists());
    // The folder of the socket remains.
    assert!(console.data.path().exists());
}

async fn start(folder: &Path, socket: &Path) -> anyhow::Result<Application> {
    let listen = Listen::Tcp((std::net::Ipv4Addr::LOCALHOST, 0).into());
    let mut settings = ConsoleSettings::new(folder.join("data"), listen);
    settings.break_glass = Some(socket_settings(socket, &[]));
    Application::build(settings).await
}

#[tokio::test(flavor = "multi_thread")]
async fn replaces_stale_socket_but_no_other_file() {
    let folder = tempfile::tempdir().unwrap();
    let socket = folder.path().join("break-glass.sock");
    let alive = std::os::unix::net::UnixListener::bind(&socket).unwrap();
    let refused = start(folder.path(), &socket).await.err().unwrap();
    assert!(format!("{refused:#}").contains("listens"), "{refused:#}");
    drop(alive);
    assert!(socket.exists(), "as a killed console leaves it behind");
    drop(start(folder.path(), &socket).await.unwrap());
    std::fs::remove_file(&socket).unwrap();
    std::fs::write(&socket, "somebody's file").unwrap();
    let refused = start(folder.path(), &socket).await.err().unwrap();
    assert!(
        format!("{refused:#}").contains("not a socket"),
        "{refused:#}"
    );
    assert_eq!(std::fs::read(&socket).unwrap(), b"somebody's file");

    let open = folder.path().join("open");
    std::fs::create_dir(&open).unwrap();
    std::fs::set_permissions(&open, std::fs::Permissions::from_mode(0o777)).unwrap();
    let refused = start(folder.path(), &open.join("s")).await.err().unwrap();
    assert!(format!("{refused:#}").contains("other users can write"));
}

/// Emergency access is for outages of the identity provider, and must not depend on it.
#[tokio::test(flavor = "multi_thread")]
async fn emergency_access_works_without_identity_provider() {
    let grants = super::GRANTS;
    let folder = tempfile::tempdir().unwrap();
    let secret = folder.path().join("secret");
    std::fs::write(&secret, "a secret of the client").unwrap();
    let away = format!(
        "[identity]\nmode = \"oidc\"\nissuer = \"http://127.0.0.1:1\"\nclient_id = \"quorate\"\n\
         client_secret_file = {:?}\n{grants}",
        secret.display().to_string()
    );
    let behind = format!(
        "[identity]\nmode = \"trusted-header\"\nuser_header = \"Remote-User\"\n\
         trusted_proxies = [\"192.0.2.7\"]\n{grants}"
    );
    for text in [away, behind] {
        let configuration = Configuration::parse(&text, []).unwrap();
        let identity = configuration.identity.identity().unwrap();
        let setup = BreakGlassSetup::with(move |settings| settings.identity = identity).await;
        let session = setup.sign_in().await;
        let page = setup.get("/clusters/sim").header("cookie", &session);
        assert_eq!(page.send().await.unwrap().status(), 200);
    }
}

fn quorate(arguments: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    command.args(arguments).stdin(std::process::Stdio::null());
    command.output().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn emergency_command_prints_link_and_audits_reason() {
    let setup = BreakGlassSetup::start().await;
    let data = setup.console.data.path().join("data");
    let data = data.to_str().unwrap();
    let made = quorate(&["break-glass", "--data", data, "--reason", REASON]);
    assert!(
        made.status.success(),
        "{}",
        String::from_utf8_lossy(&made.stderr)
    );
    let printed = String::from_utf8(made.stdout).unwrap();
    let link = printed
        .trim()
        .strip_prefix("http://localhost")
        .expect("a link");
    assert_eq!(setup.press(link).await.status(), 303);
    let entry = recorded(&setup.console.control, "break_glass_link")
        .await
        .remove(0);
    assert_eq!(entry.actor.means, AuthMethod::CommandLine);
    assert_eq!(entry.reason.as_deref(), Some(REASON));
    for wrong in [
        &["break-glass", "--data", data][..],
        &["break-glass", "--data", data, "--reason", " "],
        &["break-glass", "--reason", REASON],
    ] {
        assert!(!quorate(wrong).status.success(), "{wrong:?}");
    }
    // No role can create a link remotely.
    let mut remote = setup.console.control.access.command_line_operator();
    remote.actor.means = AuthMethod::Password;
    let refused = setup
        .console
        .control
        .sign_in
        .break_glass_link(&remote, REASON)
        .await;
    assert!(refused.is_err());
}

#[test]
fn emergency_socket_path_must_be_absolute() {
    for socket in ["socket = \"break-glass.sock\"", "socket = \"\"", ""] {
        let text = format!("[identity.break_glass]\n{socket}");
        let error = Configuration::parse(&text, []).unwrap_err().to_string();
        let key = "identity.break_glass.socket: ";
        assert!(error.starts_with(key), "{error}");
    }
    assert!(Configuration::parse("", []).unwrap().break_glass.is_none());
}

#[tokio::test(flavor = "multi_thread")]
async fn emergency_session_approves_no_login() {
    let setup = BreakGlassSetup::start().await;
    let session = setup.sign_in().await;
    assert_eq!(
        status(setup.post("/api/v1/login").json(&json!({}))).await,
        400
    );
    let attempt = Attempt::start(&setup.console.address).await;
    let approval = setup
        .post("/device")
        .header("origin", TUNNEL)
        .header("cookie", session);
    let form = [("code", attempt.code()), ("decision", "approve")];
    assert_eq!(status(approval.form(&form)).await, 400);
    assert_eq!(attempt.poll().await["state"], "pending");
}
