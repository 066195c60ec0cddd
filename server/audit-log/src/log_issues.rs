//! Issues about the audit log, its copies and reports. They name a destination as in the
//! configuration and keep the reason separate, because only some roles may read it.

use quorate_domain::text;
use quorate_model::{IssueCode, Severity, Timestamp};

use super::{Log, latch::Latch};

/// One issue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogIssue {
    pub code: IssueCode,
    pub severity: Severity,
    pub text: String,
    /// What to do about it. Contains the reason, so only readers of the log may see it.
    pub why: String,
}

impl Log {
    /// Problems of the log, its copies and its reports at `now`.
    #[must_use]
    pub fn issues(&self, now: Timestamp) -> Vec<LogIssue> {
        let refused = match self.shared.latch() {
            Some(latch) => Some(suspected_tampering(&latch)),
            None => self.shared.unavailable_reason().map(log_unavailable),
        };
        let mut issues: Vec<LogIssue> = refused.into_iter().collect();
        issues.extend(self.clock_check.doubt().map(clock_unconfirmed));
        let newest = self.shared.newest.borrow().as_ref().map(|it| it.size);
        let copies = self.shared.failing_copies(newest.unwrap_or(0), now);
        issues.extend(copies.into_iter().map(copy_issue));
        for report in self.reports.lock().iter() {
            if let Some(error) = &report.error {
                let text = text::audit_report_fails(&report.name);
                issues.push(report_issue(text, text::audit_fix(error)));
            }
        }
        for delivery in self.deliveries.lock().values() {
            if let Some(error) = &delivery.error {
                let text = text::audit_delivery_fails(&delivery.to);
                issues.push(report_issue(text, text::audit_fix(error)));
            }
            if delivery.set_aside > 0 {
                let text = text::audit_reports_aside(&delivery.to, delivery.set_aside);
                issues.push(report_issue(
                    text,
                    text::audit_aside_hint(delivery.set_aside),
                ));
            }
        }
        issues
    }
}

fn suspected_tampering(latch: &Latch) -> LogIssue {
    let (found, since) = (latch.found(), latch.since.in_words());
    let (what, why) = if latch.is_restore {
        (text::DATA_RESTORED, text::data_restored_fix(&found, &since))
    } else {
        (text::AUDIT_DOUBTED, text::audit_doubted_fix(&found, &since))
    };
    LogIssue {
        code: IssueCode::AuditRefuses,
        severity: Severity::Critical,
        text: what.to_owned(),
        why,
    }
}

fn clock_unconfirmed((expected, now): (Timestamp, Timestamp)) -> LogIssue {
    LogIssue {
        code: IssueCode::ClockUnconfirmed,
        severity: Severity::Warning,
        text: text::CLOCK_UNCONFIRMED.to_owned(),
        why: text::clock_unconfirmed_fix(expected, now),
    }
}

/// `why` is a sentence.
fn log_unavailable(why: String) -> LogIssue {
    LogIssue {
        code: IssueCode::AuditRefuses,
        severity: Severity::Critical,
        text: text::AUDIT_REFUSES.to_owned(),
        why: text::audit_writable_again(&why),
    }
}

fn copy_issue((label, is_late, error): (String, bool, Option<String>)) -> LogIssue {
    let why = error.map_or_else(
        || text::AUDIT_COPY_SLOW.to_owned(),
        |error| text::audit_fix(&error),
    );
    if is_late {
        LogIssue {
            code: IssueCode::AuditCopyBehind,
            severity: Severity::Critical,
            text: text::audit_copy_behind(&label),
            why,
        }
    } else {
        LogIssue {
            code: IssueCode::AuditCopyFails,
            severity: Severity::Warning,
            text: text::audit_copy_fails(&label),
            why,
        }
    }
}

fn report_issue(text: String, why: String) -> LogIssue {
    LogIssue {
        code: IssueCode::AuditReportFails,
        severity: Severity::Warning,
        text,
        why,
    }
}
