//! Signing in and out with local accounts, and setting a password: plain forms and links that work
//! without scripts.

use axum::{
    Form,
    extract::{Extension, Path, Query, State, rejection::FormRejection},
    http::{HeaderMap, HeaderValue, StatusCode, Uri, header},
    response::Response,
};
use quorate_app::{pages::one_time_link as pages, session::Visitor, words::access as words};
use quorate_control::ControlError;
use quorate_model::{AuthMethod, Secret, Source};
use serde::Deserialize;
use tower_sessions::{Session, cookie::SameSite};

use crate::{
    http::{
        auth::{authentication, cookies, cookies::Cookie, oidc_sign_in, sessions},
        guards::problems::HttpError,
        redirects::{
            action_failed, back_with_error, error_code, local_path, see_other, sign_out_page,
        },
        state::Console,
        static_pages::{frame, html},
    },
    identity::Identity,
};

/// Name of the cookie that identifies a browser with an earlier sign-in; valid for a year.
const BROWSER: &str = "quorate-browser";
const BROWSER_MAX_AGE: u64 = 365 * 24 * 60 * 60;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SignInForm {
    name: String,
    password: String,
    #[serde(default)]
    next: String,
}

/// Where a one-time link leads.
#[derive(Deserialize)]
pub struct LinkQuery {
    next: Option<String>,
}

pub async fn by_password(
    State(console): State<Console>,
    session: Session,
    Extension(source): Extension<Source>,
    headers: HeaderMap,
    form: Result<Form<SignInForm>, FormRejection>,
) -> Result<Response, HttpError> {
    require_local_mode(&console)?;
    let Ok(Form(form)) = form else {
        return Ok(back_with_error(&console, "/sign-in", "malformed", ""));
    };
    let password = Secret::new(form.password);
    let browser = cookies::value(&headers, &cookies::name(&console, BROWSER));
    let signed_in =
        console
            .control
            .sign_in
            .by_password(&form.name, password, browser.as_deref(), &source);
    match signed_in.await {
        Ok(account) => {
            sessions::start(&session, &account.id, &source, AuthMethod::Password).await?;
            sessions::save_roles(&session, &account.grants).await?;
            let response = see_other(&console, &local_path(&form.next));
            with_browser_cookie(&console, &account.id, response).await
        }
        // Responds immediately, because another page would cost more work than checking the
        // password.
        Err(ControlError::Throttled { seconds }) => {
            let frame = frame(&console, &headers);
            let page = pages::too_many_attempts(&frame, seconds, &local_path(&form.next));
            let mut response = html(StatusCode::TOO_MANY_REQUESTS, &frame, page);
            let headers = response.headers_mut();
            headers.insert(header::RETRY_AFTER, HeaderValue::from(seconds));
            Ok(response)
        }
        Err(error) => Ok(back_with_error(
            &console,
            "/sign-in",
            &error_code(&error),
            &form.next,
        )),
    }
}

/// Sets the cookie that keeps attempts from other browsers from slowing down this one.
async fn with_browser_cookie(
    console: &Console,
    account: &str,
    mut response: Response,
) -> Result<Response, HttpError> {
    if let Some(value) = console.control.sign_in.known_browser(account).await? {
        let cookie = Cookie {
            name: &cookies::name(console, BROWSER),
            value: &value,
            max_age: BROWSER_MAX_AGE,
            same_site: SameSite::Strict,
        };
        cookie.set(console, &mut response);
    }
    Ok(response)
}

/// The page of a one-time link. Opening it signs nobody in, because other sites and mail filters
/// open links as well.
pub async fn link_page(
    State(console): State<Console>,
    Extension(Visitor(visitor)): Extension<Visitor>,
    Path(secret): Path<String>,
    headers: HeaderMap,
) -> Result<Response, HttpError> {
    require_local_mode(&console)?;
    let accounts = &console.control.accounts;
    let Some(account) = accounts.of_link(&Secret::new(secret)).await? else {
        return Ok(back_with_error(&console, "/sign-in", "link-used-up", ""));
    };
    let frame = frame(&console, &headers);
    let signed_in = visitor
        .as_ref()
        .map(|operator| operator.actor.name.as_str());
    let page = pages::link(&frame, &account.name, signed_in);
    Ok(html(StatusCode::OK, &frame, page))
}

pub async fn by_link(
    State(console): State<Console>,
    session: Session,
    Extension(source): Extension<Source>,
    Path(secret): Path<String>,
    Query(target): Query<LinkQuery>,
) -> Result<Response, HttpError> {
    require_local_mode(&console)?;
    let sign_in = &console.control.sign_in;
    match sign_in.by_link(Secret::new(secret), &source).await {
        Ok(account) => {
            sessions::start(&session, &account.id, &source, AuthMethod::SignInLink).await?;
            sessions::save_roles(&session, &account.grants).await?;
            // The link works only once, so the user needs a password or passkey next.
            let next = target
                .next
                .as_deref()
                .map_or_else(|| "/access?signed-in=link".to_owned(), local_path);
            Ok(see_other(&console, &next))
        }
        // The form's error is about a wrong password, which a link does not have.
        Err(ControlError::SignInFailed) => {
            Ok(back_with_error(&console, "/sign-in", "link-used-up", ""))
        }
        Err(error) => Ok(action_failed(&console, "/sign-in", &error)),
    }
}

pub async fn out(
    State(console): State<Console>,
    session: Session,
    Extension(Visitor(visitor)): Extension<Visitor>,
    uri: Uri,
) -> Result<Response, HttpError> {
    if let Some(id) = session.id()
        && !console
            .control
            .sessions
            .sign_out(&sessions::hash(id))
            .await?
        && let Some(answer) = authentication::repeat_request(&console, Some(&session), &uri).await?
    {
        // The session got a new id during this request, and the one with the new id has to end.
        return Ok(answer);
    }
    let recorded = match &visitor {
        Some(operator) => console.control.sign_in.signed_out(operator).await,
        None => Ok(()),
    };
    // The session ends even if that cannot be recorded.
    session.flush().await?;
    recorded?;
    let mut response = match &console.identity {
        Identity::Local => see_other(&console, "/sign-in"),
        Identity::Proxied(proxied) => sign_out_at_proxy(&console, proxied.sign_out.as_deref()),
        Identity::Oidc(oidc) => oidc_sign_in::sign_out_at_provider(&console, oidc).await,
        Identity::BreakGlass => see_other(&console, "/"),
    };
    Cookie::removed(console.cookie_name()).set(&console, &mut response);
    Ok(response)
}

/// Only the session here has ended; the proxy's own session continues until the proxy ends it.
fn sign_out_at_proxy(console: &Console, path: Option<&str>) -> Response {
    match path {
        // The proxy may redirect to a provider on another host.
        Some(path) => sign_out_page(path, words::THE_PROXY),
        None => see_other(console, "/sign-in?problem=sign-out-at-the-proxy"),
    }
}

/// Local sign-in is only available in mode `local`.
fn require_local_mode(console: &Console) -> Result<(), HttpError> {
    let (title, hint) = match console.identity {
        Identity::Local => return Ok(()),
        Identity::Proxied(_) => (
            "Users sign in at the sign-on proxy, not here.",
            "Open Quorate through the proxy. This is set by `identity.mode` in the configuration.",
        ),
        Identity::Oidc(_) => (
            "Users sign in at the OpenID provider, not here.",
            "Use the sign-in page. This is set by `identity.mode` in the configuration.",
        ),
        Identity::BreakGlass => (
            "This socket is for emergencies only.",
            "On Quorate's machine, run `quorate break-glass` to create a sign-in link.",
        ),
    };
    let status = StatusCode::NOT_FOUND;
    Err(HttpError::new(status, "not-in-this-mode", title, hint))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NewPassword {
    #[serde(default)]
    current: String,
    new: String,
    #[serde(default)]
    next: String,
}

pub async fn password(
    State(console): State<Console>,
    Extension(Visitor(visitor)): Extension<Visitor>,
    form: Result<Form<NewPassword>, FormRejection>,
) -> Result<Response, HttpError> {
    require_local_mode(&console)?;
    let Some(operator) = visitor else {
        let next = "/access";
        return Ok(back_with_error(&console, "/sign-in", "not-signed-in", next));
    };
    let Ok(Form(form)) = form else {
        return Ok(back_with_error(&console, "/access", "malformed", ""));
    };
    let current = (!form.current.is_empty()).then(|| Secret::new(form.current));
    let sign_in = &console.control.sign_in;
    let new = Secret::new(form.new);
    match sign_in.set_password(&operator, current, new).await {
        Ok(()) => {
            let next = match form.next.as_str() {
                "" => "/access?password=set".to_owned(),
                next => local_path(next),
            };
            let response = see_other(&console, &next);
            with_browser_cookie(&console, &operator.actor.subject, response).await
        }
        Err(error) => Ok(action_failed(&console, "/access", &error)),
    }
}
