//! Responses with a static page of the app: HTML that only the server renders.

use axum::{
    http::{HeaderMap, HeaderValue, StatusCode, header},
    response::{Html, IntoResponse, Response},
};
use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use quorate_app::{static_page::Frame, theme::Theme};
use serde::Deserialize;

use crate::http::{guards::headers::page_policy, state::Console};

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
