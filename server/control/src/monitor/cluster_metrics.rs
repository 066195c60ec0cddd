//! Metrics about the state of clusters, for alert rules and dashboards. Each cluster has a fixed
//! number of them.

use quorate_domain::{
    health::{Severity, Verdict},
    view::{ClusterView, MemberState},
};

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
    gauge("quorate_cluster_findings", number(view.findings.len()));
    let participating = f64::from(view.quorum.participating);
    gauge("quorate_cluster_voters_participating", participating);
    // Not a number if the membership is unknown; 0 would raise an alarm.
    let tolerates = view.quorum.tolerates;
    let tolerates = tolerates.and_then(|failures| i32::try_from(failures).ok());
    let tolerates = tolerates.map_or(f64::NAN, f64::from);
    gauge("quorate_cluster_failures_tolerated", tolerates);
    for severity in Severity::ALL {
        let findings = view.findings.iter().filter(|it| it.severity == severity);
        metrics::gauge!(
            "quorate_cluster_findings_by_severity",
            "cluster" => name.to_owned(), "severity" => severity.as_str()
        )
        .set(number(findings.count()));
    }
    for (state, state_name) in MemberState::NAMES {
        let members = view.members.iter().filter(|it| it.state == state);
        metrics::gauge!(
            "quorate_cluster_members", "cluster" => name.to_owned(), "state" => state_name
        )
        .set(number(members.count()));
    }
}

/// Updates the number of findings about Quorate itself.
pub(crate) fn update_own_findings(severities: impl Iterator<Item = Severity> + Clone) {
    for severity in Severity::ALL {
        let findings = severities.clone().filter(|it| *it == severity);
        metrics::gauge!("quorate_own_findings", "severity" => severity.as_str())
            .set(number(findings.count()));
    }
}

fn number(count: usize) -> f64 {
    f64::from(u32::try_from(count).unwrap_or(u32::MAX))
}
