//! Signing in at an OpenID provider, from the browser's view: the redirect there, the redirect
//! back, step-up proofs by a fresh sign-in, and the back-channel logout. Works without scripts.
//!
//! Every response to a browser is a redirect, which contains errors as codes, never as text. Codes,
//! tokens and states are not logged.

use std::time::Instant;

use axum::{
    Form,
    extract::{
        Extension, Path, Query, State,
        rejection::{FormRejection, QueryRejection},
    },
    http::{HeaderMap, StatusCode, header},
    response::{IntoResponse, Response},
};
use quorate_app::session::Visitor;
use quorate_control::{
    Operator,
    step_up::{FreshSignIn, Method},
};
use quorate_model::{AuthMethod, Source, audit::AuditAction};
use serde::Deserialize;
use serde_json::Value;
use tower_sessions::{Session, cookie::SameSite};

use crate::{
    http::{
        auth::{
            authentication::SignedIn,
            cookies,
            cookies::Cookie,
            sessions,
            step_up::{back_to_challenge, continue_action, rotate_session},
        },
        guards::problems::HttpError,
        redirects::{back_with_error, error_code, local_path, see_other, sign_out_page},
        state::Console,
    },
    identity::{
        CallbackQuery, Completed, Oidc, OidcError, ProviderUser, SignInAttempt, SignInRedirect,
        cookie_suffix,
    },
};

/// The redirect URL that is registered at the provider.
const CALLBACK: &str = "/sign-in/callback";
/// The page to return to after a sign-out at the provider.
const AFTERWARDS: &str = "/sign-in";
/// Lifetime of the cookie of a sign-in in progress, in seconds.
const COOKIE_MAX_AGE: u64 = 600;

#[derive(Deserialize)]
pub struct NextQuery {
    #[serde(default)]
    next: String,
}

/// Redirects to the provider. This is a link, not a form: the page's policy does not allow forms to
/// lead to another site.
pub async fn begin(
    State(console): State<Console>,
    Extension(source): Extension<Source>,
    query: Result<Query<NextQuery>, QueryRejection>,
) -> Result<Response, HttpError> {
    let oidc = require_oidc_mode(&console)?;
    let next = query.map_or_else(|_| "/".to_owned(), |Query(query)| local_path(&query.next));
    let redirect = address(&console, CALLBACK);
    match oidc.begin(&redirect, &next, source.address()).await {
        Ok(started) => Ok(redirect_to_provider(&console, &started)),
        Err(error) => Ok(refused(&console, &error, &next, &source).await),
    }
}

/// Handles the redirect back from the provider.
pub async fn callback(
    State(console): State<Console>,
    session: Session,
    Extension(source): Extension<Source>,
    Extension(Visitor(visitor)): Extension<Visitor>,
    headers: HeaderMap,
    answer: Result<Query<CallbackQuery>, QueryRejection>,
) -> Result<Response, HttpError> {
    let oidc = require_oidc_mode(&console)?;
    let Ok(Query(answer)) = answer else {
        return Ok(refused(&console, &OidcError::Malformed, "", &source).await);
    };
    let name = cookie_name(&console, answer.state.as_deref().unwrap_or_default());
    let browser = cookies::value(&headers, &name);
    let redirect = address(&console, CALLBACK);
    let mut response = match oidc.take_attempt(&answer, browser.as_deref()) {
        Err(error) => refused(&console, &error, "", &source).await,
        Ok(attempt) => {
            let now = console.unix_time();
            let completed = oidc.complete(&answer, &attempt, &redirect, now).await;
            let again = match &completed {
                Ok(_) => None,
                Err(error) => {
                    let mut acr_values = Vec::new();
                    if attempt.step_up.is_some() {
                        acr_values = console.control.step_up.acr_values();
                    }
                    oidc.begin_again(&redirect, &attempt, error, source.address(), &acr_values)
                        .await
                }
            };
            match (again, completed, &attempt.step_up) {
                (Some(started), _, _) => redirect_to_provider(&console, &started),
                (None, completed, Some(id)) => {
                    let request = ProviderReturn {
                        session: &session,
                        source: &source,
                        headers: &headers,
                        began: attempt.began,
                    };
                    let operator = visitor.as_ref();
                    complete_step_up(&console, operator, id, completed, &request).await?
                }
                (None, Ok(completed), None) => {
                    complete_sign_in(&console, oidc, &session, completed, &attempt, &source).await?
                }
                (None, Err(error), None) => refused(&console, &error, &attempt.next, &source).await,
            }
        }
    };
    if browser.is_some() {
        Cookie::removed(&name).set(&console, &mut response);
    }
    Ok(response)
}

/// Ends the sessions of a user who signed out at the provider. The provider itself sends this
/// request, without a cookie; only its signed token counts.
pub async fn back_channel_logout(
    State(console): State<Console>,
    Extension(source): Extension<Source>,
    form: Result<Form<LogoutForm>, FormRejection>,
) -> Result<StatusCode, HttpError> {
    let oidc = require_oidc_mode(&console)?;
    let Ok(Form(form)) = form else {
        return Err(logout_rejected(StatusCode::BAD_REQUEST));
    };
    let logout_token = match oidc
        .verify_logout_token(&form.logout_token, console.unix_time())
        .await
    {
        Ok(logout_token) => logout_token,
        Err(error) => {
            let why = error.to_string();
            console
                .control
                .sign_in
                .record_provider_failure(AuditAction::SignOut, &why, &source)
                .await;
            tracing::warn!(
                request_id = source.request_id,
                "rejected a back-channel logout: {why}"
            );
            return Err(logout_rejected(match error.code() {
                "sign-on-unreachable" => StatusCode::SERVICE_UNAVAILABLE,
                _ => StatusCode::BAD_REQUEST,
            }));
        }
    };
    // Continues even if the provider disconnects, because its token is already used up.
    let shared = console.clone();
    let form = tokio::spawn(async move {
        let ended = shared
            .control
            .access
            .end_provider_sessions(&logout_token.sign_out, &source)
            .await;
        if ended.is_err()
            && let Some(oidc) = shared.identity.oidc()
        {
            oidc.release_logout_token(&logout_token);
        }
        ended
    });
    match form.await {
        Ok(ended) => Ok(ended.map(|_| StatusCode::OK)?),
        Err(_) => Err(HttpError::internal()),
    }
}

#[derive(Deserialize)]
pub struct LogoutForm {
    logout_token: String,
}

/// After the session here has ended, continues to the provider, which would otherwise sign the same
/// browser in again without a question. Uses a page instead of a redirect, because the response to
/// a form must not lead to another site.
pub async fn sign_out_at_provider(console: &Console, oidc: &Oidc) -> Response {
    match oidc.sign_out_url(&address(console, AFTERWARDS)).await {
        Some(place) => sign_out_page(place.as_str(), oidc.name()),
        None => see_other(console, "/sign-in?problem=sign-out-at-the-provider"),
    }
}

async fn complete_sign_in(
    console: &Console,
    oidc: &Oidc,
    session: &Session,
    completed: Completed,
    attempt: &SignInAttempt,
    source: &Source,
) -> Result<Response, HttpError> {
    let next = attempt.next.as_str();
    let control = &console.control;
    let reported = completed.reported();
    let (person, refresh_token) = (completed.person, completed.refresh_token);
    let is_renewed = refresh_token.is_some();
    let saved = control
        .access
        .save_provider_sign_in(reported, refresh_token, source.clone());
    let operator = match saved.await {
        Ok(operator) => operator,
        Err(error) => {
            let code = error_code(&error);
            return Ok(back_with_error(console, "/sign-in", &code, next));
        }
    };
    let key = operator.key();
    let before = session.get::<String>(sessions::ACCOUNT).await?;
    let before = before.filter(|before| *before != key);
    let recorded = control
        .sign_in
        .record_external(&operator, before.as_deref());
    if let Err(error) = recorded.await {
        let code = error_code(&error);
        return Ok(back_with_error(console, "/sign-in", &code, next));
    }
    sessions::start(session, &key, source, AuthMethod::Oidc).await?;
    sessions::save_roles(session, &operator.grants).await?;
    session.insert(sessions::SIGNED_ON, &person).await?;
    if !is_renewed {
        sessions::expire_at(session, person.until);
    }
    // Saved before the check, so that a concurrent sign-out is noticed by either this code or the
    // sign-out.
    session.save().await?;
    if oidc.has_signed_out(&person, attempt.began) {
        session.flush().await?;
        return Ok(refused(console, &OidcError::SignedOut, next, source).await);
    }
    Ok(see_other(console, &local_path(next)))
}

/// Records a failed sign-in and shows it on the sign-in page, which then continues to `next`.
async fn refused(console: &Console, error: &OidcError, next: &str, source: &Source) -> Response {
    let why = error.to_string();
    tracing::warn!(request_id = source.request_id, "sign-in failed: {why}");
    console
        .control
        .sign_in
        .record_provider_failure(AuditAction::SignIn, &why, source)
        .await;
    back_with_error(console, "/sign-in", error.code(), next)
}

fn redirect_to_provider(console: &Console, started: &SignInRedirect) -> Response {
    let place = [(header::LOCATION, started.location.clone())];
    let mut response = (StatusCode::SEE_OTHER, place).into_response();
    let cookie = Cookie {
        name: &cookie_name(console, &started.state),
        value: &started.browser,
        max_age: COOKIE_MAX_AGE,
        same_site: SameSite::Lax,
    };
    cookie.set(console, &mut response);
    response
}

/// The cookie of one sign-in in progress; the browser returns it after the provider's redirect.
fn cookie_name(console: &Console, state: &str) -> String {
    cookies::name(
        console,
        &format!("quorate-sign-in-{}", cookie_suffix(state)),
    )
}

fn address(console: &Console, path: &str) -> String {
    format!("{}{}", console.origin, console.path(path))
}

fn require_oidc_mode(console: &Console) -> Result<&Oidc, HttpError> {
    console.identity.oidc().ok_or_else(|| {
        HttpError::new(
            StatusCode::NOT_FOUND,
            "not-in-this-mode",
            "OpenID Connect is not enabled.",
            "Set `identity.mode` in the configuration to \"oidc\" to use it.",
        )
    })
}

fn logout_rejected(status: StatusCode) -> HttpError {
    HttpError::new(
        status,
        "sign-out-refused",
        "The sign-out request was rejected.",
        "Quorate's audit log has the reason.",
    )
}

/// Redirects to the provider for a fresh sign-in, which answers the step-up challenge `id`.
pub async fn begin_step_up(
    State(console): State<Console>,
    SignedIn(operator): SignedIn,
    Path(id): Path<String>,
) -> Result<Response, HttpError> {
    let step_up = &console.control.step_up;
    if step_up.open(&operator, &id).await.is_err() {
        return Ok(back_to_challenge(&console, &id, "over"));
    }
    let oidc = require_oidc_mode(&console)?;
    let redirect = address(&console, CALLBACK);
    match oidc
        .begin_fresh(&redirect, &id, &step_up.acr_values())
        .await
    {
        Ok(started) => Ok(redirect_to_provider(&console, &started)),
        Err(error) => {
            let why = error.to_string();
            Ok(step_up_failed(&console, &operator, &id, error.code(), &why).await)
        }
    }
}

/// The request of a browser that returns from the provider.
struct ProviderReturn<'a> {
    session: &'a Session,
    source: &'a Source,
    headers: &'a HeaderMap,
    /// When the browser was redirected to the provider.
    began: Instant,
}

/// Answers the challenge `id` with the result of the sign-in.
async fn complete_step_up(
    console: &Console,
    operator: Option<&Operator>,
    id: &str,
    completed: Result<Completed, OidcError>,
    request: &ProviderReturn<'_>,
) -> Result<Response, HttpError> {
    let Some(operator) = operator else {
        let error = OidcError::UnknownState;
        return Ok(refused(console, &error, "", request.source).await);
    };
    let completed = match completed {
        Ok(completed) if completed.person.actor().key() != operator.key() => {
            let why = "another user signed in";
            return Ok(step_up_failed(console, operator, id, "sign-in-failed", why).await);
        }
        Ok(completed) => completed,
        Err(error) => {
            let why = error.to_string();
            return Ok(step_up_failed(console, operator, id, error.code(), &why).await);
        }
    };
    let claims = FreshSignIn {
        auth_time: completed.auth_time,
        acr: completed.acr.clone(),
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
    match refresh_session(console, operator, completed, request).await? {
        Some(operator) => continue_action(console, &operator, verified, request.headers).await,
        None => {
            let source = &operator.source;
            Ok(refused(console, &OidcError::SignedOut, "", source).await)
        }
    }
}

/// Records why the sign-in proves nothing, and shows the page of the challenge again.
async fn step_up_failed(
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
    completed: Completed,
    request: &ProviderReturn<'_>,
) -> Result<Option<Operator>, HttpError> {
    let session = request.session;
    let access = &console.control.access;
    let oidc = require_oidc_mode(console)?;
    let before = session.get::<ProviderUser>(sessions::SIGNED_ON).await?;
    let before = before.ok_or_else(HttpError::not_signed_in)?;
    let reported = completed.reported();
    let (person, refresh_token) = (completed.person, completed.refresh_token);
    let person = ProviderUser {
        // A fresh sign-in proves the user's presence, but does not extend the session.
        until: person.until.min(before.until),
        sid: person.sid.or_else(|| before.sid.clone()),
        ..person
    };
    let source = operator.source.clone();
    let now = access
        .save_provider_sign_in(reported, refresh_token, source)
        .await?;
    let claims = serde_json::to_value(&person).map_err(|_| HttpError::internal())?;
    let stored = &console.control.sessions;
    let logins = stored
        .move_logins(&operator.key(), before.sid.as_deref(), &claims)
        .await?;
    let roles = Value::String(sessions::roles(&now.grants));
    let more = vec![(sessions::SIGNED_ON, claims), (sessions::ROLES, roles)];
    let renewed = rotate_session(console, session, operator, more).await?;
    // Saved before the check, so that a concurrent sign-out is noticed by either this code or the
    // sign-out.
    if oidc.has_signed_out(&person, request.began) {
        session.flush().await?;
        for login in logins {
            stored.delete(&login).await?;
        }
        return Ok(None);
    }
    Ok(Some(Operator {
        actor: now.actor,
        grants: now.grants,
        ..renewed
    }))
}
