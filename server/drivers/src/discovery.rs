//! Finds seed addresses through DNS SRV records and Consul's catalog.
//!
//! Each source is queried repeatedly in the background. While it fails, its last good answer stays
//! in use, and an issue names the cause. A source only provides addresses to start from; the
//! cluster itself always decides who its members are.

mod catalogue;
mod error;
mod member_addresses;
pub(crate) mod names;
mod nodes;
mod seed;
mod service;
mod source;

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock},
    time::{Duration, Instant},
};

use async_trait::async_trait;
use error::SourceError;
use futures::future::join_all;
pub use member_addresses::MemberAddresses;
pub use names::addresses_of;
use quorate_domain::{groups::GroupTable, health::Lineage};
use quorate_limits::SEED_ADDRESSES;
use quorate_model::{
    Kind, MemberId, NodeProbe, Note, Observation, PortState, Step, Timestamp, TrafficReport,
};
pub use seed::{Seed, SeedError};
use source::{Source, SourceAnswer};
use tokio::{sync::watch, task::AbortHandle, time::timeout};
use url::Url;

use crate::{
    Applied, ConnectError, Connection, Depth, Diagnosis, Driver, RestartTest, SnapshotTarget,
    common::check::{fine, problem},
    http::{address_of, origin, plain_http},
};

/// How long the first poll waits for the first answers of the sources.
const FIRST_ANSWERS_TIMEOUT: Duration = Duration::from_millis(400);

/// Creates the driver for `connection`. `create` makes the driver for plain addresses; if the seeds
/// contain sources, it gets their addresses as seeds. With sources, Tokio must be running.
///
/// # Errors
/// If a seed is invalid, and those of `create`.
pub(crate) fn connect(
    mut connection: Connection,
    create: impl FnOnce(Connection) -> Result<Arc<dyn Driver>, ConnectError>,
) -> Result<Arc<dyn Driver>, ConnectError> {
    if !connection.seeds.iter().any(|seed| Seed::is_source(seed)) {
        return create(connection);
    }
    let seeds: Vec<Seed> = connection
        .seeds
        .iter()
        .map(|seed| Seed::parse(seed))
        .collect::<Result<_, _>>()?;
    let resolver = connection.lookups.resolver;
    connection.lookups.are_local = seeds.iter().all(|seed| seed.is_local(resolver));
    let mut entries = Vec::new();
    for seed in seeds {
        entries.push(match seed {
            Seed::Address(url) => Entry::Fixed(url),
            seed => Entry::Source(Source::new(seed, &connection)?),
        });
    }
    connection.seeds.retain(|seed| !Seed::is_source(seed));
    let driver = create(connection)?;
    Ok(Arc::new(DiscoveringDriver::start(driver, entries)))
}

/// One configured seed, in the order of the configuration.
enum Entry {
    Fixed(Url),
    Source(Source),
}

/// Wraps a driver whose seeds come from sources. The sources are queried until this is dropped.
struct DiscoveringDriver {
    /// That of `shared`, or the driver of one of its groups.
    driver: Arc<dyn Driver>,
    shared: Arc<Shared>,
    /// Empty for a group.
    tasks: Vec<AbortHandle>,
}

struct Shared {
    driver: Arc<dyn Driver>,
    entries: Vec<Entry>,
    states: Mutex<SourceStates>,
    /// How many sources have been queried at least once.
    queried: watch::Sender<usize>,
}

/// The state of each entry. Fixed addresses never change.
struct SourceStates {
    each: Vec<SourceState>,
    /// The seeds that the driver has now.
    current: Vec<Url>,
}

#[derive(Clone, Default)]
struct SourceState {
    /// From the last good answer.
    addresses: Vec<Url>,
    zones: BTreeMap<Url, String>,
    error: Option<SourceError>,
    queried: bool,
}

impl DiscoveringDriver {
    fn start(driver: Arc<dyn Driver>, entries: Vec<Entry>) -> Self {
        let state = |entry: &Entry| match entry {
            Entry::Fixed(url) => SourceState {
                addresses: vec![url.clone()],
                queried: true,
                ..SourceState::default()
            },
            Entry::Source(_) => SourceState::default(),
        };
        let each: Vec<SourceState> = entries.iter().map(state).collect();
        let states = SourceStates {
            current: merge_addresses(&each),
            each,
        };
        let shared = Arc::new(Shared {
            driver: Arc::clone(&driver),
            states: Mutex::new(states),
            queried: watch::Sender::new(0),
            entries,
        });
        let sources = 0..shared.entries.len();
        let tasks = sources
            .filter(|at| matches!(shared.entries.get(*at), Some(Entry::Source(_))))
            .map(|at| tokio::spawn(follow(Arc::clone(&shared), at)).abort_handle())
            .collect();
        Self {
            driver,
            shared,
            tasks,
        }
    }

    /// Waits until every source has been queried once, at most `most`.
    async fn first_answers(&self, most: Duration) {
        let sources = self.tasks.len();
        let mut queried = self.shared.queried.subscribe();
        let _late = timeout(most, queried.wait_for(|queried| *queried >= sources)).await;
    }
}

impl Drop for DiscoveringDriver {
    fn drop(&mut self) {
        for task in &self.tasks {
            task.abort();
        }
    }
}

/// Queries one source for as long as the driver exists.
async fn follow(shared: Arc<Shared>, at: usize) {
    let Some(Entry::Source(source)) = shared.entries.get(at) else {
        return;
    };
    let (mut failures, mut since) = (0, None);
    loop {
        let began = Instant::now();
        let found = source.query(since).await;
        failures = if found.is_ok() { 0 } else { failures + 1 };
        let pause = match &found {
            Ok(found) => found.pause(since, began.elapsed()),
            Err(_) => source::pause(failures),
        };
        // An index that went backwards belongs to a rebuilt catalog, so start over.
        let index = found.as_ref().ok().and_then(|found| found.index);
        since = index.filter(|index| since.is_none_or(|before| *index >= before));
        shared.learn(at, found);
        tokio::time::sleep(pause).await;
    }
}

impl Shared {
    /// Never hold the lock across an await.
    fn states(&self) -> MutexGuard<'_, SourceStates> {
        self.states.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Stores an answer or an error, and updates the driver's seeds if they changed.
    fn learn(&self, at: usize, found: Result<SourceAnswer, SourceError>) {
        let new_seeds = {
            let mut states = self.states();
            let Some(state) = states.each.get_mut(at) else {
                return;
            };
            let first = !std::mem::replace(&mut state.queried, true);
            match found {
                Ok(found) => {
                    state.addresses = found.addresses;
                    state.zones = found.zones;
                    state.error = None;
                }
                Err(error) => state.error = Some(error),
            }
            if first {
                self.queried.send_modify(|queried| *queried += 1);
            }
            let addresses = merge_addresses(&states.each);
            let moved = addresses != states.current && !addresses.is_empty();
            if moved {
                states.current.clone_from(&addresses);
            }
            moved.then_some(addresses)
        };
        if let Some(seeds) = new_seeds {
            let reported: Vec<String> = seeds.iter().map(address_of).collect();
            tracing::info!(seeds = reported.join(", "), "seeds changed");
            self.driver.set_seeds(&seeds);
        }
    }

    fn notes(&self) -> Vec<Note> {
        let states = self.states();
        let mut notes = Vec::new();
        for (entry, state) in self.entries.iter().zip(&states.each) {
            let Entry::Source(source) = entry else {
                continue;
            };
            notes.extend(source.query_url().and_then(plain_http));
            if let Some(error) = &state.error {
                notes.push(Note::SourceFailed {
                    source: source.to_string(),
                    why: error.to_string(),
                    hint: error.hint().to_owned(),
                    kept: u64::try_from(state.addresses.len()).unwrap_or(u64::MAX),
                });
            }
        }
        notes
    }
}

/// All addresses in the order of the configuration, without duplicates.
fn merge_addresses(each: &[SourceState]) -> Vec<Url> {
    let mut addresses: Vec<Url> = Vec::new();
    for url in each.iter().flat_map(|state| &state.addresses) {
        if addresses.len() < SEED_ADDRESSES.most_usize() && !addresses.contains(url) {
            addresses.push(url.clone());
        }
    }
    addresses
}

#[async_trait]
impl Driver for DiscoveringDriver {
    fn kind(&self) -> Kind {
        self.driver.kind()
    }

    async fn poll(&self, depth: Depth, deadline: Duration) -> Observation {
        let began = Instant::now();
        self.first_answers(FIRST_ANSWERS_TIMEOUT.min(deadline / 3))
            .await;
        let left = deadline.saturating_sub(began.elapsed());
        let mut observation = self.driver.poll(depth, left).await;
        if !self.tasks.is_empty() {
            observation.notes.extend(self.shared.notes());
        }
        self.shared.add_discovered(&mut observation);
        observation
    }

    async fn apply(&self, step: &Step, target: &SnapshotTarget) -> Applied {
        self.driver.apply(step, target).await
    }

    async fn confirm_replication(
        &self,
        members: &[MemberId],
        deadline: Duration,
    ) -> Option<Vec<MemberId>> {
        self.driver.confirm_replication(members, deadline).await
    }

    async fn test_restart(&self, test: RestartTest) -> bool {
        self.driver.test_restart(test).await
    }

    async fn instance(&self, member: &MemberId, deadline: Duration) -> Option<String> {
        self.driver.instance(member, deadline).await
    }

    async fn traffic(&self, deadline: Duration) -> Vec<(MemberId, TrafficReport)> {
        self.shared.driver.traffic(deadline).await
    }

    async fn is_listening(&self, address: &str, deadline: Duration) -> bool {
        self.driver.is_listening(address, deadline).await
    }

    async fn port_state(&self, address: &str, deadline: Duration) -> Option<PortState> {
        self.driver.port_state(address, deadline).await
    }

    async fn probe(&self, api_address: &str, deadline: Duration) -> NodeProbe {
        self.driver.probe(api_address, deadline).await
    }

    async fn log_in_at(&self, api_address: &str, deadline: Duration) {
        self.driver.log_in_at(api_address, deadline).await;
    }

    fn credential_created_at(&self) -> Option<Timestamp> {
        self.driver.credential_created_at()
    }

    fn cluster_id(&self) -> Option<String> {
        self.driver.cluster_id()
    }

    fn recall(&self, history: &Lineage, addresses: &MemberAddresses) {
        self.driver.recall(history, addresses);
    }

    fn set_fallback_addresses(&self, addresses: &[Url]) {
        self.driver.set_fallback_addresses(addresses);
    }

    fn pushes(&self) -> Option<watch::Receiver<u64>> {
        self.driver.pushes()
    }

    fn groups(&self) -> Option<Arc<RwLock<GroupTable>>> {
        self.driver.groups()
    }

    fn group(&self, group: &str) -> Option<Arc<dyn Driver>> {
        Some(Arc::new(Self {
            driver: self.driver.group(group)?,
            shared: Arc::clone(&self.shared),
            tasks: Vec::new(),
        }))
    }

    /// Reports the present answer of each source, then checks the addresses.
    async fn diagnose(&self) -> Vec<Diagnosis> {
        let entries = self.shared.entries.iter().enumerate();
        let sources = entries.filter_map(|(at, entry)| match entry {
            Entry::Source(source) => Some(async move { (at, source, source.query(None).await) }),
            Entry::Fixed(_) => None,
        });
        let mut lines = Vec::new();
        for (at, source, found) in join_all(sources).await {
            lines.push(line(source, &found));
            self.shared.learn(at, found);
        }
        if !self.shared.states().current.is_empty() {
            lines.extend(self.driver.diagnose().await);
        }
        lines
    }
}

fn line(source: &Source, found: &Result<SourceAnswer, SourceError>) -> Diagnosis {
    match found {
        Ok(found) => {
            let addresses: Vec<String> = found.addresses.iter().map(address_of).collect();
            let again = match found.index {
                Some(_) => "updated immediately".to_owned(),
                None => format!("updated every {} s", found.valid_for.as_secs()),
            };
            let text = format!("{source} returns {} ({again}).", addresses.join(", "));
            fine("source-answers", text)
        }
        Err(error) => {
            let text = format!("Cannot discover members with {source}: {error}.");
            problem(error.code(), text, error.hint()).of_seed(source.to_string())
        }
    }
}

/// `host` and `port` as the origin of a member's API.
fn address(scheme: &str, host: &str, port: u16) -> Option<Url> {
    let host = host.trim_end_matches('.');
    let text = if host.contains(':') {
        format!("{scheme}://[{host}]:{port}")
    } else {
        format!("{scheme}://{host}:{port}")
    };
    (port != 0).then(|| origin(&text).ok()).flatten()
}

#[cfg(test)]
mod tests;
