//! Serves HTTP on accepted connections, each for as long as the client sends requests.

use std::{
    convert::Infallible,
    pin::{Pin, pin},
    task::{Context, Poll},
    time::Duration,
};

use axum::{
    body::Body,
    extract::{ConnectInfo, Request},
    response::Response,
    serve::Listener,
};
use bytes::Bytes;
use hyper::body::{Body as HttpBody, Frame, Incoming, SizeHint};
use hyper_util::{
    rt::{TokioExecutor, TokioIo, TokioTimer},
    server::conn::auto::Builder,
    service::TowerToHyperService,
};
use quorate_limits::REQUEST_HEAD;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_util::{sync::CancellationToken, task::TaskTracker};
use tower::{Service, ServiceExt as _};

use super::open_connections::{OpenConnections, OpenRequest, Usage};
use crate::http::guards::peer::Peer;

/// How long open responses may take after Quorate was stopped.
const DRAIN: Duration = Duration::from_secs(2);

/// Timeout for the head of a request, from the start of the connection or the end of the previous
/// response. Longer than proxies keep idle connections (nginx 60 s, Go 90 s, Caddy 120 s), so that
/// none is closed while a request arrives.
const HEAD_TIMEOUT: Duration = Duration::from_secs(130);

/// How often an HTTP/2 client has to respond to a ping.
const PING_INTERVAL: Duration = Duration::from_secs(30);

/// Maximum number of concurrent requests on an HTTP/2 connection. A browser uses one connection for
/// all its tabs.
const HTTP2_STREAMS: u32 = 128;
/// Bytes buffered for each HTTP/2 request and response: request bodies are no longer than this.
const HTTP2_BUFFER: u32 = 64 * 1024;

/// The service that responds to requests, the same for every listener.
pub trait HttpService:
    Service<Request, Response = Response, Error = Infallible, Future: Send>
    + Clone
    + Send
    + Sync
    + 'static
{
}

impl<S> HttpService for S where
    S: Service<Request, Response = Response, Error = Infallible, Future: Send>
        + Clone
        + Send
        + Sync
        + 'static
{
}

/// Serves connections until `closing` is cancelled, and open responses a little longer. `handshake`
/// does what a connection needs before HTTP, for example TLS; `None` closes the connection.
pub(super) async fn serve<L, G, F, I, S>(
    mut listener: L,
    handshake: G,
    service: S,
    connections: &OpenConnections,
    closing: &CancellationToken,
) where
    L: Listener<Addr = Peer>,
    G: Fn(L::Io, Peer) -> F,
    F: Future<Output = Option<(I, Peer)>> + Send + 'static,
    I: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    S: HttpService,
{
    let tasks = TaskTracker::new();
    while let Some((io, peer)) = closing.run_until_cancelled(listener.accept()).await {
        let Some(admitted) = connections.admit(&peer) else {
            continue;
        };
        let accepted = handshake(io, peer);
        let service = service.clone();
        let closing = closing.clone();
        tasks.spawn(async move {
            let usage = admitted.usage.clone();
            let accepted = tokio::select! {
                accepted = accepted => accepted,
                () = usage.replaced() => None,
            };
            if let Some((io, peer)) = accepted {
                serve_connection(io, peer, service, usage, closing, HEAD_TIMEOUT).await;
            }
            drop(admitted);
        });
    }
    drop(listener);
    tasks.close();
    // Connections that are still open after that end with the process.
    let _ = tokio::time::timeout(DRAIN, tasks.wait()).await;
}

async fn serve_connection<I, S>(
    io: I,
    peer: Peer,
    service: S,
    usage: Usage,
    closing: CancellationToken,
    head_timeout: Duration,
) where
    I: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    S: HttpService,
{
    let used = usage.clone();
    let service = tower::service_fn(move |request: hyper::Request<Incoming>| {
        let open_request = used.begin_request();
        let mut request = request.map(Body::new);
        request.extensions_mut().insert(ConnectInfo(peer.clone()));
        request.extensions_mut().insert(used.clone());
        let response = service.clone().oneshot(request);
        async move {
            let response = response.await?;
            Ok::<_, Infallible>(response.map(|body| ResponseBody::new(body, open_request)))
        }
    });
    let mut builder = Builder::new(TokioExecutor::new());
    builder
        .http1()
        .timer(TokioTimer::new())
        .header_read_timeout(head_timeout)
        .max_buf_size(REQUEST_HEAD.most_usize())
        .http2()
        .timer(TokioTimer::new())
        .keep_alive_interval(PING_INTERVAL)
        .max_header_list_size(u32::try_from(REQUEST_HEAD.most).unwrap_or(u32::MAX))
        .max_concurrent_streams(HTTP2_STREAMS)
        .initial_stream_window_size(HTTP2_BUFFER)
        .initial_connection_window_size(HTTP2_BUFFER)
        .max_send_buf_size(64 * 1024);
    let connection = builder.serve_connection(TokioIo::new(io), TowerToHyperService::new(service));
    let mut connection = pin!(connection);
    // No limit of HTTP/1 or HTTP/2 applies before the first bytes show which one it is.
    let silent = async {
        tokio::time::sleep(head_timeout).await;
        if usage.had_requests() {
            std::future::pending::<()>().await;
        }
    };
    tokio::select! {
        _ = connection.as_mut() => return,
        () = silent => return,
        () = usage.replaced() => return,
        () = closing.cancelled() => connection.as_mut().graceful_shutdown(),
    }
    let _ = connection.await;
}

/// Its request counts as open until the body is sent or dropped.
struct ResponseBody {
    body: Body,
    _open_request: OpenRequest,
}

impl ResponseBody {
    pub const fn new(body: Body, open_request: OpenRequest) -> Self {
        Self {
            body,
            _open_request: open_request,
        }
    }
}

impl HttpBody for ResponseBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        Pin::new(&mut self.body).poll_frame(context)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests;
