//! Reveals a PostgreSQL database that was put back. Log and store are restored together there, so each
//! instance keeps the newest checkpoint that it has seen in a file of its own.

use std::path::{Path, PathBuf};

use quorate_database::{Connection, Document as _};
use quorate_model::{Timestamp, audit::AuditAction};

use crate::{
    AUDIT_FILE, LogError,
    error::Trouble,
    keys::KeyFile,
    latch::LatchFile,
    tables::{SCHEMA, acknowledgements, checkpoints, checkpoints::StoredCheckpoint, entries},
    tree,
};

const FILE: &str = "audit-checkpoint.json";

pub(crate) struct Witness(PathBuf);

impl Witness {
    pub(crate) fn of(directory: &Path) -> Self {
        Self(directory.join(FILE))
    }

    fn read(&self) -> Option<StoredCheckpoint> {
        StoredCheckpoint::decode(quorate_limits::read_file(&self.0).ok()?)
            .inspect_err(|error| tracing::warn!(%error, "cannot read {FILE}"))
            .ok()
    }

    /// If this fails, an older checkpoint stays, which reveals less.
    pub(crate) fn remember(&self, checkpoint: &StoredCheckpoint) {
        if self.read().as_ref() != Some(checkpoint)
            && let Err(error) = checkpoint.write_to(&self.0)
        {
            tracing::error!(%error, "{} cannot be written", self.0.display());
        }
    }

    /// The remembered checkpoint, if the database lacks it and nobody has acknowledged that.
    async fn missing(&self, connection: &mut Connection) -> sqlx::Result<Option<StoredCheckpoint>> {
        let Some(known) = self.read() else {
            return Ok(None);
        };
        let stored = checkpoints::of_size(&mut *connection, known.size).await?;
        if stored.is_some_and(|stored| stored.covers_same_entries(&known.note)) {
            return Ok(None);
        }
        // Another instance may have noticed the same restore by another checkpoint.
        let all = acknowledgements::all(connection).await?;
        let is_acknowledged = all.iter().any(|acknowledgement| {
            acknowledgement.covers(&known.note)
                || (acknowledgement.incomplete && acknowledgement.since >= known.time)
        });
        Ok((!is_acknowledged).then_some(known))
    }

    /// Sets the latch if the database was put back. Returns whether it was.
    pub(crate) async fn report_restore(
        &self,
        connection: &mut Connection,
        latch: &LatchFile,
        now: Timestamp,
    ) -> sqlx::Result<bool> {
        let Some(StoredCheckpoint { size, note, .. }) = self.missing(connection).await? else {
            return Ok(false);
        };
        if let Some(former) = latch.get() {
            let all = acknowledgements::all(connection).await?;
            if all
                .iter()
                .any(|acknowledgement| acknowledgement.since == former.since)
            {
                // Another instance has acknowledged it, which must not cover this restore.
                latch.end();
            } else if former.is_restore && former.evidence.contains(&note) {
                return Ok(true);
            }
        }
        latch.add(&Trouble::OlderDatabase { signed: size }, [note], now);
        Ok(true)
    }
}

/// What a standby does between its attempts to take the lock: remembers the newest checkpoint, and checks that
/// it could sign the next one. It writes only to report a restore, which the active instance may be unable to
/// notice.
///
/// # Errors
/// `Invalid` if `audit.key` in `directory` is missing or does not belong to the log, `Read`.
pub async fn follow_as_standby(
    directory: &Path,
    connection: &mut Connection,
) -> Result<(), LogError> {
    if SCHEMA.version(connection).await? == 0 {
        return Ok(());
    }
    let (witness, latch) = (Witness::of(directory), LatchFile::of(directory));
    let is_restored = witness
        .report_restore(connection, &latch, quorate_clock::now())
        .await?;
    if is_restored && let Some(update) = latch.merge_with_database(connection).await? {
        update.execute(&mut *connection).await?;
    }
    let Some(newest) = checkpoints::newest(&mut *connection).await? else {
        return Ok(());
    };
    require_signing_key(directory, connection, &newest, is_restored).await?;
    if !is_restored {
        witness.remember(&newest);
    }
    Ok(())
}

/// Checks that `audit.key` in `directory` can sign the log. Only reads.
///
/// # Errors
/// `Invalid` if it cannot, `Read`.
pub async fn check_signing_key(
    directory: &Path,
    connection: &mut Connection,
) -> Result<(), LogError> {
    if SCHEMA.version(connection).await? > 0
        && let Some(newest) = checkpoints::newest(&mut *connection).await?
    {
        let is_restored = Witness::of(directory).missing(connection).await?.is_some();
        require_signing_key(directory, connection, &newest, is_restored).await?;
    }
    Ok(())
}

async fn require_signing_key(
    directory: &Path,
    connection: &mut Connection,
    newest: &StoredCheckpoint,
    is_restored: bool,
) -> Result<(), LogError> {
    // A key signs the entry that retires it, and must sign nothing after that.
    let last = entries::run(connection, newest.size.saturating_sub(1), newest.size, 1).await?;
    let last = last
        .first()
        .and_then(|(_, bytes)| entries::read_back(bytes).ok());
    let retired = last
        .filter(|entry| entry.has_action(AuditAction::AuditKeyRetired))
        .and_then(|entry| entry.sent.get("key").cloned());
    let signed = KeyFile::of(directory).read().and_then(|mut keys| {
        let has_keys = !keys.is_empty();
        keys.retain(|key| {
            retired
                .as_ref()
                .is_none_or(|retired| *retired != key.public().to_string())
        });
        if has_keys && keys.is_empty() {
            Err(Trouble::OtherKey)
        } else {
            tree::signed_by(newest, &keys, &[])
        }
    });
    match signed {
        // The active instance reports that, so it must not keep an instance from becoming active.
        Ok(_) | Err(Trouble::Changed { .. }) => Ok(()),
        Err(trouble) => {
            let source = if is_restored {
                "the backup of the same time as the database"
            } else if directory.join(AUDIT_FILE).exists() {
                "a backup"
            } else {
                "the other instance"
            };
            let hint = format!(
                "Copy audit.key from {source} to {}, with the same owner as that directory.",
                directory.display()
            );
            Err(LogError::invalid(trouble.to_string(), hint))
        }
    }
}
