//! Decides which addresses a cluster may lead Quorate to, by the IP address of the actual
//! connection.
//!
//! Members report the addresses of other members, and Quorate sends its credentials there. A host
//! name does not show where it leads: `localhost.`, a DNS record for 127.0.0.1, or one that changes
//! between two lookups all lead to local services that trust callers on the same machine.

use std::{
    collections::BTreeSet,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use url::{Host, Url};

use super::{connection::BoxError, is_loopback, origin};
use crate::{ConnectionSettings, discovery::names::HostResolver};

/// Metadata services, which give cloud credentials to any caller: AWS, Alibaba, Oracle, Azure,
/// Google, Scaleway. Those at 169.254.169.254 are link-local and refused anyway.
const METADATA_V4: [Ipv4Addr; 3] = [
    Ipv4Addr::new(100, 100, 100, 200),
    Ipv4Addr::new(192, 0, 0, 192),
    Ipv4Addr::new(168, 63, 129, 16),
];
const METADATA_V6: [Ipv6Addr; 4] = [
    Ipv6Addr::new(0xfd00, 0xec2, 0, 0, 0, 0, 0, 0x254),
    Ipv6Addr::new(0xfd00, 0xec2, 0, 0, 0, 0, 0, 0x23),
    Ipv6Addr::new(0xfd20, 0xce, 0, 0, 0, 0, 0, 0x254),
    Ipv6Addr::new(0xfd00, 0x42, 0, 0, 0, 0, 0, 0x42),
];

/// The kind of destination behind an IP address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Destination {
    /// Services on this machine.
    Loopback,
    /// Link-local, multicast or broadcast, or a metadata service.
    Reserved,
    /// Any other address.
    Network,
}

impl Destination {
    pub(super) fn of(address: IpAddr) -> Self {
        match address {
            IpAddr::V4(address) => Self::of_v4(address),
            IpAddr::V6(address) => Self::of_v6(address),
        }
    }

    fn of_v4(address: Ipv4Addr) -> Self {
        // Connecting to 0.0.0.0 reaches loopback.
        if address.is_loopback() || address.octets()[0] == 0 {
            return Self::Loopback;
        }
        let is_reserved = address.is_link_local()
            || address.is_multicast()
            || address.is_broadcast()
            || METADATA_V4.contains(&address);
        if is_reserved {
            Self::Reserved
        } else {
            Self::Network
        }
    }

    fn of_v6(address: Ipv6Addr) -> Self {
        if address.is_loopback() || address.is_unspecified() {
            return Self::Loopback;
        }
        if let Some(address) = embedded_ipv4(address) {
            return Self::of_v4(address);
        }
        let is_reserved = address.is_unicast_link_local()
            || address.is_multicast()
            || METADATA_V6.contains(&address);
        if is_reserved {
            Self::Reserved
        } else {
            Self::Network
        }
    }

    /// The destination according to the text of `url`. Host names other than `localhost` count as
    /// [`Self::Network`].
    pub(super) fn by_text(url: &Url) -> Self {
        match url.host() {
            Some(Host::Ipv4(address)) => Self::of_v4(address),
            Some(Host::Ipv6(address)) => Self::of_v6(address),
            _ if is_loopback(url) => Self::Loopback,
            _ => Self::Network,
        }
    }
}

/// The IPv4 address to which a gateway or the operating system translates an IPv6 address.
fn embedded_ipv4(address: Ipv6Addr) -> Option<Ipv4Addr> {
    let (high, low) = match address.segments() {
        // Mapped, translated and compatible.
        [0, 0, 0, 0, 0, 0xffff, high, low]
        | [0, 0, 0, 0, 0xffff, 0, high, low]
        | [0, 0, 0, 0, 0, 0, high, low]
        // NAT64: 64:ff9b::/96 and 64:ff9b:1::/48.
        | [0x64, 0xff9b, _, _, _, _, high, low]
        // 6to4.
        | [0x2002, high, low, ..] => (high, low),
        _ => return None,
    };
    Some(Ipv4Addr::from((u32::from(high) << 16) | u32::from(low)))
}

/// A reported address leads to an IP address that is not allowed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0} is not allowed as a member's address")]
pub(super) struct NotAllowed(pub IpAddr);

/// The IP addresses that one cluster may lead to.
///
/// Configured addresses may be anywhere. A reported address may be on loopback only while every
/// response has come from loopback, which means that the cluster runs on this machine. Reserved
/// addresses are never allowed.
#[derive(Debug)]
pub(crate) struct AddressPolicy {
    /// Host and port of each configured address.
    configured: BTreeSet<(String, u16)>,
    has_local_response: AtomicBool,
    has_remote_response: AtomicBool,
}

impl AddressPolicy {
    pub(super) fn new(connection: &ConnectionSettings) -> Self {
        let seeds = connection.seeds.iter();
        let seeds: Vec<Url> = seeds.filter_map(|seed| origin(seed).ok()).collect();
        // Until a member has answered, only the configuration shows whether the cluster is local.
        let is_local = if seeds.is_empty() {
            connection.lookups.are_local
        } else {
            seeds.iter().all(is_loopback)
        };
        Self {
            configured: seeds.iter().filter_map(host_and_port).collect(),
            has_local_response: AtomicBool::new(is_local),
            has_remote_response: AtomicBool::new(false),
        }
    }

    /// Whether the configuration contains this host and port.
    pub(super) fn is_configured(&self, url: &Url) -> bool {
        host_and_port(url).is_some_and(|address| self.configured.contains(&address))
    }

    /// Records a response from `address`. One without an address counts as remote.
    pub(super) fn answered(&self, address: Option<SocketAddr>) {
        let address = address.map(|address| Destination::of(address.ip()));
        let flag = match address {
            Some(Destination::Loopback) => &self.has_local_response,
            _ => &self.has_remote_response,
        };
        flag.store(true, Ordering::Release);
    }

    /// # Errors
    /// If a reported address may not lead to `address`.
    pub(super) fn check(&self, address: IpAddr) -> Result<(), NotAllowed> {
        let is_allowed = match Destination::of(address) {
            Destination::Network => true,
            Destination::Reserved => false,
            Destination::Loopback => {
                self.has_local_response.load(Ordering::Acquire)
                    && !self.has_remote_response.load(Ordering::Acquire)
            }
        };
        is_allowed.then_some(()).ok_or(NotAllowed(address))
    }

    /// [`AddressPolicy::check`] for a URL with an IP address, which no resolver sees.
    pub(super) fn check_literal(&self, url: &Url) -> Result<(), NotAllowed> {
        match url.host() {
            Some(Host::Ipv4(address)) => self.check(IpAddr::V4(address)),
            Some(Host::Ipv6(address)) => self.check(IpAddr::V6(address)),
            _ => Ok(()),
        }
    }
}

fn host_and_port(url: &Url) -> Option<(String, u16)> {
    Some((url.host_str()?.to_owned(), url.port_or_known_default()?))
}

/// Resolves host names and removes addresses that are not allowed. The connection uses
/// exactly the addresses this returns, so a second DNS lookup cannot change them.
#[derive(Clone, Default)]
pub(super) struct Resolver {
    /// Replaces the system's resolver.
    pub names: Option<HostResolver>,
    /// `None` for a configured address, which may lead anywhere.
    pub policy: Option<Arc<AddressPolicy>>,
}

impl Resolver {
    /// The addresses have the port 0.
    pub async fn resolve(&self, name: &str) -> Result<Vec<SocketAddr>, BoxError> {
        let found: Vec<SocketAddr> = match &self.names {
            Some(names) => names.resolve(name).await?,
            None => tokio::net::lookup_host((name, 0)).await?.collect(),
        };
        let mut refused = None;
        let mut allowed = Vec::new();
        for address in found {
            match self.check(address.ip()) {
                Ok(()) => allowed.push(address),
                Err(why) => refused = Some(why),
            }
        }
        match refused {
            Some(why) if allowed.is_empty() => Err(why.into()),
            _ => Ok(allowed),
        }
    }

    pub fn check(&self, address: IpAddr) -> Result<(), NotAllowed> {
        let policy = self.policy.as_ref();
        policy.map_or(Ok(()), |policy| policy.check(address))
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn classifies_every_form_of_ip_address() {
        let of = |text: &str| Destination::of(text.parse().unwrap());
        for text in [
            "127.0.0.1",
            "127.8.9.1",
            "0.0.0.0",
            "0.1.2.3",
            "::1",
            "::",
            "::ffff:127.0.0.1",
            "::ffff:0:127.0.0.1",
            "::127.0.0.1",
            "64:ff9b::127.0.0.1",
            "64:ff9b:1::127.0.0.1",
            "2002:7f00:1::",
            "::ffff:0.0.0.0",
        ] {
            assert_eq!(of(text), Destination::Loopback, "{text}");
        }
        for text in [
            "169.254.169.254",
            "100.100.100.200",
            "192.0.0.192",
            "168.63.129.16",
            "224.0.0.1",
            "255.255.255.255",
            "fe80::1",
            "ff02::1",
            "fd00:ec2::254",
            "fd20:ce::254",
            "::ffff:169.254.169.254",
            "64:ff9b::169.254.169.254",
            "2002:a9fe:a9fe::1",
        ] {
            assert_eq!(of(text), Destination::Reserved, "{text}");
        }
        for text in [
            "10.0.0.1",
            "192.168.1.2",
            "172.17.0.2",
            "100.64.0.1",
            "8.8.8.8",
            "fd00::1",
            "2001:db8::1",
            "::ffff:10.0.0.1",
            "64:ff9b::10.0.0.1",
        ] {
            assert_eq!(of(text), Destination::Network, "{text}");
        }
    }

    #[test]
    fn allows_loopback_only_for_local_clusters() {
        let policy = |seeds: &[&str]| {
            let mut connection = crate::http::tests::connection();
            connection.seeds = seeds.iter().map(|seed| (*seed).to_owned()).collect();
            AddressPolicy::new(&connection)
        };
        let loopback: IpAddr = "127.0.0.1".parse().unwrap();
        let from = |text: &str| Some(text.parse().unwrap());

        let local = policy(&["http://localhost:2379"]);
        assert!(local.check(loopback).is_ok());
        local.answered(from("127.0.0.1:2379"));
        assert!(local.check(loopback).is_ok());
        // A proxy on this machine leads to members elsewhere.
        local.answered(from("10.0.0.1:2379"));
        assert_eq!(local.check(loopback), Err(NotAllowed(loopback)));

        let named = policy(&["http://bao-a:8200"]);
        assert!(named.check(loopback).is_err(), "nobody has answered");
        named.answered(from("127.0.0.1:8200"));
        assert!(named.check(loopback).is_ok());

        let mixed = policy(&["http://localhost:2379", "http://10.0.0.2:2379"]);
        assert!(mixed.check(loopback).is_err());
        let url = |text: &str| Url::parse(text).unwrap();
        assert!(mixed.is_configured(&url("http://localhost:2379/v3/x")));
        assert!(!mixed.is_configured(&url("http://localhost:6379")));
    }

    #[test]
    fn never_allows_reserved_addresses() {
        let policy = AddressPolicy::new(&crate::http::tests::connection());
        policy.answered(Some("127.0.0.1:1".parse().unwrap()));
        let metadata: IpAddr = "169.254.169.254".parse().unwrap();
        assert!(policy.check(metadata).is_err());
    }
}
