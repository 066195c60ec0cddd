//! Polls programs with many Raft groups. Each host reports only what changed since the last poll,
//! so the cost of a poll depends on the changes, not on the number of groups. Everything is read
//! from time to time, because a new log index does not change the revision.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock, RwLockWriteGuard},
    time::Duration,
};

use futures::{StreamExt, future::join_all, stream::FuturesUnordered};
use quorate_domain::groups::{GroupTable, Host};
use quorate_limits::Limit;
use quorate_model::{
    Answer, Capability, Kind, MemberId, NodeReport, Note, Observation, SelfReport, Timestamp,
};
use tokio::time::Instant;
use url::Url;

use super::{
    Agent,
    answers::Identity,
    download::Source,
    group_list::fetch_groups,
    probe::{GROUP, NodeResponse},
};
use crate::{
    clock,
    common::{notes::client_certificate, replacement::Replacement},
    http::{address_of, origin, plain_http},
};

mod host_discovery;
mod host_response;

/// How often everything is read.
const READ_ALL_EVERY: Duration = Duration::from_secs(30);
/// How often a program with one group is checked for more groups.
const CHECK_GROUPS_EVERY: Duration = Duration::from_secs(60);

/// What the driver remembers of a program with many groups.
pub(super) struct MultiGroup {
    fleet: Arc<RwLock<GroupTable>>,
    state: Mutex<MultiGroupState>,
}

#[derive(Default)]
struct MultiGroupState {
    /// Whether the program has many groups. Never becomes false again.
    has_many_groups: bool,
    checked_at: Option<Instant>,
    full_at: Option<Instant>,
    /// Addresses of hosts, as memberships report them.
    host_addresses: BTreeSet<Url>,
    hosts: BTreeMap<Url, KnownHost>,
    /// Hosts at whose address another one has answered in this poll.
    displaced: BTreeMap<String, Url>,
    /// How many more times to search while a host has not answered at a reported address.
    searches_left: u8,
    /// Addresses where nodes of another cluster answer, with its ID.
    foreign: BTreeMap<Url, String>,
    /// Addresses that report more than Quorate reads, with the limit they exceed.
    refused: BTreeMap<String, &'static Limit>,
    about: Option<Identity>,
    /// The last identity at each address that published a recovery command.
    recoverable: BTreeMap<Url, Identity>,
}

/// What is known about the host at an address.
#[derive(Clone, Default)]
struct KnownHost {
    member: Option<String>,
    /// The revision to continue from in the next poll.
    revision: Option<String>,
    /// The same host also answers at another address, which is used instead.
    alias: bool,
    /// The last call failed.
    silent: bool,
}

impl MultiGroup {
    pub fn new(lag_warn: u64) -> Self {
        Self {
            fleet: Arc::new(RwLock::new(GroupTable::new(lag_warn))),
            state: Mutex::default(),
        }
    }

    pub fn has_many_groups(&self) -> bool {
        self.state().has_many_groups
    }

    /// The groups; `None` for a program with one group.
    pub fn fleet(&self) -> Option<Arc<RwLock<GroupTable>>> {
        self.has_many_groups().then(|| Arc::clone(&self.fleet))
    }

    /// All addresses where hosts were found.
    pub fn host_addresses(&self) -> BTreeSet<Url> {
        self.state().host_addresses.clone()
    }

    /// The address of a host.
    pub fn url_of(&self, host: &MemberId) -> Option<Url> {
        let fleet = self.write();
        let found = fleet.hosts().find(|it| &*it.id == host.as_str())?;
        origin(&found.address).ok()
    }

    pub fn capabilities(&self) -> Vec<Capability> {
        let state = self.state();
        let about = state.about.as_ref();
        about.map(Identity::capabilities).unwrap_or_default()
    }

    /// The hosts that together have all groups.
    ///
    /// # Errors
    /// Why there are none, as a sentence.
    pub fn snapshot_sources(&self) -> Result<Vec<Source>, String> {
        let fleet = self.write();
        let sources = fleet.snapshot_sources().map_err(|group| {
            format!("No snapshot was saved: no host that responds runs the group {group}.")
        })?;
        let source = |(host, groups): (&Host, Vec<String>)| -> Result<Source, String> {
            Ok(Source {
                member: MemberId::from(host.id.as_ref()),
                url: origin(&host.address).map_err(|why| why.to_string())?,
                groups,
            })
        };
        sources.into_iter().map(source).collect()
    }

    /// Forgets all hosts and groups, to continue with another cluster.
    pub fn forget(&self) {
        let has_many_groups = self.has_many_groups();
        *self.state() = MultiGroupState {
            has_many_groups,
            ..MultiGroupState::default()
        };
        self.write().clear();
    }

    fn state(&self) -> MutexGuard<'_, MultiGroupState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn write(&self) -> RwLockWriteGuard<'_, GroupTable> {
        self.fleet.write().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether the program has many groups. Checked rarely, because most programs never do.
    pub async fn probe(&self, agent: &Agent, wait: Duration) -> bool {
        let lately = self
            .state()
            .checked_at
            .is_some_and(|at| at.elapsed() < CHECK_GROUPS_EVERY);
        if self.has_many_groups() || lately {
            return self.has_many_groups();
        }
        let urls = agent.memory().addresses();
        let token = agent.connection.token.as_ref();
        let queries = urls.iter().map(|url| async {
            let wait = agent.timeouts.outside_poll(url, wait);
            let reported = fetch_groups(&agent.client, token, url, None, wait)
                .await
                .ok()?;
            Some(reported.has_many(GROUP))
        });
        let reported: Vec<bool> = join_all(queries).await.into_iter().flatten().collect();
        let mut state = self.state();
        if !reported.is_empty() {
            state.checked_at = Some(Instant::now());
            state.has_many_groups = reported.contains(&true);
        }
        state.has_many_groups
    }

    /// Polls all hosts once.
    pub async fn observe(&self, agent: &Agent, deadline: Duration) -> Observation {
        let end = Instant::now() + deadline;
        let full = self.begin();
        let mut polled = BTreeSet::new();
        for _ in 0..2 {
            let new: Vec<Url> = self.addresses(agent).difference(&polled).cloned().collect();
            if new.is_empty() {
                break;
            }
            let left = end.saturating_duration_since(Instant::now());
            let wait = agent.connection.status_timeout.min(left);
            let reading = new.iter().map(|url| self.read(agent, url, wait, full));
            let mut reading: FuturesUnordered<_> = reading.collect();
            // One response at a time: all lists together could need too much memory.
            while let Some(response) = reading.next().await {
                self.handle_response(agent, response);
            }
            drop(reading);
            polled.extend(new);
            let left = end.saturating_duration_since(Instant::now());
            self.discover(agent, wait.min(left), full).await;
        }
        let now = clock::now();
        self.record_displaced(now);
        self.write().settle(full, now);
        agent.followers.follow(self.answering());
        let replacement = self.replacement(agent);
        let mut observation = self.observation(&polled, &replacement, now);
        agent.memory().replacement = replacement;
        observation.nodes = self.hosts(agent, now);
        let notes = &mut observation.notes;
        notes.extend(client_certificate(agent.client.connections()));
        observation
    }

    fn replacement(&self, agent: &Agent) -> Replacement {
        let may_be_own = |host: &Host| host.answers() || matches!(host.answer, Answer::Denied(_));
        if self.write().hosts().any(may_be_own) {
            return Replacement::default();
        }
        let foreign = self.state().foreign.clone().into_iter().map(|(url, id)| {
            let mut response: NodeResponse = NodeResponse::new(url, None, Answer::Answered);
            response.cluster_id = Some(id);
            response
        });
        let foreign: Vec<_> = foreign.collect();
        Replacement::detect(agent.memory().cluster_id.as_deref(), &foreign)
    }

    /// A report for each host. Its replicas are reported by group.
    fn hosts(&self, agent: &Agent, now: Timestamp) -> Vec<NodeReport> {
        let mut own_reports = self.own_reports();
        let fleet = self.write();
        let report = |host: &Host| {
            let url = origin(&host.address).ok()?;
            let mut response: NodeResponse =
                NodeResponse::new(url.clone(), None, host.answer.clone());
            response.add_server_facts(agent.client.connections().server_facts(&url));
            Some(NodeReport {
                id: MemberId::from(host.id.as_ref()),
                asked: Some(host.address.clone()),
                answer: host.answer.clone(),
                response: response.response_details(),
                at: host.heard_at.unwrap_or(now),
                says: own_reports.remove(&*host.id).filter(|_| host.answers()),
            })
        };
        fleet.hosts().filter_map(report).collect()
    }

    /// What hosts report about themselves that depends on no group, by their names.
    fn own_reports(&self) -> BTreeMap<String, SelfReport> {
        let report = |identity: &Identity| {
            let report = SelfReport {
                recovery_command: identity.recovery_command.clone(),
                raft_address: identity.raft_address.clone(),
                version: identity.program.clone(),
                ..SelfReport::default()
            };
            (identity.member.clone(), report)
        };
        self.state().recoverable.values().map(report).collect()
    }

    /// Starts a poll. Returns whether it reads everything.
    fn begin(&self) -> bool {
        let mut state = self.state();
        let full = state
            .full_at
            .is_none_or(|at| at.elapsed() >= READ_ALL_EVERY);
        if state.full_at.is_none() {
            state.search_again();
        }
        if full {
            state.full_at = Some(Instant::now());
            state.refused.clear();
            for known in state.hosts.values_mut() {
                known.alias = false;
            }
        }
        full
    }

    fn addresses(&self, agent: &Agent) -> BTreeSet<Url> {
        let seeds = agent.memory().addresses();
        let state = self.state();
        let all = seeds
            .into_iter()
            .chain(state.host_addresses.iter().cloned());
        all.filter(|url| state.hosts.get(url).is_none_or(|known| !known.alias))
            .collect()
    }

    fn answering(&self) -> BTreeSet<Url> {
        let state = self.state();
        let known = state
            .hosts
            .iter()
            .filter(|(_, it)| it.member.is_some() && !it.alias);
        known.map(|(url, _)| url.clone()).collect()
    }

    fn observation(
        &self,
        polled: &BTreeSet<Url>,
        replacement: &Replacement,
        now: Timestamp,
    ) -> Observation {
        let state = self.state();
        let mut notes: Vec<Note> = polled.iter().filter_map(plain_http).collect();
        notes.extend(replacement.note().or_else(|| {
            let addresses: Vec<String> = state.foreign.keys().map(address_of).collect();
            (!addresses.is_empty()).then_some(Note::TwoClusters { addresses })
        }));
        notes.extend(
            state
                .refused
                .iter()
                .map(|(address, limit)| Note::InvalidResponse {
                    address: address.clone(),
                    why: format!(
                        "the program has more than {} {}, which is the limit of Quorate",
                        limit.most, limit.unit
                    ),
                }),
        );
        let about = state.about.as_ref();
        Observation {
            kind: Kind::Agent,
            program: about.map(|identity| identity.implementation.clone()),
            version: about.and_then(|identity| identity.library_version.clone()),
            taken_at: now,
            membership: None,
            membership_remembered: false,
            nodes: Vec::new(),
            progress: BTreeMap::new(),
            notes,
            capabilities: about.map(Identity::capabilities).unwrap_or_default(),
        }
    }
}
