//! All problems in one list: of the visible clusters, and of Quorate itself.

use axum::{
    extract::{Extension, Request, State},
    response::Response,
};
use quorate_control::Operator;
use quorate_model::{ClusterName, Issue};
use serde::Serialize;

use super::page::{self, Query};
use crate::http::{guards::problems::HttpError, state::Console};

/// `cluster` is null for problems of Quorate itself.
#[derive(Serialize)]
struct ProblemItem {
    cluster: Option<ClusterName>,
    #[serde(flatten)]
    issue: Issue,
}

pub async fn list(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    request: Request,
) -> Result<Response, HttpError> {
    Query::of(&request, &[])?;
    console.control.monitor.refresh(&operator, None).await;
    let problems = console.control.monitor.problems(&operator).into_iter();
    let lines = problems.map(|(cluster, issue)| ProblemItem { cluster, issue });
    Ok(page::whole(lines.collect()))
}
