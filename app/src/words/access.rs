//! Text for signing in, accounts, tokens and sessions.

use quorate_domain::password::{LONGEST, SHORTEST};
use quorate_model::{AccessRole, Grant};

// Signing in.
pub const SIGN_IN_BY_PROXY: &str = "You sign in through a sign-on proxy. If this page appears again, open \
    Quorate at the address of the proxy.";
pub const SIGN_IN_AGAIN: &str = "Continue";
#[must_use]
pub fn sign_in_with(provider: &str) -> String {
    format!("Sign in with {provider}")
}
pub const SIGNED_OUT_HERE: &str = "You are signed out of Quorate.";
pub const SIGN_OUT_GOES_ON: &str = "Also sign out of";
pub const THE_PROXY: &str = "the sign-on proxy";
pub const NAME: &str = "Name";
pub const PASSWORD: &str = "Password";
pub const NO_PASSWORD_YET: &str =
    "No password, or forgotten? Ask an administrator for a one-time link:";
pub const LINK_COMMAND: &str = "quorate user link NAME";
#[must_use]
pub fn already(name: &str) -> String {
    format!("You are signed in as {name}.")
}

/// The result of a sign-in, by the code in the URL: (what happened, what to do).
#[must_use]
pub fn sign_in_problem(code: &str) -> (&'static str, &'static str) {
    match code {
        "sign-in-failed" => (
            "Name or password is wrong.",
            "Try again, or ask for a one-time link.",
        ),
        "throttled" => ("Too many attempts.", "Wait a minute, then try again."),
        "link-used-up" => (
            "This one-time link has expired or was already used.",
            "Ask an administrator for a new one.",
        ),
        "not-signed-in" => (
            "You are not signed in.",
            "Sign in to continue to your page.",
        ),
        "cross-site" => (
            "The request came from another site and was rejected.",
            "Open Quorate at its usual address and sign in there.",
        ),
        "sign-out-at-the-proxy" => (
            "You are signed out of Quorate, but not of the sign-on proxy.",
            "Sign out there too, or close the browser.",
        ),
        "sign-out-at-the-provider" => (
            "You are signed out of Quorate, but not of your sign-in provider.",
            "Sign out there too, or close the browser.",
        ),
        "sign-on-denied" => (
            "Your provider rejected the sign-in.",
            "Try again. Administrators find the reason in the audit log.",
        ),
        "sign-on-over" => (
            "The sign-in took too long, or was started in another browser.",
            "Sign in again in this browser.",
        ),
        "sign-on-unreachable" => (
            "The sign-in provider cannot be reached.",
            "Try again later. Administrators can run quorate check to find the cause.",
        ),
        "sign-on-failed" => (
            "The response of the sign-in provider is not valid.",
            "Try again. Administrators find the reason in the audit log.",
        ),
        "audit-unavailable" => (
            "Nobody can sign in, because the audit log cannot be written.",
            "Ask an administrator to check the disk and the database of Quorate.",
        ),
        "malformed" => ("Name or password is missing.", "Fill in both fields."),
        "store-unavailable" => (
            "Nobody can sign in, because Quorate cannot use its database.",
            "Ask an administrator to check the database and the data directory of Quorate.",
        ),
        _ => (
            "The sign-in failed.",
            "Try again. The log of the Quorate server has the details.",
        ),
    }
}

// Setting a password.
pub const SET_PASSWORD: &str = "Set a password";
pub const CHANGE_PASSWORD: &str = "Change password";
pub const CURRENT_PASSWORD: &str = "Current password";
pub const NEW_PASSWORD: &str = "New password";
#[must_use]
pub fn password_rule() -> String {
    format!(
        "{SHORTEST} to {LONGEST} characters, 5 different ones. No common password, and not your name."
    )
}
pub const SET_PASSWORD_SENTENCE: &str =
    "You need it to sign in again. Your one-time link does not work a second time.";
pub const ENDS_OTHERS: &str = "This signs you out on your other devices.";
pub const SAVE: &str = "Save password";
pub const PASSWORD_SAVED: &str = "Your password is set. You are signed out on your other devices.";

/// The result of setting a password, by the code in the URL.
#[must_use]
pub fn password_problem(code: &str) -> (&'static str, &'static str) {
    match code {
        "sign-in-failed" => (
            "The current password is wrong.",
            "Your password was not changed.",
        ),
        "throttled" => ("Too many attempts.", "Wait a minute, then try again."),
        "malformed" | "invalid" => (
            "This password is not allowed.",
            "It is too short, too common, or contains your name. Choose another one.",
        ),
        _ => ("The password was not changed.", "Try again."),
    }
}

// Access: its sections.
pub const SECTIONS: &str = "Sections";
pub const YOU: &str = "You";
pub const PEOPLE: &str = "People";
pub const TOKENS: &str = "Tokens";
pub const SESSIONS: &str = "Sessions";

pub const YOUR_ACCOUNT: &str = "Your account";
pub const MY_ROLES: &str = "Roles";
pub const IDENTIFIED_BY: &str = "Signed in with";
#[must_use]
pub fn sentence(own: &[Grant]) -> String {
    match own {
        [] => "You have no role yet. Ask an administrator for one.".to_owned(),
        [only] => format!("You have the role {}.", grant(only)),
        several => format!("You have these roles: {}.", grants(several)),
    }
}
pub const NO_ROLE: &str = "no role";
pub const EVERYWHERE: &str = "all clusters";

/// "operator on vault-eu; viewer on all clusters"
#[must_use]
pub fn grants(grants: &[Grant]) -> String {
    if grants.is_empty() {
        return NO_ROLE.to_owned();
    }
    grants.iter().map(grant).collect::<Vec<_>>().join("; ")
}

#[must_use]
pub fn grant(grant: &Grant) -> String {
    let clusters = if grant.selector.clusters.iter().any(|cluster| cluster == "*") {
        EVERYWHERE.to_owned()
    } else {
        grant.selector.clusters.join(", ")
    };
    let tags = if grant.selector.tags.is_empty() {
        String::new()
    } else {
        format!(" tagged {}", grant.selector.tags.join(", "))
    };
    format!("{} on {clusters}{tags}", grant.role.as_str())
}

/// The permissions of a role, in one line.
#[must_use]
pub const fn role_permissions(access_role: AccessRole) -> &'static str {
    match access_role {
        AccessRole::Viewer => "Sees clusters, changes and issues",
        AccessRole::Operator => {
            "Adds and promotes learners, transfers leadership, takes snapshots, maintains stores"
        }
        AccessRole::Admin => {
            "Demotes and removes members, downloads snapshots, manages access, reads the audit log"
        }
        AccessRole::Approver => "Approves or denies changes that other users request",
        AccessRole::Auditor => "Reads the audit log",
        AccessRole::Maintainer => "Starts and ends maintenance",
    }
}

pub const PASSKEYS: &str = "Passkeys";
pub const PASSKEYS_SENTENCE: &str = "Confirm protected actions by fingerprint, face or PIN.";
pub const MANAGE_PASSKEYS: &str = "Manage passkeys";

pub const ACCOUNTS_TABLE: &str = "Accounts; times are in UTC";
pub const EXTERNAL_USERS_TABLE: &str = "People who use single sign-on; times are in UTC";
pub const NEEDS_SIGN_IN: &str = "Must sign in again";
pub const ACCOUNT: &str = "Account";
pub const ROLES: &str = "Roles";
pub const CREATED: &str = "Created (UTC)";
pub const LAST_SIGN_IN: &str = "Last sign-in (UTC)";
pub const NEVER: &str = "Never";
pub const STATE: &str = "State";
pub const ACTIVE: &str = "Active";
pub const DISABLED: &str = "Disabled";
pub const NO_PASSWORD: &str = "No password yet";
pub const ACTIONS: &str = "Actions";
pub const NEW_LINK: &str = "New link";
#[must_use]
pub fn new_link_for(name: &str) -> String {
    format!("New link for {name}")
}
pub const DISABLE: &str = "Disable";
pub const ENABLE: &str = "Enable";
#[must_use]
pub fn disable_account(name: &str) -> String {
    format!("Disable {name}")
}
#[must_use]
pub fn enable_account(name: &str) -> String {
    format!("Enable {name}")
}
pub const SET_ROLES: &str = "Set roles";
#[must_use]
pub fn set_roles_of(name: &str) -> String {
    format!("Set roles of {name}")
}
pub const SAVE_ROLES: &str = "Save roles";
pub const NEW_ACCOUNT: &str = "New account";
pub const CREATE_ACCOUNT: &str = "Create account";
pub const ON_CLUSTERS: &str = "Clusters";
pub const ON_CLUSTERS_HINT: &str = "Names, separated by commas. * means all clusters.";
pub const WITH_TAGS: &str = "Tags (optional)";
pub const WITH_TAGS_HINT: &str = "Only clusters with one of these tags. Separate them with commas.";
pub const ROLE_FIRST: &str = "Choose at least one role.";
pub const NAME_FIRST: &str = "Enter a name.";
pub const NAME_RULE: &str = "1 to 64 characters: a to z, 0 to 9, dot, underscore, hyphen.";
pub const CLUSTERS_FIRST: &str = "Enter at least one cluster, or * for all clusters.";
pub const PEOPLE_BY_ACCOUNT: &str = "Give each person an account, so that the audit log shows who did what. \
    A new account comes with a one-time sign-in link. If somebody leaves, disable the account.";
pub const PEOPLE_BY_SIGN_ON: &str = "People who use single sign-on need no account here. \
    The configuration maps their groups to roles. To end a person's access at once, disable them.";
pub const ERASE_WHEN: &str = "For a request under privacy law:";
pub const ERASE: &str = "Erase a person from the audit log";

pub const TOKENS_TABLE: &str = "API tokens; times are in UTC";
pub const NO_TOKENS: &str =
    "No API tokens yet. A token gives a script access to the REST API and to quorate ctl.";
pub const EXPIRES: &str = "Expires (UTC)";
pub const LAST_USED: &str = "Last used (UTC)";
pub const REVOKED: &str = "Revoked";
pub const EXPIRED: &str = "Expired";
/// Its creator has fewer grants now, or is disabled.
pub const CUT: &str = "Creator has fewer roles";
pub const REVOKE: &str = "Revoke";
#[must_use]
pub fn revoke_token(name: &str) -> String {
    format!("Revoke {name}")
}
pub const NEW_TOKEN: &str = "New token";
pub const CREATE_TOKEN: &str = "Create token";
pub const DAYS: &str = "Valid for (days)";
pub const DAYS_DEFAULT: &str = "90";
pub const DAYS_WRONG: &str = "Enter a number of days from 1 to 3650.";

pub const SESSIONS_TABLE: &str = "Sessions; times are in UTC";
pub const COMMAND_LINE: &str = "Command line (quorate login)";
pub const THIS_SESSION: &str = "This session";
pub const FROM: &str = "Device";
pub const BEGAN: &str = "Signed in (UTC)";
pub const LAST_SEEN: &str = "Last seen (UTC)";
pub const ENDS: &str = "Expires (UTC)";
pub const END: &str = "End";
#[must_use]
pub fn end_session_of(account: &str) -> String {
    format!("End the session of {account}")
}
pub const NO_SESSIONS: &str = "No active sessions.";

pub const LINK_ONCE: &str = "One-time sign-in link";
pub const INVITATION_HINT: &str = "Copy the link now, it is not shown again. It works once, within 7 days. To revoke it, disable the account or create a new link.";
pub const LINK_ONCE_HINT: &str =
    "Copy the link now, it is not shown again. It works once, within 15 minutes.";
pub const TOKEN_ONCE: &str = "API token";
pub const TOKEN_ONCE_HINT: &str =
    "Copy the token now, it is not shown again. Keep it secret like a password.";
pub const HIDE: &str = "Done";

pub const NEEDS_ADMIN: &str = "You need the role admin on all clusters.";
pub const NEEDS_ADMIN_HINT: &str = "Administrators manage accounts and API tokens here.";
pub const SCRIPTS_NEEDED: &str = "To change anything here, enable JavaScript, or use quorate user and quorate token on the server.";

// Results of actions.
#[must_use]
pub fn session_ended(account: &str) -> String {
    format!("The session of {account} has ended.")
}
#[must_use]
pub fn account_set(name: &str, disabled: bool) -> String {
    if disabled {
        format!("{name} is disabled and signed out.")
    } else {
        format!("{name} is enabled.")
    }
}
#[must_use]
pub fn roles_set(name: &str) -> String {
    format!("The roles of {name} are saved.")
}
#[must_use]
pub fn token_revoked(name: &str) -> String {
    format!("The token {name} is revoked.")
}

#[cfg(test)]
mod tests {
    use quorate_model::ClusterSelector;

    use super::*;

    #[test]
    fn grants_form_part_of_a_sentence() {
        let some = Grant {
            role: AccessRole::Operator,
            selector: ClusterSelector::new(&["a", "b"], &["eu"]),
        };
        assert_eq!(
            grants(&[some, Grant::everywhere(AccessRole::Viewer)]),
            "operator on a, b tagged eu; viewer on all clusters"
        );
        assert_eq!(grants(&[]), "no role");
    }

    #[test]
    fn sentence_names_the_roles_of_the_user() {
        let own = [AccessRole::Admin, AccessRole::Approver].map(Grant::everywhere);
        assert_eq!(
            sentence(&own[..1]),
            "You have the role admin on all clusters."
        );
        assert_eq!(
            sentence(&own),
            "You have these roles: admin on all clusters; approver on all clusters."
        );
        assert!(sentence(&[]).starts_with("You have no role"));
    }
}
