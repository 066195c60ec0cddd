//! What a plan achieves. Issues suggest goals, and the planner turns them into steps.

use serde::{Deserialize, Serialize};

use crate::{Expect, Reshape};

/// What a plan achieves. Each entry of `with` is the address of a new member, `NAME=ADDRESS`, or a
/// member that has joined already.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "goal", rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum Goal {
    /// In a program with many groups and without a group, `member` is a host, and is replaced in all
    /// its groups.
    Replace {
        member: String,
        #[serde(default)]
        with: Vec<String>,
    },
    Resize {
        voters: u32,
        #[serde(default)]
        with: Vec<String>,
        /// The members that leave. The planner chooses more if there are still too many voters.
        #[serde(default)]
        remove: Vec<String>,
    },
    /// Removes all members of a zone. Without `with`, learners in other zones take their place.
    Evacuate {
        zone: String,
        #[serde(default)]
        with: Vec<String>,
    },
    /// With a version, it is an upgrade.
    Restart {
        #[serde(default)]
        version: Option<String>,
        #[serde(default = "Expect::restart")]
        expect: Expect,
    },
    Defragment,
    /// From a member, or from a snapshot by its ID or `latest`; with neither, from the best source.
    /// `with` names new machines for a snapshot. Without it, those of the former members are used.
    Recover {
        #[serde(default)]
        from: Option<String>,
        #[serde(default)]
        from_snapshot: Option<String>,
        /// In place of a source: the ID of a recovery. The cluster returns to the data from before it.
        /// `with` then names members that were down at that time, and are back.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        undo: Option<String>,
        #[serde(default)]
        with: Vec<String>,
    },
    /// Only a policy has this goal.
    Reshape {
        #[serde(flatten)]
        shape: Reshape,
    },
}

impl Goal {
    /// The planner chooses the members that leave.
    #[must_use]
    pub const fn resize(voters: u32, with: Vec<String>) -> Self {
        Self::Resize {
            voters,
            with,
            remove: Vec::new(),
        }
    }

    /// A restart of each member's process.
    #[must_use]
    pub const fn restart(version: Option<String>) -> Self {
        Self::Restart {
            version,
            expect: Expect::Restart,
        }
    }

    /// What its steps [`crate::Task::Restart`] do.
    #[must_use]
    pub const fn expect(&self) -> Expect {
        match self {
            Self::Restart { expect, .. } => *expect,
            _ => Expect::Restart,
        }
    }

    /// The new members that it names.
    #[must_use]
    pub fn with(&self) -> &[String] {
        match self {
            Self::Replace { with, .. }
            | Self::Resize { with, .. }
            | Self::Evacuate { with, .. }
            | Self::Recover { with, .. } => with,
            Self::Restart { .. } | Self::Defragment | Self::Reshape { .. } => &[],
        }
    }
}
