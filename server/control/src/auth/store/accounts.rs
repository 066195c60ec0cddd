//! Rows of accounts.

use quorate_database::{Executor, FromRow, Row, query, query_as};
use quorate_domain::permission::allows;
use quorate_model::{Grant, Permission, Timestamp};

use super::links;
use crate::{
    Account, ControlError, Database, Json, Result,
    base::database::{json, optional_time, time},
};

/// An account including the fields that never leave the store.
#[derive(Clone)]
pub(crate) struct StoredAccount {
    pub(crate) account: Account,
    pub(crate) password: Option<String>,
    pub(crate) password_set_at: Timestamp,
}

impl FromRow for StoredAccount {
    fn from_row(row: &Row) -> sqlx::Result<Self> {
        let password: Option<String> = row.get("password")?;
        Ok(Self {
            account: Account {
                id: row.get("id")?,
                name: row.get("name")?,
                grants: json(row, "grants")?,
                disabled: row.get("disabled")?,
                has_password: password.is_some(),
                created_at: time(row, "created_at")?,
                last_sign_in: optional_time(row, "last_sign_in")?,
            },
            password,
            password_set_at: optional_time(row, "password_set_at")?.unwrap_or_default(),
        })
    }
}

#[derive(Clone)]
pub(crate) struct AccountTable(pub(crate) Database);

impl AccountTable {
    pub(crate) async fn list(&self) -> Result<Vec<StoredAccount>> {
        let accounts = query_as("SELECT * FROM accounts ORDER BY name");
        self.0.rows("listing accounts", accounts).await
    }

    pub(crate) async fn by_id(&self, id: &str) -> Result<Option<StoredAccount>> {
        let account = query_as("SELECT * FROM accounts WHERE id = ?").bind(id);
        self.0.row("reading an account", account).await
    }

    pub(crate) async fn by_name(&self, name: &str) -> Result<Option<StoredAccount>> {
        let account = query_as("SELECT * FROM accounts WHERE name = ?").bind(name);
        self.0.row("reading an account", account).await
    }

    /// Whether an active administrator of everything remains without this account.
    pub(crate) async fn administrator_left(&self, id: &str) -> Result<bool> {
        administrator_left(&self.0.read, id)
            .await
            .map_err(ControlError::store("searching for an administrator"))
    }

    /// Inserts the account and its first one-time link, created by `made_by`, in one transaction;
    /// false if the name is taken.
    pub(crate) async fn insert(
        &self,
        account: &Account,
        link_hash: &str,
        made_by: Option<&str>,
    ) -> Result<bool> {
        let write = async {
            let mut transaction = self.0.begin().await?;
            let added = query(
                "INSERT INTO accounts (id, name, grants, disabled, created_at)
                 VALUES (?, ?, ?, 0, ?) ON CONFLICT DO NOTHING",
            )
            .bind(&account.id)
            .bind(&account.name)
            .bind(Json(&account.grants))
            .bind(account.created_at.unix_ms())
            .execute(&mut *transaction)
            .await?;
            if added == 0 {
                return transaction.rollback().await.map(|()| false);
            }
            let (id, now) = (&account.id, account.created_at);
            links::insert(&mut transaction, id, link_hash, made_by, now).await?;
            transaction.commit().await.map(|()| true)
        };
        write
            .await
            .map_err(ControlError::store("adding an account"))
    }

    pub(crate) async fn set_last_sign_in(&self, id: &str, now: Timestamp) -> Result<()> {
        let update = query("UPDATE accounts SET last_sign_in = ? WHERE id = ?")
            .bind(now.unix_ms())
            .bind(id);
        self.0.execute("saving the time of a sign-in", update).await
    }

    /// False if no administrator would remain.
    pub(crate) async fn set_grants(&self, id: &str, grants: &[Grant]) -> Result<bool> {
        let write = async {
            let mut transaction = self.0.begin().await?;
            let administers = allows(grants, Permission::Administer, None);
            if !administers && !administrator_left(&mut *transaction, id).await? {
                return transaction.rollback().await.map(|()| false);
            }
            query("UPDATE accounts SET grants = ? WHERE id = ?")
                .bind(Json(grants))
                .bind(id)
                .execute(&mut *transaction)
                .await?;
            transaction.commit().await.map(|()| true)
        };
        write
            .await
            .map_err(ControlError::store("changing an account's grants"))
    }

    /// Restores an account from the audit log into an older store. Does not protect the last
    /// administrator: a command on Quorate's machine can create another one.
    pub(crate) async fn restore(&self, id: &str, grants: &[Grant], disabled: bool) -> Result<()> {
        let update = query("UPDATE accounts SET grants = ?, disabled = ? WHERE id = ?")
            .bind(Json(grants))
            .bind(disabled)
            .bind(id);
        self.0.execute("restoring an account", update).await
    }

    /// Disabling also ends the account's sessions and one-time links; false if no administrator
    /// would remain.
    pub(crate) async fn set_disabled(&self, id: &str, disabled: bool) -> Result<bool> {
        let write = async {
            let mut transaction = self.0.begin().await?;
            if disabled && !administrator_left(&mut *transaction, id).await? {
                return transaction.rollback().await.map(|()| false);
            }
            query("UPDATE accounts SET disabled = ? WHERE id = ?")
                .bind(disabled)
                .bind(id)
                .execute(&mut *transaction)
                .await?;
            if disabled {
                query("DELETE FROM sessions WHERE account = ?")
                    .bind(id)
                    .execute(&mut *transaction)
                    .await?;
                links::end(&mut transaction, id).await?;
            }
            transaction.commit().await.map(|()| true)
        };
        write
            .await
            .map_err(ControlError::store("disabling an account"))
    }

    /// Replaces only the hash, after the hashing parameters changed.
    pub(crate) async fn replace_password_hash(&self, id: &str, old: &str, new: &str) -> Result<()> {
        let update = query("UPDATE accounts SET password = ? WHERE id = ? AND password = ?")
            .bind(new)
            .bind(id)
            .bind(old);
        self.0.execute("updating a password hash", update).await
    }

    /// Sets a new password, and ends the account's links and all its sessions except `keep`. False
    /// if the account was disabled, or its password is no longer `former`.
    pub(crate) async fn set_password(
        &self,
        id: &str,
        (former, password): (Option<&str>, &str),
        now: Timestamp,
        keep: Option<&str>,
    ) -> Result<bool> {
        let write = async {
            let mut transaction = self.0.begin().await?;
            let set = query(
                "UPDATE accounts SET password = ?, password_set_at = ?
                 WHERE id = ? AND password IS NOT DISTINCT FROM ? AND disabled = 0",
            )
            .bind(password)
            .bind(now.unix_ms())
            .bind(id)
            .bind(former)
            .execute(&mut *transaction)
            .await?;
            if set == 0 {
                return transaction.rollback().await.map(|()| false);
            }
            query("DELETE FROM sessions WHERE account = ? AND hash IS DISTINCT FROM ?")
                .bind(id)
                .bind(keep)
                .execute(&mut *transaction)
                .await?;
            links::end(&mut transaction, id).await?;
            transaction.commit().await.map(|()| true)
        };
        write
            .await
            .map_err(ControlError::store("setting a password"))
    }

    /// The owner needs a one-time link to sign in again.
    pub(crate) async fn clear_password(&self, id: &str) -> Result<()> {
        let update = query("UPDATE accounts SET password = NULL WHERE id = ?").bind(id);
        self.0.execute("deleting an earlier password", update).await
    }
}

/// Whether an active administrator of everything exists besides this account. Also true if this
/// account is not one.
async fn administrator_left(read: impl Executor<'_>, without: &str) -> sqlx::Result<bool> {
    let accounts: Vec<StoredAccount> = query_as("SELECT * FROM accounts WHERE disabled = 0")
        .fetch_all(read)
        .await?;
    let administers = |stored: &&StoredAccount| {
        let grants = &stored.account.grants;
        allows(grants, Permission::Administer, None)
    };
    let mut administrators = accounts.iter().filter(administers);
    let is_one = administrators.clone().any(|it| it.account.id == without);
    Ok(!is_one || administrators.any(|it| it.account.id != without))
}
