//! Policies: one task for each cluster that has one, and the switches that pause them. The domain crate
//! decides; a policy's plan is an ordinary plan.

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::Mutex;
use quorate_audit_log::Draft;
use quorate_database::{query, query_as};
use quorate_domain::{policy, text};
use quorate_model::{
    AccessRole, Actor, AuthMethod, ClusterName, ClusterPolicy, Permission, Plan, PlanState,
    PlanStepState, Policy, PolicyAction, PolicyMode, PolicyPause, Source, UnreadableKind, Verb,
    audit::{AuditAction, EntryKind, Outcome},
};
use serde::{Deserialize, Serialize};

use super::{Plans, commands::PlanCommand};
use crate::{
    ControlError, Database, Decision, Json, Operator, Result, base::detached,
    changes::actions::request, monitor::ClusterMonitor,
};

mod discovery;
mod task;

/// The row of the switch for all policies. No cluster has this name.
const ALL: &str = "*";

/// What people have decided about one policy, or about all.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SavedPolicy {
    pause: Option<PolicyPause>,
    /// The plans whose waits they have ended.
    resumed: Vec<String>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Switch {
    Pause,
    Resume,
}

#[derive(Clone)]
pub struct Policies {
    plans: Plans,
    database: Database,
    saved: Arc<Mutex<BTreeMap<String, SavedPolicy>>>,
    /// Held from the last check of a decision until its plan is open, so that neither a pause nor
    /// another repair comes in between.
    acting: Arc<tokio::sync::Mutex<()>>,
    tasks: Arc<Mutex<BTreeMap<ClusterName, Arc<task::PolicyTask>>>>,
}

impl Policies {
    pub(crate) fn new(plans: &Plans, database: &Database) -> Self {
        Self {
            plans: plans.clone(),
            database: database.clone(),
            saved: Arc::default(),
            acting: Arc::default(),
            tasks: Arc::default(),
        }
    }

    /// The policies of the clusters that `operator` may see, by name.
    #[must_use]
    pub fn list(&self, operator: &Operator) -> Vec<ClusterPolicy> {
        let clusters = self.plans.monitor.visible_clusters(operator);
        clusters.filter_map(|monitor| policy_of(&monitor)).collect()
    }

    /// # Errors
    /// `NotFound` also for clusters `operator` may not see, and for those without a policy.
    pub fn get(&self, operator: &Operator, cluster: &str) -> Result<ClusterPolicy> {
        let monitor = self.plans.monitor.visible(operator, cluster)?;
        policy_of(&monitor).ok_or_else(|| ControlError::not_found("policy of the cluster", cluster))
    }

    /// Pauses one policy, or without `cluster` all of them, and the plans that they have started.
    ///
    /// # Errors
    /// `NotFound`, `NotAllowed`, `Invalid`, `AuditUnavailable`, `Store`.
    pub async fn pause(
        &self,
        operator: &Operator,
        cluster: Option<&str>,
        decision: &Decision,
    ) -> Result<Vec<ClusterPolicy>> {
        self.switch(operator, cluster, decision, Switch::Pause)
            .await
    }

    /// Ends a pause, and the waits after plans. Without `cluster` it turns off the switch for all
    /// policies, and those that were paused one by one stay paused.
    ///
    /// # Errors
    /// As [`Policies::pause`]; `WrongState` for one cluster while all are paused.
    pub async fn resume(
        &self,
        operator: &Operator,
        cluster: Option<&str>,
        decision: &Decision,
    ) -> Result<Vec<ClusterPolicy>> {
        self.switch(operator, cluster, decision, Switch::Resume)
            .await
    }

    async fn switch(
        &self,
        operator: &Operator,
        cluster: Option<&str>,
        decision: &Decision,
        switch: Switch,
    ) -> Result<Vec<ClusterPolicy>> {
        let cluster = cluster
            .map(|name| self.get(operator, name))
            .transpose()?
            .map(|policy| policy.cluster);
        let (action, verb) = match switch {
            Switch::Pause => (AuditAction::PolicyPaused, "Paused"),
            Switch::Resume => (AuditAction::PolicyResumed, "Resumed"),
        };
        self.plans
            .monitor
            .require_permission(
                operator,
                Permission::Act(Verb::Promote),
                cluster.as_ref(),
                action,
            )
            .await?;
        let reason = request::optional_reason(&decision.reason)?;
        let text = match &cluster {
            Some(cluster) => format!("{verb} the policy of {cluster}."),
            None => format!("{verb} all policies."),
        };
        let mut entry = Draft::by(operator, EntryKind::Console, action, text);
        entry.outcome = Some(Outcome::Succeeded);
        entry.cluster = cluster.clone();
        entry.reason = reason.clone();
        let pause = (switch == Switch::Pause).then(|| PolicyPause {
            by: operator.actor.name.clone(),
            reason,
            is_for_all: cluster.is_none(),
        });
        let policies = self.clone();
        let operator = operator.clone();
        detached("pausing or resuming a policy", async move {
            policies
                .record(cluster.as_ref(), pause.clone(), entry)
                .await?;
            let mut affected = policies.list(&operator);
            affected.retain(|policy| cluster.as_ref().is_none_or(|name| *name == policy.cluster));
            let affected: Vec<ClusterName> =
                affected.into_iter().map(|policy| policy.cluster).collect();
            // An approval may start a plan until the decision has withdrawn it.
            policies
                .pause_plans(&operator, &affected, pause.as_ref())
                .await?;
            futures::future::join_all(affected.iter().map(|cluster| policies.decide(cluster)))
                .await;
            policies
                .pause_plans(&operator, &affected, pause.as_ref())
                .await?;
            affected
                .iter()
                .map(|cluster| policies.get(&operator, cluster.as_str()))
                .collect()
        })
        .await
    }

    async fn record(
        &self,
        cluster: Option<&ClusterName>,
        pause: Option<PolicyPause>,
        entry: Draft,
    ) -> Result<()> {
        let _acting = self.acting.lock().await;
        let core = &self.plans.core;
        let saved = self.saved.lock().clone();
        let is_resuming = pause.is_none();
        if is_resuming && cluster.is_some() && saved.get(ALL).is_some_and(|row| row.pause.is_some())
        {
            return Err(ControlError::WrongState {
                what: "all policies are paused".to_owned(),
                hint: "Resume all policies first (--all).",
            });
        }
        let name = cluster.map_or(ALL, ClusterName::as_str);
        let mut row = SavedPolicy {
            pause,
            ..saved.get(name).cloned().unwrap_or_default()
        };
        if is_resuming {
            let restraints = self.plans.restraints.lock();
            let waiting = restraints
                .iter()
                .filter(|(restrained, _)| cluster.is_none_or(|name| name == *restrained))
                .filter_map(|(name, restraint)| {
                    Some(restraint.waiting(&self.plans.policy(name)?, core.now()))
                });
            row.resumed = waiting.flatten().collect();
        }
        let seq = core.log.append(entry.clone()).await?.seq;
        let replace = query(
            "INSERT INTO policies (name, state) VALUES (?, ?)
             ON CONFLICT (name) DO UPDATE SET state = excluded.state",
        );
        let replace = replace.bind(name).bind(Json(&row));
        if let Err(error) = self
            .database
            .execute("saving the state of a policy", replace)
            .await
        {
            core.record_not_done(entry, seq, &error).await;
            return Err(error);
        }
        for work in self.plans.blocks.all() {
            if work.kind == UnreadableKind::Policy && work.id == name {
                self.plans.blocks.remove(&work).await?;
            }
        }
        self.saved.lock().insert(name.to_owned(), row);
        Ok(())
    }

    /// Stopping a policy needs fewer permissions than the steps of its plan.
    async fn pause_plans(
        &self,
        operator: &Operator,
        clusters: &[ClusterName],
        pause: Option<&PolicyPause>,
    ) -> Result<()> {
        let Some(pause) = pause else { return Ok(()) };
        let is_affected = |plan: &Plan| {
            plan.state.is_active() && clusters.contains(&plan.cluster) && is_by_policy(plan)
        };
        for plan in self.plans.all_open().into_iter().filter(is_affected) {
            match self
                .plans
                .carry_out(PlanCommand::Pause, operator, &plan, pause.reason.clone())
                .await
            {
                // It has just ended.
                Ok(_) | Err(ControlError::WrongState { .. }) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}

impl Plans {
    pub(super) fn policy(&self, cluster: &ClusterName) -> Option<Policy> {
        let monitor = self.monitor.clusters.get(cluster)?;
        monitor.registration().policy.clone()
    }

    /// Raises the issue that notifies of a plan which a policy has started.
    pub(super) fn announce_if_automatic(&self, plan: &Plan) {
        let first = plan
            .steps
            .first()
            .filter(|step| step.state == PlanStepState::Pending);
        let monitor = self.monitor.clusters.get(&plan.cluster);
        if let Some((first, monitor)) = first.zip(monitor).filter(|_| is_by_policy(plan)) {
            monitor.add_policy_action(PolicyAction {
                at: self.core.now(),
                member: first.member_id.clone(),
                text: text::policy_started(&plan.title, &plan.reason),
            });
        }
    }

    pub(super) fn is_automatic(&self, cluster: &ClusterName) -> bool {
        self.policy(cluster)
            .is_some_and(|policy| policy.mode == PolicyMode::Automatic)
    }
}

fn is_by_policy(plan: &Plan) -> bool {
    plan.requested_by
        .as_ref()
        .is_some_and(|actor| actor.means == AuthMethod::Policy)
}

fn policy_of(monitor: &ClusterMonitor) -> Option<ClusterPolicy> {
    Some(ClusterPolicy {
        cluster: monitor.name().clone(),
        settings: monitor.registration().policy.clone()?,
        status: monitor.state.read().work.policy.clone()?,
    })
}

/// The policy as an actor. Only an administrator may demote and remove. Unlike Quorate's schedules, it needs approvals as a person would.
fn operator_of(cluster: &ClusterName) -> Operator {
    Operator {
        actor: Actor {
            issuer: "policy".to_owned(),
            subject: cluster.to_string(),
            name: format!("policy {cluster}"),
            means: AuthMethod::Policy,
        },
        grants: crate::everywhere(&[AccessRole::Admin]),
        source: Source::default(),
        session: None,
    }
}

/// How many of a cluster's newest plans are read when its policy starts.
const PAST_PLANS: u32 = 1_000;

impl Policies {
    /// Reads the pauses, and the plans that still restrain policies.
    pub(crate) async fn load(&self) -> Result<()> {
        let rows = query_as("SELECT name, state FROM policies");
        let rows: Vec<(String, Json<SavedPolicy>)> = self
            .database
            .rows("reading the state of policies", rows)
            .await?;
        *self.saved.lock() = rows
            .into_iter()
            .map(|(name, Json(state))| (name, state))
            .collect();
        for work in self.plans.blocks.all() {
            if work.kind == UnreadableKind::Policy {
                let pause = PolicyPause {
                    by: "Quorate".to_owned(),
                    reason: Some("its saved state was unreadable".to_owned()),
                    is_for_all: work.is_for_all_policies(),
                };
                self.saved.lock().entry(work.id).or_default().pause = Some(pause);
            }
        }
        for cluster in self.without_task() {
            self.prepare(&cluster).await?;
        }
        Ok(())
    }

    /// Whether any policy is configured, and the switch for all of them is on.
    pub(crate) fn has_unpaused(&self) -> bool {
        let is_paused = self
            .saved
            .lock()
            .get(ALL)
            .is_some_and(|row| row.pause.is_some());
        !is_paused && !self.tasks.lock().is_empty()
    }

    /// Starts the policies that [`Policies::load`] has prepared.
    pub(crate) fn start(&self) {
        let loops = &self.plans.core.loops;
        for name in self.tasks.lock().keys() {
            loops.spawn(self.clone().run(name.clone()));
        }
        for plan in self.unstarted_plans() {
            if !self.tasks.lock().contains_key(&plan.cluster) {
                let policies = self.clone();
                loops.spawn(async move { policies.withdraw(&plan).await.ok() });
            }
        }
    }

    /// After a reload. A policy with other settings keeps its task, and what that has observed.
    pub(crate) async fn follow_configuration(&self) {
        let mut removed: Vec<ClusterName> = self.tasks.lock().keys().cloned().collect();
        removed.retain(|cluster| self.plans.policy(cluster).is_none());
        for cluster in removed {
            self.end(&cluster).await;
        }
        for cluster in self.without_task() {
            match self.prepare(&cluster).await {
                Ok(()) => drop(self.plans.core.loops.spawn(self.clone().run(cluster))),
                Err(error) => {
                    tracing::error!(%error, %cluster, "cannot start a policy; the next reload tries again");
                }
            }
        }
    }

    /// Waits for a decision in progress, and withdraws what the policy has proposed.
    pub(crate) async fn end(&self, cluster: &ClusterName) {
        let Some(task) = self.tasks.lock().remove(cluster) else {
            return;
        };
        task.end().await;
        let plans = self.unstarted_plans();
        for plan in plans.filter(|plan| plan.cluster == *cluster) {
            if let Err(error) = self.withdraw(&plan).await {
                tracing::warn!(%error, %cluster, "cannot withdraw the plan of a policy");
            }
        }
        self.plans.restraints.lock().remove(cluster);
        if let Some(monitor) = self.plans.monitor.clusters.get(cluster) {
            monitor.clear_policy();
        }
    }

    fn without_task(&self) -> Vec<ClusterName> {
        let clusters = self.plans.monitor.clusters.values();
        let tasks = self.tasks.lock();
        let names = clusters
            .filter(|monitor| monitor.registration().policy.is_some())
            .map(|monitor| monitor.name().clone());
        names.filter(|name| !tasks.contains_key(name)).collect()
    }

    async fn prepare(&self, cluster: &ClusterName) -> Result<()> {
        let past: Vec<Plan> = self.plans.table.newest(cluster, PAST_PLANS).await?;
        for plan in past.iter().rev() {
            self.plans.restrain_policy(plan);
        }
        self.show_first_status(cluster);
        self.tasks.lock().insert(cluster.clone(), Arc::default());
        Ok(())
    }

    fn unstarted_plans(&self) -> impl Iterator<Item = Plan> + use<> {
        self.plans.all_open().into_iter().filter(|plan| {
            policy::shape_of(plan).is_some()
                && matches!(
                    plan.state,
                    PlanState::Proposed | PlanState::AwaitingApproval
                )
        })
    }
}
