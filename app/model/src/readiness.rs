//! What would work if a member, a zone or everything were lost now.

use serde::{Deserialize, Serialize};

use crate::{NextStep, Timestamp};

/// What a line of readiness is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum ReadinessCode {
    MemberLoss,
    ZoneLoss,
    Restart,
    Replace,
    Snapshot,
    Restore,
    Notify,
}

impl ReadinessCode {
    pub const ALL: [Self; 7] = [
        Self::MemberLoss,
        Self::ZoneLoss,
        Self::Restart,
        Self::Replace,
        Self::Snapshot,
        Self::Restore,
        Self::Notify,
    ];

    /// As in JSON.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::MemberLoss => "member-loss",
            Self::ZoneLoss => "zone-loss",
            Self::Restart => "restart",
            Self::Replace => "replace",
            Self::Snapshot => "snapshot",
            Self::Restore => "restore",
            Self::Notify => "notify",
        }
    }

    #[must_use]
    pub const fn title(self) -> &'static str {
        match self {
            Self::MemberLoss => "Lose a member",
            Self::ZoneLoss => "Lose a zone",
            Self::Restart => "Restart",
            Self::Replace => "Replace a member",
            Self::Snapshot => "Have a snapshot",
            Self::Restore => "Restore it",
            Self::Notify => "Reach somebody",
        }
    }
}

/// `ready` and `missing` need evidence. Without any, a line is `unknown`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum ReadinessState {
    Ready,
    Missing,
    Unknown,
    NotApplicable,
}

impl ReadinessState {
    /// As in JSON.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Ready => "ready",
            Self::Missing => "missing",
            Self::Unknown => "unknown",
            Self::NotApplicable => "not_applicable",
        }
    }
}

/// One line of readiness.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ReadinessItem {
    pub code: ReadinessCode,
    pub state: ReadinessState,
    pub text: String,
    /// One step if the line is missing, and at most one otherwise. Its `command` is a shell command, or lines for the
    /// file that its text names.
    pub next_steps: Vec<NextStep>,
}

/// What would work if a member, a zone or everything were lost now.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ClusterReadiness {
    /// The result in one sentence.
    pub sentence: String,
    pub checked_at: Timestamp,
    /// One for each code.
    #[serde(deserialize_with = "crate::newer::all_known")]
    pub items: Vec<ReadinessItem>,
}

impl ClusterReadiness {
    #[must_use]
    pub fn score(&self) -> ReadinessScore {
        ReadinessScore::of(self.items.iter().map(|item| item.state))
    }
}

/// Displayed as "5 of 7".
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReadinessScore {
    pub ready: u32,
    pub missing: u32,
    /// The lines that apply.
    pub total: u32,
}

impl ReadinessScore {
    pub fn of(states: impl IntoIterator<Item = ReadinessState>) -> Self {
        let mut score = Self::default();
        for state in states {
            score.ready += u32::from(state == ReadinessState::Ready);
            score.missing += u32::from(state == ReadinessState::Missing);
            score.total += u32::from(state != ReadinessState::NotApplicable);
        }
        score
    }
}

impl std::fmt::Display for ReadinessScore {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "{} of {}", self.ready, self.total)
    }
}
