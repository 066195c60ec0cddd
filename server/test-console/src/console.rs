//! A separate server for each test: free port, temporary data directory, simulated cluster, and an account
//! and token for each role.

pub mod watching;

use std::{collections::BTreeMap, net::Ipv4Addr, time::Duration};

use quorate::{
    configuration::Listen,
    console::{Application, ConsoleSettings},
};
use quorate_control::{ClusterSetup, Control, PollIntervals};
use quorate_model::{AccessRole, ClusterHosts, ClusterName, Grant, Kind, Registration, Thresholds};
use quorate_simulated::SimulatedCluster;
use quorate_test_base::wait;
use reqwest::{Client, ClientBuilder, Method, RequestBuilder, Response, redirect};
use serde_json::Value;
use tempfile::TempDir;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

pub const CLUSTER: &str = "sim";
/// Generous timeout for events that normally happen at once.
const TIMEOUT: Duration = Duration::from_secs(60);

/// What outlives a server.
pub struct ConsoleParts {
    pub data: TempDir,
    pub cluster: SimulatedCluster,
}

pub struct Running {
    pub control: Control,
    /// Without a trailing slash.
    pub address: String,
    /// `http://127.0.0.1:…` without the base path.
    pub origin: String,
    pub cluster: SimulatedCluster,
    pub http: Client,
    pub data: TempDir,
    pub stop: CancellationToken,
    pub running: Option<JoinHandle<anyhow::Result<()>>>,
}

impl Running {
    pub async fn start() -> Self {
        Self::with(|_| {}).await
    }

    /// Starts a server with settings modified by `change`.
    pub async fn with(change: impl FnOnce(&mut ConsoleSettings)) -> Self {
        let data = tempfile::tempdir().unwrap();
        let cluster = SimulatedCluster::healthy(3, 1);
        Self::on(ConsoleParts { data, cluster }, change).await
    }

    /// Starts a server with the data and cluster of [`Running::stopped`].
    pub async fn on(parts: ConsoleParts, change: impl FnOnce(&mut ConsoleSettings)) -> Self {
        let ConsoleParts { data, cluster } = parts;
        let listen = Listen::Tcp((Ipv4Addr::LOCALHOST, 0).into());
        let mut settings = ConsoleSettings::new(data.path().join("data"), listen);
        settings.clusters = vec![ClusterSetup {
            registration: Registration {
                name: ClusterName::from(CLUSTER),
                kind: Kind::Simulated,
                tags: Vec::new(),
                zones: BTreeMap::new(),
                thresholds: Thresholds::default(),
                read_only: false,
                ca_file: None,
                tls_server_name: None,
                config_file: None,
                cluster_file: None,
                policy: None,
                hosts: ClusterHosts::default(),
            },
            driver: cluster.driver(),
            polling: PollIntervals::default(),
            seeds: Vec::new(),
            join_allowed: vec![
                "10.0.0.0/8:7000".to_owned(),
                "http://10.0.0.0/8:7000".to_owned(),
            ],
        }];
        change(&mut settings);
        quorate_test_base::postgres::attach_if_selected(&settings.data_dir);
        let application = Application::build(settings).await.unwrap();
        let origin = format!("http://127.0.0.1:{}", application.port());
        let control = application.control().clone();
        let stop = CancellationToken::new();
        let running = tokio::spawn(application.run_until_stopped(stop.clone()));
        let http = client();
        let console = Self {
            control,
            address: origin.clone(),
            origin,
            cluster,
            http,
            data,
            stop,
            running: Some(running),
        };
        console.until_agreed().await;
        console
    }

    async fn until_agreed(&self) {
        let actor = self.control.access.command_line_operator();
        wait::until("the first poll", wait::DEFAULT, async || {
            let view = self.control.monitor.view(&actor, CLUSTER).await.unwrap();
            view.leader.member.is_some()
        })
        .await;
    }

    pub async fn stop(mut self) {
        self.stop.cancel();
        if let Some(running) = self.running.take() {
            running.await.unwrap().unwrap();
        }
    }

    /// Stops the server. Returns its data and cluster after all files are closed.
    pub async fn stopped(mut self) -> ConsoleParts {
        let data = std::mem::replace(&mut self.data, tempfile::tempdir().unwrap());
        let cluster = self.cluster.clone();
        self.stop().await;
        let lock = std::fs::File::open(data.path().join("data/quorate.lock"));
        let lock = lock.unwrap();
        wait::until("the data directory is free", wait::DEFAULT, async || {
            lock.try_lock().is_ok()
        })
        .await;
        ConsoleParts { data, cluster }
    }

    /// A token with `role` everywhere.
    pub async fn token(&self, role: AccessRole) -> String {
        let actor = self.control.access.command_line_operator();
        let name = format!("{}-token", role.as_str());
        let life = Duration::from_secs(3_600);
        let made =
            self.control
                .accounts
                .create_token(&actor, &name, vec![Grant::everywhere(role)], life);
        made.await.unwrap().1.reveal().to_owned()
    }

    /// An account with `role` everywhere. Returns the secret of its one-time link.
    pub async fn account(&self, name: &str, role: AccessRole) -> String {
        let actor = self.control.access.command_line_operator();
        let made = self
            .control
            .accounts
            .create(&actor, name, vec![Grant::everywhere(role)])
            .await;
        made.unwrap().1.reveal().to_owned()
    }

    /// The session cookie (`quorate=…`) of a new account with `role`.
    pub async fn session(&self, role: AccessRole) -> String {
        let secret = self.account(role.as_str(), role).await;
        let response = self.enter(&secret).await;
        assert_eq!(response.status(), 303);
        cookie(&response)
    }

    /// Signs in by a one-time link: presses the button of its page.
    pub async fn enter(&self, secret: &str) -> Response {
        let button = self.post(&format!("/sign-in/link/{secret}")).form(&[]);
        button.send().await.unwrap()
    }

    pub fn get(&self, path: &str) -> RequestBuilder {
        self.http.get(format!("{}{path}", self.address))
    }

    /// A POST like those of Quorate's own page.
    pub fn post(&self, path: &str) -> RequestBuilder {
        self.http
            .post(format!("{}{path}", self.address))
            .header("sec-fetch-site", "same-origin")
    }

    pub fn call(&self, method: &str, path: &str) -> RequestBuilder {
        let method: Method = method.parse().unwrap();
        self.http.request(method, format!("{}{path}", self.address))
    }
}

/// A client that does not follow redirects.
pub fn client() -> Client {
    client_builder().build().unwrap()
}

pub fn client_builder() -> ClientBuilder {
    quorate_test_support::http_client()
        .redirect(redirect::Policy::none())
        // Limits the pause between two chunks, since a stream lasts as long as it is read.
        .read_timeout(TIMEOUT)
}

impl Drop for Running {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}

/// The session cookie of a response, without its attributes.
pub fn cookie(response: &Response) -> String {
    let set = response.headers().get_all("set-cookie").iter();
    let mut pair = set.map(|set| set.to_str().unwrap().split(';').next().unwrap().to_owned());
    // The other cookie only marks a known browser.
    pair.rfind(|pair| !pair.ends_with('=') && !pair.contains("quorate-browser="))
        .expect("a session cookie")
}

pub async fn json(response: Response) -> Value {
    let text = response.text().await.unwrap();
    serde_json::from_str(&text).unwrap_or_else(|_| panic!("not JSON: {text}"))
}

/// One server-sent event.
#[derive(Debug)]
pub struct Event {
    pub name: String,
    pub id: u64,
    pub data: Value,
}

/// Reads an event stream.
pub struct Events {
    response: Response,
    text: String,
}

impl Events {
    pub fn of(response: Response) -> Self {
        assert_eq!(response.status(), 200);
        let kind = response
            .headers()
            .get("content-type")
            .unwrap()
            .to_str()
            .unwrap();
        assert!(kind.starts_with("text/event-stream"), "{kind}");
        Self {
            response,
            text: String::new(),
        }
    }

    /// The next event; `None` at the end of the stream.
    pub async fn next(&mut self) -> Option<Event> {
        loop {
            if let Some(at) = self.text.find("\n\n") {
                let block: String = self.text.drain(..at + 2).collect();
                let field = |name: &str| {
                    block
                        .lines()
                        .find_map(|line| Some(line.strip_prefix(name)?.trim().to_owned()))
                };
                let Some(name) = field("event:") else {
                    continue;
                };
                let id = field("id:").unwrap().parse().unwrap();
                let data = serde_json::from_str(&field("data:").unwrap()).unwrap();
                return Some(Event { name, id, data });
            }
            let chunk = self.response.chunk().await.ok()??;
            self.text.push_str(std::str::from_utf8(&chunk).unwrap());
        }
    }
}

/// Posts like a plain HTML form.
pub trait Form {
    fn form(self, fields: &[(&str, &str)]) -> RequestBuilder;
}

impl Form for RequestBuilder {
    fn form(self, fields: &[(&str, &str)]) -> RequestBuilder {
        let body = url::form_urlencoded::Serializer::new(String::new())
            .extend_pairs(fields)
            .finish();
        self.header("content-type", "application/x-www-form-urlencoded")
            .body(body)
    }
}
