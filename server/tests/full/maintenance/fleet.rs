//! Real etcd clusters that share hosts, and the judge of every grant. It knows which processes run and which
//! members callers hold, and never asks Quorate.

use std::{
    cell::{Cell, RefCell},
    collections::BTreeMap,
    path::Path,
    time::{Duration, Instant},
};

use futures::future::join_all;
use quorate_test_base::wait;
use quorate_test_console::program::Program;
use quorate_test_support::{
    etcd,
    etcd::{Cluster, Shape},
};
use serde_json::Value;

use super::sleep_ms;

/// Quorate must know of a failure that is this old when the caller learns of its grant: a second for a poll of
/// a frozen member to time out, one for the caller's own polling, and one to record the grant on a busy machine.
const DETECTABLE_AFTER: Duration = Duration::from_secs(3);

/// Positions from 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Member {
    pub cluster: usize,
    node: usize,
    pub host: u8,
}

impl Member {
    pub fn name(self) -> String {
        format!("n{}", self.node + 1)
    }
}

pub fn cluster_name(cluster: usize) -> String {
    format!("c{}", cluster + 1)
}

pub fn host_address(host: u8) -> String {
    format!("127.0.0.{}", host + 11)
}

#[derive(Debug, Default)]
struct State {
    /// A caller may stop it, and has not restarted it yet.
    is_held: bool,
    failed_at: Option<Instant>,
    recovered_at: Option<Instant>,
}

pub struct GroupTable {
    pub members: Vec<Member>,
    pub grants: Cell<u32>,
    /// Grants in a cluster in which another member was held or had failed.
    pub grants_with_others_out: Cell<u32>,
    clusters: RefCell<Vec<Cluster>>,
    states: RefCell<BTreeMap<Member, State>>,
}

impl GroupTable {
    /// `layout` has the hosts of each cluster's voters.
    pub async fn start(layout: &[&[u8]]) -> Self {
        let starts = layout.iter().map(|hosts| {
            etcd::start(Shape {
                voters: hosts.len(),
                hosts: hosts.iter().copied().map(host_address).collect(),
                has_peer_proxies: false,
                ..Shape::default()
            })
        });
        let mut members = Vec::new();
        for (cluster, hosts) in layout.iter().enumerate() {
            let nodes = hosts.iter().enumerate();
            members.extend(nodes.map(|(node, &host)| Member {
                cluster,
                node,
                host,
            }));
        }
        let states = members.iter().map(|member| (*member, State::default()));
        Self {
            states: RefCell::new(states.collect()),
            clusters: RefCell::new(join_all(starts).await),
            members,
            grants: Cell::new(0),
            grants_with_others_out: Cell::new(0),
        }
    }

    /// Starts Quorate, and waits until it knows all members. `tables` follows the last cluster's keys.
    pub async fn start_quorate(&self, tables: &str) -> Program {
        let mut configuration = String::new();
        for (at, cluster) in self.clusters.borrow().iter().enumerate() {
            let seeds: Vec<&String> = cluster.nodes.iter().map(|node| &node.client).collect();
            configuration += &format!(
                "[[clusters]]\nname = {:?}\nkind = \"etcd\"\nseeds = {seeds:?}\n",
                cluster_name(at)
            );
        }
        let program = Program::start(&(configuration + tables), &[]).await;
        let count = self.clusters.borrow().len();
        for at in 0..count {
            let voters = self
                .members
                .iter()
                .filter(|member| member.cluster == at)
                .count();
            let is_whole = |view: &Value| view["quorum"]["tolerates"] == voters / 2;
            let name = cluster_name(at);
            program.wait_for_view(&name, "all voters", is_whole).await;
        }
        program
    }

    pub fn on_host(&self, host: u8) -> Vec<Member> {
        let members = self.members.iter().copied();
        members.filter(|member| member.host == host).collect()
    }

    /// A caller has just learned that it may stop these members. Fails the test if that would cost a quorum.
    pub fn judge_grant(&self, granted: &[Member]) {
        let mut states = self.states.borrow_mut();
        for member in granted {
            let state = states.get_mut(member).unwrap();
            assert!(!state.is_held, "{member:?} is granted to two callers");
            state.is_held = true;
        }
        let is_out = |state: &State| {
            let is_detectable = |since: Instant| since.elapsed() >= DETECTABLE_AFTER;
            state.is_held || state.failed_at.is_some_and(is_detectable)
        };
        let mut has_others_out = false;
        for member in granted {
            let voters = states
                .iter()
                .filter(|(other, _)| other.cluster == member.cluster);
            let voters: Vec<(&Member, &State)> = voters.collect();
            let out = voters.iter().filter(|(_, state)| is_out(state));
            let out: Vec<&Member> = out.map(|(voter, _)| *voter).collect();
            assert!(
                voters.len() - out.len() > voters.len() / 2,
                "stopping {granted:?} costs a quorum at {:?}: {voters:#?}",
                Instant::now()
            );
            has_others_out |= out.iter().any(|voter| !granted.contains(voter));
        }
        self.grants.set(self.grants.get() + 1);
        let with_others_out = self.grants_with_others_out.get() + u32::from(has_others_out);
        self.grants_with_others_out.set(with_others_out);
    }

    /// Kills granted members, and starts them again after `down_ms`.
    pub async fn restart(&self, members: &[Member], down_ms: u64) {
        for member in members {
            let cluster = &mut self.clusters.borrow_mut()[member.cluster];
            cluster.nodes[member.node].process.kill();
        }
        sleep_ms(down_ms).await;
        for member in members {
            self.clusters.borrow_mut()[member.cluster].restart(&member.name());
            self.states.borrow_mut().insert(*member, State::default());
        }
    }

    /// The test's side of [`super::ASK_FOR_RESTART`].
    pub async fn restart_on_request(&self, file: &Path, members: &[Member], down_ms: u64) {
        let is_requested = async || file.exists().then_some(());
        wait::for_some("the caller gets its turn", 1_200, is_requested).await;
        self.judge_grant(members);
        self.restart(members, down_ms).await;
        std::fs::remove_file(file).unwrap();
    }

    /// Kills or freezes a member for `down_ms`. Returns false if it is held or has failed already.
    ///
    /// Only its caller restarts a held member: Quorate cannot distinguish that from any other restart.
    pub async fn fail(&self, member: Member, freezes: bool, down_ms: u64) -> bool {
        let since = {
            let mut states = self.states.borrow_mut();
            let state = states.get_mut(&member).unwrap();
            if state.is_held || state.failed_at.is_some() {
                return false;
            }
            let mut clusters = self.clusters.borrow_mut();
            let process = &mut clusters[member.cluster].nodes[member.node].process;
            if freezes {
                process.freeze()
            } else {
                process.kill()
            }
            *state.failed_at.insert(Instant::now())
        };
        sleep_ms(down_ms).await;
        let mut states = self.states.borrow_mut();
        let state = states.get_mut(&member).unwrap();
        if !state.is_held && state.failed_at == Some(since) {
            let cluster = &mut self.clusters.borrow_mut()[member.cluster];
            if freezes {
                cluster.nodes[member.node].process.thaw()
            } else {
                cluster.restart(&member.name())
            }
            state.failed_at = None;
            state.recovered_at = Some(Instant::now());
        }
        true
    }

    /// The end of a failure may have come after the grant, and then proves a restart.
    pub fn has_just_recovered(&self, member: Member) -> bool {
        let recovered_at = self.states.borrow()[&member].recovered_at;
        recovered_at.is_some_and(|at| at.elapsed() < 2 * DETECTABLE_AFTER)
    }
}
