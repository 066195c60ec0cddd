//! Ends changes that never started because they were denied, expired, void or cancelled. The audit
//! entry is written first.

use std::sync::Arc;

use quorate_audit_log::Draft;
use quorate_domain::{
    approval::Stage,
    audit::{EntryKind, Outcome},
    job::Change,
};

use super::{ApprovalRequest, audit_fields, new_approval, waiting_for};
use crate::{Changes, Operator, Result, changes::jobs, monitor::ClusterMonitor};

/// How and why a change ends.
pub(super) struct ChangeEnd {
    pub(super) stage: Stage,
    pub(super) text: String,
    pub(super) draft: Draft,
    pub(super) denied_by: Option<(Operator, String)>,
}

impl Changes {
    /// Ends a change that has not started and never will.
    pub(super) async fn end_unstarted(
        &self,
        monitor: &Arc<ClusterMonitor>,
        mut change: Change,
        end: ChangeEnd,
    ) -> Result<Change> {
        let entry = self.core.log.append(end.draft).await?;
        let now = self.core.now();
        if let (Some((operator, reason)), Some(approvals)) = (&end.denied_by, &mut change.approvals)
        {
            approvals.denied = Some(new_approval(operator, now, reason, entry.seq));
        }
        jobs::steps::end(&mut change, end.stage.shown(), end.text, now);
        change.outcome_seq = Some(entry.seq);
        // Update the state in memory first: a change that the log records as ended must not run
        // because its row could not be written.
        self.show(monitor, &change);
        self.save_ended(&change).await;
        Ok(change)
    }

    pub(super) async fn end_expired(
        &self,
        monitor: &Arc<ClusterMonitor>,
        change: Change,
    ) -> Result<Change> {
        let text = match (&change.approvals, Stage::of(change.state)) {
            (Some(approvals), Stage::Waiting) => format!(
                "Expired: only {} of {} required approvals were given in time. Nothing was sent.",
                approvals.given.len(),
                approvals.needed
            ),
            _ => "Expired: the change was approved but could not start in time. Nothing was sent."
                .into(),
        };
        let end = self.end_by_quorate(&change, "approval_expired", Stage::Expired, text);
        self.end_unstarted(monitor, change, end).await
    }

    /// Ends a change because the cluster has changed since the request, so that the approvals no longer
    /// apply.
    pub(super) async fn end_void(
        &self,
        monitor: &Arc<ClusterMonitor>,
        change: Change,
        why: &[String],
    ) -> Result<Change> {
        let text = format!(
            "Void: the cluster or the rules have changed since the request. {} Nothing was sent.",
            why.join(" ")
        );
        let end = self.end_by_quorate(&change, "approval_void", Stage::Void, text);
        self.end_unstarted(monitor, change, end).await
    }

    fn end_by_quorate(
        &self,
        change: &Change,
        action: &str,
        stage: Stage,
        text: String,
    ) -> ChangeEnd {
        let mut draft = audit_draft(change, EntryKind::Refusal, action);
        draft.outcome = Some(Outcome::Refused);
        draft.text = format!("{}: {text}", change.title);
        if let Some(monitor) = self
            .monitor
            .monitor_of(&change.cluster, change.group.as_deref())
        {
            draft.seen = jobs::audited_state(&monitor.overview(self.core.now()), &[]);
        }
        ChangeEnd {
            stage,
            text,
            draft,
            denied_by: None,
        }
    }

    /// Removes the approvals of people who have lost the permission to approve, each with an audit entry.
    pub(super) async fn remove_lapsed_approvals(
        &self,
        monitor: &Arc<ClusterMonitor>,
        change: &mut Change,
        approval_request: &mut ApprovalRequest,
    ) -> Result<()> {
        let Some(approvals) = change.approvals.clone() else {
            return Ok(());
        };
        let mut remaining = (Vec::new(), Vec::new());
        for (approval, person) in approvals.given.iter().zip(&approval_request.approved) {
            if self
                .access
                .may_still_approve(&approval.by, monitor.scope().get())
                .await?
            {
                remaining.0.push(approval.clone());
                remaining.1.push(person.clone());
                continue;
            }
            let mut draft = audit_draft(change, EntryKind::Refusal, "approval_lapsed");
            draft.outcome = Some(Outcome::Refused);
            draft.text = format!(
                "{}: the approval in entry {} no longer counts, because the approver has lost the permission.",
                change.title, approval.seq
            );
            self.core.log.append(draft).await?;
        }
        if remaining.0.len() == approvals.given.len() {
            return Ok(());
        }
        approval_request.approved = remaining.1;
        change.state = Stage::Waiting.shown();
        if let Some(approvals) = &mut change.approvals {
            approvals.given = remaining.0;
            change.waiting_for = Some(waiting_for(approvals));
        }
        self.change_table
            .save_approval_request(change, approval_request)
            .await?;
        self.show(monitor, change);
        Ok(())
    }
}

fn audit_draft(change: &Change, kind: EntryKind, action: &str) -> Draft {
    let mut draft = Draft::console(action, "").of_change(change);
    draft.kind = kind;
    draft.reason = Some(change.reason.clone());
    draft.ticket.clone_from(&change.ticket);
    draft.sent = audit_fields(change);
    draft
}
