//! What a recovery needs in addition to its plan: the sources, and the upload of a decrypted snapshot.

use std::io;

use axum::{
    Json,
    body::Body,
    extract::{Extension, Path, Request, State},
    http::StatusCode,
};
use futures::TryStreamExt as _;
use quorate_control::Operator;
use quorate_model::RecoveryOptions;

use super::{page::Query, uninterrupted};
use crate::http::{
    guards::{oversize, problems::HttpError},
    state::Console,
};

pub async fn options(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    Path(name): Path<String>,
    request: Request,
) -> Result<Json<RecoveryOptions>, HttpError> {
    let query = Query::of(&request, &["group"])?;
    let plans = &console.control.plans;
    let options = plans.recovery_options(&operator, &name, query.text("group"));
    Ok(Json(options.await?))
}

pub async fn upload(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    Path(id): Path<String>,
    body: Body,
) -> Result<StatusCode, HttpError> {
    let mut body = body.into_data_stream();
    let upload = async move {
        let plans = &console.control.plans;
        let content = (&mut body).map_err(io::Error::other);
        let result = plans.upload_snapshot(&operator, &id, content).await;
        if result.is_err() {
            // Keeps the connection open while a client that still writes reads the refusal.
            tokio::spawn(oversize::discard(body));
        }
        result
    };
    uninterrupted(upload).await?;
    Ok(StatusCode::NO_CONTENT)
}
