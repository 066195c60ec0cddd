//! The simulated cluster of the stand-in controllers: one Raft configuration, one log, the
//! connections and the state of each controller. Independent of HTTP.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use serde_json::{Value, json};
use tokio::sync::broadcast;

/// The timeouts of controllers, shortened. The comments give the real values.
#[derive(Clone, Copy, Debug)]
pub struct Timings {
    /// Time without contact after which a follower drops its leader.
    pub election: Duration,
    /// How long the leader tries to reach a new member; really 15 s.
    pub dial: Duration,
    /// How long a follower waits for a forwarded change; really 5 s.
    pub forward: Duration,
    /// The timeout of every call; really 10 s.
    pub cut_off: Duration,
    /// The time until a leader transfers leadership to a preferred one; really 10 s.
    pub return_to_preferred_leader: Duration,
    /// How long a controller that is not a member stays connected; really 1 min.
    pub drop_nonmembers: Duration,
    /// The minimum time between snapshots; really 1 min.
    pub snapshots: Duration,
}

impl Default for Timings {
    fn default() -> Self {
        Self {
            election: Duration::from_millis(150),
            dial: Duration::from_millis(900),
            forward: Duration::from_millis(300),
            cut_off: Duration::from_millis(600),
            return_to_preferred_leader: Duration::from_millis(600),
            drop_nonmembers: Duration::from_secs(4),
            snapshots: Duration::from_millis(400),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProcessState {
    Running,
    /// Accepts connections and never responds.
    Frozen,
    Dead,
}

/// A server in the Raft configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Server {
    pub id: String,
    pub address: String,
    pub voter: bool,
}

/// A fault in one call of one controller, once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OneTimeFault {
    /// A role change stops after the removal.
    StopsHalfWay,
    /// The change succeeds, and the response is 503.
    TimesOutAfterwards,
    /// The change succeeds, and the connection breaks.
    BreaksAfterwards,
    /// The member list has two JSON documents, the first one an error.
    AnswersTwice,
}

#[derive(Clone, Debug)]
pub struct Node {
    pub id: String,
    /// The address of its control plane, `tls:127.0.0.1:…`.
    pub address: String,
    /// The API address without a path.
    pub url: String,
    pub process_state: ProcessState,
    pub slow: Duration,
    pub version: String,
    /// Only controllers in the same partition reach each other.
    pub network_partition: u8,
    /// Its copy of the Raft configuration.
    pub config: Vec<Server>,
    pub followed_leader: Option<String>,
    /// The leader that it reports, instead of the one it follows.
    pub claimed_leader: Option<String>,
    pub applied: u64,
    /// Its log does not advance.
    pub is_stalled: bool,
    pub preferred: bool,
    /// Whether the list of controllers has its API addresses.
    pub has_api_addresses: bool,
    /// The controllers to which it is connected without being a member, and until when.
    pub connected_to: BTreeSet<String>,
    pub connected_until: Option<Instant>,
    pub pending_faults: Vec<OneTimeFault>,
    /// Whether the data model with the users has reached it.
    pub has_identities: bool,
    pub snapshot_at: Option<Instant>,
    /// It supports only the older snapshot call, without a path.
    pub older_snapshots: bool,
    /// The result of the last integrity check, and the flaws that the next one finds.
    pub integrity: Option<Value>,
    /// The number of integrity checks, and the number of further requests that report it in
    /// progress.
    pub integrity_checks: u32,
    pub integrity_runs: u32,
    pub flaws: Vec<String>,
    /// A path, with the status and body that replace its response.
    pub replaced_response: Option<(String, (u16, Value))>,
    contact: Instant,
}

pub struct State {
    pub nodes: BTreeMap<String, Node>,
    pub log: u64,
    /// The index of the last write for routers.
    pub model: u64,
    pub config: Vec<Server>,
    pub leader: Option<String>,
    pub leader_since: Instant,
    leader_lost: Option<Instant>,
    pub timeline: String,
    pub timings: Timings,
    /// Whether all controllers are connected to each other (from 2.1 on) or only to the leader.
    pub mesh: bool,
    /// Session or token → (user, expiry).
    pub tokens: BTreeMap<String, (String, Instant)>,
}

/// The simulation, shared by all controllers.
#[derive(Clone)]
pub struct Simulation {
    state: Arc<Mutex<State>>,
    /// Events: (controller, JSON).
    pub events: broadcast::Sender<(String, Value)>,
}

impl Simulation {
    pub fn new(timings: Timings, mesh: bool) -> Self {
        let state = State {
            nodes: BTreeMap::new(),
            log: 100,
            model: 90,
            config: Vec::new(),
            leader: None,
            leader_since: Instant::now(),
            leader_lost: None,
            timeline: "MMt19ldHR".to_owned(),
            timings,
            mesh,
            tokens: BTreeMap::new(),
        };
        Self {
            state: Arc::new(Mutex::new(state)),
            events: broadcast::channel(256).0,
        }
    }

    pub fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn emit(&self, from: &str, event: &str, more: Value) {
        let mut body = json!({
            "namespace": "cluster", "event_src_id": from,
            "timestamp": "2026-08-20T10:00:00.1Z", "eventType": event,
        });
        if let (Some(body), Value::Object(more)) = (body.as_object_mut(), more) {
            body.extend(more);
        }
        let _ = self.events.send((from.to_owned(), body));
    }

    /// All controllers with the current configuration emit that it changed.
    pub fn emit_members(&self) {
        let (holders, more) = {
            let mut state = self.state();
            state.replicate();
            let peers: Vec<Value> = state.config.iter().map(peer_line).collect();
            let running = state
                .nodes
                .values()
                .filter(|node| node.process_state == ProcessState::Running);
            let holders: Vec<String> = running
                .filter(|node| node.config == state.config)
                .map(|node| node.id.clone())
                .collect();
            (holders, json!({ "index": state.log, "peers": peers }))
        };
        for id in holders {
            self.emit(&id, "members.changed", more.clone());
        }
    }

    /// One step of the simulation: elections, resignations and replication.
    pub fn tick(&self) {
        let leader_change = {
            let mut state = self.state();
            let before = state.leader.clone();
            state.elect();
            state.return_to_preferred_leader();
            state.replicate();
            (before != state.leader).then(|| (before, state.leader.clone()))
        };
        // Followers emit nothing if the leader changes without a gap.
        match leader_change {
            Some((Some(_), Some(winner)) | (None, Some(winner))) => {
                let more = json!({ "leaderId": winner });
                self.emit(&winner, "leadership.gained", json!({}));
                self.emit(&winner, "state.has_leader", more);
            }
            Some((Some(loser), None)) => self.emit(&loser, "leadership.lost", json!({})),
            _ => {}
        }
    }
}

fn peer_line(server: &Server) -> Value {
    json!({
        "id": server.id, "addr": server.address, "apiAddresses": null, "isPreferredLeader": false
    })
}

impl Node {
    pub fn new(id: &str, address: String, url: String, version: &str) -> Self {
        Self {
            id: id.to_owned(),
            address,
            url,
            process_state: ProcessState::Running,
            slow: Duration::ZERO,
            version: version.to_owned(),
            network_partition: 0,
            config: Vec::new(),
            followed_leader: None,
            claimed_leader: None,
            applied: 0,
            is_stalled: false,
            preferred: false,
            has_api_addresses: true,
            connected_to: BTreeSet::new(),
            connected_until: None,
            pending_faults: Vec::new(),
            has_identities: true,
            snapshot_at: None,
            older_snapshots: false,
            integrity: None,
            integrity_checks: 0,
            integrity_runs: 0,
            flaws: Vec::new(),
            replaced_response: None,
            contact: Instant::now(),
        }
    }

    /// The leader that it reports.
    pub fn reported_leader(&self) -> Option<&str> {
        self.claimed_leader
            .as_deref()
            .or(self.followed_leader.as_deref())
    }

    pub fn take_fault(&mut self, fault: OneTimeFault) -> bool {
        let found = self.pending_faults.iter().position(|other| *other == fault);
        found
            .map(|index| self.pending_faults.remove(index))
            .is_some()
    }
}

impl State {
    pub fn node(&self, id: &str) -> &Node {
        &self.nodes[id]
    }

    pub fn node_mut(&mut self, id: &str) -> &mut Node {
        self.nodes.get_mut(id).expect("a controller of this name")
    }

    pub fn reach(&self, one: &str, other: &str) -> bool {
        let (Some(one), Some(other)) = (self.nodes.get(one), self.nodes.get(other)) else {
            return false;
        };
        let runs = |node: &Node| node.process_state == ProcessState::Running;
        runs(one)
            && runs(other)
            && (one.network_partition == other.network_partition || one.id == other.id)
    }

    fn voters(&self) -> Vec<&str> {
        let voters = self.config.iter().filter(|server| server.voter);
        voters.map(|server| server.id.as_str()).collect()
    }

    /// Whether `id` reaches a majority of the voters.
    pub fn has_quorum(&self, id: &str) -> bool {
        let voters = self.voters();
        let reached = voters.iter().filter(|voter| self.reach(id, voter)).count();
        reached * 2 > voters.len()
    }

    fn can_lead(&self, id: &str) -> bool {
        self.voters().contains(&id) && self.has_quorum(id)
    }

    fn elect(&mut self) {
        let is_valid = self.leader.as_deref().is_some_and(|id| self.can_lead(id));
        if is_valid {
            self.leader_lost = None;
            return;
        }
        let lost = *self.leader_lost.get_or_insert_with(Instant::now);
        if lost.elapsed() < self.timings.election {
            return;
        }
        if self.leader.take().is_some() {
            // The election takes time too.
            self.leader_lost = Some(Instant::now());
            return;
        }
        let mut candidates: Vec<&str> = self.voters();
        candidates.retain(|id| self.can_lead(id));
        candidates.sort_by_key(|id| std::cmp::Reverse(self.node(id).applied));
        if let Some(winner) = candidates.first().map(|id| (*id).to_owned()) {
            self.lead(&winner);
        }
    }

    pub fn lead(&mut self, id: &str) {
        self.leader = Some(id.to_owned());
        self.leader_since = Instant::now();
        self.leader_lost = None;
        self.log += 1;
        self.replicate();
    }

    fn return_to_preferred_leader(&mut self) {
        let Some(leader) = self.leader.clone() else {
            return;
        };
        if self.node(&leader).preferred
            || self.leader_since.elapsed() < self.timings.return_to_preferred_leader
        {
            return;
        }
        let preferred = self.voters().into_iter().find(|id| {
            self.node(id).preferred && self.reach(&leader, id) && !self.node(id).is_stalled
        });
        if let Some(id) = preferred.map(str::to_owned) {
            self.lead(&id);
        }
    }

    /// Replicates the configuration and the log, and updates the leader that each controller
    /// follows.
    pub fn replicate(&mut self) {
        let config = self.config.clone();
        let log = self.log;
        let leader = self.leader.clone();
        let election = self.timings.election;
        let ids: Vec<String> = self.nodes.keys().cloned().collect();
        for id in ids {
            let hears = leader
                .as_deref()
                .is_some_and(|leader| self.reach(leader, &id));
            let listed = config.iter().any(|server| server.id == id);
            let drop_after = self.timings.drop_nonmembers;
            let node = self.node_mut(&id);
            if node.process_state != ProcessState::Running {
                continue;
            }
            let was_listed = node.config.iter().any(|server| server.id == id);
            if hears && (listed || was_listed) {
                if was_listed && !listed {
                    node.connected_until = Some(Instant::now() + drop_after);
                }
                node.contact = Instant::now();
                node.config.clone_from(&config);
                if !node.is_stalled {
                    node.applied = log;
                }
                node.followed_leader = leader.clone().filter(|_| listed);
            } else if node.contact.elapsed() > election {
                node.followed_leader = None;
            }
        }
    }

    /// Whether `one` reports `other` as connected.
    pub fn is_connected(&self, one: &str, other: &str) -> bool {
        if one == other {
            return true;
        }
        let through_leader = |id: &str| self.leader.as_deref() == Some(id);
        self.reach(one, other) && (self.mesh || through_leader(one) || through_leader(other))
    }

    /// The controllers that are connected to `id` but not in its configuration.
    pub fn connected_nonmembers(&self, id: &str) -> Vec<&Node> {
        let config = &self.node(id).config;
        let listed = |other: &Node| config.iter().any(|server| server.address == other.address);
        let stays = |other: &Node| {
            let invited = other.connected_to.contains(id);
            let leaves = other
                .connected_until
                .is_some_and(|until| until > Instant::now());
            invited || leaves && self.is_connected(id, &other.id)
        };
        let others = self.nodes.values().filter(|other| other.id != id);
        others
            .filter(|other| self.reach(id, &other.id) && !listed(other) && stays(other))
            .collect()
    }

    /// The cluster is read-only while connected controllers have different versions.
    pub fn read_only(&self, id: &str) -> bool {
        let own = &self.node(id).version;
        let mut others = self
            .config
            .iter()
            .filter(|server| self.reach(id, &server.id));
        others.any(|server| self.node(&server.id).version != *own)
    }

    pub fn by_address(&self, address: &str) -> Option<&Node> {
        self.nodes.values().find(|node| node.address == address)
    }
}
