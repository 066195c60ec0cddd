//! Follows a plan: prints each step once, and runs the caller's command for each restart.

use std::{
    io::IsTerminal as _,
    sync::mpsc::{self, Receiver},
};

use quorate_api::{
    ConfirmPlanRequest, DecisionRequest, EndMaintenanceRequest, PlanResponse, PlanStepResponse,
    client::ApiClient,
    endpoints::{ClaimPlan, ConfirmPlan, EndMaintenance, GetMaintenance, GetPlan, PausePlan},
};
use quorate_model::{Expect, PlanState, PlanStepState, Task};
use tokio::process::Command;
use tokio_util::sync::CancellationToken;

use super::{
    display::{confirm_command, print_manual_step, print_state_after, print_step_heading},
    unknown,
};
use crate::{
    error::CtlError,
    exit::Exit,
    member_command::{self, MemberVariables},
    output::{self, cell},
    show::ReadArgs,
    wait::Waiter,
};

const CLAIMED: &str = "If its command no longer runs, pause the plan, and resume it with --exec.";

/// Returns when the plan has ended, is paused, or needs a person to start or to approve it.
pub async fn follow(
    mut waiter: Waiter<'_>,
    id: &str,
    exec: Option<&str>,
    read: &ReadArgs,
) -> Result<Exit, CtlError> {
    let mut printed = Printed::default();
    let mut attended = None;
    // The command of `--exec` needs the terminal for itself.
    let can_ask = exec.is_none() && !read.json && std::io::stdin().is_terminal();
    let mut confirmation = Confirmation::default();
    output::print_error(format!(
        "quorate: following plan {id}; it goes on if you interrupt this command"
    ));
    let endpoint = GetPlan { id: id.to_owned() };
    let mut plan = waiter.get(&endpoint).await?;
    unknown::warn(&plan);
    loop {
        let manual = plan.current().filter(|_| plan.state == PlanState::Waiting);
        let exec_now = exec.zip(manual.filter(|(_, step)| is_restart(step)));
        if !read.json {
            printed.update(&plan, manual.filter(|_| exec_now.is_none()));
        }
        if let Some((script, (position, step))) = exec_now
            && attended != Some(position)
        {
            if step.claimed {
                output::print_error(format!(
                    "quorate: another client restarts {}. {CLAIMED}",
                    cell(&step.member)
                ));
                attended = Some(position);
            } else if let Some(position) = claim_and_restart(&mut waiter, id, script, read).await? {
                attended = Some(position);
            }
        }
        let question = manual
            .filter(|(_, step)| can_ask && step.needs_confirmation && step.task.known().is_some());
        if let Some((position, _)) = question {
            confirmation.offer(waiter.client(), id, position + 1).await;
        }
        if let Some(exit) = exit_of(plan.state) {
            read.print(&plan, |plan| print_state_after("plan ", plan));
            print_how_to_continue(&plan, exec);
            return Ok(exit);
        }
        let goes_on = match question {
            Some(_) => waiter.pause_for_input().await,
            None => waiter.pause().await,
        };
        if !goes_on {
            let command = match exec {
                Some(_) => format!("resume {id} {}", exec_options(&plan)),
                None => format!("show {id} --wait"),
            };
            let text = format!(
                "the plan has not ended within --timeout, and goes on. To follow it, run: quorate ctl plan {command}"
            );
            return Err(CtlError::Ended(Exit::Failed, text));
        }
        plan = waiter.get(&endpoint).await?;
    }
}

fn is_restart(step: &PlanStepResponse) -> bool {
    step.task.known() == Some(&Task::Restart)
}

const fn exit_of(state: PlanState) -> Option<Exit> {
    match state {
        PlanState::Running | PlanState::Waiting => None,
        PlanState::Succeeded => Some(Exit::Done),
        PlanState::Proposed | PlanState::AwaitingApproval => Some(Exit::WaitsForApproval),
        PlanState::Paused | PlanState::Stopped | PlanState::Cancelled | PlanState::Denied => {
            Some(Exit::Failed)
        }
    }
}

fn exec_options(plan: &PlanResponse) -> String {
    format!("--expect {} --exec COMMAND", cell(&plan.expected()))
}

fn print_how_to_continue(plan: &PlanResponse, exec: Option<&str>) {
    let id = &plan.id;
    let options = match exec {
        Some(_) => exec_options(plan),
        None => "--wait".to_owned(),
    };
    let resume = format!("quorate ctl plan resume {id} {options}");
    if plan.state == PlanState::Paused {
        output::print_error(format!("quorate: to continue, run: {resume}"));
        output::print_error(format!(
            "quorate: to give up, run: quorate ctl plan cancel {id}"
        ));
    } else if plan.state == PlanState::AwaitingApproval && exec.is_some() {
        output::print_error(format!("quorate: after the approval, run: {resume}"));
    }
}

/// Returns the position of the step; `None` if the plan has moved on, or another client was faster.
async fn claim_and_restart(
    waiter: &mut Waiter<'_>,
    id: &str,
    script: &str,
    read: &ReadArgs,
) -> Result<Option<usize>, CtlError> {
    let claim = ClaimPlan { id: id.to_owned() };
    let claimed = waiter
        .client()
        .post(&claim, &DecisionRequest::default())
        .await;
    let plan = match claimed.map_err(CtlError::of_change) {
        Err(CtlError::Problem(problem)) if problem.status == 409 => return Ok(None),
        Err(error) if error.outage().is_some() => return Ok(None),
        other => other?,
    };
    let Some((position, step)) = plan.current().filter(|(_, step)| is_restart(step)) else {
        return Ok(None);
    };
    if let Some(failure) = restart(waiter, &plan, step, script, read).await? {
        output::print_error(format!("quorate: {failure}"));
        let body = DecisionRequest {
            reason: Some("The restart command failed.".to_owned()),
            digest: None,
        };
        waiter.post(&PausePlan { id: id.to_owned() }, &body).await?;
    } else if let Some(id) = step.maintenance.clone()
        && waiter.get(&GetMaintenance { id }).await?.lacks_proof()
    {
        output::print_error(format!(
            "quorate: waiting for the proof of the {}; if Quorate has missed it, run: {}",
            cell(&plan.expected()),
            confirm_command(&plan)
        ));
    }
    Ok(Some(position))
}

/// Runs the command for one step. Returns its failure, unless it only lost its connection to a member that restarted.
async fn restart(
    waiter: &mut Waiter<'_>,
    plan: &PlanResponse,
    step: &PlanStepResponse,
    script: &str,
    read: &ReadArgs,
) -> Result<Option<String>, CtlError> {
    let member = cell(&step.member);
    let Some(maintenance) = &step.maintenance else {
        return Ok(Some(format!(
            "the command did not run, because {member} is not in maintenance"
        )));
    };
    waiter.hide_spinner();
    let mut command = Command::new("sh");
    command.args(["-c", script]);
    let variables = MemberVariables {
        names: Vec::from_iter(step.member.as_deref()),
        hosts: Vec::from_iter(step.host.as_deref()),
    };
    let status =
        match member_command::run(command, &variables, read, &CancellationToken::new()).await {
            Ok(status) => status,
            Err(failure) => return Ok(Some(failure)),
        };
    let failure = format!("the command failed for {member} ({status})");
    let may_be_proven =
        member_command::is_connection_lost(status) && plan.expected() != Some(Expect::Nothing);
    if !status.success() && !may_be_proven {
        return Ok(Some(failure));
    }
    let end = EndMaintenance {
        id: maintenance.clone(),
    };
    waiter.post(&end, &EndMaintenanceRequest::default()).await?;
    if status.success() || member_command::has_had_effect(waiter, maintenance, status).await? {
        return Ok(None);
    }
    Ok(Some(format!(
        "{failure}, and Quorate has seen no {}",
        cell(&plan.expected())
    )))
}

/// What has been printed, so that nothing is printed twice.
#[derive(Default)]
struct Printed {
    steps: usize,
    /// The position and the command of the last manual step.
    manual: Option<(usize, Option<String>)>,
    waiting_for: String,
}

impl Printed {
    fn update(&mut self, plan: &PlanResponse, manual: Option<(usize, &PlanStepResponse)>) {
        while let Some(step) = plan.steps.get(self.steps)
            && step.state != PlanStepState::Pending
        {
            print_step_heading(plan, self.steps, step);
            self.steps += 1;
        }
        if let Some((position, step)) = manual {
            let shown = Some((position, step.command.clone()));
            if self.manual != shown {
                print_manual_step(plan, step);
                self.manual = shown;
            }
        }
        if let Some(what) = &plan.waiting_for
            && plan.state == PlanState::Running
            && *what != self.waiting_for
        {
            output::print(format!("  {what}"));
            what.clone_into(&mut self.waiting_for);
        }
    }
}

/// Lets the user confirm a step in the terminal that follows the plan. It never waits for input,
/// because the plan can also be confirmed on its page, or stop.
#[derive(Default)]
struct Confirmation {
    typed: Option<Receiver<String>>,
    /// The number of the step that the last question was about.
    asked: Option<usize>,
}

impl Confirmation {
    /// Asks once for each step, and confirms the step if the user has answered since then.
    async fn offer(&mut self, client: &ApiClient, id: &str, step: usize) {
        let typed = self.typed.get_or_insert_with(read_lines);
        let lines: Vec<String> = typed.try_iter().collect();
        // Lines from before the question are dropped: they were not meant for this step.
        if self.asked.replace(step) != Some(step) {
            output::print_error(format!(
                "quorate: carry out step {step} in another terminal; then you can type yes here to confirm it"
            ));
        } else if lines
            .iter()
            .any(|line| line.trim().eq_ignore_ascii_case("yes"))
        {
            let body = ConfirmPlanRequest {
                step: Some(step),
                ..Default::default()
            };
            if let Err(error) = client.post(&ConfirmPlan { id: id.to_owned() }, &body).await {
                CtlError::of_change(error).print();
                self.asked = None;
            }
        }
    }
}

/// On a thread of its own, because the runtime would wait for a pending read when the command ends.
fn read_lines() -> Receiver<String> {
    let (sender, receiver) = mpsc::channel();
    std::thread::spawn(move || {
        let mut lines = std::io::stdin().lines().map_while(Result::ok);
        let _ = lines.try_for_each(|line| sender.send(line));
    });
    receiver
}
