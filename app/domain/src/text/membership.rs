//! Why a change of members or a leadership transfer is allowed, causes a warning or is refused.

use quorate_model::{Divergence, MemberState, MemberView, Quorum, ResponseStatus, Role, Term};

use super::{duration, grouped, listed};

/// The effect on the quorum while a member is busy and does not answer.
#[must_use]
pub fn quorum_lost_meanwhile(name: &str, quorum: &Quorum) -> String {
    format!(
        "{name} does not respond while this runs. The majority would be lost: {} of {} voters replicating, {} needed.",
        quorum.participating, quorum.voters, quorum.majority
    )
}

#[must_use]
pub fn majority_holds_meanwhile(quorum: &Quorum) -> String {
    format!(
        "The majority holds while this runs: {} of {} voters replicating, {} needed.",
        quorum.participating, quorum.voters, quorum.majority
    )
}

#[must_use]
pub fn learner_limit(backend: &str, learner: &str) -> String {
    format!(
        "{learner} is already a learner. By default, {backend} allows only one and rejects another. Promote or remove {learner} first."
    )
}

/// The port of a new member is not the one that the other members use.
#[must_use]
pub fn unusual_peer_port(
    backend: &str,
    port: u16,
    usual: Option<u16>,
    is_client_port: bool,
) -> String {
    let hint = if is_client_port {
        format!("{port} is {backend}'s client port")
    } else {
        format!("check that {port} is the peer port of the new member")
    };
    match usual {
        Some(usual) => format!("The other members use peer port {usual}; {hint}."),
        None => format!("Enter the peer port of the new member; {hint}."),
    }
}

#[must_use]
pub fn needs_all_voters(backend: &str, away: &MemberView) -> String {
    let step = bring_back(away);
    format!("{backend} accepts no new member while a voter is missing. {step}")
}

/// What to do about a voter that does not count, in a cluster that has a leader.
fn bring_back(voter: &MemberView) -> String {
    use ResponseStatus::{Refused, Timeout};
    let name = voter.label();
    match (voter.state, voter.response) {
        _ if voter.maintenance.is_some() => format!("End the maintenance of {name} first."),
        (MemberState::Unreachable, None | Some(Refused | Timeout)) => {
            format!("Start {name} again, or remove it first.")
        }
        (MemberState::Sealed, _) => format!("Unseal {name} first."),
        (MemberState::Starting | MemberState::CatchingUp, _) => {
            format!("Wait until {name} is in sync.")
        }
        _ => format!("Resolve the issue of {name} first."),
    }
}

#[must_use]
pub fn leader_last(name: &str) -> String {
    format!(
        "{name} is the leader. Writes fail while it is busy. Defragment the other members first, then transfer leadership."
    )
}

#[must_use]
pub fn member_unknown(id: &str) -> String {
    format!("{id} is not a member.")
}

#[must_use]
pub fn already_member(what: &str) -> String {
    format!("{what} is already a member. Adding it again has no effect.")
}

#[must_use]
pub fn already_in_role(name: &str, role: Role) -> String {
    format!("{name} is already a {}.", role_word(role))
}

fn role_word(role: Role) -> &'static str {
    if role.votes() { "voter" } else { "learner" }
}

#[must_use]
pub fn transfer_first(name: &str) -> String {
    format!("{name} is the leader. Transfer leadership first.")
}

#[must_use]
pub fn last_voter(name: &str) -> String {
    format!("{name} is the only voter. The cluster cannot run without it.")
}

#[must_use]
pub fn one_voter_left(name: &str) -> String {
    format!("Without {name}, only one voter is left and the cluster tolerates no failures.")
}

#[must_use]
pub fn quorum_would_be_lost(after: &Quorum) -> String {
    format!(
        "The majority would be lost: {} of {} voters replicating, {} needed.",
        after.participating, after.voters, after.majority
    )
}

#[must_use]
pub fn majority_holds(after: &Quorum) -> String {
    format!(
        "The majority holds after the change: {} of {} voters replicating, {} needed.",
        after.participating, after.voters, after.majority
    )
}

#[must_use]
pub fn majority_untouched(quorum: &Quorum) -> String {
    format!(
        "The voters do not change. Majority: {} of {}.",
        quorum.majority, quorum.voters
    )
}

/// Why a member cannot be judged.
#[must_use]
pub fn not_taking_part(member: &MemberView) -> String {
    let name = member.label();
    match member.state {
        MemberState::Sealed => format!("{name} is sealed."),
        MemberState::NotStarted => format!("{name} is not part of the cluster yet."),
        MemberState::Unconfirmed if member.answering => {
            format!("{name} is connected but may not be a member.")
        }
        MemberState::Unconfirmed => {
            format!("The API address of {name} is unknown.")
        }
        _ => match member.age_ms {
            Some(age) if member.state == MemberState::Unreachable => {
                format!("{name} has not responded for {}.", duration(age))
            }
            _ => format!("{name} does not respond."),
        },
    }
}

#[must_use]
pub fn out_of_contact(name: &str, contact_ms: u64) -> String {
    format!(
        "The leader has had no contact with {name} for {}.",
        duration(contact_ms)
    )
}

#[must_use]
pub fn too_far_behind(name: &str, lag: u64, limit: u64) -> String {
    format!(
        "{name} is not in sync (lag {}, limit {}).",
        grouped(lag),
        grouped(limit)
    )
}

#[must_use]
pub fn lag_unknown(name: &str) -> String {
    format!("The lag of {name} is unknown.")
}

#[must_use]
pub fn level(lag: u64, limit: u64) -> String {
    format!("In sync (lag {}, limit {}).", grouped(lag), grouped(limit))
}

#[must_use]
pub fn role_change_is_pending(name: &str, wanted: Role, backend: &str) -> String {
    format!(
        "{name} is already changing to {}. {backend} has not applied the change yet.",
        role_word(wanted)
    )
}

#[must_use]
pub fn other_role_change_is_pending(name: &str, wanted: Role) -> String {
    format!(
        "{name} is still changing to {}. Wait until this is complete: only one change of voters at a time is safe.",
        role_word(wanted)
    )
}

#[must_use]
pub fn cancels_role_change(name: &str, wanted: Role) -> String {
    format!(
        "This cancels the pending change of {name} to {}.",
        role_word(wanted)
    )
}

#[must_use]
pub fn role_change_follows_transfer(name: &str) -> String {
    format!("{name} will become a learner as soon as it is no longer the leader.")
}

#[must_use]
pub fn target_is_leader(name: &str) -> String {
    format!("{name} is already the leader. A transfer to itself would interrupt writes.")
}

#[must_use]
pub fn target_not_voter(name: &str) -> String {
    format!("{name} is a learner and cannot become the leader.")
}

#[must_use]
pub fn target_not_named() -> String {
    "Choose the voter that becomes the leader.".to_owned()
}

#[must_use]
pub fn target_cannot_be_chosen(backend: &str) -> String {
    format!("{backend} chooses the next leader itself.")
}

#[must_use]
pub fn target_just_restarted(name: &str, ago_ms: u64) -> String {
    format!(
        "{name} came back {} ago. Wait 10 seconds.",
        duration(ago_ms)
    )
}

#[must_use]
pub fn no_other_voter() -> String {
    "No other voter responds, so none can become the leader.".to_owned()
}

#[must_use]
pub fn tolerance_falls(before: i64, after: i64) -> String {
    format!(
        "The cluster tolerates fewer failures: {} before, {} after.",
        failures(before),
        failures(after)
    )
}

fn failures(count: i64) -> String {
    if count == 1 {
        "1 failure".to_owned()
    } else {
        format!("{count} failures")
    }
}

#[must_use]
pub fn no_failure_tolerated() -> String {
    "The next failure would then stop the cluster.".to_owned()
}

#[must_use]
pub fn no_failure_tolerated_until_replaced() -> String {
    "As now, the cluster tolerates no failure. Add a replacement next.".to_owned()
}

#[must_use]
pub fn even_number() -> String {
    "Use an odd number of voters. An even number is no safer.".to_owned()
}

#[must_use]
pub fn last_of_zone(name: &str, zone: &str) -> String {
    format!("{name} is the last voter in zone {zone}.")
}

#[must_use]
pub fn no_spare() -> String {
    "No learner is left that could replace a failed voter.".to_owned()
}

#[must_use]
pub fn lag_growing(name: &str) -> String {
    format!("The lag of {name} is growing.")
}

#[must_use]
pub fn removed_then_added(backend: &str, name: &str) -> String {
    format!(
        "{backend} removes {name} and then adds it again with its new role. If adding it fails, {name} is no longer a member until you add it again."
    )
}

#[must_use]
pub fn silent_member_cannot_rejoin(backend: &str, name: &str) -> String {
    format!("{backend} must reach {name} to change its role, but {name} does not respond.")
}

#[must_use]
pub fn removes_silent_member(name: &str) -> String {
    format!("{name} does not respond, so it cannot learn that it was removed.")
}

#[must_use]
pub fn id_not_given(backend: &str) -> String {
    format!(
        "{backend} does not know the ID of a new member. Enter the ID that the new member is configured with."
    )
}

/// A member that runs but does not take part.
#[derive(Clone, Copy, Debug)]
pub struct DivergenceDetails<'a> {
    pub reason: Divergence,
    pub configured_address: &'a str,
    pub running_address: Option<&'a str>,
    /// The name of the leader that it follows.
    pub named: Option<&'a str>,
    pub term: Option<Term>,
    pub leader_term: Option<Term>,
    /// A leader is agreed.
    pub is_led: bool,
}

/// "the leader cannot reach it at 10.0.0.4:8201", as the end of a sentence.
#[must_use]
pub fn divergence(of: &DivergenceDetails<'_>) -> String {
    let configured = of.configured_address;
    let term = |term: Option<Term>| term.unwrap_or(Term(0));
    if !of.is_led {
        return "there is no leader".to_owned();
    }
    match (of.reason, of.running_address, of.named) {
        (Divergence::AddressChanged | Divergence::NoContact, Some(running), _)
            if running != configured =>
        {
            format!("it runs at {running}, but the cluster expects it at {configured}")
        }
        (Divergence::OtherLeader, _, Some(named)) => {
            format!("it follows {named}, not the confirmed leader")
        }
        (Divergence::OtherTerm, ..) => format!(
            "its term is {}, the leader's is {}",
            term(of.term),
            term(of.leader_term)
        ),
        (Divergence::OldConfiguration, ..) => "it does not know yet that it is a voter".to_owned(),
        (Divergence::StillLearner, ..) => {
            "it is listed as a voter, but acts as a learner".to_owned()
        }
        (Divergence::NoContact, ..) => "the leader has not heard from it".to_owned(),
        (Divergence::NoNewEntries, ..) => "it does not confirm new entries".to_owned(),
        _ => format!("the leader cannot reach it at {configured}"),
    }
}

/// There is no proof newer than the request that the leader replicates to these voters.
#[must_use]
pub fn not_proven(names: &[&str]) -> String {
    format!(
        "Cannot confirm that the leader replicates to {}. Without this, the change could cost the cluster its majority.",
        listed(names)
    )
}

#[must_use]
pub fn target_is_older(name: &str, version: &str, leader_version: &str) -> String {
    format!(
        "{name} runs {version} and could become the leader, but the present one runs {leader_version}. Upgrade {name} first."
    )
}

#[must_use]
pub fn removes_leader(name: &str) -> String {
    format!("{name} is the leader. Writes fail until the other voters have elected a new one.")
}

#[must_use]
pub fn may_displace_voter(backend: &str, ends_majority: bool) -> String {
    let effect = if ends_majority {
        ", and the majority is lost"
    } else {
        ""
    };
    format!(
        "If the new node has the ID of a voter, as a cloned machine does, {backend} replaces that voter with it{effect}. Check its node_id first."
    )
}

#[must_use]
pub fn displacement_ends_majority(away: &MemberView) -> String {
    let name = away.label();
    let step = bring_back(away);
    format!("Without {name}, a new node with a voter's ID would end the majority. {step}")
}

#[must_use]
pub fn majority_would_be_unsafe(name: &str) -> String {
    format!("The majority would then depend on {name}. Resolve its issue first.")
}
