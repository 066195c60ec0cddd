//! Restores all members from one snapshot, correctly or not. For etcd 3.6 without TLS and passwords.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use quorate_test_base::tools;

use super::{CLUSTER_TOKEN, Cluster};

/// The result of a restore. The revision is that of the snapshot in each case.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Restore {
    /// One cluster. It has the same IDs as before, if no member was added after its start.
    SameIds,
    /// One cluster with new IDs.
    NewIds,
    /// Each member leads a cluster of its own, and all have the same IDs.
    EachAlone,
}

impl Cluster {
    /// Saves a snapshot of one member, and returns the file.
    pub fn save_snapshot(&self, name: &str) -> PathBuf {
        let file = self.dir().join(format!("{:x}.snap", rand::random::<u64>()));
        let mut save = Command::new(self.shape.version.etcdctl());
        save.arg(format!("--endpoints={}", self.node(name).client));
        run(save.args(["snapshot", "save"]).arg(&file));
        file
    }

    /// Kills all members, replaces their data, starts them, and waits until each has a leader.
    pub async fn restore_all(&mut self, snapshot: &Path, restore: Restore) {
        for node in &mut self.nodes {
            node.process.kill();
        }
        let token = match restore {
            Restore::SameIds => Some(CLUSTER_TOKEN.to_owned()),
            Restore::NewIds => Some(format!("restore-{:x}", rand::random::<u64>())),
            Restore::EachAlone => None,
        };
        for node in &self.nodes {
            fs::remove_dir_all(&node.data).unwrap();
            let mut command = Command::new(tools::path("etcdutl"));
            command.args(["snapshot", "restore"]).arg(snapshot);
            command.arg("--data-dir").arg(&node.data);
            if let Some(token) = &token {
                command.args([
                    format!("--name={}", node.name),
                    format!("--initial-advertise-peer-urls={}", node.peer),
                    format!("--initial-cluster={}", self.peers()),
                    format!("--initial-cluster-token={token}"),
                ]);
            }
            run(&mut command);
        }
        let names: Vec<String> = self.nodes.iter().map(|node| node.name.clone()).collect();
        for name in &names {
            self.restart(name);
        }
        for (at, name) in names.iter().enumerate() {
            let has_leader = async |cluster: &Self| {
                let status = cluster.status(name).await;
                status.is_some_and(|status| status["leader"].is_string())
            };
            self.until("a restored member has a leader", 60, has_leader)
                .await;
            self.read_id(at).await;
        }
    }
}

/// Runs a command that must succeed. Returns its output.
pub(crate) fn run(command: &mut Command) -> String {
    let output = command.output().unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{command:?}: {errors}");
    String::from_utf8(output.stdout).unwrap()
}
