//! What a rolling restart needs beyond its own cluster and its polls: the other clusters on a host that it
//! reboots, and the start and the end of a client's command.

use quorate_domain::{plan::Next, text};
use quorate_model::{
    Check, Expect, Level, Maintenance, MaintenanceEnd, MaintenanceTarget, Plan, ReasonCode,
    StopPreview, Task, WaitReason,
};

use super::Plans;
use crate::{ControlError, Operator, Result};

impl Plans {
    /// Refuses a plan that could never reboot one of its hosts, and adds the warnings about them.
    pub(super) async fn check_reboots(&self, operator: &Operator, plan: &mut Plan) -> Result<()> {
        if plan.goal.expect() != Expect::Reboot {
            return Ok(());
        }
        for step in &plan.steps {
            let (Task::Reserve, Some(member)) = (&step.task, &step.member_id) else {
                continue;
            };
            let target = MaintenanceTarget::Members {
                cluster: plan.cluster.clone(),
                members: vec![member.to_string()],
            };
            let preview = self
                .maintenance
                .preview(operator, &target, Expect::Reboot)
                .await?;
            let checks = || preview.clusters.iter().flat_map(|verdict| &verdict.checks);
            // Two plans would wait for each other.
            if checks().any(|check| {
                matches!(
                    check.code,
                    ReasonCode::TooFewVoters | ReasonCode::PlanRunning
                )
            }) {
                return Err(ControlError::Blocked {
                    preview: Box::new(preview),
                });
            }
            let shared = Check::new(
                Level::Warn,
                ReasonCode::SharedHost,
                text::reboot_stops_others(),
            );
            let warnings = checks().filter(|check| {
                matches!(check.code, ReasonCode::SharedHost | ReasonCode::NeedsKeys)
            });
            for warning in warnings.chain((preview.clusters.len() > 1).then_some(&shared)) {
                if !plan.checks.contains(warning) {
                    plan.checks.push(warning.clone());
                }
            }
        }
        Ok(())
    }

    /// Applies the executor's decision to the maintenance of the step, or corrects it by that maintenance.
    pub(super) async fn follow_maintenance(
        &self,
        plan: &Plan,
        own: &Maintenance,
        next: Next,
        operator: &Operator,
    ) -> Result<Next> {
        match (plan.current().map(|(_, step)| &step.task), &next) {
            // Only after the skip is saved: the executor would take this for a confirmed restart.
            (Some(Task::AwaitReturn), _)
                if plan.follows_skipped_step() && own.unproven().is_some() =>
            {
                self.maintenance
                    .release(None, &own.id, MaintenanceEnd::CONFIRM)
                    .await?
            }
            (Some(Task::AwaitReturn), _) if own.released_at.is_none() => {
                self.maintenance.finish_step(&own.id).await?
            }
            // The executor knows only its own member, and another cluster may fail between the grant and the reboot.
            (Some(Task::Restart), Next::Wait(WaitReason::Person)) if own.members.len() > 1 => {
                if let Some(refusal) = refusal(plan, &self.maintenance.judge_in_turn(own, operator))
                {
                    return Ok(Next::Wait(WaitReason::Refused(refusal)));
                }
            }
            _ => {}
        }
        Ok(next)
    }
}

/// Why the member of the current step may not stop. Readers of the plan may not see other clusters.
pub(super) fn refusal(plan: &Plan, preview: &StopPreview) -> Option<String> {
    let blocked = preview.clusters.iter().find(|verdict| !verdict.ready)?;
    if blocked.cluster == plan.cluster {
        return Some(blocked.text.clone());
    }
    let host = plan.current().and_then(|(_, step)| step.host.as_deref());
    Some(text::host_is_needed(host.unwrap_or_default()))
}
