//! Signs in at a controller: with OIDC, or with a legacy session. `sessions.rs` keeps the sessions.
//!
//! Signs in with OpenID Connect: the authorization code flow with PKCE, with the controller itself
//! as the provider. All requests go to one controller.

use std::time::{Duration, Instant};

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use http::header::{ACCEPT, HeaderName, HeaderValue};
use quorate_model::Secret;
use rand::Rng;
use serde::Deserialize;
use serde_json::json;
use sha2::{Digest, Sha256};
use url::Url;

use super::{
    answers::{DataEnvelope, ErrorBody, LegacySession, VersionInfo},
    version::Version,
};
use crate::{
    Login,
    http::{Call, Client, Reply, RequestError},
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
    Http(RequestError),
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
    if capabilities.any(|capability| capability == "OIDC_AUTH") {
        match sign_in_with_oidc(&client, &credentials, &url).await {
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
            RequestError::NeedsTls | RequestError::Redirected(_) => SignInError::Http(problem),
            RequestError::Status { status, .. } if status >= 500 => SignInError::Http(problem),
            _ => SignInError::NotOpenziti,
        });
    }
    let version_info: Result<DataEnvelope<VersionInfo>, RequestError> = reply.json();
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
        Some(RequestError::Denied { .. }) => {
            let reason = ErrorBody::of(&reply.body).map(|problem| problem.text());
            let reason = reason.filter(|text| !text.is_empty());
            Err(SignInError::Refused(
                reason.unwrap_or_else(|| "no reason given".to_owned()),
            ))
        }
        Some(RequestError::Status { status: 404, .. }) => Err(SignInError::NotOpenziti),
        Some(problem) => Err(SignInError::Http(problem)),
    }
}

/// Nothing listens here. The code is read from the redirect, which is not followed.
const CALLBACK: &str = "http://localhost:8080/auth/callback";
const CLIENT: &str = "native";
const REQUEST_ID: &str = "auth-request-id";
const SECOND_FACTOR: &str = "totp-required";
/// Timeout for each request.
const STEP: Duration = Duration::from_secs(5);
/// The maximum number of redirects in a row.
const HOPS: usize = 6;
/// Lifetime of an access token in seconds, if the controller does not report it.
const USUAL_OIDC_LIFE: u64 = 1_800;

/// The part of the OpenID provider metadata that Quorate uses.
#[derive(Deserialize)]
struct ProviderMetadata {
    authorization_endpoint: String,
    token_endpoint: String,
}

#[derive(Deserialize)]
struct Tokens {
    access_token: String,
    #[serde(default)]
    refresh_token: Option<String>,
    #[serde(default)]
    expires_in: Option<u64>,
}

/// One sign-in in progress.
struct SignInFlow<'a> {
    client: &'a Client,
    url: &'a Url,
    state: String,
    verifier: String,
}

/// The end of a chain of redirects.
enum RedirectEnd {
    /// A response that is not a redirect.
    Page(Reply),
    /// The redirect to the callback, which is not followed.
    Callback(Url),
}

/// Signs in at `url`.
pub(super) async fn sign_in_with_oidc(
    client: &Client,
    credentials: &Credentials,
    url: &Url,
) -> Result<Session, SignInError> {
    let metadata = metadata(client, url).await?;
    let flow = SignInFlow {
        client,
        url,
        state: random(),
        verifier: random(),
    };
    let request = flow.begin(&metadata).await?;
    let callback = flow.send_credentials(credentials, &request).await?;
    let code = flow.code(&callback)?;
    let fields = [
        ("grant_type", "authorization_code"),
        ("client_id", CLIENT),
        ("code", code.as_str()),
        ("code_verifier", flow.verifier.as_str()),
        ("redirect_uri", CALLBACK),
    ];
    tokens(client, url, &metadata, &fields).await
}

/// Exchanges a refresh token for a new access token.
pub(super) async fn renew_with_oidc(
    client: Client,
    url: Url,
    refresh: Secret,
) -> Result<Session, SignInError> {
    let metadata = metadata(&client, &url).await?;
    let fields = [
        ("grant_type", "refresh_token"),
        ("client_id", CLIENT),
        ("refresh_token", refresh.reveal()),
    ];
    let mut session = tokens(&client, &url, &metadata, &fields).await?;
    session.refresh = session.refresh.or(Some(refresh));
    Ok(session)
}

async fn metadata(client: &Client, url: &Url) -> Result<ProviderMetadata, SignInError> {
    let endpoint = api_url(url, "/oidc/.well-known/openid-configuration");
    let reply = as_json(client.get(&endpoint)).within(STEP).send().await;
    let reply = reply.map_err(SignInError::Http)?;
    refused(&reply)?;
    reply.json().map_err(|_| SignInError::NotOpenziti)
}

async fn tokens(
    client: &Client,
    url: &Url,
    metadata: &ProviderMetadata,
    fields: &[(&str, &str)],
) -> Result<Session, SignInError> {
    let endpoint = endpoint_url(url, &metadata.token_endpoint)?;
    let call = as_json(client.read_form(&endpoint, fields)).within(STEP);
    let reply = call.send().await.map_err(SignInError::Http)?;
    refused(&reply)?;
    let tokens: Tokens = reply.json().map_err(|_| SignInError::NotOpenziti)?;
    Ok(Session {
        kind: SessionKind::Oidc,
        token: Secret::new(tokens.access_token),
        refresh: tokens.refresh_token.map(Secret::new),
        issuer: url.clone(),
        made: Instant::now(),
        life: Duration::from_secs(tokens.expires_in.unwrap_or(USUAL_OIDC_LIFE)),
    })
}

impl SignInFlow<'_> {
    /// Requests authorization. The login page returns the ID of the request in a header.
    async fn begin(&self, metadata: &ProviderMetadata) -> Result<String, SignInError> {
        let mut endpoint = endpoint_url(self.url, &metadata.authorization_endpoint)?;
        let challenge = URL_SAFE_NO_PAD.encode(Sha256::digest(self.verifier.as_bytes()));
        endpoint
            .query_pairs_mut()
            .append_pair("client_id", CLIENT)
            .append_pair("response_type", "code")
            .append_pair("scope", "openid offline_access")
            .append_pair("state", &self.state)
            .append_pair("nonce", &random())
            .append_pair("code_challenge", &challenge)
            .append_pair("code_challenge_method", "S256")
            .append_pair("redirect_uri", CALLBACK);
        let first = as_json(self.client.get(&endpoint))
            .within(STEP)
            .send()
            .await;
        match self.follow(first.map_err(SignInError::Http)?).await? {
            RedirectEnd::Page(page) => {
                refused(&page)?;
                let request = page.header(REQUEST_ID).map(str::to_owned);
                request.ok_or(SignInError::NotOpenziti)
            }
            RedirectEnd::Callback(_) => Err(SignInError::NotOpenziti),
        }
    }

    /// Sends the credentials for the request.
    async fn send_credentials(
        &self,
        credentials: &Credentials,
        request: &str,
    ) -> Result<Url, SignInError> {
        let (method, mut fields) = match credentials {
            // All versions have this path; some also have another one for forms.
            Credentials::Password(login) => (
                "username",
                vec![
                    ("username", login.username.as_str()),
                    ("password", login.password.reveal()),
                ],
            ),
            Credentials::Certificate => ("cert", Vec::new()),
            Credentials::Missing => return Err(SignInError::Missing),
        };
        fields.push(("id", request));
        let endpoint = api_url(self.url, &format!("/oidc/login/{method}"));
        let first = as_json(self.client.read_form(&endpoint, &fields))
            .within(STEP)
            .send();
        match self.follow(first.await.map_err(SignInError::Http)?).await? {
            RedirectEnd::Callback(callback) => Ok(callback),
            RedirectEnd::Page(page) if page.status == 400 => Err(credentials_refused()),
            RedirectEnd::Page(page) => {
                refused(&page)?;
                // A page after the credentials either asks for a second factor or shows the form
                // again.
                Err(if needs_second_factor(&page) {
                    SignInError::SecondFactor
                } else {
                    credentials_refused()
                })
            }
        }
    }

    /// Follows redirects on this controller until one leads to the callback.
    async fn follow(&self, first: Reply) -> Result<RedirectEnd, SignInError> {
        let mut reply = first;
        for _ in 0..HOPS {
            if !(300..400).contains(&reply.status) {
                return Ok(RedirectEnd::Page(reply));
            }
            let target = reply.header("location").ok_or(SignInError::NotOpenziti)?;
            if target.starts_with(CALLBACK) {
                let callback = Url::parse(target).map_err(|_| SignInError::NotOpenziti)?;
                return Ok(RedirectEnd::Callback(callback));
            }
            let endpoint = self
                .url
                .join(target)
                .map_err(|_| SignInError::NotOpenziti)?;
            if endpoint.origin() != self.url.origin() {
                return Err(SignInError::Elsewhere);
            }
            let next = as_json(self.client.get(&endpoint))
                .within(STEP)
                .send()
                .await;
            reply = next.map_err(SignInError::Http)?;
        }
        Err(SignInError::Http(RequestError::Redirected(
            "itself".to_owned(),
        )))
    }

    fn code(&self, callback: &Url) -> Result<String, SignInError> {
        let field = |name: &str| {
            callback
                .query_pairs()
                .find(|(key, _)| key == name)
                .map(|(_, value)| value.into_owned())
        };
        if field("state").as_deref() != Some(self.state.as_str()) {
            return Err(SignInError::Elsewhere);
        }
        field("code").ok_or_else(|| {
            let why = field("error_description").or_else(|| field("error"));
            SignInError::Refused(
                why.unwrap_or_else(|| "there is no code in the response".to_owned()),
            )
        })
    }
}

fn credentials_refused() -> SignInError {
    SignInError::Refused("wrong credentials".to_owned())
}

fn needs_second_factor(page: &Reply) -> bool {
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Queries {
        auth_queries: Vec<serde_json::Value>,
    }
    let queries: Option<Queries> = page.json().ok();
    page.header(SECOND_FACTOR).is_some()
        || queries.is_some_and(|queries| !queries.auth_queries.is_empty())
}

/// Without this header some versions fail to choose a response format.
fn as_json(call: Call) -> Call {
    call.header(ACCEPT, HeaderValue::from_static("application/json"))
        .at_most(MAX_RESPONSE_BYTES)
}

/// The path of `endpoint` on the controller that is being called. It may report its endpoints with
/// another of its addresses.
fn endpoint_url(url: &Url, endpoint: &str) -> Result<Url, SignInError> {
    let named = Url::parse(endpoint).map_err(|_| SignInError::NotOpenziti)?;
    Ok(api_url(url, named.path()))
}

fn api_url(url: &Url, path: &str) -> Url {
    let mut endpoint = url.clone();
    endpoint.set_path(path);
    endpoint
}

/// 256 random bits as text.
fn random() -> String {
    let mut bytes = [0_u8; 32];
    rand::rng().fill(&mut bytes);
    URL_SAFE_NO_PAD.encode(bytes)
}
