//! Member addresses that are saved across restarts, for a start at which no seed responds.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use async_trait::async_trait;
use quorate_control::{Control, ControlError};
use quorate_drivers::{Applied, Depth, Diagnosis, Driver, SnapshotTarget};
use quorate_model::{ClusterView, IssueCode, Kind, LeaderStatus, MemberId, Observation, Step};
use quorate_simulated::Cluster;
use quorate_test_support::wait;
use url::Url;

use super::fixture::{CLUSTER, WAIT_LIMIT, person, settings_with};

/// A driver with dead seeds: it reaches the cluster only through the saved addresses.
struct SavedAddressDriver {
    driver: Arc<dyn Driver>,
    seeds: Vec<String>,
    seeds_answer: bool,
    /// Ignores the saved addresses, as if the members had moved.
    unresponsive: bool,
    recalled: Mutex<Option<Vec<String>>>,
}

impl SavedAddressDriver {
    fn new(cluster: &Cluster, seed: &str, seeds_answer: bool) -> Arc<Self> {
        Arc::new(Self {
            driver: cluster.driver(),
            seeds: vec![seed.to_owned()],
            seeds_answer,
            unresponsive: false,
            recalled: Mutex::new(None),
        })
    }

    fn unresponsive(cluster: &Cluster, seed: &str) -> Arc<Self> {
        let driver = Self::new(cluster, seed, false);
        Arc::new(Self {
            unresponsive: true,
            ..Arc::into_inner(driver).unwrap()
        })
    }

    fn recalled(&self) -> Option<Vec<String>> {
        self.recalled.lock().unwrap().clone()
    }
}

#[async_trait]
impl Driver for SavedAddressDriver {
    fn kind(&self) -> Kind {
        self.driver.kind()
    }

    async fn poll(&self, depth: Depth, deadline: Duration) -> Observation {
        let mut seen = self.driver.poll(depth, deadline).await;
        if !self.seeds_answer && (self.unresponsive || self.recalled().is_none()) {
            seen.membership = None;
            seen.nodes.clear();
        }
        seen
    }

    async fn apply(&self, step: &Step, place: &SnapshotTarget) -> Applied {
        self.driver.apply(step, place).await
    }

    async fn confirm_replication(
        &self,
        members: &[MemberId],
        deadline: Duration,
    ) -> Option<Vec<MemberId>> {
        self.driver.confirm_replication(members, deadline).await
    }

    fn seeds(&self) -> Vec<String> {
        self.seeds.clone()
    }

    fn set_fallback_addresses(&self, places: &[Url]) {
        let places = places.iter().map(ToString::to_string).collect();
        *self.recalled.lock().unwrap() = Some(places);
    }

    async fn diagnose(&self) -> Vec<Diagnosis> {
        Vec::new()
    }
}

async fn start(directory: &std::path::Path, driver: &Arc<SavedAddressDriver>) -> Control {
    wait::for_some(
        "the former console let go of its files",
        WAIT_LIMIT,
        async || {
            let driver: Arc<dyn Driver> = Arc::<SavedAddressDriver>::clone(driver);
            match Control::start(settings_with(directory, driver)).await {
                Ok(control) => Some(control),
                Err(ControlError::AlreadyRunning { .. }) => None,
                Err(other) => panic!("{other}"),
            }
        },
    )
    .await
}

async fn wait_for_view(control: &Control, wanted: impl Fn(&ClusterView) -> bool) -> ClusterView {
    let ada = person("ada", quorate_model::AccessRole::Admin);
    wait::for_some("the view shows it", WAIT_LIMIT, async || {
        let view = control.monitor.view(&ada, CLUSTER).await.unwrap();
        wanted(&view).then_some(view)
    })
    .await
}

/// The data directory of a server that reached the cluster through `seed`.
async fn saved_from(seed: &str) -> (Cluster, tempfile::TempDir) {
    let cluster = Cluster::healthy(3, 1);
    cluster.status_timeout(Duration::from_millis(300));
    let directory = tempfile::tempdir().unwrap();
    let control = start(
        directory.path(),
        &SavedAddressDriver::new(&cluster, seed, true),
    )
    .await;
    wait_for_view(&control, |view| view.leader.status == LeaderStatus::Agreed).await;
    control.stop().await;
    (cluster, directory)
}

fn remembered(view: &ClusterView) -> Option<&str> {
    let mut issues = view.issues.iter();
    let found = issues.find(|issue| issue.code == IssueCode::MembershipRemembered);
    found.map(|issue| issue.text.as_str())
}

#[tokio::test]
async fn start_without_reachable_seeds_uses_saved_addresses() {
    let (cluster, directory) = saved_from("http://seed:1").await;
    let driver = SavedAddressDriver::new(&cluster, "http://seed:1", false);
    let control = start(directory.path(), &driver).await;
    let view = wait_for_view(&control, |view| view.leader.status == LeaderStatus::Agreed).await;
    assert_eq!(remembered(&view), None);
    let places = driver.recalled().unwrap();
    assert_eq!(places.len(), 4, "{places:?}");
    control.stop().await;
}

#[tokio::test]
async fn saved_membership_has_its_timestamp() {
    let (cluster, directory) = saved_from("http://seed:1").await;
    let driver = SavedAddressDriver::unresponsive(&cluster, "http://seed:1");
    let control = start(directory.path(), &driver).await;
    let view = wait_for_view(&control, |view| remembered(view).is_some()).await;
    assert_eq!(view.members.len(), 4);
    let text = remembered(&view).unwrap();
    assert!(text.contains("last known one, from 20"), "{text}");
    control.stop().await;
}

#[tokio::test]
async fn changed_seeds_discard_saved_addresses() {
    let (cluster, directory) = saved_from("http://seed:1").await;
    let driver = SavedAddressDriver::unresponsive(&cluster, "http://another:1");
    let control = start(directory.path(), &driver).await;
    wait_for_view(&control, |view| remembered(view).is_some()).await;
    // The second poll starts after the first, in which no node responded.
    let first = wait_for_view(&control, |view| view.observed_at.is_some())
        .await
        .observed_at;
    wait_for_view(&control, |view| view.observed_at > first).await;
    assert_eq!(driver.recalled(), None);
    control.stop().await;
}
