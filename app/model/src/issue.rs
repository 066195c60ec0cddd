//! Issues: what is wrong with a cluster, how severe it is, and what it means for changes.
//! `rules/preflight/restrictions.rs` of `quorate-domain` has the resulting refusals and warnings.

use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

use crate::{MemberId, NextStep, Statement, Timestamp};

/// Answers "may it lose another node?"
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum Verdict {
    Ok,
    /// There is an issue, or the tolerance is reduced.
    AtRisk,
    /// At least one voter responds, but fewer than a majority take part.
    NoQuorum,
    /// No voter answers.
    Unknown,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum Severity {
    Info,
    Warning,
    Critical,
}

impl Severity {
    pub const ALL: [Self; 3] = [Self::Info, Self::Warning, Self::Critical];

    /// The serialized name, as usual in Prometheus.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Info => "info",
            Self::Warning => "warning",
            Self::Critical => "critical",
        }
    }
}

/// Issues of a cluster and (`audit-…`) of Quorate itself. Codes are stable: alerts depend on
/// them.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, IntoStaticStr,
)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum IssueCode {
    ClusterSplit,
    FormerVoterRunning,
    NoQuorum,
    NobodyAnswers,
    NoLeader,
    LeaderDisputed,
    LeaderUnknown,
    MajorityUnreachable,
    MemberUnreachable,
    MemberSealed,
    MemberNotStarted,
    MemberCannotJoin,
    MemberStarting,
    MemberMisread,
    MemberDenied,
    MemberFault,
    MemberLagging,
    MemberNotReplicating,
    MemberUnconfirmed,
    CannotRestart,
    ProductsDiffer,
    RaftAddressUnreachable,
    LinkDown,
    ToleranceNone,
    EvenVoters,
    JointConfiguration,
    RoleChangePending,
    RemovedStillRunning,
    LeftOutside,
    ViewsDiffer,
    BackendUnhealthy,
    BackendAlarm,
    BackendError,
    EvidenceMissing,
    PlainHttp,
    NoAuthentication,
    MissingPermission,
    CredentialExpires,
    CertificateExpires,
    StoreNearlyFull,
    ClockSkew,
    DiskSlow,
    DataDiffers,
    VersionsDiffer,
    LeadershipUnstable,
    DowngradeEnabled,
    RemovalScheduled,
    RemovedAutomatically,
    LocalRaftAddress,
    CredentialEnded,
    CredentialUnreadable,
    /// Quorate gets no new token from the auth method of the cluster.
    LoginFailed,
    MemberNotServing,
    RateLimited,
    ClusterReplaced,
    DataWentBack,
    TwoClusters,
    RegisteredTwice,
    SourceFailed,
    MembershipRemembered,
    InMaintenance,
    MaintenanceOverdue,
    PlanPaused,
    /// Only in notifications.
    ApprovalNeeded,
    WorkUnreadable,
    PolicyActs,
    PolicyWaits,
    PolicyConflict,
    SnapshotLate,
    SnapshotFails,
    SnapshotSmall,
    /// Snapshots have disappeared from a storage, or were damaged there.
    SnapshotLost,
    RestoreTestFailed,
    RestoreTestOverdue,
    AuditRefuses,
    AuditCopyBehind,
    AuditCopyFails,
    AuditReportFails,
    BackupFails,
    ClockUnconfirmed,
    DiskFull,
    DataDamaged,
    DataFileReplaced,
    /// PostgreSQL cannot be used.
    DatabaseDown,
    NotificationFails,
    ConfigurationRejected,
    RestartNeeded,
    /// How a client reads a value that only a newer server has.
    #[serde(other)]
    Unrecognized,
}

impl IssueCode {
    /// The code in REST, metrics and alerts.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    pub const fn is_about_snapshots(self) -> bool {
        matches!(
            self,
            Self::SnapshotLate
                | Self::SnapshotFails
                | Self::SnapshotSmall
                | Self::SnapshotLost
                | Self::RestoreTestFailed
                | Self::RestoreTestOverdue
        )
    }

    /// Whether it says that the cluster does not serve. One outage often passes through several of these.
    #[must_use]
    pub const fn is_outage(self) -> bool {
        matches!(self, Self::NoQuorum | Self::NobodyAnswers | Self::NoLeader)
    }

    /// Whether it concerns the cluster's own state. All others are about Quorate and its access to
    /// the cluster, about cleanup, or remarks. They do not reduce availability and do not affect
    /// the verdict.
    #[must_use]
    pub const fn affects_verdict(self) -> bool {
        !matches!(
            self,
            Self::PlainHttp
                | Self::NoAuthentication
                | Self::EvidenceMissing
                | Self::MissingPermission
                | Self::CredentialExpires
                | Self::CredentialEnded
                | Self::CredentialUnreadable
                | Self::LoginFailed
                | Self::RateLimited
                | Self::VersionsDiffer
                | Self::DowngradeEnabled
                | Self::RemovedAutomatically
                | Self::RegisteredTwice
                | Self::SourceFailed
                | Self::RemovedStillRunning
                | Self::EvenVoters
                | Self::InMaintenance
                | Self::PlanPaused
                | Self::ApprovalNeeded
                | Self::WorkUnreadable
                | Self::PolicyActs
                | Self::PolicyWaits
                | Self::PolicyConflict
                | Self::SnapshotLate
                | Self::SnapshotFails
                | Self::SnapshotSmall
                | Self::SnapshotLost
                | Self::RestoreTestFailed
                | Self::RestoreTestOverdue
                | Self::AuditRefuses
                | Self::AuditCopyBehind
                | Self::AuditCopyFails
                | Self::AuditReportFails
                | Self::BackupFails
                | Self::ClockUnconfirmed
                | Self::DiskFull
                | Self::DataDamaged
                | Self::DataFileReplaced
                | Self::DatabaseDown
                | Self::ConfigurationRejected
                | Self::RestartNeeded
                | Self::NotificationFails
        )
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Issue {
    pub code: IssueCode,
    pub member: Option<MemberId>,
    pub since: Timestamp,
    pub severity: Severity,
    /// A maintenance or a plan explains it: its severity is `info`, and nobody is notified.
    #[serde(default)]
    pub muted: bool,
    /// One sentence that names the issue.
    pub text: String,
    /// The texts of `next_steps`, joined.
    pub hint: Option<String>,
    /// What to do about it, in working order.
    pub next_steps: Vec<NextStep>,
    /// What it means for changes; `None` if nothing.
    pub restriction: Option<Restriction>,
}

impl Issue {
    /// For lists and messages: each long script is replaced by a sentence on how to get it.
    #[must_use]
    pub fn without_scripts(&self, cluster: &str) -> Self {
        let mut issue = self.clone();
        for step in issue.next_steps.iter_mut().filter(|step| step.has_script()) {
            step.text = format!(
                "{} `quorate ctl show {cluster} --scripts` prints it.",
                step.text
            );
            step.command = None;
        }
        issue
    }

    #[must_use]
    pub fn new(
        code: IssueCode,
        member: Option<MemberId>,
        since: Timestamp,
        severity: Severity,
        statement: Statement,
    ) -> Self {
        let restriction = code.hazard().map(|hazard| Restriction {
            hazard,
            members: member.iter().cloned().collect(),
        });
        Self {
            code,
            member,
            restriction,
            since,
            severity,
            muted: false,
            hint: statement.hint(),
            text: statement.text,
            next_steps: statement.next_steps,
        }
    }

    /// Changes `next_steps`, and `hint` with them.
    pub fn edit_next_steps(&mut self, edit: impl FnOnce(&mut Vec<NextStep>)) {
        edit(&mut self.next_steps);
        self.hint = Statement::new("", self.next_steps.clone()).hint();
    }

    /// For an issue whose code and member do not determine its restriction.
    #[must_use]
    pub fn with_hazard(mut self, hazard: Option<Hazard>, members: Vec<MemberId>) -> Self {
        self.restriction = hazard.map(|hazard| Restriction { hazard, members });
        self
    }

    pub const fn silence(&mut self) {
        self.muted = true;
        self.severity = Severity::Info;
    }

    /// Whether the cluster cannot rely on this member because of this issue.
    #[must_use]
    pub fn makes_unsafe(&self, member: &MemberId) -> bool {
        self.restriction.as_ref().is_some_and(|restriction| {
            restriction.hazard.makes_unsafe() && restriction.members.contains(member)
        })
    }

    /// Whether it lasts until an administrator accepts the present state.
    #[must_use]
    pub fn awaits_acceptance(&self) -> bool {
        self.restriction.as_ref().is_some_and(|restriction| {
            matches!(
                restriction.hazard,
                Hazard::OtherHistory | Hazard::LostWrites
            )
        })
    }
}

/// The field `restriction` of an issue.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Restriction {
    pub hazard: Hazard,
    /// The affected members; empty if it is the whole cluster, or unknown which.
    pub members: Vec<MemberId>,
}

/// The way in which an issue endangers changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum Hazard {
    /// No leader is confirmed that could make a change.
    NoLeader,
    /// The member cannot lead or take a vote now.
    Unavailable,
    /// The member has another membership than the leader.
    OtherMembership,
    /// The member's data differs from that of the others.
    DamagedData,
    /// The other members cannot use the member's Raft address.
    UnusableAddress,
    /// The member replicates, but a connection between it and another member fails.
    BrokenLink,
    /// The member works, but would not come back after a stop.
    CannotRestart,
    /// The member runs another product, whose entries can crash the others once it leads.
    OtherProduct,
    /// The member can lead, but would do so badly.
    PoorLeader,
    /// The backend reports itself as unhealthy, and may delay changes.
    Unhealthy,
    /// Something is wrong whose effect on a change is unknown.
    Unexplained,
    /// The checks of a change have less evidence than usual.
    MissingEvidence,
    /// The cluster lacks writes that it had before.
    LostWrites,
    /// A former or present member runs with data that the cluster must not take in.
    OldVoter,
    /// A former voter is sealed. With `retry_join`, an emptied node looks the same as one with data.
    SealedOldVoter,
    /// Another history has taken the place of the known one.
    OtherHistory,
    /// Several leaders take writes.
    SeveralHistories,
    /// A change under another name could run at the same time.
    SeveralNames,
    /// Any member may have been allowed to stop.
    UnknownStops,
    /// How a client reads a value that only a newer server has.
    #[serde(other)]
    Unrecognized,
}

impl Hazard {
    /// It is about the data, which no planned stop explains.
    pub const fn concerns_data(self) -> bool {
        matches!(
            self,
            Self::DamagedData
                | Self::LostWrites
                | Self::OldVoter
                | Self::SealedOldVoter
                | Self::OtherHistory
                | Self::SeveralHistories
        )
    }

    /// The cluster cannot rely on the affected members, even while they replicate.
    #[must_use]
    pub const fn makes_unsafe(self) -> bool {
        matches!(
            self,
            Self::DamagedData | Self::UnusableAddress | Self::OtherProduct
        )
    }
}

impl IssueCode {
    /// Has no wildcard, so that each new code needs a decision.
    #[must_use]
    pub const fn hazard(self) -> Option<Hazard> {
        Some(match self {
            Self::NoQuorum
            | Self::NobodyAnswers
            | Self::NoLeader
            | Self::LeaderDisputed
            | Self::MajorityUnreachable
            | Self::LeaderUnknown => Hazard::NoLeader,
            Self::MemberUnreachable
            | Self::MemberSealed
            | Self::MemberNotStarted
            | Self::MemberCannotJoin
            | Self::MemberStarting
            | Self::MemberMisread
            | Self::MemberDenied
            | Self::MemberFault
            | Self::MemberLagging
            | Self::MemberNotReplicating
            | Self::MemberNotServing
            | Self::InMaintenance
| Self::MaintenanceOverdue
| Self::MemberUnconfirmed => Hazard::Unavailable,
            Self::ViewsDiffer => Hazard::OtherMembership,
            Self::DataDiffers => Hazard::DamagedData,
            Self::LocalRaftAddress => Hazard::UnusableAddress,
            Self::RaftAddressUnreachable | Self::LinkDown => Hazard::BrokenLink,
            Self::CannotRestart => Hazard::CannotRestart,
            Self::ProductsDiffer => Hazard::OtherProduct,
            Self::ClockSkew | Self::DiskSlow => Hazard::PoorLeader,
            Self::BackendUnhealthy => Hazard::Unhealthy,
            // Alarms that Quorate knows declare their own hazard.
            Self::BackendAlarm
            | Self::BackendError
            | Self::LeadershipUnstable
            | Self::RateLimited
            | Self::TwoClusters
            | Self::Unrecognized => Hazard::Unexplained,
            Self::RegisteredTwice => Hazard::SeveralNames,
            Self::WorkUnreadable => Hazard::UnknownStops,
            Self::EvidenceMissing => Hazard::MissingEvidence,
            Self::DataWentBack => Hazard::LostWrites,
            Self::FormerVoterRunning => Hazard::OldVoter,
            Self::ClusterReplaced => Hazard::OtherHistory,
            Self::ClusterSplit => Hazard::SeveralHistories,
            // The checks judge the same facts for the state after the change.
            Self::ToleranceNone
            | Self::EvenVoters
            | Self::JointConfiguration
            | Self::RoleChangePending
            | Self::VersionsDiffer
            | Self::DowngradeEnabled
            | Self::StoreNearlyFull
            | Self::MissingPermission
            | Self::CredentialEnded
            | Self::CredentialUnreadable
            | Self::LoginFailed
            | Self::MembershipRemembered
            // No change becomes more dangerous because of these.
            | Self::RemovedStillRunning
            | Self::LeftOutside
            | Self::RemovalScheduled
            | Self::RemovedAutomatically
            | Self::PlainHttp
            | Self::NoAuthentication
            | Self::CredentialExpires
            | Self::CertificateExpires
            | Self::SourceFailed
            | Self::PlanPaused
            | Self::ApprovalNeeded
            | Self::PolicyActs
            | Self::PolicyWaits
            | Self::PolicyConflict
            | Self::SnapshotLate
            | Self::SnapshotFails
            | Self::SnapshotSmall
            | Self::SnapshotLost
            | Self::RestoreTestFailed
            | Self::RestoreTestOverdue
            // About Quorate itself. It sends nothing that it cannot record.
            | Self::AuditRefuses
            | Self::AuditCopyBehind
            | Self::AuditCopyFails
            | Self::AuditReportFails
            | Self::BackupFails
            | Self::ClockUnconfirmed
            | Self::DiskFull
            | Self::DataDamaged
            | Self::DataFileReplaced | Self::DatabaseDown
            | Self::ConfigurationRejected
            | Self::RestartNeeded
            | Self::NotificationFails => return None,
        })
    }
}
