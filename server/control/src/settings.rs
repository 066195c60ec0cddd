//! What Quorate's services need to start.

use std::{path::PathBuf, time::Duration};

use quorate_object_storage::StorageSettings;

use crate::{
    ApprovalPolicy, ClusterSetup, DefragmentSchedule, RoleMapping, ServerLock, SnapshotSchedule,
};

/// What [`Control`](crate::Control) needs to start.
pub struct Settings {
    pub data_dir: PathBuf,
    /// `None`: the start takes it, or fails.
    pub lock: Option<ServerLock>,
    pub read_only: bool,
    pub clusters: Vec<ClusterSetup>,
    /// The DNS server for the names of hosts; `None`: the system's.
    pub resolver: Option<std::net::SocketAddr>,
    pub version: String,
    /// Idle and absolute lifetime of a session.
    pub session_idle: Duration,
    pub session_absolute: Duration,
    /// Which changes need approval by other people.
    pub approvals: ApprovalPolicy,
    /// Where snapshots can be stored.
    pub storage: Vec<StorageSettings>,
    pub schedules: Vec<SnapshotSchedule>,
    pub defragmentation: Vec<DefragmentSchedule>,
    /// Roles of users without a local account; `None` if everyone has one.
    pub role_mapping: Option<RoleMapping>,
    /// Start of the digest of the configuration in use, for the audit log; `None` if there is none.
    pub configuration: Option<String>,
}

impl Settings {
    /// For commands on Quorate's own machine: without clusters.
    pub(crate) fn offline(data_dir: PathBuf) -> Self {
        Self {
            data_dir,
            lock: None,
            read_only: false,
            clusters: Vec::new(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            session_idle: Duration::from_secs(30 * 60),
            session_absolute: Duration::from_secs(8 * 60 * 60),
            approvals: ApprovalPolicy::default(),
            storage: Vec::new(),
            schedules: Vec::new(),
            defragmentation: Vec::new(),
            role_mapping: None,
            resolver: None,
            configuration: None,
        }
    }
}
