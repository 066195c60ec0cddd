//! Saves a plan after the checks of a change: permission, fresh poll, the state that the caller saw,
//! step-up, audit entry.

use std::sync::Arc;

use quorate_audit_report::RecordedJob;
use quorate_domain::{plan, text};
use quorate_model::{
    AuthMethod, Check, ClusterName, ClusterView, Goal, Level, Permission, Plan, PlanRequest,
    PlanState, ReasonCode, Verb, audit::AuditAction, is_control_or_bidi,
};
use serde_json::json;

use super::{
    PlanRun, Plans,
    commands::wrong_state,
    draft, permissions,
    preview::{read_upgrade_conditions, validate_goal},
};
use crate::{
    ControlError, Operator, Result,
    approvals::{Requester, idempotency::IdempotencyKey},
    auth::step_up::{ProofId, ProtectedAction, add_evidence, steps_of},
    base::{detached, new_id},
    changes::{actions::request, running::audited_state},
    monitor::{ClusterMonitor, POLL_WAIT},
};

impl Plans {
    /// Plans again, compares with what the caller saw, records the plan and starts it, unless it needs
    /// approval.
    ///
    /// # Errors
    /// Those of [`Plans::preview`]; `NotAllowed`, `Moved`, `StepUpNeeded`, `AuditUnavailable`, `Store`.
    pub async fn submit(
        &self,
        operator: &Operator,
        cluster: &str,
        request: &PlanRequest,
    ) -> Result<Plan> {
        self.submit_with_key(operator, cluster, request, None).await
    }

    /// Like [`Plans::submit`]. A repeated request with the same idempotency key returns the first plan.
    ///
    /// # Errors
    /// Those of [`Plans::submit`]; `KeyReused`.
    pub async fn submit_with_key(
        &self,
        operator: &Operator,
        cluster: &str,
        request: &PlanRequest,
        key: Option<&str>,
    ) -> Result<Plan> {
        let content = json!([cluster, request]);
        let key = key.map(|key| IdempotencyKey::new(Some(&operator.actor), key, &content));
        let submit = self.clone().record(
            operator.clone(),
            cluster.into(),
            request.clone(),
            None,
            key.transpose()?,
        );
        detached("submitting a plan", submit).await
    }

    /// Like [`Plans::submit`], with a step-up proof for exactly this request, which it consumes.
    ///
    /// # Errors
    /// Those of [`Plans::submit`].
    pub async fn submit_with_proof(
        &self,
        operator: &Operator,
        proof: ProofId,
        protected_action: &ProtectedAction,
    ) -> Result<Plan> {
        let doing = "submitting a plan";
        let ProtectedAction::Plan {
            cluster, request, ..
        } = protected_action
        else {
            return Err(ControlError::Internal { doing });
        };
        let submit = self.clone().record(
            operator.clone(),
            cluster.clone(),
            (**request).clone(),
            Some(proof),
            None,
        );
        detached(doing, submit).await
    }

    async fn record(
        self,
        operator: Operator,
        cluster: ClusterName,
        mut request: PlanRequest,
        proof: Option<ProofId>,
        key: Option<IdempotencyKey>,
    ) -> Result<Plan> {
        let lease = self.monitor.clusters.lease(&cluster);
        let monitor = self
            .monitor_of(&operator, cluster.as_str(), request.group.as_deref())
            .await?;
        let _lease = lease?;
        // Every plan needs at least this.
        self.monitor
            .require_permission(
                &operator,
                Permission::Act(Verb::Transfer),
                Some(&cluster),
                AuditAction::Plan,
            )
            .await?;
        validate_request(&mut request)?;
        let proposal = match self.proposal_for(&cluster, &request, &operator) {
            Ok(proposal) => proposal,
            Err(error) => return Err(self.refused(&operator, &cluster, error).await),
        };
        let is_recovery = matches!(request.goal, Goal::Recover { .. });
        if is_recovery {
            self.require_recover(&operator, &cluster).await?;
        }
        read_upgrade_conditions(&monitor, &request.goal).await;
        let mut deciding = Some(monitor.decision_lock.lock().await);
        if let Some(first) = self.repeated(&operator, key.as_ref()).await? {
            return Ok(first);
        }
        monitor.poll(POLL_WAIT).await;
        let view = monitor.view(self.core.now());
        let seen = audited_state(&view, &[]);
        let mut plan = match self.check(&operator, &monitor, view, &request).await {
            Ok(plan) => plan,
            Err(error) => return Err(self.refused(&operator, &cluster, error).await),
        };
        self.require_permissions(&operator, &plan).await?;
        if let Some(run) = &proposal
            && let Err(error) = self.review_proposal(run, &plan).await
        {
            return Err(self.refused(&operator, &cluster, error).await);
        }
        // A proof is for the steps that its page has shown.
        request.digest = Some(plan.digest.clone());
        let protected_action = ProtectedAction::Plan {
            cluster: cluster.clone(),
            request: Box::new(request.clone()),
            title: plan.title.clone(),
            verbs: plan::verbs(&plan),
            steps: steps_of(&plan),
        };
        let proved = self
            .changes
            .step_up
            .require(&operator, &protected_action, proof.as_ref())
            .await?;
        let requester = Requester::of(&self.changes.access, &operator).await?;
        let submitting = self.submitting.try_lock();
        // A recovery, this one or another, waits for work that may need the cluster's lock to end.
        deciding.take_if(|_| is_recovery || submitting.is_err());
        let _submitting = match submitting {
            Ok(held) => held,
            Err(_) => self.submitting.lock().await,
        };
        if let Some(first) = self.repeated(&operator, key.as_ref()).await? {
            return Ok(first);
        }
        self.begin(&mut plan, &requester, request).await?;
        // Its task must not withdraw it in the meantime.
        let mut proposer = match &proposal {
            Some(run) => Some(run.requester.lock().await),
            None => None,
        };
        if let Some(proposed) = proposal.as_ref().map(|run| run.plan()) {
            if proposed.state != PlanState::Proposed {
                return Err(wrong_state(&proposed));
            }
            plan.id = proposed.id;
            plan.command = proposed.command;
        }
        let what = match plan.steps.len() {
            1 => "requested, with 1 step.".to_owned(),
            steps => format!("requested, with {steps} steps."),
        };
        let mut draft = draft(Some(&operator), AuditAction::PlanRequested, &plan, &what);
        draft.reason = Some(plan.reason.clone());
        draft.seen = seen;
        let steps = steps_of(&plan);
        draft.sent = json!({
            "plan": plan.id, "digest": plan.digest, "goal": plan.goal, "steps": steps,
            "job": RecordedJob::of_plan(&plan),
        });
        add_evidence(&mut draft, proved.as_ref());
        self.save_authorized(&mut plan, &requester, draft, key.as_ref())
            .await?;
        match proposal.as_ref().zip(proposer.as_deref_mut()) {
            Some((run, proposer)) => {
                *proposer = requester;
                self.show(run, plan.clone());
            }
            None => self.spawn(plan.clone(), requester),
        }
        Ok(plan)
    }

    pub(super) fn spawn(&self, plan: Plan, requester: Requester) {
        super::activity::record_plan(&self.monitor, None, &plan);
        let run = self.add(plan, requester);
        self.core.loops.spawn(self.clone().run(run));
    }

    /// The proposal that a person starts with `request`. Only a policy may have its goal otherwise.
    fn proposal_for(
        &self,
        cluster: &ClusterName,
        request: &PlanRequest,
        operator: &Operator,
    ) -> Result<Option<Arc<PlanRun>>> {
        if !matches!(request.goal, Goal::Reshape { .. })
            || operator.actor.means == AuthMethod::Policy
        {
            return Ok(None);
        }
        let is_meant = |plan: &Plan| {
            (plan.state, &plan.cluster, &plan.group)
                == (PlanState::Proposed, cluster, &request.group)
                && (&plan.goal, Some(&plan.digest)) == (&request.goal, request.digest.as_ref())
        };
        match self.all_open().into_iter().find(is_meant) {
            Some(proposal) => self.running(&proposal).map(Some),
            None => Err(ControlError::WrongState {
                what: "the policy does not propose this plan".to_owned(),
                hint: "Nothing was done. Read the cluster again to see what its policy wants.",
            }),
        }
    }

    async fn repeated(
        &self,
        operator: &Operator,
        key: Option<&IdempotencyKey>,
    ) -> Result<Option<Plan>> {
        let Some(key) = key else { return Ok(None) };
        match key.earlier(&self.table.database).await? {
            Some(id) => self.get(operator, &id).await.map(Some),
            None => Ok(None),
        }
    }

    /// Turns a preview into a plan that runs or awaits approval. The caller holds `submitting`.
    async fn begin(
        &self,
        plan: &mut Plan,
        requester: &Requester,
        request: PlanRequest,
    ) -> Result<()> {
        let operator = requester.operator();
        if let Some(other) = self.blocking_plan(plan) {
            let checks = vec![Check::new(
                Level::Refuse,
                ReasonCode::PlanRunning,
                text::plan_is_open(&other.title),
            )];
            return Err(self
                .refused(&operator, &plan.cluster, ControlError::Refused { checks })
                .await);
        }
        plan.id = new_id();
        plan.created_at = Some(self.core.now());
        plan.reason = request.reason;
        plan.ticket = request.ticket;
        plan.requested_by = Some(operator.actor.clone());
        self.authorize(plan, requester).await?;
        if plan.state == PlanState::AwaitingApproval {
            self.approvals
                .require_room(&plan.cluster, requester)
                .await?;
        } else if plan.recovery.is_some() {
            self.clear_for_recovery(plan, &operator).await?;
        }
        Ok(())
    }

    /// Refuses if `now` has warnings that its proposal lacks. The proposal has them from then on.
    async fn review_proposal(&self, run: &PlanRun, now: &Plan) -> Result<()> {
        let _unchanged = run.requester.lock().await;
        let mut proposed = run.plan();
        let moved = plan::new_warnings(&proposed.checks, &now.checks);
        if moved.is_empty() || proposed.state != PlanState::Proposed {
            return Ok(());
        }
        proposed.checks.clone_from(&now.checks);
        self.show(run, proposed);
        Err(ControlError::Moved { moved })
    }

    async fn check(
        &self,
        operator: &Operator,
        monitor: &Arc<ClusterMonitor>,
        view: ClusterView,
        request: &PlanRequest,
    ) -> Result<Plan> {
        let moved = |text: String| Err(ControlError::Moved { moved: vec![text] });
        if let Some((previewed, now)) = request.revision.as_ref().zip(view.revision.as_ref())
            && previewed != now.as_str()
        {
            return moved(text::moved_membership(previewed, now.as_str()));
        }
        let mut plan = self.propose(monitor, view, &request.goal).await?;
        self.check_reboots(operator, &mut plan).await?;
        let plan = self.previews.recognize(plan, request.digest.as_deref());
        match &request.digest {
            Some(previewed) if *previewed != plan.digest => moved(
                "The members, the steps or the warnings are no longer those of the preview."
                    .to_owned(),
            ),
            // The preview of a recovery is also the runbook for a cluster that needs none.
            _ if plan.checks.iter().any(|check| check.level == Level::Refuse) => {
                Err(ControlError::Refused {
                    checks: plan.checks,
                })
            }
            _ => Ok(plan),
        }
    }

    /// The plan that must end before `plan` can start. A recovery cancels all plans but another recovery.
    pub(super) fn blocking_plan(&self, plan: &Plan) -> Option<Plan> {
        self.all_open().into_iter().find(|other| {
            let blocks = if plan.recovery.is_some() {
                other.recovery.is_some()
            } else {
                other.has_started()
            };
            blocks && other.id != plan.id && super::overlaps(other, plan)
        })
    }

    pub(super) async fn require_permissions(&self, operator: &Operator, plan: &Plan) -> Result<()> {
        for permission in permissions(plan) {
            self.monitor
                .require_permission(operator, permission, Some(&plan.cluster), AuditAction::Plan)
                .await?;
        }
        Ok(())
    }

    pub(super) async fn require_recover(
        &self,
        operator: &Operator,
        cluster: &ClusterName,
    ) -> Result<()> {
        self.monitor
            .require_permission(
                operator,
                Permission::Act(Verb::Recover),
                Some(cluster),
                AuditAction::Plan,
            )
            .await
    }

    /// Records that a request is refused because of `error`, and returns `error`.
    pub(super) async fn refused(
        &self,
        operator: &Operator,
        cluster: &ClusterName,
        error: ControlError,
    ) -> ControlError {
        let mut draft =
            quorate_audit_log::Draft::refusal(operator, AuditAction::Plan, error.audit_text());
        draft.cluster = Some(cluster.clone());
        self.core.refused(draft).await;
        error
    }

    pub(super) async fn monitor_of(
        &self,
        operator: &Operator,
        cluster: &str,
        group: Option<&str>,
    ) -> Result<Arc<ClusterMonitor>> {
        match group {
            Some(_) => self.monitor.changeable(operator, cluster, group).await,
            None => self.monitor.visible(operator, cluster),
        }
    }
}

fn validate_request(request: &mut PlanRequest) -> Result<()> {
    validate_goal(&request.goal)?;
    request::validate_reason(&mut request.reason, &mut request.ticket)?;
    match request.digest.as_ref().or(request.revision.as_ref()) {
        Some(_)
            if request.revision.as_ref().is_some_and(|revision| {
                revision.len() > 256 || revision.contains(is_control_or_bidi)
            }) =>
        {
            Err(ControlError::invalid(
                "the revision is not valid",
                "Send the revision of the cluster's view.",
            ))
        }
        Some(_) => Ok(()),
        None => Err(ControlError::invalid(
            "revision and digest are both missing",
            "Send the revision of the view, or the digest of the preview, on which your decision is based.",
        )),
    }
}
