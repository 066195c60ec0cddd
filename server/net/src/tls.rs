//! The TLS settings of a client.

use std::sync::{Arc, LazyLock};

use rustls::{
    ClientConfig, Error,
    client::Resumption,
    crypto::{CryptoProvider, ring},
    pki_types::{
        CertificateDer, InvalidDnsNameError, PrivateKeyDer, ServerName, pem, pem::PemObject as _,
    },
};

use crate::verifier::{Authorities, Verifier};

pub static PROVIDER: LazyLock<Arc<CryptoProvider>> =
    LazyLock::new(|| ring::default_provider().into());

#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    #[error("the certificates or the key are not valid PEM")]
    Pem(#[from] pem::Error),
    #[error(transparent)]
    Tls(#[from] Error),
    #[error("tls_server_name is not a host name")]
    ServerName(#[from] InvalidDnsNameError),
}

/// Whom a client trusts, and who it is. The default trusts the system's authorities.
#[derive(Clone, Copy, Default)]
pub struct TlsSettings<'a> {
    /// Authorities in PEM. A server may also show one of these certificates itself.
    pub ca_pem: &'a [u8],
    /// Whether only `ca_pem` counts, and not the system's authorities.
    pub ignores_system: bool,
    pub name_check: NameCheck<'a>,
    /// The client's certificate chain and its key, in PEM.
    pub client_pem: Option<&'a str>,
}

/// The name that a server's certificate must have.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum NameCheck<'a> {
    /// The host of the address, among the alternative names.
    #[default]
    Host,
    /// This name instead of the host.
    Fixed(&'a str),
    /// Like `Host`, or as the common name of a certificate without alternative names, as in PostgreSQL's `verify-full`.
    HostOrCommonName,
    /// Any name, if `ca_pem` vouches for the certificate, as in PostgreSQL's `verify-ca`. The system's authorities
    /// certify anybody's server, so their certificates still need the host.
    AnyOfOwnAuthority,
}

impl TlsSettings<'_> {
    /// `protocols` are offered by ALPN.
    ///
    /// # Errors
    /// If the certificates cannot be used.
    pub fn client_config(&self, protocols: &[&str]) -> Result<ClientConfig, TlsError> {
        let verifier = Verifier {
            own: Authorities::shared(self.ca_pem)?,
            trusts_system: !self.ignores_system,
            fixed_name: match self.name_check {
                NameCheck::Fixed(name) => Some(ServerName::try_from(name.to_owned())?),
                _ => None,
            },
            accepts_common_name: self.name_check == NameCheck::HostOrCommonName,
            accepts_any_name: self.name_check == NameCheck::AnyOfOwnAuthority,
        };
        let builder = ClientConfig::builder_with_provider(Arc::clone(&PROVIDER))
            .with_safe_default_protocol_versions()?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier));
        let mut config = match self.client_pem.map(str::as_bytes) {
            Some(pem) => {
                let chain = CertificateDer::pem_slice_iter(pem).collect::<Result<_, _>>()?;
                builder.with_client_auth_cert(chain, PrivateKeyDer::from_pem_slice(pem)?)?
            }
            None => builder.with_no_client_auth(),
        };
        config.alpn_protocols = protocols.iter().map(|&name| name.into()).collect();
        // Sessions need memory for each of thousands of clusters, and a server does not show its current certificate
        // in a resumed one.
        config.resumption = Resumption::disabled();
        Ok(config)
    }
}
