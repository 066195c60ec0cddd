//! The JSON documents that receivers are sent.

use std::collections::BTreeSet;

use quorate_app::{
    base::{BasePath, segment},
    words::{self, issues, notifications},
};
use quorate_control::{Notification, NotifiedIssue};
use quorate_limits::NOTIFIED_ISSUES;
use quorate_model::{IssueCode, Severity, Timestamp};
use serde::Serialize;
use serde_json::{Value, json};

use super::chat_text;

/// Up to this many issues, a chat gets each with its next step. More are summarized in one message.
const LISTED: usize = 20;
/// The most text about issues in one chat message. The rest of Discord's 2,000 characters, the lowest limit,
/// is for the lines that count other issues. A proxy can hide which chat it is. Bytes of UTF-8 are never fewer
/// than characters or UTF-16 units, so this holds whichever of them a chat counts.
const CHAT_BYTES: usize = 1_750;
/// The shares of [`CHAT_BYTES`] that leave room for the other lines of an issue.
const TITLE_BYTES: usize = 200;
const TEXT_BYTES: usize = 900;
const LINK_BYTES: usize = 400;
const BETWEEN_ISSUES: &str = "\n\n";
/// How long an alert lasts without being sent again: longer than a restart of Quorate.
const ALERT_LIFE_MS: u64 = 10 * 60 * 1_000;
/// An alert ends at once only if its end is in the past, also by the clock of Alertmanager.
const CLOCK_MARGIN_MS: u64 = 5_000;
const TEST_ALERT_LIFE_MS: u64 = 60 * 1_000;

/// URLs of Quorate's pages.
pub struct Links(pub BasePath);

impl Links {
    /// The page with the issue, and the text of a link to it.
    fn page_of(&self, notified: &NotifiedIssue) -> (String, String) {
        let (path, name) = match &notified.cluster {
            _ if notified.issue.code == IssueCode::ApprovalNeeded => {
                ("/changes".to_owned(), words::CHANGES)
            }
            Some(name) => (
                format!("/clusters/{}", segment(name.as_str())),
                name.as_str(),
            ),
            None if notified.issue.host.is_some() => (
                format!("/hosts/{}", segment(place(notified))),
                place(notified),
            ),
            None => ("/issues".to_owned(), words::ISSUES),
        };
        (self.0.path(&path), issues::open(name))
    }
}

fn place(notified: &NotifiedIssue) -> &str {
    if let Some(host) = &notified.issue.host {
        return &host.name;
    }
    let cluster = notified.cluster.as_ref();
    cluster.map_or(issues::QUORATE_ITSELF, |name| name.as_str())
}

#[derive(Serialize)]
struct WebhookIssue<'a> {
    #[serde(flatten)]
    issue: &'a NotifiedIssue,
    url: String,
}

/// At least one document. Only the first has the number of missed changes.
pub fn webhook(receiver: &str, notification: &Notification, links: &Links) -> Vec<Value> {
    let mut parts = notification.issues.chunks(NOTIFIED_ISSUES.most_usize());
    let first = (parts.next().unwrap_or_default(), notification.missed);
    let document = |(issues, missed): (&[NotifiedIssue], u32)| {
        let issues = issues.iter().map(|issue| WebhookIssue {
            issue,
            url: links.page_of(issue).0,
        });
        json!({
            "receiver": receiver,
            "sent_at": notification.sent_at,
            "test": false,
            "issues": issues.collect::<Vec<_>>(),
            "missed": missed,
        })
    };
    let others = parts.map(|issues| (issues, 0));
    std::iter::once(first).chain(others).map(document).collect()
}

pub fn test_webhook(receiver: &str, now: Timestamp) -> Value {
    json!({ "receiver": receiver, "sent_at": now, "test": true, "issues": [], "missed": 0 })
}

/// How many of these issues go into the next chat message.
pub fn slack_capacity(issues: &[NotifiedIssue], links: &Links) -> usize {
    if issues.len() > LISTED {
        return issues.len();
    }
    fitting(issues.iter().map(|issue| slack_issue(issue, links))).len()
}

/// The first of `parts`, as many as one chat message has room for.
fn fitting(parts: impl Iterator<Item = String>) -> Vec<String> {
    let mut bytes = 0;
    let fits = |part: &String| {
        let end = bytes + part.len();
        bytes = end + BETWEEN_ISSUES.len();
        end <= CHAT_BYTES
    };
    parts.take(LISTED).take_while(fits).collect()
}

/// The format of incoming webhooks of Slack and compatible services.
pub fn slack(notification: &Notification, links: &Links) -> Value {
    let issues = &notification.issues;
    let mut parts = fitting(issues.iter().map(|issue| slack_issue(issue, links)));
    if parts.len() < issues.len() {
        parts = fitting(issues.iter().map(slack_summary));
    }
    if parts.len() < issues.len() {
        parts.push(notifications::more(issues.len() - parts.len()));
    }
    if notification.missed > 0 {
        parts.push(notifications::missed(notification.missed));
    }
    // Slack would otherwise link and fetch the URLs in commands.
    json!({ "text": parts.join(BETWEEN_ISSUES), "parse": "none", "unfurl_links": false, "unfurl_media": false })
}

pub fn test_slack() -> Value {
    json!({ "text": notifications::TEST })
}

/// Without the next step and the link.
fn slack_summary(notified: &NotifiedIssue) -> String {
    let issue = &notified.issue;
    let place = place(notified);
    if notified.ended_at.is_some() {
        let ended = if notified.is_resolved {
            notifications::ended(place, &issue.text)
        } else {
            notifications::unmonitored(place, &issue.text)
        };
        return chat_text::line_within(&ended, TEXT_BYTES);
    }
    let title = notifications::started(issue.severity, place);
    let title = chat_text::line_within(&title, TITLE_BYTES);
    let text = chat_text::line_within(&issue.text, TEXT_BYTES);
    format!("*{title}*\n{text}")
}

/// In at most [`CHAT_BYTES`]. A command or a link is whole or absent: a part of it would do something else.
fn slack_issue(notified: &NotifiedIssue, links: &Links) -> String {
    let summary = slack_summary(notified);
    if notified.ended_at.is_some() {
        return summary;
    }
    let (url, label) = links.page_of(notified);
    let link = format!("<{url}|{}>", chat_text::escaped(&label));
    let link = (link.len() <= LINK_BYTES).then_some(link);
    // Three line breaks join the four parts.
    let used = summary.len() + link.as_ref().map_or(0, String::len) + 3;
    let room = CHAT_BYTES.saturating_sub(used);
    let mut lines = vec![summary];
    if let Some(step) = notified.issue.next_steps.first() {
        let text = chat_text::line_within(&notifications::next_step(&step.text), room);
        let command = step.command.as_deref().and_then(chat_text::code_block);
        let command = command.filter(|command| text.len() + command.len() <= room);
        lines.push(text);
        lines.extend(command);
    }
    lines.extend(link);
    lines.join("\n")
}

/// All issues that exist, as Alertmanager expects it, and those that have ended. The severity is a label,
/// so a rise starts one alert and ends another.
pub fn alertmanager(notification: &Notification, links: &Links) -> Vec<Value> {
    let Notification { issues, open, .. } = notification;
    let changed: BTreeSet<&String> = issues.iter().map(|issue| &issue.id).collect();
    let unchanged = open.iter().filter(|issue| !changed.contains(&issue.id));
    let sent_at = notification.sent_at;
    let end = |former: &NotifiedIssue| NotifiedIssue {
        ended_at: Some(sent_at.minus_ms(CLOCK_MARGIN_MS)),
        ..former.clone()
    };
    let superseded: Vec<NotifiedIssue> = notification.superseded.iter().map(end).collect();
    let all = issues.iter().chain(&superseded).chain(unchanged);
    let firing: BTreeSet<String> = all
        .clone()
        .filter(|issue| issue.ended_at.is_none())
        .flat_map(|issue| alerts_of(issue, sent_at, links))
        .map(|alert| alert["labels"].to_string())
        .collect();
    // Issues that differ only in their texts share an alert, which lasts as long as one of them.
    let alerts: Vec<Value> = all
        .flat_map(|issue| {
            let mut alerts = alerts_of(issue, sent_at, links);
            if issue.ended_at.is_some() {
                alerts.retain(|alert| !firing.contains(&alert["labels"].to_string()));
            }
            alerts
        })
        .collect();
    let parts = alerts.chunks(NOTIFIED_ISSUES.most_usize());
    parts.map(Value::from).collect()
}

/// A host has one alert for each of its clusters, so that no route by cluster misses it.
fn alerts_of(notified: &NotifiedIssue, sent_at: Timestamp, links: &Links) -> Vec<Value> {
    let common = alert(notified, sent_at, links);
    let members = notified.issue.host.iter().flat_map(|host| &host.members);
    let clusters: BTreeSet<&str> = members.map(|member| member.cluster.as_str()).collect();
    if clusters.is_empty() {
        return vec![common];
    }
    let of_cluster = |cluster: &str| {
        let mut own = common.clone();
        own["labels"]["cluster"] = json!(cluster);
        own
    };
    clusters.into_iter().map(of_cluster).collect()
}

fn alert(notified: &NotifiedIssue, sent_at: Timestamp, links: &Links) -> Value {
    let issue = &notified.issue;
    let mut labels = json!({
        "alertname": issue.code,
        "job": "quorate",
        "severity": issue.severity.as_str(),
    });
    if let Some(cluster) = &notified.cluster {
        labels["cluster"] = json!(cluster);
    }
    if let Some(host) = &issue.host {
        labels["host"] = json!(host.name);
    }
    // Several destinations can fail, and several requests can wait, with the same labels.
    if notified.cluster.is_none() || issue.code == IssueCode::ApprovalNeeded {
        labels["issue"] = json!(notified.id);
    }
    if let Some(member) = &issue.member {
        labels["member"] = json!(member);
    }
    json!({
        "labels": labels,
        "annotations": {
            "summary": issue.text,
            "description": issue.hint.as_deref().unwrap_or_default(),
        },
        "startsAt": issue.since,
        // Alertmanager rejects an end before the start, which a changed clock could cause.
        "endsAt": notified
            .ended_at
            .map_or(sent_at.plus_ms(ALERT_LIFE_MS), |ended_at| ended_at.max(issue.since)),
        "generatorURL": links.page_of(notified).0,
    })
}

pub fn test_alertmanager(severity: Severity, now: Timestamp) -> Value {
    json!([{
        "labels": {
            "alertname": "quorate-test",
            "job": "quorate",
            "severity": severity.as_str(),
        },
        "annotations": { "summary": notifications::TEST },
        "startsAt": now,
        "endsAt": now.plus_ms(TEST_ALERT_LIFE_MS),
    }])
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use quorate_model::{HostedMember, Issue, IssueCode, IssueHost, NextStep, Statement};

    use super::*;

    fn notification() -> Notification {
        let since = Timestamp::parse("2026-11-21T14:02:52.000Z").unwrap();
        let notified = |id: &str, cluster: &str, issue| NotifiedIssue {
            id: id.to_owned(),
            cluster: Some(cluster.into()),
            issue,
            ended_at: None,
            is_resolved: false,
        };
        let step = NextStep::command("Start bao-2.", "systemctl start <bao>".to_owned());
        let unreachable = Statement::new("bao-2 does not respond & is lost.", vec![step]);
        let issue = |code, statement| {
            let member = Some("bao-2".into());
            Issue::new(code, member, since, Severity::Critical, statement)
        };
        let leader = Statement::new("No leader. Writes fail.", Vec::new());
        let started = issue(IssueCode::MemberUnreachable, unreachable);
        let ended = issue(IssueCode::NoLeader, leader);
        let known = notified("1", "keys", ended.clone());
        Notification {
            sent_at: since.plus_ms(4_000),
            issues: vec![
                notified("2", "vault-eu", started),
                NotifiedIssue {
                    ended_at: Some(since.plus_ms(1_000)),
                    is_resolved: true,
                    ..notified("3", "vault-eu", ended.clone())
                },
                NotifiedIssue {
                    ended_at: Some(since.plus_ms(1_000)),
                    ..notified("4", "removed", ended)
                },
            ],
            superseded: Vec::new(),
            missed: 2,
            open: vec![known],
        }
    }

    fn links() -> Links {
        Links(BasePath("https://raft.example/quorate/".to_owned()))
    }

    #[test]
    fn chat_message_has_cluster_issue_next_step_and_link() {
        let text = slack(&notification(), &links());
        assert_eq!(
            text["text"].as_str().unwrap(),
            "*Critical: vault-eu*\n\
             bao-2 does not respond `&amp;` is lost.\n\
             Next step: Start bao-2.\n\
             ```\nsystemctl start &lt;bao&gt;\n```\n\
             <https://raft.example/quorate/clusters/vault-eu|Open vault-eu>\n\n\
             Resolved in vault-eu: No leader\n\n\
             No longer monitored: removed. Its last issue: No leader\n\n\
             2 more issues started and ended while this receiver could not be reached."
        );
    }

    #[test]
    fn many_issues_are_sent_in_several_requests() {
        let mut notification = notification();
        notification.issues = vec![notification.issues[0].clone(); 1_100];
        let length = |list: &Value| list.as_array().unwrap().len();
        let requests = webhook("hook", &notification, &links());
        let requests = requests
            .iter()
            .map(|request| (length(&request["issues"]), request["missed"].as_u64()));
        let expected = [(500, Some(2)), (500, Some(0)), (100, Some(0))];
        assert_eq!(Vec::from_iter(requests), expected);
        let alerts = alertmanager(&notification, &links());
        assert_eq!(Vec::from_iter(alerts.iter().map(length)), [500, 500, 101]);
        notification.issues.clear();
        assert_eq!(webhook("hook", &notification, &links())[0]["missed"], 2);
    }

    #[test]
    fn long_chat_message_lists_only_the_first_issues() {
        let mut notification = notification();
        notification.issues = vec![notification.issues[0].clone(); LISTED + 3];
        let text = slack(&notification, &links())["text"].to_string();
        assert_eq!(text.matches("*Critical").count(), LISTED);
        assert!(text.contains("3 more issues started or ended."), "{text}");
    }

    #[test]
    fn chat_messages_fit_and_account_for_every_issue() {
        for unit in ["word ", "& ", "a.", "\u{754c}", "\u{1f600} "] {
            for (length, count) in [(1, 20), (40, 7), (40, 21), (150, 3), (3_000, 2), (20, 300)] {
                let text = unit.repeat(length);
                let mut notification = notification();
                notification.missed = u32::MAX;
                let mut notified = notification.issues[0].clone();
                notified.cluster = Some(text.as_str().into());
                notified.issue.next_steps = vec![NextStep::command(text.as_str(), text.clone())];
                notified.issue.text = text;
                let mut waiting = vec![notified; count];
                while !waiting.is_empty() {
                    let capacity = slack_capacity(&waiting, &links());
                    assert!(capacity > 0);
                    notification.issues = waiting.drain(..capacity).collect();
                    let message = slack(&notification, &links());
                    let message = message["text"].as_str().unwrap();
                    assert!(message.len() <= 2_000, "{message}");
                    assert!(message.matches('`').count().is_multiple_of(2), "{message}");
                    let listed = message.matches("*Critical").count();
                    if count <= LISTED {
                        assert_eq!(message.matches("Next step").count(), capacity);
                    } else {
                        assert!(message.contains(&notifications::more(count - listed)));
                    }
                }
            }
        }
    }

    #[test]
    fn alerts_include_open_issues_and_end_with_them() {
        let alerts = alertmanager(&notification(), &links()).remove(0);
        let summary = |alert: &Value| {
            let labels = &alert["labels"];
            let end = &alert["endsAt"];
            format!("{} {} {end}", labels["alertname"], labels["cluster"]).replace('"', "")
        };
        let alerts: Vec<String> = alerts.as_array().unwrap().iter().map(summary).collect();
        assert_eq!(
            alerts,
            [
                "member-unreachable vault-eu 2026-11-21T14:12:56.000Z",
                "no-leader vault-eu 2026-11-21T14:02:53.000Z",
                "no-leader removed 2026-11-21T14:02:53.000Z",
                "no-leader keys 2026-11-21T14:12:56.000Z",
            ]
        );
    }

    #[test]
    fn rise_ends_the_old_alert_unless_another_issue_shares_it() {
        let mut notification = notification();
        notification.sent_at = notification.sent_at.plus_ms(60_000);
        notification.issues.truncate(1);
        notification.open.clear();
        let mut former = notification.issues[0].clone();
        former.issue.severity = Severity::Warning;
        notification.superseded = vec![former.clone()];
        let sent = |notification: &Notification| -> Vec<String> {
            let alerts = alertmanager(notification, &links()).remove(0);
            let summary = |alert: &Value| {
                format!("{} {}", alert["labels"]["severity"], alert["endsAt"]).replace('"', "")
            };
            alerts.as_array().unwrap().iter().map(summary).collect()
        };
        let critical = "critical 2026-11-21T14:13:56.000Z";
        let ended = "warning 2026-11-21T14:03:51.000Z";
        assert_eq!(sent(&notification), [critical, ended]);
        former.id = "5".to_owned();
        notification.open = vec![former];
        let lasting = "warning 2026-11-21T14:13:56.000Z";
        assert_eq!(sent(&notification), [critical, lasting]);
    }

    #[test]
    fn dead_host_has_one_alert_for_each_cluster() {
        let members = [("a", "n1"), ("a", "n2"), ("b", "n1")].map(|(cluster, id)| HostedMember {
            cluster: cluster.into(),
            id: id.into(),
            name: id.to_owned(),
            role: None,
        });
        let mut notification = notification();
        notification.issues.clear();
        let outage = &mut notification.open[0];
        outage.cluster = None;
        outage.issue.host = Some(Box::new(IssueHost {
            name: "db-2".to_owned(),
            members: members.into(),
        }));
        let alerts = alertmanager(&notification, &links()).remove(0);
        assert_eq!(alerts.as_array().unwrap().len(), 2);
        for (at, cluster) in ["a", "b"].into_iter().enumerate() {
            assert_eq!(alerts[at]["labels"]["cluster"], cluster);
            assert_eq!(alerts[at]["labels"]["host"], "db-2");
        }
    }
}
