//! Why any action is allowed, causes a warning or is refused, and why a user lacks permission.

use quorate_model::{Hazard, JoinMethod, Kind, Quorum, ReasonCode, Verb};

use super::{alternatives, duration, listed, of_backend};

/// A reason in a few words, for buttons and for lists of differences.
#[must_use]
pub const fn reason(code: ReasonCode) -> &'static str {
    match code {
        ReasonCode::PlanRunning => "a plan is running",
        ReasonCode::InMaintenance => "a member is in maintenance",
        ReasonCode::TooFewVoters => "too few voters would remain",
        ReasonCode::EarlierRequest => "an earlier request is next",
        ReasonCode::InvalidGoal => "the goal does not fit the cluster",
        ReasonCode::NothingToDo => "there is nothing to do",
        ReasonCode::UnsupportedUpgrade => "the backend limits this upgrade",
        ReasonCode::WouldHeal => "the cluster may heal",
        ReasonCode::LosesWrites => "writes are lost",
        ReasonCode::NeedsKeys => "keys are needed",
        ReasonCode::LeaderStays => "the leader would stop",
        ReasonCode::AutomaticRemoval => "autopilot may remove the member",
        ReasonCode::NoLock => "there is no lock in the cluster",
        ReasonCode::SharedHost => "other members may share the host",
        ReasonCode::ReadOnly => "read-only mode",
        ReasonCode::NotSupported => "not supported",
        ReasonCode::NotPolledYet => "not polled yet",
        ReasonCode::PollTooOld => "the last poll is too old",
        ReasonCode::NoAgreedLeader => "no confirmed leader",
        ReasonCode::NoQuorum => "no quorum",
        ReasonCode::ChangeRunning => "another change is running",
        ReasonCode::JointConfiguration => "a change of voters is in progress",
        ReasonCode::ViewsDiffer => "members report different memberships",
        ReasonCode::MemberUnknown => "no such member",
        ReasonCode::MemberUnconfirmed => "the member is not confirmed",
        ReasonCode::AlreadyMember => "already a member",
        ReasonCode::AlreadyVoter => "already a voter",
        ReasonCode::AlreadyLearner => "already a learner",
        ReasonCode::IsLeader => "is the leader; transfer leadership first",
        ReasonCode::LastVoter => "too few voters would be left",
        ReasonCode::QuorumWouldBeLost => "the majority would be lost",
        ReasonCode::MemberNotSeen => "the member does not respond",
        ReasonCode::TooFarBehind => "lag too high",
        ReasonCode::LagUnknown => "lag unknown",
        ReasonCode::MemberNotReplicating => "a voter is not replicating",
        ReasonCode::RoleChangePending => "an earlier role change is pending",
        ReasonCode::TargetIsLeader => "already the leader",
        ReasonCode::TargetNotVoter => "the target is not a voter",
        ReasonCode::TargetNotNamed => "no target selected",
        ReasonCode::TargetCannotBeChosen => "the backend chooses the next leader",
        ReasonCode::TargetNotSeen => "the target does not respond",
        ReasonCode::TargetLagging => "the target is not in sync",
        ReasonCode::TargetJustRestarted => "the target has just restarted",
        ReasonCode::NoOtherVoter => "no other voter responds",
        ReasonCode::ClusterUnhealthy => "a voter is missing",
        ReasonCode::StoreFull => "a store is still full",
        ReasonCode::NoAlarm => "no alarm",
        ReasonCode::NotReplaced => "not replaced",
        ReasonCode::OtherCluster => "another cluster takes this name",
        ReasonCode::TargetOlder => "the target runs an older version",
        ReasonCode::DataDiffers => "the data of members differs",
        ReasonCode::LocalRaftAddress => "a Raft address is unusable",
        ReasonCode::LinkDown => "members cannot connect to each other",
        ReasonCode::CannotRestart => "a member would not start again",
        ReasonCode::ProductsDiffer => "members run different products",
        ReasonCode::StillTesting => "a test is still running",
        ReasonCode::NotChecked => "not checked",
        ReasonCode::ClusterSplit => "the cluster has split",
        ReasonCode::FormerVoterRunning => "a former voter is running",
        ReasonCode::DataWentBack => "the data went back",
        ReasonCode::EvidenceMissing => "evidence is missing",
        ReasonCode::OpenIssue => "an issue is open",
        ReasonCode::Unrecognized => "a check of a newer version",
        ReasonCode::MayDisplaceVoter => "the new node may displace a voter",
        ReasonCode::IdNotGiven => "the ID of the new member is missing",
        ReasonCode::ToleranceFalls => "fewer failures tolerated",
        ReasonCode::NoTolerance => "no failure tolerated",
        ReasonCode::EvenVoters => "even number of voters",
        ReasonCode::LastVoterOfZone => "last voter of its zone",
        ReasonCode::ZoneBecomesCritical => "a zone becomes critical",
        ReasonCode::SurvivesZoneLoss => "survives the loss of more zones",
        ReasonCode::NoSpare => "no learner left",
        ReasonCode::LagGrowing => "lag is growing",
        ReasonCode::TargetChosenByBackend => "the backend chooses the next leader",
        ReasonCode::RemovesSilentMember => "the member does not respond",
        ReasonCode::BackendUnhealthy => "the backend reports a problem",
        ReasonCode::LeaderLast => "is the leader",
        ReasonCode::LearnerLimit => "there is already a learner",
        ReasonCode::UnusualPeerPort => "different peer port than the other members",
        ReasonCode::OldRevisionsLost => "deletes old revisions",
        ReasonCode::RemovedThenAdded => "removed, then added again",
        ReasonCode::SnapshotAtFollower => "the snapshot is not from the leader",
        ReasonCode::LeaderAgreed => "leader confirmed",
        ReasonCode::NoOtherChange => "no other change is running",
        ReasonCode::Level => "in sync",
        ReasonCode::MajorityHolds => "the majority holds",
    }
}

#[must_use]
pub fn read_only() -> String {
    "Read-only mode: changes are disabled in Quorate's configuration.".to_owned()
}

#[must_use]
pub fn not_supported(backend: &str, note: Option<&str>) -> String {
    match note {
        // The reason may also be a permission that Quorate lacks.
        Some(note) => format!(
            "Quorate cannot do this on {backend}: {}.",
            note.trim_end_matches('.')
        ),
        None => format!("{backend} does not support this."),
    }
}

#[must_use]
pub fn capabilities_unknown(backend: &str) -> String {
    format!("{backend} has not reported which changes it allows.")
}

#[must_use]
pub fn no_member_responds() -> String {
    "No member responds.".to_owned()
}

#[must_use]
pub fn no_poll_yet() -> String {
    "This cluster has not been polled yet, so the effect of a change is unknown.".to_owned()
}

#[must_use]
pub fn poll_too_old(age_ms: u64) -> String {
    format!(
        "The last poll was {} ago, so the effect of a change is unknown.",
        duration(age_ms)
    )
}

#[must_use]
pub fn no_agreed_leader() -> String {
    "No confirmed leader, so the effect of a change is unknown.".to_owned()
}

#[must_use]
pub fn change_without_quorum(quorum: &Quorum) -> String {
    if quorum.tolerates.is_none() {
        return "The voters are unknown.".to_owned();
    }
    format!(
        "{} No change is possible.",
        super::sentence_no_quorum(quorum)
    )
}

#[must_use]
pub fn change_running(kind: Kind) -> String {
    let rules = kind.membership_rules();
    let advice = if rules.join == JoinMethod::AddThenUnseal {
        "If it waits for a new member, you can stop waiting on its page."
    } else {
        "Only one change at a time is possible."
    };
    format!("Another change is running. {advice}")
}

#[must_use]
pub fn change_while_joint() -> String {
    "A change of voters is in progress. Wait until it is complete.".to_owned()
}

#[must_use]
pub fn step_refused(step: &str, refusal: &str) -> String {
    format!("{step} This is not possible now. {refusal}")
}

/// Why the issue with the text `issue` refuses a change or warns of it.
#[must_use]
pub fn restricted(kind: Kind, hazard: Hazard, verb: Verb, issue: &str) -> String {
    let consequence = match (hazard, verb) {
        (_, Verb::AcceptCluster) if hazard != Hazard::SeveralHistories => {
            "From now on, changes and scheduled snapshots apply to the cluster as it is. Its snapshots count towards the same retention, so copy the earlier ones that you need."
        }
        // It is shown under the buttons too, next to the issue with its details.
        (Hazard::OtherHistory | Hazard::SeveralHistories, _) => {
            let mut sentences = issue.split_inclusive(". ");
            return sentences.next().unwrap_or(issue).trim_end().to_owned();
        }
        (Hazard::Unhealthy, _) => return of_backend(kind).unhealthy_warning(issue),
        (Hazard::DamagedData, Verb::Disarm) => "Replace the damaged member first.",
        (Hazard::DamagedData, Verb::Compact) => {
            "Compacting deletes the revisions that show the difference. Unless a store is full, replace the damaged member first."
        }
        (Hazard::DamagedData, Verb::Snapshot) => "A snapshot might contain the wrong data.",
        (Hazard::DamagedData, Verb::Transfer | Verb::AddLearner | Verb::Promote) => {
            "The wrong data could spread."
        }
        (Hazard::UnusableAddress, Verb::Transfer) => {
            "A new leader would reach itself at that address, and step down."
        }
        _ => return issue.to_owned(),
    };
    format!("{issue} {consequence}")
}

/// "Leader confirmed by 4 of 5 voters, 0.1 s ago."
#[must_use]
pub fn leader_agreed(naming: usize, voters: u32, heard_ms: Option<u64>) -> String {
    match heard_ms {
        Some(age_ms) => format!(
            "Leader confirmed by {naming} of {voters} voters, {} ago.",
            duration(age_ms)
        ),
        None => format!("Leader confirmed by {naming} of {voters} voters."),
    }
}

#[must_use]
pub fn no_other_change() -> String {
    "No other change is running.".to_owned()
}

/// Which role is missing, and which the user has.
#[must_use]
pub fn role_missing(needed: &[&str], current: &[&str], cluster: Option<&str>) -> String {
    let place = cluster.unwrap_or("all clusters");
    let current = match current {
        [] => "You have no role here".to_owned(),
        [role] => format!("Your role is {role}"),
        roles => format!("Your roles are {}", listed(roles)),
    };
    format!(
        "This requires the role {} on {place}. {current}.",
        alternatives(needed)
    )
}
