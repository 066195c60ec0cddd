//! Runs one operation to its end. raftadmin immediately answers a change with a token, even on a
//! follower. The result is available by waiting for the token, which the server keeps until it is
//! asked to forget it. An aborted wait would leave a waiting call on the server, so there is a
//! single wait that is long enough. The token is forgotten whatever the result.

use std::time::Duration;

use prost::Message;
use url::Url;

use super::{
    grpc::{GrpcError, call},
    messages::{AwaitResponse, Future, Method, Nothing},
};
use crate::http::Connections;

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
    let (client, url) = (client.clone(), url.clone());
    let running = tokio::spawn(async move { await_result(&client, &url, token, settle).await });
    let no_result = || OperationResult::NoResult(GrpcError::Http(crate::http::HttpError::Broken));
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
            OperationResult::NoResult(GrpcError::Http(crate::http::HttpError::Broken))
        }
        Err(error) => OperationResult::NoResult(error),
    }
}
