//! Issues of Quorate's own access to a cluster: addresses, credentials, permissions.

use quorate_model::{Action, Kind, NextStep, Statement, Timestamp};

use super::say;
use crate::text::{Platform, duration, listed};

/// `sources`: names of members, or addresses.
#[must_use]
pub fn invalid_response(sources: &[&str], why: &str) -> Statement {
    say(
        format!("Unexpected response from {}: {why}.", listed(sources)),
        "Check that the address belongs to this cluster and that its certificate is trusted.",
    )
}

#[must_use]
pub fn rate_limited(command: Option<String>) -> Statement {
    Statement::new(
        "A rate limit rejects Quorate's requests (status 429). Quorate pauses them, and does not know the state of these members during a pause.",
        vec![NextStep {
            command,
            ..NextStep::manual(
                "Allow more requests for the paths that Quorate reads, in the cluster or in its proxy.",
            )
        }],
    )
}

#[must_use]
pub fn majority_unreachable(through: &str) -> Statement {
    say(
        format!(
            "Quorate cannot reach a majority of the voters, but the cluster works: a majority has just confirmed a read through {through}."
        ),
        "Check the network between Quorate and the other voters, and whether a client has used up their connections.",
    )
}

/// A node that never answered, while no member reports the membership.
#[must_use]
pub fn never_answered(name: &str, why: &str) -> String {
    if why.is_empty() {
        format!("{name} does not respond.")
    } else {
        format!("{name} does not respond: {why}.")
    }
}

#[must_use]
pub fn plain_http(address: &str) -> Statement {
    say(
        format!(
            "{address} uses plain HTTP. Others on the network can read credentials and responses."
        ),
        "Enable TLS on the members. Then use https:// in seeds and set ca_file.",
    )
}

/// A program that gives every client full access.
#[must_use]
pub fn no_authentication(kind: Kind) -> Statement {
    say(
        format!(
            "{} has no authentication. Anyone who can reach a member's port can change the membership, write to the log and shut members down.",
            kind.title()
        ),
        "Let it listen on loopback only, or require client certificates and reject ApplyLog and Shutdown with an interceptor.",
    )
}

#[must_use]
pub fn missing_permission(what: &str) -> Statement {
    say(
        format!("Quorate's credential lacks a permission: {what}."),
        "Add the permission to its policy.",
    )
}

#[must_use]
pub fn credential_expires(left_ms: u64) -> Statement {
    if left_ms == 0 {
        return say(
            "Quorate's credential has expired.",
            "Write a new credential to its file. Quorate loads it within seconds.",
        );
    }
    say(
        format!("Quorate's credential expires in {}.", duration(left_ms)),
        "Write a new credential to its file. Quorate loads it within seconds.",
    )
}

/// `why` ends a sentence.
#[must_use]
pub fn credential_ended(why: &str) -> Statement {
    say(
        format!("Quorate's credential is no longer accepted: {why}."),
        "Write a new credential to its file. Quorate loads it within seconds.",
    )
}

/// `why` ends a sentence. `left_ms`: how long the present token is still valid.
#[must_use]
pub fn login_failed(mount: &str, why: &str, hint: &str, left_ms: Option<u64>) -> Statement {
    let token = match left_ms {
        Some(left_ms) => format!("Its token expires in {}.", duration(left_ms)),
        None => "It has no valid token.".to_owned(),
    };
    say(
        format!("Quorate cannot log in at auth/{mount}: {why}. {token}"),
        hint,
    )
}

#[must_use]
pub fn credential_unreadable(why: &str, has_earlier: bool) -> Statement {
    let effect = if has_earlier {
        "Quorate still uses an earlier credential"
    } else {
        "Quorate cannot poll this cluster"
    };
    say(
        format!("{effect}: {why}."),
        Platform::current().provide_file("Correct the file, and make it readable for the user that runs Quorate. Quorate loads it within seconds."),
    )
}

#[must_use]
pub fn two_clusters(addresses: &[String]) -> Statement {
    say(
        format!(
            "The seeds belong to different clusters: {}.",
            listed(addresses)
        ),
        "Create one [[clusters]] entry for each cluster, with only its own members as seeds. If a new node has founded a cluster by mistake, stop it instead.",
    )
}

#[must_use]
pub fn registered_twice() -> Statement {
    say(
        "This cluster is also registered under another name. Changes under both names at once could cost the quorum.",
        &format!(
            "Keep one [[clusters]] entry for it, or set read_only = true in the others, and {}. Quorate's log has the names.",
            Platform::current().apply_configuration()
        ),
    )
}

/// `addresses`: where the new cluster responds.
#[must_use]
pub fn cluster_replaced(cluster_id: &str, addresses: &[String]) -> Statement {
    Statement {
        text: format!(
            "A different cluster responds, and no member of the known one does. It may have been restored or initialized again. Its ID is {cluster_id}, and it responds at {}.",
            listed(addresses)
        ),
        next_steps: vec![
            NextStep::change(
                "If this was planned, accept the new cluster. Until then, Quorate sends no changes and takes no snapshots.",
                Action::AcceptCluster,
            ),
            NextStep::manual(
                "Otherwise, start the members of the known cluster, or correct the seeds.",
            ),
        ],
    }
}

#[must_use]
pub fn membership_remembered(reported_at: Option<Timestamp>) -> Statement {
    let from = reported_at.map_or_else(String::new, |at| format!(", from {}", at.in_words()));
    say(
        format!(
            "No member reported the membership in the last poll. Quorate shows the last known one{from}."
        ),
        "Start the members, or restore the network connection between them and Quorate.",
    )
}

#[must_use]
pub fn source_failed(source: &str, why: &str, hint: &str, kept: u64) -> Statement {
    let kept = match kept {
        0 => "No address is known yet.".to_owned(),
        1 => "Quorate keeps using the last known address.".to_owned(),
        kept => format!("Quorate keeps using the last {kept} known addresses."),
    };
    say(
        format!("Cannot discover members with {source}: {why}. {kept}"),
        hint,
    )
}

#[must_use]
pub fn seeds_outdated(addresses: &[String]) -> Statement {
    let quoted: Vec<String> = addresses
        .iter()
        .map(|address| format!("\"{address}\""))
        .collect();
    say(
        "No seed leads to a member any more. Quorate finds the cluster only by the addresses that it has saved.",
        &format!(
            "Set seeds = [{}] for this cluster, and reload Quorate.",
            quoted.join(", ")
        ),
    )
}
