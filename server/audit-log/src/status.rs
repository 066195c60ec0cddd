//! The status of the log: how far it is signed and copied, and what is wrong.

use quorate_model::{Timestamp, audit::LogStatus};

use crate::{
    ClockDoubt, Log, LogError,
    tables::{acknowledgements, entries, removals},
};

/// One issue. A destination has its name from the configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LogIssue {
    /// The store is from an earlier time. `found` is a clause.
    Restored {
        found: String,
        since: Timestamp,
    },
    /// The log contradicts its signatures or a copy. `found` is a clause.
    TamperingSuspected {
        found: String,
        since: Timestamp,
    },
    /// The log rejects writes. `why` is a sentence.
    Unavailable {
        why: String,
    },
    ClockUnconfirmed(ClockDoubt),
    CopyBehind {
        destination: String,
        error: Option<String>,
    },
    CopyFails {
        destination: String,
        error: String,
    },
    ReportFails {
        report: String,
        error: String,
    },
    DeliveryFails {
        destination: String,
        error: String,
    },
    /// Reports cannot be delivered, because their files were lost or changed.
    ReportsSetAside {
        destination: String,
        count: u64,
    },
}

impl Log {
    /// The issues of the log, its copies and its reports at `now`.
    #[must_use]
    pub fn issues(&self, now: Timestamp) -> Vec<LogIssue> {
        let mut issues = Vec::new();
        if let Some(latch) = self.shared.latch() {
            let found = latch.found();
            let since = latch.since;
            issues.push(if latch.is_restore {
                LogIssue::Restored { found, since }
            } else {
                LogIssue::TamperingSuspected { found, since }
            });
        } else if let Some(why) = self.shared.unavailable_reason() {
            issues.push(LogIssue::Unavailable { why });
        }
        issues.extend(self.clock_doubt().map(LogIssue::ClockUnconfirmed));
        let signed = self
            .shared
            .newest
            .borrow()
            .as_ref()
            .map_or(0, |checkpoint| checkpoint.size);
        for copy in self.shared.failing_copies(signed, now) {
            let destination = copy.label;
            if copy.is_late {
                issues.push(LogIssue::CopyBehind {
                    destination,
                    error: copy.error,
                });
            } else if let Some(error) = copy.error {
                issues.push(LogIssue::CopyFails { destination, error });
            }
        }
        for report in self.reports.lock().iter() {
            if let Some(error) = &report.error {
                issues.push(LogIssue::ReportFails {
                    report: report.name.clone(),
                    error: error.clone(),
                });
            }
        }
        for delivery in self.deliveries.lock().values() {
            if let Some(error) = &delivery.error {
                issues.push(LogIssue::DeliveryFails {
                    destination: delivery.to.clone(),
                    error: error.clone(),
                });
            }
            if delivery.set_aside > 0 {
                issues.push(LogIssue::ReportsSetAside {
                    destination: delivery.to.clone(),
                    count: delivery.set_aside,
                });
            }
        }
        issues
    }

    /// Reads the current status.
    ///
    /// # Errors
    /// `Read`.
    pub async fn status(&self, now: Timestamp) -> Result<LogStatus, LogError> {
        let newest = self.shared.newest.borrow().clone();
        let signed = newest
            .as_ref()
            .and_then(|stored| quorate_audit_verify::checkpoint::Signed::parse(&stored.note).ok());
        let size = signed.as_ref().map_or(0, |signed| signed.checkpoint.size);
        let keys = signed
            .iter()
            .flat_map(|signed| signed.note.named().map(ToString::to_string))
            .collect();
        let gone = removals::blocks(&self.read).await?;
        let acknowledged = acknowledgements::all(&self.read).await?;
        Ok(LogStatus {
            entries: entries::size(&self.read).await?,
            removed: gone * quorate_audit_verify::tree::BLOCK,
            log: signed.map(|signed| signed.checkpoint.origin),
            signed: size,
            signed_at: newest.map(|stored| stored.time),
            checked_at: self.shared.checked_at(),
            keys,
            copies: self.shared.copies(size, now),
            reports: self.reports.lock().clone(),
            deliveries: self.deliveries.lock().values().cloned().collect(),
            trouble: self.shared.unavailable_reason(),
            to_acknowledge: self.shared.latch().is_some(),
            incomplete_before: acknowledged
                .iter()
                .find(|acknowledgement| acknowledgement.incomplete)
                .map(|acknowledgement| acknowledgement.entry),
        })
    }
}
