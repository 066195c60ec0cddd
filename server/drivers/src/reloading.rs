//! The one wrapper around the driver of a backend. It follows what changes while Quorate runs: the
//! credentials in their files, and the seeds in DNS and catalogs.
//!
//! New credentials create the driver again; requests in progress finish with the old one. A file that cannot
//! be used is an issue of its cluster. Until the files have been usable once, nothing is sent.

mod files;

use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
    time::Duration,
};

use async_trait::async_trait;
pub use files::ReadConnection;
use files::{Connected, CreateDriver, Files};
use parking_lot::{Mutex, RwLock};
use quorate_domain::groups::GroupTable;
use quorate_driver_api::{
    Applied, Depth, Diagnosis, Driver, Exchange, LockError, LockReading, MemberAddresses,
    PollContext, RecoveryNodes, RestartTest, SnapshotTarget, Writes,
};
use quorate_model::{
    Kind, LockRecord, MemberId, NodeProbe, Observation, PortState, Step, Timestamp, TrafficReport,
};
use tokio::{
    sync::{Notify, watch},
    time::Instant,
};
use url::Url;

use crate::{ConnectError, ConnectionSettings};

/// How often the files are read. They are small and local.
const CHECK_EVERY: Duration = Duration::from_secs(5);

/// Delegates to the driver with the current credentials, for a cluster or for one of its groups.
pub struct ReloadingDriver {
    cluster: Arc<ClusterAccess>,
    group: Option<Mutex<GroupAccess>>,
}

/// What the drivers of a cluster and of its groups share.
struct ClusterAccess {
    kind: Kind,
    /// Locked before everything else.
    files: Mutex<Files>,
    /// `None` until the files have been usable once.
    current: RwLock<Option<Connected>>,
    /// Member addresses for the next driver, because no seed may respond to it.
    known: Mutex<MemberAddressCache>,
    pushed: watch::Sender<u64>,
    /// Wakes the task that passes on what the current driver pushes.
    replaced: Arc<Notify>,
}

struct GroupAccess {
    name: String,
    /// The program's driver that has created `driver`.
    program: Option<Arc<dyn Driver>>,
    driver: Option<Arc<dyn Driver>>,
}

#[derive(Default)]
struct MemberAddressCache {
    /// Where members responded last.
    addresses: MemberAddresses,
    /// The last [`PollContext::fallback`].
    fallback: Vec<Url>,
}

impl ReloadingDriver {
    /// Calls `read` regularly for as long as the driver is in use, and `create` whenever the credentials
    /// have changed. Tokio must be running.
    ///
    /// # Errors
    /// If an address is invalid.
    pub fn follow(
        kind: Kind,
        read: ReadConnection,
        create: CreateDriver,
    ) -> Result<Arc<Self>, ConnectError> {
        let mut files = Files::new(read, create);
        let connected = files.connect_first()?;
        Ok(Self::start(kind, files, connected, CHECK_EVERY))
    }

    /// Follows only the sources among the seeds.
    pub(crate) fn with_fixed_credentials(
        connection: ConnectionSettings,
        create: CreateDriver,
    ) -> Result<Arc<Self>, ConnectError> {
        let kind = connection.kind;
        let fixed = connection.clone();
        let mut files = Files::new(Box::new(move || Ok(fixed.clone())), create);
        let connected = files.connect(connection)?;
        Ok(Self::start(kind, files, Some(connected), CHECK_EVERY))
    }

    fn start(kind: Kind, files: Files, connected: Option<Connected>, every: Duration) -> Arc<Self> {
        let cluster = Arc::new(ClusterAccess {
            kind,
            files: Mutex::new(files),
            current: RwLock::new(connected),
            known: Mutex::default(),
            pushed: watch::Sender::new(0),
            replaced: Arc::default(),
        });
        tokio::spawn(watch_files(Arc::downgrade(&cluster), every));
        Arc::new(Self {
            cluster,
            group: None,
        })
    }

    /// After a reload of the configuration, which may have named other files.
    pub fn read_with(&self, read: ReadConnection) {
        self.cluster.files.lock().read = read;
        self.cluster.read_files();
    }

    fn connected(&self) -> Option<Connected> {
        let mut connected = self.cluster.current.read().clone()?;
        if let Some(group) = &self.group {
            connected.driver = group.lock().driver_in(connected.driver)?;
        }
        Some(connected)
    }

    fn driver(&self) -> Option<Arc<dyn Driver>> {
        self.connected().map(|connected| connected.driver)
    }

    async fn poll_connected(
        &self,
        connected: Connected,
        depth: Depth,
        context: &PollContext,
        deadline: Duration,
    ) -> Observation {
        let Connected { driver, sources } = connected;
        let Some(sources) = sources else {
            return driver.poll(depth, context, deadline).await;
        };
        // A group starts from the hosts of its program, and a failing source is an issue of the program.
        let mut observation = if self.group.is_some() {
            driver.poll(depth, context, deadline).await
        } else {
            let began = Instant::now();
            sources.wait_for_first_answers(deadline).await;
            let left = deadline.saturating_sub(began.elapsed());
            let context = PollContext {
                seeds: sources.seeds(),
                ..context.clone()
            };
            let mut observation = driver.poll(depth, &context, left).await;
            observation.notes.extend(sources.notes());
            observation
        };
        sources.add_discovered(&mut observation);
        observation
    }
}

#[async_trait]
impl Driver for ReloadingDriver {
    async fn poll(&self, depth: Depth, context: &PollContext, deadline: Duration) -> Observation {
        let is_cluster = self.group.is_none();
        if is_cluster && let Some(fallback) = &context.fallback {
            self.cluster.known.lock().fallback.clone_from(fallback);
        }
        // Under one lock, so that the note describes this driver.
        let (connected, note) = {
            let files = self.cluster.files.lock();
            (self.connected(), files.note())
        };
        let Some(connected) = connected else {
            let mut observation = empty_observation(self.cluster.kind);
            observation.notes.extend(note);
            return observation;
        };
        let mut observation = self
            .poll_connected(connected, depth, context, deadline)
            .await;
        if is_cluster {
            observation.notes.extend(note);
            self.cluster.known.lock().addresses.learn(&observation);
        }
        observation
    }

    async fn apply(&self, step: &Step, target: &SnapshotTarget) -> Applied {
        match self.driver() {
            Some(driver) => driver.apply(step, target).await,
            None => Applied::Refused {
                exchange: Exchange::default(),
                code: "credential-unreadable".to_owned(),
                text: "Quorate cannot read its credential for this cluster.".to_owned(),
            },
        }
    }

    async fn confirm_replication(
        &self,
        members: &[MemberId],
        writes: Writes,
        deadline: Duration,
    ) -> Option<Vec<MemberId>> {
        match self.driver() {
            Some(driver) => driver.confirm_replication(members, writes, deadline).await,
            None => Some(Vec::new()),
        }
    }

    async fn test_restart(&self, test: RestartTest) -> bool {
        match self.driver() {
            Some(driver) => driver.test_restart(test).await,
            None => false,
        }
    }

    async fn instance(&self, member: &MemberId, deadline: Duration) -> Option<String> {
        self.driver()?.instance(member, deadline).await
    }

    async fn traffic(&self, deadline: Duration) -> Vec<(MemberId, TrafficReport)> {
        match self.driver() {
            Some(driver) => driver.traffic(deadline).await,
            None => Vec::new(),
        }
    }

    async fn is_listening(&self, address: &str, deadline: Duration) -> bool {
        match self.driver() {
            Some(driver) => driver.is_listening(address, deadline).await,
            None => false,
        }
    }

    async fn port_state(&self, address: &str, deadline: Duration) -> Option<PortState> {
        self.driver()?.port_state(address, deadline).await
    }

    async fn probe(&self, api_address: &str, deadline: Duration) -> NodeProbe {
        match self.driver() {
            Some(driver) => driver.probe(api_address, deadline).await,
            None => NodeProbe {
                address: api_address.to_owned(),
                ..NodeProbe::default()
            },
        }
    }

    fn admit(&self, nodes: &RecoveryNodes) {
        if let Some(driver) = self.driver() {
            driver.admit(nodes);
        }
    }

    async fn read_lock(&self) -> Result<LockReading, LockError> {
        self.driver()
            .ok_or_else(LockError::no_leader)?
            .read_lock()
            .await
    }

    async fn write_lock(
        &self,
        last: &LockReading,
        record: Option<&LockRecord>,
    ) -> Result<(), LockError> {
        let driver = self.driver().ok_or_else(LockError::no_leader)?;
        driver.write_lock(last, record).await
    }

    async fn log_in_at(&self, api_address: &str, deadline: Duration) {
        if let Some(driver) = self.driver() {
            driver.log_in_at(api_address, deadline).await;
        }
    }

    fn credential_created_at(&self) -> Option<Timestamp> {
        self.driver()?.credential_created_at()
    }

    fn cluster_id(&self) -> Option<String> {
        self.driver()?.cluster_id()
    }

    fn pushes(&self) -> Option<watch::Receiver<u64>> {
        match self.group {
            Some(_) => self.driver()?.pushes(),
            None => Some(self.cluster.pushed.subscribe()),
        }
    }

    fn groups(&self) -> Option<Arc<std::sync::RwLock<GroupTable>>> {
        self.driver()?.groups()
    }

    fn group(&self, group: &str) -> Option<Arc<dyn Driver>> {
        let program = self.driver();
        let driver = match &program {
            Some(program) => Some(program.group(group)?),
            // Otherwise open work on a group would end as if its cluster were no longer configured.
            None if self.cluster.kind.can_have_groups() => None,
            None => return None,
        };
        Some(Arc::new(Self {
            cluster: Arc::clone(&self.cluster),
            group: Some(Mutex::new(GroupAccess {
                name: group.to_owned(),
                program,
                driver,
            })),
        }))
    }

    /// Reports the present answer of each source, then checks the addresses.
    async fn diagnose(&self, context: &PollContext) -> Vec<Diagnosis> {
        let Some(Connected { driver, sources }) = self.connected() else {
            return Vec::new();
        };
        let Some(sources) = sources.filter(|_| self.group.is_none()) else {
            return driver.diagnose(context).await;
        };
        let mut lines = sources.diagnose().await;
        let context = PollContext {
            seeds: sources.seeds(),
            ..context.clone()
        };
        if context.seeds.is_some() {
            lines.extend(driver.diagnose(&context).await);
        }
        lines
    }
}

impl ClusterAccess {
    /// Switches to a new driver if the files have changed.
    fn read_files(&self) {
        let mut files = self.files.lock();
        let before = files.note();
        // Other credentials do not make another cluster acceptable.
        let cluster_id = self.driver().and_then(|driver| driver.cluster_id());
        let remembered = self.known.lock().remembered();
        if let Some(connected) = files.connect_again(cluster_id, remembered) {
            *self.current.write() = Some(connected);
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

    fn driver(&self) -> Option<Arc<dyn Driver>> {
        Some(Arc::clone(&self.current.read().as_ref()?.driver))
    }

    fn backend_pushes(&self) -> Option<watch::Receiver<u64>> {
        self.driver()?.pushes()
    }
}

impl GroupAccess {
    /// The group's driver, which is created again when that of the `program` was replaced.
    fn driver_in(&mut self, program: Arc<dyn Driver>) -> Option<Arc<dyn Driver>> {
        let is_current = self
            .program
            .as_ref()
            .is_some_and(|known| Arc::ptr_eq(known, &program));
        if !is_current && let Some(driver) = program.group(&self.name) {
            self.program = Some(program);
            self.driver = Some(driver);
        }
        self.driver.clone()
    }
}

impl MemberAddressCache {
    fn remembered(&self) -> Vec<String> {
        let current = self.addresses.urls();
        let urls = if current.is_empty() {
            &self.fallback
        } else {
            &current
        };
        urls.iter().map(Url::to_string).collect()
    }
}

fn empty_observation(kind: Kind) -> Observation {
    Observation {
        kind,
        program: None,
        version: None,
        taken_at: quorate_clock::now(),
        membership: None,
        membership_remembered: false,
        nodes: Vec::new(),
        progress: BTreeMap::new(),
        notes: Vec::new(),
        capabilities: Vec::new(),
    }
}

/// Runs until the driver is no longer in use.
async fn watch_files(cluster: Weak<ClusterAccess>, every: Duration) {
    let (mut pushes, replaced) = match cluster.upgrade() {
        Some(cluster) => (cluster.backend_pushes(), Arc::clone(&cluster.replaced)),
        None => return,
    };
    let mut next_read = Instant::now() + every;
    loop {
        let wake = tokio::select! {
            () = tokio::time::sleep_until(next_read) => Wake::Read,
            () = pushed(&mut pushes) => Wake::Pushed,
            () = replaced.notified() => Wake::Replaced,
        };
        let Some(cluster) = cluster.upgrade() else {
            return;
        };
        match wake {
            Wake::Read => {
                cluster.read_files();
                next_read = Instant::now() + every;
            }
            Wake::Pushed => cluster.push(),
            Wake::Replaced => pushes = cluster.backend_pushes(),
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

#[cfg(test)]
mod tests;
