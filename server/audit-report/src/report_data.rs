//! Collects the data of a report from the entries of the log, oldest first: counts, and a limited number of
//! rows for each table. So the memory use does not depend on the length of the log.

use std::collections::{HashMap, HashSet};

use quorate_audit_verify::personal::People;
use quorate_model::{
    AuthMethod, Timestamp,
    audit::{AuditAction, Entry, EntryKind, Outcome},
};

use crate::{
    names::{Name, Tally},
    rows::{ChangeOutcome, ChangeRow, OtherRow, Rows},
};

/// Maximum number of changes in the table; the bundle contains all.
pub const MAX_CHANGES: usize = 2_000;
/// Maximum number of rows in each of the other tables.
pub const MAX_OTHERS: usize = 500;

/// The collected data.
#[derive(Default)]
pub struct ReportData {
    /// Number of entries that match the filter, and of those that do not.
    pub shown: u64,
    pub left_out: u64,
    pub first: Option<(u64, Timestamp)>,
    pub last: Option<(u64, Timestamp)>,
    /// Number of outcomes: succeeded, failed, refused, unknown. A change counts once, with its last outcome.
    pub outcomes: [u64; 4],
    /// Changes without an outcome in these entries.
    pub open: u64,
    pub persons: Tally,
    pub clusters: Tally,
    pub changes: Rows<ChangeRow, MAX_CHANGES>,
    /// Approvals of these changes.
    pub approved: Rows<OtherRow, MAX_OTHERS>,
    /// Changes to accounts, roles, tokens, passkeys and sessions.
    pub access: Rows<OtherRow, MAX_OTHERS>,
    pub administration: Rows<OtherRow, MAX_OTHERS>,
    pub refusals: Rows<OtherRow, MAX_OTHERS>,
    pub sign_ins: Rows<OtherRow, MAX_OTHERS>,
    /// Number of entries that are in no table.
    pub unlisted: u64,
    /// Outcomes that do not match the filter but are shown with their intents.
    pub outside: u64,
    /// The newest entry in which an administrator acknowledged that earlier entries are missing.
    pub incomplete_before: Option<u64>,
    /// Number of texts that were shortened for the tables.
    pub cut: u64,
    people: People,
    rows_by_intent: HashMap<u64, usize>,
    /// Changes without an outcome that did not fit into the table.
    open_beyond_table: HashSet<u64>,
}

impl ReportData {
    /// Adds the next entry of the log. `shown` is true if it matches the filter.
    ///
    /// # Errors
    /// If the bytes are not an entry.
    pub fn entry(&mut self, bytes: &[u8], shown: bool) -> Result<(), serde_json::Error> {
        if shown {
            self.add(&self.parse_entry(bytes)?);
        } else {
            self.left_out += 1;
            let has_rows = !self.rows_by_intent.is_empty() || self.access.total > 0;
            if (has_rows && has_intent(bytes))
                || contains(bytes, AuditAction::AuditAcknowledged.as_str().as_bytes())
            {
                self.add_unmatched(&self.parse_entry(bytes)?);
            }
        }
        Ok(())
    }

    /// Sets the keys that decrypt personal data. People without a key are shown as erased.
    #[must_use]
    pub fn with_people(mut self, people: People) -> Self {
        self.people = people;
        self
    }

    fn parse_entry(&self, bytes: &[u8]) -> Result<Entry, serde_json::Error> {
        let mut entry = serde_json::from_slice(bytes)?;
        self.people.open(&mut entry);
        Ok(entry)
    }

    fn add(&mut self, entry: &Entry) {
        self.shown += 1;
        let position = (entry.seq, entry.time);
        self.first.get_or_insert(position);
        self.last = Some(position);
        self.check_completeness(entry);
        // Outcomes do not count: Quorate writes them on behalf of the requester.
        if entry.kind != EntryKind::Outcome {
            self.persons.add_actor(&entry.actor);
        }
        for approval in &entry.approvals {
            self.persons.mention(Name::of(&approval.by));
        }
        if let Some(cluster) = &entry.cluster {
            self.clusters.add(Name::cluster(cluster.as_str()));
        }
        match entry.kind {
            EntryKind::Intent => self.intent(entry),
            EntryKind::Outcome => self.outcome(entry),
            EntryKind::Refusal => {
                self.count(entry.outcome);
                self.refusals.add(|| OtherRow::new(entry, &mut self.cut));
            }
            EntryKind::Access | EntryKind::Console => self.event(entry),
        }
    }

    fn check_completeness(&mut self, entry: &Entry) {
        if entry.has_action(AuditAction::AuditAcknowledged)
            && entry.sent.get("gap").is_some_and(|gap| !gap.is_null())
        {
            self.incomplete_before = Some(entry.seq);
        }
    }

    /// Adds an entry that is neither a change of a cluster nor a rejection.
    fn event(&mut self, entry: &Entry) {
        if self.not_done(entry) {
            return;
        }
        self.count(entry.outcome);
        let table = match entry.known_action().and_then(table_of) {
            _ if failed_to_sign_in(entry) => &mut self.sign_ins,
            Some(ReportTable::Access) => &mut self.access,
            Some(ReportTable::Administration) => &mut self.administration,
            None => {
                self.unlisted += 1;
                return;
            }
        };
        table.add(|| OtherRow::new(entry, &mut self.cut));
    }

    /// Whether the entry reports that an action failed after it was recorded. Its row then says so.
    fn not_done(&mut self, entry: &Entry) -> bool {
        let Some(seq) = entry.intent_seq else {
            return false;
        };
        let known = self.access.fail(seq, entry) || self.administration.fail(seq, entry);
        if known {
            let succeeded = self.count_of(Outcome::Succeeded);
            *succeeded = succeeded.saturating_sub(1);
            self.count(entry.outcome);
        }
        known
    }

    fn count(&mut self, outcome: Option<Outcome>) {
        if let Some(outcome) = outcome {
            *self.count_of(outcome) += 1;
        }
    }

    const fn count_of(&mut self, outcome: Outcome) -> &mut u64 {
        let [succeeded, failed, refused, unknown] = &mut self.outcomes;
        match outcome {
            Outcome::Succeeded => succeeded,
            Outcome::Failed => failed,
            Outcome::Refused => refused,
            Outcome::Unknown => unknown,
        }
    }

    fn intent(&mut self, entry: &Entry) {
        self.open += 1;
        for approval in &entry.approvals {
            self.approved
                .add(|| OtherRow::of_approval(entry, approval, &mut self.cut));
        }
        match self.changes.add(|| ChangeRow::new(entry, &mut self.cut)) {
            Some(index) => {
                self.rows_by_intent.insert(entry.seq, index);
            }
            None => {
                self.open_beyond_table.insert(entry.seq);
            }
        }
    }

    fn outcome(&mut self, entry: &Entry) {
        let intent = entry.intent_seq.unwrap_or(0);
        if let Some(index) = self.rows_by_intent.get(&intent).copied() {
            let outcome = ChangeOutcome::new(entry, &mut self.cut);
            return self.complete(index, entry, outcome);
        }
        self.count(entry.outcome);
        if self.open_beyond_table.remove(&intent) {
            self.open = self.open.saturating_sub(1);
            return;
        }
        // The change itself was recorded before these entries.
        let row = self.changes.add(|| ChangeRow {
            without_intent: Some(intent),
            outcome: Some(ChangeOutcome::new(entry, &mut self.cut)),
            ..ChangeRow::new(entry, &mut self.cut)
        });
        self.rows_by_intent.extend(entry.intent_seq.zip(row));
    }

    /// Processes an entry that does not match the filter but may belong to a change that does.
    fn add_unmatched(&mut self, entry: &Entry) {
        self.check_completeness(entry);
        if self.not_done(entry) {
            self.outside += 1;
            return;
        }
        let intent = entry.intent_seq.unwrap_or(0);
        if let Some(index) = self.rows_by_intent.get(&intent).copied() {
            self.outside += 1;
            let outcome = ChangeOutcome {
                outside: true,
                ..ChangeOutcome::new(entry, &mut self.cut)
            };
            self.complete(index, entry, outcome);
        } else if self.open_beyond_table.remove(&intent) {
            self.outside += 1;
            self.count(entry.outcome);
            self.open = self.open.saturating_sub(1);
        }
    }

    fn complete(&mut self, index: usize, entry: &Entry, outcome: ChangeOutcome) {
        let Some(row) = self.changes.rows.get_mut(index) else {
            return;
        };
        match row.complete(entry, outcome) {
            // A later outcome of the same change replaces the earlier one.
            Some(earlier) => {
                let count = self.count_of(earlier);
                *count = count.saturating_sub(1);
            }
            None => self.open = self.open.saturating_sub(1),
        }
        self.count(entry.outcome);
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

/// The tables of entries that are neither a change of a cluster nor a rejection.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ReportTable {
    /// Changes of who may do what, or of how users sign in.
    Access,
    /// Other actions of administrators that auditors ask about.
    Administration,
}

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
        | AuditAction::SnapshotStored
        | AuditAction::SnapshotDownloaded
        | AuditAction::SnapshotUploaded
        | AuditAction::SnapshotRemoved
        | AuditAction::RestoreTest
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
        | AuditAction::ChangeWaitCancelled
        | AuditAction::Plan
        | AuditAction::WorkUnreadable
        | AuditAction::ClusterUnblocked
        | AuditAction::InstallationsSaved
        | AuditAction::SnapshotsFound
        | AuditAction::SnapshotsLost
        | AuditAction::SnapshotsReleased
        | AuditAction::SchedulePaused
        | AuditAction::ScheduleResumed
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
        | AuditAction::StoreOlder
        | AuditAction::DatabaseMoved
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
