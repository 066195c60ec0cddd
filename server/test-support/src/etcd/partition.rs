//! Simulates network partitions with a proxy in front of each peer address. Members send their id
//! with every request, so the proxy knows whose connection it can cut.

use std::sync::{Arc, Mutex};

use tokio::{
    io::AsyncReadExt,
    net::{TcpListener, TcpStream},
    sync::watch,
};

use crate::link::{Cut, Cuts, Link};

/// The members that are partitioned from all others.
#[derive(Clone, Default)]
pub struct NetworkPartition {
    cuts: watch::Sender<Cuts>,
}

/// The proxy in front of one member.
pub struct PeerProxy {
    pub address: String,
    /// The id of the member, when known.
    owner: Arc<Mutex<Option<String>>>,
}

impl NetworkPartition {
    /// Drops all traffic from and to this member.
    pub fn cut(&self, id: &str) {
        self.cut_traffic(id, Cut::Everything);
    }

    /// Drops this traffic of the member.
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

    /// Starts a proxy for `target` (`host:port`).
    pub async fn peer_proxy(&self, target: String) -> PeerProxy {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = format!("http://{}", listener.local_addr().unwrap());
        let owner: Arc<Mutex<Option<String>>> = Arc::default();
        let cuts = self.cuts.clone();
        let owner_id = Arc::clone(&owner);
        tokio::spawn(async move {
            while let Ok((mut near, _)) = listener.accept().await {
                let cuts = cuts.clone();
                let owner = Arc::clone(&owner_id);
                let target = target.clone();
                tokio::spawn(async move {
                    if let Some((head, dialer)) = first_head(&mut near).await {
                        let link = Link { dialer, owner };
                        link.forward(near, head, target, cuts.subscribe()).await;
                    }
                });
            }
        });
        PeerProxy { address, owner }
    }
}

impl PeerProxy {
    pub fn set_owner(&self, id: &str) {
        *self.owner.lock().unwrap() = Some(id.to_owned());
    }
}

/// The head of the first request and the sender's id in it.
async fn first_head(near: &mut TcpStream) -> Option<(Vec<u8>, Option<String>)> {
    let mut head = Vec::new();
    let mut piece = [0_u8; 4096];
    while !head.windows(4).any(|part| part == b"\r\n\r\n") {
        let length = near
            .read(&mut piece)
            .await
            .ok()
            .filter(|length| *length > 0)?;
        head.extend_from_slice(&piece[..length]);
    }
    let text = String::from_utf8_lossy(&head).to_ascii_lowercase();
    let sender = text
        .lines()
        .take_while(|line| !line.is_empty())
        .find_map(|line| line.strip_prefix("x-server-from:"))
        .map(|id| id.trim().to_owned());
    Some((head, sender))
}
