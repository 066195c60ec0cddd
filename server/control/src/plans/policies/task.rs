//! The task of one policy: polls, asks the domain crate, and carries out its order.

use std::{sync::Arc, time::Duration};

use quorate_audit_log::Draft;
use quorate_domain::{
    policy,
    policy::{Order, PolicyDecision, PolicySituation, Watch},
    text,
};
use quorate_model::{
    ClusterName, ClusterView, EventKind, Plan, PlanRequest, PlanState, PolicyMode, PolicyState,
    audit::AuditAction,
};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::{ALL, Policies, discovery::NewNodes, operator_of};
use crate::{
    Result,
    approvals::Requester,
    base::new_id,
    monitor::{ClusterMonitor, POLL_WAIT, watch::MAX_POLL_AGE_MS},
    plans::{draft, preview::MAX_GROUPS, store::WorkRow},
};

/// A policy decides at least this often, and polls for that if nobody else does.
const DECIDE_WITHIN: Duration = Duration::from_secs(4);
const SHORTEST_PAUSE: Duration = Duration::from_secs(1);
/// The pause after a request that was refused, which is audited.
const RETRY_AFTER: Duration = Duration::from_secs(10);
/// How many groups of a program are watched until a repair is due. Each of them is polled often.
const WATCHED_GROUPS: usize = 8;

#[derive(Default)]
pub(super) struct PolicyTask {
    /// Held during a decision.
    memory: tokio::sync::Mutex<PolicyMemory>,
    ended: CancellationToken,
}

impl PolicyTask {
    /// No decision is made after this returns.
    pub(super) async fn end(&self) {
        self.ended.cancel();
        drop(self.memory.lock().await);
    }
}

/// What the task remembers between two decisions.
#[derive(Default)]
struct PolicyMemory {
    watch: Watch,
    new_nodes: NewNodes,
    /// The sentence of the last event.
    reported: Option<String>,
    /// Why the last order has failed, and when.
    failure: Option<(Instant, String)>,
}

impl Policies {
    pub(super) async fn run(self, cluster: ClusterName) {
        let core = &self.plans.core;
        let Some((monitor, task)) = self.task_of(&cluster) else {
            return;
        };
        loop {
            tokio::select! {
                () = core.stopping.cancelled() => return,
                () = task.ended.cancelled() => return,
                () = monitor.next_poll(DECIDE_WITHIN) => {}
            }
            self.decide(&cluster).await;
            if !core.wait_unless_stopping(SHORTEST_PAUSE).await {
                return;
            }
        }
    }

    fn task_of(&self, cluster: &ClusterName) -> Option<(Arc<ClusterMonitor>, Arc<PolicyTask>)> {
        let task = self.tasks.lock().get(cluster).cloned();
        self.plans.monitor.clusters.get(cluster).zip(task)
    }

    /// Before the first poll.
    pub(super) fn show_first_status(&self, cluster: &ClusterName) {
        if let Some(monitor) = self.plans.monitor.clusters.get(cluster)
            && let view = monitor.view(self.plans.core.now())
            && let Some(decision) = self.judge(&monitor, &view, &[], &PolicyMemory::default())
        {
            monitor.set_policy(decision.status);
        }
    }

    /// Makes one decision on a fresh poll, and carries it out.
    pub(super) async fn decide(&self, cluster: &ClusterName) {
        let Some((monitor, task)) = &self.task_of(cluster) else {
            return;
        };
        let memory = &mut *task.memory.lock().await;
        if task.ended.is_cancelled() {
            return;
        }
        let core = &self.plans.core;
        if monitor
            .age(core.now())
            .is_none_or(|age| age > MAX_POLL_AGE_MS)
        {
            monitor.refresh(POLL_WAIT).await;
        }
        // No group can change the decision during a repair. One keeps the observed durations of its members.
        // Those of other members begin again afterwards, which can only delay the next repair.
        let is_repairing = self.plans.all_open().iter().any(|plan| {
            plan.cluster == *cluster && plan.state.is_active() && policy::is_repairing(plan)
        });
        let watched = if is_repairing { 1 } else { WATCHED_GROUPS };
        let (mut view, mut views) = self.read(monitor, watched).await;
        memory.watch.observe(&views, core.now());
        memory.new_nodes.update(monitor, &view).await;
        let mut decision = self.judge(monitor, &view, &views, memory);
        let is_retry_due = memory
            .failure
            .as_ref()
            .is_none_or(|(at, _)| at.elapsed() >= RETRY_AFTER);
        if decision
            .as_ref()
            .is_some_and(|decision| decision.order.is_some())
            && is_retry_due
            && !core.stopping.is_cancelled()
        {
            if views.len() == watched {
                (view, views) = self.read(monitor, MAX_GROUPS).await;
            }
            let _acting = self.acting.lock().await;
            let order = self
                .judge(monitor, &view, &views, memory)
                .and_then(|decision| decision.order);
            let failure = self.carry_out(monitor, order).await.err();
            memory.failure = failure.map(|error| (Instant::now(), error.sentence()));
            let view = monitor.with_work_of_groups(monitor.view(core.now()));
            decision = self.judge(monitor, &view, &views, memory);
        }
        if let Some(decision) = decision {
            self.show(monitor, memory, decision);
        }
    }

    /// The cluster, and what the policy examines of it. Reading it is no reason to poll it more often.
    async fn read(
        &self,
        monitor: &ClusterMonitor,
        most_groups: usize,
    ) -> (ClusterView, Vec<ClusterView>) {
        let registration = monitor.registration();
        let policy = registration.policy.as_ref();
        let names = monitor.with_group_table(|group_table| {
            Some(policy::groups_to_examine(
                policy?,
                group_table?,
                most_groups,
            ))
        });
        let groups = match names {
            Some(names) => Some(
                self.plans
                    .views_of_groups(monitor, names)
                    .await
                    .unwrap_or_default(),
            ),
            None => None,
        };
        let view = monitor.with_work_of_groups(monitor.view(self.plans.core.now()));
        let views = groups.unwrap_or_else(|| vec![view.clone()]);
        (view, views)
    }

    fn judge(
        &self,
        monitor: &ClusterMonitor,
        cluster: &ClusterView,
        views: &[ClusterView],
        memory: &PolicyMemory,
    ) -> Option<PolicyDecision> {
        let registration = monitor.registration();
        let name = monitor.name();
        let policy = registration.policy.as_ref()?;
        // In this order, a plan that ends now is in at least one of them.
        let open = self.plans.all_open();
        let mut restraint = self
            .plans
            .restraints
            .lock()
            .get(name)
            .cloned()
            .unwrap_or_default();
        let saved = self.saved.lock().clone();
        let rows = || {
            [ALL, name.as_str()]
                .into_iter()
                .filter_map(|key| saved.get(key))
        };
        restraint.pause = rows().find_map(|row| row.pause.clone());
        restraint.resumed = rows().flat_map(|row| row.resumed.clone()).collect();
        let (own, others): (Vec<&Plan>, Vec<&Plan>) =
            open.iter().partition(|plan| plan.cluster == *name);
        Some(monitor.with_group_table(|group_table| {
            let situation = PolicySituation {
                policy,
                registration: &registration,
                cluster,
                group_table,
                views,
                watch: &memory.watch,
                restraint: &restraint,
                new_nodes: memory.new_nodes.empty(),
                own_plan: own
                    .into_iter()
                    .filter(|plan| policy::shape_of(plan).is_some() || policy::is_chore(plan))
                    .min_by_key(|plan| policy::is_chore(plan)),
                other_repairs: others
                    .into_iter()
                    .filter(|plan| policy::is_repairing(plan))
                    .count(),
            };
            policy::decide(&situation, self.plans.core.now())
        }))
    }

    async fn carry_out(&self, monitor: &ClusterMonitor, order: Option<Order>) -> Result<()> {
        let cluster = monitor.name();
        let mode = monitor
            .registration()
            .policy
            .as_ref()
            .map(|policy| policy.mode);
        match order {
            None => Ok(()),
            Some(Order::Withdraw(plan)) => self.withdraw(&plan).await,
            Some(Order::Submit(plan)) if mode == Some(PolicyMode::Propose) => {
                self.propose(*plan).await
            }
            Some(Order::Submit(plan)) => {
                let request = PlanRequest {
                    goal: plan.goal,
                    group: None,
                    revision: None,
                    digest: Some(plan.digest),
                    reason: plan.reason,
                    ticket: None,
                };
                let operator = operator_of(cluster);
                self.plans
                    .submit(&operator, cluster.as_str(), &request)
                    .await
                    .map(drop)
            }
        }
    }

    async fn propose(&self, mut plan: Plan) -> Result<()> {
        let plans = &self.plans;
        let operator = operator_of(&plan.cluster);
        plan.id = new_id();
        plan.created_at = Some(plans.core.now());
        plan.requested_by = Some(operator.actor.clone());
        plan.command = text::start_command(&plan.id);
        plan.waiting_for = Some("Nothing changes until a person starts the plan.".to_owned());
        let entry = Draft {
            reason: Some(plan.reason.clone()),
            ..draft(
                Some(&operator),
                AuditAction::PlanProposed,
                &plan,
                "proposed.",
            )
        };
        let requester = Requester::of(&plans.changes.access, &operator).await?;
        let row = WorkRow::Plan(&plan);
        plans
            .table
            .record_and_save(&plans.core, Some(entry), row, &requester)
            .await?;
        plans.spawn(plan, requester);
        Ok(())
    }

    /// Does nothing if a person has started the plan since it was `seen`.
    pub(super) async fn withdraw(&self, seen: &Plan) -> Result<()> {
        let Ok(run) = self.plans.running(seen) else {
            return Ok(());
        };
        let requester = run.requester.lock().await;
        if run.plan().state != seen.state {
            return Ok(());
        }
        let gives_way =
            policy::is_chore(seen) || matches!(seen.state, PlanState::Waiting | PlanState::Paused);
        let outcome = if gives_way {
            "The policy has cancelled it, because a repair is more urgent."
        } else {
            "The policy has withdrawn it, because the situation has changed."
        };
        let entry = draft(
            Some(&operator_of(&seen.cluster)),
            AuditAction::PlanWithdrawn,
            seen,
            "withdrawn.",
        );
        self.plans
            .end(
                &run,
                &requester,
                PlanState::Cancelled,
                outcome.to_owned(),
                Some(entry),
            )
            .await
            .map(drop)
    }

    fn show(
        &self,
        monitor: &ClusterMonitor,
        memory: &mut PolicyMemory,
        mut decision: PolicyDecision,
    ) {
        // An order that is still there was not carried out.
        match (&decision.order, &memory.failure) {
            (Some(Order::Submit(plan)), Some((_, why))) => {
                decision = PolicyDecision::refused(plan, why)
            }
            (Some(_), _) => return,
            (None, _) => memory.failure = None,
        }
        let gist = text::policy_gist(&decision.status.sentence);
        if !decision.is_routine && memory.reported.as_deref() != Some(gist) {
            let is_calm_start =
                memory.reported.is_none() && decision.status.state == PolicyState::Satisfied;
            memory.reported = Some(gist.to_owned());
            let now = self.plans.core.now();
            let event = (!is_calm_start).then(|| EventKind::Policy {
                text: text::policy_event(&decision.status, now),
            });
            self.plans
                .monitor
                .events
                .add(monitor.name(), now, event.into_iter().collect());
        }
        monitor.set_policy(decision.status);
    }
}
