//! Erasure of a person: destroys the keys that encrypt their identity in the log. The entries,
//! their hashes and proofs stay valid. Issuer and subject are kept if they do not identify the person.

use std::path::Path;

use quorate_database::{query, sqlite};

use super::{
    Draft, Log,
    writer::{ErasureResult, Order},
};
pub use crate::writer::Erasure;
use crate::{
    LogError, escape,
    tables::people::{self, ErasureTarget},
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
    /// Whose keys would be destroyed.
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

/// Previews an erasure; changes nothing.
///
/// # Errors
/// `NotFound`, `Invalid` as in [`erase`]; `Read`.
pub async fn preview(
    log: &Log,
    subject: Option<&str>,
    name: Option<&str>,
) -> Result<ErasurePreview, LogError> {
    let (target, identifier) = parse_target(subject, name)?;
    let ids = key_ids_of(log, &target, identifier).await?;
    let named = people::named(&log.read, &ids).await?;
    Ok(ErasurePreview {
        people: named
            .into_iter()
            .map(|person| ErasedPerson {
                issuer: person.issuer,
                subject: person.subject,
                name: person.name,
            })
            .collect(),
        entries: people::entries_under(&log.read, &ids).await?,
        held: held_under(log, &ids).await?,
    })
}

/// Checks everything that would make [`erase`] fail, except that the log can be written.
///
/// # Errors
/// As in [`erase`]; `Invalid` also for a reason that is missing or unreadable.
pub async fn check(
    log: &Log,
    subject: Option<&str>,
    name: Option<&str>,
    reason: &str,
) -> Result<(), LogError> {
    let (target, identifier) = parse_target(subject, name)?;
    if !ErasurePreview::is_reason(reason) {
        return Err(LogError::invalid(
            "the reason is missing or too short",
            "Say who requested the erasure and why, without the name of the person.",
        ));
    }
    escape::readable("reason", reason, escape::MAX_TEXT)?;
    let ids = key_ids_of(log, &target, identifier).await?;
    match held_under(log, &ids).await? {
        Some(_) => Err(hold_error()),
        None => Ok(()),
    }
}

/// Erases a person, either by stable ID (with all names) or by name. This is irreversible. The same
/// transaction writes `draft`, which must not name the person.
///
/// # Errors
/// `NotFound` if there is no key for this person, `Invalid` unless exactly one of ID and name is set,
/// or if a hold on an entry that names the person blocks it; `Unavailable`.
pub async fn erase(
    log: &Log,
    subject: Option<&str>,
    name: Option<&str>,
    draft: Draft,
) -> Result<Erasure, LogError> {
    let (target, identifier) = parse_target(subject, name)?;
    let draft = Box::new(draft);
    let erase = |reply| Order::Erase {
        target,
        draft,
        reply,
    };
    // The writer checks for holds again, because it is the only one that can add them.
    match log.order(erase).await? {
        ErasureResult::Done(erasure) => Ok(erasure),
        ErasureResult::Nobody => Err(LogError::not_found("person in the log", identifier)),
        ErasureResult::OnHold => Err(hold_error()),
    }
}

/// Destroys a person's keys in `file`, a copy of the log that nobody writes to. Call it before [`erase`], while
/// `log` still knows all keys of the person. Returns whether the copy had any.
///
/// # Errors
/// `Invalid` as in [`erase`], or while somebody reads the copy; `Read`.
pub async fn erase_in_copy(
    log: &Log,
    file: &Path,
    subject: Option<&str>,
    name: Option<&str>,
) -> Result<bool, LogError> {
    let (target, _) = parse_target(subject, name)?;
    let mut ids = people::ids(&log.read, &target).await?;
    let options = sqlite::options(file).create_if_missing(false);
    let mut copy = sqlite::connect(&options.pragma("secure_delete", "ON")).await?;
    let erase = async {
        ids.extend(people::ids(&mut copy, &target).await?);
        let has_keys = !people::named(&mut copy, &ids).await?.is_empty();
        if has_keys {
            people::forget(&mut copy, &ids).await?;
            // A file that was written without `secure_delete` also has rows in the unused parts of its pages.
            query("VACUUM").execute(&mut copy).await?;
        }
        Ok::<_, sqlx::Error>((has_keys, truncate_wal(&mut copy).await?))
    };
    let erased = erase.await;
    copy.close().await?;
    match erased? {
        (has_keys, true) => Ok(has_keys),
        (_, false) => Err(LogError::invalid(
            "another program is reading the copy",
            "Close that program.",
        )),
    }
}

/// IDs of the keys to destroy; at least one.
async fn key_ids_of(
    log: &Log,
    target: &ErasureTarget,
    identifier: &str,
) -> Result<Vec<String>, LogError> {
    let ids = people::ids(&log.read, target).await?;
    if ids.is_empty() {
        Err(LogError::not_found("person in the log", identifier))
    } else {
        Ok(ids)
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

/// The person, given that exactly one of the two is set.
fn parse_target<'a>(
    subject: Option<&'a str>,
    name: Option<&'a str>,
) -> Result<(ErasureTarget, &'a str), LogError> {
    match (subject, name) {
        (Some(subject), None) => Ok((ErasureTarget::Subject(subject.to_owned()), subject)),
        (None, Some(name)) => Ok((ErasureTarget::Name(name.to_owned()), name)),
        _ => Err(LogError::invalid(
            "give exactly one person",
            "Use either the subject or the name.",
        )),
    }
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
        let carlotta = Some("carlotta");
        let draft = || Draft::access(&machine, AuditAction::AuditPersonErased, "Destroyed.");
        let held = erase(&log, None, carlotta, draft()).await;
        assert!(matches!(held, Err(LogError::Invalid { .. })), "{held:?}");
        assert_eq!(preview(&log, None, carlotta).await.unwrap().people.len(), 1);
        let released = holds::release(&log, &machine, &hold.id, "closed");
        released.await.unwrap();
        let erased = erase(&log, None, carlotta, draft()).await.unwrap();
        assert_eq!(erased.keys, 1);
        let again = erase(&log, None, carlotta, draft()).await;
        assert!(matches!(again, Err(LogError::NotFound { .. })), "{again:?}");
    }
}
