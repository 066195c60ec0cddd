//! The newest snapshot, and its restore.

use quorate_model::{
    Action, ClusterView, DAY_MS, Goal, IssueCode, NextStep, Plan, ReasonCode, RecoveryMethod,
    RecoveryOperation, RecoveryProcedure, Registration, RestorableSnapshot, RestoreFailure,
    RestoreTest, SnapshotOrigin, Verb,
};

use super::{Gap, Judged, ReadinessFacts, SnapshotFacts, missing, unknown};
use crate::{
    rules::{
        planning::{
            plan::recovery::{self, RecoverySituation},
            project::after_total_loss,
        },
        preflight,
    },
    text::{self, readiness as words},
};

/// Unless a schedule has `alert_after`. A daily schedule may miss one run.
const OLD_AFTER_MS: u64 = 2 * DAY_MS;

const RESTORING: [Verb; 2] = [Verb::Recover, Verb::Snapshot];

impl SnapshotFacts {
    /// What to do for a cluster without a schedule.
    #[must_use]
    pub fn schedule_step(&self, registration: &Registration) -> NextStep {
        if self.needs_storage && self.storage.is_none() {
            words::add_storage(registration)
        } else {
            words::add_schedule(registration, self.storage.as_deref())
        }
    }
}

impl<'a> ReadinessFacts<'a> {
    pub(super) fn snapshot(&self) -> Judged {
        self.require_downloads()?;
        if let Some(issue) = self.view().issue(IssueCode::SnapshotUnencrypted)
            && let Some(step) = issue.next_steps.first()
        {
            return Err(missing(issue.text.clone(), step.clone()));
        }
        let status = &self.view().snapshots;
        if let Some(why) = &status.failure {
            let text = text::snapshot_fails(why, Vec::new()).text;
            return Err(if status.is_copy_retried {
                missing(
                    text,
                    text::repair_storage(self.registration().config_file.as_deref()),
                )
            } else {
                self.needs_snapshot(text)
            });
        }
        let newest = self.usable_snapshot()?;
        let age = self.situation.now.since(newest.at);
        let limit = status.alert_after_ms.unwrap_or(OLD_AFTER_MS);
        if age > limit {
            return Err(self.needs_snapshot(words::snapshot_is_old(age, limit)));
        }
        if let Some(late) = self.view().issue(IssueCode::SnapshotLate) {
            return Err(self.needs_snapshot(late.text.clone()));
        }
        Ok(words::has_snapshot(
            newest,
            age,
            &self.snapshots.stored_in,
            status.next,
        ))
    }

    fn require_downloads(&self) -> Judged<()> {
        let view = self.view();
        if !view.keeps_snapshots() || !self.situation.snapshots.is_empty() {
            Ok(())
        } else if view.capabilities.is_empty() {
            Err(unknown(text::capabilities_unknown(view.backend()), None))
        } else {
            Err(Gap::NotApplicable(words::keeps_snapshots(view)))
        }
    }

    fn usable_snapshot(&self) -> Judged<&'a RestorableSnapshot> {
        let Some(newest) = self.situation.snapshots.first() else {
            return Err(
                match (self.snapshots.are_listed, self.snapshots.has_schedule) {
                    (true, _) => self.needs_snapshot(words::no_snapshot()),
                    (false, false) => self.needs_snapshot(words::no_schedule()),
                    (false, true) => unknown(words::snapshots_unlisted(), None),
                },
            );
        };
        let lineage = &self.situation.state.memory.lineage;
        let ids = newest
            .origin
            .cluster_id
            .as_ref()
            .zip(lineage.cluster_id.as_ref());
        if ids.is_some_and(|(own, present)| own != present)
            || lineage.changed_at() > Some(newest.at)
        {
            return Err(self.needs_snapshot(words::snapshot_of_other_history()));
        }
        let failure = newest.test.as_ref().and_then(|test| test.failure);
        if let Some(failure @ (RestoreFailure::Damaged | RestoreFailure::OtherCluster)) = failure {
            return Err(self.needs_snapshot(text::restore_test_failed(failure, Vec::new()).text));
        }
        if !self.snapshots.is_verified {
            return Err(unknown(
                words::snapshot_unverified(),
                Some(words::take_snapshot(self.view())),
            ));
        }
        Ok(newest)
    }

    /// With the step that gives a new snapshot, or that removes what prevents one.
    fn needs_snapshot(&self, text: String) -> Gap {
        let (view, facts) = (self.view(), self.snapshots);
        let step = match self.accept(
            &preflight::check(view, &Action::Snapshot),
            &[Verb::Snapshot],
        ) {
            Err(Gap::Missing(why, step)) => return Gap::Missing(format!("{text} {why}"), step),
            Err(gap @ Gap::NotApplicable(_)) => return gap,
            _ if facts.has_schedule => words::take_snapshot(view),
            _ => facts.schedule_step(self.registration()),
        };
        missing(text, step)
    }

    pub(super) fn restore(&self) -> Judged {
        let view = self.view();
        if view.kind.recovery_procedure() == RecoveryProcedure::Unsupported {
            return Err(Gap::NotApplicable(words::cannot_restore(view)));
        }
        if let Some(issue) = view.issue(IssueCode::V2Store)
            && let Some(step) = issue.next_steps.first()
        {
            return Err(missing(issue.text.clone(), step.clone()));
        }
        self.require_downloads()?;
        self.require_recent_poll()?;
        // What else is missing must show before the first snapshot exists.
        let usable = self.usable_snapshot();
        let snapshot = usable
            .clone()
            .cloned()
            .unwrap_or_else(|_| self.next_snapshot());
        let plan = self.recovery(view, &snapshot)?;
        // It saves the data before and after, which only its executor checks.
        let mut checks = preflight::check(view, &Action::Snapshot);
        checks.retain(|check| check.code == ReasonCode::NotSupported);
        if plan
            .recovery
            .as_ref()
            .is_some_and(|recovery| recovery.method == RecoveryMethod::Restore)
        {
            checks.extend(preflight::check(
                view,
                &Action::Recover {
                    operation: RecoveryOperation::Verify,
                },
            ));
        }
        self.accept(&checks, &RESTORING)?;
        let machines = self.require_machines(&self.recovery(&after_total_loss(view), &snapshot)?);
        // What is certainly missing comes before what is unknown.
        if let Err(gap @ Gap::Missing(..)) = machines {
            return Err(gap);
        }
        let installations = machines.iter().flatten().copied();
        let lacking: Vec<_> = installations
            .filter(|own| own.missing_tool.is_some())
            .collect();
        if let Some(first) = lacking.first() {
            return Err(missing(
                words::tool_is_missing(&lacking),
                words::install_tool(view, first),
            ));
        }
        usable?;
        if self.situation.credential_created_at > Some(snapshot.at) {
            return Err(self.needs_snapshot(words::credential_is_newer()));
        }
        let tests = &self.situation.state.memory.restore_tests;
        if let Some((issue, test)) = view
            .issue(IssueCode::RestoreTestFailed)
            .zip(tests.newest.as_ref())
        {
            return Err(missing(
                issue.text.clone(),
                words::repeat_restore_test(&test.text),
            ));
        }
        if let Some(issue) = view.issue(IssueCode::RestoreTestOverdue) {
            return Err(missing(
                issue.text.clone(),
                text::run_restore_test(&view.name),
            ));
        }
        let is_inspected = !machines?.is_empty();
        let upload = recovery::slow_upload(&self.situation, &snapshot);
        if let Some(upload) = upload.as_ref().filter(|_| is_inspected) {
            let step = NextStep {
                text: format!("{} Then inspect them again.", upload.remedy),
                ..words::inspect(view)
            };
            return Err(missing(upload.risk.clone(), step));
        }
        self.require_known_permissions()?;
        let passed = tests.newest_passed.as_ref();
        if snapshot.is_encrypted {
            self.require_key(passed)?;
        }
        let text = words::restores(&snapshot, passed, self.situation.now);
        // Without an inspection, Quorate would never learn that the timeout was raised.
        Ok(match upload {
            Some(upload) => format!("{text} {} {}", upload.risk, upload.remedy),
            None => text,
        })
    }

    /// The test of a snapshot with other keys, or with none, proves nothing.
    fn require_key(&self, passed: Option<&RestoreTest>) -> Judged<()> {
        let view = self.view();
        let step = match self.snapshots.same_keys_since {
            Some(since) if passed.and_then(|test| test.snapshot_at) >= Some(since) => return Ok(()),
            Some(_) => words::test_key(self.registration()),
            None => words::take_snapshot(view),
        };
        let can_test = view.kind.profile().best_restore_level.is_some();
        Err(unknown(words::key_untested(), can_test.then_some(step)))
    }

    fn recovery(&self, view: &ClusterView, snapshot: &RestorableSnapshot) -> Judged<Plan> {
        let goal = Goal::Recover {
            from: None,
            from_snapshot: Some(snapshot.id.clone()),
            undo: None,
            with: Vec::new(),
        };
        let situation = RecoverySituation {
            view,
            snapshots: std::slice::from_ref(snapshot),
            ..self.situation
        };
        let plan = self.planned(recovery::plan(&goal, &situation), &RESTORING)?;
        self.accept(&plan.checks, &RESTORING)?;
        Ok(plan)
    }

    /// Stands for a snapshot that is taken now.
    fn next_snapshot(&self) -> RestorableSnapshot {
        RestorableSnapshot {
            trusted_keys: Vec::new(),
            id: "next".to_owned(),
            at: self.situation.now,
            index: None,
            sha256: "0".repeat(64),
            size_bytes: 0,
            origin: SnapshotOrigin::default(),
            is_encrypted: false,
            test: None,
        }
    }
}
