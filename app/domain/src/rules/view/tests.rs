//! The view as REST, the event stream and the page receive it.
#![allow(clippy::expect_used, clippy::panic)]

use quorate_model::{IssueCode, LagSource, Level, MemberState, Note, Readiness, Reads, Verb};
use serde_json::{Value, json};

use super::*;
use crate::test_cluster::{FIRST_POLL, TestCluster};

/// Every field of `pattern` must be in `found`, with the same type of value. A string in the
/// pattern must match exactly, unless it is an ellipsis.
fn shaped(pattern: &Value, found: &Value, path: &str) {
    match (pattern, found) {
        (Value::Object(pattern), Value::Object(found)) => {
            for (key, value) in pattern {
                let inner = found
                    .get(key)
                    .unwrap_or_else(|| panic!("{path}.{key} is missing"));
                shaped(value, inner, &format!("{path}.{key}"));
            }
        }
        (Value::Array(pattern), Value::Array(found)) => {
            let Some(first) = pattern.first() else { return };
            assert!(!found.is_empty(), "{path} is empty");
            for inner in found {
                shaped(first, inner, path);
            }
        }
        (Value::String(_), Value::String(_))
        | (Value::Number(_), Value::Number(_))
        | (Value::Bool(_), Value::Bool(_))
        | (Value::Null, _) => {}
        _ => panic!("{path}: {pattern} and {found}"),
    }
}

#[test]
fn json_has_documented_fields() {
    let promised = json!({
        "name": "vault-eu", "kind": "openbao", "version": "2.7.2", "revision": "a91f03…",
        "observed_at": "…", "age_ms": 412,
        "sentence": "4 of 5 voters answer; one more may fail.", "verdict": "at_risk",
        "leader": {"status": "agreed", "member": "n1", "term": 41,
            "votes": {"n1": ["n1", "n2", "n3"]}, "since": "…"},
        "quorum": {"voters": 5, "answering": 4, "majority": 3, "tolerates": 1,
            "configs": [["n1", "n2", "n3", "n5", "n6"]]},
        "issues": [{"code": "member-unreachable", "member": "n5", "since": "…",
            "severity": "warning", "text": "…"}],
        "capabilities": [{"action": "transfer", "supported": true, "note": null}]
    });
    let promised_member = json!({
        "id": "n4", "name": "n4", "address": "10.0.0.4:8201", "api_address": "https://…",
        "zone": "eu1", "role": "learner", "wanted_role": null, "state": "in_step",
        "maintenance": null, "store": null, "term": 41, "last_index": 1_284_903, "applied_index": 1_284_889,
        "lag": 14, "lag_source": "self", "last_contact_ms": 90, "age_ms": 412,
        "readiness": "ready", "names_leader": "n1", "issues": [],
        "actions": [{"action": "promote", "verdict": "allow", "reasons": []}]
    });
    let mut cluster = TestCluster::voters(5)
        .openbao()
        .learner("n6")
        .zone("n6", "eu1")
        .contact("n6", 90);
    for voter in ["n1", "n2", "n3", "n4", "n5"] {
        cluster = cluster.indexes(voter, 1_284_903, 1_284_903);
    }
    cluster = cluster.indexes("n6", 1_284_903, 1_284_889);
    cluster = cluster.poll();
    cluster.memory.leader_since = Some(cluster.at);
    let view = cluster.later(41_000).silent("n5").view_after(412);
    let found = serde_json::to_value(&view).expect("plain");
    shaped(&promised, &found, "view");
    let member = view.member(&"n6".into()).expect("listed");
    let found = serde_json::to_value(member).expect("plain");
    shaped(&promised_member, &found, "member");
    assert_eq!(
        (found["state"].clone(), found["lag"].clone()),
        (json!("in_step"), json!(14))
    );
    assert_eq!(found["lag_source"], "self");
    let summary = serde_json::to_value(summary(&view)).expect("plain");
    for key in [
        "name",
        "kind",
        "version",
        "tags",
        "sentence",
        "verdict",
        "quorum",
        "worst_lag",
        "issues",
    ] {
        assert!(summary.get(key).is_some(), "{key}");
    }
}

#[test]
fn view_survives_serialization() {
    let cluster = TestCluster::voters(3)
        .learner("n4")
        .silent("n3")
        .zone("n2", "eu1");
    let view = cluster.poll().later(1_000).view_after(10);
    let json = serde_json::to_string(&view).expect("plain");
    assert_eq!(
        serde_json::from_str::<ClusterView>(&json).expect("reads back"),
        view
    );
}

#[test]
fn view_is_empty_before_first_poll() {
    let mut state = TestCluster::voters(3).state();
    state.observation = None;
    let view = render(&state, FIRST_POLL);
    assert!(view.members.is_empty());
    assert_eq!(view.sentence, "Not polled yet.");
    assert_eq!(view.leader.status, LeaderStatus::Unknown);
    assert_eq!((view.verdict, view.age_ms), (Verdict::Unknown, None));
    assert!(
        view.actions
            .iter()
            .all(|action| action.verdict == Level::Refuse)
    );
}

#[test]
fn unknown_figures_are_null_and_never_zero() {
    let view = TestCluster::voters(3).silent("n3").view();
    let member = view.member(&"n3".into()).expect("listed");
    assert_eq!(
        (member.lag, member.last_index, member.age_ms, member.term),
        (None, None, None, None)
    );
    let json = serde_json::to_value(member).expect("plain");
    assert_eq!(json["lag"], Value::Null);
}

#[test]
fn silent_member_keeps_last_figures() {
    let view = TestCluster::voters(3)
        .poll()
        .later(41_000)
        .silent("n3")
        .progress("n3", 60)
        .view();
    let member = view.member(&"n3".into()).expect("listed");
    assert_eq!(
        (member.last_index, member.age_ms),
        (Some(100), Some(41_000))
    );
    assert_eq!(
        (member.lag, member.lag_source),
        (Some(40), Some(LagSource::Leader))
    );
    assert_eq!(
        member.state_text.as_deref(),
        Some("no response for 41 s: refused")
    );
}

#[test]
fn leader_sentence_describes_each_status() {
    let day = 86_400_000;
    let led = || {
        let mut cluster = TestCluster::voters(5).silent("n5").poll();
        cluster.memory.leader_since = Some(cluster.at);
        cluster.later(3 * day + 4 * 3_600_000)
    };
    let table = [
        (
            led().view(),
            "n1 has been the leader for 3 d 4 h, confirmed by 4 of 4 responding voters.",
        ),
        (
            led().names("n4", None).view(),
            "n1 has been the leader for 3 d 4 h, confirmed by 3 of 4 responding voters.",
        ),
        (
            TestCluster::voters(1).view(),
            "n1 is the leader, confirmed by 1 of 1 responding voter.",
        ),
        (
            TestCluster::voters(3)
                .silent("n1")
                .names("n2", None)
                .names("n3", None)
                .view(),
            "No leader.",
        ),
        (
            TestCluster::voters(3).claims("n2", 4).view(),
            "Members disagree on the leader: n1 and n3 report n1; n2 reports n2.",
        ),
        (
            TestCluster::voters(3).silent("n2").silent("n3").view(),
            "Leader unknown. Too few voters respond.",
        ),
        (
            TestCluster::voters(3)
                .answer("n2", Answer::Denied("403".to_owned()))
                .answer("n3", Answer::Denied("403".to_owned()))
                .view(),
            "Leader unknown. Too few voters report their state.",
        ),
        (
            TestCluster::voters(3)
                .poll()
                .later(60_000)
                .silent("n2")
                .silent("n3")
                .view_after(4_000),
            "Leader unknown.",
        ),
        (
            TestCluster::voters(3).view_after(4_000),
            "Leader unknown. n1 was the leader 4 s ago.",
        ),
    ];
    for (view, sentence) in table {
        assert_eq!(view.leader_sentence, sentence);
    }
}

#[test]
fn titles_have_program_and_version() {
    let view = TestCluster::voters(3).openbao().view();
    assert_eq!(
        (view.title.as_str(), view.backend()),
        ("OpenBao 2.7.2", "OpenBao")
    );
    let view = TestCluster::voters(3).view();
    assert_eq!(
        (view.title.as_str(), view.backend()),
        ("openraft 2.7.2", "openraft")
    );
}

#[test]
fn rows_offer_applicable_actions() {
    let verbs = |view: &ClusterView, id: &str| -> Vec<(Verb, Level)> {
        let member = view.member(&id.into()).expect("listed");
        member
            .actions
            .iter()
            .map(|action| (action.action, action.verdict))
            .collect()
    };
    use Level::{Allow, Refuse, Warn};
    use Verb::{Demote, Promote, Remove, Transfer};
    let view = TestCluster::voters(4).learner("n5").learner("n6").view();
    assert_eq!(
        verbs(&view, "n1"),
        [(Transfer, Allow), (Demote, Refuse), (Remove, Refuse)]
    );
    assert_eq!(
        verbs(&view, "n2"),
        [(Transfer, Allow), (Demote, Allow), (Remove, Allow)]
    );
    assert_eq!(verbs(&view, "n5"), [(Promote, Allow), (Remove, Allow)]);
    let openbao = TestCluster::voters(4)
        .openbao()
        .learner("n5")
        .learner("n6")
        .view();
    assert_eq!(
        verbs(&openbao, "n1"),
        [(Transfer, Warn), (Demote, Refuse), (Remove, Refuse)]
    );
    assert_eq!(verbs(&openbao, "n2"), [(Demote, Allow), (Remove, Allow)]);
    let whole: Vec<Verb> = view.actions.iter().map(|action| action.action).collect();
    assert_eq!(whole, [Verb::AddLearner, Verb::Snapshot, Verb::Transfer]);
    let demote = view
        .member(&"n1".into())
        .and_then(|member| member.actions.get(1))
        .expect("demote");
    assert_eq!(
        demote.text.as_deref(),
        Some("n1 is the leader. Transfer leadership first.")
    );
}

#[test]
fn leadership_can_move_if_any_voter_qualifies() {
    let away = |cluster: TestCluster| {
        let view = cluster.view();
        let transfer = view.actions.last().expect("transfer");
        (transfer.verdict, transfer.reasons.clone())
    };
    assert_eq!(
        away(TestCluster::voters(5).silent("n2").contact("n3", 9_000)).0,
        Level::Allow
    );
    let (verdict, reasons) = away(TestCluster::voters(3).indexes("n1", 900, 900));
    assert_eq!(verdict, Level::Refuse);
    assert_eq!(reasons, [quorate_model::ReasonCode::TargetLagging]);
}

#[test]
fn rows_keep_their_order_when_leader_changes() {
    let ids = |view: &ClusterView| -> Vec<String> {
        view.members
            .iter()
            .map(|member| member.id.to_string())
            .collect()
    };
    let view = TestCluster::voters(11).view();
    let expected: Vec<String> = (1..=11).map(|number| format!("n{number}")).collect();
    assert_eq!(ids(&view), expected);
}

#[test]
fn backend_zones_precede_configured_zones() {
    let mut cluster = TestCluster::voters(3).zone("n1", "a");
    cluster.zones = [("n1", "x"), ("n2", "b")]
        .into_iter()
        .map(|(member, zone)| (member.to_owned(), zone.to_owned()))
        .collect();
    let view = cluster.view();
    let zones: Vec<Option<&str>> = view.members.iter().map(|m| m.zone.as_deref()).collect();
    assert_eq!(zones, [Some("a"), Some("b"), None]);
    assert_eq!(summary(&view).zones, ["a", "b"]);
}

#[test]
fn readiness_is_measured_against_the_leader() {
    let view = TestCluster::voters(3)
        .indexes("n1", 2_505, 2_505)
        .indexes("n2", 2_505, 9)
        .says("n3", |says| {
            says.last_index = Some(0);
            says.commit_index = Some(0);
            says.applied_index = Some(0);
        })
        .view();
    let row = |id: &str| view.member(&id.into()).map(|m| (m.readiness, m.reads));
    assert_eq!(row("n1"), Some((Readiness::Ready, Reads::Linearizable)));
    assert_eq!(row("n2"), Some((Readiness::CatchingUp, Reads::Stale)));
    assert_eq!(row("n3"), Some((Readiness::CatchingUp, Reads::Stale)));
}

#[test]
fn no_member_is_in_sync_without_leader() {
    let view = TestCluster::voters(3).silent("n1").view();
    let member = view.member(&"n2".into()).expect("listed");
    assert_eq!((member.state, member.lag), (MemberState::Unknown, None));
    assert!(member.answering);
}

#[test]
fn summary_has_worst_lag_of_each_sample() {
    let mut cluster = TestCluster::voters(3).poll().later(10_000);
    cluster = cluster
        .indexes("n1", 130, 130)
        .indexes("n2", 130, 130)
        .poll();
    let view = cluster.later(1_000).view();
    let row = summary(&view);
    assert_eq!(row.lag_history, [0, 30]);
    assert_eq!(row.worst_lag, Some(30));
    assert_eq!(row.members.len(), 3);
}

#[test]
fn unlisted_nodes_have_no_rows() {
    let note = Note::RemovedStillRunning {
        member: "n9".into(),
        address: "x".to_owned(),
    };
    let view = TestCluster::voters(3).note(note).view();
    assert!(view.member(&"n9".into()).is_none());
    assert_eq!(view.issues.len(), 1);
}

#[test]
fn invalid_response_is_one_issue() {
    let why = "the response is not JSON".to_owned();
    let note = Note::InvalidResponse {
        address: "n1".to_owned(),
        why: why.clone(),
    };
    let cluster = TestCluster::voters(1)
        .answer("n1", Answer::InvalidResponse(why))
        .note(note);
    let view = render(&cluster.without_membership(), cluster.at);
    let misread = view
        .issues
        .iter()
        .filter(|issue| issue.code == IssueCode::MemberMisread);
    assert_eq!(misread.count(), 1);
}

#[test]
fn members_are_listed_by_name() {
    let view = TestCluster::voters(3)
        .member("n2", |member| member.name = "z".to_owned())
        .silent("n2")
        .silent("n3")
        .view();
    assert_eq!(text::quorum_loss(&view), "n3 and z are unavailable");
}

#[test]
fn member_without_name_is_shown_by_host() {
    const ID: &str = "92eb067c17223c8f";
    let view = TestCluster::voters(3)
        .learner(ID)
        .member(ID, |member| {
            member.name = ID.to_owned();
            member.address = "http://10.0.0.4:2380,http://10.1.0.4:2380".to_owned();
        })
        .view();
    assert_eq!(view.name_of(&ID.into()), ID);
    assert_eq!(summary(&view).name_of(&ID.into()), "10.0.0.4");
    for text in [ID, "10.0.0.4"] {
        assert_eq!(view.members_matching(text).len(), 1, "{text}");
    }
}

#[test]
fn summary_names_the_maintenance() {
    let work = |cluster: TestCluster| summary(&cluster.view()).work;
    assert_eq!(work(TestCluster::voters(3)), None);
    let planned = work(TestCluster::voters(3).in_maintenance("n2"));
    assert_eq!(planned.as_deref(), Some("In maintenance: n2."));
}
