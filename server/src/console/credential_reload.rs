//! Tokens, passwords and certificates may be replaced in their files while Quorate runs. The
//! cluster's driver is then created again; requests in progress finish with the old one.

mod group_driver;

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use async_trait::async_trait;
use parking_lot::{Mutex, RwLock};
use quorate_domain::{
    change::Step,
    cluster::{Kind, MemberId},
    groups::Fleet,
    health::{History, TrafficReport},
    observation::Observation,
    recovery::NodeProbe,
    timestamp::Timestamp,
};
use quorate_drivers::{
    Applied, Connection, Depth, Diagnosis, Driver, SnapshotTarget, discovery::MemberAddresses,
};
use tokio::sync::watch;
use url::Url;

use group_driver::GroupDriver;

/// How often the files are read. They are small and local.
const CHECK_EVERY: Duration = Duration::from_secs(5);

/// Reads the connection settings again, or describes why it cannot.
type Read = Box<dyn Fn() -> Result<Connection, String> + Send + Sync>;
type Connect = fn(Connection) -> Result<Arc<dyn Driver>, quorate_drivers::ConnectError>;

/// Delegates to the driver with the current credentials.
pub struct ReloadingDriver {
    current: Arc<RwLock<Arc<dyn Driver>>>,
    /// As configured.
    seeds: Vec<String>,
    /// Member addresses for the next driver, because no seed may respond to it.
    known: Mutex<MemberAddressCache>,
    pushed: watch::Sender<u64>,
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
    /// Watches the files of a connection for as long as the driver is in use.
    ///
    /// # Errors
    /// If the current connection settings are invalid.
    pub fn follow(
        connection: Connection,
        read: impl Fn() -> Result<Connection, String> + Send + Sync + 'static,
    ) -> Result<Arc<dyn Driver>, quorate_drivers::ConnectError> {
        let read: Read = Box::new(read);
        Self::every(CHECK_EVERY, connection, read, connect)
            .map(|driver| -> Arc<dyn Driver> { driver })
    }

    fn every(
        every: Duration,
        connection: Connection,
        read: Read,
        connect: Connect,
    ) -> Result<Arc<Self>, quorate_drivers::ConnectError> {
        let driver = connect(connection.clone())?;
        let reloading = Arc::new(Self {
            current: Arc::new(RwLock::new(driver)),
            seeds: connection.seeds.clone(),
            known: Mutex::default(),
            pushed: watch::Sender::new(0),
        });
        let weak = Arc::downgrade(&reloading);
        tokio::spawn(watch_files(weak, every, connection, read, connect));
        Ok(reloading)
    }

    /// Switches to `driver`.
    fn replace(&self, driver: Arc<dyn Driver>) {
        driver.set_fallback_addresses(&self.known.lock().urls());
        *self.current.write() = driver;
    }

    fn current(&self) -> Arc<dyn Driver> {
        Arc::clone(&self.current.read())
    }
}

/// Creates the driver for `connection`, also if the cluster is simulated.
fn connect(connection: Connection) -> Result<Arc<dyn Driver>, quorate_drivers::ConnectError> {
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
        let observation = self.current().poll(depth, deadline).await;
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

    async fn instance(&self, member: &MemberId, deadline: Duration) -> Option<String> {
        self.current().instance(member, deadline).await
    }

    async fn traffic(&self, deadline: Duration) -> Vec<(MemberId, TrafficReport)> {
        self.current().traffic(deadline).await
    }

    async fn is_listening(&self, address: &str, deadline: Duration) -> bool {
        self.current().is_listening(address, deadline).await
    }

    async fn probe(&self, api_address: &str, deadline: Duration) -> NodeProbe {
        self.current().probe(api_address, deadline).await
    }

    fn credential_created_at(&self) -> Option<Timestamp> {
        self.current().credential_created_at()
    }

    fn cluster_id(&self) -> Option<String> {
        self.current().cluster_id()
    }

    fn recall(&self, history: &History, addresses: &MemberAddresses) {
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
        self.current().pushes().map(|_| self.pushed.subscribe())
    }

    fn groups(&self) -> Option<Arc<std::sync::RwLock<Fleet>>> {
        self.current().groups()
    }

    fn group(&self, group: &str) -> Option<Arc<dyn Driver>> {
        GroupDriver::new(&self.current, group).map(|driver| -> Arc<dyn Driver> { Arc::new(driver) })
    }

    async fn diagnose(&self) -> Vec<Diagnosis> {
        self.current().diagnose().await
    }
}

/// Runs until the driver is no longer in use.
async fn watch_files(
    reloading: Weak<ReloadingDriver>,
    every: Duration,
    mut known: Connection,
    read: Read,
    connect: Connect,
) {
    let mut unreadable = false;
    let mut invalid: Option<Connection> = None;
    loop {
        let Some(driver) = reloading.upgrade().map(|reloading| reloading.current()) else {
            return;
        };
        let mut pushes = driver.pushes();
        drop(driver);
        let end = tokio::time::Instant::now() + every;
        while tokio::time::timeout_at(end, pushed(&mut pushes))
            .await
            .is_ok()
        {
            if let Some(reloading) = reloading.upgrade() {
                reloading
                    .pushed
                    .send_modify(|count| *count = count.wrapping_add(1));
            }
        }
        let now = match read() {
            Ok(now) => now,
            Err(problem) => {
                // Logged once: the old credentials work until they expire.
                if !std::mem::replace(&mut unreadable, true) {
                    tracing::warn!("{problem}; the previous credentials stay in use");
                }
                continue;
            }
        };
        unreadable = false;
        if has_same_secrets(&known, &now) {
            invalid = None;
            continue;
        }
        // Other credentials do not make another cluster acceptable.
        let cluster_id = reloading.upgrade().and_then(|it| it.cluster_id());
        match connect(Connection {
            cluster_id,
            ..now.clone()
        }) {
            Ok(driver) => {
                tracing::info!(cluster = now.name, "reloaded the credentials");
                if let Some(reloading) = reloading.upgrade() {
                    reloading.replace(driver);
                }
                known = now;
                invalid = None;
            }
            Err(problem) => {
                // Retried each time but logged once: a key may be written before its certificate.
                if !invalid
                    .as_ref()
                    .is_some_and(|tried| has_same_secrets(tried, &now))
                {
                    tracing::warn!("{problem}; the previous credentials stay in use");
                }
                invalid = Some(now);
            }
        }
    }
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

fn has_same_secrets(one: &Connection, other: &Connection) -> bool {
    let secrets = |connection: &Connection| {
        let reveal = |secret: &quorate_drivers::Secret| secret.reveal().to_owned();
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
    secrets(one) == secrets(other)
}

#[cfg(test)]
mod tests;
