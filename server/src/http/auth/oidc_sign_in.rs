//! Signing in at an OpenID provider, from the browser's view: the redirect there, the redirect
//! back, and the back-channel logout. Works without scripts.
//!
//! Every response to a browser is a redirect, which contains errors as codes, never as text. Codes,
//! tokens and states are not logged.

use axum::{
    Form,
    extract::{
        Extension, Query, State,
        rejection::{FormRejection, QueryRejection},
    },
    http::{HeaderMap, StatusCode, header},
    response::{IntoResponse, Response},
};
use quorate_app::session::Visitor;
use quorate_model::{AuthMethod, Source};
use serde::Deserialize;
use tower_sessions::{Session, cookie::SameSite};

use crate::{
    http::{
        auth::{
            cookies::{self, Cookie},
            sessions,
            step_up::fresh_sign_in::{self, ProviderReturn},
        },
        guards::problems::HttpError,
        redirects::{back_with_error, error_code, local_path, see_other, sign_out_page},
        state::Console,
    },
    identity::{
        Attempt, CallbackQuery, Oidc, OidcError, ProviderUser, SignInRedirect, cookie_suffix,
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
            match (completed, &attempt.step_up) {
                (completed, Some(id)) => {
                    let request = ProviderReturn {
                        session: &session,
                        source: &source,
                        headers: &headers,
                        began: attempt.began,
                    };
                    let operator = visitor.as_ref();
                    fresh_sign_in::complete(&console, operator, id, completed, &request).await?
                }
                (Ok(completed), None) => {
                    let person = completed.person;
                    complete_sign_in(&console, oidc, &session, person, &attempt, &source).await?
                }
                (Err(error), None) => refused(&console, &error, &attempt.next, &source).await,
            }
        }
    };
    if browser.is_some() {
        Cookie::removed(&name).set(&console, &mut response);
    }
    Ok(response)
}

/// Redirects to the provider for a fresh sign-in, which answers the step-up challenge `ask`.
pub async fn begin_fresh(
    console: &Console,
    oidc: &Oidc,
    ask: &str,
    acr_values: &[String],
) -> Result<Response, OidcError> {
    let redirect = address(console, CALLBACK);
    let started = oidc.begin_fresh(&redirect, ask, acr_values).await?;
    Ok(redirect_to_provider(console, &started))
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
        return Err(not_believed(StatusCode::BAD_REQUEST));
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
                .record_provider_failure("sign_out", &why, &source)
                .await;
            tracing::warn!(
                request_id = source.request_id,
                "rejected a back-channel logout: {why}"
            );
            return Err(not_believed(match error.code() {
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
    person: ProviderUser,
    attempt: &Attempt,
    source: &Source,
) -> Result<Response, HttpError> {
    let next = attempt.next.as_str();
    let control = &console.control;
    let operator =
        control
            .access
            .external_operator(person.actor(), &person.groups, source.clone(), None);
    control.access.save_groups(&operator, &person.groups).await;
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
    sessions::expire_at(session, person.until);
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
pub async fn refused(
    console: &Console,
    error: &OidcError,
    next: &str,
    source: &Source,
) -> Response {
    let why = error.to_string();
    tracing::warn!(request_id = source.request_id, "sign-in failed: {why}");
    console
        .control
        .sign_in
        .record_provider_failure("sign_in", &why, source)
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

pub fn require_oidc_mode(console: &Console) -> Result<&Oidc, HttpError> {
    console.identity.oidc().ok_or_else(|| {
        HttpError::new(
            StatusCode::NOT_FOUND,
            "not-in-this-mode",
            "OpenID Connect is not enabled.",
            "Set `identity.mode` in the configuration to \"oidc\" to use it.",
        )
    })
}

fn not_believed(status: StatusCode) -> HttpError {
    HttpError::new(
        status,
        "sign-out-refused",
        "The sign-out request was rejected.",
        "Quorate's audit log has the reason.",
    )
}
