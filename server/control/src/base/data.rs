//! What use cases of several folders take and return.

use quorate_audit_log::Draft;
use quorate_model::{Action, ClusterName};
use serde::{Deserialize, Serialize};

/// What a change request contains in addition to the action.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangeParameters {
    /// Either this or `fingerprint` is required.
    pub revision: Option<String>,
    pub fingerprint: Option<String>,
    pub reason: String,
    pub ticket: Option<String>,
    pub idempotency_key: Option<String>,
    /// The group to change, in a multi-group program.
    pub group: Option<String>,
    /// For snapshots: the storages that receive a copy. `None`: those of the cluster's schedules.
    pub storage: Option<Vec<String>>,
}

impl ChangeParameters {
    /// Adds what was requested to an audit entry.
    pub(crate) fn add_to(&self, draft: &mut Draft, cluster: &ClusterName, action: &Action) {
        draft.cluster = Some(cluster.clone());
        draft.group.clone_from(&self.group);
        draft.member = action.member().cloned();
        draft.reason = Some(self.reason.clone());
        draft.ticket.clone_from(&self.ticket);
    }
}

/// One page of a list.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Page<T> {
    pub items: Vec<T>,
    pub next: Option<String>,
}

impl<T> Page<T> {
    /// The first `limit` of `items`. If there are more, the key of the last one is the cursor.
    pub(crate) fn of<K: ToString>(mut items: Vec<T>, limit: u32, key: impl Fn(&T) -> K) -> Self {
        let limit = usize::try_from(limit).unwrap_or(usize::MAX);
        let more = items.len() > limit;
        items.truncate(limit);
        let last = items.last().filter(|_| more);
        let next = last.map(|item| key(item).to_string());
        Self { items, next }
    }

    pub(crate) fn map<U>(self, convert: impl FnMut(T) -> U) -> Page<U> {
        Page {
            items: self.items.into_iter().map(convert).collect(),
            next: self.next,
        }
    }
}
