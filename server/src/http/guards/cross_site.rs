//! Refuses requests that other sites make on behalf of a signed-in user.
//!
//! Browsers send the session cookie automatically. So changes, event streams and downloads are
//! allowed only if the browser reports that the request came from Quorate's own page. The reported
//! origin is compared with the configured address; `Host` proves nothing.

use axum::{
    extract::{Request, State},
    http::{HeaderMap, Method, StatusCode, header},
    middleware::Next,
    response::{IntoResponse, Response},
};
use quorate_app::session::Visitor;
use quorate_model::{Source, audit::AuditAction};

use super::{
    oversize::is_upload,
    problems::{self, HttpError, content_type},
    refusals,
    request::path_for_log,
};
use crate::http::{auth::break_glass, state::Console};

/// The site that a request comes from, according to its headers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RequestSite {
    SameSite,
    OtherSite,
    /// Typed, or opened from a bookmark.
    UserInitiated,
    Unknown,
}

/// The guard of all routes that use a session.
pub async fn refuse(State(console): State<Console>, request: Request, next: Next) -> Response {
    let own = if break_glass::is_break_glass(&console) {
        match break_glass::origin(&request) {
            Some(own) => own,
            None => return misdirected(),
        }
    } else {
        console.origin.clone()
    };
    let from = origin(request.headers(), &own);
    let path = request.uri().path();
    let allowed = match *request.method() {
        Method::GET | Method::HEAD if is_ambient(path) => from != RequestSite::OtherSite,
        Method::GET | Method::HEAD | Method::OPTIONS => true,
        _ => from == RequestSite::SameSite,
    };
    if !allowed {
        let source = request.extensions().get::<Source>().cloned();
        let source = source.unwrap_or_default();
        let request_id = source.request_id.as_deref();
        tracing::warn!(request_id, "refused a cross-site request");
        let path = path_for_log(request.uri().path());
        let text = format!("{} {path} from another site", request.method());
        // Anonymous callers must not be able to fill the audit log.
        if matches!(request.extensions().get(), Some(Visitor(Some(_)))) {
            refusals::record(&console.control, AuditAction::CrossSite, &text, &source).await;
        }
        return refused();
    }
    match wrong_body(&request) {
        Some(expected) => problems::wrong_type(expected).into_response(),
        None => next.run(request).await,
    }
}

/// Streams and downloads: safe methods whose response is valuable. Also the redirect to the OpenID
/// provider, which other sites must not trigger.
fn is_ambient(path: &str) -> bool {
    let proof = path.starts_with("/audit/") && path.ends_with("/proof");
    let provider =
        path == "/sign-in/oidc" || path.starts_with("/step-up/") && path.ends_with("/sign-in");
    path == "/events" || provider || path.starts_with("/snapshots/") || proof
}

fn origin(headers: &HeaderMap, own: &str) -> RequestSite {
    if let Some(site) = headers.get("sec-fetch-site") {
        return match site.as_bytes() {
            b"same-origin" => RequestSite::SameSite,
            b"none" => RequestSite::UserInitiated,
            _ => RequestSite::OtherSite,
        };
    }
    let mut origins = headers.get_all(header::ORIGIN).iter();
    match (origins.next(), origins.next()) {
        (None, _) => RequestSite::Unknown,
        (Some(origin), None) if origin.as_bytes() == own.as_bytes() => RequestSite::SameSite,
        _ => RequestSite::OtherSite,
    }
}

/// Forms and server functions each post one content type; any other is refused.
fn wrong_body(request: &Request) -> Option<&'static str> {
    if matches!(
        *request.method(),
        Method::GET | Method::HEAD | Method::OPTIONS
    ) {
        return None;
    }
    let is_function = request.uri().path().starts_with("/api/");
    let expected = if is_function {
        "application/json"
    } else if is_upload(request) {
        "multipart/form-data"
    } else {
        "application/x-www-form-urlencoded"
    };
    (!content_type(request.headers()).eq_ignore_ascii_case(expected)).then_some(expected)
}

/// On the break-glass socket: another DNS name that resolves to this machine.
fn misdirected() -> Response {
    HttpError::new(
        StatusCode::MISDIRECTED_REQUEST,
        "other-host",
        "This socket accepts only requests to localhost.",
        "Open it as http://localhost, with the port of your tunnel.",
    )
    .into_response()
}

fn refused() -> Response {
    HttpError::new(
        StatusCode::FORBIDDEN,
        "cross-site",
        "This request did not come from one of Quorate's pages.",
        "Open Quorate at its configured URL (server.external_url) and try again.",
    )
    .into_response()
}

#[cfg(test)]
mod tests {
    use super::*;

    const OWN: &str = "https://raft.example";

    fn from(pairs: &[(&'static str, &'static str)]) -> RequestSite {
        let mut headers = HeaderMap::new();
        for (name, value) in pairs {
            headers.append(*name, value.parse().unwrap_or_else(|_| unreachable!()));
        }
        origin(&headers, OWN)
    }

    #[test]
    fn fetch_metadata_overrides_origin_header() {
        assert_eq!(
            from(&[("sec-fetch-site", "same-origin")]),
            RequestSite::SameSite
        );
        assert_eq!(
            from(&[("sec-fetch-site", "none")]),
            RequestSite::UserInitiated
        );
        for site in ["same-site", "cross-site", "anything"] {
            assert_eq!(
                from(&[("sec-fetch-site", site), ("origin", OWN)]),
                RequestSite::OtherSite
            );
        }
    }

    #[test]
    fn origin_header_must_match_configured_url() {
        assert_eq!(from(&[("origin", OWN)]), RequestSite::SameSite);
        for origin in [
            "http://raft.example",
            "https://raft.example:8443",
            "https://raft.example.evil",
            "null",
        ] {
            assert_eq!(
                from(&[("origin", origin)]),
                RequestSite::OtherSite,
                "{origin}"
            );
        }
        assert_eq!(
            from(&[("origin", OWN), ("origin", OWN)]),
            RequestSite::OtherSite
        );
        assert_eq!(from(&[("host", "raft.example")]), RequestSite::Unknown);
    }
}
