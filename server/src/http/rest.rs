//! The handlers of the REST API. `quorate_api` defines its calls, and `quorate_control` decides.

mod audit;
pub mod bearer;
mod call;
mod changes;
mod clusters;
mod deployments;
mod events;
mod eviction;
mod login;
mod maintenance;
mod plans;
mod policies;
mod snapshots;

use std::{collections::HashSet, sync::LazyLock};

use axum::{
    Router,
    extract::Request,
    http::{StatusCode, header},
    middleware::{Next, from_fn, from_fn_with_state},
    response::{IntoResponse, Response},
    routing::get,
};
use quorate_api::{openapi, printable};

use self::call::route;
use crate::http::{
    guards::problems::HttpError,
    route::{self, Route},
    state::Console,
};

/// Below `/api/v1` too, because sign-on proxies let only these paths pass without a session.
fn public_routes() -> Vec<Route> {
    vec![route(login::start), route(login::poll)]
}

/// The type of each handler determines its method and its path.
fn authenticated_routes() -> Vec<Route> {
    vec![
        route(audit::list),
        route(audit::checkpoint),
        route(audit::keys),
        route(audit::status),
        route(audit::proof),
        route(audit::acknowledge),
        route(audit::export),
        route(changes::preview),
        route(changes::submit),
        route(changes::list),
        route(changes::get),
        route(changes::approve),
        route(changes::deny),
        route(changes::cancel),
        route(clusters::list),
        route(clusters::get),
        route(clusters::get_readiness),
        route(deployments::get),
        route(deployments::save),
        route(clusters::list_groups),
        route(clusters::get_group),
        route(clusters::list_issues),
        route(clusters::list_activity),
        route(events::stream),
        route(eviction::review),
        route(login::step_up),
        route(login::end),
        route(maintenance::list_hosts),
        route(maintenance::start),
        route(maintenance::end),
        route(maintenance::get),
        route(maintenance::list),
        route(maintenance::unblock),
        route(plans::submit),
        route(plans::get),
        route(plans::list),
        route(plans::pause),
        route(plans::resume),
        route(plans::cancel),
        route(plans::confirm),
        route(plans::skip),
        route(plans::claim),
        route(plans::report),
        route(plans::approve),
        route(plans::deny),
        route(plans::recovery_options),
        route(plans::upload_snapshot),
        route(policies::list),
        route(policies::get),
        route(policies::pause_all),
        route(policies::pause),
        route(policies::resume_all),
        route(policies::resume),
        route(snapshots::list),
        route(snapshots::get),
        route(snapshots::download),
        route(snapshots::list_held),
        route(snapshots::release),
        route(snapshots::list_restore_tests),
        route(snapshots::report_restore_test),
        route(snapshots::list_schedules),
        route(snapshots::run_schedule),
        route(snapshots::pause_schedule),
        route(snapshots::resume_schedule),
    ]
}

/// Method and path of everything below `/api/v1`, for the tests that compare it with the OpenAPI
/// description and the table of permissions.
#[must_use]
pub fn listed() -> Vec<(&'static str, &'static str)> {
    authenticated_routes()
        .iter()
        .chain(&public_routes())
        .map(Route::name)
        .chain([("GET", openapi::PATH)])
        .collect()
}

/// The router for `/api/v1`.
pub fn routes(console: &Console) -> Router<Console> {
    let guarded = route::router_of(authenticated_routes())
        .fallback(not_found)
        .layer(from_fn_with_state(console.clone(), bearer::authenticate));
    route::router_of(public_routes())
        .route(openapi::PATH, get(description))
        .merge(guarded)
        .method_not_allowed_fallback(async || StatusCode::METHOD_NOT_ALLOWED)
        .layer(from_fn(refuse_repeated_parameters))
}

async fn not_found() -> HttpError {
    HttpError::not_found()
}

async fn description() -> impl IntoResponse {
    static JSON: LazyLock<String> = LazyLock::new(|| openapi::document().to_string());
    ([(header::CONTENT_TYPE, "application/json")], JSON.as_str())
}

/// A proxy in front may read a repeated parameter differently.
async fn refuse_repeated_parameters(request: Request, next: Next) -> Response {
    let query = request.uri().query().unwrap_or_default();
    let mut names = HashSet::new();
    let repeated = url::form_urlencoded::parse(query.as_bytes())
        .map(|(name, _)| name.into_owned())
        .find(|name| !names.insert(name.clone()));
    if let Some(name) = repeated {
        let title = format!(
            "The parameter `{}` is in the URL twice.",
            printable(&name, 64)
        );
        return HttpError::malformed(title, "Send each parameter once.").into_response();
    }
    next.run(request).await
}
