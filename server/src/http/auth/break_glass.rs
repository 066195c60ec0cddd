//! Quorate as it responds on the break-glass socket: sign-in only with a one-time link that was
//! created on this machine. Everything done there is audited as break-glass.

use axum::{
    extract::{Extension, Path, Request, State},
    http::{HeaderMap, StatusCode, header},
    response::Response,
};
use quorate_app::pages::one_time_link as pages;
use quorate_control::{
    BREAK_GLASS, BREAK_GLASS_SESSION_KEY, BreakGlassSession, ControlError, Operator,
};
use quorate_model::{AuthMethod, Secret, Source};
use tower_sessions::Session;

use crate::{
    http::{
        auth::sessions,
        guards::problems::HttpError,
        redirects::see_other,
        state::Console,
        static_pages::{frame, html},
    },
    identity::Identity,
};

/// API clients on the socket send the id of their session with this prefix, as a bearer token.
const PREFIX: &str = "qg_";

/// The page of a one-time link; only its button signs in.
pub async fn page(
    State(console): State<Console>,
    headers: HeaderMap,
) -> Result<Response, HttpError> {
    require_break_glass(&console)?;
    let frame = frame(&console, &headers);
    Ok(html(StatusCode::OK, &frame, pages::break_glass(&frame)))
}

fn require_break_glass(console: &Console) -> Result<(), HttpError> {
    if is_break_glass(console) {
        return Ok(());
    }
    Err(HttpError::new(
        StatusCode::NOT_FOUND,
        "not-in-this-mode",
        "Emergency access works only through the local socket.",
        "See “Emergency access” in the documentation.",
    ))
}

/// Signs in with a one-time link and uses it up.
pub async fn enter(
    State(console): State<Console>,
    session: Session,
    Extension(source): Extension<Source>,
    Path(secret): Path<String>,
) -> Result<Response, HttpError> {
    require_break_glass(&console)?;
    let sign_in = &console.control.sign_in;
    let entered = match sign_in.by_break_glass(&Secret::new(secret), &source).await {
        Ok(entered) => entered,
        Err(ControlError::SignInFailed) => return Err(not_signed_in()),
        Err(error) => return Err(error.into()),
    };
    sessions::start(&session, BREAK_GLASS, &source, AuthMethod::BreakGlass).await?;
    sessions::expire_at(&session, entered.until);
    session.insert(BREAK_GLASS_SESSION_KEY, entered).await?;
    Ok(see_other(&console, "/"))
}

/// Whether this is the break-glass socket.
#[must_use]
pub fn is_break_glass(console: &Console) -> bool {
    matches!(console.identity, Identity::BreakGlass)
}

/// The response to requests without a session on the socket.
#[must_use]
pub fn not_signed_in() -> HttpError {
    HttpError::new(
        StatusCode::UNAUTHORIZED,
        "break-glass-link-needed",
        "This is the emergency socket, and you are not signed in.",
        "On Quorate's machine, run `quorate break-glass --data DIR --reason \"why\"` and open the link that it prints. Each link works once.",
    )
}

/// The break-glass sign-in of a request's session.
///
/// # Errors
/// If the store cannot be read.
pub async fn entered(
    console: &Console,
    session: &Session,
) -> Result<Option<(BreakGlassSession, String)>, HttpError> {
    let account = session.get::<String>(sessions::ACCOUNT).await?;
    let entered = session
        .get::<BreakGlassSession>(BREAK_GLASS_SESSION_KEY)
        .await?;
    let ours = is_break_glass(console) && account.as_deref() == Some(BREAK_GLASS);
    if !ours {
        return Ok(None);
    }
    Ok(entered.zip(session.id().map(sessions::hash)))
}

/// The operator for an API client on the socket: its bearer token is the session id.
///
/// # Errors
/// `NotSignedIn`, or if the store cannot be read.
pub async fn by_bearer(
    console: &Console,
    token: Option<&str>,
    source: Source,
) -> Result<Operator, HttpError> {
    let token = token.map(str::trim);
    let Some(id) = token.and_then(|token| token.strip_prefix(PREFIX)?.parse().ok()) else {
        return Err(not_signed_in());
    };
    let hash = sessions::hash(id);
    let record = console.control.sessions.load(&hash).await?;
    let record = record.filter(|record| record.account.as_deref() == Some(BREAK_GLASS));
    let entered = record.and_then(|mut record| record.data.remove(BREAK_GLASS_SESSION_KEY));
    let entered = entered.and_then(|entered| serde_json::from_value(entered).ok());
    let sign_in = &console.control.sign_in;
    entered
        .and_then(|entered| sign_in.break_glass_operator(&entered, &hash, source))
        .ok_or_else(not_signed_in)
}

/// The origin of a browser that connects through a tunnel: this machine with any port, and no other
/// name. This rejects sites whose DNS name resolves to this machine.
#[must_use]
pub fn origin(request: &Request) -> Option<String> {
    let mut hosts = request.headers().get_all(header::HOST).iter();
    let (host, None) = (hosts.next()?.to_str().ok()?, hosts.next()) else {
        return None;
    };
    let (name, port) = match host.rsplit_once(':') {
        Some((name, port)) if !port.ends_with(']') => (name, Some(port)),
        _ => (host, None),
    };
    let numbered = port.is_none_or(|port| port.parse::<u16>().is_ok());
    let is_loopback = matches!(name, "localhost" | "127.0.0.1" | "[::1]");
    (is_loopback && numbered).then(|| format!("http://{host}"))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use axum::body::Body;

    use super::*;

    #[test]
    fn accepts_only_loopback_host_names() {
        let origin_for = |host: &str| {
            let request = Request::builder().header("host", host);
            origin(&request.body(Body::empty()).unwrap())
        };
        for host in [
            "localhost",
            "localhost:8443",
            "127.0.0.1:1",
            "[::1]:8443",
            "[::1]",
        ] {
            assert_eq!(origin_for(host), Some(format!("http://{host}")), "{host}");
        }
        for host in [
            "",
            "raft.example",
            "localhost.evil.example:8443",
            "localhost:evil",
            "evil@localhost",
            "10.0.0.1:8443",
        ] {
            assert_eq!(origin_for(host), None, "{host}");
        }
        assert_eq!(origin(&Request::new(Body::empty())), None);
    }
}
