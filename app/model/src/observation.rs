//! The result of one poll, node by node: which nodes answered, and what they report about
//! themselves and others.
//!
//! A partly failed cluster is data here, never an error.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{
    Capability, DiscoveredNode, Kind, LeadingNode, MemberId, Membership, Revision, Term, Timestamp,
};

/// One poll of a cluster.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Observation {
    /// The detected kind (only a poll distinguishes OpenBao from Vault).
    pub kind: Kind,
    /// The program, if the kind does not imply it: `openraft` behind an agent.
    pub program: Option<String>,
    pub version: Option<String>,
    /// When the poll ended.
    pub taken_at: Timestamp,
    /// The membership from the best source: the leader, else the voter with the highest term and
    /// index, else the cached one.
    pub membership: Option<Membership>,
    /// True if no node reported the membership in this poll, so that it is cached.
    pub membership_remembered: bool,
    /// One report for each polled member, and for any other node that answered.
    pub nodes: Vec<NodeReport>,
    /// What the node that claims to lead reports about the others.
    pub progress: BTreeMap<MemberId, Progress>,
    /// Facts about the backend that are not part of a node's state.
    pub notes: Vec<Note>,
    pub capabilities: Vec<Capability>,
}

impl Observation {
    /// What a decision about this cluster is based on: the membership, or the ID of a cluster that has
    /// replaced it.
    #[must_use]
    pub fn revision(&self) -> Option<Revision> {
        let replacement = self.notes.iter().find_map(|note| match note {
            Note::ClusterReplaced { cluster_id, .. } => Some(Revision(cluster_id.clone())),
            _ => None,
        });
        replacement.or_else(|| Some(self.membership.as_ref()?.revision.clone()))
    }

    /// After how many milliseconds the backend may remove a member that stays away.
    #[must_use]
    pub fn removes_after_ms(&self) -> Option<u64> {
        self.notes.iter().find_map(|note| match note {
            Note::RemovesSilentMembers { after_ms } => Some(*after_ms),
            _ => None,
        })
    }

    /// The older minor version that can read the members' data.
    #[must_use]
    pub fn downgrade_to(&self) -> Option<String> {
        self.notes.iter().find_map(|note| match note {
            Note::DowngradeEnabled {
                version,
                is_ready: true,
            } => Some(version.clone()),
            _ => None,
        })
    }

    /// Of the nodes that report anything about theirs.
    #[must_use]
    pub fn setups(&self) -> BTreeMap<MemberId, MemberSetup> {
        self.nodes
            .iter()
            .filter_map(|node| Some((&node.id, &node.says.as_ref()?.setup)))
            .filter(|(_, setup)| **setup != MemberSetup::default())
            .map(|(id, setup)| (id.clone(), setup.clone()))
            .collect()
    }

    /// The longest election timeout that a member reports, or 0. A wrong report counts for a minute at most.
    pub fn election_timeout_ms(&self) -> u64 {
        let reported = self
            .nodes
            .iter()
            .filter_map(|node| node.says.as_ref()?.election_timeout_ms);
        reported.max().unwrap_or(0).min(60_000)
    }

    /// Adds the last known membership to a poll of a driver that has none, for example after a restart.
    /// Such a driver names nodes by their address; they get the ID of the member that was there.
    pub fn use_remembered(&mut self, membership: Membership) {
        for member in &membership.members {
            let address = &member.api_address;
            let at_address = membership.members.iter();
            let is_unique = at_address
                .filter(|other| other.api_address == *address)
                .count()
                == 1;
            if !is_unique || self.nodes.iter().any(|node| node.id == member.id) {
                continue;
            }
            let mut nodes = self.nodes.iter_mut();
            if let Some(node) = nodes.find(|node| Some(&node.id.0) == address.as_ref()) {
                node.id = member.id.clone();
            }
        }
        self.membership = Some(membership);
        self.membership_remembered = true;
    }
}

/// The answer of one node in one poll.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NodeReport {
    pub id: MemberId,
    /// The polled address; `None` if it is unknown.
    pub asked: Option<String>,
    pub answer: Answer,
    pub response: ResponseDetails,
    /// When the answer arrived or the wait for it ended.
    pub at: Timestamp,
    pub says: Option<SelfReport>,
}

impl NodeReport {
    /// The node itself answered, even if only "sealed" or "access denied".
    #[must_use]
    pub const fn has_responded(&self) -> bool {
        matches!(
            self.answer,
            Answer::Answered | Answer::Sealed | Answer::NotStarted | Answer::Denied(_)
        )
    }

    /// Its Raft certainly does not run. A timeout does not prove that.
    #[must_use]
    pub fn is_down(&self) -> bool {
        self.answer == Answer::Sealed || self.response.status == Some(ResponseStatus::Refused)
    }

    /// A rate limit hides its status.
    #[must_use]
    pub fn is_rate_limited(&self) -> bool {
        !self.answered() && self.response.status == Some(ResponseStatus::RateLimited)
    }

    /// It answered and takes part.
    #[must_use]
    pub fn answered(&self) -> bool {
        self.answer == Answer::Answered
    }
}

/// How a node answered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "answer", content = "why")]
pub enum Answer {
    Answered,
    /// It runs sealed, and takes no part until it is unsealed.
    Sealed,
    /// It runs, but was never initialised or started as a member.
    NotStarted,
    /// No answer: refused, unreachable or timed out. The text has the reason.
    Silent(String),
    /// An invalid answer: not JSON, too large, wrong shape, an untrusted certificate, a redirect
    /// elsewhere.
    #[serde(rename = "misread")]
    InvalidResponse(String),
    /// It denied access (401, 403).
    Denied(String),
    /// Its address is unknown, so it was not polled.
    NotAsked,
}

impl Answer {
    /// How the node responds, as far as the answer determines it.
    #[must_use]
    pub const fn response_status(&self) -> Option<ResponseStatus> {
        match self {
            Self::Answered => Some(ResponseStatus::Ok),
            Self::Sealed => Some(ResponseStatus::Sealed),
            Self::Denied(_) => Some(ResponseStatus::Unauthorized),
            Self::NotStarted | Self::Silent(_) | Self::InvalidResponse(_) | Self::NotAsked => None,
        }
    }
}

/// What a node reports about itself.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct SelfReport {
    pub claims_leadership: bool,
    /// Age of its newest evidence that a majority follows it, if it reports one.
    pub quorum_evidence_ms: Option<u64>,
    /// The maximum age of such evidence: the backend's election timeout.
    pub election_timeout_ms: Option<u64>,
    /// The leader it names (itself, when it leads).
    pub names_leader: Option<MemberId>,
    pub term: Option<Term>,
    pub last_index: Option<u64>,
    pub commit_index: Option<u64>,
    pub applied_index: Option<u64>,
    /// Whether it is a voter in its own configuration; `None` if it does not report that.
    pub voter_by_own_account: Option<bool>,
    /// The revision of its own copy of the membership.
    pub revision: Option<Revision>,
    /// Identifies the process or its data: changes when either is replaced.
    pub instance: Option<String>,
    /// It answers but reports that it cannot continue (a stopped Raft core).
    pub fault: Option<String>,
    pub version: Option<String>,
    /// The Raft address that the process itself announces; `None` if it announces none.
    pub raft_address: Option<String>,
    pub store: Option<StoreSize>,
    /// How long a write to its disk takes, if most recent ones were slow.
    pub slow_disk_ms: Option<u64>,
    /// The mean time of its newest writes to disk, in microseconds; `None` without any.
    pub disk_sync_us: Option<u64>,
    /// A number that is equal on all members with the same applied index, unless their data differs
    /// (etcd: the revision).
    pub data_revision: Option<u64>,
    /// The running members to which it cannot open a connection; `None` if it does not report that.
    pub cannot_reach: Option<Vec<MemberId>>,
    /// Its product, where one API has several.
    pub product: Option<Kind>,
    /// The program and its arguments for offline recovery on its machine; empty if it publishes none.
    #[serde(default)]
    pub recovery_command: Vec<String>,
    #[serde(default)]
    pub setup: MemberSetup,
}

/// How an etcd member is set up, as far as upgrades and recoveries depend on it. `None` is unknown.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberSetup {
    /// Also unknown while the v2 API is off, because the data stays.
    pub v2_store: Option<V2Store>,
    pub has_authentication: Option<bool>,
    /// The names of those on its command line.
    pub experimental_flags: Option<Vec<String>>,
}

/// The store behind etcd's v2 API. A member keeps it outside its database, so no snapshot contains it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum V2Store {
    HasData,
    /// The v2 API is on, and lists no keys.
    Empty,
    /// The member's version keeps no data of clients there.
    Removed,
}

/// The size of a member's store, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct StoreSize {
    /// On disk, with the space that only defragmenting frees.
    pub bytes: u64,
    pub bytes_in_use: u64,
    /// The member rejects writes above this size.
    pub quota_bytes: u64,
}

/// The size of the largest request that etcd accepts by default, in bytes.
const LARGEST_REQUEST_BYTES: u64 = 1_500_000;

impl StoreSize {
    /// Whether the member may reject the next request.
    #[must_use]
    pub fn is_full(&self) -> bool {
        let reserve = LARGEST_REQUEST_BYTES.min(self.quota_bytes / 10);
        self.quota_bytes > 0 && self.bytes.saturating_add(reserve) >= self.quota_bytes
    }

    /// The size with the space that only defragmenting frees, in percent of the quota; `None`
    /// without a quota.
    #[must_use]
    pub fn percent(&self) -> Option<u64> {
        percent(self.bytes, self.quota_bytes)
    }

    /// The size after defragmenting, in percent of the quota.
    #[must_use]
    pub fn percent_in_use(&self) -> Option<u64> {
        percent(self.bytes_in_use, self.quota_bytes)
    }
}

fn percent(bytes: u64, quota_bytes: u64) -> Option<u64> {
    bytes.saturating_mul(100).checked_div(quota_bytes)
}

/// What the leader reports about one member; if it reports nothing, the member's own report of its
/// contact with the leader.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Progress {
    pub last_index: Option<u64>,
    pub last_contact_ms: Option<u64>,
    /// The backend's own health report, if it has one.
    pub healthy: Option<bool>,
    /// The leader itself reports that it has lost contact with the member. False if that is unknown.
    #[serde(default)]
    pub is_lost: bool,
}

/// A fact from the driver that may become an issue.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "note")]
pub enum Note {
    /// Polled by plain HTTP beyond loopback.
    PlainHttp { address: String },
    /// The program does not authenticate clients: anyone who reaches it can change or stop it.
    NoAuthentication,
    /// Not in the membership, but still running.
    RemovedStillRunning { member: MemberId, address: String },
    /// Something runs at the Raft address of a new member, and has not joined.
    NotJoined {
        member: MemberId,
        cause: JoinObstacle,
    },
    /// Too few voters respond to Quorate, but a majority has just confirmed a read through this member.
    QuorumConfirmed { member: MemberId },
    /// The cluster accepts members of this older minor version.
    DowngradeEnabled {
        version: String,
        /// The members have converted their data.
        is_ready: bool,
    },
    /// These nodes have a different membership than the leader.
    ViewsDiffer { members: Vec<MemberId> },
    /// The backend reports itself as unhealthy although there is no other problem.
    BackendUnhealthy { text: String },
    /// Autopilot reports these nodes as unhealthy. Its list may still contain removed members.
    UnhealthyMembers {
        members: Vec<MemberId>,
        /// Those of them whose log is the only reason.
        trailing: Vec<MemberId>,
    },
    /// A permission that Quorate's own credential lacks.
    MissingPermission { what: String },
    /// Quorate's own credential expires.
    CredentialExpires { at: Timestamp },
    /// A credential that was valid is not accepted any more. `why` ends a sentence.
    CredentialEnded { why: String },
    /// A file with a credential or a certificate cannot be used. `why` ends a sentence.
    CredentialUnreadable {
        why: String,
        /// Whether its earlier content is still in use. Otherwise no member was asked.
        has_earlier: bool,
    },
    /// Quorate gets no new token from the auth method at `mount`.
    LoginFailed {
        mount: String,
        /// Ends a sentence, without its full stop.
        why: String,
        hint: String,
        /// The end of the present token; `None` without a valid one.
        token_expires: Option<Timestamp>,
    },
    /// Quorate's own client certificate expires.
    ClientCertificateExpires { at: Timestamp },
    /// The backend removes this member by itself at this time, unless it returns.
    RemovalScheduled { member: MemberId, at: Timestamp },
    /// The backend may remove a member by itself that stays away this long, in milliseconds.
    RemovesSilentMembers { after_ms: u64 },
    /// The leader cannot use the key service of its seal, which has this type.
    SealUnusable {
        seal: String,
        /// The trial snapshot has stalled, which an overloaded leader also causes.
        has_timed_out: bool,
    },
    /// The test of the seal was denied, or has failed for another reason.
    SealUntested,
    /// A member stays sealed after a restart until people enter their keys.
    ManualUnseal,
    /// The member was started with an option that removes all other members at each start.
    ForcesNewCluster { member: MemberId },
    /// The seeds belong to different clusters.
    TwoClusters { addresses: Vec<String> },
    /// Different nodes claim to lead, in this cluster or another.
    SeveralLeaders { leaders: Vec<LeadingNode> },
    /// A node responds where a voter was before a forced recovery.
    FormerVoter {
        address: String,
        /// False if it is empty or belongs to another cluster. `None` if it is sealed: an empty
        /// node that has joined and waits for its keys responds exactly like one with data.
        has_data: Option<bool>,
    },
    /// All nodes that answer belong to another cluster than before.
    ClusterReplaced {
        /// The ID of the new cluster.
        cluster_id: String,
        /// Where it answers.
        addresses: Vec<String>,
    },
    /// The program has raised an alarm, named as the program names it (etcd: `NOSPACE`, `CORRUPT`).
    Alarm {
        /// `None` if the alarm names no member.
        member: Option<MemberId>,
        alarm: String,
    },
    /// An error or a status of a member that the driver cannot classify. Members with the same `text`
    /// are one issue, and the cluster is not `ok`.
    BackendError {
        /// `None` if it is about the whole cluster.
        member: Option<MemberId>,
        /// The backend's own words, cut to a safe length.
        text: String,
    },
    /// Evidence that this installation does not offer and that `ok` does not need. Previews name it.
    EvidenceMissing {
        /// What is unknown: "when the leader last reached each member".
        what: String,
        /// Ends a sentence, without its full stop.
        why: String,
    },
    /// DNS or a catalogue among the seeds returned no member addresses.
    SourceFailed {
        /// As configured.
        source: String,
        /// Ends a sentence, without its full stop.
        why: String,
        hint: String,
        /// The number of addresses from its last valid answer that stay in use.
        kept: u64,
    },
    /// No seed leads to a member. The members respond at these addresses.
    SeedsOutdated { addresses: Vec<String> },
    /// What DNS or a catalogue among the seeds lists now, members included.
    Discovered { nodes: Vec<DiscoveredNode> },
    /// An answer had the wrong shape or size.
    InvalidResponse { address: String, why: String },
    /// Listed as a learner, but possibly only connected and not a member.
    MaybeNoMember { member: MemberId },
    /// A change of its role, carried out as remove and add, stopped in between.
    LeftOutside {
        member: MemberId,
        /// The address for adding it again.
        address: String,
    },
}

/// What the Raft address of a new member shows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum JoinObstacle {
    OtherCluster,
    /// Its certificate is valid only for these names.
    WrongCertificate(Vec<String>),
    /// Only one of the address and the port has TLS.
    WrongScheme,
    /// A process responds, and shows no fault.
    Unknown,
}

/// How the API of a member responds to Quorate. A member that refuses Quorate's credential may still replicate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum ResponseStatus {
    Ok,
    /// No connection: refused, unreachable, or an unknown host name.
    Refused,
    Timeout,
    /// No TLS connection: an untrusted or expired certificate, or only one side uses TLS.
    Tls,
    /// It accepts no request with Quorate's credential, or the credential lacks a permission.
    Unauthorized,
    /// The credential was valid before and has expired, is used up or was revoked.
    CredentialEnded,
    /// It runs and rejects all requests, for example because it cannot write its audit log.
    NotServing,
    /// It, or a proxy in front of it, rejects requests because Quorate sends too many.
    RateLimited,
    Sealed,
    /// It forwards requests to the leader, so only its own status is known.
    Forwards,
    /// Another node responds at its address, for example behind a load balancer.
    OtherNode,
}

/// What is known from the responses of a node, whatever their content.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResponseDetails {
    /// `None` if it was not polled, or if something else than a member's API responds.
    pub status: Option<ResponseStatus>,
    /// Why it serves no requests although it reports its own status. Ends a sentence, without its
    /// full stop.
    pub restriction: Option<String>,
    /// The end of its TLS certificate.
    pub certificate_expires: Option<Timestamp>,
    /// The end of the TLS certificate at its Raft address.
    pub peer_certificate_expires: Option<Timestamp>,
    /// A rate limit has rejected requests recently. Stays set while the next quota is being used up.
    #[serde(default)]
    pub was_rate_limited: bool,
    /// Its clock minus Quorate's, in milliseconds, accurate to about a second.
    pub clock_offset_ms: Option<i64>,
    /// `None` unless it is sealed and has reported what it waits for.
    pub unseal: Option<Unseal>,
    /// The version of a sealed node, which has no other report.
    pub sealed_version: Option<String>,
    pub blockage: Option<Blockage>,
}

/// Why requests wait at a node whose Raft runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Blockage {
    Defragmentation,
    Unknown,
}

/// What a sealed node waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum Unseal {
    Keys(UnsealProgress),
    /// Its seal was changed, and it needs the keys of the former one.
    Migration,
    /// It gets its key from a service or a file, so keys from people do not help.
    Automatic,
}

/// How many keys a sealed node has received.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct UnsealProgress {
    pub entered: u32,
    pub needed: u32,
}

impl ResponseDetails {
    #[must_use]
    pub fn new(status: ResponseStatus) -> Self {
        Self {
            status: Some(status),
            ..Self::default()
        }
    }
}
