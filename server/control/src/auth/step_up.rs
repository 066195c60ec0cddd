//! Step-up authentication: before a dangerous action, users prove their identity again. A proof is
//! valid for one request of one user in one session, once, for a minute.
//!
//! Use cases check it with [`StepUp::require`]. Without a proof the user gets the ID of a
//! challenge ([`ControlError::StepUpNeeded`]). This module does not depend on where the challenge
//! is shown and how a browser answers it.

use std::{sync::Arc, time::Instant};

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use parking_lot::RwLock;
use quorate_audit_log::Draft;
use quorate_audit_verify::verify::ACKNOWLEDGED;
use quorate_model::{AuthMethod, Timestamp, audit::Outcome};
use serde_json::json;

use super::store::{LinkTable, PasskeyTable, StoredAccount};
use crate::{Access, ControlError, Core, Operator, Result, SignIn, secrets};

mod answers;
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
pub(crate) use evidence::{Evidence, add_evidence};
pub use passkeys::{Passkey, PasskeyChallenge, PasskeyCreationOptions};
pub use protected_action::ProtectedAction;
pub(crate) use protected_action::steps_of;
pub use rules::{LINK_WAIT_LONGEST, Method, StepUpRules};
pub use webauthn::{Assertion, Attestation, RelyingParty};

/// Name of the audit action.
const ACTION: &str = "step_up";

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
}

/// A successful answer to a challenge. [`StepUp::prove`] turns it into a proof once the
/// session has a new ID.
#[derive(Debug)]
pub struct PassedChallenge {
    protected_action: ProtectedAction,
    digest: [u8; 32],
    person: String,
    evidence: Evidence,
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
    ) -> Result<Option<Evidence>> {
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
        let Some(proof) = proof else {
            return Err(self.ask(holder, protected_action)?);
        };
        let (challenges, now) = (&self.challenges, Instant::now());
        let error = match challenges.consume(&proof.0, &holder, &protected_action.digest(), now) {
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
        evidence: &Evidence,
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
        let mut draft = Draft::refusal(operator, verb_of(protected_action), text);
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
        let mut draft = Draft::access(operator, ACTION, text);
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

fn verb_of(protected_action: &ProtectedAction) -> &'static str {
    match protected_action {
        ProtectedAction::Change { action, .. } => action.verb().as_str(),
        ProtectedAction::Approve { .. } => "approve",
        ProtectedAction::Plan { .. }
        | ProtectedAction::ApprovePlan { .. }
        | ProtectedAction::ResumePlan { .. } => "plan",
        ProtectedAction::Passkey { .. } => "passkey_added",
        ProtectedAction::Link { .. } => "link_created",
        ProtectedAction::Erase { .. } => "audit_person_erased",
        ProtectedAction::Acknowledge { .. } => ACKNOWLEDGED,
        ProtectedAction::Download { .. } => "snapshot_downloaded",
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
