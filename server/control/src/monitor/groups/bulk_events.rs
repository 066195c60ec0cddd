//! Events of groups without a monitor: their hosts report them in bulk, and each goes into the
//! group's own timeline. While a group has a monitor, the monitor reports its events, because it
//! knows more. Each continues where the other stopped, so that no event is duplicated or lost.

use quorate_model::{ClusterName, Timestamp};

use super::{Groups, PoisonError};
use crate::{Monitor, monitor::ClusterMonitor};

/// Runs after each poll of a program.
pub(crate) fn record_bulk_events(service: &Monitor, program: &ClusterMonitor, now: Timestamp) {
    let Some(fleet) = program.client.groups() else {
        return;
    };
    // Under this lock no monitor starts or ends until these events are queued.
    let monitors = program.groups.monitors.lock();
    let happened = {
        let mut fleet = fleet.write().unwrap_or_else(PoisonError::into_inner);
        fleet.happened(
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
        .add_all(happened.map(|(group, at, what)| (of(&group), at, what)));
}

impl Groups {
    /// Lets the group's hosts report its events again, starting from the last state that the
    /// monitor reported. A monitor that has reported nothing did not take over from them.
    pub(super) fn hand_back(
        program: &ClusterMonitor,
        group: &str,
        monitor: &ClusterMonitor,
        now: Timestamp,
    ) {
        let Some(fleet) = program.client.groups() else {
            return;
        };
        let Some(leader) = monitor.last_leader() else {
            return;
        };
        let leader = leader.as_ref().map(|(member, term)| (member, *term));
        let mut fleet = fleet.write().unwrap_or_else(PoisonError::into_inner);
        fleet.resume_events(group, leader, now);
    }
}
