//! The machines of a cluster: three voters, and spares that do not run yet. Independent of Quorate.

mod agents;
mod etcd;
mod hooks;
mod kubeadm;
mod openbao;

use std::path::PathBuf;

pub use agents::{Dragonboat, HashicorpRaft, Openraft};
pub use etcd::Etcd;
pub use hooks::Hooks;
pub use kubeadm::Kubeadm;
pub use openbao::Openbao;

use super::client::Writer;

pub struct Machine {
    pub name: String,
    /// Where clients and Quorate reach it.
    pub origin: String,
    /// Its address in a plan that adds it.
    pub address: String,
}

impl Machine {
    fn at(name: &str, origin: String) -> Self {
        Self {
            name: name.to_owned(),
            address: origin.clone(),
            origin,
        }
    }
}

/// What an administrator knows about the machines.
#[derive(Default)]
pub struct Setup {
    /// The name of the backend in printed figures.
    pub backend: &'static str,
    pub kind: &'static str,
    pub token: Option<String>,
    /// `{name}` stands for the member.
    pub data_dir: PathBuf,
    /// The key `join` of the configuration. See [`Hooks`] for the program `machine`.
    pub join: Option<&'static str>,
    /// The key `recover`.
    pub recover: Option<String>,
    /// The name and the script of the backend's own program, as commands call it.
    pub program: Option<(&'static str, String)>,
    /// Other programs that commands call, by name.
    pub tools: Vec<(&'static str, PathBuf)>,
    /// More lines of `[[clusters]]`.
    pub options: String,
    /// The voters, then the spares.
    pub machines: Vec<Machine>,
}

/// The cluster as its leader reports it, with the names of the machines.
#[derive(Debug)]
pub struct State {
    pub leader: String,
    pub voters: Vec<String>,
}

pub trait Machines {
    fn setup(&self) -> Setup;

    fn writer(&self) -> Writer;

    /// `None` without a leader.
    async fn state(&self) -> Option<State>;

    /// How many of the first `count` writes the leader lacks.
    async fn lost_writes(&self, leader: &str, count: usize) -> usize;

    /// The machine of a member. Their names differ if members generate their IDs.
    fn machine_of(&self, member: &str) -> String {
        member.to_owned()
    }

    fn member_on(&self, machine: &str) -> String {
        machine.to_owned()
    }

    /// Returns whether the spare will join as a learner by itself.
    fn configure_as_learner(&mut self, _name: &str) -> bool {
        false
    }

    /// Does nothing if the process does not run.
    fn kill(&mut self, name: &str);

    /// Stops the process as a service manager does, where the fixture can.
    async fn stop(&mut self, name: &str) {
        self.kill(name);
    }

    /// Starts the process, and waits until it accepts connections.
    async fn start(&mut self, name: &str);

    /// Starts a member that the cluster may have removed. Its process may end at once.
    async fn start_former_member(&mut self, name: &str) {
        self.start(name).await;
    }

    /// Starts a spare with the initial options of a manual step.
    async fn join(&mut self, name: &str, _options: &str) {
        self.start(name).await;
    }
}

/// The number of keys below `count` that are not found.
async fn count_missing(count: usize, is_found: impl AsyncFn(usize) -> bool) -> usize {
    let mut missing = 0;
    for number in 0..count {
        missing += usize::from(!is_found(number).await);
    }
    missing
}
