//! Goals and tasks that only a newer server has. The client shows them, and never acts on them.

use std::collections::BTreeSet;

use quorate_api::{PlanResponse, PlanStepResponse};
use quorate_model::{PlanStepKind, PlanStepState};

use crate::{error::CtlError, exit::Exit, output};

/// Names the goal and each task that this build does not know.
pub fn warn(plan: &PlanResponse) {
    let tasks: BTreeSet<String> = plan.steps.iter().filter_map(task_text).collect();
    for text in goal_text(plan).into_iter().chain(tasks) {
        output::print_error(format!("quorate: warning: {text}"));
    }
}

/// A rolling restart must not halt halfway at a step that this client cannot run.
pub fn check_exec(plan: &PlanResponse) -> Result<(), CtlError> {
    if let Some(text) = goal_text(plan) {
        return Err(CtlError::Ended(Exit::Failed, text));
    }
    plan.steps
        .iter()
        .filter(|step| step.kind == PlanStepKind::Manual && step.state != PlanStepState::Done)
        .try_for_each(check_step)
}

pub fn check_step(step: &PlanStepResponse) -> Result<(), CtlError> {
    match task_text(step) {
        Some(text) => Err(CtlError::Ended(Exit::Failed, text)),
        None => Ok(()),
    }
}

fn goal_text(plan: &PlanResponse) -> Option<String> {
    Some(format!(
        "this client (version {}) does not know the goal `{}`. To run its steps, you need a newer client",
        env!("CARGO_PKG_VERSION"),
        plan.unknown_goal()?
    ))
}

fn task_text(step: &PlanStepResponse) -> Option<String> {
    Some(format!(
        "this client (version {}) does not know the task `{}`. To run or confirm it, you need a newer client",
        env!("CARGO_PKG_VERSION"),
        step.unknown_task()?
    ))
}
