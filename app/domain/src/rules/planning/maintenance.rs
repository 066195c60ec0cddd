//! "May I stop this now?": the checks of a stop, the order of waiting requests, and the evidence that
//! a member has restarted and is back.
//!
//! The oldest request goes first, and a blocked one holds up nobody. That alone would starve a host
//! whose clusters are never free at the same moment. So a request that waits only for younger ones
//! keeps its clusters free.

use std::collections::BTreeSet;

use quorate_model::{
    Action, Check, Class, ClusterName, ClusterView, Hazard, HostState, HostView, IssueCode,
    LeaderStatus, Level, Maintenance, MaintenanceState, MemberId, MemberState, MemberView, Picture,
    PictureMember, ReasonCode, Reservation, Role, StopVerdict, Timestamp, Verb, capability,
};

use crate::{
    rules::{
        observe::{
            groups::GroupTable, leader::CLAIM_HOLDS_MS, links, quorum::of_configs,
            status::ANSWER_HOLDS_MS,
        },
        preflight,
        preflight::projected_quorum,
    },
    text,
};

mod proof;
mod target;

pub use proof::{
    Sighting, begin_proof, is_eviction_abandoned, is_reboot_reported, observe, presence, release,
};
pub use target::{Coverage, Uncounted, coverage, host_of, member_zones};

/// A stop of members of one cluster.
#[derive(Clone, Copy, Debug, Default)]
pub struct Stop<'a> {
    pub members: &'a [MemberId],
    /// They are a zone, a host or a pod, so they cannot stop one at a time.
    pub is_one_unit: bool,
    /// The maintenance and the plan that ask, which do not block themselves.
    pub maintenance: Option<&'a str>,
    pub plan: Option<&'a str>,
    /// Whether Quorate is allowed to move leadership without asking anyone.
    pub may_transfer: bool,
    /// The voters to which the leader has just been observed to replicate; `None` before that test.
    pub proven: Option<&'a [MemberId]>,
    /// The expected duration, in milliseconds; 0 if it is unknown.
    pub duration_ms: u64,
}

/// Judges a stop. `group_table` has the groups, if `view` is a program with many.
#[must_use]
pub fn check(view: &ClusterView, group_table: Option<&GroupTable>, stop: &Stop<'_>) -> StopVerdict {
    let view = &without_own(view, stop);
    let mut judgement = Judgement {
        view,
        stop,
        checks: Vec::new(),
        blocking: Vec::new(),
        moves_leadership: false,
    };
    let during = match group_table {
        Some(group_table) => judgement.check_hosts(group_table),
        None => judgement.check_members(),
    };
    judgement.check_other_work();
    judgement.name_unchecked_parts();
    judgement.verdict(during)
}

/// The followers that the cluster depends on during the stop.
#[must_use]
pub fn required_voters(view: &ClusterView, members: &[MemberId]) -> Vec<MemberId> {
    let stops_voter = members
        .iter()
        .any(|id| view.member(id).is_some_and(MemberView::votes));
    let others = view.members.iter().filter(|member| {
        stops_voter
            && !members.contains(&member.id)
            && is_reliable(view, member)
            && !view.is_led_by(&member.id)
    });
    others.map(|member| member.id.clone()).collect()
}

/// The change that moves leadership away from `members`; `None` if none of them leads, or if the
/// backend cannot do it.
#[must_use]
pub fn transfer(view: &ClusterView, members: &[MemberId]) -> Option<Action> {
    let action =
        stops_leader(view, members).then(|| preflight::transfer_away_from(view, members))?;
    let is_impossible =
        |check: &Check| matches!(check.code, ReasonCode::NotSupported | ReasonCode::ReadOnly);
    let checks = preflight::check(view, &action);
    (!checks.iter().any(is_impossible)).then_some(action)
}

fn stops_leader(view: &ClusterView, members: &[MemberId]) -> bool {
    members.iter().any(|id| view.is_led_by(id))
}

fn is_reliable(view: &ClusterView, member: &MemberView) -> bool {
    member.votes()
        && member.is_available()
        && member.state != MemberState::CatchingUp
        && !view.is_unsafe(&member.id)
}

/// Whether the backend shows that the followers reach each other, which an election needs.
fn are_links_known(view: &ClusterView) -> bool {
    let members = view.members.iter();
    let mut voters = members.filter(|member| is_reliable(view, member));
    view.groups.is_none() && voters.all(|member| member.cannot_reach.is_some())
}

fn without_own(view: &ClusterView, stop: &Stop<'_>) -> ClusterView {
    let mut view = view.clone();
    let is_own = |id: &str| stop.maintenance == Some(id);
    view.maintenance
        .retain(|reservation| !is_own(&reservation.id));
    for member in &mut view.members {
        member.maintenance.take_if(|id| is_own(id));
    }
    view.plan.take_if(|plan| stop.plan == Some(&plan.id));
    view
}

struct Judgement<'a> {
    view: &'a ClusterView,
    stop: &'a Stop<'a>,
    checks: Vec<Check>,
    blocking: Vec<MemberId>,
    moves_leadership: bool,
}

impl Judgement<'_> {
    fn add(&mut self, level: Level, code: ReasonCode, text: String) {
        self.checks.push(Check::new(level, code, text));
    }

    fn refuse(&mut self, code: ReasonCode, text: String) {
        self.add(Level::Refuse, code, text);
    }

    fn stops(&self, id: &MemberId) -> bool {
        self.stop.members.contains(id)
    }

    fn check_members(&mut self) -> Picture {
        let view = self.view;
        let stop = self.stop;
        let stopping: Vec<&MemberView> = view
            .members
            .iter()
            .filter(|member| self.stops(&member.id))
            .collect();
        let names: Vec<&str> = stopping.iter().map(|member| member.label()).collect();
        let voters: Vec<&MemberView> = stopping
            .iter()
            .copied()
            .filter(|member| member.votes())
            .collect();
        let remains = |id: &MemberId| {
            let is_proven =
                view.is_led_by(id) || stop.proven.is_none_or(|proven| proven.contains(id));
            let member = view.member(id).filter(|_| !stop.members.contains(id));
            // A learner's stop takes nothing from the majority.
            member
                .is_some_and(|member| voters.is_empty() || (is_proven && is_reliable(view, member)))
        };
        let during = projected_quorum::with_only(view, remains);
        let at_best = of_configs(&view.quorum.configs, |id| !stop.members.contains(id));
        let state = preflight::check_state(view);
        if !voters.is_empty() && !at_best.holds() && !view.quorum.is_joint() {
            let text = text::too_few_voters(&names, view.quorum.voters);
            self.refuse(ReasonCode::TooFewVoters, text);
        } else if !state.is_empty() {
            self.checks.extend(state);
        } else if stopping.len() < stop.members.len() || stopping.is_empty() {
            self.refuse(ReasonCode::MemberUnknown, text::no_member_to_stop());
        } else {
            let running = voters.iter().filter(|voter| voter.takes_part()).count();
            let is_voter = |id: &MemberId| view.member(id).is_some_and(MemberView::votes);
            self.check_voters_at_once(running, is_voter);
            if !during.holds() && !voters.is_empty() && self.checks.is_empty() {
                let others = view.members.iter().filter(|member| member.votes());
                let missing: Vec<&MemberView> = others
                    .filter(|member| !self.stops(&member.id) && !remains(&member.id))
                    .collect();
                let text = text::stop_loses_quorum(view, &missing, &names);
                self.blocking
                    .extend(missing.iter().map(|member| member.id.clone()));
                self.refuse(ReasonCode::QuorumWouldBeLost, text);
            }
            if running > 0 && self.checks.is_empty() {
                self.check_weak_voters(remains);
            }
            if !voters.is_empty() {
                self.check_election(remains);
            }
            self.check_leadership();
        }
        self.check_automatic_removal();
        if view.needs_unseal_keys {
            self.add(
                Level::Warn,
                ReasonCode::NeedsKeys,
                text::restart_needs_keys(view.backend()),
            );
        }
        let members = view.members.iter().map(|member| PictureMember {
            in_maintenance: member.maintenance.is_some() || self.stops(&member.id),
            ..PictureMember::of(member)
        });
        Picture {
            quorum: during,
            members: members.collect(),
            leader: view.leader.member.clone().filter(|id| !self.stops(id)),
        }
    }

    /// `running`: how many working voters would stop. One that is down already changes nothing.
    fn check_voters_at_once(&mut self, running: usize, is_voter: impl Fn(&MemberId) -> bool) {
        let view = self.view;
        let limit = usize::try_from(view.thresholds.voters_in_maintenance).unwrap_or(usize::MAX);
        let own = if self.stop.is_one_unit {
            running.min(1)
        } else {
            running
        };
        if own > limit {
            return self.refuse(ReasonCode::TooFewVoters, text::too_many_at_once(own, limit));
        }
        let others = view
            .maintenance
            .iter()
            .filter(|reservation| is_voter(&reservation.member));
        let others: Vec<&Reservation> = others.collect();
        let same = view
            .maintenance
            .iter()
            .find(|reservation| self.stops(&reservation.member));
        let is_over_limit = own > 0 && own + others.len() > limit;
        if let Some(other) = same.or(others.first().copied().filter(|_| is_over_limit)) {
            let text = text::other_maintenance(view.label_of(&other.member), other);
            self.blocking.push(other.member.clone());
            self.refuse(ReasonCode::InMaintenance, text);
        }
    }

    fn check_weak_voters(&mut self, remains: impl Fn(&MemberId) -> bool) {
        let view = self.view;
        let needed = projected_quorum::needed_weak_voter(view, &view.quorum.configs, remains);
        if let Some((weak, issue)) = needed {
            self.blocking.push(weak.id.clone());
            let text = text::stop_needs_weak_voter(&issue.text, weak.label());
            self.refuse(ReasonCode::OpenIssue, text);
        }
    }

    /// The voters that remain must be able to elect a leader among themselves.
    fn check_election(&mut self, remains: impl Fn(&MemberId) -> bool) {
        let view = self.view;
        let mut broken = links::between_followers(view);
        broken.retain(|link| remains(link.from) && remains(link.to));
        let connected = links::connected_quorum(&view.quorum.configs, &broken, &remains);
        if let Some(link) = broken.first().filter(|_| !connected.holds()) {
            self.blocking.extend([link.from.clone(), link.to.clone()]);
            let text = text::no_election(view.label_of(link.from), view.label_of(link.to));
            self.refuse(ReasonCode::LinkDown, text);
        }
    }

    /// What a backend cannot show is no reason to refuse, but people must know it.
    fn name_unchecked_parts(&mut self) {
        if preflight::worst(&self.checks) == Level::Refuse {
            return;
        }
        let view = self.view;
        self.add(
            Level::Allow,
            ReasonCode::NotChecked,
            text::not_checked(view, are_links_known(view)),
        );
    }

    /// Whether one of the `affected` members stops. An empty list stands for all that work: a member that is
    /// down already has nothing to lose, and its restart may be the repair.
    fn stops_any_of(&self, affected: &[MemberId]) -> bool {
        let mut stopping = self
            .stop
            .members
            .iter()
            .filter_map(|id| self.view.member(id));
        stopping.any(|member| {
            affected.contains(&member.id) || affected.is_empty() && member.participation.counts
        })
    }

    fn check_leadership(&mut self) {
        let view = self.view;
        let Some(leader) = view.leader.member.as_ref().filter(|id| self.stops(id)) else {
            return;
        };
        let action = transfer(view, self.stop.members).filter(|_| self.stop.may_transfer);
        self.moves_leadership = action.is_some();
        let checks = preflight::check(
            view,
            &preflight::transfer_away_from(view, self.stop.members),
        );
        let mut refusals = checks
            .into_iter()
            .filter(|check| check.level == Level::Refuse);
        // Without a transfer, an election follows, which must not choose an older version either.
        let refusal = refusals.find(|check| match check.code {
            ReasonCode::ChangeRunning | ReasonCode::PlanRunning => false,
            _ if check.subject.as_deref() == Some(preflight::LOCK) => false,
            code => action.is_some() || code == ReasonCode::TargetOlder,
        });
        match refusal {
            Some(_) if !self.checks.is_empty() => {}
            Some(refusal) => self.refuse(refusal.code, text::leadership_cannot_move(&refusal.text)),
            None if action.is_none() => self.check_stop_of_leader(view.label_of(leader)),
            None => {}
        }
    }

    /// Where the links are hidden, only a transfer shows that the others can elect a leader. Some programs that embed
    /// Raft have none.
    fn check_stop_of_leader(&mut self, name: &str) {
        let view = self.view;
        let transfer = capability::of(&view.capabilities, Verb::Transfer);
        let has_no_transfer =
            view.kind.may_lack_transfer() && transfer.is_some_and(|transfer| !transfer.supported);
        if are_links_known(view) || has_no_transfer {
            self.add(
                Level::Warn,
                ReasonCode::LeaderStays,
                text::leader_stays(name),
            );
        } else {
            self.refuse(ReasonCode::LeaderStays, text::leader_must_move(name));
        }
    }

    fn check_automatic_removal(&mut self) {
        if let Some(after_ms) = self.view.removes_after_ms {
            let is_likely = self.stop.duration_ms == 0 || after_ms <= 2 * self.stop.duration_ms;
            let level = if is_likely { Level::Warn } else { Level::Allow };
            let text = text::removed_after(self.view.backend(), after_ms);
            self.add(level, ReasonCode::AutomaticRemoval, text);
        }
    }

    fn check_other_work(&mut self) {
        let view = self.view;
        if let Some(plan) = view.plan.as_ref().filter(|plan| plan.state.is_active()) {
            self.refuse(ReasonCode::PlanRunning, text::plan_running(&plan.title));
        } else if view.running_change.is_some() {
            self.refuse(ReasonCode::ChangeRunning, text::stop_during_change());
        }
        self.checks.extend(preflight::check_lock(view));
        for issue in &view.issues {
            let hazard = issue
                .restriction
                .as_ref()
                .map(|restriction| restriction.hazard);
            let affected = issue
                .restriction
                .as_ref()
                .map_or(&[][..], |restriction| &restriction.members);
            let level = match hazard {
                Some(Hazard::CannotRestart) if self.stops_any_of(affected) => {
                    self.refuse(ReasonCode::CannotRestart, issue.text.clone());
                    continue;
                }
                Some(Hazard::OtherProduct) if stops_leader(view, self.stop.members) => {
                    let check = Check::new(
                        Level::Refuse,
                        ReasonCode::ProductsDiffer,
                        issue.text.clone(),
                    );
                    self.checks.insert(0, check);
                    continue;
                }
                Some(Hazard::UnknownStops) => Level::Refuse,
                // The count of voters may be that of another cluster, or be decided on twice.
                Some(Hazard::OtherHistory | Hazard::SeveralHistories | Hazard::SeveralNames) => {
                    Level::Refuse
                }
                Some(
                    Hazard::Unexplained
                    | Hazard::Unrecognized
                    | Hazard::LostWrites
                    | Hazard::MissingEvidence,
                ) => Level::Warn,
                // The count of reliable voters covers these.
                Some(
                    Hazard::NoLeader
                    | Hazard::Unavailable
                    | Hazard::OtherMembership
                    | Hazard::DamagedData
                    | Hazard::UnusableAddress
                    | Hazard::BrokenLink
                    | Hazard::CannotRestart
                    | Hazard::OtherProduct
                    | Hazard::PoorLeader
                    | Hazard::Unsteady
                    | Hazard::Unhealthy
                    | Hazard::OldVoter
                    | Hazard::SealedOldVoter,
                )
                | None => continue,
            };
            self.add(level, ReasonCode::OpenIssue, issue.text.clone());
        }
    }

    fn verdict(mut self, during: Picture) -> StopVerdict {
        self.checks
            .sort_by_key(|check| std::cmp::Reverse(check.level));
        let refusal = self
            .checks
            .first()
            .filter(|check| check.level == Level::Refuse);
        let quorum = &during.quorum;
        StopVerdict {
            cluster: self.view.name.clone(),
            members: self.stop.members.to_vec(),
            label: text::stop_label(self.view, self.stop.members),
            ready: refusal.is_none(),
            is_final: refusal.is_some_and(|refusal| refusal.code == ReasonCode::TooFewVoters),
            text: refusal.map_or_else(
                || text::during_stop(quorum, self.moves_leadership),
                |refusal| refusal.text.clone(),
            ),
            blocking: self.blocking,
            checks: self.checks,
            during,
        }
    }
}

impl Judgement<'_> {
    fn check_hosts(&mut self, group_table: &GroupTable) -> Picture {
        let view = self.view;
        let stop = self.stop;
        let hosts = view.groups.as_ref().map_or(&[][..], |groups| &groups.hosts);
        let reserved: Vec<MemberId> = view
            .maintenance
            .iter()
            .map(|reservation| reservation.member.clone())
            .collect();
        let impact = group_table.without(stop.members, &reserved);
        let stopping: Vec<&HostView> = hosts.iter().filter(|host| self.stops(&host.id)).collect();
        let names: Vec<&str> = stop.members.iter().map(MemberId::as_str).collect();
        if !impact.too_small.is_empty() {
            let text = text::groups_too_small(&names, &impact.too_small);
            self.refuse(ReasonCode::TooFewVoters, text);
        } else if let Some(age) = view.age_ms.filter(|age| *age > CLAIM_HOLDS_MS) {
            self.refuse(ReasonCode::PollTooOld, text::poll_too_old(age));
        } else if stopping.len() < stop.members.len() || stopping.is_empty() {
            self.refuse(ReasonCode::MemberUnknown, text::no_member_to_stop());
        } else {
            let running = stopping.iter().filter(|host| host.votes > Some(0)).count();
            self.check_voters_at_once(running, |_| true);
            if !impact.without_quorum.is_empty() && self.checks.is_empty() {
                let away = hosts
                    .iter()
                    .filter(|host| host.state != HostState::Answering);
                let away = away.filter(|host| !stop.members.contains(&host.id));
                self.blocking.extend(away.map(|host| host.id.clone()));
                let text = text::groups_lose_quorum(&names, &impact.without_quorum);
                self.refuse(ReasonCode::QuorumWouldBeLost, text);
            }
            let is_any_up = stopping
                .iter()
                .any(|host| host.state == HostState::Answering);
            if running > 0 && is_any_up && self.checks.is_empty() {
                self.check_flapping_hosts(group_table, &reserved);
            }
        }
        self.moves_leadership = !impact.led.is_empty() && stop.may_transfer && !view.read_only;
        if !impact.led.is_empty() && !self.moves_leadership {
            self.check_stop_of_leader(&text::listed(&names));
        }
        let member = |host: &HostView| PictureMember {
            id: host.id.clone(),
            name: host.id.to_string(),
            role: Role::Voter,
            state: match host.state {
                HostState::Answering => MemberState::InStep,
                _ => MemberState::Unreachable,
            },
            zone: None,
            changed: false,
            in_maintenance: self.stops(&host.id) || reserved.contains(&host.id),
        };
        Picture {
            quorum: impact.weakest,
            members: hosts.iter().map(member).collect(),
            leader: None,
        }
    }

    /// No group may need a host that keeps restarting for its majority.
    fn check_flapping_hosts(&mut self, group_table: &GroupTable, reserved: &[MemberId]) {
        let view = self.view;
        let flapping: Vec<(&MemberId, &str)> = view
            .issues
            .iter()
            .filter(|issue| issue.code == IssueCode::MemberFlapping)
            .filter_map(|issue| Some((issue.member.as_ref()?, issue.text.as_str())))
            .filter(|(id, _)| !self.stops(id) && !reserved.contains(id))
            .collect();
        if flapping.is_empty() {
            return;
        }
        let mut away = reserved.to_vec();
        away.extend(flapping.iter().map(|&(id, _)| id.clone()));
        let impact = group_table.without(self.stop.members, &away);
        let dependent: BTreeSet<String> = impact.without_quorum.into_iter().collect();
        let needed = flapping.into_iter().find(|(id, _)| {
            let groups = group_table.groups_of(id);
            groups.iter().any(|group| dependent.contains(group))
        });
        if let Some((id, issue)) = needed {
            self.blocking.push(id.clone());
            let text = text::stop_needs_weak_voter(issue, id.as_str());
            self.refuse(ReasonCode::OpenIssue, text);
        }
    }
}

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
pub fn is_removed(id: &MemberId, view: &ClusterView, group_table: Option<&GroupTable>) -> bool {
    if view.age_ms.is_none_or(|age| age > CLAIM_HOLDS_MS) {
        return false;
    }
    match group_table {
        Some(group_table) => {
            let is_complete =
                group_table.total() > 0 && group_table.count(Class::Ok) == group_table.total();
            is_complete && group_table.groups_of(id).is_empty()
        }
        None => view.leader.status == LeaderStatus::Agreed && view.member(id).is_none(),
    }
}

/// Whether the leader replicates to the member now, it has caught up, and the others can connect to it.
#[must_use]
pub fn is_back(id: &MemberId, view: &ClusterView, group_table: Option<&GroupTable>) -> bool {
    let is_recent = view.age_ms.is_some_and(|age| age <= CLAIM_HOLDS_MS);
    is_recent
        && match group_table {
            Some(group_table) => group_table.is_replicating(id),
            None => {
                let is_in_sync = |member: &MemberView| {
                    member.takes_part()
                        && member.state == MemberState::InStep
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

/// A maintenance that lasts longer is not worth keeping other clusters free, in milliseconds.
const SHORT_MS: u64 = 3_600_000;

/// A waiting request.
#[derive(Clone, Debug)]
pub struct Queued {
    pub clusters: Vec<ClusterName>,
    /// It is ready, or was overtaken.
    pub is_next: bool,
}

/// Whether a request for `clusters` must let one of the `older` ones go first, which are in the order
/// of their arrival.
#[must_use]
pub fn must_yield(older: &[Queued], clusters: &[ClusterName]) -> bool {
    let mut taken = BTreeSet::new();
    for request in older.iter().filter(|request| request.is_next) {
        if !request
            .clusters
            .iter()
            .any(|cluster| taken.contains(cluster))
        {
            taken.extend(&request.clusters);
        }
    }
    clusters.iter().any(|cluster| taken.contains(cluster))
}

/// Whether only other requests for maintenance block the stop.
#[must_use]
pub fn is_queueing(verdict: &StopVerdict) -> bool {
    let mut refusals = verdict.checks_of(Level::Refuse).map(|check| check.code);
    // The running change moves leadership for the other maintenance.
    matches!(
        refusals.next(),
        Some(ReasonCode::InMaintenance | ReasonCode::EarlierRequest)
    ) && refusals.all(|code| code == ReasonCode::ChangeRunning)
}

/// Whether nothing blocks `request` but short maintenance that began after it had arrived. `open`
/// has all maintenance that has not ended.
#[must_use]
pub fn is_overtaken(
    request: &Maintenance,
    verdicts: &[StopVerdict],
    open: &[Maintenance],
    now: Timestamp,
) -> bool {
    verdicts
        .iter()
        .filter(|verdict| !verdict.ready)
        .all(|verdict| {
            let mut granted = open.iter().filter(|other| {
                other.is_granted()
                    && other
                        .members
                        .iter()
                        .any(|member| member.cluster == verdict.cluster)
            });
            is_queueing(verdict)
                && granted.all(|other| {
                    let ends_soon = |until: Timestamp| until > now && until.since(now) <= SHORT_MS;
                    other.granted_at > Some(request.created_at)
                        && other.until.is_some_and(ends_soon)
                })
        })
}

#[cfg(test)]
mod tests;
