//! Why a source provides no addresses, worded for operators.

use hickory_resolver::{
    net::{DnsError, NetError},
    proto::op::ResponseCode,
};

use crate::http::RequestError;

/// Never contains a token.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum SourceError {
    #[error("DNS does not know the name (NXDOMAIN)")]
    NoName,
    #[error("the name has no SRV record")]
    NoRecord,
    #[error("its SRV record states that the service is not available (target \".\")")]
    NotOffered,
    #[error("all its SRV records point outside of the domain {0}")]
    Outside(String),
    #[error("no DNS server answered in time")]
    DnsSilent,
    #[error("the DNS server refuses the query")]
    DnsRefuses,
    #[error("the DNS server failed: {0}")]
    DnsFailed(String),
    #[error("no DNS server is configured on this machine")]
    NoDns,
    #[error("Consul denies access (403): {0}")]
    ConsulDenied(String),
    #[error("the token may not see any instance in Consul")]
    ConsulHides,
    #[error("Consul has no instance of this service")]
    NoInstance,
    #[error("no instance of this service has a port")]
    NoPort,
    #[error("the response is not from Consul: {0}")]
    NotConsul(RequestError),
    #[error("{0}")]
    Consul(RequestError),
}

impl SourceError {
    /// A stable code in kebab-case.
    pub const fn code(&self) -> &'static str {
        match self {
            Self::NoName => "srv-name-unknown",
            Self::NoRecord => "srv-record-missing",
            Self::NotOffered => "srv-not-offered",
            Self::Outside(_) => "srv-outside-domain",
            Self::DnsSilent => "dns-silent",
            Self::DnsRefuses => "dns-refused",
            Self::DnsFailed(_) => "dns-failed",
            Self::NoDns => "dns-missing",
            Self::ConsulDenied(_) => "consul-denied",
            Self::ConsulHides => "consul-hides",
            Self::NoInstance => "consul-no-instance",
            Self::NoPort => "consul-no-port",
            Self::NotConsul(_) => "not-consul",
            Self::Consul(error) => error.code(),
        }
    }

    /// What to do about it.
    pub fn hint(&self) -> &'static str {
        match self {
            Self::NoName => {
                "Check the name in `seeds`. It must be complete: search domains are not used."
            }
            Self::NoRecord => "Create SRV records for exactly this name, one for each member.",
            Self::NotOffered => "Use the name of a service that is running.",
            Self::Outside(_) => {
                "By default, members must be in the domain of the name. To use another domain, add `?targets=DOMAIN`."
            }
            Self::DnsSilent | Self::DnsRefuses | Self::DnsFailed(_) => {
                "Check that this machine's DNS server, or the one in `server.resolver`, is reachable and knows the domain."
            }
            Self::NoDns => "Set a DNS server in /etc/resolv.conf or in `server.resolver`.",
            Self::ConsulDenied(_) => {
                "Check `consul_token_file`. The token may be wrong, expired or deleted."
            }
            Self::ConsulHides => {
                "Give the token in `consul_token_file` the permissions service:read for this service and node:read."
            }
            Self::NoInstance => {
                "Check the name of the service, `?tag=` and `?dc=`. If Consul requires a token to see it, set `consul_token_file` to one with service:read and node:read."
            }
            Self::NoPort => "Register the service with the API port of the members.",
            Self::NotConsul(_) => {
                "Check host and port. Consul's API usually uses port 8501 with TLS."
            }
            Self::Consul(error) => error.hint(),
        }
    }
}

impl From<NetError> for SourceError {
    fn from(error: NetError) -> Self {
        if error.is_nx_domain() {
            return Self::NoName;
        }
        if error.is_no_records_found() {
            return Self::NoRecord;
        }
        match error {
            NetError::Timeout | NetError::NoConnections => Self::DnsSilent,
            NetError::Dns(DnsError::ResponseCode(ResponseCode::Refused)) => Self::DnsRefuses,
            // A closed UDP port causes this.
            NetError::Io(_) => Self::DnsSilent,
            NetError::Dns(DnsError::ResponseCode(code)) => Self::DnsFailed(code.to_string()),
            other => Self::DnsFailed(other.to_string().chars().take(120).collect()),
        }
    }
}
