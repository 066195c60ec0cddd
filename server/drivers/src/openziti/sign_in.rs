//! Signs in at a controller: with OIDC, or with a legacy session. `sessions.rs` keeps the sessions.

use std::time::{Duration, Instant};

use quorate_model::Secret;
use reqwest::header::HeaderName;
use serde_json::json;
use url::Url;

use super::{
    answers::{DataEnvelope, LegacySession, Problem, VersionInfo},
    oidc,
    version::Version,
};
use crate::{
    Login,
    http::{Call, Client, HttpError, Reply},
};

/// The header for a legacy session.
const ZT_SESSION: HeaderName = HeaderName::from_static("zt-session");
/// Timeout for a whole sign-in: with OIDC it takes six calls, and verifying a password is slow on
/// purpose.
pub(super) const WHOLE_SIGN_IN: Duration = Duration::from_secs(15);
/// Lifetime of a session in seconds, if the controller does not report it.
const USUAL_LIFE: u64 = 1_800;

/// How Quorate signs in.
#[derive(Clone, Debug)]
pub(super) enum Credentials {
    Password(Login),
    /// The client certificate of the TLS connection.
    Certificate,
    Missing,
}

#[derive(Clone, Debug)]
pub(super) struct Session {
    pub kind: SessionKind,
    pub token: Secret,
    /// Renews the session, if the controller supports that.
    pub refresh: Option<Secret>,
    /// The controller that created the session.
    pub issuer: Url,
    pub made: Instant,
    pub life: Duration,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SessionKind {
    Legacy,
    Oidc,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum SignInError {
    #[error("neither a user name with password nor a client certificate is configured")]
    Missing,
    #[error("{0}")]
    Http(HttpError),
    #[error("sign-in rejected: {0}")]
    Refused(String),
    #[error("the identity requires a second factor, which Quorate cannot provide")]
    SecondFactor,
    #[error("the response is not from an OpenZiti controller")]
    NotOpenziti,
    #[error("it runs {0}, but Quorate requires 1.4 or later")]
    TooOld(String),
    #[error("Quorate does not send passwords over plain HTTP")]
    NotTls,
    #[error("the controller redirects the sign-in to another address")]
    Elsewhere,
}

impl SignInError {
    /// Whether trying again soon is useless or harmful.
    pub const fn is_lasting(&self) -> bool {
        !matches!(self, Self::Http(_))
    }
}

impl Session {
    /// Adds the session to a request.
    pub fn sign(&self, call: Call) -> Call {
        match self.kind {
            SessionKind::Legacy => call.secret_header(ZT_SESSION, Some(&self.token)),
            SessionKind::Oidc => call.bearer(Some(&self.token)),
        }
    }

    pub fn has_ended(&self) -> bool {
        self.made.elapsed() >= self.life
    }

    /// Legacy sessions are extended whenever they are used. Tokens are renewed at half of their
    /// lifetime.
    pub fn is_due(&self) -> bool {
        self.kind == SessionKind::Oidc && self.made.elapsed() >= self.life / 2
    }
}

/// Signs in at `url`, with OIDC if it is supported.
pub(super) async fn sign_in(
    client: Client,
    credentials: Credentials,
    url: Url,
) -> Result<Session, SignInError> {
    let version_info = version(&client, &url, WHOLE_SIGN_IN / 3).await?;
    if Version::parse(&version_info.version).is_some_and(Version::is_too_old) {
        return Err(SignInError::TooOld(version_info.version));
    }
    if matches!(credentials, Credentials::Missing) {
        return Err(SignInError::Missing);
    }
    if url.scheme() != "https" {
        return Err(SignInError::NotTls);
    }
    let mut capabilities = version_info.capabilities.unwrap_or_default().into_iter();
    if capabilities.any(|it| it == "OIDC_AUTH") {
        match oidc::sign_in(&client, &credentials, &url).await {
            // OIDC is supported, but not at the address that Quorate uses. The legacy sign-in works
            // there too.
            Err(SignInError::NotOpenziti | SignInError::Elsewhere) => {}
            outcome => return outcome,
        }
    }
    legacy(&client, &credentials, &url).await
}

/// The maximum size of a response during a sign-in. Its content stays in memory, and a hostile member could
/// choose its size.
pub(super) const MAX_RESPONSE_BYTES: usize = 64 * 1024;

/// The version and capabilities of the controller at `url`. Requires no sign-in.
pub(super) async fn version(
    client: &Client,
    url: &Url,
    wait: Duration,
) -> Result<VersionInfo, SignInError> {
    let mut endpoint = url.clone();
    endpoint.set_path("/edge/management/v1/version");
    let call = client
        .get(&endpoint)
        .within(wait)
        .at_most(MAX_RESPONSE_BYTES);
    let reply = call.send().await.map_err(SignInError::Http)?;
    if let Some(problem) = reply.problem() {
        return Err(match problem {
            HttpError::NeedsTls | HttpError::Redirected(_) => SignInError::Http(problem),
            HttpError::Status { status, .. } if status >= 500 => SignInError::Http(problem),
            _ => SignInError::NotOpenziti,
        });
    }
    let version_info: Result<DataEnvelope<VersionInfo>, HttpError> = reply.json();
    version_info
        .map(|version_info| version_info.data)
        .map_err(|_| SignInError::NotOpenziti)
}

async fn legacy(
    client: &Client,
    credentials: &Credentials,
    url: &Url,
) -> Result<Session, SignInError> {
    let (method, body) = match credentials {
        Credentials::Password(login) => (
            "password",
            json!({ "username": login.username, "password": login.password.reveal() }),
        ),
        Credentials::Certificate => ("cert", json!({})),
        Credentials::Missing => return Err(SignInError::Missing),
    };
    let mut endpoint = url.clone();
    endpoint.set_path("/edge/management/v1/authenticate");
    endpoint.set_query(Some(&format!("method={method}")));
    let call = client.read_post(&endpoint, &body).within(WHOLE_SIGN_IN / 2);
    let call = call.at_most(MAX_RESPONSE_BYTES);
    let reply = call.send().await.map_err(SignInError::Http)?;
    refused(&reply)?;
    let session: DataEnvelope<LegacySession> =
        reply.json().map_err(|_| SignInError::NotOpenziti)?;
    let session = session.data;
    if session
        .auth_queries
        .is_some_and(|queries| !queries.is_empty())
    {
        return Err(SignInError::SecondFactor);
    }
    Ok(Session {
        kind: SessionKind::Legacy,
        token: Secret::new(session.token),
        refresh: None,
        issuer: url.clone(),
        made: Instant::now(),
        life: Duration::from_secs(session.expiration_seconds.unwrap_or(USUAL_LIFE)),
    })
}

/// Distinguishes refused credentials from other errors.
pub(super) fn refused(reply: &Reply) -> Result<(), SignInError> {
    match reply.problem() {
        None => Ok(()),
        Some(HttpError::Denied { .. }) => {
            let reason = Problem::of(&reply.body).map(|problem| problem.text());
            let reason = reason.filter(|text| !text.is_empty());
            Err(SignInError::Refused(
                reason.unwrap_or_else(|| "no reason given".to_owned()),
            ))
        }
        Some(HttpError::Status { status: 404, .. }) => Err(SignInError::NotOpenziti),
        Some(problem) => Err(SignInError::Http(problem)),
    }
}
