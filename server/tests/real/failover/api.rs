//! A client of nginx or of one instance, which expects failures at any moment.

use std::time::Duration;

use quorate_model::audit::Entry;
use quorate_test_base::wait;
use quorate_test_console::console::{self, Form as _};
use reqwest::RequestBuilder;
use serde_json::{Value, json};

use super::TIMEOUT;

/// A frozen instance never responds.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

/// Status and body. The status is 0 without a response, and a body that is not JSON is a string.
pub type Reply = (u16, Value);

#[derive(Clone)]
pub struct Api {
    http: reqwest::Client,
    address: String,
    token: String,
}

async fn send(request: RequestBuilder) -> Reply {
    let read = async {
        let response = request.send().await?;
        Ok::<_, reqwest::Error>((response.status().as_u16(), response.text().await?))
    };
    let (status, text) = read.await.unwrap_or_else(|error| (0, error.to_string()));
    let body = serde_json::from_str(&text).unwrap_or_else(|_| json!(text));
    (status, body)
}

/// Whether the response proves that nothing was done.
fn is_turned_away(status: u16, body: &Value) -> bool {
    let is_of_nginx = body
        .as_str()
        .is_some_and(|text| text.starts_with("No instance"));
    status == 503 && (is_of_nginx || body["code"] == "standby" || body["code"] == "database-down")
}

impl Api {
    pub fn new(address: String, token: &str) -> Self {
        let http = console::client_builder()
            .tls_danger_accept_invalid_certs(true)
            .timeout(RESPONSE_TIMEOUT);
        Self {
            http: http.build().unwrap(),
            address,
            token: token.to_owned(),
        }
    }

    /// Requests a public path once.
    pub async fn probe(&self, path: &str) -> Reply {
        let request = self.http.get(format!("{}{path}", self.address));
        send(request.timeout(PROBE_TIMEOUT)).await
    }

    pub async fn is_ready(&self) -> bool {
        self.probe("/readyz").await.0 == 200
    }

    /// Follows a one-time link, and returns the session cookie.
    pub async fn sign_in(&self, secret: &str) -> String {
        let url = format!("{}/sign-in/link/{secret}", self.address);
        let response = wait::for_some("an instance takes the link", TIMEOUT, async || {
            let request = self.http.post(&url).header("sec-fetch-site", "same-origin");
            let response = request.form(&[]).send().await.ok()?;
            (response.status() != 503).then_some(response)
        })
        .await;
        assert_eq!(response.status(), 303);
        console::cookie(&response)
    }

    /// The status of a page: 303 if the session has ended.
    pub async fn open_page(&self, session: &str) -> u16 {
        let request = self.http.get(format!("{}/changes", self.address));
        send(request.header("cookie", session)).await.0
    }

    pub async fn get_once(&self, path: &str) -> Reply {
        let request = self.http.get(format!("{}/api/v1{path}", self.address));
        send(request.bearer_auth(&self.token)).await
    }

    /// Repeats the request until it succeeds.
    pub async fn get(&self, path: &str) -> Value {
        let read = || self.get_once(path);
        let is_ok = |reply: &Reply| reply.0 == 200;
        wait::for_value(path, TIMEOUT, read, is_ok).await.1
    }

    /// The first page of a list.
    pub async fn items(&self, path: &str) -> Vec<Value> {
        self.get(path).await["items"].as_array().unwrap().clone()
    }

    fn post_request(&self, path: &str, body: &Value) -> RequestBuilder {
        let request = self.http.post(format!("{}/api/v1{path}", self.address));
        request.bearer_auth(&self.token).json(body)
    }

    pub async fn post_once(&self, path: &str, body: &Value) -> Reply {
        send(self.post_request(path, body)).await
    }

    /// Repeats the request only while nothing was done.
    pub async fn post(&self, path: &str, body: &Value) -> Reply {
        let write = || self.post_once(path, body);
        wait::for_value(path, TIMEOUT, write, |(status, body)| {
            !is_turned_away(*status, body)
        })
        .await
    }

    /// Submits a change, and repeats it with the same key until there is a clear response. `key` is also its
    /// reason. `None` if it is refused.
    pub async fn submit(&self, key: &str, mut change: Value) -> Option<String> {
        change["revision"] = self.get("/clusters/real").await["revision"].clone();
        change["reason"] = json!(key);
        let write = || {
            let request = self.post_request("/clusters/real/changes", &change);
            send(request.header("idempotency-key", key))
        };
        let is_clear = |reply: &Reply| (200..500).contains(&reply.0);
        let (status, body) = wait::for_value("a response", TIMEOUT, write, is_clear).await;
        (status < 300).then(|| body["id"].as_str().unwrap().to_owned())
    }

    pub async fn wait_until_healthy(&self) {
        let read = || self.get("/clusters/real");
        let is_ok = |view: &Value| view["verdict"] == "ok";
        wait::for_value("the cluster is healthy", TIMEOUT, read, is_ok).await;
    }

    pub async fn audit_entries(&self) -> Vec<Entry> {
        let mut entries: Vec<Entry> = Vec::new();
        loop {
            let after = entries.last().map_or(0, |entry| entry.seq);
            let page = self.get(&format!("/audit?after={after}")).await;
            let items: Vec<Entry> = serde_json::from_value(page["items"].clone()).unwrap();
            entries.extend(items);
            if page["next"].is_null() {
                return entries;
            }
        }
    }
}
