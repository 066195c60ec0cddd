//! Direct requests to the provider: tokens for a code, and claims about the user. Responses are
//! limited in size, redirects are not followed, and nothing in them is logged.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use quorate_model::{Secret, remote};
use reqwest::{
    Client, RequestBuilder, StatusCode,
    header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE},
};
use serde::Deserialize;
use serde_json::Value;
use url::{Url, form_urlencoded};

use super::{ClientRegistration, OidcError, discovery::Provider};
use crate::identity::http;

/// Maximum size of a response, in bytes.
const MAX_SIZE: usize = 256 * 1024;

/// Dropped as soon as they are evaluated.
pub struct Tokens {
    pub id_token: Secret,
    pub access_token: Option<Secret>,
}

#[derive(Deserialize)]
struct TokenResponse {
    id_token: Option<String>,
    access_token: Option<String>,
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
    let named_by_header = registration.secret.is_some() && !provider.secret_in_body;
    let mut fields = vec![
        ("grant_type", "authorization_code"),
        ("code", code),
        ("redirect_uri", redirect),
        ("code_verifier", verifier),
    ];
    if !named_by_header {
        fields.push(("client_id", &registration.client_id));
        let secret = registration.secret.as_ref().map(Secret::reveal);
        fields.extend(secret.map(|secret| ("client_secret", secret)));
    }
    let mut request = client
        .post(provider.token.clone())
        .header(CONTENT_TYPE, "application/x-www-form-urlencoded")
        .body(encoded(&fields));
    if let (Some(secret), true) = (&registration.secret, named_by_header) {
        request = request.header(AUTHORIZATION, basic(&registration.client_id, secret));
    }
    let (status, bytes) = answer(request).await?;
    if !status.is_success() {
        let refused = serde_json::from_slice::<ErrorResponse>(&bytes);
        return Err(match refused {
            Ok(refused) => OidcError::Code(plain_code(&refused.error)),
            Err(_) => OidcError::Unreachable(format!("token endpoint: {status}")),
        });
    }
    let granted: TokenResponse =
        serde_json::from_slice(&bytes).map_err(|_| OidcError::Malformed)?;
    Ok(Tokens {
        id_token: Secret::new(granted.id_token.ok_or(OidcError::Malformed)?),
        access_token: granted.access_token.map(Secret::new),
    })
}

/// The claims of the token's owner. The caller must check that the subject is the same.
pub async fn userinfo(client: &Client, url: &Url, token: &Secret) -> Result<Value, OidcError> {
    let request = client.get(url.clone()).bearer_auth(token.reveal());
    let (status, bytes) = answer(request).await?;
    if !status.is_success() {
        return Err(OidcError::Unreachable(format!("userinfo: {status}")));
    }
    serde_json::from_slice(&bytes).map_err(|_| OidcError::Malformed)
}

/// Status and body of a response.
pub async fn answer(request: RequestBuilder) -> Result<(StatusCode, Vec<u8>), OidcError> {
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
    let body = http::body(&mut response, MAX_SIZE).await.map_err(failed)?;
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
