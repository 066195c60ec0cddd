//! Starts the change or the maintenance of a step, under a key that finds it again after a restart.

use quorate_domain::plan::Work;
use quorate_model::{
    Action, Change, ClusterView, MaintenanceRequest, MaintenanceTarget, MemberId, PartOf, Plan,
    PlanStep, Task,
};

use super::{
    Plans,
    maintenance::{LONGEST_MS, SHORTEST_MS},
};
use crate::{ChangeParameters, Operator, Result, changes::actions::Mandate};

impl Plans {
    pub(super) async fn start(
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
                let change = self.start_change(plan, (at, &step), action, (view, operator));
                step.change = Some(change.await?.id);
            }
            Work::Maintenance(member) => {
                let request = maintenance_request(plan, (at, &step), member);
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
        (at, step): (usize, &PlanStep),
        action: &Action,
        (view, operator): (&ClusterView, &Operator),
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
            approvals: plan.approvals.clone(),
        };
        self.changes
            .submit_part(operator, (&plan.cluster, action), request, mandate)
            .await
    }
}

fn maintenance_request(
    plan: &Plan,
    (at, step): (usize, &PlanStep),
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
pub(super) fn reserving_step(plan: &Plan, at: usize) -> Option<usize> {
    plan.steps
        .iter()
        .take(at + 1)
        .rposition(|it| it.task == Task::Reserve)
}

pub(super) fn holder(plan: &str, step: usize) -> String {
    format!("{plan}/{}", step + 1)
}

pub(super) fn change_key(plan: &str, at: usize, step: &PlanStep) -> String {
    format!("{}/{}", holder(plan, at), step.attempt)
}
