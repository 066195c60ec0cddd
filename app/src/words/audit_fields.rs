//! Labels for the recorded fields of an audit entry, and their values in words.

use super::figures;

/// Recorded names and their labels, in display order.
const FIELDS: [(&str, &str); 31] = [
    ("job", "Job"),
    ("sentence", "Summary"),
    ("verdict", "Status"),
    ("action", "Action"),
    ("member", "Member"),
    ("id", "ID"),
    ("name", "Name"),
    ("role", "Role"),
    ("wanted_role", "Pending role"),
    ("state", "State"),
    ("lag", "Lag"),
    ("address", "Address"),
    ("leader", "Leader"),
    ("leader_status", "Leader status"),
    ("quorum", "Quorum"),
    ("voters", "Voters"),
    ("answering", "Responding"),
    ("participating", "Replicating"),
    ("majority", "Majority"),
    ("tolerates", "Tolerated failures"),
    ("configs", "Voting members"),
    ("term", "Term"),
    ("revision", "Membership revision"),
    ("observed_at", "Updated"),
    ("age_ms", "Age of the data"),
    ("checks", "Checks"),
    ("members", "Members"),
    ("request", "Request"),
    ("to", "To"),
    ("status", "HTTP status"),
    ("body", "Content"),
];
/// Fields whose values are words separated by `_`.
pub const IN_WORDS: [&str; 8] = [
    "verdict",
    "action",
    "role",
    "wanted_role",
    "state",
    "leader_status",
    "outcome",
    "verb",
];
/// A recorded word as the pages write it.
#[must_use]
pub fn in_words(text: &str) -> String {
    match text {
        "in_step" => "in sync".to_owned(),
        _ => text.replace('_', " "),
    }
}
/// The display position of a recorded name.
#[must_use]
pub fn place(name: &str) -> usize {
    let position = FIELDS.iter().position(|(position, _)| *position == name);
    position.unwrap_or(FIELDS.len())
}
/// The label of a recorded name; for an unknown one, its own words.
#[must_use]
pub fn field(name: &str) -> String {
    if let Some((_, label)) = FIELDS.get(place(name)) {
        return (*label).to_owned();
    }
    let (name, _) = figures::unit(name).unwrap_or((name, ""));
    let mut label = name.replace('_', " ");
    if let Some(first) = label.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    label
}
pub const YES: &str = "yes";
pub const NO: &str = "no";
pub const NONE: &str = "none";
