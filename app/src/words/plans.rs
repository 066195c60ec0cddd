//! Text for plans: their dialog, their page and their list.

use quorate_model::{Goal, OpenPlan, PlanState, PlanStep, PlanStepKind, PlanStepState, Task};

use super::figures::{count, duration};
use crate::live::ShownPlan;

pub const PLANS: &str = "Plans";
pub const OPEN: &str = "Open plan";
pub const IS_OPEN: &str = "A plan is open.";
pub const RESTORE_FORMER: &str = "Restore the snapshot from before…";
pub const RECOVERY: &str = "Recovery…";

/// The label of a button, and the title of its dialog.
#[must_use]
pub const fn goal(goal: &Goal) -> &'static str {
    match goal {
        Goal::Replace { .. } => "Replace member",
        Goal::Resize { .. } => "Resize",
        Goal::Evacuate { .. } => "Evacuate zone",
        Goal::Restart { .. } => "Rolling restart or upgrade",
        Goal::Defragment => "Defragment all",
        Goal::Recover { undo: Some(_), .. } => "Undo the recovery…",
        Goal::Recover { .. } => "Recover…",
        Goal::Reshape { .. } => "Policy",
    }
}

#[must_use]
pub const fn state(state: PlanState) -> &'static str {
    match state {
        PlanState::Proposed => "Waiting for review",
        PlanState::AwaitingApproval => "Waiting for approval",
        PlanState::Running => "Running",
        PlanState::Waiting => "Waiting for a person",
        PlanState::Paused => "Paused",
        PlanState::Succeeded => "Succeeded",
        PlanState::Stopped => "Stopped",
        PlanState::Cancelled => "Cancelled",
        PlanState::Denied => "Denied",
    }
}

/// For the banner on a cluster's page: "Step 2 of 5 · Running."
#[must_use]
pub fn progress(plan: &OpenPlan) -> String {
    format!(
        "Step {} of {} · {}.",
        plan.step,
        plan.steps,
        state(plan.state)
    )
}

// The dialog.
pub const MEMBER: &str = "Member to replace";
pub const VOTERS: &str = "Number of voters";
pub const ZONE: &str = "Zone";
pub const VERSION: &str = "New version (optional)";
pub const VERSION_HINT: &str = "For an upgrade. Without a version, all members only restart.";
pub const WITH_ONE: &str = "Address of the new member, or a learner";
pub const WITH_MANY: &str = "New members, separated by commas (optional)";
pub const REMOVE: &str = "Members that leave (optional)";
pub const WITH_ID: &str = "Write ID=ADDRESS, with the ID in its configuration.";
pub const FIELDS_FIRST: &str =
    "Fill in the fields to preview the plan. Nothing is changed before you start it.";
pub const START: &str = "Start plan";
pub const WHY_FIELDS: &str = "Fill in the fields.";
pub const WHY_ROLE: &str = "You need the role operator on this cluster, or admin for a plan that \
    demotes, removes or recovers.";

#[must_use]
pub fn learners(names: &[&str]) -> String {
    format!("Learners: {}.", names.join(", "))
}

/// "At its weakest, the cluster tolerates no failures."
#[must_use]
pub fn lowest_tolerance(tolerates: i64) -> String {
    let tolerates = super::actions::tolerates(Some(tolerates));
    format!("At its weakest during the plan, the cluster tolerates {tolerates}.")
}

// The page.
pub const CHECKED_AGAIN: &str = "Every step is checked again before it runs";
pub const PLANNED: &str = "Planned, not reached";
pub const STEP_CANCELLED: &str = "cancelled";
pub const WARNINGS: &str = "Warnings";
pub const IF_WRONG: &str = "If something goes wrong";
pub const PLAN_ID: &str = "Plan ID";
pub const COMMAND: &str = "Command of this step";
pub const RUN: &str = "Run all steps with one command";
pub const RUN_COMMAND: &str = "Command for all steps";
pub const RUN_HINT: &str = "Run it on your own machine: it uses your ssh or kubectl. Or paste the script of each step yourself.";
pub const PAUSE: &str = "Pause";
pub const RESUME: &str = "Resume";
pub const START_PROPOSED: &str = "Start";
pub const DISMISS: &str = "Dismiss";
pub const NOT_STARTED: &str = "The plan was not started";
pub const CANCEL: &str = "Cancel plan";
pub const CANCEL_EFFECT: &str =
    "A cancelled plan cannot be resumed. Completed steps are not undone.";
pub const CONFIRM: &str = "Confirm that it is done";
pub const CONFIRM_NEEDED: &str = "Quorate cannot observe the end of this step.";
pub const CONFIRM_OPTIONAL: &str = "Confirm it only if the plan does not continue by itself.";
pub const SKIP: &str = "Skip this step";
pub const SKIP_EFFECT: &str = "The plan goes on without it, and its result and the audit log say so. Make sure that no command or reboot is pending.";
pub const NOT_SKIPPED: &str = "The step was not skipped";
pub const PRINT: &str = "Print";
pub const RUN_WITH_KUBECTL: &str = "Run with your kubectl:";
pub const RUN_HERE: &str = "Run on the machine where Quorate is installed:";
pub const SNAPSHOT_FILE: &str = "Decrypted snapshot";
pub const UPLOAD: &str = "Upload";
pub const SOURCES: &str = "Recover from";
pub const BEST_FIRST: &str = "best first";
pub const WHEN_PLANNED: &str = "state when planned";
pub const CHOSEN: &str = "Chosen";
pub const MORE_SOURCES: &str = "More sources";

/// Whom the plan waits for, in bold, and what for.
#[must_use]
pub fn sentence(shown: &ShownPlan) -> (String, String) {
    let plan = &shown.plan;
    let first = match plan.state {
        PlanState::Waiting if shown.can_control => "Waiting for you:".to_owned(),
        PlanState::Waiting | PlanState::Running => format!("{}:", state(plan.state)),
        other => format!("{}.", state(other)),
    };
    let step = shown.current().filter(|_| plan.state.is_active());
    let rest = plan.outcome.as_ref().or(plan.waiting_for.as_ref());
    let task = step.map(|(_, step)| format!("{}.", step.text));
    let rest = rest.cloned().or(task).unwrap_or_default();
    // "Paused by admin." already names the state.
    let word = state(plan.state);
    let by = rest
        .strip_prefix(word)
        .filter(|suffix| suffix.starts_with(" by "));
    if let Some(by) = by {
        return (word.to_owned(), by.trim_start().to_owned());
    }
    if let Some(approvals) = rest.strip_prefix("approval: ") {
        return (format!("{word}:"), approvals.to_owned());
    }
    (first, rest)
}

/// "Step 3 of 5"; "5 steps" before its start, and once all are done.
#[must_use]
pub fn position(shown: &ShownPlan) -> String {
    let has_started = shown.plan.state != PlanState::Proposed;
    match shown.current().filter(|_| has_started) {
        Some((at, _)) => format!("Step {} of {}", at + 1, shown.step_count),
        None => count(
            u64::try_from(shown.step_count).unwrap_or_default(),
            "step",
            "steps",
        ),
    }
}

/// "Step 3 of 5 · requested by operator-7 · INC-91"
#[must_use]
pub fn facts(shown: &ShownPlan) -> String {
    let by = shown.plan.requested_by.as_ref();
    let mut parts = vec![position(shown)];
    parts.extend(by.map(|by| format!("requested by {}", by.name)));
    parts.extend(shown.plan.ticket.clone());
    parts.join(" · ")
}

/// For a plan with more steps than a page shows.
#[must_use]
pub fn some_steps(shown: &ShownPlan) -> String {
    let first = shown.first_step + 1;
    let last = shown.first_step + shown.plan.steps.len();
    let all = match shown.plan.id.as_str() {
        "" => "The equivalent command lists all before it asks.".to_owned(),
        id => format!("To list all, run: quorate ctl plan show {id}"),
    };
    format!("Steps {first} to {last} of {}. {all}", shown.step_count)
}

#[must_use]
pub fn step_state(step: &PlanStep) -> String {
    let is_manual_recovery =
        step.kind == PlanStepKind::Manual && matches!(step.task, Task::Recover { .. });
    match (step.state, step.started_at.zip(step.ended_at)) {
        _ if step.is_omitted() => "skipped".to_owned(),
        (PlanStepState::Done, Some((_, ended))) if is_manual_recovery => {
            let how = if step.needs_confirmation {
                "confirmed"
            } else {
                "seen"
            };
            format!("{how} {} UTC", ended.clock())
        }
        // Less would be shown as "0.0 s".
        (PlanStepState::Done, Some((began, ended))) if ended.since(began) >= 100 => {
            format!("done in {}", duration(ended.since(began)))
        }
        (PlanStepState::Done, _) => "done".to_owned(),
        (PlanStepState::Failed, _) => "failed".to_owned(),
        (PlanStepState::Pending | PlanStepState::Current, _) => String::new(),
    }
}

#[must_use]
pub fn run_on(host: &str) -> String {
    format!("Run on {host}:")
}

#[must_use]
pub fn in_group(group: &str) -> String {
    format!("Group {group}. ")
}

/// After the sentence about changes: "Open: 1 plan, 2 requests for maintenance."
#[must_use]
pub fn open_work(plans: usize, maintenance: usize) -> String {
    let part = |many: usize, one: &str, more: &str| {
        (many > 0).then(|| count(u64::try_from(many).unwrap_or_default(), one, more))
    };
    let mut parts: Vec<String> = Vec::new();
    parts.extend(part(plans, "plan", "plans"));
    parts.extend(part(
        maintenance,
        "request for maintenance",
        "requests for maintenance",
    ));
    if parts.is_empty() {
        return String::new();
    }
    format!("Open: {}.", parts.join(", "))
}

/// Why a decision was rejected, by the problem's code.
#[must_use]
pub fn problem(code: &str) -> &'static str {
    match code {
        "wrong-state" => {
            "Nothing was saved, because the plan has moved on. Check its current state."
        }
        "not-allowed" => WHY_ROLE,
        _ => super::approval::problem(code),
    }
}
