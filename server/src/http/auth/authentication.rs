//! Identifies the user of every request, so that a disabled account, a changed role or a new
//! assertion of the proxy takes effect immediately.

mod modes;

use axum::{
    extract::{Request, State},
    http::{Method, StatusCode, header},
    middleware::Next,
    response::Response,
};
pub use modes::{asserted_operator, provider_operator};
use quorate_app::{pages::suspended, session::Visitor};
use quorate_control::{BreakGlassSession, Operator};
use quorate_model::{AuthMethod, Source};
use serde_json::Value;
use tower_sessions::Session;

use crate::{
    http::{
        auth::{break_glass, session_rotation, sessions},
        guards::problems::HttpError,
        listening::Usage,
        state::Console,
        static_pages::{frame, html},
    },
    identity::{IdentityHeaders, ProviderUser},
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
    let repeated = session_rotation::repeat_request(&console, session.as_ref(), request.uri());
    if let Some(redirect) = repeated.await? {
        return Ok(redirect);
    }
    let found = modes::operator(&console, session.as_ref(), &mut request).await?;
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
    let (Some(before), true) = (operator.session.as_deref(), is_allowed) else {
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
