//! Step-up proofs by a fresh sign-in at the OpenID provider.

use std::time::Instant;

use axum::{
    extract::{Path, State},
    http::HeaderMap,
    response::Response,
};
use quorate_control::{
    Operator,
    step_up::{FreshSignIn, Method},
};
use quorate_model::Source;
use serde_json::Value;
use tower_sessions::Session;

use super::{back_to_challenge, continue_action, rotate_session};
use crate::{
    http::{
        auth::{oidc_sign_in, sessions, signed_in::SignedIn},
        guards::problems::HttpError,
        redirects::error_code,
        state::Console,
    },
    identity::{Completed, OidcError, ProviderUser},
};

/// Redirects to the provider.
pub async fn begin(
    State(console): State<Console>,
    SignedIn(operator): SignedIn,
    Path(id): Path<String>,
) -> Result<Response, HttpError> {
    let step_up = &console.control.step_up;
    if step_up.open(&operator, &id).await.is_err() {
        return Ok(back_to_challenge(&console, &id, "over"));
    }
    let oidc = oidc_sign_in::require_oidc_mode(&console)?;
    match oidc_sign_in::begin_fresh(&console, oidc, &id, &step_up.acr_values()).await {
        Ok(redirect) => Ok(redirect),
        Err(error) => {
            let why = error.to_string();
            Ok(failed(&console, &operator, &id, error.code(), &why).await)
        }
    }
}

/// The request of a browser that returns from the provider.
pub struct ProviderReturn<'a> {
    pub session: &'a Session,
    pub source: &'a Source,
    pub headers: &'a HeaderMap,
    /// When the browser was redirected to the provider.
    pub began: Instant,
}

/// Answers the challenge `id` with the result of the sign-in.
pub async fn complete(
    console: &Console,
    operator: Option<&Operator>,
    id: &str,
    completed: Result<Completed, OidcError>,
    request: &ProviderReturn<'_>,
) -> Result<Response, HttpError> {
    let Some(operator) = operator else {
        let error = OidcError::UnknownState;
        return Ok(oidc_sign_in::refused(console, &error, "", request.source).await);
    };
    let completed = match completed {
        Ok(completed) if completed.person.actor().key() != operator.key() => {
            let why = "another user signed in";
            return Ok(failed(console, operator, id, "sign-in-failed", why).await);
        }
        Ok(completed) => completed,
        Err(error) => {
            let why = error.to_string();
            return Ok(failed(console, operator, id, error.code(), &why).await);
        }
    };
    let claims = FreshSignIn {
        auth_time: completed.auth_time,
        acr: completed.acr,
        asked_at: console
            .unix_time()
            .saturating_sub(request.began.elapsed().as_secs()),
        leeway: completed.leeway,
    };
    let step_up = &console.control.step_up;
    let verified = match step_up.by_sign_in(operator, id, claims).await {
        Ok(verified) => verified,
        Err(error) => return Ok(back_to_challenge(console, id, &error_code(&error))),
    };
    match refresh_session(console, operator, completed.person, request).await? {
        Some(operator) => continue_action(console, &operator, verified, request.headers).await,
        None => {
            let source = &operator.source;
            Ok(oidc_sign_in::refused(console, &OidcError::SignedOut, "", source).await)
        }
    }
}

/// Records why the sign-in proves nothing, and shows the page of the challenge again.
async fn failed(
    console: &Console,
    operator: &Operator,
    id: &str,
    code: &str,
    why: &str,
) -> Response {
    let step_up = &console.control.step_up;
    step_up.failed(operator, id, Method::SignIn, why).await;
    back_to_challenge(console, id, code)
}

/// Updates the session from the fresh sign-in: with its new id at the provider, which a sign-out
/// refers to, and with the current groups. `None` if the user has signed out there in the meantime: then
/// the session has ended.
async fn refresh_session(
    console: &Console,
    operator: &Operator,
    person: ProviderUser,
    request: &ProviderReturn<'_>,
) -> Result<Option<Operator>, HttpError> {
    let (session, access) = (request.session, &console.control.access);
    let oidc = oidc_sign_in::require_oidc_mode(console)?;
    let before = session.get::<ProviderUser>(sessions::SIGNED_ON).await?;
    let before = before.ok_or_else(HttpError::not_signed_in)?;
    let person = ProviderUser {
        // A fresh sign-in proves the user's presence, but does not extend the session.
        until: person.until.min(before.until),
        sid: person.sid.or(before.sid),
        ..person
    };
    let source = operator.source.clone();
    let now = access.external_operator(person.actor(), &person.groups, source, None);
    access.save_groups(&now, &person.groups).await;
    let claims = serde_json::to_value(&person).map_err(|_| HttpError::internal())?;
    let roles = Value::String(sessions::roles(&now.grants));
    let more = vec![(sessions::SIGNED_ON, claims), (sessions::ROLES, roles)];
    let renewed = rotate_session(console, session, operator, more).await?;
    // Saved before the check, so that a concurrent sign-out is noticed by either this code or the
    // sign-out.
    if oidc.has_signed_out(&person, request.began) {
        session.flush().await?;
        return Ok(None);
    }
    Ok(Some(Operator {
        actor: now.actor,
        grants: now.grants,
        ..renewed
    }))
}
