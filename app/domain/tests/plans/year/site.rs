//! The machines of one cluster over time, and what Quorate can see of them.

use quorate_domain::policy::NewNode;
use quorate_model::{
    Answer, Kind, Observation, Progress, ResponseDetails, ResponseStatus, SelfReport, Timestamp,
};

use super::{SECOND, START};
use crate::{
    cluster::{Cluster, Node, Process},
    poll,
};

pub const MACHINES: usize = 8;
pub const ZONES: [&str; 3] = ["a", "b", "c"];
/// How long a leader needs to report a failure.
const DETECTION_MS: u64 = 10 * SECOND;

/// Each is about the machine at this position.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Event {
    Stops(usize),
    /// From the other members. It still responds to Quorate.
    IsCutOff(usize),
    Starts(usize),
    Dies(usize),
    /// If it has left the cluster, an empty node takes its place.
    IsRenewed(usize),
    /// From Quorate only.
    IsHidden(usize),
    IsVisible(usize),
    Maintenance(Option<usize>),
    /// Clients read from it.
    Load(Option<usize>),
}

#[derive(Clone, Debug, Default)]
pub struct Machine {
    pub down_since: Option<Timestamp>,
    is_cut_off: bool,
    pub is_hidden: bool,
}

#[derive(Debug)]
pub struct Site {
    pub cluster: Cluster,
    pub voters: u32,
    pub machines: [Machine; MACHINES],
    pub maintenance: Option<usize>,
    pub load: Option<usize>,
    pub calm_since: Timestamp,
    /// The term, and since when it has lasted.
    term: (u64, Timestamp),
}

impl Site {
    /// etcd has one learner, and the other machines wait for a person.
    pub fn new(kind: Kind, voters: u32) -> Self {
        let count = usize::try_from(voters).unwrap();
        let node = |at: usize| Node {
            is_member: at < count + if kind == Kind::Etcd { 1 } else { 2 },
            votes: at < count,
            ..empty_node(at + 1, at)
        };
        let nodes = (0..MACHINES).map(node).collect();
        Self {
            cluster: Cluster {
                kind,
                nodes,
                leader: Some(1),
                term: 1,
            },
            voters,
            machines: Default::default(),
            maintenance: None,
            load: None,
            calm_since: START,
            term: (1, START),
        }
    }

    pub fn apply(&mut self, event: Event, now: Timestamp) {
        self.calm_since = now;
        match event {
            Event::Stops(at) | Event::IsCutOff(at) => self.stop(at, event, now),
            Event::Dies(at) => {
                self.stop(at, event, now);
                self.cluster.nodes[at].is_broken = true;
            }
            Event::Starts(at) => self.start(at),
            Event::IsRenewed(at) => {
                self.cluster.nodes[at].is_broken = false;
                self.start(at);
            }
            Event::IsHidden(at) => self.machines[at].is_hidden = true,
            Event::IsVisible(at) => self.machines[at].is_hidden = false,
            Event::Maintenance(at) => self.maintenance = at,
            Event::Load(at) => self.load = at,
        }
    }

    fn stop(&mut self, at: usize, cause: Event, now: Timestamp) {
        self.cluster.stop(at);
        self.machines[at].is_cut_off = cause == Event::IsCutOff(at);
        self.machines[at].down_since.get_or_insert(now);
    }

    fn start(&mut self, at: usize) {
        if self.cluster.nodes[at].is_broken {
            return;
        }
        if self.cluster.nodes[at].is_removed {
            let highest = self
                .cluster
                .nodes
                .iter()
                .map(|node| node.number)
                .max()
                .unwrap();
            self.cluster.nodes[at] = empty_node(highest + 1, at);
        }
        self.cluster.start(at);
        self.cluster.unseal(at);
        (self.machines[at].down_since, self.machines[at].is_cut_off) = (None, false);
    }

    /// What the cluster does by itself.
    pub fn proceed(&mut self, now: Timestamp) {
        self.cluster.hold_election();
        self.cluster.replicate();
        if self.term.0 != self.cluster.term {
            self.term = (self.cluster.term, now);
        }
    }

    fn empty_nodes(&self) -> impl Iterator<Item = usize> {
        (0..MACHINES).filter(|at| {
            let node = &self.cluster.nodes[*at];
            !node.is_member && !node.is_removed && node.runs() && !self.machines[*at].is_hidden
        })
    }

    pub fn new_nodes(&self) -> Vec<NewNode> {
        let new = |at: usize| NewNode {
            address: self.cluster.nodes[at].address(),
        };
        self.empty_nodes().map(new).collect()
    }

    /// The work that a policy cannot do on etcd. Returns whether there was any.
    pub fn add_learner_manually(&mut self) -> bool {
        let address = self
            .empty_nodes()
            .next()
            .map(|at| self.cluster.nodes[at].address());
        let action = address.map(|address| quorate_model::Action::AddLearner {
            address,
            member: None,
        });
        self.cluster.kind == Kind::Etcd
            && action.is_some_and(|action| self.cluster.apply(&action).is_ok())
    }

    pub fn observe(&self, now: Timestamp) -> Observation {
        let mut observation = poll::observe(&self.cluster, now);
        for report in &mut observation.nodes {
            let machine = &self.machines[self.cluster.find(&report.id)];
            if machine.is_hidden {
                (report.answer, report.says) = (Answer::Silent("timed out".to_owned()), None);
                report.response = ResponseDetails::new(ResponseStatus::Timeout);
            } else if machine.is_cut_off {
                (report.answer, report.says) = (Answer::Answered, Some(SelfReport::default()));
                report.response = ResponseDetails::new(ResponseStatus::Ok);
            }
            if let Some(since) = machine.down_since {
                let progress = Progress {
                    is_lost: now.since(since.max(self.term.1)) >= DETECTION_MS,
                    ..Progress::default()
                };
                observation.progress.insert(report.id.clone(), progress);
            }
        }
        if self
            .cluster
            .leader
            .is_none_or(|at| self.machines[at].is_hidden)
        {
            observation.progress.clear();
        }
        observation.membership_remembered =
            observation.nodes.iter().all(|node| node.says.is_none());
        observation
    }

    /// What is wrong with the shape, as far as the members that run permit a better one.
    pub fn check_shape(&self) -> Result<(), String> {
        let cluster = &self.cluster;
        let wanted = i64::from(self.voters);
        let in_zone = |zone, matches: fn(&Node) -> bool| {
            cluster.count(|node| node.zone == zone && matches(node))
        };
        let works = |node: &Node| node.is_member && node.runs();
        if cluster.count(works) < wanted {
            return Ok(());
        }
        if (
            cluster.count(Node::is_voter),
            cluster.count(Node::can_acknowledge),
        ) != (wanted, wanted)
        {
            return Err("the cluster lacks working voters, or has too many".to_owned());
        }
        let has_learner = |zone| in_zone(zone, works) > in_zone(zone, Node::is_voter);
        let emptiest = ZONES
            .into_iter()
            .filter(|zone| has_learner(*zone))
            .map(|zone| in_zone(zone, Node::is_voter))
            .min();
        let fullest = ZONES
            .map(|zone| in_zone(zone, Node::is_voter))
            .into_iter()
            .max()
            .unwrap();
        if cluster.kind != Kind::Etcd && emptiest.is_some_and(|voters| voters + 1 < fullest) {
            return Err("the voters could be spread better".to_owned());
        }
        let leads_in_zone = cluster
            .leader
            .is_some_and(|leader| cluster.nodes[leader].zone == ZONES[0]);
        if !cluster.picks_successor() && !leads_in_zone && in_zone(ZONES[0], Node::is_voter) > 0 {
            return Err("the leader is in another zone".to_owned());
        }
        if cluster.kind == Kind::Etcd || self.empty_nodes().next().is_none() {
            Ok(())
        } else {
            Err("an empty node has not joined".to_owned())
        }
    }
}

fn empty_node(number: usize, at: usize) -> Node {
    Node {
        process: Process::Running,
        zone: ZONES[at % 3],
        ..Node::empty(number)
    }
}
