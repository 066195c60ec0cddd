//! Tests of the change dialog's HTML in each state.
#![allow(clippy::unwrap_used)]

use leptos::{html, prelude::*};
use quorate_model::{Action, ChangeState, ClusterView, Level, MemberId, Needed, Problem};
use serde_json::json;

use super::{
    Body, Footer,
    dialog_state::{DialogState, PreviewRequest},
};
use crate::{
    api::RequestFailure,
    rendered::{change, check, preview, promote},
    words::actions as words,
};

const HOSTILE: &str = "<script>alert(1)</script>\"'&";

fn view() -> ClusterView {
    serde_json::from_value(json!({
        "name": "demo", "kind": "agent", "title": "openraft", "version": null, "tags": [],
        "revision": "a91f03d4c2b1e0ff", "observed_at": null, "age_ms": 412,
        "sentence": "", "leader_sentence": "", "verdict": "ok",
        "leader": {"status": "agreed", "member": "node-1", "term": 3, "votes": {}, "since": null},
        "quorum": {"voters": 3, "answering": 3, "participating": 3, "majority": 2, "tolerates": 1, "configs": []},
        "members": [], "issues": [], "capabilities": [], "actions": [], "worst_lag": 0,
        "running_change": null, "maintenance": [],
        "thresholds": {"lag_warn": 1000, "lag_promote": 100, "silent_after_ms": 5000},
        "read_only": false, "tolerance_history": [], "zones": [],
        "snapshots": quorate_model::SnapshotStatus::default(),
    }))
    .unwrap()
}

/// The dialog for `action` after `set` has prepared its state.
fn dialog(action: &Action, set: impl FnOnce(DialogState)) -> String {
    crate::rendered::html(|| {
        let state = DialogState::new(view(), action);
        set(state);
        let leave = NodeRef::<html::Button>::new();
        let nothing = Callback::new(|()| ());
        view! {
            <Body state to_heading=nothing/>
            <Footer state leave close=nothing/>
        }
        .into_any()
    })
}

fn decided(level: Level, text: &str) -> impl FnOnce(DialogState) {
    let checks = vec![
        check(level, text),
        check(Level::Allow, "No other change is running."),
    ];
    move |state| {
        state
            .preview
            .set(PreviewRequest::Ready(Box::new(preview(checks))));
        state.reason.set("Third region goes live".to_owned());
    }
}

fn failed(status: u16, code: &str) -> RequestFailure {
    RequestFailure(Problem::new(
        status,
        code,
        "The audit log cannot be written.",
        "Make room.",
    ))
}

#[test]
fn allowed_change_can_be_confirmed() {
    let html = dialog(&promote(), decided(Level::Allow, "node-4 is in sync."));
    insta::assert_snapshot!(html);
    assert!(!html.contains("aria-disabled"));
    assert!(html.contains("autofocus"));
}

#[test]
fn warning_has_symbol_and_word_and_does_not_block() {
    let html = dialog(
        &promote(),
        decided(Level::Warn, "An even number of voters."),
    );
    assert!(html.contains("data-level=\"warn\""));
    assert!(html.contains("warning: "));
    assert!(!html.contains("aria-disabled"));
}

#[test]
fn refused_change_has_reason_and_no_steps() {
    let html = dialog(
        &promote(),
        decided(Level::Refuse, "The lag of node-4 is 52,114."),
    );
    assert!(html.contains("aria-disabled=\"true\""));
    assert!(html.contains(words::WHY_REFUSED));
    assert!(!html.contains(words::STEPS_AND_COMMAND));
}

#[test]
fn lists_differences_and_offers_new_review() {
    let html = dialog(&promote(), |state| {
        decided(Level::Allow, "In sync.")(state);
        let mut failure = failed(409, "cluster-moved");
        failure.0.moved = vec!["node-2 leads now.".to_owned()];
        state.submission.rejection.set(Some(failure));
    });
    for text in [
        words::MOVED_TITLE,
        "node-2 leads now.",
        words::REVIEW_AGAIN,
        words::WHY_MOVED,
    ] {
        assert!(html.contains(text), "{text} is missing");
    }
}

#[test]
fn running_change_shows_steps_and_current_wait() {
    let html = dialog(&promote(), |state| {
        decided(Level::Allow, "In sync.")(state);
        state.change.set(Some(change(ChangeState::Running)));
    });
    insta::assert_snapshot!(html);
    assert!(html.contains(words::RUNS_ON));
}

#[test]
fn finished_change_shows_result_and_links() {
    let html = dialog(&promote(), |state| {
        state.change.set(Some(change(ChangeState::Succeeded)))
    });
    for text in [
        "node-4 is a voter.",
        "/q/changes/0193-a",
        "/q/audit/41",
        "/q/audit/42",
    ] {
        assert!(html.contains(text), "{text} is missing");
    }
    assert!(html.contains(words::CLOSE));
}

#[test]
fn unknown_outcome_shows_next_step() {
    let html = dialog(&promote(), |state| {
        state.change.set(Some(change(ChangeState::Unknown)))
    });
    assert!(html.contains(words::WHAT_NOW));
    assert!(html.contains("Result unknown"));
}

#[test]
fn refused_request_reports_that_nothing_changed() {
    let html = dialog(&promote(), |state| {
        decided(Level::Allow, "In sync.")(state);
        state
            .submission
            .rejection
            .set(Some(failed(503, "audit-unavailable")));
    });
    assert!(html.contains("The audit log cannot be written."));
    assert!(html.contains(words::NOT_DONE));
    assert!(html.contains("Make room."));
}

#[test]
fn lost_response_is_unknown_until_a_repetition_is_decided() {
    let lost = (503, crate::api::CONSOLE_UNREACHABLE);
    for (failures, is_known) in [
        (vec![lost], false),
        (vec![(502, "answer-not-understood")], false),
        (vec![(504, "timed-out")], false),
        (vec![(401, "not-signed-in")], true),
        (vec![lost, (401, "not-signed-in")], false),
        (vec![lost, (422, "refused")], true),
    ] {
        let html = dialog(&promote(), |state| {
            decided(Level::Allow, "In sync.")(state);
            for (status, code) in &failures {
                state.submission.finish::<()>(Err(failed(*status, code)));
            }
        });
        assert_eq!(html.contains(words::NOT_DONE), is_known, "{failures:?}");
        for unknown in [words::MAYBE_DONE, words::WHY_SENDING] {
            assert_eq!(html.contains(unknown), !is_known, "{failures:?}");
        }
    }
}

#[test]
fn only_removal_asks_for_the_name() {
    let remove = Action::Remove {
        member: MemberId::from("node-4"),
    };
    let html = dialog(&remove, decided(Level::Allow, "The majority holds."));
    assert!(html.contains(&words::type_the_name("node-4")));
    assert!(html.contains(words::WHY_NAME));
    let html = dialog(&promote(), decided(Level::Allow, "The majority holds."));
    assert!(!html.contains("dialog-name"));
}

#[test]
fn learner_dialog_asks_for_address_first() {
    let add = Action::AddLearner {
        address: String::new(),
        member: None,
    };
    let html = dialog(&add, |_| ());
    insta::assert_snapshot!(html);
    assert!(html.contains(words::WHY_ADDRESS));
}

#[test]
fn dialog_escapes_hostile_texts() {
    let html = dialog(&promote(), |state| {
        let mut preview = preview(vec![check(Level::Warn, HOSTILE)]);
        preview.command = HOSTILE.to_owned();
        preview.notes = vec![HOSTILE.to_owned()];
        preview.after.leader = Some(MemberId::from(HOSTILE));
        state.preview.set(PreviewRequest::Ready(Box::new(preview)));
        let mut failure = failed(422, "refused");
        failure.0.detail = Some(HOSTILE.to_owned());
        state.submission.rejection.set(Some(failure));
    });
    assert!(!html.contains("<script"));
    assert!(html.contains("&lt;script"));
}

#[test]
fn many_passed_checks_are_one_line() {
    let mut checks = vec![check(Level::Warn, "An even number of voters.")];
    checks.extend((0..4).map(|_| check(Level::Allow, "Passed.")));
    let html = dialog(&promote(), |state| {
        let preview = preview(checks);
        state.preview.set(PreviewRequest::Ready(Box::new(preview)));
    });
    let (shown, folded) = html.split_once("<details").unwrap();
    assert!(shown.contains("An even number of voters."));
    assert!(folded.contains("4 checks passed"));
}

#[test]
fn change_that_needs_approval_is_requested() {
    let html = dialog(&promote(), |state| {
        let mut preview = preview(vec![check(Level::Allow, "In sync.")]);
        preview.approvals = Some(Needed {
            needed: 1,
            from: Vec::new(),
            expires_after_ms: 1,
        });
        state.preview.set(PreviewRequest::Ready(Box::new(preview)));
        state.reason.set("Third region goes live".to_owned());
    });
    assert!(html.contains("Needs 1 approval"));
    assert!(html.contains("Request approval</button>"));
}

#[test]
fn snapshot_shows_no_equal_pictures() {
    let html = dialog(&Action::Snapshot, |state| {
        let mut preview = preview(vec![check(Level::Allow, "The majority holds.")]);
        preview.after = preview.before.clone();
        state.preview.set(PreviewRequest::Ready(Box::new(preview)));
    });
    assert!(!html.contains("before-after"));
}
