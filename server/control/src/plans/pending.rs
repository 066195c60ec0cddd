//! A plan that waits for approval: before its first step, or later if its approvals no longer meet the rules.
//! They are bound to the list of steps, so an election does not void them. Other members do, as do a new warning,
//! an upgrade that is now forbidden, and the return or the failure of a member that leaves.

use std::{collections::BTreeSet, time::Duration};

use async_trait::async_trait;
use quorate_audit_log::Draft;
use quorate_domain::{approval::Stage, plan};
use quorate_model::{Approvals, ClusterView, Plan, PlanState, PlanStepState, audit::AuditAction};
use serde_json::Value;

use super::{PlanRun, Plans, draft, preview::read_upgrade_conditions};
use crate::{
    Decision, Operator, Result,
    approvals::{
        Pending, RecordedEnd, Requester, Subject, Vote, idempotency::IdempotencyKey, waiting_for,
    },
    auth::step_up::{ProofId, ProtectedAction},
    base::detached,
    changes::running::audited_state,
    monitor::POLL_WAIT,
};

/// A recovery that holds `submitting` may be waiting to cancel the plan that wants it.
const SUBMITTING_WAIT: Duration = Duration::from_secs(2);

/// The caller holds the lock of `requester`.
struct PendingPlan<'a> {
    plans: &'a Plans,
    run: &'a PlanRun,
    requester: &'a Requester,
    plan: Plan,
}

impl Plans {
    /// Approves another person's plan. The last required approval starts it.
    ///
    /// # Errors
    /// `NotFound`, `NotAllowed`, `Invalid`, `WrongState`, `OwnRequest`, `AlreadyApproved`,
    /// `AnotherPersonNeeded`, `Moved` (this cancels the plan), `StepUpNeeded`, `AuditUnavailable`, `Store`.
    pub async fn approve(
        &self,
        operator: &Operator,
        id: &str,
        decision: &Decision,
    ) -> Result<Plan> {
        self.vote(id, Vote::approve(operator, decision, None)).await
    }

    /// Like [`Plans::approve`], with a step-up proof for exactly this approval, which it consumes.
    ///
    /// # Errors
    /// Those of [`Plans::approve`].
    pub async fn approve_with_proof(
        &self,
        operator: &Operator,
        proof: ProofId,
        protected_action: &ProtectedAction,
    ) -> Result<Plan> {
        let (id, decision) = Decision::of_proof(protected_action)?;
        self.vote(id, Vote::approve(operator, &decision, Some(proof)))
            .await
    }

    /// Denies another person's plan. This is final, and needs a reason.
    ///
    /// # Errors
    /// As [`Plans::approve`].
    pub async fn deny(&self, operator: &Operator, id: &str, decision: &Decision) -> Result<Plan> {
        self.vote(id, Vote::deny(operator, decision)).await
    }

    async fn vote(&self, id: &str, vote: Vote) -> Result<Plan> {
        let plans = self.clone();
        let plan = self.get(&vote.operator, id).await?;
        detached("deciding on a plan", async move {
            plans.approvals.admit(Subject::Plan(&plan), &vote).await?;
            let run = plans.running(&plan)?;
            let requester = run.requester.lock().await;
            plans
                .approvals
                .vote(&mut plans.pending(&run, &requester), &vote)
                .await?;
            Ok(run.plan())
        })
        .await
    }

    fn pending<'a>(&'a self, run: &'a PlanRun, requester: &'a Requester) -> PendingPlan<'a> {
        PendingPlan {
            plans: self,
            run,
            requester,
            plan: run.plan(),
        }
    }

    /// Comes before each decision of the executor, because a reload may have changed the rules.
    pub(super) async fn apply_approval_rules(
        &self,
        run: &PlanRun,
        requester: &Requester,
    ) -> Result<()> {
        let mut pending = self.pending(run, requester);
        self.approvals.advance(&mut pending).await?;
        let mut plan = pending.plan;
        if plan.state.is_active()
            && self
                .approvals
                .unmet_requirement(Subject::Plan(&plan))
                .is_some()
        {
            self.authorize(&mut plan, requester).await?;
            let what = "the rules now require more approvals for its remaining steps.";
            let entry = draft(None, AuditAction::ApprovalRequested, &plan, what);
            self.save_authorized(&mut plan, requester, entry, None)
                .await?;
            self.show(run, plan);
        }
        Ok(())
    }

    /// Lets `plan` run on behalf of `requester` if it has the approvals that the present rules require.
    /// Otherwise it awaits them. This applies to Quorate's own schedules and policies too.
    pub(super) async fn authorize(&self, plan: &mut Plan, requester: &Requester) -> Result<()> {
        plan.approvals = self
            .approvals
            .still_valid(Subject::Plan(plan), requester)
            .await?;
        plan.state = PlanState::Running;
        plan.waiting_for = None;
        if let Some(requirement) = self.approvals.unmet_requirement(Subject::Plan(plan)) {
            let mut approvals =
                Approvals::requested(requirement, plan.digest.clone(), self.core.now());
            if let Some(earlier) = plan.approvals.take() {
                approvals.given = earlier.given;
            }
            plan.state = PlanState::AwaitingApproval;
            plan.waiting_for = Some(waiting_for(&approvals));
            plan.approvals = Some(approvals);
        }
        Ok(())
    }

    /// Records and saves the result of [`Plans::authorize`].
    pub(super) async fn save_authorized(
        &self,
        plan: &mut Plan,
        requester: &Requester,
        entry: Draft,
        key: Option<&IdempotencyKey>,
    ) -> Result<()> {
        let seq = match (plan.state, &mut plan.approvals) {
            (PlanState::AwaitingApproval, Some(approvals)) => {
                self.approvals
                    .record_request(approvals, entry.clone())
                    .await?
            }
            _ => self.core.log.append(entry.clone()).await?.seq,
        };
        let saved = self.table.save_plan(plan, requester, key).await;
        if let Err(error) = &saved {
            self.core.record_not_done(entry, seq, error).await;
        }
        saved
    }

    /// Applies an end that only the audit log has, before the cluster is polled.
    pub(super) async fn apply_recorded_end(
        &self,
        plan: &mut Plan,
        requester: &Requester,
    ) -> Result<()> {
        let Some(end) = self.approvals.recorded_end(Subject::Plan(plan)).await? else {
            return Ok(());
        };
        if let Some(state) = close_request(plan, &end) {
            plan::end(plan, state, end.text, None, self.core.now());
        }
        self.table.save_plan(plan, requester, None).await
    }
}

/// Returns the state in which the plan must end. One that is half done ends only by a person's decision, and
/// is paused otherwise.
fn close_request(plan: &mut Plan, end: &RecordedEnd) -> Option<PlanState> {
    if let Some(approvals) = &mut plan.approvals {
        approvals.denied.clone_from(&end.denial);
    }
    match end.stage {
        Stage::Denied => Some(PlanState::Denied),
        Stage::Expired | Stage::Void if plan.has_started() => {
            plan.state = PlanState::Paused;
            plan.waiting_for = Some(end.text.clone());
            plan.approvals = None;
            None
        }
        _ => Some(PlanState::Cancelled),
    }
}

fn has_other_members(plan: &Plan, view: &ClusterView) -> bool {
    if plan.recovery.is_none() {
        return plan::has_other_members(plan, view);
    }
    // A recovery would leave a member running that it does not know.
    let then: BTreeSet<_> = plan
        .before
        .members
        .iter()
        .map(|member| &member.id)
        .collect();
    let now: BTreeSet<_> = view.members.iter().map(|member| &member.id).collect();
    then != now
}

#[async_trait]
impl Pending for PendingPlan<'_> {
    fn subject(&self) -> Subject<'_> {
        Subject::Plan(&self.plan)
    }

    fn requester(&self) -> Option<&Requester> {
        Some(self.requester)
    }

    /// The executor checks each step too, also if the members are unknown now.
    async fn differences(&self) -> Result<Vec<String>> {
        let plans = self.plans;
        let plan = &self.plan;
        if plan.has_started() {
            return Ok(Vec::new());
        }
        let mut moved = Vec::new();
        let group = plan.current().and_then(|(_, step)| step.group.as_deref());
        if let Some(monitor) = plans.monitor.monitor_of(&plan.cluster, group) {
            monitor.poll(POLL_WAIT).await;
            // After the poll, which finds the members to read. Not while it waits for another plan: this repeats
            // until that one ends, and the test may download a snapshot.
            if plans.blocking_plan(plan).is_none() {
                read_upgrade_conditions(&monitor, &plan.goal).await;
            }
            let view = monitor.view(plans.core.now());
            if view.leader.member.is_some() && has_other_members(plan, &view) {
                moved.push("The members have changed since the plan was requested.".to_owned());
            }
            // The picture of a plan for many groups shows only one of them.
            if plan.recovery.is_none() && group == plan.group.as_deref() {
                if view.leader.member.is_some() {
                    moved.extend(plan::moved_members(plan, &view));
                }
                moved.extend(plan::upgrade_refusals(
                    &plan.goal,
                    &view,
                    &monitor.registration(),
                ));
                // Other refusals are left to the executor, which waits until they pass.
                if let Ok(now) = plans.propose(&monitor, view, &plan.goal).await {
                    moved.extend(plan::new_warnings(&plan.checks, &now.checks));
                }
            }
        }
        if plan.recovery.is_some() {
            moved.extend(plans.new_objections(plan).await?);
            moved.extend(plans.unannounced_endings(plan));
        }
        Ok(moved)
    }

    fn cluster_state(&self) -> Value {
        let plans = self.plans;
        let plan = &self.plan;
        let monitor = plans
            .monitor
            .monitor_of(&plan.cluster, plan.group.as_deref());
        monitor.map_or(Value::Null, |monitor| {
            audited_state(&monitor.view(plans.core.now()), &[])
        })
    }

    async fn save(&mut self, approvals: Approvals) -> Result<()> {
        let plan = Plan {
            waiting_for: Some(waiting_for(&approvals)),
            approvals: Some(approvals),
            ..self.plan.clone()
        };
        self.update(plan).await
    }

    async fn start(&mut self) -> Result<Vec<String>> {
        let plans = self.plans;
        let mut plan = self.plan.clone();
        let moved = self.differences().await?;
        if !moved.is_empty() {
            return Ok(moved);
        }
        let Ok(_submitting) = tokio::time::timeout(SUBMITTING_WAIT, plans.submitting.lock()).await
        else {
            return Ok(Vec::new());
        };
        if let Some(other) = plans.blocking_plan(&plan) {
            plan.waiting_for = Some(format!(
                "This plan is approved, and waits for the end of \"{}\".",
                other.title
            ));
        } else {
            if plan.recovery.is_some() && !plan.has_started() {
                plans
                    .clear_for_recovery(&plan, &self.requester.operator())
                    .await?;
            }
            plan.state = PlanState::Running;
            plan.waiting_for = None;
            // The wait for approval does not count towards the time limit of a step.
            for step in &mut plan.steps {
                if step.state == PlanStepState::Current {
                    step.started_at = None;
                    step.holds_since = None;
                }
            }
        }
        if plan != self.plan {
            self.update(plan).await?;
        }
        Ok(Vec::new())
    }

    async fn end(&mut self, end: RecordedEnd) -> Result<()> {
        let mut plan = self.plan.clone();
        let Some(state) = close_request(&mut plan, &end) else {
            return self.update(plan).await;
        };
        let ended = self
            .plans
            .end_as(self.run, self.requester, plan, state, end.text, |_| None)
            .await;
        self.plan = self.run.plan();
        ended.map(drop)
    }
}

impl PendingPlan<'_> {
    async fn update(&mut self, plan: Plan) -> Result<()> {
        self.plans
            .update(self.run, plan.clone(), self.requester, None)
            .await?;
        self.plan = plan;
        Ok(())
    }
}
