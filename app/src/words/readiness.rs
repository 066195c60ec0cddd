//! Text for the readiness of a cluster.

use std::collections::BTreeMap;

use quorate_model::{ClusterReadiness, Installation, ReadinessState};

use super::figures;

pub const READINESS: &str = "Readiness";
pub const READY: &str = "Ready";
pub const CHECK: &str = "Check";
pub const CHECK_AGAIN: &str = "Check again";
pub const PRINT_RUNBOOK: &str = "Print runbook";
pub const IF_IT_HAPPENED: &str = "If it happened now";
pub const SHOW_FIX: &str = "Show the fix";
pub const INSTALLATION: &str = "Installation";
pub const INSPECT_COMMAND: &str = "Command that inspects the members";
pub const NOT_INSPECTED: &str =
    "Not inspected yet. This command reads how each member is installed:";

#[must_use]
pub fn title(cluster: &str) -> String {
    format!("{READINESS} of {cluster}")
}

#[must_use]
pub fn facts(readiness: &ClusterReadiness) -> String {
    let clock = readiness.checked_at.clock();
    format!("{} ready · checked {clock} UTC", readiness.score())
}

/// The mark of a line, and its meaning.
#[must_use]
pub const fn state(state: ReadinessState) -> (&'static str, &'static str) {
    match state {
        ReadinessState::Ready => ("✓", READY),
        ReadinessState::Missing => ("!", "Missing"),
        ReadinessState::Unknown => ("?", "Unknown"),
        ReadinessState::NotApplicable => ("–", "Not applicable"),
    }
}

#[must_use]
pub fn same_step(line: &str) -> String {
    format!("Follow the step under “{line}”.")
}

#[must_use]
pub fn inspected(age_ms: u64) -> String {
    format!("inspected {}", figures::ago(age_ms))
}

#[must_use]
pub fn inspect_command(cluster: &str) -> String {
    format!("quorate ctl inspect {cluster}")
}

/// Each label with its value. If the hosts differ, each value names its hosts.
#[must_use]
pub fn installation_facts(all: &[Installation]) -> Vec<(&'static str, String)> {
    let fact = |value_of: fn(&Installation) -> &str| {
        let mut hosts: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for installation in all {
            let same = hosts.entry(value_of(installation)).or_default();
            same.push(&installation.host);
        }
        let is_shared = hosts.len() == 1;
        let values = hosts.into_iter().map(|(value, hosts)| {
            if is_shared {
                value.to_owned()
            } else {
                format!("{value} on {}", hosts.join(", "))
            }
        });
        values.collect::<Vec<_>>().join("; ")
    };
    let hosts: Vec<&str> = all.iter().map(|found| found.host.as_str()).collect();
    vec![
        ("Service", fact(|found| found.unit.as_str())),
        ("User", fact(|found| found.user.as_str())),
        ("Data", fact(|found| found.data_dir.as_str())),
        ("Joins", fact(joins)),
        ("Hosts", hosts.join(", ")),
    ]
}

const fn joins(installation: &Installation) -> &'static str {
    if installation.joins_by_itself {
        "by itself (retry_join)"
    } else {
        "when it is added"
    }
}
