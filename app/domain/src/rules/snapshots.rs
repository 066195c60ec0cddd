//! Rules about snapshots: when one has to wait, whether it is suspiciously small, which history it
//! belongs to, and which restore tests count.

use quorate_model::{ClusterView, Issue, IssueCode, LeaderStatus, Severity, Timestamp};

use crate::text;

mod retention;

use quorate_model::{RestoreTest, SnapshotOrigin};
pub use retention::{PastSnapshot, expired};

/// How many earlier snapshots show the usual size.
pub const COMPARED_SIZES: usize = 7;

/// Why a scheduled snapshot has to wait: it must not burden a leader in trouble. The text ends without a
/// full stop.
#[must_use]
pub fn reason_to_wait(view: &ClusterView) -> Option<String> {
    if view.is_silent() {
        return Some(text::no_member_responds());
    }
    if view.leader.status != LeaderStatus::Agreed {
        return Some(text::snapshot_waits_for_leader());
    }
    let leader = view.leader.member.as_ref();
    let concerns_leader = |issue: &&Issue| match issue.code {
        IssueCode::LeadershipUnstable => true,
        // Retention would delete the snapshots that have the lost writes.
        _ if issue.awaits_acceptance() => true,
        _ => issue.severity == Severity::Critical && issue.member.as_ref() == leader,
    };
    let trouble = view.issues.iter().find(concerns_leader)?;
    Some(text::snapshot_waits(&trouble.text))
}

/// The usual size, if the newest snapshot has less than half of it. `earlier`: sizes of the ones before.
#[must_use]
pub fn usual_size_if_small(newest: u64, earlier: &[u64]) -> Option<u64> {
    let mut sizes = earlier.to_vec();
    sizes.sort_unstable();
    let usual = *sizes.get(sizes.len() / 2)?;
    (newest < usual / 2).then_some(usual)
}

/// The history of a new snapshot: that of the `previous` one if the log continues, and otherwise `None`.
/// Both are given with their index. An unknown value proves no change.
#[must_use]
pub fn continued_history<'a>(
    previous: &'a SnapshotOrigin,
    previous_index: Option<u64>,
    new: &SnapshotOrigin,
    index: Option<u64>,
) -> Option<&'a str> {
    let ids = previous.cluster_id.as_ref().zip(new.cluster_id.as_ref());
    let has_other_id = ids.is_some_and(|(before, now)| before != now);
    let went_back = index.is_some() && index < previous_index;
    // A restored cluster may have passed its former index by now.
    let changed_at = new.history_changed_at;
    let has_changed = changed_at.is_some() && changed_at != previous.history_changed_at;
    (!has_other_id && !went_back && !has_changed).then_some(&previous.history)
}

/// When the last test passed whose snapshot was at most `within_ms` old. Otherwise, a timer that tests the same
/// snapshot for ever would hide that nobody has tried the newer ones.
#[must_use]
pub fn last_proof_at(tests: &[RestoreTest], within_ms: u64) -> Option<Timestamp> {
    let counts = |test: &&RestoreTest| {
        let is_recent = |taken: Timestamp| taken <= test.at && test.at.since(taken) <= within_ms;
        test.passed && test.snapshot_at.is_some_and(is_recent)
    };
    tests.iter().filter(counts).map(|test| test.at).max()
}

#[cfg(test)]
mod tests {
    use quorate_model::Statement;

    use super::*;
    use crate::test_cluster::TestCluster;

    #[test]
    fn snapshot_waits_for_healthy_leader() {
        let healthy = TestCluster::voters(3).view();
        assert_eq!(reason_to_wait(&healthy), None);
        let mut unstable = healthy.clone();
        let statement = Statement::new("The leader changed 9 times.", Vec::new());
        let now = Timestamp::default();
        let code = IssueCode::LeadershipUnstable;
        let issue = Issue::new(code, None, now, Severity::Warning, statement);
        unstable.issues.push(issue);
        assert!(reason_to_wait(&unstable).is_some_and(|reason| reason.contains("9 times")));
        let mut leaderless = healthy;
        leaderless.leader.status = LeaderStatus::Disputed;
        assert!(reason_to_wait(&leaderless).is_some());
    }

    #[test]
    fn snapshot_below_half_of_usual_size_is_small() {
        assert_eq!(usual_size_if_small(3, &[41, 40, 41]), Some(41));
        assert_eq!(usual_size_if_small(21, &[41, 40, 41]), None);
        assert_eq!(
            usual_size_if_small(41, &[3, 41, 40]),
            None,
            "after a small one"
        );
        assert_eq!(usual_size_if_small(0, &[]), None);
    }
}
