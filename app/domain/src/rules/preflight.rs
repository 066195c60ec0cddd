//! (view, action) → allow, warn or refuse, each with reason codes on two axes.
//!
//! The preconditions of every action are permission to change, a recent poll, an agreed leader, a
//! working majority, and no other running change.

use quorate_model::{
    Action, Check, ClusterView, Divergence, Hazard, Issue, IssueCode, LeaderStatus, Level,
    LockState, MemberId, MemberState, MemberView, ReasonCode, RecoveryOperation, ResponseStatus,
    Role, SnapshotAccess, Verb, capability,
};

use crate::{
    rules::observe::{leader::CLAIM_HOLDS_MS, outside_change},
    text,
};

mod membership;
pub(super) mod projected_quorum;
mod restrictions;
mod transfer;

/// All checks for `action` on the cluster in `view`, worst first.
#[must_use]
pub fn check(view: &ClusterView, action: &Action) -> Vec<Check> {
    let mut checks = Checks {
        view,
        action,
        list: Vec::new(),
    };
    if *action == Action::AcceptCluster {
        checks.accept_cluster();
        checks.check_issues();
    } else if let Action::Recover { operation } = action {
        checks.recover(operation);
    } else if checks.check_preconditions() {
        match action {
            Action::AddLearner { address, member } => checks.add_learner(address, member.as_ref()),
            Action::Promote { member } => checks.promote(member),
            Action::Demote { member } => checks.demote(member),
            Action::Remove { member } => checks.remove(member),
            Action::Transfer { member } => checks.transfer(member.as_ref()),
            Action::Snapshot
            | Action::CheckIntegrity
            | Action::AcceptCluster
            | Action::Recover { .. } => {}
            Action::Defragment { member } => checks.defragment(member),
            Action::Compact => checks.compact(),
            Action::Disarm => checks.disarm(),
        }
        checks.check_issues();
        checks.add_passed_checks();
    }
    // A doubt about the data is the cause of whatever else is refused.
    let order = |check: &Check| {
        (
            check.level,
            check.level == Level::Refuse && check.is_about_history(),
        )
    };
    checks
        .list
        .sort_by_key(|check| std::cmp::Reverse(order(check)));
    checks.list
}

/// The first refusal of `action`, for callers to whom the running change is this very action.
#[must_use]
pub fn refusal_while_running(view: &ClusterView, action: &Action) -> Option<Check> {
    let is_itself = |code| matches!(code, ReasonCode::ChangeRunning | ReasonCode::PlanRunning);
    check(view, action)
        .into_iter()
        .find(|check| check.level == Level::Refuse && !is_itself(check.code))
}

/// Why nothing can be decided on `view`: it is old, or shows no leader with one working majority.
pub(crate) fn check_state(view: &ClusterView) -> Vec<Check> {
    let mut checks = Checks {
        view,
        action: &Action::Snapshot,
        list: Vec::new(),
    };
    if view.observed_at.is_none() {
        checks.refuse(ReasonCode::NotPolledYet, text::no_poll_yet());
    } else {
        checks.check_leader();
    }
    if view.quorum.is_joint() {
        checks.refuse(ReasonCode::JointConfiguration, text::change_while_joint());
    }
    checks.list
}

/// The subject of the checks about the lock in the cluster.
pub(crate) const LOCK: &str = "lock";

/// What the lock in the cluster means for a change or a stop.
#[must_use]
pub fn check_lock(view: &ClusterView) -> Option<Check> {
    let check = match &view.lock {
        LockState::Available => return None,
        LockState::Denied if view.read_only => return None,
        LockState::Denied => Check::new(Level::Warn, ReasonCode::NoLock, text::no_lock()),
        LockState::HeldByOther(lock) => {
            let code = if lock.is_grant {
                ReasonCode::InMaintenance
            } else {
                ReasonCode::ChangeRunning
            };
            let text = text::locked_by_other(lock, |id| view.label_of(id).to_owned());
            Check::new(Level::Refuse, code, text)
        }
    };
    Some(check.about(LOCK))
}

/// Whether a check with this code and subject is a refusal by the lock of another Quorate.
#[must_use]
pub fn is_locked_by_other(code: ReasonCode, subject: Option<&str>) -> bool {
    subject == Some(LOCK) && matches!(code, ReasonCode::InMaintenance | ReasonCode::ChangeRunning)
}

/// A check with this code and subject, in a few words.
#[must_use]
pub fn brief_reason(code: ReasonCode, subject: Option<&str>) -> &'static str {
    if is_locked_by_other(code, subject) {
        text::LOCKED_BY_OTHER
    } else {
        text::reason(code)
    }
}

/// Whether the backend lets Quorate name the next leader.
pub(crate) fn can_choose_leader(view: &ClusterView) -> bool {
    capability::of(&view.capabilities, Verb::Transfer).is_some_and(|transfer| transfer.target)
}

/// The best way to move leadership: to the voter with the mildest checks, if it can be chosen.
#[must_use]
pub fn transfer_away(view: &ClusterView) -> Action {
    transfer_away_from(view, &[])
}

/// The same, to none of the `excluded` members.
pub(crate) fn transfer_away_from(view: &ClusterView, excluded: &[MemberId]) -> Action {
    let followers = view.members.iter().filter(|member| {
        member.votes() && !view.is_led_by(&member.id) && !excluded.contains(&member.id)
    });
    let candidates = followers.filter(|_| can_choose_leader(view));
    let transfers = candidates.map(|candidate| Action::Transfer {
        member: Some(candidate.id.clone()),
    });
    // A refusal that applies to every successor must not hide the differences between them.
    let best = transfers.min_by_key(|transfer| {
        let checks = check(view, transfer);
        let count = |level| checks.iter().filter(|check| check.level == level).count();
        (count(Level::Refuse), count(Level::Warn).min(1))
    });
    best.unwrap_or(Action::Transfer { member: None })
}

/// The member to read a snapshot from: a voter in sync whose data is not in doubt, else the leader.
pub(crate) fn snapshot_source(view: &ClusterView) -> Option<&MemberView> {
    let is_suitable = |member: &&MemberView| {
        view.kind.profile().snapshots == SnapshotAccess::AnyMember
            && member.votes()
            && member.maintenance.is_none()
            && member.state == MemberState::InStep
            && member
                .response
                .is_none_or(|status| status == ResponseStatus::Ok)
            && member
                .lag
                .is_some_and(|lag| lag <= view.thresholds.lag_promote)
            && !view.is_led_by(&member.id)
            && restrictions::permits(view, Verb::Snapshot, &member.id)
    };
    let follower = view
        .members
        .iter()
        .filter(is_suitable)
        .min_by_key(|member| member.lag);
    follower.or_else(|| view.member(view.leader.member.as_ref()?))
}

/// Collects the checks of one action.
struct Checks<'a> {
    view: &'a ClusterView,
    action: &'a Action,
    list: Vec<Check>,
}

impl<'a> Checks<'a> {
    /// The member in the view. Adds a refusal if there is none.
    fn find_member<'v>(&mut self, id: &MemberId) -> Option<&'v MemberView>
    where
        'a: 'v,
    {
        let found = self.view.member(id);
        if found.is_none() {
            self.refuse(ReasonCode::MemberUnknown, text::member_unknown(id.as_str()));
        }
        found
    }

    /// Whether the action removes a member that the cluster cannot rely on. Issues advise that as
    /// the first step of a repair, so what its later steps restore is no reason for a warning.
    fn is_repair(&self) -> bool {
        let Action::Remove { member } = self.action else {
            return false;
        };
        // A member in maintenance is expected back.
        let stopped = self
            .view
            .member(member)
            .filter(|member| !member.takes_part());
        let is_missing = stopped.is_some_and(|member| member.maintenance.is_none());
        is_missing || self.view.is_unsafe(member)
    }

    /// Refuses to do without the working voter `id` if writes would then need a weak one.
    fn check_weak_voters(&mut self, id: &MemberId) {
        let view = self.view;
        let works = |member: &MemberView| member.votes() && member.is_available();
        if !view.member(id).is_some_and(works) {
            return;
        }
        let configs = projected_quorum::configs(view, self.action);
        let needed = projected_quorum::needed_weak_voter(view, &configs, |other| other != id);
        if let Some((weak, issue)) = needed {
            let text = text::change_needs_weak_voter(&issue.text, weak.label(), view.label_of(id));
            self.refuse(ReasonCode::OpenIssue, text);
        }
    }

    fn refuse(&mut self, code: ReasonCode, text: String) {
        self.push(Level::Refuse, code, text);
    }

    fn warn(&mut self, code: ReasonCode, text: String) {
        self.push(Level::Warn, code, text);
    }

    fn allow(&mut self, code: ReasonCode, text: String) {
        self.push(Level::Allow, code, text);
    }

    fn push(&mut self, level: Level, code: ReasonCode, text: String) {
        self.list.push(Check::new(level, code, text));
    }

    /// For a code that can apply to several members or issues: see [`Check::subject`].
    fn push_about(&mut self, subject: &str, level: Level, code: ReasonCode, text: String) {
        self.list.push(Check::new(level, code, text).about(subject));
    }
}

/// The voters that the cluster depends on after `action`, without the leader. Before the request is
/// sent, the leader must be observed to replicate to enough of them. Empty for actions that leave
/// the voters and the leader unchanged.
#[must_use]
pub fn required_voters(view: &ClusterView, action: &Action) -> Vec<MemberId> {
    if let Some(leader) = pending_demotion(view, action) {
        let mut voters = projected_quorum::without_vote(view, leader)
            .configs
            .concat();
        voters.sort();
        voters.dedup();
        return voters;
    }
    let target = match action {
        Action::Transfer { member } => return member.iter().cloned().collect(),
        Action::Promote { .. } | Action::Demote { .. } => action.member(),
        Action::Remove { member } if view.member(member).is_some_and(MemberView::votes) => {
            action.member()
        }
        _ => None,
    };
    if target.is_none() {
        return Vec::new();
    }
    let mut voters = projected_quorum::after(view, action).configs.concat();
    voters.sort();
    voters.dedup();
    voters.retain(|voter| !view.is_led_by(voter));
    voters
}

/// The leader that loses its vote as soon as leadership moves.
fn pending_demotion<'a>(view: &'a ClusterView, action: &Action) -> Option<&'a MemberId> {
    let leader = view.member(view.leader.member.as_ref()?)?;
    let moves = matches!(action, Action::Transfer { .. });
    (moves && leader.wanted_role == Some(Role::Learner)).then_some(&leader.id)
}

/// Refuses `action` if `check_proven_voters` voters and the leader would not be a majority after it.
#[must_use]
pub fn check_proven(view: &ClusterView, action: &Action, proven: &[MemberId]) -> Option<Check> {
    let mut checks = Checks {
        view,
        action,
        list: Vec::new(),
    };
    checks.check_proven_voters(proven);
    checks.list.pop()
}

/// Why a running member does not take part, as the end of a sentence.
fn why_not_replicating(view: &ClusterView, member: &MemberView) -> String {
    let participation = &member.participation;
    text::divergence(&text::DivergenceDetails {
        reason: participation.reason.unwrap_or(Divergence::NoLeader),
        configured_address: &participation.configured_address,
        running_address: participation.running_address.as_deref(),
        named: member.names_leader.as_ref().map(|id| view.label_of(id)),
        term: member.term,
        leader_term: view.leader.term,
        is_led: view.leader.member.is_some(),
    })
}

/// Whether a store is full, or nearly. The alarm for that has no hazard, unlike one about damaged data.
fn is_space_needed(view: &ClusterView) -> bool {
    view.issues.iter().any(|issue| {
        issue.code == IssueCode::StoreNearlyFull
            || (issue.code == IssueCode::BackendAlarm && issue.restriction.is_none())
    })
}

/// The worst level among `checks`.
#[must_use]
pub fn worst(checks: &[Check]) -> Level {
    checks
        .iter()
        .map(|check| check.level)
        .max()
        .unwrap_or(Level::Allow)
}

impl Checks<'_> {
    /// Refusals that do not depend on the action. False if there is no data to judge by.
    fn check_preconditions(&mut self) -> bool {
        if self.view.read_only {
            self.refuse(ReasonCode::ReadOnly, text::read_only());
        }
        if self.view.observed_at.is_none() {
            self.refuse(ReasonCode::NotPolledYet, text::no_poll_yet());
            return false;
        }
        // Some backends report their capabilities, and have not if no member responds.
        let are_capabilities_known = !self.view.capabilities.is_empty();
        if are_capabilities_known {
            self.check_capability();
        }
        // A program with many groups has no leader; its snapshot fails if a group cannot be read.
        if self.view.groups.is_none() || *self.action != Action::Snapshot {
            self.check_leader();
        }
        if !are_capabilities_known {
            let text = text::capabilities_unknown(self.view.backend());
            self.refuse(ReasonCode::NotPolledYet, text);
        }
        if self.action.is_exclusive() {
            self.check_other_changes();
        }
        true
    }

    /// Sends nothing, so it needs no leader, and a read-only cluster allows it.
    fn accept_cluster(&mut self) {
        let view = self.view;
        // While several sides take writes, that issue gives the refusal.
        let is_about_history = |issue: &Issue| {
            let hazard = issue
                .restriction
                .as_ref()
                .map(|restriction| restriction.hazard);
            issue.awaits_acceptance() || hazard == Some(Hazard::SeveralHistories)
        };
        if !view.issues.iter().any(is_about_history) {
            return self.refuse(ReasonCode::NotReplaced, text::not_replaced());
        }
        if let Some(age) = view.age_ms.filter(|age| *age > CLAIM_HOLDS_MS) {
            self.refuse(ReasonCode::PollTooOld, text::poll_too_old(age));
        }
        if view.running_change.is_some() {
            self.refuse(ReasonCode::ChangeRunning, text::change_running(view.kind));
        }
    }

    /// Its plan has judged the nodes. Only what goes to the leader needs one.
    fn recover(&mut self, operation: &RecoveryOperation) {
        if self.view.read_only {
            self.refuse(ReasonCode::ReadOnly, text::read_only());
        }
        if self.action.is_exclusive() && self.view.running_change.is_some() {
            self.refuse(
                ReasonCode::ChangeRunning,
                text::change_running(self.view.kind),
            );
        }
        if matches!(
            operation,
            RecoveryOperation::Restore { .. } | RecoveryOperation::Verify
        ) {
            self.check_leader();
            self.check_issues();
        }
    }

    fn check_capability(&mut self) {
        let capability = capability::of(&self.view.capabilities, self.action.verb());
        if !capability.is_some_and(|capability| capability.supported) {
            let note = capability.and_then(|capability| capability.note.as_deref());
            self.refuse(
                ReasonCode::NotSupported,
                text::not_supported(self.view.backend(), note),
            );
        }
    }

    fn check_leader(&mut self) {
        let view = self.view;
        if view.leader.status != LeaderStatus::Agreed {
            match view.age_ms.filter(|age| *age > CLAIM_HOLDS_MS) {
                Some(age) => self.refuse(ReasonCode::PollTooOld, text::poll_too_old(age)),
                None if view.is_silent() => {
                    self.refuse(ReasonCode::NoAgreedLeader, text::no_member_responds());
                }
                None => self.refuse(ReasonCode::NoAgreedLeader, text::no_agreed_leader()),
            }
        }
        if !view.quorum.holds() {
            self.refuse(
                ReasonCode::NoQuorum,
                text::change_without_quorum(&view.quorum),
            );
        }
    }

    fn check_other_changes(&mut self) {
        let view = self.view;
        if let Some(plan) = view.plan.as_ref().filter(|plan| plan.state.is_active()) {
            self.refuse(ReasonCode::PlanRunning, text::plan_running(&plan.title));
        } else if view.running_change.is_some() {
            self.refuse(ReasonCode::ChangeRunning, text::change_running(view.kind));
        }
        if outside_change::affects(self.action) {
            self.list.extend(check_lock(view));
        }
        if view.quorum.is_joint() {
            self.refuse(ReasonCode::JointConfiguration, text::change_while_joint());
        }
    }

    /// Lists the passed checks for the reader.
    fn add_passed_checks(&mut self) {
        let view = self.view;
        if let Some(leader) = view
            .leader
            .member
            .as_ref()
            .filter(|_| view.leader.status == LeaderStatus::Agreed)
        {
            let naming = view.leader.votes.get(leader).map_or(0, Vec::len);
            let age_ms = view.member(leader).and_then(|member| member.age_ms);
            let text = text::leader_agreed(naming, view.quorum.voters, age_ms);
            self.allow(ReasonCode::LeaderAgreed, text);
        }
        let alone = view.running_change.is_none()
            && view.lock == LockState::Available
            && !matches!(self.action, Action::Snapshot);
        if alone {
            self.allow(ReasonCode::NoOtherChange, text::no_other_change());
        }
    }
}

impl Checks<'_> {
    /// The member does not answer meanwhile, so the majority must hold without it. Only if the cluster is
    /// too small for that, a store that runs full is worse than a short interruption.
    fn defragment(&mut self, id: &MemberId) {
        let Some(member) = self.find_member(id) else {
            return;
        };
        if !member.answering {
            self.refuse(ReasonCode::MemberNotSeen, text::not_taking_part(member));
            return;
        }
        if let Some(blocked) = self.view.issue(IssueCode::MemberNotServing) {
            self.refuse(ReasonCode::OpenIssue, blocked.text.clone());
        }
        let meanwhile = projected_quorum::during_absence(self.view, id);
        if !meanwhile.holds() {
            let text = text::quorum_lost_meanwhile(member.label(), &meanwhile);
            if self.view.quorum.voters < 3 && is_space_needed(self.view) {
                self.warn(ReasonCode::QuorumWouldBeLost, text)
            } else {
                self.refuse(ReasonCode::QuorumWouldBeLost, text)
            }
            return;
        }
        if !is_space_needed(self.view) {
            self.check_weak_voters(id);
        }
        self.allow(
            ReasonCode::MajorityHolds,
            text::majority_holds_meanwhile(&meanwhile),
        );
        if self.view.is_led_by(id) {
            self.warn(ReasonCode::LeaderLast, text::leader_last(member.label()));
        }
    }

    fn compact(&mut self) {
        self.warn(ReasonCode::OldRevisionsLost, text::old_revisions_lost());
    }

    /// The alarm returns with the next write unless there is space.
    fn disarm(&mut self) {
        let view = self.view;
        if view.issue(IssueCode::BackendAlarm).is_none() {
            self.refuse(ReasonCode::NoAlarm, text::no_alarm());
        }
        if let Some(full) = view.members.iter().find(|member| member.store_full) {
            self.refuse(ReasonCode::StoreFull, text::store_still_full(full.label()));
        }
    }
}

#[cfg(test)]
mod tests;
