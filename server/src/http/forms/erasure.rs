//! The page that erases a person from the audit log. Names are only in request bodies, never in
//! URLs, which end up in logs. `quorate_control` checks the permission.

use axum::{
    Form,
    extract::{Query, State, rejection::FormRejection},
    http::{HeaderMap, StatusCode},
    response::Response,
};
use quorate_app::pages::access::erasure::{self as pages, ErasureRequest};
use quorate_control::{ControlError, Erasure, ErasurePreview, Operator};
use serde::Deserialize;

use crate::http::{
    auth::authentication::SignedIn,
    guards::problems::HttpError,
    redirects::{action_failed, back_with_error, see_other},
    state::Console,
    static_pages::{ResultQuery, frame, html},
};

const PAGE: &str = "/access/erase";

pub async fn page(
    State(console): State<Console>,
    SignedIn(operator): SignedIn,
    Query(result): Query<ResultQuery>,
    headers: HeaderMap,
) -> Result<Response, HttpError> {
    let administration = &console.control.audit_administration;
    let holds = administration.holds(&operator).await?;
    let frame = frame(&console, &headers);
    let done = result.done.as_deref();
    let problem = result.problem.as_deref();
    let page = pages::form(&frame, &holds, done, problem);
    Ok(html(StatusCode::OK, &frame, page))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ErasureForm {
    by: By,
    whom: String,
    #[serde(default)]
    reason: String,
    /// Set if the preview was shown.
    #[serde(default)]
    confirmed: Option<String>,
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "snake_case")]
enum By {
    Name,
    Subject,
}

impl ErasureForm {
    /// The subject or the name: one of them is set.
    fn subject(&self) -> Option<&str> {
        matches!(self.by, By::Subject).then_some(self.whom.as_str())
    }

    fn name(&self) -> Option<&str> {
        matches!(self.by, By::Name).then_some(self.whom.as_str())
    }
}

pub async fn by_form(
    State(console): State<Console>,
    SignedIn(operator): SignedIn,
    headers: HeaderMap,
    form: Result<Form<ErasureForm>, FormRejection>,
) -> Result<Response, HttpError> {
    let Ok(Form(form)) = form else {
        return Ok(back_with_error(&console, PAGE, "malformed", ""));
    };
    let answer = match form.confirmed {
        Some(_) => erase(&console, &operator, &form).await,
        None => preview(&console, &operator, &form, &headers).await,
    };
    match answer {
        Ok(response) => Ok(response),
        Err(error @ ControlError::NotAllowed { .. }) => Err(error.into()),
        Err(error) => Ok(action_failed(&console, PAGE, &error)),
    }
}

async fn preview(
    console: &Console,
    operator: &Operator,
    form: &ErasureForm,
    headers: &HeaderMap,
) -> Result<Response, ControlError> {
    let administration = &console.control.audit_administration;
    let found = administration
        .preview_erasure(operator, form.subject(), form.name())
        .await?;
    // Reports a missing reason now, not only after the confirmation.
    if !ErasurePreview::is_reason(&form.reason) {
        return Ok(back_with_error(console, PAGE, "invalid", ""));
    }
    if found.people.is_empty() {
        return Ok(back_with_error(console, PAGE, "copies-remain", ""));
    }
    let request = ErasureRequest {
        by: match form.by {
            By::Name => "name",
            By::Subject => "subject",
        },
        whom: &form.whom,
        reason: &form.reason,
    };
    let frame = frame(console, headers);
    let page = pages::preview(&frame, &request, &found);
    Ok(html(StatusCode::OK, &frame, page))
}

/// Erases immediately on the break-glass socket; everywhere else it needs a step-up proof first.
async fn erase(
    console: &Console,
    operator: &Operator,
    form: &ErasureForm,
) -> Result<Response, ControlError> {
    let administration = &console.control.audit_administration;
    let erased = administration.erase(operator, form.subject(), form.name(), &form.reason);
    Ok(see_other(console, &done(erased.await?)))
}

/// The page to show after the erasure.
pub fn done(erased: Erasure) -> String {
    if !erased.remaining_copies.is_empty() {
        return format!("{PAGE}?problem=copies-remain");
    }
    let how = if erased.is_in_postgres {
        "postgresql"
    } else if erased.settled {
        "erased"
    } else {
        "unsettled"
    };
    format!("{PAGE}?done={how}")
}
