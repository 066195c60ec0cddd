//! Starts and ends the tasks of policies, as the configuration has them.

use std::sync::Arc;

use quorate_database::query_as;
use quorate_domain::policy;
use quorate_model::{ClusterName, Plan, PlanState, UnreadableKind};

use super::{ALL, Policies, SavedPolicy};
use crate::{Json, Result};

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
            .map(|(name, Json(it))| (name, it))
            .collect();
        for work in self.plans.blocks.all() {
            if work.kind == UnreadableKind::Policy {
                let pause = policy::PolicyPause {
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
            .is_some_and(|it| it.pause.is_some());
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
        removed.retain(|it| self.plans.policy(it).is_none());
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
        for plan in plans.filter(|it| it.cluster == *cluster) {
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
        let (clusters, tasks) = (self.plans.monitor.clusters.values(), self.tasks.lock());
        let with_policy = clusters.filter(|it| it.registration().policy.is_some());
        let names = with_policy.map(|it| it.name().clone());
        names.filter(|it| !tasks.contains_key(it)).collect()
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
