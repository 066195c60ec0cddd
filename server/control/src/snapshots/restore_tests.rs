//! The results of restore tests. The tests run elsewhere, so Quorate can check only that a report is consistent.

use quorate_audit_log::{Draft, escape};
use quorate_domain::{snapshots::last_proof_at, text};
use quorate_model::{
    Permission, RestoreTest, RestoreTestStatus, Timestamp,
    audit::{AuditAction, Outcome},
};
use serde_json::json;

use crate::{ControlError, Operator, Result, Snapshot, Snapshots, monitor::ClusterMonitor};

/// In characters.
const MAX_NAME: usize = 200;

impl Snapshots {
    /// Records the result of a restore test, and returns it as it is stored.
    ///
    /// # Errors
    /// `NotFound`, `NotAllowed`, `Invalid` for a text that is not safe to show and for a contradiction,
    /// `AuditUnavailable`, `Store`.
    pub async fn report_restore_test(
        &self,
        operator: &Operator,
        cluster: &str,
        mut test: RestoreTest,
    ) -> Result<RestoreTest> {
        let monitor = self.monitor.visible(operator, cluster)?;
        let permitted = self.monitor.require_permission(
            operator,
            Permission::ReportRestoreTest,
            Some(monitor.name()),
            AuditAction::RestoreTest,
        );
        permitted.await?;
        test.at = self.core.now();
        test.snapshot_at = self.taken_at(cluster, &test).await?;
        check(cluster, &test)?;
        let mut draft = Draft::access(
            operator,
            AuditAction::RestoreTest,
            text::restore_test_result(&test),
        );
        if !test.passed {
            draft.outcome = Some(Outcome::Failed);
        }
        draft.cluster = Some(monitor.name().clone());
        draft.received = json!(test);
        let table = self.snapshot_table.clone();
        let row = test.clone();
        let act = async move { table.insert_restore_test(&row).await };
        self.core.recorded(draft, act).await?;
        self.update_status(&monitor).await?;
        Ok(test)
    }

    /// The last restore tests of a cluster, newest first.
    ///
    /// # Errors
    /// `NotFound` also for clusters that `operator` may not see; `Store`.
    pub async fn restore_tests(
        &self,
        operator: &Operator,
        cluster: &str,
    ) -> Result<Vec<RestoreTest>> {
        let monitor = self.monitor.visible(operator, cluster)?;
        self.snapshot_table.restore_tests(monitor.name()).await
    }

    /// The newest restore test of each cluster that `operator` may see.
    #[must_use]
    pub fn newest_restore_tests(&self, operator: &Operator) -> Vec<RestoreTest> {
        let summaries = self.summaries.lock();
        let visible = self.monitor.visible_clusters(operator);
        let visible = visible.filter_map(|monitor| summaries.get(monitor.name()));
        let newest = visible.filter_map(|summary| summary.restore_tests.first());
        newest.cloned().collect()
    }

    /// Quorate's own record of the tested snapshot counts more than the report.
    async fn taken_at(&self, cluster: &str, test: &RestoreTest) -> Result<Option<Timestamp>> {
        let Some(id) = &test.snapshot else {
            return Ok(None);
        };
        let known = self.snapshot_table.by_id(id).await?;
        let known =
            known.filter(|snapshot| snapshot.cluster.as_str() == cluster && !snapshot.foreign);
        let past = Timestamp::default()..=test.at;
        let reported = test.snapshot_at.filter(|at| past.contains(at));
        Ok(known.map(|snapshot| snapshot.at).or(reported))
    }

    /// `tests`: newest first.
    pub(super) fn restore_test_status(
        &self,
        monitor: &ClusterMonitor,
        tests: &[RestoreTest],
    ) -> RestoreTestStatus {
        // One from the future was reported while the clock was wrong, and would hide that newer ones are missing.
        let now = self.core.now();
        let past: Vec<RestoreTest> = tests
            .iter()
            .filter(|test| test.at <= now)
            .cloned()
            .collect();
        let settings = self.settings.get();
        let scope = monitor.scope();
        let limits = settings.covering(scope.get()).filter_map(|schedule| {
            let within = schedule.restore_test_within_ms?;
            let since = self
                .settings
                .get()
                .tests_required_since(schedule, monitor.name())?;
            Some((last_proof_at(&past, within).unwrap_or(since), within))
        });
        let (good_at, within_ms) = limits.min_by_key(|(at, ms)| at.plus_ms(*ms)).unzip();
        RestoreTestStatus {
            newest: tests.first().cloned(),
            newest_passed: past.into_iter().find(|test| test.passed),
            within_ms,
            good_at,
        }
    }
}

/// `tests`: newest first.
pub(super) fn with_test(mut snapshot: Snapshot, tests: &[RestoreTest]) -> Snapshot {
    let is_of_snapshot = |test: &&RestoreTest| test.snapshot.as_ref() == Some(&snapshot.id);
    snapshot.restore_test = tests.iter().find(is_of_snapshot).cloned();
    snapshot
}

fn check(cluster: &str, test: &RestoreTest) -> Result<()> {
    escape::readable("text", &test.text, escape::MAX_TEXT)?;
    for (what, name) in [("snapshot", &test.snapshot), ("program", &test.program)] {
        escape::readable(what, name.as_deref().unwrap_or_default(), MAX_NAME)?;
    }
    let problem = if test.cluster.as_str() != cluster {
        "the result is of another cluster"
    } else if test.text.trim().is_empty() {
        "the result has no `text`"
    } else if test.passed == test.failure.is_some() {
        "a result needs either `passed` or a `failure`"
    } else if test.passed && test.level.is_none() {
        "a passed test needs a `level`"
    } else if test.passed && test.snapshot_at.is_none() {
        "a passed test needs a `snapshot`, and a `snapshot_at` in the past"
    } else {
        return Ok(());
    };
    let hint = "Send what `quorate snapshot test --json` prints for this cluster.";
    Err(ControlError::invalid(problem, hint))
}
