//! Maintenance: the reserved answer to "may I stop this now?".

use serde::{Deserialize, Serialize};

use crate::{Actor, Check, ClusterName, Level, MemberId, Picture, Timestamp};

/// How long a member of a real cluster must replicate without a break before it counts as back, in milliseconds.
pub const STABLE_MS: u64 = 10_000;

/// What is to be stopped.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum MaintenanceTarget {
    /// By name, ID, host or pod. In a program with many groups, these are its hosts.
    Members {
        cluster: ClusterName,
        members: Vec<String>,
    },
    Zone {
        cluster: ClusterName,
        zone: String,
    },
    /// The members of all clusters on this machine, by any of its names.
    Host {
        host: String,
    },
    /// The members of all clusters that run in this Kubernetes pod.
    Pod {
        namespace: String,
        name: String,
    },
}

impl MaintenanceTarget {
    /// `None` for a target in all clusters.
    #[must_use]
    pub const fn cluster(&self) -> Option<&ClusterName> {
        match self {
            Self::Members { cluster, .. } | Self::Zone { cluster, .. } => Some(cluster),
            Self::Host { .. } | Self::Pod { .. } => None,
        }
    }

    /// Whether everything on the machines of its members stops with them.
    #[must_use]
    pub fn stops_machines(&self, expect: Expect) -> bool {
        match self {
            Self::Members { .. } => expect == Expect::Reboot,
            Self::Zone { .. } => expect != Expect::Restart,
            Self::Host { .. } | Self::Pod { .. } => true,
        }
    }
}

/// What the caller's work does to the members, and so which proof ends it. Weakest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum Expect {
    Nothing,
    /// Needs a [`RestartProof`].
    Restart,
    /// Needs a [`RebootProof`], and reserves all members on the machine.
    Reboot,
}

impl Expect {
    pub const ALL: [Self; 3] = [Self::Reboot, Self::Restart, Self::Nothing];

    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Nothing => "nothing",
            Self::Restart => "restart",
            Self::Reboot => "reboot",
        }
    }

    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|expect| expect.as_str() == text)
    }

    /// The default of a rolling restart.
    pub const fn restart() -> Self {
        Self::Restart
    }
}

/// A request with the same caller, `target`, `reason` and `holder` as an open maintenance repeats
/// it: it is checked again, keeps its ID, and lasts for the new duration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MaintenanceRequest {
    pub target: MaintenanceTarget,
    /// The expected duration, from 1 minute to 7 days.
    pub duration_ms: u64,
    pub reason: String,
    pub ticket: Option<String>,
    /// Distinguishes callers that share a token.
    pub holder: Option<String>,
    /// How long it waits for its turn if the members may not stop now; `None`: it is refused.
    pub wait_ms: Option<u64>,
    /// Grants it whatever the checks report. For administrators.
    pub force: bool,
    pub expect: Expect,
    /// That of the host before its reboot.
    pub boot_id: Option<String>,
}

/// How a maintenance ends.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MaintenanceEnd {
    /// The caller confirms that no restart is pending, in place of a proof.
    pub confirm: bool,
    /// It ends at once, even if the members are not back. For administrators.
    pub force: bool,
    /// The caller has seen a new process of each member. It counts only in a plan, for those that report no start time.
    pub restarted: bool,
    /// That of the host now.
    pub boot_id: Option<String>,
    /// The caller's work has failed. That is only recorded, and nothing ends.
    pub failed: bool,
}

impl MaintenanceEnd {
    pub const CONFIRM: Self = Self {
        confirm: true,
        force: false,
        restarted: false,
        boot_id: None,
        failed: false,
    };
    pub const FORCE: Self = Self {
        confirm: false,
        force: true,
        restarted: false,
        boot_id: None,
        failed: false,
    };
}

/// Stop the members only in the state `active`. They count as stopped until it is `ended`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum MaintenanceState {
    /// The members must not be stopped yet.
    Waiting,
    Active,
    /// The caller has ended it, and the members are not back yet.
    Ending,
    /// It has taken longer than expected. The members still count as stopped.
    Overdue,
    Ended,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Maintenance {
    /// A UUID of version 7.
    pub id: String,
    pub state: MaintenanceState,
    /// "host db-14", "etcd-2 in k8s-prod"
    pub title: String,
    #[serde(flatten)]
    pub request: MaintenanceRequest,
    pub members: Vec<MaintainedMember>,
    pub requested_by: Actor,
    /// The plan that it is a step of.
    pub plan: Option<String>,
    pub created_at: Timestamp,
    /// `None` while it waits, and if it ended without its turn.
    pub granted_at: Option<Timestamp>,
    /// When it becomes overdue; `None` until it is granted.
    pub until: Option<Timestamp>,
    /// When the caller ended it.
    pub released_at: Option<Timestamp>,
    /// The boot ID that the caller gave then.
    pub end_boot_id: Option<String>,
    pub ended_at: Option<Timestamp>,
    /// It has ended because its members were back, and not by force or by their removal.
    #[serde(default)]
    pub is_back: bool,
    /// Why it is not granted or not ended yet.
    pub waiting_for: Option<String>,
    /// How it ended.
    pub outcome: Option<String>,
    /// The warnings when it was granted.
    pub warnings: Vec<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MaintainedMember {
    pub cluster: ClusterName,
    pub id: MemberId,
    pub name: String,
    /// The host of its address.
    pub host: String,
    /// Equal for the members of this maintenance that share a machine.
    pub machine: usize,
    /// It was not named, and stops because its machine reboots.
    pub is_neighbor: bool,
    /// Identifies its process when the maintenance was granted, if the backend reports that.
    pub instance: Option<String>,
    /// The same when it last responded.
    pub last_instance: Option<String>,
    /// Its last known state.
    pub presence: Presence,
    pub restart: Option<RestartProof>,
    pub reboot: Option<RebootProof>,
    pub reboot_progress: RebootProgress,
    /// It is no longer a member.
    pub is_removed: bool,
}

/// What is known about the process of a member.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum Presence {
    Stopped,
    Sealed,
    #[default]
    Running,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum RestartProof {
    /// The backend reports another start time.
    NewProcess,
    /// Quorate observed that it did not run, and that it has started since.
    Absence,
    /// The caller has seen a new process, and the backend reports no start time.
    Report,
    Confirmation,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum RebootProof {
    /// The caller gave another boot ID at the end than at the start.
    BootId,
    /// After the caller's command, the host did not respond at all. Its members have started since.
    HostAway,
    /// After the caller's command, all its members ran, and were then down together. They have started since.
    MembersDown,
    Confirmation,
}

/// What was observed of a member since the caller's command has returned.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RebootProgress {
    pub was_running: bool,
    /// It was sealed before the outage, so being sealed after it shows no start.
    pub was_sealed: bool,
    /// It becomes the proof when the members have started again.
    pub outage: Option<RebootProof>,
    /// Its process has not survived that outage.
    pub has_stopped: bool,
}

/// The maintenance of one member, as the rules of its cluster need it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Reservation {
    /// The ID of the maintenance.
    pub id: String,
    pub member: MemberId,
    pub reason: String,
    pub by: String,
    /// `None` while leadership moves away and the last checks run.
    pub until: Option<Timestamp>,
}

/// The answer to "may I stop this now?".
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct StopPreview {
    /// "host db-14", "etcd-2 in k8s-prod"
    pub title: String,
    /// All clusters are ready.
    pub ready: bool,
    /// A cluster is read-only, so no maintenance can reserve this answer.
    pub is_read_only: bool,
    /// "Do not stop this host yet. One cluster still needs it."
    pub sentence: String,
    pub clusters: Vec<StopVerdict>,
    /// Age of the oldest state that it is based on, in milliseconds.
    pub age_ms: u64,
    /// The equivalent command line, with a placeholder for the reason.
    pub command: String,
}

/// The answer of one cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct StopVerdict {
    pub cluster: ClusterName,
    /// The members that would stop.
    pub members: Vec<MemberId>,
    /// The same, for readers: "etcd-3 · leader".
    pub label: String,
    pub ready: bool,
    /// Waiting cannot help.
    pub is_final: bool,
    /// The first refusal, or the state during the stop.
    pub text: String,
    /// The other members that the request waits for.
    pub blocking: Vec<MemberId>,
    /// Worst first.
    pub checks: Vec<Check>,
    /// The cluster during the stop. In a program with many groups, the quorum is that of the weakest
    /// group, and the members are the hosts.
    pub during: Picture,
}

impl StopVerdict {
    pub fn checks_of(&self, level: Level) -> impl Iterator<Item = &Check> {
        self.checks.iter().filter(move |check| check.level == level)
    }
}

impl MaintainedMember {
    /// Its name for people.
    #[must_use]
    pub fn label(&self) -> &str {
        if self.id.is_generated(&self.name) {
            crate::host::pod_or_host(&self.host)
        } else {
            &self.name
        }
    }
}

impl Maintenance {
    /// The first member without the proof that the request expects.
    #[must_use]
    pub fn unproven(&self) -> Option<&MaintainedMember> {
        let mut members = self.members.iter().filter(|member| !member.is_removed);
        members.find(|member| match self.request.expect {
            Expect::Nothing => false,
            Expect::Restart => member.restart.is_none(),
            Expect::Reboot => member.reboot.is_none(),
        })
    }

    /// The members may be stopped, or have been.
    #[must_use]
    pub const fn is_granted(&self) -> bool {
        self.granted_at.is_some() && self.ended_at.is_none()
    }
}
