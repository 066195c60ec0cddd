//! The protocol over HTTP. Does not depend on openraft.

use std::{convert::Infallible, panic::AssertUnwindSafe, sync::Arc, time::Duration};

use axum::{
    Extension, Json, Router,
    extract::{DefaultBodyLimit, Path, Query, Request, State, rejection::JsonRejection},
    http::header,
    middleware::{self, Next},
    response::{
        IntoResponse, Response,
        sse::{Event, KeepAlive, Sse},
    },
    routing::{get, post},
};
use futures::{FutureExt, Stream, StreamExt};
use serde::Deserialize;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

use crate::{
    BASE, GROUP, Options, Refusal, Rights,
    download::Part,
    node::{self, Node},
    rights, view,
    wire::{ChangeRequest, GroupView, Groups, Identity, Receipt},
};

/// A change request holds only a few names.
const BODY_LIMIT: usize = 16 * 1024;

/// How often an idle event stream sends a comment.
const KEEP_ALIVE: Duration = Duration::from_secs(5);

pub(crate) fn router(node: Arc<dyn Node>, options: Arc<Options>) -> Router {
    let routes = Router::new()
        .route("/identity", get(identity))
        .route("/groups", get(groups))
        .route("/groups/{group}", get(group))
        .route("/groups/{group}/changes", post(change))
        .route("/snapshot", post(snapshot))
        .route("/events", get(events))
        .with_state(Arc::clone(&node))
        .layer(DefaultBodyLimit::max(BODY_LIMIT))
        .layer(middleware::from_fn_with_state(
            (options, node),
            rights::authenticate,
        ))
        .layer(middleware::from_fn(catch_panics));
    Router::new().nest(BASE, routes)
}

/// Turns a panic in the agent into an error response, so that it never reaches the host.
async fn catch_panics(request: Request, next: Next) -> Response {
    let response = AssertUnwindSafe(next.run(request)).catch_unwind().await;
    response.unwrap_or_else(|_| Refusal::broken().into_response())
}

async fn identity(
    State(node): State<Arc<dyn Node>>,
    Extension(rights): Extension<Rights>,
) -> Json<Identity> {
    Json(node.identity(rights))
}

#[derive(Deserialize)]
struct Since {
    since: Option<String>,
}

async fn groups(
    State(node): State<Arc<dyn Node>>,
    Query(Since { since }): Query<Since>,
) -> Json<Groups> {
    let summary = view::summary(&node.view().await);
    let revision = summary.revision();
    let same = since.as_ref() == Some(&revision);
    let groups = if same { Vec::new() } else { vec![summary] };
    Json(Groups {
        revision,
        complete: !same,
        groups,
        gone: Vec::new(),
    })
}

async fn group(
    State(node): State<Arc<dyn Node>>,
    Path(group): Path<String>,
) -> Result<Json<GroupView>, Refusal> {
    check_group(&group)?;
    Ok(Json(node.view().await))
}

async fn change(
    State(node): State<Arc<dyn Node>>,
    Extension(rights): Extension<Rights>,
    Path(group): Path<String>,
    request: Result<Json<ChangeRequest>, JsonRejection>,
) -> Result<Json<Receipt>, Refusal> {
    rights::require_change(rights)?;
    check_group(&group)?;
    let Json(request) = request.map_err(|error| Refusal::malformed(error.body_text()))?;
    node::change_to_its_end(node, request).await.map(Json)
}

#[derive(Deserialize)]
struct DownloadRequest {
    #[serde(default)]
    groups: Vec<String>,
    part: Option<u64>,
    parts: Option<u64>,
}

async fn snapshot(
    State(node): State<Arc<dyn Node>>,
    Extension(rights): Extension<Rights>,
    request: Result<Json<DownloadRequest>, JsonRejection>,
) -> Result<Response, Refusal> {
    rights::require_change(rights)?;
    let Json(request) = request.map_err(|error| Refusal::malformed(error.body_text()))?;
    let part = Part::new(request.part.unwrap_or(1), request.parts.unwrap_or(1))?;
    for group in &request.groups {
        check_group(group)?;
    }
    let archive = node.download(part).await?;
    Ok(([(header::CONTENT_TYPE, "application/x-tar")], archive).into_response())
}

fn check_group(group: &str) -> Result<(), Refusal> {
    if group == GROUP {
        Ok(())
    } else {
        Err(Refusal::unknown_group())
    }
}

async fn events(
    State(node): State<Arc<dyn Node>>,
) -> Sse<impl Stream<Item = Result<Event, Infallible>>> {
    let (sender, receiver) = mpsc::channel(4);
    tokio::spawn(node.follow(sender));
    let events = ReceiverStream::new(receiver).map(|view| Ok(event(&view)));
    Sse::new(events).keep_alive(KeepAlive::new().interval(KEEP_ALIVE))
}

fn event(view: &GroupView) -> Event {
    let revision = view::summary(view).revision();
    let event = Event::default().event("group").id(revision);
    event
        .json_data(view)
        .unwrap_or_else(|_| Event::default().event("group").data("null"))
}
