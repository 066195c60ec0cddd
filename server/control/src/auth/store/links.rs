//! Rows of one-time sign-in links. Used links stay for a while: the person who created the link may
//! know a password that was set through it.

use quorate_audit_log::DeletionPermit;
use quorate_database::{Connection, FromRow, Row, query, query_as, query_scalar};
use quorate_model::Timestamp;

use super::accounts::StoredAccount;
use crate::{
    ControlError, Database, Result,
    auth::{links::LINK_LIFE_MS, step_up::LINK_WAIT_LONGEST},
    base::database::time,
};

/// A sign-in with a link that another person created.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct UsedLink {
    pub(crate) account: String,
    /// The person's unique text, as approvals compare it.
    pub(crate) made_by: String,
    pub(crate) used_at: Timestamp,
}

impl FromRow for UsedLink {
    fn from_row(row: &Row) -> sqlx::Result<Self> {
        Ok(Self {
            account: row.get("account")?,
            made_by: row.get("made_by")?,
            used_at: time(row, "used_at")?,
        })
    }
}

/// False if the account is disabled. `made_by` is the person who created the link; `None` for
/// Quorate's own machine.
pub(super) async fn insert(
    connection: &mut Connection,
    account: &str,
    hash: &str,
    made_by: Option<&str>,
    now: Timestamp,
) -> sqlx::Result<bool> {
    query(
        "INSERT INTO links (hash, account, made_by, expires_at)
         SELECT ?, id, ?, ? FROM accounts WHERE id = ? AND disabled = 0",
    )
    .bind(hash)
    .bind(made_by)
    .bind(now.plus_ms(LINK_LIFE_MS).unix_ms())
    .bind(account)
    .execute(connection)
    .await
    .map(|added| added == 1)
}

/// Invalidates all links of the account, both for signing in and for setting a password without the
/// current one.
pub(super) async fn end(connection: &mut Connection, account: &str) -> sqlx::Result<()> {
    query("UPDATE links SET expires_at = 0 WHERE account = ?")
        .bind(account)
        .execute(connection)
        .await
        .map(|_| ())
}

/// A link that expires later was created while the clock was ahead, and would outlast its lifetime.
pub(super) fn latest_expiry(now: Timestamp) -> i64 {
    now.plus_ms(2 * LINK_LIFE_MS).unix_ms()
}

#[derive(Clone)]
pub(crate) struct LinkTable(pub(crate) Database);

impl LinkTable {
    /// A new link replaces the account's earlier ones; false if the account is disabled.
    pub(crate) async fn replace(
        &self,
        account: &str,
        hash: &str,
        made_by: Option<&str>,
        now: Timestamp,
    ) -> Result<bool> {
        let write = async {
            let mut transaction = self.0.begin().await?;
            end(&mut transaction, account).await?;
            let added = insert(&mut transaction, account, hash, made_by, now).await?;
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
                 AND links.expires_at <= ? AND accounts.disabled = 0",
        )
        .bind(hash)
        .bind(now.unix_ms())
        .bind(latest_expiry(now));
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
        .bind(latest_expiry(now));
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
