//! Mode `oidc`: Quorate is a client of one OpenID provider and signs users in there itself, with
//! the authorization code flow and PKCE.
//!
//! The configuration sets the provider's issuer; everything else comes from its discovery document.
//! A sign-in is bound to the browser that started it and valid for one response. Only the identity,
//! the groups and the refresh token are kept; other tokens are dropped after they are read. This module
//! does not depend on sessions, pages or clusters.
//!
//! It uses the existing verification of signed assertions. An OpenID client library would add a
//! second implementation of signatures, and states, browsers and sign-outs would still have to be
//! checked here.

mod attempts;
mod id_token;
mod logout;
mod provider;
mod renewal;

use std::{
    sync::atomic::{AtomicBool, Ordering::Relaxed},
    time::{Duration, Instant},
};

pub use attempts::{SignInAttempt, SignInRedirect, cookie_suffix};
use quorate_control::{ProviderSignOut, RefreshToken, ReportedUser, RoleMapping};
use quorate_model::{Actor, AuthMethod, Secret};
use reqwest::Client;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use url::Url;

use self::{
    attempts::Attempts,
    logout::{RecentSignOuts, UsedLogoutTokens},
    provider::{Discovery, Provider, Tokens},
};
use super::{ExpectedClaims, Preset, http};
use crate::identity::IdentityError;

/// Timeout of a request to the provider.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a user may take at the provider.
const ATTEMPT_LIFE: Duration = Duration::from_secs(10 * 60);
/// Maximum length of a code, in bytes.
const CODE_LONGEST: usize = 4 * 1024;
/// The scope for a refresh token that outlasts the user's session at the provider. Many providers issue none
/// without it.
const OFFLINE_ACCESS: &str = "offline_access";

/// Quorate's registration at the provider.
#[derive(Clone, Debug)]
pub struct ClientRegistration {
    /// Exactly as the provider writes it.
    pub issuer: String,
    pub client_id: String,
    /// `None` for a public client, which only has PKCE.
    pub secret: Option<Secret>,
    pub scopes: Vec<String>,
    pub groups_claim: String,
    /// How far clocks may differ, in seconds.
    pub leeway: u64,
    /// The provider's display name.
    pub name: String,
    pub rules: RoleMapping,
}

/// The query of the provider's redirect back to Quorate.
#[derive(Clone, Debug, Default, Deserialize)]
pub struct CallbackQuery {
    pub state: Option<String>,
    pub code: Option<String>,
    pub iss: Option<String>,
    pub error: Option<String>,
}

/// The provider's claims about a user at sign-in; stored in the session.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProviderUser {
    pub issuer: String,
    pub subject: String,
    pub name: String,
    pub groups: Vec<String>,
    /// The id of the session at the provider, if there is one.
    pub sid: Option<String>,
    /// When the ID token expires, in seconds since 1970. Without renewals, the session ends then.
    pub until: u64,
}

impl ProviderUser {
    #[must_use]
    pub fn actor(&self) -> Actor {
        Actor {
            issuer: self.issuer.clone(),
            subject: self.subject.clone(),
            name: self.name.clone(),
            means: AuthMethod::Oidc,
        }
    }
}

/// A completed sign-in.
#[derive(Clone, Debug)]
pub struct Completed {
    pub person: ProviderUser,
    /// Email addresses and names in addition to the subject.
    pub names: Vec<String>,
    pub refresh_token: Option<RefreshToken>,
    /// When and how the provider authenticated the user, if it says so. In seconds since 1970.
    pub auth_time: Option<u64>,
    pub acr: Option<String>,
    /// How far clocks may differ, in seconds.
    pub leeway: u64,
}

impl Completed {
    #[must_use]
    pub fn reported(&self) -> ReportedUser {
        ReportedUser {
            actor: self.person.actor(),
            names: self.names.clone(),
            groups: self.person.groups.clone(),
        }
    }
}

/// The running mode.
#[derive(Debug)]
pub struct Oidc {
    registration: ClientRegistration,
    expected: ExpectedClaims,
    client: Client,
    discovery: Discovery,
    attempts: Attempts,
    used_logout_tokens: UsedLogoutTokens,
    recent_sign_outs: RecentSignOuts,
    /// Whether the provider has ignored a configured `offline_access`. The standard lets it do so without
    /// `prompt=consent`, but that locks users out of providers where only administrators may consent.
    needs_consent: AtomicBool,
}

impl Oidc {
    /// Sends no request to the provider yet, so that Quorate can start while it is unavailable.
    ///
    /// # Errors
    /// If the issuer is not a URL, or the system's TLS cannot be used.
    pub fn new(registration: ClientRegistration) -> Result<Self, String> {
        let client = http::client(REQUEST_TIMEOUT)
            .map_err(|error| format!("cannot send requests to the provider: {error}"))?;
        Ok(Self {
            expected: ExpectedClaims {
                preset: Preset::Generic,
                header: String::new(),
                issuer: registration.issuer.clone(),
                audience: registration.client_id.clone(),
                signer: None,
                groups_claim: registration.groups_claim.clone(),
                leeway: registration.leeway,
            },
            discovery: Discovery::new(&registration.issuer, client.clone())?,
            client,
            registration,
            attempts: Attempts::new(ATTEMPT_LIFE),
            used_logout_tokens: UsedLogoutTokens::default(),
            recent_sign_outs: RecentSignOuts::new(ATTEMPT_LIFE),
            needs_consent: AtomicBool::new(false),
        })
    }

    /// The provider's display name.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.registration.name
    }

    /// The role mapping.
    #[must_use]
    pub const fn rules(&self) -> &RoleMapping {
        &self.registration.rules
    }

    #[must_use]
    pub fn issuer(&self) -> &str {
        &self.registration.issuer
    }

    /// Checks that the provider is reachable.
    ///
    /// # Errors
    /// Why it is not.
    pub async fn diagnose(&self) -> Result<(), OidcError> {
        self.discovery.provider().await.map(|_| ())
    }

    /// Whether the provider's discovery document rules out refresh tokens. Some providers issue them without
    /// `offline_access`, and some list no grant types.
    pub async fn lacks_refresh_tokens(&self) -> bool {
        self.discovery.provider().await.is_ok_and(|provider| {
            provider.has_refresh_grant == Some(false) && !provider.offers_offline_access
        })
    }

    /// Starts a sign-in for a browser at `address`: the URL at the provider, and the cookie for the
    /// way back to `redirect`.
    ///
    /// # Errors
    /// `Unreachable`, `OtherIssuer`.
    pub async fn begin(
        &self,
        redirect: &str,
        next: &str,
        address: &str,
    ) -> Result<SignInRedirect, OidcError> {
        let (attempt, started) = self.attempts.begin(next);
        self.start(redirect, attempt, started, address, &[]).await
    }

    /// Like [`Self::begin`] for a user who is signed in: the provider must authenticate them again
    /// and report when it did. `ask` is the step-up challenge that this answers.
    ///
    /// # Errors
    /// Like [`Self::begin`].
    pub async fn begin_fresh(
        &self,
        redirect: &str,
        ask: &str,
        acr_values: &[String],
    ) -> Result<SignInRedirect, OidcError> {
        let (mut attempt, started) = self.attempts.begin("/");
        attempt.step_up = Some(ask.to_owned());
        // Anonymous callers cannot start these, so they all share one limit.
        self.start(redirect, attempt, started, "", acr_values).await
    }

    /// Repeats a sign-in without `offline_access`, if that scope may be why it `failed`: a provider that offers
    /// it may still refuse it for this client or user. `None` if another try is pointless.
    pub async fn begin_again(
        &self,
        redirect: &str,
        failed: &SignInAttempt,
        error: &OidcError,
        address: &str,
        acr_values: &[String],
    ) -> Option<SignInRedirect> {
        let may_be_the_scope = match error {
            OidcError::Denied(code) => code != "access_denied",
            other => matches!(other, OidcError::Code(_)),
        };
        if !(failed.adds_offline_access && may_be_the_scope) {
            return None;
        }
        let (mut attempt, started) = self.attempts.begin(&failed.next);
        attempt.step_up.clone_from(&failed.step_up);
        attempt.adds_offline_access = false;
        let started = self.start(redirect, attempt, started, address, acr_values);
        started.await.ok()
    }

    fn is_offline_access_configured(&self) -> bool {
        let mut scopes = self.registration.scopes.iter();
        scopes.any(|scope| scope == OFFLINE_ACCESS)
    }

    async fn start(
        &self,
        redirect: &str,
        mut attempt: SignInAttempt,
        mut started: SignInRedirect,
        address: &str,
        acr_values: &[String],
    ) -> Result<SignInRedirect, OidcError> {
        let provider = self.discovery.provider().await?;
        attempt.adds_offline_access &=
            provider.offers_offline_access && !self.is_offline_access_configured();
        let mut scopes = self.registration.scopes.clone();
        if attempt.adds_offline_access {
            scopes.push(OFFLINE_ACCESS.to_owned());
        }
        let mut url = provider.authorization.clone();
        url.query_pairs_mut()
            .append_pair("response_type", "code")
            .append_pair("client_id", &self.registration.client_id)
            .append_pair("redirect_uri", redirect)
            .append_pair("scope", &scopes.join(" "))
            .append_pair("state", &started.state)
            .append_pair("nonce", &attempt.nonce)
            .append_pair("code_challenge", &attempt.challenge())
            .append_pair("code_challenge_method", "S256");
        if attempt.step_up.is_some() {
            url.query_pairs_mut()
                .append_pair("prompt", "login")
                .append_pair("max_age", "0");
        } else if self.needs_consent.load(Relaxed) {
            url.query_pairs_mut().append_pair("prompt", "consent");
        }
        if !acr_values.is_empty() {
            url.query_pairs_mut()
                .append_pair("acr_values", &acr_values.join(" "));
        }
        started.location = url.into();
        self.attempts.keep(&started.state, attempt, address);
        Ok(started)
    }

    /// The sign-in that this response belongs to. `browser` is the value of the browser's cookie.
    /// This uses up the state, whatever the result is.
    ///
    /// # Errors
    /// `UnknownState`, `OtherBrowser`.
    pub fn take_attempt(
        &self,
        answer: &CallbackQuery,
        browser: Option<&str>,
    ) -> Result<SignInAttempt, OidcError> {
        let state = answer.state.as_deref().ok_or(OidcError::UnknownState)?;
        self.attempts.take(state, browser)
    }

    /// Completes a sign-in and returns the user.
    ///
    /// # Errors
    /// Why the sign-in failed.
    pub async fn complete(
        &self,
        answer: &CallbackQuery,
        attempt: &SignInAttempt,
        redirect: &str,
        now: u64,
    ) -> Result<Completed, OidcError> {
        let provider = self.discovery.provider().await?;
        let issuer = answer.iss.as_deref();
        if issuer.is_some_and(|issuer| issuer != self.registration.issuer)
            || issuer.is_none() && provider.names_itself
        {
            return Err(OidcError::OtherIssuer);
        }
        if let Some(error) = &answer.error {
            return Err(OidcError::Denied(provider::plain_code(error)));
        }
        let code = answer
            .code
            .as_deref()
            .filter(|code| code.len() <= CODE_LONGEST);
        let code = code.ok_or(OidcError::Malformed)?;
        let tokens = provider::redeem(
            &self.client,
            &provider,
            &self.registration,
            code,
            &attempt.verifier,
            redirect,
        )
        .await?;
        let text = tokens.id_token.as_ref().ok_or(OidcError::Malformed)?;
        let nonce = Some(attempt.nonce.as_str());
        let mut verified =
            id_token::verify(text, &self.expected, &provider.keys, nonce, now).await?;
        // Minimal ID tokens lack groups and names. A token with groups does not depend on this request.
        let subject = verified.person.subject.clone();
        let userinfo = match self.userinfo(&provider, &tokens, &subject).await {
            Err(_) if verified.has_groups => None,
            other => other?,
        };
        let mut userinfo_has_groups = false;
        if let Some(claims) = &userinfo {
            verified.add(claims, &self.expected)?;
            userinfo_has_groups = matches!(self.expected.groups(claims), Ok(Some(_)));
        }
        let is_ignored = tokens.refresh_token.is_none() && self.is_offline_access_configured();
        if is_ignored && attempt.step_up.is_none() {
            self.needs_consent.store(true, Relaxed);
        }
        let refresh_token = tokens.refresh_token.map(|secret| RefreshToken {
            secret,
            sid: verified.person.sid.clone(),
            life: self.life_of(&verified.person, now),
            groups_need_id_token: verified.has_groups && !userinfo_has_groups,
        });
        Ok(Completed {
            person: verified.person,
            names: verified.names,
            refresh_token,
            auth_time: verified.auth_time,
            acr: verified.acr,
            leeway: self.registration.leeway,
        })
    }

    /// The claims of `subject`; `None` without an endpoint or an access token.
    async fn userinfo(
        &self,
        provider: &Provider,
        tokens: &Tokens,
        subject: &str,
    ) -> Result<Option<Value>, OidcError> {
        let (Some(url), Some(access)) = (&provider.userinfo, &tokens.access_token) else {
            return Ok(None);
        };
        let claims = provider::userinfo(&self.client, url, access).await?;
        if claims.get("sub").and_then(Value::as_str) != Some(subject) {
            return Err(IdentityError::Subject.into());
        }
        Ok(Some(claims))
    }

    /// How long the ID token of `person` lasts from `now`.
    fn life_of(&self, person: &ProviderUser, now: u64) -> Duration {
        let expires = person.until.saturating_sub(self.registration.leeway);
        Duration::from_secs(expires.saturating_sub(now))
    }

    /// Whether the provider has reported a sign-out of this user, or of their session there, after
    /// `since`. Call this after the session here is stored: a later sign-out finds the stored
    /// session.
    #[must_use]
    pub fn has_signed_out(&self, person: &ProviderUser, since: Instant) -> bool {
        self.recent_sign_outs.has_signed_out(person, since)
    }

    /// The URL that also signs the browser out at the provider and then returns to `redirect`;
    /// `None` if the provider has none. It contains no token.
    pub async fn sign_out_url(&self, redirect: &str) -> Option<Url> {
        let mut url = self.discovery.provider().await.ok()?.end_session.clone()?;
        url.query_pairs_mut()
            .append_pair("client_id", &self.registration.client_id)
            .append_pair("post_logout_redirect_uri", redirect);
        Some(url)
    }

    /// The user and session that a back-channel logout token is about. This uses up the token; see
    /// [`Self::release_logout_token`].
    ///
    /// # Errors
    /// Why the token is not accepted.
    pub async fn verify_logout_token(
        &self,
        token: &str,
        now: u64,
    ) -> Result<LogoutToken, OidcError> {
        let provider = self.discovery.provider().await?;
        let logout_token = logout::verify(token, &self.expected, &provider.keys, now).await?;
        self.used_logout_tokens.admit(&logout_token, now)?;
        // Before any session is ended, because a sign-in in progress has no session yet.
        self.recent_sign_outs.note(&logout_token.sign_out);
        Ok(logout_token)
    }

    /// The sign-out failed: the same token may be used again.
    pub fn release_logout_token(&self, logout_token: &LogoutToken) {
        self.used_logout_tokens.forget(logout_token);
    }
}

/// An accepted back-channel logout token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogoutToken {
    pub sign_out: ProviderSignOut,
    jti: String,
    /// When the token expires, in seconds since 1970.
    until: u64,
}

/// Why a sign-in or sign-out at the provider failed.
///
/// The text of an error is audited, but never the received data.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OidcError {
    #[error("{0}")]
    Identity(#[from] IdentityError),
    #[error("the provider's response is not valid")]
    Malformed,
    #[error("the sign-in was not started here, took too long, or was already completed")]
    UnknownState,
    #[error("the sign-in was started in another browser")]
    OtherBrowser,
    #[error("the response names another issuer")]
    OtherIssuer,
    #[error("the provider responded with {0}")]
    Denied(String),
    #[error("the provider rejected the code ({0})")]
    Code(String),
    #[error("the provider refused the refresh token ({0})")]
    Refused(&'static str),
    #[error("the provider is unreachable ({0})")]
    Unreachable(String),
    #[error("the token belongs to another sign-in (nonce)")]
    Nonce,
    #[error("the token belongs to another client (azp)")]
    Party,
    #[error("the token is of another type")]
    Kind,
    #[error("the sign-out token was already used")]
    Replayed,
    #[error("the user signed out at the provider during the sign-in")]
    SignedOut,
}

impl OidcError {
    /// The error code for the sign-in page.
    #[must_use]
    pub const fn code(&self) -> &'static str {
        match self {
            Self::Denied(_) => "sign-on-denied",
            Self::UnknownState | Self::OtherBrowser | Self::SignedOut => "sign-on-over",
            Self::Unreachable(_) | Self::Identity(IdentityError::NoKeys) => "sign-on-unreachable",
            _ => "sign-on-failed",
        }
    }
}

#[cfg(test)]
mod tests {
    use quorate_test_base::samples::assert_round_trip;

    use super::ProviderUser;

    /// It is a value in the document `session_data` of `control`, and has its version.
    #[test]
    fn provider_user_matches_its_samples() {
        assert_round_trip::<ProviderUser>(env!("CARGO_MANIFEST_DIR"), "provider_user", 1);
    }
}
