//! Binds a handler to its endpoint. It can only read the request, and only send the response, that the
//! endpoint describes.

use std::{marker::PhantomData, mem};

use axum::{
    Extension, Json, RequestPartsExt as _,
    body::{Body, Bytes},
    extract::{FromRequest, Path, Request},
    http::{HeaderMap, Method, StatusCode},
    response::{IntoResponse, Response},
    routing::{get, post, put},
};
use quorate_api::{
    List, MalformedRequest, RawContent,
    endpoints::{ApiHeader, Endpoint},
};
use quorate_control::{ControlError, Decision, Operator, Page};
use serde::{Serialize, de::DeserializeOwned};

use crate::http::{
    guards::problems::{self, HttpError, content_type},
    route::Route,
    state::Console,
};

pub(super) fn route<E, C, F>(handler: fn(RestCall<E, C>) -> F) -> Route
where
    E: Endpoint,
    C: Clone + Send + Sync + 'static,
    F: Future<Output = RestResult<E>> + Send + 'static,
{
    match E::METHOD {
        Method::GET => Route::get(E::PATH, get(handler)),
        Method::PUT => Route::put(E::PATH, put(handler)),
        _ => Route::post(E::PATH, post(handler)),
    }
}

/// A request to the endpoint `E`. Of the caller `C` of a public endpoint, only the `Source` is known.
pub(super) struct RestCall<E: Endpoint, C = Operator> {
    pub console: Console,
    pub operator: C,
    pub path: E,
    pub query: E::Query,
    headers: HeaderMap,
    body: Body,
}

impl<E: Endpoint, C: Clone + Send + Sync + 'static> FromRequest<Console> for RestCall<E, C> {
    type Rejection = HttpError;

    async fn from_request(request: Request, console: &Console) -> Result<Self, HttpError> {
        let (mut parts, body) = request.into_parts();
        let Extension(operator) = parts
            .extract()
            .await
            .map_err(|_| HttpError::not_signed_in())?;
        let query = quorate_api::parse_query(parts.uri.query().unwrap_or_default())?;
        let Path(path) = parts.extract().await.map_err(|_| HttpError::not_found())?;
        Ok(Self {
            console: console.clone(),
            operator,
            path,
            query,
            headers: parts.headers,
            body,
        })
    }
}

impl<E: Endpoint, C> RestCall<E, C> {
    /// # Errors
    /// 415 for another media type, 413 for too long a body, 400 if it is not an `E::Body`.
    pub async fn body(&mut self) -> Result<E::Body, HttpError>
    where
        E::Body: DeserializeOwned,
    {
        if !content_type(&self.headers).eq_ignore_ascii_case("application/json") {
            return Err(problems::wrong_type("application/json"));
        }
        let bytes = Bytes::from_request(Request::new(mem::take(&mut self.body)), &())
            .await
            .map_err(|rejection| match rejection.status() {
                StatusCode::PAYLOAD_TOO_LARGE => problems::too_large(),
                _ => HttpError::malformed("The request body is incomplete.", "Send it again."),
            })?;
        Ok(quorate_api::parse_body(&bytes)?)
    }

    pub fn raw_body(&mut self) -> Body
    where
        E::Body: RawContent,
    {
        mem::take(&mut self.body)
    }

    pub async fn decision(&mut self) -> Result<Decision, HttpError>
    where
        E: Endpoint<Body = quorate_api::DecisionRequest>,
    {
        let body = self.body().await?;
        Ok(Decision {
            reason: body.reason.unwrap_or_default(),
            digest: body.digest,
        })
    }

    pub fn idempotency_key(&self) -> Result<Option<String>, HttpError> {
        let Some(key) = self.headers.get(ApiHeader::IdempotencyKey.name()) else {
            return Ok(None);
        };
        match key.to_str() {
            Ok(key) if (1..=ApiHeader::MAX_KEY_BYTES).contains(&key.len()) => {
                Ok(Some(key.to_owned()))
            }
            _ => Err(HttpError::malformed(
                "The header `Idempotency-Key` is not valid.",
                "Use 1 to 255 printable characters.",
            )),
        }
    }

    pub fn last_event_id(&self) -> Option<u64> {
        self.headers
            .get(ApiHeader::LastEventId.name())?
            .to_str()
            .ok()?
            .parse()
            .ok()
    }
}

impl From<MalformedRequest> for HttpError {
    fn from(malformed: MalformedRequest) -> Self {
        Self::malformed(malformed.title, &malformed.hint)
    }
}

pub(super) type RestResult<E> = Result<RestReply<E>, HttpError>;

/// A successful response of the endpoint `E`.
pub(super) struct RestReply<E>(Response, PhantomData<E>);

impl<E> RestReply<E> {
    pub fn with_header(self, header: ApiHeader, value: String) -> Self {
        Self(
            ([(header.name(), value)], self.0).into_response(),
            PhantomData,
        )
    }
}

impl<E> IntoResponse for RestReply<E> {
    fn into_response(self) -> Response {
        self.0
    }
}

pub(super) fn json<E: Endpoint<Response: Serialize>>(body: impl Into<E::Response>) -> RestReply<E> {
    RestReply((E::STATUS, Json(body.into())).into_response(), PhantomData)
}

pub(super) fn dry_run<E: Endpoint<DryRun: Serialize>>(body: impl Into<E::DryRun>) -> RestReply<E> {
    RestReply(Json(body.into()).into_response(), PhantomData)
}

pub(super) fn raw<E: Endpoint<Response: RawContent>>(body: impl IntoResponse) -> RestReply<E> {
    RestReply((E::STATUS, body).into_response(), PhantomData)
}

pub(super) fn page<E: Endpoint<Response = List<T>>, T: Serialize>(
    page: Page<impl Into<T>>,
) -> RestReply<E> {
    let items = page.items.into_iter().map(Into::into).collect();
    json(List::<T> {
        items,
        next: page.next,
    })
}

/// A list with only one page.
pub(super) fn all<E: Endpoint<Response = List<T>>, T: Serialize>(
    items: impl IntoIterator<Item: Into<T>>,
) -> RestReply<E> {
    json(items.into_iter().map(Into::into).collect::<List<T>>())
}

/// Runs `work` to its end even if the caller disconnects, which must not separate an audit entry
/// from what it records.
pub(super) async fn uninterrupted<T: Send + 'static>(
    work: impl Future<Output = Result<T, ControlError>> + Send + 'static,
) -> Result<T, HttpError> {
    let result = tokio::spawn(work).await.map_err(|error| {
        tracing::error!("a request failed: {error}");
        HttpError::internal()
    })?;
    Ok(result?)
}
