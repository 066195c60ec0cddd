//! The activity of a cluster, or of one group in a multi-group program (`?group=`): elections,
//! issues, membership changes and changes by users. Oldest first, between two times.

use axum::{
    extract::{Extension, Path, Request, State},
    response::Response,
};
use quorate_control::Operator;

use super::page::{self, Query};
use crate::http::{guards::problems::HttpError, state::Console};

pub async fn list(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    Path(name): Path<String>,
    request: Request,
) -> Result<Response, HttpError> {
    let query = Query::of(&request, &["from", "to", "group", "after", "limit"])?;
    let place = (name.as_str(), query.text("group"));
    let between = (query.time("from")?, query.time("to")?);
    let (after, limit) = (query.number("after")?.unwrap_or(0), query.limit()?);
    let events = console
        .control
        .monitor
        .history(&operator, place, between, after, limit);
    Ok(page::page(events.await?))
}
