//! Idempotency keys: a repeated request returns its change or its plan, and asks nobody a second time.

use quorate_database::{Query, query, query_as};
use quorate_model::{Actor, Timestamp};
use serde_json::Value;

use super::Subject;
use crate::{ControlError, Database, Result, secrets};

const MAX_KEY_LENGTH: usize = 255;
/// The owner of the keys of plans' steps. That of a caller has a colon.
const STEPS: &str = "plans";

pub(crate) struct IdempotencyKey {
    owner: String,
    key: String,
    /// Distinguishes a repeat from another request with the same key.
    digest: String,
}

impl IdempotencyKey {
    /// Without `actor`, it is the key of a plan's step.
    pub(crate) fn new(actor: Option<&Actor>, key: &str, request: &Value) -> Result<Self> {
        if !(1..=MAX_KEY_LENGTH).contains(&key.len())
            || !key.bytes().all(|byte| byte.is_ascii_graphic())
        {
            return Err(ControlError::invalid(
                "the Idempotency-Key is not valid",
                "Use 1 to 255 printable characters without spaces, for example a UUID.",
            ));
        }
        Ok(Self {
            owner: actor.map_or_else(
                || STEPS.to_owned(),
                |actor| format!("{}:{}", actor.issuer, actor.subject),
            ),
            key: key.to_owned(),
            digest: secrets::digest(&request.to_string()),
        })
    }

    /// The ID of what the same request has created before.
    ///
    /// # Errors
    /// `KeyReused`, `Store`.
    pub(crate) async fn earlier(&self, database: &Database) -> Result<Option<String>> {
        match find(database, &self.owner, &self.key).await? {
            Some((digest, _)) if digest != self.digest => Err(ControlError::KeyReused),
            found => Ok(found.map(|(_, id)| id)),
        }
    }

    /// Execute it in the transaction that saves `subject`. It fails if the key is in use.
    pub(crate) fn insert(&self, subject: Subject<'_>) -> Query {
        let is_change = matches!(subject, Subject::Change(_));
        query("INSERT INTO idempotency (actor, key, digest, id, change) VALUES (?, ?, ?, ?, ?)")
            .bind(&self.owner)
            .bind(&self.key)
            .bind(&self.digest)
            .bind(subject.id())
            .bind(is_change.then(|| subject.id()))
    }
}

/// The ID of the change that a plan has requested with this key.
pub(crate) async fn change_of_step(database: &Database, key: &str) -> Result<Option<String>> {
    Ok(find(database, STEPS, key).await?.map(|(_, id)| id))
}

async fn find(database: &Database, owner: &str, key: &str) -> Result<Option<(String, String)>> {
    let row = query_as("SELECT digest, id FROM idempotency WHERE actor = ? AND key = ?");
    database
        .row("reading an Idempotency-Key", row.bind(owner).bind(key))
        .await
}

/// Deletes the keys of ended work that was requested before `moment`; from then on a repeated request is a
/// new one. An ID starts with its time.
pub(crate) async fn delete_old(database: &Database, moment: Timestamp) -> Result<()> {
    let hex = format!("{:012x}", moment.unix_ms().max(0));
    let (high, low) = hex.split_at(8);
    let delete = query(
        "DELETE FROM idempotency WHERE id < ?
         AND NOT EXISTS (SELECT 1 FROM changes WHERE changes.id = idempotency.id AND final = 0)
         AND NOT EXISTS (SELECT 1 FROM plans WHERE plans.id = idempotency.id AND open = 1)",
    );
    database
        .execute(
            "deleting old Idempotency-Keys",
            delete.bind(format!("{high}-{low}")),
        )
        .await
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use quorate_database::{query, query_as};
    use quorate_model::Timestamp;
    use uuid::{NoContext, Uuid};

    use crate::base::database::Database;

    #[tokio::test]
    async fn deletes_only_keys_of_old_finished_changes() {
        let directory = quorate_test_base::stored::data_directory();
        let database = Database::open(directory.path(), None).await.unwrap();
        let moment = 1_800_000_000_u64;
        for (key, seconds, ended) in [
            ("old and ended", moment - 60, true),
            ("old and open", moment - 60, false),
            ("newer", moment + 1, true),
        ] {
            let at = uuid::Timestamp::from_unix(NoContext, seconds, 0);
            let id = Uuid::new_v7(at).to_string();
            query("INSERT INTO changes (id, cluster, final, slot, document) VALUES (?, 'blue', ?, 1, '{}')")
                .bind(&id)
                .bind(ended)
                .execute(&database.write)
                .await
                .unwrap();
            query("INSERT INTO idempotency (actor, key, digest, id) VALUES ('ada', ?, 'd', ?)")
                .bind(key)
                .bind(&id)
                .execute(&database.write)
                .await
                .unwrap();
        }
        let moment = Timestamp::from_unix_ms(i64::try_from(moment * 1_000).unwrap());
        super::delete_old(&database, moment).await.unwrap();
        let left: Vec<(String,)> = query_as("SELECT key FROM idempotency ORDER BY key")
            .fetch_all(&database.read)
            .await
            .unwrap();
        let left: Vec<_> = left.iter().map(|(key,)| key.as_str()).collect();
        assert_eq!(left, ["newer", "old and open"]);
    }
}
