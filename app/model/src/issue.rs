//! Issues: what is wrong with a cluster, how severe it is, and what it means for changes.
//! `rules/preflight/restrictions.rs` of `quorate-domain` has the resulting refusals and warnings.

use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

use crate::{IssueHost, MemberId, NextStep, Statement, Timestamp};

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
// The comment of each code is its line in `docs/reference/issues.md`.
#[cfg_attr(
    feature = "openapi",
    derive(utoipa::ToSchema, strum::EnumMessage, strum::VariantArray)
)]
pub enum IssueCode {
    /// Several leaders take writes, former voters have taken over, or a member leads another cluster.
    ClusterSplit,
    /// A voter that a recovery has dropped runs, and may have its old data.
    FormerVoterRunning,
    /// Fewer than a majority of the voters replicate.
    NoQuorum,
    /// No voter responds to Quorate.
    NobodyAnswers,
    /// The members have no leader.
    NoLeader,
    /// The members name different leaders.
    LeaderDisputed,
    /// The quorum holds, but no leader is confirmed.
    LeaderUnknown,
    /// Quorate cannot reach most voters, but the cluster still serves.
    MajorityUnreachable,
    /// No member on a machine responds. In lists and notifications, it replaces their own issues.
    HostDown,
    /// A member does not respond.
    MemberUnreachable,
    /// An OpenBao or Vault node is sealed.
    MemberSealed,
    /// A member has not started its Raft, or has no data.
    MemberNotStarted,
    /// A member was added, but cannot join.
    MemberCannotJoin,
    /// A member has returned, and the leader has not replicated to it since.
    MemberStarting,
    /// Quorate cannot use the response from a member's address.
    MemberMisread,
    /// A member rejects Quorate's credential.
    MemberDenied,
    /// A member reports a fault of its own.
    MemberFault,
    /// A member lags by `lag_warn` entries or more.
    MemberLagging,
    /// A member responds, but the leader does not replicate to it.
    MemberNotReplicating,
    /// A member has restarted three times in ten minutes, outside of a maintenance.
    MemberFlapping,
    /// Quorate cannot poll a member, so its state is unknown.
    MemberUnconfirmed,
    /// A member works, but would not start again.
    CannotRestart,
    /// Some nodes run OpenBao, and others Vault.
    ProductsDiffer,
    /// An etcd member replicates, but no other member reaches its peer URL.
    RaftAddressUnreachable,
    /// Two etcd members replicate, but one cannot reach the other.
    LinkDown,
    /// The cluster tolerates no failure.
    ToleranceNone,
    /// An even number of voters tolerates no more failures than one voter less.
    EvenVoters,
    /// The cluster is between two memberships.
    JointConfiguration,
    /// A promotion or demotion was accepted, but has not happened yet.
    RoleChangePending,
    /// A removed member still runs.
    RemovedStillRunning,
    /// A change of role has removed an OpenZiti controller, and has not added it again.
    LeftOutside,
    /// A member has another membership than the leader.
    ViewsDiffer,
    /// The backend reports itself as unhealthy.
    BackendUnhealthy,
    /// The backend has an alarm, such as `NOSPACE` or `CORRUPT` of etcd.
    BackendAlarm,
    /// A member reports an error or a state that Quorate does not know.
    BackendError,
    /// The installation does not offer some evidence, such as etcd without HTTP.
    EvidenceMissing,
    /// Quorate connects without TLS.
    PlainHttp,
    /// Anybody who reaches the members can change the cluster.
    NoAuthentication,
    /// Quorate's credential lacks a permission.
    MissingPermission,
    /// Quorate's token ends soon.
    CredentialExpires,
    /// A certificate ends within `certificate_warn`, or has ended.
    CertificateExpires,
    /// An etcd store has reached `store_warn_percent` of its quota.
    StoreNearlyFull,
    /// A clock differs by more than `clock_warn`.
    ClockSkew,
    /// Writes to the disk of an etcd member take over 128 ms.
    DiskSlow,
    /// Members have different data at the same index.
    DataDiffers,
    /// Members have run different versions for `versions_warn`.
    VersionsDiffer,
    /// The leader has changed `leader_changes_warn` times in five minutes.
    LeadershipUnstable,
    /// etcd is prepared to go back one minor version.
    DowngradeEnabled,
    /// etcd has data in its v2 store, which no snapshot contains.
    V2Store,
    /// Autopilot is going to remove a silent member.
    RemovalScheduled,
    /// Autopilot has removed a member.
    RemovedAutomatically,
    /// A Raft address works only on the member's own machine.
    LocalRaftAddress,
    /// Quorate's credential has expired, is used up or was revoked.
    CredentialEnded,
    /// A file with a credential or a certificate is missing or invalid.
    CredentialUnreadable,
    /// Quorate gets no new token from the auth method of the cluster.
    LoginFailed,
    /// A member runs but serves no requests, for example because it cannot write its audit log.
    MemberNotServing,
    /// A member responds with the status 429, so Quorate polls it less often.
    RateLimited,
    /// A cluster with another ID responds, and no member of the known one does.
    ClusterReplaced,
    /// The leader has a lower term, index or revision than the cluster had before.
    DataWentBack,
    /// The polled addresses belong to different clusters.
    TwoClusters,
    /// Two entries that allow changes lead to the same cluster.
    RegisteredTwice,
    /// DNS or Consul does not provide the seeds.
    SourceFailed,
    /// No seed leads to a member any more.
    SeedsOutdated,
    /// No member reports the membership, so Quorate shows the last known one.
    MembershipRemembered,
    /// A member is in maintenance. Always muted.
    InMaintenance,
    /// A maintenance takes longer than announced.
    MaintenanceOverdue,
    /// A plan is paused, for example because the result of a change is unknown.
    PlanPaused,
    /// A change or a plan waits for approval. Only in notifications.
    ApprovalNeeded,
    /// An open maintenance or plan was unreadable at the start.
    WorkUnreadable,
    /// Another Quorate has allowed members to stop.
    ReservedByOther,
    /// A policy has started a plan.
    PolicyActs,
    /// A policy waits for a person, or cannot reach its shape.
    PolicyWaits,
    /// A key of a policy cannot work with this cluster.
    PolicyConflict,
    /// No snapshot has reached all storages of a schedule for `alert_after`, or for two of its runs.
    SnapshotLate,
    /// A schedule has failed twice in a row, or the newest snapshot could not be stored.
    SnapshotFails,
    /// The newest snapshot has less than half of the usual size.
    SnapshotSmall,
    /// Snapshots are missing or damaged in a storage or the data directory, or a storage cannot be listed.
    SnapshotLost,
    /// A storage gets no snapshots, because its schedule has neither `encrypt_to` nor `allow_unencrypted`.
    SnapshotUnencrypted,
    /// The newest restore test has failed.
    RestoreTestFailed,
    /// No restore test has passed for `restore_test_within`.
    RestoreTestOverdue,
    /// The audit log cannot be written or was changed, so Quorate refuses all changes.
    AuditRefuses,
    /// A copy of the audit log lags.
    AuditCopyBehind,
    /// A copy of the audit log cannot be written.
    AuditCopyFails,
    /// A scheduled report cannot be created or delivered.
    AuditReportFails,
    /// A scheduled backup of Quorate has failed.
    BackupFails,
    /// Quorate doubts its clock, and deletes nothing.
    ClockUnconfirmed,
    /// The disk with Quorate's data is full.
    DiskFull,
    /// Quorate's database is damaged, or has an unreadable row.
    DataDamaged,
    /// A file in the data directory was deleted or replaced while Quorate runs.
    DataFileReplaced,
    /// PostgreSQL cannot be used.
    DatabaseDown,
    /// A receiver does not accept notifications.
    NotificationFails,
    /// A reload has failed, and the previous configuration stays in use.
    ConfigurationRejected,
    /// A changed key applies only after a restart of Quorate.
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
                | Self::SnapshotUnencrypted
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
                | Self::V2Store
                | Self::RemovedAutomatically
                | Self::RegisteredTwice
                | Self::SourceFailed
                | Self::SeedsOutdated
                | Self::RemovedStillRunning
                | Self::EvenVoters
                | Self::InMaintenance
                | Self::PlanPaused
                | Self::ApprovalNeeded
                | Self::WorkUnreadable
                | Self::ReservedByOther
                | Self::PolicyActs
                | Self::PolicyWaits
                | Self::PolicyConflict
                | Self::SnapshotLate
                | Self::SnapshotFails
                | Self::SnapshotSmall
                | Self::SnapshotLost
                | Self::SnapshotUnencrypted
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
    /// Only for `host-down`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host: Option<Box<IssueHost>>,
    /// Only Quorate cannot reach the member.
    #[serde(skip)]
    pub has_leader_contact: bool,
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
            host: None,
            has_leader_contact: false,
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
    /// The member works now, but may stop again at any moment.
    Unsteady,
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
            | Self::HostDown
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
            Self::MemberFlapping => Hazard::Unsteady,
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
            | Self::V2Store
            | Self::StoreNearlyFull
            | Self::MissingPermission
            | Self::CredentialEnded
            | Self::CredentialUnreadable
            | Self::LoginFailed
            | Self::MembershipRemembered
            | Self::ReservedByOther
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
            | Self::SeedsOutdated
            | Self::PlanPaused
            | Self::ApprovalNeeded
            | Self::PolicyActs
            | Self::PolicyWaits
            | Self::PolicyConflict
            | Self::SnapshotLate
            | Self::SnapshotFails
            | Self::SnapshotSmall
            | Self::SnapshotLost
            | Self::SnapshotUnencrypted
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
