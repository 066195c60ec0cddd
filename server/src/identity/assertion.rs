//! Mode `jwt-header`: the proxy signs the identity of the user.
//!
//! Algorithms, issuer, audience and keys come only from the configuration: whatever the assertion
//! says about its own key is ignored. Required claims must be present: an assertion without an
//! expiry is refused like an expired one.

use base64::{
    Engine as _,
    alphabet::URL_SAFE,
    engine::{
        DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig, general_purpose::URL_SAFE_NO_PAD,
    },
};
use quorate_model::{Assurance, AuthMethod};
use serde::Deserialize;
use serde_json::Value;

use super::{
    AssertedUser, IdentityError, IdentityHeaders, KeySource, MAX_GROUPS, Preset, is_valid_name,
    jwks::{Algorithm, Key},
};

/// Longest assertion, in bytes.
const MAX_LENGTH: usize = 16 * 1024;

/// AWS adds padding and includes it in the signature.
const PADDED: GeneralPurpose = GeneralPurpose::new(
    &URL_SAFE,
    GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
);

/// The required content of an assertion.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExpectedClaims {
    pub preset: Preset,
    /// The header that contains the assertion.
    pub header: String,
    pub issuer: String,
    pub audience: String,
    /// The load balancer (ARN) that must have signed, on AWS.
    pub signer: Option<String>,
    /// A claim's name, or a path to it like `/realm_access/roles`.
    pub groups_claim: String,
    /// How far clocks may differ, in seconds.
    pub leeway: u64,
}

#[derive(Debug)]
pub struct AssertionVerifier {
    pub expected: ExpectedClaims,
    pub keys: KeySource,
}

impl AssertionVerifier {
    pub(super) fn header(&self) -> &str {
        &self.expected.header
    }

    /// # Errors
    /// Why the assertion is not accepted.
    pub async fn known(
        &self,
        presented: &IdentityHeaders,
        now: u64,
    ) -> Result<Option<AssertedUser>, IdentityError> {
        let Some(text) = presented.one(&self.expected.header)? else {
            return Ok(None);
        };
        let Some(text) = self.strip_scheme(text) else {
            return Ok(None);
        };
        let token = self.expected.signed_token(text, &self.keys).await?;
        self.expected.person(&token, now).map(Some)
    }

    /// Without the scheme, if the header is `Authorization`. Quorate's own API tokens are not
    /// assertions.
    fn strip_scheme<'a>(&self, text: &'a str) -> Option<&'a str> {
        if self.expected.header != "authorization" {
            return Some(text);
        }
        let (scheme, token) = text.split_once(' ')?;
        let claims_identity = scheme.eq_ignore_ascii_case("bearer") && !token.starts_with("qt_");
        claims_identity.then_some(token)
    }
}

/// The header of the token, with only the fields that are checked. `alg` is compared with the
/// allowed algorithms and never selects one.
#[derive(Debug, Deserialize)]
pub(super) struct JwtHeader {
    alg: String,
    pub(super) kid: Option<String>,
    /// The type that the token claims to have.
    pub(super) typ: Option<String>,
    /// Critical extensions: none are supported.
    crit: Option<Value>,
    // On AWS, these are in the header instead of the claims.
    iss: Option<String>,
    client: Option<String>,
    signer: Option<String>,
    exp: Option<Value>,
}

pub(super) struct Jwt<'a> {
    message: &'a str,
    pub(super) head: JwtHeader,
    claims: Value,
    signed: Vec<u8>,
}

impl<'a> Jwt<'a> {
    pub(super) fn parse(text: &'a str, preset: Preset) -> Result<Self, IdentityError> {
        if text.len() > MAX_LENGTH {
            return Err(IdentityError::Malformed);
        }
        let decode = |part: &str| match preset {
            Preset::AwsAlb => PADDED.decode(part),
            _ => URL_SAFE_NO_PAD.decode(part),
        };
        let (message, signed) = text.rsplit_once('.').ok_or(IdentityError::Malformed)?;
        let (head, claims) = message.split_once('.').ok_or(IdentityError::Malformed)?;
        let head = decode(head).map_err(|_| IdentityError::Malformed)?;
        let claims = decode(claims).map_err(|_| IdentityError::Malformed)?;
        let signed = decode(signed).map_err(|_| IdentityError::Malformed)?;
        let head: JwtHeader =
            serde_json::from_slice(&head).map_err(|_| IdentityError::Malformed)?;
        let claims: Value =
            serde_json::from_slice(&claims).map_err(|_| IdentityError::Malformed)?;
        if head.crit.is_some() || !claims.is_object() {
            return Err(IdentityError::Malformed);
        }
        Ok(Self {
            message,
            head,
            claims,
            signed,
        })
    }

    pub(super) fn signed_by(
        &self,
        keys: &[Key],
        algorithm: Algorithm,
    ) -> Result<(), IdentityError> {
        let message = self.message.as_bytes();
        let by = |key: &Key| key.verifies(algorithm, message, &self.signed);
        keys.iter()
            .any(by)
            .then_some(())
            .ok_or(IdentityError::Signature)
    }

    pub(super) const fn claims(&self) -> &Value {
        &self.claims
    }

    pub(super) fn claim(&self, name: &str) -> Option<&Value> {
        self.claims.get(name)
    }

    pub(super) fn text(&self, claim: &str) -> Option<&str> {
        self.claims.get(claim)?.as_str()
    }

    fn is_for(&self, audience: &str) -> bool {
        match self.claims.get("aud") {
            Some(Value::String(one)) => one == audience,
            Some(Value::Array(several)) => several.iter().any(|one| one == audience),
            _ => false,
        }
    }
}

impl ExpectedClaims {
    /// A token with a valid signature by one of the issuer's keys.
    pub(super) async fn signed_token<'a>(
        &self,
        text: &'a str,
        keys: &KeySource,
    ) -> Result<Jwt<'a>, IdentityError> {
        let token = Jwt::parse(text, self.preset)?;
        let kid = token.head.kid.as_deref().ok_or(IdentityError::UnknownKey)?;
        let algorithm = self.algorithm(&token)?;
        token.signed_by(&keys.find(kid).await?, algorithm)?;
        Ok(token)
    }

    pub(super) fn algorithm(&self, token: &Jwt<'_>) -> Result<Algorithm, IdentityError> {
        Algorithm::parse(&token.head.alg)
            .filter(|algorithm| self.preset.facts().algorithms.contains(algorithm))
            .ok_or(IdentityError::Algorithm)
    }

    /// The identity in a token whose signature is valid.
    pub(super) fn person(&self, token: &Jwt<'_>, now: u64) -> Result<AssertedUser, IdentityError> {
        let exp = if self.preset == Preset::AwsAlb {
            self.check_aws_header(token)?;
            token.head.exp.as_ref()
        } else {
            self.check_issuer_and_audience(token)?;
            token.claims.get("exp")
        };
        let end = exp.and_then(seconds).ok_or(IdentityError::Incomplete)?;
        let until = end.saturating_add(self.leeway);
        if now >= until {
            return Err(IdentityError::Expired);
        }
        for begin in ["nbf", "iat"] {
            if let Some(begin) = token.claims.get(begin) {
                let begin = seconds(begin).ok_or(IdentityError::Malformed)?;
                if begin > now.saturating_add(self.leeway) {
                    return Err(IdentityError::NotYet);
                }
            }
        }
        let subject = token.text("sub").ok_or(IdentityError::Incomplete)?;
        if !is_valid_name(subject) {
            return Err(IdentityError::Malformed);
        }
        let names = names(&token.claims);
        Ok(AssertedUser {
            issuer: self.issuer.clone(),
            subject: subject.to_owned(),
            name: names.first().map_or(subject, String::as_str).to_owned(),
            names,
            groups: self.groups(&token.claims)?.unwrap_or_default(),
            means: AuthMethod::JwtHeader,
            assurance: Some(Assurance::Signed),
            until: Some(until),
        })
    }

    fn check_aws_header(&self, token: &Jwt<'_>) -> Result<(), IdentityError> {
        let head = &token.head;
        if head.signer.is_none() || head.signer != self.signer {
            return Err(IdentityError::Signer);
        }
        if head.iss.as_deref() != Some(self.issuer.as_str()) {
            return Err(IdentityError::Issuer);
        }
        if head.client.as_deref() != Some(self.audience.as_str()) {
            return Err(IdentityError::Audience);
        }
        Ok(())
    }

    pub(super) fn check_issuer_and_audience(&self, token: &Jwt<'_>) -> Result<(), IdentityError> {
        if token.text("iss") != Some(self.issuer.as_str()) {
            return Err(IdentityError::Issuer);
        }
        if !token.is_for(&self.audience) {
            return Err(IdentityError::Audience);
        }
        Ok(())
    }

    /// A list of texts, or a single text, which is one group whatever characters it contains;
    /// `None` if there is no groups claim.
    pub(super) fn groups(&self, claims: &Value) -> Result<Option<Vec<String>>, IdentityError> {
        let claim = if self.groups_claim.starts_with('/') {
            claims.pointer(&self.groups_claim)
        } else {
            claims.get(&self.groups_claim)
        };
        let groups: Vec<&str> = match claim {
            // Distributed claims (OpenID Connect Core 5.6.2) do not mean that there are no groups.
            None if claims
                .get("_claim_names")
                .is_some_and(|names| names.get(&self.groups_claim).is_some()) =>
            {
                return Err(IdentityError::Incomplete);
            }
            None | Some(Value::Null) => return Ok(None),
            Some(Value::String(one)) => vec![one],
            Some(Value::Array(several)) => several
                .iter()
                .map(|group| group.as_str().ok_or(IdentityError::Malformed))
                .collect::<Result<_, _>>()?,
            Some(_) => return Err(IdentityError::Malformed),
        };
        if groups.len() > MAX_GROUPS || !groups.iter().all(|group| is_valid_name(group)) {
            return Err(IdentityError::Malformed);
        }
        Ok(Some(groups.into_iter().map(str::to_owned).collect()))
    }
}

/// The email addresses and names in these claims. The first one is displayed.
pub(super) fn names(claims: &Value) -> Vec<String> {
    ["email", "preferred_username", "name", "upn", "username"]
        .into_iter()
        .filter_map(|claim| claims.get(claim)?.as_str())
        .filter(|name| is_valid_name(name))
        .map(str::to_owned)
        .collect()
}

/// A time in whole seconds since 1970; fractions are cut off.
pub(super) fn seconds(value: &Value) -> Option<u64> {
    let Value::Number(number) = value else {
        return None;
    };
    let text = number.to_string();
    let (whole, _) = text.split_once('.').unwrap_or((&text, ""));
    if text.contains(['e', 'E']) {
        return None;
    }
    whole.parse().ok()
}
