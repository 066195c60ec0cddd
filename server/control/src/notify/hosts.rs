//! Keeps the outage of a host one notification from its start to its end, although its members
//! stop and return one by one. Pure: `now` is a parameter.

use std::collections::{BTreeMap, BTreeSet};

use quorate_domain::host_outage::{
    LocatedIssue, MemberKey, keys_of, members_of, merge, silent_key,
};
use quorate_model::{ClusterName, Issue, Severity, Timestamp};

use super::NotifiedIssue;

/// After the first member has returned, the others have this long before each is an issue of its own.
const RETURN_WITHIN_MS: u64 = 120_000;

/// What is known about hosts at one moment.
#[derive(Default)]
pub(super) struct CurrentHosts {
    pub outages: Vec<Issue>,
    /// Silent members whose neighbors are being polled.
    pub undecided: BTreeSet<MemberKey>,
}

/// When each reported outage was last complete, by its ID. A restart only makes the wait longer.
#[derive(Default)]
pub(super) struct ReportedHosts(BTreeMap<String, Timestamp>);

impl ReportedHosts {
    /// `issues` for a receiver that knows those in `open`.
    pub(super) fn merge(
        &mut self,
        mut issues: Vec<LocatedIssue>,
        hosts: &CurrentHosts,
        open: &[NotifiedIssue],
        sees: impl Fn(&ClusterName) -> bool,
        now: Timestamp,
    ) -> Vec<LocatedIssue> {
        let is_visible =
            |issue: &Issue| members_of(issue).iter().all(|member| sees(&member.cluster));
        let silent: BTreeMap<MemberKey, Severity> = issues
            .iter()
            .filter_map(|located| Some((silent_key(located)?, located.1.severity)))
            .collect();
        let outage_of: BTreeMap<MemberKey, &Issue> = hosts
            .outages
            .iter()
            .flat_map(|outage| keys_of(outage).map(move |key| (key, outage)))
            .collect();
        // A member that was reported by itself has not recovered when its host fails too.
        let reported: BTreeSet<MemberKey> = open
            .iter()
            .filter_map(|known| silent_key(&(known.cluster.clone(), known.issue.clone())))
            .collect();
        let is_reported =
            |located: &LocatedIssue| silent_key(located).is_some_and(|key| reported.contains(&key));
        let mut lasting: Vec<LocatedIssue> = issues
            .iter()
            .filter(|located| is_reported(located))
            .cloned()
            .collect();
        let mut covered = BTreeSet::new();
        let before = std::mem::take(&mut self.0);
        for known in open
            .iter()
            .filter(|known| known.issue.host.is_some() && is_visible(&known.issue))
        {
            // By its members: its name depends on DNS, and a plan may have removed some of them.
            let outage = keys_of(&known.issue).find_map(|key| outage_of.get(&key).copied());
            let complete_at = before
                .get(&known.id)
                .filter(|_| outage.is_none())
                .map_or(now, |at| now.min(*at));
            self.0.insert(known.id.clone(), complete_at);
            let is_returning = now.since(complete_at) < RETURN_WITHIN_MS
                && keys_of(&known.issue).any(|key| silent.contains_key(&key));
            if outage.is_some() || is_returning {
                covered.extend(keys_of(&known.issue));
                let newest = outage
                    .filter(|outage| is_visible(outage))
                    .unwrap_or(&known.issue);
                // It stands for its members, also for one that stays away after the others are back.
                let severity = keys_of(&known.issue)
                    .filter_map(|key| silent.get(&key).copied())
                    .fold(newest.severity, Severity::max);
                lasting.push((
                    None,
                    Issue {
                        severity,
                        host: known.issue.host.clone(),
                        ..newest.clone()
                    },
                ));
            }
        }
        issues.retain(|located| silent_key(located).is_none_or(|key| !covered.contains(&key)));
        let mut news = hosts.outages.clone();
        news.retain(|outage| keys_of(outage).any(|key| !reported.contains(&key)));
        let mut issues = merge(issues, &news, sees);
        issues.retain(|located| {
            silent_key(located)
                .is_none_or(|key| !reported.contains(&key) && !hosts.undecided.contains(&key))
        });
        issues.extend(lasting);
        issues
    }
}

#[cfg(test)]
mod tests {
    use quorate_model::{HostedMember, IssueCode, IssueHost, Statement};

    use super::*;

    #[test]
    fn member_that_stays_away_raises_the_outage_and_then_gets_its_own_issue() {
        let start = Timestamp::default();
        let issue = |code| {
            Issue::new(
                code,
                Some("n2".into()),
                start,
                Severity::Warning,
                Statement::new("", Vec::new()),
            )
        };
        let members = ["a", "b"].map(|cluster| HostedMember {
            cluster: cluster.into(),
            id: "n2".into(),
            name: String::new(),
            role: None,
        });
        let host = IssueHost {
            name: "db-2".to_owned(),
            members: members.into(),
        };
        let open = [NotifiedIssue {
            id: "1".to_owned(),
            cluster: None,
            issue: Issue {
                host: Some(Box::new(host)),
                member: None,
                ..issue(IssueCode::HostDown)
            },
            ended_at: None,
            is_resolved: false,
        }];
        let mut reported = ReportedHosts::default();
        for (after_ms, expected) in [
            (0, IssueCode::HostDown),
            (RETURN_WITHIN_MS - 1, IssueCode::HostDown),
            (RETURN_WITHIN_MS, IssueCode::MemberUnreachable),
        ] {
            let lost = Issue {
                severity: Severity::Critical,
                ..issue(IssueCode::MemberUnreachable)
            };
            let silent = vec![(Some("b".into()), lost)];
            let merged = reported.merge(
                silent,
                &CurrentHosts::default(),
                &open,
                |_| true,
                start.plus_ms(after_ms),
            );
            assert_eq!(
                Vec::from_iter(merged.iter().map(|(_, issue)| (issue.code, issue.severity))),
                [(expected, Severity::Critical)]
            );
        }
    }
}
