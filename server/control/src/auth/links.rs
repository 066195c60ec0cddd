//! One-time sign-in links, for users who have no password yet or forgot it.
//!
//! A link must not be weaker than the credential it recovers. For an account with a password or a
//! passkey, it has to be created by another administrator with a step-up proof, or on Quorate's own
//! machine. For a while after the sign-in, the creator of the link may know the credentials that
//! were set through it: during that time these credentials prove nothing, and the two users count
//! as one person.

use quorate_audit_log::Draft;
use quorate_model::{AuthMethod, Secret, Timestamp};

use super::{
    access::local_person,
    step_up::{ProofId, ProtectedAction, add_evidence},
    store::{StoredAccount, UsedLink},
};
use crate::{Account, Accounts, ControlError, Operator, Result, StepUp, milliseconds, secrets};

/// How long a one-time link works, and how long after signing in with it a password can be set
/// without the current one, in milliseconds.
pub(crate) const LINK_LIFE_MS: u64 = 15 * 60_000;
const ACTION: &str = "link_created";

impl Accounts {
    /// Creates a one-time link secret for an account; earlier links stop working. `proof` is needed
    /// if the account has a password or a passkey.
    ///
    /// # Errors
    /// `NotAllowed`, `NotFound`, `Invalid` (disabled), `AnotherPersonNeeded` (one's own account),
    /// `StepUpNeeded`, `AuditUnavailable`.
    pub async fn create_link(
        &self,
        operator: &Operator,
        name: &str,
        proof: Option<&ProofId>,
    ) -> Result<Secret> {
        self.access.require_admin(operator, ACTION).await?;
        let stored = self.access.account_named(name).await?;
        if stored.account.disabled {
            return Err(disabled(name));
        }
        let made_by = self.link_maker(operator).await?;
        if made_by == Some(local_person(&stored.account.id)) {
            let text =
                format!("Refused: {name} tried to create a sign-in link for their own account.");
            self.core
                .refused(Draft::refusal(operator, ACTION, text))
                .await;
            return Err(ControlError::AnotherPersonNeeded {
                what: "you cannot create a sign-in link for your own account".to_owned(),
                hint: "Ask another administrator, or run `quorate user link` on Quorate's machine.",
            });
        }
        let text = format!("Created a one-time sign-in link for {name}.");
        let mut draft = Draft::access(operator, ACTION, text).of_account(name);
        if self.has_credential(&stored).await? {
            let protected_action = ProtectedAction::Link {
                account: name.to_owned(),
            };
            let proved = self.step_up.require(operator, &protected_action, proof);
            add_evidence(&mut draft, proved.await?.as_ref());
        }
        let secret = secrets::fresh("")?;
        let hash = secrets::digest(secret.reveal());
        let (service, now) = (self.clone(), self.core.now());
        self.core
            .recorded(draft, async move {
                let (table, account) = (&service.link_table, stored.account);
                let made = table.replace(&account.id, &hash, made_by.as_deref(), now);
                if made.await? {
                    Ok(())
                } else {
                    Err(disabled(&account.name))
                }
            })
            .await?;
        Ok(secret)
    }

    /// The account that a valid link signs in to; does not use the link up.
    ///
    /// # Errors
    /// `Store`.
    pub async fn of_link(&self, secret: &Secret) -> Result<Option<Account>> {
        let hash = secrets::digest(secret.reveal());
        let found = self.link_table.account(&hash, self.core.now()).await?;
        Ok(found.map(|stored| stored.account))
    }

    /// The person who creates a link; `None` on Quorate's own machine, which needs no second
    /// person.
    pub(crate) async fn link_maker(&self, operator: &Operator) -> Result<Option<String>> {
        match operator.actor.means {
            AuthMethod::CommandLine => Ok(None),
            _ => self.access.person(&operator.actor).await.map(Some),
        }
    }

    async fn has_credential(&self, stored: &StoredAccount) -> Result<bool> {
        let passkeys = self.passkey_table.of_person(&stored.account.id).await?;
        Ok(stored.password.is_some() || !passkeys.is_empty())
    }
}

impl StepUp {
    /// Recent sign-ins with links that other people created.
    pub(crate) async fn recent_links(&self) -> Result<Vec<UsedLink>> {
        let since = self.core.now().minus_ms(self.link_wait_ms());
        self.link_table.used_since(since).await
    }

    /// When a password or passkey of `account` that was set at `set_at` starts to count as a proof;
    /// `None` if it already does.
    pub(crate) fn proves_from(
        &self,
        links: &[UsedLink],
        account: &str,
        set_at: Timestamp,
    ) -> Option<Timestamp> {
        let before = links
            .iter()
            .filter(|link| link.account == account && link.used_at <= set_at);
        let newest = before.map(|link| link.used_at).max()?;
        Some(newest.plus_ms(self.link_wait_ms())).filter(|from| *from > self.core.now())
    }

    fn link_wait_ms(&self) -> u64 {
        milliseconds(self.rules().link_wait)
    }
}

fn disabled(name: &str) -> ControlError {
    ControlError::invalid(
        format!("the account {name} is disabled"),
        "Enable it first.",
    )
}
