//! A user's passkeys: list, use, remove. `registration` adds them.

use quorate_audit_log::Draft;
use quorate_domain::permission::allows;
use quorate_model::{Permission, Timestamp};
use serde_json::json;

use super::{
    Assertion, Evidence, Method, PassedChallenge, RelyingParty, StepUpRules,
    answers::{AvailableMethod, now},
    encoded, webauthn,
};
use crate::{
    ControlError, Operator, Result, StepUp,
    auth::{external_users::display_key, store::StoredPasskey},
    secrets,
};

mod registration;

pub use registration::PasskeyCreationOptions;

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
                .require_admin(operator, "passkey_removed")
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
        let draft = Draft::access(operator, "passkey_removed", text);
        let mut draft = if own { draft } else { draft.naming(&whose) };
        draft.sent = json!({ "passkey": key.name, "credential": key.credential });
        let service = self.clone();
        self.core
            .recorded(draft, async move {
                let table = &service.passkey_table;
                if table.delete(&key.id, keep_one).await? || !keep_one {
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
            .refused(Draft::refusal(operator, "passkey_removed", text))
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
        if !now(&self.available_methods(operator).await?).contains(&Method::Passkey) {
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
        let (table, now) = (&self.passkey_table, self.core.now());
        if !table
            .set_counter(&key.id, key.counter, counter, now)
            .await?
        {
            let why = "the passkey was removed, or used at the same time elsewhere";
            self.record_failed(operator, &found.protected_action, method, why)
                .await;
            return Err(ControlError::SignInFailed);
        }
        let mut evidence = Evidence::of(Method::Passkey);
        evidence.signed = json!({
            "credential": key.credential, "public_key": encoded(&key.key),
            "nonce": encoded(&nonce), "client_data": encoded(&assertion.client_data),
            "authenticator_data": encoded(&assertion.authenticator_data),
            "signature": encoded(&assertion.signature),
        });
        evidence.credential_version = Some(key.id);
        evidence.key = Some(key.name);
        self.verified(operator, ask, found, evidence)
    }

    /// Passkeys that are accepted now.
    async fn proving_passkeys(&self, operator: &Operator) -> Result<Vec<StoredPasskey>> {
        let (links, person) = (self.recent_links().await?, operator.key());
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
