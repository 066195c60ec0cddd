//! Policies: one task for each cluster that has one, and the switches that pause them. The domain crate
//! decides; a policy's plan is an ordinary plan.

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::Mutex;
use quorate_audit_log::Draft;
use quorate_database::query;
use quorate_domain::text;
use quorate_model::{
    AccessRole, Actor, AuthMethod, ClusterName, Permission, Plan, PlanStepState, Policy,
    PolicyAction, PolicyMode, PolicyPause, PolicyStatus, Source, UnreadableKind, Verb,
    audit::{EntryKind, Outcome},
};
use serde::{Deserialize, Serialize};

use super::{Plans, commands::Command};
use crate::{
    ControlError, Database, Decision, Json, Operator, Result, base::detached,
    changes::actions::request, monitor::ClusterMonitor,
};

mod discovery;
mod lifecycle;
mod task;

/// The action of the audit entry with which a policy cancels its own plan.
pub(super) const WITHDRAWN: &str = "plan_withdrawn";
/// The row of the switch for all policies. No cluster has this name.
const ALL: &str = "*";

/// The policy of one cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterPolicy {
    pub cluster: ClusterName,
    pub settings: Policy,
    #[serde(flatten)]
    pub status: PolicyStatus,
}

/// What people have decided about one policy, or about all.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SavedPolicy {
    pause: Option<PolicyPause>,
    /// The plans whose waits they have ended.
    resumed: Vec<String>,
}

#[derive(Clone)]
pub struct Policies {
    plans: Plans,
    database: Database,
    saved: Arc<Mutex<BTreeMap<String, SavedPolicy>>>,
    /// Held from the last check of a decision until its plan is open, so that neither a pause nor
    /// another repair comes in between.
    acting: Arc<tokio::sync::Mutex<()>>,
    tasks: Arc<Mutex<BTreeMap<ClusterName, Arc<task::Task>>>>,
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
        clusters.filter_map(|it| policy_of(&it)).collect()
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
        self.switch(operator, cluster, decision, true).await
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
        self.switch(operator, cluster, decision, false).await
    }

    async fn switch(
        &self,
        operator: &Operator,
        cluster: Option<&str>,
        decision: &Decision,
        is_paused: bool,
    ) -> Result<Vec<ClusterPolicy>> {
        let cluster = cluster
            .map(|it| self.get(operator, it))
            .transpose()?
            .map(|it| it.cluster);
        let (action, verb) = if is_paused {
            ("policy_paused", "Paused")
        } else {
            ("policy_resumed", "Resumed")
        };
        let needed = (Permission::Act(Verb::Promote), cluster.as_ref());
        self.plans
            .monitor
            .require_permission(operator, needed, action)
            .await?;
        let reason = request::optional_reason(&decision.reason)?;
        let text = match &cluster {
            Some(cluster) => format!("{verb} the policy of {cluster}."),
            None => format!("{verb} all policies."),
        };
        let mut entry = Draft::by(operator, EntryKind::Console, action, text);
        (entry.outcome, entry.cluster, entry.reason) =
            (Some(Outcome::Succeeded), cluster.clone(), reason.clone());
        let pause = is_paused.then(|| PolicyPause {
            by: operator.actor.name.clone(),
            reason,
            is_for_all: cluster.is_none(),
        });
        let (policies, operator) = (self.clone(), operator.clone());
        detached("pausing or resuming a policy", async move {
            policies
                .record(cluster.as_ref(), pause.clone(), entry)
                .await?;
            let mut affected = policies.list(&operator);
            affected.retain(|it| cluster.as_ref().is_none_or(|name| *name == it.cluster));
            let affected: Vec<ClusterName> = affected.into_iter().map(|it| it.cluster).collect();
            // An approval may start a plan until the decision has withdrawn it.
            policies
                .pause_plans(&operator, &affected, pause.as_ref())
                .await?;
            futures::future::join_all(affected.iter().map(|it| policies.decide(it))).await;
            policies
                .pause_plans(&operator, &affected, pause.as_ref())
                .await?;
            affected
                .iter()
                .map(|it| policies.get(&operator, it.as_str()))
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
        let (core, saved) = (&self.plans.core, self.saved.lock().clone());
        let is_resuming = pause.is_none();
        if is_resuming && cluster.is_some() && saved.get(ALL).is_some_and(|it| it.pause.is_some()) {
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
            let affected = restraints
                .iter()
                .filter(|(it, _)| cluster.is_none_or(|name| name == *it));
            let waiting = affected
                .filter_map(|(name, it)| Some(it.waiting(&self.plans.policy(name)?, core.now())));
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
        let is_affected =
            |it: &Plan| it.state.is_active() && clusters.contains(&it.cluster) && is_by_policy(it);
        for plan in self.plans.all_open().into_iter().filter(is_affected) {
            match self
                .plans
                .carry_out(Command::Pause, operator, &plan, pause.reason.clone())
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
            .filter(|it| it.state == PlanStepState::Pending);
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
            .is_some_and(|it| it.mode == PolicyMode::Automatic)
    }
}

fn is_by_policy(plan: &Plan) -> bool {
    plan.requested_by
        .iter()
        .any(|it| it.means == AuthMethod::Policy)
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
