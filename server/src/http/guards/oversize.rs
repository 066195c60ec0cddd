//! Refuses a body that is announced as too long before it is read, in a way that the client can
//! read the reason.

use std::time::Duration;

use axum::{
    extract::Request,
    http::{StatusCode, header},
    middleware::Next,
    response::{IntoResponse, Response},
};
use futures::StreamExt as _;

/// How many bytes of a refused body are read and discarded. Closing a connection while the client
/// still writes resets it, and the response is lost: a client that is only a little over the limit
/// would see a broken connection instead of the reason.
const LEFTOVER: usize = 4 * 1024 * 1024;
/// How long that may take.
const DISCARD_TIMEOUT: Duration = Duration::from_secs(2);

/// Refuses a body whose announced length exceeds `limit` bytes. Other bodies are checked while they
/// are read.
pub async fn refuse(limit: usize, request: Request, next: Next) -> Response {
    if announced(&request).is_none_or(|length| length <= limit) {
        return next.run(request).await;
    }
    let leftover = discard(request);
    let _ = tokio::time::timeout(DISCARD_TIMEOUT, leftover).await;
    StatusCode::PAYLOAD_TOO_LARGE.into_response()
}

fn announced(request: &Request) -> Option<usize> {
    let length = request.headers().get(header::CONTENT_LENGTH)?;
    length.to_str().ok()?.parse().ok()
}

async fn discard(request: Request) {
    let mut body = request.into_body().into_data_stream();
    let mut read = 0_usize;
    while let Some(Ok(part)) = body.next().await {
        read = read.saturating_add(part.len());
        if read > LEFTOVER {
            return;
        }
    }
}
