//! Calls to etcd's gRPC API. Each has a deadline that etcd also knows, because without one it never
//! answers some calls.

use std::{
    collections::HashMap,
    sync::{Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use bytes::Bytes;
use quorate_limits::RESPONSE_BYTES;
use quorate_model::{Answer, ResponseStatus, Secret};
use tonic::Code;
use url::Url;

use super::{etcd_error::EtcdError, requests::STATUS};
use crate::http::{
    Connections, Http2, HttpError, IDLE_TIMEOUT, RequestKind,
    grpc::{GrpcCall, GrpcFailure},
};

/// Why a call returned no data.
#[derive(Clone, Debug)]
pub(super) enum ApiError {
    /// No complete response, or one of another form.
    Http(HttpError),
    /// An error that etcd reported.
    Failed(EtcdError),
    /// The address is that of the peer port, which is only for traffic between members.
    PeerPort(u16),
    /// The port serves only the pages of HTTP.
    HttpPort,
    GrpcProxy,
}

impl From<HttpError> for ApiError {
    fn from(why: HttpError) -> Self {
        Self::Http(why)
    }
}

impl From<GrpcFailure> for ApiError {
    fn from(failure: GrpcFailure) -> Self {
        match failure {
            GrpcFailure::Http(why) => Self::Http(why),
            GrpcFailure::Service { code, text } => Self::Failed(EtcdError { code, text }),
        }
    }
}

impl ApiError {
    /// Whether the request lacked a valid token.
    pub fn needs_token(&self) -> bool {
        matches!(self, Self::Failed(error) if error.asks_for_sign_in() || error.refuses_token())
    }

    pub fn is_timeout(&self) -> bool {
        self.response_status() == Some(ResponseStatus::Timeout)
    }

    /// How the member responds; `None` if it is not a member's API.
    pub fn response_status(&self) -> Option<ResponseStatus> {
        match self {
            Self::Http(why) => why.response_status(),
            Self::PeerPort(_) | Self::HttpPort | Self::GrpcProxy => None,
            Self::Failed(_) => Some(match self.answer() {
                Answer::Denied(_) => ResponseStatus::Unauthorized,
                Answer::Silent(_) => ResponseStatus::Timeout,
                _ => ResponseStatus::NotServing,
            }),
        }
    }

    /// The answer shown in an observation.
    pub fn answer(&self) -> Answer {
        match self {
            Self::Http(why) => why.answer(),
            Self::PeerPort(_) | Self::HttpPort | Self::GrpcProxy => {
                Answer::InvalidResponse(self.to_string())
            }
            Self::Failed(error) if error.asks_for_sign_in() => {
                Answer::Denied("it requires a user name and password".to_owned())
            }
            Self::Failed(error)
                if error.refuses_token() || error.text.contains("permission denied") =>
            {
                Answer::Denied(error.to_string())
            }
            Self::Failed(error) if error.code == Code::DeadlineExceeded => {
                Answer::Silent(error.to_string())
            }
            Self::Failed(error) => Answer::InvalidResponse(format!("it reports: {error}")),
        }
    }
}

impl std::fmt::Display for ApiError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Http(why) => why.fmt(f),
            Self::Failed(error) => error.fmt(f),
            Self::HttpPort => f.write_str(
                "it serves the HTTP pages of etcd, but not its gRPC API; use an address from listen-client-urls",
            ),
            Self::GrpcProxy => f.write_str(
                "it is a gRPC proxy, which hides the members; use the client address of a member",
            ),
            Self::PeerPort(port) => write!(
                f,
                "{port} is the peer port; use the client port, usually 2379"
            ),
        }
    }
}

/// A call to the method `path`, with `wait` as its timeout and as etcd's deadline.
pub(super) fn call<'a>(
    origin: &'a Url,
    path: &'static str,
    message: Vec<u8>,
    token: Option<&'a Secret>,
    wait: Duration,
) -> GrpcCall<'a> {
    GrpcCall {
        origin,
        path,
        message,
        credential: token.map(|token| ("token", token)),
        deadline: Some(wait),
        wait,
        most_bytes: RESPONSE_BYTES.most_usize(),
    }
}

/// The gRPC connections to one cluster.
pub(super) struct Api {
    http2: Http2,
    /// The connection that all reads from an address share, and its last use.
    open: Mutex<HashMap<Url, (Connections, Instant)>>,
}

/// Closes the connection to an address when dropped. Behind a load balancer, a connection to a frozen
/// member stays intact, and only a new one leads to another member.
struct CloseOnDrop<'a> {
    api: &'a Api,
    url: Option<&'a Url>,
}

impl Drop for CloseOnDrop<'_> {
    fn drop(&mut self) {
        if let Some(url) = self.url {
            self.api.open().remove(url);
        }
    }
}

impl Api {
    pub fn new(http2: Http2) -> Self {
        Self {
            http2,
            open: Mutex::default(),
        }
    }

    /// Each call gets a new connection: if connecting fails, a change was certainly not sent.
    pub const fn new_connections(&self) -> &Connections {
        &self.http2.changes
    }

    /// Sends a call that changes nothing. After one without a response, the next gets a new connection.
    pub async fn read(&self, call: GrpcCall<'_>) -> Result<Bytes, ApiError> {
        let kind = match call.path {
            STATUS => RequestKind::Pulse,
            _ => RequestKind::Details,
        };
        let connection = self.connection(call.origin).counted_as(kind);
        let mut close = CloseOnDrop {
            api: self,
            url: Some(call.origin),
        };
        let response = call.send(&connection).await;
        if !matches!(response, Err(GrpcFailure::Http(_))) {
            close.url.take();
        }
        Ok(response?)
    }

    /// A read on a connection of its own, so that its failure does not close that of the polls.
    pub async fn read_separately(&self, call: GrpcCall<'_>) -> Result<Bytes, ApiError> {
        Ok(call.send(&self.http2.reads.separate()).await?)
    }

    fn connection(&self, url: &Url) -> Connections {
        let reads = &self.http2.reads;
        if !reads.may_stay_open(url) {
            return reads.separate();
        }
        let mut open = self.open();
        open.retain(|_, (_, used)| used.elapsed() < IDLE_TIMEOUT);
        let (connection, used) = open
            .entry(url.clone())
            .or_insert_with(|| (reads.separate(), Instant::now()));
        *used = Instant::now();
        connection.clone()
    }

    /// Never hold the lock across an await.
    fn open(&self) -> MutexGuard<'_, HashMap<Url, (Connections, Instant)>> {
        self.open.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
