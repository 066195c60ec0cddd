//! (view, action) → allow, warn or refuse, each with reason codes on two axes.

use crate::text;
use crate::types::{Action, ClusterView, Divergence, MemberId, MemberView, Role};

pub use crate::types::{Axis, Check, Level, ReasonCode};

mod effect;
mod gate;
mod membership;
pub(super) mod projected_quorum;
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
    } else if checks.check_preconditions() {
        match action {
            Action::AddLearner { address, member } => checks.add_learner(address, member.as_ref()),
            Action::Promote { member } => checks.promote(member),
            Action::Demote { member } => checks.demote(member),
            Action::Remove { member } => checks.remove(member),
            Action::Transfer { member } => checks.transfer(member.as_ref()),
            Action::Snapshot | Action::CheckIntegrity | Action::AcceptCluster => {}
            Action::Defragment { member } => checks.defragment(member),
            Action::Compact => checks.compact(),
            Action::Disarm => checks.disarm(),
        }
        checks.add_passed_checks();
    }
    checks
        .list
        .sort_by_key(|check| std::cmp::Reverse(check.level));
    checks.list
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
        self.list.push(Check {
            code,
            level,
            axis: code.axis(),
            text,
        });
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
