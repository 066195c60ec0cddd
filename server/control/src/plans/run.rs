//! The task of an open plan: collects the evidence about its current step, asks the executor, and
//! starts what it decides.

use std::{sync::Arc, time::Duration};

use quorate_audit_log::Draft;
use quorate_audit_report::RecordedJob;
use quorate_domain::{
    plan,
    plan::{Next, StepChange, StepEvidence, Work},
};
use quorate_model::{
    Action, AuthMethod, Change, ChangeState, ClusterView, Expectation, Goal, Maintenance,
    MaintenanceEnd, MaintenanceRequest, MaintenanceTarget, MemberId, NodeProbe, PartOf, Plan,
    PlanState, PlanStep, PlanStepKind, RecoveryStep, StepState, StopReason, Task, Timestamp, Verb,
    WaitReason, audit::AuditAction,
};

use super::{
    PlanRun, Plans, draft,
    maintenance::{LONGEST_MS, MAX_FAILED_TRANSFERS, SHORTEST_MS, is_failed_transfer},
    permissions,
};
use crate::{
    ChangeParameters, ControlError, Operator, Result,
    approvals::Requester,
    changes::{actions::Mandate, running::audited_state},
    monitor::ClusterMonitor,
};

const CHECK_EVERY: Duration = Duration::from_millis(300);
/// The pause after an error, such as a refused change.
const RETRY_AFTER: Duration = Duration::from_secs(3);
const CONNECT_WITHIN: Duration = Duration::from_secs(2);

/// What was read for one decision.
pub(super) struct StepFacts {
    monitor: Arc<ClusterMonitor>,
    pub(super) view: ClusterView,
    pub(super) change: Option<StepChange>,
    pub(super) maintenance: Option<Maintenance>,
    is_listening: bool,
    pub(super) probes: Vec<NodeProbe>,
    has_upload: bool,
    not_allowed: Vec<String>,
}

impl StepFacts {
    /// Records how a plan has left its cluster. One group does not show that for a whole program.
    fn add_state(&self, entry: &mut Draft) {
        if self.monitor.group == entry.group {
            entry.seen = audited_state(&self.view, &[]);
        }
    }

    /// What the cluster shows against a confirmation of the current step.
    pub(super) async fn contradiction(&self, plan: &Plan) -> Option<String> {
        let client = &self.monitor.client;
        let port = match plan::awaited_address(plan).filter(|_| !self.is_listening) {
            Some(address) => client.port_state(address, CONNECT_WITHIN).await,
            None => None,
        };
        self.with(|evidence| plan::contradiction(plan, evidence, port))
    }

    pub(super) fn with<T>(&self, decide: impl FnOnce(&StepEvidence<'_>) -> T) -> T {
        self.monitor.with_group_table(|group_table| {
            decide(&StepEvidence {
                view: &self.view,
                registration: &self.monitor.registration(),
                group_table,
                change: self.change.as_ref(),
                maintenance: self.maintenance.as_ref(),
                is_listening: self.is_listening,
                probes: &self.probes,
                has_upload: self.has_upload,
                not_allowed: &self.not_allowed,
            })
        })
    }
}

impl Plans {
    pub(super) async fn run(self, run: Arc<PlanRun>) {
        let id = run.plan().id;
        while self.is_open(&id) {
            let pause = self.step(&run).await.unwrap_or_else(|error| {
                tracing::warn!(%error, plan = id, "a plan cannot go on yet");
                self.withdraw_command(&run);
                RETRY_AFTER
            });
            if !self.core.wait_unless_stopping(pause).await {
                return;
            }
        }
    }

    /// A step that could not be checked must not ask anybody to act.
    fn withdraw_command(&self, run: &PlanRun) {
        let Ok(_unchanged) = run.requester.try_lock() else {
            return;
        };
        let mut plan = run.plan();
        if plan.state == PlanState::Waiting {
            plan.state = PlanState::Running;
            plan.waiting_for = Some(
                "Quorate cannot check or save this step now. Its log has the cause.".to_owned(),
            );
            self.show(run, plan);
        }
    }

    /// Returns how long to wait until the next decision.
    async fn step(&self, run: &PlanRun) -> Result<Duration> {
        let requester = run.requester.lock().await;
        if self.core.stopping.is_cancelled() || !self.core.is_active() {
            return Ok(CHECK_EVERY * 3);
        }
        self.apply_approval_rules(run, &requester).await?;
        let before = run.plan();
        let operator = requester.operator();
        if !before.state.is_active() {
            return Ok(CHECK_EVERY * 3);
        }
        self.announce_if_automatic(&before);
        let mut plan = before.clone();
        let facts = self.read_facts(&mut plan).await?;
        let now = self.core.now();
        let mut next = match &facts {
            None => Next::Stop(StopReason::ClusterGone),
            Some(facts) => facts.with(|evidence| plan::next(&plan, evidence, now)),
        };
        let is_ending = matches!(next, Next::Done | Next::Stop(_));
        if !is_ending
            && operator.actor.means == AuthMethod::Policy
            && !self.is_automatic(&plan.cluster)
        {
            next = Next::Stop(StopReason::PolicyGone);
        } else if !is_ending && !self.is_still_permitted(&plan, &operator).await? {
            next = Next::Stop(StopReason::PermissionLost);
        }
        let Some(facts) = facts.as_ref().filter(|_| !matches!(next, Next::Stop(_))) else {
            let step = plan.current().map(|(_, step)| step);
            let outcome = match (&next, step) {
                (Next::Stop(reason), Some(step)) => {
                    plan::stop_outcome(reason, step, facts.as_ref().map(|facts| &facts.view))
                }
                _ => String::new(),
            };
            self.end(run, &requester, PlanState::Stopped, outcome, None)
                .await?;
            return Ok(Duration::ZERO);
        };
        if let Some(own) = &facts.maintenance {
            next = self.follow_maintenance(&plan, own, next, &operator).await?;
        }
        let adopts = matches!(
            plan.current().map(|(_, step)| &step.task),
            Some(Task::Recover {
                step: RecoveryStep::Adopt,
                ..
            })
        );
        if adopts && matches!(next, Next::Finish(_)) {
            self.end_former_maintenance(&plan, &operator).await?;
        }
        let mut pause = match next {
            // Each probe signs in again.
            Next::Wait(_) if plan.recovery.is_some() => CHECK_EVERY * 2,
            Next::Wait(_) => CHECK_EVERY,
            _ => Duration::ZERO,
        };
        if let Next::Start(work) = &next
            && let Err(error) = self.start(&mut plan, work, &facts.view, &operator).await
        {
            next = after_refusal(&mut plan, &error, now);
            pause = RETRY_AFTER;
        }
        facts.with(|evidence| plan::advance(&mut plan, &next, evidence, now));
        let mut entry = entry_for(&next, &before, &plan, facts.change.as_ref());
        if let Some(entry) = entry.as_mut().filter(|_| plan.state.is_final()) {
            facts.add_state(entry);
        }
        if entry.is_some() || needs_saving(&before, &plan) {
            self.update(run, plan, &requester, entry).await?;
        } else if plan != before {
            self.show(run, plan);
        }
        Ok(pause)
    }

    /// `None` if the cluster is no longer configured. Links the step to work that it had started just
    /// before Quorate stopped.
    pub(super) async fn read_facts(&self, plan: &mut Plan) -> Result<Option<StepFacts>> {
        let at = plan
            .current()
            .map_or(plan.steps.len().saturating_sub(1), |(at, _)| at);
        let reserved = reserving_step(plan, at);
        let reserved = reserved.and_then(|at| Some((at, plan.steps.get_mut(at)?)));
        let mut maintenance = None;
        if let Some((at, step)) = reserved {
            let found = self.maintenance.of_step(&holder(&plan.id, at));
            step.maintenance = found.or(step.maintenance.take());
            if let Some(id) = &step.maintenance {
                maintenance = self.maintenance.find(id).await?;
            }
        }
        let Some(step) = plan.steps.get_mut(at) else {
            return Ok(None);
        };
        let Some(monitor) = self
            .monitor
            .monitor_of(&plan.cluster, step.group.as_deref())
        else {
            return Ok(None);
        };
        if step.change.is_none() && step.kind == PlanStepKind::Change {
            step.change = self
                .changes
                .by_step_key(&change_key(&plan.id, at, step))
                .await?;
        }
        // Before the view, so that the view shows the effect of a change that has ended.
        let change = match &step.change {
            Some(id) => Some(describe(self.changes.find(id).await?)),
            None => None,
        };
        let is_listening = match plan::awaited_address(plan) {
            Some(address) => monitor.client.is_listening(address, CONNECT_WITHIN).await,
            None => false,
        };
        let probes = super::recovery::probes(plan, &monitor).await;
        let has_upload = plan
            .recovery
            .as_ref()
            .is_some_and(|recovery| self.snapshots.has_upload(&plan.cluster, &recovery.source));
        let view = monitor.with_work_of_groups(self.monitor.fresh(&monitor).await);
        Ok(Some(StepFacts {
            not_allowed: not_allowed(plan, &monitor),
            monitor,
            view,
            change,
            maintenance,
            is_listening,
            probes,
            has_upload,
        }))
    }

    async fn is_still_permitted(&self, plan: &Plan, operator: &Operator) -> Result<bool> {
        let scope = self.monitor.scope(&plan.cluster);
        let access = &self.changes.access;
        let scope = scope.get();
        for permission in permissions(plan) {
            if !access
                .has_permission(operator, permission, Some(scope))
                .await?
            {
                return Ok(false);
            }
        }
        for approval in plan.approvals.iter().flat_map(|approvals| &approvals.given) {
            if !access.may_still_approve(&approval.by, scope).await? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Ends the plan before its last step. `by`: the caller who ends it, and the entry for that.
    pub(super) async fn end(
        &self,
        run: &PlanRun,
        requester: &Requester,
        state: PlanState,
        outcome: String,
        by: Option<Draft>,
    ) -> Result<Plan> {
        let mut plan = run.plan();
        plan.is_withdrawn = by
            .as_ref()
            .is_some_and(|draft| draft.has_action(AuditAction::PlanWithdrawn));
        let entry =
            |plan: &Plan| by.or_else(|| Some(draft(None, AuditAction::PlanEnded, plan, &outcome)));
        self.end_as(run, requester, plan, state, outcome.clone(), entry)
            .await
    }

    /// `entry` gets the ended plan, and returns `None` if the audit log has the end already.
    pub(super) async fn end_as(
        &self,
        run: &PlanRun,
        requester: &Requester,
        mut plan: Plan,
        state: PlanState,
        outcome: String,
        entry: impl FnOnce(&Plan) -> Option<Draft>,
    ) -> Result<Plan> {
        let has_started = plan.has_started();
        // A policy waits after its plan, even if no step has run.
        let has_way_on = has_started || matches!(plan.goal, Goal::Reshape { .. });
        let facts = self.read_facts(&mut plan).await?;
        if let Some(id) = plan.current().and_then(|(_, step)| step.change.as_ref()) {
            let change = self.changes.find(id).await?;
            let is_accepted = change
                .steps
                .first()
                .is_some_and(|step| step.state == StepState::Done);
            // It must not be sent after the end, and a wait for a new member would last an hour.
            if !change.state.is_final()
                && (!is_accepted || change.action.verb() == Verb::AddLearner)
            {
                self.changes.cancel_wait(id).await?;
            }
        }
        let end = |evidence: Option<&StepEvidence<'_>>| {
            plan::end(&mut plan, state, outcome, evidence, self.core.now());
        };
        match facts.as_ref().filter(|_| has_way_on) {
            Some(facts) => facts.with(|evidence| end(Some(evidence))),
            None => end(None),
        }
        let mut entry = entry(&plan);
        if has_started && let (Some(entry), Some(facts)) = (&mut entry, &facts) {
            facts.add_state(entry);
        }
        self.update(run, plan.clone(), requester, entry).await?;
        // The client releases it when its command has returned.
        let is_claimed = plan.current().is_some_and(|(_, step)| step.claimed);
        if let Some(own) = facts
            .and_then(|facts| facts.maintenance)
            .filter(|_| !is_claimed)
        {
            self.maintenance
                .release(None, &own.id, MaintenanceEnd::default())
                .await?;
        }
        Ok(plan)
    }
}

/// See [`StepEvidence::not_allowed`].
fn not_allowed(plan: &Plan, monitor: &ClusterMonitor) -> Vec<String> {
    plan.recovery
        .iter()
        .flat_map(|recovery| &recovery.retired)
        .flat_map(|member| member.api_address.iter().chain([&member.address]))
        .map(|address| address.trim_end_matches('/'))
        .chain(
            plan.steps
                .iter()
                .filter_map(|step| step.task.added_address()),
        )
        .filter(|address| monitor.may_join_at(address).is_err())
        .map(str::to_owned)
        .collect()
}

fn after_refusal(plan: &mut Plan, error: &ControlError, now: Timestamp) -> Next {
    let sentence = match error {
        ControlError::Blocked { preview } => {
            super::restart::refusal(plan, preview).unwrap_or_default()
        }
        _ => error.sentence(),
    };
    let at = plan.current().map_or(0, |(at, _)| at);
    if let (ControlError::Blocked { preview }, Some(step)) = (error, plan.steps.get_mut(at)) {
        step.attempt += u32::from(is_failed_transfer(preview));
        if step.attempt >= MAX_FAILED_TRANSFERS {
            return Next::Stop(StopReason::ChangeFailed(sentence));
        }
    }
    let reason = match error {
        // A poll came between the decision and the request. The next decision is based on it.
        ControlError::Moved { .. } => WaitReason::Progress(None),
        _ => WaitReason::Refused(sentence),
    };
    plan::within_time(plan, Next::Wait(reason), now)
}

fn describe(change: Change) -> StepChange {
    let new_member = match change.prepared.expectation {
        Expectation::MemberHasRole { member, .. } => member,
        _ => None,
    };
    StepChange {
        is_unsent: change.is_unsent,
        is_delayed: change.waiting_for.as_deref()
            == Some(crate::wording::WAITS_AFTER_OUTSIDE_CHANGE),
        has_found_data: change
            .outcome
            .as_ref()
            .is_some_and(|outcome| outcome.contains("(newcomer-not-fresh)")),
        action: change.action,
        state: change.state,
        text: change.outcome.or(change.waiting_for),
        new_member,
    }
}

/// Changes have audit entries of their own.
fn entry_for(
    next: &Next,
    before: &Plan,
    plan: &Plan,
    change: Option<&StepChange>,
) -> Option<Draft> {
    let text = || {
        plan.outcome
            .as_ref()
            .or(plan.waiting_for.as_ref())
            .cloned()
            .unwrap_or_default()
    };
    match (next, before.current()) {
        _ if plan.state.is_final() => Some(draft(None, AuditAction::PlanEnded, plan, &text())),
        (Next::Pause(_), _) => Some(draft(None, AuditAction::PlanPaused, plan, &text())),
        (Next::Reopen(at), _) => {
            let what = format!("step {} is due again.", at + 1);
            Some(draft(None, AuditAction::PlanStepReopened, plan, &what))
        }
        (Next::Finish(_), Some((at, step))) if step.kind != PlanStepKind::Change => {
            let what = format!("step {} is done: {}.", at + 1, step.text);
            Some(draft(None, AuditAction::PlanStepDone, before, &what))
        }
        (Next::Finish(_), Some((at, step))) if is_only_observed(step, change) => {
            let what = format!(
                "step {} was observed as done, without a confirmed request from Quorate: {}.",
                at + 1,
                step.text
            );
            Some(draft(None, AuditAction::PlanStepDone, before, &what))
        }
        _ => None,
    }
}

/// Whether the members have changed as the step intends, and no change of the step has recorded that.
fn is_only_observed(step: &PlanStep, change: Option<&StepChange>) -> bool {
    let is_own = |change: &StepChange| {
        change.state == ChangeState::Succeeded && change.action.verb() != Verb::Transfer
    };
    matches!(
        step.task,
        Task::AddLearner { .. } | Task::Promote | Task::Demote | Task::Remove
    ) && !change.is_some_and(is_own)
}

/// What a plan waits for changes often, and the next decision finds it again.
fn needs_saving(before: &Plan, plan: &Plan) -> bool {
    let durable = |step: &PlanStep| {
        (
            step.state,
            step.started_at,
            step.attempt,
            step.change.clone(),
            step.maintenance.clone(),
        )
    };
    before.state != plan.state
        || before.recovery != plan.recovery
        || !before
            .steps
            .iter()
            .map(durable)
            .eq(plan.steps.iter().map(durable))
}

impl Plans {
    /// Starts the change or the maintenance of a step, under a key that finds it again after a restart.
    async fn start(
        &self,
        plan: &mut Plan,
        work: &Work,
        view: &ClusterView,
        operator: &Operator,
    ) -> Result<()> {
        let Some((at, step)) = plan.current() else {
            return Ok(());
        };
        let mut step = step.clone();
        match work {
            Work::Change(action) => {
                let change = self.start_change(plan, at, &step, action, view, operator);
                step.change = Some(change.await?.id);
            }
            Work::Maintenance(member) => {
                let request = maintenance_request(plan, at, &step, member);
                let granted = self
                    .maintenance
                    .start_for(operator, request, Some(plan.id.clone()));
                step.maintenance = Some(granted.await?.id);
            }
        }
        plan.steps.splice(at..=at, [step]);
        Ok(())
    }

    async fn start_change(
        &self,
        plan: &Plan,
        at: usize,
        step: &PlanStep,
        action: &Action,
        view: &ClusterView,
        operator: &Operator,
    ) -> Result<Change> {
        let request = ChangeParameters {
            revision: Some(view.revision.clone().unwrap_or_default().0),
            reason: plan.reason.clone(),
            ticket: plan.ticket.clone(),
            idempotency_key: Some(change_key(&plan.id, at, step)),
            group: step.group.clone(),
            ..ChangeParameters::default()
        };
        let mandate = Mandate {
            part_of: PartOf::Plan(plan.id.clone()),
            job: RecordedJob::of_plan(plan),
            approvals: plan.approvals.clone(),
            needs_own_approval: false,
        };
        self.changes
            .submit_part(operator, &plan.cluster, action, request, mandate)
            .await
    }
}

fn maintenance_request(
    plan: &Plan,
    at: usize,
    step: &PlanStep,
    member: &MemberId,
) -> MaintenanceRequest {
    MaintenanceRequest {
        target: MaintenanceTarget::Members {
            cluster: plan.cluster.clone(),
            members: vec![member.to_string()],
        },
        duration_ms: step.timeout_ms.clamp(SHORTEST_MS, LONGEST_MS),
        reason: plan.reason.clone(),
        ticket: plan.ticket.clone(),
        holder: Some(holder(&plan.id, reserving_step(plan, at).unwrap_or(at))),
        wait_ms: None,
        force: false,
        expect: plan.goal.expect(),
        boot_id: None,
    }
}

/// The step whose maintenance the step `at` uses.
fn reserving_step(plan: &Plan, at: usize) -> Option<usize> {
    plan.steps
        .iter()
        .take(at + 1)
        .rposition(|step| step.task == Task::Reserve)
}

fn holder(plan: &str, step: usize) -> String {
    format!("{plan}/{}", step + 1)
}

fn change_key(plan: &str, at: usize, step: &PlanStep) -> String {
    format!("{}/{}", holder(plan, at), step.attempt)
}
