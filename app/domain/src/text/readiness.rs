//! The lines of readiness.

use quorate_model::{
    ClusterView, Deployment, Installation, MemberId, Quorum, ReadinessCode, ReadinessItem,
    ReadinessState, Registration, RestorableSnapshot, RestoreLevel, RestoreTest, Timestamp, Verb,
    Verdict,
};

use crate::text::{alternatives, duration, listed};

mod steps;

pub use steps::*;

/// The name of a member that does not exist yet.
pub const NEW_MEMBER: &str = "new-member";

pub fn sentence(verdict: Verdict, items: &[ReadinessItem]) -> String {
    let jobs = |state: ReadinessState| -> Vec<&str> {
        let items = items.iter().filter(|item| item.state == state);
        items.map(|item| job(item.code)).collect()
    };
    let (missing, unknown) = (jobs(ReadinessState::Missing), jobs(ReadinessState::Unknown));
    let you = if verdict == Verdict::Ok {
        "Healthy now, but you"
    } else {
        "You"
    };
    match (missing.len(), unknown.len()) {
        (0, 0) => "Ready for an emergency.".to_owned(),
        (0, 1..=3) => format!(
            "Quorate cannot tell yet whether you could {}.",
            alternatives(&unknown)
        ),
        (0, count) => {
            format!("Quorate cannot tell yet whether you are ready: {count} checks have no result.")
        }
        (1..=3, _) => format!("{you} could not {}.", alternatives(&missing)),
        (count, _) => format!("{you} are not ready for an emergency: {count} checks fail."),
    }
}

const fn job(code: ReadinessCode) -> &'static str {
    match code {
        ReadinessCode::MemberLoss => "lose a member safely",
        ReadinessCode::ZoneLoss => "lose a zone safely",
        ReadinessCode::Restart => "restart the members",
        ReadinessCode::Replace => "replace a member",
        ReadinessCode::Snapshot => "rely on a recent snapshot",
        ReadinessCode::Restore => "restore a snapshot",
        ReadinessCode::Notify => "get a notification",
    }
}

fn ago(age_ms: u64) -> String {
    format!("{} ago", duration(age_ms))
}

/// The step names the missing permission.
pub fn token_may_not(verb: Verb) -> Option<String> {
    let what = match verb {
        Verb::Recover => "restore a snapshot",
        Verb::Snapshot => "take a snapshot",
        Verb::Remove => "remove a member",
        Verb::Promote => "promote a learner",
        _ => return None,
    };
    Some(format!("Quorate's token is not allowed to {what}."))
}

pub fn state_unknown() -> String {
    "The state of the cluster is unknown.".to_owned()
}

pub fn tolerates(failures: i64) -> String {
    let noun = if failures == 1 { "failure" } else { "failures" };
    format!("Tolerates {failures} {noun}, also of the leader.")
}

pub fn tolerates_none(quorum: &Quorum) -> String {
    match quorum.voters {
        1 => "No failure tolerated: the cluster has only one voter.".to_owned(),
        voters => format!(
            "No failure tolerated: the quorum needs {} of {voters} voters.",
            quorum.majority
        ),
    }
}

pub fn any_host_may_fail() -> String {
    "Every group keeps its quorum if one host fails.".to_owned()
}

pub fn groups_depend_on(lost: &str, count: usize) -> String {
    let noun = if count == 1 { "group" } else { "groups" };
    format!("Without {lost}, {count} {noun} would have no quorum.")
}

pub fn any_zone_may_fail(count: usize) -> String {
    format!("Any of the {count} zones may fail.")
}

pub fn only_zone(zone: &str) -> String {
    format!(
        "The only zone is {zone}. After its loss, you need a snapshot that is stored elsewhere."
    )
}

pub fn zone_is_critical(zone: &str) -> String {
    format!("Without the zone {zone}, the cluster would have no quorum.")
}

pub fn zones_unknown(view: &ClusterView, members: &[&MemberId]) -> String {
    match members {
        [member] => format!("The zone of {} is unknown.", view.label_of(member)),
        _ => format!("The zones of {} members are unknown.", members.len()),
    }
}

pub fn deployment_unknown() -> String {
    "Quorate does not know how to stop and start the members.".to_owned()
}

pub fn templates_missing() -> String {
    "Quorate lacks commands for the machines of the members.".to_owned()
}

pub fn not_inspected(members: &[&str]) -> String {
    format!("Quorate has no inspection of {}.", listed(members))
}

pub fn inspection_is_old(members: &[&str], days: u64) -> String {
    format!(
        "The inspection of {} is more than {days} days old.",
        listed(members)
    )
}

pub fn uid_unknown() -> String {
    "The saved inspection has no UID of the StatefulSet, so scripts ask for the context of kubectl."
        .to_owned()
}

pub fn grants_no_stops(read_only: &str) -> String {
    format!("{read_only} Quorate also grants no stops for maintenance.")
}

pub fn not_enabled(installations: &[&Installation]) -> String {
    let hosts: Vec<&str> = installations.iter().map(|own| own.host.as_str()).collect();
    format!("The service does not start at boot on {}.", listed(&hosts))
}

pub fn tool_is_missing(installations: &[&Installation]) -> String {
    let hosts: Vec<&str> = installations.iter().map(|own| own.host.as_str()).collect();
    format!(
        "The tool that restores a snapshot is missing on {}.",
        listed(&hosts)
    )
}

pub fn seal_untested() -> String {
    "Quorate could not test whether the seal still reaches its key.".to_owned()
}

pub fn restarts(view: &ClusterView, installations: &[&Installation], now: Timestamp) -> String {
    let how = if installations.iter().any(|own| own.pod.is_some()) {
        "pods return by themselves"
    } else {
        "members start at boot"
    };
    let start = match installations.iter().filter_map(|own| own.saved_at).min() {
        Some(at) => format!(
            "All {} {how} (inspected {}).",
            installations.len(),
            ago(now.since(at))
        ),
        None => {
            "The members can restart one at a time; their start at boot is not checked.".to_owned()
        }
    };
    let is_shamir = |own: &&Installation| own.seal.as_deref() == Some("shamir");
    if view.needs_unseal_keys || installations.iter().any(is_shamir) {
        format!("{start} Each then needs the unseal keys.")
    } else {
        start
    }
}

pub fn restart_must_wait(why: &str) -> String {
    format!("A restart is not safe now. {why}")
}

pub fn cannot_join(rules: &[String]) -> String {
    match rules {
        [] => "No new address may join: `join_allowed` is empty.".to_owned(),
        _ => "`join_allowed` does not allow the address of a replacement.".to_owned(),
    }
}

pub fn replacement_of_groups() -> String {
    "New hosts may join. Only a preview checks each group.".to_owned()
}

pub fn during_maintenance() -> String {
    "Quorate checks this again after the maintenance.".to_owned()
}

pub fn too_small_to_replace() -> String {
    "With fewer than 3 voters, no quorum remains to replace a lost one.".to_owned()
}

pub fn learner_replaces() -> String {
    "A learner that is in sync can replace a lost voter.".to_owned()
}

pub fn replaces(registration: &Registration, rules: &[String]) -> String {
    match registration.hosts.deployment {
        Deployment::Kubeadm | Deployment::StatefulSet(_) => {
            "A lost voter can be rebuilt in its place.".to_owned()
        }
        Deployment::Systemd { .. } | Deployment::Custom(_) => {
            format!(
                "A new member at {} can replace a lost voter.",
                alternatives(rules)
            )
        }
    }
}

pub fn keeps_snapshots(view: &ClusterView) -> String {
    format!(
        "Quorate cannot download the snapshots of {}.",
        view.backend()
    )
}

pub fn no_snapshot() -> String {
    "There is no snapshot.".to_owned()
}

pub fn no_schedule() -> String {
    "No schedule takes snapshots.".to_owned()
}

pub fn snapshots_unlisted() -> String {
    "A schedule takes snapshots. Only the running server can check them.".to_owned()
}

pub fn snapshot_is_old(age_ms: u64, limit_ms: u64) -> String {
    format!(
        "The newest snapshot is {} old. The limit is {}; `alert_after` of a schedule sets it.",
        duration(age_ms),
        duration(limit_ms)
    )
}

pub fn snapshot_of_other_history() -> String {
    "The newest snapshot is from before the cluster was restored or rebuilt.".to_owned()
}

pub fn snapshot_unverified() -> String {
    "Quorate has not verified that it can read the newest snapshot.".to_owned()
}

pub fn has_snapshot(
    snapshot: &RestorableSnapshot,
    age_ms: u64,
    storages: &[String],
    next: Option<Timestamp>,
) -> String {
    let encrypted = if snapshot.is_encrypted {
        ", encrypted"
    } else {
        ""
    };
    let place = match storages {
        [] => "only on Quorate's machine".to_owned(),
        _ => format!("in {}", listed(storages)),
    };
    let schedule = if next.is_some() {
        ""
    } else {
        " No schedule takes the next one."
    };
    format!("{} old{encrypted}, {place}.{schedule}", duration(age_ms))
}

pub fn cannot_restore(view: &ClusterView) -> String {
    format!("Quorate has no recovery plan for {}.", view.backend())
}

pub fn credential_is_newer() -> String {
    "Quorate's token is newer than the snapshot, so a restore would delete it.".to_owned()
}

pub fn key_untested() -> String {
    "The snapshot is encrypted, and no restore test has shown that you have its key.".to_owned()
}

pub fn restores(
    snapshot: &RestorableSnapshot,
    passed: Option<&RestoreTest>,
    now: Timestamp,
) -> String {
    let keys = match (
        snapshot.origin.seal.as_deref(),
        snapshot.origin.seal_threshold,
    ) {
        (Some("shamir"), Some(count @ 2..)) => format!(" with {count} unseal keys"),
        (Some(_), _) => " with the key of its seal".to_owned(),
        (None, _) => String::new(),
    };
    let test = match passed {
        Some(test) if !keys.is_empty() && test.level < Some(RestoreLevel::Decrypts) => {
            format!(
                "A restore test passed {}, without unsealing.",
                ago(now.since(test.at))
            )
        }
        Some(test) => format!("A restore test passed {}.", ago(now.since(test.at))),
        None => "No restore test has run.".to_owned(),
    };
    format!("You can restore it{keys}, also if all members are lost. {test}")
}

pub fn no_receiver() -> String {
    "No receiver gets the issues of this cluster.".to_owned()
}

pub fn receiver_accepted(name: &str, age_ms: u64) -> String {
    format!("{name} accepted a message {}.", ago(age_ms))
}

pub fn receiver_fails(name: &str) -> String {
    format!("{name} did not accept the last message.")
}

pub fn receiver_untested(name: &str) -> String {
    format!("{name} has not received a message yet.")
}
