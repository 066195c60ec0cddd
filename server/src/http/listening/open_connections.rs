//! Limits the open connections, in total and per network, without ever locking out a user.
//!
//! At a limit, a new connection replaces an old one: the oldest of the network with the most
//! connections, and one that serves a signed-in user only if there is no other. So idle connections
//! of an attacker do not affect anyone's access.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, HashMap},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
};

use axum::extract::Request;
use parking_lot::Mutex;
use quorate_limits::{CONNECTIONS, OpenFiles};
use tokio_util::sync::CancellationToken;

use crate::{http::guards::peer::Peer, identity::TrustedProxies};

/// All connections of one listener. Cheap to clone.
#[derive(Clone)]
pub struct OpenConnections {
    table: Arc<Mutex<ConnectionTable>>,
    max: usize,
    share: usize,
    /// Connections of trusted proxies serve many users: they have no share and are never replaced.
    proxies: Vec<TrustedProxies>,
}

#[derive(Default)]
struct ConnectionTable {
    next: u64,
    count: usize,
    /// By network; the lower the number, the older the connection.
    open: HashMap<String, BTreeMap<u64, ConnectionEntry>>,
}

struct ConnectionEntry {
    usage: Usage,
    is_proxy: bool,
}

/// What a connection is used for. Also an extension of each request that it carries.
#[derive(Clone, Default)]
pub struct Usage(Arc<UsageState>);

#[derive(Default)]
struct UsageState {
    requests: AtomicUsize,
    had_requests: AtomicBool,
    is_signed_in: AtomicBool,
    replaced: CancellationToken,
}

/// An open request of a connection, up to the last byte of its response.
pub struct OpenRequest(Usage);

/// An open connection; frees its slot when dropped.
pub struct Admitted {
    connections: OpenConnections,
    network: String,
    number: u64,
    pub usage: Usage,
}

impl OpenConnections {
    /// As many as the limit of open files allows.
    #[must_use]
    pub fn within_open_files(proxies: Vec<TrustedProxies>) -> Self {
        let allowed @ OpenFiles(files) = OpenFiles::allowed();
        let max = usize::try_from(allowed.for_clients()).unwrap_or(usize::MAX);
        if max < CONNECTIONS.most_usize() {
            tracing::warn!(
                "limited to {max} connections at once, because this process can open {files} files; to allow more, raise the limit (LimitNOFILE in systemd)"
            );
        }
        Self::new(max, proxies)
    }

    #[must_use]
    pub fn new(max: usize, proxies: Vec<TrustedProxies>) -> Self {
        let parts = CONNECTIONS
            .share
            .map_or(1, |share| CONNECTIONS.most / share.most.max(1));
        let parts = usize::try_from(parts).unwrap_or(1).max(1);
        Self {
            table: Arc::default(),
            max,
            share: (max / parts).max(1),
            proxies,
        }
    }

    /// Registers a new connection; at a limit, an old one is closed for it. `None` if all open
    /// connections belong to proxies.
    #[must_use]
    pub fn admit(&self, peer: &Peer) -> Option<Admitted> {
        let address = peer.address.as_str();
        let is_proxy = self.proxies.iter().any(|all| all.include(Some(address)));
        let network = peer.network();
        let mut table = self.table.lock();
        let held = table.open.get(&network).map_or(0, BTreeMap::len);
        let replaced = if !is_proxy && held >= self.share {
            table.replace(Some(&network))
        } else if table.count >= self.max {
            table.replace(None)
        } else {
            true
        };
        if !replaced {
            return None;
        }
        let number = table.next;
        table.next += 1;
        table.count += 1;
        let usage = Usage::default();
        let entry = ConnectionEntry {
            usage: usage.clone(),
            is_proxy,
        };
        let own = table.open.entry(network.clone()).or_default();
        own.insert(number, entry);
        drop(table);
        Some(Admitted {
            connections: self.clone(),
            network,
            number,
            usage,
        })
    }
}

impl ConnectionTable {
    /// Closes one connection, of `network` if it is set. Returns false if none may be closed.
    fn replace(&mut self, network: Option<&str>) -> bool {
        CONNECTIONS.count_reached();
        let networks = self
            .open
            .iter()
            .filter(|(name, _)| network.is_none_or(|wanted| wanted == *name));
        let connections = networks.flat_map(|(name, own)| {
            let replaceable = own.iter().filter(|(_, entry)| !entry.is_proxy);
            replaceable.map(move |(number, entry)| {
                let rank = (entry.usage.serves_user(), Reverse(own.len()), *number);
                (rank, name)
            })
        });
        let found = connections.min_by_key(|(rank, _)| *rank);
        let Some(((_, _, number), name)) = found.map(|(rank, name)| (rank, name.clone())) else {
            return false;
        };
        if let Some(entry) = self.remove(&name, number) {
            entry.usage.0.replaced.cancel();
        }
        true
    }

    fn remove(&mut self, network: &str, number: u64) -> Option<ConnectionEntry> {
        let own = self.open.get_mut(network)?;
        let entry = own.remove(&number)?;
        if own.is_empty() {
            self.open.remove(network);
        }
        self.count = self.count.saturating_sub(1);
        Some(entry)
    }
}

impl Drop for Admitted {
    fn drop(&mut self) {
        self.connections
            .table
            .lock()
            .remove(&self.network, self.number);
    }
}

impl Usage {
    /// Marks the connection that carries `request` as one of a signed-in user.
    pub fn mark_signed_in(request: &Request) {
        if let Some(usage) = request.extensions().get::<Self>() {
            usage.0.is_signed_in.store(true, Ordering::Relaxed);
        }
    }

    #[must_use]
    pub fn begin_request(&self) -> OpenRequest {
        self.0.had_requests.store(true, Ordering::Relaxed);
        self.0.requests.fetch_add(1, Ordering::Relaxed);
        OpenRequest(self.clone())
    }

    #[must_use]
    pub fn had_requests(&self) -> bool {
        self.0.had_requests.load(Ordering::Relaxed)
    }

    /// Completes when the connection has to make room for another one.
    pub async fn replaced(&self) {
        self.0.replaced.cancelled().await;
    }

    fn serves_user(&self) -> bool {
        self.0.is_signed_in.load(Ordering::Relaxed) && self.0.requests.load(Ordering::Relaxed) > 0
    }
}

impl Drop for OpenRequest {
    fn drop(&mut self) {
        self.0.0.requests.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    fn peer(address: &str) -> Peer {
        Peer::at(address.parse().unwrap())
    }

    fn is_replaced(connection: &Admitted) -> bool {
        connection.usage.0.replaced.is_cancelled()
    }

    fn signed_in(connection: &Admitted) -> OpenRequest {
        let state = &connection.usage.0;
        state.is_signed_in.store(true, Ordering::Relaxed);
        connection.usage.begin_request()
    }

    #[test]
    fn new_connection_replaces_oldest_of_largest_network() {
        let connections = OpenConnections::new(8, Vec::new());
        let admit = |address: &str| connections.admit(&peer(address)).unwrap();
        let alone: Vec<_> = (1..=6)
            .map(|last| admit(&format!("192.0.2.{last}")))
            .collect();
        // One network, although the addresses are different.
        let many = [admit("2001:db8::1"), admit("2001:db8::2")];
        let _new = admit("198.51.100.7");
        assert!(is_replaced(&many[0]) && !is_replaced(&many[1]));
        let _next = admit("198.51.100.8");
        assert!(is_replaced(&alone[0]) && !is_replaced(&alone[1]));
        assert_eq!(connections.table.lock().count, 8);
    }

    #[test]
    fn one_address_replaces_its_own_connections_first() {
        let connections = OpenConnections::new(8, Vec::new());
        let other = connections.admit(&peer("192.0.2.1")).unwrap();
        let own: Vec<_> = (0..3)
            .map(|_| connections.admit(&peer("192.0.2.2")).unwrap())
            .collect();
        assert!(is_replaced(&own[0]) && !is_replaced(&own[2]) && !is_replaced(&other));
    }

    #[test]
    fn requests_of_signed_in_users_are_replaced_last() {
        let connections = OpenConnections::new(2, Vec::new());
        let user = connections.admit(&peer("192.0.2.1")).unwrap();
        let request = signed_in(&user);
        let anonymous = connections.admit(&peer("192.0.2.2")).unwrap();
        let _slow_upload = anonymous.usage.begin_request();
        let third = connections.admit(&peer("192.0.2.3")).unwrap();
        assert!(is_replaced(&anonymous) && !is_replaced(&user));
        drop(request);
        let _fourth = connections.admit(&peer("192.0.2.4")).unwrap();
        assert!(is_replaced(&user) && !is_replaced(&third));
    }

    #[test]
    fn connections_of_trusted_proxies_are_never_replaced() {
        let proxies = TrustedProxies::parse(&["192.0.2.1".to_owned()]).unwrap();
        let connections = OpenConnections::new(4, vec![proxies]);
        let proxy: Vec<_> = (0..4)
            .map(|_| connections.admit(&peer("192.0.2.1")).unwrap())
            .collect();
        assert!(connections.admit(&peer("192.0.2.9")).is_none());
        assert!(!proxy.iter().any(is_replaced));
        drop(proxy);
        assert!(connections.admit(&peer("192.0.2.9")).is_some());
        assert!(connections.table.lock().open.is_empty());
    }
}
