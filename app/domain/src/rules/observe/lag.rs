//! The lag of a member and where that value comes from. Unknown stays unknown.

use quorate_model::{LagSource, MemberId, Observation, SelfReport};

use crate::rules::observe::leader::{active_report, claimant};

/// The lag of `id` behind the leader in the same poll, in entries. The member's own indexes take
/// precedence, because on some backends the leader's are seconds old. The larger difference of
/// stored and applied entries counts: a member that has the log but does not apply it lags. Members
/// are polled one after the other, so a negative difference is 0.
#[must_use]
pub fn lag(observation: &Observation, id: &MemberId) -> Option<(u64, LagSource)> {
    let leader = claimant(observation)?;
    let leading = leader.says.as_ref()?;
    if leader.id == *id {
        return Some((0, LagSource::Own));
    }
    let own = observation
        .nodes
        .iter()
        .find(|node| node.id == *id)
        .and_then(active_report);
    own.and_then(|says| own_lag(leading, says))
        .map(|lag| (lag, LagSource::Own))
        .or_else(|| {
            let acknowledged = observation.progress.get(id)?.last_index?;
            Some((
                last_known_index(leading)?.saturating_sub(acknowledged),
                LagSource::Leader,
            ))
        })
}

fn own_lag(leading: &SelfReport, own: &SelfReport) -> Option<u64> {
    let difference = |ahead: Option<u64>, at: Option<u64>| Some(ahead?.saturating_sub(at?));
    let stored = difference(last_known_index(leading), own.last_index);
    let applied = difference(
        leading.commit_index.or(last_known_index(leading)),
        own.applied_index,
    );
    stored.max(applied)
}

fn last_known_index(says: &SelfReport) -> Option<u64> {
    says.last_index.or(says.commit_index).or(says.applied_index)
}

/// Whether the last three samples and the current value rise without a break. A shorter history is
/// no trend.
#[must_use]
pub fn is_growing(history: &[u64], lag: Option<u64>) -> bool {
    let recent: Vec<u64> = history.iter().rev().take(3).rev().copied().collect();
    recent.len() == 3
        && recent.is_sorted_by(|earlier, later| earlier < later)
        && lag.is_some_and(|lag| recent.last().is_some_and(|last| lag >= *last))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_cluster::TestCluster;

    #[test]
    fn lag_prefers_members_own_report() {
        let id = MemberId::from("n2");
        let base = || TestCluster::voters(3).indexes("n1", 100, 100);
        let table = [
            (
                "level",
                base().indexes("n2", 100, 100),
                Some((0, LagSource::Own)),
            ),
            (
                "behind",
                base().indexes("n2", 90, 90),
                Some((10, LagSource::Own)),
            ),
            (
                "stored but not applied",
                base().indexes("n2", 100, 9),
                Some((91, LagSource::Own)),
            ),
            (
                "ahead of an older sample",
                base().indexes("n2", 103, 103),
                Some((0, LagSource::Own)),
            ),
            (
                "only applied reported",
                base().applied_only("n2", 60),
                Some((40, LagSource::Own)),
            ),
            (
                "silent, leader reports",
                base().silent("n2").progress("n2", 70),
                Some((30, LagSource::Leader)),
            ),
            ("silent, no report", base().silent("n2"), None),
            (
                "no leader",
                base().silent("n1").indexes("n2", 100, 100),
                None,
            ),
        ];
        for (name, cluster, expected) in table {
            assert_eq!(lag(&cluster.observation(), &id), expected, "{name}");
        }
    }
}
