//! A client claims a manual step, carries it out, and reports the result. The server runs nothing.

use quorate_model::{
    Plan, PlanState, PlanStepKind, PlanStepState, StepClaim, Task, TaskPart, TaskReport,
    TaskResult,
    audit::{AuditAction, Outcome},
};
use serde_json::json;

use super::{Plans, commands::wrong_state, draft, restart::refusal};
use crate::{ControlError, Operator, Result};

impl Plans {
    /// Records what a client reports about a step, also after the step or the plan has ended. It changes
    /// nothing in the plan.
    ///
    /// # Errors
    /// `NotFound`, `NotAllowed`, `WrongState`, `AuditUnavailable`, `Store`.
    pub async fn report(&self, operator: &Operator, id: &str, report: TaskReport) -> Result<Plan> {
        let plan = self.get(operator, id).await?;
        self.require_permissions(operator, &plan).await?;
        let step = report.step.checked_sub(1).and_then(|at| plan.steps.get(at));
        let Some(step) = step.filter(|step| {
            step.kind == PlanStepKind::Manual
                && (step.claimed || step.state != PlanStepState::Pending)
        }) else {
            let error = ControlError::WrongState {
                what: format!(
                    "this plan has not asked anybody to carry out step {}",
                    report.step
                ),
                hint: "Nothing was recorded. Read the plan again to see its steps.",
            };
            return Err(self.refused(operator, &plan.cluster, error).await);
        };
        let task = match (report.part, &step.machine_task) {
            (Some(TaskPart::Before), _) => "before",
            (Some(TaskPart::Start), _) => "start",
            (Some(TaskPart::Unseal), _) => "unseal",
            (None, Some(task)) if task.is_check => "check",
            (None, Some(task)) => task.action.name(),
            (None, None) if plan.recovery.is_some() => "send_snapshot",
            (None, None) => "manual",
        };
        let outcome = match report.result {
            TaskResult::Succeeded => Outcome::Succeeded,
            TaskResult::Failed => Outcome::Failed,
            TaskResult::Unknown | TaskResult::Gone => Outcome::Unknown,
        };
        let host = step
            .machine_task
            .as_ref()
            .map(|task| task.member.host.as_str());
        let what = report_text(report, &step.text, host);
        let mut entry = draft(Some(operator), AuditAction::PlanTaskReported, &plan, &what);
        entry.outcome = Some(outcome);
        entry.member.clone_from(&step.member_id);
        entry.sent = json!({
            "plan": plan.id, "digest": plan.digest, "step": report.step,
            "task": task, "host": host, "result": report.result,
        });
        self.core.log.append(entry).await?;
        Ok(plan)
    }

    /// Marks the current step as claimed, and returns the text for the audit log.
    pub(super) async fn claim_step(
        &self,
        plan: &mut Plan,
        claim: &StepClaim,
        operator: &Operator,
    ) -> Result<String> {
        let (at, step) = plan.current().ok_or_else(|| wrong_state(plan))?;
        let (number, was_claimed, is_restart) = (at + 1, step.claimed, step.task == Task::Restart);
        // A plan that has seen a restart no longer waits for a person, but for the client's command.
        if plan.state != PlanState::Waiting && !(is_restart && was_claimed) {
            return Err(wrong_state(plan));
        }
        if claim.step.is_some_and(|named| named != number) {
            return Err(ControlError::WrongState {
                what: format!("this plan is at step {number}"),
                hint: "Nothing was claimed. Read the plan again to see its state.",
            });
        }
        if was_claimed && !claim.take_over {
            return Err(ControlError::WrongState {
                what: "another client carries out this step".to_owned(),
                hint: "If its command no longer runs, pause the plan and resume it.",
            });
        }
        let mut maintenance = None;
        if is_restart {
            let own = self
                .read_facts(plan)
                .await?
                .and_then(|facts| facts.maintenance);
            let preview = own
                .as_ref()
                .map(|own| self.maintenance.judge_in_turn(own, operator));
            if let Some(cause) = preview.and_then(|preview| refusal(plan, &preview)) {
                return Err(ControlError::WrongState {
                    what: format!(
                        "the member may not stop now: {}",
                        cause.trim_end_matches('.')
                    ),
                    hint: "Claim the step again later.",
                });
            }
            let id = maintenance.insert(own.map(|own| own.id).unwrap_or_default());
            self.maintenance
                .begin_command(id, was_claimed, claim.boot_id.clone())
                .await?;
        }
        let mut place = String::new();
        if let Some(step) = plan.steps.get_mut(at) {
            step.claimed = true;
            step.maintenance = maintenance.or(step.maintenance.take());
            if let Some(task) = &mut step.machine_task {
                // The proof begins again, so the machine must not take an earlier restart for this one.
                task.attempt += u32::from(is_restart && !was_claimed);
                place = format!(" on {}", task.member.host);
            }
        }
        let verb = if was_claimed {
            "continues"
        } else {
            "carries out"
        };
        Ok(format!("a client {verb} step {number}{place}."))
    }
}

/// Auditors read it, so it has the title of the step instead of the name of the task.
fn report_text(report: TaskReport, title: &str, host: Option<&str>) -> String {
    let part = match report.part {
        Some(TaskPart::Before) => "the user's command before ",
        Some(TaskPart::Start) => "the start of the member in ",
        Some(TaskPart::Unseal) => "the unsealing in ",
        None => "",
    };
    let place = host.filter(|host| !title.split(' ').any(|word| word == *host));
    let place = place.map(|host| format!(" on {host}")).unwrap_or_default();
    let result = match report.result {
        TaskResult::Succeeded => "succeeded",
        TaskResult::Failed => "failed",
        TaskResult::Unknown => "has an unknown result",
        TaskResult::Gone => "did not run, because the user declared the host permanently lost",
    };
    format!(
        "the client reports that {part}step {} ({title}){place} {result}.",
        report.step
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn report_names_step_and_host_in_words() {
        let mut report = TaskReport {
            step: 7,
            part: None,
            result: TaskResult::Gone,
        };
        assert_eq!(
            report_text(report, "Stop n2 on h2", Some("h2")),
            "the client reports that step 7 (Stop n2 on h2) did not run, because the user declared the host permanently lost."
        );
        (report.part, report.result) = (Some(TaskPart::Unseal), TaskResult::Failed);
        assert_eq!(
            report_text(report, "Restart n2", Some("h2")),
            "the client reports that the unsealing in step 7 (Restart n2) on h2 failed."
        );
    }
}
