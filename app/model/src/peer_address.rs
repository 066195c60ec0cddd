//! Host and port of a peer address, with or without a scheme.

/// etcd's default client port.
pub const ETCD_CLIENT_PORT: u16 = 2379;

/// A peer address, split into parts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PeerAddress<'a> {
    pub host: &'a str,
    pub port: Option<u16>,
}

impl<'a> PeerAddress<'a> {
    pub fn of(url: &'a str) -> Self {
        let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
        let rest = rest.split('/').next().unwrap_or(rest);
        match rest.rsplit_once(':') {
            Some((host, port)) if !host.is_empty() => Self {
                host,
                port: port.parse().ok(),
            },
            _ => Self {
                host: rest,
                port: None,
            },
        }
    }

    /// The host of the first of several addresses, also after a scheme without slashes (`tls:`).
    pub fn host_of(addresses: &'a str) -> &'a str {
        let host = Self::of(addresses.split(',').next().unwrap_or_default()).host;
        let host = host.strip_prefix("tls:").unwrap_or(host);
        host.trim_matches(['[', ']'])
    }

    /// The host or the pod of the first address; on loopback, where only the port differs, with the port.
    pub fn place_of(addresses: &'a str) -> &'a str {
        let first = addresses.split(',').next().unwrap_or_default();
        if Self::of(first).is_local() {
            return first
                .split_once("://")
                .map_or(first, |(_, rest)| rest)
                .trim_end_matches('/');
        }
        let host = Self::host_of(first);
        let is_service = |label: &str| {
            label == "svc" || label.ends_with("-internal") || label.ends_with("-headless")
        };
        match host.split_once('.') {
            Some((pod, rest)) if rest.split('.').any(is_service) => pod,
            _ => host,
        }
    }

    /// Only the machine itself can use this address.
    pub fn is_local(&self) -> bool {
        let host = self.host.trim_start_matches('[').trim_end_matches(']');
        let address = host.parse::<std::net::IpAddr>();
        host == "localhost" || address.is_ok_and(|it| it.is_loopback() || it.is_unspecified())
    }

    /// The host is a DNS name, not an IP address.
    pub fn has_dns_name(&self) -> bool {
        !self.host.starts_with('[') && self.host.parse::<std::net::Ipv4Addr>().is_err()
    }
}
