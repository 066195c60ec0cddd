//! Text for the list of issues.

use quorate_model::{Severity, Timestamp};

use super::figures;

/// How many issues there are, and where. `quorate` is set if some are about Quorate itself.
#[must_use]
pub fn sentence(issues: usize, clusters: usize, quorate: bool) -> String {
    let issues = match issues {
        1 => "1 issue".to_owned(),
        more => format!("{more} issues"),
    };
    let clusters = match clusters {
        0 => return format!("{issues} in Quorate itself."),
        1 => "1 cluster".to_owned(),
        more => format!("{more} clusters"),
    };
    if quorate {
        format!("{issues} in {clusters} and in Quorate itself.")
    } else {
        format!("{issues} in {clusters}.")
    }
}

/// "1 is critical."
#[must_use]
pub fn critical(count: usize) -> String {
    match count {
        0 => String::new(),
        1 => "1 is critical.".to_owned(),
        more => format!("{more} are critical."),
    }
}

pub const NONE: &str = "No issues.";
#[must_use]
pub fn monitored(clusters: usize) -> String {
    match clusters {
        1 => "1 cluster is monitored.".to_owned(),
        more => format!("{more} clusters are monitored."),
    }
}
pub const TOLERANCE: &str = "Fault tolerance";

#[must_use]
pub const fn severity(severity: Severity) -> &'static str {
    match severity {
        Severity::Critical => "Critical",
        Severity::Warning => "Warning",
        Severity::Info => "Info",
    }
}

/// "for 26 min, since 2026-11-21 14:02:52 UTC"
#[must_use]
pub fn since(start: Timestamp, now: Timestamp) -> String {
    let duration = figures::duration(now.since(start));
    format!("for {duration}, since {}", start.in_words())
}

/// "Open vault-eu"
#[must_use]
pub fn open(name: &str) -> String {
    format!("Open {name}")
}
pub const OPEN_AUDIT: &str = "Open audit log";
/// Replaces the cluster's name for issues of Quorate itself.
pub const QUORATE_ITSELF: &str = "Quorate itself";
