//! Issues about Quorate itself.

use quorate_audit_log::LogIssue;
use quorate_domain::text;
use quorate_model::{IssueCode, Severity};

/// One issue. The reason is separate, because only some roles may read it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ConsoleIssue {
    pub(crate) code: IssueCode,
    pub(crate) severity: Severity,
    pub(crate) text: String,
    /// What to do about it. Contains the reason, so only readers of the log may see it.
    pub(crate) why: String,
}

impl From<LogIssue> for ConsoleIssue {
    fn from(issue: LogIssue) -> Self {
        match issue {
            LogIssue::Restored { found, since } => Self {
                code: IssueCode::AuditRefuses,
                severity: Severity::Critical,
                text: text::DATA_RESTORED.to_owned(),
                why: text::data_restored_fix(&found, &since.in_words()),
            },
            LogIssue::TamperingSuspected { found, since } => Self {
                code: IssueCode::AuditRefuses,
                severity: Severity::Critical,
                text: text::AUDIT_DOUBTED.to_owned(),
                why: text::audit_doubted_fix(&found, &since.in_words()),
            },
            LogIssue::Unavailable { why } => Self {
                code: IssueCode::AuditRefuses,
                severity: Severity::Critical,
                text: text::AUDIT_REFUSES.to_owned(),
                why: text::audit_writable_again(&why),
            },
            LogIssue::ClockUnconfirmed(doubt) => Self {
                code: IssueCode::ClockUnconfirmed,
                severity: Severity::Warning,
                text: text::CLOCK_UNCONFIRMED.to_owned(),
                why: text::clock_unconfirmed_fix(doubt.expected, doubt.now),
            },
            LogIssue::CopyBehind { destination, error } => Self {
                code: IssueCode::AuditCopyBehind,
                severity: Severity::Critical,
                text: text::audit_copy_behind(&destination),
                why: match error {
                    Some(error) => text::audit_fix(&error),
                    None => text::AUDIT_COPY_SLOW.to_owned(),
                },
            },
            LogIssue::CopyFails { destination, error } => Self {
                code: IssueCode::AuditCopyFails,
                severity: Severity::Warning,
                text: text::audit_copy_fails(&destination),
                why: text::audit_fix(&error),
            },
            LogIssue::ReportFails { report, error } => Self {
                code: IssueCode::AuditReportFails,
                severity: Severity::Warning,
                text: text::audit_report_fails(&report),
                why: text::audit_fix(&error),
            },
            LogIssue::DeliveryFails { destination, error } => Self {
                code: IssueCode::AuditReportFails,
                severity: Severity::Warning,
                text: text::audit_delivery_fails(&destination),
                why: text::audit_fix(&error),
            },
            LogIssue::ReportsSetAside { destination, count } => Self {
                code: IssueCode::AuditReportFails,
                severity: Severity::Warning,
                text: text::audit_reports_aside(&destination, count),
                why: text::audit_aside_hint(count),
            },
        }
    }
}
