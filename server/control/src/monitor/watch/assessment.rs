//! Evaluates the result of a poll: assesses it, saves it, and reports the differences to the
//! previous one.

use std::{collections::BTreeSet, sync::PoisonError};

use quorate_domain::{activity::sample_of, health::remember, view::render};
use quorate_model::{
    ClusterView, EventKind, IssueCode, LaneState, LeaderStatus, MemberId, MemberView, Membership,
    Note, Observation, ResponseStatus, Timestamp,
};

use super::{ClusterMonitor, POLL_TIMEOUT, PollResult, group_monitors::record_bulk_events};
use crate::{
    Monitor, milliseconds,
    monitor::{cluster_metrics, poll_summary::PollSummary},
    wording,
};

/// What a poll means for the cluster.
pub(super) struct Assessment {
    pub(super) view: ClusterView,
    /// The membership, if a node reported it in this poll.
    pub(super) membership: Option<Membership>,
    has_new_addresses: bool,
}

/// Updates the cluster's state from a poll, and reports what has changed.
pub(super) fn apply_observation(
    service: &Monitor,
    monitor: &ClusterMonitor,
    observation: Observation,
    now: Timestamp,
) -> PollResult {
    let has_noted_issue = observation.notes.iter().any(is_issue);
    let is_missing = |note: &Note| matches!(note, Note::MissingPermission { .. });
    let lacks_permission = observation.notes.iter().any(is_missing);
    let Assessment {
        view,
        membership,
        has_new_addresses,
    } = assess(monitor, observation, now);
    if monitor.group.is_none() {
        cluster_metrics::update(&view);
        cluster_metrics::update_restore_tests(&view, &monitor.state.read().memory.restore_tests);
    }
    let mut sample = sample_of(&view, now);
    let next_within = monitor.intervals().longest();
    if let Some(poll) = &monitor.state.read().observation {
        // One late poll is no gap.
        let within_ms = milliseconds(2 * (next_within + POLL_TIMEOUT));
        monitor.member_history.lock().record(&view, poll, within_ms);
    }
    // The lane and the events must agree on how long the quorum was lost.
    let lacks_quorum = |summary: &PollSummary| summary.still_lacks_quorum(view.verdict);
    if monitor.summary.lock().as_ref().is_some_and(lacks_quorum) {
        sample.state = LaneState::NoQuorum;
    }
    let tolerance = service.states.record(&monitor.key(), sample, next_within);
    monitor.state.write().memory.tolerance_history = tolerance;
    report_changes(service, monitor, &view, membership, has_new_addresses, now);
    record_bulk_events(service, monitor, now);
    let answering = answering_members(&view);
    let is_led = view.leader.status == LeaderStatus::Agreed;
    let are_all_there =
        answering.len() == view.members.len() && view.quorum.participating == view.quorum.voters;
    PollResult {
        verdict: view.verdict,
        leader: view.leader.member,
        has_issue: has_noted_issue || !is_led || !are_all_there,
        lacks_permission,
        answering,
    }
}

/// Updates the cluster's state from a poll. `quorate check` uses this too, so it needs no services.
pub(super) fn assess(
    monitor: &ClusterMonitor,
    mut observation: Observation,
    now: Timestamp,
) -> Assessment {
    let groups = monitor.client.groups();
    let has_new_addresses = match &groups {
        None => monitor.known_addresses.learn(&observation, now),
        Some(groups) => {
            let groups = groups.read().unwrap_or_else(PoisonError::into_inner);
            monitor.known_addresses.learn_hosts(&groups, now)
        }
    };
    if let Some(last) = monitor.membership() {
        keep_zones(&mut observation, &last);
    }
    // Only a membership that a node reported now counts as news. Without one, the last known is shown.
    let membership = match observation.membership.clone() {
        Some(membership) if !observation.membership_remembered => Some(membership),
        reported => {
            if let (None, Some(last)) = (reported, monitor.membership()) {
                observation.use_remembered(last);
            }
            None
        }
    };
    if let Some(groups) = &groups {
        let mut groups = groups.write().unwrap_or_else(PoisonError::into_inner);
        groups.set_lag_warning(monitor.registration().thresholds.lag_warn);
    }
    let view = {
        let mut state = monitor.state.write();
        let previous = std::mem::take(&mut state.memory).without_future(now);
        state.memory = remember(
            previous,
            &monitor.registration(),
            &observation,
            &state.work,
            now,
        );
        let lineage = &mut state.memory.lineage;
        lineage.cluster_id = monitor.client.cluster_id().or(lineage.cluster_id.take());
        state.observation = Some(observation);
        render(&state, now)
    };
    Assessment {
        view: monitor.with_groups(view, now),
        membership,
        has_new_addresses,
    }
}

/// An agent reports only its own zone, and Vault reports zones only through its leader. The last known
/// zone of a silent member also replaces that from discovery, which must yield to the backend's.
fn keep_zones(observation: &mut Observation, last: &Membership) {
    let nodes = &observation.nodes;
    let has_leader = nodes
        .iter()
        .filter_map(|node| node.says.as_ref())
        .any(|status| status.claims_leadership);
    let memberships = observation.membership.iter_mut();
    for member in memberships.flat_map(|membership| &mut membership.members) {
        let has_answered = nodes
            .iter()
            .any(|node| node.id == member.id && node.answered());
        let is_current = has_answered && (has_leader || member.zone.is_some());
        let known = last
            .member(&member.id)
            .and_then(|known| known.zone.as_ref());
        if let Some(zone) = known.filter(|_| !is_current) {
            member.zone = Some(zone.clone());
        }
    }
}

/// Those that have joined, left, or got another role or address.
fn changed_members(old: &Membership, new: &Membership) -> Vec<MemberId> {
    let all = old.members.iter().chain(&new.members);
    let mut ids: BTreeSet<MemberId> = all.map(|member| member.id.clone()).collect();
    ids.retain(|id| {
        let both = old.member(id).zip(new.member(id));
        both.is_none_or(|(old, new)| old.role != new.role || old.address != new.address)
    });
    ids.into_iter().collect()
}

fn answering_members(view: &ClusterView) -> BTreeSet<MemberId> {
    let answers = |member: &&MemberView| {
        let serves = |status| {
            use ResponseStatus::{Forwards, Ok, OtherNode};
            matches!(status, Ok | Forwards | OtherNode)
        };
        member.answering && member.response.is_none_or(serves)
    };
    view.members
        .iter()
        .filter(answers)
        .map(|member| member.id.clone())
        .collect()
}

/// Whether the end of what the driver noted may show only in a complete poll. The other notes are facts
/// that rarely change.
const fn is_issue(note: &Note) -> bool {
    !matches!(
        note,
        Note::PlainHttp { .. }
            | Note::NoAuthentication
            | Note::MissingPermission { .. }
            | Note::CredentialExpires { .. }
            | Note::ClientCertificateExpires { .. }
            | Note::Alarm { .. }
            | Note::DowngradeEnabled { .. }
            | Note::EvidenceMissing { .. }
            | Note::RemovesSilentMembers { .. }
            | Note::Discovered { .. }
            | Note::SourceFailed { .. }
            | Note::CredentialUnreadable { .. }
    )
}

/// Reports what changed since the last poll as events, and saves the state. Events of a group go
/// only into its own timeline: a program has thousands of groups.
fn report_changes(
    service: &Monitor,
    monitor: &ClusterMonitor,
    view: &ClusterView,
    membership: Option<Membership>,
    has_new_addresses: bool,
    now: Timestamp,
) {
    let mut happened = Vec::new();
    let old = monitor.membership();
    let moved = membership
        .as_ref()
        .is_some_and(|new| old.as_ref() != Some(new));
    if let (Some(old), Some(new)) = (&old, &membership)
        && let Some(text) = wording::membership_changed(old, new)
    {
        // A recovery rewrites the membership on the machines, without any request to the cluster.
        let text = match monitor.started_recovery() {
            Some(title) => wording::part_of_plan(&text, &title),
            None if monitor.record_outside_change(old, new) => wording::outside_change(&text),
            None => text,
        };
        let member_ids = changed_members(old, new);
        happened.push(EventKind::MembershipChanged { text, member_ids });
    }
    let mut summary = PollSummary::of(view, &monitor.state.read().memory, now);
    let before = monitor.summary.lock().clone();
    let nothing = PollSummary::default();
    let earlier = before.as_ref().unwrap_or(&nothing);
    summary.continue_from(earlier, view, now);
    // The lock is read from the leader, which the first poll has to find.
    if monitor.lock.is_unknown() {
        summary.keep_issues(earlier, IssueCode::ReservedByOther);
    }
    happened.extend(earlier.until(&summary, now));
    if before.is_some_and(|before| before.is_like(&summary)) && !moved && !has_new_addresses {
        return;
    }
    *monitor.summary.lock() = Some(summary.clone());
    if let Some(new) = &membership {
        *monitor.last_membership.lock() = Some(new.clone());
    }
    service
        .events
        .add_observed(monitor, &monitor.key(), now, happened);
    // A group needs them only to notice that its program has got other seeds.
    let addresses = monitor.known_addresses.to_save(now);
    monitor
        .state_queue
        .enqueue(monitor.membership(), summary, addresses);
}
