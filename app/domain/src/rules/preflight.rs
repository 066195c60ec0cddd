//! (view, action) → allow, warn or refuse, each with reason codes on two axes.

use quorate_model::{
    Action, Axis, Check, ClusterView, Divergence, Level, MemberId, MemberState, MemberView,
    ReasonCode, ResponseStatus, Role, Verb, capability,
};

use crate::text;

mod effect;
mod gate;
mod membership;
pub(super) mod projected_quorum;
mod restrictions;
mod store;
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
    let mut checks = check(view, action).into_iter();
    checks.find(|it| it.level == Level::Refuse && !is_itself(it.code))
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
    let followers = view
        .members
        .iter()
        .filter(|it| it.votes() && !view.is_led_by(&it.id) && !excluded.contains(&it.id));
    let candidates = followers.filter(|_| can_choose_leader(view));
    let transfers = candidates.map(|it| Action::Transfer {
        member: Some(it.id.clone()),
    });
    // A refusal that applies to every successor must not hide the differences between them.
    let best = transfers.min_by_key(|transfer| {
        let checks = check(view, transfer);
        let count = |level| checks.iter().filter(|it| it.level == level).count();
        (count(Level::Refuse), count(Level::Warn).min(1))
    });
    best.unwrap_or(Action::Transfer { member: None })
}

/// The member to read a snapshot from: a voter in sync whose data is not in doubt, else the leader.
pub(crate) fn snapshot_source(view: &ClusterView) -> Option<&MemberView> {
    let is_suitable = |it: &&MemberView| {
        view.kind.profile().has_follower_snapshots
            && it.votes()
            && it.maintenance.is_none()
            && it.state == MemberState::InStep
            && it
                .response
                .is_none_or(|status| status == ResponseStatus::Ok)
            && it.lag.is_some_and(|lag| lag <= view.thresholds.lag_promote)
            && !view.is_led_by(&it.id)
            && restrictions::permits(view, Verb::Snapshot, &it.id)
    };
    let follower = view
        .members
        .iter()
        .filter(is_suitable)
        .min_by_key(|it| it.lag);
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
        let stopped = self.view.member(member).filter(|it| !it.takes_part());
        let is_missing = stopped.is_some_and(|it| it.maintenance.is_none());
        is_missing || self.view.is_unsafe(member)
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
        named: member.names_leader.as_ref().map(|id| view.name_of(id)),
        term: member.term,
        leader_term: view.leader.term,
        is_led: view.leader.member.is_some(),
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

#[cfg(test)]
mod tests;
