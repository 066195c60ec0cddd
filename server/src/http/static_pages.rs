//! Responses with a static page of the app: HTML that only the server renders.

use axum::{
    http::{HeaderMap, HeaderValue, StatusCode, header},
    response::{Html, IntoResponse, Response},
};
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use quorate_app::{
    static_page::{self, Frame},
    theme::Theme,
};
use quorate_control::ControlError;
use quorate_model::Problem;
use serde::Deserialize;

use crate::http::{
    guards::{headers::page_policy, problems::HttpError},
    state::Console,
};

/// The query of a page that shows the result of its last form.
#[derive(Default, Deserialize)]
pub struct ResultQuery {
    pub problem: Option<String>,
    pub done: Option<String>,
}

pub fn frame(console: &Console, headers: &HeaderMap) -> Frame {
    let cookies = headers.get(header::COOKIE);
    let cookies = cookies.and_then(|cookies| cookies.to_str().ok());
    Frame {
        base: console.base.clone(),
        assets: console.assets.clone(),
        theme: Theme::from_cookies(cookies.unwrap_or_default()),
        nonce: URL_SAFE_NO_PAD.encode(rand::random::<[u8; 16]>()),
    }
}

pub fn html(status: StatusCode, frame: &Frame, text: String) -> Response {
    let mut response = (status, Html(text)).into_response();
    if let Ok(policy) = HeaderValue::from_str(&page_policy(&frame.nonce)) {
        response
            .headers_mut()
            .insert(header::CONTENT_SECURITY_POLICY, policy);
    }
    response
}

/// A page with the whole text of `error`, which a redirect must not contain. `back` is a path.
pub fn failure(
    console: &Console,
    headers: &HeaderMap,
    title: &str,
    error: ControlError,
    back: &str,
) -> Response {
    let frame = frame(console, headers);
    let problem = problem_of(error);
    let status = StatusCode::from_u16(problem.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    html(
        status,
        &frame,
        static_page::failure(&frame, title, &problem, back),
    )
}

/// An error for a page that shows it. Logs internal errors.
pub fn problem_of(error: ControlError) -> Problem {
    *HttpError::from(error).0
}
