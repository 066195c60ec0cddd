//! etcd with its default timings.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use quorate_test_base::{tools, wait};
use quorate_test_console::console;
use quorate_test_support::{
    certificates::Certificates,
    etcd,
    etcd::{Cluster, Process, Shape, Version},
};
use serde_json::json;
use tokio::net::TcpStream;

use super::{Machine, Machines, Setup, State, Writer, count_missing};
use crate::truth::subject::tail;

const PASSWORD: &str = "a password of root";

pub struct Etcd {
    pub cluster: Cluster,
    /// The version that a member runs after its next start.
    pub installed: Version,
    /// Otherwise the configuration has no `join`, and steps print a command for etcd itself.
    pub has_join_command: bool,
    /// Present with TLS and authentication. Its folder also has the password.
    certificates: Option<Certificates>,
}

impl Etcd {
    /// Three voters, without TLS and passwords.
    pub fn shape() -> Shape {
        Shape {
            has_peer_proxies: false,
            ..Shape::default()
        }
    }

    pub async fn new(version: Version) -> Self {
        Self::with_shape(Shape {
            version,
            ..Self::shape()
        })
        .await
    }

    pub async fn with_shape(shape: Shape) -> Self {
        let mut cluster = etcd::start(shape).await;
        for _ in 0..3 {
            let name = format!("n{}", cluster.nodes.len() + 1);
            cluster.new_member(&name).await;
        }
        Self {
            installed: cluster.shape.version,
            cluster,
            has_join_command: true,
            certificates: None,
        }
    }

    /// With TLS for clients, who must sign in with a password.
    pub async fn secured(shape: Shape) -> Self {
        let certificates = Certificates::new(&["member"]);
        let folder = certificates.path();
        std::fs::write(folder.join("password"), PASSWORD).unwrap();
        let options = vec![
            format!("--cert-file={}/member.pem", folder.display()),
            format!("--key-file={}/member.key", folder.display()),
            "--bcrypt-cost=4".to_owned(),
        ];
        let shape = Shape {
            scheme: "https",
            options,
            ..shape
        };
        let mut machines = Self::with_shape(shape).await;
        let cluster = &mut machines.cluster;
        cluster.enable_authentication(PASSWORD, "unused").await;
        machines.certificates = Some(certificates);
        machines
    }

    /// `None` for a name that a plan has chosen for a machine that has not run yet.
    fn process(&mut self, name: &str) -> Option<&mut Process> {
        self.cluster
            .nodes
            .iter_mut()
            .find(|node| node.name == name)
            .map(|node| &mut node.process)
    }

    /// The member that has just started may have been restored.
    pub fn sign_out(&self) {
        if let Some(root) = &self.cluster.root {
            root.sign_out();
        }
    }

    async fn wait_until_it_listens(&self, name: &str) {
        let node = self.cluster.node(name);
        wait_for_port(&node.client, &node.process).await;
    }
}

/// A member that starts without a quorum responds to nothing, so only its port shows that it runs.
pub(super) async fn wait_for_port(url: &str, process: &Process) {
    let (_, address) = url.split_once("://").unwrap();
    let probe = || async move {
        let is_open = TcpStream::connect(address).await.is_ok();
        (is_open, tail(&process.log()))
    };
    wait::for_value("etcd listens", 60, probe, |(is_open, _)| *is_open).await;
}

fn key(number: usize) -> String {
    STANDARD.encode(format!("key-{number}"))
}

impl Machines for Etcd {
    fn setup(&self) -> Setup {
        let machines = self.cluster.nodes.iter().map(|node| Machine {
            name: node.name.clone(),
            origin: node.client.clone(),
            address: node.peer.clone(),
        });
        let options = self.certificates.as_ref().map(|folder| {
            let [authority, password] =
                ["authority.pem", "password"].map(|name| folder.path().join(name));
            format!("ca_file = {authority:?}\nusername = \"root\"\npassword_file = {password:?}")
        });
        let tool = match self.installed {
            Version::V3_4 => ("etcdctl", self.installed.etcdctl()),
            _ => ("etcdutl", tools::path("etcdutl")),
        };
        Setup {
            backend: "etcd",
            kind: "etcd",
            token: None,
            data_dir: self.cluster.dir().join("{name}"),
            join: self.has_join_command.then_some("machine join {options}"),
            // The fixture adds the options that the step leaves to the administrator.
            program: Some(("etcd", "exec machine join \"$@\"".to_owned())),
            recover: None,
            tools: vec![tool],
            options: options.unwrap_or_default(),
            machines: machines.collect(),
        }
    }

    fn writer(&self) -> Writer {
        let http = console::client_builder().tls_danger_accept_invalid_certs(true);
        let http = http.build().unwrap();
        let root = self.cluster.root.clone();
        Box::new(move |origin: &str, number: usize| {
            let body = json!({ "key": key(number), "value": "eA==" });
            let request = http.post(format!("{origin}/v3/kv/put")).json(&body);
            match &root {
                Some(root) => request.header("Authorization", root.token()),
                None => request,
            }
        })
    }

    async fn state(&self) -> Option<State> {
        let leader = self.cluster.leader().await?;
        let members = self.cluster.members(&leader).await.into_iter();
        let voters = members.filter(|member| !member.is_learner);
        let voters = voters.map(|member| member.name).collect();
        Some(State { leader, voters })
    }

    async fn lost_writes(&self, leader: &str, count: usize) -> usize {
        count_missing(count, async |number| {
            let range = json!({ "key": key(number) });
            self.cluster.call(leader, "kv/range", range).await.1["kvs"].is_array()
        })
        .await
    }

    fn kill(&mut self, name: &str) {
        self.cluster.node_mut(name).process.kill();
    }

    async fn stop(&mut self, name: &str) {
        if let Some(process) = self.process(name) {
            process.stop().await;
        }
    }

    async fn start(&mut self, name: &str) {
        self.cluster.upgrade(name, self.installed).await;
        self.wait_until_it_listens(name).await;
        self.sign_out();
    }

    async fn start_former_member(&mut self, name: &str) {
        self.cluster.restart(name);
    }

    async fn join(&mut self, name: &str, options: &str) {
        let mut words = options.split(' ').skip_while(|word| *word != "--name");
        let new_name = words.nth(1).expect(options);
        self.cluster.rename(name, new_name);
        let command = format!("etcd {options}");
        self.cluster.start_manually(new_name, &command);
        self.wait_until_it_listens(new_name).await;
        self.sign_out();
    }
}
