//! The replicated data types, in openraft's terms.

use openraft::alias::{EntryOf, LogIdOf, SnapshotMetaOf, SnapshotOf, StoredMembershipOf, VoteOf};
use serde::{Deserialize, Serialize};

openraft::declare_raft_types!(
    /// The program's Raft types: `u64` ids, an address as node.
    pub TypeConfig: D = Command, R = CommandReply
);

pub type LogEntry = EntryOf<TypeConfig>;
pub type LogId = LogIdOf<TypeConfig>;
pub type Vote = VoteOf<TypeConfig>;
pub type StoredMembership = StoredMembershipOf<TypeConfig>;
pub type SnapshotMeta = SnapshotMetaOf<TypeConfig>;
pub type MachineSnapshot = SnapshotOf<TypeConfig, Vec<u8>>;

/// A log entry's command for the state machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Command {
    Set {
        key: String,
        value: String,
    },
    /// How many writes per second the leader makes on its own.
    Load {
        per_second: u32,
    },
}

impl std::fmt::Display for Command {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Set { key, .. } => write!(f, "set {key}"),
            Self::Load { per_second } => write!(f, "load {per_second}/s"),
        }
    }
}

/// The result of applying an entry.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommandReply {
    /// The previous value.
    pub previous: Option<String>,
}

/// The displayed name of a member's id.
#[must_use]
pub fn member_of(id: u64) -> String {
    format!("node-{id}")
}

/// The inverse of [`member_of`]; `None` for any other text.
#[must_use]
pub fn id_of(member: &str) -> Option<u64> {
    let id = member.strip_prefix("node-")?.parse().ok()?;
    (member == member_of(id)).then_some(id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn member_name_maps_back_to_its_id() {
        assert_eq!(id_of(&member_of(17)), Some(17));
        for wrong in ["17", "node-", "node-01", "node--1", "Node-1", "node-1 "] {
            assert_eq!(id_of(wrong), None, "{wrong}");
        }
    }
}
