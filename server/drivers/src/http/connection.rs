//! One connection to a member: how it is opened, and how it carries a request.
//!
//! Between two requests, an HTTP/1 connection is only its socket and its TLS session. Everything that hyper needs for
//! a request is five times as large, and there may be 15,000 of them. That is why this does not use reqwest.

use std::{
    error::Error,
    io,
    net::SocketAddr,
    sync::Arc,
    time::{Duration, Instant},
};

use bytes::Bytes;
use futures::{FutureExt as _, TryFutureExt as _, future::BoxFuture};
use http::{
    HeaderMap, HeaderValue, Method, Uri,
    header::{ACCEPT, HOST, USER_AGENT},
};
use http_body_util::{BodyExt as _, Full, combinators::BoxBody};
use hyper::{
    body::Incoming,
    client::conn::{TrySendError, http1, http2},
};
use hyper_util::{
    client::legacy::connect::{HttpConnector, dns::Name},
    rt::{TokioExecutor, TokioIo},
};
use rustls::{ClientConfig, pki_types::ServerName};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpStream,
    sync::OwnedMutexGuard,
    time::timeout,
};
use tokio_rustls::TlsConnector;
use tower::{ServiceExt as _, service_fn};
use url::{Position, Url};

use super::{address_of, address_policy::Resolver, gate::Gate};

const KEEPALIVE: Duration = Duration::from_secs(15);
const KEEPALIVE_PROBES: u32 = 3;

pub(super) type BoxError = Box<dyn Error + Send + Sync>;
pub(super) type Body = BoxBody<Bytes, io::Error>;
/// It has its [`Peer`] as an extension.
pub(super) type Response = http::Response<Incoming>;
/// The right to use a connection of a pool, or to open it.
pub(super) type Turn = OwnedMutexGuard<Option<Connection>>;

pub(super) fn body_of(bytes: impl Into<Bytes>) -> Body {
    Full::new(bytes.into())
        .map_err(|never| match never {})
        .boxed()
}

pub(super) struct Request {
    pub method: Method,
    pub url: Url,
    pub headers: HeaderMap,
    pub body: Body,
}

/// The gate that a request with a credential must pass, and how long its peer may take to show who it is.
pub(super) type Admission<'a> = Option<(&'a Gate, Duration)>;

/// Why there is no response.
#[derive(Debug)]
pub(super) struct Failure {
    pub cause: BoxError,
    pub stage: Stage,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    Preparing,
    Connecting,
    /// The peer may have received the request.
    Exchanging,
}

impl Stage {
    fn failed(self, cause: impl Into<BoxError>) -> Failure {
        Failure {
            cause: cause.into(),
            stage: self,
        }
    }
}

impl From<hyper::Error> for Failure {
    fn from(error: hyper::Error) -> Self {
        Stage::Exchanging.failed(error)
    }
}

/// The other end of a connection.
#[derive(Clone, Debug)]
pub(super) struct Peer {
    pub address: Option<SocketAddr>,
    /// In DER; `None` over plain HTTP.
    pub certificate: Option<Bytes>,
    pub connected_at: Instant,
}

/// The settings of new connections.
#[derive(Clone, Debug)]
pub(super) struct Connector {
    pub tls: Arc<ClientConfig>,
    pub is_http2: bool,
    /// For DNS, TCP and TLS together.
    pub within: Duration,
    /// How long sent data may stay unacknowledged by TCP before the connection is closed. Only on Linux.
    pub unacknowledged: Duration,
}

trait Socket: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Socket for T {}

pub(super) struct Connection {
    peer: Peer,
    protocol: Protocol,
}

enum Protocol {
    Http1(Box<dyn Socket>),
    Http2(http2::SendRequest<Body>),
}

impl Connector {
    pub async fn connect(&self, url: &Url, resolver: Resolver) -> Result<Connection, Failure> {
        let opened = timeout(self.within, Box::pin(self.open(url, resolver))).await;
        let opened = opened.unwrap_or_else(|elapsed| Err(io::Error::from(elapsed).into()));
        let (socket, peer) = opened.map_err(|cause| Stage::Connecting.failed(cause))?;
        if !self.is_http2 {
            let protocol = Protocol::Http1(socket);
            return Ok(Connection { peer, protocol });
        }
        let handshake = http2::handshake(TokioExecutor::new(), TokioIo::new(socket));
        let (sender, running) = Box::pin(handshake).await?;
        // Its error reaches each request.
        tokio::spawn(running);
        let protocol = Protocol::Http2(sender);
        Ok(Connection { peer, protocol })
    }

    fn open_tcp(
        &self,
        origin: Uri,
        resolver: Resolver,
    ) -> BoxFuture<'static, Result<TcpStream, BoxError>> {
        let mut tcp = HttpConnector::new_with_resolver(service_fn(move |name: Name| {
            let resolver = resolver.clone();
            async move { resolver.resolve(name.as_str()).await.map(Vec::into_iter) }.boxed()
        }));
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        // Divided between the addresses of a name.
        tcp.set_connect_timeout(Some(self.within));
        tcp.set_keepalive(Some(KEEPALIVE));
        tcp.set_keepalive_interval(Some(KEEPALIVE));
        tcp.set_keepalive_retries(Some(KEEPALIVE_PROBES));
        #[cfg(target_os = "linux")]
        tcp.set_tcp_user_timeout(Some(self.unacknowledged));
        let connected = tcp.oneshot(origin).map_ok(TokioIo::into_inner);
        connected.err_into().boxed()
    }

    async fn open(
        &self,
        url: &Url,
        resolver: Resolver,
    ) -> Result<(Box<dyn Socket>, Peer), BoxError> {
        let stream = self.open_tcp(address_of(url).parse()?, resolver).await?;
        let mut peer = Peer {
            address: stream.peer_addr().ok(),
            certificate: None,
            connected_at: Instant::now(),
        };
        if url.scheme() == "http" {
            return Ok((Box::new(stream), peer));
        }
        let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
        let name = ServerName::try_from(host.to_owned())?;
        let tls = TlsConnector::from(Arc::clone(&self.tls));
        let stream = tls.connect(name, stream).await?;
        let chain = stream.get_ref().1.peer_certificates().unwrap_or_default();
        peer.certificate = chain.first().map(|own| Bytes::copy_from_slice(own));
        Ok((Box::new(stream), peer))
    }

    /// Sends `request` on the connection of `turn`, and waits for the headers of the response. Opens a new one if
    /// there is none, or if the peer has closed it meanwhile. Nothing is ever sent twice.
    pub async fn send(
        &self,
        request: Request,
        mut turn: Option<Turn>,
        resolver: Resolver,
        admission: Admission<'_>,
    ) -> Result<Response, Failure> {
        let (url, mut request) = self.prepare(request)?;
        while let Some(mut held) = turn.take_if(|turn| turn.is_some()) {
            let mutex = Arc::clone(Turn::mutex(&held));
            match held.take().filter(Connection::may_be_open) {
                None => drop(held),
                Some(kept) => match kept
                    .admitted(&url, admission)
                    .await?
                    .exchange(request, Some(held))
                    .await?
                {
                    Ok(response) => return Ok(response),
                    Err(mut error) => {
                        request = error.take_message().ok_or_else(|| error.into_error())?;
                    }
                },
            }
            turn = Some(mutex.lock_owned().await);
        }
        let connection = self.connect(&url, resolver).await?;
        let connection = connection.admitted(&url, admission).await?;
        let sent = connection.exchange(request, turn).await?;
        Ok(sent.map_err(TrySendError::into_error)?)
    }

    /// The same on a new connection, which closes after the response.
    pub async fn send_on(
        &self,
        connection: Connection,
        request: Request,
        admission: Admission<'_>,
    ) -> Result<Response, Failure> {
        let (url, request) = self.prepare(request)?;
        let connection = connection.admitted(&url, admission).await?;
        let sent = connection.exchange(request, None).await?;
        Ok(sent.map_err(TrySendError::into_error)?)
    }

    fn prepare(&self, request: Request) -> Result<(Url, http::Request<Body>), Failure> {
        let Request {
            method,
            url,
            mut headers,
            body,
        } = request;
        let program = concat!("quorate/", env!("CARGO_PKG_VERSION"));
        for (name, default) in [(USER_AGENT, program), (ACCEPT, "*/*")] {
            let default = HeaderValue::from_static(default);
            headers.entry(name).or_insert(default);
        }
        let mut target = url[Position::BeforePath..Position::AfterQuery].to_owned();
        if self.is_http2 {
            target.insert_str(0, &address_of(&url));
        } else {
            let host = url[Position::BeforeHost..Position::AfterPort].parse();
            headers.insert(HOST, host.map_err(|cause| Stage::Preparing.failed(cause))?);
        }
        let builder = http::Request::builder().method(method).uri(target);
        let prepared = builder.body(body);
        let mut prepared = prepared.map_err(|cause| Stage::Preparing.failed(cause))?;
        *prepared.headers_mut() = headers;
        Ok((url, prepared))
    }
}

/// Its error has the request if nothing of it was written.
type Sent = Result<Response, TrySendError<http::Request<Body>>>;

impl Connection {
    /// Nobody reads from an idle HTTP/1 connection, so only the next exchange notices its end.
    fn may_be_open(&self) -> bool {
        !matches!(&self.protocol, Protocol::Http2(sender) if sender.is_closed())
    }

    async fn admitted(self, url: &Url, admission: Admission<'_>) -> Result<Self, Failure> {
        if let Some((gate, wait)) = admission {
            let admitted = Box::pin(gate.admit(url, &self.peer, wait)).await;
            admitted.map_err(|why| Stage::Preparing.failed(why))?;
        }
        Ok(self)
    }

    /// Leaves the connection in `turn` once it can carry another request.
    async fn exchange(
        self,
        request: http::Request<Body>,
        turn: Option<Turn>,
    ) -> hyper::Result<Sent> {
        let Self { peer, protocol } = self;
        let sent = match protocol {
            Protocol::Http2(mut sender) => {
                if let Some(mut turn) = turn {
                    let (peer, protocol) = (peer.clone(), Protocol::Http2(sender.clone()));
                    *turn = Some(Self { peer, protocol });
                }
                sender.try_send_request(request).await
            }
            Protocol::Http1(socket) => {
                let (mut sender, running) = http1::handshake(TokioIo::new(socket)).await?;
                let sent = sender.try_send_request(request);
                match turn {
                    Some(turn) => drop(tokio::spawn(keep(sender, running, peer.clone(), turn))),
                    None => drop(tokio::spawn(running.with_upgrades())),
                }
                sent.await
            }
        };
        Ok(sent.map(|mut response| {
            response.extensions_mut().insert(peer);
            response
        }))
    }
}

/// Runs an exchange over HTTP/1. hyper is ready for another request only if the whole response was read, and the
/// peer keeps the connection open.
async fn keep(
    mut sender: http1::SendRequest<Body>,
    mut running: http1::Connection<TokioIo<Box<dyn Socket>>, Body>,
    peer: Peer,
    mut turn: Turn,
) {
    let is_ready = tokio::select! {
        biased;
        // Its error reaches the request.
        _closed = &mut running => false,
        ready = sender.ready() => ready.is_ok(),
    };
    let parts = running.into_parts();
    if is_ready && parts.read_buf.is_empty() {
        let protocol = Protocol::Http1(parts.io.into_inner());
        *turn = Some(Connection { peer, protocol });
    }
}
