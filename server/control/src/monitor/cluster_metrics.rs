//! Metrics about the state of clusters, for alert rules and dashboards. Each cluster has a bounded
//! number of them.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Mutex, PoisonError},
};

use quorate_model::{
    ClusterName, ClusterView, Issue, IssueCode, MemberState, PolicyState, RestoreLevel,
    RestoreTestStatus, Severity, Verdict,
};

/// A series cannot be removed, and a backend can report ever new zones.
const MOST_ZONE_SERIES: usize = 16;

/// The zones that have a series, by cluster. Global, like the metrics themselves.
static ZONE_SERIES: Mutex<BTreeMap<String, BTreeSet<String>>> = Mutex::new(BTreeMap::new());

/// Updates the metrics of a cluster.
pub(crate) fn update(view: &ClusterView) {
    let name = view.name.as_str();
    let gauge = |metric: &'static str, value: f64| {
        metrics::gauge!(metric, "cluster" => name.to_owned()).set(value);
    };
    let verdict = match view.verdict {
        Verdict::Ok => 0.0,
        Verdict::AtRisk => 1.0,
        Verdict::NoQuorum => 2.0,
        Verdict::Unknown => 3.0,
    };
    gauge("quorate_cluster_verdict", verdict);
    gauge("quorate_cluster_issues", number(view.issues.len()));
    let is_planned = view.verdict == Verdict::AtRisk && is_risk_planned(&view.issues);
    gauge("quorate_cluster_risk_planned", number(is_planned.into()));
    gauge(
        "quorate_cluster_members_in_maintenance",
        number(view.maintenance.len()),
    );
    gauge(
        "quorate_cluster_plans_open",
        number(view.plan.is_some().into()),
    );
    let participating = f64::from(view.quorum.participating);
    gauge("quorate_cluster_voters_participating", participating);
    // Not a number if the membership is unknown; 0 would raise an alarm.
    let tolerates = view.quorum.tolerates;
    let tolerates = tolerates.and_then(|failures| i32::try_from(failures).ok());
    let tolerates = tolerates.map_or(f64::NAN, f64::from);
    gauge("quorate_cluster_failures_tolerated", tolerates);
    for severity in Severity::ALL {
        let issues = view
            .issues
            .iter()
            .filter(|issue| issue.severity == severity);
        metrics::gauge!(
            "quorate_cluster_issues_by_severity",
            "cluster" => name.to_owned(), "severity" => severity.as_str()
        )
        .set(number(issues.count()));
    }
    for &state in MemberState::ALL {
        let members = view.members.iter().filter(|member| member.state == state);
        metrics::gauge!(
            "quorate_cluster_members", "cluster" => name.to_owned(), "state" => state.as_str()
        )
        .set(number(members.count()));
    }
    gauge("quorate_cluster_zones", number(view.zones.len()));
    let critical = view.zones.iter().filter(|zone| !zone.survives_loss);
    gauge("quorate_cluster_zones_critical", number(critical.count()));
    update_zones(view);
    if let Some(policy) = &view.policy {
        for &state in PolicyState::ALL {
            metrics::gauge!(
                "quorate_cluster_policy", "cluster" => name.to_owned(), "state" => state.as_str()
            )
            .set(number((policy.state == state).into()));
        }
    }
}

/// For a cluster whose policy was removed.
pub(crate) fn clear_policy(cluster: &ClusterName) {
    for state in PolicyState::ALL {
        metrics::gauge!("quorate_cluster_policy", "cluster" => cluster.to_string(), "state" => state.as_str())
            .set(0.0);
    }
}

fn update_zones(view: &ClusterView) {
    let mut series = ZONE_SERIES.lock().unwrap_or_else(PoisonError::into_inner);
    let names = series.entry(view.name.to_string()).or_default();
    for zone in &view.zones {
        if names.len() < MOST_ZONE_SERIES {
            names.insert(zone.name.clone());
        }
    }
    for name in names.iter() {
        let zone = view.zones.iter().find(|zone| zone.name == *name);
        metrics::gauge!(
            "quorate_zone_survives_loss", "cluster" => view.name.to_string(), "zone" => name.clone()
        )
        .set(zone.map_or(f64::NAN, |zone| number(zone.survives_loss.into())));
    }
}

/// Updates the metrics about the restore tests of a cluster.
pub(crate) fn update_restore_tests(view: &ClusterView, tests: &RestoreTestStatus) {
    let gauge = |metric: &'static str, value: f64| {
        metrics::gauge!(metric, "cluster" => view.name.to_string()).set(value);
    };
    let has = |code| number(view.issue(code).is_some().into());
    let failed = has(IssueCode::RestoreTestFailed);
    gauge("quorate_cluster_restore_test_failed", failed);
    let overdue = has(IssueCode::RestoreTestOverdue);
    gauge("quorate_cluster_restore_test_overdue", overdue);
    let passed = tests.newest_passed.as_ref();
    let level = match passed.and_then(|test| test.level) {
        None => 0.0,
        Some(RestoreLevel::Loads) => 1.0,
        Some(RestoreLevel::Decrypts) => 2.0,
    };
    gauge("quorate_cluster_restore_test_level", level);
    let seconds = passed.and_then(|test| u32::try_from(test.at.unix_ms() / 1_000).ok());
    let seconds = seconds.map_or(f64::NAN, f64::from);
    gauge(
        "quorate_cluster_restore_test_passed_timestamp_seconds",
        seconds,
    );
}

/// Whether a maintenance or a plan explains all that reduces the availability.
fn is_risk_planned(issues: &[Issue]) -> bool {
    let is_risk =
        |issue: &Issue| issue.code.affects_verdict() && issue.severity >= Severity::Warning;
    issues.iter().any(|issue| issue.muted) && !issues.iter().any(is_risk)
}

/// Updates the number of issues about Quorate itself.
pub(crate) fn update_own_issues(severities: impl Iterator<Item = Severity> + Clone) {
    for severity in Severity::ALL {
        let issues = severities.clone().filter(|other| *other == severity);
        metrics::gauge!("quorate_own_issues", "severity" => severity.as_str())
            .set(number(issues.count()));
    }
}

fn number(count: usize) -> f64 {
    f64::from(u32::try_from(count).unwrap_or(u32::MAX))
}

#[cfg(test)]
mod tests {
    use quorate_model::Timestamp;

    use super::*;

    fn issue(code: IssueCode, severity: Severity) -> Issue {
        Issue {
            code,
            member: None,
            since: Timestamp::default(),
            severity,
            muted: false,
            text: String::new(),
            hint: None,
            next_steps: Vec::new(),
            restriction: None,
            host: None,
            has_leader_contact: false,
        }
    }

    #[test]
    fn other_failure_or_overdue_maintenance_is_not_planned() {
        assert!(!is_risk_planned(&[]));
        let stopped = Issue {
            muted: true,
            ..issue(IssueCode::MemberUnreachable, Severity::Info)
        };
        for (code, severity, expected) in [
            (IssueCode::PlainHttp, Severity::Warning, true),
            (IssueCode::MemberUnreachable, Severity::Critical, false),
            (IssueCode::MaintenanceOverdue, Severity::Warning, false),
        ] {
            let issues = [stopped.clone(), issue(code, severity)];
            assert_eq!(is_risk_planned(&issues), expected, "{code:?}");
        }
    }
}
