//! Plans: whole procedures, as a fixed list of changes, waits and manual tasks.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{
    Actor, Approvals, ChangeId, Check, ClusterName, Goal, MachineTask, MemberId, Mismatch, Needed,
    NextStep, Picture, Recovery, RecoveryStep, Role, Timestamp,
};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlanRequest {
    pub goal: Goal,
    pub group: Option<String>,
    /// Either this or `digest` is required: the membership that the caller saw.
    pub revision: Option<String>,
    /// The digest of the preview: only these steps may run.
    pub digest: Option<String>,
    pub reason: String,
    pub ticket: Option<String>,
}

/// `proposed`: a preview or, with an ID, the plan of a policy that a person may start. `waiting`: a
/// person must carry out the current step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum PlanState {
    /// A preview; or, with an ID, the plan of a policy that a person may start.
    Proposed,
    AwaitingApproval,
    Running,
    /// It waits for a person to carry out the current step.
    Waiting,
    Paused,
    Succeeded,
    /// It met something unexpected. `outcome` and `next_steps` explain it.
    Stopped,
    Cancelled,
    /// An approver denied it.
    Denied,
}

impl PlanState {
    #[must_use]
    pub const fn is_final(self) -> bool {
        matches!(
            self,
            Self::Succeeded | Self::Stopped | Self::Cancelled | Self::Denied
        )
    }

    /// It holds the cluster's slot, also between its steps.
    #[must_use]
    pub const fn is_active(self) -> bool {
        matches!(self, Self::Running | Self::Waiting)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    /// A UUID of version 7; empty in a preview.
    pub id: String,
    pub cluster: ClusterName,
    pub group: Option<String>,
    #[serde(flatten)]
    pub goal: Goal,
    /// "Replace etcd-2"
    pub title: String,
    pub state: PlanState,
    /// A full sentence; `None` while nothing delays it.
    pub waiting_for: Option<String>,
    /// How it ended.
    pub outcome: Option<String>,
    /// How to go on or back, after it has stopped or was cancelled.
    pub next_steps: Vec<NextStep>,
    /// Which steps there are never changes.
    pub steps: Vec<PlanStep>,
    /// SHA-256 of the goal, the manual steps and `digest_basis`, in hex. Approvals are bound to it.
    pub digest: String,
    /// SHA-256 of the cluster, its members and all steps, in hex.
    pub digest_basis: String,
    /// The warnings of all steps.
    pub checks: Vec<Check>,
    /// What to do if something goes wrong, and what remains to be done afterwards.
    pub notes: Vec<String>,
    pub before: Picture,
    pub after: Picture,
    /// The fewest failures that the cluster tolerates on the way. No step goes below it.
    pub lowest_tolerance: i64,
    /// The members that the completed steps have left, by group; the key is empty without groups.
    pub membership: BTreeMap<String, BTreeMap<MemberId, Role>>,
    /// The equivalent command line, with a placeholder for the reason.
    pub command: String,
    /// `None` in a preview, like `created_at`.
    pub requested_by: Option<Actor>,
    /// Who has resumed it last.
    pub resumed_by: Option<Actor>,
    pub reason: String,
    pub ticket: Option<String>,
    pub created_at: Option<Timestamp>,
    pub ended_at: Option<Timestamp>,
    /// In a preview: the approvals that it will need.
    pub needs_approval: Option<Needed>,
    pub approvals: Option<Approvals>,
    #[serde(default)]
    pub recovery: Option<Box<Recovery>>,
    /// Its policy has cancelled it, because it was no longer needed.
    #[serde(default)]
    pub is_withdrawn: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum PlanStepKind {
    Change,
    Wait,
    Manual,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum PlanStepState {
    Pending,
    Current,
    Done,
    Failed,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlanStep {
    pub kind: PlanStepKind,
    pub state: PlanStepState,
    pub task: Task,
    /// "Start etcd on 10.0.3.14"
    pub text: String,
    /// Full sentences; may be empty.
    pub detail: String,
    pub group: Option<String>,
    /// The name of the member, or the address of a new one.
    pub member: Option<String>,
    /// Its ID, once it has one.
    pub member_id: Option<MemberId>,
    /// The machine for `command`.
    pub host: Option<String>,
    /// A POSIX shell script. Run it only while the step is current and the plan is `waiting`.
    pub command: Option<String>,
    /// What `command` does on a member's machine. Its host and its kind of action never change. A step that
    /// is not manual has one only while it waits for an unseal.
    pub machine_task: Option<MachineTask>,
    /// Quorate cannot observe the end of this step, so a person must confirm it.
    pub needs_confirmation: bool,
    /// A client runs the command of this step, so no other may. It ends the maintenance of the step when the
    /// command has returned. Resuming the plan frees it.
    pub claimed: bool,
    /// A person has decided to go on without it. Its state is `Done`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_skipped: bool,
    /// It runs only while the leader reports that it has lost the member.
    #[serde(default)]
    pub needs_failure: bool,
    /// The plan stops if the step takes longer, in milliseconds.
    pub timeout_ms: u64,
    pub started_at: Option<Timestamp>,
    pub ended_at: Option<Timestamp>,
    /// Since when the condition of a wait has held.
    pub holds_since: Option<Timestamp>,
    /// The number of earlier changes of this step: moves of leadership, and changes that were not sent.
    pub attempt: u32,
    pub change: Option<ChangeId>,
    pub maintenance: Option<String>,
}

/// What a step does. Its member is that of the step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "task", rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum Task {
    Snapshot,
    /// A person checks the machine of a new member before anything changes, and confirms.
    Check,
    /// A person starts an empty node. Done when it accepts connections; under systemd, when it is confirmed.
    StartNode {
        address: String,
    },
    AddLearner {
        address: String,
    },
    /// A person starts a member that was added. Done when it responds.
    StartMember {
        address: String,
    },
    /// A person makes a node join a backend without learners. Done when it is listed.
    Join {
        address: String,
    },
    /// Done when the member has been in sync for some seconds; with `as_voter`, as a voter.
    AwaitSync {
        as_voter: bool,
    },
    Promote,
    Demote,
    /// Done when a member of one of these zones leads.
    LeadIn {
        zones: Vec<String>,
    },
    /// Done at once if the member does not lead.
    MoveLeadership,
    /// Moves leadership first if the member leads, like `Defragment`.
    Remove,
    /// A person stops a removed member. Done when it no longer runs; under systemd, when it is confirmed.
    StopNode,
    Defragment,
    /// Done when the maintenance of the member is granted.
    Reserve,
    /// A person restarts the member. Done with the expected proof, and the version of the plan.
    Restart,
    /// Done when the maintenance has ended, and the member has the plan's version.
    AwaitReturn,
    /// `address` is the API address of the step's member.
    Recover {
        step: RecoveryStep,
        address: Option<String>,
    },
}

/// A client's request to carry out the current step.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StepClaim {
    /// Its number, from 1.
    pub step: Option<usize>,
    /// Also if it is claimed already. The proof of a restart is then kept.
    pub take_over: bool,
    /// Of the host, before a reboot.
    pub boot_id: Option<String>,
}

/// What a client reports about a step. Quorate cannot verify it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TaskReport {
    /// Its number, from 1.
    pub step: usize,
    pub part: Option<TaskPart>,
    pub result: TaskResult,
}

/// Work on the host of a step, other than the step's own task. `before` is the user's command before a restart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum TaskPart {
    Before,
    Start,
    Unseal,
}

/// `unknown`: the connection was lost. `gone`: nothing ran, because a person has declared the host gone.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum TaskResult {
    Succeeded,
    Failed,
    Unknown,
    Gone,
}

/// The open plan of a cluster, as its rules and its page need it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenPlan {
    pub id: String,
    pub title: String,
    pub state: PlanState,
    pub waiting_for: Option<String>,
    /// The position of the current step, from 1.
    pub step: u32,
    pub steps: u32,
    /// The members that it removes.
    pub leaving: Vec<MemberId>,
    /// The members whose issues it causes: new ones, and one that is being defragmented.
    pub affected: Vec<MemberId>,
    /// While members remain to be added: the members before, so that new ones are recognized.
    pub adds_to: Option<Vec<MemberId>>,
    /// It adds or removes voters, so their number is temporary.
    pub changes_voters: bool,
    /// It stops members and replaces data, so a lost quorum and a new history are expected.
    pub is_recovery: bool,
    /// Its purpose is another leader, whichever member leads now.
    #[serde(skip)]
    pub moves_leadership: bool,
    /// See [`Plan::has_started`]. Until then, it holds nothing back.
    pub has_started: bool,
}

impl Plan {
    /// Quorate does not see when a person begins such a step, so it counts from when it is due.
    pub fn has_begun_to_rewrite(&self) -> bool {
        let first = self.steps.iter().position(|step| {
            matches!(
                step.task,
                Task::Recover {
                    step: RecoveryStep::Rewrite | RecoveryStep::Empty,
                    ..
                }
            )
        });
        let has_begun =
            |step: &PlanStep| step.started_at.is_some() || step.state == PlanStepState::Done;
        first.is_some_and(|at| {
            self.steps.get(at).is_some_and(has_begun)
                || self.current().is_some_and(|(current, _)| current == at)
        })
    }

    /// Whether a step that replaces data is due or done.
    #[must_use]
    pub fn may_have_replaced_data(&self) -> bool {
        let reached = self.current().map_or(self.steps.len(), |(at, _)| at + 1);
        let is_switching = self.steps.iter().take(reached).any(|step| {
            matches!(
                step.task,
                Task::Recover {
                    step: RecoveryStep::Restore | RecoveryStep::SwitchBack,
                    ..
                }
            )
        });
        self.has_started() && (is_switching || self.has_begun_to_rewrite())
    }

    /// Whether a person has skipped the step before the current one.
    #[must_use]
    pub fn follows_skipped_step(&self) -> bool {
        let previous = self.current().and_then(|(at, _)| at.checked_sub(1));
        previous
            .and_then(|at| self.steps.get(at))
            .is_some_and(|step| step.is_skipped)
    }

    /// On whose behalf its steps run.
    #[must_use]
    pub fn actor(&self) -> Option<&Actor> {
        self.resumed_by.as_ref().or(self.requested_by.as_ref())
    }

    /// Whether this open plan is more than a proposal or a request. It may await approval again later.
    #[must_use]
    pub fn has_started(&self) -> bool {
        !matches!(
            self.state,
            PlanState::Proposed | PlanState::AwaitingApproval
        ) || self
            .steps
            .iter()
            .any(|step| step.state != PlanStepState::Pending)
    }

    /// The first step that is not done, with its position from 0.
    #[must_use]
    pub fn current(&self) -> Option<(usize, &PlanStep)> {
        let mut steps = self.steps.iter().enumerate();
        steps.find(|(_, step)| step.state != PlanStepState::Done)
    }
}

impl PlanStep {
    /// Its member in a sentence. A pod has its name there, in place of a random ID or an address.
    #[must_use]
    pub fn label(&self) -> &str {
        let name = self.member.as_deref().unwrap_or_default();
        let host = self.host.as_deref().unwrap_or_default();
        let pod = crate::host::pod_or_host(host);
        let is_pod = pod != host
            || self
                .machine_task
                .as_ref()
                .is_some_and(|task| task.identity.is_some());
        if is_pod && (name.contains('/') || MemberId::from(name).is_generated(name)) {
            pod
        } else if name.contains("://") {
            crate::PeerAddress::place_of(name)
        } else if MemberId::from(name).is_generated(name) && !host.is_empty() {
            host
        } else {
            name
        }
    }

    /// Whether it is one of the steps that bring in the new member of `addition`. The member that
    /// leaves may have the same name.
    pub fn brings_in_member_of(&self, addition: &Self) -> bool {
        let brings_in = matches!(
            self.task,
            Task::Check
                | Task::StartNode { .. }
                | Task::AddLearner { .. }
                | Task::Join { .. }
                | Task::StartMember { .. }
                | Task::AwaitSync { .. }
                | Task::Promote
        );
        brings_in && self.group == addition.group && self.member == addition.member
    }

    /// Whether the plan is safe without it. No change of members and no wait can be skipped, because later
    /// steps rely on them; nor can a step that keeps old data from forming a second cluster.
    #[must_use]
    pub const fn can_be_skipped(&self) -> bool {
        match &self.task {
            Task::Check | Task::StopNode | Task::Restart => true,
            // Otherwise the step also empties the node.
            Task::StartNode { .. } => !self.needs_confirmation,
            Task::Recover { step, .. } => matches!(step, RecoveryStep::Reach),
            Task::Snapshot
            | Task::AddLearner { .. }
            | Task::StartMember { .. }
            | Task::Join { .. }
            | Task::AwaitSync { .. }
            | Task::Promote
            | Task::Demote
            | Task::LeadIn { .. }
            | Task::MoveLeadership
            | Task::Remove
            | Task::Defragment
            | Task::Reserve
            | Task::AwaitReturn => false,
        }
    }

    /// Whether it has ended without its work.
    #[must_use]
    pub fn is_omitted(&self) -> bool {
        self.is_skipped || self.task.is_unsaved(self.state, &self.detail)
    }

    /// A pending step without texts and without a member.
    pub const fn new(task: Task, timeout_ms: u64) -> Self {
        Self {
            kind: task.kind(),
            state: PlanStepState::Pending,
            task,
            text: String::new(),
            detail: String::new(),
            group: None,
            member: None,
            member_id: None,
            host: None,
            command: None,
            machine_task: None,
            needs_confirmation: false,
            claimed: false,
            is_skipped: false,
            needs_failure: false,
            timeout_ms,
            started_at: None,
            ended_at: None,
            holds_since: None,
            attempt: 0,
            change: None,
            maintenance: None,
        }
    }
}

impl RecoveryStep {
    #[must_use]
    pub const fn kind(self) -> PlanStepKind {
        match self {
            Self::Save
            | Self::Restore
            | Self::Adopt
            | Self::KeepRole
            | Self::Disarm
            | Self::Verify => PlanStepKind::Change,
            Self::AwaitLeader => PlanStepKind::Wait,
            Self::Fetch
            | Self::Upload
            | Self::Check
            | Self::Empty
            | Self::Reach
            | Self::Retire
            | Self::Stop
            | Self::Rewrite
            | Self::SwitchBack
            | Self::Load
            | Self::Start
            | Self::Unseal => PlanStepKind::Manual,
        }
    }
}

impl Task {
    /// A recovery goes on if a member cannot save its data first. Only a saved snapshot clears the step's detail.
    #[must_use]
    pub fn is_unsaved(&self, state: PlanStepState, detail: &str) -> bool {
        let saves = matches!(self, Self::Recover { step, .. } if *step == RecoveryStep::Save);
        saves && state == PlanStepState::Done && !detail.is_empty()
    }

    /// The approved address of the member that it adds.
    #[must_use]
    pub fn added_address(&self) -> Option<&str> {
        match self {
            Self::AddLearner { address } | Self::Join { address } => Some(address),
            _ => None,
        }
    }

    #[must_use]
    pub const fn kind(&self) -> PlanStepKind {
        match self {
            Self::Snapshot
            | Self::AddLearner { .. }
            | Self::Promote
            | Self::Demote
            | Self::LeadIn { .. }
            | Self::MoveLeadership
            | Self::Remove
            | Self::Defragment => PlanStepKind::Change,
            Self::AwaitSync { .. } | Self::Reserve | Self::AwaitReturn => PlanStepKind::Wait,
            Self::Check
            | Self::StartNode { .. }
            | Self::StartMember { .. }
            | Self::Join { .. }
            | Self::StopNode
            | Self::Restart => PlanStepKind::Manual,
            Self::Recover { step, .. } => step.kind(),
        }
    }
}

/// Why a step has not ended yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WaitReason {
    /// A person must carry out the step.
    Person,
    /// The new node runs, and may have old data. A person must empty it, or confirm that it is empty.
    OldData,
    /// A person must unseal the node at this API address.
    Unseal {
        address: String,
    },
    /// Its change or its maintenance is under way, and reports this.
    Progress(Option<String>),
    /// A check refuses it now, with this text.
    Refused(String),
    /// The cluster would tolerate fewer failures than the preview showed.
    LowTolerance,
    NotInSync,
    /// The leader does not report the member as failed now.
    FailureUnconfirmed,
    /// A person must give Quorate a credential that the restored cluster accepts.
    Credential,
    /// Its condition holds, but not for long enough.
    Settling,
}

/// A change of a member that leads away from the end state of a plan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Deviation {
    Joined { name: String, address: String },
    Left(String),
    OtherRole(String, Role),
}

/// Why a plan does not go on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StopReason {
    /// It is unknown whether the change of the step was made; with its outcome.
    UnknownResult(String),
    /// The change of the step has failed; with its outcome.
    ChangeFailed(String),
    /// The members have changed in a way that the steps do not explain.
    OtherMembers,
    Deviation(Deviation),
    /// The cluster has split or was replaced; with the issue.
    OtherHistory(String),
    /// The step has waited too long, for this reason.
    Timeout(WaitReason),
    /// Somebody ended the maintenance before the restart.
    MaintenanceEnded,
    /// The member came back with this version.
    OtherVersion(String),
    /// The requester or an approver has lost the permission.
    PermissionLost,
    ClusterGone,
    /// The policy that has started it is no longer automatic.
    PolicyGone,
    /// The failed member takes part again.
    MemberReturned,
    /// The learner has failed before it got its vote.
    LearnerFailed,
    /// The backend has chosen leaders in other zones only.
    LeaderElsewhere,
    /// The cluster has a leader again, and the recovery has rewritten nothing.
    Healed,
    WrongResult(Mismatch),
}
