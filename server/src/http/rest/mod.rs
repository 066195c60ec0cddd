//! REST API, version 1: bearer tokens only, one format for lists and errors, no decisions of its
//! own.

mod activity;
mod audit;
pub mod bearer;
mod body;
mod changes;
mod clusters;
mod events;
mod eviction;
mod groups;
mod history;
mod maintenance;
mod openapi;
mod page;
mod plans;
mod policies;
mod problems;
mod recovery;
mod restore_tests;
mod snapshots;

use axum::{
    Extension, Json, Router,
    http::StatusCode,
    middleware::{from_fn, from_fn_with_state},
    response::{IntoResponse, Response},
    routing::{get, post, put},
};
pub use bearer::bearer_token;
pub use eviction::Evictions;
pub use openapi::document;
use plans::PlanCommand;
use policies::PolicyControl::{Pause, Resume};
use quorate_control::ControlError;

use crate::http::{
    forms::approval::DecisionKind,
    guards::problems::HttpError,
    router::{self, Route},
    state::Console,
};

/// All authenticated routes below `/api/v1`.
fn authenticated_routes() -> Vec<Route> {
    let decide = |kind: DecisionKind| post(changes::decide).layer(Extension(kind));
    let set_paused =
        |is_paused| post(snapshots::set_paused).layer(Extension(snapshots::Paused(is_paused)));
    let plan = |command: PlanCommand| post(plans::decide).layer(Extension(command));
    let all_policies = |command| post(policies::control_all).layer(Extension(command));
    let policy = |command| post(policies::control_one).layer(Extension(command));
    vec![
        Route::get("/clusters", get(clusters::list)),
        Route::get("/clusters/{name}", get(clusters::view)),
        Route::get("/clusters/{name}/groups", get(groups::list)),
        Route::get("/clusters/{name}/groups/{group}", get(groups::view)),
        Route::get("/clusters/{name}/events", get(events::stream)),
        Route::get("/clusters/{name}/history", get(history::list)),
        Route::post("/clusters/{name}/preview", post(changes::preview)),
        Route::post("/clusters/{name}/changes", post(changes::submit)),
        Route::post("/clusters/{name}/plans", post(plans::submit)),
        Route::get("/clusters/{name}/recovery", get(recovery::options)),
        Route::get("/activity", get(activity::list)),
        Route::get("/issues", get(problems::list)),
        Route::get("/changes", get(changes::list)),
        Route::get("/changes/{id}", get(changes::one)),
        Route::post("/changes/{id}/approve", decide(DecisionKind::Approve)),
        Route::post("/changes/{id}/deny", decide(DecisionKind::Deny)),
        Route::post("/changes/{id}/cancel", decide(DecisionKind::Cancel)),
        Route::get("/hosts", get(maintenance::hosts)),
        Route::get("/maintenance", get(maintenance::list)),
        Route::post("/maintenance", post(maintenance::start)),
        Route::get("/maintenance/{id}", get(maintenance::one)),
        Route::post("/maintenance/{id}/end", post(maintenance::end)),
        Route::post("/kubernetes/eviction", post(eviction::review)),
        Route::get("/plans", get(plans::list)),
        Route::get("/plans/{id}", get(plans::one)),
        Route::post("/plans/{id}/pause", plan(PlanCommand::Pause)),
        Route::post("/plans/{id}/resume", plan(PlanCommand::Resume)),
        Route::post("/plans/{id}/cancel", plan(PlanCommand::Cancel)),
        Route::post("/plans/{id}/confirm", plan(PlanCommand::Confirm)),
        Route::post("/plans/{id}/claim", plan(PlanCommand::Claim)),
        Route::post("/plans/{id}/approve", plan(PlanCommand::Approve)),
        Route::post("/plans/{id}/deny", plan(PlanCommand::Deny)),
        Route::post("/clusters/{name}/unblock", post(maintenance::unblock)),
        Route::get("/policies", get(policies::list)),
        Route::post("/policies/pause", all_policies(Pause)),
        Route::post("/policies/resume", all_policies(Resume)),
        Route::get("/clusters/{name}/policy", get(policies::one)),
        Route::post("/clusters/{name}/policy/pause", policy(Pause)),
        Route::post("/clusters/{name}/policy/resume", policy(Resume)),
        Route::get("/snapshots", get(snapshots::list)),
        Route::get("/snapshots/{id}", get(snapshots::one)),
        Route::get("/snapshots/{id}/content", get(snapshots::content)),
        Route::put("/snapshots/{id}/content", put(recovery::upload)),
        Route::get("/held-snapshots", get(snapshots::held)),
        Route::post(
            "/clusters/{name}/snapshots/release",
            post(snapshots::release),
        ),
        Route::get("/clusters/{name}/restore-tests", get(restore_tests::list)),
        Route::post(
            "/clusters/{name}/restore-tests",
            post(restore_tests::report),
        ),
        Route::get("/schedules", get(snapshots::schedules)),
        Route::post("/schedules/{name}/run", post(snapshots::run)),
        Route::post("/schedules/{name}/pause", set_paused(true)),
        Route::post("/schedules/{name}/resume", set_paused(false)),
        Route::get("/audit", get(audit::list)),
        Route::get("/audit/checkpoint", get(audit::checkpoint)),
        Route::get("/audit/keys", get(audit::keys)),
        Route::get("/audit/standing", get(audit::status)),
        Route::get("/audit/{seq}/proof", get(audit::proof)),
        Route::post("/audit/exports", post(audit::export)),
        Route::post("/audit/acknowledge", post(audit::acknowledge)),
    ]
}

/// Method and path of everything below `/api/v1`, for the tests that compare it with the OpenAPI
/// document and the table of permissions.
#[must_use]
pub fn listed() -> Vec<(&'static str, &'static str)> {
    let described = ("GET", "/openapi.json");
    authenticated_routes()
        .iter()
        .map(Route::name)
        .chain([described])
        .collect()
}

/// The router for `/api/v1`.
pub fn routes(console: &Console) -> Router<Console> {
    let guarded = router::of(authenticated_routes())
        .fallback(not_found)
        .layer(from_fn_with_state(console.clone(), bearer::authenticate));
    Router::new()
        .route("/openapi.json", get(openapi_document))
        .merge(guarded)
        .method_not_allowed_fallback(wrong_method)
        .layer(from_fn(page::refuse_repeated))
}

/// Runs `work` to its end even if the caller disconnects, which must not separate an audit entry
/// from what it records.
async fn uninterrupted<T: Send + 'static>(
    work: impl Future<Output = Result<T, ControlError>> + Send + 'static,
) -> Result<T, HttpError> {
    let result = tokio::spawn(work).await.map_err(|error| {
        tracing::error!("a request failed: {error}");
        HttpError::internal()
    })?;
    Ok(result?)
}

async fn not_found() -> HttpError {
    HttpError::not_found()
}

async fn wrong_method() -> Response {
    StatusCode::METHOD_NOT_ALLOWED.into_response()
}

async fn openapi_document() -> Json<serde_json::Value> {
    Json(document())
}
