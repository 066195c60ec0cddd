//! `quorate.db` and the audit log reference each other, so that each shows when the other was
//! replaced by an earlier copy.
//!
//! An earlier `quorate.db` would bring back accounts, tokens and passkeys that were removed since.
//! Before anyone can sign in, these removals are applied again from the log.
//!
//! The log may have been restored too, so after any restore all access is suspended until somebody
//! confirms it on the server. That includes external users: the configuration with their roles is
//! part of a backup.

use std::collections::{BTreeMap, BTreeSet};

use quorate_audit_log::Draft;
use quorate_audit_verify::checkpoint::Signed;
use quorate_model::{
    Grant, Timestamp,
    audit::{AuditAction, Entry},
};

use super::external_accounts::EXTERNAL_USER;
use crate::{Access, Accounts, ControlError, Result};

/// Maximum time between the audit entry of a new password and the password in the store.
const SET_WITHIN_MS: u64 = 60_000;

/// Changes of one account since the store's last checkpoint.
#[derive(Default)]
struct AccountHistory {
    disabled: Option<bool>,
    grants: Option<Vec<Grant>>,
    /// When the newest password was set.
    password: Option<Timestamp>,
}

impl Access {
    /// Refuses callers from outside the server until a restore is confirmed.
    ///
    /// # Errors
    /// `Suspended`.
    pub async fn require_not_suspended(&self) -> Result<()> {
        if self.core.log.has_unconfirmed_restore().await {
            Err(ControlError::Suspended)
        } else {
            Ok(())
        }
    }
}

impl Accounts {
    /// Compares `quorate.db` with the log at the start. `recorded` is the generation of the store in
    /// the newest start or stop entry that has one.
    ///
    /// # Errors
    /// `Store` or `AuditUnavailable` if one of them cannot be read or written. Then no user can sign in.
    pub(crate) async fn compare_store_with_log(&self, recorded: Option<u64>) -> Result<()> {
        let audit = &self.core.log;
        let anchor = self.core.anchor.read().await?;
        let earlier = recorded.filter(|recorded| *recorded > anchor.generation);
        let known = anchor.checkpoint.as_deref().map(Signed::parse);
        let known = known
            .and_then(Result::ok)
            .map(|signed| signed.checkpoint.size);
        if known.is_none() && earlier.is_none() {
            // The store has not saved a checkpoint yet.
            return Ok(());
        }
        let since = audit.access_since(known.unwrap_or(0)).await?;
        let (applied, has_old_password) = self.repeat_removals(&since, earlier.is_some()).await?;
        // A backup of the same run has the same generation.
        let Some(generation) = earlier.or(has_old_password.then_some(anchor.generation)) else {
            return Ok(());
        };
        audit.report_outdated_store();
        self.core.anchor.catch_up(generation).await?;
        let text = format!(
            "quorate.db is older than the audit log. All sessions and one-time links were ended. {applied} accounts, tokens and passkeys were updated from the log."
        );
        audit
            .append(Draft::console(AuditAction::StoreOlder, text))
            .await?;
        Ok(())
    }

    /// Applies the removals again. Returns how many were needed, and whether a password was older
    /// than in the log: only an earlier store has such a password.
    async fn repeat_removals(&self, since: &[Entry], is_older_store: bool) -> Result<(u64, bool)> {
        let mut applied = 0;
        let mut has_old_password = false;
        for token in tokens(since) {
            let found = self.token_table.by_id_or_name(token).await?;
            if let Some(stored) = found.filter(|stored| !stored.token.revoked) {
                self.token_table
                    .revoke(&stored.token.id, self.core.now())
                    .await?;
                applied += 1;
            }
        }
        let removed: BTreeSet<&str> = credentials(since).collect();
        for passkey in self.passkey_table.list().await? {
            if removed.contains(passkey.credential.as_str()) {
                self.passkey_table.delete(&passkey.id).await?;
                applied += 1;
            }
        }
        for hash in disabled_users(since) {
            let table = &self.access.external_user_table;
            applied += u64::from(table.restore_disabled(hash).await?);
        }
        for (name, since) in accounts(since) {
            let Some(stored) = self.account_table.by_name(&name).await? else {
                continue;
            };
            let account = stored.account;
            let grants = since.grants.filter(|grants| *grants != account.grants);
            let disable = since.disabled == Some(true) && !account.disabled;
            if grants.is_some() || disable {
                let grants = grants.as_ref().unwrap_or(&account.grants);
                let disabled = disable || account.disabled;
                self.account_table
                    .restore(&account.id, grants, disabled)
                    .await?;
            }
            let is_old = |at: Timestamp| at.since(stored.password_set_at) > SET_WITHIN_MS;
            let password = since
                .password
                .is_some_and(|at| is_older_store || is_old(at));
            if password {
                has_old_password = true;
                self.account_table.clear_password(&account.id).await?;
            }
            applied += u64::from(grants.is_some() || disable || password);
        }
        Ok((applied, has_old_password))
    }
}

fn tokens(since: &[Entry]) -> impl Iterator<Item = &str> {
    since
        .iter()
        .filter(|entry| entry.has_action(AuditAction::TokenRevoked))
        .filter_map(|entry| entry.sent.get("token")?.as_str())
}

fn credentials(since: &[Entry]) -> impl Iterator<Item = &str> {
    since
        .iter()
        .filter(|entry| entry.has_action(AuditAction::PasskeyRemoved))
        .filter_map(|entry| entry.sent.get("credential")?.as_str())
}

/// The external users who were disabled, and not enabled again.
fn disabled_users(since: &[Entry]) -> BTreeSet<&str> {
    let mut disabled = BTreeSet::new();
    for entry in since {
        let Some(hash) = entry.sent.get(EXTERNAL_USER).and_then(|hash| hash.as_str()) else {
            continue;
        };
        if entry.has_action(AuditAction::AccountDisabled) {
            disabled.insert(hash);
        } else {
            disabled.remove(hash);
        }
    }
    disabled
}

fn accounts(since: &[Entry]) -> BTreeMap<String, AccountHistory> {
    let mut accounts: BTreeMap<String, AccountHistory> = BTreeMap::new();
    for entry in since {
        let Some(name) = entry.sent.get("account").and_then(|name| name.as_str()) else {
            continue;
        };
        if entry.sent.get(EXTERNAL_USER).is_some() {
            continue;
        }
        let account = accounts.entry(name.to_owned()).or_default();
        match entry.known_action() {
            Some(AuditAction::AccountDisabled) => account.disabled = Some(true),
            Some(AuditAction::AccountEnabled) => account.disabled = Some(false),
            Some(AuditAction::PasswordSet) => account.password = Some(entry.time),
            Some(AuditAction::AccountGrants) => {
                let grants = entry.sent.get("grants").cloned();
                account.grants = grants.and_then(|grants| serde_json::from_value(grants).ok());
            }
            _ => {}
        }
    }
    accounts
}
