//! Identifies the user of every request, so that a disabled account, a changed role or a new
//! assertion of the proxy takes effect immediately.

use std::time::Duration;

use axum::{
    extract::{FromRequestParts, Request, State},
    http::{Method, StatusCode, Uri, header, request::Parts},
    middleware::Next,
    response::{IntoResponse, Response},
};
use quorate_app::{pages::suspended, session::Visitor};
use quorate_control::{BreakGlassSession, ControlError, Operator};
use quorate_model::{AuthMethod, Source};
use serde_json::Value;
use tower_sessions::Session;

use crate::{
    http::{
        auth::{break_glass, sessions},
        guards::{problems::HttpError, refusals},
        listening::Usage,
        redirects::back_with_error,
        state::Console,
        static_pages::{frame, html},
    },
    identity::{Identity, IdentityError, IdentityHeaders, Oidc, ProviderUser, SignOnProxy},
};

/// What a stream needs to check whether it may continue.
#[derive(Clone, Debug)]
pub enum StreamIdentity {
    Account {
        account: String,
        means: AuthMethod,
        hash: String,
    },
    /// The proxy's headers when the stream was opened.
    Asserted {
        presented: IdentityHeaders,
        hash: Option<String>,
    },
    /// The claims of the OpenID provider at sign-in.
    ProviderUser {
        person: Box<ProviderUser>,
        hash: String,
    },
    /// Through the break-glass socket.
    Entered {
        entered: BreakGlassSession,
        hash: String,
    },
}

impl StreamIdentity {
    /// The session got a new id, whose SHA-256 is `now`.
    fn set_session(&mut self, now: &str) {
        match self {
            Self::Account { hash, .. }
            | Self::ProviderUser { hash, .. }
            | Self::Entered { hash, .. } => now.clone_into(hash),
            Self::Asserted { hash, .. } => *hash = Some(now.to_owned()),
        }
    }
}

/// Adds [`Visitor`] to the request, and [`StreamIdentity`] if a user is signed in.
pub async fn authenticate(
    State(console): State<Console>,
    mut request: Request,
    next: Next,
) -> Result<Response, HttpError> {
    if let Err(error) = console.control.access.require_not_suspended().await {
        if !accepts_html(&request) {
            return Err(error.into());
        }
        let frame = frame(&console, request.headers());
        let page = suspended::notice(&frame);
        return Ok(html(StatusCode::SERVICE_UNAVAILABLE, &frame, page));
    }
    let session = request.extensions().get::<Session>().cloned();
    let repeated = repeat_request(&console, session.as_ref(), request.uri());
    if let Some(redirect) = repeated.await? {
        return Ok(redirect);
    }
    let found = operator(&console, session.as_ref(), &mut request).await?;
    let operator = match (found, session) {
        (Some(operator), Some(session)) => {
            Some(rotate_if_roles_changed(&console, &session, operator, &mut request).await?)
        }
        (found, _) => found,
    };
    if operator.is_some() {
        Usage::mark_signed_in(&request);
    }
    request.extensions_mut().insert(Visitor(operator));
    Ok(next.run(request).await)
}

/// Gives the session a new id if the user's roles have changed since it got the current one. Only
/// for pages and their streams, where the browser certainly receives the new id and sends no other
/// request at the same time.
async fn rotate_if_roles_changed(
    console: &Console,
    session: &Session,
    operator: Operator,
    request: &mut Request,
) -> Result<Operator, HttpError> {
    // A stream that is refused because of a limit would not deliver the new id to the browser.
    let room = console.streams.has_room(Some(&operator.key()));
    let browsers = is_page(request) || is_stream(request) && room;
    let is_allowed = browsers && !break_glass::is_break_glass(console);
    let Some(before) = operator.session.as_deref().filter(|_| is_allowed) else {
        return Ok(operator);
    };
    let roles = sessions::roles(&operator.grants);
    if session.get::<String>(sessions::ROLES).await?.as_ref() == Some(&roles) {
        return Ok(operator);
    }
    let more = vec![(sessions::ROLES, Value::String(roles))];
    let Some(hash) = sessions::rotate(console, session, before, more).await? else {
        return Ok(operator);
    };
    if let Some(identity) = request.extensions_mut().get_mut::<StreamIdentity>() {
        identity.set_session(&hash);
    }
    let source = Source {
        assurance: operator.source.assurance,
        ..source_with_session(request, Some(&hash))
    };
    request.extensions_mut().insert(source.clone());
    let now = Operator {
        session: Some(hash),
        source,
        ..operator.clone()
    };
    let access = &console.control.access;
    if let Err(error) = access.session_renewed(&now, before).await {
        // Reading continues; changes are refused elsewhere.
        tracing::error!("cannot record a session's new id: {error}");
    }
    Ok(now)
}

/// Adds the start of the session hash to the request's source, and returns that source.
fn source_with_session(request: &mut Request, hash: Option<&str>) -> Source {
    let mut source = request
        .extensions()
        .get::<Source>()
        .cloned()
        .unwrap_or_default();
    source.session = hash.and_then(sessions::short);
    request.extensions_mut().insert(source.clone());
    source
}

fn is_page(request: &Request) -> bool {
    *request.method() == Method::GET && accepts_html(request)
}

fn accepts_html(request: &Request) -> bool {
    let accepts = request.headers().get(header::ACCEPT);
    let accepts = accepts.and_then(|accepts| accepts.to_str().ok());
    accepts.is_some_and(|text| text.contains("text/html"))
}

fn is_stream(request: &Request) -> bool {
    *request.method() == Method::GET && request.uri().path() == "/events"
}

/// The signed-in user; `None` if there is none.
async fn operator(
    console: &Console,
    session: Option<&Session>,
    request: &mut Request,
) -> Result<Option<Operator>, HttpError> {
    match (&console.identity, session) {
        (Identity::Proxied(proxied), _) => proxy_operator(console, proxied, session, request).await,
        (Identity::Oidc(oidc), Some(session)) => {
            oidc_operator(console, oidc, session, request).await
        }
        (Identity::BreakGlass, Some(session)) => {
            break_glass_operator(console, session, request).await
        }
        (Identity::Local, Some(session)) => local_operator(console, session, request).await,
        (_, None) => Ok(None),
    }
}

async fn local_operator(
    console: &Console,
    session: &Session,
    request: &mut Request,
) -> Result<Option<Operator>, HttpError> {
    let account = session.get::<String>(sessions::ACCOUNT).await?;
    let (Some(account), Some(id)) = (account, session.id()) else {
        return Ok(None);
    };
    let hash = sessions::hash(id);
    let source = source_with_session(request, Some(&hash));
    // Without this value, the session has no more rights than one that started with a password.
    let means = session.get(sessions::MEANS).await?;
    let means = means.unwrap_or(AuthMethod::Password);
    let access = &console.control.access;
    let operator = access.operator(&account, means, &hash, source).await?;
    if operator.is_some() {
        let identity = StreamIdentity::Account {
            account,
            means,
            hash,
        };
        request.extensions_mut().insert(identity);
    }
    Ok(operator)
}

/// Uses the identity from the sign-in, with the groups that the provider has reported last.
async fn oidc_operator(
    console: &Console,
    oidc: &Oidc,
    session: &Session,
    request: &mut Request,
) -> Result<Option<Operator>, HttpError> {
    let person = session.get::<ProviderUser>(sessions::SIGNED_ON).await?;
    let (Some(person), Some(id)) = (person, session.id()) else {
        return Ok(None);
    };
    let hash = sessions::hash(id);
    let operator = provider_operator(console, oidc, &person, &hash, Source::default()).await?;
    let account = session.get::<String>(sessions::ACCOUNT).await?;
    let Some(operator) = operator.filter(|operator| account == Some(operator.key())) else {
        return Ok(None);
    };
    let source = source_with_session(request, Some(&hash));
    let person = Box::new(person);
    request
        .extensions_mut()
        .insert(StreamIdentity::ProviderUser { person, hash });
    Ok(Some(Operator { source, ..operator }))
}

/// The current operator for a user who signed in at the provider; `None` once they have to sign in
/// again.
///
/// # Errors
/// If the store cannot be read.
pub async fn provider_operator(
    console: &Console,
    oidc: &Oidc,
    person: &ProviderUser,
    hash: &str,
    source: Source,
) -> Result<Option<Operator>, ControlError> {
    if person.issuer != oidc.issuer() {
        return Ok(None);
    }
    let has_valid_id_token = console.unix_time() < person.until;
    let access = &console.control.access;
    access
        .provider_operator(person.actor(), has_valid_id_token, hash, source)
        .await
}

/// The operator of a break-glass session, until it expires.
async fn break_glass_operator(
    console: &Console,
    session: &Session,
    request: &mut Request,
) -> Result<Option<Operator>, HttpError> {
    let Some((entered, hash)) = break_glass::entered(console, session).await? else {
        return Ok(None);
    };
    let source = source_with_session(request, Some(&hash));
    let sign_in = &console.control.sign_in;
    let operator = sign_in.break_glass_operator(&entered, &hash, source);
    if operator.is_some() {
        request
            .extensions_mut()
            .insert(StreamIdentity::Entered { entered, hash });
    }
    Ok(operator)
}

/// The proxy's assertion decides. The session only stores the state of pages, and ends when another
/// user appears with it.
async fn proxy_operator(
    console: &Console,
    proxied: &SignOnProxy,
    session: Option<&Session>,
    request: &mut Request,
) -> Result<Option<Operator>, HttpError> {
    let presented = request.extensions().get::<IdentityHeaders>().cloned();
    let presented = presented.unwrap_or_default();
    let source = source_with_session(request, None);
    let found = asserted_operator(console, proxied, &presented, source.clone()).await;
    let mut operator = match found {
        Ok(Some(operator)) => operator,
        Ok(None) => return Ok(None),
        Err(AssertionFailure::Store(error)) => return Err(error.into()),
        Err(AssertionFailure::Rejected(reason)) => {
            tracing::warn!(
                request_id = source.request_id,
                peer = source.peer,
                "rejected an identity: {reason}"
            );
            let text = format!("Sign-in rejected: {reason}.");
            refusals::record_identity(&console.control, &text, &source).await;
            // A refused user may still read on this page how to sign in.
            let reads = *request.method() == Method::GET && request.uri().path() == "/sign-in";
            return if reads {
                Ok(None)
            } else {
                Err(refused(reason))
            };
        }
    };
    if let Some(session) = session {
        bind_session(console, session, &mut operator, is_page(request)).await?;
    }
    let assurance = operator.source.assurance;
    operator.source = source_with_session(request, operator.session.as_deref());
    operator.source.assurance = assurance;
    request.extensions_mut().insert(operator.source.clone());
    request.extensions_mut().insert(StreamIdentity::Asserted {
        presented,
        hash: operator.session.clone(),
    });
    Ok(Some(operator))
}

/// Why an assertion of the proxy gives no operator.
pub enum AssertionFailure {
    Rejected(IdentityError),
    Store(ControlError),
}

/// The user that the proxy asserts, with their current grants.
pub async fn asserted_operator(
    console: &Console,
    proxied: &SignOnProxy,
    presented: &IdentityHeaders,
    source: Source,
) -> Result<Option<Operator>, AssertionFailure> {
    let peer = source.peer.as_deref();
    let now = console.unix_time();
    let known = proxied.known(presented, peer, now).await;
    let Some(known) = known.map_err(AssertionFailure::Rejected)? else {
        return Ok(None);
    };
    let source = Source {
        assurance: known.assurance,
        ..source
    };
    let access = &console.control.access;
    let operator = access.proxy_operator(known.into_reported(), source).await;
    operator.map(Some).map_err(AssertionFailure::Store)
}

async fn bind_session(
    console: &Console,
    session: &Session,
    operator: &mut Operator,
    is_page: bool,
) -> Result<(), HttpError> {
    let key = operator.key();
    let before = session.get::<String>(sessions::ACCOUNT).await?;
    if before.as_ref() == Some(&key) {
        operator.session = session.id().map(sessions::hash);
        return Ok(());
    }
    // API clients without cookies would start a session with each request.
    if before.is_none() && !is_page {
        return Ok(());
    }
    let sign_in = &console.control.sign_in;
    if let Err(error) = sign_in.record_external(operator, before.as_deref()).await {
        // Reading continues without a session; changes are refused elsewhere.
        tracing::error!("cannot start a session: {error}");
        return match before {
            None => Ok(()),
            Some(_) => Err(error.into()),
        };
    }
    sessions::start(session, &key, &operator.source, operator.actor.means).await?;
    sessions::save_roles(session, &operator.grants).await
}

fn refused(reason: IdentityError) -> HttpError {
    match reason {
        IdentityError::Expired => HttpError::new(
            reason.status(),
            "identity-expired",
            "Your sign-in at the sign-on proxy has expired.",
            "Reload the page. The proxy then asks you to sign in again if necessary.",
        ),
        IdentityError::NoKeys => HttpError::new(
            reason.status(),
            "identity-keys-unavailable",
            "The keys of the sign-on proxy cannot be read.",
            "Ask an administrator to check Quorate's log, `identity.jwks_url` and `jwks_file`.",
        ),
        _ => HttpError::new(
            reason.status(),
            "identity-refused",
            "Your identity could not be verified.",
            "Open Quorate through its sign-on proxy. The audit log has the reason.",
        ),
    }
}

/// Extracts the signed-in user for pages and forms; redirects everyone else to the sign-in page.
pub struct SignedIn(pub Operator);

impl FromRequestParts<Console> for SignedIn {
    type Rejection = Response;

    async fn from_request_parts(parts: &mut Parts, console: &Console) -> Result<Self, Response> {
        let visitor = parts.extensions.get::<Visitor>();
        let operator = visitor.and_then(|Visitor(operator)| operator.clone());
        let next = if parts.method == Method::GET {
            parts.uri.path()
        } else {
            ""
        };
        operator
            .map(Self)
            .ok_or_else(|| back_with_error(console, "/sign-in", "not-signed-in", next))
    }
}

/// How long such a request waits. Browsers follow at least 16 redirects. Together these take longer than
/// an ID counts as recently replaced, so that no browser reports "too many redirects".
const HOLD: Duration = Duration::from_millis(350);

/// The redirect for a request with a former id; `None` for every other request.
///
/// Another tab sent it while the response with the new session id was on its way. It is redirected
/// to the same URL with the same body, until the browser has the new id. The former id gives no
/// access, not even for a moment: a client that has only this id is redirected until the id
/// expires, and learns nothing but that the session continues. No cookie is set or removed, because
/// that would remove the new one.
///
/// # Errors
/// If the store cannot be used.
pub async fn repeat_request(
    console: &Console,
    session: Option<&Session>,
    uri: &Uri,
) -> Result<Option<Response>, HttpError> {
    let Some(id) = session.and_then(Session::id) else {
        return Ok(None);
    };
    if !console
        .control
        .sessions
        .was_just_rotated(&sessions::hash(id))
        .await?
    {
        return Ok(None);
    }
    let Some(requested_url) = requested_url(console, uri) else {
        return Ok(None);
    };
    tokio::time::sleep(HOLD).await;
    let requested_url = [(header::LOCATION, requested_url)];
    Ok(Some(
        (StatusCode::TEMPORARY_REDIRECT, requested_url).into_response(),
    ))
}

/// The requested URL, if it is within Quorate.
fn requested_url(console: &Console, uri: &Uri) -> Option<String> {
    let requested_url = console.path(uri.path_and_query()?.as_str());
    let is_external = requested_url.starts_with("//")
        || requested_url.contains('\\')
        || !requested_url.starts_with('/');
    (!is_external).then_some(requested_url)
}
