//! The TLS settings of all connections to one cluster.

use quorate_model::Secret;
use quorate_net::{NameCheck, TlsError, TlsSettings};
use rustls::ClientConfig;

use crate::ConnectionSettings;

/// `protocol` is the version of HTTP, as in ALPN.
///
/// # Errors
/// If the certificates cannot be used.
pub(super) fn client_config(
    connection: &ConnectionSettings,
    protocol: &str,
) -> Result<ClientConfig, TlsError> {
    let name = connection.tls_server_name.as_deref();
    let settings = TlsSettings {
        ca_pem: connection.ca_pem.as_deref().unwrap_or_default(),
        ignores_system: false,
        name_check: name.map_or(NameCheck::Host, NameCheck::Fixed),
        client_pem: connection.client_pem.as_ref().map(Secret::reveal),
    };
    settings.client_config(&[protocol])
}
