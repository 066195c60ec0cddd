//! Identities from a sign-on proxy in front of Quorate or from an OpenID provider.
//!
//! Exactly one mode is active. A proxy's assertion is evaluated for every request, and a session
//! adds nothing to it. A provider's claims are evaluated at sign-in and at each renewal. This
//! module does not depend on sessions, pages or clusters.

mod assertion;
#[doc(hidden)]
pub mod fuzzing;
mod headers;
mod http;
mod jwks;
mod keys;
mod oidc;
mod presets;
mod trusted_header;
mod trusted_proxies;
mod users;

use std::sync::Arc;

pub use assertion::{AssertionVerifier, ExpectedClaims};
use axum::http::{HeaderMap, StatusCode};
pub use headers::claims_identity;
pub use keys::{KeyLocation, KeySource, KeyTimeouts, protected};
pub use oidc::{
    CallbackQuery, ClientRegistration, Completed, Oidc, OidcError, ProviderUser, SignInAttempt,
    SignInRedirect, cookie_suffix,
};
pub use presets::{Preset, PresetFacts};
use quorate_control::{ReportedUser, RoleMapping};
use quorate_model::{Actor, Assurance, AuthMethod, is_control_or_bidi};
pub use trusted_header::{HeaderNames, TrustedHeaders};
pub use trusted_proxies::TrustedProxies;
pub use users::{own_user_ids, user_ids};

/// Maximum length of a subject, name or group, in bytes.
const MAX_TEXT: usize = 256;
/// The mode in which accounts in Quorate can sign in.
pub const LOCAL_MODE: &str = "local";
/// Maximum number of groups of a user.
const MAX_GROUPS: usize = 1_000;

/// An asserted user. Issuer and subject are the identity; everything else is an attribute.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AssertedUser {
    pub issuer: String,
    pub subject: String,
    pub name: String,
    /// All email addresses and names, starting with `name` unless that is the subject.
    pub names: Vec<String>,
    pub groups: Vec<String>,
    pub means: AuthMethod,
    /// How the proxy was authenticated.
    pub assurance: Option<Assurance>,
    /// When the assertion expires, in seconds since 1970; `None` if it does not say.
    pub until: Option<u64>,
}

impl AssertedUser {
    pub fn actor(&self) -> Actor {
        Actor {
            issuer: self.issuer.clone(),
            subject: self.subject.clone(),
            name: self.name.clone(),
            means: self.means,
        }
    }

    #[must_use]
    pub fn into_reported(self) -> ReportedUser {
        ReportedUser {
            actor: self.actor(),
            names: self.names,
            groups: self.groups,
        }
    }
}

/// Why an identity is not accepted. This text is audited, but never the received data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
pub enum IdentityError {
    #[error("an identity header was sent twice or in two spellings")]
    Ambiguous,
    #[error("an identity header or claim has an invalid value")]
    Malformed,
    #[error("identity headers came from an address that is not a trusted proxy")]
    UntrustedPeer,
    #[error("the proxy's secret was missing or wrong")]
    WrongSecret,
    #[error("the proxy has no client certificate, or one with another name")]
    Certificate,
    #[error("the process that connected to the socket does not belong to the proxy")]
    Process,
    #[error("the JWT is signed with an algorithm that is not allowed")]
    Algorithm,
    #[error("the JWT is signed with a key that the issuer does not have")]
    UnknownKey,
    #[error("the signature of the JWT is wrong")]
    Signature,
    #[error("the JWT is from another issuer")]
    Issuer,
    #[error("the JWT is for another audience")]
    Audience,
    #[error("the JWT was signed by another load balancer")]
    Signer,
    #[error("the JWT lacks a required claim")]
    Incomplete,
    #[error("the response belongs to another user")]
    Subject,
    #[error("the JWT has expired")]
    Expired,
    #[error("the JWT is not valid yet")]
    NotYet,
    #[error("the keys of the issuer cannot be read")]
    NoKeys,
}

impl IdentityError {
    #[must_use]
    pub const fn status(self) -> StatusCode {
        match self {
            Self::Ambiguous | Self::Malformed => StatusCode::BAD_REQUEST,
            Self::UntrustedPeer | Self::WrongSecret | Self::Certificate | Self::Process => {
                StatusCode::FORBIDDEN
            }
            Self::NoKeys => StatusCode::SERVICE_UNAVAILABLE,
            _ => StatusCode::UNAUTHORIZED,
        }
    }
}

/// The active mode, with its settings.
#[derive(Debug, Default)]
pub enum Identity {
    /// Local accounts.
    #[default]
    Local,
    Proxied(Box<SignOnProxy>),
    /// Quorate itself signs users in at an OpenID provider.
    Oidc(Arc<Oidc>),
    /// Only one-time links that were created on this machine: the mode of the break-glass socket,
    /// whatever the mode elsewhere.
    BreakGlass,
}

#[derive(Debug)]
pub struct SignOnProxy {
    pub assertion_source: AssertionSource,
    pub rules: RoleMapping,
    /// Where the proxy signs users out: a path on Quorate's own host.
    pub sign_out: Option<String>,
}

/// How the proxy asserts an identity.
#[derive(Debug)]
pub enum AssertionSource {
    Headers(TrustedHeaders),
    Assertion(AssertionVerifier),
}

impl Identity {
    #[must_use]
    pub const fn proxied(&self) -> Option<&SignOnProxy> {
        match self {
            Self::Local | Self::Oidc(_) | Self::BreakGlass => None,
            Self::Proxied(proxied) => Some(proxied),
        }
    }

    #[must_use]
    pub fn oidc(&self) -> Option<&Oidc> {
        match self {
            Self::Oidc(oidc) => Some(oidc.as_ref()),
            Self::Local | Self::Proxied(_) | Self::BreakGlass => None,
        }
    }

    /// The addresses of the proxies that may assert identities, if they are restricted.
    #[must_use]
    pub fn trusted_proxies(&self) -> Option<&TrustedProxies> {
        match &self.proxied()?.assertion_source {
            AssertionSource::Headers(trusted) => trusted.peers.as_ref(),
            AssertionSource::Assertion(_) => None,
        }
    }

    /// The value of `identity.mode` in the configuration.
    #[must_use]
    pub fn mode_name(&self) -> &'static str {
        match self {
            Self::Local | Self::BreakGlass => LOCAL_MODE,
            Self::Proxied(proxied) => match proxied.assertion_source {
                AssertionSource::Headers(_) => "trusted-header",
                AssertionSource::Assertion(_) => "jwt-header",
            },
            Self::Oidc(_) => "oidc",
        }
    }

    /// The role mapping; `None` if each account has its own roles.
    #[must_use]
    pub fn role_mapping(&self) -> Option<&RoleMapping> {
        let rules = self.proxied().map(|proxied| &proxied.rules);
        rules.or_else(|| self.oidc().map(Oidc::rules))
    }

    /// Removes the headers of the active mode from a request. No later code sees any header that
    /// claims an identity.
    pub fn take(&self, headers: &mut HeaderMap, by: PeerCredentials) -> IdentityHeaders {
        let names = self.proxied().map(SignOnProxy::names).unwrap_or_default();
        headers::take(headers, &names, by)
    }
}

impl SignOnProxy {
    fn names(&self) -> Vec<&str> {
        match &self.assertion_source {
            AssertionSource::Headers(trusted) => trusted.header_names(),
            AssertionSource::Assertion(assertions) => vec![assertions.header()],
        }
    }

    /// The asserted user at `now` (seconds since 1970); `None` if there is none.
    ///
    /// # Errors
    /// Why the identity is not accepted.
    pub async fn known(
        &self,
        presented: &IdentityHeaders,
        peer: Option<&str>,
        now: u64,
    ) -> Result<Option<AssertedUser>, IdentityError> {
        match &self.assertion_source {
            AssertionSource::Headers(trusted) => trusted.known(presented, peer),
            AssertionSource::Assertion(assertions) => assertions.known(presented, now).await,
        }
    }
}

/// The credentials of a connection's peer, verified by the system or by TLS.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum PeerCredentials {
    #[default]
    Nothing,
    /// A client certificate that the configured authority has signed: its DNS names and URIs.
    Certificate(Vec<String>),
    /// A process on this machine, through a Unix socket.
    Process { user: u32 },
}

/// The identity headers of a request and the peer that sent them; kept while a stream is open.
#[derive(Clone, Default)]
pub struct IdentityHeaders {
    headers: HeaderMap,
    by: PeerCredentials,
}

impl std::fmt::Debug for IdentityHeaders {
    /// Only the header names: anyone who reads an assertion could use it until it expires.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_set().entries(self.headers.keys()).finish()
    }
}

/// Whether a text can be a name: not empty, not too long, and without control or bidi characters,
/// which could affect a terminal or a log.
fn is_valid_name(text: &str) -> bool {
    !text.is_empty()
        && text.len() <= MAX_TEXT
        && text.trim() == text
        && !text.contains(is_control_or_bidi)
}

/// The address itself, or the /64 network of an IPv6 address: its owner usually has all of them.
#[must_use]
pub fn network(address: &str) -> String {
    match address.parse::<std::net::Ipv6Addr>() {
        Ok(address) => format!("{:x}/64", u128::from(address) >> 64),
        Err(_) => address.to_owned(),
    }
}
