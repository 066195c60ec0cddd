//! etcd with its default timings.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use quorate_test_support::{
    console,
    etcd::{self, Cluster, Shape, Version},
};
use serde_json::json;

use super::{Machine, Machines, Setup, State, Writer, count_missing};

pub struct Etcd {
    pub cluster: Cluster,
    /// The version that a member runs after its next start.
    pub installed: Version,
    /// Otherwise the configuration has no `join`, and steps print a command for etcd itself.
    pub has_join_command: bool,
}

impl Etcd {
    pub async fn new(version: Version) -> Self {
        let shape = Shape {
            version,
            has_peer_proxies: false,
            ..Shape::default()
        };
        let mut cluster = etcd::start(shape).await;
        for name in ["n4", "n5", "n6"] {
            cluster.new_member(name).await;
        }
        Self {
            cluster,
            installed: version,
            has_join_command: true,
        }
    }

    async fn wait_until_it_responds(&self, name: &str) {
        let responds = async |it: &Cluster| it.status(name).await.is_some();
        self.cluster.until("it responds", 60, responds).await;
    }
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
        Setup {
            backend: "etcd",
            kind: "etcd",
            token: None,
            data_dir: self.cluster.dir().join("{name}"),
            join: self.has_join_command.then_some("machine join {options}"),
            // The fixture adds the options that the step leaves to the administrator.
            program: Some(("etcd", "exec machine join \"$@\"".to_owned())),
            machines: machines.collect(),
        }
    }

    fn writer(&self) -> Writer {
        let http = console::client();
        Box::new(move |origin: &str, number: usize| {
            let body = json!({ "key": key(number), "value": "eA==" });
            http.post(format!("{origin}/v3/kv/put")).json(&body)
        })
    }

    async fn state(&self) -> Option<State> {
        let leader = self.cluster.leader().await?;
        let members = self.cluster.members(&leader).await.into_iter();
        let voters = members.filter(|(_, _, is_learner)| !is_learner);
        let voters = voters.map(|(_, name, _)| name).collect();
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
        self.cluster.node_mut(name).process.stop().await;
    }

    async fn start(&mut self, name: &str) {
        self.cluster.upgrade(name, self.installed).await;
        self.wait_until_it_responds(name).await;
    }

    async fn join(&mut self, name: &str, options: &str) {
        let mut words = options.split(' ').skip_while(|word| *word != "--name");
        let new_name = words.nth(1).expect(options);
        self.cluster.rename(name, new_name);
        let command = format!("etcd {options}");
        self.cluster.start_manually(new_name, &command);
        self.wait_until_it_responds(new_name).await;
    }
}
