//! Which findings of a cluster start an issue for a receiver, or keep one open.

use quorate_domain::health::{Finding, FindingCode, Verdict};

/// `known`: the open issues of this cluster that the receiver knows.
pub(super) fn findings(
    current: &[Finding],
    verdict: Verdict,
    is_recovering: bool,
    known: &[&Finding],
) -> Vec<Finding> {
    // A recovery stops members on purpose, which is no news to those who know of the outage.
    let expects_stops = is_recovering && known.iter().any(|it| it.code.is_outage());
    let is_expected = |it: &Finding| {
        use FindingCode::{MemberSealed, MemberUnreachable};
        let is_stop = it.code.is_outage() || matches!(it.code, MemberUnreachable | MemberSealed);
        it.muted || expects_stops && is_stop
    };
    // An outage that takes another form, or that Quorate can no longer see, has not ended.
    let outage_lasts = is_recovering
        || matches!(verdict, Verdict::NoQuorum | Verdict::Unknown)
        || current.iter().any(|it| it.code.is_outage());
    // What is expected starts no issue. It does not end one either: the member is still down.
    let (expected, mut found): (Vec<Finding>, Vec<Finding>) =
        current.iter().cloned().partition(is_expected);
    for &issue in known {
        let is_same = |it: &Finding| it.code == issue.code && it.member == issue.member;
        let lasts = expected.iter().any(is_same) || outage_lasts && issue.code.is_outage();
        if lasts && !found.iter().any(is_same) {
            found.push(issue.clone());
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use quorate_domain::{
        health::{
            FindingCode::{MemberUnreachable, NoQuorum, NobodyAnswers, SnapshotFails},
            Severity,
        },
        next_step::Statement,
        timestamp::Timestamp,
    };

    use super::*;

    fn finding(code: FindingCode) -> Finding {
        let statement = Statement::new("It fails.", Vec::new());
        Finding::new(
            code,
            None,
            Timestamp::default(),
            Severity::Critical,
            statement,
        )
    }

    #[test]
    fn muting_neither_starts_nor_ends_an_issue() {
        let known = finding(MemberUnreachable);
        let muted = [Finding {
            muted: true,
            severity: Severity::Info,
            ..known.clone()
        }];
        assert!(findings(&muted, Verdict::AtRisk, false, &[]).is_empty());
        let kept = findings(&muted, Verdict::AtRisk, false, &[&known]);
        assert_eq!(kept, [known]);
    }

    #[test]
    fn outage_ends_only_when_the_cluster_serves_again() {
        let known = finding(NoQuorum);
        let codes = |current: &[FindingCode], verdict: Verdict, is_recovering: bool| {
            let current: Vec<Finding> = current.iter().copied().map(finding).collect();
            let found = findings(&current, verdict, is_recovering, &[&known]);
            found.iter().map(|it| it.code).collect::<Vec<_>>()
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
        let unreported = [finding(NoQuorum)];
        assert_eq!(
            findings(&unreported, Verdict::NoQuorum, true, &[]),
            unreported
        );
    }
}
