//! Checks an ID token: issued for Quorate, and for this particular sign-in.

use quorate_model::Secret;
use serde_json::Value;
use subtle::ConstantTimeEq as _;

use super::{OidcError, ProviderUser};
use crate::identity::{
    ExpectedClaims, IdentityError, KeySource,
    assertion::{Jwt, names},
    is_valid_name,
};

/// The accepted claims of a token.
pub struct VerifiedToken {
    pub person: ProviderUser,
    /// Whether there was a groups claim.
    pub has_groups: bool,
    /// Email addresses and names in addition to the subject.
    pub names: Vec<String>,
    /// When the user was authenticated, in seconds since 1970.
    pub auth_time: Option<u64>,
    /// The strength of the authentication.
    pub acr: Option<String>,
}

/// `nonce` is `None` for a renewal, whose token needs none.
pub async fn verify(
    text: &Secret,
    expected: &ExpectedClaims,
    keys: &KeySource,
    nonce: Option<&str>,
    now: u64,
) -> Result<VerifiedToken, OidcError> {
    let token = expected.signed_token(text.reveal(), keys).await?;
    let known = expected.person(&token, now)?;
    // Logout tokens of the same provider have the same audience.
    let plain_type = token.head.typ.as_deref().is_none_or(|typ| typ == "JWT");
    if !plain_type || token.claim("events").is_some() {
        return Err(OidcError::Kind);
    }
    if token.claim("iat").is_none() {
        return Err(IdentityError::Incomplete.into());
    }
    let received = token.text("nonce").unwrap_or_default();
    let is_same = |nonce: &str| bool::from(received.as_bytes().ct_eq(nonce.as_bytes()));
    if !nonce.is_none_or(is_same) {
        return Err(OidcError::Nonce);
    }
    check_authorized_party(&token, &expected.audience)?;
    let sid = token.text("sid").filter(|sid| is_valid_name(sid));
    Ok(VerifiedToken {
        has_groups: expected.groups(token.claims())?.is_some(),
        names: known.names,
        auth_time: token.claim("auth_time").and_then(Value::as_u64),
        acr: token
            .text("acr")
            .filter(|acr| is_valid_name(acr))
            .map(str::to_owned),
        person: ProviderUser {
            issuer: known.issuer,
            subject: known.subject,
            name: known.name,
            groups: known.groups,
            sid: sid.map(str::to_owned),
            until: known.until.ok_or(IdentityError::Incomplete)?,
        },
    })
}

/// Requires that the token is only for this client, or was requested by it.
fn check_authorized_party(token: &Jwt<'_>, client: &str) -> Result<(), OidcError> {
    let alone = match token.claim("aud") {
        Some(Value::Array(several)) => several.len() == 1,
        _ => true,
    };
    match token.claim("azp") {
        Some(Value::String(check_authorized_party)) if check_authorized_party == client => Ok(()),
        None if alone => Ok(()),
        _ => Err(OidcError::Party),
    }
}

impl VerifiedToken {
    /// Adds claims from the userinfo endpoint that a minimal ID token does not contain.
    pub fn add(&mut self, claims: &Value, expected: &ExpectedClaims) -> Result<(), OidcError> {
        if !self.has_groups {
            self.person.groups = expected.groups(claims)?.unwrap_or_default();
        }
        self.names.extend(names(claims));
        if let Some(name) = self.names.first() {
            self.person.name.clone_from(name);
        }
        Ok(())
    }
}
