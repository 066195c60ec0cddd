//! A summary of the last poll, small enough to save across restarts: the baseline for new events.

use std::collections::BTreeMap;

use quorate_domain::{
    cluster::MemberId,
    event::EventKind,
    health::{Finding, FindingCode, History, Memory, Severity, Trends, Verdict},
    view::ClusterView,
};
use serde::{Deserialize, Serialize};

use crate::monitor::events::LeaderAndTerm;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct PollSummary {
    pub(crate) verdict: Option<Verdict>,
    leader: LeaderAndTerm,
    findings: BTreeMap<String, FindingSummary>,
    /// With these, findings that depend on earlier polls last through a restart.
    pub(super) trends: Trends,
    pub(super) history: History,
}

/// A finding without the parts that change by themselves: its text counts seconds.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct FindingSummary {
    code: FindingCode,
    member: Option<MemberId>,
    severity: Severity,
    text: String,
}

impl PartialEq for FindingSummary {
    fn eq(&self, other: &Self) -> bool {
        (self.code, &self.member, self.severity) == (other.code, &other.member, other.severity)
    }
}

impl FindingSummary {
    fn of(finding: &Finding) -> (String, Self) {
        let member = finding.member.as_ref().map_or("", MemberId::as_str);
        let kept = Self {
            code: finding.code,
            member: finding.member.clone(),
            severity: finding.severity,
            text: finding.text.clone(),
        };
        (format!("{:?} {member}", finding.code), kept)
    }
}

impl PollSummary {
    pub(crate) fn of(view: &ClusterView, memory: &Memory) -> Self {
        // A policy reports its decisions as events itself.
        let is_news =
            |it: &&Finding| !matches!(it.code, FindingCode::PolicyActs | FindingCode::PolicyWaits);
        Self {
            verdict: Some(view.verdict),
            leader: view
                .leader
                .member
                .clone()
                .map(|member| (member, view.leader.term)),
            findings: view
                .findings
                .iter()
                .filter(is_news)
                .map(FindingSummary::of)
                .collect(),
            trends: memory.trends.clone(),
            history: memory.history.clone(),
        }
    }

    /// Equal except for the highest position, which moves with every write to the cluster. That is saved
    /// with the addresses once a minute, and when Quorate stops.
    pub(super) fn is_like(&self, other: &Self) -> bool {
        let mut moved = self.clone();
        moved.history.highest = other.history.highest;
        moved == *other
    }

    /// The leader and its term.
    pub(crate) fn last_leader(&self) -> &LeaderAndTerm {
        &self.leader
    }

    /// Sets the leader, because the events in between were reported elsewhere.
    pub(super) fn set_leader(&mut self, leader: LeaderAndTerm) {
        self.leader = leader;
    }

    /// The events between this state and `now`, in the order in which people would report them.
    pub(crate) fn until(&self, now: &Self) -> Vec<EventKind> {
        let mut happened = Vec::new();
        if self.leader != now.leader {
            match (&self.leader, &now.leader) {
                (_, Some((member, term))) => {
                    let (member, term) = (member.clone(), *term);
                    happened.push(EventKind::LeaderAgreed { member, term });
                }
                (Some((member, _)), None) => {
                    happened.push(EventKind::LeaderLost {
                        member: member.clone(),
                    });
                }
                (None, None) => {}
            }
        }
        // A finding about the whole history hides the others, which are not resolved by that.
        let hides_others = now.findings.values().any(|it| {
            use FindingCode::{ClusterReplaced, ClusterSplit};
            it.member.is_none() && matches!(it.code, ClusterSplit | ClusterReplaced)
        });
        for (key, finding) in &self.findings {
            if !hides_others && !now.findings.contains_key(key) {
                happened.push(EventKind::FindingCleared {
                    code: finding.code,
                    member: finding.member.clone(),
                    text: first_sentence(&finding.text).to_owned(),
                });
            }
        }
        for (key, finding) in &now.findings {
            if self.findings.get(key) != Some(finding) {
                happened.push(EventKind::FindingRaised {
                    code: finding.code,
                    member: finding.member.clone(),
                    severity: finding.severity,
                    text: finding.text.clone(),
                });
            }
        }
        happened
    }
}

/// The problem without its consequences.
fn first_sentence(text: &str) -> &str {
    match text.find(". ") {
        Some(end) => text.get(..=end).unwrap_or(text),
        None => text,
    }
}

#[cfg(test)]
mod tests {
    use quorate_domain::cluster::Term;

    use super::*;

    fn led_by(member: &str, term: u64) -> PollSummary {
        PollSummary {
            leader: Some((member.into(), Some(Term(term)))),
            ..PollSummary::default()
        }
    }

    fn with(code: FindingCode, text: &str) -> PollSummary {
        let finding = FindingSummary {
            code,
            member: None,
            severity: Severity::Warning,
            text: text.to_owned(),
        };
        PollSummary {
            findings: BTreeMap::from([(format!("{code:?} "), finding)]),
            ..PollSummary::default()
        }
    }

    #[test]
    fn elections_are_reported_once() {
        let none = PollSummary::default();
        assert!(matches!(
            none.until(&led_by("n1", 3)).as_slice(),
            [EventKind::LeaderAgreed { .. }]
        ));
        assert!(led_by("n1", 3).until(&led_by("n1", 3)).is_empty());
        assert!(matches!(
            led_by("n1", 3).until(&none).as_slice(),
            [EventKind::LeaderLost { .. }]
        ));
        assert!(matches!(
            led_by("n1", 3).until(&led_by("n2", 4)).as_slice(),
            [EventKind::LeaderAgreed { .. }]
        ));
    }

    #[test]
    fn cleared_finding_shows_only_its_first_sentence() {
        let wrong = with(
            FindingCode::NoLeader,
            "No leader. Writes fail until the members elect one.",
        );
        let happened = wrong.until(&PollSummary::default());
        assert!(
            matches!(
                happened.as_slice(),
                [EventKind::FindingCleared { text, .. }] if text == "No leader."
            ),
            "{happened:?}"
        );
    }

    #[test]
    fn split_does_not_resolve_what_it_hides() {
        let before = with(FindingCode::NoLeader, "No leader.");
        let happened = before.until(&with(FindingCode::ClusterSplit, "It has split."));
        let is_raised = matches!(happened.as_slice(), [EventKind::FindingRaised { .. }]);
        assert!(is_raised, "{happened:?}");
    }

    #[test]
    fn finding_with_changing_text_is_reported_once() {
        let first = with(
            FindingCode::MemberUnreachable,
            "n5 is unreachable. No response for 5 s",
        );
        let later = with(
            FindingCode::MemberUnreachable,
            "n5 is unreachable. No response for 9 s",
        );
        assert!(first.until(&later).is_empty());
        assert!(matches!(
            first.until(&PollSummary::default()).as_slice(),
            [EventKind::FindingCleared { .. }]
        ));
    }
}
