//! Makes changes as Quorate does for an operator.

use std::{sync::Arc, time::Duration};

use quorate_domain::{change, preflight};
use quorate_driver_api::{Applied, Driver, Receipt, SnapshotTarget};
use quorate_drivers::{ConnectionSettings, connect};
use quorate_model::{Action, ClusterView, Issue, IssueCode, Level, ReasonCode};
use quorate_test_support::etcd::Cluster;

use crate::watched_cluster::WatchedCluster;

pub struct Operator {
    pub cluster: WatchedCluster,
    driver: Arc<dyn Driver>,
    dir: tempfile::TempDir,
}

impl Operator {
    pub fn new(connection: ConnectionSettings) -> Self {
        let connection = ConnectionSettings {
            change_timeout: Duration::from_secs(20),
            ..connection
        };
        let driver = connect(connection).unwrap();
        Self {
            cluster: WatchedCluster::new(Arc::clone(&driver)),
            driver,
            dir: tempfile::tempdir().unwrap(),
        }
    }

    /// Waits until an issue with this code is the first.
    pub async fn first_issue(&mut self, code: IssueCode) -> Issue {
        self.cluster.until_first_issue(code, 60).await
    }

    /// Waits until the cluster is healthy and has no issue.
    pub async fn until_healthy(&mut self) {
        let is_healthy = |view: &ClusterView| {
            let voters = view.quorum.voters;
            view.issues.is_empty() && voters > 0 && view.quorum.participating == voters
        };
        self.cluster.until("no issue", 60, is_healthy).await;
    }

    /// The rules that refuse `action` now.
    pub async fn refusals(&mut self, action: &Action) -> Vec<ReasonCode> {
        let checks = preflight::check(&self.cluster.poll().await, action);
        let refused = checks.iter().filter(|check| check.level == Level::Refuse);
        refused.map(|check| check.code).collect()
    }

    /// Waits until the rules allow `action`, makes the change and waits for its result.
    pub async fn change(&mut self, action: &Action) -> Receipt {
        let is_allowed =
            |view: &_| preflight::worst(&preflight::check(view, action)) < Level::Refuse;
        let what = format!("{action:?} is allowed");
        let view = self.cluster.until(&what, 30, is_allowed).await;
        let prepared = change::prepare(&view, action);
        let target = SnapshotTarget::new(self.dir.path().join("taken.snap"));
        let Applied::Accepted(receipt) = self.driver.apply(&prepared.step, &target).await else {
            panic!("{action:?} is refused")
        };
        let expected = |view: &_| change::met(&prepared.expectation, view).is_ok();
        let what = format!("{action:?} is done");
        self.cluster.until(&what, 60, expected).await;
        receipt
    }

    /// Replaces a member as the steps of `issue` say: transfer leadership if it is the leader, remove
    /// it, add a new one as a learner, and promote it.
    pub async fn replace(&mut self, cluster: &mut Cluster, issue: &Issue, name: &str) {
        let mut actions = issue
            .next_steps
            .iter()
            .filter_map(|step| step.action.clone());
        let mut remove = actions.next().unwrap();
        if matches!(remove, Action::Transfer { .. }) {
            self.change(&remove).await;
            remove = actions.next().unwrap();
        }
        let member = cluster.id(name).into();
        assert_eq!(remove, Action::Remove { member });
        self.change(&remove).await;
        cluster.nodes.retain(|node| node.name != name);
        let address = cluster.new_member("n4").await;
        let add = Action::AddLearner {
            address,
            member: None,
        };
        self.change(&add).await;
        let member = cluster.start_new_member("n4").await.into();
        self.change(&Action::Promote { member }).await;
    }
}
