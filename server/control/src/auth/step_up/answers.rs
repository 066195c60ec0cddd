//! Answers to a challenge: who can use which method, and how a correct answer becomes a proof.
//! Passkeys are verified in `passkeys`.

use std::time::Instant;

use quorate_audit_log::Draft;
use quorate_model::{AuthMethod, Secret, Timestamp};
use serde_json::json;

use super::{
    ACTION, Evidence, FreshSignIn, Method, OpenChallenge, PassedChallenge, ProofId,
    ProtectedAction, StepUpChallenge, about, credential_version, evidence::check_sign_in, holder,
};
use crate::{ControlError, Operator, Result, StepUp, auth::sign_in::password_origin, secrets};

/// A method that a user can use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct AvailableMethod {
    pub(super) method: Method,
    /// Not accepted before this time; `None`: accepted now.
    pub(super) from: Option<Timestamp>,
}

/// The methods that are accepted now.
pub(super) fn now(available_methods: &[AvailableMethod]) -> Vec<Method> {
    let now = available_methods
        .iter()
        .filter(|available| available.from.is_none());
    now.map(|available| available.method).collect()
}

impl StepUp {
    /// The challenge `ask`, for its page.
    ///
    /// # Errors
    /// `NotFound` if it expired, was answered, or belongs to somebody else; `Store`.
    pub async fn open(&self, operator: &Operator, ask: &str) -> Result<StepUpChallenge> {
        let found = self.find_challenge(operator, ask)?;
        let available_methods = self.available_methods(operator).await?;
        Ok(StepUpChallenge {
            protected_action: found.protected_action,
            later: available_methods
                .iter()
                .filter_map(|available| available.from)
                .min(),
            methods: now(&available_methods),
        })
    }

    /// Answers a challenge with the account's password. Throttled like a sign-in.
    ///
    /// # Errors
    /// `NotFound`, `Invalid` (method not available), `SignInFailed`, `Throttled`, `Store`.
    pub async fn by_password(
        &self,
        operator: &Operator,
        ask: &str,
        password: Secret,
    ) -> Result<PassedChallenge> {
        let found = self.find_challenge(operator, ask)?;
        self.require_method(operator, Method::Password).await?;
        let stored = self.access.own_account(operator).await?;
        let mut evidence = Evidence::of(Method::Password);
        evidence.credential_version = credential_version(&stored);
        let method = Some(Method::Password);
        let (name, origin) = (stored.account.name, password_origin(operator));
        self.take_try(ask)?;
        let checked = self
            .sign_in
            .check_password(&name, stored.password, password, &origin);
        let why = match checked.await {
            Ok(verified) if verified.right => None,
            Ok(_) => Some(("wrong password", ControlError::SignInFailed)),
            Err(error @ ControlError::Throttled { .. }) => Some(("too many attempts", error)),
            Err(error) => return Err(error),
        };
        if let Some((why, error)) = why {
            self.record_failed(operator, &found.protected_action, method, why)
                .await;
            return Err(error);
        }
        self.verified(operator, ask, found, evidence)
    }

    /// Answers a challenge with a fresh sign-in, of which the provider reported `sign_in`. The caller
    /// must check that the same person signed in.
    ///
    /// # Errors
    /// `NotFound`, `Invalid` (method not available), `SignInFailed` (not recent, or not strong
    /// enough), `Store`.
    pub async fn by_sign_in(
        &self,
        operator: &Operator,
        ask: &str,
        sign_in: FreshSignIn,
    ) -> Result<PassedChallenge> {
        let found = self.find_challenge(operator, ask)?;
        self.require_method(operator, Method::SignIn).await?;
        self.take_try(ask)?;
        let now = u64::try_from(self.core.now().unix_ms() / 1_000).unwrap_or(0);
        if let Err(why) = check_sign_in(&sign_in, &self.rules().acr_values, now) {
            self.record_failed(operator, &found.protected_action, Some(Method::SignIn), why)
                .await;
            return Err(ControlError::SignInFailed);
        }
        let mut evidence = Evidence::of(Method::SignIn);
        evidence.auth_time = sign_in.auth_time;
        evidence.acr = sign_in.acr;
        self.verified(operator, ask, found, evidence)
    }

    /// Records a failed answer to `ask` that was detected elsewhere.
    pub async fn failed(&self, operator: &Operator, ask: &str, method: Method, why: &str) {
        if let Ok(found) = self.find_challenge(operator, ask) {
            self.record_failed(operator, &found.protected_action, Some(method), why)
                .await;
        }
    }

    /// Turns a successful answer into a proof for the current session of `operator`, after recording it.
    ///
    /// # Errors
    /// `NotSignedIn` for another user or without a session, `AuditUnavailable`.
    pub async fn prove(
        &self,
        operator: &Operator,
        verified: PassedChallenge,
    ) -> Result<(ProofId, ProtectedAction)> {
        let holder = holder(operator).filter(|holder| holder.person == verified.person);
        let holder = holder.ok_or(ControlError::NotSignedIn)?;
        let id = secrets::fresh("")?.reveal().to_owned();
        let mut evidence = verified.evidence;
        evidence.proof = secrets::digest(&id).chars().take(16).collect();
        let by = match (&evidence.key, evidence.method) {
            (Some(key), _) => format!("the passkey {key}"),
            (None, Method::SignIn) => "a new sign-in".to_owned(),
            (None, method) => method.as_str().to_owned(),
        };
        let name = &operator.actor.name;
        let text = format!(
            "{name} confirmed their identity with {by} to {}.",
            verified.protected_action.summary()
        );
        let mut draft = Draft::access(operator, ACTION, text);
        about(&mut draft, &verified.protected_action);
        draft.sent = json!({ "digest": secrets::hex(&verified.digest) });
        draft.seen = evidence.audit_fields();
        draft.received = std::mem::take(&mut evidence.signed);
        self.core.log.append(draft).await?;
        let challenges = &self.challenges;
        challenges.add_proof(
            id.clone(),
            holder,
            verified.digest,
            evidence,
            Instant::now(),
        );
        Ok((ProofId(id), verified.protected_action))
    }

    /// The methods of `operator`, strongest first.
    pub(super) async fn available_methods(
        &self,
        operator: &Operator,
    ) -> Result<Vec<AvailableMethod>> {
        let (rules, key) = (self.rules(), operator.key());
        let links = self.recent_links().await?;
        let mut available_methods = Vec::new();
        for method in Method::ALL {
            if !rules.methods.contains(&method) {
                continue;
            }
            // When each credential becomes valid; `None`: now.
            let found: Vec<Option<Timestamp>> = match method {
                Method::Passkey if rules.site.is_some() => {
                    let keys = self.passkey_table.of_person(&key).await?.into_iter();
                    keys.map(|passkey| self.proves_from(&links, &key, passkey.created_at))
                        .collect()
                }
                Method::Password
                    if matches!(
                        operator.actor.means,
                        AuthMethod::Password | AuthMethod::SignInLink
                    ) =>
                {
                    let stored = self.access.own_account(operator).await?;
                    let from = self.proves_from(&links, &key, stored.password_set_at);
                    stored.password.map(|_| from).into_iter().collect()
                }
                Method::SignIn if operator.actor.means == AuthMethod::Oidc => vec![None],
                _ => Vec::new(),
            };
            // `None` sorts before any time.
            if let Some(from) = found.into_iter().min() {
                available_methods.push(AvailableMethod { method, from });
            }
        }
        Ok(available_methods)
    }

    pub(super) async fn require_method(&self, operator: &Operator, method: Method) -> Result<()> {
        if now(&self.available_methods(operator).await?).contains(&method) {
            return Ok(());
        }
        Err(ControlError::invalid(
            format!("you cannot confirm your identity with {}", method.as_str()),
            "Choose one of the methods on the page.",
        ))
    }

    pub(super) fn find_challenge(&self, operator: &Operator, ask: &str) -> Result<OpenChallenge> {
        let found =
            holder(operator).and_then(|holder| self.challenges.find(ask, &holder, Instant::now()));
        found.ok_or_else(challenge_gone)
    }

    pub(super) fn take_try(&self, ask: &str) -> Result<()> {
        if self.challenges.take_try(ask) {
            return Ok(());
        }
        Err(challenge_gone())
    }

    /// Only the first correct answer counts.
    pub(super) fn verified(
        &self,
        operator: &Operator,
        ask: &str,
        found: OpenChallenge,
        evidence: Evidence,
    ) -> Result<PassedChallenge> {
        if !self.challenges.close(ask) {
            return Err(challenge_gone());
        }
        Ok(PassedChallenge {
            protected_action: found.protected_action,
            digest: found.digest,
            person: operator.key(),
            evidence,
        })
    }
}

/// The challenge has expired, was answered, or had too many wrong answers.
pub(super) fn challenge_gone() -> ControlError {
    ControlError::not_found("open identity confirmation", "")
}
