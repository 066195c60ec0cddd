//! Snapshots that were taken through Quorate, and their schedules.

use axum::{
    Json,
    extract::{Extension, Path, Request, State},
    response::Response,
};
use quorate_control::{HeldSnapshots, Operator, Snapshot};
use serde_json::{Value, json};

use super::{
    body::Fields,
    page::{self, Query},
};
use crate::http::{downloads, guards::problems::HttpError, state::Console};

pub async fn list(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    request: Request,
) -> Result<Response, HttpError> {
    let query = Query::of(&request, &["cluster", "after", "limit"])?;
    let (cluster, after) = (query.text("cluster"), query.text("after"));
    let snapshots = &console.control.snapshots;
    let listed = snapshots.list(&operator, cluster, after, query.limit()?);
    Ok(page::page(listed.await?))
}

pub async fn one(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    Path(id): Path<String>,
) -> Result<Json<Snapshot>, HttpError> {
    Ok(Json(console.control.snapshots.get(&operator, &id).await?))
}

pub async fn content(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    Path(id): Path<String>,
) -> Result<Response, HttpError> {
    downloads::content(&console, &operator, &id, None).await
}

pub async fn held(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    request: Request,
) -> Result<Response, HttpError> {
    Query::of(&request, &[])?;
    Ok(page::whole(console.control.snapshots.held(&operator)))
}

pub async fn release(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    Path(name): Path<String>,
    request: Request,
) -> Result<Json<HeldSnapshots>, HttpError> {
    let mut fields = Fields::of(request).await?;
    let history = fields.text("history")?.unwrap_or_default();
    let reason = fields.text("reason")?.unwrap_or_default();
    fields.end(&["history", "reason"])?;
    let snapshots = &console.control.snapshots;
    Ok(Json(
        snapshots
            .release(&operator, (&name, &history), &reason)
            .await?,
    ))
}

pub async fn schedules(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    request: Request,
) -> Result<Response, HttpError> {
    Query::of(&request, &[])?;
    let schedules = console.control.schedules.list(&operator).await?;
    Ok(page::whole(schedules))
}

pub async fn run(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    Path(name): Path<String>,
    request: Request,
) -> Result<Response, HttpError> {
    let mut fields = Fields::of(request).await?;
    let reason = fields.text("reason")?.unwrap_or_default();
    fields.end(&["reason"])?;
    let schedules = &console.control.schedules;
    let started = schedules.start(&operator, &name, &reason).await?;
    Ok(page::whole(started))
}

/// Pauses or resumes a schedule.
pub async fn set_paused(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    Extension(Paused(is_paused)): Extension<Paused>,
    Path(name): Path<String>,
    request: Request,
) -> Result<Json<Value>, HttpError> {
    let mut fields = Fields::of(request).await?;
    let reason = fields.text("reason")?.unwrap_or_default();
    fields.end(&["reason"])?;
    let schedules = &console.control.schedules;
    schedules
        .set_paused(&operator, &name, is_paused, &reason)
        .await?;
    Ok(Json(json!({ "paused": is_paused })))
}

/// Whether the route pauses the schedule.
#[derive(Clone, Copy)]
pub struct Paused(pub bool);
