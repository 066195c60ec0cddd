//! The verdict, and issues about the quorum, the leader and the notes of a driver.

use quorate_model::{IssueCode, Severity, Verdict};

use super::*;

#[test]
fn lost_quorum_names_the_cause_first() {
    let sealed = |cluster: TestCluster, id| cluster.answer(id, Answer::Sealed);
    let cluster = ["n2", "n3"]
        .into_iter()
        .fold(TestCluster::voters(3), sealed);
    let issue = cluster.view().issues.into_iter().next().expect("found");
    assert_eq!(
        issue.text,
        "No quorum: n2 and n3 are sealed. Writes fail until 2 of 3 voters are replicating."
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
fn notes_become_issues() {
    use IssueCode::{
        BackendAlarm, CredentialExpires, MemberMisread, MissingPermission, NoAuthentication,
        PlainHttp, RemovedStillRunning, SourceFailed, TwoClusters,
    };
    let text = || "x".to_owned();
    let table = [
        (
            Note::Alarm {
                member: Some("n2".into()),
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
        let codes: Vec<_> = view.issues.iter().map(|f| (f.code, f.severity)).collect();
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
        [(IssueCode::BackendUnhealthy, None, Severity::Info)]
    );
}

#[test]
fn without_membership_node_answers_become_issues() {
    let state = TestCluster::voters(3)
        .answer("n1", Answer::Denied("permission denied".to_owned()))
        .silent("n2")
        .answer("n3", Answer::Sealed)
        .without_membership();
    let view = render(&state, FIRST_POLL);
    let codes: Vec<_> = view.issues.iter().map(|issue| issue.code).collect();
    for code in [
        IssueCode::MemberDenied,
        IssueCode::MemberUnreachable,
        IssueCode::MemberSealed,
    ] {
        assert!(codes.contains(&code), "{code:?} in {codes:?}");
    }
    assert_eq!(codes.len(), 3, "a sealed node responds: {codes:?}");
    assert_eq!(view.verdict, Verdict::Unknown);
    assert_eq!(view.quorum.tolerates, None);
}

#[test]
fn nodes_that_answer_without_membership_lack_a_leader() {
    let view = render(&TestCluster::voters(3).without_membership(), FIRST_POLL);
    assert_eq!(
        found(&view),
        [(IssueCode::NoLeader, None, Severity::Critical)]
    );
}

#[test]
fn replaced_cluster_is_one_issue() {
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
        [(IssueCode::ClusterReplaced, None, Severity::Critical)]
    );
}

#[test]
fn no_leader_text_needs_no_named_member() {
    let said = |cluster: TestCluster| {
        let view = cluster.view();
        let found = view
            .issues
            .into_iter()
            .find(|issue| issue.code == IssueCode::NoLeader);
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
fn named_leader_without_a_claim_points_to_the_log() {
    let cluster = TestCluster::voters(3).says("n1", |says| says.claims_leadership = false);
    let cluster = cluster.names("n1", None);
    let issues = cluster.view().issues;
    let found = issues
        .iter()
        .find(|issue| issue.code == IssueCode::NoLeader);
    let found = found.expect("no leader");
    assert!(found.text.contains("does not claim"), "{}", found.text);
    let hint = found.hint.as_deref().unwrap_or_default();
    assert!(hint.contains("Check the log"), "{hint}");
}

#[test]
fn plain_http_is_one_issue() {
    let notes = ["n2", "n1", "n3", "n1"].map(|host| Note::PlainHttp {
        address: format!("http://{host}"),
    });
    let cluster = notes
        .into_iter()
        .fold(TestCluster::voters(3), TestCluster::note);
    let mut issues = cluster.view().issues;
    issues.retain(|issue| issue.code == IssueCode::PlainHttp);
    assert_eq!(issues.len(), 1);
    assert!(issues[0].text.starts_with("http://n1 "));
}
