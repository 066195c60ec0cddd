//! Only the active instance answers requests. Another one may know an outdated state, and cannot check who asks.

use axum::{
    extract::{Request, State},
    http::{HeaderValue, Method, StatusCode, header},
    middleware::Next,
    response::{IntoResponse, Response},
};
use quorate_app::static_page;

use super::problems::HttpError;
use crate::http::{state::Console, static_pages};

/// Why an instance waits as a standby.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum StandbyReason {
    OtherIsActive,
    DatabaseDown,
    /// For example, it lacks the signing key.
    CannotTakeOver,
}

pub fn database_down() -> HttpError {
    HttpError::new(
        StatusCode::SERVICE_UNAVAILABLE,
        "database-down",
        "Quorate cannot use its database.",
        "Nothing was done. Quorate still polls and notifies, and continues when PostgreSQL is back. Meanwhile, the command \"quorate check\" on its machine shows the state of the clusters.",
    )
}

/// For the routes that need the database.
pub async fn refuse(State(console): State<Console>, request: Request, next: Next) -> Response {
    if console.control.is_active() {
        return next.run(request).await;
    }
    let error = database_down();
    if !wants_page(&request) {
        return try_again(error);
    }
    let frame = static_pages::frame(&console, request.headers());
    let page = static_page::failure(&frame, "Database unavailable", &error.0, "/");
    reloading(
        &request,
        static_pages::html(StatusCode::SERVICE_UNAVAILABLE, &frame, page),
    )
}

/// The response of a standby to every request.
pub fn standby(reason: StandbyReason, request: &Request) -> Response {
    let (code, title, hint) = match reason {
        StandbyReason::DatabaseDown => (
            "database-down",
            "This instance of Quorate cannot use its database.",
            "Nothing was done. Check PostgreSQL; Quorate's log has the cause. This instance polls nothing until the database is back.",
        ),
        StandbyReason::OtherIsActive | StandbyReason::CannotTakeOver => (
            "standby",
            "This instance of Quorate is a standby.",
            "Nothing was done. Send requests to the instance whose /readyz responds with 200. If there is none, try again in a few seconds: Quorate's log shows what it waits for.",
        ),
    };
    let status = StatusCode::SERVICE_UNAVAILABLE;
    if wants_page(request) {
        reloading(request, (status, format!("{title}\n\n{hint}\n")))
    } else {
        try_again(HttpError::new(status, code, title, hint).into_document(""))
    }
}

fn wants_page(request: &Request) -> bool {
    let accepted = request.headers().get(header::ACCEPT);
    let accepted = accepted.and_then(|value| value.to_str().ok());
    !request.uri().path().starts_with("/api/")
        && accepted.is_some_and(|types| types.contains("text/html"))
}

/// The browser returns to the requested page by itself.
fn reloading(request: &Request, page: impl IntoResponse) -> Response {
    let refresh = (request.method() == Method::GET).then_some([(header::REFRESH, "10")]);
    try_again((refresh, page))
}

fn try_again(response: impl IntoResponse) -> Response {
    let mut response = response.into_response();
    let headers = response.headers_mut();
    headers.insert(header::RETRY_AFTER, HeaderValue::from_static("5"));
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}
