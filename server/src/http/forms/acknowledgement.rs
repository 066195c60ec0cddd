//! The page on which users acknowledge that the audit log was truncated, changed or replaced.
//! `quorate_control` decides what is found and who may acknowledge it.

use axum::{
    Form,
    extract::{Query, State, rejection::FormRejection},
    http::{HeaderMap, StatusCode},
    response::Response,
};
use quorate_app::pages::audit::acknowledgement as pages;
use quorate_control::{ControlError, Doubt};
use serde::Deserialize;

use crate::http::{
    auth::authentication::SignedIn,
    guards::problems::HttpError,
    redirects::{action_failed, back_with_error, see_other},
    state::Console,
    static_pages::{ResultQuery, frame, html},
};

const PAGE: &str = "/audit/acknowledge";

pub async fn page(
    State(console): State<Console>,
    SignedIn(operator): SignedIn,
    Query(result): Query<ResultQuery>,
    headers: HeaderMap,
) -> Result<Response, HttpError> {
    let administration = &console.control.audit_administration;
    let found = administration.suspicion(&operator, Doubt::Log).await?;
    let frame = frame(&console, &headers);
    let page = pages::form(&frame, found.as_deref(), result.problem.as_deref());
    Ok(html(StatusCode::OK, &frame, page))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AcknowledgementForm {
    reason: String,
}

pub async fn by_form(
    State(console): State<Console>,
    SignedIn(operator): SignedIn,
    form: Result<Form<AcknowledgementForm>, FormRejection>,
) -> Result<Response, HttpError> {
    let Ok(Form(form)) = form else {
        return Ok(back_with_error(&console, PAGE, "malformed", ""));
    };
    let administration = &console.control.audit_administration;
    match administration
        .acknowledge(&operator, Doubt::Log, &form.reason)
        .await
    {
        Ok(_) => Ok(see_other(&console, "/audit")),
        Err(error @ ControlError::NotAllowed { .. }) => Err(error.into()),
        Err(error) => Ok(action_failed(&console, PAGE, &error)),
    }
}
