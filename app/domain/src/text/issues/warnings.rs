//! Issues that warn before something fails.

use quorate_model::{Goal, Kind, NextStep, Statement, Timestamp};

use super::say;
use crate::text::{duration, listed, of_backend};

const HOUR_MS: u64 = 3_600_000;

/// `left_ms`: the remaining lifetime of the certificate that expires first; 0 if it has expired.
#[must_use]
pub fn certificate_expires(names: &[&str], left_ms: u64) -> Statement {
    certificates_expire("of", names, left_ms)
}

/// The same for the certificates that members show to each other.
#[must_use]
pub fn peer_certificate_expires(names: &[&str], left_ms: u64) -> Statement {
    let statement = certificates_expire("on the peer port of", names, left_ms);
    if left_ms > 0 {
        return statement;
    }
    say(
        statement.text,
        "Install a new certificate before you restart any member. etcd reads it without a restart.",
    )
}

fn certificates_expire(port: &str, names: &[&str], left_ms: u64) -> Statement {
    let (noun, verb, have) = match names.len() {
        1 => ("certificate", "expires", "has"),
        _ => ("certificates", "expire", "have"),
    };
    let names = listed(names);
    if left_ms == 0 {
        return say(
            format!("The TLS {noun} {port} {names} {have} expired. New connections fail."),
            "Install a new certificate, then reload or restart the process.",
        );
    }
    say(
        format!("The TLS {noun} {port} {names} {verb} in {}.", days(left_ms)),
        "Install a new certificate before then, and reload or restart the process.",
    )
}

/// `left_ms`: 0 if it has expired.
#[must_use]
pub fn client_certificate_expires(left_ms: u64) -> Statement {
    let step = "Write a new certificate and key to cert_file and key_file. Quorate loads them within seconds.";
    match left_ms {
        0 => say("Quorate's client certificate has expired.", step),
        _ => say(
            format!("Quorate's client certificate expires in {}.", days(left_ms)),
            step,
        ),
    }
}

/// A long time to the hour is noise.
fn days(milliseconds: u64) -> String {
    match milliseconds / (24 * HOUR_MS) {
        0 | 1 => duration(milliseconds),
        days => format!("{days} days"),
    }
}

/// `percent`: size of the largest store, of its quota.
#[must_use]
pub fn store_nearly_full(name: &str, percent: u64, next_steps: Vec<NextStep>) -> Statement {
    Statement::new(
        format!(
            "The store of {name} uses {percent} % of its quota. At 100 %, the cluster rejects writes."
        ),
        next_steps,
    )
}

/// `offset_ms`: its clock minus that of the others.
#[must_use]
pub fn clock_skew(name: &str, offset_ms: i64) -> Statement {
    let direction = if offset_ms > 0 { "ahead" } else { "behind" };
    say(
        format!(
            "The clock of {name} is {} {direction}.",
            duration(offset_ms.unsigned_abs() / 1_000 * 1_000)
        ),
        "Synchronize its clock, for example with chrony. Tokens, leases and certificates depend on it.",
    )
}

/// The members agree with each other, so Quorate's clock is wrong.
#[must_use]
pub fn own_clock_skew(offset_ms: i64) -> Statement {
    let direction = if offset_ms > 0 { "behind" } else { "ahead of" };
    say(
        format!(
            "Quorate's clock is {} {direction} the members' clocks.",
            duration(offset_ms.unsigned_abs() / 1_000 * 1_000)
        ),
        "Synchronize the clock of the machine that runs Quorate, for example with chrony.",
    )
}

#[must_use]
pub fn data_differs(names: &[&str], next_steps: Vec<NextStep>) -> Statement {
    let verb = if names.len() == 1 {
        "differs"
    } else {
        "differ"
    };
    Statement::new(
        format!(
            "The data of {} {verb} from the other members at the same applied index.",
            listed(names)
        ),
        next_steps,
    )
}

/// `versions`: each version with the members that run it.
#[must_use]
pub fn versions_differ(versions: &[(String, Vec<&str>)]) -> Statement {
    let running: Vec<String> = versions
        .iter()
        .map(|(version, names)| {
            let verb = if names.len() == 1 { "runs" } else { "run" };
            format!("{} {verb} {version}", listed(names))
        })
        .collect();
    say(
        format!("Members run different versions: {}.", running.join("; ")),
        "Finish the upgrade.",
    )
}

/// `within_ms`: the time in which the leader changed `changes` times.
#[must_use]
pub fn leadership_unstable(changes: usize, within_ms: u64) -> Statement {
    let minutes = within_ms.div_ceil(60_000).max(1);
    let unit = if minutes == 1 { "minute" } else { "minutes" };
    say(
        format!("Leadership is unstable: {changes} leader changes in {minutes} {unit}."),
        "Check the leaders for slow disks and high CPU load, and the network between the members for packet loss.",
    )
}

#[must_use]
pub fn member_flapping(name: &str, restarts: usize) -> Statement {
    say(
        format!("{name} keeps restarting: {restarts} times in ten minutes."),
        &format!(
            "Find the cause in the log of {name}, such as a failing health probe or a memory limit."
        ),
    )
}

/// The backend removes a member that does not answer.
#[must_use]
pub fn removal_scheduled(name: &str, in_ms: u64) -> Statement {
    say(
        format!(
            "Autopilot will remove {name} in {}, because it does not respond.",
            duration(in_ms)
        ),
        &format!("Start {name} before then, or disable cleanup_dead_servers."),
    )
}

#[must_use]
pub fn removed_automatically(name: &str, at: Timestamp) -> Statement {
    say(
        format!(
            "Autopilot removed {name} at {}, because it did not respond.",
            at.in_words()
        ),
        &format!("To add {name} again, empty its data directory and let it join."),
    )
}

#[must_use]
pub fn local_raft_address(name: &str, address: &str, next_steps: Vec<NextStep>) -> Statement {
    Statement::new(
        format!("The Raft address of {name} ({address}) can only be reached from its own machine."),
        next_steps,
    )
}

#[must_use]
pub fn downgrade_enabled(kind: Kind, version: &str, is_ready: bool) -> Statement {
    let complete = if is_ready {
        NextStep {
            plan: Some(Goal::restart(Some(version.to_owned()))),
            ..NextStep::manual(format!(
                "To complete it, restart each member with {version}."
            ))
        }
    } else {
        NextStep::manual("Wait until all members have converted their data.")
    };
    let cancel = NextStep {
        command: of_backend(kind).downgrade_command(None),
        ..NextStep::manual("To keep the present version, cancel the downgrade.")
    };
    Statement::new(
        format!(
            "A downgrade to {version} is enabled. The cluster uses no features of newer versions."
        ),
        vec![complete, cancel],
    )
}
