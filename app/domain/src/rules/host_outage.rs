//! A host on which no member responds is one issue. It replaces only the issues `member-unreachable`
//! of these members, so it never hides what the outage does to a cluster.

use std::collections::{BTreeMap, BTreeSet};

use quorate_model::{
    ClusterName, HostOutageCause, HostedMember, Issue, IssueCode, IssueHost, MemberId, Severity,
    Statement, Timestamp, Verdict,
};

use super::host_jobs::{HostStatus, Resident};
use crate::text::hosts as text;

/// Until then, a leader's contact with a silent member may not show, in milliseconds.
const DOWN_AFTER_MS: u64 = 30_000;

/// An issue with its cluster; `None` for a host, and for Quorate itself.
pub type LocatedIssue = (Option<ClusterName>, Issue);

/// A member among those of all clusters.
pub type MemberKey = (ClusterName, MemberId);

/// The member that this issue reports as unreachable.
#[must_use]
pub fn silent_member(issue: &Issue) -> Option<&MemberId> {
    issue
        .member
        .as_ref()
        .filter(|_| issue.code == IssueCode::MemberUnreachable)
}

/// The same with its cluster.
#[must_use]
pub fn silent_key((cluster, issue): &LocatedIssue) -> Option<MemberKey> {
    let member = silent_member(issue)?;
    Some((cluster.clone()?, member.clone()))
}

/// The members on the host of this issue.
#[must_use]
pub fn members_of(issue: &Issue) -> &[HostedMember] {
    issue
        .host
        .as_ref()
        .map(|host| host.members.as_slice())
        .unwrap_or_default()
}

/// The same as keys.
pub fn keys_of(issue: &Issue) -> impl Iterator<Item = MemberKey> {
    members_of(issue)
        .iter()
        .map(|member| (member.cluster.clone(), member.id.clone()))
}

impl<'a> Resident<'a> {
    pub(super) fn silence(&self) -> Option<&'a Issue> {
        self.cluster
            .issues
            .iter()
            .find(|issue| silent_member(issue) == Some(&self.placed.id))
    }

    /// Negative without a quorum.
    fn tolerates(&self) -> Option<i64> {
        match self.cluster.verdict {
            Verdict::NoQuorum => Some(-1),
            Verdict::Unknown => None,
            Verdict::Ok | Verdict::AtRisk => self
                .cluster
                .quorum
                .tolerates
                .map(|failures| failures.max(0)),
        }
    }
}

impl HostStatus<'_> {
    /// `None` unless all its members are unreachable. `away`: the members whose address has neither
    /// accepted nor refused a connection.
    #[must_use]
    pub fn outage(
        &self,
        away: &BTreeSet<MemberKey>,
        now: Timestamp,
    ) -> Option<(HostOutageCause, Issue)> {
        if self.host.is_local() {
            return None;
        }
        let silences: Vec<&Issue> = self
            .residents
            .iter()
            .map(Resident::silence)
            .collect::<Option<_>>()?;
        let since = silences.iter().map(|issue| issue.since).max()?;
        let has_leader_contact = silences.iter().any(|issue| issue.has_leader_contact);
        let muted = silences.iter().all(|issue| issue.muted);
        let lacks_quorum = self
            .residents
            .iter()
            .any(|resident| resident.cluster.verdict == Verdict::NoQuorum);
        // As severe as the consequence that its text names.
        let severity = if lacks_quorum && !muted && !has_leader_contact {
            Severity::Critical
        } else {
            silences.iter().map(|issue| issue.severity).max()?
        };
        // Otherwise Quorate itself may be cut off.
        let reaches_others = self
            .residents
            .iter()
            .any(|resident| resident.cluster.verdict != Verdict::Unknown);
        let members = self.members();
        let is_away = members
            .iter()
            .all(|member| away.contains(&(member.cluster.clone(), member.id.clone())));
        let cause = if has_leader_contact {
            HostOutageCause::Unreachable
        } else if !is_away {
            HostOutageCause::MembersSilent
        } else if reaches_others && now.since(since) >= DOWN_AFTER_MS {
            HostOutageCause::Down
        } else {
            HostOutageCause::Unreachable
        };
        let name = self.host.name.clone();
        let names: Vec<String> = members
            .iter()
            .map(|member| format!("{}/{}", member.cluster, member.name))
            .collect();
        let mut steps: Vec<_> = match silences.as_slice() {
            // It knows the deployment.
            [only] if self.is_pod() => only.next_steps.iter().take(1).cloned().collect(),
            _ => vec![text::bring_back(&name, cause, &names)],
        };
        let consequence = if has_leader_contact {
            text::LEADER_REACHES_IT.to_owned()
        } else {
            steps.extend(self.replace().ok().map(text::replace_if_gone));
            self.consequence()
        };
        let fact = text::outage(&name, cause, now.since(since));
        let statement = Statement::new(format!("{fact} {consequence}"), steps);
        let issue = Issue {
            muted,
            host: Some(Box::new(IssueHost { name, members })),
            // The issues of the members restrict the changes in their clusters.
            restriction: None,
            ..Issue::new(IssueCode::HostDown, None, since, severity, statement)
        };
        Some((cause, issue))
    }

    /// About the clusters that are worst off. An unknown state is worse than any spare voter.
    fn consequence(&self) -> String {
        let tolerances = self.residents.iter().map(Resident::tolerates);
        let worst = tolerances
            .min_by_key(|tolerates| (tolerates.unwrap_or(0), tolerates.is_none()))
            .flatten();
        let mut clusters: Vec<&str> = self
            .residents
            .iter()
            .filter(|resident| resident.tolerates() == worst)
            .map(|resident| resident.placed.cluster.as_str())
            .collect();
        clusters.dedup();
        text::consequence(&clusters, worst)
    }
}

/// Replaces the issues of members by the outage of their host, worst first. A host stays out if the
/// reader may not see one of its clusters, or if it would replace only one issue, whose advice is more
/// specific. Issues that planned work explains stay as they are.
#[must_use]
pub fn merge(
    mut issues: Vec<LocatedIssue>,
    outages: &[Issue],
    sees: impl Fn(&ClusterName) -> bool,
) -> Vec<LocatedIssue> {
    let unplanned = issues.iter().filter(|(_, issue)| !issue.muted);
    let mut is_merged: BTreeMap<MemberKey, bool> = unplanned
        .filter_map(silent_key)
        .map(|key| (key, false))
        .collect();
    for outage in outages {
        let own: Vec<MemberKey> = keys_of(outage)
            .filter(|key| is_merged.contains_key(key))
            .collect();
        if own.len() > 1
            && members_of(outage)
                .iter()
                .all(|member| sees(&member.cluster))
        {
            is_merged.extend(own.into_iter().map(|key| (key, true)));
            issues.push((None, outage.clone()));
        }
    }
    issues
        .retain(|located| silent_key(located).is_none_or(|key| is_merged.get(&key) != Some(&true)));
    issues.sort_by_key(|(_, issue)| {
        (
            std::cmp::Reverse(issue.severity),
            issue.code == IssueCode::HostDown,
            issue.since,
        )
    });
    issues
}

#[cfg(test)]
mod tests;
