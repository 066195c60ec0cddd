//! Session ids that were replaced by new ones. Code that ends sessions, and streams that a session
//! opened earlier, find the session by its former id.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::{
    sync::{OwnedRwLockReadGuard, RwLock, RwLockWriteGuard},
    time::Instant,
};

use crate::SessionRecord;

/// Maximum number of remembered rotations. Open pages check theirs within a second.
const MAX_ROTATIONS: usize = 1_024;
/// How long a response with the new id may be on its way to a browser that still sends the old one.
const RECENT_ROTATION: Duration = Duration::from_secs(5);

/// Sessions that got a new id recently.
#[derive(Default)]
pub(crate) struct Rotations {
    /// Former ids, oldest first.
    former: Mutex<VecDeque<FormerId>>,
    /// Read-locked by rotations in progress. Write-locked by code that ends sessions, which would
    /// miss a session between two ids.
    pub(super) rotating: Arc<RwLock<()>>,
}

/// An id that was replaced.
struct FormerId {
    hash: String,
    at: Instant,
    /// The next id, once the session is stored under it.
    next: Option<String>,
}

impl Rotations {
    pub(super) fn add(&self, hash: &str, now: Instant) {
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

    pub(super) fn contains(&self, hash: &str) -> bool {
        self.former.lock().iter().any(|id| id.hash == hash)
    }

    fn set_next(&self, hash: &str, next: &str) {
        let mut former = self.former.lock();
        if let Some(id) = former.iter_mut().find(|id| id.hash == hash) {
            id.next = Some(next.to_owned());
        }
    }

    /// The current id of this session, if it has changed since.
    pub(super) fn newest(&self, hash: &str) -> Option<String> {
        let mut newest = None;
        // Later rotations come after earlier ones.
        for id in self.former.lock().iter() {
            if id.hash == newest.as_deref().unwrap_or(hash) {
                newest.clone_from(&id.next);
            }
        }
        newest
    }

    pub(super) fn is_recent(&self, hash: &str, now: Instant) -> bool {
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
    pub(super) former: String,
    pub(super) rotations: Arc<Rotations>,
    pub(super) _between: OwnedRwLockReadGuard<()>,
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
        let (moved, began) = (Rotations::default(), Instant::now());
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
