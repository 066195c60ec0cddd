//! Starts an approved change on behalf of its requester, with every check repeated. The state that
//! the approvals are bound to must be unchanged.

use std::sync::Arc;

use quorate_audit_log::Draft;
use quorate_domain::{
    action::Action,
    approval::{self, Act, Stage},
    audit::EntryKind,
    change::{self, PreviewBasis},
    health::{FindingCode, Severity},
    job::{Change, ChangeState, StepState},
    permission::Permission,
    preflight::{self, Axis, Check, Level, ReasonCode},
    view::ClusterView,
};
use serde_json::Value;

use super::ApprovalRequest;
use crate::{
    Changes, ControlError, Result,
    changes::{jobs, store::SlotResult},
    monitor::{ClusterMonitor, POLL_WAIT},
};

/// Why the change does not start.
enum StartObstacle {
    /// Temporary: another change is running.
    ForNow(&'static str),
    /// Permanent: what was approved no longer applies.
    ForGood(Vec<String>),
}

impl Changes {
    /// Starts the change if possible. Call this only under the cluster's `deciding` lock.
    ///
    /// # Errors
    /// `AuditUnavailable`, `Store`: it has not started and can be retried.
    pub(super) async fn begin_approved(
        &self,
        monitor: &Arc<ClusterMonitor>,
        change: Change,
    ) -> Result<Change> {
        let approval_request = self.change_table.approval_request(&change.id).await?;
        let (Some(mut approval_request), mut change) = (approval_request, change) else {
            return Err(ControlError::Internal {
                doing: "starting an approved change",
            });
        };
        self.remove_lapsed_approvals(monitor, &mut change, &mut approval_request)
            .await?;
        if Stage::of(change.state).after(Act::Begin).is_none() {
            return Ok(change);
        }
        monitor.poll(POLL_WAIT).await;
        let view = monitor.view(self.core.now());
        match self
            .start_obstacle(monitor, &view, &change, &approval_request)
            .await?
        {
            Some(StartObstacle::ForGood(why)) => return self.end_void(monitor, change, &why).await,
            Some(StartObstacle::ForNow(what)) => return Ok(self.not_yet(monitor, change, what)),
            None => {}
        }
        self.run_approved(monitor, &view, change, &approval_request)
            .await
    }

    fn not_yet(&self, monitor: &ClusterMonitor, mut change: Change, what: &str) -> Change {
        let before = change.waiting_for.replace(what.to_owned());
        if before != change.waiting_for {
            self.show(monitor, &change);
        }
        change
    }

    async fn start_obstacle(
        &self,
        monitor: &Arc<ClusterMonitor>,
        view: &ClusterView,
        change: &Change,
        approval_request: &ApprovalRequest,
    ) -> Result<Option<StartObstacle>> {
        let (operator, permission) = (
            approval_request.operator(),
            Permission::Act(change.action.verb()),
        );
        if !self
            .access
            .has_permission(&operator, permission, Some(monitor.scope().get()))
            .await?
        {
            // Without a name, because the entry about this is Quorate's own.
            let why = "The requester no longer has permission for this change.".to_owned();
            return Ok(Some(StartObstacle::ForGood(vec![why])));
        }
        // A restored request may have been denied, cancelled or carried out since.
        let requested = change.approvals.as_ref().and_then(|it| it.seq).unwrap_or(0);
        if self.core.log.has_acknowledgement_after(requested).await? {
            let why = "Quorate's data was restored, or its audit log was changed.".to_owned();
            return Ok(Some(StartObstacle::ForGood(vec![why])));
        }
        // The configuration may have changed since, and may require more approvals now.
        let demand = self.approval_demand(monitor, change.action.verb());
        let demanded = demand.map_or(0, |it| it.approvals);
        if demanded > change.approvals.as_ref().map_or(0, |it| it.needed) {
            let why = format!("The rules now require {demanded} approvals.");
            return Ok(Some(StartObstacle::ForGood(vec![why])));
        }
        if !missing_status(view, &change.action).is_empty() {
            return Ok(Some(StartObstacle::ForNow(UNSEEN)));
        }
        let moved = self.differences_since(monitor, change, approval_request);
        if !moved.is_empty() {
            return Ok(Some(StartObstacle::ForGood(moved)));
        }
        let checks = preflight::check(view, &change.action);
        let against = checks.iter().filter(|check| check.level == Level::Refuse);
        let (for_now, for_good): (Vec<&Check>, Vec<&Check>) =
            against.partition(|check| check.code == ReasonCode::ChangeRunning);
        if !for_good.is_empty() {
            let why = for_good.iter().map(|check| check.text.clone()).collect();
            return Ok(Some(StartObstacle::ForGood(why)));
        }
        if let Err(error) = monitor.may_join(&change.action) {
            return Ok(Some(StartObstacle::ForGood(vec![format!("{error}.")])));
        }
        let busy = !for_now.is_empty() || jobs::snapshot_running(monitor, &change.action).is_some();
        Ok(busy.then_some(StartObstacle::ForNow(BUSY)))
    }

    /// The differences from the approved state. Ignores other running changes.
    pub(super) fn differences_since(
        &self,
        monitor: &ClusterMonitor,
        change: &Change,
        approval_request: &ApprovalRequest,
    ) -> Vec<String> {
        let view = monitor.view(self.core.now());
        approval::moved(
            &approval_request.basis,
            &preview_basis(&view, &change.action),
        )
    }

    /// Takes the slot, records the intent with the approvers, and runs the change.
    async fn run_approved(
        &self,
        monitor: &Arc<ClusterMonitor>,
        view: &ClusterView,
        change: Change,
        approval_request: &ApprovalRequest,
    ) -> Result<Change> {
        let (operator, request) = (approval_request.operator(), &approval_request.request);
        let mut begun = change.clone();
        begun.prepared = change::prepare(view, &change.action);
        begun.checks = preflight::check(view, &change.action);
        begun.waiting_for = None;
        if let SlotResult::Busy = self.change_table.take_slot(&begun).await? {
            return Ok(self.not_yet(monitor, change, BUSY));
        }
        let (verb, text) = (change.action.verb().as_str(), format!("{}.", change.title));
        let mut draft = Draft::by(&operator, EntryKind::Intent, verb, text);
        request.add_to(&mut draft, &change.cluster, &change.action);
        draft.change = Some(change.id.clone());
        draft.seen = jobs::audited_state(view, &begun.checks);
        draft.sent = serde_json::to_value(&begun.prepared.step).unwrap_or(Value::Null);
        let given = change.approvals.as_ref().map(|it| it.given.clone());
        draft.approvals = given.unwrap_or_default();
        let intent = match self.core.log.begin(draft).await {
            Ok(intent) => intent,
            Err(error) => {
                self.change_table.leave_slot(&change).await?;
                self.not_yet(monitor, change, NOT_WRITABLE);
                return Err(error.into());
            }
        };
        jobs::steps::end_running(&mut begun, StepState::Done, self.core.now());
        begun.intent_seq = Some(intent.seq());
        begun.state = ChangeState::Running;
        jobs::start(self, monitor, begun.clone(), operator, intent).await;
        Ok(begun)
    }
}

const BUSY: &str = "Another change is running on this cluster. This change is approved.";
const UNSEEN: &str = "The current status of the cluster is unknown. This change is approved.";
const NOT_WRITABLE: &str = "The audit log cannot be written. This change is approved.";

/// Why it is unknown whether the cluster has changed: there is no current status. That does not
/// void the change.
pub(super) fn missing_status(view: &ClusterView, action: &Action) -> Vec<Check> {
    let mut checks = preflight::check(view, action);
    checks.retain(|check| {
        matches!(
            check.code,
            ReasonCode::NotPolledYet | ReasonCode::PollTooOld
        )
    });
    // Without any credential, a poll asks no member.
    let unreadable = view.finding(FindingCode::CredentialUnreadable);
    let unpolled = unreadable.filter(|it| it.severity == Severity::Critical);
    checks.extend(unpolled.map(|it| Check {
        code: ReasonCode::NotPolledYet,
        level: Level::Refuse,
        axis: Axis::Availability,
        text: it.text.clone(),
    }));
    checks
}

/// The state that a decision is based on, without findings about other running changes.
pub(crate) fn preview_basis(view: &ClusterView, action: &Action) -> PreviewBasis {
    let mut checks = preflight::check(view, action);
    checks.retain(|check| check.code != ReasonCode::ChangeRunning);
    PreviewBasis::of(view, &checks)
}
