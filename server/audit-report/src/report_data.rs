//! Collects the data of a report from the entries of the log, oldest first: counts, and a limited number of
//! rows for each table. So the memory use does not depend on the length of the log.

use std::collections::BTreeMap;

use quorate_audit_verify::personal::People;
use quorate_model::{
    AuthMethod, Timestamp,
    audit::{AuditAction, Entry, EntryKind, Filter, Outcome},
};

use crate::{
    job::{Job, JobState},
    jobs::JobTracker,
    names::{Name, Tally},
    rows::{Exception, OtherRow, Rows},
};

/// Maximum number of jobs in the table; the bundle contains all.
pub const MAX_JOBS: usize = 2_000;
/// Maximum number of rows in each of the other tables.
pub const MAX_OTHERS: usize = 500;

/// The collected data. Each entry that matches the filter is in a job, in another table, or counted.
#[derive(Default)]
pub struct ReportData {
    /// Number of entries that match the filter, and of those that do not.
    pub shown: u64,
    pub left_out: u64,
    /// The filter has more than a period, so an empty table does not show that nothing happened.
    pub is_selective: bool,
    pub first: Option<(u64, Timestamp)>,
    pub last: Option<(u64, Timestamp)>,
    pub persons: Tally,
    pub clusters: Tally,
    pub jobs: Rows<Job, MAX_JOBS>,
    /// Number of entries in these jobs.
    pub in_jobs: u64,
    /// When recoveries were undone, by their IDs.
    pub undone: BTreeMap<String, Timestamp>,
    /// Copies of rows for the first page, so that the limits of their tables cannot hide them.
    pub exceptional_jobs: Rows<Job, MAX_OTHERS>,
    pub exceptional_events: Rows<OtherRow, MAX_OTHERS>,
    exceptions: BTreeMap<Exception, u64>,
    /// Changes to accounts, roles, tokens, passkeys and sessions.
    pub access: Rows<OtherRow, MAX_OTHERS>,
    pub administration: Rows<OtherRow, MAX_OTHERS>,
    pub refusals: Rows<OtherRow, MAX_OTHERS>,
    pub sign_ins: Rows<OtherRow, MAX_OTHERS>,
    /// Number of entries that mark an earlier row as failed.
    corrections: u64,
    /// By action.
    pub routine: BTreeMap<String, RoutineCount>,
    /// Entries that do not match the filter but belong to a row.
    pub outside: u64,
    /// The newest entry in which an administrator acknowledged that earlier entries are missing.
    pub incomplete_before: Option<u64>,
    /// Number of texts that were shortened for the tables.
    pub cut: u64,
}

#[derive(Clone, Copy, Debug, Default)]
pub struct RoutineCount {
    pub times: u64,
    pub entries: u64,
}

/// Reads all entries of the log, because a job may begin before the period of the report and end after it.
pub struct ReportCollector {
    data: ReportData,
    people: People,
    tracker: JobTracker,
    /// The reader may not be permitted to see any other cluster.
    cluster: Option<String>,
    /// What the bytes of an entry about a permitted cluster contain.
    cluster_field: String,
}

impl ReportCollector {
    /// `people` decrypts personal data. People without a key are shown as erased.
    #[must_use]
    pub fn new(people: People, filter: &Filter) -> Self {
        let cluster = filter.cluster.clone();
        let period = Filter {
            from: filter.from,
            to: filter.to,
            ..Filter::default()
        };
        Self {
            data: ReportData {
                is_selective: *filter != period,
                ..ReportData::default()
            },
            people,
            tracker: JobTracker::default(),
            cluster_field: format!("\"cluster\":\"{}", cluster.as_deref().unwrap_or_default()),
            cluster,
        }
    }

    /// Adds the next entry of the log. `is_shown` is true if it matches the filter.
    ///
    /// # Errors
    /// If the bytes are not an entry.
    pub fn entry(&mut self, bytes: &[u8], is_shown: bool) -> Result<(), serde_json::Error> {
        self.data.left_out += u64::from(!is_shown);
        let may_matter = is_shown
            || contains(bytes, self.cluster_field.as_bytes())
            || self.cluster.is_none() && has_intent(bytes)
            || contains(bytes, AuditAction::AuditAcknowledged.as_str().as_bytes());
        if !may_matter {
            return Ok(());
        }
        let mut entry: Entry = serde_json::from_slice(bytes)?;
        self.people.open(&mut entry);
        self.data.check_completeness(&entry);
        let cluster = entry.cluster.as_ref().map(|name| name.as_str());
        if is_shown {
            self.data.count(&entry);
            if !self.tracker.add(&entry, true) {
                self.data.add_event(&entry);
            }
        } else if (self.cluster.is_none() || self.cluster.as_deref() == cluster)
            && !self.tracker.add(&entry, false)
            && self.data.correct(&entry)
        {
            self.data.outside += 1;
        }
        if let Some(job) = self.tracker.take_oldest() {
            self.data.add_job(job);
        }
        Ok(())
    }

    #[must_use]
    pub fn finish(mut self) -> ReportData {
        for job in self.tracker.into_jobs() {
            self.data.add_job(job);
        }
        self.data
    }
}

impl ReportData {
    pub(crate) fn count_of(&self, kind: Exception) -> u64 {
        self.exceptions.get(&kind).copied().unwrap_or(0)
    }

    /// Number of entries in the tables of single entries.
    pub(crate) const fn in_tables(&self) -> u64 {
        self.access.total
            + self.administration.total
            + self.refusals.total
            + self.sign_ins.total
            + self.corrections
    }

    /// Number of routine entries.
    pub(crate) fn counted(&self) -> u64 {
        self.routine.values().map(|count| count.entries).sum()
    }

    fn count(&mut self, entry: &Entry) {
        self.shown += 1;
        let position = (entry.seq, entry.time);
        self.first.get_or_insert(position);
        self.last = Some(position);
        self.persons.add_actor(&entry.actor);
        if let Some(cluster) = &entry.cluster {
            self.clusters.add(Name::cluster(cluster.as_str()));
        }
    }

    fn check_completeness(&mut self, entry: &Entry) {
        if entry.has_action(AuditAction::AuditAcknowledged)
            && entry.sent.get("gap").is_some_and(|gap| !gap.is_null())
        {
            self.incomplete_before = Some(entry.seq);
        }
    }

    fn add_job(&mut self, job: Job) {
        if job.state == JobState::Succeeded {
            let undoes = job
                .recovery
                .as_ref()
                .and_then(|recovery| recovery.undoes.clone());
            self.undone
                .extend(undoes.zip(job.decided.map(|(_, time)| time)));
        }
        if job.shown == 0 {
            return;
        }
        if job.is_routine() {
            return self.add_routine(AuditAction::Snapshot.as_str(), job.shown);
        }
        self.in_jobs += job.shown;
        self.outside += job.outside;
        self.cut += job.cut;
        for consent in job.request.iter().chain(job.approvals.values()) {
            self.persons.mention(consent.by.clone());
        }
        for kind in &job.exceptions {
            *self.exceptions.entry(*kind).or_default() += 1;
        }
        if !job.exceptions.is_empty() {
            self.exceptional_jobs.insert(job.clone(), |job| {
                (job.exceptions.first().copied(), job.seq)
            });
        }
        self.jobs.insert(job, |job| job.seq);
    }

    /// Adds an entry that is no part of a job.
    fn add_event(&mut self, entry: &Entry) {
        if self.correct(entry) {
            self.corrections += 1;
            return;
        }
        if entry.kind == EntryKind::Refusal {
            return self.refusals.add(|| OtherRow::new(entry, &mut self.cut));
        }
        if failed_to_sign_in(entry) {
            return self.sign_ins.add(|| OtherRow::new(entry, &mut self.cut));
        }
        let has_failed = entry
            .outcome
            .is_some_and(|outcome| outcome != Outcome::Succeeded);
        let is_exception = Exception::of(entry).next().is_some();
        // The action of another version is no routine either.
        let table = match entry.known_action().map(table_of) {
            Some(None) if !has_failed && !is_exception => {
                return self.add_routine(&entry.action, 1);
            }
            Some(Some(ReportTable::Access)) => &mut self.access,
            _ => &mut self.administration,
        };
        table.add(|| OtherRow::new(entry, &mut self.cut));
        for kind in Exception::of(entry) {
            *self.exceptions.entry(kind).or_default() += 1;
        }
        if is_exception {
            self.exceptional_events.add(|| OtherRow::new(entry, &mut 0));
        }
    }

    fn add_routine(&mut self, action: &str, entries: u64) {
        let count = self.routine.entry(action.to_owned()).or_default();
        count.times += 1;
        count.entries += entries;
    }

    /// Whether the entry reports that an action failed after it was recorded. Its row then says so.
    fn correct(&mut self, entry: &Entry) -> bool {
        entry.intent_seq.is_some_and(|seq| {
            self.exceptional_events.fail(seq, entry);
            self.access.fail(seq, entry) || self.administration.fail(seq, entry)
        })
    }
}

/// Whether an entry refers to an intent, found without parsing the entry.
fn has_intent(bytes: &[u8]) -> bool {
    const NAME: &[u8] = b"\"intent_seq\":";
    let mut windows = bytes.windows(NAME.len() + 1);
    windows.any(|window| window.starts_with(NAME) && window.last().is_some_and(u8::is_ascii_digit))
}

fn contains(bytes: &[u8], text: &[u8]) -> bool {
    bytes.windows(text.len()).any(|window| window == text)
}

/// The tables of entries that are neither part of a job nor a rejection.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ReportTable {
    /// Changes of who may do what, or of how users sign in.
    Access,
    /// Other actions of administrators that auditors ask about.
    Administration,
}

/// `None` for routine, which is only counted.
const fn table_of(action: AuditAction) -> Option<ReportTable> {
    match action {
        AuditAction::SessionRenewed
        | AuditAction::SessionEnded
        | AuditAction::IdentityChanged
        | AuditAction::IdentityRefused
        | AuditAction::BreakGlassLink
        | AuditAction::BreakGlassSignIn
        | AuditAction::BreakGlassRefused
        | AuditAction::AccountCreated
        | AuditAction::AccountEnabled
        | AuditAction::AccountDisabled
        | AuditAction::AccountGrants
        | AuditAction::PasswordSet
        | AuditAction::LinkCreated
        | AuditAction::PasskeyAdded
        | AuditAction::PasskeyRemoved
        | AuditAction::TokenCreated
        | AuditAction::TokenRevoked
        | AuditAction::RoleMappingChanged => Some(ReportTable::Access),
        AuditAction::PlanRequested
        | AuditAction::PlanProposed
        | AuditAction::PlanApproved
        | AuditAction::PlanDenied
        | AuditAction::PlanStepClaimed
        | AuditAction::PlanTaskReported
        | AuditAction::PlanStepDone
        | AuditAction::PlanStepReopened
        | AuditAction::PlanStepSkipped
        | AuditAction::PlanConfirmed
        | AuditAction::PlanPaused
        | AuditAction::PlanResumed
        | AuditAction::PlanCancelled
        | AuditAction::PlanWithdrawn
        | AuditAction::PlanEnded
        | AuditAction::PolicyPaused
        | AuditAction::PolicyResumed
        | AuditAction::MaintenanceStart
        | AuditAction::MaintenanceRequested
        | AuditAction::MaintenanceStarted
        | AuditAction::MaintenanceForced
        | AuditAction::MaintenanceEnd
        | AuditAction::MaintenanceWorkFailed
        | AuditAction::MaintenanceReleased
        | AuditAction::MaintenanceEnded
        | AuditAction::SnapshotDownloaded
        | AuditAction::SnapshotUploaded
        | AuditAction::AuditAcknowledged
        | AuditAction::AuditPersonErased
        | AuditAction::AuditEntriesRemoved
        | AuditAction::AuditHoldList
        | AuditAction::AuditHoldAdded
        | AuditAction::AuditHoldReleased
        | AuditAction::AuditKeyList
        | AuditAction::AuditKeyAdded
        | AuditAction::AuditKeyRenewed
        | AuditAction::AuditKeyRetired
        | AuditAction::ConfigurationReloaded
        | AuditAction::ChangeWaitCancelled
        | AuditAction::WorkUnreadable
        | AuditAction::ClusterUnblocked
        | AuditAction::InstallationsSaved
        | AuditAction::SnapshotsLost
        | AuditAction::SnapshotsReleased
        | AuditAction::SchedulePaused
        | AuditAction::ScheduleResumed
        | AuditAction::StoreOlder
        | AuditAction::DatabaseMoved
        | AuditAction::ClockSet
        | AuditAction::BackupRestored => Some(ReportTable::Administration),
        AuditAction::AddLearner
        | AuditAction::Promote
        | AuditAction::Demote
        | AuditAction::Remove
        | AuditAction::Transfer
        | AuditAction::Snapshot
        | AuditAction::Defragment
        | AuditAction::CheckIntegrity
        | AuditAction::Compact
        | AuditAction::Disarm
        | AuditAction::AcceptCluster
        | AuditAction::Recover
        | AuditAction::ApprovalRequested
        | AuditAction::Approve
        | AuditAction::Approved
        | AuditAction::Deny
        | AuditAction::Denied
        | AuditAction::ApprovalExpired
        | AuditAction::ApprovalLapsed
        | AuditAction::ApprovalVoid
        | AuditAction::Cancel
        | AuditAction::ChangeCancelled
        | AuditAction::Plan
        | AuditAction::SnapshotStored
        | AuditAction::SnapshotRemoved
        | AuditAction::RestoreTest
        | AuditAction::SnapshotsFound
        | AuditAction::SignIn
        | AuditAction::SignOut
        | AuditAction::StepUp
        | AuditAction::CrossSite
        | AuditAction::RefusalsSummarized
        | AuditAction::ListAccounts
        | AuditAction::ReadAudit
        | AuditAction::AuditRead
        | AuditAction::AuditExported
        | AuditAction::AuditRemovalFailed
        | AuditAction::AuditCopyFailed
        | AuditAction::AuditCopyRestored
        | AuditAction::AuditCopyBehind
        | AuditAction::AuditCopyCaughtUp
        | AuditAction::AuditReportMade
        | AuditAction::AuditReportFailed
        | AuditAction::AuditReportRestored
        | AuditAction::AuditReportDelivered
        | AuditAction::AuditReportSetAside
        | AuditAction::AuditReportGivenUp
        | AuditAction::AuditDeliveryFailed
        | AuditAction::AuditDeliveryRestored
        | AuditAction::Started
        | AuditAction::Stopped
        | AuditAction::BackupStarted
        | AuditAction::BackupCreated
        | AuditAction::BackupDeleted => None,
    }
}

fn failed_to_sign_in(entry: &Entry) -> bool {
    let about_signing_in =
        entry.has_action(AuditAction::SignIn) || entry.actor.means == AuthMethod::Nobody;
    about_signing_in && matches!(entry.outcome, Some(Outcome::Failed | Outcome::Refused))
}
