//! One `bao` process: its configuration, lifecycle and faults.

use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    process::Command,
};

use quorate_test_base::{ports, process::Process};
use rustix::process::Signal;

use super::{Certificate, NodeIds, Shape, partition::NetworkPartition};

/// The seal type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Seal {
    /// The node unseals itself: by a key in the configuration, unless `Shape::options` has a seal.
    Static,
    /// Unsealed manually.
    Shamir,
}

pub struct Node {
    pub id: String,
    /// The API address.
    pub api: String,
    /// The cluster address, as `host:port`.
    pub cluster: String,
    pub program: PathBuf,
    dir: PathBuf,
    config: PathBuf,
    process: Process,
    listens: Ports,
    /// The ports and the cluster address before it moved.
    previous_location: Option<(Ports, String)>,
    /// The API address that it reports instead of `api`.
    advertised: Option<String>,
    /// Lines of its configuration file. Changes apply from its next start on.
    pub options: String,
    /// Like `options`, within the block `storage`.
    pub storage: String,
    /// The API addresses at which it tries to join while it has no data.
    pub retry_join: Vec<String>,
    pub joins_as_learner: bool,
    /// The IDs in Raft that it had in earlier runs.
    former_ids: Vec<String>,
    network: Option<NetworkPartition>,
    certificate: Option<Certificate>,
}

/// The ports of a node.
#[derive(Clone, Copy, Debug)]
struct Ports {
    api: u16,
    cluster: u16,
}

impl Ports {
    fn free() -> Self {
        Self {
            api: ports::reserve(),
            cluster: ports::reserve(),
        }
    }

    fn api(self, tls: bool) -> String {
        let scheme = if tls { "https" } else { "http" };
        format!("{scheme}://127.0.0.1:{}", self.api)
    }

    fn cluster(self) -> String {
        format!("127.0.0.1:{}", self.cluster)
    }
}

impl Node {
    pub fn new(program: &Path, dir: &Path, id: &str, shape: &Shape) -> Self {
        let dir = std::path::absolute(dir).unwrap();
        let data = match &shape.disks {
            Some(disks) => disks.join(id).join("data"),
            None => dir.join(id),
        };
        let listens = Ports::free();
        let mut options = shape.options.clone();
        if shape.node_id_header {
            options += "enable_response_header_raft_node_id = true\n";
        }
        if shape.seal == Seal::Static && !options.contains("seal \"") {
            let key = "0f1e2d3c4b5a69788796a5b4c3d2e1f00f1e2d3c4b5a69788796a5b4c3d2e1f0";
            options += &format!(
                "seal \"static\" {{\n  current_key_id = \"t1\"\n  current_key = \"{key}\"\n}}\n"
            );
        }
        let mut storage = format!("  path = \"{}\"\n", data.display());
        if shape.node_ids == NodeIds::Fixed {
            storage += &format!("  node_id = \"{id}\"\n");
        }
        if !shape.default_timing {
            storage += "  performance_multiplier = 1\n  autopilot_update_interval = \"100ms\"\n  \
                        autopilot_reconcile_interval = \"300ms\"\n";
        }
        Self {
            id: id.to_owned(),
            api: listens.api(shape.certificate.is_some()),
            cluster: listens.cluster(),
            program: program.to_owned(),
            dir: data,
            config: dir.join(format!("{id}.hcl")),
            process: Process::new(program, dir.join(format!("{id}.log"))),
            listens,
            previous_location: None,
            advertised: None,
            options,
            storage,
            retry_join: Vec::new(),
            joins_as_learner: false,
            former_ids: Vec::new(),
            network: None,
            certificate: shape.certificate.clone(),
        }
    }

    /// The UUID that it has generated, or else its name in the test.
    #[must_use]
    pub fn raft_id(&self) -> String {
        fs::read_to_string(self.dir.join("node-id")).unwrap_or_else(|_| self.id.clone())
    }

    /// Whether this is its name in the test, one of its addresses, or an ID that it has or had.
    #[must_use]
    pub fn is_known_as(&self, name: &str) -> bool {
        let names = [&self.id, &self.api, &self.cluster];
        let mut names = names.into_iter().chain(&self.former_ids);
        names.any(|known| known == name) || self.raft_id() == name
    }

    fn join_settings(&self) -> String {
        let mut lines = String::new();
        for address in &self.retry_join {
            lines += &format!("  retry_join {{\n    leader_api_addr = \"{address}\"\n");
            if let Some(files) = &self.certificate {
                lines += &format!(
                    "    leader_ca_cert_file = \"{}\"\n",
                    files.authority.display()
                );
            }
            lines += "  }\n";
        }
        if self.joins_as_learner && !lines.is_empty() {
            lines += "  retry_join_as_non_voter = true\n";
        }
        lines
    }

    /// Gives the node another ID in Raft than its name in the test.
    pub fn with_node_id(mut self, node_id: &str) -> Self {
        let line = |id: &str| format!("node_id = \"{id}\"");
        self.storage = self.storage.replace(&line(&self.id), &line(node_id));
        self
    }

    /// Puts a proxy in front of the cluster address, so that tests can partition the node.
    pub async fn behind_proxy(mut self, network: &NetworkPartition) -> Self {
        self.cluster = network.peer_proxy(self.cluster.clone(), &self.id).await;
        self.network = Some(network.clone());
        self
    }

    /// From its next start on, a stopped node runs this program.
    pub fn set_program(&mut self, program: &Path) {
        assert!(!self.runs(), "{} still runs", self.id);
        program.clone_into(&mut self.program);
        self.process = Process::new(program, self.config.with_extension("log"));
    }

    /// From its next start on, the node reports `address` as its API address.
    pub fn advertise(&mut self, address: &str) {
        self.advertised = Some(address.to_owned());
    }

    /// Moves a stopped node with its data to free ports, like a restarted Kubernetes pod.
    pub async fn relocate(&mut self) {
        assert!(!self.runs(), "{} still runs", self.id);
        let ports = Ports::free();
        let cluster = match &self.network {
            Some(network) => network.peer_proxy(ports.cluster(), &self.id).await,
            None => ports.cluster(),
        };
        self.previous_location = Some((self.listens, self.cluster.clone()));
        self.set_ports(ports, cluster);
    }

    pub fn move_back(&mut self) {
        assert!(!self.runs(), "{} still runs", self.id);
        let (ports, cluster) = self.previous_location.take().expect("it has moved");
        self.set_ports(ports, cluster);
    }

    fn set_ports(&mut self, ports: Ports, cluster: String) {
        self.api = ports.api(self.certificate.is_some());
        self.cluster = cluster;
        self.listens = ports;
    }

    /// The `path` of its Raft storage.
    #[must_use]
    pub fn data_dir(&self) -> &Path {
        &self.dir
    }

    /// Removes the data of a stopped node, until `restore_disk`.
    pub fn lose_disk(&self) {
        assert!(!self.runs(), "{} still runs", self.id);
        let saved = self.dir.with_extension("kept");
        let _ = fs::remove_dir_all(&saved);
        fs::rename(&self.dir, saved).unwrap();
    }

    /// Restores the data that `lose_disk` removed.
    pub fn restore_disk(&self) {
        let _ = fs::remove_dir_all(&self.dir);
        fs::rename(self.dir.with_extension("kept"), &self.dir).unwrap();
    }

    /// Deletes the data of a stopped node.
    pub fn delete_data(&self) {
        assert!(!self.runs(), "{} still runs", self.id);
        fs::remove_dir_all(&self.dir).unwrap();
    }

    fn configuration(&self) -> String {
        let Ports { api, cluster } = self.listens;
        let advertised = self.advertised.as_ref().unwrap_or(&self.api);
        let tls = match &self.certificate {
            None => "tls_disable = true".to_owned(),
            Some(files) => format!(
                "tls_cert_file = \"{}\"\n  tls_key_file = \"{}\"",
                files.certificate.display(),
                files.key.display()
            ),
        };
        let configuration = format!(
            "listener \"tcp\" {{\n  address = \"127.0.0.1:{api}\"\n  \
             cluster_address = \"127.0.0.1:{cluster}\"\n  {tls}\n}}\n\
             api_addr = \"{advertised}\"\ncluster_addr = \"https://{}\"\n\
             {}storage \"raft\" {{\n{}{}}}\n",
            self.cluster,
            self.options,
            self.storage,
            self.join_settings()
        );
        configuration.replace("{id}", &self.id)
    }

    pub fn start(&mut self) {
        fs::create_dir_all(&self.dir).unwrap();
        fs::write(&self.config, self.configuration()).unwrap();
        self.process.start_with(|command| {
            command
                .arg("server")
                .arg(format!("-config={}", self.config.display()))
                .env("HOME", self.config.parent().unwrap())
                // Relative paths in the configuration are replicated, and each node has its own file.
                .current_dir(&self.dir)
        });
        if let Some(network) = &self.network {
            network.set_owner(self.process.pid().unwrap(), &self.id);
        }
    }

    /// The process id while the node runs.
    #[must_use]
    pub fn pid(&self) -> Option<u32> {
        self.process.pid()
    }

    /// Whether the node was started and not stopped since.
    #[must_use]
    pub fn runs(&self) -> bool {
        self.pid().is_some()
    }

    /// Stops the process: it accepts connections and never responds.
    pub fn freeze(&self) {
        self.process.freeze();
    }

    pub fn thaw(&self) {
        self.process.thaw();
    }

    /// Fills the disk of the audit device, if its path is `audit.log`.
    pub fn fill_audit_disk(&self) {
        self.replace_audit_log(|log| std::os::unix::fs::symlink("/dev/full", log).unwrap());
    }

    /// The number of lines in the log of the audit device, if its path is `audit.log`.
    pub fn audit_lines(&self) -> usize {
        let log = fs::read_to_string(self.dir.join("audit.log")).unwrap();
        log.lines().count()
    }

    /// Makes writes to the audit device block while the returned file is open.
    #[must_use]
    pub fn block_audit_device(&self) -> File {
        self.replace_audit_log(|log| {
            let created = Command::new("mkfifo").arg(log).status();
            assert!(created.unwrap().success());
        });
        let open = File::options()
            .read(true)
            .write(true)
            .open(self.dir.join("audit.log"));
        open.unwrap()
    }

    pub fn free_audit_disk(&self) {
        self.replace_audit_log(|log| drop(File::create(log).unwrap()));
    }

    fn replace_audit_log(&self, create: impl Fn(&Path)) {
        let log = self.dir.join("audit.log");
        fs::remove_file(&log).unwrap();
        create(&log);
        // Makes the node open its log files again.
        self.process.signal(Signal::HUP);
    }

    pub fn kill(&mut self) {
        self.former_ids.push(self.raft_id());
        self.process.kill();
    }

    /// Sends SIGTERM, and SIGKILL after 10 s.
    pub async fn stop(&mut self) {
        self.former_ids.push(self.raft_id());
        self.process.stop().await;
    }

    /// The log output so far.
    #[must_use]
    pub fn log(&self) -> String {
        self.process.log()
    }
}
