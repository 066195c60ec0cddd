//! Reads a cluster and its groups, and asks the planner for the steps that reach a goal.

use std::{collections::VecDeque, sync::Arc};

use futures::{StreamExt as _, stream};
use parking_lot::Mutex;
use quorate_domain::{plan, plan::Subject};
use quorate_model::{Check, ClusterView, Goal, Plan, Task};

use super::{
    Plans,
    maintenance::{PREVIEW_TEST, finish_test},
};
use crate::{ControlError, Operator, Result, changes::actions::request, monitor::ClusterMonitor};

/// More new members than any Raft cluster has.
const MAX_NEW_MEMBERS: usize = 32;
/// Each group of a plan is polled for its preview, and has about five steps.
pub(super) const MAX_GROUPS: usize = 1_000;

/// For how many previews the warnings are kept.
const REMEMBERED_PREVIEWS: usize = 64;

/// The warnings of the latest previews, by their digests. A digest shows only that the warnings differ, and one
/// that is gone is no reason to review a plan again. Without an entry, it is.
#[derive(Default)]
pub(super) struct ShownWarnings(Mutex<VecDeque<(String, Vec<Check>)>>);

impl ShownWarnings {
    /// Completes the digest of a preview.
    fn show(&self, preview: Plan) -> Plan {
        let shown = preview.checks.clone();
        let preview = plan::with_review(preview, &shown);
        if !shown.is_empty() {
            let mut latest = self.0.lock();
            latest.retain(|(digest, _)| *digest != preview.digest);
            latest.push_front((preview.digest.clone(), shown));
            latest.truncate(REMEMBERED_PREVIEWS);
        }
        preview
    }

    /// Completes the digest of a plan that was made again. It is `previewed` if that preview still covers the plan.
    pub(super) fn recognize(&self, now: Plan, previewed: Option<&str>) -> Plan {
        let latest = self.0.lock();
        let earlier = latest.iter().find(|(digest, shown)| {
            Some(digest.as_str()) == previewed && plan::new_warnings(shown, &now.checks).is_empty()
        });
        let shown = earlier.map_or(&now.checks, |(_, shown)| shown).clone();
        drop(latest);
        plan::with_review(now, &shown)
    }
}

impl Plans {
    /// All steps that reach `goal`, based on a fresh poll. Changes nothing.
    ///
    /// # Errors
    /// `NotFound`, `Invalid`; `Refused` if there is no safe plan; `AddressNotAllowed`.
    pub async fn preview(
        &self,
        operator: &Operator,
        cluster: &str,
        group: Option<&str>,
        goal: &Goal,
    ) -> Result<Plan> {
        let monitor = self.monitor_of(operator, cluster, group).await?;
        validate_goal(goal)?;
        if matches!(goal, Goal::Reshape { .. }) {
            return Err(ControlError::invalid(
                "only a policy has this goal",
                "Read the plan that it proposes.",
            ));
        }
        if matches!(goal, Goal::Restart { .. }) {
            // For the warnings. Each grant tests again.
            finish_test(&monitor, PREVIEW_TEST).await;
        }
        let view = self.monitor.view_for_change(&monitor).await;
        let mut plan = self.propose(&monitor, view, goal).await?;
        self.check_reboots(operator, &mut plan).await?;
        plan.needs_approval = self
            .approvals
            .preview(operator, &plan.cluster, &plan::verbs(&plan))
            .await?;
        Ok(self.previews.show(plan))
    }

    pub(super) async fn propose(
        &self,
        monitor: &Arc<ClusterMonitor>,
        view: ClusterView,
        goal: &Goal,
    ) -> Result<Plan> {
        let view = monitor.with_work_of_groups(view);
        let registration = &monitor.registration();
        if matches!(goal, Goal::Recover { .. }) {
            return self.propose_recovery(monitor, &view, goal).await;
        }
        let hosts = plan::leaving_hosts(goal, &view, registration);
        let mut names = monitor.with_group_table(|group_table| {
            hosts
                .iter()
                .filter_map(|host| Some(group_table?.groups_of(host)))
                .flatten()
                .collect::<Vec<_>>()
        });
        if let (Goal::Reshape { shape }, Some(_)) = (goal, &view.groups) {
            names.extend(shape.changes.keys().cloned());
        }
        let mut seen = std::collections::BTreeSet::new();
        names.retain(|name| seen.insert(name.clone()));
        if names.len() > MAX_GROUPS {
            return Err(ControlError::invalid(
                format!(
                    "the plan would change {} groups, and the limit is {MAX_GROUPS}",
                    names.len()
                ),
                "Make a plan for each group.",
            ));
        }
        let groups = self.views_of_groups(monitor, names).await?;
        let planned = monitor.with_group_table(|group_table| {
            let subject = Subject {
                view: &view,
                registration,
                group_table,
                groups: &groups,
            };
            plan::plan(goal, &subject)
        });
        let plan = planned.map_err(|checks| ControlError::Refused { checks })?;
        for step in &plan.steps {
            if let Task::AddLearner { address } | Task::Join { address } = &step.task {
                monitor.may_join_at(address)?;
            }
        }
        Ok(plan)
    }

    pub(super) async fn views_of_groups(
        &self,
        program: &ClusterMonitor,
        names: Vec<String>,
    ) -> Result<Vec<ClusterView>> {
        let read = |group: String| async move {
            let monitor = self.monitor.monitor_of(program.name(), Some(&group))?;
            Some(self.monitor.view_for_change(&monitor).await)
        };
        let groups: Vec<_> = stream::iter(names).map(read).buffered(8).collect().await;
        let groups: Option<Vec<ClusterView>> = groups.into_iter().collect();
        groups.ok_or(ControlError::Internal {
            doing: "reading the groups of a program",
        })
    }
}

/// Call it before a plan is made again. The conditions of an upgrade need readings that polls do not take, and
/// that a restart of Quorate loses.
pub(super) async fn read_upgrade_conditions(monitor: &ClusterMonitor, goal: &Goal) {
    if matches!(
        goal,
        Goal::Restart {
            version: Some(_),
            ..
        }
    ) {
        finish_test(monitor, PREVIEW_TEST).await;
    }
}

pub(super) fn validate_goal(goal: &Goal) -> Result<()> {
    let name = match goal {
        Goal::Replace { member: name, .. } | Goal::Evacuate { zone: name, .. } => Some(name),
        Goal::Restart { version, .. } => version.as_ref(),
        Goal::Recover {
            from,
            from_snapshot,
            undo,
            ..
        } => from.as_ref().or(from_snapshot.as_ref()).or(undo.as_ref()),
        Goal::Resize { remove, .. } => {
            remove
                .iter()
                .try_for_each(|name| request::validate_name(name))?;
            None
        }
        Goal::Defragment | Goal::Reshape { .. } => None,
    };
    name.map_or(Ok(()), |name| request::validate_name(name))?;
    if goal.with().len() > MAX_NEW_MEMBERS {
        return Err(ControlError::invalid(
            format!("a plan adds at most {MAX_NEW_MEMBERS} members"),
            "Name fewer new members.",
        ));
    }
    goal.with()
        .iter()
        .try_for_each(|address| request::validate_address(address))
}
