//! A client for the [endpoints](crate::endpoints). It repeats a request only after a step-up.

use std::{ops::Deref, time::Duration};

use quorate_model::{Problem, Secret};
use quorate_net::{TlsError, TlsSettings, client_builder};
use reqwest::{RequestBuilder, Response, StatusCode};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};
use url::Url;

use crate::{
    content::{List, NoContent, OctetStream, RawContent},
    endpoints::{ApiHeader, Endpoint, GetStepUp},
    input::{HasDryRun, Paged, printable},
    login::StepUpResponse,
};

/// Longer than the server's own limit, so that its error arrives.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(70);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const STEP_UP_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// The URL is not repeated, because it may contain a password.
    #[error("the URL must be like https://raft.example/, without a user or a query")]
    InvalidUrl,
    #[error("the trusted certificate authorities cannot be used")]
    Authorities(#[from] TlsError),
    #[error("{0:?} is not a valid name or ID")]
    InvalidName(String),
    #[error("cannot connect")]
    NotSent(#[source] reqwest::Error),
    /// The request may have been carried out.
    #[error("no response")]
    NoResponse(#[source] reqwest::Error),
    #[error("the response is incomplete")]
    Incomplete(#[source] reqwest::Error),
    /// Quorate has refused the request.
    #[error(transparent)]
    Problem(Box<Problem>),
    /// Something else has responded, such as a proxy.
    #[error("the response (status {}) is not from Quorate", .0.as_u16())]
    NotQuorate(StatusCode),
    /// The request has succeeded, but its response has another shape than this build expects.
    #[error(
        "this client (version {version}) cannot read the server's response: {0}. Use the client of the server's version",
        version = env!("CARGO_PKG_VERSION")
    )]
    Unreadable(String),
}

/// A response, and its JSON with the fields that this build does not know.
#[derive(Clone, Debug)]
pub struct Received<T> {
    pub value: T,
    pub json: Value,
}

impl<T: DeserializeOwned> Received<T> {
    /// # Errors
    /// [`ClientError::Unreadable`], with the path of the field.
    pub fn from_json(json: Value) -> Result<Self, ClientError> {
        let value = serde_path_to_error::deserialize(&json).map_err(|error| {
            let message = error.to_string();
            let cause = message
                .split(", expected one of")
                .next()
                .unwrap_or_default();
            ClientError::Unreadable(printable(cause, 200))
        })?;
        Ok(Self { value, json })
    }
}

impl<T> Received<List<T>> {
    /// A list with only one page.
    pub fn from_items(items: Vec<Received<T>>) -> Self {
        Self {
            json: json!(List::from_iter(items.iter().map(|item| &item.json))),
            value: items.into_iter().map(|item| item.value).collect(),
        }
    }

    /// Each item with its own JSON.
    pub fn into_items(self) -> impl Iterator<Item = Received<T>> {
        let documents = serde_json::from_value::<List<Value>>(self.json)
            .map(|list| list.items)
            .unwrap_or_default();
        self.value
            .items
            .into_iter()
            .zip(documents)
            .map(|(value, json)| Received { value, json })
    }
}

impl<T> Deref for Received<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.value
    }
}

pub struct ApiClient {
    http: reqwest::Client,
    base: Url,
    token: Box<dyn Fn() -> Secret + Send + Sync>,
    show_step_up: Option<fn(&str)>,
}

impl ApiClient {
    /// `url` is that of the console. The authorities in `ca_pem` are trusted in addition to those of the system.
    pub fn new(url: &str, token: Secret, ca_pem: &[u8]) -> Result<Self, ClientError> {
        let base = Url::parse(&format!("{}/api/v1", url.trim_end_matches('/')))
            .ok()
            .filter(|base| matches!(base.scheme(), "http" | "https") && base.has_host())
            .filter(|base| base.username().is_empty() && base.password().is_none())
            .filter(|base| base.query().is_none() && base.fragment().is_none())
            .ok_or(ClientError::InvalidUrl)?;
        let tls = TlsSettings {
            ca_pem,
            ..TlsSettings::default()
        };
        let http = client_builder(&tls)?
            .user_agent(concat!("quorate-ctl/", env!("CARGO_PKG_VERSION")))
            .connect_timeout(CONNECT_TIMEOUT)
            .build()
            .map_err(ClientError::NotSent)?;
        Ok(Self {
            http,
            base,
            token: Box::new(move || token.clone()),
            show_step_up: None,
        })
    }

    /// For a token that can be replaced while the client is in use. Each request calls `token`.
    #[must_use]
    pub fn with_token_source(mut self, token: impl Fn() -> Secret + Send + Sync + 'static) -> Self {
        self.token = Box::new(token);
        self
    }

    /// Makes a request that needs a step-up wait for it. `show` gets the URL that the person must open.
    #[must_use]
    pub fn with_step_up(mut self, show: fn(&str)) -> Self {
        self.show_step_up = Some(show);
        self
    }

    pub async fn get<E>(&self, endpoint: &E) -> Result<Received<E::Response>, ClientError>
    where
        E: Endpoint<Body = NoContent, Response: DeserializeOwned>,
    {
        self.receive(self.request(endpoint)?).await
    }

    pub async fn get_with<E>(
        &self,
        endpoint: &E,
        query: &E::Query,
    ) -> Result<Received<E::Response>, ClientError>
    where
        E: Endpoint<Body = NoContent, Response: DeserializeOwned>,
    {
        self.receive(self.request(endpoint)?.query(query)).await
    }

    /// All pages of a list as one.
    pub async fn get_all<E, T>(
        &self,
        endpoint: &E,
        query: &E::Query,
    ) -> Result<Received<List<T>>, ClientError>
    where
        E: Endpoint<Query: Paged, Response = List<T>>,
        T: DeserializeOwned,
    {
        let mut items = Vec::new();
        let mut next = Some(query.clone());
        while let Some(query) = next {
            let page: List<Value> = self
                .receive(self.request(endpoint)?.query(&query))
                .await?
                .value;
            next = page
                .next
                .filter(|_| !page.items.is_empty())
                .and_then(|next| query.after(next));
            items.extend(page.items);
        }
        Received::from_json(json!(List::from_iter(items)))
    }

    pub async fn post<E>(
        &self,
        endpoint: &E,
        body: &E::Body,
    ) -> Result<Received<E::Response>, ClientError>
    where
        E: Endpoint<Body: Serialize, Response: DeserializeOwned>,
    {
        self.receive(self.request_with(endpoint, body)?).await
    }

    /// The server carries out only the first request with this key, so it is safe to repeat.
    pub async fn post_once<E>(
        &self,
        endpoint: &E,
        body: &E::Body,
        key: &str,
    ) -> Result<Received<E::Response>, ClientError>
    where
        E: Endpoint<Body: Serialize, Response: DeserializeOwned>,
    {
        debug_assert!(E::HEADERS.contains(&ApiHeader::IdempotencyKey));
        self.receive(
            self.request_with(endpoint, body)?
                .header(ApiHeader::IdempotencyKey.name(), key),
        )
        .await
    }

    /// Asks what the request would do.
    pub async fn dry_run<E>(
        &self,
        endpoint: &E,
        body: &E::Body,
    ) -> Result<Received<E::DryRun>, ClientError>
    where
        E: Endpoint<Body: Serialize + HasDryRun, DryRun: DeserializeOwned>,
    {
        self.receive(self.request_with(endpoint, &body.as_dry_run())?)
            .await
    }

    /// Starts a download or a stream, without a time limit.
    pub async fn open<E>(&self, endpoint: &E, query: &E::Query) -> Result<Response, ClientError>
    where
        E: Endpoint<Body = NoContent, Response: RawContent>,
    {
        self.send(self.request(endpoint)?.query(query)).await
    }

    /// Sends a file, without a time limit.
    pub async fn upload<E>(
        &self,
        endpoint: &E,
        content: reqwest::Body,
        length: Option<u64>,
    ) -> Result<(), ClientError>
    where
        E: Endpoint<Body = OctetStream, Response = NoContent>,
    {
        let mut request = self
            .request(endpoint)?
            .header("content-type", "application/octet-stream");
        if let Some(length) = length {
            request = request.header("content-length", length);
        }
        self.send(request.body(content)).await.map(drop)
    }

    fn request<E: Endpoint>(&self, endpoint: &E) -> Result<RequestBuilder, ClientError> {
        let mut url = self.base.clone();
        for segment in E::PATH.split('/').skip(1) {
            let segment = endpoint.fill(segment);
            // A URL drops these, which would change the path. Everything else is escaped.
            if matches!(&*segment, "" | "." | "..") || segment.contains(['\t', '\n', '\r']) {
                return Err(ClientError::InvalidName(segment));
            }
            url.path_segments_mut()
                .map_err(|()| ClientError::InvalidUrl)?
                .push(&segment);
        }
        let request = self.http.request(E::METHOD, url);
        Ok(if E::IS_PUBLIC {
            request
        } else {
            request.bearer_auth((self.token)().reveal())
        })
    }

    async fn receive<T: DeserializeOwned>(
        &self,
        request: RequestBuilder,
    ) -> Result<Received<T>, ClientError> {
        read(self.send(request.timeout(REQUEST_TIMEOUT)).await?).await
    }

    async fn send(&self, request: RequestBuilder) -> Result<Response, ClientError> {
        let copy = request.try_clone();
        let problem = match send_once(request).await {
            Err(ClientError::Problem(problem)) => problem,
            other => return other,
        };
        // If the wait fails, the refusal is the result: it is certain that nothing was done.
        if let (Some(id), Some(show), Some(copy)) =
            (problem.step_up.clone(), self.show_step_up, copy)
            && Box::pin(self.wait_for_step_up(id, show)).await.is_ok()
        {
            return send_once(copy).await;
        }
        Err(ClientError::Problem(problem))
    }

    async fn wait_for_step_up(&self, id: String, show: fn(&str)) -> Result<(), ClientError> {
        let endpoint = GetStepUp { id };
        let mut show = Some(show);
        loop {
            let request = self.request(&endpoint)?.timeout(REQUEST_TIMEOUT);
            let step_up: StepUpResponse = read(send_once(request).await?).await?.value;
            if !step_up.is_pending {
                return Ok(());
            }
            if let Some(show) = show.take() {
                show(&step_up.url);
            }
            tokio::time::sleep(STEP_UP_INTERVAL).await;
        }
    }

    /// Leaves out the fields that are not set, because an older server refuses those that it does not know.
    fn request_with<E: Endpoint<Body: Serialize>>(
        &self,
        endpoint: &E,
        body: &E::Body,
    ) -> Result<RequestBuilder, ClientError> {
        let mut body = json!(body);
        if let Value::Object(fields) = &mut body {
            fields.retain(|_, value| !value.is_null());
        }
        Ok(self.request(endpoint)?.json(&body))
    }
}

async fn send_once(request: RequestBuilder) -> Result<Response, ClientError> {
    let response = request.send().await.map_err(|error| {
        if error.is_connect() || error.is_builder() {
            ClientError::NotSent(error)
        } else {
            ClientError::NoResponse(error)
        }
    })?;
    let status = response.status();
    if status.is_success() {
        return Ok(response);
    }
    let body = read_body(response).await.unwrap_or_default();
    Err(serde_json::from_slice(&body).map_or(ClientError::NotQuorate(status), ClientError::Problem))
}

async fn read_body(mut response: Response) -> Result<Vec<u8>, ClientError> {
    let status = response.status();
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await.map_err(ClientError::Incomplete)? {
        body.extend_from_slice(&chunk);
        if body.len() > quorate_limits::API_RESPONSE_BYTES.most_usize() {
            return Err(ClientError::NotQuorate(status));
        }
    }
    Ok(body)
}

async fn read<T: DeserializeOwned>(response: Response) -> Result<Received<T>, ClientError> {
    let status = response.status();
    let body = read_body(response).await?;
    Received::from_json(serde_json::from_slice(&body).map_err(|_| ClientError::NotQuorate(status))?)
}
