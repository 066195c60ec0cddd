//! The list of nodes, kept across runs.

use std::{io, path::Path};

use serde::{Deserialize, Serialize};

use super::Options;
use crate::identity::{random_hex, replace};

const FILE: &str = "demo.json";

/// The demo's nodes and the next free id.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Roster {
    pub cluster_id: String,
    /// All lower ids have been used. Ids are never reused.
    pub next_id: u64,
    /// Whether the cluster has ever been formed.
    pub formed: bool,
    pub nodes: Vec<RosterNode>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RosterNode {
    pub id: u64,
    pub role: NodeRole,
    /// It has run before and must never start again without its data.
    pub started: bool,
}

/// The role for which a node was started, or its current one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum NodeRole {
    Voter,
    Learner,
    Spare,
    /// Was added by an operator.
    Member,
}

impl Roster {
    /// Loads the roster from the data folder, or creates one.
    ///
    /// # Errors
    /// If the file cannot be read or written.
    pub fn open(options: &Options) -> io::Result<Self> {
        match std::fs::read(options.data.join(FILE)) {
            Ok(bytes) => serde_json::from_slice(&bytes).map_err(io::Error::other),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                let roster = Self::new(options);
                roster.write(&options.data)?;
                Ok(roster)
            }
            Err(error) => Err(error),
        }
    }

    fn new(options: &Options) -> Self {
        let mut roster = Self {
            cluster_id: random_hex(8),
            next_id: 1,
            formed: false,
            nodes: Vec::new(),
        };
        let roles = [
            (NodeRole::Voter, options.voters),
            (NodeRole::Learner, options.learners),
            (NodeRole::Spare, options.spares),
        ];
        for (role, count) in roles {
            for _ in 0..count {
                roster.add_node(role);
            }
        }
        roster
    }

    /// Adds a node with an id that was never used.
    pub fn add_node(&mut self, role: NodeRole) -> RosterNode {
        let node = RosterNode {
            id: self.next_id,
            role,
            started: false,
        };
        self.next_id = self.next_id.saturating_add(1);
        self.nodes.push(node.clone());
        node
    }

    pub fn node(&mut self, id: u64) -> Option<&mut RosterNode> {
        self.nodes.iter_mut().find(|node| node.id == id)
    }

    /// # Errors
    /// If the disk write fails.
    pub fn write(&self, data: &Path) -> io::Result<()> {
        replace(&data.join(FILE), &serde_json::to_vec_pretty(self)?)
    }
}
