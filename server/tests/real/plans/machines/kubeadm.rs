//! etcd as kubeadm runs it. The client writes objects through a Kubernetes API server, which never restarts.

use quorate_test_base::tools;
use quorate_test_support::{kubeadm, kubeadm::ControlPlane};

use super::{Machine, Machines, Setup, State, Writer, etcd::wait_for_port};

pub struct Kubeadm {
    pub plane: ControlPlane,
    /// The paths of Quorate's certificate and its key.
    identity: (String, String),
}

impl Kubeadm {
    pub async fn new() -> Self {
        let mut plane = ControlPlane::start().await;
        plane.start_api_server(0);
        plane.wait_for_api_server().await;
        let identity = plane.issue("quorate", &[]);
        Self { plane, identity }
    }

    fn machine(&mut self, name: &str) -> &mut kubeadm::Machine {
        self.plane
            .machines
            .iter_mut()
            .find(|machine| machine.name == name)
            .expect(name)
    }
}

fn object(number: usize) -> String {
    format!("key-{number}")
}

impl Machines for Kubeadm {
    fn setup(&self) -> Setup {
        let machines = self.plane.machines.iter().map(|machine| Machine {
            name: machine.name.clone(),
            origin: machine.client.clone(),
            address: machine.peer.clone(),
        });
        let authority = self.plane.path("ca.crt");
        let (certificate, key) = &self.identity;
        Setup {
            backend: "etcd under Kubernetes",
            kind: "etcd",
            data_dir: self.plane.path("{name}").into(),
            tools: vec![("etcdutl", tools::path("etcdutl"))],
            options: format!(
                "ca_file = {authority:?}\ncert_file = {certificate:?}\nkey_file = {key:?}"
            ),
            machines: machines.collect(),
            ..Setup::default()
        }
    }

    fn writer(&self) -> Writer {
        let write = self.plane.object_writer();
        Box::new(move |_: &str, number: usize| write(&object(number)))
    }

    async fn state(&self) -> Option<State> {
        let leader = self.plane.leader().await?;
        let members = self.plane.etcdctl(&["member", "list"]);
        let voters = members.lines().filter(|row| row.ends_with(", false"));
        let voters = voters.map(|row| row.split(", ").nth(2).unwrap().to_owned());
        let voters = voters.collect();
        Some(State { leader, voters })
    }

    async fn lost_writes(&self, _leader: &str, count: usize) -> usize {
        let stored = self.plane.stored_objects();
        let is_lost = |number: &usize| !stored.contains(&object(*number));
        (0..count).filter(is_lost).count()
    }

    fn kill(&mut self, name: &str) {
        self.machine(name).etcd.kill();
    }

    async fn stop(&mut self, name: &str) {
        self.machine(name).etcd.stop().await;
    }

    async fn start(&mut self, name: &str) {
        let machine = self.machine(name);
        machine.start_etcd();
        wait_for_port(&machine.client, &machine.etcd).await;
    }
}
