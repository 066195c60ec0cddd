//! One request and its response, limited in time and size.

use std::time::{Duration, Instant};

use bytes::Bytes;
use quorate_limits::{RESPONSE_BYTES, RESPONSE_HEADER_BYTES};
use quorate_model::Secret;
use reqwest::{
    Method, StatusCode,
    header::{
        AUTHORIZATION, CONNECTION, CONTENT_LENGTH, CONTENT_TYPE, HeaderMap, HeaderName,
        HeaderValue, LOCATION,
    },
};
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::time::timeout;
use url::Url;

use super::{
    connections::{Connections, RequestKind},
    error::HttpError,
};
use crate::common::wire_text::reported_members;

/// A request that has not been sent yet.
#[derive(Debug)]
pub struct Call {
    connections: Connections,
    method: Method,
    url: Url,
    headers: HeaderMap,
    body: Option<reqwest::Body>,
    wait: Duration,
    limit: usize,
    broken: Option<HttpError>,
}

/// A complete response with any status.
#[derive(Clone, Debug)]
pub struct Reply {
    pub status: u16,
    pub headers: reqwest::header::HeaderMap,
    pub body: Bytes,
    /// The peer's certificate (DER); `None` over plain HTTP.
    pub certificate: Option<Vec<u8>>,
}

/// A response whose body is still arriving.
#[derive(Debug)]
pub struct Stream {
    response: reqwest::Response,
}

impl Call {
    pub(super) fn new(connections: Connections, method: Method, url: &Url) -> Self {
        Self {
            connections,
            method,
            url: url.clone(),
            headers: HeaderMap::new(),
            body: None,
            wait: Duration::from_secs(1),
            limit: RESPONSE_BYTES.most_usize(),
            broken: None,
        }
    }

    /// Counts the request as a cheap one that the backend does not log.
    #[must_use]
    pub(crate) fn for_pulse(mut self) -> Self {
        self.connections = self.connections.counted_as(RequestKind::Pulse);
        self
    }

    /// For a path where the status 429 has another meaning. The caller detects rate limits itself.
    #[must_use]
    pub(crate) fn expecting_429(mut self) -> Self {
        self.connections = self.connections.expecting_429();
        self
    }

    /// The timeout for the whole response, including the wait for a free slot.
    #[must_use]
    pub const fn within(mut self, wait: Duration) -> Self {
        self.wait = wait;
        self
    }

    /// The maximum size of the body in bytes.
    #[must_use]
    pub const fn at_most(mut self, limit: usize) -> Self {
        self.limit = limit;
        self
    }

    /// Sets a JSON body.
    #[must_use]
    pub fn body(self, body: &Value) -> Self {
        self.with_body("application/json", body.to_string())
    }

    /// Sets a URL-encoded form as the body.
    #[must_use]
    pub(super) fn form(self, fields: &[(&str, &str)]) -> Self {
        let body = url::form_urlencoded::Serializer::new(String::new())
            .extend_pairs(fields)
            .finish();
        self.with_body("application/x-www-form-urlencoded", body)
    }

    /// Streams a file of this size as the body.
    #[must_use]
    pub(crate) fn file(mut self, file: tokio::fs::File, bytes: u64) -> Self {
        let kind = HeaderValue::from_static("application/octet-stream");
        self.headers.insert(CONTENT_TYPE, kind);
        self.headers.insert(CONTENT_LENGTH, bytes.into());
        self.body = Some(file.into());
        self
    }

    fn with_body(mut self, kind: &'static str, body: String) -> Self {
        let kind = HeaderValue::from_static(kind);
        self.headers.insert(CONTENT_TYPE, kind);
        self.body = Some(body.into());
        self
    }

    /// Adds a header whose value is not secret.
    #[must_use]
    pub fn header(mut self, name: HeaderName, value: HeaderValue) -> Self {
        self.headers.append(name, value);
        self
    }

    /// Adds a header whose value never appears in logs or errors, if there is a `secret`.
    #[must_use]
    pub fn secret_header(mut self, name: HeaderName, secret: Option<&Secret>) -> Self {
        let Some(secret) = secret else { return self };
        match HeaderValue::from_str(secret.reveal()) {
            Ok(mut value) => {
                value.set_sensitive(true);
                self.headers.append(name, value);
            }
            Err(_) => {
                let why =
                    "the token contains characters that are not allowed in a header".to_owned();
                self.broken = Some(HttpError::Request(why));
            }
        }
        self
    }

    /// `Authorization: Bearer …`, if there is a `token`.
    #[must_use]
    pub fn bearer(self, token: Option<&Secret>) -> Self {
        let value = token.map(|token| Secret::new(format!("Bearer {}", token.reveal())));
        self.secret_header(AUTHORIZATION, value.as_ref())
    }

    /// The complete response, whatever its status.
    ///
    /// # Errors
    /// If no complete response arrives within the limits for time and size.
    pub async fn send(mut self) -> Result<Reply, HttpError> {
        if let Some(why) = self.broken.take() {
            return Err(why);
        }
        let (wait, limit) = (self.wait, self.limit);
        let connections = self.connections.clone();
        let began = Instant::now();
        if !connections.may_stay_open(&self.url) {
            let close = HeaderValue::from_static("close");
            self.headers.insert(CONNECTION, close);
        }
        let response = self.start(Some(wait)).await?;
        // Take the slot only now, so that members that do not answer do not block others.
        let _slot = connections
            .acquire_slot(wait.saturating_sub(began.elapsed()))
            .await?;
        let status = response.status().as_u16();
        let headers = response.headers().clone();
        let certificate = certificate(&response);
        let body = collect(&connections, response, limit, wait).await?;
        Ok(Reply {
            status,
            headers,
            body,
            certificate,
        })
    }

    /// The response as JSON.
    ///
    /// # Errors
    /// Those of [`Call::send`], any status except 2xx, and JSON of another form.
    pub async fn json<T: DeserializeOwned>(self) -> Result<T, HttpError> {
        self.send().await?.success()?.json()
    }

    /// Waits for the headers of a 2xx response, then returns its body in chunks. The timeout does
    /// not apply to the body as a whole.
    ///
    /// # Errors
    /// Those of [`Call::send`], and any status except 2xx.
    pub async fn stream(self) -> Result<Stream, HttpError> {
        let response = self.start_expecting(StatusCode::is_success).await?;
        Ok(Stream { response })
    }

    /// The raw connection, after the peer has agreed to switch to another protocol.
    ///
    /// # Errors
    /// Those of [`Call::send`], and any status except 101.
    pub async fn upgrade(self) -> Result<reqwest::Upgraded, HttpError> {
        let wait = self.wait;
        let switches = |status: &StatusCode| *status == StatusCode::SWITCHING_PROTOCOLS;
        let response = self.start_expecting(switches).await?;
        limited(wait, async {
            let connection = response.upgrade().await;
            connection.map_err(|error| HttpError::of(&error, wait))
        })
        .await
    }

    /// A response whose headers have arrived, if it has an expected status.
    async fn start_expecting(
        self,
        is_expected: fn(&StatusCode) -> bool,
    ) -> Result<reqwest::Response, HttpError> {
        let (wait, limit) = (self.wait, self.limit);
        let connections = self.connections.clone();
        let response = limited(wait, self.start(None)).await?;
        let status = response.status();
        if is_expected(&status) {
            return Ok(response);
        }
        let location = location(response.headers());
        let body = limited(wait, collect(&connections, response, limit, wait)).await?;
        Err(HttpError::of_status(status, location.as_deref(), &body).unwrap_or(HttpError::NotHttp))
    }

    /// Sends the request and waits for the headers of the response.
    async fn start(self, total: Option<Duration>) -> Result<reqwest::Response, HttpError> {
        if let Some(why) = self.broken {
            return Err(why);
        }
        tracing::trace!(url = %self.url, "sending request");
        let mut request = reqwest::Request::new(self.method, self.url);
        *request.headers_mut() = self.headers;
        *request.timeout_mut() = total;
        *request.body_mut() = self.body;
        let sent = self.connections.send(request, self.wait, HttpError::of);
        let response = sent.await?;
        let headers = response.headers().iter();
        let size: usize = headers
            .map(|(name, value)| name.as_str().len() + value.len())
            .sum();
        let most = RESPONSE_HEADER_BYTES.most_usize();
        if size > most {
            RESPONSE_HEADER_BYTES.count_reached();
            return Err(HttpError::TooLarge(most));
        }
        Ok(response)
    }
}

impl Reply {
    /// # Errors
    /// For any status except 2xx.
    pub fn success(self) -> Result<Self, HttpError> {
        match self.problem() {
            Some(problem) => Err(problem),
            None => Ok(self),
        }
    }

    /// The error that the status means; `None` for 2xx.
    #[must_use]
    pub fn problem(&self) -> Option<HttpError> {
        let status = StatusCode::from_u16(self.status).ok()?;
        HttpError::of_status(status, location(&self.headers).as_deref(), &self.body)
    }

    /// The body as JSON, whatever the status.
    ///
    /// # Errors
    /// If it is not JSON, or JSON of another form.
    pub fn json<T: DeserializeOwned>(&self) -> Result<T, HttpError> {
        serde_json::from_slice(&self.body).map_err(|error| {
            if let Some(reported) = reported_members(&error) {
                HttpError::TooManyMembers(reported)
            } else if error.is_data() {
                // The library's message quotes the body, which may contain anything. Only the
                // position is safe to show.
                HttpError::Shape(format!(
                    "at line {}, column {}",
                    error.line(),
                    error.column()
                ))
            } else {
                HttpError::NotJson
            }
        })
    }

    /// The first 4 KiB of the body for the audit log, as JSON if possible.
    #[must_use]
    pub fn record(&self) -> Value {
        let body = &self.body[..self.body.len().min(4096)];
        serde_json::from_slice(body)
            .unwrap_or_else(|_| Value::String(String::from_utf8_lossy(body).into_owned()))
    }

    /// The text of a header.
    #[must_use]
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name).and_then(|value| value.to_str().ok())
    }
}

impl Stream {
    /// The next chunk; `None` at the proper end of the body.
    ///
    /// # Errors
    /// If none arrives within `wait`, or the connection ends early.
    pub async fn chunk(&mut self, wait: Duration) -> Result<Option<Bytes>, HttpError> {
        limited(wait, async {
            let chunk = self.response.chunk().await;
            chunk.map_err(|error| HttpError::of(&error, wait))
        })
        .await
    }
}

/// The result of `work`, if it ends within `wait`.
async fn limited<T>(
    wait: Duration,
    work: impl Future<Output = Result<T, HttpError>>,
) -> Result<T, HttpError> {
    let ended = timeout(wait, work).await;
    ended.map_err(|_| HttpError::TimedOut(wait))?
}

fn certificate(response: &reqwest::Response) -> Option<Vec<u8>> {
    let shown = response.extensions().get::<reqwest::tls::TlsInfo>()?;
    shown.peer_certificate().map(<[u8]>::to_vec)
}

/// Reads the body. The request's own timeout limits the time.
async fn collect(
    connections: &Connections,
    mut response: reqwest::Response,
    limit: usize,
    wait: Duration,
) -> Result<Bytes, HttpError> {
    let too_large = || {
        RESPONSE_BYTES.count_reached();
        HttpError::TooLarge(limit)
    };
    let reported = response.content_length().map(usize::try_from);
    if matches!(reported, Some(Err(_))) || matches!(reported, Some(Ok(length)) if length > limit) {
        return Err(too_large());
    }
    let usual = RESPONSE_BYTES.most_usize();
    let mut acquire_large_response = None;
    let mut body = Vec::new();
    while let Some(chunk) = response
        .chunk()
        .await
        .map_err(|error| HttpError::of(&error, wait))?
    {
        let size = body.len() + chunk.len();
        if size > limit {
            return Err(too_large());
        }
        if size > usual && acquire_large_response.is_none() {
            acquire_large_response = timeout(wait, connections.acquire_large_response())
                .await
                .ok()
                .flatten();
            if acquire_large_response.is_none() {
                return Err(HttpError::TimedOut(wait));
            }
        }
        body.extend_from_slice(&chunk);
    }
    Ok(body.into())
}

fn location(headers: &reqwest::header::HeaderMap) -> Option<String> {
    headers
        .get(LOCATION)
        .and_then(|value| value.to_str().ok())
        .map(str::to_owned)
}
