//! Hosts: their outage, whether they may stop, and the commands of their jobs.

use quorate_deployments::quoted;
use quorate_model::{
    HostOutageCause, NextStep,
    figures::{duration, listed},
};

use super::command::{argument, with_placeholder, with_reason};

const NEW_HOST: &str = "NEW_HOST";

pub(crate) const LEADER_REACHES_IT: &str = "A leader can still reach it.";
pub(crate) const NEEDS_KEYS: &str = "needs unseal keys";
pub(crate) const HAS_WARNINGS: &str = "with warnings";
pub(crate) const IS_LOCAL: &str = "Its members have only loopback addresses, which name no machine. Use the page of each cluster.";
pub(crate) const IS_UNKNOWN_POD: &str =
    "It is a pod without a known StatefulSet. Use the page of its cluster.";
pub const SSH_CANNOT_REACH: &str =
    "It is down, so ssh cannot reach it. Check its power and its network.";

pub(crate) fn outage(host: &str, cause: HostOutageCause, lasted_ms: u64) -> String {
    match cause {
        HostOutageCause::Down => format!("{host} has been down for {}.", duration(lasted_ms)),
        HostOutageCause::Unreachable => format!("Host {host} is unreachable."),
        HostOutageCause::MembersSilent => format!("No member on {host} responds."),
    }
}

/// For the activity of one cluster, whose readers may not see the others.
#[must_use]
pub fn outage_of_member(member: &str) -> String {
    format!("{member} is unreachable.")
}

/// The clusters, followed by the words for one or for many.
fn about(clusters: &[&str], one: &str, many: &str) -> String {
    match clusters {
        [cluster] => format!("{cluster} {one}"),
        [_, _] | [_, _, _] => format!("{} {many}", listed(clusters)),
        _ => format!("{} clusters {many}", clusters.len()),
    }
}

/// `tolerates` is negative without a quorum, and `None` if it is unknown.
pub(crate) fn consequence(clusters: &[&str], tolerates: Option<i64>) -> String {
    let tolerate = about(clusters, "tolerates", "tolerate");
    match tolerates {
        None => about(clusters, "is affected.", "are affected."),
        Some(..0) => about(clusters, "has no quorum.", "have no quorum."),
        Some(0) => format!("{tolerate} no more failures."),
        Some(1) => format!("{tolerate} 1 more failure."),
        Some(failures) => format!("{tolerate} {failures} more failures."),
    }
}

pub(crate) fn needed_by(clusters: &[&str]) -> String {
    about(clusters, "needs it", "need it")
}

pub(crate) fn bring_back(host: &str, cause: HostOutageCause, members: &[String]) -> NextStep {
    let members = match members.len() {
        ..=3 => listed(members),
        count => format!("{count} members"),
    };
    NextStep::manual(match cause {
        HostOutageCause::Down => {
            format!("Check the power and the network of {host}, which runs {members}.")
        }
        HostOutageCause::Unreachable => format!(
            "Check that {host} is on, and that Quorate can connect to it. It runs {members}."
        ),
        HostOutageCause::MembersSilent => {
            format!("Check the services of {members} on {host}, and start those that have stopped.")
        }
    })
}

pub(crate) fn replace_if_gone(command: String) -> NextStep {
    NextStep::command("If it is gone for good, replace it.", command)
}

pub(crate) fn has_several_members(cluster: &str) -> String {
    format!("{cluster} has several members there. Replace each on the page of that cluster.")
}

pub(crate) fn lacks_quorum(cluster: &str) -> String {
    format!("{cluster} has no confirmed quorum. Resolve that first.")
}

pub(crate) fn is_read_only(cluster: &str) -> String {
    format!("{cluster} is in read-only mode.")
}

pub(crate) fn reboot_command(host: &str) -> String {
    with_placeholder(&["reboot", argument(host)])
}

pub(crate) fn restart_pod_command(cluster: &str, namespace: &str, pod: &str) -> String {
    let guard = with_placeholder(&[
        "maintenance",
        "run",
        cluster,
        pod,
        "--for",
        "30m",
        "--expect",
        "restart",
    ]);
    format!(
        "{guard} -- kubectl -n {} delete pod {}",
        quoted(namespace),
        quoted(pod)
    )
}

pub(crate) fn replace_pod_command(cluster: &str, pod: &str) -> String {
    with_placeholder(&["replace", cluster, pod, "--run"])
}

pub(crate) fn replace_command(names: &[&str], can_run: bool) -> String {
    let mut words = vec!["replace"];
    for name in names {
        words.extend(["--host", argument(name)]);
    }
    words.extend(["--with", NEW_HOST, if can_run { "--run" } else { "--wait" }]);
    with_placeholder(&words)
}

/// The command of a job with what the user has typed. An empty value keeps its placeholder.
#[must_use]
pub fn filled_command(command: &str, new_host: &str, reason: &str) -> String {
    let (own, guarded) = command.split_at(command.rfind(" -- kubectl ").unwrap_or(command.len()));
    let own = match new_host.trim() {
        "" => own.to_owned(),
        host => own.replace(
            &format!(" --with {NEW_HOST} "),
            &format!(" --with {} ", quoted(argument(host))),
        ),
    };
    format!("{}{guarded}", with_reason(&own, reason, ""))
}
