//! Encrypted refresh tokens of an OpenID provider: one for each of a user's sessions there.

use quorate_database::{FromRow, SqlRow, query, query_as};
use quorate_model::Timestamp;

use crate::{
    ControlError, Database, Result,
    base::database::{optional_time, time},
};

#[derive(Clone, Default)]
pub(crate) struct StoredRefreshToken {
    /// Changes with each sign-in, so that a renewal under way does not touch the token that has replaced its own.
    pub(crate) id: String,
    pub(crate) person: String,
    /// The session at the provider; empty if it names none.
    pub(crate) sid: String,
    pub(crate) encrypted: Vec<u8>,
    pub(crate) groups_need_id_token: bool,
    pub(crate) created_at: Timestamp,
    /// When the provider last reported the user's groups for it.
    pub(crate) confirmed_at: Timestamp,
    pub(crate) due_at: Timestamp,
    /// When the first attempt since the last successful renewal began.
    pub(crate) unanswered_since: Option<Timestamp>,
}

impl FromRow for StoredRefreshToken {
    fn from_row(row: &SqlRow) -> sqlx::Result<Self> {
        Ok(Self {
            id: row.get("id")?,
            person: row.get("person")?,
            sid: row.get("sid")?,
            encrypted: row.get("encrypted")?,
            groups_need_id_token: row.get("groups_need_id_token")?,
            created_at: time(row, "created_at")?,
            confirmed_at: time(row, "confirmed_at")?,
            due_at: time(row, "due_at")?,
            unanswered_since: optional_time(row, "unanswered_since")?,
        })
    }
}

#[derive(Clone)]
pub(crate) struct RefreshTokenTable(pub(crate) Database);

impl RefreshTokenTable {
    /// The newest first.
    pub(crate) async fn of_person(&self, key: &str) -> Result<Vec<StoredRefreshToken>> {
        let tokens =
            query_as("SELECT * FROM refresh_tokens WHERE person = ? ORDER BY created_at DESC, id");
        self.0
            .rows("reading refresh tokens", tokens.bind(key))
            .await
    }

    /// The tokens that are due `now`. One that is due after `latest` was renewed while the clock was ahead.
    pub(crate) async fn due(
        &self,
        now: Timestamp,
        latest: Timestamp,
        limit: u32,
    ) -> Result<Vec<StoredRefreshToken>> {
        let tokens = query_as(
            "SELECT * FROM refresh_tokens WHERE due_at <= ? OR due_at > ? ORDER BY due_at LIMIT ?",
        )
        .bind(now.unix_ms())
        .bind(latest.unix_ms())
        .bind(limit);
        self.0.rows("reading refresh tokens", tokens).await
    }

    /// Replaces the token of the same session at the provider.
    pub(crate) async fn insert(&self, token: &StoredRefreshToken) -> Result<()> {
        let upsert = query(
            "INSERT INTO refresh_tokens
                 (id, person, sid, encrypted, groups_need_id_token, created_at, confirmed_at, due_at)
             VALUES (?, ?, ?, ?, ?, ?, ?, ?)
             ON CONFLICT (person, sid) DO UPDATE
             SET id = excluded.id, encrypted = excluded.encrypted,
                 groups_need_id_token = excluded.groups_need_id_token,
                 created_at = excluded.created_at, confirmed_at = excluded.confirmed_at,
                 due_at = excluded.due_at, unanswered_since = NULL",
        )
        .bind(&token.id)
        .bind(&token.person)
        .bind(&token.sid)
        .bind(&token.encrypted)
        .bind(token.groups_need_id_token)
        .bind(token.created_at.unix_ms())
        .bind(token.confirmed_at.unix_ms())
        .bind(token.due_at.unix_ms());
        self.0.execute("saving a refresh token", upsert).await
    }

    /// Saves what a renewal changes. False if the token was replaced or deleted.
    pub(crate) async fn update(&self, token: &StoredRefreshToken) -> Result<bool> {
        let update = query(
            "UPDATE refresh_tokens
             SET encrypted = ?, confirmed_at = ?, due_at = ?, unanswered_since = ? WHERE id = ?",
        )
        .bind(&token.encrypted)
        .bind(token.confirmed_at.unix_ms())
        .bind(token.due_at.unix_ms())
        .bind(token.unanswered_since.map(Timestamp::unix_ms))
        .bind(&token.id);
        self.0.changes_row("saving a refresh token", update).await
    }

    pub(crate) async fn delete(&self, id: &str) -> Result<()> {
        let delete = query("DELETE FROM refresh_tokens WHERE id = ?").bind(id);
        self.0.execute("deleting a refresh token", delete).await
    }

    /// Deletes a token that the provider has refused, and makes the user's other ones due. Returns how many
    /// those are; `None` if the token was replaced or deleted.
    pub(crate) async fn refuse(&self, token: &StoredRefreshToken) -> Result<Option<u64>> {
        let write = async {
            let mut transaction = self.0.begin().await?;
            let deleted = query("DELETE FROM refresh_tokens WHERE id = ?")
                .bind(&token.id)
                .execute(&mut *transaction)
                .await?;
            if deleted == 0 {
                return transaction.rollback().await.map(|()| None);
            }
            query("UPDATE external_users SET refused = 1 WHERE person = ?")
                .bind(&token.person)
                .execute(&mut *transaction)
                .await?;
            let others = query("UPDATE refresh_tokens SET due_at = 0 WHERE person = ?")
                .bind(&token.person)
                .execute(&mut *transaction)
                .await?;
            transaction.commit().await.map(|()| Some(others))
        };
        write
            .await
            .map_err(ControlError::store("saving a refusal of the provider"))
    }
}
