//! Why a command has failed: its message, its exit code, and whether a wait goes on.

use quorate_api::client::ClientError;
use quorate_domain::text;
use quorate_model::Problem;
use reqwest::StatusCode;

use crate::{connection::api_token, exit::Exit, output};

#[derive(Debug)]
pub enum CtlError {
    /// Quorate rejected the request.
    Problem(Box<Problem>),
    /// The request was not sent.
    NotSent(String),
    /// The request was sent, but there was no response.
    NoResponse(String),
    /// Work is still open, and `command` goes on with it.
    Unfinished { text: String, command: String },
    /// Anything else, with its exit code.
    Ended(Exit, String),
}

impl From<ClientError> for CtlError {
    fn from(error: ClientError) -> Self {
        match error {
            ClientError::Problem(problem) => Self::Problem(problem),
            ClientError::NotSent(cause) => Self::NotSent(chain(cause)),
            ClientError::NoResponse(_) | ClientError::Incomplete(_) => {
                Self::NoResponse(chain(error))
            }
            ClientError::NotQuorate(status) => not_quorate(status),
            ClientError::Unreadable(_) => Self::Ended(Exit::Failed, error.to_string()),
            ClientError::InvalidUrl | ClientError::Authorities(_) | ClientError::InvalidName(_) => {
                Self::Ended(Exit::Usage, error.to_string())
            }
        }
    }
}

impl CtlError {
    /// For a request that changes something. It has succeeded even if its response is unreadable.
    pub(crate) fn of_change(error: ClientError) -> Self {
        match error {
            ClientError::Unreadable(_) => Self::Ended(
                Exit::OutcomeUnknown,
                format!(
                    "the server has accepted the request, so do not repeat it; but {error} to see the result"
                ),
            ),
            other => other.into(),
        }
    }

    /// Prints the error to stderr.
    pub fn print(&self) -> Exit {
        match self {
            Self::Problem(problem) => print_problem(problem),
            Self::NotSent(text) => {
                print_cause(&format!("cannot connect: {text}"));
                output::print_error(if has_unknown_authority(text) {
                    "quorate: set QUORATE_CA_FILE to the certificate of the authority that signed the server's certificate"
                } else if api_token().is_some() {
                    "quorate: check that the server is running at this URL; QUORATE_TOKEN goes to QUORATE_URL, not to the server of a login"
                } else {
                    "quorate: check that the server is running at this URL; `quorate login URL` or QUORATE_URL selects another"
                });
            }
            Self::Unfinished { text, command } => {
                print_cause(text);
                output::print_error(format!("  {command}"));
            }
            Self::NoResponse(text) | Self::Ended(_, text) => print_cause(text),
        }
        self.exit()
    }

    /// For a request that may have arrived: `list` is the command that shows whether it did.
    pub fn or_unknown(self, list: &str) -> Self {
        let cause = match self {
            Self::NoResponse(text) => text,
            // The work of a request can go on after its time limit, and a lost commit may have succeeded.
            Self::Problem(problem)
                if problem.status == 504 || problem.code == "store-unavailable" =>
            {
                problem.title.trim_end_matches('.').to_owned()
            }
            other => return other,
        };
        Self::Ended(
            Exit::OutcomeUnknown,
            format!("{cause}; run `quorate ctl {list}` before you try again"),
        )
    }

    /// The cause, if the server is away as it is during a restart or a failover. Every wait goes on then.
    pub fn outage(&self) -> Option<&str> {
        match self {
            // The server is there, and waiting does not make its certificate trusted.
            Self::NotSent(cause) if cause.contains("invalid peer certificate") => None,
            Self::NotSent(cause) | Self::NoResponse(cause) => Some(cause.as_str()),
            // A server that stops closes its database while it still answers.
            Self::Problem(problem)
                if problem.status == 504 || problem.code == "store-unavailable" =>
            {
                Some(problem.title.as_str())
            }
            Self::Problem(problem) if self.is_unprocessed() => Some(problem.title.as_str()),
            Self::Problem(_) | Self::Unfinished { .. } | Self::Ended(..) => None,
        }
    }

    /// Whether it is certain that no active instance has seen the request.
    pub fn is_unprocessed(&self) -> bool {
        match self {
            Self::NotSent(_) => true,
            Self::Problem(problem) => matches!(problem.code.as_str(), "standby" | "database-down"),
            Self::NoResponse(_) | Self::Unfinished { .. } | Self::Ended(..) => false,
        }
    }

    fn exit(&self) -> Exit {
        match self {
            Self::Problem(problem) => exit_of(problem),
            Self::NotSent(_) | Self::NoResponse(_) => Exit::NobodyAnswered,
            Self::Unfinished { .. } => Exit::Failed,
            Self::Ended(exit, _) => *exit,
        }
    }
}

fn exit_of(problem: &Problem) -> Exit {
    match (problem.status, problem.code.as_str()) {
        (401 | 403, _) => Exit::NotAllowed,
        (409, "cluster-moved") => Exit::Moved,
        (422, _) => Exit::Refused,
        (400 | 413 | 415, _) => Exit::Usage,
        (502..=504, code) if code != "audit-unavailable" => Exit::NobodyAnswered,
        _ => Exit::Failed,
    }
}

/// macOS verifies certificates itself. If the server sends its root too, it reports only the code of `errSecNotTrusted`.
fn has_unknown_authority(cause: &str) -> bool {
    cause.contains("UnknownIssuer") || cause.contains(": -67843")
}

/// On one line, because it may quote the server.
fn print_cause(text: &str) {
    output::print_failure(&output::plain(text));
}

fn print_problem(problem: &Problem) {
    print_cause(&format!("{} [{}]", problem.title, problem.code));
    if let Some(detail) = &problem.detail {
        output::print_error(format!("  {detail}"));
    }
    for check in problem
        .checks
        .iter()
        .filter(|check| check.text != problem.title)
    {
        output::print_error(format!(
            "  {}: {}",
            text::level_label(check.level),
            check.text
        ));
    }
    for moved in &problem.moved {
        output::print_error(format!("  {moved}"));
    }
    output::print_error(format!("  {}", problem.hint));
    if !problem.request_id.is_empty() {
        output::print_error(format!("  request {}", problem.request_id));
    }
}

fn not_quorate(status: StatusCode) -> CtlError {
    // The request may have reached Quorate before the proxy lost the connection.
    if matches!(status.as_u16(), 502..=504) {
        return CtlError::NoResponse(format!(
            "a proxy answered with status {} instead of Quorate; check that Quorate is running",
            status.as_u16()
        ));
    }
    CtlError::Ended(
        Exit::Failed,
        format!(
            "the response (status {}) is not from Quorate; check QUORATE_URL or the URL of `quorate login`, and that a sign-on proxy lets /api/v1/ pass",
            status.as_u16()
        ),
    )
}

/// An error with its causes, in one line.
fn chain(error: impl Into<anyhow::Error>) -> String {
    format!("{:#}", error.into())
}

#[cfg(test)]
mod tests {
    use super::CtlError;

    #[test]
    fn untrusted_certificate_is_no_outage() {
        let failure = |cause: &dyn std::fmt::Display| {
            CtlError::NotSent(format!("client error (Connect): {cause}"))
        };
        let untrusted = rustls::Error::InvalidCertificate(rustls::CertificateError::UnknownIssuer);
        assert_eq!(failure(&untrusted).outage(), None);
        assert!(failure(&"Connection refused").outage().is_some());
    }
}
