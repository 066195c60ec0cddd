//! OpenBao with the settings of docs/backends/README.md, and Vault.

use std::{os::unix::fs::symlink, sync::Arc, time::Duration};

use quorate_driver_api::Driver;
use quorate_drivers::ConnectionSettings;
use quorate_model::{Kind, Secret};
use quorate_test_base::{tools, wait};
use quorate_test_console::console::{self, watching};
use quorate_test_support::{
    certificates::{Certificates, SOON},
    link::Cut,
    load_balancer::LoadBalancer,
    openbao::{Certificate, Cluster, Node, Seal, Shape},
};
use serde_json::{Value, json};

use super::{
    accidents::{Accident, AccidentSubject, Roles, Writer},
    disks::Disks,
    options::Options,
    stops::StopSubject,
    subject::{Effect, Fault, Subject, Times, tail},
};

/// All members need the same path, or none of them can follow the leader. It is relative to the data.
const AUDIT_LOG: &str =
    "audit \"file\" \"truth\" {\n  options {\n    file_path = \"../audit/log\"\n  }\n}\n";

pub struct Openbao {
    cluster: Cluster,
    /// A node outside the cluster with the ID of a member.
    cloned_node: Option<Node>,
    disks: Disks,
    has_audit_log: bool,
    certificates: Option<Certificates>,
    /// The path of the namespace that the test writes to; empty for the root.
    namespace: &'static str,
    /// The address that all members announce, if they do.
    balancer: Option<LoadBalancer>,
}

pub async fn start(options: &Options) -> Openbao {
    let setting = options.setting.as_str();
    let has_audit_log = setting == "audit";
    let disks = Disks::new(
        &["n1", "n2", "n3", "n1-audit", "n2-audit", "n3-audit"],
        options.faults,
    );
    let options = match setting {
        "disable-standby-reads" => "disable_standby_reads = true\n".to_owned(),
        "audit" => {
            link_audit_disks(&disks);
            AUDIT_LOG.to_owned()
        }
        "vault" => "disable_mlock = true\n".to_owned(),
        _ => String::new(),
    };
    let certificates = (setting == "tls").then(|| Certificates::new(&["n1", "n2", "n3"]));
    let certificate = certificates.as_ref().map(|folder| Certificate {
        certificate: folder.path().join("{id}.pem"),
        key: folder.path().join("{id}.key"),
        authority: folder.path().join("authority.pem"),
    });
    let shape = Shape {
        program: (setting == "vault").then(|| tools::path("vault")),
        seal: match setting {
            "shamir" | "vault" => Seal::Shamir,
            _ => Seal::Static,
        },
        certificate,
        voters: 3,
        learners: 0,
        default_timing: true,
        options,
        disks: Some(disks.path().to_owned()),
        ..Shape::default()
    };
    let mut cluster = Cluster::start_partitionable(shape).await;
    let namespace = if setting == "namespaces" { "team/" } else { "" };
    mount_store(&cluster, namespace).await;
    let balancer = LoadBalancer::start(cluster.nodes.iter().map(|node| node.api.clone())).await;
    let balancer = (setting == "shared-address").then_some(balancer);
    if let Some(balancer) = &balancer {
        cluster.advertise(&balancer.address).await;
    }
    Openbao {
        cluster,
        disks,
        has_audit_log,
        certificates,
        namespace,
        balancer,
        cloned_node: None,
    }
}

/// Creates the namespace, and the store that the test writes to.
async fn mount_store(cluster: &Cluster, namespace: &str) {
    let leader = cluster.leader().await.unwrap();
    if let Some(name) = namespace.strip_suffix('/') {
        let (status, text) = cluster
            .put(&leader, &format!("sys/namespaces/{name}"), json!({}))
            .await;
        assert_eq!(status, 200, "{text}");
    }
    let path = format!("{namespace}sys/mounts/truth");
    let (status, text) = cluster.put(&leader, &path, json!({ "type": "kv" })).await;
    assert_eq!(status, 204, "{text}");
}

/// The path of the audit log leads each member to its own disk.
fn link_audit_disks(disks: &Disks) {
    for id in ["n1", "n2", "n3"] {
        let link = disks.path().join(id).join("audit");
        symlink(format!("../{id}-audit"), link).unwrap();
    }
}

impl Subject for Openbao {
    const NAME: &'static str = "openbao";
    const KIND: Kind = Kind::Openbao;

    /// A follower notices a lost leader after up to three heartbeat timeouts of 5 s.
    fn times(&self) -> Times {
        Times {
            detection: Duration::from_secs(17),
            recovery: Duration::from_secs(30),
        }
    }

    fn seeds(&self) -> Vec<String> {
        match &self.balancer {
            Some(balancer) => vec![balancer.address.clone()],
            None => self
                .cluster
                .nodes
                .iter()
                .map(|node| node.api.clone())
                .collect(),
        }
    }

    fn driver(&self, seeds: Vec<String>) -> Arc<dyn Driver> {
        let authority = self.certificates.as_ref().map(Certificates::authority);
        let connection = ConnectionSettings {
            token: Some(Secret::new(&self.cluster.operator)),
            ca_pem: authority.map(|pem| pem.into_bytes().into()),
            ..watching::connection(self.kind(), seeds)
        };
        quorate_drivers::connect(connection).unwrap()
    }

    fn voters(&self) -> Vec<String> {
        self.cluster
            .nodes
            .iter()
            .map(|node| node.id.clone())
            .collect()
    }

    fn effect(&self, fault: Fault, _is_leader: bool) -> Option<Effect> {
        match fault {
            Fault::Kill
            | Fault::Freeze
            | Fault::CutOff
            | Fault::CannotSend
            | Fault::CannotReceive
            | Fault::Move => Some(Effect::Absent),
            // It rejoins by itself if its configuration names the leader.
            Fault::LoseDisk => Some(Effect::Uncertain),
            Fault::Restart => Some(Effect::Returns),
            Fault::FullAuditDisk if !self.has_audit_log => None,
            Fault::FullDisk => Some(Effect::Absent),
            Fault::SlowDisk | Fault::FullAuditDisk => Some(Effect::Uncertain),
            // Raft has certificates of its own, but Quorate may not reach this member.
            Fault::CertificateEnds => self.certificates.as_ref().map(|_| Effect::Uncertain),
        }
    }

    async fn inject(&mut self, member: &str, fault: Fault) {
        let network = self.cluster.network.clone().unwrap();
        let node = self.cluster.node_mut(member);
        match fault {
            Fault::Kill => node.kill(),
            Fault::LoseDisk => {
                node.kill();
                node.lose_disk();
                node.start();
            }
            Fault::Freeze => node.freeze(),
            Fault::CutOff => network.cut(member),
            Fault::CannotSend => network.cut_traffic(member, Cut::Sent),
            Fault::CannotReceive => network.cut_traffic(member, Cut::Received),
            Fault::Move => {
                node.stop().await;
                node.relocate().await;
                node.start();
            }
            Fault::FullDisk => self.disks.fill(member),
            Fault::FullAuditDisk => self.disks.fill(&format!("{member}-audit")),
            Fault::SlowDisk => self.disks.slow_down(node.pid().unwrap(), "fsync,fdatasync"),
            Fault::Restart => {
                node.stop().await;
                node.start();
            }
            Fault::CertificateEnds => {
                node.stop().await;
                let certificates = self.certificates.as_ref().unwrap();
                certificates.issue(member, Some(SOON));
                node.start();
            }
        }
    }

    async fn recover(&mut self, member: &str, fault: Fault) {
        let has_joined = fault == Fault::LoseDisk
            && matches!(self.cluster.health(member).await, Some(200 | 429));
        let network = self.cluster.network.clone().unwrap();
        let node = self.cluster.node_mut(member);
        match fault {
            Fault::Kill => node.start(),
            Fault::LoseDisk if has_joined => {}
            Fault::LoseDisk => {
                node.kill();
                node.restore_disk();
                node.start();
            }
            Fault::Freeze => node.thaw(),
            Fault::CutOff | Fault::CannotSend | Fault::CannotReceive => network.repair(),
            Fault::Move => {
                node.stop().await;
                node.move_back();
                node.start();
            }
            Fault::FullDisk => {
                self.disks.free(member);
                node.kill();
                node.start();
            }
            Fault::FullAuditDisk => self.disks.free(&format!("{member}-audit")),
            Fault::SlowDisk => self.disks.speed_up(),
            Fault::CertificateEnds => {
                node.stop().await;
                self.certificates.as_ref().unwrap().issue(member, None);
                node.start();
            }
            Fault::Restart => {}
        }
    }

    /// A standby calls the leader over gRPC, whose pauses between attempts grow with the length of a partition.
    async fn is_reported_unhealthy(&self, member: &str) -> bool {
        let Some(leader) = self.cluster.leader().await else {
            return false;
        };
        let path = "sys/storage/raft/autopilot/state";
        let (_, state) = self.cluster.get(&leader, path).await;
        state["data"]["servers"][member]["healthy"] == false
    }

    async fn write(&mut self, size: usize) -> bool {
        let Some(leader) = self.cluster.leader().await else {
            return false;
        };
        let body = json!({ "value": "x".repeat(size) });
        let path = format!("{}truth/value", self.namespace);
        self.cluster.put(&leader, &path, body).await.0 == 204
    }

    async fn last_index(&self, member: &str) -> Option<u64> {
        let (_, status) = self.cluster.get(member, "sys/leader").await;
        status["raft_committed_index"].as_u64()
    }

    fn logs(&self) -> String {
        self.cluster
            .nodes
            .iter()
            .map(|node| tail(&node.log()))
            .collect()
    }

    async fn configured(&self, working: &str) -> Vec<String> {
        let members = self.cluster.members(working).await.into_iter();
        members
            .filter(|(_, votes)| *votes)
            .map(|(id, _)| id)
            .collect()
    }
}

impl StopSubject for Openbao {
    fn cut_link(&self, from: &str, to: &str) {
        self.cluster.network.as_ref().unwrap().cut_link(from, to);
    }

    async fn writes_at(&self, member: &str) -> bool {
        let body = json!({ "value": "x" });
        self.cluster.put(member, "truth/value", body).await.0 == 204
    }
}

impl AccidentSubject for Openbao {
    fn kind(&self) -> Kind {
        match self.cluster.shape.program {
            Some(_) => Kind::Vault,
            None => Kind::Openbao,
        }
    }

    fn writer(&self, member: usize) -> Option<Writer> {
        let api = self.cluster.nodes[member].api.clone();
        let http = console::client();
        let token = self.cluster.root.clone();
        Some(Box::new(move |key: &str| {
            let request = http.put(format!("{api}/v1/truth/{key}"));
            let request = request.header("X-Vault-Token", &token);
            request.json(&json!({ "value": "x" }))
        }))
    }

    /// A Vault standby forwards the read, which needs an unsealed node that reaches its leader.
    async fn has_write(&self, member: usize, key: &str, _acknowledged: u64) -> bool {
        let id = &self.cluster.nodes[member].id;
        self.cluster.get(id, &format!("truth/{key}")).await.0 == 200
    }

    /// Does not wait for the node's health, which may depend on a leader.
    async fn unseal(&self, member: usize) -> bool {
        let id = &self.cluster.nodes[member].id;
        let unsealed = wait::try_for_ok("it is unsealed", 60, async || {
            let key = json!({ "key": self.cluster.unseal_key });
            let (_, status) = self.cluster.put(id, "sys/unseal", key).await;
            (status["sealed"] == false).then_some(()).ok_or(())
        });
        unsealed.await.is_ok()
    }

    async fn stage(&mut self, accident: Accident, roles: Roles) -> Option<Value> {
        let [first, second] = roles.followers;
        match accident {
            Accident::Cloned => {
                self.cluster.nodes[second].kill();
                let address = self.start_clone(first);
                return Some(json!({ "action": "add_learner", "address": address }));
            }
            Accident::Restored => {
                let snapshot = self.cluster.save_snapshot().await;
                tokio::time::sleep(Duration::from_secs(2)).await;
                self.cluster.restore_snapshot(snapshot).await;
            }
            Accident::FormerVoterReturns => self.force_recovery(roles, &[first]).await,
            Accident::FormerVotersReturn => self.force_recovery(roles, &[first, second]).await,
            _ => unreachable!(),
        }
        None
    }
}

impl Openbao {
    /// Starts an empty node with the ID of a member, and returns its API address.
    fn start_clone(&mut self, member: usize) -> String {
        let shape = Shape {
            disks: None,
            ..self.cluster.shape.clone()
        };
        let original = &self.cluster.nodes[member];
        let dir = self.disks.path().join("clone");
        let node = Node::new(&original.program, &dir, &original.id, &shape);
        let node = self.cloned_node.insert(node);
        node.start();
        node.api.clone()
    }

    /// Makes the leader the only voter. After some writes, these former voters return.
    async fn force_recovery(&mut self, roles: Roles, returning: &[usize]) {
        for member in roles.followers {
            self.cluster.nodes[member].kill();
        }
        let survivor = self.cluster.nodes[roles.leader].id.clone();
        self.cluster.recover_alone(&survivor).await;
        tokio::time::sleep(Duration::from_secs(6)).await;
        for member in returning {
            self.cluster.nodes[*member].start();
            assert!(self.unseal(*member).await, "it stays sealed");
        }
    }
}
