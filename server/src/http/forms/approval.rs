//! The page's forms for a change that waits for approval: approve, deny, cancel. They work without
//! scripts. The redirect contains errors as codes, never as text.

use axum::{
    Form,
    extract::{Extension, Path, State, rejection::FormRejection},
    response::Response,
};
use quorate_app::{base::segment, session::Visitor};
use quorate_control::{ControlError, Decision, Operator};
use quorate_model::Change;
use serde::Deserialize;

use crate::http::{
    guards::problems::HttpError,
    redirects::{action_failed, back_with_error, see_other},
    state::Console,
};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ApprovalForm {
    decision: DecisionKind,
    /// Digest of the change as the page showed it.
    digest: String,
    #[serde(default)]
    reason: String,
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DecisionKind {
    Approve,
    Deny,
    Cancel,
}

impl DecisionKind {
    /// Decides about the change `id`.
    pub async fn apply(
        self,
        console: &Console,
        operator: &Operator,
        id: &str,
        decision: &Decision,
    ) -> Result<Change, ControlError> {
        let changes = &console.control.changes;
        match self {
            Self::Approve => changes.approve(operator, id, decision).await,
            Self::Deny => changes.deny(operator, id, decision).await,
            Self::Cancel => changes.cancel(operator, id, decision).await,
        }
    }
}

pub async fn by_form(
    State(console): State<Console>,
    Extension(Visitor(visitor)): Extension<Visitor>,
    Path(id): Path<String>,
    form: Result<Form<ApprovalForm>, FormRejection>,
) -> Result<Response, HttpError> {
    let operator = visitor.ok_or_else(HttpError::not_signed_in)?;
    let page = format!("/changes/{}", segment(&id));
    let Ok(Form(form)) = form else {
        return Ok(back_with_error(&console, &page, "malformed", ""));
    };
    let decision = Decision {
        reason: form.reason,
        digest: Some(form.digest),
    };
    let decided = form.decision.apply(&console, &operator, &id, &decision);
    Ok(match decided.await {
        Ok(_) => see_other(&console, &page),
        Err(error) => action_failed(&console, &page, &error),
    })
}
