//! The types of the agent protocol. Clients ignore unknown fields. A value that the agent does not know is
//! `null`.
//!
//! Ages are in milliseconds, measured by the node that answers. No wall-clock time is sent.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The protocol version this crate speaks.
pub const PROTOCOL: u32 = 1;

/// The agent's identity and what it can do.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Identity {
    pub protocol: u32,
    /// `openraft`
    pub implementation: String,
    pub library_version: String,
    pub agent_version: String,
    /// Name and version of the host program.
    pub program: String,
    pub cluster_id: Option<String>,
    pub member: String,
    /// Changes when the node's process or data is replaced.
    pub instance: String,
    /// What the caller's credential may do: `read`, `change`.
    pub rights: Vec<String>,
    pub capabilities: Vec<Capability>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Capability {
    pub action: Verb,
    pub supported: bool,
    /// Whether a request can specify the target of the action.
    pub target: bool,
    /// Whether `POST snapshot` is served.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub download: bool,
    pub note: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Verb {
    AddLearner,
    Promote,
    Demote,
    Remove,
    Transfer,
    Snapshot,
}

/// The current state of a node in its group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum State {
    Leader,
    Follower,
    Candidate,
    Learner,
    /// Running, but not yet a member of a cluster.
    Outside,
    /// The Raft core has stopped, although the process answers.
    Stopped,
}

/// A node's own view of one group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupView {
    pub group: String,
    pub member: String,
    pub instance: String,
    pub state: State,
    pub term: u64,
    /// The leader according to this node.
    pub leader: Option<String>,
    /// The node believes that it leads, its core runs, and a majority has followed it.
    pub claims_leadership: bool,
    /// On the leader: the age of its newest evidence that a majority follows it.
    pub quorum_evidence_ms: Option<u64>,
    /// The longest election timeout: the maximum age of that evidence.
    pub election_timeout_ms: u64,
    pub heartbeat_interval_ms: u64,
    pub last_index: Option<u64>,
    pub commit_index: Option<u64>,
    pub applied_index: Option<u64>,
    pub snapshot: Option<LogPosition>,
    /// Whether this node is a voter in its own configuration.
    pub voter: bool,
    pub membership: Membership,
    /// On the leader: the progress of each other member.
    pub progress: BTreeMap<String, Progress>,
    /// Why the node cannot continue. The agent calls the Raft core to find out, because the core's metrics
    /// do not show it.
    pub fault: Option<String>,
    /// IDs of former members. They must never be reused.
    pub burned: Vec<String>,
    /// `None` if the host does not count them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub requests: Option<Requests>,
    /// The failure domain of this node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
}

/// The client requests that this process has served since it started.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Requests {
    /// Includes the reads.
    pub total: u64,
    pub reads: u64,
}

/// A position in the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogPosition {
    pub term: u64,
    pub index: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Membership {
    /// Compare-and-set token: changes exactly when the membership does.
    pub revision: String,
    /// Whether this membership is known to be committed.
    pub committed: bool,
    pub members: Vec<Member>,
    /// The voter sets that must each reach a majority; two while a change is under way.
    pub configs: Vec<Vec<String>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    pub id: String,
    pub name: String,
    /// The Raft address.
    pub address: String,
    pub agent_address: Option<String>,
    pub role: Role,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Role {
    Voter,
    Learner,
    Witness,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    /// The last entry known to be in the member's log.
    pub matched_index: Option<u64>,
    /// Time since its last acknowledgement; `null` if it never sent one to this leader.
    pub last_contact_ms: Option<u64>,
}

/// The bulk state: what changed since a revision.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Groups {
    pub revision: String,
    /// Whether `groups` contains all groups, not only the changed ones.
    pub complete: bool,
    pub groups: Vec<GroupSummary>,
    /// Groups that were removed since the requested revision.
    pub gone: Vec<String>,
}

/// A group in the bulk state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupSummary {
    pub group: String,
    pub member: String,
    pub state: State,
    pub term: u64,
    pub leader: Option<String>,
    pub claims_leadership: bool,
    pub membership_revision: String,
    pub voters: u32,
    pub learners: u32,
    pub last_index: Option<u64>,
    pub commit_index: Option<u64>,
    pub fault: Option<String>,
}

impl GroupSummary {
    /// The revision of this summary. It does not change if only indexes change.
    #[must_use]
    pub fn revision(&self) -> String {
        let Self {
            state,
            term,
            leader,
            membership_revision,
            fault,
            ..
        } = self;
        let leader = leader.as_deref().unwrap_or("-");
        let stopped = if fault.is_some() { "!" } else { "" };
        format!("{state:?}.{term}.{leader}.{membership_revision}{stopped}")
    }
}

/// A requested change.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ChangeRequest {
    pub action: Verb,
    #[serde(default)]
    pub member: Option<String>,
    /// For `add_learner`: the address of the new member.
    #[serde(default)]
    pub address: Option<String>,
    /// The revision of the membership that the decision was based on; required for all actions
    /// except `snapshot`.
    #[serde(default)]
    pub expected_revision: Option<String>,
}

/// The result of a completed change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Receipt {
    pub action: Verb,
    pub member: Option<String>,
    pub outcome: Outcome,
    /// The membership's revision after the change.
    pub revision: String,
    /// The leader after the change, according to this node.
    pub leader: Option<String>,
    pub term: u64,
    pub snapshot: Option<LogPosition>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    Done,
    /// Leadership moved, but to another member than requested.
    Other,
}

/// The leader's address, for clients that contacted another node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaderHint {
    pub member: String,
    pub agent_address: Option<String>,
}
