//! A summary of the last poll, small enough to save across restarts: the baseline for new events.

use std::collections::BTreeMap;

use quorate_domain::{
    health::{Lineage, Memory, Trends},
    text,
};
use quorate_model::{
    ClusterView, EventKind, Issue, IssueCode, MemberId, MemberView, ResponseStatus, Severity, Term,
    Timestamp, Verdict,
};
use serde::{Deserialize, Serialize};

/// The leader and its term; `None` if there is no leader.
pub(crate) type LeaderAndTerm = Option<(MemberId, Option<Term>)>;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct PollSummary {
    pub(crate) verdict: Option<Verdict>,
    /// It stays until there is evidence of its loss.
    leader: LeaderAndTerm,
    /// The last leader, while there is none.
    lost_leader: LeaderAndTerm,
    issues: BTreeMap<String, IssueSummary>,
    /// When and why the quorum was lost, until a poll shows that it is back.
    quorum_loss: Option<(Timestamp, String)>,
    /// With these, issues that depend on earlier polls last through a restart.
    pub(super) trends: Trends,
    #[serde(rename = "history")]
    pub(super) lineage: Lineage,
}

/// An issue without the parts that change by themselves: its text counts seconds.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct IssueSummary {
    code: IssueCode,
    member: Option<MemberId>,
    /// The highest so far.
    severity: Severity,
    #[serde(default)]
    is_planned: bool,
    text: String,
    since: Timestamp,
}

impl PartialEq for IssueSummary {
    fn eq(&self, other: &Self) -> bool {
        (self.code, &self.member, self.severity) == (other.code, &other.member, other.severity)
    }
}

impl IssueSummary {
    fn of(issue: &Issue, since: Timestamp) -> (String, Self) {
        let member = issue.member.as_ref().map_or("", MemberId::as_str);
        // The grace period of an outage only delays the alarm. In the history, it must not look planned.
        let least = match issue.code {
            IssueCode::MemberUnreachable if !issue.muted => Severity::Warning,
            _ => Severity::Info,
        };
        let kept = Self {
            code: issue.code,
            member: issue.member.clone(),
            severity: issue.severity.max(least),
            is_planned: issue.muted,
            text: issue.text.clone(),
            since,
        };
        (format!("{:?} {member}", issue.code), kept)
    }

    /// Whether it has become worse in a way that deserves another event. An outage starts only once.
    fn is_worse_than(&self, earlier: &Self) -> bool {
        self.severity > earlier.severity
            && (earlier.severity == Severity::Info || self.code != IssueCode::MemberUnreachable)
    }

    /// Whether `view`, which no longer has this issue, lacks the evidence that it has ended.
    fn may_last(&self, view: &ClusterView) -> bool {
        match self.code {
            IssueCode::NobodyAnswers => view.is_silent(),
            _ if view.verdict == Verdict::Unknown => true,
            IssueCode::MemberNotReplicating => view
                .issues
                .iter()
                .any(|issue| issue.code == self.code && issue.member == self.member),
            IssueCode::ToleranceNone => view.quorum.tolerates.is_some_and(|failures| failures <= 0),
            IssueCode::MemberUnreachable => {
                let member = self.member.as_ref().and_then(|id| view.member(id));
                member.is_some_and(|member| !member.answering)
            }
            _ => false,
        }
    }
}

impl PollSummary {
    pub(crate) fn cluster_id(&self) -> Option<String> {
        self.lineage.cluster_id.clone()
    }

    pub(crate) fn of(view: &ClusterView, memory: &Memory, at: Timestamp) -> Self {
        // These have events of their own.
        let is_news = |issue: &&Issue| {
            use IssueCode::{
                InMaintenance, NoLeader, NoQuorum, PlanPaused, PolicyActs, PolicyWaits,
            };
            !matches!(
                issue.code,
                InMaintenance | NoLeader | NoQuorum | PlanPaused | PolicyActs | PolicyWaits
            )
        };
        // Followers seem cut off for a moment after each election.
        let is_passing = |issue: &Issue| {
            issue.code == IssueCode::MemberNotReplicating && issue.severity == Severity::Info
        };
        Self {
            verdict: Some(view.verdict),
            lost_leader: None,
            leader: view
                .leader
                .member
                .clone()
                .map(|member| (member, view.leader.term)),
            issues: view
                .issues
                .iter()
                .filter(is_news)
                .filter(|issue| !is_passing(issue))
                .map(|issue| IssueSummary::of(issue, at))
                .collect(),
            quorum_loss: None,
            trends: memory.trends.clone(),
            lineage: memory.lineage.clone(),
        }
    }

    /// Keeps from `before` since when each issue has lasted, and the issues that a worse one hides.
    pub(super) fn continue_from(&mut self, before: &Self, view: &ClusterView, at: Timestamp) {
        for (key, earlier) in &before.issues {
            if let Some(issue) = self.issues.get_mut(key) {
                issue.since = earlier.since;
                issue.severity = issue.severity.max(earlier.severity);
                issue.is_planned = earlier.is_planned && issue.severity == Severity::Info;
            } else if earlier.may_last(view) {
                self.issues.insert(key.clone(), earlier.clone());
            }
        }
        if self.leader.is_none() {
            match &before.leader {
                Some((id, _)) if !shows_loss_of(id, view) => self.leader.clone_from(&before.leader),
                Some(_) => self.lost_leader.clone_from(&before.leader),
                None => self.lost_leader.clone_from(&before.lost_leader),
            }
        }
        self.quorum_loss = if before.still_lacks_quorum(view.verdict) {
            before.quorum_loss.clone()
        } else {
            (view.verdict == Verdict::NoQuorum).then(|| (at, text::quorum_loss(view)))
        };
    }

    /// Keeps the issues with this code from `before`, because nothing is known about them yet.
    pub(super) fn keep_issues(&mut self, before: &Self, code: IssueCode) {
        for (key, earlier) in &before.issues {
            if earlier.code == code && !self.issues.contains_key(key) {
                self.issues.insert(key.clone(), earlier.clone());
            }
        }
    }

    /// Whether the quorum was lost, and the verdict of the next poll does not show that it is back.
    pub(super) fn still_lacks_quorum(&self, next: Verdict) -> bool {
        self.quorum_loss.is_some() && matches!(next, Verdict::NoQuorum | Verdict::Unknown)
    }

    /// Equal except for the highest position, which moves with every write to the cluster. That is saved
    /// with the addresses once a minute, and when Quorate stops.
    pub(super) fn is_like(&self, other: &Self) -> bool {
        let mut moved = self.clone();
        moved.lineage.highest = other.lineage.highest;
        moved == *other
    }

    /// The leader and its term.
    pub(crate) fn last_leader(&self) -> &LeaderAndTerm {
        &self.leader
    }

    /// Sets the leader, because the events in between were reported elsewhere.
    pub(super) fn set_leader(&mut self, leader: LeaderAndTerm) {
        self.leader = leader;
        self.lost_leader = None;
    }

    fn leader_event(&self, now: &Self) -> Option<EventKind> {
        let Some((member, term)) = now.leader.clone() else {
            let (member, _) = self.leader.clone()?;
            return Some(EventKind::LeaderLost { member });
        };
        let is_election = match self.leader.as_ref().or(self.lost_leader.as_ref()) {
            None if matches!(self.verdict, None | Some(Verdict::Unknown)) => {
                return Some(EventKind::LeaderFound { member, term });
            }
            Some((last, last_term)) if *last == member => match last_term.zip(term) {
                Some((last_term, term)) => last_term != term,
                None => self.leader.is_none(),
            },
            _ => true,
        };
        is_election.then_some(EventKind::LeaderAgreed { member, term })
    }

    /// The events between this state and `now`, in the order in which people would report them.
    pub(crate) fn until(&self, now: &Self, at: Timestamp) -> Vec<EventKind> {
        let mut happened = Vec::new();
        happened.extend(self.leader_event(now));
        if let (Some((since, _)), None) = (&self.quorum_loss, &now.quorum_loss) {
            let lasted_ms = at.since(*since);
            happened.push(EventKind::QuorumRegained { lasted_ms });
        }
        // An issue about the whole lineage hides the others, which are not resolved by that.
        let hides_others = now.issues.values().any(|issue| {
            use IssueCode::{ClusterReplaced, ClusterSplit};
            issue.member.is_none() && matches!(issue.code, ClusterSplit | ClusterReplaced)
        });
        for (key, issue) in &self.issues {
            if !hides_others && !now.issues.contains_key(key) {
                happened.push(EventKind::IssueCleared {
                    code: issue.code,
                    member: issue.member.clone(),
                    severity: issue.severity,
                    is_planned: issue.is_planned,
                    text: first_sentence(&issue.text).to_owned(),
                    lasted_ms: at.since(issue.since),
                });
            }
        }
        for (key, issue) in &now.issues {
            let earlier = self.issues.get(key);
            if earlier.is_none_or(|earlier| issue.is_worse_than(earlier)) {
                happened.push(EventKind::IssueRaised {
                    code: issue.code,
                    member: issue.member.clone(),
                    severity: issue.severity,
                    is_planned: issue.is_planned,
                    text: issue.text.clone(),
                });
            }
        }
        if let (None, Some((_, text))) = (&self.quorum_loss, &now.quorum_loss) {
            happened.push(EventKind::QuorumLost { text: text.clone() });
        }
        happened
    }
}

/// Whether a view without an agreed leader has evidence that `leader` no longer leads. If no voter
/// responds, the fault may be Quorate's own.
fn shows_loss_of(leader: &MemberId, view: &ClusterView) -> bool {
    use ResponseStatus::{Refused, Timeout};
    let is_dead = view.member(leader).is_none_or(|member| {
        !member.answering && matches!(member.response, Some(Refused | Timeout))
    });
    let follows = |member: &MemberView| {
        member.names_leader.as_ref() == Some(leader)
            || member.id == *leader && member.claims_leadership
    };
    let mut voters = view
        .members
        .iter()
        .filter(|member| member.votes() && member.answering);
    view.verdict == Verdict::NoQuorum || voters.any(|voter| is_dead || !follows(voter))
}

/// The issue without its consequences.
fn first_sentence(text: &str) -> &str {
    match text.find(". ") {
        Some(end) => text.get(..=end).unwrap_or(text),
        None => text,
    }
}

#[cfg(test)]
mod tests;
