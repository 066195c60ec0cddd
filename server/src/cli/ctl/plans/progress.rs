//! Follows a plan: prints each step once, and runs the caller's command for each restart.

use std::io::IsTerminal as _;

use serde_json::{Value, json};
use tokio::process::Command;
use tokio_util::sync::CancellationToken;

use super::{confirmation::Confirmation, current, print_manual_step, print_state, step_text};
use crate::cli::{
    ctl::{
        client::Failure,
        member_command,
        show::{list, text},
        wait::Waiter,
    },
    exit::Exit,
    output,
};

const CLAIMED: &str = "If its command no longer runs, pause the plan, and resume it with --exec.";

/// Returns when the plan has ended, is paused, or needs a person to start or to approve it.
pub async fn follow(
    mut waiter: Waiter<'_>,
    id: &str,
    exec: Option<&str>,
    is_json: bool,
) -> Result<Exit, Failure> {
    let mut printed = Printed::default();
    let mut attended = None;
    // The command of `--exec` needs the terminal for itself.
    let can_ask = exec.is_none() && !is_json && std::io::stdin().is_terminal();
    let mut confirmation = Confirmation::default();
    output::print_error(format!(
        "quorate: following plan {id}; it goes on if you interrupt this command"
    ));
    loop {
        let plan = waiter.get(&["plans", id]).await?;
        let manual = current(&plan).filter(|_| plan["state"] == "waiting");
        let exec_now = exec.filter(|_| manual.is_some_and(|it| it.1["task"]["task"] == "restart"));
        if !is_json {
            printed.update(&plan, manual.filter(|_| exec_now.is_none()));
        }
        if let Some((script, (position, step))) = exec_now.zip(manual)
            && attended != Some(position)
        {
            if step["claimed"] == true {
                output::print_error(format!(
                    "quorate: another client restarts {}. {CLAIMED}",
                    text(step, "/member")
                ));
                attended = Some(position);
            } else if let Some(position) =
                claim_and_restart(&mut waiter, id, script, is_json).await?
            {
                attended = Some(position);
            }
        }
        let question = manual.filter(|it| can_ask && it.1["needs_confirmation"] == true);
        if let Some((position, _)) = question {
            confirmation.offer(waiter.client(), id, position + 1).await;
        }
        if let Some(exit) = exit_of(&plan) {
            if is_json {
                output::json(&plan)
            } else {
                print_state(&plan, "plan")
            }
            print_way_on(&plan, exec.is_some());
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
            return Err(Failure::Ended(Exit::Failed, text));
        }
    }
}

fn exit_of(plan: &Value) -> Option<Exit> {
    match plan["state"].as_str() {
        Some("running" | "waiting") => None,
        Some("succeeded") => Some(Exit::Done),
        Some("proposed" | "awaiting_approval") => Some(Exit::WaitsForApproval),
        _ => Some(Exit::Failed),
    }
}

fn exec_options(plan: &Value) -> String {
    format!("--expect {} --exec COMMAND", text(plan, "/expect"))
}

fn print_way_on(plan: &Value, has_exec: bool) {
    let id = text(plan, "/id");
    let option = if has_exec {
        exec_options(plan)
    } else {
        "--wait".to_owned()
    };
    let resume = format!("quorate ctl plan resume {id} {option}");
    if plan["state"] == "paused" {
        output::print_error(format!("quorate: to continue, run: {resume}"));
        output::print_error(format!(
            "quorate: to give up, run: quorate ctl plan cancel {id}"
        ));
    } else if plan["state"] == "awaiting_approval" && has_exec {
        output::print_error(format!("quorate: after the approval, run: {resume}"));
    }
}

/// Returns the position of the step; `None` if the plan has moved on, or another client was faster.
async fn claim_and_restart(
    waiter: &mut Waiter<'_>,
    id: &str,
    script: &str,
    is_json: bool,
) -> Result<Option<usize>, Failure> {
    let client = waiter.client();
    let plan = match client.post(&["plans", id, "claim"], &json!({}), None).await {
        Err(Failure::Problem(problem)) if problem.status == 409 => return Ok(None),
        Err(failure) if failure.outage().is_some() => return Ok(None),
        other => other?,
    };
    let Some((position, step)) = current(&plan).filter(|it| it.1["task"]["task"] == "restart")
    else {
        return Ok(None);
    };
    match restart(waiter, &plan, step, script, is_json).await? {
        Some(failure) => {
            output::print_error(format!("quorate: {failure}"));
            let body = json!({ "reason": "The restart command failed." });
            waiter.post(&["plans", id, "pause"], &body).await?;
        }
        None => {
            let maintenance = waiter
                .get(&["maintenance", &text(step, "/maintenance")])
                .await?;
            if member_command::lacks_proof(&maintenance) {
                output::print_error(format!(
                    "quorate: waiting for the proof of the {}; if Quorate has missed it, run: {}",
                    text(&plan, "/expect"),
                    super::confirm_command(&plan)
                ));
            }
        }
    }
    Ok(Some(position))
}

/// Runs the command for one step. Returns its failure, unless it only lost its connection to a member that restarted.
async fn restart(
    waiter: &mut Waiter<'_>,
    plan: &Value,
    step: &Value,
    script: &str,
    is_json: bool,
) -> Result<Option<String>, Failure> {
    waiter.hide_spinner();
    let mut command = Command::new("sh");
    command.args(["-c", script]);
    let member = (std::slice::from_ref(step), "member");
    let status =
        match member_command::run(command, member, is_json, &CancellationToken::new()).await {
            Ok(status) => status,
            Err(failure) => return Ok(Some(failure)),
        };
    let failure = format!(
        "the command failed for {} ({status})",
        text(step, "/member")
    );
    let may_be_proven = member_command::is_connection_lost(status) && plan["expect"] != "nothing";
    if !status.success() && !may_be_proven {
        return Ok(Some(failure));
    }
    let maintenance = text(step, "/maintenance");
    waiter
        .post(&["maintenance", &maintenance, "end"], &json!({}))
        .await?;
    if status.success() || member_command::has_had_effect(waiter, &maintenance, status).await? {
        return Ok(None);
    }
    Ok(Some(format!(
        "{failure}, and Quorate has seen no {}",
        text(plan, "/expect")
    )))
}

/// What has been printed, so that nothing is printed twice.
#[derive(Default)]
struct Printed {
    steps: usize,
    /// The position and the command of the last manual step.
    manual: Option<(usize, Value)>,
    waiting_for: String,
}

impl Printed {
    fn update(&mut self, plan: &Value, manual: Option<(usize, &Value)>) {
        let steps = list(plan, "/steps");
        let begun = steps.iter().skip(self.steps);
        for step in begun.take_while(|step| step["state"] != "pending") {
            self.steps += 1;
            let (number, total) = (self.steps, steps.len());
            output::print(format!("step {number} of {total}: {}", step_text(step)));
        }
        if let Some((position, step)) = manual {
            let shown = Some((position, step["command"].clone()));
            if self.manual != shown {
                print_manual_step(plan, step);
                self.manual = shown;
            }
        }
        if let Some(what) = plan["waiting_for"].as_str()
            && plan["state"] == "running"
            && what != self.waiting_for
        {
            output::print(format!("  {}", output::plain(what)));
            what.clone_into(&mut self.waiting_for);
        }
    }
}
