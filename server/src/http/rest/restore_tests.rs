//! The results of restore tests.

use axum::{
    Json,
    extract::{Extension, Path, Request, State},
    http::StatusCode,
    response::Response,
};
use quorate_control::Operator;
use quorate_model::RestoreTest;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::{
    body::Fields,
    page::{self, Query},
};
use crate::http::{guards::problems::HttpError, state::Console};

const FIELDS: [&str; 14] = [
    "cluster",
    "snapshot",
    "snapshot_at",
    "at",
    "passed",
    "level",
    "failure",
    "text",
    "program",
    "keys",
    "revision",
    "is_isolated",
    "duration_ms",
    "seconds",
];

pub async fn list(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    Path(name): Path<String>,
    request: Request,
) -> Result<Response, HttpError> {
    Query::of(&request, &[])?;
    let tests = console.control.snapshots.restore_tests(&operator, &name);
    Ok(page::whole(tests.await?))
}

pub async fn report(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    Path(name): Path<String>,
    request: Request,
) -> Result<(StatusCode, Json<RestoreTest>), HttpError> {
    let mut fields = Fields::of(request).await?;
    let cluster = fields.text("cluster")?;
    let test = RestoreTest {
        cluster: cluster.as_deref().unwrap_or(&name).into(),
        snapshot: fields.text("snapshot")?,
        snapshot_at: fields.time("snapshot_at")?,
        at: fields.time("at")?.unwrap_or_default(),
        passed: fields.flag("passed")?,
        level: choice(&mut fields, "level")?,
        failure: choice(&mut fields, "failure")?,
        text: fields.text("text")?.unwrap_or_default(),
        program: fields.text("program")?,
        keys: fields.number("keys")?,
        revision: fields.number("revision")?,
        is_isolated: fields.flag("is_isolated")?,
        duration_ms: fields.number("duration_ms")?.unwrap_or_default(),
    };
    // The command prints the duration in this form too, and its output may be sent as it is.
    fields.value("seconds");
    fields.end(&FIELDS)?;
    let snapshots = &console.control.snapshots;
    let stored = snapshots
        .report_restore_test(&operator, &name, test)
        .await?;
    Ok((StatusCode::CREATED, Json(stored)))
}

/// One of the names of an enum, if the field is present and not null.
fn choice<T: DeserializeOwned>(fields: &mut Fields, name: &str) -> Result<Option<T>, HttpError> {
    let text = fields.text(name)?.map_or(Value::Null, Value::String);
    serde_json::from_value(text).map_err(|_| {
        let hint = "The OpenAPI document lists its values.";
        HttpError::malformed(format!("`{name}` is not valid."), hint)
    })
}
