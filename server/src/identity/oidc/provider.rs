//! Direct requests to the provider: its discovery document, which is cached, tokens for a code or
//! a refresh token, and claims about the user. Responses are limited in size, redirects are not
//! followed, and nothing in them is logged.
//!
//! The document must name exactly this issuer, and its URLs must be as protected as the issuer's.
//! While the provider is unavailable, the last document stays valid for a day.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use quorate_model::{Secret, remote};
use reqwest::{
    Client, RequestBuilder, StatusCode,
    header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE},
};
use serde::Deserialize;
use serde_json::Value;
use tokio::sync::Mutex;
use url::{Url, form_urlencoded};

use super::{ClientRegistration, OFFLINE_ACCESS, OidcError};
use crate::identity::{KeyLocation, KeySource, KeyTimeouts, http, protected};

const REFRESH_AFTER: Duration = Duration::from_secs(60 * 60);
const VALID_FOR: Duration = Duration::from_secs(24 * 60 * 60);
/// Anonymous callers can start sign-ins: an unavailable provider is not called for each of them.
const MIN_INTERVAL: Duration = Duration::from_secs(2);

/// The settings of the provider that are needed.
#[derive(Debug)]
pub struct Provider {
    pub authorization: Url,
    pub token: Url,
    pub userinfo: Option<Url>,
    pub end_session: Option<Url>,
    pub keys: KeySource,
    jwks: Url,
    /// Whether it adds its issuer to every response (RFC 9207).
    pub names_itself: bool,
    /// Whether it accepts the client secret only in the body.
    pub secret_in_body: bool,
    pub offers_offline_access: bool,
    /// Whether it lists `refresh_token` as a grant type; `None` without such a list.
    pub has_refresh_grant: Option<bool>,
}

#[derive(Deserialize)]
struct DiscoveryDocument {
    issuer: String,
    authorization_endpoint: String,
    token_endpoint: String,
    jwks_uri: String,
    userinfo_endpoint: Option<String>,
    end_session_endpoint: Option<String>,
    token_endpoint_auth_methods_supported: Option<Vec<String>>,
    scopes_supported: Option<Vec<String>>,
    grant_types_supported: Option<Vec<String>>,
    #[serde(default)]
    authorization_response_iss_parameter_supported: bool,
}

#[derive(Debug)]
pub struct Discovery {
    issuer: String,
    address: Url,
    client: Client,
    /// Locked during a request.
    state: Mutex<DiscoveryCache>,
}

#[derive(Debug, Default)]
struct DiscoveryCache {
    known: Option<(Arc<Provider>, Instant)>,
    last_request: Option<Instant>,
    failure: Option<OidcError>,
}

impl Discovery {
    /// # Errors
    /// If the issuer is not a URL, or not a protected one.
    pub fn new(issuer: &str, client: Client) -> Result<Self, String> {
        let text = issuer.trim_end_matches('/');
        let address = Url::parse(&format!("{text}/.well-known/openid-configuration"))
            .ok()
            .filter(protected)
            .ok_or("the issuer has no https URL")?;
        Ok(Self {
            issuer: issuer.to_owned(),
            address,
            client,
            state: Mutex::default(),
        })
    }

    /// # Errors
    /// `Unreachable`, `OtherIssuer`, or `Malformed` if the document cannot be used.
    pub async fn provider(&self) -> Result<Arc<Provider>, OidcError> {
        let mut state = self.state.lock().await;
        let known = state.known.clone();
        if let Some((provider, read)) = &known
            && read.elapsed() < REFRESH_AFTER
        {
            return Ok(Arc::clone(provider));
        }
        let before = known.filter(|(_, read)| read.elapsed() < VALID_FOR);
        let before = before.map(|(provider, _)| provider);
        if state
            .last_request
            .is_some_and(|at| at.elapsed() < MIN_INTERVAL)
            && let Some(failure) = &state.failure
        {
            return before.ok_or(failure.clone());
        }
        state.last_request = Some(Instant::now());
        match self.read(before.as_deref()).await {
            Ok(provider) => {
                let provider = Arc::new(provider);
                state.known = Some((Arc::clone(&provider), Instant::now()));
                state.failure = None;
                Ok(provider)
            }
            Err(failure) => {
                tracing::warn!("cannot use the OpenID provider's discovery document: {failure}");
                // The pause starts now, because waiting for the timeout took longer than the pause.
                state.last_request = Some(Instant::now());
                state.failure = Some(failure.clone());
                before.ok_or(failure)
            }
        }
    }

    async fn read(&self, before: Option<&Provider>) -> Result<Provider, OidcError> {
        let request = self.client.get(self.address.clone());
        let (status, bytes) = fetch(request).await?;
        if !status.is_success() {
            return Err(OidcError::Unreachable(format!("discovery: {status}")));
        }
        let document: DiscoveryDocument =
            serde_json::from_slice(&bytes).map_err(|_| OidcError::Malformed)?;
        if document.issuer != self.issuer {
            return Err(OidcError::OtherIssuer);
        }
        let jwks = self.parse_url(&document.jwks_uri)?;
        let keys = match before.filter(|before| before.jwks == jwks) {
            Some(before) => before.keys.clone(),
            None => KeySource::new(KeyLocation::Url(jwks.clone()), KeyTimeouts::default())
                .map_err(OidcError::Unreachable)?,
        };
        let optional = |text: &Option<String>| text.as_deref().map(|text| self.parse_url(text));
        let scopes = document.scopes_supported.as_deref().unwrap_or_default();
        let grants = document.grant_types_supported.as_deref();
        Ok(Provider {
            has_refresh_grant: grants.map(|all| all.iter().any(|grant| grant == "refresh_token")),
            offers_offline_access: scopes.iter().any(|scope| scope == OFFLINE_ACCESS),
            authorization: self.parse_url(&document.authorization_endpoint)?,
            token: self.parse_url(&document.token_endpoint)?,
            userinfo: optional(&document.userinfo_endpoint).transpose()?,
            end_session: optional(&document.end_session_endpoint).transpose()?,
            keys,
            jwks,
            names_itself: document.authorization_response_iss_parameter_supported,
            secret_in_body: in_body(document.token_endpoint_auth_methods_supported.as_deref()),
        })
    }

    /// A URL in the document; with a protected issuer it must be protected as well.
    fn parse_url(&self, text: &str) -> Result<Url, OidcError> {
        let url = Url::parse(text).ok().filter(protected);
        url.filter(|url| url.scheme() == "https" || self.address.scheme() == "http")
            .ok_or(OidcError::Malformed)
    }
}

/// Without this field, the standard's default is HTTP Basic authentication.
fn in_body(methods: Option<&[String]>) -> bool {
    let takes = |name: &str| methods.is_none_or(|all| all.iter().any(|one| one == name));
    !takes("client_secret_basic") && takes("client_secret_post")
}

/// The errors with which providers refuse a refresh token or its user. Dex uses `invalid_request`. Other errors are
/// about Quorate's registration or the provider itself, and say nothing about the user.
const REFUSALS: [&str; 6] = [
    "invalid_grant",
    "invalid_request",
    "access_denied",
    "consent_required",
    "interaction_required",
    "login_required",
];

/// Only the refresh token is kept.
pub struct Tokens {
    pub id_token: Option<Secret>,
    pub access_token: Option<Secret>,
    pub refresh_token: Option<Secret>,
    /// Of the access token.
    pub life: Option<Duration>,
}

#[derive(Deserialize)]
struct TokenResponse {
    id_token: Option<String>,
    access_token: Option<String>,
    refresh_token: Option<String>,
    /// Some providers send a text.
    expires_in: Option<Value>,
}

#[derive(Deserialize)]
struct ErrorResponse {
    error: String,
}

/// Redeems a code for tokens.
pub async fn redeem(
    client: &Client,
    provider: &Provider,
    registration: &ClientRegistration,
    code: &str,
    verifier: &str,
    redirect: &str,
) -> Result<Tokens, OidcError> {
    let fields = [
        ("grant_type", "authorization_code"),
        ("code", code),
        ("redirect_uri", redirect),
        ("code_verifier", verifier),
    ];
    let request = token_request(client, provider, registration, &fields);
    let (status, bytes) = fetch(request).await?;
    if status.is_success() {
        return read_tokens(&bytes);
    }
    Err(match serde_json::from_slice::<ErrorResponse>(&bytes) {
        Ok(refused) => OidcError::Code(plain_code(&refused.error)),
        Err(_) => OidcError::Unreachable(format!("token endpoint: {status}")),
    })
}

/// Redeems a refresh token. Only the error `Refused` is a decision about the user.
pub async fn refresh(
    client: &Client,
    provider: &Provider,
    registration: &ClientRegistration,
    token: &Secret,
) -> Result<Tokens, OidcError> {
    let fields = [
        ("grant_type", "refresh_token"),
        ("refresh_token", token.reveal()),
    ];
    let request = token_request(client, provider, registration, &fields);
    let (status, bytes) = fetch(request).await?;
    if status.is_success() {
        return read_tokens(&bytes);
    }
    let response = serde_json::from_slice::<ErrorResponse>(&bytes);
    let code = response.map(|response| response.error).unwrap_or_default();
    Err(match REFUSALS.into_iter().find(|known| *known == code) {
        Some(known) if matches!(status.as_u16(), 400 | 401 | 403) => OidcError::Refused(known),
        _ => OidcError::Unreachable(format!("token endpoint: {status}, {}", plain_code(&code))),
    })
}

fn token_request(
    client: &Client,
    provider: &Provider,
    registration: &ClientRegistration,
    grant: &[(&str, &str)],
) -> RequestBuilder {
    let named_by_header = registration.secret.is_some() && !provider.secret_in_body;
    let mut fields: Vec<(&str, &str)> = grant.to_vec();
    if !named_by_header {
        fields.push(("client_id", &registration.client_id));
        let secret = registration.secret.as_ref().map(Secret::reveal);
        fields.extend(secret.map(|secret| ("client_secret", secret)));
    }
    let mut request = client
        .post(provider.token.clone())
        .header(CONTENT_TYPE, "application/x-www-form-urlencoded")
        .body(encoded(&fields));
    if named_by_header && let Some(secret) = &registration.secret {
        request = request.header(AUTHORIZATION, basic(&registration.client_id, secret));
    }
    request
}

fn read_tokens(bytes: &[u8]) -> Result<Tokens, OidcError> {
    let granted: TokenResponse = serde_json::from_slice(bytes).map_err(|_| OidcError::Malformed)?;
    let secret = |text: Option<String>| text.filter(|text| !text.is_empty()).map(Secret::new);
    let seconds = granted.expires_in.as_ref().and_then(Value::as_u64);
    Ok(Tokens {
        id_token: secret(granted.id_token),
        access_token: secret(granted.access_token),
        refresh_token: secret(granted.refresh_token),
        life: seconds.map(Duration::from_secs),
    })
}

/// The claims of the token's owner. The caller must check that the subject is the same.
pub async fn userinfo(client: &Client, url: &Url, token: &Secret) -> Result<Value, OidcError> {
    let request = client.get(url.clone()).bearer_auth(token.reveal());
    let (status, bytes) = fetch(request).await?;
    if !status.is_success() {
        return Err(OidcError::Unreachable(format!("userinfo: {status}")));
    }
    serde_json::from_slice(&bytes).map_err(|_| OidcError::Malformed)
}

/// Status and body of a response.
async fn fetch(request: RequestBuilder) -> Result<(StatusCode, Vec<u8>), OidcError> {
    // The error must not contain the URL, which may have secrets.
    let failed = |error: reqwest::Error| {
        let kind = if error.is_timeout() {
            "no response in time"
        } else if error.is_connect() {
            "cannot connect"
        } else {
            "the connection was interrupted"
        };
        OidcError::Unreachable(kind.to_owned())
    };
    let request = request.header(ACCEPT, "application/json");
    let mut response = request.send().await.map_err(failed)?;
    let most = quorate_limits::PROVIDER_RESPONSE_BYTES.most_usize();
    let body = http::body(&mut response, most).await.map_err(failed)?;
    let too_large = || OidcError::Unreachable("the response is too large".to_owned());
    Ok((response.status(), body.ok_or_else(too_large)?))
}

fn encoded(fields: &[(&str, &str)]) -> String {
    form_urlencoded::Serializer::new(String::new())
        .extend_pairs(fields)
        .finish()
}

/// RFC 6749, 2.3.1: id and secret are form-encoded before they are joined.
fn basic(name: &str, secret: &Secret) -> String {
    let encoded = |text: &str| form_urlencoded::byte_serialize(text.as_bytes()).collect::<String>();
    let joined = format!("{}:{}", encoded(name), encoded(secret.reveal()));
    format!("Basic {}", STANDARD.encode(joined))
}

/// The error code, if it is a known one; anything else is not repeated.
pub fn plain_code(code: &str) -> String {
    let known = remote::error_code(code).filter(|known| *known == code);
    known.unwrap_or("an unknown error").to_owned()
}
