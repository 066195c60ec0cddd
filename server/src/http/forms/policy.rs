//! Pauses and resumes the policy of a cluster from its page, without scripts.

use axum::{
    Form,
    extract::{Extension, Path, State, rejection::FormRejection},
    http::HeaderMap,
    response::Response,
};
use quorate_app::{base::segment, session::Visitor, words::cluster::POLICY_NOT_CHANGED};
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
pub struct PolicyForm {
    decision: DecisionKind,
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "snake_case")]
enum DecisionKind {
    Pause,
    Resume,
}

pub async fn by_form(
    State(console): State<Console>,
    Extension(Visitor(visitor)): Extension<Visitor>,
    Path(name): Path<String>,
    headers: HeaderMap,
    form: Result<Form<PolicyForm>, FormRejection>,
) -> Result<Response, HttpError> {
    let operator = visitor.ok_or_else(HttpError::not_signed_in)?;
    let page = format!("/clusters/{}", segment(&name));
    let Ok(Form(form)) = form else {
        return Ok(back_with_error(&console, &page, "malformed", ""));
    };
    let (policies, cluster) = (&console.control.policies, Some(name.as_str()));
    let decision = Decision {
        reason: String::new(),
        digest: None,
    };
    let decided = match form.decision {
        DecisionKind::Pause => policies.pause(&operator, cluster, &decision).await,
        DecisionKind::Resume => policies.resume(&operator, cluster, &decision).await,
    };
    Ok(match decided {
        Ok(_) => see_other(&console, &page),
        Err(error @ ControlError::StepUpNeeded { ask: Some(_) }) => {
            action_failed(&console, &page, &error)
        }
        Err(error) => failure(&console, &headers, POLICY_NOT_CHANGED, error, &page),
    })
}
