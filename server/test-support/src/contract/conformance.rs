//! Conformance checks for agents of any Raft library. They only read and send changes that the agent
//! must refuse, so they are safe against any running agent.

mod view;

use std::time::{Duration, Instant};

use reqwest::{Method, RequestBuilder, Response, header::CONTENT_TYPE};
use serde_json::{Value, json};
use view::{check_fields, check_view};

const ACTIONS: [&str; 6] = [
    "add_learner",
    "promote",
    "demote",
    "remove",
    "transfer",
    "snapshot",
];

/// How long to retry a check when the group changed during it: an election in one of many groups, a
/// membership that has not reached a follower, or a machine too busy to reach a majority in time.
/// These are not faults of the agent, and they pass.
const RETRY_TIMEOUT: Duration = Duration::from_secs(30);

/// An agent under test.
pub struct AgentUnderTest {
    base: String,
    token: String,
    http: reqwest::Client,
    retry_timeout: Duration,
}

type Check = Result<(), String>;

/// Why the check of a group failed.
enum Failure {
    /// Always a violation.
    Violation(String),
    /// A violation unless the group changed during the check.
    UnlessChanged(String),
    /// The agent reports that it cannot serve the group now.
    Unavailable(String),
}

impl From<String> for Failure {
    fn from(what: String) -> Self {
        Self::Violation(what)
    }
}

impl From<&str> for Failure {
    fn from(what: &str) -> Self {
        Self::Violation(what.to_owned())
    }
}

fn ensure(holds: bool, what: impl Into<String>) -> Check {
    if holds { Ok(()) } else { Err(what.into()) }
}

fn text<'a>(value: &'a Value, key: &str) -> Result<&'a str, String> {
    let found = value[key].as_str().filter(|text| !text.is_empty());
    found.ok_or_else(|| format!("`{key}` is no text: {value}"))
}

impl AgentUnderTest {
    pub fn new(address: &str, token: &str) -> Self {
        let http = crate::http_client().timeout(Duration::from_secs(30));
        Self {
            base: format!("{}/quorate/agent/v1", address.trim_end_matches('/')),
            token: token.to_owned(),
            http: http.build().unwrap(),
            retry_timeout: RETRY_TIMEOUT,
        }
    }

    /// Uses a short timeout, for agents that are known to fail a check.
    pub fn with_short_timeout(mut self) -> Self {
        self.retry_timeout = Duration::from_secs(3);
        self
    }

    /// All checks.
    ///
    /// # Errors
    /// The first violation of the protocol.
    pub async fn conforms(&self) -> Check {
        self.check_authentication().await?;
        let identity = self.identity().await?;
        let groups = self.check_group_list().await?;
        let runs_some = !groups.is_empty();
        for group in groups {
            self.check_group(&group, &identity).await?;
        }
        self.check_unknown_group().await?;
        self.check_recovery(&identity).await?;
        // A spare host runs no groups and has nothing to push.
        if runs_some {
            self.check_first_event().await?;
        }
        Ok(())
    }

    /// Checks a group's view and that the agent refuses invalid changes, while the group does not
    /// change.
    async fn check_group(&self, group: &str, identity: &Value) -> Check {
        let start = Instant::now();
        loop {
            let before = self.get_group(group).await;
            let result = match &before {
                Ok(view) => self.check_view_and_refusals(group, view, identity).await,
                Err(why) => Err(Failure::Unavailable(why.clone())),
            };
            let why = match result {
                Ok(()) => return Ok(()),
                Err(Failure::Violation(why)) => return Err(why),
                Err(Failure::UnlessChanged(why)) => {
                    let after = self.get_group(group).await;
                    if let (Ok(before), Ok(after)) = (&before, &after)
                        && change_context(before) == change_context(after)
                    {
                        return Err(why);
                    }
                    why
                }
                Err(Failure::Unavailable(why)) => why,
            };
            ensure(start.elapsed() < self.retry_timeout, why)?;
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    }

    async fn check_view_and_refusals(
        &self,
        group: &str,
        view: &Value,
        identity: &Value,
    ) -> Result<(), Failure> {
        check_view(view, identity, group)?;
        self.check_refusals(group, view).await?;
        let after = self.get_group(group).await.map_err(Failure::Unavailable)?;
        // A follower may have received an earlier change between the two requests.
        if after["membership"]["revision"] != view["membership"]["revision"] {
            let why = "a refused change moved the membership's revision";
            return Err(Failure::Unavailable(why.to_owned()));
        }
        Ok(())
    }

    fn call(&self, method: Method, path: &str) -> RequestBuilder {
        self.http.request(method, format!("{}/{path}", self.base))
    }

    async fn send(&self, request: RequestBuilder) -> Result<Response, String> {
        let sent = request.bearer_auth(&self.token).send().await;
        sent.map_err(|error| error.to_string())
    }

    async fn get(&self, path: &str) -> Result<Value, String> {
        let response = self.send(self.call(Method::GET, path)).await?;
        let status = response.status();
        ensure(status == 200, format!("GET {path} answers {status}"))?;
        response
            .json()
            .await
            .map_err(|error| format!("GET {path}: {error}"))
    }

    async fn check_authentication(&self) -> Check {
        let paths = ["identity", "groups", "groups/default", "events"];
        for path in paths {
            for request in [
                self.call(Method::GET, path),
                self.call(Method::GET, path).bearer_auth("not-the-token"),
                self.call(Method::GET, path).bearer_auth(""),
            ] {
                let response = request.send().await.map_err(|error| error.to_string())?;
                ensure(
                    response.status() == 401,
                    format!("{path} lets strangers in"),
                )?;
            }
        }
        let anonymous = self.call(Method::GET, "identity").send().await;
        let public = problem(anonymous.map_err(|error| error.to_string())?, 401).await?;
        let identity = self.get("identity").await?;
        for key in ["cluster_id", "member"] {
            ensure(
                public[key] == identity[key],
                format!("the 401 of identity lacks `{key}`"),
            )?;
        }
        let change = self
            .call(Method::POST, "groups/default/changes")
            .json(&json!({}));
        let response = change.send().await.map_err(|error| error.to_string())?;
        ensure(response.status() == 401, "strangers may change")?;
        problem(response, 401).await.map(|_| ())
    }

    async fn identity(&self) -> Result<Value, String> {
        let identity = self.get("identity").await?;
        ensure(identity["protocol"] == 1, "`protocol` is not 1")?;
        for key in [
            "implementation",
            "library_version",
            "agent_version",
            "program",
            "member",
            "instance",
        ] {
            text(&identity, key)?;
        }
        let rights = identity["rights"].as_array().ok_or("`rights` is no list")?;
        ensure(
            rights.contains(&json!("read")),
            "a caller that can read lacks the right `read`",
        )?;
        let reported = identity["capabilities"]
            .as_array()
            .ok_or("`capabilities` is no list")?;
        for action in ACTIONS {
            let of: Vec<&Value> = reported
                .iter()
                .filter(|can| can["action"] == action)
                .collect();
            let [can] = of.as_slice() else {
                return Err(format!("{action} is reported {} times", of.len()));
            };
            ensure(
                can["supported"].is_boolean(),
                format!("{action}: supported?"),
            )?;
            ensure(
                can["supported"] == true || can["note"].is_string(),
                format!("{action} is not supported, and nobody says why"),
            )?;
        }
        Ok(identity)
    }

    async fn check_group_list(&self) -> Result<Vec<String>, String> {
        let start = Instant::now();
        // A change between the two calls is correctly reported, so this retries until the groups
        // are stable.
        loop {
            let all = self.get("groups").await?;
            ensure(
                all["complete"] == true,
                "without `since` not all is reported",
            )?;
            let revision = text(&all, "revision")?;
            let groups = all["groups"].as_array().ok_or("`groups` is no list")?;
            let names: Result<Vec<String>, String> = groups
                .iter()
                .map(|group| text(group, "group").map(str::to_owned))
                .collect();
            let unknown = self.get("groups?since=never-was").await?;
            ensure(
                unknown["complete"] == true,
                "an unknown `since` is not answered in full",
            )?;
            let since = self.get(&format!("groups?since={revision}")).await?;
            if since["groups"].as_array().is_some_and(Vec::is_empty) && since["complete"] == false {
                return names;
            }
            ensure(
                start.elapsed() < self.retry_timeout,
                "nothing moved, and `since` reports a change",
            )?;
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    }

    async fn get_group(&self, group: &str) -> Result<Value, String> {
        self.get(&format!("groups/{group}")).await
    }

    async fn change(&self, group: &str, body: Value) -> Result<Response, String> {
        let path = format!("groups/{group}/changes");
        self.send(self.call(Method::POST, &path).json(&body)).await
    }

    /// An agent must refuse these changes in every role.
    async fn check_refusals(&self, group: &str, view: &Value) -> Result<(), Failure> {
        let path = format!("groups/{group}/changes");
        let broken = self
            .call(Method::POST, &path)
            .header(CONTENT_TYPE, "application/json");
        problem(self.send(broken.body("{")).await?, 400).await?;
        problem(
            self.change(group, json!({ "action": "reboot" })).await?,
            400,
        )
        .await?;

        let revision = &view["membership"]["revision"];
        let leads = view["claims_leadership"] == true;
        let otherwise = |status| if leads { status } else { 421 };
        let promote = |member: &Value, revision: &Value| json!({ "action": "promote", "member": member, "expected_revision": revision });
        let nobody = json!("nobody-has-this-id");
        let change = promote(&nobody, revision);
        self.expect_refusal(group, change, otherwise(422)).await?;
        let change = promote(&nobody, &json!("no-such-revision"));
        let moved = self.expect_refusal(group, change, otherwise(409)).await?;
        if leads {
            if moved["code"] != "revision-moved" {
                return Err("a stale revision is not reported as such".into());
            }
            if moved["revision"] != *revision {
                let why = "nor what the revision is now".to_owned();
                return Err(Failure::UnlessChanged(why));
            }
            let own = &view["member"];
            for action in ["promote", "transfer", "remove"] {
                let body = json!({
                    "action": action, "member": own, "expected_revision": revision,
                });
                self.expect_refusal(group, body, 422).await?;
            }
        }
        Ok(())
    }

    /// Expects that the agent refuses the change with this status, provided that the group does not
    /// change.
    async fn expect_refusal(
        &self,
        group: &str,
        body: Value,
        status: u16,
    ) -> Result<Value, Failure> {
        let response = self.change(group, body).await?;
        let found = response.status().as_u16();
        match problem(response, status).await {
            Ok(problem) => Ok(problem),
            // The leader could not reach a majority or read the state in time.
            Err(why) if found >= 500 => Err(Failure::Unavailable(why)),
            // The leader or the membership may have changed since the view.
            Err(why) if [409, 421, 422].contains(&found) => Err(Failure::UnlessChanged(why)),
            Err(why) => Err(Failure::Violation(why)),
        }
    }

    async fn check_unknown_group(&self) -> Check {
        let path = "groups/there-is-no-such-group";
        problem(self.send(self.call(Method::GET, path)).await?, 404)
            .await
            .map(|_| ())
    }

    async fn check_first_event(&self) -> Check {
        let mut response = self.send(self.call(Method::GET, "events")).await?;
        let kind = response
            .headers()
            .get(CONTENT_TYPE)
            .and_then(|kind| kind.to_str().ok());
        let is_stream = kind.is_some_and(|kind| kind.starts_with("text/event-stream"));
        ensure(is_stream, format!("events are {kind:?}"))?;
        let mut reported = String::new();
        let first = async {
            while !reported.contains("\n\n") {
                let chunk = response.chunk().await.map_err(|error| error.to_string())?;
                let chunk = chunk.ok_or("the stream ended")?;
                reported.push_str(&String::from_utf8_lossy(&chunk));
            }
            Ok::<_, String>(())
        };
        let received = tokio::time::timeout(self.retry_timeout, first).await;
        received.map_err(|_| "no event came".to_owned())??;
        let line = |name: &str| reported.lines().find_map(|line| line.strip_prefix(name));
        ensure(
            line("event:").is_some_and(|event| event.trim() == "group"),
            "no event `group`",
        )?;
        ensure(line("id:").is_some(), "the event has no id")?;
        let data = line("data:").ok_or("the event has no data")?;
        let view: Value = serde_json::from_str(data).map_err(|error| error.to_string())?;
        check_fields(&view)
    }
}

/// The part of a view that decides how a change is refused.
fn change_context(view: &Value) -> [&Value; 5] {
    let revision = &view["membership"]["revision"];
    let [state, term] = [&view["state"], &view["term"]];
    let [claims, leader] = [&view["claims_leadership"], &view["leader"]];
    [state, term, claims, leader, revision]
}

/// Expects this status and a problem document with a code.
async fn problem(response: Response, status: u16) -> Result<Value, String> {
    let found = response.status().as_u16();
    let url = response.url().path().to_owned();
    let kind = response.headers().get(CONTENT_TYPE).cloned();
    let body = response.text().await.map_err(|error| error.to_string())?;
    ensure(
        found == status,
        format!("{url}: {found} instead of {status}: {body}"),
    )?;
    ensure(
        kind.is_some_and(|kind| kind == "application/problem+json"),
        format!("{url}: {status} is no problem document"),
    )?;
    let body: Value = serde_json::from_str(&body).map_err(|error| error.to_string())?;
    text(&body, "code")?;
    text(&body, "detail")?;
    Ok(body)
}

impl AgentUnderTest {
    /// Takes no snapshot, because that compacts the log.
    async fn check_recovery(&self, identity: &Value) -> Check {
        if let Some(command) = identity.get("recovery_command") {
            let is_short =
                |argument: &Value| argument.as_str().is_some_and(|text| text.len() <= 512);
            let arguments = command.as_array();
            ensure(
                arguments.is_some_and(|arguments| {
                    arguments.len() <= 32 && arguments.iter().all(is_short)
                }),
                "`recovery_command` is no list of at most 32 short texts",
            )?;
        }
        let capabilities = identity["capabilities"].as_array();
        if !capabilities.is_some_and(|all| all.iter().any(|can| can["download"] == true)) {
            return Ok(());
        }
        let request = |body: Value| self.call(Method::POST, "snapshot").json(&body);
        let anonymous = request(json!({})).send().await;
        problem(anonymous.map_err(|error| error.to_string())?, 401).await?;
        problem(self.send(request(json!({ "part": 2 }))).await?, 400).await?;
        let unknown = request(json!({ "groups": ["there-is-no-such-group"] }));
        problem(self.send(unknown).await?, 404).await.map(|_| ())
    }
}
