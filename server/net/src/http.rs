//! HTTP clients for everything but members of clusters. The drivers open those connections themselves, and never use
//! a proxy.

use reqwest::{Client, ClientBuilder, NoProxy, Proxy, redirect::Policy};

use crate::{TlsError, TlsSettings};

/// This machine, and the services that give a cloud machine its credentials. A proxy would read what Quorate sends
/// there without TLS, and would reach its own machine instead.
const NEVER_PROXIED: &str = "localhost,localhost.,127.0.0.0/8,::1,::ffff:127.0.0.0/104,0.0.0.0,::,\
    169.254.0.0/16,fe80::/10,fd00:ec2::/32,metadata.google.internal";

/// A client that uses the proxy of the environment, except for this machine. It follows no redirects, so that a
/// credential reaches no other host.
///
/// # Errors
/// If the certificates cannot be used.
pub fn client_builder(tls: &TlsSettings<'_>) -> Result<ClientBuilder, TlsError> {
    let builder = Client::builder()
        .tls_backend_preconfigured(tls.client_config(&["http/1.1"])?)
        .http1_only()
        .user_agent(concat!("quorate/", env!("CARGO_PKG_VERSION")))
        .redirect(Policy::none())
        .referer(false)
        .no_proxy();
    let exceptions = variable("NO_PROXY").unwrap_or_default();
    // The library takes `*` only for all names, and not for all IP addresses.
    if exceptions.trim() == "*" {
        return Ok(builder);
    }
    let exceptions = NoProxy::from_string(&format!("{exceptions},{NEVER_PROXIED}"));
    let proxies = [
        variable("HTTP_PROXY").map(Proxy::http),
        variable("HTTPS_PROXY").map(Proxy::https),
        variable("ALL_PROXY").map(Proxy::all),
    ];
    let valid = proxies.into_iter().flatten().flatten();
    Ok(valid.fold(builder, |builder, proxy| {
        builder.proxy(proxy.no_proxy(exceptions.clone()))
    }))
}

/// A variable of the environment, in upper or lower case.
fn variable(name: &str) -> Option<String> {
    let value = std::env::var(name).or_else(|_| std::env::var(name.to_lowercase()));
    value.ok().filter(|value| !value.is_empty())
}
