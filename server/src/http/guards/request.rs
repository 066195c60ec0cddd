//! Handles every request: gives it an id, a source, a timeout and a log line, and returns a problem
//! instead of a broken connection if a handler panics.

use std::{
    panic::AssertUnwindSafe,
    time::{Duration, Instant},
};

use axum::{
    extract::{ConnectInfo, Request, State},
    http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header},
    middleware::Next,
    response::Response,
};
use futures::FutureExt as _;
use quorate_model::{Assurance, Source};

use super::{client, oversize, peer::Peer, problems::HttpError};
use crate::http::{auth::break_glass, state::Console};

pub const REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");
/// Longer than any poll or the first response to a step. After a timeout only the response is given
/// up; the work continues.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);
/// Enough for 10 GiB at 4 Mbit/s. An upload that stalls ends much earlier.
const UPLOAD_TIMEOUT: Duration = Duration::from_secs(6 * 3_600);
const USER_AGENT_LIMIT: usize = 256;

/// Adds the [`Source`] to the request, removes all identity headers from it, and handles panics.
pub async fn receive(State(console): State<Console>, mut request: Request, next: Next) -> Response {
    join_cookies(request.headers_mut());
    let source = source(&console, &request);
    let by = request.extensions().get::<ConnectInfo<Peer>>();
    let by = by.map(|ConnectInfo(peer)| peer.credentials.clone());
    let by = by.unwrap_or_default();
    let presented = console.identity.take(request.headers_mut(), by);
    request.extensions_mut().insert(presented);
    let method = request.method().clone();
    let path = path_for_log(request.uri().path());
    let id = source.request_id.clone().unwrap_or_default();
    request.extensions_mut().insert(source);
    let timeout = if oversize::is_upload(&request) {
        UPLOAD_TIMEOUT
    } else {
        REQUEST_TIMEOUT
    };
    let began = Instant::now();
    let answer = AssertUnwindSafe(next.run(request)).catch_unwind();
    let mut response = match tokio::time::timeout(timeout, answer).await {
        Ok(Ok(response)) => response,
        Ok(Err(_)) => {
            tracing::error!(request_id = id, %method, path, "a request's handler panicked");
            HttpError::internal().into_document(&id)
        }
        Err(_) => timed_out().into_document(&id),
    };
    if let Ok(id) = HeaderValue::from_str(&id) {
        response.headers_mut().insert(REQUEST_ID, id);
    }
    record_request(
        &id,
        method.as_str(),
        &path,
        response.status(),
        began.elapsed(),
    );
    response
}

fn record_request(id: &str, method: &str, path: &str, status: StatusCode, took: Duration) {
    let milliseconds = u64::try_from(took.as_millis()).unwrap_or(u64::MAX);
    let status = status.as_u16();
    metrics::counter!("quorate_requests_total", "status" => status.to_string()).increment(1);
    metrics::histogram!("quorate_request_seconds").record(took.as_secs_f64());
    // A proxy asks often whether this instance is ready, and the cause is logged where it is found.
    if status >= 500 && path != "/readyz" {
        tracing::error!(
            request_id = id,
            method,
            path,
            status,
            milliseconds,
            "request"
        );
    } else {
        tracing::debug!(
            request_id = id,
            method,
            path,
            status,
            milliseconds,
            "request"
        );
    }
}

fn timed_out() -> HttpError {
    HttpError::new(
        StatusCode::GATEWAY_TIMEOUT,
        "timed-out",
        "Quorate did not finish this request in time.",
        "If this was a change, check the list of changes before you try again.",
    )
}

/// HTTP/2 may split cookies into several headers (RFC 9113, 8.2.3), but later code reads only one.
fn join_cookies(headers: &mut HeaderMap) {
    let pieces: Vec<&[u8]> = headers
        .get_all(header::COOKIE)
        .iter()
        .map(HeaderValue::as_bytes)
        .collect();
    if pieces.len() > 1
        && let Ok(line) = HeaderValue::from_bytes(&pieces.join(&b"; "[..]))
    {
        headers.insert(header::COOKIE, line);
    }
}

fn source(console: &Console, request: &Request) -> Source {
    let peer = request.extensions().get::<ConnectInfo<Peer>>();
    let peer = peer.map(|ConnectInfo(peer)| peer.address.clone());
    let proxies = peer.as_deref().zip(console.proxies.as_ref());
    let client = proxies.and_then(|(peer, all)| client::address(request.headers(), peer, all));
    let agent = request
        .headers()
        .get(header::USER_AGENT)
        .and_then(|agent| agent.to_str().ok());
    Source {
        peer,
        client,
        user_agent: agent.map(|agent| agent.chars().take(USER_AGENT_LIMIT).collect()),
        request_id: Some(format!("{:016x}", rand::random::<u64>())),
        assurance: break_glass::is_break_glass(console).then_some(Assurance::Socket),
        session: None,
    }
}

/// The path for logs, without the secret of a one-time link.
#[must_use]
pub fn path_for_log(path: &str) -> String {
    for link in ["/sign-in/link/", "/sign-in/break-glass/"] {
        if let Some(at) = path.find(link) {
            return format!("{}{link}***", path.get(..at).unwrap_or_default());
        }
    }
    path.to_owned()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[tokio::test]
    async fn timeout_response_is_a_problem_document() {
        let response = timed_out().into_document("abc");
        assert_eq!(response.status(), StatusCode::GATEWAY_TIMEOUT);
        let body = axum::body::to_bytes(response.into_body(), 4_096).await;
        let problem: serde_json::Value = serde_json::from_slice(&body.unwrap()).unwrap();
        assert_eq!(problem["code"], "timed-out");
        assert_eq!(problem["request_id"], "abc");
    }

    #[test]
    fn joins_separate_cookie_headers() {
        let mut headers = HeaderMap::new();
        join_cookies(&mut headers);
        assert!(headers.is_empty());
        for pair in ["quorate=a", "theme=dark", "quorate=b"] {
            headers.append(header::COOKIE, HeaderValue::from_static(pair));
        }
        join_cookies(&mut headers);
        let lines: Vec<_> = headers.get_all(header::COOKIE).iter().collect();
        assert_eq!(lines, ["quorate=a; theme=dark; quorate=b"]);
    }

    #[test]
    fn log_path_hides_one_time_link_secret() {
        assert_eq!(path_for_log("/q/sign-in/link/abc"), "/q/sign-in/link/***");
        assert_eq!(
            path_for_log("/sign-in/break-glass/abc"),
            "/sign-in/break-glass/***"
        );
        assert_eq!(path_for_log("/clusters/a"), "/clusters/a");
    }
}
