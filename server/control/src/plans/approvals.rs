//! One approval for a whole plan. It is bound to the list of steps, so an election does not void it;
//! other members do.

use quorate_audit_log::Draft;
use quorate_domain::{
    approval::{Approval, ApprovalContext, Objection, Stage},
    audit::Outcome,
    permission::Permission,
    plan::{self, Plan, PlanState},
};

use super::{Plans, commands::wrong_state, draft, run::Facts, store::Requester, submit::REFUSAL};
use crate::{
    ControlError, Decision, Operator, Result,
    auth::step_up::{ProofId, ProtectedAction, add_evidence},
    base::detached,
    changes::{actions::request, approvals::waiting_for},
};

enum Vote {
    Approve(Option<ProofId>),
    Deny,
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
        self.decide(Vote::Approve(None), operator, id, decision)
            .await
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
        let ProtectedAction::ApprovePlan {
            plan,
            basis,
            reason,
        } = protected_action
        else {
            return Err(ControlError::Internal {
                doing: "approving what is no plan",
            });
        };
        let decision = Decision {
            reason: reason.clone().unwrap_or_default(),
            digest: Some(basis.clone()),
        };
        self.decide(Vote::Approve(Some(proof)), operator, plan, &decision)
            .await
    }

    /// Denies another person's plan, which cancels it. Needs a reason.
    ///
    /// # Errors
    /// As [`Plans::approve`].
    pub async fn deny(&self, operator: &Operator, id: &str, decision: &Decision) -> Result<Plan> {
        self.decide(Vote::Deny, operator, id, decision).await
    }

    async fn decide(
        &self,
        vote: Vote,
        operator: &Operator,
        id: &str,
        decision: &Decision,
    ) -> Result<Plan> {
        let plan = self.get(operator, id).await?;
        let needed = (Permission::Approve, Some(&plan.cluster));
        self.monitor
            .require_permission(operator, needed, REFUSAL)
            .await?;
        let mut reason = decision.reason.clone();
        if matches!(vote, Vote::Deny) {
            request::validate_reason(&mut reason, &mut None)?;
        }
        let reason = request::optional_reason(&reason)?;
        if decision
            .digest
            .as_ref()
            .is_some_and(|seen| *seen != plan.digest)
        {
            return Err(ControlError::invalid(
                "the digest belongs to another plan",
                "Read the plan again and send its `digest`, or leave the field out.",
            ));
        }
        let (plans, operator) = (self.clone(), operator.clone());
        detached("deciding on a plan", async move {
            match plans.record_vote(vote, &operator, &plan, reason).await {
                // The step-up has recorded it.
                Err(error) if !matches!(error, ControlError::StepUpNeeded { .. }) => {
                    Err(plans.refused(&operator, &plan.cluster, error).await)
                }
                other => other,
            }
        })
        .await
    }

    async fn record_vote(
        &self,
        vote: Vote,
        operator: &Operator,
        seen: &Plan,
        reason: Option<String>,
    ) -> Result<Plan> {
        let run = self.running(seen)?;
        let mut requester = run.requester.lock().await;
        let mut plan = run.plan();
        let person = self.changes.access.person(&operator.actor).await?;
        self.check_voter(&vote, &plan, &requester, &person).await?;
        let entry = |action: &str, what: &str| Draft {
            reason: reason.clone(),
            ..draft(Some(operator), action, seen, what)
        };
        let Vote::Approve(proof) = vote else {
            let mut entry = entry("plan_denied", "denied.");
            entry.outcome = Some(Outcome::Refused);
            let outcome = format!(
                "Denied by {}: {}",
                operator.actor.name,
                reason.unwrap_or_default()
            );
            return self
                .end(
                    &run,
                    &requester,
                    (PlanState::Cancelled, outcome),
                    Some(entry),
                )
                .await;
        };
        if let Some(demanded) = self.stricter_demand(&plan) {
            let outcome = format!("The rules now require {demanded} approvals.");
            self.end(&run, &requester, (PlanState::Cancelled, outcome), None)
                .await?;
            return Err(ControlError::WrongState {
                what: format!("this plan is cancelled: the rules now require {demanded} approvals"),
                hint: "Request it again.",
            });
        }
        let facts = self.read_facts(&mut plan).await?;
        let is_reliable = |it: &&Facts| it.view.leader.member.is_some();
        if facts
            .as_ref()
            .filter(is_reliable)
            .is_some_and(|it| plan::has_other_members(&plan, &it.view))
        {
            let moved = "The members have changed since the plan was requested.".to_owned();
            self.end(
                &run,
                &requester,
                (PlanState::Cancelled, moved.clone()),
                None,
            )
            .await?;
            return Err(ControlError::Moved { moved: vec![moved] });
        }
        let protected_action = ProtectedAction::ApprovePlan {
            plan: plan.id.clone(),
            basis: plan.digest.clone(),
            reason: reason.clone(),
        };
        let proved = self
            .changes
            .step_up
            .require(operator, &protected_action, proof.as_ref())
            .await?;
        let mut entry = entry("plan_approved", "approved.");
        add_evidence(&mut entry, proved.as_ref());
        let approval = Approval {
            by: operator.actor.clone(),
            at: self.core.now(),
            reason: reason.unwrap_or_default(),
            seq: self.core.log.append(entry).await?.seq,
        };
        add_approval(&mut plan, approval);
        let mut updated = requester.clone();
        updated.approved.push(person);
        self.update(&run, plan.clone(), &updated, None).await?;
        *requester = updated;
        Ok(plan)
    }

    /// How many approvals the rules require now, if that is more than when the plan was requested.
    fn stricter_demand(&self, plan: &Plan) -> Option<u32> {
        let monitor = self.monitor.clusters.get(&plan.cluster)?;
        let demanded = self.approval_demand(&monitor, plan)?.approvals;
        (demanded > plan.approvals.as_ref()?.needed).then_some(demanded)
    }

    async fn check_voter(
        &self,
        vote: &Vote,
        plan: &Plan,
        requester: &Requester,
        person: &str,
    ) -> Result<()> {
        let approvals = plan
            .approvals
            .as_ref()
            .filter(|_| plan.state == PlanState::AwaitingApproval);
        let context = ApprovalContext {
            stage: Stage::Waiting,
            until: approvals.ok_or_else(|| wrong_state(plan))?.until,
            requester: &requester.person,
            approved: &requester.approved,
        };
        let objection = match vote {
            Vote::Approve(_) => context.approval_objection(person, self.core.now()),
            Vote::Deny => context.decision_objection(person, self.core.now()),
        };
        match objection {
            Some(Objection::NotWaiting | Objection::TooLate) => Err(ControlError::WrongState {
                what: "this plan was not approved in time".to_owned(),
                hint: "Request it again.",
            }),
            Some(Objection::OwnRequest) => Err(ControlError::OwnRequest),
            Some(Objection::AlreadyApproved) => Err(ControlError::AlreadyApproved),
            None if matches!(vote, Vote::Deny) => Ok(()),
            None => {
                self.changes
                    .require_another_person(person, &requester.person, &requester.approved)
                    .await
            }
        }
    }
}

fn add_approval(plan: &mut Plan, approval: Approval) {
    let Some(approvals) = &mut plan.approvals else {
        return;
    };
    approvals.given.push(approval);
    let is_last = approvals.given.len() >= usize::try_from(approvals.needed).unwrap_or(usize::MAX);
    plan.waiting_for = (!is_last).then(|| waiting_for(approvals));
    if is_last {
        plan.state = PlanState::Running;
    }
}
