//! A stand-in for a cluster of OpenZiti controllers, for tests and manual use. It follows
//! upstream's API description and the behavior of its code, on a simulated Raft with shorter times.
//! It was never compared with a real controller. Independent of the driver except for its
//! configuration.

mod certificates;
mod controller;
pub mod description;
mod edge;
mod fabric;
mod provider;
mod raft;
mod routes;
mod server;
mod simulation;
mod socket;

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use certificates::{Authority, ClientIdentity};
pub use controller::Exchange;
use controller::{Access, Controller};
pub use edge::{ADMINISTRATOR, NOBODY, UserPassword};
use quorate_drivers::{ConnectionSettings, Login};
use quorate_model::{Kind, Secret};
use quorate_test_base::wait;
use server::Server;
use simulation::Node;
pub use simulation::{
    OneTimeFault, ProcessState, Server as RaftServer, Simulation, State, Timings,
};
use tokio::task::{JoinHandle, JoinSet};

/// The options of a cluster. The controllers are `n1`, `n2` …: first voters, then learners, then
/// controllers that belong to no cluster.
#[derive(Clone, Debug)]
pub struct Shape {
    pub voters: usize,
    pub learners: usize,
    pub spares: usize,
    pub version: String,
    /// From 2.1 on, all controllers are connected to each other.
    pub mesh: bool,
    pub oidc: bool,
    pub multi_factor: bool,
    /// The lifetime of sessions and tokens.
    pub token_lifetime: Duration,
    pub domain: String,
    /// Whether the API certificates contain the controller ids.
    pub has_controller_names: bool,
    pub timings: Timings,
}

impl Default for Shape {
    fn default() -> Self {
        Self {
            voters: 3,
            learners: 1,
            spares: 1,
            version: "v2.0.3".to_owned(),
            mesh: false,
            oidc: true,
            multi_factor: false,
            token_lifetime: Duration::from_secs(1_800),
            domain: "stand-in".to_owned(),
            has_controller_names: true,
            timings: Timings::default(),
        }
    }
}

impl Shape {
    pub fn of_2_1() -> Self {
        Self {
            version: "v2.1.0".to_owned(),
            mesh: true,
            ..Self::default()
        }
    }

    /// Disconnects removed members soon.
    pub fn dropping_nonmembers_soon() -> Self {
        let mut shape = Self::default();
        shape.timings.drop_nonmembers = Duration::from_millis(200);
        shape
    }

    /// With API certificates that do not name the controllers.
    pub fn with_other_certificates() -> Self {
        Self {
            has_controller_names: false,
            ..Self::default()
        }
    }

    pub fn of_1_6_with_oidc() -> Self {
        Self {
            oidc: true,
            ..Self::of_1_6()
        }
    }

    pub fn of_1_6() -> Self {
        Self {
            version: "v1.6.20".to_owned(),
            oidc: false,
            ..Self::default()
        }
    }
}

/// A running stand-in. Everything stops when it is dropped.
pub struct StandIn {
    pub simulation: Simulation,
    pub authority: Authority,
    /// The client certificate of an administrator.
    pub administrator: ClientIdentity,
    access: Arc<Access>,
    exchanges: Arc<Mutex<Vec<Exchange>>>,
    has_controller_names: bool,
    servers: BTreeMap<String, Server>,
    control_ports: JoinSet<()>,
    ticking: JoinHandle<()>,
}

impl Drop for StandIn {
    fn drop(&mut self) {
        self.ticking.abort();
    }
}

impl StandIn {
    pub async fn start(shape: Shape) -> Self {
        let authority = Authority::new(&shape.domain);
        let administrator = authority.client("console");
        let access = Arc::new(Access {
            oidc: shape.oidc,
            multi_factor: shape.multi_factor,
            token_lifetime: shape.token_lifetime,
            administrator: administrator.certificate.clone(),
            sign_ins: AtomicUsize::new(0),
        });
        let simulation = Simulation::new(shape.timings, shape.mesh);
        let mut stand_in = Self {
            ticking: tokio::spawn(tick(simulation.clone())),
            simulation,
            authority,
            administrator,
            access,
            exchanges: Arc::default(),
            has_controller_names: shape.has_controller_names,
            servers: BTreeMap::new(),
            control_ports: JoinSet::new(),
        };
        for number in 1..=shape.voters + shape.learners + shape.spares {
            let id = format!("n{number}");
            stand_in.add_controller(&id, &shape.version).await;
            let mut state = stand_in.simulation.state();
            if number <= shape.voters + shape.learners {
                let server = RaftServer {
                    address: state.node(&id).address.clone(),
                    id,
                    voter: number <= shape.voters,
                };
                state.config.push(server);
            }
        }
        stand_in.simulation.state().lead("n1");
        stand_in
    }

    /// Adds a controller that belongs to no cluster.
    pub async fn add_controller(&mut self, id: &str, version: &str) {
        let listener = Server::listen().await;
        let url = format!("https://{}", listener.local_addr().unwrap());
        let address = self.open_control_port(id).await;
        let node = Node::new(id, address, url, version);
        self.simulation.state().nodes.insert(id.to_owned(), node);
        let controller = Controller {
            id: id.to_owned(),
            simulation: self.simulation.clone(),
            access: Arc::clone(&self.access),
            exchanges: Arc::clone(&self.exchanges),
            requests: Arc::default(),
        };
        let tls = self.authority.server(id, self.has_controller_names);
        let routes = routes::routes(controller);
        let server = Server::start(id, self.simulation.clone(), tls, listener, routes);
        self.servers.insert(id.to_owned(), server);
    }

    /// A control address that shows a certificate with this ID. The simulated leader uses it only
    /// as a name. A second one for the same ID stands for a clone.
    pub async fn open_control_port(&mut self, id: &str) -> String {
        let listener = Server::listen().await;
        let address = format!("tls:{}", listener.local_addr().unwrap());
        let tls = self.authority.server(id, true);
        self.control_ports
            .spawn(server::show_certificate(listener, tls));
        address
    }

    pub async fn kill(&mut self, id: &str) {
        self.servers.get_mut(id).unwrap().kill().await;
    }

    pub async fn restart(&mut self, id: &str) {
        self.servers.get_mut(id).unwrap().restart().await;
    }

    pub fn freeze(&self, id: &str) {
        self.simulation.state().node_mut(id).process_state = ProcessState::Frozen;
    }

    pub fn thaw(&self, id: &str) {
        self.simulation.state().node_mut(id).process_state = ProcessState::Running;
    }

    /// Partitions these controllers from all others. Clients still reach all of them.
    pub fn cut_off(&self, ids: &[&str]) {
        let mut state = self.simulation.state();
        for (id, node) in &mut state.nodes {
            node.network_partition = u8::from(ids.contains(&id.as_str()));
        }
    }

    pub fn inject_fault(&self, id: &str, fault: OneTimeFault) {
        self.simulation
            .state()
            .node_mut(id)
            .pending_faults
            .push(fault);
    }

    pub fn url(&self, id: &str) -> String {
        self.simulation.state().node(id).url.clone()
    }

    pub fn address(&self, id: &str) -> String {
        self.simulation.state().node(id).address.clone()
    }

    pub fn leader(&self) -> Option<String> {
        self.simulation.state().leader.clone()
    }

    /// Whether the controller votes; `None` if it is not in the configuration.
    pub fn votes(&self, id: &str) -> Option<bool> {
        let state = self.simulation.state();
        let found = state.config.iter().find(|server| server.id == id);
        found.map(|server| server.voter)
    }

    /// The index of the last log entry.
    pub fn log(&self) -> u64 {
        self.simulation.state().log
    }

    pub fn sign_ins(&self) -> usize {
        self.access.sign_ins.load(Ordering::SeqCst)
    }

    pub fn exchanges(&self) -> Vec<Exchange> {
        let exchanges = self.exchanges.lock();
        exchanges.unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// The number of calls of this path on this controller.
    pub fn calls(&self, id: &str, path: &str) -> usize {
        let is_match = |exchange: &&Exchange| exchange.node == id && exchange.path.ends_with(path);
        self.exchanges().iter().filter(is_match).count()
    }

    /// A connection by name and password with these seeds.
    pub fn connection(&self, seeds: &[&str]) -> ConnectionSettings {
        ConnectionSettings {
            login: Some(login(ADMINISTRATOR)),
            ca_pem: Some(self.authority.pem().into_bytes().into()),
            change_timeout: Duration::from_secs(5),
            ..ConnectionSettings::new(
                "ziti",
                Kind::Openziti,
                seeds.iter().map(|id| self.url(id)).collect(),
            )
        }
    }

    /// Waits until `holds` is true.
    pub async fn until(&self, what: &str, holds: impl Fn(&State) -> bool) {
        let poll = async || holds(&self.simulation.state());
        wait::until(what, wait::seconds(20).every_ms(5), poll).await;
    }
}

pub fn login(user: UserPassword) -> Login {
    Login {
        username: user.username.to_owned(),
        password: Secret::new(user.password),
    }
}

async fn tick(simulation: Simulation) {
    loop {
        tokio::time::sleep(Duration::from_millis(10)).await;
        simulation.tick();
    }
}
