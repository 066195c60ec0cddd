//! "May I stop this now?": the checks of a stop, the order of waiting requests, and the evidence that
//! a member has restarted and is back.

use quorate_model::{
    Action, Check, ClusterView, Expect, Hazard, HostCommands, Level, MaintainedMember, Maintenance,
    MaintenanceEnd, MaintenanceRequest, MaintenanceState, MaintenanceTarget, MemberId, MemberState,
    MemberView, Picture, PictureMember, Presence, ReasonCode, RebootProof, Reservation,
    RestartProof, STABLE_MS, StopPreview, StopVerdict,
};

use crate::{
    rules::{
        observe::{groups::GroupTable, links, quorum::of_configs},
        preflight,
        preflight::projected_quorum,
    },
    text,
};

mod hosts;
mod progress;
mod proof;
mod queue;
mod target;

pub use progress::{Stability, is_back, is_removed, state_at};
pub use proof::{Sighting, begin_proof, observe, presence, release};
pub use queue::{Queued, is_overtaken, is_queueing, must_yield};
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

/// Judges a stop. `fleet` has the groups, if `view` is a program with many.
#[must_use]
pub fn check(view: &ClusterView, fleet: Option<&GroupTable>, stop: &Stop<'_>) -> StopVerdict {
    let view = &without_own(view, stop);
    let mut judgement = Judgement {
        view,
        stop,
        checks: Vec::new(),
        blocking: Vec::new(),
        moves_leadership: false,
    };
    let during = match fleet {
        Some(fleet) => judgement.check_hosts(fleet),
        None => judgement.check_members(),
    };
    judgement.check_other_work();
    judgement.name_unchecked_parts();
    judgement.verdict(during)
}

/// The answer for all clusters of a request.
#[must_use]
pub fn preview(
    request: &MaintenanceRequest,
    clusters: Vec<StopVerdict>,
    age_ms: u64,
) -> StopPreview {
    let target = &request.target;
    let blocked = clusters.iter().filter(|it| !it.ready).count();
    StopPreview {
        title: text::maintenance_title(target),
        ready: blocked == 0,
        sentence: text::stop_sentence(target, blocked),
        clusters,
        age_ms,
        command: text::maintenance_command(target, request.expect),
    }
}

/// The followers that the cluster depends on during the stop.
#[must_use]
pub fn required_voters(view: &ClusterView, members: &[MemberId]) -> Vec<MemberId> {
    let stops_voter = members
        .iter()
        .any(|id| view.member(id).is_some_and(MemberView::votes));
    let others = view.members.iter().filter(|it| {
        stops_voter && !members.contains(&it.id) && is_reliable(view, it) && !view.is_led_by(&it.id)
    });
    others.map(|it| it.id.clone()).collect()
}

/// The change that moves leadership away from `members`; `None` if none of them leads, or if the
/// backend cannot do it.
#[must_use]
pub fn transfer(view: &ClusterView, members: &[MemberId]) -> Option<Action> {
    let action =
        stops_leader(view, members).then(|| preflight::transfer_away_from(view, members))?;
    let is_impossible =
        |it: &Check| matches!(it.code, ReasonCode::NotSupported | ReasonCode::ReadOnly);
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

fn without_own(view: &ClusterView, stop: &Stop<'_>) -> ClusterView {
    let mut view = view.clone();
    let is_own = |id: &str| stop.maintenance == Some(id);
    view.maintenance.retain(|it| !is_own(&it.id));
    for member in &mut view.members {
        member.maintenance.take_if(|id| is_own(id));
    }
    view.plan.take_if(|it| stop.plan == Some(&it.id));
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
        let (view, stop) = (self.view, self.stop);
        let stopping: Vec<&MemberView> = view
            .members
            .iter()
            .filter(|it| self.stops(&it.id))
            .collect();
        let names: Vec<&str> = stopping.iter().map(|it| it.label()).collect();
        let voters: Vec<&MemberView> = stopping.iter().copied().filter(|it| it.votes()).collect();
        let remains = |id: &MemberId| {
            let is_proven = view.is_led_by(id) || stop.proven.is_none_or(|it| it.contains(id));
            let member = view.member(id).filter(|_| !stop.members.contains(id));
            // A learner's stop takes nothing from the majority.
            member.is_some_and(|it| voters.is_empty() || (is_proven && is_reliable(view, it)))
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
            let running = voters.iter().filter(|it| it.takes_part()).count();
            let is_voter = |id: &MemberId| view.member(id).is_some_and(MemberView::votes);
            self.check_voters_at_once(running, is_voter);
            if !during.holds() && !voters.is_empty() && self.checks.is_empty() {
                let others = view.members.iter().filter(|it| it.votes());
                let missing: Vec<&MemberView> = others
                    .filter(|it| !self.stops(&it.id) && !remains(&it.id))
                    .collect();
                let text = text::stop_loses_quorum(view, &missing, &names);
                self.blocking.extend(missing.iter().map(|it| it.id.clone()));
                self.refuse(ReasonCode::QuorumWouldBeLost, text);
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
            ..PictureMember::of(member, false)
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
        let others = view.maintenance.iter().filter(|it| is_voter(&it.member));
        let others: Vec<&Reservation> = others.collect();
        let same = view.maintenance.iter().find(|it| self.stops(&it.member));
        let is_over_limit = own > 0 && own + others.len() > limit;
        if let Some(other) = same.or(others.first().copied().filter(|_| is_over_limit)) {
            let text = text::other_maintenance(view.label_of(&other.member), other);
            self.blocking.push(other.member.clone());
            self.refuse(ReasonCode::InMaintenance, text);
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
            let text = text::no_election([view.label_of(link.from), view.label_of(link.to)]);
            self.refuse(ReasonCode::LinkDown, text);
        }
    }

    /// What a backend cannot show is no reason to refuse, but people must know it.
    fn name_unchecked_parts(&mut self) {
        if preflight::worst(&self.checks) == Level::Refuse {
            return;
        }
        let view = self.view;
        let mut remaining = view
            .members
            .iter()
            .filter(|member| is_reliable(view, member));
        let are_links_known =
            view.groups.is_none() && remaining.all(|member| member.cannot_reach.is_some());
        self.add(
            Level::Allow,
            ReasonCode::NotChecked,
            text::not_checked(view, are_links_known),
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
        let mut refusals = checks.into_iter().filter(|it| it.level == Level::Refuse);
        // Without a transfer, an election follows, which must not choose an older version either.
        let refusal = refusals.find(|it| match it.code {
            ReasonCode::ChangeRunning | ReasonCode::PlanRunning => false,
            code => action.is_some() || code == ReasonCode::TargetOlder,
        });
        match refusal {
            Some(_) if !self.checks.is_empty() => {}
            Some(it) => self.refuse(it.code, text::leadership_cannot_move(&it.text)),
            None if action.is_none() => {
                let text = text::leader_stays(view.label_of(leader));
                self.add(Level::Warn, ReasonCode::LeaderStays, text);
            }
            None => {}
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
        if let Some(plan) = view.plan.as_ref().filter(|it| it.state.is_active()) {
            self.refuse(ReasonCode::PlanRunning, text::plan_running(&plan.title));
        } else if view.running_change.is_some() {
            self.refuse(ReasonCode::ChangeRunning, text::stop_during_change());
        }
        for issue in &view.issues {
            let hazard = issue.restriction.as_ref().map(|it| it.hazard);
            let affected = issue.restriction.as_ref().map_or(&[][..], |it| &it.members);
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
                Some(Hazard::Unexplained | Hazard::LostWrites | Hazard::MissingEvidence) => {
                    Level::Warn
                }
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
        self.checks.sort_by_key(|it| std::cmp::Reverse(it.level));
        let refusal = self.checks.first().filter(|it| it.level == Level::Refuse);
        let quorum = &during.quorum;
        StopVerdict {
            cluster: self.view.name.clone(),
            members: self.stop.members.to_vec(),
            label: text::stop_label(self.view, self.stop.members),
            ready: refusal.is_none(),
            is_final: refusal.is_some_and(|it| it.code == ReasonCode::TooFewVoters),
            text: refusal.map_or_else(
                || text::during_stop(quorum, self.moves_leadership),
                |it| it.text.clone(),
            ),
            blocking: self.blocking,
            checks: self.checks,
            during,
        }
    }
}

#[cfg(test)]
mod tests;
