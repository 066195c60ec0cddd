//! Issues about snapshots and their restore tests: late, failed, lost, unencrypted, or much smaller than before.

use quorate_model::{
    Action, DATA_DIRECTORY_COPY, Issue, IssueCode, NextStep, RestoreFailure, Severity,
    capability::keeps_snapshots,
};

use super::issue;
use crate::{
    rules::{observe::status::ClusterStatus, snapshots::usual_size_if_small},
    text,
};

pub(super) fn snapshot_issues(status: &ClusterStatus<'_>, found: &mut Vec<Issue>) {
    let snapshots = &status.memory.snapshots;
    let registration = status.registration;
    if !snapshots.refused_storages.is_empty()
        && !keeps_snapshots(registration.kind, &status.observation.capabilities)
    {
        let statement = text::snapshots_unencrypted(registration, &snapshots.refused_storages);
        let code = IssueCode::SnapshotUnencrypted;
        found.push(issue(status, code, None, Severity::Critical, statement));
    }
    let is_last_lost = snapshots.lost > 0 && status.memory.last_snapshot_at.is_none();
    let mut add = |code, statement| {
        let severity = if code == IssueCode::SnapshotLost && is_last_lost {
            Severity::Critical
        } else {
            Severity::Warning
        };
        found.push(issue(status, code, None, severity, statement));
    };
    let take = || vec![NextStep::change(text::take_snapshot(), Action::Snapshot)];
    let configured = snapshots.good_at.zip(snapshots.alert_after_ms);
    let mut limits = configured.into_iter().chain(snapshots.default_limit);
    if let Some((good_at, _)) = limits.find(|(good_at, ms)| status.now.since(*good_at) > *ms) {
        let statement = text::snapshot_late(status.now.since(good_at), take());
        add(IssueCode::SnapshotLate, statement);
    }
    if let Some(failure) = &snapshots.failure {
        let steps = if snapshots.is_copy_retried {
            vec![text::repair_storage(
                status.registration.config_file.as_deref(),
            )]
        } else {
            take()
        };
        let statement = text::snapshot_fails(failure, steps);
        add(IssueCode::SnapshotFails, statement);
    }
    if snapshots.lost > 0 {
        let mut steps = take();
        let places = &snapshots.lost_in;
        if places.iter().any(|place| place != DATA_DIRECTORY_COPY) {
            steps.push(NextStep::manual(text::check_storage_access()));
        }
        if places.iter().any(|place| place == DATA_DIRECTORY_COPY) {
            steps.push(text::check_data_directory());
        }
        let statement = text::snapshots_lost(snapshots.lost, places, !is_last_lost, steps);
        add(IssueCode::SnapshotLost, statement);
    } else if let Some((storage, why)) = snapshots
        .unlisted
        .as_ref()
        .filter(|_| snapshots.failure.is_none())
    {
        let steps = vec![NextStep::manual(text::check_storage_access())];
        add(
            IssueCode::SnapshotLost,
            text::storage_unlisted(storage, why, steps),
        );
    }
    if let Some((newest, earlier)) = snapshots.sizes.split_first()
        && let Some(usual) = usual_size_if_small(*newest, earlier)
    {
        let check = vec![NextStep::manual(text::check_deleted_data())];
        let statement = text::snapshot_small(*newest, usual, check);
        add(IssueCode::SnapshotSmall, statement);
    }
}

pub(super) fn restore_test_issues(status: &ClusterStatus<'_>, found: &mut Vec<Issue>) {
    let tests = &status.memory.restore_tests;
    let cluster = &status.registration.name;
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
    use quorate_model::{RestoreTest, RestoreTestStatus, SnapshotStatus, Timestamp, Verdict};

    use super::*;
    use crate::{
        rules::{snapshots::last_proof_at, view::render},
        test_cluster::TestCluster,
    };

    #[test]
    fn snapshot_issues_name_cause_and_keep_verdict() {
        let mut state = TestCluster::voters(3).state();
        let now = state
            .observation
            .as_ref()
            .map(|observation| observation.taken_at);
        let now = now.unwrap_or_default();
        let codes = |state: &crate::state::ClusterState| {
            let view = crate::rules::view::render(state, now);
            assert_eq!(view.verdict, Verdict::Ok);
            let codes = view.issues.iter().map(|issue| issue.code);
            codes.collect::<Vec<_>>()
        };
        state.memory.snapshots = SnapshotStatus {
            alert_after_ms: Some(3_600_000),
            good_at: Some(now.minus_ms(3_600_000)),
            failure: None,
            sizes: vec![90, 100, 101],
            ..SnapshotStatus::default()
        };
        assert_eq!(codes(&state), []);
        state.memory.snapshots = SnapshotStatus {
            alert_after_ms: Some(3_600_000),
            good_at: Some(now.minus_ms(3_600_001)),
            failure: Some("no leader".to_owned()),
            sizes: vec![3_000_000, 41_000_000, 41_000_000],
            ..SnapshotStatus::default()
        };
        let expected = [
            IssueCode::SnapshotLate,
            IssueCode::SnapshotFails,
            IssueCode::SnapshotSmall,
        ];
        assert_eq!(codes(&state), expected);
    }

    #[test]
    fn loss_of_the_last_snapshot_says_that_none_is_left() {
        let mut state = TestCluster::voters(3).state();
        let observation = state.observation.as_ref();
        let now = observation.map(|observation| observation.taken_at);
        let now = now.unwrap_or_default();
        state.memory.snapshots.lost = 1;
        state.memory.snapshots.lost_in = vec!["backups".to_owned()];
        for (newest, start, severity) in [
            (Some(now), "", Severity::Warning),
            (None, "No usable snapshot is left: ", Severity::Critical),
        ] {
            state.memory.last_snapshot_at = newest;
            let expected = format!("{start}1 snapshot is missing or damaged in backups.");
            let issue = &render(&state, now).issues[0];
            assert_eq!((&issue.text, issue.severity), (&expected, severity));
        }
        // A storage that cannot be listed shows no loss.
        state.memory.snapshots.lost = 0;
        state.memory.snapshots.unlisted = Some(("backups".to_owned(), "timeout".to_owned()));
        assert_eq!(render(&state, now).issues[0].severity, Severity::Warning);
    }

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
        let now = state
            .observation
            .as_ref()
            .map(|observation| observation.taken_at);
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
