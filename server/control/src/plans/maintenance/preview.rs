//! Answers "may this stop now?" without a reservation.

use futures::future::join_all;
use quorate_domain::text::Assurance;
use quorate_driver_api::RestartTest;
use quorate_model::{Expect, Maintenance, MaintenanceTarget, StopPreview};

use super::{
    Maintenances, PREVIEW_TEST,
    grant::{members_in, poll},
    locks::is_writable,
};
use crate::{Operator, Result, monitor::ClusterMonitor};

impl Maintenances {
    /// The answer by a fresh poll, for a page that keeps asking, and for work that needs a grant later.
    ///
    /// # Errors
    /// `NotFound` if it has no members; `Invalid`; `NotAllowed` if it has members in a cluster that
    /// `operator` may not see.
    pub async fn preview(
        &self,
        operator: &Operator,
        target: &MaintenanceTarget,
        expect: Expect,
    ) -> Result<StopPreview> {
        let maintenance = self.resolve(operator, target, expect).await?;
        Ok(self.poll_and_judge(&maintenance, operator).await)
    }

    /// The answer that a script may act on. Like a grant, it needs proof that the remaining voters replicate, because
    /// polls show a new cut only after some seconds.
    ///
    /// # Errors
    /// Like [`Maintenances::preview`].
    pub async fn dry_run(
        &self,
        operator: &Operator,
        target: &MaintenanceTarget,
        expect: Expect,
    ) -> Result<StopPreview> {
        let maintenance = self.resolve(operator, target, expect).await?;
        let monitors = self.monitors_of(&maintenance);
        let mut preview = self.poll_and_judge(&maintenance, operator).await;
        // With `read_only`, no transfer and no grant follow that would test the next election.
        let needs_election = |monitor: &ClusterMonitor| {
            let view = monitor.view(self.core.now());
            let members = members_in(&maintenance, monitor);
            !is_writable(monitor, &monitors) && members.iter().any(|id| view.is_led_by(id))
        };
        if preview.ready && monitors.iter().any(|monitor| needs_election(monitor)) {
            let test_of = |monitor: &ClusterMonitor| {
                if !needs_election(monitor) {
                    return PREVIEW_TEST;
                }
                RestartTest::Grant {
                    members: members_in(&maintenance, monitor),
                }
            };
            preview = self.test_and_judge(&maintenance, operator, test_of).await;
        }
        if !preview.ready {
            return Ok(preview);
        }
        let proofs = self.prove(&monitors, &maintenance).await;
        poll(&monitors).await;
        let verdicts = self.verdicts(&maintenance, operator, Some(&proofs));
        let verdicts = self.in_turn(&maintenance, operator, verdicts);
        Ok(self.preview_with(&maintenance, verdicts, Assurance::Proved))
    }

    async fn poll_and_judge(&self, maintenance: &Maintenance, operator: &Operator) -> StopPreview {
        let monitors = self.monitors_of(maintenance);
        join_all(
            monitors
                .iter()
                .map(|monitor| self.monitor.view_for_change(monitor)),
        )
        .await;
        self.test_and_judge(maintenance, operator, |_| PREVIEW_TEST)
            .await
    }
}
