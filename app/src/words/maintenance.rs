//! Text for maintenance: its dialog, its banner and its list.

use quorate_model::{Expect, Maintenance, MaintenanceState, Timestamp};

use super::figures::{ago, count};

pub const MAINTENANCE: &str = "Maintenance";

// The dialog.
pub const TITLE: &str = "Start maintenance";
pub const TARGET: &str = "What to stop";
pub const WORK: &str = "Kind of work";
pub const CLUSTERS: &str = "Affected clusters";
pub const READY: &str = "Ready";
pub const NOT_NOW: &str = "Not now";
pub const NEVER: &str = "Not possible";
pub const DURATION: &str = "Expected duration";
/// In milliseconds; the first one is the default.
pub const DURATIONS: [u64; 5] = [1_800_000, 3_600_000, 14_400_000, 86_400_000, 604_800_000];
pub const MEANS: &str = "No notifications about these members for this duration. End the maintenance when your work is done.";
pub const FORCE: &str = "Ignore the checks. A cluster may lose its quorum.";
pub const START: &str = "Start";
pub const START_WHEN_SAFE: &str = "Start when safe";
pub const START_BY_FORCE: &str = "Force start";
pub const TITLE_READ_ONLY: &str = "Check before a stop";
pub const DRY_RUN: &str = "Dry run";
pub const WHY_DRY_RUN: &str = "Testing the remaining voters. This can take half a minute.";
pub const WHY_ROLE: &str = "You need the role maintainer, operator or admin.";
pub const WHY_FINAL: &str = "Waiting cannot help. An administrator can force it.";

#[must_use]
pub const fn work(expect: Expect) -> &'static str {
    match expect {
        Expect::Reboot => "Reboot the machine",
        Expect::Restart => "Restart the process",
        Expect::Nothing => "Other work",
    }
}

#[must_use]
pub fn member(name: &str) -> String {
    format!("Member {name}")
}

#[must_use]
pub fn zone(name: &str) -> String {
    format!("Zone {name}")
}

#[must_use]
pub fn host(name: &str) -> String {
    format!("Host {name}, in all clusters")
}

/// "3 members in 3 clusters · based on the status from 0.3 s ago"
#[must_use]
pub fn basis(members: usize, clusters: usize, age_ms: u64) -> String {
    let members = count(
        u64::try_from(members).unwrap_or_default(),
        "member",
        "members",
    );
    let clusters = count(
        u64::try_from(clusters).unwrap_or_default(),
        "cluster",
        "clusters",
    );
    format!(
        "{members} in {clusters} · based on the status from {}",
        ago(age_ms)
    )
}

// The banner and the list.
pub const END: &str = "End maintenance";
pub const CANCEL: &str = "Cancel request";
pub const CONFIRM: &str = "Confirm that no restart or reboot is pending";
pub const NOT_ENDED: &str = "The maintenance was not ended";
pub const NOT_STARTED: &str = "The maintenance was not started.";
pub const END_BY_FORCE: &str = "Force end";
pub const FORCE_EFFECT: &str = "Quorate no longer waits for these members, so the next maintenance may start before they have restarted.";
pub const UNTIL: &str = "Until (UTC)";

#[must_use]
pub const fn state(state: MaintenanceState) -> &'static str {
    match state {
        MaintenanceState::Waiting => "Waiting",
        MaintenanceState::Active => "Active",
        MaintenanceState::Ending => "Ending",
        MaintenanceState::Overdue => "Overdue",
        MaintenanceState::Ended => "Ended",
    }
}

/// The first sentence of a banner.
#[must_use]
pub fn headline(maintenance: &Maintenance) -> String {
    let title = &maintenance.title;
    match maintenance.state {
        MaintenanceState::Waiting => format!("Do not stop {title} yet."),
        MaintenanceState::Active => format!("In maintenance: {title}."),
        MaintenanceState::Ending => format!("The maintenance of {title} is ending."),
        MaintenanceState::Overdue => format!("The maintenance of {title} is overdue."),
        MaintenanceState::Ended => format!("The maintenance of {title} has ended."),
    }
}

/// What happens next, in the states where the headline leaves that open.
#[must_use]
pub const fn outlook(state: MaintenanceState) -> Option<&'static str> {
    match state {
        MaintenanceState::Waiting => Some("The maintenance starts by itself when it is safe."),
        MaintenanceState::Overdue => Some("Its members count as stopped until it has ended."),
        MaintenanceState::Active => Some("It counts as stopped until the maintenance ends."),
        MaintenanceState::Ending | MaintenanceState::Ended => None,
    }
}

/// A text of the server without its advice for the command line: the pages have controls for that.
#[must_use]
pub fn without_commands(text: &str) -> String {
    match text.split_once(": quorate ctl ") {
        Some((before, _)) => format!("{before}."),
        None => text.replace(" An administrator can accept the outage with --force.", ""),
    }
}

/// The last line of a banner's details.
#[must_use]
pub fn requested(maintenance: &Maintenance) -> String {
    let by = &maintenance.requested_by.name;
    let request = &maintenance.request;
    let verb = if request.force { "forced" } else { "requested" };
    who_and_why(
        &format!("{verb} by {by}"),
        &request.reason,
        maintenance.until,
    )
}

/// "Kernel update · operator-1 · until 2026-11-21 14:02:52 UTC"
#[must_use]
pub fn who_and_why(by: &str, reason: &str, until: Option<Timestamp>) -> String {
    match until {
        Some(until) => format!("{reason} · {by} · until {}", until.in_words()),
        None => format!("{reason} · {by}"),
    }
}

/// Why a maintenance was not ended, by the problem's code.
#[must_use]
pub fn problem(code: &str) -> &'static str {
    match code {
        "not-allowed" => {
            "The maintenance was not ended. You need the role maintainer, operator or admin on all its clusters."
        }
        "audit-unavailable" => {
            "The maintenance was not ended, because the audit log rejects writes."
        }
        _ => "The maintenance was not ended. Reload the page, then try again.",
    }
}

#[cfg(test)]
mod tests {
    use quorate_domain::text::waits_for_restart;

    use super::without_commands;

    #[test]
    fn pages_omit_the_command_that_confirms() {
        assert_eq!(
            without_commands(&waits_for_restart("n1", "0193-m")),
            "n1 has not restarted yet. If no restart is pending, confirm that."
        );
    }
}
