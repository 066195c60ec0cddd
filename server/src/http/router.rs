//! All routes and their guards, the outermost one last.

use std::{collections::BTreeSet, sync::LazyLock};

use axum::{
    Router,
    extract::{DefaultBodyLimit, Request},
    http::{Extensions, HeaderMap, Uri, header},
    middleware::{from_fn, from_fn_with_state},
    routing::{get, post},
};
use leptos_axum::generate_route_list;
use quorate_limits::REQUEST_BODY;
use quorate_model::GuideSection;
use tower_http::compression::{
    CompressionLayer,
    predicate::{DefaultPredicate, Predicate},
};

use crate::http::{
    assets, audit_files,
    auth::{authentication, break_glass, login, oidc_sign_in, sessions, sign_in, step_up},
    downloads,
    forms::{acknowledgement, buttons, erasure, recovery},
    guards::{cross_site, headers, inactive, oversize, problems, request},
    health,
    live::events,
    pages, recovery_guide, rest,
    route::{Route, router_of},
    server_functions,
    state::Console,
};

/// Routes without authentication.
fn public_routes() -> Vec<Route> {
    vec![
        Route::get("/healthz", get(health::alive)),
        Route::get("/readyz", get(health::ready)),
        Route::get("/metrics", get(health::metrics)),
        Route::get("/assets/{name}", get(assets::serve)),
        // An OpenID provider has no session; its signed token authenticates it.
        Route::post(
            "/back-channel-logout",
            post(oidc_sign_in::back_channel_logout),
        ),
    ]
}

/// Routes with a browser session, in addition to pages and server functions.
fn session_routes() -> Vec<Route> {
    vec![
        Route::get("/events", get(events::pages)),
        Route::get(GuideSection::PATH, get(recovery_guide::page)),
        Route::get("/snapshots/{id}/content", get(downloads::by_session)),
        Route::post("/audit/exports", post(audit_files::export_by_form)),
        Route::get("/audit/{seq}/proof", get(audit_files::proof_by_session)),
        Route::get("/sign-in/link/{secret}", get(sign_in::link_page)),
        Route::post("/sign-in/link/{secret}", post(sign_in::by_link)),
        Route::get("/sign-in/break-glass/{secret}", get(break_glass::page)),
        Route::post("/sign-in/break-glass/{secret}", post(break_glass::enter)),
        Route::get("/sign-in/oidc", get(oidc_sign_in::begin)),
        Route::get("/sign-in/callback", get(oidc_sign_in::callback)),
        Route::get("/sign-in", get(pages::page)),
        Route::post("/sign-in", post(sign_in::by_password)),
        Route::get(login::PATH, get(login::page)),
        Route::post(login::PATH, post(login::by_form)),
        Route::get("/step-up/{id}", get(step_up::page)),
        Route::post("/step-up/{id}", post(step_up::answer)),
        Route::get("/step-up/{id}/sign-in", get(oidc_sign_in::begin_step_up)),
        Route::get("/access/passkeys", get(step_up::passkeys::list)),
        Route::post("/access/passkeys", post(step_up::passkeys::start)),
        Route::get(
            "/access/passkeys/new/{id}",
            get(step_up::passkeys::creation_page),
        ),
        Route::post("/access/passkeys/new/{id}", post(step_up::passkeys::create)),
        Route::post("/access/passkeys/remove", post(step_up::passkeys::remove)),
        Route::get("/access/erase", get(erasure::page)),
        Route::post("/access/erase", post(erasure::by_form)),
        Route::get("/audit/acknowledge", get(acknowledgement::page)),
        Route::post("/audit/acknowledge", post(acknowledgement::by_form)),
        Route::post("/sign-out", post(sign_in::out)),
        Route::post("/password", post(sign_in::password)),
        Route::post("/maintenance/{id}/end", post(buttons::end_maintenance)),
        Route::post("/plans/{id}/decision", post(buttons::decide_plan)),
        Route::post(
            "/plans/{id}/snapshot",
            post(recovery::upload).layer(DefaultBodyLimit::disable()),
        ),
        Route::post("/clusters/{name}/policy", post(buttons::control_policy)),
        Route::get("/clusters/{name}/recovery", get(recovery::page)),
        Route::post("/clusters/{name}/recovery", post(recovery::start)),
        Route::post("/changes/{id}/decision", post(buttons::decide_change)),
        Route::post(
            "/snapshots/schedules/{name}",
            post(buttons::control_schedule),
        ),
    ]
}

/// Method and path of every route, for the tests that compare them with a table.
#[must_use]
pub fn listed() -> Vec<(&'static str, String)> {
    let own = public_routes()
        .into_iter()
        .chain(session_routes())
        .map(|route| route.name())
        .map(|(method, path)| (method, path.to_owned()));
    let rest = rest::listed()
        .into_iter()
        .map(|(method, path)| (method, format!("/api/v1{path}")));
    let functions = server_functions::paths()
        .into_iter()
        .map(|path| ("POST", path.to_owned()));
    let pages = page_paths().into_iter().map(|path| ("GET", path));
    let mut all: Vec<_> = own.chain(rest).chain(functions).chain(pages).collect();
    all.sort();
    all.dedup();
    all
}

pub fn build(console: &Console, life: std::time::Duration) -> Router {
    let body = REQUEST_BODY.most_usize();
    let with_database = Router::new()
        .nest("/api/v1", rest::routes(console))
        .merge(with_session(console, life))
        .layer(from_fn_with_state(console.clone(), inactive::refuse));
    router_of(public_routes())
        .merge(with_database)
        // `oversize` limits each body, with an exception that this limit would not make.
        .layer(DefaultBodyLimit::disable())
        .layer(from_fn(move |request, next| {
            oversize::refuse(body, request, next)
        }))
        .layer(CompressionLayer::new().compress_when(compresses()))
        .layer(from_fn(problems::shape))
        .layer(from_fn_with_state(console.clone(), headers::secure))
        .layer(from_fn_with_state(console.clone(), request::receive))
        .with_state(console.clone())
}

/// Responses with an ETag are already compressed at build time if that makes them smaller.
/// Otherwise anonymous callers could cause much work by requesting the browser's files.
fn compresses() -> impl Predicate {
    let has_no_tag =
        |_, _, headers: &HeaderMap, _: &Extensions| !headers.contains_key(header::ETAG);
    DefaultPredicate::new().and(has_no_tag)
}

/// All routes with a browser session.
fn with_session(console: &Console, life: std::time::Duration) -> Router<Console> {
    let functions = Router::new().route("/api/ui/{*function}", post(server_functions::call));
    let mut router = router_of(session_routes()).merge(functions);
    for path in page_paths().into_iter().filter(|path| path != "/sign-in") {
        router = router.route(&path, get(pages::page));
    }
    router
        .fallback(pages::not_found)
        .layer(from_fn_with_state(console.clone(), cross_site::refuse))
        .layer(from_fn_with_state(
            console.clone(),
            authentication::authenticate,
        ))
        .layer(sessions::layer(
            &console.control,
            console.cookie_name(),
            console.secure,
            life,
        ))
}

/// The app's pages as paths for axum.
///
/// Listed only once, before the first request: while Leptos lists routes, it suppresses resources in the
/// whole process, and a page that begins to load one never finishes.
#[must_use]
pub fn page_paths() -> Vec<String> {
    static PATHS: LazyLock<BTreeSet<String>> = LazyLock::new(|| {
        let routes = generate_route_list(quorate_app::app::App);
        routes.iter().map(|route| route.path().to_owned()).collect()
    });
    PATHS.iter().cloned().collect()
}

/// Accepts both `/quorate/audit` and `/audit`, because a proxy may strip the base path or keep it.
pub fn strip_base_path(
    base: &str,
) -> impl Fn(Request) -> Request + Clone + Send + Sync + 'static + use<> {
    let base = quorate_app::base::BasePath(base.to_owned());
    move |mut request: Request| {
        let inside = base.strip(request.uri().path());
        if inside != request.uri().path() {
            let query = request
                .uri()
                .query()
                .map(|query| format!("?{query}"))
                .unwrap_or_default();
            if let Ok(uri) = format!("{inside}{query}").parse::<Uri>() {
                *request.uri_mut() = uri;
            }
        }
        request
    }
}
