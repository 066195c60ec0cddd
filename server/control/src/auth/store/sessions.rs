//! Rows of sessions, keyed by the SHA-256 of their IDs.

use quorate_database::{FromRow, SqlRow, query, query_as};
use quorate_model::Timestamp;

use crate::{
    Database, Json, Result, SessionRecord,
    auth::logins::HASH_PREFIX,
    base::database::{json, time},
};

pub(crate) struct StoredSession {
    pub(crate) hash: String,
    pub(crate) record: SessionRecord,
    pub(crate) created_at: Timestamp,
    pub(crate) last_seen: Timestamp,
}

impl FromRow for StoredSession {
    fn from_row(row: &SqlRow) -> sqlx::Result<Self> {
        Ok(Self {
            hash: row.get("hash")?,
            record: SessionRecord {
                account: row.get("account")?,
                data: json(row, "data")?,
                expires_at: time(row, "expires_at")?,
                peer: row.get("peer")?,
                user_agent: row.get("user_agent")?,
            },
            created_at: time(row, "created_at")?,
            last_seen: time(row, "last_seen")?,
        })
    }
}

#[derive(Clone)]
pub(crate) struct SessionTable(pub(crate) Database);

impl SessionTable {
    /// True if the session is new; an existing ID is never taken over. Fails for an account that
    /// was disabled since it signed in.
    pub(crate) async fn insert(
        &self,
        hash: &str,
        record: &SessionRecord,
        now: Timestamp,
    ) -> Result<bool> {
        let insert = query(
            "INSERT INTO sessions
                 (hash, account, data, created_at, last_seen, expires_at, peer, user_agent)
             SELECT ?1, ?2, ?3, ?4, ?4, ?5, ?6, ?7
             WHERE NOT EXISTS (SELECT 1 FROM accounts WHERE id = ?2 AND disabled = 1)
             ON CONFLICT DO NOTHING",
        )
        .bind(hash)
        .bind(&record.account)
        .bind(Json(&record.data))
        .bind(now.unix_ms())
        .bind(record.expires_at.unix_ms())
        .bind(&record.peer)
        .bind(&record.user_agent);
        self.0.changes_row("adding a session", insert).await
    }

    /// False if the session does not exist. An update can make it end sooner, but never later.
    pub(crate) async fn update(
        &self,
        hash: &str,
        record: &SessionRecord,
        now: Timestamp,
    ) -> Result<bool> {
        let update = query(
            "UPDATE sessions SET account = ?1, data = ?2, last_seen = ?3,
                 expires_at = CASE WHEN expires_at < ?4 THEN expires_at ELSE ?4 END,
                 peer = COALESCE(?5, peer), user_agent = COALESCE(?6, user_agent)
             WHERE hash = ?7",
        )
        .bind(&record.account)
        .bind(Json(&record.data))
        .bind(now.unix_ms())
        .bind(record.expires_at.unix_ms())
        .bind(&record.peer)
        .bind(&record.user_agent)
        .bind(hash);
        self.0.changes_row("saving a session", update).await
    }

    pub(crate) async fn by_hash(&self, hash: &str) -> Result<Option<StoredSession>> {
        let session = query_as("SELECT * FROM sessions WHERE hash = ?").bind(hash);
        self.0.row("reading a session", session).await
    }

    pub(crate) async fn set_last_seen(&self, hash: &str, now: Timestamp) -> Result<()> {
        let update = query("UPDATE sessions SET last_seen = ? WHERE hash = ?")
            .bind(now.unix_ms())
            .bind(hash);
        self.0
            .execute("saving the last use of a session", update)
            .await
    }

    /// False if the session does not exist.
    pub(crate) async fn delete(&self, hash: &str) -> Result<bool> {
        let delete = query("DELETE FROM sessions WHERE hash = ?").bind(hash);
        self.0.changes_row("ending a session", delete).await
    }

    /// Signed-in sessions, most recently used first.
    pub(crate) async fn list(&self, account: Option<&str>) -> Result<Vec<StoredSession>> {
        let sessions = query_as(
            "SELECT * FROM sessions
             WHERE account IS NOT NULL AND (account = ?1 OR ?1 IS NULL)
             ORDER BY last_seen DESC",
        )
        .bind(account);
        self.0.rows("listing sessions", sessions).await
    }

    /// Deletes sessions that expired because of idle time or maximum age. A login has only its expiry.
    pub(crate) async fn delete_expired(
        &self,
        now: Timestamp,
        last_seen_before: Timestamp,
        created_before: Timestamp,
    ) -> Result<()> {
        let logins = format!("{HASH_PREFIX}%");
        let delete = query(
            "DELETE FROM sessions WHERE expires_at <= ?
                 OR ((last_seen <= ? OR created_at <= ?) AND hash NOT LIKE ?)",
        )
        .bind(now.unix_ms())
        .bind(last_seen_before.unix_ms())
        .bind(created_before.unix_ms())
        .bind(&logins);
        let doing = "deleting ended sessions";
        self.0.execute(doing, delete).await
    }
}
