//! What an issue means for changes. `rules/preflight/restrictions.rs` has the resulting refusals and
//! warnings.

use serde::{Deserialize, Serialize};

use crate::{IssueCode, MemberId};

/// The field `restriction` of an issue.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restriction {
    pub hazard: Hazard,
    /// The affected members; empty if it is the whole cluster, or unknown which.
    pub members: Vec<MemberId>,
}

/// The way in which an issue endangers changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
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
            | Self::TwoClusters => Hazard::Unexplained,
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
