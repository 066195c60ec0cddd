//! `quorate serve` as a separate process, with limits set by an administrator.

use std::{
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    time::Duration,
};

use quorate_control::Control;
use quorate_model::{AccessRole, AuthMethod, Grant, Secret, Source};
use quorate_test_base::wait;
use quorate_test_console::console::{Form as _, client, client_builder, cookie, json as body_of};
use reqwest::{Client, Response, header::COOKIE};
use serde_json::{Value, json};

pub const ADMIN: &str = "admin-1";
const PASSWORD: &str = "correct-horse-battery-staple";
pub const CLUSTER: &str = "sim";

/// A folder with a configuration and a data directory.
pub struct Site(tempfile::TempDir);

/// A running console. Killed when dropped, as by `kill -9`.
pub struct Program {
    child: Child,
    /// Without a trailing slash.
    pub address: String,
}

impl Site {
    /// With a simulated cluster and the additional configuration `more`.
    pub fn new(more: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let data = folder.path().join("data").display().to_string();
        let text = format!(
            "[server]\nlisten = \"127.0.0.1:0\"\ndata_dir = {data:?}\n\
             [[clusters]]\nname = {CLUSTER:?}\nkind = \"simulated\"\n{more}"
        );
        let site = Self(folder);
        std::fs::write(site.configuration(), text).unwrap();
        site
    }

    pub fn data(&self) -> PathBuf {
        self.0.path().join("data")
    }

    pub fn configuration(&self) -> PathBuf {
        self.0.path().join("quorate.toml")
    }

    /// Creates an account with a password and this role, and an API token.
    pub async fn account(&self, name: &str, role: AccessRole) -> String {
        let control = Control::offline(self.data()).await.unwrap();
        let actor = control.access.command_line_operator();
        let grants = vec![Grant::everywhere(role)];
        let made = control.accounts.create(&actor, name, grants.clone()).await;
        let (account, link) = made.unwrap();
        let source = Source::default();
        control.sign_in.by_link(link, &source).await.unwrap();
        let own = control
            .access
            .operator(&account.id, AuthMethod::SignInLink, "", source);
        let mut own = own.await.unwrap().unwrap();
        // There is no session without a server.
        own.session = None;
        let set = control
            .sign_in
            .set_password(&own, None, Secret::new(PASSWORD));
        set.await.unwrap();
        let life = Duration::from_secs(3_600);
        let name = format!("{name}-token");
        let token = control.accounts.create_token(&actor, &name, grants, life);
        token.await.unwrap().1.reveal().to_owned()
    }

    /// Starts the server in a shell after the command `first`, such as `ulimit -n 1024` or `umask 000`.
    pub async fn start(&self, first: &str) -> Program {
        let address = self.data().join("address");
        let _ = std::fs::remove_file(&address);
        let log = std::fs::File::create(self.0.path().join("log")).unwrap();
        let mut command = Command::new("sh");
        command.args(["-c", &format!("{first}\nexec \"$@\""), "sh"]);
        let executable = std::env::var_os("QUORATE_TEST_PROGRAM")
            .unwrap_or_else(|| env!("CARGO_BIN_EXE_quorate").into());
        command.arg(executable).args(["serve", "--config"]);
        command.arg(self.configuration());
        command
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(log);
        let mut program = Program {
            child: command.spawn().unwrap(),
            address: String::new(),
        };
        wait::until("the console is ready", wait::DEFAULT, async || {
            if let Some(ended) = program.child.try_wait().unwrap() {
                panic!("{ended}: {}", self.log());
            }
            let text = std::fs::read_to_string(&address).unwrap_or_default();
            program.address = text.trim_end_matches('/').to_owned();
            let ready = client().get(format!("{text}readyz")).send().await;
            ready.is_ok_and(|response| response.status() == 200)
        })
        .await;
        program
    }

    /// The program's log.
    pub fn log(&self) -> String {
        std::fs::read_to_string(self.0.path().join("log")).unwrap()
    }

    /// Every file and folder in the data directory with its mode.
    pub fn modes(&self) -> Vec<(PathBuf, u32)> {
        let mut found = Vec::new();
        walk(&self.data(), &mut found);
        found
    }
}

fn walk(path: &Path, found: &mut Vec<(PathBuf, u32)>) {
    let Ok(about) = std::fs::symlink_metadata(path) else {
        // `-wal` files of databases may disappear.
        return;
    };
    found.push((path.to_owned(), about.permissions().mode() & 0o7777));
    if about.is_dir() {
        for entry in std::fs::read_dir(path).unwrap() {
            walk(&entry.unwrap().path(), found);
        }
    }
}

impl Program {
    /// Signs in by name and password like a browser, and opens the first page.
    pub async fn sign_in(&self, http: &Client, name: &str) -> Result<String, String> {
        let response = self.send_password(http, name).await;
        let response = response.map_err(|error| format!("{error:?}"))?;
        let to = response.headers().get("location");
        let to = to.map(|to| to.to_str().unwrap().to_owned());
        if to.as_deref() != Some("/") {
            return Err(format!("{} to {to:?}", response.status()));
        }
        let session = cookie(&response);
        let page = http.get(&self.address).header("cookie", &session);
        let page = page.send().await.map_err(|error| format!("{error:?}"))?;
        match page.status().as_u16() {
            200 => Ok(session),
            status => Err(format!("the first page answers {status}")),
        }
    }

    async fn send_password(&self, http: &Client, name: &str) -> reqwest::Result<Response> {
        http.post(format!("{}/sign-in", self.address))
            .header("sec-fetch-site", "same-origin")
            .form(&[("name", name), ("password", PASSWORD)])
            .send()
            .await
    }

    /// A client with the cookie of a browser in which `name` has signed in. It opens a new
    /// connection for each request.
    pub async fn known_browser(&self, name: &str) -> Client {
        let response = self.send_password(&client(), name).await.unwrap();
        let cookies = response.headers().get_all("set-cookie").iter();
        let mut cookies = cookies.map(|set| set.to_str().unwrap().split(';').next().unwrap());
        let known = cookies.find(|pair| pair.starts_with("quorate-browser="));
        let headers = [(COOKIE, known.unwrap().parse().unwrap())];
        let builder = client_builder().default_headers(headers.into_iter().collect());
        builder.pool_max_idle_per_host(0).build().unwrap()
    }

    /// Requests a change of the cluster; the response shows whether it has started.
    pub async fn change(&self, http: &Client, token: &str, action: &Value) -> Response {
        let url = format!("{}/api/v1/clusters/{CLUSTER}", self.address);
        let preview = http.post(format!("{url}/preview")).bearer_auth(token);
        let preview = body_of(preview.json(action).send().await.unwrap()).await;
        let mut body = action.clone();
        body["fingerprint"] = preview["fingerprint"].clone();
        body["reason"] = json!("maintenance");
        let change = http.post(format!("{url}/changes")).bearer_auth(token);
        change.json(&body).send().await.unwrap()
    }

    fn process(&self, file: &str) -> PathBuf {
        PathBuf::from(format!("/proc/{}/{file}", self.child.id()))
    }

    /// Memory in use, in bytes.
    pub fn memory(&self) -> u64 {
        let status = std::fs::read_to_string(self.process("status")).unwrap();
        let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
        let kilobytes: u64 = line
            .unwrap()
            .trim()
            .trim_end_matches(" kB")
            .parse()
            .unwrap();
        kilobytes * 1024
    }

    pub fn open_files(&self) -> usize {
        std::fs::read_dir(self.process("fd")).unwrap().count()
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
