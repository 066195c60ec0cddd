//! Errors as `application/problem+json`: one format for all of them, with the request id.

use axum::{
    Json,
    body::Body,
    extract::Request,
    http::{HeaderMap, HeaderValue, StatusCode, header},
    middleware::Next,
    response::{IntoResponse, Response},
};
use quorate_api::ProblemDocument;
use quorate_control::ControlError;
use quorate_model::{Problem, Source};

/// A problem as a response. [`shape`] writes its body once the request id is known.
#[derive(Clone, Debug)]
pub struct HttpError(pub Box<Problem>);

impl HttpError {
    pub fn new(status: StatusCode, code: &str, title: impl Into<String>, hint: &str) -> Self {
        Self(Box::new(Problem::new(status.as_u16(), code, title, hint)))
    }

    pub fn malformed(title: impl Into<String>, hint: &str) -> Self {
        Self::new(StatusCode::BAD_REQUEST, "malformed", title, hint)
    }

    pub fn not_signed_in() -> Self {
        Self::new(
            StatusCode::UNAUTHORIZED,
            "not-signed-in",
            "Not signed in.",
            "Sign in again, or send a valid API token as `Authorization: Bearer qt_…`.",
        )
    }

    pub fn not_found() -> Self {
        Self::new(
            StatusCode::NOT_FOUND,
            "not-found",
            "This address does not exist.",
            "The REST API is described at /api/v1/openapi.json.",
        )
    }

    pub fn internal() -> Self {
        Self::new(
            StatusCode::INTERNAL_SERVER_ERROR,
            "internal",
            "An internal error occurred in Quorate.",
            "Search Quorate's log for this request_id.",
        )
    }

    /// The complete response, for guards that run outside [`shape`].
    pub fn into_document(mut self, request_id: &str) -> Response {
        request_id.clone_into(&mut self.0.request_id);
        write(self.clone().into_response(), &self.0)
    }
}

impl From<ControlError> for HttpError {
    fn from(error: ControlError) -> Self {
        let problem = error.problem();
        if problem.status >= 500 {
            let error = anyhow::Error::from(error);
            tracing::error!(code = problem.code, "{error:#}");
        }
        Self(Box::new(problem))
    }
}

impl IntoResponse for HttpError {
    fn into_response(self) -> Response {
        let status =
            StatusCode::from_u16(self.0.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        let mut response = status.into_response();
        response.extensions_mut().insert(self);
        response
    }
}

/// Writes the body of every [`HttpError`]; below `/api/` also of errors without one (an unknown path, a
/// wrong method, a body that is too long).
pub async fn shape(request: Request, next: Next) -> Response {
    let request_id = request
        .extensions()
        .get::<Source>()
        .and_then(|source| source.request_id.clone());
    let is_api = request.uri().path().starts_with("/api/");
    let mut response = next.run(request).await;
    let failed = response.status().is_client_error() || response.status().is_server_error();
    let error = match response.extensions_mut().remove::<HttpError>() {
        Some(error) => error,
        None if is_api && failed && !content_type(response.headers()).contains("json") => {
            of_status(response.status())
        }
        None => return response,
    };
    let mut problem = error.0;
    problem.request_id = request_id.unwrap_or_default();
    write(response, &problem)
}

/// Keeps the status and headers (`Retry-After`, `Allow`) of `response`.
fn write(response: Response, problem: &Problem) -> Response {
    let (mut parts, _) = response.into_parts();
    let document = Json(ProblemDocument::new(problem)).into_response();
    parts.headers.remove(header::CONTENT_LENGTH);
    let problem_json = HeaderValue::from_static(ProblemDocument::MEDIA_TYPE);
    parts.headers.insert(header::CONTENT_TYPE, problem_json);
    if parts.status == StatusCode::UNAUTHORIZED {
        let challenge = HeaderValue::from_static("Bearer realm=\"quorate\"");
        parts.headers.insert(header::WWW_AUTHENTICATE, challenge);
    }
    Response::from_parts(parts, Body::new(document.into_body()))
}

/// The media type of a body, without parameters like `charset`; empty if it is unknown.
pub fn content_type(headers: &HeaderMap) -> &str {
    let text = headers
        .get(header::CONTENT_TYPE)
        .and_then(|text| text.to_str().ok());
    let media_type = text.and_then(|text| text.split(';').next());
    media_type.unwrap_or_default().trim()
}

fn of_status(status: StatusCode) -> HttpError {
    match status {
        StatusCode::NOT_FOUND => HttpError::not_found(),
        StatusCode::METHOD_NOT_ALLOWED => HttpError::new(
            status,
            "method-not-allowed",
            "This address does not support this method.",
            "The header `Allow` lists the supported methods.",
        ),
        StatusCode::PAYLOAD_TOO_LARGE => too_large(),
        StatusCode::UNSUPPORTED_MEDIA_TYPE => wrong_type("application/json"),
        status if status.is_server_error() => HttpError::internal(),
        status => HttpError::new(
            status,
            "malformed",
            "The request is not valid.",
            "Compare it with /api/v1/openapi.json.",
        ),
    }
}

/// The body exceeds the limit.
pub fn too_large() -> HttpError {
    HttpError::new(
        StatusCode::PAYLOAD_TOO_LARGE,
        "body-too-large",
        "The request body is too large.",
        "The limit is 64 KiB.",
    )
}

/// The body has an unsupported content type.
pub fn wrong_type(expected: &str) -> HttpError {
    HttpError::new(
        StatusCode::UNSUPPORTED_MEDIA_TYPE,
        "unsupported-media-type",
        format!("The request body must be {expected}."),
        "Set the header `Content-Type`.",
    )
}
