//! Requests with a session id that was just replaced: another tab sent them while the response with
//! the new id was on its way to the browser. They are redirected to the same URL with the same
//! body, until the browser has the new id.
//!
//! The former id gives no access, not even for a moment: a client that has only this id is
//! redirected until the id expires, and learns nothing but that the session continues. No cookie is
//! set or removed, because that would remove the new one.

use std::time::Duration;

use axum::{
    http::{StatusCode, Uri, header},
    response::{IntoResponse, Response},
};
use tower_sessions::Session;

use crate::http::{auth::sessions, guards::problems::HttpError, state::Console};

/// How long such a request waits. Browsers follow at least 16 redirects. Together these take longer than
/// an ID counts as recently replaced, so that no browser reports "too many redirects".
const HOLD: Duration = Duration::from_millis(350);

/// The redirect for a request with a former id; `None` for every other request.
///
/// # Errors
/// If the store cannot be used.
pub async fn repeat_request(
    console: &Console,
    session: Option<&Session>,
    uri: &Uri,
) -> Result<Option<Response>, HttpError> {
    let Some(id) = session.and_then(Session::id) else {
        return Ok(None);
    };
    if !console
        .control
        .sessions
        .was_just_rotated(&sessions::hash(id))
        .await?
    {
        return Ok(None);
    }
    let Some(requested_url) = requested_url(console, uri) else {
        return Ok(None);
    };
    tokio::time::sleep(HOLD).await;
    let requested_url = [(header::LOCATION, requested_url)];
    Ok(Some(
        (StatusCode::TEMPORARY_REDIRECT, requested_url).into_response(),
    ))
}

/// The requested URL, if it is within Quorate.
fn requested_url(console: &Console, uri: &Uri) -> Option<String> {
    let requested_url = console.path(uri.path_and_query()?.as_str());
    let is_external = requested_url.starts_with("//")
        || requested_url.contains('\\')
        || !requested_url.starts_with('/');
    (!is_external).then_some(requested_url)
}
