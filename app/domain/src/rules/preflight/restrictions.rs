//! What open issues refuse and warn of. This table also decides which member may lead next and
//! which one a snapshot is read from.

use quorate_model::{
    Action, ClusterView, Hazard, Level,
    Level::{Allow, Refuse, Warn},
    MemberId, MemberView, ReasonCode, Restriction, Verb,
};

use super::{Checks, is_space_needed, snapshot_source};
use crate::text;

/// Whether an action depends on a member that an issue is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Involved {
    Yes,
    /// The backend chooses the next leader, and may choose it.
    AsCandidate,
    /// The issue names no member.
    Unknown,
    No,
}

/// The effect of a hazard on a verb. Has no wildcard for either, so that each new one needs a
/// decision.
const fn level(hazard: Hazard, verb: Verb, involved: Involved, affects_leader: bool) -> Level {
    use Verb::{
        AcceptCluster, AddLearner, CheckIntegrity, Compact, Defragment, Demote, Disarm, Promote,
        Recover, Remove, Snapshot, Transfer,
    };
    // The levels if the member is involved, is a candidate, is unknown, and is not involved.
    const ALWAYS: [Level; 4] = [Allow; 4];
    const NEVER: [Level; 4] = [Refuse; 4];
    const WARNED: [Level; 4] = [Warn; 4];
    let [yes, as_candidate, unknown, no] = match (hazard, verb) {
        // A restore is the way out of wrong data, but it must reach the only cluster of this name.
        (
            Hazard::NoLeader
            | Hazard::OtherHistory
            | Hazard::SeveralHistories
            | Hazard::SeveralNames,
            Recover,
        ) => NEVER,
        (
            Hazard::Unavailable
            | Hazard::OtherMembership
            | Hazard::DamagedData
            | Hazard::UnusableAddress
            | Hazard::BrokenLink
            | Hazard::CannotRestart
            | Hazard::OtherProduct
            | Hazard::PoorLeader
            | Hazard::Unsteady
            | Hazard::OldVoter
            | Hazard::SealedOldVoter
            | Hazard::Unhealthy
            | Hazard::Unexplained
            | Hazard::Unrecognized
            | Hazard::MissingEvidence
            | Hazard::LostWrites,
            Recover,
        ) => ALWAYS,

        // Accepting sends nothing. It must not hide a second side that takes writes.
        (Hazard::SeveralHistories, AcceptCluster) => NEVER,
        (
            Hazard::OtherHistory | Hazard::LostWrites | Hazard::OldVoter | Hazard::SealedOldVoter,
            AcceptCluster,
        ) => WARNED,
        (
            Hazard::NoLeader
            | Hazard::Unavailable
            | Hazard::OtherMembership
            | Hazard::DamagedData
            | Hazard::UnusableAddress
            | Hazard::BrokenLink
            | Hazard::CannotRestart
            | Hazard::OtherProduct
            | Hazard::PoorLeader
            | Hazard::Unsteady
            | Hazard::Unhealthy
            | Hazard::Unexplained
            | Hazard::Unrecognized
            | Hazard::MissingEvidence,
            AcceptCluster,
        ) => ALWAYS,

        (
            Hazard::NoLeader | Hazard::OtherHistory | Hazard::SeveralHistories,
            AddLearner | Promote | Demote | Remove | Transfer | Snapshot | Defragment
            | CheckIntegrity | Compact | Disarm,
        ) => NEVER,

        (
            Hazard::SeveralNames,
            AddLearner | Promote | Demote | Remove | Transfer | Defragment | CheckIntegrity
            | Compact | Disarm,
        ) => NEVER,
        (Hazard::SeveralNames, Snapshot | AcceptCluster) => ALWAYS,

        (Hazard::UnknownStops, Promote | Demote | Remove | Transfer | Defragment) => NEVER,
        (
            Hazard::UnknownStops,
            AddLearner | Snapshot | CheckIntegrity | Compact | Disarm | AcceptCluster | Recover,
        ) => ALWAYS,

        (Hazard::Unavailable, Transfer | Promote) => [Refuse, Allow, Allow, Allow],
        (
            Hazard::Unavailable,
            AddLearner | Demote | Remove | Snapshot | Defragment | CheckIntegrity | Compact
            | Disarm,
        ) => ALWAYS,

        // While a voter has another membership, a change is a guess, unless it is about that voter.
        (
            Hazard::OtherMembership,
            AddLearner | Promote | Demote | Remove | Transfer | Defragment | CheckIntegrity
            | Compact | Disarm,
        ) => [Warn, Refuse, Refuse, Refuse],
        (Hazard::OtherMembership, Snapshot) => ALWAYS,

        // A new member gets its data from the leader.
        (Hazard::DamagedData, Transfer | Promote | AddLearner) => [Refuse, Refuse, Warn, Allow],
        // Retention would replace good snapshots with doubtful ones.
        (Hazard::DamagedData, Snapshot) => [Refuse, Refuse, Refuse, Allow],
        (Hazard::DamagedData, Demote | Remove) => [Allow, Warn, Warn, Warn],
        // The alarm keeps clients from reading and writing wrong data.
        (Hazard::DamagedData, Disarm) => [Refuse, Refuse, Warn, Refuse],
        // Old revisions show where the data differs.
        (Hazard::DamagedData, Compact) => NEVER,
        (Hazard::DamagedData, Defragment | CheckIntegrity) => ALWAYS,

        // A leader never dials its own address. The next one would, reach itself, and step down.
        (Hazard::UnusableAddress, Transfer) if affects_leader => NEVER,
        (Hazard::UnusableAddress, Transfer | Promote) => [Refuse, Warn, Warn, Warn],
        (
            Hazard::UnusableAddress,
            AddLearner | Demote | Remove | Snapshot | Defragment | CheckIntegrity | Compact
            | Disarm,
        ) => ALWAYS,

        // The checks of a transfer and of the majority judge the links themselves.
        (Hazard::BrokenLink, Promote) => [Refuse, Allow, Allow, Allow],
        // A new member needs the same for its first start.
        (Hazard::CannotRestart, AddLearner) => [Allow, Allow, Warn, Allow],
        (Hazard::OtherProduct, Transfer) => NEVER,
        (Hazard::OtherProduct, Promote) => [Refuse, Allow, Allow, Allow],
        (Hazard::BrokenLink | Hazard::OtherProduct, AddLearner) => WARNED,
        (Hazard::BrokenLink, Transfer)
        | (Hazard::CannotRestart, Transfer | Promote)
        | (
            Hazard::BrokenLink | Hazard::CannotRestart | Hazard::OtherProduct,
            Demote | Remove | Snapshot | Defragment | CheckIntegrity | Compact | Disarm,
        ) => ALWAYS,

        (Hazard::PoorLeader, Transfer) => [Warn, Warn, Allow, Allow],
        (
            Hazard::PoorLeader,
            AddLearner | Promote | Demote | Remove | Snapshot | Defragment | CheckIntegrity
            | Compact | Disarm,
        ) => ALWAYS,

        (Hazard::Unsteady, Transfer | Promote) => [Refuse, Warn, Allow, Allow],
        (Hazard::Unsteady, Demote | Remove | Defragment) => [Allow, Warn, Warn, Warn],
        (Hazard::Unsteady, AddLearner | Snapshot | CheckIntegrity | Compact | Disarm) => ALWAYS,

        // The node might be the one that is added, with its old data.
        (Hazard::OldVoter, AddLearner) => NEVER,
        // The request to join shows whether it has data. Without such a request, the plan asks a person.
        (Hazard::SealedOldVoter, AddLearner)
        | (
            Hazard::OldVoter | Hazard::SealedOldVoter,
            Promote | Demote | Remove | Transfer | Defragment | CheckIntegrity | Compact | Disarm,
        )
        | (
            Hazard::Unhealthy
            | Hazard::Unexplained
            | Hazard::Unrecognized
            | Hazard::MissingEvidence
            | Hazard::LostWrites,
            AddLearner | Promote | Demote | Remove | Transfer | Defragment | CheckIntegrity
            | Compact | Disarm,
        )
        | (Hazard::Unexplained | Hazard::Unrecognized | Hazard::LostWrites, Snapshot) => WARNED,
        (
            Hazard::OldVoter | Hazard::SealedOldVoter | Hazard::Unhealthy | Hazard::MissingEvidence,
            Snapshot,
        ) => ALWAYS,
    };
    match involved {
        Involved::Yes => yes,
        Involved::AsCandidate => as_candidate,
        Involved::Unknown => unknown,
        Involved::No => no,
    }
}

const fn reason(hazard: Hazard) -> ReasonCode {
    match hazard {
        Hazard::NoLeader => ReasonCode::NoAgreedLeader,
        Hazard::Unavailable => ReasonCode::MemberNotSeen,
        Hazard::OtherMembership => ReasonCode::ViewsDiffer,
        Hazard::DamagedData => ReasonCode::DataDiffers,
        Hazard::UnusableAddress => ReasonCode::LocalRaftAddress,
        Hazard::BrokenLink => ReasonCode::LinkDown,
        Hazard::CannotRestart => ReasonCode::CannotRestart,
        Hazard::OtherProduct => ReasonCode::ProductsDiffer,
        Hazard::Unhealthy => ReasonCode::BackendUnhealthy,
        Hazard::PoorLeader | Hazard::Unexplained | Hazard::Unrecognized | Hazard::SeveralNames => {
            ReasonCode::OpenIssue
        }
        Hazard::UnknownStops | Hazard::Unsteady => ReasonCode::OpenIssue,
        Hazard::MissingEvidence => ReasonCode::EvidenceMissing,
        Hazard::LostWrites => ReasonCode::DataWentBack,
        Hazard::OldVoter | Hazard::SealedOldVoter => ReasonCode::FormerVoterRunning,
        Hazard::OtherHistory => ReasonCode::OtherCluster,
        Hazard::SeveralHistories => ReasonCode::ClusterSplit,
    }
}

/// The effect of one restriction on `verb`, if that depends on the member `subject`.
fn level_for(
    view: &ClusterView,
    restriction: &Restriction,
    verb: Verb,
    subject: Option<&MemberId>,
) -> Level {
    let members = &restriction.members;
    let votes = |id: &MemberId| view.member(id).is_some_and(MemberView::votes);
    let is_candidate = |id: &MemberId| votes(id) && !view.is_led_by(id);
    let involved = match subject {
        _ if members.is_empty() => Involved::Unknown,
        Some(subject) if members.contains(subject) => Involved::Yes,
        None if verb == Verb::Transfer && members.iter().any(is_candidate) => Involved::AsCandidate,
        _ => Involved::No,
    };
    let affects_leader = members.iter().any(|id| view.is_led_by(id));
    let level = level(restriction.hazard, verb, involved, affects_leader);
    let is_only_warned = match restriction.hazard {
        // The membership of a learner decides nothing.
        Hazard::OtherMembership => !members.iter().any(votes),
        // A full store takes no writes.
        Hazard::DamagedData => verb == Verb::Compact && is_space_needed(view),
        _ => false,
    };
    if is_only_warned {
        level.min(Warn)
    } else {
        level
    }
}

/// Whether the open issues permit `verb` with this member.
pub(super) fn permits(view: &ClusterView, verb: Verb, member: &MemberId) -> bool {
    let mut restrictions = view.issues.iter().flat_map(|issue| &issue.restriction);
    restrictions.all(|restriction| level_for(view, restriction, verb, Some(member)) < Refuse)
}

impl Checks<'_> {
    /// Adds a check for each issue that refuses the action or warns of it.
    pub(super) fn check_issues(&mut self) {
        let view = self.view;
        let verb = self.action.verb();
        let subject = match self.action {
            Action::Snapshot => snapshot_source(view).map(|source| &source.id),
            Action::AddLearner { .. } => view.leader.member.as_ref(),
            other => other.member(),
        };
        for issue in &view.issues {
            let Some(restriction) = &issue.restriction else {
                continue;
            };
            let hazard = restriction.hazard;
            // The checks of the members' state usually report the same cause, with its figures.
            let is_repeated = matches!(hazard, Hazard::NoLeader | Hazard::Unavailable)
                && self.list.iter().any(|check| check.level == Refuse);
            let level = level_for(view, restriction, verb, subject);
            if level > Allow && !is_repeated {
                let text = text::restricted(view.kind, hazard, verb, &issue.text);
                let member = issue.member.as_ref().map_or("", MemberId::as_str);
                let about = format!("{}:{member}", issue.code.as_str());
                self.push_about(&about, level, reason(hazard), text);
            }
        }
    }
}
