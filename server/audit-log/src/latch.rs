//! The tamper latch: blocks signing after a sign that the log was truncated, changed or replaced,
//! until an administrator acknowledges it.
//!
//! It is a file next to the log, because the log itself may have been replaced. It survives
//! restarts, and the server and commands share it. Only an acknowledgement recorded in the log
//! releases it. With PostgreSQL, a copy in the database passes it on to the other instances.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::ErrorKind,
    path::{Path, PathBuf},
};

use parking_lot::Mutex;
use quorate_database::{Connection, Document as _, Query, StateFiles};
use quorate_model::Timestamp;
use serde::{Deserialize, Serialize};

use crate::{Log, error::Trouble, tables::acknowledgements};

pub const FILE: &str = "audit-latch.json";

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Latch {
    /// When the first sign was found. The acknowledgement refers to the latch by this time.
    pub(crate) since: Timestamp,
    /// Issues as clauses, by location: the log itself, or the name of a copy.
    pub(crate) found: BTreeMap<String, String>,
    /// Signed checkpoints that the log should agree with, and blocks that were changed.
    pub(crate) evidence: BTreeSet<String>,
    /// Whether `quorate.db` is from an earlier time. Then all access is suspended.
    pub(crate) is_restore: bool,
}

impl Latch {
    fn merged(mut self, other: Self) -> Self {
        self.found.extend(other.found);
        self.evidence.extend(other.evidence);
        self.is_restore |= other.is_restore;
        self
    }

    /// All issues as one clause.
    pub(crate) fn found(&self) -> String {
        let found: Vec<&str> = self.found.values().map(String::as_str).collect();
        found.join("; ")
    }
}

impl std::fmt::Display for Latch {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let until = if self.is_restore {
            "All access is suspended until an administrator runs `quorate audit acknowledge` on the server"
        } else {
            "New changes are disabled until an administrator acknowledges this on the Audit page or with `quorate audit acknowledge`"
        };
        write!(
            f,
            "{}. Found on {}. {until}",
            self.found(),
            self.since.in_words()
        )
    }
}

pub(super) struct LatchFile {
    path: PathBuf,
    cached: Mutex<Option<Latch>>,
}

impl LatchFile {
    pub(super) fn of(directory: &Path) -> Self {
        Self {
            path: directory.join(FILE),
            cached: Mutex::new(None),
        }
    }

    /// The latch, whichever process set it. If its file was deleted, it is written again.
    pub(super) fn get(&self) -> Option<Latch> {
        let mut cached = self.cached.lock();
        match quorate_limits::read_file(&self.path) {
            Ok(bytes) => *cached = Some(read(&bytes)),
            Err(error) if error.kind() == ErrorKind::NotFound => {
                if let Some(latch) = &*cached {
                    self.write(latch);
                }
            }
            Err(error) => tracing::error!(%error, "{} cannot be read", self.path.display()),
        }
        cached.clone()
    }

    /// Adds `trouble` if it is a sign of tampering. The first one sets the latch.
    pub(super) fn add(
        &self,
        trouble: &Trouble,
        evidence: impl IntoIterator<Item = String>,
        now: Timestamp,
    ) {
        let Some(location) = trouble.tampering_location() else {
            return;
        };
        tracing::error!(%trouble, "audit log blocked until an administrator acknowledges this");
        let before = self.get();
        let mut latch = before.clone().unwrap_or_else(|| Latch {
            since: now,
            found: BTreeMap::new(),
            evidence: BTreeSet::new(),
            is_restore: false,
        });
        latch.is_restore |= trouble.is_restore();
        let found = latch.found.entry(location.to_owned());
        found.or_insert_with(|| trouble.to_string());
        latch.evidence.extend(evidence);
        if before.as_ref() != Some(&latch) {
            self.set(latch);
        }
    }

    fn set(&self, latch: Latch) {
        self.write(&latch);
        *self.cached.lock() = Some(latch);
    }

    /// Releases the latch after its acknowledgement was recorded.
    pub(super) fn end(&self) {
        *self.cached.lock() = None;
        if let Err(error) = std::fs::remove_file(&self.path)
            && error.kind() != ErrorKind::NotFound
        {
            tracing::error!(%error, "{} cannot be removed", self.path.display());
        }
    }

    /// If this fails, the latch still works in memory.
    fn write(&self, latch: &Latch) {
        if let Err(error) = latch.write_to(&self.path) {
            tracing::error!(%error, "{} cannot be written", self.path.display());
        }
    }
}

impl LatchFile {
    /// Combines this latch with the one in PostgreSQL, unless they are acknowledged. Returns the statement that
    /// updates the database, if that is needed.
    pub(super) async fn merge_with_database(
        &self,
        connection: &mut Connection,
    ) -> sqlx::Result<Option<Query>> {
        let saved = StateFiles::select_row(FILE).fetch_optional(&mut *connection);
        let (saved, own) = (saved.await?.as_deref().map(read), self.get());
        if own == saved {
            return Ok(None);
        }
        let all = acknowledgements::all(connection).await?;
        let is_open = |latch: &Latch| {
            !all.iter()
                .any(|acknowledgement| acknowledgement.since == latch.since)
        };
        let open = saved.iter().chain(&own).filter(|latch| is_open(latch));
        let Some(merged) = open.cloned().reduce(Latch::merged) else {
            return Ok(None);
        };
        if own.as_ref() != Some(&merged) {
            self.set(merged.clone());
        }
        let content = merged
            .encode()
            .map_err(|error| sqlx::Error::Encode(error.into()))?
            .into_bytes();
        Ok((saved != Some(merged)).then(|| StateFiles::replace_row(FILE, content)))
    }
}

impl Log {
    /// Passes the latch on to the other instances, and takes theirs.
    pub(crate) async fn share_latch(&self) -> sqlx::Result<()> {
        let Some(database) = &self.database else {
            return Ok(());
        };
        let mut connection = database.read.acquire().await?;
        if let Some(update) = self
            .shared
            .latch
            .merge_with_database(&mut connection)
            .await?
        {
            update.execute(&database.write).await?;
        }
        Ok(())
    }
}

/// Sets the latch of a restore in `directory`, which has the files of a backup from the time `at`.
///
/// # Errors
/// An error of the file system.
pub fn mark_restored(directory: &Path, at: Timestamp, now: Timestamp) -> std::io::Result<()> {
    let found = format!("the backup of {} was restored", at.in_words());
    // Not the time of a latch in the backup: its log may have the acknowledgement of that.
    let mut latch = Latch {
        since: now,
        found: BTreeMap::from([(format!("backup {}", now.unix_ms()), found)]),
        evidence: BTreeSet::new(),
        is_restore: true,
    };
    let file = LatchFile::of(directory);
    if let Some(earlier) = file.get() {
        latch = latch.merged(earlier);
    }
    latch.write_to(&file.path)
}

/// What an administrator has to acknowledge in `directory`, as sentences. Changes nothing.
#[must_use]
pub fn pending_acknowledgement(directory: &Path) -> Option<String> {
    let bytes = quorate_limits::read_file(directory.join(FILE)).ok()?;
    Some(format!("{}.", read(&bytes)))
}

/// An unreadable file keeps the latch set.
fn read(bytes: &[u8]) -> Latch {
    Latch::decode(bytes).unwrap_or_else(|error| Latch {
        since: Timestamp::from_unix_ms(0),
        found: BTreeMap::from([(FILE.to_owned(), format!("{FILE} cannot be read ({error})"))]),
        evidence: BTreeSet::new(),
        is_restore: true,
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn latch_survives_restart_and_removal_of_file() {
        let directory = tempfile::tempdir().unwrap();
        let latch = LatchFile::of(directory.path());
        assert_eq!(latch.get(), None);
        let now = Timestamp::from_unix_ms(7);
        latch.add(&Trouble::OlderStore, ["a".to_owned()], now);
        latch.add(&Trouble::Damaged, ["b".to_owned()], now.plus_ms(9));
        let restarted = LatchFile::of(directory.path()).get().unwrap();
        assert_eq!((restarted.since, restarted.is_restore), (now, true));
        assert_eq!((restarted.found.len(), restarted.evidence.len()), (2, 2));
        std::fs::remove_file(&latch.path).unwrap();
        assert_eq!(latch.get(), Some(restarted));
        assert!(latch.path.exists());
        latch.end();
        assert_eq!(latch.get(), None);
        std::fs::write(&latch.path, "{").unwrap();
        assert!(latch.get().unwrap().to_string().contains("cannot be read"));
    }
}
