//! The steps of a plan and its effect, for its preview and its page.

use leptos::prelude::*;
use quorate_model::{Plan, PlanState, PlanStep, PlanStepState, Task};

use super::{
    change_dialog::{before_after::before_after, command::Command},
    unbroken::{prose, whole_ports},
};
use crate::{
    live::ShownPlan,
    words::{changes, plans as words},
};

/// Before → after, and the lowest tolerance on the way.
#[must_use]
pub fn plan_effect(plan: &Plan) -> AnyView {
    let after = match plan.state {
        PlanState::Stopped | PlanState::Cancelled | PlanState::Denied => words::PLANNED,
        _ => changes::AFTER,
    };
    // A restart, for example, changes no member.
    let pictures = (plan.before != plan.after)
        .then(|| before_after(&[(changes::BEFORE, &plan.before), (after, &plan.after)]));
    let lowest = words::lowest_tolerance(plan.lowest_tolerance);
    view! { {pictures} <p class="plan-lowest">{lowest}</p> }.into_any()
}

/// The list of steps. The current one has `form`, and its command while the plan waits for it: at
/// any other time, running it is not safe. A recovery also has its later commands, which only its
/// runbook and paper show.
#[must_use]
pub fn plan_steps(shown: &ShownPlan, mut form: Option<AnyView>) -> AnyView {
    let current = shown.current().map(|(at, _)| at);
    let waits = shown.plan.state == PlanState::Waiting;
    let mut items = Vec::with_capacity(shown.plan.steps.len());
    let is_cancelled = matches!(shown.plan.state, PlanState::Cancelled | PlanState::Denied);
    let is_recovery = shown.plan.recovery.is_some();
    let mut explained: Vec<&str> = Vec::new();
    for (at, step) in (shown.first_step..).zip(&shown.plan.steps) {
        let task = if waits && current == Some(at) {
            Some(manual_task(step, form.take()))
        } else if is_recovery && step.state != PlanStepState::Done && !shown.plan.state.is_final() {
            Some(view! { <div class="plan-later">{manual_task(step, None)}</div> }.into_any())
        } else {
            None
        };
        // A rolling plan has the same details for each member. Most are about what will happen.
        let has_detail = match step.state {
            PlanStepState::Done if step.needs_confirmation => false,
            _ if is_recovery => true,
            PlanStepState::Current => true,
            PlanStepState::Pending => !explained.contains(&step.detail.as_str()),
            PlanStepState::Done | PlanStepState::Failed => {
                matches!(step.task, Task::Remove | Task::Snapshot)
            }
        };
        let detail = if has_detail { step.detail.as_str() } else { "" };
        explained.push(detail);
        items.push(item(at + 1, step, detail, is_cancelled, task));
    }
    let note = (items.len() < shown.step_count).then(|| words::some_steps(shown));
    view! {
        <ol class="plan-steps" aria-label=changes::STEPS>{items}</ol>
        {note.map(|note| view! { <p class="hint plan-more">{note}</p> })}
    }
    .into_any()
}

fn item(
    number: usize,
    step: &PlanStep,
    detail: &str,
    is_cancelled: bool,
    task: Option<AnyView>,
) -> AnyView {
    let (state, mark) = match step.state {
        _ if step.is_omitted() => ("skipped", "!".to_owned()),
        PlanStepState::Pending => ("pending", number.to_string()),
        PlanStepState::Current => ("current", number.to_string()),
        PlanStepState::Done => ("done", "✓".to_owned()),
        PlanStepState::Failed if is_cancelled => ("pending", "✕".to_owned()),
        PlanStepState::Failed => ("failed", "✕".to_owned()),
    };
    let current = (step.state == PlanStepState::Current).then_some("step");
    let result = if is_cancelled && step.state == PlanStepState::Failed {
        words::STEP_CANCELLED.to_owned()
    } else {
        words::step_state(step)
    };
    let group = step.group.as_deref().map(words::in_group);
    let detail = format!("{}{detail}", group.unwrap_or_default());
    let detail = (!detail.is_empty()).then(|| view! { <p class="hint">{prose(&detail)}</p> });
    let text = whole_ports(&step.text);
    view! {
        <li class="plan-step" data-state=state aria-current=current>
            <span class="plan-mark" aria-hidden="true">{mark}</span>
            <div class="plan-what"><p><strong>{text}</strong></p> {detail} {task}</div>
            <span class="progress-state">{result}</span>
        </li>
    }
    .into_any()
}

fn manual_task(step: &PlanStep, form: Option<AnyView>) -> AnyView {
    let is_recovery = matches!(step.task, Task::Recover { .. });
    let host = match &step.host {
        _ if step.command.is_none() => None,
        _ if step
            .machine_task
            .as_ref()
            .is_some_and(|task| task.identity.is_some()) =>
        {
            Some(words::RUN_WITH_KUBECTL.to_owned())
        }
        // Most titles name the host. In a recovery, the wrong machine costs data.
        Some(host) if !is_recovery && step.text.contains(&format!(" on {host}")) => None,
        Some(host) => Some(words::run_on(host)),
        None => is_recovery.then(|| words::RUN_HERE.to_owned()),
    };
    let host = host.map(|text| view! { <p>{text}</p> });
    let command = step.command.clone();
    let command = command.map(|command| view! { <Command command label=words::COMMAND/> });
    view! { {host} {command} {form} }.into_any()
}
