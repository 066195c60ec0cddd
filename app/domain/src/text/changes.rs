//! A change in words: its title, steps and notes, why a preview is outdated, what the change waits
//! for, and unexpected results.

use quorate_model::{Action, ClusterView, MemberId, RecoveryOperation, Role, Verb, Verdict};

use super::{duration, listed, of_backend};

/// A verb as a button label.
#[must_use]
pub const fn verb(verb: Verb) -> &'static str {
    match verb {
        Verb::AddLearner => "Add learner",
        Verb::Promote => "Promote",
        Verb::Demote => "Demote",
        Verb::Remove => "Remove",
        Verb::Transfer => "Transfer leadership",
        Verb::Snapshot => "Take snapshot",
        Verb::Defragment => "Defragment",
        Verb::CheckIntegrity => "Check integrity",
        Verb::Compact => "Compact",
        Verb::Disarm => "Disarm",
        Verb::AcceptCluster => "Accept cluster",
        Verb::Recover => "Recover",
    }
}

/// "Promote n4 to voter in vault-eu"
#[must_use]
pub fn change_title(view: &ClusterView, action: &Action) -> String {
    let cluster = &view.name;
    match action {
        Action::AddLearner {
            address,
            member: None,
        } => {
            format!("Add {address} as a learner to {cluster}")
        }
        Action::AddLearner {
            address,
            member: Some(id),
        } => {
            format!("Add {id} at {address} as a learner to {cluster}")
        }
        Action::Promote { member } => {
            format!("Promote {} to voter in {cluster}", view.label_of(member))
        }
        Action::Demote { member } => {
            format!("Demote {} to learner in {cluster}", view.label_of(member))
        }
        Action::Remove { member } => format!("Remove {} from {cluster}", view.label_of(member)),
        Action::Transfer {
            member: Some(member),
        } => {
            format!(
                "Transfer leadership of {cluster} to {}",
                view.label_of(member)
            )
        }
        Action::Transfer { member: None } => match &view.leader.member {
            Some(leader) => {
                format!(
                    "Transfer leadership of {cluster} away from {}",
                    view.label_of(leader)
                )
            }
            None => format!("Transfer leadership of {cluster}"),
        },
        Action::Snapshot => format!("Take a snapshot of {cluster}"),
        Action::Defragment { member } => {
            format!("Defragment {} of {cluster}", view.label_of(member))
        }
        Action::CheckIntegrity => format!("Check the integrity of {cluster}"),
        Action::Compact => format!("Compact old revisions of {cluster}"),
        Action::Disarm => format!("Disarm all alarms of {cluster}"),
        Action::AcceptCluster => format!("Accept {cluster} as it is now"),
        Action::Recover { operation } => super::operation_title(view, operation),
    }
}

/// The request to the backend, after "Ask OpenBao".
#[must_use]
pub fn request(view: &ClusterView, action: &Action) -> String {
    if let Some(request) = of_backend(view.kind).request(view, action) {
        return request;
    }
    match action {
        Action::AddLearner { address, .. } => format!("to add {address} as a learner"),
        Action::Promote { member } => format!("to make {} a voter", view.label_of(member)),
        Action::Demote { member } => format!("to make {} a learner", view.label_of(member)),
        Action::Remove { member } => {
            format!(
                "to remove {} from the Raft configuration",
                view.label_of(member)
            )
        }
        Action::Transfer {
            member: Some(member),
        } => {
            format!("to transfer leadership to {}", view.label_of(member))
        }
        Action::Transfer { member: None } => "to make the leader step down".to_owned(),
        Action::Snapshot if view.groups.is_some() => "for a snapshot of every group".to_owned(),
        Action::Snapshot => "for a snapshot of the leader's state".to_owned(),
        Action::Defragment { member } => {
            format!("at {} to defragment its store", view.label_of(member))
        }
        Action::CheckIntegrity => "to check the leader's data model for inconsistencies".to_owned(),
        Action::Compact => "to delete all revisions before the current one".to_owned(),
        Action::Disarm => "to clear all alarms".to_owned(),
        Action::AcceptCluster => "the former history of the cluster; nothing is sent".to_owned(),
        Action::Recover { operation } => super::operation_request(operation).to_owned(),
    }
}

/// The condition to wait for, after "Wait".
#[must_use]
pub fn waiting(view: &ClusterView, action: &Action, timeout_ms: u64) -> String {
    let until = match action {
        Action::AddLearner { .. } if view.kind.membership_rules().join.may_need_unseal() => {
            "until the new member is unsealed and the leader reaches it as a learner".to_owned()
        }
        Action::AddLearner { .. } => {
            "until the new member is a learner in the Raft configuration".to_owned()
        }
        Action::Promote { .. } => "until it is a voter in the Raft configuration".to_owned(),
        Action::Demote { .. } => "until it is a learner in the Raft configuration".to_owned(),
        Action::Remove { .. } => "until it is removed from the Raft configuration".to_owned(),
        Action::Transfer {
            member: Some(member),
        } => {
            format!(
                "until a majority confirms {} as the leader",
                view.label_of(member)
            )
        }
        Action::Transfer { member: None } => "until a majority confirms another leader".to_owned(),
        Action::Snapshot if view.keeps_snapshots() => {
            "until the leader has stored the snapshot".to_owned()
        }
        Action::Snapshot => "until the download is complete".to_owned(),
        Action::Defragment { member } => {
            format!(
                "until it is done and {} responds again",
                view.label_of(member)
            )
        }
        Action::CheckIntegrity => "until the leader reports the end of the check".to_owned(),
        Action::Compact => "until the leader has deleted them".to_owned(),
        Action::Disarm => "until no member reports an alarm".to_owned(),
        Action::AcceptCluster => "until the cluster has been polled again".to_owned(),
        Action::Recover { .. } => "until that is done".to_owned(),
    };
    format!("{until}, at most {}", duration_in_seconds(timeout_ms))
}

fn duration_in_seconds(milliseconds: u64) -> String {
    if milliseconds <= 120_000 {
        format!("{} s", milliseconds / 1_000)
    } else {
        duration(milliseconds)
    }
}

/// The final check, after "Check".
#[must_use]
pub fn final_check(view: &ClusterView, action: &Action) -> String {
    match action {
        Action::Snapshot if view.keeps_snapshots() => {
            "that the leader reports the snapshot and its index; the file stays at the leader"
                .to_owned()
        }
        Action::Snapshot => "the complete file against its own checksums".to_owned(),
        Action::Recover { operation } => super::operation_check(operation).to_owned(),
        Action::CheckIntegrity => "the result; nothing is repaired".to_owned(),
        Action::AcceptCluster => "that no issue about its history is left".to_owned(),
        _ => "that the majority and the leader are as expected".to_owned(),
    }
}

/// Remaining manual steps and other notes.
#[must_use]
pub fn notes(view: &ClusterView, action: &Action, may_choose: bool) -> Vec<String> {
    if let Some(notes) = of_backend(view.kind).notes(view, action) {
        return notes;
    }
    match action {
        Action::AddLearner { address, .. } => vec![start_before_adding(address)],
        Action::Remove { member } => {
            removed(view, member, &format!(" and give it a new ID, not {member}"))
        }
        Action::Transfer { .. } if !may_choose => {
            vec![super::target_cannot_be_chosen(view.backend())]
        }
        Action::Promote { .. }
        | Action::Demote { .. }
        | Action::Transfer { .. }
        | Action::Snapshot
        | Action::AcceptCluster | Action::Recover { .. } => Vec::new(),
        Action::Compact => vec![super::compacting_frees_space()],
        Action::Disarm => vec![super::replace_damaged_member_first()],
        Action::Defragment { member } => vec![
            format!(
                "{} does not respond while this runs, usually a few seconds per gigabyte.",
                view.label_of(member)
            ),
            "Defragment one member at a time, the leader last. This frees only the space that compaction has released."
                .to_owned(),
        ],
        Action::CheckIntegrity => vec![
            "The check reads the whole data model, which can slow down a large network. If it finds problems, they stay listed as an issue until a later check finds none."
                .to_owned(),
        ],
    }
}

pub(super) fn start_before_adding(address: &str) -> String {
    format!("The new node must already run at {address}, with an empty data directory.")
}

pub(crate) fn unfinished_join() -> String {
    "If the change ends before the node has joined, do not unseal it: it would join without checks. Restart it and add it again.".to_owned()
}

/// `new_id` ends the last sentence. It is empty if the member may return with its ID.
pub(super) fn removed(view: &ClusterView, member: &MemberId, new_id: &str) -> Vec<String> {
    let name = view.label_of(member);
    vec![
        format!("Afterwards, stop the process of {name} and delete its data."),
        format!("To add it again later, empty its data directory first{new_id}."),
    ]
}

#[must_use]
pub fn moved_membership(was: &str, is: &str) -> String {
    format!("The membership has changed. Before: {was}. Now: {is}.")
}

#[must_use]
pub fn moved_leader(was: Option<&str>, is: Option<&str>) -> String {
    let word = |leader: Option<&str>| leader.unwrap_or("none").to_owned();
    format!(
        "The leader has changed. Before: {}. Now: {}.",
        word(was),
        word(is)
    )
}

#[must_use]
pub fn moved_target(was: &str, is: &str) -> String {
    format!("The state of the member has changed. Before: {was}. Now: {is}.")
}

#[must_use]
pub fn moved_term(was: u64, is: u64) -> String {
    format!("There was an election. Term before: {was}. Term now: {is}.")
}

#[must_use]
pub fn moved_verdict(was: Verdict, is: Verdict) -> String {
    format!(
        "The cluster's status has become worse. Before: {}. Now: {}.",
        verdict(was),
        verdict(is)
    )
}

/// Reasons that did not apply when the decision was made.
#[must_use]
pub fn moved_reasons(reasons: &[&str]) -> String {
    format!("New reasons against this change: {}.", listed(reasons))
}

/// A verdict in words.
#[must_use]
pub const fn verdict(verdict: Verdict) -> &'static str {
    match verdict {
        Verdict::Ok => "ok",
        Verdict::AtRisk => "at risk",
        Verdict::NoQuorum => "no quorum",
        Verdict::Unknown => "unknown",
    }
}

/// A role in a word.
#[must_use]
pub const fn role(role: Role) -> &'static str {
    match role {
        Role::Voter => "voter",
        Role::Learner => "learner",
        Role::Witness => "witness",
    }
}

/// The first word of a step that waits.
pub const WAIT: &str = "Wait";

/// The first word of a step that checks.
pub const CHECK: &str = "Check";

/// The first words of the step that makes the change.
#[must_use]
pub fn step_prefix(backend: &str, action: &Action) -> String {
    match action {
        Action::AcceptCluster
        | Action::Recover {
            operation: RecoveryOperation::Adopt { .. },
        } => "Forget".to_owned(),
        _ => format!("Ask {backend}"),
    }
}

#[must_use]
pub fn not_replaced() -> String {
    "The cluster has its known ID and history, so there is nothing to accept.".to_owned()
}

#[must_use]
pub fn old_revisions_lost() -> String {
    "Reads and watches that need an older revision fail afterwards.".to_owned()
}

#[must_use]
pub fn no_alarm() -> String {
    "No alarm is raised.".to_owned()
}

#[must_use]
pub fn store_still_full(name: &str) -> String {
    format!(
        "The store of {name} is still full, so the next write raises the alarm again. Free space or raise its quota first."
    )
}

#[must_use]
pub fn compacting_frees_space() -> String {
    "The current values of all keys are kept. Afterwards, defragment each member to make its store smaller."
        .to_owned()
}

#[must_use]
pub fn replace_damaged_member_first() -> String {
    "This clears all alarms. If one of them is CORRUPT, replace the damaged member first."
        .to_owned()
}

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

/// `address`: the Raft address that the new member has announced. Every join passes through this state, so
/// there is advice only once it is late.
#[must_use]
pub fn joined_but_unreached(name: &str, address: &str, is_late: bool) -> String {
    let fact = format!("{name} has joined, and waits for the leader to reach it at {address}.");
    if !is_late {
        return fact;
    }
    format!(
        "{fact} Open that port. If the address is wrong, remove {name} after this change and add it again."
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
