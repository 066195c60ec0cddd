//! Follows a plan: prints each step once, and gives the manual ones to its [`Attendant`].

use std::{
    io::IsTerminal as _,
    sync::{
        LazyLock,
        mpsc::{self, Receiver},
    },
};

use parking_lot::Mutex;
use quorate_api::{
    ClaimPlanRequest, ConfirmPlanRequest, DecisionRequest, EndMaintenanceRequest, PlanResponse,
    PlanStepResponse,
    client::{ApiClient, Received},
    endpoints::{ClaimPlan, ConfirmPlan, EndMaintenance, GetMaintenance, GetPlan, PausePlan},
};
use quorate_model::{Expect, PlanState, PlanStepState, Task};
use tokio::process::Command;
use tokio_util::sync::CancellationToken;

use super::{
    display::{
        is_skipped_snapshot, print_manual_step, print_state_after, print_step_heading, step_command,
    },
    unknown,
};
use crate::{
    error::CtlError,
    exit::Exit,
    member_command::{self, MemberVariables},
    output::{self, cell},
    runner::{Job, shell::Shell},
    show::ReadArgs,
    wait::Waiter,
};

const CLAIMED: &str = "If its command no longer runs, pause the plan, and resume it with --exec.";

/// Who carries out the manual steps.
pub enum Attendant<'a> {
    /// `--wait`
    Person,
    /// `--exec`, with its command for each restart.
    Exec(&'a str),
    /// `--run`
    Runner(&'a mut Job, &'a Shell),
}

impl Attendant<'_> {
    fn leaves_to_person(&self, step: &PlanStepResponse) -> bool {
        match self {
            Self::Person => true,
            Self::Exec(_) => !is_restart(step),
            Self::Runner(job, _) => job.leaves_to_person(step),
        }
    }

    fn resume_command(&self, plan: &PlanResponse) -> String {
        let options = match self {
            Self::Person => "--wait".to_owned(),
            Self::Exec(_) => format!("--expect {} --exec COMMAND", cell(&plan.expected())),
            Self::Runner(job, _) => return job.resume_command(&plan.id),
        };
        format!("quorate ctl plan resume {} {options}", plan.id)
    }
}

/// Returns when the plan has ended, is paused, or needs a person to start or to approve it.
pub async fn follow(
    mut waiter: Waiter<'_>,
    id: &str,
    attendant: Attendant<'_>,
    read: &ReadArgs,
) -> Result<Exit, CtlError> {
    let (plan, exit) = match attendant {
        Attendant::Runner(job, shell) => job.run(shell, &mut waiter, id, read).await?,
        other => watch(&mut waiter, id, other, read).await?,
    };
    if read.json {
        output::json(&plan.json);
    }
    Ok(exit)
}

/// The loop of [`follow`]. It prints no JSON, because a command may follow several plans.
pub async fn watch(
    waiter: &mut Waiter<'_>,
    id: &str,
    mut attendant: Attendant<'_>,
    read: &ReadArgs,
) -> Result<(Received<PlanResponse>, Exit), CtlError> {
    let mut printed = Printed::default();
    let mut attended = None;
    // Commands and prompts need the terminal for themselves.
    let can_ask =
        matches!(attendant, Attendant::Person) && !read.json && std::io::stdin().is_terminal();
    let mut confirmation = Confirmation::default();
    output::print_error(format!(
        "quorate: following plan {id}; it goes on if you interrupt this command"
    ));
    let endpoint = GetPlan { id: id.to_owned() };
    let mut plan = waiter.get(&endpoint).await?;
    unknown::warn(&plan);
    loop {
        let manual = plan.current().filter(|_| plan.state == PlanState::Waiting);
        if !read.json {
            printed.update(
                &plan,
                manual.filter(|(_, step)| attendant.leaves_to_person(step)),
            );
        }
        if let Attendant::Runner(job, shell) = &mut attendant {
            Box::pin(job.attend(shell, waiter, &plan)).await?;
        } else if let (Attendant::Exec(script), Some((position, step))) = (&attendant, manual)
            && is_restart(step)
            && attended != Some(position)
        {
            if step.claimed {
                output::print_error(format!(
                    "quorate: another client restarts {}. {CLAIMED}",
                    cell(&step.member)
                ));
                attended = Some(position);
            } else if let Some(position) =
                claim_and_restart(waiter, id, position + 1, script, read).await?
            {
                attended = Some(position);
            }
        }
        let question = manual
            .filter(|(_, step)| can_ask && step.needs_confirmation && step.task.known().is_some());
        if let Some((position, _)) = question {
            confirmation.offer(waiter.client(), id, position + 1).await;
        }
        if let Some(exit) = exit_of(plan.state) {
            if !read.json {
                let mut shown = plan.value.clone();
                if exit == Exit::Done
                    && matches!(&attendant, Attendant::Runner(job, _) if job.has_refill())
                {
                    shown.next_steps.clear();
                }
                print_state_after("plan ", &shown);
            }
            print_how_to_continue(&plan, &attendant);
            return Ok((plan, exit));
        }
        let goes_on = match question {
            Some(_) => waiter.pause_for_input().await,
            None => waiter.pause().await,
        };
        if !goes_on {
            let command = match attendant {
                Attendant::Person => format!("quorate ctl plan show {id} --wait"),
                _ => attendant.resume_command(&plan),
            };
            let text = format!(
                "the plan has not ended within --timeout, and goes on. To follow it, run: {command}"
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

fn print_how_to_continue(plan: &PlanResponse, attendant: &Attendant<'_>) {
    let id = &plan.id;
    let resume = attendant.resume_command(plan);
    if plan.state == PlanState::Paused {
        output::print_error(format!("quorate: to continue, run: {resume}"));
        output::print_error(format!(
            "quorate: to give up, run: quorate ctl plan cancel {id}"
        ));
    } else if plan.state == PlanState::AwaitingApproval && !matches!(attendant, Attendant::Person) {
        output::print_error(format!("quorate: after the approval, run: {resume}"));
    }
}

/// Returns the position of the step; `None` if the plan has moved on, or another client was faster.
async fn claim_and_restart(
    waiter: &mut Waiter<'_>,
    id: &str,
    step: usize,
    script: &str,
    read: &ReadArgs,
) -> Result<Option<usize>, CtlError> {
    let claim = ClaimPlan { id: id.to_owned() };
    let claimed = waiter
        .client()
        .post(
            &claim,
            &ClaimPlanRequest {
                step: Some(step),
                ..Default::default()
            },
        )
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
    } else {
        explain_missing_proof(waiter, &plan, step).await?;
    }
    Ok(Some(position))
}

/// Says how to go on if Quorate has not seen the restart of `step`, the current one.
pub async fn explain_missing_proof(
    waiter: &mut Waiter<'_>,
    plan: &PlanResponse,
    step: &PlanStepResponse,
) -> Result<(), CtlError> {
    if let Some(id) = step.maintenance.clone()
        && waiter.get(&GetMaintenance { id }).await?.lacks_proof()
    {
        output::print_error(format!(
            "quorate: waiting for the proof of the {}; if Quorate has missed it, run: {}",
            cell(&plan.expected()),
            step_command("confirm", plan)
        ));
        output::print_error(format!(
            "quorate: if none is pending, and you want to go on without it, run: {}",
            step_command("skip", plan)
        ));
    }
    Ok(())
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
            let previous = plan.steps.iter().take(self.steps).next_back();
            if let Some(skipped) = previous.filter(|step| is_skipped_snapshot(step)) {
                output::print(format!("  warning: {}", skipped.detail));
            }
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
    /// The number of the step that the last question was about.
    asked: Option<usize>,
}

impl Confirmation {
    /// Asks once for each step, and confirms the step if the user has answered since then.
    async fn offer(&mut self, client: &ApiClient, id: &str, step: usize) {
        // One reader for all plans that a command follows.
        static TYPED: LazyLock<Mutex<Receiver<String>>> =
            LazyLock::new(|| Mutex::new(read_lines()));
        let lines: Vec<String> = TYPED.lock().try_iter().collect();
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
