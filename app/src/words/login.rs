//! The pages of `quorate login`.

pub const TITLE: &str = "Sign in on the command line";
pub const ENTER_CODE: &str = "Enter the code that your terminal shows.";
pub const CODE: &str = "Code";
pub const CONTINUE: &str = "Continue";
pub const ONLY_YOUR_OWN: &str =
    "Never enter a code that somebody has sent you. They could then act as you.";
pub const WRONG_CODE: &str = "This code is wrong, used or expired.";
pub const WRONG_CODE_HINT: &str = "Check the code, or run quorate login again.";

pub const QUESTION: &str = "Is this your terminal?";
pub const ADDRESS: &str = "Address";
pub const REQUESTED: &str = "Requested";
pub const ROLES: &str = "Roles";
pub const OTHER_ADDRESS_HINT: &str =
    "That is normal for a jump host. Deny the login if you did not start it.";
pub const APPROVE: &str = "Approve";
pub const DENY: &str = "Deny";

pub const APPROVED: &str = "Login approved";
pub const DENIED: &str = "Login denied";
pub const BACK_TO_TERMINAL: &str = "Close this page and return to your terminal.";
pub const NO_ACCESS: &str = "The terminal has no access, and its code no longer works.";
pub const SESSIONS: &str = "Show sessions";
pub const STEP_UP_HINT: &str =
    "If you did not run this command, cancel and end that session under Access.";

#[must_use]
pub fn acts_as(name: &str) -> String {
    let hours = quorate_control::LOGIN_LIFE.as_secs() / 3_600;
    format!("If you approve, it can act as {name} for {hours} hours.")
}

#[must_use]
pub fn other_address(browser: &str) -> String {
    format!("Your browser has another address: {browser}.")
}

#[must_use]
pub fn asked_by_terminal(address: &str) -> String {
    format!("This request is from the command line that signed in at {address}.")
}
