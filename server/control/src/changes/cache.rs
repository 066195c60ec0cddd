//! Cached changes: all open ones and the newest ended ones, so that pages do not query the store.

use std::collections::BTreeMap;

use parking_lot::RwLock;
use quorate_model::{Change, ChangeId, ClusterName};

/// Ended changes in the cache.
const MAX_ENDED: usize = 300;

#[derive(Default)]
pub(crate) struct ChangeCache {
    changes: RwLock<CachedChanges>,
}

#[derive(Default)]
struct CachedChanges {
    open: BTreeMap<ChangeId, Change>,
    ended: BTreeMap<ChangeId, Change>,
    /// Whether the store may have ended changes that are not cached.
    more: bool,
}

impl ChangeCache {
    pub(crate) fn load(newest: Vec<Change>) -> Self {
        let more = newest.len() >= MAX_ENDED;
        let ended = newest
            .into_iter()
            .map(|change| (change.id.clone(), change))
            .collect();
        Self {
            changes: RwLock::new(CachedChanges {
                open: BTreeMap::new(),
                ended,
                more,
            }),
        }
    }

    /// How many ended changes [`ChangeCache::load`] needs.
    pub(crate) fn max_ended() -> u32 {
        u32::try_from(MAX_ENDED).unwrap_or(u32::MAX)
    }

    pub(crate) fn put(&self, change: &Change) {
        let mut changes = self.changes.write();
        if !change.state.is_final() {
            changes.open.insert(change.id.clone(), change.clone());
            return;
        }
        changes.open.remove(&change.id);
        changes.ended.insert(change.id.clone(), change.clone());
        if changes.ended.len() > MAX_ENDED {
            changes.ended.pop_first();
            changes.more = true;
        }
    }

    pub(crate) fn get(&self, id: &ChangeId) -> Option<Change> {
        let changes = self.changes.read();
        changes
            .open
            .get(id)
            .or_else(|| changes.ended.get(id))
            .cloned()
    }

    /// Open changes of the visible clusters, newest first.
    pub(crate) fn open(&self, is_visible: impl Fn(&ClusterName) -> bool) -> Vec<Change> {
        let changes = self.changes.read();
        changes
            .open
            .values()
            .rev()
            .filter(|change| is_visible(&change.cluster))
            .cloned()
            .collect()
    }

    /// The newest `limit` ended changes of the visible clusters; `None` if the store may have more.
    pub(crate) fn ended(
        &self,
        is_visible: impl Fn(&ClusterName) -> bool,
        limit: u32,
    ) -> Option<Vec<Change>> {
        let limit = usize::try_from(limit).unwrap_or(usize::MAX);
        let changes = self.changes.read();
        let found = changes
            .ended
            .values()
            .rev()
            .filter(|change| is_visible(&change.cluster));
        let found: Vec<Change> = found.take(limit).cloned().collect();
        (found.len() == limit || !changes.more).then_some(found)
    }
}
