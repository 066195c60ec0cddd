//! Prints plans for people. The output of a recovery is the same with and without a server, and can be kept
//! as a runbook.

use quorate_api::{PlanResponse, PlanStepResponse};
use quorate_model::{PlanState, RecoveryOptions, RecoverySource, SourceKind, Task};

use crate::{
    output::{self, TerminalLine, cell},
    preview::Outline,
    show::{REQUEST_HEADING, print_next_steps, print_script, row},
};

pub fn print_list(plans: &[PlanResponse]) {
    let rows = plans.iter().map(|plan| {
        let requester = plan.requested_by.as_ref().map(|actor| &actor.name);
        row![
            plan.created_at,
            plan.id,
            listed_state(plan),
            plan.cluster,
            plan.title,
            requester
        ]
    });
    output::table_of(REQUEST_HEADING, rows);
    plans.iter().for_each(print_how_to_start);
}

/// `succeeded (2 steps skipped)`
fn listed_state(plan: &PlanResponse) -> String {
    let state = cell(&plan.state);
    match plan.steps.iter().filter(|step| is_skipped(step)).count() {
        0 => state,
        1 => format!("{state} (1 step skipped)"),
        count => format!("{state} ({count} steps skipped)"),
    }
}

fn is_skipped(step: &PlanStepResponse) -> bool {
    step.skipped == Some(true) || is_skipped_snapshot(step)
}

pub fn step_text(step: &PlanStepResponse) -> String {
    match &step.group {
        Some(group) => format!("{} ({group})", step.text),
        None => step.text.clone(),
    }
}

pub fn is_skipped_snapshot(step: &PlanStepResponse) -> bool {
    let task = step.task.known();
    task.is_some_and(|task| task.is_unsaved(step.state, &step.detail))
}

/// `step 2 of 5: …`, for the position 1.
pub fn print_step_heading(plan: &PlanResponse, position: usize, step: &PlanStepResponse) {
    output::print(format!(
        "step {} of {}: {}",
        position + 1,
        plan.steps.len(),
        step_text(step)
    ));
}

/// Prints the state of a plan, and how to go on if it has stopped.
pub fn print_state(plan: &PlanResponse) {
    print_state_after(&format!("plan {}: ", plan.id), plan);
}

pub fn print_state_after(prefix: &str, plan: &PlanResponse) {
    let state = output::status(&cell(&plan.state).replace('_', " "));
    let mut line = TerminalLine::from(prefix).then(state).then(".");
    if let Some(detail) = plan.outcome.as_ref().or(plan.waiting_for.as_ref()) {
        line = line.then(" ").then(detail);
    }
    output::print(line);
    print_next_steps(&plan.next_steps);
    print_how_to_start(plan);
}

fn print_how_to_start(plan: &PlanResponse) {
    if plan.state == PlanState::Proposed {
        output::print(format!(
            "To start the proposed plan of {}, run: quorate ctl plan confirm {}",
            plan.cluster, plan.id
        ));
    }
}

/// Prints the outline of a plan, with the state of each step.
pub fn print_steps(plan: &PlanResponse) {
    Outline::of_plan(plan, |step| {
        if is_skipped(step) {
            format!("[skipped] {}", step_text(step))
        } else {
            format!("[{}] {}", cell(&step.state), step_text(step))
        }
    })
    .print();
}

pub fn print_details(plan: &PlanResponse) {
    print_steps(plan);
    if let Some(recovery) = &plan.recovery {
        print_sources(&recovery.sources, Some(&recovery.source), &recovery.basis);
    }
    print_state(plan);
    if let Some((_, step)) = plan.current()
        && plan.state == PlanState::Waiting
    {
        print_manual_step(plan, step);
    }
}

/// Prints what a person has to do now.
pub fn print_manual_step(plan: &PlanResponse, step: &PlanStepResponse) {
    print_instructions(step);
    if step.needs_confirmation {
        output::print(format!("Then run: {}", step_command("confirm", plan)));
    }
}

/// Prints the details of a step, and its command with the machine.
fn print_instructions(step: &PlanStepResponse) {
    if !step.detail.is_empty() {
        output::print(&step.detail);
    }
    if let Some(script) = &step.command {
        match (&step.host, step.task.known()) {
            _ if let Some(task) = &step.machine_task => {
                output::print(format!("Run {}:", task.place()))
            }
            (Some(host), _) => output::print(format!("Run on {host}:")),
            (None, Some(Task::Recover { .. })) => output::print("Run where Quorate is installed:"),
            (None, _) => output::print("Run:"),
        }
        print_script(script);
    }
}

/// Valid only for the current step, however late it is run.
pub fn step_command(verb: &str, plan: &PlanResponse) -> String {
    let number = plan.current().map_or(0, |(position, _)| position + 1);
    format!("quorate ctl plan {verb} {} --step {number}", plan.id)
}

/// Prints the state of the cluster, the remedies that lose nothing, and the sources.
pub fn print_recovery_options(options: &RecoveryOptions) {
    output::print(&options.text);
    if !options.remedies.is_empty() {
        output::print("");
        output::print("Try this first, because it loses nothing:");
        print_next_steps(&options.remedies);
    }
    print_sources(&options.sources, None, &options.basis);
}

fn print_sources(sources: &[RecoverySource], chosen_id: Option<&str>, basis: &str) {
    if sources.is_empty() {
        return;
    }
    let rows = sources.iter().map(|source| {
        let mut name = source.name.clone();
        if chosen_id == Some(source.id.as_str()) {
            name.push_str(" (chosen)");
        }
        let option = match source.kind {
            SourceKind::Snapshot => format!("--from-snapshot {}", source.id),
            SourceKind::Voter | SourceKind::Learner => format!("--from {}", source.id),
        };
        row![name, source.state, source.loss, option]
    });
    output::print("");
    output::print("Sources, best first:");
    output::table_of(["source", "state", "loss", "option"], rows);
    output::print(basis);
    output::print("");
}

/// Prints what a recovery leads to, and what it loses.
pub fn print_recovery_outline(plan: &PlanResponse) {
    let outline = Outline::of_plan(plan, step_text);
    outline.print_summary();
    if let Some(recovery) = &plan.recovery
        && let Some(source) = recovery
            .sources
            .iter()
            .find(|source| source.id == recovery.source)
    {
        output::print(format!(
            "  source: {} ({}). {}",
            source.name, source.state, source.loss
        ));
    }
    outline.print_notes();
}

/// Prints every step with its command. The warnings come first, so that they are read before anything is done.
pub fn print_runbook(plan: &PlanResponse) {
    print_recovery_outline(plan);
    for (position, step) in plan.steps.iter().enumerate() {
        output::print("");
        print_step_heading(plan, position, step);
        print_instructions(step);
    }
}
