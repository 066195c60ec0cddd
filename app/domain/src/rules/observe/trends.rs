//! What only several polls show: an unstable leader, members that keep restarting or run different
//! versions, data that differs or that no snapshot contains, and members that the backend removes by itself.

use std::collections::{BTreeMap, BTreeSet};

use quorate_model::{MemberId, NodeReport, Note, Observation, OpenWork, Timestamp, V2Store};

use crate::{
    rules::observe::leader::active_report,
    state::{DIFFERING_COMPARISONS, Memory, Trends},
};

/// Changes of the leader within this time count as instability, in milliseconds.
pub(crate) const UNSTABLE_WITHIN_MS: u64 = 5 * 60_000;

/// The backend may remove a member this much earlier than reported, in milliseconds.
const REMOVAL_TOLERANCE_MS: u64 = 5_000;

/// How long a member that the backend removed is reported, in milliseconds.
const REMOVAL_REPORTED_MS: u64 = 24 * 3_600_000;

/// A member flaps if it restarts this often within [`FLAPS_WITHIN_MS`].
const FLAPPING_RESTARTS: usize = 3;
const FLAPS_WITHIN_MS: u64 = 10 * 60_000;
/// A poll sees a restart up to this much later, in milliseconds.
const RESTART_SEEN_MS: u64 = 10_000;

impl Trends {
    /// The number of recent restarts of a member that flaps. That ends once the next restart is well overdue.
    pub(crate) fn flaps(&self, id: &MemberId, now: Timestamp) -> Option<usize> {
        let restarts = self.restarts.get(id)?;
        let [first, second, last] = *restarts.last_chunk::<FLAPPING_RESTARTS>()?;
        let interval = second.since(first).max(last.since(second));
        (now.since(last) <= interval + interval / 2 + RESTART_SEEN_MS).then_some(restarts.len())
    }

    pub(crate) fn update(&mut self, observation: &Observation, now: Timestamp) {
        self.leader_changes
            .retain(|at| now.since(*at) < UNSTABLE_WITHIN_MS);
        self.update_versions(observation);
        self.compare_data(observation);
        self.update_v2_data(observation);
    }

    /// A recovery needs this when no member responds any more, so only evidence ends it. A member
    /// without a leader is none: it may lack the data that the others had.
    fn update_v2_data(&mut self, observation: &Observation) {
        let reports = || observation.nodes.iter().filter_map(active_report);
        if reports().any(|report| report.setup.v2_store == Some(V2Store::HasData)) {
            self.has_v2_data = true;
        } else if reports()
            .any(|report| report.setup.v2_store.is_some() && report.names_leader.is_some())
        {
            self.has_v2_data = false;
        }
    }

    fn update_versions(&mut self, observation: &Observation) {
        let reports = observation.nodes.iter().filter_map(active_report);
        let versions: BTreeSet<&String> = reports
            .filter_map(|report| report.version.as_ref())
            .collect();
        match versions.len() {
            // While no member answers, nothing is known.
            0 => {}
            1 => self.versions_differ_since = None,
            _ => {
                self.versions_differ_since
                    .get_or_insert(observation.taken_at);
            }
        }
    }

    /// Compares members with the same applied index. One difference proves nothing, because a member
    /// reads the two numbers one after the other.
    fn compare_data(&mut self, observation: &Observation) {
        let mut by_index: BTreeMap<u64, Vec<(&MemberId, u64)>> = BTreeMap::new();
        for (id, applied, revision) in observation.nodes.iter().filter_map(data_revision) {
            by_index.entry(applied).or_default().push((id, revision));
        }
        for same_index in by_index.values().filter(|members| members.len() > 1) {
            let count = |revision: u64| {
                same_index
                    .iter()
                    .filter(|reading| reading.1 == revision)
                    .count()
            };
            let most = same_index.iter().map(|reading| count(reading.1)).max();
            let is_agreed = most.is_some_and(|most| most * 2 > same_index.len());
            for (id, revision) in same_index {
                if is_agreed && Some(count(*revision)) == most {
                    self.differing_data.remove(*id);
                } else {
                    let count = self.differing_data.entry((*id).clone()).or_default();
                    *count = (*count + 1).min(DIFFERING_COMPARISONS);
                }
            }
        }
    }
}

impl Memory {
    /// An administrator has accepted the cluster as it is. If it `has_new_id`, it is another one, and the trends
    /// of the former end, with the readings that would continue them. With the same ID, as after
    /// `--force-new-cluster`, it still has its v2 store.
    pub fn accept_cluster(&mut self, has_new_id: bool) {
        self.lineage = std::mem::take(&mut self.lineage).accepted(has_new_id);
        if has_new_id {
            self.trends = Trends::default();
            self.down.clear();
            self.instances.clear();
            self.scheduled_removals.clear();
        }
    }

    /// Must see the instances of the last poll. A timeout is no restart, and neither is a failed connection
    /// while no node responds: both may be the fault of Quorate's own network.
    pub(crate) fn count_restarts(&mut self, observation: &Observation, work: &OpenWork) {
        let plan = work.plan.as_ref().filter(|plan| plan.has_started);
        // A sealed node responds too.
        let has_network = observation.nodes.iter().any(NodeReport::has_responded);
        for node in &observation.nodes {
            let id = &node.id;
            if has_network && node.is_down() {
                self.down.insert(id.clone());
            }
            let Some(report) = active_report(node) else {
                continue;
            };
            let instances = self.instances.get(id).zip(report.instance.as_ref());
            let was_down = self.down.remove(id);
            let has_restarted = instances.map_or(was_down, |(last, now)| last != now);
            let is_planned = work.maintenance.iter().any(|stop| stop.member == *id)
                || plan.is_some_and(|plan| plan.is_recovery || plan.affected.contains(id));
            if has_restarted && !is_planned {
                let restarts = self.trends.restarts.entry(id.clone()).or_default();
                restarts.retain(|at| node.at.since(*at) < FLAPS_WITHIN_MS);
                restarts.push(node.at);
            }
        }
        let now = observation.taken_at;
        self.trends.restarts.retain(|_, restarts| {
            let last = restarts.last();
            last.is_some_and(|at| now.since(*at) < FLAPS_WITHIN_MS)
        });
    }

    pub(crate) fn update_removals(&mut self, observation: &Observation) {
        let now = observation.taken_at;
        if observation.membership_remembered {
            return;
        }
        let Some(membership) = &observation.membership else {
            return;
        };
        let is_member = |id: &MemberId| membership.member(id).is_some();
        for (id, at) in &self.scheduled_removals {
            if !is_member(id) && now.plus_ms(REMOVAL_TOLERANCE_MS) >= *at {
                self.trends.automatic_removals.insert(id.clone(), now);
            }
        }
        let automatic = &mut self.trends.automatic_removals;
        automatic.retain(|id, at| !is_member(id) && now.since(*at) < REMOVAL_REPORTED_MS);
        self.scheduled_removals = observation
            .notes
            .iter()
            .filter_map(|note| match note {
                Note::RemovalScheduled { member, at } => Some((member.clone(), *at)),
                _ => None,
            })
            .collect();
    }
}

/// A member with its applied index and the revision of its data.
fn data_revision(report: &NodeReport) -> Option<(&MemberId, u64, u64)> {
    let reported = active_report(report)?;
    Some((&report.id, reported.applied_index?, reported.data_revision?))
}

#[cfg(test)]
mod tests {
    use quorate_model::{Answer, IssueCode, ResponseStatus};

    use super::*;
    use crate::test_cluster::TestCluster;

    fn refused(cluster: TestCluster, id: &str) -> TestCluster {
        cluster.silent(id).response(id, |response| {
            response.status = Some(ResponseStatus::Refused)
        })
    }

    /// How many members count as restarted once all are back from the `outage`.
    fn restarted_after(up: TestCluster, outage: impl Fn(TestCluster) -> TestCluster) -> usize {
        let down = outage(up.clone().poll()).later(1_000).poll();
        let mut back = up.later(2_000);
        back.memory = down.memory;
        back.poll().memory.trends.restarts.len()
    }

    #[test]
    fn loss_of_the_own_network_is_no_restart() {
        let three = || TestCluster::voters(3);
        let all = |cluster: TestCluster| ["n1", "n2", "n3"].into_iter().fold(cluster, refused);
        assert_eq!(restarted_after(three(), all), 0);
        assert_eq!(
            restarted_after(three(), |cluster| refused(cluster, "n2")),
            1
        );
        let sealed = |cluster: TestCluster| cluster.answer("n1", Answer::Sealed);
        assert_eq!(restarted_after(TestCluster::voters(1), sealed), 1);
    }

    #[test]
    fn member_that_returns_with_the_same_instance_has_not_restarted() {
        let up = TestCluster::voters(3).says("n2", |says| says.instance = Some("a".to_owned()));
        assert_eq!(restarted_after(up, |cluster| refused(cluster, "n2")), 0);
    }

    #[test]
    fn only_another_accepted_cluster_ends_the_trends() {
        for has_new_id in [false, true] {
            let mut cluster = TestCluster::voters(3)
                .flapping("n3")
                .says("n2", |says| says.setup.v2_store = Some(V2Store::HasData))
                .poll()
                .says("n2", |says| says.setup.v2_store = None);
            cluster.memory.accept_cluster(has_new_id);
            let view = cluster.view();
            for code in [IssueCode::V2Store, IssueCode::MemberFlapping] {
                assert_eq!(view.issue(code).is_none(), has_new_id, "{code:?}");
            }
        }
    }

    #[test]
    fn v2_data_is_remembered_until_a_member_with_a_leader_lacks_it() {
        let has_issue_after = |store: Option<V2Store>, leader: Option<&str>| {
            let view = TestCluster::voters(3)
                .says("n2", |says| says.setup.v2_store = Some(V2Store::HasData))
                .poll()
                .says("n2", |says| says.setup.v2_store = store)
                .names("n2", leader)
                .view();
            view.issue(IssueCode::V2Store).is_some()
        };
        assert!(has_issue_after(None, Some("n1")));
        assert!(has_issue_after(Some(V2Store::Empty), None));
        assert!(!has_issue_after(Some(V2Store::Empty), Some("n1")));
        assert!(!has_issue_after(Some(V2Store::Removed), Some("n1")));
    }
}
