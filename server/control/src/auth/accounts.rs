//! Local accounts: who may sign in, how, and with which grants.
//!
//! One-time sign-in links are for users who have no password yet or forgot it.
//! A link must not be weaker than the credential it recovers. For an account with a password or a
//! passkey, it has to be created by another administrator with a step-up proof, or on Quorate's own
//! machine. For a while after the sign-in, the creator of the link may know the credentials that
//! were set through it: during that time these credentials prove nothing, and the two users count
//! as one person.

use std::{collections::HashMap, sync::Arc};

use quorate_audit_log::Draft;
use quorate_domain::permission::allows;
use quorate_model::{
    AccessRole, Actor, AuthMethod, Grant, Permission, Secret, Source, Timestamp,
    audit::AuditAction, is_control_or_bidi,
};
use uuid::Uuid;

use super::{
    access::{display_key, local_person},
    data::check_name,
    step_up::{ProofId, ProtectedAction, add_evidence},
    store::{AccountTable, LinkTable, PasskeyTable, StoredAccount, TokenTable, UsedLink},
};
use crate::{
    Access, Account, ControlError, Core, Operator, Result, StepUp, milliseconds, secrets, wording,
};

const MAX_GRANTS: usize = 100;

/// Local accounts, their one-time links, and API tokens.
#[derive(Clone)]
pub struct Accounts {
    pub(crate) core: Arc<Core>,
    pub(crate) access: Access,
    pub(crate) step_up: StepUp,
    pub(crate) account_table: AccountTable,
    pub(crate) link_table: LinkTable,
    pub(crate) passkey_table: PasskeyTable,
    pub(crate) token_table: TokenTable,
}

impl Accounts {
    /// # Errors
    /// `NotAllowed` for all but administrators.
    pub async fn list(&self, operator: &Operator) -> Result<Vec<Account>> {
        self.access
            .require_admin(operator, AuditAction::ListAccounts)
            .await?;
        let accounts = self.account_table.list().await?;
        Ok(accounts.into_iter().map(|stored| stored.account).collect())
    }

    /// New account without password, and the secret of its invitation.
    ///
    /// # Errors
    /// `NotAllowed`, `Invalid` (name taken or not a name, no such role), `AuditUnavailable`.
    pub async fn create(
        &self,
        operator: &Operator,
        name: &str,
        grants: Vec<Grant>,
    ) -> Result<(Account, Secret)> {
        self.access
            .require_admin(operator, AuditAction::AccountCreated)
            .await?;
        check_name(name)?;
        check_grants(&grants)?;
        if self.account_table.by_name(name).await?.is_some() {
            return Err(name_taken(name));
        }
        let now = self.core.now();
        let account = Account {
            id: Uuid::now_v7().to_string(),
            name: name.to_owned(),
            grants,
            disabled: false,
            has_password: false,
            created_at: now,
            last_sign_in: None,
        };
        let secret = secrets::fresh("")?;
        let text = format!(
            "Account {name} was created: {}.",
            wording::grants(&account.grants)
        );
        let service = self.clone();
        let added = account.clone();
        let name = name.to_owned();
        let hash = secrets::digest(secret.reveal());
        let made_by = self.link_maker(operator).await?;
        let draft = Draft::access(operator, AuditAction::AccountCreated, text).of_account(&name);
        self.core
            .recorded(draft, async move {
                let table = &service.account_table;
                let added = table.insert(&added, &hash, made_by.as_deref());
                if added.await? {
                    Ok(())
                } else {
                    Err(name_taken(&name))
                }
            })
            .await?;
        Ok((account, secret))
    }

    /// Disabling an account or an external user ends their sessions and links, and their tokens are
    /// rejected until they are enabled again.
    ///
    /// # Errors
    /// `NotAllowed`, `NotFound`, `Invalid` (the last administrator, or a name of several people),
    /// `AuditUnavailable`.
    pub async fn disable(&self, operator: &Operator, name: &str) -> Result<()> {
        let action = AuditAction::AccountDisabled;
        self.access.require_admin(operator, action).await?;
        let account = self.set_external_disabled(operator, name, true).await?;
        let Some(mut account) = account.filter(|account| !account.disabled) else {
            return Ok(());
        };
        self.check_administrator_left(&account).await?;
        account.disabled = true;
        let text = format!("Account {name} was disabled and its sessions were ended.");
        let draft = Draft::access(operator, action, text).of_account(name);
        self.save_disabled(account, draft).await
    }

    /// # Errors
    /// `NotAllowed`, `NotFound`, `Invalid` (a name of several people), `AuditUnavailable`.
    pub async fn enable(&self, operator: &Operator, name: &str) -> Result<()> {
        let action = AuditAction::AccountEnabled;
        self.access.require_admin(operator, action).await?;
        let account = self.set_external_disabled(operator, name, false).await?;
        let Some(mut account) = account.filter(|account| account.disabled) else {
            return Ok(());
        };
        account.disabled = false;
        let text = format!("Account {name} was enabled.");
        let draft = Draft::access(operator, action, text).of_account(name);
        self.save_disabled(account, draft).await
    }

    /// Records `draft`, and then saves whether `account` is disabled.
    async fn save_disabled(&self, account: Account, draft: Draft) -> Result<()> {
        let service = self.clone();
        self.core
            .recorded(draft, async move {
                let _settled = service.access.sessions.rotations.pause().await;
                let table = &service.account_table;
                if table.set_disabled(&account.id, account.disabled).await? {
                    Ok(())
                } else {
                    Err(last_administrator())
                }
            })
            .await
    }

    /// Takes effect immediately, also for open sessions.
    ///
    /// # Errors
    /// `NotAllowed`, `NotFound`, `Invalid` (the last administrator), `AuditUnavailable`.
    pub async fn set_grants(
        &self,
        operator: &Operator,
        name: &str,
        grants: Vec<Grant>,
    ) -> Result<()> {
        self.access
            .require_admin(operator, AuditAction::AccountGrants)
            .await?;
        check_grants(&grants)?;
        let stored = self.access.account_named(name).await?;
        if !allows(&grants, Permission::Administer, None) {
            self.check_administrator_left(&stored.account).await?;
        }
        let text = format!(
            "Account {name} now has {} (before: {}).",
            wording::grants(&grants),
            wording::grants(&stored.account.grants)
        );
        let service = self.clone();
        let mut draft = Draft::access(operator, AuditAction::AccountGrants, text).of_account(name);
        draft.sent = serde_json::json!({ "account": name, "grants": grants });
        self.core
            .recorded(draft, async move {
                let table = &service.account_table;
                let id = stored.account.id;
                if table.set_grants(&id, &grants).await? {
                    Ok(())
                } else {
                    Err(last_administrator())
                }
            })
            .await
    }

    /// An early check, for a clear error. The store checks again when it writes: two administrators
    /// may remove each other's role at the same time.
    async fn check_administrator_left(&self, taken: &Account) -> Result<()> {
        if self.account_table.administrator_left(&taken.id).await? {
            Ok(())
        } else {
            Err(last_administrator())
        }
    }
}

impl Access {
    /// The operator for `quorate user …` and `quorate token …`: anyone who can write to the data
    /// directory.
    #[must_use]
    pub fn command_line_operator(&self) -> Operator {
        let person = ["SUDO_USER", "USER", "LOGNAME"]
            .iter()
            .find_map(|variable| std::env::var(variable).ok().filter(|name| !name.is_empty()));
        Operator {
            actor: Actor {
                issuer: "machine".to_owned(),
                subject: "command-line".to_owned(),
                name: person.unwrap_or_else(|| "command line".to_owned()),
                means: AuthMethod::CommandLine,
            },
            grants: crate::everywhere(&[AccessRole::Admin]),
            source: Source::default(),
            session: None,
        }
    }

    pub(crate) async fn require_admin(
        &self,
        operator: &Operator,
        action: AuditAction,
    ) -> Result<()> {
        self.require_permission(operator, Permission::Administer, None, action)
            .await
    }

    pub(crate) async fn account_named(&self, name: &str) -> Result<StoredAccount> {
        let found = self.account_table.by_name(name).await?;
        found.ok_or_else(|| ControlError::not_found("account", name))
    }

    pub(crate) async fn display_names(&self) -> Result<DisplayNames> {
        let names = self
            .account_table
            .list()
            .await?
            .into_iter()
            .map(|stored| (stored.account.id, stored.account.name));
        Ok(DisplayNames(names.collect()))
    }
}

/// The names of all accounts, by ID.
pub(crate) struct DisplayNames(HashMap<String, String>);

impl DisplayNames {
    /// The name of the user with this key ([`Operator::key`]): an account or an external user.
    pub(crate) fn of(&self, key: &str) -> String {
        self.0.get(key).cloned().unwrap_or_else(|| display_key(key))
    }
}

fn last_administrator() -> ControlError {
    ControlError::invalid(
        "this is the last administrator account",
        "Give another account the role admin on all clusters first.",
    )
}

fn name_taken(name: &str) -> ControlError {
    ControlError::invalid(
        format!("an account named {name} already exists"),
        "Choose another name, or create a new one-time link for that account.",
    )
}

/// Each grant names at least one cluster; lists stay small.
pub(crate) fn check_grants(grants: &[Grant]) -> Result<()> {
    let good = |text: &String| {
        !text.is_empty() && text.len() <= 256 && !text.chars().any(is_control_or_bidi)
    };
    let sound = grants.len() <= MAX_GRANTS
        && grants.iter().all(|grant| {
            (1..=MAX_GRANTS).contains(&grant.selector.clusters.len())
                && grant.selector.tags.len() <= MAX_GRANTS
                && grant
                    .selector
                    .clusters
                    .iter()
                    .chain(&grant.selector.tags)
                    .all(good)
        });
    if sound {
        return Ok(());
    }
    Err(ControlError::invalid(
        "a role must apply to at least one cluster, and lists have at most 100 items",
        "List the clusters, or use `*` for all.",
    ))
}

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
        self.access
            .require_admin(operator, AuditAction::LinkCreated)
            .await?;
        let stored = self.access.account_named(name).await?;
        if stored.account.disabled {
            return Err(account_disabled(name));
        }
        let made_by = self.link_maker(operator).await?;
        if made_by == Some(local_person(&stored.account.id)) {
            let text =
                format!("Refused: {name} tried to create a sign-in link for their own account.");
            self.core
                .refused(Draft::refusal(operator, AuditAction::LinkCreated, text))
                .await;
            return Err(ControlError::AnotherPersonNeeded {
                what: "you cannot create a sign-in link for your own account".to_owned(),
                hint: "Ask another administrator, or run `quorate user link` on Quorate's machine.",
            });
        }
        let text = format!("Created a one-time sign-in link for {name}.");
        let mut draft = Draft::access(operator, AuditAction::LinkCreated, text).of_account(name);
        if self.has_credential(&stored).await? {
            let protected_action = ProtectedAction::Link {
                account: name.to_owned(),
            };
            let proved = self.step_up.require(operator, &protected_action, proof);
            add_evidence(&mut draft, proved.await?.as_ref());
        }
        let secret = secrets::fresh("")?;
        let hash = secrets::digest(secret.reveal());
        let service = self.clone();
        let now = self.core.now();
        self.core
            .recorded(draft, async move {
                let table = &service.link_table;
                let account = stored.account;
                let made = table.replace(&account, &hash, made_by.as_deref(), now);
                if made.await? {
                    Ok(())
                } else {
                    Err(account_disabled(&account.name))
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
        let newest = links
            .iter()
            .filter(|link| link.account == account && link.used_at <= set_at)
            .map(|link| link.used_at)
            .max()?;
        Some(newest.plus_ms(self.link_wait_ms())).filter(|from| *from > self.core.now())
    }

    fn link_wait_ms(&self) -> u64 {
        milliseconds(self.rules().link_wait)
    }
}

fn account_disabled(name: &str) -> ControlError {
    ControlError::invalid(
        format!("the account {name} is disabled"),
        "Enable it first.",
    )
}
