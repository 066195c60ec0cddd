//! Proof that members have restarted, or that their machine has rebooted.
//!
//! A package restarts its service before the reboot that follows, so a restart proves no reboot.

use std::collections::BTreeSet;

use quorate_model::{
    ClusterView, Expect, HostState, MaintainedMember, Maintenance, MaintenanceEnd,
    MaintenanceTarget, MemberId, MemberState, PortState, Presence, RebootProgress, RebootProof,
    ResponseStatus, RestartProof, Timestamp,
};

use crate::{rules::observe::leader::CLAIM_HOLDS_MS, text};

/// How long an evicted pod may take to stop, in multiples of the time until a member counts as back. That is 80 s
/// for real clusters: more than a late delivery of the grant (25 s) and the default grace period of a pod (30 s).
const EVICTION_PERIODS: u64 = 8;

/// What was read about the process of a member just now. `None` proves nothing.
#[derive(Clone, Debug, Default)]
pub struct Sighting {
    pub presence: Option<Presence>,
    /// Identifies the process.
    pub instance: Option<String>,
    pub port: Option<PortState>,
}

impl Sighting {
    /// What it shows against a person's word that no restart of `member` is pending or under way.
    #[must_use]
    pub fn against_return(&self, member: &MaintainedMember) -> Option<String> {
        let is_away = match self.presence {
            _ if self.instance.is_some() => false,
            Some(presence) => presence == Presence::Stopped,
            // A member that reports its process will do so again in a moment.
            None => member.instance.is_some() || self.port == Some(PortState::Closed),
        };
        is_away.then(|| text::is_still_away(member.label()))
    }

    /// What it shows against a person's word that `member` has restarted, or its host has rebooted.
    #[must_use]
    pub fn against_restart(&self, member: &MaintainedMember) -> Option<String> {
        if self.instance.is_some() && self.instance == member.instance {
            return Some(text::has_old_process(member.label()));
        }
        self.against_return(member)
    }
}

/// What a recent poll shows about the process of a member. One late response is no absence.
#[must_use]
pub fn presence(id: &MemberId, view: &ClusterView) -> Option<Presence> {
    view.age_ms.filter(|age| *age <= CLAIM_HOLDS_MS)?;
    let is_long = |age: Option<u64>| age.is_none_or(|age| age >= view.thresholds.silent_after_ms);
    let Some(member) = view.member(id) else {
        let host = view
            .groups
            .as_ref()?
            .hosts
            .iter()
            .find(|host| host.id == *id)?;
        return match host.state {
            HostState::Answering => Some(Presence::Running),
            HostState::Unreachable if is_long(host.age_ms) => Some(Presence::Stopped),
            _ => None,
        };
    };
    let is_refused = member.response == Some(ResponseStatus::Refused);
    match member.state {
        MemberState::Sealed => Some(Presence::Sealed),
        MemberState::Unreachable if is_refused || is_long(member.age_ms) => Some(Presence::Stopped),
        _ => (member.answering && !is_refused).then_some(Presence::Running),
    }
}

/// Forgets all proof: only what happens after `sighting` counts.
pub fn begin_proof(member: &mut MaintainedMember, sighting: Sighting) {
    member.presence = if sighting.instance.is_some() {
        Presence::Running
    } else {
        sighting.presence.unwrap_or(Presence::Running)
    };
    member.last_instance.clone_from(&sighting.instance);
    member.instance = sighting.instance;
    (member.restart, member.reboot) = (None, None);
    member.reboot_progress = RebootProgress::default();
}

/// Records that the caller's work is done.
pub fn release(maintenance: &mut Maintenance, how: &MaintenanceEnd, now: Timestamp) {
    let is_first = maintenance.released_at.is_none();
    maintenance.released_at.get_or_insert(now);
    let ids = how
        .boot_id
        .as_ref()
        .zip(maintenance.request.boot_id.as_ref());
    let is_same_boot = ids.is_some_and(|(after, before)| is_same_id(before, after));
    if how.boot_id.is_some() {
        maintenance.end_boot_id.clone_from(&how.boot_id);
    }
    // Nothing is checked at a forced end, so a plan must not take it for a restart.
    let is_confirmed = how.confirm && !how.force;
    for member in &mut maintenance.members {
        if is_first || is_same_boot {
            (member.reboot, member.reboot_progress) = (None, RebootProgress::default());
        }
        if is_confirmed && member.restart != Some(RestartProof::NewProcess) {
            member.restart = Some(RestartProof::Confirmation);
        }
        // A pod that unseals itself can stop and return between two reads. Only the runner of a plan checks that.
        if how.restarted && maintenance.plan.is_some() && member.instance.is_none() {
            member.restart.get_or_insert(RestartProof::Report);
        }
        if is_confirmed && maintenance.request.expect == Expect::Reboot {
            member.reboot.get_or_insert(RebootProof::Confirmation);
        }
    }
}

/// Adds what `sightings` prove, one for each member.
pub fn observe(maintenance: &mut Maintenance, sightings: &[Sighting]) {
    let is_released = maintenance.released_at.is_some();
    let expects_reboot = maintenance.request.expect == Expect::Reboot;
    // A person who follows a plan does not report the end of a command.
    if expects_reboot && (is_released || maintenance.plan.is_some()) {
        let machines: BTreeSet<usize> = maintenance
            .members
            .iter()
            .map(|member| member.machine)
            .collect();
        for machine in machines {
            let members = maintenance.members.iter_mut().zip(sightings);
            let members =
                members.filter(|(member, _)| member.machine == machine && !member.is_removed);
            observe_reboot(members.collect(), is_released);
        }
    }
    for (member, sighting) in maintenance.members.iter_mut().zip(sightings) {
        observe_restart(member, sighting);
    }
    if expects_reboot && has_new_boot_id(maintenance) {
        for member in &mut maintenance.members {
            member.reboot.get_or_insert(RebootProof::BootId);
        }
    }
}

/// Whether an allowed eviction has caused no restart, and will cause none. A disruption budget can refuse it after
/// Quorate has allowed it, and nobody reports that. Each grant of a repeated request starts the time again.
#[must_use]
pub fn is_eviction_abandoned(maintenance: &Maintenance, stable_ms: u64, now: Timestamp) -> bool {
    matches!(maintenance.request.target, MaintenanceTarget::Pod { .. })
        && maintenance.unproven().is_some()
        && maintenance
            .released_at
            .is_some_and(|at| at.plus_ms(EVICTION_PERIODS * stable_ms) <= now)
}

/// Whether the caller has given another boot ID at the end than at the start.
#[must_use]
pub fn is_reboot_reported(maintenance: &Maintenance) -> bool {
    let ids = maintenance
        .request
        .boot_id
        .as_ref()
        .zip(maintenance.end_boot_id.as_ref());
    ids.is_some_and(|(before, after)| !is_same_id(before, after))
}

/// If all members still have their old process, one of the IDs is that of another machine.
fn has_new_boot_id(maintenance: &Maintenance) -> bool {
    let may_be_new =
        |member: &MaintainedMember| member.restart.is_some() || member.instance.is_none();
    is_reboot_reported(maintenance) && maintenance.members.iter().any(may_be_new)
}

/// The kernel writes a boot ID with hyphens, and systemd without.
fn is_same_id(one: &str, other: &str) -> bool {
    one.replace('-', "")
        .eq_ignore_ascii_case(&other.replace('-', ""))
}

fn observe_restart(member: &mut MaintainedMember, sighting: &Sighting) {
    // A sealed process does not report its start, and is probably a new one.
    if sighting.instance.is_some() || sighting.presence == Some(Presence::Sealed) {
        member.last_instance.clone_from(&sighting.instance);
    }
    let now = match (sighting.presence, sighting.port) {
        _ if sighting.instance.is_some() => Presence::Running,
        (_, Some(PortState::Closed)) => Presence::Stopped,
        // A frozen process still accepts connections.
        (None, _) | (Some(Presence::Stopped), Some(PortState::Open)) => return,
        // A silence may be one of the network, so it counts only where no start time can show more.
        (Some(Presence::Stopped), _) if member.instance.is_some() => return,
        (Some(now), _) => now,
    };
    let before = std::mem::replace(&mut member.presence, now);
    if matches!(
        member.restart,
        Some(RestartProof::Confirmation | RestartProof::NewProcess)
    ) {
        return;
    }
    if let Some((old, new)) = member.instance.as_ref().zip(sighting.instance.as_ref()) {
        member.restart = (old != new).then_some(RestartProof::NewProcess);
    } else if has_started(before, now) {
        member.restart = Some(RestartProof::Absence);
    }
}

/// A crash alone is no restart, and neither is unsealing.
const fn has_started(before: Presence, now: Presence) -> bool {
    matches!(
        (before, now),
        (Presence::Stopped, Presence::Sealed | Presence::Running)
            | (Presence::Running, Presence::Sealed)
    )
}

/// `members` are those of one machine.
fn observe_reboot(mut members: Vec<(&mut MaintainedMember, &Sighting)>, is_released: bool) {
    let are_down = members
        .iter()
        .all(|(_, seen)| matches!(seen.port, Some(PortState::Closed | PortState::HostAway)));
    let is_away = members
        .iter()
        .all(|(_, seen)| seen.port == Some(PortState::HostAway));
    let were_running = members
        .iter()
        .all(|(member, _)| member.reboot_progress.was_running);
    let outage = if is_away {
        Some(RebootProof::HostAway)
    } else {
        (are_down && were_running).then_some(RebootProof::MembersDown)
    };
    let mut has_survivor = false;
    for (member, seen) in &mut members {
        let progress = &mut member.reboot_progress;
        if progress.outage.is_none() {
            progress.was_sealed = member.presence == Presence::Sealed;
            progress.outage = outage;
        }
        progress.was_running |= is_released && seen.port == Some(PortState::Open);
        if progress.outage.is_none() || progress.has_stopped {
            continue;
        }
        let instances = member.last_instance.as_ref().zip(seen.instance.as_ref());
        has_survivor |= instances.is_some_and(|(before, now)| before == now);
        progress.has_stopped = instances.is_some_and(|(before, now)| before != now)
            || (member.last_instance.is_none() && seen.port == Some(PortState::Closed))
            || (!progress.was_sealed && seen.presence == Some(Presence::Sealed));
    }
    // After the host was away, one member that shows its start speaks for those that cannot.
    let is_proven = members
        .iter()
        .any(|(member, _)| member.reboot_progress.has_stopped)
        && members.iter().all(|(member, seen)| {
            seen.port == Some(PortState::Open)
                && (member.reboot_progress.has_stopped || member.last_instance.is_none())
        });
    for (member, _) in members {
        if has_survivor {
            // Only the network was away.
            member.reboot_progress = RebootProgress::default();
        } else if is_proven {
            member.reboot = member.reboot.or(member.reboot_progress.outage);
        }
    }
}

#[cfg(test)]
mod tests;
