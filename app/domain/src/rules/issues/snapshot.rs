//! Issues about snapshots: late, failed, or much smaller than before.

use quorate_model::{Action, Issue, IssueCode, NextStep, Severity};

use super::issue;
use crate::{
    rules::{observe::status::ClusterStatus, snapshots::usual_size_if_small},
    text,
};

pub(super) fn snapshot_issues(status: &ClusterStatus<'_>, found: &mut Vec<Issue>) {
    let snapshots = &status.memory.snapshots;
    let mut add =
        |code, statement| found.push(issue(status, code, None, Severity::Warning, statement));
    let take = || vec![NextStep::change(text::take_snapshot(), Action::Snapshot)];
    if let (Some(alert_after), Some(good_at)) = (snapshots.alert_after_ms, snapshots.good_at) {
        let age = status.now.since(good_at);
        if age > alert_after {
            let statement = text::snapshot_late(age, take());
            add(IssueCode::SnapshotLate, statement);
        }
    }
    if let Some(failure) = &snapshots.failure {
        let statement = text::snapshot_fails(failure, take());
        add(IssueCode::SnapshotFails, statement);
    }
    if snapshots.lost > 0 {
        let mut steps = take();
        steps.push(NextStep::manual(text::check_storage_access()));
        let statement = text::snapshots_lost(snapshots.lost, &snapshots.lost_in, steps);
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

#[cfg(test)]
mod tests {
    use quorate_model::{SnapshotStatus, Verdict};

    use super::*;
    use crate::test_cluster::TestCluster;

    #[test]
    fn snapshot_issues_name_cause_and_keep_verdict() {
        let mut state = TestCluster::voters(3).state();
        let now = state.observation.as_ref().map(|it| it.taken_at);
        let now = now.unwrap_or_default();
        let codes = |state: &crate::state::ClusterState| {
            let view = crate::rules::view::render(state, now);
            assert_eq!(view.verdict, Verdict::Ok);
            let codes = view.issues.iter().map(|it| it.code);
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
}
