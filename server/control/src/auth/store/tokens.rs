//! Rows of API tokens, keyed by the SHA-256 of their secrets.

use quorate_database::{FromRow, SqlRow, query, query_as};
use quorate_model::Timestamp;

use crate::{
    Database, Json, Result, Token,
    base::database::{json, optional_time, time},
};

pub(crate) struct StoredToken {
    pub(crate) token: Token,
    /// Who created it: an account ID, or the command line.
    pub(crate) creator: String,
    /// Hash of the ID of the emergency session that created the token; the token ends with it.
    pub(crate) emergency: Option<String>,
}

impl FromRow for StoredToken {
    fn from_row(row: &SqlRow) -> sqlx::Result<Self> {
        Ok(Self {
            token: Token {
                id: row.get("id")?,
                name: row.get("name")?,
                grants: json(row, "grants")?,
                created_at: time(row, "created_at")?,
                expires_at: time(row, "expires_at")?,
                last_used: optional_time(row, "last_used")?,
                revoked: optional_time(row, "revoked_at")?.is_some(),
                cut: false,
            },
            creator: row.get("creator")?,
            emergency: row.get("emergency")?,
        })
    }
}

#[derive(Clone)]
pub(crate) struct TokenTable(pub(crate) Database);

impl TokenTable {
    /// The tokens that are not revoked, by name: all, or those of one creator.
    pub(crate) async fn active(&self, creator: Option<&str>) -> Result<Vec<StoredToken>> {
        let tokens = query_as(
            "SELECT * FROM tokens INDEXED BY one_live_token_per_name
             WHERE revoked_at IS NULL AND (creator = ?1 OR ?1 IS NULL) ORDER BY name",
        )
        .bind(creator);
        self.0.rows("listing tokens", tokens).await
    }

    /// The `limit` tokens that were revoked last: of all creators, or of one.
    pub(crate) async fn revoked(
        &self,
        creator: Option<&str>,
        limit: u32,
    ) -> Result<Vec<StoredToken>> {
        let tokens = query_as(
            "SELECT * FROM tokens WHERE revoked_at IS NOT NULL AND (creator = ?1 OR ?1 IS NULL)
             ORDER BY revoked_at DESC LIMIT ?2",
        )
        .bind(creator)
        .bind(limit);
        self.0.rows("listing tokens", tokens).await
    }

    pub(crate) async fn by_hash(&self, hash: &str) -> Result<Option<StoredToken>> {
        let token = query_as("SELECT * FROM tokens WHERE hash = ?").bind(hash);
        self.0.row("reading a token", token).await
    }

    /// A token by its ID, or the active one of this name.
    pub(crate) async fn by_id_or_name(&self, id_or_name: &str) -> Result<Option<StoredToken>> {
        let token = query_as(
            "SELECT * FROM tokens WHERE id = ?1 OR name = ?1
             ORDER BY id = ?1 DESC, revoked_at IS NOT NULL, created_at DESC LIMIT 1",
        )
        .bind(id_or_name);
        self.0.row("reading a token", token).await
    }

    /// False if an active token has this name.
    pub(crate) async fn insert(&self, stored: &StoredToken, hash: &str) -> Result<bool> {
        let token = &stored.token;
        let insert = query(
            "INSERT INTO tokens
                 (id, name, hash, grants, creator, created_at, expires_at, emergency)
             VALUES (?, ?, ?, ?, ?, ?, ?, ?) ON CONFLICT DO NOTHING",
        )
        .bind(&token.id)
        .bind(&token.name)
        .bind(hash)
        .bind(Json(&token.grants))
        .bind(&stored.creator)
        .bind(token.created_at.unix_ms())
        .bind(token.expires_at.unix_ms())
        .bind(&stored.emergency);
        self.0.changes_row("adding a token", insert).await
    }

    pub(crate) async fn revoke(&self, id: &str, now: Timestamp) -> Result<()> {
        let update = query("UPDATE tokens SET revoked_at = ? WHERE id = ? AND revoked_at IS NULL")
            .bind(now.unix_ms())
            .bind(id);
        self.0.execute("revoking a token", update).await
    }

    pub(crate) async fn set_last_used(&self, id: &str, now: Timestamp) -> Result<()> {
        let update = query("UPDATE tokens SET last_used = ? WHERE id = ?")
            .bind(now.unix_ms())
            .bind(id);
        self.0
            .execute("saving the last use of a token", update)
            .await
    }
}
