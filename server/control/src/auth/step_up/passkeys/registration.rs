//! Adds passkeys. A new passkey needs a proof by an existing method. If there is none, as at first
//! behind an authenticating proxy, the first passkey is accepted without proof and recorded. To keep
//! this from being repeated, users cannot remove the last method that they could prove their
//! identity with.

use std::time::Instant;

use quorate_audit_log::Draft;
use quorate_limits::PASSKEYS;
use quorate_model::{AuthMethod, audit::Outcome, is_control_or_bidi};
use serde_json::json;
use sha2::{Digest as _, Sha256};
use uuid::Uuid;

use crate::{
    ControlError, Operator, Result, StepUp,
    auth::{
        step_up::{
            Attestation, ProofId, ProtectedAction, answers::challenge_gone, encoded, holder,
            webauthn,
        },
        store::StoredPasskey,
    },
    secrets,
};

const MAX_NAME_LENGTH: usize = 64;
/// ID prefixes of challenges that create a passkey. The second marks those without a proof: they
/// can create a first passkey only.
const CREATE_PREFIX: &str = "make-";
const CREATE_FIRST_PREFIX: &str = "make-first-";

/// What a browser needs to create a passkey.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PasskeyCreationOptions {
    pub site: String,
    pub challenge: String,
    /// An ID of the user that does not reveal their identity.
    pub user: String,
    pub user_name: String,
    pub name: String,
    /// Accepted key types, as COSE algorithm numbers.
    pub kinds: Vec<i32>,
    /// Existing credential IDs, so that a device is not registered twice.
    pub credentials: Vec<String>,
}

impl StepUp {
    /// Starts creating a passkey and returns the ID of its challenge. Users who have a method to
    /// prove their identity must do that first.
    ///
    /// # Errors
    /// `StepUpNeeded`, `Invalid` (name, too many, or not supported here), `NotSignedIn` without a
    /// session, `Store`.
    pub async fn passkey_begin(
        &self,
        operator: &Operator,
        name: &str,
        proof: Option<&ProofId>,
    ) -> Result<String> {
        self.site()?;
        if operator.actor.means == AuthMethod::BreakGlass {
            return Err(ControlError::invalid(
                "break-glass sessions cannot have passkeys",
                "Sign in with your own account first.",
            ));
        }
        let name = validate_name(name)?;
        let keys = self.passkey_table.of_person(&operator.key()).await?;
        if keys.len() >= PASSKEYS.most_usize() {
            PASSKEYS.count_reached();
            return Err(ControlError::invalid(
                format!(
                    "you already have {} passkeys, which is the limit",
                    keys.len()
                ),
                "Remove one that you no longer use.",
            ));
        }
        if keys.iter().any(|key| key.name == name) {
            return Err(ControlError::invalid(
                format!("you already have a passkey named {name}"),
                "Choose another name.",
            ));
        }
        let protected_action = ProtectedAction::Passkey { name };
        let unproved = self.available_methods(operator).await?.is_empty();
        if !unproved {
            self.require(operator, &protected_action, proof).await?;
        }
        let begins = if unproved && keys.is_empty() {
            CREATE_FIRST_PREFIX
        } else {
            CREATE_PREFIX
        };
        let holder = holder(operator).ok_or(ControlError::NotSignedIn)?;
        let id = secrets::fresh(begins)?.reveal().to_owned();
        let challenges = &self.challenges;
        challenges.ask(id.clone(), holder, protected_action, Instant::now());
        Ok(id)
    }

    /// What the browser needs to create the passkey started as `id`. Each call voids the previous
    /// one.
    ///
    /// # Errors
    /// `NotFound`, `Invalid`, `Store`.
    pub async fn passkey_creation_options(
        &self,
        operator: &Operator,
        id: &str,
    ) -> Result<PasskeyCreationOptions> {
        let (name, digest) = self.begun(operator, id)?;
        let site = self.site()?;
        let nonce = secrets::random()?;
        self.challenges.set_nonce(id, nonce);
        let key = operator.key();
        let keys = self.passkey_table.of_person(&key).await?;
        Ok(PasskeyCreationOptions {
            site: site.id,
            challenge: encoded(&webauthn::challenge(&digest, &nonce)),
            user: encoded(&Sha256::digest(key.as_bytes())),
            user_name: operator.actor.name.clone(),
            name,
            kinds: webauthn::KINDS.to_vec(),
            credentials: keys.into_iter().map(|key| key.credential).collect(),
        })
    }

    /// Verifies and stores the passkey started as `id`.
    ///
    /// # Errors
    /// `NotFound`, `Invalid` (verification failed), `AuditUnavailable`, `Store`.
    pub async fn passkey_add(
        &self,
        operator: &Operator,
        id: &str,
        attestation: &Attestation,
    ) -> Result<()> {
        let (name, digest) = self.begun(operator, id)?;
        let site = self.site()?;
        self.access.current_operator(operator).await?;
        let nonce = self.challenges.take_nonce(id);
        self.take_try(id)?;
        let made = nonce
            .ok_or(webauthn::PasskeyError::Challenge)
            .map(|nonce| webauthn::challenge(&digest, &nonce))
            .and_then(|challenge| webauthn::verify_registration(&site, &challenge, attestation));
        let made = match made {
            Ok(made) => made,
            Err(error) => return Err(self.not_added(operator, &name, error).await),
        };
        if !self.challenges.close(id) {
            return Err(challenge_gone());
        }
        let stored = StoredPasskey {
            id: Uuid::now_v7().to_string(),
            credential: encoded(&made.credential),
            person: operator.key(),
            name,
            key: made.key,
            counter: made.counter,
            created_at: self.core.now(),
            last_used: None,
        };
        let text = format!("{} added the passkey {}.", operator.actor.name, stored.name);
        let mut draft = Draft::access(operator, "passkey_added", text);
        draft.sent = json!({ "passkey": stored.name, "credential": stored.credential });
        draft.received = json!({ "public_key": encoded(&stored.key) });
        let max_keys = if id.starts_with(CREATE_FIRST_PREFIX) {
            1
        } else {
            PASSKEYS.most_usize()
        };
        let service = self.clone();
        self.core
            .recorded(draft, async move {
                if service.passkey_table.insert(&stored, max_keys).await? {
                    return Ok(());
                }
                Err(ControlError::invalid(
                    "this passkey already exists, or you have too many",
                    "Use the existing one, or another device.",
                ))
            })
            .await
    }

    fn begun(&self, operator: &Operator, id: &str) -> Result<(String, [u8; 32])> {
        let found = self.find_challenge(operator, id)?;
        match found.protected_action {
            // A challenge that still needs a proof cannot create a passkey.
            ProtectedAction::Passkey { name } if id.starts_with(CREATE_PREFIX) => {
                Ok((name, found.digest))
            }
            _ => Err(challenge_gone()),
        }
    }

    async fn not_added(
        &self,
        operator: &Operator,
        name: &str,
        error: webauthn::PasskeyError,
    ) -> ControlError {
        let text = format!("The passkey {name} was not added: {error}.");
        let mut draft = Draft::access(operator, "passkey_added", text);
        draft.outcome = Some(Outcome::Failed);
        self.core.refused(draft).await;
        ControlError::invalid(
            format!("the passkey was not added: {error}"),
            "Try again. The device must verify you, for example with a PIN or fingerprint.",
        )
    }
}

fn validate_name(name: &str) -> Result<String> {
    let name = name.trim();
    let sound = (1..=MAX_NAME_LENGTH).contains(&name.chars().count())
        && !name.chars().any(is_control_or_bidi);
    if sound {
        return Ok(name.to_owned());
    }
    Err(ControlError::invalid(
        format!("a passkey's name must have 1 to {MAX_NAME_LENGTH} characters"),
        "Use the name of the device that stores it.",
    ))
}
