//! The page of a plan as HTML.

use quorate_model::{
    Goal, MachineAction, MachineTask, NextStep, Plan, PlanState, RecoveryStep, Task, TaskMember,
};

use super::details;
use crate::{
    live::ShownPlan,
    pages::plan,
    rendered::{assert_contains, html, recovery, restart},
};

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
fn run_command_comes_first_if_it_can_run() {
    const RUN: &str = "--run";
    let with_script = |state, script: &str| {
        let mut plan = restart(state, 1, 3);
        for step in &mut plan.steps {
            step.machine_task = Some(MachineTask::new(
                "",
                TaskMember::default(),
                MachineAction::Restart,
            ));
            step.command = Some(script.to_owned());
        }
        plan
    };
    let long = "systemctl restart etcd\n".repeat(50);
    let html = page(with_script(PlanState::Waiting, &long), true);
    assert_contains(&html, &["quorate ctl plan resume", RUN, "tabindex=\"0\""]);
    assert!(html.find(RUN) < html.find("systemctl"), "{html}");
    for (plan, can_control) in [
        (with_script(PlanState::Waiting, &long), false),
        (with_script(PlanState::Stopped, &long), true),
        (
            with_script(PlanState::Waiting, "REPLACE_WITH_STOP_COMMAND"),
            true,
        ),
        (restart(PlanState::Waiting, 1, 3), true),
    ] {
        assert!(!page(plan, can_control).contains(RUN));
    }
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
    stopped.next_steps = vec![NextStep {
        plan: Some(Goal::restart(None)),
        ..NextStep::manual("Start n1 again.")
    }];
    let texts = ["Start n1 again.", "Rolling restart or upgrade</button>"];
    assert_contains(&page(stopped, true), &texts);
}

#[test]
fn stopped_recovery_links_to_another_one() {
    let mut stopped = recovery(PlanState::Stopped, 1);
    stopped.group = Some("7".to_owned());
    stopped.next_steps = vec![NextStep {
        plan: Some(stopped.goal.clone()),
        ..NextStep::manual("Recover again.")
    }];
    let html = page(stopped, true);
    assert_contains(&html, &["href=\"/q/clusters/demo/recovery?group=7\""]);
    assert!(!html.contains("systemctl"), "{html}");
}

#[test]
fn recovery_shows_its_source_and_asks_for_the_upload() {
    let html = page(recovery(PlanState::Waiting, 2), true);
    let texts = [
        "confirmed 14:00:09 UTC",
        "seen 14:00:09 UTC",
        "Run on host-2:",
        "action=\"/q/plans/0193-p/snapshot\"",
        "Chosen",
        "Loses at least 2 entries",
    ];
    assert_contains(&html, &texts);
    assert!(!html.contains("value=\"confirm\""), "{html}");
    assert_eq!(html.matches("plan-later").count(), 1, "{html}");
}

#[test]
fn unsaved_snapshot_is_shown_as_skipped() {
    for (detail, ticks) in [("", 1), ("It was not saved.", 0)] {
        let mut plan = recovery(PlanState::Waiting, 1);
        let step = &mut plan.steps[0];
        step.task = Task::Recover {
            step: RecoveryStep::Save,
            address: None,
        };
        (step.detail, step.needs_confirmation) = (detail.to_owned(), false);
        let html = page(plan, true);
        assert_eq!(html.matches('✓').count(), ticks, "{html}");
        assert_eq!(html.contains("skipped"), ticks == 0, "{html}");
        assert_contains(&html, &[detail]);
    }
}

#[test]
fn restart_can_be_skipped_and_is_then_shown_as_skipped() {
    let mut plan = restart(PlanState::Waiting, 1, 3);
    plan.steps[0].is_skipped = true;
    let html = page(plan, true);
    assert_contains(&html, &["data-state=\"skipped\"", "value=\"skip\""]);
    let stop = page(recovery(PlanState::Waiting, 1), true);
    assert!(!stop.contains("value=\"skip\""), "{stop}");
}

#[test]
fn plan_survives_the_live_document() {
    let shown = ShownPlan::new(restart(PlanState::Running, 1, 3), true);
    let json = serde_json::to_value(&shown).unwrap_or_default();
    assert_eq!(crate::live::parsed::<ShownPlan>(&[json]), [shown]);
}

#[test]
fn proposed_plan_can_be_started_or_dismissed() {
    let controls = |can_control: bool| {
        let shown = ShownPlan::new(restart(PlanState::Proposed, 0, 3), can_control);
        html(|| leptos::prelude::IntoAny::into_any(plan::controls(&shown)))
    };
    let texts = ["value=\"start\"", "Dismiss", "value=\"ab12\""];
    assert_contains(&controls(true), &texts);
    assert!(!controls(false).contains("<form"));
}
