//! What a running change waits for, and results other than the expected one.

use quorate_model::Role;

use super::{duration, role};

#[must_use]
pub fn waits_for_poll(age_ms: u64) -> String {
    format!(
        "The last poll was {} ago. A newer one is needed.",
        duration(age_ms)
    )
}

#[must_use]
pub fn waits_for_leader() -> String {
    "No confirmed leader, so the membership may be out of date.".to_owned()
}

#[must_use]
pub fn waits_for_joint() -> String {
    "The change of voters is not complete yet.".to_owned()
}

#[must_use]
pub fn waits_for_member(what: &str) -> String {
    format!("{what} is not in the Raft configuration yet.")
}

/// A new member of OpenBao or Vault, which joins as soon as it is unsealed.
#[must_use]
pub fn unseal_new_member(address: &str, command: &str) -> String {
    format!(
        "{} Unseal it now if it has a Shamir seal: {command}",
        waits_for_member(address)
    )
}

/// `refusal`: why the addition would be refused now.
#[must_use]
pub fn do_not_unseal(address: &str, refusal: &str) -> String {
    format!(
        "Do not unseal {address} now. {refusal} To make another change, stop waiting for this one."
    )
}

/// `address`: the Raft address that the new member has announced.
#[must_use]
pub fn joined_but_unreached(name: &str, address: &str) -> String {
    format!(
        "{name} has joined, but the leader has never reached it at {address}. If this lasts, open that port. If the address is wrong, remove {name} after this change and add it again."
    )
}

#[must_use]
pub fn waits_for_api_address(name: &str) -> String {
    format!("{name} has joined, but has not reported its API address yet.")
}

/// A member has another role than expected, with no change pending.
#[must_use]
pub fn waits_for_role(name: &str, has: Role) -> String {
    format!("{name} is still a {}.", role(has))
}

/// A new member became a voter although it was added as a learner.
#[must_use]
pub fn joined_with_other_role(name: &str, has: Role, wanted: Role) -> String {
    format!(
        "{name} joined as a {} instead of a {}.",
        role(has),
        role(wanted)
    )
}

/// The backend has accepted a role change and not applied it yet.
#[must_use]
pub fn waits_for_role_change(backend: &str, because: Option<&str>) -> String {
    match because {
        Some(because) => {
            format!("{backend} has accepted the change but not applied it yet: {because}")
        }
        None => format!("{backend} has accepted the change but not applied it yet."),
    }
}

#[must_use]
pub fn role_change_waits_for_transfer(name: &str) -> String {
    format!("{name} is the leader. It is demoted after leadership has moved.")
}

#[must_use]
pub fn waits_for_answer(name: &str) -> String {
    format!("{name} does not respond yet.")
}

#[must_use]
pub fn waits_for_removal(name: &str) -> String {
    format!("{name} is still in the Raft configuration.")
}

#[must_use]
pub fn waits_for_new_leader() -> String {
    "No new leader is confirmed yet.".to_owned()
}

#[must_use]
pub fn leader_did_not_move(name: &str) -> String {
    format!("{name} is still the leader.")
}

#[must_use]
pub fn another_leads(name: &str, wanted: &str) -> String {
    format!("{name} was elected instead of {wanted}.")
}
