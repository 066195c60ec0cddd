use quorate_model::Term;

use super::*;

const AT: Timestamp = Timestamp::from_unix_ms(9_000);

fn led_by(member: &str, term: u64) -> PollSummary {
    PollSummary {
        leader: Some((member.into(), Some(Term(term)))),
        ..PollSummary::default()
    }
}

fn with(code: IssueCode, text: &str) -> PollSummary {
    let issue = IssueSummary {
        code,
        member: None,
        severity: Severity::Warning,
        is_planned: false,
        text: text.to_owned(),
        since: Timestamp::from_unix_ms(2_000),
    };
    PollSummary {
        issues: BTreeMap::from([(format!("{code:?} "), issue)]),
        ..PollSummary::default()
    }
}

#[test]
fn elections_are_reported_once() {
    let none = PollSummary::default();
    assert!(matches!(
        none.until(&led_by("n1", 3), AT).as_slice(),
        [EventKind::LeaderFound { .. }]
    ));
    assert!(led_by("n1", 3).until(&led_by("n1", 3), AT).is_empty());
    assert!(matches!(
        led_by("n1", 3).until(&none, AT).as_slice(),
        [EventKind::LeaderLost { .. }]
    ));
    assert!(matches!(
        led_by("n1", 3).until(&led_by("n2", 4), AT).as_slice(),
        [EventKind::LeaderAgreed { .. }]
    ));
}

#[test]
fn cleared_issue_shows_only_its_first_sentence() {
    let wrong = with(
        IssueCode::NoLeader,
        "No leader. Writes fail until the members elect one.",
    );
    let happened = wrong.until(&PollSummary::default(), AT);
    assert!(
        matches!(
            happened.as_slice(),
            [EventKind::IssueCleared { text, lasted_ms: 7_000, .. }] if text == "No leader."
        ),
        "{happened:?}"
    );
}

#[test]
fn split_does_not_resolve_what_it_hides() {
    let before = with(IssueCode::NoLeader, "No leader.");
    let happened = before.until(&with(IssueCode::ClusterSplit, "It has split."), AT);
    let is_raised = matches!(happened.as_slice(), [EventKind::IssueRaised { .. }]);
    assert!(is_raised, "{happened:?}");
}

#[test]
fn issue_with_changing_text_is_reported_once() {
    let first = with(
        IssueCode::MemberUnreachable,
        "n5 is unreachable. No response for 5 s",
    );
    let later = with(
        IssueCode::MemberUnreachable,
        "n5 is unreachable. No response for 9 s",
    );
    assert!(first.until(&later, AT).is_empty());
    assert!(matches!(
        first.until(&PollSummary::default(), AT).as_slice(),
        [EventKind::IssueCleared { .. }]
    ));
}

#[test]
fn outage_is_recorded_as_warning_unless_it_is_planned() {
    let recorded = |muted: bool| {
        let issue = Issue {
            code: IssueCode::MemberUnreachable,
            member: Some("n1".into()),
            since: AT,
            severity: Severity::Info,
            muted,
            text: "n1 is unreachable.".to_owned(),
            hint: None,
            next_steps: Vec::new(),
            restriction: None,
            host: None,
            has_leader_contact: false,
        };
        IssueSummary::of(&issue, AT).1.severity
    };
    assert_eq!(recorded(false), Severity::Warning);
    assert_eq!(recorded(true), Severity::Info);
}

#[test]
fn same_leader_in_same_term_is_no_election() {
    let lost = PollSummary {
        lost_leader: led_by("n1", 5).leader,
        ..PollSummary::default()
    };
    assert!(lost.until(&led_by("n1", 5), AT).is_empty());
    assert!(matches!(
        lost.until(&led_by("n1", 6), AT).as_slice(),
        [EventKind::LeaderAgreed { .. }]
    ));
}

#[test]
fn outage_starts_once_unless_it_was_planned() {
    let outage = |severity: Severity| {
        let mut summary = with(IssueCode::MemberUnreachable, "n5 is unreachable.");
        for issue in summary.issues.values_mut() {
            issue.severity = severity;
        }
        summary
    };
    let events = |from, to| outage(from).until(&outage(to), AT).len();
    assert_eq!(events(Severity::Warning, Severity::Critical), 0);
    assert_eq!(events(Severity::Critical, Severity::Warning), 0);
    assert_eq!(events(Severity::Info, Severity::Warning), 1);
}
