//! Reads the certificate of a port that Quorate may not use, such as a peer port.
//!
//! The handshake ends as soon as the server has shown its certificate. So Quorate sends no credential,
//! and does not need to know the authority, which is often another one than that of the API.

use std::{
    net::{IpAddr, SocketAddr},
    sync::{Arc, OnceLock},
};

use quorate_net::PROVIDER;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, Error, SignatureScheme,
    client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    pki_types::{CertificateDer, ServerName, UnixTime},
};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use url::Url;

use super::address_policy::Resolver;

/// A TCP connection to the host and port of `url`; `None` if it fails or the address is not allowed.
pub(super) async fn connect(resolver: Resolver, url: &Url) -> Option<TcpStream> {
    TcpStream::connect(allowed_addresses(resolver, url).await?.as_slice())
        .await
        .ok()
}

pub(super) async fn allowed_addresses(resolver: Resolver, url: &Url) -> Option<Vec<SocketAddr>> {
    let host = url.host_str()?.trim_matches(['[', ']']);
    let port = url.port_or_known_default()?;
    let addresses: Vec<SocketAddr> = match host.parse::<IpAddr>() {
        Ok(address) => {
            resolver.check(address).ok()?;
            vec![SocketAddr::new(address, port)]
        }
        Err(_) => {
            let found = resolver.resolve(host).await.ok()?;
            found
                .iter()
                .map(|address| SocketAddr::new(address.ip(), port))
                .collect()
        }
    };
    Some(addresses)
}

/// The certificate at `url`; `None` if the port shows none or the address is not allowed.
/// `protocol` is offered by ALPN.
pub(super) async fn read_certificate_at(
    resolver: Resolver,
    url: &Url,
    protocol: &str,
) -> Option<Vec<u8>> {
    let host = url.host_str()?.trim_matches(['[', ']']);
    let stream = connect(resolver, url).await?;
    read_certificate(stream, host, protocol).await
}

/// The certificate (DER) that the server at the other end of `stream` shows for `host`.
pub(crate) async fn read_certificate(
    stream: TcpStream,
    host: &str,
    protocol: &str,
) -> Option<Vec<u8>> {
    let reader = Arc::new(CertificateReader::default());
    let builder = ClientConfig::builder_with_provider(Arc::clone(&PROVIDER));
    let builder = builder.with_safe_default_protocol_versions().ok()?;
    let mut config = builder
        .dangerous()
        .with_custom_certificate_verifier(reader.clone())
        .with_no_client_auth();
    config.alpn_protocols = vec![protocol.into()];
    let name = ServerName::try_from(host.to_owned()).ok()?;
    let connector = TlsConnector::from(Arc::new(config));
    // It always fails: the reader accepts no certificate.
    drop(connector.connect(name, stream).await);
    reader.0.get().cloned()
}

/// Keeps the server's certificate, and rejects it.
#[derive(Debug, Default)]
struct CertificateReader(OnceLock<Vec<u8>>);

fn rejection() -> Error {
    CertificateError::ApplicationVerificationFailure.into()
}

impl ServerCertVerifier for CertificateReader {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _name: &ServerName<'_>,
        _ocsp_response: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.0.get_or_init(|| certificate.to_vec());
        Err(rejection())
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _certificate: &CertificateDer<'_>,
        _signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(rejection())
    }

    fn verify_tls13_signature(
        &self,
        _message: &[u8],
        _certificate: &CertificateDer<'_>,
        _signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(rejection())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        let algorithms = &PROVIDER.signature_verification_algorithms;
        algorithms.supported_schemes()
    }
}
