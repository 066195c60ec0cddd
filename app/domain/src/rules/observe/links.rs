//! Connections between members. A leader that reaches all followers hides that they do not reach each
//! other, until they have to elect its successor.

use quorate_model::{ClusterView, MemberId, Quorum};

use super::{
    quorum::of_configs,
    status::{ClusterStatus, MemberStatus},
};

/// A connection that `from` cannot open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct BrokenLink<'a> {
    pub from: &'a MemberId,
    pub to: &'a MemberId,
}

impl BrokenLink<'_> {
    pub(crate) fn touches(&self, id: &MemberId) -> bool {
        self.from == id || self.to == id
    }
}

/// The members that `member` cannot reach, if it reports them. Only members that replicate count: the
/// others have issues of their own.
pub(crate) fn unreached<'a>(
    status: &'a ClusterStatus<'_>,
    member: &'a MemberStatus<'_>,
) -> Option<Vec<&'a MemberId>> {
    let counts = |id: &&MemberId| {
        status
            .member(id)
            .is_some_and(|peer| peer.participation.counts)
    };
    let reported = member.says()?.cannot_reach.as_ref()?;
    member
        .participation
        .counts
        .then(|| reported.iter().filter(counts).collect())
}

pub(crate) fn of_status<'a>(status: &'a ClusterStatus<'_>) -> Vec<BrokenLink<'a>> {
    let mut links = Vec::new();
    for member in &status.members {
        let from = &member.member.id;
        let targets = unreached(status, member).into_iter().flatten();
        links.extend(targets.map(|to| BrokenLink { from, to }));
    }
    links
}

/// The broken links that matter for an election. Those of the leader do not: it replicates to the other
/// end, so the opposite direction works.
pub(crate) fn between_followers(view: &ClusterView) -> Vec<BrokenLink<'_>> {
    let follows = |id: &MemberId| view.member(id).is_some() && !view.is_led_by(id);
    let mut links = Vec::new();
    for member in view.members.iter().filter(|member| follows(&member.id)) {
        let from = &member.id;
        let targets = member
            .cannot_reach
            .iter()
            .flatten()
            .filter(|to| follows(to));
        links.extend(targets.map(|to| BrokenLink { from, to }));
    }
    links
}

/// The quorum of those voters that count and all reach each other.
///
/// One voter that reaches a majority is not enough: its log may be too old for their votes. Among voters
/// that all reach each other, the one with the newest log wins. One broken direction counts as a broken
/// link, because a member reports a connection as open before anything has arrived through it.
pub(crate) fn connected_quorum(
    configs: &[Vec<MemberId>],
    broken: &[BrokenLink<'_>],
    counts: impl Fn(&MemberId) -> bool,
) -> Quorum {
    let is_voter = |id| counts(id) && configs.iter().any(|voters| voters.contains(id));
    let mut open = broken.to_vec();
    open.retain(|link| is_voter(link.from) && is_voter(link.to));
    // The largest such group is expensive to find. Leaving out the voter with the most broken links
    // first finds it in the usual cases, and a smaller one in the others.
    let mut left_out = Vec::new();
    while !open.is_empty() {
        let touching = |id: &&MemberId| open.iter().filter(|link| link.touches(id)).count();
        let Some(worst) = configs.iter().flatten().max_by_key(touching) else {
            break;
        };
        open.retain(|link| !link.touches(worst));
        left_out.push(worst);
    }
    of_configs(configs, |id| counts(id) && !left_out.contains(&id))
}

#[cfg(test)]
mod tests {
    use quorate_model::{Action, ClusterView, IssueCode, Level, MemberId, ReasonCode, Verdict};

    use crate::{
        rules::{
            planning::{maintenance, maintenance::Stop},
            preflight,
        },
        test_cluster::TestCluster,
    };

    fn id(number: u32) -> MemberId {
        MemberId(format!("n{number}"))
    }

    /// `n1` leads. The first member of each pair cannot reach the second.
    fn view(voters: u32, broken: &[(u32, u32)]) -> ClusterView {
        let mut cluster = TestCluster::voters(voters);
        for from in 1..=voters {
            let own = broken.iter().filter(|link| link.0 == from);
            let targets = own.map(|link| id(link.1)).collect();
            cluster = cluster.says(id(from).as_str(), |says| says.cannot_reach = Some(targets));
        }
        cluster.view()
    }

    fn may_stop(view: &ClusterView, number: u32) -> bool {
        let stop = Stop {
            members: &[id(number)],
            ..Stop::default()
        };
        maintenance::check(view, None, &stop).ready
    }

    /// Raft's election: whichever voters have the newest entry, one of them must get a majority.
    fn always_elects(alive: &[u32], broken: &[(u32, u32)]) -> bool {
        (0..64_u32).all(|newest| {
            let log = |voter: u32| newest >> voter & 1;
            alive.iter().any(|&candidate| {
                let grants = |&&voter: &&u32| {
                    let link = (voter.min(candidate), voter.max(candidate));
                    !broken.contains(&link) && log(candidate) >= log(voter)
                };
                alive.iter().filter(grants).count() >= 3
            })
        })
    }

    #[test]
    fn tolerance_and_grants_hold_for_all_cuts() {
        let pairs = [(2, 3), (2, 4), (2, 5), (3, 4), (3, 5), (4, 5)];
        for cuts in 0..64 {
            let chosen = pairs
                .iter()
                .enumerate()
                .filter(|(at, _)| cuts >> at & 1 == 1);
            let broken: Vec<_> = chosen.map(|(_, pair)| *pair).collect();
            let view = view(5, &broken);
            for failed in (0..64_u32).step_by(2) {
                let alive: Vec<u32> = (1..=5).filter(|voter| failed >> voter & 1 == 0).collect();
                let is_tolerated = Some(i64::from(failed.count_ones())) <= view.quorum.tolerates;
                let is_granted = failed.count_ones() == 1 && may_stop(&view, failed.ilog2());
                if failed != 0 && (is_tolerated || is_granted) {
                    assert!(always_elects(&alive, &broken), "{alive:?} with {broken:?}");
                }
            }
        }
    }

    #[test]
    fn one_cut_costs_one_failure() {
        assert_eq!(view(3, &[]).verdict, Verdict::Ok);
        let three = view(3, &[(2, 3), (3, 2)]);
        assert_eq!(three.quorum.tolerates, Some(0));
        assert_eq!(
            [1, 2, 3].map(|number| may_stop(&three, number)),
            [false, true, true]
        );
        let five = view(5, &[(2, 3), (3, 2)]);
        assert_eq!(five.quorum.tolerates, Some(1));
        assert!(may_stop(&five, 1));
        let successor = Action::Transfer {
            member: Some(id(4)),
        };
        assert_eq!(preflight::transfer_away(&five), successor);
        let checks = preflight::check(
            &five,
            &Action::Transfer {
                member: Some(id(2)),
            },
        );
        let first = checks.first().map(|check| (check.level, check.code));
        assert_eq!(first, Some((Level::Refuse, ReasonCode::LinkDown)));
    }

    #[test]
    fn member_that_nobody_reaches_is_not_back() {
        let moved = view(3, &[(1, 2), (3, 2)]);
        let codes: Vec<_> = moved.issues.iter().map(|issue| issue.code).collect();
        assert_eq!(codes, [IssueCode::RaftAddressUnreachable]);
        assert!(!maintenance::is_back(&id(2), &moved, None));
        assert!(maintenance::is_back(&id(3), &moved, None));
    }
}
