//! How entries become jobs, and which of them are on the first page.

use proptest::prelude::*;
use quorate_audit_verify::personal::People;
use quorate_model::audit::{AuditAction, EntryKind, Filter, Outcome};
use serde_json::{Value, json};
use strum::VariantArray as _;

use super::{File, entry, gathered, made_in, seen_state, text_of};
use crate::{Language, ReportCollector, ReportData, job::JobState};

fn of_job(action: &str, job: &Value) -> Value {
    json!({
        "kind": "console", "action": action, "cluster": "bao", "outcome": "succeeded", "text": "A text.",
        "sent": {"job": job},
    })
}

fn with(mut fields: Value, name: &str, value: Value) -> Value {
    fields[name] = value;
    fields
}

fn recovery(id: &str, method: &str, undoes: Option<&str>, has_begun: bool) -> Value {
    json!({"id": id, "title": "Recover bao", "recovery": {
        "method": method, "source": "bao-3", "loss": "Loses at least 2 entries", "undoes": undoes,
        "may_have_replaced_data": has_begun,
    }})
}

fn collected(log: &[Value], is_shown: impl Fn(u64) -> bool) -> ReportData {
    let entries = log
        .iter()
        .zip(1..)
        .map(|(fields, seq)| (entry(seq, fields.clone()), is_shown(seq)));
    gathered(&entries.collect::<Vec<_>>())
}

#[track_caller]
fn assert_shows(data: &ReportData, parts: &[&str]) {
    let text = text_of(&made_in(Language::English, data, &Filter::default()));
    for part in parts {
        assert!(text.contains(part), "{part}\n{text}");
    }
}

#[test]
fn survivor_recovery_is_described_in_words() {
    let job = recovery("a", "survivor", None, true);
    let undo = recovery("b", "undo", Some("a"), true);
    let lost = json!({"quorum": {"tolerates": -2}, "members": [
        {"id": "8e9e05c52164694d", "name": "8e9e05c52164694d", "address": "h1:8201", "role": "voter"},
        {"id": "bao-2", "role": "voter"}, {"id": "bao-3", "role": "voter"},
    ]});
    let log = [
        with(of_job("plan_requested", &job), "seen", lost),
        with(
            of_job("plan_ended", &job),
            "seen",
            seen_state(&[("bao-3", "voter")], "bao-3", 0),
        ),
        of_job("plan_ended", &undo),
    ];
    assert_shows(
        &collected(&log, |seq| seq < 3),
        &[
            "rebuilt from the data of one member. Source: bao-3. Data loss (estimated): at least 2 entries",
            "Removed bao-2, h1",
            "Voters: 1 (before: 3). No failure tolerated (before: no quorum).",
            "Undone at 2026-11-21",
        ],
    );
}

#[test]
fn members_with_new_ids_are_not_called_removed() {
    let job = recovery("a", "rebuild", None, true);
    let state = |prefix: &str, names: [&str; 3]| {
        let members = names
            .map(|name| json!({"id": format!("{prefix}-{name}"), "name": name, "role": "voter"}));
        json!({"members": members})
    };
    let log = [
        with(
            of_job("plan_requested", &job),
            "seen",
            state("old", ["h1", "h2", "h3"]),
        ),
        with(
            of_job("plan_ended", &job),
            "seen",
            state("new", ["h1", "h3", "h4"]),
        ),
    ];
    assert_shows(
        &collected(&log, |_| true),
        &["Removed h2. Recreated h1, h3 with the same name and role. Added h4 as voter."],
    );
}

#[test]
fn user_of_server_differs_from_account() {
    let log = [("local", "password"), ("machine", "command_line")].map(|(issuer, means)| {
        let actor = json!({"issuer": issuer, "subject": "1", "name": "ada", "means": means});
        json!({"action": "audit_exported", "outcome": "succeeded", "actor": actor})
    });
    assert_shows(&collected(&log, |_| true), &["ada on the server 1 ada 1"]);
}

#[test]
fn stopped_recovery_states_whether_data_is_affected() {
    for (has_begun, expected) in [
        (false, "It ended before the step"),
        (true, "Data may have been replaced."),
    ] {
        let ended = of_job("plan_ended", &recovery("a", "rebuild", None, has_begun));
        let log = [with(ended, "outcome", json!("failed"))];
        assert_shows(
            &collected(&log, |_| true),
            &[expected, "Not in this report Stopped"],
        );
    }
}

#[test]
fn job_is_whole_beyond_the_period() {
    let job = json!({"id": "a", "title": "Replace n3"});
    let policy =
        json!({"issuer": "policy", "subject": "bao", "name": "policy bao", "means": "policy"});
    let erased = json!({"issuer": "local", "subject": "0194", "name": "", "means": "password"});
    let approval = with(of_job("plan_approved", &job), "actor", erased);
    let log = [
        with(of_job("plan_proposed", &job), "actor", policy),
        with(of_job("plan_requested", &job), "reason", json!("disk")),
        with(approval, "sealed", json!(["key.box"])),
        of_job("plan_step_done", &job),
        of_job("plan_ended", &job),
    ];
    assert_shows(
        &collected(&log, |seq| seq == 4),
        &[
            "1 Jobs",
            "Proposed. (policy bao) Its entries outside the period or the filter: 4.",
            "ada password “disk” (erased) 14:02:52 Succeeded",
        ],
    );
    assert_eq!(collected(&log, |_| false).jobs.total, 0);
}

#[test]
fn skipped_step_is_shown_with_its_job() {
    let job = json!({"id": "a", "title": "Restart all members"});
    let text = json!("Restart all members: step 2 was skipped: Restart n2.");
    let log = [
        of_job("plan_requested", &job),
        with(of_job("plan_step_skipped", &job), "text", text),
        of_job("plan_ended", &job),
    ];
    assert_shows(&collected(&log, |_| true), &["2 was skipped: Restart n2."]);
}

#[test]
fn approval_that_was_not_saved_does_not_count() {
    let job = json!({"id": "a", "title": "Replace n3"});
    let log = [
        of_job("plan_requested", &job),
        of_job("plan_approved", &job),
        json!({"kind": "console", "action": "plan_approved", "intent_seq": 2, "outcome": "failed"}),
    ];
    assert!(collected(&log, |_| true).jobs.rows[0].approvals.is_empty());
}

#[test]
fn report_of_neighbor_does_not_show_the_plan() {
    let plan = json!({"id": "a", "title": "Reboot the hosts of all members"});
    let step = json!({"id": "b", "title": "Maintenance of host h1", "maintenance": {"plan": "a", "end": "regular"}});
    let filter = Filter {
        cluster: Some("bao".to_owned()),
        ..Filter::default()
    };
    let mut collector = ReportCollector::new(People::default(), &filter);
    let hidden = with(of_job("plan_requested", &plan), "cluster", json!("bao-2"));
    collector.entry(&entry(1, hidden), false).unwrap();
    collector
        .entry(&entry(2, of_job("maintenance_ended", &step)), true)
        .unwrap();
    let job = collector.finish().jobs.rows.remove(0);
    assert_eq!(
        (job.title.as_str(), job.state, job.outside),
        ("Maintenance of host h1", JobState::Succeeded, 0)
    );
    assert!(!job.has_all_approvals);
}

#[test]
fn many_exceptions_continue_on_the_second_page() {
    let mut log = vec![json!({"action": "break_glass_link", "outcome": "succeeded"}); 8];
    for id in 0..12 {
        log.push(of_job(
            "plan_ended",
            &recovery(&id.to_string(), "restore", None, true),
        ));
    }
    let pages = File::read(&made_in(
        Language::English,
        &collected(&log, |_| true),
        &Filter::default(),
    ))
    .pages();
    let listed = pages[0].matches("Source: bao-3.").count();
    assert!(listed >= 4, "{}", pages[0]);
    for part in [
        format!("with {} more.", 20 - listed).as_str(),
        "Signed checkpoints are also stored",
    ] {
        assert!(pages[0].contains(part), "{part}\n{}", pages[0]);
    }
    assert!(pages[1].contains("More recoveries"), "{}", pages[1]);
}

#[test]
fn nothing_is_routine_under_emergency_access() {
    let actor = json!({"issuer": "machine", "subject": "1", "name": "ada", "means": "break_glass"});
    let log = [json!({"action": "audit_exported", "outcome": "succeeded", "actor": actor})];
    assert_shows(&collected(&log, |_| true), &["1 Emergency access"]);
}

fn any_entry() -> impl Strategy<Value = Value> {
    let id = || prop::option::of("[a-c]");
    let kind = prop::sample::select(EntryKind::ALL.to_vec());
    let action = prop_oneof![
        3 => prop::sample::select(AuditAction::VARIANTS).prop_map(AuditAction::as_str),
        1 => prop::sample::select(vec!["snapshot", "of_a_newer_version"]),
    ];
    let outcome = prop::option::of(prop::sample::select(Outcome::ALL.to_vec()));
    let means = prop::sample::select(vec!["password", "console", "nobody"]);
    (kind, action, outcome, means, prop::option::of(1..40_u64), id(), id(), id()).prop_map(
        |(kind, action, outcome, means, intent, change, job, plan)| {
            let maintenance = plan.map(|plan| json!({"plan": plan, "end": "forced"}));
            json!({
                "kind": kind, "action": action, "outcome": outcome, "intent_seq": intent, "change": change,
                "cluster": "bao", "actor": {"issuer": "local", "subject": "1", "name": "ada", "means": means},
                "sent": {"job": {"id": job, "title": "A job", "maintenance": maintenance}},
            })
        },
    )
}

proptest! {
    #[test]
    fn each_entry_has_exactly_one_place(log in prop::collection::vec(any_entry(), 0..40), mask in any::<u64>()) {
        let is_shown = |seq: u64| (mask >> seq) & 1 == 1;
        let data = collected(&log, is_shown);
        let matching = (1..=log.len() as u64).filter(|seq| is_shown(*seq)).count();
        let in_jobs: u64 = data.jobs.rows.iter().map(|job| job.shown).sum();
        prop_assert_eq!(in_jobs, data.in_jobs);
        prop_assert_eq!(in_jobs + data.in_tables() + data.counted(), matching as u64);
    }
}
