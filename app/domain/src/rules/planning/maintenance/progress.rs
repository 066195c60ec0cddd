//! From the grant to the end: whether a member is back.

use quorate_model::{
    Class, ClusterView, IssueCode, LeaderStatus, Maintenance, MaintenanceState, MemberId,
    MemberState, MemberView, Timestamp,
};

use crate::rules::observe::{groups::GroupTable, leader::CLAIM_HOLDS_MS, status::ANSWER_HOLDS_MS};

#[must_use]
pub fn state_at(maintenance: &Maintenance, now: Timestamp) -> MaintenanceState {
    match maintenance.until {
        _ if maintenance.ended_at.is_some() => MaintenanceState::Ended,
        None => MaintenanceState::Waiting,
        Some(until) if until <= now => MaintenanceState::Overdue,
        Some(_) if maintenance.released_at.is_some() => MaintenanceState::Ending,
        Some(_) => MaintenanceState::Active,
    }
}

/// Only a cluster that works can show that it no longer has the member.
#[must_use]
pub fn is_removed(id: &MemberId, view: &ClusterView, fleet: Option<&GroupTable>) -> bool {
    if view.age_ms.is_none_or(|age| age > CLAIM_HOLDS_MS) {
        return false;
    }
    match fleet {
        Some(fleet) => {
            let is_complete = fleet.total() > 0 && fleet.count(Class::Ok) == fleet.total();
            is_complete && fleet.groups_of(id).is_empty()
        }
        None => view.leader.status == LeaderStatus::Agreed && view.member(id).is_none(),
    }
}

/// Whether the leader replicates to the member now, it has caught up, and the others can connect to it.
#[must_use]
pub fn is_back(id: &MemberId, view: &ClusterView, fleet: Option<&GroupTable>) -> bool {
    let is_recent = view.age_ms.is_some_and(|age| age <= CLAIM_HOLDS_MS);
    is_recent
        && match fleet {
            Some(fleet) => fleet.is_replicating(id),
            None => {
                let is_in_sync = |it: &MemberView| {
                    it.takes_part()
                        && it.state == MemberState::InStep
                        && view.issue_about(IssueCode::MemberNotServing, id).is_none()
                };
                view.leader.status == LeaderStatus::Agreed
                    && view.member(id).is_some_and(is_in_sync)
                    && view
                        .issue_about(IssueCode::RaftAddressUnreachable, id)
                        .is_none()
            }
        }
}

/// Measures whether a condition has held without a break for long enough.
#[derive(Clone, Copy, Debug, Default)]
pub struct Stability(Option<(Timestamp, Timestamp)>);

impl Stability {
    /// Time without an observation is a break, and so is a jump of the clock.
    pub fn update(&mut self, holds: bool, needed_ms: u64, now: Timestamp) -> bool {
        let unbroken = self
            .0
            .filter(|(_, last)| *last <= now && now.since(*last) <= ANSWER_HOLDS_MS);
        let since = unbroken.map_or(now, |(since, _)| since);
        self.0 = holds.then_some((since, now));
        holds && now.since(since) >= needed_ms
    }
}
