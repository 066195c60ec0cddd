//! Policies: their settings and state, and their pauses.

use axum::{
    Json,
    extract::{Extension, Path, Request, State},
    response::Response,
};
use quorate_control::{ClusterPolicy, Decision, Operator};

use super::{
    body::Fields,
    page::{self, Query},
    uninterrupted,
};
use crate::http::{guards::problems::HttpError, state::Console};

/// The last segment of the routes that [`control_all`] and [`control_one`] serve.
#[derive(Clone, Copy)]
pub enum PolicyControl {
    Pause,
    Resume,
}

pub async fn list(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    request: Request,
) -> Result<Response, HttpError> {
    Query::of(&request, &[])?;
    Ok(page::whole(console.control.policies.list(&operator)))
}

pub async fn one(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    Path(name): Path<String>,
    request: Request,
) -> Result<Json<ClusterPolicy>, HttpError> {
    Query::of(&request, &[])?;
    Ok(Json(console.control.policies.get(&operator, &name)?))
}

pub async fn control_all(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    Extension(command): Extension<PolicyControl>,
    request: Request,
) -> Result<Response, HttpError> {
    let policies = control(console, operator, command, None, request).await?;
    Ok(page::whole(policies))
}

pub async fn control_one(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    Extension(command): Extension<PolicyControl>,
    Path(name): Path<String>,
    request: Request,
) -> Result<Json<ClusterPolicy>, HttpError> {
    let policies = control(console, operator, command, Some(name.clone()), request).await?;
    let policy = policies.into_iter().find(|it| it.cluster.as_str() == name);
    policy.map(Json).ok_or_else(HttpError::not_found)
}

async fn control(
    console: Console,
    operator: Operator,
    command: PolicyControl,
    cluster: Option<String>,
    request: Request,
) -> Result<Vec<ClusterPolicy>, HttpError> {
    let mut fields = Fields::of(request).await?;
    let decision = Decision {
        reason: fields.text("reason")?.unwrap_or_default(),
        digest: None,
    };
    fields.end(&["reason"])?;
    uninterrupted(async move {
        let (policies, cluster) = (&console.control.policies, cluster.as_deref());
        match command {
            PolicyControl::Pause => policies.pause(&operator, cluster, &decision).await,
            PolicyControl::Resume => policies.resume(&operator, cluster, &decision).await,
        }
    })
    .await
}
