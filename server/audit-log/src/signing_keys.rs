//! Rotation of the signing keys: add a key, retire the old one, or replace a lost one.
//!
//! The old key signs the entry that names the new one. A lost key cannot vouch
//! for its successor; verification reports that.

use std::path::Path;

use quorate_audit_verify::note::{SignedNote, SigningKey, VerifierKey};
use quorate_database::{Postgres, sqlite};
use quorate_model::{Operator, Secret, audit::AuditAction};
use serde_json::json;

use super::{AUDIT_FILE, Draft, Log, keys::KeyFile, writer::Order};
use crate::{LogError, error::Trouble, tables::checkpoints};

/// A key for a log that does not exist yet: the content of its file, and the public key.
///
/// # Errors
/// `Unavailable`.
pub fn generate() -> Result<(Secret, String), LogError> {
    let key = KeyFile::generate_first()?;
    let public = key.public().to_string();
    Ok((KeyFile::content(&[key], &[]), public))
}

/// The public keys that currently sign, in their published form.
///
/// # Errors
/// `Unavailable`.
pub fn list(log: &Log) -> Result<Vec<String>, LogError> {
    let keys = log.keys.read()?;
    Ok(keys.iter().map(|key| key.public().to_string()).collect())
}

/// Signs a text with the current keys, as a signed note. Its first line must say what the text is, so that it
/// cannot pass for a checkpoint.
///
/// # Errors
/// `Unavailable`.
pub fn sign(log: &Log, text: &str) -> Result<String, LogError> {
    Ok(SignedNote::sign(text, &log.keys.read()?).map_err(|_| Trouble::KeyGone)?)
}

/// Like [`sign`], for the data directory of a log that is not open.
///
/// # Errors
/// `Unavailable`.
pub fn sign_in_directory(directory: &Path, text: &str) -> Result<String, LogError> {
    let keys = KeyFile::of(directory).read()?;
    Ok(SignedNote::sign(text, &keys).map_err(|_| Trouble::KeyGone)?)
}

/// The public keys of this installation: those that sign now, and those that the log lists. Only for the server,
/// which trusts its database in any case.
///
/// # Errors
/// `Unavailable`, `Read`.
pub async fn trusted(log: &Log) -> Result<Vec<VerifierKey>, LogError> {
    public_keys(&log.keys, &checkpoints::keys(&log.read).await?)
}

/// The current and the retired public keys in the key file in `directory`. Empty if there is none. Commands trust
/// only these: nobody has signed the list of keys in the log.
///
/// # Errors
/// `Unavailable`.
pub fn trusted_in(directory: &Path) -> Result<Vec<VerifierKey>, LogError> {
    Ok(KeyFile::of(directory).public_keys()?)
}

/// Like [`trusted`], to verify the log in `directory` itself. Also check that a current key has signed it.
///
/// # Errors
/// `Unavailable`, `Read`.
pub async fn listed_in(directory: &Path) -> Result<Vec<VerifierKey>, LogError> {
    let mut former = Vec::new();
    let file = directory.join(AUDIT_FILE);
    if let Some(postgres) = Postgres::of(directory)? {
        let read = async { checkpoints::keys(&mut postgres.connect().await?).await };
        former = read.await.unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot read the retired signing keys");
            Vec::new()
        });
    } else if file.exists() {
        let connection = sqlite::connect(&sqlite::without_traces(&file)).await;
        let mut connection = connection.map_err(LogError::unavailable)?;
        former = checkpoints::keys(&mut connection).await?;
        let _closed_anyway = connection.close().await;
    }
    public_keys(&KeyFile::of(directory), &former)
}

/// The public keys that sign now, from the key file in `directory`. Works without the log.
///
/// # Errors
/// `Unavailable`.
pub fn current_in(directory: &Path) -> Result<Vec<VerifierKey>, LogError> {
    public_keys(&KeyFile::of(directory), &[])
}

fn public_keys(file: &KeyFile, former: &[String]) -> Result<Vec<VerifierKey>, LogError> {
    let current = file.read()?.into_iter().map(|key| key.public().clone());
    let former = former.iter().filter_map(|key| VerifierKey::parse(key).ok());
    Ok(current.chain(former).collect())
}

/// Adds a key, which signs together with the others from now on. Returns its public key.
///
/// # Errors
/// `Unavailable`.
pub async fn add(log: &Log, operator: &Operator) -> Result<String, LogError> {
    create_first(log, operator).await?;
    let mut keys = log.keys.read()?;
    let origin = keys.first().map(|key| key.public().key().name.clone());
    keys.push(KeyFile::generate(&origin.ok_or(Trouble::KeyGone)?)?);
    let added = keys.last().map(|key| key.public().to_string());
    log.keys.write(&keys)?;
    let public = added.ok_or(Trouble::KeyGone)?;
    let text = "Added a signing key of the audit log.";
    record(log, operator, AuditAction::AuditKeyAdded, text, &public).await?;
    Ok(public)
}

/// Retires a key after it has signed together with the remaining ones. Returns its public key.
///
/// # Errors
/// `Invalid` for an unknown ID and for the only key, `Unavailable`.
pub async fn retire(log: &Log, operator: &Operator, id: &str) -> Result<String, LogError> {
    let keys = log.keys.read()?;
    let retired = key_with_id(&keys, id)?.to_string();
    if keys.len() == 1 {
        return Err(LogError::invalid(
            "this is the only signing key",
            "Add another key first. Both then sign for a while.",
        ));
    }
    // Writes the audit entry, and with it the last checkpoint that both keys sign.
    let text = "Retired a signing key of the audit log.";
    record(log, operator, AuditAction::AuditKeyRetired, text, &retired).await?;
    let mut left = keys;
    left.retain(|key| key.public().to_string() != retired);
    log.keys.write(&left)?;
    Ok(retired)
}

/// `id` is `name+c74f20a3`, or only its hexadecimal part.
fn key_with_id<'k>(keys: &'k [SigningKey], id: &str) -> Result<&'k VerifierKey, LogError> {
    let ids: Vec<String> = keys
        .iter()
        .map(|key| key.public().key().to_string())
        .collect();
    let suffix = format!("+{id}");
    let found = keys
        .iter()
        .zip(&ids)
        .find(|(_, known)| known.as_str() == id || known.ends_with(&suffix));
    found.map(|(key, _)| key.public()).ok_or_else(|| {
        let hint = if ids.is_empty() {
            "There is no key. If it is lost, run `quorate audit key renew`.".to_owned()
        } else {
            format!("Use one of these IDs: {}", ids.join(", "))
        };
        LogError::invalid(format!("no signing key has the ID {id}"), hint)
    })
}

/// Replaces lost keys with a new one. No earlier key vouches for it: auditors must receive the new
/// public key.
///
/// # Errors
/// `Invalid` while there is a key, `Unavailable`.
pub async fn renew(log: &Log, operator: &Operator) -> Result<String, LogError> {
    if !log.keys.read()?.is_empty() {
        return Err(LogError::invalid(
            "there already is a signing key",
            "Add another key, then retire this one.",
        ));
    }
    let newest = checkpoints::newest(&log.read).await?;
    let origin = newest.and_then(|stored| stored.note.lines().next().map(str::to_owned));
    let key = KeyFile::generate(&origin.ok_or_else(|| {
        LogError::invalid(
            "the log has no key yet",
            "Quorate creates the first one itself.",
        )
    })?)?;
    let public = key.public().clone();
    log.keys.write(&[key])?;
    let key = public.clone();
    log.order(|reply| Order::Register { key, reply }).await?;
    let public = public.to_string();
    let text = "Replaced the lost signing key of the audit log.";
    record(log, operator, AuditAction::AuditKeyRenewed, text, &public).await?;
    Ok(public)
}

/// Creates the first key of a new log.
async fn create_first(log: &Log, operator: &Operator) -> Result<(), LogError> {
    if !log.keys.read()?.is_empty() || log.checkpoint().await?.is_some() {
        return Ok(());
    }
    let text = "Created the first signing key of the audit log.";
    let draft = Draft::access(operator, AuditAction::AuditKeyAdded, text);
    log.append(draft).await.map(|_| ())
}

async fn record(
    log: &Log,
    operator: &Operator,
    action: AuditAction,
    text: &str,
    public: &str,
) -> Result<(), LogError> {
    let mut draft = Draft::access(operator, action, text);
    draft.sent = json!({ "key": public });
    log.append(draft).await?;
    log.checkpoint().await.map(|_| ())
}
