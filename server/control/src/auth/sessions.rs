//! Sessions: stored by the SHA-256 of their ids, with an idle and an absolute timeout. Can be
//! ended, and rotated to a new id.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use parking_lot::Mutex;
use quorate_audit_log::DeletionPermit;
use quorate_model::Timestamp;
use quorate_schedule::was_clock_wrong;
use tokio::{
    sync::{OwnedRwLockReadGuard, RwLock, RwLockWriteGuard},
    time::Instant,
};

use super::{
    logins::is_login,
    store::{SessionTable, StoredSession},
};
use crate::{ControlError, Core, LOGIN_LIFE, Result, SessionRecord, milliseconds};

/// Precision of "last seen" in milliseconds: not every read may cause a write.
const USE_NOTED_EVERY_MS: u64 = 30_000;

/// The stored sessions. [`Access`] decides who may see and end them.
#[derive(Clone)]
pub struct Sessions {
    pub(crate) core: Arc<Core>,
    pub(crate) table: SessionTable,
    pub(crate) rotations: Arc<Rotations>,
    /// Idle and absolute lifetime of a session in a browser.
    pub(crate) idle: Duration,
    pub(crate) absolute: Duration,
}

impl Sessions {
    /// Inserts a session record; `hash` is SHA-256 of the id.
    ///
    /// # Errors
    /// `Invalid` if there is such a session, `Store`.
    pub async fn insert(&self, hash: &str, record: SessionRecord) -> Result<()> {
        if self.table.insert(hash, &record, self.core.now()).await? {
            return Ok(());
        }
        Err(ControlError::invalid(
            "this session already exists",
            "Use another ID.",
        ))
    }

    /// Only updates, so that an ended session never comes back. False if there is none. The record
    /// cannot extend the session's expiry.
    ///
    /// # Errors
    /// `Store`.
    pub async fn update(&self, hash: &str, record: SessionRecord) -> Result<bool> {
        Ok(self.is_valid(hash).await? && self.table.update(hash, &record, self.core.now()).await?)
    }

    /// `None` if the session has ended, was idle too long or has reached its absolute timeout.
    /// Counts as a use.
    ///
    /// # Errors
    /// `Store`.
    pub async fn load(&self, hash: &str) -> Result<Option<SessionRecord>> {
        let now = self.core.now();
        let Some(stored) = self.table.by_hash(hash).await? else {
            return Ok(None);
        };
        // Its row stays for housekeeping: the clock may be wrong.
        if !self.is_open(&stored, now) {
            return Ok(None);
        }
        let interval = USE_NOTED_EVERY_MS.min(milliseconds(self.idle) / 4);
        if now.since(stored.last_seen) > interval {
            // Reading must work even if the store cannot be written.
            if let Err(error) = self.table.set_last_seen(hash, now).await {
                tracing::warn!(%error, "cannot update the last use of a session");
            }
        }
        let expires_at = self.absolute_end(&stored);
        Ok(Some(SessionRecord {
            expires_at,
            ..stored.record
        }))
    }

    /// Whether the session is still valid; does not count as a use.
    ///
    /// # Errors
    /// `Store`.
    pub async fn is_valid(&self, hash: &str) -> Result<bool> {
        let now = self.core.now();
        let found = self.table.by_hash(hash).await?;
        Ok(found.is_some_and(|stored| self.is_open(&stored, now)))
    }

    /// Ends this id so that the session can continue under a new one. Returns the session's record
    /// to one caller only: `None` if it has ended or another caller was first.
    ///
    /// # Errors
    /// `Store`.
    pub async fn rotate(&self, hash: &str) -> Result<Option<SessionRotation>> {
        let rotating = Arc::clone(&self.rotations.rotating).read_owned().await;
        let Some(record) = self.load(hash).await? else {
            return Ok(None);
        };
        // Before the deletion, because a stream that finds the session ended asks whether it got a
        // new id.
        self.rotations.add(hash, Instant::now());
        let ours = self.table.delete(hash).await?;
        self.core.tick();
        Ok(ours.then(|| SessionRotation {
            record,
            former: hash.to_owned(),
            rotations: Arc::clone(&self.rotations),
            _between: rotating,
        }))
    }

    /// Whether the session is still valid, under this id or a newer one.
    pub(crate) async fn is_valid_or_rotated(&self, hash: &str) -> Result<bool> {
        if self.is_valid(hash).await? {
            return Ok(true);
        }
        // A session between two ids is stored under neither.
        drop(self.rotations.pause().await);
        match self.rotations.newest(hash) {
            Some(now) => self.is_valid(&now).await,
            None => Ok(false),
        }
    }

    /// Whether an ended session id was recently replaced by another one.
    #[must_use]
    pub fn was_rotated(&self, hash: &str) -> bool {
        self.rotations.contains(hash)
    }

    /// The same for the few seconds in which the browser may not have the new id yet.
    ///
    /// # Errors
    /// `Store`.
    pub async fn was_just_rotated(&self, hash: &str) -> Result<bool> {
        let is_recent = self.rotations.is_recent(hash, Instant::now());
        // A session that is about to get a new id still has its former one.
        Ok(is_recent && !self.is_valid(hash).await?)
    }

    /// Ends a session at sign-out. False if there is none under this id: it has ended or got a new
    /// id.
    ///
    /// # Errors
    /// `Store`.
    pub async fn sign_out(&self, hash: &str) -> Result<bool> {
        let _settled = self.rotations.pause().await;
        self.table.delete(hash).await
    }

    /// # Errors
    /// `Store`.
    pub async fn delete(&self, hash: &str) -> Result<()> {
        self.table.delete(hash).await.map(|_| ())
    }

    /// When the session expires regardless of its use; `None` if there is none.
    pub(crate) async fn expires_at(&self, hash: &str) -> Result<Option<Timestamp>> {
        let found = self.table.by_hash(hash).await?;
        Ok(found.map(|stored| self.absolute_end(&stored)))
    }

    /// Whether this account has a valid session.
    pub(crate) async fn has_open(&self, account: &str) -> Result<bool> {
        let now = self.core.now();
        let stored = self.table.list(Some(account)).await?;
        Ok(stored.iter().any(|stored| self.is_open(stored, now)))
    }

    /// Removes expired sessions.
    pub(crate) async fn delete_expired(&self, permit: &DeletionPermit) -> Result<()> {
        let now = permit.now();
        let idle = now.minus_ms(milliseconds(self.idle));
        let absolute = now.minus_ms(milliseconds(self.absolute));
        self.table.delete_expired(now, idle, absolute).await
    }

    /// A session that began while the clock was ahead would outlast its lifetime.
    pub(super) fn is_open(&self, stored: &StoredSession, now: Timestamp) -> bool {
        self.ends_at(stored) > now && !was_clock_wrong(stored.created_at, now)
    }

    pub(super) fn ends_at(&self, stored: &StoredSession) -> Timestamp {
        if is_login(&stored.hash) {
            return self.absolute_end(stored);
        }
        let idle = stored.last_seen.plus_ms(milliseconds(self.idle));
        idle.min(self.absolute_end(stored))
    }

    fn absolute_end(&self, stored: &StoredSession) -> Timestamp {
        let life = if is_login(&stored.hash) {
            LOGIN_LIFE
        } else {
            self.absolute
        };
        let end = stored.created_at.plus_ms(milliseconds(life));
        end.min(stored.record.expires_at)
    }
}

/// Maximum number of remembered rotations. Open pages check theirs within a second.
const MAX_ROTATIONS: usize = 1_024;
/// How long a response with the new id may be on its way to a browser that still sends the old one.
const RECENT_ROTATION: Duration = Duration::from_secs(5);

/// Sessions that got a new id recently.
///
/// Session ids that were replaced by new ones. Code that ends sessions, and streams that a session
/// opened earlier, find the session by its former id.
#[derive(Default)]
pub(crate) struct Rotations {
    /// Former ids, oldest first.
    former: Mutex<VecDeque<FormerId>>,
    /// Read-locked by rotations in progress. Write-locked by code that ends sessions, which would
    /// miss a session between two ids.
    rotating: Arc<RwLock<()>>,
}

/// An id that was replaced.
struct FormerId {
    hash: String,
    at: Instant,
    /// The next id, once the session is stored under it.
    next: Option<String>,
}

impl Rotations {
    fn add(&self, hash: &str, now: Instant) {
        let mut former = self.former.lock();
        if former.len() >= MAX_ROTATIONS {
            former.pop_front();
        }
        former.push_back(FormerId {
            hash: hash.to_owned(),
            at: now,
            next: None,
        });
    }

    fn contains(&self, hash: &str) -> bool {
        self.former.lock().iter().any(|id| id.hash == hash)
    }

    fn set_next(&self, hash: &str, next: &str) {
        let mut former = self.former.lock();
        if let Some(id) = former.iter_mut().find(|id| id.hash == hash) {
            id.next = Some(next.to_owned());
        }
    }

    /// The current id of this session, if it has changed since.
    fn newest(&self, hash: &str) -> Option<String> {
        let mut newest = None;
        // Later rotations come after earlier ones.
        for id in self.former.lock().iter() {
            if id.hash == newest.as_deref().unwrap_or(hash) {
                newest.clone_from(&id.next);
            }
        }
        newest
    }

    fn is_recent(&self, hash: &str, now: Instant) -> bool {
        let since = |at: Instant| now.saturating_duration_since(at);
        let former = self.former.lock();
        former
            .iter()
            .any(|id| id.hash == hash && since(id.at) < RECENT_ROTATION)
    }

    /// While the guard exists, every session is stored under exactly one id.
    pub(crate) async fn pause(&self) -> RwLockWriteGuard<'_, ()> {
        self.rotating.write().await
    }
}

/// A session between two ids. Keep this value until the session is stored under the new id: code
/// that ends sessions waits for that.
#[must_use]
pub struct SessionRotation {
    pub record: SessionRecord,
    former: String,
    rotations: Arc<Rotations>,
    _between: OwnedRwLockReadGuard<()>,
}

impl SessionRotation {
    /// Call this when the session is stored under its new id, whose SHA-256 is `now`: operations
    /// that started with the former id then continue.
    pub fn complete(self, now: &str) {
        self.rotations.set_next(&self.former, now);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rotation_is_recent_for_a_few_seconds() {
        let moved = Rotations::default();
        let began = Instant::now();
        moved.add("former", began);
        for (hash, after, is_recent) in [
            ("former", Duration::ZERO, true),
            ("former", RECENT_ROTATION / 2, true),
            ("former", RECENT_ROTATION, false),
            ("another", Duration::ZERO, false),
        ] {
            assert_eq!(
                moved.is_recent(hash, began + after),
                is_recent,
                "{hash} {after:?}"
            );
        }
        // A stream that checks later still finds the rotation.
        assert!(moved.contains("former") && !moved.contains("another"));
    }
}
