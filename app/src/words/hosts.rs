//! The list of hosts, and the page of one.

use quorate_model::{
    HostAnswer, HostList, HostOutageCause, HostRow, HostedMember,
    figures::{duration, listed},
};

pub const HOST: &str = "Host";
pub const ZONE: &str = "Zone";
pub const MEMBERS: &str = "Members";
pub const MEMBER: &str = "Member";
pub const CLUSTER: &str = "Cluster";
pub const STATE: &str = "State";
pub const MAY_STOP: &str = "May it stop?";
pub const ACTIONS: &str = "Actions";
pub const FILTER: &str = "Filter by name, zone, cluster";
pub const NONE_MATCH: &str = "No host matches the filter.";
pub const SHOW_ALL: &str = "Show all hosts";
pub const NO_MEMBERS: &str = "Quorate has not read the members of any cluster yet.";
pub const NO_MEMBERS_HINT: &str =
    "Hosts come from the addresses of members. The issues show why there are none.";
pub const OPEN_HOST: &str = "Open host";
pub const MAINTENANCE: &str = "Maintenance";
pub const END_MAINTENANCE: &str = "End maintenance";
pub const REBOOT: &str = "Reboot";
pub const RESTART: &str = "Restart";
pub const REPLACE: &str = "Replace";
pub const REPLACE_HOST: &str = "Replace host";
pub const REPLACE_POD: &str = "Replace pod";
pub const NEW_HOST: &str = "New host";
pub const NOT_A_HOST: &str = "Enter one name or IP address, without a scheme or a port.";
pub const REVIEW_PLAN: &str = "Review plan";
pub const REVIEW_PLANS: &str = "Review plans";
pub const HAS_PLAN: &str = "A plan for this member is open.";
pub const PLANS: &str = "Plans";
pub const COMMAND: &str = "Command";
pub const REBOOT_HINT: &str = "Run this on another machine, with ssh access to the host. It waits until the stop is safe, reboots, and waits for the members.";
pub const RESTART_HINT: &str = "Run this where kubectl reaches the pod. It waits until the stop is safe. To reboot the pod's node, drain the node first.";
pub const REPLACE_HINT: &str = "This command starts one plan for each cluster, and follows them. Ports and schemes stay the same.";
pub const REPLACE_POD_HINT: &str =
    "Run this where kubectl reaches the pod. Its data is moved aside, and it joins again.";

/// Only a complete list knows how many hosts may stop.
#[must_use]
pub fn list_sentence(counts: &HostList, rows: &[HostRow]) -> (String, String) {
    let up = match (counts.up, counts.total) {
        (_, 0) => return ("No hosts yet.".to_owned(), String::new()),
        (1, 1) => "The only host is up.".to_owned(),
        (0, _) => "No member responds on any host.".to_owned(),
        (up, total) if up == total => format!("All {total} hosts are up."),
        (1, total) => format!("1 of {total} hosts is up."),
        (up, total) => format!("{up} of {total} hosts are up."),
    };
    let count = |answer: HostAnswer| rows.iter().filter(|row| row.answer == answer).count();
    let rest = match count(HostAnswer::Yes) {
        _ if rows.len() < counts.total || count(HostAnswer::Checking) > 0 => String::new(),
        0 if count(HostAnswer::Unknown) > 0 => String::new(),
        0 if count(HostAnswer::InMaintenance) > 0 => "No further host may stop now.".to_owned(),
        0 if counts.total == 1 => "It may not stop.".to_owned(),
        0 => "None may stop now.".to_owned(),
        1 => "One may stop now.".to_owned(),
        free => format!("Any one of {free} may stop now."),
    };
    (up, rest)
}

#[must_use]
pub fn host_sentence(row: &HostRow) -> (String, String) {
    let first = match row.answer {
        HostAnswer::Yes => "May stop now.",
        HostAnswer::NotNow => "May not stop now.",
        HostAnswer::No => "May not stop.",
        HostAnswer::Unknown => "Stopping it may not be safe.",
        HostAnswer::Checking => "Checking whether it may stop.",
        HostAnswer::InMaintenance => "In maintenance.",
        HostAnswer::Outage(_) => "No response.",
    };
    let host = &row.summary;
    let mut rest = format!("Part of {}", clusters(&host.members));
    rest.extend(host.zone.iter().map(|zone| format!(", in zone {zone}")));
    if !host.aliases.is_empty() {
        rest = format!("{rest}. Also known as {}", listed(&host.aliases));
    }
    (first.to_owned(), format!("{rest}."))
}

/// `members` are sorted by cluster.
#[must_use]
pub fn clusters(members: &[HostedMember]) -> String {
    let mut names: Vec<&str> = members
        .iter()
        .map(|member| member.cluster.as_str())
        .collect();
    names.dedup();
    match names.len() {
        ..=3 => listed(&names),
        count => format!("{count} clusters"),
    }
}

#[must_use]
pub const fn answer(answer: HostAnswer) -> &'static str {
    match answer {
        HostAnswer::Yes => "Yes",
        HostAnswer::NotNow => "Not now",
        HostAnswer::No => "No",
        HostAnswer::Unknown => "Unknown",
        HostAnswer::Checking => "Checking",
        HostAnswer::InMaintenance => super::IN_MAINTENANCE,
        HostAnswer::Outage(HostOutageCause::Down) => "Down",
        HostAnswer::Outage(HostOutageCause::Unreachable) => "Unreachable",
        HostAnswer::Outage(HostOutageCause::MembersSilent) => "No member responds",
    }
}

#[must_use]
pub fn lasts(milliseconds: u64) -> String {
    format!("for {}", duration(milliseconds))
}

#[must_use]
pub fn when_safe(verb: &str) -> String {
    format!("{verb} when safe")
}

#[must_use]
pub fn more_members(count: usize) -> String {
    format!("and {count} more")
}

#[must_use]
pub fn first_of(shown: usize, matching: usize) -> String {
    format!("These are the first {shown} of {matching} hosts. Use the filter to find another one.")
}

#[must_use]
pub fn plan_preview(title: &str, steps: usize) -> String {
    format!("{title}: {steps} steps.")
}

#[must_use]
pub fn installation_of(cluster: &str) -> String {
    format!("Installation of {cluster}")
}
