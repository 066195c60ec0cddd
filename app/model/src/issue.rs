//! Issues: what is wrong with a cluster, how severe it is, and the verdict on the whole cluster.

use serde::{Deserialize, Serialize};

use crate::{Hazard, MemberId, NextStep, Restriction, Statement, Timestamp};

/// Answers "may it lose another node?"
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Verdict {
    Ok,
    /// There is a problem, or the tolerance is reduced.
    AtRisk,
    /// At least one voter responds, but fewer than a majority take part.
    NoQuorum,
    /// No voter answers.
    Unknown,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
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

/// Problems of a cluster and (`audit-…`) of Quorate itself. Codes are stable: alerts depend on
/// them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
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
}

impl IssueCode {
    /// The code in REST, metrics and alerts.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::ClusterSplit => "cluster-split",
            Self::FormerVoterRunning => "former-voter-running",
            Self::NoQuorum => "no-quorum",
            Self::NobodyAnswers => "nobody-answers",
            Self::NoLeader => "no-leader",
            Self::LeaderDisputed => "leader-disputed",
            Self::LeaderUnknown => "leader-unknown",
            Self::MajorityUnreachable => "majority-unreachable",
            Self::MemberUnreachable => "member-unreachable",
            Self::MemberSealed => "member-sealed",
            Self::MemberNotStarted => "member-not-started",
            Self::MemberCannotJoin => "member-cannot-join",
            Self::MemberStarting => "member-starting",
            Self::MemberMisread => "member-misread",
            Self::MemberDenied => "member-denied",
            Self::MemberFault => "member-fault",
            Self::MemberLagging => "member-lagging",
            Self::MemberNotReplicating => "member-not-replicating",
            Self::MemberUnconfirmed => "member-unconfirmed",
            Self::CannotRestart => "cannot-restart",
            Self::ProductsDiffer => "products-differ",
            Self::RaftAddressUnreachable => "raft-address-unreachable",
            Self::LinkDown => "link-down",
            Self::ToleranceNone => "tolerance-none",
            Self::EvenVoters => "even-voters",
            Self::JointConfiguration => "joint-configuration",
            Self::RoleChangePending => "role-change-pending",
            Self::RemovedStillRunning => "removed-still-running",
            Self::LeftOutside => "left-outside",
            Self::ViewsDiffer => "views-differ",
            Self::BackendUnhealthy => "backend-unhealthy",
            Self::BackendAlarm => "backend-alarm",
            Self::BackendError => "backend-error",
            Self::EvidenceMissing => "evidence-missing",
            Self::PlainHttp => "plain-http",
            Self::NoAuthentication => "no-authentication",
            Self::MissingPermission => "missing-permission",
            Self::CredentialExpires => "credential-expires",
            Self::CertificateExpires => "certificate-expires",
            Self::StoreNearlyFull => "store-nearly-full",
            Self::ClockSkew => "clock-skew",
            Self::DiskSlow => "disk-slow",
            Self::DataDiffers => "data-differs",
            Self::VersionsDiffer => "versions-differ",
            Self::LeadershipUnstable => "leadership-unstable",
            Self::DowngradeEnabled => "downgrade-enabled",
            Self::RemovalScheduled => "removal-scheduled",
            Self::RemovedAutomatically => "removed-automatically",
            Self::LocalRaftAddress => "local-raft-address",
            Self::CredentialEnded => "credential-ended",
            Self::CredentialUnreadable => "credential-unreadable",
            Self::LoginFailed => "login-failed",
            Self::MemberNotServing => "member-not-serving",
            Self::RateLimited => "rate-limited",
            Self::ClusterReplaced => "cluster-replaced",
            Self::DataWentBack => "data-went-back",
            Self::TwoClusters => "two-clusters",
            Self::RegisteredTwice => "registered-twice",
            Self::SourceFailed => "source-failed",
            Self::MembershipRemembered => "membership-remembered",
            Self::InMaintenance => "in-maintenance",
            Self::MaintenanceOverdue => "maintenance-overdue",
            Self::PlanPaused => "plan-paused",
            Self::ApprovalNeeded => "approval-needed",
            Self::WorkUnreadable => "work-unreadable",
            Self::PolicyActs => "policy-acts",
            Self::PolicyWaits => "policy-waits",
            Self::PolicyConflict => "policy-conflict",
            Self::SnapshotLate => "snapshot-late",
            Self::SnapshotFails => "snapshot-fails",
            Self::SnapshotSmall => "snapshot-small",
            Self::SnapshotLost => "snapshot-lost",
            Self::RestoreTestFailed => "restore-test-failed",
            Self::RestoreTestOverdue => "restore-test-overdue",
            Self::AuditRefuses => "audit-refuses",
            Self::AuditCopyBehind => "audit-copy-behind",
            Self::AuditCopyFails => "audit-copy-fails",
            Self::AuditReportFails => "audit-report-fails",
            Self::BackupFails => "backup-fails",
            Self::ClockUnconfirmed => "clock-unconfirmed",
            Self::DiskFull => "disk-full",
            Self::DataDamaged => "data-damaged",
            Self::DataFileReplaced => "data-file-replaced",
            Self::DatabaseDown => "database-down",
            Self::NotificationFails => "notification-fails",
            Self::ConfigurationRejected => "configuration-rejected",
            Self::RestartNeeded => "restart-needed",
        }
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
pub struct Issue {
    pub code: IssueCode,
    pub member: Option<MemberId>,
    pub since: Timestamp,
    pub severity: Severity,
    /// A maintenance or a plan explains it: its severity is `info`, and nobody is notified.
    #[serde(default)]
    pub muted: bool,
    /// One sentence that names the problem.
    pub text: String,
    /// The texts of `next_steps`, joined.
    pub hint: Option<String>,
    /// What to do about it, in working order.
    pub next_steps: Vec<NextStep>,
    /// What it means for changes; `None` if nothing.
    pub restriction: Option<Restriction>,
}

impl Issue {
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
        let mut restriction = self.restriction.iter();
        restriction.any(|it| it.hazard.makes_unsafe() && it.members.contains(member))
    }

    /// Whether it lasts until an administrator accepts the present state.
    #[must_use]
    pub fn awaits_acceptance(&self) -> bool {
        let mut restriction = self.restriction.iter();
        restriction.any(|it| matches!(it.hazard, Hazard::OtherHistory | Hazard::LostWrites))
    }
}
