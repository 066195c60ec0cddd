//! Why a new member does not arrive.

use quorate_model::{Answer, IssueCode, JoinObstacle, NextStep, Note, Statement};

use super::advice;
use crate::{
    rules::observe::status::{ClusterStatus, MemberStatus},
    text,
};

/// What the driver has found at the member's peer address.
pub(super) fn noted<'a>(
    status: &'a ClusterStatus<'_>,
    member: &MemberStatus<'_>,
) -> Option<&'a JoinObstacle> {
    status.observation.notes.iter().find_map(|note| match note {
        Note::NotJoined { member: id, cause } if *id == member.member.id => Some(cause),
        _ => None,
    })
}

/// Replaces the issue about the member's response, which is only a symptom.
pub(super) fn obstacle(
    status: &ClusterStatus<'_>,
    member: &MemberStatus<'_>,
) -> Option<(IssueCode, Statement)> {
    // Of a member that responds, the issue about its links has the cause.
    let Some(cause) = noted(status, member).filter(|_| member.says().is_none()) else {
        return unreached(status, member);
    };
    let (name, address) = (member.member.label(), &member.member.address);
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
fn unreached(
    status: &ClusterStatus<'_>,
    member: &MemberStatus<'_>,
) -> Option<(IssueCode, Statement)> {
    let (report, id) = (member.report?, &member.member.id);
    let progress = status.observation.progress.get(id)?;
    let is_new = !member.member.role.votes()
        && progress.last_index.is_none()
        && !status.memory.last_index.contains_key(id);
    if !is_new || !status.observation.kind.membership_rules().joins_sealed {
        return None;
    }
    let code = match report.answer {
        Answer::NotAsked | Answer::Sealed | Answer::NotStarted if progress.is_lost => {
            IssueCode::MemberCannotJoin
        }
        Answer::NotAsked => IssueCode::MemberUnconfirmed,
        _ => return None,
    };
    let (name, address) = (&member.member.name, &member.member.address);
    let mut steps = vec![
        NextStep::manual(text::check_connection(name, address)),
        NextStep::manual(text::remove_if_misplaced(address)),
    ];
    // An older learner looks the same if it was sealed before Quorate and the leader first saw it.
    steps.extend((report.answer == Answer::Sealed).then(|| advice::unseal(status, report)));
    Some((code, text::never_reached(name, address, steps)))
}
