//! Pause, resume, cancel, confirm, skip and claim. They need the permissions of the plan itself.

use std::sync::Arc;

use quorate_audit_log::Draft;
use quorate_domain::{maintenance::Sighting, plan, plan::Next};
use quorate_model::{
    ChangeState, Plan, PlanRequest, PlanState, StepClaim, Task, audit::AuditAction,
};

use super::{PlanRun, Plans, draft};
use crate::{
    ControlError, Decision, Operator, Result,
    approvals::{Requester, Subject},
    auth::step_up::{ProofId, ProtectedAction, add_evidence, steps_of},
    base::detached,
    monitor::POLL_WAIT,
};

pub(super) enum PlanCommand {
    Pause,
    Resume(Option<ProofId>),
    Cancel,
    /// With the number of the step, from 1.
    Confirm(Option<usize>),
    Skip(Option<usize>),
    Claim(StepClaim),
}

impl Plans {
    /// Starts no further step, and frees the cluster for other changes. A running change goes on.
    ///
    /// # Errors
    /// `NotFound`, `NotAllowed`, `Invalid`, `WrongState`, `AuditUnavailable`, `Store`.
    pub async fn pause(&self, operator: &Operator, id: &str, decision: &Decision) -> Result<Plan> {
        self.command(PlanCommand::Pause, operator, id, decision)
            .await
    }

    /// Continues a paused plan on behalf of `operator`, with the step-up and the approvals that its remaining
    /// steps need now. A change whose result is still unknown is requested again.
    ///
    /// # Errors
    /// As [`Plans::pause`]; `StepUpNeeded`.
    pub async fn resume(&self, operator: &Operator, id: &str, decision: &Decision) -> Result<Plan> {
        self.command(PlanCommand::Resume(None), operator, id, decision)
            .await
    }

    /// Like [`Plans::resume`], with a step-up proof for exactly this request, which it consumes.
    ///
    /// # Errors
    /// Those of [`Plans::resume`].
    pub async fn resume_with_proof(
        &self,
        operator: &Operator,
        proof: ProofId,
        protected_action: &ProtectedAction,
    ) -> Result<Plan> {
        let (id, decision) = Decision::of_proof(protected_action)?;
        self.command(PlanCommand::Resume(Some(proof)), operator, id, &decision)
            .await
    }

    /// Ends the plan. Nothing is rolled back.
    ///
    /// # Errors
    /// As [`Plans::pause`].
    pub async fn cancel(&self, operator: &Operator, id: &str, decision: &Decision) -> Result<Plan> {
        self.command(PlanCommand::Cancel, operator, id, decision)
            .await
    }

    /// Starts a proposal, or confirms that the current manual step was carried out. With `step`, its number from 1, a late
    /// confirmation cannot count for the restart of the next member. It is refused if a fresh poll contradicts it.
    ///
    /// # Errors
    /// As [`Plans::pause`]; for a proposal, as [`Plans::submit`].
    pub async fn confirm(
        &self,
        operator: &Operator,
        id: &str,
        step: Option<usize>,
        decision: &Decision,
    ) -> Result<Plan> {
        self.command(PlanCommand::Confirm(step), operator, id, decision)
            .await
    }

    /// Goes on without the current manual step, and records that. `step` is as for [`Plans::confirm`].
    ///
    /// # Errors
    /// As [`Plans::pause`].
    pub async fn skip(
        &self,
        operator: &Operator,
        id: &str,
        step: Option<usize>,
        decision: &Decision,
    ) -> Result<Plan> {
        self.command(PlanCommand::Skip(step), operator, id, decision)
            .await
    }

    /// Claims the step that the plan waits for, by default once. A command that two clients run could stop a
    /// member again after its maintenance has ended.
    ///
    /// # Errors
    /// As [`Plans::pause`].
    pub async fn claim(
        &self,
        operator: &Operator,
        id: &str,
        claim: StepClaim,
        decision: &Decision,
    ) -> Result<Plan> {
        self.command(PlanCommand::Claim(claim), operator, id, decision)
            .await
    }

    /// Pauses all running plans, and returns their number.
    pub(crate) async fn pause_all(&self, operator: &Operator, reason: &str) -> Result<usize> {
        let mut active = self.all_open();
        active.retain(|plan| plan.state.is_active());
        for plan in &active {
            self.carry_out(PlanCommand::Pause, operator, plan, Some(reason.to_owned()))
                .await?;
        }
        Ok(active.len())
    }

    async fn command(
        &self,
        command: PlanCommand,
        operator: &Operator,
        id: &str,
        decision: &Decision,
    ) -> Result<Plan> {
        let plan = self.get(operator, id).await?;
        self.require_permissions(operator, &plan).await?;
        decision.validate(Subject::Plan(&plan))?;
        let reason = decision.audited_reason();
        if plan.state == PlanState::Proposed
            && matches!(
                command,
                PlanCommand::Confirm(None | Some(1)) | PlanCommand::Resume(_)
            )
        {
            let request = PlanRequest {
                goal: plan.goal,
                group: None,
                revision: None,
                digest: Some(plan.digest),
                reason: reason.unwrap_or(plan.reason),
                ticket: None,
            };
            return self.submit(operator, plan.cluster.as_str(), &request).await;
        }
        let plans = self.clone();
        let operator = operator.clone();
        detached("changing a plan", async move {
            let done = plans.carry_out(command, &operator, &plan, reason).await;
            match done {
                Err(error @ ControlError::WrongState { .. }) => {
                    Err(plans.refused(&operator, &plan.cluster, error).await)
                }
                other => other,
            }
        })
        .await
    }

    pub(super) async fn carry_out(
        &self,
        command: PlanCommand,
        operator: &Operator,
        seen: &Plan,
        reason: Option<String>,
    ) -> Result<Plan> {
        let run = self.running(seen)?;
        let mut requester = run.requester.lock().await;
        let mut plan = run.plan();
        let entry = |action: AuditAction, what: &str| Draft {
            reason: reason.clone(),
            ..draft(Some(operator), action, &run.plan(), what)
        };
        let entry = match (command, plan.state) {
            (PlanCommand::Cancel, state) if !state.is_final() => {
                let outcome = format!("Cancelled by {}.", operator.actor.name);
                let entry = entry(AuditAction::PlanCancelled, "cancelled.");
                return self
                    .end(&run, &requester, PlanState::Cancelled, outcome, Some(entry))
                    .await;
            }
            (PlanCommand::Pause, state) if state.is_active() => {
                plan.state = PlanState::Paused;
                plan.waiting_for = Some(match &reason {
                    Some(reason) => format!("Paused by {}: {reason}", operator.actor.name),
                    None => format!("Paused by {}.", operator.actor.name),
                });
                entry(AuditAction::PlanPaused, "paused.")
            }
            (PlanCommand::Resume(proof), PlanState::Paused) => {
                let entry = entry(AuditAction::PlanResumed, "resumed.");
                *requester = self
                    .take_over(&mut plan, operator, proof.as_ref(), entry)
                    .await?;
                self.show(&run, plan.clone());
                return Ok(plan);
            }
            (PlanCommand::Confirm(step), PlanState::Running | PlanState::Waiting) => {
                let hint = "Nothing was confirmed. Read the plan again to see its state.";
                let step = require_step(&plan, step.unwrap_or(position(seen) + 1), hint)?;
                let what = format!("step {step} was confirmed.");
                let entry = entry(AuditAction::PlanConfirmed, &what);
                self.confirm_step(&mut plan, operator).await?;
                entry
            }
            (
                PlanCommand::Skip(step),
                PlanState::Running | PlanState::Waiting | PlanState::Paused,
            ) => {
                let hint = "Nothing was skipped. Read the plan again to see its state.";
                let step = require_step(&plan, step.unwrap_or(position(seen) + 1), hint)?;
                let text = self.skip_step(&mut plan).await?;
                let what = format!("step {step} was skipped: {text}.");
                entry(AuditAction::PlanStepSkipped, &what)
            }
            (PlanCommand::Claim(claim), state) if state.is_active() => {
                let what = self.claim_step(&mut plan, &claim, operator).await?;
                entry(AuditAction::PlanStepClaimed, &what)
            }
            _ => return Err(wrong_state(&plan)),
        };
        self.update(&run, plan.clone(), &requester, Some(entry))
            .await?;
        Ok(plan)
    }

    /// Resuming is a request for the remaining steps. Saves the plan, and returns its new requester.
    async fn take_over(
        &self,
        plan: &mut Plan,
        operator: &Operator,
        proof: Option<&ProofId>,
        mut entry: Draft,
    ) -> Result<Requester> {
        let protected_action = ProtectedAction::ResumePlan {
            cluster: plan.cluster.clone(),
            plan: plan.id.clone(),
            basis: plan.digest.clone(),
            reason: entry.reason.clone(),
            title: plan.title.clone(),
            verbs: plan::remaining_verbs(plan),
            steps: steps_of(plan),
        };
        let proved = self
            .changes
            .step_up
            .require(operator, &protected_action, proof)
            .await?;
        add_evidence(&mut entry, proved.as_ref());
        let requester = Requester::of(&self.changes.access, operator).await?;
        let change = self.read_facts(plan).await?.and_then(|facts| facts.change);
        plan::resume(
            plan,
            change.is_some_and(|change| change.state == ChangeState::Unknown),
        );
        plan.resumed_by = Some(operator.actor.clone());
        self.authorize(plan, &requester).await?;
        self.save_authorized(plan, &requester, entry, None).await?;
        Ok(requester)
    }

    async fn confirm_step(&self, plan: &mut Plan, operator: &Operator) -> Result<()> {
        let not_possible = || ControlError::WrongState {
            what: "the current step of this plan cannot be confirmed".to_owned(),
            hint: "It continues by itself when the cluster shows its result.",
        };
        let (_, step) = plan.current().ok_or_else(not_possible)?;
        let can_be_confirmed = match step.task {
            Task::StartNode { .. } | Task::StopNode | Task::Restart => true,
            Task::Recover { step, .. } if step.can_be_confirmed() => true,
            _ => step.needs_confirmation,
        };
        if !can_be_confirmed {
            return Err(not_possible());
        }
        let is_restart = step.task == Task::Restart;
        let hint = if step.can_be_skipped() {
            "Carry out the step first. To go on without it, skip it: on the page of the plan, or with `quorate ctl plan skip` and its ID."
        } else {
            "Run the command of the step on its machine first."
        };
        // A recovery probes its nodes each time.
        let monitor = self
            .monitor
            .monitor_of(&plan.cluster, step.group.as_deref());
        if let Some(monitor) = monitor.filter(|_| plan.recovery.is_none()) {
            monitor.poll(POLL_WAIT).await;
        }
        let facts = self.read_facts(plan).await?.ok_or_else(not_possible)?;
        let own = facts.maintenance.as_ref().filter(|_| is_restart);
        if let Some(own) = own
            && let Some(what) = self
                .maintenance
                .contradiction(own, Sighting::against_restart)
                .await
        {
            return Err(ControlError::contradicted(&what, hint));
        }
        if let Some(what) = facts.contradiction(plan).await {
            return Err(ControlError::contradicted(&what, hint));
        }
        if is_restart {
            let id = &own.ok_or_else(not_possible)?.id;
            return self.maintenance.confirm_restart(operator, id).await;
        }
        facts.with(|evidence| plan::advance(plan, &Next::Finish(None), evidence, self.core.now()));
        Ok(())
    }

    /// Returns the text of the step. The member of a skipped restart stays reserved until it is back.
    async fn skip_step(&self, plan: &mut Plan) -> Result<String> {
        let current = plan.current().filter(|(_, step)| step.can_be_skipped());
        let (_, step) = current.ok_or_else(|| ControlError::WrongState {
            what: "the current step of this plan cannot be skipped".to_owned(),
            hint: "The later steps are not safe without it. Wait for it, carry it out, or cancel the plan.",
        })?;
        let (text, is_claimed) = (step.text.clone(), step.claimed);
        let own = self
            .read_facts(plan)
            .await?
            .and_then(|facts| facts.maintenance);
        // Its command could stop this member while the plan stops the next one.
        if is_claimed && own.is_none_or(|own| own.released_at.is_none()) {
            return Err(ControlError::WrongState {
                what: "a client carries out this step".to_owned(),
                hint: "If its command no longer runs, pause the plan and resume it. Then skip the step.",
            });
        }
        plan::skip(plan, self.core.now());
        Ok(text)
    }

    pub(super) fn running(&self, plan: &Plan) -> Result<Arc<PlanRun>> {
        let run = self.open.lock().get(&plan.id).cloned();
        run.ok_or_else(|| wrong_state(plan))
    }
}

fn position(plan: &Plan) -> usize {
    plan.current().map_or(plan.steps.len(), |(at, _)| at)
}

/// Returns `number` if it is that of the current step.
fn require_step(plan: &Plan, number: usize, hint: &'static str) -> Result<usize> {
    let current = position(plan) + 1;
    if number == current {
        return Ok(number);
    }
    Err(ControlError::WrongState {
        what: format!("this plan is at step {current}, not {number}"),
        hint,
    })
}

pub(super) fn wrong_state(plan: &Plan) -> ControlError {
    let state = match plan.state {
        PlanState::Proposed => "is only proposed",
        PlanState::AwaitingApproval => "is waiting for approval",
        PlanState::Running | PlanState::Waiting => "is running",
        PlanState::Paused => "is paused",
        PlanState::Succeeded | PlanState::Stopped | PlanState::Cancelled | PlanState::Denied => {
            "has ended"
        }
    };
    ControlError::WrongState {
        what: format!("this plan {state}"),
        hint: "Nothing was done. Read the plan again to see its state.",
    }
}
