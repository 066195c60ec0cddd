//! Member addresses that are saved across restarts, for a start at which no seed responds.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use quorate_control::{Control, ControlError};
use quorate_driver_api::Driver;
use quorate_model::{ClusterView, IssueCode, LeaderStatus};
use quorate_simulated::{DriverHooks, SimulatedCluster};
use quorate_test_base::wait;
use url::Url;

use super::fixture::{CLUSTER, WAIT_LIMIT, person, settings_with};

/// Where a driver reaches the cluster.
#[derive(Clone, Copy)]
enum Reach {
    Seeds,
    SavedAddresses,
    /// As if the members had moved.
    Nowhere,
}

/// A driver that records the saved addresses that it gets.
struct SavedAddressDriver {
    driver: Arc<dyn Driver>,
    seed: String,
    recalled: Arc<Mutex<Option<Vec<Url>>>>,
}

impl SavedAddressDriver {
    fn new(cluster: &SimulatedCluster, seed: &str, reach: Reach) -> Self {
        let recalled: Arc<Mutex<Option<Vec<Url>>>> = Arc::default();
        let shared = Arc::clone(&recalled);
        let driver = cluster.driver_with(DriverHooks {
            after_poll: Box::new(move |context, observation| {
                let mut recalled = shared.lock().unwrap();
                *recalled = context.fallback.clone().or(recalled.take());
                let is_reached = match reach {
                    Reach::Seeds => true,
                    Reach::SavedAddresses => recalled.is_some(),
                    Reach::Nowhere => false,
                };
                if !is_reached {
                    observation.membership = None;
                    observation.nodes.clear();
                }
            }),
            ..DriverHooks::default()
        });
        Self {
            driver,
            seed: seed.to_owned(),
            recalled,
        }
    }

    fn recalled(&self) -> Option<Vec<Url>> {
        self.recalled.lock().unwrap().clone()
    }
}

async fn start(directory: &std::path::Path, driver: &SavedAddressDriver) -> Control {
    wait::for_some(
        "the former console let go of its files",
        WAIT_LIMIT,
        async || {
            let mut settings = settings_with(directory, Arc::clone(&driver.driver));
            settings.clusters[0].seeds = vec![driver.seed.clone()];
            match Control::start(settings).await {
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
async fn saved_from(seed: &str) -> (SimulatedCluster, tempfile::TempDir) {
    let cluster = SimulatedCluster::healthy(3, 1);
    cluster.status_timeout(Duration::from_millis(300));
    let directory = tempfile::tempdir().unwrap();
    let control = start(
        directory.path(),
        &SavedAddressDriver::new(&cluster, seed, Reach::Seeds),
    )
    .await;
    wait_for_view(&control, |view| view.leader.status == LeaderStatus::Agreed).await;
    control.stop().await;
    (cluster, directory)
}

fn remembered(view: &ClusterView) -> Option<&str> {
    let found = view
        .issues
        .iter()
        .find(|issue| issue.code == IssueCode::MembershipRemembered);
    found.map(|issue| issue.text.as_str())
}

#[tokio::test]
async fn start_without_reachable_seeds_uses_saved_addresses() {
    let (cluster, directory) = saved_from("http://seed:1").await;
    let driver = SavedAddressDriver::new(&cluster, "http://seed:1", Reach::SavedAddresses);
    let control = start(directory.path(), &driver).await;
    let view = wait_for_view(&control, |view| view.leader.status == LeaderStatus::Agreed).await;
    assert_eq!(remembered(&view), None);
    let addresses = driver.recalled().unwrap();
    assert_eq!(addresses.len(), 4, "{addresses:?}");
    control.stop().await;
}

#[tokio::test]
async fn saved_membership_has_its_timestamp() {
    let (cluster, directory) = saved_from("http://seed:1").await;
    let driver = SavedAddressDriver::new(&cluster, "http://seed:1", Reach::Nowhere);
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
    let driver = SavedAddressDriver::new(&cluster, "http://another:1", Reach::Nowhere);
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
