//! What administrators do with external users: list, disable and enable them.

use std::collections::BTreeSet;

use quorate_audit_log::Draft;
use quorate_model::{AuthMethod, Grant, Timestamp, audit::AuditAction};

use super::{
    access::{KnownGrants, display_key},
    store::{StoredUser, canonical_key, user_hash},
};
use crate::{Account, Accounts, ControlError, Operator, Result};

/// The key in an audit entry about an external user, whose value is the [`user_hash`] of their [`canonical_key`].
pub(super) const EXTERNAL_USER: &str = "external_user";

/// A user whom a sign-on proxy or an OpenID provider has reported.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExternalUser {
    /// Subject and issuer. Names only this user for [`Accounts::disable`].
    pub id: String,
    pub name: String,
    /// Empty for commands on the server, which do not know the role mapping.
    pub grants: Vec<Grant>,
    pub is_disabled: bool,
    /// Whether they have no rights until they sign in again.
    pub needs_sign_in: bool,
    pub is_caller: bool,
    pub seen_at: Timestamp,
}

impl Accounts {
    /// # Errors
    /// `NotAllowed` for all but administrators.
    pub async fn external_users(&self, operator: &Operator) -> Result<Vec<ExternalUser>> {
        let access = &self.access;
        access
            .require_admin(operator, AuditAction::ListAccounts)
            .await?;
        let mut listed = Vec::new();
        for user in access.external_user_table.list().await? {
            let facts = access.facts_of(user).await?;
            let rights = access.rights(&facts);
            listed.push(ExternalUser {
                id: display_key(&facts.user.key),
                name: facts.user.name().to_owned(),
                needs_sign_in: matches!(rights, KnownGrants::Lapsed(_)),
                grants: rights.into_grants(),
                is_disabled: facts.is_disabled,
                is_caller: canonical_key(&facts.user.key) == canonical_key(&operator.key()),
                seen_at: facts.user.seen_at,
            });
        }
        Ok(listed)
    }

    /// Disables or enables the external user with this name, if there is one. Returns the local account with
    /// this name, for the caller to do the same.
    pub(super) async fn set_external_disabled(
        &self,
        operator: &Operator,
        name: &str,
        disabled: bool,
    ) -> Result<Option<Account>> {
        let account = self.account_table.by_name(name).await?;
        let account = account.map(|stored| stored.account);
        // A page has a row for each. On the command line, an account from before single sign-on must not hide
        // the person who has the same name now.
        if account.is_some() && operator.actor.means != AuthMethod::CommandLine {
            return Ok(account);
        }
        let table = self.access.external_user_table.clone();
        let Some(user) = only_user_named(table.list().await?, name)? else {
            let found = account.ok_or_else(|| ControlError::not_found("account", name));
            return found.map(Some);
        };
        if table.is_disabled(&user.key).await? == disabled {
            return Ok(account);
        }
        let name = user.name();
        let (action, text) = if disabled {
            let text =
                format!("The external user {name} was disabled and their sessions were ended.");
            (AuditAction::AccountDisabled, text)
        } else {
            let text = format!("The external user {name} was enabled.");
            (AuditAction::AccountEnabled, text)
        };
        let mut draft = Draft::access(operator, action, text).naming(name);
        let hash = user_hash(&canonical_key(&user.key));
        draft.sent = serde_json::json!({ "account": name, EXTERNAL_USER: hash });
        let sessions = self.access.sessions.clone();
        self.core
            .recorded(draft, async move {
                let _settled = sessions.rotations.pause().await;
                if disabled {
                    table.disable(&user.key).await
                } else {
                    table.enable(&user.key).await
                }
            })
            .await?;
        // Makes open streams check their user now.
        self.core.tick();
        Ok(account)
    }
}

/// An ID wins over names, which users may be able to choose themselves.
fn only_user_named(mut users: Vec<StoredUser>, name: &str) -> Result<Option<StoredUser>> {
    if let Some(user) = users.iter().find(|user| display_key(&user.key) == name) {
        return Ok(Some(user.clone()));
    }
    users.retain(|user| user.is_known_as(name));
    let mut seen = BTreeSet::new();
    users.retain(|user| seen.insert(canonical_key(&user.key)));
    if users.len() < 2 {
        return Ok(users.pop());
    }
    let ids = users.iter().map(|user| display_key(&user.key));
    let ids: Vec<String> = ids.map(|id| format!("\"{id}\"")).collect();
    Err(ControlError::invalid(
        format!("{} people have this name", ids.len()),
        format!("Use one of these IDs instead: {}.", ids.join(", ")),
    ))
}
