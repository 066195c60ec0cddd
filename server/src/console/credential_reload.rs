//! Tokens, passwords and certificates may be replaced in their files while Quorate runs. The
//! cluster's driver is then created again; requests in progress finish with the old one. A file that cannot be
//! used is an issue of its cluster.

mod files;
mod group_driver;
mod unconnected;

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use async_trait::async_trait;
use files::{Files, Read};
use group_driver::GroupDriver;
use parking_lot::{Mutex, RwLock};
use quorate_domain::{groups::GroupTable, health::Lineage};
use quorate_drivers::{
    Applied, ConnectError, Connection, Depth, Diagnosis, Driver, RestartTest, SnapshotTarget,
    discovery::MemberAddresses,
};
use quorate_model::{
    Kind, MemberId, NodeProbe, Observation, PortState, Step, Timestamp, TrafficReport,
};
use tokio::{
    sync::{Notify, watch},
    time::Instant,
};
use unconnected::Unconnected;
use url::Url;

use crate::configuration::Cluster;

/// How often the files are read. They are small and local.
const CHECK_EVERY: Duration = Duration::from_secs(5);

/// Delegates to the driver with the current credentials.
pub struct ReloadingDriver {
    current: Arc<RwLock<Arc<dyn Driver>>>,
    /// As configured.
    seeds: Vec<String>,
    /// Member addresses for the next driver, because no seed may respond to it.
    known: Mutex<MemberAddressCache>,
    pushed: watch::Sender<u64>,
    files: Arc<Mutex<Files>>,
    /// Wakes the task that passes on what the current driver pushes.
    replaced: Arc<Notify>,
}

#[derive(Default)]
struct MemberAddressCache {
    /// Where members responded last.
    addresses: MemberAddresses,
    /// The saved addresses from before the last restart, if they were set.
    recalled: Vec<Url>,
}

impl MemberAddressCache {
    fn urls(&self) -> Vec<Url> {
        let current = self.addresses.urls();
        if current.is_empty() {
            return self.recalled.clone();
        }
        current
    }
}

impl ReloadingDriver {
    /// Watches the files of a cluster for as long as the driver is in use.
    ///
    /// # Errors
    /// If an address is invalid.
    pub fn follow(cluster: &Cluster) -> Result<Arc<Self>, ConnectError> {
        let files = Files::new(reader(cluster), connect);
        Self::every(
            CHECK_EVERY,
            files,
            cluster.registration.kind,
            cluster.seeds(),
        )
    }

    fn every(
        every: Duration,
        mut files: Files,
        kind: Kind,
        seeds: &[String],
    ) -> Result<Arc<Self>, ConnectError> {
        let driver = files.connect_first()?;
        let driver = driver.unwrap_or_else(|| Arc::new(Unconnected(kind)));
        let reloading = Arc::new(Self {
            current: Arc::new(RwLock::new(driver)),
            seeds: seeds.to_vec(),
            known: Mutex::default(),
            pushed: watch::Sender::new(0),
            files: Arc::new(Mutex::new(files)),
            replaced: Arc::default(),
        });
        tokio::spawn(watch_files(Arc::downgrade(&reloading), every));
        Ok(reloading)
    }

    /// After a reload, which may have named other files.
    pub fn read_files_of(&self, cluster: &Cluster) {
        self.files.lock().read = reader(cluster);
        self.read_files();
    }

    /// Switches to a new driver if the files have changed.
    fn read_files(&self) {
        let mut files = self.files.lock();
        let before = files.note();
        // Other credentials do not make another cluster acceptable.
        if let Some(driver) = files.connect_again(self.cluster_id()) {
            driver.set_fallback_addresses(&self.known.lock().urls());
            *self.current.write() = driver;
            self.replaced.notify_one();
            self.push();
        } else if files.note() != before {
            self.push();
        }
    }

    /// Causes a poll.
    fn push(&self) {
        self.pushed
            .send_modify(|count| *count = count.wrapping_add(1));
    }

    fn current(&self) -> Arc<dyn Driver> {
        Arc::clone(&self.current.read())
    }
}

fn reader(cluster: &Cluster) -> Read {
    let (cluster, prefix) = (cluster.clone(), format!("cluster {}: ", cluster.name()));
    Box::new(move || {
        cluster
            .connection()
            .map_err(|why| why.trim_start_matches(&prefix).to_owned())
    })
}

/// Creates the driver for `connection`, also if the cluster is simulated.
fn connect(connection: Connection) -> Result<Arc<dyn Driver>, ConnectError> {
    if connection.kind.profile().is_simulated {
        return Ok(quorate_simulated::connect(&connection));
    }
    quorate_drivers::connect(connection)
}

#[async_trait]
impl Driver for ReloadingDriver {
    fn kind(&self) -> Kind {
        self.current().kind()
    }

    async fn poll(&self, depth: Depth, deadline: Duration) -> Observation {
        // Under one lock, so that the note describes this driver.
        let (driver, note) = {
            let files = self.files.lock();
            (self.current(), files.note())
        };
        let mut observation = driver.poll(depth, deadline).await;
        observation.notes.extend(note);
        self.known.lock().addresses.learn(&observation);
        observation
    }

    async fn apply(&self, step: &Step, place: &SnapshotTarget) -> Applied {
        self.current().apply(step, place).await
    }

    async fn confirm_replication(
        &self,
        members: &[MemberId],
        deadline: Duration,
    ) -> Option<Vec<MemberId>> {
        self.current().confirm_replication(members, deadline).await
    }

    async fn test_restart(&self, test: RestartTest) -> bool {
        self.current().test_restart(test).await
    }

    async fn instance(&self, member: &MemberId, deadline: Duration) -> Option<String> {
        self.current().instance(member, deadline).await
    }

    async fn traffic(&self, deadline: Duration) -> Vec<(MemberId, TrafficReport)> {
        self.current().traffic(deadline).await
    }

    async fn is_listening(&self, address: &str, deadline: Duration) -> bool {
        self.current().is_listening(address, deadline).await
    }

    async fn port_state(&self, address: &str, deadline: Duration) -> Option<PortState> {
        self.current().port_state(address, deadline).await
    }

    async fn probe(&self, api_address: &str, deadline: Duration) -> NodeProbe {
        self.current().probe(api_address, deadline).await
    }

    async fn log_in_at(&self, api_address: &str, deadline: Duration) {
        self.current().log_in_at(api_address, deadline).await;
    }

    fn credential_created_at(&self) -> Option<Timestamp> {
        self.current().credential_created_at()
    }

    fn cluster_id(&self) -> Option<String> {
        self.current().cluster_id()
    }

    fn recall(&self, history: &Lineage, addresses: &MemberAddresses) {
        self.current().recall(history, addresses);
    }

    fn seeds(&self) -> Vec<String> {
        self.seeds.clone()
    }

    fn set_fallback_addresses(&self, addresses: &[Url]) {
        self.known.lock().recalled = addresses.to_vec();
        self.current().set_fallback_addresses(addresses);
    }

    fn pushes(&self) -> Option<watch::Receiver<u64>> {
        Some(self.pushed.subscribe())
    }

    fn groups(&self) -> Option<Arc<std::sync::RwLock<GroupTable>>> {
        self.current().groups()
    }

    fn group(&self, group: &str) -> Option<Arc<dyn Driver>> {
        GroupDriver::new(&self.current, &self.files, group)
            .map(|driver| -> Arc<dyn Driver> { Arc::new(driver) })
    }

    async fn diagnose(&self) -> Vec<Diagnosis> {
        self.current().diagnose().await
    }
}

/// Runs until the driver is no longer in use.
async fn watch_files(reloading: Weak<ReloadingDriver>, every: Duration) {
    let of_current = |it: Arc<ReloadingDriver>| (it.current().pushes(), Arc::clone(&it.replaced));
    let Some((mut pushes, replaced)) = reloading.upgrade().map(of_current) else {
        return;
    };
    let mut next_read = Instant::now() + every;
    loop {
        let wake = tokio::select! {
            () = tokio::time::sleep_until(next_read) => Wake::Read,
            () = pushed(&mut pushes) => Wake::Pushed,
            () = replaced.notified() => Wake::Replaced,
        };
        let Some(driver) = reloading.upgrade() else {
            return;
        };
        match wake {
            Wake::Read => {
                driver.read_files();
                next_read = Instant::now() + every;
            }
            Wake::Pushed => driver.push(),
            Wake::Replaced => pushes = driver.current().pushes(),
        }
    }
}

enum Wake {
    Read,
    Pushed,
    Replaced,
}

/// Returns when the backend pushed something; never, where it does not push.
async fn pushed(pushes: &mut Option<watch::Receiver<u64>>) {
    if let Some(receiver) = pushes {
        if receiver.changed().await.is_ok() {
            return;
        }
        *pushes = None;
    }
    std::future::pending().await
}

/// The files of `token_login` do not count: each login reads them, and a new driver would lose its token.
fn has_same_secrets(one: &Connection, other: &Connection) -> bool {
    let secrets = |connection: &Connection| {
        let reveal = |secret: &quorate_model::Secret| secret.reveal().to_owned();
        (
            connection.token.as_ref().map(reveal),
            connection
                .login
                .as_ref()
                .map(|login| reveal(&login.password)),
            connection.client_pem.as_ref().map(reveal),
            connection.lookups.consul_token.as_ref().map(reveal),
            connection.ca_pem.clone(),
        )
    };
    let user = |connection: &Connection| connection.login.as_ref().map(|it| it.username.clone());
    secrets(one) == secrets(other)
        && user(one) == user(other)
        && one.token_login == other.token_login
        && one.tls_server_name == other.tls_server_name
}

#[cfg(test)]
mod tests;
