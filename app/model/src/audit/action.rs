//! What an audit entry records.

use strum::{Display, EnumString, IntoStaticStr, VariantArray};

use super::{EntryCategory, EntrySeverity};
use crate::Verb;

/// The actions that this version records. Their names are stored in signed entries, so never rename
/// one. Some requests have their own name for a refusal, such as `Approve` next to `Approved`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Display, EnumString, IntoStaticStr, VariantArray)]
#[strum(serialize_all = "snake_case")]
pub enum AuditAction {
    // Changes of a cluster.
    AddLearner,
    Promote,
    Demote,
    Remove,
    Transfer,
    Snapshot,
    Defragment,
    CheckIntegrity,
    Compact,
    Disarm,
    AcceptCluster,
    Recover,

    // Approving and cancelling.
    ApprovalRequested,
    Approve,
    Approved,
    Deny,
    Denied,
    ApprovalExpired,
    ApprovalLapsed,
    ApprovalVoid,
    Cancel,
    ChangeCancelled,
    ChangeWaitCancelled,

    // Plans and policies.
    Plan,
    PlanRequested,
    PlanProposed,
    PlanApproved,
    PlanDenied,
    PlanStepClaimed,
    PlanTaskReported,
    PlanStepDone,
    PlanStepReopened,
    PlanStepSkipped,
    PlanConfirmed,
    PlanPaused,
    PlanResumed,
    PlanCancelled,
    PlanWithdrawn,
    PlanEnded,
    PolicyPaused,
    PolicyResumed,
    WorkUnreadable,
    ClusterUnblocked,
    InstallationsSaved,

    // Maintenance.
    MaintenanceStart,
    MaintenanceRequested,
    MaintenanceStarted,
    MaintenanceForced,
    MaintenanceEnd,
    MaintenanceWorkFailed,
    MaintenanceReleased,
    MaintenanceEnded,

    // Snapshots.
    SnapshotStored,
    SnapshotDownloaded,
    SnapshotUploaded,
    SnapshotRemoved,
    SnapshotsFound,
    SnapshotsLost,
    SnapshotsReleased,
    RestoreTest,
    SchedulePaused,
    ScheduleResumed,

    // Signing in.
    SignIn,
    SignOut,
    SessionRenewed,
    SessionEnded,
    IdentityChanged,
    IdentityRefused,
    StepUp,
    BreakGlassLink,
    BreakGlassSignIn,
    BreakGlassRefused,
    CrossSite,
    RefusalsSummarized,

    // Accounts.
    ListAccounts,
    AccountCreated,
    AccountEnabled,
    AccountDisabled,
    AccountGrants,
    PasswordSet,
    LinkCreated,
    PasskeyAdded,
    PasskeyRemoved,
    TokenCreated,
    TokenRevoked,
    RoleMappingChanged,

    // The audit log.
    ReadAudit,
    AuditRead,
    AuditExported,
    AuditAcknowledged,
    AuditPersonErased,
    AuditEntriesRemoved,
    AuditRemovalFailed,
    AuditHoldList,
    AuditHoldAdded,
    AuditHoldReleased,
    AuditKeyList,
    AuditKeyAdded,
    AuditKeyRenewed,
    AuditKeyRetired,
    AuditCopyFailed,
    AuditCopyRestored,
    AuditCopyBehind,
    AuditCopyCaughtUp,
    AuditReportMade,
    AuditReportFailed,
    AuditReportRestored,
    AuditReportDelivered,
    AuditReportSetAside,
    AuditReportGivenUp,
    AuditDeliveryFailed,
    AuditDeliveryRestored,

    // Quorate itself.
    Started,
    Stopped,
    ConfigurationReloaded,
    ClockSet,
    StoreOlder,
    DatabaseMoved,
    BackupStarted,
    BackupCreated,
    BackupDeleted,
    BackupRestored,
}

impl AuditAction {
    /// The stored name.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    /// How an entry with this action ends a request for approval; `None` if it does not.
    #[must_use]
    pub const fn request_end(self) -> Option<RequestEnd> {
        match self {
            Self::Denied | Self::PlanDenied => Some(RequestEnd::Denied),
            Self::ApprovalExpired => Some(RequestEnd::Expired),
            Self::ApprovalVoid => Some(RequestEnd::Void),
            Self::ChangeCancelled | Self::PlanCancelled => Some(RequestEnd::Withdrawn),
            _ => None,
        }
    }

    /// The category, unless the entry's kind decides it, and the severity without a failure.
    pub(super) const fn classification(self) -> (Option<EntryCategory>, EntrySeverity) {
        match self {
            Self::ClockSet => (None, EntrySeverity::Warning),
            Self::AccountCreated
            | Self::AccountEnabled
            | Self::AccountDisabled
            | Self::AccountGrants
            | Self::PasswordSet
            | Self::LinkCreated
            | Self::TokenCreated
            | Self::TokenRevoked => (Some(EntryCategory::Accounts), EntrySeverity::Info),
            Self::ReadAudit
            | Self::AuditRead
            | Self::AuditExported
            | Self::AuditAcknowledged
            | Self::AuditRemovalFailed
            | Self::AuditHoldList
            | Self::AuditHoldAdded
            | Self::AuditHoldReleased
            | Self::AuditKeyList
            | Self::AuditKeyAdded
            | Self::AuditKeyRetired
            | Self::AuditCopyRestored
            | Self::AuditCopyBehind
            | Self::AuditCopyCaughtUp
            | Self::AuditReportMade
            | Self::AuditReportRestored
            | Self::AuditReportDelivered
            | Self::AuditReportSetAside
            | Self::AuditReportGivenUp
            | Self::AuditDeliveryFailed
            | Self::AuditDeliveryRestored => (Some(EntryCategory::Log), EntrySeverity::Info),
            Self::AuditPersonErased
            | Self::AuditEntriesRemoved
            | Self::AuditKeyRenewed
            | Self::AuditCopyFailed
            | Self::AuditReportFailed => (Some(EntryCategory::Log), EntrySeverity::Warning),
            Self::SignIn
            | Self::SignOut
            | Self::SessionRenewed
            | Self::SessionEnded
            | Self::IdentityChanged
            | Self::IdentityRefused => (Some(EntryCategory::SignIn), EntrySeverity::Info),
            Self::AddLearner
            | Self::Promote
            | Self::Demote
            | Self::Remove
            | Self::Transfer
            | Self::Snapshot
            | Self::Defragment
            | Self::CheckIntegrity
            | Self::Compact
            | Self::Disarm
            | Self::AcceptCluster
            | Self::Recover
            | Self::ApprovalRequested
            | Self::Approve
            | Self::Approved
            | Self::Deny
            | Self::Denied
            | Self::ApprovalExpired
            | Self::ApprovalLapsed
            | Self::ApprovalVoid
            | Self::Cancel
            | Self::ChangeCancelled
            | Self::ChangeWaitCancelled
            | Self::Plan
            | Self::PlanRequested
            | Self::PlanProposed
            | Self::PlanApproved
            | Self::PlanDenied
            | Self::PlanStepClaimed
            | Self::PlanTaskReported
            | Self::PlanStepDone
            | Self::PlanStepReopened
            | Self::PlanStepSkipped
            | Self::PlanConfirmed
            | Self::PlanPaused
            | Self::PlanResumed
            | Self::PlanCancelled
            | Self::PlanWithdrawn
            | Self::PlanEnded
            | Self::PolicyPaused
            | Self::PolicyResumed
            | Self::WorkUnreadable
            | Self::ClusterUnblocked
            | Self::InstallationsSaved
            | Self::MaintenanceStart
            | Self::MaintenanceRequested
            | Self::MaintenanceStarted
            | Self::MaintenanceForced
            | Self::MaintenanceEnd
            | Self::MaintenanceWorkFailed
            | Self::MaintenanceReleased
            | Self::MaintenanceEnded
            | Self::SnapshotStored
            | Self::SnapshotDownloaded
            | Self::SnapshotUploaded
            | Self::SnapshotRemoved
            | Self::SnapshotsFound
            | Self::SnapshotsLost
            | Self::SnapshotsReleased
            | Self::RestoreTest
            | Self::SchedulePaused
            | Self::ScheduleResumed
            | Self::StepUp
            | Self::BreakGlassLink
            | Self::BreakGlassSignIn
            | Self::BreakGlassRefused
            | Self::CrossSite
            | Self::RefusalsSummarized
            | Self::ListAccounts
            | Self::PasskeyAdded
            | Self::PasskeyRemoved
            | Self::RoleMappingChanged
            | Self::Started
            | Self::Stopped
            | Self::ConfigurationReloaded
            | Self::StoreOlder
            | Self::DatabaseMoved
            | Self::BackupStarted
            | Self::BackupCreated
            | Self::BackupDeleted
            | Self::BackupRestored => (None, EntrySeverity::Info),
        }
    }
}

impl From<Verb> for AuditAction {
    fn from(verb: Verb) -> Self {
        match verb {
            Verb::AddLearner => Self::AddLearner,
            Verb::Promote => Self::Promote,
            Verb::Demote => Self::Demote,
            Verb::Remove => Self::Remove,
            Verb::Transfer => Self::Transfer,
            Verb::Snapshot => Self::Snapshot,
            Verb::Defragment => Self::Defragment,
            Verb::CheckIntegrity => Self::CheckIntegrity,
            Verb::Compact => Self::Compact,
            Verb::Disarm => Self::Disarm,
            Verb::AcceptCluster => Self::AcceptCluster,
            Verb::Recover => Self::Recover,
        }
    }
}

/// How a request ended without being approved.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestEnd {
    Denied,
    Expired,
    Void,
    Withdrawn,
}
