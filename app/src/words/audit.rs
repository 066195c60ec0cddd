//! Text for the pages of the audit log.

use quorate_model::{
    Timestamp,
    audit::{
        CopyStatus, DeliveryStatus, EntryKind, LogStatus, Outcome, ReportStatus, SearchPosition,
    },
};

use super::figures::{self, count};
use crate::pages::audit::query::{KindFilter, TimeRange};

pub const TITLE: &str = "Audit log";

/// Whether the log is complete, and the evidence for it.
#[must_use]
pub fn sentence(log: &LogStatus, now: Timestamp) -> (&'static str, String) {
    let failing = log.copies.iter().filter(|copy| is_failing(copy)).count();
    let statement = if log.trouble.is_some() {
        "The audit log rejects new entries."
    } else if log.incomplete_before.is_some() {
        "Entries are missing."
    } else if log.checked_at.is_none() {
        "The audit log is being checked."
    } else if log.copies.len() == failing {
        // Without a copy, somebody with access to this machine could replace the log.
        "No tampering found."
    } else {
        "Complete and unchanged."
    };
    let entries = count(log.entries.saturating_sub(log.removed), "entry", "entries");
    let checked = log.checked_at.map_or_else(String::new, |at| {
        format!(", checked {}", figures::ago(now.since(at)))
    });
    (
        statement,
        format!("{entries}{checked}. {}", copies(log.copies.len(), failing)),
    )
}

/// Whether a copy needs attention. A copy may lag for a moment after each new entry.
#[must_use]
pub const fn is_failing(copy: &CopyStatus) -> bool {
    copy.alarm || copy.error.is_some()
}

fn copies(all: usize, failing: usize) -> String {
    match (all, failing) {
        (0, _) => "There is no external copy.".to_owned(),
        (1, 0) => "The external copy is up to date.".to_owned(),
        (all, 0) => format!("{all} external copies are up to date."),
        (1, _) => "The external copy is not up to date.".to_owned(),
        (all, 1) => format!("1 of {all} external copies is not up to date."),
        (all, failing) => format!("{failing} of {all} external copies are not up to date."),
    }
}

// Filters.
pub const FILTER: &str = "Filters";
pub const SEARCH: &str = "Person, cluster, member or ticket";
pub const SEARCH_LABEL: &str = "Filter by person, cluster, member or ticket";
pub const MORE_FILTERS: &str = "More filters";
pub const SHOW: &str = "Apply";
pub const CLEAR: &str = "Clear filters";
pub const FROM_DAY: &str = "From (UTC)";
pub const TO_DAY: &str = "To (UTC)";
pub const CLUSTER: &str = "Cluster";
pub const OUTCOME: &str = "Result";
pub const ANY: &str = "Any";

#[must_use]
pub const fn range(range: TimeRange) -> &'static str {
    match range {
        TimeRange::Today => "Today",
        TimeRange::Week => "7 days",
        TimeRange::Month => "30 days",
        TimeRange::All => "All time",
    }
}

#[must_use]
pub const fn sort(sort: KindFilter) -> &'static str {
    match sort {
        KindFilter::Changes => "Changes",
        KindFilter::Access => "Access",
        KindFilter::Refusals => "Refused",
        KindFilter::Console => "Quorate",
    }
}

#[must_use]
pub const fn kind(kind: EntryKind) -> &'static str {
    match kind {
        EntryKind::Intent => "Change requested",
        EntryKind::Outcome => "Result of a change",
        EntryKind::Refusal => "Refused request",
        EntryKind::Access => "Access",
        EntryKind::Console => "Quorate itself",
    }
}

#[must_use]
pub const fn outcome(outcome: Outcome) -> &'static str {
    match outcome {
        Outcome::Succeeded => "Succeeded",
        Outcome::Failed => "Failed",
        Outcome::Refused => "Refused",
        Outcome::Unknown => "Result unknown",
    }
}

// The list.
/// An intent without a recorded outcome.
pub const NO_OUTCOME_YET: &str = "In progress";
pub const APPROVAL_REQUESTED: &str = "Approval requested";
pub const TABLE: &str = "Audit entries, newest first; times are in UTC";
pub const ENTRY: &str = "Entry";
pub const TIME_UTC: &str = "Time (UTC)";
pub const WHO: &str = "Who";
pub const WHAT: &str = "What";
pub const TICKET: &str = "Ticket";
pub const NOTHING: &str = "–";
pub const EMPTY: &str = "No entry matches these filters.";
pub const PAGES: &str = "Pages of the list";
pub const OLDER: &str = "Older entries";
pub const NEWEST: &str = "Newest entries";

/// The length of the list, in which an intent and its outcome are one row; `more` if there are older entries.
#[must_use]
pub fn listed(rows: usize, more: bool) -> String {
    let rows = count(u64::try_from(rows).unwrap_or(u64::MAX), "row", "rows");
    if more {
        format!("{rows}, more below")
    } else {
        rows
    }
}

// A long search.
pub const SEARCH_PROGRESS: &str = "Progress of the search";
pub const STOP_SEARCH: &str = "Stop";
pub const CONTINUE_SEARCH: &str = "Continue";
pub const SEARCH_ALL: &str = "Search all entries";

/// How far a search has come; `more` if it has ended because the page is full.
#[must_use]
pub fn searched(paused: Option<&SearchPosition>, found: usize, more: bool) -> String {
    match paused {
        Some(paused) => format!(
            "Searched back to {}: {found} found so far, {} not searched yet.",
            paused.day,
            count(paused.remaining, "entry", "entries")
        ),
        None if more => "This page is full. Older entries may match too.".to_owned(),
        None => "The search is complete.".to_owned(),
    }
}

// One entry.
pub const NO_NUMBER: (&str, &str) = (
    "Audit entries have numbers.",
    "Open the entry from the list of the audit log.",
);
pub const WHO_AND_WHY: &str = "Summary";
pub const PARTNER: &str = "Related entry";
#[must_use]
pub fn entry_title(seq: u64) -> String {
    format!("Audit entry {}", figures::number(seq))
}
pub const WHEN: &str = "Time";
pub const ACTION: &str = "Action";
pub const MEMBER: &str = "Member";
pub const CHANGE: &str = "Change";
pub const REASON: &str = "Reason";
pub const DETAILS: &str = "Technical details";
pub const IDENTIFIED_BY: &str = "Signed in with";
pub const KIND: &str = "Kind of entry";
pub const SUBJECT: &str = "Account or token ID";
pub const PEER: &str = "IP address";
pub const CLIENT: &str = "IP address behind the proxy";
pub const USER_AGENT: &str = "Program";
pub const REQUEST_ID: &str = "Request ID";
pub const SESSION: &str = "Session (hash)";
pub const ENTRY_ID: &str = "Entry ID";
pub const TOOK: &str = "Duration";
pub const CLOCK: &str = "Clock";
/// Whether the server's clock was synchronized when the entry was written.
#[must_use]
pub const fn clock(synced: bool) -> &'static str {
    if synced {
        "Synchronized with a time server"
    } else {
        "Not synchronized with a time server"
    }
}
pub const ASSURANCE: &str = "Identity confirmed by";
pub const SEEN: &str = "State at that time";
pub const SENT: &str = "Request";
pub const RECEIVED: &str = "Response";
pub const PROOF: &str = "Proof";
pub const PROOF_BUTTON: &str = "Download proof";
pub const PROOF_HINT: &str =
    "Proves that this entry is part of the signed log and was not changed.";
pub const STORED_HINT: &str = "Stored entry (JSON)";

#[must_use]
pub fn its_outcome(seq: u64) -> String {
    format!("Result: entry {}", figures::number(seq))
}
#[must_use]
pub fn its_intent(seq: u64) -> String {
    format!("Request: entry {}", figures::number(seq))
}
pub const ALL_OF_CHANGE: &str = "Open change";

// Export.
pub const EXPORT: &str = "Export";
pub struct ExportChoice {
    pub format: &'static str,
    pub label: &'static str,
    pub purpose: &'static str,
}

/// File formats, each with its label and its purpose.
pub const FILES: [ExportChoice; 5] = [
    ExportChoice {
        format: "zip",
        label: "Report with proof",
        purpose: "A PDF and its signed bundle, in one ZIP file",
    },
    ExportChoice {
        format: "bundle",
        label: "Signed bundle",
        purpose: "Only the entries and their signatures",
    },
    ExportChoice {
        format: "csv",
        label: "CSV",
        purpose: "For spreadsheets",
    },
    ExportChoice {
        format: "jsonl",
        label: "JSON Lines",
        purpose: "The entries as they are stored",
    },
    ExportChoice {
        format: "ocsf",
        label: "OCSF events",
        purpose: "For a SIEM",
    },
];
pub const FILE_OPTIONS: &str = "Options";
pub const REPORT_LANGUAGE: &str = "Language of the report";
/// Values as in REST, each language by its own name.
pub const LANGUAGES: [(&str, &str); 2] = [("en", "English"), ("zh", "中文")];
pub const UP_TO: &str = "Up to entry";
pub const UP_TO_HINT: &str = "To repeat an earlier export, enter the number of signed entries from its \
    report. Otherwise leave this empty.";

// Signatures, copies and reports.
pub const STATUS: &str = "Signatures, copies and reports";
pub const NO_COPIES: &str = "Without an external copy, somebody with access to this machine could remove \
    the newest entries unnoticed. Add an [[audit.copies]] block to the configuration.";
#[must_use]
pub fn signed(log: &LogStatus) -> String {
    let (Some(at), [.., key]) = (log.signed_at, log.keys.as_slice()) else {
        return "Nothing is signed yet.".to_owned();
    };
    let mut text = format!(
        "Signed up to entry {} at {} with the key {key}.",
        figures::number(log.signed),
        at.in_words()
    );
    if let Some(entry) = log.incomplete_before {
        text.push_str(&format!(
            " Entries before entry {} are missing or were replaced; that entry has the reason.",
            figures::number(entry)
        ));
    }
    if log.removed > 0 {
        text.push_str(&format!(
            " Entries 1 to {} were removed because of their age.",
            figures::number(log.removed)
        ));
    }
    text
}
#[must_use]
pub fn copy(copy: &CopyStatus) -> String {
    let name = &copy.name;
    let reaches = figures::number(copy.reaches);
    let at = copy.at.map(|at| format!(", {}", at.in_words()));
    let at = at.unwrap_or_default();
    match (&copy.error, copy.behind, copy.handed_over) {
        (Some(error), ..) => format!("{name}: failing ({error}). Last entry: {reaches}{at}"),
        (None, 0, false) => format!("{name}: up to date (entry {reaches}{at})"),
        (None, 0, true) => {
            format!("{name}: everything sent (entry {reaches}{at}), delivery is not confirmed")
        }
        (None, lag, _) => {
            let lag = count(lag, "entry", "entries");
            format!("{name}: {lag} missing. Last entry: {reaches}{at}")
        }
    }
}
#[must_use]
pub fn report(report: &ReportStatus) -> String {
    let next = format!("Next report: {}", report.next.in_words());
    let name = &report.name;
    match (&report.error, &report.file) {
        (Some(error), _) => format!("Report {name}: failing ({error}). {next}"),
        (None, Some(file)) => format!("Report {name}: {file} is ready. {next}"),
        (None, None) => format!("Report {name}. {next}"),
    }
}
#[must_use]
pub fn delivery(delivery: &DeliveryStatus) -> String {
    let to = format!("Reports to {}", delivery.to);
    let waiting = count(delivery.waiting, "report", "reports");
    let text = match (&delivery.error, &delivery.last) {
        (Some(error), _) => format!("{to}: failing ({error}), {waiting} waiting"),
        (None, Some(last)) => format!("{to}: {last} delivered"),
        (None, None) => format!("{to}: nothing to deliver"),
    };
    match delivery.set_aside {
        0 => text,
        lost => {
            let lost = count(lost, "report", "reports");
            format!("{text}. {lost} cannot be delivered: the file is missing or was changed")
        }
    }
}
pub const ACKNOWLEDGE: &str = "Acknowledge";
#[must_use]
pub fn trouble(why: &str) -> String {
    format!("Changes are blocked, because they could not be recorded. {why}")
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    fn copy(error: Option<&str>) -> CopyStatus {
        CopyStatus {
            name: "keeper".to_owned(),
            reaches: 40,
            at: None,
            behind: 1,
            alarm: false,
            error: error.map(str::to_owned),
            handed_over: false,
        }
    }

    #[test]
    fn log_counts_as_complete_only_with_external_copy() {
        let now = Timestamp::parse("2026-11-21T14:00:00Z").unwrap();
        let mut log = LogStatus {
            entries: 18_204,
            ..LogStatus::default()
        };
        assert_eq!(sentence(&log, now).0, "The audit log is being checked.");
        log.checked_at = Some(now.minus_ms(4_000));
        let (statement, evidence) = sentence(&log, now);
        assert_eq!(statement, "No tampering found.");
        let expected = "18,204 entries, checked 4.0 s ago. There is no external copy.";
        assert_eq!(evidence, expected);
        log.copies = vec![copy(None), copy(None)];
        let (statement, evidence) = sentence(&log, now);
        assert_eq!(statement, "Complete and unchanged.");
        assert!(evidence.ends_with("2 external copies are up to date."));
        log.copies = vec![copy(None), copy(Some("refused"))];
        let (statement, evidence) = sentence(&log, now);
        assert_eq!(statement, "Complete and unchanged.");
        assert!(evidence.ends_with("1 of 2 external copies is not up to date."));
        log.copies = vec![copy(Some("refused"))];
        assert_eq!(sentence(&log, now).0, "No tampering found.");
        log.incomplete_before = Some(31);
        assert_eq!(sentence(&log, now).0, "Entries are missing.");
        log.trouble = Some("The disk is full.".to_owned());
        assert_eq!(sentence(&log, now).0, "The audit log rejects new entries.");
    }
}
