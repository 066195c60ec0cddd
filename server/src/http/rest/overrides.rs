//! Manual overrides of a member's state, in a cluster or in one group of a multi-group program.

use std::time::Duration;

use axum::{
    Json,
    extract::{Extension, Path, Request, State},
    http::StatusCode,
};
use quorate_control::Operator;
use quorate_domain::health::Override;

use super::{body::Fields, groups, page};
use crate::http::{guards::problems::HttpError, state::Console};

pub async fn set(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    Path(name): Path<String>,
    request: Request,
) -> Result<Json<Override>, HttpError> {
    let mut fields = Fields::of(request).await?;
    let member = needed(&mut fields, "member")?;
    let until = needed(&mut fields, "until")?;
    let reason = fields.text("reason")?.unwrap_or_default();
    let target = groups::target(&name, fields.text("group")?.as_deref());
    fields.end(&["member", "until", "reason", "group"])?;
    let until = page::time("until", &until)?;
    let life = Duration::from_millis(until.since(console.control.now()));
    let control = &console.control;
    Ok(Json(
        control
            .monitor
            .set_override(&operator, &target, &member, &reason, life)
            .await?,
    ))
}

pub async fn lift(
    State(console): State<Console>,
    Extension(operator): Extension<Operator>,
    Path(name): Path<String>,
    request: Request,
) -> Result<StatusCode, HttpError> {
    let mut fields = Fields::of(request).await?;
    let member = needed(&mut fields, "member")?;
    let target = groups::target(&name, fields.text("group")?.as_deref());
    fields.end(&["member", "group"])?;
    console
        .control
        .monitor
        .lift_override(&operator, &target, &member)
        .await?;
    Ok(StatusCode::NO_CONTENT)
}

fn needed(fields: &mut Fields, name: &str) -> Result<String, HttpError> {
    fields.text(name)?.ok_or_else(|| {
        HttpError::malformed(
            format!("`{name}` is missing."),
            "Give `member`. To set an override, also give `until` and `reason`.",
        )
    })
}
