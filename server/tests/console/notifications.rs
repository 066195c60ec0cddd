//! Notifications over HTTP: to a stand-in that records all requests, and to a real Alertmanager.

use std::{
    io::{BufRead as _, BufReader},
    process::{Child, Command, Stdio},
    sync::{Arc, Mutex},
    time::Duration,
};

use axum::{
    Router,
    extract::State,
    http::{StatusCode, Uri},
};
use quorate::{configuration::Configuration, console::notifications::receivers};
use quorate_control::Control;
use quorate_domain::approval::Rule;
use quorate_model::{AccessRole, ClusterSelector, IssueCode, Verb, Verdict};
use quorate_test_base::{tools, wait};
use quorate_test_console::console::{CLUSTER, Running, client, json};
use serde_json::Value;
use url::Url;

use crate::{ctl::Ctl, program::Site};

/// The paths and bodies of all requests.
pub type Received = Arc<Mutex<Vec<(String, Value)>>>;

/// Starts a stand-in for receivers and returns its URL.
pub async fn receiver(received: &Received) -> String {
    async fn accept(
        State(received): State<Received>,
        uri: Uri,
        body: String,
    ) -> (StatusCode, String) {
        let body = serde_json::from_str(&body).unwrap();
        received.lock().unwrap().push((uri.path().to_owned(), body));
        if uri.path().starts_with("/refuses") {
            (StatusCode::FORBIDDEN, format!("Cannot POST {uri}"))
        } else {
            (StatusCode::OK, "ok".to_owned())
        }
    }
    let router = Router::new().fallback(accept);
    let router = router.with_state(Arc::clone(received));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async move { axum::serve(listener, router).await });
    url
}

/// A receiver as configured in `text`.
pub fn configured(text: &str) -> quorate::console::notifications::Receiver {
    let text = format!("[[notify]]\nseverity = \"info\"\n{text}");
    let configuration = Configuration::parse(&text, []).unwrap();
    receivers(&configuration.notify).unwrap().remove(0)
}

#[tokio::test(flavor = "multi_thread")]
async fn test_command_prints_the_result_of_each_receiver() {
    let received = Received::default();
    let url = receiver(&received).await;
    let folder = tempfile::tempdir().unwrap();
    let secret = folder.path().join("slack-url");
    std::fs::write(&secret, format!("{url}/services/hidden\n")).unwrap();
    let site = Site::new(&format!(
        "[[notify]]\nname = \"chat\"\nto = \"slack\"\nurl_file = {:?}\n\
         [[notify]]\nname = \"alerts\"\nto = \"alertmanager\"\nurl = \"{url}/prefix/\"\n\
         [[notify]]\nname = \"refuses\"\nto = \"webhook\"\nurl = \"{url}/refuses/0123456789abcdef\"\n",
        secret.display().to_string()
    ));
    let notify = async |name: &str| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
        command.args(["notify", "test", name, "--config"]);
        command.arg(site.configuration());
        let output = tokio::task::spawn_blocking(move || command.output()).await;
        let output = output.unwrap().unwrap();
        let printed = [output.stdout, output.stderr].concat();
        (output.status.code(), String::from_utf8(printed).unwrap())
    };
    let ok = |name: &str| (Some(0), format!("ok    {name}: status 200\n"));
    assert_eq!(notify("chat").await, ok("chat"));
    assert_eq!(notify("alerts").await, ok("alerts"));
    // A response may repeat the secret in the URL.
    let refused = "FAIL  refuses: status 403: check the permissions of the credentials\n";
    assert_eq!(notify("refuses").await, (Some(1), refused.to_owned()));
    let (code, printed) = notify("pager").await;
    assert_eq!(code, Some(2));
    assert!(
        printed.contains("expected chat or alerts or refuses"),
        "{printed}"
    );

    let received = received.lock().unwrap();
    let [(chat, text), (alerts, alert), (_, webhook)] = &received[..] else {
        panic!("{received:?}");
    };
    assert_eq!(chat, "/services/hidden");
    assert!(text["text"].as_str().unwrap().contains("test notification"));
    assert_eq!(alerts, "/prefix/api/v2/alerts");
    assert_eq!(alert[0]["labels"]["severity"], "warning");
    assert_eq!(webhook["test"], true);
}

#[tokio::test(flavor = "multi_thread")]
async fn notified_command_approves_change_and_plan() {
    for request in ["promote sim n4", "replace sim n3 --with n4"] {
        let received = Received::default();
        let url = receiver(&received).await;
        let hook = configured(&format!("name = \"hook\"\nto = \"webhook\"\nurl = {url:?}"));
        let console = Running::with(|settings| {
            settings.notify = vec![hook];
            settings.approvals.rules = vec![Rule {
                selector: ClusterSelector::all(),
                actions: vec![Verb::Promote],
                approvals: 1,
                expires_after_ms: 3_600_000,
                execute_within_ms: 3_600_000,
            }];
        })
        .await;
        let admin = Ctl::new(&console, AccessRole::Admin).await;
        admin
            .expect(8, &format!("{request} --reason x --yes"))
            .await;
        let issue = wait::for_some("the notification", wait::DEFAULT, async || {
            let received = received.lock().unwrap();
            let mut issues = received
                .iter()
                .flat_map(|(_, body)| body["issues"].as_array().unwrap());
            issues
                .find(|issue| issue["code"] == "approval-needed")
                .cloned()
        })
        .await;
        assert!(
            issue["url"].as_str().unwrap().ends_with("/changes"),
            "{issue}"
        );
        let approver = Ctl::new(&console, AccessRole::Approver).await;
        approver
            .expect(0, issue["next_steps"][0]["command"].as_str().unwrap())
            .await;
        let is_voter = async || console.cluster.members().contains(&("n4".to_owned(), true));
        wait::until("n4 is a voter", wait::DEFAULT, is_voter).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn webhook_receives_issue_with_link_to_its_cluster() {
    let received = Received::default();
    let url = receiver(&received).await;
    let hook = configured(&format!("name = \"hook\"\nto = \"webhook\"\nurl = {url:?}"));
    let console = Running::with(|settings| settings.notify = vec![hook]).await;
    console.cluster.kill("n2");
    let mut issue = Value::Null;
    wait::until("the receiver is notified", wait::DEFAULT, async || {
        let received = received.lock().unwrap();
        let issues = received
            .iter()
            .flat_map(|(_, body)| body["issues"].as_array().unwrap());
        let mut issues = issues.filter(|issue| issue["member"] == "n2");
        issue = issues.next().cloned().unwrap_or_default();
        !issue.is_null()
    })
    .await;
    assert_eq!(issue["code"], "member-unreachable");
    assert_eq!(issue["ended_at"], Value::Null);
    let page = format!("{}/clusters/{CLUSTER}", console.address);
    assert_eq!(issue["url"], page);
    console.stop().await;
}

/// Starts a chat that responds to each text as `respond` decides. Returns its URL, and the texts that got the
/// response `ok`.
async fn chat(
    respond: fn(&str) -> (StatusCode, &'static str),
) -> (String, Arc<Mutex<Vec<String>>>) {
    let shown: Arc<Mutex<Vec<String>>> = Arc::default();
    let texts = Arc::clone(&shown);
    let router = Router::new().fallback(move |body: String| {
        let message: Value = serde_json::from_str(&body).unwrap();
        let text = message["text"].as_str().unwrap();
        let response = respond(text);
        if response.1 == "ok" {
            texts.lock().unwrap().push(text.to_owned());
        }
        std::future::ready(response)
    });
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async move { axum::serve(listener, router).await });
    (url, shown)
}

fn chat_at(url: &str) -> quorate::console::notifications::Receiver {
    configured(&format!("name = \"chat\"\nto = \"slack\"\nurl = {url:?}"))
}

async fn wait_for_text(shown: &Mutex<Vec<String>>, part: &str) {
    wait::until(part, wait::DEFAULT, async || {
        shown.lock().unwrap().iter().any(|text| text.contains(part))
    })
    .await;
}

/// The cause in the issue about a receiver.
fn delivery_failure(control: &Control) -> Option<String> {
    let operator = control.access.command_line_operator();
    let mut issues = control.monitor.console_issues(&operator).into_iter();
    let failure = issues.find(|issue| issue.code == IssueCode::NotificationFails)?;
    failure.hint
}

#[tokio::test(flavor = "multi_thread")]
async fn error_in_body_is_no_delivery() {
    let (url, _) = chat(|_| (StatusCode::OK, r#"{"errcode":310000,"errmsg":"hunter2"}"#)).await;
    let error = chat_at(&url).send_test().await.unwrap_err();
    assert!(error.contains("310000") && !error.contains("hunter2"));
    let console = Running::with(|settings| settings.notify = vec![chat_at(&url)]).await;
    console.cluster.kill("n2");
    let cause = wait::for_some("the failure is an issue", wait::DEFAULT, async || {
        delivery_failure(&console.control)
    })
    .await;
    assert!(cause.contains("310000") && !cause.contains("hunter2"));
    console.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rejected_message_blocks_no_later_one() {
    let (url, shown) = chat(|text| {
        if text.contains("forbidden") {
            (StatusCode::BAD_REQUEST, "blocked by a filter")
        } else {
            (StatusCode::OK, "ok")
        }
    })
    .await;
    let console = Running::with(|settings| {
        settings.notify = vec![chat_at(&url)];
        settings.clusters[0].polling.idle = Duration::from_secs(1);
    })
    .await;
    console.cluster.fault("n2", "a forbidden word");
    wait::until("the failure is an issue", wait::DEFAULT, async || {
        delivery_failure(&console.control).is_some()
    })
    .await;
    console.cluster.kill("n4");
    wait_for_text(&shown, "n4 ").await;
    assert!(delivery_failure(&console.control).is_some());
    console.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn chat_with_a_limit_gets_a_long_issue() {
    let (url, shown) = chat(|text| {
        if text.chars().count() > 2_000 {
            (StatusCode::BAD_REQUEST, "too long")
        } else {
            (StatusCode::OK, "ok")
        }
    })
    .await;
    let console = Running::with(|settings| {
        settings.notify = vec![chat_at(&url)];
        settings.clusters[0].polling.idle = Duration::from_secs(1);
    })
    .await;
    // Escaping makes this text four times as long.
    let fault = format!("overflow {}", "& ".repeat(300));
    for member in ["n2", "n4"] {
        console.cluster.fault(member, &fault);
    }
    wait_for_text(&shown, "overflow").await;
    console.stop().await;
}

/// Kills the voter n2, which is a warning until it counts as lost.
async fn lose_voter(receiver: quorate::console::notifications::Receiver) -> Running {
    let console = Running::with(|settings| {
        settings.notify = vec![receiver];
        let cluster = &mut settings.clusters[0];
        cluster.polling.idle = Duration::from_secs(1);
        cluster.registration.thresholds.silent_after_ms = 1_000;
        cluster.registration.thresholds.lost_after_ms = 12_000;
    })
    .await;
    wait::until("n2 has responded", wait::DEFAULT, async || {
        let operator = console.control.access.command_line_operator();
        let rows = console.control.monitor.rows(&operator);
        rows.iter().any(|row| row.verdict == Verdict::Ok)
    })
    .await;
    console.cluster.kill("n2");
    console
}

#[tokio::test(flavor = "multi_thread")]
async fn webhook_learns_that_an_issue_has_become_critical() {
    let received = Received::default();
    let url = receiver(&received).await;
    let hook = configured(&format!("name = \"hook\"\nto = \"webhook\"\nurl = {url:?}"));
    let console = lose_voter(hook).await;
    let reports = wait::for_some("the rise is sent", wait::DEFAULT, async || {
        let received = received.lock().unwrap();
        let issues = received
            .iter()
            .flat_map(|(_, body)| body["issues"].as_array().unwrap());
        let reports: Vec<Value> = issues
            .filter(|issue| issue["code"] == "member-unreachable")
            .cloned()
            .collect();
        (reports.last()?["severity"] == "critical").then_some(reports)
    })
    .await;
    let [warning, critical] = &reports[..] else {
        panic!("{reports:?}");
    };
    assert_eq!(warning["severity"], "warning");
    assert_eq!(warning["id"], critical["id"]);
    console.stop().await;
}

/// Ends with the test.
struct Alertmanager(Child, String);

impl Drop for Alertmanager {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

impl Alertmanager {
    fn start(data: &std::path::Path) -> Self {
        let program = "usr/bin/prometheus-alertmanager";
        let home = tools::path("alertmanager");
        let configuration = data.join("alertmanager.yml");
        std::fs::write(
            &configuration,
            "route: { receiver: a }\nreceivers: [{ name: a }]",
        )
        .unwrap();
        // Debian's build reads its templates from /usr/share, so it gets one of its own.
        let mut command = Command::new("unshare");
        command
            .args(["--mount", "--map-root-user", "sh", "-c"])
            .arg("mount --bind \"$0/usr/share\" /usr/share && exec \"$0/$@\"")
            .arg(&home)
            .args([program, "--cluster.listen-address="])
            .arg("--web.listen-address=127.0.0.1:0")
            .arg(format!("--config.file={}", configuration.display()))
            .arg(format!("--storage.path={}", data.display()))
            .stderr(Stdio::piped());
        let mut child = command.spawn().unwrap();
        let log = BufReader::new(child.stderr.take().unwrap());
        let mut lines = log.lines().map(Result::unwrap);
        let address = lines.find_map(|line| {
            let (_, address) = line.split_once("msg=\"Listening on\" address=")?;
            Some(address.trim().to_owned())
        });
        // It must be able to go on logging.
        std::thread::spawn(move || lines.for_each(drop));
        let address = address.expect("Alertmanager has started, which needs user namespaces");
        Self(child, format!("http://{address}"))
    }

    /// The labels of the active alerts about this member.
    async fn alerts(&self, member: &str) -> Vec<Value> {
        let alerts = client()
            .get(format!("{}/api/v2/alerts", self.1))
            .send()
            .await;
        let alerts = json(alerts.unwrap()).await;
        let labels = alerts
            .as_array()
            .unwrap()
            .iter()
            .map(|alert| &alert["labels"]);
        let labels = labels.filter(|labels| labels["member"] == member);
        labels.cloned().collect()
    }
}

mod full {
    use super::*;

    mod needs_namespaces {
        use super::*;

        #[tokio::test(flavor = "multi_thread")]
        async fn critical_alert_replaces_the_warning() {
            let data = tempfile::tempdir().unwrap();
            let path = data.path().to_owned();
            let alertmanager = tokio::task::spawn_blocking(move || Alertmanager::start(&path));
            let alertmanager = alertmanager.await.unwrap();
            let url = &alertmanager.1;
            let receiver = configured(&format!(
                "name = \"am\"\nto = \"alertmanager\"\nurl = {url:?}"
            ));
            let console = lose_voter(receiver).await;
            for severity in ["warning", "critical"] {
                wait::until(severity, wait::DEFAULT, async || {
                    let alerts = alertmanager.alerts("n2").await;
                    alerts.len() == 1 && alerts[0]["severity"] == severity
                })
                .await;
            }
            console.stop().await;
        }

        #[tokio::test(flavor = "multi_thread")]
        async fn alertmanager_shows_alert_until_issue_ends() {
            let data = tempfile::tempdir().unwrap();
            let path = data.path().to_owned();
            let alertmanager = tokio::task::spawn_blocking(move || Alertmanager::start(&path));
            let alertmanager = alertmanager.await.unwrap();
            let url = &alertmanager.1;
            let receiver = configured(&format!(
                "name = \"am\"\nto = \"alertmanager\"\nurl = {url:?}"
            ));
            let console = Running::start().await;
            let receiver = receiver.linking_to(&Url::parse(&console.address).unwrap());
            let notifications = &console.control.notifications;
            notifications.start_for_tests(receiver).await;
            console.cluster.kill("n2");
            wait::until("there is an alert", wait::DEFAULT, async || {
                !alertmanager.alerts("n2").await.is_empty()
            })
            .await;
            let alerts = alertmanager.alerts("n2").await;
            assert_eq!(alerts.len(), 1, "{alerts:?}");
            assert_eq!(alerts[0]["alertname"], "member-unreachable");
            assert_eq!(alerts[0]["cluster"], CLUSTER);
            console.cluster.revive("n2");
            wait::until("the alert has ended", wait::DEFAULT, async || {
                alertmanager.alerts("n2").await.is_empty()
            })
            .await;
            console.stop().await;
        }
    }
}
