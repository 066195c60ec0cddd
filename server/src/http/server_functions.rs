//! The app's server functions below `/api/ui/`: only registered ones, and only with a session.
//! `quorate_control` checks the permissions.

use axum::{
    extract::{Extension, Request, State},
    http::header,
    response::{IntoResponse, Response},
};
use quorate_app::session::Visitor;

use crate::http::{guards::problems::HttpError, pages, state::Console};

/// The path of every registered function.
#[must_use]
pub fn paths() -> Vec<&'static str> {
    let mut paths: Vec<_> = server_fn::axum::server_fn_paths()
        .map(|(path, _)| path)
        .collect();
    paths.sort_unstable();
    paths
}

pub async fn call(
    State(console): State<Console>,
    Extension(visitor): Extension<Visitor>,
    mut request: Request,
) -> Response {
    if !paths().contains(&request.uri().path()) {
        return HttpError::not_found().into_response();
    }
    if visitor.0.is_none() {
        return HttpError::not_signed_in().into_response();
    }
    // Otherwise the response to a form would redirect to the URL in `Referer`.
    request.headers_mut().remove(header::REFERER);
    request.headers_mut().remove(header::ACCEPT);
    let context = pages::context(&console, &visitor);
    // A browser that disconnects must not interrupt a change between its audit entry and its
    // request.
    let answer = tokio::spawn(async move {
        leptos_axum::handle_server_fns_with_context(context, request)
            .await
            .into_response()
    });
    match answer.await {
        Ok(response) => response,
        Err(error) => {
            tracing::error!("a server function failed: {error}");
            HttpError::internal().into_response()
        }
    }
}
