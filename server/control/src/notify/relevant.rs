//! Which issues of a cluster are reported to a receiver, or stay open for it.

use quorate_model::{Issue, IssueCode, Verdict};

/// `known`: the open issues of this cluster that the receiver knows.
pub(super) fn issues(
    current: &[Issue],
    verdict: Verdict,
    is_recovering: bool,
    known: &[&Issue],
) -> Vec<Issue> {
    // A recovery stops members on purpose, which is no news to those who know of the outage.
    let expects_stops = is_recovering && known.iter().any(|issue| issue.code.is_outage());
    let is_expected = |issue: &Issue| {
        use IssueCode::{MemberSealed, MemberUnreachable};
        let is_stop =
            issue.code.is_outage() || matches!(issue.code, MemberUnreachable | MemberSealed);
        issue.muted || expects_stops && is_stop
    };
    // An outage that takes another form, or that Quorate can no longer see, has not ended.
    let outage_lasts = is_recovering
        || matches!(verdict, Verdict::NoQuorum | Verdict::Unknown)
        || current.iter().any(|issue| issue.code.is_outage());
    // What is expected starts no issue. It does not end one either: the member is still down.
    let (expected, mut found): (Vec<Issue>, Vec<Issue>) =
        current.iter().cloned().partition(is_expected);
    for &issue in known {
        let is_same = |other: &Issue| other.code == issue.code && other.member == issue.member;
        let lasts = expected.iter().any(is_same) || outage_lasts && issue.code.is_outage();
        if lasts && !found.iter().any(is_same) {
            found.push(issue.clone());
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use quorate_model::{
        IssueCode::{MemberUnreachable, NoQuorum, NobodyAnswers, SnapshotFails},
        Severity, Statement, Timestamp,
    };

    use super::*;

    fn issue(code: IssueCode) -> Issue {
        let statement = Statement::new("It fails.", Vec::new());
        Issue::new(
            code,
            None,
            Timestamp::default(),
            Severity::Critical,
            statement,
        )
    }

    #[test]
    fn muting_neither_starts_nor_ends_an_issue() {
        let known = issue(MemberUnreachable);
        let muted = [Issue {
            muted: true,
            severity: Severity::Info,
            ..known.clone()
        }];
        assert!(issues(&muted, Verdict::AtRisk, false, &[]).is_empty());
        let kept = issues(&muted, Verdict::AtRisk, false, &[&known]);
        assert_eq!(kept, [known]);
    }

    #[test]
    fn outage_ends_only_when_the_cluster_serves_again() {
        let known = issue(NoQuorum);
        let codes = |current: &[IssueCode], verdict: Verdict, is_recovering: bool| {
            let current: Vec<Issue> = current.iter().copied().map(issue).collect();
            let found = issues(&current, verdict, is_recovering, &[&known]);
            found.iter().map(|issue| issue.code).collect::<Vec<_>>()
        };
        assert_eq!(codes(&[NoQuorum], Verdict::NoQuorum, false), [NoQuorum]);
        assert_eq!(
            codes(&[NobodyAnswers], Verdict::Unknown, false),
            [NobodyAnswers, NoQuorum]
        );
        assert_eq!(codes(&[], Verdict::Unknown, false), [NoQuorum]);
        assert!(codes(&[], Verdict::AtRisk, false).is_empty());

        let stopped = [NobodyAnswers, MemberUnreachable, SnapshotFails];
        assert_eq!(
            codes(&stopped, Verdict::Unknown, true),
            [SnapshotFails, NoQuorum]
        );
        assert_eq!(codes(&[], Verdict::AtRisk, true), [NoQuorum]);
        let unreported = [issue(NoQuorum)];
        assert_eq!(
            issues(&unreported, Verdict::NoQuorum, true, &[]),
            unreported
        );
    }
}
