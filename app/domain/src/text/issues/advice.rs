//! What to do next, one sentence each.

use quorate_model::UnsealProgress;

use crate::text::{alternatives, keys_entered, listed, number};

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
pub fn check_storage_access() -> String {
    "Check that the storage is mounted, and who can write to it. If it keeps versions, restore the objects.".to_owned()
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
pub fn remove_surplus(name: &str, working: u32) -> String {
    format!(
        "{} {working} other voters replicate, so it needs no replacement.",
        remove_if_gone(name)
    )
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

#[must_use]
pub fn check_timeouts(names: &[&str]) -> String {
    format!(
        "Requests to {} time out. Check the machine and the network. If the process hangs, restart it.",
        listed(names)
    )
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

/// `needed`: how many of the voters `down` the majority needs.
#[must_use]
pub fn bring_back_voters(needed: usize, down: &[&str]) -> String {
    match needed {
        _ if needed >= down.len() => format!("Start {}.", listed(down)),
        1 => format!("Start {}.", alternatives(down)),
        _ => {
            let needed = number(u64::try_from(needed).unwrap_or(u64::MAX));
            format!("Start {needed} of these voters: {}.", listed(down))
        }
    }
}

/// An empty node can only join a cluster that has a leader.
#[must_use]
pub fn start_with_former_data(name: &str) -> String {
    format!("{name} counts only if you start it with its existing data directory.")
}

/// After a restart without a quorum, a node may be sealed or answer nothing.
#[must_use]
pub fn leave_running(names: &[&str]) -> String {
    format!("Leave {} running.", listed(names))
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
pub fn keep_only_voter(name: &str) -> String {
    format!("Promote {name} to cancel the change, because it is the only voter.")
}

#[must_use]
pub fn promote_later(name: &str) -> String {
    format!("Promote {name} once it is in sync.")
}

#[must_use]
pub fn add_learner() -> String {
    "Add a member as a learner, then promote it. Three voters tolerate one failure.".to_owned()
}

/// When the command that makes a node join is not needed.
pub(crate) const JOINS_BY_ITSELF: &str =
    "If its retry_join names a running member, it joins by itself: skip the command.";

/// For backends whose members join as voters by themselves.
#[must_use]
pub fn join_voter() -> String {
    format!(
        "Three voters tolerate one failure. Start another node with an empty data directory, run this command on its machine, and unseal it. {JOINS_BY_ITSELF}"
    )
}

#[must_use]
pub fn then_join() -> String {
    format!(
        "Then start the node with an empty data directory, run this command on its machine, and unseal it. {JOINS_BY_ITSELF}"
    )
}

#[must_use]
pub fn unseal(name: &str, progress: Option<UnsealProgress>) -> String {
    let progress = progress.map(|progress| format!(" ({})", keys_entered(progress)));
    format!(
        "Unseal {name} at its own address{}.",
        progress.unwrap_or_default()
    )
}

/// An emptied node that has begun to join needs a leader to be unsealed.
#[must_use]
pub fn restart_if_unsealing_hangs() -> String {
    "If unsealing hangs, restart that node: an emptied node with retry_join can look sealed until it restarts."
        .to_owned()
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

/// A Dragonboat host keeps its name: its agent gives the replica a new ID.
#[must_use]
pub fn then_add_with_unused_id() -> String {
    "Then add it again as a learner and promote it. With hashicorp/raft or openraft, first start it with a new ID."
        .to_owned()
}

#[must_use]
pub fn fix_at_backend() -> String {
    "Fix the cause on the members. You can still add and remove members.".to_owned()
}

/// Autopilot never promotes a member that it reports as unhealthy.
#[must_use]
pub fn raise_trailing_logs() -> String {
    "Increase max_trailing_logs. Until then, no member is promoted.".to_owned()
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
pub fn defragment(name: &str) -> String {
    format!("Defragment {name}.")
}

#[must_use]
pub fn remove_full_learner(name: &str) -> String {
    format!(
        "Remove {name}, because a learner cannot be defragmented. Add it again later, without its data."
    )
}

#[must_use]
pub fn move_before_defragmenting() -> String {
    "Transfer leadership, because writes stop while the leader is defragmented.".to_owned()
}

#[must_use]
pub fn disarm() -> String {
    "Disarm the alarm. The cluster then accepts writes again.".to_owned()
}

#[must_use]
pub fn move_leadership() -> String {
    "Transfer leadership, because a leader cannot be removed.".to_owned()
}

#[must_use]
pub fn move_from_slow_disk() -> String {
    "Transfer leadership, because all writes wait for the leader's disk.".to_owned()
}

#[must_use]
pub fn speed_up_disk(name: &str) -> String {
    format!("Stop other programs that use the disk of {name}, or give it a faster one.")
}

#[must_use]
pub fn remove_damaged(name: &str) -> String {
    format!("If the other members have the correct data, remove {name}.")
}

/// No majority of the members agrees.
#[must_use]
pub fn compare_data() -> String {
    "Compare the data of the members to find out which is correct, for example with etcdctl endpoint hashkv --cluster."
        .to_owned()
}

#[must_use]
pub fn replace_differing() -> String {
    "Remove the members with other data, and add them again with empty data directories.".to_owned()
}

#[must_use]
pub fn check_log() -> String {
    "Check the log of the members for the cause.".to_owned()
}

#[must_use]
pub fn remove(name: &str) -> String {
    format!("Remove {name}.")
}

#[must_use]
pub fn update_raft_address(name: &str) -> String {
    format!(
        "If {name} has a new address, run this command with it in place of NEW_PEER_URL, and with your usual credentials."
    )
}

#[must_use]
pub fn set_raft_address(name: &str) -> String {
    format!(
        "Stop {name}, move its data aside, and set its cluster address to one that the other members can reach."
    )
}

#[must_use]
pub fn keep_newer_data() -> String {
    "If this was not planned, stop the clients, and keep all snapshots and old data directories: see \"The data went back\" in docs/recovery.md.".to_owned()
}

/// Caches and watches do not notice that the revision fell.
#[must_use]
pub fn restart_clients() -> String {
    "Restart the clients that cache data, such as Kubernetes API servers and controllers."
        .to_owned()
}

#[must_use]
pub fn accept_present_state() -> String {
    "To continue with the cluster as it is now, accept it.".to_owned()
}

#[must_use]
pub fn stop_former_voters(names: &[&str]) -> String {
    format!(
        "Stop {} now. A former voter may only return with an empty data directory.",
        listed(names)
    )
}

#[must_use]
pub fn stop_or_unseal_former_voter(name: &str) -> String {
    format!(
        "If {name} still has its old data, stop it now and do not unseal it. If it was emptied and has joined, unseal it."
    )
}

#[must_use]
pub fn keep_data_of(names: &[&str]) -> String {
    format!(
        "Keep the data of {}: do not remove or empty it before you have a copy.",
        listed(names)
    )
}

#[must_use]
pub fn save_every_side() -> String {
    "Stop the clients, and save the data of every side before you connect or restart anything."
        .to_owned()
}

#[must_use]
pub fn keep_one_side() -> String {
    "Then choose one side and stop the others: see \"The cluster has split\" in docs/recovery.md."
        .to_owned()
}

#[must_use]
pub fn keep_stopped_side(names: &[&str]) -> String {
    let members = match names {
        [] => "the members of the other sides".to_owned(),
        names => listed(names),
    };
    format!(
        "Keep {members} stopped, and save their data: see \"The cluster has split\" in docs/recovery.md."
    )
}

#[must_use]
pub fn stop_own_cluster(name: &str) -> String {
    format!(
        "Stop {name} now, and move its data directory aside. Keep it if clients have written to it."
    )
}

/// Voters that reach one another always elect a leader.
#[must_use]
pub fn wait_for_election() -> String {
    "Wait a few seconds for an election. If there is still no leader, check that the voters can reach each other at their Raft addresses.".to_owned()
}

/// `causes` ends a sentence.
#[must_use]
pub fn check_log_for(causes: &str) -> String {
    format!("Check the log of the voters for {causes}. Correct the cause, and restart them.")
}

#[must_use]
pub fn raise_quota(name: &str, bytes: u64) -> String {
    format!("Restart {name} with --quota-backend-bytes={bytes}, which other members have.")
}

/// Recovery keys do not decrypt the root key.
#[must_use]
pub fn check_auto_unseal(name: &str) -> String {
    format!(
        "{name} uses auto-unseal. If it stays sealed, check its log for errors of the seal, correct them, and restart it."
    )
}

#[must_use]
pub fn unseal_to_migrate(name: &str) -> String {
    format!(
        "{name} waits for a seal migration. If that is intended, unseal it with the keys of its former seal. Otherwise, restore its seal configuration."
    )
}
