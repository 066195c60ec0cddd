//! Text for identity verification and passkeys.

pub const TITLE: &str = "Confirm that it is you";
pub const ABOUT: &str = "You are about to";
pub const GOOD_ONCE: &str = "The confirmation is valid for this action only, for one minute.";
pub const PASSWORD: &str = "Your password";
pub const BY_PASSWORD: &str = "Confirm with password";
pub const BY_PASSKEY: &str = "Use a passkey";
#[must_use]
pub fn by_sign_in(provider: &str) -> String {
    format!("Sign in again with {provider}")
}
pub const CANCEL: &str = "Cancel";
pub const NO_WAY: &str = "You have no way to confirm this action.";
pub const NO_WAY_HINT: &str = "Add a passkey or set a password on the Access page, then try again.";
pub const NOT_YET: &str = "You cannot confirm this action yet.";
#[must_use]
pub fn not_yet(from: &str) -> String {
    format!(
        "Your password or passkey was set with a one-time link. You can use it here from {from}. \
         Until then, ask another user, or use emergency access on the server."
    )
}
pub const PASSKEY_FAILED: &str = "The passkey was not used.";
pub const PASSKEY_FAILED_HINT: &str =
    "You cancelled, or this device has no passkey for Quorate. Nothing was done. Try again.";
pub const PASSKEY_SCRIPT: &str = "Passkeys need JavaScript.";
pub const OVER: &str = "This confirmation has expired.";
pub const OVER_HINT: &str =
    "It was already used, took too long, or belongs to another session. Start the action again.";
pub const NOT_DONE: &str = "The action was rejected";
pub const BACK_TO_CLUSTER: &str = "Back";
pub const CONFIRMED: &str = "Your identity is confirmed";
pub const DOWNLOAD: &str = "Download the snapshot";
pub const BACK_TO_SNAPSHOTS: &str = "Back to snapshots";
pub const REASON: &str = "Reason";
pub const TICKET: &str = "Ticket";
pub const PERSON: &str = "Person";

/// The result of the last attempt, by the code in the URL: (what happened, what to do).
#[must_use]
pub fn problem(code: &str) -> (&'static str, &'static str) {
    match code {
        "sign-in-failed" => (
            "Your identity was not confirmed.",
            "Nothing was done. Check the password or passkey, then try again.",
        ),
        "throttled" => (
            "Too many attempts.",
            "Nothing was done. Wait a minute, then try again.",
        ),
        "audit-unavailable" => (
            "Nothing was done, because the audit log rejects new entries.",
            "Ask an administrator to check the disk and the database of Quorate.",
        ),
        "sign-on-denied" => (
            "Your provider rejected the sign-in.",
            "Nothing was done. Try again, or cancel.",
        ),
        "sign-on-unreachable" => (
            "Your sign-in provider cannot be reached.",
            "Nothing was done. Try again later, or use another method.",
        ),
        "malformed" => (
            "The form was incomplete.",
            "Nothing was done. Fill in all fields, then try again.",
        ),
        _ => (
            "An error occurred.",
            "Nothing was done. Try again. The log of the Quorate server has the details.",
        ),
    }
}

pub const PASSKEYS: &str = "Passkeys";
pub const PASSKEYS_SENTENCE: &str =
    "With a passkey, you confirm protected actions by fingerprint, face or PIN.";
pub const PASSKEYS_TABLE: &str = "Passkeys; times are in UTC";
pub const NONE: &str = "You have no passkey yet.";
pub const NOT_POSSIBLE: &str = "Passkeys do not work at this address.";
pub const NOT_POSSIBLE_HINT: &str = "Browsers require HTTPS and a host name. An administrator can set server.external_url in the configuration.";
pub const NAME: &str = "Name of the device";
pub const ADD: &str = "Add a passkey";
pub const MAKE: &str = "Create passkey";
pub const REMOVE: &str = "Remove";
#[must_use]
pub fn remove(name: &str) -> String {
    format!("Remove the passkey {name}")
}
#[must_use]
pub fn of(person: &str) -> String {
    format!("of {person}")
}
pub const ADDED_AT: &str = "Added";
pub const USED_AT: &str = "last used";
pub const NEVER_USED: &str = "never used";
pub const ADDED: &str = "The passkey was added.";
pub const REMOVED: &str = "The passkey was removed.";
pub const BACK_TO_ACCESS: &str = "Back to Access";
#[must_use]
pub fn making(name: &str) -> String {
    format!(
        "Your device asks for your fingerprint, face or PIN and then stores the passkey {name}."
    )
}
pub const NOT_MADE: &str = "The passkey was not created.";
pub const NOT_MADE_HINT: &str = "You cancelled, or this device already has a passkey for Quorate.";

/// The result of adding or removing a passkey, by the code in the URL.
#[must_use]
pub fn passkey_problem(code: &str) -> (&'static str, &'static str) {
    match code {
        "invalid" => (
            "The passkey was not added.",
            "Use another name with at most 64 characters, and try again. If you have many passkeys, remove one first.",
        ),
        "not-found" => ("This request has expired.", "Start again."),
        "last-passkey" => (
            "You cannot remove your last passkey.",
            "Add another one first, or ask an administrator to remove it.",
        ),
        "not-allowed" => (
            "This passkey belongs to another user.",
            "Only its owner or an administrator can remove it.",
        ),
        _ => problem(code),
    }
}
