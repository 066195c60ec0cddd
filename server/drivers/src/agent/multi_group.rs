//! Polls programs with many Raft groups. Each host reports only what changed since the last poll,
//! so the cost of a poll depends on the changes, not on the number of groups. Everything is read
//! from time to time, because a new log index does not change the revision.
//!
//! To find hosts, the driver asks for the members of groups that name an unknown
//! host, or that have more members than hosts report.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock, RwLockWriteGuard},
    time::Duration,
};

use futures::{StreamExt, future::join_all, stream::FuturesUnordered};
use quorate_domain::groups::{GroupTable, Host, PollCoverage};
use quorate_driver_api::PollContext;
use quorate_limits::{GROUP_HOSTS, GROUP_REPLICAS, Limit};
use quorate_model::{
    Answer, Capability, Kind, MemberId, NodeReport, Note, Observation, SelfReport, Timestamp,
};
use tokio::time::Instant;
use url::Url;

use super::{
    Agent,
    answers::Identity,
    download::DownloadSource,
    group_list::fetch_groups,
    probe::{GROUP, NodeResponse},
};
use crate::{
    agent::{answers::View, group_list::GroupList, probe, probe::group_url},
    common::{notes::client_certificate, replacement::Replacement},
    http::{RequestError, address_of, may_follow, origin, plain_http},
};

/// How often everything is read.
const READ_ALL_EVERY: Duration = Duration::from_secs(30);
/// How often a program with one group is checked for more groups.
const CHECK_GROUPS_EVERY: Duration = Duration::from_secs(60);

/// What the driver remembers of a program with many groups.
pub(super) struct MultiGroup {
    table: Arc<RwLock<GroupTable>>,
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
    hosts: BTreeMap<Url, HostAtAddress>,
    /// Hosts at whose address another one has answered in this poll.
    displaced: BTreeMap<String, Url>,
    /// How many more times to search while a host has not answered at a reported address.
    searches_left: u8,
    /// Addresses where nodes of another cluster answer, with its ID.
    foreign: BTreeMap<Url, String>,
    /// Addresses that report more than Quorate reads, with the limit they exceed.
    refused: BTreeMap<String, &'static Limit>,
    about: Option<Identity>,
    /// The last identity at each address.
    identities: BTreeMap<Url, Identity>,
}

/// What is known about the host at an address.
#[derive(Clone, Default)]
struct HostAtAddress {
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
            table: Arc::new(RwLock::new(GroupTable::new(lag_warn))),
            state: Mutex::default(),
        }
    }

    pub fn has_many_groups(&self) -> bool {
        self.state().has_many_groups
    }

    /// The groups; `None` for a program with one group.
    pub fn table(&self) -> Option<Arc<RwLock<GroupTable>>> {
        self.has_many_groups().then(|| Arc::clone(&self.table))
    }

    /// All addresses where hosts were found.
    pub fn host_addresses(&self) -> BTreeSet<Url> {
        self.state().host_addresses.clone()
    }

    /// The address of a host.
    pub fn url_of(&self, host: &MemberId) -> Option<Url> {
        let table = self.write();
        let found = table.hosts().find(|known| &*known.id == host.as_str())?;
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
    pub fn snapshot_sources(&self) -> Result<Vec<DownloadSource>, String> {
        let table = self.write();
        let sources = table.snapshot_sources().map_err(|group| {
            format!("No snapshot was saved: no host that responds runs the group {group}.")
        })?;
        let source = |(host, groups): (&Host, Vec<String>)| -> Result<DownloadSource, String> {
            Ok(DownloadSource {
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
        self.table.write().unwrap_or_else(PoisonError::into_inner)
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
    pub async fn observe(
        &self,
        agent: &Agent,
        context: &PollContext,
        deadline: Duration,
    ) -> Observation {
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
        let now = quorate_clock::now();
        self.record_displaced(now);
        self.write().settle(
            if full {
                PollCoverage::Full
            } else {
                PollCoverage::Partial
            },
            now,
        );
        agent.followers.follow(self.answering());
        let replacement = self.replacement(agent);
        let mut observation = self.observation(&polled, &replacement, now);
        agent.memory().replacement = replacement;
        observation.nodes = self.hosts(agent, now);
        let notes = &mut observation.notes;
        let former: Vec<String> = agent
            .memory()
            .address_book
            .former()
            .iter()
            .map(address_of)
            .collect();
        let former: Vec<&str> = former.iter().map(String::as_str).collect();
        if let Some(recovery) = &context.lineage.recovery {
            notes.extend(
                self.write()
                    .former_voter_notes(&former, |group| recovery.covers(group)),
            );
        }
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
        let identities = self.state().identities.clone();
        let table = self.write();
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
                says: host
                    .answers()
                    .then(|| own_report(&identities, &host.id, &url)),
            })
        };
        table.hosts().filter_map(report).collect()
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
            .filter(|(_, known)| known.member.is_some() && !known.alias);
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

/// What the host `name`, which responds at `url`, reports about itself that depends on no group.
fn own_report(identities: &BTreeMap<Url, Identity>, name: &str, url: &Url) -> SelfReport {
    let is_own = |identity: &&Identity| identity.member == name;
    // Another address may still have the instance of an earlier process.
    let instance = identities
        .get(url)
        .filter(is_own)
        .and_then(|identity| identity.instance.clone());
    let recoverable = identities
        .values()
        .filter(is_own)
        .rfind(|identity| !identity.recovery_command.is_empty());
    let mut report = SelfReport {
        instance,
        ..SelfReport::default()
    };
    if let Some(identity) = recoverable {
        report
            .recovery_command
            .clone_from(&identity.recovery_command);
        report.raft_address.clone_from(&identity.raft_address);
        report.version.clone_from(&identity.program);
    }
    report
}

/// The response from one address.
struct HostResponse {
    url: Url,
    at: Timestamp,
    result: Result<(Option<Identity>, String, GroupList), RequestError>,
}

impl MultiGroup {
    /// Reads the groups of the host at `url`: all of them if `full`, otherwise only the changes.
    async fn read(&self, agent: &Agent, url: &Url, most: Duration, full: bool) -> HostResponse {
        let known = self.state().hosts.get(url).cloned().unwrap_or_default();
        let began = std::time::Instant::now();
        let wait = agent.timeouts.for_poll(url, most, began);
        let token = agent.connection.token.as_ref();
        let since = known.revision.as_deref().filter(|_| !full);
        let identity = async {
            match &known.member {
                Some(member) if !full && !known.silent => Ok((None, member.clone())),
                _ => probe::identity(&agent.client, token, url, wait)
                    .await
                    .map(|identity| (Some(identity.clone()), identity.member)),
            }
        };
        let (identity, group_list) = tokio::join!(
            identity,
            fetch_groups(&agent.client, token, url, since, wait)
        );
        // Behind a load balancer, two calls may reach two hosts. The list names its own.
        let identity = identity.map(|(identity, member)| {
            let list = group_list.as_ref().ok();
            let other = list
                .and_then(GroupList::member)
                .filter(|name| *name != member);
            let other = other.filter(|other| {
                list.is_some_and(|list| list.complete) || self.answers_elsewhere(url, other)
            });
            let member = other.map_or(member, str::to_owned);
            (identity, member)
        });
        let result = match (identity, group_list) {
            (Ok((_, member)), Ok(group_list))
                if member.is_empty() || !group_list.is_of(&member) =>
            {
                Err(RequestError::Shape(
                    "it reports no name, or two different ones".to_owned(),
                ))
            }
            (Ok((identity, member)), Ok(group_list)) => Ok((identity, member, group_list)),
            (Err(why), _) | (_, Err(why)) => Err(why),
        };
        agent
            .timeouts
            .record(url, result.is_err() && began.elapsed() >= wait, began);
        HostResponse {
            url: url.clone(),
            at: quorate_clock::now(),
            result,
        }
    }

    fn handle_response(&self, agent: &Agent, response: HostResponse) {
        self.state().foreign.remove(&response.url);
        match response.result {
            Ok((identity, member, group_list)) => {
                if !self.is_own(agent, &response.url, identity) {
                    if self.known_host(&response.url).member.is_some() {
                        let why = RequestError::Shape(
                            "a member of another cluster responds at this address".to_owned(),
                        );
                        self.record_failure(&response.url, response.at, &why);
                    }
                } else if self.has_room(&response.url, &member, &group_list) {
                    self.record_response(&response.url, response.at, &member, group_list);
                } else if group_list.complete && self.known_host(&response.url).member.is_some() {
                    // Otherwise its last report would count as current.
                    let why =
                        RequestError::Shape("it has more groups than Quorate reads".to_owned());
                    self.record_failure(&response.url, response.at, &why);
                }
            }
            Err(RequestError::Withheld(identity)) => {
                let foreign = identity
                    .cluster_id
                    .clone()
                    .map(|id| (response.url.clone(), id));
                self.state().foreign.extend(foreign);
                if self.known_host(&response.url).member.is_some() {
                    self.record_failure(
                        &response.url,
                        response.at,
                        &RequestError::Withheld(identity),
                    );
                }
            }
            Err(_) if self.may_be_gone(agent, &response.url) => {}
            Err(why) => self.record_failure(&response.url, response.at, &why),
        }
    }

    /// Whether the program stays within its limits if this response is added.
    fn has_room(&self, url: &Url, member: &str, group_list: &GroupList) -> bool {
        if !self.has_room_for_host(url, member) {
            return false;
        }
        let replicas = {
            let table = self.write();
            let hosts = table.hosts();
            let counted = hosts.filter(|host| !group_list.complete || host.id.as_ref() != member);
            counted.map(Host::replicas).sum::<usize>()
        };
        let has_room = replicas + group_list.len() <= GROUP_REPLICAS.most_usize();
        if !has_room && group_list.complete {
            self.refuse(url, &GROUP_REPLICAS);
        } else if !has_room {
            // The changed groups may be known already. The next poll reads everything to find out.
            if let Some(known) = self.state().hosts.get_mut(url) {
                known.revision = None;
            }
        }
        has_room
    }

    fn has_room_for_host(&self, url: &Url, name: &str) -> bool {
        let (is_known, hosts) = {
            let table = self.write();
            let is_known = table.hosts().any(|host| host.id.as_ref() == name);
            (is_known, table.hosts().count())
        };
        let has_room = is_known || hosts < GROUP_HOSTS.most_usize();
        if !has_room {
            self.refuse(url, &GROUP_HOSTS);
        }
        has_room
    }

    /// Records that `url` reports more than Quorate reads.
    fn refuse(&self, url: &Url, limit: &'static Limit) {
        limit.count_reached();
        self.state().refused.insert(address_of(url), limit);
    }

    /// Whether `url` is only remembered from before the last restart or recovery, and nothing has
    /// answered there since. Its host may have left long ago, so it does not count as missing.
    fn may_be_gone(&self, agent: &Agent, url: &Url) -> bool {
        let reported = {
            let state = self.state();
            state.host_addresses.contains(url) || state.hosts.contains_key(url)
        };
        let addresses = &agent.memory().address_book;
        !reported && (addresses.is_only_remembered(url) || addresses.former().contains(url))
    }

    /// Without a known cluster ID, the first response decides which program this is.
    fn is_own(&self, agent: &Agent, url: &Url, identity: Option<Identity>) -> bool {
        let Some(identity) = identity else {
            return true;
        };
        if let Some(theirs) = identity.cluster_id.clone() {
            let ours = agent
                .memory()
                .cluster_id
                .get_or_insert(theirs.clone())
                .clone();
            if ours != theirs {
                self.state().foreign.insert(url.clone(), theirs);
                return false;
            }
        }
        let mut state = self.state();
        state.identities.insert(url.clone(), identity.clone());
        state.about = Some(identity);
        true
    }

    fn record_response(&self, url: &Url, at: Timestamp, member: &str, group_list: GroupList) {
        let address = address_of(url);
        let before = self
            .known_host(url)
            .member
            .filter(|before| before != member);
        if let Some(before) = before {
            let mut state = self.state();
            state.displaced.insert(before, url.clone());
            state.search_again();
        }
        self.prefer_reported_address(url, member);
        let alias = self.answers_elsewhere(url, member);
        let revision = Some(group_list.revision.clone()).filter(|_| !alias);
        let known = HostAtAddress {
            member: Some(member.to_owned()),
            revision,
            alias,
            silent: false,
        };
        self.state().hosts.insert(url.clone(), known);
        let mut table = self.write();
        table.rename(&address, member);
        if !alias {
            table.hear(member, &address, at, group_list.news());
        }
    }

    /// Ends a poll. A host is missing if another one has taken its address, and it was found nowhere else.
    fn record_displaced(&self, at: Timestamp) {
        let displaced = std::mem::take(&mut self.state().displaced);
        for (host, url) in displaced {
            if !self.answers_elsewhere(&url, &host) {
                self.try_other_addresses(&host);
                let why =
                    RequestError::Shape("another host now responds at this address".to_owned());
                self.write()
                    .miss(&host, &address_of(&url), at, why.answer());
            }
        }
    }

    /// If the hosts report `url`, it replaces seeds that lead to the same host. A seed may be a load balancer,
    /// which leads to another host the next time.
    fn prefer_reported_address(&self, url: &Url, member: &str) {
        let state = &mut *self.state();
        if !state.host_addresses.contains(url) {
            return;
        }
        for (other, known) in &mut state.hosts {
            if !state.host_addresses.contains(other) && known.member.as_deref() == Some(member) {
                (known.alias, known.revision) = (true, None);
            }
        }
    }

    /// Records a failed call. The host's last data stay, and the next response continues from
    /// there.
    fn record_failure(&self, url: &Url, at: Timestamp, why: &RequestError) {
        let address = address_of(url);
        let mut known = self.known_host(url);
        let name = known.member.clone().unwrap_or_else(|| address.clone());
        known.silent = true;
        if matches!(why, RequestError::Shape(_)) {
            // Another host may answer there now.
            known.member = None;
            known.revision = None;
        }
        self.state().hosts.insert(url.clone(), known);
        if !self.answers_elsewhere(url, &name) {
            self.try_other_addresses(&name);
            if self.has_room_for_host(url, &name) {
                self.write().miss(&name, &address, at, why.answer());
            }
        }
    }

    /// Makes the next poll try the other addresses of this host again.
    fn try_other_addresses(&self, host: &str) {
        for other in self.state().hosts.values_mut() {
            other.alias &= other.member.as_deref() != Some(host);
        }
    }

    fn known_host(&self, url: &Url) -> HostAtAddress {
        self.state().hosts.get(url).cloned().unwrap_or_default()
    }

    fn answers_elsewhere(&self, url: &Url, member: &str) -> bool {
        let state = self.state();
        let mut others = state.hosts.iter().filter(|(other, _)| *other != url);
        others.any(|(_, known)| {
            known.member.as_deref() == Some(member) && !known.alias && !known.silent
        })
    }
}

/// How many groups each poll asks for their members, to find hosts.
const MAX_GROUP_QUERIES: usize = 8;
/// A host that has just started knows only some addresses. But an agent may also have none to report.
const SEARCHES: u8 = 10;

impl MultiGroup {
    /// Asks some groups for their members, to find the addresses of other hosts.
    async fn discover(&self, agent: &Agent, wait: Duration, full: bool) {
        let mut wanted: Vec<(Arc<str>, Arc<str>)> = Vec::new();
        let hosts = self.write().hosts().count();
        let is_searching = self.state().is_search_due(hosts);
        {
            let mut table = self.write();
            // Evaluates the new data, so that unknown hosts appear in `strangers`.
            table.settle(PollCoverage::Partial, quorate_clock::now());
            wanted.extend(table.strangers(MAX_GROUP_QUERIES / 2));
            wanted.extend(table.take_incomplete(MAX_GROUP_QUERIES / 4));
            if full || is_searching {
                let hosts: Vec<Arc<str>> = table.hosts().map(|host| Arc::clone(&host.id)).collect();
                for host in hosts {
                    let some = table.sample(&host, 2).into_iter();
                    wanted.extend(some.map(|group| (Arc::clone(&host), group)));
                }
            }
        }
        let queries = wanted.iter().filter_map(|(host, group)| {
            let state = self.state();
            let mut of = state.hosts.iter();
            let (url, _) = of.find(|(_, known)| known.member.as_deref() == Some(host))?;
            Some((url.clone(), group_url(url, group, None)))
        });
        let queries: Vec<(Url, Url)> = queries.take(MAX_GROUP_QUERIES).collect();
        let answers = queries.iter().map(|(source, url)| async {
            let call = agent.client.get(url).within(wait);
            let view: Result<View, RequestError> =
                call.bearer(agent.connection.token.as_ref()).json().await;
            (source.clone(), view)
        });
        let answers = join_all(answers).await;
        // A search gets only the rest of a poll's time. If timeouts counted, a few slow polls would
        // use up all searches.
        let has_result = answers.iter().any(|(_, view)| {
            !matches!(
                view,
                Err(RequestError::TimedOut(_) | RequestError::ConnectTimedOut(_))
            )
        });
        if is_searching && has_result {
            self.state().count_search();
        }
        for (source, view) in answers {
            let Some(membership) = view.ok().and_then(|view| view.membership()) else {
                continue;
            };
            let reported = membership.members.iter().filter_map(|member| {
                let url = origin(member.api_address.as_deref()?).ok()?;
                may_follow(&source, &url).then_some(url)
            });
            let reported: Vec<Url> = reported.collect();
            if !self.state().add_host_addresses(reported) {
                self.refuse(&source, &GROUP_HOSTS);
            }
        }
    }
}

impl MultiGroupState {
    /// Makes the next polls search for the addresses that are missing.
    const fn search_again(&mut self) {
        self.searches_left = SEARCHES;
    }

    const fn count_search(&mut self) {
        self.searches_left = self.searches_left.saturating_sub(1);
    }

    /// Whether to search now for the address of one of this many hosts.
    fn is_search_due(&self, hosts: usize) -> bool {
        let found = self
            .host_addresses
            .iter()
            .filter_map(|url| self.hosts.get(url)?.member.as_ref());
        self.searches_left > 0 && found.collect::<BTreeSet<_>>().len() < hosts
    }

    /// Adds addresses of hosts. At the limit, they replace addresses where no host answers. Returns
    /// false if there is no room.
    fn add_host_addresses(&mut self, reported: Vec<Url>) -> bool {
        for url in reported {
            if self.host_addresses.contains(&url) {
                continue;
            }
            if self.host_addresses.len() >= GROUP_HOSTS.most_usize() {
                let answers = |url: &Url| {
                    let known = self.hosts.get(url);
                    known.is_some_and(|known| known.member.is_some() && !known.silent)
                };
                let Some(silent) = self
                    .host_addresses
                    .iter()
                    .find(|url| !answers(url))
                    .cloned()
                else {
                    return false;
                };
                self.host_addresses.remove(&silent);
                self.hosts.remove(&silent);
            }
            // The host may have answered at a seed first. Poll this address again, so that it
            // replaces the seed, which may be a load balancer.
            if let Some(known) = self.hosts.get_mut(&url) {
                known.alias = false;
            }
            self.host_addresses.insert(url);
        }
        true
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::{HostAtAddress, MultiGroupState, Url};

    #[test]
    fn polls_alias_again_when_hosts_report_it() {
        let own = Url::parse("http://10.0.0.1:7000").unwrap();
        let alias = HostAtAddress {
            member: Some("host-1".to_owned()),
            alias: true,
            ..HostAtAddress::default()
        };
        let mut state = MultiGroupState::default();
        state.hosts.insert(own.clone(), alias);
        assert!(state.add_host_addresses(vec![own.clone()]));
        assert!(!state.hosts[&own].alias);
    }
}
