//! Local accounts: who may sign in, how, and with which grants.

use std::{collections::HashMap, sync::Arc};

use quorate_audit_log::Draft;
use quorate_domain::permission::allows;
use quorate_model::{
    AccessRole, Actor, AuthMethod, Grant, Permission, Secret, Source, is_control_or_bidi,
};
use uuid::Uuid;

use super::{
    external_users::display_key,
    store::{AccountTable, LinkTable, PasskeyTable, StoredAccount, TokenTable},
};
use crate::{Access, Account, ControlError, Core, Operator, Result, StepUp, secrets, wording};

pub(crate) const NAME_LONGEST: usize = 64;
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
        self.access.require_admin(operator, "list_accounts").await?;
        let accounts = self.account_table.list().await?;
        Ok(accounts.into_iter().map(|stored| stored.account).collect())
    }

    /// New account without password, and its one-time link secret (15 minutes, single use).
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
            .require_admin(operator, "account_created")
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
        let (service, added, name) = (self.clone(), account.clone(), name.to_owned());
        let hash = secrets::digest(secret.reveal());
        let made_by = self.link_maker(operator).await?;
        let draft = Draft::access(operator, "account_created", text).of_account(&name);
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

    /// Disabling an account ends its sessions and links, and its tokens are rejected until it is
    /// enabled again.
    ///
    /// # Errors
    /// `NotAllowed`, `NotFound`, `Invalid` (the last administrator), `AuditUnavailable`.
    pub async fn disable(&self, operator: &Operator, name: &str, disable: bool) -> Result<()> {
        let action = if disable {
            "account_disabled"
        } else {
            "account_enabled"
        };
        self.access.require_admin(operator, action).await?;
        let stored = self.access.account_named(name).await?;
        if stored.account.disabled == disable {
            return Ok(());
        }
        if disable {
            self.check_administrator_left(&stored.account).await?;
        }
        let state = if disable {
            "disabled and its sessions were ended"
        } else {
            "enabled"
        };
        let text = format!("Account {name} was {state}.");
        let service = self.clone();
        let draft = Draft::access(operator, action, text).of_account(name);
        self.core
            .recorded(draft, async move {
                let _settled = service.access.sessions.rotations.pause().await;
                let (table, id) = (&service.account_table, stored.account.id);
                if table.set_disabled(&id, disable).await? {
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
            .require_admin(operator, "account_grants")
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
        let mut draft = Draft::access(operator, "account_grants", text).of_account(name);
        draft.sent = serde_json::json!({ "account": name, "grants": grants });
        self.core
            .recorded(draft, async move {
                let (table, id) = (&service.account_table, stored.account.id);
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

    pub(crate) async fn require_admin(&self, operator: &Operator, action: &str) -> Result<()> {
        let needed = (Permission::Administer, None);
        self.require_permission(operator, needed, action).await
    }

    pub(crate) async fn account_named(&self, name: &str) -> Result<StoredAccount> {
        let found = self.account_table.by_name(name).await?;
        found.ok_or_else(|| ControlError::not_found("account", name))
    }

    pub(crate) async fn display_names(&self) -> Result<DisplayNames> {
        let accounts = self.account_table.list().await?.into_iter();
        let names = accounts.map(|stored| (stored.account.id, stored.account.name));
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

/// Names of accounts and tokens: `a-z`, `0-9`, `.`, `_` and `-`, at most 64 of them.
pub(crate) fn check_name(name: &str) -> Result<()> {
    let plain = |byte: u8| {
        byte.is_ascii_lowercase() || byte.is_ascii_digit() || matches!(byte, b'.' | b'_' | b'-')
    };
    if (1..=NAME_LONGEST).contains(&name.len()) && name.bytes().all(plain) {
        return Ok(());
    }
    Err(ControlError::invalid(
        "names may contain only a to z, 0 to 9, dot, underscore and hyphen, at most 64 characters",
        "Choose another name.",
    ))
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
