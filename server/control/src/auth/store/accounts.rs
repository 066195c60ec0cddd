//! Rows of accounts and of their one-time sign-in links.

use quorate_audit_log::DeletionPermit;
use quorate_database::{Connection, Executor, FromRow, SqlRow, query, query_as, query_scalar};
use quorate_domain::permission::allows;
use quorate_model::{Grant, Permission, Timestamp};

use crate::{
    Account, ControlError, Database, Json, Result,
    auth::{access::local_person, step_up::LINK_WAIT_LONGEST},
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
    fn from_row(row: &SqlRow) -> sqlx::Result<Self> {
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
            let now = account.created_at;
            insert_link(&mut transaction, account, link_hash, made_by, now).await?;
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
                .bind(Json(&grants.to_vec()))
                .bind(id)
                .execute(&mut *transaction)
                .await?;
            if !administers {
                end_links_made_by(&mut transaction, id).await?;
            }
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
            .bind(Json(&grants.to_vec()))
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
                end_links(&mut transaction, id).await?;
                end_links_made_by(&mut transaction, id).await?;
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
        former: Option<&str>,
        password: &str,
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
            end_links(&mut transaction, id).await?;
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
    let is_one = administrators
        .clone()
        .any(|stored| stored.account.id == without);
    Ok(!is_one || administrators.any(|stored| stored.account.id != without))
}

/// How long a one-time link works, and how long after signing in with it a password can be set
/// without the current one, in milliseconds.
const LINK_LIFE_MS: u64 = 15 * 60_000;
/// How long the link of an [invited](Account::is_invited) account works.
const INVITATION_LIFE_MS: u64 = 7 * 24 * 60 * 60_000;

/// A sign-in with a link that another person created.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct UsedLink {
    pub(crate) account: String,
    /// The person's unique text, as approvals compare it.
    pub(crate) made_by: String,
    pub(crate) used_at: Timestamp,
}

impl FromRow for UsedLink {
    fn from_row(row: &SqlRow) -> sqlx::Result<Self> {
        Ok(Self {
            account: row.get("account")?,
            made_by: row.get("made_by")?,
            used_at: time(row, "used_at")?,
        })
    }
}

/// False if the account is disabled. `made_by` is the person who created the link; `None` for
/// Quorate's own machine.
async fn insert_link(
    connection: &mut Connection,
    account: &Account,
    hash: &str,
    made_by: Option<&str>,
    now: Timestamp,
) -> sqlx::Result<bool> {
    let life = if account.is_invited() {
        INVITATION_LIFE_MS
    } else {
        LINK_LIFE_MS
    };
    query(
        "INSERT INTO links (hash, account, made_by, expires_at)
         SELECT ?, id, ?, ? FROM accounts WHERE id = ? AND disabled = 0",
    )
    .bind(hash)
    .bind(made_by)
    .bind(now.plus_ms(life).unix_ms())
    .bind(&account.id)
    .execute(connection)
    .await
    .map(|added| added == 1)
}

/// Invalidates all links of the account, both for signing in and for setting a password without the
/// current one.
async fn end_links(connection: &mut Connection, account: &str) -> sqlx::Result<()> {
    query("UPDATE links SET expires_at = 0 WHERE account = ?")
        .bind(account)
        .execute(connection)
        .await
        .map(|_| ())
}

/// For an account that no longer manages access: its owner knows these links, and could come back through one.
async fn end_links_made_by(connection: &mut Connection, account: &str) -> sqlx::Result<()> {
    let person = local_person(account);
    query("UPDATE links SET expires_at = 0 WHERE made_by = ? AND used_at IS NULL")
        .bind(&person)
        .execute(connection)
        .await
        .map(|_| ())
}

/// A link that expires later was created while the clock was ahead, and would outlast its lifetime.
pub(super) fn latest_expiry(now: Timestamp) -> i64 {
    now.plus_ms(2 * LINK_LIFE_MS).unix_ms()
}

/// Used links stay for a while: the person who created the link may know a password that was set through it.
#[derive(Clone)]
pub(crate) struct LinkTable(pub(crate) Database);

impl LinkTable {
    /// A new link replaces the account's earlier ones; false if the account is disabled.
    pub(crate) async fn replace(
        &self,
        account: &Account,
        hash: &str,
        made_by: Option<&str>,
        now: Timestamp,
    ) -> Result<bool> {
        let write = async {
            let mut transaction = self.0.begin().await?;
            end_links(&mut transaction, &account.id).await?;
            let added = insert_link(&mut transaction, account, hash, made_by, now).await?;
            transaction.commit().await.map(|()| added)
        };
        write
            .await
            .map_err(ControlError::store("adding a one-time link"))
    }

    /// Deletes the links that no rule needs any more.
    pub(crate) async fn delete_old(&self, permit: &DeletionPermit) -> Result<()> {
        let delete = query("DELETE FROM links WHERE expires_at < ?1 AND COALESCE(used_at, 0) < ?1")
            .bind(permit.now().minus_ms(LINK_WAIT_LONGEST).unix_ms());
        self.0.execute("deleting old one-time links", delete).await
    }

    /// The account of a link that can still be used.
    pub(crate) async fn account(
        &self,
        hash: &str,
        now: Timestamp,
    ) -> Result<Option<StoredAccount>> {
        let account = query_as(
            "SELECT accounts.* FROM links JOIN accounts ON accounts.id = links.account
             WHERE links.hash = ? AND links.used_at IS NULL AND links.expires_at > ?
                 AND (links.expires_at <= ? OR accounts.last_sign_in IS NULL)
                 AND links.expires_at <= ? AND accounts.disabled = 0",
        )
        .bind(hash)
        .bind(now.unix_ms())
        .bind(latest_expiry(now))
        .bind(latest_expiry(now.plus_ms(INVITATION_LIFE_MS)));
        self.0.row("reading a one-time link", account).await
    }

    /// True for exactly one caller.
    pub(crate) async fn use_up(&self, hash: &str, now: Timestamp) -> Result<bool> {
        let update = query(
            "UPDATE links SET used_at = ?2, expires_at = ?3
             WHERE hash = ?1 AND used_at IS NULL AND expires_at > ?2 AND expires_at <= ?4",
        )
        .bind(hash)
        .bind(now.unix_ms())
        .bind(now.plus_ms(LINK_LIFE_MS).unix_ms())
        .bind(latest_expiry(now.plus_ms(INVITATION_LIFE_MS)));
        self.0.changes_row("using a one-time link", update).await
    }

    /// Whether a link was recently used to sign in to the account and no password was set since.
    pub(crate) async fn has_recent_sign_in(&self, account: &str, now: Timestamp) -> Result<bool> {
        query_scalar(
            "SELECT EXISTS (SELECT 1 FROM links
                 WHERE account = ? AND used_at IS NOT NULL AND expires_at > ? AND expires_at <= ?)",
        )
        .bind(account)
        .bind(now.unix_ms())
        .bind(latest_expiry(now))
        .fetch_one(&self.0.read)
        .await
        .map_err(ControlError::store("reading one-time links"))
    }

    /// Sign-ins since `since` with links that other people created.
    pub(crate) async fn used_since(&self, since: Timestamp) -> Result<Vec<UsedLink>> {
        let links = query_as(
            "SELECT account, made_by, used_at FROM links
             WHERE used_at > ? AND made_by IS NOT NULL",
        )
        .bind(since.unix_ms());
        self.0.rows("reading one-time links", links).await
    }
}
