//! Saves a requested change that needs approval. It then waits for the approvals.

use std::sync::Arc;

use quorate_domain::{
    approval::ApprovalRequirement, audit::EntryKind, job::Change, job::ChangeState,
    view::ClusterView,
};

use super::ChangeRequest;
use crate::{
    ControlError, Result,
    auth::step_up::{Evidence, add_evidence},
    changes::{
        approvals::{self, ApprovalRequest},
        jobs::audited_state,
        store::{IdempotencyKey, SlotResult},
    },
    monitor::ClusterMonitor,
};

impl ChangeRequest {
    pub(super) async fn await_approval(
        &self,
        monitor: &Arc<ClusterMonitor>,
        view: &ClusterView,
        key: Option<&IdempotencyKey>,
        (demand, proved): (ApprovalRequirement, Option<Evidence>),
    ) -> Result<Change> {
        let person = self.changes.access.person(&self.operator.actor).await?;
        self.changes.check_waiting_limit(monitor, &person).await?;
        let basis = approvals::preview_basis(view, &self.action);
        let mut change = self.change(view);
        let approvals = self
            .changes
            .empty_approvals(&change, &self.operator, &basis, demand);
        change.state = ChangeState::WaitingApproval;
        change.waiting_for = Some(approvals::waiting_for(&approvals));
        change.approvals = Some(approvals);
        let first = approvals::approval_step_record(demand.approvals, change.created_at);
        change.steps.insert(0, first);
        let approval_request = ApprovalRequest {
            actor: self.operator.actor.clone(),
            grants: self.operator.grants.clone(),
            source: self.operator.source(),
            emergency: self.operator.emergency(),
            person,
            request: self.request.clone(),
            basis,
            execute_within_ms: demand.execute_within_ms,
            approved: Vec::new(),
        };
        match self.changes.change_table.insert(&change, key).await? {
            SlotResult::Done => {}
            SlotResult::Repeat(id) => return self.changes.find(&id).await,
            SlotResult::KeyReused => return Err(ControlError::KeyReused),
            SlotResult::Busy => {
                return Err(ControlError::Internal {
                    doing: "saving a change that waits for approval",
                });
            }
        }
        let text = format!("{}: approval requested.", change.title);
        let mut draft = self.draft(EntryKind::Console, text);
        draft.seen = audited_state(view, &change.checks);
        add_evidence(&mut draft, proved.as_ref());
        self.changes
            .wait_for_approval(monitor, change, approval_request, draft)
            .await
    }
}
