//! A model of a Raft cluster and of each backend, written from their documentation. It uses only data
//! types of the domain, and none of its rules.

use std::collections::BTreeMap;

use quorate_model::{Action, Kind, MemberId};

pub const OLD_VERSION: &str = "3.5.32";
pub const NEW_VERSION: &str = "3.6.1";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Process {
    Stopped,
    Sealed,
    Running,
}

/// When an empty node joins. With `retry_join`, autopilot also promotes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Joins {
    OnRequest,
    WhenUnsealed,
    AtStart,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Node {
    pub number: usize,
    pub joins: Joins,
    /// It has `retry_join_as_non_voter`.
    pub stays_learner: bool,
    /// It was emptied, and has generated another ID.
    pub has_new_id: bool,
    pub is_member: bool,
    pub is_removed: bool,
    /// A script has stopped it for good.
    pub is_kept_off: bool,
    pub votes: bool,
    pub process: Process,
    /// Its machine is broken: nobody can start it.
    pub is_broken: bool,
    /// It lacks many entries, and cannot acknowledge new ones yet.
    pub is_catching_up: bool,
    pub zone: &'static str,
    pub version: &'static str,
    pub starts: u32,
    pub defragmentations: u32,
}

impl Node {
    /// A machine on which nothing runs.
    pub fn empty(number: usize) -> Self {
        Self {
            number,
            joins: Joins::OnRequest,
            stays_learner: false,
            has_new_id: false,
            is_member: false,
            is_removed: false,
            is_kept_off: false,
            votes: false,
            process: Process::Stopped,
            is_broken: false,
            is_catching_up: false,
            zone: "a",
            version: OLD_VERSION,
            starts: 0,
            defragmentations: 0,
        }
    }

    pub fn id(&self) -> MemberId {
        let letter = if self.has_new_id { 'r' } else { 'n' };
        format!("{letter}{}", self.number).into()
    }

    pub fn address(&self) -> String {
        format!("https://10.0.0.{}:7000", self.number)
    }

    pub fn is_voter(&self) -> bool {
        self.is_member && self.votes
    }

    pub fn asks_for_vote(&self) -> bool {
        self.joins != Joins::OnRequest && !self.stays_learner
    }

    pub fn runs(&self) -> bool {
        self.process == Process::Running
    }

    pub fn can_acknowledge(&self) -> bool {
        self.is_voter() && self.runs() && !self.is_catching_up
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cluster {
    pub kind: Kind,
    /// Members, and machines for new ones.
    pub nodes: Vec<Node>,
    pub leader: Option<usize>,
    pub term: u64,
}

impl Cluster {
    pub fn find(&self, id: &MemberId) -> usize {
        self.nodes.iter().position(|node| node.id() == *id).unwrap()
    }

    pub fn at(&self, address: &str) -> usize {
        self.nodes
            .iter()
            .position(|node| node.address() == address)
            .unwrap()
    }

    pub fn count(&self, matches: impl Fn(&Node) -> bool) -> i64 {
        i64::try_from(self.nodes.iter().filter(|node| matches(node)).count()).unwrap()
    }

    /// How many more voters may fail; negative without a majority.
    pub fn tolerance(&self) -> i64 {
        self.count(Node::can_acknowledge) - self.count(Node::is_voter) / 2 - 1
    }

    /// The tolerance while this node does not run.
    pub fn tolerance_without(&self, node: usize) -> i64 {
        self.tolerance() - i64::from(self.nodes[node].can_acknowledge())
    }

    /// For each member by its number, whether it votes. OpenZiti does not show who is a learner.
    pub fn roles(&self) -> BTreeMap<usize, bool> {
        let members = self
            .nodes
            .iter()
            .filter(|node| node.is_member && (node.votes || self.kind != Kind::Openziti));
        members.map(|node| (node.number, node.votes)).collect()
    }

    /// OpenBao and Vault can only step down.
    pub fn picks_successor(&self) -> bool {
        matches!(self.kind, Kind::Openbao | Kind::Vault)
    }

    /// The voters that can take over.
    pub fn successors(&self) -> Vec<usize> {
        let others = (0..self.nodes.len()).filter(|index| self.leader != Some(*index));
        others
            .filter(|index| self.nodes[*index].can_acknowledge())
            .collect()
    }

    pub fn elect(&mut self, node: usize) {
        self.leader = Some(node);
        self.term += 1;
    }

    /// The worst choice for an upgrade: the oldest version.
    fn any_successor(&self) -> Option<usize> {
        let successors = self.successors().into_iter();
        successors.min_by_key(|index| self.nodes[*index].version)
    }

    /// Replaces a leader that has stopped or left. Without a majority, nobody leads.
    pub fn hold_election(&mut self) {
        let has_majority = self.tolerance() >= 0;
        self.leader = self
            .leader
            .filter(|leader| has_majority && self.nodes[*leader].can_acknowledge());
        if let Some(next) = self
            .any_successor()
            .filter(|_| has_majority && self.leader.is_none())
        {
            self.elect(next);
        }
    }

    /// Whether Quorate can read a start time. Otherwise only an absence proves a restart.
    pub fn reports_start(&self) -> bool {
        matches!(self.kind, Kind::Agent | Kind::Etcd)
    }

    pub fn stop(&mut self, node: usize) {
        self.nodes[node].process = Process::Stopped;
    }

    /// With Shamir keys, OpenBao starts sealed.
    pub fn start(&mut self, node: usize) {
        let node = &mut self.nodes[node];
        if node.is_broken || node.process != Process::Stopped {
            return;
        }
        node.starts += 1;
        node.process = match self.kind {
            Kind::Openbao if node.joins != Joins::AtStart => Process::Sealed,
            _ => Process::Running,
        };
        if node.joins == Joins::AtStart && !node.is_member && !node.is_removed {
            (node.is_member, node.is_catching_up) = (true, true);
        }
    }

    /// A removed node has its old data until then.
    pub fn start_empty(&mut self, node: usize) {
        let machine = &mut self.nodes[node];
        if machine.is_removed {
            (machine.is_removed, machine.votes) = (false, false);
        }
        self.start(node);
    }

    pub fn unseal(&mut self, node: usize) {
        let process = &mut self.nodes[node].process;
        if *process == Process::Sealed {
            *process = Process::Running;
        }
    }

    pub fn add(&mut self, node: usize) {
        let node = &mut self.nodes[node];
        (node.is_member, node.votes, node.is_catching_up) = (true, false, true);
    }

    /// What the cluster does by itself between two polls: autopilot promotes stable members.
    pub fn replicate(&mut self) {
        let has_leader = self.leader.is_some();
        let members = self.nodes.iter_mut().filter(|node| node.is_member);
        for node in members.filter(|node| has_leader && node.runs()) {
            node.votes |=
                (self.kind == Kind::Vault || node.asks_for_vote()) && !node.is_catching_up;
            node.is_catching_up = false;
        }
    }

    /// Applies a change, or returns why the backend rejects it. No backend here protects its majority:
    /// that is what the checks must do.
    pub fn apply(&mut self, action: &Action) -> Result<(), &'static str> {
        require(self.leader.is_some(), "no leader")?;
        match action {
            Action::AddLearner { address, member } => {
                let node = self.at(address);
                self.check_add(node, member.as_ref())?;
                self.nodes[node].has_new_id |=
                    self.kind == Kind::Etcd && self.nodes[node].is_removed;
                self.add(node);
            }
            Action::Promote { member } => {
                require(self.kind != Kind::Vault, "only autopilot promotes")?;
                let node = self.member(member)?;
                require(!node.votes, "already a voter")?;
                node.votes = true;
            }
            Action::Demote { member } => {
                require(
                    !matches!(self.kind, Kind::Vault | Kind::Etcd),
                    "nothing demotes",
                )?;
                let node = self.member(member)?;
                require(node.votes, "already a learner")?;
                node.votes = false;
            }
            Action::Remove { member } => {
                let exits = self.kind == Kind::Etcd;
                let node = self.member(member)?;
                (node.is_member, node.is_removed) = (false, true);
                if exits {
                    node.process = Process::Stopped;
                }
            }
            Action::Transfer { member } => {
                require(
                    member.is_none() == self.picks_successor(),
                    "wrong kind of transfer",
                )?;
                let next = member.as_ref().map(|id| self.find(id));
                let next = next.or_else(|| self.any_successor());
                let next = next.filter(|index| self.successors().contains(index));
                self.elect(next.ok_or("no successor")?);
            }
            Action::Defragment { member } => {
                require(self.kind == Kind::Etcd, "no store to defragment")?;
                self.member(member)?.defragmentations += 1;
            }
            Action::Snapshot => {}
            other => panic!("no plan needs {other:?}"),
        }
        Ok(())
    }

    fn member(&mut self, id: &MemberId) -> Result<&mut Node, &'static str> {
        let mut members = self.nodes.iter_mut().filter(|node| node.is_member);
        members
            .find(|node| node.id() == *id)
            .ok_or("unknown member")
    }

    pub fn check_add(&self, node: usize, id: Option<&MemberId>) -> Result<(), &'static str> {
        let node = &self.nodes[node];
        require(!node.is_member, "already a member")?;
        match self.kind {
            Kind::Vault => Err("nodes join by themselves"),
            Kind::Etcd => {
                require(
                    self.count(|node| node.is_voter() && !node.runs()) == 0,
                    "unhealthy cluster",
                )?;
                require(
                    self.count(|node| node.is_member && !node.votes) == 0,
                    "too many learners",
                )
            }
            Kind::Raftadmin => require(id.is_some(), "no ID"),
            _ => require(
                node.process != Process::Stopped,
                "the node does not respond",
            ),
        }
    }
}

fn require(holds: bool, otherwise: &'static str) -> Result<(), &'static str> {
    holds.then_some(()).ok_or(otherwise)
}
