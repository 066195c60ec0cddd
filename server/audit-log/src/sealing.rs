//! Encrypts identities before an entry is written, and decrypts them when it is read.

use std::collections::BTreeMap;

use quorate_audit_verify::personal::{self, Binding, PersonKey, Personal, PersonalError};
use quorate_database::{Connection, Pool};
use quorate_model::{AuthMethod, audit::Entry};

use crate::tables::{
    entries,
    people::{self, PersonId},
};

/// Maximum number of cached keys.
const MAX_CACHED_KEYS: usize = 4_096;

/// Key cache of the writer.
#[derive(Default)]
pub(super) struct IdentityKeys(BTreeMap<PersonId, PersonKey>);

impl IdentityKeys {
    /// Clears the cache: keys may have been destroyed, or their transaction may have failed.
    pub(super) fn forget(&mut self) {
        self.0.clear();
    }

    async fn key(
        &mut self,
        connection: &mut Connection,
        person: PersonId,
    ) -> sqlx::Result<PersonKey> {
        if let Some(key) = self.0.get(&person) {
            return Ok(key.clone());
        }
        let key = people::key_of(connection, &person).await?;
        if self.0.len() >= MAX_CACHED_KEYS {
            self.0.clear();
        }
        self.0.insert(person, key.clone());
        Ok(key)
    }

    /// The entry as it is stored. `about` is the name of the account that the entry is about.
    pub(super) async fn sealed(
        &mut self,
        connection: &mut Connection,
        mut entry: Entry,
        about: Option<&str>,
    ) -> sqlx::Result<Entry> {
        let mut parts = Vec::new();
        let binding = Binding::of(&entry);
        let seal =
            |key: &PersonKey, personal: &Personal| key.seal(personal, &binding).map_err(unsealed);
        let actor = PersonId::of(&entry.actor);
        // First, because the text refers to the owner of this account.
        let account = about.map(|name| (name, Personal::of_account(&mut entry, name)));
        if !matches!(entry.actor.means, AuthMethod::Console | AuthMethod::Policy) {
            let key = self.key(connection, actor).await?;
            let own = Personal::of_actor(&mut entry, &key);
            parts.push(seal(&key, &own)?);
        }
        if let Some((name, personal)) = account {
            let key = self.key(connection, PersonId::named(name)).await?;
            parts.push(seal(&key, &personal)?);
        }
        for number in 0..entry.approvals.len() {
            let Some(by) = entry
                .approvals
                .get(number)
                .map(|approval| PersonId::of(&approval.by))
            else {
                continue;
            };
            let key = self.key(connection, by).await?;
            let personal = Personal::of_approval(&mut entry, number, &key);
            parts.push(seal(&key, &personal)?);
        }
        entry.sealed = parts;
        Ok(entry)
    }
}

fn unsealed(error: PersonalError) -> sqlx::Error {
    sqlx::Error::Encode(Box::new(error))
}

/// Parses entries and decrypts identities whose keys still exist.
pub(super) async fn decrypt(read: &Pool, rows: &[Vec<u8>]) -> sqlx::Result<Vec<Entry>> {
    let mut all = rows
        .iter()
        .map(|bytes| entries::read_back(bytes))
        .collect::<sqlx::Result<Vec<_>>>()?;
    let parts = all.iter().flat_map(|entry| &entry.sealed);
    let mut ids: Vec<&str> = parts
        .filter_map(|part| personal::split(part))
        .map(|(id, _)| id)
        .collect();
    ids.sort_unstable();
    ids.dedup();
    let people = people::some(read, &ids).await?;
    for entry in &mut all {
        people.open(entry);
    }
    Ok(all)
}

/// Like `opened`, for one entry.
pub(super) async fn decrypt_one(read: &Pool, bytes: Vec<u8>) -> sqlx::Result<Entry> {
    let mut entries = decrypt(read, &[bytes]).await?;
    entries.pop().ok_or(sqlx::Error::RowNotFound)
}
