#![allow(clippy::unwrap_used)]

use quorate_model::{
    IssueCode,
    IssueCode::{CertificateExpires, MemberUnreachable, NoLeader, SourceFailed, ToleranceNone},
    Statement,
};

use super::*;

const MINUTE: i64 = 60_000;

/// A receiver for warnings, and the issues at this moment.
#[derive(Default)]
struct Receiver {
    state: ReceiverState,
    issues: Vec<Located>,
    is_starting: bool,
    is_down: bool,
}

impl Receiver {
    fn finds(&mut self, code: IssueCode, severity: Severity) {
        self.no_longer_finds(code);
        self.also_finds(code, severity, &format!("{code:?}."));
    }

    /// In addition to others with the same code.
    fn also_finds(&mut self, code: IssueCode, severity: Severity, text: &str) {
        let statement = Statement::new(text, Vec::new());
        let issue = Issue::new(code, None, Timestamp::default(), severity, statement);
        self.issues.push((Some("vault-eu".into()), issue));
    }

    fn no_longer_finds(&mut self, code: IssueCode) {
        self.issues.retain(|(_, issue)| issue.code != code);
    }

    /// Checks once a second, like Quorate, and returns what the receiver is sent: `+` for a start, `-` for
    /// an end, and the number of missed changes.
    fn sent_between(&mut self, from_ms: i64, to_ms: i64) -> Vec<String> {
        let mut sent = Vec::new();
        for now in (from_ms..to_ms).step_by(1_000) {
            let now = Timestamp::from_unix_ms(now);
            let is_complete = !self.is_starting;
            self.state
                .update(&self.issues, Severity::Warning, is_complete, now);
            let Some((issues, missed)) = self.state.due(now) else {
                continue;
            };
            if self.is_down {
                self.state.failed();
                continue;
            }
            self.state.accepted(&issues);
            let mut parts: Vec<String> = issues.iter().map(described).collect();
            parts.extend((missed > 0).then(|| format!("{missed} missed")));
            sent.push(parts.join(" "));
        }
        sent
    }

    fn restart(&mut self) {
        let saved = serde_json::to_string(&self.state.durable()).unwrap();
        self.state = serde_json::from_str(&saved).unwrap();
    }
}

fn described(issue: &NotifiedIssue) -> String {
    let sign = if issue.ended_at.is_some() { '-' } else { '+' };
    format!("{sign}{}", issue.issue.code.as_str())
}

#[test]
fn start_and_end_are_each_reported_once_within_seconds() {
    let mut receiver = Receiver::default();
    receiver.finds(MemberUnreachable, Severity::Warning);
    receiver.finds(NoLeader, Severity::Info);
    assert_eq!(receiver.sent_between(0, 3_001), ["+member-unreachable"]);
    receiver.no_longer_finds(MemberUnreachable);
    receiver.also_finds(MemberUnreachable, Severity::Warning, "Another text.");
    assert!(receiver.sent_between(4_000, 30 * MINUTE).is_empty());
    receiver.no_longer_finds(MemberUnreachable);
    let end = receiver.sent_between(30 * MINUTE, 30 * MINUTE + 4_000);
    assert_eq!(end, ["-member-unreachable"]);
    assert!(receiver.sent_between(31 * MINUTE, 60 * MINUTE).is_empty());
}

#[test]
fn changes_within_seconds_are_one_notification() {
    let mut receiver = Receiver::default();
    receiver.finds(MemberUnreachable, Severity::Warning);
    assert!(receiver.sent_between(0, 2_000).is_empty());
    receiver.finds(ToleranceNone, Severity::Critical);
    let sent = receiver.sent_between(2_000, 10_000);
    // The most severe issue comes first.
    assert_eq!(sent, ["+tolerance-none +member-unreachable"]);
}

#[test]
fn issue_of_a_moment_is_not_reported() {
    for is_starting in [false, true] {
        let mut receiver = Receiver {
            is_starting,
            ..Receiver::default()
        };
        receiver.finds(NoLeader, Severity::Critical);
        assert!(receiver.sent_between(0, 3_000).is_empty());
        receiver.no_longer_finds(NoLeader);
        assert!(receiver.sent_between(3_000, MINUTE).is_empty());
    }
}

#[test]
fn flickering_issue_causes_four_notifications() {
    let mut receiver = Receiver::default();
    let mut sent = Vec::new();
    for minute in 0..60 {
        match minute % 2 {
            0 => receiver.finds(NoLeader, Severity::Critical),
            _ => receiver.no_longer_finds(NoLeader),
        }
        sent.extend(receiver.sent_between(minute * MINUTE, (minute + 1) * MINUTE));
    }
    assert_eq!(sent, ["+no-leader", "-no-leader", "+no-leader"]);
    let quiet = receiver.sent_between(60 * MINUTE, 120 * MINUTE);
    assert_eq!(quiet, ["-no-leader"]);
}

#[test]
fn receiver_that_was_down_gets_one_summary() {
    let mut receiver = Receiver::default();
    receiver.finds(MemberUnreachable, Severity::Warning);
    receiver.sent_between(0, MINUTE);
    receiver.is_down = true;
    receiver.no_longer_finds(MemberUnreachable);
    for minute in (1..59).step_by(2) {
        receiver.finds(NoLeader, Severity::Critical);
        receiver.sent_between(minute * MINUTE, (minute + 1) * MINUTE);
        receiver.no_longer_finds(NoLeader);
        receiver.sent_between((minute + 1) * MINUTE, (minute + 2) * MINUTE);
    }
    receiver.finds(ToleranceNone, Severity::Critical);
    receiver.sent_between(59 * MINUTE, 60 * MINUTE);
    receiver.is_down = false;
    let sent = receiver.sent_between(60 * MINUTE, 90 * MINUTE);
    assert_eq!(sent, ["+tolerance-none -member-unreachable 29 missed"]);
}

#[test]
fn restart_repeats_nothing_and_reports_the_end() {
    let mut receiver = Receiver::default();
    receiver.finds(MemberUnreachable, Severity::Warning);
    assert_eq!(receiver.sent_between(0, MINUTE).len(), 1);
    receiver.restart();
    // No cluster has been polled yet.
    let issues = std::mem::take(&mut receiver.issues);
    receiver.is_starting = true;
    assert!(receiver.sent_between(MINUTE, 2 * MINUTE).is_empty());
    (receiver.issues, receiver.is_starting) = (issues, false);
    assert!(receiver.sent_between(2 * MINUTE, 3 * MINUTE).is_empty());
    assert_eq!(receiver.state.open().len(), 1);
    receiver.no_longer_finds(MemberUnreachable);
    let sent = receiver.sent_between(3 * MINUTE, 4 * MINUTE);
    assert_eq!(sent, ["-member-unreachable"]);
    assert!(receiver.state.open().is_empty());
}

#[test]
fn end_is_reported_although_clock_was_ahead() {
    let mut receiver = Receiver::default();
    receiver.finds(MemberUnreachable, Severity::Warning);
    assert_eq!(receiver.sent_between(100 * MINUTE, 101 * MINUTE).len(), 1);
    receiver.is_down = true;
    receiver.no_longer_finds(MemberUnreachable);
    assert!(receiver.sent_between(101 * MINUTE, 102 * MINUTE).is_empty());
    receiver.restart();
    receiver.is_down = false;
    let sent = receiver.sent_between(0, MINUTE);
    assert_eq!(sent, ["-member-unreachable"]);
}

#[test]
fn issue_that_becomes_more_severe_after_hours_is_reported_again() {
    let mut receiver = Receiver::default();
    receiver.finds(CertificateExpires, Severity::Warning);
    assert_eq!(receiver.sent_between(0, 61 * MINUTE).len(), 1);
    receiver.finds(CertificateExpires, Severity::Critical);
    let sent = receiver.sent_between(61 * MINUTE, 180 * MINUTE);
    assert_eq!(sent, ["+certificate-expires"]);
    receiver.no_longer_finds(CertificateExpires);
    let sent = receiver.sent_between(180 * MINUTE, 181 * MINUTE);
    assert_eq!(sent, ["-certificate-expires"]);
}

#[test]
fn rise_is_reported_at_once_and_only_once() {
    let mut receiver = Receiver::default();
    receiver.finds(MemberUnreachable, Severity::Warning);
    assert_eq!(receiver.sent_between(0, MINUTE).len(), 1);
    receiver.finds(MemberUnreachable, Severity::Critical);
    let sent = receiver.sent_between(MINUTE, MINUTE + 1);
    assert_eq!(sent, ["+member-unreachable"]);
    // After a restart, the member is a warning until it counts as lost again.
    receiver.restart();
    for (minute, severity) in [(2, Severity::Warning), (3, Severity::Critical)] {
        receiver.finds(MemberUnreachable, severity);
        let sent = receiver.sent_between(minute * MINUTE, (minute + 1) * MINUTE);
        assert!(sent.is_empty(), "{sent:?}");
    }
}

#[test]
fn undelivered_rise_supersedes_the_known_severity_after_a_restart() {
    for has_ended in [false, true] {
        let mut receiver = Receiver::default();
        receiver.finds(MemberUnreachable, Severity::Warning);
        assert_eq!(receiver.sent_between(0, MINUTE).len(), 1);
        receiver.is_down = true;
        receiver.finds(MemberUnreachable, Severity::Critical);
        receiver.sent_between(MINUTE, 2 * MINUTE);
        receiver.restart();
        if has_ended {
            receiver.no_longer_finds(MemberUnreachable);
        }
        receiver.sent_between(2 * MINUTE, 3 * MINUTE);
        let now = Timestamp::from_unix_ms(3 * MINUTE);
        let (issues, _missed) = receiver.state.due(now).unwrap();
        assert_eq!(issues[0].issue.severity, Severity::Critical);
        let superseded = receiver.state.superseded_by(&issues);
        assert_eq!(superseded[0].id, issues[0].id);
        assert_eq!(superseded[0].issue.severity, Severity::Warning);
        receiver.state.accepted(&issues);
        assert!(receiver.state.superseded_by(&issues).is_empty());
    }
}

#[test]
fn issues_that_differ_in_text_end_separately() {
    let mut receiver = Receiver::default();
    receiver.also_finds(SourceFailed, Severity::Warning, "Consul does not respond.");
    receiver.also_finds(
        SourceFailed,
        Severity::Warning,
        "No DNS record. Last tried 1 s ago.",
    );
    let sent = receiver.sent_between(0, MINUTE);
    assert_eq!(sent, ["+source-failed +source-failed"]);
    receiver.no_longer_finds(SourceFailed);
    receiver.also_finds(
        SourceFailed,
        Severity::Warning,
        "No DNS record. Last tried 2 s ago.",
    );
    receiver.also_finds(SourceFailed, Severity::Warning, "Consul does not respond.");
    assert!(receiver.sent_between(MINUTE, 2 * MINUTE).is_empty());
    receiver.issues.remove(0);
    let sent = receiver.sent_between(2 * MINUTE, 3 * MINUTE);
    assert_eq!(sent, ["-source-failed"]);
    let open = receiver.state.open();
    assert_eq!(open[0].issue.text, "Consul does not respond.");
}

#[test]
fn issue_of_removed_cluster_ends_unresolved() {
    let mut receiver = Receiver::default();
    receiver.finds(NoLeader, Severity::Critical);
    assert_eq!(receiver.sent_between(0, MINUTE).len(), 1);
    receiver.restart();
    let now = Timestamp::from_unix_ms(MINUTE);
    receiver.state.end_unmonitored(|_| false, now);
    let (issues, _missed) = receiver.state.due(now.plus_ms(GROUP_MS)).unwrap();
    assert!(issues[0].ended_at.is_some() && !issues[0].is_resolved);
    receiver.issues.clear();
    let sent = receiver.sent_between(MINUTE, 30 * MINUTE);
    assert_eq!(sent, ["-no-leader"]);
}

#[test]
fn each_decision_of_a_policy_is_notified() {
    let mut receiver = Receiver::default();
    let mut decide = |minute: i64, text: &str| {
        receiver.no_longer_finds(IssueCode::PolicyWaits);
        receiver.also_finds(IssueCode::PolicyWaits, Severity::Warning, text);
        receiver.sent_between(minute * MINUTE, (minute + 1) * MINUTE)
    };
    assert_eq!(decide(0, "Replace n3: lag 200."), ["+policy-waits"]);
    assert!(decide(1, "Replace n3: lag 300.").is_empty());
    assert_eq!(decide(2, "Replace n2."), ["+policy-waits -policy-waits"]);
}
