//! What a leader's view reports about the other members. No I/O.

use std::collections::BTreeMap;

use quorate_model::{MemberId, Progress};

use super::answers::View;

/// A longer election timeout replaces this, because heartbeats are rarer then.
const LOST_AFTER_MS: u64 = 3_000;

impl View {
    pub fn progress(&self) -> BTreeMap<MemberId, Progress> {
        let limit = LOST_AFTER_MS.max(self.election_timeout_ms.unwrap_or_default());
        // Without the transport wrapper, the contact of every member is `null`.
        let observes_contact = self
            .progress
            .values()
            .any(|it| it.last_contact_ms.is_some());
        let mut all = BTreeMap::new();
        for (id, follower) in &self.progress {
            let contact = follower.last_contact_ms;
            let progress = Progress {
                last_index: follower.matched_index,
                last_contact_ms: contact,
                healthy: None,
                is_lost: contact.map_or(observes_contact, |age| age > limit),
            };
            all.insert(MemberId(id.clone()), progress);
        }
        for line in &self.activity {
            if line.state == "silent" && line.last_active_ms.is_none_or(|age| age > limit) {
                let id = MemberId(line.member.clone());
                all.entry(id).or_default().is_lost = true;
            }
        }
        all
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use serde_json::{Value, json};

    use super::*;

    fn lost(progress: &Value, activity: &Value) -> Vec<String> {
        let view = json!({
            "member": "a", "state": "leader", "election_timeout_ms": 2_000,
            "membership": {"revision": "1", "members": []},
            "progress": progress, "activity": activity,
        });
        let view: View = serde_json::from_str(&view.to_string()).unwrap();
        let lost = view.progress().into_iter().filter(|(_, it)| it.is_lost);
        lost.map(|(id, _)| id.0).collect()
    }

    #[test]
    fn old_or_missing_contact_is_lost() {
        let progress = json!({
            "b": {"last_contact_ms": 40},
            "c": {"last_contact_ms": 3_001},
            "d": {"last_contact_ms": null},
        });
        assert_eq!(lost(&progress, &json!([])), ["c", "d"]);
    }

    #[test]
    fn nobody_is_lost_without_observed_contact() {
        let progress = json!({"b": {"last_contact_ms": null}, "c": {"last_contact_ms": null}});
        assert!(lost(&progress, &json!([])).is_empty());
    }

    #[test]
    fn long_silent_activity_is_lost() {
        let activity = json!([
            {"member": "b", "state": "silent", "last_active_ms": 900},
            {"member": "c", "state": "silent", "last_active_ms": 9_000},
            {"member": "d", "state": "silent", "last_active_ms": null},
            {"member": "e", "state": "unknown", "last_active_ms": null},
        ]);
        assert_eq!(lost(&json!({}), &activity), ["c", "d"]);
    }
}
