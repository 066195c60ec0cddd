//! Restarts a member with another peer address, without its data or with different data.

use std::fs;

use quorate_test_base::ports;
use serde_json::json;

use super::{Cluster, Process, Version};

impl Cluster {
    /// Restarts a member with its data at a peer address that the others do not know.
    pub fn move_peer(&mut self, name: &str) {
        let node = self.node_mut(name);
        node.process.kill();
        node.previous_address = Some(std::mem::replace(
            &mut node.listens,
            format!("http://127.0.0.1:{}", ports::reserve()),
        ));
        self.restart(name);
    }

    /// The peer address on which a member listens now.
    pub fn listening_peer_url(&self, name: &str) -> &str {
        &self.node(name).listens
    }

    pub fn move_back(&mut self, name: &str) {
        let node = self.node_mut(name);
        node.process.kill();
        node.listens = node.previous_address.take().expect("it has moved");
        self.restart(name);
    }

    /// Restarts a member with an empty data directory.
    pub fn lose_disk(&mut self, name: &str) {
        let node = self.node_mut(name);
        node.process.kill();
        let saved = node.data.with_extension("kept");
        let _ = fs::remove_dir_all(&saved);
        fs::rename(&node.data, saved).unwrap();
        self.restart(name);
    }

    pub fn runs(&mut self, name: &str) -> bool {
        self.node_mut(name).process.runs()
    }

    /// Restarts a member with the data that it lost.
    pub fn restore_disk(&mut self, name: &str) {
        let node = self.node_mut(name);
        node.process.kill();
        let _ = fs::remove_dir_all(&node.data);
        fs::rename(node.data.with_extension("kept"), &node.data).unwrap();
        self.restart(name);
    }

    /// Restarts the members one by one, so that all of them announce `address` to clients.
    pub async fn advertise(&mut self, address: &str) {
        self.shape.options = vec![format!("--advertise-client-urls={address}")];
        let names: Vec<String> = self.nodes.iter().map(|node| node.name.clone()).collect();
        for name in &names {
            self.node_mut(name).process.kill();
            self.restart(name);
            self.settled_leader().await;
        }
        // Until then, Quorate could learn the former address of a member, which still works.
        for name in &names {
            let is_listed = async |cluster: &Self| {
                let (_, list) = cluster.call(name, "cluster/member/list", json!({})).await;
                list.to_string().matches(address).count() == names.len()
            };
            self.until("all members announce it", 60, is_listed).await;
        }
    }

    /// Raises the alarm that a member raises when its store is full.
    pub async fn raise_space_alarm(&self, name: &str) {
        let id = &self.status(name).await.unwrap()["header"]["member_id"];
        let alarm = json!({ "action": "ACTIVATE", "alarm": "NOSPACE", "memberID": id });
        let (status, response) = self.call(name, "maintenance/alarm", alarm).await;
        assert_eq!(status, 200, "{response}");
    }

    /// Restarts a member with another version and its data.
    pub async fn upgrade(&mut self, name: &str, version: Version) {
        let program = version.program();
        let log = self.dir().join(format!("{name}-upgraded.log"));
        let node = self.node_mut(name);
        node.process.kill();
        node.process = Process::new(&program, log);
        self.restart(name);
    }

    /// Restarts a member with data that differs from that of the others: its last change has a higher
    /// revision.
    pub async fn damage_data(&mut self, name: &str) {
        let status = self.status(name).await.unwrap();
        let revision = status["header"]["revision"].as_str().unwrap();
        let revision: u64 = revision.parse().unwrap();
        self.replace_in_store(name, &key(revision), &key(revision + 5))
            .await;
    }

    /// Waits until the store of a member contains `old`, and restarts the member with `new` in its place.
    pub async fn replace_in_store(&mut self, name: &str, old: &[u8], new: &[u8]) {
        let store = self.node(name).data.join("member/snap/db");
        self.until("the last change is stored", 10, async |_| {
            !find(&fs::read(&store).unwrap(), old).is_empty()
        })
        .await;
        self.node_mut(name).process.kill();
        let mut bytes = fs::read(&store).unwrap();
        for at in find(&bytes, old) {
            bytes[at..at + old.len()].copy_from_slice(new);
        }
        fs::write(&store, bytes).unwrap();
        self.restart(name);
    }
}

/// The key under which etcd stores the change with this revision.
fn key(revision: u64) -> [u8; 17] {
    let mut key = [0; 17];
    key[..8].copy_from_slice(&revision.to_be_bytes());
    key[8] = b'_';
    key
}

fn find(bytes: &[u8], part: &[u8]) -> Vec<usize> {
    let windows = bytes.windows(part.len()).enumerate();
    let found = windows.filter(|(_, window)| *window == part);
    found.map(|(at, _)| at).collect()
}
