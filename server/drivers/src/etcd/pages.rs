//! The pages that etcd serves by HTTP. They have evidence that its gRPC API lacks, and need no token. A
//! client port may serve none of them, as with `--listen-client-http-urls`.

use std::{
    collections::{BTreeMap, HashMap},
    sync::{Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use quorate_model::Answer;
use serde::Deserialize;
use url::Url;

use super::answers::{Header, Status};
use crate::{
    common::wire_text::{bounded_map, identifier},
    http::{Call, Client, RequestError},
};

/// How long an address without HTTP is left alone. etcd may log each attempt.
const RETRY_AFTER: Duration = Duration::from_secs(30);
/// How often the clock of a member is read.
const CLOCK_EVERY: Duration = Duration::from_secs(60);
/// A clock is judged by several readings, so the first ones follow each other closely.
const FIRST_CLOCK_READINGS: usize = 3;
const FIRST_CLOCK_READINGS_EVERY: Duration = Duration::from_secs(1);

pub(super) struct Pages {
    pub client: Client,
    memory: Mutex<PageMemory>,
}

#[derive(Default)]
struct PageMemory {
    /// Addresses that serve only gRPC: when that was found, and the error.
    without_http: HashMap<Url, (Instant, RequestError)>,
    /// When the clock at each address was last read, and how often so far.
    clocks: HashMap<Url, (Instant, usize)>,
}

impl Pages {
    pub fn new(client: Client) -> Self {
        Self {
            client,
            memory: Mutex::default(),
        }
    }

    /// A read of a page; the last error if `origin` is known to serve no HTTP.
    pub fn get(&self, origin: &Url, path: &str, wait: Duration) -> Result<Call, RequestError> {
        let mut memory = self.memory();
        let without_http = &mut memory.without_http;
        without_http.retain(|_, (found, _)| found.elapsed() < RETRY_AFTER);
        match without_http.get(origin) {
            Some((_, why)) => Err(why.clone()),
            None => Ok(self.client.get(&page(origin, path)).within(wait)),
        }
    }

    pub async fn read_variables(
        &self,
        origin: &Url,
        wait: Duration,
    ) -> Result<Variables, RequestError> {
        let until = Instant::now() + wait;
        let call = self.get(origin, "debug/vars", wait)?;
        match call.json().await {
            // Once, this also happens to a connection that etcd has just closed.
            Err(why) if is_not_http(&why) => {
                let left = until.saturating_duration_since(Instant::now());
                let call = self.get(origin, "debug/vars", left)?;
                call.json().await
            }
            result => result,
        }
    }

    pub async fn is_etcd(&self, origin: &Url, wait: Duration) -> bool {
        let call = self.client.get(&page(origin, "version")).within(wait);
        call.json::<Version>()
            .await
            .is_ok_and(|version| !version.etcdserver.is_empty())
    }

    /// Records that a page failed with `why` while the same address answered by gRPC.
    pub fn record_failure(&self, origin: &Url, why: &RequestError) {
        if is_not_http(why) {
            let mut memory = self.memory();
            let entry = memory.without_http.entry(origin.clone());
            entry.or_insert_with(|| (Instant::now(), why.clone()));
        }
    }

    /// Requests a short page in the background, for the `Date` of the response, which the connections
    /// record. gRPC responses have none.
    pub fn read_clock_if_due(&self, origin: &Url, wait: Duration) {
        if self.start_clock_reading_if_due(origin)
            && let Ok(call) = self.get(origin, "version", wait)
        {
            tokio::spawn(call.send());
        }
    }

    fn start_clock_reading_if_due(&self, origin: &Url) -> bool {
        let mut memory = self.memory();
        let clocks = &mut memory.clocks;
        clocks.retain(|_, (read, _)| read.elapsed() < CLOCK_EVERY * 2);
        let last = clocks.get(origin).copied();
        let is_due = last.is_none_or(|(read, count)| {
            if count < FIRST_CLOCK_READINGS {
                read.elapsed() >= FIRST_CLOCK_READINGS_EVERY
            } else {
                read.elapsed() >= CLOCK_EVERY
            }
        });
        if is_due {
            let count = last.map_or(0, |(_, count)| count).saturating_add(1);
            clocks.insert(origin.clone(), (Instant::now(), count));
        }
        is_due
    }

    /// Never hold the lock across an await.
    fn memory(&self) -> MutexGuard<'_, PageMemory> {
        self.memory.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// `{origin}/{path}`
pub(super) fn page(origin: &Url, path: &str) -> Url {
    let mut url = origin.clone();
    url.set_path(path);
    url
}

/// How a port that serves only gRPC responds to HTTP/1.
const fn is_not_http(why: &RequestError) -> bool {
    matches!(
        why,
        RequestError::Broken | RequestError::NotHttp | RequestError::Handshake(_)
    )
}

/// Whether `why` shows that a running member does not offer the page. A timeout shows nothing.
pub(super) fn is_not_offered(why: &RequestError) -> bool {
    is_not_http(why) || !matches!(why.answer(), Answer::Silent(_))
}

/// `GET /version`
#[derive(Deserialize)]
struct Version {
    etcdserver: String,
}

/// `GET /debug/vars`. Only this variable is read.
#[derive(Clone, Debug, Deserialize)]
pub(super) struct Variables {
    #[serde(rename = "raft.status")]
    pub raft: RaftStatus,
}

#[derive(Clone, Debug, Deserialize)]
pub(super) struct RaftStatus {
    #[serde(deserialize_with = "identifier")]
    pub id: String,
    /// The ID of the leader; 0 without one.
    #[serde(default, deserialize_with = "identifier")]
    pub lead: String,
    #[serde(default)]
    pub term: u64,
    #[serde(default)]
    pub commit: u64,
    #[serde(default)]
    pub applied: u64,
    #[serde(default, rename = "raftState", deserialize_with = "identifier")]
    pub state: String,
    #[serde(default, deserialize_with = "bounded_map")]
    pub progress: BTreeMap<String, FollowerProgress>,
}

impl RaftStatus {
    /// The part of a member's status that needs no token; `None` if the IDs are invalid.
    pub fn to_status(&self) -> Option<Status> {
        let id = |text: &str| u64::from_str_radix(text, 16).ok();
        Some(Status {
            header: Header {
                member_id: id(&self.id).filter(|id| *id != 0)?,
                ..Header::default()
            },
            leader: id(&self.lead)?,
            commit_index: self.commit,
            applied_index: self.applied,
            term: self.term,
            ..Status::default()
        })
    }
}

/// The leader's replication progress for one member. Its `state` is no sign of health: the leader
/// continues to replicate to a frozen member.
#[derive(Clone, Debug, Deserialize)]
pub(super) struct FollowerProgress {
    #[serde(rename = "match")]
    pub matched: u64,
}
