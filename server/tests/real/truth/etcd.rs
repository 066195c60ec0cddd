//! etcd with the settings of docs/backends/README.md.

use std::{sync::Arc, time::Duration};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use quorate_driver_api::Driver;
use quorate_drivers::{ConnectionSettings, Login};
use quorate_model::{Kind, Secret};
use quorate_test_base::wait;
use quorate_test_console::console::{self, watching};
use quorate_test_support::{
    certificates::{Certificates, SOON},
    etcd,
    etcd::{Cluster, Restore, Shape, Version, hex},
    link::Cut,
    load_balancer::LoadBalancer,
};
use serde_json::{Value, json};

use super::{
    accidents::{Accident, AccidentSubject, Roles, Writer},
    disks::Disks,
    options::Options,
    stops::StopSubject,
    subject::{Effect, Fault, Subject, tail},
};

const PASSWORD: &str = "a password of root";

pub struct Etcd {
    cluster: Cluster,
    disks: Disks,
    certificates: Option<Certificates>,
    has_authentication: bool,
    /// The address that all members announce, if they do.
    balancer: Option<LoadBalancer>,
}

pub async fn start(options: &Options) -> Etcd {
    let setting = options.setting.as_str();
    let names = ["n1", "n2", "n3"];
    let disks = Disks::new(&names, options.faults);
    let certificates = (setting == "tls").then(|| Certificates::new(&names));
    let mut shape = Shape {
        disks: Some(disks.path().to_owned()),
        ..Shape::default()
    };
    if setting == "mixed-versions" {
        shape.version = Version::V3_4;
    }
    shape.by_default = matches!(setting, "without-names" | "all-interfaces");
    if setting == "all-interfaces" {
        // Quorate finds the members at the hosts of their peer URLs, so no proxy can be there.
        shape.has_peer_proxies = false;
        shape.options = vec!["--advertise-client-urls=http://0.0.0.0:2379".to_owned()];
    }
    if let Some(certificates) = &certificates {
        let file = |ending| format!("{}/{{name}}.{ending}", certificates.path().display());
        shape.scheme = "https";
        shape.options = vec![
            format!("--cert-file={}", file("pem")),
            format!("--key-file={}", file("key")),
        ];
    }
    let mut cluster = etcd::start(shape).await;
    let has_authentication = setting == "authentication";
    if has_authentication {
        cluster.enable_authentication(PASSWORD, "unused").await;
    }
    if setting == "mixed-versions" {
        cluster.upgrade("n3", Version::V3_5).await;
    }
    let members = cluster.nodes.iter().map(|node| node.client.clone());
    let balancer = LoadBalancer::start(members).await;
    let balancer = (setting == "shared-address").then_some(balancer);
    if let Some(balancer) = &balancer {
        cluster.advertise(&balancer.address).await;
    }
    Etcd {
        balancer,
        cluster,
        disks,
        certificates,
        has_authentication,
    }
}

impl Etcd {
    fn name(&self, member: &str) -> String {
        let found = self.cluster.nodes.iter().find(|node| node.id == member);
        found.unwrap().name.clone()
    }

    /// Waits until a member without data has got the log again, or has crashed.
    async fn catches_up(&mut self, member: &str) -> bool {
        let name = self.name(member);
        let limit = wait::seconds(60).every_ms(100);
        wait::for_ok("it catches up", limit, async || {
            if !self.cluster.runs(&name) {
                return Ok(false);
            }
            let mut newest = None;
            for voter in self.voters() {
                newest = newest.max(self.last_index(&voter).await);
            }
            if newest.is_some() && self.last_index(member).await >= newest {
                return Ok(true);
            }
            Err(self.logs())
        })
        .await
    }

    fn restart(&mut self, name: &str) {
        self.cluster.node_mut(name).process.kill();
        self.cluster.restart(name);
    }

    /// Restores all members from a snapshot that lacks the writes of some seconds.
    async fn restore(&mut self, restore: Restore) {
        let snapshot = self.cluster.save_snapshot("n1");
        tokio::time::sleep(Duration::from_secs(5)).await;
        self.cluster.restore_all(&snapshot, restore).await;
    }

    /// Makes the leader the only voter. The former voters return and cannot reach it, or they would exit.
    async fn split_by_forced_recovery(&mut self, roles: Roles) {
        let name = |member: usize| self.cluster.nodes[member].name.clone();
        let survivor = name(roles.leader);
        let former = roles.followers.map(name);
        for name in &former {
            self.cluster.node_mut(name).process.kill();
        }
        tokio::time::sleep(Duration::from_secs(3)).await;
        let options = &mut self.cluster.shape.options;
        options.push("--force-new-cluster".to_owned());
        self.restart(&survivor);
        self.cluster.shape.options.pop();
        self.cluster.settled_leader().await;
        tokio::time::sleep(Duration::from_secs(3)).await;
        self.cluster.partition(&survivor);
        for name in &former {
            self.cluster.restart(name);
        }
    }
}

impl Subject for Etcd {
    const NAME: &'static str = "etcd";
    const KIND: Kind = Kind::Etcd;

    fn seeds(&self) -> Vec<String> {
        match &self.balancer {
            Some(balancer) => vec![balancer.address.clone()],
            None => self
                .cluster
                .nodes
                .iter()
                .map(|node| node.client.clone())
                .collect(),
        }
    }

    fn driver(&self, seeds: Vec<String>) -> Arc<dyn Driver> {
        let authority = self.certificates.as_ref().map(Certificates::authority);
        let login = self.has_authentication.then(|| Login {
            username: "root".to_owned(),
            password: Secret::new(PASSWORD),
        });
        let connection = ConnectionSettings {
            ca_pem: authority.map(|pem| pem.into_bytes().into()),
            login,
            ..watching::connection(Kind::Etcd, seeds)
        };
        quorate_drivers::connect(connection).unwrap()
    }

    fn effect(&self, fault: Fault, _is_leader: bool) -> Option<Effect> {
        let can_partition = self.cluster.shape.has_peer_proxies;
        match fault {
            Fault::CutOff | Fault::CannotSend | Fault::CannotReceive if !can_partition => None,
            Fault::Kill
            | Fault::Freeze
            | Fault::CutOff
            | Fault::CannotSend
            | Fault::CannotReceive => Some(Effect::Absent),
            // The moved member reaches the others, and they respond over its own connections.
            Fault::Move | Fault::Restart => Some(Effect::Returns),
            // A former leader gets the log from the next one; a follower crashes at each heartbeat.
            Fault::LoseDisk => Some(Effect::Uncertain),
            // The members connect without TLS, but Quorate may not reach this one.
            Fault::CertificateEnds => self.certificates.as_ref().map(|_| Effect::Uncertain),
            Fault::FullDisk => Some(Effect::Absent),
            Fault::SlowDisk => Some(Effect::Uncertain),
            Fault::FullAuditDisk => None,
        }
    }

    fn voters(&self) -> Vec<String> {
        self.cluster
            .nodes
            .iter()
            .map(|node| node.id.clone())
            .collect()
    }

    async fn inject(&mut self, member: &str, fault: Fault) {
        let name = self.name(member);
        match fault {
            Fault::Kill => self.cluster.node_mut(&name).process.kill(),
            Fault::Freeze => self.cluster.node(&name).process.freeze(),
            Fault::CutOff => self.cluster.partition(&name),
            Fault::CannotSend => {
                self.cluster.network.cut_traffic(member, Cut::Sent);
                // Nothing but an entry without an acknowledgement shows this fault.
                let _ = tokio::time::timeout(Duration::from_secs(2), self.write(100)).await;
            }
            Fault::CannotReceive => self.cluster.network.cut_traffic(member, Cut::Received),
            Fault::Move => self.cluster.move_peer(&name),
            Fault::LoseDisk => self.cluster.lose_disk(&name),
            Fault::FullDisk => self.disks.fill(&name),
            Fault::SlowDisk => {
                let process = self.cluster.node(&name).process.pid().unwrap();
                self.disks.slow_down(process, "fsync,fdatasync");
            }
            Fault::CertificateEnds => {
                let certificates = self.certificates.as_ref().unwrap();
                certificates.issue(&name, Some(SOON));
                self.restart(&name);
            }
            Fault::Restart => self.restart(&name),
            Fault::FullAuditDisk => unreachable!(),
        }
    }

    async fn recover(&mut self, member: &str, fault: Fault) {
        let name = self.name(member);
        match fault {
            Fault::Kill => self.cluster.restart(&name),
            Fault::Freeze => self.cluster.node(&name).process.thaw(),
            Fault::CutOff | Fault::CannotSend | Fault::CannotReceive => {
                self.cluster.network.repair();
            }
            Fault::Move => self.cluster.move_back(&name),
            Fault::LoseDisk if self.catches_up(member).await => {}
            Fault::LoseDisk => self.cluster.restore_disk(&name),
            Fault::FullDisk => {
                self.disks.free(&name);
                self.restart(&name);
            }
            Fault::SlowDisk => self.disks.speed_up(),
            // etcd reads the file for each connection.
            Fault::CertificateEnds => self.certificates.as_ref().unwrap().issue(&name, None),
            Fault::Restart | Fault::FullAuditDisk => {}
        }
    }

    async fn write(&mut self, size: usize) -> bool {
        let Some(leader) = self.cluster.leader().await else {
            return false;
        };
        self.cluster.put(&leader, "truth", size).await.0 == 200
    }

    async fn last_index(&self, member: &str) -> Option<u64> {
        let status = self.cluster.status(&self.name(member)).await?;
        status["raftIndex"].as_str()?.parse().ok()
    }

    fn logs(&self) -> String {
        let logs = self
            .cluster
            .nodes
            .iter()
            .map(|node| tail(&node.process.log()));
        logs.collect()
    }

    async fn configured(&self, working: &str) -> Vec<String> {
        let name = self.name(working);
        let list = self.cluster.call(&name, "cluster/member/list", json!({}));
        let (_, list) = list.await;
        let members = list["members"].as_array().cloned().unwrap_or_default();
        let voters = members.iter().filter(|member| member["isLearner"] != true);
        voters.map(|member| hex(&member["ID"])).collect()
    }
}

impl StopSubject for Etcd {
    fn cut_link(&self, from: &str, to: &str) {
        self.cluster.network.cut_link(from, to);
    }

    async fn writes_at(&self, member: &str) -> bool {
        let name = self.name(member);
        // A write that was passed on to the dead leader would wait for seven seconds.
        let write =
            tokio::time::timeout(Duration::from_secs(2), self.cluster.put(&name, "truth", 1));
        write.await.is_ok_and(|(status, _)| status == 200)
    }
}

impl AccidentSubject for Etcd {
    fn writer(&self, member: usize) -> Option<Writer> {
        let url = format!("{}/v3/kv/put", self.cluster.nodes[member].client);
        let http = console::client();
        Some(Box::new(move |key: &str| {
            let body = json!({ "key": STANDARD.encode(key), "value": "eA==" });
            http.post(&url).json(&body)
        }))
    }

    async fn has_write(&self, member: usize, key: &str, _acknowledged: u64) -> bool {
        let name = &self.cluster.nodes[member].name;
        let range = json!({ "key": STANDARD.encode(key), "serializable": true });
        self.cluster.call(name, "kv/range", range).await.1["kvs"].is_array()
    }

    async fn stage(&mut self, accident: Accident, roles: Roles) -> Option<Value> {
        match accident {
            Accident::Restored => self.restore(Restore::SameIds).await,
            Accident::RestoredWithNewIds => self.restore(Restore::NewIds).await,
            Accident::RestoredSeparately => self.restore(Restore::EachAlone).await,
            Accident::FormerVotersReturn => self.split_by_forced_recovery(roles).await,
            _ => unreachable!(),
        }
        // Accepting one side would hide that the others take writes.
        let splits = [Accident::RestoredSeparately, Accident::FormerVotersReturn];
        splits
            .contains(&accident)
            .then(|| json!({ "action": "accept_cluster" }))
    }
}
