//! The voter sets and the quorum after an action, by simple bookkeeping.

use quorate_model::{Action, ClusterView, Issue, IssueCode, MemberId, MemberView, Quorum};

use crate::rules::observe::{links, quorum};

/// The quorum after `action`, if exactly the voters take part that do now.
pub(crate) fn after(view: &ClusterView, action: &Action) -> Quorum {
    count(view, &configs(view, action), |_| true)
}

/// The quorum after `action`, if only `proven` voters take part.
pub(crate) fn after_with(view: &ClusterView, action: &Action, proven: &[MemberId]) -> Quorum {
    count(view, &configs(view, action), |id| proven.contains(id))
}

/// The quorum after this member has lost its vote.
pub(crate) fn without_vote(view: &ClusterView, gone: &MemberId) -> Quorum {
    count(view, &without(&view.quorum.configs, gone), |_| true)
}

/// The same, if only `proven` voters take part.
pub(crate) fn without_vote_with(
    view: &ClusterView,
    gone: &MemberId,
    proven: &[MemberId],
) -> Quorum {
    let configs = without(&view.quorum.configs, gone);
    count(view, &configs, |id| proven.contains(id))
}

/// The quorum while this member does not answer.
pub(crate) fn during_absence(view: &ClusterView, away: &MemberId) -> Quorum {
    count(view, &view.quorum.configs, |id| id != away)
}

/// The quorum while only the voters count for which `counts` holds.
pub(crate) fn with_only(view: &ClusterView, counts: impl Fn(&MemberId) -> bool) -> Quorum {
    count(view, &view.quorum.configs, counts)
}

/// The lowest quorum that `action` causes, during it or after it.
pub(crate) fn during(view: &ClusterView, action: &Action) -> Quorum {
    match action {
        Action::Defragment { member } => during_absence(view, member),
        _ => after(view, action),
    }
}

/// An unsafe voter adds no tolerance. A voter counts only while it takes part: before a change, no grace period for elections applies.
fn count(
    view: &ClusterView,
    configs: &[Vec<MemberId>],
    counts: impl Fn(&MemberId) -> bool,
) -> Quorum {
    let is = |id: &MemberId, test: fn(&MemberView) -> bool| {
        counts(id) && view.member(id).is_some_and(test)
    };
    let takes_part = |id: &MemberId| is(id, MemberView::is_available);
    let mut quorum = quorum::count(configs, |id| is(id, |member| member.answering), takes_part);
    let broken = links::between_followers(view);
    let safe =
        links::connected_quorum(configs, &broken, |id| takes_part(id) && !view.is_unsafe(id));
    quorum.tolerates = quorum
        .tolerates
        .min(safe.tolerates.map(|failures| failures.max(0)));
    quorum
}

/// Whether safe voters are still a majority after `action`.
pub(crate) fn keeps_safe_majority(view: &ClusterView, action: &Action) -> bool {
    count(view, &configs(view, action), |id| !view.is_unsafe(id)).holds()
}

/// A voter that writes would need, although it keeps restarting, or has a slow disk that they do not wait for
/// today. Of the voters in `configs`, only those count for which `remains` holds.
pub(crate) fn needed_weak_voter<'a>(
    view: &'a ClusterView,
    configs: &[Vec<MemberId>],
    remains: impl Fn(&MemberId) -> bool,
) -> Option<(&'a MemberView, &'a Issue)> {
    let flapping = |id: &MemberId| view.issue_about(IssueCode::MemberFlapping, id);
    // Writes wait for the leader's disk anyway.
    let slow = |id: &MemberId| {
        view.issue_about(IssueCode::DiskSlow, id)
            .filter(|_| !view.is_led_by(id))
    };
    let is_fast_today = with_only(view, |id| slow(id).is_none()).holds();
    let weakness = |id: &MemberId| flapping(id).or(slow(id).filter(|_| is_fast_today));
    if count(view, configs, |id| remains(id) && weakness(id).is_none()).holds() {
        return None;
    }
    view.members
        .iter()
        .filter(|member| member.votes() && remains(&member.id))
        .find_map(|voter| Some((voter, weakness(&voter.id)?)))
}

/// Voters that run but do not take part.
pub(crate) fn non_replicating_voters(view: &ClusterView) -> impl Iterator<Item = &MemberView> {
    let voters = view.members.iter().filter(|member| member.votes());
    voters.filter(|member| member.answering && !member.takes_part())
}

/// The sets of voters after `action`.
pub(super) fn configs(view: &ClusterView, action: &Action) -> Vec<Vec<MemberId>> {
    let now = &view.quorum.configs;
    match action {
        Action::Promote { member } => now
            .iter()
            .map(|voters| {
                let mut voters = voters.clone();
                if !voters.contains(member) {
                    voters.push(member.clone());
                }
                voters
            })
            .collect(),
        Action::Demote { member } | Action::Remove { member } => without(now, member),
        Action::AddLearner { .. }
        | Action::Transfer { .. }
        | Action::Snapshot
        | Action::Defragment { .. }
        | Action::CheckIntegrity
        | Action::Compact
        | Action::Disarm
        | Action::AcceptCluster
        | Action::Recover { .. } => now.clone(),
    }
}

fn without(configs: &[Vec<MemberId>], gone: &MemberId) -> Vec<Vec<MemberId>> {
    configs
        .iter()
        .map(|voters| {
            voters
                .iter()
                .filter(|voter| *voter != gone)
                .cloned()
                .collect()
        })
        .collect()
}
