//! Simulates network partitions with a proxy in front of each cluster address. The traffic is
//! encrypted and contains no node id, so the proxy identifies the sender by the process that owns
//! the socket.

use std::{
    collections::BTreeMap,
    fs,
    net::SocketAddr,
    sync::{Arc, Mutex},
};

use tokio::{
    net::{TcpListener, TcpStream},
    sync::watch,
};

use crate::link::{Cut, Cuts, Link};

/// The nodes that are partitioned from all others. Clients still reach them.
#[derive(Clone, Default)]
pub struct NetworkPartition {
    cuts: watch::Sender<Cuts>,
    processes: Arc<Mutex<BTreeMap<u32, String>>>,
}

impl NetworkPartition {
    /// Drops all traffic from and to this node.
    pub fn cut(&self, id: &str) {
        self.cut_traffic(id, Cut::Everything);
    }

    /// Drops this traffic of the node.
    pub fn cut_traffic(&self, id: &str, cut: Cut) {
        self.cuts.send_modify(|cuts| {
            cuts.members.insert(id.to_owned(), cut);
        });
    }

    /// Drops what one member sends to another.
    pub fn cut_link(&self, from: &str, to: &str) {
        self.cuts.send_modify(|cuts| {
            cuts.links.insert((from.to_owned(), to.to_owned()));
        });
    }

    pub fn repair(&self) {
        self.cuts.send_modify(Cuts::clear);
    }

    /// Starts a proxy for `target` (`host:port`), where `owner` listens. Returns the address of the
    /// proxy.
    pub async fn peer_proxy(&self, target: String, owner: &str) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let network = self.clone();
        let owner = owner.to_owned();
        tokio::spawn(async move {
            while let Ok((near, from)) = listener.accept().await {
                let network = network.clone();
                let target = target.clone();
                let owner = owner.clone();
                tokio::spawn(async move { network.forward(near, from, target, owner).await });
            }
        });
        address.to_string()
    }

    pub fn set_owner(&self, pid: u32, id: &str) {
        self.processes.lock().unwrap().insert(pid, id.to_owned());
    }

    async fn forward(&self, near: TcpStream, from: SocketAddr, target: String, owner: String) {
        // Closes connections of unknown processes. Nodes try again.
        if let Some(dialer) = self.sender(from) {
            let link = Link {
                dialer: Some(dialer),
                owner: Arc::new(Mutex::new(Some(owner))),
            };
            link.forward(near, Vec::new(), target, self.cuts.subscribe())
                .await;
        }
    }

    /// The node whose process owns the other end of a connection from `from`.
    fn sender(&self, from: SocketAddr) -> Option<String> {
        let socket = format!("socket:[{}]", inode(from)?);
        let processes = self.processes.lock().unwrap().clone();
        let has_socket = |pid: &u32| {
            let open = fs::read_dir(format!("/proc/{pid}/fd"));
            let mut files = open.into_iter().flatten().flatten();
            files.any(|file| {
                fs::read_link(file.path()).is_ok_and(|target| target.as_os_str() == socket.as_str())
            })
        };
        let mut found = processes.into_iter().filter(|(pid, _)| has_socket(pid));
        found.next().map(|(_, id)| id)
    }
}

/// The inode of the local socket with this address, from the kernel's table.
fn inode(address: SocketAddr) -> Option<String> {
    let local = format!("0100007F:{:04X}", address.port());
    let table = fs::read_to_string("/proc/net/tcp").ok()?;
    let mut rows = table.lines().map(str::split_whitespace);
    rows.find_map(|mut row| (row.nth(1)? == local).then(|| row.nth(7).map(str::to_owned))?)
}
