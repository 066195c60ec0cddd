//! What to do next, one sentence each.

use crate::text::{listed, number};

#[must_use]
pub fn take_snapshot() -> String {
    "Take a snapshot now, and check its result.".to_owned()
}

/// After data was deleted on purpose, there is nothing to do.
#[must_use]
pub fn check_deleted_data() -> String {
    "Check whether data was deleted or the store was defragmented. If not, keep the older snapshots and find out what is missing.".to_owned()
}

#[must_use]
pub fn check_addresses() -> String {
    "Check that the members are running and that Quorate can reach their addresses.".to_owned()
}

/// A service answers at a seed address, but not as a member. `why` ends a sentence.
#[must_use]
pub fn correct_address(address: &str, why: &str) -> String {
    format!("Check {address}: {why}.")
}

/// The member runs, and only Quorate does not reach it.
#[must_use]
pub fn open_path(name: &str, address: &str) -> String {
    format!(
        "Check the network and the firewall between Quorate and {address}, and the API address that {name} reports."
    )
}

#[must_use]
pub fn remove_if_gone(name: &str) -> String {
    format!("If {name} does not come back, remove it.")
}

#[must_use]
pub fn then_add_replacement() -> String {
    "Then add a replacement as a learner and promote it.".to_owned()
}

/// Without a majority, no member can be removed.
#[must_use]
pub fn start_again(name: &str) -> String {
    format!("Start {name} again.")
}

/// A member with a wrong address can never join.
#[must_use]
pub fn remove_if_misplaced(address: &str) -> String {
    format!("If {address} is not its peer address, remove it and add it again.")
}

#[must_use]
pub fn remove_moved(name: &str) -> String {
    format!("Start {name} at its configured address again, or remove it.")
}

#[must_use]
pub fn join_again(name: &str, needs_new_id: bool) -> String {
    let id = if needs_new_id { " with a new ID" } else { "" };
    format!(
        "After the removal, stop {name}, delete its data and start it{id}. If it does not join automatically, add it as a learner."
    )
}

#[must_use]
pub fn check_connection(name: &str, address: &str) -> String {
    format!("Check that the other members can reach {name} at {address}.")
}

/// `missing`: how many of the voters `away` the majority needs.
#[must_use]
pub fn bring_back_voters(missing: u64, away: &[&str]) -> String {
    format!(
        "Start {} of these voters again: {}. Until then, no member can be added or removed.",
        number(missing),
        listed(away)
    )
}

#[must_use]
pub fn check_disk(name: &str) -> String {
    format!(
        "Check the disk space and the log of {name}, and that it can send data to the other members."
    )
}

#[must_use]
pub fn promote(name: &str) -> String {
    format!("Promote {name} to voter.")
}

#[must_use]
pub fn promote_later(name: &str) -> String {
    format!("Promote {name} once it is in sync.")
}

#[must_use]
pub fn add_learner() -> String {
    "Add a member as a learner, then promote it. Three voters tolerate one failure.".to_owned()
}

/// For backends whose members join as voters by themselves.
#[must_use]
pub fn join_voter() -> String {
    "Let another member join the cluster. Three voters tolerate one failure.".to_owned()
}

#[must_use]
pub fn unseal() -> String {
    "Unseal it at its own address.".to_owned()
}

#[must_use]
pub fn start_with_data() -> String {
    "Start it with its existing data directory.".to_owned()
}

#[must_use]
pub fn remove_without_data() -> String {
    "If the data is lost, remove the member.".to_owned()
}

#[must_use]
pub fn then_add_again() -> String {
    "Then add it again as a learner and promote it.".to_owned()
}

#[must_use]
pub fn fix_at_backend() -> String {
    "Fix the cause on the members. You can still add and remove members.".to_owned()
}

/// Autopilot never promotes a member that it reports as unhealthy.
#[must_use]
pub fn raise_trailing_logs() -> String {
    "Check that the leader can reach these members. If it can, increase max_trailing_logs. Until then, no member is promoted."
        .to_owned()
}

/// Adding an existing member changes nothing.
#[must_use]
pub fn add_to_confirm() -> String {
    "If it should be a member, add it as a learner.".to_owned()
}

#[must_use]
pub fn add_as_learner(address: &str) -> String {
    format!("Add {address} as a learner.")
}

#[must_use]
pub fn then_change_role() -> String {
    "Then change its role again.".to_owned()
}

/// Old revisions are usually what fills a store.
#[must_use]
pub fn compact() -> String {
    "Compact old revisions. If the store is still full afterwards, increase --quota-backend-bytes."
        .to_owned()
}

#[must_use]
pub fn defragment(name: &str, leads: bool) -> String {
    match leads {
        true => format!("Defragment {name} last, because it is the leader."),
        false => format!("Defragment {name}."),
    }
}

#[must_use]
pub fn disarm() -> String {
    "Disarm the alarm. The cluster then accepts writes again.".to_owned()
}

#[must_use]
pub fn move_leadership(to: &str) -> String {
    format!("Transfer leadership to {to}, because a leader cannot be removed.")
}

#[must_use]
pub fn remove_damaged(name: &str) -> String {
    format!("If the other members have the correct data, remove {name}.")
}

/// No majority of the members agrees.
#[must_use]
pub fn compare_data() -> String {
    "Find out which members have the correct data. Remove the others, then add them again with empty data directories."
        .to_owned()
}

#[must_use]
pub fn check_log() -> String {
    "Check the log of the member.".to_owned()
}
