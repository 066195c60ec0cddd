//! The page's forms for decisions about a plan. They work without scripts. The redirect contains
//! errors as codes, never as text; a refused confirmation gets a page with its reason.

use axum::{
    Form,
    extract::{Extension, Path, State, rejection::FormRejection},
    http::HeaderMap,
    response::Response,
};
use quorate_app::{
    base::segment,
    session::Visitor,
    words::{plans::NOT_STARTED, recovery::NOT_CONFIRMED},
};
use quorate_control::{ControlError, Decision};
use serde::Deserialize;

use crate::http::{
    guards::problems::HttpError,
    redirects::{action_failed, back_with_error, see_other},
    state::Console,
    static_pages::failure,
};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlanForm {
    decision: DecisionKind,
    /// Digest of the plan as the page showed it.
    digest: String,
    /// The number of the step that the page showed as current, from 1.
    step: usize,
    #[serde(default)]
    reason: String,
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
enum DecisionKind {
    Pause,
    Resume,
    Cancel,
    Confirm,
    /// Confirms the proposal of a policy.
    Start,
    Approve,
    Deny,
}

pub async fn by_form(
    State(console): State<Console>,
    Extension(Visitor(visitor)): Extension<Visitor>,
    Path(id): Path<String>,
    headers: HeaderMap,
    form: Result<Form<PlanForm>, FormRejection>,
) -> Result<Response, HttpError> {
    let operator = visitor.ok_or_else(HttpError::not_signed_in)?;
    let page = format!("/plans/{}", segment(&id));
    let Ok(Form(form)) = form else {
        return Ok(back_with_error(&console, &page, "malformed", ""));
    };
    let plans = &console.control.plans;
    let decision = Decision {
        reason: form.reason,
        digest: Some(form.digest),
    };
    let decided = match form.decision {
        DecisionKind::Pause => plans.pause(&operator, &id, &decision).await,
        DecisionKind::Resume => plans.resume(&operator, &id, &decision).await,
        DecisionKind::Cancel => plans.cancel(&operator, &id, &decision).await,
        DecisionKind::Confirm | DecisionKind::Start => {
            plans
                .confirm(&operator, &id, Some(form.step), &decision)
                .await
        }
        DecisionKind::Approve => plans.approve(&operator, &id, &decision).await,
        DecisionKind::Deny => plans.deny(&operator, &id, &decision).await,
    };
    let title = match form.decision {
        DecisionKind::Confirm => Some(NOT_CONFIRMED),
        DecisionKind::Start => Some(NOT_STARTED),
        _ => None,
    };
    Ok(match (decided, title) {
        (Ok(_), _) => see_other(&console, &page),
        (
            Err(error @ (ControlError::WrongState { .. } | ControlError::Refused { .. })),
            Some(title),
        ) => failure(&console, &headers, title, error, &page),
        (Err(error), _) => action_failed(&console, &page, &error),
    })
}
