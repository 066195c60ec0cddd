//! One call to the service `RaftAdmin`, and its errors.
//!
//! [`operate`] runs one operation to its end. raftadmin immediately answers a change with a token, even on a
//! follower. The result is available by waiting for the token, which the server keeps until it is
//! asked to forget it. An aborted wait would leave a waiting call on the server, so there is a
//! single wait that is long enough. The token is forgotten whatever the result.

use std::time::Duration;

use prost::Message;
use quorate_model::{Answer, ResponseStatus};
use tonic::Code;
use url::Url;

use super::messages::{AwaitResponse, Future, Method, Nothing};
use crate::http::{
    Connections, RequestError,
    grpc::{GrpcCall, GrpcFailure, decode},
};

/// The maximum size of one member's `Stats` response. Usually it has 2,000 bytes.
const STATS_BYTES: usize = 64 * 1024;
/// The maximum size of any other message. A configuration of 100 members has 20,000 bytes. One of
/// 12,000 still fits, so that the issue can name the number.
const MESSAGE_BYTES: usize = 512 * 1024;

/// Why a call returned no message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum GrpcError {
    Http(RequestError),
    /// An error that the service reported, shortened.
    Service {
        code: Code,
        text: String,
    },
}

impl GrpcError {
    /// Converts an error to the answer shown in an observation.
    pub fn answer(&self) -> Answer {
        match self {
            Self::Http(wire) => wire.answer(),
            Self::Service { code, .. } => match code {
                Code::Unauthenticated | Code::PermissionDenied => Answer::Denied(self.to_string()),
                Code::DeadlineExceeded | Code::Unavailable => Answer::Silent(self.to_string()),
                _ => Answer::InvalidResponse(self.to_string()),
            },
        }
    }

    /// How the node responds, as far as the answer does not determine it.
    pub const fn response_status(&self) -> Option<ResponseStatus> {
        match self {
            Self::Http(why) => why.response_status(),
            Self::Service { code, .. } => match code {
                Code::DeadlineExceeded => Some(ResponseStatus::Timeout),
                Code::Unimplemented | Code::Unauthenticated | Code::PermissionDenied => None,
                _ => Some(ResponseStatus::NotServing),
            },
        }
    }

    pub const fn has_no_such_service(&self) -> bool {
        matches!(
            self,
            Self::Service {
                code: Code::Unimplemented,
                ..
            }
        )
    }
}

impl std::fmt::Display for GrpcError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Http(why) => why.fmt(f),
            Self::Service { .. } if self.has_no_such_service() => {
                f.write_str("this gRPC server does not provide the service RaftAdmin")
            }
            Self::Service { code, text } => write!(f, "gRPC status {code:?}: {text}"),
        }
    }
}

/// Calls `method` at `origin`, with the timeout `wait` for the whole response. `enqueue` is the
/// deadline that the server receives: raftadmin uses it as the time an operation may wait in the
/// queue.
pub(super) async fn call<Q, A>(
    client: &Connections,
    origin: &Url,
    method: Method,
    message: Q,
    wait: Duration,
    enqueue: Duration,
) -> Result<A, GrpcError>
where
    Q: Message + 'static,
    A: Message + Default + 'static,
{
    let call = GrpcCall {
        origin,
        path: method.path(),
        message: message.encode_to_vec(),
        credential: None,
        deadline: Some(enqueue),
        wait,
        // Decoded short strings need twenty times their size in memory.
        most_bytes: match method {
            Method::Stats => STATS_BYTES,
            _ => MESSAGE_BYTES,
        },
    };
    let connections = client.counted_as(method.request_kind());
    match call.send(&connections).await {
        Ok(response) => decode(&response).map_err(GrpcError::Http),
        Err(GrpcFailure::Http(why)) => Err(GrpcError::Http(why)),
        Err(GrpcFailure::Service { code, text }) => Err(GrpcError::Service { code, text }),
    }
}

/// Timeout for forgetting a token. If that fails, the server loses some bytes of memory.
const FORGET: Duration = Duration::from_secs(2);
/// Extra time to receive the server's own timeout error.
const GRACE: Duration = Duration::from_secs(2);

/// The result of an operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum OperationResult {
    Done {
        /// Its log index; 0 if it has none.
        index: u64,
    },
    /// The library's error.
    Failed(String),
    /// There was no result.
    NoResult(GrpcError),
}

/// Time limits for one operation.
#[derive(Clone, Copy, Debug)]
pub(super) struct Limits {
    /// For waiting in the queue. The library knows this limit and gives up itself.
    pub enqueue: Duration,
    /// From leaving the queue until completion.
    pub settle: Duration,
}

/// The request is sent in the caller's task, so that a caller that has lost its lock sends nothing. The rest
/// runs in its own task, so that the token is forgotten even if the caller stops waiting.
pub(super) async fn operate<Q: Message + 'static>(
    client: &Connections,
    url: &Url,
    method: Method,
    request: Q,
    limits: Limits,
) -> OperationResult {
    let Limits { enqueue, settle } = limits;
    let token: Future = match call(client, url, method, request, enqueue + GRACE, enqueue).await {
        Ok(token) => token,
        Err(error) => return OperationResult::NoResult(error),
    };
    let client = client.clone();
    let url = url.clone();
    let running = tokio::spawn(async move { await_result(&client, &url, token, settle).await });
    let no_result =
        || OperationResult::NoResult(GrpcError::Http(crate::http::RequestError::Broken));
    running.await.unwrap_or_else(|_| no_result())
}

async fn await_result(
    client: &Connections,
    url: &Url,
    token: Future,
    settle: Duration,
) -> OperationResult {
    let wait = settle + GRACE;
    let awaited = call(client, url, Method::Await, token.clone(), wait, settle).await;
    let forgotten: Result<Nothing, GrpcError> =
        call(client, url, Method::Forget, token, FORGET, FORGET).await;
    if let Err(error) = forgotten {
        tracing::debug!(%url, %error, "cannot forget operation");
    }
    match awaited {
        Ok(AwaitResponse { error, index }) if error.is_empty() => OperationResult::Done { index },
        Ok(AwaitResponse { error, .. }) => OperationResult::Failed(error),
        // The operation has begun, so it may have been completed whatever is wrong with the
        // response.
        Err(GrpcError::Http(_)) => {
            OperationResult::NoResult(GrpcError::Http(crate::http::RequestError::Broken))
        }
        Err(error) => OperationResult::NoResult(error),
    }
}
