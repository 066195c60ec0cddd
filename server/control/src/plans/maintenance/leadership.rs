//! Moves leadership away from members that are about to stop, with ordinary changes.

use std::{sync::Arc, time::Duration};

use futures::{StreamExt as _, stream};
use quorate_domain::maintenance;
use quorate_model::{ChangeState, Maintenance, MemberId, PartOf};

use super::{Maintenances, grant::members_in};
use crate::{ChangeParameters, Operator, changes::actions::Mandate, monitor::ClusterMonitor};

/// A backend that chooses the next leader may choose another member of the same zone.
const ROUNDS: usize = 4;
const GROUPS_AT_ONCE: usize = 8;
const CHECK_EVERY: Duration = Duration::from_millis(100);

impl Maintenances {
    /// Returns why a member still leads.
    pub(super) async fn move_leadership(
        &self,
        monitor: &Arc<ClusterMonitor>,
        it: &Maintenance,
        operator: &Operator,
    ) -> Option<String> {
        if !self.may_transfer(monitor, it, operator) {
            return None;
        }
        let members = &members_in(it, monitor);
        let Some(led) = monitor.with_fleet(|fleet| Some(fleet?.without(members, &[]).led)) else {
            return self.transfer(monitor, members, it, operator).await.err();
        };
        let in_group = |group: String| async move {
            let monitor = self.monitor.monitor_of(monitor.name(), Some(&group))?;
            let failure = self.transfer(&monitor, members, it, operator).await.err()?;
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
        it: &Maintenance,
        operator: &Operator,
    ) -> Result<(), String> {
        for round in 0..=ROUNDS {
            let view = self.monitor.view_for_change(monitor).await;
            let Some(action) = maintenance::transfer(&view, members) else {
                return Ok(());
            };
            if round == ROUNDS {
                break;
            }
            let request = ChangeParameters {
                revision: Some(view.revision.unwrap_or_default().0),
                reason: it.request.reason.clone(),
                ticket: it.request.ticket.clone(),
                group: monitor.group.clone(),
                ..ChangeParameters::default()
            };
            let mandate = Mandate {
                part_of: PartOf::Maintenance(it.id.clone()),
                approvals: None,
            };
            let change =
                self.changes
                    .submit_part(operator, (monitor.name(), &action), request, mandate);
            let mut change = change.await.map_err(|error| error.sentence())?;
            while !change.state.is_final() && self.core.wait_unless_stopping(CHECK_EVERY).await {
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
}
