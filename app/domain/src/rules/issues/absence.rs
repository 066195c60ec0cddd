//! Why a cluster has no quorum: the voters that do not take part, grouped by cause, and the shortest
//! way back to a majority.

use quorate_model::{Answer, NextStep};

use super::{advice, pods};
use crate::{
    rules::observe::status::{ClusterStatus, MemberStatus},
    text,
    text::Absent,
};

/// The voters that keep the cluster from its majority. Without a leader, one that runs is not to blame.
fn missing<'s, 'a>(status: &'s ClusterStatus<'a>) -> impl Iterator<Item = &'s MemberStatus<'a>> {
    let has_leader = status.leader.member.is_some();
    let away = status.away_voters();
    away.filter(move |member| has_leader || !member.answering)
}

/// The names of the missing voters for each cause.
pub(super) fn causes<'a>(status: &'a ClusterStatus<'_>) -> Vec<(Absent, Vec<&'a str>)> {
    let mut causes: Vec<(Absent, Vec<&str>)> = Vec::new();
    for member in missing(status) {
        let cause = cause(member);
        let name = member.member.label();
        match causes.iter_mut().find(|(other, _)| *other == cause) {
            Some((_, names)) => names.push(name),
            None => causes.push((cause, vec![name])),
        }
    }
    causes
}

/// How to bring back as many voters as the majority needs. Unsealing comes first, because those nodes
/// run already. Recovery comes last, because it can lose writes.
pub(super) fn repair(status: &ClusterStatus<'_>) -> Vec<NextStep> {
    let with = |is_meant: fn(Absent) -> bool| -> Vec<&MemberStatus<'_>> {
        missing(status)
            .filter(|member| is_meant(cause(member)))
            .collect()
    };
    let sealed = with(|cause| cause == Absent::Sealed);
    let cut_off = with(|cause| cause == Absent::NotReplicating);
    let down = with(|cause| !matches!(cause, Absent::Sealed | Absent::NotReplicating));
    let members = status.members.iter();
    let running: Vec<&MemberStatus<'_>> = members.filter(|member| member.answering).collect();
    let running_voters = running
        .iter()
        .filter(|member| member.member.role.votes())
        .count();
    let majority = usize::try_from(status.quorum.majority).unwrap_or(usize::MAX);
    let to_start = majority.saturating_sub(running_voters + sealed.len());

    let reports: Vec<_> = sealed.iter().filter_map(|member| member.report).collect();
    let mut steps = advice::unseal_without_leader(status, &reports);
    steps.extend(
        cut_off
            .iter()
            .flat_map(|member| advice::reconnect(status, member)),
    );
    let needs_start = to_start > 0 && !down.is_empty();
    if needs_start && let Some(set) = status.registration.stateful_set() {
        steps.extend(pods::bring_back(status, set, &down));
    } else if needs_start {
        steps.push(NextStep::manual(text::bring_back_voters(
            to_start,
            &names(&down),
        )));
        let emptied = names(&with(|cause| cause == Absent::NotStarted));
        let conditions = emptied.into_iter().map(text::start_with_former_data);
        steps.extend(conditions.map(NextStep::manual));
        let timed_out: Vec<_> = down
            .into_iter()
            .filter(|member| member.has_timed_out())
            .collect();
        if !timed_out.is_empty() {
            steps.push(NextStep::manual(text::check_timeouts(&names(&timed_out))));
        }
    }
    if !running.is_empty() && cut_off.is_empty() {
        steps.push(NextStep::manual(text::leave_running(&names(&running))));
    }
    if to_start > 0 || steps.is_empty() {
        steps.push(text::recover_if_gone());
    }
    steps
}

fn names<'a>(members: &[&MemberStatus<'a>]) -> Vec<&'a str> {
    members.iter().map(|member| member.member.label()).collect()
}

fn cause(member: &MemberStatus<'_>) -> Absent {
    if member.fault().is_some() {
        return Absent::Stopped;
    }
    match member.report.map(|report| &report.answer) {
        Some(Answer::Sealed) => Absent::Sealed,
        Some(Answer::NotStarted) if member.has_never_run() => Absent::NeverRan,
        Some(Answer::NotStarted) => Absent::NotStarted,
        Some(Answer::Answered) => Absent::NotReplicating,
        Some(Answer::Denied(_) | Answer::InvalidResponse(_) | Answer::NotAsked) | None => {
            Absent::Unknown
        }
        Some(Answer::Silent(_)) => Absent::Silent,
    }
}
