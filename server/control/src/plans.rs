//! Work of several steps: plans, and the maintenance that they and other callers reserve. The domain
//! crate decides; this folder polls, records, saves, and starts ordinary changes.
//!
//! Each open plan and each open maintenance has a task of its own, which starts again from the store
//! after a restart of Quorate.

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::Mutex;
use quorate_audit_log::Draft;
use quorate_audit_report::RecordedJob;
use quorate_domain::{permission::allows, plan, policy::Restraint};
use quorate_model::{
    ClusterName, MaintenanceEnd, Permission, Plan, PlanState, PlanStepState,
    audit::{AuditAction, EntryKind, Outcome},
};
use serde_json::json;
use store::WorkTable;

use crate::{
    Blocks, Changes, ControlError, Core, Current, Database, DefragmentSchedule, Maintenances,
    Monitor, Operator, Page, Result, Snapshots,
    approvals::{ApprovalService, Requester, Subject},
    plans::store::WorkRow,
};

mod activity;
pub(crate) mod blocks;
mod commands;
pub(crate) mod defragmentation;
pub(crate) mod maintenance;
mod pending;
pub(crate) mod policies;
mod preview;
pub(crate) mod recovery;
mod restart;
mod run;
pub(crate) mod store;
mod submit;
mod tasks;

/// Plans: preview, submit, approve, run, pause.
#[derive(Clone)]
pub struct Plans {
    core: Arc<Core>,
    monitor: Monitor,
    approvals: ApprovalService,
    changes: Changes,
    snapshots: Snapshots,
    pub(crate) blocks: Blocks,
    pub(crate) maintenance: Maintenances,
    pub(crate) defragmentation: Arc<Current<Vec<DefragmentSchedule>>>,
    table: WorkTable,
    open: Arc<Mutex<BTreeMap<String, Arc<PlanRun>>>>,
    /// Of each cluster with a policy.
    restraints: Arc<Mutex<BTreeMap<ClusterName, Restraint>>>,
    previews: Arc<preview::ShownWarnings>,
    /// Held from the check that no other plan has started until the new one has.
    submitting: Arc<tokio::sync::Mutex<()>>,
}

/// An open plan.
struct PlanRun {
    plan: Mutex<Plan>,
    /// Held by the task or the command that changes the plan.
    requester: tokio::sync::Mutex<Requester>,
}

impl PlanRun {
    fn plan(&self) -> Plan {
        self.plan.lock().clone()
    }
}

impl Plans {
    pub(crate) fn new(changes: &Changes, snapshots: &Snapshots, database: &Database) -> Self {
        Self {
            core: Arc::clone(&changes.core),
            monitor: changes.monitor.clone(),
            approvals: changes.approvals.clone(),
            changes: changes.clone(),
            snapshots: snapshots.clone(),
            blocks: Blocks::new(&changes.monitor, database),
            maintenance: Maintenances::new(changes, WorkTable::of_maintenance(database.clone())),
            table: WorkTable::of_plans(database.clone()),
            defragmentation: Arc::default(),
            open: Arc::default(),
            restraints: Arc::default(),
            previews: Arc::default(),
            submitting: Arc::default(),
        }
    }

    /// # Errors
    /// `NotFound` also for plans of clusters `operator` may not see; `Store`.
    pub async fn get(&self, operator: &Operator, id: &str) -> Result<Plan> {
        let open = self.open.lock().get(id).map(|run| run.plan());
        let found = match open {
            Some(plan) => Some(plan),
            None => self.table.by_id::<Plan>(id).await?,
        };
        let found = found.filter(|plan| self.monitor.sees(operator, &plan.cluster));
        found.ok_or_else(|| ControlError::not_found("plan", id))
    }

    /// The plans that have not ended, oldest first.
    #[must_use]
    pub fn open(&self, operator: &Operator) -> Vec<Plan> {
        let is_visible = |plan: &Plan| self.monitor.sees(operator, &plan.cluster);
        self.all_open().into_iter().filter(is_visible).collect()
    }

    /// Newest first.
    ///
    /// # Errors
    /// `NotFound` also for clusters `operator` may not see; `Store`.
    pub async fn list(
        &self,
        operator: &Operator,
        cluster: Option<&str>,
        after: Option<&str>,
        limit: u32,
    ) -> Result<Page<Plan>> {
        let page = self
            .table
            .page::<Plan>(&self.monitor, operator, cluster, after, limit)
            .await?;
        let open = self.open.lock();
        Ok(page.map(|saved| open.get(&saved.id).map_or(saved, |run| run.plan())))
    }

    /// Whether the grants of `operator` permit every step of `plan`.
    #[must_use]
    pub fn allows(&self, operator: &Operator, plan: &Plan) -> bool {
        let scope = self.monitor.scope(&plan.cluster);
        let scope = Some(scope.get());
        permissions(plan).all(|permission| allows(&operator.grants, permission, scope))
    }

    /// Reads the open plans. Their clusters show them from now on.
    pub(crate) async fn load(&self) -> Result<()> {
        for (mut plan, requester) in self.table.open::<Plan>().await? {
            self.apply_recorded_end(&mut plan, &requester).await?;
            self.add(plan, requester);
        }
        // The plan was unreadable, or Quorate stopped between its end and this release.
        for maintenance in self.maintenance.all_open() {
            if maintenance.plan.is_some_and(|plan| !self.is_open(&plan))
                && let Err(error) = self
                    .maintenance
                    .release(None, &maintenance.id, MaintenanceEnd::default())
                    .await
            {
                tracing::warn!(%error, "cannot release the maintenance of a plan that has ended");
            }
        }
        Ok(())
    }

    /// Continues the plans that [`Plans::load`] has read.
    pub(crate) fn continue_loaded(&self) {
        self.remove_staged();
        let open: Vec<_> = self.open.lock().values().cloned().collect();
        for run in open {
            self.core.loops.spawn(self.clone().run(run));
        }
    }

    fn add(&self, plan: Plan, requester: Requester) -> Arc<PlanRun> {
        let run = Arc::new(PlanRun {
            plan: Mutex::new(plan.clone()),
            requester: tokio::sync::Mutex::new(requester),
        });
        self.open.lock().insert(plan.id.clone(), Arc::clone(&run));
        self.show(&run, plan);
        run
    }

    /// Writes the audit entry, saves `plan`, and shows it. After an error, the old state applies.
    async fn update(
        &self,
        run: &PlanRun,
        plan: Plan,
        requester: &Requester,
        draft: Option<Draft>,
    ) -> Result<()> {
        let row = WorkRow::Plan(&plan);
        self.table
            .record_and_save(&self.core, draft, row, requester)
            .await?;
        self.watch_removed(&run.plan(), &plan);
        self.show(run, plan);
        Ok(())
    }

    fn watch_removed(&self, before: &Plan, plan: &Plan) {
        let Some(monitor) = self.monitor.clusters.get(&plan.cluster) else {
            return;
        };
        if !monitor.registration().hosts.deployment.can_keep_one_off() {
            return;
        }
        let done = before
            .current()
            .and_then(|(at, _)| plan.steps.get(at))
            .filter(|step| step.state == PlanStepState::Done);
        let due = plan
            .current()
            .filter(|_| plan.state.is_active())
            .map(|(_, step)| step);
        let now = self.core.now();
        let has_changed = monitor
            .state
            .write()
            .memory
            .lineage
            .follow_steps(done, due, now);
        if has_changed {
            monitor.save_lineage();
        }
    }

    fn show(&self, run: &PlanRun, plan: Plan) {
        // Before the plan disappears, so that no policy acts in between.
        self.restrain_policy(&plan);
        activity::record_plan(&self.monitor, Some(run.plan().state), &plan);
        self.approvals.track(Subject::Plan(&plan));
        let cluster = plan.cluster.clone();
        let group = plan.group.clone();
        let has_ended = plan.state.is_final();
        let program = self.monitor.clusters.get(&cluster);
        // Under this lock, so that two plans of a cluster cannot publish an old state of each other.
        let mut open = self.open.lock();
        if has_ended {
            open.remove(&plan.id);
        }
        *run.plan.lock() = plan;
        if let Some(program) = program {
            let summaries = open.values().filter_map(|run| {
                let plan = run.plan.lock();
                if plan.cluster != cluster || plan.group != group {
                    return None;
                }
                plan::summary(&plan)
            });
            program.set_plans(group.as_deref(), summaries);
        }
        drop(open);
        if has_ended {
            self.remove_staged();
        }
        self.core.tick();
    }

    fn restrain_policy(&self, plan: &Plan) {
        if let Some(policy) = self.policy(&plan.cluster) {
            let mut restraints = self.restraints.lock();
            restraints
                .entry(plan.cluster.clone())
                .or_default()
                .add(plan, &policy);
        }
    }

    pub(crate) fn all_open(&self) -> Vec<Plan> {
        self.open.lock().values().map(|run| run.plan()).collect()
    }

    /// Whether the plan with this ID has not ended.
    fn is_open(&self, id: &str) -> bool {
        self.open.lock().contains_key(id)
    }
}

/// A plan of a whole program and one of a group exclude each other too.
fn overlaps(one: &Plan, other: &Plan) -> bool {
    one.cluster == other.cluster
        && (one.group.is_none() || other.group.is_none() || one.group == other.group)
}

/// A role that may transfer leadership may also start maintenance.
fn permissions(plan: &Plan) -> impl Iterator<Item = Permission> + use<> {
    plan::verbs(plan).into_iter().map(Permission::Act)
}

/// An audit entry about `plan`: by `operator`, or by Quorate.
fn draft(operator: Option<&Operator>, action: AuditAction, plan: &Plan, what: &str) -> Draft {
    let job = RecordedJob::of_plan(plan);
    let mut text = format!("{}: {what}", plan.title);
    match (&job.recovery, action, plan.state) {
        (Some(recovery), AuditAction::PlanRequested, _) => {
            text = format!("{text} {}", recovery.source_and_loss());
        }
        // Its outcome names the source.
        (Some(recovery), AuditAction::PlanEnded, PlanState::Succeeded) => {
            text = format!("{text} {}", recovery.estimate());
        }
        _ => {}
    }
    let mut draft = match operator {
        Some(operator) => Draft::by(operator, EntryKind::Console, action, text),
        None => Draft::console(action, text),
    };
    draft.outcome = Some(match plan.state {
        PlanState::Stopped => Outcome::Failed,
        _ => Outcome::Succeeded,
    });
    draft.cluster = Some(plan.cluster.clone());
    draft.group.clone_from(&plan.group);
    draft.ticket.clone_from(&plan.ticket);
    let step = plan.current().map(|(at, _)| at + 1);
    draft.sent = json!({"plan": plan.id, "digest": plan.digest, "step": step, "job": job});
    draft
}
