//! Limits the length of request bodies. A body that is announced as too long is refused before it is
//! read, in a way that the client can read the reason.

use std::time::Duration;

use axum::{
    body::{Body, BodyDataStream},
    extract::{MatchedPath, Request},
    http::{StatusCode, header},
    middleware::Next,
    response::{IntoResponse, Response},
};
use futures::StreamExt as _;
use http_body_util::Limited;
use quorate_limits::SNAPSHOT_SILENCE;
use tower_http::timeout::TimeoutBody;

/// How many bytes of a refused body are read and discarded. Closing a connection while the client
/// still writes resets it, and the response is lost: a client that is only a little over the limit
/// would see a broken connection instead of the reason.
const LEFTOVER: usize = 4 * 1024 * 1024;
/// How long that may take.
const DISCARD_TIMEOUT: Duration = Duration::from_secs(2);

/// Refuses a body whose announced length exceeds `limit` bytes. Other bodies are checked while they
/// are read.
pub async fn refuse(limit: usize, request: Request, next: Next) -> Response {
    if is_upload(&request) {
        let silence = Duration::from_secs(SNAPSHOT_SILENCE.most);
        let timed = request.map(|body| Body::new(TimeoutBody::new(silence, body)));
        return next.run(timed).await;
    }
    if announced(&request).is_none_or(|length| length <= limit) {
        let limited = request.map(|body| Body::new(Limited::new(body, limit)));
        return next.run(limited).await;
    }
    discard(request.into_body().into_data_stream()).await;
    StatusCode::PAYLOAD_TOO_LARGE.into_response()
}

/// Whether the body is a snapshot. Its handler streams it, and stops at the snapshot's known size.
pub fn is_upload(request: &Request) -> bool {
    let route = request.extensions().get::<MatchedPath>();
    matches!(
        (request.method().as_str(), route.map(MatchedPath::as_str)),
        ("PUT", Some("/api/v1/snapshots/{id}/content")) | ("POST", Some("/plans/{id}/snapshot"))
    )
}

fn announced(request: &Request) -> Option<usize> {
    let length = request.headers().get(header::CONTENT_LENGTH)?;
    length.to_str().ok()?.parse().ok()
}

/// Reads a little more of a refused body.
pub async fn discard(mut body: BodyDataStream) {
    let leftover = async {
        let mut read = 0_usize;
        while let Some(Ok(part)) = body.next().await {
            read = read.saturating_add(part.len());
            if read > LEFTOVER {
                return;
            }
        }
    };
    let _ = tokio::time::timeout(DISCARD_TIMEOUT, leftover).await;
}
