//! What is wrong with one member.

use quorate_model::{Blockage, Kind, NextStep, PeerAddress, Statement, Unseal, UnsealProgress};

use super::{check_auto_unseal, say, unseal, unseal_to_migrate};
use crate::text::{CommandEndpoint, duration, entries, grouped, listed, of_backend};

/// A member that does not answer.
#[derive(Clone, Copy, Debug)]
pub struct Absence<'a> {
    pub name: &'a str,
    pub silent_ms: u64,
    /// It has answered before.
    pub has_answered: bool,
    /// Refused, unreachable, or no answer in time.
    pub why: &'a str,
    /// The leader still replicates to it.
    pub has_leader_contact: bool,
    /// Its zone, and how many of the zone's voters still answer.
    pub zone: Option<&'a (&'a str, u64)>,
}

#[must_use]
pub fn member_unreachable(absence: &Absence<'_>, next_steps: Vec<NextStep>) -> Statement {
    let Absence {
        name,
        silent_ms,
        has_answered,
        why,
        has_leader_contact,
        zone,
    } = absence;
    let mut text = if *has_answered {
        let silent = duration(*silent_ms);
        format!("{name} is unreachable. No response for {silent}")
    } else {
        format!("{name} is unreachable. No response yet")
    };
    if why.is_empty() {
        text.push('.');
    } else {
        text.push_str(&format!(": {why}."));
    }
    if *has_leader_contact {
        text.push_str(" The leader can still reach it.");
    }
    match zone {
        Some((zone, 0)) => text.push_str(&format!(" Zone {zone} has no voter left.")),
        Some((zone, 1)) => text.push_str(&format!(" Zone {zone} has one voter left.")),
        _ => {}
    }
    Statement::new(text, next_steps)
}

/// What to do about a learner that does not answer.
#[must_use]
pub fn check_learner(name: &str) -> String {
    format!("Check the process of {name}. As a learner, it does not count towards the majority.")
}

#[must_use]
pub fn member_sealed(names: &[&str], next_steps: Vec<NextStep>) -> Statement {
    let text = match names {
        [name] => format!("{name} is sealed and does not replicate."),
        _ => format!("{} are sealed.", listed(names)),
    };
    Statement::new(text, next_steps)
}

/// The step that fits what a sealed node waits for, in issues and in plans.
#[must_use]
pub fn unseal_step(
    kind: Kind,
    name: &str,
    node: Option<CommandEndpoint<'_>>,
    waits_for: Option<Unseal>,
) -> NextStep {
    let (text, migrates) = match waits_for {
        Some(Unseal::Automatic) => return NextStep::manual(check_auto_unseal(name)),
        Some(Unseal::Migration) => (unseal_to_migrate(name), true),
        Some(Unseal::Keys(progress)) => (unseal(name, Some(progress)), false),
        None => (unseal(name, None), false),
    };
    NextStep {
        command: node.and_then(|node| of_backend(kind).unseal_command(node, migrates)),
        ..NextStep::manual(text)
    }
}

#[must_use]
pub fn member_starting(name: &str) -> Statement {
    Statement::new(
        format!("{name} is starting. It counts again when the leader replicates to it."),
        Vec::new(),
    )
}

#[must_use]
pub fn member_never_ran(name: &str, next_steps: Vec<NextStep>) -> Statement {
    Statement::new(
        format!("{name} was added but has not started yet."),
        next_steps,
    )
}

#[must_use]
pub fn runs_as_other_cluster(name: &str, next_steps: Vec<NextStep>) -> Statement {
    Statement::new(
        format!(
            "{name} runs, but as another cluster. It was started as a new cluster, or with old data."
        ),
        next_steps,
    )
}

#[must_use]
pub fn wrong_peer_certificate(name: &str, address: &str, valid_for: &[String]) -> Statement {
    let host = PeerAddress::host_of(address);
    let only = match valid_for {
        [] => String::new(),
        names => format!(", only for {}", listed(names)),
    };
    say(
        format!("{name} runs, but its peer certificate is not valid for {host}{only}."),
        &format!("Give it a peer certificate for {host}, and restart it."),
    )
}

#[must_use]
pub fn wrong_peer_scheme(name: &str, address: &str) -> Statement {
    say(
        format!("{name} runs, but its peer port uses another scheme than {address}."),
        "Restart it with this scheme, or remove it and add it with the other one.",
    )
}

#[must_use]
pub fn runs_without_joining(name: &str) -> Statement {
    say(
        format!("{name} runs, but has not joined yet."),
        "If this lasts, read its log. It may run as another cluster, the members may reject its certificate, or a firewall may separate them.",
    )
}

#[must_use]
pub fn never_reached(name: &str, address: &str, next_steps: Vec<NextStep>) -> Statement {
    Statement::new(
        format!(
            "The leader has had no contact with {name}. It cannot reach the Raft address {address}, or is still sending the first snapshot."
        ),
        next_steps,
    )
}

#[must_use]
pub fn disk_slow(name: &str, write_ms: u64, next_steps: Vec<NextStep>) -> Statement {
    Statement::new(
        format!(
            "The disk of {name} is slow: a write takes {}.",
            duration(write_ms)
        ),
        next_steps,
    )
}

#[must_use]
pub fn target_has_slow_disk(name: &str, faster: &str) -> String {
    format!("All writes would wait for the slow disk of {name}. Choose {faster} instead.")
}

#[must_use]
pub fn member_blocked(name: &str, blockage: Blockage) -> Statement {
    match blockage {
        Blockage::Defragmentation => say(
            format!("{name} is defragmenting, and serves no clients meanwhile."),
            "Wait until it has finished.",
        ),
        Blockage::Unknown => say(
            format!("{name} runs, but serves no clients: requests to its store time out."),
            "If it is defragmenting, wait. Otherwise check its disk and its log.",
        ),
    }
}

#[must_use]
pub fn member_not_started(name: &str, next_steps: Vec<NextStep>) -> Statement {
    Statement::new(
        format!("{name} is running but does not belong to a cluster."),
        next_steps,
    )
}

#[must_use]
pub fn member_lost_data(name: &str, next_steps: Vec<NextStep>) -> Statement {
    Statement::new(format!("{name} lost its data."), next_steps)
}

/// `why`: the response of all these members.
#[must_use]
pub fn members_denied(names: &[&str], why: &str) -> Statement {
    let why = if why.is_empty() {
        String::new()
    } else {
        format!(": {why}")
    };
    let (verb, these) = match names.len() {
        1 => ("rejects", "this member"),
        _ => ("reject", "these members"),
    };
    say(
        format!("{} {verb} Quorate's requests{why}.", listed(names)),
        &format!(
            "Give Quorate a credential that is valid for {these}. Run quorate check to list missing permissions."
        ),
    )
}

#[must_use]
pub fn member_fault(name: &str, fault: &str) -> Statement {
    say(
        format!("Raft has stopped on {name}: {fault}."),
        "Restart the process. Keep its data.",
    )
}

/// A member that takes part and rejects all requests. `why` ends a sentence.
#[must_use]
pub fn member_not_serving(name: &str, leads: bool, why: &str) -> Statement {
    let text = if leads {
        format!(
            "{name} is the leader and rejects all requests: {why}. This does not resolve by itself."
        )
    } else {
        format!("{name} rejects all requests: {why}.")
    };
    let step = if leads {
        "Fix the cause on the leader, or stop its process so that another member becomes the leader."
    } else {
        "Fix the cause on this member."
    };
    say(text, step)
}

#[must_use]
pub fn leader_applies_nothing(name: &str, waiting: u64) -> Statement {
    say(
        format!(
            "{name} is the leader and applies no entries, so writes hang. Waiting: {}.",
            entries(waiting)
        ),
        &format!("Restart {name} with its data, so that another member becomes the leader."),
    )
}

/// A member that runs without taking part. `why` ends a sentence.
#[must_use]
pub fn member_not_replicating(name: &str, why: &str, next_steps: Vec<NextStep>) -> Statement {
    Statement::new(not_replicating(name, why), next_steps)
}

#[must_use]
pub fn not_replicating(name: &str, why: &str) -> String {
    format!("{name} runs but does not replicate: {why}.")
}

#[must_use]
pub fn member_lagging(name: &str, lag: Option<u64>, votes: bool) -> Statement {
    let text = lag.map_or_else(
        || format!("{name} is catching up. Lag: unknown."),
        |lag| format!("{name} is catching up. Lag: {}.", entries(lag)),
    );
    let hint = if votes {
        "Wait until it is in sync. If the lag grows, reduce the write load or use a faster disk."
    } else {
        "Wait until it is in sync before you promote it."
    };
    say(text, hint)
}

#[must_use]
pub fn member_unconfirmed(name: &str) -> Statement {
    say(
        format!("The API address of {name} is unknown, so Quorate cannot poll it."),
        "Set api_address_pattern in Quorate's configuration, or let the member report its API address.",
    )
}

#[must_use]
pub fn role_change_issue(name: &str, to_voter: bool, leads: bool, backend: &str) -> Statement {
    let wanted = if to_voter { "voter" } else { "learner" };
    if leads && !to_voter {
        return say(
            format!(
                "{name} will become a learner, but it is the leader. {backend} demotes it as soon as leadership moves."
            ),
            &format!("Transfer leadership to complete the change. To cancel it, promote {name}."),
        );
    }
    let back = if to_voter { "demote" } else { "promote" };
    say(
        format!(
            "{name} will become a {wanted}. {backend} has accepted the change but not applied it yet."
        ),
        &format!("Wait, or check the status of {backend}. To cancel the change, {back} {name}."),
    )
}

#[must_use]
pub fn removed_still_running(id: &str, address: &str) -> Statement {
    say(
        format!("{id} at {address} was removed but is still running."),
        "Stop its process and delete its data.",
    )
}

#[must_use]
pub fn maybe_no_member(name: &str, next_steps: Vec<NextStep>) -> Statement {
    Statement::new(
        format!("{name} is connected but may not be a member."),
        next_steps,
    )
}

#[must_use]
pub fn left_outside(id: &str, next_steps: Vec<NextStep>) -> Statement {
    Statement::new(
        format!(
            "{id} was removed to change its role but not added again. It is no longer a member."
        ),
        next_steps,
    )
}

#[must_use]
pub fn views_differ(name: &str) -> Statement {
    say(
        format!("{name} has a different membership than the leader."),
        "Wait until it is in sync. If it stays like this, check that the leader can reach it.",
    )
}

#[must_use]
pub fn silent_for(milliseconds: u64) -> String {
    format!("no response for {}", duration(milliseconds))
}

/// `1,870 behind`
#[must_use]
pub fn behind(lag: u64) -> String {
    format!("lag {}", grouped(lag))
}

/// Why a member does not answer, and for how long if it ever did.
#[must_use]
pub fn silent(heard_ms: Option<u64>, why: &str) -> String {
    match (heard_ms, why) {
        (Some(milliseconds), "") => silent_for(milliseconds),
        (Some(milliseconds), why) => format!("{}: {why}", silent_for(milliseconds)),
        (None, "") => "no response yet".to_owned(),
        (None, why) => format!("no response yet: {why}"),
    }
}

/// A member that answers while its lag is unknown.
#[must_use]
pub fn lag_not_known() -> String {
    "lag unknown".to_owned()
}

#[must_use]
pub fn address_unknown() -> String {
    "API address unknown".to_owned()
}

#[must_use]
pub fn member_not_polled_yet() -> String {
    "not polled yet".to_owned()
}

#[must_use]
pub fn keys_entered(progress: UnsealProgress) -> String {
    format!("{} of {} keys entered", progress.entered, progress.needed)
}
