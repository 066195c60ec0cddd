//! One job, as its entries describe it: a plan, a maintenance or a single change, with all its steps.

use std::collections::{BTreeMap, BTreeSet};

use quorate_model::{
    AuthMethod, Timestamp,
    audit::{AuditAction, Entry, EntryKind, Outcome},
};
use serde_json::Value;

use crate::{
    names::Name,
    recorded_job::{MaintenanceEnding, RecordedJob, RecordedMaintenance, RecordedRecovery},
    recorded_state::ClusterEffect,
    rows::{Exception, cluster_and_group, member_name, shortened},
};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum JobState {
    /// It waits for an approval, for its turn, or for a person to accept a proposal.
    NotStarted,
    #[default]
    Unfinished,
    Paused,
    Unknown,
    Succeeded,
    Failed,
    Stopped,
    Cancelled,
    Denied,
    Expired,
    NotGranted,
    EndedByForce,
}

impl JobState {
    pub const fn is_final(self) -> bool {
        !matches!(
            self,
            Self::NotStarted | Self::Unfinished | Self::Paused | Self::Unknown
        )
    }
}

/// A request or an approval.
#[derive(Clone, Debug)]
pub struct Consent {
    pub by: Name,
    pub means: AuthMethod,
    pub time: Timestamp,
    pub reason: Option<String>,
}

/// Something unusual in the course of a job.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Remark {
    pub text: String,
    /// `None` for Quorate itself.
    pub by: Option<String>,
    pub reason: Option<String>,
}

#[derive(Clone, Debug, Default)]
pub struct Job {
    pub id: String,
    /// Number and time of its first entry.
    pub seq: u64,
    pub time: Timestamp,
    /// Empty if no entry has it.
    pub title: String,
    /// For a single change: its action and its member.
    pub change: Option<(String, Option<String>)>,
    pub request: Option<Consent>,
    pub ticket: Option<String>,
    /// By the numbers of their entries.
    pub approvals: BTreeMap<u64, Consent>,
    /// Its request was read, so no approval can be missing.
    pub has_all_approvals: bool,
    /// The rules have asked for an approval, or it is a proposal that no person has started.
    pub needs_approval: bool,
    pub state: JobState,
    /// Number and time of the entry that has set `state`, and its text.
    pub decided: Option<(u64, Timestamp)>,
    pub outcome: Option<String>,
    pub recovery: Option<RecordedRecovery>,
    /// By cluster and group.
    pub effects: BTreeMap<String, ClusterEffect>,
    pub remarks: Vec<Remark>,
    /// The refusals that a forced maintenance has ignored.
    pub overridden: BTreeSet<String>,
    pub exceptions: BTreeSet<Exception>,
    /// Number of its entries that match the filter, and of the others.
    pub shown: u64,
    pub outside: u64,
    /// Number of shortened texts.
    pub cut: u64,
    has_failed_work: bool,
}

impl Job {
    pub fn new(id: &str, first: &Entry, recorded: Option<&RecordedJob>) -> Self {
        let is_change = recorded.is_none()
            && (first.change.is_some()
                || matches!(first.kind, EntryKind::Intent | EntryKind::Outcome));
        let maintenance = recorded.and_then(|job| job.maintenance.as_ref());
        Self {
            id: id.to_owned(),
            seq: first.seq,
            time: first.time,
            change: is_change.then(|| (first.action.clone(), member_name(first))),
            state: maintenance.map_or(JobState::Unfinished, |_| JobState::NotStarted),
            has_all_approvals: maintenance.is_some_and(|own| own.plan.is_none()),
            ..Self::default()
        }
    }

    /// Whether it is a successful snapshot of a schedule.
    pub fn is_routine(&self) -> bool {
        self.state == JobState::Succeeded
            && self
                .change
                .as_ref()
                .is_some_and(|(action, _)| action == AuditAction::Snapshot.as_str())
            && self
                .request
                .as_ref()
                .is_some_and(|request| request.means == AuthMethod::Console)
    }

    pub fn add(&mut self, entry: &Entry, recorded: Option<RecordedJob>, is_shown: bool) {
        self.shown += u64::from(is_shown);
        self.outside += u64::from(!is_shown);
        self.exceptions.extend(Exception::of(entry));
        // Each of its clusters is listed, even if nothing changes there.
        self.effect(entry);
        let is_own = recorded.as_ref().is_none_or(|job| job.id == self.id);
        match entry.known_action() {
            Some(AuditAction::ApprovalRequested | AuditAction::PlanProposed) => {
                self.needs_approval = true
            }
            Some(AuditAction::PlanRequested) => self.needs_approval = false,
            _ => {}
        }
        let mut maintenance = None;
        if let Some(job) = recorded {
            self.needs_approval |= job.needs_approval;
            maintenance = job.maintenance;
            if is_own {
                self.title = job.title;
            }
            if let Some(mut recovery) = job.recovery {
                // An earlier step can be due again.
                recovery.may_have_replaced_data |= self
                    .recovery
                    .as_ref()
                    .is_some_and(|earlier| earlier.may_have_replaced_data);
                self.recovery = Some(recovery);
                self.exceptions.insert(Exception::Recovery);
            }
        }
        match (entry.kind, entry.intent_seq, maintenance) {
            (EntryKind::Intent, ..) => self.add_intent(entry),
            (EntryKind::Outcome, ..) => self.add_outcome(entry),
            (_, Some(seq), _) => self.revoke(seq, entry),
            (_, None, Some(maintenance)) => {
                if let Some(state) = self.add_maintenance(entry, maintenance).filter(|_| is_own) {
                    self.decide(state, entry);
                }
            }
            (_, None, None) => self.add_event(entry),
        }
    }

    fn add_intent(&mut self, entry: &Entry) {
        self.add_request(entry);
        for approval in &entry.approvals {
            self.approvals
                .entry(approval.seq)
                .or_insert_with(|| Consent {
                    by: Name::of(&approval.by),
                    means: approval.by.means,
                    time: approval.at,
                    reason: shortened(Some(&approval.reason), &mut self.cut),
                });
        }
        if self.change.is_some() {
            self.change = Some((entry.action.clone(), member_name(entry)));
            self.title = entry.text.trim_end_matches('.').to_owned();
            self.has_all_approvals = true;
            self.decide(JobState::Unfinished, entry);
            // The cluster may have changed during the wait for approval.
            self.effects.clear();
        }
        self.effect(entry).begin(&entry.seen);
    }

    fn add_outcome(&mut self, entry: &Entry) {
        self.effect(entry).observe(&entry.seen);
        let state = match entry.outcome {
            Some(Outcome::Succeeded) => JobState::Succeeded,
            Some(Outcome::Failed | Outcome::Refused) => JobState::Failed,
            Some(Outcome::Unknown) | None => JobState::Unknown,
        };
        if self.change.is_some() {
            self.decide(state, entry);
        }
        if state != JobState::Succeeded {
            self.remark(entry);
        }
    }

    /// `entry` reports that what entry `seq` has recorded was not done.
    fn revoke(&mut self, seq: u64, entry: &Entry) {
        self.approvals.remove(&seq);
        if seq == self.seq {
            self.decide(JobState::Failed, entry);
        } else if self.decided.is_some_and(|(decided, _)| decided == seq) {
            self.decide(JobState::Unfinished, entry);
        }
        self.remark(entry);
    }

    /// Returns the new state of the maintenance, which may be only a step of this job.
    fn add_maintenance(
        &mut self,
        entry: &Entry,
        recorded: RecordedMaintenance,
    ) -> Option<JobState> {
        let effect = self.effect(entry);
        match entry.known_action()? {
            AuditAction::MaintenanceEnded => {
                effect.rebooted.extend(recorded.rebooted);
                effect.restarted.extend(recorded.restarted);
                Some(match recorded.end? {
                    MaintenanceEnding::Regular if self.has_failed_work => JobState::Failed,
                    MaintenanceEnding::Regular => JobState::Succeeded,
                    MaintenanceEnding::NotGranted => {
                        self.remark(entry);
                        JobState::NotGranted
                    }
                    MaintenanceEnding::Forced => {
                        self.remark(entry);
                        self.exceptions.insert(Exception::Forced);
                        JobState::EndedByForce
                    }
                })
            }
            AuditAction::MaintenanceRequested => {
                self.add_request(entry);
                None
            }
            AuditAction::MaintenanceStarted | AuditAction::MaintenanceForced => {
                self.add_request(entry);
                // The caller tries again.
                self.has_failed_work = false;
                let overridden = entry.seen.get("overridden").and_then(Value::as_array);
                let overridden = overridden.into_iter().flatten().filter_map(Value::as_str);
                self.overridden.extend(overridden.map(str::to_owned));
                Some(JobState::Unfinished)
            }
            AuditAction::MaintenanceWorkFailed => {
                self.has_failed_work = true;
                self.remark(entry);
                None
            }
            _ => None,
        }
    }

    fn add_event(&mut self, entry: &Entry) {
        let has_succeeded = entry.outcome == Some(Outcome::Succeeded);
        let state = match entry.known_action() {
            Some(AuditAction::PlanRequested) => {
                // The person who starts a proposal takes the place of its policy.
                if let Some(proposal) = self.request.take() {
                    self.remarks.push(Remark {
                        text: "Proposed.".to_owned(),
                        by: Some(proposal.by.text),
                        reason: proposal.reason,
                    });
                }
                self.effect(entry).begin(&entry.seen);
                return self.begin(JobState::Unfinished, entry);
            }
            Some(AuditAction::PlanProposed) => return self.begin(JobState::NotStarted, entry),
            Some(AuditAction::ApprovalRequested) if self.change.is_some() => {
                let title = entry.text.rsplit_once(": ").map(|(title, _)| title);
                self.title = title.unwrap_or_default().to_owned();
                let action = entry
                    .sent
                    .pointer("/step/action/action")
                    .and_then(Value::as_str);
                self.change = Some((
                    action.unwrap_or(&entry.action).to_owned(),
                    member_name(entry),
                ));
                return self.begin(JobState::NotStarted, entry);
            }
            Some(AuditAction::Approved | AuditAction::PlanApproved) => {
                let approval = self.consent(entry);
                self.approvals.insert(entry.seq, approval);
                return;
            }
            Some(AuditAction::PlanEnded) if has_succeeded => {
                self.effect(entry).observe(&entry.seen);
                return self.decide(JobState::Succeeded, entry);
            }
            Some(AuditAction::PlanEnded) => JobState::Stopped,
            Some(
                AuditAction::PlanCancelled
                | AuditAction::PlanWithdrawn
                | AuditAction::ChangeCancelled,
            ) => JobState::Cancelled,
            Some(AuditAction::Denied | AuditAction::PlanDenied) => JobState::Denied,
            Some(AuditAction::ApprovalExpired | AuditAction::ApprovalVoid) => JobState::Expired,
            Some(AuditAction::PlanPaused) => JobState::Paused,
            Some(AuditAction::PlanResumed) => JobState::Unfinished,
            Some(AuditAction::WorkUnreadable) => JobState::Unknown,
            Some(AuditAction::PlanStepSkipped) => return self.remark(entry),
            _ if has_succeeded => return,
            _ => return self.remark(entry),
        };
        if matches!(state, JobState::Stopped | JobState::Cancelled) {
            self.effect(entry).observe(&entry.seen);
        }
        self.decide(state, entry);
        self.remark(entry);
    }

    fn begin(&mut self, state: JobState, entry: &Entry) {
        self.add_request(entry);
        self.has_all_approvals = true;
        self.decide(state, entry);
    }

    fn add_request(&mut self, entry: &Entry) {
        if self.request.is_none() {
            self.request = Some(self.consent(entry));
            self.ticket = shortened(entry.ticket.as_deref(), &mut self.cut);
        }
    }

    fn consent(&mut self, entry: &Entry) -> Consent {
        Consent {
            by: Name::of(&entry.actor),
            means: entry.actor.means,
            time: entry.time,
            reason: shortened(entry.reason.as_deref(), &mut self.cut),
        }
    }

    fn decide(&mut self, state: JobState, entry: &Entry) {
        self.state = state;
        self.decided = Some((entry.seq, entry.time));
        self.outcome = (state == JobState::Succeeded).then(|| self.text_of(entry));
    }

    fn remark(&mut self, entry: &Entry) {
        // The text of a denial has both, and that of a cancelled change has the name.
        let action = entry.known_action();
        let adds_details = entry.actor.means != AuthMethod::Console
            && !matches!(action, Some(AuditAction::Denied | AuditAction::PlanDenied));
        let remark = Remark {
            text: self.text_of(entry),
            by: (adds_details && action != Some(AuditAction::ChangeCancelled))
                .then(|| entry.actor.name.clone()),
            reason: shortened(
                entry.reason.as_deref().filter(|_| adds_details),
                &mut self.cut,
            ),
        };
        // A maintenance has the same entry for each cluster.
        if self.remarks.last() != Some(&remark) {
            self.remarks.push(remark);
        }
    }

    /// The entry's text without the title of the job.
    fn text_of(&mut self, entry: &Entry) -> String {
        let rest = entry.text.strip_prefix(&format!("{}: ", self.title));
        shortened(Some(rest.unwrap_or(&entry.text)), &mut self.cut).unwrap_or_default()
    }

    fn effect(&mut self, entry: &Entry) -> &mut ClusterEffect {
        let cluster = cluster_and_group(entry).or_else(|| self.effects.keys().next().cloned());
        self.effects.entry(cluster.unwrap_or_default()).or_default()
    }
}
