//! Recovery: where the data of a lost cluster can come from, and what its plan must arrive at.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::{Kind, Member, MemberId, NextStep, RestoreTest, SnapshotOrigin, Timestamp, Unseal};

/// What can be done for a cluster. The result of `GET /clusters/{name}/recovery`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct RecoveryOptions {
    /// Full sentences: the state of the cluster, and what is possible on its backend.
    pub text: String,
    /// Quorate has a plan for this backend.
    pub is_supported: bool,
    /// It has a confirmed leader: a snapshot takes it back in time, and a member gives only a runbook.
    pub has_leader: bool,
    /// What to try first, because it loses nothing.
    pub remedies: Vec<NextStep>,
    /// Best first.
    pub sources: Vec<RecoverySource>,
    /// Full sentences: what the losses are measured against.
    pub basis: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum SourceKind {
    Voter,
    Learner,
    Snapshot,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct RecoverySource {
    pub kind: SourceKind,
    /// For `from`, or for `from_snapshot`.
    pub id: String,
    /// "bao-3", "Snapshot of 2026-03-01 00:04 UTC"
    pub name: String,
    /// "voter · responds", "restore test passed"
    pub state: String,
    /// "Loses at least 2 entries"
    pub loss: String,
    /// Quorate may choose it by itself. Others must be named, such as a member that does not respond.
    pub is_available: bool,
    pub index: Option<u64>,
    /// Compared with the highest index that Quorate has seen.
    pub loses_entries: Option<u64>,
    /// When a snapshot was taken.
    pub at: Option<Timestamp>,
}

/// A snapshot whose content exists, with a valid signature.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RestorableSnapshot {
    pub id: String,
    pub at: Timestamp,
    pub index: Option<u64>,
    /// Of the content before encryption, in hex.
    pub sha256: String,
    pub size_bytes: u64,
    pub origin: SnapshotOrigin,
    /// Only the owner of the age identity can read it.
    pub is_encrypted: bool,
    /// Its newest restore test.
    pub test: Option<RestoreTest>,
    /// Without a server: the public keys that were trusted. Empty if the user has done without a key.
    pub trusted_keys: Vec<String>,
}

/// How a backend gets its data back.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum RecoveryMethod {
    /// A surviving member becomes the only voter.
    Survivor,
    /// The members are stopped, and the cluster is built from a snapshot.
    Rebuild,
    /// The running cluster takes the snapshot through its API.
    Restore,
    /// The members return to the data that they had before a recovery.
    Undo,
}

/// The part of a plan that only a recovery has. Except for what it observes and saves, it is fixed when the plan is
/// made, because the members stop responding while it runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recovery {
    pub method: RecoveryMethod,
    pub sources: Vec<RecoverySource>,
    /// The ID of the chosen source.
    pub source: String,
    pub basis: String,
    /// It had no leader. If it gets one before any data is rewritten, the plan ends.
    pub was_lost: bool,
    /// The members afterwards. An empty Raft address is unknown.
    pub members: Vec<Member>,
    /// The members that must stay off.
    pub retired: Vec<Member>,
    /// The ID that the data belongs to.
    pub cluster_id: Option<String>,
    /// The result must have at least this index and this revision.
    pub lowest_index: Option<u64>,
    pub lowest_revision: Option<u64>,
    /// The revision before the first new write, if the source determines it.
    pub first_revision: Option<u64>,
    pub proof: RecoveryProof,
    pub observed: RecoveryObservations,
    pub way_back: WayBack,
}

/// The cluster before a recovery, and what earlier, unfinished attempts have done to it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WayBack {
    /// Empty if they are unknown, and in a program with many groups.
    pub members: Vec<Member>,
    /// The members that did not respond.
    pub absent: Vec<MemberId>,
    pub cluster_id: Option<String>,
    /// Its leader has at least this index and this revision.
    pub index: Option<u64>,
    pub revision: Option<u64>,
    /// The ID of the snapshot that Quorate has taken before anything changed.
    pub snapshot: Option<String>,
    /// Members may have been stopped.
    pub has_stopped: bool,
    /// The jobs that may have moved data aside, newest first.
    pub jobs: Vec<String>,
    /// The nodes that may have restored data.
    pub rewritten: Vec<Member>,
}

/// What only this recovery can produce. A cluster that runs again is no proof.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", content = "value", rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum RecoveryProof {
    /// Each member has this cluster ID, which follows from the plan's token.
    ClusterId(String),
    /// The agent has this record: the plan's token, and the checksum of the snapshot that it has read.
    Record(String),
    /// The survivor leads without the former voters.
    Membership,
    /// A node that Quorate has seen empty has the cluster ID and the index of the snapshot.
    EmptyNode,
    /// An entry from just before the restore is gone.
    Marker,
    /// The leader has the former cluster ID, the former members, and at least the former index.
    FormerData,
}

/// What earlier probes have shown. A retired node that was emptied and has joined looks like one that has
/// returned with its data: only the way there differs. Nodes are named by their API addresses.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecoveryObservations {
    /// The cluster had a leader that the former members cannot have elected.
    pub has_new_membership: bool,
    /// Retired nodes that have run without data, and have not stopped since.
    pub emptied: BTreeSet<String>,
    /// Retired nodes that have joined the recovered cluster.
    pub joined: BTreeSet<String>,
}

/// What a step of a recovery does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum RecoveryStep {
    /// Quorate takes a snapshot of a survivor. The plan goes on if that fails.
    Save,
    /// A person gets the snapshot to where it is needed, and confirms.
    Fetch,
    /// A person decrypts the snapshot and uploads it. Done when Quorate has it.
    Upload,
    /// A person checks a machine before anything stops, and confirms.
    Check,
    /// A person keeps a member from starting with its data, and confirms. Not while it runs with that data.
    /// Also done when it has joined the recovered cluster.
    Retire,
    /// A person stops a member. Done when it accepts no connections.
    Stop,
    /// A person rewrites the data of a stopped member and starts it. Done when it accepts connections.
    Rewrite,
    /// A person gives a stopped member its former data again, and confirms.
    SwitchBack,
    /// A person starts a node without data. Done when it reports that.
    Empty,
    /// A person loads the snapshot into an empty node with temporary keys, and confirms.
    Load,
    /// A person starts a member. Done when it accepts connections.
    Start,
    /// Done when the member is unsealed; at once if it unseals itself.
    Unseal,
    /// Quorate sends the snapshot to the leader.
    Restore,
    /// Done when the members have one leader, the planned membership, and the data of the source.
    AwaitLeader,
    /// Quorate continues with the recovered cluster.
    Adopt,
    /// The member gets its planned role again, if it has another one.
    KeepRole,
    /// Clears alarms that came back with the data.
    Disarm,
    /// Quorate writes to the cluster and compares the members' data.
    Verify,
    /// Done when the member's Raft address accepts a connection: Quorate's, or that of a person who confirms.
    Reach,
}

/// What one node reports at its own address, regardless of the cluster that Quorate knows.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeProbe {
    /// Its API address, as it was asked for.
    pub address: String,
    pub state: NodeState,
    pub cluster_id: Option<String>,
    pub id: Option<MemberId>,
    /// The leader that it names; itself if it leads.
    pub leader: Option<MemberId>,
    /// Its configuration; empty if it reports none.
    pub members: Vec<Member>,
    /// The last index in its log.
    pub index: Option<u64>,
    pub revision: Option<u64>,
    /// What it waits for, if it is sealed.
    pub unseal: Option<Unseal>,
    /// The records of offline recoveries that an agent has.
    pub recoveries: Vec<String>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum NodeState {
    /// It accepts no connection.
    #[default]
    Stopped,
    /// It accepts connections, but reports no status, like etcd after a start without a quorum.
    Listening,
    /// It was never initialized, or is no member of anything.
    Empty,
    Sealed,
    /// It rejects Quorate's credential.
    Denied,
    Running,
}

impl RecoveryStep {
    /// A stop needs no confirmation, unless a proxy goes on accepting the member's connections.
    #[must_use]
    pub const fn can_be_confirmed(self) -> bool {
        self.needs_confirmation() || matches!(self, Self::Stop)
    }

    #[must_use]
    pub const fn needs_confirmation(self) -> bool {
        matches!(
            self,
            Self::Fetch | Self::Check | Self::Retire | Self::Load | Self::Reach | Self::SwitchBack
        )
    }
}

impl NodeState {
    /// Whether a node in this state may run with the data of a member.
    #[must_use]
    pub fn has_data(self, kind: Kind) -> bool {
        match self {
            Self::Stopped | Self::Empty => false,
            Self::Listening => kind.is_mute_without_quorum(),
            Self::Sealed | Self::Denied | Self::Running => true,
        }
    }
}

/// Why the nodes are not, or not yet, what a recovery has planned. A text is the name of a member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Mismatch {
    NotRunning(String),
    NoLeader,
    /// The restored data does not have Quorate's credential.
    Denied,
    /// The leader has these members.
    OtherMembers(Vec<Member>),
    OtherClusterId(String),
    /// Its cluster ID is not that of the plan's token.
    NotPlannedId(String),
    NoRecord(String),
    /// The former members may have elected the leader.
    FormerMembers,
    LowRevision(String),
    HighRevision(String),
    OlderData,
    /// After an undo, it does not have the data from before the recovery.
    NotSwitchedBack(String),
}
