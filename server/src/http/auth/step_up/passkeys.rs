//! The pages and forms for a user's passkeys.

use axum::{
    Form,
    extract::{Path, Query, State, rejection::FormRejection},
    http::{HeaderMap, StatusCode},
    response::Response,
};
use quorate_app::{
    base::segment,
    pages::access::passkeys::{self as pages, PasskeyList},
};
use quorate_control::{ControlError, step_up::Attestation};
use serde::Deserialize;

use super::bytes;
use crate::http::{
    auth::authentication::SignedIn,
    guards::problems::HttpError,
    redirects::{action_failed, back_with_error, see_other},
    state::Console,
    static_pages::{ResultQuery, frame, html},
};

const LIST: &str = "/access/passkeys";

pub async fn list(
    State(console): State<Console>,
    SignedIn(operator): SignedIn,
    Query(result): Query<ResultQuery>,
    headers: HeaderMap,
) -> Result<Response, HttpError> {
    let passkeys = console.control.step_up.passkeys(&operator).await?;
    let list = PasskeyList {
        passkeys: &passkeys,
        possible: console.control.step_up.passkeys_possible(),
        done: result.done.as_deref(),
        problem: result.problem.as_deref(),
    };
    let frame = frame(&console, &headers);
    Ok(html(StatusCode::OK, &frame, pages::list(&frame, &list)))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NameForm {
    name: String,
}

/// Starts the registration of a passkey: redirects to its page, or first to a step-up challenge.
pub async fn start(
    State(console): State<Console>,
    SignedIn(operator): SignedIn,
    form: Result<Form<NameForm>, FormRejection>,
) -> Result<Response, HttpError> {
    let Ok(Form(form)) = form else {
        return Ok(back_with_error(&console, LIST, "malformed", ""));
    };
    let step_up = &console.control.step_up;
    match step_up.passkey_begin(&operator, &form.name, None).await {
        Ok(id) => Ok(see_other(&console, &format!("{LIST}/new/{}", segment(&id)))),
        Err(error) => Ok(action_failed(&console, LIST, &error)),
    }
}

pub async fn creation_page(
    State(console): State<Console>,
    SignedIn(operator): SignedIn,
    Path(id): Path<String>,
    headers: HeaderMap,
) -> Result<Response, HttpError> {
    match console
        .control
        .step_up
        .passkey_creation_options(&operator, &id)
        .await
    {
        Ok(offer) => {
            let frame = frame(&console, &headers);
            let page = pages::creation(&frame, &id, &offer);
            Ok(html(StatusCode::OK, &frame, page))
        }
        Err(error) => Ok(action_failed(&console, LIST, &error)),
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AttestationForm {
    client_data: String,
    authenticator_data: String,
}

pub async fn create(
    State(console): State<Console>,
    SignedIn(operator): SignedIn,
    Path(id): Path<String>,
    form: Result<Form<AttestationForm>, FormRejection>,
) -> Result<Response, HttpError> {
    let Ok(Form(form)) = form else {
        return Ok(back_with_error(&console, LIST, "malformed", ""));
    };
    let attestation = Attestation {
        client_data: bytes(&form.client_data),
        authenticator_data: bytes(&form.authenticator_data),
    };
    let step_up = &console.control.step_up;
    match step_up.passkey_add(&operator, &id, &attestation).await {
        Ok(()) => Ok(see_other(&console, &format!("{LIST}?done=added"))),
        Err(error) => Ok(action_failed(&console, LIST, &error)),
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PasskeyForm {
    id: String,
}

pub async fn remove(
    State(console): State<Console>,
    SignedIn(operator): SignedIn,
    form: Result<Form<PasskeyForm>, FormRejection>,
) -> Result<Response, HttpError> {
    let Ok(Form(form)) = form else {
        return Ok(back_with_error(&console, LIST, "malformed", ""));
    };
    let step_up = &console.control.step_up;
    match step_up.passkey_remove(&operator, &form.id).await {
        Ok(()) => Ok(see_other(&console, &format!("{LIST}?done=removed"))),
        Err(ControlError::Invalid { .. }) => {
            Ok(back_with_error(&console, LIST, "last-passkey", ""))
        }
        Err(error) => Ok(action_failed(&console, LIST, &error)),
    }
}
