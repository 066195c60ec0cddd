//! What happens to a request without a vote: it starts, expires, loses approvals, or becomes void.

use quorate_audit_log::{Draft, MAX_PAGE_SIZE, reading};
use quorate_domain::{approval, approval::Stage};
use quorate_model::{
    Approval, Approvals, Permission,
    audit::{AuditAction, Entry, Outcome},
};
use quorate_schedule::was_clock_wrong;

use super::{ApprovalService, Pending, RecordedEnd, Requester, Subject};
use crate::Result;

impl ApprovalService {
    /// Whether [`ApprovalService::advance`] has anything to do.
    pub(crate) fn is_due(&self, subject: Subject<'_>) -> bool {
        subject.stage() == Stage::Approved || self.is_late(subject)
    }

    /// A request that was made while the clock was ahead would outlast its deadline.
    pub(super) fn is_late(&self, subject: Subject<'_>) -> bool {
        let now = self.core.now();
        subject.is_pending()
            && subject.approvals().is_some_and(|approvals| {
                approvals.until <= now || was_clock_wrong(approvals.requested_at, now)
            })
    }

    /// Ends a request that is late, and starts one that is approved. After an error, call it again.
    pub(crate) async fn advance(&self, pending: &mut dyn Pending) -> Result<()> {
        if !self.is_due(pending.subject()) || self.core.log.has_unconfirmed_restore().await {
            return Ok(());
        }
        if self.is_late(pending.subject()) {
            return self.expire(pending).await;
        }
        self.remove_lapsed(pending).await?;
        if pending.subject().stage() != Stage::Approved {
            return Ok(());
        }
        let reasons = match self.lost_authority(pending).await? {
            Some(reason) => vec![reason],
            None => pending.start().await?,
        };
        if reasons.is_empty() {
            return Ok(());
        }
        self.void(pending, &reasons).await
    }

    /// Why the request and its approvals are no longer enough, whatever the state of the cluster.
    async fn lost_authority(&self, pending: &dyn Pending) -> Result<Option<String>> {
        let subject = pending.subject();
        let Some(operator) = pending.requester().map(Requester::operator) else {
            return Ok(Some("The saved request is unreadable.".to_owned()));
        };
        let scope = self.monitor.scope(subject.cluster());
        for verb in subject.verbs() {
            let permission = match subject {
                Subject::Change(change) => {
                    Permission::of_change(&change.action, change.part_of.as_ref())
                }
                Subject::Plan(_) => Permission::Act(verb),
            };
            if !self
                .access
                .has_permission(&operator, permission, Some(scope.get()))
                .await?
            {
                // Without a name, because the entry about this is Quorate's own.
                return Ok(Some(
                    "The requester no longer has permission for this change.".to_owned(),
                ));
            }
        }
        if self.is_restored(approvals_of(subject)?).await? {
            return Ok(Some(
                "Quorate's data was restored, or its audit log was changed.".to_owned(),
            ));
        }
        let stricter = self.unmet_requirement(subject);
        Ok(stricter.map(|rule| format!("The rules now require {} approvals.", rule.approvals)))
    }

    /// A restored request may have been denied, cancelled or carried out since its backup.
    async fn is_restored(&self, approvals: &Approvals) -> Result<bool> {
        let requested = approvals.seq.unwrap_or(0);
        Ok(self.core.log.has_acknowledgement_after(requested).await?)
    }

    /// The approvals that count if the work goes on now, on behalf of `requester`; `None` if there are none.
    pub(crate) async fn still_valid(
        &self,
        subject: Subject<'_>,
        requester: &Requester,
    ) -> Result<Option<Approvals>> {
        let Some(approvals) = subject.approvals() else {
            return Ok(None);
        };
        if self.is_restored(approvals).await? {
            return Ok(None);
        }
        let scope = self.monitor.scope(subject.cluster());
        let mut given = Vec::new();
        for approval in &approvals.given {
            let person = self.access.person(&approval.by).await?;
            if self
                .access
                .may_still_approve(&approval.by, scope.get())
                .await?
                && !self.counts_as_one_of(&requester.person, &[person]).await?
            {
                given.push(approval.clone());
            }
        }
        Ok((!given.is_empty()).then(|| Approvals {
            given,
            ..approvals.clone()
        }))
    }

    /// Removes the approvals of people who have lost the permission, each with an audit entry.
    pub(super) async fn remove_lapsed(&self, pending: &mut dyn Pending) -> Result<()> {
        let subject = pending.subject();
        let approvals = approvals_of(subject)?.clone();
        let scope = self.monitor.scope(subject.cluster());
        let mut given = Vec::new();
        for approval in &approvals.given {
            if self
                .access
                .may_still_approve(&approval.by, scope.get())
                .await?
            {
                given.push(approval.clone());
                continue;
            }
            let what = format!(
                "the approval in entry {} no longer counts, because the approver has lost the permission.",
                approval.seq
            );
            let draft = subject.draft(None, AuditAction::ApprovalLapsed, Outcome::Refused, &what);
            self.core.log.append(draft).await?;
        }
        if given == approvals.given {
            return Ok(());
        }
        pending.save(Approvals { given, ..approvals }).await
    }

    pub(super) async fn expire(&self, pending: &mut dyn Pending) -> Result<()> {
        let approvals = approvals_of(pending.subject())?;
        let why = if approvals.is_complete() {
            "Expired: it was approved but could not start in time.".to_owned()
        } else {
            format!(
                "Expired: only {} of {} required approvals were given in time.",
                approvals.count(),
                approvals.needed
            )
        };
        self.end_by_quorate(pending, Stage::Expired, AuditAction::ApprovalExpired, &why)
            .await
    }

    pub(super) async fn void(&self, pending: &mut dyn Pending, reasons: &[String]) -> Result<()> {
        let why = format!(
            "Void: the cluster or the rules have changed since the request. {}",
            reasons.join(" ")
        );
        self.end_by_quorate(pending, Stage::Void, AuditAction::ApprovalVoid, &why)
            .await
    }

    async fn end_by_quorate(
        &self,
        pending: &mut dyn Pending,
        stage: Stage,
        action: AuditAction,
        why: &str,
    ) -> Result<()> {
        let subject = pending.subject();
        let text = format!("{why} {}", subject.consequence());
        let draft = Draft {
            seen: pending.cluster_state(),
            ..subject.draft(None, action, Outcome::Refused, &text)
        };
        self.end(pending, stage, text, draft).await
    }

    /// Writes `draft`, and then ends the request with the outcome `text`.
    pub(crate) async fn end(
        &self,
        pending: &mut dyn Pending,
        stage: Stage,
        text: String,
        draft: Draft,
    ) -> Result<()> {
        let seq = self.core.log.append(draft.clone()).await?.seq;
        let denial = (stage == Stage::Denied).then(|| Approval {
            by: draft.actor.clone(),
            at: self.core.now(),
            reason: draft.reason.clone().unwrap_or_default(),
            seq,
        });
        let ended = pending
            .end(RecordedEnd {
                stage,
                text,
                seq,
                denial,
            })
            .await;
        if let Err(error) = &ended
            && pending.subject().is_pending()
        {
            self.core.record_not_done(draft, seq, error).await;
        }
        ended
    }

    /// The end that the audit log has of a request, if Quorate stopped before it could save that.
    pub(crate) async fn recorded_end(&self, subject: Subject<'_>) -> Result<Option<RecordedEnd>> {
        let Some(approvals) = subject.approvals().filter(|_| subject.is_pending()) else {
            return Ok(None);
        };
        let filter = subject.audit_filter();
        let mut after = approvals.seq.unwrap_or(0);
        let mut entries: Vec<Entry> = Vec::new();
        loop {
            let page = reading::entries(&self.core.log, &filter, after, MAX_PAGE_SIZE).await?;
            let Some(last) = page.last() else { break };
            after = last.seq;
            for entry in page {
                // An entry that is followed by its failure does not count.
                if entry.outcome == Some(Outcome::Failed) {
                    entries.retain(|earlier| Some(earlier.seq) != entry.intent_seq);
                } else if subject.has_entry(&entry) {
                    entries.push(entry);
                }
            }
        }
        let title = format!("{}: ", subject.title());
        Ok(entries.into_iter().find_map(|entry| {
            let stage = approval::ended_by(entry.known_action()?)?;
            Some(RecordedEnd {
                stage,
                text: entry.text.trim_start_matches(&title).to_owned(),
                seq: entry.seq,
                denial: (stage == Stage::Denied).then(|| Approval {
                    by: entry.actor,
                    at: entry.time,
                    reason: entry.reason.unwrap_or_default(),
                    seq: entry.seq,
                }),
            })
        }))
    }
}

pub(super) fn approvals_of(subject: Subject<'_>) -> Result<&Approvals> {
    subject.approvals().ok_or_else(|| subject.not_waiting())
}
