//! The trait [`Driver`], through which Quorate polls and changes a cluster of any backend.
//!
//! A driver collects facts and applies single steps. It never decides whether a step is safe, never
//! repeats a change that may have been made, and returns [`Applied::Unknown`] if it cannot know
//! whether a change was made. A cluster with failed members is an [`Observation`], not an error.

mod addresses;
mod lock;

use std::{
    path::{Path, PathBuf},
    sync::{Arc, RwLock},
    time::Duration,
};

pub use addresses::{MemberAddresses, NameResolver, parse_origin};
use async_trait::async_trait;
pub use lock::{LOCK_TTL, LockError, LockReading};
use quorate_domain::{groups::GroupTable, health::Lineage};
use quorate_model::{
    LockRecord, MemberId, NodeProbe, Observation, PortState, Step, Timestamp, TrafficReport,
};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::sync::watch;
use url::Url;

/// Access to one cluster.
///
/// No method has a default: a driver that forgets one would silently drop a fact that a safety check needs.
#[async_trait]
pub trait Driver: Send + Sync {
    /// Polls all members once, concurrently. Each call has a timeout, and the whole poll ends by
    /// `deadline`. Reads more than `depth` requires if a member reports something new, or if the
    /// backend has no cheaper calls.
    async fn poll(&self, depth: Depth, context: &PollContext, deadline: Duration) -> Observation;

    /// Applies one step by sending one change. Sends another only if the backend has certainly not
    /// begun the first.
    async fn apply(&self, step: &Step, target: &SnapshotTarget) -> Applied;

    /// The `members` to which the leader has replicated since this call began. Waits for them until
    /// `deadline`, or for up to 30 s where only the backend's own timeouts can show a cut.
    /// Called after the change that depends on them is recorded and before it is sent.
    /// `None` if the backend checks this itself for each change.
    async fn confirm_replication(
        &self,
        members: &[MemberId],
        writes: Writes,
        deadline: Duration,
    ) -> Option<Vec<MemberId>>;

    /// Reads the lock from the leader. Polls do not call this.
    async fn read_lock(&self) -> Result<LockReading, LockError>;

    /// Replaces the lock, or deletes it, unless it has changed since `last`.
    async fn write_lock(
        &self,
        last: &LockReading,
        record: Option<&LockRecord>,
    ) -> Result<(), LockError>;

    /// Tests what a restart depends on and polls do not show. Returns whether the next poll may have news
    /// because of it. The test goes on if the caller stops waiting.
    async fn test_restart(&self, test: RestartTest) -> bool;

    /// Identifies the running process of `member`, as that member itself reports it now. `None` if it
    /// does not respond, or reports nothing of the kind. Polls do not call this.
    async fn instance(&self, member: &MemberId, deadline: Duration) -> Option<String>;

    /// What the metrics of each member report now, with `deadline` for each. Leaves out members that
    /// report none. Polls do not call this.
    async fn traffic(&self, deadline: Duration) -> Vec<(MemberId, TrafficReport)>;

    /// Whether a TCP connection to `address` succeeds: a URL, `host:port` or `tls:host:port`. Names
    /// are resolved, and addresses refused, as for members.
    async fn is_listening(&self, address: &str, deadline: Duration) -> bool;

    /// Like [`Driver::is_listening`], and distinguishes a stopped member from a host that is away. `None` if
    /// no connection could be tried, for example because the name does not resolve.
    async fn port_state(&self, address: &str, deadline: Duration) -> Option<PortState>;

    /// What the node at `api_address` reports now, whichever cluster it belongs to. Addresses are refused
    /// as for members, and a node that is no member gets no credential. Polls do not call this, and it changes nothing
    /// that they remember.
    async fn probe(&self, api_address: &str, deadline: Duration) -> NodeProbe;

    /// Lets the future members of a running recovery get the credential for a minute.
    fn admit(&self, nodes: &RecoveryNodes);

    /// For a member of a running recovery only: if it leads the polled cluster and rejects Quorate's token,
    /// sends it the credentials for a new one.
    async fn log_in_at(&self, api_address: &str, deadline: Duration);

    /// When Quorate's credential was created, by the cluster's clock, if a poll has read that. A snapshot
    /// from before does not contain it.
    fn credential_created_at(&self) -> Option<Timestamp>;

    /// The ID of the polled cluster, once a member has reported one.
    fn cluster_id(&self) -> Option<String>;

    /// Changes whenever the backend has sent an event, so that the next poll can start immediately.
    fn pushes(&self) -> Option<watch::Receiver<u64>>;

    /// The groups of a program with many Raft groups, updated by [`Driver::poll`]; `None` for
    /// all others.
    fn groups(&self) -> Option<Arc<RwLock<GroupTable>>>;

    /// A driver for one group of such a program, whether or not the group exists.
    fn group(&self, group: &str) -> Option<Arc<dyn Driver>>;

    /// Tests what polls do not show: each seed on its own, and whether the credential allows changes.
    /// One entry for each result. `quorate check` adds the issues of polls.
    async fn diagnose(&self, context: &PollContext) -> Vec<Diagnosis>;
}

impl dyn Driver + '_ {
    /// A complete poll for a caller that keeps no lineage, such as a test. It finds no former voters.
    pub async fn observe(&self, deadline: Duration) -> Observation {
        self.poll(Depth::Complete, &PollContext::default(), deadline)
            .await
    }
}

/// What the caller of a poll knows about the cluster, also from before a restart of Quorate.
#[derive(Clone, Debug, Default)]
pub struct PollContext {
    /// A driver that knows no cluster ID yet takes it from here, and it polls the former voters too.
    pub lineage: Lineage,
    /// Where members last responded. A driver takes them from its first poll, and uses each until the
    /// cluster reports another.
    pub addresses: MemberAddresses,
    /// The seeds, with the addresses that DNS and catalogs return now. `None` keeps the present ones.
    pub seeds: Option<Vec<Url>>,
    /// Polled in addition to the seeds until the members are known. `None` keeps the present ones.
    pub fallback: Option<Vec<Url>>,
}

/// The nodes that will be the members after a recovery.
#[derive(Clone, Debug, Default)]
pub struct RecoveryNodes {
    /// Their API addresses.
    pub addresses: Vec<String>,
    /// The IDs that their cluster may have, next to that of the polled one.
    pub cluster_ids: Vec<String>,
}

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

/// Whether [`Driver::confirm_replication`] may add an entry to the cluster's log. A proof without one can be slower.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Writes {
    Allowed,
    Forbidden,
}

/// What [`Driver::test_restart`] is for.
#[derive(Clone, Debug)]
pub enum RestartTest {
    /// A list of many clusters, which may stay open. Only tests that do not load the cluster.
    Overview,
    /// An answer that reserves nothing. An earlier result of this age is enough.
    Preview { max_age: Duration },
    /// These members are about to stop.
    Grant { members: Vec<MemberId> },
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
    pub member: Option<MemberId>,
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
    #[must_use]
    pub fn of_seed(self, seed: impl Into<String>) -> Self {
        Self {
            seed: Some(seed.into()),
            ..self
        }
    }
}

/// Members that follow the only node that claims leadership. This proves only that they have heard
/// from it within the time after which they give up a leader.
#[must_use]
pub fn following(observation: &Observation) -> Vec<MemberId> {
    let leads = |id: &MemberId| {
        observation.nodes.iter().any(|node| {
            let status = node.says.as_ref();
            node.id == *id && status.is_some_and(|status| status.claims_leadership)
        })
    };
    let follows = observation.nodes.iter().filter(|node| {
        let status = node.says.as_ref();
        let named = status.and_then(|status| status.names_leader.as_ref());
        node.answered() && named.is_some_and(leads)
    });
    follows.map(|node| node.id.clone()).collect()
}
