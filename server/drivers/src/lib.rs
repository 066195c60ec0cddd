//! One driver for each backend, all behind the trait [`Driver`].
//!
//! A driver collects facts and applies single steps. It never decides whether a step is safe, never
//! repeats a change that may have been made, and returns [`Applied::Unknown`] if it cannot know
//! whether a change was made. A cluster with failed members is an [`Observation`], not an error.

use std::{
    net::SocketAddr,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use async_trait::async_trait;
use quorate_domain::health::Lineage;
use quorate_model::{
    Kind, MemberId, NodeProbe, Observation, PortState, Step, Timestamp, TrafficReport,
};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::sync::watch;
use url::Url;

pub mod agent;
pub mod clock;
mod common;
pub mod credential_guide;
pub mod discovery;
pub mod etcd;
pub mod http;
pub mod openbao;
pub mod openziti;
pub mod raftadmin;
pub mod recognition;
pub mod restore_test;
pub mod snapshot;

use common::backend::PolledDriver;
pub use common::replication::following;
use discovery::MemberAddresses;
use quorate_model::Secret;

/// How much a poll reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Depth {
    /// Only the cheapest calls, which the backend does not log. The rest is from earlier polls.
    Pulse,
    /// Also what proves that the leader replicates to the members, unless the last proof is recent.
    Evidence,
    /// Everything, from every member.
    Complete,
}

/// What [`Driver::test_restart`] is for.
#[derive(Clone, Debug)]
pub enum RestartTest {
    /// An answer that reserves nothing. An earlier result of this age is enough.
    Preview { max_age: Duration },
    /// These members are about to stop.
    Grant { members: Vec<MemberId> },
}

/// Access to one cluster.
#[async_trait]
pub trait Driver: Send + Sync {
    fn kind(&self) -> Kind;

    /// Polls all members once, concurrently. Each call has a timeout, and the whole poll ends by
    /// `deadline`. Reads more than `depth` requires if a member reports something new, or if the
    /// backend has no cheaper calls.
    async fn poll(&self, depth: Depth, deadline: Duration) -> Observation;

    /// A complete poll.
    async fn observe(&self, deadline: Duration) -> Observation {
        self.poll(Depth::Complete, deadline).await
    }

    /// Applies one step by sending one change. Sends another only if the backend has certainly not
    /// begun the first.
    async fn apply(&self, step: &Step, target: &SnapshotTarget) -> Applied;

    /// The `members` to which the leader has replicated since this call began. Waits for them until
    /// `deadline`. Called after the change that depends on them is recorded and before it is sent.
    /// `None` if the backend checks this itself for each change.
    async fn confirm_replication(
        &self,
        members: &[MemberId],
        deadline: Duration,
    ) -> Option<Vec<MemberId>>;

    /// Tests what a restart depends on and polls do not show. Returns whether the next poll may have news
    /// because of it. The test goes on if the caller stops waiting.
    async fn test_restart(&self, _test: RestartTest) -> bool {
        false
    }

    /// Identifies the running process of `member`, as that member itself reports it now. `None` if it
    /// does not respond, or reports nothing of the kind. Polls do not call this.
    async fn instance(&self, _member: &MemberId, _deadline: Duration) -> Option<String> {
        None
    }

    /// What the metrics of each member report now, with `deadline` for each. Leaves out members that
    /// report none. Polls do not call this.
    async fn traffic(&self, _deadline: Duration) -> Vec<(MemberId, TrafficReport)> {
        Vec::new()
    }

    /// Whether a TCP connection to `address` succeeds: a URL, `host:port` or `tls:host:port`. Names
    /// are resolved, and addresses refused, as for members.
    async fn is_listening(&self, _address: &str, _deadline: Duration) -> bool {
        false
    }

    /// Like [`Driver::is_listening`], and distinguishes a stopped member from a host that is away. `None` if
    /// no connection could be tried, for example because the name does not resolve.
    async fn port_state(&self, _address: &str, _deadline: Duration) -> Option<PortState> {
        None
    }

    /// What the node at `api_address` reports now, whichever cluster it belongs to. Addresses are refused
    /// as for members. Polls do not call this, and it changes nothing that they remember.
    async fn probe(&self, api_address: &str, deadline: Duration) -> NodeProbe {
        common::recovery::complete_probe(self, api_address, None, deadline).await
    }

    /// For a member of a running recovery only: if it leads the polled cluster and rejects Quorate's token,
    /// sends it the credentials for a new one.
    async fn log_in_at(&self, _api_address: &str, _deadline: Duration) {}

    /// When Quorate's credential was created, by the cluster's clock, if a poll has read that. A snapshot
    /// from before does not contain it.
    fn credential_created_at(&self) -> Option<Timestamp> {
        None
    }

    /// The ID of the polled cluster, once a member has reported one.
    fn cluster_id(&self) -> Option<String> {
        None
    }

    /// Receives the saved history before each poll. A driver that knows no cluster ID yet takes it from
    /// there, and it polls the addresses of former voters too. From the first call, it takes the
    /// `addresses` where members last answered: each stays in use until the cluster reports another.
    fn recall(&self, _history: &Lineage, _addresses: &MemberAddresses) {}

    /// The configured seeds. Saved state of a cluster is valid only for the same seeds.
    fn seeds(&self) -> Vec<String> {
        Vec::new()
    }

    /// Replaces the seeds, after DNS or a catalog has returned new ones. Never empty.
    fn set_seeds(&self, _seeds: &[Url]) {}

    /// Sets addresses where members answered before Quorate was restarted. They are polled in
    /// addition to the seeds until the members are known.
    fn set_fallback_addresses(&self, _addresses: &[Url]) {}

    /// Changes whenever the backend has sent an event, so that the next poll can start immediately.
    fn pushes(&self) -> Option<watch::Receiver<u64>> {
        None
    }

    /// The groups of a program with many Raft groups, updated by [`Driver::observe`]; `None` for
    /// all others.
    fn groups(&self) -> Option<Arc<std::sync::RwLock<quorate_domain::groups::GroupTable>>> {
        None
    }

    /// A driver for one group of such a program, whether or not the group exists.
    fn group(&self, _group: &str) -> Option<Arc<dyn Driver>> {
        None
    }

    /// Tests what polls do not show: each seed on its own, and whether the credential allows changes.
    /// One entry for each result. `quorate check` adds the issues of polls.
    async fn diagnose(&self) -> Vec<Diagnosis>;
}

/// Where to write a snapshot, and its limits.
#[derive(Clone, Debug)]
pub struct SnapshotTarget {
    /// The final path. Until the snapshot is verified, the data is in `file.part`, which is deleted
    /// on any failure. A restore reads this file.
    pub file: PathBuf,
    /// The maximum size in bytes. A larger snapshot is discarded while it is received.
    pub most_bytes: u64,
    /// Returns the free bytes on the disk of a path.
    pub free_bytes: fn(&Path) -> std::io::Result<u64>,
}

impl SnapshotTarget {
    /// The default size limit, and a disk that never fills up.
    #[must_use]
    pub fn new(file: PathBuf) -> Self {
        Self {
            file,
            most_bytes: quorate_limits::SNAPSHOT_BYTES.most,
            free_bytes: |_| Ok(u64::MAX),
        }
    }
}

/// The result of a step.
#[derive(Clone, Debug)]
pub enum Applied {
    /// The backend accepted the change. Only a poll shows whether it has happened.
    Accepted(Receipt),
    /// The backend refused, or the change could not be sent. Nothing changed.
    Refused {
        exchange: Exchange,
        code: String,
        text: String,
    },
    /// The change was sent, and its result is unknown.
    Unknown { exchange: Exchange, text: String },
}

/// The request and the response for the audit log, without secrets.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Exchange {
    pub sent: Value,
    pub received: Value,
}

/// What is known of an accepted change.
#[derive(Clone, Debug, Default)]
pub struct Receipt {
    pub exchange: Exchange,
    /// Only for a snapshot.
    pub snapshot: Option<Box<SnapshotReceipt>>,
    /// The ID that the backend gave to a new member, if it reports one.
    pub member: Option<quorate_model::MemberId>,
    /// The backend will apply the change later, in its own loop.
    pub deferred: bool,
    /// The backend's remark on a successful change, often a manual step that is left to do.
    pub note: Option<String>,
}

/// A verified snapshot.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct SnapshotReceipt {
    /// `None` if the backend keeps the snapshot itself.
    pub file: Option<PathBuf>,
    pub bytes: Option<u64>,
    pub sha256: Option<String>,
    pub index: Option<u64>,
    pub term: Option<u64>,
    /// The revision of its keys.
    pub revision: Option<u64>,
    /// The member that created it.
    pub member: Option<String>,
    /// The type of the seal that encrypts its secrets.
    pub seal: Option<String>,
    /// How many keys unseal it, or with an automatic seal how many recovery keys there must be.
    pub seal_threshold: Option<u64>,
}

/// One result of `quorate check`.
#[derive(Clone, Debug, Serialize)]
pub struct Diagnosis {
    pub ok: bool,
    pub code: String,
    pub text: String,
    pub hint: Option<String>,
    /// The seed whose test has this result.
    pub seed: Option<String>,
}

impl Diagnosis {
    pub(crate) fn of_seed(self, seed: impl Into<String>) -> Self {
        Self {
            seed: Some(seed.into()),
            ..self
        }
    }
}

/// How to connect to a cluster: an entry of `[[clusters]]` in the configuration, with its secrets
/// loaded.
#[derive(Clone, Debug)]
pub struct Connection {
    pub name: String,
    pub kind: Kind,
    pub seeds: Vec<String>,
    pub token: Option<Secret>,
    /// For backends that exchange a name and a password for a token.
    pub login: Option<Login>,
    /// For OpenBao and Vault, instead of `token`.
    pub token_login: Option<openbao::TokenLogin>,
    /// PEM bundle of certificate authorities, trusted in addition to the system's.
    pub ca_pem: Option<Vec<u8>>,
    /// The name that the members' certificates must have, instead of the host of each address.
    pub tls_server_name: Option<String>,
    /// PEM of the certificate chain and its key.
    pub client_pem: Option<Secret>,
    /// Like `https://{host}:8200`, for clusters that do not report the API addresses of members.
    pub api_address_pattern: Option<String>,
    /// Where members last answered, for when no seed answers.
    pub remembered: Vec<String>,
    /// The ID of the cluster, if an earlier driver knew it. Otherwise the first responses decide.
    pub cluster_id: Option<String>,
    /// How to resolve host names and sources among the seeds.
    pub lookups: Lookups,
    /// Polls write nothing, even where a write would give them better evidence.
    pub read_only: bool,
    /// Timeout for a status call.
    pub status_timeout: Duration,
    /// Timeout for a change.
    pub change_timeout: Duration,
}

impl Connection {
    /// A connection without credentials, with the usual timeouts: 1 s for status, 30 s for changes.
    #[must_use]
    pub fn new(name: &str, kind: Kind, seeds: Vec<String>) -> Self {
        Self {
            name: name.to_owned(),
            kind,
            seeds,
            token: None,
            login: None,
            token_login: None,
            ca_pem: None,
            tls_server_name: None,
            client_pem: None,
            api_address_pattern: None,
            remembered: Vec::new(),
            cluster_id: None,
            lookups: Lookups::default(),
            read_only: false,
            status_timeout: Duration::from_secs(1),
            change_timeout: Duration::from_secs(30),
        }
    }
}

/// How to resolve names among the seeds. By default through the system's DNS, and Consul without a
/// token.
#[derive(Clone, Debug, Default)]
pub struct Lookups {
    /// The DNS server for SRV records and for the hosts of the cluster's addresses.
    pub resolver: Option<SocketAddr>,
    /// Only for Consul's catalog; never sent to a member.
    pub consul_token: Option<Secret>,
    /// Whether all sources of addresses are on loopback, so that members may be there too. Set by
    /// [`connect`].
    pub are_local: bool,
}

/// A name and its password.
#[derive(Clone, Debug)]
pub struct Login {
    pub username: String,
    pub password: Secret,
}

#[derive(Debug, thiserror::Error)]
pub enum ConnectError {
    #[error("seed `{seed}` is not a URL with scheme, host and port, like https://host:8200")]
    Seed { seed: String },
    #[error("cannot use the certificates for {cluster}")]
    Certificates {
        cluster: String,
        #[source]
        source: http::TlsError,
    },
    #[error("cannot create an HTTP client")]
    Client(#[from] reqwest::Error),
    #[error(transparent)]
    Source(#[from] discovery::SeedError),
    #[error("there is no driver for {kind:?} clusters")]
    Kind { kind: Kind },
}

/// Creates the driver for `connection` without connecting to a member. If the seeds contain DNS
/// names with SRV records or a catalog, these are queried from now on, and Tokio must be running.
///
/// # Errors
/// If the configuration is invalid, or the cluster is simulated (see the crate `quorate-simulated`).
pub fn connect(connection: Connection) -> Result<Arc<dyn Driver>, ConnectError> {
    discovery::connect(connection, create_driver)
}

fn create_driver(connection: Connection) -> Result<Arc<dyn Driver>, ConnectError> {
    match connection.kind {
        Kind::Agent => agent::Agent::connect(connection),
        kind @ Kind::Simulated => Err(ConnectError::Kind { kind }),
        Kind::Openbao | Kind::Vault => Ok(Arc::new(PolledDriver::new(openbao::Openbao::new(
            connection,
        )?))),
        Kind::Openziti => Ok(Arc::new(PolledDriver::new(openziti::Openziti::new(
            connection,
        )?))),
        Kind::Etcd => Ok(Arc::new(PolledDriver::new(etcd::Etcd::new(connection)?))),
        Kind::Raftadmin => Ok(Arc::new(raftadmin::Raftadmin::new(connection)?)),
    }
}
