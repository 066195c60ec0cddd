//! A summary of the last poll, small enough to save across restarts: the baseline for new events.

use std::collections::BTreeMap;

use quorate_domain::{
    cluster::MemberId,
    event::EventKind,
    health::{Finding, FindingCode, History, Memory, Severity, Trends, Verdict},
    text,
    timestamp::Timestamp,
    view::ClusterView,
};
use serde::{Deserialize, Serialize};

use crate::monitor::events::LeaderAndTerm;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct PollSummary {
    pub(crate) verdict: Option<Verdict>,
    leader: LeaderAndTerm,
    findings: BTreeMap<String, FindingSummary>,
    /// When and why the quorum was lost, until a poll shows that it is back.
    quorum_loss: Option<(Timestamp, String)>,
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
    since: Timestamp,
}

impl PartialEq for FindingSummary {
    fn eq(&self, other: &Self) -> bool {
        (self.code, &self.member, self.severity) == (other.code, &other.member, other.severity)
    }
}

impl FindingSummary {
    fn of(finding: &Finding, since: Timestamp) -> (String, Self) {
        let member = finding.member.as_ref().map_or("", MemberId::as_str);
        // The grace period of an outage only delays the alarm. In the history, it must not look planned.
        let least = match finding.code {
            FindingCode::MemberUnreachable if !finding.muted => Severity::Warning,
            _ => Severity::Info,
        };
        let kept = Self {
            code: finding.code,
            member: finding.member.clone(),
            severity: finding.severity.max(least),
            text: finding.text.clone(),
            since,
        };
        (format!("{:?} {member}", finding.code), kept)
    }

    /// Whether `view`, which no longer has this finding, lacks the evidence that it has ended.
    fn may_last(&self, view: &ClusterView) -> bool {
        match self.code {
            FindingCode::NobodyAnswers => view.is_silent(),
            _ if view.verdict == Verdict::Unknown => true,
            FindingCode::ToleranceNone => view.quorum.tolerates.is_some_and(|it| it <= 0),
            FindingCode::MemberUnreachable => {
                let member = self.member.as_ref().and_then(|id| view.member(id));
                member.is_some_and(|it| !it.answering)
            }
            _ => false,
        }
    }
}

impl PollSummary {
    pub(crate) fn cluster_id(&self) -> Option<String> {
        self.history.cluster_id.clone()
    }

    pub(crate) fn of(view: &ClusterView, memory: &Memory, at: Timestamp) -> Self {
        // These have events of their own.
        let is_news = |it: &&Finding| {
            use FindingCode::{
                InMaintenance, NoLeader, NoQuorum, PlanPaused, PolicyActs, PolicyWaits,
            };
            !matches!(
                it.code,
                InMaintenance | NoLeader | NoQuorum | PlanPaused | PolicyActs | PolicyWaits
            )
        };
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
                .map(|it| FindingSummary::of(it, at))
                .collect(),
            quorum_loss: None,
            trends: memory.trends.clone(),
            history: memory.history.clone(),
        }
    }

    /// Keeps from `before` since when each issue has lasted, and the issues that a worse one hides.
    pub(super) fn continue_from(&mut self, before: &Self, view: &ClusterView, at: Timestamp) {
        for (key, earlier) in &before.findings {
            if let Some(finding) = self.findings.get_mut(key) {
                finding.since = earlier.since;
            } else if earlier.may_last(view) {
                self.findings.insert(key.clone(), earlier.clone());
            }
        }
        let loss = before.quorum_loss.clone();
        self.quorum_loss = match view.verdict {
            Verdict::NoQuorum => loss.or_else(|| Some((at, text::quorum_loss(view)))),
            Verdict::Unknown => loss,
            Verdict::Ok | Verdict::AtRisk => None,
        };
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
    pub(crate) fn until(&self, now: &Self, at: Timestamp) -> Vec<EventKind> {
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
        if let (Some((since, _)), None) = (&self.quorum_loss, &now.quorum_loss) {
            let lasted_ms = at.since(*since);
            happened.push(EventKind::QuorumRegained { lasted_ms });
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
                    severity: finding.severity,
                    text: first_sentence(&finding.text).to_owned(),
                    lasted_ms: at.since(finding.since),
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
        if let (None, Some((_, text))) = (&self.quorum_loss, &now.quorum_loss) {
            happened.push(EventKind::QuorumLost { text: text.clone() });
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

    const AT: Timestamp = Timestamp::from_unix_ms(9_000);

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
            since: Timestamp::from_unix_ms(2_000),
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
            none.until(&led_by("n1", 3), AT).as_slice(),
            [EventKind::LeaderAgreed { .. }]
        ));
        assert!(led_by("n1", 3).until(&led_by("n1", 3), AT).is_empty());
        assert!(matches!(
            led_by("n1", 3).until(&none, AT).as_slice(),
            [EventKind::LeaderLost { .. }]
        ));
        assert!(matches!(
            led_by("n1", 3).until(&led_by("n2", 4), AT).as_slice(),
            [EventKind::LeaderAgreed { .. }]
        ));
    }

    #[test]
    fn cleared_finding_shows_only_its_first_sentence() {
        let wrong = with(
            FindingCode::NoLeader,
            "No leader. Writes fail until the members elect one.",
        );
        let happened = wrong.until(&PollSummary::default(), AT);
        assert!(
            matches!(
                happened.as_slice(),
                [EventKind::FindingCleared { text, lasted_ms: 7_000, .. }] if text == "No leader."
            ),
            "{happened:?}"
        );
    }

    #[test]
    fn split_does_not_resolve_what_it_hides() {
        let before = with(FindingCode::NoLeader, "No leader.");
        let happened = before.until(&with(FindingCode::ClusterSplit, "It has split."), AT);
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
        assert!(first.until(&later, AT).is_empty());
        assert!(matches!(
            first.until(&PollSummary::default(), AT).as_slice(),
            [EventKind::FindingCleared { .. }]
        ));
    }

    #[test]
    fn outage_is_recorded_as_warning_unless_it_is_planned() {
        let recorded = |muted: bool| {
            let finding = Finding {
                code: FindingCode::MemberUnreachable,
                member: Some("n1".into()),
                since: AT,
                severity: Severity::Info,
                muted,
                text: "n1 is unreachable.".to_owned(),
                hint: None,
                next_steps: Vec::new(),
                restriction: None,
            };
            FindingSummary::of(&finding, AT).1.severity
        };
        assert_eq!(recorded(false), Severity::Warning);
        assert_eq!(recorded(true), Severity::Info);
    }
}
