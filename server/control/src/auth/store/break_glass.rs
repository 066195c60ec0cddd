//! Rows of emergency links. Used links stay, because the interface reports them.

use quorate_database::{query, query_as};
use quorate_model::Timestamp;

use super::accounts::latest_expiry;
use crate::{ControlError, Database, Result};

pub(crate) struct UsedBreakGlassLink {
    pub(crate) by: String,
    pub(crate) reason: String,
    pub(crate) at: Timestamp,
}

#[derive(Clone)]
pub(crate) struct BreakGlassTable(pub(crate) Database);

impl BreakGlassTable {
    pub(crate) async fn insert(
        &self,
        hash: &str,
        reason: &str,
        by: &str,
        expires_at: Timestamp,
    ) -> Result<()> {
        let insert = query(
            "INSERT INTO break_glass (hash, reason, made_by, expires_at) VALUES (?, ?, ?, ?)",
        )
        .bind(hash)
        .bind(reason)
        .bind(by)
        .bind(expires_at.unix_ms());
        self.0.execute("saving a break-glass link", insert).await
    }

    /// Consumes a link; returns who created it and why.
    pub(crate) async fn use_up(
        &self,
        hash: &str,
        now: Timestamp,
    ) -> Result<Option<(String, String)>> {
        query_as(
            "UPDATE break_glass SET used_at = ?1
             WHERE hash = ?2 AND used_at IS NULL AND expires_at > ?1 AND expires_at <= ?3
             RETURNING made_by, reason",
        )
        .bind(now.unix_ms())
        .bind(hash)
        .bind(latest_expiry(now))
        .fetch_optional(&self.0.write)
        .await
        .map_err(ControlError::store("using a break-glass link"))
    }

    /// The newest emergency sign-in since `since`.
    pub(crate) async fn newest_sign_in(
        &self,
        since: Timestamp,
    ) -> Result<Option<UsedBreakGlassLink>> {
        let newest = query_as(
            "SELECT made_by, reason, used_at FROM break_glass
             WHERE used_at > ? ORDER BY used_at DESC LIMIT 1",
        )
        .bind(since.unix_ms());
        let found = self.0.row("reading break-glass links", newest).await?;
        Ok(found.map(|(by, reason, at)| UsedBreakGlassLink {
            by,
            reason,
            at: Timestamp::from_unix_ms(at),
        }))
    }
}
