//! The page that prepares a recovery, as HTML.
#![allow(clippy::unwrap_used)]

use quorate_model::{NextStep, PlanState};

use super::*;
use crate::rendered::{assert_contains, at, check, html, recovery};

/// The page for an administrator, after `change` has adjusted the plan.
fn page(change: impl FnOnce(&mut Plan)) -> RecoveryPage {
    let mut plan = recovery(PlanState::Proposed, 0);
    change(&mut plan);
    RecoveryPage {
        cluster: "demo".to_owned(),
        query: RecoveryQuery::default(),
        options: RecoveryOptions {
            text: "demo has no quorum.".to_owned(),
            is_supported: true,
            remedies: vec![NextStep::manual("Start n1 again.")],
            sources: plan.recovery.as_ref().unwrap().sources.clone(),
            ..RecoveryOptions::default()
        },
        observed_at: Some(at(0)),
        preview: Some(Ok(ShownPlan::whole(plan, true))),
        open: None,
        rejected: None,
    }
}

fn from_snapshot(method: RecoveryMethod) -> RecoveryPage {
    let mut page = page(|plan| {
        let recovery = plan.recovery.as_mut().unwrap();
        (recovery.method, recovery.source) = (method, "s-1".to_owned());
    });
    page.query.from_snapshot = "s-1".to_owned();
    page
}

fn body(page: &RecoveryPage) -> String {
    html(|| page.body())
}

#[test]
fn remedies_come_before_sources_steps_and_form() {
    let html = body(&page(|_| ()));
    let order = [
        "demo has no quorum.",
        "Start n1 again.",
        "href=\"/q/clusters/demo/recovery?from=n3\"",
        "&lt;n3&gt;",
        "Chosen",
        "href=\"/q/clusters/demo/recovery?from_snapshot=s-1\"",
        "Run on host-0:",
        "systemctl restart n0",
        "Run on the machine where Quorate is installed:",
        "systemctl restart n3",
        "value=\"ab12\"",
        "To confirm, type demo",
        "Start recovery",
    ];
    assert_contains(&html, &order);
    assert!(order.map(|text| html.find(text)).is_sorted(), "{html}");
}

#[test]
fn refusal_or_missing_role_leaves_only_the_runbook() {
    let mut healthy = page(|plan| plan.checks = vec![check(Level::Refuse, "n1 leads.")]);
    healthy.query.from = "n3".to_owned();
    let mut viewer = page(|_| ());
    viewer.preview = Some(Ok(ShownPlan::whole(
        recovery(PlanState::Proposed, 0),
        false,
    )));
    for (page, why) in [(healthy, "n1 leads."), (viewer, words::WHY_ROLE)] {
        let html = body(&page);
        assert_contains(&html, &["aria-disabled=\"true\"", "systemctl restart n3"]);
        assert_contains(html.split_once("id=\"why-not\"").unwrap().1, &[why]);
        // The form for a new address only changes the preview.
        assert!(
            !html.replace("<form method=\"get\"", "").contains("<form"),
            "{html}"
        );
    }
}

#[test]
fn rebuild_asks_for_machines_and_keeps_the_choice() {
    let mut page = from_snapshot(RecoveryMethod::Rebuild);
    page.query.with = "a:1, b:2".to_owned();
    page.query.group = "7".to_owned();
    assert_eq!(page.query.goal().with(), ["a:1", "b:2"]);
    let action = "recovery?from_snapshot=s-1&amp;with=a%3A1%2C%20b%3A2&amp;group=7";
    assert_contains(&body(&page), &["value=\"a:1, b:2\"", action]);
}

#[test]
fn running_cluster_is_restored_without_new_machines() {
    let html = body(&from_snapshot(RecoveryMethod::Restore));
    assert_contains(&html, &[">Restore</button>"]);
    assert!(!html.contains(words::NEW_MACHINES), "{html}");
}

#[test]
fn unsupported_backend_has_only_its_text() {
    let mut page = page(|_| ());
    page.preview = None;
    let html = body(&page);
    assert_contains(&html, &["demo has no quorum."]);
    assert!(!html.contains("<button"), "{html}");
}

#[test]
fn refused_source_is_not_preselected() {
    let mut page = page(|plan| plan.checks = vec![check(Level::Refuse, "Unseal n1.")]);
    for (has_leader, text) in [(true, words::CHOOSE_SNAPSHOT), (false, "Unseal n1.")] {
        page.options.has_leader = has_leader;
        let html = body(&page);
        assert_contains(&html, &[text, "recovery?from=n3"]);
        assert!(
            !html.contains("Chosen") && !html.contains("<button"),
            "{html}"
        );
    }
}
