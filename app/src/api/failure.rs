//! The error of every server function: a complete [`Problem`] for the browser.

use quorate_model::Problem;
use serde::{Deserialize, Serialize};
use server_fn::{
    codec::JsonEncoding,
    error::{FromServerFnError, ServerFnErrorErr},
};

use crate::words::actions as words;

/// A [`Problem`] as a server function's error. It serializes like `application/problem+json`, so
/// the page also understands the response of a middleware in front of the function.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct RequestFailure(pub Problem);

/// The error code for a request without a response. The server may have received it.
pub const CONSOLE_UNREACHABLE: &str = "console-unreachable";
/// The error code for a response that is not from Quorate, for example a sign-on proxy's page.
const RESPONSE_NOT_UNDERSTOOD: &str = "answer-not-understood";
/// The error code for a request without a session.
pub const NOT_SIGNED_IN: &str = "not-signed-in";

impl RequestFailure {
    #[must_use]
    pub fn not_signed_in() -> Self {
        Self(Problem::new(
            401,
            NOT_SIGNED_IN,
            words::NOT_SIGNED_IN,
            words::NOT_SIGNED_IN_HINT,
        ))
    }

    /// Whether the request may have succeeded although no response arrived.
    #[must_use]
    pub fn is_unanswered(&self) -> bool {
        self.0.code == CONSOLE_UNREACHABLE
    }

    /// Whether it is still unknown if a submission was recorded. After an earlier attempt without a result
    /// (`was_lost`), only the refusals that follow the search for that attempt settle it.
    #[must_use]
    pub fn leaves_open(&self, was_lost: bool) -> bool {
        let is_decided = matches!(
            self.0.code.as_str(),
            "cluster-moved"
                | "refused"
                | "address-not-allowed"
                | "step-up-needed"
                | "audit-unavailable"
        );
        !is_decided && (was_lost || self.0.status >= 500)
    }

    /// Opens the page that verifies the user's identity and then repeats the request. Returns false
    /// if the failure does not ask for that.
    #[must_use]
    pub fn open_step_up(&self) -> bool {
        if let Some(url) = &self.0.step_up {
            let _elsewhere = leptos::prelude::window().location().set_href(url);
        }
        self.0.step_up.is_some()
    }
}

impl std::fmt::Display for RequestFailure {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0.title)
    }
}

impl std::error::Error for RequestFailure {}

impl FromServerFnError for RequestFailure {
    type Encoder = JsonEncoding;

    // The library's own texts may quote the request, so none of them is shown.
    fn from_server_fn_error(error: ServerFnErrorErr) -> Self {
        let (status, code, (title, hint)) = match error {
            ServerFnErrorErr::Request(_) => (503, CONSOLE_UNREACHABLE, words::CONSOLE_UNREACHABLE),
            ServerFnErrorErr::Args(_) | ServerFnErrorErr::MissingArg(_) => {
                (400, "malformed", words::MALFORMED)
            }
            // On the server the request could not be deserialized; in the browser, the response.
            ServerFnErrorErr::Deserialization(_) if cfg!(feature = "ssr") => {
                (400, "malformed", words::MALFORMED)
            }
            ServerFnErrorErr::Deserialization(_) => {
                (502, RESPONSE_NOT_UNDERSTOOD, words::ANSWER_NOT_UNDERSTOOD)
            }
            ServerFnErrorErr::Registration(_)
            | ServerFnErrorErr::UnsupportedRequestMethod(_)
            | ServerFnErrorErr::ServerError(_)
            | ServerFnErrorErr::MiddlewareError(_)
            | ServerFnErrorErr::Serialization(_)
            | ServerFnErrorErr::Response(_) => (500, "internal", words::INTERNAL),
        };
        #[cfg(feature = "hydrate")]
        if matches!(code, CONSOLE_UNREACHABLE | RESPONSE_NOT_UNDERSTOOD) {
            crate::stream::check_proxy_session();
        }
        let failure = Self(Problem::new(status, code, title, hint));
        #[cfg(feature = "ssr")]
        let failure = with_status(failure);
        failure
    }
}

/// Gives the HTTP response the status of the problem.
#[cfg(feature = "ssr")]
pub(super) fn with_status(failure: RequestFailure) -> RequestFailure {
    use axum::http::StatusCode;
    use leptos::prelude::use_context;
    use leptos_axum::ResponseOptions;

    if let (Some(options), Ok(status)) = (
        use_context::<ResponseOptions>(),
        StatusCode::from_u16(failure.0.status),
    ) {
        options.set_status(status);
    }
    failure
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use quorate_model::{Axis, Check, Level, ReasonCode};

    use super::*;

    #[test]
    fn problem_reaches_browser_with_checks_and_differences() {
        let mut problem = Problem::new(409, "cluster-moved", "It moved.", "Review again.");
        problem.request_id = "r-1".to_owned();
        problem.moved = vec!["n2 leads now.".to_owned()];
        problem.checks = vec![Check {
            code: ReasonCode::EvenVoters,
            level: Level::Warn,
            axis: Axis::Availability,
            text: "Even.".to_owned(),
            subject: None,
        }];
        let failure = RequestFailure(problem);
        assert_eq!(RequestFailure::de(failure.ser()), failure);
    }

    #[test]
    fn middleware_problem_document_is_parsed() {
        let body = br#"{"type":"about:blank","status":403,"code":"cross-site","title":"No.","hint":"Reload."}"#;
        let failure = RequestFailure::de(body.to_vec().into());
        assert_eq!(
            (failure.0.status, failure.0.code.as_str()),
            (403, "cross-site")
        );
    }

    #[cfg(feature = "ssr")]
    #[test]
    fn unreadable_body_is_a_client_error() {
        let error = ServerFnErrorErr::Deserialization("key must be a string".to_owned());
        let failure = RequestFailure::from_server_fn_error(error);
        assert_eq!(
            (failure.0.status, failure.0.code.as_str()),
            (400, "malformed")
        );
    }

    #[test]
    fn errors_never_quote_the_request() {
        let failure =
            RequestFailure::from_server_fn_error(ServerFnErrorErr::Args("hunter2".to_owned()));
        assert!(!serde_json::to_string(&failure).unwrap().contains("hunter2"));
    }
}
