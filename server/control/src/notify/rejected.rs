//! Sets aside what a receiver has rejected, so that it holds up nothing else. Pure.
//!
//! A response does not tell which issue of a message is the cause, or whether the cause will last. So
//! the halves of a rejected message are retried separately, and nothing is given up. A restart forgets
//! this, which costs one more rejection.

use std::collections::{BTreeSet, VecDeque};

use quorate_model::Severity;

use super::NotifiedIssue;

/// The ID, the severity and whether it has ended: a rise or an end is a new report.
type ReportKey = (String, Severity, bool);

fn key_of(notified: &NotifiedIssue) -> ReportKey {
    let has_ended = notified.ended_at.is_some();
    (notified.id.clone(), notified.issue.severity, has_ended)
}

/// Groups of reports, in the order of their retries.
#[derive(Default)]
pub(super) struct RejectedReports(VecDeque<BTreeSet<ReportKey>>);

impl RejectedReports {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The receiver has rejected a message with these issues.
    pub(super) fn add(&mut self, issues: &[NotifiedIssue]) {
        match issues {
            [] => {}
            [only] => self.0.push_back(BTreeSet::from([key_of(only)])),
            _ => {
                let (first, second) = issues.split_at(issues.len() / 2);
                for half in [second, first] {
                    self.0.push_front(half.iter().map(key_of).collect());
                }
            }
        }
    }

    /// Selects the issues of the next message from all that are `due`: those that were not rejected, or else
    /// the next group if `is_retry_due`. Forgets that group, and whatever is no longer due.
    pub(super) fn select(
        &mut self,
        mut due: Vec<NotifiedIssue>,
        is_retry_due: bool,
    ) -> Vec<NotifiedIssue> {
        let keys: BTreeSet<ReportKey> = due.iter().map(key_of).collect();
        self.0.retain_mut(|group| {
            group.retain(|key| keys.contains(key));
            !group.is_empty()
        });
        let waiting: usize = self.0.iter().map(BTreeSet::len).sum();
        if is_retry_due && waiting == keys.len() {
            self.0.pop_front();
        }
        let waiting: BTreeSet<&ReportKey> = self.0.iter().flatten().collect();
        due.retain(|notified| !waiting.contains(&key_of(notified)));
        due
    }
}

#[cfg(test)]
mod tests {
    use quorate_model::{Issue, IssueCode, Statement, Timestamp};

    use super::*;

    fn notified(id: usize) -> NotifiedIssue {
        let statement = Statement::new("No leader.", Vec::new());
        let since = Timestamp::default();
        NotifiedIssue {
            id: id.to_string(),
            cluster: None,
            issue: Issue::new(
                IssueCode::NoLeader,
                None,
                since,
                Severity::Warning,
                statement,
            ),
            ended_at: None,
            is_resolved: false,
        }
    }

    #[test]
    fn all_issues_but_the_rejected_one_are_delivered() {
        for cause in (0..16).map(notified) {
            let mut due: Vec<NotifiedIssue> = (0..16).map(notified).collect();
            let mut rejected = RejectedReports::default();
            // The whole, and two halves for each of four splits.
            for _ in 0..9 {
                let message = rejected.select(due.clone(), true);
                if message.contains(&cause) {
                    rejected.add(&message);
                } else {
                    due.retain(|issue| !message.contains(issue));
                }
            }
            assert!(!rejected.is_empty());
            assert_eq!(due, [cause]);
        }
    }

    #[test]
    fn new_issue_and_rise_do_not_wait_for_a_retry() {
        let mut rejected = RejectedReports::default();
        rejected.add(&[notified(1)]);
        assert!(rejected.select(vec![notified(1)], false).is_empty());
        for is_retry_due in [false, true] {
            let message = rejected.select(vec![notified(1), notified(2)], is_retry_due);
            assert_eq!(message, [notified(2)]);
        }
        let mut risen = notified(1);
        risen.issue.severity = Severity::Critical;
        assert_eq!(rejected.select(vec![risen.clone()], false), [risen]);
        assert!(rejected.is_empty());
    }
}
