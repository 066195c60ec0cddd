//! Sentences about maintenance.

use quorate_model::{
    ClusterView, Expect, MaintenanceTarget, MemberId, MemberState, MemberView, NextStep, Quorum,
    Reservation, Statement, Timestamp, UnreadableKind, UnreadableWork,
};

use super::{duration, grouped, listed, quoted};

/// How many groups a sentence names.
const NAMED_GROUPS: usize = 3;

#[must_use]
pub fn maintenance_title(target: &MaintenanceTarget) -> String {
    match target {
        MaintenanceTarget::Members { cluster, members } => {
            format!("{} in {cluster}", listed(members))
        }
        MaintenanceTarget::Zone { cluster, zone } => format!("zone {zone} in {cluster}"),
        MaintenanceTarget::Host { host } => format!("host {host}"),
        MaintenanceTarget::Pod { namespace, name } => format!("pod {namespace}/{name}"),
    }
}

/// What an answer to "may this stop now?" is worth.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Assurance {
    /// A maintenance would prove and reserve it.
    Reservable,
    /// In read-only mode, by the last poll.
    Polled,
    /// In read-only mode, with a proof of replication.
    Proved,
}

impl Assurance {
    /// What follows an answer that permits the stop.
    const fn advice(self) -> &'static str {
        match self {
            Self::Reservable => "Start the maintenance first, to reserve this answer.",
            Self::Polled => {
                "In read-only mode, Quorate cannot reserve this answer. Confirm it with a dry run just before the stop."
            }
            Self::Proved => "In read-only mode, Quorate cannot reserve this answer.",
        }
    }
}

#[must_use]
pub fn maintenance_command(
    target: &MaintenanceTarget,
    expect: Expect,
    assurance: Assurance,
) -> String {
    let words: Vec<&str> = match target {
        MaintenanceTarget::Members { cluster, members } => {
            let members = members.iter().map(String::as_str);
            [cluster.as_str()].into_iter().chain(members).collect()
        }
        MaintenanceTarget::Zone { cluster, zone } => vec![cluster.as_str(), "--zone", zone],
        MaintenanceTarget::Host { host: name } | MaintenanceTarget::Pod { name, .. } => {
            vec!["--host", name]
        }
    };
    let mut words = [&["maintenance", "start"][..], &words, &["--for", "30m"]].concat();
    if expect != Expect::Nothing {
        words.extend(["--expect", expect.as_str()]);
    }
    if assurance == Assurance::Reservable {
        return super::command::with_placeholder(&words);
    }
    words.push("--dry-run");
    super::command::without_reason(&words)
}

/// `blocked`: the number of clusters that are not ready.
#[must_use]
pub fn stop_sentence(target: &MaintenanceTarget, blocked: usize, assurance: Assurance) -> String {
    let (what, pronoun) = match target {
        MaintenanceTarget::Members { members, .. } if members.len() > 1 => {
            (listed(members), "them")
        }
        MaintenanceTarget::Members { members, .. } => (listed(members), "it"),
        MaintenanceTarget::Zone { .. } => ("this zone".to_owned(), "it"),
        MaintenanceTarget::Host { .. } => ("this host".to_owned(), "it"),
        MaintenanceTarget::Pod { .. } => ("this pod".to_owned(), "it"),
    };
    let advice = assurance.advice();
    match (blocked, assurance) {
        (0, Assurance::Reservable) => format!("It is safe to stop {what}. {advice}"),
        (0, Assurance::Polled) => format!("By the last poll, {what} may stop. {advice}"),
        (0, Assurance::Proved) => format!("It is safe to stop {what} now. {advice}"),
        (1, _) => format!("Do not stop {what} yet. One cluster still needs {pronoun}."),
        (count, _) => format!("Do not stop {what} yet. {count} clusters still need {pronoun}."),
    }
}

/// "etcd-3 · leader"; only the names of several members.
pub(crate) fn stop_label(view: &ClusterView, members: &[MemberId]) -> String {
    let label = |id: &MemberId| match view.member(id) {
        Some(member) if members.len() > 1 => member.label().to_owned(),
        Some(member) if view.is_led_by(id) => format!("{} · leader", member.label()),
        Some(member) if member.votes() => format!("{} · voter", member.label()),
        Some(member) => format!("{} · learner", member.label()),
        None => id.to_string(),
    };
    members.iter().map(label).collect::<Vec<_>>().join(", ")
}

pub(crate) fn during_stop(quorum: &Quorum, moves_leadership: bool) -> String {
    let first = if moves_leadership {
        "Leadership moves first. "
    } else {
        ""
    };
    match quorum.tolerates {
        None => "It votes in no group.".to_owned(),
        Some(..=0) => format!("{first}Tolerates no more failures during the stop."),
        Some(1) => format!("{first}Tolerates 1 more failure during the stop."),
        Some(count) => format!("{first}Tolerates {count} more failures during the stop."),
    }
}

const FORCE: &str = "An administrator can accept the outage with --force.";

pub(crate) fn too_few_voters(names: &[&str], voters: u32) -> String {
    let voters = if voters == 1 {
        "1 voter".to_owned()
    } else {
        format!("{voters} voters")
    };
    format!(
        "With {voters}, the cluster has no quorum without {}. {FORCE}",
        listed(names)
    )
}

pub(crate) fn too_many_at_once(count: usize, limit: usize) -> String {
    format!(
        "This would stop {count} voters at once, and the limit is {limit}. Stop them one after the other, raise voters_in_maintenance, or use --force as an administrator."
    )
}

fn some_groups(groups: &[String]) -> String {
    match groups {
        [only] => format!("group {only}"),
        _ if groups.len() <= NAMED_GROUPS => format!("the groups {}", listed(groups)),
        _ => {
            let examples = groups.get(..NAMED_GROUPS).unwrap_or_default();
            format!("{} groups, such as {}", groups.len(), listed(examples))
        }
    }
}

pub(crate) fn groups_too_small(names: &[&str], groups: &[String]) -> String {
    let names = listed(names);
    let groups = some_groups(groups);
    format!("Without {names}, there are too few voters for a quorum in {groups}. {FORCE}")
}

pub(crate) fn groups_lose_quorum(names: &[&str], groups: &[String]) -> String {
    let names = listed(names);
    let groups = some_groups(groups);
    format!("Stopping {names} would leave no leader with a replicating majority in {groups}.")
}

pub(crate) fn no_member_to_stop() -> String {
    "The cluster does not list these members now.".to_owned()
}

pub(crate) fn stop_loses_quorum(
    view: &ClusterView,
    missing: &[&MemberView],
    names: &[&str],
) -> String {
    let cause = |member: &&MemberView| match (member.state, member.lag) {
        _ if member.maintenance.is_some() => format!("{} is in maintenance.", member.label()),
        (MemberState::CatchingUp, Some(lag)) => {
            format!(
                "{} is still catching up (lag {}).",
                member.label(),
                grouped(lag)
            )
        }
        (MemberState::Sealed, _) => format!("{} is sealed.", member.label()),
        (MemberState::Unreachable, _) => format!("{} is unreachable.", member.label()),
        _ => match view
            .issues
            .iter()
            .find(|issue| issue.makes_unsafe(&member.id))
        {
            Some(issue) => issue.text.clone(),
            None => format!("There is no proof that {} replicates.", member.label()),
        },
    };
    let mut causes: Vec<String> = missing.iter().map(cause).collect();
    causes.dedup();
    let text = format!(
        "{} Stopping {} would lose the quorum.",
        causes.join(" "),
        listed(names)
    );
    text.trim_start().to_owned()
}

pub(crate) fn other_maintenance(name: &str, other: &Reservation) -> String {
    format!("{name} is in maintenance ({}: {}).", other.by, other.reason)
}

/// The sentence of a cluster, whose tolerance does not count these members.
pub(crate) fn with_maintenance(sentence: String, names: &[&str]) -> String {
    match names {
        [] => sentence,
        [name] => format!("{sentence} {name} is in maintenance."),
        _ => format!("{sentence} {} are in maintenance.", listed(names)),
    }
}

pub(crate) fn counts_as_stopped(name: &str) -> String {
    format!("{name} is in maintenance, so it counts as stopped.")
}

#[must_use]
pub fn earlier_request() -> String {
    "An earlier request for maintenance is next.".to_owned()
}

#[must_use]
pub fn stop_during_change() -> String {
    "A change is running on this cluster.".to_owned()
}

#[must_use]
pub fn leadership_did_not_move(why: &str) -> String {
    format!(
        "Leadership did not move away. {why} Keep it running until you know the cause. The others may be unable to elect a leader, so check their logs and the connections between them."
    )
}

pub(crate) fn leadership_cannot_move(why: &str) -> String {
    format!("Leadership cannot move away yet. {why}")
}

/// No backend shows what its next start will find on the disk.
pub(crate) fn not_checked(view: &ClusterView, are_links_known: bool) -> String {
    let parts = [
        (!are_links_known).then_some("whether the followers reach each other"),
        view.read_only
            .then_some("whether the followers would store the next write (a test needs one)"),
        view.is_seal_untested
            .then_some("whether the seal works (that needs a snapshot)"),
        Some("whether the files and settings for the next start are intact"),
    ];
    let parts: Vec<&str> = parts.into_iter().flatten().collect();
    format!("Quorate cannot see {}.", parts.join(", or "))
}

#[must_use]
pub fn still_testing() -> String {
    "Quorate is still testing whether the members could start again. Try again in a moment."
        .to_owned()
}

pub(crate) fn leader_stays(name: &str) -> String {
    format!(
        "Quorate cannot move leadership away from {name} by itself here. Writes pause until another leader is elected."
    )
}

pub(crate) fn leader_must_move(name: &str) -> String {
    format!(
        "{name} leads, and Quorate cannot see whether the others could elect a leader. It may not move leadership by itself here, so transfer leadership first."
    )
}

/// Replaces [`leader_must_move`] once the transfer is requested.
#[must_use]
pub fn transfer_awaits_approval(change: &str) -> String {
    format!(
        "Leadership must move first. Quorate has requested that as change {change}, which waits for approval."
    )
}

#[must_use]
pub fn read_only_grants_nothing() -> String {
    "Read-only mode: Quorate says whether members may stop, but cannot reserve that in the cluster. Ask a Quorate that may change it.".to_owned()
}

pub(crate) fn stop_needs_weak_voter(issue: &str, name: &str) -> String {
    format!("{issue} During the stop, every write would need {name}.")
}

pub(crate) fn change_needs_weak_voter(issue: &str, weak: &str, name: &str) -> String {
    format!(
        "{issue} Without {name}, every write would need {weak}. Repair or replace {weak} first."
    )
}

pub(crate) fn restart_needs_keys(backend: &str) -> String {
    format!(
        "{backend} stays sealed after a restart. Have the unseal keys ready before you stop it."
    )
}

pub(crate) fn removed_after(backend: &str, after_ms: u64) -> String {
    let after = duration(after_ms);
    format!(
        "The autopilot of {backend} removes a member that stays away for {after}. Bring it back before that."
    )
}

pub(crate) fn in_maintenance(name: &str, of: &Reservation, until: Timestamp) -> Statement {
    let until = until.in_words();
    let by = &of.by;
    let reason = &of.reason;
    Statement::new(
        format!("{name} is in maintenance until {until} ({by}: {reason})."),
        Vec::new(),
    )
}

#[must_use]
pub fn work_unreadable(work: &UnreadableWork) -> Statement {
    let id = &work.id;
    let cluster = quoted(work.cluster.as_str());
    let what = match work.kind {
        UnreadableKind::Maintenance => format!("Quorate cannot read the open maintenance {id}"),
        UnreadableKind::Plan => {
            format!("The plan {id} has ended, because its saved state is damaged")
        }
        UnreadableKind::Policy => {
            let (whose, target) = if work.is_for_all_policies() {
                ("all policies", "--all".to_owned())
            } else {
                ("the policy", cluster)
            };
            let text =
                format!("Quorate cannot read whether somebody has paused {whose}, and assumes so.");
            let step = NextStep::command(
                "Find the last pause in the audit log. If it is no longer needed, resume.",
                format!("quorate ctl policy resume {target}"),
            );
            return Statement::new(text, vec![step]);
        }
    };
    let text = format!(
        "{what}. A member may be about to stop, so stops, changes of voters and the policy are blocked."
    );
    let step = NextStep::command(
        "Find the work in the audit log, and make sure that no stop or restart is pending. Then unblock the cluster as an administrator.",
        format!("quorate ctl unblock {cluster}"),
    );
    Statement::new(text, vec![step])
}

pub(crate) fn maintenance_overdue(name: &str, of: &Reservation, until: Timestamp) -> Statement {
    let until = until.in_words();
    let by = &of.by;
    let reason = &of.reason;
    let text = format!(
        "The maintenance of {name} was due to end at {until} ({by}: {reason}). It still counts as stopped."
    );
    let replace = NextStep::manual(format!(
        "If {name} does not come back, replace it. That ends its maintenance."
    ));
    Statement::new(text, vec![end_maintenance(name, &of.id), replace])
}

#[must_use]
pub fn end_maintenance(name: &str, id: &str) -> NextStep {
    NextStep::command(
        format!(
            "Make sure that {name} runs and that no restart of it is pending. Then end its maintenance."
        ),
        format!("quorate ctl maintenance end {} --confirm", quoted(id)),
    )
}

#[must_use]
pub fn waits_for_restart(name: &str, id: &str) -> String {
    format!(
        "{name} has not restarted yet. If no restart is pending, confirm that: quorate ctl maintenance end {id} --confirm"
    )
}

#[must_use]
pub fn waits_for_reboot(host: &str, id: &str) -> String {
    format!(
        "There is no proof yet that {host} has rebooted; a restart of its members is none. If no reboot is pending, confirm that: quorate ctl maintenance end {id} --confirm"
    )
}

pub(crate) fn has_old_process(name: &str) -> String {
    format!("{name} has not restarted: it reports the same process as before")
}

pub(crate) fn is_still_away(name: &str) -> String {
    format!("{name} does not respond, so its restart is not over")
}

#[must_use]
pub fn waits_for_boot(host: &str) -> String {
    format!("{host} has gone down. There is no proof yet that all its members have started again.")
}

pub(crate) fn waits_for_command(name: &str) -> String {
    format!(
        "The command for {name} has not returned yet. If its client has died and nothing is pending, confirm this step."
    )
}

pub(crate) fn host_is_shared(host: &str) -> String {
    format!(
        "Other members also run on {host}, and this answer does not cover them. To stop the machine, start a maintenance of the host."
    )
}

pub(crate) fn members_may_be_on_host() -> String {
    "Quorate has not read the members of every cluster, so this host may run more than it has counted. Resolve the issue of that cluster first.".to_owned()
}

pub(crate) fn host_names_unresolved() -> String {
    "Some host names do not resolve, or only to loopback or a proxy, so another cluster may use this machine under another name. Repair DNS, or list the names under [[hosts]] in the configuration.".to_owned()
}

#[must_use]
pub fn stop_is_partly_checked(assurance: Assurance) -> String {
    let answer =
        "The known members on this host may stop, but it may have others. Read the warning first.";
    match assurance {
        Assurance::Reservable => answer.to_owned(),
        Assurance::Polled | Assurance::Proved => format!("{answer} {}", assurance.advice()),
    }
}

/// For a plan, whose readers may not see the other cluster.
#[must_use]
pub fn host_is_needed(host: &str) -> String {
    format!("Another cluster still needs {host}. `quorate ctl hosts` shows why.")
}

#[must_use]
pub fn member_of_other_cluster() -> String {
    "A member of another cluster on this host".to_owned()
}

#[must_use]
pub fn reboot_stops_others() -> String {
    "Other clusters have members on these hosts. Each reboot waits for them too, and reserves their members.".to_owned()
}

#[must_use]
pub fn host_has_hidden_members() -> String {
    "It has members of a cluster that you may not see.".to_owned()
}

#[must_use]
pub fn waits_for_return(name: &str, is_sealed: bool) -> String {
    if is_sealed {
        format!("{name} is sealed. Unseal it, unless it unseals itself.")
    } else {
        format!("{name} does not replicate yet.")
    }
}

#[must_use]
pub fn waits_for_stability(stable_ms: u64) -> String {
    format!(
        "Replication must go on for {} without a break.",
        super::duration(stable_ms)
    )
}
