//! Users whom a sign-on proxy or an OpenID provider has reported, and which of them are disabled.

use std::collections::BTreeSet;

use quorate_audit_log::erasure::PendingErasure;
use quorate_database::{Connection, FromRow, SqlRow, query, query_as};
use quorate_model::Timestamp;

use crate::{
    ControlError, Database, Json, Result, TRUSTED_HEADER_ISSUER,
    base::{
        database::{json, time},
        schema::SCHEMA,
    },
    secrets,
};

/// Limits what a user who keeps changing their name can add.
const MAX_NAMES: usize = 32;
/// The number of the migration that adds the names of users and their refresh tokens.
const RIGHTS_MIGRATION: u64 = 2;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct StoredUser {
    /// See [`Operator::key`](crate::Operator::key).
    pub(crate) key: String,
    /// Email addresses and names in addition to the subject. The first one is displayed.
    pub(crate) names: Vec<String>,
    /// Sorted.
    pub(crate) groups: Vec<String>,
    /// The last request through the proxy, or the last sign-in at the provider.
    pub(crate) seen_at: Timestamp,
    /// Whether the provider has refused a renewal since then, or the names were erased.
    pub(crate) is_refused: bool,
}

impl StoredUser {
    pub(crate) fn subject_and_issuer(&self) -> (&str, &str) {
        self.key.split_once('\n').unwrap_or((self.key.as_str(), ""))
    }

    pub(crate) fn name(&self) -> &str {
        let (subject, _) = self.subject_and_issuer();
        self.names.first().map_or(subject, String::as_str)
    }

    /// Whether `written` is the subject or one of the names, in upper or lower case.
    pub(crate) fn is_known_as(&self, written: &str) -> bool {
        let written = written.trim().to_lowercase();
        let (subject, _) = self.subject_and_issuer();
        let mut names = self.names.iter().map(String::as_str).chain([subject]);
        names.any(|name| name.to_lowercase() == written)
    }

    /// Earlier names stay, so that a user cannot escape `denied_users` with a new one.
    pub(crate) fn add_names(&mut self, reported: &[String]) {
        let mut names: Vec<String> = Vec::new();
        for name in reported.iter().chain(&self.names) {
            if name != self.subject_and_issuer().0 && !names.contains(name) {
                names.push(name.clone());
            }
        }
        if names.len() > self.names.len() {
            // The oldest ones are last, and stay.
            let excess = names.len().saturating_sub(MAX_NAMES);
            let reported = reported.len().min(names.len() - excess);
            names.drain(reported..reported + excess);
            self.names = names;
        }
    }

    pub(crate) fn set_groups(&mut self, groups: &[String]) {
        self.groups = groups.to_vec();
        self.groups.sort();
    }
}

impl FromRow for StoredUser {
    fn from_row(row: &SqlRow) -> sqlx::Result<Self> {
        // Names have no control characters.
        let names: String = row.get("known_as")?;
        Ok(Self {
            key: row.get("person")?,
            names: names.lines().map(str::to_owned).collect(),
            groups: json(row, "member_of")?,
            seen_at: time(row, "seen_at")?,
            is_refused: row.get("refused")?,
        })
    }
}

/// Stands for a user in `disabled_users` and in audit entries, where an erasure could not remove a name.
pub(crate) fn user_hash(key: &str) -> String {
    secrets::digest(key)
}

/// The same key for all spellings of a user. A proxy may pass a name as the user has typed it, so its case does
/// not count. Signed subjects that differ in case are different users.
pub(crate) fn canonical_key(key: &str) -> String {
    if ignores_case(key) {
        key.to_lowercase()
    } else {
        key.to_owned()
    }
}

fn ignores_case(key: &str) -> bool {
    key.split_once('\n')
        .is_some_and(|(_, issuer)| issuer == TRUSTED_HEADER_ISSUER)
}

/// False for a store of version 0.1.0 that is not migrated yet.
pub(crate) async fn has_names_and_refresh_tokens(store: &mut Connection) -> sqlx::Result<bool> {
    Ok(SCHEMA.version(store).await? >= RIGHTS_MIGRATION)
}

/// Removes the names of an erased person from the store, or from a copy of it. Returns whether it had any.
///
/// Without the names, `denied_users` no longer matches. So the user has no rights until the proxy or the provider
/// reports them again, with their names.
pub(crate) async fn erase_user_names(
    store: &mut Connection,
    pending: &PendingErasure,
) -> sqlx::Result<bool> {
    if !has_names_and_refresh_tokens(store).await? {
        return Ok(false);
    }
    let mut transaction = store.begin().await?;
    let select = query_as("SELECT person, known_as FROM external_users WHERE known_as <> ''");
    let mut users: Vec<(String, String)> = select.fetch_all(&mut *transaction).await?;
    users.retain(|(key, names)| {
        let (subject, issuer) = key.split_once('\n').unwrap_or((key.as_str(), ""));
        let names: Vec<&str> = names.lines().collect();
        pending.covers_user(issuer, subject, &names)
    });
    for (key, _) in &users {
        // Another `seen_at` keeps a renewal that is under way from saving the names again: see `save_claims`.
        let clear = query(
            "UPDATE external_users SET known_as = '', refused = 1, seen_at = seen_at - 1 WHERE person = ?",
        );
        clear.bind(key).execute(&mut *transaction).await?;
        let delete = query("DELETE FROM refresh_tokens WHERE person = ?");
        delete.bind(key).execute(&mut *transaction).await?;
    }
    transaction.commit().await?;
    Ok(!users.is_empty())
}

#[derive(Clone)]
pub(crate) struct ExternalUserTable(pub(crate) Database);

impl ExternalUserTable {
    /// `None` for a user who never signed in.
    pub(crate) async fn by_key(&self, key: &str) -> Result<Option<StoredUser>> {
        let user = query_as("SELECT * FROM external_users WHERE person = ?").bind(key);
        self.0.row("reading an external user", user).await
    }

    pub(crate) async fn list(&self) -> Result<Vec<StoredUser>> {
        let users = query_as("SELECT * FROM external_users ORDER BY known_as, person");
        self.0.rows("listing external users", users).await
    }

    pub(crate) async fn save(&self, user: &StoredUser) -> Result<()> {
        let upsert = query(
            "INSERT INTO external_users (person, known_as, member_of, seen_at, refused)
             VALUES (?, ?, ?, ?, ?)
             ON CONFLICT (person) DO UPDATE
             SET known_as = excluded.known_as, member_of = excluded.member_of,
                 seen_at = excluded.seen_at, refused = excluded.refused",
        )
        .bind(&user.key)
        .bind(user.names.join("\n"))
        .bind(Json(&user.groups))
        .bind(user.seen_at.unix_ms())
        .bind(user.is_refused);
        self.0.execute("saving an external user", upsert).await
    }

    /// Saves the names and groups, unless the user has visited since they were read.
    pub(crate) async fn save_claims(&self, user: &StoredUser) -> Result<()> {
        let update = query(
            "UPDATE external_users SET known_as = ?, member_of = ? WHERE person = ? AND seen_at = ?",
        )
        .bind(user.names.join("\n"))
        .bind(Json(&user.groups))
        .bind(&user.key)
        .bind(user.seen_at.unix_ms());
        self.0.execute("saving the groups of a user", update).await
    }

    /// See [`erase_user_names`].
    pub(crate) async fn erase_names(&self, pending: &PendingErasure) -> Result<bool> {
        let erase = async {
            let mut connection = self.0.write.acquire().await?;
            erase_user_names(&mut connection, pending).await
        };
        erase
            .await
            .map_err(ControlError::store("erasing the names of a user"))
    }

    /// Deletes users who were last seen before this time. Those who are disabled stay so.
    pub(crate) async fn delete_inactive(&self, before: Timestamp) -> Result<()> {
        let delete = query("DELETE FROM external_users WHERE seen_at < ?").bind(before.unix_ms());
        self.0
            .execute("deleting the groups of a user", delete)
            .await
    }

    /// `key`, its [`canonical_key`], and the other stored spellings. Older rows of `disabled_users` have the hash
    /// of any of them.
    async fn spellings(&self, key: &str) -> Result<BTreeSet<String>> {
        let canonical = canonical_key(key);
        let mut spellings = BTreeSet::from([key.to_owned()]);
        if ignores_case(key) {
            let similar = query_as::<(String,)>(
                "SELECT person FROM external_users WHERE lower(person) = lower(?)",
            );
            let similar = self
                .0
                .rows("reading the spellings of a user", similar.bind(key))
                .await?;
            spellings.extend(similar.into_iter().map(|(person,)| person));
            spellings.retain(|spelling| canonical_key(spelling) == canonical);
        }
        spellings.insert(canonical);
        Ok(spellings)
    }

    pub(crate) async fn is_disabled(&self, key: &str) -> Result<bool> {
        for spelling in self.spellings(key).await? {
            let found = query_as::<(String,)>("SELECT hash FROM disabled_users WHERE hash = ?");
            let found = found.bind(user_hash(&spelling));
            if self.0.row("reading disabled users", found).await?.is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Also ends the user's sessions and logins.
    pub(crate) async fn disable(&self, key: &str) -> Result<()> {
        let spellings = self.spellings(key).await?;
        let write = async {
            let mut transaction = self.0.begin().await?;
            query("INSERT INTO disabled_users (hash) VALUES (?) ON CONFLICT DO NOTHING")
                .bind(user_hash(&canonical_key(key)))
                .execute(&mut *transaction)
                .await?;
            for spelling in &spellings {
                query("DELETE FROM sessions WHERE account = ?")
                    .bind(spelling)
                    .execute(&mut *transaction)
                    .await?;
            }
            transaction.commit().await
        };
        write
            .await
            .map_err(ControlError::store("disabling an external user"))
    }

    /// Repeats from the audit log that a user was disabled. False if the store knows that.
    pub(crate) async fn restore_disabled(&self, hash: &str) -> Result<bool> {
        let insert = query("INSERT INTO disabled_users (hash) VALUES (?) ON CONFLICT DO NOTHING");
        self.0
            .changes_row("disabling an external user", insert.bind(hash))
            .await
    }

    pub(crate) async fn enable(&self, key: &str) -> Result<()> {
        for spelling in self.spellings(key).await? {
            let delete =
                query("DELETE FROM disabled_users WHERE hash = ?").bind(user_hash(&spelling));
            self.0.execute("enabling an external user", delete).await?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn case_counts_only_in_signed_subjects() {
        assert_eq!(
            canonical_key("Ольга\ntrusted-header"),
            "ольга\ntrusted-header"
        );
        assert_eq!(canonical_key("Bob\nhttps://id"), "Bob\nhttps://id");
    }

    #[test]
    fn user_keeps_the_first_name_through_any_number_of_new_ones() {
        let mut user = StoredUser {
            key: "4711\nhttps://id".to_owned(),
            ..StoredUser::default()
        };
        user.add_names(&["4711".to_owned()]);
        assert_eq!((user.name(), user.names.len()), ("4711", 0));
        user.add_names(&["Ольга@example.com".to_owned()]);
        for number in 0..100 {
            user.add_names(&[format!("name-{number}")]);
        }
        assert_eq!((user.name(), user.names.len()), ("name-99", MAX_NAMES));
        assert!(user.is_known_as(" ольга@Example.com") && user.is_known_as("4711"));
        assert!(!user.is_known_as("example.com") && !user.is_known_as(""));
    }
}
