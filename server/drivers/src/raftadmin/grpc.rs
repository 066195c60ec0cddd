//! One call to the service `RaftAdmin`, and its errors.

use std::time::Duration;

use prost::Message;
use quorate_model::{Answer, ResponseStatus};
use tonic::Code;
use url::Url;

use super::messages::Method;
use crate::http::{
    Connections, HttpError,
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
    Http(HttpError),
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
