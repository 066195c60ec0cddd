//! The listeners of a server: bound before anything else starts, served until it stops, and removed
//! afterwards.

pub mod break_glass;
mod connections;
mod open_connections;
mod socket_file;
pub mod tls;

use std::{
    future::{Ready, ready},
    net::SocketAddr,
    os::unix::fs::PermissionsExt as _,
};

use anyhow::Context as _;
pub use connections::HttpService;
use connections::serve;
pub use open_connections::{OpenConnections, Usage};
use quorate_control::Control;
use socket_file::SocketFile;
use tls::{ReloadingCertificates, Tls, TlsFiles};
use tokio::net::{TcpListener, UnixListener};
use tokio_util::sync::CancellationToken;
use url::Url;

use crate::{
    configuration::Listen,
    http::guards::peer::{LocalListener, NoDelayListener, Peer},
};

/// The main listener, for browsers, API clients and proxies.
pub enum Socket {
    Tcp(TcpListener, SocketAddr),
    Tls(TcpListener, SocketAddr, Box<ReloadingCertificates>),
    Unix(UnixListener, SocketFile),
}

impl Socket {
    /// # Errors
    /// If the address is taken, or the certificates cannot be used.
    pub async fn bind(listen: &Listen, certificates: Option<&TlsFiles>) -> anyhow::Result<Self> {
        let address = match listen {
            Listen::Tcp(address) => address,
            Listen::Unix(path) => {
                socket_file::remove_stale(path).await?;
                let listener = UnixListener::bind(path)
                    .with_context(|| format!("cannot listen on {}", path.display()))?;
                // Allows a proxy that runs as another user of the same group.
                std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o660))
                    .with_context(|| format!("cannot set the mode of {}", path.display()))?;
                return Ok(Self::Unix(listener, SocketFile::bound(path)?));
            }
        };
        let certificates = certificates.map(ReloadingCertificates::read).transpose();
        let certificates = certificates.map_err(|error| anyhow::anyhow!("server.tls: {error}"))?;
        let listener = TcpListener::bind(address)
            .await
            .with_context(|| format!("cannot listen on {address}"))?;
        let address = listener.local_addr()?;
        Ok(match certificates {
            Some(certificates) => Self::Tls(listener, address, Box::new(certificates)),
            None => Self::Tcp(listener, address),
        })
    }

    /// 0 on a Unix socket.
    #[must_use]
    pub const fn port(&self) -> u16 {
        match self {
            Self::Tcp(_, address) | Self::Tls(_, address, _) => address.port(),
            Self::Unix(..) => 0,
        }
    }

    /// The URL in browsers on this machine, if none is configured.
    ///
    /// # Errors
    /// None at present.
    pub fn own_url(&self) -> anyhow::Result<Url> {
        let at = |scheme: &str, address: &SocketAddr| {
            if address.ip().is_unspecified() {
                format!("{scheme}://127.0.0.1:{}/", address.port())
            } else {
                format!("{scheme}://{address}/")
            }
        };
        let text = match self {
            Self::Tcp(_, address) => at("http", address),
            Self::Tls(_, address, _) => at("https", address),
            Self::Unix(..) => "http://localhost/".to_owned(),
        };
        Url::parse(&text).context("the listener's address")
    }

    /// Serves until `closing` is cancelled, and open responses a little longer. `control` records rejected
    /// client certificates.
    pub async fn serve(
        self,
        service: impl HttpService,
        control: Option<&Control>,
        open: &OpenConnections,
        closing: &CancellationToken,
    ) {
        match self {
            Self::Tcp(listener, _) => {
                serve(NoDelayListener(listener), plain, service, open, closing).await
            }
            Self::Tls(listener, _, certificates) => {
                let tls = Tls::new(*certificates, control.cloned());
                let handshake = |stream, peer| tls.clone().handshake(stream, peer);
                serve(NoDelayListener(listener), handshake, service, open, closing).await;
            }
            Self::Unix(listener, file) => {
                serve(LocalListener(listener), plain, service, open, closing).await;
                file.remove();
            }
        }
    }
}

/// HTTP starts immediately.
fn plain<I>(io: I, peer: Peer) -> Ready<Option<(I, Peer)>> {
    ready(Some((io, peer)))
}
