//! OpenBao and Vault.

use std::path::{Path, PathBuf};

use quorate_test_base::tools;
use quorate_test_console::console;
use quorate_test_support::openbao::{Cluster, NodeIds, Seal, Shape};
use serde_json::json;

use super::{Machine, Machines, Setup, State, Writer, count_missing};

pub struct Openbao {
    pub cluster: Cluster,
    /// The program that a node runs after its next start.
    pub installed: PathBuf,
    /// `bao` or `vault`.
    command: &'static str,
}

impl Openbao {
    /// With the default timings.
    pub async fn new(command: &'static str, program: PathBuf, seal: Seal) -> Self {
        let shape = Shape {
            seal,
            default_timing: true,
            ..Shape::default()
        };
        Self::with_shape(command, program, shape).await
    }

    /// With fast elections, and a Shamir seal that needs two keys. `command` is `bao` or `vault`.
    pub async fn for_recovery(command: &'static str, seal: Seal) -> Self {
        let shape = Shape {
            seal,
            threshold: 2,
            ..Shape::default()
        };
        Self::with_shape(command, tools::path(command), shape).await
    }

    pub async fn with_shape(command: &'static str, program: PathBuf, shape: Shape) -> Self {
        // Vault does not start without a choice about mlock.
        let options = if command == "vault" {
            "disable_mlock = true\n"
        } else {
            ""
        };
        let shape = Shape {
            program: Some(program.clone()),
            learners: 0,
            options: format!("{options}{}", shape.options),
            ..shape
        };
        let mut cluster = Cluster::start(shape).await;
        let leader = cluster.leader().await.unwrap();
        let store = json!({ "type": "kv" });
        let (status, text) = cluster.put(&leader, "sys/mounts/plans", store).await;
        assert_eq!(status, 204, "{text}");
        // On real machines the path is the same everywhere. Here it contains the member's name.
        for node in cluster
            .nodes
            .iter()
            .filter(|_| cluster.shape.node_ids == NodeIds::Random)
        {
            let by_id = folder(&cluster).join(node.raft_id());
            std::os::unix::fs::symlink(node.data_dir(), by_id).unwrap();
        }
        for id in ["n4", "n5"] {
            cluster.spare(id).await;
        }
        Self {
            cluster,
            installed: program,
            command,
        }
    }

    /// Runs the real program. It asks for an unseal key only on a terminal, so this runs such a command once
    /// for each key. There is no default address: a command must name its node.
    fn script(&self) -> String {
        let program = &self.installed;
        let keys = self.cluster.unseal_keys().join(" ");
        format!(
            "for last; do :; done\n\
             case \"$2 $last\" in 'unseal unseal' | 'unseal -'*)\n\
             for key in {keys}; do {program:?} \"$@\" $key || exit; done\n\
             exit 0\n\
             esac\n\
             exec {program:?} \"$@\""
        )
    }
}

fn folder(cluster: &Cluster) -> &Path {
    cluster.nodes[0].data_dir().parent().unwrap()
}

impl Machines for Openbao {
    fn setup(&self) -> Setup {
        let kind = match self.command {
            "vault" => "vault",
            _ => "openbao",
        };
        let nodes = self.cluster.nodes.iter();
        let machines = nodes.map(|node| Machine::at(&node.id, node.api.clone()));
        Setup {
            backend: kind,
            kind,
            token: Some(self.cluster.operator.clone()),
            data_dir: folder(&self.cluster).join("{name}"),
            join: Some("machine join"),
            program: Some((self.command, self.script())),
            machines: machines.collect(),
            ..Setup::default()
        }
    }

    fn writer(&self) -> Writer {
        let http = console::client();
        let token = self.cluster.root.clone();
        Box::new(move |origin: &str, number: usize| {
            let request = http.put(format!("{origin}/v1/plans/key-{number}"));
            let request = request.header("X-Vault-Token", &token);
            request.json(&json!({ "value": "x" }))
        })
    }

    async fn state(&self) -> Option<State> {
        let leader = self.cluster.leader().await?;
        let members = self.cluster.members(&leader).await.into_iter();
        let voters = members.filter_map(|(id, votes)| votes.then_some(id));
        let voters = voters.collect();
        Some(State { leader, voters })
    }

    async fn lost_writes(&self, leader: &str, count: usize) -> usize {
        count_missing(count, async |number| {
            let path = format!("plans/key-{number}");
            self.cluster.get(leader, &path).await.0 == 200
        })
        .await
    }

    fn machine_of(&self, member: &str) -> String {
        let node = self
            .cluster
            .nodes
            .iter()
            .find(|node| node.is_known_as(member));
        node.map_or(member, |node| &node.id).to_owned()
    }

    fn member_on(&self, machine: &str) -> String {
        self.cluster.node(machine).raft_id()
    }

    fn configure_as_learner(&mut self, name: &str) -> bool {
        let node = self.cluster.node_mut(name);
        node.joins_as_learner = true;
        !node.retry_join.is_empty()
    }

    fn kill(&mut self, name: &str) {
        self.cluster.node_mut(name).kill();
    }

    async fn stop(&mut self, name: &str) {
        self.cluster.node_mut(name).stop().await;
    }

    async fn start(&mut self, name: &str) {
        let node = self.cluster.node_mut(name);
        if !node.runs() {
            node.set_program(&self.installed);
            node.start();
        }
        self.cluster.wait_for_response(name).await;
    }
}
