//! The checks of a change: which rule, how severe, and what it protects.

use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum Level {
    Allow,
    Warn,
    Refuse,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum Axis {
    Availability,
    Durability,
}

/// Every rule that a change is checked against. Codes are stable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum ReasonCode {
    // Refusals.
    ReadOnly,
    NotSupported,
    NotPolledYet,
    PollTooOld,
    NoAgreedLeader,
    NoQuorum,
    ChangeRunning,
    JointConfiguration,
    ViewsDiffer,
    MemberUnknown,
    MemberUnconfirmed,
    AlreadyMember,
    AlreadyVoter,
    AlreadyLearner,
    IsLeader,
    LastVoter,
    QuorumWouldBeLost,
    MemberNotSeen,
    TooFarBehind,
    LagUnknown,
    RoleChangePending,
    TargetIsLeader,
    TargetNotVoter,
    TargetNotNamed,
    TargetCannotBeChosen,
    TargetNotSeen,
    TargetLagging,
    TargetJustRestarted,
    NoOtherVoter,
    IdNotGiven,
    /// The backend itself refuses while a voter is away.
    ClusterUnhealthy,
    /// The program would raise its alarm again.
    StoreFull,
    NoAlarm,
    NotReplaced,
    TargetOlder,
    /// A plan holds the cluster's slot.
    PlanRunning,
    /// The member, or as many voters as the cluster allows, are in maintenance.
    InMaintenance,
    /// The voters that remain are no majority even if all of them work.
    TooFewVoters,
    /// An earlier request for maintenance is next.
    EarlierRequest,
    /// The test of what a restart needs has not ended yet.
    StillTesting,
    /// The goal of a plan does not fit the cluster.
    InvalidGoal,
    /// The cluster is already as the goal describes it.
    NothingToDo,
    /// The backend does not support this change of version.
    UnsupportedUpgrade,
    // Refusals or warnings, for the open issue of the same name.
    DataDiffers,
    LocalRaftAddress,
    LinkDown,
    CannotRestart,
    ProductsDiffer,
    ClusterSplit,
    FormerVoterRunning,
    DataWentBack,
    EvidenceMissing,
    /// Any other issue that makes the change more dangerous.
    OpenIssue,
    /// The new node may have the ID of a voter.
    MayDisplaceVoter,
    /// The cluster has a leader, or may get one without a recovery.
    WouldHeal,
    // Warnings.
    /// The source of a recovery lacks writes.
    LosesWrites,
    /// A recovery needs keys or a credential that Quorate does not have.
    NeedsKeys,
    /// The name of the cluster stands for other data afterwards.
    OtherCluster,
    ToleranceFalls,
    NoTolerance,
    EvenVoters,
    LastVoterOfZone,
    /// The cluster would no longer survive the loss of a zone.
    ZoneBecomesCritical,
    NoSpare,
    LagGrowing,
    TargetChosenByBackend,
    RemovesSilentMember,
    BackendUnhealthy,
    RemovedThenAdded,
    SnapshotAtFollower,
    LeaderLast,
    /// The leader would stop while it leads. A refusal if the others may be unable to elect one.
    LeaderStays,
    /// The backend may remove the member during its maintenance.
    AutomaticRemoval,
    /// Other members run on the same machine, or may do so.
    SharedHost,
    LearnerLimit,
    /// Quorate's credential may not use the lock in the cluster.
    NoLock,
    /// The client port was probably entered instead of the peer port.
    UnusualPeerPort,
    /// Watchers and reads of old revisions fail.
    OldRevisionsLost,
    /// Together with a lost majority this is a refusal.
    MemberNotReplicating,
    // Passed checks.
    LeaderAgreed,
    NoOtherChange,
    Level,
    MajorityHolds,
    /// What a safe stop needs, and the backend does not show.
    NotChecked,
    /// The cluster would survive the loss of a zone that it does not survive now.
    SurvivesZoneLoss,
    /// How a client reads a value that only a newer server has.
    #[serde(other)]
    Unrecognized,
}

/// The result of one rule, with its sentence.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Check {
    pub code: ReasonCode,
    pub level: Level,
    pub axis: Axis,
    pub text: String,
    /// Tells apart the checks with one code, for example by the ID of a member or a maintenance.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subject: Option<String>,
}

impl Check {
    #[must_use]
    pub const fn new(level: Level, code: ReasonCode, text: String) -> Self {
        Self {
            code,
            level,
            axis: code.axis(),
            text,
            subject: None,
        }
    }

    #[must_use]
    pub fn about(self, subject: &str) -> Self {
        Self {
            subject: Some(subject.to_owned()),
            ..self
        }
    }

    /// Whether a reader of `earlier` knows this check, whatever the figures in their sentences. A check
    /// without a subject stands for all with its code.
    #[must_use]
    pub fn repeats(&self, earlier: &Self) -> bool {
        self.code == earlier.code && (earlier.subject.is_none() || self.subject == earlier.subject)
    }

    /// It refuses nothing, but people should read it before they go on.
    #[must_use]
    pub fn is_remark(&self) -> bool {
        self.level == Level::Warn || self.code == ReasonCode::NotChecked
    }

    pub const fn is_about_history(&self) -> bool {
        matches!(
            self.code,
            ReasonCode::ClusterSplit | ReasonCode::OtherCluster
        )
    }
}

impl ReasonCode {
    /// What the rule protects: availability or data.
    #[must_use]
    pub const fn axis(self) -> Axis {
        match self {
            Self::LastVoterOfZone
            | Self::NoSpare
            | Self::RemovesSilentMember
            | Self::LastVoter
            | Self::OtherCluster
            | Self::DataDiffers
            | Self::ClusterSplit
            | Self::FormerVoterRunning
            | Self::DataWentBack
            | Self::WouldHeal
            | Self::LosesWrites
            | Self::NeedsKeys
            | Self::OldRevisionsLost => Axis::Durability,
            _ => Axis::Availability,
        }
    }
}
