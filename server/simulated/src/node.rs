//! One node of the simulated cluster, and its own copy of the log and the membership.

use quorate_model::{Member, MemberId, Role};
use tokio::time::Instant;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Running {
    Up,
    Killed,
    Frozen,
    Sealed,
}

#[derive(Clone, Debug)]
pub(super) struct Node {
    pub address: String,
    pub running: Running,
    /// Nodes with the same number reach each other.
    pub side: u32,
    /// Quorate cannot reach it, but the cluster can.
    pub hidden: bool,
    /// Claims leadership in this term.
    pub lie: Option<u64>,
    /// Returns responses that cannot be read, with this reason.
    pub misread: Option<String>,
    /// Denies access, with this reason.
    pub denied: Option<String>,
    /// Reports this fault of its own.
    pub fault: Option<String>,
    /// Stays this many entries behind the leader.
    pub behind: u64,
    /// Serves this many reads each second.
    pub read_rate: u64,
    pub term: u64,
    pub last_index: u64,
    pub applied_index: u64,
    pub names_leader: Option<MemberId>,
    pub leads: bool,
    /// For a leader: when a majority last followed it. For others: when they last heard from a
    /// leader.
    pub heard: Instant,
    /// Its own copy of the membership; empty if it does not belong to a cluster.
    pub members: Vec<Member>,
    /// Grows with every restart.
    pub instance: u64,
    pub version: String,
}

impl Node {
    /// A running node that belongs to no cluster.
    pub(super) fn new(id: &MemberId, now: Instant) -> Self {
        Self {
            address: address(id),
            running: Running::Up,
            side: 0,
            hidden: false,
            lie: None,
            misread: None,
            denied: None,
            fault: None,
            behind: 0,
            read_rate: 0,
            term: 0,
            last_index: 0,
            applied_index: 0,
            names_leader: None,
            leads: false,
            heard: now,
            members: Vec::new(),
            instance: 1,
            version: "1.0".to_owned(),
        }
    }

    pub(super) fn behave(&mut self) {
        self.lie = None;
        self.misread = None;
        self.denied = None;
        self.fault = None;
    }

    pub(super) fn votes(&self, id: &MemberId) -> bool {
        self.members
            .iter()
            .any(|member| member.id == *id && member.role.votes())
    }

    /// Takes over the log and the membership of `leader`, if this node reaches it and has no newer
    /// term. `id` is the node's own.
    pub(super) fn follow(&mut self, id: &MemberId, leader: &MemberId, source: &Self) {
        if self.running != Running::Up || self.side != source.side || self.term > source.term {
            return;
        }
        let has = |members: &[Member], id: &MemberId| members.iter().any(|member| member.id == *id);
        if !has(&source.members, id) {
            // A node that the leader has just removed receives that entry too.
            if has(&self.members, leader) && has(&self.members, id) {
                self.members.clone_from(&source.members);
            }
            return;
        }
        if id != leader {
            self.leads = false;
            self.heard = source.heard;
        }
        self.term = source.term;
        self.names_leader = Some(leader.clone());
        self.members.clone_from(&source.members);
        self.last_index = source.last_index.saturating_sub(self.behind);
        self.applied_index = self.last_index;
    }
}

pub(super) fn member(id: &MemberId, address: &str, role: Role) -> Member {
    Member {
        id: id.clone(),
        name: id.0.clone(),
        address: address.to_owned(),
        api_address: Some(format!("http://{address}")),
        zone: None,
        role,
        wanted_role: None,
    }
}

pub(super) fn address(id: &MemberId) -> String {
    let number = id
        .as_str()
        .trim_start_matches(|letter: char| !letter.is_ascii_digit());
    match number.parse::<u8>() {
        Ok(number) => format!("10.0.0.{number}:7000"),
        Err(_) => format!("{id}:7000"),
    }
}
