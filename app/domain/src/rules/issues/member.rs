//! Issues about one member: why it does not answer, its lag, its pending role change.

use quorate_model::{
    Action, Answer, Issue, IssueCode, JoinObstacle, MemberState, NextStep, NodeReport, Note,
    ResponseStatus, Role, Severity, Statement,
};

use super::{
    access::{cause, issue_about},
    advice, issue, issue_key, votes_and_answers,
};
use crate::{
    rules::observe::{
        participation::has_leader_contact,
        status::{ClusterStatus, MemberStatus},
    },
    state::UnappliedEntries,
    text,
};

/// A role change that stays pending for this long is worth a warning, in milliseconds.
const ROLE_CHANGE_DELAY_MS: u64 = 60_000;

/// A leader that has applied nothing for this long while more was committed hangs, in milliseconds.
const APPLIES_WITHIN_MS: u64 = 10_000;

pub(super) fn member_issues(
    status: &ClusterStatus<'_>,
    member: &MemberStatus<'_>,
    found: &mut Vec<Issue>,
) {
    let has_leader_contact = is_reached_only_by_leader(status, member);
    let mut add = |code, severity, statement| {
        found.push(Issue {
            has_leader_contact,
            ..issue(status, code, Some(member), severity, statement)
        });
    };
    let name = member.member.label();
    let role = member.member.role;
    let absent = absence_severity(status, role);
    if let Some((code, statement)) = join_obstacle(status, member) {
        return add(code, absent, statement);
    }
    let cause = member.report.and_then(|report| cause(status, report));
    match member.report.map(|report| &report.answer) {
        // The cause has its own issue.
        Some(_) if cause.is_some() => {}
        Some(Answer::Silent(why)) => {
            if let Some(silent) = member.silent_ms {
                let thresholds = &status.registration.thresholds;
                let severity = match silent {
                    silent if silent < thresholds.silent_after_ms => Severity::Info,
                    // It may be restarting.
                    silent if silent < thresholds.lost_after_ms => Severity::Warning,
                    _ if has_leader_contact => Severity::Warning,
                    _ => absent,
                };
                let zone = last_of_zone(status, member);
                let absence = text::Absence {
                    name,
                    silent_ms: silent,
                    has_answered: member.age_ms.is_some(),
                    why,
                    has_leader_contact,
                    zone: zone.as_ref(),
                };
                let next_steps = if has_leader_contact {
                    advice::reach(member)
                } else if role.votes() {
                    advice::replace(status, member)
                } else {
                    vec![NextStep::manual(text::check_learner(name))]
                };
                let statement = text::member_unreachable(&absence, next_steps);
                add(IssueCode::MemberUnreachable, severity, statement);
            }
        }
        Some(Answer::Sealed) => {
            let next_steps = member.report.map(|report| advice::unseal(status, report));
            let statement = text::member_sealed(&[name], next_steps.into_iter().collect());
            add(IssueCode::MemberSealed, absent, statement);
        }
        Some(Answer::NotStarted) => {
            // A learner may have no log yet, but a voter had one when it was promoted.
            let has_reported = member.report.is_some_and(|report| report.says.is_some());
            let statement = if member.has_never_run() {
                text::member_never_ran(member.member.label(), advice::start(status, member))
            } else if has_reported && role.votes() {
                text::member_lost_data(name, advice::restore_data(status, member))
            } else {
                text::member_not_started(name, advice::restore_data(status, member))
            };
            add(IssueCode::MemberNotStarted, absent, statement);
        }
        // The note about it has a different next step.
        Some(Answer::NotAsked) if may_be_no_member(status, member) => {}
        Some(Answer::NotAsked) => {
            add(
                IssueCode::MemberUnconfirmed,
                Severity::Warning,
                text::member_unconfirmed(name),
            );
        }
        Some(Answer::Answered | Answer::Denied(_) | Answer::InvalidResponse(_)) | None => {}
    }
    if let Some(why) = member.report.and_then(rejects_all) {
        let leads = status.leader.member.as_ref() == Some(&member.member.id);
        add(
            IssueCode::MemberNotServing,
            if leads {
                Severity::Critical
            } else {
                Severity::Warning
            },
            text::member_not_serving(name, leads, why),
        );
    }
    if let Some(waiting) = unapplied_entries(status, member) {
        add(
            IssueCode::MemberNotServing,
            Severity::Critical,
            text::leader_applies_nothing(name, waiting),
        );
    }
    if let Some(restarts) = status.memory.trends.flaps(&member.member.id, status.now) {
        let statement = text::member_flapping(name, restarts);
        add(IssueCode::MemberFlapping, Severity::Warning, statement);
    }
    if let Some(write_ms) = member.says().and_then(|says| says.slow_disk_ms) {
        let statement = text::disk_slow(name, write_ms, advice::relieve_disk(status, member));
        add(IssueCode::DiskSlow, Severity::Warning, statement);
    }
    if let Some(blockage) = member.report.and_then(|report| report.response.blockage) {
        add(
            IssueCode::MemberNotServing,
            Severity::Warning,
            text::member_blocked(name, blockage),
        );
    }
    if let Some(fault) = member.fault() {
        add(
            IssueCode::MemberFault,
            Severity::Critical,
            text::member_fault(name, fault),
        );
    }
    // Without a leader nothing replicates, which is one issue about the cluster.
    let has_leader = status.leader.member.is_some();
    if member.state == MemberState::Starting {
        add(
            IssueCode::MemberStarting,
            Severity::Info,
            text::member_starting(name),
        );
    } else if let Some(why) = status.why_not_replicating(member).filter(|_| has_leader) {
        let severity = if member.participation.counts {
            Severity::Info
        } else {
            absent
        };
        let next_steps = advice::reconnect(status, member);
        let statement = text::member_not_replicating(name, &why, next_steps);
        add(IssueCode::MemberNotReplicating, severity, statement);
    }
    if member.state == MemberState::CatchingUp {
        let severity = if role.votes() {
            Severity::Warning
        } else {
            Severity::Info
        };
        add(
            IssueCode::MemberLagging,
            severity,
            text::member_lagging(name, member.lag.map(|(lag, _)| lag), role.votes()),
        );
    }
    pending_role_issue(status, member, found);
}

fn is_reached_only_by_leader(status: &ClusterStatus<'_>, member: &MemberStatus<'_>) -> bool {
    let since = status.memory.silent_since.get(&member.member.id);
    since.is_some_and(|since| {
        // A new leader counts the time since the last contact from its election.
        let since = status
            .leader
            .since
            .map_or(*since, |elected_at| elected_at.max(*since));
        let silent_ms = status.now.since(since);
        has_leader_contact(status.observation, &member.member.id, silent_ms)
    })
}

/// While no node reports the membership, only the answers of the polled nodes are available.
pub(super) fn unlisted_node_issues(status: &ClusterStatus<'_>, found: &mut Vec<Issue>) {
    let nodes = status.observation.nodes.iter();
    let sealed: Vec<&NodeReport> = nodes.filter(|node| node.answer == Answer::Sealed).collect();
    if !sealed.is_empty() {
        let steps = advice::unseal_without_leader(status, &sealed);
        let describe = |names: &[&str]| text::member_sealed(names, steps);
        let code = IssueCode::MemberSealed;
        found.push(issue_about(
            status,
            code,
            &sealed,
            Severity::Critical,
            describe,
        ));
    }
    for report in &status.observation.nodes {
        found.extend(flapping_node_issue(status, report));
        if cause(status, report).is_some() {
            continue;
        }
        let name = report.asked.as_deref().unwrap_or(report.id.as_str());
        let (code, statement) = match &report.answer {
            Answer::NotStarted => (
                IssueCode::MemberNotStarted,
                text::member_not_started(name, vec![NextStep::manual(text::start_with_data())]),
            ),
            Answer::Silent(why) => (
                IssueCode::MemberUnreachable,
                Statement::new(text::never_answered(name, why), Vec::new()),
            ),
            Answer::Answered => match rejects_all(report) {
                Some(why) => {
                    let says = report.says.as_ref();
                    let leads = says.is_some_and(|says| says.claims_leadership);
                    (
                        IssueCode::MemberNotServing,
                        text::member_not_serving(name, leads, why),
                    )
                }
                None => continue,
            },
            Answer::Sealed | Answer::Denied(_) | Answer::InvalidResponse(_) | Answer::NotAsked => {
                continue;
            }
        };
        let mut node_issue = issue(status, code, None, Severity::Warning, statement);
        node_issue.member = Some(report.id.clone());
        found.push(node_issue);
    }
}

/// For the hosts of a program with many groups, which are in no membership.
fn flapping_node_issue(status: &ClusterStatus<'_>, report: &NodeReport) -> Option<Issue> {
    let restarts = status.memory.trends.flaps(&report.id, status.now)?;
    let (code, name) = (IssueCode::MemberFlapping, report.id.as_str());
    let known_since = status.memory.issue_since.get(&issue_key(&code, Some(name)));
    Some(Issue::new(
        code,
        Some(report.id.clone()),
        known_since.copied().unwrap_or(status.observation.taken_at),
        Severity::Warning,
        text::member_flapping(name, restarts),
    ))
}

/// How many entries wait for a leader whose state machine hangs. Lag does not show that, because it is
/// measured against the leader. Some entries are never applied, so the number must grow.
fn unapplied_entries(status: &ClusterStatus<'_>, member: &MemberStatus<'_>) -> Option<u64> {
    let UnappliedEntries {
        applied,
        committed: committed_then,
        since,
    } = status.memory.unapplied?;
    let leads = status.leader.member.as_ref() == Some(&member.member.id);
    let committed = member.says()?.commit_index.filter(|_| leads)?;
    let is_late = status.observation.taken_at.since(since) > APPLIES_WITHIN_MS;
    (is_late && committed > committed_then + 2).then(|| committed.saturating_sub(applied))
}

/// Why a node that reports its own status rejects all requests.
pub(super) fn rejects_all(report: &NodeReport) -> Option<&str> {
    let response = &report.response;
    let rejects = report.answered() && response.status == Some(ResponseStatus::NotServing);
    response.restriction.as_deref().filter(|_| rejects)
}

fn may_be_no_member(status: &ClusterStatus<'_>, member: &MemberStatus<'_>) -> bool {
    status
        .observation
        .notes
        .iter()
        .any(|note| matches!(note, Note::MaybeNoMember { member: id } if *id == member.member.id))
}

fn pending_role_issue(
    status: &ClusterStatus<'_>,
    member: &MemberStatus<'_>,
    found: &mut Vec<Issue>,
) {
    let Some(wanted) = member
        .member
        .wanted_role
        .filter(|wanted| *wanted != member.member.role)
    else {
        return;
    };
    let leads = status.leader.member.as_ref() == Some(&member.member.id);
    let backend = text::backend(status.observation);
    let name = member.member.label();
    let mut statement = text::role_change_issue(name, wanted.votes(), leads, &backend);
    // No other member could take over, for example after the recovery of a learner.
    if member.member.role.votes() && status.quorum.voters == 1 {
        let promote = Action::Promote {
            member: member.member.id.clone(),
        };
        statement.next_steps = vec![NextStep::change(text::keep_only_voter(name), promote)];
    }
    let mut pending = issue(
        status,
        IssueCode::RoleChangePending,
        Some(member),
        Severity::Info,
        statement,
    );
    if leads || status.now.since(pending.since) >= ROLE_CHANGE_DELAY_MS {
        pending.severity = Severity::Warning;
    }
    found.push(pending);
}

/// The severity of an absent member: `Critical` for a voter once the cluster tolerates no failure.
fn absence_severity(status: &ClusterStatus<'_>, role: Role) -> Severity {
    let spare = status
        .quorum
        .tolerates
        .is_some_and(|tolerates| tolerates > 0);
    if role.votes() && !spare {
        Severity::Critical
    } else {
        Severity::Warning
    }
}

/// The zone of a voter and how many of the zone's voters still answer.
fn last_of_zone<'a>(
    status: &ClusterStatus<'a>,
    member: &MemberStatus<'a>,
) -> Option<(&'a str, u64)> {
    let zone = status
        .zone(member.member)
        .filter(|_| member.member.role.votes())?;
    let left = status
        .members
        .iter()
        .filter(|other| votes_and_answers(other) && status.zone(other.member) == Some(zone))
        .count();
    Some((zone, u64::try_from(left).unwrap_or(u64::MAX)))
}

/// What the driver has found at the member's peer address.
pub(super) fn noted_join_obstacle<'a>(
    status: &'a ClusterStatus<'_>,
    member: &MemberStatus<'_>,
) -> Option<&'a JoinObstacle> {
    status.observation.notes.iter().find_map(|note| match note {
        Note::NotJoined { member: id, cause } if *id == member.member.id => Some(cause),
        _ => None,
    })
}

/// Replaces the issue about the member's response, which is only a symptom.
pub(super) fn join_obstacle(
    status: &ClusterStatus<'_>,
    member: &MemberStatus<'_>,
) -> Option<(IssueCode, Statement)> {
    // Of a member that responds, the issue about its links has the cause.
    let Some(cause) = noted_join_obstacle(status, member).filter(|_| member.says().is_none())
    else {
        return unreached_new_member(status, member);
    };
    let name = member.member.label();
    let address = &member.member.address;
    let statement = match cause {
        JoinObstacle::OtherCluster => {
            text::runs_as_other_cluster(name, advice::dissolve(status, member))
        }
        JoinObstacle::WrongCertificate(names) => text::wrong_peer_certificate(name, address, names),
        JoinObstacle::WrongScheme => text::wrong_peer_scheme(name, address),
        JoinObstacle::Unknown => {
            return member.has_never_run().then(|| {
                (
                    IssueCode::MemberNotStarted,
                    text::runs_without_joining(name),
                )
            });
        }
    };
    Some((IssueCode::MemberCannotJoin, statement))
}

/// A node that joins sealed stays so, and reports no API address, until the leader has sent it the data.
fn unreached_new_member(
    status: &ClusterStatus<'_>,
    member: &MemberStatus<'_>,
) -> Option<(IssueCode, Statement)> {
    let report = member.report?;
    let id = &member.member.id;
    let progress = status.observation.progress.get(id)?;
    let is_new = !member.member.role.votes()
        && progress.last_index.is_none()
        && !status.memory.last_index.contains_key(id);
    if !is_new
        || !status
            .observation
            .kind
            .membership_rules()
            .join
            .may_need_unseal()
    {
        return None;
    }
    let code = match report.answer {
        Answer::NotAsked | Answer::Sealed | Answer::NotStarted if progress.is_lost => {
            IssueCode::MemberCannotJoin
        }
        Answer::NotAsked => IssueCode::MemberUnconfirmed,
        _ => return None,
    };
    let name = member.member.label();
    let address = &member.member.address;
    let mut steps = vec![
        NextStep::manual(text::check_connection(name, address)),
        NextStep::manual(text::remove_if_misplaced(address)),
    ];
    // An older learner looks the same if it was sealed before Quorate and the leader first saw it.
    steps.extend((report.answer == Answer::Sealed).then(|| advice::unseal(status, report)));
    Some((code, text::never_reached(name, address, steps)))
}
