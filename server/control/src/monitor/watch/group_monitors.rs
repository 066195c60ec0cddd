//! The monitors of the groups of one program.
//!
//! Hosts report the events of groups without a monitor in bulk, and each event goes into the
//! group's own timeline. While a group has a monitor, the monitor reports its events, because it
//! knows more. Each continues where the other stopped, so that no event is duplicated or lost.

use std::{
    collections::BTreeMap,
    sync::{Arc, PoisonError},
};

use parking_lot::Mutex;
use quorate_model::{ClusterName, OpenPlan, Timestamp};

use super::ClusterMonitor;
use crate::{ControlError, Monitor, Result};

/// Maximum number of monitored groups per program. Another one replaces the group that nobody has
/// viewed for the longest time.
const MAX_MONITORED: usize = 64;

/// The monitored groups of one program.
#[derive(Default)]
pub(crate) struct GroupMonitors {
    pub(crate) monitors: Mutex<BTreeMap<String, Arc<ClusterMonitor>>>,
    /// The open plans of single groups, monitored or not.
    pub(crate) plans: Mutex<BTreeMap<String, OpenPlan>>,
}

/// Who needs the monitor of a group.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum NeededBy {
    /// Users can be asked to try again later.
    User,
    /// Quorate itself, which must observe the outcome of a change.
    System,
}

impl GroupMonitors {
    /// The group's monitor, created by `begin` if there is none. `on_evict` is called with the monitor
    /// that has to make room.
    pub(crate) fn monitor(
        &self,
        group: &str,
        needed_by: NeededBy,
        on_evict: impl FnOnce(&str, &ClusterMonitor),
        begin: impl FnOnce() -> Option<Arc<ClusterMonitor>>,
    ) -> Result<Arc<ClusterMonitor>> {
        let mut monitors = self.monitors.lock();
        if let Some(known) = monitors.get(group) {
            // Under the lock, so that the monitor does not end at this moment.
            known.mark_viewed();
            return Ok(Arc::clone(known));
        }
        let room = monitors.len() < MAX_MONITORED || evict_idle(&mut monitors, on_evict);
        if !room && needed_by == NeededBy::User {
            return Err(ControlError::TooManyWatched {
                limit: MAX_MONITORED,
            });
        }
        let new = begin().ok_or_else(|| ControlError::not_found("group", group))?;
        new.mark_viewed();
        monitors.insert(group.to_owned(), Arc::clone(&new));
        Ok(new)
    }

    /// Removes a group's monitor if nobody needs it, and calls `on_evict`. Returns whether it is
    /// removed; another monitor of the same group may have replaced it.
    pub(crate) fn remove_unused(
        &self,
        group: &str,
        monitor: &Arc<ClusterMonitor>,
        on_evict: impl FnOnce(&str, &ClusterMonitor),
    ) -> bool {
        let mut monitors = self.monitors.lock();
        let is_current = monitors
            .get(group)
            .is_some_and(|current| Arc::ptr_eq(current, monitor));
        if is_current && monitor.is_in_use() {
            return false;
        }
        if is_current {
            monitors.remove(group);
            on_evict(group, monitor);
        }
        true
    }

    /// Ends all monitors, which know the groups of a former cluster.
    pub(crate) fn evict_all(&self) {
        for monitor in std::mem::take(&mut *self.monitors.lock()).into_values() {
            monitor.evicted.cancel();
        }
    }

    pub(crate) fn has(&self, group: &str) -> bool {
        self.monitors.lock().contains_key(group)
    }
}

/// Removes the monitor that has not been viewed for the longest time, among those that no stream
/// follows and no caller uses. Returns whether there was one.
fn evict_idle(
    monitors: &mut BTreeMap<String, Arc<ClusterMonitor>>,
    on_evict: impl FnOnce(&str, &ClusterMonitor),
) -> bool {
    // The map and the poll loop; any other reference belongs to a caller that is about to use it.
    const OWN_REFERENCES: usize = 2;
    let idle = monitors.iter().filter_map(|(group, monitor)| {
        let since = monitor
            .idle_since()
            .filter(|_| Arc::strong_count(monitor) <= OWN_REFERENCES)?;
        Some((since, group.clone()))
    });
    let Some((_, group)) = idle.min() else {
        return false;
    };
    if let Some(out) = monitors.remove(&group) {
        on_evict(&group, &out);
        out.evicted.cancel();
    }
    true
}

/// Runs after each poll of a program.
pub(crate) fn record_bulk_events(service: &Monitor, program: &ClusterMonitor, now: Timestamp) {
    let Some(groups) = program.client.groups() else {
        return;
    };
    // Under this lock no monitor starts or ends until these events are queued.
    let monitors = program.groups.monitors.lock();
    let happened = {
        let mut groups = groups.write().unwrap_or_else(PoisonError::into_inner);
        groups.happened(
            service.events.room(),
            |group| monitors.contains_key(group),
            now,
        )
    };
    let name = program.name();
    let of = |group: &str| ClusterName(format!("{name}/{group}"));
    let happened = happened.into_iter();
    service
        .events
        .add_all(happened.map(|event| (of(&event.group), event.at, event.kind)));
}

impl GroupMonitors {
    /// Lets the group's hosts report its events again, starting from the last state that the
    /// monitor reported. A monitor that has reported nothing did not take over from them.
    pub(crate) fn hand_back(
        program: &ClusterMonitor,
        group: &str,
        monitor: &ClusterMonitor,
        now: Timestamp,
    ) {
        let Some(groups) = program.client.groups() else {
            return;
        };
        let Some(leader) = monitor.last_leader() else {
            return;
        };
        let leader = leader.as_ref().map(|(member, term)| (member, *term));
        let mut groups = groups.write().unwrap_or_else(PoisonError::into_inner);
        groups.resume_events(group, leader, now);
    }
}

#[cfg(test)]
mod tests;
