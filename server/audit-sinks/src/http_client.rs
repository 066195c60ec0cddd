//! The HTTP client for external receivers. It follows no redirects, since a secret must not reach another
//! host, and never retries by itself. Error texts contain no secrets.

use std::{error::Error as _, time::Duration};

use quorate_audit_log::reports::ReportFile;
use quorate_model::remote;
use quorate_net::client_builder;
use reqwest::{Body, Client, RequestBuilder, Response};
use tokio_util::io::ReaderStream;

use crate::{CALL, CONNECT, FILE, PACE, SinkError, TlsCredentials};

pub fn client(tls: &TlsCredentials) -> Result<Client, SinkError> {
    client_builder(&tls.settings())?
        .connect_timeout(CONNECT)
        .build()
        .map_err(|error| SinkError::Client(error.to_string()))
}

/// Sends a request within the time limit of a copy. Returns the response with any status.
pub async fn send(request: RequestBuilder) -> Result<Response, String> {
    request
        .timeout(CALL)
        .send()
        .await
        .map_err(|error| words(&error))
}

/// Like [`send`] for a file, with a time limit that grows with its size.
pub async fn send_file(request: RequestBuilder, file: &ReportFile) -> Result<Response, String> {
    let opened = tokio::fs::File::open(&file.path).await;
    let opened = opened.map_err(|error| format!("{} cannot be read: {error}", file.name))?;
    let request = request
        .header("content-length", file.bytes)
        .body(Body::wrap_stream(ReaderStream::new(opened)))
        .timeout(time_for(file.bytes));
    request.send().await.map_err(|error| words(&error))
}

/// Sends a read request within the time limit for this many bytes.
pub async fn read(request: RequestBuilder, bytes: u64) -> Result<Response, String> {
    let request = request.timeout(time_for(bytes));
    request.send().await.map_err(|error| words(&error))
}

fn time_for(bytes: u64) -> Duration {
    FILE + Duration::from_secs(bytes / PACE)
}

/// `Ok` for 200 to 299; otherwise the status and a known error code, never the text of the response.
pub async fn taken(answer: Response) -> Result<(), String> {
    let status = answer.status();
    if status.is_success() {
        return Ok(());
    }
    let body = text(answer).await.unwrap_or_default();
    Err(remote::failed_response(status.as_u16(), &body))
}

/// The body as text, up to the maximum length.
pub async fn text(mut answer: Response) -> Result<String, String> {
    let mut body = Vec::new();
    while let Some(chunk) = answer.chunk().await.map_err(|error| words(&error))? {
        body.extend_from_slice(&chunk);
        if body.len() > quorate_limits::SERVICE_RESPONSE_BYTES.most_usize() {
            return Err("its response is too large".to_owned());
        }
    }
    Ok(String::from_utf8_lossy(&body).into_owned())
}

/// Omits the URL: its path and query may contain a secret.
pub fn words(error: &reqwest::Error) -> String {
    if error.is_timeout() {
        return "no response in time".to_owned();
    }
    let what = if error.is_connect() {
        "it is unreachable"
    } else {
        "the connection was interrupted"
    };
    match error.source() {
        Some(cause) => format!("{what}: {}", remote::connection_cause(cause)),
        None => what.to_owned(),
    }
}
