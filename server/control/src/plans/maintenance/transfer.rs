//! Moves leadership away from members that are about to stop, or requests the approval for that.

use std::{sync::Arc, time::Duration};

use futures::{StreamExt as _, stream};
use quorate_audit_report::RecordedJob;
use quorate_domain::{maintenance, text};
use quorate_model::{
    Action, Change, ChangeId, ChangeState, ClusterView, Level, Maintenance, MemberId, PartOf,
    ReasonCode, StopPreview, StopVerdict, Verb,
};

use super::{Maintenances, grant::members_in};
use crate::{
    ChangeParameters, Operator, Result, auth::step_up::ProtectedAction, changes::actions::Mandate,
    monitor::ClusterMonitor,
};

/// A backend that chooses the next leader may choose another member of the same zone.
const TRANSFER_ROUNDS: usize = 4;
/// Callers repeat their requests, and approvers must not be asked each time.
const REQUEST_AGAIN_MS: u64 = 3_600_000;
const GROUPS_AT_ONCE: usize = 8;
const CHECK_TRANSFER_EVERY: Duration = Duration::from_millis(100);

impl Maintenances {
    /// Moves leadership away from the members with ordinary changes. Returns why one of them still leads.
    pub(super) async fn move_leadership(
        &self,
        monitor: &Arc<ClusterMonitor>,
        maintenance: &Maintenance,
        operator: &Operator,
    ) -> Option<String> {
        if !self.may_transfer(monitor, maintenance, operator) {
            return None;
        }
        let members = &members_in(maintenance, monitor);
        let Some(led) =
            monitor.with_group_table(|group_table| Some(group_table?.without(members, &[]).led))
        else {
            return self
                .transfer(monitor, members, maintenance, operator)
                .await
                .err();
        };
        let in_group = |group: String| async move {
            let monitor = self.monitor.monitor_of(monitor.name(), Some(&group))?;
            let failure = self
                .transfer(&monitor, members, maintenance, operator)
                .await
                .err()?;
            Some(format!("Group {group}: {failure}"))
        };
        let results = stream::iter(led)
            .map(in_group)
            .buffer_unordered(GROUPS_AT_ONCE);
        results
            .collect::<Vec<_>>()
            .await
            .into_iter()
            .flatten()
            .next()
    }

    async fn transfer(
        &self,
        monitor: &ClusterMonitor,
        members: &[MemberId],
        maintenance: &Maintenance,
        operator: &Operator,
    ) -> Result<(), String> {
        for round in 0..=TRANSFER_ROUNDS {
            let view = self.monitor.view_for_change(monitor).await;
            let Some(action) = maintenance::transfer(&view, members) else {
                return Ok(());
            };
            if round == TRANSFER_ROUNDS {
                break;
            }
            let submitted = self.submit_transfer(monitor, &view, &action, maintenance, operator);
            let mut change = submitted.await.map_err(|error| error.sentence())?;
            while !change.state.is_final()
                && self.core.wait_unless_stopping(CHECK_TRANSFER_EVERY).await
            {
                change = self
                    .changes
                    .find(&change.id)
                    .await
                    .map_err(|error| error.sentence())?;
            }
            if change.state != ChangeState::Succeeded {
                return Err(change
                    .outcome
                    .unwrap_or_else(|| "Quorate is stopping.".to_owned()));
            }
        }
        Err("The cluster keeps choosing one of these members.".to_owned())
    }

    async fn submit_transfer(
        &self,
        monitor: &ClusterMonitor,
        view: &ClusterView,
        action: &Action,
        maintenance: &Maintenance,
        operator: &Operator,
    ) -> Result<Change> {
        let request = ChangeParameters {
            revision: Some(view.revision.clone().unwrap_or_default().0),
            reason: maintenance.request.reason.clone(),
            ticket: maintenance.request.ticket.clone(),
            group: monitor.group.clone(),
            ..ChangeParameters::default()
        };
        let mandate = Mandate {
            part_of: PartOf::Maintenance(maintenance.id.clone()),
            job: RecordedJob::of_maintenance(maintenance, monitor.name()),
            approvals: None,
            needs_own_approval: !is_covered_by_plan(maintenance, monitor),
        };
        self.changes
            .submit_part(operator, monitor.name(), action, request, mandate)
            .await
    }

    /// Requests the transfers that need approval, if nothing else holds the stop back, and names them in `preview`.
    pub(super) async fn request_transfers(
        &self,
        maintenance: &Maintenance,
        operator: &Operator,
        preview: &mut StopPreview,
    ) {
        let has_other_cause = preview
            .clusters
            .iter()
            .flat_map(|verdict| verdict.checks_of(Level::Refuse))
            .any(|check| check.code != ReasonCode::LeaderStays);
        if has_other_cause {
            return;
        }
        for verdict in preview.clusters.iter_mut().filter(|verdict| !verdict.ready) {
            if let Some(change) = self.request_transfer(maintenance, operator, verdict).await {
                verdict.text = text::transfer_awaits_approval(&change.0);
                if let Some(refusal) = verdict.checks.first_mut() {
                    refusal.text.clone_from(&verdict.text);
                }
            }
        }
    }

    /// The transfer that waits for approval. A program with many groups would need one for each, so it gets none.
    async fn request_transfer(
        &self,
        maintenance: &Maintenance,
        operator: &Operator,
        verdict: &StopVerdict,
    ) -> Option<ChangeId> {
        let cluster = &verdict.cluster;
        let is_transfer = |change: &Change| change.action.verb() == Verb::Transfer;
        let open = self.changes.cache.open(|name| name == cluster);
        if let Some(waiting) = open.into_iter().find(is_transfer) {
            return Some(waiting.id);
        }
        let now = self.core.now();
        let last = self.changes.cache.ended(|name| name == cluster, 1);
        let was_turned_down = last.into_iter().flatten().any(|change| {
            is_transfer(&change)
                && change.state != ChangeState::Succeeded
                && change
                    .ended_at
                    .is_some_and(|at| now.since(at) < REQUEST_AGAIN_MS)
        });
        let monitor = self.monitor.clusters.get(cluster)?;
        if was_turned_down
            || !self.needs_approval(&monitor)
            || self.needs_step_up(&monitor, operator)
        {
            return None;
        }
        let view = monitor.view(now);
        let action = maintenance::transfer(&view, &verdict.members)?;
        let submitted = self.submit_transfer(&monitor, &view, &action, maintenance, operator);
        Some(submitted.await.ok()?.id)
    }

    pub(super) fn is_transfer_due(
        &self,
        monitor: &ClusterMonitor,
        stop: &Maintenance,
        operator: &Operator,
    ) -> bool {
        let view = monitor.view(self.core.now());
        maintenance::transfer(&view, &members_in(stop, monitor)).is_some()
            && self.may_transfer(monitor, stop, operator)
    }

    /// A maintenance must not get around the approval or the step-up of a transfer.
    pub(super) fn may_transfer(
        &self,
        monitor: &ClusterMonitor,
        maintenance: &Maintenance,
        operator: &Operator,
    ) -> bool {
        is_covered_by_plan(maintenance, monitor)
            || !(self.needs_approval(monitor) || self.needs_step_up(monitor, operator))
    }

    fn needs_approval(&self, monitor: &ClusterMonitor) -> bool {
        let approvals = &self.changes.approvals;
        approvals
            .requirement(monitor.name(), &[Verb::Transfer])
            .is_some()
    }

    fn needs_step_up(&self, monitor: &ClusterMonitor, operator: &Operator) -> bool {
        let transfer = ProtectedAction::Change {
            cluster: monitor.name().clone(),
            action: Action::Transfer { member: None },
            request: Box::default(),
        };
        self.changes.step_up.is_needed(operator, &transfer)
    }
}

/// A plan has the approval and the step-up for its own cluster.
fn is_covered_by_plan(maintenance: &Maintenance, monitor: &ClusterMonitor) -> bool {
    maintenance.plan.is_some() && maintenance.request.target.cluster() == Some(monitor.name())
}
