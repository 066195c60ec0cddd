//! Text of notifications, in addition to that of the issues.

use quorate_model::Severity;

use super::{cluster::first_sentence, figures::count, issues};

/// "Critical: vault-eu"
#[must_use]
pub fn started(severity: Severity, place: &str) -> String {
    format!("{}: {place}", issues::severity(severity))
}

/// "Resolved in vault-eu: No leader"
#[must_use]
pub fn ended(place: &str, text: &str) -> String {
    format!("Resolved in {place}: {}", issue_summary(text))
}

/// "No longer monitored: vault-eu. Its last issue: No leader"
#[must_use]
pub fn unmonitored(cluster: &str, text: &str) -> String {
    format!(
        "No longer monitored: {cluster}. Its last issue: {}",
        issue_summary(text)
    )
}

/// Without the consequences.
fn issue_summary(text: &str) -> String {
    first_sentence(text).0.trim_end_matches('.').to_owned()
}

#[must_use]
pub fn next_step(step: &str) -> String {
    format!("Next step: {step}")
}

/// Issues that do not fit into one notification.
#[must_use]
pub fn more(count: usize) -> String {
    match count {
        1 => "1 more issue started or ended.".to_owned(),
        more => format!("{more} more issues started or ended."),
    }
}

/// Issues that started and ended while the receiver was unreachable.
#[must_use]
pub fn missed(issues: u32) -> String {
    let issues = count(u64::from(issues), "more issue", "more issues");
    format!("{issues} started and ended while this receiver could not be reached.")
}

pub const TEST: &str = "This is a test notification from Quorate. No action is needed.";
