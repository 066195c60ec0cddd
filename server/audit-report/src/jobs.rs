//! Finds the job of each entry. It remembers the open jobs and those that have just ended, so its memory does not
//! grow with the log.

use std::collections::{BTreeMap, HashMap, VecDeque};

use quorate_model::audit::{AuditAction, Entry, EntryKind};

use crate::{RecordedJob, job::Job};

/// How many ended jobs can still get entries, such as the result of a cancelled plan's last change.
const MAX_ENDED: usize = 1_000;

#[derive(Default)]
pub struct JobTracker {
    /// By ID, with the numbers of their entries.
    jobs: BTreeMap<String, (Job, Vec<u64>)>,
    ids_by_entry: HashMap<u64, String>,
    ended: VecDeque<String>,
}

impl JobTracker {
    /// Adds the entry to its job, and returns whether it has one.
    pub fn add(&mut self, entry: &Entry, is_shown: bool) -> bool {
        let recorded = RecordedJob::read(entry);
        let Some(id) = self.job_id(entry, recorded.as_ref()) else {
            return false;
        };
        let (job, entries) = self
            .jobs
            .entry(id.clone())
            .or_insert_with(|| (Job::new(&id, entry, recorded.as_ref()), Vec::new()));
        let was_final = job.state.is_final();
        job.add(entry, recorded, is_shown);
        if job.state.is_final() && !was_final {
            self.ended.push_back(id.clone());
        }
        entries.push(entry.seq);
        self.ids_by_entry.insert(entry.seq, id);
        true
    }

    fn job_id(&self, entry: &Entry, recorded: Option<&RecordedJob>) -> Option<String> {
        if let Some(id) = entry.intent_seq.and_then(|seq| self.ids_by_entry.get(&seq)) {
            return Some(id.clone());
        }
        let action = entry.known_action();
        let is_decision = action.and_then(AuditAction::request_end).is_some()
            || action == Some(AuditAction::ApprovalLapsed);
        if entry.kind == EntryKind::Access || entry.kind == EntryKind::Refusal && !is_decision {
            return None;
        }
        if let Some(job) = recorded {
            // The plan is unknown in the report of a cluster that only shares its hosts.
            let plan = job.maintenance.as_ref().and_then(|step| step.plan.as_ref());
            let plan = plan.filter(|plan| self.jobs.contains_key(*plan));
            return Some(plan.unwrap_or(&job.id).clone());
        }
        let change = entry.change.as_ref().map(|id| id.0.clone());
        if matches!(entry.kind, EntryKind::Intent | EntryKind::Outcome) {
            return Some(change.unwrap_or_else(|| entry.seq.to_string()));
        }
        // The deletion of a snapshot also names a change, but is no part of it.
        let is_about_request = is_decision
            || matches!(
                action,
                Some(AuditAction::ApprovalRequested | AuditAction::Approved)
            );
        let sent = |name: &str| Some(entry.sent.get(name)?.as_str()?.to_owned());
        sent("plan")
            .or_else(|| sent("maintenance"))
            .or(change.filter(|_| is_about_request))
    }

    /// Forgets and returns a job that has ended long ago.
    pub fn take_oldest(&mut self) -> Option<Job> {
        if self.ended.len() <= MAX_ENDED {
            return None;
        }
        let id = self.ended.pop_front()?;
        // A plan goes on after an expired approval if somebody resumes it.
        if !self.jobs.get(&id)?.0.state.is_final() {
            return None;
        }
        let (job, entries) = self.jobs.remove(&id)?;
        for seq in entries {
            self.ids_by_entry.remove(&seq);
        }
        Some(job)
    }

    pub fn into_jobs(self) -> impl Iterator<Item = Job> {
        self.jobs.into_values().map(|(job, _)| job)
    }
}
