//! What maintenance and plans mean for issues: they explain some, and have a few of their own.

use quorate_model::{
    ClusterView, Hazard, Issue, IssueCode, LockState, MemberId, OpenWork, PlanState, Reservation,
    Severity, Statement, Timestamp, UnreadableKind,
};

use super::issue;
use crate::{rules::observe::status::ClusterStatus, text};

/// How long a planned move of leadership explains a missing leader, in milliseconds.
const HANDOVER_MS: u64 = 5_000;

pub(super) fn work_issues(status: &ClusterStatus<'_>, found: &mut Vec<Issue>) {
    let is_absent_voter = |id: &MemberId| status.away_voters().any(|voter| voter.member.id == *id);
    if status
        .members
        .iter()
        .any(|member| member.maintenance.is_some() && member.member.role.votes())
    {
        for other in found.iter_mut() {
            let is_failure = other.code.hazard() == Some(Hazard::Unavailable)
                && other.member.as_ref().is_some_and(is_absent_voter);
            let is_other = !status
                .work
                .maintenance
                .iter()
                .any(|reservation| Some(&reservation.member) == other.member.as_ref());
            if is_failure && is_other && other.severity == Severity::Warning {
                other.severity = Severity::Critical;
            }
        }
    }
    for member in &status.members {
        let name = member.member.label();
        let own = member.maintenance;
        if let Some((code, severity, statement)) =
            own.and_then(|reservation| of(reservation, name, status.now))
        {
            found.push(issue(status, code, Some(member), severity, statement));
        }
    }
    for work in &status.work.unreadable {
        let code = match work.kind {
            UnreadableKind::Policy if status.registration.policy.is_none() => continue,
            UnreadableKind::Policy => IssueCode::PolicyWaits,
            UnreadableKind::Maintenance | UnreadableKind::Plan => IssueCode::WorkUnreadable,
        };
        found.push(issue(
            status,
            code,
            None,
            Severity::Warning,
            text::work_unreadable(work),
        ));
    }
    if let LockState::HeldByOther(lock) = status.work.effective_lock()
        && lock.is_grant
    {
        let who = text::locked_by_other(lock, |id| {
            let member = status.members.iter().find(|row| row.member.id == *id);
            member
                .map_or(id.as_str(), |row| row.member.label())
                .to_owned()
        });
        let mut own: Vec<(&str, &str)> = status
            .members
            .iter()
            .filter_map(|row| {
                let granted = row.maintenance.filter(|stop| stop.until.is_some())?;
                Some((granted.id.as_str(), row.member.label()))
            })
            .collect();
        own.sort_unstable();
        let (severity, statement) = if own.is_empty() {
            (
                Severity::Info,
                text::reserved_by_other(status.registration, &who),
            )
        } else {
            (Severity::Warning, text::granted_by_both(&who, &own))
        };
        let code = IssueCode::ReservedByOther;
        found.push(issue(status, code, None, severity, statement));
    }
    let plan = status.work.plan.as_ref();
    if let Some(plan) = plan.filter(|plan| plan.state == PlanState::Paused) {
        let code = IssueCode::PlanPaused;
        let statement = text::plan_paused(plan);
        found.push(issue(status, code, None, Severity::Warning, statement));
    }
    if status
        .memory
        .leader
        .as_ref()
        .is_some_and(|id| hands_over(status.work, id))
    {
        let is_election = |issue: &&mut Issue| {
            matches!(
                issue.code,
                IssueCode::NoLeader | IssueCode::LeaderDisputed | IssueCode::LeaderUnknown
            ) && status.now.since(issue.since) < HANDOVER_MS
        };
        found
            .iter_mut()
            .filter(is_election)
            .for_each(Issue::silence);
    }
    mute(status.work, found, status.now);
}

/// Whether Quorate moves leadership away from this member.
pub(crate) fn hands_over(work: &OpenWork, leader: &MemberId) -> bool {
    let mut plan = work.plan.iter().filter(|plan| plan.state.is_active());
    work.maintenance
        .iter()
        .any(|reservation| reservation.member == *leader)
        || plan.any(|plan| {
            plan.moves_leadership || plan.leaving.contains(leader) || plan.affected.contains(leader)
        })
}

/// The same for a program with many groups. `misses_only`: whether the groups that lack a voter lack
/// only those on some hosts.
pub(crate) fn add_to_program(
    view: &ClusterView,
    found: &mut Vec<Issue>,
    misses_only: impl Fn(&[&MemberId]) -> bool,
    now: Timestamp,
) {
    let work = OpenWork {
        maintenance: view.maintenance.clone(),
        plan: view.plan.clone(),
        ..OpenWork::default()
    };
    let in_time = work
        .maintenance
        .iter()
        .filter(|reservation| reservation.until > Some(now));
    let mut hosts: Vec<&MemberId> = in_time.map(|reservation| &reservation.member).collect();
    let plan = work.plan.iter().filter(|plan| plan.state.is_active());
    hosts.extend(plan.flat_map(|plan| &plan.affected));
    let is_explained = !hosts.is_empty() && misses_only(&hosts);
    for issue in found.iter_mut() {
        let is_other_host = |id: &MemberId| {
            work.maintenance
                .iter()
                .all(|reservation| reservation.member != *id)
        };
        match (&issue.member, issue.code) {
            (None, IssueCode::MemberUnconfirmed | IssueCode::MemberLagging) if is_explained => {
                issue.silence()
            }
            (Some(id), _) if !work.maintenance.is_empty() && is_other_host(id) => {
                issue.severity = Severity::Critical
            }
            _ => {}
        }
    }
    for reservation in &work.maintenance {
        let id = &reservation.member;
        if let Some((code, severity, statement)) = of(reservation, id.as_str(), now) {
            let since = reservation
                .until
                .filter(|until| *until <= now)
                .unwrap_or(now);
            found.push(Issue::new(
                code,
                Some(id.clone()),
                since,
                severity,
                statement,
            ));
        }
    }
    mute(&work, found, now);
}

/// The issue of a maintenance that has been granted.
fn of(
    reservation: &Reservation,
    name: &str,
    now: Timestamp,
) -> Option<(IssueCode, Severity, Statement)> {
    let until = reservation.until?;
    Some(if until > now {
        (
            IssueCode::InMaintenance,
            Severity::Info,
            text::in_maintenance(name, reservation, until),
        )
    } else {
        (
            IssueCode::MaintenanceOverdue,
            Severity::Warning,
            text::maintenance_overdue(name, reservation, until),
        )
    })
}

/// Mutes the issues that a maintenance or a running plan explains. They stay visible.
fn mute(work: &OpenWork, found: &mut [Issue], now: Timestamp) {
    let plan = work.plan.as_ref().filter(|plan| plan.state.is_active());
    let is_reserved = |id: &MemberId| {
        let mut own = work
            .maintenance
            .iter()
            .filter(|reservation| reservation.member == *id);
        own.any(|reservation| reservation.until.is_some_and(|until| until > now))
    };
    let is_any_reserved = work
        .maintenance
        .iter()
        .any(|reservation| is_reserved(&reservation.member));
    let is_affected = |id: &MemberId| {
        plan.is_some_and(|plan| {
            let before = plan.adds_to.as_ref();
            plan.affected.contains(id) || before.is_some_and(|before| !before.contains(id))
        })
    };
    for issue in found {
        let is_explained = match (&issue.member, issue.code) {
            (_, code) if plan.is_some_and(|plan| plan.is_recovery) && comes_with_recovery(code) => {
                true
            }
            // It takes a person to prevent these, or they are no result of a stop.
            (
                _,
                IssueCode::RemovalScheduled
                | IssueCode::RemovedAutomatically
                | IssueCode::CannotRestart
                | IssueCode::RaftAddressUnreachable,
            ) => false,
            (Some(_), _) if concerns_data(issue) => false,
            (Some(id), IssueCode::RemovedStillRunning) => {
                plan.is_some_and(|plan| plan.leaving.contains(id))
            }
            (Some(id), _) => is_reserved(id) || is_affected(id),
            (
                None,
                IssueCode::ToleranceNone | IssueCode::EvenVoters | IssueCode::JointConfiguration,
            ) => plan.is_some_and(|plan| plan.changes_voters),
            (None, _) if issue.severity == Severity::Info => {
                let is_symptom = matches!(
                    issue.code,
                    IssueCode::BackendUnhealthy | IssueCode::MembershipRemembered
                );
                is_symptom && (plan.is_some() || is_any_reserved)
            }
            (None, _) => false,
        };
        if is_explained {
            issue.silence();
        }
        // A member that is away on purpose is not to be removed or replaced.
        if issue.code == IssueCode::MemberUnreachable
            && issue.member.as_ref().is_some_and(is_reserved)
            && let Some(first) = issue.next_steps.iter().position(super::is_change)
        {
            issue.edit_next_steps(|steps| steps.truncate(first));
        }
    }
}

/// The outage itself is real, and so is a former voter that returns.
const fn comes_with_recovery(code: IssueCode) -> bool {
    matches!(
        code,
        IssueCode::ClusterReplaced
            | IssueCode::DataWentBack
            | IssueCode::TwoClusters
            | IssueCode::MemberMisread
            | IssueCode::MemberNotStarted
            | IssueCode::MemberDenied
            | IssueCode::CredentialEnded
            | IssueCode::LoginFailed
            | IssueCode::RemovedStillRunning
            | IssueCode::RoleChangePending
    )
}

fn concerns_data(issue: &Issue) -> bool {
    let hazard = issue
        .restriction
        .as_ref()
        .map(|restriction| restriction.hazard);
    hazard.is_some_and(Hazard::concerns_data)
}
