//! Pages: rendered by the app and complete before the first byte is sent. Visitors without a
//! session are redirected to the sign-in page.

use axum::{
    body::Body,
    extract::{Extension, Request, State},
    http::{HeaderValue, StatusCode, header},
    response::{IntoResponse, Response},
};
use leptos::prelude::{provide_context, use_context};
use leptos_axum::ResponseOptions;
use quorate_app::{base::segment, initial_data::InitialData, session::Visitor};

use crate::http::{
    auth::break_glass,
    guards::{headers::page_policy, problems::HttpError},
    redirects::{local_path, see_other},
    state::Console,
};

/// Maximum size of a page; enough for thousands of rows.
const PAGE_LIMIT: usize = 32 * 1024 * 1024;

/// The context of every page and server function.
pub fn context(console: &Console, visitor: &Visitor) -> impl Fn() + Clone + Send + Sync + 'static {
    let console = console.clone();
    let visitor = visitor.clone();
    move || {
        provide_context(console.control.clone());
        provide_context(visitor.clone());
        provide_context(console.base.clone());
        provide_context(console.assets.clone());
    }
}

/// Renders a page of the app.
pub async fn page(
    State(console): State<Console>,
    Extension(visitor): Extension<Visitor>,
    request: Request,
) -> Response {
    let path = request.uri().path();
    if visitor.0.is_none() && break_glass::is_break_glass(&console) {
        return break_glass::not_signed_in().into_response();
    }
    if visitor.0.is_none() && path != "/sign-in" {
        return to_sign_in(&console, &request);
    }
    // Behind a proxy, this page explains how to sign in and out, so everyone can open it.
    let local = console.identity.proxied().is_none();
    if visitor.0.is_some() && path == "/sign-in" && local {
        return see_other(&console, &next_page(&request));
    }
    render(&console, &visitor, request).await
}

/// The target page of a user who opens the sign-in page but is already signed in, perhaps in
/// another window.
fn next_page(request: &Request) -> String {
    let query = request.uri().query().unwrap_or_default();
    let mut pairs = url::form_urlencoded::parse(query.as_bytes());
    let next = pairs.find(|(name, _)| name == "next");
    local_path(&next.map_or_else(String::new, |(_, next)| next.into_owned()))
}

/// The page for an unknown path.
pub async fn not_found(
    State(console): State<Console>,
    Extension(visitor): Extension<Visitor>,
    request: Request,
) -> Response {
    let mut response = page(State(console), Extension(visitor), request).await;
    if response.status() == StatusCode::OK {
        *response.status_mut() = StatusCode::NOT_FOUND;
    }
    response
}

async fn render(console: &Console, visitor: &Visitor, request: Request) -> Response {
    let mut initial = InitialData::gather(
        &console.control,
        visitor.0.as_ref(),
        &console.base,
        request.uri(),
        request.headers(),
    )
    .await;
    initial.proxied = console.identity.proxied().is_some();
    initial.sign_on = console.identity.oidc().map(|oidc| oidc.name().to_owned());
    let status = initial
        .problem
        .as_ref()
        .and_then(|problem| StatusCode::from_u16(problem.status).ok());
    let context = context(console, visitor);
    let context = move || {
        context();
        provide_context(initial.clone());
        let Some(options) = use_context::<ResponseOptions>() else {
            return;
        };
        if let Some(status) = status {
            options.set_status(status);
        }
        // The policy contains the nonce that was created for this rendering.
        if let Some(nonce) = leptos::nonce::use_nonce()
            && let Ok(policy) = HeaderValue::from_str(&page_policy(&nonce))
        {
            options.insert_header(header::CONTENT_SECURITY_POLICY, policy);
        }
    };
    let html = leptos_axum::render_app_async_with_context(context, quorate_app::shell::shell);
    let response: Response<Body> = html(request).await;
    collect_body(response).await
}

/// Collects the whole page before the first byte is sent, so that a late rendering error still
/// becomes a problem response instead of a broken connection.
async fn collect_body(response: Response<Body>) -> Response<Body> {
    let (parts, body) = response.into_parts();
    match axum::body::to_bytes(body, PAGE_LIMIT).await {
        Ok(bytes) => Response::from_parts(parts, Body::from(bytes)),
        Err(error) => {
            tracing::error!("cannot render a page: {error}");
            HttpError::internal().into_response()
        }
    }
}

fn to_sign_in(console: &Console, request: &Request) -> Response {
    let requested = request
        .uri()
        .path_and_query()
        .map_or("/", |requested| requested.as_str());
    let to = match local_path(requested).as_str() {
        "/" => "/sign-in".to_owned(),
        next => format!("/sign-in?next={}", segment(next)),
    };
    see_other(console, &to)
}
