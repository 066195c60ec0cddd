//! The hosts that a user may see, and whether each may stop. Reserves nothing.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use futures::{StreamExt as _, stream};
use parking_lot::Mutex;
use quorate_domain::{
    host_jobs::{self, HostStatus, HostedClusters},
    host_outage::MemberKey,
    hosts::{HostMap, KnownHost},
    maintenance, permission, text,
};
use quorate_driver_api::RestartTest;
use quorate_limits::POLLED_LIST;
use quorate_model::{
    ClusterName, Expect, HostAnswer, HostList, HostOutageCause, HostRow, HostSummary, Maintenance,
    MaintenanceTarget, Permission, StopPreview, Verb,
};
use tokio::time::Instant;

use super::{
    Maintenances, finish_test, has_member, members::cover, request::question, watch::blocker,
};
use crate::{ControlError, Operator, Result, monitor::ClusterMonitor};

/// After this time without a test, a host is shown as being checked.
const TEST_HOLDS: Duration = Duration::from_secs(600);
/// While a page shows the cluster.
const TEST_EVERY: Duration = Duration::from_secs(60);
/// How long a page waits for tests before it shows that they still run.
const PAGE_WAITS: Duration = Duration::from_secs(2);
/// The same for the whole list, which leaves time for one slow test.
const LIST_WAITS: Duration = Duration::from_secs(25);
const TESTS_AT_ONCE: usize = 32;
/// The most hosts on a page.
const MOST_ROWS: usize = 100;

/// When the last test of each cluster began, and when the last one ended in time.
#[derive(Default)]
pub(super) struct RestartTests {
    began: Mutex<BTreeMap<ClusterName, Instant>>,
    ended: Mutex<BTreeMap<ClusterName, Instant>>,
}

impl RestartTests {
    async fn run(self: Arc<Self>, monitor: Arc<ClusterMonitor>) {
        let name = monitor.name().clone();
        if finish_test(&monitor, RestartTest::Overview).await {
            self.ended.lock().insert(name, Instant::now());
        } else {
            self.ended.lock().remove(&name);
        }
    }

    fn has_result(&self, cluster: &ClusterName) -> bool {
        self.ended
            .lock()
            .get(cluster)
            .is_some_and(|at| at.elapsed() < TEST_HOLDS)
    }

    /// False if a test has begun recently.
    fn begin(&self, cluster: &ClusterName) -> bool {
        let mut began = self.began.lock();
        let is_due = began
            .get(cluster)
            .is_none_or(|at| at.elapsed() >= TEST_EVERY);
        if is_due {
            began.insert(cluster.clone(), Instant::now());
        }
        is_due
    }
}

impl Maintenances {
    /// All hosts of the clusters that `operator` may see, after new polls and tests. A list beyond
    /// [`POLLED_LIST`] shows the regular polls, and a test that is not repeated in time counts for `TEST_HOLDS`.
    pub async fn hosts(&self, operator: &Operator) -> Vec<HostSummary> {
        self.monitor.refresh(operator, None).await;
        let mut monitors = Vec::from_iter(self.monitor.visible_clusters(operator));
        if monitors.len() > POLLED_LIST.most_usize() {
            monitors.retain(|monitor| !self.restart_tests.has_result(monitor.name()));
        }
        let tests = stream::iter(monitors).for_each_concurrent(TESTS_AT_ONCE, |monitor| {
            Arc::clone(&self.restart_tests).run(monitor)
        });
        let tests = tokio::time::timeout(LIST_WAITS, tests);
        let (_others_still_unknown, ()) = futures::join!(tests, self.monitor.resolve_hosts(&[]));
        // The tests may have taken a while.
        self.monitor.refresh(operator, None).await;
        let survey = HostSurvey::new(self, operator);
        let mut summaries = Vec::new();
        for host in survey.hosts() {
            summaries.push(survey.row(&host).summary);
            // Thousands of hosts take seconds.
            tokio::task::yield_now().await;
        }
        summaries
    }

    /// The first hosts that match `filter`, by the last polls.
    #[must_use]
    pub fn host_list(&self, operator: &Operator, filter: &str) -> HostList {
        let survey = HostSurvey::new(self, operator);
        let mut hosts = survey.hosts();
        let total = hosts.len();
        let up = hosts.iter().filter(|status| status.is_up()).count();
        hosts.retain(|status| status.host.matches(filter, &status.zones()));
        let now = self.core.now();
        hosts.sort_by_cached_key(|status| {
            Reverse(
                status
                    .outage(&survey.away, now)
                    .map(|(_, issue)| issue.severity),
            )
        });
        let rows = hosts
            .iter()
            .take(MOST_ROWS)
            .map(|status| survey.live_row(status))
            .collect();
        HostList {
            total,
            up,
            matching: hosts.len(),
            rows,
        }
    }

    /// The host with this name or alias, by the last polls.
    ///
    /// # Errors
    /// `NotFound` also if `operator` may see none of its members, and if the name fits several hosts.
    pub fn host(&self, operator: &Operator, name: &str) -> Result<HostRow> {
        let survey = HostSurvey::new(self, operator);
        let found = survey.visible.find(name);
        if let [host] = found.as_slice()
            && let Some(status) = HostStatus::new(host, &survey.clusters)
        {
            return Ok(survey.live_row(&status));
        }
        Err(ControlError::NotFound {
            what: "host",
            name: name.to_owned(),
            candidates: found
                .iter()
                .take(MOST_ROWS)
                .map(|host| host.name.clone())
                .collect(),
        })
    }

    /// Gives the tests that these rows have started a moment, for a page that gets no updates.
    pub async fn wait_for_host_tests(&self, rows: &[HostRow]) {
        let began = Instant::now();
        for row in rows {
            for member in &row.summary.members {
                while row.answer == HostAnswer::Checking
                    && !self.restart_tests.has_result(&member.cluster)
                    && began.elapsed() < PAGE_WAITS
                {
                    tokio::time::sleep(Duration::from_millis(20)).await;
                }
            }
        }
    }
}

/// What all rows of one response share.
struct HostSurvey<'a> {
    service: &'a Maintenances,
    operator: &'a Operator,
    all: Arc<HostMap>,
    /// Built without hidden clusters, whose addresses would show as aliases.
    visible: Arc<HostMap>,
    clusters: HostedClusters,
    away: BTreeSet<MemberKey>,
    open: Vec<Maintenance>,
}

impl<'a> HostSurvey<'a> {
    fn new(service: &'a Maintenances, operator: &'a Operator) -> Self {
        let monitor = &service.monitor;
        let all = monitor.shared_host_map(Duration::ZERO);
        let visible = if monitor
            .clusters
            .values()
            .all(|cluster| monitor.sees(operator, cluster.name()))
        {
            Arc::clone(&all)
        } else {
            Arc::new(monitor.host_map(|cluster| monitor.sees(operator, cluster)))
        };
        let clusters = monitor.clusters_on(&Vec::from_iter(&visible.hosts));
        let away = monitor.away_members.0.lock().clone();
        Self {
            service,
            operator,
            all,
            visible,
            clusters,
            away,
            open: service.open(operator),
        }
    }

    fn hosts(&self) -> Vec<HostStatus<'_>> {
        let hosts = self.visible.hosts.iter();
        hosts
            .filter_map(|host| HostStatus::new(host, &self.clusters))
            .collect()
    }

    /// Also starts the tests that are due.
    fn live_row(&self, status: &HostStatus<'_>) -> HostRow {
        let service = self.service;
        for member in &status.host.members {
            if let Some(monitor) = service.monitor.clusters.get(&member.cluster)
                && service.restart_tests.begin(&member.cluster)
            {
                let test = Arc::clone(&service.restart_tests).run(monitor);
                let stopping = service.core.stopping.clone();
                service.core.loops.spawn(async move {
                    stopping.run_until_cancelled(test).await;
                });
            }
        }
        self.row(status)
    }

    /// The answers of all clusters with the warnings about the host, or why there are none.
    fn judge(&self, host: &KnownHost) -> Result<(StopPreview, Vec<String>), String> {
        let (service, operator) = (self.service, self.operator);
        let target = MaintenanceTarget::Host {
            host: host.name.clone(),
        };
        let coverage = maintenance::coverage(&self.all, &target, &[], Expect::Reboot);
        let mut stop = service.new_maintenance(operator, question(target, Expect::Reboot));
        cover(&mut stop, coverage).map_err(|error| error.problem().with_hint())?;
        // A hidden cluster may reveal that this name is only a load balancer.
        let is_covered = host
            .members
            .iter()
            .all(|member| has_member(&stop, &member.cluster, &member.id));
        if !is_covered || !service.sees_all(operator, &stop) {
            return Err(text::host_has_hidden_members());
        }
        Ok((service.judge_by_last_polls(&stop, operator), stop.warnings))
    }

    fn missing(&self, host: &KnownHost, needed: Permission) -> Option<String> {
        host.members.iter().find_map(|member| {
            let (cluster, _) = self.clusters.get(&member.cluster)?;
            permission::missing(
                &self.operator.grants,
                needed,
                Some((&cluster.name, cluster.tags.as_slice())),
            )
        })
    }

    fn row(&self, status: &HostStatus<'_>) -> HostRow {
        let host = status.host;
        let judged = self.judge(host);
        let unjudged = judged.as_ref().err().cloned();
        let (verdicts, mut refusal, warnings) = match judged {
            Ok((preview, warnings)) => {
                let refusal = blocker(&preview);
                (preview.clusters, refusal, warnings)
            }
            Err(why) => (Vec::new(), Some(why), Vec::new()),
        };
        // A member that the user cannot see may still respond.
        let outage = status
            .outage(&self.away, self.service.core.now())
            .filter(|_| unjudged.is_none());
        let granted = self.open.iter().find(|other| {
            other.is_granted()
                && host
                    .members
                    .iter()
                    .any(|member| has_member(other, &member.cluster, &member.id))
        });
        let is_tested = host
            .members
            .iter()
            .all(|member| self.service.restart_tests.has_result(&member.cluster));
        let is_checking = refusal.is_none() && !is_tested;
        if is_checking {
            refusal = Some(text::still_testing());
        }
        // The maintenance of one member does not allow the others to stop.
        let reserved = granted.filter(|granted| {
            host.members
                .iter()
                .all(|member| has_member(granted, &member.cluster, &member.id))
        });
        let (answer, note) = match (&unjudged, reserved, &outage) {
            (Some(why), ..) => (HostAnswer::Unknown, why.clone()),
            (_, Some(reserved), _) => (HostAnswer::InMaintenance, reserved.request.reason.clone()),
            (.., Some((cause, _))) => (HostAnswer::Outage(*cause), String::new()),
            _ if is_checking => (HostAnswer::Checking, String::new()),
            _ => host_jobs::answer(&verdicts),
        };
        let maintenance_refusal = unjudged
            .clone()
            .or_else(|| self.missing(host, Permission::Maintain));
        let is_pod = status.is_pod();
        let reboot_refusal = maintenance_refusal.clone().or_else(|| match answer {
            HostAnswer::Outage(HostOutageCause::Down) if !is_pod => {
                Some(text::hosts::SSH_CANNOT_REACH.to_owned())
            }
            _ => verdicts
                .iter()
                .find(|verdict| verdict.is_final)
                .map(|verdict| format!("{}: {}", verdict.cluster, verdict.text)),
        });
        let replace_refusal =
            unjudged.or_else(|| self.missing(host, Permission::Act(Verb::Remove)));
        let zones = status.zones();
        HostRow {
            summary: HostSummary {
                name: host.name.clone(),
                aliases: host
                    .names
                    .iter()
                    .filter(|name| **name != host.name)
                    .cloned()
                    .collect(),
                zone: zones
                    .first()
                    .filter(|_| zones.len() == 1)
                    .map(|zone| (*zone).to_owned()),
                members: status.members(),
                may_stop: refusal.is_none(),
                reason: refusal.or(warnings.into_iter().next()),
                maintenance: granted.map(|granted| granted.id.clone()),
                issue: outage.map(|(_, issue)| issue),
            },
            answer,
            note,
            verdicts,
            is_pod,
            maintenance_refusal,
            reboot: status
                .reboot()
                .and_then(|command| reboot_refusal.map_or(Ok(command), Err)),
            replace: status
                .replace()
                .and_then(|command| replace_refusal.map_or(Ok(command), Err)),
            // The page adds them: maintenance does not depend on plans.
            plans: BTreeMap::new(),
        }
    }
}
