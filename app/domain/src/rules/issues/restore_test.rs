//! Issues about restore tests: the newest one failed, or none has passed for too long.

use quorate_model::{Action, Issue, IssueCode, NextStep, RestoreFailure, Severity};

use super::issue;
use crate::{rules::observe::status::ClusterStatus, text};

pub(super) fn restore_test_issues(status: &ClusterStatus<'_>, found: &mut Vec<Issue>) {
    let (tests, cluster) = (&status.memory.restore_tests, &status.registration.name);
    let mut add =
        |code, statement| found.push(issue(status, code, None, Severity::Warning, statement));
    let take = || NextStep::change(text::take_snapshot(), Action::Snapshot);
    if let Some(test) = &tests.newest
        && let Some(failure) = test.failure
    {
        let mut steps = vec![text::read_restore_test(&test.text)];
        // The other causes are in the setup of the test, and would fail the next snapshot too.
        steps.extend((failure == RestoreFailure::Damaged).then(take));
        steps.push(text::run_restore_test(cluster));
        let statement = text::restore_test_failed(failure, steps);
        add(IssueCode::RestoreTestFailed, statement);
    }
    if let (Some(within), Some(good_at)) = (tests.within_ms, tests.good_at)
        && status.now.since(good_at) > within
    {
        let newest = status.memory.last_snapshot_at;
        let needs_snapshot = newest.is_none_or(|at| status.now.since(at) > within);
        let mut steps = Vec::from_iter(needs_snapshot.then(take));
        steps.push(text::run_restore_test(cluster));
        steps.push(text::enable_restore_tests(cluster));
        let statement = text::restore_test_overdue(status.now.since(good_at), steps);
        add(IssueCode::RestoreTestOverdue, statement);
    }
}

#[cfg(test)]
mod tests {
    use quorate_model::{RestoreTest, RestoreTestStatus, Timestamp, Verdict};

    use super::*;
    use crate::{
        rules::{snapshots::last_proof_at, view::render},
        test_cluster::TestCluster,
    };

    const DAY_MS: u64 = 24 * 3_600_000;

    fn day(number: u64) -> Timestamp {
        Timestamp::default().plus_ms(number * DAY_MS)
    }

    fn result(taken: u64, tested: u64, failure: Option<RestoreFailure>) -> RestoreTest {
        RestoreTest {
            cluster: "vault-eu".into(),
            snapshot: Some("s-1".to_owned()),
            snapshot_at: Some(day(taken)),
            at: day(tested),
            passed: failure.is_none(),
            level: None,
            failure,
            text: "The checksum differs.".to_owned(),
            program: None,
            keys: None,
            revision: None,
            is_isolated: true,
            duration_ms: 3_200,
        }
    }

    /// `status` gets the present time.
    fn issues(status: impl FnOnce(Timestamp) -> RestoreTestStatus) -> Vec<Issue> {
        let mut state = TestCluster::voters(3).state();
        let now = state.observation.as_ref().map(|it| it.taken_at);
        let now = now.unwrap_or_default();
        state.memory.restore_tests = status(now);
        let view = render(&state, now);
        assert_eq!(view.verdict, Verdict::Ok);
        view.issues
    }

    #[test]
    fn only_passed_tests_of_recent_snapshots_count() {
        let tests = [
            result(40, 30, None),
            result(20, 21, Some(RestoreFailure::Damaged)),
            result(1, 10, None),
            result(1, 9, None),
            result(1, 2, None),
        ];
        assert_eq!(last_proof_at(&tests, 8 * DAY_MS), Some(day(9)));
        assert_eq!(last_proof_at(&tests[..3], 8 * DAY_MS), None);
    }

    #[test]
    fn only_damaged_snapshot_asks_for_new_one() {
        for (failure, expected) in [
            (RestoreFailure::Damaged, true),
            (RestoreFailure::WrongKey, false),
        ] {
            let found = issues(|_| RestoreTestStatus {
                newest: Some(result(1, 2, Some(failure))),
                ..RestoreTestStatus::default()
            });
            assert_eq!(found[0].code, IssueCode::RestoreTestFailed);
            let steps = &found[0].next_steps;
            assert!(steps[0].text.contains("The checksum differs."), "{steps:?}");
            assert_eq!(steps[1].action.is_some(), expected, "{steps:?}");
        }
    }

    #[test]
    fn restore_test_is_overdue_after_its_limit() {
        let after = |age_ms: u64| {
            issues(|now| RestoreTestStatus {
                within_ms: Some(60_000),
                good_at: Some(now.minus_ms(age_ms)),
                ..RestoreTestStatus::default()
            })
        };
        assert_eq!(after(60_000), []);
        let found = after(60_001);
        assert_eq!(found[0].code, IssueCode::RestoreTestOverdue);
        assert_eq!(found[0].next_steps[0].action, Some(Action::Snapshot));
    }
}
