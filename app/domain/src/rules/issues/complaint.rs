//! What a backend itself complains about: alarms, and errors that Quorate cannot classify. The same
//! complaint from several members is one issue.

use quorate_model::{Hazard, Issue, IssueCode, MemberId, Note, Severity, Statement};

use super::{advice, issue};
use crate::{
    rules::observe::status::{ClusterStatus, MemberStatus},
    state::DIFFERING_COMPARISONS,
    text,
};

pub(super) fn complaint_issues(status: &ClusterStatus<'_>, found: &mut Vec<Issue>) {
    let mut complaints: Vec<((IssueCode, &str), Vec<&MemberId>)> = Vec::new();
    for note in &status.observation.notes {
        let (key, member) = match note {
            Note::Alarm { member, alarm } => ((IssueCode::BackendAlarm, alarm.as_str()), member),
            Note::BackendError { member, text } => {
                ((IssueCode::BackendError, text.as_str()), member)
            }
            _ => continue,
        };
        match complaints.iter_mut().find(|(other, _)| *other == key) {
            Some((_, ids)) => ids.extend(
                member
                    .iter()
                    .filter(|id| !ids.contains(id))
                    .collect::<Vec<_>>(),
            ),
            None => complaints.push((key, member.iter().collect())),
        }
    }
    for ((code, words), ids) in complaints {
        let mut names: Vec<&str> = ids.iter().map(|id| status.name(id)).collect();
        // Members respond in any order.
        names.sort_unstable();
        let subjects: Vec<_> = ids.iter().filter_map(|id| status.member(id)).collect();
        let subject = subjects.first().copied().filter(|_| ids.len() == 1);
        let about = |severity, statement| issue(status, code, subject, severity, statement);
        if code == IssueCode::BackendError {
            let statement = text::backend_error(&text::backend(status.observation), &names, words);
            found.push(about(Severity::Warning, statement));
            continue;
        }
        let alarm = |steps| -> Statement { text::backend_alarm(&names, words, steps) };
        let disarm = advice::disarm();
        let raised = match words {
            "NOSPACE" => {
                let steps = [
                    advice::free_space(status),
                    advice::remove_full_learners(status),
                    disarm,
                ]
                .concat();
                about(Severity::Critical, alarm(steps)).with_hazard(None, Vec::new())
            }
            "CORRUPT" => {
                let mut named = differing_members(status);
                named.retain(|member| !ids.contains(&&member.member.id));
                named.extend(&subjects);
                if named.is_empty() && !ids.is_empty() {
                    // The damaged members have been removed.
                    found.push(
                        about(Severity::Critical, alarm(disarm)).with_hazard(None, Vec::new()),
                    );
                    continue;
                }
                let damaged = minority(status, &named);
                let steps = [advice::replace_damaged(status, damaged), disarm].concat();
                with_damaged(about(Severity::Critical, alarm(steps)), damaged)
            }
            _ => about(
                Severity::Critical,
                alarm([advice::check_log(), disarm].concat()),
            ),
        };
        found.push(raised);
    }
}

/// The members whose data differs, if a majority of the voters agrees against them. Otherwise it is
/// unknown whose data is right.
pub(super) fn minority<'s, 'a>(
    status: &ClusterStatus<'_>,
    differing: &'s [&'s MemberStatus<'a>],
) -> &'s [&'s MemberStatus<'a>] {
    let voters = differing
        .iter()
        .filter(|member| member.member.role.votes())
        .count();
    let spare = status.quorum.voters.saturating_sub(status.quorum.majority);
    if u32::try_from(voters).is_ok_and(|voters| voters <= spare) {
        differing
    } else {
        &[]
    }
}

pub(super) fn with_damaged(issue: Issue, damaged: &[&MemberStatus<'_>]) -> Issue {
    let ids = damaged
        .iter()
        .map(|member| member.member.id.clone())
        .collect();
    issue.with_hazard(Some(Hazard::DamagedData), ids)
}

pub(super) fn differing_members<'s, 'a>(
    status: &'s ClusterStatus<'a>,
) -> Vec<&'s MemberStatus<'a>> {
    let differs = |member: &&MemberStatus<'_>| {
        let comparisons = status.memory.trends.differing_data.get(&member.member.id);
        comparisons.is_some_and(|count| *count >= DIFFERING_COMPARISONS)
    };
    status.members.iter().filter(differs).collect()
}
