//! When the TLS certificates at the Raft addresses of members end.
//!
//! Members log each handshake that Quorate abandons, so handshakes are rare. They run in the background,
//! because a firewall often closes these ports to Quorate.

use std::{
    collections::BTreeMap,
    sync::{Arc, OnceLock},
    time::{Duration, Instant},
};

use quorate_model::{Observation, Timestamp};
use url::Url;

use crate::http::{self, Connections, ends_soon};

const READ_EVERY: Duration = Duration::from_secs(3_600);
/// The same for a certificate that ends soon, so that its issue ends soon after a renewal.
const READ_ENDING_EVERY: Duration = Duration::from_secs(300);
/// The same for one that has ended, which refuses every stop.
const READ_ENDED_EVERY: Duration = Duration::from_secs(10);

/// The peer ports of one cluster, by Raft address.
#[derive(Debug, Default)]
pub(crate) struct PeerPorts(BTreeMap<String, PeerPort>);

#[derive(Debug, Default)]
struct PeerPort {
    /// When the last handshake began; `None` if the next is due as soon as the member responds.
    read_at: Option<Instant>,
    /// The result of that handshake, once it has ended.
    newest: Arc<OnceLock<Option<Timestamp>>>,
    expires: Option<Timestamp>,
}

impl PeerPort {
    fn is_due(&self) -> bool {
        let period = match self.expires {
            Some(at) if at <= quorate_clock::now() => READ_ENDED_EVERY,
            Some(at) if ends_soon(at) => READ_ENDING_EVERY,
            _ => READ_EVERY,
        };
        self.read_at.is_none_or(|at| at.elapsed() >= period)
    }
}

impl PeerPorts {
    /// Adds the known ends to the reports, and starts the handshakes that are due.
    pub(crate) fn update(&mut self, connections: &Connections, observation: &mut Observation) {
        let mut known = std::mem::take(&mut self.0);
        for member in observation
            .membership
            .iter()
            .flat_map(|membership| &membership.members)
        {
            let node = observation
                .nodes
                .iter_mut()
                .find(|node| node.id == member.id);
            let (Some(node), Some((url, protocol))) = (node, tls_address(&member.address)) else {
                continue;
            };
            let mut port = known.remove(&member.address).unwrap_or_default();
            port.expires = port.newest.get().copied().flatten().or(port.expires);
            if !node.answered() {
                // It may be restarting with a new certificate.
                port.read_at = None;
            } else if port.is_due() {
                port.read_at = Some(Instant::now());
                port.newest = Arc::default();
                let connections = connections.clone();
                let newest = Arc::clone(&port.newest);
                tokio::spawn(async move {
                    let expires = connections.certificate_end_at(&url, protocol).await;
                    newest.get_or_init(|| expires);
                });
            }
            node.response.peer_certificate_expires = port.expires;
            self.0.insert(member.address.clone(), port);
        }
    }
}

/// The first part of a Raft address that uses TLS with an administrator's certificate, and its protocol
/// for ALPN. OpenBao's addresses have no scheme; it manages those certificates itself.
fn tls_address(address: &str) -> Option<(Url, &'static str)> {
    address.split(',').find_map(|part| {
        let (url, protocol) = match part.strip_prefix("tls:") {
            Some(host_and_port) => (format!("https://{host_and_port}"), "ziti-ctrl"),
            None => (part.to_owned(), "http/1.1"),
        };
        let url = http::origin(&url).ok()?;
        (url.scheme() == "https").then_some((url, protocol))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_addresses_with_tls_are_read() {
        for (address, expected) in [
            ("https://a:2380", Some("https://a:2380")),
            ("http://a:2380,https://b:2380", Some("https://b:2380")),
            ("tls:c1.example:6262", Some("https://c1.example:6262")),
            ("http://a:2380", None),
            ("10.0.0.1:8201", None),
        ] {
            let found = tls_address(address).map(|(url, _)| http::address_of(&url));
            assert_eq!(found.as_deref(), expected, "{address}");
        }
    }
}
