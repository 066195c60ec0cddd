//! TLS of Quorate's own listener: its certificate, and the authority of client certificates.
//! Changed files are read again; if they are invalid, the previous certificates stay in use.
//!
//! Client certificates are optional, because API clients with a token and health checks have none.
//! A certificate that the configured authority has not signed ends the connection. Whether its name
//! belongs to a proxy is checked elsewhere.

use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};

use quorate_control::Control;
use quorate_model::Source;
use rustls::{
    RootCertStore, ServerConfig,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _},
    server::WebPkiClientVerifier,
};
use serde::Deserialize;
use tokio::{net::TcpStream, sync::Mutex};
use tokio_rustls::{TlsAcceptor, server::TlsStream};

use crate::{
    http::guards::{peer::Peer, refusals},
    identity::PeerCredentials,
};

/// How often the files are checked, while clients connect.
const CHECK_EVERY: Duration = Duration::from_secs(1);
/// Timeout of the TLS handshake.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// `[server.tls]` of the configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct TlsFiles {
    pub cert_file: PathBuf,
    pub key_file: PathBuf,
    /// The authority of client certificates; `None`: none are requested.
    pub client_ca_file: Option<PathBuf>,
}

/// The files' content.
#[derive(PartialEq, Eq)]
struct PemFiles {
    cert: Vec<u8>,
    key: Vec<u8>,
    client_ca: Option<Vec<u8>>,
}

/// The configured files, their last valid content, and the resulting TLS configuration.
pub struct ReloadingCertificates {
    files: TlsFiles,
    used: PemFiles,
    /// The last invalid content, so that it is logged only once.
    invalid: Option<PemFiles>,
    config: Arc<ServerConfig>,
    checked_at: Instant,
}

impl ReloadingCertificates {
    /// # Errors
    /// Names the configuration key and the problem.
    pub fn read(files: &TlsFiles) -> Result<Self, String> {
        let used = content(files)?;
        Ok(Self {
            files: files.clone(),
            config: configured(&used)?,
            used,
            invalid: None,
            checked_at: Instant::now(),
        })
    }

    /// The current TLS configuration.
    async fn config(&mut self) -> Arc<ServerConfig> {
        if self.checked_at.elapsed() >= CHECK_EVERY {
            self.checked_at = Instant::now();
            let files = self.files.clone();
            let found = tokio::task::spawn_blocking(move || content(&files)).await;
            match found {
                Ok(Ok(found)) => self.take(found),
                Ok(Err(error)) => {
                    tracing::warn!("server.tls: {error}; the previous certificates stay in use")
                }
                Err(_) => {}
            }
        }
        Arc::clone(&self.config)
    }

    fn take(&mut self, found: PemFiles) {
        if found == self.used || self.invalid.as_ref() == Some(&found) {
            return;
        }
        match configured(&found) {
            Ok(config) => {
                tracing::info!("server.tls: loaded new certificates");
                (self.config, self.used, self.invalid) = (config, found, None);
            }
            Err(error) => {
                tracing::warn!("server.tls: {error}; the previous certificates stay in use");
                self.invalid = Some(found);
            }
        }
    }
}

fn content(files: &TlsFiles) -> Result<PemFiles, String> {
    let read = |key: &str, path: &Path| {
        quorate_limits::read_file(path)
            .map_err(|error| format!("{key}: cannot read {}: {error}", path.display()))
    };
    let authority = files.client_ca_file.as_deref();
    Ok(PemFiles {
        cert: read("cert_file", &files.cert_file)?,
        key: read("key_file", &files.key_file)?,
        client_ca: authority
            .map(|path| read("client_ca_file", path))
            .transpose()?,
    })
}

fn configured(content: &PemFiles) -> Result<Arc<ServerConfig>, String> {
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let builder = ServerConfig::builder_with_provider(Arc::clone(&provider))
        .with_safe_default_protocol_versions()
        .map_err(|error| error.to_string())?;
    let builder = match &content.client_ca {
        None => builder.with_no_client_auth(),
        Some(text) => {
            let mut roots = RootCertStore::empty();
            for authority in certificates("client_ca_file", text)? {
                roots
                    .add(authority)
                    .map_err(|error| format!("client_ca_file: {error}"))?;
            }
            let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider)
                .allow_unauthenticated()
                .build()
                .map_err(|error| format!("client_ca_file: {error}"))?;
            builder.with_client_cert_verifier(verifier)
        }
    };
    let chain = certificates("cert_file", &content.cert)?;
    let key = PrivateKeyDer::from_pem_slice(&content.key)
        .map_err(|_| "key_file: contains no private key in PEM format".to_owned())?;
    let mut config = builder
        .with_single_cert(chain, key)
        .map_err(|error| format!("cert_file and key_file: {error}"))?;
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    Ok(Arc::new(config))
}

fn certificates(key: &str, text: &[u8]) -> Result<Vec<CertificateDer<'static>>, String> {
    let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(text).collect();
    match all {
        Ok(all) if !all.is_empty() => Ok(all),
        _ => Err(format!("{key}: contains no certificates in PEM format")),
    }
}

/// TLS for accepted connections.
#[derive(Clone)]
pub struct Tls {
    certificates: Arc<Mutex<ReloadingCertificates>>,
    control: Option<Control>,
}

impl Tls {
    pub fn new(certificates: ReloadingCertificates, control: Option<Control>) -> Self {
        Self {
            certificates: Arc::new(Mutex::new(certificates)),
            control,
        }
    }

    /// Does the TLS handshake; `None` if it fails.
    pub async fn handshake(
        self,
        stream: TcpStream,
        mut peer: Peer,
    ) -> Option<(TlsStream<TcpStream>, Peer)> {
        let acceptor = TlsAcceptor::from(self.certificates.lock().await.config().await);
        let agreed = tokio::time::timeout(HANDSHAKE_TIMEOUT, acceptor.accept(stream)).await;
        match agreed.ok()? {
            Ok(stream) => {
                peer.credentials = credentials(stream.get_ref().1.peer_certificates());
                Some((stream, peer))
            }
            Err(error) => {
                if let Some(control) = &self.control
                    && is_about_a_certificate(&error)
                {
                    record_refusal(control, peer.address).await;
                }
                None
            }
        }
    }
}

/// The names in the first certificate, which is the client's own and is verified.
fn credentials(certificates: Option<&[CertificateDer<'_>]>) -> PeerCredentials {
    let Some(own) = certificates.and_then(|all| all.first()) else {
        return PeerCredentials::Nothing;
    };
    let Ok(own) = webpki::EndEntityCert::try_from(own) else {
        return PeerCredentials::Nothing;
    };
    let names = own.valid_dns_names().chain(own.valid_uri_names());
    PeerCredentials::Certificate(names.map(str::to_owned).collect())
}

fn is_about_a_certificate(error: &io::Error) -> bool {
    let cause = error
        .get_ref()
        .and_then(|cause| cause.downcast_ref::<rustls::Error>());
    matches!(cause, Some(rustls::Error::InvalidCertificate(_)))
}

async fn record_refusal(control: &Control, address: String) {
    tracing::warn!(peer = address, "rejected a client certificate");
    let source = Source {
        peer: Some(address),
        ..Source::default()
    };
    let text =
        "Connection rejected: the client certificate is not signed by the configured authority.";
    refusals::record_identity(control, text, &source).await;
}
