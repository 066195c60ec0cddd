//! Proxied connections between the members of a test cluster. A partition drops what a member sends, what
//! it receives, or both.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex},
};

use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{
        TcpStream,
        tcp::{OwnedReadHalf, OwnedWriteHalf},
    },
    sync::watch,
};

/// Which data of a member is dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cut {
    Everything,
    /// The member receives, but nothing that it sends arrives.
    Sent,
    /// The member sends, but receives nothing.
    Received,
}

/// The faults of the network. Members are named by their ids.
#[derive(Default)]
pub struct Cuts {
    /// Members that are partitioned from all others.
    pub members: BTreeMap<String, Cut>,
    /// Nothing that the first member sends reaches the second.
    pub links: BTreeSet<(String, String)>,
}

impl Cuts {
    pub fn clear(&mut self) {
        *self = Self::default();
    }

    fn drops(&self, from: Option<&String>, to: Option<&String>) -> bool {
        let cut = |id: Option<&String>| self.members.get(id?);
        let link = from.cloned().zip(to.cloned());
        matches!(cut(from), Some(Cut::Everything | Cut::Sent))
            || matches!(cut(to), Some(Cut::Everything | Cut::Received))
            || link.is_some_and(|link| self.links.contains(&link))
    }
}

/// A connection between two members.
pub struct Link {
    /// The id of the member that opened it, if known.
    pub dialer: Option<String>,
    /// The id of the member that accepted it, once known.
    pub owner: Arc<Mutex<Option<String>>>,
}

/// The directions in which data is dropped.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Blocked {
    to_owner: bool,
    to_dialer: bool,
}

impl Blocked {
    const BOTH: Self = Self {
        to_owner: true,
        to_dialer: true,
    };
}

impl Link {
    fn blocked(&self, cuts: &Cuts) -> Blocked {
        let owner = self.owner.lock().unwrap();
        Blocked {
            to_owner: cuts.drops(self.dialer.as_ref(), owner.as_ref()),
            to_dialer: cuts.drops(owner.as_ref(), self.dialer.as_ref()),
        }
    }

    /// Connects `near` to `target` until the connection ends or a partition closes it. `head` was already
    /// read from `near`.
    pub async fn forward(
        self,
        near: TcpStream,
        head: Vec<u8>,
        target: String,
        cuts: watch::Receiver<Cuts>,
    ) {
        let blocked = self.blocked(&cuts.borrow());
        if blocked == Blocked::BOTH {
            return;
        }
        let Ok(far) = TcpStream::connect(&target).await else {
            return;
        };
        let (near_read, near_write) = near.into_split();
        let (far_read, mut far_write) = far.into_split();
        if !blocked.to_owner && far_write.write_all(&head).await.is_err() {
            return;
        }
        let copied = async {
            tokio::join!(
                copy(near_read, far_write, || self
                    .blocked(&cuts.borrow())
                    .to_owner),
                copy(far_read, near_write, || self
                    .blocked(&cuts.borrow())
                    .to_dialer),
            )
        };
        tokio::select! {
            _ = copied => {}
            () = self.closed_by_partition(blocked, cuts.clone()) => {}
        }
    }

    /// Returns when both directions are blocked, or when one is open again: the data that was dropped
    /// would be missing in it.
    async fn closed_by_partition(&self, mut blocked: Blocked, mut cuts: watch::Receiver<Cuts>) {
        while cuts.changed().await.is_ok() {
            let now = self.blocked(&cuts.borrow_and_update());
            let reopened =
                (blocked.to_owner && !now.to_owner) || (blocked.to_dialer && !now.to_dialer);
            if now == Blocked::BOTH || reopened {
                return;
            }
            blocked = now;
        }
    }
}

async fn copy(mut from: OwnedReadHalf, mut to: OwnedWriteHalf, is_dropped: impl Fn() -> bool) {
    let mut piece = vec![0_u8; 16 * 1024];
    while let Ok(length @ 1..) = from.read(&mut piece).await {
        if !is_dropped() && to.write_all(&piece[..length]).await.is_err() {
            break;
        }
    }
    let _ = to.shutdown().await;
}
