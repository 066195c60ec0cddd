//! Rows of passkeys: public keys, owners, and signature counters.

use quorate_database::{FromRow, SqlRow, query, query_as, signed, unsigned};
use quorate_model::Timestamp;

use crate::{
    Database, Result,
    base::database::{optional_time, time},
};

#[derive(Clone)]
pub(crate) struct StoredPasskey {
    pub(crate) id: String,
    /// The authenticator's credential ID, as URL-safe text.
    pub(crate) credential: String,
    /// The owner, in the form that sessions use.
    pub(crate) person: String,
    pub(crate) name: String,
    /// The public key as the authenticator encoded it.
    pub(crate) key: Vec<u8>,
    pub(crate) counter: u32,
    pub(crate) created_at: Timestamp,
    pub(crate) last_used: Option<Timestamp>,
}

impl FromRow for StoredPasskey {
    fn from_row(row: &SqlRow) -> sqlx::Result<Self> {
        let counter = unsigned(row.get("counter")?);
        Ok(Self {
            id: row.get("id")?,
            credential: row.get("credential")?,
            person: row.get("person")?,
            name: row.get("name")?,
            key: row.get("key")?,
            counter: u32::try_from(counter).unwrap_or(u32::MAX),
            created_at: time(row, "created_at")?,
            last_used: optional_time(row, "last_used")?,
        })
    }
}

#[derive(Clone)]
pub(crate) struct PasskeyTable(pub(crate) Database);

impl PasskeyTable {
    pub(crate) async fn list(&self) -> Result<Vec<StoredPasskey>> {
        let passkeys = query_as("SELECT * FROM passkeys ORDER BY person, created_at, id");
        self.0.rows("listing passkeys", passkeys).await
    }

    pub(crate) async fn of_person(&self, person: &str) -> Result<Vec<StoredPasskey>> {
        let passkeys = query_as("SELECT * FROM passkeys WHERE person = ? ORDER BY created_at, id")
            .bind(person);
        self.0.rows("listing passkeys", passkeys).await
    }

    pub(crate) async fn by_id(&self, id: &str) -> Result<Option<StoredPasskey>> {
        let passkey = query_as("SELECT * FROM passkeys WHERE id = ?").bind(id);
        self.0.row("reading a passkey", passkey).await
    }

    /// False if the key exists already, or the person has one of this name or already `max_keys`
    /// passkeys.
    pub(crate) async fn insert(&self, passkey: &StoredPasskey, max_keys: usize) -> Result<bool> {
        let insert = query(
            "INSERT INTO passkeys (id, credential, person, name, key, counter, created_at)
             SELECT ?1, ?2, ?3, ?4, ?5, ?6, ?7
             WHERE (SELECT COUNT(*) FROM passkeys WHERE person = ?3) < ?8
                 AND NOT EXISTS (SELECT 1 FROM passkeys WHERE person = ?3 AND name = ?4)
             ON CONFLICT DO NOTHING",
        )
        .bind(&passkey.id)
        .bind(&passkey.credential)
        .bind(&passkey.person)
        .bind(&passkey.name)
        .bind(&passkey.key)
        .bind(i64::from(passkey.counter))
        .bind(passkey.created_at.unix_ms())
        .bind(signed(u64::try_from(max_keys).unwrap_or(u64::MAX)));
        self.0.changes_row("adding a passkey", insert).await
    }

    pub(crate) async fn delete(&self, id: &str) -> Result<()> {
        let delete = query("DELETE FROM passkeys WHERE id = ?").bind(id);
        self.0.execute("deleting a passkey", delete).await
    }

    /// False if it does not exist, or if it is the person's last one.
    pub(crate) async fn delete_unless_last(&self, id: &str) -> Result<bool> {
        let delete = query(
            "DELETE FROM passkeys WHERE id = ?1 AND EXISTS (
                 SELECT 1 FROM passkeys AS other
                 WHERE other.person = passkeys.person AND other.id <> ?1)",
        )
        .bind(id);
        self.0.changes_row("deleting a passkey", delete).await
    }

    /// Records a use. False if the passkey does not exist, or if a concurrent use came first.
    pub(crate) async fn set_counter(
        &self,
        id: &str,
        before: u32,
        counter: u32,
        now: Timestamp,
    ) -> Result<bool> {
        let update =
            query("UPDATE passkeys SET counter = ?, last_used = ? WHERE id = ? AND counter = ?")
                .bind(i64::from(counter))
                .bind(now.unix_ms())
                .bind(id)
                .bind(i64::from(before));
        self.0
            .changes_row("saving the use of a passkey", update)
            .await
    }
}
