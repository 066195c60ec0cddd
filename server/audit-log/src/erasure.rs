//! Erasure of a person: destroys the keys that encrypt their identity in the log. The entries,
//! their hashes and proofs stay valid. Issuer and subject are kept if they do not identify the person.

use std::path::{Path, PathBuf};

use quorate_database::{query, query_scalar, sqlite};

use super::{
    Draft, Log,
    writer::{ErasureResult, Order},
};
pub use crate::writer::Erasure;
use crate::{
    LogError,
    error::Trouble,
    escape,
    tables::people::{self, ErasureTarget, FoundKey},
    wal_checkpoint::truncate_wal,
};

const MIN_REASON_LENGTH: usize = 3;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ErasedPerson {
    pub issuer: String,
    pub subject: String,
    pub name: String,
}

/// Preview of an erasure.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ErasurePreview {
    /// Whose keys would be destroyed, in the log or in a copy. Empty if only an unreadable copy may have any.
    pub people: Vec<ErasedPerson>,
    /// Number of entries in which something would become unreadable.
    pub entries: u64,
    /// The first of these entries that is on hold. A hold blocks the erasure.
    pub held: Option<u64>,
}

impl ErasurePreview {
    /// Whether the reason is long enough, not counting surrounding blanks.
    #[must_use]
    pub fn is_reason(text: &str) -> bool {
        text.trim().chars().count() >= MIN_REASON_LENGTH
    }
}

/// The person to erase, with what the log and its copies know about them.
pub struct PendingErasure {
    target: ErasureTarget,
    people: Vec<ErasedPerson>,
    /// IDs of the keys that are already destroyed in copies. The audit entry lists them too.
    pub destroyed_in_copies: Vec<String>,
    /// Copies that could not be searched or changed.
    pub remaining_copies: Vec<PathBuf>,
}

impl PendingErasure {
    /// Searches the log for a person, either by stable ID (with all names) or by name.
    ///
    /// # Errors
    /// `Invalid` unless exactly one of ID and name is set, `Read`.
    pub async fn search_log(
        log: &Log,
        subject: Option<&str>,
        name: Option<&str>,
    ) -> Result<Self, LogError> {
        if subject.is_some() == name.is_some() {
            return Err(LogError::invalid(
                "give exactly one person",
                "Use either the subject or the name.",
            ));
        }
        let mut pending = Self {
            target: ErasureTarget {
                subject: subject.map(str::to_owned),
                name: name.map(str::to_owned),
                known_names: Vec::new(),
            },
            people: Vec::new(),
            destroyed_in_copies: Vec::new(),
            remaining_copies: Vec::new(),
        };
        let mut connection = log.read.acquire().await?;
        let mut keys = people::find(&mut connection, &pending.target).await?;
        keys.extend(people::find_set_aside(&mut connection, &pending.target).await?);
        pending.add(keys);
        Ok(pending)
    }

    /// Also searches `file`, a copy of the log that nobody writes to. Changes nothing in it.
    ///
    /// # Errors
    /// `Read`, also for a damaged copy: it may have keys that no query finds.
    pub async fn search_copy(&mut self, file: &Path) -> Result<(), LogError> {
        let mut copy = sqlite::connect(&sqlite::without_traces(file)).await?;
        let search = async {
            let check = query_scalar::<String>("PRAGMA quick_check(1)");
            if check.fetch_one(&mut copy).await? != "ok" {
                return Err(sqlx::Error::from(Trouble::Damaged));
            }
            people::find(&mut copy, &self.target).await
        };
        let keys = search.await;
        copy.close().await?;
        self.add(keys?);
        Ok(())
    }

    /// Whether this is about the user with this ID and these names.
    #[must_use]
    pub fn covers_user(&self, issuer: &str, subject: &str, names: &[&str]) -> bool {
        let is_owner = |person: &ErasedPerson| person.issuer == issuer && person.subject == subject;
        let name = self.target.name.as_deref();
        self.target.subject.as_deref() == Some(subject)
            || name.is_some_and(|name| names.contains(&name))
            || self.people.iter().any(is_owner)
    }

    fn add(&mut self, keys: Vec<FoundKey>) {
        for FoundKey { owner, .. } in keys {
            let person = ErasedPerson {
                issuer: owner.issuer,
                subject: owner.subject,
                name: owner.name,
            };
            if !self.people.contains(&person) {
                self.target.known_names.push(person.name.clone());
                self.people.push(person);
            }
        }
    }

    /// A copy that cannot be read may have keys of anybody.
    fn require_person(&self) -> Result<(), LogError> {
        if self.people.is_empty() && self.remaining_copies.is_empty() {
            return Err(self.not_found());
        }
        Ok(())
    }

    fn not_found(&self) -> LogError {
        let (subject, name) = (self.target.subject.as_deref(), self.target.name.as_deref());
        LogError::not_found("person in the log", subject.or(name).unwrap_or_default())
    }
}

/// Previews an erasure; changes nothing.
///
/// # Errors
/// `NotFound` as in [`erase`]; `Read`.
pub async fn preview(log: &Log, mut pending: PendingErasure) -> Result<ErasurePreview, LogError> {
    pending.require_person()?;
    // A copy may have added names since the first search.
    let keys = people::find(&log.read, &pending.target).await?;
    let ids = people::ids(&keys);
    pending.add(keys);
    Ok(ErasurePreview {
        people: pending.people,
        entries: people::entries_under(&log.read, &ids).await?,
        held: held_under(log, &ids).await?,
    })
}

/// Checks everything that would make [`erase`] fail, except that the log can be written.
///
/// # Errors
/// As in [`erase`]; `Invalid` also for a reason that is missing or unreadable.
pub async fn check(log: &Log, pending: &PendingErasure, reason: &str) -> Result<(), LogError> {
    if !ErasurePreview::is_reason(reason) {
        return Err(LogError::invalid(
            "the reason is missing or too short",
            "Say who requested the erasure and why, without the name of the person.",
        ));
    }
    escape::readable("reason", reason, escape::MAX_TEXT)?;
    pending.require_person()?;
    let ids = people::ids(&people::find(&log.read, &pending.target).await?);
    match held_under(log, &ids).await? {
        Some(_) => Err(hold_error()),
        None => Ok(()),
    }
}

/// Erases a person. This is irreversible. The same transaction writes `draft`, which must not name the person.
/// Nothing is written if no key was destroyed, in the log or in a copy.
///
/// # Errors
/// `NotFound` if neither the log nor a copy has a key for this person, `Invalid` if a hold on an entry that
/// names the person blocks it; `Unavailable`.
pub async fn erase(log: &Log, pending: PendingErasure, draft: Draft) -> Result<Erasure, LogError> {
    let target = pending.target.clone();
    let destroyed_in_copies = pending.destroyed_in_copies.clone();
    let draft = Box::new(draft);
    let erase = |reply| Order::Erase {
        target,
        destroyed_in_copies,
        draft,
        reply,
    };
    // The writer checks for holds again, because it is the only one that can add them.
    match log.order(erase).await? {
        ErasureResult::Done(erasure) => Ok(Erasure {
            remaining_copies: pending.remaining_copies,
            ..erasure
        }),
        ErasureResult::Nobody if pending.remaining_copies.is_empty() => Err(pending.not_found()),
        ErasureResult::Nobody => Ok(Erasure {
            keys: 0,
            settled: true,
            is_in_postgres: false,
            remaining_copies: pending.remaining_copies,
        }),
        ErasureResult::OnHold => Err(hold_error()),
    }
}

/// Destroys a person's keys in `file`, a copy of the log that nobody writes to. Returns their IDs.
///
/// # Errors
/// `Invalid` while somebody reads the copy; `Read`.
pub async fn erase_in_copy(pending: &PendingErasure, file: &Path) -> Result<Vec<String>, LogError> {
    let options = sqlite::options(file).create_if_missing(false);
    let mut copy = sqlite::connect(&options.pragma("secure_delete", "ON")).await?;
    let erase = async {
        let ids = people::ids(&people::find(&mut copy, &pending.target).await?);
        if !ids.is_empty() {
            people::forget(&mut copy, &ids).await?;
            // A file that was written without `secure_delete` also has rows in the unused parts of its pages.
            query("VACUUM").execute(&mut copy).await?;
        }
        Ok::<_, sqlx::Error>((ids, truncate_wal(&mut copy).await?))
    };
    let erased = erase.await;
    copy.close().await?;
    match erased? {
        (ids, true) => Ok(ids),
        (_, false) => Err(LogError::invalid(
            "another program is reading the copy",
            "Close that program.",
        )),
    }
}

/// The first entry encrypted with these keys that is on hold.
async fn held_under(log: &Log, ids: &[String]) -> Result<Option<u64>, LogError> {
    let mut connection = log.read.acquire().await?;
    Ok(people::held_under(&mut connection, ids).await?)
}

fn hold_error() -> LogError {
    LogError::invalid(
        "an entry that names this person is on hold",
        "Release the hold first. To find it, run `quorate audit hold list`.",
    )
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use quorate_model::audit::AuditAction;

    use super::*;
    use crate::{holds, test_log};

    #[tokio::test]
    async fn hold_created_after_check_prevents_erasure() {
        let directory = tempfile::tempdir().unwrap();
        let log = test_log::open(directory.path()).await;
        let machine = test_log::operator();
        let made =
            Draft::access(&machine, AuditAction::AccountCreated, "Created.").of_account("carlotta");
        log.append(made).await.unwrap();
        let hold = holds::add(&log, &machine, None, None, "case 12");
        let hold = hold.await.unwrap();
        let carlotta = async || {
            let pending = PendingErasure::search_log(&log, None, Some("carlotta"));
            pending.await.unwrap()
        };
        let draft = || Draft::access(&machine, AuditAction::AuditPersonErased, "Destroyed.");
        let held = erase(&log, carlotta().await, draft()).await;
        assert!(matches!(held, Err(LogError::Invalid { .. })), "{held:?}");
        assert_eq!(
            preview(&log, carlotta().await).await.unwrap().people.len(),
            1
        );
        let released = holds::release(&log, &machine, &hold.id, "closed");
        released.await.unwrap();
        let erased = erase(&log, carlotta().await, draft()).await.unwrap();
        assert_eq!(erased.keys, 1);
        let again = erase(&log, carlotta().await, draft()).await;
        assert!(matches!(again, Err(LogError::NotFound { .. })), "{again:?}");
    }
}
