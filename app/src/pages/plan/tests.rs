//! The page of a plan as HTML.

use std::collections::BTreeMap;

use quorate_domain::{
    next_step::NextStep,
    plan::{Goal, Plan, PlanState, PlanStep, PlanStepKind, PlanStepState, Task},
};

use super::details;
use crate::{
    live::ShownPlan,
    rendered::{at, html, person, picture},
};

/// A restart of `steps` members, of which `done` have restarted.
fn restart(state: PlanState, done: usize, steps: usize) -> Plan {
    let step = |position: usize| PlanStep {
        kind: PlanStepKind::Manual,
        state: match position.cmp(&done) {
            std::cmp::Ordering::Less => PlanStepState::Done,
            std::cmp::Ordering::Equal => PlanStepState::Current,
            std::cmp::Ordering::Greater => PlanStepState::Pending,
        },
        task: Task::Restart,
        text: format!("Restart <n{position}>"),
        detail: String::new(),
        group: None,
        member: None,
        member_id: None,
        host: Some(format!("host-{position}")),
        command: Some(format!("systemctl restart n{position}")),
        claimed: false,
        needs_confirmation: false,
        timeout_ms: 60_000,
        started_at: None,
        ended_at: None,
        holds_since: None,
        attempt: 0,
        change: None,
        maintenance: None,
    };
    Plan {
        id: "0193-p".to_owned(),
        cluster: "demo".into(),
        group: None,
        goal: Goal::Restart { version: None },
        title: "Restart all members".to_owned(),
        state,
        waiting_for: None,
        outcome: None,
        next_steps: Vec::new(),
        steps: (0..steps).map(step).collect(),
        digest: "ab12".to_owned(),
        checks: Vec::new(),
        notes: Vec::new(),
        before: picture(3, 0),
        after: picture(3, 0),
        lowest_tolerance: 0,
        membership: BTreeMap::new(),
        command: String::new(),
        requested_by: Some(person("admin")),
        reason: "Kernel update".to_owned(),
        ticket: None,
        created_at: Some(at(0)),
        ended_at: None,
        needs_approval: None,
        approvals: None,
    }
}

fn page(plan: Plan, can_control: bool) -> String {
    html(|| details(&ShownPlan::new(plan, can_control)))
}

#[test]
fn only_the_awaited_step_shows_its_command() {
    let waiting = page(restart(PlanState::Waiting, 1, 3), true);
    assert_eq!(waiting.matches("systemctl").count(), 1, "{waiting}");
    for text in [
        "systemctl restart n1",
        "Run on host-1:",
        "value=\"confirm\"",
        "/q/plans/0193-p/decision",
        "&lt;n2&gt;",
    ] {
        assert!(waiting.contains(text), "{text} is missing: {waiting}");
    }
    assert!(!page(restart(PlanState::Waiting, 1, 3), false).contains("<form"));
    assert!(!page(restart(PlanState::Paused, 1, 3), true).contains("systemctl"));
}

#[test]
fn long_plan_shows_the_steps_around_the_current_one() {
    let html = page(restart(PlanState::Waiting, 2_000, 5_000), true);
    assert_eq!(html.matches("class=\"plan-step\"").count(), 100);
    for text in [
        "systemctl restart n2000",
        "value=\"2001\"",
        "Steps 1996 to 2095 of 5000.",
    ] {
        assert!(html.contains(text), "{text} is missing");
    }
}

#[test]
fn stopped_plan_shows_how_to_go_on() {
    let mut stopped = restart(PlanState::Stopped, 1, 3);
    stopped.next_steps = vec![NextStep::manual("Start n1 again.")];
    assert!(page(stopped, true).contains("Start n1 again."));
}

#[test]
fn plan_survives_the_live_document() {
    let shown = ShownPlan::new(restart(PlanState::Running, 1, 3), true);
    let json = serde_json::to_value(&shown).unwrap_or_default();
    assert_eq!(crate::live::parsed::<ShownPlan>(&[json]), [shown]);
}
