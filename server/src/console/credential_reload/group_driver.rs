//! The driver of one group in a multi-group program.

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use parking_lot::{Mutex, RwLock};
use quorate_drivers::{Applied, Depth, Diagnosis, Driver, SnapshotTarget};
use quorate_model::{
    Kind, MemberId, NodeProbe, Observation, PortState, Step, Timestamp, TrafficReport,
};
use tokio::sync::watch;
use url::Url;

use super::files::Files;

/// Delegates to the group's driver, which is created again when the program's driver was replaced.
pub struct GroupDriver {
    current: Arc<RwLock<Arc<dyn Driver>>>,
    files: Arc<Mutex<Files>>,
    group: String,
    connected: Mutex<Connected>,
}

struct Connected {
    /// The program's driver that `driver` belongs to.
    program: Arc<dyn Driver>,
    driver: Arc<dyn Driver>,
}

impl GroupDriver {
    pub fn new(
        current: &Arc<RwLock<Arc<dyn Driver>>>,
        files: &Arc<Mutex<Files>>,
        group: &str,
    ) -> Option<Self> {
        let program = Arc::clone(&current.read());
        let driver = program.group(group)?;
        Some(Self {
            current: Arc::clone(current),
            files: Arc::clone(files),
            group: group.to_owned(),
            connected: Mutex::new(Connected { program, driver }),
        })
    }

    fn driver(&self) -> Arc<dyn Driver> {
        let program = Arc::clone(&self.current.read());
        let mut connected = self.connected.lock();
        if !Arc::ptr_eq(&connected.program, &program)
            && let Some(driver) = program.group(&self.group)
        {
            *connected = Connected { program, driver };
        }
        Arc::clone(&connected.driver)
    }
}

#[async_trait]
impl Driver for GroupDriver {
    fn kind(&self) -> Kind {
        self.driver().kind()
    }

    async fn poll(&self, depth: Depth, deadline: Duration) -> Observation {
        // Under one lock, so that the note describes this driver. It explains an empty poll; other
        // problems of the files are issues of the program only.
        let (driver, note) = {
            let files = self.files.lock();
            (
                self.driver(),
                files.note().filter(|_| !files.is_connected()),
            )
        };
        let mut observation = driver.poll(depth, deadline).await;
        observation.notes.extend(note);
        observation
    }

    async fn apply(&self, step: &Step, place: &SnapshotTarget) -> Applied {
        self.driver().apply(step, place).await
    }

    async fn confirm_replication(
        &self,
        members: &[MemberId],
        deadline: Duration,
    ) -> Option<Vec<MemberId>> {
        self.driver().confirm_replication(members, deadline).await
    }

    fn seeds(&self) -> Vec<String> {
        self.driver().seeds()
    }

    fn set_fallback_addresses(&self, addresses: &[Url]) {
        self.driver().set_fallback_addresses(addresses);
    }

    fn pushes(&self) -> Option<watch::Receiver<u64>> {
        self.driver().pushes()
    }

    async fn instance(&self, member: &MemberId, deadline: Duration) -> Option<String> {
        self.driver().instance(member, deadline).await
    }

    async fn traffic(&self, deadline: Duration) -> Vec<(MemberId, TrafficReport)> {
        self.driver().traffic(deadline).await
    }

    async fn is_listening(&self, address: &str, deadline: Duration) -> bool {
        self.driver().is_listening(address, deadline).await
    }

    async fn port_state(&self, address: &str, deadline: Duration) -> Option<PortState> {
        self.driver().port_state(address, deadline).await
    }

    async fn probe(&self, api_address: &str, deadline: Duration) -> NodeProbe {
        self.driver().probe(api_address, deadline).await
    }

    fn credential_created_at(&self) -> Option<Timestamp> {
        self.driver().credential_created_at()
    }

    async fn diagnose(&self) -> Vec<Diagnosis> {
        self.driver().diagnose().await
    }
}
