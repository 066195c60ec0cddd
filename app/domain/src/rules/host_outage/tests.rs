#![allow(clippy::unwrap_used)]

use std::sync::Arc;

use quorate_model::{Deployment, HostAliases, StatefulSet};

use super::*;
use crate::{
    host_jobs::HostedClusters,
    hosts::{ClusterPlacements, HostMap, Placement},
    test_cluster::TestCluster,
    urgency::most_urgent,
    view::summary,
};

/// The clusters `a` and `b`.
struct Site {
    map: HostMap,
    clusters: HostedClusters,
    now: Timestamp,
}

impl Site {
    fn new(clusters: [TestCluster; 2]) -> Self {
        Self::at("db-#.example", &Deployment::default(), clusters.into())
    }

    /// `#` in `host` is the number of the member.
    fn at(host: &str, deployment: &Deployment, all: Vec<TestCluster>) -> Self {
        let (mut placements, mut clusters) = (Vec::new(), HostedClusters::new());
        let mut now = Timestamp::default();
        for (name, mut cluster) in ["a", "b"].into_iter().zip(all) {
            for member in &mut cluster.members {
                let number = member.name.trim_start_matches('n');
                member.address = format!("{}:700{number}", host.replace('#', number));
                member.api_address = None;
            }
            let mut registration = cluster.registration();
            registration.name = name.into();
            registration.hosts.deployment = deployment.clone();
            let registration = Arc::new(registration);
            placements.push(ClusterPlacements {
                registration: Arc::clone(&registration),
                seeds: Vec::new(),
                members: cluster
                    .members
                    .iter()
                    .map(|member| Placement::of_member(&registration.name, member))
                    .collect(),
            });
            let mut view = cluster.poll().later(120_000).view();
            view.name = name.into();
            now = view.observed_at.unwrap();
            clusters.insert(name.into(), (Arc::new(summary(&view)), registration));
        }
        let map = HostMap::new(placements, &HostAliases::default(), BTreeMap::new());
        Self { map, clusters, now }
    }

    fn host(&self, name: &str) -> HostStatus<'_> {
        HostStatus::new(self.map.find(name)[0], &self.clusters).unwrap()
    }

    /// Warnings and worse, for a reader of these clusters.
    fn issues(&self, visible: &str) -> Vec<String> {
        let sees = |cluster: &ClusterName| visible.contains(cluster.as_str());
        let hosts = self.map.hosts.iter();
        let outages: Vec<Issue> = hosts
            .filter_map(|host| Some(self.host(&host.name).outage(&BTreeSet::new(), self.now)?.1))
            .collect();
        let mut issues = Vec::new();
        for (name, (row, _)) in self.clusters.iter().filter(|(name, _)| sees(name)) {
            issues.extend(
                row.issues
                    .iter()
                    .map(|issue| (Some(name.clone()), issue.clone())),
            );
        }
        merge(issues, &outages, sees)
            .into_iter()
            .filter(|(_, issue)| issue.severity >= Severity::Warning)
            .map(|(cluster, issue)| {
                format!("{}:{}", cluster.unwrap_or_default(), issue.code.as_str())
            })
            .collect()
    }
}

fn without_n3(voters: u32) -> TestCluster {
    TestCluster::voters(voters).silent("n3")
}

#[test]
fn only_readers_of_all_clusters_get_one_issue() {
    let site = Site::new([without_n3(3), without_n3(5)]);
    assert_eq!(site.issues("ab"), [":host-down"]);
    assert_eq!(site.issues("b"), ["b:member-unreachable"]);
}

#[test]
fn running_or_maintained_neighbor_prevents_the_merge() {
    for neighbor in [TestCluster::voters(3), without_n3(3).in_maintenance("n3")] {
        assert_eq!(
            Site::new([without_n3(3), neighbor]).issues("ab"),
            ["a:member-unreachable"]
        );
    }
}

#[test]
fn host_that_refuses_connections_is_not_down() {
    let site = Site::new([without_n3(3), without_n3(5)]);
    let text = |away: &[&str]| {
        let away = away
            .iter()
            .map(|cluster| ((*cluster).into(), "n3".into()))
            .collect();
        site.host("db-3").outage(&away, site.now).unwrap().1.text
    };
    assert_eq!(
        text(&["a", "b"]),
        "db-3.example has been down for 2 min. a tolerates no more failures."
    );
    assert!(text(&["a"]).starts_with("No member on db-3.example responds."));
}

#[test]
fn host_that_a_leader_reaches_is_not_replaced() {
    let site = Site::new([without_n3(3).contact("n3", 10), without_n3(3)]);
    let (cause, issue) = site
        .host("db-3")
        .outage(&BTreeSet::new(), site.now)
        .unwrap();
    assert_eq!(cause, HostOutageCause::Unreachable);
    assert!(issue.next_steps.iter().all(|step| step.command.is_none()));
}

#[test]
fn lost_quorum_stays_the_first_issue() {
    let lost = without_n3(3).silent("n1").names("n2", None);
    let site = Site::new([without_n3(3), lost]);
    let issues = site.issues("ab");
    assert_eq!(issues[0], "b:no-quorum");
    assert!(issues.contains(&":host-down".to_owned()), "{issues:?}");
    assert_eq!(site.host("db-3").consequence(), "b has no quorum.");
    assert!(site.host("db-3").replace().is_err());
}

#[test]
fn loopback_is_no_machine() {
    let all_silent = without_n3(3).silent("n1").silent("n2");
    let site = Site::at("127.0.0.1", &Deployment::default(), vec![all_silent]);
    let host = site.host("127.0.0.1");
    assert!(host.outage(&BTreeSet::new(), site.now).is_none());
    assert!(host.reboot().is_err() && host.replace().is_err());
}

#[test]
fn pod_gets_the_commands_of_a_pod() {
    let set = Deployment::StatefulSet(StatefulSet {
        namespace: "keys".to_owned(),
        name: "bao".to_owned(),
    });
    let site = Site::at("bao-#.bao-internal", &set, vec![TestCluster::voters(3)]);
    let filled = |command: String| text::filled_command(&command, "", "new node");
    assert_eq!(
        filled(site.host("bao-2").reboot().unwrap()),
        "quorate ctl maintenance run a bao-2 --for 30m --expect restart --reason 'new node' -- kubectl -n keys delete pod bao-2"
    );
    assert_eq!(
        filled(site.host("bao-2").replace().unwrap()),
        "quorate ctl replace a bao-2 --run --reason 'new node'"
    );
    let unknown = Site::at(
        "bao-#.bao.keys.svc",
        &Deployment::default(),
        vec![TestCluster::voters(3)],
    );
    assert!(unknown.host("bao-2").reboot().is_err());
}

#[test]
fn fleet_shows_a_lost_quorum_before_a_host_and_no_planned_stop() {
    let urgent = |clusters: [TestCluster; 2]| {
        let site = Site::new(clusters);
        let outage = site.host("db-3").outage(&BTreeSet::new(), site.now);
        let outages = Vec::from_iter(outage.map(|(_, issue)| issue));
        let fleet = site.clusters.values().map(|(row, _)| &**row);
        most_urgent(fleet, &outages).map(|(_, issue)| issue.code)
    };
    let healthy = || TestCluster::voters(3);
    let lost = without_n3(3).silent("n1").names("n2", None);
    assert_eq!(
        urgent([healthy(), without_n3(3).in_maintenance("n3")]),
        None
    );
    assert_eq!(
        urgent([healthy(), without_n3(3)]),
        Some(IssueCode::MemberUnreachable)
    );
    assert_eq!(
        urgent([without_n3(3), without_n3(3)]),
        Some(IssueCode::HostDown)
    );
    assert_eq!(urgent([without_n3(3), lost]), Some(IssueCode::NoQuorum));
}

#[test]
fn host_is_critical_once_a_cluster_has_no_quorum() {
    let mut site = Site::new([without_n3(5), without_n3(5)]);
    for (verdict, expected) in [
        (Verdict::AtRisk, Severity::Warning),
        (Verdict::NoQuorum, Severity::Critical),
    ] {
        for (row, _) in site.clusters.values_mut() {
            let row = Arc::make_mut(row);
            row.verdict = verdict;
            for issue in &mut row.issues {
                issue.severity = Severity::Warning;
            }
        }
        let outage = site.host("db-3").outage(&BTreeSet::new(), site.now);
        assert_eq!(outage.unwrap().1.severity, expected);
    }
}
