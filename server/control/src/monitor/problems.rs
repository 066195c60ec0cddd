//! All problems: the findings of the clusters, and the problems of Quorate itself. The latter count
//! from when they were first noticed.

use std::{collections::BTreeMap, time::Duration};

use parking_lot::Mutex;
use quorate_audit_log::LogFinding;
use quorate_database::Reserve;
use quorate_domain::{
    cluster::ClusterName,
    health::{Finding, FindingCode, Severity},
    next_step::{NextStep, Statement},
    permission::{Permission, allows},
    text,
    timestamp::Timestamp,
    view::findings_by_severity,
};

use super::cluster_metrics;
use crate::{Monitor, Operator};

/// How often to check whether open pages need an update.
const CHECK_EVERY: Duration = Duration::from_secs(1);

/// The problems at the last check, and since when each has existed.
#[derive(Default)]
pub(crate) struct KnownProblems(Mutex<Vec<(Timestamp, LogFinding)>>);

impl KnownProblems {
    /// Replaces the list; problems that were already in it keep their start time.
    fn update(&self, findings: Vec<LogFinding>, now: Timestamp) -> Vec<(Timestamp, LogFinding)> {
        let mut known = self.0.lock();
        let since = |finding: &LogFinding| {
            let same = |(_, it): &&(Timestamp, LogFinding)| is_same_issue(it, finding);
            known
                .iter()
                .find(same)
                .map_or(now, |(since, _)| now.min(*since))
        };
        let renewed: Vec<_> = findings.into_iter().map(|it| (since(&it), it)).collect();
        known.clone_from(&renewed);
        renewed
    }
}

/// Only the text names the receiver, the copy or the file.
pub(super) fn is_same_issue(one: &LogFinding, other: &LogFinding) -> bool {
    one.code == other.code && one.text == other.text
}

/// The text of an issue for readers who may see only some clusters.
pub(super) fn text_for_everybody(code: FindingCode, full: &str) -> String {
    if code == FindingCode::NotificationFails {
        text::notification_fails(text::SOME_RECEIVER)
    } else {
        full.to_owned()
    }
}

/// Why receivers cannot be reached, by their names.
#[derive(Default)]
pub(crate) struct FailingReceivers(pub(crate) Mutex<BTreeMap<String, String>>);

impl FailingReceivers {
    fn findings(&self) -> Vec<LogFinding> {
        let failing = self.0.lock();
        let finding = |(name, error): (&String, &String)| LogFinding {
            code: FindingCode::NotificationFails,
            severity: Severity::Warning,
            text: text::notification_fails(name),
            why: text::audit_fix(error),
        };
        failing.iter().map(finding).collect()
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
    fn findings(&self) -> impl Iterator<Item = LogFinding> + use<> {
        let rejected = self.rejected.as_deref().map(|why| LogFinding {
            code: FindingCode::ConfigurationRejected,
            severity: Severity::Warning,
            text: text::CONFIGURATION_REJECTED.to_owned(),
            why: text::configuration_fix(why),
        });
        let needs_restart = (!self.needs_restart.is_empty()).then(|| LogFinding {
            code: FindingCode::RestartNeeded,
            severity: Severity::Info,
            text: text::RESTART_NEEDED.to_owned(),
            why: text::restart_to_apply(&self.needs_restart),
        });
        rejected.into_iter().chain(needs_restart)
    }
}

/// Re-renders pages when the problems of Quorate itself change.
pub(crate) async fn watch(service: Monitor) {
    let mut before = Vec::new();
    loop {
        // After the cause is fixed, hours may pass without a write: a probe notices the recovery.
        let refuses =
            |(_, finding): &(Timestamp, LogFinding)| finding.code == FindingCode::AuditRefuses;
        if before.iter().any(refuses) {
            let _still_refuses = service.core.log.probe().await;
        }
        service.reserve.restore();
        let now = service.own_problems();
        cluster_metrics::update_own_findings(now.iter().map(|(_, finding)| finding.severity));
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
    /// Problems of Quorate itself: of its audit log, the log's copies and reports, and of
    /// notifications. Everyone sees the problem; only users who may read the audit log see the cause.
    #[must_use]
    pub fn console_findings(&self, operator: &Operator) -> Vec<Finding> {
        let mut findings = self.own_findings(allows(&operator.grants, Permission::ReadAudit, None));
        if !operator
            .grants
            .iter()
            .any(|grant| grant.selector.covers_everything())
        {
            for finding in &mut findings {
                finding.text = text_for_everybody(finding.code, &finding.text);
            }
            findings.dedup_by(|one, other| one.text == other.text);
        }
        findings
    }

    /// `reads`: with the causes.
    pub(crate) fn own_findings(&self, reads: bool) -> Vec<Finding> {
        let finding = |(since, finding): (Timestamp, LogFinding)| {
            let next_step = match (reads, finding.code) {
                (true, _) => Some(finding.why),
                (false, FindingCode::AuditRefuses | FindingCode::DiskFull) => {
                    Some(text::AUDIT_ASK.to_owned())
                }
                // Nobody can sign in to read more.
                (false, FindingCode::DatabaseDown) => {
                    Some(text::database_down_fix("Quorate's log has the cause"))
                }
                (false, _) => None,
            };
            let next_steps = next_step.into_iter().map(NextStep::manual).collect();
            let statement = Statement::new(finding.text, next_steps);
            Finding::new(finding.code, None, since, finding.severity, statement)
        };
        self.own_problems().into_iter().map(finding).collect()
    }

    /// All problems that `operator` may see, worst first; those without a cluster concern Quorate
    /// itself.
    #[must_use]
    pub fn problems(&self, operator: &Operator) -> Vec<(Option<ClusterName>, Finding)> {
        findings_by_severity(&self.fleet(operator), &self.console_findings(operator))
    }

    fn own_problems(&self) -> Vec<(Timestamp, LogFinding)> {
        let now = self.core.now();
        let mut findings = self.core.log.findings(now);
        if !self.core.is_active() {
            // The lost database is the one cause.
            findings.clear();
        }
        findings.extend(self.reserve.is_in_use().then(disk_full));
        findings.extend(self.core.files.findings());
        findings.extend(self.failing_receivers.findings());
        findings.extend(self.backup_failure.lock().as_deref().map(backup_fails));
        findings.extend(self.reload_status.lock().findings());
        self.known_problems.update(findings, now)
    }
}

fn backup_fails(error: &str) -> LogFinding {
    LogFinding {
        code: FindingCode::BackupFails,
        severity: Severity::Warning,
        text: text::BACKUP_FAILS.to_owned(),
        why: text::backup_fix(error),
    }
}

fn disk_full() -> LogFinding {
    LogFinding {
        code: FindingCode::DiskFull,
        severity: Severity::Critical,
        text: text::DISK_FULL.to_owned(),
        why: text::disk_full_fix(Reserve::wanted()),
    }
}
