//! Text for the start page.

use quorate_domain::view::{is_leaderless, needs_attention};
use quorate_model::{ActivityItem, ClusterSummary, IssueCode, Verdict};

use super::figures::{self, number};

pub const CAPTION: &str = "Clusters";
pub const CLUSTER: &str = "Cluster";
pub const LEADER: &str = "Leader";
pub const TOLERATES: &str = "Tolerates";
pub const ISSUE: &str = "Issue";
pub const LAG: &str = "Lag";
pub const LAG_15_MIN: &str = "Last 15 min";

pub const AT_RISK: &str = "At risk";
pub const DEGRADED: &str = "Degraded";
pub const OPEN_WORK: &str = "Work in progress";
pub const HIGHEST_LAG: &str = "Highest lag";

pub const FILTER: &str = "Filter by name, type, zone, tag";
pub const FILTER_SUBMIT: &str = "Filter";
pub const FILTERS: &str = "Order and filters";
pub const BY_TOLERANCE: &str = "Most at risk first";
pub const BY_NAME: &str = "By name";
pub const WITH_ISSUES: &str = "With issues";
pub const NEW_ORDER: &str = "The order has changed. Sort again";
pub const NONE_MATCH: &str = "No cluster matches.";
pub const SHOW_ALL: &str = "Show all";

pub const DISPUTED: &str = "disputed";
pub const NO_LEADER: &str = "none";
pub const LEADER_UNKNOWN: &str = "unknown";
pub const LEADER_OF_EACH: &str = "one per group";
pub const LAG_UNKNOWN: &str = "unknown";
pub const NO_ISSUE: &str = "None";
pub const OPEN: &str = "Open cluster";
pub const SHOW_MORE: &str = "Show more";

/// How many rows the table has so far.
#[must_use]
pub fn shown(rows: usize, total: usize) -> String {
    format!("{rows} of {total} clusters.")
}

/// The summary in two parts: the most important fact, and supporting details.
#[must_use]
pub fn sentence(fleet: &[ClusterSummary]) -> (String, String) {
    let total = fleet.len();
    let with = |class: fn(&ClusterSummary) -> bool| fleet.iter().filter(|row| class(row)).count();
    let affected = with(needs_attention);
    let counted = |count, one, several| ClusterCount {
        count,
        one,
        several,
    };
    let worst = [
        counted(with(is_split), "has split", "have split"),
        counted(with(is_lost), "has no quorum", "have no quorum"),
        counted(with(has_no_leader), "has no leader", "have no leader"),
        counted(with(is_unreachable), "is unreachable", "are unreachable"),
    ];
    let found: Vec<_> = worst.iter().filter(|class| class.count > 0).collect();
    if let Some((first, others)) = found.split_first() {
        let mut answer = of_all(first, total);
        for ClusterCount {
            count,
            one,
            several,
        } in others
        {
            answer.push_str(&format!(
                ", {count} {}",
                if *count == 1 { one } else { several }
            ));
        }
        answer.push('.');
        let listed: usize = worst.iter().map(|class| class.count).sum();
        return (answer, more_issues(affected.saturating_sub(listed)));
    }
    let answer = match total {
        1 => "The cluster has a quorum.".to_owned(),
        2 => "Both clusters have a quorum.".to_owned(),
        _ => format!("All {total} clusters have a quorum."),
    };
    (answer, brink(with(tolerates_nothing), affected, total))
}

/// The number of clusters, and the text for one and for several.
struct ClusterCount {
    count: usize,
    one: &'static str,
    several: &'static str,
}

/// A count of voters would mislead: each side has its own quorum.
fn is_split(cluster: &ClusterSummary) -> bool {
    cluster
        .issues
        .iter()
        .any(|issue| issue.code == IssueCode::ClusterSplit && issue.member.is_none())
}

fn is_lost(cluster: &ClusterSummary) -> bool {
    cluster.verdict == Verdict::NoQuorum && !is_split(cluster)
}

fn is_unreachable(cluster: &ClusterSummary) -> bool {
    cluster.verdict == Verdict::Unknown && !is_split(cluster)
}

fn has_no_leader(cluster: &ClusterSummary) -> bool {
    is_leaderless(cluster.leader.status)
        && !is_split(cluster)
        && !is_lost(cluster)
        && !is_unreachable(cluster)
}

fn tolerates_nothing(cluster: &ClusterSummary) -> bool {
    cluster.quorum.tolerates == Some(0)
}

/// Whether this is a program with many groups, each with its own leader and voters.
#[must_use]
pub fn has_groups(cluster: &ClusterSummary) -> bool {
    cluster.quorum.voters == 0 && cluster.verdict != Verdict::Unknown
}

fn of_all(class: &ClusterCount, total: usize) -> String {
    let ClusterCount {
        count,
        one,
        several,
    } = class;
    match (*count, total) {
        (1, 1) => format!("The cluster {one}"),
        (1, _) => format!("1 of {total} clusters {one}"),
        _ => format!("{count} of {total} clusters {several}"),
    }
}

fn more_issues(more: usize) -> String {
    match more {
        0 => String::new(),
        1 => "1 more has an issue.".to_owned(),
        _ => format!("{more} more have issues."),
    }
}

/// How many clusters stop after one more failure; if none does, how many have issues.
fn brink(brink: usize, affected: usize, total: usize) -> String {
    match (brink, affected) {
        (0, 0) => String::new(),
        (0, _) if total == 1 => "It has an issue.".to_owned(),
        (0, 1) => "One has an issue.".to_owned(),
        (0, some) => format!("{some} have issues."),
        _ if total == 1 => "It would stop after one more failure.".to_owned(),
        (1, _) => "One would stop after one more failure.".to_owned(),
        (some, _) if some == total => "Each would stop after one more failure.".to_owned(),
        (some, _) => format!("{some} would stop after one more failure."),
    }
}

/// Clusters that do not work, or stop after one more failure; and others that need attention.
#[must_use]
pub fn at_risk_and_degraded(fleet: &[ClusterSummary]) -> (usize, usize) {
    let is_at_risk = |cluster: &&ClusterSummary| {
        matches!(cluster.verdict, Verdict::NoQuorum | Verdict::Unknown)
            || is_split(cluster)
            || has_no_leader(cluster)
            || tolerates_nothing(cluster)
    };
    let at_risk = fleet.iter().filter(is_at_risk).count();
    let others = fleet.iter().filter(|cluster| !is_at_risk(cluster));
    (
        at_risk,
        others.filter(|cluster| needs_attention(cluster)).count(),
    )
}

#[must_use]
pub const fn at_risk_note(clusters: usize) -> &'static str {
    match clusters {
        0 => "all tolerate a failure",
        1 => "tolerates no failure",
        _ => "tolerate no failure",
    }
}

#[must_use]
pub const fn degraded_note(clusters: usize) -> &'static str {
    match clusters {
        0 => "no other issues",
        1 => "still tolerates a failure",
        _ => "still tolerate a failure",
    }
}

/// Where to find the work in progress; or, if there is none, where the last change ran.
#[must_use]
pub fn open_work_note(events: &[ActivityItem], running: u32) -> String {
    let newest = events.iter().find(|event| event.change.is_some());
    match (newest.and_then(|event| event.cluster.as_ref()), running) {
        (None, 0) => "none recently".to_owned(),
        (Some(cluster), 0) => format!("latest: {cluster}"),
        _ => "see Changes".to_owned(),
    }
}

/// The highest lag of all clusters, and where it is.
#[must_use]
pub fn highest_lag(fleet: &[ClusterSummary]) -> (String, String) {
    let known = fleet.iter().filter_map(|row| Some((row.worst_lag?, row)));
    match known.max_by_key(|(lag, _)| *lag) {
        None => (LAG_UNKNOWN.to_owned(), "no leader reports it".to_owned()),
        Some((0, _)) => ("0".to_owned(), "no member is known to lag".to_owned()),
        Some((lag, row)) => (number(lag), format!("entries in {}", row.name)),
    }
}

/// How many failures a cluster tolerates, for the column with that title; or its state, if that is
/// no number. Cards show the first part, because they have no columns.
#[must_use]
pub fn tolerance(cluster: &ClusterSummary) -> (Option<&'static str>, String) {
    let quorum = &cluster.quorum;
    let state = match (cluster.verdict, quorum.tolerates) {
        _ if is_split(cluster) => "Split",
        (Verdict::Unknown, _) => "Unknown",
        (Verdict::NoQuorum, _) | (_, Some(..0)) => "No quorum",
        // Each group has its own tolerance.
        (Verdict::Ok, None) if has_groups(cluster) => "Healthy",
        (_, None) if has_groups(cluster) => "Degraded",
        (_, None) => "Unknown",
        (_, Some(some)) => {
            let failures = u64::try_from(some).unwrap_or_default();
            let planned = u64::from(quorum.voters.saturating_sub(quorum.majority));
            let text = if (1..planned).contains(&failures) {
                format!("{failures} of {planned} failures")
            } else {
                figures::count(failures, "failure", "failures")
            };
            return (Some(TOLERATES), text);
        }
    };
    (None, state.to_owned())
}

/// A text alternative for the lag chart.
#[must_use]
pub fn lag_label(lags: &[u64]) -> String {
    let highest = lags.iter().max().copied().unwrap_or(0);
    format!("Lag over 15 minutes, at most {}", number(highest))
}

#[cfg(test)]
mod tests {
    use quorate_model::{LeaderStatus, Quorum};

    use super::*;
    use crate::sample;

    fn with(verdict: Verdict, tolerates: i64) -> ClusterSummary {
        let mut cluster = sample::healthy("c");
        cluster.verdict = verdict;
        cluster.quorum.tolerates = Some(tolerates);
        cluster
    }

    fn summary(fleet: &[ClusterSummary]) -> String {
        let (answer, rest) = sentence(fleet);
        format!("{answer} {rest}").trim().to_owned()
    }

    #[test]
    fn summary_sentence_starts_with_the_worst() {
        use Verdict::{AtRisk, NoQuorum, Ok, Unknown};
        let healthy = || with(Ok, 1);
        let leaderless = |status: LeaderStatus| {
            let mut cluster = with(AtRisk, 1);
            cluster.leader.status = status;
            cluster
        };
        let cases: [(Vec<ClusterSummary>, &str); 11] = [
            (
                vec![leaderless(LeaderStatus::None), with(AtRisk, 0), healthy()],
                "1 of 3 clusters has no leader. 1 more has an issue.",
            ),
            (
                vec![
                    with(NoQuorum, -1),
                    leaderless(LeaderStatus::None),
                    leaderless(LeaderStatus::Disputed),
                    with(Unknown, 0),
                ],
                "1 of 4 clusters has no quorum, 2 have no leader, 1 is unreachable.",
            ),
            (vec![healthy()], "The cluster has a quorum."),
            (vec![healthy(), healthy()], "Both clusters have a quorum."),
            (
                vec![with(AtRisk, 0), with(AtRisk, 1), healthy()],
                "All 3 clusters have a quorum. One would stop after one more failure.",
            ),
            (
                vec![with(AtRisk, 0), with(AtRisk, 0), healthy()],
                "All 3 clusters have a quorum. 2 would stop after one more failure.",
            ),
            (
                vec![with(AtRisk, 1), healthy(), healthy()],
                "All 3 clusters have a quorum. One has an issue.",
            ),
            (
                vec![with(AtRisk, 0)],
                "The cluster has a quorum. It would stop after one more failure.",
            ),
            (
                vec![with(NoQuorum, -1), with(AtRisk, 0), healthy()],
                "1 of 3 clusters has no quorum. 1 more has an issue.",
            ),
            (
                vec![with(Unknown, 0), healthy()],
                "1 of 2 clusters is unreachable.",
            ),
            (
                vec![with(NoQuorum, -1), with(Unknown, 0), healthy()],
                "1 of 3 clusters has no quorum, 1 is unreachable.",
            ),
        ];
        for (fleet, words) in cases {
            assert_eq!(summary(&fleet), words);
        }
    }

    #[test]
    fn cluster_is_at_risk_or_degraded_not_both() {
        use Verdict::{AtRisk, NoQuorum, Ok, Unknown};
        let mut fleet = vec![with(Ok, 1), with(AtRisk, 1)];
        assert_eq!(at_risk_and_degraded(&fleet), (0, 1));
        fleet.extend([with(AtRisk, 0), with(NoQuorum, -1), with(Unknown, 0)]);
        assert_eq!(at_risk_and_degraded(&fleet), (3, 1));
    }

    #[test]
    fn tolerance_is_compared_with_the_plan_after_failures() {
        let healthy = tolerance(&with(Verdict::Ok, 1));
        assert_eq!(healthy, (Some("Tolerates"), "1 failure".to_owned()));
        let mut reduced = with(Verdict::AtRisk, 1);
        (reduced.quorum.voters, reduced.quorum.majority) = (5, 3);
        assert_eq!(tolerance(&reduced).1, "1 of 2 failures");
        assert_eq!(tolerance(&with(Verdict::AtRisk, 0)).1, "0 failures");
        assert_eq!(tolerance(&with(Verdict::NoQuorum, -1)).1, "No quorum");
        assert_eq!(tolerance(&with(Verdict::Unknown, 0)).1, "Unknown");
    }

    #[test]
    fn program_with_groups_has_no_tolerance_of_its_own() {
        let mut program = with(Verdict::Ok, 1);
        program.quorum = Quorum::default();
        assert_eq!(tolerance(&program).1, "Healthy");
        program.verdict = Verdict::AtRisk;
        assert_eq!(tolerance(&program).1, "Degraded");
        program.verdict = Verdict::Unknown;
        assert_eq!(tolerance(&program).1, "Unknown");
    }

    #[test]
    fn highest_lag_names_its_cluster() {
        let mut fleet = vec![with(Verdict::Ok, 1), with(Verdict::Ok, 1)];
        assert_eq!(highest_lag(&fleet).0, "0");
        fleet[1].worst_lag = None;
        assert_eq!(highest_lag(&fleet).1, "no member is known to lag");
        fleet[1].worst_lag = Some(1_870);
        assert_eq!(
            highest_lag(&fleet),
            ("1,870".to_owned(), "entries in c".to_owned())
        );
        for cluster in &mut fleet {
            cluster.worst_lag = None;
        }
        assert_eq!(highest_lag(&fleet).0, "unknown");
    }
}
