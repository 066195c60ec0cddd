//! What happened in all clusters, in one, or in one group (`?cluster=name/group`). Newest first.

use axum::{
    extract::{Extension, Request, State},
    response::Response,
};
use quorate_control::Operator;
use quorate_model::{ActivityKind, ActivityQuery};

use super::page::{self, Query};
use crate::http::{guards::problems::HttpError, state::Console};

pub async fn list(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    request: Request,
) -> Result<Response, HttpError> {
    let query = Query::of(
        &request,
        &["cluster", "from", "to", "kind", "after", "limit"],
    )?;
    let query = ActivityQuery {
        cluster: query.text("cluster").map(str::to_owned),
        from: query.time("from")?,
        to: query.time("to")?,
        kinds: query.text("kind").map_or(Ok(Vec::new()), kinds)?,
        after: query.number("after")?,
        limit: query.limit()?,
    };
    let items = console.control.monitor.activity(&operator, &query);
    Ok(page::page(items.await?))
}

fn kinds(names: &str) -> Result<Vec<ActivityKind>, HttpError> {
    let kinds: Option<Vec<_>> = names.split(',').map(ActivityKind::parse).collect();
    kinds.ok_or_else(|| {
        let known = ActivityKind::ALL.map(ActivityKind::as_str).join(", ");
        let hint = format!("Use one or more of these, separated by commas: {known}.");
        HttpError::malformed("`kind` is not valid.", &hint)
    })
}
