//! The labels of the page: titles, buttons, column heads, and number formats.
//!
//! Sentences about a cluster are in `quorate_domain::text`.

pub use quorate_domain::text::{role, verb};
use quorate_model::{AccessRole, AuthMethod, Readiness, Reads};

use crate::live::Outage;

pub mod access;
#[cfg(feature = "ssr")]
pub mod acknowledgement;
pub mod actions;
pub mod activity;
pub mod approval;
pub mod audit;
pub mod audit_fields;
pub mod changes;
pub mod cluster;
pub mod device;
#[cfg(feature = "ssr")]
pub mod erasure;
pub mod figures;
pub mod first_cluster;
pub mod fleet;
pub mod groups;
pub mod hosts;
pub mod issues;
#[cfg(feature = "ssr")]
pub mod login;
pub mod maintenance;
pub mod member;
#[cfg(feature = "ssr")]
pub mod notifications;
#[cfg(feature = "ssr")]
pub mod one_time_link;
pub mod palette;
pub mod plans;
pub mod readiness;
#[cfg(feature = "ssr")]
pub mod recovery;
pub mod ring;
#[cfg(feature = "ssr")]
pub mod search;
pub mod snapshots;
#[cfg(feature = "ssr")]
pub mod step_up;

pub const PRODUCT: &str = "Quorate";
pub const DESCRIPTION: &str = "One console for every Raft cluster.";

pub const FLEET: &str = "Fleet";
pub const HOSTS: &str = "Hosts";
pub const ISSUES: &str = "Issues";
pub const CHANGES: &str = "Changes";
pub const GUIDE: &str = "Recovery guide";
pub const SHOW_SCRIPT: &str = "Show the script";
pub const DETAILS: &str = "Details";
pub const OPEN_GUIDE: &str = "Open the recovery guide";
pub const BACK: &str = "Back";
pub const BACK_TO_ISSUES: &str = "Back to the issues";
pub const CHANGE: &str = "Change";
pub const PLAN: &str = "Plan";
pub const SNAPSHOTS: &str = "Snapshots";
pub const ACTIVITY: &str = "Activity";
pub const AUDIT: &str = "Audit";
pub const AUDIT_ENTRY: &str = "Audit entry";
pub const ACCESS: &str = "Access";
pub const SIGN_IN: &str = "Sign in";
pub const SIGN_OUT: &str = "Sign out";

pub const SKIP_TO_CONTENT: &str = "Skip to content";
pub const SIDEBAR: &str = "Sidebar";
pub const MAIN_NAVIGATION: &str = "Main";
pub const BREADCRUMBS: &str = "Breadcrumbs";
pub const THEME: &str = "Theme";
pub const SHORTCUTS: &str = "Shortcuts (? lists them)";
pub const THEME_SYSTEM: &str = "System";
pub const THEME_LIGHT: &str = "Light";
pub const THEME_DARK: &str = "Dark";

pub const RELOAD: &str = "Reload";
pub const LIVE: &str = "Live";
pub const RECONNECTING: &str = "Reconnecting";
pub const CONNECTING: &str = "Connecting";
pub const SIGNED_OUT: &str = "Signed out";
pub const SIGN_IN_AGAIN: &str = "Sign in again";
pub const LOADING: &str = "Loading";

pub const PART_MISSING: &str = "This part of the page could not be loaded";
pub const PART_MISSING_HINT: &str =
    "Quorate was updated, or it cannot be reached. Nothing was lost. Reload the page.";
pub const NOT_STARTED: &str = "This page could not be loaded completely, so it does not update, and some buttons do not work.";
pub const CLICK_WAITS: &str = "The page is still loading. Your click follows in a moment.";
pub const PRESS_AGAIN: &str =
    "The page was still loading, so nothing happened. Press the button again.";
pub const CLICK_FAILED: &str = "This button could not be loaded. Reload the page.";
pub const UPGRADED: &str = "Quorate was updated. Reload this page.";

pub const NOT_FOUND: &str = "Page not found";
pub const NOT_FOUND_HINT: &str = "The address is wrong, or the item no longer exists.";
pub const TO_FLEET: &str = "Go to the fleet";
pub const REQUEST: &str = "Request ID";

/// For reasons in the audit log: three characters that are not blanks.
#[cfg(feature = "ssr")]
pub const REASON_PATTERN: &str = r".*\S.*\S.*\S.*";
#[cfg(feature = "ssr")]
pub const REASON_LEAST: &str = "At least 3 characters";

/// Makes a sentence: "the cluster is not there" becomes "The cluster is not there."
#[must_use]
pub fn sentence(title: &str) -> String {
    // Text that ends with a full stop is already a sentence, and may begin with a name.
    if title.ends_with(['.', '?']) {
        return title.to_owned();
    }
    let mut letters = title.chars();
    let first = letters.next().into_iter().flat_map(char::to_uppercase);
    first.chain(letters).chain(['.']).collect()
}

/// The status in the top line, and the notice below it.
#[must_use]
pub const fn outage(outage: Outage) -> (&'static str, &'static str) {
    match outage {
        Outage::Unreachable => (
            "Quorate unreachable",
            "Quorate does not respond: check its service and your connection.",
        ),
        Outage::DatabaseDown => (
            "Database unavailable",
            "Quorate is running, but cannot use its database: check PostgreSQL.",
        ),
        Outage::Standby => (
            "Quorate on standby",
            "This instance of Quorate is a standby: open the active one, or wait for a takeover.",
        ),
        Outage::NotReady => (
            "Quorate not ready",
            "The proxy finds no ready instance of Quorate: check the service and its database.",
        ),
    }
}

/// What an outage means for the open page.
#[must_use]
pub fn frozen_at(clock: &str) -> String {
    format!("This page shows the state of {clock} UTC, and reconnects by itself.")
}

/// "As of 14:02:52 UTC"
#[must_use]
pub fn as_of(clock: &str) -> String {
    format!("As of {clock} UTC")
}

/// "Quorate unreachable, updated 41 s ago"; without an age, the data is current.
#[must_use]
pub fn live_status(status: &str, age: Option<String>) -> String {
    match age {
        Some(age) => format!("{status}, updated {age}"),
        None => status.to_owned(),
    }
}

pub const LEADER: &str = "leader";

pub const IN_MAINTENANCE: &str = "In maintenance";

#[must_use]
pub const fn readiness(readiness: Readiness) -> &'static str {
    match readiness {
        Readiness::Unknown => "unknown",
        Readiness::Starting => "starting",
        Readiness::NoLeader => "no leader",
        Readiness::CatchingUp => "catching up",
        Readiness::Ready => "ready",
    }
}

#[must_use]
pub const fn reads(reads: Reads) -> &'static str {
    match reads {
        Reads::None => "none",
        Reads::Stale => "stale reads",
        Reads::BoundedStaleness => "reads with bounded staleness",
        Reads::Linearizable => "linearizable reads",
    }
}

#[must_use]
pub fn access_role(access_role: AccessRole) -> &'static str {
    access_role.as_str()
}

/// Shown on every page while somebody is signed in through the emergency socket, and under Issues
/// afterwards.
#[cfg(feature = "ssr")]
#[must_use]
pub fn emergency(open: bool, by: &str, at: quorate_model::Timestamp, reason: &str) -> String {
    let at = format!("{} {} UTC", at.day(), at.clock());
    if open {
        format!(
            "Emergency access is open: {by} signed in through the local socket at {at}. Reason: {reason}"
        )
    } else {
        format!("Emergency access was used by {by} at {at}. Reason: {reason}")
    }
}

/// The authentication method, under the user's name.
#[must_use]
pub const fn means(means: AuthMethod) -> &'static str {
    match means {
        AuthMethod::Password => "Password",
        AuthMethod::SignInLink => "One-time link",
        AuthMethod::Token => "API token",
        AuthMethod::TrustedHeader => "Unsigned identity header",
        AuthMethod::JwtHeader => "Sign-on proxy",
        AuthMethod::Oidc => "OpenID Connect",
        AuthMethod::BreakGlass => "Emergency access (local socket)",
        AuthMethod::CommandLine => "Command line",
        AuthMethod::Console => "Quorate",
        AuthMethod::Policy => "Cluster policy",
        AuthMethod::Nobody => "Not identified",
    }
}
