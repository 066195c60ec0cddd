//! Step-up authentication: before a dangerous action, users prove their identity again. A proof is
//! valid for one request of one user in one session, once, for a minute.
//!
//! Use cases check it with [`StepUp::require`]. Without a proof the user gets the ID of a
//! challenge ([`ControlError::StepUpNeeded`]). This module does not depend on where the challenge
//! is shown and how a browser answers it.

use std::{sync::Arc, time::Instant};

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use evidence::check_sign_in;
use parking_lot::RwLock;
use quorate_audit_log::Draft;
use quorate_model::{
    AuthMethod, Secret, Timestamp,
    audit::{AuditAction, Outcome},
};
use serde_json::json;

use super::{
    logins::is_login,
    store::{LinkTable, PasskeyTable, StoredAccount},
};
use crate::{
    Access, ControlError, Core, Operator, Result, SignIn, auth::sign_in::password_origin, secrets,
};

mod challenge_store;
mod evidence;
pub mod fuzzing;
mod passkeys;
mod protected_action;
mod rules;
mod webauthn;

pub(crate) use challenge_store::ChallengeStore;
use challenge_store::{Holder, OpenChallenge, ProofError};
pub use evidence::FreshSignIn;
pub(crate) use evidence::{StepUpEvidence, add_evidence};
pub use passkeys::{Passkey, PasskeyChallenge, PasskeyCreationOptions};
pub use protected_action::ProtectedAction;
pub(crate) use protected_action::steps_of;
pub use rules::{LINK_WAIT_LONGEST, Method, StepUpRules};
pub use webauthn::{Assertion, Attestation, RelyingParty};

/// ID of a proof. It is a secret of the session that received it, and useless in any other.
#[derive(Clone, PartialEq, Eq, serde::Deserialize)]
#[serde(transparent)]
pub struct ProofId(String);

impl ProofId {
    /// For the link of a download, which the browser requests after the confirmation.
    #[must_use]
    pub fn reveal(&self) -> &str {
        &self.0
    }
}

impl std::fmt::Debug for ProofId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("ProofId")
    }
}

/// A challenge as its page shows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StepUpChallenge {
    pub protected_action: ProtectedAction,
    /// The methods this user can use, strongest first; may be empty.
    pub methods: Vec<Method>,
    /// When another method becomes valid. A method that was set up after a sign-in with a one-time
    /// link is not accepted at first.
    pub later: Option<Timestamp>,
    /// If `quorate login` asks: the address from which it signed in.
    pub terminal: Option<String>,
}

/// A successful answer to a challenge. [`StepUp::prove`] turns it into a proof once the
/// session has a new ID.
#[derive(Debug)]
pub struct PassedChallenge {
    protected_action: ProtectedAction,
    digest: [u8; 32],
    asked_by: Holder,
    evidence: StepUpEvidence,
}

impl PassedChallenge {
    /// Whether the proof goes to a terminal, which then repeats its request.
    #[must_use]
    pub fn is_for_login(&self) -> bool {
        is_login(&self.asked_by.session)
    }
}

/// Step-up authentication and passkeys.
#[derive(Clone)]
pub struct StepUp {
    pub(crate) core: Arc<Core>,
    pub(crate) access: Access,
    pub(crate) sign_in: SignIn,
    /// Open challenges and recent proofs.
    pub(crate) challenges: Arc<ChallengeStore>,
    pub(crate) rules: Arc<RwLock<StepUpRules>>,
    pub(crate) link_table: LinkTable,
    pub(crate) passkey_table: PasskeyTable,
}

impl StepUp {
    /// Sets the step-up rules.
    pub fn set_rules(&self, rules: StepUpRules) {
        *self.rules.write() = rules;
    }

    /// Accepted `acr` values of a fresh sign-in, that is, how the user authenticated.
    #[must_use]
    pub fn acr_values(&self) -> Vec<String> {
        self.rules().acr_values
    }

    pub(crate) fn rules(&self) -> StepUpRules {
        self.rules.read().clone()
    }

    /// The step-up check of all use cases. Returns `None` if the rules do not require a proof for
    /// this action; otherwise consumes the proof and returns its evidence.
    ///
    /// # Errors
    /// `StepUpNeeded`, with a challenge if the user can answer one; `Store`.
    pub(crate) async fn require(
        &self,
        operator: &Operator,
        protected_action: &ProtectedAction,
        proof: Option<&ProofId>,
    ) -> Result<Option<StepUpEvidence>> {
        let rules = self.rules();
        if !rules.guard(protected_action) {
            return Ok(None);
        }
        match operator.actor.means {
            // A user who can write to the data directory does not need this. For emergency access, the
            // link that was created there is the proof. A policy has no session that could be stolen.
            AuthMethod::CommandLine
            | AuthMethod::Console
            | AuthMethod::BreakGlass
            | AuthMethod::Policy => {
                return Ok(None);
            }
            AuthMethod::Token if rules.tokens => return Ok(None),
            AuthMethod::Token | AuthMethod::Nobody => {
                return Err(self
                    .reject_without_proof(operator, protected_action, "API tokens cannot give it")
                    .await);
            }
            _ => {}
        }
        let Some(holder) = holder(operator) else {
            return Err(self
                .reject_without_proof(operator, protected_action, "there is no session")
                .await);
        };
        let digest = protected_action.digest();
        let proof = if is_login(&holder.session) {
            self.challenges.proof_for(&holder, &digest)
        } else {
            proof.map(|proof| proof.0.clone())
        };
        let Some(proof) = proof else {
            return Err(self.ask(holder, protected_action)?);
        };
        let challenges = &self.challenges;
        let now = Instant::now();
        let error = match challenges.consume(&proof, &holder, &digest, now) {
            Ok(evidence) if self.is_credential_unchanged(operator, &evidence).await? => {
                return Ok(Some(evidence));
            }
            Ok(_) => ProofError::Gone,
            Err(error) => error,
        };
        self.record_failed(operator, protected_action, None, &error.to_string())
            .await;
        Err(self.ask(holder, protected_action)?)
    }

    /// Checks that the credential behind a proof still exists: within the minute a stolen passkey
    /// may have been removed, or another password set.
    ///
    /// # Errors
    /// `NotSignedIn` if the account was disabled since, `Store`.
    async fn is_credential_unchanged(
        &self,
        operator: &Operator,
        evidence: &StepUpEvidence,
    ) -> Result<bool> {
        let account = match operator.actor.means {
            AuthMethod::Password | AuthMethod::SignInLink => {
                Some(self.access.own_account(operator).await?)
            }
            _ => None,
        };
        let now = match (evidence.method, &evidence.credential_version) {
            (Method::SignIn, _) => return Ok(true),
            (_, None) => return Ok(false),
            (Method::Passkey, Some(id)) => {
                let key = self.passkey_table.by_id(id).await?;
                key.filter(|key| key.person == operator.key())
                    .map(|key| key.id)
            }
            (Method::Password, Some(_)) => account.as_ref().and_then(credential_version),
        };
        Ok(now == evidence.credential_version)
    }

    /// Whether this user needs a proof for the action.
    pub(crate) fn is_needed(
        &self,
        operator: &Operator,
        protected_action: &ProtectedAction,
    ) -> bool {
        let exempt = matches!(
            operator.actor.means,
            AuthMethod::CommandLine | AuthMethod::Console | AuthMethod::BreakGlass
        );
        let rules = self.rules();
        rules.guard(protected_action)
            && !exempt
            && !(rules.tokens && operator.actor.means == AuthMethod::Token)
    }

    fn ask(&self, holder: Holder, protected_action: &ProtectedAction) -> Result<ControlError> {
        let id = secrets::fresh("")?.reveal().to_owned();
        let challenges = &self.challenges;
        challenges.ask(id.clone(), holder, protected_action.clone(), Instant::now());
        Ok(ControlError::StepUpNeeded { ask: Some(id) })
    }

    async fn reject_without_proof(
        &self,
        operator: &Operator,
        protected_action: &ProtectedAction,
        why: &str,
    ) -> ControlError {
        let text = format!(
            "Refused to {}: this requires identity confirmation, and {why}.",
            protected_action.summary()
        );
        let mut draft = Draft::refusal(operator, audit_action_of(protected_action), text);
        about(&mut draft, protected_action);
        self.core.refused(draft).await;
        ControlError::StepUpNeeded { ask: None }
    }

    async fn record_failed(
        &self,
        operator: &Operator,
        protected_action: &ProtectedAction,
        method: Option<Method>,
        why: &str,
    ) {
        metrics::counter!("quorate_step_up_failures_total").increment(1);
        let name = &operator.actor.name;
        let text = format!(
            "{name} failed to confirm their identity ({why}) to {}.",
            protected_action.summary()
        );
        let mut draft = Draft::access(operator, AuditAction::StepUp, text);
        draft.outcome = Some(Outcome::Failed);
        about(&mut draft, protected_action);
        draft.sent = json!({ "digest": secrets::hex(&protected_action.digest()) });
        draft.seen = json!({ "method": method.map(Method::as_str) });
        self.core.refused(draft).await;
    }
}

/// Identifies the password that a proof is based on.
fn credential_version(stored: &StoredAccount) -> Option<String> {
    stored.password.as_deref().map(secrets::digest)
}

/// `None` without a session.
fn holder(operator: &Operator) -> Option<Holder> {
    Some(Holder {
        person: operator.key(),
        session: operator.session.clone()?,
    })
}

fn audit_action_of(protected_action: &ProtectedAction) -> AuditAction {
    match protected_action {
        ProtectedAction::Change { action, .. } => action.verb().into(),
        ProtectedAction::Approve { .. } => AuditAction::Approve,
        ProtectedAction::Plan { .. }
        | ProtectedAction::ApprovePlan { .. }
        | ProtectedAction::ResumePlan { .. } => AuditAction::Plan,
        ProtectedAction::Passkey { .. } => AuditAction::PasskeyAdded,
        ProtectedAction::Link { .. } => AuditAction::LinkCreated,
        ProtectedAction::Erase { .. } => AuditAction::AuditPersonErased,
        ProtectedAction::Acknowledge { .. } => AuditAction::AuditAcknowledged,
        ProtectedAction::Download { .. } => AuditAction::SnapshotDownloaded,
    }
}

/// Adds the protected action to its audit entry.
fn about(draft: &mut Draft, protected_action: &ProtectedAction) {
    match protected_action {
        ProtectedAction::Change {
            cluster,
            action,
            request,
        } => request.add_to(draft, cluster, action),
        ProtectedAction::Approve { change, .. } => draft.change = Some(change.clone()),
        ProtectedAction::Download { cluster, .. }
        | ProtectedAction::Plan { cluster, .. }
        | ProtectedAction::ResumePlan { cluster, .. } => draft.cluster = Some(cluster.clone()),
        ProtectedAction::Passkey { .. }
        | ProtectedAction::Link { .. }
        | ProtectedAction::ApprovePlan { .. } => {}
        ProtectedAction::Erase { reason, .. } | ProtectedAction::Acknowledge { reason } => {
            draft.reason = Some(reason.clone());
        }
    }
}

/// Bytes as text for pages and audit entries.
fn encoded(bytes: &[u8]) -> String {
    URL_SAFE_NO_PAD.encode(bytes)
}

/// A method that a user can use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct AvailableMethod {
    method: Method,
    /// Not accepted before this time; `None`: accepted now.
    from: Option<Timestamp>,
}

/// The methods that are accepted now.
fn usable_now(available_methods: &[AvailableMethod]) -> Vec<Method> {
    available_methods
        .iter()
        .filter(|available| available.from.is_none())
        .map(|available| available.method)
        .collect()
}

impl StepUp {
    /// The challenge `ask`, for its page.
    ///
    /// # Errors
    /// `NotFound` if it expired, was answered, or belongs to somebody else; `Store`.
    pub async fn open(&self, operator: &Operator, ask: &str) -> Result<StepUpChallenge> {
        let found = self.find_challenge(operator, ask)?;
        let available_methods = self.available_methods(operator).await?;
        let terminal = if is_login(&found.holder.session) {
            let login = self.access.sessions.load(&found.holder.session).await?;
            login.ok_or_else(challenge_gone)?.peer
        } else {
            None
        };
        Ok(StepUpChallenge {
            terminal,
            protected_action: found.protected_action,
            later: available_methods
                .iter()
                .filter_map(|available| available.from)
                .min(),
            methods: usable_now(&available_methods),
        })
    }

    /// Whether the challenge `ask` of the caller's login still waits for the browser.
    #[must_use]
    pub fn is_pending(&self, operator: &Operator, ask: &str) -> bool {
        holder(operator)
            .is_some_and(|holder| self.challenges.is_pending(ask, &holder, Instant::now()))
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
        let mut evidence = StepUpEvidence::of(Method::Password);
        evidence.credential_version = credential_version(&stored);
        let method = Some(Method::Password);
        let name = stored.account.name;
        let origin = password_origin(operator);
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
        self.verified(ask, found, evidence)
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
        let mut evidence = StepUpEvidence::of(Method::SignIn);
        evidence.auth_time = sign_in.auth_time;
        evidence.acr = sign_in.acr;
        self.verified(ask, found, evidence)
    }

    /// Records a failed answer to `ask` that was detected elsewhere.
    pub async fn failed(&self, operator: &Operator, ask: &str, method: Method, why: &str) {
        if let Ok(found) = self.find_challenge(operator, ask) {
            self.record_failed(operator, &found.protected_action, Some(method), why)
                .await;
        }
    }

    /// Turns a successful answer into a proof for the current session of `operator`, or for the login
    /// that asked, after recording it.
    ///
    /// # Errors
    /// `NotSignedIn` for another user or without a session, `AuditUnavailable`.
    pub async fn prove(
        &self,
        operator: &Operator,
        verified: PassedChallenge,
    ) -> Result<(ProofId, ProtectedAction)> {
        let holder = holder(operator).filter(|holder| holder.person == verified.asked_by.person);
        let holder = holder.ok_or(ControlError::NotSignedIn)?;
        let holder = if verified.is_for_login() {
            verified.asked_by
        } else {
            holder
        };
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
        let mut draft = Draft::access(operator, AuditAction::StepUp, text);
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
    async fn available_methods(&self, operator: &Operator) -> Result<Vec<AvailableMethod>> {
        let rules = self.rules();
        let key = operator.key();
        let links = self.recent_links().await?;
        let mut available_methods = Vec::new();
        for method in Method::ALL {
            if !rules.methods.contains(&method) {
                continue;
            }
            // When each credential becomes valid; `None`: now.
            let found: Vec<Option<Timestamp>> = match method {
                Method::Passkey if rules.site.is_some() => self
                    .passkey_table
                    .of_person(&key)
                    .await?
                    .into_iter()
                    .map(|passkey| self.proves_from(&links, &key, passkey.created_at))
                    .collect(),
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

    async fn require_method(&self, operator: &Operator, method: Method) -> Result<()> {
        if usable_now(&self.available_methods(operator).await?).contains(&method) {
            return Ok(());
        }
        Err(ControlError::invalid(
            format!("you cannot confirm your identity with {}", method.as_str()),
            "Choose one of the methods on the page.",
        ))
    }

    fn find_challenge(&self, operator: &Operator, ask: &str) -> Result<OpenChallenge> {
        // Behind a proxy, the first page has no session yet. It can be the one that a terminal has named.
        let holder = Holder {
            person: operator.key(),
            session: operator.session.clone().unwrap_or_default(),
        };
        let found = self.challenges.find(ask, &holder, Instant::now());
        found.ok_or_else(challenge_gone)
    }

    fn take_try(&self, ask: &str) -> Result<()> {
        if self.challenges.take_try(ask) {
            return Ok(());
        }
        Err(challenge_gone())
    }

    /// Only the first correct answer counts.
    fn verified(
        &self,
        ask: &str,
        found: OpenChallenge,
        evidence: StepUpEvidence,
    ) -> Result<PassedChallenge> {
        if !self.challenges.close(ask) {
            return Err(challenge_gone());
        }
        Ok(PassedChallenge {
            protected_action: found.protected_action,
            digest: found.digest,
            asked_by: found.holder,
            evidence,
        })
    }
}

/// The challenge has expired, was answered, or had too many wrong answers.
fn challenge_gone() -> ControlError {
    ControlError::not_found("open identity confirmation", "")
}
