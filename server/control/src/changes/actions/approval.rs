//! Previews and saves a change that needs approval.

use quorate_domain::{approval::Bound, text};
use quorate_model::{
    ApprovalRequirement, Approvals, Change, ChangeState, ClusterView, Needed, Permission, Preview,
    StepRecord, StepState, StepText, audit::EntryKind,
};

use super::ChangeRequest;
use crate::{
    ControlError, Result,
    approvals::{Requester, Subject, idempotency::IdempotencyKey, waiting_for},
    auth::step_up::{Evidence, add_evidence},
    changes::{
        jobs::{audited_state, delete_unsent},
        pending::{ApprovalRequest, preview_basis},
        store::SlotResult,
    },
    secrets, wording,
};

impl ChangeRequest {
    /// Writes the row, then the audit entry. A row without the number of that entry has never waited.
    pub(super) async fn await_approval(
        &self,
        view: &ClusterView,
        key: Option<&IdempotencyKey>,
        requirement: ApprovalRequirement,
        proved: Option<Evidence>,
    ) -> Result<Change> {
        let changes = &self.changes;
        let saved = ApprovalRequest {
            requester: Requester::of(&changes.access, &self.operator).await?,
            request: self.request.clone(),
            basis: preview_basis(view, &self.action),
        };
        changes
            .approvals
            .require_room(&self.cluster, &saved.requester)
            .await?;
        let mut change = self.change(view);
        let bound = Bound {
            change: &change.id.0,
            cluster: &change.cluster,
            group: change.group.as_deref(),
            action: &change.action,
            issuer: &self.operator.actor.issuer,
            subject: &self.operator.actor.subject,
            reason: &change.reason,
            ticket: change.ticket.as_deref(),
            basis: &saved.basis,
            needed: requirement.approvals,
        };
        let digest = secrets::digest(&bound.canonical());
        let mut approvals = Approvals::requested(requirement, digest, change.created_at);
        change.state = ChangeState::AwaitingApproval;
        change.waiting_for = Some(waiting_for(&approvals));
        change.approvals = Some(approvals.clone());
        let StepText { lead, rest } = first_step(requirement.approvals);
        let first = StepRecord {
            lead,
            rest,
            state: StepState::Running,
            started_at: Some(change.created_at),
            ended_at: None,
        };
        change.steps.insert(0, first);
        if let SlotResult::Busy = changes.change_table.insert(&change, key).await? {
            // It has a slot of its own, so only the key can be in use.
            return Err(ControlError::KeyReused);
        }
        let text = format!("{}: approval requested.", change.title);
        let mut draft = self.draft(EntryKind::Console, text);
        draft.action = "approval_requested".to_owned();
        draft.change = Some(change.id.clone());
        draft.seen = audited_state(view, &change.checks);
        draft.sent = Subject::Change(&change).audit_fields();
        add_evidence(&mut draft, proved.as_ref());
        let recorded = async {
            changes
                .approvals
                .record_request(&mut approvals, draft)
                .await?;
            change.approvals = Some(approvals);
            changes
                .change_table
                .save_approval_request(&change, &saved)
                .await
        }
        .await;
        if let Err(error) = recorded {
            delete_unsent(changes, &change.id).await;
            return Err(error);
        }
        changes.show(&change);
        Ok(change)
    }
}

pub(super) fn add_to_preview(preview: &mut Preview, needed: Needed) {
    let approvers = if needed.from.is_empty() {
        "Currently nobody else has the role approver here".to_owned()
    } else {
        format!("Possible approvers: {}", needed.from.join(", "))
    };
    preview.steps.insert(0, first_step(needed.needed));
    preview.notes.push(format!(
        "{} with the role {} must approve this within {} before it starts. {approvers}.",
        other_people(needed.needed),
        wording::roles(Permission::Approve),
        text::duration(needed.expires_after_ms),
    ));
    preview.approvals = Some(needed);
}

fn first_step(needed: u32) -> StepText {
    let have = if needed == 1 { "has" } else { "have" };
    StepText {
        lead: "Wait".to_owned(),
        rest: format!("until {} {have} approved it", other_people(needed)),
    }
}

fn other_people(count: u32) -> String {
    match count {
        1 => "1 other person".to_owned(),
        count => format!("{count} other people"),
    }
}
