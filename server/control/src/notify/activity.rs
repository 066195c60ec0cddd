//! The events of delivered notifications.

use std::collections::BTreeMap;

use quorate_model::{ClusterName, EventKind};

use super::NotifiedIssue;
use crate::Monitor;

/// Issues that an event names; the others are counted.
const NAMED: usize = 3;

/// One event for each cluster, because a reader may not see the others.
pub(super) fn record(monitor: &Monitor, receiver: &str, issues: &[NotifiedIssue]) {
    let mut by_cluster: BTreeMap<ClusterName, (Vec<String>, u64, u64)> = BTreeMap::new();
    for issue in issues {
        let cluster = issue.cluster.clone().unwrap_or_default();
        let (started, more, ended) = by_cluster.entry(cluster).or_default();
        match issue.ended_at {
            Some(_) => *ended += 1,
            None if started.len() < NAMED => started.push(issue.issue.text.clone()),
            None => *more += 1,
        }
    }
    let now = monitor.core.now();
    let events = by_cluster
        .into_iter()
        .map(|(cluster, (started, more, ended))| {
            let receiver = receiver.to_owned();
            (
                cluster,
                now,
                EventKind::Notified {
                    receiver,
                    started,
                    more,
                    ended,
                },
            )
        });
    monitor.events.add_all(events);
}
