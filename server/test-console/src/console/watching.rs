//! A Quorate server that watches one real cluster, used through its REST API.

use std::{sync::Arc, time::Duration};

use quorate::console::ConsoleSettings;
use quorate_control::{ClusterSetup, PollIntervals};
use quorate_driver_api::Driver;
use quorate_drivers::ConnectionSettings;
use quorate_model::{
    AccessRole, ClusterHosts, ClusterName, Kind, Registration, Secret, Thresholds,
};
use quorate_test_base::wait;
use serde_json::{Value, json};

use super::Running;

const CLUSTER: &str = "real";

pub struct Console {
    pub running: Running,
    /// An administrator's token.
    pub admin: String,
}

/// A driver for these seeds; an empty `token` means none.
pub fn driver(kind: Kind, seeds: Vec<String>, token: &str) -> Arc<dyn Driver> {
    let connection = ConnectionSettings {
        token: (!token.is_empty()).then(|| Secret::new(token)),
        ..connection(kind, seeds)
    };
    quorate_drivers::connect(connection).unwrap()
}

/// A connection without credentials.
pub fn connection(kind: Kind, seeds: Vec<String>) -> ConnectionSettings {
    ConnectionSettings {
        change_timeout: Duration::from_secs(10),
        ..ConnectionSettings::new(CLUSTER, kind, seeds)
    }
}

impl Console {
    /// Starts Quorate and waits until a leader is agreed and every member responds.
    pub async fn start(kind: Kind, driver: Arc<dyn Driver>) -> Self {
        Self::start_with(kind, driver, |_| {}).await
    }

    /// Like [`Self::start`], with these settings.
    pub async fn start_with(
        kind: Kind,
        driver: Arc<dyn Driver>,
        change: impl FnOnce(&mut ConsoleSettings),
    ) -> Self {
        let console = Self::start_without_waiting(kind, driver, change).await;
        console
            .wait_for_view("all members respond", 30, |view| {
                let members = view["members"].as_array().unwrap();
                view["leader"]["status"] == "agreed"
                    && members.iter().all(|member| member["answering"] == true)
            })
            .await;
        console
    }

    /// For a cluster that has a fault from the start.
    pub async fn start_without_waiting(
        kind: Kind,
        driver: Arc<dyn Driver>,
        change: impl FnOnce(&mut ConsoleSettings),
    ) -> Self {
        let cluster = ClusterSetup {
            registration: Registration {
                name: ClusterName::from(CLUSTER),
                kind,
                tags: Vec::new(),
                zones: Default::default(),
                thresholds: Thresholds::default(),
                read_only: false,
                ca_file: None,
                tls_server_name: None,
                config_file: None,
                cluster_file: None,
                policy: None,
                hosts: ClusterHosts::default(),
            },
            driver,
            polling: PollIntervals::default(),
            seeds: Vec::new(),
            join_allowed: vec![
                "http://127.0.0.0/8:*".to_owned(),
                "tls:127.0.0.0/8:*".to_owned(),
                "127.0.0.0/8:*".to_owned(),
            ],
        };
        let running = Running::with(|settings| {
            settings.clusters.push(cluster);
            change(settings);
        })
        .await;
        let admin = running.token(AccessRole::Admin).await;
        Self { running, admin }
    }

    pub async fn get(&self, path: &str) -> Value {
        let request = self.running.get(&format!("/api/v1{path}"));
        let response = request.bearer_auth(&self.admin).send().await.unwrap();
        assert_eq!(response.status(), 200, "{path}");
        super::json(response).await
    }

    async fn post(&self, token: &str, path: &str, body: &Value) -> (u16, Value) {
        let path = format!("/api/v1/clusters/{CLUSTER}/{path}");
        let request = self.running.call("POST", &path).bearer_auth(token);
        let response = request.json(body).send().await.unwrap();
        (response.status().as_u16(), super::json(response).await)
    }

    pub async fn view(&self) -> Value {
        self.get(&format!("/clusters/{CLUSTER}")).await
    }

    pub async fn wait_for_view(
        &self,
        what: &str,
        seconds: u64,
        holds: impl Fn(&Value) -> bool,
    ) -> Value {
        wait::for_value(what, seconds, || self.view(), holds).await
    }

    pub async fn preview(&self, action: &Value) -> Value {
        let (status, preview) = self.post(&self.admin, "preview", action).await;
        assert_eq!(status, 200, "{preview}");
        preview
    }

    /// Submits a change based on the current membership, once a leader is agreed.
    pub async fn submit(&self, action: &Value) -> (u16, Value) {
        let view = self
            .wait_for_view("a leader is agreed", 30, |view| {
                view["leader"]["status"] == "agreed"
            })
            .await;
        self.submit_on(action, "revision", &view["revision"]).await
    }

    /// Submits a change based on an earlier state: a `revision` or a `fingerprint`.
    pub async fn submit_on(
        &self,
        action: &Value,
        basis: &str,
        basis_value: &Value,
    ) -> (u16, Value) {
        self.submit_as(&self.admin, action, basis, basis_value)
            .await
    }

    pub async fn submit_as(
        &self,
        token: &str,
        action: &Value,
        basis: &str,
        basis_value: &Value,
    ) -> (u16, Value) {
        let mut body = action.clone();
        body["reason"] = json!("an accident is staged");
        body[basis] = basis_value.clone();
        self.post(token, "changes", &body).await
    }

    /// Submits a change that must be rejected, both by the preview and by the request. Returns the codes of
    /// the violated rules.
    pub async fn refused(&self, action: &Value) -> Vec<String> {
        let predicted = self.preview(action).await;
        let (status, problem) = self.submit(action).await;
        assert_eq!(
            (status, problem["code"].as_str()),
            (422, Some("refused")),
            "{problem}"
        );
        let rules = rules(&problem["checks"], "refuse");
        let predicted = self::rules(&predicted["checks"], "refuse");
        assert!(
            rules.iter().any(|rule| predicted.contains(rule)),
            "{predicted:?} {rules:?}"
        );
        rules
    }

    /// Submits a change that must be accepted. Returns its id.
    pub async fn accepted(&self, action: &Value) -> String {
        let (status, answer) = self.submit(action).await;
        assert_eq!(status, 202, "{action}: {answer}");
        answer["id"].as_str().unwrap().to_owned()
    }

    /// Requests a maintenance of one member, with these further fields. Returns it, or the refusal.
    pub async fn request_stop(&self, member: &str, mut body: Value) -> Result<Value, Value> {
        body["cluster"] = json!(CLUSTER);
        body["members"] = json!([member]);
        body["reason"] = json!("a stop is staged");
        let request = self
            .running
            .call("POST", "/api/v1/maintenance")
            .bearer_auth(&self.admin);
        let response = request
            .timeout(Duration::from_secs(180))
            .json(&body)
            .send()
            .await
            .unwrap();
        let status = response.status();
        let body = super::json(response).await;
        assert!(
            status.is_success() || body["code"] == "maintenance-blocked",
            "{body}"
        );
        if status.is_success() {
            Ok(body)
        } else {
            Err(body)
        }
    }

    /// Confirms the restart. Returns the path of the maintenance.
    pub async fn release(&self, maintenance: &Value) -> String {
        let path = format!("/maintenance/{}", maintenance["id"].as_str().unwrap());
        let request = self
            .running
            .call("POST", &format!("/api/v1{path}/end"))
            .bearer_auth(&self.admin);
        let response = request
            .json(&json!({ "confirm": true }))
            .send()
            .await
            .unwrap();
        assert_eq!(response.status(), 200);
        path
    }

    /// Confirms the restart, and waits until the members count as back.
    pub async fn end_maintenance(&self, maintenance: &Value) {
        let path = self.release(maintenance).await;
        let limit = wait::seconds(120).every_ms(250);
        wait::for_value(
            "the maintenance ends",
            limit,
            || self.get(&path),
            |now| now["state"] == "ended",
        )
        .await;
    }

    pub async fn change(&self, id: &str) -> Value {
        self.get(&format!("/changes/{id}")).await
    }

    /// The change after it has finished.
    pub async fn end(&self, id: &str) -> Value {
        wait::for_some("the change ends", 80, async || {
            let change = self.change(id).await;
            let open = ["queued", "running"].contains(&change["state"].as_str().unwrap());
            (!open).then_some(change)
        })
        .await
    }

    /// Submits a change and waits until it has succeeded. Returns its summary.
    pub async fn done(&self, action: &Value) -> String {
        let change = self.end(&self.accepted(action).await).await;
        assert_eq!(change["state"], "succeeded", "{action}: {change}");
        change["outcome"].as_str().unwrap().to_owned()
    }
}

/// The codes of the checks at this level.
pub fn rules(checks: &Value, level: &str) -> Vec<String> {
    let checks = checks.as_array().unwrap().iter();
    let of_level = checks.filter(|check| check["level"] == level);
    of_level
        .map(|check| check["code"].as_str().unwrap().to_owned())
        .collect()
}

/// The issue with this code about this member.
pub fn issue<'a>(view: &'a Value, code: &str, member: &str) -> Option<&'a Value> {
    let issues = view["issues"].as_array().unwrap();
    let about = |issue: &&Value| issue["code"] == code && issue["member"] == member;
    issues.iter().find(about)
}

pub fn member<'a>(view: &'a Value, id: &str) -> &'a Value {
    let members = view["members"].as_array().unwrap();
    let found = members.iter().find(|member| member["id"] == id);
    found.unwrap_or(&Value::Null)
}

pub fn act(action: &str, member: &str) -> Value {
    json!({ "action": action, "member": member })
}
