//! Issues about one member: its response, its silence and its role.

use quorate_model::{IssueCode, Severity, Verdict};

use super::*;

#[test]
fn each_answer_has_its_issue() {
    use IssueCode::{
        MemberDenied, MemberFault, MemberMisread, MemberNotStarted, MemberSealed,
        MemberUnconfirmed, MemberUnreachable,
    };
    let why = || "because".to_owned();
    let cluster = || TestCluster::voters(5);
    let table = [
        (
            cluster().silent("n2"),
            MemberUnreachable,
            Severity::Info,
            MemberState::Unreachable,
        ),
        (
            cluster().answer("n2", Answer::Sealed),
            MemberSealed,
            Severity::Warning,
            MemberState::Sealed,
        ),
        (
            cluster().answer("n2", Answer::NotStarted),
            MemberNotStarted,
            Severity::Warning,
            MemberState::NotStarted,
        ),
        (
            cluster().answer("n2", Answer::InvalidResponse(why())),
            MemberMisread,
            Severity::Warning,
            MemberState::Unknown,
        ),
        (
            cluster().answer("n2", Answer::Denied(why())),
            MemberDenied,
            Severity::Warning,
            MemberState::Unknown,
        ),
        (
            cluster().answer("n2", Answer::NotAsked),
            MemberUnconfirmed,
            Severity::Warning,
            MemberState::Unconfirmed,
        ),
        (
            cluster().says("n2", |says| says.fault = Some(why())),
            MemberFault,
            Severity::Critical,
            MemberState::Unreachable,
        ),
    ];
    for (cluster, code, severity, state) in table {
        let view = cluster.view();
        assert_eq!(found(&view), [about(code, "n2", severity)]);
        let member = view.member(&"n2".into()).expect("listed");
        assert_eq!((member.state, member.answering), (state, false), "{code:?}");
        assert_eq!(view.verdict, Verdict::AtRisk, "{code:?}");
        assert_eq!(member.issues.len(), 1);
    }
}

#[test]
fn silence_severity_grows_with_time_and_low_tolerance() {
    // Voters, silent voters, duration, severity.
    let table = [
        (5, "n5", 0, Severity::Info),
        (5, "n5", 4_900, Severity::Info),
        (5, "n5", 5_000, Severity::Warning),
        (5, "n4 n5", 5_000, Severity::Warning),
        (5, "n4 n5", 60_000, Severity::Critical),
        (3, "n3", 59_900, Severity::Warning),
        (3, "n3", 60_000, Severity::Critical),
        (3, "n3", 500, Severity::Info),
    ];
    for (voters, silent, milliseconds, severity) in table {
        let cluster = TestCluster::voters(voters).poll().later(milliseconds);
        let view = silent.split(' ').fold(cluster, TestCluster::silent).view();
        let last = silent.split(' ').next_back().expect("one");
        assert!(
            found(&view).contains(&about(IssueCode::MemberUnreachable, last, severity)),
            "{voters} {silent} {milliseconds}: {:?}",
            found(&view)
        );
    }
    let learner = TestCluster::voters(3)
        .learner("n4")
        .poll()
        .later(60_000)
        .silent("n4")
        .view();
    assert_eq!(
        found(&learner),
        [about(IssueCode::MemberUnreachable, "n4", Severity::Warning)]
    );
}

#[test]
fn silence_issue_has_duration_zone_and_next_step() {
    let cluster = TestCluster::voters(5).zone("n4", "eu2").zone("n5", "eu2");
    let view = cluster.poll().later(41_000).silent("n5").view();
    let issue = view.issues.first().expect("one");
    assert_eq!(
        issue.text,
        "n5 is unreachable. No response for 41 s: refused. Zone eu2 has one voter left."
    );
    assert_eq!(
        issue.since,
        FIRST_POLL.plus_ms(41_000),
        "the first poll that failed"
    );
    assert_eq!(
        issue.hint.as_deref(),
        Some(
            "Start n5 again. If n5 does not come back, remove it. Then add a replacement as a learner and promote it."
        )
    );
    assert_eq!(
        view.sentence,
        "Tolerates 1 more failure. 4 of 5 voters are replicating."
    );
}

#[test]
fn refusal_does_not_count_as_silence() {
    let denied = |cluster: TestCluster, id| {
        cluster.answer(id, Answer::Denied("permission denied".to_owned()))
    };
    let ids = ["n1", "n2", "n3"];
    let view = ids.into_iter().fold(TestCluster::voters(3), denied).view();
    assert_eq!(
        view.sentence,
        "Quorum unknown. 3 of 3 voters do not report their state."
    );
    assert_eq!(view.verdict, Verdict::Unknown);
    let codes: Vec<IssueCode> = view.issues.iter().map(|issue| issue.code).collect();
    assert_eq!(codes, [IssueCode::MemberDenied]);
}

#[test]
fn members_do_not_count_as_silent_between_polls() {
    let cluster = TestCluster::voters(3);
    let rest = cluster.clone().view_after(5_500);
    assert_eq!((rest.quorum.answering, rest.verdict), (3, Verdict::Ok));
    assert_eq!(found(&rest), []);
    let old = cluster.view_after(7_001);
    assert_eq!((old.quorum.answering, old.verdict), (0, Verdict::Unknown));
    assert_eq!(
        old.sentence,
        "Last update 7 s ago. The current state is unknown."
    );
    assert_eq!(found(&old), [], "a missed poll is no member's fault");
}

#[test]
fn role_change_pending_for_a_minute_warns() {
    let cluster = TestCluster::voters(3)
        .learner("n4")
        .with_pending_role("n4", Role::Voter)
        .poll();
    let young = cluster.clone().later(59_000).view();
    assert_eq!(
        found(&young),
        [about(IssueCode::RoleChangePending, "n4", Severity::Info)]
    );
    let old = cluster.later(60_000).view();
    assert_eq!(
        found(&old),
        [about(IssueCode::RoleChangePending, "n4", Severity::Warning)]
    );
}

#[test]
fn member_that_only_quorate_misses_is_not_replaced() {
    let mut cluster = TestCluster::voters(3).poll().silent("n3").poll();
    cluster = cluster.contact("n3", 100);
    let step = |cluster: &TestCluster| {
        let view = cluster.clone().view();
        let absence = view
            .issues
            .into_iter()
            .find(|issue| issue.code == IssueCode::MemberUnreachable);
        let steps = absence.expect("it is silent").next_steps;
        (
            steps.iter().any(|step| step.action.is_some()),
            steps[0].text.clone(),
        )
    };
    // The leader's report may be from before the silence.
    assert!(step(&cluster.clone().later(5_000)).0);
    let (is_change, text) = step(&cluster.clone().later(5_001));
    assert!(
        !is_change && text.starts_with("Check the network and the firewall"),
        "{text}"
    );
    assert!(step(&cluster.contact("n3", 9_000).later(9_000)).0);
}
