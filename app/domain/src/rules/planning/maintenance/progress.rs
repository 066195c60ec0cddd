//! From the grant to the end: proof of a restart, and whether a member is back.

use crate::rules::observe::{
    groups::{Class, Fleet},
    leader::CLAIM_HOLDS_MS,
    status::ANSWER_HOLDS_MS,
};
use crate::types::{
    ClusterView, FindingCode, HostState, LeaderStatus, MaintainedMember, Maintenance,
    MaintenanceState, MemberId, MemberState, MemberView, Presence, ResponseStatus, RestartProof,
    Timestamp,
};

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

/// Adds what `view` and the present `instance` of its process prove about a member.
pub fn observe(
    member: &mut MaintainedMember,
    view: &ClusterView,
    fleet: Option<&Fleet>,
    instance: Option<&str>,
) {
    if view.age_ms.is_none_or(|age| age > CLAIM_HOLDS_MS) {
        return;
    }
    member.is_removed |= is_removed(&member.id, view, fleet);
    if member.restart == Some(RestartProof::Confirmation) {
        return;
    }
    if let Some((before, now)) = member.instance.as_deref().zip(instance) {
        // The same process again shows that an absence was only one of the network.
        member.restart = (before != now).then_some(RestartProof::NewProcess);
        return;
    }
    let mut hosts = view.groups.iter().flat_map(|it| &it.hosts);
    let of_host = hosts.find(|it| it.id == member.id).and_then(|host| {
        let is_long = host
            .age_ms
            .is_none_or(|age| age >= view.thresholds.silent_after_ms);
        match host.state {
            HostState::Answering => Some(Presence::Running),
            HostState::Unreachable if is_long => Some(Presence::Stopped),
            _ => None,
        }
    });
    let of_member = view.member(&member.id).and_then(|it| presence(view, it));
    let Some(now) = of_member.or(of_host).filter(|_| member.restart.is_none()) else {
        return;
    };
    // A silence may be one of the network, so it counts only where no start time can show more.
    let is_refused = view
        .member(&member.id)
        .is_some_and(|it| it.response == Some(ResponseStatus::Refused));
    if now == Presence::Stopped && !is_refused && member.instance.is_some() {
        return;
    }
    if now < member.presence || (member.presence == Presence::Stopped && now > Presence::Stopped) {
        member.restart = Some(RestartProof::Absence);
    } else {
        // Unsealing is no restart.
        member.presence = now;
    }
}

/// `None` while the poll proves nothing: one late response is no absence.
pub(super) fn presence(view: &ClusterView, member: &MemberView) -> Option<Presence> {
    let is_long = member
        .age_ms
        .is_none_or(|age| age >= view.thresholds.silent_after_ms);
    let is_refused = member.response == Some(ResponseStatus::Refused);
    match member.state {
        MemberState::Sealed => Some(Presence::Sealed),
        MemberState::Unreachable if is_long || is_refused => Some(Presence::Stopped),
        _ => member.answering.then_some(Presence::Running),
    }
}

/// Only a cluster that works can show that it no longer has the member.
fn is_removed(id: &MemberId, view: &ClusterView, fleet: Option<&Fleet>) -> bool {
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
pub fn is_back(id: &MemberId, view: &ClusterView, fleet: Option<&Fleet>) -> bool {
    let is_recent = view.age_ms.is_some_and(|age| age <= CLAIM_HOLDS_MS);
    is_recent
        && match fleet {
            Some(fleet) => fleet.is_replicating(id),
            None => {
                let is_in_sync = |it: &MemberView| {
                    it.takes_part()
                        && it.state == MemberState::InStep
                        && view
                            .finding_about(FindingCode::MemberNotServing, id)
                            .is_none()
                };
                view.leader.status == LeaderStatus::Agreed
                    && view.member(id).is_some_and(is_in_sync)
                    && view
                        .finding_about(FindingCode::RaftAddressUnreachable, id)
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
