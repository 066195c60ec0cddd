//! The history between polls, and the findings.
#![allow(clippy::expect_used)]

use super::*;
use crate::rules::view::render;
use crate::test_cluster::{FIRST_POLL, TestCluster};
use crate::types::{ClusterView, MemberState, Note, Role, Term};

fn found(view: &ClusterView) -> Vec<(FindingCode, Option<String>, Severity)> {
    view.findings
        .iter()
        .map(|f| {
            (
                f.code,
                f.member.as_ref().map(ToString::to_string),
                f.severity,
            )
        })
        .collect()
}

fn about(
    code: FindingCode,
    id: &str,
    severity: Severity,
) -> (FindingCode, Option<String>, Severity) {
    (code, Some(id.to_owned()), severity)
}

#[test]
fn healthy_cluster_has_no_findings() {
    let view = TestCluster::voters(3).learner("n4").view();
    assert_eq!(found(&view), []);
    assert_eq!(view.verdict, Verdict::Ok);
}

#[test]
fn each_answer_has_its_finding() {
    use FindingCode::{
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
        assert_eq!(member.findings.len(), 1);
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
            found(&view).contains(&about(FindingCode::MemberUnreachable, last, severity)),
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
        [about(
            FindingCode::MemberUnreachable,
            "n4",
            Severity::Warning
        )]
    );
}

#[test]
fn silence_finding_has_duration_zone_and_next_step() {
    let cluster = TestCluster::voters(5).zone("n4", "eu2").zone("n5", "eu2");
    let view = cluster.poll().later(41_000).silent("n5").view();
    let finding = view.findings.first().expect("one");
    assert_eq!(
        finding.text,
        "n5 is unreachable. No response for 41 s: refused. Zone eu2 has one voter left."
    );
    assert_eq!(
        finding.since,
        FIRST_POLL.plus_ms(41_000),
        "the first poll that failed"
    );
    assert_eq!(
        finding.hint.as_deref(),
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
fn lost_quorum_names_the_cause_first() {
    let sealed = |cluster: TestCluster, id| cluster.answer(id, Answer::Sealed);
    let cluster = ["n2", "n3"]
        .into_iter()
        .fold(TestCluster::voters(3), sealed);
    let finding = cluster.view().findings.into_iter().next().expect("found");
    assert_eq!(
        finding.text,
        "No quorum: n2 and n3 are sealed. Writes fail until 2 of 3 voters are replicating."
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
    let codes: Vec<FindingCode> = view.findings.iter().map(|it| it.code).collect();
    assert_eq!(codes, [FindingCode::MemberDenied]);
}

#[test]
fn finding_keeps_its_start_time() {
    let cluster = TestCluster::voters(3)
        .silent("n3")
        .poll()
        .later(3_000)
        .poll()
        .later(3_000);
    let view = cluster.view();
    assert!(
        view.findings
            .iter()
            .all(|finding| finding.since == FIRST_POLL),
        "{:?}",
        view.findings
    );
}

#[test]
fn verdict_depends_on_answering_members() {
    let silent = |voters: u32, ids: &str| {
        ids.split_whitespace()
            .fold(TestCluster::voters(voters), TestCluster::silent)
    };
    let plain = Note::PlainHttp {
        address: "http://n1".to_owned(),
    };
    let table = [
        (silent(3, ""), Verdict::Ok),
        (silent(3, "n3"), Verdict::AtRisk),
        (silent(5, "n5"), Verdict::AtRisk),
        (silent(3, "n2 n3"), Verdict::NoQuorum),
        (silent(3, "n1 n2 n3"), Verdict::Unknown),
        (silent(3, "n1 n2 n3").learner("n4"), Verdict::Unknown),
        (silent(1, ""), Verdict::AtRisk),
        (silent(2, ""), Verdict::AtRisk),
        (silent(4, ""), Verdict::Ok),
        (silent(3, "").learner("n4").silent("n4"), Verdict::Ok),
        (silent(3, "").claims("n2", 4), Verdict::AtRisk),
        (silent(3, "").note(plain), Verdict::Ok),
        (
            silent(3, "").with_pending_role("n1", Role::Learner),
            Verdict::AtRisk,
        ),
    ];
    for (number, (cluster, verdict)) in table.into_iter().enumerate() {
        assert_eq!(cluster.view().verdict, verdict, "row {number}");
    }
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
fn lagging_has_hysteresis() {
    let mut cluster = TestCluster::voters(2);
    let table = [
        (1_000, false),
        (1_001, true),
        (501, true),
        (500, false),
        (999, false),
    ];
    for (lag, lagging) in table {
        cluster = cluster.later(1_000).indexes("n1", 5_000, 5_000).indexes(
            "n2",
            5_000 - lag,
            5_000 - lag,
        );
        cluster = cluster.poll();
        let view = render(&cluster.state(), cluster.at);
        let state = view.member(&"n2".into()).expect("listed").state;
        assert_eq!(state == MemberState::CatchingUp, lagging, "at {lag}");
        assert_eq!(view.worst_lag, Some(lag));
    }
}

#[test]
fn leader_time_continues_through_short_doubt() {
    let calm = TestCluster::voters(3).poll().later(1_000);
    let doubt = calm.names("n2", None).names("n3", None).poll().later(1_000);
    let again = doubt.names("n2", Some("n1")).names("n3", Some("n1"));
    // It already led in the first poll, so the start of its leadership is unknown.
    assert_eq!(again.clone().view().leader.since, None);
    let elected = ["n1", "n2", "n3"].into_iter().fold(again, |cluster, id| {
        cluster.says(id, |says| says.term = Some(Term(6)))
    });
    assert_eq!(elected.view().leader.since, Some(FIRST_POLL.plus_ms(2_000)));
}

/// A cluster that nobody views is polled every 15 s. The leader may have been lost just before a poll.
#[test]
fn leader_missing_in_rare_polls_is_not_lost_at_once() {
    let missing = |cluster: TestCluster| {
        let ids = ["n1", "n2", "n3"].into_iter();
        ids.fold(cluster, |cluster, id| cluster.names(id, None))
            .says("n1", |says| says.claims_leadership = false)
    };
    let mut cluster = missing(TestCluster::voters(3).poll().later(15_000)).poll();
    assert_eq!(cluster.clone().view().quorum.participating, 3);
    for _ in 0..8 {
        cluster = cluster.later(500).poll();
    }
    assert_eq!(cluster.view().quorum.participating, 0);
}

#[test]
fn tolerance_history_covers_one_day() {
    let hour = 3_600_000;
    let mut cluster = TestCluster::voters(3)
        .poll()
        .later(hour)
        .silent("n3")
        .poll();
    assert_eq!(
        cluster.memory.tolerance_history,
        [(FIRST_POLL, 1), (FIRST_POLL.plus_ms(hour), 0)]
    );
    cluster = cluster
        .later(24 * hour)
        .answer("n3", Answer::Silent(String::new()))
        .poll();
    assert_eq!(
        cluster.memory.tolerance_history,
        [(FIRST_POLL, 1), (FIRST_POLL.plus_ms(hour), 0)]
    );
    cluster = cluster.later(2 * hour).poll();
    assert_eq!(
        cluster.memory.tolerance_history,
        [(FIRST_POLL.plus_ms(hour), 0)]
    );
}

#[test]
fn lag_samples_are_thinned_and_bounded() {
    let mut cluster = TestCluster::voters(2);
    for _ in 0..200 {
        cluster = cluster.later(5_000).poll();
    }
    let samples = cluster
        .memory
        .lag_history
        .get(&MemberId::from("n2"))
        .expect("sampled");
    assert_eq!(samples.len(), LAG_SAMPLES);
    let gaps = samples.windows(2).map(|pair| match pair {
        [(earlier, _), (later, _)] => later.since(*earlier),
        _ => 0,
    });
    assert!(gaps.into_iter().all(|gap| gap == 10_000));
}

#[test]
fn history_drops_removed_members() {
    let mut cluster = TestCluster::voters(3).poll();
    cluster.members.retain(|member| member.id.as_str() != "n3");
    let memory = cluster.later(1_000).poll().memory;
    assert!(!memory.last_answer.contains_key(&"n3".into()));
    assert!(!memory.lag_history.contains_key(&"n3".into()));
}

#[test]
fn override_mutes_alarm_until_it_expires() {
    let mut cluster = TestCluster::voters(5).poll().later(60_000).silent("n5");
    cluster.overrides = vec![Override {
        member: "n5".into(),
        reason: "new disk".to_owned(),
        by: "operator-7".to_owned(),
        until: cluster.at.plus_ms(1_000),
    }];
    let view = cluster.clone().view();
    assert_eq!(
        found(&view),
        [
            about(FindingCode::MemberUnreachable, "n5", Severity::Info),
            about(FindingCode::OverrideActive, "n5", Severity::Info),
        ]
    );
    assert_eq!(view.quorum.answering, 4, "arithmetic knows no overrides");
    let ended = cluster.view_after(1_000);
    assert_eq!(
        found(&ended),
        [about(
            FindingCode::MemberUnreachable,
            "n5",
            Severity::Warning
        )]
    );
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
        [about(FindingCode::RoleChangePending, "n4", Severity::Info)]
    );
    let old = cluster.later(60_000).view();
    assert_eq!(
        found(&old),
        [about(
            FindingCode::RoleChangePending,
            "n4",
            Severity::Warning
        )]
    );
}

#[test]
fn notes_become_findings() {
    use FindingCode::{
        BackendAlarm, CredentialExpires, MemberMisread, MissingPermission, NoAuthentication,
        PlainHttp, RemovedStillRunning, SourceFailed, TwoClusters,
    };
    let text = || "x".to_owned();
    let table = [
        (
            Note::Alarm {
                member: "n2".into(),
                alarm: "NOSPACE".to_owned(),
            },
            BackendAlarm,
            Severity::Critical,
        ),
        (
            Note::PlainHttp { address: text() },
            PlainHttp,
            Severity::Warning,
        ),
        (Note::NoAuthentication, NoAuthentication, Severity::Warning),
        (
            Note::MissingPermission { what: text() },
            MissingPermission,
            Severity::Warning,
        ),
        (
            Note::TwoClusters {
                addresses: vec![text()],
            },
            TwoClusters,
            Severity::Critical,
        ),
        (
            Note::SourceFailed {
                source: text(),
                why: text(),
                hint: text(),
                kept: 3,
            },
            SourceFailed,
            Severity::Warning,
        ),
        (
            Note::InvalidResponse {
                address: text(),
                why: text(),
            },
            MemberMisread,
            Severity::Warning,
        ),
        (
            Note::CredentialExpires {
                at: FIRST_POLL.plus_ms(3_600_000),
            },
            CredentialExpires,
            Severity::Warning,
        ),
        (
            Note::CredentialExpires {
                at: FIRST_POLL.plus_ms(48 * 3_600_000),
            },
            CredentialExpires,
            Severity::Info,
        ),
        (
            Note::RemovedStillRunning {
                member: "n9".into(),
                address: text(),
            },
            RemovedStillRunning,
            Severity::Warning,
        ),
    ];
    for (note, code, severity) in table {
        let view = TestCluster::voters(3).note(note).view();
        let codes: Vec<_> = view.findings.iter().map(|f| (f.code, f.severity)).collect();
        assert_eq!(codes, [(code, severity)]);
    }
}

#[test]
fn backend_health_is_ignored_after_leader_change() {
    let note = || Note::BackendUnhealthy {
        text: "unwell".to_owned(),
    };
    assert_eq!(found(&TestCluster::voters(3).note(note()).view()), []);
    let settled = TestCluster::voters(3)
        .poll()
        .later(6_000)
        .note(note())
        .view();
    assert_eq!(
        found(&settled),
        [(FindingCode::BackendUnhealthy, None, Severity::Info)]
    );
}

#[test]
fn without_membership_node_answers_become_findings() {
    let state = TestCluster::voters(3)
        .answer("n1", Answer::Denied("permission denied".to_owned()))
        .silent("n2")
        .answer("n3", Answer::Sealed)
        .without_membership();
    let view = render(&state, FIRST_POLL);
    let codes: Vec<_> = view.findings.iter().map(|finding| finding.code).collect();
    for code in [
        FindingCode::NobodyAnswers,
        FindingCode::MemberDenied,
        FindingCode::MemberUnreachable,
        FindingCode::MemberSealed,
    ] {
        assert!(codes.contains(&code), "{code:?} in {codes:?}");
    }
    assert_eq!(view.verdict, Verdict::Unknown);
    assert_eq!(view.quorum.tolerates, None);
}

#[test]
fn member_that_only_quorate_misses_is_not_replaced() {
    let mut cluster = TestCluster::voters(3).poll().silent("n3").poll();
    cluster = cluster.contact("n3", 100);
    let step = |cluster: &TestCluster| {
        let view = cluster.clone().view();
        let mut findings = view.findings.into_iter();
        let absence = findings.find(|it| it.code == FindingCode::MemberUnreachable);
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

#[test]
fn nodes_that_answer_without_membership_lack_a_leader() {
    let view = render(&TestCluster::voters(3).without_membership(), FIRST_POLL);
    assert_eq!(
        found(&view),
        [(FindingCode::NoLeader, None, Severity::Critical)]
    );
}

#[test]
fn replaced_cluster_is_one_finding() {
    let note = Note::ClusterReplaced {
        cluster_id: "new".to_owned(),
        addresses: Vec::new(),
    };
    let cluster = TestCluster::voters(3)
        .silent("n1")
        .silent("n2")
        .silent("n3");
    let view = cluster.note(note).view();
    assert_eq!(
        found(&view),
        [(FindingCode::ClusterReplaced, None, Severity::Critical)]
    );
}

#[test]
fn finding_codes_match_their_serialization() {
    for code in [
        FindingCode::NoQuorum,
        FindingCode::MemberUnreachable,
        FindingCode::TwoClusters,
    ] {
        let json = serde_json::to_value(code).expect("plain");
        assert_eq!(json, code.as_str());
    }
}

#[test]
fn start_of_first_observed_leader_is_unknown() {
    let cluster = TestCluster::voters(3).poll().later(60_000);
    let view = cluster.view();
    assert_eq!(view.leader.since, None);
    assert_eq!(
        view.leader_sentence,
        "n1 is the leader, confirmed by 3 of 3 responding voters."
    );
}

#[test]
fn override_finding_starts_at_first_poll() {
    let mut cluster = TestCluster::voters(5).poll().later(60_000).silent("n5");
    cluster.overrides = vec![Override {
        member: "n5".into(),
        reason: "new disk".to_owned(),
        by: "operator-7".to_owned(),
        until: cluster.at.plus_ms(600_000),
    }];
    let began = cluster.at;
    let view = cluster.poll().later(5_000).view();
    let active = view
        .findings
        .iter()
        .find(|finding| finding.code == FindingCode::OverrideActive)
        .expect("it is found");
    assert_eq!(active.since, began);
    assert_eq!(
        active.text,
        "operator-7 has overridden the state of n5 until 2026-11-21 14:33:52 UTC: new disk"
    );
    let n5 = view.member(&"n5".into()).expect("listed");
    assert!(n5.manual.is_some());
    assert_eq!(
        n5.findings,
        ["n5 is unreachable. No response for 1 min 5 s: refused."],
        "it is reported as `manual`, not as something wrong"
    );
}

#[test]
fn no_leader_text_needs_no_named_member() {
    let said = |cluster: TestCluster| {
        let view = cluster.view();
        let found = view
            .findings
            .into_iter()
            .find(|finding| finding.code == FindingCode::NoLeader);
        found.expect("no leader").text
    };
    let three = || TestCluster::voters(3);
    let all = |id: &str| {
        three()
            .names("n1", Some(id))
            .names("n2", Some(id))
            .names("n3", Some(id))
    };
    let unproven = three().says("n1", |says| {
        says.quorum_evidence_ms = Some(1_000);
        says.election_timeout_ms = Some(1_000);
    });
    let table = [
        (
            unproven.clone(),
            "No confirmed leader. All responding voters report n1, which has not confirmed its majority within an election timeout.",
        ),
        (
            unproven.names("n3", None),
            "No confirmed leader. n1 and n2 report n1, which has not confirmed its majority within an election timeout.",
        ),
        (
            three().silent("n1"),
            "No confirmed leader. All responding voters still report n1, which does not respond. Writes fail until a leader is elected.",
        ),
        (
            three().says("n3", |says| says.term = Some(Term(9))),
            "No confirmed leader. All responding voters still report n1, but there is a newer term. Writes fail until a leader is elected.",
        ),
        (
            all("n2").says("n1", |says| says.claims_leadership = false),
            "No confirmed leader. All responding voters report n2, which does not claim to be the leader.",
        ),
        (
            three().names("n2", None).names("n3", None),
            "No confirmed leader. n1 claims to be the leader, but only n1 reports it.",
        ),
        (
            three().silent("n1").names("n2", None).names("n3", None),
            "No leader. Writes fail until the members elect one.",
        ),
    ];
    for (cluster, expected) in table {
        assert_eq!(said(cluster), expected);
    }
}

#[test]
fn cached_membership_finding_has_its_time() {
    let cluster = TestCluster::voters(3).poll().later(60_000).poll();
    let reported_at = cluster.memory.membership_reported_at;
    assert_eq!(reported_at, Some(FIRST_POLL.plus_ms(60_000)));
    let mut state = cluster.later(60_000).state();
    let observation = state.observation.as_mut().expect("polled");
    observation.membership_remembered = true;
    let now = observation.taken_at;
    state.memory = remember(state.memory, &state.registration, observation, &[], now);
    assert_eq!(state.memory.membership_reported_at, reported_at);
    let view = render(&state, now);
    let text = &view.findings[0].text;
    let from = FIRST_POLL.plus_ms(60_000).in_words();
    assert!(
        text.contains(&format!("last known one, from {from}")),
        "{text}"
    );
}
