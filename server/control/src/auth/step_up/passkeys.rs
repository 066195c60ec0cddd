//! A user's passkeys: add, list, use, remove.
//!
//! A new passkey needs a proof by an existing method. If there is none, as at first
//! behind an authenticating proxy, the first passkey is accepted without proof and recorded. To keep
//! this from being repeated, users cannot remove the last method that they could prove their
//! identity with.

use std::time::Instant;

use quorate_audit_log::Draft;
use quorate_domain::permission::allows;
use quorate_limits::PASSKEYS;
use quorate_model::{
    AuthMethod, Permission, Timestamp,
    audit::{AuditAction, Outcome},
    is_control_or_bidi,
};
use serde_json::json;
use sha2::{Digest as _, Sha256};
use uuid::Uuid;

use super::{
    Assertion, AvailableMethod, Method, PassedChallenge, RelyingParty, StepUpEvidence, StepUpRules,
    encoded, usable_now, webauthn,
};
use crate::{
    ControlError, Operator, Result, StepUp,
    auth::{
        access::display_key,
        step_up::{Attestation, ProofId, ProtectedAction, challenge_gone, holder},
        store::StoredPasskey,
    },
    secrets,
};

/// A passkey in a list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Passkey {
    pub id: String,
    pub name: String,
    /// The owner's display name.
    pub person: String,
    pub own: bool,
    pub created_at: Timestamp,
    pub last_used: Option<Timestamp>,
}

/// What a browser needs to use a passkey.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PasskeyChallenge {
    pub site: String,
    pub challenge: String,
    /// The user's credential IDs.
    pub credentials: Vec<String>,
}

impl StepUp {
    /// The user's own passkeys; for administrators, those of all users.
    ///
    /// # Errors
    /// `Store`.
    pub async fn passkeys(&self, operator: &Operator) -> Result<Vec<Passkey>> {
        let all = allows(&operator.grants, Permission::Administer, None);
        let names = self.access.display_names().await?;
        let own = operator.key();
        let stored = if all {
            self.passkey_table.list().await?
        } else {
            self.passkey_table.of_person(&own).await?
        };
        let listed = stored.into_iter().map(|stored| Passkey {
            own: stored.person == own,
            person: names.of(&stored.person),
            id: stored.id,
            name: stored.name,
            created_at: stored.created_at,
            last_used: stored.last_used,
        });
        Ok(listed.collect())
    }

    /// Whether passkeys can be created at Quorate's address.
    #[must_use]
    pub fn passkeys_possible(&self) -> bool {
        self.rules().site.is_some()
    }

    /// Removes one of the user's own passkeys; administrators can remove those of others. Users
    /// cannot remove their own last one if they have no other method: otherwise a stolen session
    /// could remove it and add another one as the first.
    ///
    /// # Errors
    /// `NotAllowed`, `NotFound`, `Invalid` (the last one), `AuditUnavailable`, `Store`.
    pub async fn passkey_remove(&self, operator: &Operator, id: &str) -> Result<()> {
        let found = self.passkey_table.by_id(id).await?;
        let own = found
            .as_ref()
            .is_some_and(|key| key.person == operator.key());
        if !own {
            self.access
                .require_admin(operator, AuditAction::PasskeyRemoved)
                .await?;
        }
        let key = found.ok_or_else(|| ControlError::not_found("passkey", id))?;
        // A method that is not accepted yet does not replace it.
        let other = |available: &AvailableMethod| {
            available.method != Method::Passkey && available.from.is_none()
        };
        let keep_one = own && {
            let available_methods = self.available_methods(operator).await?;
            !available_methods.is_empty() && !available_methods.iter().any(other)
        };
        if keep_one && self.passkey_table.of_person(&key.person).await?.len() == 1 {
            return Err(self.last_one(operator, &key.name).await);
        }
        let whose = if own {
            "their own".to_owned()
        } else {
            display_key(&key.person)
        };
        let name = &operator.actor.name;
        let text = format!("{name} removed the passkey {} ({whose}).", key.name);
        let draft = Draft::access(operator, AuditAction::PasskeyRemoved, text);
        let mut draft = if own { draft } else { draft.naming(&whose) };
        draft.sent = json!({ "passkey": key.name, "credential": key.credential });
        let service = self.clone();
        self.core
            .recorded(draft, async move {
                let table = &service.passkey_table;
                if !keep_one {
                    return table.delete(&key.id).await;
                }
                if table.delete_unless_last(&key.id).await? {
                    return Ok(());
                }
                Err(last_method())
            })
            .await
    }

    async fn last_one(&self, operator: &Operator, name: &str) -> ControlError {
        let text = format!(
            "Refused: the passkey {name} is the last way for {} to confirm their identity.",
            operator.actor.name
        );
        self.core
            .refused(Draft::refusal(operator, AuditAction::PasskeyRemoved, text))
            .await;
        last_method()
    }

    /// What the browser needs to answer `ask` with a passkey; `None` if the user cannot. Each call
    /// voids the previous challenge.
    ///
    /// # Errors
    /// `NotFound`, `Store`.
    pub async fn passkey_challenge(
        &self,
        operator: &Operator,
        ask: &str,
    ) -> Result<Option<PasskeyChallenge>> {
        let found = self.find_challenge(operator, ask)?;
        let Some(site) = self.rules().site else {
            return Ok(None);
        };
        if !usable_now(&self.available_methods(operator).await?).contains(&Method::Passkey) {
            return Ok(None);
        }
        let nonce = secrets::random()?;
        self.challenges.set_nonce(ask, nonce);
        let keys = self.proving_passkeys(operator).await?;
        Ok(Some(PasskeyChallenge {
            site: site.id,
            challenge: encoded(&webauthn::challenge(&found.digest, &nonce)),
            credentials: keys.into_iter().map(|key| key.credential).collect(),
        }))
    }

    /// Answers `ask` with a passkey that has signed its challenge.
    ///
    /// # Errors
    /// `NotFound`, `Invalid` (method not available), `SignInFailed` (verification failed; the log
    /// has the reason), `Store`.
    pub async fn by_passkey(
        &self,
        operator: &Operator,
        ask: &str,
        assertion: &Assertion,
    ) -> Result<PassedChallenge> {
        let found = self.find_challenge(operator, ask)?;
        self.require_method(operator, Method::Passkey).await?;
        let site = self.site()?;
        // Consumed by the answer, whatever the result.
        let nonce = self.challenges.take_nonce(ask);
        self.take_try(ask)?;
        let keys = self.proving_passkeys(operator).await?;
        let credential = encoded(&assertion.credential);
        let judged = match (
            nonce,
            keys.into_iter().find(|key| key.credential == credential),
        ) {
            (None, _) => Err(webauthn::PasskeyError::Challenge.to_string()),
            (_, None) => Err("the passkey does not belong to this user".to_owned()),
            (Some(nonce), Some(key)) => {
                let challenge = webauthn::challenge(&found.digest, &nonce);
                webauthn::verify_use(&site, &challenge, &key.key, key.counter, assertion)
                    .map(|counter| (nonce, key, counter))
                    .map_err(|error| error.to_string())
            }
        };
        let method = Some(Method::Passkey);
        let (nonce, key, counter) = match judged {
            Ok(judged) => judged,
            Err(why) => {
                self.record_failed(operator, &found.protected_action, method, &why)
                    .await;
                return Err(ControlError::SignInFailed);
            }
        };
        let table = &self.passkey_table;
        let now = self.core.now();
        if !table
            .set_counter(&key.id, key.counter, counter, now)
            .await?
        {
            let why = "the passkey was removed, or used at the same time elsewhere";
            self.record_failed(operator, &found.protected_action, method, why)
                .await;
            return Err(ControlError::SignInFailed);
        }
        let mut evidence = StepUpEvidence::of(Method::Passkey);
        evidence.signed = json!({
            "credential": key.credential, "public_key": encoded(&key.key),
            "nonce": encoded(&nonce), "client_data": encoded(&assertion.client_data),
            "authenticator_data": encoded(&assertion.authenticator_data),
            "signature": encoded(&assertion.signature),
        });
        evidence.credential_version = Some(key.id);
        evidence.key = Some(key.name);
        self.verified(ask, found, evidence)
    }

    /// Passkeys that are accepted now.
    async fn proving_passkeys(&self, operator: &Operator) -> Result<Vec<StoredPasskey>> {
        let links = self.recent_links().await?;
        let person = operator.key();
        let mut keys = self.passkey_table.of_person(&person).await?;
        keys.retain(|key| self.proves_from(&links, &person, key.created_at).is_none());
        Ok(keys)
    }

    fn site(&self) -> Result<RelyingParty> {
        let StepUpRules { site, .. } = self.rules();
        site.ok_or_else(|| {
            ControlError::invalid(
                "passkeys do not work at this address",
                "They need https and a host name. Set `server.external_url`.",
            )
        })
    }
}

fn last_method() -> ControlError {
    ControlError::invalid(
        "this is your last way to confirm your identity",
        "Add another passkey first, or ask an administrator to remove this one.",
    )
}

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
        let mut draft = Draft::access(operator, AuditAction::PasskeyAdded, text);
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
        let mut draft = Draft::access(operator, AuditAction::PasskeyAdded, text);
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
