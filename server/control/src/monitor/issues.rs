//! All issues: those of the clusters, and those of Quorate itself. The latter count
//! from when they were first noticed.

use std::{collections::BTreeMap, time::Duration};

use parking_lot::Mutex;
use quorate_database::Reserve;
use quorate_domain::{host_outage, permission::allows, text};
use quorate_model::{
    ClusterName, Issue, IssueCode, NextStep, Permission, Severity, Statement, Timestamp,
};

use super::cluster_metrics;
use crate::{Monitor, Operator, base::issue::ConsoleIssue};

/// How often to check whether open pages need an update.
const CHECK_EVERY: Duration = Duration::from_secs(1);

/// The issues at the last check, and since when each has existed.
#[derive(Default)]
pub(crate) struct KnownIssues(Mutex<Vec<(Timestamp, ConsoleIssue)>>);

impl KnownIssues {
    /// Replaces the list; issues that were already in it keep their start time.
    fn update(&self, issues: Vec<ConsoleIssue>, now: Timestamp) -> Vec<(Timestamp, ConsoleIssue)> {
        let mut known = self.0.lock();
        let since = |issue: &ConsoleIssue| {
            let same = |(_, other): &&(Timestamp, ConsoleIssue)| is_same_issue(other, issue);
            known
                .iter()
                .find(same)
                .map_or(now, |(since, _)| now.min(*since))
        };
        let renewed: Vec<_> = issues
            .into_iter()
            .map(|issue| (since(&issue), issue))
            .collect();
        known.clone_from(&renewed);
        renewed
    }
}

/// Only the text names the receiver, the copy or the file.
pub(super) fn is_same_issue(one: &ConsoleIssue, other: &ConsoleIssue) -> bool {
    one.code == other.code && one.text == other.text
}

/// The text of an issue for readers who may see only some clusters.
pub(super) fn text_for_everybody(code: IssueCode, full: &str) -> String {
    if code == IssueCode::NotificationFails {
        text::notification_fails(text::SOME_RECEIVER)
    } else {
        full.to_owned()
    }
}

/// Why receivers cannot be reached, by their names.
#[derive(Default)]
pub(crate) struct FailingReceivers(pub(crate) Mutex<BTreeMap<String, String>>);

impl FailingReceivers {
    fn issues(&self) -> Vec<ConsoleIssue> {
        let failing = self.0.lock();
        let issue = |(name, error): (&String, &String)| ConsoleIssue {
            code: IssueCode::NotificationFails,
            severity: Severity::Warning,
            text: text::notification_fails(name),
            why: text::audit_fix(error),
        };
        failing.iter().map(issue).collect()
    }
}

/// How the configuration in use differs from its files, as of the last reload.
#[derive(Default)]
pub(crate) struct ReloadStatus {
    /// Why it was not applied.
    pub(crate) rejected: Option<String>,
    pub(crate) needs_restart: Vec<String>,
}

impl ReloadStatus {
    fn issues(&self) -> impl Iterator<Item = ConsoleIssue> + use<> {
        let rejected = self.rejected.as_deref().map(|why| ConsoleIssue {
            code: IssueCode::ConfigurationRejected,
            severity: Severity::Warning,
            text: text::CONFIGURATION_REJECTED.to_owned(),
            why: text::configuration_fix(why),
        });
        let needs_restart = (!self.needs_restart.is_empty()).then(|| ConsoleIssue {
            code: IssueCode::RestartNeeded,
            severity: Severity::Info,
            text: text::RESTART_NEEDED.to_owned(),
            why: text::restart_to_apply(&self.needs_restart),
        });
        rejected.into_iter().chain(needs_restart)
    }
}

/// Re-renders pages when the issues of Quorate itself change.
pub(crate) async fn watch(service: Monitor) {
    let mut before = Vec::new();
    loop {
        // After the cause is fixed, hours may pass without a write: a probe notices the recovery.
        let refuses =
            |(_, issue): &(Timestamp, ConsoleIssue)| issue.code == IssueCode::AuditRefuses;
        if before.iter().any(refuses) {
            let _still_refuses = service.core.log.probe().await;
        }
        service.reserve.restore();
        let now = service.update_own_issues();
        cluster_metrics::update_own_issues(now.iter().map(|(_, issue)| issue.severity));
        if now != before {
            service.record_own_issues(&before, &now);
            service.core.tick();
            before = now;
        }
        if !service.core.wait_unless_stopping(CHECK_EVERY).await {
            return;
        }
    }
}

impl Monitor {
    /// Issues of Quorate itself: of its audit log, the log's copies and reports, and of
    /// notifications. Everyone sees the issue; only users who may read the audit log see the cause.
    #[must_use]
    pub fn console_issues(&self, operator: &Operator) -> Vec<Issue> {
        let mut issues = if allows(&operator.grants, Permission::ReadAudit, None) {
            self.own_issues_with(|issue| Some(issue.why.clone()))
        } else {
            self.own_issues_without_causes()
        };
        if !operator
            .grants
            .iter()
            .any(|grant| grant.selector.covers_everything())
        {
            for issue in &mut issues {
                issue.text = text_for_everybody(issue.code, &issue.text);
            }
            issues.dedup_by(|one, other| one.text == other.text);
        }
        issues
    }

    pub(crate) fn own_issues_without_causes(&self) -> Vec<Issue> {
        self.own_issues_with(|issue| match issue.code {
            IssueCode::AuditRefuses | IssueCode::DiskFull => Some(text::AUDIT_ASK.to_owned()),
            // Nobody can sign in to read more.
            IssueCode::DatabaseDown => Some(text::database_down_fix("Quorate's log has the cause")),
            _ => None,
        })
    }

    fn own_issues_with(&self, next_step: impl Fn(&ConsoleIssue) -> Option<String>) -> Vec<Issue> {
        let issue = |(since, issue): (Timestamp, ConsoleIssue)| {
            let next_steps = next_step(&issue)
                .into_iter()
                .map(NextStep::manual)
                .collect();
            let statement = Statement::new(issue.text, next_steps);
            Issue::new(issue.code, None, since, issue.severity, statement)
        };
        self.update_own_issues().into_iter().map(issue).collect()
    }

    /// All issues that `operator` may see, worst first; those without a cluster concern a host or Quorate
    /// itself.
    #[must_use]
    pub fn issues(&self, operator: &Operator) -> Vec<(Option<ClusterName>, Issue)> {
        let own = self.console_issues(operator).into_iter();
        let mut issues: Vec<_> = own.map(|issue| (None, issue)).collect();
        for row in self.rows(operator) {
            issues.extend(
                row.issues
                    .iter()
                    .map(|issue| (Some(row.name.clone()), issue.clone())),
            );
        }
        host_outage::merge(issues, &self.all_host_outages(), |cluster| {
            self.sees(operator, cluster)
        })
    }

    fn update_own_issues(&self) -> Vec<(Timestamp, ConsoleIssue)> {
        let now = self.core.now();
        let mut issues: Vec<_> = self
            .core
            .log
            .issues(now)
            .into_iter()
            .map(ConsoleIssue::from)
            .collect();
        if !self.core.is_active() {
            // The lost database is the one cause.
            issues.clear();
        }
        issues.extend(self.reserve.is_in_use().then(disk_full));
        issues.extend(self.core.files.issues());
        issues.extend(self.failing_receivers.issues());
        issues.extend(self.backup_failure.lock().as_deref().map(backup_fails));
        issues.extend(self.reload_status.lock().issues());
        self.known_issues.update(issues, now)
    }
}

fn backup_fails(error: &str) -> ConsoleIssue {
    ConsoleIssue {
        code: IssueCode::BackupFails,
        severity: Severity::Warning,
        text: text::BACKUP_FAILS.to_owned(),
        why: text::backup_fix(error),
    }
}

fn disk_full() -> ConsoleIssue {
    ConsoleIssue {
        code: IssueCode::DiskFull,
        severity: Severity::Critical,
        text: text::DISK_FULL.to_owned(),
        why: text::disk_full_fix(Reserve::wanted()),
    }
}
