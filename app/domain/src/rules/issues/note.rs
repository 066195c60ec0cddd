//! Issues derived from the notes of a driver.

use quorate_model::{Hazard, Issue, IssueCode, MemberId, NextStep, Note, Severity, Statement};

use super::{
    access::{causes_of_silence, expiry_severity, is_certificate_ending},
    advice, issue, issue_key, retired,
};
use crate::{rules::observe::status::ClusterStatus, text};

/// After a change of leader, ignore the backend's own health report for this long, in milliseconds.
const HEALTH_SETTLES_MS: u64 = 6_000;

/// A credential that expires within this time is worth a warning, in milliseconds.
const CREDENTIAL_SOON_MS: u64 = 24 * 3_600_000;

pub(super) fn note_issues(status: &ClusterStatus<'_>, note: &Note, found: &mut Vec<Issue>) {
    let cluster_issue = |code, severity, statement| issue(status, code, None, severity, statement);
    let new_issue = match note {
        Note::PlainHttp { address } => {
            // One issue for the cluster, with the same address whichever member responds first.
            let is_before = |other: &Note| matches!(other, Note::PlainHttp { address: other } if other < address);
            if status.observation.notes.iter().any(is_before)
                || found.iter().any(|issue| issue.code == IssueCode::PlainHttp)
            {
                return;
            }
            cluster_issue(
                IssueCode::PlainHttp,
                Severity::Warning,
                text::plain_http(address),
            )
        }
        Note::NoAuthentication => cluster_issue(
            IssueCode::NoAuthentication,
            Severity::Warning,
            text::no_authentication(status.observation.kind),
        ),
        Note::RemovedStillRunning { member, address } => {
            let mut new_issue = cluster_issue(
                IssueCode::RemovedStillRunning,
                Severity::Warning,
                text::removed_still_running(member.as_str(), address),
            );
            for step in &mut new_issue.next_steps {
                *step = retired::keep_removed_off(status, member, address, step.text.clone());
            }
            new_issue.member = Some(member.clone());
            if let Some(since) = status
                .memory
                .issue_since
                .get(&issue_key(&new_issue.code, Some(member.as_str())))
            {
                new_issue.since = *since;
            }
            new_issue
        }
        Note::ViewsDiffer { members } => {
            // A member that does not replicate keeps its old membership.
            let members = members.iter().filter_map(|id| status.member(id));
            for member in members.filter(|member| member.participation.counts) {
                let statement = text::views_differ(member.member.label());
                found.push(issue(
                    status,
                    IssueCode::ViewsDiffer,
                    Some(member),
                    Severity::Warning,
                    statement,
                ));
            }
            return;
        }
        Note::BackendUnhealthy { .. } | Note::UnhealthyMembers { .. } if is_leader_new(status) => {
            return;
        }
        Note::BackendUnhealthy { text } => cluster_issue(
            IssueCode::BackendUnhealthy,
            Severity::Info,
            text::backend_unhealthy(text, vec![NextStep::manual(text::fix_at_backend())]),
        ),
        Note::UnhealthyMembers { members, trailing } => {
            let Some(statement) = unhealthy_members(status, members, trailing, found) else {
                return;
            };
            cluster_issue(IssueCode::BackendUnhealthy, Severity::Info, statement)
        }
        // If every member denies access, that is the issue.
        Note::MissingPermission { .. }
            if causes_of_silence(status).contains(&IssueCode::MemberDenied) =>
        {
            return;
        }
        Note::MissingPermission { what } => cluster_issue(
            IssueCode::MissingPermission,
            Severity::Warning,
            text::missing_permission(what),
        ),
        Note::CredentialExpires { at } => {
            let remaining_ms = at.since(status.now);
            let severity = if remaining_ms < CREDENTIAL_SOON_MS {
                Severity::Warning
            } else {
                Severity::Info
            };
            cluster_issue(
                IssueCode::CredentialExpires,
                severity,
                text::credential_expires(remaining_ms),
            )
        }
        Note::CredentialEnded { why } => cluster_issue(
            IssueCode::CredentialEnded,
            Severity::Critical,
            text::credential_ended(why),
        ),
        Note::CredentialUnreadable { why, has_earlier } => cluster_issue(
            IssueCode::CredentialUnreadable,
            if *has_earlier {
                Severity::Warning
            } else {
                Severity::Critical
            },
            text::credential_unreadable(why, *has_earlier),
        ),
        Note::LoginFailed {
            mount,
            why,
            hint,
            token_expires,
        } => {
            let left_ms = token_expires.map(|at| at.since(status.now));
            cluster_issue(
                IssueCode::LoginFailed,
                left_ms.map_or(Severity::Critical, |_| Severity::Warning),
                text::login_failed(mount, why, hint, left_ms),
            )
        }
        Note::ClientCertificateExpires { at } if !is_certificate_ending(status, *at) => return,
        Note::ClientCertificateExpires { at } => cluster_issue(
            IssueCode::CertificateExpires,
            expiry_severity(*at, status.now),
            text::client_certificate_expires(at.since(status.now)),
        ),
        Note::RemovalScheduled { member, at } => {
            let Some(member) = status.member(member) else {
                return;
            };
            let name = member.member.label();
            issue(
                status,
                IssueCode::RemovalScheduled,
                Some(member),
                Severity::Warning,
                text::removal_scheduled(name, at.since(status.now)),
            )
        }
        Note::SealUnusable {
            seal,
            has_timed_out: true,
        } => cluster_issue(
            IssueCode::CannotRestart,
            Severity::Warning,
            text::seal_test_timed_out(seal),
        ),
        Note::SealUnusable { seal, .. } => cluster_issue(
            IssueCode::CannotRestart,
            Severity::Critical,
            text::seal_unusable(seal),
        ),
        Note::ForcesNewCluster { member } => {
            let Some(member) = status.member(member).filter(|_| status.members.len() > 1) else {
                return;
            };
            let statement = text::forces_new_cluster(member.member.label());
            issue(
                status,
                IssueCode::CannotRestart,
                Some(member),
                Severity::Warning,
                statement,
            )
        }
        Note::TwoClusters { addresses } => cluster_issue(
            IssueCode::TwoClusters,
            Severity::Critical,
            text::two_clusters(addresses),
        ),
        // These notes mean something only together: see `complaint` and `history`.
        Note::Alarm { .. }
        | Note::BackendError { .. }
        | Note::ClusterReplaced { .. }
        | Note::SeveralLeaders { .. }
        | Note::FormerVoter { .. } => return,
        Note::EvidenceMissing { what, why } => cluster_issue(
            IssueCode::EvidenceMissing,
            Severity::Info,
            text::evidence_missing(what, why),
        ),
        Note::SourceFailed {
            source,
            why,
            hint,
            kept,
        } => cluster_issue(
            IssueCode::SourceFailed,
            Severity::Warning,
            text::source_failed(source, why, hint, *kept),
        ),
        Note::SeedsOutdated { addresses } => cluster_issue(
            IssueCode::SeedsOutdated,
            Severity::Warning,
            text::seeds_outdated(addresses),
        ),
        // Only a maintenance warns of it.
        Note::RemovesSilentMembers { .. } | Note::ManualUnseal | Note::SealUntested => return,
        // `joining` reads it.
        Note::NotJoined { .. } => return,
        Note::QuorumConfirmed { member } => cluster_issue(
            IssueCode::MajorityUnreachable,
            Severity::Critical,
            text::majority_unreachable(status.name(member)),
        ),
        Note::DowngradeEnabled { version, is_ready } => cluster_issue(
            IssueCode::DowngradeEnabled,
            Severity::Info,
            text::downgrade_enabled(status.observation.kind, version, *is_ready),
        ),
        // Only a policy reads it.
        Note::Discovered { .. } => return,
        // `access` merges them.
        Note::InvalidResponse { .. } => return,
        Note::MaybeNoMember { member } => {
            let Some(member) = status.member(member) else {
                return;
            };
            issue(
                status,
                IssueCode::MemberUnconfirmed,
                Some(member),
                Severity::Warning,
                text::maybe_no_member(
                    member.member.label(),
                    advice::confirm_membership(&member.member.address),
                ),
            )
        }
        Note::LeftOutside { member, address } => {
            let mut new_issue = cluster_issue(
                IssueCode::LeftOutside,
                Severity::Critical,
                text::left_outside(member.as_str(), advice::add_again(address)),
            );
            new_issue.member = Some(member.clone());
            new_issue
        }
    };
    found.push(new_issue);
}

fn is_leader_new(status: &ClusterStatus<'_>) -> bool {
    let since = status.memory.leader_observed_since;
    since.is_some_and(|since| status.now.since(since) < HEALTH_SETTLES_MS)
}

/// What autopilot adds to the issues about members; `None` if they explain its report.
fn unhealthy_members(
    status: &ClusterStatus<'_>,
    members: &[MemberId],
    trailing: &[MemberId],
    found: &[Issue],
) -> Option<Statement> {
    let is_explained = |id: &MemberId| {
        let mut about = found
            .iter()
            .filter(|issue| issue.member.as_ref() == Some(id));
        about.any(|issue| issue.code.hazard() == Some(Hazard::Unavailable))
    };
    let unexplained = members.iter().filter(|id| !is_explained(id));
    let mut names = Vec::new();
    let mut steps = Vec::new();
    let mut is_trailing = false;
    for member in unexplained.filter_map(|id| Some(status.member(id)?.member)) {
        names.push(member.label());
        if trailing.contains(&member.id) {
            is_trailing = true;
        } else {
            let check = text::check_connection(member.label(), &member.address);
            steps.push(NextStep::manual(check));
        }
    }
    if is_trailing {
        steps.insert(0, advice::raise_trailing_logs(status));
    }
    (!names.is_empty()).then(|| text::unhealthy_members(&names, is_trailing, steps))
}
