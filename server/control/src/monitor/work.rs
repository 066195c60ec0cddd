//! The maintenance and the plan of a cluster, as its rules see them. The groups of a program share
//! those of the program.

use std::sync::PoisonError;

use quorate_domain::groups::GroupTable;
use quorate_model::{
    ClusterView, LockState, OpenPlan, OpenWork, PolicyAction, PolicyStatus, Reservation,
    UnreadableWork,
};

use super::ClusterMonitor;

impl ClusterMonitor {
    pub(crate) fn set_maintenance(&self, reservations: Vec<Reservation>) {
        let earlier = std::mem::replace(
            &mut self.state.write().work.maintenance,
            reservations.clone(),
        );
        if earlier != reservations {
            self.lock.request_update();
        }
        self.share_work();
    }

    pub(crate) fn lock_state(&self) -> LockState {
        self.state.read().work.lock.clone()
    }

    pub(super) fn set_lock_state(&self, lock: LockState) {
        if self.lock_state() != lock {
            self.state.write().work.lock = lock;
            self.tick();
        }
    }

    pub(crate) fn set_plans(&self, group: Option<&str>, open: impl Iterator<Item = OpenPlan>) {
        let was_recovering = self.state.read().work.is_recovering();
        match (group, foremost(open)) {
            (None, plan) => self.state.write().work.plan = plan,
            (Some(group), Some(plan)) => {
                drop(self.groups.plans.lock().insert(group.to_owned(), plan))
            }
            (Some(group), None) => drop(self.groups.plans.lock().remove(group)),
        }
        if was_recovering && !self.state.read().work.is_recovering() {
            self.lock.request_update();
        }
        self.share_work();
    }

    /// Whether the plan with this ID holds the cluster, or one of its groups.
    pub(crate) fn has_open_plan(&self, id: &str) -> bool {
        let is_meant = |plan: &OpenPlan| plan.id == id;
        let is_own = self.state.read().work.plan.as_ref().is_some_and(is_meant);
        is_own || self.groups.plans.lock().values().any(is_meant)
    }

    pub(crate) fn set_unreadable(&self, work: Vec<UnreadableWork>) {
        self.state.write().work.unreadable = work;
        self.share_work();
    }

    pub(crate) fn set_policy(&self, status: PolicyStatus) {
        let earlier = self.state.write().work.policy.replace(status.clone());
        if earlier != Some(status) {
            self.share_work();
        }
    }

    pub(crate) fn clear_policy(&self) {
        self.state.write().work.policy = None;
        self.share_work();
    }

    pub(crate) fn add_policy_action(&self, action: PolicyAction) {
        /// More than can happen while one is shown.
        const KEPT: usize = 8;
        let actions = &mut self.state.write().work.policy_actions;
        actions.retain(|earlier| earlier.member != action.member);
        actions.insert(0, action);
        actions.truncate(KEPT);
    }

    /// Its open recoveries, and those of its groups.
    pub(crate) fn recoveries(&self) -> Vec<OpenPlan> {
        let mut plans = Vec::from_iter(self.state.read().work.plan.clone());
        plans.extend(self.groups.plans.lock().values().cloned());
        plans.retain(|plan| plan.is_recovery);
        plans
    }

    /// The title of its recovery, once that has started.
    pub(super) fn started_recovery(&self) -> Option<String> {
        let plan = self.state.read().work.plan.clone()?;
        (plan.is_recovery && plan.has_started).then_some(plan.title)
    }

    /// Under the lock of the monitors, so that a new one misses nothing.
    fn share_work(&self) {
        for (group, monitor) in self.groups.monitors.lock().iter() {
            monitor.state.write().work = self.work_of(group);
            monitor.tick();
        }
        self.tick();
    }

    pub(super) fn work_of(&self, group: &str) -> OpenWork {
        let mut work = self.state.read().work.clone();
        let of_group = self.groups.plans.lock().get(group).cloned();
        work.plan = foremost(of_group.into_iter().chain(work.plan));
        work
    }

    /// For decisions about a whole program: a change or a plan of any group counts as its own.
    pub(crate) fn with_work_of_groups(&self, mut view: ClusterView) -> ClusterView {
        let running = self
            .groups
            .monitors
            .lock()
            .values()
            .find_map(|group| group.running_change());
        view.running_change = view.running_change.or(running);
        let plans = self.groups.plans.lock();
        view.plan = foremost(plans.values().cloned().chain(view.plan));
        view
    }

    /// Calls `read` with the groups, if this is a program with many. It must not render a view.
    pub(crate) fn with_group_table<T>(&self, read: impl FnOnce(Option<&GroupTable>) -> T) -> T {
        match self.client.groups() {
            Some(groups) => read(Some(&groups.read().unwrap_or_else(PoisonError::into_inner))),
            None => read(None),
        }
    }
}

/// The one plan that the rules get to see. A request must not hide a plan that has started.
fn foremost(plans: impl Iterator<Item = OpenPlan>) -> Option<OpenPlan> {
    plans.max_by_key(|plan| (plan.state.is_active(), plan.has_started, plan.is_recovery))
}
