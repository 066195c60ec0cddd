//! `quorate login` with local accounts. The modules of the other modes test what differs there.

use std::{os::unix::fs::PermissionsExt as _, path::PathBuf, process::Stdio, time::Duration};

use quorate_control::{ControlError, everywhere};
use quorate_domain::approval::Rule;
use quorate_model::{AccessRole, Action, ClusterSelector, Secret, Source, Verb, audit::Outcome};
use quorate_test_console::console::{Form as _, Running, client, cookie, json as body_of};
use quorate_test_support::fake_clock::FakeClock;
use reqwest::{RequestBuilder, Response};
use serde_json::{Value, json};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncRead, BufReader},
    process::{Child, Command},
};

use crate::{
    ctl::{Ctl, exits_with},
    plans::until_state,
    program::{ADMIN, Site},
    step_up::{audit_entries_of, change_body, location, remove, rules, step_up_page},
};

const PASSWORD: &str = "kelp violin tundra";

/// A login that was started through the REST API.
pub struct Attempt {
    address: String,
    started: Value,
}

impl Attempt {
    pub async fn start(address: &str) -> Self {
        let request = client()
            .post(format!("{address}/api/v1/login"))
            .json(&json!({}));
        Self {
            address: address.to_owned(),
            started: body_of(request.send().await.unwrap()).await,
        }
    }

    pub fn code(&self) -> &str {
        self.started["user_code"].as_str().unwrap()
    }

    pub fn approval(&self, session: &str) -> RequestBuilder {
        decision(&self.address, session, self.code(), "approve")
    }

    pub async fn poll(&self) -> Value {
        let request = client().post(format!("{}/api/v1/login/token", self.address));
        let body = json!({ "device_code": self.started["device_code"] });
        body_of(request.json(&body).send().await.unwrap()).await
    }

    pub async fn token(&self) -> String {
        self.poll().await["token"]["access_token"]
            .as_str()
            .unwrap()
            .to_owned()
    }
}

fn decision(address: &str, session: &str, code: &str, decision: &str) -> RequestBuilder {
    client()
        .post(format!("{address}/device"))
        .header("sec-fetch-site", "same-origin")
        .header("cookie", session)
        .form(&[("code", code), ("decision", decision)])
}

pub async fn status(request: RequestBuilder) -> u16 {
    request.send().await.unwrap().status().as_u16()
}

/// The token of a login that the browser with this cookie has approved.
pub async fn log_in(address: &str, session: &str) -> String {
    let attempt = Attempt::start(address).await;
    assert_eq!(status(attempt.approval(session)).await, 200);
    attempt.token().await
}

pub async fn read_status(address: &str, token: &str) -> u16 {
    status(
        client()
            .get(format!("{address}/api/v1/clusters"))
            .bearer_auth(token),
    )
    .await
}

/// A change that a new login has requested, and that waits for its step-up.
pub struct LoginChange {
    pub token: String,
    pub step_up_page: String,
    request: RequestBuilder,
}

impl LoginChange {
    pub async fn ask(console: &Running, session: &str, action: &Action) -> Self {
        let token = log_in(&console.address, session).await;
        let in_browser = change_body(console, action, "k-1").await;
        let mut body = json!(action);
        for field in ["fingerprint", "reason"] {
            body[field] = in_browser["change"][field].clone();
        }
        let request = console
            .call("POST", "/api/v1/clusters/sim/changes")
            .bearer_auth(&token)
            .json(&body);
        let problem = body_of(request.try_clone().unwrap().send().await.unwrap()).await;
        assert_eq!(problem["code"], "step-up-needed", "{problem}");
        Self {
            token,
            step_up_page: format!("/step-up/{}", problem["step_up"].as_str().unwrap()),
            request,
        }
    }

    pub async fn repeat(&self) -> u16 {
        status(self.request.try_clone().unwrap()).await
    }
}

/// A user's shell, with a configuration directory of its own.
pub struct Terminal {
    pub home: tempfile::TempDir,
    program: PathBuf,
}

impl Terminal {
    pub fn new() -> Self {
        Self::with_program(env!("CARGO_BIN_EXE_quorate").into())
    }

    pub fn with_program(program: PathBuf) -> Self {
        let home = tempfile::tempdir().unwrap();
        Self { home, program }
    }

    async fn signed_in(console: &Running, session: &str) -> Self {
        let terminal = Self::new();
        terminal.log_in(console, session).await;
        terminal
    }

    /// Returns the token.
    async fn log_in(&self, console: &Running, session: &str) -> String {
        let line = format!("login {}", console.address);
        exits_with(0, self.answer(&line, console, session, "approve").await).await;
        self.token().unwrap()
    }

    /// Runs `line`, and decides about the code that it prints.
    pub async fn answer(&self, line: &str, console: &Running, session: &str, word: &str) -> Child {
        let mut child = self.spawn(&[], line);
        let code = last_word(child.stdout.as_mut().unwrap(), "    ").await;
        assert_eq!(
            status(decision(&console.address, session, &code, word)).await,
            200
        );
        child
    }

    fn spawn(&self, variables: &[(&str, &str)], line: &str) -> Child {
        Command::new(&self.program)
            .args(line.split(' '))
            .current_dir(self.home.path())
            .env("XDG_CONFIG_HOME", self.home.path())
            .env_remove("QUORATE_URL")
            .env_remove("QUORATE_TOKEN")
            .envs(variables.iter().copied())
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .unwrap()
    }

    pub async fn expect(&self, code: i32, line: &str) -> String {
        exits_with(code, self.spawn(&[], line)).await
    }

    fn file(&self) -> PathBuf {
        self.home.path().join("quorate/logins.json")
    }

    fn token(&self) -> Option<String> {
        let saved: Value = serde_json::from_slice(&std::fs::read(self.file()).unwrap()).unwrap();
        saved[0]["token"].as_str().map(str::to_owned)
    }
}

/// The last word of the first line with this start.
async fn last_word(output: impl AsyncRead + Unpin, start: &str) -> String {
    let mut lines = BufReader::new(output).lines();
    loop {
        let line = lines.next_line().await.unwrap().expect(start);
        if line.starts_with(start) {
            return line.rsplit(' ').next().unwrap().to_owned();
        }
    }
}

async fn post_form(
    console: &Running,
    session: &str,
    path: &str,
    fields: &[(&str, &str)],
) -> Response {
    let request = console.post(path).header("cookie", session);
    request.form(fields).send().await.unwrap()
}

async fn page(console: &Running, session: &str, path: &str) -> String {
    let request = console.get(path).header("cookie", session);
    request.send().await.unwrap().text().await.unwrap()
}

/// The arguments of the first command in backticks.
fn advised(printed: &str) -> &str {
    let rest = printed.split_once("`quorate ").expect(printed).1;
    rest.split('`').next().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn login_is_private_audited_and_ends_with_logout() {
    let console = Running::start().await;
    let session = console.session(AccessRole::Operator).await;
    let terminal = Terminal::new();
    let refusal = terminal.expect(2, "ctl clusters").await;
    let line = advised(&refusal).replace("URL", &console.address);
    exits_with(7, terminal.answer(&line, &console, &session, "deny").await).await;
    assert!(terminal.token().is_none());
    let printed = exits_with(
        0,
        terminal.answer(&line, &console, &session, "approve").await,
    )
    .await;
    assert!(!printed.contains("qt_"));
    assert!(printed.contains("as operator for 12 hours"), "{printed}");
    assert_eq!(
        terminal.file().metadata().unwrap().permissions().mode() & 0o777,
        0o600
    );
    terminal
        .expect(0, "ctl promote sim n4 --reason capacity --yes --wait")
        .await;

    let token = terminal.token().unwrap();
    terminal.expect(0, "logout").await;
    assert!(terminal.token().is_none());
    assert_eq!(read_status(&console.address, &token).await, 401);
    terminal.expect(0, "logout").await;
    terminal.expect(2, "ctl clusters").await;

    let sign_ins = audit_entries_of(&console, "sign_in").await;
    assert_eq!(sign_ins[1].outcome, Some(Outcome::Refused));
    let login = &sign_ins[2].source.session;
    assert!(login.as_ref().unwrap().starts_with("login-"));
    for action in ["promote", "sign_out"] {
        let entry = audit_entries_of(&console, action).await.remove(0);
        assert_eq!(
            (&entry.actor, &entry.source.session),
            (&sign_ins[0].actor, login)
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn logout_without_a_role_is_final() {
    let console = Running::start().await;
    let terminal = Terminal::signed_in(&console, &console.session(AccessRole::Viewer).await).await;
    let token = terminal.token().unwrap();
    let accounts = &console.control.accounts;
    let machine = console.control.access.command_line_operator();
    accounts
        .set_grants(&machine, "viewer", Vec::new())
        .await
        .unwrap();
    terminal.expect(0, "logout").await;
    let viewer = everywhere(&[AccessRole::Viewer]);
    accounts
        .set_grants(&machine, "viewer", viewer)
        .await
        .unwrap();
    assert_eq!(read_status(&console.address, &token).await, 401);
}

#[tokio::test(flavor = "multi_thread")]
async fn logout_ends_all_logins_of_its_terminal() {
    let console = Running::start().await;
    let session = console.session(AccessRole::Viewer).await;
    let terminal = Terminal::new();
    let first = terminal.log_in(&console, &session).await;
    let second = terminal.log_in(&console, &session).await;
    let elsewhere = log_in(&console.address, &session).await;
    assert_eq!(read_status(&console.address, &first).await, 200);
    terminal.expect(0, "logout").await;
    for (token, expected) in [(first, 401), (second, 401), (elsewhere, 200)] {
        assert_eq!(read_status(&console.address, &token).await, expected);
    }
    assert!(
        !std::fs::read_to_string(terminal.file())
            .unwrap()
            .contains("qt_")
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn running_command_goes_on_with_next_login_of_its_person() {
    let console = Running::start().await;
    let session = console.session(AccessRole::Operator).await;
    let terminal = Terminal::new();
    let first = terminal.log_in(&console, &session).await;
    let mut saved: Value =
        serde_json::from_slice(&std::fs::read(terminal.file()).unwrap()).unwrap();
    saved[0]["expires_at"] = json!(console.control.now().plus_ms(30 * 60_000));
    std::fs::write(terminal.file(), saved.to_string()).unwrap();
    let warning = terminal.expect(0, "ctl clusters").await;

    let script = terminal.home.path().join("job");
    let text = r#"echo started; while [ -e "$0" ]; do sleep 0.1; done"#;
    std::fs::write(&script, text).unwrap();
    let line = format!(
        "ctl maintenance run sim n4 --reason patch --expect nothing -- sh {}",
        script.display()
    );
    let mut job = terminal.spawn(&[], &line);
    last_word(job.stdout.as_mut().unwrap(), "started").await;
    let renewal = terminal.answer(advised(&warning), &console, &session, "approve");
    exits_with(0, renewal.await).await;
    // This person could not end the maintenance.
    let viewer = console.session(AccessRole::Viewer).await;
    terminal.log_in(&console, &viewer).await;
    let end = console.call("POST", "/api/v1/logout").bearer_auth(first);
    assert_eq!(status(end.json(&json!({}))).await, 200);
    std::fs::remove_file(script).unwrap();
    exits_with(0, job).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn saved_token_goes_only_to_its_url() {
    let console = Running::start().await;
    let terminal = Terminal::signed_in(&console, &console.session(AccessRole::Admin).await).await;
    let address = console.address.as_str();
    let other_path = format!("{address}/other");
    let other_name = address.replace("127.0.0.1", "localhost");
    for (url, code) in [
        (address, 0),
        (other_path.as_str(), 2),
        (other_name.as_str(), 2),
    ] {
        exits_with(code, terminal.spawn(&[("QUORATE_URL", url)], "ctl audit")).await;
    }
    let viewer = console.token(AccessRole::Viewer).await;
    let variables = [("QUORATE_URL", address), ("QUORATE_TOKEN", viewer.as_str())];
    exits_with(7, terminal.spawn(&variables, "ctl audit")).await;
    let variables = [("QUORATE_URL", "http://127.0.0.1:1/"), variables[1]];
    let printed = exits_with(6, terminal.spawn(&variables, "ctl audit")).await;
    assert!(
        printed.contains("QUORATE_URL") && !printed.contains("`quorate login"),
        "{printed}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn code_works_once_and_only_from_own_form() {
    let console = Running::start().await;
    let session = console.session(AccessRole::Viewer).await;
    let attempt = Attempt::start(&console.address).await;
    let code = attempt.code();
    assert_eq!(
        attempt.started["verification_uri"],
        format!("{}/device", console.address)
    );
    let signed_out = console.get("/device").send().await.unwrap();
    assert!(location(&signed_out).ends_with("next=%2Fdevice"));
    assert_eq!(status(attempt.approval("")).await, 303);
    let link = format!("/device?code={code}&decision=approve");
    assert!(!page(&console, &session, &link).await.contains(code));
    let forged = console
        .call("POST", "/device")
        .header("cookie", &session)
        .header("sec-fetch-site", "cross-site");
    assert_eq!(
        status(forged.form(&[("code", code), ("decision", "approve")])).await,
        403
    );
    let typed = code.to_lowercase().replace('-', " ");
    let question = post_form(&console, &session, "/device", &[("code", &typed)]).await;
    assert!(question.text().await.unwrap().contains("<code>127.0.0.1<"));
    assert_eq!(attempt.poll().await["state"], "pending");

    let approvals = (0..4).map(|_| status(attempt.approval(&session)));
    let mut statuses = futures::future::join_all(approvals).await;
    statuses.sort_unstable();
    assert_eq!(statuses, [200, 404, 404, 404]);
    assert_eq!(
        read_status(&console.address, &attempt.token().await).await,
        200
    );
    assert_eq!(attempt.poll().await["state"], "expired");
}

#[tokio::test(flavor = "multi_thread")]
async fn code_guessing_is_throttled_and_audited() {
    let console = Running::start().await;
    let guesser = console.session(AccessRole::Viewer).await;
    let attempt = Attempt::start(&console.address).await;
    for _ in 0..5 {
        assert_eq!(
            status(decision(&console.address, &guesser, "AAAA-AAAA", "deny")).await,
            404
        );
    }
    assert_eq!(status(attempt.approval(&guesser)).await, 429);
    let entries = audit_entries_of(&console, "sign_in").await;
    let refused = entries
        .iter()
        .filter(|entry| entry.outcome == Some(Outcome::Refused));
    assert_eq!(refused.count(), 6);
    assert!(!json!(entries).to_string().contains(attempt.code()));
    let owner = console.session(AccessRole::Operator).await;
    assert_eq!(status(attempt.approval(&owner)).await, 200);
}

#[tokio::test(flavor = "multi_thread")]
async fn login_outlasts_restart_and_ends_after_twelve_hours() {
    let site = Site::new("");
    let clock = FakeClock::ahead_by(0);
    site.account(ADMIN, AccessRole::Admin).await;
    let program = site.start(&clock.export_command()).await;
    let session = program.sign_in(&client(), ADMIN).await.unwrap();
    let token = log_in(&program.address, &session).await;
    drop(program);
    let program = site.start(&clock.export_command()).await;
    let late = Attempt::start(&program.address).await;
    clock.set_ahead_by(601);
    assert_eq!(status(late.approval(&session)).await, 404);
    assert_eq!(late.poll().await["state"], "expired");
    for (minutes, expected) in [(715, 200), (721, 401)] {
        clock.set_ahead_by(minutes * 60);
        assert_eq!(read_status(&program.address, &token).await, expected);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn login_follows_roles_password_and_disabling() {
    let console = Running::start().await;
    let (accounts, address) = (&console.control.accounts, &console.address);
    let machine = console.control.access.command_line_operator();
    let session = console.session(AccessRole::Auditor).await;
    let token = log_in(address, &session).await;
    post_form(&console, &session, "/password", &[("new", PASSWORD)]).await;
    assert_eq!(read_status(address, &token).await, 401);

    let token = log_in(address, &session).await;
    let audit = || status(console.get("/api/v1/audit").bearer_auth(&token));
    assert_eq!(audit().await, 200);
    let viewer = everywhere(&[AccessRole::Viewer]);
    accounts
        .set_grants(&machine, "auditor", viewer)
        .await
        .unwrap();
    assert_eq!(audit().await, 403);
    accounts.disable(&machine, "auditor").await.unwrap();
    assert_eq!(audit().await, 401);
    accounts.enable(&machine, "auditor").await.unwrap();
    assert_eq!(audit().await, 401);
}

#[tokio::test(flavor = "multi_thread")]
async fn login_creates_no_token_and_no_login() {
    let console = Running::start().await;
    let token = log_in(&console.address, &console.session(AccessRole::Admin).await).await;
    let attempt = Attempt::start(&console.address).await;
    let as_browser = attempt
        .approval(&format!("quorate={token}"))
        .bearer_auth(&token);
    assert_eq!(status(as_browser).await, 303);
    // The services refuse too, whichever route leads to them.
    let control = &console.control;
    let login = control
        .access
        .operator_by_token(&Secret::new(token), Source::default())
        .await
        .unwrap();
    let approved = control
        .sign_in
        .approve_login(&login, &Secret::new(attempt.code()))
        .await;
    assert!(matches!(approved, Err(ControlError::Invalid { .. })));
    let life = Duration::from_secs(3_600);
    let created = control
        .accounts
        .create_token(&login, "next", login.grants.clone(), life)
        .await;
    assert!(matches!(created, Err(ControlError::NotAllowed { .. })));
}

#[tokio::test(flavor = "multi_thread")]
async fn login_and_browser_are_one_person_for_approvals() {
    let console = Running::with(|settings| {
        settings.approvals.rules = vec![Rule {
            selector: ClusterSelector::all(),
            actions: vec![Verb::Remove],
            approvals: 2,
            expires_after_ms: 3_600_000,
            execute_within_ms: 3_600_000,
        }];
    })
    .await;
    let session = console.session(AccessRole::Admin).await;
    let machine = console.control.access.command_line_operator();
    let both = everywhere(&[AccessRole::Admin, AccessRole::Approver]);
    console
        .control
        .accounts
        .set_grants(&machine, "admin", both)
        .await
        .unwrap();
    let terminal = Terminal::signed_in(&console, &session).await;
    let other = Ctl::new(&console, AccessRole::Admin).await;
    let request = "remove sim n4 --reason broken --yes";
    for requester in ["terminal", "browser", "other"] {
        let refusal = match requester {
            "terminal" => {
                terminal.expect(8, &format!("ctl {request}")).await;
                "own-change"
            }
            "browser" => {
                let body = change_body(&console, &remove(), "k-1").await;
                let submit = console.post("/api/ui/submit").header("cookie", &session);
                assert_eq!(status(submit.json(&body)).await, 200);
                "own-change"
            }
            _ => {
                other.expect(8, request).await;
                "already-approved"
            }
        };
        let change = other.json("changes").await["items"][0].clone();
        let id = change["id"].as_str().unwrap();
        let approve = || {
            let request = console.call("POST", &format!("/api/v1/changes/{id}/approve"));
            request
                .bearer_auth(terminal.token().unwrap())
                .json(&json!({}))
        };
        if requester == "other" {
            assert_eq!(status(approve()).await, 200);
        }
        assert_eq!(
            body_of(approve().send().await.unwrap()).await["code"],
            refusal
        );
        let form = [
            ("decision", "approve"),
            ("digest", change["approvals"]["digest"].as_str().unwrap()),
        ];
        let in_browser = post_form(
            &console,
            &session,
            &format!("/changes/{id}/decision"),
            &form,
        )
        .await;
        assert!(location(&in_browser).ends_with(refusal), "{requester}");
        other.expect(0, &format!("cancel {id}")).await;
    }
    assert!(console.cluster.sent().is_empty());
}

/// A server that exempts API tokens from the step-up for removals, and its administrator's cookie.
async fn with_step_up() -> (Running, String) {
    let console = Running::start().await;
    let mut rules = rules(Verb::Remove);
    rules.tokens = true;
    console.control.step_up.set_rules(rules);
    let session = console.session(AccessRole::Admin).await;
    post_form(&console, &session, "/password", &[("new", PASSWORD)]).await;
    (console, session)
}

/// Returns the new cookie.
async fn confirm(console: &Running, session: &str, path: &str) -> String {
    let form = [("method", "password"), ("password", PASSWORD)];
    let response = post_form(console, session, path, &form).await;
    assert_eq!(response.status(), 200);
    cookie(&response)
}

#[tokio::test(flavor = "multi_thread")]
async fn step_up_covers_one_request_of_one_login() {
    let (console, session) = with_step_up().await;
    let token = log_in(&console.address, &session).await;
    let second = log_in(&console.address, &session).await;
    let in_browser = change_body(&console, &remove(), "k-1").await;
    let removal = |token: &str, reason: &str| {
        let fingerprint = &in_browser["change"]["fingerprint"];
        let body = json!({ "action": "remove", "member": "n4", "reason": reason, "fingerprint": fingerprint });
        console
            .call("POST", "/api/v1/clusters/sim/changes")
            .bearer_auth(token)
            .json(&body)
    };
    let reason = "disk is broken";
    let problem = body_of(removal(&token, reason).send().await.unwrap()).await;
    let path = format!("/step-up/{}", problem["step_up"].as_str().unwrap());
    let stranger = console.session(AccessRole::Operator).await;
    assert_eq!(
        status(console.get(&path).header("cookie", stranger)).await,
        404
    );
    let html = page(&console, &session, &path).await;
    assert!(html.contains("remove n4 in sim") && html.contains("signed in at 127.0.0.1"));
    let session = confirm(&console, &session, &path).await;

    assert_eq!(status(removal(&token, "another reason")).await, 403);
    assert_eq!(status(removal(&second, reason)).await, 403);
    let submit = console.post("/api/ui/submit").header("cookie", session);
    step_up_page(submit.json(&in_browser).send().await.unwrap()).await;
    assert!(console.cluster.sent().is_empty());
    assert_eq!(status(removal(&token, reason)).await, 202);
}

#[tokio::test(flavor = "multi_thread")]
async fn confirmed_plan_outlasts_its_login() {
    let (console, session) = with_step_up().await;
    let terminal = Terminal::signed_in(&console, &session).await;
    let viewer = Ctl::new(&console, AccessRole::Viewer).await;
    console.cluster.kill("n3");
    viewer.advised_commands("member-unreachable").await;
    let mut replace = terminal.spawn(
        &[],
        "ctl replace sim n3 --with n5=10.0.0.5:7000 --reason broken --yes",
    );
    let url = last_word(replace.stderr.as_mut().unwrap(), "quorate: waiting for you").await;
    let session = confirm(
        &console,
        &session,
        url.strip_prefix(&console.address).unwrap(),
    )
    .await;
    exits_with(0, replace).await;
    until_state(&viewer, "waiting").await;

    assert!(
        page(&console, &session, "/access?section=sessions")
            .await
            .contains("Command line (quorate login)")
    );
    let access = &console.control.access;
    let sessions = access
        .sessions(&access.command_line_operator())
        .await
        .unwrap();
    let hash = &sessions
        .iter()
        .find(|session| session.is_login)
        .unwrap()
        .hash;
    let end = console
        .post("/api/ui/session-end")
        .header("cookie", &session);
    assert_eq!(status(end.json(&json!({ "hash": hash }))).await, 200);
    let refusal = terminal.expect(7, "ctl plans").await;
    console.cluster.spare("n5");
    until_state(&viewer, "succeeded").await;
    exits_with(
        0,
        terminal
            .answer(advised(&refusal), &console, &session, "approve")
            .await,
    )
    .await;
    terminal.expect(0, "ctl plans").await;
}
