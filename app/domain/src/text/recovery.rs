//! Sentences about recoveries: the sources and their losses, warnings, and wrong results.

use quorate_model::{
    ClusterName, ClusterView, Goal, GuideSection, Kind, Mismatch, NextStep, NodeState, PlanStep,
    Recovery, RecoveryOperation, RecoverySource, RestorableSnapshot, RestoreLevel, Role,
    SnapshotOrigin, Timestamp,
};

use super::{duration, entries, grouped, listed, plan_command, size};

mod steps;
pub(crate) mod undo;

pub use steps::RecoveryFacts;
pub(crate) use steps::{
    fetch_step, machine_step, recovery_notes, recovery_step, snapshot_of_present,
    snapshot_of_result,
};

#[must_use]
pub fn recover_if_gone() -> NextStep {
    let text =
        "Only if the missing voters are gone for good, recover the cluster. That can lose writes.";
    NextStep {
        plan: Some(Goal::Recover {
            from: None,
            from_snapshot: None,
            undo: None,
            with: Vec::new(),
        }),
        ..NextStep::guided(text, GuideSection::QuorumIsLost)
    }
}

pub(crate) fn recovery_situation(view: &ClusterView, has_leader: bool) -> String {
    if has_leader {
        format!(
            "{} has a leader. It can go back to a snapshot, and the steps for a lost majority are a runbook to keep.",
            view.name
        )
    } else {
        format!(
            "{} has no leader. Recover it only if its members do not come back: a recovery can lose writes.",
            view.name
        )
    }
}

pub(crate) fn recovery_basis(highest: Option<u64>, seen_at: Option<Timestamp>) -> String {
    match (highest, seen_at) {
        (Some(index), Some(at)) => format!(
            "Compared with index {}. Quorate last saw a leader at {}. Later writes are unknown.",
            grouped(index),
            at.in_words()
        ),
        (Some(index), None) => format!(
            "Compared with index {}, the highest that is known. Later writes are unknown.",
            grouped(index)
        ),
        (None, _) => "No index is known to compare the sources with.".to_owned(),
    }
}

pub(crate) fn source_state(role: Role, is_responding: bool, is_sealed: bool) -> String {
    let role = if role == Role::Learner {
        "learner"
    } else {
        "voter"
    };
    match (is_responding, is_sealed) {
        (_, true) => format!("{role} · sealed"),
        (true, _) => format!("{role} · responds"),
        (false, _) => format!("{role} · does not respond"),
    }
}

pub(crate) fn member_loss(loses_entries: Option<u64>, last_index: Option<u64>) -> String {
    match (loses_entries, last_index) {
        (Some(0), _) => "Has every known entry".to_owned(),
        (Some(count), _) => format!("Loses at least {}", entries(count)),
        (None, Some(index)) => format!("Loss unknown; last seen with index {}", grouped(index)),
        (None, None) => "Loss unknown".to_owned(),
    }
}

pub(crate) fn snapshot_name(at: Timestamp) -> String {
    format!("Snapshot of {}", at.in_words())
}

pub(crate) fn snapshot_state(snapshot: &RestorableSnapshot, is_foreign: bool) -> String {
    let state = match &snapshot.test {
        _ if is_foreign => "of another cluster",
        None => "never tested",
        Some(test) if !test.passed => "restore test failed",
        Some(test) if test.level == Some(RestoreLevel::Decrypts) => "restore test: decrypts",
        Some(_) => "restore test: loads",
    };
    let encrypted = if snapshot.is_encrypted {
        " · encrypted"
    } else {
        ""
    };
    format!("{state}{encrypted}")
}

pub(crate) fn snapshot_loss(loses_ms: u64, loses_entries: Option<u64>) -> String {
    match loses_entries {
        Some(0) => "Has every known entry".to_owned(),
        Some(count) => format!("Loses {}, at least {}", duration(loses_ms), entries(count)),
        None => format!("Loses {}", duration(loses_ms)),
    }
}

pub(crate) fn two_sources() -> String {
    "Name a member or a snapshot, not both.".to_owned()
}

pub(crate) fn no_such_snapshot(id: &str) -> String {
    format!("This cluster has no snapshot {id} that still exists and is signed by a trusted key.")
}

pub(crate) fn no_usable_snapshot() -> String {
    "This cluster has no usable snapshot. One that has failed its restore test must be named by its ID.".to_owned()
}

pub(crate) fn latest_is_ambiguous(newest: &str, source: &str) -> String {
    format!(
        "The latest snapshot, {newest}, was taken during an unfinished recovery, and may have the data that you wanted to replace. Name a snapshot by its ID. The source of that recovery was {source}."
    )
}

pub(crate) fn latest_is_unusable(newest: &str) -> String {
    format!(
        "The restore test of the latest snapshot, {newest}, shows that it is damaged or of another cluster. Name a snapshot by its ID: an older one, or this one to try it anyway."
    )
}

pub(crate) fn no_source() -> String {
    "No member responds, and there is no usable snapshot. If a machine still has its data, name that member (--from).".to_owned()
}

pub(crate) fn not_one_raft_address(name: &str, former: &str) -> String {
    format!(
        "A recovery from {name} uses its machine. If it has moved, --with takes its one new Raft address, in the form of {former}. Add other members afterwards."
    )
}

pub(crate) fn address_in_doubt(name: &str, known: &str, reported: &str) -> String {
    format!(
        "The cluster had {name} at {known}, but it now reports {reported}. Quorate cannot confirm that. Check its machine, and name its Raft address (--with)."
    )
}

pub(crate) fn address_seems_dead(name: &str, address: &str) -> String {
    format!(
        "Other members cannot reach {name} at {address}, and the recovery would keep that address. Repair it first, or name the addresses of all members (--with)."
    )
}

pub(crate) fn not_saved(why: Option<&str>) -> String {
    format!("Skipped: there is no snapshot. {}", why.unwrap_or_default())
        .trim()
        .to_owned()
}

pub(crate) fn still_runs(name: &str) -> String {
    format!("{name} still runs")
}

pub(crate) fn not_empty_yet(name: &str) -> String {
    format!("{name} does not run as an empty node yet")
}

pub(crate) fn still_empty(name: &str) -> String {
    format!("{name} has no data yet")
}

pub(crate) fn has_rejoined() -> String {
    "Observed: it has joined the recovered cluster.".to_owned()
}

pub(crate) fn too_many_machines(most: usize) -> String {
    match most {
        0 => "This recovery uses the machines of the members. Leave out --with.".to_owned(),
        _ => "The snapshot is loaded into one node. Name one address (--with), and add the others afterwards.".to_owned(),
    }
}

pub(crate) fn not_a_machine(kind: Kind, entry: &str) -> String {
    let (hint, example) = super::of_backend(kind).address_hint();
    format!(
        "{entry} is named twice, or is not the address of a new member. {hint} For example: {example}"
    )
}

pub(crate) fn no_machine_known() -> String {
    "The former members are unknown. Name the machines for the new cluster (--with).".to_owned()
}

pub(crate) fn no_api_address(name: &str) -> String {
    format!(
        "The API address of {name} is unknown, so Quorate could not check it. Choose another member, or name the machines (--with)."
    )
}

pub(crate) fn no_recover_template() -> String {
    "The program's command for offline recovery is a placeholder in these steps. Quorate takes no command from a member: set recover under [clusters.hosts].".to_owned()
}

pub(crate) fn no_lost_group() -> String {
    "This host has none of the groups that lack a leader. Choose another one.".to_owned()
}

pub(crate) fn witness_has_no_data(name: &str) -> String {
    format!("{name} is a witness, and has no data.")
}

pub(crate) fn snapshot_of_other_cluster(snapshot: &RestorableSnapshot) -> String {
    format!(
        "This snapshot was taken of another cluster (ID {}), and would replace all data and all access of this one. If the present cluster was built only to take it, stop its members and use `quorate recover`.",
        snapshot.origin.cluster_id.as_deref().unwrap_or("unknown")
    )
}

pub(crate) fn has_a_leader() -> String {
    "The cluster has a leader, so this must not be started now. Keep these steps as a runbook for a lost majority.".to_owned()
}

pub(crate) fn unsealing_heals() -> String {
    "Enough voters run. Unseal them: the cluster then elects a leader, and loses nothing. If they cannot be unsealed, stop or restart them first: an emptied node with retry_join can look sealed until it restarts."
        .to_owned()
}

pub(crate) fn majority_runs() -> String {
    "A majority of the voters runs. Check their network and their logs first: if they elect a leader, nothing is lost.".to_owned()
}

pub(crate) fn lost_recently(milliseconds: u64) -> String {
    format!(
        "At the time of planning, the leader was missing for only {}. The members may be restarting.",
        duration(milliseconds)
    )
}

#[must_use]
pub fn cancels_plan(title: &str) -> String {
    format!("The recovery cancels the plan \"{title}\".")
}

#[must_use]
pub fn ends_maintenance(title: &str, id: &str) -> String {
    format!(
        "The recovery ends the maintenance of {title} ({id}) once the cluster is recovered. Its members then no longer count as stopped."
    )
}

pub(crate) fn better_source(chosen: &RecoverySource, better: &RecoverySource) -> String {
    let more = chosen
        .loses_entries
        .unwrap_or(0)
        .saturating_sub(better.loses_entries.unwrap_or(0));
    format!(
        "This source lacks {} that another one has: {}.",
        entries(more),
        better.name
    )
}

pub(crate) fn sealed_sources(names: &[&str]) -> String {
    format!(
        "A sealed member reports no index, and may have newer data. To compare, unseal {} first.",
        listed(names)
    )
}

pub(crate) fn silent_source(name: &str) -> String {
    format!("{name} does not respond, so it is unknown how much of the data it has.")
}

pub(crate) fn needs_keys(origin: &SnapshotOrigin) -> String {
    match (origin.seal.as_deref(), origin.seal_threshold) {
        (Some("shamir"), Some(needed)) => format!("The snapshot has a Shamir seal. You need {needed} of the original unseal keys from that time; without them nobody can read it."),
        (Some("shamir") | None, _) => "You need the original unseal keys from the time of the snapshot; without them nobody can read it.".to_owned(),
        (Some(seal), _) => format!("The snapshot has a {seal} seal. The node needs the original key of that seal; recovery keys do not replace it."),
    }
}

pub(crate) fn goes_back(to: Timestamp, now: Timestamp) -> String {
    format!(
        "All writes since {} ({} ago) are lost. Tokens, users and passwords that were revoked since then are valid again: revoke them again afterwards.",
        to.in_words(),
        duration(now.since(to))
    )
}

pub(crate) fn token_is_newer() -> String {
    "Quorate's own token is newer than the snapshot, and will be gone. Have an administrator's token from before the snapshot ready: the plan asks you for a new one for Quorate.".to_owned()
}

pub(crate) fn test_has_failed(why: &str) -> String {
    format!("The restore test of this snapshot has failed. {why}")
}

pub(crate) fn upload_may_be_cut(bytes: u64, timeout_ms: u64) -> String {
    format!(
        "The snapshot has {}, and the listener cuts off an upload after {}. So its restore fails below {} per second.",
        size(bytes),
        duration(timeout_ms),
        size(bytes.saturating_mul(1_000) / timeout_ms.max(1))
    )
}

pub(crate) fn raise_read_timeout(hours: u64) -> String {
    format!(
        "Set http_read_timeout = \"{hours}h\" in the listener of each member, and restart them one by one."
    )
}

pub(crate) fn needs_new_credential() -> String {
    "The restored cluster rejects Quorate's credential. Create it again there, and write it to the file that the configuration names. Quorate reads it without a restart. If Quorate logs in, the cluster has an issue with the reason.".to_owned()
}

pub(crate) fn awaits_unseal(step: &PlanStep, state: NodeState) -> String {
    let name = step.label();
    match state {
        NodeState::Sealed => format!(
            "{name} unseals itself. If it stays sealed, its log has the cause, such as another key than the original one."
        ),
        NodeState::Empty => format!(
            "{name} has no data. Check that its data directory is the one in the commands, and run them again."
        ),
        _ => format!("{name} does not respond. If it has exited, its log has the cause."),
    }
}

pub(crate) fn has_healed() -> String {
    "The cluster has a leader again, so no recovery is needed. No data was rewritten. Start members that you have stopped; replace those whose data you have moved.".to_owned()
}

pub(crate) fn no_leader_after_early_join(names: &[&str]) -> String {
    format!(
        "There is no leader yet. A node that has joined before the snapshot was loaded still uses the temporary keys. If this lasts, restart {}.",
        listed(names)
    )
}

pub(crate) fn mismatch(mismatch: &Mismatch) -> String {
    let again = "Keep clients away, and recover again with the printed commands; the former data is still there.";
    match mismatch {
        Mismatch::NotRunning(name) => format!("{name} does not respond yet. If that lasts, read its log, and run its command again."),
        Mismatch::NoLeader => "There is no leader yet. If that lasts, the data was not rewritten: check the data directory, and run the command that rewrites it again.".to_owned(),
        Mismatch::Denied => needs_new_credential(),
        Mismatch::OtherMembers(members) => {
            let members: Vec<String> = members.iter().map(|member| format!("{} at {}", member.name, member.address)).collect();
            format!("The leader has other members or addresses than planned: {}. {again}", listed(&members))
        }
        Mismatch::OtherClusterId(name) => format!("{name} has the data of another cluster. {again}"),
        Mismatch::NotPlannedId(name) => format!("{name} has a former cluster ID, or another one than this plan's token gives, so it does not run with the rebuilt data. Check that its script has the data directory that it uses: see data_dir or unit under [clusters.hosts]. {again}"),
        Mismatch::NoRecord(name) => format!("{name} has no record of this recovery and its source. Check that recover under [clusters.hosts] uses the member's data, and passes on all arguments. {again}"),
        Mismatch::FormerMembers => "The cluster has a leader and its former members, and nothing proves that it has the chosen data: they may have returned with their own. Empty no member. Check that the writes that you expect are there.".to_owned(),
        Mismatch::HighRevision(name) => format!("The revision of {name} is too high for the chosen snapshot: it was restored from other data. {again}"),
        Mismatch::LowRevision(name) => format!("The revision of {name} is too low: it was restored from older data, without the higher revision, or not at all. {again}"),
        Mismatch::NotSwitchedBack(name) => format!("{name} does not run with the data from before the recovery. Keep clients away, check its data directory, and undo the recovery again."),
        Mismatch::OlderData => format!("The leader has older data than the chosen source. {again}"),
    }
}

pub(crate) fn recovered(recovery: &Recovery) -> String {
    let source = recovery
        .sources
        .iter()
        .find(|source| source.id == recovery.source);
    let source = source.map_or(&recovery.source, |source| &source.name);
    format!("The cluster accepts writes again. Source: {source}.")
}

pub(crate) fn keep_retired_off(retired: &[&str]) -> NextStep {
    NextStep::manual(format!(
        "Keep {} off. Data may have been rewritten already, and then former voters would form a second cluster.",
        listed(retired)
    ))
}

pub(crate) fn remove_decrypted_copies(hosts: &[&str]) -> String {
    format!(
        "If you have sent the snapshot manually, remove its decrypted copy: run the command on {}.",
        listed(hosts)
    )
}

pub(crate) fn back_to_full_size(
    goal: &Goal,
    cluster: &ClusterName,
    group: Option<&str>,
) -> NextStep {
    let subject = group.map_or_else(
        || "The cluster".to_owned(),
        |group| format!("Group {group}"),
    );
    let text = format!(
        "{subject} has fewer voters than before. Add the others again, as new members. Their addresses must match join_allowed in Quorate's configuration."
    );
    NextStep {
        plan: Some(goal.clone()),
        ..NextStep::command(text, plan_command(goal, cluster, group))
    }
}

pub(super) fn operation_title(view: &ClusterView, operation: &RecoveryOperation) -> String {
    let cluster = &view.name;
    match operation {
        RecoveryOperation::Save { member, .. } => {
            format!("Save a snapshot of {} in {cluster}", view.label_of(member))
        }
        RecoveryOperation::Restore { snapshot } => {
            format!("Restore {cluster} from the snapshot {snapshot}")
        }
        RecoveryOperation::Adopt { .. } => format!("Continue with the recovered {cluster}"),
        RecoveryOperation::Verify => format!("Check a write in {cluster}"),
    }
}

pub(super) const fn operation_request(operation: &RecoveryOperation) -> &'static str {
    match operation {
        RecoveryOperation::Save { .. } => "for a snapshot of this member's own state",
        RecoveryOperation::Restore { .. } => "at its leader to replace all data with the snapshot",
        RecoveryOperation::Adopt { .. } => "the former history of the cluster; nothing is sent",
        RecoveryOperation::Verify => "to make a write that leaves no data",
    }
}

pub(super) const fn operation_check(operation: &RecoveryOperation) -> &'static str {
    match operation {
        RecoveryOperation::Save { .. } => "the complete file against its own checksums",
        RecoveryOperation::Restore { .. } => "that a marker from just before is gone",
        RecoveryOperation::Adopt { .. } => "that no issue about its history is left",
        RecoveryOperation::Verify => "that the members agree",
    }
}
