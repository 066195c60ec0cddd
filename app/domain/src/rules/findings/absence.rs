//! Why a cluster has no quorum: the voters that do not take part, grouped by cause.

use super::advice;
use crate::rules::observe::status::{ClusterStatus, MemberStatus};
use crate::text::{self, Absent};
use crate::types::{Answer, MemberState, NextStep};

/// The names of the missing voters for each cause.
pub(super) fn causes<'a>(status: &'a ClusterStatus<'_>) -> Vec<(Absent, Vec<&'a str>)> {
    let mut causes: Vec<(Absent, Vec<&str>)> = Vec::new();
    for member in status.away_voters() {
        let (cause, name) = (cause(member), member.member.name.as_str());
        match causes.iter_mut().find(|(other, _)| *other == cause) {
            Some((_, names)) => names.push(name),
            None => causes.push((cause, vec![name])),
        }
    }
    causes
}

/// How to bring back as many voters as the majority needs.
pub(super) fn repair(status: &ClusterStatus<'_>) -> Vec<NextStep> {
    let away: Vec<&str> = status
        .away_voters()
        .map(|it| it.member.name.as_str())
        .collect();
    let quorum = &status.quorum;
    let missing = u64::from(quorum.majority.saturating_sub(quorum.participating));
    let mut steps = vec![NextStep::manual(text::bring_back_voters(missing, &away))];
    let sealed = status
        .away_voters()
        .filter(|it| it.state == MemberState::Sealed);
    for member in sealed {
        let address = member.report.and_then(|report| report.asked.as_deref());
        steps.extend(advice::unseal(status.observation.kind, address));
    }
    steps
}

fn cause(member: &MemberStatus<'_>) -> Absent {
    if member.fault().is_some() {
        return Absent::Stopped;
    }
    match member.report.map(|report| &report.answer) {
        Some(Answer::Sealed) => Absent::Sealed,
        Some(Answer::NotStarted) => Absent::NotStarted,
        Some(Answer::Answered) => Absent::NotReplicating,
        Some(Answer::Denied(_) | Answer::InvalidResponse(_) | Answer::NotAsked) | None => {
            Absent::Unknown
        }
        Some(Answer::Silent(_)) => Absent::Silent,
    }
}
