//! An issue at a glance: one fact and one consequence.

use quorate_model::{Issue, IssueCode, PictureMember, Quorum};

/// In a longer first sentence, the cause after the colon is a detail.
const LONGEST_FACT: usize = 100;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Headline {
    /// One sentence.
    pub fact: String,
    /// One sentence; empty if the fact says it all.
    pub consequence: String,
    /// All that the issue's text says besides.
    pub causes: String,
}

/// The first sentence, and the rest.
#[must_use]
pub fn first_sentence(text: &str) -> (String, String) {
    let mut ends = text
        .match_indices(['.', '!', '?'])
        .map(|(at, _)| text.split_at(at + 1));
    let end = ends.find(|(_, rest)| rest.starts_with(char::is_whitespace));
    let (first, rest) = end.unwrap_or((text, ""));
    (first.to_owned(), rest.trim_start().to_owned())
}

#[must_use]
pub fn headline(issue: &Issue, quorum: &Quorum, members: &[PictureMember]) -> Headline {
    let (first, rest) = first_sentence(&issue.text);
    let (consequence, rest) = match consequence(issue, quorum, members) {
        Some(sentence) => (sentence.to_owned(), rest),
        None => first_sentence(&rest),
    };
    let (fact, causes) = match first.split_once(": ") {
        Some((fact, cause)) if first.len() > LONGEST_FACT => {
            (format!("{fact}."), format!("Cause: {cause} {rest}"))
        }
        _ => (first, rest),
    };
    Headline {
        // The head of the page has the short forms.
        fact: match fact.as_str() {
            "No leader." => "The voters have no leader.".to_owned(),
            "No quorum." => "Too few voters take part.".to_owned(),
            _ => fact,
        },
        consequence,
        causes: causes.trim_end().to_owned(),
    }
}

/// `None` if the issue's own text has it, in its first or second sentence. Has no wildcard, so that each
/// new code needs a decision.
fn consequence(issue: &Issue, quorum: &Quorum, members: &[PictureMember]) -> Option<&'static str> {
    use IssueCode as Code;
    Some(match issue.code {
        Code::MemberUnreachable
        | Code::MemberSealed
        | Code::MemberNotStarted
        | Code::MemberCannotJoin
        | Code::MemberFault
        | Code::MemberNotReplicating => return of_absence(issue, quorum, members),
        Code::ClusterSplit => "A wrong step now can lose writes.",
        Code::FormerVoterRunning => "Its old data could split the cluster.",
        Code::NobodyAnswers => "The cluster is down, or Quorate is cut off from it.",
        Code::LeaderDisputed | Code::LeaderUnknown | Code::MajorityUnreachable => {
            "Changes need a confirmed leader."
        }
        Code::MemberMisread
        | Code::MemberDenied
        | Code::MemberUnconfirmed
        | Code::CredentialEnded
        | Code::EvidenceMissing => "Quorate may miss a failure.",
        Code::RemovedStillRunning => "Clients that reach it may get old data.",
        Code::ViewsDiffer => "It may count another majority.",
        Code::BackendUnhealthy => "Changes may be delayed.",
        Code::BackendError => "The effect on the cluster is unknown.",
        Code::MissingPermission => "Whatever needs it fails.",
        Code::CredentialExpires => "Quorate needs it to watch and change the cluster.",
        Code::ClockSkew => "Expiry times may be judged wrongly.",
        Code::DiskSlow => "Writes that wait for it are slow too.",
        Code::DataDiffers | Code::TwoClusters => "Clients may get different data.",
        Code::LeadershipUnstable => "Writes pause during each election.",
        Code::LocalRaftAddress | Code::MemberFlapping => "The cluster cannot rely on this member.",
        Code::ClusterReplaced => "Changes and snapshots are on hold.",
        Code::DataWentBack => "Writes may be missing.",
        Code::SnapshotLate | Code::SnapshotFails => "A restore may lose more writes than planned.",
        Code::SnapshotUnencrypted => "New snapshots are only on Quorate's machine.",
        Code::SnapshotLost | Code::RestoreTestFailed | Code::RestoreTestOverdue => {
            "A restore may fail."
        }
        Code::NoQuorum
        | Code::NoLeader
        | Code::HostDown
        | Code::MemberStarting
        | Code::MemberLagging
        | Code::CannotRestart
        | Code::ProductsDiffer
        | Code::RaftAddressUnreachable
        | Code::LinkDown
        | Code::ToleranceNone
        | Code::EvenVoters
        | Code::JointConfiguration
        | Code::RoleChangePending
        | Code::LeftOutside
        | Code::BackendAlarm
        | Code::PlainHttp
        | Code::NoAuthentication
        | Code::CertificateExpires
        | Code::StoreNearlyFull
        | Code::VersionsDiffer
        | Code::DowngradeEnabled
        | Code::V2Store
        | Code::RemovalScheduled
        | Code::RemovedAutomatically
        | Code::CredentialUnreadable
        | Code::LoginFailed
        | Code::MemberNotServing
        | Code::RateLimited
        | Code::RegisteredTwice
        | Code::SourceFailed
        | Code::SeedsOutdated
        | Code::MembershipRemembered
        | Code::InMaintenance
        | Code::MaintenanceOverdue
        | Code::PlanPaused
        | Code::ApprovalNeeded
        | Code::WorkUnreadable
        | Code::ReservedByOther
        | Code::PolicyActs
        | Code::PolicyWaits
        | Code::PolicyConflict
        | Code::SnapshotSmall
        | Code::AuditRefuses
        | Code::AuditCopyBehind
        | Code::AuditCopyFails
        | Code::AuditReportFails
        | Code::BackupFails
        | Code::ClockUnconfirmed
        | Code::DiskFull
        | Code::DataDamaged
        | Code::DataFileReplaced
        | Code::DatabaseDown
        | Code::NotificationFails
        | Code::ConfigurationRejected
        | Code::RestartNeeded
        | Code::Unrecognized => return None,
    })
}

fn of_absence(issue: &Issue, quorum: &Quorum, members: &[PictureMember]) -> Option<&'static str> {
    let id = issue.member.as_ref()?;
    let member = members.iter().find(|member| member.id == *id)?;
    Some(match quorum.tolerates? {
        _ if !member.role.votes() => "The quorum does not depend on it.",
        ..0 => "Its vote would count towards a quorum.",
        0 => "The next failure would stop the cluster.",
        _ => "The other voters keep the quorum.",
    })
}
