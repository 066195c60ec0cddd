//! Text for erasing a person from the audit log.

use super::figures;

pub const TITLE: &str = "Erase a person from the audit log";
pub const SENTENCE: &str = "Names and addresses in the log are encrypted with a key for each person. Erasing \
    deletes these keys. The log stays complete and verifiable. This cannot be undone.";
pub const BY: &str = "Find by";
pub const BY_NAME: &str = "Name";
pub const BY_SUBJECT: &str = "Account ID (subject)";
pub const WHOM: &str = "Exact name or ID, as shown in the log";
pub const REASON: &str = "Reason, without the person's name";
pub const PREVIEW: &str = "Preview";
pub const ERASE: &str = "Erase permanently";
pub const PEOPLE: &str = "Person";
pub const GIVEN_REASON: &str = "Reason";
pub const BECOMES: &str = "Will be erased";
pub const STAYS: &str = "Will be kept";
/// What an erasure does not delete.
pub const STAYING: [&str; 5] = [
    "What the person did, their roles, and their account ID, unless it is a name",
    "Exports, reports, and manual or scheduled backups",
    "Names in entries of early versions, which did not encrypt them",
    "Reasons and tickets that people wrote",
    "The account itself. Disable it first, or its next entry contains the name again",
];
pub const HOLDS: &str = "Legal holds: people in these entries cannot be erased";
pub const DONE: &str = "The person was erased.";
pub const UNSETTLED: &str = "The person was erased. The deleted keys remain in a temporary database file until \
    nobody reads the log. Quorate removes them automatically.";
pub const IN_POSTGRES: &str = "The person was erased. PostgreSQL keeps the deleted keys in its files until you \
    run VACUUM FULL on their tables, and in its write-ahead log and backups until those expire. The erasure does \
    not reach other instances: delete moved-to-postgresql, before-… and audit-aside-… in their data directories.";
pub const BACK: &str = "Back";

#[must_use]
pub fn person(issuer: &str, subject: &str, name: &str) -> String {
    match issuer {
        "none" => format!("{name}, as entered at sign-in"),
        _ => format!("{name} ({issuer}/{subject})"),
    }
}

#[must_use]
pub fn entries(count: u64) -> String {
    match count {
        0 => "Only the keys: no entry of the current log contains the name".to_owned(),
        1 => "Name, IP address and browser in 1 entry".to_owned(),
        more => format!(
            "Name, IP address and browser in {} entries",
            figures::number(more)
        ),
    }
}

#[must_use]
pub fn held(seq: u64) -> String {
    format!(
        "This person cannot be erased, because a legal hold protects entry {}. To release it, use \
         quorate audit hold list and quorate audit hold release.",
        figures::number(seq)
    )
}

#[must_use]
pub fn hold(from: Option<&str>, to: Option<&str>, reason: &str) -> String {
    let from = from.unwrap_or("the first entry");
    match to {
        Some(to) => format!("From {from} to {to}: {reason}"),
        None => format!("Since {from}: {reason}"),
    }
}

/// Why the person was not erased, or not completely, by the code in the URL.
#[must_use]
pub fn problem(code: &str) -> (&'static str, &'static str) {
    match code {
        "not-found" => (
            "No encrypted data was found for this person.",
            "Copy the name or ID from an audit entry. Upper and lower case matter.",
        ),
        "invalid" => (
            "Nothing was erased.",
            "Enter a name or an ID, and a reason with at least 3 characters. A legal hold also prevents erasing.",
        ),
        "copies-remain" => (
            "The erasure is not complete: a copy of the log in the data directory may still have the keys.",
            "The server's log names the file after \"cannot erase a person in\". Delete that file.",
        ),
        code => super::step_up::problem(code),
    }
}
