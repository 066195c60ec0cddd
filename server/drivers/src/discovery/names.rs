//! DNS resolvers: the system's, or one server from the configuration.

use std::{
    net::{IpAddr, SocketAddr},
    sync::Arc,
};

use async_trait::async_trait;
use hickory_resolver::{
    ResolverBuilder, TokioResolver,
    config::{ConnectionConfig, NameServerConfig, ResolverConfig},
    net::{NetError, runtime::TokioRuntimeProvider},
};
use quorate_driver_api::NameResolver;

/// Timeout for one query to one server, and the number of attempts.
const TIMEOUT: std::time::Duration = std::time::Duration::from_secs(2);
const ATTEMPTS: usize = 2;

/// A resolver without cache for `server`, or for the servers that the system names now.
pub(super) fn uncached_resolver(server: Option<SocketAddr>) -> Result<TokioResolver, NetError> {
    let mut builder = match server {
        Some(server) => resolver_builder(server),
        None => TokioResolver::builder_tokio()?,
    };
    let options = builder.options_mut();
    options.cache_size = 0;
    options.timeout = TIMEOUT;
    options.attempts = ATTEMPTS;
    builder.build()
}

/// The DNS server at this address.
pub struct DnsServer(SocketAddr);

impl DnsServer {
    #[must_use]
    pub fn resolver(address: SocketAddr) -> Arc<dyn NameResolver> {
        Arc::new(Self(address))
    }
}

#[async_trait]
impl NameResolver for DnsServer {
    async fn addresses_of(&self, host: &str) -> Vec<IpAddr> {
        let Ok(resolver) = uncached_resolver(Some(self.0)) else {
            return Vec::new();
        };
        let found = resolver.lookup_ip(host).await;
        found
            .map(|addresses| addresses.iter().collect())
            .unwrap_or_default()
    }
}

fn resolver_builder(server: SocketAddr) -> ResolverBuilder<TokioRuntimeProvider> {
    let mut ways = vec![ConnectionConfig::udp(), ConnectionConfig::tcp()];
    for way in &mut ways {
        way.port = server.port();
    }
    let server = NameServerConfig::new(server.ip(), true, ways);
    let config = ResolverConfig::from_name_servers(vec![server]);
    TokioResolver::builder_with_config(config, TokioRuntimeProvider::default())
}

/// Resolves the hosts of a cluster's addresses through one server. Caches each for as long as its
/// record allows.
#[derive(Clone, Debug)]
pub(crate) struct HostResolver(TokioResolver);

impl HostResolver {
    /// `None` only if the library cannot be set up.
    pub(crate) fn by(server: SocketAddr) -> Option<Self> {
        let mut builder = resolver_builder(server);
        builder.options_mut().timeout = TIMEOUT;
        builder.options_mut().attempts = ATTEMPTS;
        builder.build().ok().map(Self)
    }

    /// The addresses have the port 0.
    pub(crate) async fn resolve(&self, name: &str) -> Result<Vec<SocketAddr>, NetError> {
        let found = self.0.lookup_ip(name).await?;
        Ok(found.iter().map(|ip| SocketAddr::new(ip, 0)).collect())
    }
}
