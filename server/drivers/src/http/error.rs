//! Errors between Quorate and a node, worded for operators.

use std::{error::Error, io, net::IpAddr, time::Duration};

use http::StatusCode;
use quorate_limits::MEMBERS;
use quorate_model::{Answer, ResponseStatus};
use rustls::pki_types::DnsName;

use super::{
    address_policy::NotAllowed,
    connection::{Failure, Stage},
    gate::NodeIdentity,
};
use crate::common::wire_text::one_line;

/// What rustls writes before the name of a peer's alert.
pub(super) const ALERT: &str = "received fatal alert: ";

/// Why a call returned no usable response. Never contains a secret: only addresses, statuses, and
/// the shortened text of the other side.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RequestError {
    #[error("connection refused")]
    Refused,
    #[error("no connection within {} ms", .0.as_millis())]
    ConnectTimedOut(Duration),
    #[error("timed out after {} ms", .0.as_millis())]
    TimedOut(Duration),
    #[error("host name not found in DNS")]
    NameNotFound,
    #[error("network error: {0}")]
    Unreachable(String),
    #[error(
        "Quorate does not connect to the reported address {0}; if a member runs there, add this address to `seeds`"
    )]
    NotAllowed(IpAddr),
    #[error("certificate not trusted: {0}")]
    Untrusted(String),
    #[error("this port does not use TLS; use http://, or another port")]
    NotTls,
    #[error("this port requires TLS; use https://")]
    NeedsTls,
    #[error("TLS handshake failed: {0}")]
    Handshake(String),
    #[error("the connection was closed before the response was complete")]
    Broken,
    #[error("the response is not HTTP")]
    NotHttp,
    #[error("the response is not gRPC")]
    NotGrpc,
    #[error("the response is not JSON")]
    NotJson,
    #[error("the response has an unexpected format: {0}")]
    Shape(String),
    #[error("the response is larger than {0} bytes")]
    TooLarge(usize),
    #[error("it reports {0} members, but Quorate supports at most {most}", most = MEMBERS.most)]
    TooManyMembers(u64),
    #[error("it redirects to {0}, and Quorate does not follow redirects")]
    Redirected(String),
    #[error("access denied ({status}): {text}")]
    Denied { status: u16, text: String },
    #[error("status {status}: {text}")]
    Status { status: u16, text: String },
    #[error("it reports the unknown state \"{0}\"")]
    UnknownState(String),
    #[error("the request is not valid: {0}")]
    Request(String),
    #[error("no member of this cluster responds there, so Quorate has not sent its credential")]
    Withheld(Box<NodeIdentity>),
    /// Only for a change.
    #[error("the node has not shown who it is ({0}), so Quorate has not sent its credential")]
    Unidentified(Box<Self>),
}

impl RequestError {
    /// The reasons of [`Self::Untrusted`] that have a remedy of their own.
    pub(crate) const UNKNOWN_AUTHORITY: &'static str = "signed by an unknown authority";
    pub(crate) const OTHER_HOST_NAME: &'static str = "issued for another host name";
    const VERSION_1: &'static str = "of X.509 version 1";

    /// Whether the peer may have received the request.
    #[must_use]
    pub const fn was_sent(&self) -> bool {
        !matches!(
            self,
            Self::Refused
                | Self::ConnectTimedOut(_)
                | Self::NameNotFound
                | Self::Unreachable(_)
                | Self::NotAllowed(_)
                | Self::Untrusted(_)
                | Self::NotTls
                | Self::Handshake(_)
                | Self::Request(_)
                | Self::Withheld(_)
                | Self::Unidentified(_)
        )
    }

    /// Whether a rate limit rejected the request, or an earlier one.
    #[must_use]
    pub const fn is_rate_limit(&self) -> bool {
        matches!(self, Self::Status { status: 429, .. })
    }

    /// Converts an error to the answer shown in an observation.
    #[must_use]
    pub fn answer(&self) -> Answer {
        match self {
            Self::Refused
            | Self::ConnectTimedOut(_)
            | Self::TimedOut(_)
            | Self::NameNotFound
            | Self::Unreachable(_)
            | Self::Broken
            | Self::Request(_) => Answer::Silent(self.to_string()),
            Self::Denied { .. } => Answer::Denied(self.to_string()),
            Self::Unidentified(why) => why.answer(),
            Self::Withheld(_)
            | Self::NotAllowed(_)
            | Self::Untrusted(_)
            | Self::NotTls
            | Self::NeedsTls
            | Self::Handshake(_)
            | Self::NotHttp
            | Self::NotGrpc
            | Self::NotJson
            | Self::Shape(_)
            | Self::TooLarge(_)
            | Self::TooManyMembers(_)
            | Self::Redirected(_)
            | Self::UnknownState(_)
            | Self::Status { .. } => Answer::InvalidResponse(self.to_string()),
        }
    }

    /// How the node responds; `None` if it is not a member's API.
    #[must_use]
    pub const fn response_status(&self) -> Option<ResponseStatus> {
        match self {
            Self::Refused | Self::NameNotFound | Self::Unreachable(_) | Self::Broken => {
                Some(ResponseStatus::Refused)
            }
            Self::ConnectTimedOut(_) | Self::TimedOut(_) => Some(ResponseStatus::Timeout),
            Self::Untrusted(_) | Self::NotTls | Self::NeedsTls | Self::Handshake(_) => {
                Some(ResponseStatus::Tls)
            }
            Self::Denied { .. } => Some(ResponseStatus::Unauthorized),
            Self::Redirected(_) => Some(ResponseStatus::Forwards),
            Self::Status { status: 429, .. } => Some(ResponseStatus::RateLimited),
            Self::Status { .. } | Self::UnknownState(_) => Some(ResponseStatus::NotServing),
            Self::Withheld(_) => Some(ResponseStatus::OtherNode),
            Self::Unidentified(why) => why.response_status(),
            Self::NotAllowed(_)
            | Self::NotHttp
            | Self::NotGrpc
            | Self::NotJson
            | Self::Shape(_)
            | Self::TooLarge(_)
            | Self::TooManyMembers(_)
            | Self::Request(_) => None,
        }
    }

    /// A stable code in kebab-case, for diagnoses and refused changes.
    #[must_use]
    pub const fn code(&self) -> &'static str {
        match self {
            Self::Refused => "connection-refused",
            Self::ConnectTimedOut(_) | Self::TimedOut(_) => "timed-out",
            Self::NameNotFound => "name-not-found",
            Self::Unreachable(_) => "unreachable",
            Self::NotAllowed(_) => "address-not-allowed",
            Self::Untrusted(_) => "certificate-not-trusted",
            Self::NotTls => "not-tls",
            Self::NeedsTls => "needs-tls",
            Self::Handshake(_) => "tls-failed",
            Self::Broken => "connection-broken",
            Self::NotHttp => "not-http",
            Self::NotGrpc => "not-grpc",
            Self::NotJson => "not-json",
            Self::Shape(_) => "unexpected-shape",
            Self::TooLarge(_) => "too-large",
            Self::TooManyMembers(_) => "too-many-members",
            Self::Redirected(_) => "redirected-elsewhere",
            Self::Denied { .. } => "denied",
            Self::Status { status: 429, .. } => "rate-limited",
            Self::Status { .. } | Self::UnknownState(_) => "unexpected-status",
            Self::Request(_) => "bad-request",
            Self::Withheld(_) => "not-a-member",
            Self::Unidentified(why) => why.code(),
        }
    }

    /// What to do about it.
    #[must_use]
    pub fn hint(&self) -> &'static str {
        match self {
            Self::Refused => {
                "Check that the process is running, and that address and port are correct."
            }
            Self::ConnectTimedOut(_) | Self::TimedOut(_) => {
                "Check that the process responds and that no firewall drops the packets."
            }
            Self::NameNotFound => "Check the host name and this machine's DNS server.",
            Self::Unreachable(_) => "Check the network between Quorate and this address.",
            Self::NotAllowed(_) => {
                "Check which address the member reports. If it is correct, add it to `seeds`."
            }
            Self::TooManyMembers(_) => {
                "Check the membership on the member itself. Somebody may have tampered with it."
            }
            Self::Broken => "Check the port, the scheme (http:// or https://) and the network.",
            Self::Untrusted(reason) if reason == Self::VERSION_1 => {
                "Issue the certificate again, with a subjectAltName for the host."
            }
            Self::Untrusted(_) => {
                "Set `ca_file` to the certificate of the authority that signed it. The certificate must have the host name, or `tls_server_name`."
            }
            Self::NotTls => "Correct the scheme or the port in `seeds`.",
            Self::NeedsTls => "Correct the scheme in `seeds`.",
            Self::Handshake(_) => {
                "If it requires a client certificate, set `cert_file` and `key_file`."
            }
            Self::NotHttp | Self::NotGrpc | Self::NotJson | Self::Shape(_) | Self::TooLarge(_) => {
                "Check that the address is the API of the configured `kind`."
            }
            Self::Redirected(_) => "Use the member's own address, not that of a load balancer.",
            Self::Denied { .. } => "Check that the token is valid, and check its policy.",
            Self::Status { status: 429, .. } => {
                "Allow more requests for the paths that Quorate reads."
            }
            Self::Status { .. } | Self::UnknownState(_) => "Check the log of the member.",
            Self::Request(_) => "Check the address and the token file.",
            Self::Withheld(_) => "Use the address of a current member.",
            Self::Unidentified(why) => why.hint(),
        }
    }

    /// The error of a call that failed below HTTP.
    pub(super) fn of(error: &Failure, wait: Duration) -> Self {
        let refused = chain(error).find_map(|error| error.downcast_ref::<NotAllowed>());
        if let Some(NotAllowed(address)) = refused {
            return Self::NotAllowed(*address);
        }
        if let Some(found) = chain(error).find_map(from_source) {
            // An open connection can fail in the same ways as a new one, after the request has arrived.
            let is_refusal = matches!(&found, Self::Handshake(why) if is_refusal_of_client(why));
            let may_have_arrived = error.stage == Stage::Exchanging && !is_refusal;
            return if may_have_arrived && !found.was_sent() {
                Self::Broken
            } else {
                found
            };
        }
        let is_timeout = chain(error)
            .filter_map(|error| error.downcast_ref::<io::Error>())
            .any(|error| error.kind() == io::ErrorKind::TimedOut);
        match error.stage {
            Stage::Preparing => Self::Request("address, header or body is malformed".to_owned()),
            Stage::Connecting if is_timeout => Self::ConnectTimedOut(wait),
            Stage::Connecting => Self::Unreachable(innermost(error)),
            Stage::Exchanging if is_timeout => Self::TimedOut(wait),
            Stage::Exchanging => Self::Broken,
        }
    }

    /// The error for an HTTP status; `None` for success.
    pub(crate) fn of_status(
        status: StatusCode,
        location: Option<&str>,
        body: &[u8],
    ) -> Option<Self> {
        if status.is_success() {
            return None;
        }
        if status.is_redirection() {
            return Some(Self::Redirected(redirect_target(location)));
        }
        let text = excerpt(body);
        let code = status.as_u16();
        Some(match code {
            401 | 403 => Self::Denied { status: code, text },
            400 if speaks_tls(&text) => Self::NeedsTls,
            _ => Self::Status { status: code, text },
        })
    }
}

/// The peer's error text, shortened to one line and extracted from the usual JSON forms.
fn excerpt(body: &[u8]) -> String {
    let text = error_message(body)
        .unwrap_or_else(|| String::from_utf8_lossy(&body[..body.len().min(800)]).into_owned());
    let line = one_line(&text, 200);
    // The text becomes part of a sentence that has its own full stop.
    match line.trim_end_matches('.') {
        "" => "(no message)".to_owned(),
        line => line.to_owned(),
    }
}

fn error_message(body: &[u8]) -> Option<String> {
    let json: serde_json::Value = serde_json::from_slice(body).ok()?;
    if let Some(errors) = json.get("errors").and_then(serde_json::Value::as_array) {
        let texts: Vec<&str> = errors
            .iter()
            .filter_map(serde_json::Value::as_str)
            .collect();
        return Some(texts.join("; "));
    }
    let keys = ["detail", "title", "error", "message"];
    keys.iter()
        .find_map(|key| json.get(key)?.as_str().map(str::to_owned))
}

/// How servers in Go and nginx answer plain HTTP on a TLS port.
fn speaks_tls(text: &str) -> bool {
    let text = text.to_ascii_lowercase();
    text.contains("http request to an https server")
        || text.contains("plain http request was sent to https port")
}

/// The target of a redirect without its path, which may contain anything.
fn redirect_target(location: Option<&str>) -> String {
    match location.map(url::Url::parse) {
        Some(Ok(url)) => super::address_of(&url),
        Some(Err(_)) => "another path".to_owned(),
        None => "nowhere".to_owned(),
    }
}

pub(super) fn chain(error: &Failure) -> impl Iterator<Item = &(dyn Error + 'static)> {
    let mut next: Option<&(dyn Error + 'static)> = Some(&*error.cause);
    std::iter::from_fn(move || {
        let present = next?;
        // `io::Error` does not include the error it wraps in `source()`.
        let wrapped = present
            .downcast_ref::<io::Error>()
            .and_then(io::Error::get_ref);
        next = match wrapped {
            Some(inner) => Some(inner),
            None => present.source(),
        };
        Some(present)
    })
}

fn from_source(error: &(dyn Error + 'static)) -> Option<RequestError> {
    if let Some(tls) = error.downcast_ref::<rustls::Error>() {
        return Some(from_tls_error(tls));
    }
    if let Some(error) = error.downcast_ref::<io::Error>()
        && error.kind() == io::ErrorKind::ConnectionRefused
    {
        return Some(RequestError::Refused);
    }
    // These two error types of the HTTP library are private, so only their texts identify them.
    let text = error.to_string();
    if text.starts_with("dns error") || text.contains("failed to lookup address") {
        return Some(RequestError::NameNotFound);
    }
    (text.starts_with("invalid HTTP") || text.starts_with("message head is too large"))
        .then_some(RequestError::NotHttp)
}

/// In TLS 1.3 a client certificate is refused only after the client has finished its handshake, but before the
/// server reads a request. Other alerts may come after the request has arrived.
pub(super) fn is_refusal_of_client(error: &str) -> bool {
    let words = [
        "Certificate",
        "UnknownCA",
        "AccessDenied",
        "Handshake",
        "DecryptError",
    ];
    let alert = error.strip_prefix(ALERT);
    alert.is_some_and(|alert| words.iter().any(|word| alert.contains(word)))
}

fn from_tls_error(error: &rustls::Error) -> RequestError {
    use rustls::{CertificateError as Certificate, Error as Tls};
    match error {
        Tls::InvalidCertificate(why) => RequestError::Untrusted(match why {
            Certificate::UnknownIssuer => RequestError::UNKNOWN_AUTHORITY.to_owned(),
            Certificate::NotValidForNameContext { presented, .. } => other_host_name(presented),
            Certificate::NotValidForName => RequestError::OTHER_HOST_NAME.to_owned(),
            Certificate::Expired | Certificate::ExpiredContext { .. } => "expired".to_owned(),
            Certificate::NotValidYet | Certificate::NotValidYetContext { .. } => {
                "not valid yet".to_owned()
            }
            Certificate::Revoked => "revoked".to_owned(),
            Certificate::Other(_) if quorate_net::is_version_1_certificate(error) => {
                RequestError::VERSION_1.to_owned()
            }
            Certificate::Other(_) => {
                "not a server certificate (self-signed, or of an unknown type)".to_owned()
            }
            other => other.to_string().chars().take(120).collect(),
        }),
        Tls::InvalidMessage(_) => RequestError::NotTls,
        other => RequestError::Handshake(other.to_string()),
    }
}

/// `presented`: the names in the certificate, as rustls prints them.
fn other_host_name(presented: &[String]) -> String {
    let mut names = presented
        .iter()
        .filter_map(|name| name.strip_prefix("DnsName(\"")?.strip_suffix("\")"));
    let reason = RequestError::OTHER_HOST_NAME;
    match names.find(|name| *name != "localhost" && DnsName::try_from(*name).is_ok()) {
        Some(name) => {
            format!("{reason}; if all members share this name, set tls_server_name = \"{name}\"")
        }
        None => reason.to_owned(),
    }
}

fn innermost(error: &Failure) -> String {
    let text = chain(error)
        .last()
        .map(ToString::to_string)
        .unwrap_or_default();
    text.chars().take(120).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failure_of_an_open_connection_may_come_after_the_request() {
        use rustls::{AlertDescription as Alert, Error as Tls, InvalidMessage};
        let was_sent = |stage, cause: io::Error| {
            let cause = cause.into();
            RequestError::of(&Failure { cause, stage }, Duration::ZERO).was_sent()
        };
        for (stage, expected) in [(Stage::Connecting, false), (Stage::Exchanging, true)] {
            for cause in [
                io::Error::from(io::ErrorKind::ConnectionRefused),
                io::Error::other(Tls::DecryptError),
                io::Error::other(Tls::AlertReceived(Alert::InternalError)),
                io::Error::other(Tls::InvalidMessage(InvalidMessage::InvalidContentType)),
            ] {
                assert_eq!(was_sent(stage, cause), expected);
            }
            let refusal = io::Error::other(Tls::AlertReceived(Alert::CertificateRequired));
            assert!(!was_sent(stage, refusal));
        }
    }

    #[test]
    fn certificate_of_version_1_has_its_own_remedy() {
        let cause = std::sync::Arc::new(io::Error::other("UnsupportedCertVersion"));
        let refusal = rustls::CertificateError::Other(rustls::OtherError(cause));
        let error = from_tls_error(&rustls::Error::InvalidCertificate(refusal));
        assert!(error.hint().contains("subjectAltName"), "{error}");
    }

    #[test]
    fn shortens_and_cleans_error_text() {
        let long = "x".repeat(5_000);
        for (body, expected) in [
            ("", "(no message)"),
            (" \n.", "(no message)"),
            (r#"{"detail":"A token is needed."}"#, "A token is needed"),
            (
                "<h1>502</h1>\n\u{1b}[31m\u{202e}gone",
                "<h1>502</h1> �[31m�gone",
            ),
            (long.as_str(), "x".repeat(200).as_str()),
        ] {
            assert_eq!(excerpt(body.as_bytes()), expected);
        }
    }
}
